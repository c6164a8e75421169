//! Finds the authorities that kept models need.

use quorate_protocols::aggregator::AggregatorMachine;
use quorate_protocols::fedv::aggregator::VerticalAggregatorJob;
use quorate_protocols::internal::{ForestId, PaymentsKind};
use quorate_protocols::job::{AuthorityKey, Outcome};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::aggregator::AggregatorJob;
use quorate_protocols::stored::Stored;
use quorate_protocols::workload::Workload;
use quorate_runtime::internal::KeptModel;
use quorate_runtime::store::Store;
use quorate_service::http::problem::Answer;

use super::Aggregator;
use super::records::{ROUNDS_JOB, VERTICAL_JOB};

/// Returns the authorities that a new job names: all, or for scoring payments the one that keeps the model's tally.
pub(super) async fn choose_authorities(
    aggregator: &Aggregator,
    workload: &Workload,
) -> Answer<Vec<AuthorityKey>> {
    let mut all =
        Vec::from_iter(aggregator.authorities.all()?.iter().map(|known| known.info.key()));
    let Workload::Payments(spec) = workload else { return Ok(all) };
    let PaymentsKind::Scoring(forest) = spec.kind() else { return Ok(all) };
    let jobs = aggregator.driver.jobs().await?;
    // Without the training, the job gets the first by name, and the parties check that.
    let Some(training) = jobs.iter().find(|job| ForestId::from(**job) == forest) else {
        return Ok(all);
    };
    let find_keeper = |machine: &AggregatorJob| machine.manifest().authorities.first().cloned();
    let Some(keeper) = aggregator.driver.read(training, find_keeper).await? else { return Ok(all) };
    all.retain(|authority| authority.name == keeper.name);
    if all.is_empty() {
        let why = format!(
            "the forest {forest} scores only with authority {}, which this aggregator no longer uses; train again",
            keeper.name
        );
        return Err(Rejection::new(Code::KeysRetired, why).into());
    }
    Ok(all)
}

/// Returns the models that the finished trainings in an aggregator's store have kept.
///
/// # Errors
/// Failures of the store.
pub async fn list_kept_models(store: &Store) -> anyhow::Result<Vec<KeptModel>> {
    let mut models = list_of_kind::<AggregatorJob>(store, ROUNDS_JOB).await?;
    models.extend(list_of_kind::<VerticalAggregatorJob>(store, VERTICAL_JOB).await?);
    Ok(models)
}

async fn list_of_kind<M: AggregatorMachine + Stored>(
    store: &Store,
    kind: &str,
) -> anyhow::Result<Vec<KeptModel>> {
    let mut models = Vec::new();
    for id in store.list_machines(kind).await? {
        let Some((_, state)) = store.load_machine(kind, &id).await? else { continue };
        // An unreadable job must not keep the operator from retiring a lost authority.
        let Ok(machine) = M::from_state(&state) else { continue };
        if machine.outcome() == Some(&Outcome::Done) {
            models.extend(KeptModel::of_training(machine.manifest()));
        }
    }
    Ok(models)
}
