//! Implements the warnings of what a job reveals, and the record of sealed models.

use std::sync::atomic::Ordering;

use quorate_models::internal::Remark;
use quorate_protocols::internal::TreeKind;
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::workload::Workload;

use super::finding::TableFinding;
use super::records::SEALED_MODEL;
use super::{Party, PartyCore, PartyError, PartyEvent};
use crate::store::Batch;

const ALERTS_REVEAL: &str = "a query returns only an alert, which depends on a flag only near the threshold. A dishonest \
    network can read the severity of each account that it queries, whatever the epsilon, because banks cannot check its tables";
const SCORES_REVEAL: &str = "this job returns scores, so the network can read the severity of each account that it queries, \
    whatever the epsilon. Scoring jobs without --exact return only alerts";

impl Party {
    /// Warns the owner with a [`PartyEvent::DataNote`] if a job's sums or queries give rows away.
    #[doc(hidden)]
    pub fn warn_of_leaks(&self, manifest: &Manifest) {
        self.inner.warn_of_leaks(manifest);
    }
}

impl PartyCore {
    pub(super) fn warn_of_leaks(&self, manifest: &Manifest) {
        if let Some(risk) = manifest.workload.tree_kind().and_then(TreeKind::describe_replaced) {
            let detail = format!("{risk}; train a new model");
            self.report(&PartyEvent::DataNote { detail });
        } else if self.answers_queries(manifest) {
            let (is_told, note) = match manifest.reveals_payment_scores() {
                true => (&self.knows_of_scores, SCORES_REVEAL),
                false => (&self.knows_of_alerts, ALERTS_REVEAL),
            };
            if !is_told.swap(true, Ordering::Relaxed) {
                self.events.say_finding(&TableFinding::Remark(Remark::note(note)));
            }
        }
    }

    /// Returns whether the party is a bank whose network decrypts the answers.
    fn answers_queries(&self, manifest: &Manifest) -> bool {
        matches!(&manifest.workload, Workload::Payments(spec) if spec.network != self.name && spec.find_key_holder().is_none())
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
