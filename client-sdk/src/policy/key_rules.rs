//! Says by which rules a job matches identifiers and accounts. A job keeps those under which the party has joined it.

use quorate_models::internal::{KeyRule, PaymentRules};
use quorate_models::payments::record::Payment;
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
pub(crate) fn mark_current(job: &Manifest) -> Batch {
    if trains(job) {
        Batch::new().put_record(FOREST_DATA, &locate(job), Vec::new())
    } else {
        Batch::new()
    }
}

/// Returns the rules of a job. A training that an earlier version has joined keeps its own.
pub(crate) async fn load_rules(store: &Store, job: &Manifest) -> Result<PaymentRules, StoreError> {
    let is_current = store.get_record(FOREST_DATA, &locate(job)).await?.is_some()
        || (trains(job) && !store.has_machine(&job.hash().to_string()).await?);
    Ok(if is_current { PaymentRules::Current } else { PaymentRules::Earlier })
}

/// Returns the rule by which the identifiers of a vertical job match.
pub(crate) const fn choose_key_rule(job: &Manifest) -> KeyRule {
    match job.vertical_edition() {
        ..=1 => KeyRule::Earlier,
        2 | 3 => KeyRule::Current,
        4.. => KeyRule::WithoutBlanks,
    }
}

/// Returns the payer's and the payee's account as the network counts them, which is as their banks do.
#[must_use]
pub fn name_accounts(payment: &Payment, rules: PaymentRules) -> [String; 2] {
    [
        format!("{}/{}", payment.sender_bank, rules.identify_account(&payment.ordering_account)),
        format!(
            "{}/{}",
            payment.receiver_bank,
            rules.identify_account(&payment.beneficiary_account)
        ),
    ]
}
