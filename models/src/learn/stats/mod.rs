//! Statistics of a table: what a party adds to them, and what the sum of all tells.

mod text;

use quorate_protocols::internal::count_dropped_product_bits;
use quorate_protocols::payload::{MOMENT_BITS, OpenedSum};
use quorate_protocols::workload::{ColumnPart, MISSING_LEVEL, SIDE_BUCKETS, StatsSpec, Workload};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::LearnError;
use super::learner::{JobPreset, Learner, NewLearner, RoundInput};
use super::model_file::ModelFile;
use super::row_limit::RowLimit;
use crate::rows::blocks::{BlockSource, RowBlocks};
use crate::rows::data::Dataset;
use crate::words::with_other;

/// Rows of all parties whose products fit into a signed word of 64 bits.
const MAX_TOTAL_ROWS: u64 = (1 << (63 - 2 * MOMENT_BITS)) - 1;

pub(super) const USUAL: JobPreset = JobPreset {
    name: "stats",
    about: "Statistics of a table",
    workload: |schema, request| {
        let (by, max_rows) =
            (request.by.clone(), MAX_TOTAL_ROWS / u64::from(request.parties.max(1)));
        Workload::Stats(StatsSpec { schema, by, max_rows })
    },
};

/// A party that adds to statistics.
struct StatsLearner(StatsSpec);

impl NewLearner for StatsSpec {
    fn new_learner(&self) -> Box<dyn Learner> {
        Box::new(StatsLearner(self.clone()))
    }
}

impl Learner for StatsLearner {
    fn contribution(&mut self, turn: &RoundInput<'_>) -> Result<(u64, Vec<i64>), LearnError> {
        Ok((turn.data.count() as u64, sums(&self.0, turn.data)?))
    }

    fn add_blocks(
        &mut self,
        turn: &RoundInput<'_>,
        rows: &RowBlocks,
    ) -> Result<(u64, Vec<i64>), LearnError> {
        let words = rows.sum_round(turn.model.state, |rows| sum_blocks(&self.0, rows))?;
        Ok((rows.count() as u64, carry_products(&self.0, words)?))
    }

    fn describe(&self, file: &ModelFile, _: Option<&OpenedSum>) -> Result<Value, LearnError> {
        let statistics = Statistics::new(&self.0, &file.state.params)?;
        let limit = RowLimit::of_result(file, statistics.rows);
        Ok(json!({ "statistics": statistics, "row_limit": limit }))
    }

    fn lines(&self, file: &ModelFile) -> Result<Vec<String>, LearnError> {
        Ok(text::lines(&Statistics::new(&self.0, &file.state.params)?))
    }
}

/// 2^[`MOMENT_BITS`]: the unit of a number in the sums.
const UNIT: f64 = (1u64 << MOMENT_BITS) as f64;

/// What is known of a table that several parties have a part of.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Statistics {
    /// Rows of all parties.
    pub rows: u64,
    /// Columns of numbers.
    pub numbers: Vec<NumberStats>,
    /// Correlations of the columns of numbers, each with each; none where a column has missing values or does
    /// not vary.
    pub correlations: Vec<Vec<Option<f64>>>,
    /// Categories, the target last.
    pub categories: Vec<CategoryStats>,
    /// Combinations of categories.
    pub groups: Vec<GroupStats>,
}

/// A column of numbers, or of dates as days since 1970-01-01.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NumberStats {
    /// The column.
    pub name: String,
    /// Rows with a value.
    pub rows: u64,
    /// Mean, to some 2^-19 of the declared range.
    pub mean: f64,
    /// Standard deviation of the population.
    pub std: f64,
    /// Buckets with rows in them, from the lowest: a value within 1 % of all in it, as far from the middle of the
    /// declared range, and the rows.
    pub histogram: Vec<(f64, u64)>,
}

/// A category.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CategoryStats {
    /// The column.
    pub name: String,
    /// Levels and their rows.
    pub counts: Vec<(String, u64)>,
}

/// Rows by the values of several categories.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupStats {
    /// The columns.
    pub columns: Vec<String>,
    /// Combinations that occur, and their rows.
    pub counts: Vec<(Vec<String>, u64)>,
}

impl NumberStats {
    /// The value below which a share of the rows lies. `None` for a share outside 0 to 1.
    #[must_use]
    pub fn quantile(&self, share: f64) -> Option<f64> {
        let wanted = share * self.rows.saturating_sub(1) as f64;
        let mut below = 0.0;
        let found = self.histogram.iter().find(|(_, rows)| {
            below += *rows as f64;
            below > wanted
        });
        found
            .or(self.histogram.last())
            .map(|(value, _)| *value)
            .filter(|_| (0.0..=1.0).contains(&share))
    }
}

/// Where the columns of a group stand among the categories: `None` for the target.
fn group(spec: &StatsSpec, names: &[String]) -> Vec<Option<usize>> {
    names.iter().map(|name| spec.schema.category(name).map(|(place, _)| place)).collect()
}

/// What the rows of a party add to the statistics.
///
/// # Errors
/// [`LearnError::State`] when `data` is of another schema.
pub fn sums(spec: &StatsSpec, data: &Dataset) -> Result<Vec<i64>, LearnError> {
    carry_products(spec, sum_blocks(spec, BlockSource::Whole(data))?)
}

/// Returns the body, and behind it the low bits of the products, so that the result does not depend on the blocks.
pub(super) fn sum_blocks(spec: &StatsSpec, rows: BlockSource<'_>) -> Result<Vec<i64>, LearnError> {
    let size = |words: u64| usize::try_from(words).map_err(|_| LearnError::State);
    let products = size(spec.schema.numeric_columns())?..size(spec.sums())?;
    let (len, dropped) =
        (products.end + size(spec.cells())?, count_dropped_product_bits(spec.max_rows));
    rows.sum(len + products.len(), |block, words| {
        let (body, low) = words.split_at_mut(len);
        let mut own = sum_block(spec, &*block.load()?)?;
        for (product, low) in own[products.clone()].iter_mut().zip(low) {
            *low += *product & ((1 << dropped) - 1);
            *product >>= dropped;
        }
        body.iter_mut().zip(own).for_each(|(sum, own)| *sum += own);
        Ok(())
    })
}

/// Returns the body, given the words of [`sum_blocks`].
fn carry_products(spec: &StatsSpec, mut body: Vec<i64>) -> Result<Vec<i64>, LearnError> {
    let size = |words: u64| usize::try_from(words).map_err(|_| LearnError::State);
    let products = size(spec.schema.numeric_columns())?..size(spec.sums())?;
    let (low, dropped) =
        (body.split_off(body.len() - products.len()), count_dropped_product_bits(spec.max_rows));
    body[products].iter_mut().zip(low).for_each(|(product, low)| *product += low >> dropped);
    Ok(body)
}

fn sum_block(spec: &StatsSpec, data: &Dataset) -> Result<Vec<i64>, LearnError> {
    let size = |words: u64| usize::try_from(words).map_err(|_| LearnError::State);
    let schema = &spec.schema;
    let numbers = size(schema.numeric_columns())?;
    let categories = schema.parts().count() - numbers;
    if data.numeric.len() != numbers * data.rows || data.levels.len() != categories * data.rows {
        return Err(LearnError::State);
    }
    let mut sums = vec![0i64; size(spec.sums())?];
    let mut cells = vec![0i64; size(spec.cells())?];
    let groups: Vec<_> = spec.by.iter().map(|names| group(spec, names)).collect();
    let mut q = vec![0i64; numbers];
    // A row that does not count adds 0 to all.
    for (row, (label, weight)) in data.weighted_labels().enumerate() {
        let numeric = data.numeric.get(row * numbers..(row + 1) * numbers);
        let numeric = numeric.ok_or(LearnError::State)?;
        let levels = data.levels.get(row * categories..(row + 1) * categories);
        let levels = levels.ok_or(LearnError::State)?;
        for (q, u) in q.iter_mut().zip(numeric) {
            #[expect(
                clippy::cast_possible_truncation,
                reason = "u is in [-1, 1], or NaN, which gives 0"
            )]
            let rounded = (u * UNIT).round_ties_even() as i64;
            *q = weight * rounded;
        }
        let (firsts, mut products) = sums.split_at_mut(numbers);
        for (i, (first, sum)) in q.iter().zip(firsts).enumerate() {
            *sum += first;
            let own = products.split_off_mut(..numbers - i).ok_or(LearnError::State)?;
            own.iter_mut().zip(&q[i..]).for_each(|(sum, second)| *sum += first * second);
        }

        let mut start = 0;
        let mut count = |value: Option<usize>, width: u64| {
            if let Some(cell) = value.and_then(|value| cells.get_mut(start + value)) {
                *cell += weight;
            }
            start += usize::try_from(width).unwrap_or(usize::MAX);
        };
        let (mut numeric, mut categories) = (numeric.iter(), levels.iter());
        for part in schema.parts() {
            match part {
                ColumnPart::Number { .. } => {
                    // A missing value that the schema does not mark is in no bucket.
                    let u = *numeric.next().unwrap_or(&0.0);
                    let place = if u.is_nan() { None } else { Some(StatsSpec::bucket(u)) };
                    count(place, StatsSpec::buckets());
                }
                ColumnPart::Levels(_) => {
                    count(Some(*categories.next().unwrap_or(&0) as usize), part.features());
                }
            }
        }
        count(Some(label as usize), schema.classes.len() as u64);
        for (names, columns) in spec.by.iter().zip(&groups) {
            let (mut place, mut size) = (0, 1);
            for (name, column) in names.iter().zip(columns) {
                let width = spec.width(name).unwrap_or(0);
                let value = column.map_or(label, |column| levels.get(column).copied().unwrap_or(0));
                place = place * usize::try_from(width).unwrap_or(0) + value as usize;
                size *= width;
            }
            count(Some(place), size);
        }
    }
    sums.append(&mut cells);
    Ok(sums)
}

/// A number as the sum has it.
struct SummedRange<'a> {
    name: &'a str,
    offset: f64,
    half: f64,
    /// Rows by bucket.
    counts: &'a [i64],
    /// Missing values, if the schema marks them. Those are in the middle bucket, others in none.
    marked: Option<u64>,
    missing: u64,
}

/// Counts in the order of the sum.
struct OrderedCounts<'a>(&'a [i64]);

impl<'a> OrderedCounts<'a> {
    fn take(&mut self, width: u64) -> Result<&'a [i64], LearnError> {
        let width = usize::try_from(width).unwrap_or(usize::MAX);
        let (taken, rest) = self.0.split_at_checked(width).ok_or(LearnError::State)?;
        self.0 = rest;
        Ok(taken)
    }
}

impl Statistics {
    /// What an opened sum tells.
    ///
    /// # Errors
    /// [`LearnError::State`] when the sum is of another job.
    pub fn new(spec: &StatsSpec, sum: &[i64]) -> Result<Self, LearnError> {
        let schema = &spec.schema;
        let (sums, cells) = usize::try_from(spec.sums())
            .ok()
            .and_then(|sums| sum.split_at_checked(sums))
            .filter(|(_, cells)| cells.len() as u64 == spec.cells())
            .ok_or(LearnError::State)?;
        let rows = |count: &i64| u64::try_from(*count).unwrap_or(0);
        let mut cells = OrderedCounts(cells);
        let (mut numbers, mut categories) = (Vec::new(), Vec::new());
        let mut ranges: Vec<SummedRange<'_>> = Vec::new();
        for column in &schema.columns {
            for part in column.kind.parts() {
                match part {
                    ColumnPart::Number { offset, scale_log2 } => {
                        let half = 2f64.powi(scale_log2.into());
                        let counts = cells.take(StatsSpec::buckets())?;
                        ranges.push(SummedRange {
                            name: &column.name,
                            offset,
                            half,
                            counts,
                            marked: None,
                            missing: 0,
                        });
                    }
                    ColumnPart::Levels(levels) => {
                        let counts = cells.take(levels.len() as u64 + 1)?;
                        let marks = levels.iter().map(String::as_str).eq([MISSING_LEVEL]);
                        if let Some(last) =
                            ranges.last_mut().filter(|last| marks && last.name == column.name)
                        {
                            last.marked = Some(counts.first().map_or(0, rows));
                            continue;
                        }
                        let names = with_other(&levels).into_iter();
                        let counts = names.zip(counts.iter().map(rows)).collect();
                        categories.push(CategoryStats { name: column.name.clone(), counts });
                    }
                }
            }
        }
        let classes = cells.take(schema.classes.len() as u64)?;
        let all: u64 = classes.iter().map(rows).sum();
        for range in &mut ranges {
            let in_buckets = range.counts.iter().map(rows).sum();
            range.missing = range.marked.unwrap_or_else(|| all.saturating_sub(in_buckets));
        }
        let counts = schema.classes.iter().cloned().zip(classes.iter().map(rows)).collect();
        categories.push(CategoryStats { name: schema.target.clone(), counts });

        // Sums of u and of products, and who has them.
        let (first, products) = sums.split_at(ranges.len());
        let unit = UNIT * UNIT / f64::from(1u32 << count_dropped_product_bits(spec.max_rows));
        let mut products = products.iter().map(|sum| *sum as f64 / unit);
        let mut spreads = vec![vec![0.0; ranges.len()]; ranges.len()];
        let means: Vec<f64> = first
            .iter()
            .zip(&ranges)
            .map(|(sum, range)| {
                *sum as f64 / UNIT / all.saturating_sub(range.missing).max(1) as f64
            })
            .collect();
        for (i, of_row) in spreads.iter_mut().enumerate() {
            for (j, spread) in of_row.iter_mut().enumerate().skip(i) {
                let present =
                    all.saturating_sub(ranges.get(i).map_or(0, |range| range.missing)).max(1);
                let (a, b) = (means.get(i).unwrap_or(&0.0), means.get(j).unwrap_or(&0.0));
                *spread = products.next().unwrap_or(0.0) / present as f64 - a * b;
            }
        }
        let variance = |i: usize| {
            spreads.get(i).and_then(|row| row.get(i)).map_or(0.0, |spread| spread.max(0.0))
        };
        for (i, range) in ranges.iter().enumerate() {
            let SummedRange { name, offset, half, counts, marked, missing } = range;
            let zero = SIDE_BUCKETS as usize;
            let histogram = counts.iter().enumerate().filter_map(|(place, count)| {
                // A marked one counts as the middle.
                let in_middle = marked.filter(|_| place == zero).unwrap_or(0);
                let rows = rows(count).saturating_sub(in_middle);
                (rows > 0).then(|| (offset + half * StatsSpec::middle(place), rows))
            });
            numbers.push(NumberStats {
                name: (*name).to_owned(),
                rows: all.saturating_sub(*missing),
                mean: offset + half * means.get(i).unwrap_or(&0.0),
                std: half * variance(i).sqrt(),
                histogram: histogram.collect(),
            });
        }
        let correlation = |i: usize, j: usize| {
            let whole = |i: usize| ranges.get(i).is_some_and(|range| range.missing == 0);
            let (i, j) = (i.min(j), i.max(j));
            let spread = spreads.get(i).and_then(|row| row.get(j)).copied()?;
            let both = (variance(i) * variance(j)).sqrt();
            (whole(i) && whole(j) && both > 0.0).then(|| (spread / both).clamp(-1.0, 1.0))
        };
        let columns = 0..ranges.len();
        let correlations =
            columns.clone().map(|i| columns.clone().map(|j| correlation(i, j)).collect()).collect();
        let groups = spec.by.iter().map(|names| group_stats(spec, names, &mut cells));
        let groups = groups.collect::<Result<_, _>>()?;
        Ok(Self { rows: all, numbers, correlations, categories, groups })
    }
}

fn group_stats(
    spec: &StatsSpec,
    names: &[String],
    cells: &mut OrderedCounts<'_>,
) -> Result<GroupStats, LearnError> {
    let values: Vec<Vec<String>> = names.iter().map(|name| values_of(spec, name)).collect();
    let size = values.iter().fold(1u64, |size, values| size.saturating_mul(values.len() as u64));
    let mut counts = Vec::new();
    for (place, count) in cells.take(size)?.iter().enumerate().filter(|(_, count)| **count > 0) {
        let mut rest = place;
        let mut combination: Vec<String> = values
            .iter()
            .rev()
            .map(|values| {
                let value = values.get(rest % values.len()).cloned().unwrap_or_default();
                rest /= values.len();
                value
            })
            .collect();
        combination.reverse();
        counts.push((combination, count.unsigned_abs()));
    }
    Ok(GroupStats { columns: names.to_vec(), counts })
}

/// The values of a category, as [`StatsSpec::width`] counts them.
fn values_of(spec: &StatsSpec, name: &str) -> Vec<String> {
    if name == spec.schema.target {
        return spec.schema.classes.clone();
    }
    spec.schema.category(name).map_or(Vec::new(), |(_, levels)| with_other(&levels))
}

#[cfg(test)]
mod tests {
    use quorate_protocols::workload::{Column, ColumnKind, Missing, Quantity, Schema};

    use super::*;
    use crate::rows::fit::Fitted;
    use crate::table::Table;
    use crate::words::OTHER;

    #[test]
    fn a_job_for_very_many_rows_drops_low_bits_once() {
        let rows = (0..40_000).map(|row| format!("{},{},no\n", row % 977, 7.3)).collect::<String>();
        let table = Table::parse(format!("a,b,t\n{rows}").as_bytes()).unwrap();
        let kind = ColumnKind::Numeric { offset: 300.0, scale_log2: 10 };
        let job = crate::sample_jobs::counts([("a", kind.clone()), ("b", kind)], "t", 1 << 20);
        let whole =
            StatsSpec { schema: job.schema().unwrap().clone(), by: Vec::new(), max_rows: 1 << 20 };
        let short = StatsSpec { max_rows: 200_000_000, ..whole.clone() };
        let data = Fitted::new(&table, &job, "p").unwrap().rows;
        let mut expected = sum_block(&whole, &data).unwrap();
        assert!(sums(&whole, &data).unwrap() == expected);
        let exact = Statistics::new(&whole, &expected).unwrap().numbers;
        expected[2..5].iter_mut().for_each(|product| *product >>= 12);
        assert!(sums(&short, &data).unwrap() == expected);
        let found = Statistics::new(&short, &expected).unwrap();
        assert!((found.numbers[0].std - exact[0].std).abs() < 1e-8);
        assert_eq!((found.numbers[1].std, found.correlations[0][1]), (0.0, None));
    }

    fn spec() -> StatsSpec {
        let column = |name: &str, kind| Column { name: name.into(), kind };
        let levels = vec!["DE".into(), "FR".into()];
        let (of, missing) = (Quantity::Number, Missing::Marked);
        let schema = Schema {
            columns: vec![
                column("amount", ColumnKind::Numeric { offset: 0.0, scale_log2: 14 }),
                column("country", ColumnKind::Category { levels }),
                column("age", ColumnKind::Measure { of, offset: 0.0, scale_log2: 7, missing }),
                column("fee", ColumnKind::Numeric { offset: 0.0, scale_log2: 9 }),
            ],
            target: "fraud".into(),
            classes: vec!["no".into(), "yes".into()],
        };
        let by = vec![vec!["country".to_owned(), "fraud".to_owned()], vec!["fraud".to_owned()]];
        StatsSpec { schema, by, max_rows: 1000 }
    }

    /// Amounts over five decades, of which the fee is a fixed share but for its sign.
    fn rows() -> Vec<(f64, &'static str, Option<u32>, &'static str)> {
        let amount = |row: u32| f64::from(row * row) / 8.0 + 0.125;
        let country = |row: u32| ["DE", "FR", "IT"][row as usize % 3];
        let age = |row: u32| (!row.is_multiple_of(10)).then_some(20 + row % 50);
        let fraud = |row: u32| if row.is_multiple_of(7) { "yes" } else { "no" };
        (0..300).map(|row| (amount(row), country(row), age(row), fraud(row))).collect()
    }

    fn sums_of(rows: &[(f64, &str, Option<u32>, &str)]) -> Vec<i64> {
        let mut text = "amount,country,age,fee,fraud\n".to_owned();
        for (amount, country, age, fraud) in rows {
            let age = age.map_or(String::new(), |age| age.to_string());
            text += &format!("{amount},{country},{age},{},{fraud}\n", -amount / 64.0);
        }
        let table = Table::parse(text.as_bytes()).unwrap();
        let data = Dataset::new(&table, &spec().schema, &(0..table.rows()).collect::<Vec<_>>());
        sums(&spec(), &data.unwrap()).unwrap()
    }

    #[test]
    fn the_sum_of_all_parties_tells_what_plain_arithmetic_does() {
        let (rows, spec) = (rows(), spec());
        let (one, two) = (sums_of(&rows[..70]), sums_of(&rows[70..]));
        let sum: Vec<i64> = one.iter().zip(&two).map(|(a, b)| a + b).collect();
        assert_eq!(sum, sums_of(&rows));
        let found = Statistics::new(&spec, &sum).unwrap();
        assert_eq!(found.rows, 300);

        let amounts: Vec<f64> = rows.iter().map(|row| row.0).collect();
        let mean = amounts.iter().sum::<f64>() / 300.0;
        let variance = amounts.iter().map(|x| (x - mean) * (x - mean)).sum::<f64>() / 300.0;
        let amount = &found.numbers[0];
        assert!((amount.mean / mean - 1.0).abs() < 1e-4, "{} {mean}", amount.mean);
        assert!((amount.std / variance.sqrt() - 1.0).abs() < 1e-4);
        // They grow with the row.
        for (share, place) in
            [(0.0, 0), (0.05, 14), (0.25, 74), (0.5, 149), (0.99, 296), (1.0, 299)]
        {
            let got = amount.quantile(share).unwrap();
            assert!((got / amounts[place] - 1.0).abs() < 0.0101, "{share}: {got}");
        }
        // Rows without an age are known to have none.
        let ages: Vec<f64> = rows.iter().filter_map(|row| row.2.map(f64::from)).collect();
        let age = &found.numbers[1];
        assert_eq!((age.name.as_str(), age.rows), ("age", ages.len() as u64));
        let mean = ages.iter().sum::<f64>() / ages.len() as f64;
        assert!((age.mean - mean).abs() < 1e-3);
        assert_eq!(age.histogram.iter().map(|(_, rows)| rows).sum::<u64>(), age.rows);

        let fee = found.correlations[0][2].unwrap();
        assert!((fee + 1.0).abs() < 1e-4, "{fee}");
        assert_eq!((found.correlations[0][1], found.correlations[2][0]), (None, Some(fee)));

        let count = |country: &str, fraud: &str| {
            rows.iter().filter(|row| row.1 == country && row.3 == fraud).count() as u64
        };
        let of = |country: &str, fraud: &str| vec![country.to_owned(), fraud.to_owned()];
        assert_eq!(found.groups[0].counts.len(), 6);
        assert!(found.groups[0].counts.contains(&(of("FR", "yes"), count("FR", "yes"))));
        assert!(found.groups[0].counts.contains(&(of(OTHER, "no"), count("IT", "no"))));
        assert_eq!(found.categories.len(), 2);
        assert_eq!(found.categories[0].counts[2], (OTHER.to_owned(), 100));
        assert_eq!(found.categories[1].counts, [("no".to_owned(), 257), ("yes".to_owned(), 43)]);
    }

    /// A number is missing that the schema does not mark: the row counts, and the figures are those of the others.
    #[test]
    fn a_gap_changes_no_figure_of_its_column() {
        let of = |text: &str| {
            let table = Table::parse(text.as_bytes()).unwrap();
            let job = Workload::Stats(spec());
            let rows = Fitted::new(&table, &job, "p").unwrap().rows;
            Statistics::new(&spec(), &sums(&spec(), &rows).unwrap()).unwrap()
        };
        let whole = "amount,country,age,fee,fraud\n9000,DE,20,1,no\n7000,FR,30,2,yes\n";
        let (without, with) = (of(whole), of(&format!("{whole},DE,40,3,yes\n")));
        assert_eq!((with.rows, with.numbers[0].rows, with.numbers[1].rows), (3, 2, 3));
        assert_eq!(with.numbers[0], without.numbers[0]);
        assert_eq!(with.correlations[0], [None, None, None]);
    }

    #[test]
    fn every_value_is_within_a_hundredth_of_its_bucket() {
        let mut u = 1.0;
        while u > 2e-6 {
            for u in [u, -u] {
                let got = StatsSpec::middle(StatsSpec::bucket(u));
                assert!((got / u - 1.0).abs() < 0.010_001, "{u} {got}");
            }
            u *= 0.9973;
        }
        for place in [1, 300, 693, 694, 695, 900, 1388] {
            let start = StatsSpec::edge(place);
            assert_eq!(StatsSpec::bucket(start + start.abs() * 1e-9), place, "{start}");
            assert_eq!(StatsSpec::bucket(start - start.abs() * 1e-9), place - 1, "{start}");
        }
        assert_eq!(StatsSpec::middle(StatsSpec::bucket(0.0)), 0.0);
        assert_eq!(
            (StatsSpec::bucket(-1.0), StatsSpec::bucket(1.0) as u64 + 1),
            (0, StatsSpec::buckets())
        );
    }
}
