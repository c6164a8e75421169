//! Selects a party's features once, after a short pre-training.
//!
//! Source: Castiglia et al., *LESS-VFL* (ICML 2023), for the order of pre-training, selection and further training. The
//! test is ours, because label noise moves a single step by more than most weights are worth. With curvature h, weight w
//! and gradient g, each batch estimates h times the feature's best weight as h w - g. A feature stays if the mean of these
//! estimates is at least `selection` standard errors away from 0 for one output.
//!
//! A *tally* holds the number of batches, followed by one entry for each feature. An entry is h, which is negative once the
//! feature is dropped, and then for each output the sums of h w, g and g^2.

use crate::workload::{VerticalModel, VerticalSpec};

const DROPPED: f64 = -1.0;

fn entry_len(spec: &VerticalSpec) -> usize {
    1 + 3 * spec.outputs()
}

/// Returns the tally of features with these mean squares.
pub(super) fn new_tally(spec: &VerticalSpec, mean_squares: &[f64]) -> Vec<f64> {
    // The curvature of the logistic loss is at most 1/4, and about 1/6 for a model that has learnt something.
    let curvature = if spec.model.loss() == VerticalModel::Linear { 1.0 } else { 1.0 / 6.0 };
    let sums = core::iter::repeat_n(0.0, entry_len(spec) - 1);
    let entries =
        mean_squares.iter().flat_map(|square| [curvature * square].into_iter().chain(sums.clone()));
    [0.0].into_iter().chain(entries).collect()
}

pub(super) fn is_kept(spec: &VerticalSpec, tally: &[f64], feature: usize) -> bool {
    tally.get(1 + feature * entry_len(spec)).is_none_or(|curvature| *curvature >= 0.0)
}

/// Adds a feature's weight and gradient of each output to the tally.
pub(super) fn record(
    spec: &VerticalSpec,
    tally: &mut [f64],
    feature: usize,
    outputs: impl Iterator<Item = (f64, f64)>,
) {
    let start = 1 + feature * entry_len(spec);
    let Some([curvature, sums @ ..]) = tally.get_mut(start..start + entry_len(spec)) else {
        return;
    };
    for ([weights, gradients, squares], (weight, gradient)) in
        sums.as_chunks_mut::<3>().0.iter_mut().zip(outputs)
    {
        *weights += *curvature * weight;
        *gradients += gradient;
        *squares += gradient * gradient;
    }
}

/// Counts a batch. If the batch ends the pre-training, returns the features to drop.
pub(super) fn end_batch(spec: &VerticalSpec, tally: &mut [f64]) -> Vec<usize> {
    let (Some(last), [batches, entries @ ..]) = (spec.select_after(), tally) else {
        return Vec::new();
    };
    *batches += 1.0;
    let count = f64::from(last);
    if *batches != count {
        return Vec::new();
    }
    let stands_out = |[weights, gradients, squares]: &[f64; 3]| {
        let variance = (squares - gradients * gradients / count).max(0.0) / (count - 1.0);
        (weights - gradients).abs() > spec.selection * (variance * count).sqrt()
    };
    let mut dropped = Vec::new();
    for (feature, entry) in entries.chunks_mut(entry_len(spec)).enumerate() {
        if let [curvature, sums @ ..] = entry
            && !sums.as_chunks::<3>().0.iter().any(stands_out)
        {
            *curvature = DROPPED;
            dropped.push(feature);
        }
    }
    dropped
}
