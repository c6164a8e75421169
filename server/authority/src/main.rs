//! The program `quorate-authority`.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{CommandFactory as _, Parser};
use quorate_authority::commands::{AuthorityArgs, run};
use quorate_service::commands::process::{self, ProcessKind};
use quorate_service::commands::settings::add_settings;
use quorate_service::commands::{GlobalArgs, VERSION, client, help};

/// Run a key authority. Its operator invites parties, creates tokens and makes backups with the program `quorate`.
#[derive(Debug, Parser)]
#[command(name = "quorate-authority", version = VERSION, propagate_version = true)]
struct Cli {
    #[command(flatten)]
    authority: AuthorityArgs,
    #[command(flatten)]
    global: GlobalArgs,
}

fn expand(mut line: Vec<OsString>) -> anyhow::Result<Vec<OsString>> {
    let command = || {
        let mut command = Cli::command();
        command.build();
        command
    };
    add_settings(&mut line, 1, command, false)?;
    Ok(line)
}

pub(crate) fn main() -> ExitCode {
    let cli: Cli = process::parse(expand, || help::lay_out(Cli::command(), "quorate authority"));
    let command = async move {
        cli.global.apply(true)?;
        run(cli.authority).await.map_err(client::advised)
    };
    process::run(ProcessKind::Service, Box::pin(command))
}
