//! Models with weights as arithmetic on the columns of a table.

use quorate_crypto::fixed::FixedPoint;
use quorate_protocols::model::{ModelState, TABLE_BITS};
use quorate_protocols::workload::{ColumnKind, ColumnPart, Missing, TrainSpec};

use super::super::LearnError;
use super::model::{LossFunction, Net, decode};
use crate::export::{InputKind, LinkFunction, ModelSums, PortableModel, portable_columns};

/// Returns a model with weights as arithmetic on columns.
///
/// # Errors
/// [`LearnError::State`] when the state is of another workload, [`LearnError::Data`] when other systems cannot read a column.
pub(super) fn portable(
    spec: &TrainSpec,
    code: &FixedPoint,
    state: &ModelState,
) -> Result<PortableModel, LearnError> {
    let net = Net::new(spec);
    let weights = decode(&net, code, state)?;
    let (columns, mut inputs) = portable_columns(&spec.schema)?;
    // With steps there are no moments: a number counts as it is in its range.
    let moments = match (&spec.steps, &state.moments) {
        (Some(_), _) => None,
        (None, moments) => Some(moments.as_ref().ok_or(LearnError::State)?),
    };
    let unit = 2f64.powi(-TABLE_BITS.cast_signed());
    let (kinds, mut number) = (spec.schema.columns.iter().map(|column| &column.kind), 0);
    let parts = kinds.flat_map(|kind| kind.parts().map(move |part| (kind, part)));
    for (input, (kind, part)) in inputs.iter_mut().zip(parts) {
        let ColumnPart::Number { offset, scale_log2 } = part else { continue };
        let (mean, std) = match moments {
            None => (0.0, 1.0),
            Some(moments) => {
                let own = moments.columns.get(number).ok_or(LearnError::State)?;
                (own.mean as f64 * unit, own.std as f64 * unit)
            }
        };
        number += 1;
        let half = 2f64.powi(scale_log2.into());
        let factor = if std == 0.0 { 0.0 } else { 1.0 / (half * std) };
        // A missing number that no row lacked in the training counts as the mean.
        let is_mean = std == 0.0
            || matches!(
                kind,
                ColumnKind::Numeric { .. } | ColumnKind::Measure { missing: Missing::Refused, .. }
            );
        input.kind = InputKind::Scaled {
            low: offset - half,
            high: offset + half,
            middle: offset + half * mean,
            factor,
            missing: if is_mean { 0.0 } else { -mean / std },
        };
    }
    let layer = |weights: &[f64], inputs: usize| -> Vec<Vec<f64>> {
        weights.chunks_exact(inputs + 1).map(<[f64]>::to_vec).collect()
    };
    let sums = match net.hidden {
        0 => ModelSums::Layers { hidden: None, output: layer(&weights, net.features) },
        hidden => {
            let (first, second) = weights.split_at(hidden * (net.features + 1));
            ModelSums::Layers {
                hidden: Some(layer(first, net.features)),
                output: layer(second, hidden),
            }
        }
    };
    Ok(PortableModel {
        settings: Vec::new(),
        target: spec.schema.target.clone(),
        classes: spec.schema.classes.clone(),
        columns,
        inputs,
        sums,
        link: match (net.loss, net.outputs) {
            (LossFunction::Hinge, _) => LinkFunction::Margins,
            (LossFunction::Log, 1) => LinkFunction::Logistic,
            (LossFunction::Log, _) => LinkFunction::Softmax,
        },
    })
}
