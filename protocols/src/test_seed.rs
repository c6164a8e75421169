//! Lets tests repeat the noise of real jobs.
//!
//! # Security
//! Seeded noise hides nothing. Only the feature `seeded-noise` compiles the switch, only
//! dev-dependencies enable it, and `cargo xtask lab` checks that no user's build has it.

use quorate_crypto::secret::Secret;

/// Returns the seed of one draw if `QUORATE_NOISE_SEED` is set.
///
/// The arguments must be equal in two runs of a job, which keys, labels and its hash are not.
#[cfg(feature = "seeded-noise")]
#[must_use]
pub fn find_test_seed(purpose: &str, drawer: &str, round: u32) -> Option<Secret<[u8; 32]>> {
    let seed = std::env::var("QUORATE_NOISE_SEED").ok()?;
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
