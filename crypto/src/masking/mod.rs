//! `secagg-plus`: pairwise masks that cancel in the sum. Nobody holds a key that opens anything.
//!
//! Bonawitz et al., *Practical Secure Aggregation for Privacy-Preserving Machine Learning* (CCS 2017), figure 4, with signed
//! sets, in the form of Bell et al. (SecAgg+, CCS 2020):
//!
//! 0. the authorities say that they enrolled these parties;
//! 1. every party i posts three points: E_i = e_i G to receive shares, M_i = m_i G for pairwise masks, B_i = b_i G for its own;
//! 2. it posts, for every other party, a share of m_i and one of b_i, T of which recover them, with Feldman's commitments; among
//!    more than 128 parties only for k others that it draws, t of which recover them;
//! 3. it confirms the shares that it got, or opens one that is wrong, so that everyone sees who dealt it;
//! 4. it submits y_i = x_i + PRG(b_i) + sum_j (+-) PRG(m_i M_j), modulo the ring, + for i < j, over those j that have shares of
//!    it or of whom it has some;
//! 5. once a set of those that submitted is frozen and T parties have signed it, it gives one share for each party: of b_j if
//!    j is in the set, of m_j if not. Among more than 128 parties only members of the set do.
//!
//! The aggregator recovers what is left of the masks and takes it off. The keys serve one sum.
//!
//! # Security
//! The aggregator, all authorities and fewer than 2 T - n parties together learn the sum over the rest, whatever they send:
//! shares of b_j and of m_j from T parties each would need a party that gave both. That holds only if a party answers for one
//! set of each key; the machines keep it. Where each deals to k, a set may lack all neighbours of a member: its masks in common
//! come off then, and b_j alone hides its vector. Only members answer, so that b_j opens only where honest neighbours are among
//! them. The graph of honest members is connected but for a chance of 2^-40 for each call for keys: see `graph`. There, t of k
//! holders recover a secret, so a new sum tolerates a tenth of its parties: see [`safe_threshold`].
//!
//! Masks are as good as the generator and the Diffie-Hellman assumption in Ristretto255. Malformed shares show before a mask is
//! made, and a wrong answer names its sender, both by the commitments.

mod graph;
mod keys;
mod mask;
mod open;
#[cfg(test)]
mod tests;

use core::ops::Range;

use crate::keys::Identity;
use crate::secret::Secret;
use crate::sum::{
    Contributor, ContributorRole, EncodedLen, Family, Opener, SchemeError, SchemeInfo, Step,
    StepInput, SumContext, SumScheme, SumShape,
};
use crate::threshold::{KeyFault, KeyMaking, KeyPost, KeySecret, KeySetup};

pub use keys::{KEY_STEPS, posted_bytes, with_members};
pub use open::is_enough;

/// The scheme `secagg-plus`.
#[derive(Clone, Copy, Debug)]
pub struct SecAggPlus;

/// Most parties: whole jobs were measured with as many.
pub const MAX_PARTIES: u32 = 300;

/// Parties submit masked vectors.
const SUBMIT: usize = 0;
/// Authorities have nothing to give.
const KEY: usize = 1;
/// Parties give shares of masks.
const UNMASK: usize = 2;

static INFO: SchemeInfo = SchemeInfo {
    id: 0x0201,
    name: "secagg-plus",
    family: Family::PairwiseMasking,
    steps: &[
        Step { name: "masked vector", by: ContributorRole::Party },
        Step { name: "consent", by: ContributorRole::Authority },
        Step { name: "shares of masks", by: ContributorRole::Decryptor },
    ],
    served: true,
    source: "Bonawitz et al., CCS 2017, figure 4, with signed sets; Bell et al., CCS 2020",
    leakage: "nothing beyond the sum mod 2^k over the frozen set",
};

/// The least T for `parties` parties of whom `colluders` may side with the aggregator: no two sets get T answers each.
#[must_use]
pub const fn least_threshold(parties: u32, colluders: u32) -> u32 {
    parties.saturating_add(colluders) / 2 + 1
}

/// Returns T for a new sum: the least that tolerates `colluders` colluding parties and, on a sparse graph, a tenth of all parties.
///
/// # Security
/// On a complete graph, T parties are needed to recover a secret. On a sparse graph, t of its k holders are enough, and t follows
/// from the colluders that T tolerates. With the least T for 0 colluders, 4 of 129 parties can recover secrets.
#[must_use]
pub const fn safe_threshold(parties: u32, colluders: u32) -> u32 {
    let assumed = match parties {
        0..=graph::COMPLETE => 0,
        // With a tenth of more parties, the keys of one sum exceed the 4 MiB of a message.
        291.. => 27,
        _ => parties / 10,
    };
    least_threshold(parties, if colluders > assumed { colluders } else { assumed })
}

/// Whether a frozen set is unmasked by its members alone: where not all of so many parties have masks in common.
#[must_use]
pub const fn only_members_answer(parties: u32) -> bool {
    parties > graph::COMPLETE
}

impl SumScheme for SecAggPlus {
    fn info(&self) -> &'static SchemeInfo {
        &INFO
    }

    fn check(&self, shape: &SumShape) -> Result<(), SchemeError> {
        if !(3..=MAX_PARTIES).contains(&shape.parties) {
            return Err(SchemeError::Shape("pairwise masks need 3 to 300 parties"));
        }
        if shape.authorities == 0 {
            return Err(SchemeError::Shape("an authority enrols the parties"));
        }
        // ChaCha20's block counter ends after 2^38 bytes.
        match shape.dim.checked_mul(shape.ring.word_bytes() as u64) {
            Some(1..0x40_0000_0000) => Ok(()),
            _ => Err(SchemeError::Shape("no coordinate, or more than one keystream covers")),
        }
    }

    fn encoded_len(&self, shape: &SumShape, step: usize) -> Option<EncodedLen> {
        match step {
            SUBMIT => Some(EncodedLen::PerCoordinate(shape.ring.word_bytes())),
            KEY => Some(EncodedLen::Fixed(0)),
            UNMASK => Some(EncodedLen::Fixed(open::answer_bytes(shape.parties))),
            _ => None,
        }
    }

    fn contributor(
        &self,
        step: usize,
        context: &SumContext,
        input: &StepInput<'_>,
    ) -> Result<Box<dyn Contributor + Send>, SchemeError> {
        self.check(&context.shape)?;
        Ok(match step {
            SUBMIT => Box::new(mask::Masker::new(context, input.state)?),
            KEY => Box::new(EmptyContribution),
            UNMASK => Box::new(open::UnmaskingAnswer::new(context, input.state)?),
            _ => return Err(SchemeError::WrongStep),
        })
    }

    fn opener(
        &self,
        context: &SumContext,
        members: u32,
    ) -> Result<Box<dyn Opener + Send>, SchemeError> {
        self.check(&context.shape)?;
        Ok(Box::new(open::Unmasker::new(context, members)?))
    }
}

/// An authority's part of a sum: no bytes, since it has no key.
struct EmptyContribution;

impl Contributor for EmptyContribution {
    fn write(&mut self, _: Range<u64>, plain: &[u8], out: &mut [u8]) -> Result<(), SchemeError> {
        crate::fe::check_len(plain, 0, 1)?;
        crate::fe::check_len(out, 0, 1)
    }
}

impl KeyMaking for SecAggPlus {
    fn scheme(&self) -> &'static SchemeInfo {
        &INFO
    }

    fn steps(&self) -> &'static [Step] {
        KEY_STEPS
    }

    fn post(
        &self,
        setup: &KeySetup<'_>,
        step: usize,
        me: (u32, &Identity),
        secret: &KeySecret,
        posts: &[KeyPost],
        seed: &Secret<[u8; 32]>,
    ) -> Result<(Vec<u8>, KeySecret), SchemeError> {
        keys::post(setup, step, me, secret, posts, seed)
    }

    fn check_posts(&self, setup: &KeySetup<'_>, posts: &[KeyPost]) -> Result<(), KeyFault> {
        keys::check(setup, posts)
    }

    fn public(&self, setup: &KeySetup<'_>, posts: &[KeyPost]) -> Result<Vec<u8>, KeyFault> {
        keys::public(setup, posts)
    }

    fn share(
        &self,
        setup: &KeySetup<'_>,
        me: (u32, &Identity),
        secret: &KeySecret,
        posts: &[KeyPost],
    ) -> Result<KeySecret, SchemeError> {
        keys::share(setup, me, secret, posts)
    }
}
