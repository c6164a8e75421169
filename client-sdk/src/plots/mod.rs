//! Plots as inline SVG, for the report pages. Only Quorate's own crates may use this module; it can change in any release.

pub mod curves;
mod model;
pub mod svg;

use core::fmt;

pub use model::{ModelPlots, list_gains};
use quorate_protocols::text::Escaped;
use serde::Serialize;

use crate::learn::sweep::spread;

/// Mean and sample standard deviation over seeds.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct MeanAndDeviation {
    /// Mean.
    pub mean: f64,
    /// Standard deviation; 0 for one seed.
    pub deviation: f64,
}

/// A named series of points.
#[derive(Clone, Debug, Serialize)]
pub struct Curve {
    /// Name of the series.
    pub name: String,
    /// Points in the order of the first number.
    pub points: Vec<(f64, MeanAndDeviation)>,
}

impl MeanAndDeviation {
    /// Of the values of several seeds.
    #[must_use]
    pub fn of(values: &[f64]) -> Self {
        let (mean, deviation) = spread(values);
        Self { mean, deviation }
    }

    /// Half the length of a plot's whisker.
    fn whisker(&self) -> f64 {
        if self.deviation.is_finite() { self.deviation.max(0.0) } else { 0.0 }
    }
}

impl fmt::Display for MeanAndDeviation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ± {}", number(Some(self.mean)), number(Some(self.deviation)))
    }
}

/// Four decimals, or a dash where there is no number.
#[must_use]
pub fn number(value: Option<f64>) -> String {
    match value {
        Some(value) if value.is_finite() => format!("{value:.4}"),
        _ => "–".to_owned(),
    }
}
