//! The model between rounds: every party, authority and auditor computes it from opened sums.
//!
//! All of it is integer arithmetic. The state of an averaged model follows from the workload, the
//! opened moments and the last opened weights alone, so a party that joins late asks for those two
//! sums; other workloads say by [`Workload::needs_every_sum`] that each one is needed, in order.

use quorate_crypto::fixed::{CodecError, FixedPoint, round_half_even_div};
use quorate_crypto::merkle::{Hash, hash_parts};
use serde::{Deserialize, Serialize};

use super::{Progress, Purpose, Summed as _, Workload};
use crate::payload::{LOSS_BITS, MOMENT_BITS, OpenedSum};

/// Fractional bits of means and standard deviations in a [`MomentTable`].
pub const TABLE_BITS: u32 = 38;

/// Mean and standard deviation of one numeric column's u, in units of 2^-[`TABLE_BITS`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Moment {
    /// Mean.
    pub mean: i64,
    /// Standard deviation of the population; 0 for a constant column.
    pub std: i64,
}

/// Shared means and standard deviations, in the order of the numeric columns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MomentTable {
    /// Rows behind it.
    pub rows: u64,
    /// One entry per numeric column.
    pub columns: Vec<Moment>,
}

/// What every participant knows before a round.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModelState {
    /// Opened in round 0.
    pub moments: Option<MomentTable>,
    /// Parameters in fixed point, laid out as [`ModelSpec`](super::ModelSpec) says; the
    /// counts of naive Bayes, and the sums of statistics and tunings; empty for plain sums and trees.
    pub params: Vec<i64>,
    /// What some workloads know beside.
    pub progress: Progress,
}

/// Why an opened sum does not lead to a next state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ModelError {
    /// There is no such round, or it does not follow this state.
    #[error("round {0} does not follow this state")]
    Round(u32),
    /// The sum has another length than the workload's.
    #[error("opened sum has {got} values, expected {expected}")]
    Length {
        /// Values expected.
        expected: u64,
        /// Values given.
        got: u64,
    },
    /// The state follows from all sums, not from the one given.
    #[error("this model follows from every opened sum")]
    EverySum,
    /// No rows stand behind the sum, or it is none of real numbers.
    #[error("the opened sum cannot come from valid rows")]
    NotASum,
    /// The fixed-point code is not valid.
    #[error(transparent)]
    Codec(#[from] CodecError),
}

impl MomentTable {
    /// Means and standard deviations from the opened sums of q and q^2. Without rows they are 0.
    ///
    /// # Errors
    /// [`ModelError::NotASum`] when no rows have such sums.
    pub fn from_sum(sum: &OpenedSum) -> Result<Self, ModelError> {
        Self::from_job_sum(sum, 0)
    }

    /// As [`MomentTable::from_sum`], for a job with this `max_rows`, whose squares may lack their low bits.
    pub(super) fn from_job_sum(sum: &OpenedSum, max_rows: u64) -> Result<Self, ModelError> {
        let dropped = crate::internal::count_dropped_product_bits(max_rows);
        if is_empty(sum) {
            let columns = vec![Moment { mean: 0, std: 0 }; sum.body.len() / 2];
            return Ok(Self { rows: 0, columns });
        }
        let rows = i128::from(sum.rows);
        if rows == 0 || rows >= 1 << 40 || !sum.body.len().is_multiple_of(2) {
            return Err(ModelError::NotASum);
        }
        let (firsts, seconds) = sum.body.split_at(sum.body.len() / 2);
        let columns = firsts
            .iter()
            .zip(seconds)
            .map(|(first, second)| {
                let (first, second) = (i128::from(*first), i128::from(*second) << dropped);
                let mean = divide(first << (TABLE_BITS - MOMENT_BITS), rows)?;
                // rows^2 times the variance of q, exact; its scale is 2^(2 MOMENT_BITS).
                let spread = rows
                    .checked_mul(second)
                    .zip(first.checked_mul(first))
                    .and_then(|(a, b)| a.checked_sub(b))
                    .map(|spread| if dropped > 0 { spread.max(0) } else { spread })
                    .filter(|spread| *spread >= 0)
                    .ok_or(ModelError::NotASum)?;
                const { assert!(2 * MOMENT_BITS == TABLE_BITS) };
                // In two steps, because the scaled spread of many rows has more than 128 bits.
                let (whole, rest) = (spread / (rows * rows), spread % (rows * rows));
                let variance = (whole << TABLE_BITS) + divide(rest << TABLE_BITS, rows * rows)?;
                Ok(Moment { mean: narrow(mean)?, std: narrow(nearest_sqrt(variance))? })
            })
            .collect::<Result<_, ModelError>>()?;
        Ok(Self { rows: sum.rows, columns })
    }
}

/// Returns whether no row counts at any party. Such a sum keeps the model and is no error: otherwise the way in which a job ends
/// would show whether a party has a single row that counts.
pub(super) fn is_empty(sum: &OpenedSum) -> bool {
    sum.rows == 0 && sum.body.iter().all(|value| *value == 0)
}

/// The integer nearest to the square root of `value` >= 0; there are no ties.
pub(super) const fn nearest_sqrt(value: i128) -> i128 {
    let root = value.unsigned_abs().isqrt();
    let above = value.unsigned_abs() - root * root > root;
    root.cast_signed() + above as i128
}

/// num / den to the nearest integer, half to even; den is a row count.
pub(super) fn divide(num: i128, den: i128) -> Result<i128, ModelError> {
    round_half_even_div(num, den).ok_or(ModelError::NotASum)
}

pub(super) fn narrow(value: i128) -> Result<i64, ModelError> {
    i64::try_from(value).map_err(|_| ModelError::NotASum)
}

impl ModelState {
    /// The state before round 0 of job `job`.
    #[must_use]
    pub fn initial(workload: &Workload, code: &FixedPoint, job: &Hash) -> Self {
        each!(workload, spec => spec.initial(code, job), alone _ => Self::default())
    }

    /// A state without parameters.
    pub(super) const fn of(progress: Progress) -> Self {
        Self { moments: None, params: Vec::new(), progress }
    }

    /// The state after round `round`, whose opened sum is `sum`.
    ///
    /// # Errors
    /// [`ModelError`] when the sum is not one of that round.
    pub fn advance(
        &self,
        workload: &Workload,
        round: u32,
        sum: &OpenedSum,
    ) -> Result<Self, ModelError> {
        let payload = workload.payload(round).ok_or(ModelError::Round(round))?;
        let (expected, got) = (payload.body_len(), sum.body.len() as u64);
        // Sealed trees also take a result, which is shorter than their sum.
        if got != expected && !workload.is_sealed() {
            return Err(ModelError::Length { expected, got });
        }
        each!(workload, spec => spec.next(self, round, sum), alone _ => Err(ModelError::Round(round)))
    }

    /// The name of this state: domain, moments, parameters and progress.
    ///
    /// The round is left out on purpose: a training run that stands still repeats this hash, and
    /// the rule that no model hash is opened twice then stops the second sum over equal updates. A
    /// tree counts its levels, since each opens other counts.
    #[must_use]
    pub fn hash(&self) -> Hash {
        let mut moments = Vec::new();
        if let Some(table) = &self.moments {
            moments.extend_from_slice(&table.rows.to_le_bytes());
            for column in &table.columns {
                moments.extend_from_slice(&column.mean.to_le_bytes());
                moments.extend_from_slice(&column.std.to_le_bytes());
            }
        }
        let params: Vec<u8> = self.params.iter().flat_map(|value| value.to_le_bytes()).collect();
        match &self.progress {
            Progress::None => hash_parts("quorate/model/1", &[&moments, &params]),
            Progress::Forest(forest) => {
                hash_parts("quorate/model/3", &[&moments, &params, &forest.name()])
            }
            more => hash_parts("quorate/model/2", &[&moments, &params, &crate::wire::encode(more)]),
        }
    }
}

/// The state after round `round`, from nothing but the opened moments and `last`, the sum of
/// [the round that made it](Workload::model_round).
///
/// # Errors
/// [`ModelError::EverySum`] when the workload [needs every sum](Workload::needs_every_sum), otherwise
/// [`ModelError`] when a sum is not one of its round.
pub fn model_after(
    workload: &Workload,
    code: &FixedPoint,
    job: &Hash,
    round: u32,
    moments: &OpenedSum,
    last: &OpenedSum,
) -> Result<ModelState, ModelError> {
    if workload.needs_every_sum() {
        return Err(ModelError::EverySum);
    }
    let initial = ModelState::initial(workload, code, job);
    match workload.purpose(round).ok_or(ModelError::Round(round))? {
        // The model that it goes on from has the moments.
        _ if workload.whole_round(0) > 0 => {
            initial.advance(workload, workload.model_round(round), last)
        }
        Purpose::Train | Purpose::Evaluate => {
            let state = initial.advance(workload, 0, moments)?;
            state.advance(workload, workload.model_round(round), last)
        }
        _ => initial.advance(workload, round, last),
    }
}

/// The state after the rounds whose opened sums are given, from round 0 on.
///
/// # Errors
/// [`ModelError`] when a sum is not one of its round.
pub fn model_after_all<'a>(
    workload: &Workload,
    code: &FixedPoint,
    job: &Hash,
    sums: impl IntoIterator<Item = &'a OpenedSum>,
) -> Result<ModelState, ModelError> {
    let initial = ModelState::initial(workload, code, job);
    (0..).zip(sums).try_fold(initial, |state, (round, sum)| state.advance(workload, round, sum))
}

impl Workload {
    /// Returns the mean loss of the model at the start of a training round, from that round's sum.
    #[must_use]
    pub fn loss_before_round(&self, sum: &OpenedSum, code: &FixedPoint) -> Option<f64> {
        // Newton's method sums losses in a unit of its own.
        let frac_bits =
            if self.is_newton() { u8::try_from(LOSS_BITS).ok()? } else { code.frac_bits };
        mean_loss(sum, &FixedPoint { frac_bits, ..*code })
    }
}

/// Mean loss before the local training behind an opened sum of weights.
#[must_use]
pub fn mean_loss(sum: &OpenedSum, code: &FixedPoint) -> Option<f64> {
    let word = sum.body.first()?;
    let scale = 2f64.powi(i32::from(code.frac_bits));
    (sum.rows > 0).then(|| *word as f64 / scale / sum.rows as f64)
}
