//! Implements the figures of an adaptation, and the choice that follows from them.

use std::fmt;

use quorate_protocols::text::Clean;
use quorate_protocols::workload::{BoostSpec, Workload};
use serde::Serialize;

use super::super::choice::gain::Verdict;
use super::super::choice::regression::is_significant;
use super::super::compare::{ModelQuality, measure_rmse};
use super::candidates::Measured;
use super::{Contest, NO_FOLDS, count_cases};
use crate::error::LearnError;
use crate::learn::adaptation::Candidate;
use crate::rows::data::Dataset;

const OWN_TREES_ADVICE: &str = "If the other banks' kinds of cases never reach you, --own-trees (own_trees=True in Python) \
    saves your own trees instead. Your rows cannot show whether they will.";

/// Whether the joint model has seen the validation rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Seen {
    No,
    /// Only the user says so.
    AssumedNot,
    /// Last month's joint model stands in for it, and has not.
    StandInNot,
    Perhaps,
}

/// Why a candidate is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reason {
    /// The last step has one result, and the figures only describe it.
    Rule,
    /// The last step cannot choose its numbers of trees.
    NoFolds,
    /// The owner has asked for its own trees.
    Asked,
    LowestLoss,
    /// The average is kept unless another candidate is clearly better.
    AverageFirst,
}

#[derive(Clone, Copy, Debug, Serialize)]
#[serde(untagged)]
pub(super) enum CandidateFigures {
    Classes(ModelQuality),
    Number { rmse: f64 },
}

impl CandidateFigures {
    pub(super) fn measure(
        workload: &Workload,
        scores: &[Vec<f64>],
        rows: &Dataset,
    ) -> Result<Self, LearnError> {
        let schema = workload.schema().ok_or(LearnError::State)?;
        Ok(match workload.real_target() {
            Some(target) => Self::Number { rmse: measure_rmse(scores, (rows, schema), target) },
            None => Self::Classes(ModelQuality::measure(scores, (rows, schema))),
        })
    }

    /// With a few dozen cases, the log loss depends less on chance than the average precision does.
    pub(super) const fn loss(&self) -> f64 {
        match self {
            Self::Classes(quality) => quality.log_loss,
            Self::Number { rmse } => *rmse,
        }
    }

    fn list(&self) -> Vec<(&'static str, f64)> {
        match self {
            Self::Classes(ModelQuality { average_precision, auc, log_loss, .. }) => {
                let precision = average_precision.map(|own| ("AP", own));
                precision.into_iter().chain([("AUC", *auc), ("log loss", *log_loss)]).collect()
            }
            Self::Number { rmse } => vec![("RMSE", *rmse)],
        }
    }
}

#[derive(Clone, Debug, Serialize)]
pub(super) struct CandidateLine {
    name: Candidate,
    own_trees: u32,
    #[serde(flatten)]
    pub(super) figures: CandidateFigures,
}

/// What an adaptation has compared, and what it has kept.
#[derive(Clone, Debug, Serialize)]
pub struct AdaptReport {
    pub(super) kept: Candidate,
    /// The inputs that the joint model lacks.
    pub(super) own_columns: Vec<String>,
    validation_rows: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    positives: Option<usize>,
    /// Whether the joint model has not seen the validation rows.
    pub(super) unseen: bool,
    #[serde(skip)]
    seen: Seen,
    #[serde(skip)]
    pub(super) reason: Reason,
    /// The weight of the own trees in the mixed model.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) own_weight: Option<f64>,
    /// How the mixed model compares with the own trees, if the rule has chosen it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) against_own: Option<Verdict>,
    /// The same for the joint model, if that has not seen the rows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) against_joint: Option<Verdict>,
    /// How the validation rows were chosen.
    pub(super) rows_chosen: String,
    /// Why the model in use stays.
    #[serde(skip_serializing_if = "Option::is_none")]
    objection: Option<String>,
    pub(super) candidates: Vec<CandidateLine>,
}

impl AdaptReport {
    /// Returns the report of candidates that were `found` on the validation rows, or of none.
    pub(super) fn new(
        own_columns: Vec<String>,
        contest: &Contest,
        spec: &BoostSpec,
        found: &[Measured],
    ) -> Self {
        let line = |found: &Measured| CandidateLine {
            name: found.candidate,
            own_trees: found.own_trees,
            figures: found.figures,
        };
        let best = list_rivals(found).min_by(|a, b| a.figures.loss().total_cmp(&b.figures.loss()));
        Self {
            kept: best.map_or(Candidate::Joint, |best| best.candidate),
            own_columns,
            validation_rows: contest.validation.rows,
            positives: count_cases(&contest.validation, spec),
            unseen: contest.seen != Seen::Perhaps,
            seen: contest.seen,
            reason: Reason::LowestLoss,
            own_weight: None,
            against_own: None,
            against_joint: None,
            rows_chosen: contest.choice.clone(),
            objection: None,
            candidates: found.iter().map(line).collect(),
        }
    }

    pub(super) fn find_figures(&self, candidate: Candidate) -> Option<CandidateFigures> {
        self.candidates.iter().find(|line| line.name == candidate).map(|line| line.figures)
    }

    /// Keeps the average, unless another candidate lowers its loss by a tenth beyond chance, and ranks the cases no worse. On a
    /// month's few cases, the lowest loss is mostly luck or calibration. Rows that the joint model may have seen flatter all
    /// candidates but the own trees.
    pub(super) fn prefer_average(&mut self, found: &[Measured]) {
        let average = found.iter().find(|measured| measured.candidate == Candidate::Average);
        let Some(average) = average.filter(|_| self.reason == Reason::LowestLoss) else { return };
        let rank = |measured: &Measured| match measured.figures {
            CandidateFigures::Classes(quality) => quality.average_precision,
            CandidateFigures::Number { .. } => None,
        };
        let is_clear = |other: &&Measured| {
            let pairs = average.losses.iter().zip(&other.losses);
            let gaps = Vec::from_iter(pairs.map(|(average, other)| 0.9 * average - other));
            (self.seen != Seen::Perhaps || other.candidate == Candidate::Own)
                && is_significant(&gaps, 0.0)
                && rank(other) >= rank(average)
        };
        let clear = list_rivals(found).filter(is_clear);
        let best = clear.min_by(|a, b| a.figures.loss().total_cmp(&b.figures.loss()));
        self.kept = best.unwrap_or(average).candidate;
        self.reason = Reason::AverageFirst;
    }

    /// Adds the model in use. It stays if there is an `objection` to the best other candidate.
    pub(super) fn add_old(&mut self, figures: Option<CandidateFigures>, objection: Option<String>) {
        self.candidates.extend(figures.map(|figures| CandidateLine {
            name: Candidate::Old,
            own_trees: 0,
            figures,
        }));
        if let Some(why) = objection {
            self.objection = Some(format!("{} came first, but {why}", self.kept));
            self.kept = Candidate::Old;
        }
    }
}

/// Lists the candidates that can win a contest. The mixed model takes the place of the joint one.
fn list_rivals(found: &[Measured]) -> impl Iterator<Item = &Measured> {
    let has_mixed = found.iter().any(|measured| measured.candidate == Candidate::Mixed);
    found.iter().filter(move |measured| !(has_mixed && measured.candidate == Candidate::Joint))
}

impl AdaptReport {
    fn write_figures(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(first) = self.candidates.first() else {
            return writeln!(f, "The rows are too few to measure the models.");
        };
        let cases = self.positives.map_or(String::new(), |cases| format!(" with {cases} cases"));
        let seen = match self.seen {
            Seen::No => "the joint model has not seen",
            Seen::AssumedNot => "the joint model is assumed not to have seen",
            Seen::StandInNot => {
                "last month's joint model, tested in place of the new one, has not seen"
            }
            Seen::Perhaps => "the joint model MAY HAVE SEEN",
        };
        let (rows, choice) = (self.validation_rows, &self.rows_chosen);
        write!(f, "On {rows} rows{cases} that {seen} ({choice}):\n{:37}", "")?;
        first.figures.list().iter().try_for_each(|(heading, _)| write!(f, " {heading:>9}"))?;
        for CandidateLine { name, figures, .. } in &self.candidates {
            write!(f, "\n{name:37}")?;
            figures.list().iter().try_for_each(|(_, value)| write!(f, " {value:9.4}"))?;
        }
        for (verdict, rival) in
            [(self.against_own, Candidate::Own), (self.against_joint, Candidate::Joint)]
        {
            let words = match verdict {
                Some(Verdict::Better) => format!("better than {rival}, beyond chance"),
                Some(Verdict::WithinChance) => format!("within chance of {rival}"),
                Some(Verdict::Worse) => format!("worse than {rival}, beyond chance"),
                None => continue,
            };
            write!(f, "\nIn average precision, the mixed model is {words}.")?;
        }
        writeln!(f)
    }

    fn write_choice(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kept = self.kept;
        let is_number =
            matches!(self.find_figures(Candidate::Joint), Some(CandidateFigures::Number { .. }));
        let measure = if is_number { "RMSE" } else { "log loss" };
        match self.reason {
            Reason::Rule => {
                let percent = 100.0 * self.own_weight.unwrap_or_default();
                write!(
                    f,
                    "Kept: {kept}, which weigh {percent:.0} %. A fixed rule mixes them, whatever these figures are."
                )?;
                match self.against_own {
                    Some(Verdict::Worse) => write!(f, "\n{OWN_TREES_ADVICE}"),
                    _ => Ok(()),
                }
            }
            Reason::Asked => write!(f, "Kept as you asked: {kept}"),
            Reason::NoFolds => write!(f, "Kept: {kept}, because {NO_FOLDS}."),
            Reason::LowestLoss => write!(f, "Kept for the lowest {measure}: {kept}"),
            Reason::AverageFirst if kept == Candidate::Average => {
                write!(f, "Kept because no other has a clearly lower {measure}: {kept}")
            }
            Reason::AverageFirst => {
                write!(f, "Kept for a clearly lower {measure} than the average's: {kept}")
            }
        }
    }
}

impl fmt::Display for AdaptReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let columns =
            if self.own_columns.is_empty() { "none".into() } else { self.own_columns.join(", ") };
        writeln!(f, "Your own columns: {}", Clean(&columns))?;
        self.write_figures(f)?;
        if let Some(why) = &self.objection {
            return write!(f, "Kept: {}; {}", self.kept, Clean(why));
        }
        self.write_choice(f)?;
        if self.find_figures(Candidate::Old).is_some() {
            write!(
                f,
                "\nThe model in use lacks the newest rows, so it stays only if the new one is clearly worse."
            )?;
        }
        Ok(())
    }
}
