//! `quorate demo`: a whole deployment on this machine that trains one model under
//! faults, and is checked against training in the clear.

pub mod plain;
mod record;
pub(crate) mod verdict;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, ensure};
use quorate_client::api::JobSpec;
use quorate_client::learn::LearnError;
use quorate_client::learn::metrics::{Metrics, judge};
use quorate_client::learn::plaintext_reference::{ValueSource, alone, replay_sealed_with};
use quorate_client::learn::pooled::pooled_logistic;
use quorate_client::rows::data::Dataset;
use quorate_client::table::{ReadOptions, Table};
use quorate_launcher::faults::FaultSchedule;
use quorate_launcher::fleet::{COLLUDERS, K_MIN};
use quorate_launcher::supervisor::until_stopped;
use quorate_launcher::value_noise::{SealedCourse, ValueNoise};
use quorate_protocols::job::Protection;
use quorate_protocols::model::ModelState;
use quorate_protocols::rejection::Rejection;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{BoostSpec, DEFAULT_CODE, ModelSpec, TrainSpec, Workload};
use record::RoundsProgress;
use verdict::Verdict;

use crate::data::{CREDIT, FEW_ROWS, INVENTED, InputTable, LearningSource, PreparedData};
use crate::harness::{DemoHarness, start_parties};
use crate::watch::watch;

/// How far the federated metric of a logistic model may be from the pooled one.
pub const TOLERANCE: f64 = 0.01;

/// After this long without any progress the demo gives up.
const STALL: Duration = Duration::from_secs(90);

/// The built-in model to train.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DemoModel {
    /// Logistic regression; softmax for more than two classes.
    Logistic,
    /// A neural network with one hidden layer.
    Mlp,
    /// Boosted trees.
    Boost,
}

impl DemoModel {
    const fn name(self) -> &'static str {
        match self {
            Self::Logistic => "logistic",
            Self::Mlp => "mlp",
            Self::Boost => "boost",
        }
    }
}

/// What the demo does.
#[derive(Clone, Debug)]
pub struct RoundsOptions {
    /// Data set: a name or a CSV file. The default is invented payments for private rules, and otherwise credit data.
    pub data: Option<String>,
    /// Column to predict; known for the named sets.
    pub target: Option<String>,
    /// Columns that hold codes, not amounts.
    pub categorical: Vec<String>,
    /// How its file is written, where it leaves that open.
    pub reading: ReadOptions,
    /// Name of a served scheme.
    pub scheme: String,
    /// Banks; at least 3. The default depends on the data.
    pub parties: Option<usize>,
    /// Rounds of weights, or trees.
    pub rounds: Option<u32>,
    /// Seed of the initial weights and of every shuffle, and of generated data.
    pub seed: u64,
    /// Model.
    pub model: DemoModel,
    /// The job's protection: private, sealed or exact.
    pub protection: Protection,
    /// Fold that is held out.
    pub fold: u32,
    /// Whether processes are killed on the way.
    pub faults: bool,
    /// Whether the training is repeated in the clear and the models are compared.
    pub check: bool,
    /// Where to copy `demo.json`.
    pub json: Option<PathBuf>,
    /// Output folder.
    pub out: PathBuf,
    /// Whether the services' stores are kept.
    pub keep: bool,
}

/// Runs the demo.
///
/// # Errors
/// When anything that the demo promises did not hold, with what to do next.
pub async fn run(options: &RoundsOptions) -> anyhow::Result<()> {
    until_stopped(run_to_the_end(options)).await
}

async fn run_to_the_end(options: &RoundsOptions) -> anyhow::Result<()> {
    let floor = (K_MIN + COLLUDERS) as usize;
    ensure!(
        options.parties.is_none_or(|parties| parties >= floor),
        "--parties must be at least {floor}: decrypting a sum requires {K_MIN} honest contributors in addition to \
         {COLLUDERS} colluder"
    );
    let is_private = options.protection == Protection::Private;
    let usual = if is_private { INVENTED } else { CREDIT };
    let input = InputTable::find(options.data.as_deref(), usual, options.seed, &options.reading)?;
    let is_invented = input.count_banks().is_some();
    let parties = options.parties.or_else(|| input.count_banks()).unwrap_or(5);
    let mut source = LearningSource::of(input, options.target.as_deref(), &options.categorical)?;
    let harness = DemoHarness::new(&options.out, options.json.as_deref(), options.keep)?;
    let out = harness.out.clone();
    source.settle(&out)?;
    let mut prepared = source.prepare(options.fold, parties, &out)?;
    let workload = training(options, &prepared);

    let held_out = prepared.test.clone();
    let start_reference = |workload: &Workload, joint: Option<(ModelState, ValueNoise)>| {
        let (workload, train) = (workload.clone(), prepared.pooled.clone());
        let test = held_out.clone();
        tokio::task::spawn_blocking(move || reference(&workload, joint.as_ref(), train, &test))
    };
    // Without partners, a bank would add no noise. The reference of sealed trees waits for their bins and their noise.
    let compared = match is_private {
        true => Workload::Boost(BoostSpec::default_for(prepared.schema.clone())),
        false => workload.clone(),
    };
    let pooled = (!compared.is_sealed()).then(|| start_reference(&compared, None));
    let own_aucs = {
        let banks =
            prepared.banks.iter().map(|bank| Ok((Name::new(&bank.name)?, bank.rows.clone())));
        let banks = banks.collect::<Result<Vec<_>, Rejection>>()?;
        let workload = compared;
        let test = prepared.test.clone();
        tokio::task::spawn_blocking(move || {
            let Workload::Boost(_) = &workload else { return Ok(Vec::new()) };
            let auc = |(_, rows): &(Name, Dataset)| {
                Ok(judge(&workload, &DEFAULT_CODE, &alone(&workload, &DEFAULT_CODE, rows)?, &test)?
                    .auc)
            };
            banks.iter().map(auc).collect::<Result<Vec<_>, LearnError>>()
        })
    };
    let mut faults = FaultSchedule::default();
    if options.faults {
        faults = match &workload {
            // None can be spared.
            Workload::Boost(_) => FaultSchedule::restarts(parties - 1, 0, workload.rounds()),
            _ => FaultSchedule::plan(parties, floor, workload.rounds() - 1),
        };
    }
    println!(
        "{}: predict {:?} from {} columns; {} training rows at {} banks, {} held out",
        source.input,
        source.target,
        prepared.schema.columns.len(),
        prepared.pooled.rows,
        parties,
        prepared.test.rows
    );
    if is_invented {
        println!(
            "these payments are made to show a gain: the banks train on May, and in June meet each other's frauds"
        );
    }
    let spec = job_spec(options, &source, &prepared, workload);
    let (mut fleet, mut followed) = harness.create_job(&out, &spec).await?;
    if let Some(schema) = followed.manifest().workload.schema().filter(|_| is_private) {
        // A job of private rules widens the ranges.
        prepared.test = source.read_fold(options.fold, schema)?;
    }
    println!("the job is {}", followed.manifest().describe_protection());
    for bank in &prepared.banks {
        fleet.add_bank::<&str>(&bank.name, &bank.file, followed.id(), &[])?;
    }
    start_parties(&mut fleet, &faults, &followed).await?;

    let mut course = RoundsProgress::new(&prepared);
    watch(&mut fleet, &mut faults, &mut followed, &mut course, STALL).await?;
    let frozen = followed.frozen().await?;
    let (mut value_noise, mut replayed) = (Vec::new(), None);
    if followed.manifest().is_sealed() {
        let rounds = SealedCourse::fetch(&fleet.reach_aggregator()?.into(), followed.id()).await?;
        fleet.aggregator.kill();
        fleet.authorities.clear();
        let stores =
            ["aggregator", "authority-a", "authority-b"].map(|role| out.join(role).join("store"));
        if !is_private {
            value_noise = rounds.read_noise(stores).await?;
            // A million numbers, which nobody reads by eye.
            let file = out.join(plain::NOISE_FILE);
            std::fs::write(&file, serde_json::to_vec(&value_noise)?)
                .with_context(|| format!("cannot write {}", file.display()))?;
        } else if options.check {
            println!("training again in plaintext");
            let tables = read_tables(&prepared, &followed.manifest().workload)?;
            replayed = Some(rounds.replay(stores, &tables).await?);
        }
    }
    drop(fleet);

    let pooled = pooled.unwrap_or_else(|| {
        let joint = (followed.state().clone(), value_noise);
        start_reference(&followed.manifest().workload, Some(joint))
    });
    let pooled: Metrics =
        pooled.await.context("training of the pooled baseline was interrupted")??;
    let own_aucs = own_aucs.await.context("the banks' own trainings were interrupted")??;
    let mut verdict = Verdict::new(&prepared, &followed, course, (pooled, own_aucs))?;
    verdict.write_model(&out, &frozen)?;
    if let Some(plain) = &replayed {
        verdict.compare_with(plain);
    } else if options.check {
        verdict.compare(&harness.program, &out).await?;
    }
    verdict.write_report(options, &source, &out, harness.elapsed())?;
    harness.finish(|out| verdict.judge(options, out))
}

/// Reads each bank's file as its party does.
fn read_tables(
    prepared: &PreparedData,
    workload: &Workload,
) -> anyhow::Result<BTreeMap<String, Dataset>> {
    let mut tables = BTreeMap::new();
    for bank in &prepared.banks {
        let table = Table::read(&bank.file)?;
        let rows = Vec::from_iter(0..table.rows());
        tables.insert(bank.name.clone(), Dataset::of_job(&table, workload, &rows)?.0);
    }
    Ok(tables)
}

/// The workload: defaults that suit the size of the data.
fn training(options: &RoundsOptions, prepared: &PreparedData) -> Workload {
    let largest = prepared.banks.iter().map(|bank| bank.rows.rows).max().unwrap_or(1);
    let max_rows = (largest as u64).next_power_of_two();
    let model = match options.model {
        DemoModel::Boost => {
            let spec = BoostSpec::default_for(prepared.schema.clone());
            let spec = match options.protection {
                Protection::Private => {
                    let rules = spec.with_rule_defaults();
                    let trees = options.rounds.unwrap_or(rules.trees);
                    return Workload::Boost(BoostSpec {
                        trees,
                        max_rows,
                        seed: options.seed,
                        ..rules
                    });
                }
                Protection::Sealed => spec.with_sealed_defaults(),
                _ => spec,
            };
            return Workload::Boost(BoostSpec {
                trees: options.rounds.unwrap_or(12),
                depth: 4,
                learning_rate: 0.3,
                max_rows,
                seed: options.seed,
                ..spec
            });
        }
        DemoModel::Logistic => ModelSpec::Logistic { l2: 1e-3 },
        DemoModel::Mlp => ModelSpec::Mlp { hidden: 16, l2: 1e-4 },
    };
    let mut spec = TrainSpec::default_for(prepared.schema.clone(), model);
    if options.model == DemoModel::Logistic && prepared.pooled.rows < FEW_ROWS {
        // Where a bank has hardly more rows than columns, several steps on its own rows lead away
        // from the common model: one step, and more rounds.
        spec.local.epochs = 1;
        spec.rounds = 40;
    }
    spec.rounds = options.rounds.unwrap_or(spec.rounds);
    (spec.seed, spec.max_rows) = (options.seed, max_rows);
    Workload::Train(spec)
}

/// What all rows in one place give: logistic regression, or the same trees.
///
/// Sealed trees take the bins and the noise of the `joint` model. With few trees, that noise would otherwise decide the comparison.
fn reference(
    workload: &Workload,
    joint: Option<&(ModelState, ValueNoise)>,
    train: Dataset,
    test: &Dataset,
) -> Result<Metrics, LearnError> {
    match (workload, joint) {
        (Workload::Boost(spec), Some((joint, noise))) => {
            let max_rows = spec.max_rows.max(train.rows as u64);
            let pooled = Workload::Boost(BoostSpec { max_rows, ..spec.clone() });
            let tables = [("pooled".to_owned(), train)].into();
            let state = replay_sealed_with(
                &pooled,
                &DEFAULT_CODE,
                (joint, ValueSource::Noise(noise)),
                &tables,
            )?;
            judge(&pooled, &DEFAULT_CODE, &state, test)
        }
        (Workload::Boost(_), None) => {
            judge(workload, &DEFAULT_CODE, &alone(workload, &DEFAULT_CODE, &train)?, test)
        }
        _ => pooled_logistic(workload.schema().ok_or(LearnError::State)?, &train, test),
    }
}

/// Returns the colluders that a job of trees tolerates. It needs three banks besides them.
fn count_tree_colluders(parties: u32) -> u32 {
    COLLUDERS.min(parties.saturating_sub(3))
}

fn job_spec(
    options: &RoundsOptions,
    source: &LearningSource,
    prepared: &PreparedData,
    workload: Workload,
) -> JobSpec {
    // A generous bound on a bank's training: a bank that is only slow must not be left behind.
    let work = workload.train().map_or(0.0, |spec| {
        spec.max_rows as f64 * spec.params() as f64 * f64::from(spec.local.epochs)
    });
    let straggler_grace_seconds = 3.0 + work * 4e-8;
    let parties = u32::try_from(prepared.banks.len()).unwrap_or(u32::MAX);
    let title: String = format!("demo on {}", source.input.name).chars().take(60).collect();
    let of_all = matches!(workload, Workload::Boost(_));
    let colluders = if of_all { count_tree_colluders(parties) } else { COLLUDERS };
    JobSpec {
        scheme: options.scheme.clone(),
        quorum: if of_all { parties } else { K_MIN + COLLUDERS },
        k_min: K_MIN + COLLUDERS - colluders,
        colluders,
        straggler_grace_seconds,
        round_timeout_seconds: 60.0 + 2.0 * straggler_grace_seconds,
        key_seconds: 120.0,
        max_attempts: 8,
        sealed: (options.protection == Protection::Sealed).then_some(true),
        exact: (options.protection == Protection::Exact).then_some(true),
        ..JobSpec::of_workload(&title, parties, workload)
    }
}
