//! Infers what a schema file says beyond a job's columns: the range of a numeric target, and the
//! figures that reveal another unit or zone.
//!
//! # Security
//! Other parties read the file. A [trait](ColumnTraits) therefore rests on at least
//! [`SENT_LEVEL_ROWS`] rows, and ranges are round. That is no differential privacy, which only
//! [`SchemaRequest`](super::SchemaRequest) gives.

use quorate_protocols::internal::{Clock, ColumnTraits, Sign};
use quorate_protocols::workload::{Column, ColumnKind, MAX_LEVELS};

use super::inference::infer::{
    Hints, INFERRED_CLASSES, LeftOut, SENT_CLASS_ROWS, SENT_LEVEL_ROWS, describe_unlabelled,
    find_sent_range, infer_sent_columns, into_released, list_numbers,
};
use super::{PartySchema, SchemaDocument};
use crate::error::LearnError;
use crate::remark::{InferenceReport, OmissionCause, OmittedColumn, Remark, RemarkKind};
use crate::table::{DeclaredType, Table, TimePart, number};

/// Distinct numbers up to which a target always has classes.
const FEW_CLASSES: usize = 10;
/// Largest ratio of the bounds of a median that a file states as typical.
pub(super) const MOST_SPREAD: f64 = 4.0;
/// Values below which a share or a median is chance.
pub(crate) const LEAST_VALUES: usize = 30;

impl SchemaDocument {
    /// As [`PartySchema::infer_keeping`], but the target may be a number, unless `hints` call it
    /// categorical.
    ///
    /// # Errors
    /// [`LearnError::Data`] naming the column.
    pub fn infer(
        table: &Table,
        target: Option<&str>,
        identifiers: &[String],
        hints: &Hints,
        kept: &[String],
    ) -> Result<(Self, Vec<LeftOut>, Vec<String>), LearnError> {
        let (document, report) = infer_schema_file(table, target, identifiers, hints, kept)?;
        let (left_out, notes) = into_released(report);
        Ok((document, left_out, notes))
    }
}

/// Implements [`SchemaDocument::infer`].
///
/// # Errors
/// [`LearnError::Data`] naming the column.
pub fn infer_schema_file(
    table: &Table,
    target: Option<&str>,
    identifiers: &[String],
    hints: &Hints,
    kept: &[String],
) -> Result<(SchemaDocument, InferenceReport), LearnError> {
    // Vertical jobs merge no files, and no label may decide a public range.
    let is_vertical = !identifiers.is_empty();
    let position = target.map(|name| table.position(name)).transpose()?;
    let is_named = |at| hints.categorical.iter().any(|name| table.position(name).ok() == Some(at));
    let declared = position.and_then(|at| table.find_declared(at));
    let is_number = declared == Some(DeclaredType::Number);
    let is_open =
        |at: &usize| !is_vertical && !is_named(*at) && declared != Some(DeclaredType::Category);
    let range = position.filter(is_open);
    let range = range.and_then(|at| Some((at, find_target_range(table, at, is_number)?)));
    if let Some(target) = target.filter(|_| is_number && range.is_none()) {
        return Err(LearnError::Data(match is_vertical {
            true => format!(
                "a vertical job cannot infer the range of {target}; ignore it here, and set its range in the job file"
            ),
            false => format!(
                "the target {target} is declared numeric, but holds texts or nothing; correct it, or remove the declaration"
            ),
        }));
    }
    let (mut file, mut report) = match range {
        None => PartySchema::infer_with_report(table, target, identifiers, hints, kept)?,
        Some((position, _)) => infer_regression(table, position, hints, kept)?,
    };
    if let Some(target) = position.filter(is_open).map(|at| &table.header()[at])
        && file.classes.len() > FEW_CLASSES
        && file.classes.iter().all(|class| number(class).is_some())
    {
        report.remarks.push(Remark::warning(format!(
            "the {} whole numbers of {target} are read as classes. If they are amounts or counts, add --numeric {target}; \
             --categorical {target} confirms the classes",
            file.classes.len()
        )));
    }
    let mut document =
        SchemaDocument { target_range: range.map(|(_, ends)| ends), ..SchemaDocument::default() };
    if !is_vertical {
        // Other parties may list these values, and this party's rows then count in their levels.
        let is_rare = |omitted: &mut OmittedColumn| omitted.cause == OmissionCause::RareValues;
        for OmittedColumn { column, why, .. } in report.omitted.extract_if(.., is_rare) {
            let text = format!(
                "column {column} lists no level: {why}. A job uses it only if other parties list \
                 levels"
            );
            report.remarks.push(Remark::warning(text).about(RemarkKind::NoLevels, &column));
            let kind = ColumnKind::Category { levels: Vec::new() };
            file.columns.push(Column { name: column, kind });
        }
        file.columns.sort_by_cached_key(|column| table.source_position(&column.name).ok());
    }
    for column in &file.columns {
        let mut traits = find_traits(table, column)?;
        if is_vertical {
            traits = ColumnTraits { typical: None, clock: None, ..traits };
        }
        document.traits.insert(column.name.clone(), traits);
    }
    let is_quantity = |column: &&Column| column.kind.levels().is_empty();
    let quantities = file.columns.iter().filter(is_quantity).map(|column| column.name.as_str());
    let positions = Vec::from_iter(quantities.filter_map(|name| table.source_position(name).ok()));
    let formats = table.find_formats(&positions);
    Ok((SchemaDocument { file, formats, ..document }, report))
}

fn infer_regression(
    table: &Table,
    position: usize,
    hints: &Hints,
    kept: &[String],
) -> Result<(PartySchema, InferenceReport), LearnError> {
    let (target, shown) = (table.header()[position].clone(), table.evidence(position));
    if let Some(row) = shown.first_other {
        let what = "is not a number, unlike most of the target; correct it, or empty the cell";
        return Err(table.at(row, position, what));
    }
    let (columns, mut report) = infer_sent_columns(table, Some(&target), hints, kept, MAX_LEVELS)?;
    report.remarks.extend(describe_unlabelled(table, &target, shown.missing));
    Ok((PartySchema { target: Some(target), columns, ..PartySchema::default() }, report))
}

/// Returns the ends of the target's range, if it holds amounts and not the codes of classes, or `is_declared` to.
fn find_target_range(table: &Table, position: usize, is_declared: bool) -> Option<[f64; 2]> {
    let shown = table.evidence(position);
    let column = table.numbers(position).ok().filter(|_| shown.others * 20 <= shown.numbers)?;
    let mut values = list_numbers(table, &column);
    values.sort_by(f64::total_cmp);
    let counts: Vec<usize> = values.chunk_by(|a, b| a == b).map(<[f64]>::len).collect();
    let rare = counts.iter().filter(|rows| **rows < SENT_CLASS_ROWS).count();
    let is_amount = counts.len() > INFERRED_CLASSES
        || rare * 4 > counts.len()
        || values.iter().any(|value| value.fract() != 0.0);
    if counts.is_empty() || !is_declared && (counts.len() <= FEW_CLASSES || !is_amount) {
        return None;
    }
    let starts_at_0 = is_hardly_negative(&values);
    let (offset, scale_log2) = find_sent_range(values);
    let half = 2f64.powi(scale_log2.into());
    Some([if offset == 0.0 && starts_at_0 { 0.0 } else { offset - half }, offset + half])
}

/// Returns whether too few values are negative to be disclosed, and most are not.
fn is_hardly_negative(values: &[f64]) -> bool {
    let negative = values.iter().filter(|value| **value < 0.0).count();
    negative < SENT_LEVEL_ROWS && negative * 2 < values.len()
}

fn find_traits(table: &Table, column: &Column) -> Result<ColumnTraits, LearnError> {
    let (position, part) = table.locate(&column.name)?;
    if part.is_some() && table.has_dates(position) {
        let is_local = table.count_local_times(position) >= SENT_LEVEL_ROWS;
        let clock = Some(if is_local { Clock::Local } else { Clock::Zoned });
        return Ok(ColumnTraits { clock, ..ColumnTraits::default() });
    }
    let is_number = matches!(column.kind, ColumnKind::Numeric { .. } | ColumnKind::Measure { .. });
    if part.is_some_and(|part| part != TimePart::Seconds) {
        return Ok(ColumnTraits::default());
    }
    let is_complete = matches!(column.kind, ColumnKind::Numeric { .. });
    let gaps = (!is_complete).then(|| round_gaps(table.evidence(position).missing, table.rows()));
    if !is_number || part.is_some() {
        return Ok(ColumnTraits { gaps, ..ColumnTraits::default() });
    }
    let mut values = list_numbers(table, &table.numbers(position)?);
    let starts_at_0 = is_hardly_negative(&values);
    let opposites = Vec::from_iter(values.iter().map(|value| -value));
    let ends_at_0 = !starts_at_0 && is_hardly_negative(&opposites);
    values.retain(|value| *value != 0.0);
    let usual_sign = find_usual_sign(&values);
    values.iter_mut().for_each(|value| *value = value.abs());
    // A median that chance can move far would pass for another unit.
    let is_firm = bound_median(&mut values).is_some_and(|[low, high]| high <= MOST_SPREAD * low);
    let middle = values.len() / 2;
    let typical = (is_firm && middle >= SENT_LEVEL_ROWS).then(|| {
        let median = values.select_nth_unstable_by(middle, f64::total_cmp).1;
        format!("{median:.0e}").parse().ok().filter(|size: &f64| size.is_normal())
    });
    let typical = typical.flatten();
    Ok(ColumnTraits { starts_at_0, ends_at_0, typical, clock: None, usual_sign, gaps })
}

/// Returns the share of the missing values, rounded up to a tenth. A few in a large table are not disclosed.
fn round_gaps(missing: usize, rows: usize) -> f64 {
    if missing < SENT_LEVEL_ROWS && 20 * missing <= rows {
        return 0.0;
    }
    (10 * missing).div_ceil(rows) as f64 / 10.0
}

/// Returns the sign of four in five numbers, none of which is 0.
fn find_usual_sign(values: &[f64]) -> Option<Sign> {
    let positive = values.iter().filter(|value| **value > 0.0).count();
    let counts = [(Sign::Positive, positive), (Sign::Negative, values.len() - positive)];
    let is_usual = |count: usize| count >= LEAST_VALUES && 5 * count >= 4 * values.len();
    counts.into_iter().find(|(_, count)| is_usual(*count)).map(|(sign, _)| sign)
}

/// Returns the values that lie three standard errors below and above the median, unless there are few.
pub(crate) fn bound_median(values: &mut [f64]) -> Option<[f64; 2]> {
    let (middle, reach) = (values.len() / 2, (9 * values.len() / 4).isqrt());
    (values.len() >= LEAST_VALUES).then(|| {
        [middle - reach, middle + reach]
            .map(|at| *values.select_nth_unstable_by(at, f64::total_cmp).1)
    })
}
