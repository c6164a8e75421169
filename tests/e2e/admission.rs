//! The answers of a party to the jobs of `tests/jobs`, by its owner's rules.
//!
//! `tests/jobs/answers.tsv` records them. After a deliberate change, `QUORATE_BLESS=1` rewrites it.

use std::path::{Path, PathBuf};

use anyhow::Result;
use quorate_client::PolicyChange;
use quorate_client::api::JobSpec;
use quorate_client::party::{Party, PartyError};
use quorate_client::transport::Transport;
use quorate_protocols::job::Manifest;

use crate::harness::{Deployment, PATIENCE};

/// A party that the vertical and payments jobs name.
const PARTY: &str = "bureau";
const RULES: [&str; 12] = [
    "default",
    "private",
    "shared-noise",
    "sealed schema",
    "exact schema",
    "vectors",
    "vertical",
    "payments",
    "any-job",
    "any-job min-k",
    "any-job min-colluders",
    "any-job seen-alone",
];

fn locate(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("jobs").join(name)
}

fn read(name: &str) -> String {
    std::fs::read_to_string(locate(name)).unwrap()
}

/// Returns the name and the text of each job file.
fn list_jobs() -> Vec<(String, String)> {
    let files = locate("files").read_dir().unwrap();
    let names = files.map(|entry| entry.unwrap().file_name().display().to_string());
    // Those are more of the same.
    let names = names.filter(|name| !name.starts_with("alike-"));
    let mut files = Vec::from_iter(names.map(|name| (read(&format!("files/{name}")), name)));
    let (trees, histogram) = (read("files/boost.toml"), read("files/histogram-exact.toml"));
    let private = "privacy = { data_set = 'd', epsilon = 4.0 }\n[boost]\nedition = 9";
    files.push((
        trees.replace("sealed = true", "").replace("[boost]", private),
        "edition 9".to_owned(),
    ));
    let weak = read("files/histogram.toml").replace("epsilon = 1.0", "epsilon = 20.0");
    let pair = histogram.lines().filter(|line| !line.starts_with(['m', 'q']));
    let pair = format!("max_parties = 2\nquorum = 2\n{}", Vec::from_iter(pair).join("\n"));
    files.extend([(weak, "epsilon 20".to_owned()), (pair, "two parties".to_owned())]);
    let mut jobs = Vec::new();
    for (keys, name) in files {
        let keys = keys.replace("\"bank05\"", &format!("{PARTY:?}"));
        jobs.push((name, keys));
    }
    jobs.sort();
    jobs
}

async fn connect(world: &Deployment, number: usize) -> Result<Party> {
    let has = |rule: &str| RULES[number].split(' ').any(|own| own == rule);
    let mut config = world.config(PARTY)?;
    config.minima.k_min += u32::from(has("min-k"));
    config.minima.colluders += u32::from(has("min-colluders"));
    let party = world.connect_as_stored(config).await?;
    party.set_seen_alone(has("seen-alone"));
    party.decide(&PolicyChange { withdraw: true, ..PolicyChange::default() }).await?;
    let keys = read("files/boost.toml");
    let schema = tempfile::NamedTempFile::new()?;
    std::fs::write(&schema, keys.split_once("[boost.schema]").map_or("", |(_, schema)| schema))?;
    let consents =
        RULES[number].split(' ').filter_map(|word| serde_json::from_value(word.into()).ok());
    let change = PolicyChange {
        consents: consents.collect(),
        schema: has("schema").then(|| schema.path().to_owned()),
        insecure_any_job: has("any-job"),
        ..PolicyChange::default()
    };
    party.decide(&change).await?;
    Ok(party)
}

/// Returns a line for each job, with the answer under each rule.
async fn ask(world: &Deployment, jobs: &[(String, Manifest)], state: &str) -> Result<Vec<String>> {
    let mut lines = Vec::from_iter(jobs.iter().map(|(name, _)| format!("{name}\t{state}")));
    for number in 0..RULES.len() {
        let party = connect(world, number).await?;
        for ((_, manifest), line) in jobs.iter().zip(&mut lines) {
            line.push('\t');
            line.push_str(match party.may_join(manifest).await {
                Ok(()) => "joins",
                Err(PartyError::NoConsent { .. }) => "NO_CONSENT",
                Err(PartyError::SeenAlone { .. }) => "SEEN_ALONE",
                Err(PartyError::Refused(why)) => why.code.as_str().trim_start_matches("MANIFEST_"),
                Err(error) => return Err(error.into()),
            });
        }
        party.close().await;
    }
    Ok(lines)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_party_gives_the_recorded_answers() -> Result<()> {
    let (mut left, mut lines) = (list_jobs(), Vec::new());
    // Some jobs need two authorities, and others one.
    for world in [Deployment::start().await?, Deployment::one(None).await?] {
        let (http, url) = (Transport::new(PATIENCE)?, world.aggregator.url());
        let (party, mut jobs) = (world.party(PARTY).await?, Vec::new());
        for (name, keys) in std::mem::take(&mut left) {
            match http.create_job(&url, &JobSpec::read(&keys)?).await {
                Ok(job) => jobs.push((name, party.manifest(job).await?)),
                Err(_) => left.push((name, keys)),
            }
        }
        party.close().await;
        lines.extend(ask(&world, &jobs, "new").await?);
        let party = world.party(PARTY).await?;
        party.set_seen_alone(true);
        let mut joined = Vec::new();
        // A vertical job is joined only with its rows, and a job beyond the budget never.
        for job in jobs.into_iter().filter(|(_, manifest)| !manifest.is_vertical()) {
            joined.extend(party.join(job.1.hash()).await.is_ok().then_some(job));
        }
        party.close().await;
        lines.extend(ask(&world, &joined, "resumed").await?);
    }
    lines.extend(left.into_iter().map(|(name, _)| format!("{name}\tno job")));
    lines.sort();
    let found = format!("job\tstate\t{}\n{}\n", RULES.join("\t"), lines.join("\n"));
    if std::env::var_os("QUORATE_BLESS").is_some() {
        std::fs::write(locate("answers.tsv"), &found)?;
    }
    let recorded = std::fs::read_to_string(locate("answers.tsv"))?;
    found.lines().zip(recorded.lines()).for_each(|(found, recorded)| assert_eq!(found, recorded));
    assert_eq!(found.len(), recorded.len());
    Ok(())
}
