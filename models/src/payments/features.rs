//! What the network makes of its payments: columns of integers for the forest.
//!
//! Averages and counts come from the training days only. A training payment is compared with all
//! training payments but itself, as a later payment is, so that its own trace does not give it away.
//! Three columns also count the payer's earlier payments of the same day.

use std::collections::{BTreeSet, HashMap};
use std::hash::Hash;
use std::ops::Range as Days;

use quorate_protocols::pv4fad::forest::SplitRange;
use serde::{Deserialize, Serialize};

use super::civil::{DAY_SECONDS, weekday};
use super::file::spell_as_before;
use super::record::Payment;
use super::rules::PaymentRules;

/// Fractional bits of columns.
pub const FRACTION_BITS: i32 = 12;

/// A real number as columns hold it.
#[must_use]
pub fn fixed(x: f64) -> i32 {
    let scaled = libm::rint(libm::scalbn(x, FRACTION_BITS)).clamp(-1e9, 1e9);
    #[expect(clippy::cast_possible_truncation, reason = "a whole number within +-10^9")]
    let fixed = scaled as i32;
    fixed
}

/// Rows x columns of integers.
#[derive(Clone, Default)]
pub struct FeatureMatrix {
    /// The columns, each with the public range that random splits are drawn from.
    pub ranges: Vec<SplitRange>,
    /// Row by row.
    values: Vec<i32>,
}

impl std::fmt::Debug for FeatureMatrix {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Columns").field("rows", &self.rows()).finish_non_exhaustive()
    }
}

impl FeatureMatrix {
    /// Rows.
    #[must_use]
    pub fn rows(&self) -> usize {
        self.values.len() / self.ranges.len().max(1)
    }

    /// One row.
    #[must_use]
    pub fn row(&self, row: usize) -> &[i32] {
        let width = self.ranges.len();
        self.values.get(row * width..(row + 1) * width).unwrap_or_default()
    }

    /// The column of a number, row by row.
    pub fn column(&self, column: usize) -> impl Iterator<Item = i32> {
        self.values.iter().skip(column).step_by(self.ranges.len().max(1)).copied()
    }

    /// The same rows with one more column; one column, where there was none.
    #[must_use]
    pub fn with(&self, range: SplitRange, values: &[i32]) -> Self {
        let mut ranges = self.ranges.clone();
        ranges.push(range);
        let all = (0..).zip(values).flat_map(|(row, value)| self.row(row).iter().chain([value]));
        Self { ranges, values: all.copied().collect() }
    }
}

/// Columns by name: the public range of each, and how often random trees split it.
const COLUMNS: [(&str, f64, f64, u32); 19] = [
    ("log_amount", 2.0, 16.0, 2),
    ("amount_score", -4.0, 8.0, 4),
    ("log_gap", -7.0, 0.0, 4),
    ("currencies_differ", 0.0, 1.0, 1),
    ("hour_sin", -1.0, 1.0, 1),
    ("hour_cos", -1.0, 1.0, 1),
    ("hour_distance", 0.0, 2.0, 4),
    ("delay", 0.0, 7.0, 4),
    ("weekday", 0.0, 6.0, 0),
    ("log_pair_seen", 0.0, 4.0, 2),
    ("log_payments_today", 0.0, 3.0, 2),
    ("log_corridor_share", -7.0, 0.0, 2),
    ("log_currencies_share", -9.0, 0.0, 1),
    ("log_payer_count", 0.0, 7.0, 1),
    ("log_payee_count", 0.0, 7.0, 1),
    ("sender_bank", 0.0, 63.0, 0),
    ("receiver_bank", 0.0, 63.0, 0),
    ("log_fresh_today", 0.0, 3.0, 2),
    ("log_alike_today", 0.0, 3.0, 2),
];

/// Weight of the pooled spread of amounts in that of one payer.
const POOLED_WEIGHT: f64 = 3.0;

/// Amounts whose logarithms differ by less than this are alike.
const ALIKE: f64 = 0.2;

/// The latest payments of a payer's day that are searched for alike ones, so that a payroll costs no more than other payments.
const COMPARED: usize = 256;

/// Counts of keys, less one for a payment that is counted itself.
#[derive(Clone, Serialize, Deserialize)]
struct KeyCounts<K: Eq + Hash>(HashMap<K, u32>);

impl<K: Eq + Hash> KeyCounts<K> {
    fn new(keys: impl Iterator<Item = K>) -> Self {
        let mut counts = HashMap::new();
        keys.for_each(|key| *counts.entry(key).or_insert(0) += 1);
        Self(counts)
    }

    fn without(&self, key: &K, own: f64) -> f64 {
        f64::from(self.0.get(key).copied().unwrap_or(0)) - own
    }
}

/// Sums over a payer's training payments.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
struct Habit {
    count: f64,
    sum: f64,
    squares: f64,
    sine: f64,
    cosine: f64,
}

impl Habit {
    fn of(glance: &Glance) -> Self {
        let (sine, cosine) = (libm::sin(glance.angle), libm::cos(glance.angle));
        let x = glance.log_eur;
        Self { count: 1.0, sum: x, squares: x * x, sine, cosine }
    }

    fn plus(self, other: Self, sign: f64) -> Self {
        Self {
            count: self.count + sign * other.count,
            sum: self.sum + sign * other.sum,
            squares: self.squares + sign * other.squares,
            sine: self.sine + sign * other.sine,
            cosine: self.cosine + sign * other.cosine,
        }
    }

    /// Sum of squared distances from the mean.
    fn spread(&self) -> f64 {
        (self.squares - self.sum * self.sum / self.count.max(1.0)).max(0.0)
    }
}

/// What columns need of a payment.
struct Glance {
    payer: usize,
    payee: usize,
    banks: (usize, usize),
    currencies: (usize, usize),
    timestamp: u64,
    day: u64,
    log_eur: f64,
    gap: f64,
    /// The time of day as an angle.
    angle: f64,
    delay: u64,
    training: bool,
}

/// The columns of `payments`, whose training days are `training`, counted from 1970-01-01.
#[must_use]
pub fn columns(payments: &[Payment], training: Days<u64>) -> FeatureMatrix {
    History::learn(payments, &training, PaymentRules::Current).1
}

/// Returns the key of an account in the history.
fn name_account(bank: &str, account: &str, rules: PaymentRules) -> String {
    match rules {
        PaymentRules::Earlier => spell_as_before(account),
        // Domestic numbers repeat from bank to bank.
        PaymentRules::Current => {
            format!("{}/{}", bank.to_lowercase(), rules.identify_account(account))
        }
    }
}

/// Returns what columns need of each payment, and the numbers of the accounts that are not `known`.
fn glance_at<'a>(
    payments: impl Iterator<Item = &'a Payment>,
    (known, banks): (&HashMap<String, usize>, &[String]),
    training: &Days<u64>,
    rules: PaymentRules,
) -> (Vec<Glance>, HashMap<String, usize>) {
    let mut others = HashMap::new();
    let mut number = |bank: &str, account: &str| {
        let account = name_account(bank, account, rules);
        let next = known.len() + others.len();
        known.get(&account).copied().unwrap_or_else(|| *others.entry(account).or_insert(next))
    };
    let bank = |name: &String| banks.binary_search(name).unwrap_or(banks.len());
    let glance = |payment: &Payment| {
        let day = payment.timestamp / DAY_SECONDS;
        let of_day = (payment.timestamp % DAY_SECONDS) as f64 / DAY_SECONDS as f64;
        let log_eur = payment.settled.log_eur();
        Glance {
            payer: number(&payment.sender_bank, &payment.ordering_account),
            payee: number(&payment.receiver_bank, &payment.beneficiary_account),
            banks: (bank(&payment.sender_bank), bank(&payment.receiver_bank)),
            currencies: (payment.settled.currency.index(), payment.instructed.currency.index()),
            timestamp: payment.timestamp,
            day,
            log_eur,
            gap: (payment.instructed.log_eur() - log_eur).abs(),
            angle: core::f64::consts::TAU * of_day,
            delay: payment.settlement_date.saturating_sub(day),
            training: training.contains(&day),
        }
    };
    (payments.map(glance).collect(), others)
}

/// What the payer's other payments of the day say about a payment.
#[derive(Clone, Copy, Default)]
struct PayerDay {
    others: usize,
    /// The payments to payees that the training has not seen with this payer, this one included.
    fresh: usize,
    /// The others with about this amount.
    alike: usize,
}

/// What the training days say.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct History {
    accounts: HashMap<String, usize>,
    banks: Vec<String>,
    habits: HashMap<usize, Habit>,
    all: Habit,
    /// Variance of log amounts around their payers' means.
    pooled: f64,
    pairs: KeyCounts<(usize, usize)>,
    payees: KeyCounts<usize>,
    senders: KeyCounts<usize>,
    corridors: KeyCounts<(usize, usize)>,
    currencies: KeyCounts<(usize, usize)>,
}

impl History {
    /// Returns the history of the `training` days, and the columns of all `payments`.
    pub(super) fn learn(
        payments: &[Payment],
        training: &Days<u64>,
        rules: PaymentRules,
    ) -> (Self, FeatureMatrix) {
        let counts = |p: &&Payment| {
            rules == PaymentRules::Earlier || training.contains(&(p.timestamp / DAY_SECONDS))
        };
        let banks = payments.iter().filter(counts).flat_map(|p| [&p.sender_bank, &p.receiver_bank]);
        let banks = Vec::from_iter(BTreeSet::from_iter(banks).into_iter().cloned());
        let (glances, accounts) =
            glance_at(payments.iter(), (&HashMap::new(), &banks), training, rules);
        let history = Self::new(&glances, accounts, banks);
        let columns = history.tabulate(&glances, glances.len(), rules);
        (history, columns)
    }

    /// Returns the columns of the first `count` of some `payments`. The others only fill their payers' days.
    pub(super) fn describe<'a>(
        &self,
        payments: impl Iterator<Item = &'a Payment>,
        count: usize,
        rules: PaymentRules,
    ) -> FeatureMatrix {
        self.tabulate(
            &glance_at(payments, (&self.accounts, &self.banks), &(0..0), rules).0,
            count,
            rules,
        )
    }

    /// Returns how many training payments the payer has sent, and how many the payee has received.
    pub(super) fn count_payments(&self, payment: &Payment, rules: PaymentRules) -> [f64; 2] {
        let find = |bank, account| self.accounts.get(&name_account(bank, account, rules));
        let payer = find(&payment.sender_bank, &payment.ordering_account);
        let payee = find(&payment.receiver_bank, &payment.beneficiary_account);
        let sent = payer.and_then(|payer| self.habits.get(payer)).map_or(0.0, |habit| habit.count);
        let received = payee.map_or(0.0, |payee| self.payees.without(payee, 0.0));
        [sent, received]
    }

    /// Returns the mean and the deviation of the logarithms of the amounts, in euros.
    pub(super) fn find_usual_amount(&self) -> (f64, f64) {
        let count = self.all.count.max(1.0);
        (self.all.sum / count, libm::sqrt(self.all.spread() / count))
    }

    /// Returns the share of the payments that were instructed in another currency than they were settled in.
    pub(super) fn find_exchanged_share(&self) -> f64 {
        let differing =
            self.currencies.0.iter().filter(|((settled, instructed), _)| settled != instructed);
        differing.map(|(_, count)| f64::from(*count)).sum::<f64>() / self.all.count.max(1.0)
    }

    fn list_days(&self, glances: &[Glance], rules: PaymentRules) -> Vec<PayerDay> {
        let mut order = Vec::from_iter(glances.iter().enumerate());
        // The amounts order the payments of one second, so that the order of the file does not.
        order.sort_unstable_by(|(_, a), (_, b)| {
            (a.payer, a.timestamp)
                .cmp(&(b.payer, b.timestamp))
                .then(a.log_eur.total_cmp(&b.log_eur))
        });
        let is_fresh = |own: &Glance| {
            self.pairs.without(&(own.payer, own.payee), u8::from(own.training).into()) < 0.5
        };
        let count_fresh =
            |some: &[(usize, &Glance)]| some.iter().filter(|(_, own)| is_fresh(own)).count();
        let mut days = vec![PayerDay::default(); glances.len()];
        for day in order.chunk_by(|(_, a), (_, b)| (a.payer, a.day) == (b.payer, b.day)) {
            if rules == PaymentRules::Earlier {
                let (mut amounts, fresh) =
                    (Vec::from_iter(day.iter().map(|(_, own)| own.log_eur)), count_fresh(day));
                amounts.sort_by(f64::total_cmp);
                for (row, own) in day {
                    let alike = amounts.partition_point(|amount| amount - own.log_eur < ALIKE)
                        - amounts.partition_point(|amount| amount - own.log_eur <= -ALIKE);
                    days[*row] = PayerDay { others: day.len() - 1, fresh, alike: alike - 1 };
                }
                continue;
            }
            let (mut others, mut fresh) = (0usize, 0);
            // Payments of the same second do not see each other, because a file can be cut between them.
            for second in day.chunk_by(|(_, a), (_, b)| a.timestamp == b.timestamp) {
                let latest = &day[others.saturating_sub(COMPARED)..others];
                for (row, own) in second {
                    let alike = latest
                        .iter()
                        .filter(|(_, other)| (other.log_eur - own.log_eur).abs() < ALIKE);
                    days[*row] = PayerDay {
                        others,
                        fresh: fresh + usize::from(is_fresh(own)),
                        alike: alike.count(),
                    };
                }
                (others, fresh) = (others + second.len(), fresh + count_fresh(second));
            }
        }
        days
    }

    fn tabulate(&self, glances: &[Glance], count: usize, rules: PaymentRules) -> FeatureMatrix {
        let mut values = Vec::with_capacity(count * COLUMNS.len());
        for (glance, day) in glances.iter().zip(self.list_days(glances, rules)).take(count) {
            values.extend(self.row(glance, day).map(fixed));
        }
        let last_bank = self.banks.len().saturating_sub(1).max(1) as f64;
        let range = |(name, low, high, weight): (&str, f64, f64, u32)| {
            let high = if name.ends_with("_bank") { last_bank } else { high };
            SplitRange { name: name.to_owned(), low: fixed(low), high: fixed(high), weight }
        };
        FeatureMatrix { ranges: COLUMNS.map(range).to_vec(), values }
    }

    fn new(glances: &[Glance], accounts: HashMap<String, usize>, banks: Vec<String>) -> Self {
        let training = || glances.iter().filter(|glance| glance.training);
        let mut habits: HashMap<usize, Habit> = HashMap::new();
        let mut all = Habit::default();
        for glance in training() {
            let own = Habit::of(glance);
            let habit = habits.entry(glance.payer).or_default();
            *habit = habit.plus(own, 1.0);
            all = all.plus(own, 1.0);
        }
        // In the order of payments, so that the sum is the same each time.
        let mut seen = std::collections::HashSet::new();
        let (mut squares, mut degrees) = (0.0, 0.0);
        for glance in training().filter(|glance| seen.insert(glance.payer)) {
            if let Some(habit) = habits.get(&glance.payer) {
                squares += habit.spread();
                degrees += habit.count - 1.0;
            }
        }
        Self {
            pooled: if degrees > 0.0 { squares / degrees } else { 1.0 },
            payees: KeyCounts::new(training().map(|glance| glance.payee)),
            senders: KeyCounts::new(training().map(|glance| glance.banks.0)),
            corridors: KeyCounts::new(training().map(|glance| glance.banks)),
            currencies: KeyCounts::new(training().map(|glance| glance.currencies)),
            pairs: KeyCounts::new(training().map(|glance| (glance.payer, glance.payee))),
            accounts,
            banks,
            habits,
            all,
        }
    }

    /// The columns of one payment.
    fn row(&self, glance: &Glance, today: PayerDay) -> [f64; COLUMNS.len()] {
        let own = f64::from(u8::from(glance.training));
        let habit = self.habits.get(&glance.payer).copied().unwrap_or_default();
        let habit = habit.plus(Habit::of(glance), -own);
        let mean = if habit.count > 0.5 {
            habit.sum / habit.count
        } else {
            self.all.sum / self.all.count.max(1.0)
        };
        let variance =
            (habit.spread() + POOLED_WEIGHT * self.pooled) / (habit.count + POOLED_WEIGHT);
        let score = (glance.log_eur - mean) / libm::sqrt(variance.max(1e-6));
        let (sine, cosine) = (libm::sin(glance.angle), libm::cos(glance.angle));
        let length = libm::hypot(habit.sine, habit.cosine);
        let along = (sine * habit.sine + cosine * habit.cosine) / length.max(1e-9);
        let distance = if habit.count > 0.5 { 1.0 - along } else { 0.5 };
        let share = |count: f64, of: f64| libm::log((count + 0.5) / (of + 1.0));
        let more = |count: f64| libm::log1p(count.max(0.0));
        let (sender, receiver) = glance.banks;
        let differ = glance.currencies.0 != glance.currencies.1;
        [
            glance.log_eur,
            score,
            libm::log(glance.gap + 0.001),
            f64::from(u8::from(differ)),
            sine,
            cosine,
            distance,
            glance.delay as f64,
            weekday(glance.day) as f64,
            more(self.pairs.without(&(glance.payer, glance.payee), own)),
            more(today.others as f64),
            share(self.corridors.without(&glance.banks, own), self.senders.without(&sender, own)),
            share(self.currencies.without(&glance.currencies, own), self.all.count - own),
            more(habit.count),
            more(self.payees.without(&glance.payee, own)),
            sender as f64,
            receiver as f64,
            more(today.fresh as f64),
            more(today.alike as f64),
        ]
    }
}
