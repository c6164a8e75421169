//! Sums that the authorities compare with earlier ones: what this party says of its tables, and what it does when a job asks
//! for an earlier table, or continues without it.

use std::sync::Arc;

use quorate_crypto::merkle::hash_parts;
use quorate_protocols::job::Manifest;
use quorate_protocols::policy::companions::{Consent, DataSet};
use quorate_protocols::round::party::RoundPartyEvent;
use quorate_protocols::wire::submission::SubmitExtension;
use quorate_protocols::wire::{Name, Signed, encode};

use super::calls::AGGREGATOR;
use super::differencing_guard::COUNTED;
use super::job::JoinedJob;
use super::records::RESULT;
use super::training::TrainerSlot;
use super::{DEFAULT_DATA_SET, PartyCore, PartyError, PartyEvent};
use crate::api::{GivenDataSet, JobCompanions, JobStatus, MAX_JSON_BYTES, from_json};
use crate::clock::now_ms;
use crate::store::{Batch, Store, StoreError};
use crate::table_memory::{GIVEN, GivenTable, PINNED, TABLES, TableMemory, TableUse};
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
        self.check_version_fits(manifest)?;
        let job = manifest.hash().to_string();
        if !manifest.needs_companions() {
            return Ok(false);
        }
        if self.store.has_machine(&job).await? {
            return Ok(self.store.get_record(GIVEN, &job).await?.is_some());
        }
        if !self.takes_extensions()
            && self.store.get_record(TABLES, self.data_set.as_str()).await?.is_some()
        {
            self.check_downgrade()?;
        }
        Ok(self.takes_extensions())
    }

    /// Rejects an aggregator that cannot forward table versions, unless the owner agrees that changes may show.
    ///
    /// # Security
    /// The aggregator reports its own version. Without this check, it could switch the differencing guard off.
    fn check_downgrade(&self) -> Result<(), PartyError> {
        if self.is_seen_alone() {
            return Ok(());
        }
        let why = "the aggregator reports an older version than in this party's earlier jobs, so the authorities cannot protect \
                   changes of the table; ask its operator to upgrade it, or accept the risk with --seen-alone";
        Err(PartyError::Config(why.to_owned()))
    }

    /// Rejects an aggregator that claims to be too old for table versions, but runs a job that no such version knows.
    ///
    /// # Security
    /// The false claim would switch off the differencing guard, and the blind that hides a ciphertext's hash from the authorities.
    fn check_version_fits(&self, manifest: &Manifest) -> Result<(), PartyError> {
        let workload = &manifest.workload;
        let is_recent = manifest.proves_bound()
            || workload.scaling().is_some()
            || workload.has_staggered_trees();
        if self.takes_extensions() || !is_recent {
            return Ok(());
        }
        let why = "the aggregator reports a version that cannot run a job with prove_bound, scaling or boosted trees of \
                   edition 3 or 4, so the authorities cannot protect this party's data; report this to its operator";
        Err(PartyError::Config(why.to_owned()))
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

    /// The memory of this party's tables for a job that has to give each change with others.
    pub(super) async fn memory(
        &self,
        manifest: &Manifest,
    ) -> Result<Option<TableMemory>, PartyError> {
        if !manifest.shows_changes() || !self.is_guarded(manifest).await? {
            return Ok(None);
        }
        let job = manifest.hash().to_string();
        let is_read = self.given_table(&job).await?.is_some_and(GivenTable::is_read);
        if !is_read && !self.store.list_keys(RESULT, &format!("{job}/")).await?.is_empty() {
            // It began with a trainer that remembers no tables, and goes on like this.
            return Ok(None);
        }
        // This store may be new, or an older copy. Once the table is read, its version is settled.
        let known = if is_read { None } else { self.latest_known().await? };
        Ok(Some(TableMemory {
            store: self.store.clone(),
            turn: Arc::clone(&self.table_turn),
            runtime: tokio::runtime::Handle::current(),
            data_set: self.data_set.to_string(),
            id: self.data_set_id().await?,
            job,
            known,
            seen_alone: self.is_seen_alone(),
            use_of: TableUse::of(manifest),
            is_preview: false,
        }))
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

    /// The parties that the aggregator has asked to give the tables of before.
    pub(super) async fn companions(&self, job: &str) -> Result<JobCompanions, PartyError> {
        let ask = Ask::get(format!("{}/v1/jobs/{job}/companions", self.aggregator_url));
        let answer = self.http.insist(AGGREGATOR, &ask, MAX_JSON_BYTES).await?;
        Ok(from_json(&answer).map_err(|e| CallError::bad_answer(AGGREGATOR, &e))?)
    }

    /// Whether a job goes on without this party, because its figures would show.
    pub(super) fn is_left_out(&self, status: &JobStatus) -> bool {
        let code = quorate_protocols::rejection::Code::NoCompanions.as_str();
        status.left.iter().any(|left| left.party == self.name && left.code == code)
    }

    /// Tells every authority whether the owner agrees that others may learn this party's own figures.
    pub(super) async fn send_consent(&self, seen_alone: bool) -> Result<(), PartyError> {
        let data = DataSet { party: self.name.clone(), id: self.data_set_id().await? };
        let consent = Consent { tenant: self.tenant.clone(), data, seen_alone, at_ms: now_ms() };
        let consent = encode(Signed::sign(consent, &self.keys.identity).signed());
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
    Batch::new().del_record(GIVEN, job).del_record(PINNED, job)
}

impl JoinedJob<'_> {
    /// What this party says beside the headers of its submissions, if the aggregator takes it.
    pub(super) async fn extension(&mut self) -> Result<Option<SubmitExtension>, PartyError> {
        self.party.check_version_fits(&self.manifest)?;
        let seen_alone = self.party.is_seen_alone();
        let is_read = self.given.is_none_or(GivenTable::is_read);
        if !is_read && self.manifest.shows_changes() {
            self.given = self.party.given_table(&self.id).await?;
        }
        let extension = self.given.unwrap_or_default().extension(seen_alone);
        if self.party.takes_extensions() {
            return Ok(Some(extension));
        }
        // Authorities read a header without an extension as the first version of the default data set.
        if extension != SubmitExtension::default() {
            self.party.check_downgrade()?;
        }
        Ok(None)
    }

    /// Gives the table of before, if too few others have changed ones for this party's change to count.
    pub(super) async fn give_earlier_table(
        &mut self,
        memory: &TableMemory,
        training: &mut TrainerSlot,
    ) -> Result<(), PartyError> {
        let is_retry = self.machine.undecided().is_some_and(|(_, attempt)| attempt > 0);
        // Once a sum over the new table is open, only a lying aggregator asks for the earlier one.
        if !is_retry || self.machine.has_opened_sum() || !self.given.is_some_and(GivenTable::is_new)
        {
            return Ok(());
        }
        let companions = self.party.companions(&self.id).await?;
        if !companions.waiting_changes.contains(&self.party.name)
            || !memory.give_earlier().await.map_err(PartyError::Training)?
        {
            return Ok(());
        }
        training.forget().await?;
        let round = self.machine.next_round();
        self.erase_plaintext(round, Batch::new()).await?;
        if let Some(rejection) =
            self.apply(RoundPartyEvent::Retrain { round }, Batch::new()).await?
        {
            return Err(rejection.into());
        }
        self.given = self.party.given_table(&self.id).await?;
        let detail = "the table has changed, and too few other parties have changed tables. So this job gets the table as it \
                      was given last. The change counts as soon as three parties have new rows. To show it now, agree with \
                      --seen-alone";
        self.party.report(&PartyEvent::DataNote { detail: detail.to_owned() });
        if memory.judges_by_training().await.map_err(PartyError::Training)? {
            let detail = "this party has trained with that earlier table. If the evaluated model was trained on it, the figures \
                          are too good. In that case, evaluate the model again when three parties have new rows";
            self.party.report(&PartyEvent::DataNote { detail: detail.to_owned() });
        }
        Ok(())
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
