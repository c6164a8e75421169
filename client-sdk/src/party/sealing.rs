//! Implements the warning of exact trees, and the record of sealed models.

use quorate_protocols::internal::TreeKind;
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::sealed::EXACT_VALUES_REVEAL;

use super::records::SEALED_MODEL;
use super::{Party, PartyCore, PartyError, PartyEvent};
use crate::store::Batch;

impl Party {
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
                "{EXACT_VALUES_REVEAL}, and no party can verify them; `quorate party decide` rejects such jobs"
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
