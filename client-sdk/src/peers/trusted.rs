//! The authorities as a party knows them. One may get new keys while the party runs: the next job names
//! them, and the party then follows to them from those that it knows.

use std::sync::{Arc, RwLock};

use quorate_protocols::enrol::Enrolled;
use quorate_protocols::job::{AcceptancePolicy, AuthorityKey};
use quorate_protocols::wire::Signed;

use super::keys::PinnedAuthority;
use crate::error::PartyError;

/// What is known of the authorities now.
pub(crate) struct Trusted {
    /// The authorities, by their current keys.
    pub(crate) authorities: Vec<PinnedAuthority>,
    /// Their certificates of this party's keys, by earlier keys too.
    certificates: Vec<Signed<Enrolled>>,
    /// What the party accepts at least, with the keys of authorities that it accepts.
    pub(crate) minima: AcceptancePolicy,
    pub(super) contact: Contact,
}

/// Whether this process has heard from the authorities.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Contact {
    /// One did not answer, so their keys come from the store. The party can only fetch the results of finished jobs.
    Pending,
    /// All have answered.
    Made,
}

impl Trusted {
    /// `policy` is the party's own; without a list of accepted authorities these are.
    pub(super) fn new(
        authorities: Vec<PinnedAuthority>,
        certificates: Vec<Signed<Enrolled>>,
        mut policy: AcceptancePolicy,
        contact: Contact,
    ) -> Result<Self, PartyError> {
        let minimums = &mut policy.minima;
        if minimums.accepted.is_empty() {
            minimums.accepted = authorities.iter().map(|authority| authority.key.verify).collect();
            for certificate in &certificates {
                minimums.accepted.push(certificate.peek()?.verify);
            }
        }
        Ok(Self { authorities, certificates, minima: policy, contact })
    }

    /// Whether this party is enrolled under these keys of an authority.
    pub(super) fn knows(&self, key: &AuthorityKey) -> bool {
        self.certificate(key).is_some()
    }

    /// Whether these are the keys that an authority has now. Earlier ones may be stolen: they count in jobs
    /// that this party was in while they were current, and in no other.
    pub(crate) fn is_current(&self, key: &AuthorityKey) -> bool {
        self.authorities.iter().any(|known| known.key == *key)
    }

    pub(super) fn certificate(&self, key: &AuthorityKey) -> Option<&Signed<Enrolled>> {
        self.certificates.iter().find(|signed| {
            signed.peek().is_ok_and(|certificate| {
                certificate.authority == key.name
                    && certificate.authority_epoch == key.epoch
                    && certificate.verify == key.verify
                    && certificate.exchange == key.exchange
            })
        })
    }
}

/// A party's authorities, and what its owner accepts.
pub(crate) struct TrustedAuthorities {
    pub(crate) own: AcceptancePolicy,
    pub(crate) now: RwLock<Arc<Trusted>>,
}

impl TrustedAuthorities {
    pub(super) fn new(own: AcceptancePolicy, trusted: Trusted) -> Self {
        Self { own, now: RwLock::new(Arc::new(trusted)) }
    }
}
