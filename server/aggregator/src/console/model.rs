//! Renders a trained model and its quality for the page of its job.

use core::fmt::Write as _;

use quorate_client::learn::model_document::ModelDocument;
use quorate_client::learn::threshold::AlertThreshold;
use quorate_pages::{Escaped, HtmlTable};

/// Most columns that the page lists.
const COLUMNS: usize = 20;

pub(super) fn render(model: &ModelDocument) -> anyhow::Result<String> {
    let schema = model.schema()?;
    let mut facts = vec![("kind", model.workload.name().to_owned())];
    facts.extend(schema.has_target().then(|| ("predicts", schema.target.clone())));
    let trees = model.state.count_scoring_trees(&model.workload);
    facts.extend(trees.map(|trees| ("trees", trees.to_string())));
    let names = schema.columns.iter().take(COLUMNS).map(|column| column.name.as_str());
    let mut columns = names.collect::<Vec<_>>().join(", ");
    if schema.columns.len() > COLUMNS {
        write!(columns, " and {} more", schema.columns.len() - COLUMNS)?;
    }
    facts.extend([("columns", columns), ("hash", model.hash().to_string())]);
    facts.extend(model.list_notes().map(|note| ("note", note)));

    let facts = HtmlTable::new(&facts).heading("", |(name, _)| name).text("", |(_, value)| value);
    let mut part = format!("<h2>Model</h2>{facts}");
    write!(
        part,
        "<p class=\"note\">To download and verify it, run <code>quorate job result {:.12} --out model.json</code>.</p>",
        model.job.to_string()
    )?;
    part += &render_quality(model);
    let importance = model.list_gains()?;
    if !importance.is_empty() {
        let table = HtmlTable::new(importance.iter().take(COLUMNS))
            .heading("column", |(column, _)| column)
            .text("share", |(_, share)| format!("{share:.3}"));
        write!(part, "<h2>Important columns</h2>{table}")?;
    }
    Ok(part)
}

fn render_quality(model: &ModelDocument) -> String {
    let Some(quality) = model.evaluation() else {
        return "<h2>Quality</h2><p class=\"note\">This job measured none. To measure it on new rows, run <code>quorate job \
                create --evaluate model.json</code>.</p>"
            .to_owned();
    };
    let mut part = format!("<h2>Quality</h2><p>{}</p>", Escaped(&quality.to_string()));
    let spell = |[low, high]: [f64; 2]| format!("{low:.2} to {high:.2}");
    if let Some(range) = quality.find_precision_range(&model.workload) {
        let _ = write!(
            part,
            "<p>On new rows of the same kind, expect an average precision of {}.</p>",
            spell(range)
        );
        part += &HtmlTable::new(&quality.coarse_alerts())
            .heading("score threshold", |bin| format!("{:.4}", bin.probability))
            .text("alerts", |bin| bin.rows)
            .text("precision", |bin| format!("{:.3}", bin.precision))
            .text("95 % range", |bin| spell(AlertThreshold::from(bin).find_range(&model.workload)))
            .text("recall", |bin| format!("{:.3}", bin.recall))
            .to_string();
    }
    if model.workload.is_sealed() {
        part += "<p class=\"note\">A sealed job counts with noise, so these figures are approximate. The ranges allow for that noise.</p>";
    }
    part
}
