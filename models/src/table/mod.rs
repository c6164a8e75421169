//! Reads files into columns: CSV in any dialect, spreadsheets, Parquet, Arrow, and folders of parts.
//!
//! The separator, titles above the names and the decimal mark are recognised. What could be
//! read in two ways is refused with the option that settles it, and so is what would be lost: a quotation
//! mark that is never closed, a row that is cut off.
//!
//! - CSV is separated by commas, semicolons, tabs or bars, or as Excel's `sep=` line says, but not by spaces. A quote is
//!   escaped as `""`, or as `\"` in Spark's files. Missing and duplicate column names are errors.
//! - Parquet and Feather may use every compression but LZO. A column that a job uses may hold no lists, structs, intervals or
//!   128-bit integers.
//! - `N/A`, `None`, `.` and `#N/A` are missing values too, and so is `-` among numbers and dates.
//!
//! | limit | at most |
//! |---|---|
//! | cell | 32,767 bytes |
//! | line | 4 MiB, plus 64 bytes per number of a vector |
//! | columns | 65,536 |
//! | unpacked file | 64 MiB or 200 times the packed size, whichever is more; 2,000 times for Parquet and Feather |
//! | workbook or zip archive | 512 MiB |
//! | job or schema file | 8 MiB |

#[cfg(feature = "args")]
pub mod args;
mod arrays;
#[cfg(feature = "arrow")]
mod arrow_cells;
#[cfg(feature = "parquet")]
mod arrow_files;
#[cfg(feature = "arrow")]
pub(crate) mod batches;
mod builder;
mod cell_type;
mod clock_durations;
mod column;
mod copy;
mod dates;
#[cfg(feature = "workbooks")]
mod durations;
mod fault;
mod file_kind;
mod fixed;
pub(crate) mod folder;
mod formats;
mod header;
pub(crate) mod iban;
mod input;
pub(crate) mod keys;
mod lake;
mod lazy;
pub(crate) mod month_filter;
mod numbers;
mod opening;
mod origin;
mod own;
mod packed;
#[cfg(test)]
mod parts_tests;
#[cfg(feature = "workbooks")]
mod percent;
mod records;
mod rows;
pub(crate) mod schema_cells;
#[cfg(feature = "arrow")]
mod seconds;
pub(crate) mod shards;
pub(crate) mod sketch;
pub(crate) mod spelling;
#[cfg(test)]
mod tests;
mod text;
pub(crate) mod time_parts;
pub(crate) mod usual_spellings;
mod vectors;
pub(crate) mod window;
pub(crate) mod words;
#[cfg(feature = "workbooks")]
mod workbook;
mod zones;

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;
use std::sync::{Arc, OnceLock};

pub use arrays::to_numpy;
pub(crate) use cell_type::{
    CellType, GAP_WORDS, TRUTH_SPELLINGS, list_missing_marks, parse_truth, whole_digits,
};
pub use cell_type::{is_missing, number};
pub use column::{Cell, exact_number};
pub use copy::TableCopyDecoder;
pub use dates::{DateOrder, Stamp, stamp, time_in_zone};
pub use fixed::Reading;
pub use formats::Formats;
pub(crate) use formats::as_word;
pub(crate) use header::{list_names, shorten};
pub use numbers::{CellValue, Decimal, NumberFormatEvidence};
pub use origin::TableOrigin;
pub(crate) use own::TextMap;
pub use own::{OwnColumns, OwnTable};
pub(crate) use time_parts::{DerivedTimes, TimePart};
pub use vectors::{EncodedLine, VectorFile};
pub(crate) use words::{
    LONGEST_SCIENTIFIC, are_truths, canonical, code_key, find_twin_spellings, folded,
    identify_level, meaning, name_key, natural_order, one_line, range, shorten_number,
};
pub use words::{LevelIndex, spreadsheet_text};
pub(crate) use zones::TimeZone;

use column::{CellStore, TextCells};
use dates::DateEvidence;
use fault::{FileFault, PartLabel};
use header::HeaderIndex;
pub(crate) use lazy::LARGE_TABLE_CELLS;
use lazy::LazyStore;
use month_filter::MonthFilter;
use numbers::{AmbiguousNumbers, Style};

use crate::error::LearnError;

/// The fault of a cell among numbers.
pub(crate) const NOT_A_NUMBER: &str = "is not a number; correct it, or empty the cell";

/// Ends the name of the column that is derived from a column of durations.
pub(crate) const SECONDS_SUFFIX: &str = ".seconds";

/// What the reader of a file is told about it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReadOptions {
    /// The decimal mark, where numbers such as `1.234` leave it open.
    pub decimal: Option<Decimal>,
    /// The order of day and month, where dates such as `01/02/2026` leave it open.
    pub dates: Option<DateOrder>,
    /// The encoding, such as `windows-1252`, of a text file that is not in UTF-8.
    pub encoding: Option<String>,
    /// Columns whose cells are kept as they are written, even where they look like numbers.
    pub texts: Vec<String>,
    /// Whether columns without any row are a table, too.
    pub rowless: bool,
    /// Columns whose numbers make a vector, in this order; where there are none, a line as it stands.
    pub vector: Vec<String>,
    /// The sheet of a workbook, by its name or its number from 1; the first that has a table by default.
    pub sheet: Option<String>,
    /// How much of the table follows from its rows.
    #[doc(hidden)]
    pub reading: Reading,
    /// Keys of column names: the first line that has them all is the header.
    #[doc(hidden)]
    pub expected: Vec<String>,
    /// Whether the cells of a workbook are read as they are stored, not as they are shown.
    #[doc(hidden)]
    pub is_stored: bool,
    /// Keys of the names of the [isolated](Self::isolating) columns.
    pub(crate) isolated: Vec<String>,
    /// Keys of the names of the columns [in use](Self::using), unless all are.
    pub(crate) used: Option<BTreeSet<String>>,
    /// Whether the numbers of a large table are [decoded on demand](Self::deferring).
    pub(crate) defers: bool,
    /// Whether no row is needed.
    pub(crate) is_names_only: bool,
    /// The declared zones of local times, by the key of the job's column name.
    pub(crate) zones: Vec<(String, TimeZone)>,
    /// The columns of the owner's schema file, which [locate the header](TableOrigin::find_header).
    pub(crate) own_names: Vec<String>,
    /// Keys of the names of the columns that this file reads as numbers or dates.
    pub(crate) own_quantities: BTreeSet<String>,
    /// Whether the first line is the header, whatever follows it.
    pub(crate) is_header_first: bool,
    /// The job's name for the column that tells customers apart.
    pub(crate) customer: Option<String>,
    /// The keys in that column which stand for no customer.
    pub(crate) placeholders: Vec<String>,
    pub(crate) key_rule: keys::KeyRule,
    /// The months to which a [`TableOrigin`] restricts its rows.
    pub(crate) months: Option<MonthFilter>,
}

impl ReadOptions {
    /// With these columns kept as they are written.
    #[must_use]
    pub fn keeping(mut self, texts: &[String]) -> Self {
        self.texts.extend_from_slice(texts);
        self
    }

    /// Sets the rule by which identifiers and customers match.
    #[doc(hidden)]
    #[must_use]
    pub fn matching(self, key_rule: keys::KeyRule) -> Self {
        Self { key_rule, ..self }
    }

    /// Returns the job's name for the column that tells customers apart.
    #[doc(hidden)]
    #[must_use]
    pub fn customer(&self) -> Option<&str> {
        self.customer.as_deref()
    }

    fn keeps_text(&self, name: &str) -> bool {
        let key = || name_key(name);
        self.texts.iter().any(|text| text == name || name_key(text) == key())
    }
}

/// The lines on which rows begin. They are counted through all parts of a table.
#[derive(Clone, Debug, Default)]
struct RowLines {
    /// The first row and line of each run of rows on consecutive lines.
    runs: Vec<(usize, u64)>,
    /// The lines before each part of a folder, and its name.
    parts: Vec<(u64, String)>,
}

impl RowLines {
    /// Rows that follow line `line`.
    fn after(line: u64) -> Self {
        Self { runs: vec![(0, line + 1)], parts: Vec::new() }
    }

    fn begin_part(&mut self, lines_before: u64, part: &PartLabel) {
        if !part.name.is_empty() {
            self.parts.push((lines_before, part.name.clone()));
        }
    }

    /// Returns what messages call a line.
    fn name(&self, line: u64) -> String {
        match self.parts.iter().rfind(|(before, _)| *before < line) {
            Some((before, part)) => format!("{part}: line {}", line - before),
            None => format!("line {line}"),
        }
    }

    fn row(&mut self, row: usize, line: u64) {
        if self.of(row) != line {
            self.runs.push((row, line));
        }
    }

    fn of(&self, row: usize) -> u64 {
        let at = self.runs.partition_point(|(first, _)| *first <= row);
        let (first, line) =
            at.checked_sub(1).and_then(|at| self.runs.get(at)).copied().unwrap_or((0, 2));
        line + (row - first) as u64
    }
}

/// A table with named columns. A name that appears twice is an error only for whoever asks for it.
#[derive(Clone)]
pub struct Table {
    /// What messages call it.
    name: String,
    header: Vec<String>,
    /// Whoever changes the header must empty it.
    index: OnceLock<HeaderIndex>,
    /// The decimal mark that all columns with a sure one show.
    common_decimal: OnceLock<Option<Decimal>>,
    columns: Vec<TableColumn>,
    lines: RowLines,
    rows: usize,
    notes: Vec<String>,
    /// The line of each row that cannot be read, and why.
    pub(crate) unread: Vec<(Option<u64>, String)>,
    /// The first line that could not be decoded, unless all rows had to be read.
    encoding_fault: Option<String>,
    options: ReadOptions,
    /// The owner's lines that have been [applied](Table::adapt).
    applied: OwnColumns,
    /// Why a column in use could not be decoded on demand.
    decoding_fault: Arc<OnceLock<String>>,
    /// Where all rows are, if those here are only a sample.
    shards: Option<shards::Shards>,
    /// The rows that a [`MonthFilter`] has left out, and a sentence about them.
    other_months: Option<(usize, String)>,
}

/// What a column is, beyond what its cells show.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum DeclaredType {
    Category,
    Number,
}

#[derive(Clone)]
struct TableColumn {
    declared: Option<DeclaredType>,
    store: LazyStore,
    /// By what its numbers are multiplied.
    unit: f64,
    /// Whether the column is [isolated](ReadOptions::isolating).
    is_isolated: bool,
    evidence: OnceLock<NumberFormatEvidence>,
    printed: OnceLock<TextCells>,
}

/// Rows are a party's own: logs see their number only.
impl fmt::Debug for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Table").field("rows", &self.rows).finish_non_exhaustive()
    }
}

impl Table {
    fn new(
        name: String,
        header: Vec<String>,
        stores: Vec<CellStore>,
        options: ReadOptions,
    ) -> Self {
        let rows = stores.first().map_or(0, CellStore::rows);
        Self::with_rows(name, header, stores.into_iter().map(Into::into).collect(), rows, options)
    }

    fn with_rows(
        name: String,
        header: Vec<String>,
        stores: Vec<LazyStore>,
        rows: usize,
        options: ReadOptions,
    ) -> Self {
        let column = |(store, name): (LazyStore, &String)| TableColumn {
            is_isolated: options.isolates(name),
            ..TableColumn::new(store)
        };
        let columns = stores.into_iter().zip(&header).map(column).collect();
        let (index, common_decimal, lines, notes, decoding_fault, shards) = Default::default();
        Self {
            name,
            header,
            index,
            common_decimal,
            columns,
            lines,
            rows,
            notes,
            options,
            decoding_fault,
            shards,
            unread: Vec::new(),
            encoding_fault: None,
            applied: OwnColumns::default(),
            other_months: None,
        }
    }

    /// Refuses a table without rows, and leaves out a row of totals.
    fn finish(mut self) -> Result<Self, FileFault> {
        if self.rows == 0 && !self.options.rowless {
            return Err(FileFault::new(format!(
                "there are no rows below the column names {}",
                list_names(&self.header)
            )));
        }
        self.drop_totals();
        Ok(self)
    }

    /// Number of rows.
    #[must_use]
    pub const fn rows(&self) -> usize {
        self.rows
    }

    /// Column names.
    #[must_use]
    pub fn header(&self) -> &[String] {
        &self.header
    }

    /// What was left out or assumed when the file was read, as sentences for its owner.
    #[must_use]
    pub fn notes(&self) -> &[String] {
        &self.notes
    }

    /// The line on which a row begins, as an editor counts.
    #[must_use]
    pub fn line(&self, row: usize) -> u64 {
        self.lines.of(row)
    }

    /// Position of a column: the one of this name, or the only one that differs from it in letter case,
    /// blanks, dashes and underlines.
    ///
    /// # Errors
    /// [`LearnError::Data`] listing the columns there are.
    pub fn position(&self, name: &str) -> Result<usize, LearnError> {
        let index = self.index.get_or_init(|| HeaderIndex::new(&self.header));
        index.find(&self.header, name).map_err(|fault| fault.within(&self.name))
    }

    /// Returns whether several columns have this name, so that [`Table::position`] refuses it.
    pub(crate) fn is_repeated(&self, name: &str) -> bool {
        self.index.get_or_init(|| HeaderIndex::new(&self.header)).is_repeated(name)
    }

    /// Drops what was derived from all columns, of which one has changed.
    fn forget_columns(&mut self) {
        (self.index, self.common_decimal) = Default::default();
    }

    /// Makes inference read these columns as numbers, whatever their values, names or types suggest.
    ///
    /// # Errors
    /// [`LearnError::Data`] if one is missing, or among the `categorical` ones.
    #[doc(hidden)]
    pub fn declare_numeric(
        &mut self,
        names: &[String],
        categorical: &[String],
    ) -> Result<(), LearnError> {
        for name in names {
            let position = self.position(name)?;
            if categorical.iter().any(|other| self.position(other).is_ok_and(|own| own == position))
            {
                return Err(LearnError::Data(format!(
                    "column {name} is declared both numeric and categorical; choose one"
                )));
            }
            self.columns[position].declared = Some(DeclaredType::Number);
        }
        Ok(())
    }

    /// Returns whether the table's types or its owner say that a column is a category, or a number.
    pub(crate) fn find_declared(&self, position: usize) -> Option<DeclaredType> {
        let declared = self.columns.get(position)?.declared;
        // Libraries also store dates as dictionaries.
        declared.filter(|own| *own == DeclaredType::Number || !self.has_dates(position))
    }

    /// As [`Table::find_declared`], whatever the column's cells are.
    pub(crate) fn find_type(&self, position: usize) -> Option<DeclaredType> {
        self.columns.get(position)?.declared
    }

    /// Returns the line of a row as messages name it, with its part.
    pub(crate) fn name_line(&self, row: usize) -> String {
        self.lines.name(self.line(row))
    }

    /// Returns a cell as messages quote it.
    pub(crate) fn quote(&self, row: usize, position: usize) -> String {
        match self.cell(row, position) {
            Cell::Empty => "an empty cell".to_owned(),
            cell => format!("{:?}", shorten(&shown(cell))),
        }
    }

    /// What stands in a cell; nothing beyond the table.
    #[must_use]
    pub fn cell(&self, row: usize, column: usize) -> Cell<'_> {
        self.columns.get(column).map_or(Cell::Empty, |column| column.store.get(row))
    }

    /// As [`ReadOptions::matching`].
    #[doc(hidden)]
    pub const fn match_keys(&mut self, rule: keys::KeyRule) {
        self.options.key_rule = rule;
    }

    /// The text in `row` and column position `column`, a number in its shortest form; empty beyond the
    /// table. All texts of the column are then kept in memory.
    #[must_use]
    pub fn text(&self, row: usize, column: usize) -> &str {
        let Some(column) = self.columns.get(column) else { return "" };
        match column.store.get(row) {
            Cell::Empty => "",
            Cell::Text(text) => text,
            Cell::Number(_) => column.printed.get_or_init(|| column.store.texts()).get(row),
        }
    }

    /// The text of a cell as a program writes it, a number with a point and without marks and units.
    #[must_use]
    pub fn plain(&self, row: usize, column: usize) -> String {
        let cell = self.cell(row, column);
        if let Cell::Text(_) = cell
            && self.evidence(column).has_mostly_numbers()
            && let Ok(numbers) = self.numbers(column)
            && let CellValue::Number(value) = numbers.get(row)
        {
            return column::printed(value);
        }
        self.spell(row, column)
    }

    /// Returns the text of a cell. Unlike in [`Table::text`], a fraction keeps its final zeros.
    #[doc(hidden)]
    #[must_use]
    pub fn spell(&self, row: usize, column: usize) -> String {
        self.columns.get(column).map(|column| column.store.spell(row).into()).unwrap_or_default()
    }

    /// Returns what messages call the table.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// The numbers of a column.
    ///
    /// # Errors
    /// [`LearnError::Data`] when nothing tells how they are written, with the option that does.
    pub fn numbers(&self, position: usize) -> Result<ColumnNumbers<'_>, LearnError> {
        let inferred =
            || self.inferred_style(position).map_err(|(row, why)| self.at(row, position, &why));
        let style = self.options.style().map_or_else(inferred, Ok)?;
        Ok(ColumnNumbers { table: self, position, style })
    }

    /// How the numbers of a column are written, by all of its cells; or the row that leaves it open, and why.
    fn inferred_style(&self, position: usize) -> Result<Style, (usize, String)> {
        let asked = self.options.decimal;
        let Some(column) = self.columns.get(position) else { return Ok(Style::of(Decimal::Point)) };
        if column.store.is_plain() {
            return Ok(Style::of(asked.unwrap_or(Decimal::Point)));
        }
        let own = column.evidence();
        if let Some(asked) = asked.filter(|_| own.units().is_none()) {
            return self.find_other_mark(position).map_or(Ok(Style::by_cell(asked)), Err);
        }
        let elsewhere = own.needs_others().then(|| self.find_common_decimal()).flatten();
        own.style(elsewhere).map_err(|ambiguous| match ambiguous {
            AmbiguousNumbers::Mark(row) => (row, formats::AMBIGUOUS_NUMBER.to_owned()),
            AmbiguousNumbers::Marks(one, other) => (
                other,
                format!(
                    "has a different decimal mark than {:?} in line {}; use the same mark throughout",
                    shorten(&column.store.text(one)),
                    self.line(one)
                ),
            ),
            AmbiguousNumbers::Units(one, other) => (
                other,
                format!(
                    "has a different unit than {:?} in line {}; convert the column to one unit",
                    shorten(&column.store.text(one)),
                    self.line(one)
                ),
            ),
        })
    }

    /// The mark before a fraction in the table's numbers; a point if nothing in it shows a comma.
    #[must_use]
    pub fn decimal(&self) -> Decimal {
        let shown = || self.columns.iter().any(|own| own.evidence().sure() == Some(Decimal::Comma));
        let asked = self.options.decimal;
        asked.unwrap_or_else(|| if shown() { Decimal::Comma } else { Decimal::Point })
    }

    /// What the cells of a column show of its numbers.
    #[must_use]
    pub fn evidence(&self, position: usize) -> NumberFormatEvidence {
        self.columns
            .get(position)
            .map_or_else(NumberFormatEvidence::default, |column| *column.evidence())
    }

    /// The dates of a column.
    ///
    /// # Errors
    /// [`LearnError::Data`] when `01/02/2026` may be two days, with the option that settles it, and when the column shows both orders.
    pub fn dates(&self, position: usize) -> Result<Dates<'_>, LearnError> {
        if self.options.reading == Reading::ByCell {
            return Ok(Dates { table: self, position, order: self.options.dates });
        }
        let shown = self.date_evidence(position);
        if let (None, [Some(one), Some(other)]) = (self.options.dates, shown.first_of_order) {
            let what = format!(
                "has another order of day and month than {:?} in line {}; write all dates in one way",
                self.text(one.min(other), position),
                self.line(one.min(other))
            );
            return Err(self.at(one.max(other), position, &what));
        }
        self.check_declared_order(position, &shown)?;
        let order = self.options.dates.or(shown.order);
        match shown.open {
            Some(row) if order.is_none() => Err(self.at(row, position, formats::AMBIGUOUS_DATE)),
            _ => Ok(Dates { table: self, position, order }),
        }
    }

    fn date_evidence(&self, position: usize) -> DateEvidence {
        self.columns
            .get(position)
            .map_or_else(DateEvidence::default, |c| DateEvidence::of(&c.store))
    }

    /// Returns the order of day and month that the owner has declared, or that a column shows.
    pub(crate) fn find_date_order(&self, position: usize) -> Option<DateOrder> {
        self.options.dates.or_else(|| self.date_evidence(position).order)
    }

    /// Whether a column holds dates, but for a few cells at most.
    #[must_use]
    pub fn has_dates(&self, position: usize) -> bool {
        let shown = self.date_evidence(position);
        are_mostly_dates(shown.dates, shown.others)
    }

    /// An error about a cell: file, line, column, what stands there, and what to do about it.
    #[must_use]
    pub fn at(&self, row: usize, position: usize, what: &str) -> LearnError {
        let name = shorten(self.header.get(position).map_or("", String::as_str));
        let (line, text) = (self.name_line(row), self.quote(row, position));
        LearnError::Data(format!("{}: {line}, column {name}: {text} {what}", self.name))
    }

    /// Leaves out a last row that begins with a word for "total" and holds the sums of the columns.
    fn drop_totals(&mut self) {
        let Some(last) = self.rows.checked_sub(1).filter(|last| *last > 1) else { return };
        // Nearly always, the decoded columns show that it is none.
        let is_decoded = |position: &usize| self.columns[*position].store.is_decoded();
        if !self.deciding_columns().all(|position| is_decoded(&position))
            && !self.sums_up(last, self.deciding_columns().filter(is_decoded))
        {
            return;
        }
        let word = self.deciding_columns().find_map(|column| match self.cell(last, column) {
            Cell::Text(text) => Some(folded(text)),
            _ => None,
        });
        let named = word.is_some_and(|word| is_total_word(&word));
        if !named {
            return;
        }
        let line = self.line(last);
        // Whether it is one follows from the other rows.
        if self.options.reading == Reading::ByCell || !self.sums_up(last, self.deciding_columns()) {
            self.notes.push(format!(
                "line {line} looks like a totals line but is read as a row; delete it if it is not data"
            ));
            return;
        }
        for column in &mut self.columns {
            column.store.pop();
            column.forget();
        }
        self.rows = last;
        self.forget_columns();
        self.notes.push(format!("line {line} holds the totals of the columns and is left out"));
    }

    /// Returns the positions of the columns that may decide how the rest of the table is read.
    fn deciding_columns(&self) -> impl Iterator<Item = usize> {
        (0..self.columns.len()).filter(|position| !self.columns[*position].is_isolated)
    }

    /// Whether every number of a row is the sum of those above it, and there is one.
    fn sums_up(&self, last: usize, columns: impl Iterator<Item = usize>) -> bool {
        let mut any = false;
        for position in columns {
            let Ok(numbers) = self.numbers(position) else { return false };
            let CellValue::Number(total) = numbers.get(last) else { continue };
            let values = (0..last).map(|row| match numbers.get(row) {
                CellValue::Number(value) => value,
                _ => 0.0,
            });
            let (sum, size) = values.fold((0.0, 0.0), |(sum, size), x| (sum + x, size + x.abs()));
            if (sum - total).abs() > 1e-9 * size + 0.005 {
                return false;
            }
            any |= total != 0.0;
        }
        any
    }

    /// An image table with each `window` x `window` square of pixels replaced by its mean.
    ///
    /// The pixels are the `side` x `side` columns in front of which the names start with `p`, row by
    /// row; the other columns stay.
    ///
    /// # Errors
    /// [`LearnError::Data`] when the table has other columns of this kind, or a pixel is no number.
    pub fn pooled(&self, side: usize, window: usize) -> Result<Self, LearnError> {
        let is_pixel =
            |name: &String| name.strip_prefix('p').is_some_and(|rest| rest.parse::<u32>().is_ok());
        let (pixels, others): (Vec<usize>, Vec<usize>) =
            (0..self.header.len()).partition(|column| is_pixel(&self.header[*column]));
        if window == 0 || !side.is_multiple_of(window) || pixels.len() != side * side {
            return Err(LearnError::Data(format!("the table has no images of {side}x{side}")));
        }
        let (small, area) = (side / window, (window * window) as f64);
        let names = (0..small * small).map(|i| format!("q{}_{}", i / small, i % small));
        let header =
            names.chain(others.iter().map(|column| self.header[*column].clone())).collect();
        let pixels =
            pixels.iter().map(|column| self.numbers(*column)).collect::<Result<Vec<_>, _>>()?;
        let mut stores = vec![CellStore::new(false); small * small];
        for row in 0..self.rows {
            let mut sums = vec![0.0; small * small];
            for (index, pixel) in pixels.iter().enumerate() {
                sums[index / side / window * small + index % side / window] += pixel.must(row)?;
            }
            stores.iter_mut().zip(&sums).for_each(|(store, sum)| store.push_number(sum / area));
        }
        stores.extend(others.iter().map(|column| CellStore::clone(&self.columns[*column].store)));
        let table = Self::new(self.name.clone(), header, stores, self.options.clone());
        Ok(Self { lines: self.lines.clone(), ..table })
    }

    /// The column named `fold` as numbers, or row number mod 5 where there is none.
    ///
    /// # Errors
    /// [`LearnError::Data`] when a fold is not a small whole number.
    pub fn folds(&self) -> Result<Vec<u32>, LearnError> {
        let Some(column) = self.header.iter().position(|name| name == "fold") else {
            return Ok((0..5).cycle().take(self.rows()).collect());
        };
        let fold = |row| {
            let text = shown(self.cell(row, column));
            text.parse().map_err(|_| self.at(row, column, "is not a fold number"))
        };
        (0..self.rows()).map(fold).collect()
    }
}

impl TableColumn {
    fn new(store: impl Into<LazyStore>) -> Self {
        Self {
            store: store.into(),
            declared: None,
            is_isolated: false,
            unit: 1.0,
            evidence: OnceLock::new(),
            printed: OnceLock::new(),
        }
    }

    /// Drops what was derived from the store, which has changed.
    fn forget(&mut self) {
        (self.evidence, self.printed) = (OnceLock::new(), OnceLock::new());
    }

    fn evidence(&self) -> &NumberFormatEvidence {
        self.evidence.get_or_init(|| NumberFormatEvidence::of(&self.store))
    }
}

/// Returns whether a text is a word for "total".
fn is_total_word(text: &str) -> bool {
    const WORDS: [&str; 13] = [
        "total",
        "totals",
        "sum",
        "summe",
        "gesamt",
        "gesamtsumme",
        "insgesamt",
        "somme",
        "suma",
        "totale",
        "totaal",
        "grand total",
        "sum total",
    ];
    WORDS.iter().any(|word| text.trim_end_matches(':').eq_ignore_ascii_case(word))
}

/// Returns whether a column with so many dates and other cells holds dates.
const fn are_mostly_dates(dates: usize, others: usize) -> bool {
    dates > 0 && others * 20 <= dates
}

/// A cell's text.
pub(crate) fn shown(cell: Cell<'_>) -> String {
    match cell {
        Cell::Empty => String::new(),
        Cell::Number(value) => column::printed(value),
        Cell::Text(text) => text.to_owned(),
    }
}

/// What messages call a file: its name alone.
fn file_name(path: &Path) -> String {
    match path.file_name() {
        Some(_) if path.as_os_str() == "-" => "standard input".to_owned(),
        Some(name) => name.to_string_lossy().into_owned(),
        None => path.display().to_string(),
    }
}

/// The numbers of one column.
#[derive(Clone, Copy)]
pub struct ColumnNumbers<'a> {
    table: &'a Table,
    position: usize,
    style: Style,
}

impl<'a> ColumnNumbers<'a> {
    /// What stands in a row.
    #[must_use]
    pub fn get(&self, row: usize) -> CellValue<'a> {
        let Some(column) = self.table.columns.get(self.position) else { return CellValue::Missing };
        match self.style.read(column.store.get(row)) {
            CellValue::Number(value) => CellValue::Number(value * column.unit),
            other => other,
        }
    }

    /// The number in a row, or `None` for a missing one.
    ///
    /// # Errors
    /// [`LearnError::Data`] when something else stands there.
    pub fn optional(&self, row: usize) -> Result<Option<f64>, LearnError> {
        match self.get(row) {
            CellValue::Number(value) => Ok(Some(value)),
            CellValue::Missing => Ok(None),
            CellValue::Other(_) => Err(self.table.at(row, self.position, NOT_A_NUMBER)),
        }
    }

    /// The number in a row.
    ///
    /// # Errors
    /// [`LearnError::Data`] when there is none.
    pub fn must(&self, row: usize) -> Result<f64, LearnError> {
        self.optional(row)?.ok_or_else(|| {
            let what = "is not a number; fill it in, drop the row, or give the column a rule for missing values";
            self.table.at(row, self.position, what)
        })
    }
}

/// The dates of one column.
#[derive(Clone, Copy)]
pub struct Dates<'a> {
    table: &'a Table,
    position: usize,
    order: Option<DateOrder>,
}

impl Dates<'_> {
    /// The date in a row, or `None` for a missing one.
    ///
    /// # Errors
    /// [`LearnError::Data`] when something else stands there.
    pub fn get(&self, row: usize) -> Result<Option<Stamp>, LearnError> {
        let zone = self.table.find_zone(self.position);
        self.read(row, |text, order| match zone.filter(|_| dates::is_local(text)) {
            Some(zone) => zone.to_utc(stamp(text, order)?),
            None => stamp(text, order),
        })
    }

    /// The day that stands in a row, as its own clock has it.
    ///
    /// # Errors
    /// As [`Dates::get`].
    pub fn day(&self, row: usize) -> Result<Option<chrono::NaiveDate>, LearnError> {
        self.read(row, dates::day)
    }

    fn read<T>(
        &self,
        row: usize,
        of: impl Fn(&str, Option<DateOrder>) -> Option<T>,
    ) -> Result<Option<T>, LearnError> {
        let cell = self.table.cell(row, self.position);
        let text = shown(cell);
        if dates::is_absent(&text) {
            return Ok(None);
        }
        of(&text, self.order).map(Some).ok_or_else(|| {
            let is_zone =
                dates::has_ambiguous_zone(&text) && dates::day(&text, self.order).is_some();
            let other = "is not a date such as 2026-06-01; correct it";
            self.table.at(row, self.position, if is_zone { dates::AMBIGUOUS_ZONE } else { other })
        })
    }
}
