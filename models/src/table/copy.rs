//! Decodes and compares the table copies that parties kept until 0.4.0. Parties now keep [sketches](super::sketch).

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::ops::Range;

use quorate_crypto::merkle::Hash;
use quorate_protocols::wire::{decode_first, decode_own, encode};
use sha2::{Digest as _, Sha256};

use super::column::{Cell, CellStore};
use super::{ReadOptions, Table, TableColumn, name_key};
use crate::error::LearnError;

/// Share of a table's rows from which on shared rows are reported.
const MANY_SHARED: f64 = 0.1;

/// Returns the position in `others` of each of `names`.
///
/// A job [finds a column](Table::position) under another spelling too, so `Income` and `income` must be compared as one column.
/// Two spellings count as one column unless a header has several of them.
fn match_columns(names: &[String], others: &[String]) -> Vec<Option<usize>> {
    let unique_keys = |header: &[String]| {
        let mut positions = HashMap::new();
        for (at, name) in header.iter().enumerate() {
            positions.entry(name_key(name)).and_modify(|found| *found = None).or_insert(Some(at));
        }
        positions
    };
    let exact: HashMap<&String, usize> = others.iter().zip(0..).collect();
    let mut found: Vec<Option<usize>> = names.iter().map(|name| exact.get(name).copied()).collect();
    if found.contains(&None) {
        let other_keys = unique_keys(others);
        for (key, at) in unique_keys(names) {
            if let (Some(at), Some(Some(other))) = (at, other_keys.get(&key)) {
                found[at] = Some(*other);
            }
        }
    }
    found
}

/// A decoder for the bytes of [`Table::encode_copy`], which can arrive in chunks of any size.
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

    /// Returns whether the bytes so far show that the copy has every column of `table`.
    pub fn has_columns_of(&self, table: &Table) -> bool {
        let has_all = |names: &[String]| !match_columns(&table.header, names).contains(&None);
        self.header.as_ref().is_some_and(|(names, _)| has_all(names))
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

/// A comparison of a stored copy with a later table.
///
/// It has the result of [`Table::difference`]. Push all bytes of the copy and end the pass.
pub struct CopyComparison<'a> {
    later: &'a Table,
    decoder: TableCopyDecoder,
}

/// The state of a [`CopyComparison`] after a pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ComparisonStep {
    /// The comparison needs the bytes of the copy again.
    Repeat,
    /// The copy lacks cells, so it must be decoded, [completed](Table::complete) and then compared.
    NeedsWholeCopy,
    /// The difference, and the number of rows in the copy.
    Done(Difference, usize),
}

impl<'a> CopyComparison<'a> {
    /// Starts a comparison with the `later` table.
    pub fn new(later: &'a Table) -> Self {
        Self { later, decoder: TableCopyDecoder::default() }
    }

    /// Appends the next bytes of the copy.
    pub fn push(&mut self, bytes: &[u8]) {
        self.decoder.push(bytes);
    }

    /// Ends a pass after the last bytes of the copy.
    ///
    /// # Errors
    /// [`LearnError::Data`] if the bytes were not a complete copy.
    pub fn end_pass(&mut self) -> Result<ComparisonStep, LearnError> {
        let copy = std::mem::take(&mut self.decoder).finish(&self.later.options)?;
        if match_columns(&self.later.header, &copy.header).contains(&None) {
            return Ok(ComparisonStep::NeedsWholeCopy);
        }
        Ok(ComparisonStep::Done(copy.difference(self.later), copy.rows))
    }
}

/// How one table differs from another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Difference {
    /// Rows that differ, by the column that changed least among those that changed.
    pub rows: usize,
    /// Rows that only the first table has.
    pub removed: usize,
}

impl Table {
    /// Returns the bytes of a copy in parts, each with at most one column.
    pub fn encode_copy(&self) -> impl Iterator<Item = Vec<u8>> {
        let start = encode(&(&self.header, self.columns.len()));
        let columns = self.columns.iter().map(|column| encode(&(&*column.store, column.unit)));
        let end = encode(&(self.rows, self.options.decimal, self.options.dates));
        [start].into_iter().chain(columns).chain([end])
    }

    /// Returns the [leaf hash](quorate_crypto::merkle::leaf_hash) of the bytes of a copy.
    pub fn hash_copy(&self) -> Hash {
        let mut hash = Sha256::new_with_prefix([0]);
        self.encode_copy().for_each(|part| hash.update(part));
        Hash(hash.finalize().into())
    }

    /// Returns the options with which the table was read.
    pub const fn options(&self) -> &ReadOptions {
        &self.options
    }

    /// The columns that both tables have, by their positions.
    fn in_common(&self, other: &Self) -> Vec<(usize, usize)> {
        let positions = match_columns(&self.header, &other.header);
        (0..).zip(positions).filter_map(|(at, other)| Some((at, other?))).collect()
    }

    /// Counts the columns that both tables have, under any spelling.
    pub fn count_shared_columns(&self, other: &Self) -> usize {
        self.in_common(other).len()
    }

    /// Compares this earlier table with a later one by the columns that both have, whatever the order of rows.
    pub fn difference(&self, later: &Self) -> Difference {
        let common = self.in_common(later);
        let unmatched = self.unmatched(later, &common);
        let changed =
            common.iter().filter_map(|column| self.count_changed(later, *column, &unmatched));
        Difference { rows: changed.min().unwrap_or(0), removed: unmatched.removed.len() }
    }

    /// Estimates the number of rows that have changed in one column. Returns `None` if the column is unchanged.
    fn count_changed(
        &self,
        later: &Self,
        (old, new): (usize, usize),
        Unmatched { removed, added }: &Unmatched,
    ) -> Option<usize> {
        let pairs = removed.len().min(added.len());
        let unpaired = removed.len().max(added.len()) - pairs;
        let differs = |shift: usize| {
            let is_other = |at: &usize| {
                let (one, other) = (removed[*at], added[(at + shift) % pairs]);
                self.value(one as usize, old) != later.value(other as usize, new)
            };
            (0..pairs).filter(is_other).count()
        };
        // Rows of an edited file correspond to earlier rows, but rows of a new file do not. So the estimate compares how
        // often paired rows differ with how often their neighbours differ.
        let rows = match differs(0) {
            0 => 0,
            in_order => (pairs * in_order).div_ceil(differs(1).max(1)).min(pairs),
        };
        Some(rows + unpaired).filter(|rows| *rows > 0)
    }

    /// Counts the rows of a later table that this one has, too; 0 if they are few, or may be alike by accident. Accidents are as
    /// frequent as rows of this table that are alike.
    pub fn count_shared_rows(&self, later: &Self) -> usize {
        let (first, second): (Vec<usize>, Vec<usize>) = self.in_common(later).into_iter().unzip();
        let mut index = RowHashIndex::new(self, self.row_numbers(), &first);
        let groups = index.entries.chunk_by(|one, other| one.hash == other.hash);
        let alike: usize = groups.map(|group| group.len() * (group.len() - 1)).sum();
        let is_shared = |row: &usize| index.claim(later.row_hash(*row, &second)).is_some();
        let shared = (0..later.rows).filter(is_shared).count();
        if shared == later.rows && self.rows == later.rows {
            return shared;
        }
        let by_accident = (alike as f64 / self.rows.max(1) as f64).min(1.0) * later.rows as f64;
        if shared as f64 - by_accident >= MANY_SHARED * later.rows as f64 { shared } else { 0 }
    }

    /// Adds those columns of a later table that this one lacks. Rows that only this table has take the cells of the rows that
    /// came in their place, or of others: an empty cell could keep them from counting, which would show them.
    ///
    /// An hour or a weekday comes from this table's own timestamps, because an earlier job may have derived it from them.
    pub fn complete(&mut self, later: &Self) {
        let positions = match_columns(&later.header, &self.header);
        let missing: Vec<usize> =
            (0..positions.len()).filter(|at| positions[*at].is_none()).collect();
        if missing.is_empty() {
            return;
        }
        let common = self.in_common(later);
        let Unmatched { removed, added } = self.unmatched(later, &common);
        let (own, of_later): (Vec<usize>, Vec<usize>) = common.into_iter().unzip();
        let mut index = RowHashIndex::new(later, later.row_numbers(), &of_later);
        let mut sources: Vec<u32> = (0..self.rows)
            .map(|row| index.claim(self.row_hash(row, &own)).unwrap_or(NO_ROW))
            .collect();
        drop(index);
        for (at, row) in removed.into_iter().enumerate() {
            let other = row.checked_rem(later.row_numbers().end);
            sources[row as usize] = added.get(at).copied().or(other).unwrap_or(NO_ROW);
        }
        // A source column that the loop adds is not one of this table's own, so the parts are read first.
        let parts: Vec<Option<TableColumn>> = missing
            .iter()
            .map(|at| {
                self.read_time_part(&later.header[*at])
                    .or_else(|| self.find_respelled(later, *at, &sources))
            })
            .collect();
        for (at, part) in missing.into_iter().zip(parts) {
            self.header.push(later.header[at].clone());
            self.forget_columns();
            if let Some(column) = part {
                self.columns.push(column);
                continue;
            }
            let mut store = later.columns[at].store.emptied();
            sources.iter().for_each(|row| match *row {
                NO_ROW => store.push(""),
                row => store.push_cell(later.cell(row as usize, at)),
            });
            self.columns
                .push(TableColumn { unit: later.columns[at].unit, ..TableColumn::new(store) });
        }
    }

    /// Returns this table's column that a `later` column repeats under another spelling, with the same value in most rows. An
    /// earlier job may have read it by that spelling. `sources` has the later row for each row of this table.
    fn find_respelled(&self, later: &Self, new: usize, sources: &[u32]) -> Option<TableColumn> {
        let key = name_key(&later.header[new]);
        let is_repeated = |old: &usize| {
            let agrees = |(row, source): &(usize, &u32)| {
                **source != NO_ROW && self.value(*row, *old) == later.value(**source as usize, new)
            };
            name_key(&self.header[*old]) == key
                && sources.iter().enumerate().filter(agrees).count() * 2 > self.rows
        };
        (0..self.header.len()).rfind(is_repeated).map(|old| self.columns[old].clone())
    }

    /// Leaves out the rows that a later table does not have, and `others` more, which hide them.
    #[must_use]
    pub fn without_removed(mut self, later: &Self, others: usize) -> Self {
        let mut is_kept = vec![true; self.rows];
        for row in self.unmatched(later, &self.in_common(later)).removed {
            is_kept[row as usize] = false;
        }
        // The other rows are chosen by their content, so that their position reveals nothing.
        let all: Vec<usize> = (0..self.columns.len()).collect();
        let rest = self.row_numbers().filter(|row| is_kept[*row as usize]);
        for entry in RowHashIndex::new(&self, rest, &all).entries.into_iter().take(others) {
            is_kept[entry.row as usize] = false;
        }
        let kept = || (0..is_kept.len()).filter(|row| is_kept[*row]);
        for column in &mut self.columns {
            let mut store = column.store.emptied();
            kept().for_each(|row| store.push_cell(column.store.get(row)));
            *column = TableColumn { unit: column.unit, ..TableColumn::new(store) };
        }
        self.rows = kept().count();
        self
    }

    /// Returns the numbers of all rows, in four bytes each.
    fn row_numbers(&self) -> Range<u32> {
        0..u32::try_from(self.rows).unwrap_or(NO_ROW)
    }

    /// A cell as it is compared.
    fn value(&self, row: usize, column: usize) -> Cell<'_> {
        match self.cell(row, column) {
            Cell::Number(value) => Cell::Number(value * self.columns[column].unit),
            cell => cell,
        }
    }

    fn row_hash(&self, row: usize, columns: &[usize]) -> u64 {
        let mut hasher = DefaultHasher::new();
        for column in columns {
            match self.value(row, *column) {
                Cell::Empty => hasher.write_u8(0),
                Cell::Number(value) => (value + 0.0).to_bits().hash(&mut hasher),
                Cell::Text(text) => text.hash(&mut hasher),
            }
        }
        hasher.finish()
    }
}

/// Rows that only one of two tables has. Where a column tells which rows belong together, these come first, in pairs.
#[derive(Default)]
struct Unmatched {
    removed: Vec<u32>,
    added: Vec<u32>,
}

impl Unmatched {
    /// Matches the rows of the earlier table, given with their hashes, against the index of the later table.
    fn find(earlier: impl Iterator<Item = (u32, u64)>, mut later: RowHashIndex) -> Self {
        let removed = earlier.filter(|(_, hash)| later.claim(*hash).is_none());
        Self { removed: removed.map(|(row, _)| row).collect(), added: later.into_unclaimed() }
    }

    /// Moves paired rows to the front, if most rows are paired.
    fn put_first(&mut self, (ones, others): (Vec<u32>, Vec<u32>)) {
        if ones.len() * 2 <= self.removed.len().min(self.added.len()) {
            return;
        }
        for (mut paired, all) in [(ones, &mut self.removed), (others, &mut self.added)] {
            let mut is_paired = vec![false; all.last().map_or(0, |row| *row as usize + 1)];
            paired.iter().for_each(|row| is_paired[*row as usize] = true);
            paired.extend(all.iter().filter(|row| !is_paired[**row as usize]));
            *all = paired;
        }
    }
}

impl Table {
    fn unmatched(&self, later: &Self, common: &[(usize, usize)]) -> Unmatched {
        let (first, second): (Vec<usize>, Vec<usize>) = common.iter().copied().unzip();
        let hashes = self.row_numbers().map(|row| (row, self.row_hash(row as usize, &first)));
        let mut unmatched =
            Unmatched::find(hashes, RowHashIndex::new(later, later.row_numbers(), &second));
        // The best column holds identifiers, or other values that differ in nearly all rows.
        let best =
            common.iter().max_by_key(|column| self.pairs(later, **column, &unmatched).count());
        if let Some(column) = best {
            let pairs = self.pairs(later, *column, &unmatched).unzip();
            unmatched.put_first(pairs);
        }
        unmatched
    }

    /// Returns the pairs of a removed and an added row that share a value in one column, which no other such row has.
    fn pairs(
        &self,
        later: &Self,
        (old, new): (usize, usize),
        Unmatched { removed, added }: &Unmatched,
    ) -> impl Iterator<Item = (u32, u32)> {
        let index = RowHashIndex::new(later, added.iter().copied(), &[new]);
        let find = move |index: &RowHashIndex, row: u32| {
            index.find_unique(self.row_hash(row as usize, &[old]))
        };
        let mut hits = vec![0_u8; added.len()];
        for at in removed.iter().filter_map(|row| find(&index, *row)) {
            hits[at] = hits[at].saturating_add(1);
        }
        let candidates = if hits.contains(&1) { removed.as_slice() } else { &[] };
        candidates.iter().filter_map(move |row| {
            let at = find(&index, *row).filter(|at| hits[*at] == 1)?;
            Some((*row, index.entries[at].row))
        })
    }
}

/// A number that no row has.
const NO_ROW: u32 = u32::MAX;
/// Average number of rows in a bucket of a [`RowHashIndex`].
const BUCKET_ROWS: usize = 16;

/// A row and its hash, in 12 bytes.
struct HashedRow {
    hash: [u8; 8],
    /// [`NO_ROW`] once the row is claimed.
    row: u32,
}

impl HashedRow {
    const fn hash(&self) -> u64 {
        u64::from_ne_bytes(self.hash)
    }
}

/// Rows of a table, sorted by the hash of some columns. A map would take three times the memory.
struct RowHashIndex {
    entries: Vec<HashedRow>,
    /// Position of the first entry of each bucket, and then the number of entries. Buckets are equal ranges of hashes.
    starts: Vec<usize>,
}

impl RowHashIndex {
    fn new(table: &Table, rows: impl Iterator<Item = u32>, columns: &[usize]) -> Self {
        Self::of_hashes(rows.map(|row| (row, table.row_hash(row as usize, columns))))
    }

    fn of_hashes(rows: impl Iterator<Item = (u32, u64)>) -> Self {
        let mut entries: Vec<HashedRow> =
            rows.map(|(row, hash)| HashedRow { hash: hash.to_ne_bytes(), row }).collect();
        entries.sort_unstable_by_key(|entry| (entry.hash(), entry.row));
        let buckets = entries.len() / BUCKET_ROWS + 1;
        let mut starts = Vec::with_capacity(buckets + 1);
        for (at, entry) in entries.iter().enumerate() {
            starts.resize(choose_bucket(entry.hash(), buckets) + 1, at);
        }
        starts.resize(buckets + 1, entries.len());
        Self { entries, starts }
    }

    /// Returns the position of the first unclaimed row with this hash.
    fn find(&self, hash: u64) -> Option<usize> {
        let bucket = choose_bucket(hash, self.starts.len() - 1);
        let (start, end) = (self.starts[bucket], self.starts[bucket + 1]);
        let is_before = |entry: &HashedRow| (entry.hash(), entry.row != NO_ROW) < (hash, true);
        let at = start + self.entries[start..end].partition_point(is_before);
        self.has_hash(at, hash).then_some(at)
    }

    /// Returns the position of the row with this hash, if there is exactly one.
    fn find_unique(&self, hash: u64) -> Option<usize> {
        self.find(hash).filter(|at| !self.has_hash(at + 1, hash))
    }

    fn has_hash(&self, at: usize, hash: u64) -> bool {
        self.entries.get(at).is_some_and(|entry| entry.hash() == hash)
    }

    /// Returns the first row with this hash that no earlier call has returned.
    fn claim(&mut self, hash: u64) -> Option<u32> {
        let at = self.find(hash)?;
        Some(std::mem::replace(&mut self.entries[at].row, NO_ROW))
    }

    /// Returns the unclaimed rows in the order of their table.
    fn into_unclaimed(self) -> Vec<u32> {
        let rows = self.entries.iter().map(|entry| entry.row);
        let mut rows: Vec<u32> = rows.filter(|row| *row != NO_ROW).collect();
        rows.sort_unstable();
        rows
    }
}

/// Maps a hash to one of `buckets` buckets, and keeps the order of hashes.
fn choose_bucket(hash: u64, buckets: usize) -> usize {
    usize::try_from((u128::from(hash) * buckets as u128) >> 64).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use rand_chacha::ChaCha20Rng;
    use rand_core::{Rng as _, SeedableRng as _};

    use super::*;

    type Row = (u32, String, u32, &'static str);

    /// Payments: amount, region, hour, and one in 25 a fraud.
    fn rows(count: usize, seed: u64) -> Vec<Row> {
        let mut rng = ChaCha20Rng::seed_from_u64(seed);
        let mut below = |bound: u32| rng.next_u32() % bound;
        let one = |_| {
            let region = ["north", "south", "east"][below(3) as usize].to_owned();
            (below(100_000), region, below(24), if below(25) == 0 { "fraud" } else { "ok" })
        };
        (0..count).map(one).collect()
    }

    fn table(rows: &[Row]) -> Table {
        let text = rows
            .iter()
            .map(|(amount, region, hour, label)| format!("{amount},{region},{hour},{label}\n"));
        let text: String =
            std::iter::once("amount,region,hour,label\n".to_owned()).chain(text).collect();
        Table::parse(text.as_bytes()).unwrap()
    }

    fn compare_copy(old: &Table, new: &Table) -> ComparisonStep {
        let bytes: Vec<u8> = old.encode_copy().flatten().collect();
        let mut comparison = CopyComparison::new(new);
        bytes.chunks(100).for_each(|chunk| comparison.push(chunk));
        comparison.end_pass().unwrap()
    }

    #[test]
    fn few_changes_are_told_from_new_rows() {
        let old = rows(2500, 1);
        let changed = |change: &dyn Fn(&mut Vec<Row>)| {
            let mut new = old.clone();
            change(&mut new);
            let found = table(&old).difference(&table(&new));
            assert_eq!(compare_copy(&table(&old), &table(&new)), ComparisonStep::Done(found, 2500));
            (found.rows, found.removed)
        };
        assert_eq!(changed(&|_| {}), (0, 0));
        assert_eq!(changed(&|rows| rows.reverse()), (0, 0));
        // One customer is erased, one label is corrected, both.
        assert_eq!(changed(&|rows| drop(rows.remove(7))), (1, 1));
        let relabel =
            |rows: &mut Vec<Row>| rows[9].3 = if rows[9].3 == "ok" { "fraud" } else { "ok" };
        assert_eq!(changed(&relabel), (1, 1));
        assert_eq!(changed(&|rows| rows.extend(super::tests::rows(300, 2))).0, 300);
        // All hours are corrected, and one label: few rows differ in the label.
        let hours = |rows: &mut Vec<Row>| rows.iter_mut().for_each(|row| row.2 += 1);
        assert_eq!(changed(&hours).0, 2500);
        let both = |rows: &mut Vec<Row>| {
            hours(rows);
            relabel(rows);
        };
        assert!(changed(&both).0 < 100, "{:?}", changed(&both));
        // The same in a file that is sorted otherwise: amounts are nearly all different, and tell which rows belong together.
        let sorted = |rows: &mut Vec<Row>| {
            both(rows);
            rows.sort();
        };
        assert!(changed(&sorted).0 < 100, "{:?}", changed(&sorted));
        // A month of other customers has about as many frauds, and yet all rows are new.
        let month = |rows: &mut Vec<Row>| *rows = super::tests::rows(2500, 3);
        assert!(changed(&month).0 > 1500, "{:?}", changed(&month));
        let turned = |rows: &mut Vec<Row>| {
            rows.iter_mut().for_each(|row| row.3 = if row.3 == "ok" { "fraud" } else { "ok" });
        };
        assert_eq!(changed(&turned).0, 2500);
    }

    #[test]
    fn a_new_spelling_of_a_column_hides_no_change() {
        let old = rows(500, 1);
        let mut new = old.clone();
        new[9].0 += 1;
        let (old, plain) = (table(&old), table(&new));
        let expected = old.difference(&plain);
        assert_eq!(expected.rows, 1);
        for header in ["Amount,region,hour,label", "AMOUNT,Re gion,ho_ur,la-bel"] {
            let new =
                Table { header: header.split(',').map(str::to_owned).collect(), ..plain.clone() };
            assert_eq!(old.difference(&new), expected);
            assert_eq!(compare_copy(&old, &new), ComparisonStep::Done(expected, 500));
            assert_eq!((old.count_shared_columns(&new), old.count_shared_rows(&new)), (4, 499));
            // A job that names the new spelling must read the earlier values from the copy.
            let mut copy = old.clone();
            copy.complete(&new);
            assert_eq!(copy.hash_copy(), old.hash_copy());
            assert_eq!(copy.position(&new.header[0]).unwrap(), 0);
        }
    }

    #[test]
    fn a_further_spelling_of_a_column_hides_no_change() {
        for (old, new) in [
            ("id,ab\n1,4\n2,5\n3,6\n", "id,ab,Ab\n1,4,4\n2,5,5\n3,6,9\n"),
            ("id,ab,Ab\n1,4,4\n2,5,5\n3,6,6\n", "id,AB\n1,4\n2,5\n3,9\n"),
        ] {
            let [mut copy, new] = [old, new].map(|text| Table::parse(text.as_bytes()).unwrap());
            assert_eq!(compare_copy(&copy, &new), ComparisonStep::NeedsWholeCopy);
            copy.complete(&new);
            assert_eq!(copy.difference(&new).rows, 1);
            assert_eq!(copy.text(2, copy.header.len() - 1), "6");
        }
    }

    #[test]
    fn two_spellings_in_one_table_are_two_columns() {
        let mut copy = Table::parse(b"id,a\n1,x\n2,y\n").unwrap();
        copy.complete(&Table::parse(b"id,A,a\n1,v,x\n2,w,y\n").unwrap());
        let first = |name| copy.text(0, copy.position(name).unwrap());
        assert_eq!((first("a"), first("A")), ("x", "v"));
    }

    #[test]
    fn rows_of_another_table_are_recognised() {
        let old = rows(2500, 1);
        let shared = |new: &[Row]| table(&old).count_shared_rows(&table(new));
        let new = rows(2500, 2);
        assert_eq!((shared(&old), shared(&new)), (2500, 0));
        let mixed = [&old[..500], &new[..1500]].concat();
        assert!((500..520).contains(&shared(&mixed)), "{}", shared(&mixed));
        // Where few different rows exist, a new table has them all.
        let coarse = |seed| -> Vec<Row> {
            rows(2500, seed).into_iter().map(|row| (row.0 % 3, row.1, 0, row.3)).collect()
        };
        assert_eq!(table(&coarse(1)).count_shared_rows(&table(&coarse(2)[..2000])), 0);
        assert_eq!(table(&coarse(1)).count_shared_rows(&table(&coarse(1))), 2500);
    }

    fn decode(bytes: &[u8], chunk: usize) -> Result<Table, LearnError> {
        let mut decoder = TableCopyDecoder::default();
        bytes.chunks(chunk).for_each(|chunk| decoder.push(chunk));
        decoder.finish(&ReadOptions::default())
    }

    #[test]
    fn a_copy_keeps_its_stored_format_and_decodes_from_any_chunks() {
        let text = "id;amount;day\na;1.234,5;01/02/2026\nb;;02/02/2026\nc;x;13/02/2026\n";
        let table = Table::parse(text.as_bytes()).unwrap();
        let columns: Vec<_> = table.columns.iter().map(|own| (&*own.store, own.unit)).collect();
        let ReadOptions { decimal, dates, .. } = table.options;
        let bytes = encode(&(&table.header, columns, table.rows, decimal, dates));
        assert_eq!(table.encode_copy().flatten().collect::<Vec<u8>>(), bytes);
        assert_eq!(table.hash_copy(), quorate_crypto::merkle::leaf_hash(&bytes));
        for len in 1..=bytes.len() {
            assert_eq!(decode(&bytes, len).unwrap().hash_copy(), table.hash_copy());
            assert!(decode(&bytes[..len - 1], 7).is_err());
        }
        assert!(decode(&[&bytes[..], &[0]].concat(), 7).is_err());
    }

    #[test]
    fn the_bytes_of_a_copy_are_never_in_memory_at_once() {
        let names: Vec<String> = (0..20).map(|at| format!("c{at}")).collect();
        let text = names.join(",") + "\n" + &(["1"; 20].join(",") + "\n").repeat(1000);
        let parts: Vec<Vec<u8>> = Table::parse(text.as_bytes()).unwrap().encode_copy().collect();
        let (bytes, mut decoder) = (parts.concat(), TableCopyDecoder::default());
        assert!(parts.iter().all(|part| part.len() < bytes.len() / 10));
        for chunk in bytes.chunks(500) {
            decoder.push(chunk);
            assert!(decoder.pending.len() < bytes.len() / 8);
        }
    }

    proptest::proptest! {
        #[test]
        fn unmatched_rows_are_those_of_a_plain_search(
            old in proptest::collection::vec((0..40_u32, 0..3_u32), 1..60),
            new in proptest::collection::vec((0..40_u32, 0..3_u32), 1..60),
        ) {
            let only = |of: &[(u32, u32)], other: &[(u32, u32)]| -> Vec<u32> {
                let count = |rows: &[(u32, u32)], row| rows.iter().filter(|own| **own == row).count();
                let is_extra = |at: &usize| count(&of[..*at], of[*at]) >= count(other, of[*at]);
                (0..of.len()).filter(is_extra).map(|at| u32::try_from(at).unwrap()).collect()
            };
            let expected = Unmatched { removed: only(&old, &new), added: only(&new, &old) };
            let with_amount = |rows: &[u32], of: &[(u32, u32)], amount| -> Vec<u32> {
                rows.iter().copied().filter(|row| of[*row as usize].0 == amount).collect()
            };
            let pair = |row: &u32| {
                let amount = old[*row as usize].0;
                let ones = with_amount(&expected.removed, &old, amount);
                let others = with_amount(&expected.added, &new, amount);
                (ones.len() == 1 && others.len() == 1).then(|| (*row, others[0]))
            };
            let pairs: Vec<_> = expected.removed.iter().filter_map(pair).collect();
            let [old, new] = [&old, &new].map(|rows| {
                table(&rows.iter().map(|row| (row.0, "x".to_owned(), row.1, "ok")).collect::<Vec<_>>())
            });
            assert_eq!(old.pairs(&new, (0, 0), &expected).collect::<Vec<_>>(), pairs);
            assert_eq!(compare_copy(&old, &new), ComparisonStep::Done(old.difference(&new), old.rows));
            let mut found = old.unmatched(&new, &old.in_common(&new));
            found.removed.sort_unstable();
            found.added.sort_unstable();
            assert_eq!((found.removed, found.added), (expected.removed, expected.added));
        }
    }

    #[test]
    fn a_copy_gains_new_columns_and_loses_erased_rows() {
        let old = Table::parse(b"id,a\n1,x\n2,y\n3,z\n4,x\n").unwrap();
        let new = Table::parse(b"id,a,b\n4,x,40\n1,x,10\n3,z,30\n").unwrap();
        assert_eq!(compare_copy(&old, &new), ComparisonStep::NeedsWholeCopy);
        assert_eq!(compare_copy(&new, &old), ComparisonStep::Done(new.difference(&old), 3));
        let mut grown = old.clone();
        grown.complete(&new);
        let texts: Vec<&str> = (0..4).map(|row| grown.text(row, 2)).collect();
        assert_eq!(texts, ["10", "10", "30", "40"]);
        let left = old.without_removed(&new, 1);
        assert_eq!(left.rows(), 2);
        assert!((0..2).all(|row| left.text(row, 0) != "2"));
    }
}
