//! Implements W3: the rows in which a bank applies an account's flag.

use std::collections::BTreeMap;

use super::Side;

/// The spellings of a payee's name that get a row in the method by accounts.
pub const PAYEE_ROWS: u32 = 2;

/// How many rows of one account count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowLimit {
    /// One row as payer, and [`PAYEE_ROWS`] as payee.
    ByAccounts,
    /// So many rows. The payee's side gets the larger half, and each side what the other leaves.
    Divided(u32),
    /// So many rows, the payer's first. Only jobs from before 0.8.0 count this way.
    PayerFirst(u32),
}

impl RowLimit {
    /// Returns how many of an account's rows as payer and as payee count.
    fn divide(self, [payer, payee]: [u32; 2]) -> [u32; 2] {
        match self {
            Self::ByAccounts => [1, PAYEE_ROWS],
            Self::Divided(most) => {
                let payer = payer.min(most.saturating_sub(payee.min(most.div_ceil(2))));
                [payer, most.saturating_sub(payer)]
            }
            Self::PayerFirst(most) => [most, most.saturating_sub(payer)],
        }
    }

    /// Returns whether each row counts. On each side, an account's first rows do.
    ///
    /// # Security
    /// The choice depends only on the list, so a flag changes no row of another account.
    pub fn select<K: Ord>(self, rows: &[(Side, K)]) -> Vec<bool> {
        fn of_side(both: &mut [u32; 2], side: Side) -> &mut u32 {
            let [payer, payee] = both;
            if side == Side::Ordering { payer } else { payee }
        }
        let mut left: BTreeMap<&K, [u32; 2]> = BTreeMap::new();
        for (side, account) in rows {
            let listed = of_side(left.entry(account).or_default(), *side);
            *listed = listed.saturating_add(1);
        }
        left.values_mut().for_each(|listed| *listed = self.divide(*listed));
        let counts = rows.iter().map(|(side, account)| {
            let left = of_side(left.entry(account).or_default(), *side);
            core::mem::replace(left, left.saturating_sub(1)) > 0
        });
        counts.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_accounts_rows_are_divided_between_its_sides_and_never_exceed_the_limit() {
        let count = |limit: RowLimit, listed: [usize; 2]| {
            let sides = Side::BOTH.into_iter().zip(listed);
            let rows = Vec::from_iter(sides.flat_map(|(side, rows)| vec![(side, "a"); rows]));
            let selected = limit.select(&rows);
            let (payer, payee) = selected.split_at(listed[0]);
            assert!([payer, payee].iter().all(|side| side.is_sorted_by(|a, b| a >= b)));
            [payer, payee].map(|side| side.iter().filter(|counts| **counts).count())
        };
        for (listed, divided, before, by_accounts) in [
            ([2, 4], [1, 1], [2, 0], [1, 2]),
            ([5, 0], [2, 0], [2, 0], [1, 0]),
            ([0, 5], [0, 2], [0, 2], [0, 2]),
            ([1, 1], [1, 1], [1, 1], [1, 1]),
        ] {
            assert_eq!(count(RowLimit::Divided(2), listed), divided);
            assert_eq!(count(RowLimit::PayerFirst(2), listed), before);
            assert_eq!(count(RowLimit::ByAccounts, listed), by_accounts);
        }
        assert_eq!(count(RowLimit::Divided(1), [3, 3]), [0, 1]);
        assert_eq!(count(RowLimit::Divided(5), [9, 1]), [4, 1]);
        assert_eq!(count(RowLimit::Divided(u32::MAX), [9, 7]), [9, 7]);
    }
}
