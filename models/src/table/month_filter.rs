//! Restricts a table to the rows of some months.
//!
//! # Security
//! A row's month follows from one cell, and from nothing that a run can set. So no name and no flag
//! moves a row into another month's budget, and no row decides whether another one counts.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::window::Month;
use super::{Cell, DateOrder, ReadOptions, RowLines, Table, dates, shown};
use crate::error::LearnError;

/// A column with no date in so many first rows dates no rows.
const PROBED_ROWS: usize = 64;

/// Returns whether a name is a month, written as `2026-06`.
#[must_use]
pub fn is_month(name: &str) -> bool {
    Month::parse(name).is_some_and(|month| month.to_string() == name)
}

/// Consecutive months, and the column that dates each row.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MonthFilter {
    column: String,
    order: Option<DateOrder>,
    first: Month,
    last: Month,
}

impl MonthFilter {
    /// Returns so many `months` up to the `last`, or `None` if that is no month.
    #[must_use]
    pub fn new(column: &str, order: Option<DateOrder>, last: &str, months: u8) -> Option<Self> {
        let last = Month::parse(last).filter(|_| is_month(last))?;
        let first = Month(last.0 + 1 - i32::from(months));
        Some(Self { column: column.to_owned(), order, first, last })
    }

    /// Returns the table's name for the column of dates.
    #[must_use]
    pub fn column(&self) -> &str {
        &self.column
    }

    /// Returns the names of the months, the oldest first.
    #[must_use]
    pub fn list_months(&self) -> Vec<String> {
        (self.first.0..=self.last.0).map(|month| Month(month).to_string()).collect()
    }
}

/// Returns the month of a date, or of a text such as `2026-06` or `202606`.
fn read_month(cell: Cell<'_>, order: Option<DateOrder>) -> Option<Month> {
    let text = shown(cell);
    match text.trim() {
        text if text.len() == 6 && text.is_ascii() => Month::new(&text[..4], &text[4..]),
        text => Month::parse(text),
    }
    .or_else(|| dates::day(&text, order).map(Month::of))
}

impl ReadOptions {
    /// Leaves out the rows of all other months.
    #[doc(hidden)]
    #[must_use]
    pub fn keeping_months(self, months: Option<MonthFilter>) -> Self {
        Self { months, ..self }
    }

    /// Returns the months to which the rows are restricted.
    #[doc(hidden)]
    #[must_use]
    pub const fn months(&self) -> Option<&MonthFilter> {
        self.months.as_ref()
    }
}

impl Table {
    /// Leaves out the rows that are not dated within the `months`, and adds a note.
    pub(super) fn keep_months(&mut self, months: &MonthFilter) -> Result<(), LearnError> {
        let position = self.position(&months.column)?;
        let apart = self.decode_apart(position);
        let (table, column) = apart.as_ref().map_or((&*self, position), |own| (own, 0));
        let read = |row: usize| read_month(table.cell(row, column), months.order);
        let is_within = |month| (months.first..=months.last).contains(&month);
        let (kept, others): (Vec<usize>, Vec<usize>) =
            (0..self.rows).partition(|row| read(*row).is_some_and(is_within));
        let Some(&first) = others.first() else { return Ok(()) };
        let what = match read(first) {
            Some(month) => format!("is in {month}"),
            None if dates::is_open(&shown(table.cell(first, column))) => {
                "is an ambiguous date; store its order with `quorate party decide --dates`".into()
            }
            None => "is not a date such as 2026-06-01".to_owned(),
        };
        let note = format!(
            "{} of {} rows do not count, because they are not dated from {} to {}. The first: {}",
            others.len(),
            self.rows,
            months.first,
            months.last,
            table.at(first, column, &what)
        );
        self.notes.push(note.clone());
        self.other_months = Some((others.len(), note));
        self.keep_rows(kept);
        Ok(())
    }

    /// Returns each column that begins with dates, and the last month of its rows in either order of day and month.
    #[doc(hidden)]
    #[must_use]
    pub fn list_last_months(&self) -> Vec<(String, String)> {
        let find = |(position, name): (usize, &String)| {
            let apart = self.decode_apart(position);
            let (table, column) = apart.as_ref().map_or((self, position), |own| (own, 0));
            let read = |row| {
                let cell = table.cell(row, column);
                let either = || {
                    [DateOrder::DayFirst, DateOrder::MonthFirst]
                        .map(|order| read_month(cell, Some(order)))
                };
                read_month(cell, None).or_else(|| either().into_iter().max()?)
            };
            (0..self.rows.min(PROBED_ROWS)).find_map(read)?;
            Some((name.clone(), (0..self.rows).filter_map(read).max()?.to_string()))
        };
        self.header.iter().enumerate().filter_map(find).collect()
    }

    /// Leaves out all other rows. `kept` must rise.
    pub(crate) fn keep_rows(&mut self, kept: Vec<usize>) {
        let mut lines = RowLines { runs: Vec::new(), parts: self.lines.parts.clone() };
        kept.iter().enumerate().for_each(|(row, old)| lines.row(row, self.line(*old)));
        let kept = Arc::<[usize]>::from(kept);
        for column in &mut self.columns {
            column.store = column.store.select(&kept);
            column.forget();
        }
        self.common_decimal.take();
        (self.rows, self.lines) = (kept.len(), lines);
    }

    /// Returns how many rows were left out for their dates, and a sentence about them.
    #[doc(hidden)]
    #[must_use]
    pub fn count_other_months(&self) -> Option<(usize, &str)> {
        self.other_months.as_ref().map(|(rows, note)| (*rows, note.as_str()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::table::TableOrigin;

    fn read(text: &'static str, order: Option<DateOrder>, options: ReadOptions) -> Table {
        let parse = move |options: &ReadOptions| Table::parse_with(text.as_bytes(), options);
        let options = options.keeping_months(MonthFilter::new("day", order, "2026-02", 3));
        TableOrigin::Program(Arc::new(parse)).read(&options).unwrap()
    }

    #[test]
    fn only_the_rows_of_the_window_stay_with_their_cells_and_lines() {
        let text = "day,id,x\n2025-11-30,001,1\n2025-12-01 09:30,002,n/a\n,003,3\n20260228,004,4.5\n\
                    2026-03-01,005,5\n2026-01,006,\n202602,007,7\n15.1.2026,008,8\nsoon,009,9\n";
        let table = read(text, None, ReadOptions::default().keeping(&["id".to_owned()]));
        let row =
            |row| format!("{} {} {}", table.line(row), table.text(row, 1), table.text(row, 2));
        let rows = Vec::from_iter((0..table.rows()).map(row));
        assert_eq!(rows, ["3 002 n/a", "5 004 4.5", "7 006 ", "8 007 7", "9 008 8"]);
        let (others, note) = table.count_other_months().unwrap();
        assert!(others == 4 && note.contains("2025-12 to 2026-02") && note.contains("line 2"));
    }

    #[test]
    fn no_flag_and_no_other_row_orders_an_ambiguous_date() {
        let text = "day,x\n03/01/2026,1\n25/01/2026,2\n";
        let flag = ReadOptions { dates: Some(DateOrder::DayFirst), ..ReadOptions::default() };
        let orders = [None, Some(DateOrder::MonthFirst), Some(DateOrder::DayFirst)];
        assert_eq!(orders.map(|order| read(text, order, flag.clone()).rows()), [1, 0, 2]);
    }

    #[test]
    fn a_month_has_one_name() {
        let names = ["2026-06", "02026-06", "2026-6", "2026-13", "2026-06b"];
        assert_eq!(names.map(is_month), [true, false, false, false, false]);
    }
}
