//! Implements the counting of a block's rows in the histograms of some nodes of a tree.

use quorate_protocols::workload::ColumnCells;

use super::descent::BinnedColumn;

/// The start of the histogram of a node that has none.
pub(super) const NOT_OPEN: u32 = u32::MAX;

/// Adds the `words` of some rows to their cells in the `wanted` columns, or to one cell if no column is wanted. Each row comes
/// with the start of its node's histogram in `sums`.
pub(super) fn count_rows<const W: usize>(
    (columns, wanted): (&[BinnedColumn], &[ColumnCells]),
    rows: &[(u32, u32)],
    words: &[[i64; W]],
    sums: &mut [[i64; W]],
) {
    if wanted.is_empty() {
        rows.iter().for_each(|(row, start)| add(&mut sums[*start as usize], words[*row as usize]));
    }
    let (mut narrow, mut wide) = (Vec::new(), Vec::new());
    for own in wanted {
        match &columns[own.column] {
            BinnedColumn::Narrow(cells) => narrow.push((cells.as_slice(), own.start)),
            BinnedColumn::Wide(cells) => wide.push((cells.as_slice(), own.start)),
        }
    }
    count_columns(&narrow, rows, words, sums);
    count_columns(&wide, rows, words, sums);
}

/// Four columns share the loading of a row, and their cells still fit the first cache of a processor.
fn count_columns<T: Copy + Into<usize>, const W: usize>(
    columns: &[(&[T], usize)],
    rows: &[(u32, u32)],
    words: &[[i64; W]],
    sums: &mut [[i64; W]],
) {
    let (groups, rest) = columns.as_chunks::<4>();
    for [a, b, c, d] in groups {
        // With equal lengths, one bounds check serves all four.
        let len = words.len();
        let (a, b, c, d) =
            ((&a.0[..len], a.1), (&b.0[..len], b.1), (&c.0[..len], c.1), (&d.0[..len], d.1));
        for (row, start) in rows {
            let (row, sums) = (*row as usize, &mut sums[*start as usize..]);
            let own = words[row];
            add(&mut sums[a.1.wrapping_add(a.0[row].into())], own);
            add(&mut sums[b.1.wrapping_add(b.0[row].into())], own);
            add(&mut sums[c.1.wrapping_add(c.0[row].into())], own);
            add(&mut sums[d.1.wrapping_add(d.0[row].into())], own);
        }
    }
    for (cells, first) in rest {
        let sums = &mut sums[*first..];
        for (row, start) in rows {
            add(&mut sums[*start as usize + cells[*row as usize].into()], words[*row as usize]);
        }
    }
}

#[inline(always)]
pub(super) fn add<const W: usize>(sum: &mut [i64; W], words: [i64; W]) {
    // Without an iterator, because builds for tests would call one for every cell.
    let mut word = 0;
    while word < W {
        sum[word] = sum[word].wrapping_add(words[word]);
        word += 1;
    }
}
