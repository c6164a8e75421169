//! `quorate dossier`: a page that answers what a supervisor asks about a model, each claim with what stands behind it.

mod claims;
mod page;
mod plots;
mod sources;

use std::path::PathBuf;

use anyhow::Context as _;
use clap::Args;
use quorate_client::result_file::replace_file;
use quorate_protocols::internal::LogAudit;
use quorate_runtime::service::Service;
use quorate_service::commands::client::address;
use quorate_service::commands::operator_args::{AGGREGATOR, SecretArgument, asked};
use quorate_service::say;

pub(super) use claims::{Dossier, LocalRun, StatedClaims};
use sources::Sources;

use super::output_file::OutputArg as _;

/// Arguments of `quorate dossier`.
#[derive(Debug, Args)]
pub(super) struct DossierArgs {
    /// Ids, or id prefixes, of the job that trained the model and of the jobs that evaluated, compared or audited it. The
    /// report compares each evaluation with the first one. You can also name an earlier training that this one continues.
    #[arg(required = true, value_name = "JOB")]
    jobs: Vec<String>,
    /// Output file for the report: a self-contained, printable HTML page.
    #[arg(long, value_name = "FILE.html", required_unless_present = "json", output_file())]
    out: Option<PathBuf>,
    #[command(flatten)]
    said: StatedClaims,
    /// The report as JSON on standard output, for a model registry.
    #[arg(long)]
    json: bool,
    /// Address of the aggregator. The default is the address in the token, or else http://127.0.0.1:7100.
    #[arg(long, value_name = "URL", env = "QUORATE_AGGREGATOR", value_parser = address)]
    aggregator: Option<String>,
    /// File with a token for the aggregator, or - for standard input.
    #[arg(long, value_name = "FILE", env = "QUORATE_TOKEN", hide_env_values = true)]
    token: Option<SecretArgument>,
}

/// Runs the command.
///
/// # Errors
/// When the aggregator cannot be asked, a signature is wrong, or a job looked at another model.
pub(super) async fn run(args: DossierArgs) -> anyhow::Result<()> {
    let client = asked(args.aggregator.as_deref(), args.token.as_deref(), AGGREGATOR)?;
    let dossier = Dossier::read(&client, &args.jobs, &args.said).await?;
    if let Some(out) = &args.out {
        replace_file(out, dossier.to_html().as_bytes())
            .with_context(|| format!("cannot write {}", out.display()))?;
    }
    if args.json {
        say!("{}", serde_json::to_string(&dossier)?);
    }
    Ok(())
}

impl Dossier {
    /// Checks the jobs at the aggregator, and returns what they show about their model.
    pub(super) async fn read(
        client: &Service,
        jobs: &[String],
        said: &StatedClaims,
    ) -> anyhow::Result<Self> {
        let sources = Sources::read(client, jobs).await?;
        let mut dossier = Self::new(&sources, said)?;
        dossier.add_entries(client, &sources.training.status.job.to_string()).await;
        Ok(dossier)
    }

    pub(super) fn to_html(&self) -> String {
        page::render(self)
    }
}

/// Returns the report of `quorate verify` as an HTML page.
pub(super) fn format_log_page(report: &LogAudit) -> String {
    page::render(&Dossier::of_logs(report))
}

/// Returns the report of `quorate verify` for a terminal.
pub(super) fn format_log_text(report: &LogAudit) -> String {
    page::text(&Dossier::of_logs(report))
}
