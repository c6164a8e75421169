//! A party as participant of a job's threshold key: its posts, its share, and one partial decryption
//! per round.

use std::sync::Arc;
use std::time::Instant;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_crypto::merkle::Hash;
use quorate_crypto::secret::Secret;
use quorate_crypto::sum::{Label, SchemeError};
use quorate_crypto::threshold::KeySecret;
use quorate_protocols::machine::Bug;
use quorate_protocols::rejection::{Code, Culprit, Rejection};
use quorate_protocols::round::STEP_PARTIAL;
use quorate_protocols::round::authority::KeyMember;
use quorate_protocols::round::keying::PostWork;
use quorate_protocols::round::messages::{
    KeyTranscript, Message, Partial, PrepareVote, ShareAsk, ShareRefused,
};
use quorate_protocols::round::party::RoundPartyEvent;
use quorate_protocols::wire::Signed;

use super::job::JoinedJob;
use crate::api::{Hex32, key_mark};
use crate::blob::{BlobReader, Transfer, download};
use crate::error::PartyError;
use crate::event::{PartyEvent, elapsed_ms};
use crate::peers::{AGGREGATOR, CallReply, quick};
use crate::records::{KEY_SECRET, KEY_SHARE, keep};
use crate::store::Batch;
use crate::transport::CallError;
use crate::vectors::{
    EngineError, answer_to_bulk, bulk_info, bulk_ref, key_post, key_share, opening_context,
    partial_to_bulk, reply_fault,
};

/// Replies fetched at a time.
const FETCHES: usize = 4;

/// What a key holder has declined in this run, so that it handles each request once.
#[derive(Default)]
pub(super) struct KeyHolder {
    /// The question to holders that was refused here: hash of its frozen set.
    refused_ask: Option<Hash>,
    /// Call and step of the threshold key for which no post could be made.
    no_post: Option<(Hash, u16)>,
}

impl KeyHolder {
    /// Makes a post and stores it with the secret it leaves; says whether it did.
    pub(super) async fn post(
        &mut self,
        job: &mut JoinedJob<'_>,
        work: PostWork,
    ) -> Result<bool, PartyError> {
        let (start, step) = (Instant::now(), work.step);
        let call = work.transcript.call.hash();
        if self.no_post == Some((call, step)) {
            return Ok(false);
        }
        let slot = job.secret_slot(work.transcript.call.peek()?.number);
        let store = &job.peers.store;
        let secret = store.get_record(KEY_SECRET, &slot).await?.unwrap_or_default();
        let identity = &job.peers.keys.identity;
        let made = key_post(&job.manifest, work, identity, Secret::new(secret)).await;
        let (bytes, secret) = match made {
            // Another call may follow, without whoever left no way on.
            Err(EngineError::Scheme(error @ SchemeError::Key(_))) => {
                let (code, detail) = (Code::BadKey.as_str().to_owned(), error.to_string());
                job.peers.report(&PartyEvent::Refused { code, detail });
                self.no_post = Some((call, step));
                return Ok(false);
            }
            made => made?,
        };
        // What earlier calls left is of no use any more.
        let batch = job.forget_key(Batch::new()).await?;
        let batch = batch.put_record(KEY_SECRET, &slot, secret.expose().clone());
        job.apply(RoundPartyEvent::Posted { call, step, bytes }, batch).await?;
        job.peers.report(&PartyEvent::KeyPosted { step, ms: elapsed_ms(start) });
        Ok(true)
    }

    /// Looks at a question to holders. A refused one is answered too, so that another holder is
    /// asked.
    pub(super) async fn take_share(
        &mut self,
        job: &mut JoinedJob<'_>,
        ask: ShareAsk,
    ) -> Result<(), PartyError> {
        let freeze = ask.freeze.hash();
        if self.refused_ask == Some(freeze) {
            // It is shown for as long as the round waits.
            job.backoff.wait().await;
            return Ok(());
        }
        let said = ask.freeze.clone();
        let (rejection, end) = match job.apply(RoundPartyEvent::Share(ask), Batch::new()).await {
            Ok(None) => return Ok(()),
            Ok(Some(rejection)) => (rejection, None),
            Err(PartyError::Refused(rejection)) => (rejection.clone(), Some(rejection)),
            Err(error) => return Err(error),
        };
        self.refused_ask = Some(freeze);
        if let Ok(freeze) = said.verify(&job.manifest.aggregator) {
            let label = freeze.open.peek()?.fields.label(&job.manifest);
            let holder = job.machine.name().clone();
            let answer = ShareRefused { holder, label, refusal: rejection };
            let answer = Signed::sign(answer, &job.peers.keys.identity);
            let answer = Message::ShareRefused(answer.signed().clone());
            if matches!(job.tell("shares", answer.to_wire()).await?, CallReply::Later) {
                self.refused_ask = None;
            }
        }
        end.map_or(Ok(()), |rejection| Err(rejection.into()))
    }
}

impl JoinedJob<'_> {
    /// Looks at what was posted to the threshold key; each state of it is handled once.
    pub(super) async fn take_key(&mut self, transcript: KeyTranscript) -> Result<(), PartyError> {
        let mark = key_mark(&transcript);
        let is_made = self.machine.job_key().is_some() && !self.manifest.is_masked();
        if self.key == Some(mark) || is_made {
            self.key = Some(mark);
            return Ok(());
        }
        let rejection = self.apply(RoundPartyEvent::Key(transcript), Batch::new()).await?;
        self.key = Some(mark);
        if let Some(rejection) = rejection.filter(|r| r.culprits.contains(&Culprit::Aggregator)) {
            return Err(rejection.into());
        }
        if let Some(key) = self.machine.job_key() {
            let holder = key.holder(self.machine.name()).is_some();
            self.peers.report(&PartyEvent::KeyAccepted { key: key.id().into(), holder });
        }
        Ok(())
    }

    /// Sends a post, until a transcript shows it: once per turn.
    pub(super) async fn send_key_post(&mut self, post: &Message) -> Result<bool, PartyError> {
        let told = self.tell("key-posts", post.to_wire()).await?;
        Ok(matches!(told, CallReply::Later))
    }

    /// Fetches the members' replies, checks and adds them, and stores the partial decryption of
    /// their sum, or who sent a wrong one; says whether it did.
    pub(super) async fn share(
        &mut self,
        round: u32,
        label: Label,
        members: &[KeyMember],
    ) -> Result<bool, PartyError> {
        let start = Instant::now();
        let space = self.share_space(round);
        let replies = if self.manifest.is_masked() {
            // Shares of masks are about who is in the set, not about what was sent.
            Vec::new()
        } else if let Some(replies) = self.fetch_replies(label, members, &space).await? {
            replies
        } else {
            // The round may be over, or the aggregator away: the next view tells.
            self.backoff.wait().await;
            return Ok(false);
        };
        let mut batch = Batch::new();
        let outcome = match self.key_share().await? {
            Err(rejection) => Err(rejection),
            Ok(share) => {
                let scheme = self.manifest.sum_scheme()?;
                let names = members.iter().map(|member| &member.party);
                let key = self.machine.job_key();
                let context = opening_context(&self.manifest, key, round, label, names)?;
                let output = (self.peers.store.blobs(), space.as_str());
                let made = if self.manifest.is_masked() {
                    answer_to_bulk(scheme, context, share, output).await
                } else {
                    let mine = (self.peers.keys.identity.as_ref(), &share);
                    partial_to_bulk(scheme, context, STEP_PARTIAL, mine, members, &replies, output)
                        .await
                };
                match made {
                    Ok(blob) => {
                        batch = keep(&space, &blob);
                        Ok(bulk_ref(&blob))
                    }
                    Err(error) => Err(reply_fault(error, members)?),
                }
            }
        };
        match &outcome {
            Ok(partial) => {
                let (members, bytes, ms) = (members.len(), partial.len, elapsed_ms(start));
                self.peers.report(&PartyEvent::Shared { round, members, bytes, ms });
            }
            Err(Rejection { code, detail, .. }) => {
                let (code, detail) = (code.as_str().to_owned(), detail.clone());
                self.peers.report(&PartyEvent::Refused { code, detail });
            }
        }
        self.apply(RoundPartyEvent::Shared { label, outcome }, batch).await?;
        Ok(true)
    }

    /// Sends the stored partial decryption until it was answered.
    pub(super) async fn send_partial(
        &mut self,
        partial: Signed<Partial>,
    ) -> Result<bool, PartyError> {
        let Partial { label, partial: blob, .. } = partial.peek()?;
        let reader = self.reader(&self.share_space(self.machine.next_round()), &blob).await?;
        let bytes = reader.read_range(0..blob.len).await?;
        self.send_share(label, &Message::Partial(partial, bytes)).await
    }

    /// Sends the promise of a frozen set until it was answered.
    pub(super) async fn send_promise(
        &mut self,
        promise: Signed<PrepareVote>,
    ) -> Result<bool, PartyError> {
        let label = promise.peek()?.label;
        self.send_share(label, &Message::Promise(promise)).await
    }

    /// Sends the stored rejection until it was answered.
    pub(super) async fn send_share_refused(
        &mut self,
        refused: Signed<ShareRefused>,
    ) -> Result<bool, PartyError> {
        let label = refused.peek()?.label;
        self.send_share(label, &Message::ShareRefused(refused)).await
    }

    async fn send_share(&mut self, label: Label, message: &Message) -> Result<bool, PartyError> {
        match self.tell("shares", message.to_wire()).await? {
            CallReply::Later => return Ok(true),
            CallReply::Taken(_) => {}
            // It is wanted no more, or asked for again in a moment.
            CallReply::Refused => self.backoff.wait().await,
        }
        self.apply(RoundPartyEvent::ShareTaken { label }, Batch::new()).await?;
        Ok(true)
    }

    /// The members' replies, in order; `None` when they cannot be had now.
    async fn fetch_replies(
        &self,
        label: Label,
        members: &[KeyMember],
        space: &str,
    ) -> Result<Option<Vec<BlobReader>>, PartyError> {
        let base = format!("{}/submissions/{}", self.peers.job_url(&self.hash), Hex32::from(label));
        let wanted: Vec<_> = members
            .iter()
            .map(|member| (format!("{base}/{}", member.party), bulk_info(&member.ciphertext)))
            .collect();
        // Each transfer owns what it uses: borrowed, the whole could not move between threads.
        let tools = (self.peers.http.connections().clone(), self.peers.store.blobs().clone());
        let space = space.to_owned();
        let fetched = stream::iter(wanted)
            .map(move |(url, info)| {
                let ((client, blobs), space) = (tools.clone(), space.clone());
                async move {
                    let how = Transfer { concurrency: 1, ..quick() };
                    download(&client, &url, &info, &blobs, &space, &how).await
                }
            })
            .buffered(FETCHES)
            .try_collect::<Vec<BlobReader>>()
            .await;
        match fetched {
            Ok(replies) => Ok(Some(replies)),
            Err(error) => {
                let error = if error.is_peer_fault() {
                    CallError::BadAnswer { peer: AGGREGATOR.to_owned(), why: error.to_string() }
                } else {
                    CallError::of_bulk(AGGREGATOR, error)?
                };
                self.peers.report(&PartyEvent::Waiting { why: error.to_string() });
                Ok(None)
            }
        }
    }

    /// This party's share of the job's key, computed when it is first needed.
    pub(crate) async fn key_share(&self) -> Result<Result<KeySecret, Rejection>, PartyError> {
        let store = &self.peers.store;
        if let Some(share) = store.get_record(KEY_SHARE, &self.id).await? {
            return Ok(Ok(Secret::new(share)));
        }
        let no_key = || {
            Bug("a decryption share was requested for a key that this party does not hold"
                .to_owned())
        };
        let key = self.machine.job_key().ok_or_else(no_key)?;
        let number = key.holder(self.machine.name()).ok_or_else(no_key)?;
        let slot = self.secret_slot(key.keying().call().number);
        let secret = Secret::new(store.get_record(KEY_SECRET, &slot).await?.unwrap_or_default());
        let identity = Arc::clone(&self.peers.keys.identity);
        let share = match key_share(&self.manifest, key, number, &identity, secret).await {
            Err(EngineError::Scheme(error @ SchemeError::Key(_))) => {
                return Ok(Err(Rejection::new(Code::BadKey, error.to_string())));
            }
            share => share?,
        };
        let batch = self.forget_key(Batch::new()).await?;
        store.commit(batch.put_record(KEY_SHARE, &self.id, share.expose().clone())).await?;
        store.scrub().await?;
        Ok(Ok(share))
    }

    /// The writes that erase what is behind the masks of an opened sum.
    pub(super) fn forget_masks(&self, batch: Batch) -> Batch {
        match self.machine.job_key().filter(|_| self.manifest.is_masked()) {
            Some(key) => batch
                .del_record(KEY_SECRET, &self.secret_slot(key.keying().call().number))
                .del_record(KEY_SHARE, &self.id),
            None => batch,
        }
    }

    /// The writes that erase all secrets of this job's key.
    pub(super) async fn forget_key(&self, mut batch: Batch) -> Result<Batch, PartyError> {
        let secrets = self.peers.store.list_records(KEY_SECRET, &format!("{}/", self.id)).await?;
        for (slot, _) in secrets {
            batch = batch.del_record(KEY_SECRET, &slot);
        }
        Ok(batch.del_record(KEY_SHARE, &self.id))
    }

    fn secret_slot(&self, call: u16) -> String {
        format!("{}/{call:05}", self.id)
    }
}
