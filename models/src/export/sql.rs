//! Models as SQL that SQLite, PostgreSQL and DuckDB read.
//!
//! Each score is a subquery without a table, in stages: columns, inputs, sums, score. `DISTINCT` changes nothing of its single
//! row. It keeps PostgreSQL from copying a stage into each place that uses it.

use chrono::NaiveDate;

use super::{
    DecisionTree, Holds, InputKind, LinkFunction, ModelInput, ModelSums, PortableModel, RawColumn,
    Test, TextLevels, TreeDecision,
};
use crate::error::LearnError;
use crate::table::usual_spellings::{LONGEST_NUMBER, parse_shortest};
use crate::table::words::spell_fraction;
use crate::table::{GAP_WORDS, LONGEST_SCIENTIFIC, list_missing_marks, one_line};

/// Largest number whose exponential a double holds with room to spare.
const LARGEST_EXPONENT: f64 = 700.0;

/// Returns the model as an expression, or for more than two classes as one for each class with its name.
pub(super) fn write(model: &PortableModel) -> Result<String, LearnError> {
    let texts = model.columns.iter().flat_map(|column| match &column.holds {
        Holds::Text(levels) => levels.spellings.iter().map(|(text, _)| text).collect(),
        _ => Vec::new(),
    });
    let names = model.columns.iter().map(|column| &column.name);
    if let Some(text) = names.chain(texts).chain(&model.classes).find(|text| text.contains('\0')) {
        return Err(LearnError::Data(format!(
            "{text:?} contains a zero byte, which SQL does not allow"
        )));
    }
    let mut out = format!("-- This is {}.\n", one_line(&model.output()));
    for (key, value) in &model.settings {
        out += &format!("-- {key}: {}\n", one_line(value));
    }
    for column in &model.columns {
        let holds = match &column.holds {
            Holds::Number => "a number",
            Holds::Date => "a date",
            Holds::Text(_) => "a text",
        };
        let (name, holds) = (one_line(&column.name), column.explain(holds));
        out += &format!("-- It reads the column {name:?}, {holds}. A missing value is NULL.\n");
        if column.holds == Holds::Number && crate::table::TimePart::split(&column.name).is_some() {
            out += "-- If that column is absent, SQLite reports an integer overflow.\n";
        }
    }
    let prefix = model.free_prefix();
    let scores: Vec<String> = match (model.classes.as_slice(), sums(model).len()) {
        (_, 1) => vec![score(model, &prefix, 0)],
        (classes, _) => {
            let of_class = |(at, class): (usize, &String)| {
                format!("{} AS {}", score(model, &prefix, at), name(class))
            };
            classes.iter().enumerate().map(of_class).collect()
        }
    };
    Ok(out + &scores.join(",\n") + "\n")
}

/// Returns one score as a subquery.
fn score(model: &PortableModel, prefix: &str, class: usize) -> String {
    let columns = model.columns.iter().map(raw);
    let mut stages = vec![columns.collect::<Vec<_>>()];
    stages.push(model.inputs.iter().map(|input| of_input(input, prefix)).collect());
    if let ModelSums::Layers { hidden: Some(hidden), .. } = &model.sums {
        stages.push(hidden.iter().map(|weights| weighted(model, weights, prefix)).collect());
        // What lies below 0 is cut off in a stage of its own, which names each sum once.
        let cut =
            |unit| format!("CASE WHEN {prefix}2_{unit} > 0 THEN {prefix}2_{unit} ELSE 0e0 END");
        stages.push((0..hidden.len()).map(cut).collect());
    }
    let last = stages.len();
    let mut sums = sums(model);
    if matches!(model.link, LinkFunction::None | LinkFunction::Margins) && sums.len() > 1 {
        sums = vec![sums.swap_remove(class)];
    }
    let sums = sums.into_iter().map(|sum| {
        let text = match sum {
            SqlSum::Trees(start, trees) => {
                let trees = trees.iter().map(|tree| of_tree(tree, prefix));
                total(&[number(start)].into_iter().chain(trees).collect::<Vec<_>>())
            }
            SqlSum::Weighted(weights) if last == 2 => weighted(model, weights, prefix),
            SqlSum::Weighted(weights) => {
                let units = weights.iter().enumerate().map(|(unit, weight)| match unit + 1 {
                    all if all == weights.len() => number(*weight),
                    _ => format!("{prefix}3_{unit} * {}", number(*weight)),
                });
                total(&units.collect::<Vec<_>>())
            }
        };
        format!("CAST({text} AS DOUBLE PRECISION)")
    });
    stages.push(sums.collect());
    let (sum, limit) = (|at: usize| format!("{prefix}{last}_{at}"), number(LARGEST_EXPONENT));
    let found = match model.link {
        LinkFunction::None | LinkFunction::Margins => sum(0),
        LinkFunction::Logistic => format!(
            "CASE WHEN {0} > {limit} THEN 1e0 WHEN {0} < -{limit} THEN 0e0 ELSE 1e0 / (1e0 + EXP(-{0})) END",
            sum(0)
        ),
        LinkFunction::Softmax => {
            let parts = (0..model.classes.len()).map(|other| {
                let difference = format!("({} - {})", sum(other), sum(class));
                format!(
                    "CASE WHEN {difference} > {limit} THEN 1e304 WHEN {difference} < -{limit} THEN 0e0 ELSE EXP({difference}) END"
                )
            });
            format!("1e0 / {}", total(&parts.collect::<Vec<_>>()))
        }
    };
    let mut query = String::new();
    for (stage, values) in stages.iter().enumerate() {
        let values = values.iter().enumerate();
        let values: Vec<String> =
            values.map(|(at, value)| format!("{value} AS {prefix}{stage}_{at}")).collect();
        let from = match stage {
            0 => String::new(),
            _ => format!("\nFROM ({query}) AS {prefix}{}", stage - 1),
        };
        query = format!("SELECT DISTINCT {}{from}", values.join(",\n"));
    }
    format!("(SELECT {found}\nFROM ({query}) AS {prefix}{last})")
}

/// What a sum is made of.
enum SqlSum<'a> {
    Trees(f64, &'a [DecisionTree]),
    Weighted(&'a [f64]),
}

fn sums(model: &PortableModel) -> Vec<SqlSum<'_>> {
    match &model.sums {
        ModelSums::Trees(sums) => {
            sums.iter().map(|(start, trees)| SqlSum::Trees(*start, trees)).collect()
        }
        ModelSums::Layers { output, .. } => {
            output.iter().map(|weights| SqlSum::Weighted(weights)).collect()
        }
    }
}

/// Returns a column as a number: itself, days since 1970-01-01, or the number of a level.
fn raw(column: &RawColumn) -> String {
    let own = name(&column.name);
    let as_text = format!("TRIM(CAST({own} AS VARCHAR))");
    match &column.holds {
        Holds::Number => {
            let gaps = list_missing_marks().chain(GAP_WORDS.map(str::to_owned));
            let gaps: Vec<String> = gaps.map(|mark| text(&mark.to_lowercase())).collect();
            let guard = reject_absent_column(&column.name, &as_text);
            format!(
                "CASE{guard} WHEN LOWER({as_text}) IN ({}) THEN NULL WHEN LOWER({as_text}) IN ('true', 't') THEN 1e0 \
                 WHEN LOWER({as_text}) IN ('false', 'f') THEN 0e0 ELSE CAST({own} AS DOUBLE PRECISION) END",
                gaps.join(", ")
            )
        }
        Holds::Date => {
            let part =
                |from, length| format!("CAST(SUBSTR({as_text}, {from}, {length}) AS INTEGER)");
            let (year, month) = (part(1, 4), part(6, 2));
            // A month without a day is its first day.
            let day =
                format!("CAST(COALESCE(NULLIF(SUBSTR({as_text}, 9, 2), ''), '1') AS INTEGER)");
            // Leap days are counted up to the last February.
            let last = format!("({year} - CASE WHEN {month} < 3 THEN 1 ELSE 0 END)");
            let every = |years: u32| format!("({last} - {last} % {years}) / {years}");
            let before = [0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334];
            let months = (1..).zip(before).fold(String::new(), |all, (month, days)| {
                all + &format!(" WHEN {month} THEN {days}")
            });
            format!(
                "CASE WHEN {as_text} LIKE '____-__%' AND {as_text} NOT LIKE '0000%' THEN CAST(365 * {year} + {} - {} + {} + \
                 CASE {month}{months} END + {day} - 719528 AS DOUBLE PRECISION) \
                 WHEN {} THEN CAST(CAST({own} AS DATE) - CAST('1970-01-01' AS DATE) AS DOUBLE PRECISION) END",
                every(4),
                every(100),
                every(400),
                detect_styled_date(&as_text)
            )
        }
        Holds::Text(levels) => {
            let known = levels.spellings.iter().fold(String::new(), |all, (own, level)| {
                all + &format!(" WHEN {} THEN {level}", text(own))
            });
            let (missing, other) = (levels.missing, levels.other);
            match known.as_str() {
                "" => format!("CASE WHEN {own} IS NULL THEN {missing} ELSE {other} END"),
                _ => format!(
                    "CASE WHEN {own} IS NULL THEN {missing} ELSE CASE {as_text}{known} ELSE {} END END",
                    match_by_value(levels, &own, &as_text)
                ),
            }
        }
    }
}

/// Returns a branch that fails if the query lacks a column that is derived from a timestamp; nothing for other columns.
///
/// SQLite reads the quoted name of an absent column as a text, which would count as 0. The overflow depends on the cell,
/// because PostgreSQL evaluates constant expressions even in branches that it does not take.
fn reject_absent_column(column: &str, as_text: &str) -> String {
    if crate::table::TimePart::split(column).is_none() {
        return String::new();
    }
    format!(
        " WHEN {as_text} = {} THEN ABS(-9223372036854775807 - LENGTH({as_text}) / LENGTH({as_text}))",
        text(column)
    )
}

/// Returns the condition that PostgreSQL has printed a date or timestamp in a `DateStyle` other than ISO.
fn detect_styled_date(as_text: &str) -> String {
    let shapes = ["__.__.____%", "__/__/____%", "__-__-____%", "___ % __:__:__%"];
    let shapes = shapes.map(|shape| format!("{as_text} LIKE '{shape}'")).join(" OR ");
    // SQLite has no dates, and casts this text to the number 2001.
    format!(
        "CAST(CAST('2001-02-03' AS DATE) AS VARCHAR) NOT IN ('2001-02-03', '2001') AND ({shapes})"
    )
}

/// Returns the condition that a text is a number with an exponent, as [`crate::table::shorten_number`] accepts it.
fn detect_scientific(as_text: &str) -> String {
    let unsigned = format!("LTRIM({as_text}, '+-')");
    let head = format!("LOWER(RTRIM({unsigned}, '0123456789'))");
    format!(
        "(LENGTH({unsigned}) - LENGTH({head}) IN (1, 2) AND LENGTH({as_text}) <= {LONGEST_SCIENTIFIC} \
         AND LENGTH({as_text}) - LENGTH({unsigned}) < 2 AND LTRIM(SUBSTR({head}, 1, 1), '0123456789') = '' \
         AND ({head} = '0e-' OR {head} LIKE '_e+' \
         OR {head} LIKE '_.%' AND LTRIM(SUBSTR({head}, 3), '0123456789') IN ('e', 'e+', 'e-')))"
    )
}

/// Returns the level of a value that the database prints in none of the known spellings, such as `02` or `2.00`.
fn match_by_value(levels: &TextLevels, own: &str, as_text: &str) -> String {
    let (mut values, mut numbers, mut dates) = (String::new(), String::new(), String::new());
    for (spelling, level) in &levels.spellings {
        if levels.has_codes && spell_fraction(spelling).is_some() {
            continue;
        }
        if let Some(value) = parse_shortest(spelling) {
            values += &format!(" WHEN {} THEN {level}", number(value));
        }
        if crate::table::number(spelling).is_some() {
            numbers += &format!(" WHEN {} THEN {level}", text(spelling));
        } else if spelling.parse::<NaiveDate>().is_ok_and(|date| date.to_string() == *spelling)
            && !spelling.starts_with(['0', '+', '-'])
        {
            dates += &format!(" WHEN CAST({} AS DATE) THEN {level}", text(spelling));
        }
    }
    let (other, mut cases) = (levels.other, String::new());
    if !values.is_empty() {
        // The cast must not fail, so the text has at most one sign, at most one point, and at least one digit.
        let unsigned = format!("LTRIM({as_text}, '+-')");
        cases += &format!(
            " WHEN LENGTH({as_text}) <= {LONGEST_NUMBER} AND LENGTH({as_text}) - LENGTH({unsigned}) < 2 \
             AND {unsigned} NOT IN ('', '.') AND LTRIM(RTRIM({unsigned}, '0123456789'), '0123456789') IN ('', '.') \
             OR {} THEN CASE CAST({as_text} AS DOUBLE PRECISION){values} ELSE {other} END",
            detect_scientific(as_text)
        );
    }
    if !numbers.is_empty() {
        // Longer decimals are compared as texts. Only digits may surround the point: the version 1.2.0 is not the number 1.2.
        cases += &format!(
            " WHEN LTRIM(RTRIM({as_text}, '0123456789'), '-0123456789') = '.' \
             THEN CASE RTRIM(RTRIM({as_text}, '0'), '.'){numbers} ELSE {other} END"
        );
    }
    if !dates.is_empty() {
        cases += &format!(
            " WHEN LENGTH({as_text}) = 10 AND {} THEN CASE CAST({own} AS DATE){dates} ELSE {other} END",
            detect_styled_date(as_text)
        );
    }
    if cases.is_empty() { other.to_string() } else { format!("CASE{cases} ELSE {other} END") }
}

fn of_input(input: &ModelInput, prefix: &str) -> String {
    let own = format!("{prefix}0_{}", input.column);
    match &input.kind {
        InputKind::Value => own,
        InputKind::IsPresent => format!("CASE WHEN {own} IS NULL THEN 0 ELSE 1 END"),
        // 1970-01-01 was a Thursday. A multiple of 7 keeps dates before it positive.
        InputKind::Weekday => {
            format!(
                "CASE WHEN {own} IS NULL THEN 7 ELSE (CAST({own} AS INTEGER) + 7000003) % 7 END"
            )
        }
        InputKind::Ranges { ranges, missing, other } => {
            let found = ranges.iter().fold(String::new(), |all, (from, to, level)| {
                let (from, to) = (number(*from), number(*to));
                all + &format!(" WHEN {own} >= {from} AND {own} < {to} THEN {level}")
            });
            format!("CASE WHEN {own} IS NULL THEN {missing}{found} ELSE {other} END")
        }
        InputKind::Scaled { low, high, middle, factor, missing } => {
            let at = |x: f64| number((x - middle) * factor);
            format!(
                "CASE WHEN {own} IS NULL THEN {} WHEN {own} < {} THEN {} WHEN {own} > {} THEN {} ELSE ({own} - {}) * {} END",
                number(*missing),
                number(*low),
                at(*low),
                number(*high),
                at(*high),
                number(*middle),
                number(*factor)
            )
        }
    }
}

/// Returns a sum of weighted inputs. The last weight stands alone.
fn weighted(model: &PortableModel, weights: &[f64], prefix: &str) -> String {
    let (mut rest, mut parts) = (weights, Vec::new());
    for (at, input) in model.inputs.iter().enumerate() {
        let levels = model.columns.get(input.column).and_then(|column| input.kind.levels(column));
        let count = levels.map_or(1, |levels| levels as usize);
        let (own, others) = rest.split_at(count.min(rest.len()));
        rest = others;
        parts.push(match (levels, own) {
            (None, [weight]) => format!("{prefix}1_{at} * {}", number(*weight)),
            (_, own) => {
                let values = own.iter().enumerate().fold(String::new(), |all, (level, weight)| {
                    all + &format!(" WHEN {level} THEN {}", number(*weight))
                });
                format!("CASE {prefix}1_{at}{values} END")
            }
        });
    }
    parts.extend(rest.iter().map(|bias| number(*bias)));
    total(&parts)
}

fn of_tree(tree: &DecisionTree, prefix: &str) -> String {
    let (mut text, mut at) = (String::new(), tree);
    // What follows from a failed test is the next case: databases limit how deep cases nest.
    while let DecisionTree::Split(split) = at {
        let TreeDecision { input, test, missing_passes, pass, fail } = &**split;
        let own = format!("{prefix}1_{input}");
        // A comparison with NULL is not true, so the test is the one that a missing number does not pass.
        let (test, then, otherwise) = match (test, missing_passes) {
            (Test::Equals(level), _) => (format!("{own} = {level}"), pass, fail),
            (Test::Below(edge), false) => (format!("{own} < {}", number(*edge)), pass, fail),
            (Test::Below(edge), true) => (format!("{own} >= {}", number(*edge)), fail, pass),
        };
        text += &format!(" WHEN {test} THEN {}", of_tree(then, prefix));
        at = otherwise;
    }
    let DecisionTree::Leaf(last) = at else { return text };
    if text.is_empty() { number(*last) } else { format!("CASE{text} ELSE {} END", number(*last)) }
}

/// Returns a sum of sums: databases limit both the length of a sum and how deep brackets nest.
fn total(parts: &[String]) -> String {
    match parts {
        [] => number(0.0),
        [only] => only.clone(),
        _ => {
            let sums =
                parts.chunks(parts.len().isqrt() + 1).map(|own| format!("({})", own.join(" +\n")));
            format!("({})", sums.collect::<Vec<_>>().join(" + "))
        }
    }
}

/// Returns a number with an exponent: without one DuckDB computes with few decimal places.
fn number(value: f64) -> String {
    if value < 0.0 { format!("({value:e})") } else { format!("{value:e}") }
}

fn name(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

fn text(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}
