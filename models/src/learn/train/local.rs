//! Local training: one party, one round, the same bits everywhere.

use core::hint::black_box;

use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::merkle::hash_parts;
use quorate_protocols::model::{ModelState, factor, solve};
use quorate_protocols::workload::{FairSpec, TrainSpec};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng, SeedableRng};

use super::super::LearnError;
use super::fair::treat;
use super::features::Design;
use super::model::{Net, clipped, decode};
use crate::rows::data::Dataset;

/// Models with more features use a diagonal preconditioner: factoring costs features^3.
const MAX_FACTORED: usize = 1024;

/// Momentum of mini-batch steps.
const MOMENTUM: f64 = 0.9;

/// What a party puts into a sum of weights.
///
/// # Security
/// Private to the party until it is encrypted: there is no `Debug`.
#[derive(Clone, PartialEq, Eq)]
pub struct LocalUpdate {
    /// Rows n of the party.
    pub rows: u64,
    /// n x mean loss of the shared model on the party's rows, before training, in fixed point.
    pub loss_sum: i64,
    /// n x each parameter after training, in fixed point.
    pub params: Vec<i64>,
}

impl LocalUpdate {
    /// The body of a weights payload.
    #[must_use]
    pub fn into_body(mut self) -> Vec<i64> {
        self.params.insert(0, self.loss_sum);
        self.params
    }
}

/// Trains the shared model of `state` on the rows of one party.
///
/// Reproducible: the result is a function of the arguments, the party's name and the round enter
/// the seed of its shuffles only. A real number is rounded once, when a trained parameter becomes
/// fixed point; its product with the row count is exact.
///
/// # Errors
/// [`LearnError::State`] when `state` is of another workload, [`LearnError::Diverged`] when training
/// left the real numbers.
pub fn train_local(
    spec: &TrainSpec,
    code: &FixedPoint,
    state: &ModelState,
    data: &Dataset,
    party: &str,
    round: u32,
) -> Result<LocalUpdate, LearnError> {
    let found = update(spec, None, (code, state), data, (party, round))?;
    found.diverged.map_or(Ok(found.update), |place| Err(LearnError::Diverged(place)))
}

/// A party's update, and whether it is one of the shared weights.
pub(super) struct Updated {
    pub(super) update: LocalUpdate,
    /// The first parameter that was not finite after training. The update then contains the shared weights unchanged, because
    /// a single row can make a training diverge, and other parties must not learn whether it is there.
    pub(super) diverged: Option<usize>,
}

/// As [`train_local`], fair if that is asked for.
pub(super) fn update(
    spec: &TrainSpec,
    fair: Option<&FairSpec>,
    (code, state): (&FixedPoint, &ModelState),
    data: &Dataset,
    (party, round): (&str, u32),
) -> Result<Updated, LearnError> {
    let net = Net::new(spec);
    let shared = decode(&net, code, state)?;
    let mut design = Design::new(spec, state, data)?;
    if let Some(fair) = fair {
        treat(fair, state, data, (&net, &shared), &mut design)?;
    }
    let rows = data.count() as u64;
    let loss = mean_loss(&net, &design, &shared);
    let trained = trained(spec, &net, &design, &shared, party, round);
    let diverged = trained.iter().position(|value| !value.is_finite());
    let weighted = |value: f64| {
        let rows = i64::try_from(rows).unwrap_or(i64::MAX);
        clipped(code, value).saturating_mul(rows)
    };
    let params = if diverged.is_some() { &shared } else { &trained };
    let params = params.iter().map(|value| weighted(*value)).collect();
    Ok(Updated { update: LocalUpdate { rows, loss_sum: weighted(loss), params }, diverged })
}

/// The parameters after local training from `shared`.
pub(super) fn trained(
    spec: &TrainSpec,
    net: &Net,
    design: &Design,
    shared: &[f64],
    party: &str,
    round: u32,
) -> Vec<f64> {
    let pull = Proximal { anchor: shared, mu: spec.local.prox_mu };
    if spec.local.batch == 0 || design.rows == 0 {
        let (steps, rate) = (spec.local.epochs, spec.local.learning_rate);
        minimise(net, design, &pull, steps, rate, 0.0)
    } else {
        descend(net, design, &pull, spec, party, round)
    }
}

/// Mean loss, without penalty; 0 for no rows.
#[must_use]
pub fn mean_loss(net: &Net, design: &Design, w: &[f64]) -> f64 {
    let mut scratch = net.scratch();
    let (mut sum, mut idle) = (0.0, 0.0);
    for index in 0..design.rows {
        let row = design.row(index);
        let loss = net.loss(w, &row, &mut scratch);
        if row.is_counted() {
            sum += loss;
        } else {
            idle += loss;
        }
    }
    black_box(idle);
    sum / design.count().max(1) as f64
}

/// FedProx: the term mu / 2 |w - anchor|^2.
#[derive(Clone, Copy, Debug)]
pub struct Proximal<'a> {
    /// The shared model, where training starts.
    pub anchor: &'a [f64],
    /// Weight of the term.
    pub mu: f64,
}

impl Proximal<'_> {
    /// Adds the gradients of penalty and proximal term.
    fn add_to(&self, net: &Net, w: &[f64], gradient: &mut [f64]) {
        net.penalised(|index| gradient[index] += net.l2 * w[index]);
        if self.mu != 0.0 {
            for ((out, w), anchor) in gradient.iter_mut().zip(w).zip(self.anchor) {
                *out += self.mu * (w - anchor);
            }
        }
    }
}

/// `steps` accelerated full-batch steps, each preconditioned by a bound on the Hessian, from the
/// anchor; stops early once no component of the gradient exceeds `tolerance`. If `tolerance` is 0, it always takes the time of
/// all steps, so that the time shows nothing about the rows.
///
/// The bound is Boehning's: for the first layer c X'X / n with c = 1/4 for two classes and 1/2 for
/// more, plus penalty. It makes a step of 1 safe for logistic models whatever the columns'
/// correlations, so no step size needs tuning. Acceleration is Nesterov's, restarted when a step
/// goes uphill.
#[must_use]
pub fn minimise(
    net: &Net,
    design: &Design,
    pull: &Proximal<'_>,
    steps: u32,
    learning_rate: f64,
    tolerance: f64,
) -> Vec<f64> {
    let mut w = pull.anchor.to_vec();
    if design.rows == 0 {
        return w;
    }
    let rows = design.count();
    // The result, if it is known before the last step.
    let mut found = (rows == 0).then(|| w.clone());
    let bound = HessianBound::new(net, design, pull.mu);
    let (mut scratch, mut idle) = (net.scratch(), vec![0.0; w.len()]);
    let (mut ahead, mut age) = (w.clone(), 0.0);
    for _ in 0..steps {
        let mut gradient = vec![0.0; w.len()];
        for index in 0..design.rows {
            let row = design.row(index);
            let sum = if row.is_counted() { &mut gradient } else { &mut idle };
            net.add_gradient(&ahead, &row, &mut scratch, sum);
        }
        gradient.iter_mut().for_each(|value| *value /= rows.max(1) as f64);
        pull.add_to(net, &ahead, &mut gradient);
        if found.is_none() && gradient.iter().all(|value| value.abs() <= tolerance) {
            if tolerance > 0.0 {
                return ahead;
            }
            found = Some(ahead.clone());
        }
        let mut step = gradient.clone();
        bound.solve(net, &mut step);
        let next: Vec<f64> = ahead.iter().zip(&step).map(|(w, s)| w - learning_rate * s).collect();
        let mut uphill = 0.0;
        for ((g, next), w) in gradient.iter().zip(&next).zip(&w) {
            uphill += g * (next - w);
        }
        if !uphill.is_finite() && has_diverged(&next) {
            found.get_or_insert(next);
            // Arithmetic is faster on numbers that are not finite, so the remaining steps start anew.
            (w, ahead, age) = (pull.anchor.to_vec(), pull.anchor.to_vec(), 0.0);
            continue;
        }
        age = if uphill > 0.0 { 0.0 } else { age + 1.0 };
        let beta = age / (age + 3.0);
        ahead = next.iter().zip(&w).map(|(next, w)| next + beta * (next - w)).collect();
        w = next;
    }
    black_box(idle);
    found.unwrap_or(w)
}

fn has_diverged(w: &[f64]) -> bool {
    w.iter().any(|value| !value.is_finite())
}

/// An upper bound on the Hessian, ready to be divided by.
enum HessianBound {
    /// Lower Cholesky factor, row by row, of the (F + 1) x (F + 1) block that all outputs share.
    Factor(Vec<f64>),
    /// A diagonal, one entry per input.
    Diagonal(Vec<f64>),
}

impl HessianBound {
    fn new(net: &Net, design: &Design, mu: f64) -> Self {
        let width = net.features + 1;
        let rows = design.count().max(1) as f64;
        let curvature = if net.outputs == 1 { 0.25 } else { 0.5 } / rows;
        let ridge = |index: usize| if index < net.features { net.l2 + mu } else { mu };
        let entries = |row: &super::features::DesignRow<'_>| {
            let mut list: Vec<(usize, f64)> =
                row.dense_features.iter().copied().zip(row.dense.iter().copied()).collect();
            list.extend(row.ones.iter().map(|feature| (*feature, 1.0)));
            list.push((net.features, 1.0));
            list
        };
        if net.hidden > 0 || net.features > MAX_FACTORED {
            // (sum x_j w_j)^2 <= sum |x_j| x sum |x_j| w_j^2 bounds X'X by a diagonal.
            let mut diagonal = vec![0.0; width];
            for index in 0..design.rows {
                let row = design.row(index);
                let list = entries(&row);
                let total: f64 = row.steepness() * list.iter().map(|(_, x)| x.abs()).sum::<f64>();
                for (feature, x) in list {
                    diagonal[feature] += curvature * total * x.abs();
                }
            }
            for (index, value) in diagonal.iter_mut().enumerate() {
                *value += ridge(index) + 1e-9;
            }
            return Self::Diagonal(diagonal);
        }
        let mut matrix = vec![0.0; width * width];
        for index in 0..design.rows {
            let row = design.row(index);
            let (mut list, steepness) = (entries(&row), row.steepness());
            list.sort_unstable_by_key(|(feature, _)| *feature);
            for (i, (row, x)) in list.iter().enumerate() {
                for (column, y) in &list[..=i] {
                    matrix[row * width + column] += steepness * x * y;
                }
            }
        }
        matrix.iter_mut().for_each(|value| *value *= curvature);
        for index in 0..width {
            // The small constant keeps exactly dependent columns apart where there is no penalty.
            matrix[index * width + index] += ridge(index) + 1e-9;
        }
        factor(&mut matrix, width);
        Self::Factor(matrix)
    }

    /// Divides each output's block of `values` by the bound.
    fn solve(&self, net: &Net, values: &mut [f64]) {
        let width = net.features + 1;
        match self {
            Self::Factor(factor) => {
                values.chunks_exact_mut(width).for_each(|block| solve(factor, width, block));
            }
            Self::Diagonal(diagonal) if net.hidden == 0 => {
                for block in values.chunks_exact_mut(width) {
                    block.iter_mut().zip(diagonal).for_each(|(value, d)| *value /= d);
                }
            }
            // No bound is known for a hidden layer: plain gradient steps.
            Self::Diagonal(_) => {}
        }
    }
}

/// Mini-batch gradient descent with momentum; the step size falls with the round.
fn descend(
    net: &Net,
    design: &Design,
    pull: &Proximal<'_>,
    spec: &TrainSpec,
    party: &str,
    round: u32,
) -> Vec<f64> {
    let seed = hash_parts(
        "quorate/train/shuffle/1",
        &[&spec.seed.to_le_bytes(), party.as_bytes(), &round.to_le_bytes()],
    );
    let mut rng = ChaCha20Rng::from_seed(seed.0);
    let rate = spec.local.learning_rate / (1.0 + 0.1 * f64::from(round.saturating_sub(1)));
    let size = spec.local.batch as usize;
    let mut scratch = net.scratch();
    let (mut order, others): (Vec<usize>, Vec<usize>) =
        (0..design.rows).partition(|row| design.row(*row).is_counted());
    // Rows that do not count have steps of their own: as many as they would add to the others.
    let idle_steps = design.rows.div_ceil(size) - order.len().div_ceil(size);
    let (mut own, mut idle) = (Descent::new(pull.anchor), Descent::new(pull.anchor));
    for _ in 0..spec.local.epochs {
        shuffle(&mut order, &mut rng);
        for batch in order.chunks(size) {
            for &index in batch {
                net.add_gradient(&own.w, &design.row(index), &mut scratch, &mut own.gradient);
            }
            own.step((net, pull), batch.len(), rate);
        }
        for &index in &others {
            net.add_gradient(&idle.w, &design.row(index), &mut scratch, &mut idle.gradient);
        }
        (0..idle_steps).for_each(|_| idle.step((net, pull), size, rate));
        for descent in [&mut own, &mut idle] {
            // Arithmetic is faster on numbers that are not finite, so the remaining steps start anew.
            if has_diverged(&descent.w) {
                let start = Descent::new(pull.anchor);
                let diverged = core::mem::replace(descent, start);
                descent.found = Some(diverged.found.unwrap_or(diverged.w));
            }
        }
    }
    black_box(idle.w);
    own.found.unwrap_or(own.w)
}

/// Weights on their way by mini-batches.
struct Descent {
    w: Vec<f64>,
    velocity: Vec<f64>,
    gradient: Vec<f64>,
    /// The weights that were no finite numbers, once there are any.
    found: Option<Vec<f64>>,
}

impl Descent {
    fn new(anchor: &[f64]) -> Self {
        let zeros = vec![0.0; anchor.len()];
        Self { w: anchor.to_vec(), velocity: zeros.clone(), gradient: zeros, found: None }
    }

    /// Takes a step along the gradient of a batch.
    fn step(&mut self, (net, pull): (&Net, &Proximal<'_>), rows: usize, rate: f64) {
        self.gradient.iter_mut().for_each(|value| *value /= rows as f64);
        pull.add_to(net, &self.w, &mut self.gradient);
        for ((w, v), g) in self.w.iter_mut().zip(&mut self.velocity).zip(&mut self.gradient) {
            *v = MOMENTUM * *v - rate * *g;
            *w += *v;
            *g = 0.0;
        }
    }
}

/// Fisher and Yates, with a bias below 2^-30 for any realistic length.
pub(in crate::learn) fn shuffle(order: &mut [usize], rng: &mut ChaCha20Rng) {
    for i in (1..order.len()).rev() {
        let pick = (u128::from(rng.next_u64()) * (i as u128 + 1)) >> 64;
        order.swap(i, usize::try_from(pick).unwrap_or(0));
    }
}
