//! Finds the newest days of an export whose cases have not been reported yet.
//!
//! A stolen card gives many cases on one day, so cases are not independent. The test therefore
//! divides the likelihood ratio by the dispersion of the daily counts (Wedderburn, Biometrika, 1974).

use std::collections::BTreeMap;

use chrono::{Datelike as _, NaiveDate};

use crate::remark::{Remark, RemarkKind, RemarkLevel};

/// The labelled rows and the cases of each day, by its number in the common era.
pub(super) type DailyCounts = BTreeMap<i32, [u32; 2]>;

/// Log-likelihood ratio from which a lack of cases is unusual.
const UNUSUAL: f64 = 3.0;
/// The ratios from which it is no accident: with under a sixth of the expected cases, and with more,
/// which a calm month can have.
const DOUBTFUL: [f64; 2] = [5.0, 8.0];
/// Most days whose labels can be late.
const MOST_LATE: usize = 62;
/// Most days with which they are compared.
const MOST_COMPARED: usize = 120;

/// Counts some `rows`, given the `days` of all rows and the rows of both `classes`.
pub(super) fn count_days(
    rows: &[usize],
    days: &[Option<NaiveDate>],
    classes: &[Vec<usize>],
) -> DailyCounts {
    let mut counts = DailyCounts::new();
    for (row, day) in rows.iter().filter_map(|row| Some((row, days[*row]?))) {
        let class = classes.iter().position(|own| own.binary_search(row).is_ok());
        let [labelled, cases] = counts.entry(day.num_days_from_ce()).or_default();
        *labelled += u32::from(class.is_some());
        *cases += u32::from(class == Some(1));
    }
    counts
}

/// Finds the newest days, from day `first` on, that have under a third of the cases that the days
/// before them suggest. `class` names a case, and `column` the dates.
pub(super) fn find_late_labels(
    counts: &DailyCounts,
    first: i32,
    [class, column]: [&str; 2],
) -> Option<Remark> {
    let labelled = counts.iter().filter(|(_, [rows, _])| *rows > 0);
    let (days, counts): (Vec<i32>, Vec<[f64; 2]>) =
        labelled.map(|(day, counts)| (day, counts.map(f64::from))).unzip();
    let earliest =
        days.partition_point(|day| *day < first).max(days.len().saturating_sub(MOST_LATE));
    let test = |cut: usize| {
        let (earlier, newest) = counts.split_at(cut);
        let (surprise, expected) = compare(&earlier[cut.saturating_sub(MOST_COMPARED)..], newest)?;
        let is_doubtful = surprise >= DOUBTFUL[usize::from(6.0 * add(newest)[1] >= expected)];
        let level = if is_doubtful { RemarkLevel::Doubt } else { RemarkLevel::Warning };
        (surprise >= UNUSUAL).then_some((level, surprise, cut, expected))
    };
    let found = (earliest.max((days.len() / 3).clamp(4, 10))..days.len()).filter_map(test);
    let (level, _, cut, expected) =
        found.max_by(|one, other| one.0.cmp(&other.0).then(one.1.total_cmp(&other.1)))?;
    let ([rows, found], day) =
        (add(&counts[cut..]), NaiveDate::from_num_days_from_ce_opt(days[cut])?);
    let verb = if level == RemarkLevel::Doubt { "seem to" } else { "may" };
    let text = format!(
        "labels {verb} be late, because {found} of the {rows} rows with {column} from {day} on are {class:?}, where earlier \
         days suggest {expected:.0}"
    );
    let lost_days = (days.len() - cut) as f64 * (1.0 - found / expected);
    Some(Remark::new(level, RemarkKind::LateLabels, text).of_size(lost_days))
}

fn add(days: &[[f64; 2]]) -> [f64; 2] {
    [0, 1].map(|part| days.iter().map(|day| day[part]).sum())
}

/// Returns how surprising the few cases of the `newest` days are, and how many were expected.
fn compare(earlier: &[[f64; 2]], newest: &[[f64; 2]]) -> Option<(f64, f64)> {
    // A wave of fraud on a few days must raise neither the rate nor the dispersion.
    let mut rates = Vec::from_iter(earlier.iter().map(|[rows, cases]| cases / rows));
    let (_, most, _) = rates.select_nth_unstable_by(earlier.len() * 9 / 10 - 1, f64::total_cmp);
    let most = if *most > 0.0 { 2.0 * *most } else { 1.0 };
    let capped =
        Vec::from_iter(earlier.iter().map(|[rows, cases]| [*rows, cases.min(most * rows)]));
    // A day of sales brings more payments, but no more stolen cards.
    let mut sizes = Vec::from_iter(earlier.iter().map(|[rows, _]| *rows));
    let busy = *sizes.select_nth_unstable_by(earlier.len() * 9 / 10 - 1, f64::total_cmp).1;
    let usual = Vec::from_iter(newest.iter().map(|[rows, cases]| [rows.min(busy), *cases]));
    let ([before, known], [rows, found]) = (add(&capped), add(&usual));
    let rate = known / before;
    // Nor must a longer wave, so the calmer half decides whether the cases are few.
    let halves = capped.split_at(capped.len() / 2);
    let calm = [halves.0, halves.1].map(add).map(|[rows, cases]| cases / rows);
    // A weekend can be quiet, so a few days must have almost no case.
    let factor = if newest.len() < 4 { 20.0 } else { 3.0 };
    if factor * found >= calm[0].min(calm[1]) * rows {
        return None;
    }
    let freedom = (capped.len() - 1) as f64;
    let pearson = capped.iter().map(|[rows, cases]| (cases - rate * rows).powi(2) / (rate * rows));
    let dispersion = (pearson.sum::<f64>() / freedom).max(1.0);
    let pooled = (known + found) / (before + rows);
    let term =
        |own: f64, all: f64| if own > 0.0 { own * libm::log(own / all / pooled) } else { 0.0 };
    let ratio = (term(known, before) + term(found, rows)) / dispersion;
    // Few days give a rough dispersion, as in Student's test.
    Some((freedom / 2.0 * libm::log1p(2.0 * ratio / freedom), rate * rows))
}
