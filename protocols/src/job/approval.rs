//! The authorities' agreement to a job.

use quorate_crypto::merkle::Hash;
use serde::{Deserialize, Serialize};

use super::acceptance_policy::AcceptanceMinimums;
use super::manifest::Manifest;
use crate::machine::Context;
use crate::postcard_body;
use crate::rejection::{Code, Rejection};
use crate::wire::{Name, Signed, Verified};

/// An authority's word that it accepts a manifest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Approval {
    /// The authority.
    pub authority: Name,
    /// Hash of the manifest.
    pub manifest: Hash,
    /// The key with which earlier releases evaluated identifiers. Their signed approvals hold it.
    pub evaluation: Option<[u8; 32]>,
}
postcard_body!(Approval, "quorate/approval/2");

impl Approval {
    /// Checks a manifest and signs it off as authority `me`.
    ///
    /// # Errors
    /// [`Code::BadManifest`], [`Code::BelowMinima`], or [`Code::UnknownJob`] when this authority's
    /// current keys, of key epoch `epoch`, are not in the manifest.
    pub(crate) fn of(
        cx: &Context<'_>,
        me: &Name,
        epoch: u32,
        minimums: &AcceptanceMinimums,
        manifest: &Manifest,
    ) -> Result<Verified<Self>, Rejection> {
        manifest.check()?;
        // The authority has checked epsilon, for which it may have a limit of its own.
        minimums.check_running(manifest)?;
        let mine = manifest.authority(me).is_some_and(|key| {
            key.epoch == epoch
                && key.verify == cx.identity.verify_key()
                && key.exchange == cx.identity.exchange_key()
        });
        if !mine {
            return Err(Rejection::new(Code::UnknownJob, "the manifest names other keys for me"));
        }
        let approval = Self { authority: me.clone(), manifest: manifest.hash(), evaluation: None };
        Ok(Signed::sign(approval, cx.identity))
    }
}

/// A manifest with every authority's approval: what a party joins.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct JobPackage {
    /// The manifest.
    pub manifest: Manifest,
    /// One per authority, in manifest order.
    pub approvals: Vec<Signed<Approval>>,
}

impl JobPackage {
    /// Checks the manifest and that each authority signed it off.
    ///
    /// # Errors
    /// [`Code::BadManifest`], [`Code::BadSignature`].
    pub fn verify(&self) -> Result<Vec<Verified<Approval>>, Rejection> {
        self.manifest.check()?;
        let hash = self.manifest.hash();
        if self.approvals.len() != self.manifest.authorities.len() {
            return Err(Rejection::new(Code::BadManifest, "an authority's approval is missing"));
        }
        let mut verified = Vec::with_capacity(self.approvals.len());
        for (authority, approval) in self.manifest.authorities.iter().zip(&self.approvals) {
            let approval = approval.verify(&authority.verify)?;
            if approval.manifest != hash || approval.authority != authority.name {
                return Err(Rejection::new(
                    Code::BadManifest,
                    "an approval is of another manifest",
                ));
            }
            verified.push(approval);
        }
        Ok(verified)
    }
}
