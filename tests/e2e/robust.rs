//! A training in groups of parties, one of whom lies, through real services.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use quorate_client::api::{FrozenRound, JobSpec};
use quorate_client::learn::learner::{Model, learner};
use quorate_client::rows::data::Dataset;
use quorate_client::table::Table;
use quorate_client::trainer::{LocalTraining, TableTrainer};
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::Contribution;
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::workload::Robust;

use crate::endings::training;
use crate::harness::{Deployment, PATIENCE, get, name};

/// Trains as all do, and sends weights that would ruin any mean.
struct PoisoningTrainer(TableTrainer);

impl LocalTraining for PoisoningTrainer {
    fn contribution(
        &mut self,
        job: &Manifest,
        round: u32,
        state: &ModelState,
    ) -> Result<Contribution> {
        let mut given = self.0.contribution(job, round, state)?;
        if round >= 3 {
            let most = job.code.max_int();
            given.body.iter_mut().skip(1).for_each(|weight| *weight = -weight.signum() * most);
        }
        Ok(given)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lying_party_in_one_of_three_groups_does_not_decide_the_model() -> Result<()> {
    let world = Deployment::start().await?;
    let dir = tempfile::tempdir()?;
    let text = include_str!("../../data/ionosphere.csv");
    let (header, rows) = text.split_once('\n').context("a header")?;
    let robust = Some(Robust::of_groups(3));
    let spec =
        JobSpec { robust, max_parties: 9, quorum: 9, k_min: 2, colluders: 0, ..training(4, 1.0)? };
    let job = world.create(&spec).await?;
    let mut running = Vec::new();
    for party in 0..9 {
        let own: Vec<&str> = rows.lines().skip(party).step_by(9).collect();
        let path = dir.path().join(format!("{party}.csv"));
        fs::write(&path, format!("{header}\n{}\n", own.join("\n")))?;
        let id = format!("p{party}");
        let (connected, trainer) = (world.party(&id).await?, TableTrainer::new(name(&id), path));
        running.push(tokio::spawn(async move {
            if party == 0 {
                connected.run(job, PoisoningTrainer(trainer)).await
            } else {
                connected.run(job, trainer).await
            }
        }));
    }
    let mut models = Vec::new();
    for task in running {
        let finished = tokio::time::timeout(PATIENCE, task).await???;
        // Means in three groups, and four steps of three rounds.
        assert_eq!((finished.outcome, finished.rounds), (Outcome::Done, 15));
        models.push(finished.model);
    }
    ensure!(models.windows(2).all(|pair| pair[0] == pair[1]), "the models differ");

    let url = format!("{}/v1/jobs/{job}/frozen", world.aggregator.url());
    let frozen: Vec<FrozenRound> = get(url).await?.json().await?;
    for step in frozen.chunks(3) {
        let mut all: Vec<_> = step.iter().flat_map(|round| &round.members).collect();
        all.sort();
        all.dedup();
        assert_eq!((all.len(), step.iter().all(|round| round.members.len() == 3)), (9, true));
        assert!(step.iter().zip(&frozen).all(|(a, b)| a.members == b.members));
    }

    let table = Table::parse(text.as_bytes())?;
    let train = spec.train.context("a training")?;
    let data = Dataset::new(&table, &train.schema, &(0..table.rows()).collect::<Vec<_>>())?;
    let model = Model { code: &quorate_protocols::workload::DEFAULT_CODE, state: &models[0] };
    let found = learner(&train.into()).context("a model")?.metrics(model, &data)?;
    ensure!(found.auc > 0.8, "{found:?}");
    Ok(())
}
