//! Implements the figures of an adaptation, and the choice that follows from them.

use std::fmt;

use quorate_protocols::text::Clean;
use quorate_protocols::workload::{BoostSpec, Workload};
use serde::Serialize;

use super::super::choice::regression::is_significant;
use super::super::compare::{ModelQuality, measure_rmse};
use super::candidates::Measured;
use super::{Contest, count_cases};
use crate::error::LearnError;
use crate::learn::adaptation::Candidate;
use crate::rows::data::Dataset;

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
    /// Whether the average is kept unless another candidate is clearly better.
    #[serde(skip)]
    prefers_average: bool,
    /// How the validation rows were chosen.
    pub(super) rows_chosen: String,
    /// Why the model in use stays.
    #[serde(skip_serializing_if = "Option::is_none")]
    objection: Option<String>,
    pub(super) candidates: Vec<CandidateLine>,
}

impl AdaptReport {
    pub(super) fn new(
        own_columns: Vec<String>,
        contest: &Contest,
        spec: &BoostSpec,
        found: &[Measured; 4],
    ) -> Self {
        let line = |(name, found): (Candidate, &Measured)| CandidateLine {
            name,
            own_trees: found.own_trees,
            figures: found.figures,
        };
        let candidates: Vec<_> = Candidate::ALL.into_iter().zip(found).map(line).collect();
        let best = candidates.iter().min_by(|a, b| a.figures.loss().total_cmp(&b.figures.loss()));
        Self {
            kept: best.map_or(Candidate::Joint, |best| best.name),
            own_columns,
            validation_rows: contest.validation.rows,
            positives: count_cases(&contest.validation, spec),
            unseen: contest.seen != Seen::Perhaps,
            seen: contest.seen,
            prefers_average: false,
            rows_chosen: contest.choice.clone(),
            objection: None,
            candidates,
        }
    }

    /// Keeps the average, unless another candidate lowers its loss by a tenth beyond chance, and ranks the cases no worse. On a
    /// month's few cases, the lowest loss is mostly luck or calibration. Rows that the joint model may have seen flatter all
    /// candidates but the own trees.
    pub(super) fn prefer_average(&mut self, found: &[Measured; 4]) {
        let average = &found[Candidate::Average as usize];
        let rank = |own: &Measured| match own.figures {
            CandidateFigures::Classes(quality) => quality.average_precision,
            CandidateFigures::Number { .. } => None,
        };
        let is_clear = |kind: &Candidate| {
            let other = &found[*kind as usize];
            let pairs = average.losses.iter().zip(&other.losses);
            let gaps = Vec::from_iter(pairs.map(|(average, other)| 0.9 * average - other));
            (self.seen != Seen::Perhaps || *kind == Candidate::Own)
                && is_significant(&gaps, 0.0)
                && rank(other) >= rank(average)
        };
        let loss = |candidate: &Candidate| found[*candidate as usize].figures.loss();
        let best =
            Candidate::ALL.into_iter().filter(is_clear).min_by(|a, b| loss(a).total_cmp(&loss(b)));
        (self.kept, self.prefers_average) = (best.unwrap_or(Candidate::Average), true);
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

impl fmt::Display for AdaptReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let columns =
            if self.own_columns.is_empty() { "none".into() } else { self.own_columns.join(", ") };
        writeln!(f, "Your own columns: {}", Clean(&columns))?;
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
        write!(f, "On {rows} rows{cases} that {seen} ({choice}):\n{:36}", "")?;
        let headings = self.candidates[0].figures.list();
        headings.iter().try_for_each(|(heading, _)| write!(f, " {heading:>9}"))?;
        for CandidateLine { name, figures, .. } in &self.candidates {
            write!(f, "\n{name:36}")?;
            figures.list().iter().try_for_each(|(_, value)| write!(f, " {value:9.4}"))?;
        }
        let (measure, _) = headings[headings.len() - 1];
        match &self.objection {
            Some(why) => write!(f, "\nKept: {}; {}", self.kept, Clean(why)),
            None => {
                let has_old = self.candidates.iter().any(|own| own.name == Candidate::Old);
                let old = if has_old {
                    "\nThe model in use lacks the newest rows, so it stays only if that one is clearly worse."
                } else {
                    ""
                };
                let why = match (self.prefers_average, self.kept) {
                    (true, Candidate::Average) => {
                        format!("because no other has a clearly lower {measure}")
                    }
                    (true, _) => format!("for a clearly lower {measure} than the average's"),
                    (false, _) => format!("for the lowest {measure}"),
                };
                write!(f, "\nKept {why}: {}{old}", self.kept)
            }
        }
    }
}
