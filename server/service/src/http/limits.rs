//! Bounds on what one client, or all of them, can make a service hold.

use std::panic::resume_unwind;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::{DefaultBodyLimit, Request, State};
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use bytes::{Bytes, BytesMut};
use futures_util::StreamExt;
use tokio::sync::{Semaphore, watch};
use tracing::Instrument as _;

use super::Problem;
use super::arrival::BodyProgress;

/// The bounds of one service.
#[derive(Clone, Debug)]
pub struct Limits {
    /// Connections at a time; further ones wait in the kernel's queue.
    pub connections: usize,
    /// Requests at a time; further ones are answered with `OVERLOADED`.
    pub requests: usize,
    /// Bytes of a body, unless a route says otherwise with [`body_limit`].
    pub body_bytes: usize,
    /// Bytes of the request line and headers.
    pub header_bytes: usize,
    /// Number of headers.
    pub headers: usize,
    /// Time for the headers of a request to arrive, also the longest idle time of a connection. The connections of a
    /// configured proxy have at least 620 s.
    pub header_timeout: Duration,
    /// Time for a request, its body included. A handler that only reads is dropped then; one that may
    /// change something goes on without its caller.
    pub request_timeout: Duration,
    /// Time for a peer to take bytes of the answer.
    pub write_timeout: Duration,
    /// Time for running requests to end once the service is told to stop.
    pub drain: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections: 1024,
            requests: 256,
            body_bytes: 256 << 10,
            header_bytes: 16 << 10,
            headers: 64,
            header_timeout: Duration::from_secs(30),
            request_timeout: Duration::from_secs(60),
            write_timeout: Duration::from_secs(30),
            drain: Duration::from_secs(9),
        }
    }
}

impl Limits {
    pub(super) fn gate(&self) -> RequestGate {
        RequestGate { places: Arc::new(Semaphore::new(self.requests)), limit: self.request_timeout }
    }
}

/// Places for requests, and how long each may take.
#[derive(Clone)]
pub(super) struct RequestGate {
    places: Arc<Semaphore>,
    limit: Duration,
}

/// The body limit of one route, for extractors; [`collect`] has its own.
pub fn body_limit(bytes: usize) -> DefaultBodyLimit {
    DefaultBodyLimit::max(bytes)
}

/// Runs a request's handler, and answers at once when all places are taken.
///
/// A caller may hang up at any moment, and its request is dropped then, wherever it waits. So whatever may
/// change something runs in a task of its own, to its end, and keeps its place until then.
pub(super) async fn work(
    State(gate): State<RequestGate>,
    request: Request,
    next: Next,
) -> Response {
    let Ok(place) = Arc::clone(&gate.places).try_acquire_owned() else {
        let detail = "too many concurrent requests";
        return Problem::new(StatusCode::SERVICE_UNAVAILABLE, "OVERLOADED", detail)
            .retry_after(1)
            .into_response();
    };
    let arrival = request.extensions().get::<BodyProgress>().cloned().unwrap_or_default();
    let serving = request.extensions().get::<Serving>().cloned();
    let only_reads = request.method().is_safe();
    let handler = async move {
        let _place = place;
        next.run(request).await
    };
    if only_reads {
        let done = tokio::time::timeout(gate.limit, handler).await;
        return done.unwrap_or_else(|_| too_slow().into_response());
    }
    let handler = async move {
        tokio::select! {
            response = handler => response,
            () = ended(serving) => stopped().into_response(),
        }
    };
    let mut task = quorate_runtime::ports::spawn(handler.in_current_span());
    match tokio::time::timeout(gate.limit, &mut task).await {
        Ok(Ok(response)) => response,
        Ok(Err(failed)) => match failed.try_into_panic() {
            Ok(panic) => resume_unwind(panic),
            Err(_) => stopped().into_response(),
        },
        // Nothing has begun before its body was there.
        Err(_) if arrival.is_reading() => {
            task.abort();
            timed_out().into_response()
        }
        Err(_) => too_slow().into_response(),
    }
}

/// Lives in each request for as long as its server does.
#[derive(Clone)]
pub struct Serving(pub(super) watch::Receiver<bool>);

impl Serving {
    /// Resolves when the server is told to stop: answers without an end end then.
    pub async fn is_over(&mut self) {
        drop(self.0.wait_for(|closing| *closing).await);
    }
}

/// Resolves when the server has ended: its handlers end with it, and leave the store to whoever comes next.
/// The body of another service's answer, if it has at most `most` bytes.
pub async fn bounded(mut answer: reqwest::Response, most: usize) -> anyhow::Result<Vec<u8>> {
    let mut body = Vec::new();
    while let Some(part) = answer.chunk().await.map_err(reqwest::Error::without_url)? {
        anyhow::ensure!(body.len() + part.len() <= most, "the response is too long");
        body.extend_from_slice(&part);
    }
    Ok(body)
}

async fn ended(serving: Option<Serving>) {
    match serving {
        Some(Serving(mut closing)) => while closing.changed().await.is_ok() {},
        None => std::future::pending().await,
    }
}

/// Reads a body of at most `max` bytes into one buffer of that size; each part must arrive within
/// `stall`.
///
/// # Errors
///
/// `BODY_TOO_LARGE`, `TIMED_OUT`, `BODY_CUT`.
pub async fn collect(body: Body, max: usize, stall: Duration) -> Result<Bytes, Problem> {
    let declared = usize::try_from(http_body_len(&body)).unwrap_or(usize::MAX);
    if declared > max {
        return Err(too_large(max));
    }
    let mut buffer = BytesMut::with_capacity(declared);
    let mut parts = body.into_data_stream();
    loop {
        let Ok(part) = tokio::time::timeout(stall, parts.next()).await else {
            return Err(timed_out());
        };
        match part {
            None => return Ok(buffer.freeze()),
            Some(Ok(part)) if buffer.len() + part.len() > max => return Err(too_large(max)),
            Some(Ok(part)) => buffer.extend_from_slice(&part),
            Some(Err(_)) => {
                let detail = "the body is truncated";
                return Err(Problem::new(StatusCode::BAD_REQUEST, "BODY_CUT", detail));
            }
        }
    }
}

/// The least number of bytes a body will have.
fn http_body_len(body: &Body) -> u64 {
    axum::body::HttpBody::size_hint(body).lower()
}

fn too_large(max: usize) -> Problem {
    let detail = format!("the body is longer than {max} bytes");
    Problem::new(StatusCode::PAYLOAD_TOO_LARGE, "BODY_TOO_LARGE", detail)
}

/// The caller was slow.
fn timed_out() -> Problem {
    Problem::new(StatusCode::REQUEST_TIMEOUT, "TIMED_OUT", "the request took too long")
}

fn stopped() -> Problem {
    Problem::new(StatusCode::SERVICE_UNAVAILABLE, "UNAVAILABLE", "the service is stopping")
}

/// This service was slow.
fn too_slow() -> Problem {
    let detail = "the service could not respond within the request timeout; try again";
    Problem::new(StatusCode::SERVICE_UNAVAILABLE, "TIMED_OUT", detail).retry_after(1)
}
