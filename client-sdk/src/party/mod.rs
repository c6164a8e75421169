//! A party: connects, joins jobs, trains when a round opens, and checks every result.
//!
//! ```no_run
//! # async fn example(id: &str) -> anyhow::Result<()> {
//! use quorate_client::{Party, PartyConfig, api::Hex32};
//! let job = id.parse::<Hex32>()?.into();
//! let config = PartyConfig::new("bank-1", "http://127.0.0.1:7100", "./bank-1")?
//!     .authority("http://127.0.0.1:7101").authority("http://127.0.0.1:7102");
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
//! [`PartyConfig::allow_repeated_plaintexts`] is set: the store remembers their roots for good, and vectors by their
//! [numbers](crate::numbers), whatever their encoding. Where a
//! job adds noise, the stored plaintext holds this party's share of it: a retry draws no other, and
//! sums of other jobs over the same data are protected by theirs.
//!
//! In a threshold job the store also holds this party's share of the key, from the making of the key
//! to the end of the job.
//!
//! A party keeps account of the privacy budget of its data in its store, whatever the jobs say about
//! theirs: see [`PartyConfig::max_epsilon`].

mod bound;
mod calls;
mod config;
mod contribute;
mod cosigning;
pub(crate) mod data;
mod differencing_guard;
mod discovery;
mod ending;
mod error;
mod event;
pub(crate) mod finding;
mod holder;
mod job;
mod leaving;
mod log_records;
pub(crate) mod own_checks;
mod payments;
mod recomputing;
mod records;
mod reuse_guard;
mod rounds;
mod run;
mod sealing;
mod sums;
mod tables;
mod totals;
mod training;
mod trusted;
mod vertical;
mod waiting;
pub(crate) mod worse_model;

pub use config::PartyConfig;
pub use data::{DataSource, PartyData, reads_first};
pub use error::PartyError;
pub use event::{Events, PartyEvent};
pub use log_records::{read_bank_records, read_log_policy};
pub use payments::{NetworkFinished, NetworkTask, PaymentsFinished, PaymentsPart};
pub use rounds::{Mean, Rounds};
pub use vertical::VerticalFinished;
pub use vertical::trees::VerticalTreesFinished;
pub use waiting::ThrottledMessage;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use quorate_crypto::keys::VerifyKey;
use quorate_crypto::merkle::Hash;
use quorate_protocols::internal::SALT_HEADER;
use quorate_protocols::job::{AcceptancePolicy, JobPackage, Manifest, Outcome, RosterEntry};
use quorate_protocols::machine::{AuditEvent, Output};
use quorate_protocols::model::ModelState;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::role::Role;
use quorate_protocols::round::messages::{Join, Message, ResultRecord};
use quorate_protocols::wire::{MAX_MESSAGE_BYTES, Name, Signed, decode};
use quorate_protocols::workload::Workload;
use quorate_runtime::internal::{close_limits, open_accountant};
use tokio::sync::watch;

use crate::accountant::{Accountant, BudgetError};
use crate::address::service_address;
use crate::api::{AcceptedSubmissions, Hex32, JobStatus, MAX_JSON_BYTES, ServiceAnswer, from_json};
use crate::backoff::Backoff;
use crate::clock::now_ms;
use crate::host::{Host, RoleStep};
use crate::identity::StoredIdentity;
use crate::joining;
use crate::keys::{self, PinnedAuthority};
use crate::learn::data::Table;
use crate::learn::model_document::ModelDocument;
use crate::learn::model_file::ModelFile;
use crate::machine::{Recorder, log_line, rejected};
use crate::store::{Batch, Store, StoreOptions};
use crate::trainer::{LocalTraining, VectorTrainer};
use crate::transport::{Ask, CallError, Transport};
use crate::vectors::EngineError;
use run::JobRun;
use trusted::{Trusted, TrustedAuthorities};
use waiting::LogThrottle;

/// The account of a party that keeps one for all its data.
pub const DEFAULT_DATA_SET: &str = "default";

/// Clocks further apart than this are reported.
const MAX_SKEW_MS: u64 = 30_000;

/// How a run ended.
#[derive(Clone, Debug)]
pub struct Finished {
    /// How the job ended.
    pub outcome: Outcome,
    /// Rounds whose results were accepted.
    pub rounds: u32,
    /// The model after the last of them.
    pub model: Arc<ModelState>,
}

/// An opened sum of plain vectors.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SumResult {
    /// Round.
    pub round: u32,
    /// Who is in the sum.
    pub members: Vec<Name>,
    /// The sum.
    pub values: Vec<i64>,
}

/// A future that is compiled in this crate. An `async fn` is compiled again in each crate that awaits it, so the public
/// functions await private ones that return this type.
type Compiled<'a, T> = BoxFuture<'a, Result<T, PartyError>>;

/// A connected party; clones share it.
#[derive(Clone)]
pub struct Party {
    inner: Arc<PartyCore>,
}

struct PartyCore {
    store: Store,
    http: Transport,
    name: Name,
    keys: StoredIdentity,
    entry: RosterEntry,
    tenant: Name,
    aggregator_url: String,
    aggregator: VerifyKey,
    authorities: TrustedAuthorities,
    allow_repeated_plaintexts: bool,
    data_set: Name,
    /// Held while it is noted with whom the data set is counted.
    counting: tokio::sync::Mutex<Option<differencing_guard::Settled>>,
    /// Held while the history of a data set changes.
    table_turn: Arc<tokio::sync::Mutex<()>>,
    /// Whether every authority knows that a small change of a table is no companion.
    marks_small_changes: bool,
    ledgers: Accountant,
    noise_seed: Option<[u8; 32]>,
    replayable: bool,
    events: Arc<LogThrottle>,
    /// Whether the aggregator takes headers with an extension.
    extends: AtomicBool,
    /// Whether the owner agrees that the only other party learns this one's own figures.
    seen_alone: AtomicBool,
    sealing: sealing::SealingPolicy,
    tag_keys: totals::TagKeys,
    cosigner: cosigning::PartyCosigner,
    running: ending::RunningJobs,
    /// The job whose package was fetched last, and that package. Joining reads it three times, and it never changes.
    last_package: tokio::sync::Mutex<Option<(Hex32, Bytes)>>,
}

impl PartyCore {
    fn report(&self, event: &PartyEvent) {
        self.events.say(event);
    }

    /// Whether the aggregator takes headers with an extension.
    fn takes_extensions(&self) -> bool {
        self.extends.load(Ordering::Relaxed)
    }

    /// Whether the owner agrees that others may learn this party's own figures.
    fn is_seen_alone(&self) -> bool {
        self.allow_repeated_plaintexts || self.seen_alone.load(Ordering::Relaxed)
    }

    /// Asks the aggregator what it accepts: another version may have taken its place.
    async fn ask_accepted(&self) -> Result<(), PartyError> {
        let answer = keys::ask_aggregator(&self.http, &self.aggregator_url).await?;
        self.accept(answer.accepts);
        Ok(())
    }

    /// # Security
    /// An aggregator can falsely report an old version. The hash of a ciphertext then helps only all authorities together, and
    /// with the aggregator they can read everything anyway. [`PartyCore::check_downgrade`] protects the versions of tables.
    fn accept(&self, accepts: AcceptedSubmissions) {
        let extends = accepts.takes_extensions();
        if self.extends.swap(extends, Ordering::Relaxed) && !extends {
            tracing::warn!(
                "the aggregator runs an older version: the authorities together could test guesses of this party's \
                 numbers. Ask its operator to upgrade it"
            );
        }
    }

    /// Refuses a new job whose exact counts would show this party's own to the only other one, unless the owner agreed.
    fn check_seen_alone(&self, manifest: &Manifest) -> Result<(), PartyError> {
        if manifest.shows_lone_party() && !self.is_seen_alone() {
            return Err(PartyError::SeenAlone { title: manifest.title.clone() });
        }
        Ok(())
    }

    fn job_url(&self, job: &Hex32) -> String {
        format!("{}/v1/jobs/{job}", self.aggregator_url)
    }

    fn recorder<'a>(&'a self, job: &'a str) -> Recorder<'a> {
        let (store, accountant) = (&self.store, &self.ledgers);
        Recorder { store, ledgers: accountant, actor: self.name.as_str(), job }
    }

    /// Handles an event and applies the step together with `rows`.
    async fn handle<R: Role>(
        &self,
        about: (&str, Option<u32>),
        host: &mut Host<R>,
        event: R::Event,
        rows: Batch,
    ) -> Result<Result<Vec<Output<Message, R::Work>>, Rejection>, PartyError> {
        let step = host.prepare(&self.keys.identity, event).await;
        let step = step.map_err(|_| EngineError::Interrupted)??;
        self.apply(about, host, step.with_rows(rows)).await
    }

    /// Applies a step of `job` in `round`. If the machine rejected the event, logs and returns the rejection.
    async fn apply<R: Role>(
        &self,
        (job, round): (&str, Option<u32>),
        host: &mut Host<R>,
        step: RoleStep<R>,
    ) -> Result<Result<Vec<Output<Message, R::Work>>, Rejection>, PartyError> {
        let outputs = match host.apply(self.recorder(job), step).await {
            Ok(applied) => applied.outputs,
            Err(error) => return Err(self.unpaid((job, round), error).await?),
        };
        let Some(rejection) = rejected(&outputs).cloned() else { return Ok(Ok(outputs)) };
        self.recorder(job).log(&outputs).await?;
        let (code, detail) = (rejection.code.as_str().to_owned(), rejection.detail.clone());
        self.report(&PartyEvent::Refused { code, detail });
        Ok(Err(rejection))
    }

    /// Why something is not charged; logged and reported when the budget is spent.
    async fn unpaid(
        &self,
        (job, round): (&str, Option<u32>),
        error: BudgetError,
    ) -> Result<PartyError, PartyError> {
        let rejection = match error {
            BudgetError::Refused(rejection) => rejection,
            BudgetError::Store(error) => return Err(error.into()),
        };
        let audit_event =
            AuditEvent { round, ..AuditEvent::job("budget.spent", rejection.detail.clone()) };
        let audit_event = log_line(job, self.name.as_str(), &audit_event);
        self.store.commit(Batch::new().fact(audit_event)).await?;
        let (round, detail) = (round.unwrap_or(0), rejection.detail.clone());
        self.report(&PartyEvent::BudgetSpent { round, detail });
        Ok(rejection.into())
    }

    /// Asks to take part, or to be invited from the next attempt on.
    async fn ask_in(&self, job: &Hex32, manifest: &Manifest) -> Result<(), PartyError> {
        let certificates = self.certificates_for(manifest)?;
        let join = Join { manifest: manifest.hash(), entry: self.entry.clone(), certificates };
        let join = join.signed(&self.keys.identity).to_wire();
        let key = self.find_tag_key(job, manifest).await?;
        let offer = key.map(|key| format!("?tag_key={}", key.id())).unwrap_or_default();
        let ask = Ask::post(format!("{}/parties{offer}", self.job_url(job)), join);
        let ask = ask.with_header(SALT_HEADER, "1".to_owned());
        match self.http.insist(calls::AGGREGATOR, &ask, MAX_MESSAGE_BYTES).await {
            // The job is over, as the next view will say.
            Err(error) if error.is(Code::WrongState) => Ok(()),
            done => Ok(done.map(drop)?),
        }
    }

    /// `theirs` was read between our clock's `sent` and now.
    fn check_clock(&self, peer: &str, sent: u64, theirs: u64) {
        let now = now_ms();
        if theirs.saturating_add(MAX_SKEW_MS) < sent || theirs > now.saturating_add(MAX_SKEW_MS) {
            let skew_ms =
                i64::try_from(theirs).unwrap_or(i64::MAX) - i64::try_from(now).unwrap_or(i64::MAX);
            tracing::warn!(peer, skew_ms, "clocks differ by over 30 seconds");
            self.report(&PartyEvent::ClockSkew { peer: peer.to_owned(), skew_ms });
        }
    }
}

impl Party {
    /// Opens the store, loads or makes keys, pins the services, and enrols at every authority.
    ///
    /// # Errors
    /// [`StoreError::Locked`](crate::store::StoreError::Locked) when another process uses the store; [`PartyError::ChangedPin`],
    /// [`PartyError::Call`], [`PartyError::Config`].
    pub async fn connect(config: PartyConfig) -> Result<Self, PartyError> {
        Self::connect_with(config, &StoreOptions::default()).await
    }

    /// As [`Party::connect`], with a key for the store's secrets and a witness. A store that is older than its
    /// witness knows it begins new keys at all authorities, because it no longer knows what it gave away.
    ///
    /// # Errors
    /// As [`Party::connect`].
    pub async fn connect_with(config: PartyConfig, how: &StoreOptions) -> Result<Self, PartyError> {
        Self::start_connecting(config, how).await
    }

    fn start_connecting(config: PartyConfig, how: &StoreOptions) -> Compiled<'_, Self> {
        Box::pin(Self::open_and_enrol(config, how))
    }

    async fn open_and_enrol(config: PartyConfig, how: &StoreOptions) -> Result<Self, PartyError> {
        if config.authorities.is_empty() {
            return Err(PartyError::Config("name at least one authority".to_owned()));
        }
        if config.max_epsilon.is_some_and(|epsilon| !(epsilon.is_finite() && epsilon >= 0.0)) {
            return Err(PartyError::Config(
                "max_epsilon must be a number of at least 0".to_owned(),
            ));
        }
        let data_set = match config.data_set {
            Some(name) => name,
            None => Name::new(DEFAULT_DATA_SET)?,
        };
        if config.noise_seed.is_some() {
            tracing::warn!(
                "the noise comes from a given seed, so it hides nothing from anyone who knows the seed"
            );
        }
        if config.replayable {
            tracing::warn!(
                "the data for replaying a vertical job is kept, and can undo the label noise"
            );
        }
        let address =
            |text: &str| service_address(text).map_err(|why| PartyError::Config(why.to_string()));
        let aggregator_url = address(&config.aggregator)?;
        let urls =
            config.authorities.iter().map(|url| address(url)).collect::<Result<Vec<_>, _>>()?;
        let store = joining::open(&config.store, how).await?;
        let events = Arc::new(LogThrottle::new(config.events));
        let throttle = Arc::clone(&events);
        let http = Transport::new(config.patience)?
            .telling(move |error| throttle.say(&PartyEvent::Waiting { why: error.to_string() }));
        keys::pin_party(&store, &config.name).await?;
        if store.was_rolled_back().await? {
            close_limits(&store).await?;
        }
        store.seal_inputs().await?;
        joining::trust(&store, &http).await?;
        let ServiceAnswer { info: aggregator, accepts } =
            keys::meet_and_ask_aggregator(&store, &http, &aggregator_url).await?;
        if config.tenant.as_ref().is_some_and(|tenant| *tenant != aggregator.tenant) {
            let other = format!("the aggregator serves tenant {}", aggregator.tenant);
            return Err(PartyError::Config(other));
        }
        let mut authorities: Vec<PinnedAuthority> = Vec::new();
        let (mut clocks, mut marks_small_changes) = (Vec::new(), true);
        for url in &urls {
            let sent = now_ms();
            let (authority, clock, taken) = keys::meet_and_ask(&store, &http, url).await?;
            if accepts.takes_extensions() && !taken.takes_extensions() {
                return Err(PartyError::Config(format!(
                    "authority {} runs an older version than the aggregator and this party, and would refuse this party's \
                     submissions: upgrade it first",
                    authority.key.name
                )));
            }
            if authority.tenant != aggregator.tenant {
                return Err(PartyError::Config(format!(
                    "authority {} serves tenant {}, the aggregator {}",
                    authority.key.name, authority.tenant, aggregator.tenant
                )));
            }
            marks_small_changes &= taken.submit_header >= 3;
            clocks.extend(clock.map(|theirs| (authority.key.name.to_string(), sent, theirs)));
            authorities.push(authority);
        }
        let (keys, _) = keys::enrol(&store, &http, &config.name, &authorities).await?;
        let certificates = keys::all_certificates(&store).await?;
        let policy = AcceptancePolicy::with_limit(config.minima, config.max_epsilon);
        let (limit, account) = (config.max_epsilon, Some(data_set.clone()));
        let ledgers = open_accountant(&store, limit, account, policy.require_noise).await?;
        let trusted = Trusted::new(authorities, certificates, policy.clone())?;
        let inner = PartyCore {
            store,
            http,
            entry: keys::entry(&config.name, &keys),
            name: config.name,
            keys,
            tenant: aggregator.tenant,
            aggregator_url,
            aggregator: aggregator.verify.into(),
            authorities: TrustedAuthorities::new(policy, trusted),
            allow_repeated_plaintexts: config.allow_repeated_plaintexts,
            ledgers,
            data_set,
            counting: tokio::sync::Mutex::default(),
            table_turn: Arc::default(),
            marks_small_changes,
            noise_seed: config.noise_seed,
            replayable: config.replayable,
            events,
            extends: AtomicBool::new(true),
            seen_alone: AtomicBool::new(false),
            sealing: sealing::SealingPolicy::default(),
            tag_keys: totals::TagKeys::default(),
            cosigner: cosigning::PartyCosigner::default(),
            running: ending::RunningJobs::default(),
            last_package: tokio::sync::Mutex::default(),
        };
        inner.accept(accepts);
        for (peer, sent, theirs) in clocks {
            inner.check_clock(&peer, sent, theirs);
        }
        inner.report(&PartyEvent::Connected { party: inner.name.clone(), epoch: inner.keys.epoch });
        inner.erase_ended_jobs().await;
        Ok(Self { inner: Arc::new(inner) })
    }

    /// Says whether the owner agrees that others may learn this party's own figures, down to single rows: as one of two parties
    /// behind exact counts, as the only new party, or as the only one whose table has changed. Without agreement, which is the
    /// default, this party takes no part in such sums.
    pub fn set_seen_alone(&self, agreed: bool) {
        self.inner.seen_alone.store(agreed, Ordering::Relaxed);
    }

    /// Tells every authority the owner's decision about sums without this party. Those who have both results could subtract
    /// them and learn the figures that this party gave earlier. Without agreement such sums are not opened.
    ///
    /// # Errors
    /// [`PartyError::Call`].
    pub async fn decide_seen_alone(&self, agreed: bool) -> Result<(), PartyError> {
        self.set_seen_alone(agreed);
        self.inner.send_consent(agreed).await
    }

    /// Sets whether this party leaves a job with [`Code::LogUnseen`] if a quorum of the parties does not cosign the services' logs.
    ///
    /// By default the party only warns about a missing proof. It always leaves with [`Code::LogForked`] if a log contradicts itself.
    pub fn require_cosigned(&self, is_required: bool) {
        self.inner.cosigner.is_required.store(is_required, Ordering::Relaxed);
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
        let mut jobs = self.list("?running=true").await?;
        // An aggregator of an earlier version tells all.
        jobs.retain(|job| job.outcome.is_none());
        Ok(jobs)
    }

    /// Returns up to `limit` running jobs that are younger than the job `after`, oldest first.
    ///
    /// An aggregator of an earlier version ignores both arguments and returns all running jobs.
    ///
    /// # Errors
    /// [`PartyError::Call`].
    pub async fn running_jobs_after(
        &self,
        after: Option<Hex32>,
        limit: usize,
    ) -> Result<Vec<JobStatus>, PartyError> {
        let after = after.map(|job| format!("&after={job}")).unwrap_or_default();
        let mut jobs = self.list(&format!("?running=true&limit={limit}{after}")).await?;
        jobs.retain(|job| job.outcome.is_none());
        Ok(jobs)
    }

    async fn list(&self, query: &str) -> Result<Vec<JobStatus>, PartyError> {
        let peer = "the aggregator";
        let ask = Ask::get(format!("{}/v1/jobs{query}", self.inner.aggregator_url));
        let answer = self.inner.http.insist(peer, &ask, MAX_JSON_BYTES).await?;
        Ok(from_json(&answer).map_err(|e| CallError::bad_answer(peer, &e))?)
    }

    /// Asks every service something that it tells parties alone: one that has removed this party refuses.
    ///
    /// # Errors
    /// [`PartyError::Call`].
    pub async fn check_admission(&self) -> Result<(), PartyError> {
        for authority in self.inner.trusted().authorities.clone() {
            let ask = Ask::get(format!("{}/v1/budget", authority.url));
            let peer = format!("authority {}", authority.key.name);
            self.inner.http.insist(&peer, &ask, MAX_JSON_BYTES).await?;
        }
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

    /// Asks to take part in a job before this party's data are read, so that nobody sees how long that takes.
    ///
    /// # Errors
    /// As [`Party::join`].
    pub async fn enter(&self, job: Hash) -> Result<(), PartyError> {
        let (inner, job) = (&self.inner, Hex32::from(job));
        let package = fetch_package(inner, &job).await?;
        inner.trusted().minima.check(&package.manifest)?;
        package.verify()?;
        inner.ask_in(&job, &package.manifest).await
    }

    /// Takes part in a job until it ends, joining it first where that is still to do.
    ///
    /// Dropped or killed at any point, a later call goes on where this one stopped. One call per
    /// job at a time: a second one fails with [`StoreError::Conflict`](crate::store::StoreError::Conflict).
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

    /// Cosigns the services' logs while `run` takes part in a job, and leaves the job if it fails for good.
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
    /// As [`Party::run`], [`PartyError::Repeated`] among them; [`PartyError::Ended`] when the job fails or is cancelled. A vector equal
    /// to one of an earlier round is refused with [`Code::LabelReuse`].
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

    /// Takes part in a vertical job with the columns of `table`, which must hold the job's identifiers
    /// and this party's block, and at the label holder the target.
    ///
    /// Dropped or killed at any point, a later call with the same table goes on where this one stopped.
    ///
    /// # Security
    /// With label noise, the label holder must get `table` from [`Party::bring`] or [`DataSource::read`]. In a table that
    /// was read without the job, one label can change how other cells are read, and the noise does not cover that.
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

    /// Takes part in a payments job: a bank answers until the job ends; the network trains, scores and
    /// ends it.
    ///
    /// Dropped or killed at any point, a later call with the same data goes on where this one stopped.
    ///
    /// # Errors
    /// As [`Party::run`]; [`PartyError::Config`] when `part` is not this party's in the job, or payments
    /// do not fit it; [`PartyError::Refused`] when the model version failed.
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

    /// Tells the other parties of a job that this one takes no part: a signed code, and nothing of its
    /// data. The party may join again once the reason is gone.
    ///
    /// [`Party::run`] and the calls like it say so by themselves when they fail for good.
    ///
    /// # Errors
    /// [`PartyError::Call`]; [`PartyError::Config`] when the job uses an authority that this party is
    /// not enrolled at.
    pub async fn leave(&self, job: Hash, code: Code) -> Result<(), PartyError> {
        self.inner.leave(&job.into(), code).await
    }

    /// What a job computes.
    ///
    /// # Errors
    /// [`PartyError::Call`].
    pub async fn workload(&self, job: Hash) -> Result<Workload, PartyError> {
        Ok(self.manifest(job).await?.workload)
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
        // The model is whole without these figures, which the aggregator computes.
        if let Ok(status) = self.status(job).await {
            let id = Hex32::from(job).to_string();
            // An aggregator of an earlier version compares no tables.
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

/// Runs a computation on the blocking pool.
async fn off_thread<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, PartyError> {
    let done = crate::ports::compute(work).await;
    done.map_err(|_| EngineError::Interrupted.into())
}

/// Fetches the package of a job to join, waiting until every authority approved. A new job must not name people or accounts.
async fn fetch_package(inner: &PartyCore, job: &Hex32) -> Result<JobPackage, PartyError> {
    let package = load_package(inner, job).await?;
    inner.sealing.check(&package.manifest)?;
    inner.tag_keys.check(&package.manifest)?;
    inner.check_values(&package.manifest).await?;
    Ok(package)
}

/// Fetches a job's package, waiting until every authority approved.
async fn load_package(inner: &PartyCore, job: &Hex32) -> Result<JobPackage, PartyError> {
    let known = inner.last_package.lock().await.clone();
    if let Some((_, answer)) = known.filter(|(known, _)| known == job) {
        // The party's keys and pins can have changed since.
        return check_package(inner, job, &answer).await;
    }
    let peer = "the aggregator";
    let ask = Ask::get(format!("{}/package", inner.job_url(job)));
    let mut backoff = Backoff::new();
    let answer: Bytes = loop {
        match inner.http.insist(peer, &ask, MAX_MESSAGE_BYTES).await {
            Err(error) if error.is(Code::WrongState) => {
                inner.report(&PartyEvent::Waiting { why: error.to_string() });
                backoff.wait().await;
            }
            done => break done?,
        }
    };
    let package = check_package(inner, job, &answer).await?;
    // A package with a false approval must not keep the party from fetching the true one.
    if package.verify().is_ok() {
        *inner.last_package.lock().await = Some((*job, answer));
    }
    Ok(package)
}

/// Decodes a package, and checks that it belongs to `job` and to this party's services.
async fn check_package(
    inner: &PartyCore,
    job: &Hex32,
    answer: &[u8],
) -> Result<JobPackage, PartyError> {
    let peer = "the aggregator";
    let package: JobPackage = decode(answer).map_err(|e| CallError::bad_answer(peer, &e))?;
    let manifest = &package.manifest;
    let refuse = |why: &str| Err(Rejection::new(Code::BadManifest, why).into());
    if manifest.hash() != Hash::from(*job) {
        return refuse("the manifest belongs to another job");
    }
    // A party that joined a job before the aggregator replaced its key must still learn how the job ended.
    let is_in = inner.store.has_machine(&job.to_string()).await?;
    if manifest.tenant != inner.tenant || (manifest.aggregator != inner.aggregator && !is_in) {
        return refuse("the manifest names another tenant or aggregator than this party's");
    }
    inner.follow_authorities(manifest).await?;
    let trusted = inner.trusted();
    let counts = |key| trusted.is_current(key) || (is_in && trusted.knows(key));
    if !manifest.authorities.iter().all(counts) {
        return Err(Rejection::new(
            Code::BelowMinima,
            "the manifest names an authority at which this party is not enrolled, or a key that the authority has \
             replaced since; check --authority, or create the job again",
        )
        .into());
    }
    Ok(package)
}

// The names in released versions.
#[doc(hidden)]
pub use self::{PartyData as Data, ThrottledMessage as Told};
