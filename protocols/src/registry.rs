//! The registry: a line per protocol, ids never reused.

use quorate_crypto::sum::Family;

use crate::job::Manifest;
use crate::rejection::Rejection;
use crate::sealed::checked;
use crate::security_properties::SecurityProperties;
use crate::{fedv, hybrid_alpha, masking, proved_bound, pv4fad, sealed, threshold};

/// A protocol this build speaks.
#[derive(Clone, Copy, Debug)]
pub struct ProtocolInfo {
    /// Number in manifests and envelopes.
    pub id: u16,
    /// Name on the command line.
    pub name: &'static str,
    /// What it promises.
    pub card: &'static SecurityProperties,
}

/// Every protocol this build speaks. `threshold` and `pv4fad` have a second number for jobs with several authorities.
pub static PROTOCOLS: &[ProtocolInfo] = &[
    ProtocolInfo { id: hybrid_alpha::PROTOCOL_ID, name: "hybrid-alpha", card: &hybrid_alpha::CARD },
    ProtocolInfo { id: threshold::PROTOCOL_ID, name: "threshold", card: &threshold::CARD },
    ProtocolInfo { id: fedv::PROTOCOL_ID, name: "fedv", card: &fedv::CARD },
    ProtocolInfo { id: pv4fad::PROTOCOL_ID, name: "pv4fad", card: &pv4fad::CARD },
    ProtocolInfo { id: masking::PROTOCOL_ID, name: "secagg-plus", card: &masking::CARD },
    ProtocolInfo { id: proved_bound::PROTOCOL_ID, name: "proved-bound", card: &proved_bound::CARD },
    ProtocolInfo { id: sealed::PROTOCOL_ID, name: "sealed-trees", card: &sealed::CARD },
    ProtocolInfo { id: checked::PROTOCOL_ID, name: "checked-trees", card: &checked::CARD },
];

/// The kind of schemes that a protocol takes; `None` if this build does not speak it.
pub(crate) const fn family(protocol: u16) -> Option<Family> {
    match protocol {
        hybrid_alpha::PROTOCOL_ID
        | fedv::PROTOCOL_ID
        | proved_bound::PROTOCOL_ID
        | sealed::PROTOCOL_ID
        | checked::PROTOCOL_ID => Some(Family::FunctionalEncryption),
        threshold::PROTOCOL_ID
        | threshold::SEVERAL_AUTHORITIES_ID
        | pv4fad::PROTOCOL_ID
        | pv4fad::SEVERAL_AUTHORITIES_ID => Some(Family::Threshold),
        masking::PROTOCOL_ID => Some(Family::PairwiseMasking),
        _ => None,
    }
}

/// What a protocol asks of a manifest, its own or another's.
type ManifestRule = fn(&Manifest) -> Result<(), Rejection>;

/// The rules of all protocols.
pub(crate) static CHECKS: &[ManifestRule] = &[
    sealed::check,
    threshold::check,
    masking::check,
    fedv::manifest::check,
    pv4fad::manifest::check,
];

/// The account of jobs that add noise to labels instead of sums.
pub(crate) use fedv::manifest::account as label_noise_account;
