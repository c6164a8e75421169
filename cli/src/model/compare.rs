//! `quorate model compare`: a job that tells which of two models is better.

use std::path::PathBuf;

use clap::Args;
use quorate_service::commands::client::address;
use quorate_service::commands::operator_args::{AGGREGATOR, SecretArgument, asked};

use crate::job::create::submit;
use crate::job::from_schema::{JobFlags, comparison};
use crate::job_ids::short;

/// Create a job that compares two models on new rows from all parties, and print its id.
#[derive(Debug, Args)]
pub(crate) struct CompareArgs {
    /// File of the current model.
    old: PathBuf,
    /// File of the candidate model.
    new: PathBuf,
    /// Address of the aggregator. The default is the address in the token, or else http://127.0.0.1:7100.
    #[arg(long, value_name = "URL", env = "QUORATE_AGGREGATOR", value_parser = address)]
    aggregator: Option<String>,
    /// File with a token for the aggregator, or - for standard input.
    #[arg(long, value_name = "FILE", env = "QUORATE_TOKEN", hide_env_values = true)]
    token: Option<SecretArgument>,
    /// Number of parties that score their rows.
    #[arg(long)]
    parties: u32,
    /// Name the job's protection. A comparison has no noise, so its results can show single rows, and each owner must consent.
    #[arg(long)]
    exact: bool,
    /// Title of the job.
    #[arg(long)]
    title: Option<String>,
    /// Output as JSON.
    #[arg(long)]
    json: bool,
}

pub(super) async fn run(args: &CompareArgs) -> anyhow::Result<()> {
    let client = asked(args.aggregator.as_deref(), args.token.as_deref(), AGGREGATOR)?;
    let settings = JobFlags::of_parties(args.parties, args.title.clone());
    let mut spec = comparison([&args.old, &args.new], &settings)?;
    spec.exact = args.exact.then_some(true);
    let job = submit(&client, args.json, &spec).await?;
    eprintln!(
        "Each party takes part with its new rows (`quorate party`). Then `quorate job result {}` shows which \
         model is better.",
        short(&job)
    );
    Ok(())
}
