//! Checks a bank's monthly export against the months that it has accepted before.
//!
//! One stopped bank holds up all others, so what is only unusual warns. The tests of this module
//! measure how often honest months stop, and how often broken ones pass.
//!
//! Each month of a window is compared with the accepted ones. A first export is compared with the schema file, and its months
//! with each other. A finding warns, needs review (exit status 3), or shows a wrong export (exit status 1):
//!
//! | check | warns | needs review | wrong |
//! |---|---|---|---|
//! | lines and cells | a skipped line; an unreadable value | a line that cannot be read | |
//! | dates | a name such as `2026-6`; a week without rows; holidays | no row after the 25th | another month's rows |
//! | rows, against the nearest month | factor 1.4 | factor 3 | |
//! | an accepted month, now | a shorter window | has lost a fifth of its rows or a quarter of its cases | |
//! | repeated rows | | over 1 % of the rows or 10 % of the cases; each row twice | |
//! | under a third of the usual cases on the newest days | unlikely | very unlikely | |
//! | share of cases | factor 3 | reversed; without dates, under a quarter | none where 50 are usual; many unknown labels |
//! | AUC of the model in use and of small own trees | | both near 0.5, far below earlier months | |
//! | AUC of the model in use alone | | near 0.5, while the own trees hardly err | |
//! | negative labels among high scores | | at 8 times the expected odds, and 30 too many | |
//! | share of negative numbers, against other months or `min = 0` | 10 points | 30 points | |
//! | empty labels | | up by 10 points | all |
//! | median of a numeric column, beyond chance | factor 1.5 | factor 5; only one value | |
//! | values outside the schema | up by 10 points | up by 30 points | |
//! | missing values | up by 10 points | empty in the first export | up by 30 points; empty |
//!
//! `--max-unusable-share COLUMN=SHARE` replaces the last two checks of a column, or that of empty labels. A finding about
//! lines, cells, repeated rows, late or denied labels or the last day is not repeated until it exceeds the accepted one by
//! half. An export that ends after the 20th only warns in December, or if the bank is closed on other days too.

pub(crate) mod columns;
#[cfg(test)]
#[path = "generated_tests.rs"]
pub(crate) mod generated;
pub(crate) mod labels;
mod late_labels;
mod repeats;
mod signal;
mod skipped;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use chrono::{Datelike as _, NaiveDate};
use columns::{ColumnProfile, describe_column};
use labels::{describe_unknown_labels, split_rows};
use late_labels::{DailyCounts, count_days, find_late_labels};
use quorate_protocols::workload::{Column, ColumnKind, Schema};
use repeats::{find_doubled_rows, find_repeated_rows, hash_cells};
use serde::{Deserialize, Serialize};
use signal::LabelledRows;
use skipped::find_skipped;

use crate::error::LearnError;
use crate::learn::model_file::ModelFile;
use crate::remark::{Remark, RemarkExtent, RemarkKind, RemarkLevel};
use crate::schema_file::SchemaDocument;
use crate::table::Table;
use crate::table::window::{EventDays, Month, Window};

/// Accepted months that a record keeps: each season twice.
const KEPT_MONTHS: usize = 24;
/// Ratios to the nearest month's rows that are unusual, and that no season explains.
const SIZE_RATIOS: [f64; 2] = [1.4, 3.0];
/// The day of a month after which its export must have a row, and the same if holidays can close the bank.
const LEAST_LAST_DAYS: [u32; 2] = [25, 20];

/// What a bank keeps of an accepted export. It holds counts and medians, and no row.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct MonthRecord {
    /// A hash of the rows that ignores their order.
    pub rows: Option<u64>,
    /// The months of this export, and those that were accepted before it.
    months: BTreeMap<String, MonthProfile>,
    /// The number of months in this export.
    width: usize,
    /// The size of each fault that was accepted with this export, by its cause.
    faults: BTreeMap<String, f64>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct MonthProfile {
    rows: usize,
    labelled: usize,
    cases: usize,
    /// The AUC with which a model told the classes apart, without having seen the rows.
    auc: Option<f64>,
    days: DailyCounts,
    columns: BTreeMap<String, ColumnProfile>,
}

/// An export, and what it is compared with.
pub struct MonthlyExport<'a> {
    /// The name of the month. Only a name such as `2026-06` has a window and dates to check.
    pub month: &'a str,
    /// The rows, with the job's names, texts and units.
    pub table: &'a Table,
    /// The owner's schema file.
    pub schema: &'a SchemaDocument,
    /// The record of the latest accepted export.
    pub earlier: &'a MonthRecord,
    /// The model in use.
    pub model: Option<&'a ModelFile>,
    /// Returns the owner's limit on the unusable share of a column.
    pub find_limit: &'a dyn Fn(&str) -> Option<f64>,
    /// Whether the rows must be dated in the month.
    pub checks_dates: bool,
}

/// The rows of one month of an export.
struct MonthRows {
    name: String,
    rows: Vec<usize>,
    profile: MonthProfile,
}

impl MonthlyExport<'_> {
    /// Returns the record to keep if the export is accepted, and the findings, the worst first.
    ///
    /// # Errors
    /// [`LearnError::Data`] if the table lacks a column of the schema, or its numbers are ambiguous.
    pub fn review(&self) -> Result<(MonthRecord, Vec<Remark>), LearnError> {
        let (table, schema) = (self.table, self.adapt_schema()?);
        let days = EventDays::find(table, Month::parse(self.month));
        let (mut months, mut findings) = self.split_months(days.as_ref());
        let classes = split_rows(table, &schema);
        self.describe(&mut months, &schema, days.as_ref(), classes.as_ref())?;

        findings.extend(find_skipped(table, &schema, days.as_ref(), classes.as_ref()));
        if let Some(newest) = months.iter_mut().find(|own| own.name == self.month) {
            let earlier = self.earlier.months.values().filter_map(|own| own.auc).collect();
            if let Some(rows) = LabelledRows::read(table, &newest.rows, &schema, self.model) {
                let (auc, fault) = rows.judge_ranking(earlier);
                newest.profile.auc = auc;
                findings.extend(fault.or_else(|| rows.find_denied_cases()));
                findings.extend(rows.find_reversed_ranking());
            }
        }

        let hash = |row| hash_cells(table, row, 0..table.header().len());
        let rows = Some((0..table.rows()).map(hash).fold(0, u64::wrapping_add));
        if rows == self.earlier.rows {
            let text = "the rows are those of the last accepted export".to_owned();
            findings.push(Remark::new(RemarkLevel::Fault, RemarkKind::OtherMonth, text));
        }
        if let Some(classes) = &classes {
            let unknown = describe_unknown_labels(table, &schema, classes);
            let text = unknown.map(|what| format!("the table {what}; map them by `values`"));
            findings.extend(
                text.map(|text| Remark::new(RemarkLevel::Fault, RemarkKind::UnknownLabels, text)),
            );
        }
        let repeated = find_repeated_rows(table, classes.as_ref().map_or(&[], |own| &own[1]));
        let used = schema.column_names().map(|name| table.source_position(name));
        let used = used.collect::<Result<Vec<_>, _>>()?;
        let doubled = || months.iter().find_map(|own| find_doubled_rows(table, &own.rows, &used));
        findings.extend(repeated.or_else(doubled));
        for own in &months {
            findings.extend(self.judge_month(own, &months, &schema));
        }
        findings.extend(self.find_losses(&months));

        let (kept, width) = (self.earlier.months.clone(), months.len());
        let mut record = MonthRecord { rows, months: kept, width, ..MonthRecord::default() };
        let first = months.iter().flat_map(|own| own.profile.days.keys().next()).min().copied();
        record.months.extend(months.into_iter().map(|own| (own.name, own.profile)));
        if let (Some(days), Some(first), [_, class]) = (days, first, schema.classes.as_slice()) {
            let counts = record.months.values().flat_map(|own| own.days.clone()).collect();
            findings.extend(find_late_labels(
                &counts,
                first,
                [class, &table.header()[days.column]],
            ));
        }
        while record.months.len() > KEPT_MONTHS {
            record.months.pop_first();
        }
        findings.retain(|found| self.is_news(found, &mut record));
        findings.sort_by_key(|own| core::cmp::Reverse(own.level));
        Ok((record, findings))
    }

    /// Returns the owner's schema under the job's names. A numeric target has no classes.
    fn adapt_schema(&self) -> Result<Schema, LearnError> {
        let own = self.schema.file.adapted();
        let none =
            || LearnError::Data("the schema file has no target; infer it with --target".into());
        Ok(Schema {
            target: own.target.ok_or_else(none)?,
            classes: own.classes,
            columns: own.columns,
        })
    }

    /// Returns the months that have more than stray rows, and the faults of the table's dates.
    fn split_months(&self, days: Option<&EventDays>) -> (Vec<MonthRows>, Vec<Remark>) {
        let new = |name, rows| MonthRows { name, rows, profile: MonthProfile::default() };
        let whole = || vec![new(self.month.to_owned(), (0..self.table.rows()).collect())];
        let Some(month) = Month::parse(self.month) else {
            let text =
                format!("no date is checked, because {:?} is no month such as 2026-06", self.month);
            let unchecked = Remark::new(RemarkLevel::Warning, RemarkKind::OtherMonth, text);
            return (whole(), Vec::from_iter(self.checks_dates.then_some(unchecked)));
        };
        let window = Window::new(self.table, month, days);
        let own = window.rows.get(&month).map_or(&[][..], Vec::as_slice);
        let filled = window.rows.iter().filter(|(_, rows)| window.is_filled(rows.len()));
        let filled =
            Vec::from_iter(filled.map(|(month, rows)| new(month.to_string(), rows.clone())));
        if !window.is_current() {
            let text = format!(
                "only {} of {} rows are from {month}, and the table ends with {}",
                own.len(),
                self.table.rows(),
                filled.last().map_or("", |last| &last.name)
            );
            let fault = Remark::new(RemarkLevel::Fault, RemarkKind::OtherMonth, text);
            return if self.checks_dates {
                (Vec::new(), vec![fault])
            } else {
                (whole(), Vec::new())
            };
        }
        let dated = days.into_iter().flat_map(|days| own.iter().filter_map(|row| days.days[*row]));
        let dated = dated.collect();
        let faults = find_cut_off(&dated).into_iter().chain(find_gap(&dated));
        (filled, faults.filter(|_| self.checks_dates).collect())
    }

    fn describe(
        &self,
        months: &mut [MonthRows],
        schema: &Schema,
        days: Option<&EventDays>,
        classes: Option<&[Vec<usize>; 3]>,
    ) -> Result<(), LearnError> {
        let (table, target) = (self.table, self.table.position(&schema.target)?);
        for MonthRows { rows, profile, .. } in months.iter_mut() {
            let labelled =
                rows.iter().filter(|row| !table.cell(**row, target).is_missing()).count();
            (profile.rows, profile.labelled) = (rows.len(), labelled);
            let Some([classes @ .., _]) = classes else { continue };
            profile.cases = rows.iter().filter(|row| classes[1].binary_search(row).is_ok()).count();
            profile.days = days.map(|own| count_days(rows, &own.days, classes)).unwrap_or_default();
        }
        for column in self.list_columns(schema) {
            let groups = Vec::from_iter(months.iter().map(|own| own.rows.as_slice()));
            let profiles = describe_column(table, &column, &groups)?;
            for (own, profile) in months.iter_mut().zip(profiles) {
                own.profile.columns.insert(column.name.clone(), profile);
            }
        }
        Ok(())
    }

    /// Returns the columns of `schema`, and a numeric target.
    fn list_columns(&self, schema: &Schema) -> Vec<Column> {
        let target = self.schema.real_target().map(|real| Column {
            name: schema.target.clone(),
            kind: ColumnKind::Numeric { offset: real.offset, scale_log2: real.scale_log2 },
        });
        schema.columns.iter().cloned().chain(target).collect()
    }

    /// Compares one month with the accepted ones, or at first with the others of `all`.
    fn judge_month(&self, own: &MonthRows, all: &[MonthRows], schema: &Schema) -> Vec<Remark> {
        let (profile, is_newest) = (&own.profile, own.name == self.month);
        let (accepted, is_first) = (self.earlier.months.values(), self.earlier.months.is_empty());
        let beside = all.iter().filter(|other| is_first && other.name != own.name);
        let others = Vec::from_iter(accepted.chain(beside.map(|other| &other.profile)));
        let mut findings = Vec::from_iter(profile.judge_cases(&others, &schema.classes));
        findings.extend(profile.judge_unlabelled(&others, (self.find_limit)(&schema.target)));
        if is_newest {
            findings.extend(profile.judge_size(&others));
        }
        let (typical, unsigned) = (self.schema.list_typical_sizes(), self.schema.list_unsigned());
        for column in self.list_columns(schema) {
            let Some(now) = profile.columns.get(&column.name) else { continue };
            let before = others.iter().filter_map(|other| other.columns.get(&column.name).copied());
            let before = Vec::from_iter(before);
            let declared = typical.get(&column.name).filter(|_| is_first && is_newest);
            let declared = Vec::from_iter(declared.copied().map(ColumnProfile::of_typical));
            let size = now.compare_sizes(&before, "other months");
            let sizes = size.into_iter().chain(now.compare_sizes(&declared, "the schema file"));
            let losses = match (self.find_limit)(&column.name) {
                // Empty labels have a check of their own.
                _ if column.name == schema.target => None,
                Some(most) => now.apply_limit(&column, most),
                None => now
                    .compare_losses(profile.rows, &before)
                    .or_else(|| now.judge_alone(&column).filter(|_| is_first && is_newest)),
            };
            // Of equally bad findings the last counts, because another unit explains the others.
            // The months of a first export may all have the wrong sign.
            let signs = now.compare_signs(
                if is_first && is_newest { &[] } else { &before },
                unsigned.contains(&column.name),
            );
            let worst =
                losses.into_iter().chain(sizes).chain(signs).max_by_key(|found| found.level);
            findings.extend(worst.map(|found| found.within(&format!("column {}", column.name))));
        }
        if is_newest {
            return findings;
        }
        // The owner cannot always correct another month, and has heard what is unusual in it.
        let grave = findings.into_iter().filter(|found| found.level > RemarkLevel::Warning);
        let soften = |found| Remark { level: RemarkLevel::Doubt, ..found };
        let is_past = own.name.as_str() < self.month;
        grave.filter(|_| is_past).map(|found| soften(found).within(&own.name)).collect()
    }

    /// Finds accepted months that have lost rows or cases since, and a window that has shrunk.
    fn find_losses(&self, months: &[MonthRows]) -> Vec<Remark> {
        let Some(oldest) = months.first() else { return Vec::new() };
        let accepted = self.earlier.months.range(oldest.name.clone()..);
        let losses = accepted.filter_map(|(name, before)| {
            let now = months.iter().find(|own| own.name == *name).map(|own| &own.profile);
            let (rows, cases) = now.map_or((0, 0), |now| (now.rows, now.cases));
            let is_short = 5 * rows < 4 * before.rows;
            let text = format!(
                "{name} has {rows} rows with {cases} cases, but had {} with {} when it was accepted",
                before.rows, before.cases
            );
            // A window of so many days begins within its oldest month, and some cases are withdrawn.
            (if is_short { *name != oldest.name } else { 4 * (cases + 10) < 3 * before.cases })
                .then(|| Remark::new(RemarkLevel::Doubt, RemarkKind::ChangedMonth, text))
        });
        let [now, before] = [months.len(), self.earlier.width];
        let text = format!("the window has shrunk from {before} months to {now}");
        let shrunk = Remark::new(RemarkLevel::Warning, RemarkKind::ChangedMonth, text);
        losses.chain((now < before).then_some(shrunk)).collect()
    }

    /// Notes a fault that a bank may have every month. Returns false if the last accepted export had it too.
    fn is_news(&self, found: &Remark, record: &mut MonthRecord) -> bool {
        let Some(RemarkExtent::Size(size)) = found.extent else { return true };
        // An accepted warning does not excuse a stop.
        let keys = [found.kind.to_string(), format!("{}, unusual", found.kind)];
        let keys = &keys[..=usize::from(found.level == RemarkLevel::Warning)];
        let mut accepted = keys.iter().filter_map(|key| self.earlier.faults.get_key_value(key));
        let usual = accepted.find(|(_, usual)| size <= 1.5 * **usual);
        // A fault must not grow unnoticed from month to month.
        let (key, size) = usual.unwrap_or((&keys[keys.len() - 1], &size));
        record.faults.insert(key.clone(), *size);
        usual.is_none()
    }
}

/// Finds a month whose last `days` have no rows.
fn find_cut_off(days: &BTreeSet<NaiveDate>) -> Option<Remark> {
    let last = *days.last().filter(|last| last.day() <= LEAST_LAST_DAYS[0])?;
    // Holidays close a bank that is closed on other days too, and any bank at the end of the year.
    let may_close = last.month() == 12 || last.day() as usize >= days.len() + 2;
    let is_holiday = may_close && last.day() > LEAST_LAST_DAYS[1];
    let level = if is_holiday { RemarkLevel::Warning } else { RemarkLevel::Doubt };
    let text = format!("no row is dated after {last}, so the export may be cut off");
    Some(Remark::new(level, RemarkKind::CutOff, text).of_size(f64::from(31 - last.day())))
}

/// Finds a week without rows before the last of a month's `days`.
fn find_gap(days: &BTreeSet<NaiveDate>) -> Option<Remark> {
    let before = [0].into_iter().chain(days.iter().map(NaiveDate::day));
    let (gap, day) = before.zip(days).map(|(before, day)| (day.day() - before - 1, day)).max()?;
    let text = format!(
        "no row is dated in the {gap} days before {day}, so a part of the export may be missing"
    );
    (gap >= 7).then(|| {
        Remark::new(RemarkLevel::Warning, RemarkKind::MissingDays, text).of_size(gap.into())
    })
}

impl MonthProfile {
    fn judge_size(&self, others: &[&Self]) -> Option<Remark> {
        let ratio = |other: &usize| self.rows.max(*other) as f64 / self.rows.min(*other) as f64;
        let sizes = others.iter().map(|other| other.rows);
        let nearest = sizes.min_by(|one, other| ratio(one).total_cmp(&ratio(other)))?;
        let levels = [RemarkLevel::Warning, RemarkLevel::Doubt].into_iter().zip(SIZE_RATIOS);
        let (level, _) = levels.rev().find(|(_, least)| ratio(&nearest) >= *least)?;
        let text = format!(
            "the month has {} rows, but the most similar other month has {nearest}",
            self.rows
        );
        Some(Remark::new(level, RemarkKind::OtherSize, text))
    }
}

/// Returns a sentence for each fault that needs no earlier month: repeated rows, and late labels.
/// `table` has the names and texts of `schema`.
#[must_use]
pub fn find_export_faults(table: &Table, schema: &Schema) -> Vec<String> {
    let classes = split_rows(table, schema);
    let late = || {
        let ([classes @ .., _], days) = (classes.as_ref()?, EventDays::find(table, None)?);
        let counts = count_days(&Vec::from_iter(0..table.rows()), &days.days, classes);
        find_late_labels(&counts, i32::MIN, [&schema.classes[1], &table.header()[days.column]])
    };
    let repeated = find_repeated_rows(table, classes.as_ref().map_or(&[], |own| &own[1]));
    let faults = repeated.into_iter().chain(late()).filter(|own| own.level > RemarkLevel::Warning);
    faults.map(|own| own.text).collect()
}
