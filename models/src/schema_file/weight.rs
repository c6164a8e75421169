//! Declares the weight column of a schema file, with bounds that follow from the table.

use quorate_protocols::workload::{Column, ColumnKind, ColumnRole, WeightBounds};

use super::SchemaDocument;
use crate::error::LearnError;
use crate::rows::role_column::read_role;
use crate::table::{LevelIndex, Table};

impl SchemaDocument {
    /// Makes the column `name` of `table` the weight. Inference must have ignored it, and the positive class must be chosen.
    ///
    /// # Errors
    /// [`LearnError::Data`] with the line, if a row with a label has no weight, a negative one, or one that no job allows.
    pub fn declare_weight(&mut self, table: &Table, name: &str) -> Result<(), LearnError> {
        let schema = self.file.to_schema()?.0;
        let (position, target) = (table.position(name)?, table.position(&schema.target)?);
        let most = WeightBounds::MOST;
        let weights = read_role(table, name, &ColumnRole::Weight(WeightBounds::new(most, None)))?;
        let (classes, mut largest) = (LevelIndex::new(&schema.classes), [1f64; 2]);
        for (row, weight) in weights.into_iter().enumerate() {
            let label = table.cell(row, target);
            if label.is_missing() {
                continue;
            }
            if !(0.0..=most).contains(&weight) {
                let what = format!("is not a weight; write a number from 0 to {most}");
                return Err(table.at(row, position, &what));
            }
            let is_positive = schema.classes.len() == 2 && classes.find(label) == Some(1);
            largest[usize::from(is_positive)] = weight.max(largest[usize::from(is_positive)]);
        }
        let [other, positive] = largest.map(round_up);
        let bounds = WeightBounds::new(other.max(positive), (positive < other).then_some(positive));
        let bounds = match schema.classes.len() {
            2 => bounds,
            _ => WeightBounds::new(bounds.max, None),
        };
        let name = table.header().get(position).map_or(name, String::as_str).to_owned();
        self.file.columns.push(Column { name, kind: ColumnKind::Role(ColumnRole::Weight(bounds)) });
        Ok(())
    }
}

/// Rounds up to a whole number with at most two significant digits, so that the file shows no single row's weight.
fn round_up(weight: f64) -> f64 {
    let step = [1.0, 10.0].into_iter().find(|step| weight <= 100.0 * step).unwrap_or(100.0);
    (weight / step).ceil() * step
}
