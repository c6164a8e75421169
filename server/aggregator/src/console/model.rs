//! Renders a trained model and its quality for the page of its job.

use core::fmt::Write as _;

use maud::{Html, ToHtml as _, html};
use quorate_client::learn::model_document::ModelDocument;
use quorate_client::score::threshold::AlertThreshold;
use quorate_pages::HtmlTable;

/// Most columns that the page lists.
const COLUMNS: usize = 20;

pub(super) fn render(model: &ModelDocument) -> anyhow::Result<Html> {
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
    let importance = model.list_gains()?;
    let shares = HtmlTable::new(importance.iter().take(COLUMNS))
        .heading("column", |(column, _)| column)
        .text("share", |(_, share)| format!("{share:.3}"));
    let command = format!("quorate job result {:.12} --out model.json", model.job.to_string());
    Ok(html! {
        h2 { "Model" }
        (facts)
        p.note { "To download and verify it, run " code { (command) } "." }
        h2 { "Quality" }
        (render_quality(model))
        @if !importance.is_empty() { h2 { "Important columns" } (shares) }
    })
}

fn render_quality(model: &ModelDocument) -> Html {
    let Some(quality) = model.evaluation() else {
        let command = "quorate job create --evaluate model.json";
        return html! { p.note { "This job measured none. To measure it on new rows, run " code { (command) } "." } };
    };
    let spell = |[low, high]: [f64; 2]| format!("{low:.2} to {high:.2}");
    let render_alerts = || {
        HtmlTable::new(&quality.coarse_alerts())
            .heading("score threshold", |bin| format!("{:.4}", bin.probability))
            .text("alerts", |bin| bin.rows)
            .text("precision", |bin| format!("{:.3}", bin.precision))
            .text("95 % range", |bin| spell(AlertThreshold::from(bin).find_range(&model.workload)))
            .text("recall", |bin| format!("{:.3}", bin.recall))
            .to_html()
    };
    html! {
        p { (quality) }
        @if let Some(range) = quality.find_precision_range(&model.workload) {
            p { "On new rows of the same kind, expect an average precision of " (spell(range)) "." }
            (render_alerts())
        }
        @if model.workload.is_sealed() {
            p.note { "A sealed job counts with noise, so these figures are approximate. The ranges allow for that noise." }
        }
    }
}
