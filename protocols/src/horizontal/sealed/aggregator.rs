//! Implements the aggregator's side of sealed trees: its shares of a round, its runs, and the result.

use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::Hash;
use quorate_crypto::search::checked::Server;
use zeroize::Zeroizing;

use super::checked::{Deviation, PendingResult, Sent};
use super::messages::{OpenRun, malformed};
use super::request::SearchRequest;
use super::round::{HEAD, SealedRound, SearchPlan, TAG_WORDS, read_words};
use crate::checks::{Check, holds};
use crate::job::{AuthorityKey, Manifest};
use crate::model::ModelState;
use crate::rejection::{Code, Rejection};
use crate::wire::{Signed, decode_own, encode};

/// The sum of a round's uploads less all keys. The sums of the nodes still carry the searcher's pads.
pub struct MaskedSum {
    pub(super) layout: SealedRound,
    pub(super) plan: SearchPlan,
    pub(super) words: Zeroizing<Vec<u64>>,
    /// The searcher and the dealer.
    pub(super) peers: [AuthorityKey; 2],
    pub(super) deviation: Deviation,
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
        let layout = SealedRound::of(manifest, round, submitted)?;
        let plan = layout.plan(manifest, state)?;
        if plan.hints.len() > layout.shape.nodes {
            return Err(Rejection::new(
                Code::CheckSlot,
                "the uploads leave out nodes that can hold rows",
            ));
        }
        let words = layout.sealed.end + layout.open + TAG_WORDS;
        Ok(Self {
            words: Zeroizing::new(vec![0; words]),
            layout,
            plan,
            peers: manifest.search_authorities().ok_or_else(|| malformed("the job"))?.clone(),
            deviation: Deviation::of(Server::Aggregator, manifest),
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
        self.words.get(self.layout.sealed.clone()).unwrap_or_default()
    }

    /// Checks the sum once all uploads and keys are in it.
    ///
    /// # Errors
    /// [`Code::CheckSlot`] after a wrong pad, key or label.
    pub fn check(&self) -> Result<(), Rejection> {
        if !holds(Check::CheckSlot, self.words.iter().take(HEAD - 1).all(|slot| *slot == 0)) {
            return Err(Rejection::new(
                Code::CheckSlot,
                "a check slot of the opened sum is not zero",
            ));
        }
        Ok(())
    }

    /// Returns the request for the searcher's halves of a run.
    #[must_use]
    pub fn ask_opening(&self, halves: &AggregatorHalves, identity: &Identity) -> SearchRequest {
        let request = self.deviation.pass(Sent::Open, OpenRun { run: halves.run });
        SearchRequest::Open(Signed::sign(request, identity).signed().clone())
    }

    /// Returns the round's result, given the searcher's answer to that request.
    ///
    /// # Errors
    /// [`Code::CheckFailed`] for a false opening.
    pub fn finish(&self, halves: &AggregatorHalves, answer: &[u8]) -> Result<Vec<u8>, Rejection> {
        let mut result = halves.pending.finish(&self.layout, answer)?;
        self.deviation.alter(Sent::Result, &mut result);
        Ok(result)
    }
}

/// A run at the aggregator that has sent a request.
pub trait SearchRun: Send {
    /// Takes the answer.
    ///
    /// # Errors
    /// [`Code::Malformed`] unless the dealer or the searcher has sent it for this request, and [`Code::CheckFailed`].
    fn take_answer(self: Box<Self>, answer: &[u8]) -> Result<RunProgress, Rejection>;

    /// Returns whether an answer of this length only needs gates evaluated, which is quick.
    fn is_midway(&self, _len: usize) -> bool {
        false
    }
}

/// What a run needs next.
#[expect(clippy::large_enum_variant, reason = "one value for each request")]
pub enum RunProgress {
    /// The answer to a request.
    Ask(Box<dyn SearchRun>, SearchRequest),
    /// The opening, for which the aggregator must first store its halves.
    Done(AggregatorHalves),
}

/// The aggregator's halves of the outputs of a complete run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AggregatorHalves {
    pub run: Hash,
    pending: Box<PendingResult>,
}

impl AggregatorHalves {
    pub(super) fn of_checked(run: Hash, pending: PendingResult) -> Self {
        Self { run, pending: Box::new(pending) }
    }

    /// Returns the bytes to store. The empty list is where edition 5 had its words.
    #[must_use]
    pub fn to_record(&self) -> Vec<u8> {
        encode(&(self.run, Vec::<u64>::new(), &self.pending))
    }

    /// Reads a stored record.
    ///
    /// # Errors
    /// [`Code::Malformed`].
    pub fn from_record(record: &[u8]) -> Result<Self, Rejection> {
        let (run, _, pending): (_, Vec<u64>, _) = decode_own(record)?;
        Ok(Self { run, pending })
    }

    /// Returns the word of each node of a checked run, if `seed` is the one that the searcher withholds.
    #[cfg(feature = "testkit")]
    #[must_use]
    pub fn try_seed(&self, seed: [u8; 32]) -> Option<Vec<u64>> {
        Some(self.pending.unmask(seed)?.0)
    }
}
