//! Boosted trees send only the cells that can hold rows, and their parties store no histogram.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use anyhow::{Context as _, Result, ensure};
use quorate_client::api::{JobSpec, RoundReport};
use quorate_client::party::PartyError;
use quorate_client::table_memory::TableMemory;
use quorate_client::trainer::{LocalTraining, TableTrainer};
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::{Contribution, TRIM_WORDS};
use quorate_protocols::rejection::Code;
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::workload::{BoostSpec, Workload};
use zeroize::Zeroizing;

use crate::boost::{PausedTrainer, train_in_the_clear};
use crate::clock::{run_alone, skip};
use crate::endings::{PARTIES, ended, reverse_rows, tables, train, training};
use crate::harness::{Deployment, PATIENCE, TrainingGate, get, name, until};
use crate::restart::submitted;
use crate::sight::{altered, holds};

/// A round in which several trees grow.
const ROUND: u32 = 5;
/// A seed that already says that values choose the validation rows, so that the aggregator keeps it.
const MARKED_SEED: u64 = 0xC07E7 << 32;

/// Returns trees with far more bins than the table can fill.
fn trees() -> Result<BoostSpec> {
    let schema = training(1, 1.0)?.train.context("the example trains")?.schema;
    Ok(BoostSpec {
        trees: 5,
        depth: 3,
        pair_bits: 9,
        seed: MARKED_SEED,
        ..BoostSpec::default_for(schema)
    })
}

fn job_spec(trees: &BoostSpec) -> JobSpec {
    JobSpec::of_workload("trees", 3, Workload::Boost(trees.clone()))
}

#[tokio::test(flavor = "multi_thread")]
async fn short_vectors_give_the_trees_of_full_ones() -> Result<()> {
    let world = Deployment::start().await?;
    let dir = tempfile::tempdir()?;
    let files = tables(dir.path())?;
    // Counts of validation rows follow the part that is left out.
    let spec = BoostSpec { bins: 256, column_share: 0.5, held_out_permille: 200, ..trees()? };
    let job = world.create(&job_spec(&spec)).await?;
    let (outcome, _, model) = ended(train(&world, job, &files).await?).await?;
    assert_eq!((outcome, model), (Outcome::Done, train_in_the_clear(&spec, &job, &files)?.hash()));

    let url = format!("{}/v1/jobs/{job}/report", world.aggregator.url());
    let report: Vec<RoundReport> = get(url).await?.json().await?;
    let round = &report[ROUND as usize];
    let full = 3 * 8 * spec.count_histogram_words(ROUND);
    ensure!(round.bytes_up.max(round.bytes_down) < full * 3 / 4, "{round:?} of {full} bytes");
    Ok(())
}

/// A bank's trainer that lists the rounds that it computes, and may misbehave in [`ROUND`].
struct WatchedTrainer {
    trainer: TableTrainer,
    rounds: Arc<Mutex<Vec<u32>>>,
    fault: Option<TrainerFault>,
}

#[derive(Clone, Copy, PartialEq)]
enum TrainerFault {
    /// Changes one value.
    OtherValues,
    /// Leaves out all histograms that it can.
    TooShort,
}

impl WatchedTrainer {
    fn new(place: usize, files: &[PathBuf], fault: Option<TrainerFault>) -> Self {
        let trainer = TableTrainer::new(name(PARTIES[place]), files[place].clone());
        Self { trainer, rounds: Arc::default(), fault }
    }
}

impl LocalTraining for WatchedTrainer {
    fn contribution(
        &mut self,
        job: &Manifest,
        round: u32,
        state: &ModelState,
    ) -> Result<Contribution> {
        self.rounds.lock().unwrap().push(round);
        let mut made = self.trainer.contribution(job, round, state)?;
        if round == ROUND && self.fault == Some(TrainerFault::OtherValues) {
            made.body[0] += 1;
        }
        Ok(made)
    }

    fn plaintext(
        &mut self,
        job: &Manifest,
        round: u32,
        _: &ModelState,
    ) -> Result<Option<Zeroizing<Vec<u8>>>> {
        let payload = job.payload(round)?;
        let words = usize::try_from(payload.head_words() + payload.body_len() % TRIM_WORDS)?;
        let is_short = round == ROUND && self.fault == Some(TrainerFault::TooShort);
        Ok(is_short.then(|| vec![0; 8 * words].into()))
    }

    fn remember(&mut self, memory: TableMemory) {
        self.trainer.remember(memory);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn vectors_that_leave_out_cells_with_rows_end_the_job() -> Result<()> {
    for (liars, code) in [(1, Code::WrongLength), (3, Code::CheckSlot)] {
        let world = Deployment::one(None).await?;
        let dir = tempfile::tempdir()?;
        let files = tables(dir.path())?;
        let job = world.create(&job_spec(&trees()?)).await?;
        let mut running = Vec::new();
        for (place, party) in PARTIES.iter().enumerate() {
            let fault = (place < liars).then_some(TrainerFault::TooShort);
            let (party, trainer) =
                (world.party(party).await?, WatchedTrainer::new(place, &files, fault));
            running.push(tokio::spawn(async move { party.run(job, trainer).await }));
        }
        let (outcome, rounds, _) = ended(running).await?;
        ensure!(matches!(&outcome, Outcome::Failed(why) if why.code == code), "{outcome:?}");
        assert_eq!(rounds, ROUND);
    }
    Ok(())
}

/// Whether [`lose_uploads`] is at work.
static LOSES_UPLOADS: AtomicBool = AtomicBool::new(false);

fn lose_uploads(bytes: &mut [u8]) {
    let at = bytes.windows(13).position(|window| window == b"/submissions/");
    if let Some(at) = at.filter(|_| LOSES_UPLOADS.load(Ordering::SeqCst)) {
        bytes[at + 1] = b'x';
    }
}

/// The party has signed a header for its ciphertext, so other values under the same pad must never leave it.
#[tokio::test(flavor = "multi_thread")]
async fn a_party_that_restarts_before_its_upload_sends_only_the_same_values() -> Result<()> {
    let world = Deployment::one(None).await?;
    let dir = tempfile::tempdir()?;
    let (files, spec) = (tables(dir.path())?, trees()?);
    let job = world.create(&job_spec(&spec)).await?;
    let (via, tape) = altered(world.aggregator.addr(), lose_uploads).await?;
    let (gate, mut running) = (TrainingGate::default(), Vec::new());
    for (party, file) in PARTIES.iter().zip(&files) {
        let (mut config, mut gates) = (world.config(party)?, Vec::new());
        if *party == "p0" {
            via.clone_into(&mut config.aggregator);
            gates.push((ROUND, gate.clone()));
        }
        let trainer =
            PausedTrainer { trainer: TableTrainer::new(name(party), file.clone()), gates };
        let party = world.connect(config).await?;
        running.push(tokio::spawn(async move { party.run(job, trainer).await }));
    }
    let url = format!("{}/v1/jobs/{job}", world.aggregator.url());
    until(async || submitted(&url, 2, ROUND).await).await?;
    LOSES_UPLOADS.store(true, Ordering::SeqCst);
    gate.open();
    until(async || holds(&tape.lock().unwrap(), b"/xubmissions/")).await?;
    running[0].abort();
    let _ = (&mut running[0]).await;

    let changed = WatchedTrainer::new(0, &files, Some(TrainerFault::OtherValues));
    let stopped = world.party("p0").await?.run(job, changed).await.err();
    ensure!(
        matches!(&stopped, Some(PartyError::Config(why)) if why.contains("other values")),
        "{stopped:?}"
    );
    assert_eq!(world.status(job).await?.submitted.len(), 2);

    let (party, trainer) = (world.party("p0").await?, WatchedTrainer::new(0, &files, None));
    let rounds = Arc::clone(&trainer.rounds);
    running[0] = tokio::spawn(async move { party.run(job, trainer).await });
    let (outcome, _, model) = ended(running).await?;
    assert_eq!((outcome, model), (Outcome::Done, train_in_the_clear(&spec, &job, &files)?.hash()));
    assert_eq!(*rounds.lock().unwrap(), (ROUND..spec.rounds()).collect::<Vec<_>>());
    Ok(())
}

/// An export need not keep the order of its rows.
#[test]
fn a_further_attempt_gets_the_same_values_after_a_restart_with_reordered_rows() -> Result<()> {
    run_alone(async {
        let world = Deployment::one(None).await?;
        let dir = tempfile::tempdir()?;
        let (files, mut spec) = (tables(dir.path())?, trees()?);
        // Many rows share their bins, but not whether they are validation rows.
        spec.schema.columns.truncate(4);
        (spec.bins, spec.held_out_permille, spec.pair_bits) = (4, 300, 0);
        let first = world.create(&job_spec(&BoostSpec { trees: 1, ..spec.clone() })).await?;
        ended(train(&world, first, &files).await?).await?;
        let job = world
            .create(&JobSpec { round_timeout_seconds: PATIENCE.as_secs_f64(), ..job_spec(&spec) })
            .await?;
        let expected = train_in_the_clear(&spec, &job, &files)?.hash();
        reverse_rows(&files[0])?;

        let start = async |place: usize| {
            let (party, trainer) =
                (world.party(PARTIES[place]).await?, WatchedTrainer::new(place, &files, None));
            let rounds = Arc::clone(&trainer.rounds);
            anyhow::Ok((tokio::spawn(async move { party.run(job, trainer).await }), rounds))
        };
        let (killed, _) = start(0).await?;
        let (steady, steady_rounds) = start(1).await?;
        let (late, gate) = (world.party("p2").await?, TrainingGate::default());
        let (trainer, gates) =
            (TableTrainer::new(name("p2"), files[2].clone()), vec![(ROUND, gate.clone())]);
        let late =
            tokio::spawn(async move { late.run(job, PausedTrainer { trainer, gates }).await });
        let url = format!("{}/v1/jobs/{job}", world.aggregator.url());
        until(async || submitted(&url, 2, ROUND).await).await?;
        killed.abort();
        let _ = killed.await;
        let (restarted, restarted_rounds) = start(0).await?;
        skip(PATIENCE);
        until(async || {
            world.status(job).await.is_ok_and(|now| now.round == ROUND && now.attempt > 0)
        })
        .await?;
        gate.open();
        let (outcome, _, model) = ended(vec![restarted, steady, late]).await?;
        assert_eq!((outcome, model), (Outcome::Done, expected));
        for rounds in [restarted_rounds, steady_rounds] {
            assert_eq!(rounds.lock().unwrap().iter().filter(|round| **round == ROUND).count(), 1);
        }
        Ok(())
    })
}
