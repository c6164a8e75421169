//! What a job waits for.

use quorate_protocols::job::JobPhase;
use quorate_protocols::job::Manifest;
use quorate_protocols::round::aggregator::RoundStatus;
use quorate_protocols::text::listed;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::Workload;

use super::JobStatus;

/// Parties without which a job does not begin.
pub(super) fn needed(manifest: &Manifest) -> u32 {
    match &manifest.workload {
        Workload::Payments(spec) if spec.only_scores() => manifest.count_scoring_parties(),
        // All that it names make the key.
        Workload::Payments(_) => manifest.max_parties,
        // The floor counts those beside the label holder.
        Workload::Vertical(_) => manifest.floor().saturating_add(1).min(manifest.max_parties),
        workload if workload.is_grouped() => manifest.max_parties,
        _ => manifest.floor().max(manifest.key_holders()),
    }
}

/// Parties that a job waits for by name.
pub(super) fn missing(manifest: &Manifest, status: &RoundStatus) -> Vec<Name> {
    let without = |all: &[Name], some: &[Name]| -> Vec<Name> {
        all.iter().filter(|name| !some.contains(name)).cloned().collect()
    };
    match (status.phase, &manifest.workload) {
        (JobPhase::Gathering, Workload::Payments(spec)) => {
            let mut named = vec![spec.network.clone()];
            named.extend(spec.banks.iter().cloned());
            without(&named, &status.joined)
        }
        (JobPhase::Collecting, _) => without(&status.joined, &status.submitted),
        (JobPhase::Keying, _) => {
            let authority = |name: &&Name| manifest.authority(name).is_some();
            status.holding.key_waits_for.iter().filter(|name| !authority(name)).cloned().collect()
        }
        (JobPhase::Releasing, _) => {
            let holders = &status.holding;
            without(&without(&holders.asked, &holders.held), &holders.passed_over)
        }
        _ => Vec::new(),
    }
}

impl JobStatus {
    /// Whether the job waits for parties before it opens a round.
    #[must_use]
    pub fn gathers(&self) -> bool {
        self.outcome.is_none() && self.phase == JobPhase::Gathering
    }

    /// Whether the authorities have not approved the job yet.
    #[must_use]
    pub fn registers(&self) -> bool {
        self.outcome.is_none() && self.phase == JobPhase::Registering
    }

    /// What the job waits for, in words; `None` while it works and once it has ended.
    #[must_use]
    pub fn waits_for(&self) -> Option<String> {
        if self.outcome.is_some() {
            return None;
        }
        if !self.unanswered.is_empty() {
            return Some(format!("waiting for authority {}", listed(&self.unanswered)));
        }
        if self.registers() {
            return Some("waiting for the approval of every authority".to_owned());
        }
        let missing = (!self.missing.is_empty()).then(|| listed(&self.missing));
        if !self.gathers() {
            return missing.map(|names| {
                format!("round {}: waiting for {names}, still computing or away", self.round)
            });
        }
        let mut here = self.joined.clone();
        here.extend(self.ready.iter().filter(|name| !self.joined.contains(name)).cloned());
        let needed = self.needed.max(self.floor);
        let mut text = format!("{} of {needed} parties are here", here.len());
        if !here.is_empty() {
            text = format!("{text}: {}", listed(&here));
        }
        let left = self.left.iter().map(|left| format!("{} left: {}", left.party, left.why));
        let more = missing.map(|names| format!("missing: {names}")).into_iter().chain(left);
        Some(more.fold(text, |text, more| format!("{text}; {more}")))
    }
}
