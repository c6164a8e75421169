//! Implements the proof of a server's Boolean products: a sum-check over GF(2^128) with two
//! verifiers (Boneh, Boyle, Corrigan-Gibbs, Gilboa and Ishai, CRYPTO 2019, section 6).
//!
//! The claim is that, in every lane of every gate, the terms x y add up to c. The judge and the
//! observer hold XOR shares of x, y and c, and get XOR shares of the prover's messages. Each 128
//! lanes are the coefficients of one element, which gets a random weight.

use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::field::{
    Factor, Products, add_quarters, multiply, multiply_vectors, repeat, split, weigh_entries,
};
use super::rows::{POINTS, RowFolder, evaluate, interpolate, is_row, reduce_and_wipe};
use super::simd::{Simd, Vector, ZERO};
use super::tapes::{Block, ROW_BITS, ROWS, Section, Tapes, wipe};
use super::transcript::{Element, Transcript, expand, read_all, write_all};

/// Elements of the first message.
const FIRST: usize = POINTS - ROWS;

/// What the verifiers' shares are evaluated with.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct GateChallenges {
    pub(super) weights: [u8; 32],
    /// Seven coordinates for a block's rows, seven for its vectors, those for the blocks, two for a
    /// vector's quarters, and one for the blinding.
    pub(super) point: Vec<Element>,
}

fn count_terms(sections: &[Section]) -> usize {
    sections.iter().map(|section| section.terms).sum()
}

/// Returns the number of rounds after the first.
fn count_rounds(sections: &[Section]) -> usize {
    (ROWS * count_terms(sections)).next_power_of_two().ilog2() as usize + 3
}

/// Returns the number of elements that the prover sends. The observer draws two more, which blind.
pub(super) fn count_sent(tapes: &Tapes) -> usize {
    FIRST + 2 * count_rounds(&tapes.list_sections())
}

fn weigh_sections<S: Simd>(simd: S, tapes: &Tapes, seed: &[u8; 32]) -> Vec<(Section, Factor)> {
    let sections = tapes.list_sections();
    let weights = expand(seed, 4 * sections.len());
    let weights = weights.as_chunks::<4>().0.iter().map(|own| Factor::new(simd, pulp::cast(*own)));
    sections.into_iter().zip(weights).collect()
}

/// Returns the masked messages, their challenges, and the final x and y.
pub(super) fn prove<S: Simd>(
    simd: S,
    tapes: &mut Tapes,
    transcript: &mut Transcript,
    masks: &[u128],
) -> (Vec<Element>, GateChallenges, [u128; 2]) {
    let weights = transcript.absorb(&[]);
    let terms = count_terms(&tapes.list_sections());
    let sections = weigh_sections(simd, tapes, &weights);
    let (shares, memory) = tapes.lend();
    let (mut sent, mut point) = (Vec::new(), Vec::new());
    let mut send = |message: &[u128], challenges: usize| {
        let start = sent.len();
        sent.extend(
            message.iter().zip(&masks[start..]).map(|(own, mask)| (own ^ mask).to_le_bytes()),
        );
        let drawn = transcript.challenge(&sent[start..], challenges);
        point.extend(write_all(&drawn));
        drawn
    };
    let values = evaluate(simd, shares, &sections);
    let mut first = Zeroizing::new(Vec::with_capacity(FIRST));
    first.extend((0..POINTS).filter(|at| !is_row(*at)).map(|at| values[at]));
    let folder = RowFolder::new(simd, &send(&first, ROW_BITS));
    let (xs, ys) = memory[..2 * terms].split_at_mut(terms);
    fold_operands(simd, (shares, &sections), folder, [&mut *xs, &mut *ys]);

    let mut both = [xs.as_flattened_mut(), ys.as_flattened_mut()];
    let mut shrink = |both: &mut [&mut [Vector]; 2], mut len: usize| {
        while len > 1 {
            if len % 2 == 1 {
                (both[0][len], both[1][len], len) = (ZERO, ZERO, len + 1);
            }
            let r = send(&add_pairs(simd, &both[0][..len], &both[1][..len]), 1)[0];
            both.iter_mut().for_each(|own| fold_pairs(simd, &mut own[..len], r));
            len /= 2;
        }
    };
    let alone = |element: u128| pulp::cast([element, 0, 0, 0]);
    shrink(&mut both, ROWS * terms);
    for own in &mut both {
        let quarters = split(own[0]).map(alone);
        own[..4].copy_from_slice(&quarters);
    }
    shrink(&mut both, 4);
    // One more term, of two random factors, hides the observer's share from the judge.
    [both[0][1], both[1][1]] = [2, 1].map(|back| alone(masks[masks.len() - back]));
    shrink(&mut both, 2);
    (sent, GateChallenges { weights, point }, both.map(|own| split(own[0])[0]))
}

/// Folds the rows of all operands, and gives each x the weight of its lane.
fn fold_operands<S: Simd>(
    simd: S,
    ([u, v], sections): ([&[Block]; 2], &[(Section, Factor)]),
    mut folder: RowFolder,
    [xs, ys]: [&mut [Block]; 2],
) {
    let (mut sum, mut terms) = (Box::new([ZERO; ROWS]), xs.iter_mut().zip(ys));
    let powers = Vec::from_iter((0..ROWS).map(|lane| repeat(1 << lane)));
    let mut weights = vec![Factor::new(simd, ZERO); ROWS];
    simd.run(
        #[inline(always)]
        || {
            for (section, weight) in sections {
                for lane in 0..ROWS {
                    weights[lane] = Factor::new(simd, multiply_vectors(simd, powers[lane], weight));
                }
                for (term, (x, y)) in (0..section.terms).zip(&mut terms) {
                    for (tape, folded) in [(2 * term, &mut *x), (2 * term + 1, y)] {
                        let (u, v) =
                            (section.read_operands(u, tape), section.read_operands(v, tape));
                        for row in 0..ROWS {
                            sum[row] = simd.xor(u[row], v[row]);
                        }
                        folder.fold(simd, &sum, folded);
                    }
                    for lane in 0..ROWS {
                        x[lane] = multiply_vectors(simd, x[lane], &weights[lane]);
                    }
                }
            }
        },
    );
    wipe(&mut *sum);
}

/// Returns the constant and the leading coefficient of a round's polynomial.
#[inline(never)]
fn add_pairs<S: Simd>(simd: S, xs: &[Vector], ys: &[Vector]) -> [u128; 2] {
    simd.run(
        #[inline(always)]
        || {
            let [mut constant, mut leading] = [Products::NONE; 2];
            for (x, y) in xs.as_chunks::<2>().0.iter().zip(ys.as_chunks::<2>().0) {
                constant.add(simd, x[0], &Factor::new(simd, y[0]));
                leading.add(simd, simd.xor(x[0], x[1]), &Factor::new(simd, simd.xor(y[0], y[1])));
            }
            [add_quarters(constant.reduce(simd)), add_quarters(leading.reduce(simd))]
        },
    )
}

/// Sets the first half of `vectors` to the value at `r` of the line through each pair.
#[inline(never)]
fn fold_pairs<S: Simd>(simd: S, vectors: &mut [Vector], r: u128) {
    simd.run(
        #[inline(always)]
        || {
            let r = Factor::new(simd, repeat(r));
            for at in 0..vectors.len() / 2 {
                let (low, high) = (vectors[2 * at], vectors[2 * at + 1]);
                vectors[at] = simd.xor(low, multiply_vectors(simd, simd.xor(low, high), &r));
            }
        },
    );
}

/// Returns the challenges that follow from a proof's messages, whose number the caller has checked.
pub(super) fn derive_challenges(transcript: &mut Transcript, sent: &[Element]) -> GateChallenges {
    let weights = transcript.absorb(&[]);
    let mut point = transcript.challenge(&sent[..FIRST], ROW_BITS);
    sent[FIRST..].chunks(2).for_each(|message| point.extend(transcript.challenge(message, 1)));
    GateChallenges { weights, point: write_all(&point) }
}

/// Returns a verifier's shares of the final x and y and of their product, or `None` for a point of
/// another length. `sent` is its share of the messages, and then of the two factors that blind.
pub(super) fn verify<S: Simd>(
    simd: S,
    (tapes, slot): (&Tapes, usize),
    challenges: &GateChallenges,
    sent: &[u128],
) -> Option<[u128; 3]> {
    let point = read_all(&challenges.point);
    if point.len() != ROW_BITS + count_rounds(&tapes.list_sections()) {
        return None;
    }
    let sections = weigh_sections(simd, tapes, &challenges.weights);
    let (share, (sent, blinds)) = (tapes.read_share(slot), sent.split_last_chunk::<2>()?);
    let results = add_results(simd, share, &sections);
    let (mut of_rows, mut others) = (results.iter(), sent.iter());
    let mut values = Zeroizing::new(vec![0; POINTS]);
    for (at, value) in values.iter_mut().enumerate() {
        *value = *if is_row(at) { of_rows.next() } else { others.next() }?;
    }
    let mut claim = interpolate(simd, values, &point[..ROW_BITS]);
    let (last, times) = (point.len() - 1, |a, b| multiply(simd, a, b));
    for (at, [constant, leading]) in (ROW_BITS..).zip(sent[FIRST..].as_chunks().0) {
        if at == last {
            claim ^= times(blinds[0], blinds[1]);
        }
        claim = constant ^ times(point[at], claim ^ leading ^ times(point[at], *leading));
    }
    let [x, y] = evaluate_operands(simd, share, &sections, &point[..last]);
    let blind = |own, blind| own ^ times(point[last], own ^ blind);
    Some([blind(x, blinds[0]), blind(y, blinds[1]), claim])
}

/// Returns a share of the first polynomial's value at each row.
fn add_results<S: Simd>(
    simd: S,
    share: &[Block],
    sections: &[(Section, Factor)],
) -> Zeroizing<Vec<u128>> {
    let mut sums = vec![Products::NONE; ROWS];
    simd.run(
        #[inline(always)]
        || {
            for (section, weight) in sections {
                for (sum, row) in sums.iter_mut().zip(section.read_results(share)) {
                    sum.add(simd, *row, weight);
                }
            }
        },
    );
    reduce_and_wipe(simd, sums)
}

/// Returns a share of the multilinear extensions of the weighted x and of y at `point`.
fn evaluate_operands<S: Simd>(
    simd: S,
    share: &[Block],
    sections: &[(Section, Factor)],
    point: &[u128],
) -> [u128; 2] {
    let ends = [0, ROW_BITS, 2 * ROW_BITS, point.len() - 2, point.len()];
    let [of_lanes, of_terms, of_quarters] =
        [1, 2, 3].map(|at| weigh_entries(simd, &point[ends[at]..ends[at + 1]]));
    let of_lanes = [true, false].map(|is_x| {
        let weigh = |(lane, weight): (usize, &u128)| {
            Factor::new(simd, repeat(multiply(simd, *weight, if is_x { 1 << lane } else { 1 })))
        };
        Vec::from_iter(of_lanes.iter().enumerate().map(weigh))
    });
    let mut folder = RowFolder::new(simd, &point[..ROW_BITS]);
    let (mut folded, mut of_terms) = (Box::new([ZERO; ROWS]), of_terms.into_iter());
    let totals = simd.run(
        #[inline(always)]
        || {
            let mut totals = [Products::NONE; 2];
            for (section, weight) in sections {
                for (term, of_term) in (0..section.terms).zip(&mut of_terms) {
                    let of_x = multiply_vectors(simd, repeat(of_term), weight);
                    for (side, of_term) in [(0, of_x), (1, repeat(of_term))] {
                        let block = section.read_operands(share, 2 * term + side);
                        folder.fold(simd, block, &mut folded);
                        let mut sum = Products::NONE;
                        for (elements, of_lane) in folded.iter().zip(&of_lanes[side]) {
                            sum.add(simd, *elements, of_lane);
                        }
                        totals[side].add(simd, sum.reduce(simd), &Factor::new(simd, of_term));
                    }
                }
            }
            [totals[0].reduce(simd), totals[1].reduce(simd)]
        },
    );
    wipe(&mut *folded);
    let weigh = |(element, weight): (u128, &u128)| multiply(simd, element, *weight);
    totals.map(|own| split(own).into_iter().zip(&of_quarters).map(weigh).fold(0, |a, b| a ^ b))
}
