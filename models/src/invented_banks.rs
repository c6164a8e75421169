//! Generates the payments of the README, the tutorial and the demo, which are made to show a gain from private trees.
//!
//! Each of three banks meets two kinds of fraud. Late in May it also meets the next bank's, so its newest rows show a gain.
//! In June, all six kinds reach every bank.

use std::fmt::Write as _;

use crate::draw::RandomDraws;

/// The payments of each bank in May. Together they hold enough frauds for epsilon 4.
const MAY_ROWS: [usize; 3] = [16_000, 10_000, 14_000];
const JUNE_ROWS: usize = 4_000;
/// The day of May from which a bank also meets the next bank's kinds of fraud.
const SPREAD_DAY: usize = 26;
const CHANNELS: [&str; 3] = ["app", "branch", "web"];
/// The chance that a payment of a fraudulent kind is a fraud.
const KIND_RISK: f64 = 0.9;
/// The same for any other payment.
const BASE_RISK: f64 = 0.002;

/// One month of one bank, as CSV.
pub struct InventedTable {
    /// A name such as `bank-1-may.csv`.
    pub file_name: String,
    pub text: String,
    pub rows: usize,
    pub frauds: usize,
}

struct Payment {
    hour: usize,
    amount: f64,
    age: usize,
    channel: &'static str,
    device_days: f64,
}

impl Payment {
    fn draw(draws: &mut RandomDraws) -> Self {
        Self {
            hour: draws.below(24),
            amount: libm::exp(draws.uniform(2.0, 7.0)).round(),
            age: 18 + draws.below(60),
            channel: CHANNELS[draws.below(CHANNELS.len())],
            device_days: libm::exp(draws.uniform(0.0, 7.0)).round(),
        }
    }

    /// Returns for each bank whether this payment is of a kind that it meets first.
    fn list_kinds(&self) -> [bool; 3] {
        let Self { hour, amount, age, channel, device_days } = *self;
        [
            (channel == "web" && amount > 800.0)
                || (channel == "branch" && age > 70 && amount > 100.0),
            (channel == "app" && hour < 4 && amount < 40.0)
                || (device_days < 3.0 && amount > 500.0),
            (age < 24 && hour > 19) || (channel == "web" && device_days < 4.0 && amount < 25.0),
        ]
    }
}

/// Returns the tables of May and of June for each of three banks. The same `seed` gives the same tables.
#[must_use]
pub fn invent_tables(seed: u64) -> Vec<InventedTable> {
    let mut draws = RandomDraws::new(seed, "banks", 0);
    let mut tables = Vec::new();
    for (bank, may_rows) in MAY_ROWS.into_iter().enumerate() {
        for (month, number, days, rows) in [("may", 5, 31, may_rows), ("june", 6, 30, JUNE_ROWS)] {
            let mut text = "id,date,hour,amount,age,channel,device_days,fraud\n".to_owned();
            let mut frauds = 0;
            for row in 1..=rows {
                let day = 1 + (row - 1) * days / rows;
                let payment = Payment::draw(&mut draws);
                let kinds = payment.list_kinds();
                let is_risky = match month {
                    "may" => kinds[bank] || (day >= SPREAD_DAY && kinds[(bank + 1) % kinds.len()]),
                    _ => kinds.contains(&true),
                };
                // Kinds of payment that have not reached this bank do not occur here.
                let is_foreign = !is_risky && kinds.contains(&true);
                let payment = if is_foreign { draw_harmless(&mut draws) } else { payment };
                let is_fraud = draws.chance(if is_risky { KIND_RISK } else { BASE_RISK });
                frauds += usize::from(is_fraud);
                let Payment { hour, amount, age, channel, device_days } = payment;
                let id = format!("p{}-{month}-{row}", bank + 1);
                let fraud = u8::from(is_fraud);
                let date = format!("2026-{number:02}-{day:02}");
                _ = writeln!(
                    text,
                    "{id},{date},{hour},{amount},{age},{channel},{device_days},{fraud}"
                );
            }
            let file_name = format!("bank-{}-{month}.csv", bank + 1);
            tables.push(InventedTable { file_name, text, rows, frauds });
        }
    }
    tables
}

fn draw_harmless(draws: &mut RandomDraws) -> Payment {
    loop {
        let payment = Payment::draw(draws);
        if !payment.list_kinds().contains(&true) {
            return payment;
        }
    }
}
