//! From records to columns: which record is the header, what above and below it is no row.

use super::column::{Cell, CellStore, MAX_CELL};
use super::numbers::is_number;
use super::{FileFault, ReadOptions, Reading, RowLines, Table, one_line};

/// Records that are looked at to find the header.
pub(super) const HEAD: usize = 64;

/// Most columns of a table.
const MAX_COLUMNS: usize = 1 << 16;

/// A table that grows by rows.
pub(super) struct Builder<'a> {
    options: &'a ReadOptions,
    /// The first records, until the header among them is known.
    head: Vec<(u64, Vec<KeptCells>)>,
    grown: Option<Grown>,
    /// How many rows cannot be read, and the first of them.
    left_out: (usize, Option<FileFault>),
    notes: Vec<String>,
}

/// A cell that outlives its record; one that was a number in its file stays one.
enum KeptCells {
    Number(f64),
    Text(String),
}

impl KeptCells {
    fn of(cell: Cell<'_>) -> Self {
        match cell {
            Cell::Empty => Self::Text(String::new()),
            Cell::Number(value) => Self::Number(value),
            Cell::Text(text) => Self::Text(text.to_owned()),
        }
    }

    fn cell(&self) -> Cell<'_> {
        match self {
            Self::Number(value) => Cell::Number(*value),
            Self::Text(text) => Cell::Text(text),
        }
    }

    fn text(&self) -> String {
        super::shown(self.cell())
    }

    const fn is_empty(&self) -> bool {
        matches!(self, Self::Text(text) if text.is_empty())
    }
}

struct Grown {
    header: Vec<String>,
    stores: Vec<CellStore>,
    lines: RowLines,
    rows: usize,
    /// The first line with more separators than there are columns.
    longer: Option<u64>,
}

impl<'a> Builder<'a> {
    pub(super) const fn new(options: &'a ReadOptions) -> Self {
        Self { options, head: Vec::new(), grown: None, left_out: (0, None), notes: Vec::new() }
    }

    /// A builder of a table whose columns have these names.
    pub(super) fn named(options: &'a ReadOptions, header: Vec<String>) -> Result<Self, FileFault> {
        let grown = Grown::new(options, header, 0)?;
        Ok(Self { grown: Some(grown), ..Self::new(options) })
    }

    pub(super) fn note(&mut self, note: String) {
        self.notes.push(note);
    }

    /// Takes the record that begins on `line`; one with empty cells only is no row.
    pub(super) fn record<'c>(
        &mut self,
        line: u64,
        cells: impl Iterator<Item = Cell<'c>>,
    ) -> Result<(), FileFault> {
        if let Some(grown) = &mut self.grown {
            return grown.row(line, cells).or_else(|fault| self.leave_out(fault));
        }
        self.head.push((line, cells.map(KeptCells::of).collect()));
        if self.head.len() == HEAD { self.settle() } else { Ok(()) }
    }

    /// Leaves a row out that cannot be read, unless all rows of the table have to be read.
    pub(super) fn leave_out(&mut self, fault: FileFault) -> Result<(), FileFault> {
        if self.options.reading == Reading::Whole {
            return Err(fault);
        }
        let (rows, first) = &mut self.left_out;
        *rows += 1;
        first.get_or_insert(fault);
        Ok(())
    }

    /// Whether more records would tell nothing more of the columns' names.
    pub(super) fn knows_names(&self) -> bool {
        self.head.len() + 1 >= HEAD
    }

    /// The columns without any row, from the first records.
    pub(super) fn columns(self, name: &str) -> Result<Table, FileFault> {
        let (at, names_rows) = header_at(&self.head, self.options)?;
        let Some((line, cells)) = self.head.get(at) else { return self.finish(name) };
        let grown = Grown::new(self.options, header(cells, names_rows), *line)?;
        Builder { grown: Some(grown), ..Builder::new(self.options) }.finish(name)
    }

    /// Finds the header among the first records and takes those below it as rows.
    fn settle(&mut self) -> Result<(), FileFault> {
        let head = core::mem::take(&mut self.head);
        let (at, names_rows) = header_at(&head, self.options)?;
        let mut records = head.into_iter();
        for (line, cells) in records.by_ref().take(at) {
            let text =
                cells.iter().find(|cell| !cell.is_empty()).map_or(String::new(), KeptCells::text);
            self.note(format!("line {line} is above the column names and is left out: {text:?}"));
        }
        let Some((line, cells)) = records.next() else {
            return Err(FileFault::new("it is empty; check that the export is complete"));
        };
        let mut grown = Grown::new(self.options, header(&cells, names_rows), line)?;
        for (line, cells) in records {
            let row = grown.row(line, cells.iter().map(KeptCells::cell));
            row.or_else(|fault| self.leave_out(fault))?;
        }
        self.grown = Some(grown);
        Ok(())
    }

    pub(super) fn finish(mut self, name: &str) -> Result<Table, FileFault> {
        if self.grown.is_none() {
            self.settle()?;
        }
        let Some(Grown { mut header, mut stores, lines, rows, longer }) = self.grown else {
            return Err(FileFault::new("it is empty; check that the export is complete"));
        };
        // Separators at the ends of lines make columns without name and content.
        while header.last().is_some_and(String::is_empty)
            && !stores.last().is_some_and(CellStore::any)
        {
            header.pop();
            stores.pop();
        }
        for (index, name) in header.iter().enumerate() {
            if !name.is_empty() && header.iter().take(index).any(|other| other == name) {
                return Err(FileFault::new(format!("column {name:?} appears twice; rename one")));
            }
        }
        if rows == 0 && !self.options.rowless {
            return Err(FileFault::new(format!(
                "there are no rows below the column names {}",
                header.join(", ")
            )));
        }
        let more = |line| format!("line {line} has an extra separator; the empty cell is ignored");
        self.notes.extend(longer.map(more));
        if let (rows, Some(FileFault { line, what, .. })) = self.left_out {
            let line = line.map_or(String::new(), |line| format!("line {line} "));
            self.notes.push(match rows {
                1 => format!("one row cannot be read and is left out: {line}{what}"),
                _ => {
                    format!("{rows} rows cannot be read and are left out. The first: {line}{what}")
                }
            });
        }
        let options = self.options.clone();
        let mut table = Table::new(name.to_owned(), header, stores, options);
        (table.lines, table.notes) = (lines, self.notes);
        table.drop_totals();
        Ok(table)
    }
}

impl Grown {
    fn new(options: &ReadOptions, header: Vec<String>, line: u64) -> Result<Self, FileFault> {
        if header.len() > MAX_COLUMNS {
            return Err(FileFault::new(format!(
                "it has {} columns; at most {MAX_COLUMNS} are supported",
                header.len()
            )));
        }
        let header: Vec<String> = header.iter().map(|name| one_line(name).into_owned()).collect();
        let stores = header.iter().map(|name| options.store(name)).collect();
        Ok(Self { header, stores, lines: RowLines::after(line), rows: 0, longer: None })
    }

    /// Adds a row, or nothing of one that cannot be read.
    fn row<'c>(
        &mut self,
        line: u64,
        cells: impl Iterator<Item = Cell<'c>>,
    ) -> Result<(), FileFault> {
        let longer = self.longer;
        let added = self.add(line, cells);
        if added.is_err() {
            let begun = self.stores.iter_mut().filter(|store| store.rows() > self.rows);
            begun.for_each(CellStore::pop);
            self.longer = longer;
        }
        added
    }

    fn add<'c>(
        &mut self,
        line: u64,
        mut cells: impl Iterator<Item = Cell<'c>>,
    ) -> Result<(), FileFault> {
        let (named, mut count) = (self.header.len(), 0);
        for (store, name) in self.stores.iter_mut().zip(&self.header) {
            match cells.next() {
                Some(Cell::Number(value)) => store.push_number(value),
                Some(Cell::Text(text)) if text.len() > MAX_CELL => {
                    return Err(FileFault::at(
                        line,
                        &format!(
                            "has a cell of {} bytes; is a quotation mark missing?",
                            text.len()
                        ),
                    ));
                }
                Some(Cell::Text(text)) => store.push(text),
                Some(Cell::Empty) => store.push(""),
                None if name.is_empty() => store.push(""),
                None => {
                    return Err(FileFault::at(
                        line,
                        &format!(
                            "has {count} cells, but the table has {named} columns; the line is truncated or a separator is \
                             missing. If it is not a data row, delete it"
                        ),
                    ));
                }
            }
            count += 1;
        }
        let mut more = cells.peekable();
        if more.peek().is_some()
            && self.longer.is_none()
            && !self.header.last().is_some_and(String::is_empty)
        {
            self.longer = Some(line);
        }
        if more.any(|cell| !matches!(cell, Cell::Empty | Cell::Text(""))) {
            return Err(FileFault::at(
                line,
                &format!(
                    "has more cells than the {named} columns: put text or numbers that contain the separator \
                     in quotation marks"
                ),
            ));
        }
        self.lines.row(self.rows, line);
        self.rows += 1;
        Ok(())
    }
}

/// The columns' names; a column that counts the rows has none.
fn header(cells: &[KeptCells], names_rows: bool) -> Vec<String> {
    let first = names_rows.then(String::new);
    first.into_iter().chain(cells.iter().map(KeptCells::text)).collect()
}

/// Which of the first records has the columns' names, and whether a column without a name counts the rows.
fn header_at(
    head: &[(u64, Vec<KeptCells>)],
    options: &ReadOptions,
) -> Result<(usize, bool), FileFault> {
    if options.expected.is_empty() {
        let at = header_of(head)?;
        return Ok((at, head.get(at..).is_some_and(names_rows)));
    }
    // The most names, and of several such lines the first.
    let mut best = (0, 0);
    for (at, (_, cells)) in head.iter().enumerate() {
        let found = options.expected_in(cells.iter().map(KeptCells::text));
        if found > best.0 {
            best = (found, at);
        }
        if found == options.expected.len() {
            break;
        }
    }
    Ok((best.1, false))
}

/// Whether every row has a cell more than there are names, and that one counts the rows, as R writes tables.
/// Other rows that are longer may have a decimal comma in them.
fn names_rows(records: &[(u64, Vec<KeptCells>)]) -> bool {
    let [(_, header), rows @ ..] = records else { return false };
    let counts = |(row, (_, cells)): (usize, &(u64, Vec<KeptCells>))| {
        let first = cells.first().map(KeptCells::text);
        cells.len() == header.len() + 1 && first == Some(row.to_string())
    };
    rows.len() > 1 && !header.first().is_none_or(KeptCells::is_empty) && (1..).zip(rows).all(counts)
}

/// Which of the first records has the columns' names: the first that has one for every column with content.
/// Titles, remarks after `# ` and names of groups above it fill no more than half of the columns.
fn header_of(head: &[(u64, Vec<KeptCells>)]) -> Result<usize, FileFault> {
    let widest = head.iter().map(|(_, cells)| cells.len()).max().unwrap_or(0);
    // Rows with content, by column, from a record on.
    let mut below = vec![0usize; widest];
    let count = |below: &mut [usize], cells: &[KeptCells], one: fn(usize) -> usize| {
        for (count, _) in below.iter_mut().zip(cells).filter(|(_, cell)| !cell.is_empty()) {
            *count = one(*count);
        }
    };
    head.iter().for_each(|(_, cells)| count(&mut below, cells, |rows| rows + 1));
    for (at, (line, cells)) in head.iter().enumerate() {
        count(&mut below, cells, |rows| rows - 1);
        if cells.first().is_some_and(|cell| cell.text().starts_with("# ")) {
            continue;
        }
        let rows = head.len() - at - 1;
        let columns = below.iter().filter(|count| **count > 0).count();
        let name = |column: usize| cells.get(column).is_some_and(|cell| !cell.is_empty());
        // The first column may be an index without a name, and single rows may have a cell too many.
        let is_used = |column: usize| below.get(column).is_some_and(|count| count * 2 > rows);
        let unnamed = (1..widest).find(|column| is_used(*column) && !name(*column));
        let Some(unnamed) = unnamed.filter(|_| !head.get(at..).is_some_and(names_rows)) else {
            let is_number = |cell: &&KeptCells| super::number(&cell.text()).is_some();
            if at > 0 && cells.iter().filter(is_number).count() * 2 > cells.len() {
                return Err(FileFault::at(
                    *line,
                    "contains numbers instead of column names; add a header line",
                ));
            }
            return Ok(at);
        };
        let filled = cells.iter().filter(|cell| !cell.is_empty()).count();
        if filled * 2 > columns && !names_follow(head.get(at + 1..).unwrap_or_default(), is_used) {
            let what = format!(
                "has no name for column {}; add one, or delete the line if the header is below it",
                unnamed + 1
            );
            return Err(FileFault::at(*line, &what));
        }
    }
    Ok(0)
}

/// Whether the first of some records with something in each column that `is_used` has names in it: texts, where most
/// cells below one of them are numbers. What stands above is then a title in several cells.
fn names_follow(records: &[(u64, Vec<KeptCells>)], is_used: impl Fn(usize) -> bool) -> bool {
    let text = |cells: &[KeptCells], column: usize| {
        cells.get(column).map_or(String::new(), KeptCells::text)
    };
    let widest = records.iter().map(|(_, cells)| cells.len()).max().unwrap_or(0);
    let used: Vec<usize> = (0..widest).filter(|column| is_used(*column)).collect();
    let is_whole = |(_, cells): &(u64, Vec<KeptCells>)| {
        used.iter().all(|column| !text(cells, *column).is_empty())
    };
    let Some(at) = records.iter().position(is_whole) else { return false };
    let [(_, names), rows @ ..] = records.get(at..).unwrap_or_default() else { return false };
    let is_name = |column: &usize| {
        let name = text(names, *column);
        !is_number(&name) && !super::is_missing(&name)
    };
    let has_numbers = |column: &usize| {
        let numbers = rows.iter().filter(|(_, cells)| is_number(&text(cells, *column)));
        numbers.count() * 2 > rows.len()
    };
    used.iter().all(is_name) && used.iter().any(has_numbers)
}
