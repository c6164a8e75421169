//! Columns that are decoded only when they are first read.
//!
//! A job names its columns, but a table keeps all of them: a party's sketch must see a change in any column.

use std::ops::{Deref, Range};
use std::sync::{Arc, OnceLock};

use super::column::CellStore;
use super::month_filter::MonthFilter;
use super::{OwnColumns, ReadOptions, Table, TableColumn, TimePart, name_key};
use crate::error::LearnError;

/// Cells beyond which a party does not keep a table in memory: 32 MiB of numbers.
pub(crate) const LARGE_TABLE_CELLS: usize = 1 << 22;

/// The cells of a column, or the way to decode them.
#[derive(Clone)]
pub(super) struct LazyStore {
    cells: OnceLock<CellStore>,
    decode: Option<Arc<dyn Fn() -> CellStore + Send + Sync>>,
    /// Whether the file's types say that the cells to decode are numbers.
    is_numeric: bool,
}

impl LazyStore {
    #[cfg(feature = "arrow")]
    pub(super) fn new(
        is_numeric: bool,
        decode: impl Fn() -> CellStore + Send + Sync + 'static,
    ) -> Self {
        Self { cells: OnceLock::new(), decode: Some(Arc::new(decode)), is_numeric }
    }

    /// Returns whether no cell needs a format, as far as that is known without decoding.
    pub(super) fn has_only_numbers(&self) -> bool {
        self.is_numeric || self.cells.get().is_some_and(CellStore::is_plain)
    }

    pub(super) fn is_decoded(&self) -> bool {
        self.cells.get().is_some()
    }

    /// Takes the last row away.
    pub(super) fn pop(&mut self) {
        let mut cells = self.cells.take().unwrap_or_else(|| self.decode());
        cells.pop();
        *self = cells.into();
    }

    /// Returns only these ascending rows, without decoding them.
    pub(super) fn select(&self, rows: &Arc<[usize]>) -> Self {
        if let Some(cells) = self.cells.get() {
            return cells.select(rows).into();
        }
        let (all, rows) = (self.clone(), Arc::clone(rows));
        let decode = Arc::new(move || all.decode().select(&rows));
        Self { cells: OnceLock::new(), decode: Some(decode), is_numeric: self.is_numeric }
    }

    fn decode(&self) -> CellStore {
        self.decode.as_ref().map_or_else(|| CellStore::new(false), |decode| decode())
    }
}

impl From<CellStore> for LazyStore {
    fn from(cells: CellStore) -> Self {
        Self { cells: cells.into(), decode: None, is_numeric: false }
    }
}

impl Deref for LazyStore {
    type Target = CellStore;

    #[inline]
    fn deref(&self) -> &CellStore {
        self.cells.get_or_init(|| self.decode())
    }
}

impl ReadOptions {
    /// Decodes only these columns of a job at once, under the job's names or the party's `own`. Faults in the other columns of
    /// a file with types do not count.
    #[doc(hidden)]
    #[must_use]
    pub fn using<'a>(mut self, names: impl IntoIterator<Item = &'a str>, own: &OwnColumns) -> Self {
        let used = self.used.get_or_insert_default();
        let dates = self.months.iter().map(MonthFilter::column);
        let mut names = Vec::from_iter(names.into_iter().map(str::to_owned));
        names.extend(dates.chain(self.customer.as_deref()).map(str::to_owned));
        for name in names.into_iter().flat_map(|name| [own.supplied_name(&name), name]) {
            used.extend(TimePart::split(&name).map(|(source, _)| name_key(source)));
            used.insert(name_key(&name));
        }
        self
    }

    /// Decodes the numeric columns of a large Parquet table or frame on demand, even if they are in use. After reading them, the
    /// caller must [check](Table::check_decoding) that this succeeded.
    #[doc(hidden)]
    #[must_use]
    pub const fn deferring(mut self) -> Self {
        self.defers = true;
        self
    }
}

impl Table {
    /// Fails if a [deferred](ReadOptions::deferring) column could not be decoded.
    #[doc(hidden)]
    pub fn check_decoding(&self) -> Result<(), LearnError> {
        let describe = |fault| Err(LearnError::Data(format!("{}: {fault}", self.name)));
        self.decoding_fault.get().map_or(Ok(()), describe)
    }

    /// Returns the numbers in some rows of a column and their unit, if no cell needs parsing. An empty cell is NaN.
    pub(crate) fn find_plain(&self, position: usize, rows: Range<usize>) -> Option<(&[f64], f64)> {
        let column = self.columns.get(position)?;
        Some((column.store.find_plain(rows)?, column.unit))
    }

    /// Returns a table of just one column that is not decoded yet, so that its cells are freed after use. Returns `None` if the
    /// column is in memory, or needs the others to show its decimal mark.
    pub(crate) fn decode_apart(&self, position: usize) -> Option<Self> {
        let column: &TableColumn = self.columns.get(position)?;
        let column = (!column.store.is_decoded()).then(|| column.clone())?;
        if !column.store.is_plain() && column.evidence().needs_others() {
            return None;
        }
        let header = vec![self.header[position].clone()];
        let empty =
            Self::new(self.name.clone(), header, Vec::<CellStore>::new(), self.options.clone());
        Some(Self { columns: vec![column], rows: self.rows, lines: self.lines.clone(), ..empty })
    }
}
