//! A party's table, read for one job.
//!
//! What others see of a party before the first sum depends on the names of its columns alone: it
//! joins before its rows are read, and goes on whatever stands in them. Its owner is told what does
//! not fit.

use anyhow::Context as _;
use quorate_models::internal::{
    InputCheck, PaymentFile, PaymentsSource, Remark, RemarkKind, is_mostly_lost,
};
use quorate_models::payments::bank::AccountBook;
use quorate_models::vertical::identify::lost_zeros;
use quorate_models::vertical::rows::OwnRows;
use quorate_protocols::job::Manifest;
use quorate_protocols::text::quote;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{
    Column, ColumnKind, LabelPrivacy, Schema, TargetKind, VerticalSpec, Workload,
};

use super::payments::{NetworkTask, PaymentsPart, warn_of_sample};
use super::trainer::{CsvTrainer, LocalTraining as _, expect_header, refuse_lost};
use crate::error::NoColumn;
use crate::event::PartyEvent;
use crate::finding::TableFinding;
use crate::learn::LearnError;
use crate::learn::data::{Table, UnusableValues};
use crate::policy::key_rules::choose_key_rule;
use crate::policy::table_memory::TableMemory;
use crate::scoring::OTHERWISE;
use crate::table::{OwnColumns, ReadOptions, Reading, TableOrigin, VectorFile};

/// What a party brings to a job.
#[allow(missing_debug_implementations, reason = "rows are a party's own")]
#[expect(clippy::large_enum_variant, reason = "there is one for each job")]
pub enum PartyData {
    /// Vectors, or rows to train on.
    Rounds(Box<CsvTrainer>),
    /// Its columns of a vertical job.
    Columns(Box<VerticalSpec>, Table),
    /// Its part of a payments job.
    Payments(PaymentsPart),
}

/// What a party brings to a job, with what [`PartyData`] has no place for.
#[allow(missing_debug_implementations, reason = "rows are a party's own")]
#[allow(clippy::large_enum_variant, reason = "a job has one")]
pub enum JobInput {
    /// Anything else.
    Data(PartyData),
    /// The network's rows in a job of a kept forest.
    Payments(PaymentFile),
}

impl From<JobInput> for PartyData {
    fn from(input: JobInput) -> Self {
        match input {
            JobInput::Data(data) => data,
            JobInput::Payments(file) => {
                let new = Vec::from_iter(file.list_asked().map(|(_, payment)| payment.clone()));
                let (score, mut payments) = (new.len(), file.training);
                payments.extend(new);
                Self::Payments(PaymentsPart::Network(NetworkTask { payments, score }))
            }
        }
    }
}

/// A party's table, and how it is to be read.
#[derive(Clone)]
pub struct DataSource {
    /// Where it comes from.
    pub origin: TableOrigin,
    /// What is known about it.
    pub options: ReadOptions,
    /// What it calls otherwise than the job.
    pub own: OwnColumns,
    /// The largest share of a column's values that may be beyond the job's range or none of its
    /// levels. With more the party takes no part, which others see: 1 keeps them from it. The default
    /// is infinite, which in a job that only scores means a scorer's default limits.
    pub most_lost: f64,
    /// Rows behind each vector of a job of means.
    pub weight: u64,
    /// Payments to score at most.
    pub score: usize,
}

impl From<TableOrigin> for DataSource {
    fn from(origin: TableOrigin) -> Self {
        Self {
            origin,
            options: ReadOptions::default(),
            own: OwnColumns::default(),
            most_lost: f64::INFINITY,
            weight: 1,
            score: usize::MAX,
        }
    }
}

/// Whether a party reads its data before it joins, and so shows by joining that they fit. A
/// payments job asks the same of every bank, and begins with a key for which the others would wait.
#[must_use]
pub const fn reads_first(manifest: &Manifest) -> bool {
    manifest.is_payments()
}

impl DataSource {
    /// Returns the share of unusable values that the owner has set, if any.
    pub(crate) fn find_limit(&self) -> Option<f64> {
        Some(self.most_lost).filter(|share| share.is_finite())
    }

    /// Whether the table has the columns that a job asks of the party `name`; reads no rows.
    ///
    /// # Errors
    /// The column that is missing, or why there are none.
    pub async fn has_columns(self, name: &Name, manifest: &Manifest) -> anyhow::Result<()> {
        let (name, manifest) = (name.clone(), manifest.clone());
        crate::ports::compute(move || self.check_names(&name, &manifest)).await?
    }

    fn check_names(&self, name: &Name, manifest: &Manifest) -> anyhow::Result<()> {
        let workload = &manifest.workload;
        if let (Some(dim), Some(file)) = (workload.vector_len(), self.origin.file()) {
            let width = VectorFile::open(file, &self.options, dim)?.width()?;
            if let Some(width) = width.filter(|width| *width != dim) {
                let why =
                    format!("{}: line 1 has {width} values, and the job takes {dim}", self.origin);
                return Err(NoColumn(why).into());
            }
        }
        let names: Vec<&String> = match (workload, workload.schema()) {
            (_, Some(_)) => workload.list_required_columns(),
            (Workload::Vertical(spec), _) => {
                spec.block(name)
                    .with_context(|| format!("the job names no columns of {name}: check --name"))?;
                vertical_names(spec, name).collect()
            }
            _ => return Ok(()),
        };
        let has_noise = match workload {
            Workload::Vertical(spec) => hides_labels(spec, name),
            _ => manifest.privacy.noise().is_some(),
        };
        let (mut options, mut names) = (self.options.clone(), names);
        if has_noise {
            // As the rows are read later.
            options = expect_header(&self.origin, &options, Reading::ByCell)?;
        }
        let mut columns = self.origin.columns(&options)?;
        if let Some(months) = options.months() {
            columns.position(months.column()).map_err(|error| {
                NoColumn(format!(
                    "{error}. `quorate party decide --date` names the column of dates"
                ))
            })?;
        }
        columns.adapt(&self.own.for_table(&columns))?;
        let customer = options.customer().map(str::to_owned);
        names.extend(customer.as_ref().filter(|_| workload.has_private_trees()));
        for name in names {
            columns.source_position(name).map_err(|error| {
                NoColumn(format!(
                    "{error}. If yours has another name, add to your schema file: rename.NAME = {}",
                    quote(name)
                ))
            })?;
        }
        Ok(())
    }

    /// The table as the job of `manifest` wants it of the party `name`, and what its owner should
    /// know.
    ///
    /// # Errors
    /// A missing column, a file that cannot be read, or an exact vector that does not fit, with the
    /// line.
    pub async fn read(
        self,
        name: &Name,
        manifest: &Manifest,
    ) -> anyhow::Result<(PartyData, Vec<PartyEvent>)> {
        let (data, findings) = self.read_with(name, manifest, None).await?;
        Ok((data.into(), findings.iter().map(TableFinding::to_event).collect()))
    }

    pub(super) async fn read_with(
        self,
        name: &Name,
        manifest: &Manifest,
        memory: Option<TableMemory>,
    ) -> anyhow::Result<(JobInput, Vec<TableFinding>)> {
        let (name, manifest) = (name.clone(), manifest.clone());
        // Large files take their time, and a signal must not wait for it.
        crate::ports::compute(move || self.fit(&name, &manifest, memory)).await?
    }

    fn fit(
        self,
        name: &Name,
        manifest: &Manifest,
        memory: Option<TableMemory>,
    ) -> anyhow::Result<(JobInput, Vec<TableFinding>)> {
        let (origin, options, mapping) = (&self.origin, &self.options, &self.own);
        let payments = PaymentsSource { origin, options, mapping };
        let (data, notes) = match &manifest.workload {
            Workload::Payments(spec) if spec.network == *name && spec.has_kept_forest() => {
                let banks = spec.banks.iter().filter(|bank| Some(*bank) != spec.find_key_holder());
                let banks = Vec::from_iter(banks.cloned());
                let (mut file, notes) = payments.read_file(&banks, !spec.only_scores())?;
                file.check_rows().limit_unusable_rows(self.most_lost)?;
                file.limit_scores(self.score);
                return Ok((JobInput::Payments(file), notes_of(&notes).collect()));
            }
            Workload::Payments(spec) if spec.network == *name => {
                let (payments, mut notes) = payments.read_fit_payments(&spec.banks)?;
                let task = NetworkTask { payments, score: self.score };
                notes.extend(warn_of_sample(spec, &task));
                (PartyData::Payments(PaymentsPart::Network(task)), notes_of(&notes).collect())
            }
            Workload::Payments(_) => {
                let (accounts, notes) = payments.read_fit_accounts()?;
                let book = AccountBook::new(&accounts);
                (PartyData::Payments(PaymentsPart::Bank(book)), notes_of(&notes).collect())
            }
            Workload::Vertical(spec) => {
                let (mut table, units) = self.read_vertical(spec, name)?;
                table.match_keys(choose_key_rule(manifest));
                let mut notes = self.notes_of_columns(&table, spec, name)?;
                notes.extend(notes_of(&units));
                (PartyData::Columns(Box::new(spec.clone()), table), notes)
            }
            _ => {
                let trainer = CsvTrainer::of(name.clone(), self.origin);
                let trainer = trainer.reading(self.options, self.own).losing(self.most_lost);
                let mut trainer = trainer.weighing(self.weight);
                memory.into_iter().for_each(|memory| trainer.remember(memory));
                trainer.check(manifest)?;
                let notes = list_findings(&trainer);
                (PartyData::Rounds(Box::new(trainer)), notes)
            }
        };
        Ok((JobInput::Data(data), notes))
    }

    /// Returns the table of the party `name` with the job's names and units, and the warnings about
    /// these units.
    ///
    /// # Security
    /// With label noise, one label must not change how any other cell is read. So the header
    /// determines the separator and the sheet, and the target is isolated before the first row is
    /// parsed.
    fn read_vertical(
        &self,
        spec: &VerticalSpec,
        name: &Name,
    ) -> Result<(Table, Vec<String>), LearnError> {
        // Identifiers are compared as texts, whatever they look like.
        let options = self.options.clone().keeping(&spec.identifiers);
        let mut options = options.using(vertical_names(spec, name).map(String::as_str), &self.own);
        options.rowless = true;
        if hides_labels(spec, name) {
            options = expect_header(&self.origin, &options, Reading::ByRow)?;
            let renames = if self.own.rename.is_empty() {
                OwnColumns::default()
            } else {
                self.own.for_table(&self.origin.columns(&options)?)
            };
            options = options.isolating([renames.name_in_table(&spec.target)]);
        }
        let mut table = self.origin.read(&options)?;
        let units = self.own.warn_of_units(&table);
        table.adapt(&self.own.for_table(&table))?;
        Ok((table, units))
    }

    /// What the owner of a table should know of it in a vertical job. What is in the columns counts
    /// only for the rows that all parties have.
    fn notes_of_columns(
        &self,
        table: &Table,
        spec: &VerticalSpec,
        name: &Name,
    ) -> anyhow::Result<Vec<TableFinding>> {
        let rows = OwnRows::new(table, spec, name)?;
        let columns = spec.block(name).map_or(&[][..], |block| &block.columns);
        let check = InputCheck::of_columns(table, columns).unwrap_or_default();
        refuse_lost(&check.losses, self.most_lost)?;
        check.limit_unusable_rows(self.most_lost)?;
        let zeros = spec.identifiers.iter().filter_map(|column| lost_zeros(table, column));
        let notes = table.notes().iter().cloned().chain(rows.notes).chain(zeros);
        let notes: Vec<String> = notes.chain(doubt_labels(table, spec, name)).collect();
        let doubts = check.doubts.into_iter().map(TableFinding::Remark);
        Ok(notes_of(&notes).chain(notes_of_losses(None, &check.losses)).chain(doubts).collect())
    }
}

/// Returns the names of the columns that a vertical job reads from the table of the party `name`.
fn vertical_names<'a>(
    spec: &'a VerticalSpec,
    name: &Name,
) -> impl Iterator<Item = &'a String> + use<'a> {
    let columns = spec.block(name).map_or(&[][..], |block| &block.columns);
    let target = (spec.holder == *name && spec.needs_target()).then_some(&spec.target);
    columns.iter().map(|column| &column.name).chain(&spec.identifiers).chain(target)
}

/// Returns whether the party `name` holds labels that the job protects with noise.
fn hides_labels(spec: &VerticalSpec, name: &Name) -> bool {
    spec.holder == *name && spec.labels != LabelPrivacy::Visible
}

/// Returns a warning if the label holder's numeric labels, which are read cell by cell under noise,
/// may be misread.
fn doubt_labels(table: &Table, spec: &VerticalSpec, name: &Name) -> Option<String> {
    let is_numeric = matches!(spec.target_kind, TargetKind::Real { .. });
    if !hides_labels(spec, name) || !is_numeric {
        return None;
    }
    let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
    table.doubt(&Column { name: spec.target.clone(), kind })
}

/// Returns what the owner should know of the table that `trainer` has read for a job.
fn list_findings(trainer: &CsvTrainer) -> Vec<TableFinding> {
    let remarks = trainer.remarks().iter().cloned().map(TableFinding::Remark);
    remarks.chain(notes_of_losses(trainer.schema(), trainer.losses())).collect()
}

fn notes_of(notes: &[String]) -> impl Iterator<Item = TableFinding> {
    notes.iter().map(Remark::warning).map(TableFinding::Remark)
}

/// Returns the losses of each column, and a likely reason for each column that loses most values.
fn notes_of_losses(
    schema: Option<&Schema>,
    losses: &[UnusableValues],
) -> impl Iterator<Item = TableFinding> {
    let much = losses.iter().filter(move |loss| is_mostly_lost(schema, loss)).map(|loss| {
        let what = format!("more than half of the values are lost. {OTHERWISE}");
        TableFinding::Remark(Remark::of_column(RemarkKind::ValuesLost, &loss.column, &what))
    });
    losses.iter().cloned().map(TableFinding::Loss).chain(much)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use quorate_protocols::fedv::linear::Targets;
    use quorate_protocols::workload::{Block, VerticalModel};

    use super::*;
    use crate::table::Decimal;
    use quorate_models::vertical::block::fill_targets;

    const ROWS: usize = 80;

    fn spec() -> VerticalSpec {
        let holder = Name::new("a").unwrap();
        let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 12 };
        let columns = vec![Column { name: "x".into(), kind }];
        VerticalSpec {
            blocks: vec![Block { party: holder.clone(), columns }],
            holder,
            target: "t".into(),
            target_kind: TargetKind::Real { offset: 0.0, scale: 16_384.0 },
            identifiers: vec!["id".into()],
            model: VerticalModel::Linear,
            l2: 0.0,
            selection: 0.0,
            epochs: 1,
            batch: 8,
            learning_rate: 0.1,
            momentum: 0.0,
            labels: LabelPrivacy::Noise { epsilon: 1.0, delta: 1e-5 },
            static_features: false,
            lone_changes: false,
            max_rows: 1000,
        }
    }

    /// Returns a file with an ambiguous feature and a row of totals. Every label is `6.000`, except
    /// in the row `changed`.
    fn source(changed: usize, label: &[u8], decimal: Option<Decimal>, adapts: bool) -> DataSource {
        let mut file = format!("{};id;x;count;town\n", if adapts { "y" } else { "t" }).into_bytes();
        for row in 0..ROWS {
            file.extend_from_slice(if row == changed { label } else { b"6.000".as_slice() });
            file.extend_from_slice(format!(";c{row};2.{};1;Köln\n", 101 + row).as_bytes());
        }
        file.extend_from_slice(format!("{};total;;{ROWS};\n", 6000 * ROWS).as_bytes());
        let parse = move |options: &ReadOptions| Table::parse_with(&file, options);
        let mut source = DataSource::from(TableOrigin::Program(Arc::new(parse)));
        source.options.decimal = decimal;
        if adapts {
            source.own.rename.insert("y".into(), "t".into());
            source.own.values.insert("t".into(), [("high".to_owned(), "7.5".to_owned())].into());
        }
        source
    }

    /// Returns the features as the job reads them, and the labels of all rows except `changed`, as
    /// numbers and as classes.
    fn read_others(source: &DataSource, changed: usize) -> (Vec<String>, Vec<String>) {
        let numeric = spec();
        let (table, _) = source.read_vertical(&numeric, &numeric.holder).unwrap();
        let rows = OwnRows::new(&table, &numeric, &numeric.holder).unwrap();
        let numbers = table.numbers(2).ok();
        let describe = |row: usize| {
            let number = numbers.map(|numbers| numbers.get(row));
            format!("{} {number:?} {}", rows.identifiers[row].is_some(), table.text(row, 4))
        };
        let features = (0..table.rows()).map(describe).collect();
        let others: Vec<usize> = (0..table.rows()).filter(|row| *row != changed).collect();
        let target_kind = TargetKind::Classes(vec!["0".into(), "6".into(), "6000".into()]);
        let labels = [numeric, VerticalSpec { target_kind, ..spec() }].map(|spec| {
            match &fill_targets(&table, &spec, &others).unwrap().0 {
                Targets::Classes(classes) => format!("{classes:?}"),
                Targets::Real(values) => format!("{values:?}"),
            }
        });
        (features, labels.into())
    }

    #[test]
    fn one_noised_label_changes_no_other_cell() {
        let texts = "2|2.5|2,5|2,500|1.234,5|1,234.5|5 %|€ 5|1e3|\"2;5\"|high|total|t|";
        let mut labels: Vec<&[u8]> = texts.split('|').map(str::as_bytes).collect();
        labels.push(b"gr\xfcn");
        for decimal in [None, Some(Decimal::Point), Some(Decimal::Comma)] {
            for (row, adapts) in [(0, false), (0, true), (40, true), (ROWS - 1, false)] {
                let read = |label: &[u8]| read_others(&source(row, label, decimal, adapts), row);
                let expected = read(b"6.000");
                for label in &labels {
                    let shown = String::from_utf8_lossy(label);
                    assert_eq!(
                        read(label),
                        expected,
                        "{shown:?} in row {row}, {decimal:?}, {adapts}"
                    );
                }
            }
        }
        // The declared mark still decides the features and the labels.
        let [point, comma] = [Decimal::Point, Decimal::Comma]
            .map(|decimal| read_others(&source(0, b"2.5", Some(decimal), true), 0));
        assert_eq!(
            (point.0[1].as_str(), comma.0[1].as_str()),
            ("true Some(Number(2.102)) Köln", "true Some(Number(2102.0)) Köln")
        );
        assert_ne!(point.1, comma.1);
    }
}
