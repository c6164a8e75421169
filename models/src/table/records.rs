//! A record of separated text, and the separator between its cells.

use std::io::{self, Read as _};

use super::input::ByteInput;
use super::rows::RowReader;

/// Text that is looked at to find the separator.
const SAMPLE: usize = 1 << 16;

/// Bytes that may stand between cells. The first is Hive's. The comma comes last, because it also stands in numbers.
pub(super) const SEPARATORS: &[u8] = b"\x01\t;|,";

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

/// Without blanks, the zero bytes that exports of fixed width leave, and the apostrophe before a formula.
fn trimmed(cell: &str) -> &str {
    let plain = |byte: Option<&u8>| byte.is_none_or(|byte| (0x21..0x7f).contains(byte));
    if plain(cell.as_bytes().first()) && plain(cell.as_bytes().last()) {
        return super::words::strip_apostrophe(cell);
    }
    super::words::strip_apostrophe(cell.trim_matches(|c: char| c.is_whitespace() || c == '\0'))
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

/// The first separator under which most lines have the same number of cells, two at least.
pub(super) fn separator_of(text: &[u8]) -> u8 {
    let sample = text.get(..SAMPLE).unwrap_or(text);
    // The last line may be cut off.
    let whole = match memchr::memrchr2(b'\n', b'\r', sample) {
        Some(end) if sample.len() >= SAMPLE => sample.get(..end).unwrap_or(sample),
        _ => sample,
    };
    let mut best = (0.0, b',');
    for separator in SEPARATORS.iter().copied() {
        let mut rows = RowReader::new(whole, separator, 1);
        let mut counts = std::collections::BTreeMap::new();
        let mut all = 0u32;
        while let Ok(Some(row)) = rows.next() {
            if !row.as_ref().is_ok_and(CsvRecord::is_blank) {
                *counts.entry(row.map_or(1, |record| record.count())).or_insert(0u32) += 1;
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
