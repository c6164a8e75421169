//! Implements lookups and searches in small tables, for processors that hold these in registers.

use core::hint::select_unpredictable;

#[cfg(target_arch = "x86_64")]
pub use x86::try_add_values;
#[cfg(target_arch = "x86_64")]
use x86::try_search;

/// Returns the bin of a place among these cuts, or `bins` for the place `missing`.
#[inline(always)]
fn find_bin(cuts: &[u32], place: u32, (missing, bins): (u32, u32)) -> u32 {
    let bin = u32::try_from(cuts.partition_point(|cut| *cut <= place));
    select_unpredictable(place == missing, bins, bin.unwrap_or(0))
}

/// Returns the bin of each of the `places`. The search in an array of constant length has no loop.
pub fn find_bins(cuts: &[u32], places: &[u32], missing: (u32, u32)) -> Vec<u32> {
    #[inline(never)]
    fn search<const N: usize>(
        cuts: &[u32],
        places: &[u32],
        (missing, bins): (u32, u32),
    ) -> Vec<u32> {
        let mut padded = [u32::MAX; N];
        padded[1..=cuts.len()].copy_from_slice(cuts);
        if let Some(mut found) = try_search(&padded, places) {
            for (bin, place) in found.iter_mut().zip(places) {
                *bin = select_unpredictable(*place == missing, bins, *bin);
            }
            return found;
        }
        let find = |place: &u32| {
            let (mut bin, mut step) = (0, N / 2);
            while step > 0 {
                bin = select_unpredictable(padded[(bin | step) % N] <= *place, bin | step, bin);
                step /= 2;
            }
            select_unpredictable(*place == missing, bins, u32::try_from(bin).unwrap_or(0))
        };
        places.iter().map(find).collect()
    }
    match cuts.len() {
        0..64 => search::<64>(cuts, places, missing),
        64..256 => search::<256>(cuts, places, missing),
        256..1024 => search::<1024>(cuts, places, missing),
        _ => places.iter().map(|place| find_bin(cuts, *place, missing)).collect(),
    }
}

#[cfg(target_arch = "x86_64")]
mod x86 {
    use core::arch::x86_64::*;

    use archmage::{SimdToken as _, X64V4Token, arcane};
    use pulp::cast;

    /// Adds the value of each row's node to its score. Returns `false` if the processor's registers cannot hold the `values`.
    pub fn try_add_values(scores: &mut [i64], nodes: &[u8], values: &[i64]) -> bool {
        let token = X64V4Token::summon().filter(|_| values.len() <= 32);
        token.map(|token| add_values(token, scores, nodes, values)).is_some()
    }

    #[arcane]
    fn add_values(_token: X64V4Token, scores: &mut [i64], nodes: &[u8], values: &[i64]) {
        let mut padded = [0; 32];
        padded[..values.len()].copy_from_slice(values);
        let [a, b, c, d]: [__m512i; 4] = cast(padded);
        let ((scores, last_scores), (nodes, last_nodes)) =
            (scores.as_chunks_mut::<8>(), nodes.as_chunks::<8>());
        for (scores, nodes) in scores.iter_mut().zip(nodes) {
            let nodes = _mm512_cvtepu8_epi64(_mm_cvtsi64_si128(i64::from_le_bytes(*nodes)));
            let mut own = _mm512_permutex2var_epi64(a, nodes, b);
            if values.len() > 16 {
                let is_high = _mm512_test_epi64_mask(nodes, _mm512_set1_epi64(16));
                own = _mm512_mask_mov_epi64(own, is_high, _mm512_permutex2var_epi64(c, nodes, d));
            }
            *scores = cast(_mm512_add_epi64(cast(*scores), own));
        }
        for (score, node) in last_scores.iter_mut().zip(last_nodes) {
            *score += padded[usize::from(*node)];
        }
    }

    /// Returns the position of the last of the ascending `bounds` that each value reaches, unless this processor has no
    /// instruction for that. The number of bounds is a power of two, and the first is never compared.
    pub(super) fn try_search(bounds: &[u32], values: &[u32]) -> Option<Vec<u32>> {
        X64V4Token::summon().map(|token| search(token, bounds, values))
    }

    #[arcane]
    fn search(_token: X64V4Token, bounds: &[u32], values: &[u32]) -> Vec<u32> {
        // The bounds that each step of a binary search can meet.
        let list_level = |level: u32| {
            let step = bounds.len() >> (level + 1);
            let mut own = Vec::from_iter(bounds.iter().copied().skip(step).step_by(2 * step));
            own.resize(own.len().next_multiple_of(32), 0);
            Vec::<[__m512i; 2]>::from_iter(own.as_chunks::<32>().0.iter().copied().map(cast))
        };
        let levels = Vec::from_iter((0..bounds.len().ilog2()).map(list_level));
        let mut found = Vec::with_capacity(values.len().next_multiple_of(64));
        found.extend(values);
        found.resize(values.len().next_multiple_of(64), 0);
        // Four vectors hide the delay of each step.
        for chunk in found.as_chunks_mut::<64>().0 {
            let (values, zeros): ([__m512i; 4], _) = (cast(*chunk), [_mm512_setzero_si512(); 4]);
            let mut positions = zeros;
            for level in &levels {
                let mut met = zeros;
                for ([low, high], part) in level.iter().zip(0..) {
                    let first = _mm512_set1_epi32(32 * part);
                    for (met, position) in met.iter_mut().zip(&positions) {
                        let own = _mm512_permutex2var_epi32(*low, *position, *high);
                        let is_here = _mm512_cmpge_epu32_mask(*position, first);
                        *met = _mm512_mask_mov_epi32(*met, is_here, own);
                    }
                }
                for ((position, met), value) in positions.iter_mut().zip(&met).zip(&values) {
                    let (twice, one) = (_mm512_slli_epi32::<1>(*position), _mm512_set1_epi32(1));
                    let is_reached = _mm512_cmple_epu32_mask(*met, *value);
                    *position = _mm512_mask_add_epi32(twice, is_reached, twice, one);
                }
            }
            *chunk = cast(positions);
        }
        found.truncate(values.len());
        found
    }
}

#[cfg(not(target_arch = "x86_64"))]
const fn try_search(_: &[u32], _: &[u32]) -> Option<Vec<u32>> {
    None
}

#[cfg(not(target_arch = "x86_64"))]
pub const fn try_add_values(_: &mut [i64], _: &[u8], _: &[i64]) -> bool {
    false
}

#[cfg(test)]
mod tests {
    use super::{find_bin, find_bins};

    #[test]
    fn a_column_gets_the_bins_of_its_single_values() {
        for count in [0, 1, 31, 63, 64, 255, 256, 1000, 1024] {
            let cuts = Vec::from_iter((0..count).map(|cut: u32| cut * 4_000_000));
            let near = cuts.iter().flat_map(|cut| [cut.saturating_sub(1), *cut, cut + 1]);
            let places = Vec::from_iter(near.chain([7, u32::MAX - 1]));
            let expected = places.iter().map(|place| find_bin(&cuts, *place, (7, 9999)));
            assert_eq!(find_bins(&cuts, &places, (7, 9999)), Vec::from_iter(expected));
        }
    }
}
