//! Scripts attacks on the proved bound, against the real exchange of one party, the aggregator and two authorities.

use std::collections::BTreeMap;

use quorate_crypto::bound::{Sketcher, VectorSketch};
use quorate_crypto::fe::keystream::KeystreamBlock;
use quorate_crypto::fe::pad::pad_stream;
use quorate_crypto::keys::{Identity, KeyBinding};
use quorate_crypto::merkle::{Hash, leaf_hash};
use quorate_crypto::sum::{KeyedNonce, Label, Nonce, SumContext};
use quorate_protocols::checks::Check;
use quorate_protocols::job::{AuthorityKey, Manifest, RosterEntry};
use quorate_protocols::model::ModelState;
use quorate_protocols::proved_bound::PROTOCOL_ID;
use quorate_protocols::rejection::{Code, Culprit, Rejection};
use quorate_protocols::round::bound::{
    AnsweredProof, BoundAnswer, BoundProof, BoundProver, BoundQuery, BoundRequest, BoundVerifier,
    ExpectedAnswers, draw_coin,
};
use quorate_protocols::wire::submission::{BlobRef, SubmitHeader};
use quorate_protocols::wire::{Body as _, Signed, decode};
use quorate_protocols::workload::{
    Column, ColumnKind, ModelSpec, Robust, RobustSpec, Schema, TrainSpec,
};

use super::scenario::Scenario;
use crate::fixtures::name;

/// Each attack, with the check that stops it.
pub const CHECKS: [(Check, Scenario); 8] = [
    (Check::Bound, seven_times_the_clip),
    (Check::Bound, words_beside_the_weights),
    (Check::Bound, moments_beyond_the_row_limit),
    (Check::BoundSeed, a_coin_of_the_partys_choice),
    (Check::BoundSeed, a_tag_of_the_partys_choice),
    (Check::BoundHeader, a_proof_under_another_label),
    (Check::Signature, a_second_challenge),
    (Check::BoundAnswers, an_authority_frames_a_party),
];

/// The first round of training.
const ROUND: u32 = 1;
/// The job's clip of 3, in fixed point.
const CLIP: i64 = 3 << 24;
/// Position of the first weight in a plaintext.
const WEIGHTS: usize = 6;

/// All roles of a robust training whose 2,101 weights are sketched.
struct BoundStage {
    round: u32,
    manifest: Manifest,
    model: ModelState,
    aggregator: Identity,
    authorities: [Identity; 2],
    party: Identity,
    entry: RosterEntry,
}

/// A signed header and its ciphertext.
type SignedCiphertext = (Signed<SubmitHeader>, Vec<u8>);

fn sketch(mut sketcher: Sketcher, ciphertext: &[u8]) -> VectorSketch {
    sketcher.absorb(ciphertext).expect("the job's length");
    sketcher.finish().expect("the job's length")
}

impl BoundStage {
    fn new() -> Self {
        let [aggregator, party, first, second] =
            [1, 2, 3, 4].map(|byte| Identity::from_bytes(&[byte; 64]));
        let keys =
            vec![AuthorityKey::of(&name("a"), 0, &first), AuthorityKey::of(&name("b"), 0, &second)];
        let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
        let columns = vec![Column { name: "x".into(), kind }];
        let schema = Schema { columns, target: "t".into(), classes: vec!["0".into(), "1".into()] };
        let train = TrainSpec::default_for(schema, ModelSpec::Mlp { hidden: 700, l2: 0.0 });
        let workload = RobustSpec { train, robust: Robust::of_groups(1) }.into();
        let manifest =
            Manifest::plain(name("t"), aggregator.verify_key(), keys, PROTOCOL_ID, workload);
        let (model, entry) =
            (ModelState::of_job(&manifest), RosterEntry::of(&name("p"), 0, &party));
        Self {
            round: ROUND,
            manifest,
            model,
            aggregator,
            authorities: [first, second],
            party,
            entry,
        }
    }

    fn sign_header(&self, label: Label, ciphertext: &[u8]) -> Signed<SubmitHeader> {
        let header = SubmitHeader {
            scheme: self.manifest.scheme,
            manifest: self.manifest.hash(),
            label,
            party: self.entry.party.clone(),
            epoch: 0,
            nonce: Nonce([5; 16]),
            ciphertext: BlobRef { len: ciphertext.len() as u64, root: leaf_hash(ciphertext) },
        };
        Signed::sign(header, &self.party).signed().clone()
    }

    /// Encrypts the shared model, with `change` added to the word at `place`.
    fn encrypt(&self, place: usize, change: i64) -> SignedCiphertext {
        let mut words = self.manifest.bound_centre(self.round, &self.model);
        let dim = self.manifest.payload(self.round).expect("a round").dim();
        words.resize(usize::try_from(dim).expect("a short vector"), 0);
        words[place] = words[place].wrapping_add(change);
        let mut bytes: Vec<u8> = words.into_iter().flat_map(i64::to_le_bytes).collect();
        let context = SumContext {
            label: Label([1; 32]),
            shape: self.manifest.shape(self.round).expect("a round"),
            suite: self.manifest.suite,
            public: Vec::<u8>::new().into(),
        };
        for authority in &self.manifest.authorities {
            let binding = KeyBinding {
                tenant: self.manifest.tenant.as_str(),
                authority: authority.name.as_str(),
                party: self.entry.party.as_str(),
                authority_key: authority.exchange,
                party_key: self.entry.exchange,
                epoch: 0,
            };
            let key = self.party.shared_key(&authority.exchange, &binding).expect("a key");
            let pad = pad_stream(&context, &KeyedNonce { key: &key, nonce: Nonce([5; 16]) });
            KeystreamBlock::default()
                .add_pads(&mut [pad], self.manifest.ring, 0, &mut bytes)
                .expect("a short vector");
        }
        (self.sign_header(context.label, &bytes), bytes)
    }

    fn prove_with(&self, sent: &SignedCiphertext, coin: Hash) -> (BoundProof, ExpectedAnswers) {
        let keys = (&self.party, &self.entry);
        let prover = BoundProver::new(&self.manifest, keys, (self.round, &sent.0), coin);
        let prover = prover.expect("a round with a proof");
        let own = sketch(prover.sketcher(&self.manifest, &self.model), &sent.1);
        prover.prove(&self.party, &own).expect("a proof")
    }

    fn prove(&self, sent: &SignedCiphertext) -> (BoundProof, ExpectedAnswers) {
        self.prove_with(sent, draw_coin(&self.aggregator, &sent.0))
    }

    fn ask(&self, query: &BoundQuery) -> Result<Vec<Signed<BoundAnswer>>, Rejection> {
        let enrolled = BTreeMap::from([(self.entry.party.clone(), self.entry.clone())]);
        let all = self.manifest.authorities.iter().zip(&self.authorities);
        all.map(|(key, own)| query.answer(&self.manifest, (&key.name, own), &enrolled)).collect()
    }

    /// Runs the aggregator's checks of a proof, and asks the authorities.
    fn collect_answers(&self, proof: BoundProof) -> Result<AnsweredProof, Rejection> {
        proof.check(&self.manifest, &self.aggregator, (self.round, &self.entry))?;
        Ok(AnsweredProof { answers: self.ask(&proof.query)?, proof })
    }

    fn upload(&self, sent: &SignedCiphertext, answered: AnsweredProof) -> Result<(), Rejection> {
        let verifier = BoundVerifier::new(&self.manifest, &sent.0, answered)?;
        verifier.decide(&sketch(verifier.sketcher(&self.manifest, &self.model), &sent.1))
    }

    fn submit(&self, place: usize, change: i64) -> Result<(), Rejection> {
        let sent = self.encrypt(place, change);
        let (proof, expected) = self.prove(&sent);
        let answered = self.collect_answers(proof)?;
        expected.check(&self.manifest, &answered.answers)?;
        self.upload(&sent, answered)
    }
}

/// Returns `Err(success)` if an attack was not rejected, and panics if it was rejected for another reason.
fn expect_rejection<T>(
    outcome: Result<T, Rejection>,
    (code, culprit): (Code, Option<Culprit>),
    success: &str,
) -> Result<(), String> {
    let Err(rejection) = outcome else { return Err(success.to_owned()) };
    assert_eq!((rejection.code, rejection.culprits), (code, Vec::from_iter(culprit)));
    Ok(())
}

fn by_party(code: Code) -> (Code, Option<Culprit>) {
    (code, Some(Culprit::Party(name("p"))))
}

fn seven_times_the_clip() -> Result<(), String> {
    let stage = BoundStage::new();
    assert_eq!(stage.submit(WEIGHTS, CLIP), Ok(()));
    let outcome = stage.submit(WEIGHTS, 7 * CLIP);
    expect_rejection(outcome, by_party(Code::OutOfBound), "a long change enters the sum")
}

/// A check slot or a loss could make the sum invalid, and a row count would divide the others' weights.
fn words_beside_the_weights() -> Result<(), String> {
    let stage = BoundStage::new();
    [(0, 1), (4, 1), (5, 65 << 24), (5, -1)].into_iter().try_for_each(|(place, change)| {
        let outcome = stage.submit(place, change);
        expect_rejection(outcome, by_party(Code::OutOfBound), "a false word enters the sum")
    })
}

/// The first round has the check slots, the row count, and the sum of one column and of its squares.
fn moments_beyond_the_row_limit() -> Result<(), String> {
    let stage = BoundStage { round: 0, ..BoundStage::new() };
    let rows = stage.manifest.workload.max_rows().cast_signed();
    let ends = [(0, 0, 1), (4, 0, -1), (4, rows, 1), (5, -(rows << 19), -1), (6, rows << 38, 1)];
    ends.into_iter().try_for_each(|(place, end, step)| {
        assert_eq!(stage.submit(place, end), Ok(()));
        let outcome = stage.submit(place, end + step);
        expect_rejection(outcome, by_party(Code::OutOfBound), "false moments enter the sum")
    })
}

/// With a coin that it knows in advance, a party could search for a header whose sketch lets a long vector pass.
fn a_coin_of_the_partys_choice() -> Result<(), String> {
    let stage = BoundStage::new();
    let (proof, _) = stage.prove_with(&stage.encrypt(WEIGHTS, 1), Hash([0; 32]));
    let outcome = stage.collect_answers(proof);
    expect_rejection(outcome, by_party(Code::WrongLabel), "the party chooses the coin")
}

fn a_tag_of_the_partys_choice() -> Result<(), String> {
    let stage = BoundStage::new();
    let (mut proof, _) = stage.prove(&stage.encrypt(WEIGHTS, 1));
    let mut claim = proof.query.claim.peek().expect("a claim");
    claim.tags[1] = Hash([0; 32]);
    proof.query.claim = Signed::sign(claim, &stage.party).signed().clone();
    let outcome = stage.collect_answers(proof);
    expect_rejection(outcome, by_party(Code::BadCiphertext), "the party chooses the seed")
}

/// Under another label the same ciphertext decrypts to random words.
fn a_proof_under_another_label() -> Result<(), String> {
    let stage = BoundStage::new();
    let sent = stage.encrypt(WEIGHTS, 1);
    let answered = stage.collect_answers(stage.prove(&sent).0).expect("an honest proof");
    let replayed = (stage.sign_header(Label([2; 32]), &sent.1), sent.1);
    let outcome = stage.upload(&replayed, answered);
    expect_rejection(outcome, (Code::WrongLabel, None), "random words enter the sum")
}

fn a_second_challenge() -> Result<(), String> {
    let stage = BoundStage::new();
    let (BoundProof { mut query, .. }, _) = stage.prove(&stage.encrypt(WEIGHTS, 1));
    let mut claim = query.claim.peek().expect("a claim");
    claim.digests.polynomial = Hash([0; 32]);
    query.claim = Signed::from_parts(claim.to_bytes(), *query.claim.signature());
    let success = "the aggregator queries the same wires at a second point";
    expect_rejection(stage.ask(&query), (Code::BadSignature, None), success)
}

fn an_authority_frames_a_party() -> Result<(), String> {
    let stage = BoundStage::new();
    let sent = stage.encrypt(WEIGHTS, 1);
    let (proof, expected) = stage.prove(&sent);
    let mut answered = stage.collect_answers(proof).expect("an honest proof");
    let mut lie = answered.answers[1].peek().expect("an answer");
    lie.share[0] ^= 1;
    answered.answers[1] = Signed::sign(lie, &stage.authorities[1]).signed().clone();
    let noticed = expected.check(&stage.manifest, &answered.answers);
    assert_eq!(stage.upload(&sent, answered).map_err(|why| why.code), Err(Code::OutOfBound));
    let blame = (Code::BadShare, Some(Culprit::Authority(name("b"))));
    expect_rejection(noticed, blame, "an honest party uploads, and is excluded")
}

/// Passes arbitrary bytes to every decoder of the exchange, and what they decode to its receiver.
///
/// # Panics
/// If a receiver panics.
pub fn read_bytes(bytes: &[u8]) {
    let stage = BoundStage::new();
    if let Ok(BoundRequest::Prove(proof)) = decode(bytes) {
        let _ = stage.collect_answers(*proof);
    }
    if let Ok(query) = decode::<BoundQuery>(bytes) {
        let _ = stage.ask(&query);
    }
    if let Ok(answered) = decode::<AnsweredProof>(bytes) {
        let _ = stage.upload(&stage.encrypt(WEIGHTS, 1), answered);
    }
}

#[cfg(test)]
mod tests {
    use quorate_protocols::machine::{Output, Peer};
    use quorate_protocols::round::aggregator::{AggregatorEvent, AggregatorJob};
    use quorate_protocols::round::messages::AlreadySummed;
    use quorate_protocols::wire::encode;
    use quorate_protocols::wire::message::Message;
    use quorate_protocols::workload::DEFAULT_CODE;
    use rand_chacha::ChaCha20Rng;
    use rand_core::{Rng as _, SeedableRng as _};

    use super::super::lab::{Lab, SumKind, context, stream};
    use super::super::scenario::size;
    use super::super::stage::HonestSide;
    use super::*;

    /// Passes a message to the aggregator, and returns the code of its rejection.
    fn deliver(job: &mut AggregatorJob, lab: &Lab, message: Message) -> Option<Code> {
        let event = AggregatorEvent::Message { from: Peer::Aggregator, message: Box::new(message) };
        let mut rng = stream(1, "bound", &[]);
        let mut cx = context(1, &lab.aggregator, &mut rng);
        let (next, outputs) = job.clone().handle(&mut cx, event).unwrap();
        *job = next;
        outputs.into_iter().find_map(|output| match output {
            Output::Reject(rejection) => Some(rejection.code),
            _ => None,
        })
    }

    #[test]
    fn an_earlier_sum_neither_enters_the_job_nor_erases_an_exclusion() {
        let mut lab = Lab::new(5, &size(SumKind::Sum, 1));
        let job = &mut lab.manifest;
        (job.workload, job.code) = (BoundStage::new().manifest.workload, DEFAULT_CODE);
        (job.protocol, job.max_parties, job.quorum) = (PROTOCOL_ID, 5, 3);
        let stage = HonestSide::of(lab, 5);
        let (lab, mut rng) = (&stage.lab, stream(2, "bound", &[]));
        assert!(!stage.parties[0].takes_over());
        let cx = context(1, &lab.aggregator, &mut rng);
        let mut job =
            AggregatorJob::create(&cx, lab.manifest.clone(), stage.model.hash()).unwrap().0;
        let join = |party: usize| {
            let (keys, mut rng) = (&lab.parties[party], stream(3, "bound", &[]));
            let cx = context(1, &keys.identity, &mut rng);
            stage.parties[party].join_message(&cx, keys.certificates.clone())
        };
        let approvals =
            stage.authorities.iter().map(|one| Message::Approval(one.approval().signed().clone()));
        for message in approvals.chain((0..5).map(join)) {
            assert_eq!(deliver(&mut job, lab, message), None);
        }
        let mut earlier = stage.record(job.open_round().unwrap().signed(), &[]).peek().unwrap();
        earlier.members = lab.parties.iter().map(|keys| keys.entry.party.clone()).collect();
        let name_earlier = |party: usize| {
            let (keys, label) = (&lab.parties[party], earlier.label);
            let record = Signed::sign(earlier.clone(), &lab.aggregator).signed().clone();
            let summed = AlreadySummed { label, party: keys.entry.party.clone(), record };
            Message::Summed(Signed::sign(summed, &keys.identity).signed().clone())
        };
        assert_eq!(deliver(&mut job, lab, name_earlier(4)), Some(Code::LabelReuse));
        job = job.exclude(&cx, &lab.parties[4].entry.party).0;
        for message in [name_earlier(4), join(4)] {
            assert_eq!(deliver(&mut job, lab, message), Some(Code::OutOfBound));
        }
        assert_eq!(job.job_phase().name(), "Collecting");
    }

    #[test]
    fn restarted_roles_repeat_their_bytes() {
        let exchange = || {
            let stage = BoundStage::new();
            stage.collect_answers(stage.prove(&stage.encrypt(WEIGHTS, 1)).0).unwrap()
        };
        assert_eq!(exchange(), exchange());
    }

    /// An aggregator that sends a second coin must not see any mask again.
    #[test]
    fn another_coin_gives_other_tags_and_masks() {
        let stage = BoundStage::new();
        let sent = stage.encrypt(WEIGHTS, 1);
        let [one, other] = [1, 2].map(|byte| stage.prove_with(&sent, Hash([byte; 32])).0);
        let tags = |proof: &BoundProof| proof.query.claim.peek().unwrap().tags;
        assert!(tags(&one).iter().all(|tag| !tags(&other).contains(tag)));
        // Equal masks over bits would leave the high bytes of an element unchanged.
        assert!(one.share.chunks(8).zip(other.share.chunks(8)).all(|(a, b)| a != b));
    }

    #[test]
    fn damaged_messages_are_rejected_without_a_panic() {
        let stage = BoundStage::new();
        let (proof, _) = stage.prove(&stage.encrypt(WEIGHTS, 1));
        let answered = encode(&stage.collect_answers(proof.clone()).unwrap());
        let (query, request) =
            (encode(&proof.query), encode(&BoundRequest::Prove(Box::new(proof))));
        let mut rng = ChaCha20Rng::seed_from_u64(1);
        for original in [&query, &request, &answered] {
            for _ in 0..12 {
                let mut damaged = original.clone();
                let at = rng.next_u32() as usize % query.len();
                damaged[at] ^= 1 << (rng.next_u32() % 8);
                read_bytes(&damaged);
                read_bytes(&damaged[..at]);
                if let Ok(BoundRequest::Prove(proof)) = decode(&damaged) {
                    assert!(stage.collect_answers(*proof).is_err(), "byte {at}");
                }
            }
        }
    }
}
