//! What an authority may do when its store is not its latest, and how its keys change.
//!
//! An authority promises one frozen set per round, and remembers it in its store. One that came back from a
//! copy could promise another set, and two sums show the party in which they differ. Two rules stand against
//! that. A witness outside the store knows how far it was: an older one does not start
//! ([`check_witness`]). And whoever starts such a store on purpose begins a new epoch of keys, by which all
//! jobs of earlier epochs are over ([`check_own_keys`]). Whoever pinned the earlier keys follows to the new
//! ones by signatures of both ([`follow`]).

use quorate_crypto::keys::Identity;
use serde::{Deserialize, Serialize};

use crate::checks::{Check, holds};
use crate::ids::Name;
use crate::job::{AuthorityKey, Manifest};
use crate::postcard_body;
use crate::rejection::{Code, Rejection};
use crate::wire::{Body as _, Signature, Signed};

/// Longest chain of successions that is followed.
pub const MAX_SUCCESSIONS: usize = 1024;

/// Whether a store that made `commits` is the latest one: its witness has not seen more.
///
/// # Errors
/// [`Code::StoreRolledBack`].
pub fn check_witness(commits: u64, witnessed: u64) -> Result<(), Rejection> {
    if holds(Check::Witness, commits >= witnessed) {
        return Ok(());
    }
    let why = format!(
        "the store ends at commit {commits}, but its rollback guard has recorded commit {witnessed}: this is an older copy"
    );
    Err(Rejection::new(Code::StoreRolledBack, why))
}

/// Whether the keys under which this authority signed a job off are not retired: they are of `first_epoch` or
/// later.
///
/// # Errors
/// [`Code::KeysRetired`].
pub fn check_own_keys(first_epoch: u32, manifest: &Manifest, me: &Name) -> Result<(), Rejection> {
    let retired = manifest.authority(me).is_some_and(|key| key.epoch < first_epoch);
    if holds(Check::KeyEpoch, !retired) { Ok(()) } else { Err(keys_retired(me)) }
}

/// The answer to whatever is asked about a job of retired keys.
#[must_use]
pub fn keys_retired(authority: &Name) -> Rejection {
    let why = format!(
        "authority {authority} was recovered and has new keys, so the jobs that it approved earlier cannot continue; \
         create the job again"
    );
    Rejection::new(Code::KeysRetired, why)
}

/// An authority's keys and those that follow them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Succession {
    /// Tenant of the deployment.
    pub tenant: Name,
    /// The keys before.
    pub old: AuthorityKey,
    /// The keys since, of a later epoch.
    pub new: AuthorityKey,
}
postcard_body!(Succession, "quorate/succession/1");

/// A [`Succession`] signed by both keys: the old one names its heir, who shows that it holds the new one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedSuccession {
    by_old: Signed<Succession>,
    by_new: Signature,
}

impl SignedSuccession {
    /// Signs with the keys that the succession names.
    #[must_use]
    pub fn new(succession: Succession, old: &Identity, new: &Identity) -> Self {
        let by_new = Signature(new.sign(Succession::DOMAIN, &succession.to_bytes()));
        Self { by_old: Signed::sign(succession, old).signed().clone(), by_new }
    }

    /// The keys that it begins with, as it says.
    ///
    /// # Errors
    /// [`Code::Malformed`].
    pub fn old(&self) -> Result<AuthorityKey, Rejection> {
        Ok(self.by_old.peek()?.old)
    }

    /// The keys after `pinned`, if this is their succession.
    ///
    /// # Errors
    /// [`Code::BadSignature`], [`Code::Malformed`].
    fn after(
        &self,
        tenant: &Name,
        pinned: &AuthorityKey,
    ) -> Result<Option<AuthorityKey>, Rejection> {
        if self.by_old.peek()?.old != *pinned {
            return Ok(None);
        }
        let Succession { tenant: of, old, new } = (*self.by_old.verify(&pinned.verify)?).clone();
        let later = of == *tenant && new.name == old.name && new.epoch > old.epoch;
        let held = new.verify.verify(Succession::DOMAIN, self.by_old.body(), &self.by_new.0);
        if !(later && held) {
            return Err(Rejection::new(
                Code::BadSignature,
                "a succession that its heir did not sign",
            ));
        }
        Ok(Some(new))
    }
}

/// Whether `chain`, oldest first, leads from the pinned keys of an authority to those that it shows now.
///
/// # Errors
/// [`Code::BadSignature`] when it does not.
///
/// # Security
/// Whoever holds a stolen old key can sign a succession to keys of its own: after a theft parties need new
/// invitations.
pub fn follow(
    tenant: &Name,
    pinned: &AuthorityKey,
    chain: &[SignedSuccession],
    shown: &AuthorityKey,
) -> Result<(), Rejection> {
    let mut current = pinned.clone();
    for link in chain.iter().skip(chain.len().saturating_sub(MAX_SUCCESSIONS)) {
        if current == *shown {
            break;
        }
        current = link.after(tenant, &current)?.unwrap_or(current);
    }
    if current == *shown {
        return Ok(());
    }
    let why = format!(
        "no chain of signatures links the known keys of authority {} to these keys",
        pinned.name
    );
    Err(Rejection::new(Code::BadSignature, why))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(seed: u8) -> Identity {
        Identity::from_bytes(&[seed; 64])
    }

    fn public(epoch: u32, keys: &Identity) -> AuthorityKey {
        let name = Name::new("auth-1").unwrap();
        AuthorityKey { name, epoch, verify: keys.verify_key(), exchange: keys.exchange_key() }
    }

    fn link((a, old): (u32, &Identity), (b, new): (u32, &Identity)) -> SignedSuccession {
        let tenant = Name::new("t").unwrap();
        SignedSuccession::new(
            Succession { tenant, old: public(a, old), new: public(b, new) },
            old,
            new,
        )
    }

    #[test]
    fn a_chain_leads_from_any_of_its_keys_to_the_last() {
        let (a, b, c) = (keys(1), keys(2), keys(3));
        let chain = [link((0, &a), (7, &b)), link((7, &b), (9, &c))];
        let tenant = Name::new("t").unwrap();
        let from =
            |pinned: AuthorityKey, shown: AuthorityKey| follow(&tenant, &pinned, &chain, &shown);
        assert_eq!(from(public(0, &a), public(9, &c)), Ok(()));
        assert_eq!(from(public(7, &b), public(9, &c)), Ok(()));
        assert_eq!(from(public(9, &c), public(9, &c)), Ok(()));
        assert_eq!(from(public(0, &a), public(7, &b)), Ok(()));
        // Not back, and to nobody else.
        assert!(from(public(9, &c), public(7, &b)).is_err());
        assert!(from(public(0, &a), public(9, &keys(4))).is_err());
        assert!(follow(&Name::new("u").unwrap(), &public(0, &a), &chain, &public(9, &c)).is_err());
    }

    #[test]
    fn both_keys_sign_and_the_epoch_grows() {
        let (a, b, thief) = (keys(1), keys(2), keys(3));
        let tenant = Name::new("t").unwrap();
        let shown = public(7, &b);
        let succession =
            Succession { tenant: tenant.clone(), old: public(0, &a), new: shown.clone() };
        for (old, new) in [(&thief, &b), (&a, &thief)] {
            let forged = [SignedSuccession::new(succession.clone(), old, new)];
            let rejection = follow(&tenant, &public(0, &a), &forged, &shown).unwrap_err();
            assert_eq!(rejection.code, Code::BadSignature);
        }
        let back = [link((7, &b), (7, &a))];
        assert!(follow(&tenant, &public(7, &b), &back, &public(7, &a)).is_err());
    }
}
