//! Applies the rules that compare a table with the stored ones to a month whose job is not known yet.

use std::collections::BTreeSet;

use quorate_models::internal::{Remark, RowSelection, TableSketch};

use super::find_other_months;
use super::history::{DataSetHistory, HISTORY, Sketches, TableUse, Verdict, load_key};
use super::warnings::warn_of_overlap;
use crate::policy::decision::OwnReading;
use crate::store::Store;
use crate::table::Table;

/// What an owner's rules say about the cheapest job of a month.
pub(crate) struct PlannedMonth {
    pub(crate) name: String,
    pub(crate) reading: OwnReading,
    pub(crate) has_noise: bool,
    pub(crate) is_seen_alone: bool,
}

impl PlannedMonth {
    /// Returns a warning if another data set has supplied the rows of `table`. Changes nothing.
    ///
    /// # Errors
    /// Failures of the store.
    pub(crate) async fn examine(
        &self,
        store: &Store,
        table: &Table,
    ) -> anyhow::Result<Option<Remark>> {
        if store.get_record(HISTORY, "").await?.is_none() {
            return Ok(None);
        }
        let history = DataSetHistory::load(store, &self.name).await?;
        let schema = self.reading.schema.as_ref();
        let selection =
            schema.and_then(|schema| RowSelection::of_own(&schema.file)).unwrap_or_default();
        let key = load_key(store).await?;
        let sketches =
            Sketches(TableSketch::of_table(table, &key, &history.list_selections(&selection)));
        let mut used = TableUse::default();
        used.selection = Some(selection);
        used.is_exact = !self.has_noise;
        let earlier = history.load_sketches(store).await?;
        if history.judge(&earlier, &sketches, &used, self.is_seen_alone, 0) != Verdict::Large {
            return Ok(None);
        }
        let others = find_other_months(&self.reading, table, &self.name);
        let window = if others.is_window { others.names } else { BTreeSet::new() };
        warn_of_overlap(store, &self.name, &sketches, &used, &window, true).await
    }
}
