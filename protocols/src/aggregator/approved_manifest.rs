//! A job's manifest and the authorities' word on it.

use std::collections::BTreeMap;

use quorate_crypto::keys::VerifyKey;
use quorate_crypto::merkle::Hash;
use serde::{Deserialize, Serialize};

use crate::job::{Approval, JobPackage, Manifest};
use crate::machine::{AuditEvent, Context, Output, Peer};
use crate::rejection::{Code, Rejection};
use crate::wire::message::Message;
use crate::wire::{Name, Signed, Verified};

/// What every job begins with.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ApprovedManifest {
    pub(crate) manifest: Manifest,
    /// The manifest's: the job's id.
    pub(crate) hash: Hash,
    approvals: BTreeMap<Name, Verified<Approval>>,
}

impl ApprovedManifest {
    /// The charter of a consistent manifest that names this aggregator.
    ///
    /// # Errors
    /// [`Code::BadManifest`].
    pub(crate) fn new(cx: &Context<'_>, manifest: Manifest) -> Result<Self, Rejection> {
        manifest.check()?;
        if manifest.aggregator != cx.identity.verify_key() {
            return Err(Rejection::new(Code::BadManifest, "the manifest names another aggregator"));
        }
        Ok(Self { hash: manifest.hash(), manifest, approvals: BTreeMap::new() })
    }

    /// The first line of a job's log.
    pub(crate) fn created(&self) -> AuditEvent {
        AuditEvent::job("job.created", self.manifest.title.clone())
    }

    /// Requests to the authorities that have not approved the job.
    pub(crate) fn registrations<W>(&self) -> Vec<Output<Message, W>> {
        let missing =
            self.manifest.authorities.iter().filter(|a| !self.approvals.contains_key(&a.name));
        let ask = |name: &Name| Output::Send {
            to: Peer::Authority(name.clone()),
            message: Message::Register(Box::new(self.manifest.clone())),
        };
        missing.map(|authority| ask(&authority.name)).collect()
    }

    /// Takes an approval; says whether all are there.
    ///
    /// # Errors
    /// [`Code::UnknownParty`], [`Code::BadSignature`], [`Code::UnknownJob`].
    pub(crate) fn approve(&mut self, approval: &Signed<Approval>) -> Result<bool, Rejection> {
        let key = self.authority_key(&approval.peek()?.authority)?;
        let approval = approval.verify(&key)?;
        if approval.manifest != self.hash {
            return Err(Rejection::new(Code::UnknownJob, "an approval of another job"));
        }
        self.approvals.insert(approval.authority.clone(), approval);
        Ok(self.approvals.len() == self.manifest.authorities.len())
    }

    /// Every authority's approval, in manifest order; `None` before all are there.
    pub(crate) fn approvals(&self) -> Option<Vec<Signed<Approval>>> {
        let authorities = self.manifest.authorities.iter();
        authorities.map(|a| Some(self.approvals.get(&a.name)?.signed().clone())).collect()
    }

    /// What a party joins; `None` before all approvals are there.
    pub(crate) fn package(&self) -> Option<JobPackage> {
        Some(JobPackage { manifest: self.manifest.clone(), approvals: self.approvals()? })
    }

    /// The signature key of an authority of this job.
    ///
    /// # Errors
    /// [`Code::UnknownParty`].
    pub(crate) fn authority_key(&self, name: &Name) -> Result<VerifyKey, Rejection> {
        let authority = self.manifest.authority(name);
        authority
            .map(|authority| authority.verify)
            .ok_or_else(|| Rejection::new(Code::UnknownParty, "not an authority of this job"))
    }
}
