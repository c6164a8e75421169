//! What a job of one sum found, as people read it: an evaluation, an audit, statistics. For who asked for it, as its sum is.

use std::sync::Arc;

use quorate_client::learn::model_file::{ModelFile, OpenedRound};
use quorate_client::learn::row_limit::RowLimit;
use quorate_client::vectors::read_sum;
use quorate_crypto::merkle::Hash;
use quorate_protocols::model::ModelState;
use quorate_protocols::round::aggregator::AggregatorJob;
use quorate_service::http::Problem;
use quorate_service::http::problem::Answer;

use super::super::{Aggregator, results};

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

/// Returns what a job reveals if it trains exact trees without noise.
pub(super) async fn describe_exact_trees(aggregator: &Aggregator, job: &Hash) -> Option<String> {
    let describe = |machine: &AggregatorJob| {
        let manifest = machine.manifest();
        quorate_protocols::sealed::has_exact_trees(manifest).then(|| manifest.workload.tells())
    };
    aggregator.driver.read(job, describe).await.ok().flatten()
}

/// Whether [`lines`] returns any.
pub(super) async fn has_lines(aggregator: &Aggregator, job: &Hash) -> bool {
    let tells = |machine: &AggregatorJob| {
        machine.result_count() == 1 && machine.manifest().workload.tells_at_once()
    };
    aggregator.driver.read(job, tells).await.unwrap_or(false)
}
