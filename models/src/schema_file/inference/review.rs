//! Compares a schema with noise with the exact one, to tell the owner what the noise has cost.
//!
//! # Security
//! Everything here uses the rows. It can stop the command or warn the owner, but never changes the file.

use quorate_protocols::workload::{Column, ColumnKind, ColumnPart, ColumnRole};

use super::infer::{SENT_LEVEL_ROWS, describe_unlabelled};
use super::noisy::{NoisySchema, lists};
use super::request::{InferredFile, SchemaRequest};
use crate::error::LearnError;
use crate::remark::{OmissionCause, Remark, RemarkKind};
use crate::schema_file::ranges::lacks_range;
use crate::table::{LevelIndex, Table, TimePart};

/// A range that is 2^6 times as wide as the exact one holds a code such as 9999999999.
const MOST_WIDENING: i16 = 6;

/// Fails if the file would misread a column whose kept cells do not show its kind.
pub(super) fn check_guesses(
    table: &Table,
    exact: &InferredFile,
    noisy: &NoisySchema,
    request: &SchemaRequest,
) -> Result<(), LearnError> {
    let holds_texts = |name: &&str| {
        let shown = table.position(name).map(|at| table.evidence(at)).unwrap_or_default();
        shown.others >= SENT_LEVEL_ROWS && shown.others > shown.numbers
    };
    let numbers = noisy.document.file.columns.iter().filter(|own| find_scale(own).is_some());
    let texts = Vec::from_iter(numbers.map(|column| column.name.as_str()).filter(holds_texts));
    if !texts.is_empty() {
        return Err(LearnError::Data(format!(
            "the texts of {0} are too rare for a schema with noise to tell them from numbers; add --categorical {0} or \
             --ignore {0}",
            texts.join(",")
        )));
    }
    match &request.target {
        Some(target)
            if exact.document.target_range.is_some() && !lists(&request.numeric, target) =>
        {
            Err(LearnError::Data(format!(
                "the target {target} has many different numbers; add --numeric {target} for a regression, or --categorical \
                 {target} if they are classes"
            )))
        }
        _ => Ok(()),
    }
}

/// Returns the warnings for the owner.
pub(super) fn list_doubts(table: &Table, exact: &InferredFile, noisy: &NoisySchema) -> Vec<Remark> {
    use RemarkKind::{
        Codes, IdentifyingLevels, InvalidTimes, MergedLevels, MissingValues, UnexportedSpelling,
        UnfitLevels, WordForNothing,
    };
    // The other remarks describe the exact file.
    let is_about_table = |remark: &&Remark| {
        matches!(remark.kind, Codes | InvalidTimes | MergedLevels | MissingValues | WordForNothing)
            || matches!(remark.kind, IdentifyingLevels | UnexportedSpelling | UnfitLevels)
    };
    let mut doubts = Vec::from_iter(exact.report.remarks.iter().filter(is_about_table).cloned());
    doubts.extend(doubt_classes(table, noisy));
    for column in &noisy.document.file.columns {
        doubts.extend(doubt_column(table, column, exact, noisy.least_rows));
    }
    doubts
}

fn find_scale(column: &Column) -> Option<(f64, i16)> {
    match column.kind.parts().next()? {
        ColumnPart::Number { offset, scale_log2 } => Some((offset, scale_log2)),
        ColumnPart::Levels(_) => None,
    }
}

/// Returns the rows of a column that have a value which is not in the `index`.
fn count_unlisted(table: &Table, position: usize, index: &LevelIndex) -> usize {
    let is_unlisted = |row: &usize| {
        !table.cell(*row, position).is_missing() && index.find_in(table, *row, position).is_none()
    };
    (0..table.rows()).filter(is_unlisted).count()
}

fn doubt_classes(table: &Table, noisy: &NoisySchema) -> Vec<Remark> {
    let file = &noisy.document.file;
    let Some(target) = &file.target else { return Vec::new() };
    let Ok(position) = table.position(target) else { return Vec::new() };
    let unlabelled = (0..table.rows()).filter(|row| table.cell(*row, position).is_missing());
    let unlabelled = if file.identifiers.is_empty() { unlabelled.count() } else { 0 };
    let mut doubts = Vec::from_iter(describe_unlabelled(table, target, unlabelled));
    let unlisted = count_unlisted(table, position, &LevelIndex::new(&file.classes));
    if unlisted > 0 && !file.classes.is_empty() {
        let remedy = match file.classes.len() {
            ..=2 => "Name it with --positive, or add it to `classes`",
            _ => {
                "Add it to `classes` in a file from `quorate schema infer`, and pass that with --schema"
            }
        };
        doubts.push(Remark::warning(format!(
            "{unlisted} rows have a class of {target} that the file does not list, because a class needs about {} rows. {remedy}",
            noisy.least_rows
        )));
    }
    doubts
}

fn doubt_column(
    table: &Table,
    column: &Column,
    exact: &InferredFile,
    least_rows: usize,
) -> Option<Remark> {
    let name = &column.name;
    let warn = |kind, what: &str| Some(Remark::of_column(kind, name, what));
    let omitted = exact.report.omitted.iter().find(|omitted| omitted.column == *name);
    let is_used = !crate::schema_file::lacks_levels(&column.kind);
    if let Some(omitted) = omitted.filter(|own| is_used && own.cause != OmissionCause::Empty) {
        let reason = omitted.why.split(['.', ';']).next().unwrap_or_default();
        return warn(RemarkKind::Other, &format!("{reason}; to leave it out, add --ignore {name}"));
    }
    if lacks_range(&column.kind) {
        let what = format!(
            "it has no range, because no size other than 0 has about {least_rows} rows. Private rules need none; for other \
             models, add `min` and `max` in the schema file"
        );
        return warn(RemarkKind::NoRange, &what);
    }
    let Ok(position) = table.position(name) else {
        let (source, _) = TimePart::split(name)?;
        return Some(Remark::note(format!("the schema derives {name} from the column {source}")));
    };
    match (&column.kind, &exact.find_column(name)?.kind) {
        (ColumnKind::Category { levels }, _) => {
            let unlisted = count_unlisted(table, position, &LevelIndex::of_codes(levels));
            let mut what = format!(
                "{unlisted} of {} rows count as \"other\", because a level needs about {least_rows} rows, unless another party \
                 lists it",
                table.rows()
            );
            if levels.is_empty() || table.evidence(position).numbers == unlisted {
                what += &format!(". Numbers become levels only with --categorical {name}");
            }
            warn(RemarkKind::RareLevels, &what).filter(|_| unlisted > 0)
        }
        (ColumnKind::Role(ColumnRole::Weight(own)), ColumnKind::Role(ColumnRole::Weight(real))) => {
            let positive = real.max_positive.unwrap_or(real.max);
            let is_short = own.max < real.max || own.max_positive.unwrap_or(own.max) < positive;
            let what = "some weights exceed the bounds in the schema file, and their rows would not count; raise the bounds";
            warn(RemarkKind::Other, what).filter(|_| is_short)
        }
        (_, ColumnKind::Category { .. }) => warn(
            RemarkKind::Codes,
            &format!("it seems to hold codes; if so, add --categorical {name}"),
        ),
        _ => {
            let (_, scale) = find_scale(column)?;
            let (offset, exact_scale) = find_scale(exact.find_column(name)?)?;
            let what = "its range holds a code far from all other values, which makes the bins coarse; narrow it in the schema file";
            warn(RemarkKind::Other, what)
                .filter(|_| offset == 0.0 && scale >= exact_scale + MOST_WIDENING)
        }
    }
}
