//! Implements the authorities' side of sealed trees: keys with noise, the searcher's runs, and the dealer.

use core::ops::Range;

use quorate_crypto::dp::{DiscreteGaussian, Ratio};
use quorate_crypto::fe::KEY;
use quorate_crypto::kem::KemSecret;
use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::Hash;
use quorate_crypto::search::{
    self, Evaluator, EvaluatorRole, NoiseLots, RunSecret, SearchRule, SearchShape, SecretUse,
};
use quorate_crypto::secret::Secret;
use quorate_crypto::sum::{KeyedNonce, Label, SchemeError, StepInput, SumContext};
use rand_chacha::ChaCha20Rng;
use rand_core::{CryptoRng, SeedableRng as _};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::messages::{Begin, OpenRun, ServerPair, malformed};
use super::round::{HEAD, SealedRound, read_words, write_words};
use crate::checks::{Check, holds, is_disabled};
use crate::job::Manifest;
use crate::rejection::{Code, Culprit, Rejection};
use crate::round::authority::{AuthorityJob, ComputeKey};
use crate::wire::{Name, Signed};

/// Returns the sum of an authority's pads of some words, over the members of a released set.
fn sum_pads(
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

/// Returns a function that adds an authority's noise for one `purpose` to a word. The noise follows from the label, because a repeated
/// request must get the same bytes.
fn prepare_noise(
    (identity, label): (&Identity, Label),
    purpose: &'static str,
    variance: f64,
) -> Result<impl FnMut(&mut u64) + use<>, Rejection> {
    let noise = Ratio::above(variance, 0).and_then(DiscreteGaussian::new);
    let noise = noise.map_err(|error| Rejection::new(Code::BadManifest, error.to_string()))?;
    let mut rng = ChaCha20Rng::from_seed(*identity.derive_seed(purpose, &label.0).expose());
    Ok(move |word: &mut u64| *word = word.wrapping_add_signed(noise.sample(&mut rng)))
}

/// Returns a function that adds an authority's noise to each open word in turn.
pub(super) fn prepare_open_noise(
    round: &SealedRound,
    source: (&Identity, Label),
) -> Result<impl FnMut(&mut u64) + use<>, Rejection> {
    prepare_noise(source, "quorate/sealed-noise/1", round.variance as f64)
}

/// Adds an authority's noise to its `pad` of the first sealed word, if that is a change of the validation loss.
fn blur_loss(
    round: &SealedRound,
    source: (&Identity, Label),
    pad: Option<&mut u64>,
) -> Result<(), Rejection> {
    if let Some((variance, pad)) = round.loss_variance.zip(pad) {
        prepare_noise(source, "quorate/sealed-loss-noise/1", variance)?(pad);
    }
    Ok(())
}

/// Returns an authority's functional key for a released set of sealed trees.
///
/// The searcher leaves out the sums of the nodes. It and the dealer each add noise to the pads of the open words, so neither can
/// remove all of it.
///
/// # Errors
/// [`Code::KeysRetired`] if the authority has other keys than the manifest.
pub fn make_key(
    manifest: &Manifest,
    set: &ComputeKey,
    me: (&Name, &Identity),
) -> Result<Vec<u8>, Rejection> {
    let round = SealedRound::of(manifest, set.round, set.submitted_bytes())?;
    let (sealed, keeps_pads) = (round.sealed.clone(), manifest.keeps_pads(me.0));
    let mut head = sum_pads((manifest, set), me, 0..if keeps_pads { HEAD } else { sealed.end })?;
    let mut open = sum_pads((manifest, set), me, sealed.end..sealed.end + round.open)?;
    if manifest.search_authorities().is_some_and(|both| both.iter().any(|own| own.name == *me.0)) {
        let source = (me.1, set.label);
        blur_loss(&round, source, head.get_mut(HEAD))?;
        let mut add_noise = prepare_open_noise(&round, source)?;
        open.iter_mut().for_each(&mut add_noise);
        match head.get_mut(HEAD - 1) {
            Some(rows) if round.opens_rows => add_noise(rows),
            Some(rows) if keeps_pads => *rows = 0,
            _ => {}
        }
    }
    Ok([write_words(&head), write_words(&open)].concat())
}

/// Checks a request to begin a run, at the searcher (`place` 0) or the dealer (1). Returns the released set and the search's shape.
fn admit(
    job: &AuthorityJob,
    (place, identity): (usize, &Identity),
    begin: &Signed<Begin>,
) -> Result<(Begin, ComputeKey, SearchShape), Rejection> {
    let manifest = job.manifest();
    let own = manifest.search_authorities().and_then(|both| both.get(place));
    if own.is_none_or(|own| own.exchange != identity.exchange_key()) {
        return Err(Rejection::new(
            Code::WrongState,
            "this authority has another role in the search of this job",
        ));
    }
    let begin = Begin::clone(&*begin.verify(&manifest.aggregator)?);
    let set = job.newest_release().filter(|set| set.label == begin.label);
    let set = set.ok_or_else(|| {
        Rejection::new(Code::NotFrozen, "the newest released round has another label")
    })?;
    let shape = SealedRound::of(manifest, set.round, set.submitted_bytes())?.shape;
    // R6
    let claimed = SearchShape { nodes: begin.nodes, candidates: begin.candidates, ..shape };
    if !holds(Check::SealedShape, claimed == shape && shape.nodes > 0) {
        let why = format!("the round has {} nodes of {} candidates", shape.nodes, shape.candidates);
        return Err(Rejection::new(Code::WrongLength, why).blaming(Culprit::Aggregator));
    }
    if matches!(shape.rule, SearchRule::Private(_)) {
        return Ok((begin, set, claimed));
    }
    let trees = manifest.workload.find_sealed(set.round).map(|(trees, _)| trees);
    let trees = trees.filter(|trees| trees.allow_dropped_bits().contains(&begin.dropped_bits));
    let rule = trees.ok_or_else(|| malformed("the unit"))?.split_rule(begin.dropped_bits);
    Ok((begin, set, SearchShape { rule: SearchRule::Gain(rule), ..claimed }))
}

fn decapsulate(identity: &Identity, ciphertext: &[u8]) -> Result<KemSecret, Rejection> {
    identity.decapsulate(ciphertext).ok_or_else(|| malformed("an encapsulation"))
}

/// Returns the dealer's encrypted answer for one part of a run. The dealer stores nothing: the same request gets the same bytes.
///
/// # Errors
/// A rejection unless the aggregator has signed a request that fits the newest released round.
pub fn deal(
    job: &AuthorityJob,
    identity: &Identity,
    (begin, nonce): (&Signed<Begin>, &[u8]),
    part: u32,
) -> Result<Vec<u8>, Rejection> {
    let (begin, _, shape) = admit(job, (1, identity), begin)?;
    let [searcher, _] =
        job.manifest().search_authorities().ok_or_else(|| malformed("the request"))?;
    let run = begin.run(nonce);
    let secret = decapsulate(identity, &begin.ciphertexts[1])?;
    let aggregator =
        ServerPair::AggregatorAndDealer.agree((identity, &begin.exchange), &secret, &run)?;
    let secret = decapsulate(identity, nonce)?;
    let searcher =
        ServerPair::SearcherAndDealer.agree((identity, &searcher.exchange), &secret, &run)?;
    let dealing = search::deal(&shape, part, [&aggregator, &searcher])
        .ok_or_else(|| malformed("the part"))?;
    Ok(aggregator.seal(SecretUse::Dealing, part, dealing))
}

/// The newest run of a job that the searcher has opened. The searcher stores it before the halves leave.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenedSearch {
    pub round: u32,
    pub run: Hash,
    /// The searcher's half of each node's word, which is the answer.
    pub halves: Vec<u8>,
}

/// Rejects a run in a round that has opened one (R5).
fn check_unopened(opened: Option<&OpenedSearch>, round: u32) -> Result<(), Rejection> {
    if holds(Check::OneSearch, opened.is_none_or(|opened| opened.round < round)) {
        return Ok(());
    }
    Err(Rejection::new(Code::Released, "another run of this round's search was opened"))
}

/// A run at the searcher. It lives in memory only, so that no restart can use its masks again.
pub struct SearcherRun {
    round: u32,
    run: Hash,
    shape: SearchShape,
    seed: RunSecret,
    channel: RunSecret,
    shares: Zeroizing<Vec<u64>>,
    lots: NoiseLots,
    part: u32,
    evaluator: Option<Evaluator>,
    halves: Vec<u64>,
    /// The number of the last step, its request and its answer.
    last: Option<(u32, Vec<u8>, Vec<u8>)>,
}

impl SearcherRun {
    /// Begins a run, which replaces any earlier run of the job. Returns it with its nonce.
    ///
    /// # Errors
    /// A rejection unless the aggregator has signed a request that fits the newest released round, and [`Code::Released`] if a run
    /// of that round was opened.
    pub fn begin(
        (job, opened): (&AuthorityJob, Option<&OpenedSearch>),
        identity: &Identity,
        begin: &Signed<Begin>,
        rng: &mut dyn CryptoRng,
    ) -> Result<(Self, Vec<u8>), Rejection> {
        let (begin, set, shape) = admit(job, (0, identity), begin)?;
        check_unopened(opened, set.round)?;
        let (manifest, mut drawn) = (job.manifest(), Secret::new([0; 32]));
        // R3
        if !is_disabled(Check::FreshRun) {
            rng.fill_bytes(drawn.expose_mut());
        }
        let [searcher, dealer] =
            manifest.search_authorities().ok_or_else(|| malformed("the request"))?;
        let key = begin.dealer.verify(&dealer.verify)?;
        let (secret, nonce) = key.encapsulate(&mut ChaCha20Rng::from_seed(*drawn.expose()))?;
        let (run, round) =
            (begin.run(&nonce), SealedRound::of(manifest, set.round, set.submitted_bytes())?);
        // The aggregator holds the sums plus these pads.
        let mut shares =
            sum_pads((manifest, &set), (&searcher.name, identity), round.sealed.clone())?;
        blur_loss(&round, (identity, set.label), shares.first_mut())?;
        shares.iter_mut().for_each(|pad| *pad = pad.wrapping_neg());
        let seed =
            ServerPair::SearcherAndDealer.agree((identity, &dealer.exchange), &secret, &run)?;
        let secret = decapsulate(identity, &begin.ciphertexts[0])?;
        let channel =
            ServerPair::AggregatorAndSearcher.agree((identity, &begin.exchange), &secret, &run)?;
        let lots = round.derive_lots(identity, set.label);
        let (round, halves) = (set.round, Vec::new());
        Ok((
            Self {
                round,
                run,
                shape,
                seed,
                channel,
                shares,
                lots,
                part: 0,
                evaluator: None,
                halves,
                last: None,
            },
            nonce,
        ))
    }

    /// Returns the name of the run.
    #[must_use]
    pub const fn name(&self) -> Hash {
        self.run
    }

    /// Answers a step. A repetition of the last step gets the same answer (R2).
    ///
    /// # Errors
    /// [`Code::OutOfOrder`] or [`Code::Malformed`], which end the run.
    pub fn step(mut self, number: u32, sealed: Vec<u8>) -> Result<(Self, Vec<u8>), Rejection> {
        let expected = match &self.last {
            Some((last, request, answer)) if (*last, request) == (number, &sealed) => {
                let answer = answer.clone();
                return Ok((self, answer));
            }
            Some((last, ..)) => last + 1,
            None => 0,
        };
        if !holds(Check::StepOnce, number == expected) {
            let why = format!(
                "step {number} of the search is out of order or has changed; step {expected} is next"
            );
            return Err(Rejection::new(Code::OutOfOrder, why));
        }
        let request = self
            .channel
            .open(SecretUse::Request, number, &sealed)
            .filter(|request| !request.is_empty());
        let request = request.ok_or_else(|| malformed("the step"))?;
        let role = (EvaluatorRole::Searcher, &self.seed);
        let begun = || {
            Evaluator::new(
                role,
                (&self.shape, self.part),
                (&self.shares, &self.lots, &[]),
                Vec::new(),
            )
        };
        let mut evaluator =
            self.evaluator.take().map_or_else(begun, Ok).map_err(|_| malformed("the step"))?;
        let answer = evaluator.answer(&request).map_err(|_| malformed("the step"))?;
        match evaluator.finish() {
            Some(halves) => {
                self.halves.extend(halves);
                self.part += 1;
            }
            None => self.evaluator = Some(evaluator),
        }
        let answer = self.channel.seal(SecretUse::Answer, number, answer);
        self.last = Some((number, sealed, answer.clone()));
        Ok((self, answer))
    }

    /// Ends a run that is complete, and returns what the searcher must store before it answers.
    ///
    /// # Errors
    /// [`Code::OutOfOrder`] before the last step, and [`Code::Released`] if another run of the round was opened.
    pub fn open(self, opened: Option<&OpenedSearch>) -> Result<OpenedSearch, Rejection> {
        check_unopened(opened, self.round)?;
        if self.halves.len() != self.shape.nodes {
            return Err(Rejection::new(Code::OutOfOrder, "the search has steps left"));
        }
        Ok(OpenedSearch { round: self.round, run: self.run, halves: write_words(&self.halves) })
    }
}

impl OpenRun {
    /// Returns the run that the aggregator of a job asks to open.
    ///
    /// # Errors
    /// [`Code::BadSignature`].
    pub fn check(signed: &Signed<Self>, manifest: &Manifest) -> Result<Hash, Rejection> {
        Ok(signed.verify(&manifest.aggregator)?.run)
    }
}
