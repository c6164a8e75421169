//! Implements the warnings of what a job reveals.

use std::sync::atomic::{AtomicBool, Ordering};

use quorate_models::internal::Remark;
use quorate_protocols::internal::TreeKind;
use quorate_protocols::job::Manifest;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::Workload;

use crate::event::PartyEvent;
use crate::peers::Peers;

const ALERTS_REVEAL: &str = "a query returns only an alert, which depends on a flag only near the threshold. A dishonest \
    network can read the severity of each account that it queries, whatever the epsilon, because banks cannot check its tables";
const SCORES_REVEAL: &str = "this job returns scores, so the network can read the severity of each account that it queries, \
    whatever the epsilon. Scoring jobs without --exact return only alerts";

/// Which warnings the owner has heard. A standing scorer would repeat them with every job.
#[derive(Default)]
pub(crate) struct LeakWarnings {
    knows_of_alerts: AtomicBool,
    knows_of_scores: AtomicBool,
}

impl LeakWarnings {
    /// Warns the owner if a job's sums or queries give rows away.
    pub(crate) fn warn(&self, peers: &Peers, manifest: &Manifest) {
        if let Some(risk) = manifest.workload.tree_kind().and_then(TreeKind::describe_replaced) {
            let detail = format!("{risk}; train a new model");
            peers.report(&PartyEvent::DataNote { detail });
        } else if answers_queries(&peers.name, manifest) {
            let (is_told, note) = match manifest.reveals_payment_scores() {
                true => (&self.knows_of_scores, SCORES_REVEAL),
                false => (&self.knows_of_alerts, ALERTS_REVEAL),
            };
            if !is_told.swap(true, Ordering::Relaxed) {
                peers.events.say_remark(&Remark::note(note));
            }
        }
    }
}

/// Returns whether the party `name` is a bank whose network decrypts the answers.
fn answers_queries(name: &Name, manifest: &Manifest) -> bool {
    matches!(&manifest.workload, Workload::Payments(spec) if spec.network != *name && spec.find_key_holder().is_none())
}
