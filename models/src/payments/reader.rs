//! Reads payments and accounts from tables.

use std::collections::BTreeMap;

use quorate_protocols::pv4fad::messages::{MAX_ACCOUNT_BYTES, MAX_NAME_BYTES};
use quorate_protocols::wire::Name;

use super::civil::{DAY_SECONDS, format_date};
use super::model::TRAINING_DAYS;
use super::money::{Amount, Currency};
use super::record::{ACCOUNT_COLUMNS, AccountRow, NETWORK_COLUMNS, Payment};
use super::{PaymentsError, bank_name};
use crate::learn::LearnError;
use crate::table::{
    Cell, ColumnNumbers, Dates, LevelIndex, OwnColumns, ReadOptions, Reading, Stamp, Table,
    TableOrigin, code_key, number,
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

/// Returns the payments between these `banks` that can be read, and notes for the network.
///
/// # Errors
/// When the table cannot be read, lacks a column, or has no such payment.
pub fn read_fit_payments(
    origin: &TableOrigin,
    options: &ReadOptions,
    banks: &[Name],
) -> Result<(Vec<Payment>, Vec<String>), PaymentsError> {
    let parse = |options: &ReadOptions| parse_payments(origin, options, Some(banks));
    parse_leniently(options, &NETWORK_COLUMNS, parse)?.keep_fit()
}

/// Returns the accounts that can be read, and notes for the bank.
///
/// # Errors
/// As [`read_fit_payments`].
pub fn read_fit_accounts(
    origin: &TableOrigin,
    options: &ReadOptions,
) -> Result<(Vec<AccountRow>, Vec<String>), PaymentsError> {
    parse_leniently(options, &ACCOUNT_COLUMNS, |options| parse_accounts(origin, options))?
        .keep_fit()
}

/// Parses a table, without its broken lines if it has any.
fn parse_leniently<T>(
    options: &ReadOptions,
    columns: &[&str],
    parse: impl Fn(&ReadOptions) -> Result<T, PaymentsError>,
) -> Result<T, PaymentsError> {
    let by_row = || options.clone().expecting(Reading::ByRow, columns.iter().copied());
    parse(options).or_else(|refused| parse(&by_row()).map_err(|_| refused))
}

/// A table with the columns of its kind, in any order and beside others.
struct NamedColumns {
    table: Table,
    places: Vec<usize>,
}

impl NamedColumns {
    fn read(
        origin: &TableOrigin,
        columns: &[&str],
        options: &ReadOptions,
    ) -> Result<Self, PaymentsError> {
        let texts: Vec<String> = columns.iter().map(|&name| name.to_owned()).collect();
        // Numbers of accounts and messages are no amounts, however they look.
        let texts =
            texts.iter().filter(|name| !name.ends_with("amount")).cloned().collect::<Vec<_>>();
        let options = options.clone().using(columns.iter().copied(), &OwnColumns::default());
        let table = origin.read(&options.keeping(&texts))?;
        let places = columns.iter().map(|name| table.position(name));
        let places = places.collect::<Result<Vec<usize>, _>>();
        let places = places.map_err(|_| PaymentsError::Columns {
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
        Ok(Self { table, places })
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

    /// Returns a payment, and whether it has a label.
    fn payment(&self, row: usize) -> Result<(Payment, bool), LearnError> {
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
            cell => Some(self.truths.find(cell).ok_or_else(|| rows.wrong(row, 12, NO_LABEL))?),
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

const NO_LABEL: &str =
    "is not a label; write 0 or 1. Only payments after the training days need none";

fn is_other_currency(code: &str) -> bool {
    code.len() == 3
        && code.bytes().all(|byte| byte.is_ascii_uppercase())
        && Currency::parse(code).is_none()
}

/// Parses the network's table. With `banks`, payments of other banks are unfit.
pub(super) fn parse_payments(
    origin: &TableOrigin,
    options: &ReadOptions,
    banks: Option<&[Name]>,
) -> Result<ParsedRows<Payment>, PaymentsError> {
    let rows = NamedColumns::read(origin, &NETWORK_COLUMNS, options)?;
    let table = &rows.table;
    let mut columns = PaymentColumns {
        times: table.dates(rows.place(1))?,
        settlement_dates: table.dates(rows.place(7))?,
        amounts: [table.numbers(rows.place(9))?, table.numbers(rows.place(11))?],
        rates: BTreeMap::new(),
        truths: LevelIndex::new(&["0", "1"].map(str::to_owned)),
        rows: &rows,
        banks,
    };
    let mut notes: Vec<_> = table.notes().iter().cloned().chain(columns.find_rates()).collect();
    let all: Vec<_> = (0..table.rows()).map(|row| columns.payment(row)).collect();
    let day = |payment: &Payment| payment.timestamp / DAY_SECONDS;
    let first = all.iter().flatten().filter(|own| own.1).map(|(payment, _)| day(payment)).min();
    let is_later =
        |own: &Payment| first.is_some_and(|first| day(own) >= first + u64::from(TRAINING_DAYS));
    let check = |(row, parsed): (usize, Result<(Payment, bool), LearnError>)| match parsed? {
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
    origin: &TableOrigin,
    options: &ReadOptions,
) -> Result<ParsedRows<AccountRow>, PaymentsError> {
    let rows = NamedColumns::read(origin, &ACCOUNT_COLUMNS, options)?;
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
        let (payments, notes) =
            read_fit_payments(&file.path().into(), &ReadOptions::default(), &banks).unwrap();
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
            let parsed = parse_payments(&file.path().into(), &ReadOptions::default(), None);
            let (payments, notes) = parsed.unwrap().keep_fit().unwrap();
            assert_eq!((payments.len(), notes.len()), (3, count), "{day}");
            assert!(
                notes.iter().all(|note| note.contains("line 3,") && note.contains(why)),
                "{notes:?}"
            );
        }
    }
}
