//! Decodes the table copies that parties kept until 0.4.0. Parties now keep [sketches](super::sketch).

use quorate_protocols::wire::{decode_first, decode_own};

use super::column::CellStore;
use super::{ReadOptions, Table};
use crate::error::LearnError;

/// A decoder for the bytes of a copy, which can arrive in chunks of any size.
#[derive(Default)]
pub struct TableCopyDecoder {
    /// Bytes that are not decoded yet.
    pending: Vec<u8>,
    /// Length of `pending` at which decoding is tried again. Columns are stored without their length.
    retry_len: usize,
    /// Names of the columns, and their number.
    header: Option<(Vec<String>, usize)>,
    /// Cells and unit of each decoded column.
    columns: Vec<(CellStore, f64)>,
}

impl TableCopyDecoder {
    /// Appends the next bytes of the copy.
    pub fn push(&mut self, bytes: &[u8]) {
        self.pending.extend_from_slice(bytes);
        if self.pending.len() >= self.retry_len {
            self.decode_columns();
            self.retry_len = self.retry_len.max(self.pending.len() * 2);
        }
    }

    /// Decodes all columns whose bytes are complete.
    fn decode_columns(&mut self) {
        let mut rest = self.pending.as_slice();
        if self.header.is_none()
            && let Ok((header, after)) = decode_first(rest)
        {
            (self.header, rest) = (Some(header), after);
        }
        let count = self.header.as_ref().map_or(0, |(_, count)| *count);
        while self.columns.len() < count
            && let Ok((column, after)) = decode_first(rest)
        {
            self.columns.push(column);
            rest = after;
        }
        let decoded = self.pending.len() - rest.len();
        self.pending.drain(..decoded);
    }

    /// Returns the table. If `options` leave the decimal mark or the order of dates open, those of the original apply.
    ///
    /// # Errors
    /// [`LearnError::Data`] if the bytes are not a complete copy.
    pub fn finish(mut self, options: &ReadOptions) -> Result<Table, LearnError> {
        self.decode_columns();
        let header = self.header.filter(|(_, count)| *count == self.columns.len());
        let (Some((header, _)), Ok((rows, decimal, dates))) = (header, decode_own(&self.pending))
        else {
            let why = "the stored copy of an earlier table is damaged";
            return Err(LearnError::Data(why.to_owned()));
        };
        let (decimal, dates) = (options.decimal.or(decimal), options.dates.or(dates));
        let options = ReadOptions { decimal, dates, ..options.clone() };
        let (stores, units): (Vec<CellStore>, Vec<f64>) = self.columns.into_iter().unzip();
        let mut table =
            Table::new("the previously submitted table".to_owned(), header, stores, options);
        table.rows = rows;
        table.columns.iter_mut().zip(units).for_each(|(column, unit)| column.unit = unit);
        Ok(table)
    }
}

#[cfg(test)]
mod tests {
    use quorate_protocols::wire::encode;

    use super::*;

    fn decode(bytes: &[u8], chunk: usize) -> Result<Table, LearnError> {
        let mut decoder = TableCopyDecoder::default();
        bytes.chunks(chunk).for_each(|chunk| decoder.push(chunk));
        decoder.finish(&ReadOptions::default())
    }

    #[test]
    fn a_copy_keeps_its_stored_format_and_decodes_from_any_chunks() {
        let text = "id;amount;day\na;1.234,5;01/02/2026\nb;;02/02/2026\nc;x;13/02/2026\n";
        let table = Table::parse(text.as_bytes()).unwrap();
        let encode_copy = |table: &Table| {
            let columns =
                Vec::from_iter(table.columns.iter().map(|column| (&*column.store, column.unit)));
            encode(&(
                &table.header,
                columns,
                table.rows,
                table.options.decimal,
                table.options.dates,
            ))
        };
        let bytes = encode_copy(&table);
        for len in 1..=bytes.len() {
            assert_eq!(encode_copy(&decode(&bytes, len).unwrap()), bytes);
            assert!(decode(&bytes[..len - 1], 7).is_err());
        }
        assert!(decode(&[&bytes[..], &[0]].concat(), 7).is_err());
    }
}
