//! A job of boosted trees over columns in memory, with lost and repeated messages, restarts and absent parties.
//!
//! The rows are given in their aligned order, so the alignment exchanges no real tags. A run is a function of its seed.

pub mod attacks;
pub mod leaks;

use std::collections::{BTreeMap, BTreeSet};

use quorate_crypto::fe::keystream::add;
use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::Hash;
use quorate_crypto::psi::TAG_BYTES;
use quorate_crypto::sum::{Label, Ring};
use quorate_protocols::fedv::aggregator::{VerticalAggregatorEvent, VerticalAggregatorJob};
use quorate_protocols::fedv::align::{self, AlignedRows, Next, tags_header};
use quorate_protocols::fedv::authority::VerticalAuthorityJob;
use quorate_protocols::fedv::linear::Targets;
use quorate_protocols::fedv::messages::{BatchPurpose, LeafRequest, VerticalMessage};
use quorate_protocols::fedv::party::VerticalPartyJob;
use quorate_protocols::fedv::party::trees::{TreePartyEvent, TreePartyJob, TreePartyWork};
use quorate_protocols::fedv::trees::grow::{DrawnTree, LEAF_ONE, TreeColumn, TreeGrower};
use quorate_protocols::fedv::trees::worker::draw_dither;
use quorate_protocols::fedv::trees::worker::{OpenedStep, TreeWorker};
use quorate_protocols::fedv::trees::{OPENED_BITS, leaf_noise, leaf_sigma, residual_bits, step};
use quorate_protocols::fedv::work::{Participant, row_bits};
use quorate_protocols::job::JobPhase;
use quorate_protocols::job::{AcceptanceMinimums, AuthorityKey, Manifest, Outcome, RosterEntry};
use quorate_protocols::machine::{Context, Output, Peer};
use quorate_protocols::rejection::Rejection;
use quorate_protocols::role::Role as _;
use quorate_protocols::round::messages::Join;
use quorate_protocols::stored::Stored as _;
use quorate_protocols::wire::Name;
use quorate_protocols::wire::message::Message;
use quorate_protocols::wire::submission::BlobRef;
use quorate_protocols::workload::{
    Block, Column, ColumnKind, LabelPrivacy, TargetKind, VerticalModel, VerticalSpec, VerticalTrees,
};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use super::{name, spec_of};
use crate::fixtures::{certify, happens, vertical_manifest};

/// The rows and settings of a run. The first party holds the labels.
#[derive(Clone)]
pub struct TreePlan {
    pub trees: VerticalTrees,
    pub labels: LabelPrivacy,
    pub authorities: usize,
    /// Each party's columns, each with one value per row, and whether it is a category.
    pub columns: Vec<Vec<(bool, Vec<f32>)>>,
    /// The class of each row. The rows from `labelled` on count as rows without a label.
    pub classes: Vec<u32>,
    /// Scaled numbers with 16 fractional bits, which replace the classes as the target.
    pub numbers: Option<Vec<i64>>,
    pub labelled: u32,
    pub lone_changes: bool,
    /// Percentage of lost messages, of repeated messages, and of restarts before a look.
    pub faults: u32,
}

impl TreePlan {
    /// Returns uniform columns from -1 to 1. The class is the sign of their sum.
    #[must_use]
    pub fn generate(seed: u64, (parties, width): (usize, usize), rows: u32) -> Self {
        let mut rng = ChaCha20Rng::seed_from_u64(seed);
        let mut value = |_| (rng.next_u32() >> 8) as f32 / 8_388_608.0 - 1.0;
        let mut column = |_| (false, (0..rows).map(&mut value).collect::<Vec<f32>>());
        let columns: Vec<Vec<_>> =
            (0..parties).map(|_| (0..width).map(&mut column).collect()).collect();
        let sum = |row: usize| columns.iter().flatten().map(|(_, values)| values[row]).sum::<f32>();
        let classes = (0..rows as usize).map(|row| u32::from(sum(row) > 0.0)).collect();
        let labels = LabelPrivacy::Noise { epsilon: 4.0, delta: 1e-5 };
        Self {
            trees: VerticalTrees::default(),
            labels,
            authorities: 2,
            columns,
            classes,
            numbers: None,
            labelled: rows,
            lone_changes: false,
            faults: 0,
        }
    }

    /// Returns the job's table. Its columns are placeholders, because the machines never read them.
    #[must_use]
    pub fn spec(&self) -> VerticalSpec {
        let column =
            Column { name: "x".into(), kind: ColumnKind::Numeric { offset: 0.0, scale_log2: 0 } };
        let block = |party: usize| Block {
            party: name(&format!("party-{party}")),
            columns: vec![column.clone()],
        };
        let spec = VerticalSpec {
            blocks: (0..self.columns.len()).map(block).collect(),
            holder: name("party-0"),
            target: "target".into(),
            target_kind: match self.numbers {
                Some(_) => TargetKind::Real { offset: 0.0, scale: 1.0 },
                None => TargetKind::Classes(vec!["no".into(), "yes".into()]),
            },
            identifiers: vec!["id".into()],
            model: VerticalModel::Linear,
            l2: 0.0,
            selection: 0.0,
            epochs: 0,
            batch: 0,
            learning_rate: 0.0,
            momentum: 0.0,
            labels: self.labels,
            static_features: false,
            lone_changes: self.lone_changes,
            max_rows: 1 << 20,
        };
        spec.with_trees(self.trees)
    }

    /// Returns a party's grower after `trees`.
    #[must_use]
    pub fn grower(&self, party: usize, trees: Vec<DrawnTree>) -> TreeGrower {
        let column = |(is_category, values): &(bool, Vec<f32>)| TreeColumn {
            is_category: *is_category,
            values: values.clone().into(),
        };
        TreeGrower::new(
            self.trees,
            self.columns[party].iter().map(column).collect(),
            self.classes.len(),
            trees,
        )
    }

    fn trained(&self) -> Vec<u8> {
        row_bits((0..self.classes.len()).map(|row| row < self.labelled as usize))
    }

    fn worker(&self, party: usize, trees: Vec<DrawnTree>) -> TreeWorker {
        let targets = (party == 0).then(|| match &self.numbers {
            Some(numbers) => Targets::Real(numbers.clone()),
            None => Targets::Classes(self.classes.clone()),
        });
        TreeWorker::new(
            self.grower(party, trees),
            targets.as_ref(),
            (party == 0).then(|| self.trained()),
        )
    }
}

struct TreeParty {
    entry: RosterEntry,
    identity: Identity,
    machine: Option<TreePartyJob>,
    worker: TreeWorker,
    /// The stored trees.
    trees: Vec<DrawnTree>,
}

/// A tree that its owner has grown.
struct GrownStep {
    number: u32,
    owner: usize,
    roster: Vec<Name>,
    label: Label,
    /// The tree's rows, in ascending order.
    rows: Vec<u32>,
}

/// All roles of one job.
pub struct TreeWorld {
    seed: u64,
    plan: TreePlan,
    rng: ChaCha20Rng,
    now_ms: u64,
    manifest: Manifest,
    aggregator: (Identity, VerticalAggregatorJob),
    authorities: Vec<(Identity, VerticalAuthorityJob)>,
    parties: Vec<TreeParty>,
    uploads: BTreeMap<Name, (Label, Vec<u8>)>,
    grown: Vec<GrownStep>,
    /// The labels of the steps that a party has prepared.
    predicted: BTreeSet<Label>,
    /// The requests to the last authority, by label.
    requests: BTreeMap<Label, LeafRequest>,
    /// Parties that do not look at the aggregator.
    pub absent: BTreeSet<usize>,
    /// The owners for whose trees the aggregator changes the check word of the sum.
    damaged: BTreeSet<usize>,
    /// Whether the aggregator flips the lowest bit of one row's word in the sum of each tree, which no check detects.
    pub flips_a_bit: bool,
    /// The reason why a party refused to upload. That party is absent from then on.
    refusal: Option<Rejection>,
    /// The scores that the label holder has opened.
    pub opened: Vec<i32>,
    /// The roles that have charged the label noise.
    pub charged: BTreeSet<Name>,
}

impl TreeWorld {
    /// Creates the job, which all authorities approve.
    #[must_use]
    pub fn new(seed: u64, plan: TreePlan) -> Self {
        let mut rng = ChaCha20Rng::seed_from_u64(seed);
        let own = Identity::generate(&mut rng);
        let identities: Vec<Identity> =
            (0..plan.authorities).map(|_| Identity::generate(&mut rng)).collect();
        let spec = plan.spec();
        let party = |(number, block): (usize, &Block)| {
            let identity = Identity::generate(&mut rng);
            let (entry, worker) =
                (RosterEntry::of(&block.party, 1, &identity), plan.worker(number, Vec::new()));
            TreeParty { entry, identity, machine: None, worker, trees: Vec::new() }
        };
        let parties: Vec<TreeParty> = spec.blocks.iter().enumerate().map(party).collect();
        let manifest = vertical_manifest(&own, &identities, spec);
        let cx = Context { now_ms: 0, identity: &own, rng: &mut rng };
        let (aggregator, _) = VerticalAggregatorJob::create(&cx, manifest.clone()).unwrap();
        let register = |(identity, key): (Identity, &AuthorityKey)| {
            let cx = Context { now_ms: 0, identity: &identity, rng: &mut rng };
            let minimums = AcceptanceMinimums::default();
            let (job, _) =
                VerticalAuthorityJob::register(&cx, &key.name, 1, &minimums, manifest.clone())
                    .unwrap();
            (identity, job)
        };
        let authorities = identities.into_iter().zip(&manifest.authorities).map(register).collect();
        Self {
            seed,
            plan,
            rng,
            now_ms: 0,
            manifest,
            aggregator: (own, aggregator),
            authorities,
            parties,
            uploads: BTreeMap::new(),
            grown: Vec::new(),
            predicted: BTreeSet::new(),
            requests: BTreeMap::new(),
            absent: BTreeSet::new(),
            damaged: BTreeSet::new(),
            flips_a_bit: false,
            refusal: None,
            opened: Vec::new(),
            charged: BTreeSet::new(),
        }
    }

    /// Returns a job of the same roles that scores all rows with this job's trees.
    #[must_use]
    pub fn score_later(&self) -> Self {
        let trees =
            VerticalTrees { trees_of: Some(self.manifest.hash().into()), ..self.plan.trees };
        let mut later = Self::new(self.seed, TreePlan { trees, labelled: 0, ..self.plan.clone() });
        for ((_, job), (_, training)) in later.authorities.iter_mut().zip(&self.authorities) {
            job.inherit(Some(training)).unwrap();
        }
        for (index, party) in later.parties.iter_mut().enumerate() {
            party.trees = self.trees(index).to_vec();
            party.worker = later.plan.worker(index, party.trees.clone());
        }
        later
    }

    fn participant(&self, index: usize) -> Participant<'_> {
        let TreeParty { entry, identity, .. } = &self.parties[index];
        Participant { me: &entry.party, identity, manifest: &self.manifest }
    }

    /// Returns the rows of each grown tree.
    pub fn tree_rows(&self) -> impl Iterator<Item = &[u32]> {
        self.grown.iter().map(|grown| grown.rows.as_slice())
    }

    fn is_unlucky(&mut self) -> bool {
        happens(&mut self.rng, self.plan.faults)
    }

    fn at_aggregator(&mut self, event: VerticalAggregatorEvent) {
        let mut cx =
            Context { now_ms: self.now_ms, identity: &self.aggregator.0, rng: &mut self.rng };
        let (next, outputs) = self.aggregator.1.clone().handle(&mut cx, event).unwrap();
        for output in outputs {
            if let Output::Reject(rejection) = output {
                assert!(rejection.culprits.is_empty(), "an honest role is blamed: {rejection}");
            }
        }
        self.aggregator.1 = if self.is_unlucky() {
            VerticalAggregatorJob::from_state(&next.to_state()).unwrap()
        } else {
            next
        };
    }

    fn send(&mut self, message: &Message) {
        for _ in 0..usize::from(!self.is_unlucky()) + usize::from(self.is_unlucky()) {
            self.at_aggregator(VerticalAggregatorEvent::Message(Box::new(message.clone())));
        }
    }

    /// Returns an authority's answer. Its state passes through its stored form.
    fn at_authority(&mut self, index: usize, message: Message) -> Result<Message, Rejection> {
        let directory: BTreeMap<Name, RosterEntry> = self
            .parties
            .iter()
            .map(|party| (party.entry.party.clone(), party.entry.clone()))
            .collect();
        let (identity, job) = &mut self.authorities[index];
        let mut cx = Context { now_ms: self.now_ms, identity, rng: &mut self.rng };
        let (next, outputs) = job.clone().handle(&mut cx, &directory, message).unwrap();
        *job = VerticalAuthorityJob::from_state(&next.to_state()).unwrap();
        for output in outputs {
            match output {
                Output::Charge(_) => {
                    self.charged.insert(self.manifest.authorities[index].name.clone());
                }
                Output::Send { message, .. } => return Ok(message),
                Output::Reject(rejection) => return Err(rejection),
                _ => {}
            }
        }
        panic!("the authority gave no answer")
    }

    fn serve_requests(&mut self) {
        for output in self.aggregator.1.requests() {
            match output {
                Output::Send { to: Peer::Authority(to), message } => {
                    let index =
                        self.manifest.authorities.iter().position(|key| key.name == to).unwrap();
                    if let Message::Vertical(VerticalMessage::Leaves(request)) = &message
                        && index + 1 == self.authorities.len()
                    {
                        self.requests
                            .insert(request.ask.peek().unwrap().label, (**request).clone());
                    }
                    let answer = self.at_authority(index, message).unwrap();
                    self.send(&answer);
                }
                Output::Work(work) => {
                    let outcome = Ok(fake_blob(self.plan.classes.len() * TAG_BYTES));
                    self.at_aggregator(VerticalAggregatorEvent::CommonStored {
                        label: work.label,
                        outcome,
                    });
                }
                _ => {}
            }
        }
    }

    fn join(&mut self, index: usize) {
        let TreeParty { entry, identity, .. } = &self.parties[index];
        let authorities = self.manifest.authorities.iter().zip(&self.authorities);
        let certificates = authorities
            .map(|(key, (signer, _))| certify(&key.name, signer, &self.manifest.tenant, entry))
            .collect();
        let join = Join { manifest: self.manifest.hash(), entry: entry.clone(), certificates }
            .signed(identity);
        self.send(&join);
    }

    fn align(&mut self, index: usize) {
        let party = &self.parties[index];
        let own = self.participant(index);
        let count = u32::try_from(self.plan.classes.len()).unwrap();
        let (view, uploads) = (self.aggregator.1.view(own.me), self.aggregator.1.list_transfer());
        let common = fake_blob(count as usize * TAG_BYTES);
        let has_offered = uploads.iter().any(|header| header.peek().unwrap().party == *own.me);
        let messages = match align::next(&own, &party.entry, count, &view).unwrap() {
            Next::Wait => Vec::new(),
            Next::Send(messages) if has_offered => messages,
            Next::Send(_) | Next::Tags(_) => {
                align::announce_due_uploads((&own, &party.entry), (&view, &uploads), common)
                    .unwrap()
            }
            Next::Align(tags, _) => {
                let cx =
                    Context { now_ms: self.now_ms, identity: &party.identity, rng: &mut self.rng };
                let aligned = AlignedRows { count, order: Hash([7; 32]), holder: tags.holder };
                let trained = if index == 0 { self.plan.trained() } else { Vec::new() };
                let (minimums, package) =
                    (AcceptanceMinimums::default(), self.aggregator.1.package().unwrap());
                let joined = VerticalPartyJob::join(
                    &cx,
                    party.entry.clone(),
                    &minimums,
                    package,
                    aligned,
                    trained,
                )
                .unwrap();
                self.parties[index].machine = Some(TreePartyJob::new(joined, Hash([0; 32])).0);
                Vec::new()
            }
        };
        messages.iter().for_each(|message| self.send(message));
    }

    fn at_party(&mut self, index: usize, event: TreePartyEvent) {
        let party = &mut self.parties[index];
        let mut cx = Context { now_ms: self.now_ms, identity: &party.identity, rng: &mut self.rng };
        let (next, outputs) = party.machine.take().unwrap().handle(&mut cx, event).unwrap();
        party.machine = Some(next);
        for output in outputs {
            match output {
                Output::Send { message, .. } => self.send(&message),
                Output::Work(work) => {
                    let is_waiting = !matches!(work, TreePartyWork::Open(..));
                    self.work(index, work);
                    if is_waiting {
                        self.prepare_next(index);
                    }
                }
                Output::Charge(_) => {
                    self.charged.insert(self.parties[index].entry.party.clone());
                }
                Output::Reject(rejection) => panic!("party {index}: {rejection}"),
                _ => {}
            }
        }
    }

    fn prepare_next(&mut self, index: usize) {
        let TreeParty { entry, identity, worker, machine, .. } = &mut self.parties[index];
        let own = Participant { me: &entry.party, identity, manifest: &self.manifest };
        if let Some(next) = machine.as_ref().and_then(TreePartyJob::predict_step) {
            worker.prepare(&own, &next).unwrap();
            self.predicted.insert(next.fields.label(own.manifest));
        }
    }

    /// Returns the numbers of the grown trees whose step no party predicted.
    #[must_use]
    pub fn unpredicted_trees(&self) -> Vec<u32> {
        let missed = self.grown.iter().filter(|grown| !self.predicted.contains(&grown.label));
        missed.map(|grown| grown.number).collect()
    }

    fn work(&mut self, index: usize, work: TreePartyWork) {
        let TreeParty { entry, identity, worker, trees, .. } = &mut self.parties[index];
        let own = Participant { me: &entry.party, identity, manifest: &self.manifest };
        match work {
            TreePartyWork::Upload(at, nonce) => {
                let status = self.aggregator.1.status();
                if status.phase != JobPhase::Collecting || !status.missing.contains(own.me) {
                    return;
                }
                let bytes = match worker.encrypt(&own, &at, nonce) {
                    Ok(bytes) => bytes,
                    Err(rejection) => {
                        self.refusal = Some(rejection);
                        self.absent.insert(index);
                        return;
                    }
                };
                let label = at.fields.label(own.manifest);
                let header = tags_header(&own, entry, label, nonce, fake_blob(bytes.len()));
                if let Some((_, before)) = self.uploads.get(own.me).filter(|(of, _)| *of == label) {
                    assert!(*before == bytes, "two ciphertexts under one label");
                }
                self.uploads.insert(own.me.clone(), (label, bytes));
                self.send(&Message::Submit(header));
            }
            TreePartyWork::Ask(at) => {
                let asks = worker.ask(&own, &at).unwrap();
                for ask in asks {
                    self.send(&Message::Vertical(VerticalMessage::ProductAsk(ask)));
                }
            }
            TreePartyWork::Open(at, freeze, keys) => {
                let label = at.fields.label(own.manifest);
                let mut sum = vec![0; 4 * (at.fields.rows as usize + 1)];
                for (party, _) in self.aggregator.1.uploads(&label).unwrap() {
                    add(Ring::Z32, &mut sum, &self.uploads[&party].1);
                }
                if at.fields.purpose == BatchPurpose::Train {
                    *sum.last_mut().unwrap() ^= u8::from(self.damaged.contains(&index));
                    sum[0] ^= u8::from(self.flips_a_bit);
                }
                match worker.open(&own, &at, (&freeze, &keys), sum).unwrap() {
                    OpenedStep::Tree(tree) => {
                        trees.push(tree);
                        let (roster, rows) = worker.rows(&own, &at).unwrap();
                        let roster = roster.into_iter().map(|entry| entry.party).collect();
                        let mut rows = rows.to_vec();
                        rows.sort_unstable();
                        self.grown.push(GrownStep {
                            number: step(&at.fields),
                            owner: index,
                            roster,
                            label,
                            rows,
                        });
                    }
                    OpenedStep::Scores(scores) => self.opened.extend(scores.iter()),
                    OpenedStep::Discarded => {}
                }
                self.at_party(index, TreePartyEvent::Opened(label));
            }
        }
    }

    fn look(&mut self, index: usize) {
        if self.is_unlucky() {
            let party = &mut self.parties[index];
            party.worker = self.plan.worker(index, party.trees.clone());
            party.machine = party
                .machine
                .as_ref()
                .map(|machine| TreePartyJob::from_state(&machine.to_state()).unwrap());
        }
        let view = self.aggregator.1.view(&self.parties[index].entry.party);
        if view.epoch.is_none() && self.aggregator.1.package().is_some() {
            self.join(index);
        }
        match self.parties[index].machine {
            None => self.align(index),
            Some(_) => self.at_party(index, TreePartyEvent::View(Box::new(view))),
        }
    }

    /// Runs until `is_reached` holds or the job ends, and returns the outcome if there is one.
    pub fn run_until(
        &mut self,
        is_reached: impl Fn(&VerticalAggregatorJob) -> bool,
    ) -> Option<Outcome> {
        for _ in 0..100_000 {
            if is_reached(&self.aggregator.1) || self.aggregator.1.outcome().is_some() {
                return self.aggregator.1.outcome().cloned();
            }
            // Time passes quickly only while somebody is waited for in vain.
            self.now_ms += if self.absent.is_empty() { 10 } else { 500 };
            self.serve_requests();
            for index in 0..self.parties.len() {
                if !self.absent.contains(&index) {
                    self.look(index);
                }
            }
            if self.aggregator.1.deadline_ms().is_some_and(|at| at <= self.now_ms) {
                self.at_aggregator(VerticalAggregatorEvent::Wake);
            }
        }
        panic!("the job does not end: {:?}", self.aggregator.1.status())
    }

    /// Runs the job to its end.
    pub fn run(&mut self) -> Outcome {
        self.run_until(|_| false).unwrap()
    }

    /// Returns the stored trees of a party.
    #[must_use]
    pub fn trees(&self, party: usize) -> &[DrawnTree] {
        &self.parties[party].trees
    }

    /// Returns what the services store: the states of the aggregator and the authorities, and each party's last upload.
    fn service_stores(&self) -> Vec<Vec<u8>> {
        self.authorities
            .iter()
            .map(|(_, job)| job.to_state())
            .chain([self.aggregator.1.to_state()])
            .chain(self.uploads.values().map(|(_, bytes)| bytes.clone()))
            .collect()
    }

    /// Repeats the grown trees with plain sums of whole numbers, and returns each party's grower.
    #[must_use]
    pub fn repeat_in_plaintext(&self) -> Vec<TreeGrower> {
        let (plan, spec) = (&self.plan, spec_of(&self.manifest));
        let mut growers: Vec<TreeGrower> =
            (0..self.parties.len()).map(|party| plan.grower(party, Vec::new())).collect();
        let leaves = 1usize << plan.trees.depth;
        for GrownStep { number, owner, roster, label, rows } in &self.grown {
            let bits = residual_bits(spec, u32::try_from(rows.len()).unwrap()).unwrap();
            let seed = self.participant(*owner).tree_seed(*number);
            let mut rng = ChaCha20Rng::from_seed(*seed.expose());
            let draft = growers[*owner].draw(*number, rows.clone(), &mut rng);
            let (authority, ask) =
                (&self.authorities.last().unwrap().0, self.requests[label].ask.hash());
            let mut sums = leaf_noise(authority, spec, &ask, (leaves, bits)).unwrap().to_vec();
            for (index, grower) in growers.iter().enumerate() {
                let own = self.participant(index);
                if !roster.contains(own.me) {
                    continue;
                }
                let dither = draw_dither(&own, *number, plan.classes.len());
                for row in rows.iter().map(|row| *row as usize) {
                    let label = match &plan.numbers {
                        _ if index > 0 => 0,
                        Some(numbers) => numbers[row].clamp(-4 << 16, 4 << 16) << 11,
                        None => i64::from(plan.classes[row]) << 30,
                    };
                    let dither = if index == *owner { 0 } else { i64::from(dither[row]) };
                    sums[usize::from(draft.leaves[row])] += round_score(label, bits)
                        - round_score(grower.scores()[row], bits)
                        + round_score(dither, bits);
                }
            }
            let sums: Vec<f64> =
                sums.iter().map(|sum| *sum as f64 / f64::from(1u32 << bits)).collect();
            growers[*owner].grow(draft, &sums, leaf_sigma(spec));
        }
        growers
    }

    /// Checks that every party's trees equal the plaintext reference, and that the opened scores are the sum of `scorers`.
    pub fn assert_exact(&self, scorers: &[usize]) {
        assert_eq!(self.find_deviation(scorers), None);
    }

    /// Returns `"trees"` if a party's trees differ from the plaintext reference, or else `"scores"` if the opened scores are
    /// not the sum of `scorers`.
    #[must_use]
    pub fn find_deviation(&self, scorers: &[usize]) -> Option<&'static str> {
        let growers = self.repeat_in_plaintext();
        if growers.iter().enumerate().any(|(party, grower)| grower.trees() != self.trees(party)) {
            return Some("trees");
        }
        let sum = |row: usize| -> i64 {
            scorers
                .iter()
                .map(|party| round_score(growers[*party].scores()[row], OPENED_BITS))
                .sum()
        };
        let opened = self.opened.iter().map(|score| i64::from(*score));
        opened.ne((0..self.plan.classes.len()).map(sum)).then_some("scores")
    }
}

#[expect(clippy::cast_possible_truncation, reason = "at most 2^12")]
fn round_score(score: i64, bits: u32) -> i64 {
    ((score as f64 / LEAF_ONE).clamp(-1.0, 1.0) * f64::from(1u32 << bits)).round_ties_even() as i64
}

/// Returns the reference to a vector that no machine reads.
const fn fake_blob(len: usize) -> BlobRef {
    BlobRef { len: len as u64, root: Hash([0; 32]) }
}
