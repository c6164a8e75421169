//! Applies a bank's flags to the rows that count. The banks and every training in the clear call it.

use std::collections::BTreeMap;

use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::secret::Secret;
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng as _;
use zeroize::Zeroizing;

use super::Accounts;
use crate::pv4fad::counting::RowLimit;
use crate::pv4fad::messages::JoinRow;
use crate::pv4fad::network::{CellAssignment, PaymentLayout, PaymentSides};
use crate::pv4fad::{PaymentsParams, Side};
use crate::rejection::Rejection;
use crate::test_switches::find_test_seed;
use crate::wire::Name;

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
