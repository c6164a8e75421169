//! What the services and the SDK share. Only Quorate's own crates may use this module; it can change in any release.

mod backup;
pub mod joining;
mod kept_models;
mod losses;
mod throttle;
pub mod vectors;

pub use backup::BackupContents;
use chrono::{DateTime, Utc};
pub use kept_models::{KeptKind, KeptModel};
pub use losses::{AcceptedLoss, LossReport, LossScope};
pub use throttle::ThrottledMessage;

pub use crate::accountant::limit::{
    BUDGET_LIMIT, close_limits, find_restore_time, fix_limit, has_lost_trainings, list_limits,
    open_accountant,
};
pub use crate::accountant::terms::{ChargeTerms, RowBudget};
pub use crate::forests::{FOREST_DATA, StoredForest};
pub use crate::position::{
    PendingExchange, PositionCounter, is_behind, peek_is_behind, skip_lost_positions,
};
pub use crate::services::certificates::{
    CertificateFiles, CertificateStatus, LoadedCertificates, count_seconds_left,
    find_client_certificate, find_invalid_date, is_self_issued, read_validity,
    use_client_certificate,
};
pub use crate::store::internal::{
    check_integrity, claim_folder, find_orphaned_token, has_shared_rows, has_terms, inspect_store,
    is_claimed, is_declared_restored, is_standing_by, is_unclaimed_copy, lacks_guard,
    note_first_location, read_page,
};
pub use crate::store::owner::StoreOwner;
pub use crate::store::seal::FirstSealing;
pub use crate::store::snapshot::StoreSnapshot;
pub use crate::store::standby::{Standby, count_standbys};
#[cfg(feature = "shared")]
pub use crate::store::standby::{copy_authority, finish_authority_copy};
pub use crate::transport::OutageCause;

/// The sources of a store's key.
pub mod key_source {
    pub use crate::store::key_source::{key_from, load_store_key, printed, read};
}

/// Formats seconds since 1970 as `2026-06-01T09:30:00Z`.
#[must_use]
pub fn format_time(seconds: u64) -> String {
    let time = i64::try_from(seconds).ok().and_then(|seconds| DateTime::from_timestamp(seconds, 0));
    time.unwrap_or(DateTime::<Utc>::MAX_UTC).format("%Y-%m-%dT%H:%M:%SZ").to_string()
}
