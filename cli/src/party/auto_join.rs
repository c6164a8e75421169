//! `quorate party --auto-join` and `--job-title`: which job a party takes part in.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use anyhow::bail;
use futures_util::future::select_all;
use quorate_client::api::{Hex32, JobOutcome, JobStatus, MAX_OFFERS};
use quorate_client::internal::{
    JobInput, OwnerRules, WorseModel, find_table_fault, list_table_files,
};
use quorate_client::party::{DataSource, Party, PartyData, PartyError, PartyEvent, reads_first};
use quorate_client::table::Table;
use quorate_protocols::job::{Manifest, Protection};
use quorate_protocols::rejection::Code;
use quorate_protocols::workload::Purpose;

use super::consent::{OwnerConsent, OwnerDecision};
use super::flags::Participation;
use super::lines;
use super::work::work;
use crate::job::outcome_text;
use crate::job_ids::short;

/// Time between looks at the jobs while there is none to take part in.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The same once there has been none for so many looks.
const LOOK_SELDOM: Duration = Duration::from_secs(5);
const LONG: u32 = 120;
/// Looks without a job before the party says what it waits for.
const BRIEF: u32 = 2;
/// Jobs that are listed at once. It exceeds an offer, because the list also has the jobs that the party is working on.
const PAGE: usize = MAX_OFFERS + 64;

/// Takes part in one job, or with `--keep-running` in one after another, `--jobs` of them at a time. Returns the table to which
/// the new model is to be adapted.
pub(super) async fn run(party: &Party, args: &Participation) -> anyhow::Result<Option<Table>> {
    let consent =
        OwnerConsent::new(&args.store, &args.allowed, (party.name(), args.data_set.as_deref()))?;
    let news = News::default();
    let search = tokio::sync::Mutex::new(Search {
        party,
        args,
        consent,
        news: &news,
        rules: args.rules.clone(),
        changed: None,
        fault: None,
        fits: BTreeMap::new(),
        suitable: BTreeMap::new(),
    });
    let work = || Box::pin(one_after_another((party, args), &search, &news));
    select_all((0..args.jobs).map(|_| work())).await.0
}

/// Returns the newest job with this title. If that has failed or been cancelled, waits for another, because an older one has the
/// result that it was to replace.
pub(super) async fn wait_for_title(party: &Party, title: &str) -> anyhow::Result<Hex32> {
    let mut looks = 0;
    loop {
        // Ended jobs count too, because a job can begin and end between two looks.
        let why = match party.jobs().await?.iter().rfind(|job| job.title == title) {
            Some(JobStatus { job, outcome: Some(end), .. }) if *end != JobOutcome::Done => {
                format!(
                    "{title:?} needs a new job, after job {} ended as {}",
                    short(job),
                    outcome_text(end)
                )
            }
            Some(job) if !job.registers() => return Ok(job.job),
            _ => {
                format!("there is no job with the title {title:?} yet; its creator has to start it")
            }
        };
        party.report(&PartyEvent::Waiting { why });
        looks += 1;
        tokio::time::sleep(if looks > LONG { LOOK_SELDOM } else { LOOK_EVERY }).await;
    }
}

/// What became of jobs while somebody else searched.
#[derive(Default)]
struct News(Mutex<(BTreeSet<Hex32>, Vec<Ended>)>);

/// How a job ended for this party: well, or with what it is passed by for.
type Ended = Option<(JobStatus, String)>;

impl News {
    fn lock(&self) -> MutexGuard<'_, (BTreeSet<Hex32>, Vec<Ended>)> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn one_after_another(
    (party, args): (&Party, &Participation),
    search: &tokio::sync::Mutex<Search<'_>>,
    news: &News,
) -> anyhow::Result<Option<Table>> {
    loop {
        let (status, data) = match search.lock().await.next().await {
            Err(error) if args.keep_running && is_away(&error) => continue,
            found => found?,
        };
        let done = work(party, status.job, data, args);
        let done =
            if args.jobs > 1 { lines::JOB.scope(status.job, done).await } else { done.await };
        news.lock().0.remove(&status.job);
        let ended = match done {
            Ok(result) if !args.keep_running => return result.require_done(),
            Ok(_) => None,
            // The party goes on as after any other job, because nobody else may learn of the comparison.
            Err(error) if args.keep_running && error.is::<WorseModel>() => {
                party.report(&PartyEvent::DataNote { detail: error.to_string() });
                None
            }
            // The job goes on when its aggregator is back.
            Err(error) if args.keep_running && is_away(&error) => continue,
            // Others were faster where there is no room for all.
            Err(error) if args.keep_running || is_full(&error) => {
                Some((status, format!("{error:#}")))
            }
            Err(error) => return Err(error),
        };
        news.lock().1.push(ended);
    }
}

/// Whether a service could not be reached: its patience is over, the party's is not.
fn is_away(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref(), Some(PartyError::Call(call)) if call.is_transient())
}

fn is_full(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref(), Some(PartyError::Call(call)) if call.is(Code::BadRoster))
}

struct Search<'a> {
    party: &'a Party,
    args: &'a Participation,
    consent: OwnerConsent,
    news: &'a News,
    /// The owner's rules, with the schema file as of the last look.
    rules: OwnerRules,
    /// When the party's table and its schema file were written, as of the last look.
    changed: Option<Vec<(PathBuf, Option<SystemTime>)>>,
    /// Why the party joins no job until one of them changes.
    fault: Option<String>,
    /// Jobs that were looked into, and whether the party can take part.
    fits: BTreeMap<Hex32, bool>,
    /// Jobs that fit the party's file and limits. Only the owner's consent to them can still change. Each comes with the
    /// protections that the policy does not allow.
    suitable: BTreeMap<Hex32, (Manifest, Vec<Protection>)>,
}

impl Search<'_> {
    fn pass_by(&mut self, status: &JobStatus, why: String) {
        self.fits.insert(status.job, false);
        self.suitable.remove(&status.job);
        let (job, title) = (status.job, status.title.clone());
        self.party.report(&PartyEvent::PassedBy { job, title, why });
    }

    /// Waits for the oldest job that this party can help to run.
    async fn next(&mut self) -> anyhow::Result<(JobStatus, JobInput)> {
        let joined = self.party.joined().await?;
        let mut looks = 0;
        loop {
            let open = self.open().await?;
            // A job that this party left in the middle, when it was stopped, counts on it.
            let mine = open.iter().find(|job| joined.contains(&job.job) && !job.gathers());
            let chosen = match mine {
                Some(job) => Some(job.job),
                None if open.is_empty() => None,
                None => {
                    let ids: Vec<Hex32> = open.iter().map(|job| job.job).collect();
                    self.party.offer(&ids).await?
                }
            };
            if let Some(status) = open.iter().find(|job| Some(job.job) == chosen) {
                // Other jobs were begun since this one was allowed.
                self.fits.remove(&status.job);
                if !self.ask(status)? {
                    continue;
                }
                let Some((manifest, _)) = self.suitable.get(&status.job) else { continue };
                match self.bring(status.job, manifest).await {
                    Ok(data) => {
                        self.news.lock().0.insert(status.job);
                        return Ok((status.clone(), data));
                    }
                    Err(error) if is_away(&error) => return Err(error),
                    Err(error) => self.pass_by(status, format!("{error:#}")),
                }
                continue;
            }
            looks += 1;
            if looks > BRIEF {
                let why = open.first().map_or_else(
                    || "there is no job that this party can take part in".to_owned(),
                    |job| format!("{:?}: {}", job.title, job.waits_for().unwrap_or_default()),
                );
                self.party.report(&PartyEvent::Waiting { why });
            }
            let is_long = open.is_empty() && looks > LONG;
            tokio::time::sleep(if is_long { LOOK_SELDOM } else { LOOK_EVERY }).await;
        }
    }

    /// Reads the schema file and the table anew, and returns why the party can join no job with them.
    async fn check_files(&mut self) -> anyhow::Result<Option<String>> {
        self.rules.schema = self.args.read_schema()?;
        let fault = find_table_fault(self.args.to_source(&self.rules), &self.rules).await?;
        Ok(fault.map(|fault| fault.text))
    }

    /// Returns the oldest jobs that this party can take part in: enough for an offer, if there are so many.
    async fn open(&mut self) -> anyhow::Result<Vec<JobStatus>> {
        let files = [Some(&self.args.data), self.args.schema.as_ref()];
        let changed =
            Some(files.into_iter().flatten().flat_map(|file| list_table_files(file)).collect());
        if changed != self.changed {
            // A party that takes one job has checked its table before it connected.
            if self.args.keep_running || self.changed.is_some() {
                let found = self.check_files().await;
                // A schema file may be half written.
                self.fault = found.unwrap_or_else(|error| Some(format!("{error:#}")));
            }
            match self.fault.clone() {
                Some(why) if !self.args.keep_running => bail!(why),
                Some(detail) => self.party.report(&PartyEvent::DataNote { detail }),
                None => {}
            }
            // Another file is another chance.
            self.changed = changed;
            self.fits.clear();
            self.suitable.clear();
        }
        if self.fault.is_some() {
            return Ok(Vec::new());
        }
        let ended = std::mem::take(&mut self.news.lock().1);
        for ended in ended {
            match ended {
                // What was given to this job is no longer free for the others.
                None => self.fits.retain(|_, fits| !*fits),
                Some((status, why)) => self.pass_by(&status, why),
            }
        }
        let (mut open, mut listed, mut after) = (Vec::new(), BTreeSet::new(), None);
        loop {
            let mut jobs = self.party.running_jobs_after(after, PAGE).await?;
            let is_full = jobs.len() == PAGE;
            after = jobs.last().map(|job| job.job);
            // A lying aggregator could repeat a page for ever.
            jobs.retain(|job| listed.insert(job.job));
            let has_more = is_full && !jobs.is_empty();
            jobs.retain(|job| !job.registers() && !self.news.lock().0.contains(&job.job));
            open.extend(self.keep_fitting(jobs).await?);
            if !has_more || open.len() >= MAX_OFFERS {
                break;
            }
        }
        self.fits.retain(|job, _| listed.contains(job));
        self.suitable.retain(|job, _| listed.contains(job));
        Ok(open)
    }

    /// Returns the jobs that the party can take part in. Fetches the manifests of all new jobs at once.
    async fn keep_fitting(&mut self, jobs: Vec<JobStatus>) -> anyhow::Result<Vec<JobStatus>> {
        let is_new = |job: &Hex32| !self.fits.contains_key(job) && !self.suitable.contains_key(job);
        let new: Vec<Hex32> = jobs.iter().map(|status| status.job).filter(is_new).collect();
        let mut manifests = self.party.manifests(&new).await?;
        let joined = if new.is_empty() { Vec::new() } else { self.party.joined().await? };
        let mut fitting = Vec::new();
        for status in jobs {
            let job = status.job;
            let fits = match self.fits.get(&job) {
                Some(fits) => *fits,
                None if self.suitable.contains_key(&job) => self.ask(&status)?,
                None => {
                    self.look_into(&status, manifests.remove(&job), joined.contains(&job)).await?
                }
            };
            if fits {
                fitting.push(status);
            }
        }
        Ok(fitting)
    }

    /// Whether the party can take part in a job; says why not.
    async fn look_into(
        &mut self,
        status: &JobStatus,
        fetched: Option<Manifest>,
        is_joined: bool,
    ) -> anyhow::Result<bool> {
        let manifest = match fetched {
            Some(manifest) => Ok(manifest),
            None => self.party.manifest(status.job.into()).await,
        };
        let manifest = match manifest {
            Ok(manifest) => manifest,
            Err(PartyError::Call(error)) if error.is_transient() => {
                return Err(PartyError::Call(error).into());
            }
            Err(error) => {
                self.pass_by(status, error.to_string());
                return Ok(false);
            }
        };
        // Some limits bind new jobs only. Others are checked again when the party takes the job up.
        let (accepted, missing) = match self.party.may_join(&manifest).await {
            Err(PartyError::NoConsent { missing, .. }) => (Ok(()), missing),
            _ if is_joined => (Ok(()), Vec::new()),
            verdict => (verdict, Vec::new()),
        };
        // What others see of this choice depends on the names of the columns, and on nothing else in the file.
        let fit = match accepted {
            Ok(()) => self.party.check_columns(&manifest, self.args.to_source(&self.rules)).await,
            Err(rejection) => Err(rejection.into()),
        };
        if let Err(error) = fit {
            self.pass_by(status, format!("{error:#}"));
            return Ok(false);
        }
        self.suitable.insert(status.job, (manifest, missing));
        self.ask(status)
    }

    /// Whether the owner agrees to a job, as far as there is a word.
    fn ask(&mut self, status: &JobStatus) -> anyhow::Result<bool> {
        let Some((manifest, missing)) = self.suitable.get(&status.job) else { return Ok(false) };
        let (word, first) = self.consent.word(status, manifest, missing)?;
        match word {
            OwnerDecision::Yes => {
                self.fits.insert(status.job, true);
            }
            OwnerDecision::No => self.pass_by(status, "you rejected or left it".to_owned()),
            OwnerDecision::Waits => {
                if let Some(why) = first {
                    let (job, title) = (status.job, status.title.clone());
                    self.party.report(&PartyEvent::PassedBy { job, title, why });
                }
            }
        }
        Ok(word == OwnerDecision::Yes)
    }

    /// The party's file as a job wants it. The job is joined, unless another job has summed the file's vectors before: then
    /// nobody else hears of it.
    async fn bring(&self, job: Hex32, manifest: &Manifest) -> anyhow::Result<JobInput> {
        let source = self.args.to_source(&self.rules);
        let sums = manifest.workload.purpose(0) == Some(Purpose::Sum);
        if reads_first(manifest) || sums && !manifest.hides_records() {
            self.check(source.clone(), manifest, sums).await?;
        }
        self.consent.begin(job)?;
        self.party.bring_input(job.into(), source).await
    }

    async fn check(
        &self,
        source: DataSource,
        manifest: &Manifest,
        sums: bool,
    ) -> anyhow::Result<()> {
        let (data, _) = source.read(self.party.name(), manifest).await?;
        let (PartyData::Vectors(mut trainer), true) = (data, sums) else { return Ok(()) };
        match self.party.find_earlier_sum(manifest, 0, trainer.as_mut()).await? {
            Some(before) => bail!(
                "job {} has summed the same values, and two sums could reveal them; change the file, or accept \
                 the risk with --allow-reuse",
                short(&before)
            ),
            None => Ok(()),
        }
    }
}
