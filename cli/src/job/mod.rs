//! `quorate job`: create, list, show, watch, result, budget, unlearn, cancel, delete.

mod asked;
mod budget;
pub(super) mod create;
pub(super) mod from_schema;
mod monthly;
pub(super) mod opened;
pub(super) mod payments;
pub(super) mod result;
pub(super) mod training_flags;
mod unlearn;
pub(super) mod vertical;
mod watch;

use std::path::PathBuf;

use anyhow::bail;
use clap::{Args, Subcommand};
use quorate_client::api::{JobOutcome, JobStatus, listed};
use quorate_client::learn::evaluate::versus::ModelComparison;
use quorate_models::payments::civil::format_time;
use quorate_protocols::job::JobPackage;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::WorkloadKind;
use quorate_runtime::service::Service;
use quorate_service::commands::client::address;
use quorate_service::commands::operator_args::{
    AGGREGATOR, AUTHORITY, Operator, SecretArgument, asked,
};
use quorate_service::say;
use serde_json::Value;

use super::output_file::OutputArg as _;
use crate::job_ids::{id_in, one_job, short};

/// Arguments of `quorate job`.
#[derive(Debug, Args)]
pub(super) struct JobArgs {
    /// Address of the aggregator. The default is the address in the token, or http://127.0.0.1:7100.
    #[arg(
        long,
        global = true,
        value_name = "URL",
        env = "QUORATE_AGGREGATOR",
        value_parser = address
    )]
    aggregator: Option<String>,
    /// File with the access token for the aggregator, or - for standard input.
    #[arg(long, global = true, value_name = "FILE", env = "QUORATE_TOKEN", hide_env_values = true)]
    token: Option<SecretArgument>,
    /// Store folder of an aggregator that runs on this machine. The command reads the address and the operator's token
    /// from it, and ignores --aggregator and --token. Operators cannot create jobs or read other people's results.
    #[arg(long, global = true, value_name = "DIR")]
    store: Option<PathBuf>,
    /// Output in JSON.
    #[arg(long, global = true)]
    json: bool,
    #[command(subcommand)]
    action: JobAction,
}

#[derive(Debug, Subcommand)]
enum JobAction {
    /// Create a job from a TOML file or from a schema, and print its id.
    ///
    /// Standard output contains only the id. Warnings go to standard error.
    Create(Box<create::CreateArgs>),
    /// List all jobs, oldest first, with times in UTC.
    List,
    /// Show one job.
    Show {
        /// Id of the job, or a prefix of the id.
        #[arg(value_parser = id_in)]
        job: String,
    },
    /// Follow a job until it ends.
    Watch {
        /// Id of the job, or a prefix of the id.
        #[arg(value_parser = id_in)]
        job: String,
    },
    /// Fetch, verify and print the result of a job: its last sum or its model.
    Result {
        /// Id of the job, or a prefix of the id.
        #[arg(value_parser = id_in)]
        job: String,
        /// Round to fetch. The default is the last decrypted round.
        #[arg(long)]
        round: Option<u32>,
        /// Output file for the complete result in JSON. `quorate predict` and `quorate card` read this file.
        #[arg(long, value_name = "FILE.json", output_file())]
        out: Option<PathBuf>,
        /// Output file for the job with the best settings, after a tuning job.
        #[arg(long, value_name = "FILE.toml", output_file())]
        next: Option<PathBuf>,
        /// Exit with status 3 unless the new model has won the comparison.
        #[arg(long)]
        check: bool,
    },
    /// Show the privacy cost of a job, and the budget that its data set has spent at an authority.
    Budget {
        /// Id of the job, or a prefix of the id.
        #[arg(value_parser = id_in)]
        job: String,
        /// Address of one of the job's authorities. The default is the address in its token, or http://127.0.0.1:7101.
        #[arg(long, value_name = "URL", value_parser = address)]
        authority: Option<String>,
        /// File with the access token for that authority, or - for standard input.
        #[arg(long, value_name = "FILE")]
        authority_token: Option<SecretArgument>,
    },
    /// Remove the influence of one party from a model, so that the other parties can continue without it.
    Unlearn {
        /// Id of the job, or a prefix of the id.
        #[arg(value_parser = id_in)]
        job: String,
        #[command(flatten)]
        args: Box<unlearn::UnlearnArgs>,
    },
    /// Cancel a job permanently.
    Cancel {
        /// Id of the job, or a prefix of the id.
        #[arg(value_parser = id_in)]
        job: String,
    },
    /// Delete an ended job and its results from the aggregator.
    ///
    /// Parties and authorities keep their copies, and the aggregator keeps its audit log.
    Delete {
        /// Id of the job, or a prefix of the id.
        #[arg(value_parser = id_in)]
        job: String,
        /// Confirmation of the deletion. Without it, the command only prints what would be deleted.
        #[arg(long)]
        yes: bool,
    },
}

pub(super) async fn run(args: JobArgs) -> anyhow::Result<()> {
    let client = match &args.store {
        Some(store) => Operator::of_store(store).aggregator()?,
        None => asked(args.aggregator.as_deref(), args.token.as_deref(), AGGREGATOR)?,
    };
    match args.action {
        JobAction::Create(create) if create.month.monthly => {
            monthly::run(&client, args.json, *create).await
        }
        JobAction::Create(create) => create::create(&client, args.json, &create).await,
        JobAction::List => list(&client, args.json).await,
        JobAction::Show { job } => show(&client, &find(&client, &job).await?, args.json).await,
        JobAction::Watch { job } => {
            let found = find(&client, &job).await?;
            watch::watch(&client, found, args.json).await
        }
        JobAction::Result { job, round, out, next, check } => {
            let found = find(&client, &job).await?;
            let files = (out.as_deref(), next.as_deref());
            let result = result::result(&client, &found, round, files, args.json).await?;
            if check { result::check_new_is_better(&result) } else { Ok(()) }
        }
        JobAction::Budget { job, authority, authority_token } => {
            let found = find(&client, &job).await?;
            let authority = asked(authority.as_deref(), authority_token.as_deref(), AUTHORITY)?;
            budget::budget(&client, &found, &authority, args.json).await
        }
        JobAction::Unlearn { job, args: options } => {
            let found = find(&client, &job).await?;
            unlearn::unlearn(&client, &found, &options, args.json).await
        }
        JobAction::Cancel { job } => {
            let found = find(&client, &job).await?;
            let path = format!("/v1/jobs/{}", found.job);
            let status: JobStatus = client.delete(&path).await?;
            show(&client, &status, args.json).await
        }
        JobAction::Delete { job, yes } => {
            let found = find(&client, &job).await?;
            delete(&client, &found, yes, args.json).await
        }
    }
}

async fn delete(client: &Service, job: &JobStatus, yes: bool, json: bool) -> anyhow::Result<()> {
    let Some(outcome) = &job.outcome else {
        bail!("the job has not ended; end it with `quorate job cancel {}` first", short(&job.job));
    };
    if !yes {
        bail!(
            "this would permanently delete job {} ({:?}, {}) with {} opened sums; add --yes to confirm",
            short(&job.job),
            job.title,
            outcome_text(outcome),
            job.opened
        );
    }
    let path = format!("/v1/jobs/{}/data", job.job);
    let deleted: JobStatus = client.delete(&path).await?;
    if json {
        say!("{}", serde_json::to_string(&deleted)?);
    } else {
        say!("job {} is deleted", deleted.job);
    }
    Ok(())
}

async fn list(client: &Service, json: bool) -> anyhow::Result<()> {
    let jobs: Vec<Value> = client.json("/v1/jobs").await?;
    if json {
        say!("{}", serde_json::to_string(&jobs)?);
        return Ok(());
    }
    say!(
        "{:12}  {:20}  {:20}  {:8} {:10} {:12} {:>9}  title",
        "job",
        "created",
        "ended",
        "kind",
        "scheme",
        "state",
        "rounds"
    );
    for job in jobs {
        let is_suspended = job["suspended"].as_bool() == Some(true);
        let job: JobStatus = serde_json::from_value(job)?;
        let kind = kind_text(client, &job).await?;
        say!(
            "{:12}  {:20}  {:20}  {:8} {:10} {:12} {:>4}/{:<4}  {}",
            short(&job.job),
            time(job.created_ms),
            time(job.ended_ms),
            kind,
            job.scheme,
            if is_suspended { "suspended".to_owned() } else { state(&job) },
            job.opened,
            job.rounds,
            job.title
        );
    }
    Ok(())
}

/// Returns the kind of a job as the list prints it.
async fn kind_text(client: &Service, job: &JobStatus) -> anyhow::Result<String> {
    // The status reports a comparison as an evaluation, because released clients reject unknown kinds.
    if job.workload == WorkloadKind::Evaluate {
        let path = format!("/v1/jobs/{}/package", job.job);
        // If the package is unavailable, the list prints the kind from the status.
        let package = client.packed::<JobPackage>(&path).await;
        if package.is_ok_and(|package| ModelComparison::is_comparison(&package.manifest.workload)) {
            return Ok("compare".to_owned());
        }
    }
    Ok(serde_json::to_value(job.workload)?.as_str().unwrap_or_default().to_owned())
}

/// A time in UTC, or a dash.
fn time(ms: Option<u64>) -> String {
    ms.map_or_else(|| "-".to_owned(), |ms| format_time(ms / 1000))
}

/// The phase of a job, or how it ended.
fn state(job: &JobStatus) -> String {
    match &job.outcome {
        None => return job.phase.to_string(),
        Some(JobOutcome::Done) => "done",
        Some(JobOutcome::Cancelled) => "cancelled",
        Some(JobOutcome::Failed { .. }) => "failed",
    }
    .to_owned()
}

/// The one job whose id begins with `text`.
pub(super) async fn find(client: &Service, text: &str) -> anyhow::Result<JobStatus> {
    if text.len() == 64 {
        return Ok(client.json(&format!("/v1/jobs/{text}")).await?);
    }
    let listed = one_job(client.json("/v1/jobs").await?, text)?;
    // The list leaves out how good models are.
    Ok(client.json(&format!("/v1/jobs/{}", listed.job)).await?)
}

/// Prints a job, with whose changed tables it has not taken up.
async fn show(client: &Service, job: &JobStatus, json: bool) -> anyhow::Result<()> {
    let standstill = fetch_standstill(client, job).await?;
    let known = opened::companions(client, job).await;
    print(job, (&known.waiting_changes, &known.absent_parties), standstill, json)
}

/// Why the aggregator itself holds up a job.
#[derive(Clone, PartialEq, Eq)]
enum Standstill {
    Suspended,
    StoreUnavailable,
    /// The bucket is down, for this cause.
    BucketUnavailable(String),
}

/// The key with the cause of a bucket's outage.
const BUCKET_OUTAGE: &str = "bucket_outage";

impl Standstill {
    /// Returns the key that reports it beside a job's status.
    const fn key(&self) -> &'static str {
        match self {
            Self::Suspended => "suspended",
            Self::StoreUnavailable | Self::BucketUnavailable(_) => "store_unavailable",
        }
    }

    fn explain(&self, job: &JobStatus) -> String {
        match self {
            Self::Suspended => format!(
                "the job is suspended because the aggregator was restored from a copy; ask the operator to run `quorate store \
                 resume {}`",
                job.job
            ),
            Self::StoreUnavailable => "the aggregator cannot write to its store, as with a full disk; ask its operator to run \
                `quorate doctor`".to_owned(),
            Self::BucketUnavailable(cause) => format!(
                "the aggregator cannot use its bucket: {}; ask its operator to run `quorate doctor`",
                quorate_protocols::text::Clean(cause)
            ),
        }
    }
}

async fn fetch_standstill(client: &Service, job: &JobStatus) -> anyhow::Result<Option<Standstill>> {
    if job.outcome.is_some() {
        return Ok(None);
    }
    let status: Value = client.json(&format!("/v1/jobs/{}", job.job)).await?;
    Ok(read_standstill(&status))
}

fn read_standstill(status: &Value) -> Option<Standstill> {
    let all = [Standstill::Suspended, Standstill::StoreUnavailable];
    let found = all.into_iter().find(|cause| status[cause.key()].as_bool() == Some(true))?;
    Some(match (found, status[BUCKET_OUTAGE].as_str()) {
        (Standstill::StoreUnavailable, Some(cause)) => {
            Standstill::BucketUnavailable(cause.to_owned())
        }
        (found, _) => found,
    })
}

fn print(
    job: &JobStatus,
    (waiting, absent): (&[Name], &[Name]),
    standstill: Option<Standstill>,
    json: bool,
) -> anyhow::Result<()> {
    if json {
        let mut shown = serde_json::to_value(job)?;
        if let Some(standstill) = &standstill {
            shown[standstill.key()] = Value::Bool(true);
        }
        if let Some(Standstill::BucketUnavailable(cause)) = standstill {
            shown[BUCKET_OUTAGE] = cause.into();
        }
        if !waiting.is_empty() {
            shown["waiting_changes"] = serde_json::to_value(waiting)?;
        }
        if !absent.is_empty() {
            shown["absent_parties"] = serde_json::to_value(absent)?;
        }
        say!("{shown}");
        return Ok(());
    }
    let names = |list: &[Name]| list.iter().map(Name::as_str).collect::<Vec<_>>().join(" ");
    say!("job        {}", job.job);
    say!("title      {}", job.title);
    say!("scheme     {}", job.scheme);
    say!("protection {}", job.protection_text);
    let phase = if standstill == Some(Standstill::Suspended) {
        "suspended".to_owned()
    } else {
        job.phase.to_string()
    };
    say!("phase      {}, round {} attempt {}", phase, job.round, job.attempt);
    say!("opened     {}", opened_text(job));
    say!("created    {}", time(job.created_ms));
    if job.ended_ms.is_some() {
        say!("ended      {}", time(job.ended_ms));
    }
    say!("minimum    {} contributors", job.floor);
    say!("joined     {}", names(&job.joined));
    say!("submitted  {}", names(&job.submitted));
    if let Some(key) = &job.threshold {
        let state = match key.key {
            Some(_) => "made".to_owned(),
            None if key.key_waits_for.is_empty() => "not requested yet".to_owned(),
            None => format!("request {}, waiting for {}", key.key_calls, names(&key.key_waits_for)),
        };
        say!("key        {} of {} holders; {state}", key.needed, key.holders);
        if !key.asked.is_empty() {
            say!("shares     asked {}; held {}", names(&key.asked), names(&key.held));
        }
        if !key.passed_over.is_empty() {
            say!("passed by  {}", names(&key.passed_over));
        }
    }
    for left in &job.left {
        say!("left       {}: {}", left.party, left.why);
    }
    if !absent.is_empty() {
        say!("absent     the last sum lacks the rows of {}", listed(absent));
    }
    if !job.ready.is_empty() {
        say!("ready      {}", names(&job.ready));
    }
    if let Some(why) = standstill.map(|cause| cause.explain(job)).or_else(|| job.waits_for()) {
        say!("waits      {why}");
    }
    for evaluation in &job.held_out {
        say!("validation {}", evaluation);
    }
    for line in calibration_lines(job) {
        say!("calibrated {line}");
    }
    if let Some(outcome) = &job.outcome {
        let changes = if waiting.is_empty() || *outcome != JobOutcome::Done {
            String::new()
        } else {
            format!(
                ", with the earlier tables of {}: their changes count as soon as three parties have new rows, or if their \
                 owners let the others learn the changed rows (quorate party --seen-alone)",
                listed(waiting)
            )
        };
        say!("outcome    {}{changes}", outcome_text(outcome));
    }
    Ok(())
}

/// How far a job is. How many rounds a vertical job has is known once its parties have compared their rows.
pub(super) fn opened_text(job: &JobStatus) -> String {
    match job.rounds {
        0 => format!("{} rounds", job.opened),
        rounds => format!("{} of {rounds} rounds", job.opened),
    }
}

/// The calibration table of the newest model.
pub(super) fn calibration_lines(job: &JobStatus) -> impl Iterator<Item = String> {
    let bins = job.held_out.last().into_iter().flat_map(|newest| &newest.calibration);
    bins.map(|bin| {
        format!("predicted {:.3}, observed {:.3}, {} rows", bin.predicted, bin.observed, bin.rows)
    })
}

pub(super) fn outcome_text(outcome: &JobOutcome) -> String {
    match outcome {
        JobOutcome::Done => "done".to_owned(),
        JobOutcome::Cancelled => "cancelled".to_owned(),
        JobOutcome::Failed { code, detail } => format!("failed with {code}: {detail}"),
    }
}

#[cfg(test)]
mod tests {
    use quorate_client::api::{Evaluation, JobSpec};
    use quorate_crypto::keys::{ExchangeKey, VerifyKey};
    use quorate_protocols::job::{AuthorityKey, Manifest};
    use quorate_protocols::pv4fad::PaymentsParams;

    use super::*;

    fn manifest(text: &str) -> Manifest {
        let spec: JobSpec = toml::from_str(text).unwrap();
        let authority = |(name, byte)| AuthorityKey {
            name: Name::new(name).unwrap(),
            epoch: 0,
            verify: VerifyKey([byte; 32]),
            exchange: ExchangeKey([byte; 32]),
        };
        let authorities = [("a", 1), ("b", 2)].map(authority).to_vec();
        let tenant = Name::new("t").unwrap();
        spec.into_manifest(tenant, VerifyKey([9; 32]), authorities, [7; 16]).unwrap()
    }

    #[test]
    fn evaluations_read_as_sentences() {
        let mut evaluation = Evaluation {
            round: 3,
            rows: 120,
            auc: Some(0.812_345),
            log_loss: Some(0.5),
            average_precision: Some(0.25),
            recall: Some(0.5),
            ..Evaluation::default()
        };
        let text = evaluation.to_string();
        assert_eq!(
            text,
            "after round 3: average precision 0.2500, recall 0.5000, AUC 0.8123, log loss 0.5000 on 120 held-out rows"
        );
        (evaluation.average_precision, evaluation.recall) = (None, None);
        (evaluation.rows, evaluation.auc, evaluation.log_loss) = (9, None, None);
        let text = evaluation.to_string();
        assert_eq!(text, "after round 3: 9 held-out rows are too few to tell");
    }

    #[test]
    fn the_examples_are_jobs() {
        for (_, text) in quorate_client::api::job_examples() {
            manifest(text);
        }
        let threshold = manifest(include_str!("../../../docs/examples/threshold.toml"));
        let spec = threshold.threshold.unwrap();
        assert_eq!((spec.holders, spec.threshold, threshold.noise_divisor()), (4, 3, 2));
        let noise = threshold.privacy.noise().unwrap();
        assert!(noise.epsilon_of(1) <= 2.0 && noise.epsilon_of(1) > 1.999_999);
        let private = manifest(include_str!("../../../docs/examples/private.toml"));
        assert_eq!(private.privacy.noise().unwrap().multiplier, 8.0);
        let vertical = manifest(include_str!("../../../docs/examples/vertical.toml"));
        assert!(vertical.is_vertical() && vertical.check().is_ok());
        let payments = manifest(include_str!("../../../docs/examples/payments.toml"));
        let figures = PaymentsParams::of(&payments).unwrap();
        assert_eq!((figures.holders, figures.threshold, figures.floor()), (5, 3, 3));
        // 50 trees, 64 leaves, 2 labels, 2 bits; K sqrt(50 x 2).
        assert_eq!((figures.coordinates(), figures.noise_divisor()), (12_800, 1));
        let multiplier = payments.privacy.noise().unwrap().multiplier;
        assert_eq!(figures.sigma(), Some(20.0 * multiplier));
        assert!(payments.privacy.noise().unwrap().epsilon_of(1) <= 4.0);
    }
}
