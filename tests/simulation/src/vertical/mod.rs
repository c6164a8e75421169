//! A vertical job in memory: all roles, a network that loses, repeats, delays and reorders, processes
//! that crash between any two of their stored states, parties that go away. A run is a function of its
//! seed.
//!
//! Failures: loss, repetition, delay and reordering of every message, stale looks, crashes before a
//! state is stored and after it with all outputs lost, absent parties. Not simulated: lying
//! parties (each check has a test of its own), broken disks, and the content of the alignment's uploads. The only randomness is the seed's.

pub mod fuzz;
pub mod holder_view;
mod rows;
pub mod trees;

use std::collections::{BTreeMap, BTreeSet};

use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::psi::TAG_BYTES;
use quorate_crypto::sum::Label;
use quorate_protocols::enrol::Enrolled;
use quorate_protocols::fedv::aggregator::{self, CommonTags, VerticalAggregatorJob};
use quorate_protocols::fedv::align::{self, AlignedRows, Next};
use quorate_protocols::fedv::authority::VerticalAuthorityJob;
use quorate_protocols::fedv::executor::{BatchOpening, Executor};
use quorate_protocols::fedv::linear::{
    FEATURE_BITS, PartyFeatures, PartyWeights, Targets, residuals,
};
use quorate_protocols::fedv::messages::{
    BatchFields, BatchFreeze, BatchPurpose, EpochOpen, Gradient, ScoreKey, SeedShare,
    VerticalMessage, VerticalPartyView, trained_hash,
};
use quorate_protocols::fedv::party::{self, Mixed, VerticalPartyJob, VerticalPartyWork};
use quorate_protocols::fedv::score_noise::add_score_noise;
use quorate_protocols::fedv::work::{
    Order, Participant, PartyBatch, row_bits, stored_rows, with_stored,
};
use quorate_protocols::fedv::{check_epoch, shape_of, spec};
use quorate_protocols::job::JobPhase;
use quorate_protocols::job::{AcceptanceMinimums, JobPackage, Manifest, RosterEntry};
use quorate_protocols::machine::{Context, Output, Peer};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::round::messages::{Join, Leave};
use quorate_protocols::stored::Stored as _;
use quorate_protocols::wire::message::Message;
use quorate_protocols::wire::submission::{BlobRef, SubmitHeader};
use quorate_protocols::wire::{Name, Signed, decode, encode};
use quorate_protocols::workload::{
    Block, Column, ColumnKind, LabelPrivacy, TargetKind, VerticalModel, VerticalSpec,
};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng, SeedableRng};
use serde::de::DeserializeOwned;

use crate::fixtures::{authority_name, certify, happens, name, vertical_manifest};
pub use rows::GivenRows;
use rows::MadeUp;

/// How unkind a run is, in percent.
#[derive(Clone, Copy, Debug)]
pub struct FaultRates {
    /// Messages that are lost.
    pub loss: u32,
    /// Messages that come twice.
    pub repeat: u32,
    /// Steps after which a process crashes, its outputs lost.
    pub crash: u32,
    /// Chance, per thousand steps, that a passive party goes away for a while.
    pub away: u32,
}

impl FaultRates {
    /// None.
    pub const NONE: Self = Self { loss: 0, repeat: 0, crash: 0, away: 0 };
    /// All of them.
    pub const ALL: Self = Self { loss: 15, repeat: 15, crash: 10, away: 2 };
}

/// What a run does.
#[derive(Clone, Debug)]
pub struct RunPlan {
    /// The model.
    pub model: VerticalModel,
    /// Classes of the target; 0 for numbers.
    pub classes: usize,
    /// Features of every party, the label holder's first.
    pub features: Vec<usize>,
    /// Rows with and without a label.
    pub rows: (u32, u32),
    /// Epochs.
    pub epochs: u32,
    /// Rows of a batch.
    pub batch: u32,
    /// Authorities.
    pub authorities: usize,
    /// Label noise.
    pub labels: LabelPrivacy,
    /// Whether features are sent once.
    pub static_features: bool,
    /// Whether epochs may differ in one party.
    pub lone_changes: bool,
    /// Weight of the feature selection.
    pub selection: f64,
    /// Rows to use instead of made-up ones.
    pub given: Option<GivenRows>,
    /// Faults.
    pub faults: FaultRates,
}

/// Scores by row and output.
pub type RowScores = BTreeMap<(u32, u32), i64>;

/// What came out of a run.
#[derive(Debug)]
pub struct RunReport {
    /// How the job ended.
    pub outcome: Outcome,
    /// Hash of every party's weights.
    pub weights: Vec<(Name, Hash)>,
    /// The same of the twin, trained on joined plaintext rows in the order of the opened batches.
    pub twin: Vec<(Name, Hash)>,
    /// Scores of the rows without a label, by row and output, and the twin's.
    pub scores: (RowScores, RowScores),
    /// Batches opened.
    pub opened: u64,
    /// Attempts that were burned.
    pub burned: u32,
    /// Epochs, in order, with the number of their parties and batches opened.
    pub epochs: Vec<(u32, usize, u32)>,
    /// Features that a party still sends at the end.
    pub kept: Vec<usize>,
    /// What authorities and parties charged, each once.
    pub charges: BTreeSet<(Name, Hash, u32)>,
}

struct PartySim {
    name: Name,
    identity: Identity,
    entry: RosterEntry,
    machine: Option<Vec<u8>>,
    weights: PartyWeights,
    /// Of its own rows, then, once aligned, of the common ones in the shared order.
    features: PartyFeatures,
    targets: Option<Targets>,
    /// The identifier of each of its own rows.
    identifiers: Vec<u32>,
    /// The identifiers of the common rows in the shared order, once aligned.
    aligned: Option<(Vec<u32>, Hash)>,
    uploads: BTreeMap<Label, Vec<u8>>,
    /// Away until this time.
    away_until: u64,
    /// A look from before, to be seen late.
    stale: Option<VerticalPartyView>,
}

impl PartySim {
    const fn participant<'a>(&'a self, manifest: &'a Manifest) -> Participant<'a> {
        Participant { me: &self.name, identity: &self.identity, manifest }
    }
}

struct AuthoritySim {
    name: Name,
    identity: Identity,
    machine: Option<Vec<u8>>,
}

/// A batch that the label holder finished: what the twin repeats.
struct FinishedBatch {
    fields: BatchFields,
    roster: Vec<Name>,
    rows: Vec<u32>,
    /// The passive parties' summed scores, as the label holder has opened them.
    others: Vec<i64>,
}

enum Parcel {
    ToAggregator(Message),
    ToAuthority(usize, Message),
}

struct VerticalSimulation {
    plan: RunPlan,
    rng: ChaCha20Rng,
    now_ms: u64,
    aggregator_identity: Identity,
    /// As it was stored and read back.
    aggregator: VerticalAggregatorJob,
    authorities: Vec<AuthoritySim>,
    parties: Vec<PartySim>,
    manifest: Manifest,
    parcels: Vec<Parcel>,
    opened: Vec<FinishedBatch>,
    scores: RowScores,
    burned: u32,
    /// Labels with a score key, by authority and position: one each.
    keyed: BTreeMap<(usize, u32, u32), Label>,
    /// Requests answered with product keys, by authority and label.
    asked: BTreeMap<(usize, Label), Hash>,
    nonces: BTreeSet<(Name, Label, [u8; 16])>,
    charges: BTreeSet<(Name, Hash, u32)>,
}

fn load<T: DeserializeOwned>(bytes: &[u8]) -> T {
    decode(bytes).unwrap_or_else(|rejection| panic!("a stored machine does not load: {rejection}"))
}

impl VerticalSimulation {
    fn new(seed: u64, plan: RunPlan) -> Self {
        Self::with_manifest(seed, plan, |_| {})
    }

    fn with_manifest(seed: u64, plan: RunPlan, edit: impl FnOnce(&mut Manifest)) -> Self {
        let mut rng = ChaCha20Rng::seed_from_u64(seed);
        let aggregator_identity = Identity::generate(&mut rng);
        let authorities: Vec<AuthoritySim> = (0..plan.authorities)
            .map(|i| AuthoritySim {
                name: authority_name(i),
                identity: Identity::generate(&mut rng),
                machine: None,
            })
            .collect();
        let keys: Vec<(Name, Identity)> = (0..plan.features.len())
            .map(|i| (name(&format!("party-{i}")), Identity::generate(&mut rng)))
            .collect();
        let columns = |party: usize, count: usize| -> Vec<Column> {
            (0..count)
                .map(|j| Column {
                    name: format!("column-{party}-{j}"),
                    kind: ColumnKind::Numeric { offset: 0.0, scale_log2: 0 },
                })
                .collect()
        };
        let blocks: Vec<Block> = keys
            .iter()
            .zip(&plan.features)
            .enumerate()
            .map(|(i, ((party, _), count))| Block {
                party: party.clone(),
                columns: columns(i, *count),
            })
            .collect();
        let target_kind = match plan.classes {
            0 => TargetKind::Real { offset: 0.0, scale: 1.0 },
            count => TargetKind::Classes((0..count).map(|c| format!("class-{c}")).collect()),
        };
        let spec = VerticalSpec {
            blocks,
            holder: name("party-0"),
            target: "target".into(),
            target_kind,
            identifiers: vec!["id".into()],
            model: plan.model,
            l2: 1e-3,
            selection: plan.selection,
            epochs: plan.epochs,
            batch: plan.batch,
            learning_rate: 0.5,
            momentum: 0.5,
            labels: plan.labels,
            static_features: plan.static_features,
            lone_changes: plan.lone_changes,
            max_rows: 4096,
        };
        let mut salt = [0; 16];
        rng.fill_bytes(&mut salt);
        let plain = vertical_manifest(
            &aggregator_identity,
            authorities.iter().map(|sim| &sim.identity),
            spec,
        );
        let mut manifest = Manifest { title: "simulated".into(), salt, ..plain };
        edit(&mut manifest);
        // Every party has the common rows and some of its own, in an order of its own.
        let count = plan.rows.0 + plan.rows.1;
        let identifiers: Vec<Vec<u32>> = (0..plan.features.len())
            .map(|i| {
                let i = u32::try_from(i).unwrap_or(0);
                let own = count + 100 * i..count + 100 * i + 3 + i;
                let mut all: Vec<u32> = (0..count).chain(own).collect();
                for last in (1..all.len()).rev() {
                    all.swap(last, rng.next_u32() as usize % (last + 1));
                }
                all
            })
            .collect();
        let made_up = MadeUp { seed, features: &plan.features, classes: plan.classes };
        // Rows that one party alone has repeat those of others.
        let given = |ids: &[u32]| -> Vec<u32> { ids.iter().map(|id| id % count).collect() };
        let features_of = |party: usize, ids: &[u32]| match &plan.given {
            Some(rows) => rows.blocks[party].select(&given(ids)),
            None => made_up.features(party, ids),
        };
        let targets_of = |ids: &[u32]| match &plan.given {
            Some(rows) => rows.targets.select(&given(ids)),
            None => made_up.targets(ids),
        };
        let outputs = spec_of(&manifest).outputs();
        let parties = keys
            .into_iter()
            .zip(&plan.features)
            .zip(identifiers)
            .enumerate()
            .map(|(i, (((party, identity), columns), identifiers))| {
                let entry = RosterEntry::of(&party, 1, &identity);
                let own = Participant { me: &party, identity: &identity, manifest: &manifest };
                let weights = PartyWeights::initial(&own.weights_seed(), *columns, outputs, i == 0);
                PartySim {
                    weights,
                    features: features_of(i, &identifiers),
                    targets: (i == 0).then(|| targets_of(&identifiers)),
                    name: party,
                    identity,
                    entry,
                    machine: None,
                    identifiers,
                    aligned: None,
                    uploads: BTreeMap::new(),
                    away_until: 0,
                    stale: None,
                }
            })
            .collect();
        let cx = Context { now_ms: 0, identity: &aggregator_identity, rng: &mut rng };
        let (job, _) = VerticalAggregatorJob::create(&cx, manifest.clone())
            .unwrap_or_else(|rejection| panic!("the job is refused: {rejection}"));
        // Every run begins with a state of format 1, which lacks the fields that came later.
        let state = encode(&job);
        let first = &state[..state.len() - VerticalAggregatorJob::SINCE_1];
        let aggregator = VerticalAggregatorJob::from_state(first).unwrap();
        Self {
            plan,
            rng,
            now_ms: 0,
            aggregator_identity,
            aggregator,
            authorities,
            parties,
            manifest,
            parcels: Vec::new(),
            opened: Vec::new(),
            scores: BTreeMap::new(),
            burned: 0,
            keyed: BTreeMap::new(),
            asked: BTreeMap::new(),
            nonces: BTreeSet::new(),
            charges: BTreeSet::new(),
        }
    }

    fn percent(&mut self, chance: u32) -> bool {
        happens(&mut self.rng, chance)
    }

    fn send(&mut self, parcel: Parcel) {
        if !self.percent(self.plan.faults.loss) {
            self.parcels.push(parcel);
        }
    }

    fn ask(&mut self, authority: &Name, message: Message) {
        if let Some(index) = self.authorities.iter().position(|sim| sim.name == *authority) {
            self.send(Parcel::ToAuthority(index, message));
        }
    }

    fn tell_aggregator(&mut self, message: Message) -> Option<Rejection> {
        self.aggregator_event(aggregator::VerticalAggregatorEvent::Message(Box::new(message)))
    }

    const fn job(&self) -> &VerticalAggregatorJob {
        &self.aggregator
    }

    fn aggregator_event(
        &mut self,
        event: aggregator::VerticalAggregatorEvent,
    ) -> Option<Rejection> {
        let mut cx = Context {
            now_ms: self.now_ms,
            identity: &self.aggregator_identity,
            rng: &mut self.rng,
        };
        let before = self.aggregator.clone();
        let (job, outputs) = before.handle(&mut cx, event).unwrap_or_else(|bug| panic!("{bug}"));
        if self.percent(self.plan.faults.crash / 2) {
            // Down before the state was stored.
            return None;
        }
        self.aggregator = load(&encode(&job));
        let mut refused = None;
        let lost = self.percent(self.plan.faults.crash / 2);
        for output in outputs {
            match output {
                Output::Send { to: Peer::Party(party), message: Message::Receipt(receipt) } => {
                    if let Ok(receipt) = receipt.peek()
                        && !lost
                    {
                        let index = self.parties.iter().position(|p| p.name == party);
                        let event = party::VerticalPartyEvent::Received { label: receipt.label };
                        index.into_iter().for_each(|index| self.party_event(index, event.clone()));
                    }
                }
                Output::Send { to: Peer::Authority(to), message } if !lost => {
                    self.ask(&to, message)
                }
                Output::Log(audit_event) if audit_event.what == "batch.burned" => self.burned += 1,
                Output::Reject(rejection) => refused = Some(rejection),
                _ => {}
            }
        }
        refused
    }

    fn pump(&mut self) {
        for output in self.job().requests() {
            match output {
                Output::Send { to: Peer::Authority(to), message } => self.ask(&to, message),
                Output::Work(work) => self.store_common(&work),
                _ => {}
            }
        }
    }

    fn authority_message(&mut self, index: usize, message: Message) {
        let directory: BTreeMap<Name, RosterEntry> =
            self.parties.iter().map(|party| (party.name.clone(), party.entry.clone())).collect();
        let Some(authority) = self.authorities.get(index) else { return };
        let mut cx =
            Context { now_ms: self.now_ms, identity: &authority.identity, rng: &mut self.rng };
        let done = match (&authority.machine, message) {
            (None, Message::Register(manifest)) => {
                let registered = VerticalAuthorityJob::register(
                    &cx,
                    &authority.name,
                    1,
                    &AcceptanceMinimums::default(),
                    *manifest,
                );
                registered.unwrap_or_else(|rejection| panic!("not approved: {rejection}"))
            }
            (None, _) => return,
            (Some(machine), message) => load::<VerticalAuthorityJob>(machine)
                .handle(&mut cx, &directory, message)
                .unwrap_or_else(|bug| panic!("{bug}")),
        };
        let (job, outputs) = done;
        // Nothing that comes later changes this answer; others may be to a message repeated late.
        let below_floor = outputs.iter().find_map(|output| match output {
            Output::Reject(rejection) if rejection.code == Code::BelowFloor => {
                Some(rejection.clone())
            }
            _ => None,
        });
        if let Some(rejection) = below_floor {
            let by = authority.name.clone();
            let _ = self.aggregator_event(aggregator::VerticalAggregatorEvent::Refused {
                by,
                refusal: rejection,
            });
            return;
        }
        if self.percent(self.plan.faults.crash / 2) {
            return;
        }
        if let Some(authority) = self.authorities.get_mut(index) {
            authority.machine = Some(encode(&job));
        }
        for output in outputs {
            match output {
                Output::Send { message, .. } => {
                    self.watch(index, &message);
                    self.send(Parcel::ToAggregator(message));
                }
                Output::Charge(charge) => {
                    let by = self.authorities[index].name.clone();
                    self.charges.insert((by, charge.job, charge.round));
                }
                _ => {}
            }
        }
    }

    /// What left an authority: one label per position, one request per label.
    fn watch(&mut self, index: usize, message: &Message) {
        match message {
            Message::Vertical(VerticalMessage::ScoreKey(key)) => {
                let key = key.peek().unwrap_or_else(|e| panic!("{e}"));
                let fields = self.job().status();
                let position = (index, fields.epoch, fields.batch);
                // A late answer is of an older batch; its label is then known already.
                let known = self.keyed.values().any(|label| *label == key.label);
                if !known {
                    let before = self.keyed.insert(position, key.label);
                    assert!(before.is_none(), "two labels of one batch were given score keys");
                }
            }
            Message::Vertical(VerticalMessage::ProductKey(key)) => {
                let key = key.peek().unwrap_or_else(|e| panic!("{e}"));
                let before = self.asked.insert((index, key.label), key.ask);
                assert!(before.is_none_or(|ask| ask == key.ask), "two requests were answered");
            }
            _ => {}
        }
    }

    fn party_event(&mut self, index: usize, event: party::VerticalPartyEvent) {
        let Some(party) = self.parties.get(index) else { return };
        let Some(machine) = &party.machine else { return };
        let mut cx = Context { now_ms: self.now_ms, identity: &party.identity, rng: &mut self.rng };
        let (job, outputs) = load::<VerticalPartyJob>(machine)
            .handle(&mut cx, event)
            .unwrap_or_else(|bug| panic!("{bug}"));
        if self.percent(self.plan.faults.crash / 2) {
            return;
        }
        if let Some(party) = self.parties.get_mut(index) {
            party.machine = Some(encode(&job));
        }
        if self.percent(self.plan.faults.crash / 2) {
            return;
        }
        for output in outputs {
            match output {
                Output::Send { message, .. } => {
                    if let Message::Submit(header) = &message {
                        let header = header.peek().unwrap_or_else(|e| panic!("{e}"));
                        self.nonces.insert((header.party, header.label, header.nonce.0));
                    }
                    self.send(Parcel::ToAggregator(message));
                }
                Output::Work(work) => self.work(index, work),
                Output::Charge(charge) => {
                    let by = self.parties[index].name.clone();
                    self.charges.insert((by, charge.job, charge.round));
                }
                Output::Reject(rejection) => {
                    panic!("party {index}: {rejection}");
                }
                _ => {}
            }
        }
    }

    fn order(&self, index: usize, epoch: &Mixed) -> (EpochOpen, Order) {
        let Some(party) = self.parties.get(index) else { unreachable!("a party") };
        let own = party.participant(&self.manifest);
        let open = check_epoch(&self.manifest, &epoch.open).unwrap_or_else(|e| panic!("{e}"));
        let bits = self.trained();
        let trained = (index == 0).then_some(bits.as_slice());
        let seen = (&open.hash(), &*open);
        let order = own.order(seen, &epoch.commits, &epoch.shares, trained);
        ((*open).clone(), order.unwrap_or_else(|e| panic!("{e}")))
    }

    /// Which aligned rows have a label: those whose identifier is at least the number of those without.
    fn trained(&self) -> Vec<u8> {
        let without = self.plan.rows.1;
        let aligned = self.parties.first().and_then(|party| party.aligned.as_ref());
        row_bits(aligned.map_or(&[][..], |(ids, _)| ids.as_slice()).iter().map(|id| *id >= without))
    }

    fn work(&mut self, index: usize, work: VerticalPartyWork) {
        let manifest = self.manifest.clone();
        match work {
            VerticalPartyWork::EncryptFeatures { label, nonce, holder } => {
                let party = &self.parties[index];
                let keys = (&party.entry, &holder);
                let words = party.participant(&manifest).encrypt_features(
                    keys,
                    (label, nonce),
                    &party.features,
                );
                self.upload(index, label, words.unwrap_or_else(|e| panic!("party {index}: {e}")));
            }
            VerticalPartyWork::Encrypt { epoch, fields, nonce } => {
                let words =
                    self.execute(index, &epoch, &fields, |executor| executor.encrypt(nonce));
                self.upload(index, fields.label(&manifest), words);
            }
            VerticalPartyWork::Apply { epoch, fields, nonce, gradient } => {
                let apply = |executor: &Executor<'_>| executor.apply(nonce, &gradient);
                let weights = self.execute(index, &epoch, &fields, apply);
                let label = fields.label(&manifest);
                self.commit(index, weights, party::VerticalPartyEvent::Applied { label });
            }
            VerticalPartyWork::Open { epoch, freeze, fields, keys } => {
                let (rows, opening, asks) = self.execute(index, &epoch, &fields, |executor| {
                    let rows = executor.batch.rows;
                    let opening = self.open(executor, &freeze, &keys)?;
                    let asks = match fields.purpose {
                        BatchPurpose::Train => executor.product_asks(&opening.residuals)?,
                        BatchPurpose::Score => Vec::new(),
                    };
                    Ok((rows.to_vec(), opening, asks))
                });
                if fields.purpose == BatchPurpose::Score {
                    let outputs = spec_of(&manifest).outputs();
                    assert_eq!(opening.scores.len(), rows.len() * outputs);
                    for (output, scores) in (0u32..).zip(opening.scores.chunks(rows.len())) {
                        let keys = rows.iter().map(|row| (*row, output));
                        self.scores.extend(keys.zip(scores.iter().copied()));
                    }
                }
                let label = fields.label(&manifest);
                self.party_event(index, party::VerticalPartyEvent::Opened { label, asks });
            }
            VerticalPartyWork::Combine { epoch, freeze, fields, score_keys, product_keys } => {
                let (done, gradients, weights) = self.execute(index, &epoch, &fields, |executor| {
                    let rows = executor.batch.rows;
                    let opening = self.open(executor, &freeze, &score_keys)?;
                    let ciphertexts = self.ciphertexts(&freeze, &fields, rows);
                    let parts: Vec<&[u8]> = ciphertexts.iter().map(Vec::as_slice).collect();
                    let (gradients, weights) = executor.combine(
                        &freeze.peek()?,
                        &parts,
                        &opening.residuals,
                        &product_keys,
                    )?;
                    let roster = executor.epoch.roster.iter();
                    let roster = roster.map(|entry| entry.party.clone()).collect();
                    let own = executor.weights.scores(executor.features, rows);
                    let others = opening.scores.iter().zip(own.iter()).map(|(sum, own)| sum - own);
                    let others = others.collect();
                    let done = FinishedBatch { fields, roster, rows: rows.to_vec(), others };
                    Ok((done, gradients, weights))
                });
                let label = fields.label(&manifest);
                let event = party::VerticalPartyEvent::Combined { label, gradients };
                if self.commit(index, weights, event) {
                    self.opened.push(done);
                }
            }
        }
    }

    fn upload(&mut self, index: usize, label: Label, words: Vec<u8>) {
        let ciphertext = describe_blob(&words);
        self.parties[index].uploads.insert(label, words);
        self.party_event(index, party::VerticalPartyEvent::Encrypted { label, ciphertext });
    }

    /// Does a party's work on a batch.
    fn execute<T>(
        &self,
        index: usize,
        epoch: &Mixed,
        fields: &BatchFields,
        work: impl FnOnce(&Executor<'_>) -> Result<T, Rejection>,
    ) -> T {
        let (open, order) = self.order(index, epoch);
        let Some(party) = self.parties.get(index) else { unreachable!("a party") };
        let label = fields.label(&self.manifest);
        let executor = Executor {
            own: party.participant(&self.manifest),
            epoch: &open,
            batch: PartyBatch { fields, label, rows: order.rows(fields.counter).unwrap_or(&[]) },
            features: &party.features,
            targets: party.targets.as_ref(),
            weights: &party.weights,
        };
        work(&executor).unwrap_or_else(|rejection| panic!("party {index}: {rejection}"))
    }

    /// Weights and event in one transaction: both are stored, or neither.
    fn commit(
        &mut self,
        index: usize,
        weights: PartyWeights,
        event: party::VerticalPartyEvent,
    ) -> bool {
        let state = |party: &PartySim| party.machine.as_deref().map(load::<VerticalPartyJob>);
        let before = self.parties.get(index).and_then(state).map(|job| job.state_name());
        self.party_event(index, event);
        let Some(party) = self.parties.get_mut(index) else { return false };
        let after =
            party.machine.as_deref().map(load::<VerticalPartyJob>).map(|job| job.state_name());
        let stored = before != after;
        if stored {
            party.weights = weights;
        }
        stored
    }

    fn ciphertexts(
        &self,
        freeze: &Signed<BatchFreeze>,
        fields: &BatchFields,
        rows: &[u32],
    ) -> Vec<Vec<u8>> {
        let frozen = freeze.peek().unwrap_or_else(|e| panic!("{e}"));
        let epoch = frozen.epoch.peek().unwrap_or_else(|e| panic!("{e}"));
        let Some(holder) = self.parties.first() else { unreachable!("the label holder") };
        let own = holder.participant(&self.manifest);
        let upload = |header: &Signed<SubmitHeader>| {
            let header = header.peek().unwrap_or_else(|e| panic!("{e}"));
            let party = self.parties.iter().find(|party| party.name == header.party);
            let bytes = party.and_then(|party| party.uploads.get(&header.label)).cloned();
            let mut bytes = bytes.unwrap_or_default();
            own.uncover(&epoch.roster, &header, (0, &mut bytes)).unwrap_or_else(|e| panic!("{e}"));
            (header, bytes)
        };
        let members = frozen.members.iter().map(upload);
        if frozen.features.is_empty() || fields.purpose == BatchPurpose::Score {
            return members.map(|(_, bytes)| bytes).collect();
        }
        members
            .zip(frozen.features.iter().map(upload))
            .map(|((header, bytes), (_, stored))| {
                let spec = spec_of(&self.manifest);
                let len = bytes.len() as u64;
                let shape = shape_of(spec, fields, &header.party, len).unwrap();
                let features = stored_rows(&shape, &stored, rows).unwrap();
                with_stored(&shape, &bytes, &features).unwrap()
            })
            .collect()
    }

    fn open(
        &self,
        executor: &Executor<'_>,
        freeze: &Signed<BatchFreeze>,
        keys: &[Signed<ScoreKey>],
    ) -> Result<BatchOpening, Rejection> {
        let ciphertexts = self.ciphertexts(freeze, executor.batch.fields, executor.batch.rows);
        let parts: Vec<&[u8]> = ciphertexts.iter().map(Vec::as_slice).collect();
        executor.open(&parts, keys)
    }

    fn look(&mut self, index: usize) {
        let Some(party) = self.parties.get(index) else { return };
        if party.away_until > self.now_ms {
            return;
        }
        if party.machine.is_none() {
            self.align(index);
            return;
        }
        // Joining and saying what rows there are is repeated until both are known.
        let status = self.job().status();
        let own = self.parties.get(index).map(|party| party.name.clone());
        if status.phase == JobPhase::Gathering
            && own.is_some_and(|own| status.missing.contains(&own))
        {
            self.announce(index);
        }
        let view = self.job().view(&self.parties.get(index).map_or(name("x"), |p| p.name.clone()));
        let stale = self.percent(self.plan.faults.repeat);
        let seen = match self.parties.get_mut(index) {
            Some(party) => {
                let old = party.stale.replace(view.clone());
                if stale { old.unwrap_or(view) } else { view }
            }
            None => return,
        };
        if !self.percent(self.plan.faults.loss) {
            self.party_event(index, party::VerticalPartyEvent::View(Box::new(seen)));
        }
    }

    /// One look at the alignment; once the rows are aligned, the party's machine is made.
    fn align(&mut self, index: usize) {
        let Some(approvals) = self.job().approvals() else { return };
        self.announce(index);
        let Some(party) = self.parties.get(index) else { return };
        let manifest = self.manifest.clone();
        let own = party.participant(&manifest);
        let view = self.job().view(&party.name);
        let count = u32::try_from(party.identifiers.len()).unwrap_or(0) + 2;
        let package = JobPackage { manifest: manifest.clone(), approvals };
        let next = align::next(&own, &party.entry, count, &view).unwrap_or_else(|e| panic!("{e}"));
        let common_rows = self.plan.rows.0 + self.plan.rows.1;
        let common = describe_blob(&vec![0; common_rows as usize * TAG_BYTES]);
        let uploads = self.job().list_transfer();
        let list_due = || {
            align::announce_due_uploads((&own, &party.entry), (&view, &uploads), common).unwrap()
        };
        match next {
            Next::Wait => {}
            Next::Send(messages) => {
                // The offer goes before the commitment.
                let has_offered =
                    uploads.iter().any(|header| header.peek().unwrap().party == party.name);
                for message in if has_offered { messages } else { list_due() } {
                    self.send(Parcel::ToAggregator(message));
                }
            }
            Next::Tags(_) => {
                for message in list_due() {
                    self.send(Parcel::ToAggregator(message));
                }
            }
            Next::Align(tags, announced) => {
                assert_eq!(announced, common);
                let mut ids = Vec::from_iter(0..common_rows);
                ids.sort_by_key(|id| hash_parts("order", &[&tags.epoch.0, &id.to_le_bytes()]));
                let rows: BTreeMap<u32, u32> = party.identifiers.iter().copied().zip(0..).collect();
                let rows = Vec::from_iter(ids.iter().map(|id| rows[id]));
                let root = hash_parts("root", &[&tags.epoch.0]);
                let Some(party) = self.parties.get_mut(index) else { return };
                party.features = party.features.select(&rows);
                party.targets = party.targets.as_ref().map(|targets| targets.select(&rows));
                party.aligned = Some((ids, root));
                let trained = if index == 0 { self.trained() } else { Vec::new() };
                let Some(party) = self.parties.get_mut(index) else { return };
                let mut rng = ChaCha20Rng::seed_from_u64(0);
                let cx = Context { now_ms: self.now_ms, identity: &party.identity, rng: &mut rng };
                let count = u32::try_from(rows.len()).unwrap_or(0);
                let minimums = AcceptanceMinimums::default();
                let entry = party.entry.clone();
                let aligned = AlignedRows { count, order: root, holder: tags.holder };
                let joined =
                    VerticalPartyJob::join(&cx, entry, &minimums, package, aligned, trained);
                let (machine, _) =
                    joined.unwrap_or_else(|rejection| panic!("not joined: {rejection}"));
                party.machine = Some(encode(&machine));
            }
        }
    }

    fn store_common(&mut self, work: &CommonTags) {
        let outcome = Ok(work.list);
        self.aggregator_event(aggregator::VerticalAggregatorEvent::CommonStored {
            label: work.label,
            outcome,
        });
    }

    fn announce(&mut self, index: usize) {
        let Some(party) = self.parties.get(index) else { return };
        let join = self.join(&party.entry, &party.identity);
        let ready =
            party.machine.as_deref().map(|m| load::<VerticalPartyJob>(m).ready().signed().clone());
        self.send(Parcel::ToAggregator(join));
        if let Some(ready) = ready {
            self.send(Parcel::ToAggregator(Message::Vertical(VerticalMessage::Ready(ready))));
        }
    }

    /// The request of a party with these keys, certified by all authorities.
    fn join(&self, entry: &RosterEntry, identity: &Identity) -> Message {
        let (manifest, certificates) = (self.manifest.hash(), self.certificates(entry));
        Join { manifest, entry: entry.clone(), certificates }.signed(identity)
    }

    /// A party's word that it takes no part.
    fn leave(&self, index: usize, code: Code, at_ms: u64) -> Message {
        let PartySim { entry, identity, .. } = &self.parties[index];
        let (manifest, certificates) = (self.manifest.hash(), self.certificates(entry));
        Leave { manifest, entry: entry.clone(), certificates, code, at_ms }.signed(identity)
    }

    fn certificates(&self, entry: &RosterEntry) -> Vec<Signed<Enrolled>> {
        let tenant = &self.manifest.tenant;
        self.authorities
            .iter()
            .map(|sim| certify(&sim.name, &sim.identity, tenant, entry))
            .collect()
    }

    fn deliver(&mut self) {
        if self.parcels.is_empty() {
            return;
        }
        let index = self.rng.next_u32() as usize % self.parcels.len();
        let parcel = self.parcels.swap_remove(index);
        match parcel {
            Parcel::ToAggregator(message) => {
                if self.percent(self.plan.faults.repeat) {
                    self.parcels.push(Parcel::ToAggregator(message.clone()));
                }
                // Out of order, some messages are refused and sent again; nobody here lies.
                let refused = self.tell_aggregator(message);
                if let Some(rejection) = refused {
                    assert!(rejection.culprits.is_empty(), "{rejection}: {:?}", rejection.culprits);
                }
            }
            Parcel::ToAuthority(index, message) => {
                if self.percent(self.plan.faults.repeat) {
                    self.parcels.push(Parcel::ToAuthority(index, message.clone()));
                }
                self.authority_message(index, message);
            }
        }
    }

    fn step(&mut self) {
        self.now_ms += 10;
        let count = self.parties.len();
        match self.rng.next_u32() % 8 {
            0..=2 => {
                let index = self.rng.next_u32() as usize % count;
                self.look(index);
            }
            3 => self.pump(),
            // A look may send a message to every other party.
            _ => (0..4).for_each(|_| self.deliver()),
        }
        if self.rng.next_u32() % 1000 < self.plan.faults.away {
            let index = 1 + self.rng.next_u32() as usize % (count - 1);
            let until = self.now_ms + u64::from(self.rng.next_u32() % 22_000);
            if let Some(party) = self.parties.get_mut(index) {
                party.away_until = until;
            }
        }
        if self.job().deadline_ms().is_some_and(|at| self.now_ms >= at) {
            self.aggregator_event(aggregator::VerticalAggregatorEvent::Wake);
        }
    }

    /// The same training on joined plaintext rows, batch by batch: a second, plain computation of
    /// scores and products, in wide integers.
    fn twin(&self) -> (Vec<(Name, Hash)>, RowScores) {
        let spec = spec_of(&self.manifest);
        let outputs = spec.outputs();
        let holder = self.parties.first();
        let Some((holder, targets)) = holder.and_then(|h| Some((h, h.targets.as_ref()?))) else {
            return (Vec::new(), BTreeMap::new());
        };
        let own = holder.participant(&self.manifest);
        let mut models: Vec<PartyWeights> = self
            .parties
            .iter()
            .enumerate()
            .map(|(i, party)| {
                let own = party.participant(&self.manifest);
                let columns = party.features.columns();
                PartyWeights::initial(&own.weights_seed(), columns, outputs, i == 0)
            })
            .collect();
        let score = |models: &[PartyWeights], roster: &[Name], row: u32, output: usize| -> i64 {
            let mut sum = 0i128;
            for (party, model) in self.parties.iter().zip(models) {
                if !roster.contains(&party.name) {
                    continue;
                }
                for (j, x) in party.features.row(row).iter().enumerate() {
                    let weight = model.fixed().get(j * outputs + output).copied().unwrap_or(0);
                    sum += i128::from(*x) * i128::from(weight);
                }
                let bias = model.bias().get(output).copied().unwrap_or(0);
                sum += i128::from(bias) << FEATURE_BITS;
            }
            i64::try_from(sum).unwrap_or_else(|_| panic!("a score leaves 64 bits"))
        };
        for batch in &self.opened {
            let mut scores = vec![0; outputs * batch.rows.len()];
            for party in self.parties.iter().filter(|party| batch.roster.contains(&party.name)) {
                let alone = std::slice::from_ref(&party.name);
                let mut partial = Vec::new();
                for output in 0..outputs {
                    partial
                        .extend(batch.rows.iter().map(|row| score(&models, alone, *row, output)));
                }
                if party.name != holder.name {
                    let seed =
                        party.participant(&self.manifest).score_noise_seed(batch.fields.epoch);
                    add_score_noise(&spec.target_kind, &seed, &batch.rows, &mut partial).unwrap();
                }
                scores.iter_mut().zip(partial).for_each(|(sum, own)| *sum += own);
            }
            let seed = own.noise_seed(batch.fields.position());
            let residuals = residuals(spec, targets, &batch.rows, &scores, &seed)
                .unwrap_or_else(|e| panic!("{e}"));
            for (party, model) in self.parties.iter().zip(&mut models) {
                if !batch.roster.contains(&party.name) {
                    continue;
                }
                let mut products = Vec::new();
                for j in 0..party.features.columns() {
                    for own in residuals.chunks(batch.rows.len()) {
                        let sum: i128 = batch
                            .rows
                            .iter()
                            .zip(own)
                            .map(|(row, u)| {
                                let x = party.features.row(*row).get(j).copied().unwrap_or(0);
                                i128::from(x) * i128::from(*u)
                            })
                            .sum();
                        products.push(i64::try_from(sum).unwrap_or_else(|_| panic!("too wide")));
                    }
                }
                model.step(spec, batch.rows.len(), &products, &residuals);
            }
        }
        let all: Vec<Name> = self
            .scores_roster()
            .unwrap_or_else(|| self.parties.iter().map(|party| party.name.clone()).collect());
        let without = self.plan.rows.1;
        let ids = holder.aligned.as_ref().map_or(&[][..], |(ids, _)| ids.as_slice());
        let scores = (0u32..)
            .zip(ids)
            .filter(|(_, id)| **id < without)
            .flat_map(|(row, _)| (0u32..).take(outputs).map(move |output| (row, output)))
            .map(|(row, output)| ((row, output), score(&models, &all, row, output as usize)))
            .collect();
        let hashes = self
            .parties
            .iter()
            .zip(&models)
            .map(|(party, model)| (party.name.clone(), model.hash()))
            .collect();
        (hashes, scores)
    }

    /// Who took part in the scoring epoch.
    fn scores_roster(&self) -> Option<Vec<Name>> {
        let machine: VerticalPartyJob = load(self.parties.first()?.machine.as_deref()?);
        machine.roster()
    }
}

fn describe_blob(bytes: &[u8]) -> BlobRef {
    BlobRef { len: bytes.len() as u64, root: hash_parts("test", &[bytes]) }
}

fn spec_of(manifest: &Manifest) -> &VerticalSpec {
    spec(manifest).unwrap_or_else(|_| unreachable!("a vertical job"))
}

/// A job's manifest and its parties, the label holder first.
#[must_use]
pub fn job(seed: u64, plan: RunPlan) -> (Manifest, Vec<RosterEntry>) {
    let world = VerticalSimulation::new(seed, plan);
    (world.manifest, world.parties.into_iter().map(|party| party.entry).collect())
}

/// What a passive party says of a label holder that seals other rows to train on to it than it bound
/// itself to, but as many.
///
/// # Panics
/// When the party accepts them.
#[must_use]
pub fn refusal_of_other_rows(seed: u64, plan: RunPlan) -> Rejection {
    let (with, without) = plan.rows;
    let world = VerticalSimulation::new(seed, plan);
    let [holder, passive, ..] = world.parties.as_slice() else { panic!("two parties") };
    let right = row_bits((0..with + without).map(|row| row < with).collect::<Vec<_>>().into_iter());
    let other =
        row_bits((0..with + without).map(|row| row >= without).collect::<Vec<_>>().into_iter());
    assert_ne!(right, other);
    let salt = holder.participant(&world.manifest).trained_salt();
    let open = EpochOpen {
        manifest: world.manifest.hash(),
        epoch: 0,
        mix: 0,
        align: false,
        roster: world.parties.iter().map(|party| party.entry.clone()).collect(),
        rows: with + without,
        order: Hash([7; 32]),
        split: world.plan.rows,
        trained: trained_hash(salt.expose(), &right),
    };
    let open = Signed::sign(open, &world.aggregator_identity);
    let epoch = open.hash();
    let commits: Vec<_> = world
        .parties
        .iter()
        .map(|party| {
            let own = party.participant(&world.manifest);
            Signed::sign(own.commitment(&epoch, 0), &party.identity).signed().clone()
        })
        .collect();
    let shares = |bits: &[u8]| -> Vec<Signed<SeedShare>> {
        let sealed = world.parties.iter().flat_map(|party| {
            let bits = if party.name == holder.name { bits } else { &[] };
            let participant = party.participant(&world.manifest);
            let shares = participant.seed_shares((&epoch, &open), &commits, bits).unwrap();
            let shares = shares.into_iter().filter(|share| share.to == passive.name);
            shares.map(|share| Signed::sign(share, &party.identity).signed().clone())
        });
        sealed.collect()
    };
    let me = passive.participant(&world.manifest);
    assert!(me.order((&epoch, &open), &commits, &shares(&right), None).is_ok());
    me.order((&epoch, &open), &commits, &shares(&other), None).unwrap_err()
}

/// A party's rejections of an alignment, and of an epoch, in whose roster the aggregator gave the label holder
/// keys of its own.
///
/// # Panics
/// When the party accepts them, or none comes within the steps.
#[must_use]
pub fn refusals_of_other_keys(seed: u64, plan: RunPlan) -> [Rejection; 2] {
    let mut world = VerticalSimulation::new(seed, plan);
    let other = Identity::generate(&mut world.rng);
    let mut refusals = Vec::new();
    for _ in 0..100_000 {
        world.step();
        let Some(party) = world.parties.get(1) else { unreachable!("a passive party") };
        let mut view = world.job().view(&party.name);
        let Some(open) = view.epoch.as_ref().and_then(|open| open.peek().ok()) else { continue };
        let swapped = |open: &EpochOpen| {
            let mut open = open.clone();
            open.roster[0].exchange = other.exchange_key();
            Signed::sign(open, &world.aggregator_identity).signed().clone()
        };
        if open.align != refusals.is_empty() || view.certificates.is_empty() {
            continue;
        }
        view.epoch = Some(swapped(&open));
        let refused = match party.machine.as_deref() {
            None => {
                let own = party.participant(&world.manifest);
                align::next(&own, &party.entry, 1, &view).err()
            }
            Some(machine) => {
                let mut rng = ChaCha20Rng::seed_from_u64(0);
                let mut cx =
                    Context { now_ms: world.now_ms, identity: &party.identity, rng: &mut rng };
                let event = party::VerticalPartyEvent::View(Box::new(view));
                let outputs = load::<VerticalPartyJob>(machine).handle(&mut cx, event).unwrap().1;
                outputs.into_iter().find_map(|output| match output {
                    Output::Reject(rejection) => Some(rejection),
                    _ => None,
                })
            }
        };
        refusals.push(refused.unwrap_or_else(|| panic!("keys that nobody certified")));
        if let [first, second] = refusals.as_slice() {
            return [first.clone(), second.clone()];
        }
    }
    panic!("no epoch was opened")
}

/// The aggregator's rejection of a passive party that comes back with other keys once its features are
/// stored under the old ones.
///
/// # Panics
/// When the aggregator takes it, or no features are stored within the steps.
#[must_use]
pub fn refusal_of_rotated_keys(seed: u64, plan: RunPlan) -> Rejection {
    let mut world = VerticalSimulation::new(seed, plan);
    for _ in 0..100_000 {
        world.step();
        if world.job().status().opened > 0 {
            break;
        }
    }
    assert!(world.job().status().opened > 0, "no batch was opened");
    let identity = Identity::generate(&mut world.rng);
    let [_, party, ..] = world.parties.as_slice() else { panic!("two parties") };
    let entry = RosterEntry::of(&party.name, party.entry.epoch + 1, &identity);
    let rejection = world.tell_aggregator(world.join(&entry, &identity));
    rejection.unwrap_or_else(|| panic!("the aggregator took other keys"))
}

/// Returns whether a passive party would move its weights by a signed gradient for a batch of this `purpose`.
///
/// # Panics
/// If the job has no such batch.
#[must_use]
pub fn takes_gradient(seed: u64, plan: RunPlan, purpose: BatchPurpose) -> bool {
    let mut world = VerticalSimulation::new(seed, plan);
    while world.job().outcome().is_none() {
        world.step();
        let [holder, party, ..] = world.parties.as_slice() else { panic!("two parties") };
        let mut view = world.job().view(&party.name);
        let (Some(machine), Some(batch)) = (&party.machine, &view.batch) else { continue };
        let machine: VerticalPartyJob = load(machine);
        let fields = batch.peek().unwrap().fields;
        let label = fields.label(&world.manifest);
        if fields.purpose != purpose || !party.uploads.contains_key(&label) {
            continue;
        }
        assert_eq!(machine.state_name(), "Submitted");
        let gradient = Gradient { label, to: party.name.clone(), sealed: Vec::new() };
        view.gradient = Some(Signed::sign(gradient, &holder.identity).signed().clone());
        let mut cx =
            Context { now_ms: world.now_ms, identity: &party.identity, rng: &mut world.rng };
        let event = party::VerticalPartyEvent::View(Box::new(view));
        return machine.handle(&mut cx, event).unwrap().0.state_name() == "Applying";
    }
    panic!("the job has no such batch")
}

/// How a job ends that parties leave, each with its reason once so many batches are opened; with where it
/// stood then, and how long it took from the first one's leaving on, in milliseconds.
///
/// # Panics
/// When it does not end within its steps.
#[must_use]
pub fn outcome_without(
    seed: u64,
    plan: RunPlan,
    leaving: &[(usize, u64, Code)],
) -> (Outcome, aggregator::VerticalStatus, u64) {
    let mut world = VerticalSimulation::new(seed, plan);
    let (mut leaving, mut since) = (leaving.to_vec(), None);
    for _ in 0..2_000_000 {
        world.step();
        let status = world.job().status();
        let due = |(_, opened, _): &(usize, u64, Code)| status.opened >= *opened;
        if status.phase != JobPhase::Registering
            && let Some(next) = leaving.iter().position(due)
        {
            let (party, _, code) = leaving.remove(next);
            since.get_or_insert(world.now_ms);
            world.parties[party].away_until = u64::MAX;
            // It asked to take part before it left, not after.
            world.parcels.retain(|p| !matches!(p, Parcel::ToAggregator(Message::Join(_))));
            let refused = world.tell_aggregator(world.leave(party, code, 5));
            assert_eq!(refused, None);
            // What it said before is void.
            if world.job().outcome().is_none() {
                let refused = world.tell_aggregator(world.leave(party, Code::StateUnreadable, 4));
                assert_eq!(refused, None);
            }
        }
        if let Some(outcome) = world.job().outcome() {
            let took = world.now_ms - since.unwrap_or(0);
            return (outcome.clone(), world.job().status(), took);
        }
    }
    panic!("seed {seed} does not end: {:?}", world.job().status())
}

/// Runs one job to its end.
///
/// # Panics
/// When an invariant breaks, or the job does not end within its steps.
#[must_use]
pub fn run(seed: u64, plan: RunPlan) -> RunReport {
    let mut world = VerticalSimulation::new(seed, plan);
    let mut steps = 0u32;
    let outcome = loop {
        world.step();
        steps += 1;
        assert!(
            steps < 2_000_000,
            "seed {seed} does not end: {:?}, parties {:?}",
            world.job().status(),
            world
                .parties
                .iter()
                .map(|party| party
                    .machine
                    .as_deref()
                    .map(|m| load::<VerticalPartyJob>(m).state_name()))
                .collect::<Vec<_>>()
        );
        if let Some(outcome) = world.job().outcome() {
            break outcome.clone();
        }
    };
    // The last gradients are still to be fetched.
    world.plan.faults = FaultRates::NONE;
    for party in &mut world.parties {
        (party.away_until, party.stale) = (0, None);
    }
    world.parcels.clear();
    for _ in 0..3 {
        (0..world.parties.len()).for_each(|index| {
            let Some(name) = world.parties.get(index).map(|party| party.name.clone()) else {
                return;
            };
            let view = world.job().view(&name);
            world.party_event(index, party::VerticalPartyEvent::View(Box::new(view)));
        });
    }
    for (party, label, nonce) in &world.nonces {
        let others = world.nonces.iter().filter(|(p, l, _)| p == party && l == label);
        assert!(
            others.count() == 1,
            "{party} used two nonces under a label, one of them {nonce:?}"
        );
    }
    let (twin, twin_scores) = world.twin();
    let mut epochs: Vec<(u32, usize, u32)> = Vec::new();
    for batch in &world.opened {
        match epochs.last_mut() {
            Some(last) if last.0 == batch.fields.epoch => last.2 += 1,
            _ => epochs.push((batch.fields.epoch, batch.roster.len(), 1)),
        }
    }
    let spec = spec_of(&world.manifest);
    RunReport {
        outcome,
        weights: world.parties.iter().map(|p| (p.name.clone(), p.weights.hash())).collect(),
        twin,
        scores: (world.scores.clone(), twin_scores),
        opened: world.job().status().opened,
        burned: world.burned,
        epochs,
        kept: world.parties.iter().map(|party| party.weights.kept(spec).len()).collect(),
        charges: world.charges.clone(),
    }
}
