//! Statistics of tables that lie at several parties.

use anyhow::{Context as _, Result, ensure};
use quorate_client::api::JobSpec;
use quorate_client::learn::stats::{self, Statistics};
use quorate_client::rows::data::Dataset;
use quorate_client::table::Table;
use quorate_protocols::workload::{StatsSpec, Workload};

use crate::endings::{tables, train, training};
use crate::harness::{Deployment, PATIENCE};

#[tokio::test(flavor = "multi_thread")]
async fn one_sum_tells_of_all_tables_what_the_pooled_one_does() -> Result<()> {
    let world = Deployment::start().await?;
    let dir = tempfile::tempdir()?;
    let tables = tables(dir.path())?;
    let schema = training(1, 1.0)?.train.context("the example trains")?.schema;
    let by = vec![vec![schema.target.clone()]];
    let spec = StatsSpec { schema, by, max_rows: 1000 };
    let job = JobSpec::of_workload("statistics", 3, Workload::Stats(spec.clone()));
    let job = world.create(&JobSpec { quorum: 3, stats: Some(spec.clone()), ..job }).await?;

    let all = Table::parse(include_bytes!("../../data/ionosphere.csv"))?;
    let rows: Vec<usize> = (0..all.rows()).collect();
    let pooled = stats::sums(&spec, &Dataset::new(&all, &spec.schema, &rows)?)?;
    for task in train(&world, job, &tables).await? {
        let finished = tokio::time::timeout(PATIENCE, task).await???;
        ensure!(finished.rounds == 1 && finished.model.params == pooled);
    }
    let found = Statistics::new(&spec, &pooled)?;
    assert_eq!(found.rows, all.rows() as u64);
    assert_eq!(found.groups[0].counts.len(), spec.schema.classes.len());
    Ok(())
}
