//! Records what the label holder opens in a linear job, and what it would open if the scores had no noise.

use quorate_protocols::fedv::linear::{PartyWeights, own_products, residuals};
use quorate_protocols::job::Manifest;
use quorate_protocols::round::aggregator::Outcome;

use super::{PartySim, RunPlan, VerticalSimulation, spec_of};

/// The passive parties' summed scores of some rows.
pub struct OpenedScores {
    /// The rows, by their number in the plan.
    pub rows: Vec<u32>,
    /// Their scores at scale 2^36, one output after the other.
    pub others: Vec<i64>,
}

/// What a label holder knows of the other parties after a job.
pub struct HolderView {
    /// The training batches.
    pub batches: Vec<OpenedScores>,
    /// The final scores of all rows, in the plan's order. A job with several outputs opens those of its labelled rows only in
    /// a later scoring job.
    pub last: OpenedScores,
    /// The same with the label holder's own part.
    pub joint: Vec<i64>,
}

/// Two views of one job, with the same first weights, batches and label noise.
pub struct HolderViews {
    /// What the parties' machines have sent.
    pub real: HolderView,
    /// The same training in plaintext, without noise on the scores.
    pub without_noise: HolderView,
}

/// Runs a job without faults, whose manifest `edit` changes first.
///
/// # Panics
/// If the job fails, or a final score is not exact.
#[must_use]
pub fn observe(seed: u64, plan: RunPlan, edit: impl FnOnce(&mut Manifest)) -> HolderViews {
    let mut world = VerticalSimulation::with_manifest(seed, plan, edit);
    while world.job().outcome().is_none() {
        world.step();
    }
    assert_eq!(world.job().outcome(), Some(&Outcome::Done));
    let weights = Vec::from_iter(world.parties.iter().map(|party| party.weights.clone()));
    for ((row, output), opened) in &world.scores {
        assert_eq!(*opened, sum_scores(&world.parties, &weights, &[*row])[*output as usize]);
    }
    let opened = world.opened.iter().map(|batch| batch.others.clone()).collect();
    HolderViews { real: make_view(&world, opened, &weights), without_noise: repeat_exactly(&world) }
}

fn sum_scores(parties: &[PartySim], weights: &[PartyWeights], rows: &[u32]) -> Vec<i64> {
    let mut sums = vec![0; rows.len() * weights[0].outputs()];
    for (party, weights) in parties.iter().zip(weights) {
        let scores = weights.scores(&party.features, rows);
        sums.iter_mut().zip(scores.iter()).for_each(|(sum, score)| *sum += score);
    }
    sums
}

fn repeat_exactly(world: &VerticalSimulation) -> HolderView {
    let spec = spec_of(&world.manifest);
    let holder = &world.parties[0];
    let targets = holder.targets.as_ref().unwrap();
    let mut weights = Vec::from_iter(world.parties.iter().map(|party| {
        let seed = party.participant(&world.manifest).weights_seed();
        let has_bias = party.name == holder.name;
        PartyWeights::initial(&seed, party.features.columns(), spec.outputs(), has_bias)
    }));
    let mut opened = Vec::new();
    for batch in &world.opened {
        let rows = &batch.rows;
        opened.push(sum_scores(&world.parties[1..], &weights[1..], rows));
        let scores = sum_scores(&world.parties, &weights, rows);
        let seed = holder.participant(&world.manifest).noise_seed(batch.fields.position());
        let residuals = residuals(spec, targets, rows, &scores, &seed).unwrap();
        for (party, weights) in world.parties.iter().zip(&mut weights) {
            let products = own_products(&party.features, rows, &residuals);
            weights.step(spec, rows.len(), &products, &residuals);
        }
    }
    make_view(world, opened, &weights)
}

fn make_view(
    world: &VerticalSimulation,
    opened: Vec<Vec<i64>>,
    weights: &[PartyWeights],
) -> HolderView {
    let (numbers, _) = world.parties[0].aligned.as_ref().unwrap();
    let batches = world.opened.iter().zip(opened).map(|(batch, others)| {
        let rows = batch.rows.iter().map(|position| numbers[*position as usize]).collect();
        OpenedScores { rows, others }
    });
    let rows = Vec::from_iter((0..).take(numbers.len()));
    let mut positions = rows.clone();
    positions.sort_by_key(|position| numbers[*position as usize]);
    let others = sum_scores(&world.parties[1..], &weights[1..], &positions);
    HolderView {
        batches: batches.collect(),
        last: OpenedScores { rows, others },
        joint: sum_scores(&world.parties, weights, &positions),
    }
}
