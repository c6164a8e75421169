//! A job that a party has joined: its state machine and its stored vectors, which all parts of a run share.

use std::sync::Arc;

use bytes::Bytes;
use quorate_crypto::merkle::Hash;
use quorate_crypto::tag::TagKey;
use quorate_protocols::job::Manifest;
use quorate_protocols::machine::Bug;
use quorate_protocols::rejection::Rejection;
use quorate_protocols::round::messages::BlobRef;
use quorate_protocols::round::party::{PartyJob, RoundPartyEvent};
use quorate_protocols::stored::Record;

use super::admission::AdmittedJob;
use super::calls::CallReply;
use super::records::{BULK, GARBAGE, MACHINE, RESULT, sum_space};
use super::{PartyCore, PartyError};
use crate::api::{Hex32, key_mark};
use crate::backoff::Backoff;
use crate::blob::{Blob, BlobReader};
use crate::host::{Host, RoleStep};
use crate::machine::in_context;
use crate::store::{Batch, StoreError};
use crate::table_memory::GivenTable;

pub(super) struct JoinedJob<'a> {
    pub(super) party: &'a PartyCore,
    pub(super) admitted: AdmittedJob,
    pub(super) hash: Hex32,
    /// The hash as the store names it.
    pub(super) id: String,
    pub(super) manifest: Arc<Manifest>,
    pub(super) machine: Host<PartyJob>,
    /// The threshold key's posts as last handled.
    pub(super) key: Option<Hex32>,
    /// The key with which totals are verified, once a run has fetched it.
    pub(super) tag_key: Option<Arc<TagKey>>,
    /// The table that a job gets whose sums the authorities compare with earlier ones.
    pub(super) given: Option<GivenTable>,
    pub(super) backoff: Backoff,
    /// The last vectors that were stored.
    pub(super) recent: Vec<Blob>,
}

impl PartyCore {
    /// Returns the stored manifest of a job of rounds or payments that this party has joined.
    pub(super) async fn find_joined(&self, job: Hash) -> Result<Option<Manifest>, PartyError> {
        let machine = Host::<PartyJob>::load(&self.store, MACHINE, &job.to_string()).await?;
        Ok(machine.map(|machine| machine.manifest().clone()))
    }
}

impl<'a> JoinedJob<'a> {
    pub(super) async fn new(
        party: &'a PartyCore,
        admitted: AdmittedJob,
        mut machine: Host<PartyJob>,
    ) -> Result<Self, PartyError> {
        let hash = admitted.id();
        let (id, key) = (hash.to_string(), Record::result_key(0));
        // The salt of model hashes follows from the first result.
        if let Some(value) = party.store.job_record(&id, RESULT, &key).await? {
            machine.recall(&party.store, &id, &[Record { kind: RESULT, key, value }]).await?;
        }
        Ok(Self {
            party,
            hash,
            manifest: Arc::clone(admitted.manifest()),
            admitted,
            key: machine.job_key().map(|key| key_mark(&key.keying().transcript())),
            tag_key: None,
            machine,
            given: GivenTable::load(&party.store, &id).await?,
            id,
            backoff: Backoff::new(),
            recent: Vec::new(),
        })
    }

    /// Handles an event in memory.
    pub(super) fn ahead(
        &self,
        machine: PartyJob,
        event: RoundPartyEvent,
    ) -> Result<RoleStep<PartyJob>, Bug> {
        in_context(&self.party.keys.identity, |cx| RoleStep::handle(machine, cx, event))
    }

    /// Handles an event and stores the step together with `also`. Returns the rejection if the machine rejects the event.
    ///
    /// # Errors
    /// [`Code::BudgetSpent`] if a charge exceeds the privacy budget. Nothing of the step is stored then.
    pub(super) async fn apply(
        &mut self,
        event: RoundPartyEvent,
        also: Batch,
    ) -> Result<Option<Rejection>, PartyError> {
        let about = (self.id.as_str(), Some(self.machine.next_round()));
        Ok(self.party.handle(about, &mut self.machine, event, also).await?.err())
    }

    /// Sends one message to a route of this job, once; after a failure it waits a while.
    pub(super) async fn tell(
        &mut self,
        route: &str,
        message: Vec<u8>,
    ) -> Result<CallReply<Bytes>, PartyError> {
        let reply = self.party.tell(&self.hash, route, message).await?;
        match &reply {
            CallReply::Taken(_) => self.backoff.reset(),
            CallReply::Refused => {}
            CallReply::Later => self.backoff.wait().await,
        }
        Ok(reply)
    }

    /// Key of the record of a round's result.
    pub(super) fn result_key(&self, round: u32) -> String {
        super::records::result_key(&self.id, round)
    }

    /// A stored vector of this round.
    pub(super) async fn reader(
        &self,
        space: &str,
        vector: &BlobRef,
    ) -> Result<BlobReader, PartyError> {
        Ok(self.find(space, vector).await?.ok_or_else(|| StoreError::missing(BULK, space))?)
    }

    /// As [`JoinedJob::reader`], if there is such a vector.
    pub(super) async fn find(
        &self,
        space: &str,
        vector: &BlobRef,
    ) -> Result<Option<BlobReader>, PartyError> {
        let store = &self.party.store;
        let recent = self.recent.iter().find(|blob| blob.info().root == vector.root).cloned();
        let blob = match recent {
            Some(recent) => Some(recent),
            None => {
                let record = store.get_record(BULK, &format!("{space}/{}", vector.root)).await?;
                record.map(|record| Blob::from_record(&record)).transpose()?
            }
        };
        Ok(blob.map(|blob| BlobReader::new(store.blobs(), space, blob)))
    }

    /// Holds in memory what the next step reads.
    pub(super) fn have_at_hand(&mut self, blob: &Blob) {
        self.recent.truncate(1);
        self.recent.insert(0, blob.clone());
    }

    /// Plaintext and ciphertexts of a round.
    pub(super) fn round_space(&self, round: u32) -> String {
        format!("{}/round-{round}", self.id)
    }

    /// Replies and this holder's partial decryption of it.
    pub(super) fn share_space(&self, round: u32) -> String {
        format!("{}/share-{round}", self.id)
    }

    /// Its opened sum.
    pub(super) fn sum_space(&self, round: u32) -> String {
        sum_space(&self.id, round)
    }

    /// The model before it.
    pub(super) fn model_space(&self, round: u32) -> String {
        format!("{}/model-{round}", self.id)
    }

    /// The writes that erase the vectors of a namespace: here those that lie in records, and once they are
    /// committed its files.
    pub(super) fn discard(&self, batch: Batch, space: &str) -> Result<Batch, PartyError> {
        if self.party.store.blobs().has_namespace(space)? {
            return Ok(batch.put_record(GARBAGE, space, Vec::new()));
        }
        Ok(batch.del_record(BULK, space).del_records(BULK, &format!("{space}/")))
    }

    /// Erases a round's plaintext, which is its only stored vector, with `also`.
    pub(super) async fn erase_plaintext(&self, round: u32, also: Batch) -> Result<(), PartyError> {
        let batch = self.discard(also, &self.round_space(round))?;
        self.party.store.commit(batch).await?;
        self.erase_garbage().await
    }

    /// Erases what the last commits made garbage; what a crash leaves is erased by the next start.
    pub(super) async fn erase_garbage(&self) -> Result<(), PartyError> {
        let (store, mut batch) = (&self.party.store, Batch::new());
        for space in store.list_keys(GARBAGE, &format!("{}/", self.id)).await? {
            store.blobs().delete_namespace(&space).await?;
            let rows = batch.del_record(GARBAGE, &space).del_record(BULK, &space);
            batch = rows.del_records(BULK, &format!("{space}/"));
        }
        if batch.is_empty() { Ok(()) } else { Ok(store.commit(batch).await?) }
    }
}
