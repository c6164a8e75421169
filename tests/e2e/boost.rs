//! Boosted trees over three banks, through real services.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use quorate_client::api::JobSpec;
use quorate_client::learn::boost::Booster;
use quorate_client::party::DataSource;
use quorate_client::rows::data::Dataset;
use quorate_client::table::{Table, TableOrigin};
use quorate_client::table_memory::TableMemory;
use quorate_client::trainer::{LocalTraining, TableTrainer};
use quorate_crypto::merkle::Hash;
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::{Contribution, OpenedSum};
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::workload::{BoostSpec, DEFAULT_CODE, Workload};

use crate::endings::{PARTIES, ended, reverse_rows, tables, train, training};
use crate::harness::{Deployment, TrainingGate, all_equal, check_exact, name, spec, until};
use crate::restart::submitted;
use crate::sight::{bytes_under, holds, tapped};

/// A bank's trainer that waits before some rounds until the test lets it go on.
pub(crate) struct PausedTrainer {
    pub(crate) trainer: TableTrainer,
    pub(crate) gates: Vec<(u32, TrainingGate)>,
}

impl LocalTraining for PausedTrainer {
    fn contribution(
        &mut self,
        job: &Manifest,
        round: u32,
        state: &ModelState,
    ) -> Result<Contribution> {
        self.gates.iter().filter(|(of, _)| *of == round).for_each(|(_, gate)| gate.pass());
        self.trainer.contribution(job, round, state)
    }

    fn remember(&mut self, memory: TableMemory) {
        self.trainer.remember(memory);
    }
}

/// Whatever is killed in the middle of a tree, whose sums no role stores, the trees are the same.
#[tokio::test(flavor = "multi_thread")]
async fn every_role_restarts_in_the_middle_of_a_tree() -> Result<()> {
    restart_every_role(3, 18).await
}

#[tokio::test(flavor = "multi_thread")]
async fn every_role_restarts_in_the_middle_of_a_bundle() -> Result<()> {
    restart_every_role(4, 70).await
}

/// Trains for 23 rounds, and restarts the roles in rounds 7 and 20.
async fn restart_every_role(edition: u8, trees: u32) -> Result<()> {
    let mut world = Deployment::one(None).await?;
    let dir = tempfile::tempdir()?;
    let files = tables(dir.path())?;
    let schema = training(1, 1.0)?.train.context("the example trains")?.schema;
    let shape = BoostSpec { edition, trees, depth: 4, bins: 16, ..BoostSpec::default_for(schema) };
    // What three parties have room for.
    let spec = BoostSpec { pair_bits: 9, ..shape };
    let job =
        world.create(&JobSpec::of_workload("trees", 3, Workload::Boost(spec.clone()))).await?;
    // Rounds 0 and 1 are the sketches; the last state that is stored before round 20 is that of round 16.
    let gates = [(7, TrainingGate::default()), (20, TrainingGate::default())];
    let mut running = Vec::new();
    for (party, file) in PARTIES.iter().zip(&files) {
        let gates = if *party == "p2" { gates.to_vec() } else { Vec::new() };
        let trainer =
            PausedTrainer { trainer: TableTrainer::new(name(party), file.clone()), gates };
        let party = world.party(party).await?;
        running.push(tokio::spawn(async move { party.run(job, trainer).await }));
    }
    let url = format!("{}/v1/jobs/{job}", world.aggregator.url());
    until(async || submitted(&url, 2, 7).await).await?;
    world.aggregator.restart().await?;
    for place in [0, 1] {
        running[place].abort();
        let _ = (&mut running[place]).await;
        let trainer = TableTrainer::new(name(PARTIES[place]), files[place].clone());
        let party = world.party(PARTIES[place]).await?;
        running[place] = tokio::spawn(async move { party.run(job, trainer).await });
        if place == 0 {
            gates[0].1.open();
            until(async || submitted(&url, 2, 20).await).await?;
        }
    }
    world.authorities[0].restart().await?;
    gates[1].1.open();
    until(async || submitted(&url, 3, 20).await).await?;
    world.aggregator.restart().await?;
    let (outcome, rounds, model) = ended(running).await?;
    ensure!((outcome, rounds) == (Outcome::Done, 23), "{rounds} rounds");
    ensure!(world.count("round.result").await? == 23, "a round was opened again");

    assert_eq!(train_in_the_clear(&spec, &job, &files)?.hash(), model);
    Ok(())
}

/// If a bank's rows changed between two rounds, the difference of the sums would reveal them.
#[tokio::test(flavor = "multi_thread")]
async fn a_party_that_restarts_with_other_rows_sends_nothing() -> Result<()> {
    let world = Deployment::one(None).await?;
    let dir = tempfile::tempdir()?;
    let files = tables(dir.path())?;
    // One value is beyond its column's range.
    let text = std::fs::read_to_string(&files[0])?;
    let (rest, last) = text.trim_end().rsplit_once('\n').context("rows")?;
    let mut cells: Vec<&str> = last.split(',').collect();
    cells[4] = "1000";
    std::fs::write(&files[0], format!("{rest}\n{}\n", cells.join(",")))?;
    let schema = training(1, 1.0)?.train.context("the example trains")?.schema;
    let spec = BoostSpec { trees: 6, depth: 3, pair_bits: 9, ..BoostSpec::default_for(schema) };
    let job =
        world.create(&JobSpec::of_workload("trees", 3, Workload::Boost(spec.clone()))).await?;
    let trainer = |place: usize| TableTrainer::new(name(PARTIES[place]), files[place].clone());
    let (gate, mut running) = (TrainingGate::default(), Vec::new());
    for (place, party) in PARTIES.iter().enumerate() {
        let gates = if place == 2 { vec![(4, gate.clone())] } else { Vec::new() };
        let (party, trainer) =
            (world.party(party).await?, PausedTrainer { trainer: trainer(place), gates });
        running.push(tokio::spawn(async move { party.run(job, trainer).await }));
    }
    let url = format!("{}/v1/jobs/{job}", world.aggregator.url());
    until(async || submitted(&url, 2, 4).await).await?;
    running[0].abort();
    let _ = (&mut running[0]).await;
    gate.open();
    let mut config = world.config(PARTIES[0])?;
    config.data_set = Some(name("february"));
    let source = TableOrigin::File(files[0].clone()).into();
    let brought = world.connect(config).await?.bring(job, source).await;
    ensure!(
        brought.is_err_and(|error| error.to_string().contains("--data-set")),
        "another data set was accepted"
    );
    for (data_set, most_lost, flag) in
        [(Some("february"), 1.0, "--data-set"), (None, 0.0, "--max-unusable-share")]
    {
        let mut config = world.config(PARTIES[0])?;
        config.data_set = data_set.map(name);
        let mut source = DataSource::from(files[0].clone());
        source.most_lost = most_lost;
        let ran = world
            .connect(config)
            .await?
            .run(job, TableTrainer::new(name(PARTIES[0]), source))
            .await;
        let error = anyhow::Error::from(ran.err().context(format!("{flag} changed the rows"))?);
        ensure!(format!("{error:#}").contains(flag), "{error:#}");
    }
    let (party, own) = (world.party(PARTIES[0]).await?, trainer(0));
    running[0] = tokio::spawn(async move { party.run(job, own).await });
    let (outcome, _, model) = ended(running).await?;
    assert_eq!((outcome, model), (Outcome::Done, train_in_the_clear(&spec, &job, &files)?.hash()));
    Ok(())
}

/// Sees each training as a manifest whose validation rows follow from their positions, which a dishonest aggregator can write.
struct PositionalTrainer(TableTrainer);

impl LocalTraining for PositionalTrainer {
    fn contribution(
        &mut self,
        job: &Manifest,
        round: u32,
        state: &ModelState,
    ) -> Result<Contribution> {
        let mut job = job.clone();
        let Workload::Evaluated(spec) = &mut job.workload else {
            bail!("the job has no validation rows")
        };
        spec.train.seed = 1;
        self.0.contribution(&job, round, state)
    }

    fn remember(&mut self, memory: TableMemory) {
        self.0.remember(memory);
    }
}

/// Sums over a reordered file would then reveal single rows.
#[tokio::test(flavor = "multi_thread")]
async fn a_reordered_file_is_a_change_if_its_order_matters() -> Result<()> {
    let world = Deployment::one(None).await?;
    let dir = tempfile::tempdir()?;
    let files = tables(dir.path())?;
    let spec = JobSpec { validation_fraction: Some(0.3), ..training(1, 1.0)? };
    let train_by_position = async || {
        let (job, mut running) = (world.create(&spec).await?, Vec::new());
        for (party, file) in PARTIES.iter().zip(&files) {
            let trainer = PositionalTrainer(TableTrainer::new(name(party), file.clone()));
            let party = world.party(party).await?;
            running.push(tokio::spawn(async move { party.run(job, trainer).await }));
        }
        ended(running).await
    };
    train_by_position().await?;
    reverse_rows(&files[0])?;
    ensure!(
        train_by_position()
            .await
            .is_err_and(|error| error.to_string().contains("table has changed"))
    );
    Ok(())
}

/// Validation rows follow from their values, so sums over a reordered file are the same.
#[tokio::test(flavor = "multi_thread")]
async fn a_reordered_file_is_no_change() -> Result<()> {
    let world = Deployment::one(None).await?;
    let dir = tempfile::tempdir()?;
    let files = tables(dir.path())?;
    let spec = JobSpec { validation_fraction: Some(0.3), ..training(1, 1.0)? };
    ended(train(&world, world.create(&spec).await?, &files).await?).await?;
    reverse_rows(&files[0])?;
    let (outcome, ..) = ended(train(&world, world.create(&spec).await?, &files).await?).await?;
    assert_eq!(outcome, Outcome::Done);
    Ok(())
}

/// Returns the model that the plain sums of three banks' full vectors give.
pub(crate) fn train_in_the_clear(
    spec: &BoostSpec,
    job: &Hash,
    files: &[PathBuf],
) -> Result<ModelState> {
    let workload = Workload::Boost(spec.clone());
    let (mut state, mut kept) =
        (ModelState::initial(&workload, &DEFAULT_CODE, job), [(); 3].map(|()| None));
    let banks = files.iter().map(|file| read(spec, &Table::read(file)?));
    let banks = banks.collect::<Result<Vec<_>>>()?;
    for round in 0..spec.rounds() {
        let mut sum = OpenedSum { rows: 0, body: Vec::new() };
        for (bank, kept) in banks.iter().zip(&mut kept) {
            let own = Booster::contribution(kept, spec, &state, bank)?;
            sum.rows += bank.rows as u64;
            sum.body.resize(own.len(), 0);
            sum.body.iter_mut().zip(&own).for_each(|(sum, own)| *sum += own);
        }
        state = state.advance(&workload, round, &sum)?;
    }
    Ok(state)
}

/// All rows of a table, as a job reads them.
fn read(spec: &BoostSpec, table: &Table) -> Result<Dataset> {
    let rows: Vec<usize> = (0..table.rows()).collect();
    Ok(Dataset::new(table, &spec.schema, &rows)?)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_key_of_one_authority_comes_in_one_request() -> Result<()> {
    let (world, tape) = Deployment::one_behind(|_| {}).await?;
    let job = world.create(&spec(3, 3, 100, 2)).await?;
    let mut running = Vec::new();
    for party in PARTIES {
        running.push(world.sum(party, job, 100, |_| Ok(())).await?);
    }
    check_exact(&all_equal(running).await?, 2, 100, 3)?;
    ensure!(!holds(&tape.lock().unwrap(), b"/promises "), "asked for a promise alone");
    Ok(())
}

/// Words that tell one histogram from all others.
const CANARY: usize = 6;

/// The trees are those of all rows in one place, and no service sees what a bank adds to a sum.
#[tokio::test(flavor = "multi_thread")]
async fn banks_grow_the_trees_that_one_would_and_show_no_histogram() -> Result<()> {
    let world = Deployment::start().await?;
    let dir = tempfile::tempdir()?;
    let files = tables(dir.path())?;
    let schema = training(1, 1.0)?.train.context("the example trains")?.schema;
    let spec = BoostSpec {
        trees: 3,
        depth: 3,
        bins: 16,
        min_rows: 5,
        // What three parties have room for.
        pair_bits: 9,
        ..BoostSpec::default_for(schema)
    };
    let workload = Workload::Boost(spec.clone());
    let job = world.create(&JobSpec::of_workload("trees", 3, workload.clone())).await?;
    let (via, tape) = tapped(world.aggregator.addr()).await?;
    let mut running = Vec::new();
    for (party, file) in PARTIES.iter().zip(&files) {
        let mut config = world.config(party)?;
        via.clone_into(&mut config.aggregator);
        let (party, trainer) =
            (world.connect(config).await?, TableTrainer::new(name(party), file.clone()));
        running.push(tokio::spawn(async move { party.run(job, trainer).await }));
    }
    let (outcome, rounds, model) = ended(running).await?;
    ensure!((outcome, rounds) == (Outcome::Done, spec.rounds()), "{rounds} rounds");

    let all = read(&spec, &Table::parse(include_bytes!("../../data/ionosphere.csv"))?)?;
    let banks = files.iter().map(|file| read(&spec, &Table::read(file)?));
    let banks = banks.collect::<Result<Vec<_>>>()?;
    let mut state = ModelState::initial(&workload, &DEFAULT_CODE, &job);
    let (mut kept, mut canaries, mut sums) = (None, Vec::new(), Vec::new());
    let bytes = |words: &[i64]| -> Vec<u8> { words.iter().flat_map(|w| w.to_le_bytes()).collect() };
    let tells = |words: &&[i64]| words.iter().all(|word| word.unsigned_abs() > 1 << 12);
    for round in 0..spec.rounds() {
        let pooled = Booster::contribution(&mut kept, &spec, &state, &all)?;
        let mut body = vec![0; pooled.len()];
        for bank in &banks {
            let own = Booster::contribution(&mut None, &spec, &state, bank)?;
            canaries.extend(own.windows(CANARY).find(tells).map(bytes));
            body.iter_mut().zip(&own).for_each(|(sum, own)| *sum += own);
        }
        ensure!(pooled == body, "other sums than those of all rows");
        sums.extend(body.windows(CANARY).find(tells).map(bytes));
        state = state.advance(&workload, round, &OpenedSum { rows: all.rows as u64, body })?;
    }
    assert_eq!(state.hash(), model);

    // What is written last.
    tokio::time::sleep(Duration::from_millis(50)).await;
    let mut seen = vec![tape.lock().unwrap().clone(), bytes_under(&world.aggregator_folder())?];
    for authority in 0..2 {
        seen.push(bytes_under(&world.authority_folder(authority))?);
    }
    ensure!(canaries.len() >= 9 && sums.len() >= 3, "{} {}", canaries.len(), sums.len());
    for (place, seen) in seen.iter().enumerate() {
        ensure!(!canaries.iter().any(|canary| holds(seen, canary)), "in sight of service {place}");
    }
    // The search finds what is there: sums of all are open.
    ensure!(sums.iter().all(|sum| holds(&seen[0], sum)), "a search that finds nothing");
    Ok(())
}
