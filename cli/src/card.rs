//! `quorate card`: a model card in Markdown, from a model's file.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use clap::Args;
use quorate_client::learn::model_document::{ModelDocument, ModelOrigin};
use quorate_client::learn::row_limit::{RowCut, RowLimit};
use quorate_protocols::internal::TreeKind;
use quorate_protocols::policy::NoiseSpec;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{ColumnKind, Missing, Quantity, Workload};
use quorate_service::say;

/// The caveat on every figure from the validation rows of sealed or private trees.
pub(super) const NOISY_FIGURES: &str = "the job counts its validation rows in coarse bins and with noise, so these \
    figures are approximate: with few cases, the average precision can be far off, and a mean squared error misses \
    the few largest errors";

/// Describes the noise of sealed trees without `[privacy]`.
pub(super) fn describe_sealed_noise(workload: &Workload) -> Option<&'static str> {
    workload.tree_kind().filter(|kind| kind.is_sealed()).map(TreeKind::describe_noise)
}

/// Returns the limits of a sealed job's promise. `authorities` are in the order of the manifest.
pub(super) fn describe_trust<'a>(
    workload: &Workload,
    mut authorities: impl Iterator<Item = &'a Name>,
) -> String {
    let [searcher, dealer] = [(); 2].map(|()| authorities.next().map_or("unknown", Name::as_str));
    let cheating = workload.tree_kind().and_then(TreeKind::describe_cheating).unwrap_or_default();
    format!(
        "{cheating} Any two of the aggregator, the searcher {searcher} and the dealer {dealer} together can see the histograms."
    )
}

/// Arguments of `quorate card`.
#[derive(Debug, Args)]
pub(super) struct CardArgs {
    /// Model file from `quorate job result --out` or `quorate party --model`.
    model: PathBuf,
}

/// Runs the command.
///
/// # Errors
/// When the file is no model.
pub(super) fn run(args: &CardArgs) -> anyhow::Result<()> {
    let model = ModelDocument::read(&args.model)?;
    say!("{}", card(&model, read_row_limit(&args.model, &model))?.trim_end());
    Ok(())
}

/// Returns the job's row limit. `job result` stores its effect in the file; otherwise the effect follows from the row count.
fn read_row_limit(file: &Path, model: &ModelDocument) -> Option<RowLimit> {
    // A continued training has the moments of an earlier job.
    let moments = model.state.moments.as_ref().filter(|_| model.provenance.origin.is_none());
    let mut limit = RowLimit::of_result(model, moments.map_or(u64::MAX, |moments| moments.rows))?;
    let keys: serde_json::Value = std::fs::read(file)
        .ok()
        .and_then(|bytes| serde_json::from_slice(&bytes).ok())
        .unwrap_or_default();
    limit.cut = match keys["row_limit"]["cut"].as_str() {
        Some("no") => RowCut::No,
        Some("likely") => RowCut::Likely,
        Some(_) => RowCut::Possible,
        None => limit.cut,
    };
    Some(limit)
}

fn card(model: &ModelDocument, limit: Option<RowLimit>) -> anyhow::Result<String> {
    let schema = model.schema()?;
    let mut out = String::new();
    let title = if model.title.is_empty() { "model" } else { &model.title };
    writeln!(out, "# Model card: {}\n", plain(title))?;
    let classes = if schema.classes.is_empty() { "a number".into() } else { list(&schema.classes) };
    let positive =
        schema.positive().map(|class| format!("; {} is the positive class", plain(class)));
    if schema.has_target() {
        let (target, positive) = (plain(&schema.target), positive.unwrap_or_default());
        writeln!(out, "Predicts {target} ({classes}){positive}.\n")?;
    }
    writeln!(out, "- Purpose, intended users, limits: _to be filled in_")?;
    writeln!(out, "- Kind: {}", model.workload.name())?;
    if let Some(trees) = model.state.count_scoring_trees(&model.workload) {
        writeln!(out, "- Trees: {trees}")?;
    }
    let is_sealed = model.workload.is_sealed();
    if !model.is_adapted() {
        write_job_facts(&mut out, model, limit)?;
    }
    writeln!(out, "- Model: `{}`", model.hash())?;
    writeln!(
        out,
        "- Scoring hash, which evaluations of this model report: `{}`",
        model.scoring_hash()
    )?;
    if let Some(origin) = &model.provenance.origin {
        writeln!(out, "- Continues from: {}", continues(model, origin))?;
    }
    for note in model.list_notes() {
        writeln!(out, "- Note: {}", plain(&note))?;
    }
    writeln!(out)?;

    if let Some(last) = model.evaluation() {
        let about = if is_sealed { "about " } else { "" };
        let holder = if model.is_adapted() { "its owner" } else { "the parties" };
        writeln!(out, "## On {about}{} rows that {holder} held out\n", last.rows)?;
        let figure =
            |value: Option<f64>| value.map_or("not available".to_owned(), |x| format!("{x:.4}"));
        let trimming = last.trimmed_rmse.map_or("", |_| ", without the largest errors");
        match last.rmse.or(last.trimmed_rmse) {
            Some(error) => writeln!(out, "- Root mean squared error{trimming}: {error:.4}\n")?,
            None => {
                if last.average_precision.is_some() {
                    writeln!(
                        out,
                        "- Average precision: {}\n- Recall, with as many alerts as there are cases: {}",
                        figure(last.average_precision),
                        figure(last.recall)
                    )?;
                }
                let name = last.accuracy.map_or("AUC", |_| "Accuracy");
                writeln!(out, "- {name}: {}", figure(last.accuracy.or(last.auc)))?;
                writeln!(out, "- Log loss: {}\n", figure(last.log_loss))?;
            }
        }
        if is_sealed {
            writeln!(out, "Note: {NOISY_FIGURES}.\n")?;
        }
        if let Some(doubt) = last.doubt() {
            writeln!(out, "Note: {doubt}.\n")?;
        }
        if !last.alerts.is_empty() {
            writeln!(out, "| score threshold | alerts | precision | recall |\n|---|---|---|---|")?;
            for bin in &last.coarse_alerts() {
                let (score, rows) = (bin.probability, bin.rows);
                writeln!(
                    out,
                    "| {score:.4} | {rows} | {:.3} | {:.3} |",
                    bin.precision, bin.recall
                )?;
            }
            writeln!(out)?;
        }
        if !last.calibration.is_empty() {
            writeln!(out, "| predicted | observed | rows |\n|---|---|---|")?;
            for bin in &last.calibration {
                writeln!(out, "| {:.3} | {:.3} | {} |", bin.predicted, bin.observed, bin.rows)?;
            }
            writeln!(out)?;
        }
    }
    let importance = model.list_gains()?;
    if is_sealed {
        let why = "Sealed trees store no gains. `quorate model evaluate` ranks the columns on a party's own rows.";
        writeln!(out, "## Feature importance\n\n{why}\n")?;
    } else if !importance.is_empty() {
        writeln!(out, "## Feature importance\n\n| column | share of the gain |\n|---|---|")?;
        for (column, share) in importance.iter().take(20) {
            writeln!(out, "| {} | {share:.3} |", plain(column))?;
        }
        writeln!(out)?;
    }
    if !model.is_adapted() {
        write_job_sections(&mut out, model)?;
    }
    writeln!(out, "## Columns\n\n| column | values |\n|---|---|")?;
    for column in &schema.columns {
        writeln!(out, "| {} | {} |", plain(&column.name), plain(&holds(&column.kind, model)))?;
    }
    Ok(out)
}

fn write_job_facts(
    out: &mut String,
    model: &ModelDocument,
    limit: Option<RowLimit>,
) -> anyhow::Result<()> {
    let rounds = model.history.len();
    let label = if model.workload.is_sealed() { "Sealed rounds" } else { "Opened sums" };
    writeln!(out, "- {label}: {rounds}")?;
    if model.workload.scaling().is_some() {
        writeln!(out, "- Means and variances: declared in the job")?;
    } else if has_inherited_scaling(model) {
        writeln!(out, "- Means and variances: declared in an earlier job")?;
    } else if let Some(moments) = &model.state.moments {
        writeln!(out, "- Rows used for means and variances: {}", moments.rows)?;
    }
    if let Some(limit) = limit.filter(|limit| limit.cut != RowCut::No) {
        let effect = match limit.cut {
            RowCut::Likely => "The job very likely used only a part of every party's rows",
            _ => "This file does not show whether a table was that large",
        };
        writeln!(out, "- Row limit: {limit}. {effect}")?;
    }
    let names: Vec<String> = model.authorities.iter().map(ToString::to_string).collect();
    writeln!(out, "- Key authorities: {}", list(&names))?;
    let protection = model.protection();
    writeln!(out, "- Protection: {protection}; {}", protection.describe_risk())?;
    match (&model.noise, describe_sealed_noise(&model.workload)) {
        (None, Some(noise)) => writeln!(out, "- Differential privacy: none\n- Noise: {noise}")?,
        (None, None) => writeln!(out, "- Differential privacy: none, the sums are exact")?,
        (Some(noise), _) => writeln!(out, "- Differential privacy: {}", spent(noise, model)?)?,
    }
    if let Some(bound) = describe_bound(model) {
        writeln!(out, "- Bound on each party's contribution: {bound}")?;
    }
    writeln!(out, "- Job (hash of its manifest): `{}`", model.job)?;
    Ok(())
}

fn write_job_sections(out: &mut String, model: &ModelDocument) -> std::fmt::Result {
    let (is_sealed, rounds) = (model.workload.is_sealed(), model.history.len());
    let lead = if is_sealed { "The job opened" } else { "The opened sums reveal" };
    writeln!(out, "## What the job revealed\n\n{lead} {}.\n", plain(&model.workload.tells()))?;
    if is_sealed {
        writeln!(out, "{}\n", plain(&describe_trust(&model.workload, model.authorities.iter())))?;
    }
    if let Some(origin) = &model.provenance.origin {
        let job = origin
            .model
            .as_ref()
            .map_or("an earlier job".to_owned(), |model| format!("job `{}`", model.job));
        writeln!(
            out,
            "This model continues from the model of {job}. The card of the earlier model lists the parties that trained it.\n"
        )?;
    }
    writeln!(out, "## Parties\n\n| party | sums contributed to |\n|---|---|")?;
    for (party, count) in parties(model) {
        writeln!(out, "| {} | {count} of {rounds} |", plain(party))?;
    }
    writeln!(out)
}

/// Returns whether the model continues a training that declared its means and deviations.
fn has_inherited_scaling(model: &ModelDocument) -> bool {
    // An empty sum also has no rows, but its deviations are 0, which no job can declare.
    let moments = model.state.moments.as_ref().filter(|_| model.provenance.origin.is_some());
    moments.is_some_and(|moments| {
        moments.rows == 0 && moments.columns.iter().all(|column| column.std > 0)
    })
}

/// Returns whether the bound was proved, in words, or `None` if the job relied on no bound.
fn describe_bound(model: &ModelDocument) -> Option<&'static str> {
    if model.provenance.bound_proved == Some(true) {
        return Some("proved to the services in every round");
    }
    let is_robust = model.workload.is_robust();
    is_robust.then_some("not proved, so a party with a modified program could ignore it")
}

/// The earlier model that a training continued from, and what is left of it.
fn continues(model: &ModelDocument, origin: &ModelOrigin) -> String {
    let whose = match &origin.model {
        Some(earlier) => format!("model `{}` of job `{}`", earlier.model, earlier.job),
        None => "an earlier model whose job is not named".to_owned(),
    };
    whose + &trees_from(model, origin)
}

/// How many trees of a model come from an earlier one, if it has any.
pub(super) fn trees_from(model: &ModelDocument, origin: &ModelOrigin) -> String {
    let all = model.state.count_scoring_trees(&model.workload);
    all.map_or_else(String::new, |all| {
        format!("; {} of the {all} trees come from it", origin.trees.min(all))
    })
}

/// What the noise of a model's opened sums costs.
pub(super) fn spent(noise: &NoiseSpec, model: &ModelDocument) -> anyhow::Result<String> {
    let epsilon = noise.epsilon_of(model.count_charges());
    let is_continued = model.provenance.origin.is_some();
    let rest = match is_continued && model.workload.has_private_trees() {
        true => ", for this job alone; earlier jobs of the same model add to it",
        false => "",
    };
    let unit = serde_json::to_value(noise.unit)?;
    let unit = unit.as_str().unwrap_or("unit");
    Ok(format!("epsilon {epsilon:.3} at delta {:e}, per {unit}{rest}", noise.delta))
}

/// In how many opened sums each party is.
pub(super) fn parties(model: &ModelDocument) -> BTreeMap<&str, usize> {
    let mut parties = BTreeMap::new();
    for member in model.history.iter().flat_map(|round| &round.members) {
        *parties.entry(member.as_str()).or_default() += 1;
    }
    parties
}

/// What a column holds, as people say it, and what becomes of a missing value in this model.
pub(super) fn holds(kind: &ColumnKind, model: &ModelDocument) -> String {
    let has_splits = model.state.count_scoring_trees(&model.workload).is_some();
    let range = |offset: f64, scale_log2: i16| {
        let half = 2f64.powi(scale_log2.into());
        let (low, high) = (offset - half, offset + half);
        // A range around 0 would suggest negative hours or amounts.
        let ends = if offset == 0.0 {
            format!("of a size up to {high}")
        } else {
            format!("{low} to {high}")
        };
        format!("{ends} (encoding range, not the range of the data)")
    };
    match kind {
        ColumnKind::Numeric { offset, scale_log2 } => {
            format!("number, {}", range(*offset, *scale_log2))
        }
        ColumnKind::Category { levels } | ColumnKind::Codes { levels } => {
            format!("one of {}", some(levels))
        }
        ColumnKind::Measure { of, offset, scale_log2, missing } => {
            let of = match of {
                Quantity::Number => "number",
                Quantity::Days => "date, in days since 1970",
            };
            let gaps = match missing {
                Missing::Refused => "",
                Missing::Centre => "; a missing one counts as the middle",
                // Boosted trees learn for each split where rows without a value go.
                Missing::Marked if has_splits => {
                    "; each split learns which branch missing values follow"
                }
                Missing::Marked => "; a missing one counts as the middle and is marked",
            };
            format!("{of}, {}{gaps}", range(*offset, *scale_log2))
        }
        ColumnKind::Weekday => "day of the week of a date".to_owned(),
        ColumnKind::Role(role) => role.to_string(),
        ColumnKind::Month { levels } => format!("month of a date, one of {}", some(levels)),
    }
}

/// Up to a dozen texts, in Markdown.
fn list(texts: &[String]) -> String {
    plain(&some(texts))
}

/// Up to a dozen texts.
fn some(texts: &[String]) -> String {
    let mut few: Vec<String> = texts.iter().take(12).cloned().collect();
    if texts.len() > few.len() {
        few.push(format!("and {} more", texts.len() - few.len()));
    }
    few.join(", ")
}

/// A user's text as text, whatever Markdown or HTML would make of it.
fn plain(text: &str) -> String {
    let mut out = String::new();
    for c in text.chars() {
        match c {
            '<' => out.push_str("&lt;"),
            '&' => out.push_str("&amp;"),
            c if c.is_control() => out.push(' '),
            c if c.is_ascii_punctuation()
                && !matches!(c, '-' | ',' | ';' | '.' | '%' | '/' | ':') =>
            {
                out.push('\\');
                out.push(c);
            }
            c => out.push(c),
        }
    }
    out
}
