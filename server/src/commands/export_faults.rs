//! Finds the faults of an export that no single row shows: repeated rows, and labels that have not arrived yet.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use quorate_client::internal::LabelCheck;
use quorate_client::table::{Cell, Table};
use quorate_protocols::workload::Schema;
use quorate_service::commands::process::NeedsReview;

/// Share of repeated rows that a sound export can have.
const MOST_REPEATED: f64 = 0.01;

/// Days that a column of dates must have to order the rows. An export date has fewer.
const LEAST_DAYS: usize = 7;

/// Log-likelihood ratio from which a lack of cases is no accident: about one sound table in a thousand reaches it.
const ACCIDENT: f64 = 7.0;

/// Returns a sentence for each fault. `table` has the names and texts of `schema`.
pub(super) fn find_export_faults(table: &Table, schema: &Schema) -> Vec<String> {
    find_repeated_rows(table, schema).into_iter().chain(find_late_labels(table, schema)).collect()
}

/// Returns a sentence for each column of `schema` without any value.
pub(super) fn find_empty_columns(table: &Table, schema: &Schema) -> Vec<String> {
    let is_empty = |name: &&String| {
        let column = table.source_position(name);
        column.is_ok_and(|column| (0..table.rows()).all(|row| table.cell(row, column).is_missing()))
    };
    schema.column_names().filter(is_empty).map(|name| format!("column {name} is empty")).collect()
}

/// Fails with [`NeedsReview`] and all `faults` in one line, if there are any.
pub(super) fn require_review(faults: &[String]) -> anyhow::Result<()> {
    if faults.is_empty() {
        return Ok(());
    }
    let advice = NeedsReview("check the export before you train on it");
    Err(anyhow::Error::new(advice).context(faults.join("; ")))
}

/// Returns the rows of the first class, of the positive class, and with an unknown label, if the target has two classes.
pub(super) fn split_rows(table: &Table, schema: &Schema) -> Option<[Vec<usize>; 3]> {
    let classes = schema.classes.as_slice().try_into().ok()?;
    Some(LabelCheck::split_rows(table, table.position(&schema.target).ok()?, classes))
}

fn hash_cells(table: &Table, row: usize, columns: impl IntoIterator<Item = usize>) -> u64 {
    let mut hasher = DefaultHasher::new();
    for column in columns {
        match table.cell(row, column) {
            Cell::Number(value) => value.to_bits().hash(&mut hasher),
            Cell::Text(text) => text.hash(&mut hasher),
            Cell::Empty => "".hash(&mut hasher),
        }
    }
    hasher.finish()
}

fn find_repeated_rows(table: &Table, schema: &Schema) -> Option<String> {
    let (rows, columns, mut seen) = (table.rows(), 0..table.header().len(), HashSet::new());
    let (distinct, repeated): (Vec<usize>, Vec<usize>) =
        (0..rows).partition(|row| seen.insert(hash_cells(table, *row, columns.clone())));
    // A join with chargebacks can repeat only the cases, which are few among all rows.
    let cases = split_rows(table, schema).map(|[_, cases, _]| cases).unwrap_or_default();
    let repeated_cases = cases.iter().filter(|row| repeated.binary_search(row).is_ok()).count();
    if repeated.len() as f64 <= MOST_REPEATED * rows as f64
        && repeated_cases <= (cases.len() / 10).max(2)
    {
        return None;
    }
    // Rows are often equal by chance, unless some column, such as an id or a time, tells nearly all of them apart.
    let (mut has_key, mut by_chance) = (false, (rows as f64).powi(2) / 2.0);
    for column in columns {
        let mut counts = HashMap::<u64, f64>::new();
        for row in &distinct {
            *counts.entry(hash_cells(table, *row, [column])).or_default() += 1.0;
        }
        has_key |= 10 * counts.len() >= 9 * distinct.len();
        by_chance *= counts.values().map(|own| (own / distinct.len() as f64).powi(2)).sum::<f64>();
    }
    (has_key && repeated.len() as f64 > 10.0 * by_chance).then(|| {
        let (count, line) = (repeated.len(), table.line(repeated[0]));
        format!("{count} of {rows} rows repeat an earlier row, the first in line {line}")
    })
}

/// Finds the newest days that have less than a third of the cases that the earlier days suggest.
fn find_late_labels(table: &Table, schema: &Schema) -> Option<String> {
    let [others, cases, _] = split_rows(table, schema)?;
    let count_by_day = |column: usize| {
        let (dates, mut days) = (table.dates(column).ok()?, BTreeMap::<_, [f64; 2]>::new());
        for (rows, is_case) in [(&others, 0.0), (&cases, 1.0)] {
            for day in rows.iter().filter_map(|row| dates.day(*row).ok().flatten()) {
                let [all, positive] = days.entry(day).or_default();
                (*all, *positive) = (*all + 1.0, *positive + is_case);
            }
        }
        // A date that only some rows have, such as that of a chargeback, does not order the table.
        let dated: f64 = days.values().map(|[all, _]| all).sum();
        let is_complete = dated >= 0.9 * (others.len() + cases.len()) as f64;
        (is_complete && days.len() >= LEAST_DAYS).then(|| (column, Vec::from_iter(days)))
    };
    // Dates of birth and of opening span more days than those of the events.
    let columns = (0..table.header().len()).filter(|column| table.has_dates(*column));
    let (column, days) = columns.filter_map(count_by_day).min_by_key(|(_, days)| days.len())?;
    let mut sums = vec![[0.0; 2]];
    for (at, (_, [all, positive])) in days.iter().enumerate() {
        sums.push([sums[at][0] + all, sums[at][1] + positive]);
    }
    let count = |from: usize, to: usize| [0, 1].map(|at| sums[to][at] - sums[from][at]);
    let test = |cut: usize| {
        let ([earlier, _], [rows, found]) = (count(0, cut), count(cut, days.len()));
        // The calmer half sets the rate, so that an earlier wave of fraud raises no alarm.
        let [one, other] = [count(0, cut / 2), count(cut / 2, cut)].map(|[all, own]| own / all);
        let rate = one.min(other);
        let pooled = (rate * earlier + found) / (earlier + rows);
        let term =
            |own: f64, all: f64| if own > 0.0 { own * (own / all / pooled).ln() } else { 0.0 };
        let surprise = term(rate * earlier, earlier) + term(found, rows);
        // A weekend can be quiet, so a few days must have almost no case.
        let factor = if days.len() - cut < 4 { 20.0 } else { 3.0 };
        let is_late = factor * found < rate * rows && surprise >= ACCIDENT;
        is_late.then_some((surprise, cut, rate * rows))
    };
    let found = (days.len() / 3..days.len()).filter_map(test);
    let (_, cut, expected) = found.max_by(|one, other| one.0.total_cmp(&other.0))?;
    let ([rows, found], day) = (count(cut, days.len()), days[cut].0);
    Some(format!(
        "labels seem to be late, because {found} of the {rows} rows with {} from {day} on are {:?}, where earlier days suggest \
         {expected:.0}",
        table.header()[column],
        schema.classes[1]
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn find(header: &str, row: impl Fn(usize) -> String) -> Vec<String> {
        let rows: String = (0..2800).map(|at| row(at) + "\n").collect();
        let table = Table::parse(format!("{header}\n{rows}").as_bytes()).unwrap();
        let classes = vec!["0".into(), "1".into()];
        find_export_faults(&table, &Schema { columns: Vec::new(), target: "y".into(), classes })
    }

    #[test]
    fn rows_that_are_equal_by_chance_are_no_fault() {
        let with_id = |distinct| find("id,x,y", |at| format!("{0},{0},0", at % distinct));
        let fault = "100 of 2800 rows repeat an earlier row, the first in line 2702";
        assert_eq!((with_id(2700), with_id(2790)), (vec![fault.to_owned()], Vec::new()));
        let case = |at: usize| format!("{0},{0},1", at % 80);
        let joined = find("id,x,y", |at| if at < 100 { case(at) } else { format!("{at},{at},0") });
        assert_eq!(joined, ["20 of 2800 rows repeat an earlier row, the first in line 82"]);
        assert!(find("amount,y", |at| format!("{},0", at % 997)).is_empty());
        assert!(find("a,b,y", |at| format!("{},{},0", at % 50, at % 49)).is_empty());
    }

    #[test]
    fn newest_days_without_cases_are_a_fault_but_an_earlier_wave_is_not() {
        let with = |is_case: fn(usize, usize) -> bool| {
            find("born,exported,day,y", |at| {
                let (day, year) = (at % 28 + 1, 1000 + at);
                let label = u8::from(is_case(day, at / 28));
                format!("{year}-01-01,2026-04-01,2026-03-{day:02},{label}")
            })
        };
        let fault = "labels seem to be late, because 0 of the 500 rows with day from 2026-03-24 on are \"1\", where earlier \
                     days suggest 20";
        assert_eq!(with(|day, row| day < 24 && row < 4), [fault]);
        assert!(with(|_, row| row < 4).is_empty());
        assert!(with(|day, row| row < if day < 27 { 20 } else { 2 }).is_empty());
        assert!(with(|day, row| row < if day == 12 { 100 } else { 1 }).is_empty());
    }
}
