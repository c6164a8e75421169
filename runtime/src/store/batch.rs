//! A list of writes that happen together or not at all.

use quorate_protocols::tlog::entry::{EntryBody, LogStart, LoggedStep};

use super::db::Conn;
use super::script::Script;
use super::{AuditEntry, AuditRecord, Store, StoreError, machines, records, rollback_guard};

/// Writes to be committed as one transaction, in the order they were added.
#[derive(Default)]
#[must_use = "a batch does nothing until it is committed"]
pub struct Batch {
    ops: Vec<Op>,
    /// Steps of rounds whose audit events are not in the batch yet.
    steps: Vec<LoggedStep>,
}

enum Op {
    PutMachine {
        kind: String,
        id: String,
        expected: u64,
        state: Vec<u8>,
    },
    Fact(AuditRecord, Box<EntryBody>),
    EnterStated(AuditEntry),
    PutRecord {
        kind: String,
        key: String,
        value: Vec<u8>,
    },
    PutSealed {
        kind: String,
        key: String,
        value: Vec<u8>,
    },
    InsertRecord {
        kind: String,
        key: String,
        value: Vec<u8>,
    },
    SwapRecord {
        kind: String,
        key: String,
        before: Vec<u8>,
        value: Vec<u8>,
    },
    DelRecord {
        kind: String,
        key: String,
    },
    DelRecords {
        kind: String,
        prefix: String,
    },
    DelJob {
        job: String,
    },
    DelAll,
    #[cfg(feature = "shared")]
    Lease {
        job: String,
        owner: String,
    },
}

impl Batch {
    /// An empty batch.
    pub fn new() -> Self {
        Self::default()
    }

    /// Whether there is nothing to write.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.ops.is_empty()
    }

    /// Whether it stores a record of this kind.
    #[must_use]
    pub fn puts(&self, of: &str) -> bool {
        self.ops.iter().any(|op| matches!(op, Op::PutRecord { kind, .. } if kind == of))
    }

    /// Returns whether a shared store must [detect the loss](super::detectors::marks) of this batch.
    #[cfg(feature = "shared")]
    pub(super) fn needs_mark(&self) -> bool {
        self.ops.iter().any(|op| match op {
            Op::Fact(event, _) => {
                super::detectors::marks::MARKED_EVENTS.contains(&event.predicate.as_str())
            }
            Op::InsertRecord { kind, .. } | Op::SwapRecord { kind, .. } => {
                kind == super::detectors::location::KIND
            }
            _ => false,
        })
    }

    /// Returns whether this batch is a recovery.
    #[cfg(feature = "shared")]
    pub(super) fn erases_all(&self) -> bool {
        self.ops.iter().any(|op| matches!(op, Op::DelAll))
    }

    /// Stores a machine's state as version `expected_version` + 1, provided the stored version is
    /// `expected_version` (0: the machine must be new).
    pub fn put_machine(self, kind: &str, id: &str, expected_version: u64, state: Vec<u8>) -> Self {
        let (kind, id) = (kind.to_owned(), id.to_owned());
        self.with(Op::PutMachine { kind, id, expected: expected_version, state })
    }

    /// Appends an audit event to the log.
    pub fn fact(mut self, audit_event: AuditRecord) -> Self {
        let is_reported = |step: &LoggedStep| {
            step.kind.action() == audit_event.predicate
                && audit_event.body["round"] == step.round
                && audit_event.body["attempt"] == step.attempt
        };
        let step = self.steps.iter().position(is_reported).map(|index| self.steps.remove(index));
        self.with(Op::Fact(audit_event, Box::new(step.map_or(EntryBody::Event, EntryBody::Step))))
    }

    /// Adds steps of rounds. Each one goes into the entry of its audit event, when that event is appended.
    pub(crate) fn with_steps(mut self, steps: impl IntoIterator<Item = LoggedStep>) -> Self {
        self.steps.extend(steps);
        self
    }

    /// Appends the audit event that starts a verifiable log.
    pub fn begin_log(self, audit_event: AuditRecord, start: LogStart) -> Self {
        self.with(Op::Fact(audit_event, Box::new(EntryBody::Begun(start))))
    }

    /// Gives an entry to an audit event that was stored without one. The entry commits to the text in `event`.
    pub fn enter_stated(self, event: AuditEntry) -> Self {
        self.with(Op::EnterStated(event))
    }

    /// Stores a record, replacing an older value.
    pub fn put_record(self, kind: &str, key: &str, value: Vec<u8>) -> Self {
        self.with(Op::PutRecord { kind: kind.to_owned(), key: key.to_owned(), value })
    }

    /// Stores a secret that the caller has sealed, so that the store's own key is not applied.
    pub(super) fn put_sealed(self, kind: &str, key: &str, value: Vec<u8>) -> Self {
        self.with(Op::PutSealed { kind: kind.to_owned(), key: key.to_owned(), value })
    }

    /// Stores a record that must not exist yet: the commit fails with [`StoreError::Exists`].
    pub fn insert_new_record(self, kind: &str, key: &str, value: Vec<u8>) -> Self {
        self.with(Op::InsertRecord { kind: kind.to_owned(), key: key.to_owned(), value })
    }

    /// Stores a record in place of the one that was read, or of none: the commit fails with
    /// [`StoreError::Exists`] when there is another by now. Not for secrets and inputs: sealed, none is as it was read.
    pub fn swap_record(
        self,
        kind: &str,
        key: &str,
        before: Option<Vec<u8>>,
        value: Vec<u8>,
    ) -> Self {
        match before {
            None => self.insert_new_record(kind, key, value),
            Some(before) => {
                let (kind, key) = (kind.to_owned(), key.to_owned());
                self.with(Op::SwapRecord { kind, key, before, value })
            }
        }
    }

    /// Erases a record, if it exists.
    pub fn del_record(self, kind: &str, key: &str) -> Self {
        self.with(Op::DelRecord { kind: kind.to_owned(), key: key.to_owned() })
    }

    /// Erases all records of a kind whose key starts with `prefix`.
    pub fn del_records(self, kind: &str, prefix: &str) -> Self {
        self.with(Op::DelRecords { kind: kind.to_owned(), prefix: prefix.to_owned() })
    }

    /// Erases the machines of a job and all its records, whose keys begin with its id; its facts stay.
    pub fn del_job(self, job: &str) -> Self {
        self.with(Op::DelJob { job: job.to_owned() })
    }

    /// Erases all machines and records; facts stay.
    pub fn del_all(self) -> Self {
        self.with(Op::DelAll)
    }

    /// Says who runs a new job, where several processes share the store.
    #[cfg(feature = "shared")]
    pub fn lease(self, job: &str, owner: &str) -> Self {
        self.with(Op::Lease { job: job.to_owned(), owner: owner.to_owned() })
    }

    /// Appends the writes of another batch.
    pub fn and(mut self, other: Self) -> Self {
        self.ops.extend(other.ops);
        self.steps.extend(other.steps);
        self
    }

    fn with(mut self, op: Op) -> Self {
        self.ops.push(op);
        self
    }
}

impl Op {
    fn write(&self, script: &mut Script, store: &Store) -> Result<(), StoreError> {
        let sealed = |kind: &str, key: &str, value| store.seal_value(kind, key, value);
        match self {
            Self::PutMachine { kind, id, expected, state } => {
                script.put_machine((kind, id), *expected, &sealed(kind, id, state))
            }
            Self::Fact(audit_event, entry) => script.fact(audit_event, **entry),
            Self::EnterStated(event) => script.enter_stated(event),
            Self::PutRecord { kind, key, value } => {
                script.put_record((kind, key), &sealed(kind, key, value), true)
            }
            Self::PutSealed { kind, key, value } => script.put_record((kind, key), value, true),
            Self::InsertRecord { kind, key, value } => {
                script.put_record((kind, key), &sealed(kind, key, value), false)
            }
            Self::SwapRecord { kind, key, before, value } => {
                script.swap_record((kind, key), before, &sealed(kind, key, value))
            }
            Self::DelRecord { kind, key } => script.del_record(kind, key),
            Self::DelRecords { kind, prefix } => script.del_records(kind, prefix),
            Self::DelJob { job } => script.del_job(job),
            Self::DelAll => script.del_all(rollback_guard::KIND),
            #[cfg(feature = "shared")]
            Self::Lease { job, owner } => script.lease(job, owner),
        }
    }

    /// Why the database refused this write, where the connection can be asked again.
    async fn why(&self, db: &mut Conn<'_>, error: sqlx::Error) -> StoreError {
        match self {
            Self::PutMachine { kind, id, expected, .. } => {
                match machines::version(db, kind, id).await {
                    Ok(found) if found != *expected => {
                        let (kind, id, expected) = (kind.clone(), id.clone(), *expected);
                        StoreError::Conflict { kind, id, expected, found }
                    }
                    _ => error.into(),
                }
            }
            Self::InsertRecord { kind, key, .. } => match records::read(db, kind, key).await {
                Ok(Some(_)) => StoreError::Exists { kind: kind.clone(), key: key.clone() },
                _ => error.into(),
            },
            Self::SwapRecord { kind, key, before, .. } => {
                match records::read(db, kind, key).await {
                    Ok(found) if found.as_ref() != Some(before) => {
                        StoreError::Exists { kind: kind.clone(), key: key.clone() }
                    }
                    _ => error.into(),
                }
            }
            _ => error.into(),
        }
    }
}

/// A write of a batch that was refused.
pub(super) struct RejectedWrite<'a> {
    op: &'a Op,
    pub(super) error: sqlx::Error,
}

impl RejectedWrite<'_> {
    /// Why, once what the transaction has written is taken back.
    pub(super) async fn why(self, db: &mut Conn<'_>) -> StoreError {
        self.op.why(db, self.error).await
    }
}

impl Batch {
    pub(super) fn write(&self, script: &mut Script, store: &Store) -> Result<(), StoreError> {
        self.ops.iter().try_for_each(|op| op.write(script, store))
    }

    /// Makes each write by itself, which tells which one is refused.
    pub(super) async fn apply(
        &self,
        db: &mut Conn<'_>,
        store: &Store,
    ) -> Result<Result<(), RejectedWrite<'_>>, StoreError> {
        let mut script = Script::of(db).with_log(store.has_log());
        for op in &self.ops {
            op.write(&mut script, store)?;
            if let Err(error) = script.execute(db).await {
                return Ok(Err(RejectedWrite { op, error }));
            }
        }
        Ok(Ok(()))
    }
}
