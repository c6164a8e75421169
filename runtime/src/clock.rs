//! What a machine cannot make itself: the time, and randomness.

use std::time::{SystemTime, UNIX_EPOCH};

use getrandom::SysRng;
use quorate_crypto::merkle::Hash;
use quorate_protocols::internal::find_test_seed;
use quorate_protocols::policy::noise::replayable_seed;
use quorate_protocols::wire::Name;
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _, UnwrapErr};
use zeroize::Zeroizing;

/// Milliseconds since 1970.
#[must_use]
pub fn now_ms() -> u64 {
    let elapsed = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX)
}

/// The operating system's randomness.
#[must_use]
pub const fn os_rng() -> UnwrapErr<SysRng> {
    UnwrapErr(SysRng)
}

/// The randomness of one party's noise in one round: drawn from the system's, or from `seed` where a
/// run must be repeatable by whoever knows it.
///
/// # Security
/// A given seed hides nothing from who knows it: demonstrations and tests only.
#[must_use]
pub fn noise_rng(seed: Option<&[u8; 32]>, job: &Hash, round: u32, party: &Name) -> ChaCha20Rng {
    let mut start = Zeroizing::new([0; 32]);
    match (seed, find_test_seed("party", party.as_str(), round)) {
        (Some(seed), _) => *start = replayable_seed(&noise_seed(seed, job), round, party),
        (None, Some(seed)) => *start = *seed.expose(),
        (None, None) => os_rng().fill_bytes(start.as_mut()),
    }
    ChaCha20Rng::from_seed(*start)
}

/// The bytes from which a party with this seed derives all its noise in `job`, for whoever repeats it:
/// see `Draws::Shares` of the models.
#[must_use]
pub fn noise_seed(seed: &[u8; 32], job: &Hash) -> Vec<u8> {
    [*seed, job.0].concat()
}
