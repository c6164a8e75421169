//! Implements a party's requirement of sealed trees.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use quorate_models::internal::{RowSelection, find_aimed_schema};
use quorate_protocols::job::Manifest;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::sealed::check_sealed_policy;
use quorate_protocols::workload::Schema;

use crate::schema_file::SchemaDocument;

/// What the owner requires of jobs over this party's table.
#[derive(Default)]
pub(super) struct SealingPolicy {
    pub(super) is_required: AtomicBool,
    /// The owner's schema file.
    pub(super) schema: Mutex<Option<SchemaDocument>>,
}

impl SealingPolicy {
    pub(super) fn is_required(&self) -> bool {
        self.is_required.load(Ordering::Relaxed)
    }

    /// Returns the rows that have a label by the owner's schema file.
    pub(super) fn own_selection(&self) -> Option<RowSelection> {
        self.ask_schema(|own| RowSelection::of_own(&own.file))
    }

    /// Asks the owner's schema file, if there is one.
    pub(super) fn ask_schema<T>(
        &self,
        ask: impl FnOnce(&SchemaDocument) -> Option<T>,
    ) -> Option<T> {
        self.schema.lock().unwrap_or_else(PoisonError::into_inner).as_ref().and_then(ask)
    }

    /// Rejects a new or resumed job that could reveal single rows, if the owner requires sealing.
    pub(super) fn check(&self, manifest: &Manifest) -> Result<(), Rejection> {
        if !self.is_required() {
            return Ok(());
        }
        check_sealed_policy(manifest)?;
        let own = self.schema.lock().unwrap_or_else(PoisonError::into_inner);
        let fault = match own.as_ref() {
            Some(own) => find_aimed_schema(own, &manifest.workload),
            None => manifest.workload.schema().and_then(Schema::find_weight).map(|(name, _)| {
                format!("has no schema file (--schema) that declares the weight {name:?}")
            }),
        };
        let Some(fault) = fault.filter(|_| manifest.is_sealed()) else { return Ok(()) };
        let why = format!(
            "this party requires sealing, but {fault}; ask for a job with the agreed schema"
        );
        Err(Rejection::new(Code::BelowMinima, why))
    }
}
