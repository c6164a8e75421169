//! Renders the frame of a page, and the blocks that reports share.

use core::fmt::{self, Display};

use maud::{Html, ToHtml as _};

use crate::{Clean, Escaped};

/// A report fetches nothing and runs nothing.
const REPORT_HEAD: &str = concat!(
    "<meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; style-src 'unsafe-inline'\"/><style>",
    include_str!("style.css"),
    "</style>"
);

/// The control characters of a text with several lines.
const KEPT_CONTROLS: [char; 3] = ['\t', '\r', '\n'];

/// The end of a page that [`open`] began.
pub const CLOSE: &str = "</main></body></html>\n";

fn begin_document(title: &str, head_html: &str) -> String {
    format!(
        "<!DOCTYPE html>\n<html lang=\"en\"><head><meta charset=\"utf-8\"/>\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\"/>\
         <title>{}</title>{head_html}</head><body>",
        Escaped(title)
    )
}

/// Renders a page that brings its own style in `head`.
///
/// Its templates escape what users have written. Here their control characters and overrides of direction become visible too.
#[must_use]
pub fn document(title: &str, head: &Html, body: &Html) -> String {
    let mut page = begin_document(title, &head.to_html().into_string());
    for piece in body.to_html().into_string().split_inclusive(KEPT_CONTROLS) {
        let text = piece.trim_end_matches(KEPT_CONTROLS);
        page += &Clean(text).to_string();
        page += &piece[text.len()..];
    }
    page + "</body></html>\n"
}

/// Writes the beginning of a report.
///
/// # Errors
/// Those of `f`.
pub fn open(f: &mut fmt::Formatter<'_>, title: &str) -> fmt::Result {
    write!(f, "{}<main>", begin_document(title, REPORT_HEAD))
}

/// Renders a whole report.
#[must_use]
pub fn report(title: &str, subtitle_html: impl Display, parts_html: &[String]) -> String {
    let header = format!("<header><h1>{}</h1><p>{subtitle_html}</p></header>", Escaped(title));
    format!("{}<main>{header}{}{CLOSE}", begin_document(title, REPORT_HEAD), parts_html.concat())
}

/// Renders a part of a report under its heading.
pub fn section(title: &str, body_html: impl Display) -> String {
    format!("<section><h2>{}</h2>{body_html}</section>", Escaped(title))
}

/// Renders a paragraph in small print.
#[must_use]
pub fn note(html: &str) -> String {
    format!("<p class=\"note\">{html}</p>")
}

/// Renders the outcome of a check.
#[must_use]
pub fn verdict(has_passed: bool, html: &str) -> String {
    match has_passed {
        true => format!("<p class=\"good\">✓ {html}</p>"),
        false => format!("<p class=\"bad\">✗ {html}</p>"),
    }
}

/// Renders headline figures, each with its name.
pub fn tiles(figures: impl IntoIterator<Item = (String, String)>) -> String {
    let tiles = figures.into_iter().map(|(name, value)| {
        format!("<div><dt>{}</dt><dd>{}</dd></div>", Escaped(&name), Escaped(&value))
    });
    format!("<dl class=\"tiles\">{}</dl>", tiles.collect::<String>())
}

/// Renders a chart in its box.
pub fn figure(draw: impl Fn(&mut fmt::Formatter<'_>) -> fmt::Result) -> String {
    format!("<figure>{}</figure>", fmt::from_fn(draw))
}
