//! What a job file leaves out.

use quorate_protocols::internal::SEQUENTIAL_EDITION;
use quorate_protocols::workload::{BoostSpec, Robust};

/// Returns the `edition` of exact trees.
///
/// Only the default scheme gets staggered trees, because other schemes limit the length of a round
/// more tightly.
pub(super) fn edition(scheme: &str, trees: &BoostSpec) -> u8 {
    if scheme == self::scheme() { trees.choose_edition() } else { SEQUENTIAL_EDITION }
}

/// Returns the default of `prove_bound`.
///
/// Groups get no proof. Their median tolerates a liar, whereas an exclusion would end the job.
pub(super) fn proves_bound(scheme: &str, robust: Option<Robust>) -> bool {
    scheme == self::scheme() && robust.is_some_and(|robust| robust.groups == 1)
}

pub(super) fn scheme() -> String {
    "pad".to_owned()
}

pub(super) fn pad_cipher() -> String {
    "aes-256-ctr".to_owned()
}

pub(super) const fn modulus_bits() -> u32 {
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

pub(super) const fn round_timeout_seconds() -> f64 {
    600.0
}

pub(super) const fn straggler_grace_seconds() -> f64 {
    5.0
}

pub(super) const fn key_seconds() -> f64 {
    600.0
}

pub(super) const fn max_attempts() -> u16 {
    8
}
