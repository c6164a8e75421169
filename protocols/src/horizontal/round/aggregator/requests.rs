//! What a job waits for.

use super::{AggregatorJob, AggregatorOutput, AggregatorPhase, OpenSum};
use crate::machine::{Output, Peer};
use crate::round::messages::{KeyRequest, PrepareRequest};
use crate::wire::Name;
use crate::wire::message::Message;

impl AggregatorJob {
    /// What this state still waits for: requests to authorities without an answer, or the work of
    /// opening. A driver sends these after every change and again after a restart: the stored state
    /// is its own outbox.
    #[must_use]
    pub fn requests(&self) -> Vec<AggregatorOutput> {
        let unanswered = |answered: &dyn Fn(&Name) -> bool, message: Message| {
            self.charter
                .manifest
                .authorities
                .iter()
                .filter(|authority| !answered(&authority.name))
                .map(|authority| Output::Send {
                    to: Peer::Authority(authority.name.clone()),
                    message: message.clone(),
                })
                .collect()
        };
        match &self.phase {
            AggregatorPhase::Registering => self.charter.registrations(),
            AggregatorPhase::Promising(frozen) => unanswered(
                &|name| frozen.promises.contains_key(name),
                Message::PromiseRequest(PrepareRequest {
                    freeze: frozen.freeze.signed().clone(),
                    y: frozen.y.clone(),
                }),
            ),
            AggregatorPhase::Releasing(bound) => unanswered(
                &|name| bound.keys.contains_key(name),
                Message::KeyRequest(KeyRequest {
                    manifest: self.charter.hash,
                    label: bound.frozen.attempt.label,
                    promises: bound.frozen.promises.values().map(|p| p.signed().clone()).collect(),
                }),
            ),
            AggregatorPhase::Tombstoning(giving_up) => unanswered(
                &|name| giving_up.tombstones.contains_key(name),
                Message::TombstoneRequest(giving_up.request.signed().clone()),
            ),
            AggregatorPhase::Opening(bound) => {
                let attempt = &bound.frozen.attempt;
                let ciphertexts =
                    attempt.headers.iter().map(|(name, h)| (name.clone(), h.ciphertext)).collect();
                let manifest = &self.charter.manifest;
                let keys = bound.keys.iter().filter(|(name, _)| !manifest.has_key_without(name));
                vec![Output::Work(OpenSum {
                    round: attempt.open.fields.round,
                    label: attempt.label,
                    ciphertexts,
                    keys: keys.map(|(name, key)| (name.clone(), key.key)).collect(),
                    partials: self.chosen_partials(bound),
                    earlier: None,
                })]
            }
            AggregatorPhase::Adopting(attempt, earlier) => vec![Output::Work(OpenSum {
                round: attempt.open.fields.round,
                label: attempt.label,
                ciphertexts: Vec::new(),
                keys: Vec::new(),
                partials: Vec::new(),
                earlier: Some(earlier.signed().clone()),
            })],
            AggregatorPhase::Keying(keying) => self.key_requests(keying),
            AggregatorPhase::Finished(_) => {
                self.closing.as_ref().map_or_else(Vec::new, |closing| {
                    unanswered(
                        &|name| closing.is_answered(name),
                        Message::TombstoneRequest(closing.request.signed().clone()),
                    )
                })
            }
            AggregatorPhase::Gathering(_)
            | AggregatorPhase::Collecting(_)
            | AggregatorPhase::Carrying(_) => Vec::new(),
        }
    }
}
