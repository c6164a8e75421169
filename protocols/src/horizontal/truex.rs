//! Threshold homomorphic encryption with distributed differential privacy: the Truex hybrid.
//!
//! Source: Truex, Baracaldo, Anwar, Steinke, Ludwig, Zhang, Zhou, *A Hybrid Approach to
//! Privacy-Preserving Federated Learning* (arXiv 1812.03224). Parties encrypt noised answers under
//! one public key; the aggregator adds ciphertexts; T of N holders **and the first authority**, whose share
//! is mandatory, open the sum and nothing else. Because nobody sees a single answer, each party adds
//! only its share of the noise: variance sigma^2 / (minimum contributors - colluders - 1).
//!
//! Unlike in the paper, decryption needs every authority's release, replies carry a proof of knowledge, and the noise is discrete.
//!
//! | the paper's step | our [messages](crate::round::messages) | our function, in [`round`](crate::round) |
//! |---|---|---|
//! | the key and its shares are made | `KeyCall`, `KeyPosted` | `aggregator/keying.rs`, and `key` in `party/holder.rs` |
//! | the aggregator queries the parties | `RoundOpen` | `try_open` in `aggregator/collecting.rs` |
//! | a party adds its share of the noise | | [`noised`](crate::policy::noise::noised) in `protocols/src/policy/noise.rs` |
//! | it encrypts its reply | `SubmitHeader` | `trained` in `party/mod.rs` requests `submission_to_bulk` |
//! | the aggregator fixes the contributors | `Freeze`, `PrepareVote` | `freeze` in `aggregator/collecting.rs` |
//! | holders add the replies, and decrypt partially | `FuncKey`, `ShareAsk`, `Partial` | `release` in `authority.rs`, and `share` in `party/holder.rs`, request `partial_to_bulk` |
//! | the aggregator combines them | `ResultRecord` | `try_opening` in `aggregator/opening.rs` requests `open_to_bulk` |

use quorate_crypto::threshold::MAX_HOLDERS;

use crate::job::Manifest;
use crate::pv4fad;
use crate::rejection::{Code, Rejection};
use crate::security_properties::{Guarantee, SecurityProperties};
use crate::wire::Name;

/// Number of this protocol in manifests and envelopes.
pub const PROTOCOL_ID: u16 = 2;
/// Its number with several authorities. A holder of an earlier release would decrypt on votes alone, so it must reject such a job.
#[doc(hidden)]
pub const SEVERAL_AUTHORITIES_ID: u16 = 9;

/// What the threshold protocol promises.
pub const CARD: SecurityProperties = SecurityProperties {
    protocol: "Threshold encryption with distributed differential privacy (Truex et al., arXiv 1812.03224). Every \
               decryption also needs the release of every authority, and the first one's part of the key.",
    phase: "training of trees, naive Bayes, linear models and small networks, and sums of vectors. Each party keeps \
            its own rows.",
    guarantees: &[
        Guarantee {
            role: "aggregator",
            learns: "which parties contributed, and one noisy sum of their vectors per round. A sum has at least \
                     max(quorum, k_min + c) contributors, where c is the job's number of colluders.",
        },
        Guarantee {
            role: "authority",
            learns: "which parties take part. The first authority by name also sees the contributors' ciphertexts. If T \
                     key holders collude with it, it can decrypt everything. With paillier, it generates the key, and \
                     can decrypt any ciphertext until it erases the primes and the polynomial.",
        },
        Guarantee {
            role: "holder",
            learns: "the contributors' ciphertexts. To learn more than the sums, at least T key holders must collude \
                     with the first authority.",
        },
        Guarantee { role: "party", learns: "the sums, and its own share of their noise." },
    ],
    utility: "Decryption is exact. Each party uploads once per round. The first authority and T key holders then send one \
              partial decryption each. Use elgamal for counts, and paillier for wider values in up to about 10^4 \
              coordinates.",
    leakage: "every decrypted sum. Without noise, the sums are exact. With an epsilon, the noise is at least \
              sigma, even if c colluders and one curious party subtract their shares. During a decryption, anyone \
              with access to the aggregator can also fetch the contributors' ciphertexts.",
    assumptions: &[
        "Parties respect the job's clipping bound. Only the scheme pad with prove_bound enforces it.",
        "The aggregator, the first authority and T key holders do not all collude.",
        "At most c of the invited parties collude with the aggregator.",
        "With paillier, the first authority generates the key honestly and erases the primes.",
        "The keys that a party first enrols are its own (trust on first use).",
        "Every store is durable, and nobody rolls it back without its program noticing.",
        "Parties report true data. Quorate does not detect a false value within the bounds.",
        "The attacker has no quantum computer.",
    ],
};

impl Manifest {
    /// Whether holders of key shares open this job's sums.
    #[must_use]
    pub const fn is_threshold(&self) -> bool {
        matches!(self.protocol, PROTOCOL_ID | SEVERAL_AUTHORITIES_ID)
    }

    /// Returns whether holders answer only once every authority has released the sum.
    pub(crate) const fn needs_releases(&self) -> bool {
        self.is_masked() || self.protocol == SEVERAL_AUTHORITIES_ID
    }

    /// Returns whether the job has a threshold key of which this authority holds no part.
    #[doc(hidden)]
    #[must_use]
    pub fn has_key_without(&self, authority: &Name) -> bool {
        let is_first = self.authorities.first().is_some_and(|first| first.name == *authority);
        (self.is_threshold() || self.is_payments()) && !is_first
    }

    /// Whether parties make keys together.
    #[must_use]
    pub const fn makes_keys(&self) -> bool {
        self.is_threshold() || self.is_masked()
    }

    /// Whether one authority alone decides about every sum: it may release the key together with its promise, since nobody
    /// else has to be bound before.
    #[must_use]
    pub const fn has_one_key(&self) -> bool {
        self.authorities.len() == 1 && !self.makes_keys()
    }

    /// Parties that a key cannot be made without, before the first round.
    #[must_use]
    pub fn key_holders(&self) -> u32 {
        self.threshold.filter(|_| !self.is_masked()).map_or(0, |spec| spec.holders)
    }

    /// The code that refuses a set below the floor.
    #[must_use]
    pub const fn floor_code(&self) -> Code {
        if self.is_threshold() { Code::SetTooSmall } else { Code::BelowFloor }
    }

    /// The code that refuses a second set of one round.
    #[must_use]
    pub const fn second_set_code(&self) -> Code {
        if self.is_threshold() { Code::Difference } else { Code::LabelUsed }
    }
}

/// Whether a manifest names key holders if its protocol has them, and names them rightly.
///
/// # Errors
/// [`Code::BadManifest`].
pub(crate) fn check(manifest: &Manifest) -> Result<(), Rejection> {
    let bad = |why: &str| Err(Rejection::new(Code::BadManifest, why));
    match (&manifest.threshold, manifest.makes_keys() || manifest.is_payments()) {
        (None, false) => Ok(()),
        (Some(_), false) => bad("only threshold protocols have key holders"),
        (None, true) => bad("a job whose parties make keys names their holders: [threshold]"),
        (Some(spec), true) => {
            if manifest.is_masked() {
                return Ok(());
            }
            let is_for_several = matches!(
                manifest.protocol,
                SEVERAL_AUTHORITIES_ID | pv4fad::SEVERAL_AUTHORITIES_ID
            );
            if is_for_several != (manifest.authorities.len() > 1) {
                return bad("the protocol's number does not match the number of authorities");
            }
            let size = spec.threshold..=spec.holders;
            if spec.threshold <= manifest.colluders || size.is_empty() {
                return bad("T must be over c and at most the number of holders");
            }
            if spec.holders > MAX_HOLDERS.min(manifest.max_parties) {
                return bad("holders must be at most 64 and at most max_parties");
            }
            Ok(())
        }
    }
}
