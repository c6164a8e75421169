//! Frames of pandas, polars and pyarrow, Arrow streams and plain arrays, as the project's one table.

use std::path::PathBuf;
use std::sync::Arc;

use arrow_array::ffi_stream::{FFI_ArrowArrayStream, RecordBatchStreamReader};
use arrow_array::{ArrayRef, Float64Array, LargeStringArray, RecordBatch, RecordBatchReader as _};
use arrow_schema::{DataType, Fields};
use pyo3::buffer::PyBuffer;
use pyo3::prelude::*;
use pyo3::types::PyCapsule;
use quorate_client::internal::{MergedKeys, identify};
use quorate_client::learn::LearnError;
use quorate_client::table::{Cell, LevelIndex, OwnColumns, ReadOptions, Stamp, TableOrigin};
use quorate_models::internal::wrap_batches;

use crate::errors::{misused, warn};

/// A table in memory, or in a file.
#[pyclass(frozen, module = "quorate_client._core")]
pub(crate) struct Frame {
    origin: TableOrigin,
    fields: Fields,
    /// Unknown for a file.
    rows: Option<usize>,
}

/// Returns the options for rows to score, of which there may be none.
pub(crate) fn allow_empty() -> ReadOptions {
    let mut options = ReadOptions::default();
    options.rowless = true;
    options
}

impl From<&Frame> for TableOrigin {
    fn from(frame: &Frame) -> Self {
        frame.origin.clone()
    }
}

impl Frame {
    fn new(py: Python<'_>, fields: Fields, batches: Vec<RecordBatch>) -> PyResult<Self> {
        let rows = Some(batches.iter().map(RecordBatch::num_rows).sum());
        let origin = wrap_batches(fields.clone(), batches).map_err(|error| misused(py, error))?;
        Ok(Self { origin, fields, rows })
    }
}

#[pymethods]
impl Frame {
    /// From an object with `__arrow_c_stream__`.
    #[staticmethod]
    fn of_arrow(frame: &Bound<'_, PyAny>) -> PyResult<Self> {
        let py = frame.py();
        let capsule = frame.call_method0("__arrow_c_stream__")?;
        let capsule = capsule.cast::<PyCapsule>()?;
        let stream = capsule.pointer_checked(Some(c"arrow_array_stream"))?;
        // SAFETY: the capsule's name says what it points to, and it is taken from it here, once.
        let reader = unsafe {
            RecordBatchStreamReader::from_raw(stream.as_ptr().cast::<FFI_ArrowArrayStream>())
        };
        let reader = reader.map_err(|error| misused(py, error))?;
        let fields = reader.schema().fields().clone();
        // A database may need the interpreter on its own threads to produce the next batch.
        let batches = py.detach(|| reader.collect::<Result<_, _>>());
        Self::new(py, fields, batches.map_err(|error| misused(py, error))?)
    }

    /// From columns: arrays of float64, and lists of texts or nothing.
    #[staticmethod]
    fn of_columns(py: Python<'_>, columns: Vec<(String, Bound<'_, PyAny>)>) -> PyResult<Self> {
        let mut arrays = Vec::<(String, ArrayRef)>::new();
        for (name, values) in columns {
            let array: ArrayRef = match PyBuffer::<f64>::get(&values) {
                Ok(numbers) => Arc::new(Float64Array::from(numbers.to_vec(py)?)),
                Err(_) => {
                    Arc::new(LargeStringArray::from(values.extract::<Vec<Option<String>>>()?))
                }
            };
            if arrays.first().is_some_and(|(_, first)| first.len() != array.len()) {
                let why = format!("column {name} differs in length from the first column");
                return Err(misused(py, why));
            }
            arrays.push((name, array));
        }
        if arrays.is_empty() {
            return Self::new(py, Fields::empty(), Vec::new());
        }
        let batch = RecordBatch::try_from_iter(arrays).map_err(|error| misused(py, error))?;
        Self::new(py, batch.schema().fields().clone(), vec![batch])
    }

    /// From a file or a folder of parts, which is read whenever the table is used.
    #[staticmethod]
    fn of_file(path: PathBuf) -> Self {
        Self { origin: TableOrigin::File(path), fields: Fields::empty(), rows: None }
    }

    /// Rows and names of the columns.
    #[getter]
    fn shape(&self, py: Python<'_>) -> PyResult<(usize, Vec<String>)> {
        let Some(rows) = self.rows else {
            let table = self.origin.read(&allow_empty()).map_err(|error| misused(py, error))?;
            return Ok((table.rows(), table.header().to_vec()));
        };
        Ok((rows, self.fields.iter().map(|field| field.name().trim().to_owned()).collect()))
    }

    /// Names of the columns whose type is a category of numbers.
    #[getter]
    fn coded_columns(&self) -> Vec<String> {
        let fields =
            self.fields.iter().filter(|own| matches!(own.data_type(), DataType::Dictionary(..)));
        let mut names = Vec::from_iter(fields.map(|field| field.name().trim().to_owned()));
        let options = allow_empty().using(names.iter().map(String::as_str), &OwnColumns::default());
        let table = (!names.is_empty()).then(|| self.origin.read(&options).ok()).flatten();
        names.retain(|name| {
            let found = table.as_ref().and_then(|table| Some((table, table.position(name).ok()?)));
            found.is_some_and(|(table, at)| table.evidence(at).numbers > 0 && !table.has_dates(at))
        });
        names
    }

    /// Returns some columns under the names and texts of the party's schema file `own`: `texts` with nothing for an empty
    /// cell, and `times` as microseconds since 1970 with the least integer for a gap.
    #[expect(clippy::type_complexity, reason = "two lists of columns")]
    fn read_columns(
        &self,
        py: Python<'_>,
        own: Option<PathBuf>,
        texts: Vec<String>,
        times: Vec<String>,
    ) -> PyResult<(Vec<Vec<Option<String>>>, Vec<Vec<i64>>)> {
        let own = crate::scoring::read_schema(py, own)?;
        let read = py.detach(|| {
            let (used, target) = (
                texts.iter().chain(&times).map(String::as_str).collect(),
                own.file.adapted().target,
            );
            let options = allow_empty().keeping(&texts);
            let (table, mut warnings) =
                own.read_table(&self.origin, options, &target.unwrap_or_default(), Some(used))?;
            warnings.extend_from_slice(table.notes());
            let locate = |name| table.position(&own.name_in_job(&table, name));
            let read_texts = |name| {
                let at = locate(name)?;
                let cells = (0..table.rows())
                    .map(|row| Some(table.text(row, at).to_owned()).filter(|own| !own.is_empty()));
                Ok(cells.collect())
            };
            let read_times = |name| {
                let dates = table.dates(locate(name)?)?;
                let count = |own: Stamp| {
                    own.date.and_time(own.time.unwrap_or_default()).and_utc().timestamp_micros()
                };
                (0..table.rows()).map(|row| Ok(dates.get(row)?.map_or(i64::MIN, count))).collect()
            };
            let texts = texts
                .iter()
                .map(String::as_str)
                .map(read_texts)
                .collect::<Result<_, LearnError>>()?;
            let times = times
                .iter()
                .map(String::as_str)
                .map(read_times)
                .collect::<Result<_, LearnError>>()?;
            Ok::<_, LearnError>((texts, times, warnings))
        });
        let (texts, times, warnings) = read.map_err(|error| misused(py, error))?;
        warn(py, warnings)?;
        Ok((texts, times))
    }

    /// Returns the `classes` as the column `target` spells them, if it holds texts.
    fn spell_classes(&self, target: &str, mut classes: Vec<String>) -> Option<Vec<String>> {
        let options = ReadOptions::default().keeping(&[target.to_owned()]);
        let table = self.origin.read(&options.using([target], &OwnColumns::default())).ok()?;
        let position = table.position(target).ok()?;
        let field = self.fields.iter().find(|own| own.name().trim() == table.header()[position])?;
        let kind = match field.data_type() {
            DataType::Dictionary(_, values) => values,
            kind => kind,
        };
        if !matches!(kind, DataType::Utf8 | DataType::LargeUtf8 | DataType::Utf8View) {
            return None;
        }
        let levels = LevelIndex::new(&classes);
        for cell in (0..table.rows()).map(|row| table.cell(row, position)) {
            if let (Some(class), Cell::Text(text)) = (levels.find(cell), cell) {
                text.clone_into(&mut classes[class as usize]);
            }
        }
        Some(classes)
    }
}

/// Returns what all spellings of each key have in common, and warns if the column spells one in several ways.
#[pyfunction]
#[pyo3(signature = (column, cells))]
pub(crate) fn identify_keys(
    py: Python<'_>,
    column: &str,
    cells: Vec<Option<String>>,
) -> PyResult<Vec<Option<String>>> {
    let spell = |cell: &Option<String>| {
        Some(identify(cell.as_deref()?).to_string()).filter(|key| !key.is_empty())
    };
    let keys = Vec::from_iter(cells.iter().map(spell));
    let merged = MergedKeys::find(
        keys.iter().zip(&cells).filter_map(|(key, cell)| key.as_ref().zip(cell.as_ref())),
    );
    warn(py, merged.warn(column, "Their rows count as one key's").into_iter().collect())?;
    Ok(keys)
}
