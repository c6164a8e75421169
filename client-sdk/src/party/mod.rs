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

mod config;
pub(crate) mod connecting;
pub(crate) mod job_end;
pub(crate) mod results;

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_crypto::merkle::Hash;
use quorate_models::internal::Remark;
use quorate_protocols::job::{Manifest, Outcome, RosterEntry};
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::Contribution;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::messages::ResultRecord;
use quorate_protocols::wire::{Name, Signed};
use quorate_protocols::workload::Workload;

pub use self::config::PartyConfig;
use self::connecting::PartySettings;
use crate::api::{Hex32, JobStatus};
use crate::erasure::erase_job;
use crate::error::NoColumn;
pub use crate::error::PartyError;
pub use crate::event::{Events, PartyEvent};
pub use crate::horizontal::outcome::{Finished, SumResult};
use crate::horizontal::repeats::find_earlier_sum;
pub use crate::horizontal::rounds::{Mean, Rounds};
use crate::horizontal::rounds::{read_class_rows, read_last_mean};
use crate::horizontal::run::{JobRun, run_rounds, run_sums};
use crate::input::checks::binds_every_job;
use crate::input::data::{CheckedInput, JobInput};
pub use crate::input::data::{PartyData, reads_first};
pub use crate::input::payments::{NetworkTask, PaymentsPart};
use crate::input::reader::JobReader;
pub use crate::input::source::DataSource;
use crate::input::trainer::{LocalTraining, VectorTrainer};
use crate::learn::model_document::ModelDocument;
use crate::learn::model_file::ModelFile;
use crate::payments::kept::foretell;
use crate::payments::labels::LabelJob;
use crate::payments::run_payments;
pub use crate::payments::scorer::PaymentScorer;
pub use crate::payments::{NetworkFinished, PaymentsFinished};
use crate::peers::Peers;
use crate::peers::authorities::confirm_membership;
use crate::peers::discovery::{fetch_manifests, list_jobs, offer};
use crate::peers::leaving::leave_job;
pub use crate::peers::log_records::{read_bank_records, read_log_policy};
use crate::peers::package::load_package;
use crate::policy::Policy;
use crate::policy::admission::{admit, check_accepted, judge_job};
pub use crate::policy::decision::DEFAULT_DATA_SET;
use crate::policy::decision::{PolicyChange, answer_job};
use crate::policy::owner_rules::OwnerRules;
use crate::policy::table_memory::ChangedRows;
use crate::policy::tables::send_consent;
use crate::records::{find_joined, list_job_ids, list_results};
use crate::schema_file::SchemaDocument;
use crate::store::StoreOptions;
use crate::table::Table;
pub use crate::vertical::VerticalFinished;
use crate::vertical::run_linear;
pub use crate::vertical::trees::VerticalTreesFinished;
use crate::vertical::trees::run_trees;
pub use quorate_models::internal::PaymentScore;
pub use quorate_protocols::pv4fad::QueryAnswer;

/// A connected party; clones share it.
#[derive(Clone)]
pub struct Party {
    peers: Arc<Peers>,
    policy: Arc<Policy>,
}

impl Party {
    /// Opens the store, loads or makes keys, pins the services, and enrols at every authority. A party
    /// that has had jobs waits for an absent authority only before it takes part in one.
    ///
    /// # Errors
    /// [`StoreError::Locked`](crate::store::StoreError::Locked) when another process uses the
    /// store; [`PartyError::ChangedPin`], [`PartyError::Call`], [`PartyError::Config`].
    pub async fn connect(config: PartyConfig) -> Result<Self, PartyError> {
        Self::connect_with(config, &StoreOptions::default()).await
    }

    /// As [`Party::connect`], with a key for the store's secrets and a witness. A store that is
    /// older than its witness knows it begins new keys at all authorities, because it no longer
    /// knows what it gave away.
    ///
    /// # Errors
    /// As [`Party::connect`].
    pub async fn connect_with(config: PartyConfig, how: &StoreOptions) -> Result<Self, PartyError> {
        let mut rules = OwnerRules::default();
        rules.minima = config.minima.clone();
        rules.data_set.clone_from(&config.data_set);
        rules.allow_reuse = config.allow_repeated_plaintexts;
        PartySettings { services: config, store: how.clone(), rules, remarks: None }.connect().await
    }

    /// This party's name.
    #[must_use]
    pub fn name(&self) -> &Name {
        &self.peers.name
    }

    /// Changes the policy of this party's store, as `quorate party decide` does, and returns it in words. It binds the jobs
    /// that the party joins or resumes from now on.
    ///
    /// # Errors
    /// If the settings contradict each other or what the rows have paid; failures of the store.
    pub async fn decide(&self, change: &PolicyChange) -> anyhow::Result<String> {
        self.policy.decide(change).await
    }

    /// Consents to one job whose protection the policy does not allow, as `quorate party approve` does.
    /// [`Manifest::describe_protection`] says what the job reveals.
    ///
    /// # Errors
    /// If the store's folder cannot be written.
    pub fn approve(&self, job: Hash) -> std::io::Result<()> {
        answer_job(&self.policy.folder, job.into(), true)
    }

    /// Says whether the owner agrees that others may learn this party's own figures, down to single
    /// rows: as one of two parties behind an exact sum, as the only new party, or as the only one
    /// whose table has changed. Without agreement, which is the default, this party takes no part
    /// in such sums.
    pub fn set_seen_alone(&self, agreed: bool) {
        self.policy.edit_rules(|rules| rules.seen_alone = agreed);
    }

    /// Sets whether this party leaves a job with [`Code::LogUnseen`] if a quorum
    /// of the parties does not cosign the services' logs.
    ///
    /// By default the party only warns about a missing proof. It always leaves if a log contradicts itself.
    pub fn require_cosigned(&self, is_required: bool) {
        self.policy.edit_rules(|rules| rules.require_cosigned = is_required);
    }

    /// Sets the owner's schema file. It names the customers, and the differencing guard judges the rows that have a label by it.
    ///
    /// # Security
    /// A creator that chooses the target can choose a class that only one row has.
    #[doc(hidden)]
    pub fn pin_own_schema(&self, schema: SchemaDocument) {
        self.policy.edit_rules(|rules| rules.schema = Some(Arc::new(schema)));
    }

    /// Whether this party may take part in a job: its policy allows it, it is above its minimums and, where it names its
    /// parties, names this one.
    ///
    /// # Errors
    /// [`Code::BelowMinima`], [`Code::UnknownParty`].
    pub fn accepts(&self, manifest: &Manifest) -> Result<(), Rejection> {
        check_accepted(&self.peers, &self.policy, manifest)
    }

    /// Whether this party may join a job, or resume one that it has joined. Beyond what the party
    /// [accepts](Party::accepts), a new job must fit its budgets, and name neither people nor
    /// accounts.
    ///
    /// # Errors
    /// Those of [`Party::accepts`]; [`PartyError::NoConsent`], [`Code::BudgetSpent`], [`Code::BadManifest`]; failures of the
    /// store.
    pub async fn may_join(&self, manifest: &Manifest) -> Result<(), PartyError> {
        judge_job(&self.peers, &self.policy, manifest).await
    }

    /// Warns the owner with a [`PartyEvent::DataNote`] if a job's sums or queries give rows away.
    #[doc(hidden)]
    pub fn warn_of_leaks(&self, manifest: &Manifest) {
        self.policy.leaks.warn(&self.peers, manifest);
    }

    /// Tells every authority the owner's decision about sums without this party. Those who have
    /// both results could subtract them and learn the figures that this party gave earlier. Without
    /// agreement such sums are not opened.
    ///
    /// # Errors
    /// [`PartyError::Call`].
    pub async fn decide_seen_alone(&self, agreed: bool) -> Result<(), PartyError> {
        self.set_seen_alone(agreed);
        send_consent(&self.peers, &self.policy, agreed).await
    }

    /// This party's public keys.
    #[must_use]
    pub fn entry(&self) -> &RosterEntry {
        &self.peers.entry
    }

    /// The aggregator's jobs, oldest first.
    ///
    /// # Errors
    /// [`PartyError::Call`].
    pub async fn jobs(&self) -> Result<Vec<JobStatus>, PartyError> {
        list_jobs(&self.peers, "").await
    }

    /// Those that have not ended, for who asks again and again.
    ///
    /// # Errors
    /// [`PartyError::Call`].
    pub async fn running_jobs(&self) -> Result<Vec<JobStatus>, PartyError> {
        list_jobs(&self.peers, "?running=true").await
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
        list_jobs(&self.peers, &format!("?running=true&limit={limit}{after}")).await
    }

    /// Asks every service something that it tells parties alone: one that has removed this party
    /// refuses. The authorities also tell whether this store is an older copy, and whether they
    /// still know its jobs.
    ///
    /// # Errors
    /// [`PartyError::Call`]; [`PartyError::Refused`] with [`Code::StoreRolledBack`].
    pub async fn check_admission(&self) -> Result<(), PartyError> {
        confirm_membership(&self.peers).await?;
        self.running_jobs_after(None, 1).await.map(drop)
    }

    /// Joins a job, unless that is done already: fetches its manifest, waits until every authority
    /// signed it off, checks it against this party's minimums and pins, and stores it.
    ///
    /// # Errors
    /// [`PartyError::Refused`] with [`Code::BelowMinima`] or [`Code::BadManifest`],
    /// [`PartyError::Call`].
    pub async fn join(&self, job: Hash) -> Result<(), PartyError> {
        JobRun::load_or_join(&self.peers, &self.policy, job.into()).await.map(drop)
    }

    /// Asks to take part in a job before this party's data are read, so that nobody sees how long
    /// that takes.
    ///
    /// # Errors
    /// As [`Party::join`].
    pub async fn enter(&self, job: Hash) -> Result<(), PartyError> {
        admit(&self.peers, &self.policy, job.into(), None).await?.enter(&self.peers).await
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
        run_rounds(&self.peers, &self.policy, job, Box::new(trainer), None).await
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
        run_sums(&self.peers, &self.policy, job, Box::new(VectorTrainer(vector))).await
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
        run_linear(&self.peers, &self.policy, job, table).await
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
        run_payments(&self.peers, &self.policy, job, part).await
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
        leave_job(&self.peers, &job.into(), code).await
    }

    /// What a job computes.
    ///
    /// # Errors
    /// [`PartyError::Call`].
    pub async fn workload(&self, job: Hash) -> Result<Workload, PartyError> {
        match self.manifest(job).await {
            // A kept model outlives the aggregator's record of its training.
            Err(PartyError::Call(error)) if error.is(Code::UnknownJob) => {
                Ok(find_joined(&self.peers.store, job).await?.ok_or(error)?.workload)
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
        model.provenance.class_rows = read_class_rows(&self.peers.store, &manifest).await;
        // The model is whole without these figures, which the aggregator computes.
        if let Ok(status) = self.status(job).await {
            let id = Hex32::from(job).to_string();
            model.add_status(&status, self.peers.companions(&id).await.unwrap_or_default());
        }
        for detail in
            model.describe_absent_parties().into_iter().chain(model.describe_discarded_trees())
        {
            self.peers.report(&PartyEvent::DataNote { detail });
        }
        Ok(model)
    }

    /// The accepted result records of a job, oldest first: what an auditor checks.
    ///
    /// # Errors
    /// Failures of the store.
    pub async fn results(&self, job: Hash) -> Result<Vec<Signed<ResultRecord>>, PartyError> {
        list_results(&self.peers.store, &job.into()).await
    }

    /// Closes the store; running jobs fail.
    pub async fn close(self) {
        self.peers.store.clone().close().await;
    }

    /// Takes part in a vertical job whose model is `boost`, as [`Party::run_vertical`] does in the other vertical jobs.
    ///
    /// # Security
    /// With label noise, the label holder must read `table` as [`Party::run_vertical`] describes.
    ///
    /// # Errors
    /// As [`Party::run_vertical`]; [`PartyError::Refused`] if the job needs a consent that the owner has not given, or trees
    /// that this party's store lacks.
    pub async fn run_vertical_trees(
        &self,
        job: Hash,
        table: Table,
    ) -> Result<VerticalTreesFinished, PartyError> {
        run_trees(&self.peers, &self.policy, job, table).await
    }

    /// Takes part in a job of sums or means, joining it first where that is still to do: one call gives a
    /// vector and returns what was opened.
    ///
    /// Dropped or killed between two calls, a later value goes on in the next round. A vector that was stored
    /// before stands: the one given again for its round is not used.
    ///
    /// ```no_run
    /// # async fn example(party: quorate_client::party::Party, job: quorate_crypto::merkle::Hash,
    /// #     train: fn(&mut [f32])) -> Result<(), quorate_client::party::PartyError> {
    /// let mut weights = vec![0f32; 1000];
    /// let mut rounds = party.rounds(job).await?;
    /// // After a restart: what the others have.
    /// rounds.latest_mean(&mut weights).await?;
    /// while rounds.is_open() {
    ///     train(&mut weights);
    ///     rounds.average(&mut weights, 5_000).await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// As [`Party::join`]; [`PartyError::Config`] when the job takes no vectors.
    pub async fn rounds(&self, job: Hash) -> Result<Rounds, PartyError> {
        Rounds::begin(Arc::clone(&self.peers), Arc::clone(&self.policy), job).await
    }

    /// Charges the budget of `data_set` for a job of vectors, instead of this party's usual one. Call it before [`Party::rounds`].
    #[doc(hidden)]
    pub fn charge_data_set(&self, job: Hash, data_set: Name) {
        self.policy.ledger.accountant.assign(job, data_set);
    }

    /// The last mean of a job of means that this party has taken part in, and its values; `None` before the
    /// first.
    ///
    /// # Errors
    /// [`PartyError::Config`] when this party has no such job; failures of the store.
    pub async fn mean(&self, job: Hash) -> Result<Option<(Mean, Vec<f64>)>, PartyError> {
        read_last_mean(&self.peers, job).await
    }

    /// Opens a scorer for the model that this network has kept from the job `training`, and waits until enough banks have joined.
    ///
    /// It returns whether each payment's score reaches 0.2. The scorer creates its own scoring jobs, so a closed aggregator needs
    /// a creator's `token`. Each owner allows those with `quorate party decide --payments`, and the banks run
    /// `quorate party --auto-join --keep-running --jobs 2`.
    ///
    /// ```no_run
    /// # use quorate_client::{Party, PartyError, payments::record::Payment};
    /// # async fn example(party: Party, training: quorate_crypto::merkle::Hash, token: &str, payment: Payment)
    /// # -> Result<(), PartyError> {
    /// let scorer = party.scorer(training, Some(token)).await?;
    /// let lines = scorer.score(&[payment], &[], std::time::Duration::from_secs(1)).await?;
    /// println!("{:?} {}", lines[0].alert, lines[0].note);
    /// scorer.close().await;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// [`PartyError::Config`] if this store has no such model; otherwise why the first job did not begin.
    pub async fn scorer(
        &self,
        training: Hash,
        token: Option<&str>,
    ) -> Result<PaymentScorer, PartyError> {
        self.scorer_with(training, token, QueryAnswer::default()).await
    }

    /// As [`Party::scorer`], with another threshold or with scores. Scores show the severities of each payment's accounts, so the
    /// owners must also allow `--exact`.
    ///
    /// # Errors
    /// As [`Party::scorer`].
    pub async fn scorer_with(
        &self,
        training: Hash,
        token: Option<&str>,
        answer: QueryAnswer,
    ) -> Result<PaymentScorer, PartyError> {
        PaymentScorer::open(&self.peers, &self.policy, training, token, answer).await
    }

    /// Joins a job with this party's table, and returns it as the job wants it.
    ///
    /// If a column is missing, the party neither joins nor leaves, so its owner can correct the
    /// file while the job waits. After any other lasting failure the party leaves the job, without
    /// a reason.
    ///
    /// # Errors
    /// What keeps the party from the job, with the line or the column; those of [`Party::join`].
    pub async fn bring(&self, job: Hash, source: DataSource) -> anyhow::Result<PartyData> {
        self.bring_input(job, source).await.map(Into::into)
    }

    /// Implements [`Party::bring`].
    #[doc(hidden)]
    pub async fn bring_input(&self, job: Hash, source: DataSource) -> anyhow::Result<JobInput> {
        // A party does not leave a job that is not meant for it.
        self.manifest(job).await?;
        let data = self.enter_and_read(job, source).await;
        let parting = |error: &anyhow::Error| match error.downcast_ref::<PartyError>() {
            Some(error) => error.parting(),
            None if error.is::<NoColumn>() || error.is::<ChangedRows>() => None,
            None => Some(Code::PartyLeft),
        };
        if let Some(code) = data.as_ref().err().and_then(parting) {
            // The other parties need not wait for it; what is wrong with the table counts here.
            let _ = self.leave(job, code).await;
        }
        data
    }

    /// Returns what the owner should know before `source` is given to a job, such as a change that
    /// may stop the party. Joins nothing and stores nothing of the table.
    ///
    /// # Errors
    /// As [`Party::bring`].
    pub async fn preview(
        &self,
        manifest: &Manifest,
        source: DataSource,
    ) -> anyhow::Result<Vec<PartyEvent>> {
        let remarks = self.inspect_table(manifest, source).await?.remarks;
        Ok(remarks.iter().map(PartyEvent::from).collect())
    }

    async fn enter_and_read(&self, job: Hash, source: DataSource) -> anyhow::Result<JobInput> {
        let job = admit(&self.peers, &self.policy, job.into(), None).await?;
        let limit = source.find_limit();
        let reader = JobReader::open(&self.policy, self.name(), job.manifest(), source).await?;
        // Nobody can tell from the time how much there is to read.
        if !reads_first(job.manifest()) {
            job.enter(&self.peers).await?;
        }
        let checked = self.read_rows(reader, job.manifest(), limit).await?;
        Ok(self.report_remarks(checked))
    }

    /// Reads a table as a job would, and joins nothing.
    #[doc(hidden)]
    pub async fn inspect_table(
        &self,
        manifest: &Manifest,
        source: DataSource,
    ) -> anyhow::Result<CheckedInput> {
        let limit = source.find_limit();
        let reader = JobReader::open(&self.policy, self.name(), manifest, source).await?;
        self.read_rows(reader, manifest, limit).await
    }

    async fn read_rows(
        &self,
        reader: JobReader,
        manifest: &Manifest,
        limit: Option<f64>,
    ) -> anyhow::Result<CheckedInput> {
        let mut checked = reader.recall(&self.peers, &self.policy).await?.read_rows().await?;
        if let (JobInput::Payments(file), Workload::Payments(spec)) =
            (&checked.input, &manifest.workload)
        {
            let warnings = foretell(&self.peers.store, manifest, spec, file, limit).await?;
            checked.remarks.extend(warnings.into_iter().map(Remark::warning));
        }
        Ok(checked)
    }

    /// Tells the owner the remarks about an input, and returns that input.
    #[doc(hidden)]
    #[must_use]
    pub fn report_remarks(&self, checked: CheckedInput) -> JobInput {
        checked.remarks.iter().for_each(|remark| self.peers.events.say_remark(remark));
        checked.input
    }

    /// Checks that the table has a job's columns and may serve it. Reads no row, and sends nothing.
    #[doc(hidden)]
    pub async fn check_columns(
        &self,
        manifest: &Manifest,
        source: DataSource,
    ) -> anyhow::Result<()> {
        JobReader::open(&self.policy, self.name(), manifest, source).await.map(drop)
    }

    /// Returns whether a fault that the party has found in its table by itself keeps it from a job.
    #[doc(hidden)]
    pub async fn is_kept_from(&self, job: Hex32, fault: &Remark) -> Result<bool, PartyError> {
        Ok(binds_every_job(fault) || self.workload(job.into()).await?.schema().is_some())
    }

    /// Returns the rules by which the party reads its table for a job, after it has set or withdrawn that job's `schema`.
    #[doc(hidden)]
    #[must_use]
    pub fn pin_job_schema(&self, job: Hash, schema: Option<SchemaDocument>) -> Arc<OwnerRules> {
        self.policy.pin_job_schema(job, schema);
        self.policy.rules_with_schema(&job)
    }

    /// Joins a scoring job with a key holder, for `quorate-tfhe`.
    #[doc(hidden)]
    pub async fn join_labels(&self, job: Hex32) -> Result<LabelJob<'_>, PartyError> {
        LabelJob::join(&self.peers, &self.policy, job).await
    }

    /// Tells the other parties not to wait for this one. A job that it has begun waits, because its owner can correct the file.
    #[doc(hidden)]
    pub async fn decline(&self, job: Hex32) {
        if self.joined().await.is_ok_and(|joined| !joined.contains(&job))
            && let Err(error) = self.leave(job.into(), Code::PartyLeft).await
        {
            tracing::debug!(%job, %error, "the aggregator was not told that this party leaves");
        }
    }

    /// What a job fixes, once every authority has approved it.
    ///
    /// # Errors
    /// [`PartyError::Call`]; [`PartyError::Refused`] when the manifest is not one for this party.
    pub async fn manifest(&self, job: Hash) -> Result<Manifest, PartyError> {
        Ok(load_package(&self.peers, &job.into()).await?.manifest)
    }

    /// Returns the manifests of several jobs, with one request for up to [`MAX_OFFERS`](crate::api::MAX_OFFERS) jobs.
    ///
    /// A job is missing if it is unknown, not approved or not for this party; [`Party::manifest`] returns the reason.
    ///
    /// # Errors
    /// [`PartyError::Call`].
    pub async fn manifests(&self, jobs: &[Hex32]) -> Result<BTreeMap<Hex32, Manifest>, PartyError> {
        fetch_manifests(&self.peers, jobs).await
    }

    /// Where a job stands.
    ///
    /// # Errors
    /// [`PartyError::Call`].
    pub async fn status(&self, job: Hash) -> Result<JobStatus, PartyError> {
        self.peers.status(&job.into()).await
    }

    /// Jobs that this party's store has joined, ended ones among them.
    ///
    /// # Errors
    /// Failures of the store.
    pub async fn joined(&self) -> Result<Vec<Hex32>, PartyError> {
        let jobs = list_job_ids(&self.peers.store).await?;
        Ok(jobs.iter().filter_map(|job| job.parse().ok()).collect())
    }

    /// The job whose sums already hold these values, which a job of plain sums would sum again in `round`:
    /// this party would have to leave it.
    ///
    /// # Errors
    /// Failures of the store.
    pub async fn summed_before(
        &self,
        manifest: &Manifest,
        round: u32,
        mut values: Contribution,
    ) -> Result<Option<Hex32>, PartyError> {
        let mut trainer = VectorTrainer(move |_| Ok(core::mem::take(&mut values.body)));
        self.find_earlier_sum(manifest, round, &mut trainer).await
    }

    /// As [`Party::summed_before`], of the vector that `trainer` would contribute, whether it fits the job or not.
    ///
    /// # Errors
    /// [`PartyError::Training`] if there is no vector; failures of the store.
    pub async fn find_earlier_sum(
        &self,
        manifest: &Manifest,
        round: u32,
        trainer: &mut dyn LocalTraining,
    ) -> Result<Option<Hex32>, PartyError> {
        find_earlier_sum(&self.policy, manifest, round, trainer).await
    }

    /// Offers to take part in any one of `jobs`, oldest first, and returns the one to join now: it has
    /// enough parties with this one. To be asked again every second or so while there is none.
    ///
    /// # Errors
    /// [`PartyError::Call`].
    pub async fn offer(&self, jobs: &[Hex32]) -> Result<Option<Hex32>, PartyError> {
        offer(&self.peers, jobs).await
    }

    /// Reports an event beside those of this party's runs, to the same receiver.
    pub fn report(&self, event: &PartyEvent) {
        self.peers.report(event);
    }

    /// Erases the aligned rows and the scores of a vertical or payments job that has ended with `outcome`.
    ///
    /// Call it once you have saved the result. Until then the store keeps them, so that a run after a crash returns the
    /// result again; afterwards such a run fails. Trees stay available to scoring jobs.
    ///
    /// # Errors
    /// Failures of the store.
    pub async fn erase_rows(&self, job: Hash, outcome: &Outcome) -> Result<(), PartyError> {
        erase_job(&self.peers.store, job.into(), outcome.into(), false).await
    }
}
