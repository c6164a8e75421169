//! The privacy budget of a data set: an authority refuses a grant past it, and still does after a
//! restart.

use anyhow::{Result, bail, ensure};
use quorate_client::accountant::Books;
use quorate_client::api::{JobOutcome, JobSpec, PrivacyTable};
use quorate_client::party::{PartyConfig, PartyError};
use quorate_client::store::Batch;
use quorate_crypto::merkle::Hash;
use quorate_protocols::job::{AcceptanceMinimums, Manifest};
use quorate_protocols::policy::{JobCharges, Mechanism, NoiseSpec, Spent, Unit};
use quorate_protocols::rejection::Code;
use quorate_protocols::round::messages::Message;

use crate::harness::{Deployment, HttpAnswer, get, name, spec, until};

const PARTIES: [&str; 3] = ["p0", "p1", "p2"];

/// Two rounds whose own budget has room for both.
pub(crate) fn noised() -> JobSpec {
    let privacy = PrivacyTable {
        unit: Unit::Record,
        mechanism: Mechanism::Gaussian,
        noise_multiplier: Some(20.0),
        epsilon: 5.0,
        delta: 1e-6,
        clip: Some(10.0),
        data_set: name("rows"),
    };
    JobSpec { privacy: Some(privacy), ..spec(3, 3, 4, 2) }
}

/// An authority's own limit, with room for one of the rounds.
fn limit() -> f64 {
    let table = noised().privacy.unwrap();
    let noise = NoiseSpec {
        unit: table.unit,
        mechanism: table.mechanism,
        multiplier: table.noise_multiplier.unwrap(),
        clip: table.clip.unwrap(),
        epsilon: table.epsilon,
        delta: table.delta,
        data_set: table.data_set,
    };
    f64::midpoint(noise.epsilon_of(1), noise.epsilon_of(2))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_grant_past_the_budget_is_refused_after_a_restart_too() -> Result<()> {
    one_round_is_granted(noised()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_threshold_jobs_grant_past_the_budget_is_refused_after_a_restart_too() -> Result<()> {
    one_round_is_granted(JobSpec { scheme: "elgamal".to_owned(), ..noised() }).await
}

async fn one_round_is_granted(spec: JobSpec) -> Result<()> {
    let mut world = Deployment::one(Some(limit())).await?;
    let first = world.create(&spec).await?;
    let opened = run(&world, first).await?;
    assert_eq!(opened, 1, "one round fits the authority's limit");
    let spent = spent(&world).await?;
    assert_eq!((spent.rounds, spent.data_set), (1, name("rows")));
    ensure!(spent.zcdp > 0.1 && spent.zcdp <= limit(), "{}", spent.zcdp);
    ensure!(spent.exact.is_some_and(|exact| exact <= spent.zcdp));

    world.authorities[0].restart().await?;
    let second = world.create(&spec).await?;
    let opened = run(&world, second).await?;
    assert_eq!(opened, 0, "nothing is left for another job");
    assert_eq!(self::spent(&world).await?.rounds, 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_budget_is_not_escaped_by_exact_sums_or_another_name() -> Result<()> {
    let listed =
        AcceptanceMinimums { data_sets: vec![name("rows")], ..AcceptanceMinimums::default() };
    let world = Deployment::of(&[listed], Some(limit()), true).await?;
    let mut renamed = noised();
    renamed.privacy =
        renamed.privacy.map(|table| PrivacyTable { data_set: name("rows-2"), ..table });
    for refused in [spec(3, 3, 4, 2), renamed] {
        let job = world.create(&refused).await?;
        until(async || world.status(job).await.is_ok_and(|s| s.outcome.is_some())).await?;
        match world.status(job).await?.outcome {
            Some(JobOutcome::Failed { code, .. }) => assert_eq!(code, "MANIFEST_BELOW_MINIMA"),
            other => bail!("{other:?}"),
        }
    }
    let job = world.create(&noised()).await?;
    world.party("p0").await?.join(job).await?;
    Ok(())
}

/// Those who require noise refuse a new job whose noise hides hardly anything. One that the authority approved before goes on.
#[tokio::test(flavor = "multi_thread")]
async fn weak_noise_is_refused_in_new_jobs_only() -> Result<()> {
    let mut world = Deployment::one(None).await?;
    world.set_limits(&PARTIES, 1000.0).await?;
    let mut weak = noised();
    let faint = |table| PrivacyTable { noise_multiplier: Some(0.5), epsilon: 1000.0, ..table };
    weak.privacy = weak.privacy.map(faint);
    let approved = world.create(&weak).await?;
    let strict = AcceptanceMinimums { require_noise: true, ..AcceptanceMinimums::default() };
    let config = PartyConfig { minima: strict.clone(), ..world.config("careful")? };
    match world.connect(config).await?.join(approved).await {
        Err(PartyError::Refused(rejection)) => assert_eq!(rejection.code, Code::BelowMinima),
        other => bail!("{other:?}"),
    }
    world.party("p0").await?.join(approved).await?;

    world.authorities[0].restart_with(strict).await?;
    let mut running = Vec::new();
    for party in PARTIES {
        running.push(world.sum(party, approved, 4, |_| Ok(())).await?);
    }
    for party in running {
        assert_eq!(party.await??.len(), 2);
    }
    let new = world.create(&weak).await?;
    until(async || world.status(new).await.is_ok_and(|s| s.outcome.is_some())).await?;
    match world.status(new).await?.outcome {
        Some(JobOutcome::Failed { code, .. }) => assert_eq!(code, "MANIFEST_BELOW_MINIMA"),
        other => bail!("{other:?}"),
    }
    Ok(())
}

/// Runs a job until it fails for its budget; says how many rounds were opened.
async fn run(world: &Deployment, job: Hash) -> Result<u32> {
    let mut running = Vec::new();
    for party in PARTIES {
        let mut config = world.config(party)?;
        config.allow_repeated_plaintexts = true;
        let party = world.connect(config).await?;
        running.push(Deployment::spawn_sum(party, job, 4, |_| Ok(())));
    }
    until(async || world.status(job).await.is_ok_and(|s| s.outcome.is_some())).await?;
    for task in running {
        ensure!(task.await?.is_err(), "a party got sums that were refused");
    }
    let status = world.status(job).await?;
    match status.outcome {
        Some(JobOutcome::Failed { code, .. }) => assert_eq!(code, "BUDGET_SPENT"),
        other => bail!("{other:?}"),
    }
    ensure!(crate::harness::logged(&world.authorities[0].url(), "BUDGET_SPENT").await?);
    Ok(status.opened)
}

/// What the authority's account of the data set says.
pub(crate) async fn spent(world: &Deployment) -> Result<Spent> {
    let url = format!("{}/v1/budget?delta=1e-6", world.authorities[0].url());
    let mut all: Vec<Spent> = get(url).await?.error_for_status()?.json().await?;
    ensure!(all.len() == 1, "{all:?}");
    Ok(all.remove(0))
}

/// After a recovery, a dishonest service can list a future job as paid. The rounds of that job would then cost nothing.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_job_that_imported_accounts_list_is_rejected() -> Result<()> {
    let mut world = Deployment::one(Some(limit())).await?;
    let job = world.create(&noised()).await?;
    let approved = world.party("p0").await?.manifest(job).await?;
    let [paid, empty, unlisted] = ["paid", "empty", "unlisted"]
        .map(|title| Manifest { title: title.to_owned(), ..Manifest::clone(&approved) });
    let noise = NoiseSpec { multiplier: 1e4, ..approved.charge(0).unwrap().noise };
    let mut books = Books::default();
    for (job, rounds) in [(paid.hash(), 2), (empty.hash(), 0), (job, 1)] {
        books.add(&name("rows"), job, &JobCharges::in_full(&noise, 0..rounds));
    }
    world.authorities[0].restart_after(books.write(Batch::new())).await?;
    let url = format!("{}/v1/jobs", world.authorities[0].url());
    let register = |manifest: Manifest| {
        HttpAnswer::post(url.clone(), Message::Register(Box::new(manifest)).to_wire())
    };
    for manifest in [paid, empty] {
        assert_eq!(register(manifest).await?.code(), "BUDGET_SPENT");
    }
    // A job that was approved before it was charged can be registered again.
    for manifest in [unlisted, Manifest::clone(&approved)] {
        assert_eq!(register(manifest).await?.status, 200);
    }
    Ok(())
}
