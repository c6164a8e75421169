//! Rounds as calls: a program gives a vector and waits for what came of it, and the driver works beside it.

use std::sync::Arc;

use quorate_crypto::merkle::Hash;
use quorate_protocols::job::{Manifest, Outcome, Privacy};
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::Contribution;
use quorate_protocols::rejection::Code;
use quorate_protocols::round::messages::ResultRecord;
use quorate_protocols::round::party::PartyJob;
use quorate_protocols::wire::{Name, Signed, decode};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use zeroize::Zeroizing;

use super::outcome::{Finished, SumResult};
use super::run::{JobRun, run_rounds};
use super::totals::check_stored_totals;
use crate::blob::BlobReader;
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::host::Host;
use crate::input::trainer::LocalTraining;
use crate::numbers::VectorDigest;
use crate::peers::Peers;
use crate::policy::Policy;
use crate::records::{MACHINE, RESULT, kept, result_key, sum_space};
use crate::store::Store;
use crate::values::{EncodedVector, Unfit, ValueError, VectorLayout, VectorValues};
use crate::vectors::{EngineError, Real, read_means, read_sum};

/// A mean that was opened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mean {
    /// Round.
    pub round: u32,
    /// Who is in it.
    pub members: Vec<Name>,
    /// Rows behind it; in jobs with noise one for each member.
    pub rows: u64,
}

/// A job of sums or means whose vectors come from calls: see [`Party::rounds`](crate::Party::rounds).
pub struct Rounds {
    peers: Arc<Peers>,
    manifest: Arc<Manifest>,
    given: mpsc::UnboundedSender<(u32, Result<EncodedVector, Unfit>)>,
    /// Rounds whose results are stored.
    opened: watch::Receiver<u32>,
    /// Until its end was seen.
    driver: Option<JoinHandle<Result<Finished, PartyError>>>,
    finished: Option<Finished>,
    next: u32,
    layout: VectorLayout,
    has_warned_of_limit: bool,
}

/// Vectors that a program gives, each with its round.
struct Queue {
    given: mpsc::UnboundedReceiver<(u32, Result<EncodedVector, Unfit>)>,
    /// Values that are no plaintext yet.
    next: Option<EncodedVector>,
    /// Those behind the last plaintext.
    numbers: Option<VectorDigest>,
}

impl Queue {
    /// What was given for a round; waits for it.
    fn take(&mut self, round: u32) -> anyhow::Result<EncodedVector> {
        loop {
            match self.given.blocking_recv() {
                Some((of, given)) if of == round => return Ok(given?),
                // Of a round that was opened before it came.
                Some(_) => {}
                None => anyhow::bail!("no more vectors are given"),
            }
        }
    }
}

impl LocalTraining for Queue {
    fn contribution(
        &mut self,
        job: &Manifest,
        round: u32,
        _: &ModelState,
    ) -> anyhow::Result<Contribution> {
        let given = match self.next.take() {
            Some(given) => given,
            None => self.take(round)?,
        };
        self.numbers = Some(given.numbers());
        Ok(given.into_contribution(job)?)
    }

    fn plaintext(
        &mut self,
        _: &Manifest,
        round: u32,
        _: &ModelState,
    ) -> anyhow::Result<Option<Zeroizing<Vec<u8>>>> {
        let given = self.take(round)?;
        self.numbers = Some(given.numbers());
        match given {
            EncodedVector::Plaintext(bytes, _) => Ok(Some(bytes)),
            values @ EncodedVector::Values(..) => {
                self.next = Some(values);
                Ok(None)
            }
        }
    }

    fn numbers(&mut self) -> Option<VectorDigest> {
        self.numbers.take()
    }
}

/// The result of a round, as this party's store has it.
struct StoredRound {
    record: ResultRecord,
    sum: BlobReader,
}

impl StoredRound {
    async fn load(store: &Store, manifest: &Manifest, round: u32) -> Result<Self, PartyError> {
        let job = manifest.hash().to_string();
        let record = store.require_record(RESULT, &result_key(&job, round)).await?;
        let record: Signed<ResultRecord> = decode(&record)?;
        let space = sum_space(&job, round);
        let sum = kept(store, &space, &space).await?;
        Ok(Self { record: ResultRecord::clone(&*record.verify(&manifest.aggregator)?), sum })
    }

    /// Puts the means into `values`.
    async fn means<T: Real>(
        self,
        manifest: &Manifest,
        values: &mut [T],
    ) -> Result<Mean, PartyError> {
        let ResultRecord { round, members, .. } = self.record;
        let rows = read_means(manifest, round, members.len(), &self.sum, values).await?;
        Ok(Mean { round, members, rows })
    }
}

impl Rounds {
    pub(crate) async fn begin(
        peers: Arc<Peers>,
        policy: Arc<Policy>,
        job: Hash,
    ) -> Result<Self, PartyError> {
        let run = JobRun::load_or_join(&peers, &policy, job.into()).await?;
        let (manifest, next) = (Arc::clone(&run.job.manifest), run.job.machine.next_round());
        drop(run);
        if manifest.workload.vector_len().is_none() {
            let why = "this job does not accept vectors; use a [sum] or [average] job";
            return Err(PartyError::Config(why.to_owned()));
        }
        let (given, taken) = mpsc::unbounded_channel();
        let (told, opened) = watch::channel(next);
        let queue = Box::new(Queue { given: taken, next: None, numbers: None });
        let shared = Arc::clone(&peers);
        let driver = crate::ports::spawn(async move {
            run_rounds(&shared, &policy, job, queue, Some(told)).await
        });
        Ok(Self {
            peers,
            manifest,
            given,
            opened,
            driver: Some(driver),
            finished: None,
            next,
            layout: VectorLayout::default(),
            has_warned_of_limit: false,
        })
    }

    /// What the next vector is for; rounds before it are opened.
    #[must_use]
    pub const fn next_round(&self) -> u32 {
        self.next
    }

    /// Sets the layout of the next vector, in a job with `match_names`. Without this call, it is a plain vector.
    pub const fn set_layout(&mut self, layout: VectorLayout) {
        self.layout = layout;
    }

    /// Whether the job takes further vectors, as far as is known here.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.next < self.manifest.workload.rounds()
            && (self.driver.as_ref().is_some_and(|driver| !driver.is_finished())
                || *self.opened.borrow() > self.next)
    }

    /// Gives the next vector of a job of sums, and waits for the opened sum.
    ///
    /// A round that was opened without this party returns at once, and its members tell so.
    ///
    /// # Errors
    /// [`PartyError::Config`] for another number of values, and for values that are no whole numbers: nothing was sent, and other
    /// values may follow. [`PartyError::VoidSum`] for values beyond the limits of the job. [`PartyError::Ended`] when the job is
    /// over, otherwise as [`Party::run`](crate::Party::run).
    ///
    /// # Security
    /// Values beyond the limits make the sum [void](crate::trainer::LocalTraining) and end the job. If this party only stayed
    /// away, the creator of the job would learn that its values are large.
    pub async fn sum<'a>(
        &mut self,
        values: impl Into<VectorValues<'a>>,
    ) -> Result<SumResult, PartyError> {
        let StoredRound { record, sum } = self.give(values.into(), 1).await?;
        let (round, members) = (record.round, record.members);
        let opened = read_sum(&self.manifest, round, members.len(), &sum).await?;
        Ok(SumResult { round, members, values: opened.body })
    }

    /// Gives the next vector of a job of means, with `rows` behind it, and puts the mean of all parties in its
    /// place.
    ///
    /// # Errors
    /// As [`Rounds::sum`], but only infinite values and those that are not a number are [`PartyError::Config`]. The values are
    /// then as they were.
    pub async fn average<T: Real>(
        &mut self,
        values: &mut [T],
        rows: u64,
    ) -> Result<Mean, PartyError> {
        self.give(T::values(values), rows).await?.means(&self.manifest, values).await
    }

    /// Puts the last mean into `values`, for a program that begins again; `None` when there is none.
    ///
    /// # Errors
    /// [`PartyError::Config`] when they are of another number; failures of the store.
    pub async fn latest_mean<T: Real>(&self, values: &mut [T]) -> Result<Option<Mean>, PartyError> {
        let Some(last) = self.next.checked_sub(1) else { return Ok(None) };
        check_stored_totals(&self.peers, &self.manifest).await?;
        let last = StoredRound::load(&self.peers.store, &self.manifest, last).await?;
        last.means(&self.manifest, values).await.map(Some)
    }

    /// Waits until the job has ended here, and erases what it needs no more.
    ///
    /// # Errors
    /// As [`Party::run`](crate::Party::run).
    pub async fn finish(mut self) -> Result<Finished, PartyError> {
        self.end().await
    }

    /// The end of the job, as often as it is asked for.
    async fn end(&mut self) -> Result<Finished, PartyError> {
        if let Some(driver) = &mut self.driver {
            let ended = driver.await;
            self.driver = None;
            self.finished = Some(ended.map_err(|_| EngineError::Interrupted)??);
        }
        self.finished.clone().ok_or_else(|| {
            PartyError::Config(
                "this job has failed here before: restart the party on the same store to resume it"
                    .to_owned(),
            )
        })
    }

    /// Tells the owner once that a job with noise clips single values to its limit.
    fn warn_of_limit(&mut self, values: VectorValues<'_>) {
        if self.has_warned_of_limit || self.manifest.privacy.noise().is_none() {
            return;
        }
        let exact = Manifest { privacy: Privacy::None, ..Manifest::clone(&self.manifest) };
        if let Err(error @ ValueError::Beyond { .. }) = values.contribution(&exact, 1) {
            let detail =
                format!("{error}, and counts as that limit; ask for a job with wider limits");
            self.peers.events.say(&PartyEvent::DataNote { detail });
            self.has_warned_of_limit = true;
        }
    }

    /// Hands a vector to the driver, and waits for its round to be opened.
    async fn give(
        &mut self,
        values: VectorValues<'_>,
        rows: u64,
    ) -> Result<StoredRound, PartyError> {
        let layout = core::mem::take(&mut self.layout);
        let refused = |error: ValueError| PartyError::Config(error.to_string());
        values.check_kind(&self.manifest, rows).map_err(refused)?;
        self.warn_of_limit(values);
        let given = values.give_with_layout(&self.manifest, rows, layout);
        let unfit = given.as_ref().err().map(ToString::to_string);
        let round = self.next;
        // Without a receiver the driver has ended, as is seen below.
        let _ = self.given.send((round, given));
        if self.opened.wait_for(|opened| *opened > round).await.is_err() {
            let ended = self.end().await?;
            return Err(match (unfit, &ended.outcome) {
                (Some(why), Outcome::Failed(rejection))
                    if matches!(rejection.code, Code::CheckSlot | Code::Overflow) =>
                {
                    PartyError::VoidSum { round, why }
                }
                (_, outcome) => PartyError::Ended(outcome.into()),
            });
        }
        self.next = round + 1;
        StoredRound::load(&self.peers.store, &self.manifest, round).await
    }
}

impl Drop for Rounds {
    fn drop(&mut self) {
        // The job goes on when it is taken up again; nobody hears that this party leaves.
        if let Some(driver) = &self.driver {
            driver.abort();
        }
    }
}

/// Returns the last mean of a job and its values, or `None` before the first.
pub(crate) async fn read_last_mean(
    peers: &Peers,
    job: Hash,
) -> Result<Option<(Mean, Vec<f64>)>, PartyError> {
    let id = job.to_string();
    let machine = Host::<PartyJob>::load(&peers.store, MACHINE, &id).await?;
    let means = machine.as_ref().and_then(|machine| {
        let workload = &machine.manifest().workload;
        let dim = workload.vector_len().filter(|_| workload.has_reals())?;
        Some((machine, usize::try_from(dim).unwrap_or(0)))
    });
    let (machine, dim) = means.ok_or_else(|| {
        PartyError::Config(
            "this party has not taken part in an [average] job with this id".to_owned(),
        )
    })?;
    let Some(last) = machine.next_round().checked_sub(1) else { return Ok(None) };
    check_stored_totals(peers, machine.manifest()).await?;
    let mut values = vec![0.0; dim];
    let mean = StoredRound::load(&peers.store, machine.manifest(), last).await?;
    let mean = mean.means(machine.manifest(), &mut values).await?;
    Ok(Some((mean, values)))
}

/// Returns the rows of both classes that a job's first round has opened. Earlier versions did not keep that sum.
pub(crate) async fn read_class_rows(store: &Store, manifest: &Manifest) -> Option<[u64; 2]> {
    manifest.opens_class_rows().then_some(())?;
    let StoredRound { record, sum } = StoredRound::load(store, manifest, 0).await.ok()?;
    let shared = std::sync::Arc::new(manifest.clone());
    let first = crate::vectors::read_sum(&shared, 0, record.members.len(), &sum).await.ok()?;
    manifest.read_class_rows(&first)
}
