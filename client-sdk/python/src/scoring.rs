//! What a model says of the rows of a frame, by the code that trains it.

use std::path::PathBuf;

use pyo3::prelude::*;
use pyo3::types::PyBytes;
use quorate_client::export::{ExportFormat, ExportedModel};
use quorate_client::internal::{
    AdaptEvent, AdaptInput, SavedModel, ScoredTable, ScoringInput, adapt, save_model,
};
use quorate_client::learn::LearnError;
use quorate_client::learn::boost::OwnCovers;
use quorate_client::learn::features::Design;
use quorate_client::learn::model_document::ModelDocument;
use quorate_client::learn::model_file::ModelFile;
use quorate_client::party::DataSource;
use quorate_client::result_file::{replace_file, write_result};
use quorate_client::rows::data::Dataset;
use quorate_client::schema_file::SchemaDocument;
use quorate_client::schema_file::infer::Hints;
use quorate_client::score::scoring::RowsToScore;
use quorate_client::score::threshold::AlertChoice;
use quorate_client::table::{OwnColumns, ReadOptions, TableOrigin};
use quorate_protocols::workload::Schema;
use serde_json::Value;

use crate::errors::{misused, of_any, of_worse_model, warn};
use crate::frames::{Frame, allow_empty};

/// Returns the rows of a frame as a model reads them. Its owner is warned of what does not fit.
fn rows(py: Python<'_>, schema: &Schema, frame: &Frame) -> PyResult<Dataset> {
    let (origin, used) =
        (TableOrigin::from(frame), schema.columns.iter().map(|own| own.name.as_str()).collect());
    let read = py.detach(|| {
        let (mut table, _) = SchemaDocument::default().read_table(
            &origin,
            allow_empty(),
            &schema.target,
            Some(used),
        )?;
        RowsToScore::read(&mut table, schema, &OwnColumns::default())
    });
    let RowsToScore { data, warnings, .. } = read.map_err(|error| misused(py, error))?;
    warn(py, warnings)?;
    Ok(data)
}

/// Reads a party's schema file, if it has one.
pub(crate) fn read_schema(py: Python<'_>, file: Option<PathBuf>) -> PyResult<SchemaDocument> {
    let read = file.map(|file| SchemaDocument::read(&file)).transpose();
    Ok(read.map_err(|error| misused(py, error))?.unwrap_or_default())
}

fn to_bytes<'py, 'a>(
    py: Python<'py>,
    values: impl Iterator<Item = &'a f64>,
) -> Bound<'py, PyBytes> {
    PyBytes::new(py, &Vec::from_iter(values.flat_map(|value| value.to_le_bytes())))
}

fn parse_covers(py: Python<'_>, covers: Option<&str>) -> PyResult<Option<OwnCovers>> {
    covers.map(serde_json::from_str).transpose().map_err(|error| misused(py, error))
}

/// A model that has been parsed once, to score many small batches.
#[pyclass(frozen, module = "quorate_client._core")]
pub(crate) struct Scorer {
    model: ModelDocument,
    covers: Option<OwnCovers>,
    /// The share of a column that may be unusable, in place of a scorer's default limits.
    limit: Option<f64>,
}

impl Scorer {
    /// Scores a frame; `own` is the party's schema file. Its owner is warned of what does not fit.
    fn score(
        &self,
        py: Python<'_>,
        frame: &Frame,
        own: Option<PathBuf>,
        amount: Option<&str>,
    ) -> PyResult<ScoredTable> {
        let (origin, schema) = (&frame.into(), &read_schema(py, own)?);
        let input = ScoringInput {
            origin,
            options: allow_empty(),
            schema,
            id: None,
            amount,
            reads_all: false,
            lenient: &[],
        };
        let mut scored = py
            .detach(|| ScoredTable::read(&self.model, input))
            .map_err(|error| misused(py, error))?;
        let remedy = |error: LearnError| format!("{error}. In Python: model.tolerate(SHARE)");
        scored.check.enforce(|_| self.limit).map_err(|error| misused(py, remedy(error)))?;
        warn(py, std::mem::take(&mut scored.check.warnings))?;
        Ok(scored)
    }
}

#[pymethods]
impl Scorer {
    /// Parses the texts of a model's file and of its covers.
    #[new]
    #[pyo3(signature = (model, covers=None, limit=None))]
    fn new(
        py: Python<'_>,
        model: &str,
        covers: Option<&str>,
        limit: Option<f64>,
    ) -> PyResult<Self> {
        let model = serde_json::from_str(model).map_err(|error| misused(py, error))?;
        Ok(Self { model, covers: parse_covers(py, covers)?, limit })
    }

    /// Returns the rows as XGBoost takes them, as 32-bit floats.
    fn features<'py>(&self, py: Python<'py>, frame: &Frame) -> PyResult<Bound<'py, PyBytes>> {
        let scored = self.score(py, frame, None, None)?;
        let found =
            self.model.xgboost_features(&scored.data).map_err(|error| misused(py, error))?;
        Ok(PyBytes::new(py, &Vec::from_iter(found.1.iter().flat_map(|value| value.to_le_bytes()))))
    }

    /// Returns a value for each class of each row, as 64-bit floats.
    #[pyo3(signature = (frame, own=None))]
    fn scores<'py>(
        &self,
        py: Python<'py>,
        frame: &Frame,
        own: Option<PathBuf>,
    ) -> PyResult<Bound<'py, PyBytes>> {
        Ok(to_bytes(py, self.score(py, frame, own, None)?.scores.iter().flatten()))
    }

    /// Returns the positions of the alerts. `choice` has a precision, a number or a share.
    fn alerts(
        &self,
        py: Python<'_>,
        frame: &Frame,
        own: Option<PathBuf>,
        choice: (Option<f64>, Option<u64>, Option<f64>),
        amount: Option<&str>,
    ) -> PyResult<Vec<usize>> {
        let choices = [
            choice.0.map(AlertChoice::Precision),
            choice.1.map(AlertChoice::Count),
            choice.2.map(AlertChoice::Share),
        ];
        let (scored, choices) =
            (self.score(py, frame, own, amount)?, Vec::from_iter(choices.into_iter().flatten()));
        scored.choose_alerts(&self.model, &choices).map_err(|error| misused(py, error))
    }

    /// Returns the features, their contributions to each row as 64-bit floats, and each row's `count` largest as a text.
    fn explain<'py>(
        &self,
        py: Python<'py>,
        frame: &Frame,
        own: Option<PathBuf>,
        count: usize,
    ) -> PyResult<(Vec<String>, Bound<'py, PyBytes>, Vec<String>)> {
        let mut scored = self.score(py, frame, own, None)?;
        let rows = Vec::from_iter(0..scored.scores.len());
        let found = py.detach(|| scored.explain(&self.model, self.covers.as_ref(), &rows));
        let found = found.map_err(|error| misused(py, error))?;
        let texts = rows
            .into_iter()
            .map(|row| found.describe_with_values(row, count, &scored.table, row))
            .collect();
        Ok((found.features, to_bytes(py, found.rows.iter().flatten()), texts))
    }

    /// Adapts the model to a party's table, and returns the text of the new model and of the report. `columns` are the own columns
    /// that are categorical, ignored and kept.
    fn adapt(
        &self,
        py: Python<'_>,
        table: &Frame,
        validation: Option<&Frame>,
        own: Option<PathBuf>,
        columns: [Vec<String>; 3],
        keeps_own_trees: bool,
    ) -> PyResult<(String, String)> {
        let [categorical, ignored, kept] = columns;
        let input = AdaptInput {
            table: table.into(),
            validation: validation.map(Into::into),
            options: ReadOptions::default(),
            schema: read_schema(py, own)?,
            hints: Hints { categorical, ignored },
            kept,
            keeps_own_trees,
        };
        let mut warnings = Vec::new();
        let found = py.detach(|| {
            let (model, report) = adapt(&self.model, &input, &mut |event| match event {
                AdaptEvent::Warning(text) => warnings.push(text),
                AdaptEvent::Step(text) => say_step(text),
            })?;
            Ok::<_, LearnError>((
                Value::Object(model.document(None)?).to_string(),
                report.to_string(),
            ))
        });
        warn(py, warnings)?;
        found.map_err(|error| misused(py, error))
    }
}

/// Prints progress to Python's standard error, which a notebook shows.
fn say_step(text: &str) {
    let _ = Python::attach(|py| {
        py.import("sys")?.getattr("stderr")?.call_method1("write", (format!("{text}\n"),)).map(drop)
    });
}

/// A model as a file of another system, and what that file reads, as JSON; the model is its file's text.
#[pyfunction]
#[pyo3(signature = (model, format, covers=None))]
pub(crate) fn export<'py>(
    py: Python<'py>,
    model: &str,
    format: &str,
    covers: Option<&str>,
) -> PyResult<(Bound<'py, PyBytes>, String)> {
    let file: ModelDocument = serde_json::from_str(model).map_err(|error| misused(py, error))?;
    let format: ExportFormat = format.parse().map_err(|error: String| misused(py, error))?;
    let covers = parse_covers(py, covers)?.filter(|_| format == ExportFormat::Xgboost);
    let found = py.detach(|| match covers {
        Some(covers) => covers.export_xgboost(&file),
        None => file.export(format),
    });
    let found = found.map_err(|error| misused(py, error))?;
    let ExportedModel { content, inputs, .. } = found;
    let inputs = serde_json::to_string(&inputs).map_err(|error| misused(py, error))?;
    Ok((PyBytes::new(py, &content), inputs))
}

/// Writes the text of a model's file, and returns where it is: beside the named file if that holds a model and the text is none.
///
/// With a party's `rows`, its name and its schema file, it raises an error instead of replacing a clearly better model.
#[pyfunction]
#[pyo3(signature = (text, path, covers=None, rows=None, party="", own=None))]
pub(crate) fn save(
    py: Python<'_>,
    text: &str,
    path: PathBuf,
    covers: Option<&str>,
    rows: Option<&Frame>,
    party: &str,
    own: Option<PathBuf>,
) -> PyResult<PathBuf> {
    let file: ModelFile = serde_json::from_str(text).map_err(|error| misused(py, error))?;
    let (place, worse) = match rows.filter(|_| path.is_file()) {
        None => (write_result(&path, file.job, text.as_bytes())?, None),
        Some(rows) => {
            let mut source = DataSource::from(TableOrigin::from(rows));
            let saved = py.detach(|| {
                if let Some(own) = own {
                    source = source.with_whole_schema(&SchemaDocument::read(&own)?);
                }
                let columns =
                    file.workload.schema().map(|schema| schema.column_names().map(String::as_str));
                let table = columns.map(|columns| source.read_table(columns)).transpose()?;
                save_model(&path, (&file, text.as_bytes()), table.as_ref(), party)
            });
            let SavedModel { place, worse, warning, .. } =
                saved.map_err(|error| of_any(py, &error))?;
            warn(py, warning.into_iter().collect())?;
            (place, worse)
        }
    };
    if let Some(covers) = parse_covers(py, covers)? {
        covers.write_beside(&place)?;
    }
    worse.map_or(Ok(place), |worse| Err(of_worse_model(py, &worse)))
}

/// Writes a file as the program does.
#[pyfunction]
pub(crate) fn write_file(path: PathBuf, content: &[u8]) -> PyResult<()> {
    let describe = |error: std::io::Error| {
        std::io::Error::new(error.kind(), format!("{}: {error}", path.display()))
    };
    Ok(replace_file(&path, content).map_err(describe)?)
}

/// Returns the covers beside the file of a model as JSON, if there are any; `text` is the content of that file.
#[pyfunction]
pub(crate) fn read_covers(py: Python<'_>, text: &str, path: PathBuf) -> PyResult<Option<String>> {
    // Other results have no covers.
    let Ok(file) = serde_json::from_str::<ModelFile>(text) else { return Ok(None) };
    let covers = OwnCovers::read_beside(&path, &file).map_err(|error| misused(py, error))?;
    Ok(covers.map(|covers| serde_json::json!(covers).to_string()))
}

/// For each row the standardised features of a model with weights, as 64-bit floats; the model is its file's text.
#[pyfunction]
pub(crate) fn inputs<'py>(
    py: Python<'py>,
    model: &str,
    frame: &Frame,
) -> PyResult<Bound<'py, PyBytes>> {
    let file: ModelFile = serde_json::from_str(model).map_err(|error| misused(py, error))?;
    let spec = file.workload.train().ok_or_else(|| misused(py, "this model has no weights"))?;
    let data = rows(py, &spec.schema, frame)?;
    let design = Design::new(spec, &file.state, &data).map_err(|error| misused(py, error))?;
    let mut bytes = Vec::with_capacity(8 * design.rows * design.features);
    for row in 0..design.rows {
        let (row, mut values) = (design.row(row), vec![0f64; design.features]);
        row.dense_features.iter().zip(row.dense).for_each(|(at, value)| values[*at] = *value);
        row.ones.iter().for_each(|at| values[*at] = 1.0);
        bytes.extend(values.iter().flat_map(|value| value.to_le_bytes()));
    }
    Ok(PyBytes::new(py, &bytes))
}
