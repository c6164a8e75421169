//! Stores a role's [ledgers](ForestLedger) of kept payments forests.
//!
//! A booking returns writes, which the caller commits with the answer that they pay for. They replace the
//! ledger as it was read, so of two concurrent bookings one fails.

use std::collections::HashMap;

use quorate_crypto::merkle::hash_parts;
use quorate_protocols::internal::{ForestId, ForestLedger};
use quorate_protocols::job::Manifest;
use quorate_protocols::machine::AuditEvent;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::{decode_own, encode};
use rand_core::Rng as _;

use crate::accountant::BudgetError;
use crate::clock::{now_ms, os_rng};
use crate::machine::log_line;
use crate::store::{Batch, Store, StoreError};

/// Kind of the records of [`ForestLedger`], by forest. They stay for good, so that no limit starts again.
const FOREST: &str = "forest";
/// Kind of the records with a forest's model and counts, by forest, and with a run's progress, by job.
pub const FOREST_DATA: &str = "forest-data";
/// The records that one query of the store reads.
const RECORDS_AT_ONCE: usize = 128;

/// A ledger as it was read.
pub struct StoredForest {
    /// Its terms and counts.
    pub ledger: ForestLedger,
    id: ForestId,
    /// `None` if the ledger is not stored yet.
    stored: Option<Vec<u8>>,
}

/// An account's record, and how often the account has been queried.
type AccountCount = (String, u32);

impl StoredForest {
    /// Returns the ledger of the forest that a job keeps or uses.
    ///
    /// # Errors
    /// Failures of the store.
    pub async fn find(store: &Store, job: &Manifest) -> Result<Option<Self>, StoreError> {
        let Some(id) = ForestLedger::identify(job) else { return Ok(None) };
        store.get_record(FOREST, &id.to_string()).await?.map(Self::decode).transpose()
    }

    /// As [`StoredForest::find`], for a booking.
    ///
    /// # Errors
    /// [`Code::BudgetSpent`] without a ledger; failures of the store.
    pub async fn require(store: &Store, job: &Manifest) -> Result<Self, BudgetError> {
        let unknown = || Rejection::new(Code::BudgetSpent, "the forest has no ledger here");
        Self::find(store, job).await?.ok_or_else(|| BudgetError::Refused(unknown()))
    }

    /// Returns the ledgers whose training's id begins with `prefix`.
    ///
    /// # Errors
    /// Failures of the store.
    pub async fn list(store: &Store, prefix: &str) -> Result<Vec<Self>, StoreError> {
        let records = store.list_records(FOREST, "").await?.into_iter();
        let all = records.map(|(_, stored)| Self::decode(stored));
        let mut all = all.collect::<Result<Vec<_>, _>>()?;
        all.retain(|forest| forest.ledger.training().to_string().starts_with(prefix));
        Ok(all)
    }

    fn decode(stored: Vec<u8>) -> Result<Self, StoreError> {
        let ledger: ForestLedger = decode_own(&stored).map_err(|_| StoreError::BadNumber)?;
        Ok(Self { id: ledger.training().into(), ledger, stored: Some(stored) })
    }

    /// Returns the write that opens the ledger of a training, unless it exists.
    ///
    /// # Errors
    /// Failures of the store.
    pub async fn open(store: &Store, job: &Manifest) -> Result<Batch, StoreError> {
        Ok(match (Self::begin(job), Self::find(store, job).await?) {
            (Some(forest), None) => forest.write(),
            _ => Batch::new(),
        })
    }

    /// Returns the empty ledger of a training, without storing it.
    #[must_use]
    pub fn begin(job: &Manifest) -> Option<Self> {
        let ledger = ForestLedger::open(job)?;
        Some(Self { id: ledger.training().into(), ledger, stored: None })
    }

    fn write(self) -> Batch {
        let (id, ledger) = (self.id.to_string(), encode(&self.ledger));
        Batch::new().swap_record(FOREST, &id, self.stored, ledger)
    }

    /// Returns how often each of the `accounts` has been queried.
    ///
    /// # Errors
    /// Failures of the store.
    pub async fn count_accounts<'a>(
        &self,
        store: &Store,
        accounts: &'a [String],
    ) -> Result<HashMap<&'a str, AccountCount>, StoreError> {
        // The keys of records are not sealed, so they show only a salted hash.
        let key = format!("{}/salt", self.id);
        let salt = match store.get_record(FOREST_DATA, &key).await? {
            Some(salt) => salt,
            None => {
                let mut fresh = vec![0; 32];
                os_rng().fill_bytes(&mut fresh);
                store.first_record(FOREST_DATA, &key, fresh).await?
            }
        };
        let mut counts = HashMap::new();
        for account in accounts {
            counts.entry(account.as_str()).or_insert_with(|| {
                let tag = hash_parts("quorate/forest-account/1", &[&salt, account.as_bytes()]);
                (format!("{}/account/{}", self.id, hex::encode(&tag.0[..16])), 0)
            });
        }
        for chunk in Vec::from_iter(counts.values_mut()).chunks_mut(RECORDS_AT_ONCE) {
            let names = Vec::from_iter(chunk.iter().map(|(key, _)| (FOREST_DATA, key.as_str())));
            let records = store.get_records(&names).await?;
            for ((_, count), record) in chunk.iter_mut().zip(records) {
                let stored = record.map(|bytes| decode_own(&bytes)).transpose();
                *count = stored.map_err(|_| StoreError::BadNumber)?.unwrap_or(0);
            }
        }
        Ok(counts)
    }

    /// Books one selection for each of the `accounts`, in their normal spelling.
    ///
    /// # Errors
    /// As [`ForestLedger::book_sides`]; failures of the store.
    pub async fn book_accounts(
        mut self,
        store: &Store,
        accounts: &[String],
    ) -> Result<Batch, BudgetError> {
        let mut counts = self.count_accounts(store, accounts).await?;
        for account in accounts {
            counts.entry(account).and_modify(|(_, count)| *count = count.saturating_add(1));
        }
        let most = counts.values().map(|(_, count)| *count).max().unwrap_or(0);
        self.ledger.book_sides(accounts.len() as u64, most).map_err(BudgetError::Refused)?;
        let put = |batch: Batch, (key, count): &AccountCount| {
            batch.put_record(FOREST_DATA, key, encode(count))
        };
        Ok(counts.values().fold(self.write(), put))
    }

    /// Books `payments` that may be decrypted.
    ///
    /// # Errors
    /// As [`ForestLedger::book_payments`].
    pub fn book_payments(mut self, payments: u64) -> Result<Batch, Rejection> {
        self.ledger.book_payments(payments, now_ms())?;
        Ok(self.write())
    }

    /// Returns the writes that erase the forest's model and counts, and end its queries.
    pub fn retire(mut self, actor: &str) -> Batch {
        if !self.ledger.retire() {
            return Batch::new();
        }
        let event = AuditEvent::job("forest.retired", "");
        let fact = log_line(&self.ledger.training().to_string(), actor, &event);
        let data = format!("{}/", self.id);
        self.write().del_records(FOREST_DATA, &data).fact(fact)
    }
}
