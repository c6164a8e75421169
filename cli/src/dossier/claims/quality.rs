//! How good a model is, for whom, and how that has changed.

use quorate_client::api::{Evaluation, Hex32};
use quorate_client::internal::list_slice_doubts;
use quorate_client::learn::evaluate::drift::{Drift, DriftChange, compare, describe_unlisted};
use quorate_client::learn::evaluate::{
    Findings, GroupStanding, ImpactVerdict, alert_score, list_impact_intervals,
};

use super::{AGGREGATOR, ClaimSection, ClaimSupport, MANIFEST, SUMS, Sources, suggest_job};
use crate::card::NOISY_FIGURES;
use crate::dossier::sources::CheckedJob;
use crate::drift::NO_CHANGE_FOUND;

/// The claim that stands in for figures that no job has measured.
pub(super) const UNKNOWN: &str = "Quality";

const FIGURES: [&str; 7] =
    ["rows", "cases", "average precision", "recall", "AUC", "log loss", "error"];

const SHARES: [&str; 7] = [
    "alert rate",
    "recall",
    "false positive rate",
    "statistical parity",
    "equal opportunity",
    "average odds",
    "disparate impact",
];

/// A figure, or a dash where too few rows tell it.
fn figure(value: Option<f64>, digits: usize) -> String {
    value.map_or_else(|| "–".to_owned(), |own| format!("{own:.digits$}"))
}

pub(super) fn figures(known: &Evaluation) -> Vec<String> {
    let all = [known.average_precision, known.recall, known.auc, known.log_loss, known.rmse];
    let cases = known.cases().map_or_else(|| "–".to_owned(), |cases| cases.to_string());
    [known.rows.to_string(), cases].into_iter().chain(all.map(|own| figure(own, 4))).collect()
}

pub(super) fn header(first: &'static str) -> Vec<&'static str> {
    [&[first], FIGURES.as_slice()].concat()
}

/// How good the model is, how it has changed, and for whom it is good.
pub(super) fn parts(
    Sources { training, checks, earlier_checks, .. }: &Sources,
) -> anyhow::Result<[ClaimSection; 3]> {
    let mut quality = ClaimSection::new("Model quality");
    if let Some((known, is_computed)) = &training.held_out {
        let rows = vec![[vec!["held out of the training".to_owned()], figures(known)].concat()];
        let standing = if *is_computed { ClaimSupport::Proved } else { ClaimSupport::Stated };
        let title = match training.manifest.is_sealed() {
            true => "On the validation rows, estimated from counts with noise",
            false => "On the validation rows",
        };
        quality.table(title, standing, &header("data"), rows);
        if training.manifest.is_sealed() {
            quality.proved("Noise in the validation figures", NOISY_FIGURES, MANIFEST);
        }
        if let Some(doubt) = known.doubt() {
            let by = if *is_computed { SUMS } else { AGGREGATOR };
            quality.claim("Note on the validation rows", doubt, standing, by);
        }
    }
    let (mut changes, mut groups) = (ClaimSection::new("Drift"), ClaimSection::new("Fairness"));
    let mut first: Option<&CheckedJob> = None;
    for check in checks {
        let Ok(found) = Findings::new(&check.model) else { continue };
        add_assessment(&mut quality, check, &found, None);
        let times = found.by.iter().filter(|slice| slice.evaluation.rows > 0).count();
        if times > 1 {
            let title = format!("Each value compared with the first value, within {}", name(check));
            let doubts = list_slice_doubts(&check.model).unwrap_or_default();
            let drift = Drift { changes: found.changes.clone(), doubts };
            add_drift(&mut changes, &title, &drift, check);
        }
        match first {
            None => first = Some(check),
            Some(first) => {
                let title = format!(
                    "Changed since the first time, from {} to {}",
                    name(first),
                    name(check)
                );
                match compare(&first.model, &check.model) {
                    Ok(drift) => add_drift(&mut changes, &title, &drift, check),
                    Err(error) => changes.unknown(&title, &error.to_string()),
                }
            }
        }
        add_groups(&mut groups, check, &found.groups, None);
    }
    let has_own_groups = !groups.tables.is_empty();
    for (earlier, check) in earlier_checks {
        if let Ok(found) = Findings::new(&check.model) {
            add_assessment(&mut quality, check, &found, Some(*earlier));
            add_groups(&mut groups, check, &found.groups, Some(*earlier));
        }
    }
    if quality.tables.is_empty() {
        quality.unknown(UNKNOWN, &suggest_job(training, "--evaluate model.json"));
    }
    if first.is_some() {
        let why = "nothing proves that the rows are new. If a party supplies rows that it used for training, its \
            own log shows a warning";
        quality.unknown("Whether the evaluation rows are new to the model", why);
    }
    if changes.claims.is_empty() && changes.tables.is_empty() {
        let how = suggest_job(training, "--evaluate model.json") + ", in each month";
        changes.unknown("Changes over time", &how);
    }
    if !has_own_groups {
        let how = suggest_job(training, "--evaluate model.json") + " with --group and a category";
        groups.unknown("Groups of people", &how);
    }
    Ok([quality, changes, groups])
}

pub(super) fn name(check: &CheckedJob) -> String {
    let job = check.status.job.to_string();
    format!("{} (job {})", check.model.title, job.get(..12).unwrap_or(&job))
}

/// Adds the figures of an evaluation, and what they cannot tell. It can be one of the model that the `earlier` job trained.
fn add_assessment(
    part: &mut ClaimSection,
    check: &CheckedJob,
    found: &Findings,
    earlier: Option<Hex32>,
) {
    let row = |name: String, known: &Evaluation| [vec![name], figures(known)].concat();
    let mut rows = vec![row("all".to_owned(), &found.all)];
    let slices = found.by.iter().filter(|slice| slice.evaluation.rows > 0);
    rows.extend(slices.map(|own| row(format!("{} {}", own.column, own.value), &own.evaluation)));
    let of =
        earlier.map(|job| format!("The earlier model of job {job}: on")).unwrap_or("On".into());
    let title = format!("{of} the rows that the parties supplied to {}", name(check));
    part.table(&title, ClaimSupport::Proved, &header("data"), rows);
    let title = format!("Note on {}", name(check));
    if let Some(note) = check.model.describe_earlier_tables() {
        part.claim(&title, note, ClaimSupport::Stated, AGGREGATOR);
    }
    for doubt in &found.doubts {
        part.claim(&title, doubt, ClaimSupport::Proved, SUMS);
    }
}

/// What has changed, and what cannot be told.
fn add_drift(part: &mut ClaimSection, title: &str, drift: &Drift, later: &CheckedJob) {
    let Drift { changes, doubts } = drift;
    if changes.is_empty() {
        let verdict = if doubts.is_empty() { "nothing that matters" } else { NO_CHANGE_FOUND };
        part.proved(title, describe_unlisted(&later.model).as_deref().unwrap_or(verdict), SUMS);
    } else {
        let row = |change: &DriftChange| {
            let when = format!("{} {}", change.column, change.value);
            vec![
                when.trim().to_owned(),
                change.what.clone(),
                change.before.clone(),
                change.now.clone(),
            ]
        };
        let header = ["rows", "quantity", "reference", "compared"];
        part.table(title, ClaimSupport::Proved, &header, changes.iter().map(row).collect());
    }
    for doubt in doubts {
        part.claim(title, format!("not certain: {doubt}"), ClaimSupport::NotKnown, SUMS);
    }
}

/// What is decided for groups of people. The figures can be those of the model that the `earlier` job trained.
fn add_groups(
    part: &mut ClaimSection,
    check: &CheckedJob,
    groups: &[GroupStanding],
    earlier: Option<Hex32>,
) {
    let of = earlier.map(|job| format!("The earlier model of job {job}: ")).unwrap_or_default();
    let told = groups.iter().filter(|group| group.rows > 0).map(|group| {
        let shares = [group.decided, group.found, group.false_alarms, group.parity];
        let shares =
            shares.into_iter().chain([group.opportunity, group.odds, group.disparate_impact()]);
        let name = format!("{} {}", group.column, group.value);
        [name, group.rows.to_string()].into_iter().chain(shares.map(|own| figure(own, 3))).collect()
    });
    let told: Vec<Vec<String>> = told.collect();
    if told.is_empty() {
        return;
    }
    if let Some(score) = alert_score(&check.model) {
        part.proved(&format!("{of}Score threshold for alerts"), format!("{score:.4}"), MANIFEST);
    }
    // The groups come from the same counts, so this cannot fail.
    let intervals = list_impact_intervals(&check.model).unwrap_or_default();
    for group in groups {
        let Some(interval) = intervals.iter().find(|interval| interval.is_of(group)) else {
            continue;
        };
        let title = format!("{of}Group {} {}, in {}", group.column, group.value, name(check));
        let impact = figure(group.disparate_impact(), 3);
        let impact = format!("the disparate impact is {impact} ({interval})");
        if interval.verdict == ImpactVerdict::Unequal {
            part.proved(&title, format!("UNEQUAL by the four-fifths rule: {impact}"), SUMS);
        } else if interval.verdict == ImpactVerdict::TooFewToTell {
            let mark = format!(
                "the alerts are too few to tell whether the four-fifths rule holds: {impact}"
            );
            part.claim(&title, mark, ClaimSupport::NotKnown, SUMS);
        }
    }
    let header = [["group", "rows"].as_slice(), &SHARES].concat();
    let title = format!("{of}Decisions by group, compared with the largest group");
    part.table(&title, ClaimSupport::Proved, &header, told);
}
