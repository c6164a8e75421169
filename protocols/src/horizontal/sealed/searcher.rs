//! Implements the order of the searcher's steps.

use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::Hash;
use quorate_crypto::search::{RunSecret, SecretUse};
use rand_core::CryptoRng;

use super::authority::{OpenedSearch, check_unopened};
use super::checked::{CheckedBegin, CheckedSearcher};
use super::messages::{OpenRun, malformed};
use crate::checks::{Check, holds};
use crate::job::Manifest;
use crate::rejection::{Code, Rejection};
use crate::round::authority::AuthorityJob;
use crate::wire::Signed;

/// A run at the searcher. It lives in memory only, so that no restart can use its masks again.
pub struct SearcherRun {
    searcher: Box<CheckedSearcher>,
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
        state: (&AuthorityJob, Option<&OpenedSearch>),
        identity: &Identity,
        begin: &Signed<CheckedBegin>,
        rng: &mut dyn CryptoRng,
    ) -> Result<(Self, Vec<u8>), Rejection> {
        let (searcher, nonce) = CheckedSearcher::begin(state, identity, begin, rng)?;
        Ok((Self { searcher: Box::new(searcher), last: None }, nonce))
    }

    /// Returns the round, the run, and the secret that encrypts its steps.
    fn describe(&self) -> (u32, Hash, &RunSecret) {
        self.searcher.describe()
    }

    /// Returns the name of the run.
    #[must_use]
    pub fn name(&self) -> Hash {
        self.describe().1
    }

    /// Returns whether a step of this length only evaluates gates, which is quick.
    #[must_use]
    pub fn is_midway(&self, len: usize) -> bool {
        self.searcher.is_midway(len)
    }

    /// Answers a step. A repetition of the last step gets the same answer (R2).
    ///
    /// # Errors
    /// [`Code::OutOfOrder`], [`Code::Malformed`] or [`Code::CheckFailed`], which end the run.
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
        let request = self.describe().2.open(SecretUse::Request, number, &sealed);
        let request = request.filter(|own| !own.is_empty()).ok_or_else(|| malformed("the step"))?;
        let answer = self.searcher.answer(&request)?;
        let answer = self.describe().2.seal(SecretUse::Answer, number, answer);
        self.last = Some((number, sealed, answer.clone()));
        Ok((self, answer))
    }

    /// Ends a run that is complete, and returns what the searcher must store before it answers.
    ///
    /// # Errors
    /// [`Code::OutOfOrder`] before the last step, and [`Code::Released`] if another run of the round was opened.
    pub fn open(
        self,
        opened: Option<&OpenedSearch>,
        identity: &Identity,
    ) -> Result<OpenedSearch, Rejection> {
        let (round, run, _) = self.describe();
        check_unopened(opened, round)?;
        let halves = self.searcher.open(identity)?;
        Ok(OpenedSearch { round, run, halves })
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
