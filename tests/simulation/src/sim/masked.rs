//! Scripted attacks on sums behind pairwise masks: one for each of the ten checks that a malicious aggregator must not get past.

use std::sync::LazyLock;

use quorate_crypto::masking::SecAggPlus;
use quorate_crypto::secret::Secret;
use quorate_crypto::sum::{Nonce, SumScheme};
use quorate_crypto::threshold::{AUTHORITY, KeyPost};

use super::lab::{LabSize, SumKind, bulk};
use super::scenario::{ALL, LESS, Scenario, collected, late_submission_to, refused, size, y};
use super::stage::{HonestSide, Submission};
use quorate_protocols::checks::Check;
use quorate_protocols::masking::openers;
use quorate_protocols::rejection::{Code, Culprit, Rejection};
use quorate_protocols::round::STEP_SUBMIT;
use quorate_protocols::round::keying::{JobKey, Keying, PostWork};
use quorate_protocols::round::messages::{
    Freeze, KeyPosted, KeyTranscript, RoundOpen, SubmitHeader,
};
use quorate_protocols::wire::{Signed, decode, encode};

/// The checks, in the order of their usual list, each with the switch that takes it out.
pub const CHECKS: [(Check, Scenario); 11] = [
    (Check::KeyPosts, other_keys_for_one),
    (Check::Floor, unmasked_below_the_floor),
    (Check::OneShare, both_shares_of_a_mask),
    (Check::OneOpening, another_set_after_a_restart),
    (Check::Late, late_vector),
    (Check::FreshMasks, masks_used_twice),
    (Check::ModelHash, another_model_for_one),
    (Check::SameValues, a_second_vector),
    (Check::OneShare, two_sums_of_one_round),
    (Check::Label, vectors_of_another_roster),
    (Check::Agreement, few_promises),
];

fn text(rejection: Rejection) -> String {
    rejection.to_string()
}

/// A job whose parties have masks in common for its first attempt.
fn stage(kind: SumKind) -> HonestSide {
    HonestSide::keyed(11, &size(kind, SecAggPlus.info().id))
}

/// A frozen set of everyone and one without the last party.
fn two_sets(
    stage: &HonestSide,
    open: &Signed<RoundOpen>,
    members: &[Submission],
) -> [Signed<Freeze>; 2] {
    [stage.freeze(open, members), stage.freeze(open, &members[..LESS.len()])]
}

/// 1: one party is shown other mask keys than the rest.
///
/// # Errors
/// When it goes on with them.
pub fn other_keys_for_one() -> Result<(), String> {
    let mut stage = HonestSide::new(11, &size(SumKind::Sum, SecAggPlus.info().id));
    // Consents, mask keys and shares are there; the verdicts are not.
    let keying = stage.posts_before(3, 0, &ALL).map_err(text)?;
    let mut other = keying.transcript();
    // The first is the authority's.
    let said = other.posts[1].peek().map_err(text)?;
    // A right post, made once more by a party that sides with the aggregator.
    let first = KeyTranscript { call: other.call.clone(), posts: other.posts[..1].to_vec() };
    let work = PostWork { transcript: first, number: said.post.from, step: said.post.step };
    let liar = &stage.lab.parties[0].identity;
    let (bytes, _) = stage.lab.key_post(liar, &[], &work, [5; 32]).map_err(|e| e.to_string())?;
    let twice = KeyPosted { post: KeyPost { bytes, ..said.post.clone() }, ..said };
    other.posts[1] = Signed::sign(twice, liar).signed().clone();
    let shown = stage.show_key(4, &other);
    refused(&stage, shown, Code::BadKey, &[])
}

/// 2: shares are asked for a set below the floor, which authority and others promised.
///
/// # Errors
/// When they are given.
pub fn unmasked_below_the_floor() -> Result<(), String> {
    // One more than have to unmask it.
    let size = LabSize { quorum: 4, ..size(SumKind::Sum, SecAggPlus.info().id) };
    let mut stage = HonestSide::keyed(11, &size);
    let (open, members) = collected(&mut stage)?;
    let few = stage.freeze(&open, &members[..3]);
    let ask = stage.ask(&few, &stage.stolen_proofs(&few, &[1, 2, 3]));
    let share = stage.share(0, &ask);
    refused(&stage, share, Code::BelowFloor, &[Culprit::Aggregator])
}

/// 3: a party is asked about a member as one that is there, then as one that is away.
///
/// # Errors
/// When it gives shares of both masks.
pub fn both_shares_of_a_mask() -> Result<(), String> {
    let mut stage = stage(SumKind::Sum);
    let (open, members) = collected(&mut stage)?;
    let [whole, less] = two_sets(&stage, &open, &members);
    let asks = [&whole, &less].map(|set| stage.ask(set, &stage.stolen_proofs(set, &[1, 2, 3])));
    let once = stage.share(0, &asks[0]).map_err(text)?;
    let second = stage.share(0, &asks[1]);
    refused(&stage, second, Code::Difference, &[Culprit::Aggregator])?;
    if stage.share(0, &asks[0]).map_err(text)? == once {
        Ok(())
    } else {
        Err("other shares".into())
    }
}

/// 4: a second set of a promised attempt, after everyone was started again.
///
/// # Errors
/// When the authority or a party promises it.
pub fn another_set_after_a_restart() -> Result<(), String> {
    let mut stage = stage(SumKind::Sum);
    let (open, members) = collected(&mut stage)?;
    let [whole, less] = two_sets(&stage, &open, &members);
    stage.promise(0, &whole, &y(&open, &members)).map_err(text)?;
    stage.agree(0, &whole).map_err(text)?;
    stage.authorities[0] = decode(&encode(&stage.authorities[0])).map_err(text)?;
    stage.parties[0] = decode(&encode(&stage.parties[0])).map_err(text)?;
    let promise = stage.promise(0, &less, &y(&open, &members[..LESS.len()]));
    refused(&stage, promise, Code::LabelUsed, &[Culprit::Aggregator])?;
    let agreed = stage.agree(0, &less);
    refused(&stage, agreed, Code::Difference, &[Culprit::Aggregator])
}

/// 5: a masked vector after the set was frozen.
///
/// # Errors
/// When the aggregator takes it.
pub fn late_vector() -> Result<(), String> {
    late_submission_to(HonestSide::new(11, &size(SumKind::Sum, SecAggPlus.info().id)))
}

/// The next attempt of round 0, given up before by the authority.
fn retry(stage: &mut HonestSide, parties: &[usize]) -> Result<Signed<RoundOpen>, String> {
    let mut retry = stage.opening(0, 1, parties);
    retry.tombstones = vec![stage.tombstone(0, 0, 0).map_err(text)?];
    Ok(stage.sign(retry))
}

/// 6: another attempt behind the masks of the first.
///
/// # Errors
/// When a party uses them again.
pub fn masks_used_twice() -> Result<(), String> {
    let mut stage = stage(SumKind::Sum);
    collected(&mut stage)?;
    let again = retry(&mut stage, &ALL)?;
    let submission = stage.submit(0, &again);
    refused(&stage, submission, Code::LabelReuse, &[Culprit::Aggregator])?;
    // With masks of its own the attempt goes on.
    stage.key_again(1, &ALL);
    let again = retry(&mut stage, &ALL)?;
    stage.submit_all(&ALL, &again).map(drop).map_err(text)
}

/// 7: a model made for one party, whose masks would stay in the sum of the others.
///
/// # Errors
/// When the party trains on it.
pub fn another_model_for_one() -> Result<(), String> {
    let mut stage = stage(SumKind::Train);
    let mut open = stage.opening(0, 0, &ALL);
    open.fields.model.0[0] ^= 1;
    let open = stage.sign(open);
    let submission = stage.submit(0, &open);
    refused(&stage, submission, Code::ModelMismatch, &[Culprit::Aggregator])
}

/// 8: a retry in the hope of another draw of the noise.
///
/// # Errors
/// When a party makes its values again.
pub fn a_second_vector() -> Result<(), String> {
    let mut stage = stage(SumKind::Train);
    collected(&mut stage)?;
    let before = stage.trainings;
    stage.key_again(1, &ALL);
    let again = retry(&mut stage, &ALL)?;
    stage.submit_all(&ALL, &again).map_err(text)?;
    if stage.trainings == before { Ok(()) } else { Err("values are made again".into()) }
}

/// 9: a sum over everyone, then another attempt's without one of them.
///
/// # Errors
/// When a party helps with both.
pub fn two_sums_of_one_round() -> Result<(), String> {
    let mut stage = stage(SumKind::Sum);
    let (open, members) = collected(&mut stage)?;
    // Invented by an authority that sides with the aggregator, so that it can still give the attempt up.
    let whole = stage.freeze(&open, &members);
    let ask = stage.ask(&whole, &stage.stolen_proofs(&whole, &[1, 2, 3]));
    stage.share(0, &ask).map_err(text)?;
    stage.key_again(1, &LESS);
    let again = retry(&mut stage, &LESS)?;
    let members = stage.submit_all(&LESS, &again).map_err(text)?;
    let less = stage.freeze(&again, &members);
    let ask = stage.ask(&less, &stage.stolen_proofs(&less, &[1, 2, 3]));
    let share = stage.share(0, &ask);
    refused(&stage, share, Code::Difference, &[Culprit::Aggregator])
}

/// 10: an opening whose roster is not the one behind the label.
///
/// # Errors
/// When a party submits for it.
pub fn vectors_of_another_roster() -> Result<(), String> {
    let mut stage = stage(SumKind::Sum);
    let mut open = stage.opening(0, 0, &ALL);
    open.fields.roster_root.0[0] ^= 1;
    let open = stage.sign(open);
    let submission = stage.submit(0, &open);
    refused(&stage, submission, Code::WrongLabel, &[Culprit::Aggregator])
}

/// Signed sets: shares are asked for with the word of fewer members than open a sum.
///
/// # Errors
/// When they are given.
pub fn few_promises() -> Result<(), String> {
    let mut stage = stage(SumKind::Sum);
    let (open, members) = collected(&mut stage)?;
    let set = stage.freeze(&open, &members);
    for parties in [&[][..], &[1, 2], &[1, 1, 1]] {
        let ask = stage.ask(&set, &stage.stolen_proofs(&set, parties));
        let share = stage.share(0, &ask);
        refused(&stage, share, Code::BadPromises, &[])?;
    }
    let ask = stage.ask(&set, &stage.stolen_proofs(&set, &[1, 2, 3]));
    stage.share(0, &ask).map(drop).map_err(text)
}

/// As few parties as have masks in common with some others only.
const SPARSE: u32 = 129;

fn sparse_stage() -> HonestSide {
    let size = size(SumKind::Sum, SecAggPlus.info().id);
    let threshold = openers(SPARSE, 0);
    let (parties, quorum) = (SPARSE, threshold.threshold);
    HonestSide::new(11, &LabSize { parties, quorum, threshold: Some(threshold), ..size })
}

/// All parties, sorted as rosters are.
fn by_name(stage: &HonestSide) -> Vec<usize> {
    let mut parties: Vec<usize> = (0..stage.lab.parties.len()).collect();
    parties.sort_by_key(|party| &stage.lab.parties[*party].entry.party);
    parties
}

/// Keys of all parties of [`sparse_stage`], as their machines make them, in a fraction of the time.
static SPARSE_KEYS: LazyLock<KeyTranscript> = LazyLock::new(|| {
    let stage = sparse_stage();
    let manifest = &stage.lab.manifest;
    let parties = by_name(&stage);
    let call = stage.call(0, &parties);
    let mut keying = Keying::new(manifest, &call).unwrap();
    let scheme = manifest.key_making().unwrap();
    let mut secrets: Vec<_> = (0..=SPARSE).map(|_| Secret::new(Vec::new())).collect();
    while let Some((step, waits)) = keying.waits_for(scheme) {
        let seen = keying.seen(step);
        let mut last: Option<Vec<u8>> = None;
        for from in waits {
            let at = from as usize;
            let (identity, name) = match from {
                AUTHORITY => (&stage.lab.authorities[0].identity, &stage.lab.authorities[0].name),
                _ => {
                    let keys = &stage.lab.parties[parties[at - 1]];
                    (&keys.identity, &keys.entry.party)
                }
            };
            // Everybody confirms the same.
            let bytes = last.take().filter(|_| step == 3).unwrap_or_else(|| {
                let seed = Secret::new([u8::try_from(from % 251).unwrap(); 32]);
                let made = keying.with_setup(manifest, |setup, posts| {
                    let step = usize::from(step);
                    scheme.post(setup, step, (from, identity), &secrets[at], posts, &seed)
                });
                let (bytes, secret) = made.unwrap();
                secrets[at] = secret;
                bytes
            });
            last = Some(bytes.clone());
            let post = KeyPost { step, from, bytes };
            let posted = KeyPosted { call: call.hash(), from: name.clone(), seen, post };
            keying.push(manifest, Signed::sign(posted, identity).signed()).unwrap();
        }
    }
    keying.transcript()
});

/// Members only: a party is asked to unmask a set that it is not in. All neighbours of a member may be left out of it.
///
/// # Errors
/// When it sets out to do so.
pub fn unmasked_by_a_stranger() -> Result<(), String> {
    let mut stage = sparse_stage();
    stage.show_key(0, &SPARSE_KEYS).map_err(text)?;
    stage.key = Some(JobKey::read(&stage.lab.manifest, &SPARSE_KEYS).map_err(text)?);
    let parties = by_name(&stage);
    let open = stage.sign(stage.opening(0, 0, &parties));
    let submissions: Vec<Submission> =
        parties.iter().map(|party| submission(&stage, *party, &open)).collect();
    // The first party is shown a set without it, then one with it.
    let others = stage.freeze(&open, &submissions[1..]);
    let ask = stage.ask(&others, &stage.stolen_proofs(&others, &parties[1..]));
    let share = stage.accepts(0, &ask);
    refused(&stage, share, Code::NotFrozen, &[Culprit::Aggregator])?;
    let all = stage.freeze(&open, &submissions);
    let ask = stage.ask(&all, &stage.stolen_proofs(&all, &parties[1..]));
    stage.accepts(0, &ask).map_err(text)
}

/// What a party signs of some masked vector.
fn submission(stage: &HonestSide, party: usize, open: &Signed<RoundOpen>) -> Submission {
    let manifest = &stage.lab.manifest;
    let (keys, fields) = (&stage.lab.parties[party], open.peek().unwrap().fields);
    let ciphertext =
        vec![0; usize::try_from(manifest.step_bytes(0, STEP_SUBMIT).unwrap()).unwrap()];
    let header = SubmitHeader {
        scheme: manifest.scheme,
        manifest: fields.manifest,
        label: fields.label(manifest),
        party: keys.entry.party.clone(),
        epoch: keys.entry.epoch,
        nonce: Nonce([1; 16]),
        ciphertext: bulk(&ciphertext),
    };
    Submission { header: Signed::sign(header, &keys.identity).signed().clone(), ciphertext }
}
