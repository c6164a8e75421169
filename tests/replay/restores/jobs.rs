//! The jobs of a history, and what parties do in them.

use anyhow::{Result, ensure};
use quorate_client::api::{JobSpec, PrivacyTable, SumTable};
use quorate_client::party::DEFAULT_DATA_SET;
use quorate_client::party::{Party, PartyConfig};
use quorate_client::store::Store;
use quorate_client::trainer::TableTrainer;
use quorate_crypto::merkle::Hash;
use quorate_protocols::job::Outcome;
use quorate_protocols::policy::{Mechanism, NoiseSpec, Unit};
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{Column, ColumnKind, Schema, StatsSpec, Workload};
use quorate_runtime::internal::open_accountant;

use super::Stake;
use crate::protection::allow_any_job;
use crate::sealed::WithoutMemory;

#[derive(Clone, Copy)]
pub(super) enum PartyTask {
    Enrol,
    /// Gives a number to a sum.
    Add(Hash, i64),
    /// Gives its table to statistics.
    Count(Hash),
    /// Gives or withdraws its consent to sums without it.
    Decide(bool),
}

impl PartyTask {
    /// A new store gets the `limit` for its budget.
    pub(super) async fn run(self, config: PartyConfig, limit: Option<f64>) -> Result<()> {
        if limit.is_some() && !config.store.exists() {
            let store = Store::open(&config.store).await?;
            open_accountant(&store, limit, Some(Name::new(DEFAULT_DATA_SET)?), false).await?;
            store.close().await;
        }
        let file = config.store.with_extension("csv");
        let party = allow_any_job(Party::connect(config).await?).await?;
        match self {
            Self::Enrol => {}
            Self::Add(job, number) => drop(party.sum(job, move |_| Ok(vec![number])).await?),
            Self::Count(job) => {
                let own = &party.name().as_str()[1..];
                let rows = Vec::from_iter((10..35).map(|row| format!("{row}{own},{}", row % 2)));
                std::fs::write(&file, format!("amount,fraud\n{}\n", rows.join("\n")))?;
                let trainer = WithoutMemory(TableTrainer::new(party.name().clone(), file));
                let outcome = party.run(job, trainer).await?.outcome;
                ensure!(outcome == Outcome::Done, "{outcome:?}");
            }
            Self::Decide(agrees) => party.decide_seen_alone(agrees).await?,
        }
        party.close().await;
        Ok(())
    }
}

fn describe_noise() -> Result<NoiseSpec> {
    let (unit, mechanism, data_set) = (Unit::Record, Mechanism::Gaussian, Name::new("rows")?);
    Ok(NoiseSpec {
        unit,
        mechanism,
        multiplier: 20.0,
        clip: 10.0,
        epsilon: 5.0,
        delta: 1e-6,
        data_set,
    })
}

/// Returns a limit with room for one job.
pub(super) fn limit_budget() -> Result<f64> {
    describe_noise().map(|noise| f64::midpoint(noise.epsilon_of(1), noise.epsilon_of(2)))
}

pub(super) fn describe(stake: Stake, parties: u32) -> Result<JobSpec> {
    let sum = JobSpec::of_sum("sum", parties, SumTable { dim: 1, rounds: 1, max_abs: 9 });
    let sum = JobSpec { quorum: 2, straggler_grace_seconds: 60.0, ..sum };
    Ok(match stake {
        Stake::Guard | Stake::Consent => {
            let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 10 };
            let (columns, classes) =
                (vec![Column { name: "amount".into(), kind }], vec!["0".into(), "1".into()]);
            let schema = Schema { columns, target: "fraud".into(), classes };
            let stats = Workload::Stats(StatsSpec { schema, by: Vec::new(), max_rows: 100 });
            JobSpec {
                quorum: parties,
                exact: Some(true),
                ..JobSpec::of_workload("stats", parties, stats)
            }
        }
        Stake::Budget => {
            let NoiseSpec { unit, mechanism, multiplier, clip, epsilon, delta, data_set } =
                describe_noise()?;
            let (noise_multiplier, clip) = (Some(multiplier), Some(clip));
            let privacy =
                PrivacyTable { unit, mechanism, noise_multiplier, epsilon, delta, clip, data_set };
            JobSpec { privacy: Some(privacy), ..sum }
        }
        _ => sum,
    })
}
