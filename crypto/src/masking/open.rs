//! Answers about a frozen set, and the sum without what is left of the masks.

use core::ops::Range;

use curve25519_dalek::scalar::Scalar;
use zeroize::Zeroizing;

use super::keys::{MaskingGroup, SecretKind, Secrets};
use super::mask::{Masks, own_mask};
use super::{KEY, SUBMIT, UNMASK, only_members_answer};
use crate::fe::keystream::{KeystreamBlock, add};
use crate::fe::{check_len, count};
use crate::sum::{Contributor, Opener, SchemeError, SumContext};
use crate::threshold::elgamal::proof::{lagrange_vartime, matches, scalar};

/// Bytes of an answer: its sender's number, and a share for each party there may be.
pub(super) const fn answer_bytes(parties: u32) -> usize {
    4 + 32 * parties as usize
}

const NO_KEYS: SchemeError = SchemeError::Key("no keys for masks, or no set of their parties");

/// Which share of a party is given: of a member's own mask, or of the masks that others have in common with one that is away.
/// Never both.
fn kind_of(members: &[u32], number: u32) -> SecretKind {
    if members.binary_search(&number).is_ok() { SecretKind::Own } else { SecretKind::Pairwise }
}

/// Whether the answers of these parties recover every secret behind a sum: at least T, and for each party t that hold its shares.
#[must_use]
pub fn is_enough(public: &[u8], answered: &[u32]) -> bool {
    MaskingGroup::read(public).is_some_and(|(group, _)| {
        let holders = |dealer| answered.iter().filter(|from| group.holds(**from, dealer)).count();
        answered.len() >= group.threshold as usize
            && (1..=group.count()).all(|dealer| holders(dealer) >= group.sharing.threshold as usize)
    })
}

/// A party's answer: one share for each party whose shares it holds, and zeros for others.
pub(super) struct UnmaskingAnswer(Zeroizing<Vec<u8>>);

impl UnmaskingAnswer {
    pub(super) fn new(context: &SumContext, share: &[u8]) -> Result<Self, SchemeError> {
        let (group, members) = MaskingGroup::read(&context.public).ok_or(NO_KEYS)?;
        if members.len() < group.threshold as usize {
            return Err(SchemeError::Key("too few members to open a sum"));
        }
        let secrets = Secrets::read(share, &group)?;
        let is_member = members.binary_search(&secrets.number).is_ok();
        if only_members_answer(group.count()) && !is_member {
            return Err(SchemeError::Key("a set is unmasked by its members"));
        }
        let mut out = Zeroizing::new(vec![0; answer_bytes(context.shape.parties)]);
        let (number, shares) = out.split_at_mut(4);
        number.copy_from_slice(&secrets.number.to_le_bytes());
        let places = group.numbered().zip(shares.as_chunks_mut::<32>().0);
        for ((dealer, _), place) in places.filter(|((n, _), _)| group.holds(secrets.number, *n)) {
            let held = secrets.held(&group, dealer).ok_or(SchemeError::BadProof)?;
            let [pairwise, own] = &*held;
            let share = if kind_of(&members, dealer) == SecretKind::Own { own } else { pairwise };
            *place = *share.as_bytes();
        }
        Ok(Self(out))
    }
}

impl Contributor for UnmaskingAnswer {
    fn write(&mut self, _: Range<u64>, plain: &[u8], out: &mut [u8]) -> Result<(), SchemeError> {
        check_len(plain, 0, 1)?;
        check_len(out, self.0.len(), 1)?;
        out.copy_from_slice(&self.0);
        Ok(())
    }
}

/// The aggregator: masked vectors first, then answers.
pub(super) struct Unmasker {
    context: SumContext,
    members: Vec<u32>,
    /// T.
    threshold: u32,
    /// Whether others than members are no part of it.
    is_closed: bool,
    range: Range<u64>,
    sum: Vec<u8>,
    absorbed: u32,
    /// Answers by their senders' numbers.
    answers: Vec<(u32, Vec<u8>)>,
    /// What is left of the masks, once it is known.
    masks: Option<Masks>,
    scratch: KeystreamBlock,
}

impl Unmasker {
    pub(super) fn new(context: &SumContext, count: u32) -> Result<Self, SchemeError> {
        let (group, members) = MaskingGroup::read(&context.public).ok_or(NO_KEYS)?;
        let (threshold, all) = (group.threshold, group.count());
        if members.len() != count as usize || count < threshold || all > context.shape.parties {
            return Err(SchemeError::Shape("not a set of the parties that have masks in common"));
        }
        Ok(Self {
            context: context.clone(),
            members,
            threshold,
            is_closed: only_members_answer(all),
            range: 0..0,
            sum: Vec::new(),
            absorbed: 0,
            answers: Vec::new(),
            masks: None,
            scratch: KeystreamBlock::default(),
        })
    }

    /// Recovers secrets from the answers, and from them the masks that did not cancel.
    fn recover(&self) -> Result<Masks, SchemeError> {
        let (group, _) = MaskingGroup::read(&self.context.public).ok_or(NO_KEYS)?;
        let needed = group.sharing.threshold as usize;
        let (mut from, mut factors) = (Vec::new(), Vec::new());
        let mut masks = Masks::default();
        for (number, posted) in group.numbered() {
            let kind = kind_of(&self.members, number);
            let share = |answer: &[u8]| {
                let shares = answer.as_chunks().0;
                shares.get(number as usize - 1).and_then(scalar)
            };
            let held = self.answers.iter().filter(|(from, _)| group.holds(*from, number));
            let (numbers, shares): (Vec<u32>, Vec<Option<Scalar>>) =
                held.take(needed).map(|(from, answer)| (*from, share(answer))).unzip();
            if numbers.len() < needed {
                return Err(SchemeError::Key("too few answers have a share of one party's secret"));
            }
            // On a complete graph they are the same for all.
            if numbers != from {
                factors = lagrange_vartime(&numbers, 0);
                from = numbers;
            }
            let terms = shares.iter().zip(&factors);
            let secret: Scalar =
                terms.map(|(share, factor)| share.unwrap_or_default() * factor).sum();
            let key = posted.key(kind).ok_or(NO_KEYS)?;
            if !matches(&secret, &key) {
                let is_wrong = |share: &Option<Scalar>, from: u32| {
                    share.is_none_or(|share| !posted.is_share(kind, from, &share))
                };
                let wrong = shares.iter().zip(&from).find(|(share, from)| is_wrong(share, **from));
                return Err(wrong.map_or(NO_KEYS, |(_, from)| SchemeError::Share { from: *from }));
            }
            if kind == SecretKind::Own {
                masks.minus.push(own_mask(&self.context, number, &secret));
                continue;
            }
            // A member added the opposite of what this party would have.
            let is_member = |n: &u32| self.members.binary_search(n).is_ok();
            for (member, posted) in group.neighbours(number).filter(|(n, _)| is_member(n)) {
                let key = posted.key(SecretKind::Pairwise).ok_or(NO_KEYS)?;
                masks.pairwise(&self.context, (number, &secret), (member, &key));
            }
        }
        Ok(masks)
    }
}

impl Opener for Unmasker {
    fn begin(&mut self, range: Range<u64>) {
        // An illegal range is refused by the first `absorb`.
        let words = count(&range, &self.context.shape).unwrap_or(0);
        self.sum.clear();
        self.sum.resize(words.saturating_mul(self.context.shape.ring.word_bytes()), 0);
        self.absorbed = 0;
        self.answers.clear();
        self.range = range;
    }

    fn absorb(&mut self, step: usize, bytes: &[u8]) -> Result<(), SchemeError> {
        let shape = &self.context.shape;
        match step {
            SUBMIT => {
                check_len(bytes, count(&self.range, shape)?, shape.ring.word_bytes())?;
                add(shape.ring, &mut self.sum, bytes);
                self.absorbed = self.absorbed.saturating_add(1);
            }
            KEY => check_len(bytes, 0, 1)?,
            UNMASK => {
                check_len(bytes, answer_bytes(shape.parties), 1)?;
                let (from, shares) = bytes.split_first_chunk().ok_or(SchemeError::BadProof)?;
                let from = u32::from_le_bytes(*from);
                // A second answer of one party is no answer of another.
                let known = self.answers.iter().any(|(known, _)| *known == from);
                let is_outside = self.is_closed && self.members.binary_search(&from).is_err();
                if known || is_outside || !(1..=shape.parties).contains(&from) {
                    return Err(SchemeError::BadProof);
                }
                self.answers.push((from, shares.to_vec()));
            }
            _ => return Err(SchemeError::WrongStep),
        }
        Ok(())
    }

    fn finish(&mut self, out: &mut [u8]) -> Result<(), SchemeError> {
        let shape = self.context.shape;
        check_len(out, count(&self.range, &shape)?, shape.ring.word_bytes())?;
        let number = |n: usize| u32::try_from(n).unwrap_or(u32::MAX);
        let (members, answers) = (number(self.members.len()), number(self.answers.len()));
        let wrong = |step, expected, got| Err(SchemeError::Messages { step, expected, got });
        if self.absorbed != members {
            return wrong(SUBMIT, members, self.absorbed);
        }
        if answers < self.threshold {
            return wrong(UNMASK, self.threshold, answers);
        }
        let mut masks = match self.masks.take() {
            Some(masks) => masks,
            None => self.recover()?,
        };
        out.copy_from_slice(&self.sum);
        let position = self.range.start.saturating_mul(shape.ring.word_bytes() as u64);
        masks.apply(&mut self.scratch, &shape, position, out)?;
        self.masks = Some(masks);
        Ok(())
    }
}
