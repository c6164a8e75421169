//! What every service's HTTP side shares: problems, limits, the accept loop, observation and bulk
//! transfer. Routes live with the services.
//!
//! A handler of a method other than `GET` and `HEAD` runs to its end even if its caller hangs up.

mod arrival;
pub mod blob;
mod client_roots;
pub mod limits;
pub mod observe;
pub mod peer_filter;
pub mod problem;
mod proxied;
pub mod serve;
mod stall;
pub mod tls;

use axum::Router;
use axum::extract::{DefaultBodyLimit, Request};
use axum::http::HeaderValue;
use axum::http::header::CACHE_CONTROL;
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::Response;
use axum::routing::get;
use quorate_runtime::services::wire_version::{WIRE_HEADER, WIRE_VERSION};

pub use limits::Limits;
pub use observe::Readiness;
pub use peer_filter::PeerFilter;
pub use problem::Problem;
pub(crate) use serve::LocalPeer;
pub use serve::{Access, HttpCaller, Server};

/// Wraps a service's routes into the application that [`Server::run`] serves: `/healthz`, `/readyz`
/// and `/metrics`, problems for unknown routes, wrong methods, rejected bodies and panics, access
/// control, load shedding, time-outs, request ids, access log and metrics.
pub fn app(
    routes: Router,
    limits: &Limits,
    access: impl Into<PeerFilter>,
    ready: Readiness,
) -> Router {
    let metrics = Router::new().route("/metrics", get(observe::client_metrics));
    guarded_app((routes, metrics), limits, access, ready)
}

/// The same with a route of its own for `/metrics`.
pub fn guarded_app(
    (routes, metrics): (Router, Router),
    limits: &Limits,
    access: impl Into<PeerFilter>,
    ready: Readiness,
) -> Router {
    let operations = Router::new()
        .route("/healthz", get(observe::healthz))
        .route("/readyz", get(move || observe::readyz(ready)))
        .merge(metrics);
    // Innermost first. Operators must see a service that sheds load, so shedding and time-outs are
    // on the service's own routes only.
    routes
        .layer(DefaultBodyLimit::max(limits.body_bytes))
        .layer(from_fn_with_state(limits.gate(), limits::work))
        .merge(operations)
        .fallback(problem::not_found)
        .method_not_allowed_fallback(problem::method_not_allowed)
        .layer(from_fn_with_state(access.into(), peer_filter::admit))
        .layer(from_fn(finish_answer))
        .layer(from_fn(observe::observe))
}

/// Turns errors and panics into problems, forbids caching, and adds the wire version. These steps share a layer, because every layer copies all inner
/// layers for each request.
async fn finish_answer(request: Request, next: Next) -> Response {
    let mut response = problem::catch_panic(problem::normalise(request, next)).await;
    // Proxies such as nginx would serve a stored answer to callers without a token.
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response.headers_mut().insert(WIRE_HEADER, WIRE_VERSION.into());
    response
}

#[cfg(test)]
mod blob_tests;
#[cfg(test)]
mod tests;
