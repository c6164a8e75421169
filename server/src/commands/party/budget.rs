//! Implements `quorate party budget`.

use std::path::PathBuf;

use anyhow::ensure;
use clap::Args;
use quorate_client::party::DEFAULT_DATA_SET;
use quorate_protocols::policy::Spent;
use quorate_protocols::wire::Name;
use quorate_runtime::accountant::Accountant;
use quorate_runtime::internal::{fix_limit, has_lost_trainings, list_limits};
use quorate_service::say;

use super::super::key::{inspect, open};
use super::StoreArgs;

#[derive(Debug, Args)]
pub(super) struct BudgetArgs {
    /// Store folder of the party.
    #[arg(long, value_name = "DIR")]
    store: PathBuf,
    /// New limit on the total epsilon of the data set, at delta 1e-6. Until it is set, jobs with `format = 2` stop at 10.
    #[arg(long, value_name = "EPSILON")]
    limit: Option<f64>,
    /// Data set whose limit is set, as in `quorate party --data-set`.
    #[arg(long, value_name = "NAME", requires = "limit")]
    data_set: Option<String>,
    /// Delta at which epsilon is stated.
    #[arg(long, default_value_t = 1e-6)]
    pub(super) delta: f64,
    /// Output as JSON.
    #[arg(long)]
    pub(super) json: bool,
    #[command(flatten)]
    store_args: StoreArgs,
}

pub(super) async fn run(args: BudgetArgs) -> anyhow::Result<()> {
    let BudgetArgs { store, limit, data_set, delta, json, store_args } = args;
    ensure!(delta > 0.0 && delta <= 0.5, "delta is {delta}; it must be positive and at most 0.5");
    let (store, name) = match limit {
        Some(_) => open(store, &store_args).await?,
        None => inspect(store, &store_args).await?,
    };
    if let Some(limit) = limit {
        ensure!(limit.is_finite() && limit >= 0.0, "--limit is {limit}; it must be at least 0");
        let data_set = Name::new(data_set.as_deref().unwrap_or(DEFAULT_DATA_SET))?;
        fix_limit(&store, &data_set, limit).await?;
    }
    let (spent, mut limits) = (Accountant::spent(&store, delta).await?, list_limits(&store).await?);
    if has_lost_trainings(&store, DEFAULT_DATA_SET).await? {
        limits.entry(DEFAULT_DATA_SET.to_owned()).or_insert(0.0);
    }
    if json {
        say!("{}", serde_json::json!({ "party": name, "spent": spent, "limits": limits }));
        return Ok(());
    }
    if spent.is_empty() {
        say!("{name}: nothing was spent");
    }
    for Spent { data_set, rounds, rho, delta, zcdp, exact } in spent {
        let exact = exact.map_or(String::new(), |exact| format!(", exact {exact:.4}"));
        say!(
            "{data_set}: {rounds} rounds, rho {rho:.6}, epsilon {zcdp:.4}{exact} at delta {delta:e}"
        );
    }
    for (data_set, limit) in limits {
        say!("{data_set}: the limit is epsilon {limit}");
    }
    Ok(())
}
