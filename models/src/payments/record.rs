//! The rows of the network's table and of a bank's, and how they are written.

use std::io::Write;
use std::path::Path;

use super::PaymentsError;
use super::civil::{format_date, format_time};
use super::money::Amount;
use super::reader::{PaymentsSource, parse_accounts, parse_payments};
use crate::table::{OwnColumns, ReadOptions, TableOrigin};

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

/// The optional column that marks payments which get no score, and only inform later ones.
pub(super) const HISTORY_COLUMN: &str = "history_only";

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
    let source = PaymentsSource { origin, options, mapping: &OwnColumns::default() };
    Ok(parse_payments(source, None)?.rows.into_iter().collect::<Result<_, _>>()?)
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
    let source = PaymentsSource { origin, options, mapping: &OwnColumns::default() };
    Ok(parse_accounts(source)?.rows.into_iter().collect::<Result<_, _>>()?)
}
