//! Releases one histogram for each column of a table, by the Gaussian mechanism with a threshold.
//!
//! # Security
//! A row adds 1 to one cell in each of F columns. In the cells that other rows fill too, noise of deviation 4.7 √F makes it
//! 1 / (2 · 4.7²)-zCDP, which is epsilon 1 at a delta below 5 · 10^-7. One of the cells that only this row fills is kept with a
//! probability of at most another 5 · 10^-7.

use std::collections::BTreeMap;

use quorate_crypto::dp::{DiscreteGaussian, Ratio};
use quorate_protocols::internal::find_test_seed;
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng as _;
use zeroize::Zeroizing;

use crate::error::LearnError;
use crate::table::schema_cells::SchemaCell;

/// What one schema file costs.
pub(crate) const EPSILON: f64 = 1.0;
/// The variance of the noise for each column, which is 4.7².
const VARIANCE: Ratio = Ratio { num: 2209, den: 100 };
/// The probability that a file shows a cell which one row fills alone.
const LONE_CELL_RISK: f64 = 5e-7;

/// The cells of a column that are kept, with their noisy counts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct KeptCells(pub(super) BTreeMap<SchemaCell, usize>);

impl KeptCells {
    /// Returns the rows in some of the cells.
    pub(super) fn count(&self, is_counted: impl Fn(&SchemaCell) -> bool) -> usize {
        self.0.iter().filter(|(cell, _)| is_counted(cell)).map(|(_, rows)| rows).sum()
    }

    pub(super) fn count_all(&self) -> usize {
        self.0.values().sum()
    }
}

/// The noise and the threshold for a table's histograms.
pub(super) struct Mechanism {
    noise: DiscreteGaussian,
    pub(super) deviation: f64,
    /// The least noisy count that is kept.
    pub(super) least_rows: usize,
}

impl Mechanism {
    pub(super) fn new(columns: usize) -> Result<Self, LearnError> {
        let variance = Ratio { num: VARIANCE.num * columns as u64, ..VARIANCE };
        let noise = DiscreteGaussian::new(variance)
            .map_err(|error| LearnError::Data(format!("cannot draw noise: {error}")))?;
        let deviation = (variance.num as f64 / variance.den as f64).sqrt();
        // The density is convex in the tail, so the continuous tail from n - 1/2 bounds the discrete one from n.
        let bound_tail = |noise: usize| {
            libm::erfc((noise as f64 - 0.5) / deviation / std::f64::consts::SQRT_2) / 2.0
        };
        let mut least_noise = 1;
        while bound_tail(least_noise) > LONE_CELL_RISK / columns as f64 {
            least_noise += 1;
        }
        Ok(Self { noise, deviation, least_rows: 1 + least_noise })
    }

    /// Counts one cell of each row, and returns those whose noisy count reaches the threshold.
    pub(super) fn release(
        &self,
        cells: impl Iterator<Item = SchemaCell>,
        rng: &mut ChaCha20Rng,
    ) -> KeptCells {
        let mut counts = BTreeMap::<SchemaCell, i64>::new();
        for cell in cells {
            *counts.entry(cell).or_default() += 1;
        }
        let keep = |(cell, rows): (SchemaCell, i64)| {
            let noisy = usize::try_from(rows + self.noise.sample(rng)).ok()?;
            (noisy >= self.least_rows).then_some((cell, noisy))
        };
        KeptCells(counts.into_iter().filter_map(keep).collect())
    }

    /// Returns the rows of the table, by the column whose kept cells surely hold the most.
    pub(super) fn estimate_rows<'a>(&self, columns: impl Iterator<Item = &'a KeptCells>) -> usize {
        let bound_rows = |cells: &KeptCells| {
            cells.count_all() as f64 - 2.0 * self.deviation * (cells.0.len() as f64).sqrt()
        };
        let fullest = columns.max_by(|one, other| bound_rows(one).total_cmp(&bound_rows(other)));
        fullest.map_or(0, KeptCells::count_all)
    }
}

/// Returns the randomness of one file's noise, which is the system's unless a test has seeded it.
pub(super) fn draw_rng(table: &str) -> Result<ChaCha20Rng, LearnError> {
    let mut seed = Zeroizing::new([0; 32]);
    match find_test_seed("schema", table, 0) {
        Some(test_seed) => *seed = *test_seed.expose(),
        None => getrandom::fill(&mut *seed)
            .map_err(|error| LearnError::Data(format!("cannot draw noise: {error}")))?,
    }
    Ok(ChaCha20Rng::from_seed(*seed))
}
