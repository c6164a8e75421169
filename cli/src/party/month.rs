//! `quorate month`: checks a bank's export, takes part in the month's training, and replaces the
//! model in use.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail, ensure};
use chrono::{Datelike as _, Days, NaiveDate, Utc};
use clap::builder::Resettable;
use clap::parser::ValueSource;
use clap::{Args, CommandFactory as _, FromArgMatches as _, Parser};
use quorate_client::api::{Hex32, JobOutcome};
use quorate_client::internal::{
    AdaptEvent, ChosenModel, MonthRecord, MonthlyExport, MonthlyModels, Remark, RemarkKind,
    RemarkLevel, WorseModel, check_month, check_month_table, find_table_fault,
};
use quorate_client::learn::LearnError;
use quorate_client::learn::model_document::ModelDocument;
use quorate_client::learn::model_file::ModelFile;
use quorate_client::party::{DataSource, Party};
use quorate_client::ports::compute;
use quorate_client::schema_file::SchemaDocument;
use quorate_client::table::args::TableArgs;
use quorate_protocols::text::quote;
use quorate_runtime::internal::{inspect_store, is_behind};
use quorate_runtime::store::folder;
use quorate_service::commands::GlobalArgs;
use quorate_service::commands::messages::{MessageLevel, tell, tell_plain};
use quorate_service::commands::process::NeedsReview;
use quorate_service::commands::settings::add_settings;
use quorate_service::http::serve::signals;
use quorate_service::say;
use serde_json::json;
use tokio::time::{Instant, timeout};

use super::connecting::connect;
use super::dry_run::reject_old_rows;
use super::flags::Participation;
use super::month_folder::{LIVE, MonthFolder, NEW};
use super::work::work;
use super::{PartyArgs, auto_join, consent, explain_late, lines};
use crate::unusable::UnusableLimits;

const SCHEMA: &str = "schema.toml";
const SETTINGS: &str = "party.toml";
/// The party's flags that a month sets. In party.toml they are ignored.
const MONTH_FLAGS: [&str; 5] = ["--data", "--data-set", "--job-title", "--schema", "--model"];
/// If a bank is missing, the analyst replaces the job with a smaller one.
pub(crate) const ATTEMPTS: u32 = 3;
/// Findings that the last line repeats.
const MOST_REPEATED: usize = 3;

/// Arguments of `quorate month`.
#[derive(Debug, Args)]
pub(crate) struct MonthArgs {
    /// Month to train, such as 2026-06. Its export is MONTH.csv, MONTH.parquet or the folder MONTH,
    /// and may include earlier months. The default is the last month.
    #[arg(default_value_t = name_last_month(), hide_default_value = true)]
    month: String,
    /// Title of the job, to repeat a month. The default is the month.
    #[arg(long)]
    title: Option<String>,
    /// Dry run: the command checks the export and the budgets, and sends and changes nothing.
    #[arg(long)]
    check: bool,
    /// Confirmation that an export which caused exit status 3 is right.
    #[arg(long)]
    accept: bool,
    /// Adaptation of the joint model to your rows, as by `quorate model adapt`. The old model stays if it is clearly better.
    /// Without this flag, live.json is the joint model. With it, the joint model is MONTH.joint.json.
    #[arg(long)]
    adapt: bool,
    /// Your own trees as the adapted model, instead of a mix. They miss the cases that only other banks have seen.
    #[arg(long, requires = "adapt")]
    own_trees: bool,
    /// Permission for rows whose dates are not in the month.
    #[arg(long)]
    any_dates: bool,
    /// Longest wait for a job, and then for its end, such as 90m. The bank outlasts any outage until then. 0 sets no limit.
    #[arg(long, value_name = "TIME", default_value = "3h", value_parser = parse_deadline)]
    deadline: Duration,
    #[command(flatten)]
    limits: UnusableLimits,
    /// Findings and progress as one JSON object per line.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    table: TableArgs,
    /// Further flags of `quorate party`, such as --seen-alone.
    #[arg(last = true, value_name = "PARTY FLAGS")]
    party: Vec<OsString>,
}

/// Returns the month before the current one in UTC, on which all members agree.
pub(crate) fn name_last_month() -> String {
    name_month_before(Utc::now().date_naive())
}

fn name_month_before(day: NaiveDate) -> String {
    (day - Days::new(day.day().into())).format("%Y-%m").to_string()
}

/// Parses a time as the program `timeout` does.
pub(crate) fn parse_deadline(text: &str) -> Result<Duration, &'static str> {
    let units = [("s", 1.0), ("m", 60.0), ("h", 3600.0), ("d", 86_400.0), ("", 1.0)];
    let seconds = units
        .into_iter()
        .find_map(|(suffix, unit)| Some(text.strip_suffix(suffix)?.parse::<f64>().ok()? * unit));
    let time = seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    let time = time.ok_or("expected a number with the unit s, m, h or d, such as 3h")?;
    Ok(if time.is_zero() { Duration::MAX } else { time })
}

impl MonthArgs {
    fn title(&self) -> &str {
        self.title.as_deref().unwrap_or(&self.month)
    }

    /// Returns the party's settings: those of party.toml, of the month, and of the command line.
    fn configure_party(&self) -> anyhow::Result<(GlobalArgs, Participation)> {
        let names = self.party.iter().filter_map(|word| word.to_str()?.split('=').next());
        let names = Vec::from_iter(names);
        if let Some(flag) = names.iter().find(|name| MONTH_FLAGS.contains(name)) {
            bail!("the month sets {flag} itself; remove that flag");
        }
        let mut flags = self.party.clone();
        let needs_file = Path::new(SETTINGS).exists() || !names.contains(&"--store");
        if needs_file && !names.contains(&"--config") {
            flags.extend(["--config", SETTINGS].map(OsString::from));
        }
        let mut command = PartyFlags::command();
        command.build();
        add_settings(&mut flags, 0, || command.clone(), false)?;
        let matches = command.try_get_matches_from(flags).map_err(|error| {
            anyhow!("{}", error.render().to_string().trim_start_matches("error: ").trim_end())
        })?;
        let PartyFlags { global, party } = PartyFlags::from_arg_matches(&matches)?;
        let mut party = party.into_participation()?;
        ensure!(
            party.job.is_none() && !party.auto_join,
            "a month finds its job by --title; remove job and auto-join from its settings"
        );
        party.data = self.month.clone().into();
        party.data_set = Some(self.month.clone());
        party.job_title = Some(self.title().to_owned());
        party.schema = Some(SCHEMA.into());
        party.model = Some(NEW.into());
        // The month adapts on its own copy of the export, with the bank's further columns and dates.
        party.joint_only = true;
        party.json |= self.json;
        party.table = self.table.clone().or(party.table);
        if matches.value_source("retry_timeout") == Some(ValueSource::DefaultValue) {
            // The deadline ends the wait, and names what the bank has waited for.
            party.retry_timeout = u32::MAX.into();
        }
        Ok((global, party))
    }
}

/// The flags of `quorate party` that an owner may add to a month. The month itself names the data and the job.
#[derive(Parser)]
#[command(name = "quorate party", no_binary_name = true)]
#[command(mut_arg("data", |data| data.required(false).default_value(".")))]
#[command(mut_arg("job", |job| job.required_unless_present(Resettable::Reset)))]
struct PartyFlags {
    #[command(flatten)]
    global: GlobalArgs,
    #[command(flatten)]
    party: PartyArgs,
}

pub(crate) async fn run(args: MonthArgs, global: GlobalArgs) -> anyhow::Result<()> {
    let (settings, party) = args.configure_party()?;
    global.or(settings).apply(false)?;
    // It outlives the work, so that a signal leaves no copy of the export.
    let folder = MonthFolder::lock(&args.month)?;
    tokio::select! {
        done = run_month(&args, party, &folder) => done,
        () = signals()? => bail!(lines::describe_stop()),
    }
}

async fn run_month(
    args: &MonthArgs,
    mut party: Participation,
    folder: &MonthFolder,
) -> anyhow::Result<()> {
    let earlier = folder.read_earlier_record()?;
    let titles = folder.list_titles();
    let is_done =
        titles.last().is_some_and(|last| args.title.as_ref().is_none_or(|own| own == last));
    // A bank may delete an export once it has the model.
    if is_done && !args.check && folder.find_export()?.is_none() && folder.is_accepted() {
        announce(args, titles.last().map_or("", String::as_str));
        return Ok(());
    }
    party.data = folder.copy_export(&party.table.options())?;
    party.rules = party.read_rules().await?;
    let schema = party.rules.schema.clone().unwrap_or_default();
    let (record, mut findings) =
        review(args, &party, &schema, &earlier, folder.locate_earlier_model())?;
    let is_known = folder.has_accepted(&record);
    let title = args.title();
    let is_repeated = args.title.is_some() && !titles.iter().any(|own| own == title);
    let last = titles.last().map_or(title, String::as_str);
    let lacks_own_trees = args.own_trees
        && !ModelDocument::read(LIVE.as_ref()).is_ok_and(|live| live.has_only_own_trees());
    if is_known && !is_repeated && !lacks_own_trees && args.adapt == folder.has_chosen(last) {
        // Fetching the job again could bring back a model that a repetition has replaced.
        ensure!(
            ModelFile::read(LIVE.as_ref()).is_ok_and(|model| args.adapt || model.title == last),
            "the month is done, but {LIVE} is no longer the model of {last}; to fetch that again, remove {LIVE}"
        );
        announce(args, last);
        return Ok(());
    }
    if let [replaced @ .., last] = titles.as_slice() {
        ensure!(
            !replaced.iter().any(|own| own == title) || last == title,
            "the job {last:?} has replaced {title:?}; give that as --title. A changed export needs a job with a new title"
        );
    }
    require_monthly_budgets(&party)?;
    let mut fault = find_table_fault(party.source(), &party.rules).await?;
    // The month's own findings describe such a column better, so they come first.
    let last_fault = fault.take_if(|own| own.kind == RemarkKind::OtherNumbers);
    if let Some(fault) = fault {
        findings.insert(0, fault);
    }
    if args.check && folder::is_embedded(&party.store) {
        check_budgets(&party).await?;
    }
    judge(args, &findings, args.accept || is_known)?;
    if let Some(fault) = last_fault {
        bail!("{}", fault.text);
    }
    if args.check {
        return Ok(());
    }
    folder.prepare_models()?;
    match train(args, &party).await {
        Err(error) if error.is::<WorseModel>() => {
            tell(MessageLevel::Warning, &error);
            bail!(NeedsReview(
                "the new model is clearly worse, so live.json stays. Ask the other banks about their labels, and repeat \
                 the month with --title (TITLE in monthly.sh)"
            ))
        }
        done => done?,
    }
    let joint = ModelDocument::read(NEW.as_ref()).ok();
    let joint = joint.filter(|model| model.title == title && model.workload.trains_on_tables());
    let joint = joint.with_context(|| {
        format!(
            "the job {title:?} has trained no model; ask its creator for a training with this title"
        )
    })?;
    let chosen = match args.adapt {
        true => Some(choose(args, party.source(), schema, folder, joint).await?),
        false => None,
    };
    folder.accept(title, &record, chosen)?;
    announce(args, title);
    Ok(())
}

/// Fails unless each month has its own budget. Otherwise the first month would spend that of all later ones.
fn require_monthly_budgets(party: &Participation) -> anyhow::Result<()> {
    let rules = &party.rules;
    ensure!(
        rules.allows_any_job() || rules.decision().is_some_and(|own| own.months.is_some()),
        "all rows of this store share one budget, which the first month would spend. Nothing was charged. Give each month \
         its own with `quorate party decide --store {} --schema {SCHEMA} --date COLUMN`, where COLUMN dates each row",
        party.store.display()
    );
    Ok(())
}

/// Fails if the party's store would refuse the month's job.
async fn check_budgets(party: &Participation) -> anyhow::Result<()> {
    let store = inspect_store(&party.store, &party.store_args.options_to_read()?).await;
    let store = store.context("cannot check the budgets")?;
    let checked = async {
        ensure!(
            !is_behind(&store).await?,
            "STORE_ROLLED_BACK: this store is an older copy; use the newest one, or run `quorate key rotate`"
        );
        let refusal = "the store would refuse even the cheapest job of this month";
        check_month(&party.rules, &store).await.context(refusal)?;
        check_month_table(&party.rules, &store, party.source()).await.context(refusal)
    }
    .await;
    store.close().await;
    checked?.iter().try_for_each(reject_old_rows)?;
    tell(
        MessageLevel::Note,
        "the budgets allow a job; to check the price of the analyst's, run `quorate party --check` with its id",
    );
    Ok(())
}

/// Compares the month's models on the export, and prints the figures.
async fn choose(
    args: &MonthArgs,
    source: DataSource,
    schema: Arc<SchemaDocument>,
    folder: &MonthFolder,
    joint: ModelDocument,
) -> anyhow::Result<ChosenModel> {
    let month = args.month.clone();
    let [earlier, in_use] = [folder.locate_earlier_joint(), folder.locate_replaced_model()]
        .map(|file| ModelFile::read(&file).ok());
    let keeps_own_trees = args.own_trees;
    let compare = move || {
        let own = schema.file.adapted();
        let table = &source.with_whole_schema(&schema).read_table(
            own.columns.iter().map(|column| &*column.name).chain(own.target.as_deref()),
        )?;
        let (earlier, in_use) = (earlier.as_ref(), in_use.as_ref());
        MonthlyModels {
            month: &month,
            table,
            schema: &schema,
            joint: &joint,
            earlier,
            in_use,
            keeps_own_trees,
        }
        .choose(&mut |event| {
            let AdaptEvent::Step(text) = event else { return };
            tell_plain(text);
        })
    };
    match compute(compare).await? {
        Ok((chosen, report)) => {
            say!(
                "{}",
                if args.json {
                    json!({ "comparison": report }).to_string()
                } else {
                    report.to_string()
                }
            );
            Ok(chosen)
        }
        Err(LearnError::Data(why)) => {
            tell(
                MessageLevel::Warning,
                format_args!("the joint model is used without a comparison: {why}"),
            );
            Ok(ChosenModel::Joint)
        }
        Err(error) => Err(error.into()),
    }
}

fn announce(args: &MonthArgs, title: &str) {
    match (args.json, ModelFile::read(LIVE.as_ref()).ok().filter(|model| model.title != title)) {
        (true, _) => say!("{}", json!({ "model": LIVE, "title": title })),
        (false, None) => say!("{LIVE} is the model of {title}"),
        (false, Some(model)) => {
            say!(
                "{LIVE} is the model {}; that of {title} is {}.joint.json",
                quote(&model.title),
                args.month
            );
        }
    }
}

fn review(
    args: &MonthArgs,
    party: &Participation,
    schema: &SchemaDocument,
    earlier: &MonthRecord,
    model: PathBuf,
) -> anyhow::Result<(MonthRecord, Vec<Remark>)> {
    let own = schema.file.adapted();
    let names = || own.columns.iter().map(|column| &column.name).chain(&own.target);
    args.limits.check_names(names)?;
    let table = &party.source().read_table(names().map(String::as_str))?;
    ensure!(table.rows() > 0, "the export of {} has no rows; correct it", args.month);
    if let Some(months) = party.rules.decision().and_then(|own| own.months.as_ref()) {
        let source = party.source();
        let found = source.origin.columns(&source.options)?.position(&months.column);
        found.context("the export lacks the column of `quorate party decide --date`")?;
    }
    let model = ModelFile::read(&model).ok();
    let export = MonthlyExport {
        month: &args.month,
        table,
        schema,
        earlier,
        model: model.as_ref(),
        find_limit: &|column| args.limits.find(column),
        checks_dates: !args.any_dates,
    };
    Ok(export.review()?)
}

/// Returns a finding as `--json` prints it.
fn describe_finding(finding: &Remark) -> serde_json::Value {
    let severity = match finding.level {
        RemarkLevel::Note | RemarkLevel::Warning => "unusual",
        RemarkLevel::Doubt => "doubtful",
        RemarkLevel::Fault => "wrong",
    };
    json!({ "severity": severity, "cause": finding.kind.to_string(), "text": finding.text })
}

/// Prints the findings, and fails with the worst unless the month may go on.
fn judge(args: &MonthArgs, findings: &[Remark], is_accepted: bool) -> anyhow::Result<()> {
    if args.json {
        let findings = Vec::from_iter(findings.iter().map(describe_finding));
        say!("{}", json!({ "month": args.month, "findings": findings }));
    }
    let least = if is_accepted { RemarkLevel::Fault } else { RemarkLevel::Doubt };
    let stops =
        Vec::from_iter(findings.iter().take_while(|own| own.level >= least).take(MOST_REPEATED));
    findings[stops.len()..].iter().for_each(|own| tell(MessageLevel::Warning, &own.text));
    let text = Vec::from_iter(stops.iter().map(|own| own.text.as_str())).join("; ");
    match stops.first() {
        None if args.check && !args.json => {
            say!("the export of {} may be trained on", args.month);
            Ok(())
        }
        None => Ok(()),
        Some(worst) if worst.level == RemarkLevel::Doubt => {
            let advice = "correct the export, or if it is right, run again with --accept (ON_CHANGE=train in monthly.sh)";
            Err(anyhow::Error::new(NeedsReview(advice)).context(text))
        }
        Some(worst)
            if matches!(worst.kind, RemarkKind::MissingValues | RemarkKind::UnusableValues) =>
        {
            bail!(
                "{text}. Correct the export, or set the column's limit with --max-unusable-share COLUMN=1 (LIMITS in monthly.sh)"
            )
        }
        Some(_) => bail!("{text}. Correct the export, and run again"),
    }
}

/// Takes part in the month's job, or in one that replaces it.
async fn train(args: &MonthArgs, settings: &Participation) -> anyhow::Result<()> {
    let expired = |_| anyhow!("the deadline has passed, so {}", lines::describe_stop());
    let begun = Instant::now();
    let party = timeout(args.deadline, connect(settings)).await.map_err(expired)??;
    let mut wait = args.deadline.saturating_sub(begun.elapsed());
    let mut attempt = 1;
    loop {
        let found = auto_join::wait_for_title(&party, args.title());
        let job = timeout(wait, found).await.map_err(expired)??;
        let step = async {
            refuse_old_rows(&party, job, settings).await?;
            match join(&party, job, settings).await.map_err(|error| explain_late(error, job)) {
                Err(error) if attempt < ATTEMPTS && has_failed(&party, job).await => {
                    tell(MessageLevel::Warning, format_args!("{error:#}"));
                    Ok(false)
                }
                done => done.map(|()| true),
            }
        };
        if timeout(args.deadline, step).await.map_err(expired)?? {
            return Ok(());
        }
        (attempt, wait) = (attempt + 1, args.deadline);
    }
}

/// Fails before the party joins if its table repeats another data set, and is no trailing window.
async fn refuse_old_rows(
    party: &Party,
    job: Hex32,
    settings: &Participation,
) -> anyhow::Result<()> {
    let manifest = party.manifest(job.into()).await?;
    consent::require_admission(party, &settings.store, &manifest).await?;
    party
        .inspect_table(&manifest, settings.source())
        .await?
        .remarks
        .iter()
        .try_for_each(reject_old_rows)
}

async fn join(party: &Party, job: Hex32, settings: &Participation) -> anyhow::Result<()> {
    consent::takes_one(&settings.store, job)?;
    let data = party.bring_input(job.into(), settings.source()).await?;
    work(party, job, data, settings).await?.require_done().map(drop)
}

/// Returns whether a job has ended without a result, so that the analyst may replace it.
async fn has_failed(party: &Party, job: Hex32) -> bool {
    let jobs = party.jobs().await.unwrap_or_default();
    let outcome = jobs.into_iter().find(|own| own.job == job).and_then(|own| own.outcome);
    outcome.is_some_and(|outcome| outcome != JobOutcome::Done)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Parser)]
    struct MonthCommand {
        #[command(flatten)]
        args: MonthArgs,
    }

    fn configure(flag: &str) -> anyhow::Result<Participation> {
        let line = ["month", "2026-06", "--", "--store", "bank", "--name", "bank", flag];
        Ok(MonthCommand::try_parse_from(line)?.args.configure_party()?.1)
    }

    #[test]
    fn the_month_names_the_data_and_the_job() {
        let party = configure("--retry-timeout=5").unwrap();
        assert_eq!(party.data, Path::new("2026-06"));
        assert_eq!(party.data_set.as_deref(), Some("2026-06"));
        assert_eq!(party.job_title.as_deref(), Some("2026-06"));
        for flag in MONTH_FLAGS {
            assert_eq!(
                configure(&format!("{flag}=other")).unwrap_err().to_string(),
                format!("the month sets {flag} itself; remove that flag")
            );
        }
        for flag in ["--auto-join".to_owned(), format!("--job={}", "ab".repeat(32))] {
            assert_eq!(
                configure(&flag).unwrap_err().to_string(),
                "a month finds its job by --title; remove job and auto-join from its settings"
            );
        }
    }

    #[test]
    fn every_day_of_a_month_has_the_same_last_month() {
        for (day, month) in
            [("2027-01-01", "2026-12"), ("2027-03-31", "2027-02"), ("2028-02-29", "2028-01")]
        {
            assert_eq!(name_month_before(day.parse().unwrap()), month);
        }
    }
}
