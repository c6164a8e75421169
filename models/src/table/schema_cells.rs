//! Assigns a value to one cell of its column's histogram, from which a schema with noise is inferred.
//!
//! # Security
//! The table must be read [by cell](super::Reading::ByCell). A value's cell then follows from that value alone.

use quorate_protocols::internal::Sign;

use super::cell_type::is_gap;
use super::clock_durations::{names_durations, read_duration};
use super::words::spell_fraction;
use super::{Cell, CellValue, Table, dates, shorten_number, shown};

/// Powers of two beyond this one share a cell, so that a widened range stays within a job's limits.
const MOST_POWER: i16 = 800;

/// A cell of a column's histogram.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SchemaCell {
    Missing,
    Zero,
    /// The numbers above 2^(n - 1), up to 2^n.
    Positive(i16),
    /// Their opposites.
    Negative(i16),
    /// A whole number with a leading zero.
    Padded,
    /// A date without a time, or in the hour from midnight, where exports put such dates.
    Date,
    LocalTime,
    ZonedTime,
    TimeOfDay,
    /// A duration of up to 2^n seconds.
    Duration(i16),
    Text(String),
    /// A row's label, and the bound of its weight.
    Weight(String, u16),
}

/// What names and flags say of a column's values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CellRule {
    /// Every value is a level.
    Texts,
    /// Every value but a date or a time is a level.
    Levels,
    Numbers,
    /// Nothing is known.
    Open,
}

impl SchemaCell {
    fn of_number(value: f64) -> Self {
        match value {
            0.0 => Self::Zero,
            ..0.0 => Self::Negative(find_power(value)),
            _ => Self::Positive(find_power(value)),
        }
    }

    /// Returns the sign and the power of a cell of numbers other than 0.
    pub(crate) const fn split_number(&self) -> Option<(Sign, i16)> {
        match *self {
            Self::Positive(power) | Self::Duration(power) => Some((Sign::Positive, power)),
            Self::Negative(power) => Some((Sign::Negative, power)),
            _ => None,
        }
    }

    /// Returns whether the cell holds no value in a column of numbers or times.
    pub(crate) fn is_gap(&self) -> bool {
        match self {
            Self::Text(text) => is_gap(text),
            cell => *cell == Self::Missing,
        }
    }
}

/// Returns the least power of two that is not below a number's magnitude.
fn find_power(value: f64) -> i16 {
    let (fraction, exponent) = libm::frexp(value.abs());
    let power = exponent - i32::from(fraction == 0.5);
    i16::try_from(power).unwrap_or(MOST_POWER).clamp(-MOST_POWER, MOST_POWER)
}

/// Returns whether a text is a whole number other than 0 with a leading zero.
pub(crate) fn is_padded(text: &str) -> bool {
    text.starts_with('0')
        && text.bytes().all(|byte| byte.is_ascii_digit())
        && text.bytes().any(|byte| byte != b'0')
}

impl Table {
    /// Returns the function that gives the cell of each row in a column.
    pub(crate) fn read_schema_cells(
        &self,
        position: usize,
        rule: CellRule,
    ) -> impl Fn(usize) -> SchemaCell {
        let numbers = self.read_by_cell(position);
        let is_duration = names_durations(&self.header[position]);
        move |row| {
            let cell = self.cell(row, position);
            if cell.is_missing() {
                return SchemaCell::Missing;
            }
            if rule == CellRule::Texts {
                return SchemaCell::Text(self.spell_level(row, position));
            }
            match (numbers.get(row), cell) {
                (CellValue::Number(value), _) if rule == CellRule::Numbers => {
                    SchemaCell::of_number(value)
                }
                (CellValue::Number(_), _) if rule == CellRule::Levels => {
                    SchemaCell::Text(self.spell_level(row, position))
                }
                (_, Cell::Text(text)) if is_padded(text) => SchemaCell::Padded,
                (CellValue::Number(19_000_101.0..21_001_231.0), _)
                    if dates::day(&shown(cell), None).is_some() =>
                {
                    SchemaCell::Date
                }
                (CellValue::Number(value), _) => SchemaCell::of_number(value),
                _ => self.classify_text(shown(cell), is_duration),
            }
        }
    }

    /// Returns a level in one spelling, whether its column stores numbers or texts.
    pub(crate) fn spell_level(&self, row: usize, position: usize) -> String {
        let text = self.spell(row, position);
        spell_fraction(&text).or_else(|| shorten_number(&text)).unwrap_or(text)
    }

    fn classify_text(&self, text: String, is_duration: bool) -> SchemaCell {
        let is_time_of_day = dates::read_time_of_day(&text).is_some();
        if let Some(seconds) = read_duration(&text).filter(|_| is_duration || !is_time_of_day) {
            return SchemaCell::Duration(find_power(seconds.max(1.0)));
        }
        if is_time_of_day {
            return SchemaCell::TimeOfDay;
        }
        if dates::day(&text, self.options.dates).is_none() && !dates::is_open(&text) {
            return SchemaCell::Text(text);
        }
        match dates::written_hour(&text) {
            None | Some(0) => SchemaCell::Date,
            Some(_) if dates::is_local(&text) => SchemaCell::LocalTime,
            Some(_) => SchemaCell::ZonedTime,
        }
    }

    /// Returns whether a row has a number with a point or a comma.
    pub(crate) fn has_marked_number(&self, row: usize) -> bool {
        (0..self.header.len()).any(|position| match self.cell(row, position) {
            Cell::Number(value) => value.fract() != 0.0,
            Cell::Text(text) => text.contains(['.', ',']) && super::numbers::is_number(text),
            Cell::Empty => false,
        })
    }

    /// Returns whether a row has a date such as `01/02/2026` or `13/02/2026`.
    pub(crate) fn has_ordered_date(&self, row: usize) -> bool {
        (0..self.header.len()).any(|position| {
            matches!(self.cell(row, position), Cell::Text(text) if dates::order_of(text).is_some())
        })
    }
}
