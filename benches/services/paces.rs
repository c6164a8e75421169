//! Nine parties train a network on digits. Three of them take ten times as long, and alone hold two
//! classes. One job waits for all parties, and the other lets the slow ones skip rounds.
//!
//! `cargo bench -p quorate-benches --bench services -- paces --measure`, with `--json` for one JSON object. Without `--measure` a few
//! rounds run and nothing is measured.
//!
//! The services are processes of their own, this program started again as `quorate`, or with `--binary FILE` that one; the
//! parties run in this one, and take their time by sleeping.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use quorate_client::api::{JobOutcome, JobSpec};
use quorate_client::learn::learner::{Model, learner};
use quorate_client::party::{Party, PartyConfig};
use quorate_client::rows::data::Dataset;
use quorate_client::rows::split::hold_out;
use quorate_client::schema_file::infer::{Hints, infer_schema};
use quorate_client::table::Table;
use quorate_client::trainer::LocalTraining;
use quorate_client::transport::Transport;
use quorate_crypto::merkle::Hash;
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::Contribution;
use quorate_protocols::workload::{DEFAULT_CODE, ModelSpec, TrainSpec, Workload};
use serde_json::json;

use crate::process::{cpu, start_service};

const PARTIES: u32 = 9;
const SLOW: u32 = 3;
/// The first of the classes that only slow parties hold.
const RARE: u32 = 8;
const QUICK_MS: u64 = 200;

/// A party that takes its time.
struct Paced {
    data: Dataset,
    name: String,
    ms: u64,
}

impl LocalTraining for Paced {
    fn contribution(
        &mut self,
        job: &Manifest,
        round: u32,
        state: &ModelState,
    ) -> anyhow::Result<Contribution> {
        std::thread::sleep(Duration::from_millis(self.ms));
        let (rows, body) = quorate_client::learn::train::contribution(
            &job.workload,
            &job.code,
            state,
            &self.data,
            &self.name,
            round,
        )?;
        Ok(Contribution { rows, body })
    }
}

/// Returns the seconds of a job, and its accuracy on all unseen rows and on the slow parties' classes.
async fn trained(
    (aggregator, authority): (&str, &str),
    (folder, name): (&Path, &str),
    (spec, [data, unseen]): (&TrainSpec, &[Dataset; 2]),
    quorum: u32,
) -> anyhow::Result<[f64; 3]> {
    let job = JobSpec {
        quorum,
        straggler_grace_seconds: 0.3,
        exact: Some(true),
        ..JobSpec::of_training(name, PARTIES, spec.clone())
    };
    let http = Transport::new(Duration::from_secs(30))?;
    let job: Hash = loop {
        match http.create_job(aggregator, &job).await {
            Err(error) if error.is_transient() => {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
            created => break created?,
        }
    };
    let start = Instant::now();
    let mut running = Vec::new();
    for party in 0..PARTIES {
        let id = format!("{name}-{party}");
        let tier = if party < SLOW { SLOW } else { PARTIES - SLOW };
        let own = (0..data.rows).filter(|row| (data.labels[*row] >= RARE) == (party < SLOW));
        let own = Vec::from_iter(own.skip((party % tier) as usize).step_by(tier as usize));
        let ms = if party < SLOW { 10 * QUICK_MS } else { QUICK_MS };
        let trainer = Paced { data: data.select(&own), name: id.clone(), ms };
        let config = PartyConfig::new(&id, aggregator, folder.join(&id))?.authority(authority);
        running.push(tokio::spawn(async move {
            let party = Party::connect(config).await?;
            party
                .approve(job)
                .map_err(|error| quorate_client::PartyError::Config(error.to_string()))?;
            party.run(job, trainer).await
        }));
    }
    let mut model = None;
    for party in running {
        let finished = party.await??;
        ensure!(JobOutcome::from(&finished.outcome) == JobOutcome::Done, "{:?}", finished.outcome);
        model = Some(finished.model);
    }
    let seconds = start.elapsed().as_secs_f64();
    let model = model.context("no party")?;
    let model = Model { code: &DEFAULT_CODE, state: &model };
    let learner = learner(&Workload::Train(spec.clone())).context("a model")?;
    let rare = Vec::from_iter((0..unseen.rows).filter(|row| unseen.labels[*row] >= RARE));
    let on_rare = learner.metrics(model, &unseen.select(&rare))?;
    Ok([seconds, learner.metrics(model, unseen)?.accuracy, on_rare.accuracy])
}

async fn measure(binary: &Path, rounds: u32) -> anyhow::Result<serde_json::Value> {
    let folder = std::env::temp_dir().join(format!("quorate-paces-{}", std::process::id()));
    let authority = ["authority", "--name", "auth-1", "--enrolment", "open"];
    let authority = start_service(binary, &folder.join("authority"), &authority, &[])?;
    let url = authority.url();
    let aggregator = start_service(
        binary,
        &folder.join("aggregator"),
        &["aggregator", "--authority", &url, "--enrolment", "open"],
        &[],
    )?;
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../data/mnist7.csv.gz");
    let table = Table::read(&file)?;
    let ignored = vec!["id".into(), "fold".into()];
    let schema = infer_schema(&table, "digit", &Hints { ignored, ..Hints::default() })?;
    let (seen, unseen) = hold_out(&table, 0)?;
    let data = [Dataset::new(&table, &schema, &seen)?, Dataset::new(&table, &schema, &unseen)?];
    let model = ModelSpec::Mlp { hidden: 32, l2: 1e-4 };
    let spec = TrainSpec { rounds, ..TrainSpec::default_for(schema, model) };
    let at = (aggregator.url(), url);
    let at = (at.0.as_str(), at.1.as_str());
    let all = trained(at, (&folder, "all"), (&spec, &data), PARTIES).await?;
    let paced = trained(at, (&folder, "paced"), (&spec, &data), PARTIES - SLOW).await?;
    let used = cpu(aggregator.process.0.id())? + cpu(authority.process.0.id())?;
    drop((aggregator, authority));
    std::fs::remove_dir_all(folder)?;
    Ok(json!({
        "seconds_with_all": all[0], "accuracy_with_all": all[1], "slow_classes_with_all": all[2],
        "seconds_by_pace": paced[0], "accuracy_by_pace": paced[1], "slow_classes_by_pace": paced[2],
        "time_ratio": paced[0] / all[0],
        "cpu_seconds_of_services": used as f64 / 100.0,
    }))
}

pub(crate) async fn run(binary: &Path, arguments: &[String]) -> anyhow::Result<()> {
    let is = |name: &str| arguments.iter().any(|argument| argument == name);
    if !is("--measure") {
        return measure(binary, 2).await.map(drop);
    }
    let report = measure(binary, 30).await?;
    if is("--json") {
        println!("{report}");
        return Ok(());
    }
    for (what, value) in report.as_object().into_iter().flatten() {
        println!("{what}: {value}");
    }
    Ok(())
}
