//! Proves a party's bound before its upload, as [`quorate_protocols::round::bound`] describes.

use std::sync::Arc;

use quorate_crypto::merkle::Hash;
use quorate_protocols::model::ModelState;
use quorate_protocols::rejection::{Code, Culprit, Rejection};
use quorate_protocols::round::STEP_SUBMIT;
use quorate_protocols::round::bound::{BoundAnswer, BoundProver, BoundRequest};
use quorate_protocols::round::messages::SubmitHeader;
use quorate_protocols::wire::{Signed, decode, encode};
use serde::de::DeserializeOwned;

use super::job::JoinedJob;
use crate::blob::BlobReader;
use crate::error::PartyError;
use crate::peers::{AGGREGATOR, CallReply};
use crate::sketching::sketch_ciphertext;
use crate::store::Batch;
use crate::transport::CallError;
use crate::vectors::EngineError;

/// The hash of the last header that this party proved, followed by its coin; by job.
const COIN: &str = "bound-coin";

/// Returns the record to store before a proof leaves, or `None` if `stored` is that record.
///
/// # Errors
/// If the header already has another coin, with which the aggregator would get a verdict on a second sketch.
fn pin_coin(stored: Option<&[u8]>, header: Hash, coin: Hash) -> Result<Option<Vec<u8>>, Rejection> {
    match stored.and_then(|record| record.strip_prefix(header.0.as_slice())) {
        None => Ok(Some([header.0, coin.0].concat())),
        Some(first) if first == coin.0 => Ok(None),
        Some(_) => {
            let why = "the aggregator sent two coins for one proof of the bound; report this to its operator";
            Err(Rejection::new(Code::WrongLabel, why).blaming(Culprit::Aggregator))
        }
    }
}

impl JoinedJob<'_> {
    /// Proves the bound of a submission, if its round has one. Returns `None` if the upload may follow, and otherwise whether
    /// to try again at once.
    pub(super) async fn prove_bound(
        &mut self,
        round: u32,
        header: &Signed<SubmitHeader>,
        submission: &BlobReader,
        model: &ModelState,
    ) -> Result<Option<bool>, PartyError> {
        if self.manifest.bound_shape(round)?.is_none() {
            return Ok(None);
        }
        let coin: Hash = match self.request_bound(BoundRequest::Commit(header.clone())).await? {
            Ok(coin) => coin,
            Err(again) => return Ok(Some(again)),
        };
        let stored = self.peers.store.get_record(COIN, &self.id).await?;
        if let Some(record) = pin_coin(stored.as_deref(), header.hash(), coin)? {
            self.peers.store.commit(Batch::new().put_record(COIN, &self.id, record)).await?;
        }
        let (manifest, identity) =
            (Arc::clone(&self.manifest), Arc::clone(&self.peers.keys.identity));
        let prover =
            BoundProver::new(&manifest, (&*identity, self.machine.me()), (round, header), coin)?;
        let sketcher = prover.sketcher(&manifest, model);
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
        match self.peers.tell(&self.hash, "bounds", encode(&request)).await? {
            CallReply::Taken(bytes) => {
                Ok(Ok(decode(&bytes).map_err(|why| CallError::bad_answer(AGGREGATOR, &why))?))
            }
            CallReply::Later => {
                self.backoff.wait().await;
                Ok(Err(true))
            }
            // The attempt is over, so the party asks to be invited to the next one.
            CallReply::Refused => {
                self.admitted.ask_in(self.peers).await?;
                Ok(Err(false))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_keeps_its_first_coin() {
        let [header, next, coin, other] = [1, 2, 3, 4].map(|byte| Hash([byte; 32]));
        let stored = pin_coin(None, header, coin).unwrap();
        assert_eq!(pin_coin(stored.as_deref(), header, coin), Ok(None));
        let rejection = pin_coin(stored.as_deref(), header, other).unwrap_err();
        assert_eq!(rejection.culprits, [Culprit::Aggregator]);
        assert!(pin_coin(stored.as_deref(), next, other).unwrap().is_some());
    }
}
