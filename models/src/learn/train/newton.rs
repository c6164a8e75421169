//! What a party adds to a step of Newton's method.

use quorate_crypto::fixed::FixedPoint;
use quorate_protocols::model::{ModelState, reaches};
use quorate_protocols::payload::{LOSS_BITS, SLOPE_BITS};
use quorate_protocols::workload::TrainSpec;

use super::super::LearnError;
use super::features::{Design, DesignRow};
use super::model::{Net, ROW_LOSS, decode, probabilities};
use crate::rows::data::Dataset;

/// The loss of the shared weights on these rows, its slopes, and its second derivatives, as the sums of a round have them.
///
/// # Errors
/// [`LearnError::State`] when `state` is of another workload.
pub fn sums(
    spec: &TrainSpec,
    code: &FixedPoint,
    state: &ModelState,
    data: &Dataset,
) -> Result<Vec<i64>, LearnError> {
    let net = Net::new(spec);
    let w = decode(&net, code, state)?;
    let reaches = reaches(spec, state.moments.as_ref().ok_or(LearnError::State)?);
    let design = Design::new(spec, state, data)?;
    let (inputs, width) = (net.features + 1, net.params());
    let (mut loss, mut slopes, mut curves) = (0.0, vec![0.0; width], vec![0.0; width * width]);
    let (mut scratch, mut entries) = (net.scratch(), Vec::new());
    for index in 0..design.rows {
        let row = design.row(index);
        // 1, or 0 if the row does not count.
        let weight = row.weight;
        loss += weight * net.loss(&w, &row, &mut scratch).clamp(0.0, ROW_LOSS.clip);
        let chances = probabilities(net.scores(&w, &row, &mut scratch));
        scaled(&row, &reaches, &mut entries);
        // Of two classes the second one has the only output.
        let chances = if net.outputs == 1 { &chances[1..] } else { &chances };
        for (a, chance) in chances.iter().enumerate() {
            let own = row.label == a + usize::from(net.outputs == 1);
            let slope = weight * (chance - f64::from(u8::from(own)));
            entries.iter().for_each(|(place, x)| slopes[a * inputs + place] += slope * x);
            for (b, other) in chances.iter().enumerate().skip(a) {
                let curve = weight * if a == b { chance * (1.0 - chance) } else { -chance * other };
                for (number, (i, x)) in entries.iter().enumerate() {
                    // Within one output each pair once, as the places rise.
                    let pairs = if a == b { &entries[number..] } else { &entries };
                    let line = &mut curves[(a * inputs + i) * width..][..width];
                    pairs.iter().for_each(|(j, y)| line[b * inputs + j] += curve * x * y);
                }
            }
        }
    }
    #[expect(clippy::cast_possible_truncation, reason = "at most the rows times 2^20")]
    let fixed = |value: f64, bits: u32| (value * f64::from(1u32 << bits)).round_ties_even() as i64;
    let mut body = vec![fixed(loss, LOSS_BITS)];
    body.extend(slopes.iter().map(|slope| fixed(*slope, SLOPE_BITS)));
    for (row, line) in curves.chunks_exact(width).enumerate() {
        body.extend(line[row..].iter().map(|curve| fixed(*curve, SLOPE_BITS)));
    }
    Ok(body)
}

/// The features of a row that are not 0, by rising place and divided by their reach; the bias is the last.
fn scaled(row: &DesignRow<'_>, reaches: &[f64], entries: &mut Vec<(usize, f64)>) {
    entries.clear();
    let numbers = row.dense_features.iter().zip(row.dense);
    entries.extend(numbers.map(|(place, x)| (*place, (x / reaches[*place]).clamp(-1.0, 1.0))));
    entries.extend(row.ones.iter().map(|place| (*place, 1.0)));
    entries.sort_unstable_by_key(|(place, _)| *place);
    entries.push((reaches.len() - 1, 1.0));
}

#[cfg(test)]
mod tests {
    use quorate_crypto::merkle::Hash;
    use quorate_protocols::payload::OpenedSum;
    use quorate_protocols::workload::{DEFAULT_CODE as CODE, ModelSpec, Workload};

    use super::super::super::tests::toy;
    use super::super::{Proximal, contribution, minimise};
    use super::*;
    use crate::schema_file::inference::infer::{Hints, infer_schema};

    /// Parties that differ come to the weights that all rows in one place have, in few rounds, and then stop.
    #[test]
    fn the_weights_are_those_of_all_rows_in_one_place() {
        for classes in [2, 3] {
            let table = toy(1500, classes);
            let schema = infer_schema(&table, "the target", &Hints::default()).unwrap();
            let all: Vec<usize> = (0..table.rows()).collect();
            let data = Dataset::new(&table, &schema, &all).unwrap();
            let mut order = all.clone();
            order.sort_by_key(|row| data.labels[*row]);
            let parts: Vec<Dataset> =
                [0..200, 200..900, 900..1500].map(|rows| data.select(&order[rows])).into();
            let spec = TrainSpec::of_all(schema, ModelSpec::LOGISTIC, 3);
            let workload = Workload::Train(spec.clone());
            assert_eq!(workload.check(), Ok(()));
            let mut state = ModelState::initial(&workload, &CODE, &Hash([1; 32]));
            let mut rounds = 0;
            for round in 0..workload.rounds() {
                let mut sum = OpenedSum { rows: 0, body: Vec::new() };
                for (party, rows) in ["a", "b", "c"].iter().zip(&parts) {
                    let (rows, body) =
                        contribution(&workload, &CODE, &state, rows, party, round).unwrap();
                    sum.rows += rows;
                    sum.body.resize(body.len(), 0);
                    sum.body.iter_mut().zip(body).for_each(|(sum, own)| *sum += own);
                }
                let next = state.advance(&workload, round, &sum).unwrap();
                if next == state {
                    break;
                }
                (state, rounds) = (next, round);
            }
            assert!(rounds < 25, "{rounds}");
            let net = Net { l2: 1.0 / 1500.0, ..Net::new(&spec) };
            let design = Design::new(&spec, &state, &data).unwrap();
            let start = vec![0.0; net.params()];
            let pull = Proximal { anchor: &start, mu: 0.0 };
            let pooled = minimise(&net, &design, &pull, 20_000, 1.0, 1e-9);
            let joint = decode(&net, &CODE, &state).unwrap();
            // Of several classes all biases may rise together.
            let bias = |w: &[f64]| if classes == 2 { 0.0 } else { w[net.features] };
            let (shift, width) = (bias(&joint) - bias(&pooled), net.features + 1);
            for (place, (a, b)) in joint.iter().zip(&pooled).enumerate() {
                let shift = if (place + 1) % width == 0 { shift } else { 0.0 };
                assert!((a - b - shift).abs() < 1e-3, "{classes} classes, {place}: {a} {b}");
            }
        }
    }

    #[test]
    fn the_reported_loss_is_the_mean_loss_of_the_rows() {
        use quorate_protocols::payload::OpenedSum;
        use quorate_protocols::workload::{DEFAULT_CODE, ModelSpec, Schema, TrainSpec, Workload};

        let schema = Schema { columns: Vec::new(), target: "y".to_owned(), classes: Vec::new() };
        let mut spec = TrainSpec::default_for(schema, ModelSpec::Logistic { l2: 0.0 });
        spec.local.epochs = 0;
        // Eight rows with a loss of 0.25 each.
        let sum = OpenedSum { rows: 8, body: vec![2 << LOSS_BITS] };
        assert_eq!(Workload::Train(spec).loss_before_round(&sum, &DEFAULT_CODE), Some(0.25));
    }
}
