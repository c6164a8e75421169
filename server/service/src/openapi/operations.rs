//! What each route of both services does.

use quorate_protocols::tlog::entry::SaltedEvent;
use quorate_runtime::api::{Checkup, TokenDetails, TokenRequest};
use quorate_runtime::store::AuditEntry;
use serde_json::json;

use super::{BodyContent, Operation, get, many, nothing, octets, one, send, text};
use crate::access::PersonQuery;
use crate::audit_log::AuditQuery;
use crate::audit_log::log_routes::{EventReceipt, SaltedQuery};

/// Those of every service.
pub fn shared() -> Vec<Operation> {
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
