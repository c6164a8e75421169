//! Properties that every workload of rounds must have, tried with the examples of the manual on odd data. A new workload is
//! covered as soon as it has an example.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use quorate_client::api::{JobOutcome, JobSpec, PrivacyTable};
use quorate_client::party::{DataSource, PartyConfig, PartyData};
use quorate_client::table::{Table, TableOrigin};
use quorate_client::trainer::{LocalTraining as _, TableTrainer};
use quorate_crypto::keys::{ExchangeKey, VerifyKey};
use quorate_crypto::merkle::Hash;
use quorate_protocols::job::{AuthorityKey, Manifest};
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::OpenedSum;
use quorate_protocols::policy::noise::sensitivity;
use quorate_protocols::policy::{Mechanism, Unit};
use quorate_protocols::workload::{ColumnKind, Quantity, Schema};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};
use serde_json::Value;

use crate::harness::{Deployment, PATIENCE, name};

/// The manual's jobs over tables and vectors, made small: their files, and how they are written. Trainings are there a second
/// time with steps so long that they diverge.
fn examples() -> Result<Vec<(String, JobSpec)>> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/examples");
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_none_or(|extension| extension != "toml") {
            continue;
        }
        // These worlds have one authority, so the trees are exact.
        let text = std::fs::read_to_string(&path)?;
        let mut job = serde_json::to_value(toml::from_str::<JobSpec>(&text)?)?;
        shorten(&mut job);
        let name = path.file_stem().context("a name")?.to_string_lossy().into_owned();
        let mut steep = job.clone();
        replace(
            &mut steep,
            &[("learning_rate", 1e3.into()), ("l2", 1e6.into()), ("epochs", 300.into())],
        );
        let steep = (steep != job).then_some((format!("{name}-steep"), steep));
        for (name, job) in [(name, job)].into_iter().chain(steep) {
            let job: JobSpec = serde_json::from_value(job)?;
            let has_data = |job: Manifest| {
                job.workload.schema().is_some() || job.workload.vector_len().is_some()
            };
            if manifest(job.clone()).is_ok_and(has_data) {
                found.push((name, job));
            }
        }
    }
    found.sort_by(|one, other| one.0.cmp(&other.0));
    ensure!(found.len() > 10, "{} examples have such data", found.len());
    Ok(found)
}

/// Gives other values to these settings, wherever they are.
fn replace(job: &mut Value, settings: &[(&str, Value)]) {
    match job {
        Value::Object(fields) => {
            for (key, value) in fields {
                match settings.iter().find(|(name, _)| key == name) {
                    Some((_, new)) if value.is_number() => *value = new.clone(),
                    _ => replace(value, settings),
                }
            }
        }
        Value::Array(all) => all.iter_mut().for_each(|value| replace(value, settings)),
        _ => {}
    }
}

/// Leaves little to do of a job.
fn shorten(job: &mut Value) {
    match job {
        Value::Object(fields) => {
            for (key, value) in fields {
                let most = match key.as_str() {
                    "rounds" | "trees" | "depth" | "epochs" => 2,
                    "max_rows" => 1000,
                    _ => u64::MAX,
                };
                match value.as_u64() {
                    Some(number) if number > most => *value = most.into(),
                    _ => shorten(value),
                }
            }
        }
        Value::Array(all) => all.iter_mut().for_each(shorten),
        _ => {}
    }
}

fn manifest(job: JobSpec) -> Result<Manifest> {
    let authority = AuthorityKey {
        name: name("a"),
        verify: VerifyKey([1; 32]),
        exchange: ExchangeKey([1; 32]),
        epoch: 0,
    };
    Ok(job.into_manifest(name("t"), VerifyKey([0; 32]), vec![authority], [0; 16])?)
}

/// How a table is odd. None of these may show before a sum is opened.
const ODD: [&str; 9] = [
    "usual",
    "empty",
    "one row",
    "other classes",
    "huge",
    "other units",
    "other marks",
    "gaps",
    "many rows",
];

/// What a party gives to a job.
fn data(job: &Manifest, odd: &str, seed: u64) -> String {
    let Some(len) = job.workload.vector_len() else {
        return job.workload.schema().map_or_else(String::new, |schema| table(schema, odd, seed));
    };
    let mut rng = ChaCha20Rng::seed_from_u64(seed);
    let number = |_| match odd {
        "huge" => "1e300".to_owned(),
        "other units" => (u64::from(rng.next_u32()) << 32).to_string(),
        _ => (rng.next_u32() % 900).to_string(),
    };
    let numbers: Vec<String> = (0..len * u64::from(job.workload.rounds())).map(number).collect();
    let lines = numbers.chunks(usize::try_from(len).unwrap_or(usize::MAX));
    lines.map(|line| line.join(",") + "\n").collect()
}

fn table(schema: &Schema, odd: &str, seed: u64) -> String {
    let mut rng = ChaCha20Rng::seed_from_u64(seed);
    let count = match odd {
        "empty" => 0,
        "one row" => 1,
        "many rows" => 1500,
        _ => 60,
    };
    let mut text = schema.column_names().cloned().collect::<Vec<_>>().join(",") + "\n";
    for _ in 0..count {
        let mut cells: Vec<String> =
            schema.columns.iter().map(|column| cell(&column.kind, odd, &mut rng)).collect();
        cells.extend(schema.has_target().then(|| {
            match odd {
                "other classes" => "zebra".to_owned(),
                _ => one_of(&schema.classes, &mut rng)
                    .unwrap_or_else(|| (rng.next_u32() % 90).to_string()),
            }
        }));
        text += &(cells.join(",") + "\n");
    }
    text
}

fn one_of(all: &[String], rng: &mut ChaCha20Rng) -> Option<String> {
    let at = rng.next_u32() as usize;
    all.get(at.checked_rem(all.len())?).cloned()
}

fn cell(kind: &ColumnKind, odd: &str, rng: &mut ChaCha20Rng) -> String {
    if odd == "gaps" && rng.next_u32().is_multiple_of(3) {
        return ["", "NaN", "n/a"][rng.next_u32() as usize % 3].to_owned();
    }
    let day = match odd {
        "other marks" => "25/05/2026".to_owned(),
        _ => format!("2026-05-{:02}", 1 + rng.next_u32() % 28),
    };
    match kind {
        ColumnKind::Measure { of: Quantity::Days, .. } | ColumnKind::Weekday => day,
        ColumnKind::Month { .. } => day,
        ColumnKind::Role(_) => "1".to_owned(),
        // Levels such as `18..30` hold numbers.
        ColumnKind::Category { levels } if levels.iter().all(|level| level.contains("..")) => {
            cell(&ColumnKind::Numeric { offset: 0.0, scale_log2: 9 }, odd, rng)
        }
        ColumnKind::Category { levels } | ColumnKind::Codes { levels } => {
            one_of(levels, rng).unwrap_or_default()
        }
        ColumnKind::Numeric { offset, scale_log2 }
        | ColumnKind::Measure { offset, scale_log2, .. } => {
            let share = f64::from(rng.next_u32() % 1000) / 1000.0;
            let value = offset + 2f64.powi(i32::from(*scale_log2)) * share / 4.0;
            match odd {
                "huge" => "1e300".to_owned(),
                // A comma before the fraction: then a point stands before thousands.
                "other marks" => "\"1,5\"".to_owned(),
                "other units" => format!("{:.3}", value * 1000.0),
                _ => format!("{value:.3}"),
            }
        }
    }
}

/// What everybody but one party sees of a job until its first sum is opened, and who left it.
async fn seen(world: &Deployment, job: Hash) -> Result<Vec<String>> {
    let without_hashes = |note: &str| {
        let words = note.split(|c: char| !c.is_ascii_alphanumeric());
        words.filter(|word| word.len() < 16).collect::<Vec<_>>().join(" ")
    };
    let mut seen = Vec::new();
    for service in world.authorities.iter().chain([&world.aggregator]) {
        for audit_event in world.facts(service).await? {
            let body = &audit_event["body"];
            let is_later = body["round"].as_u64().is_some_and(|round| round > 0);
            let what = audit_event["predicate"].as_str().unwrap_or_default();
            let note = without_hashes(body["note"].as_str().unwrap_or_default());
            // What follows from the sums: a result, the end of a job, a void sum.
            let follows =
                ["job.done", "job.converged", "job.failed", "round.result", "round.discarded"];
            let follows = follows.contains(&what) || note.starts_with("check slot");
            if audit_event["job"] == job.to_string() && !is_later && !follows {
                seen.push(format!("{} {what} {} {note}", audit_event["actor"], body["attempt"]));
            }
        }
    }
    // Which of several parties was first tells nothing.
    seen.sort();
    let status = world.status(job).await?;
    // Numbers beyond the limits void a sum, and everybody learns that.
    let is_void = matches!(&status.outcome, Some(JobOutcome::Failed { detail, .. }) if detail.contains("beyond the limits"));
    ensure!(is_void || status.outcome == Some(JobOutcome::Done), "{:?}", status.outcome);
    seen.extend(status.left.iter().map(|left| format!("{} left: {}", left.party, left.code)));
    Ok(seen)
}

/// Runs a job in which the last party has an odd table, each on a data set of its own.
async fn run(world: &Deployment, file: &str, spec: &JobSpec, odd: &str) -> Result<Vec<String>> {
    let manifest = manifest(spec.clone())?;
    let data_set = name(&format!("{file}-{}", odd.replace(' ', "-")));
    let privacy = spec.privacy.clone();
    let privacy = privacy.map(|privacy| PrivacyTable { data_set: data_set.clone(), ..privacy });
    let job = world.create(&JobSpec { privacy, ..spec.clone() }).await?;
    let dir = tempfile::tempdir()?;
    let mut running = Vec::new();
    // No party gives a vector twice.
    let world_number = ODD
        .iter()
        .position(|other| *other == odd)
        .filter(|_| spec.sum.is_some() || spec.average.is_some());
    let first_seed = 100 * world_number.unwrap_or(0) as u64;
    for number in 0..spec.max_parties {
        let is_last = number + 1 == spec.max_parties;
        let path = dir.path().join(format!("{number}.csv"));
        std::fs::write(
            &path,
            data(&manifest, if is_last { odd } else { ODD[0] }, first_seed + u64::from(number)),
        )?;
        let data_set = Some(data_set.clone());
        let config = world.config(&format!("p{number}"))?;
        let party = world.connect(PartyConfig { data_set, ..config }).await?;
        running.push(tokio::spawn(async move {
            let data = party.bring(job, DataSource::from(TableOrigin::File(path))).await?;
            // A sum may be void.
            let ended = match data {
                PartyData::Rounds(trainer) => party.run(job, *trainer).await,
                PartyData::Vectors(trainer) => party.run(job, *trainer).await,
                _ => anyhow::bail!("a table or vectors are expected"),
            };
            party.close().await;
            anyhow::Ok(ended.is_ok())
        }));
    }
    for task in running {
        tokio::time::timeout(PATIENCE, task).await???;
    }
    seen(world, job).await
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_sees_in_which_of_two_worlds_a_party_lives() -> Result<()> {
    compare_worlds(1).await
}

mod long {
    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "takes minutes; `make soak` runs it"]
    async fn nobody_sees_in_which_of_two_worlds_a_party_lives() -> anyhow::Result<()> {
        super::compare_worlds(3).await
    }
}

async fn compare_worlds(odd_tables: usize) -> Result<()> {
    for (number, (file, spec)) in examples()?.into_iter().enumerate() {
        let world = match spec.scheme.as_str() {
            "elgamal" => Deployment::one(None).await?,
            _ => Deployment::start().await?,
        };
        let usual = run(&world, &file, &spec, ODD[0]).await.with_context(|| file.clone())?;
        // Each example meets up to three of the odd tables, and each of those several examples.
        let odd_ones: Vec<&str> = match spec.sum.is_some() || spec.average.is_some() {
            true => vec!["huge", "other units"],
            false => ODD[1..].iter().copied().cycle().skip(number * 3).take(3).collect(),
        };
        for odd in odd_ones.into_iter().take(odd_tables) {
            let other = run(&world, &file, &spec, odd).await;
            let other = other.with_context(|| format!("{file}, {odd}"))?;
            ensure!(other == usual, "{file}, {odd}:\n{other:#?}\ninstead of\n{usual:#?}");
        }
    }
    Ok(())
}

/// The contributions of a table to the first rounds of a job, each from the state that `sums` have led to.
fn given(job: &Manifest, text: &str, states: &[ModelState]) -> Result<Vec<(u64, Vec<i64>)>> {
    let bytes = text.as_bytes().to_vec();
    let origin = TableOrigin::Program(Arc::new(move |options| Table::parse_with(&bytes, options)));
    let mut trainer = TableTrainer::new(name("p"), origin);
    let rounds = (0..).zip(states).map(|(round, state)| {
        let given = trainer.contribution(job, round, state)?;
        Ok((given.rows, given.body.clone()))
    });
    rounds.collect()
}

#[test]
fn one_row_moves_no_sum_further_than_its_noise_is_sized_for() -> Result<()> {
    let mut tried = Vec::new();
    for (file, spec) in examples()? {
        let privacy = spec.privacy.clone().unwrap_or(PrivacyTable {
            unit: Unit::Record,
            mechanism: Mechanism::Gaussian,
            noise_multiplier: None,
            epsilon: 4.0,
            delta: 1e-6,
            clip: None,
            data_set: name("d"),
        });
        let Ok(job) = manifest(JobSpec { privacy: Some(privacy), ..spec }) else { continue };
        let noise = job.privacy.noise().context("noise")?.clone();
        if noise.unit != Unit::Record {
            continue;
        }
        let Some(schema) = job.workload.schema().cloned() else { continue };
        for (seed, odd) in (0..).zip(ODD) {
            let text = table(&schema, ODD[0], seed);
            // One row more, which could change how the others are read.
            let row = table(&schema, if odd == "empty" { "one row" } else { odd }, seed + 100);
            let row = row.lines().nth(1).context("a row")?;
            let row = if seed % 2 == 0 { row.replace('.', "") } else { row.to_owned() };
            let with = text.clone() + &row + "\n";
            let mut states = vec![ModelState::of_job(&job)];
            for round in 0..job.workload.rounds().min(3) {
                let (rows, body) = given(&job, &text, &states)?.pop().context("a round")?;
                let next =
                    states[round as usize].advance(&job.workload, round, &OpenedSum { rows, body });
                states.push(next?);
            }
            states.pop();
            let (one, other) = (given(&job, &text, &states)?, given(&job, &with, &states)?);
            for (round, (one, other)) in (0..).zip(one.iter().zip(&other)) {
                let moved = one.1.iter().zip(&other.1).map(|(one, other)| (one - other) as f64);
                let moved = moved.map(|by| by * by).sum::<f64>().sqrt();
                let most = sensitivity(&job.workload, &noise, round);
                ensure!(
                    moved <= most * 1.000_001,
                    "{file}, {odd}, round {round}: {moved} > {most}"
                );
            }
        }
        tried.push(file);
    }
    ensure!(tried.len() > 3 && tried.contains(&"histogram".to_owned()), "{tried:?}");
    Ok(())
}
