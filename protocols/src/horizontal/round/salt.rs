//! Salts the model hash in a round's label, so that authorities cannot enumerate a small model.
//!
//! # Security
//! The salt is a hash of the aggregator's signature on the job's first result. Parties receive that signature. Authorities
//! receive only a hash that covers it, and cannot compute it however little entropy the sum has. The chain of results fixes the
//! salt, so equal models still have equal hashes (A10).
//!
//! Parties accept the plain hash too, because a job that an earlier release has begun may have no salt. The
//! aggregator knows the model, so this choice gives it nothing to pass on.

use quorate_crypto::merkle::{Hash, hash_parts};

use super::messages::ResultRecord;
use super::model_field;
use crate::wire::Signed;
use crate::workload::Purpose;

/// Returns the salt that follows from a job's first result.
pub(super) fn derive_salt(first: &Signed<ResultRecord>) -> Hash {
    hash_parts("quorate/model-salt/1", &[&first.signature().0])
}

/// Returns the [`model_field`] of a label, salted if there is a salt and a model.
pub(super) fn salt_model(
    salt: Option<Hash>,
    purpose: Purpose,
    state: Hash,
    previous_result: Hash,
) -> Hash {
    match salt {
        Some(salt) if purpose != Purpose::Sum => {
            hash_parts("quorate/salted-model/1", &[&salt.0, &state.0])
        }
        _ => model_field(purpose, state, previous_result),
    }
}
