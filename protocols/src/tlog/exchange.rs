//! Defines the messages with which a party cosigns all logs through the aggregator, and the party's checks of them.

use std::collections::BTreeSet;

use quorate_crypto::merkle::Hash;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::checks::LogCheck;
use super::cosigner::count_needed;
use super::entry::{LogEntry, StepKind};
use super::note::{CheckpointNote, LogCheckpoint, NoteKey};
use super::receipt::EntryProof;
use super::tree::is_consistent;
use crate::job::{Manifest, RosterEntry, roster_root};
use crate::json::Hex32;
use crate::round::messages::{ResultRecord, RoundOpen};
use crate::wire::{Name, decode};

/// The name of the aggregator in the origins of its logs.
pub const AGGREGATOR_LOG: &str = "aggregator";

/// A party's request for the newest checkpoints.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct CheckpointQuery {
    /// The last signed checkpoint that the party cosigned, for each log.
    pub known: Vec<String>,
    /// The round whose releases the party wants to see.
    pub round: Option<u32>,
    /// Whether the party wants to see the cosignatures of the other parties.
    pub wants_cosignatures: bool,
}

/// The aggregator's request for an authority's newest checkpoint.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct RelayedQuery {
    /// Id of the party's job.
    pub job: Hex32,
    /// The last signed checkpoints that the party cosigned.
    pub known: Vec<String>,
    /// The round whose release the party wants to see.
    pub round: Option<u32>,
    /// Cosigned checkpoints for which the party needs a consistency proof.
    pub cosigned: Vec<String>,
}

/// The news of one log for a party.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LogUpdate {
    /// The newest checkpoint, as the body of C2SP's `add-checkpoint`.
    pub request: String,
    /// An authority's release in the requested round.
    pub release: Option<ProvedRelease>,
    /// The checkpoints that parties cosigned last.
    pub cosigned: Vec<ProvedCosignature>,
}

/// The entry of a release, with the parties that were invited to its attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ProvedRelease {
    /// The entry, as a C2SP `tlog-proof` against the newest checkpoint.
    pub proof: String,
    /// The opening of the attempt, in hexadecimal.
    pub opening: String,
}

/// A cosigned checkpoint, with the proof that the newest checkpoint extends it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ProvedCosignature {
    /// The checkpoint with its signatures.
    pub note: String,
    /// The consistency proof.
    pub proof: Vec<Hex32>,
}

/// The checkpoints that a party has cosigned and stored.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct PartyCosignatures {
    /// Name of the party.
    pub party: Name,
    /// Epoch of the party's keys.
    pub epoch: u32,
    /// The party's signature key.
    pub verify: Hex32,
    /// Each checkpoint, with the log's signature and the cosignature.
    pub notes: Vec<String>,
}

/// What an authority's log says about a result that a party accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReleaseCheck {
    /// The authority released its key for the result's set, and checked that these invited parties are enrolled.
    Confirmed(Vec<RosterEntry>),
    /// The authority released a key for another set in this round.
    OtherSet,
    /// The update proves no release in this round.
    Unproved,
}

impl LogUpdate {
    /// Compares the release in this update with a result. `checkpoint` must be the one that the party has just cosigned.
    #[must_use]
    pub fn check_release(
        &self,
        checkpoint: &LogCheckpoint,
        manifest: &Manifest,
        result: &ResultRecord,
    ) -> ReleaseCheck {
        let check = || {
            let release = self.release.as_ref()?;
            let proof = release.proof.parse::<EntryProof>().ok();
            let proof =
                proof.filter(|own| own.note.checkpoint() == checkpoint && own.is_valid())?;
            let entry = LogEntry::parse(&proof.entry).filter(|own| own.job == result.manifest)?;
            let step = entry.step();
            let step =
                step.filter(|own| own.kind == StepKind::Release && own.round == result.round)?;
            if !LogCheck::E6.holds((step.label, step.freeze) == (result.label, result.freeze)) {
                return Some(ReleaseCheck::OtherSet);
            }
            let opening: RoundOpen = decode(&hex::decode(&release.opening).ok()?).ok()?;
            let is_labelled = opening.fields.label(manifest) == step.label
                && roster_root(&opening.roster) == opening.fields.roster_root;
            is_labelled.then_some(ReleaseCheck::Confirmed(opening.roster))
        };
        check().unwrap_or(ReleaseCheck::Unproved)
    }

    /// Returns whether enough parties of `roster` cosigned at least `size` entries of the history that ends in `checkpoint`.
    #[must_use]
    pub fn has_quorum(
        &self,
        (checkpoint, size): (&LogCheckpoint, u64),
        manifest: &Manifest,
        roster: &[RosterEntry],
    ) -> bool {
        let to_key = |RosterEntry { party, epoch, verify, .. }: &RosterEntry| {
            NoteKey::of_party(&manifest.tenant, party, *epoch, verify)
        };
        let keys: Vec<NoteKey> = roster.iter().map(to_key).collect();
        let mut cosigners = BTreeSet::new();
        for ProvedCosignature { note, proof } in &self.cosigned {
            let Ok(note) = note.parse::<CheckpointNote>() else { continue };
            let earlier = note.checkpoint();
            let proof: Vec<Hash> = proof.iter().map(|hash| Hash(hash.0)).collect();
            if earlier.origin == checkpoint.origin
                && earlier.size >= size
                && LogCheck::E3.holds(is_consistent(earlier.tree(), checkpoint.tree(), &proof))
            {
                let signers = keys.iter().filter(|key| note.check(key) == Some(true));
                cosigners.extend(signers.map(NoteKey::name));
            }
        }
        let needed = count_needed(roster.len(), manifest.colluders as usize);
        LogCheck::E1.holds(cosigners.len() >= needed)
    }
}
