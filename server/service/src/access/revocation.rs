//! Ends long polls and streams whose credential is revoked while they are open.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::extract::{RawPathParams, Request};
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use futures_util::{StreamExt as _, stream};
use quorate_crypto::keys::VerifyKey;
use tokio::sync::mpsc;

use super::rights::{Right, allowed};
use super::{AccessGuard, Principal, reject_unknown};
use crate::http::Problem;

/// Header of an authority's responses about jobs. Its value changes when a party is removed or gets new keys.
pub const REVOCATIONS_HEADER: &str = "quorate-revocations";
/// Value of [`REVOCATIONS_HEADER`] while no party is removed or has replaced its keys.
pub const NO_REVOCATIONS: &str = "0";
/// Header of the aggregator's requests about jobs: its newest checkpoint of the authority, in hexadecimal.
pub const POSITION_HEADER: &str = "quorate-position";

/// How often the credential of a waiting request is checked.
const CHECK: Duration = Duration::from_secs(1);
/// Maximum number of events that one check covers.
const EVENTS_PER_CHECK: usize = 1000;

/// A caller that was admitted to a route.
pub(super) struct AdmittedCaller {
    pub(super) guard: Arc<AccessGuard>,
    pub(super) rights: &'static [Right],
    pub(super) params: RawPathParams,
    pub(super) headers: HeaderMap,
    pub(super) is_read: bool,
    pub(super) principal: Principal,
    /// The key that signed the token of a party or service.
    pub(super) key: Option<VerifyKey>,
}

impl AdmittedCaller {
    /// Runs the handler, and withholds its response if the credential was revoked in the meantime.
    pub(super) async fn serve(self, request: Request, next: Next) -> Response {
        let response = if self.is_read {
            tokio::select! {
                biased;
                response = next.run(request) => response,
                problem = self.wait_for_revocation() => return problem.into_response(),
            }
        } else {
            // A write must not stop halfway.
            next.run(request).await
        };
        if response.headers().get(CONTENT_TYPE).is_some_and(|kind| kind == "text/event-stream") {
            return response.map(|events| self.guard_events(events));
        }
        let status = response.status();
        let may_hold_sum = (self.key.is_some() || self.rights.contains(&Right::Member))
            && status.is_success()
            && status != StatusCode::NO_CONTENT;
        if may_hold_sum && let Err(problem) = self.confirm_now().await {
            return problem.into_response();
        }
        response
    }

    /// Fails if the credential is no longer valid.
    async fn confirm(&self) -> Result<(), Problem> {
        match &self.principal {
            // The token may have expired while the request waited, so only its key is compared.
            Principal::Peer(subject) => {
                let current = self.guard.people()?.key(subject, false).await?;
                if current == self.key { Ok(()) } else { Err(reject_unknown(subject)) }
            }
            // If an open service has closed in the meantime, a caller with a credential continues.
            Principal::Anyone | Principal::Holder { .. } => {
                let request = (self.is_read, self.headers.clone());
                allowed(&self.guard, self.rights, &self.params, request).await.map(drop)
            }
        }
    }

    /// Runs [`Self::confirm`] with the revocations that other processes on a shared store have heard of.
    async fn confirm_now(&self) -> Result<(), Problem> {
        if self.key.is_some() {
            self.guard.people()?.load_revocations().await?;
        }
        self.confirm().await
    }

    /// Waits until the credential is rejected. An outage of the store is not a rejection.
    async fn wait_for_revocation(&self) -> Problem {
        loop {
            tokio::time::sleep(CHECK).await;
            if let Err(problem) = self.confirm().await
                && problem.status().is_client_error()
            {
                return problem;
            }
        }
    }

    /// Checks the credential after events were read and before they are sent, and while there are no events.
    fn guard_events(self, events: Body) -> Body {
        let checked =
            stream::unfold((self, read_ahead(events)), |(caller, mut queue)| async move {
                let mut batch = Vec::new();
                tokio::select! {
                    count = queue.recv_many(&mut batch, EVENTS_PER_CHECK) => if count == 0 {
                        return None;
                    },
                    _ = caller.wait_for_revocation() => return None,
                }
                // A revocation holds this lock from before its commit until the tokens in memory are updated.
                drop(caller.guard.naming.lock().await);
                caller.confirm_now().await.ok()?;
                Some((stream::iter(batch), (caller, queue)))
            });
        Body::from_stream(checked.flatten())
    }
}

/// Reads `events` in a task of its own, until they end or the receiver is dropped.
///
/// The stream can hold the store's only connection between two polls. Without the task, a check of the credential would wait
/// for that connection for ever, and a client that stops reading would block the whole service.
fn read_ahead(events: Body) -> mpsc::Receiver<Result<Bytes, axum::Error>> {
    let (sender, receiver) = mpsc::channel(EVENTS_PER_CHECK);
    let mut events = events.into_data_stream();
    quorate_runtime::ports::spawn(async move {
        let forward = async {
            while let Some(event) = events.next().await
                && sender.send(event).await.is_ok()
            {}
        };
        tokio::select! {
            () = forward => {}
            () = sender.closed() => {}
        }
    });
    receiver
}
