//! Single passes over the rows of a block.

use core::hint::select_unpredictable;

use crate::slopes::RowSlopes;

/// Trees that share one pass over the scores.
pub const TREES_PER_PASS: usize = 4;

/// Gives the rows that a mask leaves out the `spare` place.
#[inline(never)]
pub fn mask_places(places: &mut [u8], masks: [&[bool]; 2], spare: u8) {
    dispatch_mask_places(places, masks, spare);
}

#[pulp::with_simd(dispatch_mask_places = pulp::Arch::new())]
#[inline(always)]
fn mask_with_simd<'a, S: pulp::Simd>(
    _: S,
    places: &'a mut [u8],
    masks: [&'a [bool]; 2],
    spare: u8,
) {
    for (own, (one, other)) in places.iter_mut().zip(masks[0].iter().zip(masks[1])) {
        *own = select_unpredictable(one & other, *own, spare);
    }
}

/// Writes both slopes of each row into one word, as `pair` of the protocols does. A row with the label `uncounted` gets zero.
pub fn pair_rows(words: &mut [i64], slopes: &[RowSlopes], labels: &[u32], uncounted: u32) {
    for (word, ([g, h], label)) in words.iter_mut().zip(slopes.iter().zip(labels)) {
        let mask = -i64::from(*label != uncounted);
        let paired = (i64::from(*g) << 32).wrapping_add(i64::from(*h));
        *word = paired & mask;
    }
}

/// Returns for each row whether one of its slopes is not 0.
pub fn find_sloped_rows(slopes: &[RowSlopes]) -> Vec<bool> {
    slopes.iter().map(|row| *row != [0, 0]).collect()
}

/// Writes two words for each row without a weight. If `row_bits` is positive, that many low bits count it.
/// A row with the label `uncounted` gets zeros.
#[inline(never)]
pub fn pack_rows(
    words: &mut [[i64; 2]],
    slopes: &[RowSlopes],
    labels: &[u32],
    uncounted: u32,
    row_bits: u32,
) {
    dispatch_pack_rows(words, slopes, labels, uncounted, row_bits);
}

#[pulp::with_simd(dispatch_pack_rows = pulp::Arch::new())]
#[inline(always)]
fn pack_with_simd<'a, S: pulp::Simd>(
    _: S,
    words: &'a mut [[i64; 2]],
    slopes: &'a [RowSlopes],
    labels: &'a [u32],
    uncounted: u32,
    row_bits: u32,
) {
    let once = i64::from(row_bits > 0);
    for (words, ([g, h], label)) in words.iter_mut().zip(slopes.iter().zip(labels)) {
        let mask = -i64::from(*label != uncounted);
        *words = [i64::from(*g) & mask, (i64::from(*h) << row_bits | once) & mask];
    }
}

/// Returns the values of nodes with room for every byte as an index, which then needs no bounds check.
pub fn pad<T: Copy + Default>(values: &[T]) -> [T; 256] {
    let mut padded = [T::default(); 256];
    padded[..values.len()].copy_from_slice(values);
    padded
}

/// Adds trees to the scores. Each tree is the leaf of each row, and the value of each node.
pub fn add_narrow_trees(scores: &mut [i64], narrow: &[(&Vec<u8>, [i64; 256])]) {
    let (groups, rest) = narrow.as_chunks::<TREES_PER_PASS>();
    groups.iter().for_each(|group| add_group(scores, group));
    rest.as_chunks::<1>().0.iter().for_each(|tree| add_group(scores, tree));
}

#[inline(never)]
fn add_group<const N: usize>(scores: &mut [i64], trees: &[(&Vec<u8>, [i64; 256]); N]) {
    let leaves: [&[u8]; N] = core::array::from_fn(|at| &trees[at].0[..scores.len()]);
    for (row, score) in scores.iter_mut().enumerate() {
        let mut at = 0;
        while at < N {
            *score += trees[at].1[usize::from(leaves[at][row])];
            at += 1;
        }
    }
}
