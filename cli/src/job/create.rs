//! `quorate job create`: creates a job, and says before and after what may keep it from its end.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use futures_util::future::join_all;
use quorate_client::api::{
    AggregatorInfo, AuthorityInfo, Hex32, JobCreated, JobOutcome, JobSpec, JobStatus,
    ListedAuthority,
};
use quorate_client::internal::{GROWING_BATCHES_EDITION, Job, Remark, warn_of_merged_levels};
use quorate_client::learn::evaluate::wanted::GroupingRule;
use quorate_client::learn::model_document::ModelDocument;
use quorate_client::learn::model_file::ModelFile;
use quorate_client::schema_file::read_text;
use quorate_client::score::threshold::AlertChoice;
use quorate_protocols::fedv::label_charge;
use quorate_protocols::internal::BudgetLimit;
use quorate_protocols::job::{AuthorityKey, JobPackage, Manifest, Protection};
use quorate_protocols::policy::{Charge, DEFAULT_EPSILON};
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{WORKLOAD_TABLES, Workload};
use quorate_runtime::clock::now_ms;
use quorate_runtime::service::Service;
use quorate_service::commands::client::service;
use quorate_service::commands::serve::parse_name;
use quorate_service::{say, warning};

use super::from_schema::{self, JobFlags};
use super::monthly::MonthlyFlags;
use super::payments::{PaymentsFlags, set_threshold};
use super::training_flags::TrainingFlags;
use super::{asked, budget, outcome_text, vertical};
use crate::job_ids::one_job;
use crate::remarks::{RemarkSink, print_remark};

/// Patience with an authority, which this machine may not be allowed to reach.
const AUTHORITY_PATIENCE: Duration = Duration::from_secs(2);
/// Clocks further apart than this are a matter for their operators.
const MAX_SKEW_MS: u64 = 30_000;
/// Time between looks at the new job.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// Arguments of `quorate job create`.
#[derive(Debug, Default, Args)]
pub(super) struct CreateArgs {
    #[arg(
        help = file_help(),
        required_unless_present_any = ["train", "vertical", "stats", "from", "evaluate", "audit", "predict", "payments"],
        conflicts_with_all = ["train", "vertical", "stats", "from", "evaluate", "audit", "predict", "payments"],
        conflicts_with_all = ["model", "rounds", "validation_fraction", "max_rows"]
    )]
    file: Option<PathBuf>,
    /// Schema of the tables to train a model on, as `quorate schema check` prints it.
    #[arg(long, value_name = "SCHEMA.toml", requires = "parties", conflicts_with = "vertical")]
    train: Option<PathBuf>,
    /// Model to continue training from, such as last month's.
    ///
    /// The job keeps the model's means, ranges and bins. It starts from the model's weights or adds
    /// to its trees. The number of parties stays the same unless you set --parties.
    #[arg(long, value_name = "MODEL.json", conflicts_with_all = ["train", "vertical", "stats"])]
    from: Option<PathBuf>,
    /// Schema files for a training over columns that different parties hold. Name each file after
    /// its party.
    ///
    /// A job needs at least three parties, or two with --model boost and --lone-scores.
    #[arg(long, value_name = "PARTY.toml", num_args = 2.., conflicts_with_all = ["validation_fraction", "exact", "sealed", "shared_noise"])]
    vertical: Vec<PathBuf>,
    /// Finished vertical or payments training whose model scores new rows. The same parties take part,
    /// on the same stores. The job spends no privacy budget.
    #[arg(long, value_name = "JOB", conflicts_with_all = ["train", "vertical", "stats", "from", "evaluate", "audit"])]
    #[arg(conflicts_with_all = ["parties", "quorum", "scheme", "depth", "learning_rate", "l2", "subsample"])]
    predict: Option<String>,
    /// Permission for the label holder to see the only other party's score of each row (with
    /// --vertical and two parties). That party must also agree with --seen-alone.
    #[arg(long)]
    lone_scores: bool,
    /// Party that holds the labels (with --vertical). The default is the only party whose schema
    /// file has a target.
    #[arg(long, value_name = "PARTY", requires = "vertical", conflicts_with = "file", value_parser = parse_name)]
    label_holder: Option<Name>,
    /// Schema of the tables to compute statistics of: row counts, means, standard deviations,
    /// correlations and quantiles.
    #[arg(long, value_name = "SCHEMA.toml", requires = "parties", conflicts_with_all = ["train", "vertical"])]
    stats: Option<PathBuf>,
    /// Finished model to evaluate on new rows.
    ///
    /// To compare two models, pass the flag twice, with the old model first. With --score, pass the
    /// schema of the tables instead.
    #[arg(
        long,
        value_name = "MODEL.json|SCHEMA.toml",
        requires = "parties",
        conflicts_with_all = ["train", "vertical", "stats", "from"]
    )]
    evaluate: Vec<PathBuf>,
    /// Column that holds the probability of the positive class (with --evaluate).
    #[arg(long, value_name = "COLUMN", requires = "evaluate")]
    score: Option<String>,
    /// Category of people for whom the model's decisions are compared, written as for --by. Can be
    /// repeated (with --evaluate).
    #[arg(long, value_name = "COLUMN", requires = "evaluate")]
    group: Vec<String>,
    /// Score from which a row counts as an alert (with --payments, --predict, or --evaluate and --group).
    ///
    /// A payments job takes a probability, by default 0.2, and each query returns only that alert.
    /// With --evaluate, pass a probability such as 0.2, or a target on the validation rows: `precision=0.5`, `100`
    /// alerts or `1%` alerts. By default there are as many alerts as positive validation rows.
    /// Without validation rows, the default is 0.5.
    #[arg(long, value_name = "CHOICE")]
    #[arg(conflicts_with_all = ["file", "train", "from", "vertical", "stats", "audit"])]
    alert_at: Option<AlertChoice>,
    /// Models of one training to test for membership leaks, with the final model last.
    ///
    /// Parties use the tables that they trained on. Include models of earlier rounds, because what
    /// they reveal stays revealed.
    #[arg(
        long,
        value_name = "MODEL.json",
        requires = "parties",
        num_args = 1..,
        conflicts_with_all = ["train", "vertical", "stats", "from", "evaluate"]
    )]
    audit: Vec<PathBuf>,
    /// Column and value that mark the training rows, such as `trained=yes`, if the training had no
    /// validation rows (with --audit).
    #[arg(long, value_name = "COLUMN=VALUE", requires = "audit")]
    member: Option<String>,
    /// Columns to break the result down by. Can be repeated.
    ///
    /// With --stats, the job counts the rows of each combination of these categories. With
    /// --evaluate, it reports the quality for each value of a column: `region`, `channel=web,app`
    /// if the model lacks the column, `date=2026-04..2026-06` for months, or `age=18,30,60` for
    /// numeric ranges.
    #[arg(long, value_name = "COLUMN,COLUMN")]
    by: Vec<String>,
    /// Reuse of the newest job with this --title, unless that has failed or been cancelled. The
    /// command then prints its id, whatever its settings are, and creates nothing.
    #[arg(long, requires = "title")]
    if_missing: bool,
    #[command(flatten)]
    pub(super) month: MonthlyFlags,
    #[command(flatten)]
    forest: PaymentsFlags,
    #[command(flatten)]
    pub(super) settings: JobFlags,
    #[command(flatten)]
    keys: JobKeyArgs,
}

fn file_help() -> String {
    let tables: Vec<&str> = WORKLOAD_TABLES.iter().map(|table| table.key).collect();
    format!(
        "Job file with one of the tables [{}]. docs/job-reference.md lists all keys",
        tables.join("], [")
    )
}

/// Flags that set the job key of the same name, also in a job that comes from a file.
#[derive(Debug, Default, Args)]
struct JobKeyArgs {
    /// Time that parties have to compute and submit in a round, in seconds. The default is 600.
    #[arg(long, value_name = "SECONDS")]
    round_timeout_seconds: Option<f64>,
    /// Time to wait for more parties after enough have submitted, in seconds. The default is 5.
    #[arg(long, value_name = "SECONDS")]
    straggler_grace_seconds: Option<f64>,
    /// Cipher that generates the pads: aes-256-ctr (the default) or chacha20.
    #[arg(long, value_name = "CIPHER")]
    pad_cipher: Option<String>,
    /// Size of a word of the sum, in bits: 32 or 64 (the default).
    #[arg(long, value_name = "BITS")]
    modulus_bits: Option<u32>,
    /// Proof by each party that its vector is within the job's bound, such as the clip of robust
    /// training. The default is true for robust training with the scheme pad and without groups.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    prove_bound: Option<bool>,
}

impl JobKeyArgs {
    fn apply(&self, draft: &mut JobSpec) {
        draft.prove_bound = self.prove_bound.or(draft.prove_bound);
        draft.round_timeout_seconds =
            self.round_timeout_seconds.unwrap_or(draft.round_timeout_seconds);
        draft.straggler_grace_seconds =
            self.straggler_grace_seconds.unwrap_or(draft.straggler_grace_seconds);
        draft.pad_cipher = self.pad_cipher.as_ref().unwrap_or(&draft.pad_cipher).clone();
        draft.modulus_bits = self.modulus_bits.unwrap_or(draft.modulus_bits);
    }
}

pub(super) async fn create(client: &Service, json: bool, args: &CreateArgs) -> anyhow::Result<()> {
    if args.if_missing {
        let jobs: Vec<JobStatus> = client.json("/v1/jobs").await?;
        let newest = jobs.iter().rfind(|job| job.title == args.settings.title(""));
        if let Some(job) = newest.filter(|job| matches!(job.outcome, None | Some(JobOutcome::Done)))
        {
            eprintln!("note: a job with this title exists, so none is created");
            match json {
                true => say!("{}", serde_json::to_string(&JobCreated { job: job.job })?),
                false => say!("{}", job.job),
            }
            return Ok(());
        }
    }
    create_and_announce(client, json, args).await
}

pub(super) async fn create_and_announce(
    client: &Service,
    json: bool,
    args: &CreateArgs,
) -> anyhow::Result<()> {
    let created = create_job(client, args, &mut print_remark).await?;
    announce(client, json, &created).await
}

/// The schema files from which `quorate train` creates a job.
pub(crate) enum TrainingSchemas {
    /// The schema of so many parties with the same columns.
    Shared(PathBuf, u32),
    /// One file for each party of a vertical job.
    Vertical(Vec<PathBuf>),
    /// The names of a payment network and its banks, whose columns are fixed.
    Payments(Vec<Name>),
}

/// Creates the job of `quorate job create --train` or `--vertical`, and returns its id.
pub(crate) async fn create_training(
    client: &Service,
    schemas: TrainingSchemas,
    flags: TrainingFlags,
    tell: &mut RemarkSink<'_>,
) -> anyhow::Result<Hex32> {
    let mut args = CreateArgs::default();
    match schemas {
        TrainingSchemas::Shared(file, parties) => {
            (args.train, args.settings) = (Some(file), JobFlags::of_parties(parties, None));
        }
        TrainingSchemas::Vertical(files) => {
            (args.lone_scores, args.vertical) = (files.len() == 2, files)
        }
        TrainingSchemas::Payments(parties) => args.forest.payments = parties,
    }
    args.settings.training = flags;
    Ok(create_job(client, &args, tell).await?.job)
}

async fn create_job(
    client: &Service,
    args: &CreateArgs,
    tell: &mut RemarkSink<'_>,
) -> anyhow::Result<JobCreated> {
    ensure!(
        args.by.is_empty() || args.stats.is_some() || !args.evaluate.is_empty(),
        "--by requires --stats or --evaluate"
    );
    ensure!(
        !args.lone_scores || args.vertical.len() == 2,
        "--lone-scores requires --vertical with exactly two schema files; remove the flag, or in a job file set \
         model.boost.lone_scores"
    );
    let trains =
        args.train.is_some() || !args.vertical.is_empty() || !args.forest.payments.is_empty();
    ensure!(
        args.settings.training.epsilon.is_none()
            || trains
            || args.from.is_some()
            || args.evaluate.len() == 1,
        "--epsilon requires --train, --vertical, --payments, --from or a single --evaluate; in a job file, write the table [privacy]"
    );
    if !trains {
        args.settings.warn_of_training_flags(args.from.is_some());
    }
    let earlier = args.from.as_deref().map(ModelDocument::read).transpose()?;
    let mut draft = match (&args.file, &args.train, &earlier) {
        (Some(file), ..) => {
            let text = read_text(file)
                .with_context(|| format!("cannot read the job file {}", file.display()))?;
            let mut draft = JobSpec::read(&text)
                .with_context(|| format!("{} is not a valid job file", file.display()))?;
            if let Some(positive) = draft.settle_positive()? {
                eprintln!("note: {positive}");
            }
            draft
        }
        (None, Some(schema), _) => from_schema::training(schema, &args.settings, tell)?,
        (None, None, Some(model)) => {
            if model.workload.is_robust() {
                warning!(
                    "a continued training is not robust, so it has no bound and no proof; to keep them, train from \
                     scratch with the job file"
                );
            }
            let mut draft = from_schema::next(model, &args.settings)?;
            draft.expected = Some(model.list_expected());
            draft
        }
        (None, None, None) => match (&args.stats, args.evaluate.as_slice()) {
            (Some(schema), _) => from_schema::statistics(schema, &args.by, &args.settings)?,
            (None, [file]) => {
                let apart = GroupingRule { by: args.by.clone(), groups: args.group.clone() };
                from_schema::evaluation(
                    file,
                    args.score.as_deref(),
                    (&apart, args.alert_at),
                    &args.settings,
                    args.keys.modulus_bits == Some(32),
                )?
            }
            (None, [old, new]) => {
                ensure!(
                    args.by.is_empty()
                        && args.group.is_empty()
                        && args.score.is_none()
                        && args.alert_at.is_none(),
                    "two models are compared on all rows; --by, --group, --score and --alert-at require a single --evaluate"
                );
                from_schema::comparison([old, new], &args.settings)?
            }
            (None, [_, _, _, ..]) => {
                bail!("only two models can be compared; pass --evaluate at most twice")
            }
            (None, []) if !args.audit.is_empty() => {
                from_schema::audit(&args.audit, args.member.as_deref(), &args.settings)?
            }
            (None, []) => match &args.predict {
                Some(job) => draft_scoring(client, job, args, tell).await?,
                None if !args.forest.payments.is_empty() => {
                    args.forest.training(&args.settings, tell)?
                }
                None => {
                    let (files, holder) = (&args.vertical, args.label_holder.as_ref());
                    vertical::training(files, holder, args.lone_scores, &args.settings, tell)?
                }
            },
        },
    };
    if args.file.is_none() && draft.vertical.is_some() {
        draft.vertical_edition = Some(GROWING_BATCHES_EDITION);
    }
    if let Some(choice) = args.alert_at.filter(|_| args.evaluate.is_empty()) {
        set_threshold(&mut draft, choice)?;
    }
    args.keys.apply(&mut draft);
    let earlier = earlier.as_deref();
    if args.file.is_none() && args.predict.is_none() {
        args.settings.set_privacy(&mut draft, earlier, args.month.window.unwrap_or(1))?;
    }
    args.settings.training.set_keys(&mut draft)?;
    let job = foresee(client, &draft).await?;
    let has_default_limit = args.train.is_some() && args.settings.training.max_rows.is_none();
    if has_default_limit && job.workload().has_boosted_trees() {
        from_schema::note_row_limit(job.workload().max_table_rows(), job.max_parties(), tell);
    }
    post(client, &draft, job, earlier, args.file.is_some(), tell).await
}

/// Returns the job that scores rows with the model of the finished job `id`.
async fn draft_scoring(
    client: &Service,
    id: &str,
    args: &CreateArgs,
    tell: &mut RemarkSink<'_>,
) -> anyhow::Result<JobSpec> {
    let status = one_job(client.json::<Vec<JobStatus>>("/v1/jobs").await?, id)?;
    match &status.outcome {
        Some(JobOutcome::Done) => {}
        Some(outcome) => bail!("job {id} {}; train again", outcome_text(outcome)),
        None => bail!("job {id} has not finished; wait for it with `quorate job watch {id}`"),
    }
    let package: JobPackage = client.packed(&format!("/v1/jobs/{}/package", status.job)).await?;
    let before = &package.manifest;
    match &before.workload {
        Workload::Payments(spec) => args.forest.scoring(before, spec, &args.settings),
        _ if args.forest.key_holder.is_some() => {
            bail!("job {id} has no payments; remove --key-holder")
        }
        Workload::Vertical(spec) => vertical::scoring(before, spec, &args.settings, tell),
        _ => bail!("job {id} is not vertical, so `quorate predict` scores rows with its model"),
    }
}

/// Returns the job that the aggregator will make of a spec.
async fn foresee(client: &Service, spec: &JobSpec) -> anyhow::Result<Job> {
    let authorities = match spec.has_trees() {
        true => client.json::<AggregatorInfo>("/v1/aggregator").await?.authorities.len(),
        false => 1,
    };
    Ok(spec.clone().resolve(authorities)?)
}

/// Creates a job, prints its id, and returns it.
pub(crate) async fn submit(client: &Service, json: bool, spec: &JobSpec) -> anyhow::Result<Hex32> {
    let job = foresee(client, spec).await?;
    let created = post(client, spec, job, None, false, &mut print_remark).await?;
    announce(client, json, &created).await?;
    Ok(created.job)
}

/// Checks the `job` that a `spec` will become, and posts the spec. The training goes on from an `earlier` model, if there is
/// one. With `limits_labels`, the label noise of a vertical job must fit the default budget.
async fn post(
    client: &Service,
    spec: &JobSpec,
    job: Job,
    earlier: Option<&ModelFile>,
    limits_labels: bool,
    tell: &mut RemarkSink<'_>,
) -> anyhow::Result<JobCreated> {
    // Before the schema leaves this machine.
    job.check_values()?;
    warn_of_merged_levels(job.workload()).into_iter().for_each(&mut *tell);
    preflight(client, job, limits_labels, tell).await?;
    let path = earlier.map_or_else(
        || "/v1/jobs".to_owned(),
        |model| format!("/v1/jobs?earlier_job={}&earlier_model={}", model.job, model.hash()),
    );
    Ok(client.post(&path, serde_json::to_vec(spec)?).await?)
}

/// Prints the id of a new job, and what it waits for.
async fn announce(client: &Service, json: bool, created: &JobCreated) -> anyhow::Result<()> {
    if json {
        say!("{}", serde_json::to_string(created)?);
    } else {
        say!("{}", created.job);
    }
    follow(client, created.job).await;
    Ok(())
}

/// Warns of what the authorities will not go along with.
///
/// # Errors
/// When the budget of the job's data has no room for a single round.
async fn preflight(
    client: &Service,
    job: Job,
    limits_labels: bool,
    tell: &mut RemarkSink<'_>,
) -> anyhow::Result<()> {
    let sent = now_ms();
    // Whatever fails here, the creation itself says better.
    let Ok(info) = client.json::<AggregatorInfo>("/v1/aggregator").await else {
        return Ok(());
    };
    let ahead_ms = info.now_ms.map_or(0, |theirs| ahead(theirs, sent, now_ms()));
    let key = |listed: &ListedAuthority| AuthorityKey {
        name: listed.name.clone(),
        epoch: listed.epoch,
        verify: listed.verify.into(),
        exchange: listed.exchange.into(),
    };
    let keys = info.authorities.iter().map(key).collect();
    let Ok(manifest) = job.into_manifest(info.tenant, info.verify.into(), keys, [0; 16]) else {
        return Ok(());
    };
    let warnings = [manifest.warn_of_unproved_bound(), manifest.warn_of_undeclared_scaling()];
    for warning in warnings.into_iter().flatten() {
        tell(Remark::warning(warning));
    }
    describe_protection(&manifest).into_iter().map(Remark::note).for_each(&mut *tell);
    asked::foretell(client, &manifest).await;
    let looks = info.authorities.iter().map(|listed| async {
        let check = check_authority(listed, &manifest, ahead_ms, limits_labels);
        match tokio::time::timeout(AUTHORITY_PATIENCE, check).await {
            Ok(Ok(found)) => found,
            Ok(Err(error)) => {
                tracing::debug!(authority = %listed.name, %error, "cannot check the authority");
                Found::default()
            }
            Err(_) => Found::default(),
        }
    });
    let found = join_all(looks).await;
    for warning in found.iter().flat_map(|found| &found.warnings) {
        tell(Remark::warning(warning));
    }
    match found.into_iter().find_map(|found| found.hopeless) {
        Some(why) => bail!(why),
        None => Ok(()),
    }
}

/// Says what a job reveals, and what it asks of each owner.
fn describe_protection(job: &Manifest) -> Vec<String> {
    let mut notes = vec![format!("protection: {}", job.describe_protection())];
    let consents = job
        .list_protections()
        .into_iter()
        .filter(|own| !matches!(own, Protection::Private | Protection::Vectors));
    let flags = Vec::from_iter(consents.map(Protection::flag));
    if !flags.is_empty() {
        let flags = flags.join(" ");
        notes.push(format!("each owner must consent, with `quorate party approve` or `quorate party decide {flags}`"));
    }
    let is_charged = job.protection() != Protection::Vectors
        && (job.charge(0).is_some() || label_charge(job).is_some());
    let epsilon = job.epsilon().filter(|_| is_charged).map_or(0.0, |(epsilon, _)| epsilon);
    if epsilon > DEFAULT_EPSILON * (1.0 + 1e-6) {
        notes.push(format!(
            "the job exceeds a default budget of {DEFAULT_EPSILON}, so each owner needs `quorate party decide --private` with more"
        ));
    } else if epsilon > 0.99 * DEFAULT_EPSILON {
        notes.push(
            "the job spends a whole default budget. A further job on the same store needs `quorate party decide` with \
             --date or a larger --private"
                .to_owned(),
        );
    }
    notes
}

/// What an authority showed about a job to come.
#[derive(Debug, Default)]
struct Found {
    warnings: Vec<String>,
    /// Why no round can be opened.
    hopeless: Option<String>,
}

async fn check_authority(
    listed: &ListedAuthority,
    manifest: &Manifest,
    aggregator_ahead_ms: i64,
    limits_labels: bool,
) -> anyhow::Result<Found> {
    let (client, name) = (service(&listed.url)?, &listed.name);
    let sent = now_ms();
    let info: AuthorityInfo = client.json("/v1/authority").await?;
    let received = now_ms();
    let mut found = Found::default();
    if (info.verify, info.exchange) != (listed.verify, listed.exchange) {
        found.warnings.push(format!(
            "the keys of {} differ from those that the aggregator expects for authority {name}. If the authority was recovered \
             or its keys were rotated, the aggregator adopts them within a minute. Otherwise join {name} with a new invitation",
            listed.url
        ));
        return Ok(found);
    }
    if let Some(theirs) = info.now_ms {
        found.warnings.extend(skew(
            name.as_str(),
            ahead(theirs, sent, received),
            aggregator_ahead_ms,
        ));
    }
    if let Some(Charge { mut noise, .. }) = label_charge(manifest).filter(|_| limits_labels) {
        noise.epsilon = BudgetLimit::SetByOwner.encode();
        let budget = budget::read_account(&client, manifest, &noise).await?;
        found.hopeless = (budget.rounds_left() == 0).then(|| {
            format!(
                "at authority {name} the budget {} (epsilon {}) has no room for this job's label noise; nothing was created. \
                 Lower the job's epsilon, or ask the authority's operator to raise --max-epsilon",
                noise.data_set, budget.epsilon
            )
        });
    }
    if let Some(noise) = manifest.privacy.noise() {
        let budget = budget::read_account(&client, manifest, noise).await?;
        let (rounds, left) = (manifest.workload.charges(), budget.rounds_left());
        found.hopeless = (left < u64::from(rounds)).then(|| {
            format!(
                "at authority {name} the budget of data set {} (epsilon {}) has room for {left} of this job's {rounds} rounds; \
                 nothing was created. Lower the job's epsilon, or ask the authority's operator to raise --max-epsilon",
                noise.data_set, budget.epsilon
            )
        });
    }
    Ok(found)
}

/// How far a clock is ahead of ours, if it was read between `sent` and `received`.
fn ahead(theirs: u64, sent: u64, received: u64) -> i64 {
    let signed = |ms: u64| i64::try_from(ms).unwrap_or(i64::MAX);
    let (theirs, sent, received) = (signed(theirs), signed(sent), signed(received));
    theirs.saturating_sub(theirs.clamp(sent, received.max(sent)))
}

/// A warning, if the clocks of an authority and of the aggregator are far apart.
fn skew(authority: &str, authority_ms: i64, aggregator_ms: i64) -> Option<String> {
    let apart = authority_ms.saturating_sub(aggregator_ms);
    let way = if apart > 0 { "ahead of" } else { "behind" };
    (apart.unsigned_abs() > MAX_SKEW_MS).then(|| {
        format!(
            "the clock of authority {authority} is {} s {way} the aggregator's, so it will reject rounds as \
             too old or too new; correct both clocks",
            apart.unsigned_abs() / 1000
        )
    })
}

/// Says what a new job waits for, if the authorities do not approve it at once.
async fn follow(client: &Service, job: Hex32) {
    let path = format!("/v1/jobs/{job}");
    let approved = async {
        loop {
            match client.json::<JobStatus>(&path).await {
                Ok(status) if status.registers() => tokio::time::sleep(LOOK_EVERY).await,
                other => return other.ok(),
            }
        }
    };
    let status = match tokio::time::timeout(AUTHORITY_PATIENCE, approved).await {
        Ok(status) => status,
        Err(_) => client.json(&path).await.ok(),
    };
    let Some(status) = status else { return };
    if let Some(outcome @ JobOutcome::Failed { .. }) = &status.outcome {
        warning!("the job {}", outcome_text(outcome));
    } else if let Some(why) = status.waits_for().filter(|_| status.registers()) {
        eprintln!("{why}; `quorate job watch {job}` follows the job");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_is_compared_with_the_aggregators() {
        assert_eq!(ahead(1_500, 1_000, 2_000), 0);
        assert_eq!((ahead(5_000, 1_000, 2_000), ahead(400, 1_000, 2_000)), (3_000, -600));
        assert_eq!(ahead(u64::MAX, 1_000, 900), i64::MAX - 1_000);
        // Both are off this machine's clock, and agree.
        assert_eq!(skew("a", 3_600_000, 3_590_000), None);
        assert!(skew("a", 95_000, 0).unwrap().contains("95 s ahead of"));
        assert!(skew("a", 0, 95_000).unwrap().contains("95 s behind"));
    }
}
