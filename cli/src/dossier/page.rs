//! A dossier as one page without outside parts.

use core::fmt::Write as _;

use maud::{Html, ToHtml as _, html};
use quorate_pages::{Clean, HtmlTable, document};

use super::claims::{Claim, ClaimSupport, Dossier, FigureTable, PageOpening};
use crate::gains::GainTable;

const STYLE: &str = "\
body{margin:2rem auto;max-width:60rem;padding:0 1rem;font:15px/1.5 system-ui,sans-serif;color:#1c1f23;background:#fff}\
h1{font-size:1.6rem}h2{font-size:1.15rem;margin:2rem 0 .5rem;border-bottom:1px solid #d9dcdf}h3{font-size:1rem;margin:1rem 0 .3rem}\
table{border-collapse:collapse;font-size:.9rem;width:100%}th,td{padding:.25rem .6rem .25rem 0;text-align:left;vertical-align:top;\
border-bottom:1px solid #eceeef}.scroll{overflow-x:auto}.claims :is(th,td),figure tbody th{overflow-wrap:anywhere}\
.warning{border-left:3px solid #a32626;padding-left:.6rem}thead th{color:#5a6169;font-weight:400}tbody th{font-weight:600;width:16rem}\
.proved{color:#176b45}.stated{color:#7a5a00}.not-known{color:#a32626}small{color:#5a6169}summary{margin-top:2rem;cursor:pointer;font-weight:600}\
.plots{display:grid;grid-template-columns:repeat(auto-fit,minmax(min(24rem,100%),1fr));gap:0 2rem}figure{margin:0;break-inside:avoid}\
.plot{width:100%;height:auto}.grid{stroke:#d9dcdf}.tick{fill:#5a6169;font-size:13px}figure tbody th{font-weight:400;width:50%}\
.s0{fill:#1f6fb4}.s1{fill:#d9821a}.s2{fill:#1a8f6b}.c0{color:#5a6169}.c1{color:#1f6fb4}.c0.curve{stroke-dasharray:7 5}\
.curve{fill:none;stroke:currentColor;stroke-width:2}.point,.name{fill:currentColor}meter{width:70%}.key{width:.8em;margin-right:.4em}\
.legend{list-style:none;display:flex;flex-wrap:wrap;gap:0 1rem;margin:0;padding:0;font-size:.85rem}\
@media print{body{margin:0;max-width:none;font-size:10pt}td{overflow-wrap:anywhere}tr{break-inside:avoid}h2,h3{break-after:avoid}}";

/// The width up to which a column of plain text is padded.
const WIDEST: usize = 60;

const fn mark(standing: ClaimSupport) -> (&'static str, &'static str) {
    match standing {
        ClaimSupport::Proved => ("proved", "proved"),
        ClaimSupport::Stated => ("stated", "stated"),
        ClaimSupport::NotKnown => ("not-known", "not known"),
    }
}

/// Returns the page. Texts that others wrote stay texts.
pub(super) fn render(dossier: &Dossier) -> String {
    let claims = html! {
        p {
            "A claim is " span.proved { "proved" } " if this program checked its signatures or recomputed it. It is "
            span.stated { "stated" } " if a source asserts it without proof, and " span.not-known { "not known" }
            " if it has no source. This page does not prove that a party's data is correct."
        }
        @for part in &dossier.parts {
            h2 { (part.title) }
            @if !part.claims.is_empty() {
                div.claims { (HtmlTable::new(&part.claims).heading("", |claim| &claim.name).markup("", render_claim)) }
            }
            @for figures in &part.tables { (render_figures(figures)) }
        }
    };
    let body = html! {
        h1 { (dossier.title) }
        @if let Some(opening) = &dossier.opening { (render_opening(opening)) }
        @if let Some(plots) = &dossier.plots { (plots.render()) }
        @if dossier.opening.is_some() {
            details { summary { "Provenance: the settings, data, participants and hashes of this model" } (claims) }
        } @else {
            (claims)
        }
    };
    document(&dossier.title, &html! { style { (Html::from_already_escaped_const(STYLE)) } }, &body)
}

fn render_opening(PageOpening { protection, warnings, advice, gains }: &PageOpening) -> Html {
    html! {
        p { "In a deployment, this training is " (protection) "." }
        @for warning in warnings { p.warning { "Warning: " (warning) "." } }
        @for advice in advice.iter() { p { b { (advice) } } }
        @if !gains.rows.is_empty() {
            (render_table(&gains.header, &gains.rows))
            p { (gains.verdict) }
            p { small { (GainTable::TITLE) ". " (gains.notes.join(" ")) } }
        }
    }
}

fn render_table(header: &[impl AsRef<str>], rows: &[Vec<String>]) -> Html {
    let mut table = HtmlTable::new(rows);
    for (column, name) in header.iter().enumerate() {
        table = table.text(name.as_ref(), |row| row.get(column).map_or("", String::as_str));
    }
    table.to_html()
}

fn render_claim(claim: &Claim) -> Html {
    let (class, word) = mark(claim.standing);
    html! { (claim.value) br; small { span class=(class) { (word) } ": " (claim.by) } }
}

fn render_figures(figures: &FigureTable) -> Html {
    let (class, word) = mark(figures.standing);
    html! {
        h3 { (figures.title) " " small class=(class) { (word) } }
        (render_table(&figures.header, &figures.rows))
    }
}

/// Returns the claims as plain text, with aligned tables.
pub(super) fn text(dossier: &Dossier) -> String {
    let mut out = String::new();
    for part in &dossier.parts {
        let _ = writeln!(out, "{}", Clean(&part.title));
        for Claim { name, value, standing, by } in &part.claims {
            let line = match standing {
                ClaimSupport::Proved => format!("{name}: {value}"),
                ClaimSupport::Stated => format!("{name}: {value} (stated by {by})"),
                ClaimSupport::NotKnown => format!("{name}: {value}; {by}"),
            };
            let _ = writeln!(out, "  {}", Clean(&line));
        }
        for FigureTable { title, header, rows, .. } in &part.tables {
            let _ = writeln!(out, "  {}:", Clean(title));
            let lines = || std::iter::once(header).chain(rows);
            let width =
                |column: usize| lines().filter_map(|row| row.get(column)).map(String::len).max();
            let widths: Vec<usize> = (0..header.len()).filter_map(width).collect();
            for row in lines() {
                let mut line = String::new();
                for (cell, width) in row.iter().zip(&widths) {
                    let _ = write!(line, "  {cell:0$}", (*width).min(WIDEST));
                }
                let _ = writeln!(out, "  {}", Clean(line.trim_end()));
            }
        }
        out.push('\n');
    }
    out
}
