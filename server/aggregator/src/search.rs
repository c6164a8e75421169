//! Runs the search of a round of [sealed trees](quorate_protocols::sealed), and makes the round's result.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Context as _;
use quorate_crypto::keys::VerifyKey;
use quorate_crypto::merkle::Hash;
use quorate_protocols::job::{AuthorityKey, Manifest};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::aggregator::{AggregatorJob, OpenSum};
use quorate_protocols::round::encapsulation::EncapsulationKey;
use quorate_protocols::sealed::checked::{CheckedStart, FailedCheck};
use quorate_protocols::sealed::{AggregatorHalves, MaskedSum, RunProgress, SearchRequest};
use quorate_protocols::wire::{Name, Signed, Verified, decode, encode};
use quorate_runtime::backoff::Backoff;
use quorate_runtime::blob::BlobReader;
use quorate_runtime::clock::os_rng;
use quorate_runtime::internal::vectors::{EngineError, blocking, working};
use quorate_runtime::store::Batch;
use tokio::time::{Instant, timeout};

use super::authorities::MAX_DELAY;
use super::records::SEARCH_HALVES;
use super::{Aggregator, states};

/// How long the notice of a failed check is repeated for each authority.
const NOTICE_PATIENCE: Duration = Duration::from_secs(30);
/// A healthy search always awaits some answer, but not for so long.
const OVERDUE: Duration = Duration::from_secs(3);

/// The authorities' encapsulation keys, by the keys that signed them.
#[derive(Default)]
pub(super) struct SearchKeys(Mutex<HashMap<VerifyKey, Verified<EncapsulationKey>>>);

/// The authority whose answer each running search awaits, and since when, by job.
#[derive(Default)]
pub(super) struct AwaitedAuthorities(Mutex<HashMap<Hash, (Name, Instant)>>);

impl AwaitedAuthorities {
    fn lock(&self) -> MutexGuard<'_, HashMap<Hash, (Name, Instant)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the authority whose answer is overdue.
    pub(super) fn find(&self, job: &Hash) -> Option<Name> {
        let (name, since) = self.lock().get(job).cloned()?;
        (since.elapsed() > OVERDUE).then_some(name)
    }
}

/// Removes a job from the [`AwaitedAuthorities`], also if its search is aborted.
struct PendingAnswer<'a>(&'a AwaitedAuthorities, &'a Hash);

impl Drop for PendingAnswer<'_> {
    fn drop(&mut self) {
        self.0.lock().remove(self.1);
    }
}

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
    sum.check().map_err(EngineError::from)?;
    let [searcher, dealer] =
        manifest.search_authorities().context("the job has no sealed trees")?;
    let (sum, names) = (Arc::new(sum), [&searcher.name, &dealer.name]);
    let records = format!("{job}/{:?}/", work.label);
    let search = Search { aggregator, job, names, records, sum: &sum };
    let label = aggregator.driver.read(job, AggregatorJob::open_label).await?;
    let label = label.context("the round is no longer open")?;
    let started = async {
        let keys = [search.find_key(searcher).await?, search.find_key(dealer).await?];
        let (sum, identity) = (Arc::clone(&sum), aggregator.driver.shared_identity());
        let members = work.ciphertexts.iter().map(|(party, _)| party.clone()).collect();
        CheckedStart::begin((manifest, sum), (label, members), (identity, &keys), &mut os_rng())
    };
    let result = match search.open_stored().await? {
        Some(result) => result,
        None => match search.run(started.await).await? {
            // Another aggregator on the same store may have opened its run meanwhile.
            Err(why) if why.code == Code::Released => {
                search.open_stored().await?.unwrap_or(Err(why))
            }
            result => result,
        },
    };
    match result {
        Ok(result) => Ok(result),
        Err(why) if why.code == Code::CheckFailed => {
            search.report_failure(work.round).await;
            Err(EngineError::Refused(why).into())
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
    sum: &'a MaskedSum,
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
        let to = self.names[usize::from(request.is_for_dealer())];
        self.insist(to, request).await
    }

    /// Repeats a request until its authority answers or refuses.
    async fn insist(&self, to: &Name, request: &SearchRequest) -> Result<Vec<u8>, Rejection> {
        let mut backoff = Backoff::up_to(MAX_DELAY);
        self.aggregator.awaited.lock().insert(*self.job, (to.clone(), Instant::now()));
        let _pending = PendingAnswer(&self.aggregator.awaited, self.job);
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

    /// Tells both authorities of a failed check, which they log. One that is down does not hold up the job's end.
    async fn report_failure(&self, round: u32) {
        let notice = Signed::sign(
            FailedCheck { manifest: *self.job, round },
            self.aggregator.driver.identity(),
        );
        let notice = SearchRequest::Failed(notice.signed().clone());
        for name in self.names {
            let _ = timeout(NOTICE_PATIENCE, self.insist(name, &notice)).await;
        }
    }

    async fn open(&self, halves: &AggregatorHalves) -> Result<Vec<u8>, Rejection> {
        let request = self.sum.ask_opening(halves, self.aggregator.driver.identity());
        self.sum.finish(halves, &self.ask(&request).await?)
    }

    /// Returns the result of a stored run that the searcher still knows. It opens no second run of a round.
    async fn open_stored(&self) -> anyhow::Result<Option<Result<Vec<u8>, Rejection>>> {
        for (_, record) in
            self.aggregator.store().list_records(SEARCH_HALVES, &self.records).await?
        {
            match self.open(&AggregatorHalves::from_record(&record)?).await {
                Err(why) if why.code != Code::CheckFailed => {}
                result => return Ok(Some(result)),
            }
        }
        Ok(None)
    }

    /// Runs the search, and returns the round's result. The outer error is this server's.
    async fn run(
        &self,
        mut progress: Result<RunProgress, Rejection>,
    ) -> anyhow::Result<Result<Vec<u8>, Rejection>> {
        let halves = loop {
            progress = match progress {
                Ok(RunProgress::Ask(run, request)) => match self.ask(&request).await {
                    Ok(answer) => {
                        working(run.is_midway(answer.len()), move || run.take_answer(&answer))
                            .await?
                    }
                    Err(why) => Err(why),
                },
                Ok(RunProgress::Done(halves)) => break halves,
                Err(why) => return Ok(Err(why)),
            };
        };
        let key = format!("{}{}", self.records, halves.run);
        let batch = Batch::new().put_record(SEARCH_HALVES, &key, halves.to_record());
        self.aggregator.store().commit(batch).await?;
        Ok(self.open(&halves).await)
    }
}
