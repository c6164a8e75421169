//! `quorate train`: runs the roles of a whole deployment on this machine, from tables to a model.

mod banks;
pub(crate) mod demo;
mod flags;
mod job;
mod payments;
mod remarks;
mod trial;
mod vertical;
mod workspace;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use quorate_client::api::Evaluation;
use quorate_client::internal::{
    AccountMatches, Remark, RemarkKind, RemarkLevel, Trial, rank_columns,
};
use quorate_client::learn::boost::OwnCovers;
use quorate_client::learn::model_document::ModelDocument;
use quorate_client::result_file::replace_file;
use quorate_client::schema_file::SchemaDocument;
use quorate_client::table::args::TableArgs;
use quorate_service::commands::messages::{MessageLevel, tell, tell_plain};
use quorate_service::commands::serve::wait_for_closed_stdin;
use quorate_service::http::serve::signals;
use quorate_service::say;
use serde::Deserialize as _;
use serde_json::{Map, Value, json};
use tokio::signal::unix::{SignalKind, signal};

use self::banks::{Bank, tell_remarks};
use self::flags::ForwardedFlags;
use self::job::LocalJob;
use self::workspace::Workspace;
use super::dossier::{Dossier, LocalRun, StatedClaims};
use super::job::create::TrainingSchemas;
use super::job::training_flags::TrainingFlags;
use super::output_file::{OutputArg as _, protect_input};
use super::remarks::print_remark;
use super::schema::ColumnFlags;
use crate::gains::{GainTable, Gains, OtherModel, describe_adapted};

const NO_PROTECTION: &str =
    "all roles run on one machine, which protects nothing; real banks each run `quorate party`";

/// The share of the rows that a second training holds out by default.
const TRIAL_FRACTION: f64 = 0.2;

/// Arguments of `quorate train`.
#[derive(Debug, Args)]
pub(super) struct TrainArgs {
    /// One table for each bank, in CSV, xlsx or Parquet format. A single table is split among three
    /// simulated banks.
    #[arg(required = true, value_name = "TABLE")]
    files: Vec<PathBuf>,
    /// Column to predict.
    #[arg(long, value_name = "COLUMN", required_unless_present_any = ["schema", "payments"])]
    target: Option<String>,
    /// Column that identifies a person, if the tables hold different columns of the same people.
    /// The table with the target is the label holder's. Can be repeated.
    #[arg(long = "identifier", value_name = "COLUMN", conflicts_with_all = ["weight", "customer", "exact"])]
    identifiers: Vec<String>,
    /// Training of a fraud model (PV4FAD). The first table holds a network's payments, and each other one the
    /// accounts of the bank that it is named after. A schema file only maps names and values.
    #[arg(long, conflicts_with_all = ["target", "identifiers", "positive", "weight", "customer"])]
    #[arg(conflicts_with_all = ["categorical", "numeric", "ignore", "keep"])]
    payments: bool,
    /// Schema file to use instead of inferring one. Give it once, or once for each table in their
    /// order.
    #[arg(long, value_name = "FILE.toml")]
    #[arg(conflicts_with_all = ["positive", "weight", "customer", "categorical", "numeric", "ignore", "keep"])]
    schema: Vec<PathBuf>,
    /// Output file for the model. If the tables have the same columns, the report goes to FILE.html,
    /// and the counts for reasons to FILE.covers.json.
    #[arg(long, value_name = "FILE.json", default_value = "model.json", output_file())]
    out: PathBuf,
    /// Output as JSON.
    #[arg(long)]
    json: bool,
    /// Shutdown when standard input closes, for a parent program that may crash.
    #[arg(long, hide = true)]
    until_stdin_closes: bool,
    #[command(flatten)]
    columns: ColumnFlags,
    #[command(flatten)]
    training: TrainingFlags,
    #[command(flatten)]
    table: ForwardedFlags<TableArgs>,
    #[command(flatten)]
    stated: StatedClaims,
}

impl TrainArgs {
    fn locate_report(&self) -> PathBuf {
        self.out.with_extension("html")
    }

    /// Finds the faults of paths now, and not after the training.
    fn check_paths(&self) -> anyhow::Result<()> {
        let mut inputs: Vec<PathBuf> = Vec::new();
        for file in &self.files {
            file.metadata().with_context(|| format!("cannot read {}", file.display()))?;
            // A file in memory has no real path.
            let found = file.canonicalize().unwrap_or_else(|_| file.clone());
            ensure!(
                found.is_file() || found.is_dir(),
                "{} is not a regular file or a folder; save the table in one",
                file.display()
            );
            ensure!(
                !inputs.contains(&found),
                "{} is given twice; each bank needs its own table",
                file.display()
            );
            ensure!(
                !inputs.iter().any(|other| other.starts_with(&found) || found.starts_with(other)),
                "{} shares files with another table; each bank needs its own table",
                file.display()
            );
            inputs.push(found);
        }
        let covers = OwnCovers::locate(&self.out);
        for file in [&self.out, &self.locate_report(), &covers] {
            ensure!(
                file.is_file() || !file.exists(),
                "{} is not a regular file; choose another --out",
                file.display()
            );
            self.files
                .iter()
                .chain(&self.schema)
                .try_for_each(|input| protect_input(file, input))?;
        }
        let folder = self.out.parent().filter(|folder| !folder.as_os_str().is_empty());
        let folder = folder.unwrap_or(Path::new("."));
        let probe = tempfile::tempfile_in(folder);
        probe.map(drop).with_context(|| format!("cannot write {}", self.out.display()))
    }
}

/// What the command prints.
#[derive(Default)]
struct TrainingSummary {
    banks: Vec<Bank>,
    gains: Gains,
    /// The quality on the validation rows of all banks together.
    validation: Option<Evaluation>,
    /// How each bank's validation rows were chosen.
    choices: Vec<String>,
    /// Whether the figures are those of a second training.
    is_trial: bool,
    /// Beside private trees, the average precision of each bank and of all with sealed ones.
    noiseless: Vec<Option<f64>>,
    /// Beside private trees that hide customers, the same with trees that hide single rows.
    by_row: Vec<Option<f64>>,
    /// In a payments job, how well each bank's table matches the payments.
    matches: BTreeMap<String, AccountMatches>,
    /// In a payments job, what a deployment's alerts would find.
    alerts: Option<payments::AlertFigures>,
}

impl TrainingSummary {
    fn tabulate(&self) -> Option<GainTable> {
        let names = Vec::from_iter(self.banks.iter().map(|bank| bank.title.as_str()));
        let others = [
            OtherModel {
                heading: "AP by row",
                name: "an epsilon that covers single rows instead of customers",
                precisions: &self.by_row,
            },
            OtherModel {
                heading: "AP sealed",
                name: "--sealed, which has no epsilon and lets a member rebuild frauds",
                precisions: &self.noiseless,
            },
        ];
        GainTable::new(&names, &self.gains, &others, &self.choices)
    }
}

/// Trains a model and writes it. Whatever ends the command, except SIGKILL, also deletes its
/// folder.
///
/// # Errors
/// The fault of a table, a flag or a role.
pub(super) async fn run(args: TrainArgs) -> anyhow::Result<()> {
    args.check_paths()?;
    ensure!(
        args.files.len() != 2
            || args.payments
            || !args.identifiers.is_empty()
            || args.training.has_threshold_key()
            || args.training.has_noise()
            || args.training.model.as_deref().is_some_and(|model| model != "boost"),
        "sealed and exact trees need three banks, because each of two could subtract its own sums and learn the other's; add a \
         third table, or train private ones. A single table is split among three simulated banks"
    );
    tell(MessageLevel::Note, NO_PROTECTION);
    let stopped = listen_for_stop()?;
    let workspace = Workspace::create()?;
    let summary = tokio::select! {
        // Ctrl-C also reaches the roles, whose failure is then no news.
        biased;
        () = stopped => bail!("interrupted; no model was written"),
        () = wait_for_closed_stdin(), if args.until_stdin_closes => bail!("the calling program has ended"),
        summary = train(&args, &workspace) => summary?,
    };
    drop(workspace);
    let report = (args.identifiers.is_empty() && !args.payments).then(|| args.locate_report());
    if report.is_none() && args.locate_report().exists() {
        let page = args.locate_report();
        tell(
            MessageLevel::Warning,
            format_args!(
                "{} does not describe the new model, which has no report; delete or rename it",
                page.display()
            ),
        );
    }
    if let Some(warning) = summary.gains.warn_of_loss() {
        tell(MessageLevel::Warning, warning);
    } else if summary.gains.all.is_none() && args.training.validation_fraction != Some(0.0) {
        tell(
            MessageLevel::Warning,
            "the model's quality is not measured, because that needs held-out rows of each class; use more rows",
        );
    }
    if args.json {
        let bank = |(bank, gain): (&Bank, _)| json!({ "name": bank.name, "table": bank.label, "comparison": gain });
        let mut banks: Vec<_> = summary
            .banks
            .iter()
            .zip(summary.gains.banks.iter().chain(std::iter::repeat(&None)))
            .map(bank)
            .collect();
        for (bank, choice) in banks.iter_mut().zip(&summary.choices) {
            bank["rows_chosen"] = json!(choice);
        }
        for (bank, precision) in banks.iter_mut().zip(&summary.noiseless) {
            bank["sealed_average_precision"] = json!(precision);
        }
        for (bank, precision) in banks.iter_mut().zip(&summary.by_row) {
            bank["by_row_average_precision"] = json!(precision);
        }
        let adapted = summary.gains.adapted.as_deref();
        for (bank, gain) in banks.iter_mut().zip(adapted.iter().flat_map(|gains| &gains.banks)) {
            bank["adapted_comparison"] = describe_adapted(*gain);
        }
        let (model, report) =
            (args.out.to_string_lossy(), report.as_deref().map(Path::to_string_lossy));
        let TrainingSummary { validation, is_trial, .. } = &summary;
        let mut result = json!({ "model": model, "report": report, "banks": banks, "all_banks": summary.gains.all, "validation": validation, "second_training": is_trial });
        if let Some(adapted) = adapted {
            result["all_banks_adapted"] = describe_adapted(adapted.all);
        }
        if args.payments {
            result["accounts_matched"] = json!(summary.matches);
            result["alerts"] = json!(summary.alerts);
        }
        say!("{result}");
        return Ok(());
    }
    let report = report.map(|file| format!(" and {}", file.display())).unwrap_or_default();
    tell(MessageLevel::Saved, format_args!("wrote {}{report}", args.out.display()));
    if let Some(table) = summary.tabulate() {
        say!("{}", table.to_text());
        // Scripts read the standard output as a table.
        let is_other = args.training.model.as_deref().is_some_and(|model| model != "boost");
        if is_other && !args.payments && args.identifiers.is_empty() {
            tell_plain(
                "`alone` is this kind of model on one bank's rows; its own boosted trees may do better.",
            );
        }
        if let Some(alerts) = &summary.alerts {
            tell_plain(alerts.describe());
        }
        table.notes.iter().chain([&table.verdict]).for_each(tell_plain);
    }
    Ok(())
}

/// Resolves on SIGINT, SIGTERM, and SIGHUP unless `nohup` has switched it off.
fn listen_for_stop() -> std::io::Result<impl Future<Output = ()>> {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let ignored = status
        .lines()
        .find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    let is_heard = ignored.is_some_and(|signals| signals & 1 == 0);
    let (asked, hangup) = (signals()?, is_heard.then(|| signal(SignalKind::hangup())).transpose()?);
    Ok(async move {
        let Some(mut hangup) = hangup else { return asked.await };
        tokio::select! {
            () = asked => {}
            _ = hangup.recv() => {}
        }
    })
}

/// Prints a warning about a new job. Its notes repeat the schema's, or explain defaults that
/// `quorate job create` lets one change.
fn warn(remark: Remark) {
    if remark.level == RemarkLevel::Warning {
        print_remark(remark);
    }
}

async fn train(args: &TrainArgs, workspace: &Workspace) -> anyhow::Result<TrainingSummary> {
    if args.payments {
        return Box::pin(payments::train(args, workspace)).await;
    }
    if !args.identifiers.is_empty() {
        return Box::pin(vertical::train(args, workspace)).await;
    }
    let (banks, schema) = banks::prepare(args, workspace).await?;
    let zoned_times = SchemaDocument::read(&schema)?.list_zoned_times();
    let schemas = TrainingSchemas::Shared(schema, u32::try_from(banks.len())?);
    let flags = args.training.clone();
    let mut job = LocalJob::create(workspace, "Training", schemas, flags, &mut warn).await?;
    let manifest = job.followed.manifest().clone();
    let trial = trial::prepare(args, &manifest, &banks).await?;
    let results = job.run(&banks, "training the model").await?;
    let is_news = |remark: &&Remark| match remark.kind {
        // That warning came before the training.
        RemarkKind::FewCases => false,
        // The inferred schemas have compared typical sizes, which another bank's outlier does not move.
        RemarkKind::SmallNumbers => !args.schema.is_empty(),
        _ => true,
    };
    tell_remarks(
        &banks,
        results.iter().map(|result| result.warnings.iter().filter(is_news).cloned().collect()),
    );
    let aggregator = job.fleet.reach_aggregator()?;
    let mut dossier =
        Dossier::read(&aggregator, &[job.followed.id().to_string()], &args.stated).await?;
    drop(job);

    let mut model = ModelDocument::read(&results[0].model)?;
    model.provenance.zoned_times = zoned_times;
    let covers = results.iter().map(|result| OwnCovers::read_beside(&result.model, &model));
    let covers =
        covers.collect::<Result<Vec<_>, _>>()?.into_iter().flatten().reduce(OwnCovers::merge);
    let sample = trial.as_ref().map(Trial::gather_sample);
    let contributions =
        sample.map(|rows| rank_columns(&model, covers.as_ref(), &rows)).unwrap_or_default();
    let few_cases = trial.as_ref().and_then(trial::warn_of_few_cases);
    let summary = TrainingSummary { banks, ..trial::run(args, trial, &model).await? };

    let file = args.out.file_name().unwrap_or_default().to_string_lossy();
    dossier.add_local_run(LocalRun {
        caveat: NO_PROTECTION,
        protection: manifest.describe_protection(),
        warnings: few_cases.into_iter().chain(summary.gains.warn_of_loss()).collect(),
        advice: summary.gains.recommend(&file),
        gains: summary.tabulate().unwrap_or_default(),
        validation: summary.validation.as_ref().filter(|_| summary.is_trial),
        contributions,
    });
    write(&args.locate_report(), dossier.to_html().as_bytes())?;
    let mut keys: Map<String, Value> = serde_json::from_slice(&std::fs::read(&results[0].model)?)?;
    keys.extend(Map::deserialize(serde_json::to_value(&model.provenance)?)?);
    write(&args.out, &serde_json::to_vec(&keys)?)?;
    let written = covers.map_or(Ok(()), |covers| covers.write_beside(&args.out));
    written.with_context(|| format!("cannot write {}", OwnCovers::locate(&args.out).display()))?;
    Ok(summary)
}

fn write(file: &Path, content: &[u8]) -> anyhow::Result<()> {
    replace_file(file, content).with_context(|| format!("cannot write {}", file.display()))
}
