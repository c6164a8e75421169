//! Computes the result of a job for the console: a trained model, an evaluation, an audit or statistics.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use quorate_client::api::{FinalModel, JobOutcome, JobStatus};
use quorate_client::learn::model_document::ModelDocument;
use quorate_client::learn::model_file::{ModelFile, OpenedRound};
use quorate_client::learn::row_limit::RowLimit;
use quorate_client::vectors::read_sum;
use quorate_crypto::merkle::Hash;
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::round::aggregator::AggregatorJob;
use quorate_service::http::Problem;
use quorate_service::http::problem::Answer;

use super::super::records::FINAL_MODEL;
use super::super::{Aggregator, SharedAggregator, companions, results, states};

/// Returns the model of a finished training on tables, and `None` for any other job.
pub(super) async fn load_model(
    aggregator: &SharedAggregator,
    status: &JobStatus,
) -> anyhow::Result<Option<ModelDocument>> {
    if status.outcome != Some(JobOutcome::Done) {
        return Ok(None);
    }
    let job = status.job.into();
    let manifest = match aggregator.driver.read(&job, |machine| machine.manifest().clone()).await {
        Ok(manifest) if manifest.workload.trains_on_tables() => Arc::new(manifest),
        // Vertical and payments jobs leave their models with the parties.
        Err(failure) if !failure.is_unknown_job() => return Err(failure.into()),
        _ => return Ok(None),
    };
    let mut history = Vec::new();
    for record in results::records(&aggregator.driver, &job, 0, usize::MAX).await? {
        history.push(OpenedRound::from(&record.peek()?));
    }
    let rounds = u32::try_from(history.len())?;
    let state = match load_state(aggregator, &manifest, rounds).await {
        // A job that has just ended erases its states and sums, perhaps while they are read.
        Err(_) => load_state(aggregator, &manifest, rounds).await?,
        Ok(state) => state,
    };
    let mut model = ModelDocument::new(ModelFile::new(&manifest, state, history), &manifest);
    if manifest.opens_class_rows()
        && let Some(first) = model.history.first()
        && let Ok(reader) = results::reader(aggregator, &job, 0).await
    {
        let sum = read_sum(&manifest, 0, first.members.len(), &reader).await?;
        model.provenance.class_rows = manifest.read_class_rows(&sum);
    }
    let earlier = companions::companions(State(Arc::clone(aggregator)), Path(job.to_string()));
    let Json(earlier) = earlier.await.map_err(|problem| anyhow::anyhow!("{}", problem.code()))?;
    model.add_status(status, earlier);
    Ok(Some(model))
}

/// Returns the signed model of a job if it has one, and otherwise computes the model from its sums.
async fn load_state(
    aggregator: &Aggregator,
    manifest: &Arc<Manifest>,
    rounds: u32,
) -> anyhow::Result<ModelState> {
    let job = manifest.hash();
    Ok(match aggregator.store().get_record(FINAL_MODEL, &job.to_string()).await? {
        Some(signed) => FinalModel::verify(&signed, manifest)?.1,
        None => Arc::unwrap_or_clone(states::before(aggregator, &job, manifest, rounds).await?),
    })
}

/// A line for each thing that the sum tells; none where there is no such sum.
pub(super) async fn lines(aggregator: &Aggregator, job: &Hash) -> Answer<Vec<String>> {
    let failed = |error: &dyn core::fmt::Display| Problem::internal(error);
    let manifest = aggregator.driver.read(job, |machine| machine.manifest().clone()).await?;
    let manifest = Arc::new(manifest);
    let workload = &manifest.workload;
    let records = results::records(&aggregator.driver, job, 0, 1).await?;
    let Some(record) = records.first().filter(|_| workload.tells_at_once()) else {
        return Ok(Vec::new());
    };
    let record = record.peek()?;
    let reader = results::reader(aggregator, job, 0).await?;
    let sum = read_sum(&manifest, 0, record.members.len(), &reader).await;
    let sum = sum.map_err(|error| failed(&error))?;
    let state = ModelState::of_job(&manifest).advance(workload, 0, &sum);
    let state = state.map_err(|error| failed(&error))?;
    let file = ModelFile::new(&manifest, state, vec![OpenedRound::from(&record)]);
    let mut lines = file.lines().map_err(|error| failed(&error))?;
    lines.extend(RowLimit::of_result(&file, sum.rows).and_then(|limit| limit.notice()));
    Ok(lines)
}

/// Whether [`lines`] returns any.
pub(super) async fn has_lines(aggregator: &Aggregator, job: &Hash) -> bool {
    let tells = |machine: &AggregatorJob| {
        machine.result_count() == 1 && machine.manifest().workload.tells_at_once()
    };
    aggregator.driver.read(job, tells).await.unwrap_or(false)
}
