//! Names the numbered checks of a log. `docs/verify.md` explains each number.

use serde::Serialize;

/// A check of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum LogCheck {
    /// A pinned key signed the checkpoint, and enough cosigners signed it too.
    E1,
    /// The entries and tiles produce the checkpoint's root.
    E2,
    /// The log extends every checkpoint that was seen earlier.
    E3,
    /// The manifest has the job's hash and every authority's approval.
    E4,
    /// An authority released at most one key in a round, and only for the set that it voted for.
    E5,
    /// All services name the same set.
    E6,
    /// The signed set has the logged hash, and passes the authority's checks again.
    E7,
    /// Each result belongs to one released set.
    E8,
    /// The log and a model file agree with the banks' own records.
    E9,
    /// The logged charges agree with the manifest and the privacy accounts.
    E10,
    /// The audit events match their entries.
    E11,
    /// No log is missing, and no gap overlaps the job.
    E14,
}

#[cfg(test)]
thread_local! {
    /// The check that a mutant has disabled.
    pub(super) static DISABLED: core::cell::Cell<Option<LogCheck>> = const { core::cell::Cell::new(None) };
}

impl LogCheck {
    /// Returns whether the check passes. Tests can disable one check, to show that an attack then succeeds.
    pub(super) fn holds(self, condition: bool) -> bool {
        #[cfg(test)]
        if DISABLED.get() == Some(self) {
            return true;
        }
        condition
    }

    /// Returns whether the check applies. A disabled check never applies.
    pub(super) fn applies(self, condition: bool) -> bool {
        !self.holds(!condition)
    }
}
