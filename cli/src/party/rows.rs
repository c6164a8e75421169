//! `quorate party check-rows`: finds poisoned rows in a party's own table, and repairs the table.

use std::path::{Path, PathBuf};

use anyhow::ensure;
use clap::{Args, ValueEnum};
use quorate_client::learn::model_file::ModelFile;
use quorate_client::learn::train::poisoned::{
    RepairMethod, RowCheck, RowRepair, RowVerdict, check_rows, plan_repair,
};
use quorate_client::rows::data::Dataset;
use quorate_client::table::Table;
use quorate_client::table::args::TableArgs;
use quorate_service::say;
use serde_json::json;

use crate::output_file::OutputArg as _;
use crate::rows::{texts, write};

/// Arguments of `quorate party check-rows`.
#[derive(Debug, Args)]
pub(super) struct CheckArgs {
    /// Joint model whose training data included these rows. If it has no hidden layer, it only defines the columns, and
    /// the command first trains a small neural network on the rows.
    model: PathBuf,
    /// Table with the party's rows and their classes.
    rows: PathBuf,
    /// Output file for the suspicious rows: the line number, the recorded class and the class that each row resembles.
    #[arg(long, value_name = "FILE.csv", output_file())]
    out: Option<PathBuf>,
    /// New file for the repaired table. Train on this file.
    #[arg(long, value_name = "FILE.csv", output_file())]
    repaired: Option<PathBuf>,
    /// Treatment of the suspicious rows in the repaired table. The default is `relabel`.
    #[arg(long, value_enum, value_name = "METHOD", requires = "repaired")]
    repair: Option<RepairChoice>,
    /// Output as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    table: TableArgs,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum RepairChoice {
    /// Give each row the class that it resembles, and drop the row if that class is unclear.
    Relabel,
    /// Drop the rows.
    Drop,
}

/// Runs the command.
///
/// # Errors
/// When a file cannot be read or written, or the rows are not those of the model.
pub(super) fn run(args: &CheckArgs) -> anyhow::Result<()> {
    if let Some(file) = &args.repaired {
        ensure!(!file.exists(), "{} already exists; choose a new file name", file.display());
    }
    let model = ModelFile::read(&args.model)?;
    let table = Table::read_with(&args.rows, &args.table.options())?;
    let rows: Vec<usize> = (0..table.rows()).collect();
    let data = Dataset::of_job(&table, &model.workload, &rows)?.0;
    if !args.json {
        eprintln!("searching {} rows for triggers and wrong labels", data.rows);
    }
    let check = check_rows(&model, &data)?;
    if let Some(out) = &args.out {
        write_suspicious(out, &table, &check)?;
    }
    let mut repaired = None;
    if let Some(file) = &args.repaired {
        let method = match args.repair {
            Some(RepairChoice::Drop) => RepairMethod::Drop,
            Some(RepairChoice::Relabel) | None => RepairMethod::Relabel,
        };
        let schema = model.schema()?;
        let repair = plan_repair(schema, &data, &check.suspicious, method)?;
        write_repaired(file, &table, table.position(&schema.target)?, &repair)?;
        repaired = Some((file, repair));
    }
    if args.json {
        let mut report = json!(check);
        if let Some((_, repair)) = &repaired {
            report["repair"] = json!(repair);
        }
        say!("{report}");
        return Ok(());
    }
    print_check(&check);
    match &repaired {
        Some((file, repair)) => print_repair(file, repair, (&args.model, &model)),
        None if check.verdict == RowVerdict::Suspicious => say!(
            "Review these rows (--out FILE.csv) and check their source. To relabel or drop them, add --repaired FILE.csv."
        ),
        None => {}
    }
    Ok(())
}

fn write_suspicious(file: &Path, table: &Table, check: &RowCheck) -> anyhow::Result<()> {
    let header = ["line", "class", "looks like"].map(str::to_owned).to_vec();
    let mut rows = Vec::new();
    for found in &check.suspicious {
        let like = found.like.clone().unwrap_or_default();
        let row =
            |row: &usize| vec![table.line(*row).to_string(), found.class.clone(), like.clone()];
        rows.extend(found.rows.iter().map(row));
    }
    write(file, header, rows.into_iter())
}

fn write_repaired(
    file: &Path,
    table: &Table,
    target: usize,
    repair: &RowRepair,
) -> anyhow::Result<()> {
    let kept = (0..table.rows()).filter(|row| repair.dropped.binary_search(row).is_err());
    let rows = kept.map(|row| {
        let mut cells = texts(table, row);
        if let Ok(place) = repair.relabelled.binary_search_by_key(&row, |own| own.row) {
            table.text(repair.relabelled[place].example, target).clone_into(&mut cells[target]);
        }
        cells
    });
    write(file, table.header().to_vec(), rows)
}

fn print_check(check: &RowCheck) {
    match check.verdict {
        RowVerdict::NothingFound => say!("none of {} rows stands out", check.rows),
        RowVerdict::Inconclusive => {
            say!("inconclusive: the check cannot rule out poisoned rows among {} rows", check.rows);
        }
        _ => check.suspicious.iter().for_each(|found| say!("{found}")),
    }
    check.limits.iter().for_each(|limit| say!("{limit}"));
    if let Some(share) = check.least_share.filter(|_| check.suspicious.is_empty()) {
        say!(
            "no trigger was found in the judged classes; a subtle trigger, or one on less than {:.0} % of a class, can go \
             unnoticed",
            (100.0 * share).ceil()
        );
    }
}

fn print_repair(file: &Path, repair: &RowRepair, (path, model): (&Path, &ModelFile)) {
    let (file, relabelled, dropped) =
        (file.display(), repair.relabelled.len(), repair.dropped.len());
    say!("wrote {file}: {relabelled} rows are relabelled, and {dropped} rows are dropped");
    if relabelled + dropped == 0 {
        return;
    }
    let parties = model.history.iter().map(|round| round.members.len()).max().unwrap_or(3);
    // Only relabelled rows contradict the trigger, and only weights forget it. Earlier trees stay in a continued model.
    if relabelled > 0 && model.workload.train().is_some_and(|spec| spec.steps.is_none()) {
        say!(
            "To continue the training: quorate job create --from {} --parties {parties}",
            path.display()
        );
    } else {
        say!(
            "The model keeps what it has learned, so train a new one: quorate job create --train SCHEMA.toml --parties \
             {parties}"
        );
    }
    say!(
        "Take part with --data {file}. The repaired table counts once three other parties have large changes, or with \
         --seen-alone, which lets the others learn what the repair changed."
    );
}
