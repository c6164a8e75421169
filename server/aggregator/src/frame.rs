//! What every job goes through, whatever its protocol: it is created, joined, uploaded to, shown and
//! cancelled by the same routes, and one task runs it to its end.

use std::collections::HashSet;
use std::future::{Future, ready};
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use quorate_client::api::{JobStatus, MAX_WAIT_MS};
use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Label;
use quorate_protocols::aggregator::{AggregatorMachine, JobEvent};
use quorate_protocols::machine::Peer;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::role::Role;
use quorate_protocols::wire::message::Message;
use quorate_protocols::wire::submission::SubmitHeader;
use quorate_protocols::wire::{Name, Signed};
use quorate_runtime::backoff::Backoff;
use quorate_runtime::blob::BlobReader;
use quorate_runtime::store::Batch;
use quorate_service::driver::{Driver, Failure};
use quorate_service::http::Problem;
use quorate_service::routes;
use serde::Serialize;

use super::authorities::{AuthorityAnswer, MAX_DELAY};
use super::records::{BOUND, FUNCTIONAL_KEY, PARTIAL, SEARCH_HALVES, UPLOAD};
use super::submissions::SubmissionPlace;
use super::tasks::{JobTask, JobTasks, wanted};
use super::{Aggregator, SharedAggregator, key_space, states, submission_queue, uploads_space};

/// What a protocol's machine needs of this service besides the frame.
pub(super) trait ServedMachine:
    AggregatorMachine + Role<Event: From<JobEvent>, Work: Serialize>
{
    /// Whether the length of a submission follows from how many rows its sender has.
    const TELLS_ROWS: bool = false;

    /// The driver of its jobs.
    fn driver(aggregator: &Aggregator) -> &Arc<Driver<Self>>;

    /// Where a job stands, for people.
    fn status(&self, job: Hash) -> JobStatus;

    /// How many submissions the open attempt still waits for, as far as that is known.
    fn missing(&self) -> usize {
        0
    }

    /// Returns why a running job that an earlier release has begun must not go on.
    fn find_danger(
        aggregator: &Aggregator,
        job: &Hash,
    ) -> impl Future<Output = Result<Option<Rejection>, Failure>> + Send;

    /// Does the machine's work and hands it the result, whatever fails here meanwhile.
    fn pursue(
        aggregator: &Aggregator,
        job: Hash,
        work: <Self as Role>::Work,
    ) -> impl Future<Output = ()> + Send;

    /// Does at once what a request to an authority is the first step of, where that is possible; says whether it is done.
    fn at_once(
        _aggregator: &Aggregator,
        _job: Hash,
        _to: &Name,
        _request: &Message,
    ) -> impl Future<Output = bool> + Send {
        ready(false)
    }

    /// Rows that an authority's answer brings: what travels apart from it is fetched first.
    fn rows(
        _aggregator: &Aggregator,
        _job: Hash,
        _from: &Name,
        _answer: &Message,
    ) -> impl Future<Output = anyhow::Result<Batch>> + Send {
        ready(Ok(Batch::new()))
    }

    /// Checks a submission that is here in full, before the machine takes it.
    fn check(
        _aggregator: &Aggregator,
        _at: &SubmissionPlace,
        _header: &Signed<SubmitHeader>,
        _submission: &BlobReader,
    ) -> impl Future<Output = Result<(), Problem>> + Send {
        ready(Ok(()))
    }

    /// Stores what an ended job keeps, before its states are erased. Every start calls this again.
    fn keep_outcome(_aggregator: &Aggregator, _job: &Hash) -> impl Future<Output = ()> + Send {
        ready(())
    }

    /// What goes on beside the machine until the job ends.
    fn beside(
        _aggregator: &Aggregator,
        _job: &Hash,
    ) -> impl Future<Output = Result<(), Failure>> + Send {
        ready(Ok(()))
    }
}

/// Looks at a job until `look` finds news or `wait` is over, and returns what it saw last.
pub(super) async fn poll<M: ServedMachine, T>(
    aggregator: &Aggregator,
    job: &Hash,
    wait: Duration,
    look: impl Fn(&M) -> (T, bool),
) -> Result<(T, bool), Failure> {
    let driver = M::driver(aggregator);
    let mut changed = driver.watch(job).await?;
    let mut stopping = aggregator.stopping.subscribe();
    let until = tokio::time::Instant::now() + wait.min(Duration::from_millis(MAX_WAIT_MS));
    loop {
        changed.borrow_and_update();
        let (seen, news) = driver.read(job, &look).await?;
        if news {
            return Ok((seen, true));
        }
        tokio::select! {
            _ = changed.changed() => {}
            () = tokio::time::sleep_until(until) => return Ok((seen, false)),
            _ = stopping.wait_for(|stopping| *stopping) => return Ok((seen, false)),
        }
    }
}

/// Runs a job until it is finished; a restart begins again from the stored machine.
pub(super) async fn run<M: ServedMachine>(aggregator: SharedAggregator, job: Hash) {
    let attempt = || async {
        aggregator.wait_for_resumption(&job).await?;
        end_if_unsafe::<M>(&aggregator, job).await?;
        let work =
            async { tokio::try_join!(drive::<M>(&aggregator, job), M::beside(&aggregator, &job)) };
        tokio::select! {
            biased;
            done = work => done.map(drop),
            failed = watch_keys::<M>(&aggregator, job) => failed,
        }
    };
    while let Err(error) = attempt().await {
        if error.is_unknown_job() {
            return;
        }
        tracing::error!(%job, %error, "job interrupted, resuming shortly");
        tokio::time::sleep(MAX_DELAY).await;
    }
}

/// Fails a job that is unsafe to continue. Every start checks this, because an old backup can be restored at any time.
async fn end_if_unsafe<M: ServedMachine>(
    aggregator: &Aggregator,
    job: Hash,
) -> Result<(), Failure> {
    let driver = M::driver(aggregator);
    if driver.read(&job, |machine: &M| machine.outcome().is_some()).await? {
        return Ok(());
    }
    if let Some(why) = M::find_danger(aggregator, &job).await? {
        driver.handle(job, vec![JobEvent::Fail(why).into()], Batch::new()).await?;
    }
    Ok(())
}

/// Fails the job if an authority, or the keys that approved the job, are retired. Returns only after a failure of the store.
///
/// A job that waits for parties sends nothing to its authorities, so it would never learn of a recovery. New keys can also
/// come from a rotation, which the job survives, so the authority decides.
async fn watch_keys<M: ServedMachine>(aggregator: &Aggregator, job: Hash) -> Result<(), Failure> {
    let driver = M::driver(aggregator);
    tokio::time::sleep(MAX_DELAY).await;
    let mut checked =
        driver.read(&job, |machine: &M| machine.manifest().authorities.clone()).await?;
    loop {
        for known in &mut checked {
            let current = aggregator.authorities.key(&known.name).unwrap_or(known.verify);
            if current == known.verify
                && aggregator.authorities.find_retirement(&known.name).is_none()
            {
                continue;
            }
            let look = |machine: &M| {
                let is_running = machine.outcome().is_none() && machine.package().is_some();
                is_running.then(|| Message::Register(Box::new(machine.manifest().clone())))
            };
            let Some(request) = driver.read(&job, look).await? else { continue };
            let answer = aggregator.authorities.ask(&known.name, &job, &request).await;
            match answer {
                AuthorityAnswer::Refused(refusal) if refusal.code == Code::KeysRetired => {
                    let (by, request) = (known.name.clone(), Box::new(request));
                    let event = JobEvent::Refused { by, request, refusal };
                    driver.handle(job, vec![event.into()], Batch::new()).await?;
                }
                // A wrong clock has kept the request from being sent.
                AuthorityAnswer::Refused(refusal) if refusal.code == Code::Expired => {}
                AuthorityAnswer::Later(_) => {}
                AuthorityAnswer::Message(_) | AuthorityAnswer::Refused(_) => known.verify = current,
            }
        }
        tokio::time::sleep(MAX_DELAY).await;
    }
}

/// Sends what the stored machine waits for, wakes it in time, and erases what no attempt needs any more.
async fn drive<M: ServedMachine>(aggregator: &SharedAggregator, job: Hash) -> Result<(), Failure> {
    let driver = M::driver(aggregator);
    let mut changed = driver.watch(&job).await?;
    let mut tasks = JobTasks::default();
    let mut swept: Option<Vec<Label>> = None;
    let mut erased = false;
    loop {
        changed.borrow_and_update();
        let look = |machine: &M| {
            let wanted = wanted(machine.pending());
            let (deadline, live) = (machine.deadline_ms(), machine.live_labels());
            (wanted, deadline, live, machine.outcome().is_some())
        };
        let (wanted, deadline, live, finished) = driver.read(&job, look).await?;
        let over = finished && wanted.is_empty();
        tasks.turn_to(wanted, |task| {
            let aggregator = SharedAggregator::clone(aggregator);
            async move {
                match task {
                    JobTask::Ask { to, request } => ask::<M>(&aggregator, job, &to, request).await,
                    JobTask::Work(work) => M::pursue(&aggregator, job, work).await,
                }
            }
        });
        if swept.as_ref() != Some(&live) {
            match sweep::<M>(aggregator, &job).await {
                Ok(()) => swept = Some(live),
                // It is in the way of no round, and the next turn tries again.
                Err(error) => {
                    tracing::warn!(%job, %error, "cannot erase the data of ended attempts, retrying")
                }
            }
        }
        if finished && !erased {
            M::keep_outcome(aggregator, &job).await;
            if !aggregator.shares_files(&job).await? {
                erase(aggregator, &job).await?;
            }
            erased = true;
        }
        // Authorities are still asked what became of the attempt in which the job ended.
        if over {
            return Ok(());
        }
        if tasks.wait(&mut changed, deadline).await {
            driver.handle(job, vec![JobEvent::Wake.into()], Batch::new()).await?;
        }
    }
}

/// Asks an authority until its answer has been handled.
async fn ask<M: ServedMachine>(aggregator: &Aggregator, job: Hash, to: &Name, request: Message) {
    if M::at_once(aggregator, job, to, &request).await {
        return;
    }
    let mut backoff = Backoff::up_to(MAX_DELAY);
    loop {
        let answer = match aggregator.authorities.ask(to, &job, &request).await {
            AuthorityAnswer::Message(message) => {
                let rows = M::rows(aggregator, job, to, &message).await;
                let from = Peer::Authority(to.clone());
                let event = JobEvent::Message { from, message: Box::new(message) };
                rows.map(|rows| (event, rows)).map_err(|error| error.to_string())
            }
            AuthorityAnswer::Refused(rejection) => {
                tracing::warn!(%job, authority = %to, refusal = %rejection, "an authority rejected a request");
                let request = Box::new(request.clone());
                Ok((
                    JobEvent::Refused { by: to.clone(), request, refusal: rejection },
                    Batch::new(),
                ))
            }
            AuthorityAnswer::Later(why) => Err(why),
        };
        let why = match answer {
            Ok((event, rows)) => {
                match M::driver(aggregator).handle(job, vec![event.into()], rows).await {
                    Ok(_) => return,
                    Err(failure) => failure.to_string(),
                }
            }
            Err(why) => why,
        };
        tracing::warn!(%job, authority = %to, why, "retrying a request");
        backoff.wait().await;
    }
}

/// Erases ciphertexts, keys and shares of attempts that are over.
async fn sweep<M: ServedMachine>(aggregator: &Aggregator, job: &Hash) -> Result<(), Failure> {
    let store = M::driver(aggregator).store();
    let mut listed = Vec::new();
    let kinds = [BOUND, UPLOAD, FUNCTIONAL_KEY, PARTIAL, SEARCH_HALVES];
    for (kind, key) in store.list_keys_of_kinds(&kinds, &format!("{job}/")).await? {
        let label = key.split('/').nth(1).and_then(|text| routes::label_id(text).ok());
        listed.extend(label.map(|label| (kind, key, label)));
    }
    // Read after the listing: a label listed before and not live now is never live again.
    let look = |machine: &M| (machine.live_labels(), machine.manifest().trims_vectors());
    let (live, has_histograms) = M::driver(aggregator).read(job, look).await?;
    listed.retain(|(.., label)| !live.contains(label));
    let over: HashSet<Label> = listed.iter().map(|(.., label)| *label).collect();
    for label in over {
        for space in [uploads_space(job, &label), key_space(job, &label)] {
            aggregator.erase_own_files(job, &space).await?;
            aggregator.at_hand.forget(&space);
        }
    }
    let (mut batch, mut uploads) = (Batch::new(), Vec::new());
    for (kind, key, _) in listed {
        if kind == UPLOAD {
            uploads.push(key);
        } else {
            batch = batch.del_record(&kind, &key);
        }
    }
    if has_histograms && !live.is_empty() && !store.is_shared() {
        uploads = aggregator.spent_uploads.defer(job, uploads);
    }
    let batch = uploads.iter().fold(batch, |batch, key| batch.del_record(UPLOAD, key));
    if !batch.is_empty() {
        // Their room is free for the next round's within one transaction; what a crash leaves, the next start erases.
        drop(store.commit_soon(batch));
    }
    let mut spools = aggregator.spools.lock().unwrap_or_else(PoisonError::into_inner);
    spools.retain(|(of, label, _), _| of != job || live.contains(label));
    Ok(())
}

/// Erases all ciphertexts, keys, shares and states of a job that is over; its sums stay.
pub(super) async fn erase(aggregator: &Aggregator, job: &Hash) -> Result<(), Failure> {
    let store = aggregator.store();
    aggregator.at_hand.forget(&job.to_string());
    aggregator.spent_uploads.forget(job);
    submission_queue::forget(&aggregator.arriving, job);
    store.blobs().delete_namespace(&format!("{job}/up")).await?;
    store.blobs().delete_namespace(&format!("{job}/keys")).await?;
    Ok(states::forget(aggregator, job).await?)
}
