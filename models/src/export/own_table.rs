//! Rewrites exported trees so that they read their owner's table as it is: under its names, in its units, with its texts.

use std::collections::BTreeMap;

use quorate_protocols::workload::{Column, Schema};

use super::{DecisionTree, Holds, InputKind, ModelSums, PortableModel, Test, edge_where};
use crate::error::LearnError;
use crate::table::usual_spellings::{TextLevels, texts};
use crate::table::{Cell, LevelIndex, OwnTable, TextMap};

/// Returns the own number at which the job's number crosses an `edge`. With a positive `unit`, the numbers below it are below
/// the edge; with a negative one, the others are.
pub(crate) fn convert_edge(edge: f64, unit: f64) -> f64 {
    edge_where(|own| (own * unit >= edge) == (unit > 0.0))
}

/// Returns the error about a line that an export cannot apply.
pub(crate) fn refuse_line(line: &str, column: &str, remedy: &str) -> LearnError {
    LearnError::Data(format!(
        "this export cannot apply the model's `{line}` of column {column}; {remedy}"
    ))
}

impl DecisionTree {
    /// `units` has the factor of each input that has one.
    fn convert(&mut self, units: &[Option<f64>]) {
        let Self::Split(split) = self else { return };
        if let (Test::Below(edge), Some(unit)) = (split.test, units[split.input]) {
            split.test = Test::Below(convert_edge(edge, unit));
            if unit < 0.0 {
                std::mem::swap(&mut split.pass, &mut split.fail);
                split.missing_passes = !split.missing_passes;
            }
        }
        split.pass.convert(units);
        split.fail.convert(units);
    }
}

impl TextLevels {
    /// Gives the owner's texts the levels of their counterparts in a `column`.
    fn translate(&mut self, column: &Column, values: &BTreeMap<String, String>) {
        let index = LevelIndex::of_kind(&column.kind);
        let find = |job: &String| match job.as_str() {
            "" => index.find(Cell::Empty),
            text => index.find(Cell::Text(text)),
        };
        let levels = Vec::from_iter(values.values().map(|job| find(job).unwrap_or(self.other)));
        let own_texts = Vec::from_iter(values.keys().cloned());
        let own_index = if TextMap::new(values).keeps_spellings {
            LevelIndex::of_codes(&own_texts)
        } else {
            LevelIndex::new(&own_texts)
        };
        let own = texts(&own_texts, &own_index);
        // Only an empty cell follows the line for the empty text.
        let is_listed = |place: u32| !own_texts[place as usize].is_empty();
        for (all, added) in [(&mut self.spellings, own.spellings), (&mut self.padded, own.padded)] {
            let mut merged = BTreeMap::from_iter(all.drain(..));
            for (text, level) in &mut merged {
                if let Some(place) = own_index.find(Cell::Text(text)).filter(|own| is_listed(*own))
                {
                    *level = levels[place as usize];
                }
            }
            let added = added.into_iter().filter(|(text, own)| text.is_empty() || is_listed(*own));
            merged.extend(added.map(|(text, place)| (text, levels[place as usize])));
            all.extend(merged);
        }
        self.padded
            .retain(|(text, _)| self.spellings.binary_search_by(|own| own.0.cmp(text)).is_err());
        self.missing = levels.get(own.missing as usize).copied().unwrap_or(self.missing);
        self.has_codes |= own.has_codes;
    }
}

impl PortableModel {
    /// Applies the lines of an adapted model, whose columns are those of `schema`.
    ///
    /// # Errors
    /// [`LearnError::Data`] for a line that no export can express.
    pub(crate) fn read_own_table(
        &mut self,
        schema: &Schema,
        own: &OwnTable,
    ) -> Result<(), LearnError> {
        let remedy =
            "convert the column in your table, and adapt the model again without that line";
        let mut units = Vec::new();
        for (raw, column) in self.columns.iter_mut().zip(schema.inputs()) {
            let name = &column.name;
            match (&mut raw.holds, own.columns.find_values(name)) {
                (Holds::Text(levels), Some(values)) => levels.translate(column, values),
                (_, Some(_)) => return Err(refuse_line("values", name, remedy)),
                (_, None) => {}
            }
            units.push(own.columns.find_unit(name).filter(|_| raw.holds == Holds::Number));
            raw.name = own.columns.supplied_name(name);
            raw.zone = own.find_zone(name).map(String::from);
        }
        let units = Vec::from_iter(self.inputs.iter().map(|input| units[input.column]));
        for (input, unit) in self.inputs.iter_mut().zip(&units) {
            let (InputKind::Ranges { ranges, .. }, Some(unit)) = (&mut input.kind, *unit) else {
                continue;
            };
            for (from, to, _) in ranges {
                let ends = [*from, *to].map(|end| convert_edge(end, unit));
                (*from, *to) = (ends[0].min(ends[1]), ends[0].max(ends[1]));
            }
        }
        let ModelSums::Trees(sums) = &mut self.sums else { return Err(LearnError::State) };
        sums.iter_mut().flat_map(|(_, trees)| trees).for_each(|tree| tree.convert(&units));
        Ok(())
    }
}
