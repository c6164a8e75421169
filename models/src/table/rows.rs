//! The rows of separated text, each read by itself: whatever one row holds, the other rows are read as without it.
//!
//! A row is one line. It reaches over a line end only inside quotation marks that are closed as
//! [RFC 4180](https://www.rfc-editor.org/rfc/rfc4180#section-2) asks. So texts of customers, which programs quote, cannot
//! look like rows. If a quotation mark is never closed, its own line alone is lost. Only a later cell in quotation marks that
//! begins with a separator can close it, and then the rows between are lost, too, if as many cells come out as there are
//! columns.
//!
//! Spark writes `\"` for a quotation mark. A row is read that way only if it is no valid row by the RFC.

use std::io::{self, Cursor, Read};

use super::builder::HEAD;
use super::column::MAX_CELL;
use super::input::ByteInput;
use super::records::{CsvRecord, SEPARATORS, Start, separator_of};
use super::{FileFault, ReadOptions};

/// Bytes in which the line with the column names is looked for.
const SAMPLE: usize = 1 << 20;
/// Bytes that are read at a time.
const BLOCK: usize = 1 << 20;
/// Most bytes of one line of a table.
pub(super) const MAX_ROW: usize = 4 << 20;
/// Most bytes of a row over several lines, beyond its first line.
const REACH: usize = 1 << 18;

/// Rows of `input`.
pub(super) struct RowReader<R> {
    input: R,
    ended: bool,
    buffer: Vec<u8>,
    /// What of the buffer is still to be read.
    start: usize,
    separator: u8,
    /// Most bytes of a line, and whether the rest of a longer one is still to be passed over.
    max_line: usize,
    is_skipping: bool,
    /// Whether a row that is not UTF-8 cannot be read.
    needs_utf8: bool,
    /// The line that the next byte is on.
    line: u64,
    /// The line with the column names, and how many there are.
    names: Option<(u64, usize)>,
    /// The cells of the row, where they are not those of the buffer.
    cells: Vec<u8>,
    ends: Vec<usize>,
    /// The first line with a cell that is not UTF-8.
    undecoded: Option<u64>,
}

/// A row, or why it cannot be read.
pub(super) type ParsedRow<'a> = Result<CsvRecord<'a>, FileFault>;

/// Returns the rows of a text in UTF-8, whose lines have at most `max_line` bytes.
///
/// # Errors
/// Failures of the input.
pub(super) fn separated_utf8(
    input: ByteInput<'_>,
    max_line: usize,
) -> io::Result<RowReader<ByteInput<'_>>> {
    Ok(RowReader { max_line, needs_utf8: true, ..separated(input, &ReadOptions::default())? })
}

/// Returns the rows of `input`, separated as the line with the expected column names is.
///
/// # Errors
/// Failures of the input.
pub(super) fn separated<'a>(
    mut input: ByteInput<'a>,
    options: &ReadOptions,
) -> io::Result<RowReader<ByteInput<'a>>> {
    let Start { bytes, declared, line } = Start::read(&mut input, SAMPLE)?;
    let separators = declared.map_or_else(|| SEPARATORS.to_vec(), |separator| vec![separator]);
    let readers = separators.into_iter().map(|by| RowReader::new(bytes.as_slice(), by, line));
    let mut readers: Vec<RowReader<&[u8]>> = readers.collect();
    // The most names in one line, that line, its separator and its cells.
    let mut best = (0, line, b',', 0);
    for _ in 0..if options.is_header_first { 1 } else { HEAD } {
        if best.0 == options.expected.len() && !options.is_header_first {
            break;
        }
        for rows in &mut readers {
            let separator = rows.separator;
            let Some(Ok(record)) = rows.next()? else { continue };
            let found = match options.is_header_first {
                true => record.cells().filter(|name| !name.is_empty()).count(),
                false => options.expected_in(record.cells()),
            };
            if found > best.0 {
                let named = record.cells().enumerate().filter(|(_, name)| !name.is_empty());
                best = (found, record.line, separator, named.last().map_or(0, |(at, _)| at + 1));
            }
        }
    }
    let (names, separator) = match best {
        (0, ..) => (None, declared.unwrap_or_else(|| separator_of(&bytes))),
        (_, names, separator, columns) => (Some((names, columns)), separator),
    };
    let input: ByteInput<'a> = Box::new(Cursor::new(bytes).chain(input));
    Ok(RowReader { names, ..RowReader::new(input, separator, line) })
}

impl<R: Read> RowReader<R> {
    /// Reads `input` from line `line` on.
    pub(super) fn new(input: R, separator: u8, line: u64) -> Self {
        Self {
            input,
            ended: false,
            buffer: Vec::new(),
            start: 0,
            separator,
            max_line: MAX_ROW,
            is_skipping: false,
            needs_utf8: false,
            line,
            names: None,
            cells: Vec::new(),
            ends: Vec::new(),
            undecoded: None,
        }
    }

    /// The byte between cells.
    pub(super) const fn separator(&self) -> u8 {
        self.separator
    }

    /// Returns the next row that has any text, and fails if it cannot be read.
    pub(super) fn next_record(&mut self) -> Result<Option<CsvRecord<'_>>, FileFault> {
        self.next()?.transpose()
    }

    /// Returns the next row that has any text.
    ///
    /// # Errors
    /// Failures of the input.
    pub(super) fn next(&mut self) -> io::Result<Option<ParsedRow<'_>>> {
        let Some(length) = self.find_line()? else { return Ok(None) };
        let (line, end) = (self.line, self.start + length);
        if length > self.max_line {
            (self.start, self.is_skipping) = (end, true);
            let most = self.max_line >> 20;
            let what =
                format!("is longer than {most} MiB; check the line ends, or drop long columns");
            return Ok(Some(Err(FileFault::at(line, &what))));
        }
        let text = self.buffer.get(self.start..end).unwrap_or_default();
        if memchr::memchr(b'"', text).is_none() && std::str::from_utf8(text).is_ok() {
            self.ends.clear();
            self.ends.extend(memchr::memchr_iter(self.separator, text));
            self.ends.push(length);
            let text = self.buffer.get(self.start..end).unwrap_or_default();
            self.start = end;
            let text = std::str::from_utf8(text).unwrap_or_default();
            return Ok(Some(Ok(CsvRecord { line, text, ends: &self.ends, gap: 1 })));
        }
        self.fill(length + REACH)?;
        let row = match self.split(length, Quoting::Rfc) {
            Some(row) => Some(row),
            None => self
                .split(length, Quoting::Backslash)
                .or_else(|| self.split(length, Quoting::Lenient)),
        };
        let Some(row) = row else {
            self.start = end;
            let what = "opens a quotation mark that is not closed; close it or delete it";
            return Ok(Some(Err(FileFault::at(line, what))));
        };
        self.line += line_ends(self.buffer.get(end..self.start + row).unwrap_or_default());
        self.start += row;
        if std::str::from_utf8(&self.cells).is_err() {
            if self.needs_utf8 {
                return Ok(Some(Err(FileFault::not_utf8(line))));
            }
            self.undecoded.get_or_insert(line);
            self.replace_bad_bytes();
        }
        let text = std::str::from_utf8(&self.cells).unwrap_or_default();
        Ok(Some(Ok(CsvRecord { line, text, ends: &self.ends, gap: 0 })))
    }

    /// Splits the next row, whose first line has `length` bytes, and returns the row's length.
    fn split(&mut self, length: usize, quoting: Quoting) -> Option<usize> {
        let rest = self.buffer.get(self.start..)?;
        let rest = rest.get(..length + REACH).unwrap_or(rest);
        let row = split(rest, length, (self.separator, quoting), &mut self.cells, &mut self.ends)?;
        if rest.first() == Some(&b'"') {
            self.drop_row_name();
        }
        (row == length || row < length + REACH && self.has_all_cells()).then_some(row)
    }

    /// Passes over empty lines, and returns the length of the next line. All of it is then in the buffer, unless it is too long.
    fn find_line(&mut self) -> io::Result<Option<usize>> {
        while self.is_skipping {
            let rest = self.buffer.get(self.start..).unwrap_or_default();
            let end = memchr::memchr2(b'\n', b'\r', rest);
            self.start += end.unwrap_or(rest.len());
            self.is_skipping = end.is_none() && !self.ended;
            self.fill(1)?;
        }
        let mut known = 0;
        loop {
            let rest = self.buffer.get(self.start..).unwrap_or_default();
            let empty = rest.iter().take_while(|byte| matches!(byte, b'\n' | b'\r')).count();
            // What ends a line may have two bytes, which are not to be cut apart.
            let is_cut = empty == rest.len() && !self.ended && rest.ends_with(b"\r");
            let passed = empty - usize::from(is_cut);
            if passed > 0 {
                self.line += line_ends(rest.get(..passed).unwrap_or_default());
                self.start += passed;
                continue;
            }
            let new = rest.get(known..).unwrap_or_default();
            if empty == 0
                && let Some(at) = memchr::memchr2(b'\n', b'\r', new)
            {
                return Ok(Some(known + at));
            }
            known = if empty == 0 { rest.len() } else { 0 };
            if self.ended || known > self.max_line {
                return Ok((known > 0).then_some(known));
            }
            let wanted = rest.len() + 1;
            self.fill(wanted)?;
        }
    }

    /// Reads until so many bytes are in the buffer, or all that there are.
    fn fill(&mut self, bytes: usize) -> io::Result<()> {
        if self.buffer.len() - self.start >= bytes || self.ended {
            return Ok(());
        }
        self.buffer.drain(..self.start);
        self.start = 0;
        while self.buffer.len() < bytes && !self.ended {
            let read = self.input.by_ref().take(BLOCK as u64).read_to_end(&mut self.buffer)?;
            self.ended = read < BLOCK;
        }
        Ok(())
    }

    /// Drops the number in quotation marks that R writes before each row, without a name above these numbers.
    fn drop_row_name(&mut self) {
        let Some((names, columns)) = self.names else { return };
        let end = self.ends.first().copied().unwrap_or(0);
        let name = self.cells.get(..end).unwrap_or_default();
        let is_number = end > 0 && name.iter().all(u8::is_ascii_digit);
        if is_number && self.line > names && self.ends.len() == columns + 1 {
            self.cells.drain(..end);
            self.ends.remove(0);
            self.ends.iter_mut().for_each(|other| *other -= end);
        }
    }

    /// Whether there is a cell for each column name, and nothing beyond. Of a row over several lines that says whether its
    /// quotation mark was closed by itself, and not by one of another row.
    fn has_all_cells(&self) -> bool {
        self.names.is_none_or(|(_, columns)| {
            let last = columns.checked_sub(1).and_then(|last| self.ends.get(last));
            last.is_some_and(|end| *end == self.cells.len())
        })
    }

    /// Replaces the bytes that are not UTF-8, cell by cell. Under label noise, a label must not remove its row.
    fn replace_bad_bytes(&mut self) {
        let mut text = String::with_capacity(2 * self.cells.len());
        let mut start = 0;
        for end in &mut self.ends {
            text += &String::from_utf8_lossy(self.cells.get(start..*end).unwrap_or_default());
            start = *end;
            *end = text.len();
        }
        self.cells = text.into_bytes();
    }

    /// Returns the fault of the first row that had such bytes.
    pub(super) fn find_encoding_fault(&self) -> Option<FileFault> {
        self.undecoded.map(FileFault::not_utf8)
    }
}

/// How a quotation mark stands in a cell.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Quoting {
    /// Doubled, between quotation marks that enclose the cell.
    Rfc,
    /// After a backslash, which then escapes itself too.
    Backslash,
    /// Doubled, or as it is in a cell that has no quotation marks or goes on after them.
    Lenient,
}

/// Splits the row at the start of `text` into cells, if its quotation marks are closed, and returns its length. The first
/// line has `line` bytes.
fn split(
    text: &[u8],
    line: usize,
    (separator, quoting): (u8, Quoting),
    cells: &mut Vec<u8>,
    ends: &mut Vec<usize>,
) -> Option<usize> {
    cells.clear();
    ends.clear();
    let mut at = 0;
    loop {
        let is_quoted = text.get(at) == Some(&b'"');
        if is_quoted {
            at = quoted(
                text.get(..line.max(at + 1 + MAX_CELL)).unwrap_or(text),
                at + 1,
                quoting,
                cells,
            )?;
        }
        let rest = text.get(at..)?;
        let rest =
            rest.get(..memchr::memchr3(separator, b'\n', b'\r', rest).unwrap_or(rest.len()))?;
        let goes_on = is_quoted && !rest.is_empty();
        let is_wrong = match quoting {
            // In its first line a row is read as leniently as programs do.
            Quoting::Lenient => goes_on && at > line,
            _ => goes_on || rest.contains(&b'"'),
        };
        if is_wrong {
            return None;
        }
        cells.extend(rest);
        ends.push(cells.len());
        at += rest.len();
        if text.get(at) != Some(&separator) {
            return Some(at);
        }
        at += 1;
    }
}

/// Adds the text between quotation marks that begins at `at`, and returns where it is closed.
fn quoted(text: &[u8], mut at: usize, quoting: Quoting, cells: &mut Vec<u8>) -> Option<usize> {
    let escape = if quoting == Quoting::Backslash { b'\\' } else { b'"' };
    loop {
        let mark = at + memchr::memchr2(b'"', escape, text.get(at..)?)?;
        cells.extend(text.get(at..mark)?);
        at = match text.get(mark..)? {
            [first, next, ..] if *first == escape && [b'"', escape].contains(next) => {
                cells.push(*next);
                mark + 2
            }
            [b'"', ..] => return Some(mark + 1),
            _ => {
                cells.push(escape);
                mark + 1
            }
        };
    }
}

/// Counts lines as editors do, `\r\n` as one end.
fn line_ends(bytes: &[u8]) -> u64 {
    let is_second = |at: usize| {
        bytes.get(at) == Some(&b'\n')
            && at.checked_sub(1).and_then(|at| bytes.get(at)) == Some(&b'\r')
    };
    memchr::memchr2_iter(b'\n', b'\r', bytes).filter(|at| !is_second(*at)).count() as u64
}
