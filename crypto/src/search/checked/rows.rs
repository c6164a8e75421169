//! Implements the first round of the [proof of gates](super::gate_proof), which covers all rows of
//! a block at once. Its operands are still bits, so most of its products are ANDs.

use pulp::bytemuck::{cast_slice, pod_read_unaligned};

use super::field::{Factor, Products, add_quarters, multiply, weigh_entries};
use super::simd::{BitOps, Simd, VECTOR_BYTES, Vector, ZERO, repeat_word};
use super::tapes::{Block, ROW_BITS, ROWS, Section, wipe};

/// The points {0, 1, infinity}^7, at which the prover evaluates its first polynomial. Digit k of a
/// point's number belongs to bit k of a row's.
#[expect(clippy::cast_possible_truncation, reason = "7")]
pub(super) const POINTS: usize = 3usize.pow(ROW_BITS as u32);
/// Terms that are evaluated together, so that the sums leave the cache less often.
const BATCH_TERMS: usize = 8;

/// Returns whether a point is a row, where the verifiers have shares of the polynomial's value.
pub(super) fn is_row(point: usize) -> bool {
    (0..ROW_BITS).try_fold(point, |rest, _| (rest % 3 < 2).then_some(rest / 3)).is_some()
}

/// Returns the weighted sum of all gates' products at every point.
pub(super) fn evaluate<S: Simd>(
    simd: S,
    [u, v]: [&[Block]; 2],
    sections: &[(Section, Factor)],
) -> Vec<u128> {
    let mut sums = vec![Products::NONE; POINTS];
    let mut memory = vec![ZERO; 4 * ROWS * BATCH_TERMS];
    for class in sections.chunk_by(|a, b| a.0.terms == b.0.terms) {
        let terms = class[0].0.terms.min(BATCH_TERMS);
        let pieces = class.iter().flat_map(|(section, weight)| {
            (0..2 * section.terms).step_by(2 * terms).map(move |tape| (*section, tape, *weight))
        });
        for batch in Vec::from_iter(pieces).chunks(BATCH_TERMS / terms) {
            let width = 2 * terms * batch.len();
            let (rows, spare) = memory.split_at_mut(ROWS * width);
            simd.run(
                #[inline(always)]
                || {
                    for column in 0..width {
                        let (section, first, _) = &batch[column / (2 * terms)];
                        let tape = first + column % (2 * terms);
                        let (u, v) =
                            (section.read_operands(u, tape), section.read_operands(v, tape));
                        for row in 0..ROWS {
                            rows[row * width + column] = simd.xor(u[row], v[row]);
                        }
                    }
                },
            );
            let weights = Vec::from_iter(batch.iter().map(|(.., weight)| *weight));
            spread(simd, (rows, spare), &weights, &mut sums);
        }
    }
    wipe(&mut memory);
    let mut values = vec![0; POINTS];
    simd.run(
        #[inline(always)]
        || {
            for at in 0..POINTS {
                values[at] = add_quarters(sums[at].reduce(simd));
            }
        },
    );
    values
}

/// Adds the products of `rows` at all points, by Karatsuba's recursion. A row has x and y of each
/// term, and each weight belongs to equally many terms.
fn spread<S: Simd>(
    simd: S,
    (rows, spare): (&[Vector], &mut [Vector]),
    weights: &[Factor],
    sums: &mut [Products],
) {
    if let Ok(sums) = <&mut [Products; 9]>::try_from(&mut *sums) {
        return simd.run(
            #[inline(always)]
            || add_four_rows(simd, rows, weights, sums),
        );
    }
    let (low, high) = rows.split_at(rows.len() / 2);
    let (both, spare) = spare.split_at_mut(low.len());
    let third = sums.len() / 3;
    spread(simd, (low, spare), weights, &mut sums[..third]);
    spread(simd, (high, spare), weights, &mut sums[third..2 * third]);
    simd.run(
        #[inline(always)]
        || {
            for ((both, low), high) in both.iter_mut().zip(low).zip(high) {
                *both = simd.xor(*low, *high);
            }
        },
    );
    spread(simd, (both, spare), weights, &mut sums[2 * third..]);
}

#[inline(always)]
fn add_four_rows<S: Simd>(simd: S, rows: &[Vector], weights: &[Factor], sums: &mut [Products; 9]) {
    let (rows, width) = (rows.as_chunks::<2>().0, rows.len() / 8);
    let terms = width / weights.len();
    for (number, weight) in weights.iter().enumerate() {
        let mut products = [ZERO; 9];
        for at in number * terms..(number + 1) * terms {
            let [a, b, c, d] =
                [&rows[at], &rows[width + at], &rows[2 * width + at], &rows[3 * width + at]];
            let x = extend(simd, [a[0], b[0], c[0], d[0]]);
            let y = extend(simd, [a[1], b[1], c[1], d[1]]);
            for point in 0..9 {
                products[point] = simd.xor(products[point], simd.and(x[point], y[point]));
            }
        }
        for point in 0..9 {
            sums[point].add(simd, products[point], weight);
        }
    }
}

/// Returns the values of four rows at the points {0, 1, infinity}^2.
#[inline(always)]
fn extend<S: Simd>(simd: S, [a, b, c, d]: [Vector; 4]) -> [Vector; 9] {
    let (ab, cd) = (simd.xor(a, b), simd.xor(c, d));
    [a, b, ab, c, d, cd, simd.xor(a, c), simd.xor(b, d), simd.xor(ab, cd)]
}

/// Returns the first polynomial's value at `point`, given its `values` at all [`POINTS`].
pub(super) fn interpolate<S: Simd>(simd: S, mut values: Vec<u128>, point: &[u128]) -> u128 {
    for r in point {
        let at_r = |[zero, one, leading]: &[u128; 3]| {
            zero ^ multiply(simd, *r, zero ^ one ^ multiply(simd, *leading, r ^ 1))
        };
        values = values.as_chunks().0.iter().map(at_r).collect();
    }
    values[0]
}

/// Rows whose sums of four fit the first-level cache.
const PASS_ROWS: usize = 32;

/// Folds the rows of a block into one element for each lane, as the product of a public bit matrix
/// with the rows (Arlazarov, Dinic, Kronrod and Faradzev, 1970). No index depends on a secret.
pub(super) struct RowFolder {
    /// For each pass and each bit of an element, the offsets of the sums that it takes.
    picks: Vec<[[u16; PASS_ROWS / 4]; 128]>,
    sums: Box<Block>,
    planes: Box<Block>,
}

impl RowFolder {
    pub(super) fn new<S: Simd>(simd: S, point: &[u128]) -> Self {
        let of_pass = |weights: &[u128]| {
            let pick = |bit: usize, four: usize| {
                let is_set = |row: &usize| weights[4 * four + row] >> bit & 1 == 1;
                let subset: usize = (0..4).filter(is_set).map(|row| 1 << row).sum();
                u16::try_from((16 * four + subset) * VECTOR_BYTES).unwrap_or(0)
            };
            core::array::from_fn(|bit| core::array::from_fn(|four| pick(bit, four)))
        };
        let picks = weigh_entries(simd, point).chunks(PASS_ROWS).map(of_pass).collect();
        Self { picks, sums: Box::new([ZERO; ROWS]), planes: Box::new([ZERO; ROWS]) }
    }

    /// Sets quarter q of `folded[j]` to the element of lane 128 q + j.
    pub(super) fn fold<S: Simd>(&mut self, simd: S, block: &Block, folded: &mut Block) {
        // Many processors have wider registers than they can multiply.
        #[cfg(target_arch = "x86_64")]
        {
            use archmage::{SimdToken as _, X64V3Token, X64V4Token};
            if let Some(wide) = X64V4Token::summon() {
                return self.fold_with(wide, block, folded);
            } else if let Some(wide) = X64V3Token::summon() {
                return self.fold_with(wide, block, folded);
            }
        }
        self.fold_with(simd, block, folded);
    }

    #[inline(never)]
    fn fold_with<S: BitOps>(&mut self, simd: S, block: &Block, folded: &mut Block) {
        simd.run(
            #[inline(always)]
            || {
                let (sums, planes) = (&mut *self.sums, &mut *self.planes);
                *planes = [ZERO; ROWS];
                for (rows, picks) in block.as_chunks::<PASS_ROWS>().0.iter().zip(&self.picks) {
                    for four in 0..PASS_ROWS / 4 {
                        add_subsets(
                            simd,
                            &rows.as_chunks().0[four],
                            &mut sums.as_chunks_mut().0[four],
                        );
                    }
                    let bytes: &[u8] = cast_slice(sums);
                    for (plane, picks) in planes.iter_mut().zip(picks) {
                        let mut sum = *plane;
                        for pick in picks {
                            // The mask only spares the check of the bounds.
                            let at = usize::from(*pick) & ((ROWS - 1) * VECTOR_BYTES);
                            sum = simd.xor(sum, pod_read_unaligned(&bytes[at..at + VECTOR_BYTES]));
                        }
                        *plane = sum;
                    }
                }
                for half in planes.as_chunks_mut().0 {
                    transpose(simd, half);
                }
                for lane in 0..64 {
                    folded[lane] = simd.pair_low(planes[lane], planes[64 + lane]);
                    folded[64 + lane] = simd.pair_high(planes[lane], planes[64 + lane]);
                }
            },
        );
    }
}

impl Drop for RowFolder {
    fn drop(&mut self) {
        wipe(&mut *self.sums);
        wipe(&mut *self.planes);
    }
}

#[inline(always)]
fn add_subsets<S: BitOps>(simd: S, [a, b, c, d]: &[Vector; 4], sums: &mut [Vector; 16]) {
    let (low, high) = ([ZERO, *a, *b, simd.xor(*a, *b)], [ZERO, *c, *d, simd.xor(*c, *d)]);
    for subset in 0..16 {
        sums[subset] = simd.xor(low[subset % 4], high[subset / 4]);
    }
}

/// Transposes the 64 x 64 bits of each word's position (Warren, "Hacker's Delight", section 7-3).
#[inline(always)]
fn transpose<S: BitOps>(simd: S, words: &mut [Vector; 64]) {
    for first in 0..8 {
        let mut eight = [ZERO; 8];
        for at in 0..8 {
            eight[at] = words[first + 8 * at];
        }
        swap_bits(simd, &mut eight, 8);
        for at in 0..8 {
            words[first + 8 * at] = eight[at];
        }
    }
    for eight in words.as_chunks_mut().0 {
        let mut own = *eight;
        swap_bits(simd, &mut own, 1);
        *eight = own;
    }
}

/// Does the three steps of a transposition that move bits by 4, 2 and 1 `units`.
#[inline(always)]
fn swap_bits<S: BitOps>(simd: S, words: &mut [Vector; 8], units: u64) {
    for (step, lows) in [(4, [0, 1, 2, 3]), (2, [0, 1, 4, 5]), (1, [0, 2, 4, 6])] {
        let by = step as u64 * units;
        let (mask, by) = (repeat_word(u64::MAX / ((1 << by) + 1)), repeat_word(by));
        for at in 0..4 {
            let (low, high) = (words[lows[at]], words[lows[at] + step]);
            let swapped = simd.and(simd.xor(simd.shift_right(low, by), high), mask);
            words[lows[at]] = simd.xor(low, simd.shift_left(swapped, by));
            words[lows[at] + step] = simd.xor(high, swapped);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::field::split;
    use super::super::simd::{Backend, Portable, with_simd};
    use super::super::transcript::expand;
    use super::*;

    #[test]
    fn every_backend_folds_a_lane_to_the_weights_of_its_rows() {
        let (point, bits) = (expand(&[1; 32], ROW_BITS), expand(&[2; 32], 4 * ROWS));
        let (block, weights) =
            (pod_read_unaligned(cast_slice(&bits)), weigh_entries(Portable, &point));
        let fold_lane = |lane: usize, quarter: usize| {
            (0..ROWS)
                .fold(0, |sum, row| sum ^ (weights[row] * (bits[4 * row + quarter] >> lane & 1)))
        };
        let expected = core::array::from_fn(|lane| [0, 1, 2, 3].map(|own| fold_lane(lane, own)));
        let (mut folder, mut folded) = (RowFolder::new(Portable, &point), Box::new([ZERO; ROWS]));
        folder.fold(Portable, &block, &mut folded);
        assert_eq!(folded.map(split), expected);
        for backend in Backend::list() {
            with_simd!(backend, |simd| folder.fold_with(simd, &block, &mut folded));
            assert_eq!(folded.map(split), expected, "{backend:?}");
        }
    }
}
