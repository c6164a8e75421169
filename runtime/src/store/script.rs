//! Writes as SQL, one text for both databases.
//!
//! For SQLite the statements of a whole transaction are one text with all their values: each on its own would
//! cost two changes of threads. PostgreSQL takes them one by one.

use std::fmt::Write as _;

use quorate_protocols::tlog::entry::EntryBody;
use sqlx::sqlite::SqliteArguments;
use sqlx::{Arguments, AssertSqlSafe, Encode, Type};

use super::db::{Conn, end_of};
use super::leaves::make_leaf;
use super::{AuditEntry, AuditRecord, StoreError, to_db};

/// Values beyond which a text is not kept prepared: few transactions are as long, and none like another.
const KEPT: usize = 64;

/// Statements with their values.
pub(super) struct Script {
    kind: ScriptDialect,
    /// Facts so far, which PostgreSQL numbers within their transaction.
    facts: i64,
    /// Whether audit events get entries in a verifiable log.
    has_log: bool,
}

enum ScriptDialect {
    Sqlite {
        sql: String,
        values: SqliteArguments,
        count: usize,
    },
    #[cfg(feature = "shared")]
    Postgres(Vec<Statement>),
}

/// A statement for PostgreSQL.
#[cfg(feature = "shared")]
struct Statement {
    sql: String,
    values: sqlx::postgres::PgArguments,
    /// Whether it has to change a row.
    must: bool,
}

impl Script {
    /// An empty one for the database of this connection.
    pub(super) fn of(db: &Conn<'_>) -> Self {
        let kind = match db {
            Conn::Sqlite(_) => ScriptDialect::Sqlite {
                sql: String::new(),
                values: SqliteArguments::default(),
                count: 0,
            },
            #[cfg(feature = "shared")]
            Conn::Postgres(_) => ScriptDialect::Postgres(Vec::new()),
        };
        Self { kind, facts: 0, has_log: false }
    }

    /// Sets whether audit events get entries in a verifiable log.
    pub(super) fn with_log(self, has_log: bool) -> Self {
        Self { has_log, ..self }
    }

    /// Appends a statement without values.
    pub(super) fn run(&mut self, sql: &str) -> Result<(), StoreError> {
        self.add(sql, &[])
    }

    /// Appends a statement in which `$a`, `$b` and so on stand for `values`, in their order.
    fn add(&mut self, text: &str, values: &[SqlValue<'_>]) -> Result<(), StoreError> {
        match &mut self.kind {
            ScriptDialect::Sqlite { sql, values: all, count } => {
                numbered(sql, text, *count);
                sql.push(';');
                *count += values.len();
                bind(all, values)
            }
            #[cfg(feature = "shared")]
            ScriptDialect::Postgres(statements) => {
                let mut sql = String::new();
                numbered(&mut sql, text, 0);
                let mut all = sqlx::postgres::PgArguments::default();
                bind(&mut all, values)?;
                statements.push(Statement { sql, values: all, must: false });
                Ok(())
            }
        }
    }

    /// As [`Script::add`], for a statement that has to change a row: else all of the script fails.
    fn must(&mut self, text: &str, values: &[SqlValue<'_>]) -> Result<(), StoreError> {
        self.add(text, values)?;
        match &mut self.kind {
            // No row may be without a name.
            ScriptDialect::Sqlite { .. } => self.add(
                "INSERT INTO machines (kind, id, version, state)
                 SELECT NULL, NULL, NULL, NULL WHERE changes() = 0",
                &[],
            ),
            #[cfg(feature = "shared")]
            ScriptDialect::Postgres(statements) => {
                statements.last_mut().into_iter().for_each(|last| last.must = true);
                Ok(())
            }
        }
    }

    /// Stores a machine as the version after `expected`, or fails.
    pub(super) fn put_machine(
        &mut self,
        (kind, id): (&str, &str),
        expected: u64,
        state: &[u8],
    ) -> Result<(), StoreError> {
        let next = to_db(expected.checked_add(1).ok_or(StoreError::BadNumber)?)?;
        let values = [
            SqlValue::Text(kind),
            SqlValue::Text(id),
            SqlValue::Number(next),
            SqlValue::Bytes(state),
        ];
        if expected == 0 {
            return self.add(
                "INSERT INTO machines (kind, id, version, state) VALUES ($a, $b, $c, $d)",
                &values,
            );
        }
        // One statement that compares and writes: of two writers at once the second finds another version.
        self.must(
            "UPDATE machines SET version = $c, state = $d
             WHERE kind = $a AND id = $b AND version = $c - 1",
            &values,
        )
    }

    /// Stores a record; over an older one only with `replace`.
    pub(super) fn put_record(
        &mut self,
        (kind, key): (&str, &str),
        value: &[u8],
        replace: bool,
    ) -> Result<(), StoreError> {
        let values = [SqlValue::Text(kind), SqlValue::Text(key), SqlValue::Bytes(value)];
        self.add(
            match replace {
                true => {
                    "INSERT INTO records (kind, key, value) VALUES ($a, $b, $c)
                     ON CONFLICT (kind, key) DO UPDATE SET value = excluded.value"
                }
                false => "INSERT INTO records (kind, key, value) VALUES ($a, $b, $c)",
            },
            &values,
        )
    }

    /// Stores a record in place of this one, or fails.
    pub(super) fn swap_record(
        &mut self,
        (kind, key): (&str, &str),
        before: &[u8],
        value: &[u8],
    ) -> Result<(), StoreError> {
        self.must(
            "UPDATE records SET value = $d WHERE kind = $a AND key = $b AND value = $c",
            &[
                SqlValue::Text(kind),
                SqlValue::Text(key),
                SqlValue::Bytes(before),
                SqlValue::Bytes(value),
            ],
        )
    }

    pub(super) fn del_record(&mut self, kind: &str, key: &str) -> Result<(), StoreError> {
        let values = [SqlValue::Text(kind), SqlValue::Text(key)];
        self.add("DELETE FROM records WHERE kind = $a AND key = $b", &values)
    }

    /// Erases all records of a kind whose key starts with `prefix`.
    pub(super) fn del_records(&mut self, kind: &str, prefix: &str) -> Result<(), StoreError> {
        self.add(
            "DELETE FROM records WHERE kind = $a AND key >= $b AND key < $c",
            &[SqlValue::Text(kind), SqlValue::Text(prefix), SqlValue::Text(&end_of(prefix))],
        )
    }

    /// Erases the machines of a job, and all records whose key is its id or lies under it.
    pub(super) fn del_job(&mut self, job: &str) -> Result<(), StoreError> {
        #[cfg(feature = "shared")]
        if matches!(self.kind, ScriptDialect::Postgres(_)) {
            self.add("DELETE FROM leases WHERE job = $a", &[SqlValue::Text(job)])?;
        }
        self.add("DELETE FROM machines WHERE id = $a", &[SqlValue::Text(job)])?;
        let under = format!("{job}/");
        self.add(
            "DELETE FROM records WHERE key = $a OR (key >= $b AND key < $c)",
            &[SqlValue::Text(job), SqlValue::Text(&under), SqlValue::Text(&end_of(&under))],
        )
    }

    /// Erases all machines, and the records of all kinds but one.
    pub(super) fn del_all(&mut self, but: &str) -> Result<(), StoreError> {
        self.run("DELETE FROM machines")?;
        self.add("DELETE FROM records WHERE kind <> $a", &[SqlValue::Text(but)])
    }

    /// Gives an entry to a stored audit event that has none.
    pub(super) fn enter_stated(&mut self, event: &AuditEntry) -> Result<(), StoreError> {
        let leaf = make_leaf(&event.fact, &event.fact.body.to_string(), EntryBody::Stated);
        self.add(
            "UPDATE facts SET leaf = $a WHERE seq = $b AND leaf IS NULL",
            &[SqlValue::Bytes(&leaf), SqlValue::Number(to_db(event.seq)?)],
        )
    }

    /// Appends an audit event to the log, with the next number.
    pub(super) fn fact(
        &mut self,
        audit_event: &AuditRecord,
        entry: EntryBody,
    ) -> Result<(), StoreError> {
        let body = audit_event.body.to_string();
        let leaf = self.has_log.then(|| make_leaf(audit_event, &body, entry));
        let mut values = vec![
            SqlValue::Number(to_db(audit_event.at_ms)?),
            SqlValue::Text(&audit_event.job),
            SqlValue::Text(&audit_event.actor),
            SqlValue::Text(&audit_event.predicate),
            SqlValue::Text(&body),
        ];
        if let Some(leaf) = &leaf {
            values.push(SqlValue::Bytes(leaf));
            return self.add(
                "INSERT INTO facts (seq, at_ms, job, actor, predicate, body, leaf)
                 SELECT COALESCE(MAX(seq), 0) + 1, $a, $b, $c, $d, $e, $f FROM facts",
                &values,
            );
        }
        if matches!(self.kind, ScriptDialect::Sqlite { .. }) {
            return self.add(
                "INSERT INTO facts (seq, at_ms, job, actor, predicate, body)
                 SELECT COALESCE(MAX(seq), 0) + 1, $a, $b, $c, $d, $e FROM facts",
                &values,
            );
        }
        // Past the last number of this transaction lie those of the next.
        if self.facts >= super::db::FACTS {
            return Err(StoreError::BadNumber);
        }
        values.push(SqlValue::Number(self.facts));
        self.facts += 1;
        self.add(
            "INSERT INTO facts (seq, at_ms, job, actor, predicate, body)
             SELECT base + 4096 * pg_current_xact_id()::text::bigint + $f, $a, $b, $c, $d, $e FROM facts_base",
            &values,
        )
    }

    /// Says who runs a new job; an embedded store has one process.
    #[cfg(feature = "shared")]
    pub(super) fn lease(&mut self, job: &str, owner: &str) -> Result<(), StoreError> {
        match self.kind {
            ScriptDialect::Sqlite { .. } => Ok(()),
            ScriptDialect::Postgres(_) => self.add(
                "INSERT INTO leases (job, holder, until)
                 VALUES ($a, $b, clock_timestamp() + interval '5 seconds')",
                &[SqlValue::Text(job), SqlValue::Text(owner)],
            ),
        }
    }

    /// Runs all statements, up to the first that fails; then there are none.
    pub(super) async fn execute(&mut self, db: &mut Conn<'_>) -> Result<(), sqlx::Error> {
        match (&mut self.kind, db) {
            (ScriptDialect::Sqlite { sql, values, count }, Conn::Sqlite(db)) => {
                let (sql, values) = (std::mem::take(sql), std::mem::take(values));
                let keep = std::mem::take(count) <= KEPT;
                let script = sqlx::query_with(AssertSqlSafe(sql), values);
                script.persistent(keep).execute(&mut **db).await.map(drop)
            }
            #[cfg(feature = "shared")]
            (ScriptDialect::Postgres(statements), Conn::Postgres(db)) => {
                for Statement { sql, values, must } in std::mem::take(statements) {
                    let done = sqlx::query_with(AssertSqlSafe(sql), values);
                    if done.execute(&mut **db).await?.rows_affected() == 0 && must {
                        return Err(sqlx::Error::RowNotFound);
                    }
                }
                Ok(())
            }
            #[cfg(feature = "shared")]
            _ => Err(sqlx::Error::Protocol("a script for another database".to_owned())),
        }
    }
}

/// Appends a text in which `$a`, `$b` and so on become numbers after `before`.
fn numbered(sql: &mut String, text: &str, before: usize) {
    let mut letters = text.split('$');
    sql.push_str(letters.next().unwrap_or_default());
    for part in letters {
        let letter = part.bytes().next().unwrap_or(b'a').wrapping_sub(b'a');
        let number = before + usize::from(letter) + 1;
        // Writing to a string cannot fail.
        let _ = write!(sql, "${number}{}", part.get(1..).unwrap_or_default());
    }
}

fn bind<'q, A: Arguments>(all: &mut A, values: &[SqlValue<'q>]) -> Result<(), StoreError>
where
    &'q str: Encode<'q, A::Database> + Type<A::Database>,
    &'q [u8]: Encode<'q, A::Database> + Type<A::Database>,
    i64: Encode<'q, A::Database> + Type<A::Database>,
{
    for value in values {
        let bound = match value {
            SqlValue::Text(text) => all.add(*text),
            SqlValue::Bytes(bytes) => all.add(*bytes),
            SqlValue::Number(number) => all.add(*number),
        };
        bound.map_err(sqlx::Error::Encode)?;
    }
    Ok(())
}

enum SqlValue<'a> {
    Text(&'a str),
    Bytes(&'a [u8]),
    Number(i64),
}
