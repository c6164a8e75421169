//! Asks a party's owner about single jobs: those that the store's policy does not allow, and with `--auto-join` those outside
//! its limits. They wait for `quorate party approve`.
//!
//! The party holds its store while it runs, so both speak through a folder in it: the party writes down what a job
//! would open, and the owner's answer lies beside that.

use std::collections::BTreeMap;
use std::fs;
use std::io::{ErrorKind, IsTerminal as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, bail};
use clap::Args;
use quorate_client::api::{Hex32, JobStatus, WorkloadKind};
use quorate_client::internal::{answer_job, is_approved, locate_consents};
use quorate_client::party::{DEFAULT_DATA_SET, Party, PartyError};
use quorate_files::{BY_UMASK, StagedFile};
use quorate_protocols::internal::PaymentsKind;
use quorate_protocols::job::{Manifest, Protection};
use quorate_protocols::wire::Name;
use quorate_protocols::workload::Workload;
use quorate_runtime::clock::now_ms;
use quorate_service::say;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::screen::{self, ApprovalRequest};
use crate::job_ids::short;

/// The jobs that the party has begun.
const BEGUN: &str = "begun.json";
/// Thirty days.
const MONTH_MS: u64 = 30 * 24 * 3_600_000;

/// The jobs that `--auto-join` may join without the owner's approval.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub(super) struct Allowed {
    /// Kind of job that --auto-join may join without approval: audit, average, bayes, boost, evaluate, payments, stats,
    /// sum, train, tree, tune or vertical. Can be repeated. A job outside any --allow-* limit waits for `quorate party
    /// approve`, and so does the training of a payments forest that is kept.
    #[arg(long, value_name = "KIND", value_parser = kind)]
    allow_job: Vec<WorkloadKind>,
    /// Column that a job may use without approval under --auto-join. Can be repeated. A job that does not name its
    /// columns needs approval.
    #[arg(long, value_name = "COLUMN")]
    allow_column: Vec<String>,
    /// Minimum number of contributors to every sum, each from a different organisation, for --auto-join to join without
    /// approval.
    #[arg(long, value_name = "PARTIES")]
    allow_from: Option<u32>,
    /// Maximum number of jobs on one data set that --auto-join may join without approval in 30 days.
    #[arg(long, value_name = "JOBS")]
    allow_monthly: Option<u32>,
}

fn kind(text: &str) -> Result<WorkloadKind, String> {
    let kind = serde_json::from_value(text.into());
    kind.map_err(|_| "expected a kind of job, such as stats".to_owned())
}

impl Allowed {
    /// Why a job is outside of what is allowed; empty if it is not.
    fn outside(&self, manifest: &Manifest, me: &Name, begun: usize) -> Vec<String> {
        let (kind, floor) = (WorkloadKind::from(&manifest.workload), manifest.floor());
        let mut why = Vec::new();
        if !self.allow_job.is_empty() && !self.allow_job.contains(&kind) {
            why.push(format!("jobs of the kind {}", screen::kind(kind)));
        }
        // Owners have allowed `payments` for forests that end with their job.
        if let Workload::Payments(spec) = &manifest.workload
            && spec.kind() == PaymentsKind::Training
            && !self.allow_job.is_empty()
        {
            let most = spec.queries.per_account;
            why.push(format!("a forest that later jobs query, {most} times for each account"));
        }
        let known =
            |name: &&str| self.allow_column.iter().any(|own| own.eq_ignore_ascii_case(name));
        let columns = screen::columns(&manifest.workload, me);
        let others: Vec<&str> = columns.into_iter().filter(|name| !known(name)).collect();
        if !self.allow_column.is_empty() && !others.is_empty() {
            why.push(format!("columns: {}", others.join(", ")));
        }
        let names_none = screen::columns(&manifest.workload, me).is_empty();
        if !self.allow_column.is_empty() && names_none {
            why.push("values from columns that the job does not name".to_owned());
        }
        if let Some(least) = self.allow_from.filter(|least| floor < *least) {
            why.push(format!("{floor} contributors to a sum, but you require {least}"));
        }
        if let Some(most) = self.allow_monthly.filter(|most| begun >= *most as usize) {
            why.push(format!("more than {most} jobs in 30 days on this data set"));
        }
        why
    }
}

/// A job that waits for its owner's word.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct PendingJob {
    job: Hex32,
    /// The request in words.
    screen: String,
    /// All of it; nothing where an earlier version has written it down.
    #[serde(default)]
    request: Option<ApprovalRequest>,
}

impl PendingJob {
    fn new(request: ApprovalRequest, job: Hex32) -> Self {
        Self { job, screen: request.text(false), request: Some(request) }
    }

    /// What the owner wants to see of it.
    fn shown(&self, args: &ApproveArgs) -> anyhow::Result<String> {
        Ok(match &self.request {
            Some(request) if args.json => serde_json::to_string(request)?,
            Some(request) => request.text(args.all),
            None if args.json => json!({ "job": self.job, "screen": self.screen }).to_string(),
            None => self.screen.clone(),
        })
    }
}

/// A job that was begun.
#[derive(Serialize, Deserialize)]
struct StartedJob {
    at_ms: u64,
    /// Empty where an earlier version ran without `--data-set`.
    data_set: String,
}

impl StartedJob {
    fn uses(&self, data_set: &str) -> bool {
        self.data_set == data_set || (self.data_set.is_empty() && data_set == DEFAULT_DATA_SET)
    }
}

/// What the owner says of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OwnerDecision {
    /// Begin it.
    Yes,
    /// Take no part.
    No,
    /// Nothing yet.
    Waits,
}

/// The owner's settings and answers.
pub(super) struct OwnerConsent {
    folder: PathBuf,
    allowed: Allowed,
    me: Name,
    data_set: String,
}

impl OwnerConsent {
    /// Of a party that begins to look for jobs.
    pub(super) fn new(
        store: &Path,
        allowed: &Allowed,
        (me, data_set): (&Name, Option<&str>),
    ) -> anyhow::Result<Self> {
        let folder = folder(store)?;
        let data_set = data_set.unwrap_or(DEFAULT_DATA_SET).to_owned();
        Ok(Self { folder, allowed: allowed.clone(), me: me.clone(), data_set })
    }

    /// The owner's word on a job. One that is outside of the settings, or has `missing` consents, is written down, and
    /// told in words the first time.
    pub(super) fn word(
        &self,
        status: &JobStatus,
        manifest: &Manifest,
        missing: &[Protection],
    ) -> anyhow::Result<(OwnerDecision, Option<String>)> {
        let job = status.job;
        if self.folder.join(format!("{job}.no")).exists() {
            return Ok((OwnerDecision::No, None));
        }
        let store = self.folder.parent().unwrap_or(&self.folder);
        if is_approved(store, job) || self.allowed == Allowed::default() && missing.is_empty() {
            return Ok((OwnerDecision::Yes, None));
        }
        let begun = self.begun()?;
        if begun.contains_key(&job.to_string()) && missing.is_empty() {
            return Ok((OwnerDecision::Yes, None));
        }
        let since = now_ms().saturating_sub(MONTH_MS);
        let counts = |begun: &&StartedJob| begun.at_ms >= since && begun.uses(&self.data_set);
        let begun = begun.values().filter(counts).count();
        let mut outside = name_missing(missing);
        outside.extend(self.allowed.outside(manifest, &self.me, begun));
        if outside.is_empty() {
            return Ok((OwnerDecision::Yes, None));
        }
        let asked =
            PendingJob::new(ApprovalRequest::new(status, manifest, &self.me, &outside), job);
        let file = self.folder.join(format!("{job}.asked"));
        let known = read::<PendingJob>(&file)?;
        if known.as_ref() != Some(&asked) {
            write(&file, &serde_json::to_vec(&asked)?)?;
        }
        let first = known.is_none().then(|| {
            let (short, store) = (short(&job), store.display());
            format!(
                "it is outside of your settings ({}) and waits for `quorate party approve {short} --store {store}`",
                outside.join("; ")
            )
        });
        Ok((OwnerDecision::Waits, first))
    }

    fn begun(&self) -> anyhow::Result<BTreeMap<String, StartedJob>> {
        Ok(read(&self.folder.join(BEGUN))?.unwrap_or_default())
    }

    /// Counts a job, before the party joins it.
    pub(super) fn begin(&self, job: Hex32) -> anyhow::Result<()> {
        let mut begun = self.begun()?;
        let since = now_ms().saturating_sub(MONTH_MS);
        begun.retain(|_, begun| begun.at_ms >= since);
        let (at_ms, data_set) = (now_ms(), self.data_set.clone());
        begun.entry(job.to_string()).or_insert(StartedJob { at_ms, data_set });
        write(&self.folder.join(BEGUN), &serde_json::to_vec(&begun)?)
    }
}

fn folder(store: &Path) -> anyhow::Result<PathBuf> {
    let folder = locate_consents(store);
    fs::create_dir_all(&folder).with_context(|| folder.display().to_string())?;
    Ok(folder)
}

fn name_missing(missing: &[Protection]) -> Vec<String> {
    let describe = |protection: &Protection| {
        format!("no consent to {protection}, with which {}", protection.describe_risk())
    };
    missing.iter().map(describe).collect()
}

/// Fails unless the party may join a job that its owner has named.
pub(super) async fn require_admission(
    party: &Party,
    store: &Path,
    job: &Manifest,
) -> anyhow::Result<()> {
    match party.may_join(job).await {
        Ok(()) => Ok(()),
        Err(error) => Err(ask_owner(party, store, error.into()).await),
    }
}

/// If `error` is a missing consent, leaves the job for `quorate party approve` to show, and names the `store` in the commands.
pub(super) async fn ask_owner(party: &Party, store: &Path, error: anyhow::Error) -> anyhow::Error {
    let Some(PartyError::NoConsent { job, missing, .. }) = error.downcast_ref() else {
        return error;
    };
    let leave_request = async {
        let status = party.status((*job).into()).await?;
        let manifest = party.manifest((*job).into()).await?;
        let request =
            ApprovalRequest::new(&status, &manifest, party.name(), &name_missing(missing));
        write(
            &folder(store)?.join(format!("{job}.asked")),
            &serde_json::to_vec(&PendingJob::new(request, *job))?,
        )
    };
    if let Err(error) = leave_request.await {
        tracing::debug!(%job, %error, "the job can be approved only by its whole id");
    }
    let place = format!("--store {}", store.display());
    anyhow::anyhow!("{}", error.to_string().replace("--store DIR", &place))
}

/// The party is started for a job that its owner names.
///
/// # Errors
/// The owner left it: whatever starts the party again does not know that.
pub(super) fn takes_one(store: &Path, job: Hex32) -> anyhow::Result<()> {
    if locate_consents(store).join(format!("{job}.no")).exists() {
        let store = store.display();
        bail!("you left this job; to rejoin, run `quorate party approve {job} --store {store}`");
    }
    Ok(())
}

/// A job that the party takes part in, which its owner can leave meanwhile.
pub(super) struct UnderWay(PathBuf);

impl UnderWay {
    pub(super) fn new(store: &Path, job: Hex32) -> anyhow::Result<Self> {
        let file = folder(store)?.join(format!("{job}.on"));
        write(&file, b"")?;
        Ok(Self(file))
    }

    /// Returns when the owner steps out.
    pub(super) async fn left(&self) {
        let no = self.0.with_extension("no");
        while !no.exists() {
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    }
}

impl Drop for UnderWay {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0);
    }
}

/// Arguments of `quorate party leave`.
#[derive(Debug, Args)]
pub(super) struct LeaveArgs {
    /// Id of the job, or a prefix of it.
    job: String,
    /// Store folder of the party.
    #[arg(long, value_name = "DIR")]
    store: PathBuf,
}

/// Takes a party out of a job that it is in.
pub(super) fn leave(args: &LeaveArgs) -> anyhow::Result<()> {
    let under_way = files(&locate_consents(&args.store), "on")?;
    let is_meant = |file: &&PathBuf| {
        file.file_stem().is_some_and(|job| job.to_string_lossy().starts_with(&args.job))
    };
    let mut matching = under_way.iter().filter(is_meant);
    let (Some(file), None) = (matching.next(), matching.next()) else {
        bail!("{:?} does not match exactly one of this party's jobs", args.job)
    };
    write(&file.with_extension("no"), b"")?;
    say!("the party leaves the job; the other parties do not learn the reason");
    Ok(())
}

fn read<T: for<'a> Deserialize<'a>>(file: &Path) -> anyhow::Result<Option<T>> {
    match fs::read(file) {
        Ok(bytes) => {
            Ok(Some(serde_json::from_slice(&bytes).with_context(|| file.display().to_string())?))
        }
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error).with_context(|| file.display().to_string()),
    }
}

/// Whole or not at all, since the other side may look at any moment.
fn write(file: &Path, bytes: &[u8]) -> anyhow::Result<()> {
    let done = StagedFile::beside(file, BY_UMASK).and_then(|new| new.commit(bytes));
    done.with_context(|| file.display().to_string())
}

/// Arguments of `quorate party approve`.
#[derive(Debug, Args)]
pub(super) struct ApproveArgs {
    /// Id of the job, or a prefix of it. If you omit it, the command shows all jobs that wait for approval.
    job: Option<String>,
    /// Store folder of the party.
    #[arg(long, value_name = "DIR")]
    store: PathBuf,
    /// Rejection of the job instead of approval.
    #[arg(long)]
    reject: bool,
    /// Approval without a confirmation prompt.
    #[arg(long)]
    yes: bool,
    /// Full lists of columns and values, however long they are.
    #[arg(long)]
    all: bool,
    /// Output as one JSON object per job, with all columns and values.
    #[arg(long)]
    json: bool,
}

/// Shows what a job would open, and gives the owner's word on it to the party.
pub(super) fn approve(args: &ApproveArgs) -> anyhow::Result<()> {
    let folder = locate_consents(&args.store);
    let waiting = waiting(&folder)?;
    let Some(text) = &args.job else {
        if waiting.is_empty() && !args.json {
            say!("no job is waiting for approval");
        }
        for asked in &waiting {
            say!("{}", asked.shown(args)?);
        }
        return Ok(());
    };
    // A job that was left or refused, unless it waits again.
    let refused = files(&folder, "no")?.into_iter().find(|file| {
        file.file_stem().is_some_and(|job| job.to_string_lossy().starts_with(text.as_str()))
    });
    if let Some(file) = refused.filter(|_| !args.reject) {
        fs::remove_file(&file).with_context(|| file.display().to_string())?;
        say!("the party may take part in the job again");
        return Ok(());
    }
    let mut matching = waiting.iter().filter(|asked| asked.job.to_string().starts_with(text));
    let job = match (matching.next(), matching.next(), text.parse()) {
        (Some(asked), None, _) => {
            say!("{}", asked.shown(args)?);
            asked.job
        }
        // A program in Python or Rust has met the job, or no party has yet.
        (None, _, Ok(job)) => {
            crate::store::is_there(&args.store)?;
            eprintln!(
                "note: no party has shown this job yet; `quorate party --check` says what it reveals"
            );
            job
        }
        _ => bail!(
            "{text:?} does not match exactly one job that is waiting for approval; give the whole id, or omit it to list them all"
        ),
    };
    if !args.yes && !args.reject && std::io::stdin().is_terminal() {
        eprint!("Take part? [y/N] ");
        let mut answer = String::new();
        std::io::stdin().read_line(&mut answer)?;
        if !matches!(answer.trim(), "y" | "Y" | "yes") {
            bail!("the job is still waiting for approval; use --reject to reject it");
        }
    }
    answer_job(&args.store, job, !args.reject).with_context(|| folder.display().to_string())?;
    let what = if args.reject {
        "will not take part in the job"
    } else {
        "will take part as soon as it runs"
    };
    if args.json {
        eprintln!("the party {what}");
    } else {
        say!("the party {what}");
    }
    Ok(())
}

/// The files of a kind.
fn files(folder: &Path, kind: &str) -> anyhow::Result<Vec<PathBuf>> {
    let files = match fs::read_dir(folder) {
        Ok(files) => files,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(error).with_context(|| folder.display().to_string()),
    };
    let paths = files.map(|file| Ok(file?.path())).collect::<std::io::Result<Vec<_>>>()?;
    Ok(paths.into_iter().filter(|path| path.extension().is_some_and(|end| end == kind)).collect())
}

/// The jobs that wait, without those on which there is a word.
fn waiting(folder: &Path) -> anyhow::Result<Vec<PendingJob>> {
    let mut waiting = Vec::new();
    for file in files(folder, "asked")? {
        if !file.with_extension("yes").exists() && !file.with_extension("no").exists() {
            waiting.extend(read::<PendingJob>(&file)?);
        }
    }
    Ok(waiting)
}

#[cfg(test)]
mod tests {
    use quorate_crypto::keys::VerifyKey;
    use quorate_protocols::workload::{Column, ColumnKind, Schema, StatsSpec, Workload};

    use super::*;

    fn name(text: &str) -> Name {
        Name::new(text).unwrap()
    }

    fn job() -> Manifest {
        let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 3 };
        let columns = vec![Column { name: "income".into(), kind }];
        let classes = vec!["no".into(), "yes".into()];
        let schema = Schema { columns, target: "ill".into(), classes };
        let spec = StatsSpec { schema, by: Vec::new(), max_rows: 9 };
        let workload = Workload::Stats(spec);
        Manifest::plain(name("t"), VerifyKey([0; 32]), Vec::new(), 1, workload)
    }

    #[test]
    fn allowing_payments_covers_a_kept_forests_queries_but_not_its_training() {
        let request = quorate_client::internal::PaymentsRequest::default();
        let training = quorate_client::internal::plan_payments(name("n"), vec![name("p")], request);
        let allowed = Allowed { allow_job: vec![WorkloadKind::Payments], ..Allowed::default() };
        let outside = |spec| {
            allowed.outside(
                &Manifest { workload: Workload::Payments(spec), ..job() },
                &name("p"),
                0,
            )
        };
        assert_eq!(outside(training.to_scoring(job().hash().into())), [""; 0]);
        assert_eq!(
            outside(training),
            ["a forest that later jobs query, 1000 times for each account"]
        );
    }

    #[test]
    fn each_setting_keeps_a_job_from_beginning_by_itself() {
        let outside = |allowed: Allowed| allowed.outside(&job(), &name("p"), 2).join("; ");
        let with = |change: fn(&mut Allowed)| {
            let mut allowed = Allowed::default();
            change(&mut allowed);
            outside(allowed)
        };
        assert_eq!(outside(Allowed::default()), "");
        assert_eq!(with(|a| a.allow_job = vec![WorkloadKind::Stats]), "");
        assert_eq!(with(|a| a.allow_job = vec![WorkloadKind::Boost]), "jobs of the kind [stats]");
        assert_eq!(with(|a| a.allow_column = vec!["ILL".into(), "income".into()]), "");
        assert_eq!(with(|a| a.allow_column = vec!["income".into()]), "columns: ill");
        assert_eq!(with(|a| a.allow_from = Some(2)), "");
        assert!(with(|a| a.allow_from = Some(3)).contains("2 contributors to a sum"));
        assert_eq!(with(|a| a.allow_monthly = Some(3)), "");
        assert!(with(|a| a.allow_monthly = Some(2)).contains("more than 2 jobs"));
    }

    #[test]
    fn the_default_data_set_has_one_monthly_count() {
        let store = tempfile::tempdir().unwrap();
        let consent =
            OwnerConsent::new(store.path(), &Allowed::default(), (&name("p"), None)).unwrap();
        consent.begin(Hex32([1; 32])).unwrap();
        let mut jobs: Vec<StartedJob> = consent.begun().unwrap().into_values().collect();
        jobs.push(StartedJob { at_ms: 0, data_set: String::new() });
        let count = |data_set| jobs.iter().filter(|job| job.uses(data_set)).count();
        assert_eq!((count(DEFAULT_DATA_SET), count("other")), (2, 0));
    }

    #[test]
    fn a_job_that_is_left_is_known_by_its_beginning() {
        let store = tempfile::tempdir().unwrap();
        let args = |job: &str| LeaveArgs { job: job.to_owned(), store: store.path().to_owned() };
        let under_way = UnderWay::new(store.path(), Hex32([0xab; 32])).unwrap();
        assert!(leave(&args("ac")).is_err() && !under_way.0.with_extension("no").exists());
        leave(&args("abab")).unwrap();
        assert!(under_way.0.with_extension("no").exists());
        drop(under_way);
        assert!(leave(&args("abab")).is_err());
    }
}
