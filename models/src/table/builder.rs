//! From records to columns: which record is the header, what above and below it is no row.

use super::column::{Cell, CellStore, MAX_CELL};
use super::fault::PartLabel;
use super::folder::match_names;
use super::numbers::is_number;
use super::{FileFault, ReadOptions, Reading, RowLines, Table, is_total_word, one_line};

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
    /// The part that is being read, and whether its header is known.
    part: PartLabel,
    is_settled: bool,
    /// The line of each row that cannot be read, and why.
    unread: Vec<(Option<u64>, String)>,
    notes: Vec<String>,
    encoding_fault: Option<String>,
}

/// A cell that outlives its record; one that was a number in its file stays one.
pub(super) enum KeptCells {
    Number(f64),
    Text(String),
}

impl KeptCells {
    pub(super) fn of(cell: Cell<'_>) -> Self {
        match cell {
            Cell::Empty => Self::Text(String::new()),
            Cell::Number(value) => Self::Number(value),
            Cell::Text(text) => Self::Text(text.to_owned()),
        }
    }

    pub(super) fn cell(&self) -> Cell<'_> {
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
    /// The column of each cell of a record in this part, and the columns that its path fills.
    places: Vec<usize>,
    constants: Vec<(usize, String)>,
    /// Lines of the earlier parts.
    lines_before: u64,
    /// Whether a record that equals the header is no row, and the first such line.
    skips_header: bool,
    repeated: Option<u64>,
    /// Whether a record that looks like totals by itself is no row, and the first such line.
    skips_totals: bool,
    totals: Option<u64>,
}

impl<'a> Builder<'a> {
    pub(super) fn new(options: &'a ReadOptions) -> Self {
        let (head, part, notes) = Default::default();
        let (unread, encoding_fault) = Default::default();
        Self { options, head, grown: None, part, is_settled: false, unread, notes, encoding_fault }
    }

    /// A builder of a table whose columns have these names.
    pub(super) fn named(options: &'a ReadOptions, header: Vec<String>) -> Result<Self, FileFault> {
        let grown =
            Grown { skips_header: false, ..Grown::new(options, header, 0, &PartLabel::default())? };
        Ok(Self { grown: Some(grown), is_settled: true, ..Self::new(options) })
    }

    /// Starts a part of the table, which has its own header.
    pub(super) fn begin_part(&mut self, part: &PartLabel) {
        (self.part, self.is_settled) = (part.clone(), false);
    }

    pub(super) fn end_part(&mut self) -> Result<(), FileFault> {
        if self.head.is_empty() { Ok(()) } else { self.settle() }
    }

    pub(super) fn note(&mut self, note: String) {
        let part = &self.part.name;
        self.notes.push(if part.is_empty() { note } else { format!("{part}: {note}") });
    }

    /// Remembers the first line that could not be decoded.
    pub(super) fn note_encoding_fault(&mut self, fault: FileFault) {
        self.encoding_fault.get_or_insert(fault.in_part(&self.part).describe());
    }

    /// Takes the record that begins on `line`; one with empty cells only is no row.
    pub(super) fn record<'c>(
        &mut self,
        line: u64,
        cells: impl Iterator<Item = Cell<'c>>,
    ) -> Result<(), FileFault> {
        if let Some(grown) = self.grown.as_mut().filter(|_| self.is_settled) {
            return grown.row(line, cells).or_else(|fault| self.leave_out(fault));
        }
        self.head.push((line, cells.take(MAX_COLUMNS + 1).map(KeptCells::of).collect()));
        if self.head.len() == HEAD { self.settle() } else { Ok(()) }
    }

    /// Leaves a row out that cannot be read, unless all rows of the table have to be read.
    pub(super) fn leave_out(&mut self, fault: FileFault) -> Result<(), FileFault> {
        if self.options.reading == Reading::Whole {
            return Err(fault);
        }
        self.unread.push((fault.line, fault.in_part(&self.part).describe()));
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
        let grown = Grown::new(self.options, header(cells, names_rows), *line, &self.part)?;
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
        let names = header(&cells, names_rows);
        let mut grown = match self.grown.take() {
            Some(grown) => grown.continue_with(&names, &self.part)?,
            None => Grown::new(self.options, names, line, &self.part)?,
        };
        for (line, cells) in records {
            let row = grown.row(line, cells.iter().map(KeptCells::cell));
            row.or_else(|fault| self.leave_out(fault))?;
        }
        (self.grown, self.is_settled) = (Some(grown), true);
        Ok(())
    }

    pub(super) fn finish(mut self, name: &str) -> Result<Table, FileFault> {
        self.end_part()?;
        let Some(Grown { mut header, mut stores, lines, longer, places, repeated, totals, .. }) =
            self.grown
        else {
            return Err(FileFault::new("it is empty; check that the export is complete"));
        };
        // Separators at the ends of lines make columns without name and content.
        for last in (0..places.len()).rev() {
            if !header[last].is_empty() || stores[last].any() {
                break;
            }
            header.remove(last);
            stores.remove(last);
        }
        let more = |line| {
            format!("{} has an extra separator; the empty cell is ignored", lines.name(line))
        };
        self.notes.extend(longer.map(more));
        let again = |line| {
            format!("{} repeats the column names; such lines are left out", lines.name(line))
        };
        self.notes.extend(repeated.map(again));
        let summed =
            |line| format!("{} looks like totals; such lines are left out", lines.name(line));
        self.notes.extend(totals.map(summed));
        self.notes.extend(describe_unread(&self.unread));
        self.notes.extend(self.encoding_fault.clone());
        let table = Table::new(name.to_owned(), header, stores, self.options.clone());
        let Self { notes, unread, encoding_fault, .. } = self;
        Table { lines, notes, unread, encoding_fault, ..table }.finish()
    }
}

fn describe_unread(unread: &[(Option<u64>, String)]) -> Option<String> {
    let (_, first) = unread.first()?;
    Some(match unread.len() {
        1 => format!("one row cannot be read and is left out: {first}"),
        rows => format!("{rows} rows cannot be read and are left out. The first: {first}"),
    })
}

impl Table {
    /// Returns the [note](Table::notes) about the rows that cannot be read.
    pub(crate) fn describe_unread(&self) -> Option<String> {
        describe_unread(&self.unread)
    }
}

/// Refuses too many columns.
pub(super) fn check_width(header: &[String]) -> Result<(), FileFault> {
    if header.len() > MAX_COLUMNS {
        return Err(FileFault::new(format!(
            "it has more than {MAX_COLUMNS} columns; check the line ends, or drop columns"
        )));
    }
    Ok(())
}

fn join_lines(names: &[String]) -> Vec<String> {
    names.iter().map(|name| one_line(name).into_owned()).collect()
}

impl Grown {
    fn new(
        options: &ReadOptions,
        names: Vec<String>,
        line: u64,
        part: &PartLabel,
    ) -> Result<Self, FileFault> {
        let names = join_lines(&names);
        let keys = part.partition.iter().map(|(key, _)| key).filter(|key| !names.contains(key));
        let header: Vec<String> = names.iter().chain(keys).cloned().collect();
        check_width(&header)?;
        let first = Self {
            stores: header.iter().map(|name| options.store(name)).collect(),
            header,
            lines: RowLines::after(line),
            rows: 0,
            longer: None,
            places: (0..names.len()).collect(),
            constants: Vec::new(),
            lines_before: 0,
            skips_header: names.len() > 1 && !names.iter().any(|name| is_number(name)),
            repeated: None,
            skips_totals: options.reading == Reading::ByCell,
            totals: None,
        };
        first.continue_with(&names, part)
    }

    /// Takes the header of a part.
    fn continue_with(mut self, names: &[String], part: &PartLabel) -> Result<Self, FileFault> {
        let (own, keys) = self.header.split_at(self.places.len());
        self.places = match_names(own, &join_lines(names))?;
        let value = |key: &String| part.partition.iter().find(|own| own.0 == *key);
        let values = (own.len()..)
            .zip(keys)
            .filter_map(|(at, key)| Some((at, value(key)?.1.trim().to_owned())));
        self.constants = values.collect();
        self.lines_before = self.rows.checked_sub(1).map_or(0, |last| self.lines.of(last));
        self.lines.begin_part(self.lines_before, part);
        Ok(self)
    }

    /// Adds a row, or nothing of one that cannot be read.
    fn row<'c>(
        &mut self,
        line: u64,
        cells: impl Iterator<Item = Cell<'c>>,
    ) -> Result<(), FileFault> {
        let longer = self.longer;
        let added = self.add(line, cells);
        if !matches!(added, Ok(true)) {
            let begun = self.stores.iter_mut().filter(|store| store.rows() > self.rows);
            begun.for_each(CellStore::pop);
            self.longer = longer;
        }
        added.map(drop)
    }

    /// Returns false for a record that repeats the header, as in files that were joined, or that holds totals.
    fn add<'c>(
        &mut self,
        line: u64,
        mut cells: impl Iterator<Item = Cell<'c>>,
    ) -> Result<bool, FileFault> {
        let (named, mut count) = (self.places.len(), 0);
        let mut repeats = self.skips_header;
        let mut may_be_totals = self.skips_totals;
        let mut has_gap = false;
        for place in &self.places {
            let (store, name, cell) =
                (&mut self.stores[*place], &self.header[*place], cells.next());
            repeats = repeats
                && match cell {
                    Some(Cell::Text(text)) => {
                        text.trim_start_matches('\u{feff}').trim_matches('"') == name
                    }
                    _ => name.is_empty(),
                };
            // Totals have their word, then only numbers, and nothing below a column of texts.
            if may_be_totals {
                match cell {
                    Some(Cell::Text(text)) if count == 0 => may_be_totals = is_total_word(text),
                    _ if count == 0 => may_be_totals = false,
                    Some(Cell::Empty | Cell::Text("")) => has_gap |= !name.is_empty(),
                    Some(Cell::Text(text)) => may_be_totals = is_number(text),
                    Some(Cell::Number(_)) | None => {}
                }
            }
            match cell {
                Some(Cell::Number(value)) => store.push_number(value),
                Some(Cell::Text(text)) if text.len() > MAX_CELL => {
                    return Err(FileFault::overlong(line, name, text));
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
            && !self.places.last().is_some_and(|last| self.header[*last].is_empty())
        {
            self.longer = Some(self.lines_before + line);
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
        if repeats {
            self.repeated.get_or_insert(self.lines_before + line);
            return Ok(false);
        }
        if may_be_totals && has_gap {
            self.totals.get_or_insert(self.lines_before + line);
            return Ok(false);
        }
        self.constants.iter().for_each(|(at, value)| self.stores[*at].push(value));
        self.lines.row(self.rows, self.lines_before + line);
        self.rows += 1;
        Ok(true)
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
    if options.is_header_first {
        return Ok((0, false));
    }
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
