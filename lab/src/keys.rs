//! Keys that their participants make, all in one process.

use anyhow::Context as _;
use quorate_crypto::keys::{ExchangeKey, Identity};
use quorate_crypto::merkle::hash_parts;
use quorate_crypto::secret::Secret;
use quorate_crypto::sum::{ContributorRole, SchemeError};
use quorate_crypto::threshold::{AUTHORITY, KeyMaking, KeyPost, KeySecret, KeySetup};

use crate::clock::process_ns;

/// A key and everybody's share of it.
pub struct MadeKey {
    /// The public key.
    pub public: Vec<u8>,
    /// Shares by number, the authority's first.
    pub shares: Vec<KeySecret>,
    /// T.
    pub threshold: u32,
    /// Whether its primes were known, which saves the search for them.
    pub is_known: bool,
    /// CPU time of all participants, in nanoseconds.
    pub all_ns: u64,
    /// CPU time of the authority, and of the first holder.
    pub each_ms: [f64; 2],
    /// Bytes that the first holder posts, and that it reads of others.
    pub bytes: [u64; 2],
}

/// 32 bytes for a purpose.
#[must_use]
pub fn draw(what: &str, seed: u64, number: u64) -> [u8; 32] {
    hash_parts(what, &[&seed.to_le_bytes(), &number.to_le_bytes()]).0
}

/// Keys of participant `number`.
#[must_use]
pub fn identity(seed: u64, number: u64) -> Identity {
    let mut bytes = [0; 64];
    let (signing, exchange) = bytes.split_at_mut(32);
    signing.copy_from_slice(&draw("bench signing", seed, number));
    exchange.copy_from_slice(&draw("bench exchange", seed, number));
    Identity::from_bytes(&bytes)
}

/// Makes a key for `holders`, `threshold` of whom open. Primes are searched for where `fresh`.
///
/// # Errors
/// The scheme's.
pub fn make(
    scheme: &dyn KeyMaking,
    (holders, threshold): (u32, u32),
    seed: u64,
    fresh: bool,
) -> anyhow::Result<MadeKey> {
    let identities: Vec<Identity> = (0..=u64::from(holders)).map(|n| identity(seed, n)).collect();
    let exchange: Vec<ExchangeKey> = identities.iter().map(Identity::exchange_key).collect();
    let (authority, others) = exchange.split_first().context("no authority")?;
    let context = draw("bench call", seed, 0);
    let setup = KeySetup { context, authority: *authority, holders: others, threshold };
    let (mut posts, mut is_known): (Vec<KeyPost>, bool) = (Vec::new(), false);
    let (mut all_ns, mut each_ms, mut bytes) = (0, [0.0; 2], [0; 2]);
    let mut secrets: Vec<KeySecret> = identities.iter().map(|_| Secret::new(Vec::new())).collect();
    for (step, role) in scheme.steps().iter().map(|step| step.by).enumerate() {
        let number = u16::try_from(step)?;
        let mut posted = Vec::new();
        for ((from, identity), secret) in (0..).zip(&identities).zip(&mut secrets) {
            if (role == ContributorRole::Authority) != (from == AUTHORITY) {
                continue;
            }
            let seed = draw("bench key", seed, u64::from(number) << 32 | u64::from(from));
            let seed = Secret::new(seed);
            let (ns, made) = process_ns(|| -> Result<_, SchemeError> {
                let known = if fresh { None } else { dealt_before(scheme, &setup, &seed)? };
                let was_known = known.is_some();
                let made = match known {
                    Some(known) => known,
                    None => scheme.post(&setup, step, (from, identity), secret, &posts, &seed)?,
                };
                Ok((was_known, made))
            });
            let (was_known, (post, kept)) = made?;
            is_known |= was_known;
            *secret = kept;
            all_ns += ns;
            if let Some(each) = each_ms.get_mut(from as usize) {
                *each += ns as f64 / 1e6;
            }
            if let Some(bytes) = bytes.get_mut(usize::from(from != 1)) {
                *bytes += post.len() as u64;
            }
            posted.push(KeyPost { step: number, from, bytes: post });
        }
        posts.append(&mut posted);
        posts.sort();
    }
    let (ns, public) = process_ns(|| scheme.public(&setup, &posts));
    let shares = (0..).zip(&identities).zip(&secrets);
    let shares = shares.map(|(me, secret)| scheme.share(&setup, me, secret, &posts));
    let shares = shares.collect::<Result<Vec<_>, _>>()?;
    let all_ns = all_ns + ns;
    Ok(MadeKey { public: public?, shares, threshold, is_known, all_ns, each_ms, bytes })
}

/// The dealer's part of a key whose primes are known.
#[cfg(feature = "paillier")]
fn dealt_before(
    scheme: &dyn KeyMaking,
    setup: &KeySetup<'_>,
    seed: &Secret<[u8; 32]>,
) -> Result<Option<(Vec<u8>, KeySecret)>, SchemeError> {
    use quorate_crypto::threshold::ThresholdScheme as _;
    use quorate_crypto::threshold::paillier::{PAILLIER, testkit};
    if scheme.scheme().id != PAILLIER.info().id {
        return Ok(None);
    }
    testkit::dealer_from_primes(PAILLIER, setup, testkit::INSECURE_TEST_PRIMES, seed).map(Some)
}

#[cfg(not(feature = "paillier"))]
const fn dealt_before(
    _: &dyn KeyMaking,
    _: &KeySetup<'_>,
    _: &Secret<[u8; 32]>,
) -> Result<Option<(Vec<u8>, KeySecret)>, SchemeError> {
    Ok(None)
}
