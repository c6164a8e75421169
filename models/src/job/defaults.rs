//! What a job file leaves out.

use quorate_protocols::workload::{BoostSpec, Robust};

/// Returns the `edition` that a client requests for exact trees, or `None` to leave the key out.
///
/// Only the default scheme gets staggered trees, because other schemes limit the length of a round
/// more tightly.
pub(super) fn edition(scheme: &str, trees: &BoostSpec) -> Option<u8> {
    (scheme == self::scheme()).then(|| trees.choose_edition())
}

/// Returns a client's default of `prove_bound`.
///
/// Groups get no proof. Their median tolerates a liar, whereas an exclusion would end the job.
pub(super) fn proves_bound(scheme: &str, robust: Option<Robust>) -> bool {
    scheme == self::scheme() && robust.is_some_and(|robust| robust.groups == 1)
}

pub(super) fn scheme() -> String {
    "pad".to_owned()
}

pub(super) fn suite() -> String {
    "aes-256-ctr".to_owned()
}

pub(super) const fn ring() -> u32 {
    64
}

pub(super) const fn frac_bits() -> u8 {
    24
}

pub(super) const fn clip() -> f64 {
    64.0
}

pub(super) const fn k_min() -> u32 {
    2
}

pub(super) const fn collect_seconds() -> f64 {
    600.0
}

pub(super) const fn grace_seconds() -> f64 {
    5.0
}

pub(super) const fn key_seconds() -> f64 {
    600.0
}

pub(super) const fn max_attempts() -> u16 {
    8
}
