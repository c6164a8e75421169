//! The rows of the network's table and of a bank's, and how they are written and read.

use std::io::Write;
use std::path::Path;

use quorate_protocols::pv4fad::messages::{MAX_ACCOUNT_BYTES, MAX_NAME_BYTES};

use super::PaymentsError;
use super::civil::{format_date, format_time};
use super::money::{Amount, Currency};
use crate::learn::LearnError;
use crate::table::{
    Cell, ColumnNumbers, Dates, LevelIndex, ReadOptions, Stamp, Table, TableOrigin, code_key,
    number,
};

/// Columns of the network's table.
pub const NETWORK_COLUMNS: [&str; 13] = [
    "message_id",
    "timestamp",
    "sender_bank",
    "receiver_bank",
    "ordering_account",
    "beneficiary_account",
    "beneficiary_name",
    "settlement_date",
    "settlement_currency",
    "settlement_amount",
    "instructed_currency",
    "instructed_amount",
    "label",
];

/// Columns of a bank's table.
pub const ACCOUNT_COLUMNS: [&str; 4] = ["account", "name", "address", "flag"];

/// Columns of the table of anomaly types.
pub const ANOMALY_COLUMNS: [&str; 2] = ["message_id", "type"];

/// The ways in which a generated payment is anomalous.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Anomaly {
    /// A: amount and currency.
    Amount,
    /// B: time and corridor.
    Corridor,
    /// C: the status of an account, which the network does not see.
    Status,
    /// D: several payments just below a limit.
    Structuring,
    /// E: a little of everything.
    Combined,
}

impl Anomaly {
    /// All of them.
    pub const ALL: [Self; 5] =
        [Self::Amount, Self::Corridor, Self::Status, Self::Structuring, Self::Combined];

    /// Its letter.
    #[must_use]
    pub const fn code(self) -> &'static str {
        match self {
            Self::Amount => "A",
            Self::Corridor => "B",
            Self::Status => "C",
            Self::Structuring => "D",
            Self::Combined => "E",
        }
    }

    /// Its share of the anomalies.
    #[must_use]
    pub const fn share(self) -> f64 {
        match self {
            Self::Amount => 0.26,
            Self::Corridor | Self::Combined => 0.14,
            Self::Status => 0.36,
            Self::Structuring => 0.10,
        }
    }

    /// The probability that it has a wrong name, besides that of every payment.
    pub(super) const fn extra_mismatch(self) -> f64 {
        match self {
            Self::Amount | Self::Corridor | Self::Structuring => 0.15,
            Self::Status => 0.30,
            Self::Combined => 0.60,
        }
    }
}

/// A payment as the network sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Payment {
    /// The network's name for it.
    pub message_id: String,
    /// Seconds since 1970.
    pub timestamp: u64,
    /// The payer's bank.
    pub sender_bank: String,
    /// The payee's bank.
    pub receiver_bank: String,
    /// The payer's account.
    pub ordering_account: String,
    /// The payee's account, as the payer wrote it.
    pub beneficiary_account: String,
    /// The payee's name, as the payer wrote it.
    pub beneficiary_name: String,
    /// Days since 1970.
    pub settlement_date: u64,
    /// What the payee gets.
    pub settled: Amount,
    /// What the payer ordered.
    pub instructed: Amount,
    /// Whether it was found to be anomalous.
    pub anomalous: bool,
}

impl Payment {
    /// Writes its line. Generated texts need no quotes.
    pub(super) fn write(&self, out: &mut (impl Write + ?Sized)) -> std::io::Result<()> {
        writeln!(
            out,
            "{},{},{},{},{},{},{},{},{},{},{},{},{}",
            self.message_id,
            format_time(self.timestamp),
            self.sender_bank,
            self.receiver_bank,
            self.ordering_account,
            self.beneficiary_account,
            self.beneficiary_name,
            format_date(self.settlement_date),
            self.settled.currency.code(),
            self.settled.format(),
            self.instructed.currency.code(),
            self.instructed.format(),
            u8::from(self.anomalous),
        )
    }
}

/// An account as its bank sees it.
#[derive(Clone, PartialEq, Eq)]
pub struct AccountRow {
    /// The account.
    pub account: String,
    /// Its holder.
    pub name: String,
    /// The holder's address.
    pub address: String,
    /// 0 for none; 1 address changed, 2 opened lately, 3 dormant, 4 mismatch reported, 5 monitored,
    /// 6 suspended, 7 closed.
    pub flag: u8,
}

/// A bank's secret: logs never see it.
impl std::fmt::Debug for AccountRow {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AccountRow").finish_non_exhaustive()
    }
}

impl AccountRow {
    /// Writes its line. Generated texts need no quotes.
    pub(super) fn write(&self, out: &mut (impl Write + ?Sized)) -> std::io::Result<()> {
        writeln!(out, "{},{},{},{}", self.account, self.name, self.address, self.flag)
    }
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
        let table = origin.read(&options.clone().keeping(&texts))?;
        let places = columns.iter().map(|name| table.position(name));
        let places = places.collect::<Result<Vec<usize>, _>>();
        let places = places.map_err(|_| PaymentsError::Columns {
            path: origin.to_string(),
            found: table.header().join(", "),
            expected: columns.join(", "),
        })?;
        for (name, place) in columns.iter().zip(&places) {
            let shown = table.evidence(*place);
            // What an address is for, payments do not need.
            if shown.numbers + shown.others == 0 && *name != "address" {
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
    settled: (Dates<'a>, ColumnNumbers<'a>),
    instructed: ColumnNumbers<'a>,
    currencies: LevelIndex,
    labels: LevelIndex,
}

impl PaymentColumns<'_> {
    fn amount(
        &self,
        row: usize,
        column: usize,
        numbers: ColumnNumbers<'_>,
    ) -> Result<Amount, LearnError> {
        let rows = self.rows;
        let known = || {
            let codes: Vec<&str> = Currency::ALL.iter().map(|currency| currency.code()).collect();
            format!("is not a currency; the currencies are {}", codes.join(", "))
        };
        let code = self.currencies.find(rows.table.cell(row, rows.place(column)));
        let currency = code.and_then(|code| Currency::ALL.get(code as usize).copied());
        let currency = currency.ok_or_else(|| rows.wrong(row, column, &known()))?;
        Amount::of(numbers.must(row)?, currency).ok_or_else(|| {
            rows.wrong(
                row,
                column + 1,
                "is not a positive amount with at most two decimals; correct it",
            )
        })
    }

    fn payment(&self, row: usize) -> Result<Payment, LearnError> {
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
        let settled = date(self.settled.0, 7)?.date.and_time(chrono::NaiveTime::MIN).and_utc();
        let label = self.labels.find(self.rows.table.cell(row, rows.place(12)));
        Ok(Payment {
            message_id: rows.text(row, 0).to_owned(),
            timestamp: u64::try_from(time).map_err(|_| too_old(1))?,
            sender_bank: rows.text(row, 2).to_owned(),
            receiver_bank: rows.text(row, 3).to_owned(),
            ordering_account: rows.account(row, 4)?,
            beneficiary_account: rows.account(row, 5)?,
            beneficiary_name: rows.name(row, 6)?,
            settlement_date: u64::try_from(settled.timestamp()).map_err(|_| too_old(7))?
                / super::civil::DAY_SECONDS,
            settled: self.amount(row, 8, self.settled.1)?,
            instructed: self.amount(row, 10, self.instructed)?,
            anomalous: match label {
                Some(label) => label % 2 == 1,
                None => return Err(rows.wrong(row, 12, "is not a label; write 0 or 1")),
            },
        })
    }
}

/// Reads the network's table.
///
/// # Errors
/// [`PaymentsError::Table`] with line, column and what to do, or [`PaymentsError::Columns`].
pub fn read_payments(path: &Path) -> Result<Vec<Payment>, PaymentsError> {
    payments_of(&path.into(), &ReadOptions::default())
}

/// As [`read_payments`], with what is known about the file.
///
/// # Errors
/// As [`read_payments`].
pub fn read_payments_with(
    path: &Path,
    options: &ReadOptions,
) -> Result<Vec<Payment>, PaymentsError> {
    payments_of(&path.into(), options)
}

/// As [`read_payments_with`], from a table of whatever origin.
///
/// # Errors
/// As [`read_payments`].
pub fn payments_of(
    origin: &TableOrigin,
    options: &ReadOptions,
) -> Result<Vec<Payment>, PaymentsError> {
    let rows = NamedColumns::read(origin, &NETWORK_COLUMNS, options)?;
    let payments = PaymentColumns {
        times: rows.table.dates(rows.place(1))?,
        settled: (rows.table.dates(rows.place(7))?, rows.table.numbers(rows.place(9))?),
        instructed: rows.table.numbers(rows.place(11))?,
        currencies: LevelIndex::new(&Currency::ALL.map(|currency| currency.code().to_owned())),
        // Normal and anomalous by turns.
        labels: LevelIndex::new(&["0", "1", "false", "true", "no", "yes"].map(str::to_owned)),
        rows: &rows,
    };
    Ok((0..rows.table.rows()).map(|row| payments.payment(row)).collect::<Result<_, _>>()?)
}

/// Reads a bank's table.
///
/// # Errors
/// As [`read_payments`].
pub fn read_accounts(path: &Path) -> Result<Vec<AccountRow>, PaymentsError> {
    accounts_of(&path.into(), &ReadOptions::default())
}

/// As [`read_accounts`], with what is known about the file.
///
/// # Errors
/// As [`read_payments`].
pub fn read_accounts_with(
    path: &Path,
    options: &ReadOptions,
) -> Result<Vec<AccountRow>, PaymentsError> {
    accounts_of(&path.into(), options)
}

/// As [`read_accounts_with`], from a table of whatever origin.
///
/// # Errors
/// As [`read_payments`].
pub fn accounts_of(
    origin: &TableOrigin,
    options: &ReadOptions,
) -> Result<Vec<AccountRow>, PaymentsError> {
    let rows = NamedColumns::read(origin, &ACCOUNT_COLUMNS, options)?;
    let flags = LevelIndex::new(&["0", "1", "2", "3", "4", "5", "6", "7"].map(str::to_owned));
    let account = |row| {
        let flag = match rows.table.cell(row, rows.place(3)) {
            // As spreadsheets may show it: `0E+00`.
            Cell::Text(text) => number(text).map_or(Cell::Text(text), Cell::Number),
            cell => cell,
        };
        let flag = flags.find(flag);
        let flag = flag.and_then(|flag| u8::try_from(flag).ok());
        Ok(AccountRow {
            account: rows.account(row, 0)?,
            name: rows.name(row, 1)?,
            address: rows.text(row, 2).to_owned(),
            flag: flag.ok_or_else(|| rows.wrong(row, 3, "is not a flag; write 0 to 7"))?,
        })
    };
    Ok((0..rows.table.rows()).map(account).collect::<Result<_, LearnError>>()?)
}
