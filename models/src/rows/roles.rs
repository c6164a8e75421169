//! Implements the columns with a [role](ColumnRole) at a party: the weights of rows, and the dates that choose validation rows.
//!
//! A [`Dataset`] holds these values among its numbers, unscaled, and NaN for one that is missing or cannot be read.
//!
//! A row of weight 20 counts like 20 rows in training, validation, tuning, evaluations and thresholds, but not in binning.
//! Sealed trees instead scale such rows down and correct the odds, and private rules count a row's weight over the bound of
//! its class. Scoring needs no weights, and an evaluation of a table without weights counts each row once.
//!
//! A job's weight or date column could single out a row. In an exact job, or if it requires sealing, a party therefore accepts
//! such a column only if its own schema file declares it.

use std::borrow::Cow;

use quorate_protocols::text::quote;
use quorate_protocols::workload::{
    BoostSpec, Column, ColumnKind, ColumnPart, ColumnRole, Quantity, Schema,
};

use super::blocks::BlockView;
use super::data::{Dataset, NOT_COUNTED};
use crate::encoding::validation::ValidationRule;
use crate::error::LearnError;
use crate::table::{Table, TimePart, meaning, name_key};

/// Fractional bits of a weight.
const WEIGHT_BITS: u32 = 16;
/// The weight of a row that stands for itself.
pub(crate) const ONE_ROW: i64 = 1 << WEIGHT_BITS;

/// Returns the role of each number of a row, or `None` for an input.
fn list_roles(schema: &Schema) -> Vec<Option<&ColumnRole>> {
    let is_number = |part| matches!(part, ColumnPart::Number { .. });
    let numbers = schema.columns.iter().filter(|column| column.kind.parts().any(is_number));
    numbers.map(|column| column.role()).collect()
}

/// Returns the rows of a block as [`keep_role_columns`] describes them.
pub(crate) fn read_roles(block: BlockView<'_>, schema: &Schema) -> Result<Dataset, LearnError> {
    let roles = list_roles(schema);
    block.read_labelled(&Vec::from_iter((0..roles.len()).filter(|at| roles[*at].is_some())))
}

impl Dataset {
    /// Returns each row's value for the last role that `is_wanted`, or `None` if the schema has no such role.
    fn list_values(
        &self,
        schema: &Schema,
        is_wanted: fn(&ColumnRole) -> bool,
    ) -> Option<impl Iterator<Item = f64> + use<'_>> {
        let roles = list_roles(schema);
        let place = roles.iter().rposition(|role| role.is_some_and(is_wanted))?;
        Some(self.numeric.iter().skip(place).step_by(roles.len()).copied())
    }

    /// Returns the weight of each row, which is 0 for a row that does not count.
    #[doc(hidden)]
    pub fn list_weights(&self, schema: &Schema) -> impl Iterator<Item = f64> + use<'_> {
        let mut weights = self.list_values(schema, |role| matches!(role, ColumnRole::Weight(_)));
        self.labels.iter().map(move |label| {
            let weight = weights.as_mut().and_then(Iterator::next).unwrap_or(1.0);
            if *label == NOT_COUNTED { 0.0 } else { weight }
        })
    }

    /// Returns the label of each row, and its weight in units of [`ONE_ROW`].
    #[expect(clippy::cast_possible_truncation, reason = "weights are bounded")]
    pub(crate) fn weigh_labels(
        &self,
        schema: &Schema,
    ) -> impl Iterator<Item = (u32, i64)> + use<'_> {
        let weights = self.list_weights(schema).map(|weight| (weight * ONE_ROW as f64) as i64);
        self.weighted_labels().map(|(label, _)| label).zip(weights)
    }

    /// Returns the number of rows for which these rows stand, rounded up row by row. It bounds every weighted sum.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a cast saturates")]
    pub(crate) fn count_weighted(&self, schema: &Schema) -> u64 {
        let rows = self.list_weights(schema).zip(self.weighted_labels());
        rows.map(|(weight, (_, once))| (weight.ceil() as u64).max(once.unsigned_abs())).sum()
    }

    /// Returns the rows without the values of roles.
    pub(crate) fn keep_inputs(&self, schema: &Schema) -> Cow<'_, Self> {
        let roles = list_roles(schema);
        let numbers: Vec<usize> = (0..roles.len()).filter(|at| roles[*at].is_none()).collect();
        if numbers.len() == roles.len() {
            return Cow::Borrowed(self);
        }
        let levels: Vec<usize> = (0..self.levels.len() / self.rows.max(1)).collect();
        Cow::Owned(self.with_columns(&numbers, &levels))
    }

    /// Returns for each row whether its validation date is `first` or later. Rows without a date are used for training.
    pub(crate) fn choose_from(&self, schema: &Schema, first: f64) -> Option<Vec<bool>> {
        let dates = self.list_values(schema, |role| *role == ColumnRole::ValidationDate)?;
        Some(dates.map(|date| date >= first).collect())
    }

    /// Stops counting the rows whose weight is not within its bounds, and describes the first. `rows` are their rows in `table`.
    pub(super) fn reject_bad_weights(
        &mut self,
        (table, rows): (&Table, impl Iterator<Item = usize>),
        schema: &Schema,
    ) -> Option<LearnError> {
        let name = schema.find_weight()?.0;
        let bounds = [0, 1].map(|label| schema.most_weight_of(label));
        let (weights, mut first) = (self.list_weights(schema).collect::<Vec<_>>(), None);
        for ((label, weight), row) in self.labels.iter_mut().zip(weights).zip(rows) {
            let most = bounds[usize::from(*label == 1)];
            if !(0.0..=most).contains(&weight) {
                first.get_or_insert((row, weight, most));
                *label = NOT_COUNTED;
            }
        }
        let (row, weight, most) = first?;
        let what = match (weight > most, most < bounds[0]) {
            (false, _) => "is not a weight; write a number that is at least 0".to_owned(),
            (true, is_positive) => format!(
                "is above the largest weight {most}; correct it, or raise `{}` of this column in the schema",
                if is_positive { "max_positive" } else { "max" }
            ),
        };
        Some(table.at(row, table.source_position(name).ok()?, &what))
    }

    /// Stops counting the rows of weight 0, so that they fill no bin and no leaf.
    pub(super) fn skip_weightless_rows(&mut self, schema: &Schema) {
        if schema.find_weight().is_some() {
            let weights: Vec<i64> = self.weigh_labels(schema).map(|(_, weight)| weight).collect();
            for (label, _) in self.labels.iter_mut().zip(weights).filter(|(_, own)| *own == 0) {
                *label = NOT_COUNTED;
            }
        }
    }
}

/// Returns the validation date of each row that counts. `roles` has only the [columns with a role](keep_role_columns).
pub(crate) fn list_dates(roles: &Dataset, schema: &Schema) -> Vec<f64> {
    let dates =
        roles.list_values(&keep_role_columns(schema), |role| *role == ColumnRole::ValidationDate);
    let rows = dates.into_iter().flatten().enumerate();
    rows.filter(|(row, _)| roles.is_counted(*row)).map(|(_, date)| date).collect()
}

/// Returns the first date of the newest `permille` of these rows. Rows with the same date are on the same side.
///
/// # Security
/// The date is infinite if ties allow only far fewer or more rows, or a column with one odd value would cut off that row.
pub(crate) fn find_newest(mut dates: Vec<f64>, permille: u16) -> f64 {
    let (all, wanted) = (dates.len(), dates.len() * usize::from(permille) / 1000);
    dates.retain(|date| !date.is_nan());
    dates.sort_unstable_by(|a, b| b.total_cmp(a));
    let ends = (wanted / 2).max(1)..dates.len().min(all - all / 4);
    let ends = ends.filter(|end| dates[*end] < dates[end - 1]);
    ends.min_by_key(|end| end.abs_diff(wanted)).map_or(f64::INFINITY, |end| dates[end - 1])
}

/// Returns a warning if the rows of a class do not have the one weight that the editions 7 and 9 assume
/// for it. `roles` has only the [columns with a role](keep_role_columns).
pub(super) fn doubt_class_weights(roles: &Dataset, schema: &Schema) -> Option<String> {
    let (name, of_roles) = (schema.find_weight()?.0, keep_role_columns(schema));
    (0..).zip(&schema.classes).find_map(|(label, class)| {
        let rows = roles.labels.iter().zip(roles.list_weights(&of_roles));
        let own = rows.filter(|(own, _)| **own as usize == label);
        let (rows, sum) = own.fold((0.0, 0.0), |(rows, sum), own| (rows + 1.0, sum + own.1));
        let assumed = schema.most_weight_of(label);
        (sum < 0.9 * assumed * rows).then(|| {
            format!(
                "these trees give every row of the class {class:?} the weight {assumed}, but the \
                 mean of column {name} is {:.2}, so the scores are not calibrated; let all parties \
                 sample each class at the same rate",
                sum / rows
            )
        })
    })
}

/// Returns the column whose dates choose the validation rows.
pub(crate) fn find_date_column(schema: &Schema) -> Option<&str> {
    schema.roles().find(|(_, role)| **role == ColumnRole::ValidationDate).map(|(name, _)| name)
}

/// Returns the schema with only the columns that have a role.
pub(crate) fn keep_role_columns(schema: &Schema) -> Schema {
    let columns = schema.columns.iter().filter(|column| column.role().is_some());
    Schema { columns: columns.cloned().collect(), ..schema.clone() }
}

/// Returns whether a `job` has the weight column of a party's `own` schema file, and bounds that leave out none of its rows.
pub(crate) fn keeps_weight(own: &Schema, job: &Schema) -> bool {
    let column = |schema: &Schema| schema.find_weight().map(|(name, _)| name_key(name));
    column(own) == column(job)
        && job.most_weight() >= own.most_weight()
        && own.classes.iter().enumerate().all(|(label, class)| {
            let place = job.classes.iter().position(|other| meaning(other) == meaning(class));
            job.most_weight_of(place.unwrap_or(label)) >= own.most_weight_of(label)
        })
}

/// Returns which role of a `job` goes beyond the columns of a party's `own` schema file.
///
/// # Security
/// Weights of the creator's choice could let one row outweigh all others of its leaf. The newest rows by two similar columns
/// could differ in one row.
pub(crate) fn find_aimed_role(own: &Schema, job: &Schema) -> Option<String> {
    let has_own_weight = keeps_weight(own, job);
    let allows = |own: &Column, name: &str, role: &ColumnRole| {
        let source = TimePart::split_inferred(own).map(|(source, _)| source);
        name_key(source.unwrap_or(&own.name)) == name_key(name)
            && match (role, &own.kind) {
                (ColumnRole::Weight(_), _) => has_own_weight,
                (_, ColumnKind::Role(own)) => own == role,
                (_, ColumnKind::Measure { of: Quantity::Days, .. }) => true,
                (_, ColumnKind::Weekday | ColumnKind::Month { .. }) => true,
                _ => source.is_some(),
            }
    };
    let mut roles = job.roles().filter(|(_, role)| role.has_values());
    let (name, role) =
        roles.find(|(name, role)| !own.columns.iter().any(|own| allows(own, name, role)))?;
    let what = match role {
        ColumnRole::ValidationDate => format!(
            "a date (to allow that, add `{{ name = {}, kind.role = \"validation-date\" }}` to its columns)",
            quote(name)
        ),
        _ => "a weight within the job's bounds".to_owned(),
    };
    Some(format!("the party's schema file does not declare the column {name:?} as {what}"))
}

/// Returns a whole number times a weight in units of [`ONE_ROW`].
pub(crate) const fn weigh(value: i64, weight: i64) -> i64 {
    (value * weight + ONE_ROW / 2) >> WEIGHT_BITS
}

/// Turns sums of weights into whole rows. Each cell rounds up from another fraction, so that the errors of many cells cancel.
pub(crate) fn round_to_rows(cells: &mut [i64]) {
    // Multiples of the golden ratio spread evenly.
    const STEP: i64 = 40_503;
    for (cell, number) in cells.iter_mut().zip(0..) {
        *cell = (*cell + (ONE_ROW / 2 + number * STEP) % ONE_ROW) >> WEIGHT_BITS;
    }
}

/// Returns whether a job chooses its validation rows by the earlier rule, which numbers equal rows.
pub(crate) fn numbers_equal_rows(spec: &BoostSpec) -> bool {
    spec.held_out_permille > 0
        && find_date_column(&spec.schema).is_none()
        && ValidationRule::of_trees(spec) == ValidationRule::ByPosition
}
