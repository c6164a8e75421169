//! Implements sealed trees: boosted trees whose splits the servers choose on secret shares. `docs/spec/sealed.md` is the specification.
//!
//! The rounds are those of [`round`](crate::round), but the first authority, the *searcher*, keeps its pads of the nodes' sums. The
//! aggregator thus holds each sum plus a pad, and the two [search](quorate_crypto::search) for the best splits with the help of the
//! second authority, the *dealer*. The servers [check](checked) each other.
//!
//! Only Quorate's own crates may use this module; it can change in any release.

mod aggregator;
mod authority;
pub mod checked;
mod messages;
mod private;
mod request;
mod round;
mod searcher;

pub use aggregator::{AggregatorHalves, MaskedSum, RunProgress, SearchRun};
pub use authority::{OpenedSearch, make_key};
pub use checked::{derive_noise, open_in_clear};
pub use messages::OpenRun;
pub use request::SearchRequest;
pub use round::{SealedRound, read_result};
pub use searcher::SearcherRun;

pub use crate::workload::boost::blur::{REACH_WEIGHT, find_reach_cell};
pub use crate::workload::boost::candidates::{Candidate, Side, draw_candidates, draw_sides};
pub use crate::workload::boost::noisy_bins::{SKETCH_CELLS, remove_noise};
pub use crate::workload::boost::precision::shorten;
pub use crate::workload::boost::private::{FULL_ODDS, PrivateStep};
pub use crate::workload::boost::private_bins::{CLASS_WEIGHT, PRIVATE_CELLS};
pub use crate::workload::boost::private_noise::PrivateNoise;
pub use crate::workload::boost::private_validation::VALIDATION_CELLS;
pub use crate::workload::boost::sealed::{LOSS_CLIP, SealingTerms, TABLE_CELLS};

use crate::checks::{Check, is_disabled};
use crate::job::{AuthorityKey, Manifest};
use crate::payload::OpenedSum;
use crate::rejection::{Code, Rejection};
use crate::security_properties::{Guarantee, SecurityProperties};

/// The protocol in the manifests of edition 5, whose servers did not check each other. Its jobs no longer run.
pub const PROTOCOL_ID: u16 = 7;

/// The security properties of sealed trees.
pub const CARD: SecurityProperties = SecurityProperties {
    protocol: "HybridAlpha with the scheme pad. The aggregator and two authorities choose each split on secret shares \
               (ASTRA, Chaudhari et al., CCSW 2019).",
    phase: "sealed trees of edition 5",
    guarantees: &[
        Guarantee {
            role: "aggregator",
            learns: "the trees, and counts with noise: of each column without the class, of each class, and of the \
                     validation rows. It sees no histogram.",
        },
        Guarantee {
            role: "authority",
            learns: "which parties take part, when, and how many nodes each round has. It sees no sum.",
        },
        Guarantee { role: "party", learns: "what the aggregator learns." },
    ],
    utility: "Each tree chooses among about eight thresholds of a column, and its values are rounded. \
              The servers exchange about 33 requests per round.",
    leakage: "one exact winner and up to three rounded values per node, and the counts with noise. A party that invents \
              rows can rebuild the others' rows of a rare class.",
    assumptions: &[
        "No two of the aggregator, the first authority and the second authority collude. Any two see the histograms.",
        "The servers and the parties follow the protocol. One that cheats can steer the opened bits, but gets no more of them.",
    ],
};

impl Manifest {
    /// Returns whether this job trains sealed trees.
    #[must_use]
    pub const fn is_sealed(&self) -> bool {
        self.workload.is_sealed()
    }

    /// Returns whether the servers of this job's trees check each other.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_checked(&self) -> bool {
        self.protocol == checked::PROTOCOL_ID
    }

    /// Returns whether the first round opens the rows of two classes, with noise.
    #[doc(hidden)]
    #[must_use]
    pub fn opens_class_rows(&self) -> bool {
        self.workload.find_sealed(0).is_some_and(|(trees, round)| {
            round == 0 && trees.sketch && trees.real.is_none() && trees.schema.classes.len() == 2
        })
    }

    /// Returns the noisy rows of both classes in the `first` result, if it [opens them](Self::opens_class_rows).
    #[doc(hidden)]
    #[must_use]
    pub fn read_class_rows(&self, first: &OpenedSum) -> Option<[u64; 2]> {
        self.opens_class_rows().then_some(())?;
        // A result of private trees ends with its deviation.
        let (words, unit) = match self.workload.has_private_trees() {
            true => (first.body.split_last()?.1, CLASS_WEIGHT),
            false => (first.body.as_slice(), 1),
        };
        Some(words.last_chunk()?.map(|count: i64| count.max(0).unsigned_abs() / u64::from(unit)))
    }

    /// Returns the searcher and the dealer of sealed trees.
    #[doc(hidden)]
    #[must_use]
    pub fn search_authorities(&self) -> Option<&[AuthorityKey; 2]> {
        self.authorities.first_chunk().filter(|_| self.is_sealed())
    }
}

/// Returns the protocol of a workload's sealed trees.
#[must_use]
pub fn find_protocol(workload: &crate::workload::Workload) -> u16 {
    if workload.opens_exact_values() { PROTOCOL_ID } else { checked::PROTOCOL_ID }
}

/// Rejects sealed trees in a job that cannot seal them.
pub(crate) fn check(manifest: &Manifest) -> Result<(), Rejection> {
    let bad = |why: String| Err(Rejection::new(Code::BadManifest, why));
    let Some((spec, _)) = manifest.workload.find_sealed(0) else {
        return if manifest.protocol == PROTOCOL_ID || manifest.is_checked() {
            bad("this protocol trains only sealed trees".into())
        } else {
            Ok(())
        };
    };
    let terms = SealingTerms {
        can_services_seal: manifest.authorities.len() > 1,
        scheme: Some(manifest.scheme),
        modulus_bits: manifest.ring.bits(),
        has_noise: manifest.privacy.noise().is_some(),
        parties: manifest.max_parties,
    };
    let mut remedies = terms.list_remedies(spec);
    if remedies.is_empty() && manifest.protocol != find_protocol(&manifest.workload) {
        remedies.push("remove prove_bound".to_owned());
    }
    if remedies.is_empty() {
        if spec.is_private() {
            PrivateNoise::of(spec, manifest.privacy.noise(), 0, 0)?;
        }
        return spec.find_sealed_fault(manifest.max_parties).map_or(Ok(()), bad);
    }
    bad(format!("cannot seal the trees; {}", remedies.join(", and ")))
}

/// What sealed trees without noise in their values reveal.
pub const EXACT_VALUES_REVEAL: &str = "these sealed trees have edition 5, whose values carry no noise, so a party that \
    invents rows can rebuild the others' rows of a rare class, such as frauds";

/// Rejects sealed trees whose settings could show single rows. Private trees need no such check.
///
/// # Errors
/// [`Code::BelowMinima`] with the setting.
pub fn check_sealed_policy(manifest: &Manifest) -> Result<(), Rejection> {
    let sealed = manifest.workload.find_sealed(0).filter(|(spec, _)| !spec.is_private());
    match sealed.and_then(|(spec, first)| spec.find_fine_setting(first)) {
        Some(fault) if !is_disabled(Check::SealedPolicy) => {
            let why = format!("this party's consent does not cover these sealed trees: {fault}");
            Err(Rejection::new(Code::BelowMinima, why))
        }
        _ => Ok(()),
    }
}
