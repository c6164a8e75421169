//! A vertical job through real services: rows aligned, a model trained over columns of three parties, rows
//! without a label scored; with services and parties that die on the way.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use anyhow::{Context as _, Result, bail, ensure};
use quorate_client::accountant::Accountant;
use quorate_client::api::{JobOutcome, JobSpec};
use quorate_client::learn::metrics::auc;
use quorate_client::party::{PartyError, VerticalFinished};
use quorate_client::store::{Store, folder};
use quorate_client::table::Table;
use quorate_client::{PolicyChange, Protection};
use quorate_crypto::dp::account::{epsilon_zcdp, rho_of_sigma, sigma_for_zcdp};
use quorate_crypto::merkle::Hash;
use quorate_models::vertical::block::features;
use quorate_protocols::fedv::linear::FEATURE_BITS;
use quorate_protocols::job::AcceptanceMinimums;
use quorate_protocols::policy::{OWNER_DELTA, Spent};
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::workload::{
    Block, Column, ColumnKind, LabelPrivacy, TargetKind, VerticalModel, VerticalSpec, Workload,
};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};
use tokio::task::JoinHandle;

use crate::at_rest::list_remains;
use crate::clock::{simulate, spawn_role};
use crate::harness::{Deployment, PATIENCE, get, name, unlocked, until};

pub(crate) const PARTIES: [&str; 3] = ["bank", "bureau", "network"];
/// Rows that all parties hold, and those of them without a label.
const COMMON: u32 = 300;
const UNLABELLED: u32 = 60;

pub(crate) fn spec(epochs: u32, labels: LabelPrivacy) -> VerticalSpec {
    let number = |name: &str| Column {
        name: name.to_owned(),
        kind: ColumnKind::Numeric { offset: 0.0, scale_log2: 3 },
    };
    let block = |party: &str, columns: &[&str]| Block {
        party: name(party),
        columns: columns.iter().map(|column| number(column)).collect(),
    };
    VerticalSpec {
        blocks: vec![
            block("bank", &["limit"]),
            block("bureau", &["late", "loans"]),
            block("network", &["spent", "paid", "noise"]),
        ],
        holder: name("bank"),
        target: "default".to_owned(),
        target_kind: TargetKind::Classes(vec!["no".to_owned(), "yes".to_owned()]),
        identifiers: vec!["id".to_owned()],
        model: VerticalModel::Logistic { taylor: false },
        l2: 1e-3,
        selection: 0.0,
        epochs,
        batch: 60,
        learning_rate: 0.5,
        momentum: 0.5,
        labels,
        static_features: false,
        lone_changes: false,
        max_rows: 1000,
    }
}

fn value(id: u32, column: u64) -> f64 {
    let mut rng = ChaCha20Rng::seed_from_u64(u64::from(id) * 100 + column);
    f64::from(rng.next_u32()) / f64::from(u32::MAX) * 4.0 - 2.0
}

/// The truth about a row: what the parties' columns explain together.
fn defaults(id: u32) -> bool {
    value(id, 0) + 2.0 * value(id, 1) - value(id, 2) + value(id, 3) > 0.0
}

/// A party's file: the common rows and 20 of its own, in an order of its own, one of them twice.
fn file(party: usize) -> Result<Table> {
    Ok(Table::parse(text(party)?.as_bytes())?)
}

pub(crate) fn text(party: usize) -> Result<String> {
    let own = 1000 * (u32::try_from(party)? + 1);
    let mut ids: Vec<u32> = (0..COMMON).chain(own..own + 20).chain([own]).collect();
    let mut rng = ChaCha20Rng::seed_from_u64(party as u64);
    for last in (1..ids.len()).rev() {
        ids.swap(last, rng.next_u32() as usize % (last + 1));
    }
    let mut text =
        ["id,limit,default\n", "id,late,loans\n", "id,spent,paid,noise\n"][party].to_owned();
    for id in ids {
        // Each party spells identifiers its own way.
        let written = if party == 1 { format!(" C{id:05}") } else { format!("c{id:05}") };
        match party {
            0 => {
                let label = match (id < UNLABELLED, defaults(id)) {
                    (true, _) => "",
                    (false, true) => "yes",
                    (false, false) => "no",
                };
                writeln!(text, "{written},{},{label}", value(id, 0))?;
            }
            1 => writeln!(text, "{written},{},{}", value(id, 1), value(id, 2))?,
            _ => writeln!(text, "{written},{},{},{}", value(id, 3), value(id, 4), value(id, 5))?,
        }
    }
    Ok(text)
}

pub(crate) type VerticalTask = JoinHandle<Result<VerticalFinished, PartyError>>;

pub(crate) async fn start(world: &Deployment, job: Hash, party: usize) -> Result<VerticalTask> {
    start_with(world, job, party, &text(party)?).await
}

pub(crate) async fn start_with(
    world: &Deployment,
    job: Hash,
    party: usize,
    text: &str,
) -> Result<VerticalTask> {
    start_agreeing(world, job, party, text, true).await
}

/// With so few columns, a party's score gives one of them away, so it finishes only if it `agrees`.
async fn start_agreeing(
    world: &Deployment,
    job: Hash,
    party: usize,
    text: &str,
    agrees: bool,
) -> Result<VerticalTask> {
    let connected = world.party(PARTIES[party]).await?;
    connected.set_seen_alone(agrees);
    let table = Table::parse(text.as_bytes())?;
    Ok(spawn_role(PARTIES[party], async move { connected.run_vertical(job, table).await }))
}

pub(crate) async fn create(world: &Deployment, spec: VerticalSpec) -> Result<Hash> {
    // Later editions also score the labelled rows, for the stacked model.
    let job = JobSpec::of_workload("vertical", 3, Workload::Vertical(spec));
    world.create(&JobSpec { vertical_edition: Some(1), ..job }).await
}

/// What the label holder scored is the sum over all parties' final weights, to the bit, and ranks the rows
/// it has no label for.
pub(crate) fn check(spec: &VerticalSpec, ended: &BTreeMap<usize, VerticalFinished>) -> Result<f64> {
    let holder = &ended[&0];
    ensure!(holder.rows.len() == COMMON as usize, "{} common rows", holder.rows.len());
    ensure!(holder.scores.len() == UNLABELLED as usize, "{} scores", holder.scores.len());
    let mut sums: BTreeMap<u32, i128> = BTreeMap::new();
    let mut ids = BTreeMap::new();
    for (party, finished) in ended {
        let table = file(*party)?;
        let rows: Vec<usize> = finished.rows.iter().map(|row| *row as usize).collect();
        let block = spec.block(&name(PARTIES[*party])).context("a block")?;
        let features = features(&table, block, &rows, &vec![true; rows.len()])?;
        for (position, row) in (0u32..).zip(&rows) {
            // Every party has the same row at every position.
            let id = table.text(*row, 0).trim().to_lowercase();
            let known = ids.entry(position).or_insert_with(|| id.clone());
            ensure!(*known == id, "position {position} is {known} and {id}");
            let own = features.row(position).iter().zip(finished.weights.fixed());
            let sum: i128 = own.map(|(x, w)| i128::from(*x) * i128::from(*w)).sum();
            let bias = finished.weights.bias().first().copied().unwrap_or(0);
            *sums.entry(position).or_default() += sum + (i128::from(bias) << FEATURE_BITS);
        }
    }
    let (mut scores, mut truth) = (Vec::new(), Vec::new());
    for (position, score) in &holder.scores {
        ensure!(i128::from(score[0]) == sums[position], "the score of position {position}");
        let id: u32 = ids[position].trim_start_matches('c').parse()?;
        ensure!(id < UNLABELLED, "{id} has a label");
        scores.push(score[0] as f64);
        truth.push(defaults(id));
    }
    Ok(auc(&scores, &truth))
}

pub(crate) async fn end(
    running: Vec<(usize, VerticalTask)>,
) -> Result<BTreeMap<usize, VerticalFinished>> {
    let mut ended = BTreeMap::new();
    for (party, task) in running {
        let finished = tokio::time::timeout(PATIENCE, task).await???;
        ensure!(finished.outcome == Outcome::Done, "{:?}", finished.outcome);
        ended.insert(party, finished);
    }
    Ok(ended)
}

#[tokio::test(flavor = "multi_thread")]
async fn three_parties_train_over_their_columns_and_score_rows() -> Result<()> {
    let world = Deployment::start().await?;
    let spec = spec(3, LabelPrivacy::Visible);
    let job = create(&world, spec.clone()).await?;
    let mut running = Vec::new();
    for party in 0..3 {
        running.push((party, start(&world, job, party).await?));
    }
    let ended = end(running).await?;
    let area = check(&spec, &ended)?;
    assert!(area > 0.95, "AUC {area}");
    // 240 rows with a label are four batches of 60 an epoch; 60 rows without are one.
    assert_eq!(world.status(job).await?.opened, 13);
    assert_eq!((ended[&1].batches, ended[&2].batches), (12, 12));
    assert_eq!(world.count("batch.burned").await?, 0);
    // Each passive party uploads one message for a batch, and the label holder none.
    assert_eq!(world.count("party.submitted").await?, 2 * 13);
    // Nothing of the ciphertexts is left.
    let blobs = world.aggregator_blobs().join(job.to_string());
    until(async || !blobs.join("up").exists()).await?;
    // A run returns the result again until the caller has saved it. Then no row remains.
    assert_eq!(start(&world, job, 0).await?.await??.scores, ended[&0].scores);
    for party in PARTIES {
        world.party(party).await?.erase_rows(job, &Outcome::Done).await?;
        // Only the party's part of the model stays, for scoring jobs.
        let store = world.config(party)?.store;
        assert_eq!(list_remains(&store).await?, ["vertical-weights"], "{party}");
        let records = folder::records(&store, "vertical-weights").await?;
        let keys = Vec::from_iter(records.into_iter().map(|record| record.0));
        assert_eq!(keys, [format!("part/{job}")], "{party}");
    }
    assert!(matches!(start(&world, job, 0).await?.await?, Err(PartyError::Config(_))));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn services_and_parties_die_and_the_scores_are_still_exact() -> Result<()> {
    let mut world = Deployment::start().await?;
    let noise = LabelPrivacy::Noise { epsilon: 8.0, delta: 1e-5 };
    let spec = VerticalSpec { static_features: true, ..spec(3, noise) };
    let job = create(&world, spec.clone()).await?;
    let mut running = Vec::new();
    for party in 0..3 {
        running.push((party, start(&world, job, party).await?));
    }
    for (opened, victim) in [(1, 1), (2, 0), (4, 2), (6, 1)] {
        until(async || world.status(job).await.is_ok_and(|status| status.opened >= opened)).await?;
        let (_, task) = running.remove(victim);
        task.abort();
        let _ = task.await;
        if opened == 2 {
            world.aggregator.restart().await?;
        }
        if opened == 4 {
            world.authorities[1].restart().await?;
        }
        let again = start(&world, job, victim).await?;
        running.insert(victim, (victim, again));
    }
    let ended = end(running).await?;
    check(&spec, &ended)?;
    assert_eq!(world.status(job).await?.opened, 13);
    Ok(())
}

/// The bureau's score mostly follows its column `late`.
#[test]
fn a_party_sends_no_revealing_final_scores_without_consent() -> Result<()> {
    simulate(async {
        let world = Deployment::start().await?;
        let expect_stop = async |job| {
            let stopped = start_agreeing(&world, job, 1, &text(1)?, false).await?.await?;
            let Err(PartyError::RevealingScores(why)) = stopped else { bail!("the party goes on") };
            ensure!(why.contains("column late: your score explains"), "{why}");
            Ok(())
        };
        let spec = spec(3, LabelPrivacy::Visible);
        let job = create(&world, spec.clone()).await?;
        let mut running =
            vec![(0, start(&world, job, 0).await?), (2, start(&world, job, 2).await?)];
        // A restart does not get past the check.
        for _ in 0..2 {
            expect_stop(job).await?;
            let status = world.status(job).await?;
            assert_eq!((status.opened, status.outcome), (12, None));
        }
        running.push((1, start(&world, job, 1).await?));
        check(&spec, &end(running).await?)?;
        expect_stop(create(&world, spec.to_scoring(job.into())).await?).await
    })
}

/// What one, and what two jobs cost whose labels are hidden within epsilon 4, at the delta of an owner's
/// limit.
fn cost(jobs: u32) -> f64 {
    epsilon_zcdp(f64::from(jobs) * rho_of_sigma(sigma_for_zcdp(4.0, 1, 1e-5)), OWNER_DELTA)
}

async fn failed(world: &Deployment, job: Hash) -> Result<String> {
    Ok(failure(world, job).await?.0)
}

async fn failure(world: &Deployment, job: Hash) -> Result<(String, String)> {
    until(async || world.status(job).await.is_ok_and(|s| s.outcome.is_some())).await?;
    match world.status(job).await?.outcome {
        Some(JobOutcome::Failed { code, detail }) => Ok((code, detail)),
        other => bail!("{other:?}"),
    }
}

/// The noise on labels is in the account of their holder and of the authority, once for the whole job; a
/// job for which there is no room is refused by either, before rows are aligned.
#[tokio::test(flavor = "multi_thread")]
async fn label_noise_is_charged_and_a_later_job_past_the_budget_is_refused() -> Result<()> {
    let limit = f64::midpoint(cost(1), cost(2));
    let world = Deployment::one(Some(limit)).await?;
    let spec = spec(2, LabelPrivacy::Noise { epsilon: 4.0, delta: 1e-5 });
    let job = create(&world, spec.clone()).await?;
    let holder = world.connect_as_stored(world.config("bank")?).await?;
    let consents = [Protection::Vertical].into();
    holder
        .decide(&PolicyChange { private: Some(limit), consents, ..PolicyChange::default() })
        .await?;
    let table = file(0)?;
    let mut running = vec![(0, tokio::spawn(async move { holder.run_vertical(job, table).await }))];
    for party in 1..3 {
        running.push((party, start(&world, job, party).await?));
    }
    end(running).await?;
    let url = format!("{}/v1/budget?delta=1e-6", world.authorities[0].url());
    let spent: Vec<Spent> = get(url).await?.error_for_status()?.json().await?;
    assert_eq!(spent.len(), 1, "{spent:?}");
    assert_eq!((spent[0].data_set.as_str(), spent[0].rounds), ("labels.bank", 1));
    assert!((spent[0].zcdp - cost(1)).abs() < 1e-6, "{}", spent[0].zcdp);
    for (party, accounts) in PARTIES.into_iter().zip([1, 0, 0]) {
        unlocked(&world.config(party)?.store).await?;
        let store = Store::open(&world.config(party)?.store).await?;
        let own = Accountant::spent(&store, 1e-6).await?;
        store.close().await;
        assert_eq!(own.len(), accounts, "{party}: {own:?}");
        assert!(own.iter().all(|own| own.zcdp == spent[0].zcdp), "{party}: {own:?}");
    }
    // The authority has no room for the same again; visible labels it does not take at all.
    let again = create(&world, spec.clone()).await?;
    assert_eq!(failed(&world, again).await?, "BUDGET_SPENT");
    let shown = create(&world, VerticalSpec { labels: LabelPrivacy::Visible, ..spec }).await?;
    assert_eq!(failed(&world, shown).await?, "MANIFEST_BELOW_MINIMA");
    Ok(())
}

/// An authority that comes back with higher minimums opens no further batch.
#[tokio::test(flavor = "multi_thread")]
async fn raised_minima_bind_a_running_vertical_job() -> Result<()> {
    let mut world = Deployment::one(None).await?;
    let job = create(&world, spec(200, LabelPrivacy::Visible)).await?;
    let mut running = Vec::new();
    for party in 0..3 {
        running.push(start(&world, job, party).await?);
    }
    until(async || world.status(job).await.is_ok_and(|status| status.opened >= 1)).await?;
    let raised = AcceptanceMinimums { require_noise: true, ..AcceptanceMinimums::default() };
    world.authorities[0].restart_with(raised).await?;
    assert_eq!(failed(&world, job).await?, "MANIFEST_BELOW_MINIMA");
    for task in running {
        let ended = tokio::time::timeout(PATIENCE, task).await???;
        assert!(matches!(ended.outcome, Outcome::Failed(_)), "{:?}", ended.outcome);
    }
    for party in PARTIES {
        assert_eq!(list_remains(&world.config(party)?.store).await?, [""; 0], "{party}");
    }
    assert!(matches!(start(&world, job, 0).await?.await?, Err(PartyError::Ended(_))));
    Ok(())
}

/// Rows that nobody else has, a file without a column of the job, parties that never come: the job ends, and
/// says why.
#[test]
fn a_vertical_job_that_cannot_go_on_ends_with_its_reason() -> Result<()> {
    simulate(async {
        let world = Deployment::start().await?;
        let spec = spec(2, LabelPrivacy::Visible);
        let job = create(&world, spec.clone()).await?;
        let mut running = vec![start(&world, job, 0).await?, start(&world, job, 1).await?];
        // One party writes other identifiers.
        let other = text(2)?.replace("\nc", "\nx");
        running.push(start_with(&world, job, 2, &other).await?);
        let (code, detail) = failure(&world, job).await?;
        assert_eq!(code, "NOTHING_COMMON");
        ensure!(
            detail
                .contains("no row is common to all parties; check that bank, bureau, network use"),
            "{detail}"
        );
        for task in running {
            assert!(matches!(task.await?, Err(PartyError::Ended(_))));
        }

        let job = create(&world, spec.clone()).await?;
        let others = [start(&world, job, 0).await?, start(&world, job, 1).await?];
        let unfit = text(2)?.replace("paid", "payed");
        let unfit = start_with(&world, job, 2, &unfit).await?;
        assert!(matches!(unfit.await?, Err(PartyError::Training(_))));
        let (code, detail) = failure(&world, job).await?;
        assert_eq!(code, "PARTY_LEFT");
        ensure!(detail.contains("network left: it takes no part"), "{detail}");
        let left = world.status(job).await?.left;
        assert_eq!(left.iter().map(|left| left.party.as_str()).collect::<Vec<_>>(), ["network"]);
        for task in others {
            let _ = tokio::time::timeout(PATIENCE, task).await??;
        }

        let lonely = JobSpec {
            round_timeout_seconds: 4.0,
            max_attempts: 2,
            ..JobSpec::of_workload("vertical", 3, Workload::Vertical(spec))
        };
        let job = world.create(&lonely).await?;
        let lone = start(&world, job, 0).await?;
        let (code, detail) = failure(&world, job).await?;
        assert_eq!(code, "BELOW_FLOOR");
        let says =
            "for bureau, network; here: bank; the job needs its label holder bank and 2 others";
        ensure!(detail.contains(says), "{detail}");
        assert!(matches!(lone.await?, Err(PartyError::Ended(_))));
        Ok(())
    })
}
