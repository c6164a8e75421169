//! The rejection of a peer's message: a stable code, a description, and the roles at fault.

use core::fmt;

use serde::{Deserialize, Serialize};

use crate::ids::Name;

macro_rules! codes {
    ($($(#[$doc:meta])* $variant:ident = $text:literal, $status:literal;)*) => {
        /// A stable error code. Codes are part of the wire format, so they can be added but never renamed.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[non_exhaustive]
        pub enum Code { $($(#[$doc])* $variant,)* }

        impl Code {
            /// All codes.
            pub const ALL: &'static [Self] = &[$(Self::$variant),*];

            /// Returns the name of the code on the wire.
            #[must_use]
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $text),* }
            }

            /// Returns the HTTP status of a response with this code.
            #[must_use]
            pub const fn status(self) -> u16 {
                match self { $(Self::$variant => $status),* }
            }
        }
    };
}

// Each comment has two paragraphs, the meaning and the remedy, which `docs/reference.md` shows.
codes! {
    /// The message or job file cannot be parsed as the expected type.
    ///
    /// Correct the job file, or check that all roles run compatible versions.
    Malformed = "MALFORMED", 400;
    /// The message has a version that this build does not support.
    ///
    /// Upgrade the older role.
    UnsupportedVersion = "UNSUPPORTED_VERSION", 400;
    /// A length differs from the one that the job specifies.
    ///
    /// Check the size of the vector against the job.
    WrongLength = "WRONG_LENGTH", 400;
    /// The message exceeds a size limit.
    ///
    /// Reduce the size of the job or request.
    TooLarge = "TOO_LARGE", 413;
    /// The vector y of a key request is not the 0/1 indicator of the frozen set.
    ///
    /// Only a bug or an attack causes this. Inspect the audit log and the aggregator.
    BadY = "BAD_Y", 400;
    /// The manifest is inconsistent or requests an unsupported feature.
    ///
    /// Correct the job file and create the job again.
    BadManifest = "BAD_MANIFEST", 400;
    /// The job does not meet the acceptance policy of an authority or party.
    ///
    /// Raise the job's `k_min`, `colluders` or number of authorities, or add the noise that the policy requires.
    BelowMinima = "MANIFEST_BELOW_MINIMA", 403;
    /// A signature is invalid, usually because the keys of a service or party have changed.
    ///
    /// Ask the operator for a new invitation (with `--replace` if a party lost its store), and run `quorate join`.
    BadSignature = "BAD_SIGNATURE", 403;
    /// The set has fewer than the minimum number of contributors.
    ///
    /// Start the missing parties. If an authority returns this code, inspect the aggregator.
    BelowFloor = "BELOW_FLOOR", 403;
    /// The set of a threshold job has fewer than the minimum number of contributors.
    ///
    /// Start the missing parties.
    SetTooSmall = "SET_TOO_SMALL", 403;
    /// The authority has cast no prepare vote for a frozen set under this label.
    ///
    /// Only a bug or an attack causes this. Inspect the audit log and the aggregator.
    NotFrozen = "NOT_FROZEN", 403;
    /// Prepare votes are missing, differ from each other, or come from the wrong authorities.
    ///
    /// Only a bug or an attack causes this. Inspect the audit log and the aggregator.
    BadPromises = "BAD_PROMISES", 403;
    /// The list of parties is unsorted, too large, has a party that is not enrolled, or differs from the label's.
    ///
    /// Check the enrolled parties with `quorate party list`.
    BadRoster = "BAD_ROSTER", 403;
    /// The party, authority or enrolment is unknown here.
    ///
    /// Check the name, and enrol the party at every authority.
    UnknownParty = "UNKNOWN_PARTY", 404;
    /// The job does not exist.
    ///
    /// Look up the id with `quorate job list`.
    UnknownJob = "UNKNOWN_JOB", 404;
    /// The round or upload does not exist.
    ///
    /// Check the job's progress with `quorate job show`.
    UnknownRound = "UNKNOWN_ROUND", 404;
    /// The label, or its round, is already bound to another request.
    ///
    /// Only a bug, an attack or a restored aggregator causes this. Inspect the audit log and the aggregator.
    LabelUsed = "LABEL_USED", 409;
    /// The plaintext or nonce of this label is already fixed, or the party contributed the same values to another job.
    ///
    /// Contribute other values, or accept the risk with `--allow-reuse`.
    LabelReuse = "LABEL_REUSE", 409;
    /// The label in the message does not match the message's fields.
    ///
    /// Check that all roles run compatible versions. If they do, report the sender to its operator.
    WrongLabel = "WRONG_LABEL", 409;
    /// The attempt was aborted with an abort certificate.
    ///
    /// No action is needed: the round is retried if attempts remain.
    Tombstoned = "TOMBSTONED", 409;
    /// The attempt cannot be aborted, because its functional key was already released.
    ///
    /// Restart any authority that is down, so that the round can finish, or cancel the job.
    Released = "RELEASED", 409;
    /// A retry lacks the abort certificates of the previous attempt.
    ///
    /// Check that every authority is running.
    MissingTombstones = "MISSING_TOMBSTONES", 409;
    /// The round is not the next one.
    ///
    /// If a store was restored from a copy, cancel the job and create it again.
    OutOfOrder = "OUT_OF_ORDER", 409;
    /// The model hash differs from the hash computed from the last opened sum.
    ///
    /// Check that all roles run compatible versions. If they do, report the sender to its operator.
    ModelMismatch = "MODEL_MISMATCH", 409;
    /// The set is already frozen, or the deadline has passed.
    ///
    /// The party can contribute to the next round. If this recurs, raise `round_timeout_seconds` or
    /// `straggler_grace_seconds`.
    Late = "LATE", 409;
    /// The party has already submitted different bytes.
    ///
    /// Check that only one copy of the party's store is in use.
    Duplicate = "DUPLICATE", 409;
    /// The aggregator issued a receipt, but the frozen set omits the party that holds it.
    ///
    /// Report this to the aggregator's operator.
    ReceiptBroken = "RECEIPT_BROKEN", 409;
    /// The message is not valid in the job's current state.
    ///
    /// Run `quorate job show` to see what the job is waiting for.
    WrongState = "WRONG_STATE", 409;
    /// The label has expired.
    ///
    /// Check the clocks of all roles, and the job's timeouts.
    Expired = "EXPIRED", 410;
    /// The opened sum fails its integrity check or is out of range. The sum is discarded and the job ends.
    ///
    /// Ask each party to check its own log for values out of range, then create a new job. If a party reports a wrong or
    /// missing tag, do not use the job's result.
    CheckSlot = "CHECK_SLOT", 422;
    /// A ciphertext or its proof is invalid. The error names the sender.
    ///
    /// Check that all roles run compatible versions. If they do, report the sender to its operator.
    BadCiphertext = "BAD_CT", 422;
    /// The proof of a partial decryption is invalid. The error names the holder.
    ///
    /// The aggregator asks another holder. Report the named holder to its operator.
    BadShare = "BAD_SHARE", 422;
    /// A role sent an invalid encapsulation, key share or contribution to the threshold key.
    ///
    /// Report the role to its operator. A participant of a threshold key is excluded from the job.
    BadKey = "BAD_KEY", 422;
    /// The request would open a query again over a different set, and the difference would reveal individual parties.
    ///
    /// Keep the set of parties the same, or create a new job.
    Difference = "DIFFERENCE", 409;
    /// Too few key holders remain to decrypt.
    ///
    /// Restart the holders, then create the job again.
    QuorumLost = "QUORUM_LOST", 409;
    /// The opened sum cannot result from valid values.
    ///
    /// Ask each party to check its values against the job's range, then create a new job.
    Overflow = "OVERFLOW", 422;
    /// This round would exceed the privacy budget of its data set.
    ///
    /// Run `quorate job budget` to see the remaining budget.
    BudgetSpent = "BUDGET_SPENT", 403;
    /// The requests exceed the limit for the current time window.
    ///
    /// Wait for the next window.
    RateLimited = "RATE_LIMITED", 429;
    /// The service cannot answer now, but the same request may succeed later.
    ///
    /// Retry. `/readyz` shows what the service is waiting for.
    Unavailable = "UNAVAILABLE", 503;
    /// A party's data does not fit the job.
    ///
    /// Run `quorate party --check` at that party.
    DataUnfit = "DATA_UNFIT", 422;
    /// A party cannot read its stored state of the job.
    ///
    /// Check the party's version and store, or create a new job.
    StateUnreadable = "STATE_UNREADABLE", 409;
    /// A party left the job permanently. The job fails if fewer than the minimum number of contributors remain.
    ///
    /// Read that party's own output for the reason.
    PartyLeft = "PARTY_LEFT", 409;
    /// The parties of a vertical job have too few rows in common, or none.
    ///
    /// Check that all parties write their identifiers in the same way.
    NothingCommon = "NOTHING_COMMON", 409;
    /// The authority has new keys after a recovery, so its earlier jobs have ended.
    ///
    /// Create the job again.
    KeysRetired = "KEYS_RETIRED", 410;
    /// The store is an older copy, or another copy ran more recently.
    ///
    /// Start the newest copy, or run `quorate authority recover`; at a party, `quorate key rotate`.
    StoreRolledBack = "STORE_ROLLED_BACK", 503;
    /// The sum would single out parties whose owners have not consented.
    ///
    /// Wait until more parties join or change their tables, or ask those owners to run `quorate party agree`.
    NoCompanions = "NO_COMPANIONS", 409;
    /// A service signed two different histories of its log, or an authority released a key for another set than the result names.
    ///
    /// Give the file that the error names to your auditor, and take part in no further job until the cause is known.
    LogForked = "LOG_FORKED", 409;
    /// The party requires cosigned logs, but a proof or a quorum of cosignatures was missing three times in a row.
    ///
    /// Check that all services and parties keep logs, and run `quorate verify`. Or take part without `--cosigned required`.
    LogUnseen = "LOG_UNSEEN", 409;
    /// A party's proof that its vector is within the job's bound has failed. The party is excluded from the job.
    ///
    /// Report the named party to its operator. If the job has ended, create it again without that party.
    OutOfBound = "OUT_OF_BOUND", 422;
    /// A check between the servers of sealed or private trees has failed, or a result lacks the authorities' signatures. A server
    /// or a party has cheated, or has faulty hardware. The job ends.
    ///
    /// Report it to all operators. Create the job again only once the cause is known.
    CheckFailed = "CHECK_FAILED", 422;
}

impl Code {
    /// Returns why a party left with this code, as text to follow its name: `bank-3: its data does not fit the job`.
    #[must_use]
    pub const fn reason(self) -> &'static str {
        match self {
            Self::DataUnfit => "its data does not fit the job",
            Self::BudgetSpent => "the privacy budget of its data is spent",
            Self::BelowMinima => "the job does not meet its acceptance policy",
            Self::LabelReuse => {
                "it gave the same values to another job, and two sums would reveal them; --allow-reuse accepts that risk"
            }
            Self::NoCompanions => {
                "it is new or its table has changed, but too few other parties are new or have new rows, so two results would show its \
                 figures"
            }
            Self::StateUnreadable => "it cannot read what it stored about the job",
            Self::OutOfBound => "it sent a vector beyond the job's bound",
            Self::PartyLeft => "it takes no part",
            _ => "it cannot take part",
        }
    }

    /// Returns the reason for leaving a job that others may know.
    ///
    /// # Security
    /// Only reasons that follow from a party's settings and earlier jobs are public. Any other reason can follow from the
    /// values in its table, and the creator of a job could ask for it again and again. An unmodified party never exceeds a
    /// proved bound, so that reason is public too.
    #[must_use]
    pub const fn redacted(self) -> Self {
        match self {
            Self::BudgetSpent
            | Self::BelowMinima
            | Self::LabelReuse
            | Self::StateUnreadable
            | Self::OutOfBound
            | Self::NoCompanions => self,
            _ => Self::PartyLeft,
        }
    }

    /// Parses the name that [`Code::as_str`] returns.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|code| code.as_str() == text)
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The reason for rejecting a message. The receiver's state is unchanged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{code}: {detail}")]
pub struct Rejection {
    /// Stable code.
    pub code: Code,
    /// What happened and what to do, without secrets or payloads.
    pub detail: String,
    /// The senders whose signed messages are provably wrong.
    pub culprits: Vec<Culprit>,
    /// Parties that the rejection concerns, but that are not at fault.
    pub concerns: Vec<Name>,
}

/// A role that signed the rejected message.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Culprit {
    /// A party.
    Party(Name),
    /// An authority.
    Authority(Name),
    /// The aggregator.
    Aggregator,
}

impl Rejection {
    /// Creates a rejection that blames nobody.
    #[must_use]
    pub fn new(code: Code, detail: impl Into<String>) -> Self {
        Self { code, detail: detail.into(), culprits: Vec::new(), concerns: Vec::new() }
    }

    /// Adds a party that is concerned but not at fault.
    #[must_use]
    pub fn concerning(mut self, party: Name) -> Self {
        self.concerns.push(party);
        self
    }

    /// Adds a role that is at fault.
    #[must_use]
    pub fn blaming(mut self, culprit: Culprit) -> Self {
        self.culprits.push(culprit);
        self
    }
}
