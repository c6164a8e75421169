//! The rights beside each route.

use std::sync::Arc;

use axum::Router;
use axum::extract::{RawPathParams, Request, State};
use axum::handler::Handler;
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{self, MethodFilter, MethodRouter};
use quorate_runtime::caller::Subject;
use quorate_runtime::services::wire_version::{OTHER_WIRE_VERSION, find_mismatch};

use super::health::{DATABASE_TIMEOUT, OutageReport};
use super::revocation::AdmittedCaller;
use super::tokens::CallerRole;
use super::{AccessGuard, AuthenticatedCaller, Principal, forbidden};
use crate::http::Problem;
use crate::http::limits::body_limit;
use crate::http::observe::Asker;
use crate::routes::MESSAGE_BYTES;

/// Who may use a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Right {
    /// Everybody.
    Everyone,
    /// Who looks after the service.
    Operator,
    /// Who may create jobs.
    Creator,
    /// Who created the job in the path; operators, if it was created while everybody could.
    Owner,
    /// A party; one that the path names itself, where it changes something.
    Party,
    /// A party of the job in the path.
    Member,
    /// Who may watch.
    Observer,
    /// A program that collects figures.
    Metrics,
    /// The aggregator at its authorities, an authority at the aggregator.
    Service,
}

/// Routes of one state, each with its rights.
pub struct Routes<S> {
    router: Router<S>,
    guard: Arc<AccessGuard>,
}

impl<S: Clone + Send + Sync + 'static> Routes<S> {
    pub fn new(guard: &Arc<AccessGuard>) -> Self {
        Self { router: Router::new(), guard: Arc::clone(guard) }
    }

    /// Adds a method of a path.
    pub fn on<T: 'static>(
        self,
        method: MethodFilter,
        path: &str,
        rights: &'static [Right],
        handler: impl Handler<T, S>,
    ) -> Self {
        #[cfg(feature = "testkit")]
        list(&self.guard, method, path);
        self.add(path, rights, routing::on(method, handler))
    }

    /// The same for a handler that takes a whole message.
    pub fn long<T: 'static>(
        self,
        method: MethodFilter,
        path: &str,
        rights: &'static [Right],
        handler: impl Handler<T, S>,
    ) -> Self {
        #[cfg(feature = "testkit")]
        list(&self.guard, method, path);
        let handler = routing::on(method, handler).layer(body_limit(MESSAGE_BYTES));
        self.add(path, rights, handler)
    }

    fn add(self, path: &str, rights: &'static [Right], handler: MethodRouter<S>) -> Self {
        let state = (Arc::clone(&self.guard), rights);
        let handler = handler.route_layer(from_fn_with_state(state, check));
        Self { router: self.router.route(path, handler), ..self }
    }

    /// The router.
    pub fn done(self) -> Router<S> {
        self.router
    }
}

type RouteRights = (Arc<AccessGuard>, &'static [Right]);

/// Returns whether only Quorate's own roles call a route, so that it requires their wire version. People's scripts need none.
fn is_between_roles(path: &str, rights: &[Right]) -> bool {
    let is_role = |right: &Right| matches!(right, Right::Party | Right::Member | Right::Service);
    matches!(path, "/v1/enrollments" | "/v1/encapsulations") || rights.iter().all(is_role)
}

async fn check(
    State((guard, rights)): State<RouteRights>,
    params: RawPathParams,
    mut request: Request,
    next: Next,
) -> Response {
    // Copied, because a body cannot be shared while others are asked.
    let headers = request.headers().clone();
    let (path, reads) = (request.uri().path(), request.method().is_safe());
    if is_between_roles(path, rights)
        && let Some(why) = find_mismatch(&headers, "the caller", "this service")
    {
        // An earlier caller may not show the reason, so the operator must see whom to tell.
        let caller = guard.authenticate(&headers).await.ok().flatten();
        let by = caller.and_then(|(principal, _)| principal.asker().0).unwrap_or_default();
        tracing::warn!(code = OTHER_WIRE_VERSION, by, "{why}");
        return Problem::new(StatusCode::SERVICE_UNAVAILABLE, OTHER_WIRE_VERSION, why)
            .into_response();
    }
    let report = OutageReport::for_caller(&guard, path, rights, &headers);
    let checked = async {
        let asker = if guard.is_open() { guard.named(&headers).await } else { Asker(None) };
        let principal = allowed(&guard, rights, &params, (reads, headers.clone())).await;
        principal.map(|principal| (asker, principal))
    };
    let checked = match report {
        None => checked.await,
        Some(report) => match tokio::time::timeout(DATABASE_TIMEOUT, checked).await {
            Ok(Ok(caller)) => Ok(caller),
            Ok(Err(problem)) if !problem.status().is_server_error() => Err(problem),
            _ => return report.answer(&guard).await,
        },
    };
    let (asker, (principal, key)) = match checked {
        Ok(caller) => caller,
        Err(problem) => return problem.into_response(),
    };
    let asker = if principal == Principal::Anyone { asker } else { principal.asker() };
    request.extensions_mut().insert(principal.clone());
    request.extensions_mut().insert(asker.clone());
    let mut response = if rights.contains(&Right::Everyone) {
        next.run(request).await
    } else {
        let caller =
            AdmittedCaller { guard, rights, params, headers, is_read: reads, principal, key };
        // The caller's future is large, and every request passes through this function.
        Box::pin(caller.serve(request, next)).await
    };
    response.extensions_mut().insert(asker);
    response
}

pub(super) async fn allowed(
    guard: &AccessGuard,
    rights: &[Right],
    params: &RawPathParams,
    (reads, headers): (bool, HeaderMap),
) -> Result<AuthenticatedCaller, Problem> {
    if rights.contains(&Right::Everyone) {
        return Ok((Principal::Anyone, None));
    }
    if guard.is_open() {
        return Ok((Principal::Anyone, None));
    }
    let Some((principal, key)) = guard.authenticate_confirmed(&headers).await? else {
        let why = format!(
            "access is limited to {}; pass a token (`quorate token create`, then --token FILE), or join with an invitation \
             (`quorate join`)",
            listed(rights)
        );
        return Err(Problem::new(StatusCode::UNAUTHORIZED, "UNAUTHENTICATED", why));
    };
    let param = |name: &str| params.iter().find(|(own, _)| *own == name).map(|(_, value)| value);
    for right in rights {
        let holds = match (right, &principal) {
            (Right::Operator, Principal::Holder { role, .. }) => *role == CallerRole::Operator,
            (Right::Creator, Principal::Holder { role, .. }) => *role == CallerRole::Creator,
            (Right::Observer, Principal::Holder { role, .. }) => *role == CallerRole::Observer,
            (Right::Metrics, Principal::Holder { role, .. }) => *role == CallerRole::Metrics,
            (Right::Owner, Principal::Holder { name, role: CallerRole::Creator }) => {
                let job = param("job").unwrap_or_default();
                guard.people()?.owner(job).await?.as_ref() == Some(name)
            }
            (Right::Owner, Principal::Holder { role: CallerRole::Operator, .. }) => {
                guard.people()?.is_unowned(param("job").unwrap_or_default()).await?
            }
            (Right::Party, Principal::Peer(Subject::Party(party))) => {
                reads || param("party").is_none_or(|named| named == party.as_str())
            }
            (Right::Member, Principal::Peer(Subject::Party(party))) => {
                guard.people()?.has_joined(param("job").unwrap_or_default(), party).await?
            }
            (Right::Service, Principal::Peer(subject)) => !matches!(subject, Subject::Party(_)),
            _ => false,
        };
        if holds {
            return Ok((principal, key));
        }
    }
    let (roles, name) = (listed(rights), principal.name());
    let depends_on_job = match &principal {
        Principal::Holder { role: CallerRole::Creator, .. } => rights.contains(&Right::Owner),
        Principal::Peer(Subject::Party(_)) => rights.contains(&Right::Member),
        _ => false,
    };
    // One answer covers all cases, so that it does not reveal whether somebody else's job exists.
    Err(forbidden(if depends_on_job {
        format!(
            "the job was deleted, does not exist, or is not a job of {name}; access is limited to {roles}, and `quorate job \
             list` shows the jobs that you may see"
        )
    } else {
        format!("access is limited to {roles}, which excludes {name}")
    }))
}

/// The roles as people read them.
fn listed(rights: &[Right]) -> String {
    let word = |right: &Right| match right {
        Right::Everyone => "everybody",
        Right::Operator => "operators",
        Right::Creator => "creators of jobs",
        Right::Owner => "the creator of the job",
        Right::Party => "parties acting on their own behalf",
        Right::Member => "parties of the job",
        Right::Observer => "observers",
        Right::Metrics => "collectors of metrics",
        Right::Service => "the other services",
    };
    rights.iter().map(word).collect::<Vec<_>>().join(", ")
}

/// The routes of both services, for the test that asks all of them.
#[cfg(feature = "testkit")]
pub static LISTED: std::sync::Mutex<
    std::collections::BTreeSet<(&'static str, &'static str, String)>,
> = std::sync::Mutex::new(std::collections::BTreeSet::new());

#[cfg(feature = "testkit")]
fn list(guard: &AccessGuard, method: MethodFilter, path: &str) {
    let all = [
        (MethodFilter::GET, "GET"),
        (MethodFilter::POST, "POST"),
        (MethodFilter::PUT, "PUT"),
        (MethodFilter::DELETE, "DELETE"),
    ];
    let (_, method) = all.into_iter().find(|(known, _)| *known == method).unwrap();
    LISTED.lock().unwrap().insert((guard.service.kind.as_str(), method, path.to_owned()));
}
