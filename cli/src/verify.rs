//! Implements `quorate verify`, which checks exported logs against a bank's policy.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use quorate_client::learn::absence::find_absent;
use quorate_client::learn::model_document::ModelDocument;
use quorate_client::learn::model_file::ModelFile;
use quorate_client::learn::row_limit::{RowCut, RowLimit};
use quorate_client::party::{read_bank_records, read_log_policy};
use quorate_client::result_file::replace_file;
use quorate_protocols::internal::{LogAudit, LogEvidence, PlacedExport};
use quorate_protocols::job::Manifest;
use quorate_protocols::tlog::policy::LogPolicy;
use quorate_protocols::tlog::verify::{ClaimedModel, LogVerdict};
use quorate_service::commands::operator_args::at;
use quorate_service::commands::try_write_line;
use serde_json::{Value, json};

use super::dossier::{format_log_page, format_log_text};
use super::export_files::{DamagedFile, is_packed, read_exports};
use super::job::result::sigma_total;
use super::log::parse_job;
use super::log_export::DownloadedLog;
use super::output_file::OutputArg as _;

/// The exit statuses if evidence is missing, and if it is damaged.
const INCOMPLETE: i32 = 2;
const DAMAGED: i32 = 3;
/// The keys of a model file that only the opened sum can confirm.
const SUM_KEYS: [&str; 2] = ["rows", "loss_before_round"];
/// The keys that `quorate job result` adds to a model file.
const RESULT_KEYS: [&str; 2] = ["row_limit", "sigma_total"];

/// Arguments of `quorate verify`.
#[derive(Debug, Args)]
pub(super) struct VerifyArgs {
    /// Folders or files from `quorate log export`. For a running service, give its address or a file with an observer's token.
    #[arg(required = true, value_name = "DIR|FILE|URL")]
    logs: Vec<String>,
    /// Policy file from `quorate log policy`. Take it from a bank, never from the operator of a service.
    #[arg(long, value_name = "FILE")]
    policy: PathBuf,
    /// Policy file of another bank. The logs must also agree with the checkpoints and results in it. Can be repeated.
    #[arg(long, value_name = "FILE")]
    seen: Vec<PathBuf>,
    /// Store folder of a bank. The logs must also agree with the bank's receipts, results and privacy accounts.
    #[arg(long, value_name = "DIR")]
    store: Option<PathBuf>,
    /// Only this job, by its id or the beginning of its id.
    #[arg(long, value_parser = parse_job)]
    job: Option<String>,
    /// Model file to check. It must hold the last model of its job, as a bank computed it. Only that job is verified.
    #[arg(long, value_name = "FILE.json", conflicts_with = "job")]
    model: Option<PathBuf>,
    /// Output file for the report: a self-contained, printable HTML page.
    #[arg(long, value_name = "FILE.html", output_file())]
    page: Option<PathBuf>,
    /// The report as JSON on standard output.
    #[arg(long)]
    json: bool,
}

fn read_policy(path: &Path) -> anyhow::Result<LogPolicy> {
    let name = format!("the policy {}", path.display());
    let bytes = std::fs::read(path).with_context(|| format!("cannot read {name}"))?;
    String::from_utf8_lossy(&bytes).parse::<LogPolicy>().context(DamagedFile(name))
}

/// Returns the keys of a model file that do not follow from its parameters. `stored` is the file as it was read.
fn list_underived_keys(model: &ModelDocument, stored: &Value) -> anyhow::Result<Vec<String>> {
    // Other programs read copies of the parameters, such as the weights by column.
    let derived = model.document(None)?;
    let is_changed = |(key, value): &(&String, &Value)| match derived.get(key.as_str()) {
        Some(Value::Null) if SUM_KEYS.contains(&key.as_str()) && value.is_number() => false,
        Some(expected) => expected != *value,
        None => !RESULT_KEYS.contains(&key.as_str()),
    };
    let keys = stored.as_object().into_iter().flatten();
    Ok(keys.filter(is_changed).map(|(key, _)| key.clone()).collect())
}

/// Returns the keys of a model file that contradict its job's manifest.
fn list_false_keys(manifest: &Manifest, model: &ModelDocument, stored: &Value) -> Vec<String> {
    let file = ModelFile::new(manifest, model.state.clone(), model.history.clone());
    let expected = ModelDocument::new(file, manifest);
    let (claimed, due) = (&model.provenance, &expected.provenance);
    let last = model.history.last();
    let sigma = last.and_then(|last| sigma_total(manifest, last.round, last.members.len()));
    // Only the sums show whether the limit has left rows out.
    let limits = [RowCut::No, RowCut::Possible, RowCut::Likely].map(|cut| {
        let mut limit = RowLimit::of_result(&expected, 0);
        if let Some(limit) = &mut limit {
            limit.cut = cut;
        }
        json!(limit)
    });
    // Only the job's creator states which job the earlier model came from.
    let origins = [claimed, due].map(|own| own.origin.map(|origin| (origin.rounds, origin.trees)));
    // The aggregator may add parties that joined and never contributed.
    let absent = &claimed.absent_parties;
    let has_absent =
        *absent == due.absent_parties || *absent == find_absent(&model.history, absent);
    let checks = [
        ("state", model.is_state_plain()),
        ("title", model.title == expected.title),
        ("authorities", model.authorities == expected.authorities),
        ("bound_proved", claimed.bound_proved == due.bound_proved),
        ("origin", origins[0] == origins[1]),
        ("absent_parties", has_absent),
        ("sigma_total", stored["sigma_total"] == json!(sigma)),
        ("row_limit", limits.contains(&stored["row_limit"])),
    ];
    // A missing key claims nothing, and earlier versions write fewer keys.
    let failed = checks.into_iter().filter(|(key, holds)| !holds && stored.get(*key).is_some());
    failed.map(|(key, _)| key.to_owned()).collect()
}

/// Reads the model file at `path`. Returns a function that collects the file's claims, given the job's manifest.
fn read_claims(
    path: &Path,
    model: &ModelDocument,
) -> anyhow::Result<impl Fn(Option<&Manifest>) -> ClaimedModel> {
    let stored: Value = serde_json::from_slice(&std::fs::read(path)?)?;
    let underived = list_underived_keys(model, &stored)?;
    Ok(move |manifest: Option<&Manifest>| {
        // Check E4 reports a missing manifest.
        let contradicted = manifest.map(|manifest| list_false_keys(manifest, model, &stored));
        let history = model.history.iter().map(|own| (own.round, own.attempt, own.members.clone()));
        ClaimedModel {
            state: model.hash(),
            workload: model.workload.clone(),
            code: model.code,
            noise: model.noise.clone(),
            history: history.collect(),
            changed_keys: [underived.clone(), contradicted.unwrap_or_default()].concat(),
        }
    })
}

pub(super) async fn run(args: VerifyArgs) -> anyhow::Result<()> {
    let is_damaged = match check(args).await {
        Ok(audit) if audit.report.verdict == LogVerdict::Proved => return Ok(()),
        Ok(audit) if audit.report.verdict == LogVerdict::Contradiction => {
            bail!("the evidence contains a contradiction; keep all files that you have checked")
        }
        Ok(audit) => audit.is_damaged(),
        // A late copy or a service that is down must not look like a forged log.
        Err(error) => {
            eprintln!("error: {error:#}");
            error.is::<DamagedFile>()
        }
    };
    std::process::exit(if is_damaged { DAMAGED } else { INCOMPLETE })
}

/// Returns the report as JSON, in which a verdict may also be `damaged`.
fn format_json(audit: &LogAudit) -> Value {
    let mut report = json!(audit.report);
    report["verdict"] = audit.name_verdict(None).into();
    for (index, finding) in audit.report.findings.iter().enumerate() {
        report["findings"][index]["verdict"] = audit.name_verdict(Some(finding)).into();
    }
    for (index, job) in audit.report.jobs.iter().enumerate() {
        report["jobs"][index]["verified_by"] =
            json!(audit.verified_by.get(&job.job).cloned().unwrap_or_default());
    }
    report
}

/// Reads the evidence and prints the report.
async fn check(args: VerifyArgs) -> anyhow::Result<LogAudit> {
    let mut policy = read_policy(&args.policy)?;
    let read_model = |path: &Path| match ModelDocument::read(path) {
        Err(error) if path.is_file() => Err(error).context(DamagedFile(path.display().to_string())),
        read => Ok(read?),
    };
    let model = args.model.as_deref().map(read_model).transpose()?;
    let job = model.as_ref().map(|model| model.job.to_string()).or(args.job).unwrap_or_default();
    for other in &args.seen {
        policy.add_evidence(read_policy(other)?);
    }
    let mut bank = None;
    if let Some(dir) = &args.store {
        policy.add_evidence(read_log_policy(dir, "", true).await?.parse()?);
        bank = Some(read_bank_records(dir).await?);
    }
    let mut exports = Vec::new();
    for place in &args.logs {
        eprintln!("reading {place} …");
        let path = Path::new(place);
        let is_json = path.extension().is_some_and(|own| own == "json");
        if path.is_dir() || is_json || is_packed(path) {
            exports.extend(read_exports(path).with_context(|| format!("cannot read {place}"))?);
        } else {
            ensure!(path.is_file() || place.contains("://"), "there is no folder {place}");
            exports
                .push((place.clone(), DownloadedLog::fetch(&at(place)?, &job, true).await?.files));
        }
    }
    let exports: Vec<PlacedExport<'_>> =
        exports.iter().map(|(place, files)| (place.as_str(), files)).collect();
    let claims = match args.model.as_deref().zip(model.as_ref()) {
        Some((path, model)) => Some((path.display().to_string(), read_claims(path, model)?)),
        None => None,
    };
    let mut evidence = LogEvidence::new(&exports, &policy, &job);
    evidence.bank = bank.as_ref();
    if let Some((file, read)) = &claims {
        evidence.model = Some((file, read));
    }
    let report = evidence.verify();
    match print_report(&report, args.json, args.page.as_deref()) {
        Err(error) if report.report.verdict != LogVerdict::Proved => eprintln!("error: {error:#}"),
        printed => printed?,
    }
    Ok(report)
}

fn print_report(report: &LogAudit, as_json: bool, page: Option<&Path>) -> anyhow::Result<()> {
    let text = if as_json { format_json(report).to_string() } else { format_log_text(report) };
    try_write_line(format_args!("{}", text.trim_end()))
        .context("cannot write to standard output")?;
    let Some(page) = page else { return Ok(()) };
    replace_file(page, format_log_page(report).as_bytes())
        .with_context(|| format!("cannot write {}", page.display()))
}
