//! Payments jobs once their key is made: one route, by which parties leave and fetch letters, and a task
//! that hands the authority its own.

mod forward;
mod relay_queue;

use std::time::Duration;

use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::IntoResponse;
use axum::routing::MethodFilter;
use quorate_client::api::MAX_WAIT_MS;
use quorate_crypto::merkle::Hash;
use quorate_protocols::machine::{Context, Peer};
use quorate_protocols::pv4fad::Envelope;
use quorate_protocols::pv4fad::relay::{Collect, PaymentsMessage, RelayDelivery};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::aggregator::{
    AggregatorEvent, AggregatorJob, AggregatorOutput, Outcome,
};
use quorate_protocols::round::messages::Message;
use quorate_protocols::wire::{Name, Signed, Verified};
use quorate_runtime::clock::now_ms;
use quorate_runtime::store::Batch;
use quorate_service::access::rights::{Right, Routes};
use quorate_service::audit_log::redaction;
use quorate_service::driver::Failure;
use quorate_service::http::Problem;
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::{Aggregator, SharedAggregator};
pub(super) use forward::forward;
use relay_queue::Logged;
pub(super) use relay_queue::RelayQueues;

/// The route that only payments jobs have.
pub(super) fn routes(all: Routes<SharedAggregator>) -> Routes<SharedAggregator> {
    all.long(MethodFilter::POST, "/v1/jobs/{job}/payments", &[Right::Party], message)
}

/// `POST /v1/jobs/{job}/payments`: a letter to be carried, a look into one's box, an assignment to be
/// logged, the end of the job.
async fn message(
    State(aggregator): State<SharedAggregator>,
    Path(job): Path<String>,
    body: Bytes,
) -> Answer {
    let job = routes::job_id(&job)?;
    let Message::Payments(message) = routes::message(&body)? else {
        return Err(routes::wrong_message("payments").into());
    };
    match message {
        PaymentsMessage::Letter(letter) => {
            take(&aggregator, job, &letter).await?;
            Ok(StatusCode::NO_CONTENT.into_response())
        }
        PaymentsMessage::Collect(collect) => {
            let mail = collected(&aggregator, job, &collect).await?;
            routes::reply(&Message::Payments(PaymentsMessage::Mail(mail)))
        }
        PaymentsMessage::Assigned(_) | PaymentsMessage::Close(_) => {
            let rows = match &message {
                PaymentsMessage::Close(close) => forward::keep(&job, close),
                _ => Batch::new(),
            };
            let message = Box::new(Message::Payments(message));
            let event = AggregatorEvent::Message { from: Peer::Aggregator, message };
            let done = aggregator.driver.handle(job, vec![event], rows).await?;
            match done.sends.first() {
                Some((_, answer)) => routes::reply(answer),
                None => Ok(StatusCode::NO_CONTENT.into_response()),
            }
        }
        _ => Err(routes::wrong_message("relay, collect, assigned or close").into()),
    }
}

/// A rejection that is logged and answered.
async fn refused(aggregator: &Aggregator, job: &Hash, rejection: Rejection) -> Problem {
    match aggregator.driver.log_refusal(job, &rejection).await {
        Ok(()) => rejection.into(),
        Err(error) => Failure::from(error).into(),
    }
}

/// Puts a letter into its receiver's box, or into the authority's.
async fn take(
    aggregator: &Aggregator,
    job: Hash,
    letter: &Signed<Envelope>,
) -> Result<(), Problem> {
    let look = |machine: &AggregatorJob| match machine.carrier() {
        Some(carrier) => {
            carrier.route(letter).map(|(_, letter)| (letter, Logged::of(machine.manifest())))
        }
        None => Err(not_carrying(machine)),
    };
    let routed = aggregator.driver.read(&job, look).await?;
    let (letter, logged) = match routed {
        Ok(routed) => routed,
        Err(rejection) => return Err(refused(aggregator, &job, rejection).await),
    };
    match aggregator.mail.put(aggregator.driver.store(), &job, &letter, logged).await {
        Err(Failure::Refused(rejection)) => Err(refused(aggregator, &job, rejection).await),
        done => Ok(done?),
    }
}

fn not_carrying(machine: &AggregatorJob) -> Rejection {
    let why = match machine.outcome() {
        Some(_) => "the job is over",
        None => "the job relays no messages, because it has no key yet or is not a payments job",
    };
    Rejection::new(Code::WrongState, why)
}

/// Keeps the job of a network that still asks for letters from ending as abandoned.
async fn note_alive(aggregator: &Aggregator, job: Hash, party: &Name) -> Result<(), Failure> {
    let is_news = |machine: &AggregatorJob| machine.awaits_sign_of(party, now_ms());
    if aggregator.driver.read(&job, is_news).await? {
        let step = |machine: AggregatorJob, cx: &mut Context<'_>| {
            Ok((machine.hear_network(cx), Vec::<AggregatorOutput>::new(), Batch::new()))
        };
        aggregator.driver.step(job, step).await?;
    }
    Ok(())
}

/// What a party finds in its box, by long poll.
async fn collected(
    aggregator: &Aggregator,
    job: Hash,
    signed: &Signed<Collect>,
) -> Result<RelayDelivery, Problem> {
    enum QueueAccess {
        Over(Outcome),
        Whose(Result<Verified<Collect>, Rejection>),
    }
    let look = |machine: &AggregatorJob| match (machine.outcome(), machine.carrier()) {
        (Some(outcome), _) => QueueAccess::Over(redaction::outcome(outcome)),
        (None, Some(carrier)) => QueueAccess::Whose(carrier.collects(signed)),
        (None, None) => QueueAccess::Whose(Err(not_carrying(machine))),
    };
    let mut changed = aggregator.driver.watch(&job).await?;
    let mut stopping = aggregator.stopping.subscribe();
    let mut until = None;
    loop {
        changed.borrow_and_update();
        let collect = match aggregator.driver.read(&job, look).await? {
            QueueAccess::Over(outcome) => {
                return Ok(RelayDelivery { letters: Vec::new(), outcome: Some(outcome) });
            }
            QueueAccess::Whose(Ok(collect)) => collect,
            QueueAccess::Whose(Err(rejection)) => {
                return Err(refused(aggregator, &job, rejection).await);
            }
        };
        note_alive(aggregator, job, &collect.party).await?;
        let wait = Duration::from_millis(collect.wait_ms.min(MAX_WAIT_MS));
        let until = *until.get_or_insert_with(|| tokio::time::Instant::now() + wait);
        let store = aggregator.driver.store();
        let (letters, mut news) =
            aggregator.mail.collect(store, &job, &collect.party, collect.after).await?;
        let now = tokio::time::Instant::now();
        if !letters.is_empty() || now >= until || *stopping.borrow() {
            return Ok(RelayDelivery { letters, outcome: None });
        }
        tokio::select! {
            _ = news.changed() => {}
            () = aggregator.others() => {}
            _ = changed.changed() => {}
            () = tokio::time::sleep_until(until) => {}
            _ = stopping.wait_for(|stopping| *stopping) => {}
        }
    }
}
