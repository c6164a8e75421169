//! What commands need of a service over HTTP, with errors that say what to do next.

use std::convert::Infallible;
use std::sync::{Mutex, PoisonError};

use anyhow::{anyhow, bail};
use quorate_client::address::service_address;
use quorate_client::api::{Hex32, JobStatus};
use quorate_client::clock::now_ms;
use quorate_client::party::ThrottledMessage;
use quorate_client::service::Service;
use quorate_client::transport::CallError;

/// The address of a service in an argument.
pub(super) fn address(text: &str) -> Result<String, String> {
    service_address(text).map_err(|error| error.to_string())
}

/// The beginning of a job's id, as people read and type it.
pub(super) fn short(job: &Hex32) -> String {
    job.to_string().chars().take(12).collect()
}

/// The id in an argument, or its beginning. Scripts that catch all output of `quorate job create` pass its
/// warnings on with the id.
pub(super) fn id_in(text: &str) -> Result<String, Infallible> {
    let whole = |word: &&str| word.parse::<Hex32>().is_ok();
    let mut ids = text.split_whitespace().filter(whole);
    Ok(match (ids.next(), ids.next()) {
        (Some(id), None) => id,
        _ => text.trim(),
    }
    .to_owned())
}

/// The one job whose id begins with `text`.
pub(super) fn one_job(jobs: Vec<JobStatus>, text: &str) -> anyhow::Result<JobStatus> {
    let mut matching = jobs.into_iter().filter(|job| job.job.to_string().starts_with(text));
    match (matching.next(), matching.next()) {
        (Some(job), None) => Ok(job),
        (None, _) => bail!("no job id begins with {text:?}; `quorate job list` shows all"),
        (Some(_), Some(_)) => bail!("several job ids begin with {text:?}; give a longer prefix"),
    }
}

/// The service at an address, and a line for the user while an answer is waited for.
pub(super) fn service(address: &str) -> anyhow::Result<Service> {
    Ok(Service::at(address)?.telling(say_waits()))
}

/// Prints whom a command waits for, ever more rarely.
pub(super) fn say_waits() -> impl Fn(&CallError) + Send + Sync + 'static {
    let told = Mutex::new(ThrottledMessage::default());
    move |error| {
        let why = error.to_string();
        if told.lock().unwrap_or_else(PoisonError::into_inner).tells(&why, now_ms()) {
            eprintln!("waiting: {why}");
        }
    }
}

/// The error with what to do about it, if a service gave it.
pub(super) fn advised(error: anyhow::Error) -> anyhow::Error {
    let advice = match error.chain().find_map(|cause| cause.downcast_ref()) {
        Some(CallError::Refused { problem, .. }) => advice(&problem.code),
        Some(CallError::Unreachable { why, .. }) => {
            match advice(why.split(' ').next().unwrap_or("")) {
                "" => "\n  is the service running there? (--aggregator, --authority, --url)",
                busy => busy,
            }
        }
        _ => "",
    };
    if advice.is_empty() { error } else { anyhow!("{error:#}{advice}") }
}

/// What to do about a code.
fn advice(code: &str) -> &'static str {
    match code {
        "UNKNOWN_JOB" => "\n  `quorate job list` shows the ids of all jobs",
        "UNAVAILABLE" | "OVERLOADED" | "NOT_READY" => {
            "\n  try again shortly; the service's `/readyz` shows what it is waiting for"
        }
        "MANIFEST_BELOW_MINIMA" => "\n  raise the job's k_min, colluders or number of authorities",
        "BAD_MANIFEST" | "MALFORMED" => "\n  correct the job file and create the job again",
        "BUDGET_SPENT" => "\n  `quorate job budget JOB` shows the spent and the remaining budget",
        "WRONG_STATE" => "\n  `quorate job show JOB` shows what the job is waiting for",
        "BAD_SIGNATURE" => {
            "\n  the keys of a service or party have changed; ask the operator for a new invitation (`quorate \
             invite`, with --replace for a party that lost its store) and pass it to `quorate join`"
        }
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use super::id_in;

    #[test]
    fn an_id_is_found_among_the_warnings_that_came_with_it() {
        let (id, other) = ("0a".repeat(32), "0b".repeat(32));
        let in_text = |text: &str| id_in(text).unwrap();
        assert_eq!(in_text(&format!("warning: no room for 3 rounds\n{id}\n")), id);
        assert_eq!(in_text(&id), id);
        assert_eq!(in_text(" 0a0a "), "0a0a");
        // Nobody can say which of two is meant.
        let both = format!("{id} {other}");
        assert_eq!(in_text(&both), both);
    }
}
