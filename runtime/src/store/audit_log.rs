//! Table `facts`: the append-only log of what happened, for operators and auditors.

use serde::{Deserialize, Serialize};
use sqlx::AssertSqlSafe;
use utoipa::ToSchema;

use super::db::{FACTS, on};
use super::{Store, StoreError, from_db};

/// An audit event. It never contains secrets or payloads.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = Fact)]
pub struct AuditRecord {
    /// Time by this service's clock, in milliseconds since 1970.
    pub at_ms: u64,
    /// The job that the event belongs to, or an empty string.
    pub job: String,
    /// The actor that caused the event.
    pub actor: String,
    /// Stable name of the action.
    pub predicate: String,
    /// Details.
    pub body: serde_json::Value,
}

/// An audit event and its position in the audit log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = LoggedFact)]
pub struct AuditEntry {
    /// Sequence number, higher than that of every earlier event. An embedded store leaves no gaps.
    pub seq: u64,
    /// The audit event.
    #[serde(flatten)]
    pub fact: AuditRecord,
}

pub(super) type AuditRow = (i64, i64, String, String, String, String);

impl Store {
    /// A query on facts, which in a shared store sees those alone before which none can come any more: `{}`
    /// stands for that condition.
    fn settled(&self, sql: &str) -> AssertSqlSafe<String> {
        let condition = format!(
            " AND seq < (SELECT base + {FACTS} * pg_snapshot_xmin(pg_current_snapshot())::text::bigint
             FROM facts_base)"
        );
        AssertSqlSafe(sql.replace("{}", if self.is_shared() { &condition } else { "" }))
    }

    /// At most `limit` facts with numbers above `seq`, oldest first.
    ///
    /// # Errors
    ///
    /// Failures of the database.
    pub async fn facts_since(&self, seq: u64, limit: u32) -> Result<Vec<AuditEntry>, StoreError> {
        let (seq, limit) = (super::to_bound(seq), i64::from(limit));
        let sql = self.settled(
            "SELECT seq, at_ms, job, actor, predicate, body FROM facts
             WHERE seq > $1{} ORDER BY seq LIMIT $2",
        );
        let rows: Vec<AuditRow> = on!(self.db().await?.conn(), |db| {
            sqlx::query_as(sql).bind(seq).bind(limit).fetch_all(db).await?
        });
        rows.into_iter().map(logged).collect()
    }

    /// At most `limit` facts with numbers below `seq`, newest first.
    ///
    /// # Errors
    ///
    /// Failures of the database.
    pub async fn facts_before(&self, seq: u64, limit: u32) -> Result<Vec<AuditEntry>, StoreError> {
        let (seq, limit) = (i64::try_from(seq).unwrap_or(i64::MAX), i64::from(limit));
        let sql = self.settled(
            "SELECT seq, at_ms, job, actor, predicate, body FROM facts
             WHERE seq < $1{} ORDER BY seq DESC LIMIT $2",
        );
        let rows: Vec<AuditRow> = on!(self.db().await?.conn(), |db| {
            sqlx::query_as(sql).bind(seq).bind(limit).fetch_all(db).await?
        });
        rows.into_iter().map(logged).collect()
    }

    /// The number of the newest fact; 0 before the first.
    ///
    /// # Errors
    ///
    /// Failures of the database.
    pub async fn last_fact(&self) -> Result<u64, StoreError> {
        let sql = self.settled("SELECT max(seq) FROM facts WHERE seq > 0{}");
        let last: Option<i64> =
            on!(self.db().await?.conn(), |db| sqlx::query_scalar(sql).fetch_one(db).await?);
        from_db(last.unwrap_or(0))
    }

    /// Returns how many events from before `before_ms` no reader sees yet, because an older transaction is still open.
    ///
    /// # Errors
    /// Failures of the database.
    #[doc(hidden)]
    pub async fn count_held_events(&self, before_ms: u64) -> Result<u64, StoreError> {
        if !self.is_shared() {
            return Ok(0);
        }
        let before_ms = super::to_bound(before_ms);
        let sql = self.settled(
            "SELECT count(*) FROM facts
             WHERE at_ms < $1 AND seq > (SELECT COALESCE(max(seq), 0) FROM facts WHERE seq > 0{})",
        );
        let count: i64 = on!(self.db().await?.conn(), |db| {
            sqlx::query_scalar(sql).bind(before_ms).fetch_one(db).await?
        });
        from_db(count)
    }

    /// As [`Store::facts_since`], for one job.
    ///
    /// # Errors
    ///
    /// Failures of the database.
    pub async fn job_facts_since(
        &self,
        job: &str,
        seq: u64,
        limit: u32,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        let (seq, limit) = (super::to_bound(seq), i64::from(limit));
        let sql = self.settled(
            "SELECT seq, at_ms, job, actor, predicate, body FROM facts
             WHERE job = $1 AND seq > $2{} ORDER BY seq LIMIT $3",
        );
        let rows: Vec<AuditRow> = on!(self.db().await?.conn(), |db| {
            sqlx::query_as(sql).bind(job).bind(seq).bind(limit).fetch_all(db).await?
        });
        rows.into_iter().map(logged).collect()
    }

    /// When a job's first fact of this predicate was logged, in ms since 1970.
    ///
    /// # Errors
    ///
    /// Failures of the database.
    pub async fn fact_ms(&self, job: &str, predicate: &str) -> Result<Option<u64>, StoreError> {
        let sql = "SELECT at_ms FROM facts WHERE job = $1 AND predicate = $2 ORDER BY seq LIMIT 1";
        let at: Option<i64> = on!(self.db().await?.conn(), |db| {
            sqlx::query_scalar(sql).bind(job).bind(predicate).fetch_optional(db).await?
        });
        at.map(from_db).transpose()
    }

    /// Returns the number of a job's rounds up to its newest events with these `predicates`, or 0 if it has none.
    ///
    /// # Errors
    /// Failures of the database.
    #[doc(hidden)]
    pub async fn count_rounds(&self, job: &str, predicates: &[&str]) -> Result<u64, StoreError> {
        let sql = "SELECT seq, at_ms, job, actor, predicate, body FROM facts
                   WHERE job = $1 AND predicate = $2 ORDER BY seq DESC LIMIT 1";
        let mut count = 0;
        for predicate in predicates {
            let row: Option<AuditRow> = on!(self.db().await?.conn(), |db| {
                sqlx::query_as(sql).bind(job).bind(*predicate).fetch_optional(db).await?
            });
            let round =
                row.map(logged).transpose()?.and_then(|entry| entry.fact.body["round"].as_u64());
            count = count.max(round.map_or(0, |round| round.saturating_add(1)));
        }
        Ok(count)
    }

    /// When the last step of a job was logged, in ms since 1970: a rejection is none.
    ///
    /// # Errors
    ///
    /// Failures of the database.
    pub async fn last_step_ms(&self, job: &str) -> Result<Option<u64>, StoreError> {
        let sql = "SELECT at_ms FROM facts WHERE job = $1 AND predicate NOT LIKE 'refused%' ORDER BY seq DESC LIMIT 1";
        let at: Option<i64> = on!(self.db().await?.conn(), |db| {
            sqlx::query_scalar(sql).bind(job).fetch_optional(db).await?
        });
        at.map(from_db).transpose()
    }
}

pub(super) fn logged(
    (seq, at_ms, job, actor, predicate, body): AuditRow,
) -> Result<AuditEntry, StoreError> {
    let body =
        serde_json::from_str(&body).map_err(|e| StoreError::Database(sqlx::Error::decode(e)))?;
    let audit_event = AuditRecord { at_ms: from_db(at_ms)?, job, actor, predicate, body };
    Ok(AuditEntry { seq: from_db(seq)?, fact: audit_event })
}
