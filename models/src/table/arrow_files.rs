//! Opens Parquet files and Arrow's own files as sources of record batches.

use std::collections::HashMap;
use std::fs::File;
use std::io::{BufReader, Cursor, Read, Seek, SeekFrom};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use arrow_array::RecordBatchReader;
use arrow_ipc::reader::{FileReader, StreamReader};
use arrow_schema::{DataType, Field, Fields, Schema, TimeUnit};
use bytes::Bytes;
use parquet::arrow::ProjectionMask;
use parquet::arrow::arrow_reader::{
    ArrowReaderMetadata, ArrowReaderOptions, ParquetRecordBatchReaderBuilder,
};
use parquet::basic::{Compression, LogicalType, Type};
use parquet::file::metadata::ParquetMetaDataReader;
use parquet::file::reader::ChunkReader;

use super::FileFault;
use super::arrow_cells::UUID;
use super::batches::{BatchSource, BatchVisitor};
use super::file_kind::FileKind;
use super::input::{TableSource, take};

/// Rows that are decoded at a time.
const BATCH: usize = 8192;

/// Where the bytes are. A file is opened for each pass, because a table can have more parts than a process may keep open.
enum Content {
    File(PathBuf, (u64, Option<SystemTime>)),
    Bytes(Bytes),
}

enum Format {
    Parquet(ArrowReaderMetadata),
    ArrowFile,
    ArrowStream,
}

struct TypedFile {
    content: Content,
    format: Format,
    fields: Fields,
}

/// Reads the names and types of a file's columns.
pub(super) fn open(
    source: &TableSource<'_>,
    kind: FileKind,
) -> Result<Arc<dyn BatchSource>, FileFault> {
    let is_packed = |path| {
        Ok::<_, FileFault>(take(&mut File::open(path)?, 6)? != take(&mut source.open()?, 6)?)
    };
    let content = match source.file() {
        Some(path) if !is_packed(path)? => {
            Content::File(path.to_owned(), stamp(&File::open(path)?)?)
        }
        _ => {
            let mut bytes = Vec::new();
            source.open()?.read_to_end(&mut bytes)?;
            Content::Bytes(bytes.into())
        }
    };
    guard(|| {
        let format = match (kind, &content) {
            (FileKind::ArrowFile, _) => Format::ArrowFile,
            (FileKind::ArrowStream, _) => Format::ArrowStream,
            (_, Content::File(path, _)) => Format::Parquet(read_footer(&File::open(path)?)?),
            (_, Content::Bytes(bytes)) => Format::Parquet(read_footer(bytes)?),
        };
        let mut file = TypedFile { content, format, fields: Fields::empty() };
        file.fields = match &file.format {
            Format::Parquet(footer) => mark_uuids(footer),
            _ => file.open(None)?.schema().fields().clone(),
        };
        Ok(Arc::new(file) as Arc<dyn BatchSource>)
    })
}

impl BatchSource for TypedFile {
    fn fields(&self) -> &Fields {
        &self.fields
    }

    fn size(&self) -> Option<u64> {
        Some(match &self.content {
            Content::File(_, (size, _)) => *size,
            Content::Bytes(bytes) => bytes.len() as u64,
        })
    }

    fn count_columnar_rows(&self) -> Option<usize> {
        let Format::Parquet(footer) = &self.format else { return None };
        usize::try_from(footer.metadata().file_metadata().num_rows()).ok()
    }

    fn read(&self, columns: &[usize], visit: &mut BatchVisitor<'_>) -> Result<(), FileFault> {
        if matches!(self.format, Format::ArrowStream) {
            return guard(|| self.read_streams(columns, visit));
        }
        guard(|| self.open(Some(columns))?.try_for_each(|batch| visit(&batch.map_err(damaged)?)))
    }
}

impl TypedFile {
    fn open(&self, columns: Option<&[usize]>) -> Result<Box<dyn RecordBatchReader>, FileFault> {
        let chosen = columns.map(<[usize]>::to_vec);
        Ok(match (&self.format, &self.content) {
            (Format::Parquet(footer), Content::File(path, first)) => {
                open_parquet(reopen(path, *first)?, footer, columns)?
            }
            (Format::Parquet(footer), Content::Bytes(bytes)) => {
                open_parquet(bytes.clone(), footer, columns)?
            }
            (Format::ArrowFile, _) => {
                Box::new(FileReader::try_new(self.open_bytes()?, chosen).map_err(damaged)?)
            }
            (Format::ArrowStream, _) => {
                Box::new(StreamReader::try_new(self.open_bytes()?, chosen).map_err(damaged)?)
            }
        })
    }

    fn open_bytes(&self) -> Result<Box<dyn Seekable>, FileFault> {
        Ok(match &self.content {
            Content::File(path, first) => Box::new(BufReader::new(reopen(path, *first)?)),
            Content::Bytes(bytes) => Box::new(Cursor::new(bytes.clone())),
        })
    }

    /// Reads every stream of the file, because `cat` may have joined several.
    fn read_streams(
        &self,
        columns: &[usize],
        visit: &mut BatchVisitor<'_>,
    ) -> Result<(), FileFault> {
        let describe = |field: &Arc<Field>| (field.name().clone(), field.data_type().clone());
        let mut input = self.open_bytes()?;
        loop {
            StreamReader::try_new(&mut input, Some(columns.to_vec()))
                .map_err(damaged)?
                .try_for_each(|batch| visit(&batch.map_err(damaged)?))?;
            let next = SeekFrom::Start(input.stream_position()?);
            // Padding and a repeated end marker begin no stream.
            let head = take(&mut input, 8)?;
            if !head.starts_with(&[0xff; 4]) || head.ends_with(&[0; 4]) {
                return Ok(());
            }
            input.seek(next)?;
            let schema = StreamReader::try_new(&mut input, None).map_err(damaged)?.schema();
            if !schema.fields().iter().map(describe).eq(self.fields.iter().map(describe)) {
                return Err(FileFault::new(
                    "it joins Arrow streams whose columns differ; save each stream as a file in one folder",
                ));
            }
            input.seek(next)?;
        }
    }
}

fn reopen(path: &Path, first: (u64, Option<SystemTime>)) -> Result<File, FileFault> {
    let file = File::open(path)?;
    if stamp(&file)? != first {
        return Err(FileFault::new("it changed while it was read; try again"));
    }
    Ok(file)
}

trait Seekable: Read + Seek {}

impl<T: Read + Seek> Seekable for T {}

fn open_parquet(
    input: impl ChunkReader + 'static,
    footer: &ArrowReaderMetadata,
    columns: Option<&[usize]>,
) -> Result<Box<dyn RecordBatchReader>, FileFault> {
    let roots = columns.unwrap_or_default().iter().copied();
    let mask = ProjectionMask::roots(footer.parquet_schema(), roots);
    let chunks =
        footer.metadata().row_groups().iter().flat_map(|own| own.columns().iter().enumerate());
    let mut used = chunks.filter(|(leaf, _)| mask.leaf_included(*leaf));
    if let Some((_, chunk)) = used.find(|(_, chunk)| chunk.compression() == Compression::LZO) {
        return Err(FileFault::new(format!(
            "column {} is compressed with LZO, which is not supported; write the file with another compression, such as zstd",
            chunk.column_path().string()
        )));
    }
    let reader = ParquetRecordBatchReaderBuilder::new_with_metadata(input, footer.clone());
    Ok(Box::new(reader.with_projection(mask).with_batch_size(BATCH).build().map_err(damaged)?))
}

/// Reads the types of a Parquet file, refined by the Arrow schema that its writer may have stored in it.
fn read_footer(input: &impl ChunkReader) -> Result<ArrowReaderMetadata, FileFault> {
    let raw = Arc::new(ParquetMetaDataReader::new().parse_and_finish(input).map_err(damaged)?);
    let load = |options| ArrowReaderMetadata::try_new(Arc::clone(&raw), options).map_err(damaged);
    // Polars stores types there that Arrow does not have.
    let footer = load(ArrowReaderOptions::new())
        .or_else(|_| load(ArrowReaderOptions::new().with_skip_arrow_metadata(true)))?;
    // Spark writes times as INT96. In nanoseconds, the year 9999 would overflow.
    let fields = revise_fields(&footer, |field, stored| match field.data_type().clone() {
        DataType::Timestamp(_, zone) if stored.get_physical_type() == Type::INT96 => {
            field.with_data_type(DataType::Timestamp(TimeUnit::Millisecond, zone))
        }
        _ => field,
    });
    if fields == *footer.schema().fields() {
        return Ok(footer);
    }
    load(ArrowReaderOptions::new().with_schema(Arc::new(Schema::new(fields))))
}

fn mark_uuids(footer: &ArrowReaderMetadata) -> Fields {
    revise_fields(footer, |field, stored| match stored.get_basic_info().logical_type_ref() {
        Some(LogicalType::Uuid) => {
            field.with_metadata(HashMap::from([(UUID.0.to_owned(), UUID.1.to_owned())]))
        }
        _ => field,
    })
}

/// Returns the fields of a Parquet file, with those that are not nested passed through `revise`.
fn revise_fields(
    footer: &ArrowReaderMetadata,
    revise: impl Fn(Field, &parquet::schema::types::Type) -> Field,
) -> Fields {
    let stored = footer.parquet_schema().root_schema().get_fields();
    let fields = footer.schema().fields().iter().map(|field| Field::clone(field)).zip(stored);
    fields.map(|(field, own)| if own.is_primitive() { revise(field, own) } else { field }).collect()
}

fn stamp(file: &File) -> Result<(u64, Option<SystemTime>), FileFault> {
    let found = file.metadata()?;
    Ok((found.len(), found.modified().ok()))
}

fn damaged(why: impl std::fmt::Display) -> FileFault {
    FileFault::new(format!(
        "the file is cut off or damaged ({why}); write it again, or save the table as CSV"
    ))
}

/// Runs the libraries' decoders, which panic on some damaged files.
fn guard<T>(decode: impl FnOnce() -> Result<T, FileFault>) -> Result<T, FileFault> {
    catch_unwind(AssertUnwindSafe(decode)).unwrap_or_else(|_| Err(damaged("it cannot be decoded")))
}
