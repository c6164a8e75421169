//! Implements the tables `[boost]` and `[tune]` as their author wrote them.

use std::collections::BTreeMap;

use quorate_protocols::internal::RETIRED_EDITIONS;
use quorate_protocols::rejection::Rejection;
use quorate_protocols::workload::{
    BoostSpec, RealTarget, Schema, Splits, TrainSpec, TuneKey, TuneSpec, Workload,
};
use serde::{Deserialize, Deserializer, Serialize};

use super::defaults;
use super::resolved::reject;

/// The ratio of weights beyond which `l2` and `gamma` grow no further, because small tables would
/// get no splits.
const MOST_SAMPLING: f64 = 20.0;

macro_rules! define_trees_draft {
    ($($(#[$name:meta])? $key:ident: $type:ty,)*) => {
        /// The keys of a [`BoostSpec`], which are `None` if the author left them out.
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
        #[serde(deny_unknown_fields, expecting = "the keys of boosted trees")]
        pub struct TreesDraft {
            pub schema: Schema,
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub real: Option<RealTarget>,
            $(
                $(#[$name])?
                #[serde(default, deserialize_with = "read_value", skip_serializing_if = "Option::is_none")]
                pub $key: Option<$type>,
            )*
        }

        impl From<BoostSpec> for TreesDraft {
            fn from(trees: BoostSpec) -> Self {
                Self { schema: trees.schema, real: trees.real, $($key: Some(trees.$key),)* }
            }
        }

        impl TreesDraft {
            /// Returns the written keys, and the `defaults` for the others.
            fn fill(&self, defaults: BoostSpec) -> BoostSpec {
                let Self { schema, real, $($key,)* } = self.clone();
                BoostSpec { schema, real, $($key: $key.unwrap_or(defaults.$key),)* }
            }
        }
    };
}

define_trees_draft! {
    trees: u32,
    depth: u32,
    splits: Splits,
    bins: u32,
    sketch: bool,
    learning_rate: f64,
    l2: f64,
    gamma: f64,
    min_rows: u32,
    #[serde(rename = "subsample")]
    row_share: f64,
    #[serde(rename = "colsample")]
    column_share: f64,
    held_out_permille: u16,
    patience: u32,
    max_rows: u64,
    seed: u64,
    edition: u8,
    max_step: f64,
    class_weights: Vec<f64>,
    pair_bits: u8,
}

/// Rejects `null`, which is what JSON makes of NaN, instead of taking it for an omitted key.
fn read_value<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
    from: D,
) -> Result<Option<T>, D::Error> {
    T::deserialize(from).map(Some)
}

impl TreesDraft {
    /// Omits the keys whose default depends on the kind of trees. Any `splits` would rule out private trees.
    pub fn omit_open_keys(&mut self) {
        *self = Self {
            trees: None,
            depth: None,
            splits: None,
            bins: None,
            learning_rate: None,
            l2: None,
            gamma: None,
            min_rows: None,
            column_share: None,
            max_rows: None,
            edition: None,
            ..self.clone()
        };
    }

    /// Omits the `edition`, so that the trees are sealed if they can be, and `bins` if it has the default of exact trees.
    pub(crate) fn omit_kind(&mut self) {
        let usual_bins = BoostSpec::default_for(self.schema.clone()).bins;
        self.bins.take_if(|bins| *bins == usual_bins);
        self.edition = None;
    }

    /// Omits an `edition` that only stored jobs and models have.
    pub fn omit_retired_edition(&mut self) {
        self.edition.take_if(|edition| RETIRED_EDITIONS.contains(edition));
    }

    /// Rejects such an `edition`.
    pub(super) fn check_edition(&self) -> Result<(), Rejection> {
        match self.edition.filter(|edition| RETIRED_EDITIONS.contains(edition)) {
            Some(edition) => Err(reject(format!(
                "trees of edition {edition} are no longer trained; remove edition"
            ))),
            None => Ok(()),
        }
    }

    /// Returns the written keys, before the kind of trees is known.
    pub(crate) fn to_spec(&self) -> BoostSpec {
        self.fill(BoostSpec::default_for(self.schema.clone()))
    }

    /// Returns sealed trees, with their defaults for the omitted keys.
    pub(super) fn to_sealed(&self) -> BoostSpec {
        self.fill_for_weights(self.to_spec().with_sealed_defaults()).into_sealed()
    }

    /// Returns private rules, with their defaults for the omitted keys.
    pub(super) fn to_private(&self) -> BoostSpec {
        self.fill(self.to_spec().with_rule_defaults())
    }

    /// Returns exact trees under a scheme, with their defaults for the omitted keys.
    pub(super) fn to_exact(&self, scheme: &str) -> BoostSpec {
        let exact = self.fill_for_weights(self.to_spec().with_exact_defaults());
        let edition = self.edition.unwrap_or_else(|| defaults::edition(scheme, &exact));
        BoostSpec { edition, ..exact }
    }

    /// Returns the exact trees with which a tuning starts, if sealed ones will follow it.
    pub(super) fn to_tuned(&self) -> BoostSpec {
        let exact = self.to_spec().with_exact_defaults();
        let BoostSpec { trees, depth, column_share, .. } = exact.clone().with_sealed_defaults();
        // A tuning opens whole histograms, which the finer bins of sealed trees would lengthen.
        let tuned = self.fill_for_weights(BoostSpec { trees, depth, column_share, ..exact });
        BoostSpec { edition: tuned.choose_edition(), pair_bits: 0, ..tuned }
    }

    /// A kept row that stands for many makes chance look like a gain, and scores too high.
    /// `benches/peers/weights.py` measures this. Trees with noisy sums count such a row once.
    fn fill_for_weights(&self, mut defaults: BoostSpec) -> BoostSpec {
        if defaults.tree_kind().has_noisy_sums() {
            return self.fill(defaults);
        }
        let [other, positive] = [0, 1].map(|label| self.schema.most_weight_of(label));
        let sampling = (other / positive).clamp(1.0, MOST_SAMPLING);
        defaults.l2 += sampling - 1.0;
        defaults.gamma *= sampling;
        self.fill(defaults)
    }
}

impl From<TreesDraft> for Workload {
    fn from(trees: TreesDraft) -> Self {
        Self::Boost(trees.to_spec())
    }
}

/// The keys of a [`TuneSpec`], whose trees show which keys the author left out.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "the keys of a tuning")]
pub struct TuneDraft {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub train: Option<TrainSpec>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub boost: Option<TreesDraft>,
    #[serde(default)]
    pub ranges: BTreeMap<TuneKey, [f64; 2]>,
    #[serde(default = "TuneSpec::default_settings")]
    pub settings: u32,
    #[serde(default = "TuneSpec::default_folds")]
    pub folds: u32,
    #[serde(default = "TuneSpec::default_sample")]
    pub sample: u32,
    #[serde(default)]
    pub pessimistic: bool,
}

impl From<TuneSpec> for TuneDraft {
    fn from(tune: TuneSpec) -> Self {
        let TuneSpec { train, boost, ranges, settings, folds, sample, pessimistic } = tune;
        Self { train, boost: boost.map(Into::into), ranges, settings, folds, sample, pessimistic }
    }
}

impl From<TuneDraft> for Workload {
    fn from(tune: TuneDraft) -> Self {
        let TuneDraft { train, boost, ranges, settings, folds, sample, pessimistic } = tune;
        let boost = boost.map(|trees| trees.to_spec());
        Self::Tune(TuneSpec { train, boost, ranges, settings, folds, sample, pessimistic })
    }
}
