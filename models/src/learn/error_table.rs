//! Implements the validation table of sealed trees with a numeric target, which counts the rows by
//! the octave of their squared error.

use quorate_protocols::sealed::TABLE_CELLS;

/// Deviations of the noise that each cell of a run exceeds.
const CELL_DEVIATIONS: f64 = 2.0;
/// Deviations of its noise that the sum of a run must exceed.
const RUN_DEVIATIONS: f64 = 5.0;

/// Returns the cell of a squared error. The first cell begins at 2, and each next one at half.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "a float cast saturates"
)]
pub(super) fn find_error_cell(square: f64) -> usize {
    ((2.0 - libm::log2(square)) as usize).min(TABLE_CELLS - 1)
}

/// Estimates the root mean squared error from a table whose noise has this `variance`. Returns
/// `None` if the noise hides all rows.
///
/// Noise in one empty cell of large errors would outweigh all rows. So a cell counts only within a
/// run of neighbours that noise cannot explain. This misses the few largest errors, which the noise
/// is meant to hide.
pub(super) fn estimate_rmse(table: &[i64], variance: f64) -> Option<f64> {
    let middles = (0..).map(|cell| libm::exp2(1.5 - f64::from(cell)));
    let cells = Vec::from_iter(table.iter().map(|rows| *rows as f64).zip(middles));
    let (mut all, mut squares) = (0.0, 0.0);
    for run in cells.split(|(rows, _)| *rows <= CELL_DEVIATIONS * variance.sqrt()) {
        let rows: f64 = run.iter().map(|(rows, _)| rows).sum();
        if rows > RUN_DEVIATIONS * (run.len() as f64 * variance).sqrt() {
            all += rows;
            squares += run.iter().map(|(rows, square)| rows * square).sum::<f64>();
        }
    }
    (all > 0.0).then(|| (squares / all).sqrt())
}

#[cfg(test)]
mod tests {
    use quorate_crypto::dp::{DiscreteGaussian, Ratio};
    use rand_core::SeedableRng as _;

    use super::*;

    fn fill(cells: &[(usize, i64)]) -> [i64; TABLE_CELLS] {
        let mut table = [0; TABLE_CELLS];
        cells.iter().for_each(|(cell, rows)| table[*cell] = *rows);
        table
    }

    #[test]
    fn a_small_count_is_believed_only_beside_other_rows() {
        let estimate = |cell| estimate_rmse(&fill(&[(12, 1000), cell]), 16.0).unwrap();
        let alone = estimate((0, 0));
        assert_eq!(find_error_cell(alone * alone), 12);
        for (cell, factor) in
            [((2, 20), 1.0), ((11, 10), 1020.0 / 1010.0), ((2, 24), 25_576.0 / 1024.0)]
        {
            assert!(((estimate(cell) / alone).powi(2) - factor).abs() < 1e-9, "{cell:?}");
        }
        assert_eq!(estimate_rmse(&fill(&[(2, 20)]), 16.0), None);
    }

    #[test]
    fn noise_does_not_pass_for_large_errors() {
        let (mut exact, mut squares) = ([0; TABLE_CELLS], 0.0);
        for row in 0..1000 {
            let square = (0.01 * libm::log((f64::from(row) + 0.5) / 1000.0)).powi(2);
            exact[find_error_cell(square)] += 1;
            squares += square / 1000.0;
        }
        let mut rng = rand_chacha::ChaCha20Rng::seed_from_u64(1);
        for variance in [8.0, 16.0] {
            let noise = DiscreteGaussian::new(Ratio::above(variance, 0).unwrap()).unwrap();
            for _ in 0..1000 {
                let mut table = exact;
                noise.add_to(&mut rng, &mut table);
                let ratio = estimate_rmse(&table, variance).unwrap() / f64::sqrt(squares);
                assert!((0.75..1.5).contains(&ratio), "{ratio} from {table:?}");
            }
        }
    }
}
