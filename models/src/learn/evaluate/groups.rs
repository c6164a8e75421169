//! Whether a model treats groups of people alike: Abay et al., "Mitigating Bias in Federated Learning"
//! (arXiv 2012.02447), section 4, by counts of right and wrong decisions.
//!
//! A group's impact is infinite if it has alerts and the largest group has none. JSON then leaves `impact` empty, and the group
//! still gets a verdict. An SVM's default threshold is 0.5.

use quorate_protocols::workload::EvaluateSpec;
use serde::{Deserialize, Serialize};

use super::super::held_out::LEAST_ROWS;
use super::{LearnError, level_names};
use crate::table::list_names;
use crate::words::printable;

/// What a model decides for one group, and how that differs from the largest one.
///
/// A difference is the group's share less the largest group's; what too few rows would tell is left out.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct GroupStanding {
    /// The column.
    pub column: String,
    /// The group: the column's value.
    pub value: String,
    /// Its rows.
    pub rows: u64,
    /// Share of the rows that the model decides to be of the second class.
    pub decided: Option<f64>,
    /// The same among the rows that are of it.
    pub found: Option<f64>,
    /// The same among the others.
    pub false_alarms: Option<f64>,
    /// Statistical parity difference: of `decided`.
    pub parity: Option<f64>,
    /// Equal opportunity difference: of `found`.
    pub opportunity: Option<f64>,
    /// Average odds difference: half of those of `found` and `false_alarms` together.
    pub odds: Option<f64>,
    /// Disparate impact: `decided` by that of the largest group. Below 0.8 many call it unfair. It is `None` if the ratio is
    /// infinite; see [`GroupStanding::disparate_impact`].
    pub impact: Option<f64>,
}

/// The usual limit of the ratio of two groups' alert rates.
const FOUR_FIFTHS: f64 = 0.8;

impl GroupStanding {
    /// Returns the disparate impact. It is infinite if this group has alerts and the largest group has none.
    #[must_use]
    pub fn disparate_impact(&self) -> Option<f64> {
        // The difference equals the group's own rate only if the largest group's rate is 0.
        let is_infinite = self.decided.is_some_and(|own| own > 0.0) && self.parity == self.decided;
        self.impact.or(is_infinite.then_some(f64::INFINITY))
    }

    /// Returns whether the alert rates of this group and of the largest group violate the four-fifths rule.
    ///
    /// Chance can cause this if alerts are few. [`ImpactInterval::verdict`] accounts for that.
    #[must_use]
    pub fn is_unequal(&self) -> bool {
        let fair = FOUR_FIFTHS..=1.0 / FOUR_FIFTHS;
        self.disparate_impact().is_some_and(|impact| !fair.contains(&impact))
    }

    /// Returns a note if the disparate impact is infinite, because JSON has no such number.
    pub(super) fn describe_infinite_impact(&self) -> Option<String> {
        self.disparate_impact().is_some_and(f64::is_infinite).then(|| {
            format!(
                "the group {} {} has alerts and the largest group has none, so the disparate impact is infinite",
                printable(&self.column),
                printable(&self.value)
            )
        })
    }
}

/// The 97.5 % quantile of the normal distribution.
const NORMAL_QUANTILE: f64 = 1.96;

/// The outcome of the four-fifths rule for one group, allowing for chance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ImpactVerdict {
    /// The whole interval satisfies the rule.
    WithinRule,
    /// The disparate impact violates the rule, and its interval excludes equal alert rates.
    Unequal,
    /// The alerts are too few for either verdict.
    TooFewToTell,
}

/// The 95 % confidence interval of a group's disparate impact.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct ImpactInterval {
    /// Name of the column.
    pub column: String,
    /// The group's value in the column.
    pub value: String,
    /// Lower limit.
    pub low: f64,
    /// Upper limit. If it is infinite, JSON has `null`.
    pub high: f64,
    /// Outcome of the four-fifths rule.
    pub verdict: ImpactVerdict,
}

impl ImpactInterval {
    /// Returns whether this is the interval of `group`.
    #[must_use]
    pub fn is_of(&self, group: &GroupStanding) -> bool {
        self.column == group.column && self.value == group.value
    }
}

impl core::fmt::Display for ImpactInterval {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        write!(f, "95 % interval {:.2} to {:.2}", self.low, self.high)
    }
}

/// An alert rate, with its distances to the limits of its 95 % interval.
#[derive(Clone, Copy)]
struct AlertRateInterval {
    rate: f64,
    below: f64,
    above: f64,
}

impl AlertRateInterval {
    /// Computes Wilson's interval, and widens it by the `noise` variance of the two cells that count alerts.
    fn new(group: &GroupStanding, noise: f64) -> Option<Self> {
        let (rate, rows) = (group.decided?, group.rows as f64);
        let weight = NORMAL_QUANTILE * NORMAL_QUANTILE / rows;
        let centre = (rate + weight / 2.0) / (1.0 + weight);
        let reach = (weight * rate * (1.0 - rate) + weight * weight / 4.0).sqrt() / (1.0 + weight);
        let widen = |distance: f64| (distance * distance + 2.0 * noise * weight / rows).sqrt();
        let below = widen(rate - centre + reach).min(rate);
        Some(Self { rate, below, above: widen(centre + reach - rate) })
    }

    /// Returns the lower limit of the ratio of this rate to `other`, which can be 0: Donner and Zou, "Closed-form confidence
    /// intervals for functions of the normal mean and standard deviation" (2012).
    fn bound_ratio(self, other: Self) -> f64 {
        let own = self.rate * self.rate - self.below * self.below;
        if own <= 0.0 {
            return 0.0;
        }
        let theirs = other.rate * other.rate - other.above * other.above;
        let product = self.rate * other.rate;
        own / (product + (product * product - own * theirs).max(0.0).sqrt())
    }
}

/// Returns the interval of each group that has a disparate impact, except for the largest group of each column.
pub(super) fn list_intervals(groups: &[GroupStanding], noise: f64) -> Vec<ImpactInterval> {
    let interval = |group: &GroupStanding| {
        let peers = groups.iter().filter(|peer| peer.column == group.column);
        let largest = peers.max_by_key(|peer| peer.rows)?;
        if largest.value == group.value || group.disparate_impact().is_none() {
            return None;
        }
        let own = AlertRateInterval::new(group, noise)?;
        let other = AlertRateInterval::new(largest, noise)?;
        let (low, high) = (own.bound_ratio(other), 1.0 / other.bound_ratio(own));
        let verdict = if group.is_unequal() && !(low..=high).contains(&1.0) {
            ImpactVerdict::Unequal
        } else if low >= FOUR_FIFTHS && high <= 1.0 / FOUR_FIFTHS {
            ImpactVerdict::WithinRule
        } else {
            ImpactVerdict::TooFewToTell
        };
        let (column, value) = (group.column.clone(), group.value.clone());
        Some(ImpactInterval { column, value, low, high, verdict })
    };
    groups.iter().filter_map(interval).collect()
}

/// Rows of a group, by class and by what was decided.
struct GroupCounts {
    value: String,
    cells: [f64; 4],
}

impl GroupCounts {
    fn rows(&self) -> f64 {
        self.cells.iter().sum()
    }

    /// Shares decided: of all rows, of those of the second class, and of the others.
    fn shares(&self) -> [Option<f64>; 3] {
        let [other, false_alarms, missed, found] = self.cells;
        let share =
            |part: f64, of: f64| (of >= LEAST_ROWS as f64).then(|| (part / of).clamp(0.0, 1.0));
        [
            share(false_alarms + found, self.rows()),
            share(found, missed + found),
            share(false_alarms, other + false_alarms),
        ]
    }
}

/// Deviations of the noise that a count must exceed. Of a million empty counts, about three do.
const LEAST_DEVIATIONS: f64 = 4.5;

/// Returns whether noise of this `variance` in each cell could have made all rows in some `cells`, and those in each of them.
pub(super) fn may_be_empty(cells: &[i64], variance: f64) -> bool {
    let is_noise =
        |rows: f64, cells: usize| rows < LEAST_DEVIATIONS * (variance * cells as f64).sqrt();
    let counts = || cells.iter().map(|rows| *rows as f64);
    variance > 0.0
        && is_noise(counts().sum(), cells.len())
        && counts().all(|rows| is_noise(rows, 1))
}

/// Returns a note about the named groups that the noise hides.
pub(super) fn describe_hidden(groups: &[GroupStanding]) -> Option<String> {
    let hidden = groups.iter().filter(|group| group.rows == 0 && group.value != "(other)");
    let names = Vec::from_iter(hidden.map(|group| format!("{} {}", group.column, group.value)));
    (!names.is_empty()).then(|| {
        format!(
            "these groups get no figures, because their rows are within the noise of zero: {}",
            list_names(&names)
        )
    })
}

/// All groups, from their cells and the variance of the `noise` in each. A group that may be empty has no rows.
pub(super) fn of(
    spec: &EvaluateSpec,
    cells: &[i64],
    noise: f64,
) -> Result<Vec<GroupStanding>, LearnError> {
    let mut cells = cells.as_chunks::<4>().0.iter();
    let mut all = Vec::new();
    for column in &spec.groups {
        let count = |value| {
            let cells = cells.next().ok_or(LearnError::State)?;
            let cells = if may_be_empty(cells, noise) { [0; 4] } else { *cells };
            // Noise may make a count negative.
            let cells = cells.map(|rows| rows.max(0) as f64);
            Ok(GroupCounts { value, cells })
        };
        let groups = level_names(spec, column).into_iter().map(count);
        let groups = groups.collect::<Result<Vec<_>, LearnError>>()?;
        let largest = groups.iter().max_by(|a, b| a.rows().total_cmp(&b.rows()));
        let [all_decided, all_found, all_false] = largest.map_or([None; 3], GroupCounts::shares);
        let has_alerts = groups.iter().any(|group| group.shares()[0].is_some_and(|own| own > 0.0));
        let ratio = |(own, of): (f64, f64)| match of > 0.0 {
            true => Some(own / of),
            // Two rates of 0 are equal, but that means nothing if no group has alerts.
            false => (has_alerts && own == 0.0).then_some(1.0),
        };
        for group in &groups {
            let [decided, found, false_alarms] = group.shares();
            let less = |own: Option<f64>, other: Option<f64>| Some(own? - other?);
            let (opportunity, alarms) = (less(found, all_found), less(false_alarms, all_false));
            #[expect(
                clippy::cast_possible_truncation,
                clippy::cast_sign_loss,
                reason = "a sum of counts that are not negative"
            )]
            let rows = group.rows() as u64;
            all.push(GroupStanding {
                column: column.clone(),
                value: group.value.clone(),
                rows,
                decided,
                found,
                false_alarms,
                parity: less(decided, all_decided),
                opportunity,
                odds: opportunity.zip(alarms).map(|(found, alarms)| (found + alarms) / 2.0),
                impact: decided.zip(all_decided).and_then(ratio),
            });
        }
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_rows_within_the_noise_of_zero_may_be_none() {
        // Each cell's noise has a deviation of 10, and that of their sum one of 20.
        for (cells, expected) in [
            ([12, -30, 25, 8], true),
            ([44, 15, 15, 15], true),
            ([45, -15, -15, -15], false),
            ([25, 25, 20, 20], false),
        ] {
            assert_eq!(may_be_empty(&cells, 100.0), expected, "{cells:?}");
        }
        assert!(!may_be_empty(&[0; 4], 0.0));
    }
}
