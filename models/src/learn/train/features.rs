//! Features: standardised numbers and one-hot categories, from rows and the shared moments.

use std::collections::BTreeMap;

use quorate_kernels::linear;
use quorate_protocols::internal::count_dropped_product_bits;
use quorate_protocols::model::{ModelState, Moment, MomentTable, TABLE_BITS};
use quorate_protocols::payload::{MOMENT_BITS, OpenedSum};
use quorate_protocols::workload::{Column, ColumnPart, ColumnScaling, Schema, TrainSpec};

use super::super::LearnError;
use crate::rows::data::Dataset;

/// 2^[`TABLE_BITS`]: the unit of a moment table.
const TABLE_UNIT: f64 = (1u64 << TABLE_BITS) as f64;

/// 2^[`MOMENT_BITS`]: the unit of a moments payload.
const MOMENT_UNIT: f64 = (1u64 << MOMENT_BITS) as f64;

/// Returns the job key `scaling` for these rows, rounded as [`MomentTable::draft_scaling`] describes.
///
/// # Errors
/// [`LearnError::Data`] if no row counts.
pub fn draft_scaling(
    schema: &Schema,
    data: &Dataset,
) -> Result<BTreeMap<String, ColumnScaling>, LearnError> {
    if data.count() == 0 {
        return Err(LearnError::Data("the table has no rows; choose another table".to_owned()));
    }
    // Sums of squares over more rows could overflow.
    let step = data.rows.div_ceil(1 << 24);
    let data = data.select(&(0..data.rows).step_by(step).collect::<Vec<_>>());
    let sum = OpenedSum { rows: data.count() as u64, body: local_moments(schema, &data) };
    Ok(MomentTable::from_sum(&sum)?.draft_scaling(schema))
}

/// n rows of F features in compact form: a few dense values, and the positions of the ones.
#[derive(Clone)]
pub struct Design {
    /// Rows n.
    pub rows: usize,
    /// Features F.
    pub features: usize,
    /// Feature number of each dense value.
    pub dense_features: Vec<usize>,
    /// n x dense values, row by row.
    pub dense: Vec<f64>,
    /// Ones per row.
    pub ones_per_row: usize,
    /// n x ones, row by row: feature numbers.
    pub ones: Vec<usize>,
    /// n class numbers.
    pub labels: Vec<usize>,
    /// Of each row how much it counts, and what pulls its probability, as [`DesignRow`] has them; empty where all count the same. A
    /// row that does not count has a weight of 0.
    pub treated: Vec<[f64; 2]>,
}

/// One row of a design.
#[derive(Clone, Copy)]
pub struct DesignRow<'a> {
    /// Feature numbers of `dense`.
    pub dense_features: &'a [usize],
    /// Dense values.
    pub dense: &'a [f64],
    /// Features that are 1.
    pub ones: &'a [usize],
    /// Class number.
    pub label: usize,
    /// How much the slope of its loss counts.
    pub weight: f64,
    /// Slope of a penalty in its probability of the second class.
    pub pull: f64,
}

impl Design {
    /// The features of `data` under the moments of `state`; a constant column is 0 throughout. With
    /// steps there are no moments: a number's feature is its u.
    ///
    /// # Errors
    /// [`LearnError::State`] when the moments are absent or of another schema.
    pub fn new(spec: &TrainSpec, state: &ModelState, data: &Dataset) -> Result<Self, LearnError> {
        if spec.steps.is_some() {
            let count = usize::try_from(spec.schema.numeric_columns()).unwrap_or(0);
            let columns = vec![Moment { mean: 0, std: 1 << TABLE_BITS }; count];
            return Self::with_moments(&spec.schema, &MomentTable { rows: 0, columns }, data);
        }
        let moments = state.moments.as_ref().ok_or(LearnError::State)?;
        Self::with_moments(&spec.schema, moments, data)
    }

    /// As [`Design::new`], for a moment table of its own.
    ///
    /// # Errors
    /// [`LearnError::State`] when the moments are of another schema.
    pub fn with_moments(
        schema: &Schema,
        moments: &MomentTable,
        data: &Dataset,
    ) -> Result<Self, LearnError> {
        let mut dense_features = Vec::new();
        let mut first_level = Vec::new();
        let mut features = 0;
        for part in schema.parts() {
            match part {
                ColumnPart::Number { .. } => dense_features.push(features),
                ColumnPart::Levels(_) => first_level.push(features),
            }
            features += usize::try_from(part.features()).unwrap_or(usize::MAX);
        }
        let (numeric, categories) = (dense_features.len(), first_level.len());
        let fits = moments.columns.len() == numeric
            && data.numeric.len() == numeric * data.rows
            && data.levels.len() == categories * data.rows
            && data.labels.len() == data.rows;
        if !fits {
            return Err(LearnError::State);
        }
        let mut dense = Vec::with_capacity(data.numeric.len());
        for row in data.numeric.chunks_exact(numeric.max(1)) {
            for (u, moment) in row.iter().zip(&moments.columns) {
                let (mean, std) = (moment.mean as f64 / TABLE_UNIT, moment.std as f64 / TABLE_UNIT);
                dense.push(if moment.std == 0 || u.is_nan() { 0.0 } else { (u - mean) / std });
            }
        }
        let mut ones = Vec::with_capacity(data.levels.len());
        for row in data.levels.chunks_exact(categories.max(1)) {
            ones.extend(row.iter().zip(&first_level).map(|(level, first)| first + *level as usize));
        }
        let labels = data.weighted_labels().map(|(label, _)| label as usize).collect();
        let (rows, ones_per_row) = (data.rows, categories);
        let treated = match data.count() {
            all if all == rows => Vec::new(),
            _ => data.weighted_labels().map(|(_, weight)| [weight as f64, 0.0]).collect(),
        };
        Ok(Self { rows, features, dense_features, dense, ones_per_row, ones, labels, treated })
    }

    /// Returns the number of rows that count.
    #[must_use]
    pub fn count(&self) -> usize {
        let idle = self.treated.iter().filter(|[weight, _]| *weight == 0.0).count();
        self.rows - idle
    }

    /// Row `index`, which must be below `rows`.
    #[must_use]
    pub fn row(&self, index: usize) -> DesignRow<'_> {
        let (p, q) = (self.dense_features.len(), self.ones_per_row);
        let [weight, pull] = self.treated.get(index).copied().unwrap_or([1.0, 0.0]);
        DesignRow {
            dense_features: &self.dense_features,
            dense: &self.dense[index * p..(index + 1) * p],
            ones: &self.ones[index * q..(index + 1) * q],
            label: self.labels[index],
            weight,
            pull,
        }
    }
}

impl DesignRow<'_> {
    /// Returns whether the row counts.
    pub(super) fn is_counted(&self) -> bool {
        self.weight != 0.0
    }

    /// Bound on the second derivative of what the row costs, as a multiple of that of a usual row, which is 1. That of p (1 - p),
    /// by which a penalty pulls, is at most 0.39 of that of the loss.
    pub(super) fn steepness(&self) -> f64 {
        self.weight * (1.0 + 0.39 * self.pull.abs())
    }

    /// Weights `w` (F values, then the bias) times this row.
    #[must_use]
    pub fn dot(&self, w: &[f64]) -> f64 {
        linear::dot(self.dense_features, self.dense, self.ones, w)
    }

    /// Adds `scale` times this row, and `scale` for the bias, to `out`.
    pub fn add_to(&self, scale: f64, out: &mut [f64]) {
        linear::add_scaled(self.dense_features, self.dense, self.ones, scale, out);
    }
}

/// The body of a moments payload: for each numeric column the sum of q = round(u x 2^19), then for
/// each the sum of q^2. A missing number counts as the mean of the party's others.
#[must_use]
pub fn local_moments(schema: &Schema, data: &Dataset) -> Vec<i64> {
    sum_moments(schema, data, 0)
}

/// As [`local_moments`], with the precision of a job that has this `max_rows`.
pub(super) fn sum_moments(schema: &Schema, data: &Dataset, max_rows: u64) -> Vec<i64> {
    let columns = usize::try_from(schema.numeric_columns()).unwrap_or(0);
    let mut present = vec![(0.0, 0.0); columns];
    for (row, (_, weight)) in data.numeric.chunks_exact(columns.max(1)).zip(data.weighted_labels())
    {
        for (u, (sum, rows)) in row.iter().zip(&mut present).filter(|(u, _)| !u.is_nan()) {
            *sum += weight as f64 * u;
            *rows += weight as f64;
        }
    }
    let means: Vec<f64> = present.iter().map(|(sum, rows)| sum / f64::max(*rows, 1.0)).collect();
    let mut body = vec![0i128; 2 * columns];
    let (firsts, seconds) = body.split_at_mut(columns);
    let rows = data.numeric.chunks_exact(columns.max(1)).zip(data.weighted_labels());
    for (row, (_, weight)) in rows {
        let values = row.iter().zip(&means).map(|(u, mean)| if u.is_nan() { mean } else { u });
        for ((u, first), second) in values.zip(firsts.iter_mut()).zip(seconds.iter_mut()) {
            #[expect(clippy::cast_possible_truncation, reason = "at most 2^19 in magnitude")]
            let q = weight * (u * MOMENT_UNIT).round_ties_even() as i64;
            *first += i128::from(q);
            *second += i128::from(q * q);
        }
    }
    seconds.iter_mut().for_each(|second| *second >>= count_dropped_product_bits(max_rows));
    body.into_iter().map(|sum| i64::try_from(sum).unwrap_or(i64::MAX)).collect()
}

/// The names of the features, in order: `column`, or `column=level` with `column=(other)` last.
#[must_use]
pub fn feature_names(schema: &Schema) -> Vec<String> {
    schema.columns.iter().flat_map(names_of).collect()
}

/// The names of one column's features.
#[must_use]
pub fn names_of(column: &Column) -> Vec<String> {
    let mut names = Vec::new();
    for part in column.kind.parts() {
        match part {
            ColumnPart::Number { .. } => names.push(column.name.clone()),
            ColumnPart::Levels(levels) => {
                names.extend(levels.iter().map(|level| format!("{}={level}", column.name)));
                names.push(format!("{}=(other)", column.name));
            }
        }
    }
    names
}
