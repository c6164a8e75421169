//! `quorate-tfhe`: PV4FAD's label-only mode, on users' files and as a benchmark.

mod bench;

use std::io::Write as _;

use clap::{Parser, Subcommand};
use quorate_tfhe::CARD;

#[derive(Parser)]
#[command(version, about, after_help = quorate_tfhe::PATENT_NOTICE)]
struct Arguments {
    #[command(subcommand)]
    command: TfheCommand,
}

#[derive(Subcommand)]
enum TfheCommand {
    #[command(flatten)]
    Role(quorate_tfhe::roles::Role),
    /// Train a forest in the clear on generated payments, predict through bank, network and key holder, and
    /// compare every answer with the plain one.
    Bench(bench::TfheBenchArgs),
    /// Print what the protocol promises, as JSON.
    Card,
}

fn main() -> anyhow::Result<()> {
    rustix::process::umask(rustix::fs::Mode::RWXG | rustix::fs::Mode::RWXO);
    match Arguments::parse().command {
        TfheCommand::Role(role) => role.run(),
        TfheCommand::Bench(args) => bench::run(&args),
        TfheCommand::Card => {
            writeln!(std::io::stdout(), "{}", serde_json::to_string_pretty(&CARD)?)?;
            Ok(())
        }
    }
}
