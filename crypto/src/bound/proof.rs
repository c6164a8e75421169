//! Implements the prover and the verifiers of a bound on a shared sketch.
//!
//! Let q be the modulus. For each value of the sketch, the aggregator has a word a and each authority has a word b. As
//! integers, the plaintext's value is s = ((a + q/2) mod q) - q/2 - Σb + q * w, where the *carry* w is known to the party.
//! The witness consists of the bits of all carries, and of each segment's *slack*, which turns its inequality into an
//! equation. A wrong carry only moves s further from 0.
//!
//! Every constraint has the form "a sum of squares equals a linear function". The circuit weighs constraint j by ρ^2j, so that
//! a single [sum of squares](super::squares) proves all of them.

use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::field::{ELEMENT_BYTES, FieldElement};
use super::shape::{BoundError, BoundShape};
use super::sketch::VectorSketch;
use super::squares::{self, CALLS, PROOF_LEN, SecretElements};
use crate::fe::keystream::Keystream;
use crate::merkle::{Hash, hash_parts};
use crate::secret::Secret;

/// Bytes of the salt that keeps authorities from testing guesses against the digests.
const SALT_BYTES: usize = 32;

/// One authority's share of a submission. The party computes the same values.
pub struct PadShare {
    /// The sketch of the authority's pad.
    pub sketch: VectorSketch,
    /// The seed of the authority's shares of the witness and the proof. It must belong to one plaintext and one sketch seed.
    pub masks: Secret<[u8; 32]>,
}

/// Hashes of the aggregator's share of a proof, which determine both challenges.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProofDigests {
    /// Hash of the share of the witness.
    pub witness: Hash,
    /// Hash of the share of the proof polynomial.
    pub polynomial: Hash,
}

/// The result of [`prove`].
pub struct ProvedVector {
    /// The aggregator's share of the proof.
    pub share: Vec<u8>,
    /// Its digests.
    pub digests: ProofDigests,
    /// Whether the proof will pass.
    pub is_within_bound: bool,
}

/// A share of everything that the party adds to the sketch.
struct AdviceShare {
    witness: SecretElements,
    blinds: SecretElements,
    polynomial: SecretElements,
}

fn wires(shape: &BoundShape) -> usize {
    (shape.values() + shape.witness_bits()).div_ceil(CALLS)
}

fn zeros(count: usize) -> SecretElements {
    Zeroizing::new(vec![FieldElement::ZERO; count])
}

fn draw(stream: &mut Keystream, count: usize) -> Result<SecretElements, BoundError> {
    let mut bytes = Zeroizing::new(vec![0; count * ELEMENT_BYTES]);
    stream.write(&mut bytes).map_err(|_| BoundError::Malformed)?;
    Ok(Zeroizing::new(bytes.as_chunks().0.iter().map(FieldElement::from_random).collect()))
}

fn encode(elements: &[FieldElement]) -> Vec<u8> {
    elements.iter().flat_map(|element| element.to_bytes()).collect()
}

fn decode(bytes: &[u8], count: usize) -> Result<SecretElements, BoundError> {
    if bytes.len() != count * ELEMENT_BYTES {
        return Err(BoundError::Malformed);
    }
    let elements: Option<Vec<_>> =
        bytes.as_chunks().0.iter().map(FieldElement::from_bytes).collect();
    elements.map(Zeroizing::new).ok_or(BoundError::Malformed)
}

fn add_to(sums: &mut [FieldElement], elements: &[FieldElement]) {
    sums.iter_mut().zip(elements).for_each(|(sum, element)| *sum = *sum + *element);
}

fn subtract_from(sums: &mut [FieldElement], elements: &[FieldElement]) {
    sums.iter_mut().zip(elements).for_each(|(sum, element)| *sum = *sum - *element);
}

impl AdviceShare {
    fn of_authority(shape: &BoundShape, pad: &PadShare) -> Result<Self, BoundError> {
        let mut stream = Keystream::new(shape.suite, pad.masks.expose());
        Ok(Self {
            witness: draw(&mut stream, shape.witness_bits())?,
            blinds: draw(&mut stream, wires(shape))?,
            polynomial: draw(&mut stream, PROOF_LEN)?,
        })
    }

    /// Parses the aggregator's share. Its blinds are 0, because the aggregator alone sees the result of the query.
    fn of_aggregator(shape: &BoundShape, share: &[u8]) -> Result<(Self, ProofDigests), BoundError> {
        let (salt, rest) = share.split_at_checked(SALT_BYTES).ok_or(BoundError::Malformed)?;
        let (witness, polynomial) = rest
            .split_at_checked(shape.witness_bits() * ELEMENT_BYTES)
            .ok_or(BoundError::Malformed)?;
        let parsed = Self {
            witness: decode(witness, shape.witness_bits())?,
            blinds: zeros(wires(shape)),
            polynomial: decode(polynomial, PROOF_LEN)?,
        };
        let (witness, polynomial) = (digest(salt, witness), digest(salt, polynomial));
        Ok((parsed, ProofDigests { witness, polynomial }))
    }
}

fn digest(salt: &[u8], share: &[u8]) -> Hash {
    hash_parts("quorate/bound-share/1", &[salt, share])
}

/// Derives a challenge from the sketch seed and the digests so far.
fn challenge(transcript: &[&[u8]]) -> FieldElement {
    let [bytes @ .., _, _, _, _, _, _, _, _] = hash_parts("quorate/bound-query/1", transcript).0;
    FieldElement::from_random(&bytes)
}

/// Returns (a + q/2) mod q.
fn shift(shape: &BoundShape, word: u64) -> u64 {
    word ^ (1 << (shape.ring.bits() - 1))
}

/// Returns the aggregator's share of the values, without the carries.
fn lift_ciphertext(shape: &BoundShape, sketch: &VectorSketch) -> SecretElements {
    let half = FieldElement::new(1 << (shape.ring.bits() - 1));
    let lift = |word: &u64| FieldElement::new(shift(shape, *word).into()) - half;
    Zeroizing::new(sketch.0.iter().map(lift).collect())
}

/// Returns an authority's share of the values, without the carries.
fn lift_pad(sketch: &VectorSketch) -> SecretElements {
    let lift = |word: &u64| FieldElement::ZERO - FieldElement::new((*word).into());
    Zeroizing::new(sketch.0.iter().map(lift).collect())
}

/// Returns the number with these bits, the lowest first.
fn from_bits(bits: &[FieldElement]) -> FieldElement {
    bits.iter().rev().fold(FieldElement::ZERO, |number, bit| number + number + *bit)
}

/// Returns shares of the terms whose squares must add up to the total, and of that total. `one` is a share of 1.
fn run_circuit(
    shape: &BoundShape,
    rho: FieldElement,
    (lifted, witness): (&[FieldElement], &[FieldElement]),
    one: FieldElement,
) -> Result<(SecretElements, FieldElement), BoundError> {
    if lifted.len() != shape.values() {
        return Err(BoundError::Malformed);
    }
    let (carries, mut slacks) =
        witness.split_at_checked(lifted.len() * shape.carry_bits()).ok_or(BoundError::Malformed)?;
    let modulus = FieldElement::new(1 << shape.ring.bits());
    let pairs = lifted.iter().zip(carries.chunks(shape.carry_bits()));
    let mut values = pairs.map(|(value, carry)| *value + modulus * from_bits(carry));
    let mut terms = Zeroizing::new(Vec::with_capacity(lifted.len() + witness.len()));
    let (mut weight, mut total) = (FieldElement::ONE, FieldElement::ZERO);
    for segment in &shape.segments {
        let (slack, rest) =
            slacks.split_at_checked(segment.slack_bits()).ok_or(BoundError::Malformed)?;
        slacks = rest;
        let mut sum = FieldElement::ZERO;
        for value in values.by_ref().take(segment.values()) {
            terms.push(weight * value);
            sum = sum + value;
        }
        let (slope, limit) = segment.inequality();
        let allowed = FieldElement::new(limit) * one + FieldElement::new(slope.into()) * sum;
        total = total + weight * weight * (allowed - from_bits(slack));
        weight = weight * rho;
    }
    // Only 0 and 1 equal their squares.
    for bit in witness {
        let term = weight * *bit;
        terms.push(term);
        total = total + weight * term;
        weight = weight * rho;
    }
    Ok((terms, total))
}

/// Returns the witness, and whether it satisfies the statement.
pub(super) fn find_witness(
    shape: &BoundShape,
    ciphertext: &VectorSketch,
    pads: &[PadShare],
) -> (SecretElements, bool) {
    let push_bits = |witness: &mut SecretElements, number: i128, count: usize| {
        witness.extend((0..count).map(|at| FieldElement::new(number.cast_unsigned() >> at & 1)));
    };
    let shifted = ciphertext.0.iter().map(|word| i128::from(shift(shape, *word)));
    let mut values: Zeroizing<Vec<i128>> = Zeroizing::new(shifted.collect());
    for pad in pads {
        let pairs = values.iter_mut().zip(pad.sketch.0.iter());
        pairs.for_each(|(value, word)| *value -= i128::from(*word));
    }
    let bits = shape.ring.bits();
    let mut witness = Zeroizing::new(Vec::with_capacity(shape.witness_bits()));
    for value in values.iter_mut() {
        let carry = -(*value >> bits);
        push_bits(&mut witness, carry, shape.carry_bits());
        *value += (carry << bits) - (1 << (bits - 1));
    }
    let (mut values, mut is_valid) = (values.iter(), true);
    for segment in &shape.segments {
        let (slope, limit) = segment.inequality();
        let costs = values.by_ref().take(segment.values()).map(|s| s * (s - i128::from(slope)));
        let slack = costs.fold(limit.cast_signed(), i128::saturating_sub);
        is_valid &= slack >= 0;
        push_bits(&mut witness, slack, segment.slack_bits());
    }
    (witness, is_valid)
}

/// Returns whether a proof for this sketch of a plaintext would pass.
#[must_use]
pub fn is_within_bound(shape: &BoundShape, plaintext: &VectorSketch) -> bool {
    find_witness(shape, plaintext, &[]).1
}

/// Proves that the plaintext is within the bound. `pads` are in the order of the authorities, and `secret` is a seed that
/// only the party knows.
///
/// # Errors
/// [`BoundError::Malformed`] if the sketches do not belong to `shape`.
///
/// # Security
/// The result is deterministic, so a repeated proof repeats its challenges. If the plaintext exceeds the bound, the proof
/// polynomial is random, so that the verifiers do not learn by how much.
pub fn prove(
    shape: &BoundShape,
    seed: &Hash,
    (ciphertext, pads): (&VectorSketch, &[PadShare]),
    secret: &Secret<[u8; 32]>,
) -> Result<ProvedVector, BoundError> {
    let (witness, is_valid) = find_witness(shape, ciphertext, pads);
    prove_witness(shape, seed, (ciphertext, pads), (&witness, is_valid), secret)
}

pub(super) fn prove_witness(
    shape: &BoundShape,
    seed: &Hash,
    (ciphertext, pads): (&VectorSketch, &[PadShare]),
    (witness, is_valid): (&[FieldElement], bool),
    secret: &Secret<[u8; 32]>,
) -> Result<ProvedVector, BoundError> {
    if pads.len() != shape.authorities as usize {
        return Err(BoundError::Malformed);
    }
    let mut stream = Keystream::new(shape.suite, secret.expose());
    let mut salt = [0; SALT_BYTES];
    stream.write(&mut salt).map_err(|_| BoundError::Malformed)?;
    let mut lifted = lift_ciphertext(shape, ciphertext);
    let mut own = AdviceShare {
        witness: Zeroizing::new(witness.to_vec()),
        blinds: zeros(wires(shape)),
        polynomial: zeros(PROOF_LEN),
    };
    let mut blinds = zeros(wires(shape));
    for pad in pads {
        let masks = AdviceShare::of_authority(shape, pad)?;
        add_to(&mut lifted, &lift_pad(&pad.sketch));
        add_to(&mut blinds, &masks.blinds);
        subtract_from(&mut own.witness, &masks.witness);
        subtract_from(&mut own.polynomial, &masks.polynomial);
    }
    let witness_bytes = encode(&own.witness);
    let witness_digest = digest(&salt, &witness_bytes);
    let rho = challenge(&[&seed.0, &witness_digest.0]);
    let (terms, _) = run_circuit(shape, rho, (&lifted, witness), FieldElement::ONE)?;
    let (real, random) = (squares::prove(&blinds, &terms), draw(&mut stream, PROOF_LEN)?);
    add_to(&mut own.polynomial, if is_valid { &real } else { &random });
    let polynomial_bytes = encode(&own.polynomial);
    Ok(ProvedVector {
        digests: ProofDigests {
            witness: witness_digest,
            polynomial: digest(&salt, &polynomial_bytes),
        },
        share: [salt.as_slice(), &witness_bytes, &polynomial_bytes].concat(),
        is_within_bound: is_valid,
    })
}

/// Returns one verifier's share of the query.
fn query(
    shape: &BoundShape,
    (seed, digests): (&Hash, &ProofDigests),
    (lifted, advice): (&[FieldElement], &AdviceShare),
    one: FieldElement,
) -> Result<Vec<FieldElement>, BoundError> {
    let rho = challenge(&[&seed.0, &digests.witness.0]);
    let point = challenge(&[&seed.0, &digests.witness.0, &digests.polynomial.0]);
    let (terms, total) = run_circuit(shape, rho, (lifted, &advice.witness), one)?;
    Ok(squares::query(point, (&advice.blinds, &advice.polynomial), (&terms, total)))
}

/// Returns the digests of the aggregator's share of a proof.
///
/// # Errors
/// [`BoundError::Malformed`].
pub fn digest_proof(shape: &BoundShape, share: &[u8]) -> Result<ProofDigests, BoundError> {
    Ok(AdviceShare::of_aggregator(shape, share)?.1)
}

/// Returns an authority's answer to a proof.
///
/// # Errors
/// [`BoundError::Malformed`] if the sketch does not belong to `shape`.
///
/// # Security
/// The caller must know that the party has chosen `digests`. Answers to two different digests for the same masks let the
/// aggregator compute linear combinations of the plaintext.
pub fn answer(
    shape: &BoundShape,
    seed: &Hash,
    digests: &ProofDigests,
    pad: &PadShare,
) -> Result<Vec<u8>, BoundError> {
    let (lifted, advice) = (lift_pad(&pad.sketch), AdviceShare::of_authority(shape, pad)?);
    Ok(encode(&query(shape, (seed, digests), (&lifted, &advice), FieldElement::ZERO)?))
}

/// Returns the result of the query, which is all that the aggregator learns from the authorities' answers.
pub(super) fn combine(
    shape: &BoundShape,
    (seed, digests): (&Hash, &ProofDigests),
    (ciphertext, share): (&VectorSketch, &[u8]),
    answers: &[Vec<u8>],
) -> Result<Vec<FieldElement>, BoundError> {
    if answers.len() != shape.authorities as usize {
        return Err(BoundError::Malformed);
    }
    let (advice, _) = AdviceShare::of_aggregator(shape, share)?;
    let lifted = lift_ciphertext(shape, ciphertext);
    let mut sum = query(shape, (seed, digests), (&lifted, &advice), FieldElement::ONE)?;
    for answer in answers {
        let elements = decode(answer, sum.len())?;
        add_to(&mut sum, &elements);
    }
    Ok(sum)
}

/// Returns whether a proof passes, given the aggregator's share and the answer of every authority.
///
/// # Errors
/// [`BoundError::Malformed`].
pub fn verify(
    shape: &BoundShape,
    seed: &Hash,
    (ciphertext, share): (&VectorSketch, &[u8]),
    answers: &[Vec<u8>],
) -> Result<bool, BoundError> {
    let digests = digest_proof(shape, share)?;
    Ok(squares::decide(&combine(shape, (seed, &digests), (ciphertext, share), answers)?))
}
