//! The fixed rules by which a table is read in a job with noise.
//!
//! Noise hides whether a row is in a table only if that row changes how no other row is read. So in such a job nothing is
//! inferred from rows. What a cell means follows from the cell, from these rules, and from what the owner has declared:
//!
//! | what | is read as | declared by |
//! |---|---|---|
//! | column names | the [header](super::TableOrigin::find_header), which also shows the separator | `--schema` |
//! | sheet of a workbook | the first one with such a line | `--sheet` |
//! | row | a line, by itself ([`super::rows`]); one that cannot be read is left out, as is one with `Total`, then only numbers and at least one empty cell | |
//! | text | UTF-8, with a replacement character for other bytes | `--encoding` |
//! | number | by its own marks: `12,50` is 12.5; `1.234` is a fraction and `1,234` a thousand | `decimal` |
//! | number with a unit | the number before it: `5 %` and `€ 5` are 5 | `units` |
//! | date | by itself; `01/02/2026`, which may be two days, is none | `dates` |
//! | `COLUMN.hour`, `COLUMN.weekday` | from the time in `COLUMN`: in UTC if it has a zone, and missing if the zone is ambiguous | |
//! | missing value, category | by the same words in every column | `values` |
//!
//! A party [checks at its start](Table::check_formats) that these rules read its table as it is meant. If the file changes
//! afterwards, [`Table::doubt`] tells the owner, and nobody else.
//!
//! The job's columns locate neither the header nor the sheet. Without the owner's schema file, the header is the first line,
//! unless that is a comment or has only one cell.

use quorate_protocols::workload::{Column, ColumnKind, ColumnRole, Quantity};

use super::column::{Cell, CellStore};
use super::dates::{AMBIGUOUS_ZONE, has_ambiguous_zone, is_open};
use super::numbers::{Decimal, Style};
use super::{ColumnNumbers, ReadOptions, Table, TimePart, name_key, one_line};

/// How much of a table follows from its rows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Reading {
    /// Formats are inferred from all cells, and a row that cannot be read is an error.
    #[default]
    Whole,
    /// Formats are inferred from all cells, and a row that cannot be read is left out.
    ByRow,
    /// Each cell is read by the fixed rules, and a row that cannot be read is left out.
    ByCell,
}

impl ReadOptions {
    /// Reads a table whose header is the first line with these names.
    pub fn expecting<'a>(
        mut self,
        reading: Reading,
        names: impl IntoIterator<Item = &'a str>,
    ) -> Self {
        self.reading = reading;
        self.expected = names.into_iter().map(name_key).collect();
        self.expected.sort_unstable();
        self.expected.dedup();
        self
    }

    /// Reads the cells of these columns by the fixed rules, and lets them decide nothing about other columns or rows.
    ///
    /// # Security
    /// Label noise is sized for one label, so one label must not change how any other cell is read.
    #[must_use]
    pub fn isolating<'a>(mut self, names: impl IntoIterator<Item = &'a str>) -> Self {
        self.isolated.extend(names.into_iter().map(name_key));
        self
    }

    /// Returns whether the column of this name is [isolated](Self::isolating).
    pub(super) fn isolates(&self, name: &str) -> bool {
        !self.isolated.is_empty() && self.isolated.contains(&name_key(&one_line(name)))
    }

    /// Returns the mark before a fraction under the fixed rules.
    pub(super) fn fixed_decimal(&self) -> Decimal {
        self.decimal.unwrap_or(Decimal::Point)
    }

    /// Reads the column names alone, which do not depend on what stands in rows.
    pub(super) fn of_columns(self) -> Self {
        let by_row = self.reading == Reading::Whole;
        let reading = if by_row { Reading::ByRow } else { self.reading };
        Self { reading, rowless: true, is_names_only: true, ..self }
    }

    /// Counts the expected column names in a line.
    pub(super) fn expected_in(&self, cells: impl Iterator<Item = impl AsRef<str>>) -> usize {
        if self.expected.is_empty() {
            return 0;
        }
        let has_parts = self.expected.iter().any(|key| TimePart::split(key).is_some());
        let find = |name: &str| self.expected.binary_search(&name_key(name)).ok();
        let mut found: Vec<usize> = Vec::new();
        for cell in cells {
            let name = one_line(cell.as_ref());
            found.extend(find(&name));
            // A column also supplies the columns that are derived from it.
            if has_parts {
                found.extend(TimePart::ALL.iter().filter_map(|part| find(&part.name(&name))));
            }
        }
        found.sort_unstable();
        found.dedup();
        found.len()
    }

    /// Returns an empty column for the cells under a name.
    pub(super) fn store(&self, name: &str) -> CellStore {
        let is_text = self.keeps_text(name);
        // Beside a declared comma, no other row can make `1.234` a fraction.
        let is_fixed = self.reading == Reading::ByCell || self.decimal == Some(Decimal::Comma);
        if !is_text && (is_fixed || self.isolates(name)) {
            CellStore::by_cell(self.fixed_decimal())
        } else {
            CellStore::new(is_text)
        }
    }

    /// Returns how all numbers are written, if each cell is read by the fixed rules.
    pub(super) fn style(&self) -> Option<Style> {
        (self.reading == Reading::ByCell).then(|| Style::by_cell(self.fixed_decimal()))
    }
}

impl Table {
    /// Returns the numbers of one column, each read by the fixed rules, however the rest of the table is read.
    pub(crate) fn read_by_cell(&self, position: usize) -> ColumnNumbers<'_> {
        let style = Style::by_cell(self.options.fixed_decimal());
        ColumnNumbers { table: self, position, style }
    }

    /// What the owner should declare or correct in a column of a job, because the fixed rules may not read it as it is meant:
    /// a sentence with a line and a remedy.
    pub fn doubt(&self, column: &Column) -> Option<String> {
        let (position, part) = self.locate(&column.name).ok()?;
        if let Some(apart) = self.decode_apart(position) {
            return apart.doubt(column);
        }
        if part.is_some() {
            return self.doubt_of_dates(position).or_else(|| self.doubt_of_zones(position));
        }
        match &column.kind {
            ColumnKind::Category { levels } => {
                let has_ranges = levels.iter().any(|level| super::range(level).is_some());
                has_ranges.then(|| self.doubt_of_numbers(position))?
            }
            ColumnKind::Numeric { .. } | ColumnKind::Measure { of: Quantity::Number, .. } => {
                self.doubt_of_numbers(position)
            }
            ColumnKind::Measure { of: Quantity::Days, .. }
            | ColumnKind::Weekday
            | ColumnKind::Month { .. } => self.doubt_of_dates(position),
            ColumnKind::Role(ColumnRole::Weight(_)) => self.doubt_of_numbers(position),
            ColumnKind::Codes { .. } | ColumnKind::Role(_) => None,
        }
    }

    fn doubt_of_numbers(&self, position: usize) -> Option<String> {
        let (row, why) = match self.inferred_style(position) {
            Ok(style) if style.decimal() == Decimal::Comma && self.options.decimal.is_none() => {
                let why = "is read with a decimal point, but other numbers have a decimal comma; specify the decimal mark (--decimal \
                 comma)";
                (self.evidence(position).open()?, why.to_owned())
            }
            Ok(_) => return None,
            Err(why) => why,
        };
        Some(self.at(row, position, &format!("{why}. {BY_CELL}")).to_string())
    }

    fn doubt_of_zones(&self, position: usize) -> Option<String> {
        let is_ambiguous = |row: &usize| match self.cell(*row, position) {
            Cell::Text(text) => has_ambiguous_zone(text),
            _ => false,
        };
        let row = (0..self.rows).find(is_ambiguous)?;
        Some(self.at(row, position, AMBIGUOUS_ZONE).to_string())
    }

    fn doubt_of_dates(&self, position: usize) -> Option<String> {
        if self.options.dates.is_some() {
            return None;
        }
        let is_open = |row: &usize| match self.cell(*row, position) {
            Cell::Text(text) => is_open(text),
            _ => false,
        };
        let row = (0..self.rows).find(is_open)?;
        let why =
            "is an ambiguous date; specify the order (--dates day-first, or --dates month-first)";
        Some(self.at(row, position, &format!("{why}. {BY_CELL}")).to_string())
    }
}

/// Why a column is not read as a whole.
const BY_CELL: &str = "Until then each cell is parsed independently, because the job adds noise";
