//! Measures how well a bank's table matches the accounts that the network asks about.

use std::collections::HashMap;

use quorate_protocols::pv4fad::Side;
use quorate_protocols::pv4fad::bank::Accounts as _;
use serde::{Deserialize, Serialize};

use super::bank::{AccountBook, AccountFinding};
use super::record::Payment;

/// The highest usual shares of unknown accounts, and of payees without a matching name.
const USUAL_UNKNOWN: f64 = 0.1;
const USUAL_WRONG_NAMES: f64 = 0.25;

/// The requested accounts. Each counts once, so that one busy account moves no share.
#[derive(Default)]
pub struct RequestedAccounts(HashMap<String, Found>);

/// The best that any request has found for an account.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Found {
    Nothing,
    Payer,
    PayeeWithWrongName,
    Payee,
}

/// How many requested accounts a bank lacks, and how many payees never had their holder's name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct AccountMatches {
    pub accounts: usize,
    pub unknown_accounts: usize,
    pub unknown_share: f64,
    pub payees: usize,
    pub wrong_names: usize,
    pub wrong_name_share: f64,
}

impl RequestedAccounts {
    /// Returns the accounts of a `bank` in these `payments`.
    pub fn of_payments<'a>(
        payments: impl Iterator<Item = &'a Payment>,
        bank: &str,
        book: &AccountBook,
    ) -> Self {
        let mut all = Self::default();
        for payment in payments {
            if payment.sender_bank == bank {
                all.add(book, Side::Ordering, &payment.ordering_account, "");
            }
            if payment.receiver_bank == bank {
                all.add(
                    book,
                    Side::Beneficiary,
                    &payment.beneficiary_account,
                    &payment.beneficiary_name,
                );
            }
        }
        all
    }

    pub fn add(&mut self, book: &AccountBook, side: Side, number: &str, name: &str) {
        let best =
            self.0.entry(book.normalise_number(number).to_string()).or_insert(Found::Nothing);
        let finding = match side {
            _ if *best == Found::Payee => return,
            Side::Ordering => book.ordering(number),
            Side::Beneficiary => book.beneficiary(number, name),
        };
        *best = (*best).max(match (finding, side) {
            (AccountFinding::Unknown, _) => Found::Nothing,
            (_, Side::Ordering) => Found::Payer,
            (AccountFinding::Known { mismatch: true, .. }, _) => Found::PayeeWithWrongName,
            (AccountFinding::Known { .. }, _) => Found::Payee,
        });
    }

    #[must_use]
    pub fn count(&self) -> AccountMatches {
        let count = |kind| self.0.values().filter(|found| **found == kind).count();
        let (accounts, unknown_accounts) = (self.0.len(), count(Found::Nothing));
        let wrong_names = count(Found::PayeeWithWrongName);
        let payees = wrong_names + count(Found::Payee);
        AccountMatches {
            accounts,
            unknown_accounts,
            unknown_share: unknown_accounts as f64 / accounts.max(1) as f64,
            payees,
            wrong_names,
            wrong_name_share: wrong_names as f64 / payees.max(1) as f64,
        }
    }
}

impl AccountMatches {
    /// Returns a warning for each share that exceeds the usual one by more than chance.
    #[must_use]
    pub fn list_warnings(&self) -> Vec<String> {
        let is_unusual = |count: usize, all: usize, usual: f64| {
            let expected = usual * all as f64;
            count >= 3 && count as f64 > expected + 3.0 * libm::sqrt(expected * (1.0 - usual))
        };
        let Self { accounts, unknown_accounts, payees, wrong_names, .. } = *self;
        let unknown = is_unusual(unknown_accounts, accounts, USUAL_UNKNOWN).then(|| {
            format!(
                "the table lacks {unknown_accounts} of {accounts} requested accounts, so their flags are lost; check \
                 that it is this bank's whole table, with the numbers that the payments have"
            )
        });
        let names = is_unusual(wrong_names, payees, USUAL_WRONG_NAMES).then(|| {
            format!(
                "{wrong_names} of {payees} payees never have the name that the table gives, which counts as a soft \
                 flag; write the column name as payers do"
            )
        });
        unknown.into_iter().chain(names).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::payments::record::AccountRow;

    #[test]
    fn only_unusual_shares_of_unknown_accounts_and_wrong_names_give_a_warning() {
        let row = |n: usize| AccountRow {
            account: n.to_string(),
            name: "A B".into(),
            address: String::new(),
            flag: 0,
        };
        let book = AccountBook::new(&Vec::from_iter((0..200).map(row)));
        let count = |unknown: usize, wrong: usize| {
            let mut asked = RequestedAccounts::default();
            for n in 0..200 + unknown {
                // A typing error beside the right name is no sign of a wrong table.
                for name in ["A C", if n < wrong { "A. B. Ltd" } else { "b, a" }] {
                    asked.add(&book, Side::Beneficiary, &n.to_string(), name);
                }
            }
            asked.count()
        };
        let usual = count(20, 50);
        assert_eq!(
            (usual.accounts, usual.unknown_accounts, usual.wrong_name_share),
            (220, 20, 0.25)
        );
        assert_eq!(usual.list_warnings(), [""; 0]);
        let warnings = count(50, 80).list_warnings();
        assert!(
            warnings[0].contains("lacks 50 of 250") && warnings[1].contains("80 of 200 payees")
        );
    }
}
