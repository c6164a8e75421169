//! `quorate demo --vertical`: parties that hold different columns of the same rows train one model
//! through real services, under faults, and the model is compared with training in the clear.

mod cut;

pub use cut::Cut;

use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use cut::{IDENTIFIER, PartyFiles};
use quorate_client::api::JobSpec;
use quorate_client::learn::sweep::spread;
use quorate_client::table::{ReadOptions, Table};
use quorate_launcher::faults::FaultSchedule;
use quorate_launcher::fleet::K_MIN;
use quorate_protocols::workload::{
    BATCH_PER_FEATURE, Block, LabelPrivacy, TargetKind, VerticalModel, VerticalSpec, Workload,
};

use crate::data::{CREDIT, FEW_ROWS, InputTable, LearningSource};
use crate::harness::DemoHarness;
use crate::staged::{DemoParty, DemoTruth, StagedDemo};

/// Colluders among the passive parties of the demo's job: with three parties there are two of these,
/// and a score over two shows neither's part to the other roles.
const COLLUDERS: u32 = 0;

/// delta of the label noise.
const DELTA: f64 = quorate_protocols::policy::OWNER_DELTA;

/// Batches of an epoch, roughly.
const BATCHES: usize = 16;

/// A target with more values than this is a number for a linear model.
const FEW_CLASSES: usize = 10;

/// Largest batch that the demo chooses by itself.
const LARGE_BATCH: u64 = 1024;

/// What the demo does.
#[derive(Clone, Debug)]
pub struct VerticalOptions {
    /// Data set: a name or a CSV file; credit data by default.
    pub data: Option<String>,
    /// Column to predict; known for the named sets.
    pub target: Option<String>,
    /// Columns that hold codes, not amounts.
    pub categorical: Vec<String>,
    /// How its file is written, where it leaves that open.
    pub reading: ReadOptions,
    /// Who holds which columns.
    pub cut: Cut,
    /// Model.
    pub model: VerticalModel,
    /// Passes over the rows.
    pub epochs: Option<u32>,
    /// epsilon of one label over the whole job; `None` adds no noise.
    pub epsilon: Option<f64>,
    /// Whether features are sent once for all batches.
    pub static_features: bool,
    /// Seed of the parties' files, which rows they miss and their order, and of generated data.
    pub seed: u64,
    /// Fold whose rows have no label.
    pub fold: u32,
    /// Whether processes are killed on the way.
    pub faults: bool,
    /// Where to copy `demo.json`.
    pub json: Option<PathBuf>,
    /// Output folder.
    pub out: PathBuf,
    /// Whether the services' stores are kept.
    pub keep: bool,
}

/// Writes the parties' files, and plans the job.
pub(crate) fn stage(options: VerticalOptions) -> anyhow::Result<StagedDemo> {
    let mut source = read(&options)?;
    let blocks = options.cut.blocks(&source, (K_MIN + COLLUDERS) as usize)?;
    let harness = DemoHarness::new(&options.out, options.json.as_deref(), options.keep)?;
    source.settle(&harness.out)?;
    let files = PartyFiles::write(&source, &blocks, options.fold, options.seed, &harness.out)?;
    let spec = spec(&options, &source, &blocks, &files)?;
    let PartyFiles { mut parties, known, .. } = files;
    println!(
        "{}: predict {:?} from {} columns at {} parties, {} has the labels; {} rows to train on, {} without a label",
        source.input,
        source.target,
        blocks.iter().map(|block| block.columns.len()).sum::<usize>(),
        blocks.len(),
        spec.holder,
        known.seen.len(),
        known.hidden.len()
    );
    let job = job_spec(&source, &spec)?;
    harness.write_job_file(&job)?;
    parties[0].ask_for_scores();
    let batches = match spec.trees() {
        Some(trees) => trees.trees,
        None => {
            parties.iter_mut().for_each(DemoParty::ask_for_replay);
            u32::try_from(known.seen.len())? / spec.batch * spec.epochs
        }
    };
    let faults = match options.faults {
        true => FaultSchedule::vertical(parties.len() - 1, 0, batches),
        false => FaultSchedule::default(),
    };
    Ok(StagedDemo {
        harness,
        job,
        parties,
        faults,
        truth: DemoTruth::Columns(known),
        json: options.json,
    })
}

/// The table with its target: classes, or for a linear model a number that has more than a few values.
fn read(options: &VerticalOptions) -> anyhow::Result<LearningSource> {
    let input = InputTable::find(options.data.as_deref(), CREDIT, options.seed, &options.reading)?;
    let classes =
        LearningSource::of(input.clone(), options.target.as_deref(), &options.categorical);
    match (&options.target, &classes) {
        (Some(target), read)
            if options.model == VerticalModel::Linear
                && !read.as_ref().is_ok_and(|own| own.schema().classes.len() <= FEW_CLASSES) =>
        {
            LearningSource::of_real(input, target, &options.categorical)
        }
        _ => classes,
    }
}

/// The model for this target: logistic regression over more than two classes is the softmax.
const fn model(wanted: VerticalModel, classes: usize) -> VerticalModel {
    match wanted {
        VerticalModel::Logistic { taylor: false } if classes > 2 => VerticalModel::Softmax,
        other => other,
    }
}

/// The workload, with defaults that suit the size of the data.
fn spec(
    options: &VerticalOptions,
    source: &LearningSource,
    blocks: &[Block],
    shares: &PartyFiles,
) -> anyhow::Result<VerticalSpec> {
    let rows = shares.train.len();
    let widest = blocks.iter().skip(1).map(Block::features).max().unwrap_or(0);
    let least = BATCH_PER_FEATURE * widest;
    ensure!(
        rows as u64 >= least,
        "{rows} rows have a label and are common to all parties, but a batch needs {least} ({BATCH_PER_FEATURE} \
         for each of one party's {widest} features); use a larger file, or split the columns among more parties"
    );
    let wanted = (rows / BATCHES + 1).next_power_of_two() / 2;
    let batch = (wanted as u64).min(LARGE_BATCH).max(least).max(1);
    let classes = source.schema().classes.clone();
    let epochs = match rows < FEW_ROWS {
        _ if classes.len() > 2 => 20,
        true => 10,
        false => 3,
    };
    let mut blocks = blocks.to_vec();
    let holder = blocks.first().context("no block")?.party.clone();
    blocks.sort_by(|a, b| a.party.cmp(&b.party));
    let largest = shares.known.tables.iter().map(Table::rows).max().unwrap_or(1);
    let spec = VerticalSpec {
        blocks,
        holder,
        target: source.target.clone(),
        target_kind: match classes.is_empty() {
            true => scaling(source, shares)?,
            false => TargetKind::Classes(classes),
        },
        identifiers: vec![IDENTIFIER.to_owned()],
        model: model(options.model, source.schema().classes.len()),
        l2: 1e-3,
        selection: 0.0,
        epochs: options.epochs.unwrap_or(epochs),
        batch: u32::try_from(batch)?,
        // The gradients of squared errors are steeper.
        learning_rate: if options.model == VerticalModel::Linear { 0.05 } else { 0.5 },
        momentum: 0.5,
        labels: match options.epsilon {
            Some(epsilon) => LabelPrivacy::Noise { epsilon, delta: DELTA },
            None => LabelPrivacy::Visible,
        },
        static_features: options.static_features,
        lone_changes: false,
        max_rows: (largest as u64).next_power_of_two(),
    };
    let spec = match options.model {
        VerticalModel::Boost(trees) => spec.with_trees(trees),
        _ => spec,
    };
    Workload::Vertical(spec.clone()).check()?;
    Ok(spec)
}

fn job_spec(source: &LearningSource, spec: &VerticalSpec) -> anyhow::Result<JobSpec> {
    let parties = u32::try_from(spec.blocks.len())?;
    let title: String = format!("demo on {}", source.input.name).chars().take(60).collect();
    Ok(JobSpec {
        quorum: K_MIN + COLLUDERS,
        k_min: K_MIN,
        colluders: COLLUDERS,
        // The paper's training, which the plaintext reference repeats.
        vertical_edition: Some(1),
        // Nobody stays away for good: every batch waits for every party.
        straggler_grace_seconds: 120.0,
        round_timeout_seconds: 300.0,
        ..JobSpec::of_workload(&title, parties, Workload::Vertical(spec.clone()))
    })
}

/// The public scale of a target that is a number: mean and standard deviation to two digits, as somebody
/// who knows the subject would state them.
fn scaling(source: &LearningSource, shares: &PartyFiles) -> anyhow::Result<TargetKind> {
    let table = source.table();
    let position = table.position(&source.target)?;
    let numbers = table.numbers(position)?;
    let value = |row: &usize| numbers.must(*row).unwrap_or(f64::NAN);
    let known: Vec<f64> = shares.train.iter().map(value).collect();
    let (mean, deviation) = spread(&known);
    let two_digits = |x: f64| format!("{x:.1e}").parse::<f64>();
    let scale = if deviation > 0.0 { deviation } else { 1.0 };
    Ok(TargetKind::Real { offset: two_digits(mean)?, scale: two_digits(scale)? })
}
