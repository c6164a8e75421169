//! Implements the reading of a column that has a role, such as the weight of each row.

use quorate_protocols::workload::ColumnRole;

use crate::error::LearnError;
use crate::table::{CellValue, Table};

/// Returns the value that each row of `table` has for a role.
///
/// # Errors
/// [`LearnError::Data`] if the column is absent, or cannot be read at all.
pub(crate) fn read_role(
    table: &Table,
    name: &str,
    role: &ColumnRole,
) -> Result<Vec<f64>, LearnError> {
    if !role.has_values() {
        return Ok(Vec::new());
    }
    let (position, rows) = (table.source_position(name)?, 0..table.rows());
    let read_numbers = || {
        let numbers = table.numbers(position)?;
        let number = |row| match numbers.get(row) {
            CellValue::Number(value) => value,
            _ => f64::NAN,
        };
        Ok(rows.clone().map(number).collect::<Vec<f64>>())
    };
    if *role != ColumnRole::ValidationDate {
        return read_numbers();
    }
    // Many tables count seconds or steps from their first row, and numbers such as 20260601 are in
    // order too.
    let numbers = read_numbers().unwrap_or_default();
    if 2 * numbers.iter().filter(|number| !number.is_nan()).count() > rows.len() {
        return Ok(numbers);
    }
    let dates = table.dates(position)?;
    let seconds = |row| {
        let stamp = dates.get(row).ok()??;
        Some(stamp.date.and_time(stamp.time.unwrap_or_default()).and_utc().timestamp() as f64)
    };
    Ok(rows.clone().map(|row| seconds(row).unwrap_or(f64::NAN)).collect())
}
