//! What a job is before its first round: its manifest, who takes part, and who agreed to it.

mod acceptance_policy;
mod approval;
mod check;
mod epsilon;
mod manifest;
mod outcome;
mod phase;
mod protection;
mod roster;
mod sums;
mod trimming;

pub use acceptance_policy::{AcceptanceMinimums, AcceptancePolicy};
pub use approval::{Approval, JobPackage};
pub use manifest::{
    AuthorityKey, Deadlines, MANIFEST_VERSION, MAX_AUTHORITIES, MAX_PARTIES, MAX_TITLE_BYTES,
    Manifest, Privacy, ThresholdSpec,
};
pub use outcome::Outcome;
pub use phase::JobPhase;
pub use protection::Protection;
pub use roster::{RosterEntry, roster_root};
