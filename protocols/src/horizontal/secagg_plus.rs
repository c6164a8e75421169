//! Pairwise masking: sums that no key opens.
//!
//! Source: Bonawitz et al., *Practical Secure Aggregation for Privacy-Preserving Machine Learning* (CCS 2017), figure 4, and
//! Bell et al., *Secure Single-Server Aggregation with (Poly)Logarithmic Overhead* (CCS 2020). The machines are those of
//! [`round`](crate::round). In the words of the paper:
//!
//! | there | here |
//! |---|---|
//! | AdvertiseKeys, ShareKeys | posts to a [`KeyCall`](crate::round::messages::KeyCall), one call for every attempt, once every authority agreed to its parties; U1 and U2 are its holders, whose posts the label binds |
//! | MaskedInputCollection | a submission, as in every protocol; U3 is the frozen set |
//! | ConsistencyCheck | the [`PrepareVote`] of T members for the frozen set, beside the authority's |
//! | Unmasking | [`ShareAsk`](crate::round::messages::ShareAsk) with every authority's release and all promises, [`Partial`](crate::round::messages::Partial) from T members |
//!
//! Authorities enrol parties, count the budget and keep their own promise of one sum for each round. They have no key: what
//! they know gives an aggregator and c parties no more than the sum over the others.

use std::collections::BTreeMap;

use quorate_crypto::masking::{
    MAX_PARTIES, least_threshold, only_members_answer, posted_bytes, safe_threshold,
};
use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Label;
use serde::{Deserialize, Serialize};

use crate::job::{Manifest, ThresholdSpec};
use crate::rejection::{Code, Rejection};
use crate::round::messages::{AbortCertificate, FuncKey, PrepareVote, request_hash};
use crate::security_properties::{Guarantee, SecurityProperties};
use crate::wire::{MAX_MESSAGE_BYTES, Name, Signed, Verified};

/// Number of this protocol in manifests and envelopes.
pub const PROTOCOL_ID: u16 = 5;

/// Most bytes of all posts to the keys of one sum: every party fetches them in one message, with what else is new.
const MAX_KEY_BYTES: usize = MAX_MESSAGE_BYTES - (512 << 10);

/// What names, hashes and signatures add to a party's three posts.
const FRAME_BYTES: usize = 640;

/// Calls for keys have numbers of 16 bits, and some fail.
const MAX_ROUNDS: u32 = 30_000;

/// What pairwise masking promises.
pub const CARD: SecurityProperties = SecurityProperties {
    protocol: "Pairwise masking (Bonawitz et al., CCS 2017; SecAgg+, Bell et al., CCS 2020) with signed \
               sets",
    phase: "federated averaging of a model, and sums of vectors. Each party keeps its own rows.",
    guarantees: &[
        Guarantee {
            role: "aggregator",
            learns: "which parties contributed, and one sum of their vectors per round. A sum has at least \
                     max(quorum, k_min + c) contributors, where c is the job's number of colluders. Suppose that it \
                     also gets the keys and records of every authority and of c parties. It then learns only the sum \
                     of the other parties. In a job of over 128 parties, this also holds if a tenth of the parties \
                     collude.",
        },
        Guarantee {
            role: "authority",
            learns: "which parties take part, and when. It sees no ciphertext, plaintext, key or sum.",
        },
        Guarantee {
            role: "party",
            learns: "the sums, and what it can deduce from them and its own vector. It sees no other party's vector.",
        },
    ],
    utility: "Sums are exact, and nobody holds a decryption key. Each party agrees on a mask with every other party. \
              Above 128 parties, it does so with only some of them. After the contributors are fixed, T parties must \
              answer.",
    leakage: "every decrypted sum. Without noise, the sums are exact. They reveal each round's model, and the \
              contributors' joint loss, row count and column means. Two rounds that differ by one party reveal its \
              row count and, approximately, its update. With an epsilon, the noise is at least the job's sigma, even \
              if c colluders and one curious party subtract their shares. If c colluders subtract their own vectors, \
              they see the sum of at least k_min other parties.",
    assumptions: &[
        "Parties respect the job's clipping bound. Only the scheme pad with prove_bound enforces it.",
        "At most c of the invited parties collude with the aggregator. In a job of over 128 parties, up to a tenth \
         of them may collude if that is more than c. Above 290 parties, that limit is 27.",
        "Authorities enrol only real organisations, and never abandon an attempt that they have released. Otherwise \
         an authority can help the aggregator to read a party's vector.",
        "The keys that a party first enrols are its own (trust on first use).",
        "Every party's store is durable, and nobody rolls it back without its program noticing.",
        "Parties report true data. Quorate does not detect a false value within the bounds.",
        "The attacker has no quantum computer.",
    ],
};

impl Manifest {
    /// Whether parties mask pairwise, with keys that serve one attempt.
    #[must_use]
    pub const fn is_masked(&self) -> bool {
        self.protocol == PROTOCOL_ID
    }

    /// T of a key among so many holders.
    ///
    /// On a sparse graph of masks it is the least that tolerates the colluders that the job's own T does, if not all of its parties
    /// are there: with T as it is, most of those who are could collude, and the graph would be dense.
    pub(crate) fn openers_of_key(&self, holders: usize) -> u32 {
        let holders = u32::try_from(holders).unwrap_or(u32::MAX);
        let Some(ThresholdSpec { holders: all, threshold }) = self.threshold else { return 0 };
        if !self.is_masked() || !only_members_answer(holders) {
            return threshold;
        }
        let colluders = threshold.saturating_mul(2).saturating_sub(all).saturating_sub(1);
        least_threshold(holders, colluders).min(threshold)
    }
}

/// Returns the parties that unmask a sum in a new job.
///
/// The graph of masks follows from both numbers. They are part of the manifest, so a job keeps its graph for good, and every
/// version of this program computes the same one.
#[must_use]
pub const fn openers(parties: u32, colluders: u32) -> ThresholdSpec {
    ThresholdSpec { holders: parties, threshold: safe_threshold(parties, colluders) }
}

/// Whether no two sets of a masked job could be unmasked.
///
/// # Errors
/// [`Code::BadManifest`].
pub(crate) fn check(manifest: &Manifest) -> Result<(), Rejection> {
    let bad = |why: String| Err(Rejection::new(Code::BadManifest, why));
    let (true, Some(spec)) = (manifest.is_masked(), manifest.threshold) else {
        return Ok(());
    };
    let (parties, colluders) = (manifest.max_parties, manifest.colluders);
    if !(3..=MAX_PARTIES).contains(&parties) {
        return bad(format!("pairwise masks need 3 to {MAX_PARTIES} parties"));
    }
    if manifest.workload.rounds() > MAX_ROUNDS {
        return bad(format!("pairwise masks serve at most {MAX_ROUNDS} rounds"));
    }
    // Jobs of earlier versions have this threshold, new ones that of `openers`.
    let least = least_threshold(parties, colluders);
    if spec.holders != parties || !(least..=parties).contains(&spec.threshold) {
        return bad(format!(
            "of {parties} parties, {colluders} of them colluding, {least} or more have to unmask a sum"
        ));
    }
    if manifest.floor() < spec.threshold {
        return bad(format!(
            "the quorum must be at least {}, the number of parties required to unmask a sum",
            spec.threshold
        ));
    }
    let each = posted_bytes(parties, spec.threshold).saturating_add(FRAME_BYTES);
    let bytes = each.saturating_mul(parties as usize);
    if bytes > MAX_KEY_BYTES {
        return bad(format!(
            "the keys for masks of {parties} parties, {colluders} of them colluding, do not fit into one message: take fewer \
             parties or colluders"
        ));
    }
    Ok(())
}

/// What a [`ShareAsk`](crate::round::messages::ShareAsk) of a masked job shows: each authority's signed [`FuncKey`], which takes
/// no abort certificate back, then the members' promises.
pub(crate) fn proofs<'a>(
    releases: impl Iterator<Item = &'a Verified<FuncKey>>,
    agreed: impl Iterator<Item = &'a Verified<PrepareVote>>,
) -> Vec<Signed<PrepareVote>> {
    let released = releases.map(|release| release.signed().retyped());
    released.chain(agreed.map(|promise| promise.signed().clone())).collect()
}

/// Whether every authority has released the sum over this set: none gives its attempt up any more.
pub(crate) fn is_released(
    manifest: &Manifest,
    releases: &[Signed<PrepareVote>],
    (label, freeze, y): (&Label, &Hash, &Hash),
) -> bool {
    let request = request_hash(label, freeze, y);
    releases.len() == manifest.authorities.len()
        && manifest.authorities.iter().zip(releases).all(|(authority, said)| {
            said.retyped::<FuncKey>().verify(&authority.verify).is_ok_and(|release| {
                release.authority == authority.name
                    && release.label == *label
                    && release.request == request
            })
        })
}

/// What the aggregator keeps of a masked job beside its phase.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Masking {
    /// The attempt that keys are made for.
    pub(crate) attempt: u16,
    /// Abort certificates of the attempt before it.
    pub(crate) tombstones: Vec<Signed<AbortCertificate>>,
    /// Members that promised the frozen set.
    pub(crate) agreed: BTreeMap<Name, Verified<PrepareVote>>,
}
