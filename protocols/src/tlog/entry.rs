//! Defines the entries of a log. Integers are little-endian.
//!
//! | bytes | field |
//! |---|---|
//! | 0, 1 | version 1, kind |
//! | 2..10 | time in milliseconds since 1970 |
//! | 10..42 | job, or zeros |
//! | 42..74 | salted hash of the audit event |
//! | 74..80 | round (4 bytes), attempt (2 bytes) |
//! | 80..144 | label, hash of the signed frozen set |
//! | 144..176 | a value that depends on the [kind](StepKind) |
//!
//! Entries of kinds 0 and 7 end after 74 bytes.
//!
//! # Security
//! An entry contains no name, note, sum or row count. The hashes of a frozen set and of a result cover a signature, so nobody
//! without the aggregator's key can test a guess against them. A label covers the round's model, but also the secret hash of the
//! previous result. So an entry must [never show that hash](LoggedStep::with_result).

use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::sum::Label;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::json::Hex32;

const VERSION: u8 = 1;
const ZERO: Hash = Hash([0; 32]);
const EVENT: u8 = 0;
const BEGUN: u8 = 1;
const STATED: u8 = 7;

/// The size of the salt of an audit event, in bytes.
pub const SALT_BYTES: usize = 16;

/// A step of a round that has its own kind of entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepKind {
    /// The aggregator froze a set.
    Frozen = 2,
    /// An authority cast its prepare vote. The value is the charged rho, in units of 2^-40.
    Promise = 3,
    /// An authority released its key.
    Release = 4,
    /// An authority signed an abort certificate. The value is the refunded rho. The label and the set are zeros.
    Tombstone = 5,
    /// The aggregator signed a result. The value [commits](LoggedStep::with_result) to the signed record.
    Result = 6,
}

impl StepKind {
    const ALL: [Self; 5] =
        [Self::Frozen, Self::Promise, Self::Release, Self::Tombstone, Self::Result];

    /// Returns the action of the audit event that reports this step.
    #[must_use]
    pub const fn action(self) -> &'static str {
        match self {
            Self::Frozen => "round.frozen",
            Self::Promise => "key.promised",
            Self::Release => "key.released",
            Self::Tombstone => "key.tombstoned",
            Self::Result => "round.result",
        }
    }

    /// Returns the step that an action reports.
    #[must_use]
    pub fn of_action(action: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.action() == action)
    }
}

/// The public part of a step of a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoggedStep {
    pub kind: StepKind,
    pub round: u32,
    pub attempt: u16,
    pub label: Label,
    /// The hash of the signed frozen set.
    pub freeze: Hash,
    /// The meaning depends on the [kind](StepKind).
    pub value: Hash,
}

impl LoggedStep {
    /// Creates a step that names no set and has no value.
    #[must_use]
    pub const fn new(kind: StepKind, round: u32, attempt: u16) -> Self {
        Self { kind, round, attempt, label: Label(ZERO.0), freeze: ZERO, value: ZERO }
    }

    /// Sets the value of a result's step. `signed` is the hash of the signed record.
    ///
    /// # Security
    /// The value is another hash of `signed`. With `signed` itself, a reader could test guesses of a small model against the label
    /// of the next round.
    #[must_use]
    pub fn with_result(self, signed: &Hash) -> Self {
        Self { value: hash_parts("quorate/logged-result/1", &[&signed.0]), ..self }
    }

    /// Sets the value to an amount of rho.
    #[must_use]
    pub fn with_rho(self, rho: u64) -> Self {
        Self { value: pad_number(rho), ..self }
    }

    /// Returns the amount of rho that the step charged or refunded.
    #[must_use]
    pub fn rho(&self) -> u64 {
        read_number(&self.value)
    }
}

fn pad_number(number: u64) -> Hash {
    let mut padded = ZERO;
    padded.0.iter_mut().zip(number.to_le_bytes()).for_each(|(to, from)| *to = from);
    padded
}

fn read_number(value: &Hash) -> u64 {
    value.0.first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes))
}

/// The start of a log under a new origin. The new log keeps all entries before this one.
///
/// The three fields take the places of a step's label, set and value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogStart {
    /// The [hash](hash_origin) of the new origin.
    pub origin: Hash,
    /// The hash of the previous origin, or zeros.
    pub previous: Hash,
    /// The size of a checkpoint of the previous log that the service signed and then lost, or 0.
    pub lost_size: u64,
}

impl LogStart {
    #[must_use]
    pub fn new(origin: &str, previous: Option<&str>, lost_size: u64) -> Self {
        Self {
            origin: hash_origin(origin),
            previous: previous.map_or(ZERO, hash_origin),
            lost_size,
        }
    }
}

/// Returns the hash by which an entry names a log.
#[must_use]
pub fn hash_origin(origin: &str) -> Hash {
    hash_parts("quorate/log-origin/1", &[origin.as_bytes()])
}

/// The part of an entry that anybody can read without the audit event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryBody {
    /// An audit event without a public part.
    Event,
    /// An audit event that was stored without a log, and entered later. Somebody could have changed it in between.
    Stated,
    Begun(LogStart),
    Step(LoggedStep),
}

/// The text of an audit event.
#[derive(Clone, Copy, Debug)]
pub struct EventText<'a> {
    pub at_ms: u64,
    pub job: &'a str,
    pub actor: &'a str,
    pub predicate: &'a str,
    /// The details, as JSON.
    pub body: &'a str,
}

/// One entry of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogEntry {
    pub at_ms: u64,
    /// The job, or zeros.
    pub job: Hash,
    /// The salted hash of the audit event.
    pub commitment: Hash,
    pub body: EntryBody,
}

impl LogEntry {
    /// Creates the entry of an audit event. The salt must be fresh and random.
    #[must_use]
    pub fn new(salt: &[u8], event: EventText<'_>, body: EntryBody) -> Self {
        let EventText { at_ms, job, actor, predicate, body: details } = event;
        let [id, actor, predicate, details] = [job, actor, predicate, details].map(str::as_bytes);
        let parts = [salt, &at_ms.to_le_bytes(), id, actor, predicate, details];
        let job = if job.is_empty() { ZERO } else { job.parse::<Hex32>().map_or(ZERO, Hash::from) };
        Self { at_ms, job, commitment: hash_parts("quorate/fact/1", &parts), body }
    }

    /// Returns the job, if the entry belongs to one.
    #[must_use]
    pub fn job(&self) -> Option<Hash> {
        Some(self.job).filter(|job| *job != ZERO)
    }

    /// Returns the step, if the entry reports one.
    #[must_use]
    pub const fn step(&self) -> Option<LoggedStep> {
        if let EntryBody::Step(step) = self.body { Some(step) } else { None }
    }

    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        let (kind, tail) = match self.body {
            EntryBody::Event => (EVENT, None),
            EntryBody::Stated => (STATED, None),
            EntryBody::Begun(LogStart { origin, previous, lost_size }) => {
                (BEGUN, Some((0, 0, [origin.0, previous.0, pad_number(lost_size).0])))
            }
            EntryBody::Step(LoggedStep { kind, round, attempt, label, freeze, value }) => {
                (kind as u8, Some((round, attempt, [label.0, freeze.0, value.0])))
            }
        };
        let mut bytes = Vec::with_capacity(176);
        bytes.extend_from_slice(&[VERSION, kind]);
        bytes.extend_from_slice(&self.at_ms.to_le_bytes());
        bytes.extend_from_slice(&self.job.0);
        bytes.extend_from_slice(&self.commitment.0);
        if let Some((round, attempt, hashes)) = tail {
            bytes.extend_from_slice(&round.to_le_bytes());
            bytes.extend_from_slice(&attempt.to_le_bytes());
            bytes.extend_from_slice(hashes.as_flattened());
        }
        bytes
    }

    /// Parses an entry. Returns `None` for an unknown version or kind, and for any other spelling of an entry.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
            let (head, tail) = rest.split_first_chunk::<N>()?;
            *rest = tail;
            Some(*head)
        }
        let rest = &mut { bytes };
        let [_, kind] = take(rest)?;
        let at_ms = u64::from_le_bytes(take(rest)?);
        let (job, commitment) = (Hash(take(rest)?), Hash(take(rest)?));
        let body = match kind {
            EVENT => EntryBody::Event,
            STATED => EntryBody::Stated,
            _ => {
                let round = u32::from_le_bytes(take(rest)?);
                let attempt = u16::from_le_bytes(take(rest)?);
                let (first, second, value) = (take(rest)?, Hash(take(rest)?), Hash(take(rest)?));
                if kind == BEGUN {
                    let lost_size = read_number(&value);
                    EntryBody::Begun(LogStart { origin: Hash(first), previous: second, lost_size })
                } else {
                    let kind = StepKind::ALL.into_iter().find(|known| *known as u8 == kind)?;
                    let (label, freeze) = (Label(first), second);
                    EntryBody::Step(LoggedStep { kind, round, attempt, label, freeze, value })
                }
            }
        };
        Some(Self { at_ms, job, commitment, body }).filter(|entry| entry.to_bytes() == bytes)
    }
}

/// An audit event with the salt that ties it to its entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SaltedEvent {
    /// Number of the audit event. The index of its entry is one less.
    pub seq: u64,
    /// Salt of the entry, in hexadecimal.
    pub salt: String,
    /// Time by the service's clock, in milliseconds since 1970.
    pub at_ms: u64,
    /// Id of the job, or an empty string.
    pub job: String,
    /// The actor that caused the event.
    pub actor: String,
    /// Stable name of the action.
    pub predicate: String,
    /// Details, as the exact JSON text that the entry commits to.
    pub body: String,
}

impl SaltedEvent {
    /// Returns whether `entry` commits to this event.
    #[must_use]
    pub fn opens(&self, entry: &LogEntry) -> bool {
        let Self { at_ms, job, actor, predicate, body, .. } = self;
        let event = EventText { at_ms: *at_ms, job, actor, predicate, body };
        hex::decode(&self.salt).is_ok_and(|salt| LogEntry::new(&salt, event, entry.body) == *entry)
    }
}
