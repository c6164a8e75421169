//! Files of vectors, one for each round: a line of text, or a row of an array.

use std::path::Path;

use quorate_protocols::job::Manifest;

use super::arrays::Array;
use super::cell_type::{is_missing, parse_truth};
use super::column::{Cell, CellStore};
use super::file_kind::FileKind;
use super::input::{ByteInput, TableSource};
use super::numbers::{AmbiguousNumbers, Decimal, NumberFormatEvidence, Style, is_number};
use super::records::{CsvRecord, RecordCells};
use super::rows::{MAX_ROW, RowReader, separated_utf8};
use super::{
    FileFault, HeaderIndex, ReadOptions, column, file_name, name_key, number, whole_digits,
};
use crate::error::LearnError;
use crate::numbers::VectorDigest;
use crate::values::{EncodedVector, Unfit, VectorValues};

/// Bytes that each number adds to the longest line.
const MAX_NUMBER: usize = 64;

/// The numbers of one vector, as their file has them.
pub enum FileVector {
    Integers(Vec<i64>),
    Singles(Vec<f32>),
    Doubles(Vec<f64>),
}

impl FileVector {
    pub fn values(&self) -> VectorValues<'_> {
        match self {
            Self::Integers(values) => VectorValues::Integers(values),
            Self::Singles(values) => VectorValues::Singles(values),
            Self::Doubles(values) => VectorValues::Doubles(values),
        }
    }
}

/// One vector of a file, encoded for a job.
pub struct EncodedLine {
    /// Its line or row, from 1.
    pub line: u64,
    /// The number of its values.
    pub len: usize,
    /// What [`VectorValues::give`] returns for it.
    pub given: Result<EncodedVector, Unfit>,
}

/// Vectors, read one after the other.
pub struct VectorFile {
    name: String,
    source: VectorReader,
}

enum VectorReader {
    Lines(Box<TextLines>),
    Array(Array),
}

/// Lines of text.
struct TextLines {
    records: RowReader<ByteInput<'static>>,
    chosen: ChosenColumns,
    marks: DecimalMarks,
    /// The name of the last line, if it could not be read.
    unread: Option<VectorDigest>,
}

/// The decimal mark as its owner has declared it, and as the lines that were read show it.
#[derive(Clone, Copy)]
struct DecimalMarks {
    asked: Option<Decimal>,
    shown: Option<(u64, Decimal)>,
    separator: u8,
}

/// The columns that make a vector, by their names, and their places once those were read.
struct ChosenColumns {
    names: Vec<String>,
    places: Option<Vec<usize>>,
    /// Columns of the file.
    width: usize,
    parts: RecordCells,
}

impl ChosenColumns {
    /// What of a line belongs to a vector; nothing of the one with the names.
    fn of<'a>(&'a mut self, record: CsvRecord<'a>) -> Result<Option<CsvRecord<'a>>, FileFault> {
        if self.names.is_empty() || record.is_blank() {
            return Ok(Some(record));
        }
        let line = record.line;
        if let Some(places) = &self.places {
            if record.cells().skip(self.width).any(|cell| !cell.is_empty()) {
                let what = "has more cells than columns: put numbers that contain the separator in quotation marks";
                return Err(FileFault::at(line, what));
            }
            let chosen = record.chosen(places, &mut self.parts);
            // Passed over, it would leave its round to the next line.
            if chosen.is_blank() {
                return Err(FileFault::at(
                    line,
                    "has no values in the selected columns; fill them in",
                ));
            }
            return Ok(Some(chosen));
        }
        let header: Vec<String> = record.cells().map(str::to_owned).collect();
        for name in &self.names {
            let key = name_key(name);
            if header.iter().filter(|column| name_key(column) == key).count() > 1 {
                return Err(FileFault::at(
                    line,
                    &format!("has the name {name:?} twice; rename one"),
                ));
            }
        }
        let index = HeaderIndex::new(&header);
        let places = self.names.iter().map(|name| index.find(&header, name));
        (self.places, self.width) = (Some(places.collect::<Result<_, _>>()?), header.len());
        Ok(None)
    }
}

impl VectorFile {
    /// A file of vectors of `dim` numbers.
    ///
    /// # Errors
    /// [`LearnError::Data`] when it has none.
    pub fn open(path: &Path, options: &ReadOptions, dim: u64) -> Result<Self, LearnError> {
        let name = file_name(path);
        let max_line =
            MAX_ROW.saturating_add(usize::try_from(dim).unwrap_or(0).saturating_mul(MAX_NUMBER));
        let open = || {
            if path.is_dir() {
                return Err(FileFault::new("it is a folder, but vectors must be in one file"));
            }
            if let Some(array) = Array::open(path, dim)? {
                if !options.vector.is_empty() {
                    return Err(FileFault::new("an array has no column names; omit --columns"));
                }
                return Ok(VectorReader::Array(array));
            }
            let source = TableSource::File(path.to_owned());
            if source.kind(options)? != FileKind::Text {
                return Err(FileFault::new(
                    "it is neither text nor an array; save the vectors as CSV with one line per round, or with numpy.save",
                ));
            }
            let text = source.text(options.encoding.as_deref())?;
            let records = separated_utf8(text, max_line)?;
            let separator = records.separator();
            let marks = DecimalMarks { asked: options.decimal, shown: None, separator };
            let names = options.vector.clone();
            let chosen =
                ChosenColumns { names, places: None, width: 0, parts: RecordCells::default() };
            Ok(VectorReader::Lines(Box::new(TextLines { records, chosen, marks, unread: None })))
        };
        let source = open().map_err(|fault: FileFault| fault.within(&name))?;
        Ok(Self { name, source })
    }

    /// What messages call the file.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// How many numbers a vector has by the first line; `None` if there is none.
    ///
    /// # Errors
    /// As [`VectorFile::next`].
    pub fn width(&mut self) -> Result<Option<u64>, LearnError> {
        let lines = match &mut self.source {
            VectorReader::Array(array) => return Ok(Some(array.len())),
            VectorReader::Lines(lines) => lines,
        };
        loop {
            let next = lines.records.next_record().map_err(|fault| fault.within(&self.name))?;
            match next {
                Some(record) if record.is_blank() => {}
                Some(record) if !lines.chosen.names.is_empty() => {
                    lines.chosen.of(record).map_err(|fault| fault.within(&self.name))?;
                    return Ok(Some(lines.chosen.names.len() as u64));
                }
                Some(record) => {
                    let filled = record.cells().filter(|cell| !cell.is_empty()).count();
                    return Ok(Some(filled as u64));
                }
                None => return Ok(None),
            }
        }
    }

    /// Returns whether the first line has a name, as that of a table does. Other columns may be called `2025` or `0`.
    ///
    /// # Errors
    /// As [`VectorFile::next`].
    pub fn has_names(mut self) -> Result<bool, LearnError> {
        let VectorReader::Lines(lines) = &mut self.source else { return Ok(false) };
        loop {
            match lines.records.next_record().map_err(|fault| fault.within(&self.name))? {
                Some(record) if record.is_blank() => {}
                first => return Ok(first.is_some_and(|record| has_name(&record))),
            }
        }
    }

    /// The next vector and its place, a line or a row from 1; `None` after the last. Lines of text are whole
    /// numbers, or reals where the job averages them, written as in a table; empty ones, and names above the `first`,
    /// are passed over.
    ///
    /// # Errors
    /// [`Unfit`] when a cell is no such number, with the name of the reals if the line has some, else of its texts.
    pub fn next(&mut self, first: bool, reals: bool) -> Result<Option<(u64, FileVector)>, Unfit> {
        let next = match &mut self.source {
            VectorReader::Array(array) => array.next(),
            VectorReader::Lines(lines) if reals => lines
                .next(first, &REAL)
                .map(|next| next.map(|(line, values)| (line, FileVector::Doubles(values)))),
            VectorReader::Lines(lines) => lines
                .next(first, &WHOLE)
                .map(|next| next.map(|(line, values)| (line, FileVector::Integers(values)))),
        };
        next.map_err(|fault| self.explain(fault))
    }

    /// As [`VectorFile::next`], and encodes the vector for a job, with `rows` behind it.
    ///
    /// # Errors
    /// As [`VectorFile::next`].
    pub fn encode_next(
        &mut self,
        first: bool,
        job: &Manifest,
        rows: u64,
    ) -> Result<Option<EncodedLine>, Unfit> {
        let is_exact = job.privacy.noise().is_none() && job.workload.vector_len().is_some();
        if is_exact && let VectorReader::Array(array) = &mut self.source {
            let next = array.encode_next(job, rows);
            return next.map_err(|fault| self.explain(fault));
        }
        Ok(self.next(first, job.workload.has_reals())?.map(|(line, numbers)| {
            let values = numbers.values();
            EncodedLine { line, len: values.len(), given: values.give(job, rows) }
        }))
    }

    /// Returns the error for a vector that cannot be read.
    fn explain(&mut self, fault: FileFault) -> Unfit {
        let unread = match &mut self.source {
            VectorReader::Lines(lines) => lines.unread.take(),
            VectorReader::Array(_) => None,
        };
        let numbers = unread.unwrap_or_else(|| VectorDigest::of_texts(std::iter::empty()));
        Unfit { why: fault.within(&self.name).into(), numbers, root: None }
    }
}

/// What a job takes of a line.
struct WantedColumns<T> {
    /// A number that a program wrote, unless it may be another one as well.
    plain: fn(&str) -> Option<T>,
    /// A number whose marks are known: digits, perhaps with a point.
    sure: fn(&str) -> Option<T>,
    name: &'static str,
    whole: bool,
}

const REAL: WantedColumns<f64> =
    WantedColumns { plain: number, sure: number, name: "number", whole: false };
const WHOLE: WantedColumns<i64> =
    WantedColumns { plain: whole, sure: integer, name: "whole number", whole: true };

impl TextLines {
    fn next<T>(
        &mut self,
        mut names: bool,
        wanted: &WantedColumns<T>,
    ) -> Result<Option<(u64, Vec<T>)>, FileFault> {
        loop {
            let Some(record) = self.records.next_record()? else { return Ok(None) };
            let chosen = self.chosen.of(record).inspect_err(|_| {
                self.unread = Some(VectorDigest::of_texts(record.cells()));
            })?;
            let Some(record) = chosen else {
                names = false;
                continue;
            };
            if record.is_blank() || names && is_header(&record) {
                names &= record.is_blank();
                continue;
            }
            let mut reals = self.marks;
            let values = self.marks.read(&record, wanted).inspect_err(|_| {
                self.unread = Some(match reals.read(&record, &REAL) {
                    Ok(values) => VectorDigest::of(&VectorValues::Doubles(&values)),
                    Err(_) => VectorDigest::of_texts(record.cells()),
                });
            })?;
            return Ok(Some((record.line, values)));
        }
    }
}

impl DecimalMarks {
    /// The numbers of a line.
    fn read<T>(
        &mut self,
        record: &CsvRecord<'_>,
        wanted: &WantedColumns<T>,
    ) -> Result<Vec<T>, FileFault> {
        let line = record.line;
        // Nearly all files are a program's, and have points.
        if !matches!(self.asked.or(self.shown.map(|(_, mark)| mark)), Some(Decimal::Comma))
            && let Some(values) = filled(record).map(wanted.plain).collect()
        {
            if self.shown.is_none() && record.has(b'.') {
                self.shown = Some((line, Decimal::Point));
            }
            return Ok(values);
        }
        let mut store = CellStore::new(false);
        filled(record).for_each(|cell| store.push(cell));
        let style = match self.asked {
            Some(asked) => Style::of(asked),
            None => style(line, &store, self.shown, self.separator == b',' && wanted.whole)?,
        };
        if self.shown.is_none() && record.has(b'.') | record.has(b',') {
            self.shown = Some((line, style.decimal()));
        }
        let values = filled(record).enumerate().map(|(place, cell)| {
            let plain = match store.get(place) {
                Cell::Number(_) => Some(cell.to_owned()),
                _ => style.plain(cell),
            };
            plain.and_then(|plain| (wanted.sure)(&plain)).ok_or_else(|| {
                let name = wanted.name;
                FileFault::at(
                    line,
                    &format!("has {cell:?}, which is not a valid {name}; correct it"),
                )
            })
        });
        values.collect()
    }
}

/// Checks whether a line has a name and no number. Skipping any other line would give its round to the next one.
fn is_header(record: &CsvRecord<'_>) -> bool {
    !record.cells().any(is_number) && has_name(record)
}

/// Checks whether a cell of a line is neither a number nor a mark that stands for one.
fn has_name(record: &CsvRecord<'_>) -> bool {
    let is_value = |cell: &str| {
        let is_error = cell.starts_with('#') && cell.ends_with(['!', '?'])
            || cell.starts_with("##") && cell.ends_with('#')
            || cell.starts_with("Err:");
        // A single column may well be called `t` or `f`.
        let is_truth = parse_truth(cell).is_some() && (cell.len() > 1 || record.count() > 1);
        let is_dash = cell.chars().all(|c| matches!(c, '-' | '–' | '—'));
        is_missing(cell)
            || is_error
            || is_truth
            || is_dash
            || cell.parse().is_ok_and(f64::is_infinite)
    };
    record.cells().any(|cell| !is_number(cell) && !is_value(cell))
}

/// The cells of a line; separators at its end make no values.
fn filled<'a>(record: &CsvRecord<'a>) -> impl Iterator<Item = &'a str> + use<'a> {
    let empty = record.cells().filter(|cell| cell.is_empty()).count();
    record.cells().take(record.count() - empty)
}

/// How the numbers of a line are written, by all of them and by the lines before. A comma inside `grouped` numbers
/// stands between thousands unless others show a fraction: they are whole, and commas separate them.
fn style(
    line: u64,
    store: &CellStore,
    before: Option<(u64, Decimal)>,
    grouped: bool,
) -> Result<Style, FileFault> {
    let elsewhere = before.map(|(_, mark)| mark).or(grouped.then_some(Decimal::Point));
    let fault =
        |row, what: &str| FileFault::at(line, &format!("has {:?}, {what}", store.text(row)));
    let evidence = NumberFormatEvidence::of(store);
    let style = evidence.marks(elsewhere).map_err(|ambiguous| match ambiguous {
        AmbiguousNumbers::Mark(row) => fault(
            row,
            "whose separator may mark thousands or decimals; specify the decimal mark (--decimal point, or --decimal comma)",
        ),
        AmbiguousNumbers::Marks(one, other) | AmbiguousNumbers::Units(one, other) => fault(
            other,
            &format!("which has a different decimal mark than {:?}; use the same mark throughout", store.text(one)),
        ),
    })?;
    match before {
        Some((first, mark)) if evidence.sure().is_some_and(|sure| sure != mark) => {
            Err(FileFault::at(
                line,
                &format!(
                    "has a different decimal mark than line {first}; use the same mark throughout"
                ),
            ))
        }
        _ => Ok(style),
    }
}

/// A whole number, perhaps written as `12.0` or `1e3`; not `1.000`, whose separator may mark thousands.
fn whole(text: &str) -> Option<i64> {
    let open = text.split_once('.').is_some_and(|(_, rest)| rest.len() == 3);
    if open { None } else { integer(text) }
}

/// The same where a point is surely one of decimals.
fn integer(text: &str) -> Option<i64> {
    if !text.contains(['e', 'E']) {
        return whole_digits(text)?.parse().ok();
    }
    let value = number(text).filter(|value| value.fract() == 0.0 && value.abs() < 9e15)?;
    column::printed(value).parse().ok()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    /// The vectors of a file, or what is said of it.
    fn read(text: &str, reals: bool, decimal: Option<Decimal>) -> Result<Vec<Vec<f64>>, String> {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a.csv");
        fs::write(&path, text).unwrap();
        let options = ReadOptions { decimal, ..ReadOptions::default() };
        let mut file = VectorFile::open(&path, &options, 2).map_err(|error| error.to_string())?;
        let mut all = Vec::new();
        while let Some((_, vector)) =
            file.next(all.is_empty(), reals).map_err(|error| error.to_string())?
        {
            all.push(match vector {
                FileVector::Integers(values) => values.iter().map(|value| *value as f64).collect(),
                FileVector::Singles(values) => values.into_iter().map(f64::from).collect(),
                FileVector::Doubles(values) => values,
            });
        }
        Ok(all)
    }

    #[test]
    fn typed_numbers_are_read_as_in_a_table() {
        for line in [
            "12500,-8300",
            "\"12,500\",\"-8,300\"",
            "12500,(8300)",
            "12500.00,-8300.00",
            "12500,\u{2212}8300",
            "12 500;8 300-",
            "€ 12'500;-8'300",
            "12.500,00;-8.300",
            "\"12,500.0\",-8300",
        ] {
            for text in [format!("{line}\n"), format!("deposits,withdrawals\n{line}\n")] {
                let text = if line.contains(';') { text.replace("s,w", "s;w") } else { text };
                assert_eq!(read(&text, false, None), Ok(vec![vec![12_500.0, -8300.0]]), "{text}");
            }
        }
        let reals = |text, decimal| read(text, true, decimal);
        assert_eq!(
            reals("0,5;1.234\n2.345;1\n", None),
            Ok(vec![vec![0.5, 1234.0], vec![2345.0, 1.0]])
        );
        assert_eq!(reals("1.234,2.345\n", None), Ok(vec![vec![1.234, 2.345]]));
        assert_eq!(reals("1.234;2.345\n", Some(Decimal::Comma)), Ok(vec![vec![1234.0, 2345.0]]));
    }

    #[test]
    fn no_float_rounds_a_whole_number() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let big = 9_007_199_254_740_993;
        for (line, expected) in [
            ("9007199254740993.00,5.00", Some([big, 5])),
            ("9007199254740993.000,1.5e3", Some([big, 1500])),
            ("9007199254740993,00;-5,00", Some([big, -5])),
            ("9007199254740992.50,5.00", None),
            ("1.00000000000000000001,5", None),
            ("9.007199254740993e15,5", None),
        ] {
            fs::write(&file, line).unwrap();
            let mut vectors = VectorFile::open(file.path(), &ReadOptions::default(), 2).unwrap();
            let found = match vectors.next(true, false) {
                Ok(Some((_, FileVector::Integers(values)))) => Some(values),
                _ => None,
            };
            assert_eq!(found, expected.map(Vec::from), "{line}");
        }
    }

    #[test]
    fn columns_are_found_by_their_names() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a.csv");
        let read = |text: &str| {
            fs::write(&path, text).unwrap();
            let vector = ["deposits", "withdrawals"].map(str::to_owned).to_vec();
            let options = ReadOptions { vector, ..ReadOptions::default() };
            let mut file = VectorFile::open(&path, &options, 2)?;
            let (_, vector) = file.next(true, false)?.unwrap();
            assert_eq!(VectorFile::open(&path, &options, 2)?.width()?, Some(2));
            match vector {
                FileVector::Integers(values) => anyhow::Ok(values),
                _ => panic!("no whole numbers"),
            }
        };
        for text in [
            "Withdrawals,branch,Deposits\n-8300,Köln,12500\n",
            "\nbranch;deposits;withdrawals\n\nKöln;12.500,00;-8.300,00\n",
            "deposits,withdrawals\n\"12,500\",(8300)\n",
        ] {
            assert_eq!(read(text).unwrap(), [12_500, -8300], "{text}");
        }
        let names = "branch,deposits,withdrawals\n";
        for (text, why) in [
            ("12500,-8300\n1,2\n", "no column \"deposits\"; the columns are 12500, -8300"),
            (&format!("{names}Köln,,\nBonn,1,2\n"), "line 2 has no values in the selected columns"),
            (&format!("{names}Köln,n/a,n/a\nBonn,1,2\n"), "line 2 has \"n/a\""),
            (&format!("{names}Köln,12,500,8,300\n"), "line 2 has more cells"),
            ("deposits,withdrawals,Deposits\n1,2,3\n", "\"deposits\" twice"),
        ] {
            let refused = read(text).unwrap_err().to_string();
            assert!(refused.contains(why), "{text}: {refused}");
        }
    }

    #[test]
    fn what_may_be_another_number_is_refused_with_its_line() {
        for (text, reals, what) in [
            ("12.500;8.300\n", false, "line 1 has \"12.500\", whose separator may mark thousands"),
            ("12,500;8,300\n", false, "--decimal comma"),
            ("\"12,500\",\"8,300\"\n", true, "--decimal point"),
            ("a;b\n1,5;2\n", false, "line 2 has \"1,5\", which is not a valid whole number"),
            ("1.5,2\n", false, "line 1 has \"1.5\", which is not a valid whole number"),
            ("1.234;2\n0,5;1.234\n", true, "line 2 has a different decimal mark than line 1"),
            ("1;about 2\n", true, "line 1 has \"about 2\", which is not a valid number"),
            ("1,n/a\n", true, "line 1 has \"n/a\", which is not a valid number"),
        ] {
            let refused = read(text, reals, None).unwrap_err();
            assert!(refused.contains(what), "{text:?}: {refused}");
        }
    }

    #[test]
    fn a_first_line_is_skipped_only_if_it_has_a_name() {
        let below = |first: &str| read(&format!("{first}\n4,5\n"), true, None);
        for first in
            ["NULL,NULL", "NaN,-inf", "#DIV/0!,#NAME?", "###,Err:502", "TRUE,false", "t,f", "-,.a"]
        {
            assert!(below(first).unwrap_err().contains("line 1 has"), "{first}");
        }
        for first in ["t,x", "a,f", "Na,K", "#in,#out"] {
            assert_eq!(below(first), Ok(vec![vec![4.0, 5.0]]), "{first}");
        }
        assert_eq!(read("t\n4\n", true, None), Ok(vec![vec![4.0]]));
    }
}
