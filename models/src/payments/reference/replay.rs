//! Repeats a payments job in the clear: for demonstrations and tests, which compare.

use std::collections::{BTreeMap, HashMap};

use quorate_protocols::json::Hex32;
use quorate_protocols::pv4fad::PaymentsJobSpec;
use quorate_protocols::pv4fad::forest::{
    ForestCells, LeafScores, ONE, PaymentsForest, Prior, Totals,
};
use quorate_protocols::rejection::Rejection;
use quorate_protocols::wire::Name;
use serde::{Deserialize, Serialize};

use super::plaintext::pooled_score;
use crate::payments::bank::AccountBook;
use crate::payments::features::FeatureMatrix;
pub use crate::payments::model::result_hash;
use crate::payments::model::{PRIOR_ROWS, Sample, forest_spec};
use crate::payments::record::Payment;
use crate::payments::{PaymentsError, bank_name};

/// What repeats a job without noise: what the network drew, and whom it lost.
///
/// # Security
/// Whoever has it knows which row id belongs to which payment.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PaymentsReplay {
    /// What the forest was drawn from.
    pub forest_seed: Hex32,
    /// Seed of the network's own model.
    pub model_seed: u64,
    /// Random id of each training payment, in order, in hex: banks count an account's rows in the
    /// order of these.
    pub rows: Vec<String>,
    /// Whether each of them counts: false where a bank was lost.
    pub counted: Vec<bool>,
    /// Payments that were scored, by their place in the table.
    pub scored: Vec<usize>,
}

/// What training and scoring in the clear give.
pub struct PaymentsReplayResult {
    /// The counts; none of a strict job, which opens none.
    pub counts: Vec<i64>,
    /// Alerts or scores by payment.
    pub scores: Vec<(usize, f64)>,
}

/// The scores of rows for the classes that `class` gives, from what was opened.
pub fn scores_of(
    (forest, totals, cells): (&PaymentsForest, &Totals, &ForestCells),
    columns: &FeatureMatrix,
    rows: &[usize],
    class: impl Fn(usize) -> usize,
) -> Vec<(usize, f64)> {
    let scores = LeafScores::new(forest, totals, cells, Prior::new(PRIOR_ROWS, None));
    let score = |row: usize| {
        let table = scores.of(forest, columns.row(row));
        table.get(class(row)).map_or(0.0, |score| *score as f64 / ONE as f64)
    };
    rows.iter().map(|row| (*row, score(*row))).collect()
}

/// The network's columns for its forest, the score of its own model among them.
#[must_use]
pub fn network_columns(sample: &Sample, model_seed: u64) -> FeatureMatrix {
    sample.network_columns(model_seed)
}

/// Trains and scores in the clear, as the parties of the job did under encryption and without noise.
///
/// # Errors
/// [`PaymentsError::Setting`] when payments, job and replay do not fit.
pub fn repeat(
    spec: &PaymentsJobSpec,
    payments: &[Payment],
    books: BTreeMap<Name, AccountBook>,
    replay: &PaymentsReplay,
) -> Result<PaymentsReplayResult, PaymentsError> {
    let bad = |why: String| PaymentsError::Setting(why);
    let refused = |rejection: Rejection| PaymentsError::Setting(rejection.detail);
    // Books by the names of banks in payments.
    let mut by_text: HashMap<String, AccountBook> = HashMap::new();
    let mut books = books;
    for text in payments.iter().flat_map(|p| [&p.sender_bank, &p.receiver_bank]) {
        if let Some(book) = books.remove(&bank_name(text).map_err(refused)?) {
            by_text.insert(text.clone(), book);
        }
    }
    let sample = Sample::new(payments, &by_text);
    if sample.training.len() != replay.rows.len() || replay.counted.len() != replay.rows.len() {
        return Err(bad("the replay was recorded for different payments".to_owned()));
    }
    let columns = sample.network_columns(replay.model_seed);
    let forest = forest_spec(&columns, spec.trees.into(), spec.depth.into(), replay.forest_seed.0);
    let forest = PaymentsForest::draw(&forest).map_err(|error| bad(error.to_string()))?;
    // Banks see the rows of each side in the order of their random ids.
    let mut order: Vec<usize> = (0..replay.rows.len()).collect();
    order.sort_unstable_by_key(|place| replay.rows.get(*place));
    let asked = Vec::from_iter(order.iter().map(|place| sample.training[*place]));
    let rows = order.iter().zip(asked.iter().zip(sample.find_bits(&asked, spec.rows_per_account)));
    let (mut totals, mut cells) = (Totals::new(&forest), ForestCells::new(&forest));
    for (_, (row, bits)) in rows.filter(|(place, _)| replay.counted[**place]) {
        let (features, label) = (columns.row(*row), sample.labels[*row]);
        totals.add(&forest, features, label);
        cells.add(&forest, features, label, bits);
    }
    let class = |row: usize| sample.class(row).class();
    let what = (&forest, &totals, &cells);
    if spec.strict {
        let score = pooled_score(what, None);
        let scored = replay.scored.iter().map(|row| (*row, score(columns.row(*row), class(*row))));
        let scores = scored.collect();
        return Ok(PaymentsReplayResult { counts: Vec::new(), scores });
    }
    let mut scores = scores_of(what, &columns, &replay.scored, class);
    for (_, score) in &mut scores {
        *score = spec.answer().to_entry(*score);
    }
    Ok(PaymentsReplayResult { counts: cells.counts().to_vec(), scores })
}
