//! What a job shows of itself.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{AggregatorJob, AggregatorPhase, Outcome};
use crate::job::{JobPackage, JobPhase};
use crate::rejection::{Code, Culprit};
use crate::round::keying::JobKey;
use crate::round::messages::{ResultRecord, RoundOpen};
use crate::wire::{Name, Verified};
use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Label;

/// What the aggregator shows about a job.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RoundStatus {
    /// The phase.
    pub phase: JobPhase,
    /// Round that is open or next.
    pub round: u32,
    /// Attempt of it.
    pub attempt: u16,
    /// Rounds opened so far.
    pub opened: u32,
    /// Rounds of the whole job.
    pub rounds: u32,
    /// Parties that joined; the active ones are invited next.
    pub joined: Vec<Name>,
    /// Members of the current attempt so far.
    pub submitted: Vec<Name>,
    /// Parties that said that they take no part, with their reasons.
    pub left: Vec<(Name, Code)>,
    /// Key and shares of a threshold job.
    pub holding: Holding,
    /// Set at the end.
    pub outcome: Option<Outcome>,
}

/// Where the key and the shares of a threshold job stand; empty in other jobs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Holding {
    /// Id of the key, once it is made.
    pub key: Option<Hash>,
    /// Calls for a key so far.
    pub key_calls: u16,
    /// While a key is made: whose posts are missing.
    pub key_waits_for: Vec<Name>,
    /// Holders asked for a share of the round that is being opened.
    pub asked: Vec<Name>,
    /// Holders whose share is here.
    pub held: Vec<Name>,
    /// Holders passed over: their share was wrong, or they refused.
    pub passed_over: Vec<Name>,
}

impl AggregatorJob {
    /// Manifest and approvals, once every authority approved.
    #[must_use]
    pub fn package(&self) -> Option<JobPackage> {
        self.charter.package()
    }

    /// The attempt that takes submissions now.
    #[must_use]
    pub const fn open_round(&self) -> Option<&Verified<RoundOpen>> {
        match &self.phase {
            AggregatorPhase::Collecting(attempt) => Some(&attempt.open),
            _ => None,
        }
    }

    /// The attempt that is open, frozen or being opened, and its label.
    #[must_use]
    pub fn live_attempt(&self) -> Option<(&Verified<RoundOpen>, Label)> {
        self.attempt().map(|attempt| (&attempt.open, attempt.label))
    }

    /// Returns the length of an authority's key for the live attempt, once a party has submitted.
    #[must_use]
    pub fn key_bytes(&self) -> Option<u64> {
        let attempt = self.attempt()?;
        let submitted = attempt.headers.values().next()?.ciphertext.len;
        self.charter.manifest.key_bytes(attempt.open.fields.round, submitted).ok()
    }

    /// As [`Self::key_bytes`], for one authority. The searcher of sealed trees has a shorter key.
    #[doc(hidden)]
    #[must_use]
    pub fn key_bytes_of(&self, authority: &Name) -> Option<u64> {
        let attempt = self.attempt()?;
        let submitted = attempt.headers.values().next()?.ciphertext.len;
        self.charter.manifest.key_bytes_of(authority, attempt.open.fields.round, submitted).ok()
    }

    /// Results so far.
    #[must_use]
    pub fn result_count(&self) -> u32 {
        let kept = u32::try_from(self.results.len()).unwrap_or(u32::MAX);
        self.stored_results.saturating_add(kept)
    }

    /// Results so far, oldest first; without those that a driver keeps as records, which are the first
    /// [`result_count`](Self::result_count) less the length of this.
    #[must_use]
    pub fn results(&self) -> &[Verified<ResultRecord>] {
        &self.results
    }

    /// While nothing is open: the parties behind the exact counts of before that are away. The next counts wait for them.
    /// A round of a training that is for all parties also waits for those that missed an earlier round.
    #[must_use]
    pub fn awaited(&self) -> Vec<Name> {
        let set = self.set().filter(|_| matches!(self.phase, AggregatorPhase::Gathering(_)));
        let is_here = |name: &Name| self.parties.get(name).is_some_and(|party| party.active);
        let needed = self
            .missed_companions()
            .filter(|_| matches!(self.phase, AggregatorPhase::Gathering(_)));
        let needed = needed.into_iter().flat_map(|rejection| rejection.concerns);
        let all: BTreeSet<Name> =
            set.into_iter().flatten().chain(needed).chain(self.recalled()).collect();
        all.into_iter().filter(|name| !is_here(name)).collect()
    }

    /// Whether a party has ever joined, gone or not.
    #[must_use]
    pub fn has_joined(&self, party: &Name) -> bool {
        self.parties.contains_key(party)
    }

    /// How the job ended, if it did.
    #[must_use]
    pub const fn outcome(&self) -> Option<&Outcome> {
        match &self.phase {
            AggregatorPhase::Finished(outcome) => Some(outcome),
            _ => None,
        }
    }

    /// Returns the phase without its state.
    #[must_use]
    pub const fn job_phase(&self) -> JobPhase {
        match &self.phase {
            AggregatorPhase::Registering => JobPhase::Registering,
            AggregatorPhase::Gathering(_) => JobPhase::Gathering,
            AggregatorPhase::Keying(_) => JobPhase::Keying,
            AggregatorPhase::Collecting(_) => JobPhase::Collecting,
            AggregatorPhase::Promising(_) => JobPhase::Promising,
            AggregatorPhase::Releasing(_) => JobPhase::Releasing,
            AggregatorPhase::Opening(_) => JobPhase::Opening,
            AggregatorPhase::Tombstoning(_) => JobPhase::Tombstoning,
            AggregatorPhase::Finished(_) => JobPhase::Finished,
            AggregatorPhase::Carrying(_) => JobPhase::Carrying,
            AggregatorPhase::Adopting(..) => JobPhase::Adopting,
        }
    }

    /// What to show about the job.
    #[must_use]
    pub fn status(&self) -> RoundStatus {
        let opened = self.result_count();
        let (round, attempt) = match &self.phase {
            AggregatorPhase::Gathering(g) => (g.round, g.attempt),
            AggregatorPhase::Tombstoning(t) => (t.round, t.attempt),
            _ => {
                self.attempt().map_or((opened, 0), |a| (a.open.fields.round, a.open.fields.attempt))
            }
        };
        RoundStatus {
            phase: self.job_phase(),
            round,
            attempt,
            opened,
            rounds: self.charter.manifest.workload.rounds(),
            joined: self.parties.iter().filter(|(_, j)| j.active).map(|(n, _)| n.clone()).collect(),
            submitted: self
                .attempt()
                .map(|a| a.headers.keys().chain(self.summed.keys()).cloned().collect())
                .unwrap_or_default(),
            left: self.departures.gone().map(|(party, left)| (party.clone(), left)).collect(),
            holding: self.holding(),
            outcome: self.outcome().cloned(),
        }
    }

    fn holding(&self) -> Holding {
        let mut holding = Holding {
            key: self.key.as_ref().map(JobKey::id),
            key_calls: self.key_calls,
            ..Holding::default()
        };
        match &self.phase {
            AggregatorPhase::Keying(phase) => {
                let missing = self
                    .charter
                    .manifest
                    .key_making()
                    .map(|scheme| phase.keying.missing(&self.charter.manifest, scheme));
                let names = missing.unwrap_or_default().into_iter().filter_map(|who| match who {
                    Culprit::Party(name) | Culprit::Authority(name) => Some(name),
                    Culprit::Aggregator => None,
                });
                holding.key_waits_for = names.collect();
            }
            AggregatorPhase::Releasing(bound) | AggregatorPhase::Opening(bound) => {
                holding.asked = bound.shares.asked.iter().cloned().collect();
                holding.held = bound.shares.partials.keys().cloned().collect();
                holding.passed_over = bound.shares.bad.iter().cloned().collect();
            }
            _ => {}
        }
        holding
    }
}
