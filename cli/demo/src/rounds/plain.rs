//! The other process of a check: it trains in the clear from the banks' files and the recorded
//! sets, and never sees an update or an opened sum. Of sealed trees it takes the bins and the initial score from `model.json`,
//! because they carry noise, and the noise of the nodes from `noise.json`.
//!
//! Of a vertical job it gets the parties' files and seeds, and never sees a score, a product or a
//! weight; of a payments job files, seeds and row ids, and never a count or a score.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, bail};
use quorate_client::learn::model_file::ModelFile;
use quorate_client::learn::plaintext_reference::{
    FrozenSet, ValueSource, replay, replay_sealed_with,
};
use quorate_client::rows::data::Dataset;
use quorate_client::table::Table;
use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::merkle::Hash;
use quorate_launcher::value_noise::ValueNoise;
use quorate_models::payments::bank::AccountBook;
use quorate_models::payments::record::{read_accounts, read_payments};
use quorate_models::payments::replay as payments;
use quorate_models::vertical::replay::{VerticalReplay, model_hash, repeat};
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{PaymentsJobSpec, ScoredModel, VerticalSpec, Workload};
use serde::{Deserialize, Serialize};

use crate::folder::{read_json, write_json};

/// What stands in front of the model hash in the output of `quorate plain`.
const MODEL_HASH: &str = "model hash ";

/// The file with the noise in the values of sealed trees.
pub(super) const NOISE_FILE: &str = "noise.json";

/// All that the plain process gets. Paths are relative to the file that holds this.
#[derive(Debug, Serialize, Deserialize)]
pub struct PlainConfig {
    /// The manifest's hash.
    pub job: Hash,
    /// The manifest's workload: schema, model, local training, seed.
    pub workload: Workload,
    /// The manifest's code of reals.
    pub code: FixedPoint,
    /// File with the recorded [`RoundMembers`] sets, in the order of rounds; of a vertical job absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub frozen: Option<PathBuf>,
    /// Every party that is in a set.
    pub parties: Vec<PlainParty>,
}

/// One party and its file.
#[derive(Debug, Serialize, Deserialize)]
pub struct PlainParty {
    /// Its name.
    pub name: String,
    /// Its rows.
    pub data: PathBuf,
    /// Of a vertical job, and of the network of a payments job, what it wrote down to repeat it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replay: Option<PathBuf>,
}

/// Who stands behind the opened sum of one round.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RoundMembers {
    /// Round.
    pub round: u32,
    /// The attempt that was opened.
    pub attempt: u32,
    /// Names of the members.
    pub members: Vec<String>,
}

/// Trains as the parties did and returns the hash of the final model.
///
/// # Errors
/// When a file cannot be read or does not fit, or a set names a party without data.
pub fn retrain(config: &Path) -> anyhow::Result<Hash> {
    let folder = config.parent().unwrap_or_else(|| Path::new(""));
    let config: PlainConfig = read_json(config)?;
    if let Workload::Vertical(spec) = &config.workload {
        return repeat_vertical(spec, folder, &config.parties);
    }
    if let Workload::Payments(spec) = &config.workload {
        return repeat_payments(spec, folder, &config.parties);
    }
    if config.workload.schema().is_none() {
        bail!("the workload does not train a model");
    }
    let sets = config.frozen.as_ref().context(
        "the configuration does not specify the file of recorded contributors (`frozen`)",
    )?;
    let frozen: Vec<RoundMembers> = read_json(&folder.join(sets))?;
    let mut datasets = BTreeMap::new();
    for party in &config.parties {
        let table = Table::read(&folder.join(&party.data))?;
        table.notes().iter().for_each(|note| eprintln!("warning: {}: {note}", party.name));
        let rows: Vec<usize> = (0..table.rows()).collect();
        datasets.insert(party.name.clone(), Dataset::of_job(&table, &config.workload, &rows)?.0);
    }
    if config.workload.is_sealed() {
        let model = ModelFile::read(&folder.join("model.json"))?;
        let (file, is_blurred) = (folder.join(NOISE_FILE), !config.workload.opens_exact_values());
        let noise: ValueNoise = if is_blurred { read_json(&file)? } else { Vec::new() };
        let model = (&model.state, ValueSource::Noise(&noise));
        let state = replay_sealed_with(&config.workload, &config.code, model, &datasets)?;
        return Ok(hash_compared(&config.workload, config.code, &state));
    }
    let sets: Vec<FrozenSet> = frozen
        .into_iter()
        .map(|set| FrozenSet { round: set.round, attempt: set.attempt, members: set.members })
        .collect();
    Ok(replay(&config.workload, &config.code, &config.job, &sets, &datasets)?.hash())
}

/// Returns the hash by which the demo compares models. Of sealed trees it covers only the finished trees, because the rest of
/// their state carries noise.
pub(super) fn hash_compared(workload: &Workload, code: FixedPoint, state: &ModelState) -> Hash {
    if !workload.is_sealed() {
        return state.hash();
    }
    let finished = ScoredModel::new(workload, code, state);
    finished.state.hash_in(&finished.workload)
}

/// Joins the parties' files and trains over all their columns at once.
fn repeat_vertical(
    spec: &VerticalSpec,
    folder: &Path,
    parties: &[PlainParty],
) -> anyhow::Result<Hash> {
    let mut own = BTreeMap::new();
    for party in parties {
        let replay = party.replay.as_ref();
        let replay = replay.with_context(|| format!("{} did not save its seeds", party.name))?;
        let replay: VerticalReplay = read_json(&folder.join(replay))?;
        own.insert(Name::new(&party.name)?, (Table::read(&folder.join(&party.data))?, replay));
    }
    Ok(model_hash(&repeat(spec, &own)?.weights))
}

/// Trains and scores in the clear what the network and its banks did under encryption; the hash is that
/// of counts and scores.
fn repeat_payments(
    spec: &PaymentsJobSpec,
    folder: &Path,
    parties: &[PlainParty],
) -> anyhow::Result<Hash> {
    let mut books = BTreeMap::new();
    let mut network = None;
    for party in parties {
        let name = Name::new(&party.name)?;
        let data = folder.join(&party.data);
        if name == spec.network {
            let replay = party.replay.as_ref().context("the network did not save its seeds")?;
            network = Some((read_payments(&data)?, read_json(&folder.join(replay))?));
        } else {
            books.insert(name, AccountBook::new(&read_accounts(&data)?));
        }
    }
    let (payments, replay) = network.context("the configuration does not list the network")?;
    let repeated = payments::repeat(spec, &payments, books, &replay)?;
    Ok(payments::result_hash(&repeated.counts, &repeated.scores))
}

/// The line that `quorate plain` prints.
#[must_use]
pub fn line(hash: &Hash) -> String {
    format!("{MODEL_HASH}{}", hex::encode(hash.0))
}

/// Runs `program plain --config CONFIG` and returns the hash it prints, in hexadecimal.
///
/// # Errors
/// When the process fails or prints no hash.
pub fn in_own_process(program: &Path, config: &Path) -> anyhow::Result<String> {
    let done = Command::new(program)
        .arg("plain")
        .arg("--config")
        .arg(config)
        .stdin(Stdio::null())
        .output()
        .with_context(|| format!("cannot run {}", program.display()))?;
    if !done.status.success() {
        let why = String::from_utf8_lossy(&done.stderr);
        bail!("the plaintext reference process exited with {}: {}", done.status, why.trim());
    }
    let printed = String::from_utf8_lossy(&done.stdout);
    let hash = printed.lines().find_map(|line| line.strip_prefix(MODEL_HASH));
    Ok(hash
        .context("the plaintext reference process did not print a model hash")?
        .trim()
        .to_owned())
}

/// Runs [`in_own_process`] on the file `plain.json` in `out`.
pub(crate) async fn check_in_process(program: &Path, out: &Path) -> anyhow::Result<String> {
    let program = program.to_owned();
    let config = out.join("plain.json");
    tokio::task::spawn_blocking(move || in_own_process(&program, &config)).await?
}

/// Repeats a vertical or payments job from its parties' folders, and returns the result's hash. Each of `parties` comes with
/// whether it has written `replay.json`.
pub(crate) async fn repeat_from_folders(
    program: &Path,
    out: &Path,
    manifest: &Manifest,
    parties: Vec<(&Name, bool)>,
) -> anyhow::Result<String> {
    let locate = |(name, has_replay): (&Name, bool)| PlainParty {
        name: name.to_string(),
        data: Path::new(name.as_str()).join("data.csv"),
        replay: has_replay.then(|| Path::new(name.as_str()).join("replay.json")),
    };
    let config = PlainConfig {
        job: manifest.hash(),
        workload: manifest.workload.clone(),
        code: manifest.code,
        frozen: None,
        parties: parties.into_iter().map(locate).collect(),
    };
    write_json(&out.join("plain.json"), &config)?;
    check_in_process(program, out).await
}
