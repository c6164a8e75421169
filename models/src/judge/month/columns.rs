//! Describes a column in one month, and compares it with the months that were accepted.

use quorate_protocols::workload::{Column, ColumnKind, Quantity};
use serde::{Deserialize, Serialize};

use crate::error::LearnError;
use crate::remark::{Remark, RemarkKind, RemarkLevel};
use crate::schema_file::describe::{LEAST_VALUES, bound_median};
use crate::table::{CellValue, LevelIndex, Table};
use crate::words::figure;

/// Rises in the share of missing or unusable values that are unusual, and that stop a month.
const RISES: [f64; 2] = [0.1, 0.3];
/// The same for the ratio of medians, beyond what chance explains.
const RATIOS: [f64; 2] = [1.5, 5.0];

/// A column in one month.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct ColumnProfile {
    /// Share of the rows without a value.
    missing: f64,
    /// Share of the rows whose value is outside the schema's range or levels.
    unusable: f64,
    /// Share of the rows with the number 0.
    zeros: f64,
    /// Share of the negative numbers among the others. Earlier versions did not record it.
    negative: Option<f64>,
    /// Bounds of the median magnitude of the other numbers, unless they are few or all equal.
    median: Option<[f64; 2]>,
}

/// Returns the profile of a column in each of several groups of rows.
pub(super) fn describe_column(
    table: &Table,
    column: &Column,
    groups: &[&[usize]],
) -> Result<Vec<ColumnProfile>, LearnError> {
    let (position, part) = table.locate(&column.name)?;
    let (range, levels) = match &column.kind {
        ColumnKind::Category { .. } | ColumnKind::Codes { .. } => {
            (None, Some(LevelIndex::of_kind(&column.kind)))
        }
        ColumnKind::Numeric { offset, scale_log2 }
        | ColumnKind::Measure { of: Quantity::Number, offset, scale_log2, .. }
            if part.is_none() =>
        {
            (Some((table.numbers(position)?, *offset, libm::exp2((*scale_log2).into()))), None)
        }
        _ => (None, None),
    };
    let describe = |rows: &&[usize]| {
        let ([mut missing, mut unusable, mut zeros, mut negative], mut sizes) =
            ([0_usize; 4], Vec::new());
        for row in rows.iter().copied() {
            let cell = table.cell(row, position);
            match range.map(|(numbers, offset, half)| (numbers.get(row).or_truth(), offset, half)) {
                Some((CellValue::Number(value), offset, half)) => {
                    unusable += usize::from((value - offset).abs() > half);
                    zeros += usize::from(value == 0.0);
                    negative += usize::from(value < 0.0);
                    sizes.extend((value != 0.0).then_some(value.abs()));
                }
                Some((CellValue::Missing, ..)) => missing += 1,
                Some((CellValue::Other(_), ..)) => unusable += 1,
                None if cell.is_missing() => missing += 1,
                None => {
                    unusable +=
                        usize::from(levels.as_ref().is_some_and(|own| own.find(cell).is_none()));
                }
            }
        }
        let [missing, unusable, zeros] =
            [missing, unusable, zeros].map(|count| count as f64 / rows.len() as f64);
        let varies = sizes.iter().any(|size| size.total_cmp(&sizes[0]).is_ne());
        ColumnProfile {
            missing,
            unusable,
            zeros,
            negative: (sizes.len() >= LEAST_VALUES).then(|| negative as f64 / sizes.len() as f64),
            median: bound_median(&mut sizes).filter(|_| varies),
        }
    };
    Ok(groups.iter().map(describe).collect())
}

fn show_share(share: f64) -> String {
    format!("{:.0} %", 100.0 * share)
}

impl ColumnProfile {
    /// Returns what a schema file says of a column's numbers. `typical` has one digit.
    pub(super) fn of_typical(typical: f64) -> Self {
        Self { median: Some([typical / 1.5, typical * 1.5]), ..Self::default() }
    }

    /// Applies the owner's own limit, as `quorate model evaluate` does.
    pub(super) fn apply_limit(&self, column: &Column, most: f64) -> Option<Remark> {
        let counts_gaps = self.missing >= 1.0 || matches!(column.kind, ColumnKind::Numeric { .. });
        let share = self.unusable + if counts_gaps { self.missing } else { 0.0 };
        let what = format!(
            "{} of the values are missing or unusable, but --max-unusable-share allows {most}",
            show_share(share)
        );
        (share > most).then(|| Remark::new(RemarkLevel::Fault, RemarkKind::UnusableValues, what))
    }

    /// Judges a column that no accepted month has.
    pub(super) fn judge_alone(&self, column: &Column) -> Option<Remark> {
        if self.missing >= 1.0 {
            return Some(Remark::new(RemarkLevel::Doubt, RemarkKind::MissingValues, "it is empty"));
        }
        // A category such as merchants may have most of its rows in rare levels.
        let most = if column.kind.levels().is_empty() { 0.5 } else { 0.95 };
        let what = format!("{} of the values are outside the schema", show_share(self.unusable));
        (self.unusable > most)
            .then(|| Remark::new(RemarkLevel::Doubt, RemarkKind::UnusableValues, what))
    }

    /// Finds more missing or unusable values among so many `rows` than any of the `others` has.
    pub(super) fn compare_losses(&self, rows: usize, others: &[Self]) -> Option<Remark> {
        let most = |share: fn(&Self) -> f64| others.iter().map(share).reduce(f64::max);
        let (missing, unusable) = (most(|own| own.missing)?, most(|own| own.unusable)?);
        let has_emptied = self.missing >= 1.0 && (1.0 - missing) * rows as f64 >= 20.0;
        let had_numbers =
            others.iter().all(|own| own.zeros + own.missing < 0.5 && own.median.is_some());
        let has_zeroed = had_numbers && self.zeros + self.missing >= 1.0 && self.zeros > 0.0;
        let has_varied = |own: &Self| own.median.is_some_and(|[low, high]| low < high);
        let numbers = (1.0 - self.missing - self.zeros) * rows as f64;
        let is_stuck = others.iter().all(has_varied)
            && self.median.is_none()
            && numbers > 2.0 * LEAST_VALUES as f64 + self.unusable * rows as f64;
        let describe = |share: f64, what: &str, before: f64| {
            let [share, before] = [share, before].map(show_share);
            format!("{share} of the values are {what}, but at most {before} in other months")
        };
        let gaps = || describe(self.missing, "missing", missing);
        let strays = || describe(self.unusable, "outside the schema", unusable);
        let (level, kind, what) = match [self.missing - missing, self.unusable - unusable] {
            _ if rows < LEAST_VALUES => return None,
            [rise, _] if rise > RISES[1] || has_emptied => {
                (RemarkLevel::Fault, RemarkKind::MissingValues, gaps())
            }
            _ if has_zeroed => {
                (RemarkLevel::Doubt, RemarkKind::MissingValues, "all its values are 0".into())
            }
            _ if is_stuck => {
                (RemarkLevel::Doubt, RemarkKind::MissingValues, "all its numbers are equal".into())
            }
            [_, rise] if rise > RISES[1] => {
                (RemarkLevel::Doubt, RemarkKind::UnusableValues, strays())
            }
            [rise, _] if rise > RISES[0] => {
                (RemarkLevel::Warning, RemarkKind::MissingValues, gaps())
            }
            [_, rise] if rise > RISES[0] => {
                (RemarkLevel::Warning, RemarkKind::UnusableValues, strays())
            }
            _ => return None,
        };
        Some(Remark::new(level, kind, what))
    }

    /// Finds a share of negative numbers that is far from those of all `others`, or else from a range that begins at 0.
    pub(super) fn compare_signs(&self, others: &[Self], is_unsigned: bool) -> Option<Remark> {
        let own = self.negative?;
        let shares = others.iter().filter_map(|other| other.negative);
        let (usual, source) =
            match shares.min_by(|a, b| (a - own).abs().total_cmp(&(b - own).abs())) {
                Some(nearest) => (nearest, format!("{} in other months", show_share(nearest))),
                None if is_unsigned => (0.0, "the schema file says min = 0".to_owned()),
                None => return None,
            };
        let levels = [RemarkLevel::Warning, RemarkLevel::Doubt].into_iter().zip(RISES);
        let (level, _) = levels.rev().find(|(_, least)| (own - usual).abs() > *least)?;
        let what = format!(
            "{} of its numbers are negative, but {source}, so its sign may have changed",
            show_share(own)
        );
        Some(Remark::new(level, RemarkKind::OtherSign, what))
    }

    /// Finds a median that is far from those of all `others`, which come from `source`.
    pub(super) fn compare_sizes(&self, others: &[Self], source: &str) -> Option<Remark> {
        let own = self.median?;
        let gap = |other: &[f64; 2]| (own[0] / other[1]).max(other[0] / own[1]);
        let medians = others.iter().filter_map(|other| other.median);
        let nearest = medians.min_by(|one, other| gap(one).total_cmp(&gap(other)))?;
        let [now, before] = [own, nearest].map(|[low, high]| {
            figure(format!("{:.1e}", (low * high).sqrt()).parse().unwrap_or(low))
        });
        let what = format!("its numbers are typically {now}, but {before} in {source}");
        match gap(&nearest) {
            gap if gap >= RATIOS[1] => {
                let what = format!("{what}, so its unit may have changed");
                Some(Remark::new(RemarkLevel::Doubt, RemarkKind::OtherUnit, what))
            }
            gap => (gap >= RATIOS[0])
                .then(|| Remark::new(RemarkLevel::Warning, RemarkKind::OtherUnit, what)),
        }
    }
}
