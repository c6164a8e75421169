//! Checks the job key `scaling` against a party's table.
//!
//! With a mean between a column's two largest values and a small deviation, the weights of a model react to one row alone.
//!
//! # Security
//! Others see that a party stops, and the job's creator can try many values. So the check reads only the rounded range of the
//! middle 80 % of a column's values, whatever the job's range is.

use quorate_protocols::workload::{Column, ColumnKind, ColumnScaling, Missing, Quantity, Workload};

use super::data::ColumnReader;
use crate::table::Table;
use crate::words::figure;

/// The middle of fewer values would describe single rows.
const LEAST_VALUES: usize = 20;
/// Declared deviations by which the declared mean may lie outside the range.
const MOST_DISTANCE: f64 = 8.0;
/// Declared deviations that the range may span.
const MOST_WIDTH: f64 = 128.0;
/// No value is clipped to a range of 2 to this power, and dividing by it is exact.
const WIDEST_LOG2: i16 = 200;

/// Returns a sentence about the first column whose declared scaling is far from the values in `table`.
#[must_use]
pub fn find_scaling_fault(workload: &Workload, table: &Table) -> Option<String> {
    let (scaling, schema) = (workload.scaling()?, workload.schema()?);
    schema.columns.iter().find_map(|column| {
        let ColumnScaling { mean, deviation } = *scaling.get(&column.name)?;
        let (low, high) = round_middle(read_values(table, column)?)?;
        let distance = (low - mean).max(mean - high);
        (distance > MOST_DISTANCE * deviation || high - low > MOST_WIDTH * deviation).then(|| {
            format!(
                "column {}: the job declares the mean {mean:?} and the deviation {deviation:?}, but most of your values \
                 are from {} to {}",
                column.name,
                figure(low),
                figure(high)
            )
        })
    })
}

fn read_values(table: &Table, column: &Column) -> Option<Vec<f64>> {
    let of = match column.kind {
        ColumnKind::Measure { of, .. } => of,
        _ => Quantity::Number,
    };
    let missing = Missing::Refused;
    let kind = ColumnKind::Measure { of, offset: 0.0, scale_log2: WIDEST_LOG2, missing };
    let mut reader =
        ColumnReader::new(table, &Column { name: column.name.clone(), kind }).ok()?.filling();
    let values = (0..table.rows()).filter_map(|row| reader.read(row).ok()?.0);
    Some(values.filter(|u| !u.is_nan()).map(|u| u * 2f64.powi(WIDEST_LOG2.into())).collect())
}

/// Returns the range from the first to the last decile, rounded outwards to the power of two above its width.
fn round_middle(mut values: Vec<f64>) -> Option<(f64, f64)> {
    if values.len() < LEAST_VALUES {
        return None;
    }
    values.sort_unstable_by(f64::total_cmp);
    let tenth = values.len() / 10;
    let (low, high) = (values[tenth], values[values.len() - 1 - tenth]);
    // A column that mostly has one value must not give that value away.
    let width = if low == high { low.abs() / 2.0 } else { high - low };
    if width == 0.0 {
        return Some((0.0, 0.0));
    }
    let step = libm::exp2(libm::log2(width).ceil());
    Some(((low / step).floor() * step, (high / step).ceil() * step))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_single_value_moves_the_range() {
        let values: Vec<f64> = (0..100).map(|row| f64::from(1000 + 3 * row)).collect();
        for row in 0..100 {
            for other in [-1e9, 1111.0, 1e9] {
                let mut values = values.clone();
                values[row] = other;
                assert_eq!(round_middle(values), Some((1024.0, 1280.0)), "{row} {other}");
            }
        }
        assert_eq!(round_middle([vec![0.0; 95], vec![7.0; 5]].concat()), Some((0.0, 0.0)));
        for usual in [2500.0, 2501.0] {
            assert_eq!(round_middle(vec![usual; 100]), Some((2048.0, 4096.0)));
        }
        assert_eq!(round_middle(values[..19].to_vec()), None);
    }
}
