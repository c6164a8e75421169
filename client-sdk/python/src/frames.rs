//! Frames of pandas, polars and pyarrow, and plain arrays, as the project's one table.

use std::fmt::Write as _;
use std::sync::Arc;

use arrow_array::cast::AsArray as _;
use arrow_array::ffi_stream::{FFI_ArrowArrayStream, RecordBatchStreamReader};
use arrow_array::types::{
    Date32Type, Date64Type, Decimal128Type, Float32Type, Float64Type, Int8Type, Int16Type,
    Int32Type, Int64Type, TimestampMicrosecondType, TimestampMillisecondType,
    TimestampNanosecondType, TimestampSecondType, UInt8Type, UInt16Type, UInt32Type, UInt64Type,
};
use arrow_array::{Array, ArrowPrimitiveType, RecordBatchReader as _};
use arrow_schema::{DataType, TimeUnit};
use pyo3::buffer::PyBuffer;
use pyo3::prelude::*;
use pyo3::types::PyCapsule;
use quorate_client::table::{Cell, Table, TableOrigin, exact_number, time_in_zone};

use crate::errors::misused;

/// Whole numbers up to this are floats without loss.
const EXACT: i64 = 1 << 53;

/// A column of a frame.
enum FrameColumn {
    /// Numbers; one that is missing is none.
    Numbers(Vec<f64>),
    /// Texts, one after the other, and where each ends.
    Texts(String, Vec<usize>),
}

impl FrameColumn {
    fn cell(&self, row: usize) -> Cell<'_> {
        match self {
            Self::Numbers(values) => match values.get(row) {
                Some(value) if value.is_finite() => Cell::Number(*value),
                Some(value) if value.is_infinite() => {
                    Cell::Text(if *value > 0.0 { "inf" } else { "-inf" })
                }
                _ => Cell::Empty,
            },
            Self::Texts(all, ends) => {
                let start = row.checked_sub(1).and_then(|before| ends.get(before)).unwrap_or(&0);
                let end = ends.get(row).unwrap_or(start);
                match all.get(*start..*end).map(str::trim) {
                    None | Some("") => Cell::Empty,
                    Some(text) => Cell::Text(text),
                }
            }
        }
    }

    fn len(&self) -> usize {
        match self {
            Self::Numbers(values) => values.len(),
            Self::Texts(_, ends) => ends.len(),
        }
    }

    /// Adds texts to a column; numbers before them become texts.
    fn texts(&mut self, texts: impl Iterator<Item = Option<impl AsRef<str>>>) {
        if let Self::Numbers(values) = self {
            let mut all = String::new();
            let ends = values.iter().map(|value| {
                if !value.is_nan() {
                    // Nothing keeps a string from growing.
                    let _ = write!(all, "{value}");
                }
                all.len()
            });
            let ends = ends.collect();
            *self = Self::Texts(all, ends);
        }
        if let Self::Texts(all, ends) = self {
            for text in texts {
                all.push_str(text.as_ref().map_or("", AsRef::as_ref));
                ends.push(all.len());
            }
        }
    }

    fn numbers(&mut self, numbers: impl Iterator<Item = Option<f64>>) {
        match self {
            Self::Numbers(values) => values.extend(numbers.map(|value| value.unwrap_or(f64::NAN))),
            Self::Texts(..) => {
                self.texts(numbers.map(|value| value.map(|value| value.to_string())))
            }
        }
    }

    /// Adds the values of an array; false for a type that no column of a table has.
    fn add(&mut self, array: &dyn Array) -> bool {
        fn small<T: ArrowPrimitiveType>(to: &mut FrameColumn, array: &dyn Array)
        where
            T::Native: Into<f64>,
        {
            to.numbers(array.as_primitive::<T>().iter().map(|value| value.map(Into::into)));
        }
        // Times in units of which one has `ms` milliseconds, or `parts` make one.
        fn stamps<T: ArrowPrimitiveType<Native = i64>>(
            to: &mut FrameColumn,
            array: &dyn Array,
            (ms, parts): (i64, i64),
        ) {
            let zone = match array.data_type() {
                DataType::Timestamp(_, zone) => zone.as_deref(),
                _ => None,
            };
            let text = |value: i64| time_in_zone(value.checked_mul(ms)?.div_euclid(parts), zone);
            to.texts(array.as_primitive::<T>().iter().map(|value| value.and_then(text)));
        }
        match array.data_type() {
            DataType::Null => self.texts((0..array.len()).map(|_| None::<&str>)),
            DataType::Boolean => {
                let text = |value: bool| if value { "true" } else { "false" };
                self.texts(array.as_boolean().iter().map(|value| value.map(text)));
            }
            DataType::Int8 => small::<Int8Type>(self, array),
            DataType::Int16 => small::<Int16Type>(self, array),
            DataType::Int32 => small::<Int32Type>(self, array),
            DataType::UInt8 => small::<UInt8Type>(self, array),
            DataType::UInt16 => small::<UInt16Type>(self, array),
            DataType::UInt32 => small::<UInt32Type>(self, array),
            DataType::Float64 => small::<Float64Type>(self, array),
            DataType::Float32 => {
                // The shortest text of a 32-bit float is what its writer meant.
                let wide = |value: f32| value.to_string().parse().unwrap_or(f64::NAN);
                self.numbers(
                    array.as_primitive::<Float32Type>().iter().map(|value| value.map(wide)),
                );
            }
            DataType::Int64 => {
                let values = array.as_primitive::<Int64Type>();
                if values.iter().flatten().all(|value| value.unsigned_abs() < EXACT.unsigned_abs())
                {
                    self.numbers(values.iter().map(|value| value.map(|value| value as f64)));
                } else {
                    self.texts(values.iter().map(|value| value.map(|value| value.to_string())));
                }
            }
            DataType::UInt64 => {
                let values = array.as_primitive::<UInt64Type>();
                self.texts(values.iter().map(|value| value.map(|value| value.to_string())));
            }
            DataType::Decimal128(_, _) => {
                let values = array.as_primitive::<Decimal128Type>();
                let text = |row: usize| (!values.is_null(row)).then(|| values.value_as_string(row));
                let texts: Vec<Option<String>> = (0..values.len()).map(text).collect();
                // Codes of more digits than a float holds stay texts.
                if texts.iter().flatten().all(|text| exact_number(text).is_some()) {
                    self.numbers(texts.iter().map(|text| exact_number(text.as_ref()?)));
                } else {
                    self.texts(texts.into_iter());
                }
            }
            DataType::Utf8 => self.texts(array.as_string::<i32>().iter()),
            DataType::LargeUtf8 => self.texts(array.as_string::<i64>().iter()),
            DataType::Utf8View => self.texts(array.as_string_view().iter()),
            DataType::Date32 => {
                let days = array.as_primitive::<Date32Type>().iter();
                let text = |day: i32| {
                    let time = chrono::DateTime::from_timestamp(i64::from(day) * 86_400, 0)?;
                    Some(time.format("%Y-%m-%d").to_string())
                };
                self.texts(days.map(|day| day.and_then(text)));
            }
            DataType::Date64 => stamps::<Date64Type>(self, array, (1, 1)),
            DataType::Timestamp(unit, _) => match unit {
                TimeUnit::Second => stamps::<TimestampSecondType>(self, array, (1000, 1)),
                TimeUnit::Millisecond => stamps::<TimestampMillisecondType>(self, array, (1, 1)),
                TimeUnit::Microsecond => stamps::<TimestampMicrosecondType>(self, array, (1, 1000)),
                TimeUnit::Nanosecond => {
                    stamps::<TimestampNanosecondType>(self, array, (1, 1_000_000))
                }
            },
            DataType::Dictionary(..) => {
                let Some(dictionary) = array.as_any_dictionary_opt() else { return false };
                let mut levels = Self::Texts(String::new(), Vec::new());
                if !levels.add(dictionary.values().as_ref()) {
                    return false;
                }
                if dictionary.values().is_empty() {
                    self.texts((0..array.len()).map(|_| None::<&str>));
                    return true;
                }
                let keys = dictionary.normalized_keys();
                let text = |(row, key): (usize, &usize)| match levels.cell(*key) {
                    Cell::Text(text) if !dictionary.keys().is_null(row) => Some(text),
                    _ => None,
                };
                self.texts(keys.iter().enumerate().map(text));
            }
            _ => return false,
        }
        true
    }
}

/// A table in memory.
#[pyclass(frozen, module = "quorate_client._core")]
pub(crate) struct Frame(Arc<FrameContent>);

struct FrameContent {
    header: Vec<String>,
    columns: Vec<FrameColumn>,
    rows: usize,
}

impl From<&Frame> for TableOrigin {
    fn from(frame: &Frame) -> Self {
        let content = Arc::clone(&frame.0);
        Self::Program(Arc::new(move |options| {
            let row = |row| content.columns.iter().map(|column| column.cell(row)).collect();
            Table::of_rows(content.header.clone(), content.rows, options, row)
        }))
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
        let fields = reader.schema();
        let header = fields.fields().iter().map(|field| field.name().trim().to_owned()).collect();
        let mut columns: Vec<FrameColumn> =
            fields.fields().iter().map(|_| FrameColumn::Numbers(Vec::new())).collect();
        let mut rows = 0;
        for batch in reader {
            let batch = batch.map_err(|error| misused(py, error))?;
            rows += batch.num_rows();
            for ((column, array), field) in
                columns.iter_mut().zip(batch.columns()).zip(fields.fields())
            {
                if !column.add(array.as_ref()) {
                    let (name, kind) = (field.name(), field.data_type());
                    return Err(misused(
                        py,
                        format!(
                            "column {name} holds {kind}, which is not supported; drop the column, or convert it to text"
                        ),
                    ));
                }
            }
        }
        Ok(Self(Arc::new(FrameContent { header, columns, rows })))
    }

    /// From columns: arrays of float64, and lists of texts or nothing.
    #[staticmethod]
    fn of_columns(py: Python<'_>, columns: Vec<(String, Bound<'_, PyAny>)>) -> PyResult<Self> {
        let (mut header, mut held) = (Vec::new(), Vec::<FrameColumn>::new());
        for (name, values) in columns {
            let column = match PyBuffer::<f64>::get(&values) {
                Ok(numbers) => FrameColumn::Numbers(numbers.to_vec(py)?),
                Err(_) => {
                    let mut column = FrameColumn::Texts(String::new(), Vec::new());
                    column.texts(values.extract::<Vec<Option<String>>>()?.into_iter());
                    column
                }
            };
            if held.first().is_some_and(|first| first.len() != column.len()) {
                return Err(misused(
                    py,
                    format!("column {name} differs in length from the first column"),
                ));
            }
            header.push(name);
            held.push(column);
        }
        let rows = held.first().map_or(0, FrameColumn::len);
        Ok(Self(Arc::new(FrameContent { header, columns: held, rows })))
    }

    /// Rows and names of the columns.
    #[getter]
    fn shape(&self) -> (usize, Vec<String>) {
        (self.0.rows, self.0.header.clone())
    }
}
