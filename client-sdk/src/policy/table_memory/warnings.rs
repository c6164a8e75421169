//! Tells a party's owner what the sketches show about a table.
//!
//! # Security
//! Only the owner sees these warnings. The party takes part whatever they say.

use std::collections::BTreeSet;

use quorate_models::internal::{Remark, RemarkKind, is_month};
use quorate_models::payments::civil::format_time;
use quorate_protocols::job::Manifest;

use super::history::{DataSetHistory, HISTORY, Sketches, TableUse, Verdict};
use super::{CHOICES, TableMemory};
use crate::policy::decision::DEFAULT_DATA_SET;
use crate::store::Store;

impl TableMemory {
    pub(super) fn warn(
        &self,
        job: &Manifest,
        history: &DataSetHistory,
        earlier: &[Sketches],
        now: &Sketches,
        used: &TableUse,
        verdict: Verdict,
    ) -> Vec<Remark> {
        let is_lost =
            history.tables.is_empty() && self.guard.is_some_and(|guard| guard.has_earlier_tables);
        let restored_ms = self.guard.map_or(0, |guard| guard.restored_ms);
        let change = match verdict {
            Verdict::Small if history.tables.iter().all(|own| own.precedes(restored_ms)) => Some(
                "this store was restored, so its table counts as changed. This party stops unless three parties have large \
                 changes, or you let the others learn the changed rows (--seen-alone)"
                    .to_owned(),
            ),
            Verdict::Small => Some(format!(
                "the table has a small change: edits, or fewer than 300 added or removed rows. This party stops unless three parties \
                 have large changes. {CHOICES}"
            )),
            Verdict::Variant { needs_consent: true, .. } => Some(
                "the table has a small change, which the others may learn from this and later results, as you agreed"
                    .to_owned(),
            ),
            Verdict::Large if is_lost && !self.seen_alone => Some(
                "this store has no sketch of the party's earlier tables, so this table counts as changed, and needs two other \
                 parties with large changes. If it is the same table as before, --seen-alone shows no change"
                    .to_owned(),
            ),
            Verdict::Same(at) if history.tables[at + 1..].iter().any(super::history::KnownTable::is_shown) => Some(
                "this is an earlier table of the data set, which a later job has replaced. Rows that you have erased or corrected \
                 since then count again"
                    .to_owned(),
            ),
            _ => None,
        };
        let mut notes = Vec::from_iter(change.map(Remark::warning));
        if job.workload.judges_model() {
            notes.extend(warn_of_training(history, earlier, now, used).map(Remark::warning));
        }
        notes
    }
}

/// Returns a warning if many rows are in a table of another data set, which is no month of the
/// `window`. A new or mistyped name turns the guard off for them. `is_paid` says that the job is sealed or has noise.
pub(super) async fn warn_of_overlap(
    store: &Store,
    data_set: &str,
    now: &Sketches,
    used: &TableUse,
    window: &BTreeSet<String>,
    is_paid: bool,
) -> anyhow::Result<Option<Remark>> {
    let mut found = Vec::new();
    for name in store.list_keys(HISTORY, "").await? {
        if name.is_empty() || name == data_set || window.contains(&name) {
            continue;
        }
        let other = DataSetHistory::load(store, &name).await?;
        for old in other.load_sketches(store).await? {
            found.extend(count_shared(&old, now, used).map(|rows| (rows, name.clone())));
        }
    }
    // The first jobs of a consortium have no month, and must not hide an overlap that stops this one.
    Ok(found.into_iter().max_by_key(|own| (own.1 != DEFAULT_DATA_SET, own.clone())).map(|((shared, rows), other)| {
        let own = data_set;
        let text = format!("about {shared} of the {rows} rows were already supplied as data set {other:?}");
        if is_month(own) && is_paid && other == DEFAULT_DATA_SET {
            return Remark::warning(format!(
                "{text}. Only a policy with a column of dates (`quorate party decide --date`) charges those jobs to {own}"
            ));
        }
        // A month takes no --data-set.
        let remedy = match is_month(own) {
            true => format!("If these are the rows of {other}, name them so"),
            false => format!("If the name is a mistake, use --data-set {other}"),
        };
        let text = format!(
            "{text}, but this job uses data set {own:?}. The differencing guard does not compare data sets, so \
             subtracting two results can reveal your rows. {remedy}"
        );
        Remark { kind: RemarkKind::RowsAlreadySupplied, ..Remark::warning(text) }
    }))
}

/// Returns how many rows of `now` are in `old`, and how many rows it has, if many are.
fn count_shared(old: &Sketches, now: &Sketches, used: &TableUse) -> Option<(u64, u64)> {
    let (old, now) = old.pair(now, &used.selection())?;
    Some((old.count_shared(now), now.rows())).filter(|(shared, _)| *shared > 0)
}

/// Returns a warning if an evaluation gets many rows that this party has trained with: they are no
/// test of the model.
fn warn_of_training(
    history: &DataSetHistory,
    earlier: &[Sketches],
    now: &Sketches,
    used: &TableUse,
) -> Option<String> {
    let trains =
        |other: &&TableUse| other.training.is_some() && other.asked.has_target_of(&used.asked);
    let found = history.tables.iter().zip(earlier).filter_map(|(table, old)| {
        Some((table.uses.iter().rfind(trains)?, count_shared(old, now, used)?))
    });
    let (training, (shared, rows)) = found.max_by_key(|(_, rows)| *rows)?;
    Some(format!(
        "about {shared} of the {rows} rows are rows that this party has trained with, in job {} ({:?}) at {}. If that job \
         trained the evaluated model (see its card), the figures are too good. In that case, evaluate the model on new rows",
        training.job.get(..12)?,
        training.training.as_deref()?,
        format_time(training.at_ms / 1000)
    ))
}
