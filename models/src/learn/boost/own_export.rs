//! Exports an adapted model so that it reads its owner's table.

use quorate_protocols::workload::{BoostSpec, ColumnPart, Workload};

use super::super::LearnError;
use super::super::model_document::ModelDocument;
use super::super::model_file::ModelFile;
use super::portable::portable;
use super::trees;
use super::xgboost::{at_least, convert_to_xgboost};
use crate::export::own_table::{convert_edge, refuse_line};
use crate::export::{ExpectedInput, ExportFormat, ExportedModel};
use crate::rows::data::Dataset;
use crate::table::{OwnTable, TimePart};

/// Returns the factor of each of XGBoost's features.
fn list_units(spec: &BoostSpec, own: &OwnTable) -> Result<Vec<f64>, LearnError> {
    let remedy = "export it as onnx, pmml or sql, or score with `quorate predict`";
    let mut units = Vec::new();
    for column in spec.schema.inputs() {
        let name = &column.name;
        match (column.kind.parts().next(), own.columns.find_unit(name).unwrap_or(1.0)) {
            (Some(ColumnPart::Levels(levels)), _) => units.extend(vec![1.0; levels.len() + 1]),
            (_, ..0.0) => return Err(refuse_line("units", name, remedy)),
            _ if own.columns.find_values(name).is_some() => {
                return Err(refuse_line("values", name, "convert the column in your table"));
            }
            (_, unit) => units.push(unit),
        }
    }
    Ok(units)
}

/// Adds the owner's texts and zones to the description of XGBoost's features.
fn describe_own_inputs(inputs: &mut [ExpectedInput], spec: &BoostSpec, own: &OwnTable) {
    let mut inputs = inputs.iter_mut();
    for column in spec.schema.inputs() {
        let Some(ColumnPart::Levels(levels)) = column.kind.parts().next() else {
            let zone = own.find_zone(&column.name).map(String::from);
            if let Some(input) = inputs.next()
                && let Some(how) = TimePart::describe_input(&input.name, zone.as_deref())
            {
                input.holds = format!("number; {how}");
            }
            continue;
        };
        let values = own.columns.find_values(&column.name).into_iter().flatten();
        let lines = Vec::from_iter(values.map(|(own, job)| format!("{own:?} as {job:?}")));
        for input in inputs.by_ref().take(levels.len() + 1).filter(|_| !lines.is_empty()) {
            input.holds += &format!("; first read {}", lines.join(", "));
        }
    }
}

impl ModelDocument {
    fn find_own_table(&self) -> Option<(&BoostSpec, &OwnTable)> {
        let Workload::Boost(spec) = &self.workload else { return None };
        Some((spec, self.provenance.own_table.as_ref().filter(|own| own.is_mapped())?))
    }

    /// Returns the model under the owner's names of its columns.
    fn rename(&self, spec: &BoostSpec, own: &OwnTable) -> (BoostSpec, ModelFile) {
        let mut spec = spec.clone();
        for column in &mut spec.schema.columns {
            column.name = own.columns.supplied_name(&column.name);
        }
        (spec.clone(), ModelFile { workload: spec.into(), ..self.file.clone() })
    }

    /// As [`ModelFile::export`]. The export of an adapted model reads its owner's names, units and texts.
    ///
    /// # Errors
    /// As [`ModelFile::export`], and if the format cannot apply one of these.
    pub fn export(&self, format: ExportFormat) -> Result<ExportedModel, LearnError> {
        let Some((spec, own)) = self.find_own_table() else { return self.file.export(format) };
        if format != ExportFormat::Xgboost {
            let mut model = portable(spec, &self.state)?;
            model.read_own_table(&spec.schema, own)?;
            return model.write(format);
        }
        let units = list_units(spec, own)?;
        let (renamed_spec, renamed) = self.rename(spec, own);
        let mut file = convert_to_xgboost(&renamed_spec, trees(&self.state)?, None)?;
        for node in file.trees.iter_mut().flatten().filter(|node| node.left.is_some()) {
            node.condition = at_least(convert_edge(node.condition, units[node.feature]));
        }
        let content = serde_json::to_vec(&file.to_json()).map_err(|_| LearnError::State)?;
        let mut exported = ExportedModel { content, ..renamed.export(format)? };
        describe_own_inputs(&mut exported.inputs, spec, own);
        Ok(exported)
    }

    /// As [`ModelFile::xgboost_features`], for the file of [`ModelDocument::export`].
    ///
    /// # Errors
    /// As [`ModelDocument::export`].
    pub fn xgboost_features(&self, data: &Dataset) -> Result<(Vec<String>, Vec<f32>), LearnError> {
        let Some((spec, own)) = self.find_own_table() else {
            return self.file.xgboost_features(data);
        };
        let units = list_units(spec, own)?;
        let (names, mut values) = self.rename(spec, own).1.xgboost_features(data)?;
        for (value, unit) in values.iter_mut().zip(units.iter().cycle()) {
            // Rounded as the edges are, a value at an edge stays on its side.
            #[expect(clippy::cast_possible_truncation, reason = "it is a single already")]
            if *unit != 1.0 && !value.is_nan() {
                *value = at_least(convert_edge(f64::from(*value), *unit)) as f32;
            }
        }
        Ok((names, values))
    }
}
