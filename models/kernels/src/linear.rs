//! Products of one row of a linear model. The row has `dense` values at `dense_features`, and 1 at `ones`. The bias comes last.

/// Returns the product of a row and the weights `w`.
pub fn dot(dense_features: &[usize], dense: &[f64], ones: &[usize], w: &[f64]) -> f64 {
    let mut sum = w.last().copied().unwrap_or(0.0);
    for (feature, x) in dense_features.iter().zip(dense) {
        sum += w[*feature] * x;
    }
    for feature in ones {
        sum += w[*feature];
    }
    sum
}

/// Adds `scale` times a row to `out`.
pub fn add_scaled(
    dense_features: &[usize],
    dense: &[f64],
    ones: &[usize],
    scale: f64,
    out: &mut [f64],
) {
    for (feature, x) in dense_features.iter().zip(dense) {
        out[*feature] += scale * x;
    }
    for feature in ones {
        out[*feature] += scale;
    }
    if let Some(bias) = out.last_mut() {
        *bias += scale;
    }
}
