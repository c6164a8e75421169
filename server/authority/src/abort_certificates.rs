//! `POST /v1/jobs/{job}/tombstones`: an attempt that is given up.

use axum::body::Bytes;
use axum::extract::{Path, State};
use quorate_protocols::machine::Context;
use quorate_protocols::round::authority::{AuthorityEvent, AuthorityJob, AuthorityWork};
use quorate_protocols::round::messages::Message;
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::SharedAuthority;
use super::companions::Decision;

pub(crate) async fn bury(
    State(authority): State<SharedAuthority>,
    Path(job): Path<String>,
    body: Bytes,
) -> Answer {
    let job = routes::job_id(&job)?;
    let authority = authority.of(&job).await;
    let request = routes::message(&body)?;
    if !matches!(request, Message::TombstoneRequest(_)) {
        return Err(routes::wrong_message("abort request").into());
    }
    let state = authority.clone();
    let bury = move |decision: Decision| async move {
        let parties = state.parties();
        let step = move |machine: AuthorityJob, cx: &mut Context<'_>| {
            let before = machine.clone();
            let (next, outputs) =
                machine.handle(cx, &*parties, AuthorityEvent::Message(request.into()))?;
            let noted = decision.between(&before, &next);
            Ok((next, outputs, noted))
        };
        state.driver.step::<AuthorityWork>(job, step).await
    };
    let done = authority.deciding_in_turn(job, bury).await?;
    routes::reply(done.answer()?)
}
