//! Implements the first round of the [proof of gates](super::gate_proof), which covers all rows of
//! a block at once. Its operands are still bits, so most of its products are ANDs.

use pulp::bytemuck::{cast_slice, pod_read_unaligned};
use zeroize::Zeroizing;

use super::super::gates::MOST_PROVED_TERMS;
use super::field::{Factor, Products, add_quarters, multiply, weigh_entries};
use super::simd::{BitOps, Simd, VECTOR_BYTES, Vector, ZERO, repeat_word, with_widest};
use super::tapes::{Block, ROW_BITS, ROWS, Section, wipe};

/// The points {0, 1, infinity}^7, at which the prover evaluates its first polynomial. Digit k of a
/// point's number belongs to bit k of a row's.
#[expect(clippy::cast_possible_truncation, reason = "7")]
pub(super) const POINTS: usize = 3usize.pow(ROW_BITS as u32);
/// Terms that are evaluated together, so that the sums leave the cache less often.
const BATCH_TERMS: usize = MOST_PROVED_TERMS;
// Gates are padded to a power of two of terms, and the largest must fit a batch.
const _: () = assert!(BATCH_TERMS.is_power_of_two());

/// Returns whether a point is a row, where the verifiers have shares of the polynomial's value.
pub(super) fn is_row(point: usize) -> bool {
    (0..ROW_BITS).try_fold(point, |rest, _| (rest % 3 < 2).then_some(rest / 3)).is_some()
}

/// Returns the weighted sum of all gates' products at every point.
pub(super) fn evaluate<S: Simd>(
    simd: S,
    shares: [&[Block]; 2],
    sections: &[(Section, Factor)],
) -> Zeroizing<Vec<u128>> {
    let mut sums = vec![Products::NONE; POINTS];
    // The rows, as much again for the sums of their halves, and the products of four rows.
    let mut memory = vec![ZERO; 4 * ROWS * BATCH_TERMS + 2 * 9 * BATCH_TERMS];
    for class in sections.chunk_by(|a, b| a.0.terms == b.0.terms) {
        for batch in class.chunks(BATCH_TERMS / class[0].0.terms) {
            let (rows, spare) = memory.split_at_mut(ROWS * 2 * batch[0].0.terms * batch.len());
            with_widest!(simd, |wide| {
                gather(wide, shares, batch, rows);
                spread((simd, wide), (rows, spare), batch, &mut sums);
            });
        }
    }
    wipe(&mut memory);
    reduce_and_wipe(simd, sums)
}

/// Returns the element that each of these secret `sums` stands for.
pub(super) fn reduce_and_wipe<S: Simd>(simd: S, mut sums: Vec<Products>) -> Zeroizing<Vec<u128>> {
    let mut values = Zeroizing::new(vec![0; sums.len()]);
    simd.run(
        #[inline(always)]
        || {
            for at in 0..sums.len() {
                values[at] = add_quarters(sums[at].reduce(simd));
            }
        },
    );
    sums.fill(Products::NONE);
    zeroize::optimization_barrier(sums.as_slice());
    values
}

/// Gives each row x and y of all terms of a `batch`.
fn gather<W: BitOps>(
    wide: W,
    [u, v]: [&[Block]; 2],
    batch: &[(Section, Factor)],
    rows: &mut [Vector],
) {
    let (width, tapes) = (rows.len() / ROWS, 2 * batch[0].0.terms);
    wide.run(
        #[inline(always)]
        || {
            for column in 0..width {
                let (section, tape) = (batch[column / tapes].0, column % tapes);
                let (u, v) = (section.read_operands(u, tape), section.read_operands(v, tape));
                for row in 0..ROWS {
                    rows[row * width + column] = wide.xor(u[row], v[row]);
                }
            }
        },
    );
}

/// Adds the weighted products of `rows` at all points, by Karatsuba's recursion.
fn spread<S: Simd, W: BitOps>(
    (simd, wide): (S, W),
    (rows, spare): (&[Vector], &mut [Vector]),
    batch: &[(Section, Factor)],
    sums: &mut [Products],
) {
    if sums.len() == 9 {
        let products = &mut spare.as_chunks_mut().0.as_chunks_mut().0[..batch.len()];
        multiply_four_rows(wide, rows, batch[0].0.terms, products);
        return add_weighted(simd, products, batch, sums);
    }
    let (low, high) = rows.split_at(rows.len() / 2);
    let third = sums.len() / 3;
    spread((simd, wide), (low, spare), batch, &mut sums[..third]);
    spread((simd, wide), (high, spare), batch, &mut sums[third..2 * third]);
    let (both, spare) = spare.split_at_mut(low.len());
    wide.run(
        #[inline(always)]
        || {
            for ((both, low), high) in both.iter_mut().zip(low).zip(high) {
                *both = wide.xor(*low, *high);
            }
        },
    );
    spread((simd, wide), (both, spare), batch, &mut sums[2 * third..]);
}

/// A section's products at nine points, each with the content of a [`Factor`].
type NineProducts = [[Vector; 2]; 9];

fn multiply_four_rows<W: BitOps>(wide: W, rows: &[Vector], terms: usize, all: &mut [NineProducts]) {
    wide.run(
        #[inline(always)]
        move || {
            let (rows, width) = (rows.as_chunks::<2>().0, rows.len() / 8);
            for (number, factors) in all.iter_mut().enumerate() {
                let mut products = [ZERO; 9];
                for at in number * terms..(number + 1) * terms {
                    let (a, b) = (&rows[at], &rows[width + at]);
                    let (c, d) = (&rows[2 * width + at], &rows[3 * width + at]);
                    let x = extend(wide, [a[0], b[0], c[0], d[0]]);
                    let y = extend(wide, [a[1], b[1], c[1], d[1]]);
                    for point in 0..9 {
                        products[point] = wide.xor(products[point], wide.and(x[point], y[point]));
                    }
                }
                for point in 0..9 {
                    factors[point] = Factor::new(wide, products[point]).0;
                }
            }
        },
    );
}

fn add_weighted<S: Simd>(
    simd: S,
    products: &[NineProducts],
    batch: &[(Section, Factor)],
    sums: &mut [Products],
) {
    simd.run(
        #[inline(always)]
        move || {
            for point in 0..9 {
                let mut sum = sums[point];
                for (products, (_, weight)) in products.iter().zip(batch) {
                    sum.add_factors(simd, &Factor(products[point]), weight);
                }
                sums[point] = sum;
            }
        },
    );
}

/// Returns the values of four rows at the points {0, 1, infinity}^2.
#[inline(always)]
fn extend<S: BitOps>(simd: S, [a, b, c, d]: [Vector; 4]) -> [Vector; 9] {
    let (ab, cd) = (simd.xor(a, b), simd.xor(c, d));
    [a, b, ab, c, d, cd, simd.xor(a, c), simd.xor(b, d), simd.xor(ab, cd)]
}

/// Returns the first polynomial's value at `point`, given its `values` at all [`POINTS`].
pub(super) fn interpolate<S: Simd>(
    simd: S,
    mut values: Zeroizing<Vec<u128>>,
    point: &[u128],
) -> u128 {
    for r in point {
        let at_r = |[zero, one, leading]: &[u128; 3]| {
            zero ^ multiply(simd, *r, zero ^ one ^ multiply(simd, *leading, r ^ 1))
        };
        values = Zeroizing::new(values.as_chunks().0.iter().map(at_r).collect());
    }
    values[0]
}

/// Rows whose sums of four fit the first-level cache.
const PASS_ROWS: usize = 64;
/// The sums of all subsets of each four rows of a pass. The room after them keeps any pick within
/// bounds, which spares the check.
type SubsetSums = [Vector; 4 * PASS_ROWS + 32];

/// Folds the rows of a block into one element for each lane, as the product of a public bit matrix
/// with the rows (Arlazarov, Dinic, Kronrod and Faradzev, 1970). No index depends on a secret.
pub(super) struct RowFolder {
    /// For each pass and each bit of an element, the sums that it takes, as offsets in words.
    picks: Vec<[[u8; PASS_ROWS / 4]; 128]>,
    sums: Box<SubsetSums>,
    planes: Box<Block>,
}

impl RowFolder {
    pub(super) fn new<S: Simd>(simd: S, point: &[u128]) -> Self {
        let of_pass = |weights: &[u128]| {
            let pick = |bit: usize, four: usize| {
                let is_set = |row: &usize| weights[4 * four + row] >> bit & 1 == 1;
                let subset: usize = (0..4).filter(is_set).map(|row| 1 << row).sum();
                u8::try_from(subset * VECTOR_BYTES / 8).unwrap_or(0)
            };
            core::array::from_fn(|bit| core::array::from_fn(|four| pick(bit, four)))
        };
        let picks = weigh_entries(simd, point).chunks(PASS_ROWS).map(of_pass).collect();
        Self { picks, sums: Box::new([ZERO; _]), planes: Box::new([ZERO; ROWS]) }
    }

    /// Sets quarter q of `folded[j]` to the element of lane 128 q + j.
    pub(super) fn fold<S: Simd>(&mut self, simd: S, block: &Block, folded: &mut Block) {
        with_widest!(simd, |wide| self.fold_with(wide, block, folded));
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
                        for (four, pick) in picks.iter().enumerate() {
                            let at = 16 * VECTOR_BYTES * four + 8 * usize::from(*pick);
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
        swap_bits(simd, &mut eight, 4, 32);
        swap_bits(simd, &mut eight, 2, 16);
        swap_bits(simd, &mut eight, 1, 8);
        for at in 0..8 {
            words[first + 8 * at] = eight[at];
        }
    }
    for eight in words.as_chunks_mut().0 {
        let mut own = *eight;
        swap_bits(simd, &mut own, 4, 4);
        swap_bits(simd, &mut own, 2, 2);
        swap_bits(simd, &mut own, 1, 1);
        *eight = own;
    }
}

/// Swaps runs of so many `bits` between words that lie `apart`. The callers have no loop over the
/// steps, because the compiler would keep it, and divide in it.
#[inline(always)]
fn swap_bits<S: BitOps>(simd: S, words: &mut [Vector; 8], apart: usize, bits: u64) {
    let (mask, by) = (repeat_word(u64::MAX / ((1 << bits) + 1)), repeat_word(bits));
    for pair in 0..4 {
        let at = pair + (pair & !(apart - 1));
        let (low, high) = (words[at], words[at + apart]);
        let swapped = simd.and(simd.xor(simd.shift_right(low, by), high), mask);
        words[at] = simd.xor(low, simd.shift_left(swapped, by));
        words[at + apart] = simd.xor(high, swapped);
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
