//! Boosted trees over columns that different parties hold, as `docs/spec/vertical.md` specifies them.
//!
//! A tree belongs to one party, its *owner*, which draws it on its own columns without seeing a label. The other parties
//! upload their parts of each row's residual under pads. The owner learns one noised sum for each leaf.
//!
//! Alignment, rosters and epochs are FedV's. The job is a sequence of *steps*: one batch for each tree, and then the batches
//! that score all rows. An epoch lasts until the roster changes, and its number is that of its first step.
//!
//! # The numbered checks
//! - T1, all roles: V1 to V4 and V9 to V12 of FedV.
//! - T2, authorities: the request is signed by the tree's owner. A step is answered once, for one relay. A repetition gets the
//!   same bytes.
//! - T3, last authority: the request names one leaf for each row, and every leaf is empty or has `min_rows` rows.
//! - T4, authorities: steps only increase, so at most `trees` sums are opened. The job is charged before the first one.
//!   The owner sends its leaves for only one attempt of a step.
//! - T5, authorities: every party but the owner has uploaded, and the relay is the first authority's for this batch.
//! - T6, owner: the check words open to their known sum. Otherwise the tree is discarded.
//! - T7, all roles: without label noise, there are at least four labelled rows for each leaf of one party.
//!   Authorities also count each owner's trees, because a change of the roster shifts the turns.
//! - T8, authorities and uploaders: all scores of one training's trees are summed over the same parties, in every job.
//! - T9, authorities: a job that scores with earlier trees keeps the training's parties, authorities and minimums.
//!   Each party also compares the parties' columns and the authorities.
//! - T10, uploaders: a party without a tree uploads no scores, unless the job allows a party's own scores to be seen.

pub mod grow;
pub(super) mod pads;
pub mod worker;

use std::sync::{Mutex, PoisonError};

use quorate_crypto::dp::account::sigma_for_zcdp;
use quorate_crypto::dp::{DiscreteGaussian, Ratio};
use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::Hash;
use quorate_crypto::secret::Secret;
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng as _;
use zeroize::Zeroizing;

use super::messages::{BatchFields, BatchPurpose, EpochOpen};
use crate::checks::{Check, holds};
use crate::job::RosterEntry;
use crate::rejection::{Code, Rejection};
use crate::wire::Name;
use crate::workload::{BATCH_PER_FEATURE, LabelPrivacy, VerticalSpec, VerticalTrees};

/// Fractional bits of the scores that the label holder opens. With more bits, a score identifies a row's discrete columns.
/// With fewer bits, the scores of a rare class lose their order.
pub const OPENED_BITS: u32 = 8;
/// Factor that gives a sum of four 16-bit numbers the standard deviation 0.1 at scale 2^30.
const DITHER_FACTOR: i32 = 2838;
/// Upper limit of a dither's magnitude.
const DITHER_BOUND: f64 = 0.35;
/// Most rows of one tree, so that the request to the last authority fits a message.
const MAX_TREE_ROWS: u32 = 750_000;
/// Most rows of a batch that is scored, so that the keys of two authorities fit a message.
const MAX_SCORED_ROWS: u32 = 300_000;
/// Most bytes of an upload, and of the sum of a batch's uploads.
pub const MAX_TREE_BYTES: usize = 4 * (MAX_TREE_ROWS as usize + 1);

/// Returns the number of a batch in the whole job.
#[must_use]
pub const fn step(fields: &BatchFields) -> u32 {
    fields.epoch.saturating_add(fields.counter)
}

/// Returns the position of the first aligned row of a batch that is scored.
pub(super) const fn first_scored(trees: &VerticalTrees, step: u32) -> u32 {
    step.saturating_sub(trees.count()).saturating_mul(MAX_SCORED_ROWS)
}

/// Returns the number of steps of a job with `rows` aligned rows, or 0 if the rows are not known yet.
pub(super) const fn count_steps(trees: &VerticalTrees, rows: u32) -> u32 {
    if rows == 0 { 0 } else { trees.count().saturating_add(rows.div_ceil(MAX_SCORED_ROWS)) }
}

fn tree_rows(trees: &VerticalTrees, epoch: &EpochOpen) -> u32 {
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a share of a count"
    )]
    let rows = (trees.row_share * f64::from(epoch.split.0)) as u32;
    rows.min(MAX_TREE_ROWS)
}

/// Returns the rows of an epoch's batch, or `None` after the last step.
pub(super) fn step_rows(trees: &VerticalTrees, epoch: &EpochOpen, counter: u32) -> Option<u32> {
    let step = epoch.epoch.checked_add(counter)?;
    if step < trees.count() {
        return Some(tree_rows(trees, epoch));
    }
    let left = epoch.rows.checked_sub(first_scored(trees, step))?;
    (left > 0).then_some(left.min(MAX_SCORED_ROWS))
}

/// Returns the party that opens a batch: the owner of a tree, and otherwise the label holder.
#[must_use]
pub fn receiver<'a>(
    spec: &'a VerticalSpec,
    roster: &'a [RosterEntry],
    fields: &BatchFields,
) -> &'a Name {
    let takes_turns =
        spec.trees().is_some() && fields.purpose == BatchPurpose::Train && step(fields) > 0;
    let owner = roster.get(step(fields) as usize % roster.len().max(1)).filter(|_| takes_turns);
    owner.map_or(&spec.holder, |entry| &entry.party)
}

/// Returns the standard deviation of the noise in a leaf's sum, in labels. One label moves one sum of each tree by 1.
#[must_use]
pub fn leaf_sigma(spec: &VerticalSpec) -> f64 {
    match (spec.labels, spec.trees().map(VerticalTrees::count)) {
        (LabelPrivacy::Noise { epsilon, delta }, Some(trees @ 1..)) => {
            recall_sigma(epsilon, trees, delta)
        }
        _ => 0.0,
    }
}

/// Returns [`sigma_for_zcdp`], and remembers the latest result. The search is slow, and every role needs it for every tree.
fn recall_sigma(epsilon: f64, trees: u32, delta: f64) -> f64 {
    static LATEST: Mutex<Option<([u64; 3], f64)>> = Mutex::new(None);
    let lock = || LATEST.lock().unwrap_or_else(PoisonError::into_inner);
    let settings = [epsilon.to_bits(), u64::from(trees), delta.to_bits()];
    let latest = *lock();
    if let Some((_, sigma)) = latest.filter(|(known, _)| *known == settings) {
        return sigma;
    }
    let sigma = sigma_for_zcdp(epsilon, u64::from(trees), delta);
    *lock() = Some((settings, sigma));
    sigma
}

/// Returns the fractional bits of the residuals of a tree over `rows` rows: the most with which no sum wraps.
///
/// # Errors
/// [`Code::BadManifest`] if fewer than 6 bits are left.
pub fn residual_bits(spec: &VerticalSpec, rows: u32) -> Result<u32, Rejection> {
    let per_row = spec.blocks.len() as f64 * (1.0 + DITHER_BOUND) + 1.0;
    let reach = f64::from(rows) * per_row + 16.0 * leaf_sigma(spec);
    let fits = |bits: &u32| holds(Check::Bound, reach < f64::from(1u32 << (31 - *bits)));
    (6..=12u32).rev().find(fits).ok_or_else(|| {
        let why = format!("the sum of {rows} rows and its noise does not fit 32 bits; lower subsample or trees, or raise epsilon");
        Rejection::new(Code::BadManifest, why)
    })
}

/// Returns an authority's noise for `leaves` sums at scale 2^`bits`, in answer to the owner's request with this hash.
///
/// # Errors
/// [`Code::BadManifest`] if no sampler has the job's deviation.
///
/// # Security
/// The noise is a function of the request, so a repetition cannot average it out.
pub fn leaf_noise(
    authority: &Identity,
    spec: &VerticalSpec,
    ask: &Hash,
    (leaves, bits): (usize, u32),
) -> Result<Zeroizing<Vec<i64>>, Rejection> {
    draw_leaf_noise(&derive_leaf_seed(authority, ask), spec, leaves, bits)
}

pub(super) fn derive_leaf_seed(authority: &Identity, ask: &Hash) -> Secret<[u8; 32]> {
    authority.derive_seed("quorate/leaf-noise/1", &ask.0)
}

pub(super) fn draw_leaf_noise(
    seed: &Secret<[u8; 32]>,
    spec: &VerticalSpec,
    leaves: usize,
    bits: u32,
) -> Result<Zeroizing<Vec<i64>>, Rejection> {
    let mut noise = Zeroizing::new(vec![0; leaves]);
    if !holds(Check::Budget, spec.labels == LabelPrivacy::Visible) {
        let sigma = leaf_sigma(spec) * f64::from(1u32 << bits);
        let sampler = Ratio::above(sigma * sigma, 0)
            .and_then(DiscreteGaussian::new)
            .map_err(|error| Rejection::new(Code::BadManifest, error.to_string()))?;
        sampler.add_to(&mut ChaCha20Rng::from_seed(*seed.expose()), &mut noise);
    }
    Ok(noise)
}

/// Checks that an epoch has enough labelled rows for its trees (T7), and not too many for a word.
pub(super) fn check_rows(spec: &VerticalSpec, epoch: &EpochOpen) -> Result<(), Rejection> {
    let Some(trees) = spec.trees().filter(|trees| epoch.epoch < trees.count()) else {
        return Ok(());
    };
    let rows = tree_rows(trees, epoch);
    if rows < trees.min_rows {
        let why = format!(
            "a tree has {rows} labelled rows, but min_rows is {}; add rows, or raise subsample",
            trees.min_rows
        );
        return Err(Rejection::new(Code::BelowFloor, why));
    }
    let leaves = u64::from(trees.count()).div_ceil(epoch.roster.len().max(1) as u64) << trees.depth;
    if spec.labels == LabelPrivacy::Visible {
        check_exact_sums(epoch, leaves)?;
    }
    residual_bits(spec, rows).map(drop)
}

/// Checks that there are enough labelled rows for one party to learn exact sums over `leaves` leaves (T7).
pub(super) fn check_exact_sums(epoch: &EpochOpen, leaves: u64) -> Result<(), Rejection> {
    let (labelled, required) = (u64::from(epoch.split.0), BATCH_PER_FEATURE * leaves);
    if holds(Check::Floor, labelled >= required) {
        return Ok(());
    }
    let why = format!(
        "{labelled} common rows have a label, but exact sums over {leaves} leaves of one party require {required}; lower \
         trees or depth, or give labels an epsilon"
    );
    Err(Rejection::new(Code::BelowFloor, why))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_remembered_sigma_serves_only_its_own_settings() {
        let settings = [(4.0, 100, 1e-5), (2.0, 100, 1e-5), (2.0, 50, 1e-5), (2.0, 50, 1e-6)];
        for (epsilon, trees, delta) in settings.into_iter().flat_map(|own| [own; 2]) {
            let expected = sigma_for_zcdp(epsilon, u64::from(trees), delta);
            assert_eq!(recall_sigma(epsilon, trees, delta).to_bits(), expected.to_bits());
        }
    }
}
