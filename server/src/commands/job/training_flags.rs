//! The flags of a training, which `quorate job create` and `quorate train` share.

use anyhow::Context as _;
use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser};
use quorate_client::internal::JobDraft;
use quorate_client::learn::learner::{JobPreset, USUAL};
use quorate_protocols::workload::MIN_TABLE_ROWS;

/// The models that need no settings, each with what it is.
fn models() -> PossibleValuesParser {
    let value = |usual: &JobPreset| PossibleValue::new(usual.name).help(usual.about);
    PossibleValuesParser::new(USUAL.iter().map(value))
}

/// Settings of a training. No flag refers to a flag outside this struct, so any command can flatten
/// it.
#[derive(Clone, Debug, Default, Args)]
pub(in crate::commands) struct TrainingFlags {
    /// Model to train. The default is boosted trees, which are sealed if the services allow it, or
    /// logistic regression in a vertical job.
    #[arg(long, value_parser = models())]
    pub(in crate::commands) model: Option<String>,
    /// Number of training rounds, trees, or passes over the rows. The default depends on the model.
    #[arg(long)]
    pub(in crate::commands) rounds: Option<u32>,
    /// Fraction of its rows that every party excludes from training to measure the model, from 0.01
    /// to 0.5.
    #[arg(long, alias = "held-out", value_name = "FRACTION")]
    pub(in crate::commands) validation_fraction: Option<f64>,
    /// Maximum number of rows of a table that counts in full. A larger table contributes only a
    /// sample. The default is 1048576; for all parties together, it is 2^32 with boosted trees and
    /// evaluations, and 2^25 with statistics.
    #[arg(long, value_name = "ROWS", value_parser = clap::value_parser!(u64).range(MIN_TABLE_ROWS..))]
    pub(in crate::commands) max_rows: Option<u64>,
    /// Exact trees instead of sealed trees. Their sums reveal the rows of a rare class to the
    /// aggregator, the job's creator and every party.
    #[arg(long)]
    pub(in crate::commands) exact: bool,
    /// Privacy budget that a training or evaluation spends, such as 4. Boosted trees on two classes are then
    /// private: epsilon bounds what anybody learns about a row. They need thousands of cases.
    #[arg(long, value_name = "E")]
    pub(in crate::commands) epsilon: Option<f64>,
    /// Column of dates or times. Every party validates boosted trees on its newest rows instead of
    /// random ones.
    #[arg(long, value_name = "COLUMN")]
    pub(in crate::commands) validation_date: Option<String>,
    /// Number of trees without a lower validation loss after which the training stops. The default
    /// is no early stopping, or 20 if you omit the number.
    #[arg(long = "early-stopping", value_name = "TREES", num_args = 0..=1, default_missing_value = "20")]
    pub(in crate::commands) patience: Option<u32>,
    /// Numeric columns with which the score of boosted trees must not fall (1) or rise (-1), such
    /// as `amount=1,age=-1`.
    #[arg(long, value_name = "COLUMN=1|-1", value_delimiter = ',', value_parser = parse_direction)]
    monotone: Vec<(String, i8)>,
    /// Number of levels of splits of a boosted tree, from 1 to 12.
    #[arg(long, value_name = "LEVELS")]
    depth: Option<u32>,
    /// Factor by which each boosted tree is scaled.
    #[arg(long, value_name = "FACTOR")]
    learning_rate: Option<f64>,
    /// Penalty on the leaves of boosted trees.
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

fn parse_direction(text: &str) -> Result<(String, i8), &'static str> {
    match text.rsplit_once('=') {
        Some((name, "1" | "+1" | "increasing")) => Ok((name.to_owned(), 1)),
        Some((name, "-1" | "decreasing")) => Ok((name.to_owned(), -1)),
        _ => Err("expected COLUMN=1 or COLUMN=-1"),
    }
}

impl TrainingFlags {
    /// Returns the defaults, except for the number of trees, their depth and the validation rows.
    pub(in crate::commands) fn keep_size(&self) -> Self {
        let Self { rounds, depth, validation_fraction, .. } = *self;
        Self { rounds, depth, validation_fraction, ..Self::default() }
    }

    /// Sets the keys of boosted trees that have a flag, also in a job from a file.
    ///
    /// # Errors
    /// If such a flag is given, but the job trains no new boosted trees.
    pub(in crate::commands) fn set_tree_keys(&self, draft: &mut JobDraft) -> anyhow::Result<()> {
        let needs_trees = |flag: &str| {
            format!("--{flag} requires a new training with --model boost; remove the flag")
        };
        if self.exact {
            draft.sealed = Some(false);
        }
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
    use quorate_client::api::{JobSpec, SumTable};

    use super::*;

    #[test]
    fn a_flag_of_trees_in_another_job_is_named_as_users_write_it() {
        let sum = JobSpec::of_sum("t", 3, SumTable { dim: 1, rounds: 1, max_abs: 1 });
        let flags = TrainingFlags { patience: Some(5), ..TrainingFlags::default() };
        let why = "--early-stopping requires a new training with --model boost; remove the flag";
        assert_eq!(flags.set_tree_keys(&mut sum.into()).unwrap_err().to_string(), why);
    }
}
