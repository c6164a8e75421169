//! Implements the keys that every job has, whatever its workload.

use quorate_protocols::workload::{Fairness, Robust};

use super::tables::{PrivacyTable, ThresholdTable};

/// The keys outside a job's workload. [`JobSpec`](super::JobSpec) documents them.
#[derive(Clone, Debug)]
pub(crate) struct GeneralKeys {
    pub(crate) title: String,
    pub(crate) scheme: String,
    pub(crate) suite: String,
    pub(crate) ring: u32,
    pub(crate) frac_bits: u8,
    pub(crate) clip: f64,
    pub(crate) max_parties: u32,
    pub(crate) quorum: u32,
    pub(crate) k_min: u32,
    pub(crate) colluders: u32,
    pub(crate) collect_seconds: f64,
    pub(crate) grace_seconds: f64,
    pub(crate) key_seconds: f64,
    pub(crate) max_attempts: u16,
    pub(crate) held_out: Option<f64>,
    pub(crate) fair: Option<Fairness>,
    pub(crate) robust: Option<Robust>,
    pub(crate) privacy: Option<PrivacyTable>,
    pub(crate) threshold: Option<ThresholdTable>,
}

/// Builds a struct from the [`GeneralKeys`] of another one, and the given further fields.
macro_rules! with_general_keys {
    ($from:ident => $type:ident { $($rest:tt)* }) => {
        $type {
            title: $from.title,
            scheme: $from.scheme,
            suite: $from.suite,
            ring: $from.ring,
            frac_bits: $from.frac_bits,
            clip: $from.clip,
            max_parties: $from.max_parties,
            quorum: $from.quorum,
            k_min: $from.k_min,
            colluders: $from.colluders,
            collect_seconds: $from.collect_seconds,
            grace_seconds: $from.grace_seconds,
            key_seconds: $from.key_seconds,
            max_attempts: $from.max_attempts,
            held_out: $from.held_out,
            fair: $from.fair,
            robust: $from.robust,
            privacy: $from.privacy,
            threshold: $from.threshold,
            $($rest)*
        }
    };
}
pub(crate) use with_general_keys;
