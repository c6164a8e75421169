//! With whom this party gave exact counts of a data set. Two such sums, of sets that differ in one party, show that
//! party's table by subtraction, whatever else was asked for: so a data set is counted with one set of parties, in all
//! jobs, unless its owner agrees to another. This holds for jobs that are not guarded: those that a party
//! joined with an earlier version.

use quorate_protocols::round::messages::{ResultRecord, RoundOpen};
use quorate_protocols::round::never_opened;
use quorate_protocols::round::party::PartyJob;
use quorate_protocols::wire::{Name, Signed, decode, encode};
use serde::{Deserialize, Serialize};

use super::Policy;
use super::decision::DEFAULT_DATA_SET;
use crate::api::listed;
use crate::error::PartyError;
use crate::peers::Peers;
use crate::peers::discovery::was_never_opened;
use crate::records::{COUNTED, MACHINE, RESULT, load_job};
use crate::store::{Batch, StoreError};

/// The parties with whom a job counts a data set.
#[derive(Serialize, Deserialize)]
struct EarlierCount {
    /// The last attempt for which this party made a ciphertext.
    round: u32,
    attempt: u16,
    parties: Vec<Name>,
    /// Jobs with other parties: once a sum of this one is opened, its owner has agreed to these parties in their place.
    instead: Vec<String>,
}

/// The last note that this process has made or found, while it stands.
pub(super) struct Settled {
    job: String,
    round: u32,
    parties: Vec<Name>,
}

/// The guard of one job whose tables the authorities do not compare.
pub(crate) struct DifferencingGuard<'a> {
    pub(crate) peers: &'a Peers,
    pub(crate) policy: &'a Policy,
    pub(crate) machine: &'a PartyJob,
    pub(crate) id: &'a str,
}

impl DifferencingGuard<'_> {
    /// Whether the open attempt counts with the parties of a round before it, and no other job has noted anything since.
    fn is_settled(&self, settled: Option<&Settled>) -> bool {
        let Some((fields, roster)) = self.machine.counts_with() else { return true };
        settled.is_some_and(|known| {
            known.job == self.id
                && known.round < fields.round
                && known.parties.iter().eq(roster.iter().map(|entry| &entry.party))
        })
    }

    /// Refuses an attempt that was just entered if its exact counts would be over other parties than those of before.
    ///
    /// # Errors
    /// [`PartyError::OtherParties`] when the data set was counted with others before.
    pub(crate) async fn check_counted(&self) -> Result<(), PartyError> {
        let settled = self.policy.counting.lock().await;
        if self.is_settled(settled.as_ref()) {
            return Ok(());
        }
        self.counts_with_the_same().await.map(drop)
    }

    /// Notes with whom the open attempt counts this party's rows, before anything is encrypted for it. Of two jobs at a
    /// time one is first, and the other one finds the note.
    ///
    /// # Errors
    /// As [`DifferencingGuard::check_counted`].
    pub(crate) async fn note_counted(&self) -> Result<(), PartyError> {
        let mut settled = self.policy.counting.lock().await;
        if self.is_settled(settled.as_ref()) {
            return Ok(());
        }
        *settled = None;
        let Some(counted) = self.counts_with_the_same().await? else { return Ok(()) };
        let (store, key) = (&self.peers.store, self.counted_key(self.id));
        let note = |known: EarlierCount| {
            Some(Settled { job: self.id.to_owned(), round: known.round, parties: known.parties })
        };
        if let Some(known) = store.get_record(COUNTED, &key).await? {
            // A sum of an earlier round was opened over the same parties: there is nothing to add.
            let known: EarlierCount = decode(&known)?;
            if known.round < counted.round && known.parties == counted.parties {
                *settled = note(known);
                return Ok(());
            }
        }
        store.commit(Batch::new().put_record(COUNTED, &key, encode(&counted))).await?;
        *settled = note(counted);
        Ok(())
    }

    /// Forgets the note of an attempt whose abort certificates a later opening of the same round brings: whether this party is
    /// invited again or not, nothing will be opened of what it gave.
    pub(crate) async fn forget_counted(&self, open: &RoundOpen) -> Result<(), PartyError> {
        let store = &self.peers.store;
        let (fields, key) = (open.fields, self.counted_key(self.id));
        let Some(before) = fields.attempt.checked_sub(1) else { return Ok(()) };
        let given_up =
            never_opened(self.machine.manifest(), (fields.round, before), &open.tombstones);
        if !given_up || !self.machine.manifest().counts_exactly() {
            return Ok(());
        }
        let Some(note) = store.get_record(COUNTED, &key).await? else { return Ok(()) };
        let note: EarlierCount = decode(&note)?;
        let opened = self.result_with_us(self.id).await?.is_some();
        if note.round == fields.round && note.attempt <= before && !opened {
            *self.policy.counting.lock().await = None;
            store.commit(Batch::new().del_record(COUNTED, &key)).await?;
        }
        Ok(())
    }

    fn counted_key(&self, job: &str) -> String {
        format!("{}/{job}", self.policy.data_set)
    }

    /// What the open attempt asks for, if it asks for exact counts, once no other job has counted with others.
    async fn counts_with_the_same(&self) -> Result<Option<EarlierCount>, PartyError> {
        let Some((fields, roster)) = self.machine.counts_with() else { return Ok(None) };
        let parties: Vec<Name> = roster.iter().map(|entry| entry.party.clone()).collect();
        let (round, attempt) = (fields.round, fields.attempt);
        let mut counted = EarlierCount { round, attempt, parties, instead: Vec::new() };
        let (store, all) = (&self.peers.store, self.counted_key(""));
        if store.list_keys(COUNTED, &all).await?.is_empty() {
            self.note_earlier_jobs().await?;
        }
        let mut notes: Vec<(String, EarlierCount)> = Vec::new();
        let mut replaced: Vec<String> = Vec::new();
        for (key, note) in store.list_records(COUNTED, &all).await? {
            let note: EarlierCount = decode(&note)?;
            let job = key.strip_prefix(&all).unwrap_or(&key).to_owned();
            if !note.instead.is_empty() && self.result_with_us(&job).await?.is_some() {
                replaced.extend(note.instead.iter().cloned());
            }
            notes.push((job, note));
        }
        for (job, note) in &notes {
            // Within a job the machines see to it.
            if *job == self.id || note.parties == counted.parties || replaced.contains(job) {
                continue;
            }
            if self.policy.rules().allow_reuse {
                counted.instead.push(job.clone());
                continue;
            }
            if self.may_be_opened(job, note).await? {
                return Err(other_parties(self.policy, job, &note.parties, &counted.parties));
            }
            store.commit(Batch::new().del_record(COUNTED, &self.counted_key(job))).await?;
        }
        Ok(Some(counted))
    }

    /// Notes the jobs that counted before such notes were made. Nothing tells of which data set they were, so this is done
    /// only for a party that has one.
    async fn note_earlier_jobs(&self) -> Result<(), PartyError> {
        let store = &self.peers.store;
        if self.policy.data_set.as_str() != DEFAULT_DATA_SET {
            return Ok(());
        }
        let mut notes = Batch::new();
        for job in store.list_machines(MACHINE).await? {
            let Some(machine) = load_job(&self.peers.store, &job).await? else { continue };
            if job == self.id || !machine.manifest().counts_exactly() {
                continue;
            }
            if let Some(record) = self.result_with_us(&job).await? {
                let (round, attempt) = (record.round, record.attempt);
                let (parties, instead) = (record.members, Vec::new());
                let note = EarlierCount { round, attempt, parties, instead };
                notes = notes.put_record(COUNTED, &self.counted_key(&job), encode(&note));
            }
        }
        Ok(store.commit(notes).await?)
    }

    /// The first sum of a job that this party stands behind, as far as is known here.
    async fn result_with_us(&self, job: &str) -> Result<Option<ResultRecord>, PartyError> {
        for (_, record) in self.peers.store.list_records(RESULT, &format!("{job}/")).await? {
            let record = decode::<Signed<ResultRecord>>(&record)?.peek()?;
            if record.members.contains(&self.peers.name) {
                return Ok(Some(record));
            }
        }
        Ok(None)
    }

    /// Whether a sum of another job may hold this party's counts. Only every authority's word on that very attempt says
    /// no: a result without this party proves nothing, since the aggregator alone signs it.
    async fn may_be_opened(&self, job: &str, note: &EarlierCount) -> Result<bool, PartyError> {
        if self.result_with_us(job).await?.is_some() {
            return Ok(true);
        }
        let machine = load_job(&self.peers.store, job).await?;
        let machine = machine.ok_or_else(|| StoreError::missing(MACHINE, job))?;
        Ok(!was_never_opened(self.peers, machine.manifest(), (note.round, note.attempt)).await?)
    }
}

fn other_parties(policy: &Policy, job: &str, known: &[Name], parties: &[Name]) -> PartyError {
    let without = |all: &[Name], some: &[Name]| -> Vec<Name> {
        all.iter().filter(|name| !some.contains(name)).cloned().collect()
    };
    let (new, missing) = (without(parties, known), without(known, parties));
    let list = |what: &str, names: &[Name]| {
        (!names.is_empty()).then(|| format!("{what}: {}", listed(names)))
    };
    let differ = [list("new", &new), list("missing", &missing)];
    PartyError::OtherParties {
        data_set: policy.data_set.clone(),
        before: job.to_owned(),
        differ: differ.into_iter().flatten().collect::<Vec<_>>().join("; "),
    }
}
