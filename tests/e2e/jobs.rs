//! Jobs of sums with the SDK's parties: exact, with drop-outs, late joiners and retries.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context as _, Result, bail, ensure};
use quorate_client::api::{FrozenRound, JobOutcome, JobSpec, RoundReport, SumTable};
use quorate_client::party::{PartyConfig, PartyError};
use quorate_client::store::Store;
use quorate_protocols::job::AcceptanceMinimums;
use quorate_protocols::rejection::Code;

use crate::clock::simulate;
use crate::harness::{
    Deployment, PATIENCE, TrainingGate, all_equal, check_exact, get, spec, until,
};
use crate::threshold::elgamal;

const PARTIES: [&str; 4] = ["p0", "p1", "p2", "p3"];

async fn four_party_sums(scheme: &str) -> Result<()> {
    let world = Deployment::start().await?;
    let spec = JobSpec { scheme: scheme.to_owned(), ..spec(4, 4, 12, 2) };
    let job = world.create(&spec).await?;
    let mut running = Vec::new();
    for party in PARTIES {
        running.push(world.sum(party, job, 12, |_| Ok(())).await?);
    }
    check_exact(&all_equal(running).await?, 2, 12, 4)?;
    let status = world.status(job).await?;
    assert_eq!(status.outcome, Some(JobOutcome::Done));
    assert_eq!(status.scheme, scheme);

    let base = format!("{}/v1/jobs/{job}", world.aggregator.url());
    let frozen: Vec<FrozenRound> = get(format!("{base}/frozen")).await?.json().await?;
    assert_eq!(frozen.iter().map(|f| (f.round, f.attempt)).collect::<Vec<_>>(), [(0, 0), (1, 0)]);
    assert!(frozen.iter().all(|f| f.members.len() == 4));
    let report: Vec<RoundReport> = get(format!("{base}/report")).await?.json().await?;
    assert_eq!(report.len(), 2);
    assert!(report.iter().all(|r| r.bytes_up > r.bytes_down && r.bytes_down > 0));
    // Nothing of the ciphertexts and keys is left, the sums are.
    let blobs = world.aggregator_blobs().join(job.to_string());
    until(async || !blobs.join("up").exists() && !blobs.join("keys").exists()).await?;
    let sum = get(format!("{base}/results/1/leaves")).await?;
    assert!(sum.status().is_success());
    let metrics = get(format!("{}/metrics", world.aggregator.url())).await?.text().await?;
    assert!(metrics.contains("quorate_facts_total{what=\"round.opened\"}"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn four_parties_sum_with_pad() -> Result<()> {
    four_party_sums("pad").await
}

#[tokio::test(flavor = "multi_thread")]
async fn four_parties_sum_with_ddh_mcfe() -> Result<()> {
    four_party_sums("ddh-mcfe").await
}

#[test]
fn a_drop_out_costs_no_attempt_and_a_late_joiner_is_taken_in() -> Result<()> {
    simulate(async {
        let world = Deployment::start().await?;
        let job = world.create(&spec(4, 3, 8, 4)).await?;
        let joined = TrainingGate::default();
        let mut running = Vec::new();
        for party in &PARTIES[..3] {
            let joined = joined.clone();
            // The last round waits until the party that dropped out has asked to be invited again.
            let hold = move |round| {
                if round == 2 {
                    joined.pass();
                }
                Ok(())
            };
            running.push(world.sum(party, job, 8, hold).await?);
        }
        let dropped = world.sum("p3", job, 8, |_| bail!("the disk is on fire")).await?;
        assert!(matches!(dropped.await?, Err(PartyError::Training(_))));
        until(async || world.status(job).await.is_ok_and(|status| status.opened == 2)).await?;
        let late = world.sum("p3", job, 8, |_| Ok(())).await?;
        until(async || world.status(job).await.is_ok_and(|status| status.joined.len() == 4))
            .await?;
        joined.open();
        running.push(late);
        let sums = all_equal(running).await?;
        check_exact(&sums, 4, 8, 3)?;
        let members: Vec<usize> = sums.iter().map(|sum| sum.members.len()).collect();
        assert_eq!(members, [3, 3, 3, 4]);
        assert_eq!(world.count("attempt.given-up").await?, 0);
        Ok(())
    })
}

#[test]
fn a_missed_quorum_is_tombstoned_and_retried_over_the_same_plaintexts() -> Result<()> {
    simulate(async {
        let world = Deployment::start().await?;
        let spec = JobSpec { round_timeout_seconds: 2.0, ..spec(4, 3, 8, 2) };
        let job = world.create(&spec).await?;
        let slow = TrainingGate::default();
        let trained = Arc::new(AtomicUsize::new(0));
        let mut running = Vec::new();
        for (index, party) in PARTIES.iter().enumerate() {
            let (slow, trained) = (slow.clone(), Arc::clone(&trained));
            let hold = move |round| {
                if index == 0 && round == 0 {
                    trained.fetch_add(1, Ordering::SeqCst);
                } else if index >= 2 {
                    slow.pass();
                }
                Ok(())
            };
            running.push(world.sum(party, job, 8, hold).await?);
        }
        until(async || world.count("attempt.given-up").await.is_ok_and(|count| count >= 2)).await?;
        slow.open();
        let sums = all_equal(running).await?;
        check_exact(&sums, 2, 8, 3)?;
        let base = format!("{}/v1/jobs/{job}/frozen", world.aggregator.url());
        let frozen: Vec<FrozenRound> = get(base).await?.json().await?;
        assert!(frozen[0].attempt >= 2, "{frozen:?}");
        assert_eq!(trained.load(Ordering::SeqCst), 1, "a retry must not train again");
        let facts = world.facts(&world.authorities[0]).await?;
        assert!(facts.iter().any(|audit_event| audit_event["predicate"] == "key.tombstoned"));
        Ok(())
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_manifest_below_a_minimum_is_refused_by_party_and_authority() -> Result<()> {
    let strict = AcceptanceMinimums { k_min: 3, ..AcceptanceMinimums::default() };
    let world = Deployment::with(&[AcceptanceMinimums::default(), strict.clone()]).await?;
    let job = world.create(&spec(4, 3, 8, 1)).await?;
    until(async || world.status(job).await.is_ok_and(|s| s.outcome.is_some())).await?;
    match world.status(job).await?.outcome {
        Some(JobOutcome::Failed { code, .. }) => assert_eq!(code, "MANIFEST_BELOW_MINIMA"),
        other => bail!("{other:?}"),
    }
    let url = world.authorities[1].url();
    ensure!(crate::harness::logged(&url, "MANIFEST_BELOW_MINIMA").await?);

    let world = Deployment::start().await?;
    let job = world.create(&spec(4, 3, 8, 1)).await?;
    let mut config = world.config("p0")?;
    config.minima = strict;
    let party = quorate_client::party::Party::connect(config).await?;
    match party.join(job).await {
        Err(PartyError::Refused(rejection)) => assert_eq!(rejection.code, Code::BelowMinima),
        other => bail!("{other:?}"),
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_party_that_trusts_two_authorities_joins_no_job_of_one() -> Result<()> {
    let (one, two) =
        (Deployment::with(&[AcceptanceMinimums::default()]).await?, Deployment::start().await?);
    let job = one.create(&spec(4, 3, 8, 1)).await?;
    let mut config = one.config("p0")?;
    config.authorities.push(two.authorities[1].url());
    match one.connect(config).await?.join(job).await {
        Err(PartyError::Refused(rejection)) => assert_eq!(rejection.code, Code::BelowMinima),
        other => bail!("{other:?}"),
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plaintext_given_to_one_job_enters_another_only_where_that_is_allowed() -> Result<()> {
    let world = Deployment::start().await?;
    let spec = spec(3, 3, 8, 2);
    let first = world.create(&spec).await?;
    let mut running = Vec::new();
    for party in &PARTIES[..3] {
        running.push(world.sum(party, first, 8, |_| Ok(())).await?);
    }
    check_exact(&all_equal(running).await?, 2, 8, 3)?;

    // Whoever finds out first leaves, and the job ends without it. The same numbers in another encoding are the same.
    let second = world.create(&JobSpec { modulus_bits: 32, ..spec.clone() }).await?;
    let mut running = Vec::new();
    for party in &PARTIES[..3] {
        running.push((party, world.sum(party, second, 8, |_| Ok(())).await?));
    }
    let mut refused = Vec::new();
    for (party, result) in running {
        match result.await? {
            Err(PartyError::Repeated { round: 0, before }) => {
                assert_eq!(before, first.to_string());
                refused.push(party);
            }
            Err(PartyError::Ended(JobOutcome::Failed { code, .. })) => {
                assert_eq!(code, "LABEL_REUSE");
            }
            other => bail!("{other:?}"),
        }
    }
    assert!(world.status(second).await?.submitted.is_empty());
    // Nothing of the round is left at a party, and its log says why.
    let config = world.config(refused.first().context("no party refused")?)?;
    let store = Store::open(&config.store).await?;
    assert!(!config.store.join(format!("blobs/{second}/round-0")).exists());
    let facts = store.job_facts_since(&second.to_string(), 0, 100).await?;
    assert!(facts.iter().any(|logged| logged.fact.predicate == "plaintext.repeated"));
    store.close().await;

    let third = world.create(&spec).await?;
    let mut running = Vec::new();
    for party in &PARTIES[..3] {
        let config = PartyConfig { allow_repeated_plaintexts: true, ..world.config(party)? };
        let party = world.connect(config).await?;
        running.push(Deployment::spawn_sum(party, third, 8, |_| Ok(())));
    }
    check_exact(&all_equal(running).await?, 2, 8, 3)
}

/// A party takes part whatever its numbers are. One beyond the limit voids the sum: everybody learns that, and nobody by
/// whom.
#[tokio::test(flavor = "multi_thread")]
async fn numbers_beyond_the_limit_void_the_sum_without_a_name() -> Result<()> {
    for scheme in ["pad", "rlwe", "ddh-mcfe", "secagg-plus", "elgamal"] {
        let (world, spec) = match scheme {
            "elgamal" => (Deployment::one(None).await?, elgamal(4, 1, 4, 3)),
            _ => (Deployment::start().await?, spec(4, 4, 6, 1)),
        };
        let job = world.create(&JobSpec { scheme: scheme.to_owned(), ..spec }).await?;
        let mut running = Vec::new();
        for party in PARTIES {
            let connected = world.party(party).await?;
            let value = if party == PARTIES[1] { 1001 } else { 7 };
            let vector = move |_| Ok((0..6).map(|place| value - place).collect());
            running.push(tokio::spawn(async move { connected.sum(job, vector).await }));
        }
        for task in running {
            match tokio::time::timeout(PATIENCE, task).await?? {
                Err(PartyError::Ended(JobOutcome::Failed { code, detail })) => {
                    let legal = ["CHECK_SLOT", "OVERFLOW"].contains(&code.as_str());
                    ensure!(legal && detail.contains("beyond the limits"), "{scheme}: {detail}");
                    let named = PARTIES.iter().filter(|party| detail.contains(**party)).count();
                    ensure!(named == 0 || named == PARTIES.len(), "{scheme}: {detail}");
                }
                other => bail!("{scheme}: {other:?}"),
            }
        }
        let status = world.status(job).await?;
        ensure!(status.joined.len() == 4 && status.left.is_empty(), "{scheme}: {status:?}");
    }
    Ok(())
}

/// A void contribution counts as given. Otherwise a second job with a wider limit would show whose numbers were beyond it.
#[tokio::test(flavor = "multi_thread")]
async fn numbers_that_made_a_sum_void_enter_no_other() -> Result<()> {
    let world = Deployment::start().await?;
    let mut spec = spec(3, 3, 6, 1);
    let mut first = None;
    for (max_abs, others) in [(1000, 7), (2000, 8)] {
        spec.sum = Some(SumTable { dim: 6, rounds: 1, max_abs });
        let job = world.create(&spec).await?;
        let mut running = Vec::new();
        for party in &PARTIES[..3] {
            let connected = world.party(party).await?;
            let value = if *party == PARTIES[1] { 1001 } else { others };
            running.push(tokio::spawn(async move {
                connected.sum(job, move |_| Ok(vec![value; 6])).await
            }));
        }
        for (party, task) in running.into_iter().enumerate() {
            match (tokio::time::timeout(PATIENCE, task).await??, &first) {
                (Err(PartyError::Repeated { before, .. }), Some(first)) if party == 1 => {
                    assert_eq!(before, *first);
                }
                (Err(PartyError::Ended(_)), Some(_)) if party != 1 => {}
                (Err(PartyError::Ended(_)), None) => {}
                (other, _) => bail!("p{party} at {max_abs}: {other:?}"),
            }
        }
        first = Some(job.to_string());
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_million_coordinates_are_summed_exactly_in_bounded_memory() -> Result<()> {
    const DIM: u64 = 1_000_000;
    let world = Deployment::start().await?;
    let job = world.create(&spec(3, 3, DIM, 1)).await?;
    let mut running = Vec::new();
    for party in &PARTIES[..3] {
        running.push(world.sum(party, job, DIM, |_| Ok(())).await?);
    }
    check_exact(&all_equal(running).await?, 1, DIM, 3)?;
    // All services, three parties with their vectors, and the other tests of this process.
    let status = std::fs::read_to_string("/proc/self/status")?;
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap_or("0 kB");
    let peak_kb: u64 = peak.trim().trim_end_matches(" kB").parse()?;
    ensure!(peak_kb < 1_000_000, "{peak_kb} kB at the peak");
    Ok(())
}
