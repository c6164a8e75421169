//! `GET /v1/facts` and `GET /v1/events`: what happened and what happens, for operators and auditors.

pub mod log_routes;
pub mod redaction;
pub mod service_log;

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::extract::{Query, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse as _, Response};
use axum::routing::MethodFilter;
use axum::{BoxError, Extension, Json, Router};
use futures_util::{Stream, TryStreamExt as _, stream};
use quorate_runtime::store::{AuditEntry, Store, StoreError};
use serde::Deserialize;
use tokio::sync::{Semaphore, SemaphorePermit};
use utoipa::IntoParams;

use crate::access::AccessGuard;
use crate::access::rights::{Right, Routes};
use crate::http::Problem;
use crate::http::limits::Serving;
use crate::http::problem::Answer;

/// Facts of one answer.
const PAGE: u32 = 1000;
/// How often the log is read for those who watch it.
const TICK: Duration = Duration::from_millis(500);
/// After how long a watcher has to ask again.
const LONGEST: Duration = Duration::from_secs(600);
/// Places for those who watch: each keeps a connection, and reads the log all the time.
static PLACES: Semaphore = Semaphore::const_new(256);

/// Query of the route.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct AuditQuery {
    /// Sequence number after which to start.
    #[serde(default)]
    after: u64,
    /// Job whose audit events to return.
    job: Option<String>,
}

impl AuditQuery {
    async fn read(&self, store: &Store) -> Result<Vec<AuditEntry>, StoreError> {
        let facts = match &self.job {
            Some(job) => store.job_facts_since(job, self.after, PAGE).await,
            None => store.facts_since(self.after, PAGE).await,
        };
        facts.map(redaction::logged)
    }
}

/// The routes, for those who may watch.
pub fn routes(guard: &Arc<AccessGuard>, rights: &'static [Right]) -> Router {
    let routes = Routes::new(guard).on(MethodFilter::GET, "/v1/facts", rights, facts).on(
        MethodFilter::GET,
        "/v1/events",
        rights,
        events,
    );
    routes.done().with_state(Arc::clone(guard))
}

/// Up to 1000 facts after `after`, oldest first.
async fn facts(
    State(guard): State<Arc<AccessGuard>>,
    Query(query): Query<AuditQuery>,
) -> Answer<Json<Vec<AuditEntry>>> {
    Ok(Json(query.read(guard.store()).await?))
}

/// The facts after `after`, and each further one once it is committed, as server-sent events. Who comes back says in
/// `Last-Event-ID` what it had, as browsers do.
async fn events(
    State(guard): State<Arc<AccessGuard>>,
    Extension(serving): Extension<Serving>,
    Query(mut query): Query<AuditQuery>,
    headers: HeaderMap,
) -> Answer {
    let had = headers.get("last-event-id").and_then(|id| id.to_str().ok()?.parse().ok());
    query.after = had.unwrap_or(query.after);
    let event = |audit_event: AuditEntry| {
        Event::default().id(audit_event.seq.to_string()).json_data(audit_event)
    };
    let events = Watching::begin(guard, query, serving)?
        .pages()
        .map_ok(move |page| stream::iter(page.into_iter().map(event)))
        .map_err(axum::Error::new)
        .try_flatten();
    Ok(live(events))
}

/// The number of the newest fact, whenever there is one: that something happened, and not what.
pub async fn changes(guard: Arc<AccessGuard>, serving: Serving) -> Answer {
    // One is sent at once: something may have happened since the page was made.
    let after = guard.store().last_fact().await?.saturating_sub(1);
    let query = AuditQuery { after, job: None };
    let news = Watching::begin(guard, query, serving)?.pages().map_ok(|page| {
        let last = page.last().map_or(0, |audit_event| audit_event.seq);
        Event::default().data(last.to_string())
    });
    Ok(live(news))
}

/// Server-sent events. A proxy such as nginx would hold them back until some kilobytes are there, unless it is told not to.
fn live<E: Into<BoxError>>(
    events: impl Stream<Item = Result<Event, E>> + Send + 'static,
) -> Response {
    let events = Sse::new(events).keep_alive(KeepAlive::default());
    ([("x-accel-buffering", "no")], events).into_response()
}

/// Somebody who watches the log.
struct Watching {
    guard: Arc<AccessGuard>,
    query: AuditQuery,
    serving: Serving,
    until: Instant,
    _place: SemaphorePermit<'static>,
}

impl Watching {
    fn begin(
        guard: Arc<AccessGuard>,
        query: AuditQuery,
        serving: Serving,
    ) -> Result<Self, Problem> {
        let _place = PLACES.try_acquire().map_err(|_| {
            let why = "too many clients are streaming the audit log; poll /v1/facts instead, or try again later";
            Problem::new(StatusCode::SERVICE_UNAVAILABLE, "OVERLOADED", why)
        })?;
        let until = Instant::now() + LONGEST;
        Ok(Self { guard, query, serving, until, _place })
    }

    /// Facts as they are committed, until the server stops. The route's check ends the stream of a revoked caller.
    fn pages(self) -> impl Stream<Item = Result<Vec<AuditEntry>, StoreError>> {
        stream::try_unfold(self, async |mut this| {
            loop {
                if Instant::now() > this.until {
                    return Ok(None);
                }
                let page = this.query.read(this.guard.store()).await?;
                if let Some(last) = page.last() {
                    this.query.after = last.seq;
                    return Ok(Some((page, this)));
                }
                tokio::select! {
                    () = tokio::time::sleep(TICK) => {}
                    () = this.serving.is_over() => return Ok(None),
                }
            }
        })
    }
}
