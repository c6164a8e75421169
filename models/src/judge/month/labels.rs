//! Judges the labels of a month by their counts.

use quorate_protocols::workload::Schema;

use super::MonthProfile;
use crate::remark::{Remark, RemarkKind, RemarkLevel};
use crate::schema_file::keys::LabelCheck;
use crate::table::Table;

/// Cases that one event, such as a stolen card, may bring.
pub(super) const BURST: f64 = 10.0;
/// Share of the labels that may be empty beyond that of other months.
const MOST_UNLABELLED: f64 = 0.1;

/// Returns the rows of the first class, of the positive class, and with an unknown label, if the target has two classes.
pub(super) fn split_rows(table: &Table, schema: &Schema) -> Option<[Vec<usize>; 3]> {
    let classes = schema.classes.as_slice().try_into().ok()?;
    Some(LabelCheck::split_rows(table, table.position(&schema.target).ok()?, classes))
}

/// Returns why the labels of two classes cannot measure a model: a class is absent, or unknown labels may hide much of one.
#[must_use]
pub fn find_label_fault(table: &Table, schema: &Schema) -> Option<String> {
    let [others, cases, unknown] = split_rows(table, schema)?;
    let (fewest, class) = [others.len(), cases.len()].into_iter().zip(&schema.classes).min()?;
    let absent = (fewest == 0).then(|| format!("has no row of the class {class:?}"));
    describe_unknown_labels(table, schema, &[others, cases, unknown]).or(absent)
}

pub(super) fn describe_unknown_labels(
    table: &Table,
    schema: &Schema,
    [others, cases, unknown]: &[Vec<usize>; 3],
) -> Option<String> {
    let (fewest, class) = [others.len(), cases.len()].into_iter().zip(&schema.classes).min()?;
    let first = *unknown.first().filter(|_| 10 * unknown.len() > fewest)?;
    let text = table.quote(first, table.position(&schema.target).ok()?);
    Some(format!(
        "has {} unknown labels such as {text} in {}, and only {fewest} rows of the class {class:?}",
        unknown.len(),
        table.name_line(first)
    ))
}

impl MonthProfile {
    fn share_unlabelled(&self) -> f64 {
        1.0 - self.labelled as f64 / self.rows as f64
    }

    fn share_cases(&self) -> f64 {
        self.cases as f64 / self.labelled.max(1) as f64
    }

    /// Finds more empty labels than the owner's `limit` allows, or else than the `others` have.
    pub(super) fn judge_unlabelled(&self, others: &[&Self], limit: Option<f64>) -> Option<Remark> {
        let usual = others.iter().map(|own| own.share_unlabelled()).fold(0.0, f64::max);
        let is_wrong = limit.is_some() || self.labelled == 0;
        let level = if is_wrong { RemarkLevel::Fault } else { RemarkLevel::Doubt };
        let text = format!("{} of {} rows have no label", self.rows - self.labelled, self.rows);
        (self.labelled == 0 || self.share_unlabelled() > limit.unwrap_or(usual + MOST_UNLABELLED))
            .then(|| Remark::new(level, RemarkKind::EmptyLabels, text))
    }

    /// Finds a share of cases that is far from those of all `others`.
    pub(super) fn judge_cases(&self, others: &[&Self], classes: &[String]) -> Option<Remark> {
        let [other, class] = classes else { return None };
        let shares = || others.iter().filter(|own| own.labelled > 0).map(|own| own.share_cases());
        let (least, most) = (shares().reduce(f64::min), shares().reduce(f64::max));
        let (share, cases, rows) = (self.share_cases(), self.cases as f64, self.labelled as f64);
        if self.labelled == 0 {
            return None;
        } else if self.cases == 0 || self.cases == self.labelled {
            // A small bank can have a month without any stolen card.
            let is_chance =
                self.cases == 0 && least.is_some_and(|least| least * rows < 5.0 * BURST);
            let level = if is_chance { RemarkLevel::Warning } else { RemarkLevel::Fault };
            let absent = if self.cases == 0 { class } else { other };
            let text = format!("there is no row of the class {absent:?}");
            return Some(Remark::new(level, RemarkKind::AbsentClass, text));
        }
        let (least, most, odds) = (least?, most?, |share: f64| share / (1.0 - share));
        let has_flipped = share > 0.5f64.max(most + 0.25) && 1.0 - share < 1.25 * most;
        let has_jumped = has_flipped || share > most + 0.1 && odds(share) > 9.0 * odds(most);
        let expected = least * rows;
        let surprise = (expected - cases - cases * libm::log(expected / cases)) / BURST;
        let (level, kind, hint) = if has_jumped {
            (RemarkLevel::Doubt, RemarkKind::ReversedLabels, ", so labels may be reversed")
        } else if self.days.is_empty() && 4.0 * share < least && surprise > 5.0 {
            // With dates, the daily counts give a better test.
            (RemarkLevel::Doubt, RemarkKind::LateLabels, ", so labels may be late")
        } else if share > 3.0 * most || 3.0 * share < least {
            (RemarkLevel::Warning, RemarkKind::OtherShare, "")
        } else {
            return None;
        };
        let [share, least, most] = [share, least, most].map(|share| 100.0 * share);
        let text = format!(
            "{share:.2} % of the labels are {class:?}, but {least:.2} to {most:.2} % in other months{hint}"
        );
        Some(Remark::new(level, kind, text))
    }
}
