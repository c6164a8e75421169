//! A file's bytes as UTF-8 text, whatever the program that saved it made of them.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Cursor, Read};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};
use encoding_rs_io::DecodeReaderBytesBuilder;

use super::encoding_guess::EncodingGuess;
use super::file_kind::{FileKind, recognise};
use super::packed::unpack;
use super::rows::MAX_ROW;
use super::{FileFault, ReadOptions};

/// Bytes that are looked at to tell what a file is.
const HEAD: usize = 4096;
/// Bytes that are checked at a time.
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

    /// The text as it is, if nothing in its beginning speaks against UTF-8.
    pub(super) fn utf8(&self) -> Result<Option<ByteInput<'a>>, FileFault> {
        let head = take(&mut self.open()?, HEAD)?;
        let marked = Encoding::for_bom(&head).is_some_and(|(encoding, _)| encoding != UTF_8);
        if marked || without_mark(&head).is_some() {
            return Ok(None);
        }
        Ok(Some(self.open()?))
    }

    /// The text in UTF-8 without a byte-order mark, and what was assumed about its encoding.
    pub(super) fn text(
        &self,
        asked: Option<&str>,
    ) -> Result<(ByteInput<'a>, Option<String>), FileFault> {
        let (encoding, note) = match asked {
            Some(label) => (named(label)?, None),
            None => self.encoding()?,
        };
        Ok((self.decoded(encoding, asked.is_none())?, note))
    }

    fn decoded(&self, encoding: &'static Encoding, sniffs: bool) -> io::Result<ByteInput<'a>> {
        let mut decoder = DecodeReaderBytesBuilder::new();
        decoder.encoding(Some(encoding)).strip_bom(true).bom_sniffing(sniffs);
        // What is UTF-8 was checked already.
        decoder.utf8_passthru(true);
        Ok(Box::new(decoder.build(self.open()?)))
    }

    /// The text for a reader of single rows. The encoding is the declared one, or UTF-16 if the first line is in it; else
    /// the bytes stay as they are.
    pub(super) fn text_by_row(&self, asked: Option<&str>) -> Result<ByteInput<'a>, FileFault> {
        if let Some(encoding) = asked.map(named).transpose()? {
            if encoding == UTF_16LE || encoding == UTF_16BE {
                return Ok(self.decoded(encoding, false)?);
            }
            let (input, line) = (BufReader::new(self.open()?), Cursor::default());
            return Ok(Box::new(ByLine { input, encoding, line }));
        }
        let head = take(&mut self.open()?, HEAD)?;
        let end = memchr::memchr2(b'\n', b'\r', &head).unwrap_or(head.len());
        let marked = Encoding::for_bom(&head).map(|(encoding, _)| encoding);
        match marked.or_else(|| without_mark(head.get(..end).unwrap_or_default())) {
            Some(encoding) if encoding != UTF_8 => Ok(self.decoded(encoding, true)?),
            _ => Ok(self.open()?),
        }
    }

    /// The encoding that the bytes show, read once from end to end.
    fn encoding(&self) -> Result<(&'static Encoding, Option<String>), FileFault> {
        let mut reader = self.open()?;
        let head = take(&mut reader, HEAD)?;
        if let Some((encoding, _)) = Encoding::for_bom(&head) {
            if encoding != UTF_8 {
                return Ok((encoding, None));
            }
        } else if let Some(encoding) = without_mark(&head) {
            return Ok((encoding, None));
        }
        let Some(line) = first_fault(Cursor::new(head).chain(reader))? else {
            return Ok((UTF_8, None));
        };
        let mut guess = EncodingGuess::new();
        let (mut reader, mut mixed) = (self.open()?, line.after_utf8);
        loop {
            let chunk = take(&mut reader, CHUNK)?;
            if chunk.is_empty() {
                break;
            }
            if !chunk.is_ascii() {
                guess.feed(&chunk);
                // In other encodings, two bytes are often UTF-8 by chance, but seldom a whole line.
                let is_utf8 = |line: &[u8]| !line.is_ascii() && str::from_utf8(line).is_ok();
                mixed |= chunk.split(|byte| *byte == b'\n').any(is_utf8);
            }
        }
        let line = line.number;
        let advice = guess.advise();
        if mixed {
            let what = "is not UTF-8, though other lines are; export all parts of the file as \"CSV UTF-8\"";
            return Err(FileFault::at(line, what));
        }
        if let Some(advice) = advice {
            return Err(FileFault::at(line, &format!("is not UTF-8, and {advice}")));
        }
        let note = format!("line {line} is not UTF-8: the file is read as Windows-1252");
        Ok((WINDOWS_1252, Some(note)))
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
        let text = self.encoding.decode_without_bom_handling(&line).0;
        self.line = Cursor::new(text.into_owned().into_bytes());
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

/// UTF-16 without a byte-order mark: every other byte of most tables is then 0.
pub(super) fn without_mark(head: &[u8]) -> Option<&'static Encoding> {
    let zeros = |from: usize| head.iter().skip(from).step_by(2).filter(|byte| **byte == 0).count();
    let (even, odd, most) = (zeros(0), zeros(1), head.len() / 4);
    if head.len() < 4 || even.max(odd) <= most {
        return None;
    }
    Some(if odd > even { UTF_16LE } else { UTF_16BE })
}

struct NotUtf8 {
    number: u64,
    /// Whether letters beyond ASCII came before it in UTF-8.
    after_utf8: bool,
}

/// The first line that is not UTF-8.
fn first_fault(mut reader: impl Read) -> io::Result<Option<NotUtf8>> {
    let (mut lines, mut after_utf8) = (1u64, false);
    let mut rest: Vec<u8> = Vec::new();
    loop {
        let kept = rest.len();
        reader.by_ref().take(CHUNK as u64).read_to_end(&mut rest)?;
        let end = rest.len() == kept;
        let valid = match std::str::from_utf8(&rest) {
            Ok(text) => {
                after_utf8 |= !text.is_ascii();
                rest.len()
            }
            // A letter cut in two by the end of the chunk is completed by the next.
            Err(error) if error.error_len().is_none() && !end => error.valid_up_to(),
            Err(error) => {
                let before = rest.get(..error.valid_up_to()).unwrap_or_default();
                let number = lines + newlines(before);
                return Ok(Some(NotUtf8 { number, after_utf8: after_utf8 || !before.is_ascii() }));
            }
        };
        if end {
            return Ok(None);
        }
        lines += newlines(rest.get(..valid).unwrap_or_default());
        rest.drain(..valid);
    }
}

fn newlines(bytes: &[u8]) -> u64 {
    memchr::memchr_iter(b'\n', bytes).count() as u64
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
