//! Vertical jobs at the aggregator: their view, the messages of their parties, their common rows. All else
//! goes through the routes of all jobs.

mod sums;
mod tags;

use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::body::Bytes;
use axum::extract::{Path, Query, State};
use axum::http::StatusCode;
use axum::routing::MethodFilter;
use quorate_client::api::{JobStatus, VerticalQuery, VerticalView};
use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_protocols::fedv::aggregator::{
    CommonTags, VerticalAggregatorEvent, VerticalAggregatorJob,
};
use quorate_protocols::fedv::messages::VerticalPartyView;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::encode;
use quorate_protocols::wire::message::Message;
use quorate_runtime::blob::{Blob, BlobReader};
use quorate_runtime::clock::now_ms;
use quorate_runtime::store::Batch;
use quorate_service::access::Principal;
use quorate_service::access::rights::{Right, Routes};
use quorate_service::audit_log::redaction;
use quorate_service::driver::{Driver, Failure};
use quorate_service::http::Problem;
use quorate_service::http::blob::{chunk_response, leaves_response};
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::frame::{ServedMachine, poll};
use super::{Aggregator, SharedAggregator};
use crate::records::{COMMON_TAGS, common_space};

impl ServedMachine for VerticalAggregatorJob {
    /// That of its tags.
    const TELLS_ROWS: bool = true;

    fn driver(aggregator: &Aggregator) -> &Arc<Driver<Self>> {
        &aggregator.vertical
    }

    fn status(&self, job: Hash) -> JobStatus {
        JobStatus::vertical(job, self.manifest(), &self.status(), self.outcome())
    }

    async fn find_danger(
        aggregator: &Aggregator,
        job: &Hash,
    ) -> Result<Option<Rejection>, Failure> {
        let is_begun = aggregator.vertical.read(job, Self::aligns_through_authorities).await?;
        let why = "an earlier version has begun to align this job's rows through the authorities, which shows the aggregator how \
                   the parties' lists overlap; create the job again";
        Ok(is_begun.then(|| Rejection::new(Code::BadManifest, why)))
    }

    async fn pursue(aggregator: &Aggregator, job: Hash, work: CommonTags) {
        tags::store_common(aggregator, job, work).await;
    }
}

/// The routes that only vertical jobs have.
pub(super) fn routes(all: Routes<SharedAggregator>) -> Routes<SharedAggregator> {
    use MethodFilter as M;
    let under = |rest: &str| format!("/v1/jobs/{{job}}/vertical/{rest}");
    all.on(M::GET, &under("view"), &[Right::Party], view)
        .on(M::GET, &under("transfer"), &[Right::Party], transfer)
        .long(M::POST, &under("messages"), &[Right::Party], message)
        .on(M::GET, &under("common/leaves"), &[Right::Member], common_leaves)
        .on(M::GET, &under("common/chunks/{index}"), &[Right::Member], common_chunk)
        .on(M::GET, &under("sums/{label}"), &[Right::Member], sums::sum)
}

/// `POST /v1/jobs/{job}/vertical/messages`: a message of a party.
async fn message(
    State(aggregator): State<SharedAggregator>,
    Path(job): Path<String>,
    body: Bytes,
) -> Answer<StatusCode> {
    let job = routes::job_id(&job)?;
    let message = routes::message(&body)?;
    if !matches!(message, Message::Vertical(_)) {
        return Err(routes::wrong_message("vertical").into());
    }
    let event = VerticalAggregatorEvent::Message(Box::new(message));
    aggregator.vertical.handle(job, vec![event], Batch::new()).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// `GET /v1/jobs/{job}/vertical/view`: what a party waits for, by long poll.
async fn view(
    State(aggregator): State<SharedAggregator>,
    Extension(principal): Extension<Principal>,
    Path(job): Path<String>,
    Query(query): Query<VerticalQuery>,
) -> Answer {
    principal.speaks_for(&query.party)?;
    let job = routes::job_id(&job)?;
    let look = |machine: &VerticalAggregatorJob| {
        // How many rows are common is for the parties of the job.
        let view = match machine.has_joined(&query.party) {
            true => machine.view(&query.party),
            false => VerticalPartyView::default(),
        };
        let outcome = machine.outcome().map(redaction::outcome);
        let mark = hash_parts("view", &[&encode(&view)]).into();
        let news = outcome.is_some() || query.seen != Some(mark);
        (VerticalView { now_ms: now_ms(), view, outcome }, news)
    };
    let wait = Duration::from_millis(query.wait_ms);
    routes::packed(&poll(&aggregator, &job, wait, look).await?.0)
}

/// `GET /v1/jobs/{job}/vertical/transfer`: the headers of an alignment by oblivious transfer, by long poll.
async fn transfer(
    State(aggregator): State<SharedAggregator>,
    Extension(principal): Extension<Principal>,
    Path(job): Path<String>,
    Query(query): Query<VerticalQuery>,
) -> Answer {
    principal.speaks_for(&query.party)?;
    let look = |machine: &VerticalAggregatorJob| {
        // Their lengths show how many rows a party has.
        let uploads =
            if machine.has_joined(&query.party) { machine.list_transfer() } else { Vec::new() };
        let news = query.seen != Some(hash_parts("view", &[&encode(&uploads)]).into());
        (uploads, news)
    };
    let wait = Duration::from_millis(query.wait_ms);
    routes::packed(&poll(&aggregator, &routes::job_id(&job)?, wait, look).await?.0)
}

async fn common(aggregator: &Aggregator, job: &str) -> Result<BlobReader, Problem> {
    let job = routes::job_id(job)?;
    let store = aggregator.vertical.store();
    let record = store.get_record(COMMON_TAGS, &job.to_string()).await?;
    let record = record.ok_or_else(|| {
        Rejection::new(Code::UnknownRound, "the rows of this job are not aligned")
    })?;
    let blob = Blob::from_record(&record).map_err(|error| Problem::internal(&error))?;
    Ok(BlobReader::new(store.blobs(), &common_space(&job), blob))
}

/// `GET /v1/jobs/{job}/vertical/common/leaves`.
async fn common_leaves(
    State(aggregator): State<SharedAggregator>,
    Path(job): Path<String>,
) -> Answer {
    Ok(leaves_response(common(&aggregator, &job).await?.bulk()))
}

/// `GET /v1/jobs/{job}/vertical/common/chunks/{index}`.
async fn common_chunk(
    State(aggregator): State<SharedAggregator>,
    Path((job, index)): Path<(String, u64)>,
) -> Answer {
    chunk_response(&common(&aggregator, &job).await?, index).await
}
