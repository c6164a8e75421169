//! Salts the model hash in a round's label, so that authorities cannot enumerate a small model.
//!
//! # Security
//! The salt is a hash of the aggregator's signature on the job's first result. Parties receive that signature. Authorities
//! receive only a hash that covers it, and cannot compute it however little entropy the sum has. The chain of results fixes the
//! salt, so equal models still have equal hashes (A10).
//!
//! Parties accept the plain hash too, because the aggregator needs it while a party of an earlier version takes part. The
//! aggregator knows the model, so this choice gives it nothing to pass on.

use std::collections::{BTreeMap, BTreeSet};

use quorate_crypto::merkle::{Hash, hash_parts};
use serde::{Deserialize, Serialize};

use super::messages::ResultRecord;
use super::model_field;
use crate::stored::Record;
use crate::wire::{Name, Signed, decode_own, encode};
use crate::workload::Purpose;

/// Kind of the aggregator's record with a job's [`Salting`].
pub(super) const MODEL_SALT: &str = "model-salt";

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

/// What a party says beside its join. Parties of earlier versions say nothing.
#[derive(Clone, Copy, Debug, Default)]
pub struct JoinOffer {
    /// Whether it accepts salted model hashes.
    pub accepts_salt: bool,
    /// The id of its key for [tags](super::totals).
    pub tag_key: Option<Hash>,
}

/// The aggregator's salt, and the parties' offers. It is stored beside the machine, which earlier versions can thus read.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Salting {
    parties: BTreeSet<Name>,
    salt: Option<Hash>,
    tag_keys: BTreeMap<Name, Hash>,
    #[serde(skip)]
    is_unsaved: bool,
}

impl Salting {
    pub(super) fn note_party(&mut self, party: &Name, offer: JoinOffer) {
        self.is_unsaved |= match offer.accepts_salt {
            true => self.parties.insert(party.clone()),
            false => self.parties.remove(party),
        };
        let before = match offer.tag_key {
            Some(key) => self.tag_keys.insert(party.clone(), key),
            None => self.tag_keys.remove(party),
        };
        self.is_unsaved |= before != offer.tag_key;
    }

    /// Returns the id of the key for tags, if all these parties have the same.
    pub(super) fn tag_key_for<'a>(&self, parties: impl Iterator<Item = &'a Name>) -> Option<Hash> {
        let mut keys = parties.map(|party| self.tag_keys.get(party));
        let first = keys.next()??;
        keys.all(|key| key == Some(first)).then_some(*first)
    }

    pub(super) fn note_first_result(&mut self, first: &Signed<ResultRecord>) {
        self.salt = Some(derive_salt(first));
        self.is_unsaved |= !self.parties.is_empty();
    }

    /// Returns the salt if all these parties accept it.
    pub(super) fn salt_for<'a>(&self, mut parties: impl Iterator<Item = &'a Name>) -> Option<Hash> {
        self.salt.filter(|_| parties.all(|party| self.parties.contains(party)))
    }

    /// Returns the record to store, if anything has changed.
    pub(super) fn archive(&mut self) -> Option<Record> {
        let is_unsaved = core::mem::take(&mut self.is_unsaved);
        is_unsaved.then(|| Record { kind: MODEL_SALT, key: String::new(), value: encode(self) })
    }

    pub(super) fn recall(&mut self, record: &Record) {
        if record.kind == MODEL_SALT {
            *self = decode_own(&record.value).unwrap_or_default();
        }
    }
}
