//! Runs the search of a round of [sealed trees](quorate_protocols::sealed), and makes the round's result.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use quorate_crypto::keys::VerifyKey;
use quorate_crypto::merkle::Hash;
use quorate_protocols::job::{AuthorityKey, Manifest};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::aggregator::OpenSum;
use quorate_protocols::round::encapsulation::EncapsulationKey;
use quorate_protocols::sealed::{
    AggregatorHalves, AggregatorStart, MaskedSum, RunProgress, SearchRequest,
};
use quorate_protocols::wire::{Name, Signed, Verified, decode, decode_own, encode};
use quorate_runtime::backoff::Backoff;
use quorate_runtime::blob::BlobReader;
use quorate_runtime::clock::os_rng;
use quorate_runtime::internal::vectors::{EngineError, blocking};
use quorate_runtime::store::Batch;

use super::authorities::MAX_DELAY;
use super::records::SEARCH_HALVES;
use super::{Aggregator, states};

/// The authorities' encapsulation keys, by the keys that signed them.
#[derive(Default)]
pub(super) struct SearchKeys(Mutex<HashMap<VerifyKey, Verified<EncapsulationKey>>>);

/// Returns the result of a round of sealed trees, given its uploads and its keys.
///
/// An [`EngineError::Refused`] ends the job. After any other error, the caller begins a new run.
pub(super) async fn make_result(
    aggregator: &Aggregator,
    (job, manifest): (&Hash, &Arc<Manifest>),
    work: &OpenSum,
    (uploads, keys): (&[BlobReader], &[BlobReader]),
) -> anyhow::Result<Vec<u8>> {
    let state = states::before(aggregator, job, manifest, work.round).await?;
    let submitted = uploads.first().map_or(0, |upload| upload.bulk().info().len);
    let mut sum =
        MaskedSum::new(manifest, (work.round, submitted), &state).map_err(EngineError::from)?;
    for (place, vector) in uploads.iter().chain(keys).enumerate() {
        let bytes = vector.read(0..vector.bulk().info().len).await?;
        let add =
            if place < uploads.len() { MaskedSum::add_upload } else { MaskedSum::subtract_key };
        sum = blocking(move || {
            add(&mut sum, &bytes);
            sum
        })
        .await?;
    }
    let needs_search = sum.check().map_err(EngineError::from)?;
    let Some([searcher, dealer]) = manifest.search_authorities().filter(|_| needs_search) else {
        return Ok(sum.result(&[]));
    };
    let (sum, names) = (Arc::new(sum), [&searcher.name, &dealer.name]);
    let search = Search { aggregator, job, names, records: format!("{job}/{:?}/", work.label) };
    if let Some(words) = search.open_stored().await? {
        return Ok(sum.result(&words));
    }
    let started = async {
        let keys = [search.find_key(searcher).await?, search.find_key(dealer).await?];
        let keys = (aggregator.driver.identity(), &keys);
        AggregatorStart::new(Arc::clone(&sum), work.label, keys, &mut os_rng())
    };
    let words = match started.await {
        Ok((start, begin)) => search.run(start, &begin).await?,
        Err(why) => Err(why),
    };
    match words {
        Ok(words) => Ok(sum.result(&words)),
        // Another aggregator on the same store may have opened its run meanwhile.
        Err(why) if why.code == Code::Released => {
            Ok(sum.result(&search.open_stored().await?.ok_or(EngineError::Refused(why))?))
        }
        Err(why)
            if matches!(
                why.code,
                Code::UnknownRound | Code::OutOfOrder | Code::Malformed | Code::RateLimited
            ) =>
        {
            anyhow::bail!("the run of the search ended, so a new one begins: {why}")
        }
        Err(why) => Err(EngineError::Refused(why).into()),
    }
}

/// The search of one round.
struct Search<'a> {
    aggregator: &'a Aggregator,
    job: &'a Hash,
    /// The searcher and the dealer.
    names: [&'a Name; 2],
    /// How the keys of the records with this round's halves begin.
    records: String,
}

impl Search<'_> {
    async fn find_key(&self, of: &AuthorityKey) -> Result<Verified<EncapsulationKey>, Rejection> {
        let lock = || self.aggregator.search_keys.0.lock().unwrap_or_else(PoisonError::into_inner);
        let known = lock().get(&of.verify).cloned();
        if let Some(known) = known {
            return Ok(known);
        }
        let answer = self.insist(&of.name, &SearchRequest::Key).await?;
        let key = decode::<Signed<EncapsulationKey>>(&answer)?.verify(&of.verify)?;
        lock().insert(of.verify, key.clone());
        Ok(key)
    }

    async fn ask(&self, request: &SearchRequest) -> Result<Vec<u8>, Rejection> {
        let to = self.names[usize::from(matches!(request, SearchRequest::Deal { .. }))];
        self.insist(to, request).await
    }

    /// Repeats a request until its authority answers or refuses.
    async fn insist(&self, to: &Name, request: &SearchRequest) -> Result<Vec<u8>, Rejection> {
        let mut backoff = Backoff::up_to(MAX_DELAY);
        loop {
            match self.aggregator.authorities.search(to, self.job, encode(request)).await {
                Ok(answer) => {
                    return answer.map_err(|why| Rejection {
                        detail: format!("{to} refuses: {}", why.detail),
                        ..why
                    });
                }
                Err(why) => {
                    tracing::warn!(job = %self.job, authority = %to, why, "retrying a request")
                }
            }
            backoff.wait().await;
        }
    }

    async fn open(&self, halves: &AggregatorHalves) -> Result<Vec<u64>, Rejection> {
        halves.combine(&self.ask(&halves.request(self.aggregator.driver.identity())).await?)
    }

    /// Returns the words of a stored run that the searcher still knows. It opens no second run of a round.
    async fn open_stored(&self) -> anyhow::Result<Option<Vec<u64>>> {
        for (_, record) in
            self.aggregator.store().list_records(SEARCH_HALVES, &self.records).await?
        {
            if let Ok(words) = self.open(&decode_own(&record)?).await {
                return Ok(Some(words));
            }
        }
        Ok(None)
    }

    /// Runs the search, and returns the word of each node. The outer error is this server's.
    async fn run(
        &self,
        start: AggregatorStart,
        begin: &SearchRequest,
    ) -> anyhow::Result<Result<Vec<u64>, Rejection>> {
        let mut progress = self.ask(begin).await.and_then(|nonce| start.take_nonce(&nonce));
        let halves = loop {
            progress = match progress {
                Ok(RunProgress::Ask(run, request)) => match self.ask(&request).await {
                    Ok(answer) => blocking(move || run.take_answer(&answer)).await?,
                    Err(why) => Err(why),
                },
                Ok(RunProgress::Done(halves)) => break halves,
                Err(why) => return Ok(Err(why)),
            };
        };
        let key = format!("{}{}", self.records, halves.run);
        self.aggregator
            .store()
            .commit(Batch::new().put_record(SEARCH_HALVES, &key, encode(&halves)))
            .await?;
        Ok(self.open(&halves).await)
    }
}
