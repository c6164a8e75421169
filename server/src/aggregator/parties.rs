//! `POST /v1/jobs/{job}/parties`: a party asks to be invited, leaves, or says that an earlier job has
//! summed its values.

use axum::Extension;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use quorate_protocols::aggregator::JobEvent;
use quorate_protocols::machine::Peer;
use quorate_protocols::wire::message::Message;
use quorate_runtime::store::Batch;
use quorate_service::access::Principal;
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::SharedAggregator;

pub(crate) async fn join(
    State(aggregator): State<SharedAggregator>,
    Extension(principal): Extension<Principal>,
    Path(job): Path<String>,
    headers: HeaderMap,
    body: Bytes,
) -> Answer<StatusCode> {
    let job = routes::job_id(&job)?;
    let message = Box::new(routes::message(&body)?);
    let party = match message.as_ref() {
        Message::Join(join) => join.peek()?.entry.party,
        Message::Leave(leave) => leave.peek()?.entry.party,
        Message::Summed(summed) => summed.peek()?.party,
        _ => return Err(routes::wrong_message("join, leave or summed").into()),
    };
    principal.speaks_for(&party)?;
    if principal != Principal::Anyone && matches!(message.as_ref(), Message::Join(_)) {
        // The cached lists admitted the caller, but no round may have run since a revocation.
        aggregator.authorities.refresh_parties().await?;
        aggregator.guard.who(&headers).await?;
    }
    let event = JobEvent::Message { from: Peer::Party(party), message };
    // What was said is noted, and its sender cannot take part.
    if let Some(Message::Refused(rejection)) =
        aggregator.of(&job).await?.handle(&aggregator, job, event, Batch::new()).await?
    {
        return Err(rejection.into());
    }
    Ok(StatusCode::NO_CONTENT)
}
