//! What a job computes: the workload in its manifest, and the payload of every round.
//!
//! A workload is one file or folder here: its settings and their bounds, what its rounds sum, how its state follows from
//! the sums, how much noise hides a row, and what it tells. `list.rs` has one line for each.
//!
//! Everything here is part of the manifest's bytes, so two parties that agree on the manifest hash
//! agree on the columns, the model, the seed and the number of rounds. Real-valued settings are
//! encoded by their IEEE bits.

use quorate_crypto::fixed::{CodecError, FixedPoint};
use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Ring;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::payload::{MANY_ROWS, PayloadKind, PayloadSpec};
use crate::policy::NoiseSpec;

#[macro_use]
mod list;

list_workloads!(define_workloads $);

mod audit;
mod average;
mod bayes;
pub(crate) mod boost;
mod bounds;
mod buckets;
mod by_name;
mod compare;
mod evaluate;
mod next;
mod packed;
mod payments;
mod roles;
mod schema;
mod state;
mod stats;
mod sum;
mod summed;
mod table;
mod train;
mod tree;
mod tune;
mod vertical;
pub(crate) mod written_column;

pub use audit::{ATTACKS, AuditSpec, AuditedTraining, FALSE_ALARMS, FullAuditSpec};
pub use average::AverageSpec;
pub use bayes::{BayesSpec, BayesTable};
pub use boost::{
    BOOST_EDITION, BestTrees, Boost, BoostNode, BoostSpec, BoostSplit, BoostStep, BoostTree,
    ColumnCells, Forest, HistogramLayout, SCORE_BITS, Splits, tree_columns,
};
pub use bounds::{
    DEFAULT_CODE, MAX_COLUMNS, MAX_DIM, MAX_HIDDEN, MAX_LEVELS, MAX_NAME_BYTES, MAX_ROUNDS,
    MAX_ROWS, MIN_TABLE_ROWS, WorkloadError,
};
pub use buckets::{BUCKET_RATIO, Buckets, SIDE_BUCKETS};
pub use by_name::ByName;
pub use compare::{COMPARED_GROUPS, CompareSpec};
pub use evaluate::{
    EvaluateSpec, FINE_BINS, FINE_LIMIT, JOINED_BUCKETS, NOISY_BINS, NUMBER_CELLS, ScoredModel,
};
pub use list::{NamedSchemas, WorkloadDefinition, WorkloadTable, add_schemas};
pub use next::NextSpec;
pub use packed::Packed;
pub use payments::{
    MAX_CLASS_BITS, MAX_PAYMENTS, MAX_QUERIED, PART_ROWS, PaymentsJobSpec, QueryLimits,
};
#[doc(hidden)]
pub use roles::{BinnedSigns, SkewedBins};
pub use roles::{ColumnRole, WeightBounds};
pub use schema::{
    Column, ColumnKind, ColumnPart, MISSING_LEVEL, Missing, Quantity, RealTarget, Schema,
};
pub use state::{
    ModelError, ModelState, Moment, MomentTable, TABLE_BITS, mean_loss, model_after,
    model_after_all,
};
pub use stats::StatsSpec;
pub use sum::SumSpec;
pub use summed::JobTerms;
pub use table::{MAX_BINS, TableSpec};
pub use train::{
    ColumnScaling, EvaluatedSpec, FairBy, FairSpec, Fairness, Gathered, LocalSpec, MAX_CLIP,
    MAX_STEP_ROWS, MIN_CLIP, ModelSpec, Newton, Robust, RobustBy, RobustSpec, SCORE_BINS,
    SCORE_LIMIT, ScaledSpec, StepSpec, Steps, TrainSpec, factor, reaches, rotation_seed, solve,
};
pub use tree::{MAX_DEPTH, MAX_FRONTIER, Tree, TreeNode, TreeSpec, TreeTable};
pub use tune::{LOSS_STEPS, MOST_LOSS, TuneKey, TuneSpec};
pub use vertical::{
    AdditiveLoss, AdditiveModel, BATCH_PER_FEATURE, Block, LabelPrivacy, MAX_BATCH, MAX_BLOCKS,
    MAX_OUTPUTS, MAX_VERTICAL_FEATURES, MAX_VERTICAL_ROWS, TargetKind, VerticalModel, VerticalSpec,
    VerticalTrees,
};

use bounds::{default_rows, distinct, one, real, within};
use summed::{Detail, Facts, Summed};

/// Fewest parties beside the colluders behind each sum of LEGATO. One of them may be curious and knows its own values; of
/// two others the sum of two numbers and that of their squares would be the two numbers.
const LEGATO_PARTIES: u32 = 4;

/// What one secure sum is for; part of its label.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, ToSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum Purpose {
    /// Row counts, sums and sums of squares of the numeric columns.
    Moments,
    /// Locally trained weights times row counts.
    Train,
    /// Plain vectors of integers.
    Sum,
    /// Clipped gradients, or clipped changes of weights.
    Steps,
    /// Rows in the cells of a table.
    Counts,
    /// Held-out rows by class and by the score of a model.
    Evaluate,
}

impl Purpose {
    /// All purposes.
    pub const ALL: [Self; 6] =
        [Self::Moments, Self::Train, Self::Sum, Self::Steps, Self::Counts, Self::Evaluate];

    /// The purpose for which the model that a sum starts from counts as opened. A model's held-out
    /// counts are opened once: with the weights that start from it, or alone.
    #[must_use]
    pub const fn opens_as(self) -> Self {
        match self {
            Self::Evaluate => Self::Train,
            other => other,
        }
    }
}

/// The family of a workload, as the status of a job reports it.
///
/// Released clients cannot read a list of jobs that contains an unknown kind. So a new workload uses the closest existing kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum WorkloadKind {
    /// Sums of integer vectors.
    Sum,
    /// Training of a model.
    Train,
    /// A decision tree.
    Tree,
    /// Naive Bayes.
    Bayes,
    /// A linear model over columns of different parties.
    Vertical,
    /// A forest of a payment network and its banks.
    Payments,
    /// Weighted means of real vectors.
    Average,
    /// Statistics of a table.
    Stats,
    /// Boosted trees.
    Boost,
    /// The best settings of a training.
    Tune,
    /// How a finished model does.
    Evaluate,
    /// Whether models give away who was in their training.
    Audit,
}

/// What a model's state knows beside its parameters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Progress {
    /// Nothing.
    #[default]
    None,
    /// Of steps along sums of clipped vectors.
    Steps(Steps),
    /// A tree.
    Tree(Tree),
    /// Means of vectors: the name of the last sum, from which anybody reads them.
    Mean(Hash),
    /// Boosted trees.
    Boost(Boost),
    /// Of a regression by Newton's method.
    Newton(Newton),
    /// Boosted trees from the second edition on.
    Forest(Forest),
    /// Rows of each group and class, by which a fair training weighs rows.
    Groups(Vec<i64>),
    /// The same with noise, of steps along sums of clipped vectors.
    FairSteps(Vec<i64>, Steps),
    /// What groups of parties have said in the middle of a step.
    Robust(Gathered),
}

impl Workload {
    /// What it says of all its rounds, if these are secure sums.
    const fn facts(&self) -> Option<Facts<'_>> {
        each!(self, spec => Some(spec.facts()), alone _ => None)
    }

    /// Whether parties find their common rows first.
    #[must_use]
    pub const fn aligns_rows(&self) -> bool {
        matches!(self, Self::Vertical(_))
    }

    /// What is trained: itself, or the whole of a training that goes on.
    #[must_use]
    pub const fn whole(&self) -> &Self {
        match self {
            Self::Next(next) => &next.workload,
            other => other,
        }
    }

    /// The earlier model that a training continues from, if it does.
    #[must_use]
    pub const fn continued(&self) -> Option<&NextSpec> {
        match self {
            Self::Next(next) => Some(next),
            _ => None,
        }
    }

    /// Whether it trains a model that scores rows of tables.
    #[must_use]
    pub const fn trains_on_tables(&self) -> bool {
        let is_counted = matches!(self.whole(), Self::Boost(_) | Self::Tree(_) | Self::Bayes(_));
        is_counted || self.train().is_some()
    }

    /// Whether it judges a finished model by other rows.
    #[must_use]
    pub const fn judges_model(&self) -> bool {
        matches!(self, Self::Evaluate(EvaluateSpec { model: Some(_), .. }))
    }

    /// The model that is trained on rows with the same columns at all parties, if one is.
    #[must_use]
    pub const fn train(&self) -> Option<&TrainSpec> {
        match self.whole() {
            Self::Train(spec)
            | Self::Evaluated(EvaluatedSpec { train: spec, .. })
            | Self::Fair(FairSpec { train: spec, .. })
            | Self::Robust(RobustSpec { train: spec, .. }) => Some(spec),
            Self::Scaled(spec) => Some(&spec.workload.train),
            _ => None,
        }
    }

    /// Whether parties hold rows out of the training, to tell how good it is.
    #[must_use]
    pub const fn holds_out(&self) -> bool {
        matches!(self.facts(), Some(Facts { holds_out: true, .. }))
    }

    /// Whether a regression is trained by Newton's method.
    #[must_use]
    pub const fn is_newton(&self) -> bool {
        matches!(self.train(), Some(spec) if spec.is_newton())
    }

    /// Values of the vectors that parties' own programs give; `None` where parties have tables.
    #[must_use]
    pub const fn vector_len(&self) -> Option<u64> {
        match self.facts() {
            Some(facts) => facts.vector,
            None => None,
        }
    }

    /// Whether its only sum tells all that it finds, of tables.
    #[must_use]
    pub const fn tells_at_once(&self) -> bool {
        matches!(self.facts(), Some(Facts { rounds: 1, vector: None, .. }))
    }

    /// Whether these vectors are of real numbers, of which means are opened.
    #[must_use]
    pub const fn has_reals(&self) -> bool {
        matches!(self.facts(), Some(Facts { vector: Some(_), purpose: Purpose::Train, .. }))
    }

    /// Whether a model's scores are the margins of a support vector machine, and no probabilities.
    #[must_use]
    pub const fn has_margins(&self) -> bool {
        matches!(self.train(), Some(TrainSpec { model: ModelSpec::Svm { .. }, .. }))
    }

    /// Whether groups of people are treated alike.
    #[must_use]
    pub const fn is_fair(&self) -> bool {
        matches!(self, Self::Fair(_))
    }

    /// Whether no party has more than a bounded influence.
    #[must_use]
    pub const fn is_robust(&self) -> bool {
        self.robust().is_some()
    }

    /// Returns the settings of a robust training, with or without a declared scaling.
    const fn robust(&self) -> Option<&RobustSpec> {
        match self {
            Self::Robust(spec) => Some(spec),
            Self::Scaled(spec) => Some(&spec.workload),
            _ => None,
        }
    }

    /// Whether it works with the usual code of real numbers alone.
    #[must_use]
    pub const fn fixes_code(&self) -> bool {
        self.is_newton() || self.is_robust()
    }

    /// Groups of parties with sums of their own: each round is one of them, in turn, and each party in one group. 1 where all
    /// parties are in each sum.
    #[must_use]
    pub const fn groups(&self) -> u32 {
        match self.facts() {
            Some(facts) => facts.groups,
            None => 1,
        }
    }

    /// Whether the parties are in more than one group.
    #[must_use]
    pub const fn is_grouped(&self) -> bool {
        self.groups() > 1
    }

    /// The number of a round in the whole training, some of whose rounds may have been an earlier job's. A declared
    /// scaling takes the place of round 0.
    #[must_use]
    pub const fn whole_round(&self, round: u32) -> u32 {
        match self {
            Self::Next(next) => next.whole(round),
            Self::Scaled(_) => round.saturating_add(1),
            _ => round,
        }
    }

    /// Number of secure sums, the moments round included; none where a protocol has others than rounds.
    #[must_use]
    pub const fn rounds(&self) -> u32 {
        match self.facts() {
            Some(facts) => facts.rounds,
            None => 0,
        }
    }

    /// Openings that noise is charged for: rounds, or model versions.
    #[must_use]
    pub const fn charges(&self) -> u32 {
        match (self, self.find_uncharged_round()) {
            (Self::Payments(spec), _) => spec.count_versions(),
            (_, Some(last)) => last,
            (_, None) => self.rounds(),
        }
    }

    /// What round `round` is for, or `None` after the last.
    #[must_use]
    pub const fn purpose(&self, round: u32) -> Option<Purpose> {
        match self.facts() {
            Some(facts) if round < facts.rounds => Some(facts.purpose(round)),
            _ => None,
        }
    }

    /// The payload of round `round` of a job without noise, or `None` after the last.
    #[must_use]
    pub fn payload(&self, round: u32) -> Option<PayloadSpec> {
        self.purpose(round)?;
        each!(self, spec => Some(PayloadSpec::exact(spec.payload(round))), alone _ => None)
    }

    /// The first of each run of rounds with payloads alike.
    #[must_use]
    pub fn distinct_rounds(&self) -> Vec<u32> {
        let mut rounds = each!(self, spec => spec.distinct_rounds(), alone _ => Vec::new());
        rounds.retain(|round| *round < self.rounds());
        rounds
    }

    /// Whether a model state follows from all sums before it, not from the first and last alone.
    #[must_use]
    pub const fn needs_every_sum(&self) -> bool {
        matches!(self.facts(), Some(Facts { needs_every_sum: true, .. }))
    }

    /// Returns whether the aggregator signs the final model, and may then erase the opened sums.
    #[must_use]
    pub const fn erases_sums(&self) -> bool {
        matches!(self.facts(), Some(Facts { erases_sums: true, .. }))
    }

    /// The round whose sum made the model that stands after `round`: held-out counts alone change none.
    #[must_use]
    pub const fn model_round(&self, round: u32) -> u32 {
        match self.facts() {
            Some(facts) => facts.model_round(round),
            None => round,
        }
    }

    /// The columns of the tables, where all parties have the same.
    #[must_use]
    pub const fn schema(&self) -> Option<&Schema> {
        match self.facts() {
            Some(facts) => facts.schema,
            None => None,
        }
    }

    /// The texts that the job names, by column: the levels of its categories, and the classes of its target.
    #[must_use]
    pub fn named_values(&self) -> Vec<(&str, &[String])> {
        fn of(columns: &[Column]) -> impl Iterator<Item = (&str, &[String])> {
            columns.iter().map(|column| (column.name.as_str(), column.kind.levels()))
        }
        match self {
            Self::Vertical(spec) => {
                let classes = match &spec.target_kind {
                    TargetKind::Classes(classes) => classes.as_slice(),
                    TargetKind::Real { .. } => &[],
                };
                let columns = spec.blocks.iter().flat_map(|block| of(&block.columns));
                columns.chain([(spec.target.as_str(), classes)]).collect()
            }
            _ => self.schema().map_or_else(Vec::new, |schema| {
                let classes = (schema.target.as_str(), schema.classes.as_slice());
                of(&schema.columns).chain(schema.has_target().then_some(classes)).collect()
            }),
        }
    }

    /// The range of the target, where it is a number.
    #[must_use]
    pub const fn real_target(&self) -> Option<&RealTarget> {
        match self.facts() {
            Some(facts) => facts.real,
            None => None,
        }
    }

    /// Lets parties hold this share of their rows out, and returns whether the training has a setting of its own for it.
    pub fn hold_out(&mut self, share: f64) -> bool {
        let Self::Boost(spec) = self else { return false };
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a share")]
        let permille = (1000.0 * share).round() as u16;
        spec.held_out_permille = permille;
        true
    }

    /// The column of scores that the job judges: without a score a row does not count.
    #[must_use]
    pub fn judged_column(&self) -> Option<&String> {
        match self {
            Self::Evaluate(spec) => spec.score.as_ref(),
            _ => None,
        }
    }

    /// Whether rows are scored by a model that is trained already, so that a number may be missing in any column.
    #[must_use]
    pub const fn fills_gaps(&self) -> bool {
        matches!(self.facts(), Some(Facts { fills_gaps: true, .. }))
    }

    /// Whether it looks at a model of this training that has this state.
    #[must_use]
    pub fn looks_at(&self, training: &Self, state: &ModelState) -> bool {
        let (training, model) = (training.scorer(), training.finished(state));
        each!(self, spec => spec.looks_at(&training, &model), alone _ => false)
    }

    /// What scores rows like this training's model: of a fair or robust one the training without it.
    fn scorer(&self) -> Self {
        match self.whole() {
            Self::Fair(FairSpec { train, .. }) | Self::Robust(RobustSpec { train, .. }) => {
                Self::Train(train.clone())
            }
            Self::Scaled(spec) => Self::Train(spec.workload.train.clone()),
            other => other.clone(),
        }
    }

    /// What of a state scores rows.
    fn finished(&self, state: &ModelState) -> ModelState {
        each!(self, spec => spec.finished(state), alone _ => state.clone())
    }

    /// Whether rows can be scored with this finished state, whoever sends it.
    fn is_model(&self, state: &ModelState) -> bool {
        each!(self, spec => spec.is_model(state), alone _ => false)
    }

    /// Bound on the rows behind one party's contribution: a party of a plain sum, or one that sends
    /// a clipped change of weights, counts as one row, and a weighted row as the largest weight.
    #[must_use]
    pub const fn max_rows(&self) -> u64 {
        match self {
            Self::Vertical(spec) => spec.max_rows,
            Self::Payments(spec) if spec.only_scores() => 0,
            Self::Payments(spec) => spec.max_rows,
            _ => match self.facts() {
                Some(Facts { counts_party: true, .. }) => 1,
                Some(Facts { schema: Some(schema), max_rows, .. }) => schema.weigh_rows(max_rows),
                Some(facts) => facts.max_rows,
                None => 0,
            },
        }
    }

    /// The most rows that count of a party's table.
    #[must_use]
    pub const fn max_table_rows(&self) -> u64 {
        match self.facts() {
            Some(facts) => facts.max_rows,
            None => self.max_rows(),
        }
    }

    /// How much exact sums tell.
    const fn detail(&self) -> Detail {
        match self.facts() {
            Some(facts) => facts.detail,
            None => Detail::Sums,
        }
    }

    /// Whether the same parties stand behind all exact sums: they are over the same rows, and two that differ in a party
    /// would show what it adds.
    #[must_use]
    pub const fn has_one_set(&self) -> bool {
        matches!(self.detail(), Detail::SameRows)
    }

    /// Whether exact sums tell of few rows, so that of two parties each would learn what the other adds.
    #[must_use]
    pub const fn tells_of_few(&self) -> bool {
        matches!(self.detail(), Detail::SameRows | Detail::FewRows)
    }

    /// Whether exact sums count rows.
    #[must_use]
    pub const fn counts_rows(&self) -> bool {
        !matches!(self.detail(), Detail::Sums)
    }

    /// Whether a job without a quorum waits for all of its parties.
    #[must_use]
    pub const fn is_of_all(&self) -> bool {
        matches!(self.facts(), Some(Facts { is_of_all: true, .. }))
    }

    /// The clip by which noise is sized, where the workload says so itself.
    #[must_use]
    pub const fn clip(&self) -> Option<f64> {
        match self {
            Self::Payments(_) => Some(1.0),
            _ => match self.facts() {
                Some(facts) => facts.clip,
                None => None,
            },
        }
    }

    /// What its sums tell, for whoever decides whether to take part.
    #[must_use]
    pub fn tells(&self) -> String {
        match self {
            Self::Vertical(spec) => spec.tells(),
            Self::Payments(spec) => spec.tells(),
            _ => each!(self, spec => spec.tells(), alone _ => String::new()),
        }
    }

    /// What people call what it makes.
    #[must_use]
    pub fn name(&self) -> &'static str {
        each!(self, spec => spec.name(), alone _ => "model")
    }

    /// Why a job cannot hold rows out of the training, and what to do, if it cannot.
    #[must_use]
    pub fn held_out_fault(&self) -> Option<&'static str> {
        each!(self, spec => spec.held_out_fault(), alone _ => Some(summed::NO_HELD_OUT))
    }

    /// Returns the workload with the settings that follow from the rest of the job file. A `max_rows` below
    /// [`MIN_TABLE_ROWS`] counts as that. If sums of products could overflow, it rises until they are sent in their short form.
    #[must_use]
    pub fn settled(mut self, terms: &JobTerms) -> Self {
        if let Some(rows) = self.table_rows_mut() {
            *rows = (*rows).max(MIN_TABLE_ROWS);
        }
        let settled = each!(&self, spec => spec.settled(terms), alone _ => None).unwrap_or(self);
        settled.shorten_products(terms.parties).unwrap_or(settled)
    }

    /// Returns the workload with short products, if it has such a form and the whole products of so many parties could overflow.
    fn shorten_products(&self, parties: u32) -> Option<Self> {
        let rows = self.max_table_rows();
        if rows >= MANY_ROWS || rows * u64::from(parties) < 2 * MANY_ROWS {
            return None;
        }
        let mut raised = self.clone();
        *raised.table_rows_mut()? = MANY_ROWS;
        let is_short = matches!(raised.payload(0)?.kind, PayloadKind::ShortProducts { .. });
        is_short.then_some(raised)
    }

    /// The bound on the rows of a party's table, where more rows are drawn from.
    fn table_rows_mut(&mut self) -> Option<&mut u64> {
        match self {
            Self::Train(train)
            | Self::Evaluated(EvaluatedSpec { train, .. })
            | Self::Fair(FairSpec { train, .. })
            | Self::Robust(RobustSpec { train, .. })
            | Self::Tune(TuneSpec { train: Some(train), .. }) => Some(&mut train.max_rows),
            Self::Boost(boost) | Self::Tune(TuneSpec { boost: Some(boost), .. }) => {
                Some(&mut boost.max_rows)
            }
            Self::Tree(TreeSpec { table, .. }) | Self::Bayes(BayesSpec { table, .. }) => {
                Some(&mut table.max_rows)
            }
            Self::Scaled(spec) => Some(&mut spec.workload.train.max_rows),
            Self::Stats(spec) => Some(&mut spec.max_rows),
            Self::Evaluate(spec) => Some(&mut spec.max_rows),
            Self::Audit(spec) => Some(&mut spec.max_rows),
            Self::FullAudit(spec) => Some(&mut spec.workload.max_rows),
            Self::Compare(spec) => Some(&mut spec.max_rows),
            Self::Vertical(spec) => Some(&mut spec.max_rows),
            Self::Next(next) => next.workload.table_rows_mut(),
            // Other workloads have no such bound, or raise it in `Summed::settled`.
            _ => None,
        }
    }

    /// Returns why a new job must not open exact sums of this workload over `floor` parties, of which `colluders` may
    /// collude; `None` if it may. Jobs that earlier versions created go on all the same.
    pub(crate) fn exact_fault(&self, floor: u32, colluders: u32) -> Option<String> {
        let rows = self.max_table_rows();
        let has_table = self.schema().is_some() || self.aligns_rows();
        if has_table && rows < MIN_TABLE_ROWS {
            return Some(format!(
                "max_rows is {rows}, and sums over so few rows reveal single rows; set it to at least {MIN_TABLE_ROWS}"
            ));
        }
        let least = colluders.saturating_add(LEGATO_PARTIES);
        match self.robust() {
            Some(spec) if spec.norms() > 0 && floor < least => Some(format!(
                "robust.by = \"legato\" sums how much each party changes the model, and the squares of that: {floor} \
                 parties are too few to hide what one of them adds. Set quorum to at least {least}, or remove robust.by"
            )),
            _ => None,
        }
    }

    /// What adding or removing one unit moves a sum by, at most; infinite where it carries no noise.
    pub(crate) fn sensitivity(&self, noise: &NoiseSpec, round: u32) -> f64 {
        each!(self, spec => spec.moved_by(noise, round), alone _ => f64::INFINITY)
    }

    /// Why it cannot carry this noise, if it cannot.
    pub(crate) fn noise_fault(&self, noise: &NoiseSpec) -> Option<&'static str> {
        match self {
            Self::Payments(_) => None,
            _ => each!(self, spec => spec.noise_fault(noise), alone _ => {
                Some("a vertical job sets its noise with the key `labels`; remove [privacy]")
            }),
        }
    }

    /// Refuses a ring in which an exact sum over `parties` parties could wrap in any round.
    ///
    /// # Errors
    /// [`CodecError::Overflow`] with the bits that are missing, or [`CodecError::BadCode`].
    pub fn check_ring(
        &self,
        ring: Ring,
        parties: u64,
        code: &FixedPoint,
    ) -> Result<(), CodecError> {
        self.distinct_rounds()
            .into_iter()
            .filter_map(|round| self.payload(round))
            .try_for_each(|payload| payload.check_ring(ring, parties, code, self.max_rows()))
    }

    /// Refuses anything out of bounds, so that later code need not check again.
    ///
    /// # Errors
    /// [`WorkloadError`] naming the first offending setting.
    pub fn check(&self) -> Result<(), WorkloadError> {
        self.check_use_of_roles()?;
        match self {
            Self::Vertical(spec) => spec.check(),
            Self::Payments(spec) => spec.check(),
            _ => each!(self, spec => spec.check(), alone _ => Ok(())),
        }
    }
}

#[cfg(test)]
mod tests;
