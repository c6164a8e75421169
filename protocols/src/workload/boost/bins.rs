//! The bins of numbers, from two sketches.
//!
//! The first sketch counts rows in buckets whose width is 1 % of their distance from the centre of a column's range. That
//! is too wide where all rows lie far from the centre, as years and time stamps do; so the second one counts rows in cells
//! that are cut where the rows are. Rows of each class count the same in all: half of the bins of two classes lie where the
//! rarer one is.

use super::{BoostSpec, Buckets, ModelError};

/// Rows in a part of a bucket, on average, at least: finer parts would tell the values of single rows.
const ROWS_OF_PART: i64 = 5;
/// What all rows of a class count.
const OF_CLASS: i128 = 1 << 60;

/// Counts of one number: rows by class and place.
struct BinCounts<'a> {
    /// For each class the rows of each place.
    classes: Vec<&'a [i64]>,
    /// What a row of each class counts.
    weights: Vec<i128>,
}

impl<'a> BinCounts<'a> {
    /// Of `places` counts for each class, the last `missing` of which are of no place.
    fn new(counts: &'a [i64], classes: usize, missing: usize) -> Self {
        let places = counts.len() / classes.max(1);
        let classes: Vec<&[i64]> = counts
            .chunks_exact(places.max(1))
            .map(|own| own.get(..places.saturating_sub(missing)).unwrap_or_default())
            .collect();
        let weight = |own: &&[i64]| OF_CLASS / i128::from(own.iter().sum::<i64>().max(1));
        let weights = classes.iter().map(weight).collect();
        Self { classes, weights }
    }

    fn places(&self) -> usize {
        self.classes.first().map_or(0, |own| own.len())
    }

    fn rows(&self, place: usize) -> i64 {
        self.classes.iter().filter_map(|own| own.get(place)).sum()
    }

    /// What the rows of a place count.
    fn mass(&self, place: usize) -> i128 {
        let of =
            |(own, weight): (&&[i64], &i128)| i128::from(*own.get(place).unwrap_or(&0)) * weight;
        self.classes.iter().zip(&self.weights).map(of).sum()
    }

    fn all(&self) -> i128 {
        (0..self.places()).map(|place| self.mass(place)).sum()
    }
}

/// Counts of each number, without those of the target behind them; `missing` as [`BinCounts::new`] has it.
fn of_numbers<'a>(
    spec: &BoostSpec,
    body: &'a [i64],
    places: u64,
    missing: usize,
) -> Result<impl Iterator<Item = BinCounts<'a>>, ModelError> {
    let classes = spec.sketched_classes();
    let width = usize::try_from(places).map_err(|_| ModelError::NotASum)? * classes;
    let numbers = spec.features().filter(Option::is_none).count();
    let of_number = move |counts| BinCounts::new(counts, classes, missing);
    Ok(body.chunks_exact(width).take(numbers).map(of_number))
}

/// The cells of each number that the second sketch counts, from the first one: where each but the first begins.
pub(super) fn cells(spec: &BoostSpec, body: &[i64]) -> Result<Vec<Vec<u32>>, ModelError> {
    let of_number = |counts: BinCounts<'_>| {
        // Half of the cells for buckets that are cut, half for others that are joined and for what is left between them.
        let share = (2 * counts.all() / i128::from(spec.cells_of_number())).max(1);
        let (mut cells, mut below, mut is_whole) = (Vec::new(), 0, true);
        for bucket in 0..counts.places() {
            let (mass, rows) = (counts.mass(bucket), counts.rows(bucket));
            if rows == 0 {
                continue;
            }
            let parts = (mass / share).min(i128::from(rows / ROWS_OF_PART));
            let parts = u32::try_from(parts).unwrap_or(1).min(spec.cells_of_number() / 2);
            if parts > 1 || is_whole || below >= share {
                cells.push(Buckets::first_place(bucket));
                below = 0;
            }
            cells.extend((1..parts).map(|part| Buckets::part_place(bucket, part, parts)));
            below += mass;
            is_whole = parts > 1;
        }
        // All below the second cell is in the first one.
        cells.drain(..cells.len().min(1));
        cells.truncate(spec.cells_of_number() as usize - 1);
        cells
    };
    Ok(of_numbers(spec, body, Buckets::COUNT + 1, 1)?.map(of_number).collect())
}

/// The bins of each number, from the rows in its cells: where each but the first begins.
pub(super) fn chosen(
    spec: &BoostSpec,
    cells: &[Vec<u32>],
    body: &[i64],
) -> Result<Vec<Vec<u32>>, ModelError> {
    let counts = of_numbers(spec, body, u64::from(spec.cells_of_number()), 0)?;
    Ok(cells.iter().zip(counts).map(|(cells, counts)| of_cells(spec, cells, &counts)).collect())
}

/// A cell that many rows share has a bin of its own; the others are joined to bins that count alike.
fn of_cells(spec: &BoostSpec, cells: &[u32], counts: &BinCounts<'_>) -> Vec<u32> {
    let masses: Vec<i128> = (0..counts.places()).map(|cell| counts.mass(cell)).collect();
    let all_rows: i64 = (0..counts.places()).map(|cell| counts.rows(cell)).sum();
    let all: i128 = masses.iter().sum();
    // The more cells have a bin of their own, the less is left for each of the other bins.
    let mut share = (all / i128::from(spec.bins)).max(1);
    loop {
        let heavy = masses.iter().filter(|mass| **mass > share);
        let (count, heavy) = heavy.fold((0, 0), |(count, sum), mass| (count + 1, sum + mass));
        let next = ((all - heavy) / (i128::from(spec.bins) - count).max(1)).max(1);
        if next >= share {
            break;
        }
        share = next;
    }
    let least = i64::from(spec.min_rows);
    let (mut cuts, mut below, mut rows_below, mut seen) = (Vec::new(), 0, 0, 0);
    let mut is_heavy = false;
    for (cell, mass) in masses.iter().enumerate() {
        let rows = counts.rows(cell);
        if rows == 0 {
            continue;
        }
        let ends = is_heavy || *mass > share || below + mass / 2 > share;
        let begin = cell.checked_sub(1).and_then(|before| cells.get(before));
        if let Some(begin) = begin
            && ends
            && rows_below >= least
            && all_rows - seen >= least
        {
            if cuts.len() + 1 == spec.bins as usize {
                break;
            }
            cuts.push(*begin);
            (below, rows_below) = (0, 0);
        }
        is_heavy = *mass > share;
        below += mass;
        rows_below += rows;
        seen += rows;
    }
    cuts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::{Column, ColumnKind, Schema};

    /// Bins of a column with these values and classes, as two rounds tell them.
    fn bins(scale_log2: i16, rows: &[(f64, usize)], bins: u32) -> Vec<f64> {
        let kind = ColumnKind::Numeric { offset: 0.0, scale_log2 };
        let columns = vec![Column { name: "x".into(), kind }];
        let classes = vec!["0".into(), "1".into()];
        let schema = Schema { columns, target: "t".into(), classes };
        let spec = BoostSpec { bins, ..BoostSpec::default_for(schema) };
        let half = 2f64.powi(scale_log2.into());
        let places: Vec<(u32, usize)> =
            rows.iter().map(|(x, class)| (Buckets::place(x / half), *class)).collect();
        let buckets = usize::try_from(Buckets::COUNT).unwrap() + 1;
        let mut first = vec![0; 2 * buckets];
        places
            .iter()
            .for_each(|(place, class)| first[class * buckets + (place >> 16) as usize] += 1);
        first.extend([0, 0]);
        let cells = cells(&spec, &first).unwrap();
        let width = spec.cells_of_number() as usize;
        assert!(cells[0].len() < width && cells[0].is_sorted_by(|a, b| a < b));
        let mut second = vec![0; 2 * width];
        for (place, class) in places {
            second[class * width + cells[0].partition_point(|cell| *cell <= place)] += 1;
        }
        let found = chosen(&spec, &cells, &second).unwrap();
        assert!(found[0].len() < bins as usize && found[0].is_sorted_by(|a, b| a < b));
        found[0].iter().map(|cut| half * Buckets::value_at(*cut)).collect()
    }

    #[test]
    fn every_year_has_a_bin_although_the_range_begins_at_0() {
        let rows: Vec<(f64, usize)> =
            (0..1500u32).map(|n| (f64::from(2015 + n % 10), usize::from(n % 2 == 1))).collect();
        let cuts = bins(11, &rows, 64);
        let bin = |year: u32| cuts.iter().filter(|cut| **cut <= f64::from(year)).count();
        assert_eq!(
            (2015..2025).map(bin).collect::<Vec<_>>(),
            (0..10).collect::<Vec<_>>(),
            "{cuts:?}"
        );
    }

    #[test]
    fn a_value_that_most_rows_share_leaves_the_other_bins_to_the_rest() {
        // 0 in 98 % of the rows; of the rest the upper half is of the rare class.
        let rows: Vec<(f64, usize)> = (0..60_000)
            .map(|n| {
                let x = if n % 50 == 0 { f64::from(5 + n / 50 % 91) / 100.0 } else { 0.0 };
                (x, usize::from(x > 0.5))
            })
            .collect();
        let cuts = bins(0, &rows, 64);
        assert!(cuts.len() >= 25, "{cuts:?}");
        assert!(cuts.iter().any(|cut| (0.5..=0.51).contains(cut)), "{cuts:?}");
        assert!(cuts[0] > 0.0 && cuts[0] <= 0.05, "{cuts:?}");
    }

    #[test]
    fn places_rise_with_values_and_tell_them_apart() {
        let mut last = (-1.0, Buckets::place(-1.0));
        for step in -20_000..=20_000 {
            let u = f64::from(step) / 20_000.0;
            let place = Buckets::place(u);
            assert!(place >= last.1, "{u}");
            assert!(
                Buckets::value_at(place) <= u + 1e-12 && Buckets::value_at(place + 1) >= u - 1e-12,
                "{u}"
            );
            last = (u, place);
        }
        assert!(Buckets::place(2019.0 / 2048.0) < Buckets::place(2020.0 / 2048.0));
    }
}
