//! Runs a party's side of the [alignment by oblivious transfer](quorate_protocols::fedv::transfer).
//!
//! Every message follows from the party's keys and its list. So a party that restarts begins again, and skips the uploads that the
//! aggregator already has.

use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::Arc;

use quorate_crypto::merkle::hash_parts;
use quorate_crypto::psi::transfer::{
    HolderTable, OwnList, PartnerSide, QueryWriter, ReplySums, TransferError,
};
use quorate_crypto::psi::{PartyRows, PartyTags};
use quorate_crypto::sum::Nonce;
use quorate_protocols::fedv::align::tags_header;
use quorate_protocols::fedv::transfer::{
    AnswerRecord, OFFER, TransferKeys, TransferPlan, TransferStep,
};
use quorate_protocols::fedv::work::Participant;
use quorate_protocols::rejection::{Code, Culprit, Rejection};
use quorate_protocols::round::messages::{BlobRef, SubmitHeader};
use quorate_protocols::wire::{
    MAX_MESSAGE_BYTES, Name, Signed, Verified, decode, decode_own, encode,
};

use super::rows::bad;
use super::service::submit;
use crate::api::{Hex32, MAX_WAIT_MS, VerticalQuery};
use crate::backoff::Backoff;
use crate::blob::{BlobReader, BlobWriter, download};
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::peers::{AGGREGATOR, Peers, quick};
use crate::records::ANSWERS;
use crate::store::Batch;
use crate::transport::{Ask, CallError};
use crate::vectors::{bulk_info, bulk_ref};
use crate::work::off_thread;

/// Why a party stops in an attempt.
enum Stop {
    /// The aggregator has ended the attempt or the job.
    Over,
    Failed(PartyError),
}

impl<E: Into<PartyError>> From<E> for Stop {
    fn from(error: E) -> Self {
        Self::Failed(error.into())
    }
}

fn blame(sender: &Name) -> impl Fn(TransferError) -> Rejection {
    move |error| match error {
        TransferError::Unsolvable => {
            Rejection::new(Code::Malformed, format!("{error}; create the job again"))
        }
        TransferError::Check => Rejection::new(
            Code::CheckFailed,
            format!("{error}; ask {sender} why, before you join another job"),
        )
        .blaming(Culprit::Party(sender.clone())),
        TransferError::Length | TransferError::Point => {
            bad(&error).blaming(Culprit::Party(sender.clone()))
        }
    }
}

/// One attempt, as the aggregator has last shown it.
pub(super) struct TransferRun<'a> {
    peers: &'a Peers,
    own: Participant<'a>,
    job: Hex32,
    plan: &'a TransferPlan,
    uploads: Vec<Signed<SubmitHeader>>,
    /// The name of this party's list, which its headers carry as their nonce.
    list: Nonce,
}

impl<'a> TransferRun<'a> {
    /// Looks at an attempt.
    pub(super) async fn open(
        (peers, own): (&'a Peers, Participant<'a>),
        plan: &'a TransferPlan,
    ) -> Result<Self, PartyError> {
        let job = own.manifest.hash().into();
        let mut run = Self { peers, own, job, plan, uploads: Vec::new(), list: Nonce([0; 16]) };
        run.look(0).await?;
        Ok(run)
    }

    /// Reads the uploads again, once they have changed or so much time has passed.
    async fn look(&mut self, wait_ms: u64) -> Result<(), CallError> {
        let seen = Some(hash_parts("view", &[&encode(&self.uploads)]).into());
        let query = VerticalQuery { party: self.peers.name.clone(), seen, wait_ms };
        let ask = Ask::vertical_view(
            format!("{}/vertical/transfer", self.peers.job_url(&self.job)),
            query,
        );
        let answer = self.peers.http.insist(AGGREGATOR, &ask, MAX_MESSAGE_BYTES).await?;
        self.uploads =
            decode(&answer).map_err(|error| CallError::bad_answer(AGGREGATOR, &error))?;
        Ok(())
    }

    /// Offers to take part. Returns whether the aggregator has the offer.
    pub(super) async fn offer(&self) -> Result<bool, PartyError> {
        let step = TransferStep::Offer(self.own.me);
        if self.plan.find(step, &self.uploads)?.is_some() {
            return Ok(true);
        }
        let (header, blob) = self.write(step, [OFFER.to_vec()].into_iter()).await?;
        submit(self.peers, &self.job, &header, &blob).await
    }

    fn name_space(&self, part: &str) -> String {
        format!("{}/vertical/transfer/{part}", self.job)
    }

    /// Stores the pieces of an upload, which are computed on another thread, and signs its header.
    async fn write(
        &self,
        step: TransferStep<'_>,
        mut pieces: impl Iterator<Item = Vec<u8>> + Send + 'static,
    ) -> Result<(Signed<SubmitHeader>, BlobReader), PartyError> {
        let (blobs, space) = (self.peers.store.blobs(), self.name_space("own"));
        blobs.delete_namespace(&space).await?;
        let mut writer = BlobWriter::for_record(blobs, &space);
        while let (Some(piece), rest) = off_thread(move || (pieces.next(), pieces)).await? {
            writer.write(&piece).await?;
            pieces = rest;
        }
        let blob = writer.finish().await?;
        let header = tags_header(
            &self.own,
            &self.peers.entry,
            self.plan.locate(step).0,
            self.list,
            bulk_ref(&blob),
        );
        Ok((header, BlobReader::new(blobs, &space, blob)))
    }

    /// Returns the header of a step, if the aggregator has it.
    fn find(&self, step: TransferStep<'_>) -> Result<Option<Verified<SubmitHeader>>, Stop> {
        self.plan.find(TransferStep::Offer(self.own.me), &self.uploads)?.ok_or(Stop::Over)?;
        let found = self.plan.find(step, &self.uploads)?;
        if found
            .as_ref()
            .is_some_and(|header| header.party == *self.own.me && header.nonce != self.list)
        {
            let why = "the identifiers of this table have changed during the alignment; use the earlier table, or create a new job";
            return Err(Rejection::new(Code::Duplicate, why).into());
        }
        Ok(found)
    }

    async fn wait_for(&mut self, step: TransferStep<'_>) -> Result<Verified<SubmitHeader>, Stop> {
        loop {
            match self.find(step)? {
                Some(header) => return Ok(header),
                None => self.look(MAX_WAIT_MS).await?,
            }
        }
    }

    /// Uploads a step, unless the aggregator has it.
    async fn send(
        &mut self,
        step: TransferStep<'_>,
        pieces: impl Iterator<Item = Vec<u8>> + Send + 'static,
    ) -> Result<(), Stop> {
        if self.find(step)?.is_some() {
            return Ok(());
        }
        let ((header, blob), mut backoff) = (self.write(step, pieces).await?, Backoff::new());
        while self.find(step)?.is_none() && !submit(self.peers, &self.job, &header, &blob).await? {
            backoff.wait().await;
            self.look(0).await?;
        }
        Ok(())
    }

    /// Waits for one step of each partner.
    async fn wait_for_each(
        &mut self,
        step: fn(&'a Name) -> TransferStep<'a>,
    ) -> Result<Vec<Verified<SubmitHeader>>, Stop> {
        let mut headers = Vec::new();
        for partner in &self.plan.partners {
            headers.push(self.wait_for(step(&partner.party)).await?);
        }
        Ok(headers)
    }

    /// Downloads another party's upload, in place of the last one.
    async fn fetch(&mut self, header: &SubmitHeader) -> Result<BlobReader, Stop> {
        let peers = self.peers;
        let base = format!(
            "{}/submissions/{}/{}",
            peers.job_url(&self.job),
            Hex32::from(header.label),
            header.party
        );
        let (blobs, space, info) =
            (peers.store.blobs(), self.name_space("theirs"), bulk_info(&header.ciphertext));
        blobs.delete_namespace(&space).await?;
        let mut backoff = Backoff::new();
        loop {
            let error =
                match download(peers.http.connections(), &base, &info, blobs, &space, &quick())
                    .await
                {
                    Ok(blob) => return Ok(blob),
                    Err(error) => CallError::of_bulk(AGGREGATOR, error)?,
                };
            // The upload is gone if its attempt is.
            self.look(0).await?;
            self.find(TransferStep::Offer(self.own.me))?;
            if !error.is_transient() {
                return Err(error.into());
            }
            peers.report(&PartyEvent::Waiting { why: error.to_string() });
            backoff.wait().await;
        }
    }

    async fn read(&mut self, header: &SubmitHeader) -> Result<Vec<u8>, Stop> {
        let blob = self.fetch(header).await?;
        Ok(blob.read_range(0..blob.bulk().info().len).await?)
    }

    /// Queries all partners, and sends the common tags.
    async fn hold(&mut self, list: OwnList) -> Result<PartyTags, Stop> {
        let (plan, mut links) = (self.plan, Vec::new());
        let table = Arc::new(
            off_thread(move || HolderTable::new(list)).await?.map_err(blame(self.own.me))?,
        );
        for partner in plan.partners.iter().map(|entry| &entry.party) {
            let header = self.wait_for(TransferStep::Choices(partner)).await?;
            let (choices, name, own) =
                (self.read(&header).await?, partner.clone(), Arc::clone(&table));
            let link = Arc::new(
                off_thread(move || own.link(name.as_str(), &choices))
                    .await?
                    .map_err(blame(partner))?,
            );
            self.send(
                TransferStep::Query(partner),
                QueryWriter::new(Arc::clone(&table), Arc::clone(&link)),
            )
            .await?;
            links.push((partner, link));
        }
        let replies = self.wait_for_each(TransferStep::Reply).await?;
        let answer = plan.prepare_common(&list_signed(&replies));
        change_record(self.peers, &self.job, |record| record.admit_uploads(answer)).await?;
        let mut sums = ReplySums::new(table);
        for ((partner, link), header) in links.into_iter().zip(&replies) {
            let (reply, count) = (self.read(header).await?, plan.count_identifiers(partner));
            sums = off_thread(move || sums.add(&link, &reply, count).map(|()| sums))
                .await?
                .map_err(blame(partner))?;
        }
        let tags = off_thread(move || sums.finish()).await?.map_err(|error| bad(&error))?;
        self.send(TransferStep::Common, [tags.encode()].into_iter()).await?;
        Ok(tags)
    }

    /// Sends the choices, and replies to the query.
    async fn answer(&mut self, keys: TransferKeys<'_>, list: OwnList) -> Result<(), Stop> {
        let (plan, me) = (self.plan, self.own.me);
        let name = me.clone();
        let side = off_thread(move || PartnerSide::new(list, name.as_str())).await?;
        self.send(TransferStep::Choices(me), [side.choices().to_vec()].into_iter()).await?;
        if let Some(covered) = keys.cover_tag_key()? {
            self.send(TransferStep::TagKey, [covered].into_iter()).await?;
        }
        let header = self.wait_for(TransferStep::TagKey).await?;
        let covered = self.read(&header).await?;
        let queries = self.wait_for_each(TransferStep::Query).await?;
        let answer = keys.prepare_answer(&covered, &list_signed(&queries))?;
        change_record(self.peers, &self.job, |record| record.admit_uploads(answer)).await?;
        if self.find(TransferStep::Reply(me))?.is_some() {
            return Ok(());
        }
        // The aggregator may show another query by now, so the header is the admitted one.
        let own =
            queries.iter().find(|header| header.label == plan.locate(TransferStep::Query(me)).0);
        let (query, count) =
            (self.fetch(own.ok_or(Stop::Over)?).await?, plan.count_identifiers(&plan.holder.party));
        let ([first, last], blame) = (PartnerSide::locate_ends(count), blame(&plan.holder.party));
        let (first, last) = (query.read_range(first).await?, query.read_range(last).await?);
        let mut reader =
            off_thread(move || side.read_query(count, [&first, &last])).await?.map_err(&blame)?;
        while let Some(range) = reader.locate_next() {
            let piece = query.read_range(range).await?;
            reader =
                off_thread(move || reader.take(&piece).map(|()| reader)).await?.map_err(&blame)?;
        }
        let keys = keys.derive_reply_keys(&answer)?;
        let reply = off_thread(move || reader.reply(&keys)).await?;
        if reply == Err(TransferError::Check) {
            let fail = |record: &mut AnswerRecord| {
                record.has_failed = true;
                Ok(())
            };
            change_record(self.peers, &self.job, fail).await?;
        }
        self.send(TransferStep::Reply(me), [reply.map_err(blame)?].into_iter()).await
    }
}

fn list_signed(headers: &[Verified<SubmitHeader>]) -> Vec<Signed<SubmitHeader>> {
    headers.iter().map(|header| header.signed().clone()).collect()
}

async fn load_record(peers: &Peers, job: &Hex32) -> Result<AnswerRecord, PartyError> {
    let record = peers.store.get_record(ANSWERS, &job.to_string()).await?;
    Ok(record.map(|record| decode_own(&record)).transpose()?.unwrap_or_default())
}

async fn change_record(
    peers: &Peers,
    job: &Hex32,
    change: impl FnOnce(&mut AnswerRecord) -> Result<(), Rejection>,
) -> Result<(), PartyError> {
    let before = load_record(peers, job).await?;
    let mut record = before.clone();
    change(&mut record)?;
    if record != before {
        peers
            .store
            .commit(Batch::new().put_record(ANSWERS, &job.to_string(), encode(&record)))
            .await?;
    }
    Ok(())
}

/// Stores that a party reads this list of common tags, and no other.
pub(super) async fn admit_common(
    peers: &Peers,
    job: &Hex32,
    plan: &TransferPlan,
    common: BlobRef,
) -> Result<(), PartyError> {
    change_record(peers, job, |record| record.admit_common(&plan.epoch, common.root)).await
}

/// Returns a party's tags, or `None` unless all parties have made their offers. Breaks if the attempt ends meanwhile.
pub(super) async fn find_tags(
    peers: &Peers,
    keys: TransferKeys<'_>,
    rows: &Arc<PartyRows>,
) -> Result<ControlFlow<(), Option<PartyTags>>, PartyError> {
    let (job, plan) = (Hex32::from(keys.own.manifest.hash()), keys.plan);
    let mut run = TransferRun::open((peers, keys.own), plan).await?;
    if plan.is_agreed(&run.uploads)? {
        let list = OwnList::new(Arc::clone(rows), keys.group, &keys.derive_secret());
        run.list = Nonce(list.name());
        let found = match plan.holder.party == peers.name {
            true => run.hold(list).await.map(Some),
            false => run.answer(keys, list).await.map(|()| None),
        };
        peers.store.blobs().delete_namespace(&format!("{job}/vertical/transfer")).await?;
        match found {
            Ok(None) => {}
            Ok(tags) => return Ok(Continue(tags)),
            Err(Stop::Over) => return Ok(Break(())),
            Err(Stop::Failed(error)) => return Err(error),
        }
    }
    // The aggregator forgets the uploads once the label holder has its rows, so a partner relies on its own record.
    let record = load_record(peers, &job).await?;
    let answer = record.find(&plan.epoch).filter(|_| plan.holder.party != peers.name);
    let Some(answer) = answer else { return Ok(Continue(None)) };
    let tags = keys.uncover_tag_key(answer)?.list_tags(rows);
    Ok(Continue(Some(tags.map_err(|error| bad(&error))?)))
}
