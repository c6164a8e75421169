//! Table `machines`: serialised protocol state, with a version that detects lost updates.

use super::db::{Conn, on};
use super::{Store, StoreError, from_db};

impl Store {
    /// Version and state of a machine.
    ///
    /// # Errors
    ///
    /// Failures of the database.
    pub async fn load_machine(
        &self,
        kind: &str,
        id: &str,
    ) -> Result<Option<(u64, Vec<u8>)>, StoreError> {
        self.write_waiting().await;
        let sql = "SELECT version, state FROM machines WHERE kind = $1 AND id = $2";
        let row: Option<(i64, Vec<u8>)> = on!(self.db().await?.conn(), |db| {
            sqlx::query_as(sql).bind(kind).bind(id).fetch_optional(db).await?
        });
        row.map(|(version, state)| Ok((from_db(version)?, self.open_value(kind, id, state)?)))
            .transpose()
    }

    /// Whether there is a machine of this name, of whatever kind.
    ///
    /// # Errors
    ///
    /// Failures of the database.
    pub async fn has_machine(&self, id: &str) -> Result<bool, StoreError> {
        let sql = "SELECT count(*) FROM machines WHERE id = $1";
        let found: i64 = on!(self.db().await?.conn(), |db| {
            sqlx::query_scalar(sql).bind(id).fetch_one(db).await?
        });
        Ok(found > 0)
    }

    /// Names of all machines of a kind, sorted.
    ///
    /// # Errors
    ///
    /// Failures of the database.
    pub async fn list_machines(&self, kind: &str) -> Result<Vec<String>, StoreError> {
        let sql = "SELECT id FROM machines WHERE kind = $1 ORDER BY id";
        Ok(on!(self.db().await?.conn(), |db| {
            sqlx::query_scalar(sql).bind(kind).fetch_all(db).await?
        }))
    }

    /// The version of a machine; 0 if there is none.
    ///
    /// # Errors
    ///
    /// Failures of the database.
    pub async fn machine_version(&self, kind: &str, id: &str) -> Result<u64, StoreError> {
        version(&mut self.db().await?.conn(), kind, id).await
    }
}

/// The stored version of a machine; 0 if there is none.
pub(super) async fn version(db: &mut Conn<'_>, kind: &str, id: &str) -> Result<u64, StoreError> {
    let sql = "SELECT version FROM machines WHERE kind = $1 AND id = $2";
    let found: Option<i64> = on!(db.again(), |db| sqlx::query_scalar(sql)
        .bind(kind)
        .bind(id)
        .fetch_optional(db)
        .await?);
    from_db(found.unwrap_or(0))
}
