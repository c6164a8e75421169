//! Implements lookups by half-bytes, for processors whose AVX-512 shuffles only 16 bytes at a time.

#![cfg_attr(not(target_arch = "x86_64"), allow(dead_code, unused_variables))]

/// A byte for every half-byte.
type NibbleTable = [u8; 16];

/// Maps each of at most 16 ranges of cells to a multiple of its number.
pub(super) struct RangeTable {
    /// The range of the first cell with each high half.
    bases: NibbleTable,
    /// For each high half, the low halves after which a further range begins.
    ends: Vec<NibbleTable>,
    multiples: NibbleTable,
}

impl RangeTable {
    /// `firsts` are the first cells of the ranges, ascending from 0.
    pub(super) fn new(firsts: &[u8], step: usize) -> Option<Self> {
        let mut table = Self { bases: [0; 16], ends: Vec::new(), multiples: [0; 16] };
        for (number, first) in firsts.iter().enumerate().skip(1) {
            *table.multiples.get_mut(number)? = u8::try_from(number * step).ok()?;
            let (high, low) = (usize::from(first >> 4), first & 15);
            table.bases[high + usize::from(low > 0)..].iter_mut().for_each(|base| *base += 1);
            if low > 0 {
                let layer = number - 1 - usize::from(table.bases[high]);
                table.ends.resize(table.ends.len().max(layer + 1), [15; 16]);
                table.ends[layer][high] = low - 1;
            }
        }
        Some(table)
    }

    /// Adds each cell's entry to its sum, unless this processor has no instruction for that.
    pub(super) fn try_add(&self, sums: &mut [u8], cells: &[u8]) -> Option<()> {
        #[cfg(target_arch = "x86_64")]
        if let Some(token) = archmage::SimdToken::summon() {
            x86::add_ranges(token, self, sums, cells);
            return Some(());
        }
        None
    }
}

/// Returns each cell's entry, unless the `entries` exceed a register or this processor has no such instruction.
pub(super) fn try_look_up(cells: &[u8], entries: &[u8]) -> Option<Vec<u8>> {
    let mut table = [0; 16];
    table.get_mut(..entries.len())?.copy_from_slice(entries);
    #[cfg(target_arch = "x86_64")]
    if let Some(token) = archmage::SimdToken::summon() {
        return Some(x86::look_up(token, table, cells));
    }
    None
}

#[cfg(target_arch = "x86_64")]
mod x86 {
    use core::arch::x86_64::*;

    use archmage::{X64V4Token, arcane};
    use pulp::cast;

    use super::{NibbleTable, RangeTable};

    #[arcane]
    pub(super) fn look_up(_token: X64V4Token, table: NibbleTable, cells: &[u8]) -> Vec<u8> {
        let mut cells = cells.to_vec();
        let ((whole, rest), entries) = (cells.as_chunks_mut::<64>(), cast([table; 4]));
        for cells in whole {
            *cells = cast(_mm512_shuffle_epi8(entries, cast(*cells)));
        }
        rest.iter_mut().for_each(|cell| *cell = table[usize::from(*cell)]);
        cells
    }

    #[arcane]
    pub(super) fn add_ranges(
        _token: X64V4Token,
        table: &RangeTable,
        sums: &mut [u8],
        cells: &[u8],
    ) {
        let (bases, multiples) = (cast([table.bases; 4]), cast([table.multiples; 4]));
        let (half, one) = (_mm512_set1_epi8(15), _mm512_set1_epi8(1));
        // Four vectors share the loading of the ends.
        let ((sums, last_sums), (cells, last_cells)) =
            (sums.as_chunks_mut::<256>(), cells.as_chunks::<256>());
        for (sums, cells) in sums.iter_mut().zip(cells) {
            let [mut lows, mut highs, mut ranges]: [[__m512i; 4]; 3] = [cast(*cells); 3];
            for at in 0..4 {
                lows[at] = _mm512_and_si512(lows[at], half);
                highs[at] = _mm512_and_si512(_mm512_srli_epi16::<4>(highs[at]), half);
                ranges[at] = _mm512_shuffle_epi8(bases, highs[at]);
            }
            for ends in &table.ends {
                let ends = _mm512_broadcast_i32x4(cast(*ends));
                for at in 0..4 {
                    let is_past =
                        _mm512_cmpgt_epi8_mask(lows[at], _mm512_shuffle_epi8(ends, highs[at]));
                    ranges[at] = _mm512_mask_add_epi8(ranges[at], is_past, ranges[at], one);
                }
            }
            let mut own: [__m512i; 4] = cast(*sums);
            for at in 0..4 {
                own[at] = _mm512_add_epi8(own[at], _mm512_shuffle_epi8(multiples, ranges[at]));
            }
            *sums = cast(own);
        }
        for (sum, cell) in last_sums.iter_mut().zip(last_cells) {
            let high = usize::from(cell >> 4);
            let passed: u8 = table.ends.iter().map(|ends| u8::from(cell & 15 > ends[high])).sum();
            *sum += table.multiples[usize::from(table.bases[high] + passed)];
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_cell_finds_its_range() {
        let cells = Vec::from_iter((0..=255u8).cycle().step_by(7).take(383));
        let dense = Vec::from_iter(0..16);
        for firsts in [&[0][..], &[0, 255], &[0, 15, 16, 17, 31, 32, 128, 240, 250], &dense] {
            let count = |cell: &u8| firsts[1..].iter().map(|own| 9 * u8::from(own <= cell)).sum();
            let mut sums = vec![0; cells.len()];
            if RangeTable::new(firsts, 9).unwrap().try_add(&mut sums, &cells).is_some() {
                assert_eq!(sums, Vec::<u8>::from_iter(cells.iter().map(count)), "{firsts:?}");
                assert_eq!(
                    try_look_up(&[2, 0, 1].repeat(25), &[7, 8, 9]),
                    Some([9, 7, 8].repeat(25))
                );
            }
        }
        assert!(RangeTable::new(&Vec::from_iter(0..17), 1).is_none());
    }
}
