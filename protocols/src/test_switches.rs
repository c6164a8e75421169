//! The switches by which a test program repeats noise, allows weak parameters, and skips the owners' consent.
//!
//! # Security
//! Each switch breaks a guarantee. It needs a feature that no installed program has (`cargo xtask lab`), and a call of its
//! setter. So the program `quorate` obeys none, even if it shares its libraries with the tests.

#[cfg(feature = "seeded-noise")]
use std::sync::OnceLock;
#[cfg(feature = "testkit")]
use std::sync::atomic::{AtomicBool, Ordering};

use quorate_crypto::secret::Secret;

#[cfg(feature = "seeded-noise")]
static NOISE_SEED: OnceLock<fn() -> Option<String>> = OnceLock::new();

#[cfg(feature = "testkit")]
static WEAK_PARAMETERS: AtomicBool = AtomicBool::new(false);

#[cfg(feature = "testkit")]
static ANY_JOB: AtomicBool = AtomicBool::new(false);

/// Derives all later noise of this process from the seed that `read` returns at each draw. Such noise hides nothing.
#[cfg(feature = "seeded-noise")]
pub fn seed_noise_from(read: fn() -> Option<String>) {
    NOISE_SEED.get_or_init(|| read);
}

/// Returns the seed of one draw if a test has seeded the noise.
///
/// The arguments must be equal in two runs of a job, which keys, labels and its hash are not.
#[cfg(feature = "seeded-noise")]
#[must_use]
pub fn find_test_seed(purpose: &str, drawer: &str, round: u32) -> Option<Secret<[u8; 32]>> {
    // A stored job must find its layout of payments again, so a test asks for a seeded one by name.
    let seed =
        NOISE_SEED.get()?().filter(|seed| purpose != "layout" || seed.starts_with(purpose))?;
    let parts = [seed.as_bytes(), purpose.as_bytes(), drawer.as_bytes(), &round.to_le_bytes()];
    Some(Secret::new(quorate_crypto::merkle::hash_parts("quorate/test-seed/1", &parts).0))
}

/// Returns `None`, because this build lacks the feature `seeded-noise`.
#[cfg(not(feature = "seeded-noise"))]
#[inline]
#[must_use]
pub const fn find_test_seed(_: &str, _: &str, _: u32) -> Option<Secret<[u8; 32]>> {
    None
}

/// Lets the jobs of this process use schemes that are not served, and join lists with less padding.
#[cfg(feature = "testkit")]
pub fn allow_weak_parameters() {
    WEAK_PARAMETERS.store(true, Ordering::SeqCst);
}

/// Returns whether a test has allowed weak parameters.
#[must_use]
pub fn are_weak_parameters_allowed() -> bool {
    #[cfg(feature = "testkit")]
    if WEAK_PARAMETERS.load(Ordering::SeqCst) {
        return true;
    }
    cfg!(test)
}

/// Gives the stores of this process that have no policy that of a temporary store, for tests of other subjects.
#[cfg(feature = "testkit")]
pub fn allow_any_job() {
    ANY_JOB.store(true, Ordering::SeqCst);
}

/// Returns whether a test has allowed any job.
#[cfg(feature = "testkit")]
#[must_use]
pub fn is_any_job_allowed() -> bool {
    ANY_JOB.load(Ordering::SeqCst)
}

/// Returns false, because this build lacks the feature `testkit`.
#[cfg(not(feature = "testkit"))]
#[must_use]
pub const fn is_any_job_allowed() -> bool {
    false
}
