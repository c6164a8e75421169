//! `POST /v1/jobs/{job}/parties`: a party asks to be invited, leaves, or says that an earlier job has
//! summed its values.

use axum::Extension;
use axum::body::Bytes;
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, StatusCode};
use quorate_protocols::aggregator::JobEvent;
use quorate_protocols::machine::{Context, Peer};
use quorate_protocols::round::aggregator::AggregatorJob;
use quorate_protocols::wire::message::Message;
use quorate_runtime::store::Batch;
use quorate_service::access::Principal;
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::SharedAggregator;
use super::kinds::MachineKind;
use super::tags::TagOffer;

pub(crate) async fn join(
    State(aggregator): State<SharedAggregator>,
    Extension(principal): Extension<Principal>,
    Path(job): Path<String>,
    Query(tags): Query<TagOffer>,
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
    let kind = aggregator.of(&job).await?;
    if let (Message::Join(join), MachineKind::Rounds) = (message.as_ref(), kind) {
        let join = join.clone();
        let tag_key = tags.tag_key.map(Into::into);
        let step = move |machine: AggregatorJob, cx: &mut Context<'_>| {
            let (next, outputs) = machine.join_with_tag_key(cx, &join, tag_key);
            Ok((next, outputs, Batch::new()))
        };
        aggregator.driver.step(job, step).await?;
        return Ok(StatusCode::NO_CONTENT);
    }
    let rows = match message.as_ref() {
        Message::Summed(summed) => tags.keep(&job, &summed.peek()?)?,
        _ => Batch::new(),
    };
    let event = JobEvent::Message { from: Peer::Party(party), message };
    // What was said is noted, and its sender cannot take part.
    if let Some(Message::Refused(rejection)) = kind.handle(&aggregator, job, event, rows).await? {
        return Err(rejection.into());
    }
    Ok(StatusCode::NO_CONTENT)
}
