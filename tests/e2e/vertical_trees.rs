//! Boosted trees over columns through real services: restarts, later scores, and the consent in a job of two parties.

use std::fmt::Write as _;

use anyhow::Result;
use quorate_client::api::{Hex32, JobSpec};
use quorate_client::learn::metrics::auc;
use quorate_client::party::{PartyError, VerticalTreesFinished};
use quorate_client::store::{Batch, Store};
use quorate_client::table::Table;
use quorate_crypto::merkle::Hash;
use quorate_protocols::job::Outcome;
use quorate_protocols::rejection::Code;
use quorate_protocols::wire::encode;
use quorate_protocols::workload::{LabelPrivacy, VerticalTrees, Workload};
use quorate_simulation::vertical::trees::TreePlan;
use tokio::task::JoinHandle;

use crate::at_rest::list_remains;
use crate::clock::run_alone;
use crate::harness::{Deployment, PATIENCE, name, unlocked, until};

const ROWS: u32 = 500;
/// The rows from this one on have no label.
const LABELLED: usize = 400;

fn plan(parties: usize) -> TreePlan {
    let trees =
        VerticalTrees { trees: 12, depth: 3, learning_rate: 0.4, ..VerticalTrees::default() };
    let labels = LabelPrivacy::Noise { epsilon: 8.0, delta: 1e-5 };
    TreePlan { trees, labels, ..TreePlan::generate(1, (parties, 1), ROWS) }
}

/// Returns a party's table from row `first` on. It has a target only if it begins with the first row.
fn table(plan: &TreePlan, party: usize, first: usize) -> Result<Table> {
    let has_target = party == 0 && first == 0;
    let mut text = if has_target { "id,x,target\n" } else { "id,x\n" }.to_owned();
    for row in first..ROWS as usize {
        let label = match (has_target, row < LABELLED) {
            (false, _) => "",
            (true, false) => ",",
            (true, true) => [",no", ",yes"][plan.classes[row] as usize],
        };
        writeln!(text, "c{row},{}{label}", plan.columns[party][0].1[row])?;
    }
    Ok(Table::parse(text.as_bytes())?)
}

async fn create(world: &Deployment, plan: &TreePlan) -> Result<Hash> {
    let parties = u32::try_from(plan.columns.len())?;
    let job = JobSpec::of_workload("trees", parties, Workload::Vertical(plan.spec()));
    world.create(&job).await
}

type TreeTask = JoinHandle<Result<VerticalTreesFinished, PartyError>>;

async fn start(
    world: &Deployment,
    job: Hash,
    (party, table): (usize, Table),
    agrees: bool,
) -> Result<TreeTask> {
    let connected = world.party(&format!("party-{party}")).await?;
    connected.set_seen_alone(agrees);
    Ok(tokio::spawn(async move { connected.run_vertical_trees(job, table).await }))
}

async fn end(running: Vec<TreeTask>) -> Result<Vec<VerticalTreesFinished>> {
    let mut ended = Vec::new();
    for task in running {
        let finished = tokio::time::timeout(PATIENCE, task).await???;
        assert_eq!(finished.outcome, Outcome::Done);
        ended.push(finished);
    }
    Ok(ended)
}

/// Returns the label holder's scores by row of the plan.
fn by_row(holder: &VerticalTreesFinished, first: usize) -> Vec<(usize, f64)> {
    let mut scores: Vec<(usize, f64)> =
        holder.scored.iter().map(|row| row + first).zip(holder.scores.iter().copied()).collect();
    scores.sort_by_key(|(row, _)| *row);
    scores
}

#[test]
fn trees_survive_restarts_and_score_the_same_rows_alike_later() -> Result<()> {
    run_alone(async {
        let area = restart_and_score().await?;
        assert!(area > 0.88, "AUC {area}");
        Ok(())
    })
}

async fn train_three_parties() -> Result<(Deployment, TreePlan, Hash)> {
    let world = Deployment::one(None).await?;
    let plan = plan(3);
    let job = create(&world, &plan).await?;
    let mut running = Vec::new();
    for party in 0..3 {
        running.push(start(&world, job, (party, table(&plan, party, 0)?), true).await?);
    }
    end(running).await?;
    Ok((world, plan, job))
}

mod long {
    /// A test's seed would hide a restarted role that derives other secrets.
    #[tokio::test(flavor = "multi_thread")]
    async fn trees_with_secret_noise_survive_restarts() -> anyhow::Result<()> {
        super::restart_and_score().await.map(drop)
    }
}

/// Trains through restarts, scores the same rows in a later job, and returns their AUC.
async fn restart_and_score() -> Result<f64> {
    let (mut world, plan) = (Deployment::start().await?, plan(3));
    let job = create(&world, &plan).await?;
    let mut running = Vec::new();
    for party in 0..3 {
        running.push(start(&world, job, (party, table(&plan, party, 0)?), true).await?);
    }
    for (opened, victim) in [(2, 1), (4, 0)] {
        until(async || world.status(job).await.is_ok_and(|status| status.opened >= opened)).await?;
        let task = running.remove(victim);
        task.abort();
        let _ = task.await;
        if victim == 0 {
            world.aggregator.restart().await?;
        } else {
            world.authorities[1].restart().await?;
        }
        running.insert(victim, start(&world, job, (victim, table(&plan, victim, 0)?), true).await?);
    }
    let ended = end(running).await?;
    assert_eq!(ended.iter().map(|own| own.part.trees.len()).collect::<Vec<_>>(), [4, 4, 4]);
    let scores = by_row(&ended[0], 0);
    let (values, truth): (Vec<f64>, Vec<bool>) =
        scores.iter().map(|(row, score)| (*score, plan.classes[*row] == 1)).unzip();
    assert_eq!(scores.len(), 100);
    // The other parties' Shapley values add up to the score that the label holder has opened. Each party rounds by up to 1/512.
    let reasons =
        [ended[1].reasons(&table(&plan, 1, 0)?)?, ended[2].reasons(&table(&plan, 2, 0)?)?];
    for (place, opened) in ended[0].others.iter().enumerate() {
        let sum: f64 = reasons.iter().flat_map(|own| &own.rows[place]).sum();
        assert!((sum - opened).abs() < 1.0 / 256.0 + 1e-6, "{sum}, {opened}");
    }

    // A later job needs the trees, but no row of the training.
    for party in ["party-0", "party-1", "party-2"] {
        world.party(party).await?.erase_rows(job, &Outcome::Done).await?;
        assert_eq!(list_remains(&world.config(party)?.store).await?, [""; 0], "{party}");
    }
    let later = TreePlan {
        trees: VerticalTrees { trees_of: Some(job.into()), ..plan.trees },
        ..plan.clone()
    };
    let job = create(&world, &later).await?;
    let mut running = Vec::new();
    for party in 0..3 {
        running.push(start(&world, job, (party, table(&plan, party, LABELLED)?), true).await?);
    }
    let holder = end(running).await?.remove(0);
    assert_eq!(by_row(&holder, LABELLED), scores);
    // The result alone suffices for the model file, so no request follows the last model.
    assert_eq!(holder.part.document(&holder.manifest)?["job"], Hex32::from(job).to_string());
    assert_eq!(world.status(job).await?.opened, 1);
    Ok(auc(&values, &truth))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_party_cosigns_the_logs_at_the_end_of_a_job_of_trees() -> Result<()> {
    let (world, _, _) = train_three_parties().await?;
    let folder = world.config("party-2")?.store;
    unlocked(&folder).await?;
    let store = Store::open(&folder).await?;
    assert!(!store.list_records("log-checkpoint", "").await?.is_empty());
    store.close().await;
    Ok(())
}

/// Otherwise the cosignature's time would show how long the last model took, which depends on the labels without noise.
#[tokio::test(flavor = "multi_thread")]
async fn the_label_holder_cosigns_before_it_trains_the_last_model() -> Result<()> {
    const CHECKPOINT: &str = "log-checkpoint";
    let (world, plan, job) = train_three_parties().await?;
    let folder = world.config("party-0")?.store;
    unlocked(&folder).await?;
    let store = Store::open(&folder).await?;
    // Without the other parties' scores, the label holder fails before it reaches the last model.
    let forget = Batch::new().del_records("vertical-tree-scores", "").del_records(CHECKPOINT, "");
    store.commit(forget).await?;
    store.close().await;

    let again = start(&world, job, (0, table(&plan, 0, 0)?), true).await?;
    assert!(tokio::time::timeout(PATIENCE, again).await??.is_err());
    unlocked(&folder).await?;
    let store = Store::open(&folder).await?;
    assert!(!store.list_records(CHECKPOINT, "").await?.is_empty());
    store.close().await;
    Ok(())
}

/// Otherwise the party would score later with fewer trees than in the training, and the difference would be its own score.
#[tokio::test(flavor = "multi_thread")]
async fn a_party_keeps_no_trees_for_scoring_if_the_job_ends_before_its_scores() -> Result<()> {
    const PART: &str = "vertical-tree-part";
    let (world, plan, job) = train_three_parties().await?;
    let folder = world.config("party-2")?.store;
    unlocked(&folder).await?;
    let store = Store::open(&folder).await?;
    assert_eq!(store.list_records(PART, "").await?.len(), 1);
    // Without these records, the party has not sent a score when the aggregator announces the end.
    let forget = Batch::new().del_records(PART, "").del_records("vertical-tree-rosters", "");
    store.commit(forget).await?;
    store.close().await;

    end(vec![start(&world, job, (2, table(&plan, 2, 0)?), true).await?]).await?;
    unlocked(&folder).await?;
    let store = Store::open(&folder).await?;
    assert!(store.list_records(PART, "").await?.is_empty());
    store.close().await;
    Ok(())
}

/// Otherwise the remaining authority, the aggregator and the label holder could decrypt the party's own scores.
#[tokio::test(flavor = "multi_thread")]
async fn a_party_rejects_a_scoring_job_that_lacks_an_authority_of_the_training() -> Result<()> {
    let (world, plan) = (Deployment::one(None).await?, plan(3));
    let job = create(&world, &plan).await?;
    let mut running = Vec::new();
    for party in 0..3 {
        running.push(start(&world, job, (party, table(&plan, party, 0)?), true).await?);
    }
    let mut part = end(running).await?.remove(2).part;
    assert_eq!(part.authorities, [name("a0")]);
    // An honest authority would not approve such a job, so the test changes the party's record of the training.
    part.authorities.push(name("a1"));
    let (folder, id) = (world.config("party-2")?.store, Hex32::from(job));
    unlocked(&folder).await?;
    let store = Store::open(&folder).await?;
    store
        .commit(Batch::new().put_record("vertical-tree-part", &id.to_string(), encode(&part)))
        .await?;
    store.close().await;

    let trees = VerticalTrees { trees_of: Some(id), ..plan.trees };
    let later = create(&world, &TreePlan { trees, ..plan.clone() }).await?;
    let task = start(&world, later, (2, table(&plan, 2, LABELLED)?), true).await?;
    let Err(PartyError::Refused(rejection)) = tokio::time::timeout(PATIENCE, task).await?? else {
        panic!("the party does not reject the job")
    };
    assert_eq!(rejection.code, Code::BadManifest);
    assert!(rejection.detail.contains("had a0, a1"), "{rejection}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_of_two_parties_needs_the_consent_of_the_party_without_labels() -> Result<()> {
    let (world, plan) = (Deployment::one(None).await?, plan(2));
    let job = create(&world, &plan).await?;
    let refused = start(&world, job, (1, table(&plan, 1, 0)?), false).await?.await?;
    assert!(
        matches!(refused, Err(PartyError::Refused(rejection)) if rejection.code == Code::BelowMinima)
    );
    let job = create(&world, &plan).await?;
    let mut running = Vec::new();
    for party in 0..2 {
        running.push(start(&world, job, (party, table(&plan, party, 0)?), party == 1).await?);
    }
    assert_eq!(end(running).await?[0].scores.len(), 100);
    Ok(())
}

/// Each party has one column, so its score gives that column away.
#[test]
fn a_party_sends_no_revealing_scores_without_consent() -> Result<()> {
    run_alone(async {
        let (world, plan) = (Deployment::one(None).await?, plan(3));
        let run = async |plan: &TreePlan, first: usize, agrees: bool| {
            let (job, mut running) = (create(&world, plan).await?, Vec::new());
            for party in 0..3 {
                let own = (party, table(plan, party, first)?);
                running.push(start(&world, job, own, party == 1 || agrees).await?);
            }
            anyhow::Ok((job, running))
        };
        let expect_stop = async |mut running: Vec<TreeTask>| {
            let stopped = tokio::time::timeout(PATIENCE, running.remove(2)).await??;
            let Err(PartyError::RevealingScores(why)) = stopped else {
                panic!("the party goes on")
            };
            assert!(why.contains("your score explains"), "{why}");
            assert!(running.iter().all(|task| !task.is_finished()));
            anyhow::Ok(running)
        };
        let (job, running) = run(&plan, 0, false).await?;
        let mut running = expect_stop(running).await?;
        running.push(start(&world, job, (2, table(&plan, 2, 0)?), true).await?);
        end(running).await?;
        let trees = VerticalTrees { trees_of: Some(job.into()), ..plan.trees };
        let waiting = run(&TreePlan { trees, ..plan.clone() }, LABELLED, false).await?.1;
        expect_stop(waiting).await?.iter().for_each(TreeTask::abort);
        Ok(())
    })
}
