//! What processes that share a store say to each other, in a program without the feature `shared`: nothing.

use std::collections::HashMap;

use super::{Batch, Store, StoreError};

/// The turn of the one process that there is.
#[must_use = "the turn ends with this value"]
pub struct Turn(());

impl Turn {
    /// Lets the next one have its turn.
    #[expect(clippy::unused_async, reason = "as the one that others wait for")]
    pub async fn end(self) {}
}

/// The jobs that a process runs by an agreement with others.
#[derive(Debug, Default)]
pub struct Leases {
    /// Those that it ran before, and still does.
    pub kept: Vec<String>,
    /// Those that nobody ran.
    pub taken: Vec<String>,
}

#[expect(clippy::unused_async, reason = "as those of a shared store")]
impl Store {
    /// Nobody else is at `what`.
    pub async fn turn(&self, _what: &str) -> Result<Turn, StoreError> {
        Ok(Turn(()))
    }

    /// None.
    pub async fn leases(&self, _owner: &str, _most: u32) -> Result<Leases, StoreError> {
        Ok(Leases::default())
    }

    /// None.
    pub async fn leased(&self) -> Result<Vec<String>, StoreError> {
        Ok(Vec::new())
    }

    /// Ends nothing.
    pub async fn end_lease(&self, _owner: &str, _job: Option<&str>) -> Result<(), StoreError> {
        Ok(())
    }

    /// No machine is written by others.
    pub async fn machine_versions(
        &self,
        _kind: &str,
        _ids: &[String],
    ) -> Result<HashMap<String, u64>, StoreError> {
        Ok(HashMap::new())
    }
}

impl Batch {
    /// The same batch: a job of an embedded store has one process.
    pub fn lease(self, _job: &str, _owner: &str) -> Self {
        self
    }
}
