//! An evaluation as people read it.

use super::super::held_out::Evaluation;
use super::drift::{DriftChange, LEAST_ROWS, is_time};
use super::{Assessment, Findings, GroupStanding, ImpactInterval, ImpactVerdict, Slice};
use crate::words::{figure, printable};

/// A line for each doubt, which readers must know before the figures, for all rows, for each value of a column, each group and
/// each change.
pub(super) fn lines(
    found: &Findings,
    ranges: &[Option<[f64; 2]>],
    intervals: &[ImpactInterval],
) -> Vec<String> {
    let mut lines: Vec<String> =
        found.doubts.iter().map(|doubt| format!("note: {doubt}")).collect();
    lines.push(format!("all rows: {}", describe_figures(&found.all, ranges[0])));
    let slices = found.by.iter().zip(&ranges[1..]).filter(|(slice, _)| slice.evaluation.rows > 0);
    lines.extend(slices.map(|(slice, range)| {
        let Slice { column, value, evaluation } = slice;
        format!(
            "{} {}: {}",
            printable(column),
            printable(value),
            describe_figures(evaluation, *range)
        )
    }));
    let groups = found.groups.iter().filter(|own| own.rows > 0);
    lines.extend(
        groups.map(|own| group(own, intervals.iter().find(|interval| interval.is_of(own)))),
    );
    lines.extend(changes(&found.changes));
    lines
}

/// Returns the figures, with as many digits as the noise leaves if there is a `range`.
fn describe_figures(found: &Evaluation, range: Option<[f64; 2]>) -> String {
    let Some([low, high]) = range else { return found.figures() };
    let first = found.average_precision.map_or_else(
        || "the noise hides how precise the scores are".to_owned(),
        |mean| {
            let [low, high] = [(100.0 * low).floor(), (100.0 * high).ceil()].map(|end| end / 100.0);
            format!("average precision {mean:.2} (95 % range {low:.2} to {high:.2})")
        },
    );
    let others = [("recall", found.recall), ("AUC", found.auc)].into_iter();
    let others = others.filter_map(|(name, value)| Some(format!(", {name} about {:.2}", value?)));
    format!("{first}{} on about {} rows", String::from_iter(others), found.rows)
}

/// Returns what the noise does to the figures of all rows.
pub(super) fn describe_noise(all: &Evaluation, [low, high]: [f64; 2]) -> String {
    let range = format!("between {low:.3} and {high:.3}");
    match all.average_precision {
        Some(_) => format!(
            "the counts carry noise, so all figures are estimates. The average precision of these rows is {range} (95 %)"
        ),
        None => format!(
            "the noise leaves the average precision anywhere {range}, so none is given. Evaluate more cases or a model with more \
             trees, or use fewer --by columns or a larger epsilon"
        ),
    }
}

/// By what decisions groups are compared.
pub(super) fn decisions(found: &Assessment, alert_at: f64) -> String {
    let first = found.groups.first().map(|group| &group.column);
    let of_first = found.groups.iter().filter(|group| Some(&group.column) == first);
    let alerts: f64 = of_first.map(|group| group.decided.unwrap_or(0.0) * group.rows as f64).sum();
    let mut text = format!(
        "groups are compared by their alerts. A score of {} or more raises an alert, which applies to {alerts:.0} of {} rows",
        figure(alert_at),
        found.all.rows
    );
    if alerts < LEAST_ROWS as f64 {
        text += ". These alerts are too few to compare. Choose a lower threshold (--alert-at)";
    }
    text
}

/// Changes from one time to another; of regions and the like, which are never the same, only what differs.
fn changes(all: &[DriftChange]) -> Vec<String> {
    let of_slices = all.chunk_by(|a, b| (&a.column, &a.value) == (&b.column, &b.value));
    let of_slice = |slice: &[DriftChange]| match slice {
        [first, ..] if !is_time(&first.value) => {
            let (column, value) = (printable(&first.column), printable(&first.value));
            let what: Vec<_> = slice.iter().map(|change| printable(&change.what)).collect();
            vec![format!(
                "{column} {value}: differs in {} from the first {column} above with at least {LEAST_ROWS} rows (see --json)",
                what.join(", ")
            )]
        }
        slice => slice.iter().map(ToString::to_string).collect(),
    };
    of_slices.flat_map(of_slice).collect()
}

fn group(group: &GroupStanding, interval: Option<&ImpactInterval>) -> String {
    let figures = [
        ("alert rate", group.decided),
        ("recall", group.found),
        ("false positive rate", group.false_alarms),
        ("statistical parity", group.parity),
        ("equal opportunity", group.opportunity),
        ("average odds", group.odds),
        ("disparate impact", group.disparate_impact()),
    ];
    let known = figures.iter().filter_map(|(name, value)| Some(format!("{name} {:.3}", (*value)?)));
    let known: Vec<String> = known.collect();
    let (column, value) = (printable(&group.column), printable(&group.value));
    if known.is_empty() {
        return format!("{column} {value}: {} rows are too few to compute rates", group.rows);
    }
    let untold = figures.iter().filter(|(_, value)| value.is_none()).map(|(name, _)| *name);
    let untold: Vec<&str> = untold.collect();
    let few = if untold.is_empty() {
        String::new()
    } else {
        format!("; too few rows or alerts to compute {}", untold.join(", "))
    };
    let mark = match interval.map(|interval| interval.verdict) {
        Some(ImpactVerdict::Unequal) => "; UNEQUAL by the four-fifths rule",
        Some(ImpactVerdict::TooFewToTell) if group.is_unequal() => {
            "; outside the four-fifths rule, but the alerts are too few to tell whether chance explains this"
        }
        Some(ImpactVerdict::TooFewToTell) => {
            "; the alerts are too few to tell whether the four-fifths rule holds"
        }
        Some(ImpactVerdict::WithinRule) | None => "",
    };
    // The disparate impact is the last figure.
    let interval = interval.map_or_else(String::new, |interval| format!(" ({interval})"));
    format!("{column} {value}: {} rows, {}{interval}{few}{mark}", group.rows, known.join(", "))
}

impl core::fmt::Display for DriftChange {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        let Self { value, what, before, now, .. } = self;
        if !value.is_empty() {
            write!(f, "{}: ", printable(value))?;
        }
        write!(f, "{} has changed. Before: {before}. Now: {now}", printable(what))
    }
}
