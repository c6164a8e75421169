//! Judges whether a whole column identifies people or accounts.
//!
//! The form of the texts decides where it can. Customers' numbers have none of their own, so whole numbers are judged by how
//! they are spread: numbers of customers have one length, lie far apart and repeat, or fill a range evenly. Amounts differ in
//! length or are round, counts lie close together, and codes of postcodes and trades are short. The name of the column
//! lowers or raises what the values have to show.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::names::{Meaning, meaning};
use super::{IdentifierKind, names, people, text};
use crate::table::{Cell, Table, one_line};

/// Rows of which texts are read.
const SAMPLE: usize = 4096;

/// Fewest different values in a column that holds the numbers of many customers, where its name does not say so.
pub(super) const MANY: usize = 50;

/// Returns what the values of a column identify somebody by, if they do.
pub(crate) fn identified_by(table: &Table, position: usize) -> Option<IdentifierKind> {
    let meaning = table.header().get(position).map_or(Meaning::Unknown, |name| meaning(name));
    let texts = DistinctTexts::of(table, position);
    let is_number = {
        let shown = table.evidence(position);
        shown.numbers > 0 && shown.others * 20 <= shown.numbers
    };
    if let Some(found) = texts.most(meaning, is_number) {
        return Some(found);
    }
    match WholeNumbers::of(table, position, sample_step(table)) {
        Some(sample) if sample.are_counts() => None,
        // Most columns are done here: all rows are read only where there may be something to find.
        Some(sample) if sample.digits.0 < least_digits(meaning) => None,
        Some(_) => WholeNumbers::of(table, position, 1)?.identify(meaning),
        // Amounts with signs and marks of thousands.
        None if is_number => None,
        None => texts.identify(meaning),
    }
}

/// Returns whether a name such as `merchant_id` says that a column's numbers stand for groups, and have no order.
pub(crate) fn names_groups(name: &str) -> bool {
    let is_key = ["_id", " id", "Id", "ID"].iter().any(|end| name.ends_with(end));
    is_key && meaning(name) == Meaning::Ordinary
}

/// Returns whether a column identifies somebody or its rows, by its name and the `size` of its largest frequent numbers. Without
/// a size, no value is frequent.
pub(crate) fn names_identifiers(name: &str, size: Option<f64>) -> bool {
    let is_key = ["_id", " id", "Id", "ID"].iter().any(|end| name.ends_with(end));
    let least_size = match meaning(name) {
        Meaning::Quantity | Meaning::Ordinary | Meaning::Unknown => return false,
        Meaning::CustomerNumber => 64.0,
        Meaning::Number if is_key => 64.0,
        Meaning::Number | Meaning::NationalId => 1e4,
        Meaning::Phone => 1e6,
        Meaning::Card => 1e7,
        // Numbers under such a name tend to be amounts or counts.
        Meaning::Customer
        | Meaning::Email
        | Meaning::PersonName
        | Meaning::Name
        | Meaning::PostalAddress => f64::INFINITY,
    };
    size.is_none_or(|size| size >= least_size)
}

/// The distance between the rows of a [`SAMPLE`].
fn sample_step(table: &Table) -> usize {
    table.rows().div_ceil(SAMPLE).max(1)
}

/// Fewest digits of whole numbers that identify somebody, in a column of this name.
const fn least_digits(meaning: Meaning) -> usize {
    match meaning {
        Meaning::CustomerNumber | Meaning::Customer => 1,
        Meaning::Number | Meaning::NationalId => 5,
        Meaning::PostalAddress | Meaning::Unknown => 6,
        Meaning::Phone => 7,
        Meaning::Card => 8,
        // Only the number of a card has a form of its own.
        Meaning::Quantity
        | Meaning::Ordinary
        | Meaning::Email
        | Meaning::PersonName
        | Meaning::Name => 13,
    }
}

/// The warning about a column that is left out because of what it [holds](identified_by), with the way to keep it.
pub(crate) fn reason(found: IdentifierKind, table: &Table, position: usize) -> String {
    let name = table.header().get(position).map_or("", String::as_str);
    let texts = DistinctTexts::of(table, position);
    let way = if texts.share(|text| text::sure(text).is_some()) > 0.5 {
        "A schema must not list such values. To use the column, replace each value by a group that many customers share".to_owned()
    } else {
        let is_bare = name.chars().all(|c| c.is_alphanumeric() || matches!(c, '_' | '-' | '.'));
        let name = if is_bare { name.to_owned() } else { format!("{:?}", one_line(name)) };
        format!(
            "If you are sure that they identify nobody, keep the column: --keep {name}, or in Python keep=[\"...\"]"
        )
    };
    format!("its values look like {}. {way}", found.plural())
}

/// Removes the levels of a category that look like identifiers, and returns how many of each kind there were. Of a column
/// that its owner `keeps` only those are removed that surely are some.
pub(crate) fn without_identifiers(
    name: &str,
    levels: &mut Vec<(String, usize)>,
    keeps: bool,
) -> BTreeMap<IdentifierKind, usize> {
    let is_ordinary = meaning(name) == Meaning::Ordinary;
    let digits = |text: &str| text.bytes().filter(u8::is_ascii_digit).count();
    // A number stands out among words.
    let coded = levels.iter().filter(|(text, _)| digits(text) > 5).count();
    let are_words = coded * 3 <= levels.len();
    let is_odd = |text: &str| are_words && is_lone_number(text);
    let found = |level: &str| {
        let plain = text::plain(level);
        if keeps {
            return text::sure(&plain);
        }
        let is_article = is_ordinary && text::is_article(&plain);
        let code = || is_odd(&plain).then_some(IdentifierKind::Number);
        let is_number =
            |found: &IdentifierKind| matches!(found, IdentifierKind::Number | IdentifierKind::Card);
        text::like(&plain).filter(|found| !is_article || !is_number(found)).or_else(code)
    };
    let mut removed = BTreeMap::new();
    levels.retain(|(text, _)| {
        let found = found(text);
        found.into_iter().for_each(|found| *removed.entry(found).or_insert(0) += 1);
        found.is_none()
    });
    removed
}

/// The different texts of some rows, in their [plain](text::plain) spelling.
struct DistinctTexts {
    texts: Vec<String>,
    /// Rows with a text, and with a number.
    rows: (usize, usize),
}

impl DistinctTexts {
    fn of(table: &Table, position: usize) -> Self {
        let (mut texts, mut rows) = (BTreeSet::new(), (0, 0));
        for row in (0..table.rows()).step_by(sample_step(table)) {
            match table.cell(row, position) {
                cell if cell.is_missing() => {}
                Cell::Text(text) => {
                    rows.0 += 1;
                    texts.insert(text::plain(text));
                }
                _ => rows.1 += 1,
            }
        }
        Self { texts: texts.into_iter().collect(), rows }
    }

    /// Whether the texts are few exceptions in a column of numbers.
    const fn are_exceptions(&self) -> bool {
        self.rows.0 * 4 < self.rows.1
    }

    /// The share of the different texts for which something holds; 0 where they are exceptions.
    fn share(&self, holds: impl Fn(&str) -> bool) -> f64 {
        if self.are_exceptions() {
            return 0.0;
        }
        let count = self.texts.iter().filter(|text| holds(text)).count();
        count as f64 / self.texts.len().max(1) as f64
    }

    /// What at least half of the texts look like by themselves.
    fn most(&self, meaning: Meaning, is_number: bool) -> Option<IdentifierKind> {
        // Long numbers may also be amounts and codes of articles.
        let is_open = is_number || matches!(meaning, Meaning::Ordinary | Meaning::Quantity);
        let counts = |found: IdentifierKind| found != IdentifierKind::Number || !is_open;
        let mut kinds: HashMap<IdentifierKind, usize> = HashMap::new();
        if self.are_exceptions() {
            return None;
        }
        for found in
            self.texts.iter().filter_map(|text| text::like(text)).filter(|found| counts(*found))
        {
            *kinds.entry(found).or_insert(0) += 1;
        }
        let all: usize = kinds.values().sum();
        let most = kinds.into_iter().max_by_key(|(found, count)| (*count, *found));
        most.filter(|_| all * 2 >= self.texts.len()).map(|(found, _)| found)
    }

    /// What the texts identify somebody by, though none does so by its form.
    fn identify(&self, meaning: Meaning) -> Option<IdentifierKind> {
        let distinct = self.texts.len();
        let has_digits = |least: usize| {
            self.share(|text| text.bytes().filter(u8::is_ascii_digit).count() >= least) >= 0.5
        };
        let is_coded = |least: usize| self.share(|text| is_code(text, least)) >= 0.8;
        let people = self.share(people::is_name);
        let of_words = self.share(|text| people::words_of_name(text).is_some());
        let several_words = of_words >= 0.5;
        let is_list_of_names = distinct >= 20
            && (people >= 0.1 && of_words >= 0.9 || self.share(people::is_single_name) >= 0.3);
        let has_people =
            |least: f64| distinct > 2 && people >= least || is_list_of_names || self.joins_names();
        let found = |holds: bool, what: IdentifierKind| holds.then_some(what);
        // Such as `2 to 3 years` in a column `address_change`.
        let is_amount = |text: &str| {
            text.contains(|c: char| c.is_ascii_digit()) && names::meaning(text) == Meaning::Quantity
        };
        match meaning {
            Meaning::Quantity | Meaning::Ordinary => None,
            _ if distinct <= 20 && self.share(is_amount) >= 0.5 => None,
            Meaning::CustomerNumber => {
                found(distinct > 20 || distinct > 2 && has_digits(1), IdentifierKind::Number)
            }
            Meaning::Customer | Meaning::Card => {
                let person = has_people(0.1)
                    || distinct > 10 && several_words
                    || distinct > MANY && !has_digits(1);
                found(person, IdentifierKind::Person)
                    .or_else(|| found(distinct > 2 && has_digits(4), IdentifierKind::Number))
            }
            Meaning::Number => found(distinct >= 20 && has_digits(4), IdentifierKind::Number),
            Meaning::NationalId => {
                found(distinct > MANY || distinct > 2 && has_digits(4), IdentifierKind::NationalId)
            }
            Meaning::Phone => found(has_digits(6), IdentifierKind::Phone),
            Meaning::Email => found(distinct > 20, IdentifierKind::Email),
            Meaning::PersonName => found(distinct > 2 && !has_digits(1), IdentifierKind::Person),
            Meaning::Name => found(
                has_people(0.1) || distinct > 10 && several_words || distinct > MANY,
                IdentifierKind::Person,
            ),
            Meaning::PostalAddress => {
                found(distinct > 20 || distinct > 2 && has_digits(1), IdentifierKind::PostalAddress)
            }
            Meaning::Unknown => found(has_people(0.3), IdentifierKind::Person).or_else(|| {
                let many = distinct >= 20 && is_coded(6) || distinct >= 2 * MANY && is_coded(4);
                found(many, IdentifierKind::Number)
            }),
        }
    }

    /// Whether the texts are built as the names of people are: of a first and a last name, of which either all differ or many
    /// of both recur in other pairs.
    fn joins_names(&self) -> bool {
        let is_capital = |text: &&String| {
            text.split([' ', '-']).all(|word| word.starts_with(char::is_uppercase))
        };
        let names = self.texts.iter().filter(is_capital);
        let pairs = names.filter_map(|text| people::words_of_name(text));
        let pairs: Vec<(String, String)> = pairs
            .filter_map(|words| Some((words.first()?.clone(), words.last()?.clone())))
            .collect();
        let first: BTreeSet<&String> = pairs.iter().map(|(first, _)| first).collect();
        let last: BTreeSet<&String> = pairs.iter().map(|(_, last)| last).collect();
        let recur =
            |words: &BTreeSet<&String>| words.len() >= 10 && words.len() * 4 <= pairs.len() * 3;
        let differ = |words: &BTreeSet<&String>| words.len() * 4 >= pairs.len() * 3;
        let share = |least: usize| pairs.len() * 100 >= self.texts.len() * least;
        pairs.len() >= MANY && share(80) && recur(&first) && recur(&last)
            || pairs.len() >= 20 && share(90) && differ(&first) && differ(&last)
    }
}

/// Whether a text is one word with a long number that is neither an amount nor a range of amounts.
fn is_lone_number(text: &str) -> bool {
    let mut runs = text.split(|c: char| !c.is_ascii_digit()).filter(|run| !run.is_empty());
    let number = runs.next().filter(|run| run.len() > 6 && !run.ends_with("000"));
    number.is_some() && runs.next().is_none() && is_code(text, 7) && !text.contains(' ')
}

/// Whether a text is a code with at least so many digits that may be a customer's.
fn is_code(text: &str, digits: usize) -> bool {
    let runs: Vec<&str> =
        text.split(|c: char| !c.is_ascii_digit()).filter(|run| !run.is_empty()).collect();
    let is_year = |run: &str| run.len() == 4 && (run.starts_with("19") || run.starts_with("20"));
    let is_period = runs.len() < 3
        && runs.iter().any(|run| is_year(run))
        && runs.iter().all(|run| is_year(run) || run.len() < 3);
    let is_known =
        |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '/' | '.' | ' ' | '#');
    let all: usize = runs.iter().map(|run| run.len()).sum();
    let letters = text.bytes().filter(u8::is_ascii_alphabetic).count();
    all >= digits && letters <= 8.max(all) && text.chars().all(is_known) && !is_period && !text::is_security(text)
        // Postcodes of the Netherlands.
        && !["9999 AA", "9999AA"].iter().any(|form| text::has_form(text, form))
}

/// The whole numbers of a column in ascending order, codes with zeros in front among them.
struct WholeNumbers {
    values: Vec<u64>,
    /// The different ones.
    distinct: Vec<u64>,
    /// The number of digits that most have, and the share of rows that have it.
    digits: (usize, f64),
}

impl WholeNumbers {
    /// Reads one row in `step`. `None` if a column holds anything else, but for texts that are exceptions.
    fn of(table: &Table, position: usize, step: usize) -> Option<Self> {
        let (mut values, mut lengths) = (Vec::new(), [0usize; 20]);
        let (mut fractions, mut texts) = (0, 0);
        for row in (0..table.rows()).step_by(step) {
            let found = match table.cell(row, position) {
                cell if cell.is_missing() => continue,
                #[expect(
                    clippy::cast_possible_truncation,
                    clippy::cast_sign_loss,
                    reason = "whole, and within the bounds"
                )]
                Cell::Number(value) if value.fract() == 0.0 && (0.0..1e19).contains(&value) => {
                    let value = value as u64;
                    Some((value, value.checked_ilog10().map_or(1, |log| log as usize + 1)))
                }
                Cell::Text(text) => text::grouped_digits(&text::plain(text))
                    .and_then(|digits| Some((digits.parse().ok()?, digits.len()))),
                _ => None,
            };
            match found {
                Some((value, length)) => {
                    values.push(value);
                    lengths.get_mut(length).into_iter().for_each(|count| *count += 1);
                }
                None if matches!(table.cell(row, position), Cell::Text(_)) => texts += 1,
                None => fractions += 1,
            }
            // Most columns of amounts end here.
            if fractions > 100 && fractions * 20 > values.len() {
                return None;
            }
        }
        if values.is_empty() || fractions * 20 > values.len() || texts * 4 > values.len() {
            return None;
        }
        let most = lengths.iter().copied().enumerate().max_by_key(|(_, count)| *count)?;
        let digits = (most.0, most.1 as f64 / values.len() as f64);
        values.sort_unstable();
        let mut distinct = values.clone();
        distinct.dedup();
        Some(Self { values, distinct, digits })
    }

    fn identify(&self, meaning: Meaning) -> Option<IdentifierKind> {
        let (count, (digits, alike)) = (self.distinct.len(), self.digits);
        let found = |holds: bool, what: IdentifierKind| holds.then_some(what);
        // Floats have no room for the last digits of longer numbers.
        let exact = self.distinct.partition_point(|value| *value < 1 << 53);
        let exact = self.distinct.get(..exact).unwrap_or_default();
        // One random number in ten has the check digit of a card.
        let is_card =
            |value: &&u64| **value >= 100_000_000_000 && text::has_check_digit(&value.to_string());
        let cards = exact.iter().filter(is_card).count();
        if cards > 5 && cards * 10 >= exact.len() * 9 {
            return Some(IdentifierKind::Card);
        }
        // Most counts are below that.
        let is_numbering = count > 20 || digits > 3;
        match meaning {
            Meaning::Quantity
            | Meaning::Ordinary
            | Meaning::Email
            | Meaning::PersonName
            | Meaning::Name => None,
            Meaning::CustomerNumber => found(count > 2 && is_numbering, IdentifierKind::Number),
            Meaning::NationalId => found(count > 2 && digits > 4, IdentifierKind::NationalId),
            Meaning::Phone => found(count > 2 && digits > 6, IdentifierKind::Phone),
            Meaning::Customer => found(count > MANY && !self.is_round(), IdentifierKind::Number),
            Meaning::Card => found(count > 2 && digits > 7, IdentifierKind::Card),
            Meaning::Number => {
                let many = count > MANY && digits > 4 && alike > 0.8;
                found(many && !self.is_round() && !self.is_time(), IdentifierKind::Number)
            }
            Meaning::PostalAddress | Meaning::Unknown => {
                found(self.is_spread_as_numbers(), IdentifierKind::Number)
            }
        }
    }

    /// Whether the values lie as counts do: from 0 or 1 on, and most rows among the smallest of them.
    fn are_counts(&self) -> bool {
        let median = self.values[self.values.len() / 2];
        let smaller = self.distinct.partition_point(|value| *value < median);
        self.values[0] <= 1 && self.digits.0 <= 2 && 4 * smaller < self.distinct.len()
    }

    /// Whether the values lie as the numbers of customers do.
    fn is_spread_as_numbers(&self) -> bool {
        let (digits, alike) = self.digits;
        let count = self.distinct.len();
        // Amounts of so many digits differ in their length.
        let (few, least) = if digits > 10 { (10, 0.8) } else { (MANY, 0.9) };
        let is_other = || self.is_round() || self.is_time() || self.are_articles();
        if count < few || digits < 6 || alike < least || is_other() {
            return false;
        }
        let at = |share: usize| self.distinct.get((count - 1) * share / 100).copied().unwrap_or(0);
        let (low, reach) = (at(1), (at(99) - at(1)).max(1));
        let is_sparse = count as u64 <= reach / 5;
        // A row of numbers that were given out one after the other, far from 0.
        let is_series = reach <= low / 4 && self.is_even(low, reach);
        // Drawn at random from all numbers of one length.
        let first =
            10u64.saturating_pow(u32::try_from(digits).unwrap_or(u32::MAX).saturating_sub(1));
        let is_drawn = digits > 6 && alike > 0.98 && self.is_even(first, first.saturating_mul(9));
        self.repeats() && is_sparse || is_series || is_drawn || digits > 10
    }

    /// Whether the different values fill a range evenly, by the test of Kolmogorov and Smirnov.
    fn is_even(&self, low: u64, reach: u64) -> bool {
        let count = self.distinct.len() as f64;
        let place = |value: u64| (value.saturating_sub(low) as f64 / reach as f64).min(1.0);
        let off = |(at, value): (usize, &u64)| (place(*value) - (at as f64 + 0.5) / count).abs();
        let most = self.distinct.iter().enumerate().map(off).fold(0.0, f64::max);
        most < 0.05 + 1.4 / count.sqrt()
    }

    /// Whether the last digits are those of amounts: many end alike, in 0, 5 or 99.
    fn is_round(&self) -> bool {
        let mut ends = [0usize; 10];
        for value in &self.distinct {
            ends.get_mut((value % 10) as usize).into_iter().for_each(|count| *count += 1);
        }
        let most = ends.iter().copied().max().unwrap_or(0);
        let margin = 0.2 + 1.5 / (self.distinct.len() as f64).sqrt();
        most as f64 > margin * self.distinct.len() as f64
    }

    /// Whether the values are moments from 2001 to 2033, in seconds or milliseconds since 1970, or months such as 202405.
    fn is_time(&self) -> bool {
        let all = |holds: fn(u64) -> bool| {
            let count = self.distinct.iter().filter(|value| holds(**value)).count();
            count * 100 >= self.distinct.len() * 99
        };
        let is_moment = |value| (1_000_000_000..2_000_000_000).contains(&value);
        let is_month =
            |value| (1900..2100).contains(&(value / 100)) && (1..=12).contains(&(value % 100));
        // Few moments come twice.
        !self.repeats()
            && (all(is_moment)
                || all(|value| (1_000_000_000_000..2_000_000_000_000).contains(&value)))
            || all(is_month)
    }

    /// Whether the values are numbers of articles.
    fn are_articles(&self) -> bool {
        let articles = self.distinct.iter().filter(|value| text::is_article(&value.to_string()));
        articles.count() * 10 >= self.distinct.len() * 9
    }

    /// Whether most values stand in several rows.
    fn repeats(&self) -> bool {
        self.values.len() * 2 >= self.distinct.len() * 3
    }
}
