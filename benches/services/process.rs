//! Services as processes of their own: the bench started again as `quorate`, or with `--binary FILE` that one.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use quorate_server::commands::{Cli, run};
use quorate_tests::testbed::{LoggedService, isolated_command};

/// Starts a service whose log lies beside its store.
pub(crate) fn start_service(
    binary: &Path,
    store: &Path,
    role: &[&str],
    variables: &[(&str, String)],
) -> anyhow::Result<LoggedService> {
    std::fs::create_dir_all(store.parent().context("no folder")?)?;
    let mut command = isolated_command(binary);
    // One heap for all threads, as `quorate` sets it itself.
    command.env("MALLOC_ARENA_MAX", "1").env("QUORATE_LOG", "warn");
    command.args(role).arg("--store").arg(store).envs(variables.iter().cloned());
    LoggedService::start(&mut command, &store.with_extension("log")).map_err(anyhow::Error::msg)
}

/// CPU time of a process so far, in hundredths of a second.
pub(crate) fn cpu(id: u32) -> anyhow::Result<u64> {
    let stat = std::fs::read_to_string(format!("/proc/{id}/stat"))?;
    let after_name = stat.rsplit(')').next().unwrap_or_default();
    let ticks = after_name.split_whitespace().skip(11).take(2);
    Ok(ticks.map(str::parse::<u64>).sum::<Result<u64, _>>()?)
}

/// What follows an argument.
pub(crate) fn after<'a>(arguments: &'a [String], name: &str) -> Option<&'a String> {
    let place = arguments.iter().position(|argument| argument == name)?;
    arguments.get(place + 1)
}

/// The program of the services; `None` when this process was one of them, and has ended.
pub(crate) async fn binary(arguments: &[String]) -> anyhow::Result<Option<PathBuf>> {
    if after(arguments, "--store").is_some() {
        return match <Cli as clap::Parser>::try_parse() {
            Ok(cli) => run(cli).await.map(|()| None),
            Err(error) => error.exit(),
        };
    }
    Ok(Some(match after(arguments, "--binary") {
        Some(file) => file.into(),
        None => std::env::current_exe()?,
    }))
}
