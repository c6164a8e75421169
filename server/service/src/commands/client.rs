//! What commands need of a service over HTTP, with errors that say what to do next.

use std::sync::{Mutex, PoisonError};

use anyhow::anyhow;
use quorate_runtime::address::service_address;
use quorate_runtime::clock::now_ms;
use quorate_runtime::internal::{OutageCause, ThrottledMessage};
use quorate_runtime::service::Service;
use quorate_runtime::services::wire_version::OTHER_WIRE_VERSION;
use quorate_runtime::transport::CallError;

/// The address of a service in an argument.
pub fn address(text: &str) -> Result<String, String> {
    service_address(text).map_err(|error| error.to_string())
}

/// The service at an address, and a line for the user while an answer is waited for.
pub fn service(address: &str) -> anyhow::Result<Service> {
    Ok(Service::at(address)?.telling(say_waits()))
}

/// Prints whom a command waits for, ever more rarely.
pub fn say_waits() -> impl Fn(&CallError) + Send + Sync + 'static {
    let told = Mutex::new(ThrottledMessage::default());
    move |error| {
        let why = error.to_string();
        if told.lock().unwrap_or_else(PoisonError::into_inner).tells(&why, now_ms()) {
            eprintln!("waiting: {why}");
        }
    }
}

/// The error with what to do about it, if a service gave it.
pub fn advised(error: anyhow::Error) -> anyhow::Error {
    let advice = match error.chain().find_map(|cause| cause.downcast_ref()) {
        Some(CallError::Refused { problem, .. }) => advice(&problem.code),
        Some(CallError::Unreachable { cause, .. }) => match cause {
            OutageCause::ForwardProxy => "",
            OutageCause::Answered(code) if code == OTHER_WIRE_VERSION => "",
            OutageCause::Answered(code) if !advice(code).is_empty() => advice(code),
            _ => "\n  is the service running there? (--aggregator, --authority, --url)",
        },
        _ => "",
    };
    if advice.is_empty() { error } else { anyhow!("{error:#}{advice}") }
}

/// What to do about a code.
fn advice(code: &str) -> &'static str {
    match code {
        "UNKNOWN_JOB" => "\n  `quorate job list` shows the ids of all jobs",
        "UNAVAILABLE" | "OVERLOADED" | "NOT_READY" => {
            "\n  try again shortly; the operator's `quorate doctor` shows what the service is waiting for"
        }
        "MANIFEST_BELOW_MINIMA" => "\n  raise the job's k_min, colluders or number of authorities",
        "BAD_MANIFEST" | "MALFORMED" => "\n  correct the job file and create the job again",
        "BUDGET_SPENT" => {
            "\n  `quorate job budget JOB` shows an authority's budget, and `quorate party budget` a party's"
        }
        "WRONG_STATE" => "\n  `quorate job show JOB` shows what the job is waiting for",
        "BAD_SIGNATURE" => {
            "\n  the keys of a service or party have changed; ask the operator for a new invitation (`quorate \
             invite`, with --replace for a party that lost its store) and pass it to `quorate join`"
        }
        _ => "",
    }
}
