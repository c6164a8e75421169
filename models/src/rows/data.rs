//! Rows as a schema sees them.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

use quorate_protocols::workload::{
    Column, ColumnKind, ColumnRole, Missing, Quantity, Schema, Workload,
};

use super::role_column::read_role;
use crate::error::LearnError;
use crate::remark::{Remark, RemarkExtent, RemarkKind};
use crate::table::{
    Cell, CellValue, ColumnNumbers, Dates, DerivedTimes, LevelIndex, Table, canonical, is_missing,
    range,
};

/// Steps from -1 to 0 of a target that is a number.
const REAL_STEPS: f64 = (1u32 << 20) as f64;

/// Rows of a [batch](Dataset::batches).
const BATCH: usize = 4096;

/// The label of a row that does not count. Learners spend as much time on it as on any other, and it changes no result:
/// other parties see how long a contribution takes.
pub const NOT_COUNTED: u32 = u32::MAX;

/// The u in [-1, 1] that a label stands for, where the target is a number.
#[must_use]
pub fn real_value(label: u32) -> f64 {
    f64::from(label) / REAL_STEPS - 1.0
}

/// Rows as a schema sees them.
#[derive(Clone, PartialEq)]
pub struct Dataset {
    /// Rows n.
    pub rows: usize,
    /// n x numeric columns, row by row: u in [-1, 1]. Of rows [to be scored](Dataset::to_score) NaN, where one is missing
    /// that no row lacked in the training: models take it as the mean, and trees send it the way of most rows.
    pub numeric: Vec<f64>,
    /// n x categories, row by row: the level, or the number of levels for "other".
    pub levels: Vec<u32>,
    /// n class numbers; of a target that is a number what [`real_value`] reads; [`NOT_COUNTED`] for a row that does not count.
    pub labels: Vec<u32>,
}

/// What of a column's values a schema has no place for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UnusableValues {
    /// The column.
    pub column: String,
    /// Rows.
    pub rows: usize,
    /// Numbers beyond the declared range, which count as its ends.
    pub clipped: usize,
    /// Texts that are none of the levels, which count as "other".
    pub unknown: usize,
    /// Values that are missing or cannot be read.
    pub missing: usize,
    /// Line and text of the first value that was clipped, unknown or not readable.
    pub example: Option<(u64, String)>,
}

impl UnusableValues {
    /// Share of the rows whose value was clipped or unknown.
    #[must_use]
    pub fn share(&self) -> f64 {
        (self.clipped + self.unknown) as f64 / self.rows.max(1) as f64
    }

    /// Returns the warning about these values.
    #[must_use]
    pub fn to_remark(&self) -> Remark {
        let Self { rows, clipped, unknown, missing, .. } = *self;
        let kind = match (unknown, missing) {
            (0, 0) => RemarkKind::ClippedValues,
            (_, 0) => RemarkKind::UnknownValues,
            _ => RemarkKind::MissingValues,
        };
        let extent = Some(RemarkExtent::Values { rows, clipped, unknown, missing });
        Remark { extent, ..Remark::warning(self.to_string()).about(kind, &self.column) }
    }
}

/// Rows are a party's own: what was lost is said without them, but for the one example.
impl fmt::Display for UnusableValues {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { column, rows, clipped, unknown, missing, example } = self;
        write!(f, "column {column}: ")?;
        let mut parts = Vec::new();
        if *clipped > 0 {
            parts.push(format!(
                "{clipped} of {rows} values are beyond the job's range and are clipped to it"
            ));
        }
        if *unknown > 0 {
            parts.push(format!(
                "{unknown} of {rows} values are not among the job's levels and count as \"other\""
            ));
        }
        if *missing > 0 {
            let what = match example {
                Some(_) if clipped + unknown == 0 => "are missing or cannot be read",
                _ => "are missing",
            };
            parts.push(format!("{missing} of {rows} values {what}"));
        }
        f.write_str(&parts.join("; "))?;
        match example {
            Some((line, text)) => write!(f, " (the first: {text:?}, line {line})"),
            None => Ok(()),
        }
    }
}

/// Reads one column as its kind asks.
pub(crate) struct ColumnReader<'a> {
    table: &'a Table,
    position: usize,
    kind: ColumnReading<'a>,
    /// What a missing value gives.
    gap: CellReading,
    loss: UnusableValues,
    /// What the last row has added to the loss.
    last: Lost,
    fills: Fills,
    /// The cells that could not be read, and count as missing.
    unreadable_cells: usize,
}

/// Rows to be scored, and what the model has no place for.
pub(crate) struct ReadRows {
    pub(crate) data: Dataset,
    pub(crate) losses: Vec<UnusableValues>,
    /// The number of unreadable cells in each column that has any.
    pub(crate) unreadable: BTreeMap<String, usize>,
}

/// Which cells are read as a gap though the column has none.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Fills {
    None,
    /// Missing ones.
    Missing,
    /// Those, too, that cannot be read.
    Unreadable,
}

/// What a value loses.
#[derive(Clone, Copy, PartialEq)]
enum Lost {
    Nothing,
    Clipped,
    Unknown,
    Missing,
}

/// What a cell gives a model: u of a number, and a level.
type CellReading = (Option<f64>, Option<u32>);

enum ColumnReading<'a> {
    Number {
        numbers: ColumnNumbers<'a>,
        range: ValueScale,
        missing: Missing,
    },
    Days {
        dates: Dates<'a>,
        range: ValueScale,
        missing: Missing,
    },
    /// The hour or the weekday of a timestamp.
    Derived {
        times: DerivedTimes<'a>,
        range: ValueScale,
        missing: Missing,
    },
    /// With `numbers` if levels are ranges of them.
    Levels {
        levels: LevelIndex,
        other: u32,
        numbers: Option<ColumnNumbers<'a>>,
    },
    Weekday(Dates<'a>),
    Month {
        dates: Dates<'a>,
        levels: LevelIndex,
        other: u32,
    },
    /// The value of each row, or none if the column is not read.
    Role(Vec<f64>),
}

/// What a missing number gives.
const fn gap(missing: Missing) -> CellReading {
    match missing {
        Missing::Refused => (Some(f64::NAN), None),
        Missing::Centre => (Some(0.0), None),
        Missing::Marked => (Some(0.0), Some(0)),
    }
}

/// The level of a weekday that is not known.
const NO_DAY: u32 = 7;

#[derive(Clone, Copy)]
struct ValueScale {
    offset: f64,
    scale: f64,
}

impl ValueScale {
    fn new(offset: f64, scale_log2: i16) -> Self {
        Self { offset, scale: 2f64.powi(i32::from(scale_log2)) }
    }
}

/// Returns the range of a column that is derived from a timestamp, and its rule for missing values.
fn derived_range(column: &Column) -> Result<(ValueScale, Missing), LearnError> {
    match &column.kind {
        ColumnKind::Numeric { offset, scale_log2 } => {
            Ok((ValueScale::new(*offset, *scale_log2), Missing::Refused))
        }
        ColumnKind::Measure { of: Quantity::Number, offset, scale_log2, missing } => {
            Ok((ValueScale::new(*offset, *scale_log2), *missing))
        }
        _ => Err(LearnError::Data(format!(
            "the table has no column {:?}, and only numeric columns are derived from timestamps; add the column to \
             the table",
            column.name
        ))),
    }
}

impl<'a> ColumnReader<'a> {
    pub(crate) fn new(table: &'a Table, column: &Column) -> Result<Self, LearnError> {
        let (position, part) = table.locate(&column.name)?;
        if let Some(part) = part.filter(|_| column.role().is_none()) {
            let (range, missing) = derived_range(column)?;
            let times = DerivedTimes::new(table, position, part)?;
            let kind = ColumnReading::Derived { times, range, missing };
            return Ok(Self::with_reading(table, position, column, kind));
        }
        let kind = match &column.kind {
            ColumnKind::Numeric { offset, scale_log2 } => ColumnReading::Number {
                numbers: table.numbers(position)?,
                range: ValueScale::new(*offset, *scale_log2),
                missing: Missing::Refused,
            },
            ColumnKind::Measure { of, offset, scale_log2, missing } => {
                let (range, missing) = (ValueScale::new(*offset, *scale_log2), *missing);
                match of {
                    Quantity::Number => {
                        ColumnReading::Number { numbers: table.numbers(position)?, range, missing }
                    }
                    Quantity::Days => {
                        ColumnReading::Days { dates: table.dates(position)?, range, missing }
                    }
                }
            }
            ColumnKind::Category { levels } | ColumnKind::Codes { levels } => {
                let other = u32::try_from(levels.len()).unwrap_or(u32::MAX);
                let has_ranges = levels.iter().any(|level| range(level).is_some());
                let numbers = has_ranges.then(|| table.numbers(position).ok()).flatten();
                ColumnReading::Levels { levels: LevelIndex::of_kind(&column.kind), other, numbers }
            }
            ColumnKind::Role(role) => ColumnReading::Role(read_role(table, &column.name, role)?),
            ColumnKind::Weekday => ColumnReading::Weekday(table.dates(position)?),
            ColumnKind::Month { levels } => ColumnReading::Month {
                dates: table.dates(position)?,
                levels: LevelIndex::new(levels),
                other: u32::try_from(levels.len()).unwrap_or(u32::MAX),
            },
        };
        Ok(Self::with_reading(table, position, column, kind))
    }

    /// As [`ColumnReader::new`], but reads a role only if it `is_wanted` and the table has its column.
    pub(super) fn with_optional_role(
        table: &'a Table,
        column: &Column,
        is_wanted: bool,
    ) -> Result<Self, LearnError> {
        if column.role().is_none() || (is_wanted && table.source_position(&column.name).is_ok()) {
            return Self::new(table, column);
        }
        Ok(Self::with_reading(table, 0, column, ColumnReading::Role(Vec::new())))
    }

    fn with_reading(
        table: &'a Table,
        position: usize,
        column: &Column,
        kind: ColumnReading<'a>,
    ) -> Self {
        let loss = UnusableValues { column: column.name.clone(), ..UnusableValues::default() };
        let gap = nothing(&column.kind);
        Self {
            table,
            position,
            kind,
            gap,
            loss,
            last: Lost::Nothing,
            fills: Fills::None,
            unreadable_cells: 0,
        }
    }

    /// One that reads a missing number where the column has none.
    pub(crate) fn filling(self) -> Self {
        Self { fills: Fills::Missing, ..self }
    }

    /// One that reads every cell.
    pub(super) fn reading_all(self) -> Self {
        Self { fills: Fills::Unreadable, ..self }
    }

    /// What a row gives a model: u of a number, and a level.
    pub(crate) fn read(&mut self, row: usize) -> Result<CellReading, LearnError> {
        self.value(row).ok_or_else(|| self.fault(row))
    }

    /// As [`ColumnReader::read`], without the time that it takes to say why a cell cannot be read.
    pub(super) fn value(&mut self, row: usize) -> Option<CellReading> {
        let read = self.readable(row);
        if read.is_none() && self.fills == Fills::Unreadable {
            return Some(self.unreadable(row));
        }
        read
    }

    /// Returns the u of consecutive rows with these labels, and NaN for a missing one, if their cells need no parsing. Only rows
    /// that count add to the loss.
    pub(super) fn read_plain(&mut self, first: usize, labels: &[u32]) -> Option<Vec<f64>> {
        let (ColumnReading::Number { range, .. }, Fills::Unreadable) = (&self.kind, self.fills)
        else {
            return None;
        };
        let (values, unit) = self.table.find_plain(self.position, first..first + labels.len())?;
        let scale = |value: &f64| (value * unit - range.offset) / range.scale;
        let mut scaled: Vec<f64> = values.iter().map(scale).collect();
        let is_clipped = |(u, label): (&f64, &u32)| (u.abs() > 1.0) & (*label != NOT_COUNTED);
        for row @ (u, label) in scaled.iter().zip(labels) {
            self.loss.rows += usize::from(*label != NOT_COUNTED);
            self.loss.clipped += usize::from(is_clipped(row));
            self.loss.missing += usize::from(u.is_nan() & (*label != NOT_COUNTED));
        }
        if self.loss.clipped > 0 && self.loss.example.is_none() {
            let describe = |row: usize| {
                (self.table.line(first + row), canonical(&(values[row] * unit).to_string()))
            };
            self.loss.example = scaled.iter().zip(labels).position(is_clipped).map(describe);
        }
        scaled.iter_mut().for_each(|u| *u = u.clamp(-1.0, 1.0));
        Some(scaled)
    }

    /// What a cell gives that can be read.
    fn readable(&mut self, row: usize) -> Option<CellReading> {
        self.loss.rows += 1;
        self.last = Lost::Nothing;
        let (value, range, missing) = match &self.kind {
            ColumnReading::Number { numbers, range, missing } => {
                let value = match numbers.get(row).or_truth() {
                    CellValue::Number(value) => Some(value),
                    CellValue::Missing
                        if self.fills > Fills::None || *missing != Missing::Refused =>
                    {
                        None
                    }
                    _ => return None,
                };
                (value, *range, *missing)
            }
            ColumnReading::Days { dates, range, missing } => {
                let day = dates.day(row).ok()?;
                if day.is_none() && *missing == Missing::Refused && self.fills == Fills::None {
                    return None;
                }
                let days = |date: chrono::NaiveDate| {
                    date.signed_duration_since(chrono::DateTime::UNIX_EPOCH.date_naive()).num_days()
                        as f64
                };
                (day.map(days), *range, *missing)
            }
            ColumnReading::Derived { times, range, missing } => {
                let value = times.get(row).ok()?;
                if value.is_none() && *missing == Missing::Refused && self.fills == Fills::None {
                    return None;
                }
                (value, *range, *missing)
            }
            ColumnReading::Levels { levels, other, numbers } => {
                let (cell, level) = match numbers.map(|numbers| numbers.get(row)) {
                    Some(CellValue::Number(value)) => {
                        (Cell::Number(value), levels.find(Cell::Number(value)))
                    }
                    _ => (
                        self.table.cell(row, self.position),
                        levels.find_in(self.table, row, self.position),
                    ),
                };
                if level.is_some() {
                    return Some((None, level));
                }
                let (other, is_first) = (*other, self.loss.example.is_none());
                match cell {
                    Cell::Text(text) if !is_missing(text) => {
                        self.lose(Lost::Unknown, row, is_first.then(|| text.to_owned()));
                    }
                    Cell::Number(_) => {
                        let text = is_first.then(|| self.table.spell(row, self.position));
                        self.lose(Lost::Unknown, row, text);
                    }
                    _ => self.lose(Lost::Missing, row, None),
                }
                return Some((None, Some(other)));
            }
            ColumnReading::Role(values) => {
                return Some(values.get(row).map_or(self.gap, |value| (Some(*value), None)));
            }
            ColumnReading::Weekday(dates) => {
                let day = dates.day(row).ok()?;
                let day = day.map(|day| chrono::Datelike::weekday(&day));
                if day.is_none() {
                    self.lose(Lost::Missing, row, None);
                }
                return Some((None, Some(day.map_or(NO_DAY, |day| day.num_days_from_monday()))));
            }
            ColumnReading::Month { dates, levels, other } => {
                // Of a date, or written like a level.
                let found = levels.find(self.table.cell(row, self.position)).or_else(|| {
                    let date = dates.day(row).ok().flatten()?;
                    levels.find(Cell::Text(&date.format("%Y-%m").to_string()))
                });
                let level = found.unwrap_or(*other);
                if found.is_none() {
                    self.lose(Lost::Unknown, row, None);
                }
                return Some((None, Some(level)));
            }
        };
        let mark = (missing == Missing::Marked).then_some(u32::from(value.is_some()));
        let Some(value) = value else {
            self.lose(Lost::Missing, row, None);
            return Some(gap(missing));
        };
        let u = (value - range.offset) / range.scale;
        if u.abs() > 1.0 {
            let text = self.loss.example.is_none().then(|| canonical(&value.to_string()));
            self.lose(Lost::Clipped, row, text);
        }
        Some((Some(u.clamp(-1.0, 1.0)), mark))
    }

    /// What a cell gives that cannot be read.
    fn unreadable(&mut self, row: usize) -> CellReading {
        let text = match self.table.cell(row, self.position) {
            Cell::Text(text) => Some(text.to_owned()),
            _ => None,
        };
        self.lose(Lost::Missing, row, text);
        self.unreadable_cells += 1;
        self.gap
    }

    /// Why the cell of a row cannot be read.
    pub(super) fn fault(&self, row: usize) -> LearnError {
        let found = match &self.kind {
            ColumnReading::Number { numbers, .. } => numbers.must(row).err(),
            ColumnReading::Days { dates, .. }
            | ColumnReading::Weekday(dates)
            | ColumnReading::Month { dates, .. } => dates.get(row).err(),
            ColumnReading::Derived { times, .. } => times.get(row).err().or_else(|| {
                let what = "has no time of day; fill it in or drop the row";
                Some(self.table.at(row, self.position, what))
            }),
            ColumnReading::Levels { .. } | ColumnReading::Role(_) => None,
        };
        let missing = "is not a date; fill it in or drop the row";
        found.unwrap_or_else(|| self.table.at(row, self.position, missing))
    }

    /// Notes that the value of a row is lost, and its text if it is the first.
    fn lose(&mut self, lost: Lost, row: usize, text: Option<String>) {
        self.last = lost;
        *self.count_of(lost) += 1;
        if let (Some(text), None) = (text, &self.loss.example) {
            self.loss.example = Some((self.table.line(row), text));
        }
    }

    fn count_of(&mut self, lost: Lost) -> &mut usize {
        match lost {
            Lost::Clipped => &mut self.loss.clipped,
            Lost::Unknown => &mut self.loss.unknown,
            Lost::Missing | Lost::Nothing => &mut self.loss.missing,
        }
    }

    /// Takes back what the last row has added to the loss, since the row does not count.
    pub(super) fn forget(&mut self, row: usize) {
        self.loss.rows -= 1;
        if self.last != Lost::Nothing {
            *self.count_of(self.last) -= 1;
        }
        let line = self.table.line(row);
        self.loss.example.take_if(|(of, _)| *of == line);
    }

    /// What was lost of the rows read so far, if anything.
    pub(crate) fn loss(self) -> Option<UnusableValues> {
        (self.loss.clipped + self.loss.unknown + self.loss.missing > 0).then_some(self.loss)
    }
}

impl Dataset {
    /// The given rows of `table`, in that order.
    ///
    /// # Errors
    /// [`LearnError::Data`] naming line and column when a column is absent, a number is missing, or
    /// the target is none of the classes.
    pub fn new(table: &Table, schema: &Schema, rows: &[usize]) -> Result<Self, LearnError> {
        Ok(Self::with_losses(table, schema, rows)?.0)
    }

    /// As [`Dataset::new`], with what the schema has no place for, column by column.
    ///
    /// # Errors
    /// As [`Dataset::new`].
    pub fn with_losses(
        table: &Table,
        schema: &Schema,
        rows: &[usize],
    ) -> Result<(Self, Vec<UnusableValues>), LearnError> {
        Self::labelled(table, schema, rows, false)
    }

    fn labelled(
        table: &Table,
        schema: &Schema,
        rows: &[usize],
        fills: bool,
    ) -> Result<(Self, Vec<UnusableValues>), LearnError> {
        if !schema.has_target() {
            return Self::read(table, schema, rows, (fills, true));
        }
        let target = table.position(&schema.target)?;
        let (mut data, losses) = Self::read(table, schema, rows, (fills, true))?;
        let classes = LevelIndex::new(&schema.classes);
        let label = |row: &usize| {
            let found = classes.find(table.cell(*row, target));
            found.ok_or_else(|| no_class(table, target, schema, *row))
        };
        data.labels = rows.iter().map(label).collect::<Result<_, _>>()?;
        let bad_weight = data.reject_bad_weights((table, rows.iter().copied()), schema);
        bad_weight.map_or(Ok((data, losses)), Err)
    }

    /// As [`Dataset::with_losses`], for a job whose target may be a number.
    ///
    /// # Errors
    /// As [`Dataset::new`], and [`LearnError::State`] when the job takes no table.
    pub fn of_job(
        table: &Table,
        workload: &Workload,
        rows: &[usize],
    ) -> Result<(Self, Vec<UnusableValues>), LearnError> {
        let schema = workload.schema().ok_or(LearnError::State)?;
        let fills = workload.fills_gaps();
        let Some(target) = workload.real_target() else {
            return Self::labelled(table, schema, rows, fills);
        };
        let (mut data, mut losses) = Self::read(table, schema, rows, (fills, true))?;
        let kind = ColumnKind::Numeric { offset: target.offset, scale_log2: target.scale_log2 };
        let column = Column { name: schema.target.clone(), kind };
        let mut reader = ColumnReader::new(table, &column)?;
        for (label, row) in data.labels.iter_mut().zip(rows) {
            *label = real_label(reader.read(*row)?.0.unwrap_or(0.0));
        }
        losses.extend(reader.loss());
        let bad_weight = data.reject_bad_weights((table, rows.iter().copied()), schema);
        bad_weight.map_or(Ok((data, losses)), Err)
    }

    /// No rows, with room for so many.
    fn with_room(schema: &Schema, rows: usize) -> Self {
        let numbers = usize::try_from(schema.numeric_columns()).unwrap_or(0);
        Self {
            rows,
            numeric: Vec::with_capacity(rows * numbers),
            levels: Vec::with_capacity(rows * (schema.parts().count() - numbers)),
            labels: Vec::with_capacity(rows),
        }
    }

    /// The rows without a target, to be scored: all labels are 0.
    ///
    /// # Errors
    /// As [`Dataset::new`].
    pub fn unlabelled(
        table: &Table,
        schema: &Schema,
        rows: &[usize],
    ) -> Result<(Self, Vec<UnusableValues>), LearnError> {
        Self::read(table, schema, rows, (false, false))
    }

    /// As [`Dataset::unlabelled`], for a model that is trained already: a number may be missing in any column.
    ///
    /// # Errors
    /// [`LearnError::Data`] when a column is absent, or has a text where numbers stand.
    pub fn to_score(
        table: &Table,
        schema: &Schema,
        rows: &[usize],
    ) -> Result<(Self, Vec<UnusableValues>), LearnError> {
        Self::read(table, schema, rows, (true, false))
    }

    fn read(
        table: &Table,
        schema: &Schema,
        rows: &[usize],
        (fills, reads_roles): (bool, bool),
    ) -> Result<(Self, Vec<UnusableValues>), LearnError> {
        let reader = |column| {
            let reader = ColumnReader::with_optional_role(table, column, reads_roles)?;
            Ok(if fills { reader.filling() } else { reader })
        };
        let columns = schema.columns.iter().map(reader).collect::<Result<_, LearnError>>()?;
        let read = Self::read_columns(columns, schema, rows)?;
        Ok((read.data, read.losses))
    }

    /// As [`Dataset::to_score`] for all rows, but an unreadable cell of the `lenient` columns counts as missing.
    pub(crate) fn to_score_leniently(
        table: &Table,
        schema: &Schema,
        lenient: &[&str],
    ) -> Result<ReadRows, LearnError> {
        let mut columns = Vec::new();
        for column in &schema.columns {
            let reader = ColumnReader::with_optional_role(table, column, false)?;
            let is_lenient = lenient.contains(&column.name.as_str());
            columns.push(if is_lenient { reader.reading_all() } else { reader.filling() });
        }
        Self::read_columns(columns, schema, &Vec::from_iter(0..table.rows()))
    }

    fn read_columns(
        mut columns: Vec<ColumnReader<'_>>,
        schema: &Schema,
        rows: &[usize],
    ) -> Result<ReadRows, LearnError> {
        let mut out = Self { labels: vec![0; rows.len()], ..Self::with_room(schema, rows.len()) };
        for &row in rows {
            for column in &mut columns {
                let (number, level) = column.read(row)?;
                out.numeric.extend(number);
                out.levels.extend(level);
            }
        }
        let broken = columns.iter().filter(|reader| reader.unreadable_cells > 0);
        let unreadable =
            broken.map(|reader| (reader.loss.column.clone(), reader.unreadable_cells)).collect();
        let losses = columns.into_iter().filter_map(ColumnReader::loss).collect();
        Ok(ReadRows { data: out, losses, unreadable })
    }

    /// Returns whether a row counts.
    #[must_use]
    pub fn is_counted(&self, row: usize) -> bool {
        self.labels.get(row).is_some_and(|label| *label != NOT_COUNTED)
    }

    /// Replaces `content` with the bytes of a row's values and label, and returns them for hashing.
    ///
    /// # Panics
    /// If there is no such row.
    pub fn encode_row<'a>(&self, row: usize, content: &'a mut Vec<u8>) -> &'a [u8] {
        let (numbers, levels) = (self.numeric.len() / self.rows, self.levels.len() / self.rows);
        content.clear();
        let own = &self.numeric[row * numbers..][..numbers];
        own.iter().for_each(|number| content.extend(number.to_le_bytes()));
        let own = &self.levels[row * levels..][..levels];
        own.iter().for_each(|level| content.extend(level.to_le_bytes()));
        content.extend(self.labels[row].to_le_bytes());
        content
    }

    /// Returns the number of rows that count.
    #[must_use]
    pub fn count(&self) -> usize {
        self.labels.iter().filter(|label| **label != NOT_COUNTED).count()
    }

    /// Returns the rows that count.
    #[must_use]
    pub fn counted(&self) -> Cow<'_, Self> {
        if self.count() == self.rows {
            return Cow::Borrowed(self);
        }
        let rows: Vec<usize> = (0..self.rows).filter(|row| self.is_counted(*row)).collect();
        Cow::Owned(self.select(&rows))
    }

    /// Returns the rows that do not count, at most `most`, as if they did: with so many classes in turn. Learners that cannot
    /// mix them with others spend their time on them apart.
    pub(crate) fn idle(&self, most: usize, classes: usize) -> Self {
        let rows = (0..self.rows).filter(|row| !self.is_counted(*row)).take(most);
        let mut idle = self.select(&rows.collect::<Vec<_>>());
        let in_turn = (0..classes.max(1)).cycle().map(|class| u32::try_from(class).unwrap_or(0));
        idle.labels = in_turn.take(idle.rows).collect();
        idle
    }

    /// The label of each row and what the row adds to a count: 1, or 0 if it does not count.
    pub(crate) fn weighted_labels(&self) -> impl Iterator<Item = (u32, i64)> + '_ {
        weigh_once(&self.labels)
    }

    /// The rows, some thousand at a time: what a model says of a row may take much more room than the row.
    pub(crate) fn batches(&self) -> impl Iterator<Item = Self> {
        let starts = (0..self.rows).step_by(BATCH);
        starts.map(|first| self.select(&(first..self.rows.min(first + BATCH)).collect::<Vec<_>>()))
    }

    /// The rows with their first numbers and levels only.
    pub(crate) fn first_columns(&self, numbers: usize, levels: usize) -> Self {
        let first = |count: usize| (0..count).collect::<Vec<_>>();
        self.with_columns(&first(numbers), &first(levels))
    }

    /// Returns the rows with the numbers and levels at these places only.
    pub(crate) fn with_columns(&self, numbers: &[usize], levels: &[usize]) -> Self {
        fn chosen<T: Copy>(values: &[T], rows: usize, places: &[usize]) -> Vec<T> {
            let all = (values.len() / rows.max(1)).max(1);
            let of_row =
                |row| places.iter().filter_map(move |place| <[T]>::get(row, *place).copied());
            values.chunks(all).flat_map(of_row).collect()
        }
        Self {
            rows: self.rows,
            numeric: chosen(&self.numeric, self.rows, numbers),
            levels: chosen(&self.levels, self.rows, levels),
            labels: self.labels.clone(),
        }
    }

    /// No rows.
    #[must_use]
    pub const fn empty() -> Self {
        Self { rows: 0, numeric: Vec::new(), levels: Vec::new(), labels: Vec::new() }
    }

    /// Some of these rows, by their numbers, which must be below `rows`.
    #[must_use]
    pub fn select(&self, rows: &[usize]) -> Self {
        let all = self.rows.max(1);
        let (numbers, levels) = (self.numeric.len() / all, self.levels.len() / all);
        let numeric: Vec<_> =
            rows.iter().map(|row| &self.numeric[row * numbers..][..numbers]).collect();
        let level: Vec<_> = rows.iter().map(|row| &self.levels[row * levels..][..levels]).collect();
        let labels = rows.iter().map(|row| self.labels[*row]).collect();
        Self { rows: rows.len(), numeric: numeric.concat(), levels: level.concat(), labels }
    }
}

/// As [`Dataset::weighted_labels`].
pub(crate) fn weigh_once(labels: &[u32]) -> impl Iterator<Item = (u32, i64)> + '_ {
    labels.iter().map(|label| match *label {
        NOT_COUNTED => (0, 0),
        label => (label, 1),
    })
}

/// The label of a target that is u.
pub(crate) fn real_label(u: f64) -> u32 {
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "from 0 to 2^21")]
    let step = ((u + 1.0) * REAL_STEPS).round_ties_even() as u32;
    step
}

/// What stands for a cell of a column that cannot be read.
pub(super) fn nothing(kind: &ColumnKind) -> CellReading {
    match kind {
        ColumnKind::Numeric { .. } => gap(Missing::Refused),
        ColumnKind::Measure { missing, .. } => gap(*missing),
        ColumnKind::Role(ColumnRole::Weight(_)) => (Some(1.0), None),
        ColumnKind::Role(role) => (role.has_values().then_some(f64::NAN), None),
        ColumnKind::Weekday => (None, Some(NO_DAY)),
        ColumnKind::Category { levels }
        | ColumnKind::Codes { levels }
        | ColumnKind::Month { levels } => {
            (None, Some(u32::try_from(levels.len()).unwrap_or(u32::MAX)))
        }
    }
}

pub(super) fn no_class(table: &Table, target: usize, schema: &Schema, row: usize) -> LearnError {
    let what = format!(
        "is not a class of the target; the classes are {}",
        crate::table::list_names(&schema.classes)
    );
    table.at(row, target, &what)
}

/// Rows are a party's own: logs see their number only.
impl fmt::Debug for Dataset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Dataset").field("rows", &self.rows).finish_non_exhaustive()
    }
}
