//! Means of real vectors, one call a round: equal to plain arithmetic, with banks that have converged, drop out
//! and come back.

use anyhow::{Context as _, Result, bail, ensure};
use quorate_client::api::{AverageTable, JobOutcome, JobSpec, PrivacyTable};
use quorate_client::party::{Mean, Party, PartyError, Rounds};
use quorate_client::values::VectorValues;
use quorate_crypto::fixed::{FixedPoint, round_half_even_div};
use quorate_crypto::merkle::Hash;
use quorate_protocols::policy::{Mechanism, Unit};
use quorate_protocols::workload::DEFAULT_CODE;

use crate::clock::run_alone;
use crate::harness::{Deployment, PATIENCE, name};

const DIM: usize = 40;
const ROUNDS: u32 = 60;
const BANKS: [(&str, u64); 3] = [("a", 100), ("b", 2_500), ("c", 37)];

fn job(table: AverageTable) -> JobSpec {
    JobSpec::of_average("means", 3, table)
}

/// What a bank makes of the mean: `b` has converged from the start, the others go on.
fn trained(bank: &str, round: u32, weights: &mut [f32]) {
    let bias = f32::from(bank.as_bytes()[0]) / 100.0;
    for (i, weight) in weights.iter_mut().enumerate() {
        let i = f32::from(u16::try_from(i).unwrap());
        *weight = match bank {
            "b" => i / 7.0,
            _ => {
                *weight * 0.9 + bias * (i - 20.0 + f32::from(u16::try_from(round).unwrap())) / 50.0
            }
        };
    }
}

/// The plain computation: the same rounding of each value, sums of whole numbers, one division.
fn plain(code: FixedPoint, vectors: &[(Vec<f32>, u64)]) -> Vec<f32> {
    let rows: u64 = vectors.iter().map(|(_, rows)| rows).sum();
    let one = |i: usize| {
        let sum: i128 = vectors
            .iter()
            .map(|(values, rows)| {
                let value = code.encode_one(f64::from(values[i])).unwrap();
                i128::from(value) * i128::from(*rows)
            })
            .sum();
        let mean = round_half_even_div(sum, i128::from(rows)).unwrap();
        #[expect(clippy::cast_possible_truncation, reason = "weights are of single precision")]
        let mean = code.decode(i64::try_from(mean).unwrap()) as f32;
        mean
    };
    (0..DIM).map(one).collect()
}

/// A bank's loop, which begins again where it was.
async fn bank(party: Party, job: Hash, rows: u64, until: u32) -> Result<Vec<f32>> {
    let me = party.entry().party.to_string();
    let mut weights = vec![0f32; DIM];
    let mut rounds = party.rounds(job).await?;
    rounds.latest_mean(&mut weights).await?;
    while rounds.is_open() && rounds.next_round() < until {
        trained(&me, rounds.next_round(), &mut weights);
        let mean = rounds.average(&mut weights, rows).await?;
        ensure!(mean.members.len() == 3 && mean.rows == 2_637, "{mean:?}");
    }
    if until == ROUNDS {
        // The end is told as often as it is asked for.
        for _ in 0..2 {
            let more = rounds.average(&mut weights.clone(), rows).await;
            ensure!(matches!(more, Err(PartyError::Ended(JobOutcome::Done))), "{more:?}");
        }
        rounds.finish().await?;
    }
    Ok(weights)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn means_equal_plain_arithmetic_while_a_bank_stands_still_and_another_comes_back()
-> Result<()> {
    let world = Deployment::start().await?;
    let table = AverageTable { dim: DIM as u64, rounds: ROUNDS, max_rows: 10_000 };
    let job = world.create(&job(table)).await?;
    let mut running = Vec::new();
    for (party, rows) in BANKS {
        let connected = world.party(party).await?;
        // One bank stops in the middle, without a word, and comes back.
        let until = if party == "c" { 23 } else { ROUNDS };
        running.push((party, tokio::spawn(bank(connected, job, rows, until))));
    }
    let (_, stopped) = running.pop().context("three banks")?;
    tokio::time::timeout(PATIENCE, stopped).await???;
    // The others wait for it.
    let waits = world.status(job).await?;
    ensure!(waits.opened == 23 && waits.outcome.is_none(), "{waits:?}");
    let connected = world.party("c").await?;
    running.push(("c", tokio::spawn(bank(connected, job, BANKS[2].1, ROUNDS))));

    let mut expected = vec![0f32; DIM];
    for round in 0..ROUNDS {
        let one = |(party, rows): (&str, u64)| {
            let mut weights = expected.clone();
            trained(party, round, &mut weights);
            (weights, rows)
        };
        expected = plain(DEFAULT_CODE, &BANKS.map(one));
    }
    for (party, task) in running {
        let weights = tokio::time::timeout(PATIENCE, task).await???;
        ensure!(weights == expected, "{party} has another mean");
    }
    Ok(())
}

/// One round of three banks; the values that each has afterwards.
async fn one_round(
    world: &Deployment,
    job: Hash,
    vectors: [Vec<f64>; 3],
) -> Result<Vec<(Mean, Vec<f64>)>> {
    let mut running = Vec::new();
    for ((party, _), mut values) in BANKS.into_iter().zip(vectors) {
        let connected = world.party(party).await?;
        running.push(tokio::spawn(async move {
            let mut rounds = connected.rounds(job).await?;
            let mean = rounds.average(&mut values, 1).await?;
            Ok::<_, PartyError>((mean, values))
        }));
    }
    let mut all = Vec::new();
    for task in running {
        all.push(tokio::time::timeout(PATIENCE, task).await???);
    }
    Ok(all)
}

#[test]
fn what_does_not_fit_is_an_error_and_noise_hides_a_party() -> Result<()> {
    run_alone(async {
        let world = Deployment::start().await?;
        let exact = job(AverageTable { dim: 3, rounds: 1, max_rows: 5 });
        let id = world.create(&exact).await?;
        let party = world.party("a").await?;
        let mut rounds: Rounds = party.rounds(id).await?;
        for (values, rows, what) in [
            (vec![0.0, 0.0, f64::NAN], 1, "value 2 is not a number"),
            (vec![0.0, 0.0], 1, "2 values"),
            (vec![0.0; 3], 0, "max_rows"),
        ] {
            let mut given = values.clone();
            let refused = rounds.average(&mut given, rows).await.unwrap_err().to_string();
            ensure!(refused.contains(what), "{refused}");
        }
        ensure!(rounds.sum(VectorValues::Integers(&[1, 2])).await.is_err());
        drop((rounds, party));
        for (large, rows, what) in
            [(65.0, 1, "65 is beyond clip, which is 64 (value 1)"), (1.0, 6, "max_rows")]
        {
            let id = world.create(&exact).await?;
            let mut running = Vec::new();
            for (party, _) in BANKS {
                let (connected, own) = (world.party(party).await?, party == "b");
                running.push(tokio::spawn(async move {
                    let mut values = [0.5, if own { large } else { rows as f64 }, 0.0];
                    let mut rounds = connected.rounds(id).await?;
                    rounds.average(&mut values, if own { rows } else { 1 }).await
                }));
            }
            for (task, (party, _)) in running.into_iter().zip(BANKS) {
                match tokio::time::timeout(PATIENCE, task).await?? {
                    Err(PartyError::VoidSum { round: 0, why }) if party == "b" => {
                        ensure!(why.contains(what), "{why}");
                    }
                    Err(PartyError::Ended(JobOutcome::Failed { code, .. })) if party != "b" => {
                        assert_eq!(code, "CHECK_SLOT");
                    }
                    other => bail!("{party}: {other:?}"),
                }
            }
            let status = world.status(id).await?;
            ensure!(status.joined.len() == 3 && status.left.is_empty(), "{status:?}");
        }

        for (spec, what) in [
            (JobSpec { quorum: 2, ..exact.clone() }, "quorum"),
            (with_noise(exact.clone(), Unit::Record), "max_rows"),
        ] {
            let refused = format!("{:#}", world.create(&spec).await.unwrap_err());
            ensure!(refused.contains(what), "{refused}");
        }
        let noisy = job(AverageTable { dim: 3, rounds: 1, max_rows: 1 });
        let refused = world.create(&with_noise(noisy.clone(), Unit::Record)).await.unwrap_err();
        ensure!(format!("{refused:#}").contains("party"), "{refused:#}");
        let id = world.create(&with_noise(noisy, Unit::Party)).await?;
        let all =
            one_round(&world, id, [vec![0.5, 0.0, 0.0], vec![0.0, 0.5, 0.0], vec![0.0; 3]]).await?;
        let (mean, values) = &all[0];
        ensure!(mean.rows == 3 && all.iter().all(|(_, other)| other == values), "{all:?}");
        // Noise of the size of the clip, and not of a fixed-point word.
        let off = (values[0] - 0.5 / 3.0).abs() + (values[1] - 0.5 / 3.0).abs() + values[2].abs();
        ensure!(off > 1e-6 && off < 60.0, "{values:?}");
        Ok(())
    })
}

fn with_noise(spec: JobSpec, unit: Unit) -> JobSpec {
    let privacy = PrivacyTable {
        unit,
        mechanism: Mechanism::Gaussian,
        noise_multiplier: Some(1.0),
        epsilon: 20.0,
        delta: 1e-6,
        clip: Some(1.0),
        data_set: name("weights"),
    };
    JobSpec { privacy: Some(privacy), ..spec }
}
