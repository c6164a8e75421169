//! The records of the services that a role has joined by invitation.

use quorate_protocols::wire::{decode, encode};

use crate::invitations::KnownService;
use crate::store::{Batch, Store, StoreError};

/// Kind of the records of services that lines named, by what they are and their name.
pub const SERVICE: &str = "service";

/// The services that the lines in a store named, the aggregator last.
///
/// # Errors
/// Failures of the store.
pub async fn services(store: &Store) -> Result<Vec<KnownService>, StoreError> {
    let records = store.list_records(SERVICE, "").await?;
    let mut all = records
        .iter()
        .map(|(_, record)| decode(record).map_err(|_| StoreError::BadNumber))
        .collect::<Result<Vec<KnownService>, _>>()?;
    all.sort_by(|a, b| (a.kind, &a.name).cmp(&(b.kind, &b.name)));
    Ok(all)
}

/// The write that keeps what is known of a service.
pub fn keep(batch: Batch, service: &KnownService) -> Batch {
    let key = format!("{} {}", service.kind.as_str(), service.name);
    batch.put_record(SERVICE, &key, encode(service))
}
