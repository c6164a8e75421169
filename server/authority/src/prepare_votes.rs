//! `POST /v1/jobs/{job}/promises`: a frozen set to be bound to.

use axum::body::Bytes;
use axum::extract::{Path, State};
use quorate_protocols::machine::{Context, Output};
use quorate_protocols::round::authority::{AuthorityEvent, AuthorityJob};
use quorate_protocols::round::messages::{Freeze, Message, PrepareRequest};
use quorate_protocols::stored::Record;
use quorate_protocols::wire::{Signed, encode};
use quorate_runtime::store::Batch;
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::SharedAuthority;
use super::companions::{EnrolledMembers, SetStage};
use super::records::FREEZE;

pub(crate) async fn promise(
    State(authority): State<SharedAuthority>,
    Path(job): Path<String>,
    body: Bytes,
) -> Answer {
    let job = routes::job_id(&job)?;
    let authority = authority.of(&job).await;
    let Message::PromiseRequest(request) = routes::message(&body)? else {
        return Err(routes::wrong_message("prepare request").into());
    };
    let (state, freeze, known) = (authority.clone(), request.freeze.clone(), records(&request));
    let promise = move |enrolled: EnrolledMembers, noted: Batch| async move {
        let minimums = state.config.minima.clone();
        let step = move |machine: AuthorityJob, cx: &mut Context<'_>| {
            // The operator may have raised them since the job was signed off.
            machine.manifest().check_runnable()?;
            minimums.check_running(machine.manifest())?;
            let freeze = request.freeze.clone();
            let event = AuthorityEvent::Message(Message::PromiseRequest(request).into());
            let (next, outputs) = machine.handle(cx, &enrolled, event)?;
            // The frozen set becomes durable together with the promise that names it.
            let promised = outputs.iter().any(|output| matches!(output, Output::Send { .. }));
            let batch = if promised { row(&freeze).and(noted) } else { Batch::new() };
            Ok((next, outputs, batch))
        };
        state.driver.step_about(job, known, step).await
    };
    let done = authority.guarded(job, &freeze, SetStage::Promised, promise).await?;
    routes::reply(done.answer()?)
}

/// Whether a sum over this model was opened before; the machine checks the rest of what is said here.
pub(super) fn records(request: &PrepareRequest) -> Vec<Record> {
    let fields =
        request.freeze.peek().and_then(|freeze| freeze.open.peek()).map(|open| open.fields);
    fields.map(|fields| Record::opened_model(fields.purpose, &fields.model)).into_iter().collect()
}

/// The write that keeps a frozen set.
pub(super) fn row(freeze: &Signed<Freeze>) -> Batch {
    Batch::new().put_record(FREEZE, &freeze.hash().to_string(), encode(freeze))
}
