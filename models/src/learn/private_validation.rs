//! Estimates the quality of private rules from the noisy counts of their validation rows.

use quorate_crypto::search::private::ROW_BITS;
use quorate_protocols::sealed::VALIDATION_CELLS;
use quorate_protocols::workload::Schema;

use super::evaluate::noisy_scores::measure_precision;
use super::held_out::{Bins, Evaluation, figure};

/// The deviations of its noise that a group of cells must hold.
const GROUP_DEVIATIONS: f64 = 10.0;
/// The rows of the rarer class below which the noise leaves the average precision far too low.
const LEAST_CASES: f64 = 200.0;

/// Returns the figures of a result's `words`, which end with the deviation of their noise.
///
/// The cells lie around an initial score that the result lacks, so the figures describe only the order of the rows.
#[expect(clippy::cast_possible_truncation, reason = "a float cast saturates")]
pub(super) fn estimate_quality(schema: &Schema, words: &[i64]) -> Option<Evaluation> {
    let to_rows = |word: &i64| *word as f64 / f64::from(1u32 << ROW_BITS);
    let (deviation, cells) = words.split_last()?;
    let [others, cases] = cells.as_chunks::<VALIDATION_CELLS>().0 else { return None };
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
    Some(match has_enough {
        true => Evaluation {
            average_precision: Some(figure(measure_precision(&groups, 1, 0))),
            ..ranked
        },
        false => Evaluation { rows: ranked.rows, ..Evaluation::default() },
    })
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
