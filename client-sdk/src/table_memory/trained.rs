//! Which tables a party has trained with, so that its owner hears if an evaluation gets the same rows.

use quorate_protocols::job::Manifest;
use serde::{Deserialize, Serialize};

use super::{TableMemory, Versions};
use crate::clock::now_ms;
use crate::payments::civil::format_time;
use crate::store::{Batch, Store};
use crate::table::Table;

/// Kind of the records with the trainings that got a version of a table, by data set, version and job.
const TRAINED: &str = "trained-with";

/// What a job does with the table that it gets.
#[derive(Clone, Debug)]
pub(crate) struct TableUse {
    trains: bool,
    judges: bool,
    title: String,
    target: String,
}

/// A training that got a table.
#[derive(Serialize, Deserialize)]
struct RememberedTraining {
    title: String,
    target: String,
    given_ms: u64,
}

impl TableUse {
    /// That of the job of a manifest.
    pub(crate) fn of(job: &Manifest) -> Self {
        Self {
            trains: job.workload.trains_on_tables(),
            judges: job.workload.judges_model(),
            title: job.title.clone(),
            target: job.workload.schema().map_or_else(String::new, |schema| schema.target.clone()),
        }
    }
}

impl TableMemory {
    /// The write that notes which version a training gets.
    pub(super) fn note_training(&self, version: Option<u32>) -> Batch {
        let Some(version) = version.filter(|_| self.use_of.trains) else { return Batch::new() };
        let TableUse { title, target, .. } = self.use_of.clone();
        let training = RememberedTraining { title, target, given_ms: now_ms() };
        let record = serde_json::to_vec(&training).unwrap_or_default();
        Batch::new().put_record(
            TRAINED,
            &format!("{}/{version}/{}", self.data_set, self.job),
            record,
        )
    }

    /// Returns whether the job judges a model, and gets a version that a training got.
    pub(crate) async fn judges_by_training(&self) -> anyhow::Result<bool> {
        let Some(version) = self.given().await?.version.filter(|_| self.use_of.judges) else {
            return Ok(false);
        };
        Ok(!self
            .store
            .list_keys(TRAINED, &format!("{}/{version}/", self.data_set))
            .await?
            .is_empty())
    }

    /// Warns the owner if an evaluation gets many rows that this party has trained with: they are no test of the model.
    pub(super) async fn warn_of_training(&self, table: &Table) -> anyhow::Result<Option<String>> {
        if !self.use_of.judges || table.rows() == 0 {
            return Ok(None);
        }
        let _turn = self.turn.lock().await;
        let (known, hash) = (self.versions().await?, table.hash_copy());
        let mut most: Option<(usize, String, RememberedTraining)> = None;
        for (key, record) in
            self.store.list_records(TRAINED, &format!("{}/", self.data_set)).await?
        {
            let version = known.all.iter().find(|own| Some(own.number) == version_of(&key));
            let (Some(version), Ok(training)) =
                (version, serde_json::from_slice::<RememberedTraining>(&record))
            else {
                continue;
            };
            if training.target != self.use_of.target {
                continue;
            }
            let rows = match version.hash == hash {
                true => table.rows(),
                false => self.read(version, table).await?.count_shared_rows(table),
            };
            if rows > most.as_ref().map_or(0, |(most, ..)| *most) {
                most = Some((rows, key, training));
            }
        }
        Ok(most.map(|(rows, key, training)| {
            let job = key.rsplit('/').next().unwrap_or_default();
            format!(
                "{rows} of the {} rows are rows that this party has trained with, in job {} ({:?}) at {}. If that job trained \
                 the evaluated model (see its card), the figures are too good. In that case, evaluate the model on new rows",
                table.rows(),
                job.get(..12).unwrap_or(job),
                training.title,
                format_time(training.given_ms / 1000)
            )
        }))
    }
}

/// Returns the writes that forget the trainings with versions whose copies are gone.
pub(super) async fn forget_trainings(
    store: &Store,
    data_set: &str,
    known: &Versions,
) -> anyhow::Result<Batch> {
    let mut batch = Batch::new();
    for key in store.list_keys(TRAINED, &format!("{data_set}/")).await? {
        let is_kept = |number: u32| known.all.iter().any(|version| version.number == number);
        if !version_of(&key).is_some_and(is_kept) {
            batch = batch.del_record(TRAINED, &key);
        }
    }
    Ok(batch)
}

/// The version in the key of a record.
fn version_of(key: &str) -> Option<u32> {
    key.rsplit('/').nth(1)?.parse().ok()
}
