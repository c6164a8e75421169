//! What a party does for one batch outside its machine, whoever drives it: the pure steps of
//! [`PartyWork`](super::party::VerticalPartyWork), with the party's data at hand.

use quorate_crypto::sum::Nonce;
use zeroize::Zeroizing;

use super::linear::{PartyFeatures, PartyWeights, Targets};
use super::messages::{
    BatchFreeze, BatchPurpose, EpochOpen, Gradient, ProductAsk, ProductKey, ScoreKey,
};
use super::work::{Participant, PartyBatch};
use crate::rejection::Rejection;
use crate::wire::Signed;

/// A party at one batch.
#[derive(Clone, Copy)]
pub struct Executor<'a> {
    /// Its keys, and the job.
    pub own: Participant<'a>,
    /// The epoch.
    pub epoch: &'a EpochOpen,
    /// The batch.
    pub batch: PartyBatch<'a>,
    /// Its columns.
    pub features: &'a PartyFeatures,
    /// What its rows are to be predicted as, at the label holder.
    pub targets: Option<&'a Targets>,
    /// Its weights before the batch.
    pub weights: &'a PartyWeights,
}

/// What the label holder reads in a frozen batch.
pub struct BatchOpening {
    /// Summed scores.
    pub scores: Zeroizing<Vec<i64>>,
    /// Their residuals with the label noise; none of rows that are only scored.
    pub residuals: Zeroizing<Vec<i64>>,
}

impl Executor<'_> {
    /// A passive party's ciphertext.
    ///
    /// # Errors
    /// As [`Participant::encrypt`].
    pub fn encrypt(&self, nonce: Nonce) -> Result<Vec<u8>, Rejection> {
        let data = (self.features, self.weights);
        self.own.encrypt(&self.epoch.roster, &self.batch, nonce, data)
    }

    /// A passive party's weights after the batch.
    ///
    /// # Errors
    /// As [`Participant::apply`].
    pub fn apply(
        &self,
        nonce: Nonce,
        gradient: &Signed<Gradient>,
    ) -> Result<PartyWeights, Rejection> {
        let mut weights = self.weights.clone();
        let data = (self.features, &mut weights);
        self.own.apply(&self.epoch.roster, &self.batch, nonce, data, gradient)?;
        Ok(weights)
    }

    /// Opens the scores of a frozen batch, and their residuals if it trains. `uploads` are uncovered.
    ///
    /// # Errors
    /// As [`Participant::open`] and [`Participant::residuals`].
    pub fn open(
        &self,
        uploads: &[&[u8]],
        keys: &[Signed<ScoreKey>],
    ) -> Result<BatchOpening, Rejection> {
        let scores = self.own.open(&self.batch, (self.features, self.weights), uploads, keys)?;
        let residuals = match (self.targets, self.batch.fields.purpose) {
            (Some(targets), BatchPurpose::Train) => {
                self.own.residuals(&self.batch, targets, &scores)?
            }
            _ => Zeroizing::default(),
        };
        Ok(BatchOpening { scores, residuals })
    }

    /// Requests for the products of a batch that trains.
    ///
    /// # Errors
    /// As [`Participant::product_asks`].
    pub fn product_asks(&self, residuals: &[i64]) -> Result<Vec<ProductAsk>, Rejection> {
        self.own.product_asks(&self.epoch.roster, &self.batch, residuals)
    }

    /// The passive parties' gradients, and the label holder's weights after the batch. `uploads` are
    /// uncovered and hold the features, too.
    ///
    /// # Errors
    /// As [`Participant::gradients`].
    pub fn combine(
        &self,
        freeze: &BatchFreeze,
        uploads: &[&[u8]],
        residuals: &[i64],
        keys: &[Signed<ProductKey>],
    ) -> Result<(Vec<Gradient>, PartyWeights), Rejection> {
        let open = freeze.open.peek()?;
        let gradients =
            self.own.gradients(self.epoch, (&open, freeze), uploads, residuals, keys)?;
        let mut weights = self.weights.clone();
        self.own.step_holder(&self.batch, (self.features, &mut weights), residuals)?;
        Ok((gradients, weights))
    }
}
