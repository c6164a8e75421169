//! Parquet files, whose columns have names and types.

use std::collections::BTreeMap;
use std::io::Read as _;

use arrow_ipc::convert::try_schema_from_ipc_buffer;
use arrow_schema::DataType;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use parquet::basic::{Compression, LogicalType, TimeUnit};
use parquet::file::metadata::FileMetaData;
use parquet::file::reader::{FileReader, SerializedFileReader};
use parquet::record::Field;

use super::builder::Builder;
use super::column::{Cell, exact_number};
use super::dates::time_in_zone;
use super::input::TableSource;
use super::{FileFault, ReadOptions, Table};

/// Reads all rows.
pub(super) fn read(
    source: &TableSource<'_>,
    name: &str,
    options: &ReadOptions,
) -> Result<Table, FileFault> {
    let broken = |_| {
        FileFault::new(
            "the Parquet file is cut off or damaged; write it again, or save the table as CSV",
        )
    };
    let file = match source.file() {
        Some(path) => {
            SerializedFileReader::new(std::fs::File::open(path)?).map(ParquetReader::File)
        }
        None => {
            let mut bytes = Vec::new();
            source.open()?.read_to_end(&mut bytes)?;
            SerializedFileReader::new(Bytes::from(bytes)).map(ParquetReader::Bytes)
        }
    };
    let file = file.map_err(broken)?;
    let columns = file.get().metadata().row_groups().iter().flat_map(|group| group.columns());
    if let Some(column) =
        columns.into_iter().find(|column| column.compression() == Compression::LZO)
    {
        return Err(FileFault::new(format!(
            "column {} is compressed with LZO, which is not supported; write the file with another compression, such as zstd",
            column.column_path().string()
        )));
    }
    let schema = file.get().metadata().file_metadata().schema();
    let header = schema.get_fields().iter().map(|field| field.name().trim().to_owned()).collect();
    let in_nanos = |field: &std::sync::Arc<parquet::schema::types::Type>| {
        let kind = field.get_basic_info().logical_type_ref();
        matches!(kind, Some(LogicalType::Timestamp(time)) if time.unit == TimeUnit::NANOS)
    };
    let types = read_arrow_types(file.get().metadata().file_metadata());
    let zone = |name: &str| match types.get(name) {
        Some(DataType::Timestamp(_, zone)) => zone.as_deref(),
        _ => None,
    };
    let times: Vec<(bool, Option<&str>)> =
        schema.get_fields().iter().map(|field| (in_nanos(field), zone(field.name()))).collect();
    let mut builder = Builder::named(options, header)?;
    for (name, kind) in &types {
        // The unit depends on the program that wrote the file, so two parties may differ by a factor of 1,000.
        if let DataType::Duration(unit) = kind {
            let unit = format!("{unit:?}s").to_lowercase();
            builder.note(format!(
                "the durations in column {name} are read as {unit}; if the job uses another unit, convert them with \
                 `units` in your schema file"
            ));
        }
    }
    for (row, record) in (1..).zip(file.get().get_row_iter(None).map_err(broken)?) {
        let record = record.map_err(broken)?;
        let fields = record.get_column_iter().map(|(_, field)| field).zip(&times);
        let texts = fields.map(|(field, (in_nanos, zone))| match field {
            Field::Long(ns) if *in_nanos => time_in_zone(ns.div_euclid(1_000_000), *zone),
            Field::TimestampMillis(ms) => time_in_zone(*ms, *zone),
            Field::TimestampMicros(us) => time_in_zone(us.div_euclid(1000), *zone),
            field => text(field),
        });
        let texts: Vec<Option<String>> = texts.collect();
        let cells = record.get_column_iter().zip(&texts).map(|((_, field), text)| match text {
            Some(text) => Cell::Text(text.trim()),
            None => number(field).map_or(Cell::Empty, Cell::Number),
        });
        builder.record(row, cells)?;
    }
    builder.finish(name)
}

enum ParquetReader {
    File(SerializedFileReader<std::fs::File>),
    Bytes(SerializedFileReader<Bytes>),
}

impl ParquetReader {
    fn get(&self) -> &dyn FileReader {
        match self {
            Self::File(file) => file,
            Self::Bytes(file) => file,
        }
    }
}

/// The value of a field that a float holds without loss.
fn number(field: &Field) -> Option<f64> {
    match field {
        Field::Byte(value) => Some((*value).into()),
        Field::Short(value) => Some((*value).into()),
        Field::Int(value) => Some((*value).into()),
        Field::UByte(value) => Some((*value).into()),
        Field::UShort(value) => Some((*value).into()),
        Field::UInt(value) => Some((*value).into()),
        // The shortest text of a 32-bit float is what its writer meant.
        Field::Float(value) => value.to_string().parse().ok(),
        Field::Double(value) => Some(*value),
        // A code of more digits than a float holds is a text.
        Field::Decimal(_) => exact_number(&decimal(field)),
        _ => None,
    }
}

/// The digits of a decimal, which the library ends with a point if there is no fraction.
fn decimal(field: &Field) -> String {
    field.to_string().trim_matches(['"', '.']).to_owned()
}

/// What other fields say; numbers of 64 bits as texts, since codes have as many digits.
fn text(field: &Field) -> Option<String> {
    match field {
        Field::Null => None,
        Field::Str(text) => Some(text.clone()),
        Field::Long(value) => Some(value.to_string()),
        Field::ULong(value) => Some(value.to_string()),
        Field::Bytes(bytes) => Some(String::from_utf8_lossy(bytes.data()).into_owned()),
        Field::Date(days) => {
            let day = chrono::DateTime::from_timestamp(i64::from(*days).checked_mul(86_400)?, 0)?;
            Some(day.format("%Y-%m-%d").to_string())
        }
        field if number(field).is_some() => None,
        Field::Decimal(_) => Some(decimal(field)),
        // Whatever else is there, as the library prints it.
        other => Some(other.to_string().trim_matches('"').to_owned()),
    }
}

/// Returns the Arrow type of each column. Parquet's own types lack time zones and durations, so Arrow's libraries store a
/// second schema in the file.
fn read_arrow_types(file: &FileMetaData) -> BTreeMap<String, DataType> {
    let mut pairs = file.key_value_metadata().into_iter().flatten();
    let packed = pairs.find(|pair| pair.key == "ARROW:schema").and_then(|pair| pair.value.as_ref());
    let bytes = packed.and_then(|packed| STANDARD.decode(packed).ok()).unwrap_or_default();
    let Ok(schema) = try_schema_from_ipc_buffer(&bytes) else { return BTreeMap::new() };
    schema.fields().iter().map(|field| (field.name().clone(), field.data_type().clone())).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use parquet::data_type::{DoubleType, Int64Type};
    use parquet::file::properties::WriterProperties;
    use parquet::file::writer::SerializedFileWriter;
    use parquet::schema::parser::parse_message_type;

    use super::*;

    #[test]
    fn decimals_keep_the_digits_of_codes() {
        let text = "message t { required int64 id (DECIMAL(18,0)); required int64 amount (DECIMAL(18,2)); }";
        let schema = Arc::new(parse_message_type(text).unwrap());
        let mut file = SerializedFileWriter::new(Vec::new(), schema, Arc::default()).unwrap();
        let mut rows = file.next_row_group().unwrap();
        for values in [[9_007_199_254_740_993, 9_007_199_254_740_995], [1250, -7]] {
            let mut column = rows.next_column().unwrap().unwrap();
            column.typed::<Int64Type>().write_batch(&values, None, None).unwrap();
            column.close().unwrap();
        }
        rows.close().unwrap();
        let table = Table::parse(&file.into_inner().unwrap()).unwrap();
        assert_eq!([0, 1].map(|row| table.text(row, 0)), ["9007199254740993", "9007199254740995"]);
        assert_eq!([0, 1].map(|row| table.cell(row, 1)), [12.5, -0.07].map(Cell::Number));
    }

    #[test]
    fn every_usual_compression_is_read() {
        let schema = Arc::new(parse_message_type("message t { required double a; }").unwrap());
        for packed in [
            Compression::UNCOMPRESSED,
            Compression::SNAPPY,
            Compression::GZIP(Default::default()),
            Compression::BROTLI(Default::default()),
            Compression::ZSTD(Default::default()),
            Compression::LZ4,
            Compression::LZ4_RAW,
        ] {
            let settings = Arc::new(WriterProperties::builder().set_compression(packed).build());
            let mut file = SerializedFileWriter::new(Vec::new(), schema.clone(), settings).unwrap();
            let mut rows = file.next_row_group().unwrap();
            let mut column = rows.next_column().unwrap().unwrap();
            column.typed::<DoubleType>().write_batch(&[1.5; 100], None, None).unwrap();
            column.close().unwrap();
            rows.close().unwrap();
            let bytes = file.into_inner().unwrap();
            let table = Table::parse(&bytes).unwrap_or_else(|error| panic!("{packed}: {error}"));
            assert_eq!((table.rows(), table.cell(99, 0)), (100, Cell::Number(1.5)), "{packed}");
            let cut = Table::parse(&bytes[..bytes.len() / 2]).unwrap_err().to_string();
            assert!(cut.contains("is cut off or damaged"), "{cut}");
        }
    }
}
