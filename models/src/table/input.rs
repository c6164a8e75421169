//! A file's bytes as UTF-8 text, by its byte-order mark or its declared encoding.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Cursor, Read};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};
use encoding_rs_io::DecodeReaderBytesBuilder;

use super::file_kind::{FileKind, recognise};
use super::packed::unpack;
use super::rows::MAX_ROW;
use super::{FileFault, ReadOptions};

/// Bytes that are looked at to tell what a file is.
const HEAD: usize = 4096;
/// Bytes that are reserved before a read.
const CHUNK: usize = 1 << 18;

/// Bytes to be read from the start.
pub(super) type ByteInput<'a> = Box<dyn Read + Send + 'a>;

/// Where a table comes from; it can be read more than once.
#[derive(Clone)]
pub(super) enum TableSource<'a> {
    File(PathBuf),
    Bytes(&'a [u8]),
}

impl<'a> TableSource<'a> {
    /// The bytes from the start, unpacked if they are compressed.
    pub(super) fn open(&self) -> io::Result<ByteInput<'a>> {
        let bytes = match (self, self.file()) {
            (_, Some(path)) => {
                let file = File::open(path)?;
                let size = file.metadata()?.len();
                return unpack(Box::new(file), size);
            }
            (Self::File(path), None) => read_once(path)?,
            (Self::Bytes(bytes), None) => *bytes,
        };
        unpack(Box::new(bytes), bytes.len() as u64)
    }

    /// The file, unless it is standard input or a pipe, which can be read only once.
    pub(super) fn file(&self) -> Option<&Path> {
        let Self::File(path) = self else { return None };
        let is_file = || std::fs::metadata(path).is_ok_and(|found| found.is_file());
        (path.as_os_str() != "-" && is_file()).then_some(path)
    }

    /// What the file is. One without sheets is refused where one is asked for.
    pub(super) fn kind(&self, options: &ReadOptions) -> Result<FileKind, FileFault> {
        let kind = recognise(&take(&mut self.open()?, HEAD)?, options.encoding.is_some())?;
        if options.sheet.is_some() && kind != FileKind::Workbook {
            return Err(FileFault::new("it is not a workbook, so it has no sheets; omit --sheet"));
        }
        Ok(kind)
    }

    /// Returns the text, by its byte-order mark, the `declared` encoding, or as UTF-8. A line that
    /// cannot be decoded keeps its bytes, so that the reader of rows reports it.
    pub(super) fn text(&self, declared: Option<&str>) -> Result<ByteInput<'a>, FileFault> {
        let declared = declared.map(named).transpose()?;
        let marked = Encoding::for_bom(&take(&mut self.open()?, 3)?).map(|(encoding, _)| encoding);
        let encoding = marked.or(declared).unwrap_or(UTF_8);
        let bytes = self.open()?;
        Ok(if encoding == UTF_8 {
            bytes
        } else if encoding == UTF_16LE || encoding == UTF_16BE {
            Box::new(DecodeReaderBytesBuilder::new().encoding(Some(encoding)).build(bytes))
        } else {
            Box::new(ByLine { input: BufReader::new(bytes), encoding, line: Cursor::default() })
        })
    }
}

/// Text that is decoded line by line: in some encodings a line could change how the next one is read.
struct ByLine<'a> {
    input: BufReader<ByteInput<'a>>,
    encoding: &'static Encoding,
    line: Cursor<Vec<u8>>,
}

impl Read for ByLine<'_> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        let read = self.line.read(to)?;
        if read > 0 || to.is_empty() {
            return Ok(read);
        }
        let mut line = Vec::new();
        // A longer line is refused later, whatever its letters are.
        self.input.by_ref().take(2 * MAX_ROW as u64).read_until(b'\n', &mut line)?;
        let text = self.encoding.decode_without_bom_handling_and_without_replacement(&line);
        let text = text.map(|text| text.into_owned().into_bytes());
        self.line = Cursor::new(text.unwrap_or(line));
        self.line.read(to)
    }
}

fn named(label: &str) -> Result<&'static Encoding, FileFault> {
    Encoding::for_label(label.as_bytes())
        .ok_or_else(|| FileFault::new(format!("unknown encoding {label:?}; try windows-1252")))
}

/// Up to `most` bytes.
pub(super) fn take(reader: &mut impl Read, most: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(most.min(CHUNK));
    reader.take(most as u64).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// What standard input or a pipe holds. It is kept as long as the program runs, since tables are read more than once.
fn read_once(path: &Path) -> io::Result<&'static [u8]> {
    static READ: Mutex<BTreeMap<PathBuf, &'static [u8]>> = Mutex::new(BTreeMap::new());
    let mut all = READ.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(bytes) = all.get(path) {
        return Ok(bytes);
    }
    let mut bytes = Vec::new();
    if path.as_os_str() == "-" {
        io::stdin().lock().read_to_end(&mut bytes)?;
    } else {
        File::open(path)?.read_to_end(&mut bytes)?;
    }
    Ok(all.entry(path.to_owned()).or_insert(bytes.leak()))
}
