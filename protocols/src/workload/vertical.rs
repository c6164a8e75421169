//! Training over columns that different parties hold: who holds which, and the linear model over all.

use std::collections::BTreeSet;

use serde::{Deserialize, Deserializer, Serialize};
use utoipa::ToSchema;

use super::{
    Column, ColumnPart, MAX_NAME_BYTES, Schema, WorkloadDefinition, WorkloadError, distinct, real,
    within,
};
use crate::json::Hex32;
use crate::policy::OWNER_DELTA;
use crate::wire::{MAX_MESSAGE_BYTES, Name};

pub(super) const DEFINITION: WorkloadDefinition = WorkloadDefinition {
    summary: "A linear model or boosted trees over columns that different parties hold",
    python_class: "Vertical",
    python_method: "vertical",
    examples: &[example!("vertical"), example!("vertical-trees")],
    documentation: r"
The job uses the FedV protocol. Keep the defaults of `scheme` and `modulus_bits`, and set `max_parties` to the number of
blocks. The minimum number of contributors does not count the label holder, so it must be below `max_parties`.

`round_timeout_seconds` applies to each batch and to the alignment of rows. `straggler_grace_seconds` is the time to
wait for missing parties before an epoch begins without them.

With `model = { boost = {} }`, the parties train [boosted trees](columns.md#boosted-trees). Such a job has one or two authorities,
and none of the keys that are marked as keys of linear models.

`[privacy]` is rejected, because the key `labels` sets the noise.
",
};

/// Most parties of a vertical job.
pub const MAX_BLOCKS: usize = 64;
/// Most outputs of a vertical model.
pub const MAX_OUTPUTS: usize = 64;
/// Most features of all blocks together: sums of products of fixed-point numbers then stay within
/// 63 bits.
pub const MAX_VERTICAL_FEATURES: u64 = 1 << 14;
/// Most rows of one batch.
pub const MAX_BATCH: u32 = 1 << 14;
/// Rows of a batch per feature of a passive party, at least: a party that knows its own gradient has
/// `f` equations for `s` residuals.
pub const BATCH_PER_FEATURE: u64 = 4;
/// Most rows of a vertical job.
pub const MAX_VERTICAL_ROWS: u64 = 1 << 27;

/// The columns of one party.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Block {
    /// Name of the party that holds the columns.
    pub party: Name,
    /// Feature columns of the party. The label holder may have none.
    pub columns: Vec<Column>,
}

impl Block {
    /// Features of these columns.
    #[must_use]
    pub fn features(&self) -> u64 {
        Schema::features_of(&self.columns)
    }
}

/// What the label holder's target column holds.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum TargetKind {
    /// A number y, used as (y - `offset`) / `scale`. Both values are public, so do not compute them from the labels.
    /// Limits: requires the model `"linear"` or `boost`.
    Real {
        /// Approximate mean. Limits: -10^15 to 10^15.
        offset: f64,
        /// Approximate standard deviation. Limits: 10^-15 to 10^15.
        scale: f64,
    },
    /// Values of the target. The general key `positive` names the positive class. Limits: 2 to 64 classes.
    Classes(Vec<String>),
}

/// How labels are kept from the passive parties, which could work them out of their own gradients.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum LabelPrivacy {
    /// The label holder adds discrete Gaussian noise to every residual, which hides one label over the whole job.
    Noise {
        /// Epsilon of one label over the whole job. Limits: 0.001 to 1,000.
        epsilon: f64,
        /// Delta that belongs to this epsilon. Limits: 10^-12 to 10^-3.
        delta: f64,
    },
    /// No noise. The other parties may then infer the labels.
    Visible,
}

/// The model over all blocks together: one weight per feature and output, and a bias per output at
/// the label holder.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum VerticalModel {
    /// Least squares on the scaled target. With classes, the target is 1 for the row's class and -1 for the other
    /// classes.
    Linear,
    /// Logistic regression, one against the rest for more than two classes.
    Logistic {
        /// Whether to use the second-order approximation of the loss instead of the sigmoid.
        taylor: bool,
    },
    /// Multinomial logistic regression, for more than two classes.
    Softmax,
    /// Linear support vector machine with the hinge loss, one against the rest for more than two classes.
    Svm,
    /// A linear model that can cut numbers into bins, and select its features once.
    Additive(AdditiveModel),
    /// Boosted trees, for two classes or a number. Each party draws trees on its own columns.
    Boost(VerticalTrees),
}

/// Boosted trees over the columns of different parties.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct VerticalTrees {
    /// Number of trees of all parties together. For a rare class, take 300. Default: `100`. Limits: the number of blocks
    /// plus 1, to 10,000.
    pub trees: u32,
    /// Number of levels of splits. Default: `6`. Limits: 1 to 8.
    pub depth: u32,
    /// Factor by which each tree is scaled. Default: `0.1`. Limits: 10^-6 to 1.
    pub learning_rate: f64,
    /// Number of rows that is added to each leaf, which shrinks small leaves. Default: `1.0`. Limits: 0 to 10^6.
    pub l2: f64,
    /// Minimum number of labelled rows in a leaf. Default: `20`. Limits: 4 to 100,000.
    pub min_rows: u32,
    /// Fraction of the labelled rows that each tree uses. A tree uses at most 750,000 rows. Default: `1.0`. Limits: 0.01
    /// to 1.
    #[serde(alias = "subsample")]
    pub row_share: f64,
    /// Whether the label holder may see the only other party's score of each row. That party must also agree with
    /// `--seen-alone`. Default: `false`. Limits: must be `true` exactly if there are two blocks.
    pub lone_scores: bool,
    /// Id of an earlier job. This job then trains nothing, and scores all common rows with that job's trees. The parties
    /// that finished that job must all take part. Limits: the same blocks, label holder, target and authorities as in that
    /// job; no lower `k_min` + `colluders`; `lone_changes` only if that job had it.
    #[schema(value_type = Option<String>)]
    pub trees_of: Option<Hex32>,
}

impl Default for VerticalTrees {
    fn default() -> Self {
        Self {
            trees: 100,
            depth: 6,
            learning_rate: 0.1,
            l2: 1.0,
            min_rows: 20,
            row_share: 1.0,
            lone_scores: false,
            trees_of: None,
        }
    }
}

impl VerticalTrees {
    /// Returns the number of trees that this job grows.
    #[must_use]
    pub const fn count(&self) -> u32 {
        if self.trees_of.is_some() { 0 } else { self.trees }
    }

    fn check(&self, spec: &VerticalSpec) -> Result<(), WorkloadError> {
        let reals = [spec.l2, spec.selection, spec.learning_rate, spec.momentum];
        if reals != [0.0; 4] || spec.epochs != 0 || spec.batch != 0 || spec.static_features {
            return Err(WorkloadError::Missing(
                "epochs, batch, momentum, selection and static_features belong to linear models; remove them, and set \
                 learning_rate and l2 inside model.boost",
            ));
        }
        if spec.outputs() > 1 {
            return Err(WorkloadError::Missing(
                "model.boost requires two classes or a number; for more classes, use the model \"softmax\"",
            ));
        }
        if self.lone_scores != (spec.blocks.len() == 2) {
            return Err(WorkloadError::Parties(
                "with two parties, the label holder sees the other party's score of each row; set \
                 model.boost.lone_scores = true exactly if there are two blocks",
            ));
        }
        within("trees", u64::from(self.trees), spec.blocks.len() as u64 + 1, 10_000)?;
        within("depth", u64::from(self.depth), 1, 8)?;
        within("min_rows", u64::from(self.min_rows), 4, 100_000)?;
        real("learning_rate", self.learning_rate, 1e-6, 1.0)?;
        real("l2", self.l2, 0.0, 1e6)?;
        real("subsample", self.row_share, 0.01, 1.0)
    }
}

/// The loss of an [`AdditiveModel`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum AdditiveLoss {
    /// Least squares.
    Linear,
    /// Logistic regression.
    #[default]
    Logistic,
    /// Multinomial logistic regression.
    Softmax,
    /// The hinge loss.
    Svm,
}

/// A linear model whose parties prepare their own columns.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct AdditiveModel {
    /// Loss, as in the model of the same name. Default: `"logistic"`.
    pub loss: AdditiveLoss,
    /// Number of bins of each number. A party cuts at its own quantiles, and each bin gets a weight. With 0, numbers stay
    /// numbers. Begin with 10. Default: `0`. Limits: 0, or 2 to 64.
    pub bins: u32,
    /// Number of batches after which each party selects its features, once. The key `selection` then counts standard
    /// errors: begin with `selection = 2`, and with the batches of one epoch. Default: `0`. Limits: 0, or at least 8.
    pub select_after: u32,
}

impl VerticalModel {
    /// Returns the model that has the same loss and no further settings.
    #[must_use]
    pub const fn loss(self) -> Self {
        let Self::Additive(additive) = self else { return self };
        match additive.loss {
            AdditiveLoss::Linear => Self::Linear,
            AdditiveLoss::Logistic => Self::Logistic { taylor: false },
            AdditiveLoss::Softmax => Self::Softmax,
            AdditiveLoss::Svm => Self::Svm,
        }
    }
}

/// A vertical training job.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, from = "WrittenSpec")]
pub struct VerticalSpec {
    /// The columns of each party. Limits: 3 to 64 blocks, or 2 with `lone_scores`, sorted by party; at most 16,384 features in total.
    pub blocks: Vec<Block>,
    /// Name of the party that holds the labels. Limits: the party of one block.
    #[serde(alias = "label_holder")]
    #[schema(value_type = String)]
    pub holder: Name,
    /// Name of the label holder's target column. Rows with an empty target are not trained on, and are scored at the
    /// end.
    pub target: String,
    /// Content of the target column. Choose exactly one kind.
    pub target_kind: TargetKind,
    /// Columns that identify a row. Every party's file must have them. Limits: 1 to 16.
    pub identifiers: Vec<String>,
    /// Model to train. Choose exactly one.
    pub model: VerticalModel,
    /// Weight of the penalty (half the squared norm of the weights, without biases) that is added to the mean loss.
    /// Default: `0.0`. Limits: 0 to 10^6.
    #[serde(default)]
    pub l2: f64,
    /// Strength of the column selection. Above 0, columns that explain nothing are dropped and no longer sent. Begin
    /// with 0.02. Default: `0.0`. Limits: 0 to 10^6; must be 0 with `static_features`.
    #[serde(default)]
    pub selection: f64,
    /// Number of passes over the rows. Linear models require it. Limits: 1 to 10,000.
    #[serde(default)]
    pub epochs: u32,
    /// Number of rows in a batch. Linear models require it. With `vertical_edition` 3 or 4 and many rows, up to 8 batches
    /// become one, whose step is as much longer. Limits: at least 4 per feature of the widest party without
    /// labels; at most 16,384.
    #[serde(default)]
    pub batch: u32,
    /// Step size. Linear models require it. Limits: 10^-6 to 1,000.
    #[serde(default)]
    pub learning_rate: f64,
    /// Fraction of the previous step that the next step keeps, in linear models. Default: `0.0`. Limits: 0 to 0.999.
    #[serde(default)]
    pub momentum: f64,
    /// How the labels are hidden from the other parties. Default: `{ noise = { epsilon = 4.0, delta = 1e-6 } }`.
    #[serde(default = "default_labels")]
    pub labels: LabelPrivacy,
    /// Whether parties upload their columns only once. Over five epochs, this halves the traffic. The label holder
    /// keeps the encrypted columns in memory, 8 bytes a value, and the authorities see which positions of the aligned
    /// order form a batch. Default: true from two epochs on, unless the job has `selection`.
    #[serde(default)]
    pub static_features: bool,
    /// Whether the parties of two epochs may differ by fewer than `k_min` + `colluders`. The label holder can then
    /// estimate the scores of a missing party. Otherwise the job waits for that party. Default: `false`.
    #[serde(default)]
    pub lone_changes: bool,
    /// Maximum number of rows in one party's file. Limits: 1,000 to 20,971,520.
    pub max_rows: u64,
}

/// Noise that costs exactly a store's default budget.
const fn default_labels() -> LabelPrivacy {
    LabelPrivacy::Noise { epsilon: 4.0, delta: OWNER_DELTA }
}

/// A [`VerticalSpec`] as it is read, because the default of `static_features` depends on other keys. Stored manifests need the
/// same fields in the same order.
#[derive(Deserialize)]
#[serde(rename = "VerticalSpec", expecting = "struct VerticalSpec", deny_unknown_fields)]
struct WrittenSpec {
    blocks: Vec<Block>,
    #[serde(alias = "label_holder")]
    holder: Name,
    target: String,
    target_kind: TargetKind,
    identifiers: Vec<String>,
    model: VerticalModel,
    #[serde(default)]
    l2: f64,
    #[serde(default)]
    selection: f64,
    #[serde(default)]
    epochs: u32,
    #[serde(default)]
    batch: u32,
    #[serde(default)]
    learning_rate: f64,
    #[serde(default)]
    momentum: f64,
    #[serde(default = "default_labels")]
    labels: LabelPrivacy,
    #[serde(default, deserialize_with = "read_written_bool")]
    static_features: Option<bool>,
    #[serde(default)]
    lone_changes: bool,
    max_rows: u64,
}

fn read_written_bool<'de, D: Deserializer<'de>>(reader: D) -> Result<Option<bool>, D::Error> {
    bool::deserialize(reader).map(Some)
}

impl From<WrittenSpec> for VerticalSpec {
    fn from(written: WrittenSpec) -> Self {
        let saves_traffic = written.epochs > 1 && written.selection == 0.0;
        Self {
            blocks: written.blocks,
            holder: written.holder,
            target: written.target,
            target_kind: written.target_kind,
            identifiers: written.identifiers,
            model: written.model,
            l2: written.l2,
            selection: written.selection,
            epochs: written.epochs,
            batch: written.batch,
            learning_rate: written.learning_rate,
            momentum: written.momentum,
            labels: written.labels,
            static_features: written.static_features.unwrap_or(saves_traffic),
            lone_changes: written.lone_changes,
            max_rows: written.max_rows,
        }
    }
}

impl VerticalSpec {
    /// C: one output for numbers and two classes, otherwise one per class.
    #[must_use]
    pub fn outputs(&self) -> usize {
        match &self.target_kind {
            TargetKind::Classes(classes) if classes.len() > 2 => classes.len(),
            _ => 1,
        }
    }

    /// The block of a party.
    #[must_use]
    pub fn block(&self, party: &Name) -> Option<&Block> {
        self.blocks.iter().find(|block| block.party == *party)
    }

    /// The parties without the target, in order.
    pub fn passive(&self) -> impl Iterator<Item = &Block> {
        self.blocks.iter().filter(|block| block.party != self.holder)
    }

    /// Features of all blocks.
    #[must_use]
    pub fn features(&self) -> u64 {
        self.blocks.iter().map(|block| self.count_features(block)).sum()
    }

    /// Returns the settings of the trees, if the model is boosted trees.
    #[must_use]
    pub const fn trees(&self) -> Option<&VerticalTrees> {
        match &self.model {
            VerticalModel::Boost(trees) => Some(trees),
            _ => None,
        }
    }

    /// Returns the job with `trees` as its model, and without the settings of linear models.
    #[must_use]
    pub fn with_trees(self, trees: VerticalTrees) -> Self {
        Self {
            model: VerticalModel::Boost(VerticalTrees {
                lone_scores: self.blocks.len() == 2,
                ..trees
            }),
            l2: 0.0,
            selection: 0.0,
            epochs: 0,
            batch: 0,
            learning_rate: 0.0,
            momentum: 0.0,
            static_features: false,
            ..self
        }
    }

    /// Returns whether the label holder's table must have the target. A job that only scores rows needs none.
    #[must_use]
    pub fn needs_target(&self) -> bool {
        self.find_training().is_none()
    }

    /// Returns whether the label holder may see the scores of the only other party.
    #[must_use]
    pub fn has_lone_scores(&self) -> bool {
        self.trees().is_some_and(|trees| trees.lone_scores)
    }

    /// Returns the number of bins of each number, if the model cuts numbers into bins.
    #[must_use]
    pub const fn bins(&self) -> Option<u32> {
        match self.model {
            VerticalModel::Additive(AdditiveModel { bins, .. }) if bins > 0 => Some(bins),
            _ => None,
        }
    }

    /// Returns the number of batches after which parties select their features, if they do so only once.
    #[must_use]
    pub const fn select_after(&self) -> Option<u32> {
        match self.model {
            VerticalModel::Additive(AdditiveModel { select_after, .. }) if select_after > 0 => {
                Some(select_after)
            }
            _ => None,
        }
    }

    /// Returns the number of a block's features in this model. Each bin is one feature.
    #[must_use]
    pub fn count_features(&self, block: &Block) -> u64 {
        let width = |part: ColumnPart<'_>| match (&part, self.bins()) {
            (ColumnPart::Number { .. }, Some(bins)) => u64::from(bins),
            _ => part.features(),
        };
        block.columns.iter().flat_map(|column| column.kind.parts()).map(width).sum()
    }

    /// Returns the largest number of features at a party without labels.
    #[must_use]
    pub fn widest(&self) -> u64 {
        self.passive().map(|block| self.count_features(block)).max().unwrap_or(0)
    }

    /// Whether what is sealed for a batch, all parts of which one look may show, and one bit per row fit
    /// a control message, with room for envelopes.
    #[must_use]
    pub fn fits_messages(&self, authorities: usize) -> bool {
        self.fits_batch(self.batch, authorities)
    }

    /// As [`VerticalSpec::fits_messages`], for a batch of so many `rows`.
    pub(crate) fn fits_batch(&self, rows: u32, authorities: usize) -> bool {
        let most = MAX_MESSAGE_BYTES as u64 * 5 / 8;
        let outputs = self.outputs() as u64;
        let passive = self.blocks.len().saturating_sub(1) as u64;
        let authorities = authorities as u64;
        let scores = u64::from(rows).saturating_mul(outputs).saturating_mul(8);
        let products = self.features().saturating_mul(outputs).saturating_mul(8);
        let asked = scores.saturating_mul(passive).saturating_add(u64::from(rows) * 8);
        let shown = scores.saturating_add(products).saturating_mul(authorities);
        asked.max(shown).max(self.max_rows.div_ceil(8)) <= most
    }

    pub(super) fn tells(&self) -> String {
        if let Some(trees) = self.trees() {
            let training = match trees.trees_of {
                Some(job) => format!("with the trees of job {job}"),
                None => format!(
                    "to each party, sums over the leaves of its own trees for {:?}; then",
                    self.target
                ),
            };
            let whose = if trees.lone_scores {
                "the other party's own"
            } else {
                "the other parties' summed"
            };
            return format!(
                "which rows all parties have in common; {training} {whose} score of every such row, to {}",
                self.holder
            );
        }
        if let Some(job) = self.find_training() {
            return format!(
                "which rows all parties have in common; with the model of job {job}, the other parties' summed score of \
                 every such row, to {}",
                self.holder
            );
        }
        format!(
            "which rows all parties have in common; then a model of {:?} over all parties' columns, held by {}",
            self.target, self.holder
        )
    }

    pub(super) fn check(&self) -> Result<(), WorkloadError> {
        let least = if self.trees().is_some() { 2 } else { 3 };
        within("blocks", self.blocks.len() as u64, least, MAX_BLOCKS as u64)?;
        if !self.blocks.is_sorted_by(|a, b| a.party < b.party) {
            return Err(WorkloadError::Name("a block out of order"));
        }
        if self.block(&self.holder).is_none() {
            return Err(WorkloadError::Name("the label holder without a block"));
        }
        within("identifiers", self.identifiers.len() as u64, 1, 16)?;
        let mut names: BTreeSet<&str> = BTreeSet::new();
        let own = self.identifiers.iter().chain([&self.target]);
        for name in own {
            if name.is_empty() || name.len() > MAX_NAME_BYTES || !names.insert(name) {
                return Err(WorkloadError::Name("an identifier or target"));
            }
        }
        for block in &self.blocks {
            let least = u64::from(block.party != self.holder);
            within("features of a block", block.features(), least, MAX_VERTICAL_FEATURES)?;
            Schema::check_columns(&block.columns)?;
            if block.columns.iter().any(|column| names.contains(column.name.as_str())) {
                return Err(WorkloadError::Name("a column that is an identifier or the target"));
            }
        }
        within("features", self.features(), 1, MAX_VERTICAL_FEATURES)?;
        if let TargetKind::Classes(classes) = &self.target_kind {
            within("classes", classes.len() as u64, 2, MAX_OUTPUTS as u64)?;
            distinct("class", classes.iter())?;
        }
        if matches!(self.model.loss(), VerticalModel::Softmax) && self.outputs() < 3 {
            return Err(WorkloadError::Missing(
                "softmax needs more than two classes; use logistic",
            ));
        }
        if let TargetKind::Real { offset, scale } = self.target_kind {
            real("target_kind.offset", offset, -1e15, 1e15)?;
            real("target_kind.scale", scale, 1e-15, 1e15)?;
            if !matches!(self.model.loss(), VerticalModel::Linear | VerticalModel::Boost(_)) {
                return Err(WorkloadError::Missing(
                    "this model needs classes; for a real target, use linear or boost",
                ));
            }
        }
        if let LabelPrivacy::Noise { epsilon, delta } = self.labels {
            real("labels.epsilon", epsilon, 1e-3, 1e3)?;
            real("labels.delta", delta, 1e-12, 1e-3)?;
        }
        within("max_rows", self.max_rows, 1, MAX_VERTICAL_ROWS)?;
        self.trees().map_or_else(|| self.check_linear(), |trees| trees.check(self))
    }

    fn check_linear(&self) -> Result<(), WorkloadError> {
        real("l2", self.l2, 0.0, 1e6)?;
        real("selection", self.selection, 0.0, 1e6)?;
        if let Some(batches) = self.select_after() {
            within("select_after", u64::from(batches), 8, u64::from(u32::MAX))?;
            if self.selection == 0.0 {
                return Err(WorkloadError::Missing(
                    "select_after requires selection; set selection = 2",
                ));
            }
        }
        if self.static_features && self.selection > 0.0 {
            return Err(WorkloadError::Missing(
                "static_features sends all columns; set selection = 0",
            ));
        }
        within("epochs", u64::from(self.epochs), self.needs_target().into(), 10_000)?;
        within("batch", u64::from(self.batch), 1, u64::from(MAX_BATCH))?;
        if let Some(bins) = self.bins() {
            within("bins", u64::from(bins), 2, 64)?;
        }
        within(
            "batch (at least 4 rows per feature of a passive party)",
            u64::from(self.batch),
            BATCH_PER_FEATURE * self.widest(),
            u64::from(MAX_BATCH),
        )?;
        real("learning_rate", self.learning_rate, 1e-6, 1e3)?;
        real("momentum", self.momentum, 0.0, 0.999)
    }
}
