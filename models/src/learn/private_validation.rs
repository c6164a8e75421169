//! Implements the table in which private rules count their validation rows, and the figures that follow from its noisy counts.

use quorate_crypto::search::private::ROW_BITS;
use quorate_protocols::model::Boost;
use quorate_protocols::sealed::VALIDATION_CELLS;
use quorate_protocols::workload::{BoostSpec, RealTarget, Schema};

use super::boost::leanings;
use super::error_table::{estimate_rmse, find_error_cell};
use super::evaluate::noisy_scores::measure_precision;
use super::held_out::{Bins, Evaluation, figure};
use crate::rows::data::real_value;

/// The deviations of its noise that a group of cells must hold.
const GROUP_DEVIATIONS: f64 = 10.0;
/// The rows of the rarer class below which the noise leaves the average precision far too low.
const LEAST_CASES: f64 = 200.0;
/// The log loss at which the last cell ends. The cells are evenly spaced in the root of the loss.
const MOST_LOSS: f64 = 8.0;
/// The largest deviation of the noise in a mean log loss that is reported.
const MOST_LOSS_NOISE: f64 = 0.05;

/// Returns the word that counts a validation row with these `scores`.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a cast saturates")]
pub(super) fn find_word(spec: &BoostSpec, boost: &Boost, scores: &[i64], label: u32) -> usize {
    match (spec.real, scores) {
        (Some(target), _) => {
            let error =
                (leanings(spec, scores)[0] - target.offset) / target.scale() - real_value(label);
            find_error_cell(error * error).min(2 * VALIDATION_CELLS - 1)
        }
        (None, [score]) => {
            VALIDATION_CELLS * usize::from(label == 1) + boost.find_validation_cell(*score)
        }
        (None, _) => {
            let chances = leanings(spec, scores);
            let chance = chances[(label as usize).min(chances.len() - 1)];
            let is_likeliest = chance >= chances.iter().copied().fold(0.0, f64::max);
            let share = (-libm::log(chance) / MOST_LOSS).sqrt();
            let cell = ((share * VALIDATION_CELLS as f64) as usize).min(VALIDATION_CELLS - 1);
            VALIDATION_CELLS * usize::from(is_likeliest) + cell
        }
    }
}

/// Returns the figures of a result's `words`, which end with the deviation of their noise.
pub(super) fn estimate_quality(
    schema: &Schema,
    real: Option<RealTarget>,
    words: &[i64],
) -> Option<Evaluation> {
    let (deviation, cells) = words.split_last()?;
    let halves = cells.as_chunks::<VALIDATION_CELLS>().0.try_into().ok()?;
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a cast saturates")]
    let rows = (cells.iter().map(to_rows).sum::<f64>() * schema.most_weight_of(0)) as u64;
    Some(match real {
        Some(target) => {
            let error = estimate_rmse(cells, (*deviation as f64).powi(2));
            let trimmed_rmse = error.map(|error| target.scale() * error);
            Evaluation { rows, trimmed_rmse, ..Evaluation::default() }
        }
        None if schema.classes.len() == 2 => estimate_order(schema, halves, deviation),
        None => Evaluation { rows, ..estimate_classes(halves, to_rows(deviation)) },
    })
}

fn to_rows(word: &i64) -> f64 {
    *word as f64 / f64::from(1u32 << ROW_BITS)
}

/// Returns the accuracy and the log loss of more than two classes, unless the noise would decide them.
fn estimate_classes([wrong, right]: &[[i64; VALIDATION_CELLS]; 2], deviation: f64) -> Evaluation {
    let find_middle = |cell| MOST_LOSS * ((cell as f64 + 0.5) / VALIDATION_CELLS as f64).powi(2);
    let middles: [f64; VALIDATION_CELLS] = core::array::from_fn(find_middle);
    let cells = || wrong.iter().chain(right).map(to_rows).zip(middles.iter().cycle());
    let all: f64 = cells().map(|(rows, _)| rows).sum();
    let noise = deviation * cells().map(|(_, middle)| middle * middle).sum::<f64>().sqrt();
    if all <= 0.0 || noise > MOST_LOSS_NOISE * all {
        return Evaluation::default();
    }
    let accuracy = right.iter().map(to_rows).sum::<f64>() / all;
    let log_loss = cells().map(|(rows, middle)| rows * middle).sum::<f64>() / all;
    Evaluation {
        accuracy: Some(figure(accuracy.clamp(0.0, 1.0))),
        log_loss: Some(figure(log_loss.max(0.0))),
        ..Evaluation::default()
    }
}

/// Returns the figures of two classes.
///
/// The cells lie around an initial score that the result lacks, so the figures describe only the order of the rows.
#[expect(clippy::cast_possible_truncation, reason = "a float cast saturates")]
fn estimate_order(
    schema: &Schema,
    [others, cases]: &[[i64; VALIDATION_CELLS]; 2],
    deviation: &i64,
) -> Evaluation {
    let cells = others.iter().zip(cases).map(|(others, cases)| [to_rows(others), to_rows(cases)]);
    let groups = join_cells(cells, to_rows(deviation));
    let count = |class: usize| groups.iter().map(|group| group[class]).sum::<f64>();
    let has_enough = count(0).min(count(1)) >= LEAST_CASES;

    // A row has counted its weight over the bound of its class.
    let weigh = |group: &[f64; 2]| [0, 1].map(|class| group[class] * schema.most_weight_of(class));
    let groups = Vec::from_iter(groups.iter().map(weigh));
    let list_rows = |class: usize| groups.iter().map(move |group| group[class].round() as i64);
    let rows = Vec::from_iter(list_rows(0).chain(list_rows(1)));
    let ranked = Evaluation::of_rows(Bins::wide(groups.len().max(1) as u32), &rows, true);
    match has_enough {
        true => Evaluation {
            average_precision: Some(figure(measure_precision(&groups, 1, 0))),
            ..ranked
        },
        false => Evaluation { rows: ranked.rows, ..Evaluation::default() },
    }
}

/// Joins cells from the top, until each group stands out from its noise. Both lists begin with the lowest score.
fn join_cells(cells: impl DoubleEndedIterator<Item = [f64; 2]>, deviation: f64) -> Vec<[f64; 2]> {
    let mut groups = Vec::new();
    let mut group = [0.0; 2];
    let mut joined = 0.0f64;
    for cell in cells.rev() {
        group = [group[0] + cell[0], group[1] + cell[1]];
        joined += 1.0;
        if group[0] + group[1] > GROUP_DEVIATIONS * deviation * joined.sqrt() {
            groups.push(core::mem::take(&mut group));
            joined = 0.0;
        }
    }
    groups.push(group);
    let groups = groups.into_iter().rev().map(|group| group.map(|rows| rows.max(0.0)));
    groups.filter(|group| *group != [0.0; 2]).collect()
}
