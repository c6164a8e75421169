//! The page: summary, plots, participation, tables.

use quorate_pages::{
    self as pages, BarPart, Escaped, Html, HtmlTable, SvgChart, bytes, figure, millis, note,
    number, section, tiles, verdict,
};

use super::{AttemptMillis, DemoReport, PartyRow, RoundRow, TreeFigures};

pub(super) fn render(report: &DemoReport, trees: Option<&TreeFigures>) -> String {
    let subtitle =
        format!("{}, scheme <code>{}</code>", Escaped(&report.data), Escaped(&report.scheme));
    let parts = [
        summary(report),
        plots(report),
        trees.map(TreeFigures::render).unwrap_or_default(),
        participation(report),
        faults(&report.faults),
        parties(report),
        rounds(report),
    ];
    pages::report(&report.title, subtitle, &parts)
}

/// Renders the headline figures and the outcomes of the checks.
pub(super) fn summarize(
    figures: impl IntoIterator<Item = (String, String)>,
    checks_html: &str,
) -> String {
    format!("<section aria-label=\"Summary\">{}{checks_html}</section>", tiles(figures))
}

/// Places figures side by side.
pub(super) fn arrange(label: &str, figures_html: &[String]) -> String {
    format!("<section class=\"plots\" aria-label=\"{label}\">{}</section>", figures_html.concat())
}

/// Renders a table under its title and above its note.
pub(super) fn annotate<Row>(title: &str, table: &HtmlTable<'_, Row>, note_html: &str) -> String {
    section(title, format!("{table}{}", note(note_html)))
}

fn summary(report: &DemoReport) -> String {
    let metric = &report.metric_name;
    let difference = Some(report.metric - report.pooled_metric).filter(|value| value.is_finite());
    let up: u64 = report.rounds.iter().map(|row| row.bytes_up).fold(0, u64::saturating_add);
    let figures = [
        (format!("{metric}, federated"), number(Some(report.metric))),
        (format!("{metric}, pooled data"), number(Some(report.pooled_metric))),
        ("difference".into(), difference.map_or("–".into(), |value| format!("{value:+.4}"))),
        ("attempts".into(), report.rounds.len().to_string()),
        ("sent to the aggregator".into(), bytes(up)),
    ];
    let model = Escaped(&report.model_hash);
    let Some(plain) = &report.plain_model_hash else {
        let unchecked = format!(
            "<p>Final model: <code>{model}</code>; not compared with plaintext training.</p>"
        );
        return summarize(figures, &unchecked);
    };
    let is_equal = *plain == report.model_hash;
    let finding = match is_equal {
        true => "equals, bit for bit,".to_owned(),
        false => format!("<code>{model}</code> differs from"),
    };
    let sentence = format!(
        "The final model {finding} the one trained again without encryption: <code>{}</code>",
        Escaped(plain)
    );
    summarize(figures, &verdict(is_equal, &sentence))
}

fn plots(report: &DemoReport) -> String {
    let rounds = &report.rounds;
    let labels: Vec<String> = rounds.iter().map(RoundRow::label).collect();
    let events: Vec<String> = rounds.iter().map(|row| row.events.join("; ")).collect();
    let chart = |id, title, description, show| SvgChart {
        id,
        title,
        description,
        x_name: "round",
        labels: &labels,
        events: &events,
        show,
    };
    let decimals = |value| format!("{value:.3}");
    let metrics: Vec<_> = rounds.iter().map(|row| row.metric).collect();
    let title = format!("{} on held-out rows", report.metric_name);
    let pooled = format!(" Pooled data: {}.", number(Some(report.pooled_metric)));
    let metric = chart("metric", &title, course(&report.metric_name, &metrics) + &pooled, decimals);
    let losses: Vec<_> = rounds.iter().map(|row| row.loss).collect();
    let loss = chart("loss", "Loss on held-out rows", course("Loss", &losses), decimals);

    let part = |name, value: &dyn Fn(&RoundRow) -> f64| BarPart {
        name,
        values: rounds.iter().map(value).collect(),
    };
    let directions = [
        part("to the aggregator", &|row| row.bytes_up as f64),
        part("from the aggregator", &|row| row.bytes_down as f64),
    ];
    let about = "Bytes to and from the aggregator in each attempt; the numbers are in the table.";
    let traffic = chart("bytes", "Bytes transferred", about.to_owned(), axis_bytes);
    let phases = AttemptMillis::default().phases().into_iter().enumerate();
    let phases: Vec<_> =
        phases.map(|(i, (name, _))| part(name, &|row| row.ms.phases()[i].1)).collect();
    let about = "Wall-clock milliseconds of each attempt, by phase; the numbers are in the table.";
    let time = chart("time", "Milliseconds by phase", about.to_owned(), millis);
    let figures = [
        figure(|f| metric.line(f, &metrics, Some((report.pooled_metric, "pooled")))),
        figure(|f| loss.line(f, &losses, None)),
        figure(|f| traffic.bars(f, &directions)),
        figure(|f| time.bars(f, &phases)),
    ];
    arrange("Plots", &figures)
        + &note(
            "▼ marks an attempt with events. Hover over the marker to read them, or see the last table.",
        )
}

/// First and last value in words.
fn course(name: &str, values: &[Option<f64>]) -> String {
    let mut known = values.iter().copied().flatten();
    let first = known.next();
    format!("{name} goes from {} to {}.", number(first), number(known.last().or(first)))
}

fn axis_bytes(value: f64) -> String {
    // Axis values are non-negative and far below 2^53.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "saturates")]
    bytes(value as u64)
}

/// A party's part in one attempt.
#[derive(Clone, Copy)]
enum Presence {
    In,
    Joined,
    Returned,
    Missing,
    Absent,
}

/// Returns a party's part in each attempt.
fn trace_presence(party: &String, rounds: &[RoundRow]) -> Vec<Presence> {
    let mut trace = Vec::new();
    for row in rounds {
        trace.push(match (row.banks.contains(party), trace.last()) {
            (true, Some(Presence::Missing)) => Presence::Returned,
            (true, Some(Presence::Absent)) => Presence::Joined,
            (true, _) => Presence::In,
            (false, None | Some(Presence::Absent)) if !row.missing.contains(party) => {
                Presence::Absent
            }
            // Once seen, a party that is not invited is missing for the reader's purposes.
            (false, _) => Presence::Missing,
        });
    }
    trace
}

fn participation(report: &DemoReport) -> String {
    let trace =
        |party: &PartyRow| (party.name.clone(), trace_presence(&party.name, &report.rounds));
    let traces: Vec<_> = report.parties.iter().map(trace).collect();
    let mut table = HtmlTable::new(&traces).into_grid().heading("party", |(name, _)| name);
    for (attempt, row) in report.rounds.iter().enumerate() {
        table = table.cells(&row.label(), |(_, trace)| {
            let (class, sign, word) = match trace[attempt] {
                Presence::In => ("in", "●", "in the sum"),
                Presence::Joined => ("in", "+", "joined late"),
                Presence::Returned => ("in", "↩", "returned"),
                Presence::Missing => ("out", "✕", "missing"),
                Presence::Absent => ("none", "·", "not yet a member"),
            };
            Html::from_already_escaped(format!("<td class=\"{class}\" title=\"{word}\"><span aria-label=\"{word}\" role=\"img\">{sign}</span></td>"))
        });
    }
    let legend = "● in the sum, ✕ missing, ↩ returned, + joined late, · not yet a member";
    annotate("Participation", &table, legend)
}

/// Renders the list of injected faults.
pub(super) fn faults(faults: &[String]) -> String {
    if faults.is_empty() {
        return section("Faults", "<p>None were injected.</p>");
    }
    let items: String = faults.iter().map(|fault| format!("<li>{}</li>", Escaped(fault))).collect();
    section("Faults", format!("<ul>{items}</ul>"))
}

/// Renders the name and value of each setting.
pub(super) fn settings(settings: &[(String, String)]) -> String {
    let table = HtmlTable::new(settings).heading("", |(name, _)| name).text("", |(_, value)| value);
    section("Settings", table)
}

fn parties(report: &DemoReport) -> String {
    let table = HtmlTable::new(&report.parties)
        .heading("party", |party| &party.name)
        .number("training rows", |party| party.rows)
        .number("positive", |party| match party.positives {
            Some(count) if party.rows > 0 => {
                format!("{count} ({:.1} %)", 100.0 * count as f64 / party.rows as f64)
            }
            Some(count) => count.to_string(),
            None => "–".to_owned(),
        });
    section("Parties", table)
}

fn rounds(report: &DemoReport) -> String {
    let mut table = HtmlTable::new(&report.rounds)
        .heading("round", RoundRow::label)
        .text("sum", |row| &row.purpose)
        .number("banks", |row| format!("{}/{}", row.banks.len(), row.invited()))
        .number("loss", |row| number(row.loss))
        .number(&report.metric_name, |row| number(row.metric))
        .number("up", |row| bytes(row.bytes_up))
        .number("down", |row| bytes(row.bytes_down))
        .number("ms", |row| millis(row.ms.total));
    for (i, (name, _)) in AttemptMillis::default().phases().into_iter().enumerate() {
        table = table.number(name, |row| millis(row.ms.phases()[i].1));
    }
    section("Rounds", table.line("events", |row| row.events.join("; ")))
}
