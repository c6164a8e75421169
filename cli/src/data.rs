//! `quorate data`: data to try protocols and trainings on.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use clap::{Args, Subcommand};
use quorate_client::internal::{InventedTable, invent_tables};
use quorate_client::result_file::replace_file;
use quorate_models::payments::generate::{self, PaymentsSpec};
use quorate_service::say;
use serde_json::json;

use super::canaries::{self, CanaryArgs};

/// Arguments of `quorate data`.
#[derive(Debug, Args)]
pub(super) struct DataArgs {
    #[command(subcommand)]
    what: DataCommand,
}

#[derive(Debug, Subcommand)]
enum DataCommand {
    /// Generate the tutorial's payments: May and June of three banks, made to show a gain from private trees.
    Banks(BanksArgs),
    /// Generate payment data: the network's payments, each bank's accounts and, for evaluation only, the type of each
    /// anomaly.
    Payments(PaymentsArgs),
    /// Add randomly chosen mislabelled rows to a training table. `quorate job create --audit` then tests whether the
    /// noise hides them.
    Canaries(CanaryArgs),
}

#[derive(Debug, Args)]
struct BanksArgs {
    /// Random seed. The same seed produces the same files.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Output folder for the tables. It must be new or empty.
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// Summary of the written files as one JSON object.
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
struct PaymentsArgs {
    /// Number of payments.
    #[arg(long, default_value_t = 200_000)]
    rows: u64,
    /// Number of banks.
    #[arg(long, default_value_t = 12)]
    banks: u32,
    /// Random seed. The same seed and settings produce the same files.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Fraction of payments that are anomalous.
    #[arg(long, default_value_t = 0.001, allow_negative_numbers = true)]
    anomaly_rate: f64,
    /// Output folder for the tables. It must be new or empty.
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// Summary of the written files as one JSON object.
    #[arg(long)]
    json: bool,
}

/// Runs the command.
///
/// # Errors
/// When a setting is out of bounds, or the folder cannot be written to or is not empty.
pub(super) fn run(args: &DataArgs) -> anyhow::Result<()> {
    let args = match &args.what {
        DataCommand::Banks(args) => return write_banks(args),
        DataCommand::Payments(args) => args,
        DataCommand::Canaries(args) => return canaries::run(args),
    };
    let &PaymentsArgs { rows, banks, seed, anomaly_rate, ref out, json } = args;
    let written = generate::write(&PaymentsSpec { rows, banks, seed, anomaly_rate }, out)?;
    if json {
        say!("{}", serde_json::to_string_pretty(&written)?);
    } else {
        say!(
            "{rows} payments, {} of them anomalous, and {} accounts of {banks} banks in {}",
            written.anomalies,
            written.accounts,
            out.display()
        );
    }
    Ok(())
}

fn write_banks(args: &BanksArgs) -> anyhow::Result<()> {
    let folder = args.out.display();
    fs::create_dir_all(&args.out).with_context(|| format!("cannot create the folder {folder}"))?;
    // The names are those of real exports too.
    ensure!(
        fs::read_dir(&args.out)?.next().is_none(),
        "{folder} is not empty; choose another --out"
    );
    let mut files = Vec::new();
    for InventedTable { file_name, text, rows, frauds } in invent_tables(args.seed) {
        let file = args.out.join(file_name);
        replace_file(&file, text.as_ref())
            .with_context(|| format!("cannot write {}", file.display()))?;
        if !args.json {
            say!("{}: {rows} payments, {frauds} of them frauds", file.display());
        }
        files.push(json!({ "file": file.to_string_lossy(), "rows": rows, "frauds": frauds }));
    }
    if args.json {
        say!("{}", json!({ "files": files }));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn payments_are_written_once_and_bad_settings_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        let payments = |banks| DataArgs {
            what: DataCommand::Payments(PaymentsArgs {
                rows: 1000,
                banks,
                seed: 1,
                anomaly_rate: 0.01,
                out: folder.path().join("payments"),
                json: true,
            }),
        };
        let rejection = run(&payments(2)).unwrap_err().to_string();
        assert!(rejection.contains("banks must be from 3 to 64"), "{rejection}");
        run(&payments(3)).unwrap();
        let table = std::fs::read_to_string(folder.path().join("payments/network.csv")).unwrap();
        assert_eq!(table.lines().count(), 1001);
        let rejection = run(&payments(3)).unwrap_err().to_string();
        assert!(rejection.contains("is not empty"), "{rejection}");
    }
}
