//! Services as processes of their own: the bench started again as `quorate`, or with `--binary FILE` that one.

use std::io::{BufRead as _, BufReader};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitCode, Stdio};

use anyhow::Context as _;
use quorate_server::commands::{Cli, run};

/// A service, ended with this value. Its log lies beside its store.
pub(crate) struct BenchService {
    process: Child,
    pub(crate) address: SocketAddr,
}

impl Drop for BenchService {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl BenchService {
    pub(crate) fn start(
        binary: &Path,
        store: &Path,
        role: &[&str],
        variables: &[(&str, String)],
    ) -> anyhow::Result<Self> {
        std::fs::create_dir_all(store.parent().context("no folder")?)?;
        let log = std::fs::File::create(store.with_extension("log"))?;
        let mut process = Command::new(binary)
            // One heap for all threads, as `quorate` sets it itself.
            .env("MALLOC_ARENA_MAX", "1")
            .env("QUORATE_LOG", "warn")
            .args(role)
            .args(["--listen", "127.0.0.1:0", "--store"])
            .arg(store)
            .envs(variables.iter().map(|(name, value)| (name, value)))
            .stdout(Stdio::piped())
            .stderr(log)
            .spawn()?;
        let mut line = String::new();
        let output = process.stdout.take().context("no output")?;
        BufReader::new(output).read_line(&mut line)?;
        let address = line.trim().strip_prefix("listening on ").context("no address")?.parse()?;
        Ok(Self { process, address })
    }

    pub(crate) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    pub(crate) fn id(&self) -> u32 {
        self.process.id()
    }
}

/// CPU time of a process so far, in hundredths of a second.
pub(crate) fn cpu(id: u32) -> anyhow::Result<u64> {
    let stat = std::fs::read_to_string(format!("/proc/{id}/stat"))?;
    let after_name = stat.rsplit(')').next().unwrap_or_default();
    let ticks = after_name.split_whitespace().skip(11).take(2);
    Ok(ticks.map(str::parse::<u64>).sum::<Result<u64, _>>()?)
}

/// How a bench ends; says why where it failed.
pub(crate) fn exit(done: anyhow::Result<()>) -> ExitCode {
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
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
