//! Follows the steps of a job of trees: uploads, requests for leaves, and openings.

use std::collections::{BTreeSet, HashSet};
use std::sync::{Arc, Mutex, PoisonError};

use futures_util::future::try_join;
use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::sum::{Label, Nonce};
use quorate_protocols::fedv::align::tags_header;
use quorate_protocols::fedv::messages::{BatchPurpose, ProductAsk, VerticalMessage};
use quorate_protocols::fedv::party::trees::{
    TreePartyEvent, TreePartyJob, TreePartyOutput, TreePartyWork,
};
use quorate_protocols::fedv::trees::worker::{OpenedStep, TreeStep, TreeWorker};
use quorate_protocols::fedv::trees::{MAX_TREE_BYTES, step};
use quorate_protocols::fedv::work::Participant;
use quorate_protocols::fedv::{spec, tree_spec};
use quorate_protocols::job::{Manifest, Outcome};
use quorate_protocols::machine::Output;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::message::Message;
use quorate_protocols::wire::{Name, Signed, encode};

use super::parts::check_revealed;
use super::service::{look, mark, submit, tell};
use super::trees::{ROSTERS, TREES, load, measure_revealed};
use crate::api::{Hex32, MAX_WAIT_MS};
use crate::backoff::Backoff;
use crate::blob::BlobReader;
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::host::Host;
use crate::peers::{AGGREGATOR, Peers};
use crate::policy::Policy;
use crate::policy::admission::AdmittedJob;
use crate::policy::table_memory::TableMemory;
use crate::records::OTHERS;
use crate::store::Batch;
use crate::transport::{Ask, CallError};
use crate::vectors::bulk_ref;
use crate::work::off_thread;

/// A job of trees that this party takes part in.
pub(super) struct TreeRun<'a> {
    pub(super) peers: &'a Peers,
    pub(super) policy: &'a Policy,
    admitted: AdmittedJob,
    pub(super) job: Hex32,
    pub(super) manifest: Arc<Manifest>,
    pub(super) machine: Host<TreePartyJob>,
    worker: Arc<Mutex<TreeWorker>>,
    /// The batch whose upload or requests the aggregator has taken.
    delivered: Option<Label>,
    /// The sum of a batch's uploads, downloaded while the authorities work.
    sum: Option<(Label, Vec<u8>)>,
    /// Other messages that the aggregator has taken.
    sent: HashSet<Hash>,
}

impl<'a> TreeRun<'a> {
    pub(super) fn new(
        peers: &'a Peers,
        policy: &'a Policy,
        admitted: AdmittedJob,
        machine: Host<TreePartyJob>,
        worker: TreeWorker,
    ) -> Self {
        let worker = Arc::new(Mutex::new(worker));
        Self {
            peers,
            policy,
            job: admitted.id(),
            manifest: Arc::clone(admitted.manifest()),
            admitted,
            machine,
            worker,
            delivered: None,
            sum: None,
            sent: HashSet::new(),
        }
    }

    /// Runs `work` off the event loop.
    pub(super) async fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut TreeWorker, &Participant<'_>) -> Result<T, Rejection> + Send + 'static,
    ) -> Result<T, PartyError> {
        let (manifest, me) = (Arc::clone(&self.manifest), self.peers.name.clone());
        let (identity, worker) = (Arc::clone(&self.peers.keys.identity), Arc::clone(&self.worker));
        let result = off_thread(move || {
            let mut worker = worker.lock().unwrap_or_else(PoisonError::into_inner);
            work(&mut worker, &Participant { me: &me, identity: &identity, manifest: &manifest })
        });
        Ok(result.await??)
    }

    pub(super) async fn until_end(&mut self) -> Result<Outcome, PartyError> {
        let (title, rounds) = (self.manifest.title.clone(), tree_spec(&self.manifest)?.count());
        self.peers.report(&PartyEvent::Joined { job: self.job, title, round: 0, rounds });
        self.admitted.ask_in(self.peers).await?;
        let (mut seen, mut backoff) = (None, Backoff::new());
        loop {
            let shown = look(self.peers, &self.job, seen, MAX_WAIT_MS).await?;
            if let Some(outcome) = shown.outcome {
                return Ok(outcome);
            }
            seen = Some(mark(&shown.view));
            if shown.view.epoch.is_none() {
                self.admitted.ask_in(self.peers).await?;
            }
            let mut outputs =
                self.apply(TreePartyEvent::View(Box::new(shown.view)), Batch::new()).await?;
            let mut is_taken = true;
            while let Some(output) = outputs.pop() {
                is_taken &= match output {
                    Output::Send { message, .. } => self.send(&message).await?,
                    Output::Work(work) => self.work(work, &mut outputs).await?,
                    _ => true,
                };
            }
            if is_taken {
                backoff.reset();
            } else {
                seen = None;
                backoff.wait().await;
            }
        }
    }

    async fn apply(
        &mut self,
        event: TreePartyEvent,
        also: Batch,
    ) -> Result<Vec<TreePartyOutput>, PartyError> {
        let id = self.job.to_string();
        Ok(self.policy.ledger.handle((&id, None), &mut self.machine, event, also).await??)
    }

    async fn send(&mut self, message: &Message) -> Result<bool, PartyError> {
        let hash = hash_parts("sent", &[&message.to_wire()]);
        if !self.sent.contains(&hash) && tell(self.peers, &self.job, message).await? {
            self.sent.insert(hash);
        }
        Ok(self.sent.contains(&hash))
    }

    /// Does the machine's work, adds what follows to `outputs`, and returns whether the aggregator took everything.
    async fn work(
        &mut self,
        work: TreePartyWork,
        outputs: &mut Vec<TreePartyOutput>,
    ) -> Result<bool, PartyError> {
        let (TreePartyWork::Upload(at, _) | TreePartyWork::Ask(at) | TreePartyWork::Open(at, ..)) =
            &work;
        let (label, key) =
            (at.fields.label(&self.manifest), format!("{}/{:010}", self.job, step(&at.fields)));
        match work {
            TreePartyWork::Upload(..) | TreePartyWork::Ask(_) if self.delivered == Some(label) => {
                return Ok(true);
            }
            TreePartyWork::Upload(at, nonce) => {
                if at.fields.purpose == BatchPurpose::Score {
                    self.agree_to_scores(&at).await?;
                }
                if !self.upload(at, label, nonce).await? {
                    return Ok(false);
                }
                self.prepare_next().await?;
            }
            TreePartyWork::Ask(at) => {
                let asks = self.compute(move |worker, own| worker.ask(own, &at)).await?;
                // The sum does not depend on the requests, so both travel at once.
                let (is_taken, sum) = try_join(self.send_asks(asks), self.fetch_sum(label)).await?;
                if !is_taken {
                    return Ok(false);
                }
                self.sum = sum.map(|sum| (label, sum));
                self.prepare_next().await?;
            }
            TreePartyWork::Open(at, freeze, keys) => {
                let sum = match self.sum.take().filter(|(of, _)| *of == label) {
                    Some((_, sum)) => Some(sum),
                    None => self.fetch_sum(label).await?,
                };
                let Some(sum) = sum else { return Ok(false) };
                let opened = self
                    .compute(move |worker, own| worker.open(own, &at, (&freeze, &keys), sum))
                    .await?;
                let record = match opened {
                    OpenedStep::Tree(tree) => Batch::new().put_record(TREES, &key, encode(&tree)),
                    OpenedStep::Scores(scores) => {
                        Batch::new().put_record(OTHERS, &key, encode(&*scores))
                    }
                    OpenedStep::Discarded => {
                        let detail = "a tree was discarded, because an upload or a key of its batch is damaged".to_owned();
                        self.peers.report(&PartyEvent::DataNote { detail });
                        Batch::new()
                    }
                };
                outputs.extend(self.apply(TreePartyEvent::Opened(label), record).await?);
            }
        }
        self.delivered = Some(label);
        Ok(true)
    }

    /// Prepares the next tree while the authorities work on this one.
    async fn prepare_next(&self) -> Result<(), PartyError> {
        let Some(next) = self.machine.predict_step() else { return Ok(()) };
        self.compute(move |worker, own| worker.prepare(own, &next)).await
    }

    async fn upload(&self, at: TreeStep, label: Label, nonce: Nonce) -> Result<bool, PartyError> {
        let words = self.compute(move |worker, own| worker.encrypt(own, &at, nonce)).await?;
        // The ciphertext is not stored, because the stored nonce gives the same bytes after a restart.
        let (peers, space) = (self.peers, format!("{}/vertical/own", self.job));
        let reader = BlobReader::in_memory(peers.store.blobs(), &space, words.into()).await?;
        let own = Participant {
            me: &peers.name,
            identity: &peers.keys.identity,
            manifest: &self.manifest,
        };
        let header = tags_header(&own, &peers.entry, label, nonce, bulk_ref(reader.bulk()));
        submit(peers, &self.job, &header, &reader).await
    }

    /// Sends the requests for a tree's leaves, and returns whether the aggregator took all of them.
    async fn send_asks(&self, asks: Vec<Signed<ProductAsk>>) -> Result<bool, PartyError> {
        for ask in asks {
            let message = Message::Vertical(VerticalMessage::ProductAsk(ask));
            if !tell(self.peers, &self.job, &message).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns the sum of a batch's uploads, or `None` if the job has moved on.
    async fn fetch_sum(&self, label: Label) -> Result<Option<Vec<u8>>, PartyError> {
        let ask = Ask::get(format!(
            "{}/vertical/sums/{}",
            self.peers.job_url(&self.job),
            Hex32::from(label)
        ));
        match self.peers.http.insist(AGGREGATOR, &ask, MAX_TREE_BYTES).await {
            Ok(sum) => Ok(Some(sum.to_vec())),
            Err(CallError::Refused { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// In a training, checks for columns that the scores give away, and records with whom this party's scores are summed.
    ///
    /// # Errors
    /// As [`check_revealed`], and if a later job sums the scores over other parties than the training did (T8).
    async fn agree_to_scores(&self, at: &TreeStep) -> Result<(), PartyError> {
        let (peers, earlier) = (self.peers, tree_spec(&self.manifest)?.trees_of);
        // A recorded roster means that scores may have left already.
        if earlier.is_none()
            && peers.store.get_record(ROSTERS, &self.job.to_string()).await?.is_none()
        {
            let is_older = !TableMemory::has_mark(&self.peers.store, &self.job.to_string()).await?;
            check_revealed(peers, self.policy, &measure_revealed(self).await?, is_older)?;
        }
        let holder = &spec(&self.manifest)?.holder;
        let roster = at.epoch.open.peek()?.roster;
        let roster: BTreeSet<Name> =
            roster.into_iter().map(|entry| entry.party).filter(|name| name != holder).collect();
        let Some(training) = earlier else {
            // Authorities open scores over one roster only, so a later attempt replaces the earlier one.
            let record = Batch::new().put_record(ROSTERS, &self.job.to_string(), encode(&roster));
            peers.store.commit(record).await?;
            return Ok(());
        };
        let before = load::<BTreeSet<Name>>(peers, ROSTERS, &training.to_string()).await?;
        let before = before.unwrap_or_default();
        if before == roster {
            return Ok(());
        }
        let join =
            |names: &BTreeSet<Name>| names.iter().map(Name::as_str).collect::<Vec<_>>().join(", ");
        let why = format!(
            "the job sums the scores of {}, but job {training} summed those of {}, and two such sums reveal their \
             difference; create the job again, and start exactly the earlier parties",
            join(&roster),
            join(&before)
        );
        Err(Rejection::new(Code::BelowFloor, why).into())
    }
}
