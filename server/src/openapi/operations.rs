//! What each route does.

use quorate_client::api::{
    AggregatorInfo, AuthorityInfo, BudgetQuery, Checkup, CreateQuery, FrozenRound, GivenDataSet,
    JobCompanions, JobCreated, JobFile, JobStatus, JobsQuery, ListedParty, NewBackup,
    NewInvitation, NewLine, Offer, Offered, PackagesRequest, RoundReport, TokenDetails,
    TokenRequest, VerticalQuery, ViewQuery, WithSum, job_examples,
};
use quorate_client::blob::{MissingChunks, WithChunks};
use quorate_client::store::AuditEntry;
use quorate_protocols::policy::Spent;
use quorate_protocols::tlog::entry::SaltedEvent;
use quorate_protocols::tlog::exchange::{
    CheckpointQuery, LogUpdate, PartyCosignatures, RelayedQuery,
};
use serde_json::json;

use super::{BodyContent, Operation, get, many, nothing, octets, one, send, service, text};
use crate::access::PersonQuery;
use crate::aggregator::PageQuery;
use crate::aggregator::ResultEntry;
use crate::audit_log::AuditQuery;
use crate::audit_log::log_routes::{EventReceipt, SaltedQuery};

/// Those of every service.
fn shared() -> Vec<Operation> {
    let made = json!({
        "type": "object",
        "required": ["line", "expires_s"],
        "properties": {
            "line": { "type": "string", "description": "The token. The service returns it only once." },
            "expires_s": { "type": "integer", "description": "Expiry time, in seconds since 1970." },
        },
    });
    let made = BodyContent::of("application/json", &made);
    vec![
        get("GET /healthz", "Checks that the process is alive", text("text/plain")),
        get(
            "GET /readyz",
            "Checks that the store and its bucket accept writes, and that an aggregator has reached \
             every authority",
            text("text/plain"),
        ),
        get("GET /metrics", "Returns metrics for Prometheus", text("text/plain")),
        get(
            "GET /v1/openapi.json",
            "Returns this list of routes and roles in OpenAPI 3.1",
            one::<serde_json::Value>(),
        ),
        get("GET /v1/doctor", "Diagnoses the service and suggests fixes", one::<Checkup>()),
        get(
            "GET /v1/facts",
            "Returns up to 1,000 audit events, oldest first",
            many::<AuditEntry>(),
        )
        .query::<AuditQuery>(),
        get(
            "GET /v1/events",
            "Streams audit events as server-sent events, as they are committed",
            text("text/event-stream"),
        )
        .query::<AuditQuery>(),
        get(
            "GET /log/checkpoint",
            "Returns the newest signed checkpoint of the verifiable log",
            text("text/plain"),
        ),
        get("GET /log/tile/{*path}", "Returns a tile of hashes or a bundle of entries", octets()),
        get(
            "GET /v1/log/cosignatures",
            "Returns the checkpoints that each party cosigned last",
            BodyContent::of(
                "application/json",
                &json!({ "type": "array", "items": { "type": "string" } }),
            ),
        ),
        get(
            "GET /v1/log/events",
            "Returns up to 1,000 audit events with the salts of their entries",
            many::<SaltedEvent>(),
        )
        .query::<SaltedQuery>(),
        get(
            "GET /v1/log/receipts/{event}",
            "Proves that an audit event is in the verifiable log",
            one::<EventReceipt>(),
        ),
        get("GET /v1/tokens", "Lists the tokens of users and programs", many::<TokenDetails>()),
        get(
            "DELETE /v1/tokens",
            "Revokes a user's token and all tokens that derive from it",
            many::<TokenDetails>(),
        )
        .query::<PersonQuery>(),
        send("POST /v1/tokens", "Creates a token", one::<TokenRequest>(), made).with(201),
        get("DELETE /v1/tokens/{name}", "Revokes a token", nothing()),
        get(
            "POST /v1/tokens/{name}/keep",
            "Ends the suspension of a token after a restore",
            nothing(),
        ),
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
            "Returns the identity of the aggregator and its authorities",
            service::<AggregatorInfo>(),
        ),
        get("POST /v1/invitations", "Returns the aggregator's invitation", many::<NewLine>())
            .with(201),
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
        get(
            "GET /v1/accounts",
            "Returns the most that all jobs may have cost, including erased jobs, for a recovered authority",
            octets(),
        ),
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
        get("GET /v1/jobs/{job}/package", "Returns the manifest and the keys of a job", octets()),
        get(
            "GET /v1/jobs/{job}/tombstones",
            "Returns the abort certificates that the authorities signed when the job ended",
            octets(),
        ),
        get(
            "GET /v1/jobs/{job}/companions",
            "Lists the parties whose changed tables are held back until more tables change",
            one::<JobCompanions>(),
        ),
        get(
            "GET /v1/jobs/{job}/view",
            "Long-polls for the next state that a party needs",
            octets(),
        )
        .query::<ViewQuery>()
        .query::<WithSum>()
        .query::<WithChunks>(),
        send(
            "POST /v1/offers",
            "Offers a party to jobs, and returns the job to join",
            one::<Offer>(),
            one::<Offered>(),
        ),
        send(
            "POST /v1/jobs/{job}/parties",
            "Adds a party to a job, or records that it left",
            octets(),
            nothing(),
        ),
        send(
            "POST /v1/jobs/{job}/key-posts",
            "Submits a holder's contribution to a threshold key",
            octets(),
            nothing(),
        ),
        send(
            "POST /v1/jobs/{job}/bounds",
            "Commits a party to its header, or submits the proof of its bound",
            octets(),
            octets(),
        ),
        send(
            "POST /v1/jobs/{job}/shares",
            "Submits a holder's partial decryption",
            octets(),
            nothing(),
        ),
        send(
            "POST /v1/jobs/{job}/submissions/{label}/{party}",
            "Starts or resumes an upload, from its header and chunk hashes",
            octets(),
            one::<MissingChunks>(),
        ),
        send(
            "PUT /v1/jobs/{job}/submissions/{label}/{party}",
            "Uploads a submission with its header, and returns the receipt",
            octets(),
            octets(),
        ),
        get(
            "GET /v1/jobs/{job}/submissions/{label}/{party}/missing",
            "Lists the missing chunks of an upload",
            one::<MissingChunks>(),
        ),
        send(
            "PUT /v1/jobs/{job}/submissions/{label}/{party}/chunks/{index}",
            "Uploads one chunk",
            octets(),
            nothing(),
        ),
        get(
            "GET /v1/jobs/{job}/submissions/{label}/{party}/chunks/{index}",
            "Returns one chunk of a frozen submission",
            octets(),
        ),
        get(
            "GET /v1/jobs/{job}/submissions/{label}/{party}/leaves",
            "Returns the chunk hashes of a frozen submission",
            octets(),
        )
        .query::<WithChunks>(),
        get(
            "POST /v1/jobs/{job}/submissions/{label}/{party}/complete",
            "Completes an upload, and returns the receipt",
            octets(),
        ),
        get(
            "GET /v1/jobs/{job}/results/{round}/leaves",
            "Returns the chunk hashes of an opened sum",
            octets(),
        )
        .query::<WithChunks>(),
        get(
            "GET /v1/jobs/{job}/results/{round}/chunks/{index}",
            "Returns one chunk of an opened sum",
            octets(),
        ),
        get(
            "GET /v1/jobs/{job}/model",
            "Returns the signed model of an ended training whose sums may be erased",
            octets(),
        ),
        send(
            "POST /v1/jobs/{job}/vertical/messages",
            "Submits a party's message in a vertical job",
            octets(),
            nothing(),
        ),
        get(
            "GET /v1/jobs/{job}/vertical/view",
            "Long-polls for the next state that a party of a vertical job needs",
            octets(),
        )
        .query::<VerticalQuery>(),
        get(
            "GET /v1/jobs/{job}/vertical/sums/{label}",
            "Returns the sum of the ciphertexts of a frozen batch in a vertical job of boosted trees",
            octets(),
        ),
        get(
            "GET /v1/jobs/{job}/vertical/common/leaves",
            "Returns the chunk hashes of the list of common rows",
            octets(),
        ),
        get(
            "GET /v1/jobs/{job}/vertical/common/chunks/{index}",
            "Returns one chunk of the list of common rows",
            octets(),
        ),
        send(
            "POST /v1/jobs/{job}/payments",
            "Relays messages between a payment network and its banks",
            octets(),
            octets(),
        ),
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

pub(super) fn authority() -> Vec<Operation> {
    let mut all = shared();
    all.extend([
        send(
            "POST /v1/log/updates",
            "Returns the newest checkpoint and a release, which the aggregator relays to a party",
            one::<RelayedQuery>(),
            one::<LogUpdate>(),
        ),
        get(
            "GET /v1/authority",
            "Returns the identity of the authority",
            service::<AuthorityInfo>(),
        ),
        get(
            "GET /v1/authority/successions",
            "Returns the authority's earlier keys, each with its signature on the next key",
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
            "Creates invitations",
            one::<NewInvitation>(),
            many::<NewLine>(),
        )
        .with(201),
        get("GET /v1/parties", "Lists all parties", many::<ListedParty>()),
        get("DELETE /v1/parties/{party}", "Removes a party from all future rounds", nothing()),
        send(
            "POST /v1/services",
            "Registers the aggregator from its invitation",
            text("text/plain"),
            nothing(),
        ),
        get(
            "GET /v1/budget",
            "Returns the privacy budget that each data set has spent",
            many::<Spent>(),
        )
        .query::<BudgetQuery>(),
        get(
            "GET /v1/parties/{party}/data-sets",
            "Lists a party's data sets that opened sums have included",
            many::<GivenDataSet>(),
        ),
        send(
            "POST /v1/consents",
            "Records an owner's signed decision on whether others may learn a data set's figures",
            octets(),
            nothing(),
        )
        .with(204),
        get(
            "GET /v1/accounts",
            "Returns all charges to privacy budgets, for another authority to compare",
            octets(),
        ),
        get(
            "GET /v1/history",
            "Returns the parties and the history of sums, for another authority to compare",
            octets(),
        ),
        send(
            "POST /v1/backup",
            "Returns a backup, encrypted to the keys in the authority's settings",
            one::<NewBackup>(),
            octets(),
        ),
        send("POST /v1/jobs", "Approves the manifest of a job", octets(), octets()),
        send(
            "POST /v1/jobs/{job}/promises",
            "Returns a prepare vote for a frozen set of contributors",
            octets(),
            octets(),
        ),
        send(
            "POST /v1/jobs/{job}/keys",
            "Releases the functional key for a set that has all prepare votes",
            octets(),
            octets(),
        )
        .query::<WithChunks>(),
        send(
            "POST /v1/jobs/{job}/releases/long",
            "Votes for a frozen set and streams its long key at once, as a job's only authority",
            octets(),
            octets(),
        ),
        send(
            "POST /v1/jobs/{job}/bounds",
            "Answers a party's proof of its bound",
            octets(),
            octets(),
        ),
        send(
            "POST /v1/jobs/{job}/releases",
            "Votes for a frozen set and releases its key at once, as a job's only authority",
            octets(),
            octets(),
        ),
        get(
            "GET /v1/jobs/{job}/keys/{label}/leaves",
            "Returns the chunk hashes of a functional key",
            octets(),
        )
        .query::<WithChunks>(),
        get(
            "GET /v1/jobs/{job}/keys/{label}/chunks/{index}",
            "Returns one chunk of a functional key",
            octets(),
        ),
        send(
            "POST /v1/jobs/{job}/key-posts",
            "Exchanges the contributions to a threshold key",
            octets(),
            octets(),
        ),
        send(
            "POST /v1/jobs/{job}/tombstones",
            "Aborts an attempt or a job, and returns the abort certificate",
            octets(),
            octets(),
        ),
        send(
            "POST /v1/jobs/{job}/vertical",
            "Evaluates blinded identifiers and releases keys for a vertical job",
            octets(),
            octets(),
        ),
        send(
            "POST /v1/jobs/{job}/payments",
            "Handles the messages of a payments job",
            octets(),
            octets(),
        ),
    ]);
    all
}
