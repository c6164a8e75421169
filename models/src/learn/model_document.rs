//! A model with its provenance: what the commands write into a model's file.

use core::ops::{Deref, DerefMut};
use std::collections::BTreeMap;
use std::path::Path;

use quorate_protocols::job::{Manifest, Protection};
use quorate_protocols::payload::OpenedSum;
use quorate_protocols::text::listed;
use quorate_protocols::wire::Name;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value};

use super::LearnError;
use super::absence::{describe_absent, find_absent};
use super::adaptation::{Adaptation, Candidate};
use super::held_out::Evaluation;
use super::model_file::ModelFile;
use crate::job::{EarlierModel, JobCompanions, JobStatus};
use crate::rows::expected::Expectations;
use crate::schema_file::SchemaDocument;
use crate::table::OwnTable;

/// A [`ModelFile`] and its [`Provenance`].
///
/// Programs can write out all fields of a [`ModelFile`], so it gains no more. New keys of the file belong here.
#[derive(Clone, Debug, PartialEq)]
pub struct ModelDocument {
    /// The model.
    pub file: ModelFile,
    /// What it took from earlier jobs.
    pub provenance: Provenance,
}

/// What a job took from earlier jobs, and how its sums came about.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Provenance {
    /// What the training continued from, if it did not begin anew.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<ModelOrigin>,
    /// Parties whose tables had changed, and that gave those of an earlier job because too few other tables had changed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub earlier_tables: Vec<Name>,
    /// Parties that took part in the job, but whose rows the last sum lacks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub absent_parties: Vec<Name>,
    /// Whether the parties proved the job's bound. `None` if the job relies on no bound, and in files of earlier versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bound_proved: Option<bool>,
    /// Whether each party added the whole noise of a job that is not trees.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_whole_noise: bool,
    /// The rows of both classes at all parties together, with noise, if sealed trees have opened them.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub class_rows: Option<[u64; 2]>,
    /// Whether the times behind each derived column had a zone, if `quorate train` has seen all tables.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub zoned_times: BTreeMap<String, bool>,
    /// The signs, gaps and typical sizes of the job's schema.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub expected: Expectations,
    /// The categories without a gap, in a file of `quorate train` before 0.10.0.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub complete_categories: Vec<String>,
    /// The joint model, if one party has adapted it to its own table.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub adapted: Option<Adaptation>,
    /// How that party's table is read.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub own_table: Option<OwnTable>,
}

/// The model that a training continued from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModelOrigin {
    /// Rounds of the whole training that earlier jobs ran.
    pub rounds: u32,
    /// Boosted trees that it had; 0 of any other model.
    pub trees: usize,
    /// Its job and its name there, as the creator of this job named them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub model: Option<EarlierModel>,
}

impl From<ModelFile> for ModelDocument {
    fn from(file: ModelFile) -> Self {
        Self { file, provenance: Provenance::default() }
    }
}

impl Deref for ModelDocument {
    type Target = ModelFile;

    fn deref(&self) -> &ModelFile {
        &self.file
    }
}

impl DerefMut for ModelDocument {
    fn deref_mut(&mut self) -> &mut ModelFile {
        &mut self.file
    }
}

impl<'de> Deserialize<'de> for ModelDocument {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // `#[serde(flatten)]` would change how the parts of a model are read.
        let keys = Value::deserialize(deserializer)?;
        let provenance = Provenance::deserialize(&keys).map_err(serde::de::Error::custom)?;
        Ok(Self {
            file: ModelFile::deserialize(keys).map_err(serde::de::Error::custom)?,
            provenance,
        })
    }
}

impl ModelDocument {
    /// Adds to the model of the job of `manifest` what it continued from.
    #[must_use]
    pub fn new(file: ModelFile, manifest: &Manifest) -> Self {
        let origin = manifest.workload.continued().map(|next| ModelOrigin {
            rounds: next.first,
            trees: next.state.sealed_trees().len(),
            model: None,
        });
        // Each sum of a job with groups covers one group by design.
        let is_grouped = manifest.workload.is_grouped();
        let absent_parties = if is_grouped { Vec::new() } else { find_absent(&file.history, &[]) };
        let is_proved = manifest.proves_bound();
        let bound_proved = (is_proved || manifest.workload.is_robust()).then_some(is_proved);
        let has_whole_noise =
            manifest.protection() == Protection::Private && manifest.noise_of_parties().is_some();
        let provenance = Provenance {
            origin,
            absent_parties,
            bound_proved,
            has_whole_noise,
            ..Provenance::default()
        };
        Self { file, provenance }
    }

    /// Returns whether the file holds a party's own trees, without the joint model.
    #[doc(hidden)]
    #[must_use]
    pub fn has_only_own_trees(&self) -> bool {
        self.provenance.adapted.is_some_and(|adapted| adapted.kept == Candidate::Own)
    }

    /// Returns the protection of the model's job.
    #[must_use]
    pub fn protection(&self) -> Protection {
        Protection::derive(&self.workload, self.noise.is_some(), self.provenance.has_whole_noise)
    }

    /// Reads a file.
    ///
    /// # Errors
    /// As [`ModelFile::read`].
    pub fn read(path: &Path) -> Result<Self, LearnError> {
        ModelFile::read_with(path).map(|(file, provenance)| Self { file, provenance })
    }

    /// Adds what only the aggregator knows: how good the models were up to this one, where the first one came from, and who
    /// gave an earlier table.
    pub fn add_status(&mut self, status: &JobStatus, companions: JobCompanions) {
        let last = self.history.last().map_or(0, |opened| opened.round);
        let known = status.held_out.iter().filter(|evaluation| evaluation.round <= last);
        self.file.held_out = known.cloned().collect();
        if last.saturating_add(1) == status.opened && !companions.absent_parties.is_empty() {
            self.provenance.absent_parties =
                find_absent(&self.file.history, &companions.absent_parties);
        }
        self.provenance.earlier_tables = companions.waiting_changes;
        self.provenance.expected = companions.expected;
        if let Some(origin) = &mut self.provenance.origin {
            origin.model = companions.continues;
        }
    }

    /// Returns what the file stores of the values of its columns.
    #[doc(hidden)]
    #[must_use]
    pub fn list_expected(&self) -> Expectations {
        let mut expected = self.provenance.expected.clone();
        for name in &self.provenance.complete_categories {
            expected.entry(name.clone()).or_default().gaps = Some(0.0);
        }
        expected
    }

    /// Returns the owner's schema file, completed by the lines that an adapted model has kept of it.
    #[doc(hidden)]
    #[must_use]
    pub fn complete_schema(&self, schema: SchemaDocument) -> SchemaDocument {
        match &self.provenance.own_table {
            Some(kept) => schema.complete(kept),
            None => schema,
        }
    }

    /// What readers must know of the tables behind the job, as a sentence.
    #[must_use]
    pub fn describe_earlier_tables(&self) -> Option<String> {
        (!self.provenance.earlier_tables.is_empty()).then(|| {
            format!(
                "the tables of {} have changed since an earlier job, but too few other parties changed theirs. \
                 These parties therefore supplied their earlier tables, and this result does not include their \
                 new rows",
                listed(&self.provenance.earlier_tables)
            )
        })
    }

    /// Returns a sentence that names the parties whose rows the last sum lacks, if there are any.
    #[must_use]
    pub fn describe_absent_parties(&self) -> Option<String> {
        describe_absent(&self.provenance.absent_parties)
    }

    /// Returns a sentence if a training of boosted trees has kept none of the trees that it grew.
    #[must_use]
    pub fn describe_discarded_trees(&self) -> Option<String> {
        let kept = self.state.count_scoring_trees(&self.workload)?;
        let inherited = self.provenance.origin.map_or(0, |origin| origin.trees);
        (kept <= inherited && self.state.count_complete_trees(&self.workload)? > kept).then(|| {
            let effect = match inherited {
                0 => "every row gets the same score",
                _ => "the scores equal those of the earlier model",
            };
            format!(
                "no new tree reduced the loss on the validation rows, so none was kept and {effect}"
            )
        })
    }

    /// Returns the notes on an adaptation, earlier tables, absent parties and discarded trees.
    pub fn list_notes(&self) -> impl Iterator<Item = String> {
        let describe = |Adaptation { job, model, kept }| {
            format!(
                "not for sharing. The joint model {model} of job {job} was adapted to your own rows and columns, without noise. \
                 The file holds {kept}, which may since have been trained on the validation rows"
            )
        };
        [
            self.provenance.adapted.map(describe),
            self.describe_earlier_tables(),
            self.describe_absent_parties(),
            self.describe_discarded_trees(),
        ]
        .into_iter()
        .flatten()
    }

    /// As [`ModelFile::evaluation`], also for a model that continued from another.
    #[must_use]
    pub fn evaluation(&self) -> Option<&Evaluation> {
        self.file.evaluation_after(self.provenance.origin.map_or(0, |origin| origin.rounds))
    }

    /// As [`ModelFile::lines`], after the [notes](Self::list_notes).
    ///
    /// # Errors
    /// As [`ModelFile::lines`].
    pub fn lines(&self) -> Result<Vec<String>, LearnError> {
        Ok(self
            .list_notes()
            .map(|note| format!("note: {note}"))
            .chain(self.file.lines()?)
            .collect())
    }

    /// As [`ModelFile::document`], with the keys of the provenance.
    ///
    /// # Errors
    /// As [`ModelFile::document`].
    pub fn document(&self, sum: Option<&OpenedSum>) -> Result<Map<String, Value>, LearnError> {
        let mut all = self.file.document(sum)?;
        if let Ok(Value::Object(keys)) = serde_json::to_value(&self.provenance) {
            all.extend(keys);
        }
        if let Some(note) = self.describe_earlier_tables()
            && let Some(Value::Object(evaluation)) = all.get_mut("evaluation")
            && let Value::Array(doubts) =
                evaluation.entry("doubts").or_insert(Value::Array(Vec::new()))
        {
            doubts.insert(0, note.into());
        }
        Ok(all)
    }
}
