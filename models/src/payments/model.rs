//! The network's own model of its payments: the columns that the forest splits, its own score among them.

use std::collections::HashMap;
use std::ops::Range;

use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_protocols::pv4fad::forest::{ForestSpec, Severity, SplitRange};
use quorate_protocols::wire::encode;

use super::bank::{AccountBook, AccountFinding};
use super::civil::DAY_SECONDS;
use super::features::{FeatureMatrix, History, fixed};
use super::random_forest::{self, Growth, RandomForest};
use super::record::Payment;
use super::rules::PaymentRules;

/// Days that the forest is trained on, from the first; later payments test it.
pub const TRAINING_DAYS: u32 = 21;

/// Trees and levels of the forest, and weight of the prior in rows, without noise.
pub const TREES: u32 = 50;
/// See [`TREES`].
pub const DEPTH: u32 = 6;
/// See [`TREES`].
pub const PRIOR_ROWS: u32 = 1;

/// How often trees split the score of the network's own model, against the weights of its columns.
const SCORE_WEIGHT: u32 = 20;

/// Scores of the network's own model are told apart between these log-odds.
const LOG_ODDS: (f64, f64) = (-11.5, 2.0);

/// One side of a payment at its bank.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BankSide {
    /// A number for the account.
    pub account: u32,
    /// What the bank finds.
    pub finding: AccountFinding,
}

/// Payments with what the network makes of them and what the banks find.
pub struct Sample {
    /// The network's columns.
    pub columns: FeatureMatrix,
    /// Whether each payment was anomalous.
    pub labels: Vec<bool>,
    /// Ordering and beneficiary side of each payment.
    pub sides: Vec<[BankSide; 2]>,
    /// Payments of the training days.
    pub training: Vec<usize>,
    /// The later ones.
    pub test: Vec<usize>,
}

impl Sample {
    /// The sample of `payments` of 30 days, in any order, and the banks' `books`. The side of a
    /// payment at a bank without book is unknown.
    #[must_use]
    pub fn new(payments: &[Payment], books: &HashMap<String, AccountBook>) -> Self {
        Self::of_days(payments, books, &find_training_days(payments), PaymentRules::Current).0
    }

    /// Returns the sample whose `training` days are these, and their history.
    pub(super) fn of_days(
        payments: &[Payment],
        books: &HashMap<String, AccountBook>,
        training: &Range<u64>,
        rules: PaymentRules,
    ) -> (Self, History) {
        let day = |payment: &Payment| payment.timestamp / DAY_SECONDS;
        let mut accounts: HashMap<(&str, String), u32> = HashMap::new();
        let mut number = |bank, account: &str| {
            let account = (
                if rules == PaymentRules::Earlier { "" } else { bank },
                rules.identify_account(account),
            );
            let next = u32::try_from(accounts.len()).unwrap_or(u32::MAX);
            *accounts.entry(account).or_insert(next)
        };
        let sides = payments.iter().map(|payment| {
            let book = |bank| books.get(bank);
            let (payer, payee) = (&payment.ordering_account, &payment.beneficiary_account);
            let ordering = book(&payment.sender_bank).map(|book| book.ordering(payer));
            let beneficiary = book(&payment.receiver_bank)
                .map(|book| book.beneficiary(payee, &payment.beneficiary_name));
            let side = |account, finding: Option<AccountFinding>| BankSide {
                account,
                finding: finding.unwrap_or(AccountFinding::Unknown),
            };
            [
                side(number(&*payment.sender_bank, payer), ordering),
                side(number(&*payment.receiver_bank, payee), beneficiary),
            ]
        });
        let sides = sides.collect();
        let (early, late) =
            (0..payments.len()).partition(|row| training.contains(&day(&payments[*row])));
        let (history, columns) = History::learn(payments, training, rules);
        let labels = payments.iter().map(|payment| payment.anomalous).collect();
        (Self { columns, labels, sides, training: early, test: late }, history)
    }

    /// Scores of all payments by a random forest that sees `columns`: for training payments by trees
    /// that saw none of the payer's.
    #[must_use]
    pub fn forest_scores(&self, columns: &FeatureMatrix, seed: u64) -> Vec<f64> {
        self.fit_forest(columns, seed).1
    }

    pub(super) fn fit_forest(
        &self,
        columns: &FeatureMatrix,
        seed: u64,
    ) -> (RandomForest, Vec<f64>) {
        let growth = Growth::standard(columns.ranges.len(), seed);
        random_forest::fit(columns, &self.labels, &self.list_payers(), &self.training, growth)
    }

    pub(super) fn list_payers(&self) -> Vec<u64> {
        self.sides.iter().map(|sides| sides[0].account.into()).collect()
    }

    /// The network's columns and the log-odds of its own model's scores.
    #[must_use]
    pub fn stacked(&self, scores: &[f64]) -> FeatureMatrix {
        stack(&self.columns, scores)
    }

    /// The class of a payment whose both banks answer fully, as at inference.
    #[must_use]
    pub fn class(&self, row: usize) -> Severity {
        let [ordering, beneficiary] = self.sides[row];
        ordering.finding.severity().max(beneficiary.finding.severity())
    }

    /// The network's columns for its forest, the score of its own model among them.
    #[must_use]
    pub fn network_columns(&self, model_seed: u64) -> FeatureMatrix {
        self.stacked(&self.forest_scores(&self.columns, model_seed))
    }
}

/// Returns the days on which a job trains that keeps no forest.
pub(super) fn find_training_days(payments: &[Payment]) -> Range<u64> {
    let first = payments.iter().map(|payment| payment.timestamp / DAY_SECONDS).min().unwrap_or(0);
    first..first + u64::from(TRAINING_DAYS)
}

/// Returns `columns` and the log-odds of the `scores` of the network's own model.
pub(super) fn stack(columns: &FeatureMatrix, scores: &[f64]) -> FeatureMatrix {
    let log_odds = |score: &f64| {
        let score = score.clamp(1e-5, 1.0 - 1e-5);
        fixed(libm::log(score / (1.0 - score)))
    };
    let range = SplitRange {
        name: "network_score".to_owned(),
        low: fixed(LOG_ODDS.0),
        high: fixed(LOG_ODDS.1),
        weight: SCORE_WEIGHT,
    };
    columns.with(range, &scores.iter().map(log_odds).collect::<Vec<_>>())
}

/// The forest over `columns` of `trees` trees of `depth` levels, drawn from `seed`.
#[must_use]
pub fn forest_spec(columns: &FeatureMatrix, trees: u32, depth: u32, seed: [u8; 32]) -> ForestSpec {
    ForestSpec { trees, depth, columns: columns.ranges.clone(), seed }
}

/// Hash of counts and scores, by which two processes compare them.
#[must_use]
pub fn result_hash(counts: &[i64], scores: &[(usize, f64)]) -> Hash {
    let scores: Vec<(u64, u64)> =
        scores.iter().map(|(row, score)| (*row as u64, score.to_bits())).collect();
    hash_parts("quorate/pv-result/1", &[&encode(&counts), &encode(&scores)])
}
