//! Finds the month of each row in a table that holds a trailing window of months.
//!
//! Of several columns of dates, the one whose last month is nearest to the data set's month counts. Without dates, the file's
//! name decides (`2026-05.csv`, `year=2026/month=5/`). All other rows count for the data set's month, and so do those that are
//! over five years old. A month without a limit of its own has that of the data set `default`, up to epsilon 10.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use chrono::{DateTime, Datelike as _, NaiveDate};
use serde::{Deserialize, Serialize};

use super::{Cell, Dates, Table};

/// Most months of a window. Older dates are those of births and openings, or placeholders.
const MOST_MONTHS: i32 = 60;
/// Days that a column of dates must have to order the rows. An export date has fewer.
const LEAST_DAYS: usize = 7;
/// The years 2001 to 2039, in seconds since 1970.
const UNIX_TIMES: std::ops::Range<f64> = 1e9..2.2e9;
/// [`MOST_MONTHS`] in seconds. Amounts and codes of this size spread further.
const MOST_SECONDS: f64 = 1.6e8;

/// A month of the calendar.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Month(pub(super) i32);

impl Month {
    /// Parses a text such as `2026-06`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (year, month) = text.split_once('-').filter(|(_, month)| month.len() == 2)?;
        Self::new(year, month)
    }

    pub(super) fn new(year: &str, month: &str) -> Option<Self> {
        let year = year.parse().ok().filter(|year| (1970..2200).contains(year))?;
        NaiveDate::from_ymd_opt(year, month.parse().ok()?, 1).map(Self::of)
    }

    pub(super) fn of(day: NaiveDate) -> Self {
        Self(12 * day.year() + day.month0().cast_signed())
    }

    /// Returns the first day, by its number in the common era.
    pub(crate) fn find_first_day(self) -> Option<i32> {
        let month = self.0.rem_euclid(12).cast_unsigned() + 1;
        Some(NaiveDate::from_ymd_opt(self.0.div_euclid(12), month, 1)?.num_days_from_ce())
    }

    /// Finds the month in a name such as `2026-06.csv`, `cards_202606.csv` or `year=2026/month=6`.
    fn find_in(name: &str) -> Option<Self> {
        let words = Vec::from_iter(name.split(|c: char| !c.is_ascii_alphanumeric()));
        (0..words.len()).find_map(|at| match words[at..] {
            [word, ..] if word.len() == 6 => Self::new(&word[..4], &word[4..]),
            [year, "month", month, ..] => Self::new(year, month),
            [year, month, ..] if month.len() == 2 => Self::new(year, month),
            _ => None,
        })
    }
}

impl fmt::Display for Month {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:04}-{:02}", self.0.div_euclid(12), self.0.rem_euclid(12) + 1)
    }
}

/// The column whose dates say when the rows happened.
pub(crate) struct EventDays {
    pub(crate) column: usize,
    /// The day of each row.
    pub(crate) days: Vec<Option<NaiveDate>>,
}

impl EventDays {
    /// Returns the column that ends nearest to `month`, and of several such the shortest.
    pub(crate) fn find(table: &Table, month: Option<Month>) -> Option<Self> {
        let rank = |column| {
            let days = read_days(table, column)?;
            let mut sorted = Vec::from_iter(days.iter().flatten().copied());
            sorted.sort_unstable();
            // A date that only some rows have, such as that of a chargeback, orders no table.
            let spare = (10 * sorted.len() >= 9 * table.rows()).then_some(sorted.len() / 200)?;
            sorted.truncate(sorted.len() - spare);
            sorted.drain(..spare);
            sorted.dedup();
            let [first, last] = [sorted.first()?, sorted.last()?].map(|day| Month::of(*day).0);
            let span = usize::try_from(last - first).ok().filter(|_| last - first < MOST_MONTHS)?;
            // The dates on which cards expire have one day in each month.
            let is_daily = sorted.len() >= LEAST_DAYS.max(3 * span);
            let distance = month.map_or(0, |month| month.0.abs_diff(last));
            is_daily.then_some(((distance, span, sorted.len()), Self { column, days }))
        };
        let found = (0..table.header.len()).filter_map(rank).min_by_key(|(rank, _)| *rank);
        found.map(|(_, days)| days)
    }
}

fn read_days(table: &Table, column: usize) -> Option<Vec<Option<NaiveDate>>> {
    let apart = table.decode_apart(column);
    let (table, position) = apart.as_ref().map_or((table, column), |own| (own, 0));
    if !table.has_dates(position) {
        return read_unix_days(table, position);
    }
    let dates = Dates { table, position, order: table.find_date_order(position) };
    Some((0..table.rows).map(|row| dates.day(row).ok().flatten()).collect())
}

/// Returns the days of a column of seconds since 1970, or of thousandths, millionths or billionths of them.
pub(crate) fn read_unix_days(table: &Table, position: usize) -> Option<Vec<Option<NaiveDate>>> {
    let numbers = table.numbers(position).ok()?;
    let mut values = (0..table.rows).map(|row| numbers.optional(row).ok());
    let first = values.find(|value| *value != Some(None))???;
    let unit =
        [1.0, 1e3, 1e6, 1e9].into_iter().find(|unit| UNIX_TIMES.contains(&(first / unit)))?;
    let read = |row| match numbers.optional(row).ok()?.map(|value| value / unit) {
        None => Some(None),
        Some(time) if UNIX_TIMES.contains(&time) && (time - first / unit).abs() < MOST_SECONDS =>
        {
            #[expect(clippy::cast_possible_truncation, reason = "the range is checked")]
            Some(DateTime::from_timestamp(time as i64, 0).map(|time| time.date_naive()))
        }
        Some(_) => None,
    };
    (0..table.rows).map(read).collect()
}

/// The rows of a table by month.
pub(crate) struct Window {
    month: Month,
    pub(crate) rows: BTreeMap<Month, Vec<usize>>,
}

impl Window {
    /// Returns the months of a table for `month`: by its `days`, by the names of its parts, or by a
    /// column of months. A row that has none of these belongs to `month`.
    pub(crate) fn new(table: &Table, month: Month, days: Option<&EventDays>) -> Self {
        let named = read_part_months(table);
        let dated = days.map(|own| Vec::from_iter(own.days.iter().map(|day| day.map(Month::of))));
        let dated =
            dated.filter(|dated| !named.as_ref().is_some_and(|named| cut_across(dated, named)));
        let months = dated.or(named).or_else(|| read_month_column(table, month));
        let mut rows = BTreeMap::<Month, Vec<usize>>::new();
        for row in 0..table.rows {
            let own = months.as_ref().and_then(|all| all[row]);
            let own = own.filter(|own| (own.0 - month.0).abs() < MOST_MONTHS);
            rows.entry(own.unwrap_or(month)).or_default().push(row);
        }
        Self { month, rows }
    }

    /// Returns whether so many rows are more than strays from another time zone.
    pub(crate) fn is_filled(&self, rows: usize) -> bool {
        self.rows.values().all(|other| 10 * rows >= other.len())
    }

    /// Returns whether the table ends with its month, or a little later.
    pub(crate) fn is_current(&self) -> bool {
        let own = self.rows.get(&self.month).map_or(0, Vec::len);
        let from_own: usize = self.rows.range(self.month..).map(|(_, rows)| rows.len()).sum();
        self.is_filled(own) && from_own <= 2 * own
    }
}

/// Returns whether each of several `named` months has rows that are `dated` all over the calendar,
/// as the openings of accounts are. Such dates do not say when the rows happened.
fn cut_across(dated: &[Option<Month>], named: &[Option<Month>]) -> bool {
    let mut counts = BTreeMap::<_, BTreeMap<_, usize>>::new();
    for (dated, named) in dated.iter().zip(named) {
        *counts.entry(named).or_default().entry(dated).or_default() += 1;
    }
    let is_spread = |part: &BTreeMap<_, usize>| {
        let rows: usize = part.values().sum();
        rows < LEAST_DAYS || part.values().all(|own| 2 * own <= rows)
    };
    counts.len() > 1 && counts.values().all(is_spread)
}

fn read_part_months(table: &Table) -> Option<Vec<Option<Month>>> {
    let parts = &table.lines.parts;
    let months: Vec<Month> =
        parts.iter().map(|(_, name)| Month::find_in(name)).collect::<Option<_>>()?;
    let of_row = |row| {
        let line = table.line(row);
        months.get(parts.partition_point(|(before, _)| *before < line).checked_sub(1)?).copied()
    };
    (!months.is_empty()).then(|| (0..table.rows).map(of_row).collect())
}

/// Returns the cells of the first column that has only months, of which `month` is the last.
fn read_month_column(table: &Table, month: Month) -> Option<Vec<Option<Month>>> {
    (0..table.header.len()).find_map(|column| {
        let apart = table.decode_apart(column);
        let (own, position) = apart.as_ref().map_or((table, column), |own| (own, 0));
        let read = |row| match own.cell(row, position) {
            Cell::Text(text) => Month::parse(text.get(..7)?).map(Some),
            _ => None,
        };
        let months: Vec<_> = (0..table.rows).map(read).collect::<Option<_>>()?;
        (months.iter().max() == Some(&Some(month))).then_some(months)
    })
}

/// The months that a party's table holds beside the month that names its data set.
#[derive(Debug, Default)]
pub struct OtherMonths {
    /// Their names, such as `2026-05`.
    pub names: BTreeSet<String>,
    /// Whether the table ends with its own month, and so is no earlier export under a new name.
    pub is_window: bool,
}

impl OtherMonths {
    /// Returns the other months of `table`. There are none unless `data_set` names a month.
    #[must_use]
    pub fn find(table: &Table, data_set: &str) -> Self {
        let Some(month) = Month::parse(data_set) else { return Self::default() };
        let window = Window::new(table, month, EventDays::find(table, Some(month)).as_ref());
        let others = window.rows.keys().filter(|own| **own != month);
        Self { names: others.map(ToString::to_string).collect(), is_window: window.is_current() }
    }

    /// Returns these months and that of `data_set`, or none if it names no month.
    #[must_use]
    pub fn list_all(&self, data_set: &str) -> BTreeSet<String> {
        let own = Month::parse(data_set).map(|month| month.to_string());
        self.names.iter().cloned().chain(own).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn find(table: &Table, data_set: &str) -> (String, bool) {
        let OtherMonths { names, is_window } = OtherMonths::find(table, data_set);
        (Vec::from_iter(names).join(" "), is_window)
    }

    fn parse(header: &str, row: impl Fn(usize) -> String) -> Table {
        let rows: String = (0..900).map(|at| row(at) + "\n").collect();
        Table::parse(format!("{header}\n{rows}").as_bytes()).unwrap()
    }

    #[test]
    fn the_dates_of_events_give_the_months_and_other_dates_do_not() {
        let table = parse("born,expires,exported,settled,paid", |at| {
            let (month, day, year) = (4 + at % 3, 1 + at % 28, 1940 + at % 60);
            let paid = if at == 5 { "1.1.1900".into() } else { format!("{day}.{month}.2026") };
            let settled = format!("2026-{:02}-{day:02}", month + 1);
            format!(
                "{year}-03-{day:02},{}-{:02}-01,2026-07-10,{settled},{paid}",
                2026 + at % 4,
                1 + at % 11
            )
        });
        assert_eq!(find(&table, "2026-06"), ("2026-04 2026-05".into(), true));
        assert!(!find(&table, "2026-08").1 && !find(&table, "2026-04").1);
        assert_eq!(find(&table, "default"), (String::new(), false));
        let born = parse("born,x", |at| format!("{}-03-{:02},1", 1940 + at % 60, 1 + at % 28));
        assert_eq!(find(&born, "2026-06"), (String::new(), true));
        let monthly = parse("month,x", |at| format!("2026-{:02},1", 5 + at % 2));
        assert_eq!(find(&monthly, "2026-06"), ("2026-05".into(), true));
    }

    #[test]
    fn times_since_1970_are_dates_in_any_unit_but_other_large_numbers_are_not() {
        for unit in [1, 1000, 1_000_000] {
            let table = parse("t,x", |at| format!("{},1", unit * (1_777_593_600 + 5800 * at)));
            assert_eq!(find(&table, "2026-06"), ("2026-05".into(), true));
        }
        let codes = parse("code,x", |at| format!("{},1", 1_000_000_000 + 1_000_003 * at));
        assert!(read_unix_days(&codes, 0).is_none());
    }

    #[test]
    fn dates_overrule_the_names_of_parts_unless_they_cut_across_them() {
        let read = |date: fn(usize, usize) -> String| {
            let folder = tempfile::tempdir().unwrap();
            for part in [5, 6] {
                let rows: String = (0..280).map(|at| format!("{},1\n", date(part, at))).collect();
                let file = folder.path().join(format!("2026-0{part}.csv"));
                std::fs::write(file, format!("day,x\n{rows}")).unwrap();
            }
            Table::read(folder.path()).unwrap()
        };
        let stale = read(|part, at| format!("2026-0{}-{:02}", part - 1, 1 + at % 28));
        assert_eq!(find(&stale, "2026-06"), ("2026-04 2026-05".into(), false));
        assert_eq!(find(&stale, "2026-05"), ("2026-04".into(), true));
        let opened = read(|_, at| format!("2025-{:02}-{:02}", 1 + at % 11, 1 + at % 28));
        assert_eq!(find(&opened, "2026-06"), ("2026-05".into(), true));
    }

    #[test]
    fn the_names_of_parts_give_the_months() {
        for names in [
            ["2025-12.csv", "2026-01.csv"],
            ["cards_202512.csv", "cards_2026_01.csv"],
            ["year=2025/month=12/a.csv", "year=2026/month=1/part-0-2031-4abc.csv"],
        ] {
            let folder = tempfile::tempdir().unwrap();
            for file in names.map(|name| folder.path().join(name)) {
                std::fs::create_dir_all(file.parent().unwrap()).unwrap();
                std::fs::write(file, "x,y\n1,0\n2,1\n").unwrap();
            }
            let table = Table::read(folder.path()).unwrap();
            assert_eq!(find(&table, "2026-01"), ("2025-12".into(), true), "{names:?}");
            assert_eq!(find(&table, "2026-02"), ("2025-12 2026-01".into(), false), "{names:?}");
        }
    }
}
