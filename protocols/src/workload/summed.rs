//! What every workload of secure sums says of itself.

use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::merkle::Hash;

use super::{
    Fairness, ModelError, ModelState, Purpose, RealTarget, Robust, Schema, Workload, default_rows,
};
use crate::payload::{OpenedSum, PayloadKind};
use crate::policy::NoiseSpec;

/// Why most workloads hold no rows out of a training, and what to do.
pub(super) const NO_HELD_OUT: &str = "remove it, or add a table [train] or [boost] to the job";

/// How much sums tell where no noise is added, and so who must stand behind them. Each includes those above it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Detail {
    /// Sums and means: each may be of other parties.
    Sums,
    /// Counts of rows: all of a job are over one set of parties, whom each knows before it gives its own.
    Counts,
    /// Some of them of few rows: three parties take part beside the colluders.
    FewRows,
    /// One after another over the same rows: every party of the job is in each.
    SameRows,
}

/// What is the same in all rounds of a workload.
#[derive(Clone, Copy, Debug)]
pub(super) struct Facts<'a> {
    /// Secure sums.
    pub rounds: u32,
    /// Rounds of the whole training that precede this job's first round.
    pub before: u32,
    /// What the sums are for, but for those that the next two name.
    pub purpose: Purpose,
    /// Whether the first sum is of moments.
    pub begins_with_moments: bool,
    /// Whether the last sum counts held-out rows alone.
    pub ends_with_counts: bool,
    /// Whether parties hold rows out of the training.
    pub holds_out: bool,
    /// The columns of the tables.
    pub schema: Option<&'a Schema>,
    /// The range of the target, where it is a number.
    pub real: Option<&'a RealTarget>,
    /// Values of a vector, where parties have no tables.
    pub vector: Option<u64>,
    /// Bound on the rows of one party.
    pub max_rows: u64,
    /// Whether rows are scored by a model that is trained already: a number may be missing in any column.
    pub fills_gaps: bool,
    /// Whether a party counts as one row, however many it has.
    pub counts_party: bool,
    /// Whether a state follows from all sums before it.
    pub needs_every_sum: bool,
    /// Whether the aggregator may erase the sums after the job. Released versions replay them, so only for jobs that they reject.
    pub erases_sums: bool,
    /// How much exact sums tell.
    pub detail: Detail,
    /// Whether a job without a quorum waits for all of its parties.
    pub is_of_all: bool,
    /// The clip by which noise is sized.
    pub clip: Option<f64>,
    /// Groups of parties with sums of their own; 1 for none.
    pub groups: u32,
}

impl<'a> Facts<'a> {
    /// Sums of vectors.
    pub(super) const VECTORS: Self = Self {
        rounds: 1,
        before: 0,
        purpose: Purpose::Sum,
        begins_with_moments: false,
        ends_with_counts: false,
        holds_out: false,
        schema: None,
        real: None,
        vector: None,
        max_rows: default_rows(),
        fills_gaps: false,
        counts_party: false,
        needs_every_sum: false,
        erases_sums: false,
        detail: Detail::Sums,
        is_of_all: false,
        clip: None,
        groups: 1,
    };

    /// One sum of counts of a table.
    pub(super) const fn counts(schema: &'a Schema, max_rows: u64) -> Self {
        let schema = Some(schema);
        Self { purpose: Purpose::Counts, schema, max_rows, detail: Detail::Counts, ..Self::VECTORS }
    }

    /// What a round is for.
    pub(super) const fn purpose(&self, round: u32) -> Purpose {
        let is_last = round + 1 >= self.rounds;
        if self.begins_with_moments && self.before == 0 && round < self.groups {
            Purpose::Moments
        } else if self.ends_with_counts && is_last {
            Purpose::Evaluate
        } else {
            self.purpose
        }
    }

    /// The round that made the model which stands after `round`.
    pub(super) const fn model_round(&self, round: u32) -> u32 {
        let last = self.rounds.saturating_sub(1);
        if self.ends_with_counts && round >= last { last.saturating_sub(1) } else { round }
    }
}

/// What a job file says beside its workload, as far as a workload's own settings follow from it.
#[derive(Clone, Debug, Default)]
pub struct JobTerms {
    /// Most parties.
    pub parties: u32,
    /// Rows that are held out of the training, in thousandths.
    pub held_out_permille: Option<u16>,
    /// Whether noise is added.
    pub has_noise: bool,
    /// Whether Newton's method can be taken: its exact sums are of all of three or more parties.
    pub allows_newton: bool,
    /// Whether groups of people are to be treated alike, and how.
    pub fair: Option<Fairness>,
    /// Whether the influence of a party is to be bounded, and how.
    pub robust: Option<Robust>,
}

/// A workload whose rounds are secure sums. Beside this, each has its [`Facts`], and `check`, which refuses what is out
/// of bounds.
pub(super) trait Summed {
    /// What round `round` sums.
    fn payload(&self, round: u32) -> PayloadKind;

    /// The first of each run of rounds with payloads alike; some may lie beyond the last.
    fn distinct_rounds(&self) -> Vec<u32> {
        vec![0]
    }

    /// The state before round 0 of job `job`.
    fn initial(&self, _code: &FixedPoint, _job: &Hash) -> ModelState {
        ModelState::default()
    }

    /// The state after round `round`, whose opened sum has the length of its payload. That of counts are the counts.
    ///
    /// # Errors
    /// [`ModelError`] when the sum is not one of that round.
    fn next(&self, state: &ModelState, _: u32, sum: &OpenedSum) -> Result<ModelState, ModelError> {
        Ok(ModelState { params: sum.body.clone(), ..state.clone() })
    }

    /// What of a state scores rows.
    fn finished(&self, state: &ModelState) -> ModelState {
        state.clone()
    }

    /// Whether rows can be scored with this [finished](Self::finished) state, whoever sends it.
    fn is_model(&self, _state: &ModelState) -> bool {
        false
    }

    /// Whether it looks at this [finished](Self::finished) model of a training.
    fn looks_at(&self, _training: &Workload, _model: &ModelState) -> bool {
        false
    }

    /// What adding or removing one unit moves the exact sum of a round by, at most: L2 norm for Gaussian noise, L1 norm
    /// for Laplace noise.
    fn moved_by(&self, _noise: &NoiseSpec, _round: u32) -> f64 {
        f64::INFINITY
    }

    /// Why it cannot carry this noise, if it cannot.
    fn noise_fault(&self, noise: &NoiseSpec) -> Option<&'static str>;

    /// What its sums tell, for whoever decides whether to take part.
    fn tells(&self) -> String;

    /// What people call what it makes.
    fn name(&self) -> &'static str {
        "model"
    }

    /// Why it cannot hold rows out of the training, and what to do, if it cannot.
    fn held_out_fault(&self) -> Option<&'static str> {
        Some(NO_HELD_OUT)
    }

    /// With the settings that follow from the rest of the job file, if any do.
    fn settled(&self, _terms: &JobTerms) -> Option<Workload> {
        None
    }
}
