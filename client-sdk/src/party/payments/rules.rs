//! Remembers whether a party has joined a training of payments or of private trees under the current rules for keys.

use quorate_models::internal::PaymentRules;
use quorate_protocols::internal::ForestLedger;
use quorate_protocols::job::Manifest;
use quorate_protocols::workload::Workload;
use quorate_runtime::internal::FOREST_DATA;

use crate::store::{Batch, Store, StoreError};

fn locate(job: &Manifest) -> String {
    let forest = ForestLedger::identify(job).map(|forest| forest.to_string());
    format!("{}/rules", forest.unwrap_or_else(|| job.hash().to_string()))
}

fn trains(job: &Manifest) -> bool {
    job.workload.has_private_trees()
        || matches!(&job.workload, Workload::Payments(spec) if !spec.only_scores())
}

/// Returns the write for the transaction in which a party joins a job.
pub(in crate::party) fn mark_current(job: &Manifest) -> Batch {
    if trains(job) {
        Batch::new().put_record(FOREST_DATA, &locate(job), Vec::new())
    } else {
        Batch::new()
    }
}

/// Returns the rules of a job. A training that an earlier version has joined keeps its own.
pub(in crate::party) async fn load_rules(
    store: &Store,
    job: &Manifest,
) -> Result<PaymentRules, StoreError> {
    let is_current = store.get_record(FOREST_DATA, &locate(job)).await?.is_some()
        || (trains(job) && !store.has_machine(&job.hash().to_string()).await?);
    Ok(if is_current { PaymentRules::Current } else { PaymentRules::Earlier })
}
