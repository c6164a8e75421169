//! Sums that the authorities compare with earlier ones: what this party says of its tables, and what it does when its change
//! lacks companions, or a job continues without it.

use std::sync::Arc;

use quorate_crypto::dp::account::{epsilon_zcdp, rho_of_sigma};
use quorate_crypto::merkle::hash_parts;
use quorate_protocols::job::{Manifest, Outcome};
use quorate_protocols::machine::Output;
use quorate_protocols::policy::companions::{Consent, DataSet};
use quorate_protocols::policy::{MOST_EPSILON, OWNER_DELTA};
use quorate_protocols::rejection::Code;
use quorate_protocols::round::party::{PartyJob, PartyWork, RoundPartyEvent};
use quorate_protocols::stored::Stored as _;
use quorate_protocols::wire::submission::SubmitExtension;
use quorate_protocols::wire::{Name, Signed, encode};
use quorate_runtime::internal::find_restore_time;

use super::differencing_guard::COUNTED;
use super::job::JoinedJob;
use super::records::MACHINE;
use super::state::AGGREGATOR;
use super::{DEFAULT_DATA_SET, PartyCore, PartyError, PartyEvent};
use crate::accountant::Accountant;
use crate::api::{GivenDataSet, JobCompanions, JobStatus, MAX_JSON_BYTES, from_json};
use crate::clock::now_ms;
use crate::store::{Batch, Store, StoreError};
use crate::table_memory::{
    ABANDONED, CHOICES, DataSetHistory, GIVEN, GivenTable, HISTORY, TABLES, TableMemory,
    VersionGuard, refuse,
};
use crate::transport::{Ask, CallError};

impl TableMemory {
    /// Returns the id of the data set `name`. It follows from the name, so that a party that lost its store finds its versions.
    pub(crate) async fn derive_id(
        store: &Store,
        party: &Name,
        name: &str,
    ) -> Result<[u8; 16], StoreError> {
        // Notes of an earlier version are about sums in which it had no id.
        let is_only = name == DEFAULT_DATA_SET
            || !store.list_keys(COUNTED, &format!("{name}/")).await?.is_empty();
        let hash = hash_parts("quorate/data-set/1", &[party.as_str().as_bytes(), name.as_bytes()]);
        let id = hash.0.first_chunk().copied().unwrap_or_default();
        Ok(if is_only { [0; 16] } else { id })
    }
}

impl PartyCore {
    /// Returns the id of this party's data set.
    async fn data_set_id(&self) -> Result<[u8; 16], PartyError> {
        Ok(TableMemory::derive_id(&self.store, &self.name, self.data_set.as_str()).await?)
    }

    /// Whether the authorities compare a job's tables with those of earlier sums. Jobs that this party joined with an earlier
    /// version end by its rules.
    pub(super) async fn is_guarded(&self, manifest: &Manifest) -> Result<bool, PartyError> {
        let job = manifest.hash().to_string();
        if !manifest.needs_companions() {
            return Ok(false);
        }
        if self.store.has_machine(&job).await? {
            return Ok(self.store.get_record(GIVEN, &job).await?.is_some());
        }
        Ok(true)
    }

    /// Returns whether the store remembers a table of this data set.
    async fn has_history(&self) -> Result<bool, PartyError> {
        let name = self.data_set.as_str();
        let records = self.store.get_records(&[(HISTORY, name), (TABLES, name)]).await?;
        Ok(records.iter().any(Option::is_some))
    }

    /// The write that marks a job as guarded when this party joins it.
    pub(super) async fn guard(&self, manifest: &Manifest) -> Result<Batch, PartyError> {
        let job = manifest.hash().to_string();
        let known = self.store.get_record(GIVEN, &job).await?;
        if known.is_some() || !self.is_guarded(manifest).await? {
            return Ok(Batch::new());
        }
        let given = GivenTable::of(self.data_set_id().await?);
        Ok(Batch::new().put_record(GIVEN, &job, encode(&given)))
    }

    /// What the headers of a job say of this party's data.
    pub(super) async fn given_table(&self, job: &str) -> Result<Option<GivenTable>, PartyError> {
        Ok(GivenTable::load(&self.store, job).await?)
    }

    /// The memory of this party's tables, for a job over tables.
    pub(super) async fn memory(
        &self,
        manifest: &Manifest,
    ) -> Result<Option<TableMemory>, PartyError> {
        if manifest.workload.schema().is_none() {
            return Ok(None);
        }
        let (job, rules) = (manifest.hash().to_string(), self.rules_for(manifest));
        let is_resumed = TableMemory::has_mark(&self.store, &job).await?;
        let is_read = self.given_table(&job).await?.is_some_and(GivenTable::is_read);
        // A job that has opened a sum without a version continues without one.
        let is_settled = is_resumed
            || is_read
            || self.load_job(&job).await?.is_some_and(|machine| machine.has_opened_sum());
        let guard = match self.is_guarded(manifest).await? && !is_settled {
            true => Some(self.prepare_guard(manifest, &job).await?),
            false => None,
        };
        Ok(Some(TableMemory {
            store: self.store.clone(),
            accountant: Arc::clone(&self.ledgers),
            turn: Arc::clone(&self.table_turn),
            runtime: tokio::runtime::Handle::current(),
            data_set: self.data_set.to_string(),
            id: self.data_set_id().await?,
            lots: Arc::new(self.keys.identity.derive_seed("quorate/row-lots/1", job.as_bytes())),
            job,
            seen_alone: rules.is_seen_alone(),
            reading: rules.to_reading()?,
            budgets: rules.list_budgets()?,
            is_resumed,
            guard,
        }))
    }

    pub(super) async fn load_job(&self, job: &str) -> Result<Option<PartyJob>, PartyError> {
        let stored = self.store.load_machine(MACHINE, job).await?;
        Ok(stored.map(|(_, state)| PartyJob::from_state(&state)).transpose()?)
    }

    /// Collects what decides about the version of a job's table.
    async fn prepare_guard(
        &self,
        manifest: &Manifest,
        job: &str,
    ) -> Result<VersionGuard, PartyError> {
        self.review_earlier_jobs().await?;
        // This store may be new, or an older copy.
        let mut next = self.latest_known().await?.map_or(0, |latest| latest.saturating_add(1));
        let hides_records = self.hides_records_in_total(manifest).await?;
        let (mut has_earlier_tables, restored) = (next > 0, find_restore_time(&self.store).await?);
        if next == 1 && !self.has_history().await? {
            for other in self.store.list_machines(MACHINE).await? {
                let Some(machine) = self.load_job(&other).await? else { continue };
                let earlier = machine.manifest();
                if earlier.workload.vector_len().is_some() {
                    // An exact average has version 0, too, but is no table.
                    has_earlier_tables &= !earlier.needs_companions();
                } else if hides_records && other != job && restored.is_none() {
                    // Until 0.4.0, jobs with such noise all had version 0 and left no copy.
                    next = 0;
                }
            }
        }
        Ok(VersionGuard {
            next,
            has_earlier_tables: has_earlier_tables && next > 0,
            restored_ms: restored.flatten().filter(|_| next > 0).unwrap_or(0),
            hides_records,
        })
    }

    /// Returns whether the noise of a job hides a record, together with what the data set has spent.
    ///
    /// # Security
    /// With a delta of its own, a creator could make the guard treat a private job as exact, and learn whose table has changed.
    async fn hides_records_in_total(&self, manifest: &Manifest) -> Result<bool, PartyError> {
        let Some(noise) = manifest.privacy.noise().filter(|_| manifest.hides_records()) else {
            return Ok(false);
        };
        let all = Accountant::spent(&self.store, noise.delta).await?;
        let is_own = |name: &Name| *name == self.data_set || name.as_str() == DEFAULT_DATA_SET;
        let spent: f64 = all.iter().filter(|own| is_own(&own.data_set)).map(|own| own.rho).sum();
        let own = f64::from(manifest.workload.charges()) * rho_of_sigma(noise.multiplier);
        Ok(spent <= 0.0 || epsilon_zcdp(spent + own, OWNER_DELTA) <= MOST_EPSILON)
    }

    /// Notes which earlier jobs have shown their tables, and forgets the tables that every authority says were never opened.
    pub(super) async fn review_earlier_jobs(&self) -> Result<(), PartyError> {
        let name = self.data_set.as_str();
        for job in DataSetHistory::load(&self.store, name).await?.list_unshown() {
            let Some(machine) = self.load_job(&job).await? else { continue };
            let is_void = match machine.undecided().filter(|_| !machine.has_opened_sum()) {
                Some(attempt) => self.never_opened(machine.manifest(), attempt).await?,
                None => false,
            };
            let _turn = self.table_turn.lock().await;
            let mut history = DataSetHistory::load(&self.store, name).await?;
            let batch = if is_void {
                // A lying aggregator could open a further attempt of that job.
                history.forget(&job).put_record(ABANDONED, &job, Vec::new())
            } else if machine.has_opened_sum() {
                history.show(&job);
                Batch::new()
            } else {
                continue;
            };
            self.store.commit(batch.and(history.write())).await?;
        }
        Ok(())
    }

    /// The latest version of this data set that authorities have seen.
    async fn latest_known(&self) -> Result<Option<u32>, PartyError> {
        let (id, mut latest) = (hex::encode(self.data_set_id().await?), None);
        for authority in self.trusted().authorities.clone() {
            let peer = format!("authority {}", authority.key.name);
            let ask = Ask::get(format!("{}/v1/parties/{}/data-sets", authority.url, self.name));
            let answer = self.http.insist(&peer, &ask, MAX_JSON_BYTES).await?;
            let sets: Vec<GivenDataSet> =
                from_json(&answer).map_err(|e| CallError::bad_answer(&peer, &e))?;
            let version = sets.iter().find(|set| set.id == id).map(|set| set.version);
            latest = latest.max(version);
        }
        Ok(latest)
    }

    /// The parties whose changes lack companions, and those that the latest sum lacks.
    pub(super) async fn companions(&self, job: &str) -> Result<JobCompanions, PartyError> {
        let ask = Ask::get(format!("{}/v1/jobs/{job}/companions", self.aggregator_url));
        let answer = self.http.insist(AGGREGATOR, &ask, MAX_JSON_BYTES).await?;
        Ok(from_json(&answer).map_err(|e| CallError::bad_answer(AGGREGATOR, &e))?)
    }

    /// Whether a job goes on without this party, because its figures would show.
    pub(super) fn is_left_out(&self, status: &JobStatus) -> bool {
        let code = Code::NoCompanions.as_str();
        status.left.iter().any(|left| left.party == self.name && left.code == code)
    }

    /// Tells every authority whether the owner agrees that others may learn this party's own figures.
    pub(super) async fn send_consent(&self, seen_alone: bool) -> Result<(), PartyError> {
        let data = DataSet { party: self.name.clone(), id: self.data_set_id().await? };
        let consent = Consent { tenant: self.tenant.clone(), data, seen_alone, at_ms: now_ms() };
        let consent = encode(Signed::sign(consent, &self.keys.identity).signed());
        self.meet_authorities().await?;
        for authority in self.trusted().authorities.clone() {
            let peer = format!("authority {}", authority.key.name);
            let ask = Ask::post(format!("{}/v1/consents", authority.url), consent.clone());
            self.http.insist(&peer, &ask, MAX_JSON_BYTES).await?;
        }
        Ok(())
    }
}

/// The write that forgets what an ended job was given.
pub(super) fn ended(job: &str) -> Batch {
    Batch::new().del_record(GIVEN, job).del_record("table-pinned", job)
}

impl JoinedJob<'_> {
    /// What this party says beside the headers of its submissions.
    pub(super) async fn extension(&mut self) -> Result<SubmitExtension, PartyError> {
        let seen_alone = self.party.is_seen_alone();
        let is_read = self.given.is_none_or(GivenTable::is_read);
        if !is_read && self.manifest.workload.schema().is_some() {
            self.given = self.party.given_table(&self.id).await?;
        }
        if !self.machine.has_opened_sum()
            && self.party.store.get_record(ABANDONED, &self.id).await?.is_some()
        {
            let why = "this party cannot continue the job, because it has given up the job's table; create a new job";
            return Err(PartyError::Config(why.to_owned()));
        }
        Ok(self.given.unwrap_or_default().extension(seen_alone))
    }

    /// Ends the run of a party whose table has changed, if too few others have changed theirs.
    pub(super) async fn check_change(&mut self, memory: &TableMemory) -> Result<(), PartyError> {
        let is_new = self.given.is_some_and(GivenTable::is_new) && !self.machine.has_opened_sum();
        if !is_new || self.party.is_seen_alone() {
            return Ok(());
        }
        if !self.party.companions(&self.id).await?.waiting_changes.contains(&self.party.name) {
            return Ok(());
        }
        // Every authority has given up the earlier attempts, and this one has no ciphertext. Noise must not be drawn again.
        let seals = |output: &_| matches!(output, Output::Work(PartyWork::Seal { .. }));
        if self.machine.requests().iter().any(seals) && self.manifest.privacy.noise().is_none() {
            let round = self.machine.next_round();
            let retrain = RoundPartyEvent::Retrain { round };
            if let Some(rejection) = self.apply(retrain, Batch::new()).await? {
                return Err(rejection.into());
            }
            self.erase_plaintext(round, Batch::new()).await?;
            memory.withdraw().await?;
        }
        Err(refuse(format!(
            "this party has stopped, because its table has changed and too few other parties have large changes: the others \
             could work out the change from two results. Nothing was opened. {CHOICES}"
        )))
    }

    /// Tells the owner if the job has failed for want of changes, and this party has brought none. Its export may be stale.
    pub(super) fn warn_of_same_table(&self, outcome: &Outcome) {
        let is_same = self.given.is_some_and(|given| given.is_read() && !given.is_new());
        if is_same && matches!(outcome, Outcome::Failed(why) if why.code == Code::NoCompanions) {
            let detail = "this party's table counts as unchanged; if it should have new rows, check its export";
            self.party.report(&PartyEvent::DataNote { detail: detail.to_owned() });
        }
    }

    /// Ends the run of a party that the job continues without, because the results would show its figures.
    pub(super) async fn check_left_out(&self) -> Result<(), PartyError> {
        let has_entered = self.machine.undecided().is_some() || self.machine.next_round() > 0;
        let may_be = self.given.is_some() && !self.machine.has_opened_sum() && has_entered;
        if !may_be || self.party.is_seen_alone() {
            return Ok(());
        }
        let status = self.party.status(&self.hash).await?;
        if self.party.is_left_out(&status) {
            return Err(PartyError::LeftOut { title: status.title });
        }
        Ok(())
    }
}
