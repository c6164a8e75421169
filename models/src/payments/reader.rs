//! Reads payments and accounts from tables.

use std::collections::{BTreeMap, BTreeSet};

use quorate_protocols::pv4fad::messages::{MAX_ACCOUNT_BYTES, MAX_NAME_BYTES};
use quorate_protocols::wire::Name;

use super::civil::{DAY_SECONDS, format_date};
use super::exchange::{Rates, StatedAmounts, is_other_currency};
use super::file::{NewPayment, PaymentFile, Purpose, Stated};
use super::model::TRAINING_DAYS;
use super::money::{Amount, Currency};
use super::record::{ACCOUNT_COLUMNS, AccountRow, HISTORY_COLUMN, NETWORK_COLUMNS, Payment};
use super::{PaymentsError, bank_name};
use crate::learn::LearnError;
use crate::table::keys::{MergedKeys, identify_account, undo_float};
use crate::table::{
    Cell, ColumnNumbers, Dates, LevelIndex, OwnColumns, ReadOptions, Reading, Stamp, Table,
    TableOrigin, code_key, name_key, number,
};

/// The columns that a table may lack or leave empty. Only a training needs labels.
const OPTIONAL: [&str; 5] =
    ["message_id", "instructed_currency", "instructed_amount", HISTORY_COLUMN, "address"];

/// Each row of a table, or why it is unfit, and what the table's owner should know.
pub(super) struct ParsedRows<T> {
    pub rows: Vec<Result<T, LearnError>>,
    notes: Vec<String>,
}

impl<T> ParsedRows<T> {
    /// Returns the fit rows and the notes, or the first fault if no row is fit.
    fn keep_fit(mut self) -> Result<(Vec<T>, Vec<String>), PaymentsError> {
        let (all, mut fit, mut first) = (self.rows.len(), Vec::new(), None);
        for row in self.rows {
            match row {
                Ok(row) => fit.push(row),
                Err(fault) => drop(first.get_or_insert(fault)),
            }
        }
        match first {
            Some(first) if fit.is_empty() => return Err(first.into()),
            Some(first) => {
                let unfit = all - fit.len();
                self.notes.push(format!("{unfit} of {all} rows are left out. The first: {first}"));
            }
            None => {}
        }
        Ok((fit, self.notes))
    }
}

/// A table of payments or accounts, and how its owner has said to read it.
#[derive(Clone, Copy)]
pub struct PaymentsSource<'a> {
    pub origin: &'a TableOrigin,
    pub options: &'a ReadOptions,
    /// The names, texts and units of the owner's schema file.
    pub mapping: &'a OwnColumns,
}

impl PaymentsSource<'_> {
    /// Returns the payments between these `banks` that can be read, and notes for the network.
    ///
    /// # Errors
    /// When the table cannot be read, lacks a column, or has no such payment.
    pub fn read_fit_payments(
        self,
        banks: &[Name],
    ) -> Result<(Vec<Payment>, Vec<String>), PaymentsError> {
        self.leniently(&NETWORK_COLUMNS, |source| parse_payments(source, Some(banks)))?.keep_fit()
    }

    /// Returns the accounts that can be read, and notes for the bank.
    ///
    /// # Errors
    /// As [`PaymentsSource::read_fit_payments`].
    pub fn read_fit_accounts(self) -> Result<(Vec<AccountRow>, Vec<String>), PaymentsError> {
        let parsed = self.leniently(&ACCOUNT_COLUMNS, parse_accounts)?;
        let all = parsed.rows.len();
        let (rows, mut notes) = parsed.keep_fit()?;
        if let Some(note) = notes.last_mut().filter(|_| rows.len() < all) {
            note.push_str(". Until then such an account is unknown, which is only a soft flag");
        }
        let merged =
            MergedKeys::find(rows.iter().map(|row| (identify_account(&row.account), &row.account)));
        notes.extend(merged.warn(
            "account",
            "A payment that spells it as one of them gets that row's flag, and any other the worst",
        ));
        Ok((rows, notes))
    }

    /// Returns the banks that the network's table names, in small letters.
    ///
    /// # Errors
    /// When the table cannot be read, or lacks a column.
    pub fn list_banks(self) -> Result<BTreeSet<String>, PaymentsError> {
        let columns = &NETWORK_COLUMNS[2..4];
        let rows = self.leniently(columns, |source| NamedColumns::read(source, columns))?;
        let banks = (0..rows.table.rows()).flat_map(|row| [0, 1].map(|side| rows.text(row, side)));
        Ok(banks.map(str::to_lowercase).collect())
    }

    /// Returns every row of the network's table, and notes for the network. Only if the job `trains`
    /// does the table need labels, and then the labelled payments train.
    ///
    /// # Errors
    /// When the table cannot be read, lacks a column, or has no payment for the job's purpose.
    pub fn read_file(
        self,
        banks: &[Name],
        trains: bool,
    ) -> Result<(PaymentFile, Vec<String>), PaymentsError> {
        let columns = &NETWORK_COLUMNS[..if trains { 13 } else { 12 }];
        let optional: &[&str] = if trains { &[] } else { &["label"] };
        let rows = self.leniently(columns, |source| {
            NamedColumns::read_network(source, optional)?.require_filled(source, optional)
        })?;
        let ReadPayments { file, mut notes, faults } = rows.list_payments(banks, trains)?;
        notes.extend(rows.describe_repeats());
        let (count, all) = (faults.len(), rows.table.rows());
        match faults.into_iter().next() {
            Some(first) if count == all => return Err(first.into()),
            Some(first) => {
                notes.push(format!("{count} of {all} rows are unfit. The first: {first}"))
            }
            None => {}
        }
        let cases = file.training.iter().filter(|payment| payment.anomalous).count();
        if trains && (cases == 0 || cases == file.training.len()) {
            let (origin, labelled) = (self.origin, file.training.len());
            return Err(LearnError::Data(format!(
                "{origin}: {cases} of the {labelled} readable payments with a label are anomalous, but a \
                 training needs both labels; correct the column label"
            ))
            .into());
        }
        Ok((file, notes))
    }

    /// As [`PaymentsSource::read_file`], for a few payments to score. Even if all are unfit, each gets its line.
    ///
    /// # Errors
    /// When the table cannot be read, or lacks a column.
    pub fn read_request(self, banks: &[Name]) -> Result<(PaymentFile, Vec<String>), PaymentsError> {
        let rows = self.leniently(&NETWORK_COLUMNS[..12], |source| {
            NamedColumns::read_network(source, &["label"])
        })?;
        let ReadPayments { file, notes, .. } = rows.list_payments(banks, false)?;
        Ok((file, notes))
    }

    /// Parses the table, without its broken lines if it has any.
    fn leniently<T>(
        self,
        columns: &[&str],
        parse: impl Fn(PaymentsSource<'_>) -> Result<T, PaymentsError>,
    ) -> Result<T, PaymentsError> {
        parse(self).or_else(|refused| {
            let required = columns.iter().filter(|name| !OPTIONAL.contains(name));
            let names = required.map(|name| self.mapping.name_in_table(name));
            let options = &self.options.clone().expecting(Reading::ByRow, names);
            parse(PaymentsSource { options, ..self }).map_err(|_| refused)
        })
    }
}

/// A table with the columns of its kind, in any order and beside others.
struct NamedColumns {
    table: Table,
    names: Vec<&'static str>,
    places: Vec<usize>,
}

/// The rows of a network's table.
struct ReadPayments {
    file: PaymentFile,
    notes: Vec<String>,
    /// Why rows are unfit.
    faults: Vec<LearnError>,
}

impl NamedColumns {
    fn read_network(source: PaymentsSource<'_>, optional: &[&str]) -> Result<Self, PaymentsError> {
        Self::find(source, &[&NETWORK_COLUMNS[..], &[HISTORY_COLUMN]].concat(), optional)
    }

    /// Reads the `columns` of a table, which must have values unless they are [`OPTIONAL`].
    fn read(source: PaymentsSource<'_>, columns: &[&'static str]) -> Result<Self, PaymentsError> {
        Self::find(source, columns, &[])?.require_filled(source, &[])
    }

    /// Reads the `columns` of a table. It may lack those that are [`OPTIONAL`], and the `optional` ones.
    fn find(
        source: PaymentsSource<'_>,
        columns: &[&'static str],
        optional: &[&str],
    ) -> Result<Self, PaymentsError> {
        let PaymentsSource { origin, options, mapping } = source;
        let all = || columns.iter().copied();
        // Numbers of accounts and messages are no amounts, however they look.
        let texts = all().filter(|name| !name.ends_with("amount"));
        let texts = texts.flat_map(|name| [name, mapping.name_in_table(name)]).map(str::to_owned);
        let mut table =
            origin.read(&options.clone().using(all(), mapping).keeping(&Vec::from_iter(texts)))?;
        let mut needed = mapping.for_table(&table);
        let supplies = |column: &str| table.position(needed.name_in_table(column)).is_ok();
        let supplied = Vec::from_iter(all().filter(|column| supplies(column)));
        // A mistyped `rename` must not pass as a column that is left out.
        let is_needed = |name: &str| {
            let is_renamed = mapping.name_in_table(name) != name && name != "address";
            !optional.contains(&name) && (is_renamed || !OPTIONAL.contains(&name))
        };
        let missing = all().filter(|name| is_needed(name) && !supplied.contains(name));
        let missing = Vec::from_iter(missing.map(|name| mapping.name_in_table(name)));
        if !missing.is_empty() {
            let (path, found) = (origin.to_string(), table.header().join(", "));
            return Err(PaymentsError::Columns { path, found, expected: missing.join(", ") });
        }
        // One schema file can serve the network and the banks.
        let is_here = |column: &str| supplied.iter().any(|name| name_key(name) == name_key(column));
        needed.rename.retain(|_, column| is_here(column));
        needed.values.retain(|column, _| is_here(column));
        needed.units.retain(|column, _| is_here(column));
        table.adapt(&needed)?;
        let places = Vec::from_iter(all().map(|name| table.position(name).unwrap_or(usize::MAX)));
        Ok(Self { table, names: columns.to_vec(), places })
    }

    /// Fails if a column is empty that is neither [`OPTIONAL`] nor `optional`.
    fn require_filled(
        self,
        source: PaymentsSource<'_>,
        optional: &[&str],
    ) -> Result<Self, PaymentsError> {
        for (name, place) in self.names.iter().zip(&self.places).filter(|(name, _)| {
            !optional.contains(name) && !OPTIONAL.contains(name) && **name != "flag"
        }) {
            let shown = self.table.evidence(*place);
            if shown.numbers + shown.others == 0 {
                let why = format!("{}: column {name} is empty; fill it in", source.origin);
                return Err(LearnError::Data(why).into());
            }
        }
        Ok(self)
    }

    /// Returns every row of the network's table. If the job `trains`, the labelled payments train.
    fn list_payments(&self, banks: &[Name], trains: bool) -> Result<ReadPayments, PaymentsError> {
        let (parsed, notes) = self.parse_payments(Some(banks), trains)?;
        let lacks_instructed = self.place(11) == usize::MAX;
        let (mut file, mut faults) =
            (PaymentFile { lacks_instructed, ..PaymentFile::default() }, Vec::new());
        let unfit = |line, row, id, why| NewPayment {
            line,
            row,
            id,
            label: None,
            payment: Err(why),
            purpose: Purpose::Score,
            stated: None,
        };
        // Earlier forests take their rates from the whole file. Current ones convert again.
        let rates = Rates::learn(parsed.iter().flatten().filter_map(|own| own.stated.as_deref()));
        for (row, parsed) in parsed.into_iter().enumerate() {
            let line = Some(self.table.line(row));
            match parsed.map(|parsed| parsed.convert(&rates)) {
                Ok(ParsedPayment { payment, has_label: true, purpose: Purpose::Score, stated })
                    if trains =>
                {
                    file.training.push(payment);
                    file.stated.push(stated);
                }
                Ok(ParsedPayment { payment, has_label, purpose, stated }) => {
                    let label = has_label.then_some(payment.anomalous);
                    file.new.push(NewPayment {
                        line,
                        label,
                        purpose,
                        ..NewPayment::of(row, payment, stated)
                    });
                }
                Err(fault) => {
                    file.new.push(unfit(
                        line,
                        Some(row),
                        self.text(row, 0).to_owned(),
                        fault.to_string(),
                    ));
                    faults.push(fault);
                }
            }
        }
        for (line, why) in &self.table.unread {
            file.new.push(unfit(*line, None, String::new(), why.clone()));
        }
        file.new.sort_by_key(|new| new.line);
        Ok(ReadPayments { file: file.name_banks(), notes, faults })
    }

    /// Parses the network's table. With `banks`, payments of other banks are unfit.
    fn parse_payments(
        &self,
        banks: Option<&[Name]>,
        trains: bool,
    ) -> Result<(Vec<ParsedRow>, Vec<String>), PaymentsError> {
        let table = &self.table;
        let instructed = (self.place(11) != usize::MAX).then(|| table.numbers(self.place(11)));
        let columns = PaymentColumns {
            times: table.dates(self.place(1))?,
            settlement_dates: table.dates(self.place(7))?,
            settled: table.numbers(self.place(9))?,
            instructed: instructed.transpose()?,
            truths: LevelIndex::new(&["0", "1"].map(str::to_owned)),
            rows: self,
            banks,
            trains,
        };
        Ok(((0..table.rows()).map(|row| columns.payment(row)).collect(), table.notes().to_vec()))
    }

    /// Returns a note if payments repeat an id. They stay, because ids need not be unique across senders.
    fn describe_repeats(&self) -> Option<String> {
        let mut seen = BTreeSet::new();
        let is_repeat = |row: &usize| {
            let id = self.text(*row, 0);
            !id.is_empty() && !seen.insert(id)
        };
        let mut repeats = (0..self.table.rows()).filter(is_repeat);
        let first = self.wrong(repeats.next()?, 0, "is repeated; delete the row if it is a copy");
        Some(format!(
            "{} rows repeat an id, and count again. The first: {first}",
            1 + repeats.count()
        ))
    }

    fn place(&self, column: usize) -> usize {
        self.places.get(column).copied().unwrap_or(usize::MAX)
    }

    fn text(&self, row: usize, column: usize) -> &str {
        self.table.text(row, self.place(column))
    }

    /// An account's number in its one spelling, as long as its bank and the network take one.
    fn account(&self, row: usize, column: usize) -> Result<String, LearnError> {
        let text = self.text(row, column);
        if is_rounded(text) {
            let what = "is an account whose last digits a spreadsheet has dropped; export the column as text";
            return Err(self.wrong(row, column, what));
        }
        let key = undo_float(text).map_or_else(|| code_key(text), |_| text.trim().to_owned());
        if key.is_empty() || key.len() > MAX_ACCOUNT_BYTES {
            return Err(self.wrong(row, column, "is not an account of 1 to 128 bytes; correct it"));
        }
        Ok(key)
    }

    fn name(&self, row: usize, column: usize) -> Result<String, LearnError> {
        let name = self.text(row, column);
        if name.len() > MAX_NAME_BYTES {
            return Err(self.wrong(row, column, "is not a name of at most 512 bytes; shorten it"));
        }
        Ok(name.to_owned())
    }

    fn wrong(&self, row: usize, column: usize, what: &str) -> LearnError {
        self.table.at(row, self.place(column), what)
    }
}

/// Returns whether a number is written like `1.23457E+11`.
fn is_rounded(number: &str) -> bool {
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let parts = number
        .trim()
        .split_once(['E', 'e'])
        .and_then(|(head, tail)| Some((head, tail.strip_prefix('+')?)));
    parts.is_some_and(|(head, power)| is_digits(power) && head.split(['.', ',']).all(is_digits))
}

struct ParsedPayment {
    payment: Payment,
    has_label: bool,
    purpose: Purpose,
    stated: Stated,
}

impl ParsedPayment {
    fn convert(mut self, rates: &Rates) -> Self {
        self.stated.iter().for_each(|stated| rates.convert(&mut self.payment, stated));
        self
    }
}

/// A payment, or why its row is unfit.
type ParsedRow = Result<ParsedPayment, LearnError>;

/// The columns of the network's table that are no texts.
struct PaymentColumns<'a> {
    rows: &'a NamedColumns,
    times: Dates<'a>,
    settlement_dates: Dates<'a>,
    settled: ColumnNumbers<'a>,
    instructed: Option<ColumnNumbers<'a>>,
    truths: LevelIndex,
    banks: Option<&'a [Name]>,
    /// Whether an unreadable label makes its row unfit.
    trains: bool,
}

impl PaymentColumns<'_> {
    /// Returns the amount of a row with the currency in `column`, and both as stated. [`Rates::convert`] sets it if the currency is not built in.
    fn amount(
        &self,
        row: usize,
        column: usize,
        value: f64,
        cell: usize,
    ) -> Result<(Amount, (String, f64)), LearnError> {
        let (rows, code) = (self.rows, code_key(self.rows.text(row, column)));
        let amount = match Currency::parse(&code) {
            Some(currency) => Amount::of(value, currency),
            None if is_other_currency(&code) => {
                (value > 0.0).then(|| Amount::worth(0.0, Currency::Eur))
            }
            None => {
                return Err(rows.wrong(row, column, "is not a currency; write its three letters"));
            }
        };
        let what = "is not a positive amount with at most two decimals; correct it";
        Ok((amount.ok_or_else(|| rows.wrong(row, cell, what))?, (code, value)))
    }

    /// Returns the answer in a column of yes and no, or `Err` for any other text.
    fn truth(&self, row: usize, column: usize) -> Result<Option<bool>, ()> {
        match self.rows.table.cell(row, self.rows.place(column)) {
            cell if cell.is_missing() => Ok(None),
            Cell::Text(word) if word.eq_ignore_ascii_case("yes") => Ok(Some(true)),
            Cell::Text(word) if word.eq_ignore_ascii_case("no") => Ok(Some(false)),
            cell => self.truths.find(cell).map(|truth| Some(truth == 1)).ok_or(()),
        }
    }

    /// Returns a bank as the job calls it. A BIC may have or lack the three characters of a branch.
    fn bank(&self, row: usize, column: usize) -> Result<String, LearnError> {
        let text = self.rows.text(row, column);
        let Some(banks) = self.banks else { return Ok(text.to_owned()) };
        let is_member = |name: &str| bank_name(name).is_ok_and(|name| banks.contains(&name));
        if is_member(text) {
            return Ok(text.to_owned());
        }
        let parts = text.split_at_checked(text.len().saturating_sub(3));
        let head =
            parts.filter(|(head, branch)| head.len() == 8 || branch.eq_ignore_ascii_case("xxx"));
        let mut spellings =
            head.map(|(head, _)| head.to_owned()).into_iter().chain([format!("{text}XXX")]);
        spellings.find(|name| is_member(name)).ok_or_else(|| {
            self.rows.wrong(row, column, "is not a bank of the job; write the name of its party")
        })
    }

    fn payment(&self, row: usize) -> ParsedRow {
        let rows = self.rows;
        let date = |dates: Dates<'_>, column| {
            let stamp = dates.get(row)?;
            stamp.ok_or_else(|| rows.wrong(row, column, "is not a date; fill it in"))
        };
        let no_time =
            || rows.wrong(row, 1, "is not a time such as 2026-06-01T09:30:00Z; correct it");
        let too_old = |column| rows.wrong(row, column, "is before 1970; correct it");
        let Stamp { date: day, time } = date(self.times, 1)?;
        let time = day.and_time(time.ok_or_else(no_time)?).and_utc().timestamp();
        let settlement =
            date(self.settlement_dates, 7)?.date.and_time(chrono::NaiveTime::MIN).and_utc();
        let label = match self.truth(row, 12) {
            Err(()) if self.trains => return Err(rows.wrong(row, 12, BAD_LABEL)),
            label => label.unwrap_or_default(),
        };
        let is_history = self
            .truth(row, 13)
            .map_err(|()| rows.wrong(row, 13, "is neither 0 nor 1; correct it"))?;
        let settled = self.amount(row, 8, self.settled.must(row)?, 9)?;
        // Messages state an instructed amount only if it differs.
        let instructed =
            self.instructed.as_ref().map(|amounts| amounts.optional(row)).transpose()?;
        let currency = if rows.place(10) == usize::MAX { 8 } else { 10 };
        let instructed = instructed.flatten().map(|value| self.amount(row, currency, value, 11));
        let instructed = instructed.transpose()?.unwrap_or_else(|| settled.clone());
        let has_other = is_other_currency(&settled.1.0) || is_other_currency(&instructed.1.0);
        let payment = Payment {
            message_id: rows.text(row, 0).to_owned(),
            timestamp: u64::try_from(time).map_err(|_| too_old(1))?,
            sender_bank: self.bank(row, 2)?,
            receiver_bank: self.bank(row, 3)?,
            ordering_account: rows.account(row, 4)?,
            beneficiary_account: rows.account(row, 5)?,
            beneficiary_name: rows.name(row, 6)?,
            settlement_date: u64::try_from(settlement.timestamp()).map_err(|_| too_old(7))?
                / DAY_SECONDS,
            settled: settled.0,
            instructed: instructed.0,
            anomalous: label == Some(true),
        };
        let purpose = if is_history == Some(true) { Purpose::History } else { Purpose::Score };
        let stated = has_other.then(|| Box::new(StatedAmounts([settled.1, instructed.1])));
        Ok(ParsedPayment { payment, has_label: label.is_some(), purpose, stated })
    }
}

const BAD_LABEL: &str = "is not a label; write 0 or 1, or nothing if it is unknown";
const NO_LABEL: &str =
    "is not a label; write 0 or 1. Only payments after the training days need none";

/// Parses the table of a job that trains on its first days. With `banks`, payments of other banks are unfit.
pub(super) fn parse_payments(
    source: PaymentsSource<'_>,
    banks: Option<&[Name]>,
) -> Result<ParsedRows<Payment>, PaymentsError> {
    let rows = NamedColumns::read(source, &NETWORK_COLUMNS)?;
    let (all, mut notes) = rows.parse_payments(banks, true)?;
    let day = |payment: &Payment| payment.timestamp / DAY_SECONDS;
    let first = all.iter().flatten().filter(|own| own.has_label).map(|own| day(&own.payment)).min();
    let is_later =
        |own: &Payment| first.is_some_and(|first| day(own) >= first + u64::from(TRAINING_DAYS));
    let stated =
        || all.iter().flatten().filter_map(|own| Some((&own.payment, own.stated.as_deref()?)));
    let rates = Rates::learn(stated().filter(|own| !is_later(own.0)).map(|own| own.1));
    notes.extend(rates.warn_of_unknown(stated().map(|own| own.1)));
    let check = |(row, parsed): (usize, ParsedRow)| match parsed?.convert(&rates) {
        own if !own.has_label && !is_later(&own.payment) => Err(rows.wrong(row, 12, NO_LABEL)),
        own => Ok(own.payment),
    };
    let payments: Vec<_> = all.into_iter().enumerate().map(check).collect();
    notes.extend(describe_stray_start(&rows, &payments));
    Ok(ParsedRows { rows: payments, notes })
}

/// Returns a note if the training days begin with a minority of the payments, over a week before the others.
///
/// These payments stay, because other rows must not decide whether a row counts.
fn describe_stray_start(
    rows: &NamedColumns,
    payments: &[Result<Payment, LearnError>],
) -> Option<String> {
    // The first row and the number of payments of each day.
    let mut days: BTreeMap<u64, (usize, usize)> = BTreeMap::new();
    for (row, payment) in payments.iter().enumerate() {
        if let Ok(payment) = payment {
            days.entry(payment.timestamp / DAY_SECONDS).or_insert((row, 0)).1 += 1;
        }
    }
    let (&first, &(row, _)) = days.first_key_value()?;
    let (&last, &next) =
        days.keys().zip(days.keys().skip(1)).find(|&(day, next)| next - day > 7)?;
    let count_before = |end: u64| days.range(..end).map(|(_, own)| own.1).sum::<usize>();
    let (early, all) = (count_before(next), count_before(u64::MAX));
    (last < first + u64::from(TRAINING_DAYS) && 2 * early < all).then(|| {
        let next = format_date(next);
        let what = format!(
            "starts the {TRAINING_DAYS} training days, but only {early} of {all} payments precede {next}; correct or delete them"
        );
        rows.wrong(row, 1, &what).to_string()
    })
}

/// Parses a bank's table.
pub(super) fn parse_accounts(
    source: PaymentsSource<'_>,
) -> Result<ParsedRows<AccountRow>, PaymentsError> {
    let rows = NamedColumns::read(source, &ACCOUNT_COLUMNS)?;
    let flags = LevelIndex::new(&["0", "1", "2", "3", "4", "5", "6", "7"].map(str::to_owned));
    let account = |row| {
        let flag = match rows.table.cell(row, rows.place(3)) {
            Cell::Empty => Cell::Number(0.0),
            // As spreadsheets may show it: `0E+00`.
            Cell::Text(text) => number(text).map_or(Cell::Text(text), Cell::Number),
            cell => cell,
        };
        let flag = flags.find(flag).and_then(|flag| u8::try_from(flag).ok());
        Ok(AccountRow {
            account: rows.account(row, 0)?,
            name: rows.name(row, 1)?,
            address: rows.text(row, 2).to_owned(),
            flag: flag.ok_or_else(|| rows.wrong(row, 3, "is not a flag; write 0 to 7"))?,
        })
    };
    let mut notes = rows.table.notes().to_vec();
    if (0..rows.table.rows()).all(|row| rows.text(row, 3).is_empty()) {
        notes.push(format!("{}: column flag is empty, so no account has a flag", source.origin));
    }
    Ok(ParsedRows { rows: (0..rows.table.rows()).map(account).collect(), notes })
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use super::*;
    use crate::payments::model::Sample;

    #[test]
    fn an_export_of_a_real_network_is_read_without_its_unfit_rows() {
        let rows = [
            ("06-30", "BANKDEFFXXX", "EUR,10,,,"),
            ("06-03", "BANKDEFF", "DKK,750,EUR,100,t"),
            ("06-03", "BANKDEFF", "dkk,75,DKK,75,f"),
            ("06-02", "BANKDEFF", "KWD,1.25,KWD,1.25,0"),
            ("06-02", "OTHER", "EUR,1,EUR,1,0"),
            ("06-02", "BANKDEFF", "EUR,1,EUR,1,"),
            ("06-01", "BANKDEFF", "EUR,1"),
        ];
        let line = |(day, bank, rest)| {
            format!("\nm,2026-{day} 09:00,{bank},BANKDEFF,A1,A2,B,2026-{day},{rest}")
        };
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, NETWORK_COLUMNS.join(",") + &rows.map(line).concat()).unwrap();
        let banks = [Name::new("bankdeff").unwrap()];
        let (origin, options, mapping) =
            (&file.path().into(), &ReadOptions::default(), &OwnColumns::default());
        let (payments, notes) =
            PaymentsSource { origin, options, mapping }.read_fit_payments(&banks).unwrap();
        let found =
            payments.iter().map(|own| (own.settled.cents, own.instructed.cents, own.anomalous));
        let expected =
            [(1000, 1000, false), (10_000, 10_000, true), (1000, 1000, false), (125, 125, false)];
        assert_eq!(found.collect::<Vec<_>>(), expected);
        assert_eq!(payments[0].sender_bank, "BANKDEFF");
        assert!(
            notes[0].contains("line 8 has 10 cells") && notes[1].contains("rate for KWD,"),
            "{notes:?}"
        );
        assert!(
            notes[2].contains("2 of 6 rows") && notes[2].contains("line 6, column sender_bank")
        );
        let sample = Sample::new(&payments, &HashMap::new());
        assert_eq!((sample.training, sample.test), (vec![1, 2, 3], vec![0]));
    }

    #[test]
    fn a_stray_date_that_moves_the_training_days_is_named() {
        let why = "starts the 21 training days, but only 1 of 3 payments precede 2026-06-01";
        for (day, count) in
            [("1970-01-01", 1), ("2026-05-20", 1), ("2026-05-29", 0), ("2062-06-01", 0)]
        {
            let lines = ["2026-06-01", day, "2026-06-02"]
                .map(|day| format!("\nm,{day} 09:00,A,A,A1,A2,B,{day},EUR,1,EUR,1,0"));
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&file, NETWORK_COLUMNS.join(",") + &lines.concat()).unwrap();
            let (origin, options, mapping) =
                (&file.path().into(), &ReadOptions::default(), &OwnColumns::default());
            let parsed = parse_payments(PaymentsSource { origin, options, mapping }, None);
            let (payments, notes) = parsed.unwrap().keep_fit().unwrap();
            assert_eq!((payments.len(), notes.len()), (3, count), "{day}");
            assert!(
                notes.iter().all(|note| note.contains("line 3,") && note.contains(why)),
                "{notes:?}"
            );
        }
    }
}
