//! The network in a job that keeps no forest: it trains on the first days, and scores a sample of the others.

use std::sync::Arc;

use quorate_models::internal::{ForestTraining, find_count_sigma, find_sides, spread_classes};
use quorate_models::payments::model::PRIOR_ROWS;
use quorate_models::payments::record::Payment;
use quorate_models::payments::reference::replay::PaymentsReplay;
use quorate_protocols::pv4fad::forest::{ForestCells, LeafScores, ONE, PooledRule, Prior};
use quorate_protocols::pv4fad::network::{NetworkJob, Reaching};
use quorate_protocols::pv4fad::{PaymentsJob, QueryAnswer};
use quorate_protocols::rejection::{Code, Rejection};
use rand_core::Rng as _;

use super::network::NetworkRun;
use super::plan::{PlannedQuery, QueryRows, TrainingRows, draw_seeds, group_queries, tabulate};
use super::presence::report_while;
use super::{PaymentsFinished, PreparedJobKey};
use crate::api::Hex32;
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::horizontal::job::JoinedJob;
use crate::input::payments::NetworkTask;
use crate::policy::key_rules::load_rules;
use crate::work::off_thread;

/// What scores are made of once the version is trained.
struct ScoreParts {
    /// The forest's scores without banks.
    alone: LeafScores,
    joint: JointScores,
}

enum JointScores {
    /// The forest's scores by class.
    Open(LeafScores),
    /// In a strict job: how pooled counts move the scores without banks.
    Strict(PooledRule),
}

impl ScoreParts {
    fn new(
        training: &ForestTraining,
        machine: &NetworkJob,
        counted: &[bool],
    ) -> Result<Self, Rejection> {
        let (job, shares, forest) = (machine.job(), machine.noise_shares(), &training.forest);
        let no_flags = ForestCells::new(forest);
        let prior = Prior::new(PRIOR_ROWS, None);
        let alone = LeafScores::new(forest, &training.count(counted), &no_flags, prior);
        if job.strict {
            let rule = PooledRule::new(job.trees.into(), job.pooled_sigma(shares));
            return Ok(Self { alone, joint: JointScores::Strict(rule) });
        }
        let counts = machine.counts().unwrap_or_default();
        let leaves = training.score_leaves(counted, counts, find_count_sigma(job, shares));
        let leaves = leaves.map_err(|error| Rejection::new(Code::WrongState, error.to_string()))?;
        Ok(Self { alone, joint: JointScores::Open(leaves) })
    }

    fn score_alone(&self, training: &ForestTraining, row: usize) -> u64 {
        let [clean, ..] = self.alone.of(&training.forest, training.columns.row(row));
        clean
    }

    fn ask(
        &self,
        training: &ForestTraining,
        all: &[Payment],
        query: &PlannedQuery,
        answer: QueryAnswer,
    ) -> Result<QueryRows, Rejection> {
        let (ForestTraining { forest, columns, .. }, rows) = (training, query.rows.iter().copied());
        Ok(match &self.joint {
            JointScores::Open(leaves) => {
                let row = |row: usize| {
                    let by_pair = spread_classes(leaves.of(forest, columns.row(row)));
                    tabulate(&all[row], by_pair, answer)
                };
                QueryRows::Open(rows.map(row).collect::<Result<_, _>>()?)
            }
            JointScores::Strict(rule) => {
                let row = |row: usize| {
                    let cells = |leaf: u32| {
                        let leaf = u16::try_from(leaf).unwrap_or(0);
                        [2 * leaf + 1, 2 * leaf]
                    };
                    let own = self.score_alone(training, row);
                    let leaves = forest.leaves(columns.row(row)).map(cells).collect();
                    Ok(Reaching { accounts: find_sides(&all[row])?.accounts, leaves, own })
                };
                QueryRows::Strict(rows.map(row).collect::<Result<_, Rejection>>()?, *rule)
            }
        })
    }
}

/// Trains and scores until the job ends.
pub(super) async fn run(
    run: &JoinedJob<'_>,
    answer: QueryAnswer,
    job: PaymentsJob,
    keys: Arc<PreparedJobKey>,
    task: NetworkTask,
) -> Result<PaymentsFinished, PartyError> {
    let (identity, of) = (Arc::clone(&run.peers.keys.identity), job.clone());
    let rules = load_rules(&run.peers.store, &run.manifest).await?;
    let planned = off_thread(move || {
        let (NetworkTask { payments: all, score }, (seeds, mut rng)) =
            (task, draw_seeds(&of, &identity)?);
        let training = ForestTraining::of_first_days(&all, &of, seeds, rules);
        let training = training.map_err(|error| PartyError::Config(error.to_string()))?;
        let rows = TrainingRows::new(&of, &identity, training.list_rows(&all)?)?;
        let mut scored = training.sample.test.clone();
        for last in (1..scored.len()).rev() {
            let product = u128::from(rng.next_u64()) * (last as u128 + 1);
            scored.swap(last, usize::try_from(product >> 64).unwrap_or(last));
        }
        scored.truncate(score.min(usize::try_from(of.queries.total).unwrap_or(usize::MAX)));
        scored.sort_unstable();
        let queries = group_queries(of.queries, scored.into_iter().map(|row| (row, &all[row])))?;
        Ok((Arc::new(rows), training, seeds, queries, all))
    });
    let planned = report_while(run.peers, "training the network's own model", planned).await?;
    let (rows, training, seeds, queries, all) = super::leave_if_unfit(run, planned).await?;
    let mut course = NetworkRun::open(run, job, keys, Arc::clone(&rows)).await?;
    let counted = course.train().await?;
    let parts = counted.as_ref().map(|rows| ScoreParts::new(&training, course.machine(), rows));
    let parts = parts.transpose()?;
    if let Some(parts) = &parts {
        course.score(&queries, &|query| parts.ask(&training, &all, query, answer), None).await?;
    }
    let (outcome, mut network) = course.finish(&queries, answer).await?;
    if let Some(parts) = &parts {
        let alone = network.scores.iter().map(|(row, _)| parts.score_alone(&training, *row));
        network.alone = alone.map(|score| score as f64 / ONE as f64).collect();
    }
    if !network.unscored.is_empty() {
        let (count, scored) = (network.unscored.len(), network.scores.len());
        let detail = format!(
            "{count} of {} queried payments have no score, because a bank was away or a query limit was reached",
            count + scored
        );
        run.peers.report(&PartyEvent::DataNote { detail });
    }
    network.replay = run.policy.insecure.replayable.then(|| PaymentsReplay {
        forest_seed: Hex32(seeds.joint),
        model_seed: seeds.alone,
        rows: (0..rows.listed.sides.len())
            .filter_map(|payment| rows.layout.row(payment))
            .map(|row| hex::encode(row.0))
            .collect(),
        counted: counted.unwrap_or_default(),
        scored: network.scores.iter().map(|(row, _)| *row).collect(),
    });
    Ok(PaymentsFinished { outcome, network: Some(network) })
}
