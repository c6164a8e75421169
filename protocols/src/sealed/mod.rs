//! Implements sealed trees: boosted trees whose splits the servers choose on secret shares. `docs/spec/sealed.md` is the specification.
//!
//! The rounds are those of [`round`](crate::round), but the first authority, the *searcher*, keeps its pads of the nodes' sums. The
//! aggregator thus holds each sum plus a pad, and the two [search](quorate_crypto::search) for the best splits with the help of the
//! second authority, the *dealer*. Servers follow the protocol: a cheating one can choose what the opened bits say.
//!
//! Only Quorate's own crates may use this module; it can change in any release.

mod aggregator;
mod authority;
mod messages;
mod round;

pub use aggregator::{AggregatorHalves, AggregatorRun, AggregatorStart, MaskedSum, RunProgress};
pub use authority::{OpenedSearch, SearcherRun, deal, make_key};
pub use messages::{Begin, OpenRun, SearchRequest};
pub use round::{SealedRound, read_result};

pub use crate::workload::boost::candidates::{Candidate, draw_candidates};
pub use crate::workload::boost::noisy_bins::{SKETCH_CELLS, remove_noise};
pub use crate::workload::boost::sealed::TABLE_CELLS;

use quorate_crypto::fe::pad::Pad;
use quorate_crypto::sum::{Ring, SumScheme as _};

use crate::checks::{Check, holds};
use crate::job::{AuthorityKey, Manifest};
use crate::rejection::{Code, Rejection};
use crate::security_properties::{Guarantee, SecurityProperties};

/// Number of this protocol in manifests.
pub const PROTOCOL_ID: u16 = 7;

/// The security properties of sealed trees.
pub const CARD: SecurityProperties = SecurityProperties {
    protocol: "HybridAlpha with the scheme pad. The aggregator and two authorities choose each split on secret shares \
               (ASTRA, Chaudhari et al., CCSW 2019).",
    phase: "boosted trees with two or more authorities",
    guarantees: &[
        Guarantee {
            role: "aggregator",
            learns: "the trees, and counts with noise: of each column without the class, of each class, and of the \
                     validation rows. It sees no histogram.",
        },
        Guarantee {
            role: "authority",
            learns: "which parties take part, when, and about how many nodes each round has. It sees no sum.",
        },
        Guarantee { role: "party", learns: "what the aggregator learns." },
    ],
    utility: "Each tree chooses among about eight thresholds of a column, and its values are rounded. The servers \
              exchange about 40 requests per round.",
    leakage: "one winner and three rounded values per node, and the counts with noise. Like every model, the trees can \
              reveal that a known row was used.",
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

    /// Returns the searcher and the dealer of sealed trees.
    #[doc(hidden)]
    #[must_use]
    pub fn search_authorities(&self) -> Option<&[AuthorityKey; 2]> {
        self.authorities.first_chunk().filter(|_| self.is_sealed())
    }
}

/// Rejects sealed trees in a job that cannot seal them.
pub(crate) fn check(manifest: &Manifest) -> Result<(), Rejection> {
    let bad = |why: String| Err(Rejection::new(Code::BadManifest, why));
    let Some((spec, _)) = manifest.workload.find_sealed(0) else {
        return if manifest.protocol == PROTOCOL_ID {
            bad("this protocol trains only sealed trees".into())
        } else {
            Ok(())
        };
    };
    let required = if manifest.scheme != Pad.info().id {
        "scheme = \"pad\""
    } else if manifest.ring != Ring::Z64 {
        "modulus_bits = 64"
    } else if manifest.privacy.noise().is_some() {
        "a job without [privacy]"
    } else if manifest.authorities.len() < 2 {
        "an aggregator with two or more authorities"
    } else if manifest.protocol != PROTOCOL_ID {
        "a job without prove_bound"
    } else {
        return spec.find_sealed_fault(manifest.max_parties).map_or(Ok(()), bad);
    };
    bad(format!("sealed trees require {required}; change that, or set sealed = false"))
}

/// Rejects a job that could reveal single rows of a party's table.
///
/// # Errors
/// [`Code::BelowMinima`] unless the job reads no table, has noise that hides records, or trains sealed trees that are coarse enough.
pub fn check_sealed_policy(manifest: &Manifest) -> Result<(), Rejection> {
    let workload = &manifest.workload;
    let fault = match workload.find_sealed(0) {
        Some((spec, first)) => match spec.find_fine_setting(first) {
            Some(fault) => fault,
            None => return Ok(()),
        },
        None if workload.vector_len().is_some() || manifest.hides_records() => return Ok(()),
        None => {
            "the job opens exact sums over the table; ask for sealed trees or for noise".to_owned()
        }
    };
    if holds(Check::SealedPolicy, false) {
        return Ok(());
    }
    Err(Rejection::new(Code::BelowMinima, format!("this party requires sealing, but {fault}")))
}
