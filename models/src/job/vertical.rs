//! The status of a job whose parties hold different columns.

use quorate_crypto::merkle::Hash;
use quorate_crypto::schemes;
use quorate_protocols::fedv::aggregator::VerticalStatus;
use quorate_protocols::job::{Manifest, Outcome};

use super::{JobStatus, LeftParty, waits};

impl JobStatus {
    /// From an aggregator's own view of a vertical job: its rounds are batches, as many as its epochs have once the parties
    /// have compared their rows.
    #[must_use]
    pub fn vertical(
        job: Hash,
        manifest: &Manifest,
        status: &VerticalStatus,
        outcome: Option<&Outcome>,
    ) -> Self {
        let scheme = schemes::by_id(manifest.scheme).map_or("", |scheme| scheme.info().name);
        let opened = u32::try_from(status.opened).unwrap_or(u32::MAX);
        let submitted =
            status.parties.iter().filter(|party| !status.missing.contains(party)).cloned();
        Self {
            job: job.into(),
            title: manifest.title.clone(),
            workload: (&manifest.workload).into(),
            scheme: scheme.to_owned(),
            protection: Some(manifest.protection()),
            protection_text: manifest.describe_protection(),
            phase: status.phase,
            round: status.epoch,
            attempt: status.attempt,
            opened,
            rounds: status.batches.max(opened),
            floor: manifest.floor(),
            joined: status.parties.clone(),
            submitted: submitted.collect(),
            left: status.left.iter().map(|(n, code)| LeftParty::new(n.clone(), *code)).collect(),
            threshold: None,
            outcome: outcome.map(Into::into),
            needed: waits::needed(manifest),
            ready: Vec::new(),
            missing: status.missing.clone(),
            unanswered: Vec::new(),
            created_ms: None,
            ended_ms: None,
            held_out: Vec::new(),
        }
    }
}
