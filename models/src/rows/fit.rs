//! The rows of a party's table that a job takes.
//!
//! Whether a file fits a job is its owner's business: nobody else may learn of it by what the party
//! does. So one rule makes every table fit that has the columns. A number beyond its range counts
//! as the range's end, and a text that is no level as "other". A number that is missing or cannot
//! be read counts as missing, also where the job knows no missing ones. A row without a class does
//! not count. Learners get it all the same, so that the time of a contribution does not show
//! whether rows count.
//!
//! If a table has more rows than `max_rows`, those rows count whose keyed hashes are lowest. The
//! hash covers the row's content as the job reads it.
//!
//! # Security
//! If a row is added to the table, at most that row enters the draw and one other leaves it. So an
//! exact sum changes by two rows at most. Noise that hides a record is sized for one row. In jobs
//! with such noise nothing is drawn: all rows count, and `max_rows` limits the values of the sum.
//! See [`noised`](quorate_protocols::policy::noise::noised).

use quorate_crypto::merkle::hash_parts;
use quorate_protocols::job::Manifest;
use quorate_protocols::policy::Unit;
use quorate_protocols::wire::encode;
use quorate_protocols::workload::{Column, Schema, Workload, WorkloadKind};

use super::blocks::{BlockSource, BlockView, RowBlocks, deal_rows};
use super::customers::Customers;
use super::data::{ColumnReader, Dataset, UnusableValues};
use super::positive::doubt_labels;
use super::roles::numbers_equal_rows;
use super::roles::{doubt_class_weights, find_date_column, find_newest, list_dates};
use super::shards::{RowChoice, ShardTask, ShardedRows};
use super::table_read::{ReadSummary, TableRead};
use super::units::{doubt_reaches, is_mostly_lost};
use crate::error::LearnError;
use crate::remark::{Remark, into_texts};
use crate::table::Table;
use crate::table::words::warn_of_merged_levels;

/// What a job takes of a table, and what its owner should know of it.
pub struct Fitted {
    /// The rows of the table, up to as many as the job takes. Not all of them
    /// [count](Dataset::is_counted).
    pub rows: Dataset,
    /// What the job has no place for, column by column.
    pub losses: Vec<UnusableValues>,
    /// Rows that do not count, and columns that cannot be read, as sentences.
    pub notes: Vec<String>,
}

impl Fitted {
    /// The rows of `table` as an exact job of `workload` takes them of `party`.
    ///
    /// # Errors
    /// [`LearnError::Data`] when a column is absent, [`LearnError::State`] when the job takes no
    /// table.
    pub fn new(table: &Table, workload: &Workload, party: &str) -> Result<Self, LearnError> {
        FittedBlocks::drawn(table, workload, party, clips_records(workload))?.join()
    }

    /// As [`Fitted::new`], for work that only the owner sees. Nobody can probe the table then, so a fault may end it.
    ///
    /// # Errors
    /// Also [`LearnError::Data`] for a weight beyond its bounds, and for a target that is mostly beyond its range.
    #[doc(hidden)]
    pub fn for_owner(table: &Table, workload: &Workload) -> Result<Self, LearnError> {
        let mut fitted = FittedBlocks::drawn(table, workload, "", clips_records(workload))?;
        if let Some(fault) = &fitted.bad_weight {
            return Err(LearnError::Data(format!(
                "{fault}. A trained model keeps its bounds, but you can divide all weights by one factor"
            )));
        }
        let target = &workload.schema().ok_or(LearnError::State)?.target;
        let clipped = fitted.losses.iter().find(|loss| loss.column == *target && loss.clipped > 0);
        if let Some(loss) = clipped {
            if is_mostly_lost(None, loss) {
                return Err(LearnError::Data(format!(
                    "{loss}. Correct the export, or declare its unit in your --schema file"
                )));
            }
            fitted.notes.push(describe_clipped_target(loss));
        }
        fitted.join()
    }

    /// As [`Fitted::new`], for a job that may add noise.
    ///
    /// # Errors
    /// As [`Fitted::new`].
    pub fn of_job(table: &Table, job: &Manifest, party: &str) -> Result<Self, LearnError> {
        FittedBlocks::of_job(table, job, party)?.join()
    }
}

/// Says what the clipped values of a target do to its figures.
#[doc(hidden)]
#[must_use]
pub fn describe_clipped_target(loss: &UnusableValues) -> String {
    format!(
        "the RMSE counts {} values of {} at the end of the model's range, so the true error is larger",
        loss.clipped, loss.column
    )
}

/// A [`Fitted`] whose rows are in blocks.
#[doc(hidden)]
#[non_exhaustive]
pub struct FittedBlocks {
    pub rows: RowBlocks,
    pub losses: Vec<UnusableValues>,
    pub notes: Vec<String>,
    /// The `notes` with their kinds.
    pub remarks: Vec<Remark>,
    /// The fault of the first column that cannot be read at all.
    pub unread_column: Option<String>,
    /// The rows whose target is neither missing nor a class, and all rows.
    pub unknown_classes: (usize, usize),
    /// Why the weights or the dates do not fit the job, with the remedy.
    pub role_fault: Option<String>,
    /// The first weight that is beyond its bounds.
    bad_weight: Option<String>,
}

impl FittedBlocks {
    /// Returns a hash of the rows' customers, or 0 if they have none. The stored marks of earlier editions lack it, so they get 0 too.
    #[must_use]
    pub fn hash_customers(&self, workload: &Workload) -> u64 {
        let is_paired =
            matches!(workload.whole(), Workload::Boost(spec) if spec.has_paired_rules());
        self.rows.customers.as_ref().filter(|_| is_paired).map_or(0, Customers::hash)
    }

    fn join(self) -> Result<Fitted, LearnError> {
        Ok(Fitted { rows: self.rows.gather(1)?, losses: self.losses, notes: self.notes })
    }

    /// As [`Fitted::of_job`].
    pub fn of_job(table: &Table, job: &Manifest, party: &str) -> Result<Self, LearnError> {
        let workload = &job.workload;
        let has_noise = job.privacy.noise().is_some_and(|noise| noise.unit == Unit::Record);
        Self::drawn(table, workload, party, has_noise || clips_records(workload))
    }

    fn drawn(
        table: &Table,
        workload: &Workload,
        party: &str,
        takes_all: bool,
    ) -> Result<Self, LearnError> {
        let schema = workload.schema().ok_or(LearnError::State)?;
        let mut read = TableRead::new(table, workload)?;
        let mut shard_sizes = Vec::new();
        if let Some(shards) = table.shards() {
            check_sharded(workload)?;
            read.summary = ReadSummary::default();
            shards.run(ShardTask::Summarise(workload.clone()), |shard: ReadSummary| {
                shard_sizes.push(shard.rows);
                read.summary.add(shard);
            })?;
            let choice = RowChoice { workload: workload.clone(), kept: None, newest: None };
            read.rows.sharded =
                Some(ShardedRows { shards: shards.clone(), choice, rows: read.summary.rows });
            read.rows.counted = read.summary.counted;
        }
        let (all, counted, most) =
            (read.summary.rows, read.summary.counted, workload.max_table_rows());
        let mut remarks = list_remarks(&read.summary, workload, schema);
        if takes_all {
            remarks.extend((counted as u64 > most && !workload.has_private_trees()).then(|| {
                format!(
                    "the table has {counted} usable rows, but the job expects at most {most} (max_rows), so each sum is capped \
                     at the maximum for {most} rows. Ask for a job with a larger max_rows"
                )
            }).map(Remark::warning));
        } else if all as u64 > most {
            // The same work whether rows count or not.
            draw_rows(&mut read, workload, party, &shard_sizes)?;
            let taken = read.rows.count();
            remarks.extend((taken < counted).then(|| Remark::warning(too_many(taken, counted))));
        }
        if workload.has_private_trees() {
            let doubts = group_by_customer(&mut read.rows, table)?;
            let reads_weights =
                matches!(workload.whole(), Workload::Boost(own) if own.has_paired_rules());
            let weights = doubt_class_weights(&read.roles, schema).filter(|_| !reads_weights);
            let doubts = doubts.into_iter().chain(weights);
            remarks.extend(doubts.map(Remark::warning));
        }
        let date_fault = settle_dates(&mut read, workload)?;
        let TableRead { rows, summary, .. } = read;
        let (losses, unknown_classes) =
            (summary.list_losses(schema), (summary.unknown_classes, all));
        let bad_weight = summary.bad_weight;
        let weight_fault = bad_weight
            .as_ref()
            .map(|fault| format!("rows with a bad weight do not count. The first: {fault}"));
        let (notes, role_fault) = (into_texts(remarks.clone()), weight_fault.or(date_fault));
        let unread_column = summary.unread.into_iter().next();
        Ok(Self {
            rows,
            losses,
            notes,
            remarks,
            unread_column,
            unknown_classes,
            role_fault,
            bad_weight,
        })
    }
}

/// Notes the customers of the rows, if the owner names them. Returns what the owner should know of them.
fn group_by_customer(rows: &mut RowBlocks, table: &Table) -> Result<Vec<String>, LearnError> {
    let Some(name) = table.options().customer() else { return Ok(Vec::new()) };
    if table.shards().is_some() {
        let why = "private trees cannot hide whole customers on Spark; pass `frame.toArrow()`";
        return Err(LearnError::Data(why.to_owned()));
    }
    let Customers { unnamed, merged, .. } =
        rows.customers.insert(Customers::read(table, table.position(name)?));
    table.check_decoding()?;
    let unnamed = (*unnamed > 0).then(|| {
        format!("{unnamed} rows have no {name}, so epsilon covers each of them only by itself")
    });
    Ok(unnamed.into_iter().chain(merged.warn(name, "Their rows count as one customer's")).collect())
}

/// Checks that the rounds of a job are sums over rows.
///
/// # Errors
/// [`LearnError::Data`] with the remedy.
#[doc(hidden)]
pub fn check_sharded(workload: &Workload) -> Result<(), LearnError> {
    let why = match workload.whole() {
        Workload::Boost(spec) if numbers_equal_rows(spec) => {
            "this job chooses its validation rows by the rules of an earlier version; create it again"
        }
        Workload::Boost(_) | Workload::Stats(_) | Workload::Evaluate(_) => return Ok(()),
        _ => {
            "only boosted trees, statistics and evaluations run on Spark; pass `frame.toArrow()`, or `frame.sample(0.01).toArrow()`"
        }
    };
    Err(LearnError::Data(why.to_owned()))
}

/// Returns what the owner of a table should know before the job draws from its rows.
fn list_remarks(summary: &ReadSummary, workload: &Workload, schema: &Schema) -> Vec<Remark> {
    let (all, counted, mut notes) = (summary.rows, summary.counted, Vec::new());
    if all == 0 {
        notes.push("the table has no rows, so it contributes nothing to this job".to_owned());
    }
    notes.extend(summary.unread.iter().map(|fault| {
        format!("all values of this column count as missing, because they cannot be read: {fault}")
    }));
    // Several features can come from one column.
    notes.dedup();
    notes.extend(summary.first_fault.as_ref().map(|first| left_out(all - counted, all, first)));
    let mut remarks: Vec<Remark> = notes.into_iter().map(Remark::warning).collect();
    // All numbers are small beside the widened ranges of private rules.
    if !has_rules(workload) {
        remarks.extend(doubt_reaches(schema, summary.reaches.clone()));
    }
    remarks.extend(warn_of_merged_levels(workload));
    if WorkloadKind::from(workload) != WorkloadKind::Stats {
        remarks.extend(doubt_labels(schema, summary.classes));
    }
    remarks
}

/// Keeps only the rows that are drawn of a table above the limit. Its shards, if it has any, have
/// these sizes.
fn draw_rows(
    read: &mut TableRead,
    workload: &Workload,
    party: &str,
    shard_sizes: &[usize],
) -> Result<(), LearnError> {
    // The settings can be long, and are hashed once.
    let seed = hash_parts("quorate/chosen-rows/seed/1", &[&encode(workload), party.as_bytes()]).0;
    let choose = |hashed| {
        let keys = separate_equal_rows(hashed, &seed);
        let chosen = lowest(&keys, drawn_rows(workload.max_table_rows()));
        (chosen.iter().filter(|row| keys[**row] != u64::MAX).count(), chosen)
    };
    let Some(sharded) = &mut read.rows.sharded else {
        let (_, chosen) = choose(hash_rows(read, &seed)?);
        read.retain(&chosen);
        return Ok(());
    };
    let mut all = HashedRows::default();
    sharded.shards.run(ShardTask::Hash(workload.clone(), seed), |shard: HashedRows| {
        all.0.extend(shard.0);
        all.1.extend(shard.1);
    })?;
    let (counted, chosen) = choose(all);
    (sharded.rows, sharded.choice.kept) = (chosen.len(), Some(deal_rows(&chosen, shard_sizes)));
    read.rows.counted = counted;
    Ok(())
}

/// Notes where the validation rows begin, if dates choose them. Returns why there are none, with
/// the remedy.
fn settle_dates(read: &mut TableRead, workload: &Workload) -> Result<Option<String>, LearnError> {
    let Workload::Boost(spec) = workload.whole() else { return Ok(None) };
    let Some(date) = find_date_column(&spec.schema) else { return Ok(None) };
    let dates = match &read.rows.sharded {
        Some(sharded) => sharded.list_dates()?,
        None => list_dates(&read.roles, &spec.schema),
    };
    let first = find_newest(dates, spec.held_out_permille);
    read.rows.newest = Some(first);
    read.rows.sharded.iter_mut().for_each(|sharded| sharded.choice.newest = Some(first));
    Ok(first.is_infinite().then(|| {
        format!(
            "this party has no validation rows, because column {date} has too few different dates; correct the column, or ask \
             for a job without validation_date"
        )
    }))
}

/// How many rows are drawn of a table that has more than `most`: a power of two, at most three
/// quarters of it.
///
/// # Security
/// If as many rows as the limit were drawn, a job whose limit is one below the size of a table
/// would leave out a single row, and the difference to a job with a larger limit would show it.
pub(crate) const fn drawn_rows(most: u64) -> u64 {
    match (most - most / 4).checked_ilog2() {
        Some(power) => 1 << power,
        None => 0,
    }
}

/// Whether all rounds are clipped sums of records, which have their own limit and mostly carry
/// noise. A fair training counts rows first.
pub(crate) fn clips_records(workload: &Workload) -> bool {
    let steps = workload.train().and_then(|train| train.steps);
    steps.is_some_and(|steps| steps.unit == Unit::Record) && !workload.is_fair()
}

/// What to tell of rows that do not count.
pub(crate) fn left_out(rows: usize, all: usize, first: &dyn std::fmt::Display) -> String {
    format!("{rows} of {all} rows do not count in this job. The first: {first}")
}

/// What to tell where a job takes fewer rows than there are.
pub(crate) fn too_many(taken: usize, all: usize) -> String {
    format!("the job uses a random sample of {taken} of the {all} rows (max_rows)")
}

/// The rows with the lowest keys, in their order: at most `most`.
pub(crate) fn lowest(keys: &[u64], most: u64) -> Vec<usize> {
    let most = usize::try_from(most).unwrap_or(usize::MAX).min(keys.len());
    let mut chosen: Vec<usize> = (0..keys.len()).collect();
    if most < chosen.len() {
        chosen.select_nth_unstable_by_key(most, |row| (keys[*row], *row));
        chosen.truncate(most);
        chosen.sort_unstable();
    }
    chosen
}

/// The key of a row: a hash of a seed and the row's content.
pub(crate) fn key(parts: &[&[u8]]) -> u64 {
    let hash = hash_parts("quorate/chosen-rows/2", parts);
    // The highest one is for rows that must not be drawn.
    hash.0.first_chunk::<8>().map_or(0, |bytes| u64::from_le_bytes(*bytes)).min(u64::MAX - 1)
}

/// The hash of each row's content, and whether the row counts.
type HashedRows = (Vec<u64>, Vec<bool>);

pub(crate) fn hash_rows(read: &TableRead, seed: &[u8; 32]) -> Result<HashedRows, LearnError> {
    let hash = |block: BlockView<'_>| {
        let (data, mut content) = (block.load()?, Vec::new());
        let keys = (0..data.rows).map(|row| key(&[seed, data.encode_row(row, &mut content)]));
        Ok(keys.collect::<Vec<u64>>())
    };
    let is_counted = (0..read.roles.rows).map(|row| read.roles.is_counted(row));
    Ok((BlockSource::Stored(&read.rows).map(hash)?.concat(), is_counted.collect()))
}

/// Returns the keys by which rows are drawn: each of equal rows gets another one, and those that do
/// not count come last.
fn separate_equal_rows((mut keys, is_counted): HashedRows, seed: &[u8; 32]) -> Vec<u64> {
    let mut order: Vec<usize> = (0..keys.len()).collect();
    order.sort_unstable_by_key(|row| (keys[*row], *row));
    let (mut before, mut alike) = (None, 0u64);
    for row in order {
        let content = keys[row];
        alike = if before == Some(content) { alike + 1 } else { 0 };
        before = Some(content);
        if alike > 0 {
            keys[row] = key(&[seed, &content.to_le_bytes(), &alike.to_le_bytes()]);
        }
    }
    keys.iter_mut().zip(is_counted).filter(|row| !row.1).for_each(|(key, _)| *key = u64::MAX);
    keys
}

/// The rows in which all of these columns can be read.
///
/// # Errors
/// [`LearnError::Data`] when one is absent.
pub(crate) fn readable_rows(table: &Table, columns: &[Column]) -> Result<Vec<usize>, LearnError> {
    let mut readers = Vec::with_capacity(columns.len());
    for column in columns {
        table.source_position(&column.name)?;
        // One of which nothing tells how it is written has no value that can be read.
        let Ok(reader) = ColumnReader::new(table, column) else { return Ok(Vec::new()) };
        readers.push(reader);
    }
    let can_read = |row: &usize| readers.iter_mut().all(|reader| reader.read(*row).is_ok());
    Ok((0..table.rows()).filter(can_read).collect())
}

/// Returns whether a workload trains private rules, whose ranges are widened.
pub(crate) fn has_rules(workload: &Workload) -> bool {
    matches!(workload.whole(), Workload::Boost(trees) if trees.has_rules())
}

#[cfg(test)]
mod tests {
    use quorate_protocols::workload::{ColumnKind, Missing, Quantity};

    use super::*;
    use crate::sample_jobs::{counts, exact, noised, texts};
    use crate::table::ReadOptions;

    fn job(max_rows: u64) -> Workload {
        let columns = [
            ("a", ColumnKind::Category { levels: texts(&["n", "s"]) }),
            ("b", ColumnKind::Numeric { offset: 0.0, scale_log2: 3 }),
        ];
        counts(columns, "t", max_rows)
    }

    fn fitted(text: &str, max_rows: u64) -> Result<Fitted, LearnError> {
        let options = ReadOptions { rowless: true, ..ReadOptions::default() };
        Fitted::new(&Table::parse_with(text.as_bytes(), &options)?, &job(max_rows), "p")
    }

    #[test]
    fn rows_that_do_not_fit_follow_one_rule() {
        let text = "a,b,t\nn,1,no\nx,2,yes\ns,1000,no\nn,3,flu\nn,4,\ns,abc,no\ns,,no\nn,-4,yes\n";
        let Fitted { rows, losses, notes } = fitted(text, 100).unwrap();
        assert_eq!((rows.rows, rows.count()), (8, 6));
        let rows = rows.counted();
        assert_eq!(rows.labels, [0, 1, 0, 0, 0, 1]);
        assert_eq!(rows.levels, [0, 2, 1, 1, 1, 0]);
        let numbers: Vec<_> = rows.numeric.iter().map(|u| (!u.is_nan()).then_some(*u)).collect();
        assert_eq!(numbers, [Some(0.125), Some(0.25), Some(1.0), None, None, Some(-0.5)]);
        let lost = losses.iter().map(|loss| (loss.clipped, loss.unknown, loss.missing));
        assert_eq!(lost.collect::<Vec<_>>(), [(0, 1, 0), (1, 0, 2)]);
        assert!(losses.iter().all(|loss| loss.rows == 6), "{losses:?}");
        assert!(notes[0].contains("2 of 8 rows") && notes[0].contains("line 5"), "{notes:?}");
    }

    /// What is lost of a row that does not count is not told.
    #[test]
    fn losses_are_those_of_rows_that_count() {
        let text = "a,b,t\nx,1000,flu\nx,1,no\ny,2000,no\n,abc,no\n";
        let Fitted { losses, .. } = fitted(text, 100).unwrap();
        let told: Vec<_> =
            losses.iter().map(|loss| (loss.unknown, loss.clipped, loss.missing)).collect();
        assert_eq!(told, [(2, 0, 1), (0, 1, 1)]);
        let examples = losses.iter().map(|loss| loss.example.clone().unwrap());
        assert_eq!(examples.collect::<Vec<_>>(), [(3, "x".to_owned()), (4, "2000".to_owned())]);
    }

    #[test]
    fn only_a_missing_column_is_refused() {
        // Nothing tells whether this is a thousand, or in which unit it is.
        for text in ["a,b,t\nn,20.000,no\ns,500,yes\n", "a,b,t\nn,5 %,no\ns,7,yes\n"] {
            let Fitted { rows, notes, .. } = fitted(text, 100).unwrap();
            assert!(rows.count() == 2 && rows.numeric.iter().all(|u| u.is_nan()), "{text}");
            assert!(notes[0].contains("count as missing"), "{notes:?}");
        }
        assert_eq!(fitted("a,b,t\n", 100).unwrap().rows.count(), 0);
        let missing = fitted("a,c,t\nn,1,no\n", 100).err().unwrap().to_string();
        assert!(missing.contains("no column \"b\""), "{missing}");
    }

    /// However a table writes its numbers.
    #[test]
    fn ranges_hold_numbers_with_decimal_commas() {
        let levels = texts(&["18..30", "30..60"]);
        let job = counts([("age", ColumnKind::Category { levels })], "t", 100);
        let table = Table::parse(b"age;t\n25,0;no\n45,5;yes\n12,5;no\n".as_slice()).unwrap();
        assert_eq!(Fitted::new(&table, &job, "p").unwrap().rows.levels, [0, 1, 2]);
    }

    /// Otherwise the difference of two jobs would show the rows of the one party that does not fill
    /// in a column.
    #[test]
    fn the_same_rows_count_whatever_columns_a_job_has() {
        let dates = |missing| {
            let (of, offset) = (Quantity::Days, 0.0);
            ColumnKind::Measure { of, offset, scale_log2: 15, missing }
        };
        let columns = [
            ("b", ColumnKind::Numeric { offset: 0.0, scale_log2: 3 }),
            ("c", dates(Missing::Refused)),
            ("c", dates(Missing::Marked)),
            ("c", ColumnKind::Weekday),
            ("c", ColumnKind::Month { levels: texts(&["2026-01"]) }),
            ("c", ColumnKind::Category { levels: texts(&["x"]) }),
        ];
        let text = "a,b,c,t\nn,,2026-01-05,no\ns,abc,,yes\nn,1,soon,no\ns,1e400,2026-02-30,yes\nn,1,2026-01-06,flu\n";
        let tables = [text.to_owned(), text.replace("2026-", "26/").replace("1,", "1.000,")];
        for (text, column) in
            tables.iter().flat_map(|text| columns.iter().map(move |column| (text, column)))
        {
            let table = Table::parse(text.as_bytes()).unwrap();
            let rows = |job: &Workload| Fitted::new(&table, job, "p").unwrap().rows.labels;
            let alone = counts([], "t", 100);
            assert_eq!(
                rows(&alone),
                rows(&counts([column.clone()], "t", 100)),
                "{column:?} {text}"
            );
        }
    }

    /// Rows with numbers from 0 on, each of them twice.
    fn twice(numbers: core::ops::Range<u32>) -> Vec<String> {
        numbers.flat_map(|b| [b, b]).map(|b| format!("n,{},no\n", f64::from(b) / 64.0)).collect()
    }

    fn drawn(rows: &[String], most: u64) -> Fitted {
        fitted(&format!("a,b,t\n{}", rows.concat()), most).unwrap()
    }

    #[test]
    fn of_too_many_rows_the_same_are_drawn_each_time() {
        let rows = twice(0..30);
        let (some, again) = (drawn(&rows, 20), drawn(&rows, 20));
        assert!(some.rows.count() == 8 && some.rows == again.rows);
        assert!(some.rows.numeric.is_sorted() && some.notes.len() == 1);
        let all = drawn(&rows, 60);
        assert_eq!((all.rows.count(), all.notes.len()), (60, 0));
    }

    /// Wherever a row is added, and however many are like it, it replaces at most one other.
    #[test]
    fn one_more_row_changes_the_draw_by_two_rows_at_most() {
        let rows = twice(0..100);
        let numbers = |rows: &[String]| {
            let mut numbers = drawn(rows, 50).rows.numeric;
            numbers.sort_by(f64::total_cmp);
            numbers
        };
        let (before, mut entered) = (numbers(&rows), 0);
        for (place, new) in twice(50..150).into_iter().enumerate().step_by(2) {
            let mut more = rows.clone();
            more.insert(place, new);
            let (mut now, mut left) = (numbers(&more), 0);
            for old in &before {
                match now.iter().position(|row| row == old) {
                    Some(place) => drop(now.remove(place)),
                    None => left += 1,
                }
            }
            assert!(left <= 1 && now.len() == left, "{place}: {now:?}");
            entered += left;
        }
        assert!((5..50).contains(&entered), "{entered}");
    }

    /// Noise that hides a record is sized for one row: then none replaces another.
    #[test]
    fn with_noise_all_rows_count() {
        let text = format!("a,b,t\n{}", twice(0..30).concat());
        let table = Table::parse(text.as_bytes()).unwrap();
        assert_eq!(Fitted::of_job(&table, &exact(job(20)), "p").unwrap().rows.count(), 8);
        let Fitted { rows, notes, .. } = Fitted::of_job(&table, &noised(job(20)), "p").unwrap();
        assert_eq!(rows.count(), 60);
        assert!(notes[0].contains("at most 20 (max_rows)"), "{notes:?}");
    }
}
