//! Keeps one role out of the store of another.

use std::path::Path;

use super::{Store, StoreError, StoreOptions, StoreUse};

/// The role that a store belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoreOwner {
    Party,
    Authority,
    Aggregator,
}

impl StoreOwner {
    /// As [`Store::open_with`], but rejects the store of another role before it is sealed or gets a rollback guard.
    ///
    /// # Errors
    /// [`StoreError::OtherRole`]; as [`Store::open_with`].
    pub async fn open(self, dir: &Path, how: &StoreOptions) -> Result<Store, StoreError> {
        let store = Store::open_for(StoreUse::Of(self), dir, how).await?;
        // A service claims its folder once it has replaced the operator's token.
        if self == Self::Party && store.has_witness() {
            super::internal::claim_folder(dir).map_err(StoreError::io(dir))?;
        }
        Ok(store)
    }

    /// Accepts a store that this role has used before, because earlier versions let roles share one.
    pub(super) async fn check(self, store: &Store) -> Result<(), StoreError> {
        let party = store.get_record("pin", "party").await?;
        let is_authority = store.get_record("authority-name", "").await?.is_some();
        // A party keeps its keys under its own name.
        let is_aggregator = party.as_deref() != Some(b"aggregator")
            && store.list_keys("identity", "").await?.iter().any(|name| name == "aggregator");
        let mut other = None;
        for (has_used, role, name) in [
            (party.is_some(), Self::Party, "a party"),
            (is_authority, Self::Authority, "an authority"),
            (is_aggregator, Self::Aggregator, "an aggregator"),
        ] {
            if has_used && role == self {
                return Ok(());
            }
            other = other.or(has_used.then_some(name));
        }
        other.map_or(Ok(()), |name| Err(StoreError::OtherRole(store.dir().to_owned(), name)))
    }
}
