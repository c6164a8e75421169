//! Keeps a job's [salt](super::salt), and the keys for [tags](super::totals) that parties name beside their joins.

use std::collections::{BTreeMap, BTreeSet};

use quorate_crypto::merkle::Hash;
use serde::{Deserialize, Serialize};

use super::messages::ResultRecord;
use super::salt::derive_salt;
use crate::sealed::checked::SearchTerms;
use crate::stored::Record;
use crate::wire::{Name, Signed, decode_first, decode_own, encode};

/// Kind of the aggregator's record with a job's [`JoinOffers`].
pub(super) const JOIN_OFFERS: &str = "model-salt";

/// The aggregator's salt, and the parties' offers. It is stored beside the machine.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct JoinOffers {
    /// Unused, but stored.
    salted: BTreeSet<Name>,
    salt: Option<Hash>,
    tag_keys: BTreeMap<Name, Hash>,
    /// The terms of the next round of checked trees. In the record, they follow the other fields.
    #[serde(skip)]
    pub(super) terms: Option<SearchTerms>,
    #[serde(skip)]
    is_unsaved: bool,
}

impl JoinOffers {
    pub(super) fn note_party(&mut self, party: &Name, tag_key: Option<Hash>) {
        let before = match tag_key {
            Some(key) => self.tag_keys.insert(party.clone(), key),
            None => self.tag_keys.remove(party),
        };
        self.is_unsaved |= before != tag_key;
    }

    /// Returns the id of the key for tags, if all these parties have the same.
    pub(super) fn tag_key_for<'a>(&self, parties: impl Iterator<Item = &'a Name>) -> Option<Hash> {
        let mut keys = parties.map(|party| self.tag_keys.get(party));
        let first = keys.next()??;
        keys.all(|key| key == Some(first)).then_some(*first)
    }

    pub(super) fn note_first_result(&mut self, first: &Signed<ResultRecord>) {
        self.salt = Some(derive_salt(first));
        self.is_unsaved = true;
    }

    /// Returns the salt, unless the job has no result, or an earlier release has opened the first without keeping it.
    pub(super) const fn salt(&self) -> Option<Hash> {
        self.salt
    }

    /// Returns the salts that a label can have.
    pub(super) const fn list_salts(&self) -> [Option<Hash>; 2] {
        [self.salt, None]
    }

    /// Returns the record to store, if anything has changed.
    pub(super) fn archive(&mut self) -> Option<Record> {
        let is_unsaved = core::mem::take(&mut self.is_unsaved);
        let value = || [encode(self), self.terms.as_ref().map(encode).unwrap_or_default()].concat();
        is_unsaved.then(|| Record { kind: JOIN_OFFERS, key: String::new(), value: value() })
    }

    pub(super) fn recall(&mut self, record: &Record) {
        if record.kind == JOIN_OFFERS {
            let (offers, terms) = decode_first(&record.value).unwrap_or_default();
            *self = Self { terms: decode_own(terms).ok(), ..offers };
        } else if record.kind == SearchTerms::RECORD {
            (self.terms, self.is_unsaved) = (decode_own(&record.value).ok(), true);
        }
    }
}
