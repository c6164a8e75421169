//! Implements the ranges with which a new job reads numbers: wide ones for private rules, and the schema's for other models.
//!
//! Frauds sit in tails that a schema with noise does not keep. Rules find their bins within any range, so they lose nothing by a
//! wide one.

use quorate_protocols::internal::{OPEN_SCALE, power_above};
use quorate_protocols::workload::{Column, ColumnKind, Quantity};

use crate::rows::expected::Expectations;
use crate::table::{TimePart, list_names};

/// Private rules clip at so many times the larger bound of a range.
const RULES_WIDENING: f64 = 16.0;
/// Private rules clip a number without a range at 2^12.
const RULES_OPEN_SCALE: i16 = 12;

/// Returns whether a column is a number without a range.
pub(crate) const fn lacks_range(kind: &ColumnKind) -> bool {
    matches!(kind, ColumnKind::Measure { of: Quantity::Number, scale_log2: OPEN_SCALE, .. })
}

/// Gives a number the range of private rules, and returns the larger bound of its former range. Hours, weekdays and dates have
/// no tails.
pub(super) fn widen_column(column: &mut Column) -> Option<f64> {
    if TimePart::split_inferred(column).is_some_and(|(_, part)| part != TimePart::Seconds) {
        return None;
    }
    let is_open = lacks_range(&column.kind);
    let (ColumnKind::Numeric { offset, scale_log2 }
    | ColumnKind::Measure { of: Quantity::Number, offset, scale_log2, .. }) = &mut column.kind
    else {
        return None;
    };
    if is_open {
        *scale_log2 = RULES_OPEN_SCALE;
        return Some(2f64.powi(RULES_OPEN_SCALE.into()));
    }
    // A column that was 0 in all rows has no bound to multiply.
    let is_zero = *offset == 0.0 && *scale_log2 == power_above(0.0);
    let bound = offset.abs() + 2f64.powi((*scale_log2).into());
    *offset = 0.0;
    *scale_log2 = if is_zero { RULES_OPEN_SCALE } else { power_above(RULES_WIDENING * bound) };
    Some(if is_zero { 2f64.powi(RULES_OPEN_SCALE.into()) } else { bound })
}

/// Widens the `columns` of new private rules. Scorers still judge a table by the former bounds, which `expected` keeps.
pub(crate) fn widen_for_rules(columns: &mut [Column], expected: &mut Expectations) {
    for column in columns {
        if let Some(bound) = widen_column(column) {
            expected.entry(column.name.clone()).or_default().bound = Some(bound);
        }
    }
}

/// Returns the `columns` that lack a range, with the remedy.
pub(crate) fn ask_for_ranges<'a>(columns: impl Iterator<Item = &'a Column>) -> Option<String> {
    let open = columns.filter(|column| lacks_range(&column.kind));
    let names = Vec::from_iter(open.map(|column| column.name.clone()));
    (!names.is_empty()).then(|| {
        format!(
            "the schema has no range for {}, and only private rules need none; add `min` and `max` in the schema file \
             (`quorate schema infer`, then --schema), or leave the columns out (--ignore)",
            list_names(&names)
        )
    })
}
