//! `quorate party check-rows`: whether somebody poisoned a party's own rows.

use std::path::PathBuf;

use clap::Args;
use quorate_client::learn::data::{Dataset, Table};
use quorate_client::learn::metrics::auc;
use quorate_client::learn::model_file::{ModelFile, leanings};
use quorate_client::learn::train::poisoned::suspicious;
use quorate_client::table::args::TableArgs;
use serde_json::json;

use crate::commands::rows::write;

/// Fewer rows of a class tell nothing.
const LEAST_CASES: usize = 20;
/// AUC below which rows contradict a model.
const CONTRARY: f64 = 0.4;

/// Arguments of `quorate party check-rows`.
#[derive(Debug, Args)]
pub(super) struct CheckArgs {
    /// Joint model whose training data included these rows. If it has no hidden layer, it only defines the columns, and
    /// the command first trains a small neural network on the rows.
    model: PathBuf,
    /// Table with the party's rows and their classes.
    rows: PathBuf,
    /// Output file for the suspicious rows: the line number, the recorded class and the class that each row resembles.
    #[arg(long, value_name = "FILE.csv")]
    out: Option<PathBuf>,
    /// Output as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    table: TableArgs,
}

/// Returns the AUC of the model on rows of two classes, if most of them have the class that the model does not expect.
fn against_model(model: &ModelFile, data: &Dataset) -> anyhow::Result<Option<f64>> {
    let positive: Vec<bool> = data.labels.iter().map(|label| *label == 1).collect();
    let cases = positive.iter().filter(|is_case| **is_case).count();
    let is_binary = model.workload.real_target().is_none() && model.schema()?.classes.len() == 2;
    if !is_binary || cases.min(positive.len() - cases) < LEAST_CASES {
        return Ok(None);
    }
    let chances = leanings(&model.workload, &model.code, &model.state, data)?;
    let scores: Vec<f64> = chances.iter().filter_map(|own| own.last().copied()).collect();
    let area = auc(&scores, &positive);
    Ok((area < CONTRARY).then_some(area))
}

/// Runs the command.
///
/// # Errors
/// When a file cannot be read, or the rows are not those of the model.
pub(super) fn run(args: &CheckArgs) -> anyhow::Result<()> {
    let model = ModelFile::read(&args.model)?;
    let table = Table::read_with(&args.rows, &args.table.options())?;
    let rows: Vec<usize> = (0..table.rows()).collect();
    let data = Dataset::of_job(&table, &model.workload, &rows)?.0;
    let found = suspicious(&model, &data)?;
    if let Some(out) = &args.out {
        let header = ["line", "class", "looks like"].map(str::to_owned).to_vec();
        let mut rows = Vec::new();
        for found in &found {
            let like = found.like.clone().unwrap_or_default();
            let row =
                |row: &usize| vec![table.line(*row).to_string(), found.class.clone(), like.clone()];
            rows.extend(found.rows.iter().map(row));
        }
        write(out, header, rows.into_iter())?;
    }
    if args.json {
        say!("{}", json!({ "rows": table.rows(), "suspicious": found }));
        return Ok(());
    }
    if let Some(area) = against_model(&model, &data)? {
        say!(
            "the classes of these rows contradict the model (AUC {area:.2}); check whether the table swaps the \
             classes"
        );
    } else if found.is_empty() {
        say!(
            "none of {} rows stands out; this check cannot detect small or subtle changes",
            table.rows()
        );
    }
    found.iter().for_each(|found| say!("{found}"));
    if !found.is_empty() {
        say!(
            "Review these rows (--out FILE.csv) and check their source. If in doubt, train without them."
        );
    }
    Ok(())
}
