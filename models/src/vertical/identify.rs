//! From the columns of a table to what identifies a row: the same text at every party that spells it
//! alike.
//!
//! The rules are part of the job, since identifiers that parties normalise differently do not match.
//!
//! Identifiers match whatever their Unicode form. Of the label holder's rows with one identifier, one stands for all: the
//! parties' trees use the first label, and the last model all of them.

use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::psi::IdentifierHash;
use quorate_protocols::workload::VerticalSpec;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use crate::learn::LearnError;
use crate::table::Table;
use crate::table::keys::{KeyRule, MergedKeys, identify_part, is_invisible};
pub use crate::table::spelling::{CaseRule, Characters, ColumnRule};

/// Most columns of one identifier.
pub const MAX_COLUMNS: usize = 16;

/// What to tell of a column of numbers in which some have lost their leading zeros, as in a spreadsheet: they
/// are shorter than the others, which do begin with zeros.
#[must_use]
pub fn lost_zeros(table: &Table, column: &str) -> Option<String> {
    let position =
        table.position(column).ok().filter(|_| table.options().key_rule == KeyRule::Earlier)?;
    let digits = |row: usize| {
        let text = table.text(row, position);
        (!text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())).then_some(text)
    };
    let texts = || (0..table.rows()).filter_map(digits);
    let longest = texts().map(str::len).max()?;
    let whole = texts().find(|text| text.len() == longest && text.starts_with('0'))?;
    let short = texts().filter(|text| text.len() < longest && !text.starts_with('0')).count();
    let example = texts().find(|text| text.len() < longest && !text.starts_with('0'))?;
    Some(format!(
        "column {column}: {short} of {} rows have lost their leading zeros, as in a spreadsheet ({example:?} compared with \
         {whole:?}), so they will not match the other parties' rows",
        table.rows()
    ))
}

fn hash_key(columns: &[&[u8]]) -> Hash {
    hash_parts("quorate/identifier-key/1", columns)
}

/// What identifies a row: some columns together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IdentifierRule {
    /// The columns, in the order that all parties use; their names may differ between parties.
    pub columns: Vec<ColumnRule>,
}

impl IdentifierRule {
    /// How the rows of a vertical job are identified.
    #[must_use]
    pub fn of(spec: &VerticalSpec) -> Self {
        Self::of_columns(&spec.identifiers)
    }

    /// By these columns together, all of their characters, without regard to case.
    #[must_use]
    pub fn of_columns(names: &[String]) -> Self {
        Self { columns: names.iter().map(|name| ColumnRule::usual(name)).collect() }
    }

    /// The normalised texts of `row`, one for each column, empty where there is nothing.
    fn texts(&self, table: &Table, positions: &[usize], row: usize) -> Vec<Zeroizing<String>> {
        self.columns
            .iter()
            .zip(positions)
            .map(|(rule, position)| rule.apply(table.text(row, *position)))
            .collect()
    }

    fn positions(&self, table: &Table) -> Result<Vec<usize>, LearnError> {
        if !(1..=MAX_COLUMNS).contains(&self.columns.len()) {
            return Err(LearnError::Data(format!(
                "an identifier must have 1 to {MAX_COLUMNS} columns, not {}",
                self.columns.len()
            )));
        }
        self.columns.iter().map(|rule| table.position(&rule.column)).collect()
    }

    /// The identifier of each row, `None` where one of its columns is empty.
    ///
    /// Whole numbers, times and IBANs match by value. Columns are kept apart, so that `ab, c` and `a, bc` differ.
    ///
    /// # Errors
    /// [`LearnError::Data`] when a column is not in the table, or there are none or too many.
    pub fn identifiers(&self, table: &Table) -> Result<Vec<Option<IdentifierHash>>, LearnError> {
        self.of_rows(table, IdentifierHash::of)
    }

    /// Returns a value for each row that is equal for equal identifiers. It never leaves the party.
    pub(crate) fn list_keys(&self, table: &Table) -> Result<Vec<Option<Hash>>, LearnError> {
        self.of_rows(table, hash_key)
    }

    fn find_merged(
        &self,
        table: &Table,
        keys: impl Iterator<Item = Option<Hash>>,
    ) -> Result<MergedKeys<Hash>, LearnError> {
        let positions = self.positions(table)?;
        let ignores_marks = table.options().key_rule == KeyRule::WithoutBlanks;
        let is_ignored = |letter| ignores_marks && is_invisible(letter);
        let write = |row| {
            let cells = Vec::from_iter(positions.iter().map(|at| table.text(row, *at).trim()));
            cells.join(", ").replace(is_ignored, "")
        };
        Ok(MergedKeys::find(keys.enumerate().filter_map(|(row, key)| Some((key?, write(row))))))
    }

    /// Returns a warning if a table spells one identifier in several ways.
    #[doc(hidden)]
    #[must_use]
    pub fn warn_of_merged(&self, table: &Table) -> Option<String> {
        let merged =
            self.find_merged(table, self.spell_rows(table, hash_key).ok()?.into_iter()).ok()?;
        let effect = match table.options().key_rule {
            KeyRule::Earlier => "Their rows count as one person's",
            _ => "They may be different people, so their rows get no joint score",
        };
        let names = Vec::from_iter(self.columns.iter().map(|rule| rule.column.as_str()));
        merged.warn(
            &names.join(", "),
            &format!("{effect}; give each person one identifier of its own"),
        )
    }

    /// Returns for each row whether it lacks a key only because another identifier coincides with its own.
    pub(super) fn list_clashes(&self, table: &Table) -> Result<Vec<bool>, LearnError> {
        let (all, kept) = (self.spell_rows(table, |_| ())?, self.list_keys(table)?);
        Ok(all.iter().zip(kept).map(|(own, kept)| own.is_some() && kept.is_none()).collect())
    }

    /// What `make` makes of the identifying columns of each row, `None` where one of them is empty. Under the current
    /// rule, identifiers that coincide give `None` too.
    pub(super) fn of_rows<T>(
        &self,
        table: &Table,
        make: impl Fn(&[&[u8]]) -> T,
    ) -> Result<Vec<Option<T>>, LearnError> {
        if table.options().key_rule == KeyRule::Earlier {
            return self.spell_rows(table, make);
        }
        let rows = self.spell_rows(table, |columns| (hash_key(columns), make(columns)))?;
        let merged = self.find_merged(table, rows.iter().map(|row| Some(row.as_ref()?.0)))?;
        Ok(rows
            .into_iter()
            .map(|row| Some(row.filter(|(key, _)| !merged.contains(key))?.1))
            .collect())
    }

    fn spell_rows<T>(
        &self,
        table: &Table,
        make: impl Fn(&[&[u8]]) -> T,
    ) -> Result<Vec<Option<T>>, LearnError> {
        let positions = self.positions(table)?;
        let orders: Vec<_> = positions.iter().map(|at| table.find_date_order(*at)).collect();
        let spell = |row: usize, at: usize| {
            let (rule, text) = (&self.columns[at], table.text(row, positions[at]));
            match rule.characters {
                Characters::All => identify_part(
                    text,
                    orders[at],
                    (rule.case, positions.len() == 1),
                    table.options().key_rule,
                ),
                _ => rule.apply(text),
            }
        };
        Ok((0..table.rows())
            .map(|row| {
                let texts: Vec<_> = (0..positions.len()).map(|at| spell(row, at)).collect();
                let columns: Vec<&[u8]> = texts.iter().map(|text| text.as_bytes()).collect();
                (!columns.iter().any(|column| column.is_empty())).then(|| make(&columns))
            })
            .collect())
    }

    /// The normalised fields of each row, empty where there is
    /// nothing.
    ///
    /// # Errors
    /// As [`IdentifierRule::identifiers`].
    pub fn fields(&self, table: &Table) -> Result<Vec<Vec<Zeroizing<String>>>, LearnError> {
        let positions = self.positions(table)?;
        Ok((0..table.rows()).map(|row| self.texts(table, &positions, row)).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_numbers_and_times_match_by_value() {
        let identify = |rows: &str| {
            let names = ["id", "born"].map(str::to_owned);
            let options = crate::table::ReadOptions::default().keeping(&names);
            let table = Table::parse_with(format!("id,born\n{rows}").as_bytes(), &options).unwrap();
            let rule = IdentifierRule::of_columns(&names);
            rule.of_rows(&table, |columns| String::from_utf8(columns.join(&b' ')).unwrap()).unwrap()
        };
        let expected = ["100000 1985-11-17", "9007199254740993 1990-02-01"];
        for rows in [
            "100000,1985-11-17\n9007199254740993,1990-02-01",
            "100000.0,17.11.1985\n9007199254740993.00,1.2.1990",
            "1e+05,11/17/1985\n9007199254740993,02/01/1990",
            "100000,1985-11-17T00:00:00Z\n9007199254740993,01FEB1990",
        ] {
            assert_eq!(identify(rows), expected.map(|text| Some(text.to_owned())), "{rows}");
        }
        for id in ["007", "100.000", "12.10", "1e5", "1.23457e+06", "12.03.04", "null"] {
            assert_eq!(identify(&format!("{id},x")), [Some(format!("{id} x"))]);
        }
        for (id, expected) in [
            ("1.2345678E7", "12345678"),
            ("1.0E7", "10000000"),
            ("DE89 3704 0044 0532 0130 00", "de89370400440532013000"),
            ("DE88 3704 0044 0532 0130 00", "de88 3704 0044 0532 0130 00"),
            ("100010,00", "100010"),
            ("100,000", "100,000"),
            ("12,50", "12,50"),
            ("1E7", "1e7"),
            ("1.23457E+11", "1.23457e+11"),
            ("9.007199254740992E15", "9.007199254740992e15"),
        ] {
            assert_eq!(identify(&format!("\"{id}\",x")), [Some(format!("{expected} x"))]);
        }
        assert_eq!(identify("\\N,x\n7,."), [None, None]);
    }
}
