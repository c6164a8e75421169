//! `quorate predict`: scores rows with a model that a job has trained.

use std::collections::HashSet;
use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use clap::{Args, ValueEnum};
use quorate_client::internal::{
    JoinedModel, PaymentsModel, ScoredTable, ScoringInput, create_file,
};
use quorate_client::learn::boost::{OwnCovers, XgboostFile};
use quorate_client::learn::model_document::ModelDocument;
use quorate_client::learn::reasons::Reasons;
use quorate_client::party::QueryAnswer;
use quorate_client::rows::data::Dataset;
use quorate_client::schema_file::{SchemaDocument, read_text};
use quorate_client::score::threshold::AlertChoice;
use quorate_client::table::args::TableArgs;
use quorate_client::table::{ReadOptions, Table, spreadsheet_text};
use quorate_protocols::workload::Schema;
use quorate_service::commands::StandardOutput;
use quorate_service::{note, warning};

use super::card::NOISY_FIGURES;
use super::output_file::OutputArg as _;
use super::rows::{number, texts, write};
use super::unusable::UnusableLimits;
use super::{predict_joined, predict_payments};

/// Arguments of `quorate predict`.
#[derive(Debug, Args)]
pub(super) struct PredictArgs {
    /// Model file from `quorate job result --out` or `quorate party --model`. With --add, an XGBoost JSON file also
    /// works.
    model: PathBuf,
    /// Table to score, with the model's columns, in CSV, xlsx or Parquet format: a file, a folder of parts, or - for
    /// standard input.
    rows: PathBuf,
    /// Tables of the other parties, for a model of `quorate train --identifier` or `--payments`. Every row of the label
    /// holder or the network then gets a line, with a score or a note. Of the flags for alerts and reasons,
    /// only --alerts and --alert-at apply.
    #[arg(value_name = "MORE")]
    #[arg(conflicts_with_all = ["id", "precision", "amount", "reasons", "contributions", "features", "add"])]
    partners: Vec<PathBuf>,
    /// Output file for the scores. The default is standard output.
    #[arg(long, value_name = "FILE.csv", output_file())]
    out: Option<PathBuf>,
    /// Column that identifies a row, written next to its score. The default is `id`, if the table has it.
    #[arg(long, value_name = "COLUMN")]
    id: Option<String>,
    /// Schema file whose formats and keys `rename`, `values` and `units` map the table to the model's columns. An adapted
    /// model has those of its bank.
    #[arg(long, value_name = "FILE.toml")]
    schema: Option<PathBuf>,
    #[command(flatten)]
    limits: UnusableLimits,
    /// Number of alerts to write, or a percentage of the rows such as `1%`. Alerts are the rows with the highest
    /// scores, in descending order, each with its reasons.
    #[arg(long, value_name = "N|SHARE%", value_parser = most)]
    alerts: Option<AlertChoice>,
    /// Threshold of a deployment's scoring job, such as 0.2, for a payments model. The command then writes that job's
    /// column `alert` instead of `score`, and --alerts ranks the alerts by `alone`.
    #[arg(long, value_name = "PROBABILITY", requires = "partners", value_parser = predict_payments::parse_threshold)]
    alert_at: Option<f64>,
    /// Target precision, as a fraction. The command writes only rows at or above the score that reached this precision
    /// on the parties' validation rows.
    #[arg(long, value_name = "SHARE")]
    precision: Option<f64>,
    /// Column with the amount at stake. The command adds the expected loss, which is the score times the amount, and ranks alerts
    /// by it.
    #[arg(long, value_name = "COLUMN")]
    amount: Option<String>,
    /// Number of reasons per row: the columns that changed its score most, with their values. The default for alerts is 3, if
    /// the model can explain them.
    #[arg(long, value_name = "N")]
    reasons: Option<usize>,
    /// Output file for each feature's contribution to each score. For boosted trees these are exact Shapley values.
    #[arg(long, value_name = "FILE.csv", output_file())]
    contributions: Option<PathBuf>,
    /// Output file for the rows as input to `quorate model export --format xgboost`: one column per feature, and an
    /// empty cell for a missing value.
    #[arg(long, value_name = "FILE.csv", output_file())]
    features: Option<PathBuf>,
    /// Name of a new column for the scores. The command writes the input rows with this column, so that a job can
    /// evaluate it. The score is the probability of the positive class, or the predicted number.
    #[arg(long, value_name = "COLUMN", requires = "out")]
    #[arg(conflicts_with_all = ["id", "schema", "alerts", "precision", "amount", "reasons", "contributions", "features"])]
    add: Option<String>,
    /// Trees to use if an XGBoost model was trained with early stopping. The default is `best` if XGBClassifier or
    /// XGBRegressor saved the model, and `all` otherwise.
    #[arg(long, value_name = "WHICH", requires = "add")]
    trees: Option<TreeChoice>,
    #[command(flatten)]
    table: TableArgs,
}

/// The trees of an XGBoost model that contribute to its scores.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum TreeChoice {
    /// The trees up to the best iteration, as in XGBClassifier.predict.
    Best,
    /// All trees, as in a model from xgboost.train.
    All,
}

/// Runs the command.
///
/// # Errors
/// When a file can't be read, or the rows do not fit the model.
pub(super) fn run(args: &PredictArgs) -> anyhow::Result<()> {
    let files = Vec::from_iter([&args.rows].into_iter().chain(&args.partners));
    if let Some(model) = PaymentsModel::read(&args.model)? {
        let (options, schema) = (args.table.options(), args.schema.as_deref().map(read_text));
        let schema = schema.transpose()?;
        return predict_payments::run(
            &model,
            &files,
            &options,
            schema.as_deref(),
            (args.alerts, &args.limits),
            args.alert_at.map_or(QueryAnswer::Score, QueryAnswer::AlertAt),
            || open_output(args),
        );
    }
    ensure!(args.alert_at.is_none(), "--alert-at requires a payments model; remove the flag");
    if let Some(model) = JoinedModel::read(&args.model)? {
        ensure!(args.schema.is_none(), "this model holds its schemas; remove --schema");
        let options = args.table.options();
        let open = || open_output(args);
        return predict_joined::run(&model, files, &options, &args.limits, args.alerts, open);
    }
    if let Some(column) = &args.add {
        return add(args, column);
    }
    let model = ModelDocument::read(&args.model)?;
    ensure!(args.partners.is_empty(), "this model scores one table; remove the others");
    ensure!(
        model.scores(&Dataset::empty()).is_ok(),
        "{} is not a model but the result of another kind of job; after tuning, create the job that `quorate \
         job result JOB --next FILE.toml` writes",
        args.model.display()
    );
    let schema = model.schema()?;
    let ids: Vec<String> = args.id.iter().cloned().chain(["id".to_owned()]).collect();
    let mut scored = score(args, &model, args.table.options().keeping(&ids))?;
    let are_alerts = args.alerts.is_some() || args.precision.is_some();
    if let Some(class) = schema.positive().filter(|_| are_alerts) {
        match &args.amount {
            Some(amount) => {
                note!("alerts are ranked by the probability of {class:?} times {amount}");
            }
            None => note!("alerts are the rows that are most likely {class:?}"),
        }
    }
    let table = &scored.table;
    let id = match &args.id {
        Some(name) => Some(table.position(name)?),
        None => table.position("id").ok(),
    };
    // Adding the column unasked would shift the columns that scripts read.
    if are_alerts && id.is_none() {
        let column = find_id_column(table, schema)
            .map_or_else(|| "COLUMN".to_owned(), |name| format!("{name:?}"));
        note!(
            "alerts are identified only by their line; to write an identifier too, add --id {column}"
        );
    }
    let classes = &schema.classes;
    let rows = if are_alerts {
        choose_alerts(args, &model, &scored)?
    } else {
        (0..table.rows()).collect()
    };
    let may_explain = are_alerts || args.reasons.is_some() || args.contributions.is_some();
    let covers =
        may_explain.then(|| OwnCovers::read_beside(&args.model, &model)).transpose()?.flatten();
    let is_default = are_alerts && args.reasons.is_none();
    let has_reasons = is_default && scored.explain(&model, covers.as_ref(), &[0]).is_ok();
    if is_default && covers.is_none() && model.workload.is_sealed() {
        note!("{}", OwnCovers::NO_REASONS);
    }
    let count = args.reasons.unwrap_or(if has_reasons { 3 } else { 0 });
    let reasons = (count > 0 || args.contributions.is_some())
        .then(|| scored.explain(&model, covers.as_ref(), &rows))
        .transpose()?;
    let ScoredTable { table, data, scores, expected_losses, .. } = scored;
    if let (Some(path), Some(reasons)) = (&args.contributions, &reasons) {
        write_contributions(path, (&table, id), &rows, reasons)?;
    }
    if let Some(path) = &args.features {
        write_features(path, &model, &data.select(&rows))?;
    }

    let mut writer = csv::Writer::from_writer(open_output(args)?);
    // Of two classes the second's score says all.
    let shown: Vec<usize> =
        if classes.len() == 2 { vec![1] } else { (0..classes.len().max(1)).collect() };
    let text = |text: &str| spreadsheet_text(text).into_owned();
    // A target that is a number has no classes.
    let (kind, values) = if classes.is_empty() {
        (None, Some(text(&schema.target)))
    } else {
        (Some("class".to_owned()), None)
    };
    let id_name = id.and_then(|id| table.header().get(id)).map(|name| text(name));
    let names = shown.iter().filter_map(|class| classes.get(*class)).map(|class| text(class));
    let header = ["line".to_owned()].into_iter().chain(id_name).chain(kind.clone());
    let last = (count > 0).then(|| "reasons".to_owned());
    let loss = expected_losses.as_ref().map(|_| "expected_loss".to_owned());
    writer.write_record(header.chain(names).chain(values).chain(loss).chain(last))?;
    for (place, row) in rows.iter().copied().enumerate() {
        let scores = &scores[row];
        // An alert has passed its own threshold, which is usually far below one half.
        let class = if are_alerts { Some(1) } else { find_likeliest(scores) };
        let class = class.and_then(|class| classes.get(class)).map(|class| text(class));
        let class = kind.as_ref().map(|_| class.unwrap_or_default());
        let own = id.map(|id| text(table.text(row, id)));
        let values = shown.iter().filter_map(|class| scores.get(*class)).map(f64::to_string);
        let first = [table.line(row).to_string()].into_iter().chain(own).chain(class);
        let why = reasons
            .as_ref()
            .filter(|_| count > 0)
            .map(|reasons| text(&reasons.describe_with_values(place, count, &table, row)));
        let loss = expected_losses.as_ref().map(|losses| losses[row].to_string());
        writer.write_record(first.chain(values).chain(loss).chain(why))?;
    }
    writer.flush().context("cannot write the scores")
}

fn open_output(args: &PredictArgs) -> anyhow::Result<Box<dyn Write>> {
    let Some(path) = &args.out else { return Ok(Box::new(StandardOutput)) };
    let file = create_file(path);
    Ok(Box::new(file.with_context(|| format!("cannot write {}", path.display()))?))
}

/// Scores the table, and reports what does not fit the model.
fn score(
    args: &PredictArgs,
    model: &ModelDocument,
    options: ReadOptions,
) -> anyhow::Result<ScoredTable> {
    let own = args.schema.as_deref().map(SchemaDocument::read).transpose()?.unwrap_or_default();
    let (origin, id, amount) =
        (&args.rows.as_path().into(), args.id.as_deref(), args.amount.as_deref());
    let schema = model.schema()?;
    let names = schema.columns.iter().map(|column| column.name.as_str());
    let lenient = &Vec::from_iter(names.filter(|name| args.limits.find(name).is_some()));
    let reads_all = args.add.is_some();
    let input = ScoringInput { origin, options, schema: &own, id, amount, reads_all, lenient };
    let scored = ScoredTable::read(model, input)?;
    args.limits.check_names(|| schema.column_names())?;
    args.limits.enforce("", &scored.check)?;
    Ok(scored)
}

/// Returns the first column that the model does not use, and whose first rows all have different values.
fn find_id_column<'a>(table: &'a Table, schema: &Schema) -> Option<&'a str> {
    const SAMPLE_ROWS: usize = 1000;
    let is_id = |at: usize, name: &str| {
        let mut seen = HashSet::new();
        name != schema.target
            && table.position(name).is_ok()
            && schema.columns.iter().all(|column| column.name != name)
            && (0..table.rows().min(SAMPLE_ROWS))
                .map(|row| table.text(row, at))
                .all(|id| !id.is_empty() && seen.insert(id))
    };
    let mut names = table.header().iter().map(String::as_str).enumerate();
    names.find(|&(at, name)| is_id(at, name)).map(|(_, name)| name)
}

/// Returns the index of the class with the highest score. The first class wins a tie.
fn find_likeliest(scores: &[f64]) -> Option<usize> {
    (0..scores.len()).rev().max_by(|a, b| scores[*a].total_cmp(&scores[*b]))
}

/// Writes the rows with their scores in a new column.
fn add(args: &PredictArgs, column: &str) -> anyhow::Result<()> {
    let (table, scores) = match XgboostFile::read(&args.model)? {
        Some(trees) => {
            let table = Table::read_with(&args.rows, &args.table.options())?;
            let scores = score_with_xgboost(args, trees, &table)?;
            (table, scores)
        }
        None => {
            ensure!(
                args.trees.is_none(),
                "--trees applies only to models of XGBoost; leave it out"
            );
            let model = ModelDocument::read(&args.model)?;
            if let Some(class) = model.schema()?.positive() {
                note!("column {column:?} holds the probability of {class:?}");
            }
            let ScoredTable { table, scores, .. } = score(args, &model, args.table.options())?;
            (table, scores)
        }
    };
    ensure!(
        table.position(column).is_err(),
        "the table already has a column {column:?}; choose another name for --add"
    );
    ensure!(
        scores.iter().all(|scores| scores.len() <= 2),
        "the model has more than two classes, so one column cannot hold their probabilities"
    );
    let last =
        |scores: &Vec<f64>| scores.last().map_or_else(String::new, |score| number(&table, *score));
    let scored = scores
        .iter()
        .enumerate()
        .map(|(row, scores)| texts(&table, row).into_iter().chain([last(scores)]).collect());
    let header = table.header().iter().cloned().chain([column.to_owned()]).collect();
    let out = args.out.as_deref().context("--add needs --out")?;
    write(out, header, scored)
}

/// Returns the scores that XGBoost itself computes for the rows of `table`.
fn score_with_xgboost(
    args: &PredictArgs,
    mut model: XgboostFile,
    table: &Table,
) -> anyhow::Result<Vec<Vec<f64>>> {
    if let Some(choice) = args.trees {
        ensure!(
            choice == TreeChoice::All || model.best_iteration.is_some(),
            "the model does not record which trees lead up to its best iteration; leave out `--trees best`"
        );
        model.set_stop_at_best(choice == TreeChoice::Best);
    }
    if let Some(best) = model.best_iteration {
        let used = if model.stops_at_best() {
            "the scores use only those, as XGBClassifier.predict does (`--trees all` uses all rounds)"
        } else {
            "the scores use all rounds, as a model from xgboost.train does (`--trees best` uses only those)"
        };
        note!("the model was best after {} rounds; {used}", best + 1);
    }
    table.notes().iter().for_each(|note| warning!("{note}"));
    let stored = Table::read_stored(&args.rows, &args.table.options())?;
    let values = stored.as_ref().unwrap_or(table);
    // A row of totals is recognised by its numbers, which differ between the two readings.
    ensure!(
        values.rows() == table.rows(),
        "the last row of {} may hold totals; delete that row",
        args.rows.display()
    );
    for name in model.find_percent_texts(values) {
        warning!(
            "column {name} has percent signs, and the model receives `5 %` as 5; if it was trained on 0.05, \
             write the column as fractions"
        );
    }
    Ok(model.scores(values)?)
}

/// Returns the alerts, and says what they are worth.
fn choose_alerts(
    args: &PredictArgs,
    model: &ModelDocument,
    scored: &ScoredTable,
) -> anyhow::Result<Vec<usize>> {
    let precision = args.precision.map(AlertChoice::Precision);
    let rows =
        scored.choose_alerts(model, &Vec::from_iter(precision.into_iter().chain(args.alerts)))?;
    let noise =
        if model.workload.is_sealed() { format!("\nnote: {NOISY_FIGURES}") } else { String::new() };
    if let Some(precision) = precision {
        let threshold = precision.find_threshold(model.evaluation())?;
        let (from, threshold) = (threshold.probability, threshold.describe(&model.workload));
        note!("alerts are the rows with a score of at least {from:.4}. {threshold}{noise}");
    } else if let (Some(last), None) = (rows.last().map(|row| scored.score(*row)), &args.amount)
        && let Ok(worth) = AlertChoice::Score(last).find_threshold(model.evaluation())
    {
        let worth = worth.describe(&model.workload);
        note!("the lowest of these alerts has a score of {last:.4}. {worth}{noise}");
    }
    Ok(rows)
}

/// Reads how many rows are alerts: a number, or a share as `1%`.
fn most(text: &str) -> Result<AlertChoice, String> {
    match text.parse() {
        Ok(count) => Ok(AlertChoice::Count(count)),
        Err(_) if text.contains('%') => text.parse(),
        Err(_) => {
            Err("expected a number of rows such as 100, or a percentage such as 1%".to_owned())
        }
    }
}

fn write_contributions(
    path: &Path,
    (table, id): (&Table, Option<usize>),
    rows: &[usize],
    reasons: &Reasons,
) -> anyhow::Result<()> {
    let first = ["line".to_owned()].into_iter().chain(id.map(|id| table.header()[id].clone()));
    let header = first.chain(reasons.features.iter().cloned()).chain(["(start)".to_owned()]);
    let line = |(row, moved): (&usize, &Vec<f64>)| {
        let first = [table.line(*row).to_string()]
            .into_iter()
            .chain(id.map(|id| table.text(*row, id).to_owned()));
        first.chain(moved.iter().map(f64::to_string)).collect()
    };
    write(path, header.collect(), rows.iter().zip(&reasons.rows).map(line))
}

/// Writes rows as XGBoost takes them.
fn write_features(path: &Path, model: &ModelDocument, data: &Dataset) -> anyhow::Result<()> {
    let (header, values) = model.xgboost_features(data)?;
    let text = |value: &f32| if value.is_nan() { String::new() } else { value.to_string() };
    let rows = values.chunks(header.len().max(1)).map(|row| row.iter().map(text).collect());
    write(path, header.clone(), rows)
}
