//! `quorate party`: one party on one CSV file, and what was spent of its privacy budget.

mod adapted;
mod agree;
mod auto_join;
pub(super) mod budget;
pub(super) mod consent;
mod copies;
mod decide;
mod described;
mod exposed;
mod health;
pub(super) mod lines;
mod members;
pub(super) mod month;
mod month_folder;
mod progress;
mod rows;
mod screen;
mod throttle;
mod trees;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, anyhow, bail};
use clap::{Args, Subcommand};
use quorate_client::api::{Hex32, JobOutcome};
use quorate_client::internal::{
    Decision, ForestEnd, JobEnd, JobInput, LinearEnd, OwnerRules, PartySettings, PaymentScore,
    Remark, RemarkKind, RowBlocks, SavedModel, TableFault, TableFinding, WorseModel,
    find_export_faults, find_table_fault, read_table, run_to_end, save_model, write_beside,
};
use quorate_client::learn::boost::OwnCovers;
use quorate_client::party::{
    DataSource, Finished, Mean, NetworkFinished, Party, PartyConfig, PartyData, PartyError,
    PartyEvent, PaymentsPart,
};
use quorate_client::ports::compute;
use quorate_client::result_file::{replace_file, write_result};
use quorate_client::schema_file::SchemaDocument;
use quorate_client::table::args::TableArgs;
use quorate_client::table::{TableOrigin, spreadsheet_text, to_numpy};
use quorate_protocols::job::Outcome;
use quorate_protocols::rejection::Code;
use quorate_protocols::text::quote;
use quorate_protocols::wire::Name;
use quorate_runtime::store::StoreOptions;
use quorate_service::commands::messages::{MessageLevel, is_json, tell, tell_parent};
use quorate_service::commands::operator_args::{AGGREGATOR, Operator};
use quorate_service::commands::process::NeedsReview;
use quorate_service::commands::serve::parse_name;
use quorate_service::commands::store_args::StoreArgs;
use quorate_service::http::observe::end_logs;
use quorate_service::http::serve::signals;
use quorate_service::{say, warning};
use serde_json::{Value, json};

use self::consent::UnderWay;
use super::ExitStatus;
use super::card::describe_trust;
use super::job::vertical::NEEDS_CONSENT;
use super::output_file::OutputArg as _;
use crate::export_faults::{find_empty_columns, require_review};
use crate::job_ids::{beginning_of_id, one_job, short};

/// What to do with a table that repeats the rows of another data set.
const OLD_ROWS_REMEDY: &str = "Otherwise, export only the new rows. A trailing window needs a data set such as \
    2026-06, and a column of dates or files that are named by month";

/// Arguments of `quorate party`.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub(super) struct PartyArgs {
    #[command(subcommand)]
    action: Option<PartyAction>,
    #[command(flatten)]
    part: Option<Participation>,
    // Not within the part, of which clap could then not tell whether it is there.
    #[command(flatten)]
    table: TableArgs,
    #[command(flatten)]
    store_args: StoreArgs,
    #[command(flatten)]
    allowed: consent::Allowed,
    /// Settings file in TOML, whose keys are the names of these flags. The command line and the
    /// environment take precedence. `quorate init party` prints a template.
    // Replaced by its content before this is read.
    #[arg(long, value_name = "FILE.toml")]
    config: Option<PathBuf>,
}

impl PartyArgs {
    fn into_participation(self) -> anyhow::Result<Participation> {
        let Self { part, table, store_args, allowed, .. } = self;
        let part = part.context("specify the party with --store and --data")?;
        Ok(Participation { table, store_args, allowed, ..part })
    }
}

#[derive(Debug, Subcommand)]
enum PartyAction {
    /// Change which jobs may read this party's rows, or print that policy.
    ///
    /// By default, a store allows private jobs up to a total epsilon of 4. The policy binds every later run, also from
    /// Python and Rust. --private or any consent replaces the list of consents, and other settings that you omit stay as
    /// they are. Stop the party first.
    Decide(decide::DecideArgs),
    /// Print what jobs have spent of this party's privacy budgets, or set a budget's limit.
    Budget(budget::BudgetArgs),
    /// Show what the jobs that wait for approval would reveal, and approve one.
    ///
    /// A job needs approval if the store's policy does not allow its protection, or if it is outside limits of --auto-join
    /// such as --allow-job.
    Approve(consent::ApproveArgs),
    /// Leave a job. The other parties do not learn the reason.
    Leave(consent::LeaveArgs),
    /// Consent to results that can reveal this party's own figures, so that the other parties can
    /// continue without it.
    ///
    /// If a party leaves, the others could subtract their next result from the previous one and
    /// learn its figures. The authorities release no such result until the party's owner consents.
    Agree(agree::AgreeArgs),
    /// List the table copies that earlier versions left in the store of a stopped party.
    ListCopies(copies::ListCopiesArgs),
    /// Erase the table copies that earlier versions left in the store of a stopped party, and
    /// print a receipt.
    EraseCopies(copies::EraseCopiesArgs),
    /// Check a table for rows that may have been poisoned before this party received them, and
    /// repair it.
    CheckRows(rows::CheckArgs),
    /// List this party's training rows that a model gives away. The command sends nothing.
    ExposedRows(exposed::ExposedArgs),
    /// List the parties that an authority knows.
    List {
        #[command(flatten)]
        operator: Operator,
        /// Output as JSON.
        #[arg(long)]
        json: bool,
    },
    /// Remove a party, so that no further sum includes its contributions.
    ///
    /// It is enough to remove the party at one authority, because each must agree to every sum.
    Remove {
        /// Name of the party to remove.
        #[arg(value_parser = parse_name)]
        party: Name,
        #[command(flatten)]
        operator: Operator,
    },
}

/// The flags of a party that takes part in jobs.
#[derive(Debug, Args)]
struct Participation {
    /// Name of the party. The default is the name in its invitations.
    #[arg(long)]
    name: Option<String>,
    /// Tenant that the party expects. The default is the aggregator's tenant.
    #[arg(long)]
    tenant: Option<String>,
    /// Address of the aggregator. The default is the aggregator that the party has joined, then
    /// QUORATE_AGGREGATOR, then http://127.0.0.1:7100.
    // Not clap's own variable: its value would count as an argument beside a subcommand.
    #[arg(long, value_name = "URL")]
    aggregator: Option<String>,
    /// Address of an authority to enrol at. Give it 1 to 4 times. The default is the authorities
    /// that the party has joined. A job must use exactly these authorities.
    #[arg(long = "authority", value_name = "URL")]
    authorities: Vec<String>,
    /// Store folder, which holds the party's keys. It is created if it does not exist.
    #[arg(long, value_name = "DIR")]
    store: PathBuf,
    /// Data file in CSV, xlsx or Parquet format, a folder of parts, or - for standard input.
    /// Training needs a table with a header. Sums and averages need one row of numbers per round,
    /// and also accept NumPy files (.npy) and raw little-endian numbers (.f32, .f64, .i32, .i64). A
    /// payments job needs the network's payments or a bank's accounts.
    #[arg(long, value_name = "FILE")]
    data: PathBuf,
    /// Columns to use in a sum or average, in this order, named as in the header of the data. Line r goes into round r.
    /// A file with a header is read as vectors only with this flag.
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    columns: Vec<String>,
    #[arg(skip)]
    table: TableArgs,
    #[arg(skip)]
    store_args: StoreArgs,
    /// Schema file of this party. Its keys `rename`, `values` and `units` map the party's data to
    /// the job's columns. See `quorate schema`.
    #[arg(long, value_name = "FILE.toml")]
    schema: Option<PathBuf>,
    /// Maximum fraction of a column's values, from 0 to 1, that may be outside the job's range or
    /// categories. If a column exceeds it, the party contributes no rows, which the other parties
    /// cannot see, and exits with an error when the job is done. Without --seen-alone, the first
    /// exact sum on a data set decides for all later ones. In jobs with noise, it only warns you. A vertical
    /// party or a payment network fails before it joins, also for this share of unreadable rows.
    #[arg(long, value_name = "SHARE")]
    max_unusable_share: Option<f64>,
    /// Weight of each vector in an averaging job, in rows.
    #[arg(long, value_name = "ROWS", default_value_t = 1)]
    weight: u64,
    /// Id of the job to take part in, or the prefix that `quorate job list` shows.
    #[arg(
        long,
        required_unless_present_any = ["auto_join", "job_title"],
        conflicts_with = "auto_join",
        value_parser = beginning_of_id
    )]
    job: Option<String>,
    /// Title of the job to take part in, such as a month. The party takes the newest such job. If
    /// there is none, or that has failed or been cancelled, it waits for a new one.
    #[arg(long, value_name = "TITLE", conflicts_with_all = ["job", "auto_join"])]
    job_title: Option<String>,
    /// Automatic choice of the job: the oldest one that fits the data and can start or continue
    /// with this party. The party waits until such a job exists.
    #[arg(long)]
    auto_join: bool,
    /// Continuous operation: when a job ends, the party joins the next one, until you stop it.
    #[arg(long, requires = "auto_join")]
    keep_running: bool,
    /// Maximum number of concurrent jobs.
    #[arg(
        long,
        value_name = "N",
        default_value_t = 1,
        requires = "keep_running",
        value_parser = clap::value_parser!(u32).range(1..=64)
    )]
    jobs: u32,
    #[arg(skip)]
    allowed: consent::Allowed,
    /// Smallest `k_min` (minimum number of honest contributors to a sum) that the party accepts in
    /// a job.
    #[arg(long, default_value_t = 2)]
    min_k: u32,
    /// Smallest `colluders` (number of colluding parties that a job tolerates) that the party
    /// accepts in a job.
    #[arg(long, default_value_t = 0)]
    min_colluders: u32,
    /// Permission to contribute values that the party already contributed to another job. Anybody
    /// who sees two sums whose contributors differ only in this party can compute those values.
    /// This flag includes --seen-alone.
    #[arg(long)]
    allow_reuse: bool,
    /// Consent that others may learn this party's own figures, even single rows. They can if it is
    /// one of two contributors to an exact sum, the only new party, or the only party whose table
    /// changed, or if a job selects other rows than earlier jobs. A change that one result has
    /// shown counts in all later jobs. The others may also run later jobs without this party, until
    /// it takes part again without the flag.
    #[arg(long)]
    seen_alone: bool,
    /// Cosignatures on the services' logs. With `required`, the party leaves a job unless a quorum
    /// of the parties cosigns the history that it sees. With `optional`, it only warns about
    /// missing proofs.
    #[arg(long, value_name = "MODE", default_value = "optional", value_parser = ["optional", "required"])]
    cosigned: String,
    /// Dry run: the party reads the data as the job would and reports what does not fit, but does
    /// not take part. With --job-title, it fails if the rows are those of another data set, and
    /// exits with status 3 if a column is mostly unusable or leaves no row that counts, or if, by
    /// --schema, rows repeat, the newest labels seem late, or a column is empty before the first
    /// --model.
    #[arg(long, requires = "job")]
    check: bool,
    #[arg(skip)]
    decision: Option<Decision>,
    /// Maximum number of payments that a model trained with this bank may score in its whole life.
    /// The default is 1048576.
    #[arg(long, value_name = "N")]
    max_queries: Option<u64>,
    /// Name of the data set that the rows belong to, such as the month 2026-06. The differencing
    /// guard compares only tables of one data set. Jobs over vectors or payments pay from its budget.
    #[arg(long, value_name = "NAME")]
    data_set: Option<String>,
    /// Seed for the noise, so that another process can reproduce the sums. INSECURE: anybody who
    /// knows the seed can remove this party's noise. For demonstrations only.
    #[arg(long, value_name = "HEX")]
    insecure_noise_seed: Option<Hex32>,
    /// Output file for the values that reproduce a vertical or payments job in plaintext. INSECURE:
    /// anybody who has the file can remove the label noise, or link random ids to payments. For
    /// demonstrations only.
    #[arg(long, value_name = "FILE.json", output_file())]
    insecure_replay: Option<PathBuf>,
    /// Maximum time to retry an unreachable service, in seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 600)]
    retry_timeout: u64,
    /// Port on 127.0.0.1 for /healthz, /readyz and /metrics.
    #[arg(long, value_name = "PORT")]
    health_port: Option<u16>,
    /// Output file for scores. The label holder of a vertical job writes the scores of its
    /// unlabelled rows. The network of a payments job writes `alert` (with --exact `score`) and `alone`, or a reason,
    /// for each payment that does not train.
    #[arg(long, value_name = "FILE.csv", output_file())]
    scores: Option<PathBuf>,
    /// Output file for the Shapley values of the unlabelled rows, in a vertical job of boosted
    /// trees. Each party gets those of its own columns.
    #[arg(long, value_name = "FILE.csv", output_file())]
    reasons: Option<PathBuf>,
    /// Output file for the model, written when the job ends, for `quorate predict` and `quorate
    /// card`. A new model replaces it, unless it is unfinished or clearly worse on your rows. Such
    /// models, and other results such as evaluations, go to a separate file in the same folder.
    /// With trees for two classes, FILE.adapted.json gets this party's adapted model, which is not for sharing,
    /// except with --keep-running.
    /// With sealed trees, FILE.covers.json gets the counts of this party's rows, for reasons. A
    /// vertical job writes only this party's weights or trees, which cannot score rows. In a
    /// payments job, only the network gets a model. An
    /// averaging job writes the last mean, in NumPy format if the name ends with .npy.
    #[arg(long, value_name = "FILE.json|FILE.npy", output_file())]
    model: Option<PathBuf>,
    /// Omission of the adapted model, for `quorate train`.
    #[arg(long, hide = true)]
    joint_only: bool,
    /// Maximum number of payments that the network of a payments job scores. The default is all.
    #[arg(long, value_name = "N")]
    score_rows: Option<usize>,
    /// Progress as one JSON object per line.
    #[arg(long)]
    json: bool,
}

impl Participation {
    /// Returns the owner's rules. The schema file is read anew.
    fn rules(&self) -> anyhow::Result<OwnerRules> {
        let mut rules = OwnerRules::default();
        rules.minima.k_min = self.min_k;
        rules.minima.colluders = self.min_colluders;
        rules.data_set = self.data_set.as_deref().map(Name::new).transpose()?;
        rules.allow_reuse = self.allow_reuse;
        rules.seen_alone = self.seen_alone;
        rules.max_queries = self.max_queries;
        rules.require_cosigned = self.cosigned == "required";
        // Others decide which job has a title, and can search for one with a given prefix.
        rules.auto_join = self.job.as_deref().is_none_or(|job| job.parse::<Hex32>().is_err());
        rules.schema = self.schema.as_deref().map(SchemaDocument::read).transpose()?.map(Arc::new);
        Ok(rules.under(self.decision.clone())?)
    }

    /// Returns when the model's file was last written.
    fn find_model_time(&self) -> Option<SystemTime> {
        self.model.as_ref()?.metadata().ok()?.modified().ok()
    }

    /// The party's file, and how it is to be read.
    fn source(&self) -> anyhow::Result<DataSource> {
        let document = self.rules()?.own_schema().cloned().unwrap_or_default();
        let options = document.declare_formats(self.table.options());
        let mut source = DataSource::from(TableOrigin::File(self.data.clone()));
        (source.options, source.own, source.weight) = (options, document.file.own(), self.weight);
        source.options.vector.clone_from(&self.columns);
        source.most_lost = self.max_unusable_share.unwrap_or(source.most_lost);
        source.score = self.score_rows.unwrap_or(source.score);
        Ok(source)
    }

    /// As [`Self::source`], with the customers by which the party's own comparisons split the rows.
    fn own_source(&self) -> anyhow::Result<DataSource> {
        let mut source = self.source()?;
        if let Some(document) = self.rules()?.own_schema() {
            source.options = document.declare_columns(source.options);
        }
        Ok(source)
    }

    /// Returns why the party joins no job with its table.
    async fn find_table_fault(&self) -> anyhow::Result<Option<TableFault>> {
        Ok(find_table_fault(self.source()?, &self.rules()?).await?)
    }

    /// Returns the faults of the table for --job-title. The job reports a table that cannot be
    /// read.
    async fn find_export_faults(&self) -> anyhow::Result<Vec<String>> {
        let document = self.rules()?.own_schema().filter(|_| self.job_title.is_some()).cloned();
        let Some(document) = document else { return Ok(Vec::new()) };
        let source = self.source()?;
        // A model shows whether a column was always empty.
        let has_model = self.model.as_ref().is_some_and(|file| file.exists());
        let find = move || {
            let (schema, _) = document.file.to_schema().ok()?;
            let table = read_table(&source, schema.column_names().map(String::as_str)).ok()?;
            let empty = if has_model { Vec::new() } else { find_empty_columns(&table, &schema) };
            Some(
                [find_export_faults(&table, &schema), document.doubt_signs(&table), empty].concat(),
            )
        };
        Ok(compute(find).await?.unwrap_or_default())
    }
}

/// Takes part in one job until it ends, or prints the budget. A party stops cleanly on SIGTERM and
/// SIGINT, to be started again.
///
/// # Errors
/// What kept the party from finishing.
pub(super) async fn run(mut args: PartyArgs) -> anyhow::Result<()> {
    match args.action.take() {
        Some(PartyAction::Decide(args)) => return decide::run(args).await,
        Some(PartyAction::Budget(args)) => return budget::run(args).await,
        Some(PartyAction::Approve(args)) => return consent::approve(&args),
        Some(PartyAction::Leave(args)) => return consent::leave(&args),
        Some(PartyAction::Agree(args)) => return agree::run(&args).await,
        Some(PartyAction::ListCopies(args)) => return copies::list(args).await,
        Some(PartyAction::EraseCopies(args)) => return copies::erase(args).await,
        Some(PartyAction::CheckRows(args)) => return rows::run(&args),
        Some(PartyAction::ExposedRows(args)) => return exposed::run(&args),
        Some(PartyAction::List { operator, json }) => return members::list(&operator, json).await,
        Some(PartyAction::Remove { party, operator }) => {
            return members::remove(&operator, &party).await;
        }
        None => {}
    }
    let part = args.into_participation()?;
    let is_service = part.keep_running;
    let (status, error) = tokio::select! {
        done = take_part(part) => match done {
            Err(error) if needs_review(&error) => (NeedsReview::STATUS.into(), Some(error.to_string())),
            done => return done,
        },
        // Training may hold a thread for long; what counts is stored already, or told again by the
        // aggregator.
        () = signals()? => match is_service {
            true => (ExitStatus::Success as i32, None),
            false => (ExitStatus::Failure as i32, Some(lines::describe_stop())),
        },
    };
    end_logs();
    if let Some(error) = error {
        tell(MessageLevel::Error, error);
    }
    std::process::exit(status)
}

fn needs_review(error: &anyhow::Error) -> bool {
    error.is::<WorseModel>() || matches!(error.downcast_ref(), Some(PartyError::RevealingScores(_)))
}

/// Takes part, and then adapts a new joint model.
///
/// # Security
/// The time of the last step depends on the rows, and a clearly worse model gets none. So it begins only when
/// all connections are closed.
async fn take_part(mut args: Participation) -> anyhow::Result<()> {
    let time_before = args.find_model_time();
    let name = connect_and_work(&mut args).await?;
    let is_new = args.find_model_time() != time_before;
    if let Some(file) = args.model.as_ref().filter(|_| is_new && !args.joint_only) {
        adapted::write_beside(name.as_str(), file, &args).await;
    }
    Ok(())
}

/// Returns the party's name, once its work is done and it has no connection left.
async fn connect_and_work(args: &mut Participation) -> anyhow::Result<Name> {
    if args.data.as_os_str() != "-" && !args.data.is_file() && !args.data.is_dir() {
        bail!("there is no file {}", args.data.display());
    }
    for file in
        [&args.model, &args.scores, &args.reasons, &args.insecure_replay].into_iter().flatten()
    {
        // Found out now, not after the training.
        let folder = file.parent().filter(|folder| !folder.as_os_str().is_empty());
        if let Some(folder) = folder.filter(|folder| !folder.is_dir()) {
            bail!(
                "the folder {} does not exist, so {} cannot be written",
                folder.display(),
                file.display()
            );
        }
    }
    args.decision = Decision::peek(&args.store).await?;
    // Before the first request, so that nobody sees how long the table takes to read.
    let fault = if args.keep_running { None } else { args.find_table_fault().await? };
    let is_final = |fault: &&TableFault| args.auto_join || args.check && fault.binds_every_job();
    if let Some(fault) = fault.as_ref().filter(is_final) {
        bail!("{}", fault.text);
    }
    let faults = if args.check { args.find_export_faults().await? } else { Vec::new() };
    faults.iter().for_each(|fault| warning!("{fault}"));
    let party = connect(args).await?;
    do_jobs(&party, args, fault, faults).await?;
    Ok(party.name().clone())
}

/// `fault` keeps the table from every job, and `faults` fail a dry run.
async fn do_jobs(
    party: &Party,
    args: &Participation,
    fault: Option<TableFault>,
    faults: Vec<String>,
) -> anyhow::Result<()> {
    let job = match (&args.job, &args.job_title) {
        (Some(text), _) => match text.parse() {
            Ok(job) => job,
            Err(_) => one_job(party.jobs().await?, text)?.job,
        },
        (None, Some(title)) => auto_join::wait_for_title(party, title).await?,
        (None, None) => return auto_join::run(party, args).await,
    };
    let fault = match fault {
        Some(fault) => (fault.binds_every_job()
            || party.workload(job.into()).await?.schema().is_some())
        .then_some(fault),
        None => None,
    };
    if args.check {
        if let Some(fault) = fault {
            bail!(fault.text);
        }
        let findings = check(party, job, args).await?;
        // With --job, released versions only warn.
        return if args.job_title.is_some() { judge_findings(findings, faults) } else { Ok(()) };
    }
    consent::takes_one(&args.store, job)?;
    if let Some(fault) = fault {
        party.decline(job).await;
        bail!(fault.text);
    }
    let data = match party.bring_input(job.into(), args.source()?).await {
        Ok(data) => data,
        Err(error) => {
            return Err(explain_late(consent::ask_owner(party, &args.store, error).await, job));
        }
    };
    match work(party, job, data, args).await.map_err(|error| explain_late(error, job))? {
        JobOutcome::Done => Ok(()),
        outcome => Err(PartyError::Ended(outcome).into()),
    }
}

/// Opens the party's store, meets the services, and applies the owner's rules.
async fn connect(args: &Participation) -> anyhow::Result<Party> {
    let how = args.store_args.options()?;
    let place = ServiceFlags {
        name: args.name.as_deref(),
        aggregator: args.aggregator.clone(),
        authorities: &args.authorities,
        store: &args.store,
    };
    let config = services(place, &how).await?;
    if let Some(port) = args.health_port {
        health::serve(port).await?;
    }
    let print = if args.json { lines::print_json } else { lines::print_line };
    let has_health = args.health_port.is_some();
    let mut config = config.on_event(move |event| {
        if has_health {
            health::record(event);
        }
        lines::record_wait(event);
        print(event);
    });
    config.tenant = args.tenant.as_deref().map(Name::new).transpose()?;
    config.noise_seed = args.insecure_noise_seed.map(|seed| seed.0);
    config.replayable = args.insecure_replay.is_some();
    config.patience = Duration::from_secs(args.retry_timeout);
    // `quorate train` groups the warnings of its parties by their kinds.
    let remarks = is_json().then_some::<fn(&Remark)>(tell_parent);
    let settings = PartySettings { services: config, store: how, rules: args.rules()?, remarks };
    settings.connect().await.context("cannot connect")
}

/// Shows what of the party's data does not fit a job. The other parties do not notice.
async fn check(
    party: &Party,
    job: Hex32,
    args: &Participation,
) -> anyhow::Result<Vec<TableFinding>> {
    let manifest = party.manifest(job.into()).await?;
    eprintln!("protection: {}", manifest.describe_protection());
    consent::require_admission(party, &args.store, &manifest).await?;
    party.warn_of_leaks(&manifest);
    if manifest.is_sealed() {
        let authorities = manifest.authorities.iter().map(|key| &key.name);
        eprintln!(
            "note: the job opens {}. {}",
            manifest.workload.tells(),
            describe_trust(&manifest.workload, authorities)
        );
    }
    if quorate_protocols::fedv::spec(&manifest).is_ok_and(|spec| spec.holder != *party.name()) {
        eprintln!("note: {NEEDS_CONSENT}");
    }
    let (_, findings) = party.inspect_table(&manifest, args.source()?).await?;
    findings.iter().for_each(|finding| party.report(&finding.to_event()));
    if findings.is_empty() {
        say!("the data fit the job {}", quote(&manifest.title));
    } else {
        say!(
            "your columns fit the job {}, but the job may still fail; read the warnings above",
            quote(&manifest.title)
        );
    }
    Ok(findings)
}

/// Turns the `findings` of a dry run and the `faults` of its table into an exit status.
fn judge_findings(findings: Vec<TableFinding>, mut faults: Vec<String>) -> anyhow::Result<()> {
    for finding in findings {
        let TableFinding::Remark(remark) = finding else { continue };
        reject_old_rows(&remark)?;
        if remark.kind == RemarkKind::ValuesLost {
            faults.push(remark.text);
        }
    }
    require_review(&faults)
}

fn reject_old_rows(remark: &Remark) -> anyhow::Result<()> {
    match remark.kind {
        RemarkKind::RowsAlreadySupplied => bail!("{}. {OLD_ROWS_REMEDY}", remark.text),
        _ => Ok(()),
    }
}

/// Explains a job that was done before this party came.
fn explain_late(error: anyhow::Error, job: Hex32) -> anyhow::Error {
    match error.downcast_ref() {
        Some(PartyError::Ended(JobOutcome::Done)) => anyhow!(
            "the job is done without this party, which came too late and gets no model. Keep your model until the next job, or ask \
             the job's creator for the file from `quorate job result {} --out FILE.json`",
            short(&job)
        ),
        _ => error,
    }
}

/// Takes part in a job until it ends or the owner leaves it.
async fn work(
    party: &Party,
    job: Hex32,
    data: JobInput,
    args: &Participation,
) -> anyhow::Result<JobOutcome> {
    let under_way = UnderWay::new(&args.store, job)?;
    tokio::select! {
        done = until_end(party, job, data, args) => done,
        () = under_way.left() => {
            party.leave(job.into(), Code::PartyLeft).await?;
            bail!("the party left the job, as requested")
        }
    }
}

/// Takes part in a job until it ends, and writes down what it left.
async fn until_end(
    party: &Party,
    job: Hex32,
    data: JobInput,
    args: &Participation,
) -> anyhow::Result<JobOutcome> {
    if let (JobInput::Data(PartyData::Payments(part)), Some(_)) = (&data, &args.model) {
        let why = match part {
            PaymentsPart::Bank(_) => "only the network gets a model",
            PaymentsPart::Network(_) => {
                "only a job from `quorate job create --payments` keeps its model"
            }
        };
        tell(MessageLevel::Warning, format_args!("--model has no effect, because {why}"));
    }
    let end = run_to_end(party, job, data).await?;
    let outcome = end.outcome().into();
    let time_before = args.find_model_time();
    match end {
        JobEnd::Rounds { finished, rows, uncounted } => {
            // A job that ended before its first sum has no model.
            let written = match args.model.as_ref().filter(|_| finished.rounds > 0) {
                Some(file) => {
                    write_model(party, job, &finished, rows.as_deref(), file, args.own_source()?)
                        .await
                }
                None => Ok(()),
            };
            // The others saw a party like all others. Its owner's scripts must not.
            uncounted.map_or(written, |error| Err(error.into()))?;
        }
        JobEnd::Payments(finished, ids) => {
            if let Some(network) = &finished.network {
                if let Some(file) = &args.scores {
                    write(file, &payment_scores(network, &ids)?)?;
                }
                if let (Some(file), Some(replay)) = (&args.insecure_replay, &network.replay) {
                    write(file, &serde_json::to_string(replay)?)?;
                }
                erase_rows(party, job, &finished.outcome, !network.scores.is_empty(), args).await?;
            }
        }
        JobEnd::Forest(ForestEnd { outcome, model, lines, answer, .. }) => {
            if let Some(file) = &args.scores {
                write(file, PaymentScore::to_csv(&lines, answer.name_column())?)?;
            }
            if let Some((file, model)) = args.model.as_ref().zip(model) {
                keep_result(party, job, &outcome, file, model.to_json().to_string().as_bytes())?;
            }
            let has_scores = lines.iter().any(|line| line.answer().is_some());
            erase_rows(party, job, &outcome, has_scores, args).await?;
            let only_scores = party.workload(job.into()).await?.max_rows() == 0;
            if only_scores && !has_scores && outcome == Outcome::Done {
                bail!("the job is done, but no payment has a score; read the warning above");
            }
        }
        JobEnd::Trees(finished, spec, table) => {
            trees::write_results(party, job, &finished, (&spec, &table), args).await?;
        }
        JobEnd::Linear(LinearEnd { finished, document, scores }, spec, table) => {
            if let Some(file) = args.scores.as_ref().filter(|_| finished.outcome == Outcome::Done) {
                write(file, trees::to_linear_csv((&spec, &table), &scores)?)?;
            }
            if let Some(file) = &args.model {
                keep_result(party, job, &finished.outcome, file, document.as_bytes())?;
            }
            if let (Some(file), Some(replay)) = (&args.insecure_replay, &finished.replay) {
                write(file, &serde_json::to_string(replay)?)?;
            }
            erase_rows(party, job, &finished.outcome, !scores.joint.is_empty(), args).await?;
        }
    }
    // Otherwise the file has kept its model, and the last line has said so.
    let is_new = args.find_model_time() != time_before;
    if let Some(file) = args.model.as_ref().filter(|_| !args.json && is_new) {
        lines::print_text(&format!("the model is in {}", file.display()));
        if args.keep_running {
            adapted::advise(file);
        }
    }
    Ok(outcome)
}

/// Erases the rows of a vertical or payments job whose files are written, unless that would lose
/// its scores.
async fn erase_rows(
    party: &Party,
    job: Hex32,
    outcome: &Outcome,
    has_scores: bool,
    args: &Participation,
) -> anyhow::Result<()> {
    if has_scores && args.scores.is_none() && *outcome == Outcome::Done {
        let detail = format!("the store keeps the scores until you run --job {job} with --scores");
        party.report(&PartyEvent::DataNote { detail });
        return Ok(());
    }
    Ok(party.erase_rows(job.into(), outcome).await?)
}

/// Where a party's services are, as far as flags say so.
struct ServiceFlags<'a> {
    name: Option<&'a str>,
    aggregator: Option<String>,
    authorities: &'a [String],
    store: &'a Path,
}

/// Who the party is and whom it deals with: as the arguments say, and else as it joined.
async fn services(place: ServiceFlags<'_>, how: &StoreOptions) -> anyhow::Result<PartyConfig> {
    let ServiceFlags { name, aggregator, authorities, store } = place;
    let set = std::env::var("QUORATE_AGGREGATOR").ok().filter(|url| !url.is_empty());
    let aggregator = aggregator.or(set);
    let known = name.filter(|_| !authorities.is_empty());
    let mut config = match (known, &aggregator) {
        (Some(name), Some(url)) => PartyConfig::new(name, url, store)?,
        _ => match (PartyConfig::joined(store, how).await, known) {
            (Ok(joined), _) => joined,
            (Err(_), Some(name)) => PartyConfig::new(name, AGGREGATOR, store)?,
            (Err(error), None) => return Err(error).context("without --name and --authority"),
        },
    };
    if let Some(name) = name {
        config.name = Name::new(name)?;
    }
    if let Some(aggregator) = aggregator {
        config.aggregator = aggregator;
    }
    if !authorities.is_empty() {
        config.authorities = authorities.to_vec();
    }
    Ok(config)
}

/// Writes down the model of a job of rounds, or its last mean. Sealed trees get the covers of
/// `rows` beside them.
async fn write_model(
    party: &Party,
    job: Hex32,
    finished: &Finished,
    rows: Option<&RowBlocks>,
    file: &Path,
    source: DataSource,
) -> anyhow::Result<()> {
    let manifest = party.manifest(job.into()).await?;
    if manifest.workload.has_reals() {
        if let Some((mean, values)) = party.mean(job.into()).await? {
            keep_result(party, job, &finished.outcome, file, &mean_file(file, &mean, &values))?;
        }
        return Ok(());
    }
    let model = party.model_document(job.into(), finished).await?;
    let content = Value::Object(model.document(None)?).to_string();
    let (place, worse) = if finished.outcome == Outcome::Done {
        let (path, new, name) = (file.to_owned(), model.file.clone(), party.name().clone());
        let save = move || save_model(&path, (&new, content.as_bytes()), (&source, name.as_str()));
        let SavedModel { place, worse, warning, .. } = compute(save).await??;
        if let Some(detail) = warning {
            party.report(&PartyEvent::DataNote { detail });
        }
        report_kept(party, file, &place);
        (place, worse)
    } else {
        (keep_result(party, job, &finished.outcome, file, content.as_bytes())?, None)
    };
    if let Some(rows) = rows
        && let Some(covers) = OwnCovers::count_blocks(&model, rows)?
        && let Err(error) = covers.write_beside(&place)
    {
        // The model scores without them, and its folder may accept no second file.
        let file = OwnCovers::locate(&place);
        let detail = format!(
            "cannot write {} ({error}), so reasons will weigh all leaves equally",
            file.display()
        );
        party.report(&PartyEvent::DataNote { detail });
    }
    worse.map_or(Ok(()), |worse| Err(worse.into()))
}

/// A mean as the file's name asks for it.
fn mean_file(file: &Path, mean: &Mean, values: &[f64]) -> Vec<u8> {
    if file.extension().is_some_and(|end| end.eq_ignore_ascii_case("npy")) {
        return to_numpy(values);
    }
    let Mean { round, members, rows } = mean;
    json!({ "round": round, "members": members, "rows": rows, "mean": values }).to_string().into()
}

/// Writes the result of a job, and returns where it is. An unfinished result replaces no file, and
/// only a model replaces a model.
fn keep_result(
    party: &Party,
    job: Hex32,
    outcome: &Outcome,
    file: &Path,
    content: &[u8],
) -> anyhow::Result<PathBuf> {
    let write = if *outcome == Outcome::Done { write_result } else { write_beside };
    let place =
        write(file, job, content).with_context(|| format!("cannot write {}", file.display()))?;
    report_kept(party, file, &place);
    Ok(place)
}

fn report_kept(party: &Party, file: &Path, place: &Path) {
    if place != file {
        let (model, result) = (file.display().to_string(), place.display().to_string());
        party.report(&PartyEvent::ModelKept { model, result });
    }
}

fn write(file: &Path, text: impl AsRef<[u8]>) -> anyhow::Result<()> {
    replace_file(file, text.as_ref()).with_context(|| format!("cannot write {}", file.display()))
}

/// The answers of payments as CSV: the row of the network's file, from 1, its alert or score, its id,
/// and the network's own score.
fn payment_scores(finished: &NetworkFinished, ids: &[String]) -> anyhow::Result<String> {
    let header = ["row", finished.answer.name_column(), "message_id", "alone"];
    let mut lines = CsvLines::new(header.into_iter())?;
    for ((row, answer), alone) in finished.scores.iter().zip(&finished.alone) {
        let id = ids.get(*row).cloned().unwrap_or_default();
        lines
            .add([(row + 1).to_string(), answer.to_string(), id, alone.to_string()].into_iter())?;
    }
    lines.text()
}

/// Lines of CSV in which texts stay texts.
struct CsvLines(csv::Writer<Vec<u8>>);

impl CsvLines {
    fn new<'a>(header: impl Iterator<Item = &'a str>) -> anyhow::Result<Self> {
        let mut lines = Self(csv::Writer::from_writer(Vec::new()));
        lines.add(header.map(str::to_owned))?;
        Ok(lines)
    }

    fn add(&mut self, cells: impl Iterator<Item = String>) -> anyhow::Result<()> {
        Ok(self.0.write_record(cells.map(|cell| spreadsheet_text(&cell).into_owned()))?)
    }

    fn text(self) -> anyhow::Result<String> {
        Ok(String::from_utf8(self.0.into_inner()?)?)
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Debug, Parser)]
    struct PartyCommandLine {
        #[command(flatten)]
        args: PartyArgs,
    }

    #[test]
    fn the_kind_of_a_remark_decides_the_status_of_a_check() {
        let needs_review = |kind| {
            let finding = TableFinding::Remark(Remark::of_column(kind, "age", "any words"));
            judge_findings(vec![finding], Vec::new()).map_err(|error| error.is::<NeedsReview>())
        };
        assert_eq!(needs_review(RemarkKind::ValuesLost), Err(true));
        assert_eq!(needs_review(RemarkKind::RowsAlreadySupplied), Err(false));
        assert_eq!(needs_review(RemarkKind::SmallNumbers), Ok(()));
    }

    #[test]
    fn a_party_takes_part_or_shows_its_budget() {
        let parse =
            |line: &str| PartyCommandLine::try_parse_from(line.split(' ')).map(|line| line.args);
        let whole = "party --name p --authority http://a --store s --data d.csv --auto-join";
        let seed = "ab".repeat(32);
        let args = parse(&format!("{whole} --data-set books --insecure-noise-seed {seed}"));
        let PartyArgs { action: None, part: Some(part), .. } = args.unwrap() else {
            panic!("not a party that takes part")
        };
        assert_eq!(part.data_set.as_deref(), Some("books"));
        assert_eq!(part.insecure_noise_seed, Some(Hex32([0xab; 32])));
        let args = parse("party budget --store s --delta 1e-5 --json").unwrap();
        assert!(matches!(
            args.action,
            Some(PartyAction::Budget(budget::BudgetArgs { delta: 1e-5, json: true, .. }))
        ));
        for line in [
            "party",
            "party --name p",
            &whole.replace(" --store s", ""),
            &format!("{whole} budget --store s"),
            &format!("{whole} --max-epsilon 4"),
            "party budget",
            "party budget --store s --data-set books",
        ] {
            assert!(parse(line).is_err(), "{line}");
        }
    }
}
