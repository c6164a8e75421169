//! Bounds what all rows of one customer add to a round of private trees by what one row adds.
//! `docs/spec/private.md` has the proof.
//!
//! # Security
//! What becomes of a row depends only on the rows of its own customer.

use std::collections::HashMap;

use super::fit::key;
use crate::table::keys::{KeyRule, MergedKeys, identify};
use crate::table::{Table, shown};

/// What a row adds to a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RowScore {
    /// The node, or the class and leaf. It is below [`MOST_PLACES`].
    pub(crate) place: usize,
    pub(crate) units: i64,
}

/// Both classes in each leaf of the deepest private trees.
const MOST_PLACES: usize = 256;

/// The rows of a table by customer.
pub(crate) struct Customers {
    /// The rows of each customer, in the order of the table.
    rows: Vec<Vec<usize>>,
    /// A hash of each customer's name.
    draws: Vec<u64>,
    /// Whether each has a name.
    are_named: Vec<bool>,
    /// Rows that name no customer. Each is one by itself.
    pub(super) unnamed: usize,
    /// The customers with several spellings.
    pub(super) merged: MergedKeys<usize>,
}

impl Customers {
    /// Groups the rows by their keys in a column.
    pub(crate) fn read(table: &Table, position: usize) -> Self {
        Self::read_without(table, position, &table.options().placeholders)
    }

    /// As [`Customers::read`]. A row with one of the `placeholders` names no customer.
    pub(crate) fn read_without(table: &Table, position: usize, placeholders: &[String]) -> Self {
        let placeholders = Vec::from_iter(placeholders.iter().map(|text| identify(text)));
        let (apart, rule) = (table.decode_apart(position), table.options().key_rule);
        let (table, position) = apart.as_ref().map_or((table, position), |own| (own, 0));
        let (mut known, mut rows, mut draws, mut unnamed) =
            (HashMap::new(), Vec::<Vec<usize>>::new(), Vec::new(), 0);
        let mut are_named = Vec::new();
        let merged = MergedKeys::find((0..table.rows()).map(|row| {
            let (cell, next) = (table.cell(row, position), rows.len());
            let text = shown(cell);
            let name = match rule {
                KeyRule::Earlier => text.trim().to_owned(),
                _ => identify(&text).to_string(),
            };
            let draw = key(&[name.as_bytes()]);
            let is_unnamed = cell.is_missing()
                || !placeholders.is_empty() && placeholders.contains(&identify(&text));
            let number = if is_unnamed { next } else { *known.entry(name).or_insert(next) };
            if number == next {
                unnamed += usize::from(is_unnamed);
                rows.push(Vec::new());
                draws.push(draw);
                are_named.push(!is_unnamed);
            }
            rows[number].push(row);
            (number, text)
        }));
        Self { rows, draws, are_named, unnamed, merged }
    }

    /// Returns for each of so many rows a random number that only the rows of its customer share.
    pub(crate) fn number_rows(&self, rows: usize) -> Vec<u64> {
        let mut numbers = vec![0; rows];
        for (own, customer) in self.rows.iter().zip(0u64..) {
            let number = key(&[&customer.to_le_bytes()]);
            own.iter().for_each(|row| numbers[*row] = number);
        }
        numbers
    }

    /// Returns a hash of all that decides which rows are bounded and held out together.
    pub(super) fn hash(&self) -> u64 {
        key(&[&quorate_protocols::wire::encode(&(&self.rows, &self.draws, &self.are_named))])
    }

    /// Returns the rows of each customer.
    pub(crate) fn list_rows(&self) -> &[Vec<usize>] {
        &self.rows
    }

    /// Puts all rows of a named customer on one side of the validation split.
    ///
    /// # Security
    /// Only the customer's key, the `seed` and the share choose the side, as the values do for a single row.
    pub(crate) fn hold_out(&self, seed: u64, permille: u16, is_out: &mut [bool]) {
        let customers = self.rows.iter().zip(&self.draws).zip(&self.are_named);
        for ((rows, draw), _) in customers.filter(|(_, is_named)| **is_named) {
            let drawn = key(&[&seed.to_le_bytes(), &permille.to_le_bytes(), &draw.to_le_bytes()]);
            rows.iter().for_each(|row| is_out[*row] = drawn % 1000 < u64::from(permille));
        }
    }

    /// Leaves one of the rows of each customer that count.
    ///
    /// Counts are whole numbers. Fractions of a row would be rounded, and could move every cell that
    /// they touch by a whole row.
    pub(crate) fn keep_one_row(&self, counts: &mut [bool]) {
        for (rows, draw) in self.rows.iter().zip(&self.draws) {
            let counted = Vec::from_iter(rows.iter().copied().filter(|row| counts[*row]));
            let chosen = draw.checked_rem(counted.len() as u64);
            (0..).zip(counted).for_each(|(at, row)| counts[row] = chosen == Some(at));
        }
    }

    /// Scales down the scores of each customer, until the sums of their absolute values by place
    /// have a Euclidean length of at most `limit`.
    pub(crate) fn clip(&self, scores: &mut [RowScore], limit: u32) {
        let mut sums = [0u128; MOST_PLACES];
        for rows in &self.rows {
            for score in rows.iter().map(|row| scores[*row]) {
                sums[score.place] += u128::from(score.units.unsigned_abs());
            }
            let square = |row: &usize| core::mem::take(&mut sums[scores[*row].place]).pow(2);
            let length = rows.iter().map(square).sum::<u128>().isqrt() + 1;
            let length = i64::try_from(length).unwrap_or(i64::MAX).max(limit.into());
            for row in rows {
                // The division rounds towards 0.
                scores[*row].units = scores[*row].units * i64::from(limit) / length;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_row_of_a_placeholder_is_a_customer() {
        let table = Table::parse(b"card,y\nguest,0\nK1,0\nguest,1\nK1,1\n").unwrap();
        let count = |placeholders: &[String]| {
            let customers = Customers::read_without(&table, 0, placeholders);
            Vec::from_iter(customers.list_rows().iter().map(Vec::len))
        };
        assert_eq!(count(&[]), [2, 2]);
        assert_eq!(count(&["GUEST".to_owned()]), [1, 2, 1]);
    }
}
