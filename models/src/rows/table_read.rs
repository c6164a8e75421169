//! Reads all rows of a table for a job, one column at a time, so that a large table is never in memory as a whole.

use core::hint::select_unpredictable;

use quorate_protocols::workload::{Column, ColumnKind, ColumnRole, Schema, Workload};
use serde::{Deserialize, Serialize};

use super::blocks::{RowBlocks, count_block_rows};
use super::data::{
    ColumnReader, Dataset, NOT_COUNTED, UnusableValues, no_class, nothing, real_label,
};
use super::roles::keep_role_columns;
use super::units::Reach;
use crate::cores::map_on_cores;
use crate::error::LearnError;
use crate::scratch::{Piece, Scratch};
use crate::table::{LARGE_TABLE_CELLS, LevelIndex, Table};

/// Columns that are read at the same time. Each takes eight bytes for a row.
const COLUMNS_AT_A_TIME: usize = 4;

/// All rows of a table, as a job reads them.
///
/// # Security
/// Which rows count depends on what is judged or learnt, the class or score, and on no other column. Otherwise two jobs over the
/// same tables, with and without a column, would show by subtraction the rows of the one party that does not fill it in.
pub(crate) struct TableRead {
    /// The rows. One that has no class does not count.
    pub(crate) rows: RowBlocks,
    /// The same rows with only the [columns that have a role](keep_role_columns).
    pub(crate) roles: Dataset,
    pub(crate) summary: ReadSummary,
}

/// What the owner of some rows should know of them. It adds up over shards.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct ReadSummary {
    pub(super) rows: usize,
    /// Rows that have a label, and those of them that also have a weight.
    labelled: usize,
    pub(super) counted: usize,
    /// Rows that count with the labels 0 and 1.
    pub(super) classes: [u64; 2],
    /// Rows whose target is neither missing nor a class.
    pub(super) unknown_classes: usize,
    /// One for each numeric column.
    pub(super) reaches: Vec<Reach>,
    /// What the job has no place for in the rows that count, column by column.
    pub(super) losses: Vec<ColumnLoss>,
    /// Why the first row does not count, if any does not.
    pub(super) first_fault: Option<String>,
    /// Columns of which nothing tells how they are written: all their values count as missing.
    pub(super) unread: Vec<String>,
    /// The first weight that is not within its bounds. Such rows do not count.
    pub(super) bad_weight: Option<String>,
}

/// The values of a column that are clipped, unknown and missing, and the first of them.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct ColumnLoss([usize; 3], Option<(u64, String)>);

impl ReadSummary {
    pub(super) fn add(&mut self, other: Self) {
        self.rows += other.rows;
        self.labelled += other.labelled;
        self.counted += other.counted;
        self.classes = [0, 1].map(|class| self.classes[class] + other.classes[class]);
        self.unknown_classes += other.unknown_classes;
        self.reaches.resize(other.reaches.len(), Reach::default());
        self.reaches.iter_mut().zip(other.reaches).for_each(|(all, shard)| all.merge(shard));
        self.losses.resize_with(other.losses.len(), ColumnLoss::default);
        for (all, own) in self.losses.iter_mut().zip(other.losses) {
            *all =
                ColumnLoss([0, 1, 2].map(|kind| all.0[kind] + own.0[kind]), all.1.take().or(own.1));
        }
        self.first_fault = self.first_fault.take().or(other.first_fault);
        self.bad_weight = self.bad_weight.take().or(other.bad_weight);
        if self.unread.is_empty() {
            self.unread = other.unread;
        }
    }

    /// Returns the columns that lose values.
    pub(super) fn list_losses(&self, schema: &Schema) -> Vec<UnusableValues> {
        let names = schema.columns.iter().map(|column| &column.name).chain([&schema.target]);
        let describe = |(column, ColumnLoss(lost, example)): (&String, &ColumnLoss)| {
            let ([clipped, unknown, missing], column, example) =
                (*lost, column.clone(), example.clone());
            UnusableValues { column, rows: self.labelled, clipped, unknown, missing, example }
        };
        names.zip(&self.losses).filter(|(_, loss)| loss.0 != [0; 3]).map(describe).collect()
    }
}

/// One column of a [`TableRead`].
#[derive(Default)]
struct ColumnRead {
    numbers: Vec<Piece>,
    levels: Vec<Piece>,
    /// The numbers of a column with a role.
    role_values: Vec<f64>,
    reach: Reach,
    loss: Option<UnusableValues>,
    unread: Option<LearnError>,
}

impl TableRead {
    /// Reads the rows. It takes the same time whether they count or not.
    ///
    /// # Errors
    /// [`LearnError::Data`] when a column is absent or damaged, [`LearnError::State`] when the job takes no table.
    pub(crate) fn new(table: &Table, workload: &Workload) -> Result<Self, LearnError> {
        Self::read(table, workload, |is_large| is_large.then(Scratch::on_disk).unwrap_or_default())
    }

    #[cfg(test)]
    pub(crate) fn on_disk(table: &Table, workload: &Workload) -> Result<Self, LearnError> {
        Self::read(table, workload, |_| Scratch::on_disk())
    }

    /// As [`TableRead::new`], for rows that are needed only for a moment.
    pub(crate) fn in_memory(table: &Table, workload: &Workload) -> Result<Self, LearnError> {
        Self::read(table, workload, |_| Scratch::default())
    }

    fn read(
        table: &Table,
        workload: &Workload,
        choose_scratch: fn(bool) -> Scratch,
    ) -> Result<Self, LearnError> {
        let schema = workload.schema().ok_or(LearnError::State)?;
        let target = schema.has_target().then(|| table.position(&schema.target)).transpose()?;
        for column in schema.columns.iter().filter(|column| workload.requires(column)) {
            table.source_position(&column.name)?;
        }
        let real = workload.real_target().map(|real| Column {
            name: schema.target.clone(),
            kind: ColumnKind::Numeric { offset: real.offset, scale_log2: real.scale_log2 },
        });
        // What is judged or learnt must be there.
        let is_needed = |column: &Column| {
            real.as_ref() == Some(column) || workload.judged_column() == Some(&column.name)
        };
        let columns: Vec<&Column> = schema.columns.iter().chain(&real).collect();
        let needed = columns.iter().copied().filter(|column| is_needed(column));
        let (labels, unknown_classes, first_fault) =
            read_labels(table, schema, (target, real.as_ref()), needed);

        let is_large = table.rows().saturating_mul(columns.len()) > LARGE_TABLE_CELLS;
        let scratch = choose_scratch(is_large);
        let size = count_block_rows(schema.parts().count());
        let read = |column: &&Column| {
            let position = table.locate(&column.name).ok().filter(|_| column.role().is_none());
            let apart = position.and_then(|(position, _)| table.decode_apart(position));
            let table = apart.as_ref().unwrap_or(table);
            read_column(table, (column, is_needed(column)), &labels, (&scratch, size))
        };
        let mut columns =
            map_on_cores(columns.iter(), if is_large { COLUMNS_AT_A_TIME } else { 1 }, read);
        table.check_decoding()?;
        let shorten =
            |own: UnusableValues| ColumnLoss([own.clipped, own.unknown, own.missing], own.example);
        let mut summary = ReadSummary {
            rows: labels.len(),
            labelled: labels.iter().filter(|label| **label != NOT_COUNTED).count(),
            unknown_classes,
            losses: columns
                .iter_mut()
                .map(|own| own.loss.take().map(shorten).unwrap_or_default())
                .collect(),
            first_fault: first_fault.map(|fault| fault.to_string()),
            unread: columns
                .iter()
                .filter_map(|own| Some(own.unread.as_ref()?.to_string()))
                .collect(),
            ..ReadSummary::default()
        };

        let (mut rows, mut values) = (RowBlocks::default(), Vec::new());
        for (own, column) in columns.into_iter().zip(&schema.columns) {
            let (number, level) = nothing(&column.kind);
            rows.numbers.extend(number.map(|_| own.numbers));
            rows.levels.extend(level.map(|_| own.levels));
            summary.reaches.extend(number.map(|_| own.reach));
            values.extend(number.and(column.role()).map(|_| own.role_values));
        }
        let numeric = (0..labels.len()).flat_map(|row| values.iter().map(move |own| own[row]));
        let mut roles =
            Dataset { rows: labels.len(), numeric: numeric.collect(), levels: Vec::new(), labels };
        let of_roles = keep_role_columns(schema);
        summary.bad_weight =
            roles.reject_bad_weights((table, 0..), &of_roles).map(|fault| fault.to_string());
        roles.skip_weightless_rows(&of_roles);
        for labels in roles.labels.chunks(size) {
            rows.labels
                .push(scratch.store(labels.iter().flat_map(|own| own.to_le_bytes()).collect()));
            rows.sizes.push(labels.len());
        }
        (rows.scratch, rows.counted) = (scratch, roles.count());
        summary.counted = rows.counted;
        summary.classes =
            [0, 1].map(|class| roles.labels.iter().filter(|label| **label == class).count() as u64);
        Ok(Self { rows, roles, summary })
    }

    /// Keeps only these ascending rows.
    pub(crate) fn retain(&mut self, rows: &[usize]) {
        self.roles = self.roles.select(rows);
        self.rows.retain(rows, self.roles.count());
    }
}

/// Returns the label of each row, the number of unknown classes, and why the first row without a label does not count. A row needs a
/// value in each `needed` column.
fn read_labels<'a>(
    table: &Table,
    schema: &Schema,
    (target, real): (Option<usize>, Option<&Column>),
    needed: impl Iterator<Item = &'a Column>,
) -> (Vec<u32>, usize, Option<LearnError>) {
    let (mut labels, mut faults) = (vec![0; table.rows()], Vec::new());
    let (mut unnamed, mut unknown) = (None, 0);
    if let (Some(target), None) = (target, real) {
        let classes = LevelIndex::new(&schema.classes);
        for (row, label) in labels.iter_mut().enumerate() {
            let cell = table.cell(row, target);
            *label = classes.find(cell).unwrap_or(NOT_COUNTED);
            unknown += usize::from(*label == NOT_COUNTED && !cell.is_missing());
        }
        let row = labels.iter().position(|label| *label == NOT_COUNTED);
        unnamed = row.map(|row| no_class(table, target, schema, row));
    }
    for column in needed {
        let mut reader = match ColumnReader::with_optional_role(table, column, true) {
            Ok(reader) => reader,
            Err(fault) => {
                faults.push((None, fault));
                labels.fill(NOT_COUNTED);
                continue;
            }
        };
        let (is_target, mut first) = (real == Some(column), None);
        for (row, label) in labels.iter_mut().enumerate() {
            match reader.value(row) {
                Some((number, _)) if is_target && *label != NOT_COUNTED => {
                    *label = real_label(number.unwrap_or(0.0));
                }
                Some(_) => {}
                None => (*label, first) = (NOT_COUNTED, first.or(Some(row))),
            }
        }
        faults.extend(first.map(|row| (first, reader.fault(row))));
    }
    (
        labels,
        unknown,
        faults.into_iter().min_by_key(|(row, _)| *row).map(|(_, fault)| fault).or(unnamed),
    )
}

/// Reads a column into blocks of `size` rows.
fn read_column(
    table: &Table,
    (column, is_needed): (&Column, bool),
    labels: &[u32],
    (scratch, size): (&Scratch, usize),
) -> ColumnRead {
    let mut read = ColumnRead::default();
    let (mut gap, has_role) = (nothing(&column.kind), column.role().is_some());
    let mut reader = match ColumnReader::with_optional_role(table, column, true) {
        Ok(reader) if is_needed => Some(reader),
        Ok(reader) => Some(reader.reading_all()),
        Err(_) if is_needed => None,
        Err(fault) => {
            if let Some(ColumnRole::Weight(_)) = column.role() {
                gap.0 = Some(f64::NAN);
            }
            read.unread = Some(fault);
            None
        }
    };
    for (first, labels) in (0..).step_by(size).zip(labels.chunks(size)) {
        if let (Some(values), Some(missing)) =
            (reader.as_mut().and_then(|own| own.read_plain(first, labels)), gap.0)
        {
            let fill = |u: &f64| select_unpredictable(u.is_nan(), missing, *u).to_le_bytes();
            let mark = |u: &f64| u32::from(!u.is_nan()).to_le_bytes();
            values.iter().for_each(|u| read.reach.add(*u));
            read.numbers
                .push(scratch.store(Vec::from_iter(values.iter().map(fill)).into_flattened()));
            read.levels.extend(
                gap.1.map(|_| {
                    scratch.store(Vec::from_iter(values.iter().map(mark)).into_flattened())
                }),
            );
            continue;
        }
        let mut numbers = Vec::with_capacity(gap.0.map_or(0, |_| labels.len()));
        let mut levels = Vec::with_capacity(gap.1.map_or(0, |_| labels.len()));
        for (row, label) in (first..).zip(labels) {
            let (number, level) = reader.as_mut().and_then(|own| own.value(row)).unwrap_or(gap);
            if let Some(reader) = reader.as_mut().filter(|_| *label == NOT_COUNTED) {
                reader.forget(row);
            }
            if let Some(number) = number {
                numbers.push(number.to_le_bytes());
                read.reach.add(number);
                read.role_values.extend(has_role.then_some(number));
            }
            levels.extend(level.map(u32::to_le_bytes));
        }
        read.numbers.extend(gap.0.map(|_| scratch.store(numbers.into_flattened())));
        read.levels.extend(gap.1.map(|_| scratch.store(levels.into_flattened())));
    }
    ColumnRead { loss: reader.and_then(ColumnReader::loss), ..read }
}

#[cfg(all(test, feature = "arrow"))]
mod tests {
    use std::sync::Arc;

    use arrow_array::{ArrayRef, Float64Array, RecordBatch};
    use quorate_protocols::wire::encode;

    use super::*;
    use crate::internal::{RowSelection, TableSketch, wrap_batches};
    use crate::sample_jobs::counts;
    use crate::table::ReadOptions;

    #[test]
    fn a_large_table_goes_to_disk_one_column_at_a_time() {
        let (rows, names) = (140_000u32, (0..30).map(|at| format!("x{at}")).collect::<Vec<_>>());
        let value = |row: u32, column: u32| f64::from((row + column) % 9);
        let numbers = (0..).zip(&names).map(|(column, name)| {
            let values = Float64Array::from_iter_values((0..rows).map(|row| value(row, column)));
            (name.as_str(), Arc::new(values) as ArrayRef)
        });
        let labels = (0..rows).map(|row| ["no", "yes", "flu"][row as usize % 3]);
        let labels = Arc::new(arrow_array::StringArray::from_iter_values(labels)) as ArrayRef;
        let batch = RecordBatch::try_from_iter(numbers.chain([("t", labels)])).unwrap();
        let origin = wrap_batches(batch.schema().fields().clone(), vec![batch]).unwrap();
        let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 3 };
        let columns: [_; 30] =
            core::array::from_fn(|at| (&*names[at].clone().leak(), kind.clone()));
        let job = counts(columns, "t", 1 << 20);

        let table = origin.read(&ReadOptions::default().deferring()).unwrap();
        let sketch = |table: &Table| {
            encode(&TableSketch::of_table(table, &[1; 16], &[RowSelection::of(&job)]))
        };
        assert!(sketch(&table) == sketch(&origin.read(&ReadOptions::default()).unwrap()));
        let read = TableRead::new(&table, &job).unwrap().rows;
        assert!((0..30).all(|column| table.decode_apart(column).is_some()));
        assert!(read.numbers.iter().flatten().all(|piece| matches!(piece, Piece::Disk { .. })));
        assert_eq!((read.rows(), read.count()), (140_000, 93_334));
        let sample = read.sample().unwrap();
        let every_second = (0..rows).step_by(2);
        let expected =
            every_second.clone().flat_map(|row| (0..30).map(move |at| value(row, at) / 8.0));
        assert!(sample.numeric.iter().copied().eq(expected));
        assert!(
            sample
                .labels
                .iter()
                .copied()
                .eq(every_second.map(|row| [0, 1, NOT_COUNTED][row as usize % 3]))
        );
    }
}

/// Returns every row of `table` as a job of `workload` reads it. Rows without a label do not [count](Dataset::is_counted).
///
/// # Errors
/// [`LearnError::Data`] when a column is absent, [`LearnError::State`] when the job takes no table.
pub fn read_all_rows(table: &Table, workload: &Workload) -> Result<Dataset, LearnError> {
    TableRead::new(table, workload)?.rows.gather(1)
}
