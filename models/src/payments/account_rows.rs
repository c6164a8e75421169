//! Implements the network's list in the method by accounts (`docs/spec/payments.md`, steps 1 and 3).

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

use quorate_protocols::internal::PAYEE_ROWS;
use quorate_protocols::pv4fad::messages::Account;
use quorate_protocols::pv4fad::network::PaymentSides;
use quorate_protocols::rejection::Rejection;

use super::bank::NameForms;
use super::bank_name;
use super::record::Payment;
use super::rules::PaymentRules;

/// The payments of an account on one side, under one spelling of its name.
struct Group<'a> {
    first: &'a Payment,
    payments: usize,
    is_anomalous: bool,
}

/// Returns a row for each payer, and for each payee's most frequent spellings, with its cell: 2 × side + label.
///
/// # Security
/// Banks see the rows, so nothing but the cells may depend on a label.
pub(super) fn list_accounts(payments: &[Payment]) -> Result<Vec<(PaymentSides, u16)>, Rejection> {
    let mut names: HashMap<&str, NameForms> = HashMap::new();
    let mut accounts: BTreeMap<(u16, &str, String), BTreeMap<String, Group<'_>>> = BTreeMap::new();
    for payment in payments {
        let name = &payment.beneficiary_name;
        let name = names.entry(name).or_insert_with(|| NameForms::of(name)).key();
        let payer = (0, &payment.sender_bank, &payment.ordering_account, "");
        let payee = (1, &payment.receiver_bank, &payment.beneficiary_account, name);
        for (side, bank, number, name) in [payer, payee] {
            let account = (side, bank.as_str(), PaymentRules::Current.identify_account(number));
            let fresh = Group { first: payment, payments: 0, is_anomalous: false };
            let group =
                accounts.entry(account).or_default().entry(name.to_owned()).or_insert(fresh);
            group.payments += 1;
            group.is_anomalous |= payment.anomalous;
        }
    }
    let mut rows = Vec::new();
    for ((side, bank, _), spellings) in accounts {
        let mut groups = Vec::from_iter(spellings.into_values());
        groups.sort_by_key(|group| Reverse(group.payments));
        for Group { first, is_anomalous, .. } in groups.into_iter().take(PAYEE_ROWS as usize) {
            let account =
                |number: &str, name: &str| Account { account: number.into(), name: name.into() };
            let accounts = match side {
                0 => [account(&first.ordering_account, ""), account("", "")],
                _ => {
                    [account("", ""), account(&first.beneficiary_account, &first.beneficiary_name)]
                }
            };
            let banks = [bank_name(bank)?, bank_name(bank)?];
            rows.push((PaymentSides { banks, accounts }, 2 * side + u16::from(is_anomalous)));
        }
    }
    Ok(rows)
}
