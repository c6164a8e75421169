//! Describes the models that score only with the authorities of their training.

use quorate_protocols::internal::{ForestLedger, PaymentsKind};
use quorate_protocols::job::Manifest;
use quorate_protocols::json::Hex32;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::Workload;
use serde::{Deserialize, Serialize};

/// The kinds of [`KeptModel`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum KeptKind {
    /// It needs the authority with its tally.
    Payments,
    /// It needs all authorities of its training, and no other.
    Vertical,
}

/// A model whose scoring jobs need particular authorities.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct KeptModel {
    /// Its training.
    pub job: Hex32,
    /// Its kind.
    pub kind: KeptKind,
    /// It stops scoring once one of these is retired.
    pub authorities: Vec<Name>,
}

impl KeptModel {
    /// Returns the model that a job trains, if it keeps one.
    #[must_use]
    pub fn of_training(manifest: &Manifest) -> Option<Self> {
        let mut authorities =
            Vec::from_iter(manifest.authorities.iter().map(|key| key.name.clone()));
        let kind = match &manifest.workload {
            Workload::Payments(spec) if spec.kind() == PaymentsKind::Training => {
                authorities.truncate(1);
                KeptKind::Payments
            }
            Workload::Vertical(spec) if spec.find_training().is_none() => KeptKind::Vertical,
            _ => return None,
        };
        Some(Self { job: manifest.hash().into(), kind, authorities })
    }

    /// Returns the model of a ledger, unless it is retired.
    #[must_use]
    pub fn of_ledger(ledger: &ForestLedger) -> Option<Self> {
        let authority = ledger.find_authority().filter(|_| !ledger.is_retired())?;
        let job = ledger.training().into();
        Some(Self { job, kind: KeptKind::Payments, authorities: vec![authority.clone()] })
    }

    /// Returns a warning that names every change which ends the model.
    #[must_use]
    pub fn warn(&self) -> String {
        let authorities = Vec::from_iter(self.authorities.iter().map(Name::as_str)).join(" or ");
        match self.kind {
            KeptKind::Payments => self.warn_of(&format!("{authorities} is retired")),
            KeptKind::Vertical => {
                self.warn_of(&format!("{authorities} is retired, or another authority joins"))
            }
        }
    }

    /// Returns a warning that this `change` ends the model.
    #[must_use]
    pub fn warn_of(&self, change: &str) -> String {
        let kind = match self.kind {
            KeptKind::Payments => "payments",
            KeptKind::Vertical => "vertical",
        };
        let job = self.job.to_string();
        format!(
            "the {kind} model of job {job:.12} stops scoring once {change}, and then needs a new training"
        )
    }
}
