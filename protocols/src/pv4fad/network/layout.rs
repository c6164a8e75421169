//! The order in which banks see a model version's payments.

use std::collections::BTreeMap;

use quorate_crypto::keys::Identity;
use quorate_crypto::secret::Secret;
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng, SeedableRng};

use super::PaymentSides;
use crate::pv4fad::messages::{Account, JoinRow};
use crate::pv4fad::{PaymentsJob, PaymentsParams, RowId, Side, seed};
use crate::rejection::{Code, Rejection};
use crate::test_switches::find_test_seed;
use crate::wire::Name;

/// A row of a join list, and its payment if it is no padding.
pub(crate) type JoinSlot = (RowId, Option<usize>);

/// Payments of a model version in the order that banks see them: a function of the network's keys,
/// so that it is made again after a restart.
pub struct PaymentLayout {
    /// Rows of a part.
    pub(super) length: usize,
    /// Row ids by payment.
    rows: Vec<RowId>,
    /// Slots of every bank and side, in whole parts; padding has no payment.
    slots: BTreeMap<(Name, Side), Vec<JoinSlot>>,
    /// Real tree by random number.
    pub(super) trees: Vec<u16>,
    /// Random cell by real tree and cell.
    pub(super) cells: Vec<Vec<u16>>,
}

fn shuffled(count: u16, rng: &mut ChaCha20Rng) -> Vec<u16> {
    let mut order: Vec<u16> = (0..count).collect();
    for last in (1..order.len()).rev() {
        // 64 random bits for at most 2^16 places: the bias is below 2^-48.
        let other = rng.next_u64() % (last as u64).saturating_add(1);
        order.swap(last, usize::try_from(other).unwrap_or(0));
    }
    order
}

impl PaymentLayout {
    /// Shuffles and pads: every list is sorted by its random ids, padding included.
    ///
    /// # Errors
    /// [`Code::UnknownParty`] for a payment of a bank outside the job; [`Code::WrongLength`] for
    /// too many payments; [`Code::TooLarge`] for an account whose number or name is too long.
    pub fn new(
        job: &PaymentsJob,
        identity: &Identity,
        version: u32,
        payments: &[PaymentSides],
    ) -> Result<Self, Rejection> {
        let drawn = seed(identity, "quorate/pv-layout/1", &[&job.label("layout", version).0]);
        Self::draw(job, job.banks.iter().map(|bank| &bank.party), (version, drawn), payments)
    }

    pub(crate) fn draw<'a>(
        job: &PaymentsParams,
        banks: impl Iterator<Item = &'a Name>,
        (version, drawn): (u32, Secret<[u8; 32]>),
        payments: &[PaymentSides],
    ) -> Result<Self, Rejection> {
        if payments.len() as u64 > job.most_rows() {
            return Err(Rejection::new(Code::WrongLength, "more payments than the job allows"));
        }
        payments.iter().flat_map(|payment| &payment.accounts).try_for_each(Account::check)?;
        let length = job.part_len();
        let drawn = find_test_seed("layout", "network", version).unwrap_or(drawn);
        let mut rng = ChaCha20Rng::from_seed(*drawn.expose());
        let mut id = || {
            let mut row = RowId([0; 16]);
            rng.fill_bytes(&mut row.0);
            row
        };
        let rows: Vec<RowId> = payments.iter().map(|_| id()).collect();
        let mut slots: BTreeMap<(Name, Side), Vec<JoinSlot>> = BTreeMap::new();
        for bank in banks {
            for side in Side::BOTH {
                slots.insert((bank.clone(), side), Vec::new());
            }
        }
        for (payment, (row, sides)) in rows.iter().zip(payments).enumerate() {
            let both = Side::BOTH.into_iter().zip(&sides.banks);
            for (side, bank) in both.filter(|(side, _)| sides.is_listed(job, *side)) {
                slots
                    .get_mut(&(bank.clone(), side))
                    .ok_or_else(|| Rejection::new(Code::UnknownParty, "a payment of another bank"))?
                    .push((*row, Some(payment)));
            }
        }
        for list in slots.values_mut() {
            let whole = list.len().max(1).next_multiple_of(length);
            while list.len() < whole {
                list.push((id(), None));
            }
            list.sort_unstable_by_key(|(row, _)| *row);
        }
        let trees = shuffled(job.trees, &mut rng);
        let cells = (0..job.trees).map(|_| match job.is_by_accounts() {
            // The authority must know each cell's side (W21).
            true => [0, 2]
                .map(|first| shuffled(2, &mut rng).into_iter().map(move |label| first + label))
                .into_iter()
                .flatten()
                .collect(),
            false => shuffled(job.cells, &mut rng),
        });
        let cells = cells.collect();
        Ok(Self { length, rows, slots, trees, cells })
    }

    pub(crate) fn parts(&self, bank: &Name, side: Side) -> &[JoinSlot] {
        self.slots.get(&(bank.clone(), side)).map_or(&[], Vec::as_slice)
    }

    pub(super) fn part(&self, bank: &Name, side: Side, part: u16) -> &[JoinSlot] {
        self.parts(bank, side).chunks(self.length).nth(usize::from(part)).unwrap_or_default()
    }

    pub(super) fn part_rows(&self, bank: &Name, side: Side, part: u16) -> Vec<RowId> {
        self.part(bank, side, part).iter().map(|(row, _)| *row).collect()
    }

    pub(super) fn count(&self, bank: &Name, side: Side) -> u16 {
        u16::try_from(self.parts(bank, side).len().div_ceil(self.length)).unwrap_or(u16::MAX)
    }

    /// The row id of a payment.
    #[must_use]
    pub fn row(&self, payment: usize) -> Option<RowId> {
        self.rows.get(payment).copied()
    }

    /// Returns opened coordinates in the order of the real trees and cells.
    pub(crate) fn unshuffle(&self, job: &PaymentsParams, opened: &[i64]) -> Vec<i64> {
        let (bits, cells) = (usize::from(job.class_bits), usize::from(job.cells));
        let mut counts = vec![0; opened.len()];
        for (place, tree) in self.trees.iter().enumerate() {
            let random = self.cells.get(usize::from(*tree)).map_or(&[][..], Vec::as_slice);
            for (cell, random) in random.iter().enumerate() {
                let from = (place * cells + usize::from(*random)) * bits;
                let to = (usize::from(*tree) * cells + cell) * bits;
                let pair = counts.get_mut(to..to + bits).zip(opened.get(from..from + bits));
                if let Some((to, from)) = pair {
                    to.copy_from_slice(from);
                }
            }
        }
        counts
    }
}

impl PaymentSides {
    /// Returns whether a bank gets this side. By accounts, a row has one side, and no number on the other.
    pub(super) fn is_listed(&self, job: &PaymentsParams, side: Side) -> bool {
        let is_payee = self.accounts[0].account.is_empty();
        !job.is_by_accounts() || is_payee == (side == Side::Beneficiary)
    }
}

impl JoinRow {
    /// Returns the row of a slot. Padding names an account after its id.
    pub(crate) fn of_slot(
        payments: &[PaymentSides],
        side: Side,
        (row, payment): &JoinSlot,
    ) -> Self {
        let real = payment.and_then(|payment| payments.get(payment)).map(|payment| {
            let [ordering, beneficiary] = &payment.accounts;
            if side == Side::Ordering { ordering.clone() } else { beneficiary.clone() }
        });
        let padding = || Account { account: format!("{row:?}"), name: String::new() };
        Self { row: *row, account: real.unwrap_or_else(padding) }
    }

    /// Returns whether the row only fills a part.
    #[doc(hidden)]
    #[must_use]
    pub fn is_padding(&self) -> bool {
        self.account.account == format!("{:?}", self.row)
    }
}
