//! `GET /v1/openapi.json`: what a service answers to, in OpenAPI 3.1.
//!
//! Paths and roles are those of the stored table of routes, which a test asks of every route with every role. Each
//! service lists what its routes do.

mod operations;

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use axum::Router;
use axum::body::Bytes;
use axum::http::header::CONTENT_TYPE;
use axum::routing::MethodFilter;
use quorate_runtime::invitations::ServiceKind;
use serde_json::{Map, Value, json};
use utoipa::openapi::path::Parameter;
use utoipa::openapi::{RefOr, Schema};
use utoipa::{IntoParams, ToSchema};

use crate::access::AccessGuard;
use crate::access::rights::{Right, Routes};
use crate::http::problem::PROBLEM_JSON;
pub use operations::shared;

/// Service, method, path and roles of every route that asks who calls.
const ROUTES: &str = include_str!("../access/routes.txt");

/// The route, for everybody.
pub fn routes(guard: &Arc<AccessGuard>, list: fn() -> Vec<Operation>) -> Router {
    let kind = guard.service().kind;
    // Writing the document would take most of a service's start.
    let text = Arc::new(LazyLock::new(move || Bytes::from(document(kind, list()).to_string())));
    let answer = move || async move { ([(CONTENT_TYPE, "application/json")], Bytes::clone(&text)) };
    Routes::new(guard).on(MethodFilter::GET, "/v1/openapi.json", &[Right::Everyone], answer).done()
}

/// Something that is sent, and the schemas that it names.
#[derive(Default)]
pub struct BodyContent {
    /// By media type; empty for nothing.
    pub kinds: Map<String, Value>,
    parts: Vec<(String, RefOr<Schema>)>,
}

impl BodyContent {
    pub fn of(kind: &str, schema: &Value) -> Self {
        let kinds = Map::from_iter([(kind.to_owned(), json!({ "schema": schema }))]);
        Self { kinds, parts: Vec::new() }
    }
}

pub fn nothing() -> BodyContent {
    BodyContent::default()
}

/// A value as JSON.
pub fn one<T: ToSchema>() -> BodyContent {
    let name = T::name();
    let reference = json!({ "$ref": format!("#/components/schemas/{name}") });
    let mut content = BodyContent::of("application/json", &reference);
    T::schemas(&mut content.parts);
    content.parts.push((name.into_owned(), T::schema()));
    content
}

/// Values as JSON.
pub fn many<T: ToSchema>() -> BodyContent {
    let BodyContent { mut kinds, parts } = one::<T>();
    for content in kinds.values_mut() {
        content["schema"] = json!({ "type": "array", "items": content["schema"].take() });
    }
    BodyContent { kinds, parts }
}

/// A message or part of an object in the format of the wire.
pub fn octets() -> BodyContent {
    BodyContent::of("application/octet-stream", &json!({ "type": "string", "format": "binary" }))
}

pub fn text(kind: &str) -> BodyContent {
    BodyContent::of(kind, &json!({ "type": "string" }))
}

/// What a route does, takes and gives.
pub struct Operation {
    route: &'static str,
    does: &'static str,
    query: Vec<Parameter>,
    takes: BodyContent,
    gives: BodyContent,
    status: u16,
}

/// A route that takes nothing but its path.
pub fn get(route: &'static str, does: &'static str, gives: BodyContent) -> Operation {
    send(route, does, nothing(), gives)
}

/// A route that takes a body.
pub fn send(
    route: &'static str,
    does: &'static str,
    takes: BodyContent,
    gives: BodyContent,
) -> Operation {
    let status = if gives.kinds.is_empty() { 204 } else { 200 };
    Operation { route, does, query: Vec::new(), takes, gives, status }
}

/// A route that takes a message of the wire, and answers with another.
pub fn exchange(route: &'static str, does: &'static str) -> Operation {
    send(route, does, octets(), octets())
}

/// A route that takes a message of the wire, and gives nothing.
pub fn submit(route: &'static str, does: &'static str) -> Operation {
    send(route, does, octets(), nothing())
}

/// A route that gives a message of the wire, or a part of an object.
pub fn fetch(route: &'static str, does: &'static str) -> Operation {
    get(route, does, octets())
}

impl Operation {
    pub fn with(self, status: u16) -> Self {
        Self { status, ..self }
    }

    pub fn query<T: IntoParams>(mut self) -> Self {
        self.query.extend(T::into_params(|| None));
        self
    }

    /// As the document has it, for these roles.
    fn document(&self, roles: &str) -> Value {
        let (method, path) = self.route.split_once(' ').unwrap_or_default();
        let words =
            path.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
        let id = words.fold(method.to_lowercase(), |id, word| format!("{id}_{word}"));
        let named = path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));
        let mut parameters: Vec<Value> = named.map(parameter).collect();
        parameters.extend(self.query.iter().map(|parameter| json!(parameter)));
        let mut answer = json!({ "description": self.gives.about(self.status) });
        if !self.gives.kinds.is_empty() {
            answer["content"] = Value::Object(self.gives.kinds.clone());
        }
        let mut operation = json!({
            "operationId": id,
            "summary": self.does,
            "description": format!("Roles: {roles}."),
            "x-roles": roles.split(", ").collect::<Vec<_>>(),
            "responses": {
                self.status.to_string(): answer,
                "default": { "$ref": "#/components/responses/Problem" },
            },
        });
        if !parameters.is_empty() {
            operation["parameters"] = parameters.into();
        }
        if !self.takes.kinds.is_empty() {
            operation["requestBody"] = json!({ "required": true, "content": self.takes.kinds });
        }
        if roles == EVERYBODY {
            operation["security"] = json!([]);
        }
        operation
    }
}

impl BodyContent {
    fn about(&self, status: u16) -> &'static str {
        match status {
            201 => "Created.",
            303 => "Success. `Location` names the next page.",
            _ if self.kinds.is_empty() => "Success, without a body.",
            _ => "Success.",
        }
    }
}

const EVERYBODY: &str = "everybody";

/// A part of a path.
fn parameter(name: &str) -> Value {
    let hex = json!({ "type": "string", "pattern": "^[0-9a-f]{64}$" });
    let (what, schema) = match name {
        "job" => ("Id of the job.", hex),
        "label" => ("Label of one attempt of a round.", hex),
        "round" => ("Number of the round.", json!({ "type": "integer", "minimum": 0 })),
        "event" => ("Number of the audit event.", json!({ "type": "integer", "minimum": 1 })),
        "*path" => ("Path of the tile, such as `0/x001/234.p/8`.", json!({ "type": "string" })),
        "index" => ("Number of the chunk.", json!({ "type": "integer", "minimum": 0 })),
        _ => ("Name of the token or party.", json!({ "type": "string" })),
    };
    json!({ "name": name, "in": "path", "required": true, "description": what, "schema": schema })
}

/// The document of a service.
pub fn document(kind: ServiceKind, operations: Vec<Operation>) -> Value {
    let roles: BTreeMap<String, &str> = routes_of(kind).collect();
    let (mut paths, mut schemas) = (BTreeMap::<&str, Map<String, Value>>::new(), Map::new());
    for operation in operations {
        let roles = roles.get(operation.route).copied().unwrap_or(EVERYBODY);
        let (method, path) = operation.route.split_once(' ').unwrap_or_default();
        paths.entry(path).or_default().insert(method.to_lowercase(), operation.document(roles));
        let parts = operation.takes.parts.into_iter().chain(operation.gives.parts);
        schemas.extend(parts.map(|(name, schema)| (name, json!(schema))));
    }
    let problem = json!({
        "type": "object",
        "description": "An error (RFC 9457).",
        "required": ["type", "title", "status", "detail", "code"],
        "properties": {
            "type": { "type": "string", "format": "uri" },
            "title": { "type": "string" },
            "status": { "type": "integer" },
            "detail": { "type": "string", "description": "A description for human readers. Its wording can change." },
            "code": { "type": "string", "description": "A stable error code for programs." },
        },
    });
    schemas.insert("Problem".to_owned(), problem);
    let problem = json!({ "schema": { "$ref": "#/components/schemas/Problem" } });
    let mut document = json!({
        "openapi": "3.1.0",
        "info": {
            "title": format!("Quorate: {}", kind.as_str()),
            "version": env!("CARGO_PKG_VERSION"),
            "license": { "name": "MIT OR Apache-2.0", "identifier": "MIT OR Apache-2.0" },
        },
        "servers": [{ "url": "/" }],
        "security": [{ "token": [] }],
        "paths": paths,
        "components": {
            "schemas": schemas,
            "responses": {
                "Problem": { "description": "An error.", "content": { PROBLEM_JSON: problem } },
            },
            "securitySchemes": {
                "token": {
                    "type": "http",
                    "scheme": "bearer",
                    "description": "A token from `quorate token create`. Parties and services sign their own tokens. A service \
                     on a loopback address needs no token until it issues its first invitation or token.",
                },
            },
        },
    });
    plain(&mut document);
    document
}

/// The routes of the stored table, as `METHOD PATH`, with their roles.
pub fn routes_of(kind: ServiceKind) -> impl Iterator<Item = (String, &'static str)> {
    ROUTES.lines().filter_map(move |line| {
        let (method, rest) = line.strip_prefix(kind.as_str())?.trim_start().split_once(' ')?;
        let (path, roles) = rest.trim_start().split_once(' ')?;
        Some((format!("{method} {path}"), roles.trim()))
    })
}

/// Writes links of code comments as what they name.
fn plain(value: &mut Value) {
    match value {
        Value::Object(members) => {
            if let Some(Value::String(text)) = members.get_mut("description") {
                *text = unlinked(text);
            }
            members.values_mut().for_each(plain);
        }
        Value::Array(items) => items.iter_mut().for_each(plain),
        _ => {}
    }
}

fn unlinked(text: &str) -> String {
    let mut parts = text.split("[`");
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (name, rest) = part.split_once("`]").unwrap_or((part, ""));
        let target = rest.strip_prefix('(').and_then(|rest| rest.split_once(')'));
        out += &format!("`{name}`{}", target.map_or(rest, |(_, rest)| rest));
    }
    out
}

#[cfg(test)]
mod tests {
    use super::unlinked;

    #[test]
    fn links_of_comments_become_names() {
        let text = "Table `[sum]` of a [`JobSpec`](super::JobSpec), at most [`MAX`]; (see it)";
        assert_eq!(unlinked(text), "Table `[sum]` of a `JobSpec`, at most `MAX`; (see it)");
    }
}
