//! Finds a column that identifies people or accounts and repeats, so that an epsilon for single rows would cover no customer.

use std::collections::HashSet;
use std::fmt;

use super::IdentifierKind;
use super::column::{MANY, identified_by};
use super::names::{Meaning, meaning};
use crate::table::keys::identify;
use crate::table::{Cell, Table, name_key, shown};

/// Different people share a name or an address, so these must repeat in one of so many rows.
const CHANCE_ROWS: usize = 5;

/// A column of identifiers in which some occur in several rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RepeatingIdentifier {
    pub column: String,
    /// The rows that have an identifier.
    pub rows: usize,
    /// The different identifiers.
    pub keys: usize,
}

impl fmt::Display for RepeatingIdentifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { column, rows, keys } = self;
        write!(
            f,
            "column {column} seems to identify people or accounts, and repeats: {rows} rows have {keys} different values"
        )
    }
}

/// Returns the first such column of a table that is not among the `settled` ones.
#[must_use]
pub fn find_repeating_identifier(table: &Table, settled: &[String]) -> Option<RepeatingIdentifier> {
    let settled: HashSet<String> = settled.iter().map(|name| name_key(name)).collect();
    let is_open = |position: &usize| !settled.contains(&name_key(&table.header()[*position]));
    (0..table.header().len()).filter(is_open).find_map(|position| {
        match table.decode_apart(position) {
            Some(apart) => find_repeats(&apart, 0),
            None => find_repeats(table, position),
        }
    })
}

fn find_repeats(table: &Table, position: usize) -> Option<RepeatingIdentifier> {
    let column = &table.header()[position];
    let kind = identified_by(table, position);
    // Short keys such as `c17` have no form of their own.
    let has_keys = matches!(meaning(column), Meaning::Customer | Meaning::Card)
        && table.evidence(position).numbers == 0
        || name_key(column) == "id";
    if kind.is_none() && !has_keys || table.has_dates(position) {
        return None;
    }
    let cells = (0..table.rows()).map(|row| table.cell(row, position));
    let cells: Vec<Cell<'_>> = cells.filter(|cell| !cell.is_missing()).collect();
    let keys: HashSet<String> =
        cells.iter().map(|cell| identify(&shown(*cell)).to_string()).collect();
    let (rows, keys) = (cells.len(), keys.len());
    let repeats = match kind {
        Some(IdentifierKind::Person | IdentifierKind::PostalAddress) => {
            CHANCE_ROWS * (rows - keys) >= rows
        }
        Some(_) => keys < rows,
        None => keys < rows && keys > MANY,
    };
    repeats.then(|| RepeatingIdentifier { column: column.clone(), rows, keys })
}
