//! A matrix as tables for plots and papers.

use std::ops::Range;

use crate::folder::Measurements;

/// The names of the columns.
const HEADER: [&str; 25] = [
    "scheme",
    "parties",
    "gone",
    "dim",
    "bits",
    "runs",
    "party_ms",
    "party_deviation_ms",
    "aggregator_ms",
    "aggregator_deviation_ms",
    "authority_ms",
    "party_bytes",
    "security_bits",
    "parameters",
    "holder_ms",
    "party_keys_ms",
    "authority_keys_ms",
    "party_received_bytes",
    "authority_bytes",
    "authority_received_bytes",
    "holder_bytes",
    "holder_received_bytes",
    "keys_bytes",
    "keys_received_bytes",
    "round_trips",
];
/// The columns that identify a row. Every LaTeX table repeats them.
const CASE_COLUMNS: Range<usize> = 0..5;
/// The other columns of each LaTeX table. One table with all columns would not fit a page.
const LATEX_TABLES: [Range<usize>; 3] = [5..14, 14..17, 17..HEADER.len()];

/// Returns the cells of each measured row. `text` escapes what users wrote.
fn rows(
    all: &Measurements,
    text: fn(&str) -> String,
) -> impl Iterator<Item = [String; HEADER.len()]> {
    let ms = |value: Option<f64>| value.map_or_else(String::new, |value| format!("{value:.4}"));
    all.matrix.rows.iter().filter_map(move |row| {
        let (figures, case) = (row.figures.as_ref()?, row.case);
        let spread = all.spreads.iter().find(|own| own.scheme == row.scheme && own.case == case);
        // A deviation of 0 would claim that a single run is precise.
        let repeated = spread.filter(|spread| spread.runs > 1);
        let security = all.security.get(&row.scheme);
        Some([
            text(&row.scheme),
            case.parties.to_string(),
            case.gone.to_string(),
            case.dim.to_string(),
            case.bits.to_string(),
            spread.map_or(1, |spread| spread.runs).to_string(),
            ms(Some(figures.ms.party_submit)),
            ms(repeated.map(|spread| spread.party_deviation_ms)),
            ms(Some(figures.ms.aggregator_add + figures.ms.aggregator_open)),
            ms(repeated.map(|spread| spread.aggregator_deviation_ms)),
            ms(figures.ms.authority_open),
            figures.bytes.party_up.to_string(),
            security.map_or_else(String::new, |own| own.security_bits.to_string()),
            security.map_or_else(String::new, |own| text(&own.parameters)),
            ms(figures.ms.holder_open),
            ms(figures.ms.party_keys),
            ms(figures.ms.authority_keys),
            figures.bytes.party_down.to_string(),
            figures.bytes.authority_up.to_string(),
            figures.bytes.authority_down.to_string(),
            figures.bytes.holder_up.to_string(),
            figures.bytes.holder_down.to_string(),
            figures.bytes.keys_up.to_string(),
            figures.bytes.keys_down.to_string(),
            figures.message_rounds.to_string(),
        ])
    })
}

pub(crate) fn csv(all: &Measurements) -> String {
    let text = |text: &str| {
        // A spreadsheet would run it as a formula.
        let guard = if text.starts_with(['=', '+', '-', '@', '\t', '\r']) { "'" } else { "" };
        format!("\"{guard}{}\"", text.replace('"', "\"\""))
    };
    let lines = rows(all, text).map(|cells| cells.join(",") + "\n");
    [HEADER.join(",") + "\n"].into_iter().chain(lines).collect()
}

pub(crate) fn latex(all: &Measurements) -> String {
    let text = |text: &str| -> String {
        let escaped = |c: char| match c {
            '\\' | '^' | '~' | '#' | '$' | '%' | '&' | '_' | '{' | '}' => {
                format!("\\symbol{{{}}}", u32::from(c))
            }
            c => c.to_string(),
        };
        text.chars().map(escaped).collect()
    };
    let table = |further: Range<usize>| {
        let columns = || CASE_COLUMNS.chain(further.clone());
        let line = |cells: [String; HEADER.len()]| {
            columns().map(|at| cells[at].as_str()).collect::<Vec<_>>().join(" & ") + " \\\\\n"
        };
        let alignment: String = columns()
            .map(|at| if matches!(HEADER[at], "scheme" | "parameters") { 'l' } else { 'r' })
            .collect();
        let header = line(HEADER.map(|name| name.replace('_', " ")));
        let lines: String = rows(all, text).map(line).collect();
        format!("\\begin{{tabular}}{{{alignment}}}\n{header}\\hline\n{lines}\\end{{tabular}}\n")
    };
    LATEX_TABLES.map(table).join("\n")
}
