//! The records of separated text, each with the line on which it begins.

use std::io::{self, Cursor, Read};

use encoding_rs::WINDOWS_1252;

use super::FileFault;
use super::input::ByteInput;

/// Text that is looked at to find the separator.
const SAMPLE: usize = 1 << 16;
const BUFFER: usize = 1 << 18;

/// Records of `input`, which is UTF-8.
pub(super) struct Records<R> {
    input: R,
    buffer: Vec<u8>,
    /// What of the buffer is still to be read.
    start: usize,
    end: usize,
    separator: u8,
    core: csv_core::Reader,
    text: Vec<u8>,
    ends: Vec<usize>,
    /// The line that the next byte is on.
    line: u64,
    after_return: bool,
    /// Quotation marks and line ends of the record under way.
    quotes: u64,
    breaks: u64,
}

/// One record.
#[derive(Clone, Copy)]
pub(super) struct CsvRecord<'a> {
    /// The line on which it begins, as an editor counts.
    pub line: u64,
    pub(super) text: &'a str,
    pub(super) ends: &'a [usize],
    /// Bytes between two cells.
    pub(super) gap: usize,
}

/// The text of a record, and where its cells end.
#[derive(Default)]
pub(super) struct RecordCells(String, Vec<usize>);

impl<'a> CsvRecord<'a> {
    /// Its cells, without blanks around them.
    pub(super) fn cells(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        let (text, gap, mut start) = (self.text, self.gap, 0);
        self.ends.iter().map(move |end| {
            let cell = text.get(start..*end).unwrap_or_default();
            start = *end + gap;
            trimmed(cell)
        })
    }

    /// The record that some of its cells make, in this order; its text is put into `parts`.
    pub(super) fn chosen<'b>(&self, places: &[usize], parts: &'b mut RecordCells) -> CsvRecord<'b> {
        let cells: Vec<&str> = self.cells().collect();
        parts.0.clear();
        parts.1.clear();
        for place in places {
            parts.0.push_str(cells.get(*place).copied().unwrap_or_default());
            parts.1.push(parts.0.len());
        }
        CsvRecord { line: self.line, text: &parts.0, ends: &parts.1, gap: 0 }
    }

    /// Number of cells.
    #[must_use]
    pub(super) const fn count(&self) -> usize {
        self.ends.len()
    }

    /// Whether a byte of ASCII stands in a cell.
    pub(super) fn has(&self, byte: u8) -> bool {
        let is_in = |text: &str| memchr::memchr(byte, text.as_bytes()).is_some();
        is_in(self.text) && self.cells().any(is_in)
    }

    /// Whether all cells are empty.
    #[must_use]
    pub(super) fn is_blank(&self) -> bool {
        self.cells().all(str::is_empty)
    }
}

/// Without blanks and the zero bytes that exports of fixed width leave.
fn trimmed(cell: &str) -> &str {
    let plain = |byte: Option<&u8>| byte.is_none_or(|byte| (0x21..0x7f).contains(byte));
    if plain(cell.as_bytes().first()) && plain(cell.as_bytes().last()) {
        return cell;
    }
    cell.trim_matches(|c: char| c.is_whitespace() || c == '\0')
}

impl<R: Read> Records<R> {
    /// Reads `input` from line `line` on.
    pub(super) fn new(input: R, separator: u8, line: u64) -> Self {
        Self {
            input,
            buffer: vec![0; BUFFER],
            start: 0,
            end: 0,
            separator,
            core: csv_core::ReaderBuilder::new().delimiter(separator).build(),
            text: vec![0; 1024],
            ends: vec![0; 64],
            line,
            after_return: false,
            quotes: 0,
            breaks: 0,
        }
    }

    /// The byte between cells.
    pub(super) const fn separator(&self) -> u8 {
        self.separator
    }

    /// The next record that has any text.
    ///
    /// # Errors
    /// A quotation mark that is never closed, by its line, and failures of the input.
    pub(super) fn next(&mut self) -> Result<Option<CsvRecord<'_>>, FileFault> {
        if let Some((line, text)) = self.line_without_quotes() {
            let text = self.buffer.get(text).unwrap_or_default();
            let text = std::str::from_utf8(text).map_err(|_| FileFault::not_utf8(line))?;
            return Ok(Some(CsvRecord { line, text, ends: &self.ends, gap: 1 }));
        }
        self.ends.resize(self.ends.capacity().max(64), 0);
        let (mut written, mut ended) = (0, 0);
        (self.quotes, self.breaks) = (0, 0);
        let mut first = None;
        loop {
            if self.start == self.end {
                (self.start, self.end) = (0, self.input.read(&mut self.buffer)?);
            }
            let input = self.buffer.get(self.start..self.end).unwrap_or_default();
            let at_end = input.is_empty();
            let output = self.text.get_mut(written..).unwrap_or_default();
            let ends = self.ends.get_mut(ended..).unwrap_or_default();
            let (result, read, out, fields) = self.core.read_record(input, output, ends);
            self.start += read;
            (written, ended) = (written + out, ended + fields);
            // Empty lines before the record belong to no record.
            let taken = self.start - read..self.start;
            let blank = match first {
                None => {
                    let taken = self.buffer.get(taken.clone()).unwrap_or_default();
                    taken.iter().take_while(|byte| matches!(byte, b'\n' | b'\r')).count()
                }
                Some(_) => 0,
            };
            self.count(taken.start..taken.start + blank);
            if first.is_none() && blank < read {
                first = Some(self.line);
                (self.quotes, self.breaks) = (0, 0);
            }
            self.count(taken.start + blank..taken.end);
            match result {
                csv_core::ReadRecordResult::InputEmpty => {}
                csv_core::ReadRecordResult::OutputFull => self.text.resize(self.text.len() * 2, 0),
                csv_core::ReadRecordResult::OutputEndsFull => {
                    self.ends.resize(self.ends.len() * 2, 0);
                }
                csv_core::ReadRecordResult::End => return Ok(None),
                csv_core::ReadRecordResult::Record => {
                    let line = first.unwrap_or(self.line);
                    // The line end that closes the record is not inside it.
                    let inside = self.breaks.saturating_sub(u64::from(!at_end));
                    if !self.quotes.is_multiple_of(2) && inside > 0 {
                        return Err(FileFault::at(
                            line,
                            &format!(
                                "opens a quotation mark that is not closed, and the row would extend to line {}; close it or \
                                 delete it",
                                line + inside
                            ),
                        ));
                    }
                    let text = self.text.get(..written).unwrap_or_default();
                    let text = std::str::from_utf8(text).map_err(|_| FileFault::not_utf8(line))?;
                    let ends = self.ends.get(..ended).unwrap_or_default();
                    return Ok(Some(CsvRecord { line, text, ends, gap: 0 }));
                }
            }
        }
    }

    /// The next line, if the buffer has all of it and no quotation mark is in it: it is then split at its
    /// separators, which takes a fraction of the time.
    fn line_without_quotes(&mut self) -> Option<(u64, std::ops::Range<usize>)> {
        let rest = self.buffer.get(self.start..self.end)?;
        let blank = rest.iter().take_while(|byte| matches!(byte, b'\n' | b'\r')).count();
        let rest = rest.get(blank..)?;
        let length = memchr::memchr2(b'\n', b'\r', rest)?;
        let line = rest.get(..length)?;
        if memchr::memchr(b'"', line).is_some() {
            return None;
        }
        self.ends.clear();
        self.ends.extend(memchr::memchr_iter(self.separator, line));
        self.ends.push(length);
        let start = self.start + blank;
        self.count(self.start..start);
        // Its end is counted with what follows.
        self.after_return = false;
        self.start = start + length;
        Some((self.line, start..start + length))
    }

    /// Counts lines as editors do, `\r\n` as one end, and quotation marks.
    fn count(&mut self, range: std::ops::Range<usize>) {
        let bytes = self.buffer.get(range).unwrap_or_default();
        let before = |at: usize| match at.checked_sub(1) {
            Some(at) => bytes.get(at) == Some(&b'\r'),
            None => self.after_return,
        };
        let mut ends = 0;
        for at in memchr::memchr3_iter(b'\n', b'\r', b'"', bytes) {
            match bytes.get(at) {
                Some(b'"') => self.quotes += 1,
                Some(b'\n') if before(at) => {}
                _ => ends += 1,
            }
        }
        if let Some(last) = bytes.last() {
            self.after_return = *last == b'\r';
        }
        self.line += ends;
        self.breaks += ends;
    }
}

/// The start of a text, without a byte-order mark.
pub(super) struct Start {
    pub bytes: Vec<u8>,
    /// The separator that Excel's own line declares. That line is left out.
    pub declared: Option<u8>,
    /// The line on which `bytes` begin.
    pub line: u64,
}

impl Start {
    /// Reads at most so many bytes.
    ///
    /// # Errors
    /// Failures of the input.
    pub(super) fn read(input: &mut ByteInput<'_>, most: usize) -> io::Result<Self> {
        let mut bytes = Vec::with_capacity(SAMPLE);
        input.by_ref().take(most as u64).read_to_end(&mut bytes)?;
        if bytes.starts_with(b"\xef\xbb\xbf") {
            bytes.drain(..3);
        }
        let declared = match bytes.as_slice() {
            [b's' | b'S', b'e' | b'E', b'p' | b'P', b'=', separator, b'\r' | b'\n', ..] => {
                Some(*separator)
            }
            _ => None,
        };
        if declared.is_some() {
            let end = 6 + usize::from(bytes.get(5..7) == Some(b"\r\n"));
            bytes.drain(..end);
        }
        Ok(Self { bytes, declared, line: 1 + u64::from(declared.is_some()) })
    }
}

/// Finds the separator of `input` and gives its records.
///
/// # Errors
/// Failures of the input.
pub(super) fn separated(mut input: ByteInput<'_>) -> Result<Records<ByteInput<'_>>, io::Error> {
    let Start { bytes, declared, line } = Start::read(&mut input, SAMPLE)?;
    let separator = declared.unwrap_or_else(|| separator_of(&bytes));
    let input: ByteInput<'_> = Box::new(Cursor::new(bytes).chain(input));
    Ok(Records::new(input, separator, line))
}

/// The separator under which most lines have the same number of cells, two at least. Of equally good ones
/// the comma comes last: it also stands in numbers.
pub(super) fn separator_of(sample: &[u8]) -> u8 {
    // The last line may be cut off.
    let whole = match memchr::memrchr2(b'\n', b'\r', sample) {
        Some(end) if sample.len() >= SAMPLE => sample.get(..end).unwrap_or(sample),
        _ => sample,
    };
    // Letters in other encodings are no separators, either.
    let decoded;
    let whole = match std::str::from_utf8(whole) {
        Ok(_) => whole,
        Err(_) => {
            decoded = WINDOWS_1252.decode_without_bom_handling(whole).0;
            decoded.as_bytes()
        }
    };
    let mut best = (0.0, b',');
    for separator in [b'\t', b';', b'|', b','] {
        let mut records = Records::new(whole, separator, 1);
        let mut counts = std::collections::BTreeMap::new();
        let mut all = 0u32;
        while let Ok(Some(record)) = records.next() {
            if !record.is_blank() {
                *counts.entry(record.count()).or_insert(0u32) += 1;
                all += 1;
            }
        }
        counts.remove(&1);
        let most = counts.into_values().max().unwrap_or(0);
        let share = f64::from(most) / f64::from(all.max(1));
        if share > best.0 {
            best = (share, separator);
        }
    }
    best.1
}
