//! Implements the table `[boost]` as its author wrote it.

use quorate_protocols::internal::{
    LAST_EDITION, MOST_CONDITIONS, RULES_EDITION, choose_sealed_edition,
};
use quorate_protocols::workload::{BoostSpec, RealTarget, Schema, Splits, Workload};
use serde::{Deserialize, Deserializer};

use super::renamed_keys::{released_key, standard_key};

/// The `edition` of a table that has none.
pub(crate) const NO_EDITION: u8 = 1;
/// The ratio of weights beyond which `l2` and `gamma` grow no further, because small tables would
/// get no splits.
const MOST_SAMPLING: f64 = 20.0;

/// The keys whose default depends on the format and the kind of trees.
pub(crate) const OPEN_KEYS: [&str; 10] = [
    "trees",
    "depth",
    "learning_rate",
    "l2",
    "gamma",
    "min_rows",
    "column_share",
    "bins",
    "edition",
    "max_rows",
];

/// Lists the keys for which it matters whether the author wrote them. Any `splits` rules out
/// private trees.
fn list_deciding_keys() -> impl Iterator<Item = &'static str> {
    OPEN_KEYS.into_iter().chain(["splits"])
}

macro_rules! define_trees_draft {
    ($($(#[$alias:meta])? $key:ident: $type:ty,)*) => {
        /// The keys of a [`BoostSpec`], which are `None` if the author left them out.
        #[derive(Clone, Debug, Deserialize)]
        #[serde(deny_unknown_fields, expecting = "the keys of boosted trees")]
        pub struct TreesDraft {
            pub schema: Schema,
            $($(#[$alias])? #[serde(default, deserialize_with = "read_value")] pub $key: Option<$type>,)*
            /// The values that a client gives to omitted keys, unless resolving chooses others.
            #[serde(skip)]
            preset: Option<Box<BoostSpec>>,
            /// Whether private trees are rules if no `edition` is written. Job files keep edition 7.
            #[serde(skip)]
            pub prefers_rules: bool,
        }

        impl From<BoostSpec> for TreesDraft {
            fn from(trees: BoostSpec) -> Self {
                Self { schema: trees.schema, $($key: Some(trees.$key),)* preset: None, prefers_rules: false }
            }
        }

        impl TreesDraft {
            /// Returns the written keys, and the `defaults` for the others.
            fn fill(&self, defaults: BoostSpec) -> BoostSpec {
                let Self { schema, $($key,)* .. } = self.clone();
                BoostSpec { schema, $($key: $key.unwrap_or(defaults.$key),)* }
            }

            fn is_written(&self, key: &str) -> bool {
                match key {
                    $(stringify!($key) => self.$key.is_some(),)*
                    _ => false,
                }
            }

            fn omit(&mut self, key: &str) {
                match key {
                    $(stringify!($key) => self.$key = None,)*
                    _ => {}
                }
            }
        }
    };
}

define_trees_draft! {
    real: Option<RealTarget>,
    trees: u32,
    depth: u32,
    splits: Splits,
    bins: u32,
    sketch: bool,
    learning_rate: f64,
    l2: f64,
    gamma: f64,
    min_rows: u32,
    #[serde(alias = "subsample")]
    row_share: f64,
    #[serde(alias = "colsample")]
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
    /// Treats the values of the keys whose default depends on the kind of trees as a client's
    /// preset, except for the `chosen` keys and a `max_rows` that is not the default.
    pub fn keep_only(&mut self, chosen: &[impl AsRef<str>]) {
        let preset = self.to_spec();
        let has_limit = preset.max_rows != self.make_format_1_defaults().max_rows;
        *self = Self { prefers_rules: self.prefers_rules, ..preset.clone().into() };
        for key in list_deciding_keys() {
            let is_chosen = chosen.iter().any(|name| released_key(name.as_ref()) == key);
            if !(is_chosen || key == "max_rows" && has_limit) {
                self.omit(key);
            }
        }
        self.preset = Some(Box::new(preset));
    }

    /// Lists the written keys whose default depends on the kind of trees.
    #[must_use]
    pub fn list_chosen_keys(&self) -> Vec<&'static str> {
        list_deciding_keys().filter(|key| self.is_written(key)).collect()
    }

    /// Sets the edition that exact trees get if the author names none.
    pub(super) fn preset_edition(&mut self, edition: u8) {
        self.preset = Some(Box::new(BoostSpec { edition, ..self.to_spec() }));
    }

    fn make_format_1_defaults(&self) -> BoostSpec {
        BoostSpec { edition: NO_EDITION, ..BoostSpec::default_for(self.schema.clone()) }
    }

    /// Returns the trees without the defaults of `format = 2`.
    pub(crate) fn to_spec(&self) -> BoostSpec {
        self.fill(self.preset.as_deref().cloned().unwrap_or_else(|| self.make_format_1_defaults()))
    }

    /// Returns sealed trees, with their defaults for the omitted keys. They have the `latest`
    /// edition, unless the draft names a sealed one.
    pub(super) fn to_sealed(&self, latest: u8) -> BoostSpec {
        let written = self.to_spec();
        let edition =
            if written.is_sealed() { written.edition } else { choose_sealed_edition(latest) };
        let defaults = BoostSpec { edition, ..written }.with_sealed_defaults();
        BoostSpec { edition, ..self.fill_for_weights(defaults) }.into_sealed()
    }

    /// Returns private trees, with their defaults for the omitted keys. The services know the editions
    /// up to `latest`.
    pub(super) fn to_private(&self, latest: u8) -> BoostSpec {
        let written = self.to_spec();
        let is_shallow = self.depth.is_none_or(|depth| depth as usize <= MOST_CONDITIONS);
        let suits_rules = self.prefers_rules && latest >= RULES_EDITION && is_shallow;
        let has_rules = if written.is_private() { written.has_rules() } else { suits_rules };
        let defaults =
            if has_rules { written.with_rule_defaults() } else { written.with_private_defaults() };
        BoostSpec { edition: defaults.edition, ..self.fill(defaults) }
    }

    /// Returns exact trees, with the defaults of `format = 2` for the omitted keys.
    pub(super) fn to_exact(&self) -> BoostSpec {
        self.fill_for_weights(self.to_spec().with_exact_defaults())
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

    /// Lists the keys that sealing would change, as `key = value`.
    pub(super) fn list_sealed_defaults(&self) -> Vec<String> {
        let [old, new] =
            [self.to_spec(), self.to_sealed(LAST_EDITION)].map(|trees| serde_json::json!(trees));
        let differing =
            OPEN_KEYS.into_iter().filter(|key| *key != "edition" && old[key] != new[key]);
        differing.map(|key| format!("{} = {}", standard_key(key), new[key])).collect()
    }
}

impl From<TreesDraft> for Workload {
    fn from(trees: TreesDraft) -> Self {
        Self::Boost(trees.to_spec())
    }
}
