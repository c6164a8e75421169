//! `quorate party exposed-rows`: lists the party's own rows that a model gives away.

use std::path::PathBuf;

use clap::Args;
use quorate_client::learn::audit::{ExposedRow, ExposedRows, ExposureRequest, find_exposed_rows};
use quorate_client::learn::model_file::ModelFile;
use quorate_client::table::Table;
use quorate_client::table::args::TableArgs;
use quorate_service::say;
use serde_json::json;

use crate::output_file::OutputArg as _;
use crate::rows::write;

/// Maximum number of rows that the command prints as text.
const SHOWN: usize = 10;

/// Arguments of `quorate party exposed-rows`.
#[derive(Debug, Args)]
pub(super) struct ExposedArgs {
    /// Model to attack.
    model: PathBuf,
    /// Table that this party supplied to the training.
    rows: PathBuf,
    /// Name of this party in the training. Only a linear model or network whose job chose its validation rows by position needs it.
    #[arg(long)]
    name: Option<String>,
    /// Column and value that mark the training rows, such as `trained=yes`, if the training had no validation rows.
    #[arg(long, value_name = "COLUMN=VALUE")]
    member: Option<String>,
    /// Share of the rows outside the training that the attack may flag.
    #[arg(long, value_name = "FRACTION", default_value_t = 0.01)]
    false_positive_rate: f64,
    /// Output file for all exposed rows: the line number, the score and the false positive rate.
    #[arg(long, value_name = "FILE.csv", output_file())]
    out: Option<PathBuf>,
    /// Output as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    table: TableArgs,
}

/// Runs the command.
///
/// # Errors
/// When a file cannot be read or written, or the table has too few rows outside the training.
pub(super) fn run(args: &ExposedArgs) -> anyhow::Result<()> {
    let model = ModelFile::read(&args.model)?;
    let table = Table::read_with(&args.rows, &args.table.options())?;
    let request = ExposureRequest {
        party: args.name.as_deref(),
        member: args.member.as_deref(),
        false_positive_rate: args.false_positive_rate,
    };
    if !args.json {
        eprintln!("training reference models on rows that the model has not seen");
    }
    let found = find_exposed_rows(&model, &table, &request)?;
    if let Some(out) = &args.out {
        let header = ["line", "score", "false positive rate"].map(str::to_owned).to_vec();
        let row = |own: &ExposedRow| {
            let line = table.line(own.row).to_string();
            vec![line, format!("{:.3}", own.score), format!("{:.6}", own.false_positive_rate)]
        };
        write(out, header, found.exposed.iter().map(row))?;
    }
    if args.json {
        say!("{}", json!(found));
        return Ok(());
    }
    let ExposedRows { training_rows, expected_by_chance, exposed, .. } = &found;
    say!(
        "an attack that flags {:.2} % of other rows flags {} of your {training_rows} training rows; chance alone explains \
         about {expected_by_chance:.0}",
        100.0 * found.false_positive_rate,
        exposed.len()
    );
    for own in exposed.iter().take(SHOWN) {
        say!(
            "line {}: score {:.2}, which {:.2} % of other rows reach",
            table.line(own.row),
            own.score,
            100.0 * own.false_positive_rate
        );
    }
    if exposed.len() > SHOWN && args.out.is_none() {
        say!("To list all {} rows, add --out FILE.csv.", exposed.len());
    }
    say!("Other attacks may expose other rows. To protect all rows, train a private model.");
    Ok(())
}
