//! Shortens the warnings and notes of several banks, which can be hundreds, to what a person reads.

use std::sync::{Mutex, PoisonError};

use quorate_client::internal::{Remark, RemarkKind};

/// The most remarks of one kind that are all printed.
const MOST_ALIKE: usize = 3;

/// The remarks that the command has seen, each with its table.
static KNOWN: Mutex<Vec<(String, Remark)>> = Mutex::new(Vec::new());

/// Returns whether a party's remark only repeats what an `earlier` step has found.
fn repeats(remark: &Remark, earlier: &Remark) -> bool {
    use RemarkKind::{
        ExcessLevels, IdentifyingLevels, MissingValues, RareLevels, UnfitLevels, UnknownValues,
    };
    let has_same_cause = matches!(
        (earlier.kind, remark.kind),
        (MissingValues, MissingValues)
            | (RareLevels | ExcessLevels | UnfitLevels | IdentifyingLevels, UnknownValues)
    );
    remark.text == earlier.text || has_same_cause && remark.column == earlier.column
}

/// Returns the `remarks` about a table that no earlier step has made, also of the table that it is a part of.
pub(super) fn keep_news(table: &str, mut remarks: Vec<Remark>) -> Vec<Remark> {
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    let is_known = |remark: &Remark| {
        known.iter().any(|(whole, earlier)| is_part_of(table, whole) && repeats(remark, earlier))
    };
    remarks.retain(|remark| !is_known(remark));
    known.extend(remarks.iter().map(|remark| (table.to_owned(), remark.clone())));
    remarks
}

fn is_part_of(table: &str, whole: &str) -> bool {
    table == whole || table.strip_suffix(whole).is_some_and(|rest| rest.ends_with(" of "))
}

/// Adds the table's name to each remark about it. One that all tables have appears once, without a
/// name.
pub(super) fn name_tables(tables: &[(&str, Vec<Remark>)]) -> Vec<Remark> {
    let mut named = Vec::new();
    for (table, remarks) in tables {
        for mut remark in remarks.iter().cloned() {
            if !tables.iter().all(|(_, other)| other.contains(&remark)) {
                remark.text = format!("{table}: {}", remark.text);
            }
            if !named.contains(&remark) {
                named.push(remark);
            }
        }
    }
    named
}

/// Replaces many remarks of one kind about columns by the first, and the columns of all.
pub(super) fn fold_similar(remarks: Vec<Remark>) -> Vec<Remark> {
    let mut groups: Vec<Vec<Remark>> = Vec::new();
    for remark in remarks {
        let is_alike = |first: &Remark| {
            first.kind == remark.kind && first.column.is_some() && remark.column.is_some()
        };
        match groups.iter_mut().find(|group| is_alike(&group[0])) {
            Some(group) => group.push(remark),
            None => groups.push(vec![remark]),
        }
    }
    groups.into_iter().flat_map(fold_group).collect()
}

fn fold_group(group: Vec<Remark>) -> Vec<Remark> {
    if group.len() <= MOST_ALIKE {
        return group;
    }
    let mut columns = Vec::new();
    for column in group.iter().filter_map(|remark| remark.column.as_deref()) {
        if !columns.contains(&column) {
            columns.push(column);
        }
    }
    let (first, others, columns) = (&group[0], group.len() - 1, columns.join(", "));
    let text = format!("{}\n  and {others} similar ones, about {columns}", first.text);
    vec![Remark { text, ..first.clone() }]
}

#[cfg(test)]
mod tests {
    use quorate_client::internal::{OmissionCause, RemarkKind};

    use super::*;

    #[test]
    fn many_similar_warnings_become_one_that_names_every_column() {
        let id = Remark::warning("column id is left out: it identifies the rows")
            .about(RemarkKind::LeftOut(OmissionCause::RowKey), "id");
        let gap = |column, rows| {
            let what = format!("{rows} rows have no number");
            Remark::of_column(RemarkKind::MissingValues, column, &what)
        };
        let a = vec![id.clone(), gap("age", 3), gap("rate", 4)];
        let b =
            vec![gap("age", 5), id.clone(), gap("debt", 6), Remark::warning("a title is skipped")];
        let texts = [
            id.text.as_str(),
            "a.csv: column age: 3 rows have no number\n  and 3 similar ones, about age, rate, debt",
            "b.csv: a title is skipped",
        ];
        let folded = fold_similar(name_tables(&[("a.csv", a), ("b.csv", b)]));
        assert_eq!(folded.iter().map(|remark| &remark.text).collect::<Vec<_>>(), texts);
    }

    #[test]
    fn only_remarks_of_one_kind_about_columns_are_folded() {
        let causes = [OmissionCause::Empty, OmissionCause::Dates].repeat(MOST_ALIKE);
        let omit = |cause| Remark::of_column(RemarkKind::LeftOut(cause), "x", "the same words");
        let mut remarks: Vec<Remark> = causes.into_iter().map(omit).collect();
        remarks.extend(vec![Remark::warning("no column"); MOST_ALIKE + 1]);
        assert_eq!(fold_similar(remarks.clone()).len(), remarks.len());
    }
}
