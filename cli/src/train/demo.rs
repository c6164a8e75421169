//! Runs the vertical and the payments demo: a training as by `quorate train`, with faults and a check.

use std::path::Path;

use anyhow::{Context as _, ensure};
use quorate_client::internal::{JoinedModel, PairedScores};
use quorate_client::table::Table;
use quorate_demo::command::DemoArgs;
use quorate_demo::staged::{DemoParty, DemoTruth, KnownColumns, ResultHashes, StagedDemo};
use quorate_launcher::job::AggregatorClient;
use quorate_launcher::supervisor::until_stopped;
use quorate_models::payments::record::read_payments;
use quorate_protocols::wire::Name;
use quorate_runtime::service::Service;
use quorate_service::say;
use serde_json::json;

use super::NO_PROTECTION;
use super::banks::Bank;
use super::job::{BankResult, LocalJob};
use super::vertical::read_parts;
use crate::dossier::{Dossier, LocalRun};
use crate::gains::{GainTable, Gains};

/// The average precision by which joint trees may be below the label holder's own.
const TOLERANCE: f64 = 0.01;

/// Runs any demo.
///
/// # Errors
/// When something that the demo promises did not hold, or its flags do not go together.
pub(crate) async fn run(args: DemoArgs) -> anyhow::Result<()> {
    match quorate_demo::command::run(args).await? {
        Some(demo) => until_stopped(Box::pin(run_staged(demo))).await,
        None => Ok(()),
    }
}

async fn run_staged(mut demo: StagedDemo) -> anyhow::Result<()> {
    let banks = Vec::from_iter(demo.parties.iter().map(to_bank));
    let create =
        async |service: &Service| AggregatorClient::from(service.clone()).create(&demo.job).await;
    let mut job = LocalJob::start(
        &demo.harness.program,
        demo.harness.out.clone(),
        demo.job.threshold.is_some(),
        create,
    )
    .await?;
    job.faults = std::mem::take(&mut demo.faults);
    let results = job.run(&banks, "training the model").await?;
    let scores = match &demo.truth {
        DemoTruth::Columns(known) => pair_column_scores(&job, &banks, known, &results[0]).await?,
        DemoTruth::Payments { lost_bank } => {
            pair_payment_scores(&demo.parties[0], lost_bank.as_ref(), &results[0])?
        }
    };
    if job.faults.left() > 0 {
        say!("faults not injected because the job finished first: {}", job.faults.left());
    }
    let manifest = job.followed.manifest().clone();
    let states = job.fleet.states();
    let faults = std::mem::take(&mut job.happened);
    drop(job);

    let hashes = demo.repeat_in_the_clear(&manifest, &states).await?;
    let gains = Gains::judge(vec![scores]);
    let table =
        GainTable::of_one_bank(&banks[0].title, &gains, "whose labels the job has not seen");
    match &table {
        Some(table) => say!("\n{}\n{}", table.to_text(), table.verdict),
        None => say!(
            "\nthe model's quality is not measured, because that needs held-out rows of each class"
        ),
    }
    let compared = hashes.as_ref().map(|hashes| [hashes.encrypted.as_str(), &hashes.plain]);
    let mut dossier = Dossier::of_demo(&manifest.title, compared, &faults);
    dossier.add_local_run(LocalRun {
        caveat: NO_PROTECTION,
        protection: manifest.describe_protection(),
        warnings: Vec::from_iter(gains.warn_of_loss()),
        advice: None,
        gains: table.unwrap_or_default(),
        validation: None,
        contributions: Vec::new(),
    });
    let summary = json!({
        "protocol": if manifest.is_payments() { "pv4fad" } else { "fedv" },
        "model_hash": hashes.as_ref().map(|hashes| &hashes.encrypted),
        "plain_model_hash": hashes.as_ref().map(|hashes| &hashes.plain),
        "comparison": gains.all,
        "faults": faults,
        "seconds": demo.harness.elapsed().as_secs_f64(),
    });
    demo.write_reports(&dossier.to_html(), &summary)?;
    demo.harness.finish(|out| judge(out, hashes, &gains))
}

fn to_bank(party: &DemoParty) -> Bank {
    let name = party.name.to_string();
    Bank {
        title: name.clone(),
        label: name.clone(),
        name,
        data: party.data(),
        reading: party.flags.clone(),
        schema: None,
    }
}

/// Returns the scores of the rows whose labels were hidden. Fails unless the job has aligned the rows of a plain join.
async fn pair_column_scores(
    job: &LocalJob,
    banks: &[Bank],
    known: &KnownColumns,
    holder: &BankResult,
) -> anyhow::Result<PairedScores> {
    let KnownColumns { tables, seen, hidden } = known;
    let aligned = holder.people.map_or(0, |[common, _]| common as usize);
    let joined = seen.len() + hidden.len();
    ensure!(
        aligned == joined,
        "{aligned} rows were aligned, but a join of the files gives {joined}"
    );
    let model = JoinedModel::new(read_parts(job, banks).await?, Vec::new(), &tables[0], seen)?;
    Ok(model.pair_scores(tables, [seen, hidden])?)
}

/// Returns the scores that the network has written. Fails if the job has lost another bank than the faults have stopped.
fn pair_payment_scores(
    network: &DemoParty,
    lost_bank: Option<&Name>,
    result: &BankResult,
) -> anyhow::Result<PairedScores> {
    let expected = Vec::from_iter(lost_bank.map(Name::to_string));
    ensure!(
        result.lost == expected,
        "the banks {:?} dropped out instead of {expected:?}; see each bank's log.txt",
        result.lost
    );
    let payments = read_payments(&network.data())?;
    let scores = Table::read(&network.scores())?;
    ensure!(scores.rows() > 0, "no payment has a score; see the network's log.txt");
    let mut pairs = Vec::new();
    for line in 0..scores.rows() {
        let read = |name: &str| scores.position(name).map(|column| scores.text(line, column));
        let row: usize = read("row")?.parse()?;
        let payment = payments.get(row.wrapping_sub(1)).context("a score belongs to no payment")?;
        pairs.push((payment.anomalous, [read("alone")?.parse()?, read("score")?.parse()?]));
    }
    Ok(PairedScores::of_two_classes(pairs.into_iter()))
}

/// Fails unless the result equals that in the clear. Trees have no such reference, so they must not lose to the model alone.
fn judge(out: &Path, hashes: Option<ResultHashes>, gains: &Gains) -> anyhow::Result<()> {
    say!("report: {}", out.join("report.html").display());
    let Some(ResultHashes { encrypted, plain }) = hashes else {
        let gain = gains.all.context("the trees cannot be checked without held-out rows of each class; choose another --fold")?;
        let [alone, joint] = gain.compared;
        let loss = alone - joint;
        ensure!(
            loss <= TOLERANCE,
            "the joint model's average precision is {loss:.3} below the label holder's own; try a larger --label-epsilon"
        );
        say!("no worse than the label holder's own model, within {TOLERANCE}: yes");
        return Ok(());
    };
    say!("model hash  {encrypted}  through the services, encrypted");
    say!("model hash  {plain}  separate process, plaintext");
    ensure!(
        encrypted == plain,
        "the results differ; run `quorate plain --config {}` again, and see each process's log.txt",
        out.join("plain.json").display()
    );
    say!("bit-for-bit equal to the plaintext reference: yes");
    Ok(())
}
