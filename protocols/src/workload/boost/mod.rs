//! Boosted trees on tables that have the same columns at all parties.

mod bins;
pub(crate) mod blur;
mod bundles;
pub(crate) mod candidates;
pub(crate) mod conditions;
pub(crate) mod count_noise;
mod forest;
pub(crate) mod kind;
mod layout;
mod monotone;
pub(crate) mod noisy_bins;
pub(crate) mod precision;
pub(crate) mod private;
pub(crate) mod private_bins;
pub(crate) mod private_noise;
pub(crate) mod private_rules;
pub(crate) mod private_validation;
pub(crate) mod rules;
mod schedule;
pub(crate) mod sealed;
mod splits;
mod trees;

use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::merkle::Hash;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub use forest::Forest;
pub use layout::{ColumnCells, HistogramLayout};
pub use rules::BOOST_EDITION;
pub use schedule::BoostStep;
pub use trees::{BestTrees, Boost, BoostNode, BoostSplit, BoostTree, SCORE_BITS, tree_columns};

use self::kind::TreeKind;
use self::rules::{
    Binning, FIRST_EDITION, LAST_EDITION, SEQUENTIAL_EDITION, STAGGERED_EDITION, TreeRules,
};
use super::summed::{Detail, Facts, JobTerms, Summed};
use super::{
    Buckets, ColumnPart, MAX_DIM, MAX_ROUNDS, MAX_ROWS, ModelError, ModelState, Progress,
    RealTarget, SCORE_BINS, SIDE_BUCKETS, Schema, Workload, WorkloadDefinition, WorkloadError,
    default_rows, real, within,
};
use crate::payload::{OpenedSum, PayloadKind, SLOPE_BITS};
use crate::policy::{Mechanism, NoiseSpec, Unit};

pub(super) const DEFINITION: WorkloadDefinition = WorkloadDefinition {
    summary: "Boosted trees, as XGBoost grows them",
    python_class: "Boost",
    python_method: "fit",
    examples: &[example!("boost")],
    documentation: r#"
[Private and sealed trees](concepts.md#kinds-of-trees) open only the model. Exact trees open histograms, and the rest of this section
describes them.

Apart from rounding, exact trees are the same as if one party had all the rows. The first two rounds sum
sketches of every column, from which all parties derive the same bins. Each further round sums the gradients and second
derivatives for one level of every growing tree. Without noise, both usually share one word. The model file also holds the trees
in XGBoost's format, under the key `xgboost`.

New trees begin while earlier trees still grow. Their gradients use the levels that the earlier trees have reached. Usually,
four trees begin in every round, and 100 trees of depth 6 take 32 rounds. If one tree begins in every round, they take 107 rounds. If
each tree waits until the previous one is complete, as in XGBoost, they take 602. The job's size and `learning_rate`
[decide](spec/sealed.md#editions).

Every class has the same influence on the bins. With two classes, 32 of 64 bins lie where the rare class lies. A value
that many rows share gets its own bin.

The sums describe nodes and bins with few rows, and two sums that differ by one party reveal that party's contribution.
With `exact = true`, the rules for [exact counts](#exact-counts) therefore apply. Every party of the job must contribute
to every sum, and there must be at least `colluders` + 3 parties.

Training again on unchanged tables with other settings reveals more about how the rows lie between two splits. Search
for settings with [`[tune]`](#tune) first.
"#,
};

/// Most levels of splits of a boosted tree.
const MAX_BOOST_DEPTH: u32 = 12;
/// Most bins of a number.
const MAX_BOOST_BINS: u32 = 1024;
/// Buckets of eight octaves: bins without a sketch reach so far from the ends of a column's range inwards.
const REACH: u32 = 277;
/// Most classes whose rows a sketch tells apart.
const SKETCHED_CLASSES: usize = 8;

/// Most fractional bits of two numbers in one word.
const MOST_PAIR_BITS: u8 = 14;
/// Fewest of them that are worth it: the rounding of gradients is then a twentieth of what they differ by, where one row in
/// a thousand is of the rare class.
const LEAST_PAIR_BITS: u8 = 8;

/// Gradient boosting as XGBoost's histograms do it.
///
/// The first round opens a sketch of every column and the second one a finer sketch where the rows lie, from which all
/// parties cut the same bins. Each further round opens the sums of gradients and second derivatives of one level of the
/// growing trees, by column and bin; or, where splits are drawn, those of one tree's leaves. Sums are of whole numbers, so
/// the trees do not depend on how rows are spread over parties.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(remote = "Self", deny_unknown_fields)]
pub struct BoostSpec {
    /// Columns that every party must have. If the target is a number, `classes` must be `[]`.
    pub schema: Schema,
    /// Range of the target, if the target is a number.
    #[serde(default)]
    pub real: Option<RealTarget>,
    /// Number of trees. With more than two classes, each class gets this many. Default: usually 200
    /// ([details](training.md#settings)). Limits: `trees` x rounds per tree
    /// must be below 100,000.
    #[serde(default = "defaults::trees")]
    pub trees: u32,
    /// Number of levels of splits. Default: usually 4 ([details](training.md#settings)). Limits: 1 to 12.
    #[serde(default = "defaults::depth")]
    pub depth: u32,
    /// How nodes are split. `best` takes one round per level. `random` draws all splits from `seed`, so a tree takes
    /// one round, which reveals only its leaves. Default: `"best"`.
    #[serde(default)]
    pub splits: Splits,
    /// Maximum number of bins of a numeric column. Default: `64`, and `250` to `1000` for sealed trees. Limits: 3 to 1,024.
    #[serde(default = "defaults::bins")]
    pub bins: u32,
    /// Whether the bins follow the parties' rows. Otherwise they follow the declared range and widen by a constant
    /// factor from its centre. Private trees require `true`. Default: `true`.
    #[serde(default = "defaults::sketch")]
    pub sketch: bool,
    /// Factor by which each tree is scaled. Default: usually 0.1 ([details](training.md#settings));
    /// in format 1, `0.1`. Limits: 10^-6 to 10.
    #[serde(default = "defaults::learning_rate")]
    pub learning_rate: f64,
    /// Weight of the penalty (half the square of a leaf) that is added to the loss. Default:
    /// usually 10 ([details](training.md#settings)). Limits: 0 to 10^6.
    #[serde(default = "defaults::l2")]
    pub l2: f64,
    /// Minimum gain of a split. Default: usually 1 ([details](training.md#settings)). Limits: 0 to 10^6.
    #[serde(default)]
    pub gamma: f64,
    /// Minimum number of rows in a bin, over all parties. In sealed trees, it also sets the least sum of
    /// second derivatives on each side of a split, after noise. A leaf of exact trees has at least 4 rows. Default: `20`. Limits: 1 to 2^30, or to 2^20 for sealed trees.
    #[serde(default = "defaults::min_rows")]
    pub min_rows: u32,
    /// Fraction of the rows that each tree uses, drawn from `seed`. Default: `1.0`. Limits: 0.01 to 1.
    #[serde(default = "defaults::one")]
    pub row_share: f64,
    /// Fraction of the columns that each tree may split, drawn from `seed`. Default: usually 1
    /// ([details](training.md#settings)). Limits: 0.01 to 1.
    #[serde(default = "defaults::one")]
    pub column_share: f64,
    /// The general key `validation_fraction` in thousandths. With 0, all rows are used for training. Default: `0`.
    /// Limits: 0 to 500.
    #[serde(default)]
    pub held_out_permille: u16,
    /// Number of trees without a lower validation loss after which the training stops (`early_stopping_rounds` in XGBoost).
    /// The best trees are kept. With 0, there is no early stopping. Default: `0`. Limits: requires `validation_fraction`.
    #[serde(default)]
    pub patience: u32,
    /// Maximum number of rows of one party. Default: 2^32 for all parties together, or 1,048,576 for exact trees
    /// with another scheme or modulus. Limits: 1,000 to 2^40.
    #[serde(default = "default_rows")]
    pub max_rows: u64,
    /// Seed of all random choices. Default: `0`.
    #[serde(default)]
    pub seed: u64,
    /// [Version of the rules](spec/sealed.md#editions) for bins, leaves and the order of growth. Default: 8 for sealed trees, 10 for
    /// private ones, otherwise 2 to 4. Limits: 2 to 4, or 8 to 10.
    #[serde(default = "defaults::first_edition")]
    pub edition: u8,
    /// Maximum value of a leaf before the learning rate, in log-odds (`max_delta_step` in XGBoost). It keeps the first
    /// leaves of a rare class from overshooting. With 0, there is no maximum. Default: `4.0`. Limits: 0 to 10^6.
    #[serde(default = "defaults::max_step")]
    pub max_step: f64,
    /// Training weight of a row of each class. The predicted probabilities still refer to the unweighted rows. Default:
    /// equal weights. Limits: one weight per class, 0.001 to 10^6.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub class_weights: Vec<f64>,
    /// Fractional bits of a gradient and a second derivative that share one word, which halves the upload. With 0, each
    /// has its own word. For sealed trees, the most low bits that a party drops from its sums. The aggregator ignores a job file's value. Default: set by the aggregator, from the schema, `max_parties` and `max_rows`.
    #[serde(default)]
    pub pair_bits: u8,
}

/// How trees split their nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Splits {
    /// Where the loss falls most: a round for each level of a tree.
    #[default]
    Best,
    /// By lot, from the seed: a round for each tree, which opens the sums of its leaves alone.
    Random,
}

mod defaults {
    pub(super) const fn trees() -> u32 {
        100
    }

    pub(super) const fn depth() -> u32 {
        6
    }

    pub(super) const fn bins() -> u32 {
        64
    }

    pub(super) const fn sketch() -> bool {
        true
    }

    pub(super) const fn learning_rate() -> f64 {
        0.1
    }

    pub(super) const fn one() -> f64 {
        1.0
    }

    pub(super) const fn l2() -> f64 {
        5.0
    }

    pub(super) const fn min_rows() -> u32 {
        20
    }

    pub(super) const fn first_edition() -> u8 {
        super::FIRST_EDITION
    }

    pub(super) const fn max_step() -> f64 {
        4.0
    }
}

impl BoostSpec {
    /// Returns whether the validation rows are the newest ones.
    #[must_use]
    pub fn validates_by_date(&self) -> bool {
        self.schema.roles().any(|(_, role)| *role == super::ColumnRole::ValidationDate)
    }

    /// A hundred trees of six levels.
    #[must_use]
    pub const fn default_for(schema: Schema) -> Self {
        Self {
            schema,
            real: None,
            trees: defaults::trees(),
            depth: defaults::depth(),
            splits: Splits::Best,
            bins: defaults::bins(),
            sketch: defaults::sketch(),
            learning_rate: defaults::learning_rate(),
            l2: defaults::l2(),
            gamma: 0.0,
            min_rows: defaults::min_rows(),
            row_share: defaults::one(),
            column_share: defaults::one(),
            held_out_permille: 0,
            patience: 0,
            max_rows: default_rows(),
            seed: 0,
            edition: STAGGERED_EDITION,
            max_step: defaults::max_step(),
            class_weights: Vec::new(),
            pair_bits: 0,
        }
    }

    /// Scores of a row: one for two classes or a number, else one for each class.
    #[must_use]
    pub const fn outputs(&self) -> usize {
        if self.schema.classes.len() <= 2 { 1 } else { self.schema.classes.len() }
    }

    /// By how much class weights raise the log-odds of a class against the first one, or of several classes its score.
    #[must_use]
    pub fn shift(&self, class: usize) -> f64 {
        let first = if self.outputs() == 1 { self.weight(0) } else { 1.0 };
        if self.weighs_classes() { libm::log(self.weight(class) / first) } else { 0.0 }
    }

    /// What a score of 1 stands for: 1, or twice the scale of a target that is a number, whose trees are grown on halves
    /// of u, so that no gradient is above 1.
    #[must_use]
    pub fn score_unit(&self) -> f64 {
        self.real.map_or(1.0, |target| 2.0 * target.scale())
    }

    /// Values of each column as trees see it: bins of a number and one for a missing value; levels and "other".
    pub fn widths(&self) -> impl Iterator<Item = u64> + Clone + '_ {
        self.features().map(|width| width.unwrap_or(u64::from(self.bins) + 1))
    }

    /// The columns that trees split: of each category its values, of a number nothing.
    pub fn features(&self) -> impl Iterator<Item = Option<u64>> + Clone + '_ {
        self.schema.inputs().filter_map(|column| match column.kind.parts().next()? {
            ColumnPart::Number { .. } => Some(None),
            part @ ColumnPart::Levels(_) => Some(Some(part.features())),
        })
    }

    /// Columns that one tree may split.
    #[must_use]
    pub fn columns_of_tree(&self) -> usize {
        let count = self.features().count();
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a share of a small count"
        )]
        let share = (count as f64 * self.column_share).ceil() as usize;
        share.clamp(1, count.max(1))
    }

    /// Cells of one node whose sums are opened: values of all columns; of a leaf that was drawn one.
    #[must_use]
    pub fn cells(&self) -> u64 {
        match self.splits {
            Splits::Best => self.widths().sum(),
            Splits::Random => 1,
        }
    }

    /// Cells of the target in the sketch: classes, or buckets of a number.
    #[must_use]
    pub const fn target_cells(&self) -> u64 {
        match self.real {
            Some(_) => Buckets::COUNT,
            None => self.schema.classes.len() as u64,
        }
    }

    /// Classes that the sketches tell apart, so that bins are narrow where a rare class lies; 1 if they do not.
    #[must_use]
    pub const fn sketched_classes(&self) -> usize {
        match (TreeRules::of(self).binning, self.schema.classes.len()) {
            (Binning::Fine | Binning::Noisy, classes @ 2..=SKETCHED_CLASSES) => classes,
            _ => 1,
        }
    }

    /// Cells of the sketch: for each number and [sketched class](Self::sketched_classes) buckets and one for a missing
    /// value, then the target.
    #[must_use]
    pub fn sketch_cells(&self) -> u64 {
        let of_numbers = self.features().filter(Option::is_none).count() as u64;
        of_numbers * (Buckets::COUNT + 1) * self.sketched_classes() as u64 + self.target_cells()
    }

    /// Cells into which a number is cut, so that its bins can be chosen among them.
    #[must_use]
    pub const fn cells_of_number(&self) -> u32 {
        let cells = self.bins.saturating_mul(16);
        if cells < 1024 { 1024 } else { cells }
    }

    /// Cells of the second sketch: those of each number and sketched class.
    fn fine_cells(&self) -> u64 {
        let of_numbers = self.features().filter(Option::is_none).count() as u64;
        of_numbers * u64::from(self.cells_of_number()) * self.sketched_classes() as u64
    }

    /// What a row of a class counts, at most 1.
    #[must_use]
    pub fn weight(&self, class: usize) -> f64 {
        let most = self.class_weights.iter().copied().fold(0.0, f64::max);
        self.class_weights.get(class).map_or(1.0, |weight| weight / most) * self.lighten(class)
    }

    /// Nodes whose sums a round opens, of a level from 0: of two children one, since the other one has the rest; both
    /// children where a bundle has new gradients; or all leaves.
    #[must_use]
    pub const fn opened_nodes(&self, level: u32) -> u64 {
        let shift = match self.splits {
            Splits::Best if self.renews_slopes_at(level) => level,
            Splits::Best => level.saturating_sub(1),
            Splits::Random => self.depth,
        };
        (self.outputs() as u64) << shift
    }

    /// Words of a gradient and a second derivative.
    #[must_use]
    pub const fn pair_words(&self) -> usize {
        if self.pair_bits > 0 { 1 } else { 2 }
    }

    /// Cells of held-out rows: for each output those of other classes by bin of their score, and those of its own; of a
    /// number the rows.
    #[must_use]
    pub const fn held_out_cells(&self) -> u64 {
        match (self.held_out_permille, self.real) {
            (0, _) => 0,
            (_, Some(_)) => 1,
            (_, None) => 2 * (SCORE_BINS * self.outputs()) as u64,
        }
    }

    /// Most that a second derivative is.
    #[must_use]
    pub const fn most_curvature(&self) -> f64 {
        match self.schema.classes.len() {
            0 => 1.0,
            2 => 0.25,
            _ => 0.5,
        }
    }

    /// What a row adds to the sums of one level, at most: L2 norm for Gaussian noise, L1 norm for Laplace noise.
    ///
    /// Of two classes |g| = q and h = q (1 - q), so g^2 + h^2 and |g| + h are at most 1, in the limit of a row that is
    /// wholly misjudged. Of more, the g of all outputs have norms of at most sqrt 2 and 2, and the h of at most 1 and
    /// 2. A row is in one cell of each column, and each sum is rounded by half a unit.
    #[must_use]
    pub fn sensitivity(&self, mechanism: Mechanism) -> f64 {
        let columns = match self.splits {
            Splits::Best => self.columns_of_tree() as f64,
            Splits::Random => 1.0,
        };
        let (l1, l2) = match self.schema.classes.len() {
            0 => (2.0, 2.0f64.sqrt()),
            2 => (1.0, 1.0),
            _ => (4.0, 3.0f64.sqrt()),
        };
        let (unit, sums) = ((1u64 << SLOPE_BITS) as f64, 2.0 * self.outputs() as f64);
        let norm = match mechanism {
            Mechanism::Gaussian => columns.sqrt() * (l2 * unit + sums.sqrt()),
            Mechanism::Laplace => columns * (l1 * unit + sums),
        };
        norm * self.schema.most_weight().ceil()
    }

    /// The same with sums that have room for the gradients of all parties.
    ///
    /// Equal rows are rounded alike, so their errors add up. If the schema has only categories, or so few cells that
    /// rows must repeat, each number therefore gets its own word. [Few bins](Self::with_precision_for) have the same effect later.
    pub(super) fn with_room(self, terms: &JobTerms) -> Self {
        if self.is_sealed() {
            let bits = self.count_most_dropped_bits(terms.parties);
            return self.with_most_dropped_bits(bits);
        }
        let rows = u64::from(terms.parties).saturating_mul(self.max_rows);
        let has_few_cells = self.widths().fold(1, u64::saturating_mul) < rows;
        let is_coarse = (has_few_cells || self.features().all(|levels| levels.is_some()))
            && Self { pair_bits: 0, ..self.clone() }.has_rounds_within(MAX_DIM);
        let pair_bits = if is_coarse { 0 } else { pair_bits(self.schema.weigh_rows(rows)) };
        Self { pair_bits, ..self }
    }

    /// The first buckets of the bins but the first one, where no sketch is opened.
    #[must_use]
    pub fn even_cuts(&self) -> Vec<u32> {
        let steps = (self.bins - 1) / 2;
        let outermost = 2 * SIDE_BUCKETS + 1;
        // What is above 0 at all is told apart, too.
        let above = (1..steps).rev().map(|step| outermost - REACH * step / (steps - 1));
        let above: Vec<u32> =
            (steps > 0).then_some(SIDE_BUCKETS + 1).into_iter().chain(above).collect();
        let below = above.iter().rev().map(|cut| outermost - cut);
        below.chain(above.iter().copied()).collect()
    }

    pub(super) fn check(&self) -> Result<(), WorkloadError> {
        match self.real {
            None => self.schema.check()?,
            Some(target) => {
                self.schema.check_real()?;
                real("offset", target.offset, -1e15, 1e15)?;
                real("scale_log2", f64::from(target.scale_log2), -100.0, 100.0)?;
            }
        }
        self.schema.check_roles()?;
        within("depth", u64::from(self.depth), 1, u64::from(MAX_BOOST_DEPTH))?;
        within(
            "trees",
            u64::from(self.trees),
            1,
            u64::from(MAX_ROUNDS / self.tree_rounds()) - if self.is_sealed() { 5 } else { 2 },
        )?;
        within("bins", u64::from(self.bins), 3, u64::from(MAX_BOOST_BINS))?;
        real("learning_rate", self.learning_rate, 1e-6, 10.0)?;
        real("l2", self.l2, 0.0, 1e6)?;
        real("gamma", self.gamma, 0.0, 1e6)?;
        within("min_rows", u64::from(self.min_rows), 1, 1 << 30)?;
        real("subsample", self.row_share, 0.01, 1.0)?;
        real("colsample", self.column_share, 0.01, 1.0)?;
        within("held_out_permille", u64::from(self.held_out_permille), 0, 500)?;
        if self.patience > 0 && self.held_out_permille == 0 {
            return Err(WorkloadError::Missing(
                "patience requires validation rows; set validation_fraction = 0.1",
            ));
        }
        // Each party cuts off its own newest rows, so two close fractions would differ in one row of the largest party.
        let is_coarse = self.held_out_permille > 0 && self.held_out_permille.is_multiple_of(50);
        if self.validates_by_date() && !is_coarse {
            return Err(WorkloadError::Missing(
                "validation_date requires validation rows in steps of 0.05; set validation_fraction = 0.2",
            ));
        }
        within("max_rows", self.max_rows, 1, MAX_ROWS)?;
        within("edition", u64::from(self.edition), FIRST_EDITION.into(), LAST_EDITION.into())?;
        real("max_step", self.max_step, 0.0, 1e6)?;
        if !self.class_weights.is_empty() {
            let classes = self.schema.classes.len() as u64;
            within("class_weights", self.class_weights.len() as u64, classes, classes)?;
        }
        self.class_weights
            .iter()
            .try_for_each(|weight| real("class_weights", *weight, 1e-3, 1e6))?;
        if self.is_sealed() {
            return self.check_sealed();
        }
        within("pair_bits", u64::from(self.pair_bits), 0, u64::from(MOST_PAIR_BITS))?;
        within("sketch", self.sketch_cells().max(self.fine_cells()), 1, MAX_DIM)?;
        within("values of a round", self.count_widest_round(), 1, MAX_DIM)
    }

    /// Returns the settings with the edition that a new job follows.
    ///
    /// Trees grow one after another if the job asks for it, or if a round would otherwise be too long.
    pub(super) fn with_current_edition(self) -> Self {
        // A later edition may promise more than exact trees, so it stays, and the check rejects it.
        if self.is_sealed() || self.edition > LAST_EDITION {
            return self;
        }
        let staggered = Self { edition: STAGGERED_EDITION, ..self.clone() };
        let edition = if !self.is_staggered() || !staggered.has_rounds_within(MAX_DIM) {
            SEQUENTIAL_EDITION
        } else if self.is_bundled() && self.has_rounds_within(MAX_DIM) {
            BOOST_EDITION
        } else {
            STAGGERED_EDITION
        };
        Self { edition, ..self }
    }

    pub(super) const fn facts(&self) -> Facts<'_> {
        Facts {
            rounds: self.rounds(),
            real: self.real.as_ref(),
            holds_out: self.held_out_permille > 0,
            needs_every_sum: true,
            erases_sums: self.is_staggered() && !self.is_sealed(),
            detail: Detail::SameRows,
            is_of_all: true,
            clip: Some(1.0),
            ..Facts::counts(&self.schema, self.max_rows)
        }
    }
}

/// The fractional bits with which gradients of so many rows fit half a word; 0 for too few.
fn pair_bits(rows: u64) -> u8 {
    let fits = |bits: &u8| rows.checked_mul((1 << bits) + 1).is_some_and(|sum| sum < 1 << 31);
    (LEAST_PAIR_BITS..=MOST_PAIR_BITS).rev().find(fits).unwrap_or(0)
}

impl Summed for BoostSpec {
    fn payload(&self, round: u32) -> PayloadKind {
        if self.is_sealed() {
            return self.sealed_payload(round);
        }
        let sums = match self.step(round).0 {
            BoostStep::Sketch => return PayloadKind::Counts { cells: self.sketch_cells() },
            BoostStep::Cells => return PayloadKind::Counts { cells: self.fine_cells() },
            BoostStep::Level(_) | BoostStep::Last => self.count_histogram_words(round),
        };
        let held_out = if self.validates_in(round) { self.held_out_cells() } else { 0 };
        match self.pair_bits {
            0 => PayloadKind::Slopes { sums, held_out },
            bits => PayloadKind::Pairs { sums, held_out, bits },
        }
    }

    fn distinct_rounds(&self) -> Vec<u32> {
        let end = self.growing_rounds();
        let first =
            (self.first_round(0) + self.tree_rounds() + u32::from(self.is_staggered())).min(end);
        // The last bundle can be smaller than the others, so the round in which it begins can differ too.
        let ending =
            self.bundles_at_a_time() + u32::from(self.is_bundled() || self.has_paired_rules());
        let last = (end + 1).saturating_sub(ending).max(first);
        (0..first).chain(last..=end).collect()
    }

    fn initial(&self, _: &FixedPoint, _: &Hash) -> ModelState {
        match TreeRules::of(self).names_trees {
            false => ModelState::of(Progress::Boost(Boost::new(self))),
            true => ModelState::of_trees(self, Boost::new(self)),
        }
    }

    fn next(
        &self,
        state: &ModelState,
        round: u32,
        sum: &OpenedSum,
    ) -> Result<ModelState, ModelError> {
        Ok(ModelState::of(match &state.progress {
            Progress::Boost(boost) if boost.round == round => {
                Progress::Boost(boost.grow(self, sum)?)
            }
            Progress::Forest(forest) if forest.boost.round == round => {
                Progress::Forest(forest.grow(self, sum)?)
            }
            _ => return Err(ModelError::Round(round)),
        }))
    }

    fn finished(&self, state: &ModelState) -> ModelState {
        let boost = state.boost().map(|boost| boost.finished(self));
        ModelState::of(boost.map_or(Progress::None, Progress::Boost))
    }

    fn is_model(&self, state: &ModelState) -> bool {
        let own = state.boost().is_some_and(|boost| boost.has_sound(self, &boost.trees));
        own && *state == self.finished(state)
    }

    fn moved_by(&self, noise: &NoiseSpec, round: u32) -> f64 {
        // A row is in one node of each growing tree.
        let trees = self.growing(round).len().max(1) as f64;
        // It divides one weight among private rules.
        let trees = if self.has_rules() { 1.0 } else { trees };
        let factor = match noise.mechanism {
            Mechanism::Gaussian => trees.sqrt(),
            Mechanism::Laplace => trees,
        };
        factor * Self::sensitivity(self, noise.mechanism)
    }

    fn noise_fault(&self, noise: &NoiseSpec) -> Option<&'static str> {
        if self.is_sealed() && !self.is_private() {
            return Some("sealed trees have no epsilon; for private trees, remove sealed");
        }
        if noise.unit == Unit::Party {
            return Some("trees hide records, not parties");
        }
        if self.is_private() {
            let is_gaussian = noise.mechanism == Mechanism::Gaussian;
            return (!is_gaussian).then_some("private trees choose their noise; remove mechanism");
        }
        if self.sketch {
            return Some("a job with noise cannot use a sketch; set sketch = false");
        }
        if self.held_out_permille > 0 {
            return Some("counts of validation rows carry no noise; remove validation_fraction");
        }
        if self.pair_bits > 0 {
            return Some("with noise each sum needs its own word; set pair_bits = 0");
        }
        (noise.mechanism == Mechanism::Laplace)
            .then_some("sums of gradients require Gaussian noise")
    }

    fn tells(&self) -> String {
        let trees = if self.has_rules() { self.count_rules() } else { self.trees };
        let describe_sealed = |noise: &str| {
            format!(
                "up to {trees} trees whose {noise}, and counts with noise: of each numeric column without the class, of each \
                 class, and of any validation rows. No histogram is opened, unless two of the aggregator and the first two \
                 authorities collude. Like every model, the trees can reveal that a known row was used"
            )
        };
        match self.tree_kind() {
            TreeKind::Exact => format!(
                "a histogram of each numeric column; then the distribution of the rows in every node of up to {trees} trees. \
                 Over all parties, each bin has at least {} rows and each leaf at least 4{}, but other cells may have \
                 fewer. Without noise, the aggregator, the job's creator and every party can rebuild the rows of a rare \
                 class, such as frauds, from these sums",
                self.min_rows,
                if self.schema.find_weight().is_some() { " by weight" } else { "" }
            ),
            TreeKind::SealedExactValues => describe_sealed("values are only rounded"),
            TreeKind::SealedExactSplits => {
                describe_sealed("splits are exact and whose values carry noise")
            }
            TreeKind::Sealed => describe_sealed("splits and values carry noise"),
            TreeKind::Private => format!(
                "{trees} private trees, and counts of each numeric column and of {}. All of these carry the servers' \
                 noise, so the job's epsilon bounds what they reveal about a row, whatever the other parties upload",
                match (self.real, self.opens_validation()) {
                    (Some(_), true) => "the target, also of the validation rows by their errors",
                    (Some(_), false) => "the target",
                    (None, true) => "each class, also of the validation rows by their scores",
                    (None, false) => "each class",
                }
            ),
        }
    }

    fn name(&self) -> &'static str {
        match self.splits {
            Splits::Best if self.is_private() => "private boosted trees",
            Splits::Best if self.is_sealed() => "sealed boosted trees",
            Splits::Best => "boosted trees",
            Splits::Random => "boosted trees with splits that were drawn",
        }
    }

    fn held_out_fault(&self) -> Option<&'static str> {
        None
    }

    fn settled(&self, terms: &JobTerms) -> Option<Workload> {
        let held_out_permille = terms.held_out_permille.unwrap_or(self.held_out_permille);
        let settled = Self { held_out_permille, ..self.clone() }.with_room(terms);
        Some(Workload::Boost(settled.with_current_edition()))
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Column, ColumnKind};
    use super::*;

    #[test]
    fn gradients_share_a_word_only_if_rows_need_not_repeat() {
        let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
        let terms = JobTerms { parties: 3, ..JobTerms::default() };
        for (columns, pair_bits) in [(1, 0), (3, 0), (4, 9), (2000, 9)] {
            let column = |number| Column { name: format!("x{number}"), kind: kind.clone() };
            let columns = (0..columns).map(column).collect();
            let classes = vec!["0".into(), "1".into()];
            let spec = BoostSpec::default_for(Schema { columns, target: "t".into(), classes });
            assert_eq!(spec.with_room(&terms).pair_bits, pair_bits);
        }
    }

    #[test]
    fn bins_without_a_sketch_are_as_many_as_asked_and_mirrored() {
        let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
        let columns = vec![Column { name: "x".into(), kind }];
        let classes = vec!["0".into(), "1".into()];
        let spec = BoostSpec::default_for(Schema { columns, target: "t".into(), classes });
        for bins in 3..=MAX_BOOST_BINS {
            let cuts = BoostSpec { bins, ..spec.clone() }.even_cuts();
            assert!(cuts.len() < bins as usize, "{bins}");
            assert!(cuts.is_sorted(), "{bins}: {cuts:?}");
            assert!(cuts.iter().rev().zip(&cuts).all(|(a, b)| a + b == 2 * SIDE_BUCKETS + 1));
        }
        let cuts = BoostSpec { bins: 8, ..spec }.even_cuts();
        assert_eq!(cuts, [138, 277, 694, 695, 1112, 1251]);
    }
}
