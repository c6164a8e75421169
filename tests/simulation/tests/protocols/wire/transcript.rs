//! Runs the round of docs/spec/pad.md on the real machines. docs/examples/pad_round.py recomputes the same transcript.

use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Label;
use quorate_crypto::sum::{PadSuite, Ring};
use quorate_crypto::tag::{TAG_BYTES, Tag};
use quorate_protocols::machine::{Output, Peer};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::aggregator::{AggregatorEvent, AggregatorJob, OpenedSumRef};
use quorate_protocols::round::authority::{AuthorityEvent, AuthorityWork};
use quorate_protocols::round::encapsulation::EncapsulationKey;
use quorate_protocols::round::messages::{BlobRef, Message, RoundOpen};
use quorate_protocols::round::party::{PartyWork, RoundPartyEvent};
use quorate_protocols::round::totals::{SumCheck, TaggedSum, add_pads, announce_key};
use quorate_protocols::stored::Stored as _;
use quorate_protocols::wire::submission::SubmitExtension;
use quorate_protocols::wire::{Body, Signed, decode, encode};
use quorate_protocols::workload::Workload;
use quorate_simulation::sim::lab::{Lab, LabSize, SumKind, bulk, context, stream};
use quorate_simulation::sim::scenario::size;
use quorate_simulation::sim::stage::HonestSide;

use super::hex;

const TRANSCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/examples/pad_round.txt");

struct RecordedRound {
    stage: HonestSide,
    aggregator: AggregatorJob,
    lines: String,
    blobs: Vec<Vec<u8>>,
}

impl RecordedRound {
    fn note(&mut self, name: &str, bytes: &[u8]) {
        self.lines += &format!("{name} {}\n", hex(bytes));
    }

    fn note_signed<T: Body>(&mut self, name: &str, signed: &Signed<T>) {
        self.note(name, &encode(signed));
    }

    fn store(&mut self, name: &str, bytes: Vec<u8>) -> BlobRef {
        self.note(name, &bytes);
        let blob = bulk(&bytes);
        self.blobs.push(bytes);
        blob
    }

    fn handle(&mut self, event: AggregatorEvent) -> Vec<Message> {
        let mut rng = stream(0, "aggregator", &[]);
        let mut cx = context(self.stage.now_ms, &self.stage.lab.aggregator, &mut rng);
        let (job, outputs) = self.aggregator.clone().handle(&mut cx, event).unwrap();
        self.aggregator = job;
        list_messages(outputs)
    }

    fn deliver(&mut self, from: Peer, message: Message) -> Vec<Message> {
        self.handle(AggregatorEvent::Message { from, message: Box::new(message) })
    }

    fn submit(&mut self, party: usize, open: &Signed<RoundOpen>) {
        let name = self.stage.parties[party].name().clone();
        let plain = self.stage.lab.plaintext(party, 0, self.stage.model.hash());
        let plaintext = self.store(&format!("{name}/plaintext"), plain.clone());
        self.tell(party, RoundPartyEvent::Open(open.clone()));
        self.tell(party, RoundPartyEvent::Trained { round: 0, plaintext });
        let Some(Output::Work(PartyWork::Seal { label, nonce, .. })) =
            self.stage.parties[party].requests().pop()
        else {
            panic!("{name} does not encrypt");
        };
        let keys = &self.stage.lab.parties[party];
        let mut upload = self.stage.lab.seal(keys, 0, label, nonce, &plain);
        let blind =
            keys.identity.derive_seed("quorate/blind/1", &[&label.0[..], &nonce.0].concat());
        upload.extend(blind.expose());
        let (lab, terms) =
            (&self.stage.lab, TaggedSum { previous: Hash([0; 32]), label, len: plaintext.len });
        let (key, shared) = (lab.tag_key(party), lab.shared_keys(keys));
        let mut tag = terms.begin_tag(&lab.manifest, (&key, &name), (&shared, nonce));
        tag.absorb(&plain);
        upload.extend(tag.finish().to_bytes());
        self.note(&format!("{name}/nonce"), &nonce.0);
        let ciphertext = self.store(&format!("{name}/upload"), upload);
        let extension = SubmitExtension::default();
        let sent = self.tell(party, RoundPartyEvent::SealedWith { label, ciphertext, extension });
        let [Message::Submit(header)] = &sent[..] else { panic!("{name} sends {sent:?}") };
        self.note_signed(&format!("{name}/header"), header);
        let answer = self.deliver(Peer::Party(name.clone()), sent[0].clone());
        let [Message::Receipt(receipt)] = &answer[..] else { panic!("{name} gets {answer:?}") };
        self.note_signed(&format!("{name}/receipt"), receipt);
        self.tell(party, RoundPartyEvent::Receipt(receipt.clone()));
    }

    fn tell(&mut self, party: usize, event: RoundPartyEvent) -> Vec<Message> {
        let mut rng = stream(party as u64, "nonce", &[]);
        let mut cx = context(self.stage.now_ms, &self.stage.lab.parties[party].identity, &mut rng);
        let (job, outputs) = self.stage.parties[party].clone().handle(&mut cx, event).unwrap();
        self.stage.parties[party] = job;
        list_messages(outputs)
    }

    /// Hands the aggregator's pending requests to the authorities, and their answers back.
    fn ask_authorities(&mut self) {
        for (authority, request) in
            list_messages(self.aggregator.requests()).into_iter().enumerate()
        {
            if let (0, Message::PromiseRequest(request)) = (authority, &request) {
                self.note_signed("freeze", &request.freeze);
                self.note("y", &request.y);
            }
            self.ask(authority, AuthorityEvent::Message(Box::new(request)));
        }
    }

    fn ask(&mut self, authority: usize, event: AuthorityEvent) {
        let (keys, mut rng) = (&self.stage.lab.authorities[authority], stream(0, "unused", &[]));
        let mut cx = context(self.stage.now_ms, &keys.identity, &mut rng);
        let job = self.stage.authorities[authority].clone();
        let (job, outputs) = job.handle(&mut cx, keys, event).unwrap();
        let name = keys.name.clone();
        self.stage.authorities[authority] = job;
        if let Some(Output::Work(AuthorityWork::Key(work))) = outputs.last() {
            let lab = &self.stage.lab;
            let shared = work.shared_keys(&lab.manifest, (&name, &keys.identity)).unwrap();
            let mut key = lab.functional_key(authority, work);
            key.extend(add_pads(&work.label, &shared).to_bytes());
            let key = self.store(&format!("{name}/key"), key);
            return self.ask(authority, AuthorityEvent::KeyReady { label: work.label, key });
        }
        for answer in list_messages(outputs) {
            match &answer {
                Message::Approval(signed) => self.note_signed(&format!("{name}/approval"), signed),
                Message::Promise(signed) => self.note_signed(&format!("{name}/vote"), signed),
                Message::FuncKey(signed) => self.note_signed(&format!("{name}/release"), signed),
                other => panic!("{name} answers {other:?}"),
            }
            self.deliver(Peer::Authority(name.clone()), answer);
        }
    }

    /// Only a failed check of the sum points to those who contributed to it.
    fn check_suspects(&mut self, label: Label) {
        let opening = self.aggregator.clone();
        for code in [Code::CheckSlot, Code::Unavailable, Code::CheckFailed] {
            self.handle(AggregatorEvent::Opened { label, outcome: Err(Rejection::new(code, "")) });
            let failed = std::mem::replace(&mut self.aggregator, opening.clone());
            let outcome = format!("{:?}", failed.outcome().unwrap());
            assert_eq!(outcome.contains("suspects"), code == Code::CheckSlot, "{outcome}");
        }
    }

    fn open_sum(&mut self) {
        let Some(Output::Work(work)) = self.aggregator.requests().pop() else {
            panic!("the aggregator is {}", self.aggregator.job_phase());
        };
        self.check_suspects(work.label);
        let load = |blob| self.blobs.iter().find(|bytes| bulk(bytes) == blob).unwrap().clone();
        let keys: Vec<_> = work.keys.iter().map(|(_, blob)| load(*blob)).collect();
        let uploads: Vec<_> = work.ciphertexts.iter().map(|(_, blob)| load(*blob)).collect();
        let len = keys[0].len() - TAG_BYTES;
        let words = |all: &[Vec<u8>]| all.iter().map(|one| one[..len].to_vec()).collect();
        let add_tags = |all: &[Vec<u8>]| -> Tag {
            all.iter().map(|one| decode::<Tag>(&one[one.len() - TAG_BYTES..]).unwrap()).sum()
        };
        let tag = add_tags(&uploads) - add_tags(&keys);
        let sum = self.stage.lab.open(0, work.label, words(&uploads), words(&keys)).unwrap();
        let opened =
            OpenedSumRef { sum: self.store("sum", sum.clone()), state: self.stage.model.hash() };
        self.note("tag", &tag.to_bytes());
        self.handle(AggregatorEvent::Opened { label: work.label, outcome: Ok(opened) });
        let record = self.aggregator.results()[0].signed().clone();
        self.note_signed("result", &record);
        let (lab, fields) = (&self.stage.lab, record.peek().unwrap());
        let mut check = SumCheck::new(&lab.manifest, &lab.tag_key(1), &fields, tag);
        check.absorb(&sum);
        check.finish().unwrap();
        self.stage.advance(&record, self.stage.model.clone()).unwrap();
    }
}

fn list_messages<W>(outputs: Vec<Output<Message, W>>) -> Vec<Message> {
    let sent = outputs.into_iter().filter_map(|output| match output {
        Output::Send { message, .. } => Some(message),
        Output::Reject(rejection) => panic!("{rejection}"),
        _ => None,
    });
    sent.collect()
}

/// Three parties are invited, and `bank-1` misses the deadline.
fn record_round() -> String {
    let mut lab = Lab::new(1, &LabSize { parties: 3, quorum: 2, ..size(SumKind::Sum, 1) });
    lab.manifest.workload = Workload::Sum { dim: 3, rounds: 1, max_abs: 1000 };
    (lab.manifest.ring, lab.manifest.suite) = (Ring::Z32, PadSuite::Aes256Ctr);
    let (stage, mut rng) = (HonestSide::of(lab, 1), stream(0, "unused", &[]));
    let manifest = stage.lab.manifest.clone();
    let cx = context(stage.now_ms, &stage.lab.aggregator, &mut rng);
    let aggregator = AggregatorJob::create(&cx, manifest.clone(), stage.model.hash()).unwrap().0;
    let authorities = stage.lab.authorities.iter().map(|keys| (keys.name.as_str(), &keys.identity));
    let parties = stage.lab.parties.iter().map(|keys| (keys.entry.party.as_str(), &keys.identity));
    let roles =
        [("aggregator", &stage.lab.aggregator)].into_iter().chain(authorities).chain(parties);
    let lines =
        roles.map(|(name, keys)| format!("{name}/secret {}\n", hex(keys.to_bytes().expose())));
    let mut round = RecordedRound { lines: lines.collect(), stage, aggregator, blobs: Vec::new() };

    for a in 0..2 {
        let keys = &round.stage.lab.authorities[a];
        let (authority, key) = (keys.name.clone(), EncapsulationKey::sign(&keys.identity));
        round.note_signed(&format!("{authority}/encapsulation-key"), &key);
        for party in 0..3 {
            let sent = round.stage.lab.encapsulate(party, a);
            round.note_signed(&format!("bank-{party}/{authority}/encapsulation"), &sent);
        }
    }
    round.note("salt", &manifest.salt);
    round.note("manifest", &encode(&manifest));
    round.ask_authorities();
    for party in 0..3 {
        for (a, share) in round.stage.lab.tag_shares(party).iter().enumerate() {
            round.note_signed(&format!("bank-{party}/authority-{a}/share"), share);
        }
        let (keys, tag_key) = (&round.stage.lab.parties[party], round.stage.lab.tag_key(party));
        round.stage.parties[party].recall(&announce_key(&tag_key));
        let cx = context(round.stage.now_ms, &keys.identity, &mut rng);
        let join = round.stage.parties[party].join_message(&cx, keys.certificates.clone());
        let Message::Join(join) = join else { panic!("no join: {join:?}") };
        let cx = context(round.stage.now_ms, &round.stage.lab.aggregator, &mut rng);
        let offer = Some(tag_key.id());
        round.aggregator = round.aggregator.clone().join_with_tag_key(&cx, &join, offer).0;
    }
    let open = round.aggregator.open_round().unwrap().signed().clone();
    round.note_signed("open", &open);
    round.note("label", &open.peek().unwrap().fields.label(&manifest).0);
    round.submit(0, &open);
    round.submit(2, &open);
    round.stage.now_ms += manifest.deadlines.collect_ms;
    round.handle(AggregatorEvent::Wake);
    round.ask_authorities();
    round.ask_authorities();
    round.open_sum();
    round.lines
}

/// `QUORATE_BLESS=1` rewrites the file.
#[test]
fn the_machines_produce_the_transcript_of_the_specification() {
    if std::env::var_os("QUORATE_BLESS").is_some() {
        std::fs::write(TRANSCRIPT, record_round()).unwrap();
    }
    assert_eq!(record_round(), std::fs::read_to_string(TRANSCRIPT).unwrap());
}
