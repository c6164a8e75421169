//! What each route of the aggregator does, for its OpenAPI document.

use quorate_client::api::{
    AggregatorInfo, CreateQuery, FrozenRound, JobCompanions, JobCreated, JobSchema, JobStatus,
    JobsQuery, NewBackup, NewLine, Offer, Offered, PackagesRequest, RoundReport, VerticalQuery,
    ViewQuery, WithSum, job_examples,
};
use quorate_protocols::tlog::exchange::{CheckpointQuery, LogUpdate, PartyCosignatures};
use quorate_runtime::blob::{MissingChunks, WithChunks};
use quorate_service::openapi::{
    BodyContent, Operation, exchange, fetch, get, many, nothing, octets, one, send, shared, submit,
    text,
};
use serde_json::json;

use super::tags::{TagOffer, WithTags};
use super::{PageQuery, ResultEntry};

pub(super) fn list() -> Vec<Operation> {
    let mut job = one::<JobSchema>();
    let examples = job_examples().filter_map(|(name, file)| {
        let about = file.lines().next().unwrap_or_default().trim_start_matches("# ");
        let value: serde_json::Value = toml::from_str(file).ok()?;
        Some((name.to_owned(), json!({ "summary": about, "value": value })))
    });
    let examples: serde_json::Map<_, _> = examples.collect();
    job.kinds.values_mut().for_each(|content| content["examples"] = examples.clone().into());
    let page = || text("text/html");
    let mut all = shared();
    all.extend([
        get(
            "GET /v1/aggregator",
            "Returns the identity of the aggregator and its authorities",
            one::<AggregatorInfo>(),
        ),
        get("POST /v1/invitations", "Returns the aggregator's invitation", many::<NewLine>())
            .with(201),
        send(
            "POST /v1/backup",
            "Returns a tar archive of the store, encrypted to the keys in the aggregator's settings",
            one::<NewBackup>(),
            octets(),
        ),
        send("POST /v1/jobs", "Creates a job", job, one::<JobCreated>())
            .with(201)
            .query::<CreateQuery>(),
        get(
            "GET /v1/jobs",
            "Lists jobs, oldest first; a creator sees only its own",
            many::<JobStatus>(),
        )
        .query::<JobsQuery>()
        .query::<PageQuery>(),
        send(
            "POST /v1/packages",
            "Returns the manifests and keys of several jobs",
            one::<PackagesRequest>(),
            octets(),
        ),
        get("GET /v1/jobs/{job}", "Returns the status of a job", one::<JobStatus>()),
        get("POST /v1/jobs/{job}/resume", "Ends the suspension of a job after a restore", nothing()),
        fetch("GET /v1/accounts", "Returns the most that all jobs may have cost, including erased jobs, for a recovered authority"),
        get("DELETE /v1/jobs/{job}", "Cancels a job permanently", one::<JobStatus>()),
        get("DELETE /v1/jobs/{job}/data", "Erases an ended job and its sums", one::<JobStatus>()),
        get(
            "GET /v1/jobs/{job}/frozen",
            "Lists the contributors to each opened sum",
            many::<FrozenRound>(),
        ),
        send(
            "POST /v1/jobs/{job}/checkpoints",
            "Returns the newest checkpoints of all services, for a party to cosign",
            one::<CheckpointQuery>(),
            many::<LogUpdate>(),
        ),
        send(
            "POST /v1/jobs/{job}/cosignatures",
            "Stores a party's cosignatures",
            one::<PartyCosignatures>(),
            nothing(),
        ),
        get(
            "GET /v1/jobs/{job}/entries",
            "Lists the audit events whose entries prove the job's results",
            many::<ResultEntry>(),
        ),
        get("GET /console/events/{event}", "Shows the proof of an audit event", text("text/html")),
        get(
            "GET /v1/jobs/{job}/report",
            "Returns the time and traffic of each opened round",
            many::<RoundReport>(),
        ),
        fetch("GET /v1/jobs/{job}/package", "Returns the manifest and the keys of a job"),
        fetch("GET /v1/jobs/{job}/tombstones", "Returns the abort certificates that the authorities signed when the job ended"),
        get(
            "GET /v1/jobs/{job}/companions",
            "Lists the parties whose changed tables are held back until more tables change",
            one::<JobCompanions>(),
        ),
        fetch("GET /v1/jobs/{job}/view", "Long-polls for the next state that a party needs")
        .query::<ViewQuery>()
        .query::<WithSum>()
        .query::<WithTags>()
        .query::<WithChunks>(),
        send(
            "POST /v1/offers",
            "Offers a party to jobs, and returns the job to join",
            one::<Offer>(),
            one::<Offered>(),
        ),
        submit("POST /v1/jobs/{job}/parties", "Adds a party to a job, or records that it left")
        .query::<TagOffer>(),
        submit("POST /v1/jobs/{job}/key-posts", "Submits a holder's contribution to a threshold key"),
        exchange("POST /v1/jobs/{job}/bounds", "Commits a party to its header, or submits the proof of its bound"),
        submit("POST /v1/jobs/{job}/shares", "Submits a holder's partial decryption"),
        send(
            "POST /v1/jobs/{job}/submissions/{label}/{party}",
            "Starts or resumes an upload, from its header and chunk hashes",
            octets(),
            one::<MissingChunks>(),
        ),
        exchange("PUT /v1/jobs/{job}/submissions/{label}/{party}", "Uploads a submission with its header, and returns the receipt"),
        get(
            "GET /v1/jobs/{job}/submissions/{label}/{party}/missing",
            "Lists the missing chunks of an upload",
            one::<MissingChunks>(),
        ),
        submit("PUT /v1/jobs/{job}/submissions/{label}/{party}/chunks/{index}", "Uploads one chunk"),
        fetch("GET /v1/jobs/{job}/submissions/{label}/{party}/chunks/{index}", "Returns one chunk of a frozen submission"),
        fetch("GET /v1/jobs/{job}/submissions/{label}/{party}/leaves", "Returns the chunk hashes of a frozen submission")
        .query::<WithChunks>(),
        fetch("POST /v1/jobs/{job}/submissions/{label}/{party}/complete", "Completes an upload, and returns the receipt"),
        fetch("GET /v1/jobs/{job}/results/{round}/leaves", "Returns the chunk hashes of an opened sum")
        .query::<WithChunks>(),
        fetch("GET /v1/jobs/{job}/results/{round}/chunks/{index}", "Returns one chunk of an opened sum"),
        fetch("GET /v1/jobs/{job}/model", "Returns the signed model of an ended training whose sums may be erased"),
        fetch("GET /v1/jobs/{job}/model/tags", "Returns the tags with which parties have confirmed the signed model, 16 bytes each"),
        submit("POST /v1/jobs/{job}/vertical/messages", "Submits a party's message in a vertical job"),
        fetch("GET /v1/jobs/{job}/vertical/view", "Long-polls for the next state that a party of a vertical job needs")
        .query::<VerticalQuery>(),
        fetch("GET /v1/jobs/{job}/vertical/transfer", "Long-polls for the headers of the uploads with which the parties of a vertical job align their rows")
        .query::<VerticalQuery>(),
        fetch("GET /v1/jobs/{job}/vertical/sums/{label}", "Returns the sum of the ciphertexts of a frozen batch in a vertical job of boosted trees"),
        fetch("GET /v1/jobs/{job}/vertical/common/leaves", "Returns the chunk hashes of the list of common rows"),
        fetch("GET /v1/jobs/{job}/vertical/common/chunks/{index}", "Returns one chunk of the list of common rows"),
        exchange("POST /v1/jobs/{job}/payments", "Relays messages between a payment network and its banks"),
        get("GET /", "Redirects to the console", nothing()).with(303),
        get("GET /console", "Shows the jobs, newest first", page()),
        get("GET /console/jobs/{job}", "Shows the status of a job", page()),
        get("GET /console/jobs/{job}/found", "Shows the result of a job with a single sum", page()),
        get(
            "GET /console/jobs/{job}/cancel",
            "Asks for confirmation before a job is cancelled",
            page(),
        ),
        get("POST /console/jobs/{job}/cancel", "Cancels a job from the console", nothing())
            .with(303),
        get("GET /console/new", "Shows the form for a new job", page()),
        send("POST /console/new", "Creates a job from the form", form("file"), nothing()).with(303),
        get("GET /console/events", "Shows the audit log, newest first", page()),
        get(
            "GET /console/budgets",
            "Shows the privacy budget that each data set has spent",
            page(),
        ),
        get("GET /console/sso", "Redirects a user to the identity provider", nothing()).with(303),
        get(
            "GET /console/sso/back",
            "Logs in a user who returns from the identity provider",
            page(),
        ),
        get(
            "GET /console/changes",
            "Streams the number of the newest audit event, as server-sent events",
            text("text/event-stream"),
        ),
        send("POST /console/login", "Stores a token in a cookie", form("token"), nothing())
            .with(303),
        get("POST /console/logout", "Deletes the cookie with the token", nothing()).with(303),
        get("GET /console/style.css", "Returns the console's style sheet", text("text/css")),
        get(
            "GET /console/console.js",
            "Returns the script that refreshes pages",
            text("text/javascript"),
        ),
    ]);
    all
}

/// A form with one field.
fn form(field: &str) -> BodyContent {
    let schema = json!({
        "type": "object",
        "required": [field],
        "properties": { field: { "type": "string" } },
    });
    BodyContent::of("application/x-www-form-urlencoded", &schema)
}

#[cfg(test)]
mod tests;
