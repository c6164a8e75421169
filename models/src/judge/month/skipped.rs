//! Finds what the reader of an export has skipped, or cannot read.

use quorate_protocols::workload::{ColumnKind, Quantity, Schema};

use crate::remark::{Remark, RemarkKind, RemarkLevel};
use crate::table::window::EventDays;
use crate::table::{CellValue, Table};

/// Returns a finding for broken lines, one for the reader's other notes, and one for unreadable cells.
pub(super) fn find_skipped(
    table: &Table,
    schema: &Schema,
    days: Option<&EventDays>,
    classes: Option<&[Vec<usize>; 3]>,
) -> Vec<Remark> {
    let (mut notes, mut findings) = (table.notes().to_vec(), Vec::new());
    let share = |rows: usize| rows as f64 / table.rows() as f64;
    if let Some(note) = table.describe_unread() {
        notes.retain(|other| *other != note);
        // The label of such a line is unknown, and a free text that breaks it is typical of a fraud.
        findings.push(
            Remark::new(RemarkLevel::Doubt, RemarkKind::BrokenLines, note)
                .of_size(share(table.unread.len())),
        );
    }
    if !notes.is_empty() {
        findings.push(
            Remark::new(RemarkLevel::Warning, RemarkKind::SkippedLines, notes.join("; "))
                .of_size(notes.len() as f64),
        );
    }

    let filled = |position: usize| {
        (0..table.rows()).filter(move |row| !table.cell(*row, position).is_missing())
    };
    let mut cells: Vec<(usize, Vec<usize>)> = Vec::new();
    for column in &schema.columns {
        if let ColumnKind::Numeric { .. } | ColumnKind::Measure { of: Quantity::Number, .. } =
            column.kind
            && let Ok((position, None)) = table.locate(&column.name)
            && let Ok(numbers) = table.numbers(position)
        {
            let is_text = |row: &usize| matches!(numbers.get(*row).or_truth(), CellValue::Other(_));
            cells.push((position, filled(position).filter(is_text).collect()));
        }
    }
    cells.extend(days.map(|own| {
        (own.column, filled(own.column).filter(|row| own.days[*row].is_none()).collect())
    }));
    cells.extend(
        table.position(&schema.target).ok().zip(classes.map(|[.., unknown]| unknown.clone())),
    );
    cells.retain(|(_, rows)| !rows.is_empty());
    let describe = |(position, rows): &(usize, Vec<usize>)| {
        let (name, text, line) =
            (&table.header()[*position], table.quote(rows[0], *position), table.name_line(rows[0]));
        format!("column {name}: {} values cannot be read, such as {text} in {line}", rows.len())
    };
    if !cells.is_empty() {
        let text = Vec::from_iter(cells.iter().map(describe)).join("; ");
        let size = share(cells.iter().map(|(_, rows)| rows.len()).sum());
        findings.push(
            Remark::new(RemarkLevel::Warning, RemarkKind::UnreadableValues, text).of_size(size),
        );
    }
    findings
}
