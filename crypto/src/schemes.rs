//! The registry: a line per scheme, ids never reused.

use crate::fe::ddh::{CompactDdhMcfe, DdhMcfe, has_compact_form};
use crate::masking::SecAggPlus;
use crate::sum::{SumScheme, SumShape};
use crate::threshold::elgamal::ElGamal;
#[cfg(feature = "paillier")]
use crate::threshold::paillier::PAILLIER;
#[cfg(all(feature = "paillier", any(test, feature = "testkit")))]
use crate::threshold::paillier::PAILLIER_512_INSECURE;
use crate::threshold::{KeyMaking, ThresholdScheme, ThresholdSum};

/// Every scheme this build knows, laboratory ones only with their feature.
static SCHEMES: &[&dyn SumScheme] = &[
    &crate::fe::pad::Pad,
    &DdhMcfe,
    &crate::fe::rlwe::Rlwe,
    &SecAggPlus,
    &ThresholdSum(ElGamal),
    #[cfg(feature = "paillier")]
    &ThresholdSum(PAILLIER),
    #[cfg(all(feature = "paillier", any(test, feature = "testkit")))]
    &ThresholdSum(PAILLIER_512_INSECURE),
];

/// All registered schemes.
#[must_use]
pub fn all() -> &'static [&'static dyn SumScheme] {
    SCHEMES
}

/// The scheme with this id.
#[must_use]
pub fn by_id(id: u16) -> Option<&'static dyn SumScheme> {
    let compact: &'static dyn SumScheme = &CompactDdhMcfe;
    all().iter().copied().chain([compact]).find(|scheme| scheme.info().id == id)
}

/// Returns the cheapest form of a scheme for sums of this shape. The form has the scheme's name, but can have an id of its own,
/// and can rely on [`SumShape::bits`].
#[doc(hidden)]
#[must_use]
pub fn fit_to_shape(scheme: &'static dyn SumScheme, shape: &SumShape) -> &'static dyn SumScheme {
    let is_ddh = scheme.info() == DdhMcfe.info();
    if is_ddh && has_compact_form(shape) { &CompactDdhMcfe } else { scheme }
}

/// The scheme with this name.
#[must_use]
pub fn by_name(name: &str) -> Option<&'static dyn SumScheme> {
    all().iter().copied().find(|scheme| scheme.info().name == name)
}

/// Threshold schemes by their own trait; each is also in [`all`], as a
/// [`ThresholdSum`](crate::threshold::ThresholdSum).
static THRESHOLD: &[&dyn ThresholdScheme] = &[
    &ElGamal,
    #[cfg(feature = "paillier")]
    &PAILLIER,
    #[cfg(all(feature = "paillier", any(test, feature = "testkit")))]
    &PAILLIER_512_INSECURE,
];

/// The threshold schemes.
#[must_use]
pub fn threshold() -> &'static [&'static dyn ThresholdScheme] {
    THRESHOLD
}

/// The threshold scheme with this id.
#[must_use]
pub fn threshold_by_id(id: u16) -> Option<&'static dyn ThresholdScheme> {
    threshold().iter().copied().find(|scheme| scheme.info().id == id)
}

/// Schemes whose keys are made by their participants.
static KEYS: &[&dyn KeyMaking] = &[
    &SecAggPlus,
    &ElGamal,
    #[cfg(feature = "paillier")]
    &PAILLIER,
    #[cfg(all(feature = "paillier", any(test, feature = "testkit")))]
    &PAILLIER_512_INSECURE,
];

/// The making of keys for the scheme with this id, if it needs any.
#[must_use]
pub fn keys_by_id(id: u16) -> Option<&'static dyn KeyMaking> {
    KEYS.iter().copied().find(|keys| keys.scheme().id == id)
}
