//! Implements the checks that a party runs alone on its own rows.

use pyo3::prelude::*;
use quorate_client::learn::LearnError;
use quorate_client::learn::audit::{ExposureRequest, find_exposed_rows};
use quorate_client::learn::model_file::ModelFile;
use quorate_client::learn::train::poisoned::{self, RepairMethod};
use quorate_client::rows::data::Dataset;
use quorate_client::table::{ReadOptions, TableOrigin};
use serde_json::{Value, json};

use crate::errors::misused;
use crate::frames::Frame;

/// Returns the check for poisoned rows as JSON: the `report`, its limits as `sentences`, and the frame's `target` column.
#[pyfunction]
#[pyo3(signature = (model, frame, repair))]
pub(crate) fn check_rows(
    py: Python<'_>,
    model: &str,
    frame: &Frame,
    repair: Option<&str>,
) -> PyResult<String> {
    let file: ModelFile = serde_json::from_str(model).map_err(|error| misused(py, error))?;
    let method = match repair {
        None => None,
        Some("relabel") => Some(RepairMethod::Relabel),
        Some("drop") => Some(RepairMethod::Drop),
        Some(other) => {
            return Err(misused(
                py,
                format!("the repair is {other:?}; choose \"relabel\" or \"drop\""),
            ));
        }
    };
    let origin = TableOrigin::from(frame);
    let found = py.detach(|| -> Result<Value, LearnError> {
        let table = origin.read(&ReadOptions::default())?;
        let rows: Vec<usize> = (0..table.rows()).collect();
        let (data, schema) = (Dataset::of_job(&table, &file.workload, &rows)?.0, file.schema()?);
        let check = poisoned::check_rows(&file, &data)?;
        let mut report = json!(check);
        if let Some(method) = method {
            let repair = poisoned::plan_repair(schema, &data, &check.suspicious, method)?;
            report["repair"] = json!(repair);
        }
        let sentences: Vec<String> = check.limits.iter().map(ToString::to_string).collect();
        let target = &table.header()[table.position(&schema.target)?];
        Ok(json!({ "report": report, "sentences": sentences, "target": target }))
    });
    Ok(found.map_err(|error| misused(py, error))?.to_string())
}

/// Returns the training rows of a frame that a model exposes, as JSON.
#[pyfunction]
#[pyo3(signature = (model, frame, party, member, false_positive_rate))]
pub(crate) fn exposed_rows(
    py: Python<'_>,
    model: &str,
    frame: &Frame,
    party: Option<&str>,
    member: Option<&str>,
    false_positive_rate: f64,
) -> PyResult<String> {
    let file: ModelFile = serde_json::from_str(model).map_err(|error| misused(py, error))?;
    let request = ExposureRequest { party, member, false_positive_rate };
    let origin = TableOrigin::from(frame);
    let found =
        py.detach(|| find_exposed_rows(&file, &origin.read(&ReadOptions::default())?, &request));
    Ok(json!(found.map_err(|error| misused(py, error))?).to_string())
}
