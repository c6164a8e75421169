//! Implements `quorate party budget`.

use std::path::PathBuf;

use anyhow::ensure;
use clap::Args;
use quorate_client::internal::{
    Decision, count_trainings, find_default_budget, is_month, name_month, upgrade_policy,
};
use quorate_client::party::DEFAULT_DATA_SET;
use quorate_protocols::job::Protection;
use quorate_protocols::policy::Spent;
use quorate_protocols::wire::Name;
use quorate_runtime::accountant::Accountant;
use quorate_runtime::internal::{find_restore_time, fix_limit, has_lost_trainings, list_limits};
use quorate_service::say;

use super::super::key::{inspect, open};
use super::StoreArgs;

#[derive(Debug, Args)]
pub(super) struct BudgetArgs {
    /// Store folder of the party.
    #[arg(long, value_name = "DIR")]
    store: PathBuf,
    /// New limit on the total epsilon of the data set, at delta 1e-6. Until it is set, jobs over vectors stop at 10.
    /// For other jobs, it can only lower the budget of `quorate party decide --private`.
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
    let decision = Decision::peek(&store).await?;
    let (store, name) = match limit {
        Some(_) => open(store, &store_args).await?,
        None => inspect(store, &store_args).await?,
    };
    if let Some(limit) = limit {
        ensure!(limit.is_finite() && limit >= 0.0, "--limit is {limit}; it must be at least 0");
        let data_set = Name::new(data_set.as_deref().unwrap_or(DEFAULT_DATA_SET))?;
        decision.iter().try_for_each(|own| check_tightening(own, &data_set, limit))?;
        upgrade_policy(&store).await?;
        fix_limit(&store, &data_set, limit).await?;
    }
    let (spent, mut limits) = (Accountant::spent(&store, delta).await?, list_limits(&store).await?);
    let trainings = count_trainings(&store).await?;
    let restored = find_restore_time(&store).await?;
    let is_monthly = decision.as_ref().is_some_and(|own| own.months.is_some());
    if !is_monthly && has_lost_trainings(&store, DEFAULT_DATA_SET).await? {
        limits.entry(DEFAULT_DATA_SET.to_owned()).or_insert(0.0);
    }
    let decided = match &decision {
        Some(decision) => decision.epsilon,
        None => Some(find_default_budget(&store).await?),
    };
    if let Some(budget) = decided.filter(|_| decision.as_ref().is_some_and(bounds_all_jobs)) {
        limits.values_mut().for_each(|own| *own = own.min(budget));
    }
    if json {
        let mut shown = serde_json::json!({ "party": name, "spent": spent, "limits": limits });
        if !trainings.is_empty() {
            shown["sealed_trainings"] = serde_json::json!(trainings);
        }
        decided.into_iter().for_each(|limit| shown["decided_limit"] = limit.into());
        if restored.is_some() {
            shown["restored"] = true.into();
        }
        say!("{shown}");
        return Ok(());
    }
    if spent.is_empty() && trainings.is_empty() {
        say!("{name}: nothing was spent");
    }
    for Spent { data_set, rounds, rho, delta, zcdp, exact } in spent {
        let exact = exact.map_or(String::new(), |exact| format!(", exact {exact:.4}"));
        say!(
            "{data_set}: {rounds} rounds, rho {rho:.6}, epsilon {zcdp:.4}{exact} at delta {delta:e}"
        );
    }
    for (data_set, count) in trainings {
        say!("{data_set}: {count} sealed training{}", if count == 1 { "" } else { "s" });
    }
    for (data_set, limit) in limits {
        say!("{data_set}: the limit is epsilon {limit}");
    }
    decided.into_iter().for_each(|limit| say!("the policy's budget for a row is epsilon {limit}"));
    if let Some(at_ms) = restored {
        let months = at_ms.filter(|_| is_monthly).map(|at| format!(" up to {}", name_month(at)));
        say!(
            "this store was restored, and may lack jobs; its budgets{} are closed, unless --limit \
             has reopened them",
            months.unwrap_or_default()
        );
    }
    Ok(())
}

/// Returns whether the policy's budget bounds every job, so that a higher limit has no effect.
fn bounds_all_jobs(decision: &Decision) -> bool {
    !decision.allows_any_job() && !decision.consents.contains(&Protection::Vectors)
}

/// Rejects a limit that would have no effect under a decision.
fn check_tightening(decision: &Decision, data_set: &Name, limit: f64) -> anyhow::Result<()> {
    let Some(decided) = decision.epsilon.filter(|_| bounds_all_jobs(decision)) else {
        return Ok(());
    };
    ensure!(
        limit <= decided,
        "--limit is {limit}, but the policy's budget is {decided}; raise that with `quorate party decide --private`"
    );
    match decision.months {
        _ if decision.consents.contains(&Protection::Payments) => {}
        Some(_) => ensure!(
            is_month(data_set.as_str()),
            "this party has a budget for each month; name one, as in --data-set 2026-06"
        ),
        None => ensure!(
            data_set.as_str() == DEFAULT_DATA_SET,
            "all rows of this party share one budget; omit --data-set"
        ),
    }
    Ok(())
}
