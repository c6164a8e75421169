//! Proves a party's bound before its upload, as [`quorate_protocols::round::bound`] describes.

use std::sync::Arc;

use quorate_crypto::merkle::Hash;
use quorate_protocols::round::STEP_SUBMIT;
use quorate_protocols::round::bound::{BoundAnswer, BoundProver, BoundRequest};
use quorate_protocols::round::messages::SubmitHeader;
use quorate_protocols::wire::{Signed, decode, encode};
use serde::de::DeserializeOwned;

use super::PartyError;
use super::calls::CallReply;
use super::run::{AGGREGATOR, JobRun};
use crate::blob::BlobReader;
use crate::sketching::sketch_ciphertext;
use crate::transport::CallError;
use crate::vectors::EngineError;

impl JobRun<'_> {
    /// Proves the bound of a submission, if its round has one. Returns `None` if the upload may follow, and otherwise whether
    /// to try again at once.
    pub(super) async fn prove_bound(
        &mut self,
        round: u32,
        header: &Signed<SubmitHeader>,
        submission: &BlobReader,
    ) -> Result<Option<bool>, PartyError> {
        if self.manifest.bound_shape(round)?.is_none() {
            return Ok(None);
        }
        let coin: Hash = match self.request_bound(BoundRequest::Commit(header.clone())).await? {
            Ok(coin) => coin,
            Err(again) => return Ok(Some(again)),
        };
        let (manifest, identity) =
            (Arc::clone(&self.manifest), Arc::clone(&self.party.keys.identity));
        let prover =
            BoundProver::new(&manifest, (&*identity, self.machine.me()), (round, header), coin)?;
        let sketcher = prover.sketcher(&manifest, &self.model);
        let len = manifest.step_bytes(round, STEP_SUBMIT)?;
        let sketch = sketch_ciphertext(sketcher, submission, len).await?;
        let proved = crate::ports::compute(move || prover.prove(&identity, &sketch)).await;
        let (proof, expected) = proved.map_err(|_| EngineError::Interrupted)??;
        let answers: Vec<Signed<BoundAnswer>> =
            match self.request_bound(BoundRequest::Prove(Box::new(proof))).await? {
                Ok(answers) => answers,
                Err(again) => return Ok(Some(again)),
            };
        expected.check(&manifest, &answers)?;
        Ok(None)
    }

    /// Returns the aggregator's response. Without one, returns whether to try again at once.
    async fn request_bound<T: DeserializeOwned + Send>(
        &mut self,
        request: BoundRequest,
    ) -> Result<Result<T, bool>, PartyError> {
        match self.party.tell(&self.job, "bounds", encode(&request)).await? {
            CallReply::Taken(bytes) => {
                Ok(Ok(decode(&bytes).map_err(|why| CallError::bad_answer(AGGREGATOR, &why))?))
            }
            CallReply::Later => {
                self.backoff.wait().await;
                Ok(Err(true))
            }
            // The attempt is over, so the party asks to be invited to the next one.
            CallReply::Refused => {
                self.party.ask_in(&self.job, &self.manifest).await?;
                Ok(Err(false))
            }
        }
    }
}
