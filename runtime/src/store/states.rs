//! State machines in a store: their state in one row, and what they only have to remember as records of
//! their job, so that a step costs the same in every round.

use quorate_protocols::stored::{Record, Stored};

use super::{Batch, Store, StoreError};

fn key(job: &str, record: &str) -> String {
    format!("{job}/{record}")
}

impl Batch {
    /// Stores the records that a machine hands over for keeping.
    pub(crate) fn with_archive<M: Stored>(mut self, job: &str, machine: &mut M) -> Self {
        for Record { kind, key: record, value } in machine.archive() {
            self = self.put_record(kind, &key(job, &record), value);
        }
        self
    }
}

impl Store {
    /// Puts those of `records` that a job has back into its machine, for the event that is about them.
    /// Nobody else may change the machine meanwhile.
    ///
    /// # Errors
    /// Failures of the database.
    pub async fn recall<M: Stored>(
        &self,
        job: &str,
        records: &[Record],
        machine: &mut M,
    ) -> Result<(), StoreError> {
        let keys: Vec<String> = records.iter().map(|record| key(job, &record.key)).collect();
        let names: Vec<(&str, &str)> =
            records.iter().zip(&keys).map(|(record, key)| (record.kind, key.as_str())).collect();
        for (record, value) in records.iter().zip(self.get_records(&names).await?) {
            if value.is_some() {
                machine.recall(record);
            }
        }
        Ok(())
    }

    /// The record of a job, if there is one.
    ///
    /// # Errors
    /// Failures of the database.
    pub async fn job_record(
        &self,
        job: &str,
        kind: &str,
        record: &str,
    ) -> Result<Option<Vec<u8>>, StoreError> {
        self.get_record(kind, &key(job, record)).await
    }
}
