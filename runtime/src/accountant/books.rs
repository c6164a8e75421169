//! All accounts of a store at once: to compare, to back up and to bring back.

use std::collections::BTreeMap;

use quorate_crypto::merkle::Hash;
use quorate_protocols::json::Hex32;
use quorate_protocols::policy::{BudgetAccount, JobCharges};
use quorate_protocols::wire::{Name, encode};
use serde::{Deserialize, Serialize};

use super::{BudgetRecord, JOB, LEDGER, charges, totals};
use crate::store::{Batch, Store, StoreError};

/// What each job was charged, by data set.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Books(pub BTreeMap<Name, BTreeMap<Hash, JobCharges>>);

impl Books {
    /// The accounts in a store.
    ///
    /// # Errors
    /// Failures of the store.
    pub async fn read(store: &Store) -> Result<Self, StoreError> {
        let mut books = Self::default();
        for (name, record) in store.list_records(LEDGER, "").await? {
            let data_set = Name::new(&name).map_err(|_| StoreError::BadNumber)?;
            let mut jobs = match BudgetRecord::parse(&record)? {
                BudgetRecord::Totals(_) => BTreeMap::new(),
                BudgetRecord::Whole(ledger) => ledger.into_jobs(),
            };
            for (key, record) in store.list_records(JOB, &format!("{name}/")).await? {
                let job = key.rsplit_once('/').and_then(|(_, job)| job.parse::<Hex32>().ok());
                jobs.insert(job.ok_or(StoreError::BadNumber)?.into(), charges(&record)?);
            }
            books.0.insert(data_set, jobs);
        }
        Ok(books)
    }

    /// The writes that store these accounts.
    pub fn write(&self, mut batch: Batch) -> Batch {
        for (data_set, jobs) in &self.0 {
            for (job, charges) in jobs {
                batch = batch.put_record(JOB, &format!("{data_set}/{job}"), encode(charges));
            }
            let account = totals(&BudgetAccount::of(jobs.values()));
            batch = batch.put_record(LEDGER, data_set.as_str(), account);
        }
        batch
    }

    /// Adds what a job was charged.
    pub fn add(&mut self, data_set: &Name, job: Hash, charges: &JobCharges) {
        let jobs = self.0.entry(data_set.clone()).or_default();
        match jobs.get_mut(&job) {
            Some(known) => known.merge(charges),
            None => drop(jobs.insert(job, charges.clone())),
        }
    }

    /// Adds all charges of other accounts.
    pub fn merge(&mut self, other: &Self) {
        for (data_set, jobs) in &other.0 {
            jobs.iter().for_each(|(job, charges)| self.add(data_set, *job, charges));
        }
    }

    /// Whether a job was charged on any data set.
    #[must_use]
    pub fn knows(&self, job: &Hash) -> bool {
        self.0.values().any(|jobs| jobs.contains_key(job))
    }
}
