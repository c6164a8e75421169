//! `quorate party`: one party on one CSV file, and what was spent of its privacy budget.

mod adapted;
mod agree;
mod auto_join;
pub(super) mod budget;
mod connecting;
pub(super) mod consent;
mod copies;
mod decide;
mod described;
mod dry_run;
mod exposed;
mod flags;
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
mod work;

use std::path::PathBuf;

use anyhow::{Context as _, anyhow, bail};
use clap::{Args, Subcommand};
use quorate_client::api::{Hex32, JobOutcome};
use quorate_client::internal::{Remark, WorseModel, binds_every_job, find_table_fault};
use quorate_client::party::{Party, PartyError};
use quorate_client::table::Table;
use quorate_client::table::args::TableArgs;
use quorate_protocols::wire::Name;
use quorate_service::commands::messages::{MessageLevel, tell};
use quorate_service::commands::operator_args::Operator;
use quorate_service::commands::process::NeedsReview;
use quorate_service::commands::serve::parse_name;
use quorate_service::commands::store_args::StoreArgs;
use quorate_service::http::observe::end_logs;
use quorate_service::http::serve::signals;
use quorate_service::warning;

use self::connecting::connect;
use self::flags::Participation;
use self::work::work;
use super::ExitStatus;
use crate::job_ids::{one_job, short};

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

/// Takes part, and then adapts a new joint model.
///
/// # Security
/// The time of the last step depends on the rows, and a clearly worse model gets none. So it begins only when
/// all connections are closed.
async fn take_part(mut args: Participation) -> anyhow::Result<()> {
    args.check_paths()?;
    args.rules = args.read_rules().await?;
    // Before the first request, so that nobody sees how long the table takes to read.
    let fault =
        if args.keep_running { None } else { find_table_fault(args.source(), &args.rules).await? };
    let is_final = |fault: &&Remark| args.auto_join || args.check && binds_every_job(fault);
    if let Some(fault) = fault.as_ref().filter(is_final) {
        bail!("{}", fault.text);
    }
    let faults = if args.check { dry_run::list_export_faults(&args).await? } else { Vec::new() };
    faults.iter().for_each(|fault| warning!("{fault}"));
    let party = connect(&args).await?;
    let table = do_jobs(&party, &args, fault, faults).await?;
    let name = party.name().clone();
    drop(party);
    if let Some((file, table)) = args.model.as_ref().zip(table) {
        adapted::write_beside(name.as_str(), file, table, args.json).await;
    }
    Ok(())
}

/// Returns the table to which the new model is to be adapted. `fault` keeps the table from jobs, and `faults` fail a dry run.
async fn do_jobs(
    party: &Party,
    args: &Participation,
    fault: Option<Remark>,
    faults: Vec<String>,
) -> anyhow::Result<Option<Table>> {
    let job = match (&args.job, &args.job_title) {
        (Some(text), _) => match text.parse() {
            Ok(job) => job,
            Err(_) => one_job(party.jobs().await?, text)?.job,
        },
        (None, Some(title)) => auto_join::wait_for_title(party, title).await?,
        (None, None) => return auto_join::run(party, args).await,
    };
    let fault = match fault {
        Some(fault) if party.is_kept_from(job, &fault).await? => Some(fault),
        _ => None,
    };
    if args.check {
        if let Some(fault) = fault {
            bail!(fault.text);
        }
        let findings = dry_run::check(party, job, args).await?;
        // With --job, a finding only warns.
        if args.job_title.is_some() {
            dry_run::judge_findings(findings, faults)?;
        }
        return Ok(None);
    }
    consent::takes_one(&args.store, job)?;
    if let Some(fault) = fault {
        party.decline(job).await;
        bail!(fault.text);
    }
    let data = match party.bring_input(job.into(), args.source()).await {
        Ok(data) => data,
        Err(error) => {
            return Err(explain_late(consent::ask_owner(party, &args.store, error).await, job));
        }
    };
    work(party, job, data, args).await.map_err(|error| explain_late(error, job))?.require_done()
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
            // These would take part in a dry run, or without the checks of the table.
            &format!("{whole} --check"),
            &whole.replace("--auto-join", "--job abcdef12 --keep-running"),
            &whole.replace("--auto-join", "--job-title june --keep-running"),
            "party budget",
            "party budget --store s --data-set books",
        ] {
            assert!(parse(line).is_err(), "{line}");
        }
    }
}
