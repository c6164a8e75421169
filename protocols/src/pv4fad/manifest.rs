//! What a manifest says of payments jobs.

use quorate_crypto::sum::Ring;

use super::{PROTOCOL_ID, PaymentsParams, SEVERAL_AUTHORITIES_ID};
use crate::job::Manifest;
use crate::policy::NoiseSpec;
use crate::rejection::{Code, Rejection};
use crate::wire::Name;
use crate::workload::Workload;

impl Manifest {
    /// Whether a payment network and its banks take part in this job.
    #[must_use]
    pub const fn is_payments(&self) -> bool {
        matches!(self.protocol, PROTOCOL_ID | SEVERAL_AUTHORITIES_ID)
    }

    /// Returns whether the job only scores payments. Its training's noise is what counts, and
    /// [`ForestLedger::admit`](super::ledger::ForestLedger::admit) checks that.
    #[doc(hidden)]
    #[must_use]
    pub const fn scores_payments(&self) -> bool {
        matches!(&self.workload, Workload::Payments(spec) if spec.only_scores())
    }

    /// Returns whether the queries of a payments job open scores instead of alerts. A key holder opens only labels.
    #[must_use]
    pub fn reveals_payment_scores(&self) -> bool {
        let Workload::Payments(spec) = &self.workload else { return false };
        spec.alert_at.is_none() && spec.find_key_holder().is_none()
    }

    /// K1: returns whether these banks may make the key of a payments job. A training needs all, and a scoring job T.
    pub(crate) fn has_enough_banks(&self, banks: &[&Name]) -> bool {
        let Workload::Payments(spec) = &self.workload else { return false };
        let least =
            if spec.only_scores() { self.count_scoring_parties() } else { self.max_parties };
        banks.len().saturating_add(1) >= least as usize
            && banks.iter().all(|bank| spec.banks.contains(bank))
            && spec.find_key_holder().is_none_or(|holder| banks.contains(&holder))
    }

    /// Returns how many parties a scoring job needs: the network, T banks, and its key holder if it has one.
    #[doc(hidden)]
    #[must_use]
    pub fn count_scoring_parties(&self) -> u32 {
        let has_holder =
            matches!(&self.workload, Workload::Payments(spec) if spec.find_key_holder().is_some());
        self.threshold
            .map_or(0, |holding| holding.threshold)
            .saturating_add(1 + u32::from(has_holder))
    }

    /// The noise of a job whose rounds are charged one by one; that of model versions is checked with
    /// their figures.
    pub(crate) fn noise_of_rounds(&self) -> Option<&NoiseSpec> {
        self.privacy.noise().filter(|_| !self.is_payments())
    }
}

/// Whether a manifest names a network and its banks if its protocol has them, and names them rightly.
///
/// # Errors
/// [`Code::BadManifest`].
pub(crate) fn check(manifest: &Manifest) -> Result<(), Rejection> {
    let bad = |why: &str| Err(Rejection::new(Code::BadManifest, why));
    let Workload::Payments(spec) = &manifest.workload else {
        return match manifest.is_payments() {
            true => bad(
                "this protocol requires a payment network and its banks; add a [payments] table",
            ),
            false => Ok(()),
        };
    };
    if !manifest.is_payments() {
        return bad("only the protocol pv4fad takes a payment network and its banks");
    }
    if manifest.sum_scheme()?.info().name != "elgamal" || manifest.ring != Ring::Z32 {
        return bad("jobs on payments are served with scheme elgamal and 32-bit words");
    }
    if spec.only_scores() && manifest.authorities.len() > 1 {
        return bad("a scoring job names only the authority that keeps its model's tally");
    }
    manifest.workload.check().map_err(|e| Rejection::new(Code::BadManifest, e.to_string()))?;
    let banks = u32::try_from(spec.banks.len()).unwrap_or(u32::MAX);
    if Some(manifest.max_parties) != banks.checked_add(1)
        || manifest.threshold.is_none_or(|holding| holding.holders != banks)
    {
        return bad("every bank holds a share of the key, and the network is one party more");
    }
    PaymentsParams::of(manifest)?.check()
}
