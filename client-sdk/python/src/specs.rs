//! Schemas, and job specifications whose defaults are the library's.

use pyo3::prelude::*;
use quorate_client::api::{JobSpec, KeyCatalog};
use quorate_client::internal::{
    OmittedColumn, VerticalMember, VerticalRequest, choose_quorum, plan_vertical, use_clipped_steps,
};
use quorate_client::learn::audit::wanted_in_full;
use quorate_client::learn::continued::continued;
use quorate_client::learn::evaluate::drift::compare;
use quorate_client::learn::evaluate::versus::compared;
use quorate_client::learn::evaluate::wanted::GroupingRule;
use quorate_client::learn::learner::{STATISTICS, TrainingRequest, USUAL};
use quorate_client::learn::model_document::ModelDocument;
use quorate_client::learn::model_file::ModelFile;
use quorate_client::schema_file::{
    InferredFile, PartySchema, SchemaCheck, SchemaDocument, SchemaRequest,
};
use quorate_client::score::threshold::AlertChoice;
use quorate_client::table::{ReadOptions, TableOrigin};
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{Schema, WORKLOAD_TABLES};
use serde_json::json;

use crate::errors::{misused, of_party, warn};
use crate::frames::Frame;

/// Returns the table, Python names and keys of every workload, as JSON.
#[pyfunction]
pub(crate) fn workloads() -> String {
    let catalog = KeyCatalog::default();
    let all = WORKLOAD_TABLES.iter().map(|table| {
        json!({
            "table": table.key,
            "summary": table.definition.summary,
            "class": table.definition.python_class,
            "method": table.definition.python_method,
            "keys": catalog.keys(table.key),
        })
    });
    all.collect::<serde_json::Value>().to_string()
}

/// Returns the text of a table's schema file, and notes for its owner. The result and the `request` are JSON.
#[pyfunction]
pub(crate) fn infer(py: Python<'_>, frame: &Frame, request: &str) -> PyResult<String> {
    let request: SchemaRequest =
        serde_json::from_str(request).map_err(|error| misused(py, error))?;
    let origin = TableOrigin::from(frame);
    let inferred = py.detach(|| request.infer(&origin, ReadOptions::default()));
    let InferredFile { document, report, .. } = inferred.map_err(|error| misused(py, error))?;
    let omissions = report.omitted.iter().map(OmittedColumn::to_remark);
    let notes = Vec::from_iter(report.remarks.into_iter().chain(omissions).map(|own| own.text));
    Ok(json!({ "text": document.text(&[]), "notes": notes }).to_string())
}

/// One schema of several, by the names of their parties; or how they contradict each other. All as JSON.
#[pyfunction]
pub(crate) fn join(py: Python<'_>, schemas: &str) -> PyResult<String> {
    let schemas: Vec<(String, SchemaDocument)> =
        serde_json::from_str(schemas).map_err(|error| misused(py, error))?;
    let SchemaCheck { agreed, warnings, .. } = SchemaDocument::join(&schemas);
    Ok(match agreed {
        Ok(schema) => json!({ "text": schema.text(&[]), "warnings": warnings }),
        Err(conflicts) => json!({ "conflicts": conflicts, "warnings": warnings }),
    }
    .to_string())
}

/// Returns the `columns` of a schema file as a job writes them, the range `real` of a numeric target, and the key `expected`. All
/// are JSON.
#[pyfunction]
pub(crate) fn job_ranges(py: Python<'_>, file: &str) -> PyResult<String> {
    let own: SchemaDocument = serde_json::from_str(file).map_err(|error| misused(py, error))?;
    Ok(json!({ "columns": own.file.columns, "real": own.real_target(), "expected": own.list_expected() }).to_string())
}

/// Returns the table `[vertical]` of a job, given the parties' names and schemas. All are JSON.
#[pyfunction]
pub(crate) fn vertical_table(
    py: Python<'_>,
    schemas: &str,
    holder: Option<&str>,
    model: Option<&str>,
    rounds: Option<u32>,
    epsilon: Option<f64>,
) -> PyResult<String> {
    let plan = || -> anyhow::Result<String> {
        let mut members = Vec::new();
        for (label, own) in serde_json::from_str::<Vec<(String, SchemaDocument)>>(schemas)? {
            members.push(VerticalMember { name: Name::new(&label)?, label, schema: own.file });
        }
        let holder = holder.map(Name::new).transpose()?;
        let request = VerticalRequest { label_holder: holder.as_ref(), model, rounds, epsilon };
        Ok(serde_json::to_string(&plan_vertical(members, &request)?)?)
    };
    plan().map_err(|error| misused(py, error))
}

/// Returns the default quorum of a job, by the key of its workload's table.
#[pyfunction]
pub(crate) fn default_quorum(table: &str, parties: u32) -> u32 {
    choose_quorum(table, parties)
}

/// The schema of a job on tables that fit this schema file, both as JSON.
#[pyfunction]
pub(crate) fn job_schema(py: Python<'_>, file: &str) -> PyResult<String> {
    let file: PartySchema = serde_json::from_str(file).map_err(|error| misused(py, error))?;
    let (schema, _) = file.to_schema().map_err(|error| misused(py, error))?;
    serde_json::to_string(&schema).map_err(|error| misused(py, error))
}

/// The job in a job file, as JSON, and a note if it looks for another class than the last one.
#[pyfunction]
pub(crate) fn read_job(py: Python<'_>, text: &str) -> PyResult<(String, Option<String>)> {
    let written = JobSpec::read(text).map_err(|error| misused(py, error))?;
    let mut job = written.clone();
    let positive = job.settle_positive().map_err(|rejection| misused(py, rejection))?;
    let note = positive.filter(|positive| positive.is_default && job != written);
    let job = serde_json::to_string(&job).map_err(|error| misused(py, error))?;
    Ok((job, note.map(|note| note.to_string())))
}

/// Checks a request before it is sent.
///
/// `count_authorities` asks the aggregator.
#[pyfunction]
pub(crate) fn foresee_job(
    py: Python<'_>,
    request: &str,
    count_authorities: &Bound<'_, PyAny>,
) -> PyResult<()> {
    // The aggregator reports the fault.
    let Ok(spec) = serde_json::from_str::<JobSpec>(request) else { return Ok(()) };
    warn(py, spec.warn_of_merged_levels())?;
    let authorities = if spec.has_trees() { count_authorities.call0()?.extract()? } else { 1 };
    spec.resolve(authorities).map(drop).map_err(|rejection| of_party(py, &rejection.into()))
}

/// The job that flags make of this schema and model, as JSON.
#[pyfunction]
#[pyo3(signature = (schema, model, parties, has_noise=false))]
pub(crate) fn training(
    py: Python<'_>,
    schema: &str,
    model: &str,
    parties: u32,
    has_noise: bool,
) -> PyResult<String> {
    let schema: Schema = serde_json::from_str(schema).map_err(|error| misused(py, error))?;
    let title = format!("predict {}", schema.target);
    let Some(preset) = USUAL.iter().chain([&STATISTICS]).find(|preset| preset.name == model) else {
        return Err(misused(
            py,
            format!("model {model:?} is unknown; choose logistic, svm or mlp"),
        ));
    };
    let request = TrainingRequest { parties, of_all: true, rounds: None, by: Vec::new() };
    let mut workload = (preset.workload)(schema, &request);
    if has_noise {
        use_clipped_steps(&mut workload, None);
    }
    let spec = JobSpec { quorum: parties, ..JobSpec::of_workload(&title, parties, workload) };
    serde_json::to_string(&spec).map_err(|error| misused(py, error))
}

/// A job that evaluates a model, or with `score` a column of tables with a schema, as JSON.
#[pyfunction]
#[pyo3(signature = (of, score, by, groups))]
pub(crate) fn evaluation(
    py: Python<'_>,
    of: &str,
    score: Option<&str>,
    by: Vec<String>,
    groups: Vec<String>,
) -> PyResult<String> {
    let apart = GroupingRule { by, groups };
    let workload = match score {
        None => apart.of_document(&read_shareable(py, of)?),
        Some(score) => {
            let schema = serde_json::from_str(of).map_err(|error| misused(py, error))?;
            apart.of_scores(schema, score)
        }
    };
    let workload = workload.map_err(|error| misused(py, error))?;
    let spec = JobSpec::of_workload("evaluation", 2, workload);
    serde_json::to_string(&spec).map_err(|error| misused(py, error))
}

/// Parses a model that a job is to carry.
fn read_shareable(py: Python<'_>, text: &str) -> PyResult<ModelDocument> {
    let model: ModelDocument = serde_json::from_str(text).map_err(|error| misused(py, error))?;
    model.check_shareable().map_err(|error| misused(py, error))?;
    Ok(model)
}

/// A job that compares two models, as JSON; the models are the texts of their files.
#[pyfunction]
pub(crate) fn comparison(py: Python<'_>, old: &str, new: &str) -> PyResult<String> {
    let (old, new) = (read_shareable(py, old)?, read_shareable(py, new)?);
    let workload = compared(&old, &new).map_err(|error| misused(py, error))?;
    let spec = JobSpec::of_workload("comparison", 2, workload);
    serde_json::to_string(&spec).map_err(|error| misused(py, error))
}

/// A job that audits the models of a training, the earliest first, as JSON.
#[pyfunction]
#[pyo3(signature = (models, member))]
pub(crate) fn audit(py: Python<'_>, models: &str, member: Option<&str>) -> PyResult<String> {
    let models: Vec<ModelFile> =
        serde_json::from_str(models).map_err(|error| misused(py, error))?;
    let workload = wanted_in_full(&models, member).map_err(|error| misused(py, error))?;
    let spec = JobSpec::of_workload("audit", 2, workload);
    serde_json::to_string(&spec).map_err(|error| misused(py, error))
}

/// The probability from which rows are alerts by a choice such as `precision=0.5`, with what it was worth on held-out rows; the
/// model as the content of its file.
#[pyfunction]
pub(crate) fn threshold(py: Python<'_>, model: &str, choice: &str) -> PyResult<(f64, String)> {
    let model: ModelDocument = serde_json::from_str(model).map_err(|error| misused(py, error))?;
    let choice: AlertChoice = choice.parse().map_err(|error: String| misused(py, error))?;
    let found = choice.find_threshold(model.evaluation()).map_err(|error| misused(py, error))?;
    Ok((found.probability, found.describe(&model.workload)))
}

/// What has changed from one evaluation to another, both as the results of their jobs.
#[pyfunction]
pub(crate) fn drift(py: Python<'_>, before: &str, after: &str) -> PyResult<String> {
    let read =
        |text| serde_json::from_str::<ModelDocument>(text).map_err(|error| misused(py, error));
    let (before, after) = (read(before)?, read(after)?);
    let found = compare(&before, &after).map_err(|error| misused(py, error))?;
    warn(py, found.doubts)?;
    serde_json::to_string(&found.changes).map_err(|error| misused(py, error))
}

/// The key `next` of a job that continues from a model, which is its file's text.
#[pyfunction]
#[pyo3(signature = (model, rounds=None))]
pub(crate) fn continuation(py: Python<'_>, model: &str, rounds: Option<u32>) -> PyResult<String> {
    let model: ModelFile = serde_json::from_str(model).map_err(|error| misused(py, error))?;
    let workload = continued(&model, rounds).map_err(|error| misused(py, error))?;
    Ok(JobSpec::of_workload("", 2, workload).next.unwrap_or_default())
}
