//! Implements W22: every authority charges a model version before a bank helps to open its counts.
//!
//! The first authority charges when it releases the counts. Each other one charges when a party shows it that release.
//!
//! # Security
//! Nothing refunds such a charge, so its signature proves that the version is paid for good.

use quorate_crypto::merkle::Hash;
use serde::{Deserialize, Serialize};

use super::messages::{OpeningRelease, Opens, RelayedMessage};
use super::strict::FrozenCells;
use super::{PaymentsJob, PaymentsTerms};
use crate::checks::{Check, LaterCheck, holds};
use crate::job::{AuthorityKey, Manifest};
use crate::postcard_body;
use crate::rejection::{Code, Culprit, Rejection};
use crate::round::authority::AuthorityJob;
use crate::wire::{Name, Signed};

/// The first authority's record that fixes the noisy counts of a version.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum FixedCounts {
    Released(Signed<OpeningRelease>),
    Frozen(Signed<FrozenCells>),
}

/// Asks an authority without a part of the key to charge a version.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ChargeRequest {
    /// The job's public key, which the record's signature binds.
    public: Vec<u8>,
    counts: FixedCounts,
}

/// An authority's statement that it has charged a version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionCharged {
    /// The job.
    pub manifest: Hash,
    /// The model version.
    pub version: u32,
    /// Hash of the first authority's release, or of its `Frozen` record.
    pub counts: Hash,
}
postcard_body!(VersionCharged, "quorate/pv-charged/1");

impl ChargeRequest {
    /// Returns the request that must succeed before a party handles `message`, if that fixes or opens a version's counts.
    /// The party's machine rejects a message that the first authority has not signed.
    #[must_use]
    pub fn find(job: &PaymentsJob, message: &RelayedMessage) -> Option<Self> {
        let counts = match message {
            RelayedMessage::Released(release, _) => FixedCounts::Released(release.clone()),
            RelayedMessage::OpenAsk(ask) => FixedCounts::Released(ask.release.clone()),
            RelayedMessage::Frozen(record) => FixedCounts::Frozen(record.clone()),
            _ => return None,
        };
        let request = Self { public: job.public().to_vec(), counts };
        request.read(job).is_ok().then_some(request)
    }

    /// Returns the authorities whose charges a party must fetch.
    pub fn list_authorities(manifest: &Manifest) -> impl Iterator<Item = &AuthorityKey> {
        manifest.authorities.iter().filter(|authority| manifest.has_key_without(&authority.name))
    }

    /// Verifies the first authority's record. Returns the statement that answers it, and the banks whose noise it names.
    fn read(&self, job: &PaymentsJob) -> Result<(VersionCharged, Vec<(Name, Hash)>), Rejection> {
        let state = |version, counts| VersionCharged { manifest: job.manifest, version, counts };
        match &self.counts {
            FixedCounts::Released(signed) => {
                let release = job.by_authority(signed)?;
                let Opens::Model { shares, .. } = &release.opens else {
                    return Err(Rejection::new(Code::WrongState, "a query costs nothing"));
                };
                Ok((state(release.version, release.hash()), shares.clone()))
            }
            FixedCounts::Frozen(signed) => {
                let record = job.by_authority(signed)?;
                Ok((state(record.version, record.hash()), record.shares.clone()))
            }
        }
    }

    /// Returns what the authority of `machine` signs once it has charged the version.
    ///
    /// # Errors
    /// [`Code::WrongState`] unless it has confirmed the job's key call; [`Code::BadSignature`], [`Code::SetTooSmall`].
    pub fn admit(&self, me: &Name, machine: &AuthorityJob) -> Result<VersionCharged, Rejection> {
        let manifest = machine.manifest();
        let is_asked_here = manifest.is_payments() && manifest.has_key_without(me);
        let call = machine.find_key_call().filter(|_| is_asked_here).ok_or_else(|| {
            Rejection::new(Code::WrongState, "this job takes no separate charge at this authority")
        })?;
        let job = PaymentsJob::new(PaymentsTerms::of_call(manifest, call)?, self.public.clone())?;
        let (statement, shares) = self.read(&job)?;
        let banks = job.banks.iter().filter(|bank| shares.iter().any(|(by, _)| *by == bank.party));
        if !holds(Check::Floor, banks.count() >= job.floor() as usize) {
            let why = "the counts have the noise of fewer banks than the minimum";
            let first = Culprit::Authority(job.authority.name.clone());
            return Err(Rejection::new(Code::SetTooSmall, why).blaming(first));
        }
        Ok(statement)
    }

    /// W22: checks the `charges` of the [authorities](Self::list_authorities), in their order.
    ///
    /// # Errors
    /// [`Code::BadPromises`].
    pub fn check(
        &self,
        manifest: &Manifest,
        job: &PaymentsJob,
        charges: &[Signed<VersionCharged>],
    ) -> Result<(), Rejection> {
        let (expected, _) = self.read(job)?;
        for (place, authority) in Self::list_authorities(manifest).enumerate() {
            let charge =
                charges.get(place).and_then(|charge| charge.verify(&authority.verify).ok());
            if !LaterCheck::AllCharges.holds(charge.is_some_and(|charge| *charge == expected)) {
                let why = format!("authority {} has not charged these counts", authority.name);
                return Err(Rejection::new(Code::BadPromises, why));
            }
        }
        Ok(())
    }
}
