//! Implements lookups in tables of 16 bytes, which one instruction of AVX2 does for 32 rows. AVX-512 measured no faster.

#![cfg_attr(not(target_arch = "x86_64"), allow(dead_code, unused_variables))]

use crate::column::BinnedColumn;

/// A byte for every half-byte.
type NibbleTable = [u8; 16];

/// Maps each range of cells to a multiple of its number. The cells lie in 16 equal buckets.
pub struct RangeTable {
    /// The bits of a cell that tell where it lies in its bucket.
    low_bits: u32,
    /// The range of each bucket's first cell.
    bases: NibbleTable,
    /// For each bucket, the cells after which a further range begins.
    ends: Vec<NibbleTable>,
    /// `None` if the step is 1.
    multiples: Option<NibbleTable>,
}

impl RangeTable {
    /// `firsts` are the first cells of the ranges, ascending from 0, in a column of this `width`. More than 16 ranges need the
    /// `step` 1.
    pub fn new(firsts: &[u16], width: usize, step: usize) -> Option<Self> {
        // A comparison of signed bytes allows seven bits.
        let low_bits = Some(width.max(256).next_power_of_two().ilog2() - 4).filter(|n| *n < 8)?;
        let last = u8::MAX >> (8 - low_bits);
        let (mut bases, mut ends) = ([0u8; 16], Vec::new());
        let mut multiples = (step > 1).then_some([0; 16]);
        for (number, first) in firsts.iter().enumerate().skip(1) {
            if let Some(multiples) = &mut multiples {
                *multiples.get_mut(number)? = u8::try_from(number * step).ok()?;
            }
            let (bucket, low) = (usize::from(first >> low_bits), first.to_le_bytes()[0] & last);
            bases[bucket + usize::from(low > 0)..].iter_mut().for_each(|base| *base += 1);
            if low > 0 {
                let layer = number - 1 - usize::from(bases[bucket]);
                ends.resize(ends.len().max(layer + 1), [last; 16]);
                ends[layer][bucket] = low - 1;
            }
        }
        Some(Self { low_bits, bases, ends, multiples })
    }
}

/// Returns the sum of the entries of each of so many rows, unless this processor has no instruction for that.
pub fn try_sum_ranges(columns: &[(&BinnedColumn, &RangeTable)], rows: usize) -> Option<Vec<u8>> {
    #[cfg(target_arch = "x86_64")]
    if let Some(token) = archmage::SimdToken::summon() {
        return Some(x86::sum_ranges(token, columns, rows));
    }
    None
}

/// Returns each cell's entry, unless the `entries` exceed a register or this processor has no such instruction.
pub fn try_look_up(cells: &[u8], entries: &[u8]) -> Option<Vec<u8>> {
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

    use archmage::{X64V3Token, arcane};
    use pulp::cast;

    use super::{BinnedColumn, NibbleTable, RangeTable};

    /// Rows that share the loading of a table: four vectors.
    const ROWS: usize = 128;

    #[arcane]
    pub(super) fn look_up(_token: X64V3Token, table: NibbleTable, cells: &[u8]) -> Vec<u8> {
        let mut cells = cells.to_vec();
        let ((whole, rest), entries) = (cells.as_chunks_mut::<32>(), cast([table; 2]));
        for cells in whole {
            *cells = cast(_mm256_shuffle_epi8(entries, cast(*cells)));
        }
        rest.iter_mut().for_each(|cell| *cell = table[usize::from(*cell)]);
        cells
    }

    /// Returns the cells from row `first` on, with zeros after the last one.
    #[inline(always)]
    fn read_cells<T: Copy + Default>(cells: &[T], first: usize) -> [T; ROWS] {
        if let Some(whole) = cells[first..].first_chunk() {
            return *whole;
        }
        let mut padded = [T::default(); ROWS];
        padded[..cells.len() - first].copy_from_slice(&cells[first..]);
        padded
    }

    #[arcane]
    pub(super) fn sum_ranges(
        _token: X64V3Token,
        columns: &[(&BinnedColumn, &RangeTable)],
        rows: usize,
    ) -> Vec<u8> {
        let pack = |a, b| _mm256_permute4x64_epi64::<0b1101_1000>(_mm256_packus_epi16(a, b));
        let zeros = [_mm256_setzero_si256(); 4];
        let mut found = Vec::<[u8; ROWS]>::with_capacity(rows.div_ceil(ROWS));
        for first in (0..rows).step_by(ROWS) {
            let mut sums = zeros;
            for (column, table) in columns {
                let (mut buckets, mut lows, mut ranges) = (zeros, zeros, zeros);
                match column {
                    BinnedColumn::Narrow(cells) => {
                        let cells: [__m256i; 4] = cast(read_cells(cells, first));
                        let half = _mm256_set1_epi8(15);
                        for at in 0..4 {
                            lows[at] = _mm256_and_si256(cells[at], half);
                            buckets[at] = _mm256_and_si256(_mm256_srli_epi16::<4>(cells[at]), half);
                        }
                    }
                    BinnedColumn::Wide(cells) => {
                        let cells: [[__m256i; 2]; 4] = cast(read_cells(cells, first));
                        let bits = _mm_cvtsi32_si128(table.low_bits.cast_signed());
                        let mask = _mm256_set1_epi16((1 << table.low_bits) - 1);
                        for at in 0..4 {
                            let [a, b] = cells[at];
                            lows[at] = pack(_mm256_and_si256(a, mask), _mm256_and_si256(b, mask));
                            buckets[at] =
                                pack(_mm256_srl_epi16(a, bits), _mm256_srl_epi16(b, bits));
                        }
                    }
                }
                let bases = _mm256_broadcastsi128_si256(cast(table.bases));
                for at in 0..4 {
                    ranges[at] = _mm256_shuffle_epi8(bases, buckets[at]);
                }
                for ends in &table.ends {
                    let ends = _mm256_broadcastsi128_si256(cast(*ends));
                    for at in 0..4 {
                        let end = _mm256_shuffle_epi8(ends, buckets[at]);
                        ranges[at] = _mm256_sub_epi8(ranges[at], _mm256_cmpgt_epi8(lows[at], end));
                    }
                }
                if let Some(multiples) = table.multiples {
                    let multiples = _mm256_broadcastsi128_si256(cast(multiples));
                    for range in &mut ranges {
                        *range = _mm256_shuffle_epi8(multiples, *range);
                    }
                }
                for at in 0..4 {
                    sums[at] = _mm256_add_epi8(sums[at], ranges[at]);
                }
            }
            found.push(cast(sums));
        }
        let mut found = found.into_flattened();
        found.truncate(rows);
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_cell_finds_its_range() {
        let (dense, many) = (Vec::from_iter(0..16), Vec::from_iter((0..60).chain(200..254)));
        for (firsts, width, step) in [
            (&[0][..], 255, 9),
            (&[0, 254], 255, 9),
            (&[0, 15, 16, 17, 31, 32, 128, 240, 250], 255, 9),
            (&dense, 255, 9),
            (&many, 255, 1),
            (&[0, 15, 16, 255], 256, 9),
            (&[0, 31, 32, 33, 255, 256, 500], 501, 9),
            (&many, 1001, 1),
            (&[0, 127, 128, 129, 1024, 2047], 2048, 9),
        ] {
            let cells = Vec::from_iter((0..u32::try_from(width).unwrap()).cycle().take(2100));
            let find = |cell: &u32| firsts[1..].partition_point(|own| u32::from(*own) <= *cell);
            let expected = cells.iter().map(|cell| u8::try_from(step * find(cell)).unwrap());
            let table = RangeTable::new(firsts, width, step).unwrap();
            let columns = [(&BinnedColumn::new(&cells, width), &table)];
            let Some(sums) = try_sum_ranges(&columns, cells.len()) else { return };
            assert_eq!(sums, Vec::from_iter(expected), "{firsts:?}");
        }
        assert_eq!(try_look_up(&[2, 0, 1].repeat(25), &[7, 8, 9]), Some([9, 7, 8].repeat(25)));
        assert!(RangeTable::new(&Vec::from_iter(0..17), 255, 2).is_none());
        assert!(RangeTable::new(&[0], 2049, 1).is_none());
    }
}
