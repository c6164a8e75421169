//! Parties that take longer than the grace for stragglers.

use std::time::Duration;

use anyhow::Result;
use futures_util::future::try_join_all;
use quorate_client::api::{FrozenRound, JobSpec};
use quorate_client::learn::train::contribution;
use quorate_client::rows::data::Dataset;
use quorate_client::schema_file::infer::{Hints, infer_schema};
use quorate_client::table::Table;
use quorate_client::trainer::LocalTraining;
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::Contribution;
use quorate_protocols::workload::{ModelSpec, TrainSpec};

use crate::clock::{simulate, spawn_role, take_time};
use crate::harness::{Deployment, get};

/// A party that waits so many seconds in each of the first rounds.
struct Trainer {
    data: Dataset,
    delays: &'static [u64],
}

impl LocalTraining for Trainer {
    fn contribution(
        &mut self,
        job: &Manifest,
        round: u32,
        state: &ModelState,
    ) -> Result<Contribution> {
        if let Some(seconds) = self.delays.get(round as usize) {
            take_time(Duration::from_secs(*seconds));
        }
        let (rows, body) = contribution(&job.workload, &job.code, state, &self.data, "", round)?;
        Ok(Contribution { rows, body })
    }
}

/// Trains with six parties, three of which have the `delays`. Returns the members of each round.
async fn count_members(straggler_grace_seconds: f64, delays: &'static [u64]) -> Result<Vec<usize>> {
    let services = Deployment::start().await?;
    let row = |row: usize| format!("{},{},{}\n", row % 17, row % 29, u8::from(row % 17 > 9));
    let rows = format!("a,b,y\n{}", String::from_iter((0..600).map(row)));
    let table = Table::parse(rows.as_bytes())?;
    let schema = infer_schema(&table, "y", &Hints::default())?;
    let spec =
        TrainSpec { rounds: 6, ..TrainSpec::default_for(schema.clone(), ModelSpec::LOGISTIC) };
    let mut parties = Vec::new();
    for bank in 0..6 {
        let data = Dataset::new(&table, &schema, &Vec::from_iter((bank..600).step_by(6)))?;
        let trainer = Trainer { data, delays: if bank < 3 { delays } else { &[] } };
        parties.push((services.party(&format!("bank-{bank}")).await?, trainer));
    }
    let job =
        JobSpec { quorum: 3, straggler_grace_seconds, ..JobSpec::of_training("slow", 6, spec) };
    let job = services.create(&job).await?;
    let runs = parties.into_iter().map(async |(party, trainer)| {
        anyhow::Ok(spawn_role("bank", async move { party.run(job, trainer).await }).await??)
    });
    let ended = try_join_all(runs).await?;
    assert!(ended.iter().all(|own| own.model.hash() == ended[0].model.hash()));
    let url = format!("{}/v1/jobs/{job}/frozen", services.aggregator.url());
    let frozen: Vec<FrozenRound> = get(url).await?.json().await?;
    Ok(frozen.iter().map(|round| round.members.len()).collect())
}

#[test]
fn the_first_rounds_wait_for_parties_that_are_not_yet_known_to_be_slow() -> Result<()> {
    simulate(async {
        assert_eq!(count_members(4.0, &[5, 5]).await?[..2], [6, 6]);
        Ok(())
    })
}

#[test]
fn a_training_waits_for_parties_that_missed_the_round_of_means() -> Result<()> {
    simulate(async {
        assert_eq!(count_members(1.0, &[22]).await?[1], 6);
        Ok(())
    })
}
