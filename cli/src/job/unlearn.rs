//! Implements `quorate job unlearn`, which removes the influence of one party from a model.
//!
//! Exact sums without the party could be subtracted from the earlier ones, so the authorities decrypt them only with its
//! consent. The command looks up that consent to write a job that can finish. The authorities alone enforce the rule.
//!
//! Retraining with noise has epsilon 8, and needs a logistic regression without fair or robust training. Unless
//! `--retrain noisy` forces it, it also needs n ≥ 3 remaining parties and at most n² parameters.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use clap::{Args, ValueEnum};
use futures_util::future::join_all;
use quorate_client::api::{AggregatorInfo, GivenDataSet, JobSpec, JobStatus, ListedAuthority};
use quorate_client::learn::model_document::ModelDocument;
use quorate_client::learn::train::unlearn::{NoisyRetraining, Taught, Unlearned, unlearned};
use quorate_client::result_file::replace_file;
use quorate_client::rows::data::Dataset;
use quorate_client::table::Table;
use quorate_client::table::args::TableArgs;
use quorate_protocols::job::{Manifest, Protection};
use quorate_protocols::model::ModelState;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::Purpose;
use quorate_runtime::service::Service;
use quorate_service::commands::client::service;
use quorate_service::commands::messages::{MessageLevel, tell};
use quorate_service::commands::serve::parse_name;
use quorate_service::say;
use serde_json::json;

use super::find;
use super::opened::{MOST_EARLIER, OpenedJob, companions};
use crate::output_file::OutputArg as _;

/// Maximum time to wait for an authority, which this machine may not be allowed to reach.
const AUTHORITY_TIMEOUT: Duration = Duration::from_secs(2);
/// The name under which retraining with noise is charged. It is fixed, so that a second job gets no fresh budget.
const BUDGET_NAME: &str = "unlearning";

/// The kind of sums in a job that retrains from scratch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum RetrainMode {
    /// The same training as before, so sealed trees stay sealed. It requires the leaving party's consent, or new rows.
    Exact,
    /// Logistic regression with noise that hides a whole party. It requires no consent.
    Noisy,
}

/// Arguments of `quorate job unlearn`.
#[derive(Debug, Args)]
pub(super) struct UnlearnArgs {
    /// Name of the party that leaves.
    #[arg(long, value_parser = parse_name)]
    party: Name,
    /// File with the rows that the party trained on, to unlearn them from a model of averaged weights.
    ///
    /// Without it, the result is the last model from before the party joined, or a job that retrains from scratch.
    #[arg(long, value_name = "FILE")]
    data: Option<PathBuf>,
    /// Standard deviation of the noise that is added to each unlearned weight.
    #[arg(long, requires = "data")]
    noise: Option<f64>,
    /// Kind of job to write, if the model must be trained from scratch.
    ///
    /// The default is exact if the leaving party has consented. Otherwise it is noisy, if the model is small enough for that.
    #[arg(long, value_enum, value_name = "KIND", conflicts_with = "data")]
    retrain: Option<RetrainMode>,
    /// Output file for the model or the job.
    #[arg(long, value_name = "FILE.json|FILE.toml", output_file())]
    out: PathBuf,
    #[command(flatten)]
    table: TableArgs,
}

/// Returns whether a party taught a model that the training continued from, or may have: the aggregator may have erased that job.
async fn has_taught_before(client: &Service, status: &JobStatus, party: &Name) -> bool {
    let mut next = companions(client, status).await.continues;
    for _ in 0..MOST_EARLIER {
        let Some(earlier) = next else { return false };
        let Ok(status) = find(client, &earlier.job.to_string()).await else { return true };
        let Ok(opened) = OpenedJob::ask(client, &status).await else { return true };
        if opened.chain.iter().any(|record| record.members.contains(party)) {
            return true;
        }
        next = companions(client, &status).await.continues;
    }
    true
}

/// Returns whether every authority has the party's consent for all its data sets, or `None` if that cannot be determined.
async fn fetch_consent(client: &Service, party: &Name) -> Option<bool> {
    let info: AggregatorInfo = client.json("/v1/aggregator").await.ok()?;
    let asked = info.authorities.iter().map(|authority| fetch_consent_at(authority, party));
    let answers = join_all(asked).await;
    if answers.contains(&Some(false)) {
        return Some(false);
    }
    answers.iter().all(Option::is_some).then_some(true)
}

async fn fetch_consent_at(authority: &ListedAuthority, party: &Name) -> Option<bool> {
    let (client, path) = (service(&authority.url).ok()?, format!("/v1/parties/{party}/data-sets"));
    let asked = client.json::<Vec<GivenDataSet>>(&path);
    let given = tokio::time::timeout(AUTHORITY_TIMEOUT, asked).await.ok()?.ok()?;
    Some(given.iter().all(|data_set| data_set.seen_alone))
}

/// Explains why exact sums need the party's consent.
fn explain_consent(party: &Name, consent: Option<bool>) -> String {
    let state = match consent {
        None => format!("this command could not ask every authority whether {party} has consented"),
        Some(_) => format!("{party} has not consented"),
    };
    format!(
        "the others could subtract an exact result without {party} from the earlier one and learn its figures. So the \
         authorities decrypt no exact sum over the same tables without its consent, and {state}"
    )
}

/// Lists the ways to an exact model without the party.
fn list_exact_ways(status: &JobStatus, args: &UnlearnArgs) -> String {
    let (job, party) = (&status.job, &args.party);
    format!(
        "For an exact model, whose results can show single rows, write the job with\n  \
         quorate job unlearn {job} --party {party} --retrain exact --out FILE.toml\n\
         That job finishes if the owner of {party} consents with\n  \
         quorate party agree --store STORE\n\
         or if every remaining party takes part with rows that no job has used:\n  \
         quorate party --store STORE --job NEW_JOB --data NEW_ROWS.csv --data-set NEW_NAME"
    )
}

/// Returns the job that repeats the training with `parties` parties.
fn build_exact_job(manifest: &Manifest, title: &str, parties: u32) -> anyhow::Result<JobSpec> {
    let job = JobSpec::of_workload(title, parties, manifest.workload.whole().without_scaling());
    let is_sealed = manifest.protection() == Protection::Sealed;
    let (sealed, exact) = (is_sealed.then_some(true), (!is_sealed).then_some(true));
    let mut job = JobSpec { quorum: manifest.quorum.min(parties), sealed, exact, ..job };
    if let Some(trees) = job.trees_mut() {
        trees.omit_retired_edition();
    }
    if let Some(robust) = job.robust.as_mut().filter(|robust| robust.groups > 1) {
        robust.groups = robust.groups.min(parties / manifest.floor());
        ensure!(
            robust.groups > 2,
            "{parties} parties are too few for groups; create a job without robust.groups"
        );
    }
    Ok(job)
}

/// Returns the job that trains from scratch without the party.
///
/// # Errors
/// When the authorities would reject exact sums, and noise cannot take their place.
fn plan_retraining(
    manifest: &Manifest,
    status: &JobStatus,
    args: &UnlearnArgs,
    consent: Option<bool>,
) -> anyhow::Result<JobSpec> {
    let (party, parties) = (&args.party, manifest.max_parties.saturating_sub(1));
    let title = super::from_schema::fit_title(&format!("{} without {party}", status.title));
    let (why, ways) = (explain_consent(party, consent), list_exact_ways(status, args));
    let is_allowed = consent == Some(true) || !manifest.needs_companions();
    let job = match (args.retrain, NoisyRetraining::new(manifest.workload.whole())) {
        (Some(RetrainMode::Exact), _) => build_exact_job(manifest, &title, parties)?,
        (None, _) if is_allowed => build_exact_job(manifest, &title, parties)?,
        (Some(RetrainMode::Noisy), None) => {
            bail!("--retrain noisy requires a logistic regression without fair and robust. {ways}")
        }
        (None, None) => bail!("{why}. Noise cannot hide a whole party in this model. {ways}"),
        (None, Some(noisy)) if !noisy.outweighs_noise(parties) => bail!(
            "{why}. With {parties} parties, noise that hides a whole party would outweigh this model; \
             `--retrain noisy` writes such a job anyway. {ways}"
        ),
        (_, Some(noisy)) => {
            let why = if is_allowed { String::new() } else { format!("{why}. ") };
            let note = format!(
                "{why}This job adds noise that hides a whole party, so it needs no consent. It spends epsilon {} of \
                 each party's privacy budget. With few parties its model is much less accurate, so evaluate it before you use \
                 it. {ways}",
                NoisyRetraining::EPSILON
            );
            tell(MessageLevel::Note, note);
            noisy.into_job(&title, parties, Name::new(BUDGET_NAME)?)
        }
    };
    Ok(JobSpec { k_min: manifest.k_min, colluders: manifest.colluders, ..job })
}

/// Runs the command.
///
/// # Errors
/// When the party has no part in the model, the rows are not those that it trained with, or no job without it could finish.
pub(super) async fn unlearn(
    client: &Service,
    status: &JobStatus,
    args: &UnlearnArgs,
    json: bool,
) -> anyhow::Result<()> {
    let opened = OpenedJob::ask(client, status).await?;
    let (manifest, party) = (&opened.manifest, &args.party);
    ensure!(
        manifest.privacy.noise().is_none(),
        "cannot unlearn from a job with noise; create a new job from the same job file, without {party}"
    );
    let of_party = opened.chain.iter().filter(|record| record.members.contains(party));
    let rounds: Vec<u32> = of_party.map(|record| record.round).collect();
    let continues = companions(client, status).await.continues;
    let taught_before = has_taught_before(client, status, party).await;
    ensure!(
        taught_before || !rounds.is_empty(),
        "{party} did not contribute to this job, so there is nothing to unlearn"
    );
    ensure!(
        !taught_before || args.data.is_none(),
        "{party} also contributed to the model that this job continued from; omit --data to get a job that retrains from scratch"
    );
    let first = if taught_before { 0 } else { rounds.first().copied().unwrap_or(0) };
    ensure!(!args.out.exists(), "{} already exists; choose another --out", args.out.display());
    let mut told = json!({ "job": status.job, "party": party, "first_round": first });
    let parties = opened.manifest.max_parties.saturating_sub(1);
    // Of groups a step is over when all had their round.
    let groups = manifest.workload.groups().max(1);
    let consent = fetch_consent(client, party).await;
    let mut is_noisy = false;
    let flag = manifest.protection().flag();
    let next = match (&args.data, (first / groups * groups).checked_sub(1)) {
        (Some(data), _) => {
            let (model, found) = forgotten(&opened, &rounds, args, data).await?;
            told["model_hash"] = json!(model.hash().to_string());
            told["loss_on_its_rows"] = json!(found.losses);
            told["hidden"] = json!(found.hidden);
            let document = model.document(None)?;
            write(&args.out, &serde_json::to_string(&document)?)?;
            let note = format!(
                "the loss on these rows rose from {:.2} to {:.2}. Anyone with this model and the joint model can estimate \
                 the last local weights of {party}, with an error of {:.1} times its own contribution. Share the model only if \
                 you accept that, or add --noise. The column means still include all parties",
                found.losses[0], found.losses[1], found.hidden
            );
            tell(MessageLevel::Note, note);
            format!(
                "quorate job create --from {} {flag} --parties {parties} --rounds 2",
                args.out.display()
            )
        }
        (None, Some(before)) => {
            let (model, sum) = opened.model(before).await?;
            told["model_hash"] = json!(model.hash().to_string());
            write(&args.out, &serde_json::to_string(&model.document(Some(&sum))?)?)?;
            format!("quorate job create --from {} {flag} --parties {parties}", args.out.display())
        }
        (None, None) if continues.is_some() && !taught_before => {
            // The party came with this job: the model that it continued from has no part of it.
            let earlier = continues.context("an earlier job")?;
            let earlier = find(client, &earlier.job.to_string()).await?;
            let earlier = OpenedJob::ask(client, &earlier).await?;
            let (model, sum) = earlier.model(earlier.last()).await?;
            told["model_hash"] = json!(model.hash().to_string());
            write(&args.out, &serde_json::to_string(&model.document(Some(&sum))?)?)?;
            format!("quorate job create --from {} {flag} --parties {parties}", args.out.display())
        }
        (None, None) => {
            let job = plan_retraining(manifest, status, args, consent)?;
            is_noisy = job.privacy.is_some();
            told["retrain"] = json!(if is_noisy { "noisy" } else { "exact" });
            let mut job = job.naming_positive();
            let is_proved = manifest.proves_bound();
            job.prove_bound = (is_proved || job.robust.is_some()).then_some(is_proved);
            job.scaling = manifest.workload.scaling().cloned();
            write(&args.out, &job.to_toml()?)?;
            format!("quorate job create {}", args.out.display())
        }
    };
    told["next"] = json!(next);
    let needs_consent = manifest.needs_companions() && !is_noisy && consent != Some(true);
    told["consent"] = json!(consent);
    told["needs_consent"] = json!(needs_consent);
    if needs_consent {
        let note = format!(
            "{}. Its owner consents with `quorate party agree --store STORE`. Alternatively, all remaining parties can \
             take part with new rows (--data-set NAME)",
            explain_consent(party, consent)
        );
        tell(MessageLevel::Note, note);
    }
    if json {
        say!("{told}");
    } else {
        say!(
            "{} no longer depends on {party}. To revoke its keys and continue without it:",
            args.out.display()
        );
        if needs_consent {
            say!("  quorate party agree --store STORE    # run by the owner of {party}");
        }
        say!("  quorate party remove {party}");
        say!("  {next}");
    }
    Ok(())
}

/// The model of the last round in which the party trained, without what it taught.
async fn forgotten(
    opened: &OpenedJob<'_>,
    rounds: &[u32],
    args: &UnlearnArgs,
    file: &Path,
) -> anyhow::Result<(ModelDocument, Unlearned)> {
    let (manifest, workload) = (&opened.manifest, &opened.manifest.workload);
    let trained = |round: &&u32| workload.purpose(**round) == Some(Purpose::Train);
    let round = rounds.iter().rfind(trained).context(
        "the party submitted no weights to this job; omit --data to get the model from before it joined",
    )?;
    let (mut model, sum) = opened.model(*round).await?;
    let before = match round.checked_sub(1) {
        Some(before) => opened.model(before).await?.0.file.state,
        None => ModelState::of_job(manifest),
    };
    let table = Table::read_with(file, &args.table.options())?;
    let rows: Vec<usize> = (0..table.rows()).collect();
    let (data, losses) = Dataset::of_job(&table, workload, &rows)?;
    losses.iter().for_each(|loss| tell(MessageLevel::Warning, loss));
    let mut seed = [0; 32];
    getrandom::fill(&mut seed).context("no randomness")?;
    let taught = Taught { round: *round, before: &before, after: &model.state, rows: sum.rows };
    let party = (args.party.as_str(), &data);
    let noise = args.noise.map(|deviation| (deviation, seed));
    let found = unlearned((workload, &manifest.code), taught, party, noise)?;
    model.state = found.state.clone();
    Ok((model, found))
}

fn write(file: &Path, text: &str) -> anyhow::Result<()> {
    replace_file(file, text.as_bytes()).with_context(|| format!("cannot write {}", file.display()))
}
