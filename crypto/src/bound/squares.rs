//! Implements a fully linear proof that the squares of a shared vector add up to a shared total.
//!
//! Source: Boneh, Boyle, Corrigan-Gibbs, Gilboa and Ishai, *Zero-Knowledge Proofs on Secret-Shared Data via Fully Linear
//! PCPs* (CRYPTO 2019), Theorem 4.3, with one gate that adds the squares of its wires.
//!
//! The vector is cut into wires of [`CALLS`] terms. A wire is the polynomial that has a random blind at 0 and its terms at 1
//! to `CALLS`. The proof is the sum of the squared wires, given by its values at 0 to 2 * `CALLS`.
//!
//! # Security
//! A false claim passes at no more than 2 * `CALLS` points. One query reveals nothing, because the blinds hide the wires at
//! any point outside 1 to `CALLS`. A second query with the same blinds would reveal a linear combination of the terms.

use zeroize::Zeroizing;

use super::field::FieldElement;

/// Number of terms in a wire.
pub(super) const CALLS: usize = 32;
/// Number of elements in a proof.
pub(super) const PROOF_LEN: usize = 2 * CALLS + 1;

/// Secret field elements.
pub(super) type SecretElements = Zeroizing<Vec<FieldElement>>;

/// Interpolates polynomials that are given by their values at 0, 1, 2 and so on.
struct LagrangeBasis {
    /// For each node i, the inverse of the product of i - j over the other nodes j.
    scales: Vec<FieldElement>,
}

impl LagrangeBasis {
    fn new(nodes: usize) -> Self {
        let factorial = (1..nodes).fold(FieldElement::ONE, |product, i| product * node(i));
        let mut inverse = factorial.invert();
        // 1 / i!, from the last node to the first.
        let mut inverses = Vec::with_capacity(nodes);
        for i in (0..nodes).rev() {
            inverses.push(inverse);
            inverse = inverse * node(i);
        }
        let pairs = inverses.iter().rev().zip(&inverses).zip((0..nodes).rev());
        let scales = pairs.map(|((before, after), later_nodes)| {
            let scale = *before * *after;
            if later_nodes.is_multiple_of(2) { scale } else { FieldElement::ZERO - scale }
        });
        Self { scales: scales.collect() }
    }

    /// Returns the weights by which the values at the nodes give the value at `point`.
    fn weights(&self, point: FieldElement) -> Vec<FieldElement> {
        let mut weights = self.scales.clone();
        let (mut before, mut after) = (FieldElement::ONE, FieldElement::ONE);
        for (i, weight) in weights.iter_mut().enumerate() {
            (*weight, before) = (*weight * before, before * (point - node(i)));
        }
        for (i, weight) in weights.iter_mut().enumerate().rev() {
            (*weight, after) = (*weight * after, after * (point - node(i)));
        }
        weights
    }
}

const fn node(index: usize) -> FieldElement {
    FieldElement::new(index as u128)
}

fn weigh<'a>(
    weights: &[FieldElement],
    values: impl IntoIterator<Item = &'a FieldElement>,
) -> FieldElement {
    weights.iter().zip(values).map(|(weight, value)| *weight * *value).sum()
}

/// Evaluates every wire at the point that has these weights.
fn evaluate_wires<'a>(
    weights: &'a [FieldElement],
    blinds: &'a [FieldElement],
    terms: &'a [FieldElement],
) -> impl Iterator<Item = FieldElement> + 'a {
    let wires = blinds.iter().zip(terms.chunks(CALLS));
    wires.map(|(blind, wire)| weigh(weights, core::iter::once(blind).chain(wire)))
}

/// Returns the proof for `terms`, with one blind for each wire.
pub(super) fn prove(blinds: &[FieldElement], terms: &[FieldElement]) -> SecretElements {
    let mut proof = Zeroizing::new(vec![FieldElement::ZERO; PROOF_LEN]);
    for (blind, wire) in blinds.iter().zip(terms.chunks(CALLS)) {
        for (sum, value) in proof.iter_mut().zip(core::iter::once(blind).chain(wire)) {
            *sum = *sum + *value * *value;
        }
    }
    let basis = LagrangeBasis::new(CALLS + 1);
    for (i, sum) in proof.iter_mut().enumerate().skip(CALLS + 1) {
        let weights = basis.weights(node(i));
        *sum = evaluate_wires(&weights, blinds, terms).map(|value| value * value).sum();
    }
    proof
}

/// Returns one verifier's share of the query at `point`: the claim's error, the proof's value, and the wires' values.
pub(super) fn query(
    point: FieldElement,
    (blinds, proof): (&[FieldElement], &[FieldElement]),
    (terms, total): (&[FieldElement], FieldElement),
) -> Vec<FieldElement> {
    let error = proof.iter().skip(1).take(CALLS).copied().sum::<FieldElement>() - total;
    let claimed = weigh(&LagrangeBasis::new(PROOF_LEN).weights(point), proof);
    let weights = LagrangeBasis::new(CALLS + 1).weights(point);
    [error, claimed].into_iter().chain(evaluate_wires(&weights, blinds, terms)).collect()
}

/// Returns whether the sum of all verifiers' shares accepts the proof.
pub(super) fn decide(query: &[FieldElement]) -> bool {
    let [error, claimed, wires @ ..] = query else { return false };
    *error == FieldElement::ZERO && *claimed == wires.iter().map(|wire| *wire * *wire).sum()
}
