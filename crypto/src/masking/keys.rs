//! The keys of one sum: what parties post before they submit, and what follows from it.
//!
//! | post | bytes |
//! |---|---|
//! | 0 | none: every authority agrees to the parties |
//! | 1 | E_i, M_i, B_i |
//! | 2 | commitments to the polynomials of m_i and b_i without their first, 2 (T - 1) points; for each party the two shares and a tag, 80 |
//! | 2, above 128 parties | numbers of the k parties that it drew, 4 each, ascending; 2 (t - 1) points; the shares of these k |
//! | 3 | 0 and a hash of all posts, or 1, dealer (4), the point e_i E_dealer, proof (64) |

use std::collections::BTreeSet;
use std::sync::Arc;

use chacha20poly1305::aead::AeadInOut as _;
use chacha20poly1305::{ChaCha20Poly1305, KeyInit as _, Tag};
use curve25519_dalek::ristretto::RistrettoPoint;
use curve25519_dalek::scalar::Scalar;
use curve25519_dalek::traits::VartimeMultiscalarMul as _;
use hkdf::Hkdf;
use sha2::Sha256;
use zeroize::{Zeroize, Zeroizing};

use super::MAX_PARTIES;
use super::graph::SecretSharing;
use crate::keys::Identity;
use crate::merkle::hash_parts;
use crate::secret::Secret;
use crate::sum::{ContributorRole, SchemeError, Step};
use crate::threshold::elgamal::proof::{
    PROOF_BYTES, ScalarStream, Transcript, equal_holds, evaluate_vartime, matches, point,
    proper_point, prove_equal, scalar, weights,
};
use crate::threshold::{AUTHORITY, KeyFault, KeyPost, KeySecret, KeySetup, checked_number};

/// The steps. Authorities only say that the parties are those that they enrolled: to made-up ones a party would give away its
/// shares.
pub static KEY_STEPS: &[Step] = &[
    Step { name: "consent", by: ContributorRole::Authority },
    Step { name: "mask keys", by: ContributorRole::Decryptor },
    Step { name: "shares", by: ContributorRole::Decryptor },
    Step { name: "confirmation or complaint", by: ContributorRole::Decryptor },
];

const CONSENT: u16 = 0;
const ADVERTISE: u16 = 1;
const SHARE: u16 = 2;
const VERDICT: u16 = 3;

const CONFIRMED: u8 = 0;
const COMPLAINT: u8 = 1;

/// A share of m and one of b, and the tag over them.
const SEALED_BYTES: usize = 80;

const fn fault(from: u32, why: &'static str) -> KeyFault {
    KeyFault { from, why }
}

fn refused(fault: KeyFault) -> SchemeError {
    SchemeError::Key(fault.why)
}

/// Which of a party's two secrets a polynomial hides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SecretKind {
    /// m, behind the masks in common with others.
    Pairwise,
    /// b, behind its own mask.
    Own,
}

/// A party's second post.
#[derive(Clone, Copy, Default)]
struct Dealt<'a> {
    /// Who got shares, where it is not everyone: numbers, ascending.
    holders: &'a [[u8; 4]],
    commitments: [&'a [[u8; 32]]; 2],
    /// In the order of the holders' numbers.
    shares: &'a [[u8; SEALED_BYTES]],
}

impl<'a> Dealt<'a> {
    const fn len(sharing: &SecretSharing, count: u32) -> usize {
        let sealed = match sharing.drawn {
            Some(drawn) => drawn as usize * (4 + SEALED_BYTES),
            None => count as usize * SEALED_BYTES,
        };
        (sharing.threshold as usize).saturating_sub(1) * 64 + sealed
    }

    /// What party `from` of `count` posted.
    fn read(bytes: &'a [u8], sharing: &SecretSharing, from: u32, count: u32) -> Option<Self> {
        if bytes.len() != Self::len(sharing, count) {
            return None;
        }
        let (holders, rest) = bytes.split_at_checked(sharing.drawn.unwrap_or(0) as usize * 4)?;
        let holders = holders.as_chunks().0;
        let number = |holder: &[u8; 4]| u32::from_le_bytes(*holder);
        let is_other = |holder| (1..=count).contains(&number(holder)) && number(holder) != from;
        if !holders.is_sorted_by(|a, b| number(a) < number(b)) || !holders.iter().all(is_other) {
            return None;
        }
        let each = (sharing.threshold as usize).checked_sub(1)?;
        let (points, shares) = rest.split_at_checked(each * 64)?;
        let (pairwise, own) = points.as_chunks().0.split_at_checked(each)?;
        Some(Self { holders, commitments: [pairwise, own], shares: shares.as_chunks().0 })
    }

    /// All of it, as it was posted.
    fn parts(&self) -> [&'a [u8]; 4] {
        let [pairwise, own] = self.commitments.map(<[_]>::as_flattened);
        [self.holders.as_flattened(), pairwise, own, self.shares.as_flattened()]
    }

    /// The sealed shares of `holder`, if it got any.
    fn sealed_for(&self, holder: u32) -> Option<&'a [u8; SEALED_BYTES]> {
        let place = if self.holders.is_empty() {
            holder.checked_sub(1)? as usize
        } else {
            self.holders.binary_search_by_key(&holder, |n| u32::from_le_bytes(*n)).ok()?
        };
        self.shares.get(place)
    }
}

/// What a party posted.
#[derive(Clone, Copy)]
pub(super) struct PostedKeys<'a> {
    keys: &'a [[u8; 32]; 3],
    /// Empty before the second step.
    dealt: Dealt<'a>,
}

impl PostedKeys<'_> {
    /// M or B.
    pub(super) fn key(&self, kind: SecretKind) -> Option<RistrettoPoint> {
        let [_, pairwise, own] = self.keys;
        point(if kind == SecretKind::Pairwise { pairwise } else { own })
    }

    /// All commitments to a polynomial, that to its secret first.
    fn polynomial(&self, kind: SecretKind) -> Option<Vec<RistrettoPoint>> {
        let [pairwise, own] = self.dealt.commitments;
        let rest = if kind == SecretKind::Pairwise { pairwise } else { own };
        core::iter::once(self.key(kind)).chain(rest.iter().map(point)).collect()
    }

    /// Whether this is the share that was committed to for `holder`.
    pub(super) fn is_share(&self, kind: SecretKind, holder: u32, share: &Scalar) -> bool {
        let polynomial = self.polynomial(kind);
        polynomial.is_some_and(|points| matches(share, &evaluate_vartime(&points, holder)))
    }
}

/// What all parties of one sum posted, by number from 1.
pub(super) struct MaskingGroup<'a> {
    context: [u8; 32],
    /// T.
    pub(super) threshold: u32,
    /// How each party shares out its secrets.
    pub(super) sharing: SecretSharing,
    posted: Vec<PostedKeys<'a>>,
}

impl<'a> MaskingGroup<'a> {
    fn new(setup: &KeySetup<'_>, posts: &'a [KeyPost]) -> Result<Self, KeyFault> {
        let count = u32::try_from(setup.holders.len()).unwrap_or(u32::MAX);
        if !(2..=MAX_PARTIES).contains(&count) || !(2..=count).contains(&setup.threshold) {
            return Err(fault(AUTHORITY, "no such number of parties or threshold"));
        }
        let (context, threshold) = (setup.context, setup.threshold);
        let sharing = SecretSharing::of(count, threshold);
        let mut group = Self { context, threshold, sharing, posted: Vec::new() };
        let mut numbers = [0u32; KEY_STEPS.len()];
        let mut known = BTreeSet::new();
        for post in posts {
            let from = post.from;
            if post.step == CONSENT {
                if post.bytes.is_empty() {
                    continue;
                }
                return Err(fault(from, "an authority's consent has no bytes"));
            }
            let next =
                numbers.get_mut(usize::from(post.step)).ok_or(fault(from, "no such step"))?;
            // Sorted, so that a second post of one party is one too many.
            if from <= *next || from > count {
                return Err(fault(from, "a post that is not its to make, or a second one"));
            }
            *next = from;
            if post.step > ADVERTISE && group.posted.len() != setup.holders.len() {
                return Err(fault(from, "a post before its step was open"));
            }
            match post.step {
                ADVERTISE => {
                    let keys = post.bytes.as_chunks().0.as_array::<3>();
                    let keys = keys.filter(|_| post.bytes.len() == 96);
                    let keys = keys.ok_or(fault(from, "malformed mask keys"))?;
                    if !keys.iter().all(|key| known.insert(*key) && proper_point(key).is_some()) {
                        return Err(fault(from, "mask keys that are invalid points or duplicates"));
                    }
                    group.posted.push(PostedKeys { keys, dealt: Dealt::default() });
                }
                SHARE => {
                    let place = group.posted.get_mut(from.saturating_sub(1) as usize);
                    let dealt = Dealt::read(&post.bytes, &sharing, from, count);
                    let (Some(posted), Some(dealt)) = (place, dealt) else {
                        return Err(fault(from, "malformed shares"));
                    };
                    posted.dealt = dealt;
                }
                _ => {}
            }
        }
        Ok(group)
    }

    /// What a public key tells.
    pub(super) fn read(public: &'a [u8]) -> Option<(Self, Vec<u32>)> {
        let (context, rest) = public.split_first_chunk()?;
        let (threshold, rest) = rest.split_first_chunk()?;
        let (count, rest) = rest.split_first_chunk()?;
        let (threshold, count) = (u32::from_le_bytes(*threshold), u32::from_le_bytes(*count));
        if !(2..=MAX_PARTIES).contains(&count) || !(2..=count).contains(&threshold) {
            return None;
        }
        let sharing = SecretSharing::of(count, threshold);
        let length = 96 + Dealt::len(&sharing, count);
        let (posts, members) = rest.split_at_checked(length * count as usize)?;
        let posted = (1..).zip(posts.chunks_exact(length)).map(|(from, post)| {
            let (keys, dealt) = post.split_at_checked(96)?;
            let keys = keys.as_chunks().0.as_array()?;
            Some(PostedKeys { keys, dealt: Dealt::read(dealt, &sharing, from, count)? })
        });
        let posted = posted.collect::<Option<_>>()?;
        let group = Self { context: *context, threshold, sharing, posted };
        let (members, rest) = members.as_chunks();
        let members: Vec<u32> = members.iter().map(|number| u32::from_le_bytes(*number)).collect();
        let sorted = members.is_sorted_by(|a, b| a < b) && rest.is_empty();
        let known = members.iter().all(|number| (1..=count).contains(number));
        (sorted && known).then_some((group, members))
    }

    pub(super) fn count(&self) -> u32 {
        u32::try_from(self.posted.len()).unwrap_or(u32::MAX)
    }

    pub(super) fn of(&self, number: u32) -> Option<&PostedKeys<'a>> {
        self.posted.get(number.checked_sub(1)? as usize)
    }

    /// All parties with their numbers.
    pub(super) fn numbered(&self) -> impl Iterator<Item = (u32, &PostedKeys<'a>)> {
        (1..).zip(&self.posted)
    }

    /// Whether `holder` has a share of `dealer`'s secrets.
    pub(super) fn holds(&self, holder: u32, dealer: u32) -> bool {
        let dealt = self.of(dealer).and_then(|posted| posted.dealt.sealed_for(holder));
        holder == dealer || dealt.is_some()
    }

    /// The parties that have a mask in common with party `number`: those that it dealt to, and those that dealt to it.
    pub(super) fn neighbours(&self, number: u32) -> impl Iterator<Item = (u32, &PostedKeys<'a>)> {
        self.numbered().filter(move |(other, _)| {
            *other != number && (self.holds(*other, number) || self.holds(number, *other))
        })
    }

    /// The cipher that hides the shares from `dealer` to `holder`, whose keys have the Diffie-Hellman point `common`.
    fn cipher(&self, dealer: u32, holder: u32, common: &RistrettoPoint) -> ChaCha20Poly1305 {
        let common = Zeroizing::new(common.compress().to_bytes());
        let key_of = |number| self.of(number).map_or([0; 32], |posted| posted.keys[0]);
        let mut key = Secret::new([0u8; 32]);
        Hkdf::<Sha256>::new(None, common.as_ref())
            .expand_multi_info(
                &[
                    b"quorate/masking/share/1",
                    &self.context,
                    &dealer.to_le_bytes(),
                    &holder.to_le_bytes(),
                    &key_of(dealer),
                    &key_of(holder),
                ],
                key.expose_mut(),
            )
            .unwrap_or_else(|_| unreachable!("32 bytes is a legal HKDF length"));
        ChaCha20Poly1305::new(key.expose().into())
    }

    /// The shares that `dealer` gave to `holder`: of m and of b.
    fn opened(
        &self,
        dealer: u32,
        holder: u32,
        common: &RistrettoPoint,
    ) -> Option<Zeroizing<[Scalar; 2]>> {
        let sealed = self.of(dealer)?.dealt.sealed_for(holder)?;
        let (shares, tag) = sealed.split_first_chunk::<64>()?;
        let mut shares = Zeroizing::new(*shares);
        let tag = Tag::try_from(tag).ok()?;
        // The key serves this one message.
        self.cipher(dealer, holder, common)
            .decrypt_inout_detached(&[0; 12].into(), &[], shares.as_mut_slice().into(), &tag)
            .ok()?;
        let [pairwise, own] = shares.as_chunks().0.as_array::<2>()?;
        Some(Zeroizing::new([scalar(pairwise)?, scalar(own)?]))
    }

    /// Whether shares that `holder` got are those that were committed to, all at once: by weights hashed from `all`, a digest of
    /// everything.
    fn are_right(
        &self,
        (holder, all): (u32, &[u8; 32]),
        shares: &[(u32, Zeroizing<[Scalar; 2]>)],
    ) -> bool {
        let seed = hash_parts("quorate/masking/weights/1", &[&self.context, all]);
        let (mut scalars, mut points) = (Vec::new(), Vec::new());
        let mut sum = Zeroizing::new(Scalar::ZERO);
        let mut weights = weights(&seed.0);
        for (dealer, shares) in shares {
            for (kind, share) in
                [SecretKind::Pairwise, SecretKind::Own].into_iter().zip(shares.iter())
            {
                let polynomial = self.of(*dealer).and_then(|posted| posted.polynomial(kind));
                let (Some(polynomial), Some(weight)) = (polynomial, weights.next()) else {
                    return false;
                };
                *sum += weight * share;
                let mut power = weight;
                for commitment in polynomial {
                    scalars.push(power);
                    points.push(commitment);
                    power *= Scalar::from(holder);
                }
            }
        }
        matches(&sum, &RistrettoPoint::vartime_multiscalar_mul(scalars, points))
    }

    /// A digest of all that was posted in the first two steps, as `holder` saw it.
    fn all(&self, holder: u32) -> [u8; 32] {
        let mut said = Transcript::new("masking posts").with(&holder.to_le_bytes());
        for posted in &self.posted {
            said.add(posted.keys.as_flattened());
            posted.dealt.parts().iter().for_each(|part| said.add(part));
        }
        said.digest()
    }

    fn statement(&self, from: u32, dealer: u32) -> Transcript {
        let said = Transcript::new("masking complaint").with(&self.context);
        said.with(&from.to_le_bytes()).with(&dealer.to_le_bytes())
    }

    /// Who is at fault in a complaint: the dealer, or the one who complains.
    fn judge(&self, from: u32, complaint: &[u8]) -> KeyFault {
        let parse = || {
            let (dealer, rest) = complaint.split_first_chunk()?;
            let (common, proof) = rest.split_first_chunk()?;
            let proof: &[u8; PROOF_BYTES] = proof.try_into().ok()?;
            Some((u32::from_le_bytes(*dealer), point(common)?, proof))
        };
        let Some((dealer, common, proof)) = parse() else {
            return fault(from, "a malformed complaint");
        };
        let key_of = |number| self.of(number).and_then(|posted| point(&posted.keys[0]));
        let theirs = key_of(dealer).filter(|_| self.holds(from, dealer));
        let (Some(mine), Some(theirs)) = (key_of(from), theirs) else {
            return fault(from, "a complaint against nobody");
        };
        if !equal_holds(self.statement(from, dealer), &mine, &theirs, &common, proof) {
            return fault(from, "a complaint without proof");
        }
        let opened = self.opened(dealer, from, &common);
        let all = self.all(from);
        if opened.is_some_and(|shares| self.are_right((from, &all), &[(dealer, shares)])) {
            fault(from, "a complaint against good shares")
        } else {
            fault(dealer, "shares that do not match their commitments")
        }
    }
}

/// A party's secrets, all from one seed.
pub(super) struct Secrets {
    pub(super) number: u32,
    receive: Scalar,
    /// Polynomials with m and b at 0.
    polynomials: [Vec<Scalar>; 2],
}

impl Drop for Secrets {
    fn drop(&mut self) {
        self.receive.zeroize();
        self.polynomials.iter_mut().for_each(Zeroize::zeroize);
    }
}

impl Secrets {
    fn new(seed: &[u8; 32], context: &[u8; 32], number: u32, threshold: u32) -> Self {
        let seed = Secret::new(*seed);
        let mut draw = ScalarStream::new(&seed, "masking", &[context, &number.to_le_bytes()]);
        let receive = draw.scalar();
        let mut polynomial = || {
            // Sized once, so that no copy stays behind in a grown buffer.
            let mut all = Vec::with_capacity(threshold as usize);
            all.extend((0..threshold).map(|_| draw.scalar()));
            all
        };
        Self { number, receive, polynomials: [polynomial(), polynomial()] }
    }

    /// Those behind a share of `group`'s key, as [`share`] returned it.
    pub(super) fn read(share: &[u8], group: &MaskingGroup<'_>) -> Result<Self, SchemeError> {
        let wrong = SchemeError::Key("not this party's share of the masks");
        let (number, seed) = share.split_first_chunk().ok_or(wrong.clone())?;
        let seed: &[u8; 32] = seed.try_into().map_err(|_| wrong.clone())?;
        let number = u32::from_le_bytes(*number);
        let secrets = Self::new(seed, &group.context, number, group.sharing.threshold);
        let posted = group.of(number).map(|posted| posted.keys);
        if posted == Some(&secrets.keys()) { Ok(secrets) } else { Err(wrong) }
    }

    /// m or b.
    pub(super) fn secret(&self, kind: SecretKind) -> Zeroizing<Scalar> {
        self.at(kind, 0)
    }

    fn at(&self, kind: SecretKind, number: u32) -> Zeroizing<Scalar> {
        let [pairwise, own] = &self.polynomials;
        let polynomial = if kind == SecretKind::Pairwise { pairwise } else { own };
        let mut value = Zeroizing::new(Scalar::ZERO);
        for coefficient in polynomial.iter().rev() {
            *value = *value * Scalar::from(number) + coefficient;
        }
        value
    }

    fn keys(&self) -> [[u8; 32]; 3] {
        let [pairwise, own] = [SecretKind::Pairwise, SecretKind::Own].map(|kind| self.secret(kind));
        [&self.receive, &pairwise, &own]
            .map(|secret| RistrettoPoint::mul_base(secret).compress().to_bytes())
    }

    /// e_i E_j.
    fn common(&self, group: &MaskingGroup<'_>, other: u32) -> Option<Zeroizing<RistrettoPoint>> {
        let theirs = point(&group.of(other)?.keys[0])?;
        Some(Zeroizing::new(self.receive * theirs))
    }

    /// The shares that this party holds of `dealer`'s secrets.
    pub(super) fn held(
        &self,
        group: &MaskingGroup<'_>,
        dealer: u32,
    ) -> Option<Zeroizing<[Scalar; 2]>> {
        if dealer == self.number {
            let [pairwise, own] =
                [SecretKind::Pairwise, SecretKind::Own].map(|kind| self.at(kind, dealer));
            return Some(Zeroizing::new([*pairwise, *own]));
        }
        group.opened(dealer, self.number, &*self.common(group, dealer)?)
    }

    fn post_shares(
        &self,
        group: &MaskingGroup<'_>,
        draw: &mut ScalarStream,
    ) -> Result<Vec<u8>, SchemeError> {
        let drawn = group.sharing.draw(group.count(), self.number, draw);
        let mut out: Vec<u8> = drawn.iter().flat_map(|holder| holder.to_le_bytes()).collect();
        let rest = self.polynomials.iter().flat_map(|polynomial| polynomial.iter().skip(1));
        out.extend(rest.flat_map(|secret| RistrettoPoint::mul_base(secret).compress().to_bytes()));
        let everyone = || (1..=group.count()).collect();
        for holder in if drawn.is_empty() { everyone() } else { drawn } {
            if holder == self.number {
                out.extend([0; SEALED_BYTES]);
                continue;
            }
            let common = self
                .common(group, holder)
                .ok_or(SchemeError::Key("a key that is not a valid point"))?;
            let mut shares = Zeroizing::new([0u8; 64]);
            let values = [SecretKind::Pairwise, SecretKind::Own].map(|kind| self.at(kind, holder));
            let places = shares.as_chunks_mut::<32>().0.iter_mut();
            places.zip(&values).for_each(|(to, value)| *to = *value.as_bytes());
            let cipher = group.cipher(self.number, holder, &common);
            let tag = cipher
                .encrypt_inout_detached(&[0; 12].into(), &[], shares.as_mut_slice().into())
                .map_err(|_| SchemeError::Key("shares are too long"))?;
            out.extend_from_slice(shares.as_ref());
            out.extend_from_slice(&tag);
        }
        Ok(out)
    }

    fn post_verdict(
        &self,
        group: &MaskingGroup<'_>,
        seen: &[u8; 32],
        draw: &mut ScalarStream,
    ) -> Vec<u8> {
        let has_dealt = |dealer: &u32| *dealer != self.number && group.holds(self.number, *dealer);
        let others = || (1..=group.count()).filter(has_dealt);
        let digest = group.all(self.number);
        let me = (self.number, &digest);
        let held = |dealer| self.held(group, dealer).map(|shares| (dealer, shares));
        let all: Option<Vec<_>> = others().map(held).collect();
        if all.is_some_and(|all| group.are_right(me, &all)) {
            return [&[CONFIRMED], seen.as_slice()].concat();
        }
        let is_wrong =
            |dealer: &u32| held(*dealer).is_none_or(|shares| !group.are_right(me, &[shares]));
        let dealer = others().find(is_wrong).unwrap_or(self.number);
        let theirs = group.of(dealer).and_then(|posted| point(&posted.keys[0])).unwrap_or_default();
        let statement = group.statement(self.number, dealer);
        let (common, proof) = prove_equal(statement, &self.receive, &theirs, draw);
        let common = common.compress().to_bytes();
        [&[COMPLAINT], dealer.to_le_bytes().as_slice(), &common, &proof].concat()
    }
}

/// Hash of everything posted before `step`.
fn seen(setup: &KeySetup<'_>, posts: &[KeyPost], step: u16) -> [u8; 32] {
    let mut said = Transcript::new("masking seen").with(&setup.context);
    for post in posts.iter().filter(|post| post.step < step) {
        said.add(&post.step.to_le_bytes());
        said.add(&post.from.to_le_bytes());
        said.add(&post.bytes);
    }
    said.digest()
}

/// See [`KeyMaking::check_posts`](crate::threshold::KeyMaking).
pub(super) fn check(setup: &KeySetup<'_>, posts: &[KeyPost]) -> Result<(), KeyFault> {
    let group = MaskingGroup::new(setup, posts)?;
    let verdicts = seen(setup, posts, VERDICT);
    for post in posts.iter().filter(|post| post.step == VERDICT) {
        match post.bytes.split_first() {
            Some((&CONFIRMED, said)) if said == verdicts => {}
            Some((&COMPLAINT, complaint)) => return Err(group.judge(post.from, complaint)),
            _ => {
                return Err(fault(
                    post.from,
                    "neither a complaint nor a confirmation of all posts",
                ));
            }
        }
    }
    Ok(())
}

/// See [`KeyMaking::post`](crate::threshold::KeyMaking).
pub(super) fn post(
    setup: &KeySetup<'_>,
    step: usize,
    me: (u32, &Identity),
    secret: &KeySecret,
    posts: &[KeyPost],
    seed: &Secret<[u8; 32]>,
) -> Result<(Vec<u8>, KeySecret), SchemeError> {
    let step = u16::try_from(step).map_err(|_| SchemeError::WrongStep)?;
    if step == CONSENT {
        return Ok((Vec::new(), Secret::new(Vec::new())));
    }
    let number = checked_number(setup, me)?;
    let group = MaskingGroup::new(setup, posts).map_err(refused)?;
    let complete = |step: u16| posts.iter().filter(|post| post.step == step).count();
    if (ADVERTISE..step).any(|before| complete(before) != setup.holders.len()) {
        return Err(SchemeError::Key("the previous steps are not complete"));
    }
    if number == AUTHORITY || step > VERDICT {
        return Err(SchemeError::WrongStep);
    }
    if step == ADVERTISE {
        let threshold = group.sharing.threshold;
        let secrets = Secrets::new(seed.expose(), &setup.context, number, threshold);
        return Ok((secrets.keys().concat(), Secret::new(seed.expose().to_vec())));
    }
    let secrets = Secrets::read(share_of(number, secret).expose(), &group)?;
    let bytes = match step {
        SHARE => {
            let mut draw = ScalarStream::new(seed, "masking neighbours", &[&setup.context]);
            secrets.post_shares(&group, &mut draw)?
        }
        _ => {
            let mut draw =
                ScalarStream::new(seed, "masking verdict", &[&setup.context, secret.expose()]);
            secrets.post_verdict(&group, &seen(setup, posts, VERDICT), &mut draw)
        }
    };
    Ok((bytes, Secret::new(secret.expose().clone())))
}

/// Number and seed.
fn share_of(number: u32, secret: &KeySecret) -> KeySecret {
    let mut out = Secret::new(vec![0; secret.expose().len().saturating_add(4)]);
    let bytes = number.to_le_bytes().into_iter().chain(secret.expose().iter().copied());
    out.expose_mut().iter_mut().zip(bytes).for_each(|(to, byte)| *to = byte);
    out
}

/// See [`KeyMaking::public`](crate::threshold::KeyMaking): context, T, number of parties, and their first two posts.
pub(super) fn public(setup: &KeySetup<'_>, posts: &[KeyPost]) -> Result<Vec<u8>, KeyFault> {
    check(setup, posts)?;
    let group = MaskingGroup::new(setup, posts)?;
    let made = posts.iter().filter(|post| post.step > CONSENT).count();
    if made != VERDICT as usize * setup.holders.len() {
        return Err(fault(AUTHORITY, "a post is missing"));
    }
    let mut out = setup.context.to_vec();
    out.extend(setup.threshold.to_le_bytes());
    out.extend(group.count().to_le_bytes());
    for posted in &group.posted {
        out.extend_from_slice(posted.keys.as_flattened());
        posted.dealt.parts().iter().for_each(|part| out.extend_from_slice(part));
    }
    Ok(out)
}

/// See [`KeyMaking::share`](crate::threshold::KeyMaking): its number and seed; the authority has
/// none.
pub(super) fn share(
    setup: &KeySetup<'_>,
    me: (u32, &Identity),
    secret: &KeySecret,
    posts: &[KeyPost],
) -> Result<KeySecret, SchemeError> {
    let number = checked_number(setup, me)?;
    if number == AUTHORITY {
        return Ok(Secret::new(Vec::new()));
    }
    let share = share_of(number, secret);
    Secrets::read(share.expose(), &MaskingGroup::new(setup, posts).map_err(refused)?)?;
    Ok(share)
}

/// Bytes that each of n parties, T of whom answer, posts for the keys of one sum.
#[must_use]
pub fn posted_bytes(parties: u32, openers: u32) -> usize {
    96 + Dealt::len(&SecretSharing::of(parties, openers), parties) + 33
}

/// A public key with the numbers of the frozen set behind it, as those who unmask a sum need it.
#[must_use]
pub fn with_members(public: &[u8], members: &[u32]) -> Arc<[u8]> {
    public.iter().copied().chain(members.iter().flat_map(|number| number.to_le_bytes())).collect()
}
