//! The protocol in the clear: what the network and its banks train and predict together, without any
//! cryptography, and the models that it is compared with.
//!
//! Training under encryption opens the same counts, so it equals this to the bit.

use std::num::NonZeroU32;

use quorate_crypto::dp::account::sigma_for_zcdp;
use quorate_crypto::dp::{DiscreteGaussian, DpError, Ratio};
use quorate_protocols::internal::RowLimit;
use quorate_protocols::pv4fad::Side as PaymentSide;
use quorate_protocols::pv4fad::forest::{
    BITS, CLASSES, ForestCells, ForestError, ForestSpec, LeafScores, ONE, PaymentsForest,
    PooledRule, Prior, Severity, SplitRange, Totals,
};
use rand_chacha::ChaCha20Rng;
use rand_core::{CryptoRng, Rng as _, SeedableRng as _};

use super::boosted;
use crate::payments::PaymentsError;
use crate::payments::bank::{AccountBook, AccountFinding};
use crate::payments::features::FeatureMatrix;
pub use crate::payments::model::{BankSide, DEPTH, PRIOR_ROWS, Sample, TREES, forest_spec};
use crate::payments::record::Payment;
use crate::payments::synthetic::generate::{PaymentsSpec, SyntheticPayments};

/// Payments that an account counts in, at most, when there is noise: fewer leave evidence out, more
/// need more noise.
pub const MOST_ROWS: NonZeroU32 = NonZeroU32::new(2).expect("2 is not 0");

impl Sample {
    /// The sample of generated payments.
    ///
    /// # Errors
    /// As [`PaymentsSpec::check`].
    pub fn generate(spec: PaymentsSpec) -> Result<Self, PaymentsError> {
        let source = SyntheticPayments::new(spec)?;
        let books = source.banks().map(|(bank, rows)| (bank, AccountBook::new(&rows))).collect();
        let payments: Vec<Payment> = source.days().flatten().map(|(payment, _)| payment).collect();
        Ok(Self::new(&payments, &books))
    }

    /// Scores of all payments by boosted trees that see `columns`.
    #[must_use]
    pub fn boosted_scores(&self, columns: &FeatureMatrix) -> Vec<f64> {
        boosted::scores(columns, &self.labels, &self.training)
    }

    /// `columns` and all that the banks find, in one place.
    #[must_use]
    pub fn pooled(&self, columns: &FeatureMatrix) -> FeatureMatrix {
        let flag = |side: usize| {
            let flag = move |sides: &[BankSide; 2]| match sides[side].finding {
                AccountFinding::Known { flag, .. } => i32::from(flag),
                AccountFinding::Unknown => 8,
            };
            self.sides.iter().map(flag).collect::<Vec<i32>>()
        };
        let mismatch = |sides: &[BankSide; 2]| match sides[1].finding {
            AccountFinding::Known { mismatch, .. } => i32::from(mismatch),
            AccountFinding::Unknown => 2,
        };
        let mismatch: Vec<i32> = self.sides.iter().map(mismatch).collect();
        let range = |name: &str| SplitRange { name: name.to_owned(), low: 0, high: 8, weight: 1 };
        let columns = columns.with(range("ordering_flag"), &flag(0));
        let columns = columns.with(range("beneficiary_flag"), &flag(1));
        columns.with(range("name_mismatch"), &mismatch)
    }

    /// The training payments in the order in which banks are asked, drawn from `seed`.
    #[must_use]
    pub fn asked(&self, seed: [u8; 32]) -> Vec<usize> {
        let mut rng = ChaCha20Rng::from_seed(seed);
        let mut order = self.training.clone();
        for last in (1..order.len()).rev() {
            let product = u128::from(rng.next_u64()) * (last as u128 + 1);
            order.swap(last, usize::try_from(product >> 64).unwrap_or(last));
        }
        order
    }

    /// Returns the bits that the banks encrypt for the payments `asked`, if a flag counts in `most` of them.
    pub(super) fn find_bits(&self, asked: &[usize], most: u32) -> Vec<[bool; BITS]> {
        let sides =
            || asked.iter().flat_map(|row| PaymentSide::BOTH.into_iter().zip(self.sides[*row]));
        let listed = Vec::from_iter(sides().map(|(side, own)| (side, own.account)));
        let counted = sides().zip(RowLimit::Divided(most).select(&listed));
        let severity = |((_, own), counts): ((_, BankSide), bool)| {
            if counts { own.finding.severity() } else { Severity::Clean }
        };
        let severities = Vec::from_iter(counted.map(severity));
        severities.as_chunks().0.iter().map(|&[payer, payee]| payer.max(payee).bits()).collect()
    }

    /// The precision-recall area of scores of all payments, over the test payments.
    #[must_use]
    pub fn average_precision(&self, scores: &[f64]) -> f64 {
        let own: Vec<f64> = self.test.iter().map(|row| scores[*row]).collect();
        let labels: Vec<bool> = self.test.iter().map(|row| self.labels[*row]).collect();
        crate::learn::metrics::average_precision(&own, &labels)
    }
}

/// What training in the clear counts.
#[derive(Clone, Debug)]
pub struct PlainCounts {
    /// The forest.
    pub forest: PaymentsForest,
    /// The network's own counts.
    pub totals: Totals,
    /// What banks and network open together.
    pub cells: ForestCells,
    /// What leaves' scores are shrunk towards, and how far.
    pub prior: Prior,
}

impl PlainCounts {
    /// Counts the training payments of `sample` on `columns` in the order `asked`.
    ///
    /// With a limit, an account's flag counts in `most_rows` payments, which are divided between its sides
    /// as at its bank.
    ///
    /// # Errors
    /// As [`ForestSpec::check`].
    pub fn new(
        spec: &ForestSpec,
        sample: &Sample,
        columns: &FeatureMatrix,
        asked: &[usize],
        most_rows: Option<NonZeroU32>,
    ) -> Result<Self, ForestError> {
        let forest = PaymentsForest::draw(spec)?;
        let (mut totals, mut cells) = (Totals::new(&forest), ForestCells::new(&forest));
        let most = most_rows.map_or(u32::MAX, NonZeroU32::get);
        for (row, bits) in asked.iter().copied().zip(sample.find_bits(asked, most)) {
            let (features, label) = (columns.row(row), sample.labels[row]);
            totals.add(&forest, features, label);
            cells.add(&forest, features, label, bits);
        }
        Ok(Self { forest, totals, cells, prior: Prior::new(PRIOR_ROWS, None) })
    }

    /// The same with noise in every opened count, drawn from `rng`, which the prior knows of.
    ///
    /// # Errors
    /// [`DpError`] when the samplers cannot draw such noise.
    pub fn with_noise<R: CryptoRng>(&self, sigma: f64, rng: &mut R) -> Result<Self, DpError> {
        let mut noisy = self.clone();
        let noise = DiscreteGaussian::new(Ratio::above(sigma * sigma, 8)?)?;
        noise.add_to(rng, noisy.cells.counts_mut());
        noisy.prior = Prior::new(PRIOR_ROWS, Some(sigma));
        Ok(noisy)
    }

    /// The same as if no bank had answered.
    #[must_use]
    pub fn without_banks(&self) -> Self {
        Self { cells: ForestCells::new(&self.forest), ..self.clone() }
    }

    /// The scores of all leaves.
    #[must_use]
    pub fn scores(&self) -> LeafScores {
        LeafScores::new(&self.forest, &self.totals, &self.cells, self.prior)
    }

    /// The score of every payment for its class; `class` says which.
    pub fn predict(&self, columns: &FeatureMatrix, class: impl Fn(usize) -> Severity) -> Vec<f64> {
        let scores = self.scores();
        let score = |row| {
            let table: [u64; CLASSES] = scores.of(&self.forest, columns.row(row));
            table[class(row).class()] as f64 / ONE as f64
        };
        (0..columns.rows()).map(score).collect()
    }

    /// The same by the pooled rule, as in a strict job, in which no leaf is opened: the forest's score
    /// without banks, with the lift of the payment's class in the pool of its leaves. `sigma` is the
    /// standard deviation of the noise in every count, if there is any.
    pub fn predict_pooled(
        &self,
        columns: &FeatureMatrix,
        class: impl Fn(usize) -> Severity,
        sigma: Option<f64>,
    ) -> Vec<f64> {
        let score = pooled_score((&self.forest, &self.totals, &self.cells), sigma);
        (0..columns.rows()).map(|row| score(columns.row(row), class(row).class())).collect()
    }
}

/// The score of a payment's features for its class by the pooled rule, as [`PlainCounts::predict_pooled`].
pub(super) fn pooled_score<'a>(
    (forest, totals, cells): (&'a PaymentsForest, &'a Totals, &'a ForestCells),
    sigma: Option<f64>,
) -> impl Fn(&[i32], usize) -> f64 + 'a {
    let trees = forest.spec().trees;
    // A class between others is the difference of two counts in every tree.
    let sigma = sigma.map(|sigma| sigma * libm::sqrt(2.0 * f64::from(trees)));
    let rule = PooledRule::new(trees, sigma);
    let alone =
        LeafScores::new(forest, totals, &ForestCells::new(forest), Prior::new(PRIOR_ROWS, None));
    move |features, class| {
        let own = alone.of(forest, features)[Severity::Clean.class()];
        let pool = forest.pool(totals, cells, features);
        rule.score(own, pool.classes[class], pool.rows) as f64 / ONE as f64
    }
}

/// The standard deviation of noise in opened counts with which one account's severity has
/// (`epsilon`, `delta`)-differential privacy, when it counts in at most `most_rows` payments and
/// whatever it is replaced by.
#[must_use]
pub fn sigma(forest: &PaymentsForest, most_rows: NonZeroU32, epsilon: f64, delta: f64) -> f64 {
    let sensitivity = libm::sqrt(forest.sensitivity_squared(most_rows.get()) as f64);
    sigma_for_zcdp(epsilon, 1, delta) * sensitivity
}
