//! Implements the network's part of a training that keeps its model, by accounts or as the paper's forest.

use std::collections::{BTreeMap, HashMap};

use quorate_crypto::dp::account::sigma_for_zcdp;
use quorate_crypto::keys::VerifyKey;
use quorate_crypto::secret::Secret;
use quorate_protocols::internal::{count_in_clear, find_test_seed};
use quorate_protocols::job::{Manifest, Privacy, ThresholdSpec};
use quorate_protocols::policy::{Mechanism, NoiseSpec, Unit};
use quorate_protocols::pv4fad::bank::Accounts;
use quorate_protocols::pv4fad::forest::{
    BITS, ForestCells, ForestError, LABELS, LeafScores, PaymentsForest, Prior, Totals,
};
use quorate_protocols::pv4fad::messages::Account;
use quorate_protocols::pv4fad::network::{CellAssignment, PaymentSides};
use quorate_protocols::pv4fad::{PROTOCOL_ID, PaymentsJobSpec, PaymentsParams};
use quorate_protocols::rejection::Rejection;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::Workload;
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use super::account_lifts::{SideCounts, SideLifts};
use super::account_rows::{CellRule, SideActivity, assign_cells, list_accounts};
use super::bank::AccountBook;
use super::exchange::Rates;
use super::features::{FeatureMatrix, History};
use super::file::{PaymentFile, PaymentScore};
use super::kept_model::{PaymentsModel, Scorer};
use super::model::{PRIOR_ROWS, Sample, find_training_days, forest_spec};
use super::random_forest::{Growth, RandomForest, grow_forest};
use super::record::Payment;
use super::rules::PaymentRules;
use super::{PaymentsError, bank_name};
use crate::job::payments::{PaymentsRequest, plan_payments};

/// What the network draws its two forests from.
#[derive(Clone, Copy)]
pub struct ForestSeeds {
    /// Of the paper's forest, or of the sample of accounts.
    pub joint: [u8; 32],
    pub alone: u64,
}

impl ForestSeeds {
    /// Returns the seeds, and the generator of the network's other choices. `derive` gives a secret for each purpose.
    pub fn draw(derive: impl Fn(&'static str) -> Secret<[u8; 32]>) -> (Self, ChaCha20Rng) {
        let seed = |domain| find_test_seed(domain, "network", 0).unwrap_or_else(|| derive(domain));
        let mut rng = ChaCha20Rng::from_seed(*seed("quorate/pv-model/1").expose());
        (Self { joint: *seed("quorate/pv-forest/1").expose(), alone: rng.next_u64() }, rng)
    }
}

/// The rows that the banks are asked about.
#[derive(Default)]
pub struct ListedRows {
    pub sides: Vec<PaymentSides>,
    /// The cell in each tree, row by row.
    cells: Vec<u16>,
    trees: usize,
}

impl CellAssignment for ListedRows {
    fn cell(&self, tree: u16, row: usize) -> u16 {
        self.cells.get(row * self.trees + usize::from(tree)).copied().unwrap_or(0)
    }
}

/// Returns the banks and the accounts of a payment.
///
/// # Errors
/// If a bank's name is no party's.
pub fn find_sides(payment: &Payment) -> Result<PaymentSides, Rejection> {
    let account =
        |account: &str, name: &str| Account { account: account.into(), name: name.into() };
    Ok(PaymentSides {
        banks: [bank_name(&payment.sender_bank)?, bank_name(&payment.receiver_bank)?],
        accounts: [
            account(&payment.ordering_account, ""),
            account(&payment.beneficiary_account, &payment.beneficiary_name),
        ],
    })
}

/// Returns the deviation of the noise in an opened count, to which `shares` banks have added.
#[must_use]
pub fn find_count_sigma(job: &PaymentsParams, shares: usize) -> Option<f64> {
    let parts = shares as f64 / f64::from(job.noise_divisor().max(1));
    Some(job.sigma()? * libm::sqrt(parts))
}

fn unfit(error: impl std::fmt::Display) -> PaymentsError {
    PaymentsError::Setting(error.to_string())
}

/// The paper's forest, before the banks are asked.
pub struct ForestTraining {
    pub sample: Sample,
    /// The columns that the forest splits.
    pub columns: FeatureMatrix,
    pub forest: PaymentsForest,
}

impl ForestTraining {
    /// Prepares a training on the first days of `payments`.
    ///
    /// # Errors
    /// If the job's forest is too large.
    pub fn of_first_days(
        payments: &[Payment],
        job: &PaymentsParams,
        seeds: ForestSeeds,
        rules: PaymentRules,
    ) -> Result<Self, ForestError> {
        let (sample, _) =
            Sample::of_days(payments, &HashMap::new(), &find_training_days(payments), rules);
        Ok(Self::of_sample(sample, job, seeds)?.0)
    }

    /// Returns the network's own forest too.
    fn of_sample(
        sample: Sample,
        job: &PaymentsParams,
        seeds: ForestSeeds,
    ) -> Result<(Self, RandomForest), ForestError> {
        let (alone, scores) = sample.fit_forest(&sample.columns, seeds.alone);
        let columns = sample.stacked(&scores);
        let depth = u32::from(job.cells / 2).ilog2();
        let forest =
            PaymentsForest::draw(&forest_spec(&columns, job.trees.into(), depth, seeds.joint))?;
        Ok((Self { sample, columns, forest }, alone))
    }

    /// Returns a row for each training payment among `all`.
    ///
    /// # Errors
    /// As [`find_sides`].
    pub fn list_rows(&self, all: &[Payment]) -> Result<ListedRows, Rejection> {
        let mut rows =
            ListedRows { trees: self.forest.spec().trees as usize, ..ListedRows::default() };
        for row in self.sample.training.iter().copied() {
            rows.sides.push(find_sides(&all[row])?);
            let (label, leaves) =
                (u16::from(self.sample.labels[row]), self.forest.leaves(self.columns.row(row)));
            rows.cells.extend(leaves.map(|leaf| 2 * u16::try_from(leaf).unwrap_or(0) + label));
        }
        Ok(rows)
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
}

/// What the network computes from its payments before it asks the banks.
pub struct PaymentsTraining {
    banks: Vec<String>,
    newest: u64,
    history: History,
    alone: RandomForest,
    rules: PaymentRules,
    rates: Rates,
    /// The share of anomalous payments.
    base_rate: f64,
    method: Method,
}

#[expect(clippy::large_enum_variant, reason = "a job has one")]
enum Method {
    Forest(ForestTraining),
    Accounts([SideActivity; 2]),
}

impl PaymentsTraining {
    /// Prepares a training on the labelled payments of a `file`, and returns the rows for the banks.
    ///
    /// # Errors
    /// If the job's forest is too large.
    pub fn new(
        file: &mut PaymentFile,
        (spec, job): (&PaymentsJobSpec, &PaymentsParams),
        seeds: ForestSeeds,
        rules: PaymentRules,
        cell_rule: CellRule,
    ) -> Result<(Self, ListedRows), PaymentsError> {
        let rates =
            if rules == PaymentRules::Current { file.convert_training() } else { Rates::default() };
        let payments = &file.training;
        let (sample, history) = Sample::of_days(payments, &HashMap::new(), &(0..u64::MAX), rules);
        let cases = sample.labels.iter().filter(|label| **label).count();
        let (alone, method, rows) = if job.is_by_accounts() {
            // Only the network sees this forest, so it needs no secret seed, and the same payments give the same one.
            let growth = Growth::standard(sample.columns.ranges.len(), 0);
            let growth = Growth { trees: spec.trees.into(), depth: spec.depth.into(), ..growth };
            let Sample { columns, labels, training, .. } = &sample;
            let (alone, _) = grow_forest(columns, labels, &sample.list_payers(), training, growth);
            let accounts = list_accounts(payments).map_err(unfit)?;
            let method = Method::Accounts(SideActivity::measure(&accounts));
            let cells = assign_cells(&accounts, cell_rule, seeds.joint);
            let sides = accounts.into_iter().map(|account| account.sides).collect();
            (alone, method, ListedRows { sides, cells, trees: 1 })
        } else {
            let (forest, alone) = ForestTraining::of_sample(sample, job, seeds).map_err(unfit)?;
            let rows = forest.list_rows(payments).map_err(unfit)?;
            (alone, Method::Forest(forest), rows)
        };
        let banks = spec.banks.iter().map(ToString::to_string).collect();
        let newest = payments.iter().map(|payment| payment.timestamp).max().unwrap_or(0);
        let base_rate = cases as f64 / payments.len().max(1) as f64;
        Ok((Self { banks, newest, history, alone, rules, rates, base_rate, method }, rows))
    }

    /// Returns the model of the opened `counts` of those `rows` that are `counted`. Their noise has the deviation `sigma`.
    ///
    /// # Errors
    /// If the counts are of another job.
    pub fn to_model(
        &self,
        (rows, counted): (&ListedRows, &[bool]),
        counts: &[i64],
        sigma: Option<f64>,
    ) -> Result<PaymentsModel, ForestError> {
        let scorer = match &self.method {
            Method::Forest(training) => Scorer::Forest {
                leaves: training.score_leaves(counted, counts, sigma)?,
                forest: training.forest.spec().clone(),
            },
            Method::Accounts(activity) => {
                let mut sizes = [[0; LABELS]; 2];
                for (cell, _) in rows.cells.iter().zip(counted).filter(|(_, counts)| **counts) {
                    if let Some(size) = sizes.as_flattened_mut().get_mut(usize::from(*cell)) {
                        *size += 1;
                    }
                }
                let &[payers, payees] = counts.as_chunks::<BITS>().0.as_chunks::<LABELS>().0 else {
                    return Err(ForestError::Shape(counts.len(), 2 * LABELS * BITS));
                };
                let sigma = sigma.unwrap_or(0.0);
                let find_lifts = |side: usize, counts| SideLifts {
                    lifts: SideCounts { rows: sizes[side], counts, sigma }.find_lifts(),
                    mean_payments: activity[side].mean_payments(),
                };
                Scorer::Accounts {
                    base_rate: self.base_rate,
                    sides: [find_lifts(0, payers), find_lifts(1, payees)],
                }
            }
        };
        let (banks, history, alone) =
            (self.banks.clone(), self.history.clone(), self.alone.clone());
        let (newest, rules, rates) = (self.newest, self.rules, self.rates.clone());
        Ok(PaymentsModel {
            banks,
            schemas: Vec::new(),
            newest,
            history,
            alone,
            rules,
            rates,
            scorer,
        })
    }

    /// Returns the model that the roles of a `job` train on these `rows`, without encryption. Lists and noise follow from `seed`.
    ///
    /// # Errors
    /// If the job's noise is too large, or a bank has no book.
    pub fn finish_in_clear(
        &self,
        rows: &ListedRows,
        books: &HashMap<String, AccountBook>,
        job: &PaymentsParams,
        seed: [u8; 32],
    ) -> Result<PaymentsModel, PaymentsError> {
        let book = |bank| Some((bank_name(bank).ok()?, books.get(bank)? as &dyn Accounts));
        let banks = BTreeMap::from_iter(books.keys().filter_map(|bank| book(bank.as_str())));
        let counts = count_in_clear(job, &banks, &rows.sides, rows, seed).map_err(unfit)?;
        let (counted, sigma) = (vec![true; rows.sides.len()], find_count_sigma(job, banks.len()));
        self.to_model((rows, &counted), &counts, sigma).map_err(unfit)
    }
}

/// Trains in the clear without the newest `share` of the payments, and scores those.
///
/// # Errors
/// As [`PaymentsTraining::new`] and [`PaymentsTraining::finish_in_clear`].
pub fn score_held_out(
    file: PaymentFile,
    books: &HashMap<String, AccountBook>,
    (spec, job): (&PaymentsJobSpec, &PaymentsParams),
    share: f64,
) -> Result<Vec<PaymentScore>, PaymentsError> {
    let ((mut oldest, newest), (seeds, _)) =
        (file.hold_out(share), ForestSeeds::draw(|_| Secret::new([0; 32])));
    let (training, rows) = PaymentsTraining::new(
        &mut oldest,
        (spec, job),
        seeds,
        PaymentRules::Current,
        CellRule::Sampled,
    )?;
    drop(oldest);
    training
        .finish_in_clear(&rows, books, job, [1; 32])?
        .score_in_clear(&newest, books)
        .map_err(unfit)
}

/// Returns the default job of `quorate job create --payments` for a training in the clear. Its `noise` is an epsilon and a delta.
///
/// # Errors
/// If a bank's name is no party's.
pub fn plan_in_clear<'a>(
    banks: impl Iterator<Item = &'a String>,
    is_forest: bool,
    noise: Option<(f64, f64)>,
) -> Result<(PaymentsJobSpec, PaymentsParams), Rejection> {
    let banks = banks.map(|bank| bank_name(bank)).collect::<Result<Vec<_>, _>>()?;
    let holders = u32::try_from(banks.len()).unwrap_or(u32::MAX);
    let request =
        PaymentsRequest { is_forest, has_noise: noise.is_some(), ..PaymentsRequest::default() };
    let (spec, data_set) =
        (plan_payments(Name::new("network")?, banks, request), Name::new("accounts")?);
    let privacy = noise.map_or(Privacy::None, |(epsilon, delta)| {
        let (unit, mechanism, multiplier) =
            (Unit::Record, Mechanism::Gaussian, sigma_for_zcdp(epsilon, 1, delta));
        Privacy::Noise(NoiseSpec {
            unit,
            mechanism,
            multiplier,
            clip: 1.0,
            epsilon,
            delta,
            data_set,
        })
    });
    let workload = Workload::Payments(spec.clone());
    let plain = Manifest::plain(
        spec.network.clone(),
        VerifyKey([0; 32]),
        Vec::new(),
        PROTOCOL_ID,
        workload,
    );
    let threshold = Some(ThresholdSpec { holders, threshold: holders });
    Ok((spec, PaymentsParams::of(&Manifest { quorum: holders, threshold, privacy, ..plain })?))
}
