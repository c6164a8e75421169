//! The network's model in a job that keeps its forest: how it is trained, stored, and applied to later files.

use std::collections::HashMap;
use std::num::NonZeroU32;
use std::path::Path;

use quorate_protocols::pv4fad::PaymentsParams;
use quorate_protocols::pv4fad::forest::{
    CLASSES, ForestCells, ForestError, ForestSpec, LeafScores, ONE, PaymentsForest, Prior, Totals,
};
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng as _;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::PaymentsError;
use super::bank::AccountBook;
use super::features::{FeatureMatrix, History};
use super::file::{PaymentFile, PaymentScore, compare_scores};
use super::model::{PRIOR_ROWS, Sample, forest_spec, stack};
use super::random_forest::RandomForest;
use super::record::Payment;
use super::reference::plaintext::PlainCounts;
use crate::learn::LearnError;
use crate::learn::compare::JointAndOwn;
use crate::packed_model::{pack_model, read_packed_model};

/// The key `kind` of the file.
const KIND: &str = "payments";

/// What the network draws its two forests from.
#[derive(Clone, Copy, Default)]
pub struct ForestSeeds {
    pub joint: [u8; 32],
    pub alone: u64,
}

/// What the network computes from its payments before it asks the banks.
pub struct ForestTraining {
    pub sample: Sample,
    /// The columns that the forest splits.
    pub columns: FeatureMatrix,
    pub forest: PaymentsForest,
    history: History,
    alone: RandomForest,
}

impl ForestTraining {
    /// Prepares a training on all `payments`. Only a reference in the clear has `books`.
    ///
    /// # Errors
    /// If the job's forest is too large.
    pub fn new(
        payments: &[Payment],
        books: &HashMap<String, AccountBook>,
        job: &PaymentsParams,
        seeds: ForestSeeds,
    ) -> Result<Self, ForestError> {
        Self::of_sample(Sample::of_days(payments, books, &(0..u64::MAX)), job, seeds)
    }

    /// Prepares a training on the first days of `payments`.
    ///
    /// # Errors
    /// As [`ForestTraining::new`].
    pub fn of_first_days(
        payments: &[Payment],
        job: &PaymentsParams,
        seeds: ForestSeeds,
    ) -> Result<Self, ForestError> {
        let days = super::model::find_training_days(payments);
        Self::of_sample(Sample::of_days(payments, &HashMap::new(), &days), job, seeds)
    }

    fn of_sample(
        learnt: (Sample, History),
        job: &PaymentsParams,
        seeds: ForestSeeds,
    ) -> Result<Self, ForestError> {
        let (sample, history) = learnt;
        let (alone, scores) = sample.fit_forest(&sample.columns, seeds.alone);
        let columns = sample.stacked(&scores);
        let depth = u32::from(job.cells / 2).ilog2();
        let forest =
            PaymentsForest::draw(&forest_spec(&columns, job.trees.into(), depth, seeds.joint))?;
        Ok(Self { sample, columns, forest, history, alone })
    }

    /// Returns the network's own counts of the training payments that are `counted`.
    #[must_use]
    pub fn count(&self, counted: &[bool]) -> Totals {
        let mut totals = Totals::new(&self.forest);
        for (row, _) in self.sample.training.iter().zip(counted).filter(|(_, counts)| **counts) {
            totals.add(&self.forest, self.columns.row(*row), self.sample.labels[*row]);
        }
        totals
    }

    /// Returns the leaves' scores from the opened `counts`, whose noise has the deviation `sigma`.
    ///
    /// # Errors
    /// If the counts are of another forest.
    pub fn score_leaves(
        &self,
        counted: &[bool],
        counts: &[i64],
        sigma: Option<f64>,
    ) -> Result<LeafScores, ForestError> {
        let cells = ForestCells::opened(&self.forest, counts.to_vec())?;
        let prior = Prior::new(PRIOR_ROWS, sigma);
        Ok(LeafScores::new(&self.forest, &self.count(counted), &cells, prior))
    }

    /// Returns the model of a training on `payments` with these `banks`.
    #[must_use]
    pub fn to_model(
        &self,
        payments: &[Payment],
        banks: Vec<String>,
        leaves: LeafScores,
    ) -> PaymentsModel {
        PaymentsModel {
            banks,
            schemas: Vec::new(),
            newest: payments.iter().map(|payment| payment.timestamp).max().unwrap_or(0),
            history: self.history.clone(),
            alone: self.alone.clone(),
            forest: self.forest.spec().clone(),
            leaves,
        }
    }
}

/// Returns the deviation of the noise in an opened count, to which `shares` banks have added.
#[must_use]
pub fn find_count_sigma(job: &PaymentsParams, shares: usize) -> Option<f64> {
    let parts = shares as f64 / f64::from(job.noise_divisor().max(1));
    Some(job.sigma()? * libm::sqrt(parts))
}

/// What the network knows of a payment's score without the banks.
#[derive(Clone, Copy)]
pub struct PaymentRating {
    /// The score of its own model.
    pub alone: f64,
    /// The forest's score for each class.
    pub by_class: [u64; CLASSES],
}

/// A trained forest, with all that the network needs to score later payments.
///
/// # Security
/// It holds the training's account numbers, and who has paid whom.
#[derive(Clone, Serialize, Deserialize)]
pub struct PaymentsModel {
    /// The banks' parties.
    pub banks: Vec<String>,
    /// The text of the network's schema file and of each bank's, if `quorate train` was given any.
    pub schemas: Vec<String>,
    /// The time of the newest training payment.
    newest: u64,
    history: History,
    alone: RandomForest,
    forest: ForestSpec,
    leaves: LeafScores,
}

impl PaymentsModel {
    /// Returns the rating of each new payment of a `file`, unless it is unreadable.
    ///
    /// # Errors
    /// If the model is damaged.
    pub fn rate(&self, file: &PaymentFile) -> Result<Vec<Option<PaymentRating>>, ForestError> {
        let forest = PaymentsForest::draw(&self.forest)?;
        let (places, payments): (Vec<usize>, Vec<Payment>) =
            file.list_readable().map(|(place, payment)| (place, payment.clone())).unzip();
        let columns = self.history.describe(&payments);
        let alone = Vec::from_iter((0..places.len()).map(|row| self.alone.score(columns.row(row))));
        let columns = stack(&columns, &alone);
        let mut ratings = vec![None; file.new.len()];
        for (row, (place, alone)) in places.into_iter().zip(alone).enumerate() {
            let by_class = self.leaves.of(&forest, columns.row(row));
            ratings[place] = Some(PaymentRating { alone, by_class });
        }
        Ok(ratings)
    }

    /// Returns whether a payment is no newer than the training's.
    #[must_use]
    pub const fn covers(&self, payment: &Payment) -> bool {
        payment.timestamp <= self.newest
    }

    /// Scores a `file` on a machine that has the banks' `books`.
    ///
    /// # Errors
    /// As [`PaymentsModel::rate`].
    pub fn score_in_clear(
        &self,
        file: &PaymentFile,
        books: &HashMap<String, AccountBook>,
    ) -> Result<Vec<PaymentScore>, ForestError> {
        let (mut lines, ratings) = (file.list_lines(), self.rate(file)?);
        for (place, payment) in file.list_readable() {
            let banks = books.get(&payment.sender_bank).zip(books.get(&payment.receiver_bank));
            let (Some((ordering, beneficiary)), Some(rating)) = (banks, ratings[place]) else {
                "a bank's accounts are missing".clone_into(&mut lines[place].note);
                continue;
            };
            let payer = ordering.ordering(&payment.ordering_account);
            let payee =
                beneficiary.beneficiary(&payment.beneficiary_account, &payment.beneficiary_name);
            let class = payer.severity().max(payee.severity()).class();
            lines[place].score = Some(rating.by_class[class] as f64 / ONE as f64);
            lines[place].alone = Some(rating.alone);
        }
        Ok(lines)
    }

    /// Returns the content of the model's file.
    #[must_use]
    pub fn to_json(&self) -> Value {
        let ForestSpec { trees, depth, .. } = self.forest;
        pack_model(KIND, self, json!({ "banks": self.banks, "trees": trees, "depth": depth }))
    }

    /// Reads a model file, unless it is of another kind.
    ///
    /// # Errors
    /// [`LearnError::Data`] if it is damaged, or of a later version.
    pub fn read(path: &Path) -> Result<Option<Self>, LearnError> {
        read_packed_model(path, KIND, |model: &Self| model.forest.check().is_ok())
    }
}

/// Trains the `job` in the clear, with simulated noise, but without the newest `share` of the payments.
/// Compares that forest with the network's own model on those.
///
/// # Errors
/// If the job's forest or noise is too large.
pub fn compare_in_clear(
    mut payments: Vec<Payment>,
    books: &HashMap<String, AccountBook>,
    job: &PaymentsParams,
    share: f64,
) -> Result<Option<JointAndOwn>, PaymentsError> {
    let fault = |error: &dyn std::fmt::Display| PaymentsError::Setting(error.to_string());
    payments.sort_by_key(|payment| payment.timestamp);
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a share of a count"
    )]
    let newest = (payments.len() as f64 * share) as usize;
    let mut file = PaymentFile::split(payments, newest);
    for new in &mut file.new {
        new.label = new.payment.as_ref().ok().map(|payment| payment.anomalous);
    }
    let seeds = ForestSeeds::default();
    let training = ForestTraining::new(&file.training, books, job, seeds).map_err(|e| fault(&e))?;
    let ForestTraining { sample, columns, forest, .. } = &training;
    let (order, most) = (sample.asked(seeds.joint), NonZeroU32::new(job.rows_per_account));
    let mut counts =
        PlainCounts::new(forest.spec(), sample, columns, &order, most).map_err(|e| fault(&e))?;
    if let Some(sigma) = find_count_sigma(job, job.holders as usize) {
        let noisy = counts.with_noise(sigma, &mut ChaCha20Rng::from_seed([1; 32]));
        counts = noisy.map_err(|e| fault(&e))?;
    }
    let model = training.to_model(&file.training, Vec::new(), counts.scores());
    Ok(compare_scores(&model.score_in_clear(&file, books).map_err(|e| fault(&e))?))
}
