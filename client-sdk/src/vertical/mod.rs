//! One vertical job at one party: the machine's driver.
//!
//! Rows are aligned first; then every look at the aggregator is handed to the machine, every change is
//! committed before anything leaves, and what the stored machine still wants to send or to compute,
//! [`VerticalPartyJob::requests`] says. Work that is repeated after a crash gives the same bytes.
//!
//! The check whether a party's score reveals one of its columns samples 20,000 rows. It precedes the final scores of a
//! training, and the alignment of a scoring job. A model file of trees lists such columns under `revealed`. With `selection`, a party drops columns
//! after at least 8 batches, and keeps at least one unless it holds the labels.

mod batches;
pub(crate) mod ending;
pub(crate) mod parts;
mod rows;
mod service;
mod transfer;
mod tree_steps;
pub(crate) mod trees;

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use futures_util::future::try_join_all;
use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::sum::Label;
use quorate_models::internal::LinearPart;
use quorate_models::vertical::block;
use quorate_models::vertical::replay::VerticalReplay;
use quorate_protocols::fedv::executor::BatchOpening;
use quorate_protocols::fedv::linear::{PartyFeatures, PartyWeights, Targets, decisions};
use quorate_protocols::fedv::messages::{BatchFields, BatchPurpose, VerticalMessage};
use quorate_protocols::fedv::party::{VerticalPartyEvent, VerticalPartyJob, VerticalPartyOutput};
use quorate_protocols::fedv::work::{Order, Participant};
use quorate_protocols::fedv::{label_charge, spec, tree_spec};
use quorate_protocols::job::Manifest;
use quorate_protocols::machine::Output;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::round::messages::Message;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{TargetKind, VerticalSpec};

use self::parts::{check_revealed, keep_linear_part, load_linear_part};
use self::rows::align_rows;
use self::service::{look, mark, submit, tell};
use crate::api::{Hex32, MAX_WAIT_MS};
use crate::backoff::Backoff;
use crate::blob::{Blob, BlobReader, BlobWriter};
use crate::erasure::check_not_erased;
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::host::Host;
use crate::learn::LearnError;
use crate::peers::Peers;
use crate::peers::running_jobs::take_part;
use crate::policy::Policy;
use crate::policy::admission::{AdmittedJob, admit};
use crate::policy::key_rules::choose_key_rule;
use crate::policy::table_memory::TableMemory;
use crate::records::{ORDERS, ROWS, SCORES, VERTICAL_MACHINE, WEIGHTS};
use crate::store::{Batch, StoreError};
use crate::table::Table;
use crate::work::Compiled;

/// What a vertical job left at a party.
#[derive(Clone)]
pub struct VerticalFinished {
    /// How the job ended.
    pub outcome: Outcome,
    /// The party's own weights.
    pub weights: PartyWeights,
    /// For each aligned row, in the shared order, its row in the party's table, from 0.
    pub rows: Vec<u32>,
    /// At the label holder: summed scores at scale 2^36 of the rows without a label, one per output, by
    /// position in the shared order.
    pub scores: BTreeMap<u32, Vec<i64>>,
    /// Batches this party finished.
    pub batches: u64,
    /// What repeats the job, where [`PartyConfig::replayable`](super::PartyConfig::replayable) asked
    /// for it.
    pub replay: Option<VerticalReplay>,
}

impl VerticalFinished {
    /// The rows without a label, from 0 in the label holder's table, and for each
    /// [output](quorate_models::vertical::part::outputs) a probability, a decision value where the model has none, or a
    /// number in the target's unit.
    pub fn scored(&self, spec: &VerticalSpec) -> impl Iterator<Item = (usize, Vec<f64>)> {
        self.scores.iter().map(|(position, own)| {
            let row = self.rows.get(*position as usize).map_or(0, |row| *row as usize);
            let mut values = decisions(spec.model, own);
            if let TargetKind::Real { offset, scale } = spec.target_kind {
                values.iter_mut().for_each(|value| *value = offset + scale * *value);
            }
            (row, values)
        })
    }
}

/// A party's new machine, what it says, and its aligned rows.
struct AlignedParty {
    machine: VerticalPartyJob,
    said: Vec<VerticalPartyOutput>,
    rows: Vec<u32>,
}

/// A vertical job this party takes part in.
struct VerticalRun<'a> {
    peers: &'a Peers,
    policy: &'a Policy,
    admitted: AdmittedJob,
    job: Hex32,
    id: String,
    manifest: Arc<Manifest>,
    machine: Host<VerticalPartyJob>,
    table: &'a Table,
    rows: Vec<u32>,
    data: Arc<AlignedData>,
    weights: PartyWeights,
    /// The order of the epoch it was computed for.
    order: Option<(Hash, Arc<Order>)>,
    /// The scores and residuals of the batch that the label holder is at.
    opened: Option<(Label, Arc<HolderBatch>)>,
    /// Others' stored features, at the label holder of a job that has them sent once.
    stored: BTreeMap<Name, Vec<u8>>,
    /// Messages that the aggregator took.
    sent: HashSet<Hash>,
    backoff: Backoff,
}

/// A party's aligned rows.
struct AlignedData {
    features: PartyFeatures,
    targets: Option<Targets>,
}

/// What became of a machine's outputs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Pursued {
    /// There was nothing to compute.
    Nothing,
    /// Something was computed.
    Worked,
    /// Something was not taken: to be tried again soon.
    TryAgain,
}

/// What the label holder reads in a frozen batch.
struct HolderBatch {
    ciphertexts: Vec<Vec<u8>>,
    opening: BatchOpening,
}

/// Takes part in a vertical job until it ends.
pub(crate) fn run_linear<'a>(
    peers: &'a Peers,
    policy: &'a Policy,
    job: Hash,
    table: Table,
) -> Compiled<'a, VerticalFinished> {
    take_part(peers, job, policy.rules().require_cosigned, run(peers, policy, job, table))
}

async fn run(
    peers: &Peers,
    policy: &Policy,
    job: Hash,
    mut table: Table,
) -> Result<VerticalFinished, PartyError> {
    let job = Hex32::from(job);
    let id = job.to_string();
    check_not_erased(&peers.store, &job).await?;
    let known = Host::<VerticalPartyJob>::load(&peers.store, VERTICAL_MACHINE, &id).await?;
    let admitted =
        admit(peers, policy, job, known.as_ref().map(|machine| machine.manifest())).await?;
    if tree_spec(admitted.manifest()).is_ok() {
        let why = "the job's model is boost; call run_vertical_trees";
        return Err(PartyError::Config(why.to_owned()));
    }
    let manifest = Arc::clone(admitted.manifest());
    table.match_keys(choose_key_rule(&manifest));
    let earlier = load_linear_part(peers, &manifest).await?;
    let (machine, rows) = match known {
        Some(machine) => {
            let rows = peers.store.require_record(ROWS, &id).await?;
            let rows = postcard::from_bytes(&rows).map_err(|_| StoreError::BadNumber)?;
            (machine, rows)
        }
        None => {
            if let Some(part) = &earlier {
                check_revealed(peers, policy, &part.revealed, false)?;
            }
            can_pay(peers, policy, &job, admitted.manifest()).await?;
            let AlignedParty { machine, said, rows } = align_rows(peers, &admitted, &table).await?;
            let stored = postcard::to_vec(&rows).map_err(|_| StoreError::BadNumber)?;
            let stored = Batch::new().put_record(ROWS, &id, stored);
            let recorder = policy.ledger.recorder(&id);
            (Host::create(recorder, VERTICAL_MACHINE, machine, &said, stored).await?, rows)
        }
    };
    TableMemory::pin_columns(&peers.store, &id, &table).await?;
    let mut run =
        VerticalRun::with(peers, policy, admitted, machine, rows, &table, earlier.as_ref()).await?;
    let finished = run.until_end().await?;
    // Only the aggregator says that the job is done, so it could withhold one party's last step.
    let has_trained = finished.batches > 0 || spec(&manifest)?.holder == peers.name;
    let is_whole = has_trained && !run.machine.is_amid_training();
    if earlier.is_none() && finished.outcome == Outcome::Done && is_whole {
        let part =
            LinearPart::new(&manifest, &peers.name, &table, &finished.rows, &finished.weights);
        let part = part.map_err(learn)?;
        keep_linear_part(peers, &job, &part).await?;
        check_revealed(peers, policy, &part.revealed, true)?;
    }
    Ok(finished)
}

/// Returns the summed scores that a job has opened at its end, by their position in the shared order.
async fn load_scores(peers: &Peers, job: &Hex32) -> Result<BTreeMap<u32, Vec<i64>>, PartyError> {
    let mut scores = BTreeMap::new();
    for (_, bytes) in peers.store.list_records(SCORES, &format!("{job}/")).await? {
        let batch: Vec<(u32, Vec<i64>)> =
            postcard::from_bytes(&bytes).map_err(|_| StoreError::BadNumber)?;
        scores.extend(batch);
    }
    Ok(scores)
}

/// Whether the account of the label holder has room for the job's label noise: asked before rows are
/// aligned, charged when the first batch is opened.
async fn can_pay(
    peers: &Peers,
    policy: &Policy,
    job: &Hex32,
    manifest: &Manifest,
) -> Result<(), PartyError> {
    let holder = spec(manifest)?.holder == peers.name;
    let Some(charge) = label_charge(manifest).filter(|_| holder) else { return Ok(()) };
    policy.ledger.require_room((&job.to_string(), None), &charge).await
}

/// Returns whether a message is one of several that the aggregator takes in any order: a request for each authority, or a
/// gradient for each party.
const fn is_independent(message: &Message) -> bool {
    matches!(
        message,
        Message::Vertical(VerticalMessage::ProductAsk(_) | VerticalMessage::Gradient(_))
    )
}

const fn sends_independently(output: &VerticalPartyOutput) -> bool {
    matches!(output, Output::Send { message, .. } if is_independent(message))
}

fn learn(error: LearnError) -> PartyError {
    PartyError::Training(error.into())
}

async fn write(peers: &Peers, space: &str, bytes: &[u8]) -> Result<Blob, PartyError> {
    let mut writer = BlobWriter::for_record(peers.store.blobs(), space);
    writer.write(bytes).await?;
    Ok(writer.finish().await?)
}

impl<'a> VerticalRun<'a> {
    async fn with(
        peers: &'a Peers,
        policy: &'a Policy,
        admitted: AdmittedJob,
        machine: Host<VerticalPartyJob>,
        rows: Vec<u32>,
        table: &'a Table,
        earlier: Option<&LinearPart>,
    ) -> Result<Self, PartyError> {
        let (job, manifest) = (admitted.id(), Arc::clone(admitted.manifest()));
        let spec = spec(&manifest)?;
        let own: Vec<usize> = rows.iter().map(|row| *row as usize).collect();
        let block = spec.block(&peers.name).ok_or_else(|| {
            Rejection::new(Code::UnknownParty, "the job names no columns of this party")
        })?;
        // The features are standardised over all aligned rows, with or without a label.
        let features = match earlier {
            Some(part) => part.read_features(table, &own),
            None => block::model_features(table, spec, block, &own),
        };
        let (features, holder) = (features.map_err(learn)?, spec.holder == peers.name);
        let targets = match holder && spec.needs_target() {
            true => Some(block::fill_targets(table, spec, &own).map_err(learn)?.0),
            false => None,
        };
        let id = job.to_string();
        let weights = match (earlier, peers.store.get_record(WEIGHTS, &id).await?) {
            (Some(part), _) => part.weights.clone(),
            (_, Some(bytes)) => postcard::from_bytes(&bytes).map_err(|_| StoreError::BadNumber)?,
            (None, None) => {
                let own = Participant {
                    me: &peers.name,
                    identity: &peers.keys.identity,
                    manifest: &manifest,
                };
                let columns = features.columns();
                PartyWeights::initial(&own.weights_seed(), columns, spec.outputs(), holder)
                    .with_selection(spec, &features)
            }
        };
        peers.report(&PartyEvent::Joined {
            job,
            title: manifest.title.clone(),
            round: 0,
            rounds: spec.epochs,
        });
        Ok(Self {
            peers,
            policy,
            admitted,
            job,
            id,
            machine,
            table,
            rows,
            data: Arc::new(AlignedData { features, targets }),
            weights,
            order: None,
            opened: None,
            stored: BTreeMap::new(),
            sent: HashSet::new(),
            backoff: Backoff::new(),
            manifest,
        })
    }

    async fn until_end(&mut self) -> Result<VerticalFinished, PartyError> {
        self.admitted.ask_in(self.peers).await?;
        let mut shown = look(self.peers, &self.job, None, MAX_WAIT_MS).await?;
        loop {
            if shown.outcome.is_none() && shown.view.epoch.is_none() {
                self.admitted.ask_in(self.peers).await?;
            }
            let event = VerticalPartyEvent::View(Box::new(shown.view.clone()));
            let outputs = self.apply(event, Batch::new()).await?;
            let pursued = match self.pursue(outputs).await {
                // The job has ended without these scores, so no consent is left to ask for.
                Err(PartyError::RevealingScores(_)) if shown.outcome.is_some() => Pursued::Nothing,
                pursued => pursued?,
            };
            if let Some(outcome) = shown.outcome {
                return self.finished(outcome).await;
            }
            let seen = match pursued {
                Pursued::Nothing => {
                    self.backoff.reset();
                    Some(mark(&shown.view))
                }
                // The same view may hold the next step, too.
                Pursued::Worked => {
                    self.backoff.reset();
                    continue;
                }
                Pursued::TryAgain => {
                    self.backoff.wait().await;
                    None
                }
            };
            shown = look(self.peers, &self.job, seen, MAX_WAIT_MS).await?;
        }
    }

    /// Pauses a training before its first batch of final scores, if they give columns away.
    ///
    /// The machine takes batches only in order (V11), and no gradient after the last epoch, so this covers all later batches.
    fn agree_to_scores(&self, fields: &BatchFields) -> Result<(), PartyError> {
        let is_first = fields.purpose == BatchPurpose::Score && fields.counter == 0;
        // A party that has consented is warned at the end.
        if !is_first || !spec(&self.manifest)?.needs_target() || self.policy.is_seen_alone() {
            return Ok(());
        }
        let name = &self.peers.name;
        let part = LinearPart::new(&self.manifest, name, self.table, &self.rows, &self.weights);
        check_revealed(self.peers, self.policy, &part.map_err(learn)?.revealed, false)
    }

    async fn finished(&self, outcome: Outcome) -> Result<VerticalFinished, PartyError> {
        let (mut scores, bits) =
            (load_scores(self.peers, &self.job).await?, self.machine.trained().unwrap_or(&[]));
        scores.retain(|row, _| {
            bits.get(*row as usize / 8).is_none_or(|byte| byte >> (row % 8) & 1 == 0)
        });
        self.peers.report(&PartyEvent::Finished {
            outcome: (&outcome).into(),
            rounds: u32::try_from(self.machine.done()).unwrap_or(u32::MAX),
            state: self.weights.hash().into(),
        });
        let blobs = self.peers.store.blobs();
        // Earlier versions have also written `covered` and `stored`.
        for space in ["own", "frozen", "covered", "stored", "features"] {
            blobs.delete_namespace(&format!("{}/vertical/{space}", self.job)).await?;
        }
        let replay =
            if self.policy.insecure.replayable { Some(self.replay().await?) } else { None };
        Ok(VerticalFinished {
            outcome,
            weights: self.weights.clone(),
            rows: self.rows.clone(),
            scores,
            batches: self.machine.done(),
            replay,
        })
    }

    /// What repeats this party's part of the job in the clear.
    async fn replay(&self) -> Result<VerticalReplay, PartyError> {
        let (own, spec) = (self.own(), spec(&self.manifest)?);
        let prefix = format!("{}/", self.id);
        let mut orders = Vec::new();
        for (_, seed) in self.peers.store.list_records(ORDERS, &prefix).await? {
            let seed: [u8; 32] = seed.try_into().map_err(|_| StoreError::BadNumber)?;
            orders.push(Hex32(seed));
        }
        // The order of the rows that are only scored is none.
        orders.truncate(spec.epochs as usize);
        let mut noise = Vec::new();
        let mut score_noise = Vec::new();
        if spec.holder == self.peers.name {
            let trained = self.machine.trained().unwrap_or(&[]);
            let rows = trained.iter().map(|byte| byte.count_ones()).sum::<u32>();
            let batches = rows.checked_div(self.manifest.count_batch_rows(rows)).unwrap_or(0);
            let of_epoch = |epoch| {
                let seed = |batch| Hex32(*own.noise_seed((epoch, batch)).expose());
                (0..batches).map(seed).collect()
            };
            noise = (0..spec.epochs).map(of_epoch).collect();
        } else {
            let of_epoch = |epoch| Hex32(*own.score_noise_seed(epoch).expose());
            score_noise = (0..spec.epochs).map(of_epoch).collect();
        }
        Ok(VerticalReplay {
            party: self.peers.name.clone(),
            rows: self.rows.clone(),
            weights: Hex32(*own.weights_seed().expose()),
            orders,
            noise,
            score_noise,
        })
    }

    /// Handles an event and commits the new state with `also`.
    async fn apply(
        &mut self,
        event: VerticalPartyEvent,
        also: Batch,
    ) -> Result<Vec<VerticalPartyOutput>, PartyError> {
        Ok(self.policy.ledger.handle((&self.id, None), &mut self.machine, event, also).await??)
    }

    /// Sends at once all `messages` that the aggregator has not taken yet. Returns whether it has them all now.
    async fn tell_together(&mut self, messages: &[Message]) -> Result<bool, PartyError> {
        let name = |message: &Message| hash_parts("sent", &[&message.to_wire()]);
        let unsent =
            Vec::from_iter(messages.iter().filter(|message| !self.sent.contains(&name(message))));
        let calls = unsent.iter().map(|message| tell(self.peers, &self.job, message));
        let answers = try_join_all(calls).await?;
        let taken = unsent.into_iter().zip(&answers).filter(|(_, is_taken)| **is_taken);
        self.sent.extend(taken.map(|(message, _)| name(message)));
        Ok(!answers.contains(&false))
    }

    /// Sends and computes what outputs ask for, and what follows from it.
    async fn pursue(&mut self, outputs: Vec<VerticalPartyOutput>) -> Result<Pursued, PartyError> {
        let mut todo = outputs;
        let mut done = Pursued::Nothing;
        loop {
            let mut next = Vec::new();
            let mut outputs = todo.into_iter().peekable();
            while let Some(output) = outputs.next() {
                match output {
                    Output::Send { message: Message::Submit(header), .. } => {
                        let label = header.peek()?.label;
                        let (kind, space) = self.place(&label);
                        let record = self.peers.store.require_record(kind, &self.id).await?;
                        let blob = Blob::from_record(&record)?;
                        let reader = BlobReader::new(self.peers.store.blobs(), &space, blob);
                        if submit(self.peers, &self.job, &header, &reader).await? {
                            let event = VerticalPartyEvent::Received { label };
                            next.extend(self.apply(event, Batch::new()).await?);
                        } else {
                            done = Pursued::TryAgain;
                        }
                    }
                    Output::Send { message, .. } => {
                        let mut messages = vec![message];
                        while let Some(Output::Send { message, .. }) = outputs.next_if(|next| {
                            messages.iter().all(is_independent) && sends_independently(next)
                        }) {
                            messages.push(message);
                        }
                        if !self.tell_together(&messages).await? {
                            done = Pursued::TryAgain;
                        }
                    }
                    Output::Work(work) => {
                        next.extend(self.work(work).await?);
                        done = done.max(Pursued::Worked);
                    }
                    _ => {}
                }
            }
            if next.is_empty() {
                return Ok(done);
            }
            todo = next;
        }
    }
}
