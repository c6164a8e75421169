//! Implements the cosigner's side of `add-checkpoint` in C2SP's [`tlog-witness`](https://c2sp.org/tlog-witness).

use core::fmt;

use quorate_crypto::keys::{Identity, VerifyKey};
use quorate_crypto::merkle::{self, Hash};

use super::checks::LogCheck;
use super::note::{
    CheckpointNote, LogCheckpoint, NoteKey, has_gap, parse_number, parse_origin, parse_proof,
    write_proof,
};
use super::tree::is_consistent;

/// A request to cosign a checkpoint. Its text form is the body of `add-checkpoint`.
#[derive(Clone, Debug)]
pub struct AddCheckpoint<'a> {
    /// The size of the last checkpoint that the cosigner cosigned, or 0.
    pub old: u64,
    /// The consistency proof from that size.
    pub proof: Vec<Hash>,
    pub note: &'a CheckpointNote,
}

impl fmt::Display for AddCheckpoint<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "old {}", self.old)?;
        write_proof(f, &self.proof)?;
        write!(f, "\n{}", self.note)
    }
}

/// The maximum number of logs of one service that a party remembers. Each restore starts a new log.
pub const MAX_KNOWN_LOGS: usize = 256;

/// What a cosigner knows about one log.
#[derive(Clone, Debug, Default)]
pub struct KnownLog {
    /// The keys that may sign for the log.
    pub keys: Vec<VerifyKey>,
    /// The last checkpoint that the cosigner cosigned.
    pub last: Option<LogCheckpoint>,
}

impl KnownLog {
    /// Finds the checkpoint that the log `origin` in `request` must extend. Returns `None` if the party must not cosign that log.
    ///
    /// `known` has the last checkpoint of every log that the party cosigned, and `keys` are the keys of the log's service.
    ///
    /// # Security
    /// All logs of a service count as one, unless an origin [admits a gap](has_gap). Otherwise a service could have a quorum
    /// cosign each of two histories, simply by giving them two origins.
    #[must_use]
    pub fn recall(
        (request, origin): (&str, &str),
        known: &[CheckpointNote],
        keys: Vec<VerifyKey>,
    ) -> Option<Self> {
        let service = parse_origin(origin);
        let (mut binding, mut others) = (Vec::new(), Vec::new());
        for note in known.iter().filter(|note| parse_origin(&note.checkpoint().origin) == service) {
            let is_binding = note.checkpoint().origin == origin
                || LogCheck::E3.applies(!has_gap(origin) && note.find_signer(&keys).is_some());
            let list = if is_binding { &mut binding } else { &mut others };
            list.push(note.checkpoint());
        }
        let is_full = binding.len() + others.len() >= MAX_KNOWN_LOGS
            && binding.iter().all(|own| own.origin != origin);
        let hides_gap = !has_gap(origin) && binding.iter().any(|own| has_gap(&own.origin));
        // A checkpoint under a key that the owner has replaced binds nobody, but the service may continue it.
        let is_continued =
            |own: &&LogCheckpoint| request.starts_with(&format!("old {}\n", own.size));
        let last = binding.into_iter().max_by_key(|own| own.size);
        let last = last.or_else(|| others.into_iter().find(is_continued)).cloned();
        (!is_full && !hides_gap).then_some(Self { keys, last })
    }
}

/// The reason why a cosigner does not cosign.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CosignError {
    #[error("the request is malformed")]
    Malformed,
    #[error("the log is unknown")]
    UnknownLog,
    #[error("no pinned key signed the checkpoint")]
    BadSignature,
    #[error("the request does not start at the last cosigned size, {0}")]
    OtherSize(u64),
    /// Nobody signs a proof, so a wrong proof is no evidence against the log.
    #[error("the proof does not show that the checkpoint extends the last cosigned one")]
    BadProof,
    /// The log signed this checkpoint and the last cosigned one. Both have the same size, but different roots.
    #[error("the log signed two different checkpoints of the same size")]
    Forked(Box<CheckpointNote>),
}

impl CosignError {
    /// Returns the HTTP status that the specification gives to this error.
    #[must_use]
    pub const fn status(&self) -> u16 {
        match self {
            Self::Malformed => 400,
            Self::BadSignature => 403,
            Self::UnknownLog => 404,
            Self::OtherSize(_) => 409,
            Self::BadProof | Self::Forked(_) => 422,
        }
    }
}

/// Checks the body of `add-checkpoint`. Returns the checkpoint with the log's signature and a cosignature, and the log's key.
///
/// # Errors
/// [`CosignError`].
///
/// # Security
/// The cosigner must store the checkpoint durably before the cosignature leaves, and must handle one request at a time.
pub fn cosign(
    request: &str,
    find_log: impl FnOnce(&str) -> Option<KnownLog>,
    cosigner: (&NoteKey, &Identity),
    now_s: u64,
) -> Result<(CheckpointNote, NoteKey), CosignError> {
    let parse = || {
        let (head, note) = request.split_once("\n\n")?;
        let mut lines = head.split('\n');
        let old = parse_number(lines.next()?.strip_prefix("old ")?).ok()?;
        Some((old, parse_proof(lines).ok()?, LogCheckpoint::parse(note).ok()?, note))
    };
    let (old, proof, checkpoint, note) = parse().ok_or(CosignError::Malformed)?;
    let log = find_log(&checkpoint.origin).ok_or(CosignError::UnknownLog)?;
    let mut note: CheckpointNote = note.parse().map_err(|_| CosignError::BadSignature)?;
    let signer = note.find_signer(&log.keys).ok_or(CosignError::BadSignature)?;
    note.keep_signatures(&[&signer]);
    // A restored service starts a new origin, so its checkpoints do not contradict those of the old one.
    let is_restarted = log.last.as_ref().is_some_and(|last| last.origin != checkpoint.origin);
    let last = log.last.map_or((0, merkle::root(&[])), |last| last.tree());
    if !LogCheck::E3.holds(is_restarted || last.0 != checkpoint.size || last.1 == checkpoint.root) {
        return Err(CosignError::Forked(Box::new(note)));
    }
    if !LogCheck::E3.holds(old <= checkpoint.size) {
        return Err(CosignError::Malformed);
    }
    if !LogCheck::E3.holds(old == last.0) {
        return Err(CosignError::OtherSize(last.0));
    }
    if !LogCheck::E3.holds(is_consistent(last, checkpoint.tree(), &proof)) {
        return Err(CosignError::BadProof);
    }
    note.cosign(cosigner, now_s);
    Ok((note, signer))
}

/// Returns w, the number of cosigners that a log needs among `parties`, of which `colluders` may sign anything.
///
/// Any two groups of w cosigners share an honest one, so two histories cannot both have w cosignatures.
#[must_use]
pub const fn count_needed(parties: usize, colluders: usize) -> usize {
    parties.saturating_add(colluders) / 2 + 1
}
