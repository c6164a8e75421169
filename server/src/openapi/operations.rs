//! What each route does.

use quorate_client::api::{
    AggregatorInfo, AuthorityInfo, BudgetQuery, Checkup, CreateQuery, FrozenRound, GivenDataSet,
    JobCompanions, JobCreated, JobFile, JobStatus, JobsQuery, ListedParty, NewBackup,
    NewInvitation, NewLine, Offer, Offered, PackagesRequest, RoundReport, TokenDetails,
    TokenRequest, VerticalQuery, ViewQuery, WithSum, job_examples,
};
use quorate_client::bulk::Missing;
use quorate_client::store::LoggedFact;
use quorate_protocols::policy::Spent;
use serde_json::json;

use super::{Content, Operation, get, many, nothing, octets, one, send, service, text};
use crate::access::PersonQuery;
use crate::aggregator::PageQuery;
use crate::facts::FactsQuery;

/// Those of every service.
fn shared() -> Vec<Operation> {
    let made = json!({
        "type": "object",
        "required": ["line", "expires_s"],
        "properties": {
            "line": { "type": "string", "description": "The token, which is shown this once." },
            "expires_s": { "type": "integer", "description": "When it ends, in seconds since 1970." },
        },
    });
    let made = Content::of("application/json", &made);
    vec![
        get("GET /healthz", "Whether the process lives", text("text/plain")),
        get("GET /readyz", "Whether the service can work", text("text/plain")),
        get("GET /metrics", "Figures for Prometheus", text("text/plain")),
        get("GET /v1/openapi.json", "This document", one::<serde_json::Value>()),
        get(
            "GET /v1/doctor",
            "What is wrong with the service, or could be safer",
            one::<Checkup>(),
        ),
        get(
            "GET /v1/facts",
            "What was committed, up to 1,000 facts, oldest first",
            many::<LoggedFact>(),
        )
        .query::<FactsQuery>(),
        get(
            "GET /v1/events",
            "The same as server-sent events, and each further fact once it is committed",
            text("text/event-stream"),
        )
        .query::<FactsQuery>(),
        get("GET /v1/tokens", "The tokens of people and programs", many::<TokenDetails>()),
        get(
            "DELETE /v1/tokens",
            "Revokes all tokens that stem from a person",
            many::<TokenDetails>(),
        )
        .query::<PersonQuery>(),
        send("POST /v1/tokens", "Makes a token", one::<TokenRequest>(), made).with(201),
        get("DELETE /v1/tokens/{name}", "Revokes a token", nothing()),
    ]
}

pub(super) fn aggregator() -> Vec<Operation> {
    let mut job = one::<JobFile>();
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
            "Who the aggregator is, and its authorities",
            service::<AggregatorInfo>(),
        ),
        get(
            "POST /v1/invitations",
            "The line by which others know this aggregator",
            many::<NewLine>(),
        )
        .with(201),
        send("POST /v1/jobs", "Creates a job", job, one::<JobCreated>())
            .with(201)
            .query::<CreateQuery>(),
        get(
            "GET /v1/jobs",
            "All jobs, oldest first; their own for creators of jobs",
            many::<JobStatus>(),
        )
        .query::<JobsQuery>()
        .query::<PageQuery>(),
        send(
            "POST /v1/packages",
            "The packages of several jobs",
            one::<PackagesRequest>(),
            octets(),
        ),
        get("GET /v1/jobs/{job}", "Where a job stands", one::<JobStatus>()),
        get("DELETE /v1/jobs/{job}", "Ends a job for good", one::<JobStatus>()),
        get("DELETE /v1/jobs/{job}/data", "Erases an ended job, with its sums", one::<JobStatus>()),
        get("GET /v1/jobs/{job}/frozen", "Who stood behind each opened sum", many::<FrozenRound>()),
        get("GET /v1/jobs/{job}/report", "What each opened round cost", many::<RoundReport>()),
        get("GET /v1/jobs/{job}/package", "The manifest and the keys of a job", octets()),
        get("GET /v1/jobs/{job}/tombstones", "What the authorities signed at its end", octets()),
        get(
            "GET /v1/jobs/{job}/companions",
            "Whose changed tables wait until more tables have changed",
            one::<JobCompanions>(),
        ),
        get("GET /v1/jobs/{job}/view", "What a party waits for, by long poll", octets())
            .query::<ViewQuery>()
            .query::<WithSum>(),
        send("POST /v1/offers", "A party looks for work", one::<Offer>(), one::<Offered>()),
        send("POST /v1/jobs/{job}/parties", "A party joins or leaves a job", octets(), nothing()),
        send(
            "POST /v1/jobs/{job}/key-posts",
            "A holder's part of a threshold key",
            octets(),
            nothing(),
        ),
        send("POST /v1/jobs/{job}/shares", "A holder's partial decryption", octets(), nothing()),
        send(
            "POST /v1/jobs/{job}/submissions/{label}/{party}",
            "Opens an upload by its header and the hashes of its chunks, or goes on with it",
            octets(),
            one::<Missing>(),
        ),
        send(
            "PUT /v1/jobs/{job}/submissions/{label}/{party}",
            "A short submission with its header; the answer is the receipt",
            octets(),
            octets(),
        ),
        get(
            "GET /v1/jobs/{job}/submissions/{label}/{party}/missing",
            "Chunks that have not arrived",
            one::<Missing>(),
        ),
        send(
            "PUT /v1/jobs/{job}/submissions/{label}/{party}/chunks/{index}",
            "A chunk of an upload",
            octets(),
            nothing(),
        ),
        get(
            "GET /v1/jobs/{job}/submissions/{label}/{party}/chunks/{index}",
            "A chunk of a frozen submission",
            octets(),
        ),
        get(
            "GET /v1/jobs/{job}/submissions/{label}/{party}/leaves",
            "The hashes of a frozen submission's chunks",
            octets(),
        ),
        get(
            "POST /v1/jobs/{job}/submissions/{label}/{party}/complete",
            "Ends an upload; the answer is the receipt",
            octets(),
        ),
        get(
            "GET /v1/jobs/{job}/results/{round}/leaves",
            "The hashes of an opened sum's chunks",
            octets(),
        ),
        get(
            "GET /v1/jobs/{job}/results/{round}/chunks/{index}",
            "A chunk of an opened sum",
            octets(),
        ),
        send(
            "POST /v1/jobs/{job}/vertical/messages",
            "A message of a party whose columns are its own",
            octets(),
            nothing(),
        ),
        get(
            "GET /v1/jobs/{job}/vertical/view",
            "What such a party waits for, by long poll",
            octets(),
        )
        .query::<VerticalQuery>(),
        get(
            "GET /v1/jobs/{job}/vertical/common/leaves",
            "The hashes of the chunks of the rows that all have",
            octets(),
        ),
        get(
            "GET /v1/jobs/{job}/vertical/common/chunks/{index}",
            "A chunk of the rows that all have",
            octets(),
        ),
        send(
            "POST /v1/jobs/{job}/payments",
            "Letters between a payment network and its banks",
            octets(),
            octets(),
        ),
        get("GET /console", "Page: jobs, the newest first", page()),
        get("GET /console/jobs/{job}", "Page: where a job stands", page()),
        get("GET /console/jobs/{job}/found", "Page: what a job of one sum found", page()),
        get("GET /console/jobs/{job}/cancel", "Page: whether a job is really to end", page()),
        get("POST /console/jobs/{job}/cancel", "Ends a job, from its page", nothing()).with(303),
        get("GET /console/new", "Page: the form of a new job", page()),
        send("POST /console/new", "Creates a job, from the form", form("file"), nothing())
            .with(303),
        get("GET /console/events", "Page: facts, the newest first", page()),
        get("GET /console/budgets", "Page: what noise has cost each data set", page()),
        get("GET /console/sso", "Sends a person to the provider of logins", nothing()).with(303),
        get("GET /console/sso/back", "Logs in a person whom the provider sends back", page()),
        get(
            "GET /console/changes",
            "The number of the newest fact, as server-sent events",
            text("text/event-stream"),
        ),
        send("POST /console/login", "Keeps a token in a cookie", form("token"), nothing())
            .with(303),
        get("POST /console/logout", "Forgets the token", nothing()).with(303),
        get("GET /console/style.css", "How pages look", text("text/css")),
        get("GET /console/console.js", "Renews pages", text("text/javascript")),
    ]);
    all
}

/// A form with one field.
fn form(field: &str) -> Content {
    let schema = json!({
        "type": "object",
        "required": [field],
        "properties": { field: { "type": "string" } },
    });
    Content::of("application/x-www-form-urlencoded", &schema)
}

pub(super) fn authority() -> Vec<Operation> {
    let mut all = shared();
    all.extend([
        get("GET /v1/authority", "Who the authority is", service::<AuthorityInfo>()),
        get(
            "GET /v1/authority/successions",
            "Its earlier keys, each signed over to the next",
            octets(),
        ),
        send(
            "POST /v1/enrollments",
            "Enrols the keys of a party or of the aggregator",
            octets(),
            octets(),
        ),
        send(
            "POST /v1/invitations",
            "Makes invitations",
            one::<NewInvitation>(),
            many::<NewLine>(),
        )
        .with(201),
        get("GET /v1/parties", "All parties", many::<ListedParty>()),
        get("DELETE /v1/parties/{party}", "Removes a party from all further rounds", nothing()),
        send(
            "POST /v1/services",
            "Names the aggregator, by the line of its address",
            text("text/plain"),
            nothing(),
        ),
        get("GET /v1/budget", "What was spent on each data set", many::<Spent>())
            .query::<BudgetQuery>(),
        get(
            "GET /v1/parties/{party}/data-sets",
            "The data sets of a party that sums were opened over",
            many::<GivenDataSet>(),
        ),
        send(
            "POST /v1/consents",
            "The signed decision of a data set's owner whether others may learn its figures",
            octets(),
            nothing(),
        )
        .with(204),
        get("GET /v1/accounts", "Every charge, for another authority to compare", octets()),
        send(
            "POST /v1/backup",
            "A backup that keys of the authority's settings open",
            one::<NewBackup>(),
            octets(),
        ),
        send("POST /v1/jobs", "The manifest of a job, to be approved", octets(), octets()),
        send(
            "POST /v1/jobs/{job}/promises",
            "A frozen set, to be promised a key",
            octets(),
            octets(),
        ),
        send("POST /v1/jobs/{job}/keys", "Asks for the key of a promised set", octets(), octets()),
        send(
            "POST /v1/jobs/{job}/releases",
            "A frozen set, to be promised a key and given it at once by a job's only authority",
            octets(),
            octets(),
        ),
        get("GET /v1/jobs/{job}/keys/{label}/leaves", "The hashes of a key's chunks", octets()),
        get("GET /v1/jobs/{job}/keys/{label}/chunks/{index}", "A chunk of a key", octets()),
        send("POST /v1/jobs/{job}/key-posts", "The parts of a threshold key", octets(), octets()),
        send(
            "POST /v1/jobs/{job}/tombstones",
            "Ends a job, and all keys of it",
            octets(),
            octets(),
        ),
        send(
            "POST /v1/jobs/{job}/vertical",
            "Identifiers to be evaluated, and keys of jobs whose parties hold columns",
            octets(),
            octets(),
        ),
        send("POST /v1/jobs/{job}/payments", "Letters of a payments job", octets(), octets()),
    ]);
    all
}
