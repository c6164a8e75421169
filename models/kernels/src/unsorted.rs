//! Adds the rows of a block to a table of cells, in their own order.

use core::array::from_fn;

use crate::histogram::add;

/// Words that a group can reach. A cell can begin at any `u16`, so no position needs a bounds check.
pub const TABLE_WORDS: usize = (1 << 16) + 2;

/// Writes the first word of each row's cell, given the cells of a node, the first cell of the column, and the words of a cell.
#[inline(never)]
pub fn locate_cells(
    positions: &mut [u16],
    (places, column): (&[u8], &[u8]),
    [width, first, words]: [u16; 3],
) {
    dispatch_locate_cells(positions, (places, column), [width, first, words]);
}

#[pulp::with_simd(dispatch_locate_cells = pulp::Arch::new())]
#[inline(always)]
fn locate_with_simd<'a, S: pulp::Simd>(
    _: S,
    positions: &'a mut [u16],
    (places, column): (&'a [u8], &'a [u8]),
    [width, first, words]: [u16; 3],
) {
    let (places, column, mut row) = (&places[..positions.len()], &column[..positions.len()], 0);
    while row < positions.len() {
        positions[row] = (u16::from(places[row]) * width + first + u16::from(column[row])) * words;
        row += 1;
    }
}

/// Adds the words of each row to the `table`, at its position for each column of a group.
pub fn add_group(
    positions: &[Vec<u16>],
    words: &[i64],
    width: usize,
    table: &mut [i64; TABLE_WORDS],
) {
    match width {
        1 => add_columns::<1>(positions, words.as_chunks().0, table),
        2 => add_columns::<2>(positions, words.as_chunks().0, table),
        3 => add_columns::<3>(positions, words.as_chunks().0, table),
        _ => unreachable!("a row has up to three words"),
    }
}

fn add_columns<const W: usize>(
    positions: &[Vec<u16>],
    words: &[[i64; W]],
    table: &mut [i64; TABLE_WORDS],
) {
    match positions {
        [a, b, c, d, e] => add_rows([a, b, c, d, e], words, table),
        [a, b, c, d] => add_rows([a, b, c, d], words, table),
        [a, b, c] => add_rows([a, b, c], words, table),
        [a, b] => add_rows([a, b], words, table),
        fewer => fewer.iter().for_each(|own| add_rows([own], words, table)),
    }
}

#[inline(never)]
fn add_rows<const W: usize, const N: usize>(
    positions: [&Vec<u16>; N],
    words: &[[i64; W]],
    table: &mut [i64; TABLE_WORDS],
) {
    // Loads limit this loop, so one load fetches the positions of four rows.
    let (fours, rest) = words.as_chunks::<4>();
    let packed: [&[[u16; 4]]; N] = from_fn(|at| &positions[at].as_chunks().0[..fours.len()]);
    for (row, words) in fours.iter().enumerate() {
        let (mut next, mut at) = ([0; N], 0);
        while at < N {
            next[at] = pack(packed[at][row]);
            at += 1;
        }
        add_row(&mut next, words[0], table);
        add_row(&mut next, words[1], table);
        add_row(&mut next, words[2], table);
        add_row(&mut next, words[3], table);
    }
    for (row, words) in (4 * fours.len()..).zip(rest) {
        add_row(&mut positions.map(|own| own[row].into()), *words, table);
    }
}

#[inline(always)]
const fn pack([a, b, c, d]: [u16; 4]) -> u64 {
    a as u64 | (b as u64) << 16 | (c as u64) << 32 | (d as u64) << 48
}

/// Adds a row's words to the cells in the lowest bits of the `positions`, and shifts these bits out.
#[inline(always)]
#[expect(clippy::cast_possible_truncation, reason = "the lowest bits")]
fn add_row<const W: usize, const N: usize>(
    positions: &mut [u64; N],
    words: [i64; W],
    table: &mut [i64; TABLE_WORDS],
) {
    let mut at = 0;
    while at < N {
        if let Some(sum) = table[usize::from(positions[at] as u16)..].first_chunk_mut() {
            *sum = add(*sum, words);
        }
        positions[at] >>= u16::BITS;
        at += 1;
    }
}
