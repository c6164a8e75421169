//! Implements the aggregator's side of sealed trees: its shares of a round, its runs, and the result.

use quorate_crypto::kem::{CIPHERTEXT_BYTES, KemSecret};
use quorate_crypto::keys::{ExchangeKey, Identity};
use quorate_crypto::merkle::Hash;
use quorate_crypto::search::{
    Evaluator, EvaluatorRole, NodeHints, NoiseLots, RunSecret, SearchRule, SearchShape, SecretUse,
};
use quorate_crypto::sum::Label;
use rand_core::CryptoRng;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use zeroize::Zeroizing;

use super::messages::{Begin, OpenRun, SearchRequest, ServerPair, malformed};
use super::round::{HEAD, SealedRound, read_words, write_words};
use crate::checks::{Check, holds};
use crate::job::Manifest;
use crate::model::ModelState;
use crate::rejection::{Code, Rejection};
use crate::round::encapsulation::EncapsulationKey;
use crate::wire::{Signed, Verified};
use crate::workload::BoostStep;

/// The sum of a round's uploads less all keys. The sums of the nodes still carry the searcher's pads.
pub struct MaskedSum {
    round: SealedRound,
    words: Zeroizing<Vec<u64>>,
    hints: Vec<NodeHints>,
    dropped_bits: u8,
    /// Whether the parties have filled the open words.
    has_counts: bool,
    /// The exchange keys of the searcher and the dealer.
    peers: [ExchangeKey; 2],
}

impl MaskedSum {
    /// Begins the sum of a round whose uploads have `submitted` bytes. `state` is the model before the round.
    ///
    /// # Errors
    /// [`Code::CheckSlot`] if the uploads leave out a node of the model.
    pub fn new(
        manifest: &Manifest,
        (round, submitted): (u32, u64),
        state: &ModelState,
    ) -> Result<Self, Rejection> {
        let mut layout = SealedRound::of(manifest, round, submitted)?;
        let parts = manifest
            .workload
            .find_sealed(round)
            .zip(state.boost())
            .zip(manifest.search_authorities());
        let (((spec, whole), boost), peers) = parts.ok_or_else(|| malformed("the model"))?;
        let dropped_bits = boost.count_dropped_bits(spec);
        let hints = match &mut layout.shape.rule {
            SearchRule::Private(_) => vec![NodeHints::default(); layout.shape.nodes],
            SearchRule::Gain(rule) => {
                *rule = spec.split_rule(dropped_bits);
                boost.list_hints(spec)
            }
        };
        if hints.len() > layout.shape.nodes {
            return Err(Rejection::new(
                Code::CheckSlot,
                "the uploads leave out nodes that can hold rows",
            ));
        }
        Ok(Self {
            words: Zeroizing::new(vec![0; layout.sealed.end + layout.open]),
            round: layout,
            hints,
            dropped_bits,
            has_counts: matches!(spec.step(whole).0, BoostStep::Sketch | BoostStep::Cells)
                || boost.counts_table(spec)
                || spec.is_private(),
            peers: peers.each_ref().map(|peer| peer.exchange),
        })
    }

    /// Adds a party's upload.
    pub fn add_upload(&mut self, upload: &[u8]) {
        self.words
            .iter_mut()
            .zip(read_words(upload))
            .for_each(|(sum, word)| *sum = sum.wrapping_add(word));
    }

    /// Subtracts an authority's key. A short key is the searcher's.
    pub fn subtract_key(&mut self, key: &[u8]) {
        let lacking = self.words.len().saturating_sub(key.len() / 8);
        let pads = read_words(key)
            .take(HEAD)
            .chain(core::iter::repeat_n(0, lacking))
            .chain(read_words(key).skip(HEAD));
        self.words.iter_mut().zip(pads).for_each(|(sum, pad)| *sum = sum.wrapping_sub(pad));
    }

    /// Returns the aggregator's shares of the nodes' sums.
    #[must_use]
    pub fn shares(&self) -> &[u64] {
        self.words.get(self.round.sealed.clone()).unwrap_or_default()
    }

    /// Checks the sum once all uploads and keys are in it, and returns whether the round needs a search.
    ///
    /// # Errors
    /// [`Code::CheckSlot`] after a wrong pad, key or label.
    pub fn check(&self) -> Result<bool, Rejection> {
        if !holds(Check::CheckSlot, self.words.iter().take(HEAD - 1).all(|slot| *slot == 0)) {
            return Err(Rejection::new(
                Code::CheckSlot,
                "a check slot of the opened sum is not zero",
            ));
        }
        Ok(!self.hints.is_empty())
    }

    /// Returns the round's result, given the word of each node.
    #[must_use]
    pub fn result(&self, decisions: &[u64]) -> Vec<u8> {
        let rows = self.words.get(HEAD - 1).filter(|_| self.round.opens_rows).copied().unwrap_or(0);
        let mut words = [[0; HEAD - 1].as_slice(), &[rows]].concat();
        words.extend(decisions.iter().take(self.hints.len()));
        words.resize(HEAD + self.round.decisions, 0);
        words.extend(
            self.words
                .iter()
                .skip(self.round.sealed.end)
                .map(|word| if self.has_counts { *word } else { 0 }),
        );
        write_words(&words)
    }
}

/// A run that waits for the searcher's nonce.
///
/// # Security
/// It takes one nonce only. With a second one, a searcher could get two answers under the same masks.
pub struct AggregatorStart {
    sum: Arc<MaskedSum>,
    lots: NoiseLots,
    keys: Identity,
    /// What the aggregator has encapsulated to the searcher and the dealer.
    secrets: [KemSecret; 2],
    begin: Signed<Begin>,
}

impl AggregatorStart {
    /// Draws the keys of a new run, and returns the request for the searcher.
    ///
    /// # Errors
    /// [`Code::BadKey`] if the key of the searcher or the dealer is invalid.
    pub fn new(
        sum: Arc<MaskedSum>,
        label: Label,
        (identity, [searcher, dealer]): (&Identity, &[Verified<EncapsulationKey>; 2]),
        rng: &mut dyn CryptoRng,
    ) -> Result<(Self, SearchRequest), Rejection> {
        let (keys, SearchShape { nodes, candidates, .. }) =
            (Identity::generate(rng), sum.round.shape);
        let (first, second) = (searcher.encapsulate(rng)?, dealer.encapsulate(rng)?);
        let (secrets, ciphertexts) = ([first.0, second.0], [first.1, second.1]);
        let (exchange, dealer) = (keys.exchange_key(), dealer.signed().clone());
        let dropped_bits = sum.dropped_bits;
        let begin = Begin { label, nodes, candidates, dropped_bits, exchange, ciphertexts, dealer };
        let begin = Signed::sign(begin, identity).signed().clone();
        let lots = sum.round.derive_lots(identity, label);
        Ok((Self { sum, lots, keys, secrets, begin: begin.clone() }, SearchRequest::Begin(begin)))
    }

    /// Takes the searcher's answer, and returns the run with its first request, which is for the dealer.
    ///
    /// # Errors
    /// [`Code::Malformed`] unless the answer is a nonce.
    pub fn take_nonce(self, answer: &[u8]) -> Result<RunProgress, Rejection> {
        let nonce = Some(answer.to_vec()).filter(|nonce| nonce.len() == CIPHERTEXT_BYTES);
        let (nonce, [first, second]) =
            (nonce.ok_or_else(|| malformed("the nonce"))?, &self.secrets);
        let (run, [searcher, dealer]) = (self.begin.peek()?.run(&nonce), &self.sum.peers);
        let channel =
            ServerPair::AggregatorAndSearcher.agree((&self.keys, searcher), first, &run)?;
        let seed = ServerPair::AggregatorAndDealer.agree((&self.keys, dealer), second, &run)?;
        let (sum, begin, halves) =
            (self.sum, self.begin, AggregatorHalves { run, words: Vec::new() });
        Ok(AggregatorRun {
            sum,
            lots: self.lots,
            begin,
            nonce,
            channel,
            seed,
            part: 0,
            step: 0,
            evaluator: None,
            halves,
        }
        .next_part())
    }
}

/// A run at the aggregator. It lives in memory only, and ends with its first error.
pub struct AggregatorRun {
    sum: Arc<MaskedSum>,
    lots: NoiseLots,
    begin: Signed<Begin>,
    nonce: Vec<u8>,
    channel: RunSecret,
    seed: RunSecret,
    part: u32,
    step: u32,
    evaluator: Option<Evaluator>,
    halves: AggregatorHalves,
}

/// What a run needs next.
pub enum RunProgress {
    /// The answer to a request. [`SearchRequest::Deal`] is for the dealer, and every other one for the searcher.
    Ask(Box<AggregatorRun>, SearchRequest),
    /// The opening, for which the aggregator must first store its halves.
    Done(AggregatorHalves),
}

impl AggregatorRun {
    fn next_part(self) -> RunProgress {
        if self.sum.round.shape.part(self.part).is_none() {
            return RunProgress::Done(self.halves);
        }
        let request = SearchRequest::Deal {
            begin: self.begin.clone(),
            nonce: self.nonce.clone(),
            part: self.part,
        };
        RunProgress::Ask(Box::new(self), request)
    }

    /// Takes the answer to the last request.
    ///
    /// # Errors
    /// [`Code::Malformed`] unless the dealer or the searcher has sent it for this request.
    pub fn take_answer(mut self, answer: &[u8]) -> Result<RunProgress, Rejection> {
        let (mut evaluator, message) = match self.evaluator.take() {
            Some(evaluator) => {
                let message = self
                    .channel
                    .open(SecretUse::Answer, self.step, answer)
                    .filter(|own| !own.is_empty());
                self.step += 1;
                (evaluator, message.ok_or_else(|| malformed("the searcher's answer"))?)
            }
            None => {
                let dealing = self
                    .seed
                    .open(SecretUse::Dealing, self.part, answer)
                    .ok_or_else(|| malformed("the dealing"))?;
                let (role, part) =
                    ((EvaluatorRole::Aggregator, &self.seed), (&self.sum.round.shape, self.part));
                let inputs = (self.sum.shares(), &self.lots, &*self.sum.hints);
                let begun = Evaluator::new(role, part, inputs, dealing);
                (begun.map_err(|_| malformed("the dealing"))?, Vec::new())
            }
        };
        let message = evaluator.answer(&message).map_err(|_| malformed("the searcher's answer"))?;
        if let Some(words) = evaluator.finish() {
            self.halves.words.extend(words);
            self.part += 1;
            return Ok(self.next_part());
        }
        self.evaluator = Some(evaluator);
        let sealed = self.channel.seal(SecretUse::Request, self.step, message);
        let request = SearchRequest::Step { run: self.halves.run, number: self.step, sealed };
        Ok(RunProgress::Ask(Box::new(self), request))
    }
}

/// The aggregator's halves of the outputs of a complete run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AggregatorHalves {
    pub run: Hash,
    words: Vec<u64>,
}

impl AggregatorHalves {
    /// Returns the request for the searcher's halves.
    #[must_use]
    pub fn request(&self, identity: &Identity) -> SearchRequest {
        SearchRequest::Open(Signed::sign(OpenRun { run: self.run }, identity).signed().clone())
    }

    /// Returns the word of each node.
    ///
    /// # Errors
    /// [`Code::Malformed`] for an answer of another length.
    pub fn combine(&self, answer: &[u8]) -> Result<Vec<u64>, Rejection> {
        if answer.len() != 8 * self.words.len() {
            return Err(malformed("the opening"));
        }
        Ok(self.words.iter().zip(read_words(answer)).map(|(own, other)| own ^ other).collect())
    }
}
