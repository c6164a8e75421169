//! Implements a job as its author wrote it, in a file, in flags, in Python or in a request.

use std::collections::BTreeMap;

use quorate_protocols::internal::DescribedColumn;
use quorate_protocols::rejection::Rejection;
// The list of workloads names the types of their tables.
use quorate_protocols::workload::*;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::defaults;
use super::general_keys::{GeneralKeys, with_general_keys};
use super::resolved::{Job, reject};
use super::tables::{PrivacyTable, ThresholdTable};
use super::trees_draft::TreesDraft;
use crate::legacy::carried::{CarriedByScheme, split_scheme, unpack_workload};
use crate::remark::into_texts;
use crate::rows::expected::{Expectations, list_expected};
use crate::rows::positive::{PositiveClass, choose_positive};
use crate::schema_file::shorten_toml_error;
use crate::table::words::warn_of_merged_levels;

/// The `format` with today's defaults.
pub(crate) const CURRENT_FORMAT: u32 = 2;

/// The type of a workload's table in a draft.
macro_rules! draft_table {
    (boost, $table:ty) => {
        TreesDraft
    };
    ($key:ident, $table:ty) => {
        $table
    };
}

macro_rules! define_draft {
    ($(
        $variant:ident($spec:ty) is $kind:ident, $input:ident
        $(in $key:ident($table:ty))? $(mod $module:ident($module_table:ty))?;
    )*) => {
        /// The keys of a job, which [`JobSpec`](super::JobSpec) and [`NewerKeys`](super::NewerKeys)
        /// document. [`JobDraft::resolve`] gives them their effect.
        ///
        /// The struct is flat because `#[serde(flatten)]` loses the lines of errors.
        #[derive(Clone, Debug, Default, Deserialize)]
        #[serde(deny_unknown_fields, expecting = "the keys of a job")]
        pub struct JobDraft {
            pub format: Option<u32>,
            pub title: String,
            #[serde(default = "defaults::scheme")]
            pub scheme: String,
            #[serde(default = "defaults::suite", rename = "pad_cipher", alias = "suite")]
            pub suite: String,
            #[serde(default = "defaults::ring", rename = "modulus_bits", alias = "ring")]
            pub ring: u32,
            #[serde(default = "defaults::frac_bits")]
            pub frac_bits: u8,
            #[serde(default = "defaults::clip")]
            pub clip: f64,
            pub max_parties: u32,
            #[serde(default)]
            pub quorum: u32,
            #[serde(default = "defaults::k_min")]
            pub k_min: u32,
            #[serde(default)]
            pub colluders: u32,
            #[serde(default = "defaults::collect_seconds")]
            #[serde(rename = "round_timeout_seconds", alias = "collect_seconds")]
            pub collect_seconds: f64,
            #[serde(default = "defaults::grace_seconds")]
            #[serde(rename = "straggler_grace_seconds", alias = "grace_seconds")]
            pub grace_seconds: f64,
            #[serde(default = "defaults::key_seconds")]
            pub key_seconds: f64,
            #[serde(default = "defaults::max_attempts")]
            pub max_attempts: u16,
            #[serde(rename = "validation_fraction", alias = "held_out")]
            pub held_out: Option<f64>,
            pub fair: Option<Fairness>,
            pub robust: Option<Robust>,
            pub privacy: Option<PrivacyTable>,
            pub threshold: Option<ThresholdTable>,
            pub sealed: Option<bool>,
            pub positive: Option<String>,
            pub match_names: Option<bool>,
            pub prove_bound: Option<bool>,
            pub scaling: Option<BTreeMap<String, ColumnScaling>>,
            pub monotone: Option<BTreeMap<String, i8>>,
            pub validation_date: Option<String>,
            pub vertical_edition: Option<u8>,
            pub expected: Option<Expectations>,
            pub sum: Option<SumSpec>,
            $(
                $(pub $key: Option<draft_table!($key, $table)>,)?
                $(pub $module: Option<$module_table>,)?
            )*
            pub(crate) next: Option<String>,
            /// A workload that a program has given instead of a table.
            #[serde(skip)]
            pub(crate) workload: Option<Workload>,
            /// The table `[tune.boost]`, once [`JobDraft::trees_mut`] has lent it out.
            #[serde(skip)]
            pub(crate) tuned_trees: Option<TreesDraft>,
        }

        impl JobDraft {
            /// Takes all workloads out, except one in `next`.
            pub(crate) fn take_workloads(&mut self) -> impl Iterator<Item = Workload> + use<> {
                self.return_tuned_trees();
                let tables = [
                    self.sum.take().map(Workload::from),
                    $(
                        $(self.$key.take().map(Workload::from),)?
                        $(self.$module.take().map(Workload::from),)?
                    )*
                    self.workload.take(),
                ];
                tables.into_iter().flatten()
            }
        }
    };
}

quorate_protocols::list_workloads!(define_draft);

impl JobDraft {
    /// Reads a job file. `positive` may stand beside the classes, too, as in schema files.
    ///
    /// A file gets an edition and a proof that a request does not, because a request may come from
    /// an earlier client, whose parties have neither.
    ///
    /// # Errors
    /// What is wrong with the text, with its line.
    pub fn read(text: &str) -> Result<Self, toml::de::Error> {
        let mut draft: Self = toml::from_str(text).map_err(shorten_toml_error)?;
        let table: toml::Table = toml::from_str(text).map_err(shorten_toml_error)?;
        draft.positive = draft.positive.or_else(|| find_nested(&table, "positive"));
        let columns: Vec<DescribedColumn> = find_nested(&table, "columns").unwrap_or_default();
        let stated = list_expected(columns.into_iter().map(|own| (own.0.name, own.1)));
        draft.expected = draft.expected.or(Some(stated).filter(|own| !own.is_empty()));
        if !draft.may_seal()
            && let Some(trees) = draft.boost.as_mut().filter(|trees| trees.edition.is_none())
            && let Some(edition) = defaults::edition(&draft.scheme, &trees.to_spec())
        {
            trees.preset_edition(edition);
        }
        draft.prefer_proof();
        Ok(draft)
    }

    /// Returns the draft with `format = 2`. Of the settings of its trees, only the `chosen` keys
    /// count as written, and private trees are rules.
    #[must_use]
    pub fn with_current_defaults(mut self, chosen: &[&str]) -> Self {
        self.format = Some(CURRENT_FORMAT);
        if let Some(trees) = self.trees_mut() {
            trees.keep_only(chosen);
            trees.prefers_rules = true;
        }
        self.prefer_proof();
        self
    }

    fn prefer_proof(&mut self) {
        if defaults::proves_bound(&self.scheme, self.robust) {
            self.prove_bound.get_or_insert(true);
        }
    }

    /// Returns whether the job has `format = 2`.
    #[must_use]
    pub fn has_current_format(&self) -> bool {
        self.format == Some(CURRENT_FORMAT)
    }

    /// Returns whether the omitted keys of `[boost]` may get the defaults of sealed trees.
    pub(crate) fn may_seal(&self) -> bool {
        self.has_current_format()
            || self.sealed == Some(true)
            || self.boost.as_ref().is_some_and(|trees| trees.to_spec().is_sealed())
    }

    /// Returns the table `[boost]` or `[tune.boost]`.
    pub fn trees_mut(&mut self) -> Option<&mut TreesDraft> {
        if let Some(trees) = self.tune.as_mut().and_then(|tune| tune.boost.take()) {
            self.tuned_trees = Some(trees.into());
        }
        self.boost.as_mut().or(self.tuned_trees.as_mut())
    }

    pub(crate) fn return_tuned_trees(&mut self) {
        if let (Some(tune), Some(trees)) = (&mut self.tune, self.tuned_trees.take()) {
            tune.boost = Some(trees.to_spec());
        }
    }

    /// Returns whether the job trains boosted trees, so that its settings depend on the services.
    #[must_use]
    pub fn has_trees(&self) -> bool {
        self.clone().into_job().is_ok_and(|job| match &job.workload {
            Workload::Tune(tune) => tune.boost.is_some(),
            workload => workload.has_boosted_trees(),
        })
    }

    /// Puts the class to find last, as [`choose_positive`] decides, and returns it. `None` if the
    /// job has no two classes, or those of a finished model, which keep their order.
    ///
    /// # Errors
    /// When `positive` names none of two classes.
    pub fn settle_positive(&mut self) -> Result<Option<PositiveClass>, Rejection> {
        let named = self.positive.take();
        match (self.classes_mut(), named) {
            (Some(classes), named) => choose_positive(classes, named.as_deref(), &[])
                .map_err(|error| reject(error.to_string())),
            (None, None) => Ok(None),
            (None, Some(_)) => Err(reject(
                "positive is set, but this job has no classes to choose from; remove it",
            )),
        }
    }

    /// Returns the schema of a horizontal job with a target, unless a finished model has set it.
    fn schema_mut(&mut self) -> Option<&mut Schema> {
        if self.trees_mut().is_some() {
            return self.trees_mut().map(|trees| &mut trees.schema);
        }
        let tuned = self.tune.as_mut().and_then(|tune| tune.train.as_mut());
        let scored = self.evaluate.as_mut().filter(|table| table.model.is_none());
        let schemas = [
            self.train.as_mut().or(tuned).map(|table| &mut table.schema),
            self.tree.as_mut().map(|table| &mut table.schema),
            self.bayes.as_mut().map(|table| &mut table.schema),
            scored.map(|table| &mut table.schema),
        ];
        schemas.into_iter().flatten().next()
    }

    /// Returns the classes of the job's tables, unless a finished model has set them.
    pub(crate) fn classes_mut(&mut self) -> Option<&mut Vec<String>> {
        if self.schema_mut().is_some() {
            return self.schema_mut().map(|schema| &mut schema.classes);
        }
        match &mut self.vertical.as_mut()?.target_kind {
            TargetKind::Classes(classes) => Some(classes),
            TargetKind::Real { .. } => None,
        }
    }

    /// Returns the columns of the job's tables, unless a finished model has set them.
    pub(crate) fn list_new_columns(&mut self) -> Vec<&mut Column> {
        if self.schema_mut().is_some() {
            return self.schema_mut().into_iter().flat_map(|schema| &mut schema.columns).collect();
        }
        let described = self.stats.iter_mut().flat_map(|table| &mut table.schema.columns);
        let trained = self.vertical.as_mut().filter(|spec| spec.needs_target());
        let blocks = trained.into_iter().flat_map(|spec| &mut spec.blocks);
        described.chain(blocks.flat_map(|block| &mut block.columns)).collect()
    }

    /// Returns a warning for each column whose listed levels or classes no table can keep apart.
    #[must_use]
    pub fn warn_of_merged_levels(&self) -> Vec<String> {
        let Ok(job) = self.clone().into_job() else { return Vec::new() };
        into_texts(warn_of_merged_levels(&job.workload))
    }

    /// Returns the job without the effect of the keys that a [`JobSpec`](super::JobSpec) lacks.
    pub(crate) fn into_job(mut self) -> Result<Job, Rejection> {
        let packed = self.next.as_deref().map(unpack_workload).transpose()?;
        let mut workloads = self.take_workloads().chain(packed);
        let (Some(workload), None) = (workloads.next(), workloads.next()) else {
            let keys: Vec<&str> = WORKLOAD_TABLES.iter().map(|table| table.key).collect();
            return Err(reject(format!("a job must have exactly one of [{}]", keys.join("], ["))));
        };
        let CarriedByScheme { scheme, proves_bound, vertical_edition } = split_scheme(self.scheme);
        self.scheme = scheme;
        let expected = self.expected.unwrap_or_default();
        let general = with_general_keys!(self => GeneralKeys {});
        Ok(Job { general, workload, proves_bound, vertical_edition, expected, way_to_seal: None })
    }
}

/// Returns the value of a key in the tables within a table.
fn find_nested<T: DeserializeOwned>(table: &toml::Table, key: &str) -> Option<T> {
    let mut inner = table.values().filter_map(toml::Value::as_table);
    inner.find_map(|table| {
        let found = table.get(key).and_then(|value| value.clone().try_into().ok());
        found.or_else(|| find_nested(table, key))
    })
}
