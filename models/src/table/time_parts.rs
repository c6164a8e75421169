//! Derives the numeric columns `COLUMN.hour` and `COLUMN.weekday` from timestamps, and `COLUMN.seconds` from durations.
//!
//! A time with a zone or an offset is converted to UTC first, so the same moment always gives the same numbers. A time
//! without a zone is used as written. A column that the table has under such a name takes precedence.
//!
//! A time without a date gives only its hour, as written. A date without a time has a missing hour, but 00:00 is always hour 0. Derived columns cannot be categorical, and
//! `--ignore COLUMN` leaves both out. The kinds `measure` and `weekday` use a date as written, without conversion to UTC.

use std::collections::BTreeMap;

use chrono::{Datelike as _, Timelike as _};
use quorate_protocols::workload::{Column, ColumnKind, Missing, Quantity};

use super::cell_type::is_gap;
use super::clock_durations::read_duration;
use super::column::CellStore;
use super::{
    Cell, Dates, OwnColumns, SECONDS_SUFFIX, Stamp, Table, TableColumn, are_mostly_dates, dates,
    is_missing,
};
use crate::error::LearnError;

/// The cell that is stored for an unreadable timestamp. It is neither a number nor a missing value.
const UNREADABLE: &str = "unreadable timestamp";

/// A number that is derived from a timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TimePart {
    /// The hour, from 0 to 23.
    Hour,
    /// The day of the week, from 0 for Monday to 6.
    Weekday,
    /// The length of a duration such as `3:29` or `1:03:29`.
    Seconds,
}

impl TimePart {
    pub(crate) const OF_TIMESTAMPS: [Self; 2] = [Self::Hour, Self::Weekday];
    pub(crate) const ALL: [Self; 3] = [Self::Hour, Self::Weekday, Self::Seconds];

    const fn suffix(self) -> &'static str {
        match self {
            Self::Hour => ".hour",
            Self::Weekday => ".weekday",
            Self::Seconds => SECONDS_SUFFIX,
        }
    }

    /// Returns the offset and `scale_log2`. They are fixed, so they reveal nothing about a table.
    const fn range(self) -> (f64, i16) {
        match self {
            Self::Hour => (12.0, 4),
            Self::Weekday => (3.0, 2),
            // Inference takes this range from the data instead.
            Self::Seconds => (0.0, 0),
        }
    }

    /// Returns the name of this part of the column `source`.
    pub(crate) fn name(self, source: &str) -> String {
        format!("{source}{}", self.suffix())
    }

    /// Splits a name such as `booked.hour` into the source column and the part.
    pub(crate) fn split(name: &str) -> Option<(&str, Self)> {
        Self::ALL.into_iter().find_map(|part| {
            let source = name.strip_suffix(part.suffix())?;
            (!source.is_empty()).then_some((source, part))
        })
    }

    /// Splits the name of a column that inference has derived. Inference gives no other column the same range.
    pub(crate) fn split_inferred(column: &Column) -> Option<(&str, Self)> {
        Self::split(&column.name).filter(|(_, part)| part.is_inferred_kind(&column.kind))
    }

    /// Checks whether inference gives this part such a kind.
    pub(crate) fn is_inferred_kind(self, kind: &ColumnKind) -> bool {
        self == Self::Seconds || *kind == self.kind(false) || *kind == self.kind(true)
    }

    /// Returns the kind of this part in an inferred schema.
    pub(crate) fn kind(self, has_gaps: bool) -> ColumnKind {
        let (offset, scale_log2) = self.range();
        if !has_gaps {
            return ColumnKind::Numeric { offset, scale_log2 };
        }
        ColumnKind::Measure { of: Quantity::Number, offset, scale_log2, missing: Missing::Marked }
    }

    /// Returns this part of a timestamp. A date without a time has no hour.
    pub(crate) fn extract(self, stamp: Stamp) -> Option<f64> {
        match self {
            Self::Hour => stamp.time.map(|time| f64::from(time.hour())),
            Self::Weekday => Some(f64::from(stamp.date.weekday().num_days_from_monday())),
            Self::Seconds => None,
        }
    }

    /// Explains how to compute the input `name` of an exported model, if it is a derived column.
    /// `zone` is the declared one of its local times.
    pub(crate) fn describe_input(name: &str, zone: Option<&str>) -> Option<String> {
        let (source, part) = Self::split(name)?;
        let what = match part {
            Self::Hour => "the hour (0 to 23)",
            Self::Weekday => "the weekday (0 for Monday to 6)",
            Self::Seconds => {
                return Some(format!(
                    "unless your table has this column, compute it as the seconds of {source:?}"
                ));
            }
        };
        let clock = match zone {
            Some(zone) => format!("in UTC, and take a time without a zone to be in {zone}"),
            None => "in UTC if the time has a zone".to_owned(),
        };
        Some(format!(
            "unless your table has this column, compute it as {what} of {source:?}, {clock}"
        ))
    }
}

/// The values of a derived column.
#[derive(Clone, Copy)]
pub(crate) struct DerivedTimes<'a> {
    dates: Dates<'a>,
    part: TimePart,
}

impl<'a> DerivedTimes<'a> {
    pub(crate) fn new(table: &'a Table, source: usize, part: TimePart) -> Result<Self, LearnError> {
        Ok(Self { dates: table.dates(source)?, part })
    }

    /// Returns the value in a row, or `None` if it is missing.
    pub(crate) fn get(&self, row: usize) -> Result<Option<f64>, LearnError> {
        let Dates { table, position, .. } = self.dates;
        if self.part == TimePart::Seconds {
            let text = table.spell(row, position);
            let fault =
                || table.at(row, position, "is not a duration such as 3:29 or 1:03:29; correct it");
            return if is_gap(&text) {
                Ok(None)
            } else {
                read_duration(&text).map(Some).ok_or_else(fault)
            };
        }
        if let Cell::Text(text) = table.cell(row, position)
            && let Some(time) = dates::read_time_of_day(text)
        {
            return Ok((self.part == TimePart::Hour).then(|| time.hour().into()));
        }
        Ok(self.dates.get(row)?.and_then(|stamp| self.part.extract(stamp)))
    }
}

impl Table {
    /// Returns the position of the column that a job's column is read from. That is the column `name`, or the column
    /// `COLUMN` if the table lacks `COLUMN.hour` or `COLUMN.weekday`.
    ///
    /// # Errors
    /// [`LearnError::Data`] listing the table's columns.
    pub fn source_position(&self, name: &str) -> Result<usize, LearnError> {
        Ok(self.locate(name)?.0)
    }

    /// Returns the [source position](Table::source_position) of a job's column, and the part if the column is derived.
    pub(crate) fn locate(&self, name: &str) -> Result<(usize, Option<TimePart>), LearnError> {
        match (self.position(name), TimePart::split(name)) {
            (Err(_), Some((source, part))) => Ok((self.position(source)?, Some(part))),
            (found, _) => Ok((found?, None)),
        }
    }

    /// Stores the derived columns among a job's `columns` in the table, so that a copy holds the values that the job used.
    pub fn add_derived_columns(&mut self, columns: &[Column]) {
        for Column { name, kind } in columns {
            let is_numeric = matches!(
                kind,
                ColumnKind::Numeric { .. } | ColumnKind::Measure { of: Quantity::Number, .. }
            );
            if is_numeric
                && let Ok((source, Some(part))) = self.locate(name)
                && let Some(column) = self.derive_column(source, part)
            {
                self.columns.push(column);
                self.header.push(name.clone());
                self.forget_columns();
            }
        }
    }

    /// Adds an empty column for each inferred hour or weekday whose timestamp the table lacks, and returns a warning for each.
    ///
    /// Inference adds these columns unasked, so their absence counts like any other gaps.
    pub(crate) fn fill_absent_times(&mut self, columns: &[Column]) -> Vec<String> {
        let mut warnings = Vec::new();
        for column in columns {
            let Some((source, part)) = TimePart::split_inferred(column) else { continue };
            if part == TimePart::Seconds || self.locate(&column.name).is_ok() {
                continue;
            }
            let mut store = CellStore::new(false);
            (0..self.rows).for_each(|_| store.push_cell(Cell::Empty));
            self.columns.push(TableColumn::new(store));
            self.header.push(column.name.clone());
            self.forget_columns();
            warnings.push(format!(
                "the table has no column {source:?}, so {} counts as missing and the scores are less accurate; add \
                 the column, or map its name with --schema",
                column.name
            ));
        }
        warnings
    }

    /// Returns a warning for each column of times without a zone from which one of a job's `columns` is derived.
    #[must_use]
    pub fn warn_of_local_times(&self, columns: &[Column]) -> Vec<String> {
        let what = "times without a zone give their hour and weekday as written, but times with a \
                    zone are converted to UTC. If the training rows have zones, declare the zone \
                    of these times in your schema file (`zones`)";
        let (mut sources, mut warnings) = (Vec::new(), Vec::new());
        for column in columns {
            let Ok((source, Some(TimePart::Hour | TimePart::Weekday))) = self.locate(&column.name)
            else {
                continue;
            };
            if sources.contains(&source) {
                continue;
            }
            sources.push(source);
            if self.has_local_times(source) {
                warnings.push(format!("column {}: {what}", self.header[source]));
            }
        }
        warnings
    }

    /// Returns a warning for each column of times that is written otherwise than in the training. `zoned_times` says for
    /// derived columns whether their times had a zone.
    pub(crate) fn compare_clocks(&self, zoned_times: &BTreeMap<String, bool>) -> Vec<String> {
        let mut sources = BTreeMap::new();
        for (name, had_zone) in zoned_times {
            if let Ok((source, Some(_))) = self.locate(name) {
                sources.insert(source, *had_zone);
            }
        }
        let warn = |(source, had_zone): (usize, bool)| {
            let what = match (had_zone, self.has_local_times(source)) {
                (true, true) => {
                    "have no zone, but those of the training had one. Declare it in your schema file (`zones`)"
                }
                (false, false) if self.has_times_of_day(source, 1) => {
                    "are converted to UTC, but those of the training had no zone. Write them as in the training"
                }
                _ => return None,
            };
            Some(format!(
                "column {}: its hours may be shifted, because its times {what}",
                self.header[source]
            ))
        };
        sources.into_iter().filter_map(warn).collect()
    }

    /// Returns the value of a job's column in a row, which is empty if it is missing. The column can be derived.
    pub(crate) fn describe_value(&self, name: &str, row: usize) -> Option<String> {
        let (position, part) = self.locate(name).ok()?;
        let Some(part) = part else { return Some(self.spell(row, position)) };
        let value = DerivedTimes::new(self, position, part).ok()?.get(row).ok()?;
        Some(value.map_or_else(String::new, |value| value.to_string()))
    }

    /// Returns a part of all timestamps in a column, or `None` if the order of day and month is unknown.
    pub(super) fn derive_column(&self, source: usize, part: TimePart) -> Option<TableColumn> {
        let times = DerivedTimes::new(self, source, part).ok()?;
        let mut store = CellStore::new(false);
        for row in 0..self.rows {
            store.push_cell(match times.get(row) {
                Ok(value) => value.map_or(Cell::Empty, Cell::Number),
                Err(_) => Cell::Text(UNREADABLE),
            });
        }
        Some(TableColumn::new(store))
    }

    /// Checks whether at least `min_rows` times in a column differ from its most frequent hour as written. Exports often
    /// give all dates the same time.
    pub(crate) fn has_times_of_day(&self, position: usize, min_rows: usize) -> bool {
        let mut counts = [0_usize; 24];
        for hour in self.texts_of(position).filter_map(dates::written_hour) {
            counts[hour as usize] += 1;
        }
        counts.sort_unstable();
        counts.iter().rev().skip(1).sum::<usize>() >= min_rows
    }

    /// Checks whether a column holds times of day without dates, but for a few cells at most.
    pub(crate) fn has_only_times(&self, position: usize) -> bool {
        let mut times = 0;
        let mut others = self.evidence(position).numbers;
        for text in self.texts_of(position).filter(|text| !is_missing(text)) {
            match dates::read_time_of_day(text) {
                Some(_) => times += 1,
                None if others > 100 && others > times => return false,
                None => others += 1,
            }
        }
        are_mostly_dates(times, others)
    }

    /// Checks whether a column has a time without a zone or an offset.
    pub(crate) fn has_local_times(&self, position: usize) -> bool {
        self.find_zone(position).is_none() && self.texts_of(position).any(dates::is_local)
    }

    /// Returns the number of times without a zone or an offset in a column.
    pub(crate) fn count_local_times(&self, position: usize) -> usize {
        self.texts_of(position).filter(|text| dates::is_local(text)).count()
    }

    pub(super) fn texts_of(&self, position: usize) -> impl Iterator<Item = &str> {
        (0..self.rows).filter_map(move |row| match self.cell(row, position) {
            Cell::Text(text) => Some(text),
            _ => None,
        })
    }
}

impl OwnColumns {
    /// Returns the name under which the party's table supplies a column of the job. A derived column follows the
    /// renaming of its source.
    #[must_use]
    pub fn supplied_name(&self, column: &str) -> String {
        let own = self.name_in_table(column);
        match TimePart::split(column) {
            Some((source, part)) if own == column => part.name(self.name_in_table(source)),
            _ => own.to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_protocols::workload::Schema;

    use super::*;
    use crate::rows::data::Dataset;
    use crate::schema_file::inference::infer::Hints;
    use crate::schema_file::{PartySchema, agree_on};
    use crate::score::scoring::RowsToScore;
    use crate::table::{ReadOptions, Reading};

    fn schema() -> Schema {
        let column = |part: TimePart| Column { name: part.name("at"), kind: part.kind(false) };
        let columns = TimePart::OF_TIMESTAMPS.map(column).into();
        Schema { columns, target: "y".into(), classes: vec!["0".into(), "1".into()] }
    }

    #[test]
    fn a_table_without_the_timestamp_is_scored_with_a_warning() {
        let mut table = Table::parse(b"id,x\n1,2\n").unwrap();
        let rows = RowsToScore::read(&mut table, &schema(), &OwnColumns::default()).unwrap();
        assert_eq!(rows.data.rows, 1);
        assert!(rows.warnings.iter().any(|warning| warning.contains("no column \"at\"")));
    }

    /// Returns the hour and the weekday of the first row.
    fn read(table: &Table) -> Result<(f64, f64), LearnError> {
        let numbers = Dataset::to_score(table, &schema(), &[0])?.0.numeric;
        Ok((12.0 + 16.0 * numbers[0], 3.0 + 4.0 * numbers[1]))
    }

    fn parse(text: &str) -> Table {
        Table::parse(text.as_bytes()).unwrap()
    }

    fn infer(name: &str, time: fn(usize) -> String, hints: &Hints) -> (PartySchema, String) {
        let row = |row: usize| format!("{},{}.5,{}\n", time(row), row % 7, row % 2);
        let rows: String = (0..48).map(row).collect();
        let table = parse(&format!("{name},amount,y\n{rows}"));
        let (file, left_out, notes) = PartySchema::infer(&table, Some("y"), &[], hints).unwrap();
        (file, format!("{left_out:?} {notes:?}"))
    }

    fn names(columns: &[Column]) -> Vec<&str> {
        columns.iter().map(|column| column.name.as_str()).collect()
    }

    fn hourly(row: usize) -> String {
        format!("01.03.2026 {:02}:02 CET", row % 24)
    }

    #[test]
    fn one_moment_gives_the_same_numbers_in_every_zone() {
        for time in [
            "01.03.2026 00:02 CET",
            "2026-03-01 08:02:00 JST",
            "2026-02-28T18:02:00-05:00",
            "2026-02-28T23:02:00Z",
            "2026-02-28 23:02",
        ] {
            assert_eq!(read(&parse(&format!("at,y\n{time},1\n"))).unwrap(), (23.0, 5.0), "{time}");
        }
    }

    #[test]
    fn scoring_warns_once_of_times_that_are_written_otherwise_than_in_the_training() {
        let count = |zone: &str, had_zone: bool| {
            let table =
                parse(&format!("at,y\n2026-03-01 10:30{zone},1\n2026-03-01 11:30{zone},1\n"));
            let zoned_times =
                TimePart::OF_TIMESTAMPS.map(|part| (part.name("at"), had_zone)).into();
            table.compare_clocks(&zoned_times).len()
        };
        assert_eq!([count("", true), count("+01:00", false)], [1, 1]);
        assert_eq!([count("", false), count("+01:00", true)], [0, 0]);
    }

    #[test]
    fn a_date_has_no_hour_and_a_real_column_takes_precedence() {
        let (hour, weekday) = read(&parse("at,y\n2026-03-01,1\n")).unwrap();
        assert!(hour.is_nan() && weekday == 6.0);
        assert_eq!(read(&parse("at,at.hour\n2026-03-01 10:00,7\n")).unwrap(), (7.0, 6.0));
        assert!(read(&parse("x,y\n1,1\n")).unwrap_err().to_string().contains("no column \"at\""));
    }

    #[test]
    fn an_ambiguous_zone_is_reported_with_the_remedy() {
        let table = parse("at,y\n2026-03-01 10:00 IST,1\n");
        assert!(read(&table).unwrap_err().to_string().contains("+05:30"));
        assert!(table.doubt(&schema().columns[0]).unwrap().contains("+05:30"));
        let (file, told) = infer("at", |row| hourly(row).replace("CET", "CST"), &Hints::default());
        assert_eq!(names(&file.columns), ["amount"]);
        assert!(told.contains("dates") && told.contains("+05:30"), "{told}");
    }

    #[test]
    fn fixed_rules_find_the_header_by_a_renamed_source() {
        let rename = [("Buchung".to_owned(), "at".to_owned())].into();
        let own = OwnColumns { rename, ..OwnColumns::default() };
        let name = own.supplied_name("at.hour");
        let options = ReadOptions::default().expecting(Reading::ByCell, [name.as_str()]);
        let text = b"Export;March\nBuchung;y\n01.03.2026 00:02 CET;1\n";
        let mut table = Table::parse_with(text, &options).unwrap();
        table.adapt(&own).unwrap();
        assert_eq!(read(&table).unwrap(), (23.0, 5.0));
    }

    #[test]
    fn inference_offers_both_parts_if_the_hours_differ() {
        let (file, told) = infer("at", hourly, &Hints::default());
        assert_eq!(names(&file.columns), ["at.hour", "at.weekday", "amount"]);
        assert!(!told.contains("no zone"), "{told}");
        let (_, told) = infer("at", |row| hourly(row).replace(" CET", ""), &Hints::default());
        assert!(told.contains("no zone"), "{told}");
        let hints = Hints { ignored: vec!["at.weekday".into()], ..Hints::default() };
        assert_eq!(names(&infer("at", hourly, &hints).0.columns), ["at.hour", "amount"]);
        let midnight = |row: usize| format!("2026-03-29 00:00 {}", ["CET", "CEST"][row % 2]);
        assert_eq!(names(&infer("at", midnight, &Hints::default()).0.columns), ["amount"]);
    }

    #[test]
    fn a_joint_schema_has_the_parts_only_if_all_parties_have_them() {
        let file = |name: &str, time: fn(usize) -> String| infer(name, time, &Hints::default()).0;
        let join = |other: PartySchema| {
            agree_on(&[("a".to_owned(), file("at", hourly)), ("b".to_owned(), other)]).unwrap()
        };
        let agreed = join(file("at", |_| "2026-03-01".to_owned()));
        assert_eq!(names(&agreed.schema.columns), ["amount"]);
        assert!(agreed.notes.iter().any(|note| note.contains("at.hour is left out")));
        let mut other = file("Buchung", hourly);
        let agreed = join(other.clone());
        assert_eq!(names(&agreed.schema.columns), ["amount"]);
        let advice: Vec<&String> =
            agreed.notes.iter().filter(|note| note.contains("rename.")).collect();
        assert!(
            matches!(advice[..], [note] if note.ends_with("rename.Buchung = \"at\"")),
            "{advice:?}"
        );
        other.rename.insert("Buchung".into(), "at".into());
        assert_eq!(join(other.clone()).schema.columns[..2], schema().columns[..]);
        other.ignore.insert("at".into(), true);
        assert_eq!(names(&join(other).schema.columns), ["amount"]);
    }

    #[test]
    fn stored_parts_keep_missing_and_unreadable_cells_apart() {
        let mut table = parse("at,y\n2026-03-01 10:00,1\n2026-03-01,0\nsoon,1\n");
        table.add_derived_columns(&schema().columns);
        assert_eq!(read(&table).unwrap(), (10.0, 6.0));
        let hour = table.position("at.hour").unwrap();
        assert_eq!(table.cell(1, hour), Cell::Empty);
        assert_eq!(table.cell(2, hour), Cell::Text(UNREADABLE));
        assert!(!table.cell(2, hour).is_missing());
    }

    #[test]
    fn fewer_than_twenty_rows_do_not_decide_the_schema() {
        let columns = |time: fn(usize) -> String| infer("at", time, &Hints::default()).0.columns;
        let few = columns(|row| hourly(usize::from(row < 19)));
        assert_eq!(names(&few), ["amount"]);
        let usual = columns(hourly);
        assert_eq!(columns(|row| hourly(usize::from(row < 20))), usual);
        assert_eq!(columns(|row| if row == 7 { "soon".to_owned() } else { hourly(row) }), usual);
        assert_eq!(columns(|row| if row < 19 { String::new() } else { hourly(row) }), usual);
        let gaps = columns(|row| if row < 20 { String::new() } else { hourly(row) });
        assert_eq!(gaps[0].kind, TimePart::Hour.kind(true));
    }
}
