//! Implements how a party follows the keys of its authorities.

use std::sync::{Arc, PoisonError};

use quorate_protocols::enrol::Enrolled;
use quorate_protocols::job::{AuthorityKey, Manifest};
use quorate_protocols::wire::Signed;

use super::trusted::Trusted;
use super::{PartyCore, PartyError};
use crate::keys;

impl PartyCore {
    pub(super) fn trusted(&self) -> Arc<Trusted> {
        Arc::clone(&self.authorities.now.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Every authority's certificate of this party's keys, in manifest order.
    pub(super) fn certificates_for(
        &self,
        manifest: &Manifest,
    ) -> Result<Vec<Signed<Enrolled>>, PartyError> {
        let trusted = self.trusted();
        let certificates = manifest.authorities.iter().map(|authority| {
            trusted.certificate(authority).cloned().ok_or_else(|| {
                PartyError::Config(format!("not enrolled at authority {}", authority.name))
            })
        });
        certificates.collect()
    }

    /// Follows authorities that got new keys, if the manifest names such.
    pub(super) async fn follow_authorities(&self, manifest: &Manifest) -> Result<(), PartyError> {
        let trusted = self.trusted();
        let renewed = |key: &AuthorityKey| {
            !trusted.knows(key)
                && trusted.authorities.iter().any(|known| known.key.name == key.name)
        };
        if !manifest.authorities.iter().any(renewed) {
            return Ok(());
        }
        let mut authorities = Vec::with_capacity(trusted.authorities.len());
        for known in &trusted.authorities {
            authorities.push(keys::meet_authority(&self.store, &self.http, &known.url).await?.0);
        }
        keys::enrol(&self.store, &self.http, &self.name, &authorities).await?;
        keys::load_hybrid_keys(&self.store, &self.name, &self.keys).await?;
        let certificates = keys::all_certificates(&self.store).await?;
        let next = Trusted::new(
            authorities,
            certificates,
            self.authorities.own.clone(),
            trusted.first.clone(),
        )?;
        *self.authorities.now.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(next);
        Ok(())
    }
}
