//! Implements a party's requirement of sealed trees.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use quorate_models::internal::{RowSelection, find_aimed_schema};
use quorate_protocols::job::Manifest;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::sealed::{EXACT_VALUES_REVEAL, check_sealed_policy};
use quorate_protocols::workload::{Schema, WorkloadKind};

use super::{DataSource, PartyError};
use crate::ports::compute;
use crate::schema_file::SchemaDocument;
use crate::table::VectorFile;

/// What the owner requires of jobs over this party's table.
#[derive(Default)]
pub(super) struct SealingPolicy {
    pub(super) is_required: AtomicBool,
    /// The owner's schema file.
    pub(super) schema: Mutex<Option<SchemaDocument>>,
    /// The most sealed trainings between two large changes of the table.
    pub(super) most_trainings: Mutex<Option<u32>>,
    /// The kinds of jobs for which the owner says that the table holds vectors.
    pub(super) vector_kinds: Mutex<Vec<WorkloadKind>>,
}

impl SealingPolicy {
    pub(super) fn is_required(&self) -> bool {
        self.is_required.load(Ordering::Relaxed)
    }

    /// Returns the rows that have a label by the owner's schema file.
    pub(super) fn own_selection(&self) -> Option<RowSelection> {
        self.ask_schema(|own| RowSelection::of_own(&own.file))
    }

    /// Asks the owner's schema file, if there is one.
    pub(super) fn ask_schema<T>(
        &self,
        ask: impl FnOnce(&SchemaDocument) -> Option<T>,
    ) -> Option<T> {
        self.schema.lock().unwrap_or_else(PoisonError::into_inner).as_ref().and_then(ask)
    }

    pub(super) fn most_trainings(&self) -> Option<u32> {
        *self.most_trainings.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Rejects a new or resumed job that could reveal single rows, if the owner requires sealing.
    pub(super) fn check(&self, manifest: &Manifest) -> Result<(), Rejection> {
        if !self.is_required() {
            return Ok(());
        }
        check_sealed_policy(manifest)?;
        if manifest.is_sealed() { self.check_schema(manifest) } else { Ok(()) }
    }

    /// Rejects a new job by the rules that spare a job which the party has joined.
    pub(super) fn check_new(&self, manifest: &Manifest) -> Result<(), Rejection> {
        if self.most_trainings().is_some() && manifest.workload.opens_exact_values() {
            let why = format!(
                "this party limits its sealed trainings, but {EXACT_VALUES_REVEAL}; ask for a new \
                 model from upgraded services, without an edition"
            );
            return Err(Rejection::new(Code::BelowMinima, why));
        }
        // A weight column could make one row heavier than the noise, and so go around the limit.
        let has_weight = manifest.workload.schema().and_then(Schema::find_weight).is_some();
        let is_limited = self.most_trainings().is_some() && manifest.is_sealed() && has_weight;
        if self.is_required() || is_limited { self.check_schema(manifest) } else { Ok(()) }
    }

    /// Rejects a job that goes beyond the owner's schema file.
    fn check_schema(&self, manifest: &Manifest) -> Result<(), Rejection> {
        let own = self.schema.lock().unwrap_or_else(PoisonError::into_inner);
        let weight = manifest.workload.schema().and_then(Schema::find_weight);
        let fault = match own.as_ref() {
            Some(_) if manifest.is_payments() => {
                Some("a payments job reads columns that its schema file does not declare".into())
            }
            Some(own) => find_aimed_schema(own, &manifest.workload),
            None => weight.filter(|_| manifest.is_sealed()).map(|(name, _)| {
                format!("has no schema file (--schema) that declares the weight {name:?}")
            }),
        };
        let Some(fault) = fault else { return Ok(()) };
        let rule = if self.is_required() { "requires sealing" } else { "limits its trainings" };
        let why = format!("this party {rule}, but {fault}; ask for a job with the agreed schema");
        Err(Rejection::new(Code::BelowMinima, why))
    }

    /// Rejects a job that would take the rows of the party's table for vectors.
    ///
    /// # Security
    /// Such a job sends row r in round r. Its noise proves nothing, because with the unit `record`
    /// the creator only declares how much a row adds.
    pub(super) async fn check_vectors(
        &self,
        manifest: &Manifest,
        source: &DataSource,
    ) -> anyhow::Result<()> {
        let Some(dim) = manifest.workload.vector_len().filter(|_| self.is_required()) else {
            return Ok(());
        };
        let kind = WorkloadKind::from(&manifest.workload);
        if self.vector_kinds.lock().unwrap_or_else(PoisonError::into_inner).contains(&kind)
            || !source.options.vector.is_empty()
        {
            return Ok(());
        }
        let source = source.clone();
        let has_names = move || match source.origin.file() {
            Some(file) => VectorFile::open(file, &source.options, dim)?.has_names(),
            None => Ok(true),
        };
        if self.ask_schema(|_| Some(())).is_none() && !compute(has_names).await?? {
            return Ok(());
        }
        let why = "this party requires sealing, but the job would sum single rows of its table; if \
                   the file holds vectors, allow this kind of job with --allow-job";
        Err(PartyError::from(Rejection::new(Code::BelowMinima, why)).into())
    }
}
