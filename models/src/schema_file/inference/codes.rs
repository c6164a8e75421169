//! Tells columns of codes from columns of amounts, where both look like numbers.

use std::collections::HashMap;

use super::infer::SENT_LEVEL_ROWS;
use crate::remark::{Remark, RemarkKind};
use crate::table::schema_cells::is_padded;
use crate::table::words::spell_fraction;
use crate::table::{Cell, Table, canonical};

/// Words that end the name of a column of codes, such as `mcc`, `merchant_zip` or `appVersion`.
const CODE_WORDS: [&str; 11] =
    ["mcc", "zip", "zipcode", "postcode", "plz", "sic", "naics", "nace", "blz", "code", "version"];

/// Amounts have more values than this, and a second spelling of one means nothing.
const MOST_VERSIONS: usize = 200;

pub(super) fn has_code_name(name: &str) -> bool {
    let last = name.rsplit(|c: char| !c.is_alphabetic()).find(|word| !word.is_empty());
    let last = last.unwrap_or_default();
    let hump = last.rfind(char::is_uppercase).and_then(|at| last.get(at..));
    [Some(last), hump].into_iter().flatten().any(|word| CODE_WORDS.contains(&&*word.to_lowercase()))
}

fn list_padded_rows(table: &Table, position: usize) -> impl Iterator<Item = usize> {
    (0..table.rows()).filter(move |row| match table.cell(*row, position) {
        Cell::Text(text) => is_padded(text),
        _ => false,
    })
}

/// Returns a note if a column of numbers holds codes, by its name or its leading zeros.
pub(super) fn find_codes(table: &Table, position: usize) -> Option<Remark> {
    let name = &table.header()[position];
    // Other parties see the kind, so a few rows must not decide it.
    let why = if has_code_name(name) {
        "its name"
    } else if list_padded_rows(table, position).nth(SENT_LEVEL_ROWS - 1).is_some() {
        "its leading zeros"
    } else {
        return None;
    };
    let text = format!(
        "column {name} is a category, because of {why}; if it holds amounts, add --numeric {name}"
    );
    Some(Remark::note(text).about(RemarkKind::Codes, name))
}

/// Returns a warning if a column that is read as numbers has cells that only codes would have.
pub(super) fn doubt_amounts(table: &Table, position: usize) -> Option<Remark> {
    let name = &table.header()[position];
    let padded = list_padded_rows(table, position).next();
    let padded = padded.map(|row| format!("{} has a leading zero", table.quote(row, position)));
    let what = padded.or_else(|| find_twins(table, position))?;
    let what = format!(
        "{what}, but the column is read as numbers; if it holds codes, add --categorical {name}"
    );
    Some(Remark::of_column(RemarkKind::Codes, name, &what))
}

/// Names two spellings of one fraction, such as `1.1` and `1.10`, in a column with few values.
fn find_twins(table: &Table, position: usize) -> Option<String> {
    let mut spellings = HashMap::new();
    let mut twins = None;
    let is_whole =
        |row: &usize| matches!(table.cell(*row, position), Cell::Number(x) if x.fract() == 0.0);
    for row in (0..table.rows()).filter(|row| !is_whole(row)) {
        let Some(text) = spell_fraction(&table.spell(row, position)) else { continue };
        let first = spellings.entry(canonical(&text)).or_insert_with(|| text.clone());
        if *first != text {
            twins.get_or_insert_with(|| format!("{first:?} and {text:?} count as one value"));
        }
        if spellings.len() > MOST_VERSIONS {
            return None;
        }
    }
    twins
}

#[cfg(test)]
mod tests {
    use quorate_protocols::workload::ColumnKind;

    use super::*;
    use crate::schema_file::describe::infer_schema_file;
    use crate::schema_file::inference::infer::Hints;

    /// Returns the name and the kind of the first column, and the kinds of the remarks about it.
    fn infer(name: &str, cells: &[&str]) -> (String, ColumnKind, Vec<RemarkKind>) {
        let row = |row: usize| format!("{},{}\n", cells[row % cells.len()], row / 7 % 2);
        let text = format!("{name},y\n{}", String::from_iter((0..120).map(row)));
        let table = Table::parse(text.as_bytes()).unwrap();
        let (schema, report) =
            infer_schema_file(&table, Some("y"), &[], &Hints::default(), &[]).unwrap();
        let column = schema.file.columns[0].clone();
        (column.name, column.kind, report.remarks.iter().map(|remark| remark.kind).collect())
    }

    #[test]
    fn codes_are_categories_and_a_note_says_so() {
        for (name, cells, levels) in [
            ("mcc", ["5411", "5812"], ["5411", "5812"]),
            ("merchantZip", ["10115", "80331"], ["10115", "80331"]),
            ("branch", ["0742", "5812"], ["742", "5812"]),
            ("app_version", ["1.1", "1.10"], ["1.1", "1.10"]),
        ] {
            let (_, kind, remarks) = infer(name, &cells);
            assert_eq!(kind, ColumnKind::Category { levels: levels.map(str::to_owned).into() });
            assert_eq!(remarks, [RemarkKind::Codes], "{name}");
        }
    }

    #[test]
    fn amounts_stay_numbers_with_a_warning_only_if_they_could_be_codes() {
        let few_zeros = [vec!["0742"], vec!["5812"; 9]].concat();
        for (name, cells, is_doubted) in [
            ("basic", &["12.50", "3.10", "00"][..], false),
            ("codes_sent", &["1", "2"], false),
            ("release", &["1.1", "1.10"], true),
            ("branch", &few_zeros, true),
        ] {
            let (_, kind, remarks) = infer(name, cells);
            assert!(matches!(kind, ColumnKind::Numeric { .. }), "{name}");
            assert_eq!(remarks == [RemarkKind::Codes], is_doubted, "{name}");
        }
    }

    #[test]
    fn a_duration_gives_its_seconds() {
        let (name, kind, _) = infer("call_duration", &["0:05", "0:55", "41:07"]);
        assert_eq!(name, "call_duration.seconds");
        assert_eq!(kind, ColumnKind::Numeric { offset: 0.0, scale_log2: 12 });
    }
}
