//! A party: connects, joins jobs, trains when a round opens, and checks every result.
//!
//! ```no_run
//! # async fn example(id: &str) -> anyhow::Result<()> {
//! use quorate_client::{Party, PartyConfig, api::Hex32};
//! let job = id.parse::<Hex32>()?.into();
//! let config = PartyConfig::new("bank-1", "http://127.0.0.1:7200", "./bank-1-store")?
//!     .authority("http://127.0.0.1:7201").authority("http://127.0.0.1:7202");
//! let party = Party::connect(config).await?;
//! println!("{:?}", party.sum(job, |_round| Ok(vec![1, 10, 100])).await?);
//! # Ok(())
//! # }
//! ```
//!
//! # Security
//! The store holds the party's secret keys and, while a round is under way, its plaintext in the
//! clear: a retry must encrypt the same bytes. Both lie in a folder that only its owner reads;
//! encrypt the volume. Plaintexts and ciphertexts are erased when the round's result is accepted.
//! Buffers of this crate are zeroized; those of the HTTP, database and file libraries are not.
//!
//! Two sums over one plaintext, of different members, give the plaintext away by subtraction. So a
//! party contributes each plaintext to one job only, unless
//! [`PartyConfig::allow_repeated_plaintexts`] is set: the store remembers their roots for good, and
//! vectors by their [numbers](crate::numbers), whatever their encoding. Where a job adds noise, the
//! stored plaintext holds this party's share of it: a retry draws no other, and sums of other jobs
//! over the same data are protected by theirs.
//!
//! In a threshold job the store also holds this party's share of the key, from the making of the
//! key to the end of the job.
//!
//! The store's policy decides which jobs the party joins, and keeps account of its budget. By default it allows private jobs up
//! to a total epsilon of 4, and vectors. [`Party::decide`] changes it, and [`Party::approve`] consents to one job.

pub(crate) mod admission;
mod authorities;
mod bound;
mod calls;
mod config;
pub(crate) mod connecting;
mod contribute;
mod cosigning;
pub(crate) mod data;
mod differencing_guard;
mod discovery;
mod ending;
mod error;
mod event;
pub(crate) mod finding;
mod finished_jobs;
mod holder;
mod job;
pub(crate) mod job_end;
mod leaving;
mod log_records;
mod log_throttle;
mod outcome;
pub(crate) mod own_checks;
pub(crate) mod owner_rules;
mod package;
pub(crate) mod payments;
mod recomputing;
mod records;
mod reuse_guard;
mod rounds;
mod run;
mod running_jobs;
mod sealing;
mod state;
mod sums;
mod tables;
mod tag_keys;
mod totals;
mod training;
mod trusted;
pub(crate) mod vertical;
mod waiting;
pub(crate) mod worse_model;

pub use crate::decision::DEFAULT_DATA_SET;
pub use config::PartyConfig;
pub use data::{DataSource, PartyData, reads_first};
pub(crate) use discovery::JOB_MACHINES;
pub use error::PartyError;
pub use event::{Events, PartyEvent};
pub use log_records::{read_bank_records, read_log_policy};
pub use outcome::{Finished, SumResult};
pub use payments::scorer::PaymentScorer;
pub use payments::{NetworkFinished, NetworkTask, PaymentsFinished, PaymentsPart};
pub use quorate_models::internal::PaymentScore;
pub use quorate_protocols::pv4fad::QueryAnswer;
pub(crate) use records::MACHINE;
pub use rounds::{Mean, Rounds};
pub use state::Party;
pub use vertical::VerticalFinished;
pub(crate) use vertical::parts::list_vertical_models;
pub use vertical::trees::VerticalTreesFinished;
pub use waiting::ThrottledMessage;

use quorate_crypto::merkle::Hash;
use quorate_protocols::job::{Outcome, RosterEntry};
use quorate_protocols::model::ModelState;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::messages::ResultRecord;
use quorate_protocols::wire::Signed;
use quorate_protocols::workload::Workload;
use quorate_runtime::internal::PositionCounter;
use tokio::sync::watch;

use crate::api::{Hex32, JobStatus, MAX_JSON_BYTES, from_json};
use crate::learn::data::Table;
use crate::learn::model_document::ModelDocument;
use crate::learn::model_file::ModelFile;
use crate::positions::{PositionExchange, reject_behind};
use crate::trainer::{LocalTraining, VectorTrainer};
use crate::transport::{Ask, CallError};
use package::{check_package, load_package};
use run::JobRun;
use state::{Compiled, PartyCore, off_thread};

impl Party {
    /// Tells every authority the owner's decision about sums without this party. Those who have
    /// both results could subtract them and learn the figures that this party gave earlier. Without
    /// agreement such sums are not opened.
    ///
    /// # Errors
    /// [`PartyError::Call`].
    pub async fn decide_seen_alone(&self, agreed: bool) -> Result<(), PartyError> {
        self.set_seen_alone(agreed);
        self.inner.send_consent(agreed).await
    }

    /// This party's public keys.
    #[must_use]
    pub fn entry(&self) -> &RosterEntry {
        &self.inner.entry
    }

    /// The aggregator's jobs, oldest first.
    ///
    /// # Errors
    /// [`PartyError::Call`].
    pub async fn jobs(&self) -> Result<Vec<JobStatus>, PartyError> {
        self.list("").await
    }

    /// Those that have not ended, for who asks again and again.
    ///
    /// # Errors
    /// [`PartyError::Call`].
    pub async fn running_jobs(&self) -> Result<Vec<JobStatus>, PartyError> {
        self.list("?running=true").await
    }

    /// Returns up to `limit` running jobs that are younger than the job `after`, oldest first.
    ///
    /// # Errors
    /// [`PartyError::Call`].
    pub async fn running_jobs_after(
        &self,
        after: Option<Hex32>,
        limit: usize,
    ) -> Result<Vec<JobStatus>, PartyError> {
        let after = after.map(|job| format!("&after={job}")).unwrap_or_default();
        self.list(&format!("?running=true&limit={limit}{after}")).await
    }

    async fn list(&self, query: &str) -> Result<Vec<JobStatus>, PartyError> {
        let peer = "the aggregator";
        let ask = Ask::get(format!("{}/v1/jobs{query}", self.inner.aggregator_url));
        let answer = self.inner.http.insist(peer, &ask, MAX_JSON_BYTES).await?;
        Ok(from_json(&answer).map_err(|e| CallError::bad_answer(peer, &e))?)
    }

    /// Asks every service something that it tells parties alone: one that has removed this party
    /// refuses. The authorities also tell whether this store is an older copy, and whether they
    /// still know its jobs.
    ///
    /// # Errors
    /// [`PartyError::Call`]; [`PartyError::Refused`] with [`Code::StoreRolledBack`].
    pub async fn check_admission(&self) -> Result<(), PartyError> {
        self.inner.meet_authorities().await?;
        for authority in self.inner.trusted().authorities.clone() {
            let ask = Ask::get(format!("{}/v1/budget", authority.url));
            let peer = format!("authority {}", authority.key.name);
            self.inner.http.insist(&peer, &ask, MAX_JSON_BYTES).await?;
            let PartyCore { name: party, store, keys, http, .. } = &*self.inner;
            let (url, holder) = (&authority.url, &authority.key.name);
            let counter = PositionCounter { store, keys: &keys.identity, holder };
            PositionExchange { party, counter, http, url, waits: true }.compare(Vec::new()).await?;
        }
        reject_behind(&self.inner.store).await?;
        self.inner.check_memories(None).await?;
        self.running_jobs_after(None, 1).await.map(drop)
    }

    /// Joins a job, unless that is done already: fetches its manifest, waits until every authority
    /// signed it off, checks it against this party's minimums and pins, and stores it.
    ///
    /// # Errors
    /// [`PartyError::Refused`] with [`Code::BelowMinima`] or [`Code::BadManifest`],
    /// [`PartyError::Call`].
    pub async fn join(&self, job: Hash) -> Result<(), PartyError> {
        JobRun::load_or_join(&self.inner, job.into()).await.map(drop)
    }

    /// Asks to take part in a job before this party's data are read, so that nobody sees how long
    /// that takes.
    ///
    /// # Errors
    /// As [`Party::join`].
    pub async fn enter(&self, job: Hash) -> Result<(), PartyError> {
        self.inner.enter(&admission::admit(&self.inner, job.into(), None).await?).await
    }

    /// Takes part in a job until it ends, joining it first where that is still to do.
    ///
    /// Dropped or killed at any point, a later call goes on where this one stopped. One call per
    /// job at a time: a second one fails with
    /// [`StoreError::Conflict`](crate::store::StoreError::Conflict).
    ///
    /// # Errors
    /// [`PartyError`]; a rejection that names the aggregator means that its own signature stands
    /// under what was refused.
    pub async fn run(
        &self,
        job: Hash,
        trainer: impl LocalTraining + 'static,
    ) -> Result<Finished, PartyError> {
        self.drive(job, Box::new(trainer), None).await
    }

    /// As [`Party::run`]; `told` hears how many rounds' results are stored.
    fn drive(
        &self,
        job: Hash,
        trainer: Box<dyn LocalTraining>,
        told: Option<watch::Sender<u32>>,
    ) -> Compiled<'_, Finished> {
        self.take_part(job, async move {
            let mut run = JobRun::load_or_join(&self.inner, job.into()).await?;
            run.results.told = told;
            run.until_end(trainer).await
        })
    }

    /// Cosigns the services' logs while `run` takes part in a job, and leaves the job if it fails
    /// for good.
    fn take_part<'a, T: Send + 'a>(
        &'a self,
        job: Hash,
        run: impl Future<Output = Result<T, PartyError>> + Send + 'a,
    ) -> Compiled<'a, T> {
        let run: Compiled<'a, T> = Box::pin(run);
        Box::pin(async move {
            let running = self.inner.running.add(job.into());
            let done = self.inner.or_leave(job, self.inner.cosigning(job, run).await).await;
            drop(running);
            self.inner.tag_keys.forget(&job);
            if !matches!(&done, Err(PartyError::Call(error)) if error.is_transient()) {
                self.inner.erase_ended_jobs().await;
            }
            done
        })
    }

    /// Takes part in a job of plain sums with the vector that `vector` returns for each round, and
    /// returns all sums.
    ///
    /// # Errors
    /// As [`Party::run`], [`PartyError::Repeated`] among them; [`PartyError::Ended`] when the job
    /// fails or is cancelled. A vector equal to one of an earlier round is refused with
    /// [`Code::LabelReuse`].
    pub async fn sum(
        &self,
        job: Hash,
        vector: impl FnMut(u32) -> anyhow::Result<Vec<i64>> + Send + 'static,
    ) -> Result<Vec<SumResult>, PartyError> {
        self.start_sums(job, Box::new(VectorTrainer(vector))).await
    }

    fn start_sums(
        &self,
        job: Hash,
        trainer: Box<dyn LocalTraining>,
    ) -> Compiled<'_, Vec<SumResult>> {
        self.take_part(job, async move {
            let mut run = JobRun::load_or_join(&self.inner, job.into()).await?;
            let finished = run.until_end(trainer).await?;
            if finished.outcome != Outcome::Done {
                return Err(PartyError::Ended((&finished.outcome).into()));
            }
            run.job.sums().await
        })
    }

    /// Takes part in a vertical job with the columns of `table`, which must hold the job's
    /// identifiers and this party's block, and at the label holder the target.
    ///
    /// Dropped or killed at any point, a later call with the same table goes on where this one
    /// stopped.
    ///
    /// # Security
    /// With label noise, the label holder must get `table` from [`Party::bring`] or
    /// [`DataSource::read`]. In a table that was read without the job, one label can change how
    /// other cells are read, and the noise does not cover that.
    ///
    /// # Errors
    /// As [`Party::run`]; [`PartyError::Training`] when the table does not fit the job.
    pub async fn run_vertical(
        &self,
        job: Hash,
        table: Table,
    ) -> Result<VerticalFinished, PartyError> {
        self.start_vertical(job, table).await
    }

    fn start_vertical(&self, job: Hash, table: Table) -> Compiled<'_, VerticalFinished> {
        self.take_part(job, vertical::run(&self.inner, job, table))
    }

    /// Takes part in a payments job: a bank answers until the job ends; the network trains, scores
    /// and ends it.
    ///
    /// Dropped or killed at any point, a later call with the same data goes on where this one
    /// stopped.
    ///
    /// # Errors
    /// As [`Party::run`]; [`PartyError::Config`] when `part` is not this party's in the job, or
    /// payments do not fit it; [`PartyError::Refused`] when the model version failed.
    pub async fn run_payments(
        &self,
        job: Hash,
        part: PaymentsPart,
    ) -> Result<PaymentsFinished, PartyError> {
        self.start_payments(job, part).await
    }

    fn start_payments(&self, job: Hash, part: PaymentsPart) -> Compiled<'_, PaymentsFinished> {
        self.take_part(job, payments::run(&self.inner, job, part))
    }

    /// Tells the other parties of a job that this one takes no part: a signed code, and nothing of
    /// its data. The party may join again once the reason is gone.
    ///
    /// [`Party::run`] and the calls like it say so by themselves when they fail for good.
    ///
    /// # Errors
    /// [`PartyError::Call`]; [`PartyError::Config`] when the job uses an authority that this party
    /// is not enrolled at.
    pub async fn leave(&self, job: Hash, code: Code) -> Result<(), PartyError> {
        self.inner.leave(&job.into(), code).await
    }

    /// What a job computes.
    ///
    /// # Errors
    /// [`PartyError::Call`].
    pub async fn workload(&self, job: Hash) -> Result<Workload, PartyError> {
        match self.manifest(job).await {
            // A kept model outlives the aggregator's record of its training.
            Err(PartyError::Call(error)) if error.is(Code::UnknownJob) => {
                Ok(self.inner.find_joined(job).await?.ok_or(error)?.workload)
            }
            manifest => Ok(manifest?.workload),
        }
    }

    /// The model that a job of rounds left here, with who stands behind it.
    ///
    /// # Errors
    /// [`PartyError::Call`], failures of the store.
    pub async fn model(&self, job: Hash, finished: &Finished) -> Result<ModelFile, PartyError> {
        Ok(self.model_document(job, finished).await?.file)
    }

    /// As [`Party::model`], with what the job took from earlier jobs.
    ///
    /// # Errors
    /// As [`Party::model`].
    pub async fn model_document(
        &self,
        job: Hash,
        finished: &Finished,
    ) -> Result<ModelDocument, PartyError> {
        let manifest = self.manifest(job).await?;
        let opened = |record: &Signed<ResultRecord>| Ok((&record.peek()?).into());
        let records = self.results(job).await?;
        let history = records.iter().map(opened).collect::<Result<_, Rejection>>()?;
        let file = ModelFile::new(&manifest, ModelState::clone(&finished.model), history);
        let mut model = ModelDocument::new(file, &manifest);
        model.provenance.class_rows = self.read_class_rows(&manifest).await;
        // The model is whole without these figures, which the aggregator computes.
        if let Ok(status) = self.status(job).await {
            let id = Hex32::from(job).to_string();
            model.add_status(&status, self.inner.companions(&id).await.unwrap_or_default());
        }
        for detail in
            model.describe_absent_parties().into_iter().chain(model.describe_discarded_trees())
        {
            self.inner.report(&PartyEvent::DataNote { detail });
        }
        Ok(model)
    }

    /// The accepted result records of a job, oldest first: what an auditor checks.
    ///
    /// # Errors
    /// Failures of the store.
    pub async fn results(&self, job: Hash) -> Result<Vec<Signed<ResultRecord>>, PartyError> {
        records::records(&self.inner, &job.into()).await
    }

    /// Closes the store; running jobs fail.
    pub async fn close(self) {
        self.inner.store.clone().close().await;
    }
}
