//! Every role of vertical training in turn plays the attacker, with all that it sees and its own data.
//!
//! The figures in the comments were measured by these tests; they are functions of the seeds.

use std::collections::{BTreeMap, BTreeSet};

use quorate_crypto::fe::product::{ProductContext, ProductShape, open_products};
use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::secret::Secret;
use quorate_crypto::sum::{KeyedNonce, Nonce};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng, SeedableRng};
use serde::Serialize;

use super::authority::{VerticalAuthorityJob, VerticalAuthorityOutput};
use super::linear::{
    PartyFeatures, PartyWeights, Targets, batches, label_sensitivity, label_sigma, own_products,
    residuals,
};
use super::messages::{
    BatchFields, BatchFreeze, BatchOpen, BatchPurpose, EpochOpen, VerticalMessage,
};
use super::score_noise::add_score_noise;
use super::work::{Participant, PartyBatch};
use super::{PROTOCOL_ID, WORD, authority_pair, open_words, seal_info, word_bytes};
use crate::job::{AcceptanceMinimums, AuthorityKey, Manifest, RosterEntry, roster_root};
use crate::machine::{Context, Output};
use crate::wire::message::Message;
use crate::wire::submission::{BlobRef, SubmitHeader};
use crate::wire::{Name, Signed, decode, encode};
use crate::workload::{
    Block, Column, ColumnKind, LabelPrivacy, TargetKind, VerticalModel, VerticalSpec, Workload,
};

const ONE: f64 = 65_536.0;
const LOGISTIC: VerticalModel = VerticalModel::Logistic { taylor: false };

const fn noise(epsilon: f64) -> LabelPrivacy {
    LabelPrivacy::Noise { epsilon, delta: 1e-5 }
}

pub(super) fn name(text: &str) -> Name {
    Name::new(text).unwrap()
}

/// A job of two classes; `features` are those of the label holder, then of each passive party.
pub(super) fn spec(
    features: &[usize],
    labels: LabelPrivacy,
    epochs: u32,
    batch: u32,
) -> VerticalSpec {
    let column = |party: usize, j: usize| Column {
        name: format!("column-{party}-{j}"),
        kind: ColumnKind::Numeric { offset: 0.0, scale_log2: 0 },
    };
    let block = |(party, count): (usize, &usize)| Block {
        party: name(&format!("party-{party}")),
        columns: (0..*count).map(|j| column(party, j)).collect(),
    };
    VerticalSpec {
        blocks: features.iter().enumerate().map(block).collect(),
        holder: name("party-0"),
        target: "target".into(),
        target_kind: TargetKind::Classes(vec!["no".into(), "yes".into()]),
        identifiers: vec!["id".into()],
        model: LOGISTIC,
        l2: 0.0,
        selection: 0.0,
        epochs,
        batch,
        learning_rate: 0.25,
        momentum: 0.0,
        labels,
        static_features: false,
        lone_changes: false,
        max_rows: 1 << 16,
    }
}

/// A number in [-1, 1].
fn unit(rng: &mut ChaCha20Rng) -> f64 {
    f64::from(rng.next_u32()) / f64::from(u32::MAX) * 2.0 - 1.0
}

/// Features of mean 0 and variance 1.
fn features(rng: &mut ChaCha20Rng, columns: usize, rows: usize) -> PartyFeatures {
    PartyFeatures::new(columns, (0..rows * columns).map(|_| unit(rng) * 3.0f64.sqrt()))
}

fn seed(kind: &str, number: usize) -> Secret<[u8; 32]> {
    Secret::new(hash_parts(kind, &[&number.to_le_bytes()]).0)
}

/// What a job's parties hold.
struct JobData {
    features: Vec<PartyFeatures>,
    labels: Vec<bool>,
}

impl JobData {
    /// `signal` times a fixed direction in the features of all parties decides on the labels, beside
    /// logistic noise; 0 makes fair coins of them.
    fn new(number: u64, columns: &[usize], rows: usize, signal: f64) -> Self {
        let mut rng = ChaCha20Rng::seed_from_u64(number);
        let features: Vec<_> = columns.iter().map(|f| features(&mut rng, *f, rows)).collect();
        let of = |row: u32| -> f64 {
            let all = features.iter().flat_map(|own| own.row(row).iter().step_by(2));
            all.map(|x| f64::from(*x) / ONE).sum()
        };
        let labels = (0..u32::try_from(rows).unwrap())
            .map(|row| {
                let coin = f64::midpoint(unit(&mut rng), 1.0);
                coin < 1.0 / (1.0 + libm::exp(-signal * of(row)))
            })
            .collect();
        Self { features, labels }
    }

    fn targets(&self) -> Targets {
        Targets::Classes(self.labels.iter().map(|label| u32::from(*label)).collect())
    }

    fn weights(&self, number: usize) -> Vec<PartyWeights> {
        let initial = |(party, own): (usize, &PartyFeatures)| {
            let seed = seed("initial", number * 64 + party);
            PartyWeights::initial(&seed, own.columns(), 1, party == 0)
        };
        self.features.iter().enumerate().map(initial).collect()
    }
}

/// What happens in one batch, in everybody's view together.
struct BatchSight {
    rows: Vec<u32>,
    /// The joint scores of the passive parties, which the label holder opens.
    passive: Vec<i64>,
    residuals: Vec<i64>,
    /// Of every party: its gradient.
    products: Vec<Vec<i64>>,
}

/// One batch, from the same functions as the parties use; `position` names its label noise.
///
/// The scores have no noise. That favours every attacker: a passive party knows its own noise, and the others' only blurs the
/// residuals.
fn one_batch(
    spec: &VerticalSpec,
    data: &JobData,
    weights: &mut [PartyWeights],
    rows: &[u32],
    position: usize,
) -> BatchSight {
    let mut passive = vec![0; rows.len()];
    for (own, weights) in data.features.iter().zip(&*weights).skip(1) {
        passive.iter_mut().zip(weights.scores(own, rows).iter()).for_each(|(sum, z)| *sum += z);
    }
    finish_batch(spec, data, weights, rows, passive, position)
}

/// The rest of a batch, once the label holder has opened the `passive` parties' summed scores.
fn finish_batch(
    spec: &VerticalSpec,
    data: &JobData,
    weights: &mut [PartyWeights],
    rows: &[u32],
    passive: Vec<i64>,
    position: usize,
) -> BatchSight {
    let own = weights[0].scores(&data.features[0], rows);
    let scores: Vec<i64> = passive.iter().zip(own.iter()).map(|(a, b)| a + b).collect();
    let seed = seed("noise", position);
    let residuals = residuals(spec, &data.targets(), rows, &scores, &seed).unwrap().to_vec();
    let products: Vec<Vec<i64>> =
        data.features.iter().map(|own| own_products(own, rows, &residuals).to_vec()).collect();
    for (weights, products) in weights.iter_mut().zip(&products) {
        weights.step(spec, rows.len(), products, &residuals);
    }
    BatchSight { rows: rows.to_vec(), passive, residuals, products }
}

/// All batches of a job.
fn train(spec: &VerticalSpec, data: &JobData, weights: &mut [PartyWeights]) -> Vec<BatchSight> {
    let rows: Vec<u32> = (0u32..).take(data.labels.len()).collect();
    let mut seen = Vec::new();
    for epoch in 0..spec.epochs {
        let order = seed("order", epoch as usize);
        for rows in batches(&rows, spec.batch as usize, &order) {
            let position = seen.len();
            seen.push(one_batch(spec, data, weights, &rows, position));
        }
    }
    seen
}

/// Area under the ROC curve of `scores`, higher meaning a label more likely.
fn auc(scores: &[f64], labels: &[bool]) -> f64 {
    let mut pairs: Vec<(f64, bool)> = scores.iter().copied().zip(labels.iter().copied()).collect();
    pairs.sort_by(|a, b| a.0.total_cmp(&b.0));
    let (mut negatives, mut below) = (0u64, 0u64);
    for (_, label) in &pairs {
        if *label { below += negatives } else { negatives += 1 }
    }
    let positives = pairs.len() as u64 - negatives;
    below as f64 / (positives * negatives) as f64
}

/// Five standard deviations of the AUC of scores that say nothing, with as many labels of each kind.
fn auc_margin(rows: usize) -> f64 {
    5.0 / (3.0 * rows as f64).sqrt()
}

/// Five standard deviations of the share of right guesses.
fn share_margin(guesses: usize) -> f64 {
    2.5 / (guesses as f64).sqrt()
}

/// The probability that a normal variable is below `x`.
fn normal(x: f64) -> f64 {
    libm::erfc(-x / core::f64::consts::SQRT_2) / 2.0
}

/// How many standard deviations of the label noise one label moves, in all of `epochs` together.
fn label_mu(spec: &VerticalSpec, epochs: f64) -> f64 {
    label_sigma(spec).map_or(f64::INFINITY, |sigma| label_sensitivity(spec) / sigma * epochs.sqrt())
}

// The passive party, one batch.

/// The solution of a square system, by elimination with pivots.
fn solve(mut rows: Vec<Vec<f64>>) -> Vec<f64> {
    let n = rows.len();
    for column in 0..n {
        let size = |row: &usize| rows[*row][column].abs();
        let pivot = (column..n).max_by(|a, b| size(a).total_cmp(&size(b))).unwrap();
        rows.swap(column, pivot);
        let pivot = rows[column].clone();
        for (i, row) in rows.iter_mut().enumerate() {
            if i != column {
                let factor = row[column] / pivot[column];
                row.iter_mut().zip(&pivot).for_each(|(x, p)| *x -= factor * p);
            }
        }
    }
    (0..n).map(|i| rows[i][n] / rows[i][i]).collect()
}

/// Residuals of a batch of as many rows as the party has features, solved from its gradient.
fn solved_residuals(own: &PartyFeatures, seen: &BatchSight) -> Vec<i64> {
    let equation = |(j, product): (usize, &i64)| -> Vec<f64> {
        let row = |row: &u32| f64::from(own.row(*row)[j]);
        seen.rows.iter().map(row).chain([*product as f64]).collect()
    };
    let found = solve(seen.products[1].iter().enumerate().map(equation).collect());
    #[expect(clippy::cast_possible_truncation, reason = "bounded by the residual clip")]
    found.into_iter().map(|u| u.round() as i64).collect()
}

/// The share of labels that the signs of `guesses` tell.
fn right(guesses: impl Iterator<Item = i64>, rows: &[u32], labels: &[bool]) -> usize {
    guesses.zip(rows).filter(|(u, row)| (*u < 0) == labels[**row as usize]).count()
}

/// With as many features as rows, a gradient is solved for every residual, and its signs are the labels;
/// such a batch is refused. Even there the label noise holds: measured 0.525 of labels at epsilon 4 and
/// 0.529 at 1 (0.5 is nothing, one standard deviation is 0.013).
#[test]
fn a_passive_party_solves_a_short_batch_which_is_refused() {
    const WIDTH: usize = 8;
    const BATCHES: usize = 200;
    let data = JobData::new(1, &[2, WIDTH, 2], WIDTH * BATCHES, 0.0);
    let columns = [2, WIDTH, 2];
    for batch in [8, 31, 32] {
        let spec = spec(&columns, LabelPrivacy::Visible, 20, batch);
        assert_eq!(Workload::Vertical(spec).check().is_ok(), batch == 32, "s >= 4 f");
    }
    for labels in [LabelPrivacy::Visible, noise(4.0), noise(1.0)] {
        let spec = spec(&columns, labels, 20, 8);
        let mut hits = 0;
        for (number, rows) in (0u32..).zip(0..BATCHES) {
            let start = number * 8;
            let rows_of: Vec<u32> = (start..start + 8).collect();
            let seen = one_batch(&spec, &data, &mut data.weights(rows), &rows_of, rows);
            let found = solved_residuals(&data.features[1], &seen);
            assert_eq!(found, seen.residuals, "noise or not, what was sent is found");
            hits += right(found.into_iter(), &rows_of, &data.labels);
        }
        let total = BATCHES * WIDTH;
        let share = hits as f64 / total as f64;
        println!("one short batch, {labels:?}: {share:.3} of labels");
        if labels == LabelPrivacy::Visible {
            assert_eq!(hits, total);
        } else {
            // A test between two labels by one draw of the noise.
            let bound = normal(label_mu(&spec, 1.0) / 2.0);
            assert!(share < bound + share_margin(total), "{share} {bound}");
            assert!(share > 0.5 - share_margin(total), "{share}");
        }
    }
}

/// Lenstra, Lenstra, Lovász reduction in place, with exact products of integers and floating
/// orthogonalisation.
fn reduce(basis: &mut [Vec<i64>]) {
    let dot = |a: &[i64], b: &[i64]| -> f64 {
        let sum: i128 = a.iter().zip(b).map(|(a, b)| i128::from(*a) * i128::from(*b)).sum();
        sum as f64
    };
    let n = basis.len();
    let (mut mu, mut r) = (vec![vec![0.0f64; n]; n], vec![vec![0.0f64; n]; n]);
    let mut k = 0;
    while k < n {
        // The row's coefficients are computed anew until it is as short as the rows before it make it.
        loop {
            for j in 0..=k {
                let before: f64 = (0..j).map(|l| mu[j][l] * r[k][l]).sum();
                r[k][j] = dot(&basis[k], &basis[j]) - before;
                mu[k][j] = r[k][j] / r[j][j];
            }
            let mut changed = false;
            for j in (0..k).rev() {
                let factor = mu[k][j].round();
                if factor == 0.0 || mu[k][j].abs() < 0.51 {
                    continue;
                }
                changed = true;
                #[expect(clippy::cast_possible_truncation, reason = "far below 2^53")]
                let whole = factor as i64;
                let (head, tail) = basis.split_at_mut(k);
                tail[0].iter_mut().zip(&head[j]).for_each(|(x, y)| *x -= whole * y);
                let (before, own) = mu.split_at_mut(k);
                let own = &mut own[0];
                own.iter_mut().zip(&before[j]).take(j).for_each(|(own, m)| *own -= factor * m);
                own[j] -= factor;
            }
            if !changed {
                break;
            }
        }
        let ordered = k == 0 || r[k][k] >= (0.99 - mu[k][k - 1] * mu[k][k - 1]) * r[k - 1][k - 1];
        if ordered {
            k += 1;
        } else {
            basis.swap(k - 1, k);
            k -= 1;
        }
    }
}

/// Signs e with sum_i e_i x_ij = t_j for all j, by lattice reduction.
fn signs(own: &PartyFeatures, rows: &[u32], totals: &[i64]) -> Option<Vec<i64>> {
    // Long enough for any vector that misses a total to be longer than the one looked for.
    const MISS: i64 = 1 << 12;
    let s = rows.len();
    let one_at = |at: usize| (0..=s).map(move |i| i64::from(i == at));
    let mut basis: Vec<Vec<i64>> = rows
        .iter()
        .enumerate()
        .map(|(i, row)| {
            one_at(i).chain(own.row(*row).iter().map(|x| i64::from(*x) * MISS)).collect()
        })
        .collect();
    basis.push(one_at(s).chain(totals.iter().map(|t| -t * MISS)).collect());
    reduce(&mut basis);
    let found = basis.into_iter().find(|row| {
        row[..=s].iter().all(|e| e.abs() == 1) && row[s + 1..].iter().all(|miss| *miss == 0)
    })?;
    Some(found[..s].iter().map(|e| e * found[s]).collect())
}

/// At weights of zero every residual is one half or minus one half, and a lattice tells which in a batch
/// of s = 4 f rows, 48 labels of 48: the rule on s alone would not do. Weights start at random, and there
/// is no such combination then; what is near one is a matter of the test below.
#[test]
fn a_lattice_solves_a_batch_at_weights_of_zero_only() {
    let (s, f) = (48u32, 12);
    let data = JobData::new(2, &[2, f, 2], s as usize, 0.0);
    let spec = spec(&[2, f, 2], LabelPrivacy::Visible, 20, s);
    assert!(Workload::Vertical(spec.clone()).check().is_ok());
    let rows: Vec<u32> = (0..s).collect();
    let mut zero: Vec<PartyWeights> = zeros(&data.weights(0));
    let mut random = data.weights(0);
    let attack = |weights: &mut [PartyWeights]| {
        let seen = one_batch(&spec, &data, weights, &rows, 0);
        let totals: Vec<i64> = seen.products[1].iter().map(|product| product >> 15).collect();
        signs(&data.features[1], &rows, &totals)
    };
    let found = attack(&mut zero).unwrap();
    assert_eq!(right(found.into_iter(), &rows, &data.labels), s as usize);
    assert_eq!(attack(&mut random), None);
}

/// The best signs of a batch in the sense of least squares, by trying all: u is thought to be the
/// residual at the party's own score, the others' being unknown.
fn best_signs(own: &PartyFeatures, weights: &PartyWeights, seen: &BatchSight) -> Vec<i64> {
    let s = seen.rows.len();
    let scores = weights.scores(own, &seen.rows);
    let at = |z: i64| 1.0 / (1.0 + libm::exp(-(z as f64) / (1u64 << 36) as f64));
    let rows: Vec<Vec<f64>> = seen
        .rows
        .iter()
        .map(|row| own.row(*row).iter().map(|x| f64::from(*x) / ONE).collect())
        .collect();
    let mut miss: Vec<f64> = seen.products[1].iter().map(|g| *g as f64 / ONE / ONE).collect();
    // All labels 0 to begin with: u = sigmoid(z).
    for (x, z) in rows.iter().zip(scores.iter()) {
        miss.iter_mut().zip(x).for_each(|(miss, x)| *miss -= at(*z) * x);
    }
    let (mut best, mut least) = (0u64, f64::INFINITY);
    for step in 0u64..1 << s {
        let gray = step ^ step >> 1;
        if step > 0 {
            let flipped = step.trailing_zeros() as usize;
            let sign = if gray >> flipped & 1 == 1 { 1.0 } else { -1.0 };
            miss.iter_mut().zip(&rows[flipped]).for_each(|(miss, x)| *miss += sign * x);
        }
        let distance: f64 = miss.iter().map(|miss| miss * miss).sum();
        if distance < least {
            (best, least) = (gray, distance);
        }
    }
    (0..s).map(|i| if best >> i & 1 == 1 { -1 } else { 1 }).collect()
}

/// What trying all labels of one batch of s = 4 f rows finds. Random first weights and the rule on s are
/// no protection by themselves: without noise it is every label at weights of zero, and still 0.919 of
/// them at random ones, where the scores of the others are the only unknown. With label noise: 0.544 at
/// epsilon 8, 0.520 at 4, 0.531 at 1 (0.5 is nothing, one standard deviation is 0.020).
#[test]
fn trying_all_labels_of_one_batch() {
    const BATCHES: usize = 40;
    let (s, f) = (16u32, 4);
    let data = JobData::new(3, &[4, f, 4], s as usize * BATCHES, 0.0);
    let share = |labels: LabelPrivacy, zero: bool| {
        let spec = spec(&[4, f, 4], labels, 20, s);
        let mut hits = 0;
        for (number, start) in (0..BATCHES).zip((0u32..).step_by(s as usize)) {
            let rows: Vec<u32> = (start..start + s).collect();
            let mut weights = data.weights(number);
            if zero {
                weights = zeros(&weights);
            }
            let before = weights[1].clone();
            let seen = one_batch(&spec, &data, &mut weights, &rows, number);
            let found = best_signs(&data.features[1], &before, &seen);
            hits += right(found.into_iter(), &rows, &data.labels);
        }
        let share = hits as f64 / (BATCHES * s as usize) as f64;
        println!("all labels of one batch, {labels:?}, zero {zero}: {share:.3}");
        (share, normal(label_mu(&spec, 1.0) / 2.0) + share_margin(BATCHES * s as usize))
    };
    assert!((share(LabelPrivacy::Visible, true).0 - 1.0).abs() < 1e-9);
    let (random, _) = share(LabelPrivacy::Visible, false);
    assert!(random > 0.8, "{random}");
    for epsilon in [8.0, 4.0, 1.0] {
        let (share, bound) = share(noise(epsilon), false);
        assert!(share < bound, "{share} {bound}");
    }
}

// The passive party, all epochs.

/// The least-squares estimate of one residual per row from all gradients of a party, as if a row's
/// residual were the same in every epoch; `ridge` holds small what the equations leave open.
///
/// Conjugate gradients on the normal equations.
fn least_squares(own: &PartyFeatures, seen: &[BatchSight], ridge: f64) -> Vec<f64> {
    let x = |row: u32| own.row(row).iter().map(|x| f64::from(*x) / ONE);
    let times = |u: &[f64]| -> Vec<Vec<f64>> {
        let batch = |batch: &BatchSight| {
            let mut sums = vec![0.0; own.columns()];
            for row in &batch.rows {
                sums.iter_mut().zip(x(*row)).for_each(|(sum, x)| *sum += x * u[*row as usize]);
            }
            sums
        };
        seen.iter().map(batch).collect()
    };
    let back = |sums: &[Vec<f64>]| -> Vec<f64> {
        let mut u = vec![0.0; own.rows()];
        for (batch, sums) in seen.iter().zip(sums) {
            for row in &batch.rows {
                u[*row as usize] += x(*row).zip(sums).map(|(x, sum)| x * sum).sum::<f64>();
            }
        }
        u
    };
    let dot = |a: &[f64], b: &[f64]| a.iter().zip(b).map(|(a, b)| a * b).sum::<f64>();
    let gradient = |batch: &BatchSight| -> Vec<f64> {
        batch.products[1].iter().map(|g| *g as f64 / ONE / ONE).collect()
    };
    let mut rest = back(&seen.iter().map(gradient).collect::<Vec<_>>());
    let mut found = vec![0.0; own.rows()];
    let mut direction = rest.clone();
    let mut size = dot(&rest, &rest);
    let first = size;
    for _ in 0..60 {
        let mut image = back(&times(&direction));
        image.iter_mut().zip(&direction).for_each(|(y, d)| *y += ridge * d);
        let step = size / dot(&direction, &image);
        found.iter_mut().zip(&direction).for_each(|(x, d)| *x += step * d);
        rest.iter_mut().zip(&image).for_each(|(r, y)| *r -= step * y);
        let next = dot(&rest, &rest);
        if next < first * 1e-18 {
            break;
        }
        direction.iter_mut().zip(&rest).for_each(|(d, r)| *d = r + next / size * *d);
        size = next;
    }
    found
}

/// AUC of the labels that a passive party finds over 20 epochs, and of its own part of the model.
fn label_auc(data: &JobData, columns: &[usize], labels: LabelPrivacy) -> (f64, f64, f64) {
    let spec = spec(columns, labels, 20, 16);
    assert!(Workload::Vertical(spec.clone()).check().is_ok());
    let mut weights = data.weights(0);
    let seen = train(&spec, data, &mut weights);
    // The variance of the noise in one equation over that of a residual.
    let sigma = label_sigma(&spec).unwrap_or(0.0) / ONE;
    let ridge = 1e-3 + sigma * sigma * 16.0 * 4.0;
    let found = least_squares(&data.features[1], &seen, ridge);
    let guess: Vec<f64> = found.iter().map(|u| -u).collect();
    let rows: Vec<u32> = (0u32..).take(data.labels.len()).collect();
    let own: Vec<f64> =
        weights[1].scores(&data.features[1], &rows).iter().map(|z| *z as f64).collect();
    // Two rows of either label: both move, in all epochs.
    let bound = normal(label_mu(&spec, 20.0) / core::f64::consts::SQRT_2);
    let found = (auc(&guess, &data.labels), auc(&own, &data.labels), bound);
    println!(
        "20 epochs, {labels:?}: AUC {:.3}, own model {:.3}, bound {:.3}",
        found.0, found.1, bound
    );
    found
}

/// Without label noise a passive party has every label after 20 epochs. With it, it has no more than the
/// guarantee lets through: Phi(mu / sqrt 2), mu being the distance that a label moves in all epochs, in
/// standard deviations of the noise. Labels are fair coins here, so that a model of them says nothing.
///
/// Measured AUC: 1.000 without noise; 0.680, 0.591, 0.529 at epsilon 8, 4, 1, where the bounds are 0.866,
/// 0.729, 0.569 (0.5 is nothing, one standard deviation is 0.013).
fn attack_labels(epsilons: &[f64]) {
    let columns = [4, 4, 4];
    let coins = JobData::new(4, &columns, 2048, 0.0);
    let margin = auc_margin(coins.labels.len());
    let (open, ..) = label_auc(&coins, &columns, LabelPrivacy::Visible);
    assert!(open > 0.99, "{open}");
    let mut last = open;
    for &epsilon in epsilons {
        let (found, _, bound) = label_auc(&coins, &columns, noise(epsilon));
        assert!(found < bound + margin && found > 0.5 - margin, "{found} {bound}");
        assert!(found < last + margin);
        last = found;
    }
    // Where features say something of labels, so does a party's own part of the model, by right: much
    // less than its gradients.
    let telling = JobData::new(5, &columns, 2048, 0.5);
    let (found, own, _) = label_auc(&telling, &columns, LabelPrivacy::Visible);
    assert!(found > 0.99 && own < 0.75, "{found} {own}");
}

#[test]
fn over_the_epochs_a_passive_party_finds_labels_that_no_noise_hides() {
    attack_labels(&[4.0]);
}

// The label holder.

/// Weights as they are stored: a test makes up its own.
#[derive(Serialize)]
struct StoredWeights {
    outputs: usize,
    fixed: Vec<i64>,
    velocity: Vec<f64>,
    bias: Vec<i64>,
    bias_velocity: Vec<f64>,
}

/// Weights of one output with these values, and as many biases of zero.
fn made(fixed: Vec<i64>, bias: usize) -> PartyWeights {
    let velocity = vec![0.0; fixed.len()];
    let bias_velocity = vec![0.0; bias];
    let stored = StoredWeights { outputs: 1, fixed, velocity, bias: vec![0; bias], bias_velocity };
    decode(&encode(&stored)).unwrap()
}

fn zeros(weights: &[PartyWeights]) -> Vec<PartyWeights> {
    weights.iter().map(|own| made(vec![0; own.fixed().len()], own.bias().len())).collect()
}

/// Eigenvalues and eigenvectors of a symmetric matrix, by Jacobi's rotations; vectors are columns.
fn eigen(mut a: Vec<Vec<f64>>) -> (Vec<f64>, Vec<Vec<f64>>) {
    let n = a.len();
    let mut vectors: Vec<Vec<f64>> =
        (0..n).map(|i| (0..n).map(|j| f64::from(u8::from(i == j))).collect()).collect();
    for _ in 0..30 {
        for p in 0..n {
            for q in p + 1..n {
                if a[p][q] == 0.0 {
                    continue;
                }
                let theta = (a[q][q] - a[p][p]) / (2.0 * a[p][q]);
                let t = theta.signum() / (theta.abs() + theta.hypot(1.0));
                let c = 1.0 / t.hypot(1.0);
                let s = t * c;
                let turn = |row: &mut Vec<f64>| {
                    (row[p], row[q]) = (c * row[p] - s * row[q], s * row[p] + c * row[q]);
                };
                a.iter_mut().for_each(turn);
                vectors.iter_mut().for_each(turn);
                let (head, tail) = a.split_at_mut(q);
                for (x, y) in head[p].iter_mut().zip(&mut tail[0]) {
                    (*x, *y) = (c * *x - s * *y, s * *x + c * *y);
                }
            }
        }
    }
    ((0..n).map(|i| a[i][i]).collect(), vectors)
}

/// The Gram matrix of the passive parties' joint features, as the label holder works it out of what it
/// opened: dz^t = -(eta / s) G u^t for every step, and G = Y (U^T Y)^+ Y^T with Y = G U.
fn gram(spec: &VerticalSpec, seen: &[BatchSight], rank: usize) -> Vec<Vec<f64>> {
    let n = seen[0].rows.len();
    let by_row = |batch: &BatchSight, values: &[i64], one: f64| -> Vec<f64> {
        let mut all = vec![0.0; n];
        batch.rows.iter().zip(values).for_each(|(row, x)| all[*row as usize] = *x as f64 / one);
        all
    };
    let z: Vec<_> =
        seen.iter().map(|batch| by_row(batch, &batch.passive, (1u64 << 36) as f64)).collect();
    let u: Vec<_> = seen.iter().map(|batch| by_row(batch, &batch.residuals, ONE)).collect();
    let scale = -(n as f64) / spec.learning_rate;
    let y: Vec<Vec<f64>> = z
        .windows(2)
        .map(|pair| pair[1].iter().zip(&pair[0]).map(|(b, a)| (b - a) * scale).collect())
        .collect();
    let steps = y.len();
    let dot = |a: &[f64], b: &[f64]| a.iter().zip(b).map(|(a, b)| a * b).sum::<f64>();
    let inner = (0..steps)
        .map(|i| {
            let entry = |j: usize| f64::midpoint(dot(&u[i], &y[j]), dot(&u[j], &y[i]));
            (0..steps).map(entry).collect()
        })
        .collect();
    let (values, vectors) = eigen(inner);
    let mut order: Vec<usize> = (0..steps).collect();
    order.sort_by(|a, b| values[*b].total_cmp(&values[*a]));
    let mut gram = vec![vec![0.0; n]; n];
    for k in order.into_iter().take(rank).filter(|k| values[*k] > 0.0) {
        let image: Vec<f64> =
            (0..n).map(|i| (0..steps).map(|t| y[t][i] * vectors[t][k]).sum()).collect();
        for (row, a) in gram.iter_mut().zip(&image) {
            row.iter_mut().zip(&image).for_each(|(g, b)| *g += a * b / values[k]);
        }
    }
    gram
}

/// |a - b| / |a| in the Frobenius norm.
fn relative(a: &[Vec<f64>], b: &[Vec<f64>]) -> f64 {
    let norm = |values: &mut dyn Iterator<Item = f64>| values.map(|x| x * x).sum::<f64>().sqrt();
    let pairs = a.iter().flatten().zip(b.iter().flatten());
    norm(&mut pairs.map(|(a, b)| a - b)) / norm(&mut a.iter().flatten().copied())
}

const SPLIT: [usize; 3] = [2, 3, 3];
const SPLIT_ROWS: u32 = 48;

/// Without noise on the scores, the label holder would know how the joint rows of the passive parties lie to each
/// other, after somewhat more epochs than they have features (6 here).
///
/// Relative error after 20 epochs: 5.5e-7 with label noise, which the label holder knows and which moves
/// the scores in all directions; 0.13 without. After 4 epochs: 0.51 and 0.67.
#[test]
fn exact_scores_would_reveal_the_gram_matrix() {
    let data = JobData::new(5, &SPLIT, SPLIT_ROWS as usize, 1.0);
    let joint = |row: u32| data.features[1..].iter().flat_map(move |own| own.row(row).iter());
    let real: Vec<Vec<f64>> = (0..SPLIT_ROWS)
        .map(|a| {
            let entry = |b: u32| {
                joint(a).zip(joint(b)).map(|(x, y)| f64::from(*x) * f64::from(*y)).sum::<f64>()
            };
            (0..SPLIT_ROWS).map(|b| entry(b) / ONE / ONE).collect()
        })
        .collect();
    for (labels, bound) in [(noise(4.0), 0.001), (LabelPrivacy::Visible, 0.25)] {
        let spec = spec(&SPLIT, labels, 20, SPLIT_ROWS);
        let seen = train(&spec, &data, &mut data.weights(0));
        let error = relative(&real, &gram(&spec, &seen, SPLIT[1] + SPLIT[2]));
        // Fewer epochs than features do not give it.
        let early = relative(&real, &gram(&spec, &seen[..4], 3));
        println!("Gram matrix, {labels:?}: error {error:.1e}, after 4 epochs {early:.3}");
        assert!(error < bound, "{labels:?}: {error}");
        assert!(early > 0.2, "{labels:?}: {early}");
    }
}

/// A matrix over the joint columns of the passive parties, one row per new column.
type ColumnRotation = [[f64; 6]; 6];

/// The same data seen from another side: new joint columns and weights are `turn` times the old ones, cut
/// into the same parties. For an orthogonal matrix the scores are the same, but for rounding.
fn turned(
    data: &JobData,
    weights: &[PartyWeights],
    turn: &ColumnRotation,
) -> (JobData, Vec<PartyWeights>) {
    let of =
        |old: &[f64], new: usize| -> f64 { turn[new].iter().zip(old).map(|(a, b)| a * b).sum() };
    let old: Vec<f64> =
        weights[1..].iter().flat_map(PartyWeights::fixed).map(|w| *w as f64).collect();
    let joint = |row: u32| -> Vec<f64> {
        let all = data.features[1..].iter().flat_map(|own| own.row(row));
        all.map(|x| f64::from(*x) / ONE).collect()
    };
    let rows: Vec<Vec<f64>> = (0u32..).take(data.labels.len()).map(joint).collect();
    let mut features = vec![data.features[0].clone()];
    let mut moved = vec![weights[0].clone()];
    let mut first = 0;
    for own in &data.features[1..] {
        let columns = first..first + own.columns();
        first = columns.end;
        let values = rows.iter().flat_map(|row| columns.clone().map(|new| of(row, new)));
        features.push(PartyFeatures::new(own.columns(), values));
        #[expect(clippy::cast_possible_truncation, reason = "weights are small")]
        let fixed = columns.map(|new| of(&old, new).round() as i64).collect();
        moved.push(made(fixed, 0));
    }
    (JobData { features, labels: data.labels.clone() }, moved)
}

/// New column k is `sign` times old column `from`.
fn regrouping(map: [(usize, f64); 6]) -> ColumnRotation {
    map.map(|(from, sign)| core::array::from_fn(|old| if old == from { sign } else { 0.0 }))
}

/// A split of the same joint columns over the passive parties that differs in every row of each party.
const OTHER: [(usize, f64); 6] = [(4, -1.0), (2, 1.0), (3, -1.0), (0, 1.0), (5, -1.0), (1, -1.0)];

/// The mirror image across the plane that stands on (1, -2, 3, 2, -1, 1).
fn mirror() -> ColumnRotation {
    let axis = [1.0, -2.0, 3.0, 2.0, -1.0, 1.0f64];
    let square: f64 = axis.iter().map(|x| x * x).sum();
    let same = |i: usize, j: usize| f64::from(u8::from(i == j));
    core::array::from_fn(|i| {
        core::array::from_fn(|j| same(i, j) - 2.0 * axis[i] * axis[j] / square)
    })
}

/// What the label holder does not learn: whose column is whose, nor its sign. Other parties' rows give
/// the same view of 20 epochs to the bit.
#[test]
fn two_splits_give_the_label_holder_one_view() {
    let spec = spec(&SPLIT, noise(4.0), 20, 16);
    let data = JobData::new(6, &SPLIT, SPLIT_ROWS as usize, 1.0);
    let mut weights = data.weights(0);
    let (other, mut moved) = turned(&data, &weights, &regrouping(OTHER));
    let (a, b) = (train(&spec, &data, &mut weights), train(&spec, &other, &mut moved));
    assert_eq!((a.len(), b.len()), (60, 60));
    for (a, b) in a.iter().zip(&b) {
        assert_eq!(a.rows, b.rows);
        assert_eq!(a.passive, b.passive, "what it opens");
        assert_eq!(a.residuals, b.residuals, "what it computes from it");
        assert_eq!(a.products[0], b.products[0]);
    }
    assert_eq!(weights[0].hash(), moved[0].hash());
    for (own, other) in data.features.iter().zip(&other.features).skip(1) {
        assert!((0..SPLIT_ROWS).all(|row| own.row(row) != other.row(row)));
    }
    // Another sum is another view: the comparison can fail.
    let mut wrong = OTHER;
    wrong[0].1 = 1.0;
    let (_, mut flipped) = turned(&data, &data.weights(0), &regrouping(wrong));
    assert_ne!(train(&spec, &other, &mut flipped)[0].passive, a[0].passive);
}

/// Nor does it learn any row's own values: mirrored joint rows give the same view but for rounding. Over 20
/// epochs no score moves by more than 2^-12 (measured 7.6e-5), while rows of a party are nowhere near.
#[test]
fn mirrored_rows_give_the_label_holder_nearly_one_view() {
    let spec = spec(&SPLIT, noise(4.0), 20, 16);
    let data = JobData::new(6, &SPLIT, SPLIT_ROWS as usize, 1.0);
    let mut weights = data.weights(0);
    let (other, mut moved) = turned(&data, &weights, &mirror());
    let (a, b) = (train(&spec, &data, &mut weights), train(&spec, &other, &mut moved));
    let scores = |seen: &[BatchSight]| -> Vec<i64> {
        seen.iter().flat_map(|batch| batch.passive.clone()).collect()
    };
    let pairs = scores(&a).into_iter().zip(scores(&b));
    let most = pairs.map(|(a, b)| a.abs_diff(b)).max().unwrap() as f64 / (1u64 << 36) as f64;
    println!("mirrored rows: scores move by {most:.2e} at most");
    assert!(most > 0.0 && most < 1.0 / 4096.0, "{most}");
    for (own, other) in data.features.iter().zip(&other.features).skip(1) {
        let far = |row: u32| {
            let pairs = own.row(row).iter().zip(other.row(row));
            pairs.map(|(x, y)| f64::from(x - y).powi(2)).sum::<f64>().sqrt() / ONE
        };
        let mean = (0..SPLIT_ROWS).map(far).sum::<f64>() / f64::from(SPLIT_ROWS);
        // A row of three features is about 1.7 long.
        assert!(mean > 0.5, "{mean}");
    }
}

/// A label holder that lies reads columns: it sends every passive party a gradient of zeros, but for one
/// coordinate of one party, and the scores of the same rows then differ by that column. The card says so;
/// nothing in the protocol detects it.
#[test]
fn a_label_holder_that_sends_false_gradients_reads_a_column() {
    let rows = 64usize;
    let data = JobData::new(11, &[2, 3, 4], rows, 1.0);
    let spec = spec(&[2, 3, 4], LabelPrivacy::Visible, 2, 64);
    let all: Vec<u32> = (0u32..).take(rows).collect();
    let mut weights = data.weights(0);
    let scores = |weights: &[PartyWeights]| -> Vec<i64> {
        let own = |i: usize| weights[i].scores(&data.features[i], &all);
        own(1).iter().zip(own(2).iter()).map(|(a, b)| a + b).collect()
    };
    let before = scores(&weights);
    // The step is learning rate x product / rows, products have scale 2^32: this weight moves by -1.
    assert_eq!(rows as f64 / spec.learning_rate, 256.0);
    let step = 256i64 << 32;
    for (party, mut products) in [(1, [0; 3].to_vec()), (2, [0; 4].to_vec())] {
        if party == 2 {
            products[1] = step;
        }
        let columns: Vec<usize> = (0..products.len()).collect();
        weights[party].step_columns(&spec, rows, &columns, &products);
    }
    let after = scores(&weights);
    for ((row, before), after) in all.iter().zip(before).zip(after) {
        // Scores are at scale 2^36, features at 2^16.
        let read = (before - after) >> 20;
        assert_eq!(read, i64::from(data.features[2].row(*row)[1]), "row {row}");
    }
}

// Aggregator and authority: one batch in messages.

/// One training batch with all roles, their messages and what they hide.
struct BatchExchange {
    rows: Vec<u32>,
    /// Of every passive party, with its noise.
    own_scores: Vec<Vec<i64>>,
    ciphertexts: Vec<Vec<u8>>,
    /// The same as the label holder reads them: without the cover.
    uncovered: Vec<Vec<u8>>,
    /// The same without the pads of all authorities.
    without_pads: Vec<Vec<u8>>,
    /// Every sealed message that passes through the aggregator, in order.
    sealed: Vec<Vec<u8>>,
    /// What the label holder opens: the keys of all authorities added up.
    score_key: Vec<u64>,
    product_key: Vec<u64>,
    /// v of every passive party, one after the other: what each authority opens.
    vectors: Vec<u64>,
    residuals: Vec<i64>,
    passive_scores: Vec<i64>,
    /// Of the passive parties, after the batch.
    weights: Vec<PartyWeights>,
}

fn pick<T>(outputs: Vec<VerticalAuthorityOutput>, of: impl Fn(VerticalMessage) -> Option<T>) -> T {
    let message = |output| match output {
        Output::Send { message: Message::Vertical(message), .. } => of(message),
        _ => None,
    };
    outputs.into_iter().find_map(message).unwrap()
}

/// Runs one batch over all rows of `data`; `number` names the job.
fn exchange(data: &JobData, mut weights: Vec<PartyWeights>, number: u64) -> BatchExchange {
    let mut rng = ChaCha20Rng::seed_from_u64(number);
    let count = u32::try_from(data.labels.len()).unwrap();
    let columns: Vec<usize> = data.features.iter().map(PartyFeatures::columns).collect();
    let aggregator = Identity::generate(&mut rng);
    let authorities: Vec<(Name, Identity)> =
        ["a", "b"].map(|text| (name(text), Identity::generate(&mut rng))).into();
    let parties: Vec<(Name, Identity)> = (0..columns.len())
        .map(|i| (name(&format!("party-{i}")), Identity::generate(&mut rng)))
        .collect();
    let mut salt = [0; 16];
    rng.fill_bytes(&mut salt);
    let authority_key = |(name, identity): &(Name, Identity)| AuthorityKey::of(name, 1, identity);
    let spec = spec(&columns, LabelPrivacy::Visible, 20, count);
    let manifest = Manifest {
        title: "attacked".into(),
        salt,
        max_parties: u32::try_from(parties.len()).unwrap(),
        ..Manifest::plain(
            name("lab"),
            aggregator.verify_key(),
            authorities.iter().map(authority_key).collect(),
            PROTOCOL_ID,
            Workload::Vertical(spec),
        )
    };
    let roster: Vec<RosterEntry> =
        parties.iter().map(|(party, identity)| RosterEntry::of(party, 1, identity)).collect();
    let epoch = EpochOpen {
        manifest: manifest.hash(),
        epoch: 0,
        mix: 0,
        align: false,
        roster: roster.clone(),
        rows: count,
        order: Hash([1; 32]),
        split: (count, 0),
        trained: Hash([0; 32]),
    };
    let epoch = Signed::sign(epoch, &aggregator);
    let fields = BatchFields {
        manifest: manifest.hash(),
        epoch: 0,
        counter: 0,
        attempt: 0,
        purpose: BatchPurpose::Train,
        rows: count,
        roster_root: roster_root(&roster),
        order: Hash([1; 32]),
        permutation: Hash([2; 32]),
        previous: epoch.signed().hash(),
    };
    let label = fields.label(&manifest);
    let rows: Vec<u32> = (0..count).collect();
    let batch = PartyBatch { fields: &fields, label, rows: &rows };
    let own = |i: usize| {
        let (me, identity) = &parties[i];
        Participant { me, identity, manifest: &manifest }
    };
    let nonces: Vec<Nonce> = parties
        .iter()
        .map(|_| {
            let mut nonce = Nonce([0; 16]);
            rng.fill_bytes(&mut nonce.0);
            nonce
        })
        .collect();
    let ciphertexts: Vec<Vec<u8>> = (1..parties.len())
        .map(|i| {
            own(i).encrypt(&roster, &batch, nonces[i], (&data.features[i], &weights[i])).unwrap()
        })
        .collect();
    let header = |(i, bytes): (usize, &Vec<u8>)| {
        let header = SubmitHeader {
            scheme: manifest.scheme,
            manifest: manifest.hash(),
            label,
            party: parties[i].0.clone(),
            epoch: 1,
            nonce: nonces[i],
            ciphertext: BlobRef { len: bytes.len() as u64, root: hash_parts("test", &[bytes]) },
        };
        Signed::sign(header, &parties[i].1).signed().clone()
    };
    let open = BatchOpen { fields, deadline_ms: 1 };
    let freeze = BatchFreeze {
        epoch: epoch.signed().clone(),
        open: Signed::sign(open.clone(), &aggregator).signed().clone(),
        members: (1..).zip(&ciphertexts).map(header).collect(),
        features: Vec::new(),
    };
    let frozen = Signed::sign(freeze.clone(), &aggregator).signed().clone();
    let directory: BTreeMap<Name, RosterEntry> =
        roster.iter().map(|entry| (entry.party.clone(), entry.clone())).collect();
    let mut jobs = Vec::new();
    let mut score_keys = Vec::new();
    for (name, identity) in &authorities {
        let mut cx = Context { now_ms: 0, identity, rng: &mut rng };
        let minimums = AcceptanceMinimums::default();
        let (job, _) =
            VerticalAuthorityJob::register(&cx, name, 1, &minimums, manifest.clone()).unwrap();
        let ask = Message::Vertical(VerticalMessage::ScoreAsk(Box::new(frozen.clone())));
        let (job, outputs) = job.handle(&mut cx, &directory, ask).unwrap();
        jobs.push(job);
        score_keys.push(pick(outputs, |message| match message {
            VerticalMessage::ScoreKey(key) => Some(key),
            _ => None,
        }));
    }
    let holder = own(0);
    let uncovered: Vec<Vec<u8>> = freeze
        .members
        .iter()
        .zip(&ciphertexts)
        .map(|(header, words)| {
            let mut words = words.clone();
            holder.uncover(&roster, &header.peek().unwrap(), (0, &mut words)).unwrap();
            words
        })
        .collect();
    let parts: Vec<&[u8]> = uncovered.iter().map(Vec::as_slice).collect();
    let context = ProductContext { label, suite: manifest.suite };
    let without_pads = (1..)
        .zip(&ciphertexts)
        .map(|(i, words): (usize, &Vec<u8>)| {
            let mut words = words.clone();
            for (authority, identity) in &authorities {
                let by = (authority, identity.exchange_key());
                let peer = &roster[i].exchange;
                let key = authority_pair(identity, peer, &manifest, by, &roster[i]).unwrap();
                let keyed = KeyedNonce { key: &key, nonce: nonces[i] };
                let mut pad = vec![0; words.len()];
                context.seal(&[keyed], &mut pad).unwrap();
                for (word, pad) in words.chunks_mut(WORD).zip(words_of(&pad)) {
                    let without = words_of(word)[0].wrapping_sub(pad);
                    word.copy_from_slice(&without.to_le_bytes());
                }
            }
            words
        })
        .collect();
    let scores =
        holder.open(&batch, (&data.features[0], &weights[0]), &parts, &score_keys).unwrap();
    let residuals = holder.residuals(&batch, &data.targets(), &scores).unwrap();
    let asks = holder.product_asks(&roster, &batch, &residuals).unwrap();
    let mut product_keys = Vec::new();
    for (((_, identity), job), ask) in authorities.iter().zip(jobs).zip(&asks) {
        let mut cx = Context { now_ms: 0, identity, rng: &mut rng };
        let ask = Signed::sign(ask.clone(), &parties[0].1).signed().clone();
        let ask = Message::Vertical(VerticalMessage::ProductAsk(ask));
        let (_, outputs) = job.handle(&mut cx, &directory, ask).unwrap();
        product_keys.push(pick(outputs, |message| match message {
            VerticalMessage::ProductKey(key) => Some(key),
            _ => None,
        }));
    }
    let gradients = holder
        .gradients(
            epoch.signed().peek().as_ref().unwrap(),
            (&open, &freeze),
            &parts,
            &residuals,
            &product_keys,
        )
        .unwrap();
    let mut sealed: Vec<Vec<u8>> = Vec::new();
    sealed.extend(score_keys.iter().map(|key| key.peek().unwrap().sealed));
    sealed.extend(asks.iter().map(|ask| ask.sealed.clone()));
    sealed.extend(product_keys.iter().map(|key| key.peek().unwrap().sealed));
    sealed.extend(gradients.iter().map(|gradient| gradient.sealed.clone()));

    // What the receivers open.
    let s = rows.len();
    let products = columns[1..].iter().sum();
    let opened = |receiver: &Identity, kind: &str, from: &Name, to: &Name, sealed: &[u8], n| {
        // No keys are hybrid here, so the sender's key does not matter.
        let keys = (receiver, &receiver.exchange_key());
        open_words(keys, &seal_info(kind, &label.0, from, to), sealed, n).unwrap()
    };
    let mut score_key = vec![0u64; s];
    let mut product_key = vec![0u64; products];
    for ((name, _), (score, product)) in
        authorities.iter().zip(score_keys.iter().zip(&product_keys))
    {
        let (me, identity) = &parties[0];
        let score = score.peek().unwrap().sealed;
        let product = product.peek().unwrap().sealed;
        let words = opened(identity, "score-key", name, me, &score, s);
        score_key.iter_mut().zip(words.iter()).for_each(|(sum, x)| *sum = sum.wrapping_add(*x));
        let words = opened(identity, "product-key", name, me, &product, products);
        product_key.iter_mut().zip(words.iter()).for_each(|(sum, x)| *sum = sum.wrapping_add(*x));
    }
    let vectors: Vec<Vec<u64>> = authorities
        .iter()
        .zip(&asks)
        .map(|((name, identity), ask)| {
            let count = s * (columns.len() - 1);
            let from = &parties[0].0;
            opened(identity, "product-ask", from, name, &ask.sealed, count).to_vec()
        })
        .collect();
    assert_eq!(vectors[0], vectors[1]);
    let mut before: Vec<_> =
        weights.iter().zip(&data.features).map(|(own, data)| own.scores(data, &rows)).collect();
    for (party, scores) in before.iter_mut().enumerate().skip(1) {
        let target = &super::spec(&manifest).unwrap().target_kind;
        add_score_noise(target, &own(party).score_noise_seed(0), &rows, scores).unwrap();
    }
    for (i, gradient) in (1..).zip(&gradients) {
        let gradient = Signed::sign(gradient.clone(), &parties[0].1).signed().clone();
        let moved = (&data.features[i], &mut weights[i]);
        own(i).apply(&roster, &batch, nonces[i], moved, &gradient).unwrap();
    }
    let passive_scores =
        (0..s).map(|row| before[1..].iter().map(|scores| scores[row]).sum()).collect();
    let passive = |party: usize| -> Vec<i64> { before[party].to_vec() };
    let own_scores = (1..columns.len()).map(passive).collect();
    BatchExchange {
        rows: rows.clone(),
        own_scores,
        ciphertexts,
        uncovered,
        without_pads,
        sealed,
        score_key,
        product_key,
        vectors: vectors[0].clone(),
        residuals: residuals.to_vec(),
        passive_scores,
        weights,
    }
}

fn words_of(bytes: &[u8]) -> Vec<u64> {
    bytes.as_chunks::<WORD>().0.iter().map(|word| u64::from_le_bytes(*word)).collect()
}

impl BatchExchange {
    /// All bytes that pass through the aggregator's hands and are not public.
    fn view(&self) -> Vec<u8> {
        [self.ciphertexts.concat(), self.sealed.concat()].concat()
    }

    fn lengths(&self) -> Vec<usize> {
        self.ciphertexts.iter().chain(&self.sealed).map(Vec::len).collect()
    }

    /// Every word that somebody would keep from the aggregator.
    fn hidden(&self, data: &JobData) -> BTreeSet<[u8; WORD]> {
        let words = |values: &[i64]| values.iter().map(|x| x.to_le_bytes()).collect::<Vec<_>>();
        let mut hidden = BTreeSet::new();
        for (own, scores) in data.features[1..].iter().zip(&self.own_scores) {
            let row = |row: &u32| own.row(*row).iter().map(|x| i64::from(*x).to_le_bytes());
            hidden.extend(self.rows.iter().flat_map(row));
            hidden.extend(words(scores));
            hidden.extend(words(&own_products(own, &self.rows, &self.residuals)));
        }
        hidden.extend(words(&self.residuals));
        hidden.extend(words(&self.passive_scores));
        hidden.extend(self.weights.iter().flat_map(|own| words(own.fixed())));
        hidden.extend(self.vectors.iter().map(|word| word.to_le_bytes()));
        hidden.extend(self.score_key.iter().map(|word| word.to_le_bytes()));
        hidden.extend(self.product_key.iter().map(|word| word.to_le_bytes()));
        hidden
    }
}

fn holds_any(bytes: &[u8], hidden: &BTreeSet<[u8; WORD]>) -> bool {
    bytes.windows(WORD).any(|window| hidden.contains(window))
}

fn histogram(bytes: &[u8]) -> [f64; 256] {
    let mut counts = [0.0; 256];
    bytes.iter().for_each(|byte| counts[usize::from(*byte)] += 1.0);
    counts
}

const ROWS: u32 = 1024;

/// Data of one shape and unlike content: everyday values, and all the same with all labels set.
fn two_data_sets() -> [(JobData, Vec<PartyWeights>); 2] {
    let columns = [2, 3, 2];
    let everyday = JobData::new(7, &columns, ROWS as usize, 1.0);
    let weights = everyday.weights(0);
    let constant = |f: &usize| PartyFeatures::new(*f, (0..ROWS as usize * f).map(|_| 0.0));
    let flat = JobData {
        features: columns.iter().map(constant).collect(),
        labels: vec![true; ROWS as usize],
    };
    let zero = zeros(&weights);
    [(everyday, weights), (flat, zero)]
}

/// The batch in messages is the batch in numbers: the lab below runs the real thing.
#[test]
fn a_batch_in_messages_equals_one_in_numbers() {
    for (number, (data, weights)) in (0u64..).zip(two_data_sets()) {
        let sent = exchange(&data, weights.clone(), number);
        let spec = spec(&[2, 3, 2], LabelPrivacy::Visible, 20, ROWS);
        let mut plain = weights;
        let seen = finish_batch(&spec, &data, &mut plain, &sent.rows, sent.passive_scores, 0);
        assert_eq!(sent.residuals, seen.residuals);
        for (sent, plain) in sent.weights.iter().zip(&plain).skip(1) {
            assert_eq!(sent.hash(), plain.hash());
        }
    }
}

/// The aggregator: what it passes on has the same lengths and looks the same for unlike data, and holds no
/// feature, score, residual, product, weight, vector or key.
#[test]
fn the_aggregator_sees_nothing_but_sizes() {
    let sets = two_data_sets();
    let views: Vec<(BatchExchange, &JobData)> = (0u64..)
        .zip(&sets)
        .map(|(number, (data, weights))| (exchange(data, weights.clone(), number), data))
        .collect();
    assert_eq!(views[0].0.lengths(), views[1].0.lengths());
    let histograms: Vec<_> = views
        .iter()
        .map(|(sent, data)| {
            let (view, hidden) = (sent.view(), sent.hidden(data));
            assert!(!holds_any(&view, &hidden));
            // The search finds what is there: one residual in the middle of the bytes.
            let mut spoiled = view.clone();
            let at = view.len() / 2 + 3;
            spoiled[at..at + WORD].copy_from_slice(&sent.residuals[5].to_le_bytes());
            assert!(holds_any(&spoiled, &hidden));
            let counts = histogram(&view);
            let even = view.len() as f64 / 256.0;
            (counts, counts.iter().map(|count| (count - even).powi(2) / even).sum::<f64>())
        })
        .collect();
    // Chi squared with 255 degrees of freedom: mean 255, standard deviation 22.6.
    let limit = 255.0 + 5.0 * 510.0f64.sqrt();
    for (_, uniform) in &histograms {
        assert!(*uniform < limit, "{uniform}");
    }
    let pairs = histograms[0].0.iter().zip(&histograms[1].0);
    let apart: f64 = pairs.map(|(a, b)| (a - b).powi(2) / (a + b)).sum();
    assert!(apart < limit, "{apart}");
}

/// An authority: the vectors it opens are uniform, each and their differences, and tell of a label as much
/// as a coin, while the residuals behind them tell all.
#[test]
fn an_authority_sees_uniform_vectors() {
    for (number, (data, weights)) in (0u64..).zip(two_data_sets()) {
        let sent = exchange(&data, weights, number);
        assert_eq!(right(sent.residuals.iter().copied(), &sent.rows, &data.labels), 1024);
        let (first, second) = sent.vectors.split_at(sent.rows.len());
        let between: Vec<u64> = first.iter().zip(second).map(|(a, b)| a.wrapping_sub(*b)).collect();
        for seen in [first, second, &between] {
            let ones: u32 = seen.iter().map(|word| word.count_ones()).sum();
            let share = f64::from(ones) / (64.0 * seen.len() as f64);
            assert!((share - 0.5).abs() < share_margin(64 * seen.len()), "{share}");
            let guesses = seen.iter().map(|word| word.cast_signed());
            let hits = right(guesses, &sent.rows, &data.labels) as f64 / seen.len() as f64;
            assert!((hits - 0.5).abs() < share_margin(seen.len()), "{hits}");
        }
    }
}

/// All authorities with the ciphertexts of a batch: each takes its pads off, and what is left is covered.
#[test]
fn all_authorities_with_the_ciphertexts_open_nothing() {
    let [(data, weights), (other, others)] = two_data_sets();
    for (data, weights) in [(&data, weights), (&other, others)] {
        let sent = exchange(data, weights, 6);
        let hidden = sent.hidden(data);
        for (at, words) in sent.without_pads.iter().enumerate() {
            assert!(!holds_any(words, &hidden), "party {at}");
            assert_eq!(words.len(), sent.uncovered[at].len());
        }
        // The test can fail: with cover and pads off, the words are there.
        for (at, words) in sent.without_pads.iter().enumerate() {
            let (covered, uncovered) = (&sent.ciphertexts[at], &sent.uncovered[at]);
            let cover = words_of(covered).into_iter().zip(words_of(uncovered));
            let bare: Vec<u8> = words_of(words)
                .into_iter()
                .zip(cover)
                .flat_map(|(word, (with, without))| {
                    word.wrapping_sub(with.wrapping_sub(without)).to_le_bytes()
                })
                .collect();
            assert!(holds_any(&bare, &hidden), "party {at}");
        }
    }
}

/// The label holder: the very bytes of a batch, ciphertexts and keys, are those of another split too, under
/// other pads and masks, which it knows nothing of.
#[test]
fn the_bytes_of_a_batch_fit_another_split() {
    let data = JobData::new(8, &SPLIT, SPLIT_ROWS as usize, 1.0);
    let weights = data.weights(0);
    let (other, moved) = turned(&data, &weights, &regrouping(OTHER));
    let sent = exchange(&data, weights.clone(), 3);
    let s = sent.rows.len();
    let real_scores = |party: usize| weights[party].scores(&data.features[party], &sent.rows);
    let plain = |data: &JobData, weights: &[PartyWeights], party: usize| -> Vec<u64> {
        let (own, columns) = (&data.features[party], data.features[party].columns());
        let mut scores = weights[party].scores(own, &sent.rows);
        // The same noise fits either split.
        let exact = real_scores(party);
        for ((score, sent), exact) in
            scores.iter_mut().zip(&sent.own_scores[party - 1]).zip(&*exact)
        {
            *score += sent - exact;
        }
        let mut words = word_bytes(&scores.iter().map(|z| z.cast_unsigned()).collect::<Vec<_>>());
        own.write_columns(&(0..columns).collect::<Vec<_>>(), &sent.rows, &mut words);
        words_of(&words)
    };
    // The pads on scores and features that a split means, given the bytes.
    let pads = |data: &JobData, weights: &[PartyWeights]| -> Vec<Vec<u64>> {
        (1..=2)
            .map(|party| {
                let sealed = words_of(&sent.uncovered[party - 1]);
                let plain = plain(data, weights, party);
                sealed.iter().zip(plain).map(|(c, x)| c.wrapping_sub(x)).collect()
            })
            .collect()
    };
    let (real, alternative) = (pads(&data, &weights), pads(&other, &moved));
    for pads in [&real, &alternative] {
        // The score key is the sum of these pads, whichever split is meant.
        let sum: Vec<u64> = (0..s).map(|row| pads[0][row].wrapping_add(pads[1][row])).collect();
        assert_eq!(sum, sent.score_key);
    }
    // The two have no pad in common, but for features that happen to be equal.
    let same = real.iter().flatten().zip(alternative.iter().flatten()).filter(|(a, b)| a == b);
    assert!(same.count() < s);
    // A product key is <v, pads> plus the pad of the mask: for every pad of a column there is one mask that
    // gives the key and the masked product, so the two say nothing of the column.
    let parts: Vec<&[u8]> = sent.uncovered.iter().map(Vec::as_slice).collect();
    let mut masks = BTreeSet::new();
    for (party, pads) in [(0, &real), (0, &alternative), (1, &real), (1, &alternative)] {
        let shape = ProductShape { rows: s, columns: 3, outputs: 1 };
        let vectors = &sent.vectors[party * s..(party + 1) * s];
        let key = &sent.product_key[party * 3..party * 3 + 3];
        let opened = open_products(&shape, parts[party], vectors, &[key]).unwrap();
        let sealed = words_of(parts[party]);
        for j in 0..3 {
            let inner = |words: &[u64]| {
                words
                    .iter()
                    .zip(vectors)
                    .fold(0u64, |sum, (a, v)| sum.wrapping_add(a.wrapping_mul(*v)))
            };
            let column = s + j * s..s + (j + 1) * s;
            let pad = key[j].wrapping_sub(inner(&pads[party][column.clone()]));
            let mask = sealed[s + 3 * s + j].wrapping_sub(pad);
            let x: Vec<u64> = sealed[column.clone()]
                .iter()
                .zip(&pads[party][column])
                .map(|(c, pad)| c.wrapping_sub(*pad))
                .collect();
            assert_eq!(opened[j], inner(&x).wrapping_add(mask));
            assert!(masks.insert(mask) && mask != 0, "without masks <v, x> would be open");
        }
    }
}

mod long {
    use super::*;

    #[test]
    fn over_the_epochs_a_passive_party_finds_labels_that_no_noise_hides() {
        attack_labels(&[8.0, 4.0, 1.0]);
    }
}
