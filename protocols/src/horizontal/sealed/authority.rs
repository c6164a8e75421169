//! Implements the authorities' side of sealed trees: their keys, and the checks of a new run.

use core::ops::Range;

use quorate_crypto::fe::KEY;
use quorate_crypto::kem::KemSecret;
use quorate_crypto::keys::{ExchangeKey, Identity};
use quorate_crypto::merkle::Hash;
use quorate_crypto::search::RunSecret;
use quorate_crypto::search::checked::Server;
use quorate_crypto::secret::Secret;
use quorate_crypto::sum::{KeyedNonce, Label, SchemeError, StepInput, SumContext};
use rand_chacha::ChaCha20Rng;
use rand_core::{CryptoRng, SeedableRng as _};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::checked::{Deviation, Sent};
use super::messages::{ServerPair, malformed};
use super::round::{HEAD, SealedRound, TAG_WORDS, read_words, write_words};
use crate::checks::{Check, holds, is_disabled};
use crate::job::{AuthorityKey, Manifest};
use crate::rejection::{Code, Rejection};
use crate::round::authority::{AuthorityJob, ComputeKey};
use crate::round::encapsulation::EncapsulationKey;
use crate::wire::{Name, Signed};

/// Returns the sum of an authority's pads of some words, over the members of a released set.
pub(super) fn sum_pads(
    (manifest, set): (&Manifest, &ComputeKey),
    me: (&Name, &Identity),
    words: Range<usize>,
) -> Result<Zeroizing<Vec<u64>>, Rejection> {
    let shared = set.shared_keys(manifest, me)?;
    let keys: Vec<_> =
        shared.iter().map(|(key, nonce)| KeyedNonce { key, nonce: *nonce }).collect();
    let context = SumContext {
        label: set.label,
        shape: set.shape(manifest)?,
        suite: manifest.suite,
        public: Default::default(),
    };
    let failed = |error: SchemeError| Rejection::new(Code::BadManifest, error.to_string());
    let mut writer = manifest
        .sum_scheme()?
        .contributor(KEY, &context, &StepInput { keys: &keys, ..StepInput::default() })
        .map_err(failed)?;
    let mut pads = Secret::new(vec![0; 8 * words.len()]);
    writer.write(words.start as u64..words.end as u64, &[], pads.expose_mut()).map_err(failed)?;
    Ok(Zeroizing::new(read_words(pads.expose()).collect()))
}

/// Returns an authority's functional key for a released set of sealed trees.
///
/// The searcher releases only the check slots.
///
/// # Errors
/// [`Code::KeysRetired`] if the authority has other keys than the manifest.
pub fn make_key(
    manifest: &Manifest,
    set: &ComputeKey,
    me: (&Name, &Identity),
) -> Result<Vec<u8>, Rejection> {
    // The uploads of edition 5 have another layout, and their open words no noise.
    if !manifest.is_checked() {
        manifest.check_runnable()?;
    }
    let round = SealedRound::of(manifest, set.round, set.submitted_bytes())?;
    let keeps_pads = manifest.keeps_pads(me.0);
    let words = if keeps_pads { HEAD - 1 } else { round.sealed.end + round.open + TAG_WORDS };
    let mut key = write_words(&sum_pads((manifest, set), me, 0..words)?);
    let server = if keeps_pads { Server::Searcher } else { Server::Dealer };
    Deviation::of(server, manifest).alter(Sent::Key, &mut key);
    Ok(key)
}

/// Returns the searcher and the dealer, if `identity` is the one at `place`, and if the job's trees are checked.
pub(super) fn check_place<'a>(
    manifest: &'a Manifest,
    (place, identity): (usize, &Identity),
) -> Result<&'a [AuthorityKey; 2], Rejection> {
    let is_own = |both: &&[AuthorityKey; 2]| {
        both.get(place).is_some_and(|own| own.exchange == identity.exchange_key())
    };
    let both = manifest.search_authorities().filter(is_own).filter(|_| manifest.is_checked());
    both.ok_or_else(|| {
        Rejection::new(
            Code::WrongState,
            "this authority has another role in the search of this job",
        )
    })
}

pub(super) fn find_release(job: &AuthorityJob, label: Label) -> Result<ComputeKey, Rejection> {
    let set = job.newest_release().filter(|set| set.label == label);
    set.ok_or_else(|| {
        Rejection::new(Code::NotFrozen, "the newest released round has another label")
    })
}

pub(super) fn decapsulate(identity: &Identity, ciphertext: &[u8]) -> Result<KemSecret, Rejection> {
    identity.decapsulate(ciphertext).ok_or_else(|| malformed("an encapsulation"))
}

/// The newest run of a job that the searcher has opened. The searcher stores it before the halves leave.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenedSearch {
    pub round: u32,
    pub run: Hash,
    /// The answer: the searcher's half of each node's word, or the opening of checked trees.
    pub halves: Vec<u8>,
}

/// Rejects a run in a round that has opened one (R5).
pub(super) fn check_unopened(opened: Option<&OpenedSearch>, round: u32) -> Result<(), Rejection> {
    if holds(Check::OneSearch, opened.is_none_or(|opened| opened.round < round)) {
        return Ok(());
    }
    Err(Rejection::new(Code::Released, "another run of this round's search was opened"))
}

/// Draws the searcher's nonce (R3), given the aggregator's key, its ciphertext and the dealer's key. Returns the run, the nonce,
/// and the secrets with the aggregator and with the dealer.
pub(super) fn agree_as_searcher(
    (manifest, identity): (&Manifest, &Identity),
    (exchange, ciphertext, key): (&ExchangeKey, &[u8], &Signed<EncapsulationKey>),
    name_run: impl FnOnce(&[u8]) -> Hash,
    rng: &mut dyn CryptoRng,
) -> Result<(Hash, Vec<u8>, [RunSecret; 2]), Rejection> {
    let mut drawn = Secret::new([0; 32]);
    if !is_disabled(Check::FreshRun) {
        rng.fill_bytes(drawn.expose_mut());
    }
    let [_, dealer] = manifest.search_authorities().ok_or_else(|| malformed("the request"))?;
    let (secret, nonce) =
        key.verify(&dealer.verify)?.encapsulate(&mut ChaCha20Rng::from_seed(*drawn.expose()))?;
    let run = name_run(&nonce);
    let secrets = [
        ServerPair::AggregatorAndSearcher.agree(
            (identity, exchange),
            &decapsulate(identity, ciphertext)?,
            &run,
        )?,
        ServerPair::SearcherAndDealer.agree((identity, &dealer.exchange), &secret, &run)?,
    ];
    Ok((run, nonce, secrets))
}
