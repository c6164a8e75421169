//! Reads payments and accounts from tables.

use std::collections::{BTreeMap, BTreeSet};

use quorate_protocols::pv4fad::messages::{MAX_ACCOUNT_BYTES, MAX_NAME_BYTES};
use quorate_protocols::wire::Name;

use super::civil::{DAY_SECONDS, format_date};
use super::file::{NewPayment, PaymentFile};
use super::model::TRAINING_DAYS;
use super::money::{Amount, Currency};
use super::record::{ACCOUNT_COLUMNS, AccountRow, NETWORK_COLUMNS, Payment};
use super::{PaymentsError, bank_name};
use crate::learn::LearnError;
use crate::table::{
    Cell, ColumnNumbers, Dates, LevelIndex, OwnColumns, ReadOptions, Reading, Stamp, Table,
    TableOrigin, code_key, name_key, number,
};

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
        Ok((rows, notes))
    }

    /// Returns the banks that the network's table names, in small letters.
    ///
    /// # Errors
    /// When the table cannot be read, or lacks a column.
    pub fn list_banks(self) -> Result<BTreeSet<String>, PaymentsError> {
        let columns = &NETWORK_COLUMNS[2..4];
        let rows = self.leniently(columns, |source| NamedColumns::read(source, columns, &[]))?;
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
        let (required, label) = NETWORK_COLUMNS.split_at(if trains { 13 } else { 12 });
        let read = |source: PaymentsSource<'_>| NamedColumns::read(source, required, label);
        let rows = self.leniently(required, read)?;
        let (parsed, mut notes) = rows.parse_payments(Some(banks), trains)?;
        notes.extend(rows.describe_repeats());
        let (mut file, mut faults) = (PaymentFile::default(), Vec::new());
        for (row, parsed) in parsed.into_iter().enumerate() {
            let (payment, label) = match parsed {
                Ok((payment, true)) if trains => {
                    file.training.push(payment);
                    continue;
                }
                Ok((payment, has_label)) => {
                    let label = has_label.then_some(payment.anomalous);
                    (Ok(payment), label)
                }
                Err(fault) => {
                    let why = fault.to_string();
                    faults.push(fault);
                    (Err(why), None)
                }
            };
            let (line, id) = (Some(rows.table.line(row)), rows.text(row, 0).to_owned());
            file.new.push(NewPayment { line, row: Some(row), id, label, payment });
        }
        let (count, all) = (faults.len(), rows.table.rows());
        match faults.into_iter().next() {
            Some(first) if count == all => return Err(first.into()),
            Some(first) => {
                notes.push(format!("{count} of {all} rows are unfit. The first: {first}"))
            }
            None => {}
        }
        for (line, why) in &rows.table.unread {
            let payment = Err(why.clone());
            file.new.push(NewPayment {
                line: *line,
                row: None,
                id: String::new(),
                label: None,
                payment,
            });
        }
        file.new.sort_by_key(|new| new.line);
        let cases = file.training.iter().filter(|payment| payment.anomalous).count();
        if trains && (cases == 0 || cases == file.training.len()) {
            let (origin, labelled) = (self.origin, file.training.len());
            return Err(LearnError::Data(format!(
                "{origin}: {cases} of the {labelled} readable payments with a label are anomalous, but a \
                 training needs both labels; correct the column label"
            ))
            .into());
        }
        Ok((file.name_banks(), notes))
    }

    /// Parses the table, without its broken lines if it has any.
    fn leniently<T>(
        self,
        columns: &[&str],
        parse: impl Fn(PaymentsSource<'_>) -> Result<T, PaymentsError>,
    ) -> Result<T, PaymentsError> {
        parse(self).or_else(|refused| {
            let names = columns.iter().map(|name| self.mapping.name_in_table(name));
            let options = &self.options.clone().expecting(Reading::ByRow, names);
            parse(PaymentsSource { options, ..self }).map_err(|_| refused)
        })
    }
}

/// A table with the columns of its kind, in any order and beside others.
struct NamedColumns {
    table: Table,
    places: Vec<usize>,
}

impl NamedColumns {
    /// Reads a table that must have the `columns`, and may have the `optional` ones after them.
    fn read(
        source: PaymentsSource<'_>,
        columns: &[&str],
        optional: &[&str],
    ) -> Result<Self, PaymentsError> {
        let PaymentsSource { origin, options, mapping } = source;
        let all = || columns.iter().chain(optional).copied();
        // Numbers of accounts and messages are no amounts, however they look.
        let texts = all().filter(|name| !name.ends_with("amount"));
        let texts = texts.flat_map(|name| [name, mapping.name_in_table(name)]).map(str::to_owned);
        let mut table =
            origin.read(&options.clone().using(all(), mapping).keeping(&Vec::from_iter(texts)))?;
        // One schema file can serve the network and the banks.
        let is_here = |column: &str| {
            let has = |name: &str| table.position(name).is_ok();
            let is_supplied = has(column) || has(mapping.name_in_table(column));
            is_supplied && all().any(|name| name_key(name) == name_key(column))
        };
        let mut mapping = mapping.for_table(&table);
        mapping.rename.retain(|_, column| is_here(column));
        mapping.values.retain(|column, _| is_here(column));
        mapping.units.retain(|column, _| is_here(column));
        table.adapt(&mapping)?;
        let places = columns.iter().map(|name| table.position(name));
        let places = places.collect::<Result<Vec<usize>, _>>();
        let mut places = places.map_err(|_| PaymentsError::Columns {
            path: origin.to_string(),
            found: table.header().join(", "),
            expected: columns.join(", "),
        })?;
        for (name, place) in columns.iter().zip(&places) {
            let shown = table.evidence(*place);
            let is_optional = *name == "address" || name.starts_with("instructed");
            if shown.numbers + shown.others == 0 && !is_optional {
                let why = format!("{origin}: column {name} is empty; fill it in");
                return Err(LearnError::Data(why).into());
            }
        }
        places.extend(optional.iter().map(|name| table.position(name).unwrap_or(usize::MAX)));
        Ok(Self { table, places })
    }

    /// Parses the network's table. With `banks`, payments of other banks are unfit.
    fn parse_payments(
        &self,
        banks: Option<&[Name]>,
        trains: bool,
    ) -> Result<(Vec<ParsedPayment>, Vec<String>), PaymentsError> {
        let table = &self.table;
        let mut columns = PaymentColumns {
            times: table.dates(self.place(1))?,
            settlement_dates: table.dates(self.place(7))?,
            amounts: [table.numbers(self.place(9))?, table.numbers(self.place(11))?],
            rates: BTreeMap::new(),
            truths: LevelIndex::new(&["0", "1"].map(str::to_owned)),
            rows: self,
            banks,
            trains,
        };
        let notes = table.notes().iter().cloned().chain(columns.find_rates()).collect();
        Ok(((0..table.rows()).map(|row| columns.payment(row)).collect(), notes))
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
        let key = code_key(self.text(row, column));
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

/// A payment and whether it has a label, or why its row is unfit.
type ParsedPayment = Result<(Payment, bool), LearnError>;

/// The columns of the network's table that are no texts.
struct PaymentColumns<'a> {
    rows: &'a NamedColumns,
    times: Dates<'a>,
    settlement_dates: Dates<'a>,
    /// The settled and the instructed amounts.
    amounts: [ColumnNumbers<'a>; 2],
    /// Euros per unit of each currency that is not built in, where the table shows it.
    rates: BTreeMap<String, f64>,
    truths: LevelIndex,
    banks: Option<&'a [Name]>,
    /// Whether an unreadable label makes its row unfit.
    trains: bool,
}

/// The columns of the settlement currency and of the instructed one. Their amounts follow them.
const CURRENCIES: [usize; 2] = [8, 10];

impl PaymentColumns<'_> {
    fn code(&self, row: usize, side: usize) -> String {
        code_key(self.rows.text(row, CURRENCIES[side]))
    }

    /// Finds the rate of each other currency as the median of its exchanges with a built-in one. Returns a note if there are none.
    fn find_rates(&mut self) -> Option<String> {
        let mut seen: BTreeMap<String, Vec<f64>> = BTreeMap::new();
        for row in 0..self.rows.table.rows() {
            let codes = [0, 1].map(|side| self.code(row, side));
            for side in (0..2).filter(|side| is_other_currency(&codes[*side])) {
                let rate = || {
                    let amount =
                        |side: usize| self.amounts[side].must(row).ok().filter(|own| *own > 0.0);
                    Some(
                        Currency::parse(&codes[1 - side])?.eur() * amount(1 - side)?
                            / amount(side)?,
                    )
                };
                seen.entry(codes[side].clone()).or_default().extend(rate());
            }
        }
        let mut unknown = Vec::new();
        for (code, mut rates) in seen {
            rates.sort_by(f64::total_cmp);
            match rates.get(rates.len() / 2) {
                Some(rate) => drop(self.rates.insert(code, *rate)),
                None => unknown.push(code),
            }
        }
        (!unknown.is_empty()).then(|| {
            format!(
                "no payment shows an exchange rate for {}, so these amounts count as euros; convert them if that is far off",
                unknown.join(", ")
            )
        })
    }

    fn amount(&self, row: usize, side: usize) -> Result<Amount, LearnError> {
        let (rows, column, code) = (self.rows, CURRENCIES[side], self.code(row, side));
        let amount = match Currency::parse(&code) {
            Some(currency) => Amount::of(self.amounts[side].must(row)?, currency),
            None if is_other_currency(&code) => {
                let euros = self.amounts[side].must(row)? * self.rates.get(&code).unwrap_or(&1.0);
                (euros > 0.0).then(|| Amount::worth(libm::log(euros), Currency::Eur))
            }
            None => {
                return Err(rows.wrong(row, column, "is not a currency; write its three letters"));
            }
        };
        let what = "is not a positive amount with at most two decimals; correct it";
        amount.ok_or_else(|| rows.wrong(row, column + 1, what))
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

    fn payment(&self, row: usize) -> ParsedPayment {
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
        let label = match rows.table.cell(row, rows.place(12)) {
            cell if cell.is_missing() => None,
            Cell::Text(word) if word.eq_ignore_ascii_case("yes") => Some(1),
            Cell::Text(word) if word.eq_ignore_ascii_case("no") => Some(0),
            cell if !self.trains => self.truths.find(cell),
            cell => Some(self.truths.find(cell).ok_or_else(|| rows.wrong(row, 12, BAD_LABEL))?),
        };
        let settled = self.amount(row, 0)?;
        // Messages state an instructed amount only if it differs.
        let is_instructed = self.amounts[1].optional(row)?.is_some();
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
            settled,
            instructed: if is_instructed { self.amount(row, 1)? } else { settled },
            anomalous: label == Some(1),
        };
        Ok((payment, label.is_some()))
    }
}

const BAD_LABEL: &str = "is not a label; write 0 or 1, or nothing if it is unknown";
const NO_LABEL: &str =
    "is not a label; write 0 or 1. Only payments after the training days need none";

fn is_other_currency(code: &str) -> bool {
    code.len() == 3
        && code.bytes().all(|byte| byte.is_ascii_uppercase())
        && Currency::parse(code).is_none()
}

/// Parses the table of a job that trains on its first days. With `banks`, payments of other banks are unfit.
pub(super) fn parse_payments(
    source: PaymentsSource<'_>,
    banks: Option<&[Name]>,
) -> Result<ParsedRows<Payment>, PaymentsError> {
    let rows = NamedColumns::read(source, &NETWORK_COLUMNS, &[])?;
    let (all, mut notes) = rows.parse_payments(banks, true)?;
    let day = |payment: &Payment| payment.timestamp / DAY_SECONDS;
    let first = all.iter().flatten().filter(|own| own.1).map(|(payment, _)| day(payment)).min();
    let is_later =
        |own: &Payment| first.is_some_and(|first| day(own) >= first + u64::from(TRAINING_DAYS));
    let check = |(row, parsed): (usize, ParsedPayment)| match parsed? {
        (payment, false) if !is_later(&payment) => Err(rows.wrong(row, 12, NO_LABEL)),
        (payment, _) => Ok(payment),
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
    let rows = NamedColumns::read(source, &ACCOUNT_COLUMNS, &[])?;
    let flags = LevelIndex::new(&["0", "1", "2", "3", "4", "5", "6", "7"].map(str::to_owned));
    let account = |row| {
        let flag = match rows.table.cell(row, rows.place(3)) {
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
    let notes = rows.table.notes().to_vec();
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
