//! Implements W3: the rows in which a bank applies an account's flag. The banks and every training in the clear call it.

use std::collections::BTreeMap;

use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::secret::Secret;
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng as _;
use zeroize::Zeroizing;

use super::bank::Accounts;
use super::messages::JoinRow;
use super::network::{CellAssignment, PaymentLayout, PaymentSides};
use super::{PaymentsParams, Side};
use crate::rejection::Rejection;
use crate::test_switches::find_test_seed;
use crate::wire::Name;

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

/// Returns the severity that a bank encrypts for each row of its lists.
pub(super) fn rate_rows(
    job: &PaymentsParams,
    limit: RowLimit,
    accounts: &dyn Accounts,
    rows: impl Iterator<Item = Result<(Side, JoinRow), Rejection>>,
) -> Result<Zeroizing<Vec<u8>>, Rejection> {
    let most = u8::try_from(job.class_bits).unwrap_or(u8::MAX);
    let mut listed: Vec<(Side, Hash)> = Vec::new();
    // A vector that grows would leave copies of the severities.
    let mut parts: Vec<Zeroizing<Vec<u8>>> = Vec::new();
    for row in rows {
        let (side, JoinRow { account, .. }) = row?;
        if parts.last().is_none_or(|part| part.len() == part.capacity()) {
            parts.push(Zeroizing::new(Vec::with_capacity(job.part_len())));
        }
        let number = accounts.normalise_number(&account.account);
        listed.push((side, hash_parts("quorate/pv-listed/1", &[number.as_bytes()])));
        let severity = accounts.severity(side, &account).min(most);
        parts.last_mut().into_iter().for_each(|part| part.push(severity));
    }
    let found = parts.iter().flat_map(|part| part.iter());
    let mut severities = Zeroizing::new(Vec::with_capacity(listed.len()));
    severities
        .extend(found.zip(limit.select(&listed)).map(|(found, counts)| found * u8::from(counts)));
    Ok(severities)
}

/// Returns the counts that a training on `rows` opens if no bank is lost, without any encryption.
///
/// Lists and noise follow from `seed`. With the tests' seed of the noise, they are those of the real roles.
///
/// # Errors
/// As [`PaymentLayout::new`], and if the noise is too large.
pub fn count_in_clear(
    job: &PaymentsParams,
    banks: &BTreeMap<Name, &dyn Accounts>,
    rows: &[PaymentSides],
    cells: &dyn CellAssignment,
    seed: [u8; 32],
) -> Result<Vec<i64>, Rejection> {
    let layout = PaymentLayout::draw(job, banks.keys(), (0, Secret::new(seed)), rows)?;
    let (mut classes, mut noise) = (vec![0; rows.len()], vec![0; job.coordinates()]);
    for (bank, accounts) in banks {
        let slots = || {
            let of_side = |side| layout.parts(bank, side).iter().map(move |slot| (side, slot));
            Side::BOTH.into_iter().flat_map(of_side)
        };
        let listed = slots().map(|(side, slot)| Ok((side, JoinRow::of_slot(rows, side, slot))));
        let severities = rate_rows(job, job.row_limit(), *accounts, listed)?;
        for ((_, (_, row)), severity) in slots().zip(severities.iter()) {
            if let Some(class) = row.and_then(|row| classes.get_mut(row)) {
                *class = (*severity).max(*class);
            }
        }
        let own = hash_parts("quorate/pv-plain-noise/1", &[&seed, bank.as_str().as_bytes()]);
        let drawn = find_test_seed("bank", bank.as_str(), 0).unwrap_or_else(|| Secret::new(own.0));
        job.add_noise(&mut ChaCha20Rng::from_seed(*drawn.expose()), &mut noise)?;
    }
    let (mut counts, bits) = (layout.unshuffle(job, &noise), usize::from(job.class_bits));
    for (row, class) in classes.into_iter().enumerate().filter(|(_, class)| *class > 0) {
        for (tree, counts) in (0..).zip(counts.chunks_mut(job.tree_width().max(1))) {
            let cell = counts.iter_mut().skip(usize::from(cells.cell(tree, row)) * bits);
            cell.take(class.into()).for_each(|count| *count += 1);
        }
    }
    Ok(counts)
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
