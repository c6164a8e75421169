//! What a party adds to a training in which its influence is bounded.

use core::cell::Cell;

use quorate_protocols::workload::RobustSpec;

use super::super::LearnError;
use super::super::learner::{Model, RoundInput};
use super::features::{Design, sum_moments};
use super::local::{mean_loss, trained};
use super::model::{Net, clipped, decode};

/// The loss and the weights after local training, whose change is no longer than the clip; for LEGATO also the norms of
/// its layers. A party counts as one row, however many it has. Sets `diverged` if its training did; then it changes nothing.
///
/// # Security
/// The norm of a layer with a single weight is the magnitude of its change. The sum of all changes and the sum of their
/// magnitudes would show the sum of the positive changes, which often come from one party. So such a layer reports the change
/// itself in place of the norm, and the sum of the weights shows that anyway.
pub(super) fn contribution(
    spec: &RobustSpec,
    turn: &RoundInput<'_>,
    diverged: &Cell<bool>,
) -> Result<(u64, Vec<i64>), LearnError> {
    let RoundInput { model: Model { code, state }, data, party, round } = *turn;
    if round < spec.robust.groups {
        return Ok((
            data.count() as u64,
            sum_moments(&spec.train.schema, data, spec.train.max_rows),
        ));
    }
    let net = Net::new(&spec.train);
    let shared = decode(&net, code, state)?;
    let design = Design::new(&spec.train, state, data)?;
    let own = trained(&spec.train, &net, &design, &shared, party, round);
    let mut change: Vec<f64> = own.iter().zip(&shared).map(|(own, shared)| own - shared).collect();
    let norm = change.iter().map(|value| value * value).sum::<f64>().sqrt();
    if !norm.is_finite() {
        diverged.set(true);
        change.fill(0.0);
    } else if norm > spec.robust.clip {
        change.iter_mut().for_each(|value| *value *= spec.robust.clip / norm);
    }
    // Of each layer its weights, the sum of their changes and that of the squares, as shares of the clip.
    let mut layers = vec![(0, 0.0, 0.0); usize::try_from(spec.norms() / 2).unwrap_or(0)];
    for (layer, value) in spec.layers().into_iter().zip(&change) {
        if let Some((weights, sum, square)) = layers.get_mut(layer) {
            let value = value / spec.robust.clip;
            *weights += 1;
            *sum += value;
            *square += value * value;
        }
    }
    let norms = layers.into_iter().flat_map(|(weights, sum, square): (u32, f64, f64)| {
        [if weights == 1 { sum } else { square.sqrt() }, square]
    });
    let weights = shared.iter().zip(&change).map(|(shared, change)| shared + change);
    // The proved bound allows no negative loss, and a NaN can have either sign.
    let loss = mean_loss(&net, &design, &shared).abs();
    let values = core::iter::once(loss).chain(weights).chain(norms);
    Ok((1, values.map(|value| clipped(code, value)).collect()))
}

#[cfg(test)]
mod tests {
    use quorate_crypto::merkle::Hash;
    use quorate_protocols::model::{ModelState, Moment, MomentTable};
    use quorate_protocols::workload::{
        Column, ColumnKind, DEFAULT_CODE as CODE, ModelSpec, Robust, RobustBy, Schema, TrainSpec,
        Workload,
    };

    use super::*;
    use crate::rows::data::Dataset;

    /// Sums of magnitudes would show what the parties add that raise the weight, and often that is a single party.
    #[test]
    fn a_layer_of_one_weight_tells_no_more_than_the_weight() {
        let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
        let columns = vec![Column { name: "x".into(), kind }];
        let schema = Schema { columns, target: "t".into(), classes: vec!["0".into(), "1".into()] };
        let robust = Robust { by: RobustBy::Legato, ..Robust::of_groups(1) };
        let train = TrainSpec::default_for(schema, ModelSpec::LOGISTIC);
        let workload = Workload::Robust(RobustSpec { train, robust });
        let moments = MomentTable { rows: 9, columns: vec![Moment { mean: 0, std: 1 << 38 }] };
        let initial = ModelState::initial(&workload, &CODE, &Hash([0; 32]));
        let state = ModelState { moments: Some(moments), ..initial };
        let Workload::Robust(spec) = &workload else { unreachable!() };
        for labels in [vec![0, 1, 1], vec![1, 0, 0]] {
            let data =
                Dataset { rows: 3, numeric: vec![-0.5, 0.5, 1.0], levels: Vec::new(), labels };
            let model = Model { code: &CODE, state: &state };
            let turn = RoundInput { model, data: &data, party: "p", round: 1 };
            let (_, body) = contribution(spec, &turn, &Cell::new(false)).unwrap();
            let [_, weight, bias, of_weight, _, of_bias, _] = body[..] else { panic!("{body:?}") };
            for (change, told) in [(weight, of_weight), (bias, of_bias)] {
                let told = CODE.decode(told) * spec.robust.clip;
                assert!((CODE.decode(change) - told).abs() < 1e-6, "{body:?}");
            }
        }
    }
}
