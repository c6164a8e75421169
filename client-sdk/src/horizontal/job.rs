//! A job that a party has joined: its state machine and its stored vectors, which all parts of a run share.

use std::sync::Arc;

use bytes::Bytes;
use quorate_crypto::tag::TagKey;
use quorate_protocols::job::Manifest;
use quorate_protocols::machine::Bug;
use quorate_protocols::rejection::Rejection;
use quorate_protocols::round::messages::BlobRef;
use quorate_protocols::round::party::{PartyJob, RoundPartyEvent};
use quorate_protocols::stored::Record;

use crate::api::{Hex32, key_mark};
use crate::backoff::Backoff;
use crate::blob::{Blob, BlobReader};
use crate::error::PartyError;
use crate::host::{Host, RoleStep};
use crate::machine::in_context;
use crate::peers::{CallReply, Peers};
use crate::policy::Policy;
use crate::policy::admission::AdmittedJob;
use crate::policy::differencing_guard::DifferencingGuard;
use crate::policy::reuse_guard::ReuseGuard;
use crate::policy::table_memory::GivenTable;
use crate::records::{BULK, GARBAGE, RESULT, sum_space};
use crate::store::{Batch, StoreError};

pub(crate) struct JoinedJob<'a> {
    pub(crate) peers: &'a Peers,
    pub(crate) policy: &'a Policy,
    pub(crate) admitted: AdmittedJob,
    pub(crate) hash: Hex32,
    /// The hash as the store names it.
    pub(crate) id: String,
    pub(crate) manifest: Arc<Manifest>,
    pub(crate) machine: Host<PartyJob>,
    /// The threshold key's posts as last handled.
    pub(crate) key: Option<Hex32>,
    /// The key with which totals are verified, once a run has fetched it.
    pub(super) tag_key: Option<Arc<TagKey>>,
    /// The table that a job gets whose sums the authorities compare with earlier ones.
    pub(super) given: Option<GivenTable>,
    pub(crate) backoff: Backoff,
    /// The last vectors that were stored.
    pub(super) recent: Vec<Blob>,
}

impl<'a> JoinedJob<'a> {
    pub(crate) async fn new(
        peers: &'a Peers,
        policy: &'a Policy,
        admitted: AdmittedJob,
        mut machine: Host<PartyJob>,
    ) -> Result<Self, PartyError> {
        let hash = admitted.id();
        let (id, key) = (hash.to_string(), Record::result_key(0));
        // The salt of model hashes follows from the first result.
        if let Some(value) = peers.store.job_record(&id, RESULT, &key).await? {
            machine.recall(&peers.store, &id, &[Record { kind: RESULT, key, value }]).await?;
        }
        Ok(Self {
            peers,
            policy,
            hash,
            manifest: Arc::clone(admitted.manifest()),
            admitted,
            key: machine.job_key().map(|key| key_mark(&key.keying().transcript())),
            tag_key: None,
            machine,
            given: GivenTable::load(&peers.store, &id).await?,
            id,
            backoff: Backoff::new(),
            recent: Vec::new(),
        })
    }

    /// Returns the guard against counts with other parties, unless the authorities compare this job's tables.
    pub(super) fn find_differencing_guard(&self) -> Option<DifferencingGuard<'_>> {
        let Self { peers, policy, machine, id, .. } = self;
        self.given.is_none().then_some(DifferencingGuard { peers, policy, machine, id })
    }

    /// Returns whether the authorities compare the tables behind the sums.
    pub(super) fn has_compared_tables(&self) -> bool {
        self.given.is_some() && self.manifest.workload.schema().is_some()
    }

    pub(super) fn reuse_guard(&self) -> ReuseGuard<'_> {
        let Self { peers, policy, machine, id, .. } = self;
        ReuseGuard { peers, policy, machine, id, has_compared_tables: self.has_compared_tables() }
    }

    /// Handles an event in memory.
    pub(super) fn ahead(
        &self,
        machine: PartyJob,
        event: RoundPartyEvent,
    ) -> Result<RoleStep<PartyJob>, Bug> {
        in_context(&self.peers.keys.identity, |cx| RoleStep::handle(machine, cx, event))
    }

    /// Handles an event and stores the step together with `also`. Returns the rejection if the machine rejects the event.
    ///
    /// # Errors
    /// [`Code::BudgetSpent`] if a charge exceeds the privacy budget. Nothing of the step is stored then.
    pub(crate) async fn apply(
        &mut self,
        event: RoundPartyEvent,
        also: Batch,
    ) -> Result<Option<Rejection>, PartyError> {
        let about = (self.id.as_str(), Some(self.machine.next_round()));
        Ok(self.policy.ledger.handle(about, &mut self.machine, event, also).await?.err())
    }

    /// Sends one message to a route of this job, once; after a failure it waits a while.
    pub(crate) async fn tell(
        &mut self,
        route: &str,
        message: Vec<u8>,
    ) -> Result<CallReply<Bytes>, PartyError> {
        let reply = self.peers.tell(&self.hash, route, message).await?;
        match &reply {
            CallReply::Taken(_) => self.backoff.reset(),
            CallReply::Refused => {}
            CallReply::Later => self.backoff.wait().await,
        }
        Ok(reply)
    }

    /// Key of the record of a round's result.
    pub(super) fn result_key(&self, round: u32) -> String {
        crate::records::result_key(&self.id, round)
    }

    /// A stored vector of this round.
    pub(crate) async fn reader(
        &self,
        space: &str,
        vector: &BlobRef,
    ) -> Result<BlobReader, PartyError> {
        Ok(self.find(space, vector).await?.ok_or_else(|| StoreError::missing(BULK, space))?)
    }

    /// As [`JoinedJob::reader`], if there is such a vector.
    pub(crate) async fn find(
        &self,
        space: &str,
        vector: &BlobRef,
    ) -> Result<Option<BlobReader>, PartyError> {
        let store = &self.peers.store;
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
        if self.peers.store.blobs().has_namespace(space)? {
            return Ok(batch.put_record(GARBAGE, space, Vec::new()));
        }
        Ok(batch.del_record(BULK, space).del_records(BULK, &format!("{space}/")))
    }

    /// Erases a round's plaintext, which is its only stored vector, with `also`.
    pub(super) async fn erase_plaintext(&self, round: u32, also: Batch) -> Result<(), PartyError> {
        let batch = self.discard(also, &self.round_space(round))?;
        self.peers.store.commit(batch).await?;
        self.erase_garbage().await
    }

    /// Erases what the last commits made garbage; what a crash leaves is erased by the next start.
    pub(super) async fn erase_garbage(&self) -> Result<(), PartyError> {
        let (store, mut batch) = (&self.peers.store, Batch::new());
        for space in store.list_keys(GARBAGE, &format!("{}/", self.id)).await? {
            store.blobs().delete_namespace(&space).await?;
            let rows = batch.del_record(GARBAGE, &space).del_record(BULK, &space);
            batch = rows.del_records(BULK, &format!("{space}/"));
        }
        if batch.is_empty() { Ok(()) } else { Ok(store.commit(batch).await?) }
    }
}
