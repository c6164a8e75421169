//! Implements `quorate log export`, `quorate log receipt` and `quorate log policy`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::{Args, Subcommand};
use indicatif::ProgressBar;
use quorate_client::api::JobStatus;
use quorate_client::party::read_log_policy;
use quorate_protocols::tlog::entry::{LogEntry, SaltedEvent, StepKind};
use quorate_protocols::tlog::exchange::AGGREGATOR_LOG;
use quorate_protocols::tlog::note::{CheckpointNote, LogCheckpoint, MAX_NOTE_BYTES, parse_origin};
use quorate_protocols::tlog::tiles::{TilePath, decode_bundle};
use quorate_protocols::tlog::verify::ExportedFiles;
use quorate_protocols::wire::{MAX_MESSAGE_BYTES, Name};
use quorate_runtime::service::Service;
use quorate_runtime::transport::CallError;
use quorate_service::audit_log::log_routes::{EVENTS_PAGE, EventReceipt};
use quorate_service::commands::client::address;
use quorate_service::commands::operator_args::{Operator, SecretArgument, either_service};
use quorate_service::say;
use quorate_service::warning;
use serde_json::json;

use super::export_files::{pack, write_file, write_folder};
use super::log::parse_job;
use super::output_file::OutputArg as _;

/// The maximum size of a service's list of cosignatures, in bytes.
const MAX_COSIGNED_BYTES: usize = 256 << 20;

#[derive(Debug, Subcommand)]
pub(super) enum LogCommand {
    /// Write a service's verifiable log into a folder or one file, for `quorate verify`.
    Export(LogExportArgs),
    /// Print the proof that an audit event is in a service's log, or write it as a COSE receipt (RFC 9942).
    Receipt(LogReceiptArgs),
    /// Print a party's policy for `quorate verify`: the keys that it trusts, and the checkpoints and results that it saw.
    Policy(LogPolicyArgs),
}

/// The flags that select a running service.
#[derive(Debug, Args)]
struct LogServiceArgs {
    /// Store folder of a service that runs on this machine.
    #[arg(long, value_name = "DIR", conflicts_with = "url")]
    store: Option<PathBuf>,
    /// Address of an aggregator or authority. The default is --aggregator, or else the address in the token.
    #[arg(long, value_parser = address)]
    url: Option<String>,
    /// Address of the aggregator; http://127.0.0.1:7100 by default. It is ignored with --store or the token of an authority.
    #[arg(long, value_name = "URL", env = "QUORATE_AGGREGATOR", value_parser = address)]
    aggregator: Option<String>,
    /// Token of an operator or observer: a file, or - for standard input.
    #[arg(long, value_name = "FILE", env = "QUORATE_TOKEN", hide_env_values = true)]
    token: Option<SecretArgument>,
}

impl LogServiceArgs {
    fn connect(&self) -> anyhow::Result<Service> {
        let Some(dir) = &self.store else {
            let addresses = (self.url.as_deref(), self.aggregator.as_deref());
            return either_service(addresses, self.token.as_deref());
        };
        ensure!(dir.is_dir(), "there is no store in {}", dir.display());
        Ok(Operator::of_store(dir).service()?.0)
    }
}

#[derive(Debug, Args)]
pub(super) struct LogExportArgs {
    #[command(flatten)]
    service: LogServiceArgs,
    /// Folder for the export. The command creates a subfolder with the service's name, so all services can share the folder.
    /// With FILE.json, or - for standard output, the export is one file.
    #[arg(long, value_name = "DIR|FILE.json", output_file())]
    out: PathBuf,
    /// Only the manifest, sets and audit events of this job, by its id or the beginning of its id. The export still has
    /// every entry, and the audit events that belong to no job.
    #[arg(long, value_parser = parse_job)]
    job: Option<String>,
    /// The signed sets of an authority, which prove who contributed. A very small model can be guessed from a set, so give
    /// them only to readers who may know the results. It needs --store or an operator's token.
    #[arg(long)]
    with_sets: bool,
    /// No audit events, so that the export names no person.
    #[arg(long)]
    without_events: bool,
    /// A summary as JSON on standard output.
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
pub(super) struct LogReceiptArgs {
    /// Number of the audit event, from the first column of `quorate log`.
    #[arg(value_name = "EVENT")]
    event: u64,
    #[command(flatten)]
    service: LogServiceArgs,
    /// Output file for the COSE receipt. The command then prints the entry and the key that verify it.
    #[arg(long, value_name = "FILE.cose", output_file())]
    out: Option<PathBuf>,
    /// The entry, the key and both forms of the proof as JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
pub(super) struct LogPolicyArgs {
    /// Store folder of a party.
    #[arg(long, value_name = "DIR")]
    store: PathBuf,
    /// Only this job, by its id or the beginning of its id. By default, the policy confirms all jobs of the party, and the
    /// parties of the newest job form the quorum.
    #[arg(long, value_parser = parse_job)]
    job: Option<String>,
    /// The hash of each job's last model, for `quorate verify --model`. A very small model can be guessed from its hash, so give
    /// such a policy only to readers who may know the results.
    #[arg(long)]
    with_models: bool,
    /// The policy as a JSON object with the key `policy`.
    #[arg(long)]
    json: bool,
}

/// A service's log, as it was downloaded.
pub(super) struct DownloadedLog {
    pub(super) files: ExportedFiles,
    service: Name,
    /// `None` for aggregators that share a store. Their export has only manifests and the cosignatures of the authorities' logs.
    checkpoint: Option<LogCheckpoint>,
    /// The hashes of the sets that the selected jobs released.
    released: BTreeSet<String>,
}

/// Returns `None` if the service rejects the request. `quorate verify` reports what an export lacks.
fn allow_rejection<T>(answer: Result<T, CallError>) -> Result<Option<T>, CallError> {
    match answer {
        Err(CallError::Refused { .. }) => Ok(None),
        answer => answer.map(Some),
    }
}

async fn add_file(
    files: &mut ExportedFiles,
    client: &Service,
    name: String,
    route: &str,
) -> Result<(), CallError> {
    let bytes = allow_rejection(client.bytes(route, MAX_MESSAGE_BYTES).await)?;
    files.extend(bytes.map(|bytes| (name, bytes.to_vec())));
    Ok(())
}

impl DownloadedLog {
    /// Downloads all that the caller may read. `job` is the beginning of the selected jobs' ids.
    pub(super) async fn fetch(
        client: &Service,
        job: &str,
        wants_events: bool,
    ) -> anyhow::Result<Self> {
        // The checkpoint is read after the cosigned ones, so that it extends them.
        let cosigned =
            allow_rejection(client.bytes("/v1/log/cosignatures", MAX_COSIGNED_BYTES).await)?;
        let cosigned: Vec<String> =
            cosigned.map_or(Ok(Vec::new()), |list| serde_json::from_slice(&list))?;
        let mut files: ExportedFiles = (0..)
            .map(|number| format!("cosigned/{number}"))
            .zip(cosigned.into_iter().map(Vec::from))
            .collect();
        let note = client.bytes("/log/checkpoint", MAX_NOTE_BYTES).await;
        if matches!(&note, Err(CallError::Refused { problem, .. }) if problem.code == "NO_LOG") {
            let listed: Vec<JobStatus> = client.json("/v1/jobs").await?;
            for id in listed.iter().map(|own| own.job.to_string()).filter(|id| id.starts_with(job))
            {
                add_file(
                    &mut files,
                    client,
                    format!("jobs/{id}"),
                    &format!("/v1/jobs/{id}/package"),
                )
                .await?;
            }
            let service = Name::new(AGGREGATOR_LOG)?;
            return Ok(Self { files, service, checkpoint: None, released: BTreeSet::new() });
        }
        let note = note.context("cannot read the log")?;
        let checkpoint =
            std::str::from_utf8(&note)?.parse::<CheckpointNote>()?.checkpoint().clone();
        let (_, service) =
            parse_origin(&checkpoint.origin).context("this is not the log of a service")?;
        files.insert("checkpoint".to_owned(), note.to_vec());
        let (size, progress) =
            (checkpoint.size, ProgressBar::new(checkpoint.size.saturating_mul(2)));
        let (mut jobs, mut released) = (BTreeSet::new(), BTreeSet::new());
        // The entry says which job an event belongs to, as in `quorate verify`. The event of a rejected request can name anything.
        let (mut numbers, mut selected) = (1u64.., BTreeSet::new());
        for tile in TilePath::list(None, size) {
            let bundle = client.bytes(&format!("/log/{tile}"), MAX_MESSAGE_BYTES).await?;
            for (entry, seq) in decode_bundle(&bundle).into_iter().flatten().zip(&mut numbers) {
                let entry = LogEntry::parse(entry);
                let owner = entry.and_then(|entry| entry.job());
                if owner.is_some_and(|id| !id.to_string().starts_with(job)) {
                    continue;
                }
                selected.insert(seq);
                let Some((entry, step)) = entry.zip(entry.and_then(|entry| entry.step())) else {
                    continue;
                };
                jobs.insert(entry.job.to_string());
                released.extend((step.kind == StepKind::Release).then(|| step.freeze.to_string()));
            }
            files.insert(tile.to_string(), bundle.to_vec());
            progress.inc(tile.width);
        }
        for tile in TilePath::list_hashes(size) {
            let hashes = client.bytes(&format!("/log/{tile}"), MAX_MESSAGE_BYTES).await?;
            files.insert(tile.to_string(), hashes.to_vec());
        }
        let mut lines = Vec::new();
        for after in (0..size).step_by(EVENTS_PAGE as usize) {
            let page =
                client.json::<Vec<SaltedEvent>>(&format!("/v1/log/events?after={after}")).await;
            let Some(page) = allow_rejection(page)? else { break };
            for event in page {
                if selected.contains(&event.seq) {
                    serde_json::to_writer(&mut lines, &event)?;
                    lines.push(b'\n');
                    jobs.extend((event.predicate == "job.approved").then_some(event.job));
                }
            }
            progress.inc(EVENTS_PAGE.into());
        }
        progress.finish_and_clear();
        if wants_events {
            files.insert("events".to_owned(), lines);
        }
        let is_aggregator = service.as_str() == AGGREGATOR_LOG;
        // The ids become file names, and the service wrote them.
        jobs.retain(|id| id.len() == 64 && id.bytes().all(|byte| byte.is_ascii_hexdigit()));
        let locate = |id: String| match is_aggregator {
            true => (format!("jobs/{id}"), format!("/v1/jobs/{id}/package")),
            false => (format!("jobs/{id}"), format!("/v1/log/jobs/{id}")),
        };
        let accounts = (!is_aggregator).then(|| ("accounts".to_owned(), "/v1/accounts".to_owned()));
        let wanted: Vec<_> = accounts.into_iter().chain(jobs.into_iter().map(locate)).collect();
        for (name, path) in wanted {
            add_file(&mut files, client, name, &path).await?;
        }
        Ok(Self { files, service, checkpoint: Some(checkpoint), released })
    }

    /// Adds an authority's signed sets.
    async fn add_sets(&mut self, client: &Service) -> anyhow::Result<()> {
        ensure!(
            self.service.as_str() != AGGREGATOR_LOG,
            "the aggregator keeps no sets; pass --with-sets when you export an authority"
        );
        let mut missing = 0;
        for hash in &self.released {
            match client.bytes(&format!("/v1/log/sets/{hash}"), MAX_MESSAGE_BYTES).await {
                Err(CallError::Refused { status: 404, .. }) => missing += 1,
                set => {
                    let set = set.context("cannot read the sets, which only an operator may do")?;
                    self.files.insert(format!("sets/{hash}"), set.to_vec());
                }
            }
        }
        if missing > 0 {
            let service = &self.service;
            warning!(
                "{service} lacks {missing} sets, because it was recovered or runs an earlier version; use an earlier \
                 export, or restart the upgraded service"
            );
        }
        Ok(())
    }
}

async fn export(args: LogExportArgs) -> anyhow::Result<()> {
    let (client, job) = (args.service.connect()?, args.job.as_deref().unwrap_or_default());
    let mut log = DownloadedLog::fetch(&client, job, !args.without_events).await?;
    if !job.is_empty() && !log.files.keys().any(|path| path.starts_with("jobs/")) {
        // The log is still evidence, also of a job that was deleted or never reached this service.
        warning!("{} has no manifest of a job that begins with {job}; check --job", log.service);
    }
    if args.with_sets {
        log.add_sets(&client).await?;
    }
    if args.out == Path::new("-") {
        say!("{}", pack(&log.files)?);
        return Ok(());
    }
    let is_file = args.out.extension().is_some_and(|own| own == "json") && !args.out.is_dir();
    let place = if is_file { args.out } else { args.out.join(log.service.as_str()) };
    ensure!(
        !place.exists(),
        "{} already exists; remove it, or choose another --out",
        place.display()
    );
    let what = match &log.checkpoint {
        Some(LogCheckpoint { origin, size, .. }) => format!("{size} entries of {origin}"),
        None => "manifests and cosignatures, because replicas keep no log,".to_owned(),
    };
    match is_file {
        true => write_file(&place, pack(&log.files)?.as_bytes())?,
        false => write_folder(&place, log.files)?,
    }
    if args.json {
        let (origin, size) = log.checkpoint.map(|own| (own.origin, own.size)).unzip();
        let (entries, key) = (size.unwrap_or(0), if is_file { "file" } else { "folder" });
        say!(
            "{}",
            json!({ "service": log.service, "origin": origin, "entries": entries, key: place })
        );
    } else {
        eprintln!("wrote {what} to {}", place.display());
    }
    Ok(())
}

async fn receipt(args: LogReceiptArgs) -> anyhow::Result<()> {
    let (client, path) = (args.service.connect()?, format!("/v1/log/receipts/{}", args.event));
    let receipt: EventReceipt = client.json(&path).await?;
    if let Some(out) = &args.out {
        write_file(out, &STANDARD.decode(&receipt.receipt)?)?;
    }
    if args.json {
        say!("{}", serde_json::to_string(&receipt)?);
    } else if args.out.is_some() {
        say!("entry: {}\nkey: {}", receipt.entry, receipt.verify);
    } else {
        say!("{}", receipt.proof.trim_end());
    }
    Ok(())
}

pub(super) async fn run(command: LogCommand) -> anyhow::Result<()> {
    match command {
        LogCommand::Export(args) => export(args).await,
        LogCommand::Receipt(args) => receipt(args).await,
        LogCommand::Policy(LogPolicyArgs { store, job, with_models, json }) => {
            let job = job.as_deref().unwrap_or_default();
            let policy = read_log_policy(&store, job, with_models).await?;
            match json {
                true => say!("{}", json!({ "policy": policy })),
                false => say!("{}", policy.trim_end()),
            }
            Ok(())
        }
    }
}
