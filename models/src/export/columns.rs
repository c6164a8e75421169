//! The columns of a schema as other systems read them.

use chrono::NaiveDate;
use quorate_protocols::workload::{Column, ColumnKind, Quantity, Schema};

use super::{Holds, InputKind, ModelInput, RawColumn};
use crate::error::LearnError;
use crate::table::usual_spellings::texts;
use crate::table::{LevelIndex, number, range};

/// Returns the columns of a schema, and an input for each of its parts in their order.
///
/// # Errors
/// [`LearnError::Data`] when a column mixes texts and ranges of numbers.
pub(in super::super) fn portable_columns(
    schema: &Schema,
) -> Result<(Vec<RawColumn>, Vec<ModelInput>), LearnError> {
    let (mut columns, mut inputs) = (Vec::new(), Vec::new());
    for (place, column) in schema.inputs().enumerate() {
        let (holds, kind) = read(column)?;
        let parts = column.kind.parts().count();
        inputs.push(ModelInput { column: place, kind });
        inputs.extend((1..parts).map(|_| ModelInput { column: place, kind: InputKind::IsPresent }));
        columns.push(RawColumn { name: column.name.clone(), holds, zone: None });
    }
    Ok((columns, inputs))
}

fn read(column: &Column) -> Result<(Holds, InputKind), LearnError> {
    Ok(match &column.kind {
        ColumnKind::Numeric { .. } | ColumnKind::Measure { of: Quantity::Number, .. } => {
            (Holds::Number, InputKind::Value)
        }
        ColumnKind::Measure { of: Quantity::Days, .. } => (Holds::Date, InputKind::Value),
        ColumnKind::Role(_) => return Err(LearnError::State),
        ColumnKind::Weekday => (Holds::Date, InputKind::Weekday),
        ColumnKind::Month { levels } => {
            let months = levels.iter().zip(0..).map(|(level, index)| {
                let (from, to) = month(level).ok_or_else(|| {
                    let what = format!("{level:?} of column {:?} is not a month", column.name);
                    LearnError::Data(format!(
                        "{what} such as 2026-06, so an exported model cannot match it"
                    ))
                })?;
                Ok((from, to, index))
            });
            let ranges = months.collect::<Result<_, LearnError>>()?;
            let other = u32::try_from(levels.len()).unwrap_or(u32::MAX);
            (Holds::Date, InputKind::Ranges { ranges, missing: other, other })
        }
        ColumnKind::Category { levels } if levels.iter().any(|level| range(level).is_some()) => {
            (Holds::Number, ranges(column, levels)?)
        }
        ColumnKind::Category { levels } | ColumnKind::Codes { levels } => {
            (Holds::Text(texts(levels, &LevelIndex::of_kind(&column.kind))), InputKind::Value)
        }
    })
}

/// Returns the first day of a month such as 2026-06 and that of the next month, in days since 1970-01-01.
fn month(level: &str) -> Option<(f64, f64)> {
    let first = NaiveDate::parse_from_str(&format!("{level}-01"), "%Y-%m-%d").ok()?;
    let next = first.checked_add_months(chrono::Months::new(1))?;
    let days = |date: NaiveDate| date.signed_duration_since(NaiveDate::default()).num_days() as f64;
    Some((days(first), days(next)))
}

/// Returns the input of a category whose levels are ranges of numbers, such as `18..30`.
fn ranges(column: &Column, levels: &[String]) -> Result<InputKind, LearnError> {
    let other = u32::try_from(levels.len()).unwrap_or(u32::MAX);
    let (mut single, mut wide, mut missing) = (Vec::new(), Vec::new(), other);
    for (level, index) in levels.iter().zip(0..) {
        match (range(level), number(level)) {
            (Some((from, to)), _) => {
                wide.push((from.max(f64::MIN), to.min(f64::MAX), index));
            }
            // A number that is a level by itself is found before the ranges.
            (None, Some(value)) => single.push((value, value.next_up(), index)),
            (None, None) if level.is_empty() => missing = index,
            (None, None) => {
                return Err(LearnError::Data(format!(
                    "column {:?} mixes numeric ranges with the text {level:?}, which onnx, pmml and sql cannot distinguish; \
                     export boosted trees as xgboost, or train with only ranges or only texts in this column",
                    column.name
                )));
            }
        }
    }
    single.extend(wide);
    Ok(InputKind::Ranges { ranges: single, missing, other })
}

/// Returns the least number of which `is_above` is true, if it is false of all below and true of all above.
pub(in super::super) fn edge_where(is_above: impl Fn(f64) -> bool) -> f64 {
    // Bits of floating-point numbers, turned so that they have the order of the numbers.
    let turned = |bits: i64| bits ^ ((bits >> 63).cast_unsigned() >> 1).cast_signed();
    let key = |x: f64| turned(x.to_bits().cast_signed());
    let value = |key: i64| f64::from_bits(turned(key).cast_unsigned());
    let (mut below, mut above) = (key(f64::MIN), key(f64::MAX));
    if is_above(f64::MIN) {
        return f64::MIN;
    }
    while i128::from(above) - i128::from(below) > 1 {
        let middle = below.midpoint(above);
        if is_above(value(middle)) { above = middle } else { below = middle }
    }
    // -0 and 0 are equal.
    value(above) + 0.0
}
