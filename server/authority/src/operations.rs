//! What each route of the authority does, for its OpenAPI document.

use quorate_protocols::internal::{BudgetQuery, GivenDataSet};
use quorate_protocols::policy::Spent;
use quorate_protocols::tlog::exchange::{LogUpdate, PartyCosignatures, RelayedQuery};
use quorate_runtime::api::{AuthorityInfo, ListedParty, NewBackup, NewInvitation, NewLine};
use quorate_runtime::blob::WithChunks;
use quorate_service::openapi::{
    Operation, exchange, fetch, get, many, nothing, octets, one, send, shared, submit, text,
};

pub fn list() -> Vec<Operation> {
    let mut all = shared();
    all.extend([
        send(
            "POST /v1/log/updates",
            "Returns the newest checkpoint and a release, which the aggregator relays to a party",
            one::<RelayedQuery>(),
            one::<LogUpdate>(),
        ),
        exchange(
            "POST /v1/positions",
            "Exchanges the signed store checkpoints that reveal an older copy of either store",
        ),
        send(
            "POST /v1/log/cosignatures",
            "Keeps a party's cosignatures of this log, which the aggregator forwards",
            one::<PartyCosignatures>(),
            nothing(),
        )
        .with(204),
        fetch("GET /v1/log/jobs/{job}", "Returns a job's manifest with this authority's approval"),
        fetch("GET /v1/log/sets/{set}", "Returns the signed set of contributors with this hash"),
        get("GET /v1/authority", "Returns the identity of the authority", one::<AuthorityInfo>()),
        fetch(
            "GET /v1/authority/successions",
            "Returns the authority's earlier keys, each with its signature on the next key",
        ),
        fetch(
            "GET /v1/authority/jobs",
            "Returns hashes of the jobs that the authority took part in or has taken over",
        ),
        fetch(
            "GET /v1/authority/losses",
            "Returns the losses of sums that operators have accepted",
        ),
        fetch(
            "GET /v1/authority/models",
            "Returns the kept models, with the authorities that they need",
        ),
        exchange("POST /v1/enrollments", "Enrols the keys of a party or of the aggregator"),
        fetch("GET /v1/authority/encapsulation-key", "Returns the authority's signed X-Wing key"),
        submit("POST /v1/encapsulations", "Moves a party to hybrid keys with this authority")
            .with(204),
        fetch(
            "GET /v1/jobs/{job}/tag-keys/{party}",
            "Returns a share of the key that verifies totals, encrypted for one party",
        ),
        send(
            "POST /v1/invitations",
            "Creates invitations",
            one::<NewInvitation>(),
            many::<NewLine>(),
        )
        .with(201),
        get("GET /v1/parties", "Lists all parties", many::<ListedParty>()),
        get("DELETE /v1/forests/{job}", "Retires the forest of a payments training", nothing()),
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
        submit(
            "POST /v1/consents",
            "Records an owner's signed decision on whether others may learn a data set's figures",
        )
        .with(204),
        fetch(
            "GET /v1/accounts",
            "Returns all charges to privacy budgets, for another authority to compare",
        ),
        fetch(
            "GET /v1/history",
            "Returns the parties and the history of sums, for another authority to compare",
        ),
        send(
            "POST /v1/backup",
            "Returns a backup, encrypted to the keys in the authority's settings",
            one::<NewBackup>(),
            octets(),
        ),
        exchange("POST /v1/jobs", "Approves the manifest of a job"),
        exchange(
            "POST /v1/jobs/{job}/promises",
            "Returns a prepare vote for a frozen set of contributors",
        ),
        exchange(
            "POST /v1/jobs/{job}/keys",
            "Releases the functional key for a set that has all prepare votes",
        )
        .query::<WithChunks>(),
        exchange(
            "POST /v1/jobs/{job}/releases/long",
            "Votes for a frozen set and streams its long key at once, as a job's only authority",
        ),
        exchange("POST /v1/jobs/{job}/bounds", "Answers a party's proof of its bound"),
        exchange(
            "POST /v1/jobs/{job}/search",
            "Takes a step of the search for the splits of sealed trees",
        ),
        exchange(
            "POST /v1/jobs/{job}/releases",
            "Votes for a frozen set and releases its key at once, as a job's only authority",
        ),
        fetch(
            "GET /v1/jobs/{job}/keys/{label}/leaves",
            "Returns the chunk hashes of a functional key",
        )
        .query::<WithChunks>(),
        fetch(
            "GET /v1/jobs/{job}/keys/{label}/chunks/{index}",
            "Returns one chunk of a functional key",
        ),
        exchange("POST /v1/jobs/{job}/key-posts", "Exchanges the contributions to a threshold key"),
        submit(
            "POST /v1/jobs/{job}/end",
            "Erases the key share of a threshold or payments job that has ended",
        ),
        exchange(
            "POST /v1/jobs/{job}/tombstones",
            "Aborts an attempt or a job, and returns the abort certificate",
        ),
        exchange(
            "POST /v1/jobs/{job}/vertical",
            "Evaluates blinded identifiers and releases keys for a vertical job",
        ),
        exchange("POST /v1/jobs/{job}/payments", "Handles the messages of a payments job"),
        exchange("POST /v1/jobs/{job}/charges", "Charges a version of a payments training"),
        submit("POST /v1/jobs/{job}/retirement", "Retires a payments model at a bank's request")
            .with(204),
    ]);
    all
}
