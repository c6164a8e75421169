//! Applies the limits on queries at a party: it books them, and the network plans within them.

use std::collections::HashMap;

use quorate_models::internal::PaymentFile;
use quorate_models::payments::record::Payment;
use quorate_protocols::job::Manifest;
use quorate_protocols::machine::Output;
use quorate_protocols::workload::{MAX_QUERIED, PaymentsJobSpec, QueryLimits};
use quorate_runtime::internal::StoredForest;
use tokio::sync::MutexGuard;

use super::plan::VERSION;
use crate::accountant::BudgetError;
use crate::error::PartyError;
use crate::horizontal::job::JoinedJob;
use crate::policy::key_rules::{load_rules, name_accounts};
use crate::store::{Batch, Store, StoreError};

/// Opens the ledger of a training, unless it exists.
///
/// # Security
/// A bank pays for the training in the same transaction, before any flag leaves it. The network could
/// otherwise skip its noise, and get its flags and fresh limits for free.
pub(super) async fn open_ledger(job: &JoinedJob<'_>, is_network: bool) -> Result<(), PartyError> {
    let (peers, charge) = (job.peers, job.manifest.charge(VERSION).filter(|_| !is_network));
    let ledger = StoredForest::open(&peers.store, &job.manifest).await?;
    if ledger.is_empty() {
        return Ok(());
    }
    let charge = Vec::from_iter(charge.map(Output::<(), ()>::Charge));
    let (paid, _turn) = job.policy.ledger.accountant.settle(&peers.store, &charge, ledger).await?;
    Ok(peers.store.commit(paid).await?)
}

/// Returns the writes that count `accounts`, and a lock that keeps other jobs out until their commit.
pub(super) async fn book_accounts<'a>(
    job: &JoinedJob<'a>,
    accounts: &[String],
) -> Result<(MutexGuard<'a, ()>, Batch), BudgetError> {
    let (turn, store) = (job.policy.ledger.forest_turn.lock().await, &job.peers.store);
    if accounts.is_empty() {
        return Ok((turn, Batch::new()));
    }
    let forest = StoredForest::require(store, &job.manifest).await?;
    Ok((turn, forest.book_accounts(store, accounts).await?))
}

/// Returns for each payment why it would exceed a limit, after the payments before it.
pub(super) async fn find_excess(
    store: &Store,
    job: &Manifest,
    limits: QueryLimits,
    payments: &[&Payment],
) -> Result<Vec<Option<String>>, StoreError> {
    let rules = load_rules(store, job).await?;
    let accounts =
        Vec::from_iter(payments.iter().flat_map(|payment| name_accounts(payment, rules)));
    let (mut counts, mut left) = (HashMap::new(), limits.total);
    if let Some(forest) = StoredForest::find(store, job).await? {
        let stored = forest.count_accounts(store, &accounts).await?;
        counts.extend(stored.into_iter().map(|(account, (_, count))| (account, count)));
        left = left.min(forest.ledger.count_payments_left());
    }
    let (mut excess, mut asked) = (Vec::new(), 0);
    for [payer, payee] in accounts.as_chunks().0 {
        let more = if payer == payee { 2 } else { 1 };
        let count = |account: &str| counts.get(account).copied().unwrap_or(0u32);
        let is_full = |account: &str| count(account).saturating_add(more) > limits.per_account;
        let full = [(payer, "payer"), (payee, "payee")].into_iter().find(|side| is_full(side.0));
        excess.push(match full {
            Some((_, side)) => Some(format!(
                "the {side}'s account has reached its limit of {} queries",
                limits.per_account
            )),
            None if left == 0 => Some("the limit of queried payments is reached".to_owned()),
            None if asked == MAX_QUERIED => Some(format!(
                "one job scores at most {MAX_QUERIED} payments; score the rest in another"
            )),
            None => {
                (left, asked) = (left - 1, asked + 1);
                [payer, payee].into_iter().for_each(|side| *counts.entry(side).or_default() += 1);
                None
            }
        });
    }
    Ok(excess)
}

/// Returns warnings about the limits that will not suffice for the new payments of a `file`.
pub(super) fn warn_of_excess(
    spec: &PaymentsJobSpec,
    file: &PaymentFile,
    excess: &[Option<String>],
) -> Vec<String> {
    let (count, mut warnings) = (excess.iter().flatten().count(), Vec::new());
    if let Some(first) = excess.iter().flatten().next() {
        warnings.push(format!(
            "{count} of {} payments will get no score. The first: {first}. Only a new training gives the forest new \
             limits (--max-queries, --max-account-queries)",
            file.new.len()
        ));
    }
    let QueryLimits { per_window, window_ms, .. } = spec.queries;
    if excess.len() - count > per_window as usize {
        warnings.push(format!(
            "the job scores only {per_window} of its {} payments every {} s",
            excess.len() - count,
            window_ms.div_ceil(1000)
        ));
    }
    warnings
}
