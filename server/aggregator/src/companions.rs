//! `GET /v1/jobs/{job}/companions`: whose changed tables wait until more tables have changed, and whom the latest sum lacks.

use axum::Json;
use axum::extract::{Path, State};
use quorate_client::api::JobCompanions;
use quorate_protocols::round::aggregator::AggregatorJob;
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::SharedAggregator;
use crate::records::{EARLIER_MODEL, EXPECTED_VALUES};

pub(crate) async fn companions(
    State(aggregator): State<SharedAggregator>,
    Path(job): Path<String>,
) -> Answer<Json<JobCompanions>> {
    let job = routes::job_id(&job)?;
    let waiting =
        |machine: &AggregatorJob| (machine.waiting_changes().to_vec(), machine.absent_parties());
    let (waiting_changes, absent_parties) = match aggregator.driver.read(&job, waiting).await {
        // Jobs of other kinds compare no tables.
        Err(failure) if failure.is_unknown_job() => (Vec::new(), Vec::new()),
        waiting => waiting?,
    };
    let earlier = aggregator.store().get_record(EARLIER_MODEL, &job.to_string()).await?;
    let continues = earlier.and_then(|record| serde_json::from_slice(&record).ok());
    let expected = aggregator.store().get_record(EXPECTED_VALUES, &job.to_string()).await?;
    let expected = expected.and_then(|record| serde_json::from_slice(&record).ok());
    let expected = expected.unwrap_or_default();
    Ok(Json(JobCompanions { waiting_changes, absent_parties, continues, expected }))
}
