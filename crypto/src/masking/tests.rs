use std::sync::LazyLock;

use super::graph::SecretSharing;
use super::*;
use crate::conformance::{context, plain_sum, plaintexts, ranges};
use crate::sum::{PadSuite, Ring, SumContext};
use crate::threshold::conformance::KeyFixture;

const PARTIES: u32 = 5;

fn shape(dim: u64) -> SumShape {
    SumShape { ring: Ring::Z32, dim, parties: 6, authorities: 1, bits: 32 }
}

/// n, c of a new job, and what follows from them: k, t. `scripts/graph.py` reads this table.
const GRAPHS: [(u32, u32, u32, u32); 15] = [
    (129, 0, 64, 15),
    (129, 12, 64, 15),
    (129, 25, 78, 29),
    (129, 43, 88, 47),
    (200, 0, 90, 24),
    (200, 40, 113, 44),
    (200, 66, 133, 69),
    (300, 0, 113, 30),
    (300, 60, 150, 59),
    (500, 50, 151, 44),
    (500, 100, 198, 78),
    (500, 166, 253, 129),
    (1024, 102, 194, 58),
    (1024, 204, 264, 104),
    (1024, 341, 357, 181),
];

/// n, T of jobs that an earlier version created for 0 colluders, and their k, t.
const EARLIER_GRAPHS: [(u32, u32, u32, u32); 3] =
    [(129, 65, 46, 4), (200, 101, 55, 5), (300, 151, 62, 6)];

fn with(context: &SumContext, public: std::sync::Arc<[u8]>) -> SumContext {
    SumContext { public, ..context.clone() }
}

fn write(step: usize, context: &SumContext, share: &KeySecret, plain: &[u8]) -> Vec<u8> {
    let input = StepInput { state: share.expose(), ..StepInput::default() };
    let mut writer = SecAggPlus.contributor(step, context, &input).unwrap();
    let len = SecAggPlus.encoded_len(&context.shape, step).unwrap().total(context.shape.dim);
    let mut out = vec![0; usize::try_from(len.unwrap()).unwrap()];
    if step == SUBMIT {
        for range in ranges(context.shape.dim, 700) {
            let at =
                usize::try_from(range.start).unwrap() * 4..usize::try_from(range.end).unwrap() * 4;
            writer.write(range, &plain[at.clone()], &mut out[at]).unwrap();
        }
    } else {
        writer.write(0..context.shape.dim, &[], &mut out).unwrap();
    }
    out
}

/// One sum in which `members` submit and `answering` unmask it.
struct MaskedSum {
    context: SumContext,
    masked: Vec<Vec<u8>>,
    answers: Vec<Vec<u8>>,
    expected: Vec<u8>,
}

fn sum(keys: &KeyFixture, members: &[u32], answering: &[u32]) -> MaskedSum {
    sum_of(keys, &masked(keys, members), members, answering)
}

fn context_of(keys: &KeyFixture) -> SumContext {
    let parties = u32::try_from(keys.shares.len()).unwrap();
    context(SumShape { parties, ..shape(2000) }, PadSuite::Aes256Ctr, 3)
}

/// What these parties submit.
fn masked(keys: &KeyFixture, members: &[u32]) -> Vec<Vec<u8>> {
    let masking = with(&context_of(keys), keys.public.as_slice().into());
    let plains = plaintexts(&masking.shape, 3);
    let numbers = members.iter().map(|number| *number as usize);
    numbers.map(|n| write(SUBMIT, &masking, &keys.shares[n], &plains[n])).collect()
}

/// The same of what they have submitted.
fn sum_of(keys: &KeyFixture, masked: &[Vec<u8>], members: &[u32], answering: &[u32]) -> MaskedSum {
    let context = context_of(keys);
    let (shape, plains) = (context.shape, plaintexts(&context.shape, 3));
    let unmasking = with(&context, with_members(&keys.public, members));
    let share = |number: u32| &keys.shares[number as usize];
    let answers = answering.iter().map(|n| write(UNMASK, &unmasking, share(*n), &[]));
    let indices: Vec<usize> = members.iter().map(|number| *number as usize).collect();
    MaskedSum {
        masked: masked.to_vec(),
        answers: answers.collect(),
        expected: plain_sum(shape.ring, &indices, &plains),
        context: unmasking,
    }
}

impl MaskedSum {
    fn open(&self, chunk: u64) -> Result<Vec<u8>, SchemeError> {
        let members = u32::try_from(self.masked.len()).unwrap();
        let mut opener = SecAggPlus.opener(&self.context, members)?;
        let mut out = vec![0; self.expected.len()];
        for range in ranges(self.context.shape.dim, chunk) {
            let at =
                usize::try_from(range.start).unwrap() * 4..usize::try_from(range.end).unwrap() * 4;
            opener.begin(range);
            self.masked.iter().try_for_each(|masked| opener.absorb(SUBMIT, &masked[at.clone()]))?;
            opener.absorb(KEY, &[])?;
            self.answers.iter().try_for_each(|answer| opener.absorb(UNMASK, answer))?;
            opener.finish(&mut out[at])?;
        }
        Ok(out)
    }
}

fn keys() -> KeyFixture {
    KeyFixture::run(&SecAggPlus, PARTIES, least_threshold(PARTIES, 1), 1)
}

#[test]
fn sums_are_exact_whoever_is_lost() {
    let keys = keys();
    for (members, answering) in [
        (&[1, 2, 3, 4, 5][..], &[1, 2, 3, 4][..]),
        (&[1, 2, 4, 5], &[1, 2, 4, 5]),
        // Who did not submit may still answer, and who did may be lost since.
        (&[2, 3, 4, 5], &[1, 3, 4, 5]),
    ] {
        let sum = sum(&keys, members, answering);
        for chunk in [2000, 600] {
            assert!(sum.open(chunk).unwrap() == sum.expected, "{members:?}");
        }
    }
}

#[test]
fn fewer_answers_or_others_open_nothing() {
    let keys = keys();
    let right = sum(&keys, &[1, 2, 3, 4], &[1, 2, 3, 4]);
    let fewer =
        MaskedSum { answers: right.answers[..3].to_vec(), ..sum(&keys, &[1, 2, 3, 4], &[]) };
    assert!(matches!(fewer.open(2000), Err(SchemeError::Messages { step: UNMASK, .. })));
    let mut twice = sum(&keys, &[1, 2, 3, 4], &[1, 2, 3]);
    twice.answers.push(twice.answers[0].clone());
    assert_eq!(twice.open(2000), Err(SchemeError::BadProof));
    // An answer about another set, and one with a wrong share: their senders are named.
    let mut mixed = sum(&keys, &[1, 2, 3, 4], &[1, 2, 3]);
    mixed.answers.extend(sum(&keys, &[1, 2, 4, 5], &[4]).answers);
    assert_eq!(mixed.open(2000), Err(SchemeError::Share { from: 4 }));
    let mut wrong = sum(&keys, &[1, 2, 3, 4], &[1, 2, 3, 4]);
    wrong.answers[1][40] ^= 1;
    assert_eq!(wrong.open(2000), Err(SchemeError::Share { from: 2 }));
    // A set below T is not answered for.
    let small = with(&right.context, with_members(&keys.public, &[1, 2, 3]));
    let input = StepInput { state: keys.shares[1].expose(), ..StepInput::default() };
    assert!(SecAggPlus.contributor(UNMASK, &small, &input).is_err());
}

/// Another label, or another key call, changes every mask.
#[test]
fn masks_belong_to_one_label() {
    let keys = keys();
    let plain = vec![0; 8000];
    let masked = |label, keys: &KeyFixture| {
        let context = context(shape(2000), PadSuite::Aes256Ctr, label);
        write(SUBMIT, &with(&context, keys.public.as_slice().into()), &keys.shares[1], &plain)
    };
    let other = KeyFixture::run(&SecAggPlus, PARTIES, 4, 2);
    let all = [masked(1, &keys), masked(2, &keys), masked(1, &other)];
    for (a, b) in [(0, 1), (0, 2), (1, 2)] {
        let equal = all[a].chunks(4).zip(all[b].chunks(4)).filter(|(a, b)| a == b).count();
        assert_eq!(equal, 0);
    }
}

/// A party that deals wrong shares is named before anything is masked, and so is one that complains without cause.
#[test]
fn wrong_shares_and_false_complaints_name_their_senders() {
    let good = keys();
    let setup = good.setup();
    let posts = |until: u16| -> Vec<KeyPost> {
        good.posts.iter().filter(|post| post.step < until).cloned().collect()
    };
    let verdict = |posts: &[KeyPost], from: u32| {
        let me = (from, &good.identities[from as usize]);
        let seed = Secret::new([9; 32]);
        let secret = &good.secrets[from as usize];
        let bytes = SecAggPlus.post(&setup, 3, me, secret, posts, &seed).unwrap().0;
        KeyPost { step: 3, from, bytes }
    };
    let at =
        |posts: &[KeyPost], from: u32| posts.iter().position(|p| (p.step, p.from) == (2, from));
    // Party 2 gives party 1 a share that is not the one it committed to: by another commitment, or by other bytes.
    for byte in [3, 6 * 32 + 10] {
        let mut dealt = posts(3);
        let place = at(&dealt, 2).unwrap();
        dealt[place].bytes[byte] ^= 1;
        let complaint = verdict(&dealt, 1);
        dealt.push(complaint);
        let fault = SecAggPlus.check_posts(&setup, &dealt).unwrap_err();
        assert_eq!(fault.from, 2, "{fault}");
    }
    // The same complaint against good shares is its sender's fault.
    let mut dealt = posts(3);
    let place = at(&dealt, 2).unwrap();
    dealt[place].bytes[3] ^= 1;
    let complaint = verdict(&dealt, 1);
    let mut honest = posts(3);
    honest.push(complaint);
    assert_eq!(SecAggPlus.check_posts(&setup, &honest).unwrap_err().from, 1);
}

/// Keys of another party are refused, as are points without order.
#[test]
fn mask_keys_are_distinct_points() {
    let good = keys();
    let first: Vec<KeyPost> = good.posts.iter().filter(|post| post.step == 1).cloned().collect();
    let faulty = |bytes: &[u8]| {
        let mut posts = first.clone();
        posts[2].bytes[32..64].copy_from_slice(bytes);
        SecAggPlus.check_posts(&good.setup(), &posts).map_err(|fault| fault.from)
    };
    assert_eq!(faulty(&first[2].bytes[32..64]), Ok(()));
    assert_eq!(faulty(&first[0].bytes[32..64]), Err(3));
    assert_eq!(faulty(&first[2].bytes[..32]), Err(3));
    assert_eq!(faulty(&[0; 32]), Err(3));
    assert_eq!(faulty(&[0xff; 32]), Err(3));
}

#[test]
fn few_neighbours_are_enough() {
    for (parties, colluders, drawn, threshold) in GRAPHS {
        let sharing = SecretSharing::of(parties, safe_threshold(parties, colluders));
        assert_eq!(
            sharing,
            SecretSharing { drawn: Some(drawn), threshold },
            "{parties} {colluders}"
        );
    }
    assert_eq!(SecretSharing::of(128, 65), SecretSharing { drawn: None, threshold: 65 });
    // All have to answer, or all but a few collude: nothing but a complete graph does.
    assert_eq!(SecretSharing::of(200, 200), SecretSharing { drawn: Some(199), threshold: 200 });
}

/// Running jobs have parties of both versions, which must come to the same graph.
#[test]
fn jobs_of_earlier_versions_keep_their_graph() {
    for (parties, openers, drawn, threshold) in EARLIER_GRAPHS {
        let sharing = SecretSharing::of(parties, openers);
        assert_eq!(sharing, SecretSharing { drawn: Some(drawn), threshold }, "{parties}");
    }
}

#[test]
fn a_tenth_of_many_parties_may_collude_by_default() {
    for parties in 129..=MAX_PARTIES {
        let tolerated = 2 * safe_threshold(parties, 0) - parties - 1;
        assert!(tolerated >= (parties / 10).min(27), "{parties}");
        assert!(safe_threshold(parties, 60) == least_threshold(parties, 60), "{parties}");
    }
    // On a complete graph nobody's secrets are recovered without T parties.
    assert_eq!(safe_threshold(128, 0), 65);
}

/// Keys on a sparse graph of as few parties as have one.
static SPARSE: LazyLock<KeyFixture> =
    LazyLock::new(|| KeyFixture::run(&SecAggPlus, SPARSE_PARTIES, SPARSE_OPENERS, 1));
const SPARSE_PARTIES: u32 = 129;
const SPARSE_OPENERS: u32 = safe_threshold(SPARSE_PARTIES, 0);

/// What all of them submit.
static SPARSE_MASKED: LazyLock<Vec<Vec<u8>>> =
    LazyLock::new(|| masked(&SPARSE, &Vec::from_iter(1..=SPARSE_PARTIES)));

fn sparse_sum(members: &[u32], answering: &[u32]) -> MaskedSum {
    let masked = members.iter().map(|number| SPARSE_MASKED[*number as usize - 1].clone());
    sum_of(&SPARSE, &Vec::from_iter(masked), members, answering)
}

/// Those to whom party `from` dealt, by its second post.
fn holders(from: u32) -> Vec<u32> {
    let is_its = |post: &&KeyPost| (post.step, post.from) == (2, from);
    let post = &SPARSE.posts.iter().find(is_its).unwrap().bytes;
    let drawn = SecretSharing::of(SPARSE_PARTIES, SPARSE_OPENERS).drawn.unwrap() as usize;
    let numbers = post[..drawn * 4].as_chunks().0.iter();
    numbers.map(|number| u32::from_le_bytes(*number)).collect()
}

#[test]
fn sums_on_a_sparse_graph_are_exact_whoever_is_lost() {
    let openers = SPARSE_OPENERS as usize;
    let all: Vec<u32> = (1..=SPARSE_PARTIES).collect();
    let some: Vec<u32> = all.iter().copied().filter(|number| number % 3 != 1).collect();
    for (members, answering) in [(&all, &all[all.len() - openers..]), (&some, &some[..openers])] {
        assert!(is_enough(&SPARSE.public, answering));
        let sum = sparse_sum(members, answering);
        assert!(sum.open(2000).unwrap() == sum.expected, "{} members", members.len());
    }
    // T members of whom too few have a share of party 1: more have to answer.
    let theirs = holders(1);
    let (theirs, others): (Vec<u32>, Vec<u32>) = all[1..].iter().partition(|n| theirs.contains(n));
    let (first, rest) = theirs.split_at(openers - others.len());
    let mut answering = [&others, first].concat();
    assert!(!is_enough(&SPARSE.public, &answering));
    assert!(matches!(sparse_sum(&all, &answering).open(2000), Err(SchemeError::Key(_))));
    answering.extend(rest);
    assert!(is_enough(&SPARSE.public, &answering));
    let sum = sparse_sum(&all, &answering);
    assert!(sum.open(2000).unwrap() == sum.expected);
}

#[test]
fn only_members_unmask_a_set_on_a_sparse_graph() {
    let members: Vec<u32> = (2..=SPARSE_PARTIES).collect();
    let answering = &members[..SPARSE_OPENERS as usize];
    let right = sparse_sum(&members, answering);
    let input = StepInput { state: SPARSE.shares[1].expose(), ..StepInput::default() };
    assert!(SecAggPlus.contributor(UNMASK, &right.context, &input).is_err());
    let opened = |answer: usize, bytes: Vec<u8>| {
        let mut answers = right.answers.clone();
        answers[answer] = bytes;
        MaskedSum {
            answers,
            context: right.context.clone(),
            masked: right.masked.clone(),
            expected: right.expected.clone(),
        }
        .open(2000)
    };
    // An answer of party 1, as it would be, and a second one of party 2.
    let stranger = [&1u32.to_le_bytes(), &right.answers[0][4..]].concat();
    assert_eq!(opened(5, stranger), Err(SchemeError::BadProof));
    assert_eq!(opened(5, right.answers[0].clone()), Err(SchemeError::BadProof));
    // The first share that party 2 gives is wrong.
    let mut wrong = right.answers[0].clone();
    let first = wrong[4..].chunks(32).position(|share| share != [0; 32]).unwrap();
    wrong[4 + 32 * first] ^= 1;
    assert_eq!(opened(0, wrong), Err(SchemeError::Share { from: 2 }));
    assert!(opened(0, right.answers[0].clone()).unwrap() == right.expected);
}

#[test]
fn lists_of_neighbours_are_sorted_numbers_of_others() {
    let dealt: Vec<KeyPost> = SPARSE.posts.iter().filter(|post| post.step < 3).cloned().collect();
    let at = dealt.iter().position(|post| (post.step, post.from) == (2, 7)).unwrap();
    let faulty = |change: &dyn Fn(&mut Vec<u8>)| {
        let mut posts = dealt.clone();
        change(&mut posts[at].bytes);
        SecAggPlus.check_posts(&SPARSE.setup(), &posts).map_err(|fault| fault.from)
    };
    let last = holders(7).len() * 4 - 4;
    let set = |place: usize, number: u32| {
        faulty(&|bytes| bytes[place..place + 4].copy_from_slice(&number.to_le_bytes()))
    };
    assert_eq!(faulty(&|_| {}), Ok(()));
    assert_eq!(faulty(&|bytes| bytes.truncate(bytes.len() - 84)), Err(7));
    assert_eq!(faulty(&|bytes| bytes.copy_within(..4, 4)), Err(7), "one twice");
    assert_eq!(set(0, 0), Err(7));
    assert_eq!(set(last, SPARSE_PARTIES + 1), Err(7));
    let mine = holders(7).partition_point(|number| *number < 7) * 4;
    assert_eq!(set(mine, 7), Err(7), "itself");
}
