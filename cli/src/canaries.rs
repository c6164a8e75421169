//! `quorate data canaries`: rows that no other row explains, put into a training by coin flips, to see whether its noise
//! hides them.

use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use clap::Args;
use quorate_client::table::args::TableArgs;
use quorate_client::table::{Table, is_missing};
use quorate_service::say;
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng, SeedableRng as _};
use serde_json::json;

use super::output_file::OutputArg as _;
use super::rows::{texts, write};

/// Arguments of `quorate data canaries`.
#[derive(Debug, Args)]
pub(super) struct CanaryArgs {
    /// Table with the training rows.
    rows: PathBuf,
    /// Column to predict. A canary is a row of the table with a different value in this column.
    #[arg(long, value_name = "COLUMN")]
    target: String,
    /// Number of canaries. About half of them are added to the training table.
    #[arg(long, default_value_t = 1000)]
    count: usize,
    /// Output file for the table with its canaries. Train on this file.
    #[arg(long, value_name = "FILE.csv", output_file())]
    out: PathBuf,
    /// Output file for all canaries, with a column `trained` that holds yes or no. Audit this file with `--member
    /// trained=yes`.
    #[arg(long, value_name = "FILE.csv", output_file())]
    audit: PathBuf,
    /// Summary of the written files as one JSON object.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    table: TableArgs,
}

/// Runs the command.
///
/// # Errors
/// When a file cannot be read or written, or the table has too few rows or classes.
pub(super) fn run(args: &CanaryArgs) -> anyhow::Result<()> {
    for file in [&args.out, &args.audit] {
        ensure!(!file.exists(), "{} already exists; choose a new file name", file.display());
    }
    let table = Table::read_with(&args.rows, &args.table.options())?;
    let mut seed = [0; 32];
    getrandom::fill(&mut seed).context("no randomness")?;
    let canaries = draw(&table, &args.target, args.count, &mut ChaCha20Rng::from_seed(seed))?;
    let trained = canaries.iter().filter(|(_, is_in)| *is_in).map(|(row, _)| row.clone());
    let own = (0..table.rows()).map(|row| texts(&table, row));
    write(&args.out, table.header().to_vec(), own.chain(trained))?;
    let marked = canaries.iter().map(|(row, is_in)| {
        let mark = if *is_in { "yes" } else { "no" };
        row.iter().cloned().chain([mark.to_owned()]).collect()
    });
    let header = table.header().iter().cloned().chain(["trained".to_owned()]).collect();
    write(&args.audit, header, marked)?;
    let inside = canaries.iter().filter(|(_, is_in)| *is_in).count();
    if args.json {
        say!("{}", json!({ "rows": table.rows(), "canaries": canaries.len(), "trained": inside }));
    } else {
        say!(
            "{} has {} rows and {inside} of {} canaries; {} records which ones",
            args.out.display(),
            table.rows(),
            canaries.len(),
            args.audit.display()
        );
    }
    Ok(())
}

/// Rows with a value of the target that is not theirs, and whether each is in the training.
fn draw(
    table: &Table,
    target: &str,
    count: usize,
    rng: &mut impl Rng,
) -> anyhow::Result<Vec<(Vec<String>, bool)>> {
    let target = table.position(target)?;
    let mut classes: Vec<&str> = (0..table.rows()).map(|row| table.text(row, target)).collect();
    classes.sort_unstable();
    classes.dedup();
    classes.retain(|class| !is_missing(class));
    ensure!(classes.len() > 1, "the target has only one value; canaries require at least two");
    ensure!(
        count > 0 && count <= table.rows(),
        "cannot draw {count} canaries from {} rows; set --count between 1 and the number of rows",
        table.rows()
    );
    let mut below = |bound: usize| {
        let scaled = (u128::from(rng.next_u64()) * bound as u128) >> 64;
        usize::try_from(scaled).unwrap_or(0)
    };
    let mut rows: Vec<usize> = (0..table.rows()).collect();
    let mut canaries = Vec::with_capacity(count);
    for place in 0..count {
        let drawn = place + below(rows.len() - place);
        rows.swap(place, drawn);
        let mut row = texts(table, rows[place]);
        let others: Vec<&&str> = classes.iter().filter(|class| **class != row[target]).collect();
        let other = (**others[below(others.len())]).to_owned();
        row[target] = other;
        canaries.push((row, below(2) == 1));
    }
    Ok(canaries)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn canaries_are_rows_with_another_class_and_half_of_them_are_trained_on() {
        let mut text = "a,class\n".to_owned();
        (0..500).for_each(|row| text += &format!("{row},{}\n", ["x", "y", "z"][row % 3]));
        let table = Table::parse(text.as_bytes()).unwrap();
        let canaries = draw(&table, "class", 400, &mut ChaCha20Rng::seed_from_u64(1)).unwrap();
        let mut seen = std::collections::BTreeSet::new();
        for (row, _) in &canaries {
            let own: usize = row[0].parse().unwrap();
            assert!(seen.insert(own) && row[1] != ["x", "y", "z"][own % 3]);
        }
        let trained = canaries.iter().filter(|(_, is_in)| *is_in).count();
        assert!((150..250).contains(&trained), "{trained}");
        assert!(draw(&table, "class", 501, &mut ChaCha20Rng::seed_from_u64(1)).is_err());
    }
}
