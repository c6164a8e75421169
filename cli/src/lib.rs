//! The command line, one file per command.

mod aggregator;
mod backup;
mod backup_check;
mod canaries;
mod card;
mod config;
mod confirm_clock;
mod data;
mod doctor;
mod dossier;
mod dp;
mod drift;
mod export_faults;
mod export_files;
mod gains;
mod invite;
mod job;
mod job_ids;
mod join;
mod key;
mod log;
mod log_export;
mod model;
mod output_file;
mod party;
mod predict;
mod predict_joined;
mod predict_payments;
mod remarks;
mod rotation;
mod rows;
mod schema;
mod security;
mod shared;
mod shell;
mod store;
mod token;
mod train;
mod unusable;
mod verify;

use clap::{Parser, Subcommand};
use futures_util::future::BoxFuture;
use quorate_authority::commands::AuthorityArgs;
use quorate_demo::bench;
use quorate_demo::command::{DemoArgs, PlainArgs};
pub use quorate_service::commands::ExitStatus;
use quorate_service::commands::{GlobalArgs, VERSION, client};
use quorate_service::say;

pub use config::expand;

/// For the program and its tests. It may change in any release.
#[doc(hidden)]
pub mod internal {
    use clap::{ArgMatches, CommandFactory, FromArgMatches};
    use quorate_service::commands::process::{self, ProcessKind};

    /// Runs the program `quorate` on the arguments of this process, which must have only one thread so far.
    pub fn main() -> std::process::ExitCode {
        let CheckedCli(cli, outputs) = process::parse(super::expand, describe);
        let kind = if cli.is_service() {
            ProcessKind::Service
        } else if cli.is_party() {
            ProcessKind::Party
        } else {
            ProcessKind::Other
        };
        process::run(kind, Box::pin(async { super::run(outputs.map(|()| cli)?).await }))
    }

    /// A command line, and whether it may write its outputs.
    struct CheckedCli(super::Cli, anyhow::Result<()>);

    impl clap::Parser for CheckedCli {}

    impl CommandFactory for CheckedCli {
        fn command() -> clap::Command {
            super::Cli::command()
        }

        fn command_for_update() -> clap::Command {
            super::Cli::command_for_update()
        }
    }

    impl FromArgMatches for CheckedCli {
        fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
            let outputs = super::output_file::check_outputs(&Self::command(), matches);
            Ok(Self(super::Cli::from_arg_matches(matches)?, outputs))
        }

        fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
            Self::from_arg_matches(matches).map(|parsed| *self = parsed)
        }
    }

    /// Returns the command line with its help pages laid out.
    #[must_use]
    pub fn describe() -> clap::Command {
        let command = super::Cli::command();
        quorate_service::commands::help::lay_out(command, "quorate")
    }
}

/// Compute sums and train models across organisations without sharing their data.
#[derive(Debug, Parser)]
#[command(name = "quorate", version = VERSION, propagate_version = true)]
pub struct Cli {
    #[command(flatten)]
    global: GlobalArgs,
    #[command(subcommand)]
    command: Command,
}

impl Cli {
    /// Whether the command runs a service, which lives for months.
    #[must_use]
    pub const fn is_service(&self) -> bool {
        matches!(self.command, Command::Authority(_) | Command::Aggregator(_))
    }

    /// Whether the command takes part in a job.
    #[must_use]
    pub const fn is_party(&self) -> bool {
        matches!(self.command, Command::Party(_) | Command::Month(_))
    }
}

#[derive(Debug, Subcommand)]
#[allow(clippy::large_enum_variant, reason = "a process has only one")]
enum Command {
    /// Train one model on several banks' tables, with all roles on this machine.
    ///
    /// Name one table for each bank, and the column to predict with --target. The command infers the schema, writes the model and
    /// a report, and prints each bank's own result beside the joint one.
    /// Unless you ask for validation, the model uses all rows. A second training, without the newest rows, measures these results.
    Train(Box<train::TrainArgs>),
    /// Run a key authority.
    Authority(AuthorityArgs),
    /// Run the aggregator.
    Aggregator(aggregator::AggregatorArgs),
    /// Print an invitation to a service. An authority invites each party and the aggregator. An aggregator has one invitation
    /// for everybody.
    Invite(invite::InviteArgs),
    /// Join services with the invitations from their operators, follow one that has moved, or retire an authority.
    Join(join::JoinArgs),
    /// Take part in a job with the data in a file.
    Party(Box<party::PartyArgs>),
    /// Run one bank's month, for cron: check the export, take part in the month's training, and replace the model in use.
    ///
    /// The current folder holds the export, the bank's schema.toml and its party.toml. With exit status 0, live.json is the
    /// model to use. Otherwise it is unchanged: after 1 a step has failed, and after 3 a person must decide.
    Month(Box<party::month::MonthArgs>),
    /// Create, list and revoke the access tokens of a service.
    Token(token::TokenArgs),
    /// Write an encrypted backup of a running authority or aggregator, or check the backup of any role.
    Backup(backup::BackupArgs),
    /// Demonstrate a protocol on this machine, with injected faults or with noise.
    Demo(DemoArgs),
    /// Train a plaintext reference model on the recorded sets of contributors, and print its hash.
    Plain(PlainArgs),
    /// Benchmark secure sums, vertical training or the detection of anomalous payments.
    Bench {
        #[command(subcommand)]
        what: BenchCommand,
    },
    /// Generate synthetic data, or canaries for a privacy audit.
    Data(data::DataArgs),
    /// Describe a table's columns without its rows, and merge the parties' schemas.
    Schema(schema::SchemaArgs),
    /// Create, list, show, watch and cancel jobs, and fetch their results.
    Job(Box<job::JobArgs>),
    /// Score rows with a trained model.
    Predict(predict::PredictArgs),
    /// Evaluate a model, compare two models, or export one to ONNX, PMML, SQL or XGBoost.
    Model {
        #[command(subcommand)]
        what: model::ModelCommand,
    },
    /// Report what changed between two evaluations of a model.
    Drift(drift::DriftArgs),
    /// Write an HTML report about a model for a supervisor, with the evidence for each claim.
    Dossier(dossier::DossierArgs),
    /// Print the model card in Markdown: columns, parties, privacy and origin.
    Card(card::CardArgs),
    /// Rotate or show a party's keys.
    Key(key::KeyArgs),
    /// Print the security properties of each protocol and scheme.
    Security(security::SecurityArgs),
    /// Compute the privacy cost of a noise level, or the noise level for a privacy budget.
    Dp(dp::DpArgs),
    /// Print a settings file for a role.
    Init(config::InitArgs),
    /// Diagnose a service or party, and suggest fixes.
    Doctor(doctor::DoctorArgs),
    /// Print the audit log of a service or party, or export and prove its entries.
    Log(log::LogArgs),
    /// Check the exported logs of the services against a bank's policy.
    Verify(verify::VerifyArgs),
    /// Measure, back up, restore, move or rekey a store.
    Store {
        #[command(subcommand)]
        what: store::StoreCommand,
    },
    /// Print a script that completes commands and flags in a shell.
    Completions(shell::CompletionsArgs),
    /// Write a man page for each command.
    Man(shell::ManArgs),
}

#[derive(Debug, Subcommand)]
enum BenchCommand {
    /// Measure one secure sum with one scheme, and compare it with the bare cryptographic primitives.
    Sum(bench::BenchSum),
    Matrix(bench::BenchMatrix),
    Product(bench::ProductArgs),
    /// Measure one epoch of vertical training, with all roles in this process.
    Vertical(bench::vertical::BenchVertical),
    /// Compare anomaly detection by a payment network alone, with its banks, with noise, and on pooled data.
    Payments(bench::payments::BenchPayments),
}

/// Runs the command line.
///
/// # Errors
/// What the command could not do, and what to do about it.
pub async fn run(cli: Cli) -> anyhow::Result<()> {
    start(cli).await
}

/// Boxes the future, so that it is compiled in this crate and not again in each caller.
fn start(cli: Cli) -> BoxFuture<'static, anyhow::Result<()>> {
    Box::pin(async {
        // A month also has the settings of its party's file.
        if !matches!(cli.command, Command::Month(_)) {
            cli.global.apply(cli.is_service())?;
        }
        dispatch(cli).await.map_err(client::advised)
    })
}

async fn dispatch(Cli { global, command }: Cli) -> anyhow::Result<()> {
    match command {
        Command::Authority(args) => quorate_authority::commands::run(args).await,
        Command::Aggregator(args) => aggregator::run(args).await,
        Command::Party(args) => party::run(*args).await,
        Command::Month(args) => party::month::run(*args, global).await,
        Command::Invite(args) => invite::run(args).await,
        Command::Join(args) => join::run(args).await,
        Command::Token(args) => token::run(args).await,
        Command::Backup(args) => backup::run(args).await,
        Command::Key(args) => key::run(args).await,
        Command::Demo(args) => train::demo::run(args).await,
        Command::Plain(args) => args.run().map(|line| say!("{line}")),
        Command::Bench { what: BenchCommand::Sum(args) } => bench::run(&args),
        Command::Bench { what: BenchCommand::Matrix(args) } => bench::run_matrix(&args, Vec::new()),
        Command::Bench { what: BenchCommand::Product(args) } => bench::run_products(&args),
        Command::Bench { what: BenchCommand::Vertical(args) } => bench::vertical::run(&args),
        Command::Bench { what: BenchCommand::Payments(args) } => bench::payments::run(&args),
        Command::Data(args) => data::run(&args),
        Command::Schema(args) => schema::run(args),
        Command::Job(args) => job::run(*args).await,
        Command::Train(args) => train::run(*args).await,
        Command::Predict(args) => predict::run(&args),
        Command::Model { what } => model::run(&what).await,
        Command::Drift(args) => drift::run(&args),
        Command::Dossier(args) => dossier::run(args).await,
        Command::Card(args) => card::run(&args),
        Command::Security(args) => security::run(&args),
        Command::Dp(args) => dp::run(&args),
        Command::Init(args) => config::init(&args),
        Command::Doctor(args) => doctor::run(args).await,
        Command::Log(args) => log::run(args).await,
        Command::Verify(args) => verify::run(args).await,
        Command::Store { what } => store::run(what).await,
        Command::Completions(args) => shell::print_completions(&args),
        Command::Man(args) => shell::write_man_pages(&args),
    }
}
