//! Table `records`: small keyed values.

use sqlx::AssertSqlSafe;

use super::db::{Conn, end_of, on};
use super::{Batch, Store, StoreError};

impl Store {
    /// The value of a record.
    ///
    /// # Errors
    ///
    /// Failures of the database.
    pub async fn get_record(&self, kind: &str, key: &str) -> Result<Option<Vec<u8>>, StoreError> {
        let value = read(&mut self.db().await?.conn(), kind, key).await?;
        value.map(|value| self.open_value(kind, key, value)).transpose()
    }

    /// Returns the values of a few records, each named by kind and key, in their order. It takes one query, which costs little more
    /// than that for one record.
    ///
    /// # Errors
    ///
    /// Failures of the database.
    pub async fn get_records(
        &self,
        names: &[(&str, &str)],
    ) -> Result<Vec<Option<Vec<u8>>>, StoreError> {
        if names.is_empty() {
            return Ok(Vec::new());
        }
        let select = |index: usize| {
            let (kind, key) = (2 * index + 1, 2 * index + 2);
            format!("SELECT kind, key, value FROM records WHERE kind = ${kind} AND key = ${key}")
        };
        let sql = (0..names.len()).map(select).collect::<Vec<_>>().join(" UNION ALL ");
        let mut rows: Vec<(String, String, Vec<u8>)> = on!(self.db().await?.conn(), |db| {
            let query = sqlx::query_as(AssertSqlSafe(sql));
            let query = names.iter().fold(query, |query, (kind, key)| query.bind(kind).bind(key));
            query.fetch_all(db).await?
        });
        let mut values = Vec::with_capacity(names.len());
        for &(kind, key) in names {
            let found = rows.iter().position(|row| row.0 == kind && row.1 == key);
            let open = |at| self.open_value(kind, key, rows.remove(at).2);
            values.push(found.map(open).transpose()?);
        }
        Ok(values)
    }

    /// Returns a record that must exist.
    #[doc(hidden)]
    pub async fn require_record(&self, kind: &str, key: &str) -> Result<Vec<u8>, StoreError> {
        self.get_record(kind, key).await?.ok_or_else(|| StoreError::missing(kind, key))
    }

    /// The record of this name, or `value` where there is none yet: of several who make one the first wins.
    ///
    /// # Errors
    ///
    /// Failures of the database.
    pub async fn first_record(
        &self,
        kind: &str,
        key: &str,
        value: Vec<u8>,
    ) -> Result<Vec<u8>, StoreError> {
        let new = Batch::new().insert_new_record(kind, key, value.clone());
        match self.commit(new).await {
            Err(StoreError::Exists { .. }) => self.require_record(kind, key).await,
            done => done.map(|()| value),
        }
    }

    /// Keys and values of all records of a kind whose key starts with `prefix`, sorted by key.
    ///
    /// # Errors
    ///
    /// Failures of the database.
    pub async fn list_records(
        &self,
        kind: &str,
        prefix: &str,
    ) -> Result<Vec<(String, Vec<u8>)>, StoreError> {
        let (sql, end) = (
            "SELECT key, value FROM records WHERE kind = $1 AND key >= $2 AND key < $3 ORDER BY key",
            end_of(prefix),
        );
        let rows: Vec<(String, Vec<u8>)> = on!(self.db().await?.conn(), |db| {
            sqlx::query_as(sql).bind(kind).bind(prefix).bind(&end).fetch_all(db).await?
        });
        let opened = |(key, value): (String, _)| {
            let value = self.open_value(kind, &key, value)?;
            Ok((key, value))
        };
        rows.into_iter().map(opened).collect()
    }

    /// Keys of all records of a kind whose key starts with `prefix`, sorted.
    ///
    /// # Errors
    ///
    /// Failures of the database.
    pub async fn list_keys(&self, kind: &str, prefix: &str) -> Result<Vec<String>, StoreError> {
        let (sql, end) = (
            "SELECT key FROM records WHERE kind = $1 AND key >= $2 AND key < $3 ORDER BY key",
            end_of(prefix),
        );
        Ok(on!(self.db().await?.conn(), |db| {
            sqlx::query_scalar(sql).bind(kind).bind(prefix).bind(&end).fetch_all(db).await?
        }))
    }

    /// As [`Store::list_keys`] for several kinds in one query. Returns kinds and keys, sorted.
    ///
    /// # Errors
    ///
    /// Failures of the database.
    pub async fn list_keys_of_kinds(
        &self,
        kinds: &[&str],
        prefix: &str,
    ) -> Result<Vec<(String, String)>, StoreError> {
        if kinds.is_empty() {
            return Ok(Vec::new());
        }
        let select = |index: usize| {
            let kind = index + 3;
            format!("SELECT kind, key FROM records WHERE key >= $1 AND key < $2 AND kind = ${kind}")
        };
        let sql = (0..kinds.len()).map(select).collect::<Vec<_>>().join(" UNION ALL ");
        let end = end_of(prefix);
        let mut rows: Vec<(String, String)> = on!(self.db().await?.conn(), |db| {
            let query = sqlx::query_as(AssertSqlSafe(sql)).bind(prefix).bind(&end);
            kinds.iter().fold(query, |query, kind| query.bind(kind)).fetch_all(db).await?
        });
        rows.sort();
        Ok(rows)
    }
}

/// The value of a record as it is stored.
pub(super) async fn read(
    db: &mut Conn<'_>,
    kind: &str,
    key: &str,
) -> Result<Option<Vec<u8>>, StoreError> {
    let sql = "SELECT value FROM records WHERE kind = $1 AND key = $2";
    Ok(on!(db.again(), |db| {
        sqlx::query_scalar(sql).bind(kind).bind(key).fetch_optional(db).await?
    }))
}

/// All records of a kind as they are stored.
pub(super) async fn list_raw(
    db: &mut Conn<'_>,
    kind: &str,
) -> Result<Vec<(String, Vec<u8>)>, StoreError> {
    let sql = "SELECT key, value FROM records WHERE kind = $1";
    Ok(on!(db.again(), |db| sqlx::query_as(sql).bind(kind).fetch_all(db).await?))
}
