//! Implements the owner's settings for sealed trees, and the warning of exact ones.

use std::sync::PoisonError;
use std::sync::atomic::Ordering;

use quorate_protocols::internal::TreeKind;
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::sealed::EXACT_VALUES_REVEAL;
use quorate_protocols::workload::WorkloadKind;

use super::records::SEALED_MODEL;
use super::{Party, PartyCore, PartyError, PartyEvent};
use crate::schema_file::SchemaDocument;
use crate::store::Batch;

impl Party {
    /// Sets whether this party rejects every job over its table that neither is sealed nor has noise that hides records.
    ///
    /// The rejection has [`Code::BelowMinima`], and also ends this party's part in a job that it resumes. Off by default.
    pub fn require_sealed(&self, is_required: bool) {
        self.inner.sealing.is_required.store(is_required, Ordering::Relaxed);
    }

    /// Limits the sealed trainings between two large changes of this party's table. Each one leaks more to a party that
    /// invents rows, and no number is safe. A training counts once for every 3,200 leaves.
    ///
    /// Beyond the limit, the party leaves a job with [`Code::BudgetSpent`]. With any limit, it also rejects new trainings of
    /// edition 5, whose values have no noise. Without a limit, the default, the party warns from the eleventh training on.
    pub fn limit_sealed_trainings(&self, most: Option<u32>) {
        *self.inner.sealing.most_trainings.lock().unwrap_or_else(PoisonError::into_inner) = most;
    }

    /// Lets jobs of these kinds read this party's table as vectors, although the party requires sealing.
    #[doc(hidden)]
    pub fn allow_vectors(&self, kinds: Vec<WorkloadKind>) {
        *self.inner.sealing.vector_kinds.lock().unwrap_or_else(PoisonError::into_inner) = kinds;
    }

    /// Sets the owner's schema file. The differencing guard judges the rows that have a label by it, and all jobs must keep to it
    /// while this party requires sealing.
    ///
    /// # Security
    /// A creator that chooses the target can choose a class that only one row has.
    #[doc(hidden)]
    pub fn pin_own_schema(&self, schema: SchemaDocument) {
        *self.inner.sealing.schema.lock().unwrap_or_else(PoisonError::into_inner) = Some(schema);
    }

    /// Warns the owner with a [`PartyEvent::DataNote`] if a job grows boosted trees from sums that give rows away.
    #[doc(hidden)]
    pub fn warn_of_exact_trees(&self, manifest: &Manifest) {
        self.inner.warn_of_exact_trees(manifest);
    }
}

impl PartyCore {
    pub(super) fn warn_of_exact_trees(&self, manifest: &Manifest) {
        if quorate_protocols::sealed::has_exact_trees(manifest) {
            let detail = "these trees are not sealed, so the aggregator, the job's creator and every party can rebuild the \
                rows of a rare class, such as frauds, from the job's sums";
            self.report(&PartyEvent::DataNote { detail: detail.to_owned() });
        } else if manifest.workload.opens_exact_values() {
            let detail = format!(
                "{EXACT_VALUES_REVEAL}, and no party can verify them; --max-sealed-trainings and --require-verified reject such jobs"
            );
            self.report(&PartyEvent::DataNote { detail });
        } else if let Some(risk) =
            manifest.workload.tree_kind().and_then(TreeKind::describe_replaced)
        {
            let detail =
                format!("{risk}; ask for a new model from upgraded services, without an edition");
            self.report(&PartyEvent::DataNote { detail });
        }
    }

    /// Rejects a sealed job that continues from a model that this party has not trained, if the owner requires sealing.
    ///
    /// # Security
    /// Trees that the creator has written can cancel the gradients of all rows but one, whose values the next tree then shows.
    /// The noise of private trees covers any starting model.
    pub(super) async fn check_starting_model(&self, manifest: &Manifest) -> Result<(), PartyError> {
        let workload = &manifest.workload;
        let name =
            workload.find_starting_model().and_then(|model| model.name_sealed_model(workload));
        if let Some(name) =
            name.filter(|_| self.sealing.is_required() && !workload.has_private_trees())
            && self.store.get_record(SEALED_MODEL, &name.to_string()).await?.is_none()
        {
            let why = "this party requires sealing, but the job continues from a model that the party has not trained, which \
                could single out a row; ask for a training from the start";
            return Err(Rejection::new(Code::BelowMinima, why).into());
        }
        Ok(())
    }

    /// Stores the name of a finished job's model if it is sealed, so that a later job may continue from it.
    pub(super) async fn remember_sealed_model(
        &self,
        manifest: &Manifest,
        model: &ModelState,
    ) -> Result<(), PartyError> {
        if let Some(name) = model.name_sealed_model(&manifest.workload) {
            let job = manifest.hash().0.to_vec();
            self.store
                .commit(Batch::new().put_record(SEALED_MODEL, &name.to_string(), job))
                .await?;
        }
        Ok(())
    }
}
