//! Boosted trees at a party.

use quorate_protocols::internal::TreeRules;
use quorate_protocols::model::{Boost, ModelState};
use quorate_protocols::payload::OpenedSum;
use quorate_protocols::workload::{BoostSpec, ColumnPart, RealTarget, Schema, Splits, Workload};
use serde_json::{Value, json};

use super::super::LearnError;
use super::super::learner::{
    Continued, HeldOutParts, JobPreset, Learner, Model, NewLearner, RoundInput, TrainingRequest,
    nothing_to_go_on_from,
};
use super::super::metrics::{Metrics, weigh_log_loss};
use super::super::model_file::ModelFile;
use super::super::reasons::Reasons;
use super::covers::OwnCovers;
use super::portable::{choose_link, portable};
use super::shapley::compute_contributions;
use super::xgboost::convert_to_xgboost;
use super::{
    BinnedRows, Booster, feature_names, features, importance, leanings, split, to_xgboost, trees,
    xgboost_names,
};
use crate::export::{ExpectedInput, ExportFormat, ExportedModel, PortableModel};
use crate::learn::local_trees::make_own_training;
use crate::rows::blocks::{BlockSource, RowBlocks};
use crate::rows::data::Dataset;
use crate::table::TimePart;

/// Returns inputs with these names; `about` says of each place what the input holds, and how a missing value is written.
fn inputs_of(
    names: impl Iterator<Item = String>,
    about: impl Fn(usize) -> [&'static str; 2],
) -> Vec<ExpectedInput> {
    let input = |(place, name): (usize, String)| {
        let [mut holds, missing] = about(place).map(str::to_owned);
        // A name such as `column=level` belongs to a category.
        if let Some(how) = TimePart::describe_input(&name, None).filter(|_| !name.contains('=')) {
            holds += &format!("; {how}");
        }
        ExpectedInput { name, holds, missing }
    };
    names.enumerate().map(input).collect()
}

/// Returns the Shapley values of each row's likeliest output.
pub(super) fn explain(
    spec: &BoostSpec,
    boost: &Boost,
    own: Option<&OwnCovers>,
    data: &Dataset,
) -> Result<Reasons, LearnError> {
    let all = compute_contributions(spec, boost, own, data)?;
    let total = |moved: &Vec<f64>| moved.iter().sum::<f64>();
    let likeliest =
        |outputs: Vec<Vec<f64>>| outputs.into_iter().max_by(|a, b| total(a).total_cmp(&total(b)));
    let rows = all.into_iter().filter_map(likeliest).collect();
    Ok(Reasons { features: feature_names(spec), rows })
}

/// Trees that are added to so many.
const OLD_FOR_ONE: u32 = 5;
/// The rounds in which further private rules begin. They suit a month's part of a year's budget.
const RULE_ROUNDS: u32 = 8;

/// A party in the training of boosted trees.
struct BoostLearner {
    spec: BoostSpec,
    kept: Option<Booster>,
}

impl BoostLearner {
    pub(in super::super) const fn new(spec: BoostSpec) -> Self {
        Self { spec, kept: None }
    }

    fn contribute(
        &mut self,
        turn: &RoundInput<'_>,
        sum: impl FnOnce(&mut Self) -> Result<Vec<i64>, LearnError>,
    ) -> Result<(u64, Vec<i64>), LearnError> {
        // The state stays after the validation table. Another round on it would open that table with fresh noise.
        if self.spec.is_sealed() && turn.round > trees(turn.model.state)?.round {
            return Err(LearnError::Round(turn.round));
        }
        let words = sum(self)?;
        Booster::finish(&self.spec, turn.model.state, words)
    }

    fn sum(
        &mut self,
        turn: &RoundInput<'_>,
        rows: BlockSource<'_>,
    ) -> Result<Vec<i64>, LearnError> {
        Booster::sum(&mut self.kept, &self.spec, turn.model.state, rows)
    }
}

impl NewLearner for BoostSpec {
    fn new_learner(&self) -> Box<dyn Learner> {
        Box::new(BoostLearner::new(self.clone()))
    }
}

impl Learner for BoostLearner {
    fn contribution(&mut self, turn: &RoundInput<'_>) -> Result<(u64, Vec<i64>), LearnError> {
        self.contribute(turn, |own| own.sum(turn, BlockSource::Whole(turn.data)))
    }

    fn add_blocks(
        &mut self,
        turn: &RoundInput<'_>,
        rows: &RowBlocks,
    ) -> Result<(u64, Vec<i64>), LearnError> {
        self.contribute(turn, |own| rows.sum_round(turn.model.state, |rows| own.sum(turn, rows)))
    }

    fn scores(&self, model: Model<'_>, data: &Dataset) -> Result<Vec<Vec<f64>>, LearnError> {
        let boost = trees(model.state)?;
        let scores = BinnedRows::new(&self.spec, boost, data)?.scores(&self.spec, boost);
        Ok(scores.iter().map(|scores| leanings(&self.spec, scores)).collect())
    }

    /// The log loss is weighted, so that a tuning prefers calibrated scores.
    fn metrics(&self, model: Model<'_>, data: &Dataset) -> Result<Metrics, LearnError> {
        let labels: Vec<usize> = data.labels.iter().map(|label| *label as usize).collect();
        let chances = self.scores(model, data)?;
        let mut metrics = Metrics::of_chances(&chances, &labels);
        if self.spec.schema.find_weight().is_some() {
            let weights = data.list_weights(&self.spec.schema);
            metrics.log_loss = weigh_log_loss(&chances, &labels, weights);
        }
        Ok(metrics)
    }

    fn portable(&self, model: Model<'_>) -> Result<PortableModel, LearnError> {
        portable(&self.spec, model.state)
    }

    fn export(&self, model: Model<'_>, format: ExportFormat) -> Result<ExportedModel, LearnError> {
        if format != ExportFormat::Xgboost {
            return self.portable(model)?.write(format);
        }
        let mut file = convert_to_xgboost(&self.spec, trees(model.state)?, None)?;
        if self.spec.is_sealed() {
            // From equal covers, XGBoost would compute contributions with the wrong sign.
            file.trees.iter_mut().flatten().for_each(|node| node.cover = 0.0);
        }
        let content = serde_json::to_vec(&file.to_json()).map_err(|_| LearnError::State)?;
        let mut names = xgboost_names(&self.spec).into_iter();
        let inputs = self.spec.schema.inputs().flat_map(|column| {
            let Some(ColumnPart::Levels(levels)) = column.kind.parts().next() else {
                return inputs_of(names.by_ref().take(1), |_| ["number", "NaN"]);
            };
            let other = levels.len();
            let missing = levels.iter().position(String::is_empty).unwrap_or(other);
            inputs_of(names.by_ref().take(other + 1), |level| {
                let holds = if level == other {
                    "1 for all other values, otherwise 0"
                } else {
                    "1 for this value, otherwise 0"
                };
                [holds, if level == missing { "1" } else { "0" }]
            })
        });
        let inputs = inputs.collect();
        let Schema { target, classes, .. } = &self.spec.schema;
        let output = choose_link(&self.spec).describe_scores(target, classes);
        Ok(ExportedModel { content, inputs, output })
    }

    fn xgboost_features(&self, data: &Dataset) -> Result<(Vec<String>, Vec<f32>), LearnError> {
        Ok((xgboost_names(&self.spec), features(&self.spec, data)))
    }

    /// Exact Shapley values, those of XGBoost's `pred_contribs`.
    fn reasons(&self, model: Model<'_>, data: &Dataset) -> Result<Reasons, LearnError> {
        explain(&self.spec, trees(model.state)?, None, data)
    }

    fn importance(&self, state: &ModelState) -> Result<Vec<(String, f64)>, LearnError> {
        importance(&self.spec, state)
    }

    fn describe(&self, file: &ModelFile, _: Option<&OpenedSum>) -> Result<Value, LearnError> {
        // A job that ended before its first tree has none to show.
        if file.state.boost().is_none_or(|own| own.trees.is_empty()) {
            return Ok(json!({}));
        }
        let importance = self.importance(&file.state)?;
        let mut keys =
            json!({ "importance": importance, "xgboost": to_xgboost(&self.spec, &file.state)? });
        if self.spec.is_sealed() {
            keys["importance_by"] = "splits".into();
        }
        Ok(keys)
    }

    /// Of trees that held-out rows chose, the later ones are not scored with.
    fn chosen_round(&self, state: &ModelState) -> Option<u32> {
        if self.spec.patience == 0 {
            return None;
        }
        let best = state.boost()?.best?;
        // If a training continues from the middle of a bundle, the schedule does not count the trees of that bundle yet.
        let is_whole = best.trees == self.spec.trees;
        let complete = if is_whole { best.trees } else { self.spec.bundle_start(best.trees) };
        let mut rounds = 0..=self.spec.growing_rounds();
        rounds.find(|round| self.spec.step(*round).1 == complete)?.checked_sub(1)
    }

    fn apart(
        &self,
        state: &ModelState,
        data: &Dataset,
        _: &str,
    ) -> Result<Option<HeldOutParts>, LearnError> {
        let spec = &self.spec;
        if spec.held_out_permille == 0 {
            return Ok(None);
        }
        let (seen, held_out) = split(spec, data)?;
        let own = make_own_training(&spec.clone().into(), state)?;
        Ok(Some(HeldOutParts { seen, held_out, own }))
    }

    /// With a fifth of the trees that there are, if it is left open how many.
    fn continued(&self, state: &ModelState, more: Option<u32>) -> Result<Continued, LearnError> {
        if !TreeRules::of(&self.spec).names_trees {
            return Err(nothing_to_go_on_from(
                "cannot continue training trees that follow the rules of an earlier version",
            ));
        }
        if self.spec.splits != Splits::Best {
            return Err(nothing_to_go_on_from("cannot continue training trees with random splits"));
        }
        let boost = trees(state)?;
        let grown = boost.chosen(&self.spec);
        let trees = u32::try_from(grown.len() / self.spec.outputs()).unwrap_or(u32::MAX);
        let usual = if self.spec.has_rules() {
            let classes = u32::try_from(self.spec.outputs()).unwrap_or(u32::MAX);
            (RULE_ROUNDS * self.spec.count_tracks()).div_ceil(classes)
        } else {
            (trees / OLD_FOR_ONE).max(10)
        };
        let more = more.unwrap_or(usual);
        let spec = BoostSpec { trees: trees.saturating_add(more), ..self.spec.clone() };
        let state = ModelState::of_trees(&spec, boost.going_on(&spec, grown));
        Ok(Continued { first: spec.first_round(trees), workload: Workload::Boost(spec), state })
    }
}

/// Returns a preset's workload for a target with this range, or unchanged if there is none.
///
/// # Errors
/// [`LearnError::Data`] if the target is a number, but the workload trains no boosted trees.
#[doc(hidden)]
pub fn with_real_target(
    workload: Workload,
    real: Option<RealTarget>,
) -> Result<Workload, LearnError> {
    match workload {
        _ if real.is_none() => Ok(workload),
        Workload::Boost(spec) => {
            let trees = spec.trees;
            let spec = BoostSpec { real, ..spec }.with_exact_defaults();
            Ok(Workload::Boost(BoostSpec { trees, ..spec }))
        }
        _ => Err(LearnError::Data(
            "the target is a number, which only boosted trees predict; use --model boost"
                .to_owned(),
        )),
    }
}

pub(in super::super) const USUAL: JobPreset = JobPreset {
    name: "boost",
    about: "Boosted trees, as XGBoost grows them (--train)",
    workload: usual,
};

fn usual(schema: Schema, request: &TrainingRequest) -> Workload {
    let spec = BoostSpec::default_for(schema).with_exact_defaults();
    let spec = BoostSpec { trees: request.rounds.unwrap_or(spec.trees), ..spec };
    Workload::Boost(BoostSpec { edition: spec.choose_edition(), ..spec })
}
