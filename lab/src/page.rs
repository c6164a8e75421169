//! The matrix as a page: which scheme to use, plots, who learns what, and every row.

use core::cmp::Reverse;
use core::fmt::{self, Write as _};
use std::collections::BTreeSet;

use quorate_crypto::sum::Family;
use quorate_pages::{Escaped, Html, HtmlTable, bytes, millis, report, section};

use crate::matrix::{Matrix, MatrixRow, SchemeInfoRow};
use crate::sum::SumFigures;

/// The times of a round trip, in milliseconds, and the bandwidths, in Mbit/s, that a reader can choose.
const DELAYS: [f64; 3] = [0.0, 20.0, 150.0];
const BANDWIDTHS: [f64; 3] = [10.0, 100.0, 1000.0];

/// The network between the roles.
#[derive(Clone, Copy)]
struct Link {
    delay_ms: f64,
    megabits: f64,
}

const WIDTH: f64 = 460.0;
const HEIGHT: f64 = 260.0;
const LEFT: f64 = 56.0;
const RIGHT: f64 = 110.0;
const TOP: f64 = 14.0;
const BOTTOM: f64 = 36.0;

/// Who may open a sum: the question's words, and the families that answer it.
const TRUST: [(&str, &[Family]); 3] = [
    (
        "an independently operated authority may hold the keys",
        &[Family::FunctionalEncryption, Family::Threshold, Family::PairwiseMasking],
    ),
    (
        "decryption must also require the parties' cooperation",
        &[Family::Threshold, Family::PairwiseMasking],
    ),
    ("nobody may hold a decryption key", &[Family::PairwiseMasking]),
];

/// The whole page.
pub(crate) fn render(matrix: &Matrix) -> String {
    let Matrix { processor, version, clock, .. } = matrix;
    let subtitle = format!("{clock}, measured on {processor} with Quorate {version}");
    let page = MatrixPage::new(matrix);
    let parts = [
        fmt::from_fn(|f| page.questions(f)).to_string(),
        fmt::from_fn(|f| page.plots(f)).to_string(),
        render_leakage(&matrix.schemes),
        render_measurements(&matrix.rows),
    ];
    report("Comparison of secure aggregation schemes", Escaped(&subtitle), &parts)
}

struct MatrixPage<'a> {
    matrix: &'a Matrix,
    parties: Vec<u32>,
    dims: Vec<u64>,
    /// Bits of the values behind answers and plots.
    bits: u32,
}

impl<'a> MatrixPage<'a> {
    fn new(matrix: &'a Matrix) -> Self {
        let cases = || matrix.rows.iter().map(|row| row.case);
        let parties: BTreeSet<u32> = cases().map(|case| case.parties).collect();
        let dims: BTreeSet<u64> = cases().map(|case| case.dim).collect();
        let is_served = |row: &MatrixRow| {
            matrix.schemes.iter().any(|about| about.served && about.name == row.scheme)
        };
        // The fewest bits that allow a recommendation, because not all schemes can sum wider values.
        let rank = |row: &&MatrixRow| (row.figures.is_none(), !is_served(row), row.case.bits);
        let bits = matrix.rows.iter().min_by_key(rank).map_or(0, |row| row.case.bits);
        let (parties, dims) = (parties.into_iter().collect(), dims.into_iter().collect());
        Self { matrix, parties, dims, bits }
    }

    fn figures(
        &self,
        scheme: &str,
        (parties, dim): (u32, u64),
        drop_out: bool,
    ) -> Option<&SumFigures> {
        let is_it = |row: &&MatrixRow| {
            let case = row.case;
            row.scheme == scheme
                && (case.parties, case.dim, case.bits) == (parties, dim, self.bits)
                && (case.gone > 0) == drop_out
        };
        self.matrix.rows.iter().find(is_it)?.figures.as_ref()
    }

    /// Returns the answers on parties, values and dropouts that the page opens with: the second smallest sizes without
    /// dropouts, or else the nearest ones that have a recommendation.
    fn choose_first_answers(&self) -> (usize, usize, bool) {
        let mut answers = Vec::new();
        for (p, parties) in self.parties.iter().enumerate() {
            for (d, dim) in self.dims.iter().enumerate() {
                for drop_out in [false, true] {
                    let is_measured = |about: &&SchemeInfoRow| {
                        self.figures(&about.name, (*parties, *dim), drop_out).is_some()
                    };
                    let schemes = self.matrix.schemes.iter().filter(is_measured);
                    let best = schemes.map(|about| about.served).max();
                    answers.push((Reverse(best), drop_out, p.abs_diff(1) + d.abs_diff(1), p, d));
                }
            }
        }
        answers.into_iter().min().map_or((0, 0, false), |(_, drop_out, _, p, d)| (p, d, drop_out))
    }

    /// The questions, and an answer for each combination that was measured.
    fn questions(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(
            "<section class=\"ask\"><h2>Which scheme should I use?</h2><div class=\"tiles\">",
        )?;
        let parties = self.parties.iter().map(u32::to_string);
        let (p, d, drop_out) = self.choose_first_answers();
        choice(f, ("p", p), "How many parties are there?", parties)?;
        choice(
            f,
            ("d", d),
            "How many values does each party submit?",
            self.dims.iter().map(|dim| count(*dim)),
        )?;
        let trust = TRUST.iter().map(|(words, _)| (*words).to_owned());
        choice(f, ("t", 0), "Who may decrypt a sum?", trust)?;
        let stay = ["no", "yes, a third of them"].map(str::to_owned);
        choice(f, ("g", drop_out.into()), "Do parties drop out?", stay.into_iter())?;
        choice(
            f,
            ("r", 0),
            "How long is a round trip?",
            DELAYS.iter().map(|ms| format!("{ms} ms")),
        )?;
        let bandwidths = BANDWIDTHS.iter().map(|megabits| format!("{megabits} Mbit/s"));
        choice(f, ("b", 1), "What is the bandwidth?", bandwidths)?;
        f.write_str("</div>")?;
        let (mut rules, mut links) = (String::new(), Vec::new());
        for (r, delay_ms) in DELAYS.into_iter().enumerate() {
            for (b, megabits) in BANDWIDTHS.into_iter().enumerate() {
                write!(
                    rules,
                    ".ask:has(#r{r}:checked):has(#b{b}:checked) .l{r}-{b}{{display:inline}}"
                )?;
                links.push((format!("l l{r}-{b}"), Link { delay_ms, megabits }));
            }
        }
        for (p, parties) in self.parties.iter().enumerate() {
            for (d, dim) in self.dims.iter().enumerate() {
                for (t, (_, families)) in TRUST.iter().enumerate() {
                    for g in 0..2 {
                        write!(f, "<p class=\"a a{p}-{d}-{t}-{g}\">")?;
                        for (class, link) in &links {
                            write!(f, "<span class=\"{class}\">")?;
                            self.answer(f, (*parties, *dim), families, g == 1, *link)?;
                            f.write_str("</span>")?;
                        }
                        f.write_str("</p>")?;
                        write!(
                            rules,
                            ".ask:has(#p{p}:checked):has(#d{d}:checked):has(#t{t}:checked)\
                             :has(#g{g}:checked) .a{p}-{d}-{t}-{g}{{display:block}}"
                        )?;
                    }
                }
            }
            write!(rules, "main:has(#p{p}:checked) .n{p}{{display:grid}}")?;
        }
        write!(
            f,
            "<p class=\"note\">Schemes are ranked by the estimated time to compute one sum of {}-bit values. The estimate adds \
             up the CPU time of one party, one authority, one key holder (if any) and the aggregator. It also includes the time \
             to transfer their messages, and the delay of each round trip. Key setup is included only for pairwise masking, which needs new keys \
             for every sum.\
             </p></section><style>.a,.l,.plots{{display:none}}.ask label\
             {{display:block}}fieldset{{border:0;margin:0;padding:0}}legend{{font-weight:600;padding:0}}.a{{font-size:\
             1.1rem}}.name{{font-size:10px}}{rules}</style>",
            self.bits
        )
    }

    fn answer(
        &self,
        f: &mut fmt::Formatter<'_>,
        size: (u32, u64),
        families: &[Family],
        drop_out: bool,
        link: Link,
    ) -> fmt::Result {
        let served = self.matrix.schemes.iter().filter(|about| about.served);
        let mut ranked: Vec<(f64, &SchemeInfoRow)> = served
            .filter(|about| families.contains(&about.family))
            .filter_map(|about| {
                Some((wait(about, self.figures(&about.name, size, drop_out)?, link), about))
            })
            .collect();
        ranked.sort_by(|a, b| a.0.total_cmp(&b.0));
        let Some(((ms, best), others)) = ranked.split_first() else {
            return f.write_str(
                "No suitable scheme that the services accept was measured for these settings. Run the matrix again with more \
                 --schemes or --minutes.",
            );
        };
        write!(
            f,
            "The fastest scheme is <strong>{}</strong>, at about {} ms per sum. Decryption reveals {}.",
            Escaped(&best.name),
            millis(*ms),
            Escaped(&best.leakage)
        )?;
        let others = others.iter().map(|(ms, about)| format!("{} {} ms", about.name, millis(*ms)));
        let others: Vec<String> = others.collect();
        if !others.is_empty() {
            write!(f, " Alternatives: {}.", Escaped(&others.join(", ")))?;
        }
        Ok(())
    }

    /// Plots over the coordinates, both axes logarithmic, one set for each number of parties.
    fn plots(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("<section><h2>CPU time and traffic</h2><p class=\"note\">The plots use the number of parties selected above, with no \
         dropouts. The horizontal axis shows the number of values per party. Both axes are logarithmic.</p>")?;
        type Figure = fn(&SumFigures) -> f64;
        let plots: [(&str, Figure); 4] = [
            ("Encryption time per party (ms)", |of| of.ms.party_submit),
            ("CPU time per authority (ms)", |of| of.ms.authority_open.unwrap_or_default()),
            ("Aggregator CPU time (ms)", |of| of.ms.aggregator_add + of.ms.aggregator_open),
            ("Bytes sent per party, with key setup", |of| {
                (of.bytes.party_up + of.bytes.keys_up) as f64
            }),
        ];
        for (p, parties) in self.parties.iter().enumerate() {
            write!(f, "<div class=\"plots n{p}\">")?;
            for (title, figure) in plots {
                let lines: Vec<(&str, Vec<(f64, f64)>)> = self
                    .matrix
                    .schemes
                    .iter()
                    .map(|about| {
                        let point = |dim: &u64| {
                            let y = figure(self.figures(&about.name, (*parties, *dim), false)?);
                            (y > 0.0).then(|| ((*dim as f64).log10(), y.log10()))
                        };
                        (about.name.as_str(), self.dims.iter().filter_map(point).collect())
                    })
                    .collect();
                plot(f, &format!("{title}, {parties} parties"), &lines)?;
            }
            f.write_str("</div>")?;
        }
        f.write_str("</section>")
    }
}

fn render_leakage(schemes: &[SchemeInfoRow]) -> String {
    let describe = |scheme: &SchemeInfoRow| {
        let mut html = format!("decryption reveals: {}", Escaped(&scheme.leakage));
        for [role, learns] in &scheme.learns {
            html += &format!("<br/>{}: {}", Escaped(role), Escaped(learns));
        }
        if !scheme.served {
            html += "<br/><span class=\"bad\">not available in the service</span>";
        }
        Html::from_already_escaped(html)
    };
    let table = HtmlTable::new(schemes)
        .heading("", |scheme| &scheme.name)
        .text("", |scheme| &scheme.source)
        .markup("", describe);
    section("What each role learns", table)
}

/// A column of the measurements: its name, and its figure.
type Column<T> = (&'static str, fn(&SumFigures) -> T);

const TIMES: [Column<Option<f64>>; 7] = [
    ("party: key setup", |sum| sum.ms.party_keys),
    ("party: encrypt", |sum| Some(sum.ms.party_submit)),
    ("authority: key setup", |sum| sum.ms.authority_keys),
    ("authority: decrypt", |sum| sum.ms.authority_open),
    ("key holder: decrypt", |sum| sum.ms.holder_open),
    ("aggregator: add", |sum| Some(sum.ms.aggregator_add)),
    ("aggregator: decrypt", |sum| Some(sum.ms.aggregator_open)),
];

const SIZES: [Column<u64>; 9] = [
    ("key setup: sent", |sum| sum.bytes.keys_up),
    ("key setup: received", |sum| sum.bytes.keys_down),
    ("party: sent", |sum| sum.bytes.party_up),
    ("party: received", |sum| sum.bytes.party_down),
    ("authority: sent", |sum| sum.bytes.authority_up),
    ("authority: received", |sum| sum.bytes.authority_down),
    ("key holder: sent", |sum| sum.bytes.holder_up),
    ("key holder: received", |sum| sum.bytes.holder_down),
    ("memory", |sum| sum.memory_bytes.unwrap_or(0)),
];

fn render_measurements(rows: &[MatrixRow]) -> String {
    let or_dash = |figure: Option<String>| figure.unwrap_or_else(|| "–".to_owned());
    let mut table = HtmlTable::new(rows)
        .heading("scheme", |row| &row.scheme)
        .number("parties", |row| row.case.parties)
        .number("dropouts", |row| row.case.gone)
        .number("values", |row| count(row.case.dim))
        .number("bits", |row| row.case.bits);
    for (name, time) in TIMES {
        table = table.number(name, |row| or_dash(row.figures.as_ref().and_then(time).map(fine)));
    }
    for (name, size) in SIZES {
        table = table.number(name, |row| {
            or_dash(row.figures.as_ref().map(size).filter(|size| *size > 0).map(bytes))
        });
    }
    let table = table
        .number("round trips", |row| {
            or_dash(row.figures.as_ref().map(|sum| sum.message_rounds.to_string()))
        })
        .markup("exact", |row| {
            Html::from_already_escaped(match &row.figures {
                Some(sum) if sum.exact => "yes".to_owned(),
                Some(_) => "<span class=\"bad\">no</span>".to_owned(),
                None => format!(
                    "<span class=\"events none\">{}</span>",
                    Escaped(row.left_out.as_deref().unwrap_or_default())
                ),
            })
        });
    let summary = "CPU time (ms) and traffic for one participant in each role";
    section("All measurements", format!("<details><summary>{summary}</summary>{table}</details>"))
}

/// From the values to their sum, in milliseconds.
fn wait(about: &SchemeInfoRow, figures: &SumFigures, link: Link) -> f64 {
    let SumFigures { ms, bytes, message_rounds, .. } = figures;
    let masks = about.family == Family::PairwiseMasking;
    let keys = if masks { ms.party_keys.unwrap_or_default() } else { 0.0 };
    let key_bytes = if masks { bytes.keys_up + bytes.keys_down } else { 0 };
    let sent = [
        key_bytes,
        bytes.party_up,
        bytes.party_down,
        bytes.authority_up,
        bytes.authority_down,
        bytes.holder_up,
        bytes.holder_down,
    ];
    let works = [
        keys,
        ms.party_submit,
        ms.authority_open.unwrap_or_default(),
        ms.holder_open.unwrap_or_default(),
        ms.aggregator_add,
        ms.aggregator_open,
    ];
    let transfer = sent.iter().sum::<u64>() as f64 / (125.0 * link.megabits);
    works.iter().sum::<f64>() + transfer + *message_rounds as f64 * link.delay_ms
}

/// Writes a question as radio buttons, with the answer `selected` checked.
fn choice(
    f: &mut fmt::Formatter<'_>,
    (id, selected): (&str, usize),
    question: &str,
    answers: impl Iterator<Item = String>,
) -> fmt::Result {
    write!(f, "<div><fieldset><legend>{question}</legend>")?;
    for (i, answer) in answers.enumerate() {
        let checked = if i == selected { " checked=\"\"" } else { "" };
        write!(
            f,
            "<label><input type=\"radio\" name=\"{id}\" id=\"{id}{i}\"{checked}/> {}</label>",
            Escaped(&answer)
        )?;
    }
    f.write_str("</fieldset></div>")
}

/// Lines over two logarithmic axes, each named at its end.
fn plot(f: &mut fmt::Formatter<'_>, title: &str, lines: &[(&str, Vec<(f64, f64)>)]) -> fmt::Result {
    let all = || lines.iter().flat_map(|(_, points)| points);
    let bounds = |values: Vec<f64>| {
        let low = values.iter().copied().fold(f64::INFINITY, f64::min).floor();
        let high = values.iter().copied().fold(f64::NEG_INFINITY, f64::max).ceil();
        (low, high.max(low + 1.0))
    };
    let title = Escaped(title);
    if all().next().is_none() {
        return write!(f, "<figure><h3>{title}</h3><p class=\"note\">No values.</p></figure>");
    }
    let (x0, x1) = bounds(all().map(|point| point.0).collect());
    let (y0, y1) = bounds(all().map(|point| point.1).collect());
    let x = |value: f64| LEFT + (value - x0) / (x1 - x0) * (WIDTH - LEFT - RIGHT);
    let y = |value: f64| HEIGHT - BOTTOM - (value - y0) / (y1 - y0) * (HEIGHT - BOTTOM - TOP);
    write!(
        f,
        "<figure><h3>{title}</h3><svg class=\"plot\" viewBox=\"0 0 {WIDTH} {HEIGHT}\" role=\"img\">"
    )?;
    write!(f, "<title>{title}, by number of values</title>")?;
    let decades = |low: f64, high: f64| {
        (0..=12).map(move |i| low + f64::from(i)).take_while(move |decade| *decade <= high)
    };
    for decade in decades(y0, y1) {
        let at = y(decade);
        write!(
            f,
            "<line class=\"grid\" x1=\"{LEFT}\" x2=\"{}\" y1=\"{at:.1}\" y2=\"{at:.1}\"/>\
             <text class=\"tick\" x=\"{}\" y=\"{:.1}\" text-anchor=\"end\">{}</text>",
            WIDTH - RIGHT,
            LEFT - 6.0,
            at + 4.0,
            power(decade)
        )?;
    }
    for decade in decades(x0, x1) {
        write!(
            f,
            "<text class=\"tick\" x=\"{:.1}\" y=\"{}\" text-anchor=\"middle\">{}</text>",
            x(decade),
            HEIGHT - BOTTOM + 16.0,
            power(decade)
        )?;
    }
    // Names that would lie on one another are moved down.
    let mut names: Vec<(f64, usize)> = Vec::new();
    for (i, (name, points)) in lines.iter().enumerate() {
        let path: Vec<String> =
            points.iter().map(|(a, b)| format!("{:.1},{:.1}", x(*a), y(*b))).collect();
        let color = format!("style=\"--c:var(--s{})\"", i % 6);
        let dashes = if i >= 6 { " stroke-dasharray=\"5 3\"" } else { "" };
        write!(f, "<polyline class=\"curve\" {color}{dashes} points=\"{}\"/>", path.join(" "))?;
        for (a, b) in points {
            let value = 10f64.powf(*b);
            write!(
                f,
                "<circle class=\"point\" {color} cx=\"{:.1}\" cy=\"{:.1}\" r=\"3\"><title>{}: {}</title></circle>",
                x(*a),
                y(*b),
                Escaped(name),
                fine(value)
            )?;
        }
        if let Some((_, last)) = points.last() {
            names.push((y(*last), i));
        }
    }
    names.sort_by(|a, b| a.0.total_cmp(&b.0));
    let mut free = TOP;
    for (at, i) in names {
        let at = at.max(free);
        free = at + 12.0;
        let name = lines.get(i).map_or("", |(name, _)| name);
        write!(
            f,
            "<text class=\"name\" style=\"--c:var(--s{})\" x=\"{}\" y=\"{:.1}\">{}</text>",
            i % 6,
            WIDTH - RIGHT + 6.0,
            at + 4.0,
            Escaped(name)
        )?;
    }
    f.write_str("</svg></figure>")
}

/// A power of ten.
fn power(decade: f64) -> String {
    match decade {
        -3.0..=3.0 => format!("{}", 10f64.powf(decade)),
        _ => count(format!("{:.0}", 10f64.powf(decade)).parse().unwrap_or_default()),
    }
}

/// A large number in words that are read at a glance.
fn count(number: u64) -> String {
    match number {
        1_000_000.. if number.is_multiple_of(100_000) => format!("{} M", number as f64 / 1e6),
        _ => {
            let digits = number.to_string();
            let mut out = String::new();
            for (i, digit) in digits.chars().enumerate() {
                if i > 0 && (digits.len() - i).is_multiple_of(3) {
                    out.push(',');
                }
                out.push(digit);
            }
            out
        }
    }
}

/// Three digits of a figure that may be small.
fn fine(value: f64) -> String {
    match value {
        100.0.. => format!("{value:.0}"),
        1.0.. => format!("{value:.1}"),
        _ => format!("{value:.3}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sum::SumCase;

    /// Returns the checked buttons of a page whose rows have these parties, values and bits, and figures or none.
    fn open_page(rows: &[(u32, u64, u32, bool)]) -> Vec<String> {
        let rows = rows.iter().map(|&(parties, dim, bits, is_measured)| MatrixRow {
            scheme: "pad".to_owned(),
            case: SumCase { parties, dim, bits, gone: 0 },
            figures: is_measured.then(SumFigures::default),
            left_out: None,
            seconds: 0.0,
        });
        let scheme = SchemeInfoRow {
            name: "pad".to_owned(),
            family: Family::FunctionalEncryption,
            source: String::new(),
            leakage: String::new(),
            served: true,
            learns: Vec::new(),
        };
        let [version, processor, clock] = [(); 3].map(|()| String::new());
        let (schemes, rows) = (vec![scheme], rows.collect());
        let page = render(&Matrix { version, processor, clock, schemes, rows });
        let ids = page.split(" id=\"").filter_map(|rest| rest.split_once('"'));
        let checked = ids.filter(|(_, rest)| rest.starts_with(" checked"));
        let mut checked: Vec<String> = checked.map(|(id, _)| id.to_owned()).collect();
        assert_eq!(checked.split_off(4), ["r0", "b1"]);
        let class = checked.join("-").replace(char::is_alphabetic, "");
        assert!(
            page.contains(&format!(
                "a{class}\"><span class=\"l l0-0\">The fastest scheme is <strong>pad"
            )),
            "{page}"
        );
        checked
    }

    #[test]
    fn the_estimate_counts_round_trips_and_bytes() {
        let about = SchemeInfoRow::of(quorate_crypto::schemes::by_name("pad").unwrap().info());
        let mut figures = SumFigures { message_rounds: 3, ..SumFigures::default() };
        (figures.bytes.party_up, figures.ms.party_submit) = (125_000, 1.0);
        assert_eq!(wait(&about, &figures, Link { delay_ms: 20.0, megabits: 10.0 }), 161.0);
    }

    #[test]
    fn the_page_opens_with_a_recommendation_whatever_was_measured() {
        assert_eq!(open_page(&[(3, 10, 16, true)]), ["p0", "d0", "t0", "g0"]);
        assert_eq!(open_page(&[(3, 10, 16, true), (5, 20, 16, true)]), ["p1", "d1", "t0", "g0"]);
        assert_eq!(open_page(&[(3, 10, 16, true), (5, 20, 16, false)]), ["p0", "d0", "t0", "g0"]);
        assert_eq!(open_page(&[(5, 10, 8, false), (3, 20, 32, true)]), ["p0", "d1", "t0", "g0"]);
    }
}
