//! The flags of a training, which `quorate job create` and `quorate train` share.

use anyhow::Context as _;
use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser};
use quorate_client::api::JobSpec;
use quorate_client::learn::learner::{JobPreset, USUAL};
use quorate_crypto::schemes;
use quorate_crypto::sum::Family;
use quorate_protocols::workload::{MIN_TABLE_ROWS, ModelSpec, VerticalModel};

/// The models that need no settings, each with what it is.
fn models() -> PossibleValuesParser {
    let value = |usual: &JobPreset| PossibleValue::new(usual.name).help(usual.about);
    let payments = [
        PossibleValue::new("accounts").help(
            "The network's own model, with a lift for each severity of an account (--payments)",
        ),
        PossibleValue::new("forest").help("The random forest of the paper PV4FAD (--payments)"),
    ];
    PossibleValuesParser::new(USUAL.iter().map(value).chain(payments))
}

fn list_schemes() -> PossibleValuesParser {
    let all = schemes::all().iter().map(|scheme| scheme.info());
    PossibleValuesParser::new(all.filter(|info| info.served).map(|info| info.name))
}

/// Settings of a training. No flag refers to a flag outside this struct, so any command can flatten
/// it.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct TrainingFlags {
    /// Model to train. The default is boosted trees, which are private rules unless you name another protection,
    /// logistic regression with elgamal and with --vertical, or accounts with --payments.
    #[arg(long, value_parser = models())]
    pub(crate) model: Option<String>,
    /// Encryption of the sums. The default is pad, the functional encryption of HybridAlpha. elgamal
    /// and paillier are the threshold encryption of the Truex hybrid.
    #[arg(long, value_parser = list_schemes(), hide_possible_values = true)]
    pub(crate) scheme: Option<String>,
    /// Number of training rounds, trees, or passes over the rows. The default depends on the model.
    #[arg(long)]
    pub(crate) rounds: Option<u32>,
    /// Fraction of its rows that every party excludes from training to measure the model, from 0.01
    /// to 0.5.
    #[arg(long, value_name = "FRACTION")]
    pub(crate) validation_fraction: Option<f64>,
    /// Maximum number of rows of a table that counts in full. A larger table contributes only a
    /// sample. The default is 1048576; for all parties together, it is 2^32 with boosted trees and
    /// evaluations, and 2^25 with statistics.
    #[arg(long, value_name = "ROWS", value_parser = clap::value_parser!(u64).range(MIN_TABLE_ROWS..))]
    pub(crate) max_rows: Option<u64>,
    /// Sealed trees instead of private ones. No server sees their sums, but a member who invents rows can rebuild frauds.
    /// Each owner must consent.
    #[arg(long, conflicts_with_all = ["exact", "shared_noise", "epsilon"])]
    pub(crate) sealed: bool,
    /// No noise, so results can show single rows, and a payments job returns scores instead of alerts. Each owner must consent.
    #[arg(long, conflicts_with_all = ["shared_noise", "epsilon"])]
    pub(crate) exact: bool,
    /// A share of the noise from each party, instead of all of it. Epsilon then holds only if few members collude. Each owner
    /// must consent.
    #[arg(long)]
    pub(crate) shared_noise: bool,
    /// Privacy budget that the job spends. The default is 4, which is also a store's whole default budget. It bounds what
    /// anybody learns about a row, in a vertical job about a label, and in a payments job about an account.
    #[arg(long, value_name = "E")]
    pub(crate) epsilon: Option<f64>,
    /// Column of dates or times. Every party validates boosted trees on its newest rows instead of
    /// random ones.
    #[arg(long, value_name = "COLUMN")]
    pub(crate) validation_date: Option<String>,
    /// Number of trees without a lower validation loss after which the training stops. The default
    /// is no early stopping, or 20 if you omit the number.
    #[arg(long = "early-stopping", value_name = "TREES", num_args = 0..=1, default_missing_value = "20")]
    pub(crate) patience: Option<u32>,
    /// Numeric columns with which the score of boosted trees must not fall (1) or rise (-1), such
    /// as `amount=1,age=-1`.
    #[arg(long, value_name = "COLUMN=1|-1", value_delimiter = ',', value_parser = parse_direction)]
    monotone: Vec<(String, i8)>,
    /// Number of levels of splits of a tree; for boosted trees from 1 to 12.
    #[arg(long, value_name = "LEVELS")]
    pub(crate) depth: Option<u32>,
    /// Factor by which each boosted tree, or each step of another model, is scaled.
    #[arg(long, value_name = "FACTOR")]
    learning_rate: Option<f64>,
    /// Penalty on the leaves of boosted trees, or on the weights of another model.
    #[arg(long, value_name = "WEIGHT")]
    l2: Option<f64>,
    /// Minimum gain of a split of a boosted tree.
    #[arg(long, value_name = "GAIN")]
    gamma: Option<f64>,
    /// Fraction of the rows that each boosted tree uses, from 0.01 to 1.
    #[arg(long, value_name = "FRACTION")]
    subsample: Option<f64>,
    /// Fraction of the columns that each boosted tree may split, from 0.01 to 1.
    #[arg(long, value_name = "FRACTION")]
    colsample: Option<f64>,
}

/// Moves the value of a flag into its key.
fn set<T>(key: &mut T, flag: &mut Option<T>) {
    if let Some(value) = flag.take() {
        *key = value;
    }
}

fn parse_direction(text: &str) -> Result<(String, i8), &'static str> {
    match text.rsplit_once('=') {
        Some((name, "1" | "+1" | "increasing")) => Ok((name.to_owned(), 1)),
        Some((name, "-1" | "decreasing")) => Ok((name.to_owned(), -1)),
        _ => Err("expected COLUMN=1 or COLUMN=-1"),
    }
}

impl TrainingFlags {
    /// Returns whether the scheme's key is shared among the parties and one authority.
    pub(crate) fn has_threshold_key(&self) -> bool {
        let scheme = self.scheme.as_deref().and_then(schemes::by_name);
        scheme.is_some_and(|scheme| scheme.info().family == Family::Threshold)
    }

    /// Returns whether the flags leave the job its epsilon.
    pub(crate) const fn has_noise(&self) -> bool {
        !self.sealed && !self.exact
    }

    /// Returns whether the scheme can open only small sums.
    pub(super) fn has_small_words(&self) -> bool {
        self.scheme.as_deref() == Some("elgamal")
    }

    /// Sets the keys that have a flag, also in a job from a file.
    ///
    /// # Errors
    /// If a flag has no meaning in the job.
    pub(super) fn set_keys(&self, draft: &mut JobSpec) -> anyhow::Result<()> {
        let mut rest = self.clone();
        set(&mut draft.scheme, &mut rest.scheme);
        draft.sealed = self.sealed.then_some(true).or(draft.sealed);
        draft.exact = self.exact.then_some(true).or(draft.exact);
        draft.shared_noise = self.shared_noise.then_some(true).or(draft.shared_noise);
        if let Some(tree) = &mut draft.tree {
            set(&mut tree.depth, &mut rest.depth);
        }
        if let Some((spec, depth)) = draft.payments.as_mut().zip(rest.depth) {
            (spec.depth, rest.depth) = (u16::try_from(depth).unwrap_or(u16::MAX), None);
        }
        if let Some(train) = &mut draft.train {
            let (ModelSpec::Logistic { l2 } | ModelSpec::Mlp { l2, .. } | ModelSpec::Svm { l2 }) =
                &mut train.model;
            set(l2, &mut rest.l2);
            match (train.is_newton(), &mut train.steps) {
                (_, Some(steps)) => set(&mut steps.learning_rate, &mut rest.learning_rate),
                (false, None) => set(&mut train.local.learning_rate, &mut rest.learning_rate),
                (true, None) => {}
            }
        }
        if let Some(spec) = &mut draft.vertical {
            if let VerticalModel::Boost(trees) = &mut spec.model {
                set(&mut trees.depth, &mut rest.depth);
                set(&mut trees.learning_rate, &mut rest.learning_rate);
                set(&mut trees.l2, &mut rest.l2);
                set(&mut trees.row_share, &mut rest.subsample);
            } else {
                set(&mut spec.learning_rate, &mut rest.learning_rate);
                set(&mut spec.l2, &mut rest.l2);
            }
        }
        rest.set_tree_keys(draft)
    }

    fn set_tree_keys(&self, draft: &mut JobSpec) -> anyhow::Result<()> {
        let is_vertical = draft.vertical.is_some();
        let needs_trees = |flag: &str| match is_vertical {
            true => format!("--{flag} has no meaning in this vertical job; remove the flag"),
            false => {
                format!("--{flag} requires a new training with --model boost; remove the flag")
            }
        };
        macro_rules! set {
            ($($field:ident => $key:ident as $flag:literal),*) => {$(
                if let Some(value) = self.$field {
                    draft.trees_mut().with_context(|| needs_trees($flag))?.$key = Some(value);
                }
            )*};
        }
        set!(patience => patience as "early-stopping", depth => depth as "depth");
        set!(learning_rate => learning_rate as "learning-rate", l2 => l2 as "l2");
        set!(gamma => gamma as "gamma", subsample => row_share as "subsample");
        set!(colsample => column_share as "colsample");
        if !self.monotone.is_empty() {
            draft.trees_mut().with_context(|| needs_trees("monotone"))?;
            draft.monotone.get_or_insert_default().extend(self.monotone.iter().cloned());
        }
        if self.validation_date.is_some() {
            draft.trees_mut().with_context(|| needs_trees("validation-date"))?;
            draft.validation_date.clone_from(&self.validation_date);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use quorate_client::api::SumTable;

    use super::*;

    #[test]
    fn a_flag_of_trees_in_another_job_is_named_as_users_write_it() {
        let mut sum = JobSpec::of_sum("t", 3, SumTable { dim: 1, rounds: 1, max_abs: 1 });
        let flags = TrainingFlags { patience: Some(5), ..TrainingFlags::default() };
        let why = "--early-stopping requires a new training with --model boost; remove the flag";
        assert_eq!(flags.set_tree_keys(&mut sum).unwrap_err().to_string(), why);
    }
}
