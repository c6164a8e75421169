//! Searches every state of one `pad` round with `stateright`, on the real machines of three parties and two authorities.
//!
//! The aggregator is the adversary. It holds all messages, and sends any request that it can build from them, to anybody, in
//! any order and any number of times. A role can crash after each step, and then loses its deferred writes.
//!
//! A transition runs one role until it sends a new message. This omits no behaviour: other roles cannot observe the steps in
//! between, and the adversary never loses a message, so it can postpone them.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Arc, Mutex};

use quorate_crypto::sum::Label;
use quorate_protocols::machine::Output;
use quorate_protocols::role::{Durability, Role as _};
use quorate_protocols::round::authority::{AuthorityEvent, AuthorityJob, AuthorityWork};
use quorate_protocols::round::messages::{
    AbortCertificate, AbortRequest, FuncKey, KeyRequest, Message, PrepareRequest, PrepareVote,
    Receipt, ResultRecord, RoundOpen, SubmitHeader,
};
use quorate_protocols::round::party::{PartyJob, PartyWork, RoundPartyEvent};
use quorate_protocols::wire::{Signed, decode, encode};
use quorate_simulation::sim::lab::{LabSize, SumKind, bulk, context, stream};
use quorate_simulation::sim::scenario::size;
use quorate_simulation::sim::stage::{HonestSide, Submission, indicator};
use stateright::{Checker as _, Model as _, Property};

/// Roles are numbered with the parties first.
const PARTIES: usize = 3;
const ROLES: usize = PARTIES + 2;

type MachineId = usize;
type MessageId = usize;
type MoveId = usize;
type NodeId = usize;
type State = [NodeId; ROLES];

/// The limits of a search.
#[derive(Clone, Copy)]
pub(crate) struct Bound {
    /// The rosters that the aggregator may announce in either attempt.
    pub(crate) rosters: &'static [&'static [usize]],
    /// Whether the host is faulty, and sends a step's outputs without writing its state.
    pub(crate) defers_every_write: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Invariant {
    /// All released keys are for the same frozen set.
    OpeningPerRound,
    /// A party sends one ciphertext per label and nonce.
    PlaintextPerPad,
    /// A party encrypts under a second label only after every authority has aborted the first.
    LiveLabelPerParty,
}

/// One role's machine, and everything that it has sent.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Node {
    role: usize,
    memory: MachineId,
    disk: MachineId,
    sent: Vec<MessageId>,
}

/// What a move does to a machine.
#[derive(Clone)]
struct Effect {
    memory: MachineId,
    written: Option<MachineId>,
    sent: Vec<MessageId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Opening {
    attempt: u16,
    roster: &'static [usize],
    certificates: Vec<MessageId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Move {
    Open(Opening),
    /// Finishes a party's work. Training yields the input with this number, as if it had drawn other noise.
    Work(u8),
    Receipt,
    Result(Opening),
    Freeze(Opening, Vec<MessageId>),
    /// Requests the key for the first vote's label. The authority may crash before it has computed the key.
    Release([MessageId; 2], bool),
    Abort(u16),
    Crash,
}

/// A message of an honest role, decoded once.
enum Sent {
    Header(SubmitHeader, Signed<SubmitHeader>),
    Vote(PrepareVote, Signed<PrepareVote>),
    Key(FuncKey),
    Certificate(AbortCertificate, Signed<AbortCertificate>),
}

/// Numbers values in the order of their first appearance.
struct Numbering<T> {
    values: Vec<T>,
    numbers: HashMap<T, usize>,
}

impl<T: Clone + Eq + Hash> Numbering<T> {
    fn new() -> Self {
        Self { values: Vec::new(), numbers: HashMap::new() }
    }

    fn number(&mut self, value: T) -> usize {
        *self.numbers.entry(value).or_insert_with_key(|value| {
            self.values.push(value.clone());
            self.values.len() - 1
        })
    }
}

type MoveLister = fn(&Model, &[MessageId]) -> Vec<Move>;

/// The machines are deterministic, so the model runs each step once and looks it up afterwards.
struct Model {
    bound: Bound,
    stage: HonestSide,
    machines: Numbering<Vec<u8>>,
    effects: HashMap<(MachineId, MoveId), Effect>,
    requests: HashMap<Move, Message>,
    wires: Numbering<Vec<u8>>,
    messages: Vec<Sent>,
    moves: Numbering<Move>,
    nodes: Numbering<Node>,
    /// The next node, by node and move.
    steps: Vec<Vec<Option<NodeId>>>,
    /// The possible moves, by the messages that they are built from.
    offers: [HashMap<Vec<MessageId>, Arc<[MoveId]>>; 3],
    /// A party's transitions, by the known abort certificates.
    party_transitions: HashMap<(NodeId, Vec<MessageId>), Arc<[NodeId]>>,
    attempts: HashMap<Label, u16>,
}

/// What a search without a violation has visited.
#[derive(Debug)]
pub(crate) struct Visited {
    pub(crate) states: usize,
    /// The frozen sets whose keys were released in some state.
    pub(crate) opened_sets: usize,
}

/// The model as `stateright` sees it. An action is the state that it leads to.
struct Round {
    model: Mutex<Model>,
    first: State,
    invariants: Vec<Invariant>,
}

impl Round {
    fn find_broken(&self, state: &State) -> Option<Invariant> {
        let model = self.model.lock().unwrap();
        let known = model.list_known(state);
        self.invariants.iter().copied().find(|one| !model.holds(*one, &known))
    }
}

impl stateright::Model for Round {
    type State = State;
    type Action = State;

    fn init_states(&self) -> Vec<State> {
        vec![self.first]
    }

    fn actions(&self, state: &State, actions: &mut Vec<State>) {
        let mut model = self.model.lock().unwrap();
        let known = model.list_known(state);
        actions.extend(model.list_successors(state, &known));
    }

    fn next_state(&self, _: &State, next: State) -> Option<State> {
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![Property::always("invariants", |round: &Self, state| {
            round.find_broken(state).is_none()
        })]
    }
}

/// Searches breadth first. A violation comes with the shortest list of messages that leads to it.
pub(crate) fn search(
    bound: Bound,
    invariants: &[Invariant],
) -> Result<Visited, (Invariant, Vec<String>)> {
    let (model, first) = Model::new(bound);
    let round = Round { model: Mutex::new(model), first, invariants: invariants.to_vec() };
    let checker = round.checker().spawn_bfs().join();
    let round = checker.model();
    if let Some(path) = checker.discovery("invariants") {
        let broken = round.find_broken(path.last_state()).unwrap();
        return Err((broken, round.model.lock().unwrap().trace(&path.into_states())));
    }
    let model = round.model.lock().unwrap();
    let keys = model.messages.iter().filter(|message| matches!(message, Sent::Key(_))).count();
    Ok(Visited { states: checker.unique_state_count(), opened_sets: keys / (ROLES - PARTIES) })
}

impl Model {
    fn new(bound: Bound) -> (Self, State) {
        let size = LabSize { parties: 3, quorum: 2, rounds: 1, ..size(SumKind::Sum, 1) };
        let stage = HonestSide::new(11, &size);
        let stored = stage.parties.iter().map(encode).chain(stage.authorities.iter().map(encode));
        let (mut machines, mut nodes) = (Numbering::new(), Numbering::new());
        for (role, bytes) in stored.enumerate() {
            let memory = machines.number(bytes);
            nodes.number(Node { role, memory, disk: memory, sent: Vec::new() });
        }
        let mut model = Self {
            bound,
            stage,
            nodes,
            machines,
            effects: HashMap::new(),
            requests: HashMap::new(),
            wires: Numbering::new(),
            messages: Vec::new(),
            moves: Numbering::new(),
            steps: Vec::new(),
            offers: Default::default(),
            party_transitions: HashMap::new(),
            attempts: HashMap::new(),
        };
        let openings = model.list_openings(&[]);
        model.attempts = openings.iter().map(|one| (model.label(one), one.attempt)).collect();
        (model, core::array::from_fn(|role| role))
    }

    fn holds(&self, invariant: Invariant, known: &[MessageId]) -> bool {
        let sent = || known.iter().map(|id| &self.messages[*id]);
        let is_aborted = |attempt: u16| {
            let aborts =
                |sent: &&Sent| matches!(sent, Sent::Certificate(c, _) if c.attempt == attempt);
            sent().filter(aborts).count() == ROLES - PARTIES
        };
        let agree = |a: &Sent, b: &Sent| match (invariant, a, b) {
            (Invariant::OpeningPerRound, Sent::Key(a), Sent::Key(b)) => a.request == b.request,
            (Invariant::PlaintextPerPad, Sent::Header(a, _), Sent::Header(b, _)) => {
                a.party != b.party || a.label != b.label || a.nonce != b.nonce
            }
            (Invariant::LiveLabelPerParty, Sent::Header(a, _), Sent::Header(b, _))
                if a.party == b.party && a.label != b.label =>
            {
                let (a, b) = (self.attempts[&a.label], self.attempts[&b.label]);
                a != b && is_aborted(a.min(b))
            }
            _ => true,
        };
        sent().enumerate().all(|(at, a)| sent().take(at).all(|b| agree(a, b)))
    }

    fn list_known(&self, state: &State) -> Vec<MessageId> {
        let mut known = Vec::new();
        for node in state {
            known.extend_from_slice(&self.nodes.values[*node].sent);
        }
        known
    }

    fn trace(&self, path: &[State]) -> Vec<String> {
        let new = path.windows(2).flat_map(|step| {
            let before = self.list_known(&step[0]);
            self.list_known(&step[1]).into_iter().filter(move |id| !before.contains(id))
        });
        let lines = new.map(|id| match &self.messages[id] {
            Sent::Header(header, _) => format!("{} submits for {:?}", header.party, header.label),
            Sent::Vote(vote, _) => format!("{} votes for {}", vote.authority, vote.freeze),
            Sent::Key(key) => format!("{} releases {}", key.authority, key.request),
            Sent::Certificate(abort, _) => format!("{} aborts {}", abort.authority, abort.attempt),
        });
        lines.collect()
    }

    fn list_successors(&mut self, state: &State, known: &[MessageId]) -> Vec<State> {
        let [mut certificates, mut headers, mut votes] = [const { Vec::new() }; 3];
        for id in known {
            match self.messages[*id] {
                Sent::Certificate(AbortCertificate { attempt: 0, .. }, _) => certificates.push(*id),
                Sent::Header(..) => headers.push(*id),
                Sent::Vote(..) => votes.push(*id),
                Sent::Certificate(..) | Sent::Key(_) => {}
            }
        }
        headers.extend(&certificates);
        let freezes = self.offer(0, Self::list_freezes, &headers);
        let requests = [freezes, self.offer(1, Self::list_requests, &votes)].concat();
        let mut successors = Vec::new();
        for (role, &node) in state.iter().enumerate() {
            let key = (node, certificates.clone());
            let transitions = if role >= PARTIES {
                self.run_until_sent(node, &requests)
            } else if let Some(transitions) = self.party_transitions.get(&key) {
                Arc::clone(transitions)
            } else {
                let moves = self.offer(2, Self::list_party_moves, &certificates);
                let transitions = self.run_until_sent(node, &moves);
                self.party_transitions.insert(key, Arc::clone(&transitions));
                transitions
            };
            for next in &*transitions {
                let mut successor = *state;
                successor[role] = *next;
                successors.push(successor);
            }
        }
        successors
    }

    fn offer(&mut self, kind: usize, list: MoveLister, known: &[MessageId]) -> Arc<[MoveId]> {
        if let Some(moves) = self.offers[kind].get(known) {
            return Arc::clone(moves);
        }
        let moves: Arc<[_]> = list(self, known).into_iter().map(|m| self.moves.number(m)).collect();
        self.offers[kind].insert(known.to_vec(), Arc::clone(&moves));
        moves
    }

    /// Lists both attempts with every roster, and the retry with every subset of the known abort certificates.
    fn list_openings(&self, known: &[MessageId]) -> Vec<Opening> {
        let certificates = self.list_subsets(known, |sent| matches!(sent, Sent::Certificate(..)));
        let retries = certificates.into_iter().map(|certificates| (1, certificates));
        let attempts = [(0, Vec::new())].into_iter().chain(retries);
        let with_rosters = |(attempt, certificates): (u16, Vec<MessageId>)| {
            let rosters = self.bound.rosters.iter();
            rosters.map(move |&roster| Opening {
                attempt,
                roster,
                certificates: certificates.clone(),
            })
        };
        attempts.flat_map(with_rosters).collect()
    }

    fn list_subsets(&self, ids: &[MessageId], fits: impl Fn(&Sent) -> bool) -> Vec<Vec<MessageId>> {
        let mut subsets = vec![Vec::new()];
        for id in ids.iter().filter(|id| fits(&self.messages[**id])) {
            subsets.extend(subsets.clone().into_iter().map(|subset| [subset, vec![*id]].concat()));
        }
        subsets
    }

    fn list_party_moves(&self, certificates: &[MessageId]) -> Vec<Move> {
        let openings = self.list_openings(certificates).into_iter().map(Move::Open);
        let results = self.list_openings(&[]).into_iter().map(Move::Result);
        let others = [Move::Work(0), Move::Work(1), Move::Receipt, Move::Crash];
        openings.chain(results).chain(others).collect()
    }

    fn list_freezes(&self, known: &[MessageId]) -> Vec<Move> {
        let mut moves = Vec::new();
        for opening in self.list_openings(known) {
            let label = self.label(&opening);
            let fits = |sent: &Sent| matches!(sent, Sent::Header(h, _) if h.label == label);
            let sets = self.list_subsets(known, fits).into_iter().filter(|set| !set.is_empty());
            moves.extend(sets.map(|set| Move::Freeze(opening.clone(), set)));
        }
        moves
    }

    fn list_requests(&self, votes: &[MessageId]) -> Vec<Move> {
        let pairs = votes.iter().flat_map(|a| votes.iter().map(|b| [*a, *b]));
        let releases = pairs.flat_map(|pair| [false, true].map(|crash| Move::Release(pair, crash)));
        releases.chain([Move::Abort(0), Move::Abort(1), Move::Crash]).collect()
    }

    /// Returns the nodes in which a role, after any sequence of `moves`, has just sent a new message.
    fn run_until_sent(&mut self, first: NodeId, moves: &[MoveId]) -> Arc<[NodeId]> {
        let sent = self.nodes.values[first].sent.len();
        let (mut silent, mut found, mut at) = (vec![first], Vec::new(), 0);
        while let Some(&node) = silent.get(at) {
            for step in moves {
                let next = self.step(node, *step);
                if next == node {
                    continue;
                }
                let is_silent = self.nodes.values[next].sent.len() == sent;
                let list = if is_silent { &mut silent } else { &mut found };
                if !list.contains(&next) {
                    list.push(next);
                }
            }
            at += 1;
        }
        found.into()
    }

    fn step(&mut self, id: NodeId, step: MoveId) -> NodeId {
        if let Some(Some(next)) = self.steps.get(id).and_then(|steps| steps.get(step)) {
            return *next;
        }
        let mut node = self.nodes.values[id].clone();
        if matches!(self.moves.values[step], Move::Crash) {
            node.memory = node.disk;
        } else {
            let effect = self.run(&node, step);
            (node.memory, node.disk) = (effect.memory, effect.written.unwrap_or(node.disk));
            node.sent.extend(effect.sent);
            node.sent.sort_unstable();
            node.sent.dedup();
        }
        let next = if node == self.nodes.values[id] { id } else { self.nodes.number(node) };
        self.steps.resize(self.nodes.values.len(), Vec::new());
        self.steps[id].resize(self.moves.values.len(), None);
        self.steps[id][step] = Some(next);
        next
    }

    fn run(&mut self, node: &Node, id: MoveId) -> Effect {
        if let Some(effect) = self.effects.get(&(node.memory, id)) {
            return effect.clone();
        }
        let mut effect = Effect { memory: node.memory, written: None, sent: Vec::new() };
        let step = self.moves.values[id].clone();
        match node.role.checked_sub(PARTIES) {
            None => self.run_party(node.role, &step, &mut effect),
            Some(authority) => self.run_authority(authority, &step, &mut effect),
        }
        self.effects.insert((node.memory, id), effect.clone());
        effect
    }

    fn run_party(&mut self, party: usize, step: &Move, effect: &mut Effect) {
        let job: PartyJob = decode(&self.machines.values[effect.memory]).unwrap();
        let Some(event) = self.make_party_event(party, &job, step) else { return };
        let may_wait = PartyJob::durability(&event) != Durability::Now;
        // Every nonce is the same, so only the machine keeps a party from reusing a pad.
        let mut rng = stream(0, "nonce", &[]);
        let mut cx = context(1, &self.stage.lab.parties[party].identity, &mut rng);
        let (job, outputs) = job.handle(&mut cx, event).unwrap();
        self.apply(effect, encode(&job), may_wait, &outputs);
    }

    fn make_party_event(
        &self,
        party: usize,
        job: &PartyJob,
        step: &Move,
    ) -> Option<RoundPartyEvent> {
        let lab = &self.stage.lab;
        let input = |number: u8| lab.plaintext(party, 0, bulk(&[number]).root);
        Some(match (step, job.requests().pop()) {
            (Move::Open(opening), _) => RoundPartyEvent::Open(self.sign(opening)),
            (Move::Work(number), Some(Output::Work(PartyWork::Train { round, .. }))) => {
                // The parties are alike, so two inputs at one of them suffice.
                let number = if party == 0 { *number } else { 0 };
                RoundPartyEvent::Trained { round, plaintext: bulk(&input(number)) }
            }
            (
                Move::Work(0),
                Some(Output::Work(PartyWork::Seal { label, nonce, plaintext, .. })),
            ) => {
                let plain = [0, 1].map(input).into_iter().find(|one| bulk(one) == plaintext)?;
                let ciphertext = bulk(&lab.seal(&lab.parties[party], 0, label, nonce, &plain));
                RoundPartyEvent::Sealed { label, ciphertext }
            }
            (Move::Receipt, Some(Output::Send { message: Message::Submit(signed), .. })) => {
                let SubmitHeader { label, party, .. } = signed.peek().unwrap();
                let receipt = Receipt { label, party, header: signed.hash() };
                RoundPartyEvent::Receipt(Signed::sign(receipt, &lab.aggregator).signed().clone())
            }
            (Move::Result(opening), _) if job.entered() == Some(self.label(opening)) => {
                let members = self.stage.roster(opening.roster).into_iter().map(|one| one.party);
                let record = self.stage.record(&self.sign(opening), &[]).peek().unwrap();
                let record = ResultRecord { members: members.collect(), ..record };
                let record = Signed::sign(record, &lab.aggregator).signed().clone();
                RoundPartyEvent::Result { record, state: job.state() }
            }
            _ => return None,
        })
    }

    fn run_authority(&mut self, authority: usize, step: &Move, effect: &mut Effect) {
        if !self.requests.contains_key(step) {
            self.requests.insert(step.clone(), self.make_request(step));
        }
        let mut event = Some(AuthorityEvent::Message(Box::new(self.requests[step].clone())));
        while let Some(next) = event.take() {
            let (lab, mut rng) = (&self.stage.lab, stream(0, "unused", &[]));
            let keys = &lab.authorities[authority];
            let job: AuthorityJob = decode(&self.machines.values[effect.memory]).unwrap();
            let mut cx = context(1, &keys.identity, &mut rng);
            let (job, outputs) = job.handle(&mut cx, keys, next).unwrap();
            if let (Move::Release(_, false), Some(Output::Work(AuthorityWork::Key(work)))) =
                (step, outputs.last())
            {
                let key = bulk(&lab.functional_key(authority, work));
                event = Some(AuthorityEvent::KeyReady { label: work.label, key });
            }
            self.apply(effect, encode(&job), false, &outputs);
        }
    }

    fn make_request(&self, step: &Move) -> Message {
        let lab = &self.stage.lab;
        match step {
            Move::Freeze(opening, headers) => {
                let member = |id: &MessageId| match &self.messages[*id] {
                    Sent::Header(_, header) => {
                        Submission { header: header.clone(), ciphertext: vec![] }
                    }
                    _ => unreachable!("a set consists of headers"),
                };
                let members: Vec<_> = headers.iter().map(member).collect();
                let y = indicator(&self.stage.roster(opening.roster), &members);
                let freeze = self.stage.freeze(&self.sign(opening), &members);
                Message::PromiseRequest(PrepareRequest { freeze, y })
            }
            Move::Release(votes, _) => {
                let mut votes = votes.map(|id| match &self.messages[id] {
                    Sent::Vote(vote, signed) => (vote, signed.clone()),
                    _ => unreachable!("a release shows votes"),
                });
                let PrepareVote { manifest, label, .. } = *votes[0].0;
                votes.sort_by_key(|(vote, _)| vote.authority.clone());
                let promises = votes.map(|(_, signed)| signed).to_vec();
                Message::KeyRequest(KeyRequest { manifest, label, promises })
            }
            Move::Abort(attempt) => {
                let request =
                    AbortRequest { manifest: lab.manifest.hash(), round: 0, attempt: *attempt };
                Message::TombstoneRequest(Signed::sign(request, &lab.aggregator).signed().clone())
            }
            other => unreachable!("{other:?} is for a party"),
        }
    }

    /// Applies a step as the host does: its write is deferred only if the event allows that and nothing is sent.
    fn apply<W>(
        &mut self,
        effect: &mut Effect,
        next: Vec<u8>,
        may_wait: bool,
        outputs: &[Output<Message, W>],
    ) {
        if outputs.iter().any(|output| matches!(output, Output::Reject(_))) {
            let before = &self.machines.values[effect.memory];
            return assert!(next == *before, "a rejection has changed the state");
        }
        effect.memory = self.machines.number(next);
        let is_local = |output: &Output<_, W>| matches!(output, Output::Log(_) | Output::Work(_));
        let is_deferred = may_wait && outputs.iter().all(is_local);
        if !is_deferred && !self.bound.defers_every_write {
            effect.written = Some(effect.memory);
        }
        for output in outputs {
            let Output::Send { message, .. } = output else { continue };
            let id = self.wires.number(message.to_wire());
            if id == self.messages.len() {
                self.messages.push(match message.clone() {
                    Message::Submit(signed) => Sent::Header(signed.peek().unwrap(), signed),
                    Message::Promise(signed) => Sent::Vote(signed.peek().unwrap(), signed),
                    Message::FuncKey(signed) => Sent::Key(signed.peek().unwrap()),
                    Message::Tombstone(signed) => Sent::Certificate(signed.peek().unwrap(), signed),
                    other => panic!("an honest role sends {other:?}"),
                });
            }
            effect.sent.push(id);
        }
    }

    fn label(&self, opening: &Opening) -> Label {
        let open = self.stage.opening(0, opening.attempt, opening.roster);
        open.fields.label(&self.stage.lab.manifest)
    }

    fn sign(&self, opening: &Opening) -> Signed<RoundOpen> {
        let certificate = |id: &MessageId| match &self.messages[*id] {
            Sent::Certificate(_, signed) => signed.clone(),
            _ => unreachable!("a retry shows certificates"),
        };
        let tombstones = opening.certificates.iter().map(certificate).collect();
        let open = self.stage.opening(0, opening.attempt, opening.roster);
        self.stage.sign(RoundOpen { tombstones, ..open })
    }
}
