//! Scripts attacks on verified totals and on hybrid keys. The adversary is the aggregator.

use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::{Label, Nonce, Ring};
use quorate_crypto::tag::Tag;
use quorate_protocols::checks::Check;
use quorate_protocols::job::RosterEntry;
use quorate_protocols::machine::Output;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::encapsulation::{Encapsulation, EncapsulationKey};
use quorate_protocols::round::messages::ResultRecord;
use quorate_protocols::round::party::RoundPartyEvent;
use quorate_protocols::round::totals::{
    SumCheck, TagKeyShare, TaggedSum, add_pads, announce_key, vouch,
};
use quorate_protocols::stored::Stored as _;
use quorate_protocols::workload::Workload;

use super::lab::{Lab, SumKind, bulk, context, name, stream};
use super::scenario::{ALL, Scenario, collected, refused, size, y};
use super::stage::HonestSide;

/// Each attack, with the check that stops it.
pub const CHECKS: [(Check, Scenario); 6] = [
    (Check::SumTag, false_sums),
    (Check::SumTag, a_sum_that_not_all_members_adopt),
    (Check::SumTag, a_result_without_its_tag),
    (Check::JobKeyCertified, a_share_that_no_authority_signed),
    (Check::Label, a_label_under_another_key),
    (Check::HybridKey, back_to_suite_1),
];

const LABEL: Label = Label([7; 32]);
/// The hashes that two results name as the one before.
const FIRST: Hash = Hash([0; 32]);
const LATER: Hash = Hash([1; 32]);

fn expect<T>(what: &str, outcome: Result<T, Rejection>, code: Option<Code>) -> Result<(), String> {
    let found = outcome.err().map(|rejection| rejection.code);
    if found == code { Ok(()) } else { Err(format!("{what}: {found:?}, {code:?} expected")) }
}

fn make_lab(ring: Ring) -> Lab {
    let mut lab = Lab::new(3, &size(SumKind::Sum, 1));
    lab.manifest.workload = Workload::Sum { dim: 4, rounds: 2, max_abs: 1000 };
    lab.manifest.ring = ring;
    lab
}

/// A sum as the aggregator announces it.
#[derive(Clone)]
struct AnnouncedSum {
    previous: Hash,
    label: Label,
    members: Vec<usize>,
    sum: Vec<u8>,
    tag: Tag,
}

impl AnnouncedSum {
    /// Opens round 0 over these members.
    fn open(lab: &Lab, members: &[usize]) -> Self {
        let width = lab.manifest.ring.word_bytes();
        let (mut sum, mut tag) = (Vec::new(), Tag::default());
        for &party in members {
            let (keys, plain) = (&lab.parties[party], lab.plaintext(party, 0, Hash([0; 32])));
            let (shared, nonce) = (lab.shared_keys(keys), Nonce([9; 16]));
            let terms = TaggedSum { previous: FIRST, label: LABEL, len: plain.len() as u64 };
            let own = (&lab.tag_key(party), &keys.entry.party);
            let mut polynomial = terms.begin_tag(&lab.manifest, own, (&shared, nonce));
            polynomial.absorb(&plain);
            let pads: Vec<_> = shared.into_iter().map(|key| (key, nonce)).collect();
            tag = tag + polynomial.finish() - add_pads(&LABEL, &pads);
            sum.resize(plain.len(), 0);
            sum.chunks_mut(width).zip(plain.chunks(width)).for_each(|(sum, word)| add(sum, word));
        }
        Self { previous: FIRST, label: LABEL, members: members.to_vec(), sum, tag }
    }

    fn record(&self, lab: &Lab) -> ResultRecord {
        ResultRecord {
            manifest: lab.manifest.hash(),
            label: self.label,
            round: u32::from(self.previous != FIRST),
            attempt: 0,
            previous: self.previous,
            freeze: Hash([0; 32]),
            members: self.members.iter().map(|at| lab.parties[*at].entry.party.clone()).collect(),
            sum: bulk(&self.sum),
        }
    }
}

/// Adds little-endian words.
fn add(sum: &mut [u8], word: &[u8]) {
    let mut carry = 0;
    for (sum, byte) in sum.iter_mut().zip(word) {
        [*sum, carry] = (u16::from(*sum) + u16::from(*byte) + u16::from(carry)).to_le_bytes();
    }
}

/// Shows each sum to all parties, members or not, and expects their verdicts.
fn show(lab: &Lab, honest: AnnouncedSum, lies: Vec<(String, AnnouncedSum)>) -> Result<(), String> {
    let keys = ALL.map(|party| lab.tag_key(party));
    let lies = lies.into_iter().map(|(what, lie)| (what, lie, Some(Code::CheckSlot)));
    for (what, shown, code) in lies.chain([("the true sum".to_owned(), honest, None)]) {
        let record = shown.record(lab);
        for key in &keys {
            let mut check = SumCheck::new(&lab.manifest, key, &record, shown.tag);
            check.absorb(&shown.sum);
            expect(&what, check.finish(), code)?;
        }
    }
    Ok(())
}

/// The aggregator changes a word, omits a member, or replays a sum. For the omission, all authorities help it.
fn false_sums() -> Result<(), String> {
    for ring in [Ring::Z32, Ring::Z64] {
        let (lab, width) = (make_lab(ring), ring.word_bytes());
        let (all, less) =
            (AnnouncedSum::open(&lab, &[0, 1, 2, 3]), AnnouncedSum::open(&lab, &[0, 1, 2]));
        let longer = [&all.sum[..], &[0; 8]].concat();
        let lies = [
            (
                "a listed member is omitted",
                AnnouncedSum { members: all.members.clone(), ..less.clone() },
            ),
            ("the sum lacks a member", AnnouncedSum { sum: less.sum, ..all.clone() }),
            ("a member is not listed", AnnouncedSum { members: less.members, ..all.clone() }),
            ("another member is listed", AnnouncedSum { members: vec![0, 1, 2, 4], ..all.clone() }),
            ("a replay under its own label", AnnouncedSum { previous: LATER, ..all.clone() }),
            ("a replay in another attempt", AnnouncedSum { label: Label([8; 32]), ..all.clone() }),
            ("more zeros", AnnouncedSum { sum: longer, ..all.clone() }),
        ];
        let mut lies: Vec<_> = lies.map(|(what, lie)| (what.to_owned(), lie)).into();
        for word in 0..all.sum.len() / width {
            for change in [1u64, 1 << (ring.bits() - 1)] {
                let mut lie = all.clone();
                add(&mut lie.sum[word * width..][..width], &change.to_le_bytes());
                lies.push((format!("word {word} plus {change}"), lie));
            }
        }
        show(&lab, all, lies)?;
    }
    Ok(())
}

/// The aggregator passes an earlier job's sum off as adopted, or changes one that is.
fn a_sum_that_not_all_members_adopt() -> Result<(), String> {
    let lab = make_lab(Ring::Z64);
    let earlier = AnnouncedSum::open(&lab, &[0, 1, 2]);
    let (record, label) = (earlier.record(&lab), Label([8; 32]));
    let tags =
        [0, 1, 2].map(|at| vouch(&lab.tag_key(at), (FIRST, &label), &record, &record.members[at]));
    let adopted = AnnouncedSum { label, tag: tags.into_iter().sum(), ..earlier };
    let sum = AnnouncedSum::open(&lab, &[0, 1, 3]).sum;
    let lies = [
        ("two of three tags", AnnouncedSum { tag: tags[0] + tags[1], ..adopted.clone() }),
        (
            "two of three members",
            AnnouncedSum { tag: tags[0] + tags[1], members: vec![0, 1], ..adopted.clone() },
        ),
        ("another sum", AnnouncedSum { sum, ..adopted.clone() }),
        ("another round", AnnouncedSum { previous: LATER, ..adopted.clone() }),
    ];
    show(&lab, adopted, lies.map(|(what, lie)| (what.to_owned(), lie)).into())
}

/// Shows party 0, which has the job's key, an attempt under the key with this id.
fn enter(stage: &mut HonestSide, key: Hash) -> Result<Label, Rejection> {
    let mut open = stage.opening(0, 0, &ALL);
    open.fields.key = key;
    let label = open.fields.label(&stage.lab.manifest);
    let (mut party, mut rng) = (stage.parties[0].clone(), stream(0, "unused", &[]));
    party.recall(&announce_key(&stage.lab.tag_key(0)));
    let mut cx = context(stage.now_ms, &stage.lab.parties[0].identity, &mut rng);
    let (party, mut outputs) =
        party.handle(&mut cx, RoundPartyEvent::Open(stage.sign(open))).unwrap();
    stage.parties[0] = party;
    match outputs.pop() {
        Some(Output::Reject(rejection)) => Err(rejection),
        _ => Ok(label),
    }
}

/// After a tagged upload, the aggregator withholds the tag, or claims that a later attempt had none.
fn a_result_without_its_tag() -> Result<(), String> {
    let mut stage = HonestSide::of(make_lab(Ring::Z64), 3);
    let key = stage.lab.tag_key(0).id();
    let own = enter(&mut stage, key).map_err(|rejection| rejection.to_string())?;
    for (label, members, code) in [
        (own, [0, 1, 2], Some(Code::CheckSlot)),
        (own, [1, 2, 3], Some(Code::CheckSlot)),
        (LABEL, [0, 1, 2], Some(Code::CheckSlot)),
        (LABEL, [1, 2, 3], None),
    ] {
        let record =
            AnnouncedSum { label, ..AnnouncedSum::open(&stage.lab, &members) }.record(&stage.lab);
        expect("a result without a tag", stage.parties[0].check_untagged(&record), code)?;
    }
    Ok(())
}

/// The aggregator has found an authority's X25519 secret, and encrypts a share of its own choice.
fn a_share_that_no_authority_signed() -> Result<(), String> {
    let lab = make_lab(Ring::Z64);
    let (party, authority) = (&lab.parties[0], &lab.authorities[1]);
    let combine =
        |shares: &[_]| TagKeyShare::combine(&lab.manifest, (&party.identity, &party.entry), shares);
    let (mut shares, mut stolen) = (lab.tag_shares(0), *authority.identity.to_bytes().expose());
    expect("one share of two", combine(&shares[..1]), Some(Code::BadKey))?;
    expect("another party's shares", combine(&lab.tag_shares(1)), Some(Code::BadKey))?;
    stolen[..32].fill(9);
    let thief = (&authority.name, &Identity::from_bytes(&stolen));
    shares[1] = TagKeyShare::issue(&lab.manifest, thief, authority, &party.entry.party).unwrap();
    expect("an unsigned share", combine(&shares), Some(Code::BadKey))?;
    let own = (&authority.name, &authority.identity);
    let asked = TagKeyShare::issue(&lab.manifest, own, authority, &name("aggregator"));
    expect("a share for a stranger", asked, Some(Code::UnknownParty))
}

/// The aggregator opens an attempt under the key of another job.
fn a_label_under_another_key() -> Result<(), String> {
    let mut stage = HonestSide::of(make_lab(Ring::Z64), 3);
    let [own, other] = [Ring::Z64, Ring::Z32].map(|ring| make_lab(ring).tag_key(1).id());
    expect("a second key", enter(&mut stage, other), Some(Code::BadKey))?;
    expect("the job's key", enter(&mut stage, own), None)
}

/// A party that has used suite 2 returns without an encapsulation. Another one claims its X25519 key.
fn back_to_suite_1() -> Result<(), String> {
    let mut stage = HonestSide::of(make_lab(Ring::Z64), 3);
    stage.lab.authorities[0].hybrid.insert(name("bank-0"));
    let (open, members) = collected(&mut stage)?;
    let (freeze, y) = (stage.freeze(&open, &members), y(&open, &members));
    let vote = stage.promise(0, &freeze, &y);
    refused(&stage, vote, Code::UnknownParty, &[])?;

    let (thief, authority) = (&stage.lab.parties[1], &stage.lab.authorities[0].identity);
    let claimed =
        RosterEntry { exchange: stage.lab.parties[0].entry.exchange, ..thief.entry.clone() };
    let key = EncapsulationKey(authority.encapsulation_key());
    let sent = Encapsulation::make((&thief.identity, &claimed), authority.exchange_key(), &key);
    let opened = sent.and_then(|sent| sent.peek()?.open(authority));
    expect("another party's key", opened, Some(Code::BadKey))?;
    stage.lab.encapsulate(0, 0);
    expect("a vote after the encapsulation", stage.promise(0, &freeze, &y), None)
}
