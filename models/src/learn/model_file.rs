//! A job's model as a file: all that scores rows with it, and what its readers want to know.

use std::path::Path;

use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::merkle::Hash;
use quorate_protocols::internal::TreeRules;
use quorate_protocols::job::Manifest;
use quorate_protocols::json::Hex32;
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::OpenedSum;
use quorate_protocols::policy::NoiseSpec;
use quorate_protocols::round::messages::ResultRecord;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{Schema, ScoredModel, Workload};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::LearnError;
use super::held_out::Evaluation;
use super::learner::{Model, learner, no_model};
use crate::export::{ExportFormat, ExportedModel};
use crate::rows::data::Dataset;

/// Version of the files that this build writes; it reads all up to it.
pub const FORMAT: u16 = 1;

/// A job's model after one of its rounds. Other keys of the file are for people and programs that only read.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ModelFile {
    /// [`FORMAT`].
    pub format: u16,
    /// The job: the hash of its manifest.
    pub job: Hex32,
    /// Its title.
    pub title: String,
    /// What it computed, with columns and classes.
    pub workload: Workload,
    /// The code of its real numbers.
    pub code: FixedPoint,
    /// The model.
    pub state: ModelState,
    /// Who stands behind each opened sum up to this model.
    pub history: Vec<OpenedRound>,
    /// The authorities that released the sums.
    pub authorities: Vec<Name>,
    /// How good the models were on rows that the parties held out, where the job has such rows.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub held_out: Vec<Evaluation>,
    /// The noise in them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub noise: Option<NoiseSpec>,
}

/// One opened sum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenedRound {
    /// Round.
    pub round: u32,
    /// The attempt that was opened.
    pub attempt: u16,
    /// Parties in the sum.
    pub members: Vec<Name>,
}

impl From<&ResultRecord> for OpenedRound {
    fn from(record: &ResultRecord) -> Self {
        let ResultRecord { round, attempt, members, .. } = record;
        Self { round: *round, attempt: *attempt, members: members.clone() }
    }
}

impl ModelFile {
    /// The model `state` of the job of `manifest`, after the rounds of `history`.
    #[must_use]
    pub fn new(manifest: &Manifest, state: ModelState, history: Vec<OpenedRound>) -> Self {
        Self {
            format: FORMAT,
            job: manifest.hash().into(),
            title: manifest.title.clone(),
            // Of a training that went on, the whole of it.
            workload: manifest.workload.whole().clone(),
            code: manifest.code,
            state: state.unnamed(),
            history,
            authorities: manifest.authorities.iter().map(|key| key.name.clone()).collect(),
            held_out: Vec::new(),
            noise: manifest.privacy.noise().cloned(),
        }
    }

    /// Returns whether the state has only the parts that its job produces.
    ///
    /// # Security
    /// The hash of boosted trees ignores the other parts of a state, but a model card prints them.
    #[must_use]
    pub fn is_state_plain(&self) -> bool {
        match (&self.workload, self.state.boost()) {
            (Workload::Boost(spec), Some(boost)) if TreeRules::of(spec).names_trees => {
                ModelState::of_trees(spec, boost.clone()).unnamed() == self.state
            }
            _ => true,
        }
    }

    /// Reads a file.
    ///
    /// # Errors
    /// [`LearnError::Io`], and [`LearnError::Data`] when it is no model that this build reads.
    pub fn read(path: &Path) -> Result<Self, LearnError> {
        Ok(Self::read_with::<serde::de::IgnoredAny>(path)?.0)
    }

    /// Reads a file, and other keys of it.
    pub(super) fn read_with<T: DeserializeOwned>(path: &Path) -> Result<(Self, T), LearnError> {
        let shown = path.display();
        let bytes = std::fs::read(path)
            .map_err(|source| LearnError::Io { path: shown.to_string(), source })?;
        let file: Self = serde_json::from_slice(&bytes).map_err(|error| {
            let keys: Value = serde_json::from_slice(&bytes).unwrap_or_default();
            LearnError::Data(if keys.get("party").is_some() && keys.get("features").is_some() {
                format!(
                    "{shown} is one party's part of a vertical model, which can score rows only within its job (`quorate party \
                     --scores`, `quorate job create --predict`)"
                )
            } else if keys["kind"] == "vertical" {
                format!("{shown} is a vertical model, which only `quorate predict` reads, with a table for each party")
            } else if keys["kind"] == "payments" {
                format!("{shown} is a payments model, which only `quorate predict` reads, with the payments and each bank's accounts")
            } else {
                format!("{shown} is not a model file ({error}); `quorate job result JOB --json` writes one")
            })
        })?;
        if file.format > FORMAT {
            return Err(LearnError::Data(format!(
                "{shown} has format {}, but this version reads formats up to {FORMAT}; upgrade Quorate",
                file.format
            )));
        }
        file.workload.check()?;
        let more = serde_json::from_slice(&bytes)
            .map_err(|error| LearnError::Data(format!("{shown} is not a model file ({error})")))?;
        Ok((file, more))
    }

    /// The model's name in its job.
    #[must_use]
    pub fn hash(&self) -> Hash {
        self.state.hash_in(&self.workload)
    }

    /// Returns the hash of the part of this model that scores rows. Evaluations and comparisons report the same hash.
    ///
    /// [`ModelFile::hash`] also covers the progress of the training, which those jobs do not receive.
    #[must_use]
    pub fn scoring_hash(&self) -> Hash {
        hash_scored_model(&ScoredModel::new(&self.workload, self.code, &self.state))
    }

    /// How good this model is on held-out rows, as far as that is known.
    #[must_use]
    pub fn evaluation(&self) -> Option<&Evaluation> {
        self.evaluation_after(0)
    }

    /// The same of a training whose first rounds, so many, were those of earlier jobs.
    pub(super) fn evaluation_after(&self, before: u32) -> Option<&Evaluation> {
        let kept = learner(&self.workload).and_then(|learner| learner.chosen_round(&self.state));
        // Evaluations have the numbers of their own job's rounds.
        let kept = kept.map(|round| round.saturating_sub(before));
        let found = self.held_out.iter().rfind(|known| Some(known.round) == kept);
        found.or_else(|| self.held_out.last())
    }

    /// Returns the opened sums that the job's budgets have paid for.
    #[doc(hidden)]
    #[must_use]
    pub fn count_charges(&self) -> u32 {
        let uncharged = self.workload.find_uncharged_round();
        let has_validated =
            uncharged.zip(self.state.boost()).is_some_and(|(round, boost)| boost.round > round);
        u32::try_from(self.history.len()).unwrap_or(u32::MAX).saturating_sub(has_validated.into())
    }

    /// The model as it stands.
    pub(super) const fn now(&self) -> Model<'_> {
        Model { code: &self.code, state: &self.state }
    }

    /// The columns and classes of the rows that it scores.
    ///
    /// # Errors
    /// [`LearnError::State`] when the job trained no model on tables.
    pub fn schema(&self) -> Result<&Schema, LearnError> {
        self.workload.schema().ok_or(LearnError::State)
    }

    /// For each row a value per class: its probability, or for a support vector machine its decision value. For a
    /// target that is a number, the number.
    /// Computed by the code that trains, so with the same bits.
    ///
    /// # Errors
    /// [`LearnError::State`] when the state does not fit the workload.
    pub fn scores(&self, data: &Dataset) -> Result<Vec<Vec<f64>>, LearnError> {
        leanings(&self.workload, &self.code, &self.state, data)
    }

    /// Returns the model as a file that other systems read.
    ///
    /// # Errors
    /// [`LearnError::Data`] when this is no model of rows, or when the format cannot express it.
    pub fn export(&self, format: ExportFormat) -> Result<ExportedModel, LearnError> {
        learner(&self.workload).ok_or_else(no_model)?.export(self.now(), format)
    }

    /// Returns the features of the file that [`ModelFile::export`] makes for XGBoost, and their values row by row.
    ///
    /// # Errors
    /// [`LearnError::Data`] when the model has no such features.
    pub fn xgboost_features(&self, data: &Dataset) -> Result<(Vec<String>, Vec<f32>), LearnError> {
        learner(&self.workload).ok_or(LearnError::State)?.xgboost_features(data)
    }

    /// The whole file: this value, and beside it the parameters as numbers, the weights with the names of
    /// their columns, and what `sum`, the last opened one, tells.
    ///
    /// # Errors
    /// [`LearnError::State`] when the state does not fit the workload.
    pub fn document(&self, sum: Option<&OpenedSum>) -> Result<Map<String, Value>, LearnError> {
        let bad = |_| LearnError::State;
        let mut all = Map::new();
        let mut add = |value: Value| {
            if let Value::Object(fields) = value {
                all.extend(fields);
            }
        };
        let last = self.history.last();
        let (round, members) = (last.map(|last| last.round), last.map(|last| last.members.len()));
        add(json!({
            "job": self.job, "round": round, "members": members,
            "model_hash": self.hash().to_string(),
        }));
        if let Some(learner) = learner(&self.workload) {
            add(learner.describe(self, sum)?);
        }
        add(serde_json::to_value(self).map_err(bad)?);
        Ok(all)
    }
}

impl ModelFile {
    /// What the job found, for people, where keys and values would be hard to read.
    ///
    /// # Errors
    /// [`LearnError::State`] when the state does not fit the workload.
    pub fn lines(&self) -> Result<Vec<String>, LearnError> {
        learner(&self.workload).map_or(Ok(Vec::new()), |learner| learner.lines(self))
    }

    /// Returns the columns with their shares of the gain. Sealed trees have none, and noise decides too many of their splits to
    /// count those.
    ///
    /// # Errors
    /// As [`ModelFile::importance`].
    pub fn list_gains(&self) -> Result<Vec<(String, f64)>, LearnError> {
        if self.workload.is_sealed() { Ok(Vec::new()) } else { self.importance() }
    }

    /// Columns by their share in the model, the most important first; none where it does not tell.
    ///
    /// # Errors
    /// As [`ModelFile::lines`].
    pub fn importance(&self) -> Result<Vec<(String, f64)>, LearnError> {
        learner(&self.workload).map_or(Ok(Vec::new()), |learner| learner.importance(&self.state))
    }
}

/// Returns the [scoring hash](ModelFile::scoring_hash) of a model in a manifest.
pub(super) fn hash_scored_model(model: &ScoredModel) -> Hash {
    model.state.hash_in(&model.workload)
}

/// As [`ModelFile::scores`], of any state.
///
/// # Errors
/// [`LearnError::State`] when the state does not fit the workload.
pub fn leanings(
    workload: &Workload,
    code: &FixedPoint,
    state: &ModelState,
    data: &Dataset,
) -> Result<Vec<Vec<f64>>, LearnError> {
    learner(workload).ok_or(LearnError::State)?.scores(Model { code, state }, data)
}
