//! HybridAlpha: rounds opened by functional keys.
//!
//! Source: Xu, Baracaldo, Zhou, Anwar, Ludwig, *HybridAlpha: An Efficient Approach for
//! Privacy-Preserving Federated Learning* (arXiv 1912.05897), with the repairs that its published
//! form needs: keys bound to one label, one opening per round even with retries, and a key from every
//! authority. Weights travel inside the ciphertext, so a key's coefficients are 0 or 1.
//!
//! | the paper's step | our function, in [`round`](crate::round) | its heavy work |
//! |---|---|---|
//! | the authority hands out the parties' keys | [`enrol`](crate::enrol): each pair agrees on one | |
//! | the aggregator queries the parties | `try_open` in `aggregator/collecting.rs` | |
//! | a party trains, adds noise and encrypts | `open` and `trained` in `party/mod.rs` | [`noised`](crate::policy::noise::noised), `submission_to_bulk` |
//! | the aggregator waits for enough replies | `freeze_or_give_up` in `aggregator/collecting.rs` | |
//! | the authority filters the weights | `AuthorityJob::promise` in `authority.rs` | |
//! | the authority releases the functional key | `AuthorityJob::release` in `authority.rs` | `write_key` |
//! | the aggregator decrypts | `try_opening` in `aggregator/opening.rs` | `open_to_bulk` |

use crate::security_properties::{Guarantee, SecurityProperties};

/// Number of this protocol in manifests and envelopes.
pub const PROTOCOL_ID: u16 = 1;

/// What HybridAlpha promises.
pub const CARD: SecurityProperties = SecurityProperties {
    protocol: "HybridAlpha (Xu et al., arXiv 1912.05897). Each key is bound to one label, and each round is \
               decrypted once.",
    phase: "federated averaging of a model, and sums of vectors. Each party keeps its own rows.",
    guarantees: &[
        Guarantee {
            role: "aggregator",
            learns: "which parties contributed, and one sum of their vectors per round. A sum has at least \
                     max(quorum, k_min + c) contributors, where c is the job's number of colluders. It sees no \
                     party's vector, and never two sums of one round.",
        },
        Guarantee {
            role: "authority",
            learns: "which parties take part, and when. It sees no ciphertext, plaintext or sum.",
        },
        Guarantee {
            role: "party",
            learns: "the sums, and what it can deduce from them and its own vector. It sees no other party's vector.",
        },
    ],
    utility: "Sums are exact, and parties verify them. Each party uploads once per round, and dropouts need no extra \
              round. In each round, every authority sends one promise and one functional key. The scheme determines the key's length.",
    leakage: "every decrypted sum. Without noise, the sums are exact. They reveal each round's model, and the \
              contributors' joint loss, row count and column means. Two rounds that differ by one party reveal its \
              row count and, approximately, its update. With an epsilon, the noise is at least the job's sigma, even \
              if c colluders and one curious party subtract their shares. If c colluders subtract their own vectors, \
              they see the sum of at least k_min other parties.",
    assumptions: &[
        "Parties respect the job's clipping bound. Only the scheme pad with prove_bound enforces it.",
        "At least one authority does not collude with the aggregator.",
        "At most c of the invited parties collude with the aggregator.",
        "The keys that a party first enrols are its own (trust on first use).",
        "Every store is durable, and nobody rolls it back without its program noticing.",
        "Parties report true data. Quorate does not detect a false value within the bounds.",
    ],
};
