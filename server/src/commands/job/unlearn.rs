//! Implements `quorate job unlearn`, which removes the influence of one party from a model.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use clap::Args;
use quorate_client::api::{JobFile, JobSpec, JobStatus};
use quorate_client::learn::data::{Dataset, Table};
use quorate_client::learn::model_document::ModelDocument;
use quorate_client::learn::train::unlearn::{Taught, Unlearned, unlearned};
use quorate_client::result_file::replace_file;
use quorate_client::service::Service;
use quorate_client::table::args::TableArgs;
use quorate_protocols::model::ModelState;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::Purpose;
use serde_json::json;

use super::find;
use super::opened::{MOST_EARLIER, OpenedJob, companions};
use crate::commands::serve::parse_name;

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
    /// Output file for the model or the job.
    #[arg(long, value_name = "FILE")]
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

/// Runs the command.
///
/// # Errors
/// When the party has no part in the model, or the rows are not those that it trained with.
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
    let next = match (&args.data, (first / groups * groups).checked_sub(1)) {
        (Some(data), _) => {
            let (model, found) = forgotten(&opened, &rounds, args, data).await?;
            told["model_hash"] = json!(model.hash().to_string());
            told["loss_on_its_rows"] = json!(found.losses);
            told["hidden"] = json!(found.hidden);
            let document = model.document(None)?;
            write(&args.out, &serde_json::to_string(&document)?)?;
            eprintln!(
                "note: the loss on these rows rose from {:.2} to {:.2}. Anyone with this model and the joint model can estimate \
                 the last local weights of {party}, with an error of {:.1} times its own contribution. Share the model only if \
                 you accept that, or add --noise. The column means still include all parties",
                found.losses[0], found.losses[1], found.hidden
            );
            format!(
                "quorate job create --from {} --parties {parties} --rounds 2",
                args.out.display()
            )
        }
        (None, Some(before)) => {
            let (model, sum) = opened.model(before).await?;
            told["model_hash"] = json!(model.hash().to_string());
            write(&args.out, &serde_json::to_string(&model.document(Some(&sum))?)?)?;
            format!("quorate job create --from {} --parties {parties}", args.out.display())
        }
        (None, None) if continues.is_some() && !taught_before => {
            // The party came with this job: the model that it continued from has no part of it.
            let earlier = continues.context("an earlier job")?;
            let earlier = find(client, &earlier.job.to_string()).await?;
            let earlier = OpenedJob::ask(client, &earlier).await?;
            let (model, sum) = earlier.model(earlier.last()).await?;
            told["model_hash"] = json!(model.hash().to_string());
            write(&args.out, &serde_json::to_string(&model.document(Some(&sum))?)?)?;
            format!("quorate job create --from {} --parties {parties}", args.out.display())
        }
        (None, None) => {
            let title = format!("{} without {party}", status.title);
            let title: String = title.chars().take(100).collect();
            let workload = opened.manifest.workload.whole().clone();
            let (k_min, colluders) = (manifest.k_min, manifest.colluders);
            let quorum = manifest.quorum.min(parties);
            let job = JobSpec::of_workload(&title, parties, workload);
            let mut job = JobSpec { quorum, k_min, colluders, ..job };
            if let Some(robust) = job.robust.as_mut().filter(|robust| robust.groups > 1) {
                robust.groups = robust.groups.min(parties / manifest.floor());
                ensure!(
                    robust.groups > 2,
                    "{parties} parties are too few for groups; create a job without robust.groups"
                );
            }
            write(&args.out, &JobFile::from(job).naming_positive().to_toml()?)?;
            format!("quorate job create {}", args.out.display())
        }
    };
    told["next"] = json!(next);
    if manifest.needs_companions() {
        eprintln!(
            "note: the others could subtract a result without {party} from this one and learn its figures. So the authorities \
             decrypt no sum over the same tables until its owner agrees (quorate party agree). Alternatively, all remaining \
             parties can take part with new rows (--data-set NAME)"
        );
    }
    if json {
        say!("{told}");
    } else {
        say!(
            "{} no longer depends on {party}. To revoke its keys and continue without it:",
            args.out.display()
        );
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
    losses.iter().for_each(|loss| eprintln!("warning: {loss}"));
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
