//! `POST /v1/services`: the aggregator's line, given to an authority that runs.

use axum::Extension;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::StatusCode;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_runtime::internal::joining;
use quorate_runtime::invitations::{InvitationLine, ServiceKind};
use quorate_runtime::store::Batch;
use quorate_service::access::{Principal, act};
use quorate_service::http::Problem;
use quorate_service::http::problem::Answer;
use serde_json::json;

use super::SharedAuthority;

pub(super) async fn join(
    State(authority): State<SharedAuthority>,
    Extension(principal): Extension<Principal>,
    body: Bytes,
) -> Answer<StatusCode> {
    let refuse = |why: String| Err(Rejection::new(Code::Malformed, why).into());
    let line = core::str::from_utf8(&body).unwrap_or_default().parse::<InvitationLine>();
    let service = match line {
        Ok(InvitationLine::Address(service)) if service.kind == ServiceKind::Aggregator => service,
        Ok(_) => {
            return refuse("an authority can join only the aggregator; use the invitation that `quorate invite` prints there".into());
        }
        Err(error) => return refuse(error.to_string()),
    };
    if service.tenant != authority.config.tenant {
        return refuse(format!("that aggregator serves tenant {}", service.tenant));
    }
    authority.http.trust(&service).map_err(|error| Problem::internal(&error))?;
    let about = json!({ "url": service.url, "key": hex::encode(service.verify.0) });
    let audit_event = act(&authority.guard, &principal, "aggregator.named", about);
    authority.guard.store().commit(joining::keep(Batch::new(), &service).fact(audit_event)).await?;
    let mut url = authority.aggregator.write().unwrap_or_else(std::sync::PoisonError::into_inner);
    *url = Some(service.url);
    drop(url);
    Ok(StatusCode::NO_CONTENT)
}
