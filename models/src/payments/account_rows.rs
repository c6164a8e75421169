//! Implements the network's list in the method by accounts (`docs/spec/payments.md`, "By accounts").

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};

use quorate_protocols::internal::PAYEE_ROWS;
use quorate_protocols::pv4fad::messages::{Account, NO_CELL};
use quorate_protocols::pv4fad::network::PaymentSides;
use quorate_protocols::rejection::Rejection;
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use super::bank::NameForms;
use super::bank_name;
use super::record::Payment;
use super::rules::PaymentRules;

/// The payments of an account on one side, under one spelling of its name.
struct Group<'a> {
    first: &'a Payment,
    payments: usize,
    anomalous: usize,
}

/// How the rows get their cells.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CellRule {
    /// A random sample, in which both labels weigh an account's activity alike.
    #[default]
    Sampled,
    /// A row is anomalous if any of its payments is. Only trainings that 0.8.0 has begun count this way.
    AnyPayment,
}

/// An account in its bank's list.
pub(super) struct ListedAccount {
    pub(super) sides: PaymentSides,
    /// 0 for a payer, and 1 for a payee.
    side: u16,
    payments: usize,
    anomalous: usize,
}

impl ListedAccount {
    const fn find_cell(&self, is_anomalous: bool) -> u16 {
        2 * self.side + is_anomalous as u16
    }
}

/// The payments of all rows of one side.
#[derive(Clone, Copy, Default)]
pub(super) struct SideActivity {
    rows: usize,
    payments: usize,
    anomalous: usize,
}

impl SideActivity {
    /// Returns the payers' activity, and the payees'.
    pub(super) fn measure(rows: &[ListedAccount]) -> [Self; 2] {
        let mut sides = [Self::default(); 2];
        for row in rows {
            let side = &mut sides[usize::from(row.side)];
            side.rows += 1;
            side.payments += row.payments;
            side.anomalous += row.anomalous;
        }
        sides
    }

    pub(super) fn mean_payments(self) -> f64 {
        self.payments as f64 / self.rows.max(1) as f64
    }

    /// Returns the number of payments from which a row always has a cell.
    fn choose_cap(self) -> f64 {
        let per_anomaly = self.payments as f64 / self.anomalous.max(1) as f64;
        (self.mean_payments() / 2.0).min(per_anomaly / 8.0).max(1.0)
    }
}

/// Returns the cell of each row: 2 × side + label, or [`NO_CELL`].
///
/// Under [`CellRule::AnyPayment`], busy accounts fill the anomalous cell, so each of their traits looks like fraud.
pub(super) fn assign_cells(rows: &[ListedAccount], rule: CellRule, seed: [u8; 32]) -> Vec<u16> {
    let of_any_payment = |row: &ListedAccount| row.find_cell(row.anomalous > 0);
    if rule == CellRule::AnyPayment {
        return rows.iter().map(of_any_payment).collect();
    }
    let caps = SideActivity::measure(rows).map(SideActivity::choose_cap);
    let mut rng = ChaCha20Rng::from_seed(seed);
    let mut happens = |chance: f64| f64::from(rng.next_u32()) < chance * 4_294_967_296.0;
    let sample = |row: &ListedAccount| {
        let activity = row.payments as f64 / caps[usize::from(row.side)];
        let is_anomalous = happens(row.anomalous as f64 / activity.max(1.0));
        let is_counted = happens(activity);
        if is_anomalous || is_counted { row.find_cell(is_anomalous) } else { NO_CELL }
    };
    let mut cells = Vec::from_iter(rows.iter().map(sample));

    // The authority counts only banks that have a row in a cell (W5).
    let counted = rows.iter().zip(&cells).filter(|(_, cell)| **cell != NO_CELL);
    let mut banks = BTreeSet::from_iter(counted.map(|(row, _)| &row.sides.banks[0]));
    for (row, cell) in rows.iter().zip(&mut cells) {
        if banks.insert(&row.sides.banks[0]) {
            *cell = of_any_payment(row);
        }
    }
    cells
}

/// Returns a row for each payer, and for each payee's most frequent spellings.
///
/// # Security
/// Banks see the rows, so nothing but the cells may depend on a label.
pub(super) fn list_accounts(payments: &[Payment]) -> Result<Vec<ListedAccount>, Rejection> {
    let mut names: HashMap<&str, NameForms> = HashMap::new();
    let mut accounts: BTreeMap<(u16, &str, String), BTreeMap<String, Group<'_>>> = BTreeMap::new();
    for payment in payments {
        let name = &payment.beneficiary_name;
        let name = names.entry(name).or_insert_with(|| NameForms::of(name)).key();
        let payer = (0, &payment.sender_bank, &payment.ordering_account, "");
        let payee = (1, &payment.receiver_bank, &payment.beneficiary_account, name);
        for (side, bank, number, name) in [payer, payee] {
            let account = (side, bank.as_str(), PaymentRules::Current.identify_account(number));
            let fresh = Group { first: payment, payments: 0, anomalous: 0 };
            let group =
                accounts.entry(account).or_default().entry(name.to_owned()).or_insert(fresh);
            group.payments += 1;
            group.anomalous += usize::from(payment.anomalous);
        }
    }
    let mut rows = Vec::new();
    for ((side, bank, _), spellings) in accounts {
        let mut groups = Vec::from_iter(spellings.into_values());
        groups.sort_by_key(|group| Reverse(group.payments));
        for Group { first, payments, anomalous } in groups.into_iter().take(PAYEE_ROWS as usize) {
            let account =
                |number: &str, name: &str| Account { account: number.into(), name: name.into() };
            let accounts = match side {
                0 => [account(&first.ordering_account, ""), account("", "")],
                _ => {
                    [account("", ""), account(&first.beneficiary_account, &first.beneficiary_name)]
                }
            };
            let banks = [bank_name(bank)?, bank_name(bank)?];
            let sides = PaymentSides { banks, accounts };
            rows.push(ListedAccount { sides, side, payments, anomalous });
        }
    }
    Ok(rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn make_row(bank: &str, payments: usize, anomalous: usize) -> ListedAccount {
        let account = Account { account: "1".to_owned(), name: String::new() };
        let bank = bank_name(bank).unwrap();
        let sides =
            PaymentSides { banks: [bank.clone(), bank], accounts: [account.clone(), account] };
        ListedAccount { sides, side: 0, payments, anomalous }
    }

    /// Returns the share of the busy accounts in the normal cell, and in the anomalous one. Every account has 2 % anomalies.
    fn find_busy_shares(rule: CellRule) -> [f64; 2] {
        let quiet = (0..50_000).map(|number| make_row("a", 1, usize::from(number % 50 == 0)));
        let rows = Vec::from_iter(quiet.chain((0..5000).map(|_| make_row("a", 50, 1))));
        let cells = assign_cells(&rows, rule, [1; 32]);
        [0, 1].map(|cell| {
            let count = |cells: &[u16]| cells.iter().filter(|found| **found == cell).count() as f64;
            count(&cells[50_000..]) / count(&cells)
        })
    }

    #[test]
    fn both_cells_weigh_activity_alike() {
        let [normal, anomalous] = find_busy_shares(CellRule::Sampled);
        assert!((normal - anomalous).abs() < 0.03, "{normal} {anomalous}");
        assert_eq!(find_busy_shares(CellRule::AnyPayment), [0.0, 5.0 / 6.0]);
    }

    #[test]
    fn a_bank_with_one_quiet_account_keeps_a_row() {
        let mut rows = Vec::from_iter((0..50).map(|_| make_row("large", 1000, 0)));
        rows.push(make_row("small", 1, 0));
        for seed in 0..20 {
            assert_eq!(assign_cells(&rows, CellRule::Sampled, [seed; 32])[50], 0);
        }
    }
}
