//! Implements the request that released aggregators read, which is a [`JobSpec`].

use quorate_protocols::rejection::Rejection;
use serde_json::{Map, Value, json};

use super::carried::join_scheme;
use crate::job::draft::JobDraft;
use crate::job::general_keys::with_general_keys;
use crate::job::resolve::Services;
use crate::job::resolved::Job;
use crate::job::spec::JobSpec;

/// Moves the workload tables of a [`JobSpec`], except `[boost]`, from one struct to another.
macro_rules! move_tables {
    ($from:ident => $to:ident) => {
        move_tables!($from => $to: sum train tree bayes vertical payments average stats);
        move_tables!($from => $to: tune evaluate audit next);
    };
    ($from:ident => $to:ident: $($key:ident)*) => {
        $($to.$key = $from.$key.take();)*
    };
}

impl From<JobSpec> for JobDraft {
    fn from(mut spec: JobSpec) -> Self {
        let mut tables = Self { boost: spec.boost.take().map(Into::into), ..Self::default() };
        move_tables!(spec => tables);
        with_general_keys!(spec => Self { ..tables })
    }
}

/// Takes the keys that a [`JobSpec`] has out of a draft, as they are written.
pub(crate) fn take_spec(draft: &mut JobDraft) -> JobSpec {
    draft.return_tuned_trees();
    let mut tables = JobSpec::bare("", 0);
    tables.boost = draft.boost.take().map(|trees| trees.to_spec());
    move_tables!(draft => tables);
    let general = draft.clone();
    with_general_keys!(general => JobSpec { ..tables })
}

/// Returns the request for a job. An aggregator resolves it to the same job.
#[must_use]
pub fn to_request(job: Job) -> JobSpec {
    let Job { mut general, workload, proves_bound, vertical_edition, .. } = job;
    general.scheme = join_scheme(general.scheme, proves_bound, vertical_edition);
    with_general_keys!(general => JobSpec { ..JobSpec::bare("", 0).with_table(workload) })
}

/// Resolves the keys that only clients know: `format`, `sealed`, `monotone` and `validation_date`.
/// Returns the request without any newer key, and the warning of exact trees.
pub(crate) fn resolve_client_keys(
    draft: JobDraft,
    services: Services,
) -> Result<(JobSpec, Option<String>), Rejection> {
    let has_next = draft.next.is_some();
    let draft = JobDraft {
        positive: None,
        prove_bound: None,
        scaling: None,
        match_names: None,
        vertical_edition: None,
        ..draft
    };
    let job = draft.resolve(services)?;
    let (warning, has_table) = (job.warn_of_exact_trees(), job.workload.table_key().is_some());
    let mut request = to_request(job);
    // A newer table keeps its own key.
    request.next.take_if(|_| has_table && !has_next);
    Ok((request, warning))
}

/// Returns the request for a `draft` that was read from the JSON keys in `written`, and the warning
/// of exact trees.
///
/// Only the keys that resolving changes are rewritten, because earlier aggregators reject keys that
/// [`to_request`] would add.
///
/// # Errors
/// As [`JobDraft::resolve`].
pub fn to_sparse_request(
    mut written: Map<String, Value>,
    draft: JobDraft,
    services: Services,
) -> Result<(Value, Option<String>), Rejection> {
    let mut before = json!(take_spec(&mut draft.clone()));
    let (after, warning) = resolve_client_keys(draft, services)?;
    let after = json!(after);
    for key in ["format", "sealed", "monotone", "validation_date"] {
        written.remove(key);
    }
    for key in ["train", "boost"] {
        let seed = &after[key]["seed"];
        if before[key]["seed"] != *seed
            && let Some(Value::Object(table)) = written.get_mut(key)
        {
            table.insert("seed".to_owned(), seed.clone());
            before[key]["seed"] = seed.clone();
        }
    }
    for key in ["privacy", "boost", "tune", "audit", "next"] {
        match &after[key] {
            value if *value == before[key] => {}
            Value::Null => drop(written.remove(key)),
            value => drop(written.insert(key.to_owned(), value.clone())),
        }
    }
    Ok((written.into(), warning))
}
