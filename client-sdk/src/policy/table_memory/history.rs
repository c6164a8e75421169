//! The tables of one data set that a party has given, and the rules by which a further table gets its version.

use anyhow::Context as _;
use quorate_models::internal::{RowSelection, TableChange, TableSketch};
use quorate_protocols::job::Manifest;
use quorate_protocols::policy::companions::number_version;
use quorate_protocols::wire::{decode_own, encode};
use rand_core::Rng as _;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use crate::accountant::BudgetError;
use crate::clock::{now_ms, os_rng};
use crate::store::{Batch, Store};

/// Kind of the records with the history of a data set, by its name. The record without a name has the key of all sketches.
pub(crate) const HISTORY: &str = "table-memory";
/// Kind of the records with the sketches of a table, by data set and place.
const SKETCH: &str = "table-sketch";
/// The lowest default of `max_rows`.
const USUAL_LIMIT: u64 = 10_000;

/// Returns the key of this store's sketches, and creates it if there is none.
pub(super) async fn load_key(store: &Store) -> anyhow::Result<Zeroizing<[u8; 16]>> {
    let mut key = Zeroizing::new([0; 16]);
    match store.get_record(HISTORY, "").await?.map(Zeroizing::new) {
        Some(known) => {
            *key = known.as_slice().try_into().context("the key of sketches is damaged")?
        }
        None => {
            os_rng().fill_bytes(key.as_mut());
            store.commit(Batch::new().put_record(HISTORY, "", key.to_vec())).await?;
        }
    }
    Ok(key)
}

/// The sketches of one table: of all rows, and of each selection that the data set's jobs have made.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Sketches(pub(crate) Vec<(RowSelection, TableSketch)>);

impl Sketches {
    pub(super) fn find(&self, selection: &RowSelection) -> Option<&TableSketch> {
        Some(&self.0.iter().find(|(own, _)| own == selection)?.1)
    }

    /// Returns both tables' sketches of a selection, or else of all rows.
    pub(super) fn pair<'a>(
        &'a self,
        later: &'a Self,
        selection: &RowSelection,
    ) -> Option<(&'a TableSketch, &'a TableSketch)> {
        let pair = |selection: &RowSelection| self.find(selection).zip(later.find(selection));
        pair(selection).or_else(|| pair(&RowSelection::default()))
    }
}

/// What a job does with a table.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct TableUse {
    /// Empty for the jobs of a release that kept copies.
    pub(super) job: String,
    pub(super) at_ms: u64,
    /// The job's title, if it trains.
    pub(super) training: Option<String>,
    /// The rows that the job counts, and those by which its table is compared.
    pub(super) asked: RowSelection,
    pub(super) selection: Option<RowSelection>,
    row_limit: u64,
    /// Hash of the rows in their order, if the sums depend on it.
    order: Option<u64>,
    /// Whether no noise hides a record.
    pub(super) is_exact: bool,
    /// Whether the job has no noise at all, and whether it is not sealed either.
    pub(super) lacks_noise: bool,
    opens_sums: bool,
    /// Whether no row counts.
    pub(super) is_empty: bool,
    /// Whether a sum with the table is known to be open.
    is_shown: bool,
}

impl TableUse {
    pub(super) fn new(
        job: &Manifest,
        selection: RowSelection,
        order: Option<u64>,
        is_exact: bool,
    ) -> Self {
        Self {
            job: job.hash().to_string(),
            at_ms: now_ms(),
            training: job.workload.trains_on_tables().then(|| job.title.clone()),
            asked: RowSelection::of(&job.workload),
            selection: Some(selection),
            row_limit: job.workload.max_table_rows(),
            order,
            is_exact,
            lacks_noise: job.privacy.noise().is_none(),
            opens_sums: job.privacy.noise().is_none() && !job.is_sealed(),
            ..Self::default()
        }
    }

    pub(super) fn selection(&self) -> RowSelection {
        self.selection.clone().unwrap_or_default()
    }
}

/// A table that jobs have counted.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct KnownTable {
    /// Where its sketches are.
    place: u32,
    pub(super) version: u32,
    /// Whether it differs in a few rows from another table with the same version.
    needs_consent: bool,
    pub(super) uses: Vec<TableUse>,
}

impl KnownTable {
    pub(super) fn is_shown(&self) -> bool {
        self.uses.iter().any(|used| used.is_shown)
    }

    /// Returns whether a job has counted the table before this time.
    pub(super) fn precedes(&self, at_ms: u64) -> bool {
        self.uses.iter().any(|used| used.at_ms < at_ms)
    }

    fn is_exact(&self) -> bool {
        self.uses.iter().any(|used| used.is_exact)
    }

    /// Returns whether an exact sum would show a change that none has shown.
    pub(super) fn lacks_consent(&self) -> bool {
        self.needs_consent && !self.uses.iter().any(|used| used.is_shown && used.is_exact)
    }
}

/// Returns the sealed trainings without an epsilon that have counted any of these tables.
pub(super) fn list_sealed_jobs(tables: &[KnownTable]) -> Vec<&str> {
    let uses = tables.iter().flat_map(|table| &table.uses);
    uses.filter(|used| used.lacks_noise && !used.opens_sums).map(|used| used.job.as_str()).collect()
}

/// How a table relates to the earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// It is the table at this index.
    Same(usize),
    /// It differs from that table in rows that the job's noise hides.
    Hidden(usize),
    /// It is a further table with that table's version.
    Variant { of: usize, needs_consent: bool },
    /// It is a new version that hides no other party's change.
    Small,
    /// It is a new version that differs much from every earlier table.
    Large,
}

/// What a store has of a data set.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct DataSetHistory {
    name: String,
    /// Oldest first.
    pub(super) tables: Vec<KnownTable>,
    /// The next version's number. None serves twice.
    next: u32,
    next_place: u32,
}

impl DataSetHistory {
    pub(crate) async fn load(store: &Store, name: &str) -> Result<Self, BudgetError> {
        Ok(match store.get_record(HISTORY, name).await? {
            Some(record) => decode_own(&record)?,
            None => Self::starting_at(name, 0),
        })
    }

    pub(super) fn starting_at(name: &str, next: u32) -> Self {
        Self { name: name.to_owned(), next, ..Self::default() }
    }

    pub(crate) fn write(&self) -> Batch {
        Batch::new().put_record(HISTORY, &self.name, encode(self))
    }

    fn sketch_key(&self, place: u32) -> String {
        format!("{}/{place}", self.name)
    }

    pub(super) async fn load_sketches(&self, store: &Store) -> anyhow::Result<Vec<Sketches>> {
        let mut all = Vec::new();
        for table in &self.tables {
            let record = store.require_record(SKETCH, &self.sketch_key(table.place)).await?;
            all.push(decode_own(&record)?);
        }
        Ok(all)
    }

    fn uses(&self) -> impl Iterator<Item = &TableUse> + Clone {
        self.tables.iter().flat_map(|table| &table.uses)
    }

    /// Returns the rows by which a job's table is compared: those of the owner's schema file, or else of the first exact job.
    ///
    /// # Security
    /// If each job could choose them, a class that fits one row would show who has gained or lost that row.
    pub(super) fn choose_selection(
        &self,
        asked: &RowSelection,
        own: Option<&RowSelection>,
        is_exact: bool,
    ) -> RowSelection {
        if !asked.has_target() {
            return RowSelection::default();
        }
        // An exact job with another selection is refused, unless the owner consents. A change can hide in a further class.
        if is_exact {
            return own
                .filter(|own| asked.covers(own) && own.covers(asked))
                .unwrap_or(asked)
                .clone();
        }
        let mut earlier = self.uses().filter(|used| used.is_exact).map(TableUse::selection);
        own.cloned().or_else(|| earlier.find(RowSelection::has_target)).unwrap_or_default()
    }

    /// Returns the selections that a table needs sketches of: this job's, all rows, and those of earlier exact jobs.
    pub(super) fn list_selections(&self, own: &RowSelection) -> Vec<RowSelection> {
        let earlier = self.uses().filter(|used| used.is_exact).map(TableUse::selection);
        let mut all = Vec::new();
        for selection in [own.clone(), RowSelection::default()].into_iter().chain(earlier) {
            if !all.contains(&selection) {
                all.push(selection);
            }
        }
        all
    }

    /// Returns whether the latest job without noise had no row of this party, if there was one.
    pub(super) fn was_empty(&self) -> Option<bool> {
        let sums = self.uses().filter(|used| used.lacks_noise);
        Some(sums.max_by_key(|used| used.at_ms)?.is_empty)
    }

    /// Checks that an exact job selects the same rows of a table as the earlier exact jobs.
    ///
    /// # Security
    /// The answer does not depend on which rows the selections differ in. A refusal of a limit shows the first digit of the table's
    /// size, from [`USUAL_LIMIT`] rows on: the workloads have different default limits, which must work in any order.
    pub(super) fn check_selection(
        &self,
        now: &Sketches,
        job: &TableUse,
        own: Option<&RowSelection>,
    ) -> Result<(), String> {
        let (asked, exact) = (&job.asked, self.uses().filter(|used| used.is_exact));
        let is_comparable =
            |used: &&TableUse| used.asked.has_target() && now.find(&used.selection()).is_some();
        let earlier = || exact.clone().filter(is_comparable).map(|used| &used.asked);
        let is_known = earlier().any(|other| other.covers(asked) && asked.covers(other));
        let expected = match (earlier().next(), own.filter(|own| !asked.covers(own))) {
            _ if is_known || !job.is_exact || !asked.has_target() => None,
            (Some(other), _) => {
                Some(format!("earlier jobs on data set {} counted {other}", self.name))
            }
            (None, own) => own.map(|own| format!("the party's schema file names {own}")),
        };
        if let Some(expected) = expected {
            return Err(format!(
                "the job counts {asked}, but {expected}, so the difference of two results could show single rows. Ask for a \
                 job with that target and those classes or with noise, or consent with --seen-alone"
            ));
        }
        let is_alike = |used: &&TableUse| used.lacks_noise && used.opens_sums == job.opens_sums;
        let highest = exact.filter(is_alike).map(|used| used.row_limit).max();
        let rows = now.find(&RowSelection::default()).map_or(0, TableSketch::rows);
        let size = rows.next_multiple_of(10u64.pow(rows.max(1).ilog10())).max(USUAL_LIMIT);
        match highest.map(|highest| highest.min(size)) {
            Some(needed) if job.lacks_noise && job.row_limit < needed => Err(format!(
                "the job counts at most {} rows of a table, fewer than earlier jobs on data set {}, so the difference of the \
                 results could show one party's rows. Ask for a job with max_rows = {needed}, or consent with --seen-alone",
                job.row_limit, self.name
            )),
            _ => Ok(()),
        }
    }

    /// Returns how the table of `now` relates to the tables whose sketches are `earlier`. A table from
    /// before `restored_ms` lends its version to no other.
    pub(super) fn judge(
        &self,
        earlier: &[Sketches],
        now: &Sketches,
        job: &TableUse,
        has_consent: bool,
        restored_ms: u64,
    ) -> Verdict {
        let selection = job.selection();
        let changes: Vec<TableChange> =
            self.tables.iter().zip(earlier).map(|known| self.compare(known, now, job)).collect();
        let near = || (0..changes.len()).filter(|at| changes[*at] != TableChange::Large);
        // The authorities reject a version that they first see after a later one.
        let latest = self.tables.iter().map(|table| table.version).max();
        let is_in_order = |at: &usize| {
            let version = self.tables[*at].version;
            let mut alike = self.tables.iter().filter(|table| table.version == version);
            !self.tables[*at].precedes(restored_ms)
                && (Some(version) == latest || alike.any(KnownTable::is_shown))
        };
        let may_count = |at: &usize| {
            let table = &self.tables[*at];
            let mut alike = self.tables.iter().filter(|other| other.version == table.version);
            let is_replaced = !table.is_exact() && alike.any(KnownTable::is_exact);
            !job.is_exact || (!is_replaced && (has_consent || !table.lacks_consent()))
        };
        let mut equal = near().rev().filter(is_in_order).filter(may_count);
        if let Some(at) = equal.clone().find(|at| changes[*at] == TableChange::None) {
            return Verdict::Same(at);
        }
        // A column that an equal table lacks may have changed since a table that had it.
        let covers = |at: usize, other: usize| {
            let pairs = earlier[at].pair(now, &selection).zip(earlier[other].pair(now, &selection));
            changes[other] != TableChange::Small
                || pairs.is_some_and(|((own, now), (other, _))| own.has_common_columns(other, now))
        };
        let is_covered = |at: usize| near().all(|other| covers(at, other));
        if let Some(of) = equal.find(|at| changes[*at] == TableChange::Columns && is_covered(*at)) {
            return Verdict::Variant { of, needs_consent: self.tables[of].lacks_consent() };
        }
        // Two tables that are each near a third one can be far apart.
        let has_exact_version = |at: usize| {
            self.tables.iter().any(|own| own.version == self.tables[at].version && own.is_exact())
        };
        let needs_consent = near().any(has_exact_version);
        match near().filter(is_in_order).max_by_key(|at| self.tables[*at].is_shown()) {
            Some(at) if !job.is_exact => Verdict::Hidden(at),
            Some(of) if has_consent || !needs_consent => Verdict::Variant { of, needs_consent },
            _ if near().next().is_some() => Verdict::Small,
            _ => Verdict::Large,
        }
    }

    /// Returns the change since a known table. It is large only if it is large for every kind of exact job on the data set.
    fn compare(
        &self,
        (known, old): (&KnownTable, &Sketches),
        now: &Sketches,
        job: &TableUse,
    ) -> TableChange {
        let change = old.pair(now, &job.selection()).map(|(old, now)| old.compare(now));
        let is_reordered = |used: &TableUse| used.order.zip(job.order).is_some_and(|(a, b)| a != b);
        let is_small = |(selection, now): &(RowSelection, TableSketch)| {
            self.uses().any(|used| used.is_exact && used.selection.as_ref() == Some(selection))
                && old.find(selection).is_some_and(|old| old.compare(now) != TableChange::Large)
        };
        match change {
            Some(TableChange::None) if known.uses.iter().any(is_reordered) => TableChange::Small,
            Some(TableChange::Large) if now.0.iter().any(is_small) => TableChange::Small,
            change => change.unwrap_or(TableChange::Small),
        }
    }

    /// Adds a job's use of a table. A new version has at least the number `next`. Returns the table, and the write of its sketches.
    pub(super) fn add(
        &mut self,
        verdict: Verdict,
        next: u32,
        (mut earlier, now): (Vec<Sketches>, Sketches),
        used: TableUse,
    ) -> (KnownTable, Batch) {
        let (at, batch) = match verdict {
            Verdict::Same(at) => {
                let mut all = earlier.swap_remove(at);
                let (known, own) = (all.0.len(), used.selection());
                if all.find(&own).is_none() {
                    all.0.extend(now.0.into_iter().filter(|(selection, _)| *selection == own));
                }
                let key = self.sketch_key(self.tables[at].place);
                let write = || Batch::new().put_record(SKETCH, &key, encode(&all));
                (at, if all.0.len() > known { write() } else { Batch::new() })
            }
            Verdict::Hidden(at) => (at, Batch::new()),
            Verdict::Variant { of, needs_consent } => {
                self.push(self.tables[of].version, needs_consent, &now)
            }
            Verdict::Small | Verdict::Large => {
                let version = number_version(self.next.max(next), verdict == Verdict::Small);
                self.push(version, false, &now)
            }
        };
        self.tables[at].uses.push(used);
        (self.tables[at].clone(), batch)
    }

    fn push(&mut self, version: u32, needs_consent: bool, sketches: &Sketches) -> (usize, Batch) {
        let place = self.next_place;
        (self.next, self.next_place) = (self.next.max(version.saturating_add(1)), place + 1);
        self.tables.push(KnownTable { place, version, needs_consent, uses: Vec::new() });
        let batch = Batch::new().put_record(SKETCH, &self.sketch_key(place), encode(sketches));
        (self.tables.len() - 1, batch)
    }

    /// Adds the table of a copy, which exact sums may have shown. Returns the write of its sketches.
    pub(super) fn add_copy(&mut self, version: u32, at_ms: u64, sketches: &Sketches) -> Batch {
        let (at, batch) = self.push(version, false, sketches);
        let used = TableUse { at_ms, is_exact: true, is_shown: true, ..TableUse::default() };
        self.tables[at].uses.push(used);
        batch
    }

    /// Returns the jobs that are not known to have opened a sum with their table.
    pub(crate) fn list_unshown(&self) -> Vec<String> {
        self.uses().filter(|used| !used.is_shown).map(|used| used.job.clone()).collect()
    }

    /// Notes that a job has opened a sum with its table.
    pub(crate) fn show(&mut self, job: &str) {
        let uses = self.tables.iter_mut().flat_map(|table| &mut table.uses);
        uses.filter(|used| used.job == job).for_each(|used| used.is_shown = true);
    }

    /// Forgets a job that will never open a sum with its table. Returns the write that erases sketches that no job needs.
    pub(crate) fn forget(&mut self, job: &str) -> Batch {
        self.tables.iter_mut().for_each(|table| table.uses.retain(|used| used.job != job));
        let unused: Vec<KnownTable> =
            self.tables.extract_if(.., |own| own.uses.is_empty()).collect();
        let erase =
            |batch: Batch, own: &KnownTable| batch.del_record(SKETCH, &self.sketch_key(own.place));
        unused.iter().fold(Batch::new(), erase)
    }
}
