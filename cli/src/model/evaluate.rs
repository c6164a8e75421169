//! `quorate model evaluate`: an evaluation or a comparison on one's own rows, without a job.
//!
//! For `--check`, rows repeat if over 1 % of all rows or 10 % of the positive ones are duplicates, and some column, such as an
//! id, is nearly unique apart from them. Labels seem late if the newest days have under a third of the positive rows that
//! earlier days suggest, beyond chance.

use std::path::PathBuf;

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use quorate_client::api::Hex32;
use quorate_client::internal::{
    InputCheck, find_export_faults, find_label_fault, rank_columns, read_all_rows,
};
use quorate_client::learn::boost::OwnCovers;
use quorate_client::learn::evaluate::versus::compared;
use quorate_client::learn::evaluate::wanted::GroupingRule;
use quorate_client::learn::model_document::ModelDocument;
use quorate_client::learn::model_file::{FORMAT, ModelFile};
use quorate_client::learn::plaintext_reference::alone;
use quorate_client::learn::row_limit::with_max_rows;
use quorate_client::result_file::write_result;
use quorate_client::rows::data::UnusableValues;
use quorate_client::rows::fit::{Fitted, describe_clipped_target};
use quorate_client::schema_file::SchemaDocument;
use quorate_client::table::args::TableArgs;
use quorate_protocols::text::Clean;
use quorate_protocols::workload::DEFAULT_CODE;
use quorate_service::{say, warning};
use serde_json::{Value, json};

use crate::export_faults::require_review;
use crate::job::result::check_new_is_better;
use crate::output_file::OutputArg as _;
use crate::unusable::UnusableLimits;

/// The most columns whose contributions are printed.
const MOST_COLUMNS: usize = 10;

/// Measure a model on your own labelled rows, or compare it with another. The command sends nothing.
#[derive(Debug, Args)]
pub(crate) struct EvaluateArgs {
    /// File of the model.
    model: PathBuf,
    /// Table with labelled rows that no model was trained on: a file, a folder of parts, or - for standard input.
    rows: PathBuf,
    /// Model to compare with, such as the one in use.
    #[arg(long, value_name = "OLD.json", conflicts_with_all = ["by", "group"])]
    against: Option<PathBuf>,
    /// Exit with status 3 if rows repeat, signs contradict --schema, the newest labels seem late, or over a tenth of the labels are empty and
    /// --max-unusable-share does not name the target. With --against, the model must instead be better than the old one, beyond chance.
    #[arg(long)]
    check: bool,
    /// Column to break the result down by, as in `quorate job create`. Can be repeated.
    #[arg(long, value_name = "COLUMN")]
    by: Vec<String>,
    /// Category of people for whom the model's decisions are compared. Can be repeated.
    #[arg(long, value_name = "COLUMN")]
    group: Vec<String>,
    /// Schema file whose keys `rename`, `values` and `units` map the table to the model's columns.
    #[arg(long, value_name = "FILE.toml")]
    schema: Option<PathBuf>,
    #[command(flatten)]
    limits: UnusableLimits,
    /// Output file for the result, which `quorate drift` reads. It holds exact counts of your rows.
    #[arg(long, value_name = "FILE.json", output_file())]
    out: Option<PathBuf>,
    /// Output as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    table: TableArgs,
}

pub(super) fn run(args: &EvaluateArgs) -> anyhow::Result<()> {
    let model = ModelDocument::read(&args.model)?;
    let workload = match &args.against {
        Some(old) => compared(&ModelFile::read(old)?, &model),
        None => {
            GroupingRule { by: args.by.clone(), groups: args.group.clone() }.of_document(&model)
        }
    };
    let workload = workload.with_context(|| format!("cannot evaluate {}", args.model.display()))?;
    let schema = workload.schema().context("the model scores no tables")?;

    let own = args.schema.as_deref().map(SchemaDocument::read).transpose()?.unwrap_or_default();
    let own = model.complete_schema(own);
    let (origin, used) =
        (args.rows.as_path().into(), schema.column_names().map(String::as_str).collect());
    let (table, doubts) =
        own.read_table(&origin, args.table.options(), &schema.target, Some(used))?;
    let most = workload.max_table_rows().max(table.rows() as u64);
    // Past the limit of the counts, a sample is measured, and a note says so.
    let workload = with_max_rows(&workload, 1, most).unwrap_or_else(|_| workload.clone());
    let Fitted { rows, losses, notes } = Fitted::for_owner(&table, &workload).context(
        "the rows do not fit the model; use --schema to map their column names, values and units",
    )?;
    let lost: Vec<String> = losses.iter().map(ToString::to_string).collect();
    [table.notes(), &doubts, &notes, &lost].concat().iter().for_each(|n| warning!("{n}"));
    let clipped = losses.iter().find(|loss| loss.column == schema.target && loss.clipped > 0);
    let clipped = clipped.map(describe_clipped_target);
    let mut check = InputCheck::of_losses(losses);
    check.compare(&table, &model.schema()?.columns, &model.list_expected(), &own);
    let (column, missing) = (schema.target.clone(), rows.rows - rows.count());
    check.losses.push(UnusableValues {
        column,
        rows: rows.rows,
        missing,
        ..UnusableValues::default()
    });
    // Without a limit of their own, --check leaves empty labels to a person.
    let judges_labels = args.check && args.against.is_none() && !args.limits.names(&schema.target);
    if !judges_labels {
        check.broken_cells.insert(schema.target.clone(), missing);
    }
    let file = args.rows.display();
    let remedy = "correct the export, or map its labels with --schema";
    ensure!(rows.count() > 0, "{file} has no row with a label of the model; {remedy}");
    if let Some(fault) = find_label_fault(&table, schema) {
        bail!("{file} {fault}; {remedy}");
    }
    args.limits.check_names(|| schema.column_names())?;
    args.limits.enforce("", &check)?;
    let mut faults = Vec::new();
    if args.check && args.against.is_none() {
        faults = [find_export_faults(&table, schema), own.doubt_signs(&table)].concat();
        if judges_labels && 10 * missing > rows.rows {
            faults.push(format!("{missing} of {} rows have no label", rows.rows));
        }
    }

    let result = ModelFile {
        format: FORMAT,
        job: Hex32([0; 32]),
        title: format!("evaluate {} on own rows", model.title),
        state: alone(&workload, &DEFAULT_CODE, &rows)?.unnamed(),
        workload,
        code: DEFAULT_CODE,
        history: Vec::new(),
        authorities: Vec::new(),
        held_out: Vec::new(),
        noise: None,
    };
    let mut document = Value::Object(result.document(None)?);
    if let Some(doubt) = clipped {
        let mut doubts = document["doubts"].as_array().cloned().unwrap_or_default();
        doubts.push(doubt.into());
        document["doubts"] = doubts.into();
    }
    if let Some(out) = &args.out {
        let place = write_result(out, result.job, document.to_string().as_bytes())
            .with_context(|| format!("cannot write {}", out.display()))?;
        let (out, beside) = (out.display(), place.display());
        ensure!(
            Some(&place) == args.out.as_ref(),
            "{out} holds a model, so the result is in {beside}"
        );
    }
    let covers = OwnCovers::read_beside(&args.model, &model).unwrap_or_default();
    let labelled = read_all_rows(&table, &model.workload).ok().filter(|_| args.against.is_none());
    let columns =
        labelled.map(|rows| rank_columns(&model, covers.as_ref(), &rows)).unwrap_or_default();
    if args.json {
        document["contributions"] = json!(columns);
        say!("{document}");
    } else {
        result.lines()?.iter().for_each(|line| say!("{line}"));
        let shares = columns
            .iter()
            .take(MOST_COLUMNS)
            .map(|(name, share)| format!("{} {:.0} %", Clean(name), 100.0 * share));
        if !columns.is_empty() {
            say!(
                "columns by their contributions on these rows: {}",
                Vec::from_iter(shares).join(", ")
            );
        }
    }
    match (args.check, &args.against) {
        (true, Some(_)) => check_new_is_better(&document),
        _ => require_review(&faults),
    }
}
