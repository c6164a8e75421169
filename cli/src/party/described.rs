//! The columns and settings of a job in words, for the owner of a party.

use std::collections::HashMap;

use quorate_client::api::name_job_key;
use quorate_client::schema_file::identifiers::IdentifierKind;
use quorate_protocols::internal::PaymentsKind;
use quorate_protocols::text::is_printable;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{
    Column, ColumnKind, ColumnPart, ColumnRole, ColumnScaling, Missing, Quantity, TargetKind,
    Workload,
};
use serde_json::Value;

/// Most texts of a list that is shown as it is.
const FEW_TEXTS: usize = 24;
/// Most unusual and most other texts of a longer one.
const UNUSUAL_TEXTS: usize = 24;
const USUAL_TEXTS: usize = 8;
/// Longest text of a setting: a whole model is one word.
const LONGEST_SETTING: usize = 120;
/// 1970-01-01 as a Julian day.
const EPOCH: i32 = 2_440_588;

/// A column that a job asks for.
pub(super) struct Described {
    /// Its name, as a terminal may show it.
    pub(super) name: String,
    /// What counts of its values.
    pub(super) what: String,
    /// Whether its owner should see it before others: it may tell of few rows.
    pub(super) is_unusual: bool,
}

/// Returns a text of others as a terminal may show it: control characters and marks that turn the direction of writing are
/// written as their codes.
pub(super) fn visible(text: &str) -> String {
    text.chars().fold(String::with_capacity(text.len()), |mut shown, c| {
        if is_printable(c) {
            shown.push(c)
        } else {
            shown.extend(c.escape_unicode())
        }
        shown
    })
}

/// Returns a text in quotation marks, with codes as [`visible`] writes them.
pub(super) fn quoted(text: &str) -> String {
    format!("\"{}\"", visible(text).replace('"', "\\\""))
}

/// Returns what a job asks of the tables of the party `me`, the target first.
pub(super) fn asked_columns(workload: &Workload, me: &Name, whole: bool) -> Vec<Described> {
    let column = |column: &Column| {
        let described = describe(&column.name, &column.kind, whole);
        match workload.scaling().and_then(|scaling| scaling.get(&column.name)) {
            Some(scaling) => add_scaling(described, &column.kind, *scaling),
            None => described,
        }
    };
    let target = |name: &str, classes: &[String]| {
        let found = classes.last().filter(|_| classes.len() == 2);
        let (classes, is_unusual) = list(classes, whole);
        let positive = found.map(|class| format!("; positive class: {}", quoted(class)));
        let what = format!("the target: {classes}{}", positive.unwrap_or_default());
        Described { name: visible(name), what, is_unusual }
    };
    let real = |name: &str, offset: f64, scale: f64| {
        let what = format!("the target: numbers {}", range(offset, scale));
        Described { name: visible(name), what, is_unusual: false }
    };
    if let Workload::Vertical(spec) = workload {
        let ids = spec.identifiers.iter().map(|name| Described {
            name: visible(name),
            what: "identifies the rows that all parties share".to_owned(),
            is_unusual: false,
        });
        let own_target = (spec.holder == *me).then(|| match &spec.target_kind {
            TargetKind::Classes(classes) => target(&spec.target, classes),
            TargetKind::Real { offset, scale } => real(&spec.target, *offset, *scale),
        });
        let own = spec.block(me).into_iter().flat_map(|block| &block.columns).map(column);
        return ids.chain(own_target).chain(own).collect();
    }
    let Some(schema) = workload.schema() else { return Vec::new() };
    let target = match workload.real_target() {
        Some(found) => real(&schema.target, found.offset, found.scale()),
        None => target(&schema.target, &schema.classes),
    };
    schema
        .has_target()
        .then_some(target)
        .into_iter()
        .chain(schema.columns.iter().map(column))
        .collect()
}

fn describe(name: &str, kind: &ColumnKind, whole: bool) -> Described {
    let half = |scale_log2: i16| 2f64.powi(scale_log2.into());
    let (what, is_unusual) = match kind {
        ColumnKind::Numeric { offset, scale_log2 } => (
            format!("numbers {}", range(*offset, half(*scale_log2))),
            is_narrow(*offset, *scale_log2),
        ),
        ColumnKind::Measure { of, offset, scale_log2, missing } => {
            let values = match of {
                Quantity::Number => format!("numbers {}", range(*offset, half(*scale_log2))),
                Quantity::Days => format!("dates {}", dates(*offset, half(*scale_log2))),
            };
            let missing = match missing {
                Missing::Refused => "",
                Missing::Centre => "; missing values count as the midpoint",
                Missing::Marked => "; and whether it is missing",
            };
            (values + missing, is_narrow(*offset, *scale_log2))
        }
        ColumnKind::Category { levels }
        | ColumnKind::Codes { levels }
        | ColumnKind::Month { levels } => {
            let (levels, is_unusual) = list(levels, whole);
            (format!("{levels}; all others together"), is_unusual)
        }
        ColumnKind::Weekday => ("the day of the week".to_owned(), false),
        ColumnKind::Role(role) => (role.to_string(), matches!(role, ColumnRole::Weight(_))),
    };
    Described {
        name: visible(name),
        what,
        is_unusual: is_unusual || IdentifierKind::like(name).is_some(),
    }
}

/// Adds a column's declared scaling. A deviation far below the width of the range is unusual, because it can single out the
/// rows beyond the mean.
fn add_scaling(column: Described, kind: &ColumnKind, scaling: ColumnScaling) -> Described {
    let ColumnScaling { mean, deviation } = scaling;
    let is_sharp = kind.parts().any(|part| match part {
        ColumnPart::Number { scale_log2, .. } => 2f64.powi(scale_log2.into()) > 64.0 * deviation,
        ColumnPart::Levels(_) => false,
    });
    Described {
        what: format!("{}; declared mean {mean:?}, deviation {deviation:?}", column.what),
        is_unusual: column.is_unusual || is_sharp,
        name: column.name,
    }
}

/// Whether a range may hold few rows: it is far from 0 beside its width, or narrower than shares are.
fn is_narrow(offset: f64, scale_log2: i16) -> bool {
    offset.abs() > 64.0 * 2f64.powi(scale_log2.into()) || scale_log2 < -3
}

/// Returns the ends of a range with as many digits as tell them apart.
fn range(offset: f64, half: f64) -> String {
    let digits = (2.0 - half.log10().floor()).clamp(0.0, 12.0);
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "from 0 to 12")]
    let digits = if half < 100.0 { digits as usize } else { 0 };
    let end = |value: f64| match value.abs() {
        size if size >= 1e15 || size > 0.0 && half < 1e-10 => format!("{value:e}"),
        _ => {
            let text = format!("{value:.digits$}");
            let text =
                if digits > 0 { text.trim_end_matches('0').trim_end_matches('.') } else { &text };
            if text == "-0" { "0".to_owned() } else { text.to_owned() }
        }
    };
    format!("from {} to {}", end(offset - half), end(offset + half))
}

/// Returns the ends of a range of days since 1970.
fn dates(offset: f64, half: f64) -> String {
    let date = |days: f64| {
        #[expect(clippy::cast_possible_truncation, reason = "it saturates, and no date is there")]
        let day = EPOCH.saturating_add(days as i32);
        time::Date::from_julian_day(day)
            .map_or_else(|_| format!("day {days}"), |date| date.to_string())
    };
    format!("from {} to {}", date((offset - half).ceil()), date((offset + half).floor()))
}

/// Returns the texts of a list, and whether some are unusual. Of a long list the unusual ones come first, then a few others.
fn list(texts: &[String], whole: bool) -> (String, bool) {
    let mut forms: HashMap<[usize; 5], usize> = HashMap::new();
    for text in texts {
        *forms.entry(form(text)).or_insert(0) += 1;
    }
    let is_rare = |text: &String| {
        let alike = forms.get(&form(text)).copied().unwrap_or(0);
        texts.len() > FEW_TEXTS && alike * 20 <= texts.len()
    };
    let (unusual, usual): (Vec<&String>, Vec<&String>) =
        texts.iter().partition(|text| IdentifierKind::like(text).is_some() || is_rare(text));
    // A category of one value counts the rows that have it.
    let is_unusual = !unusual.is_empty() || texts.len() == 1;
    let join =
        |texts: &[&String]| texts.iter().map(|text| quoted(text)).collect::<Vec<_>>().join(", ");
    if whole || texts.len() <= FEW_TEXTS {
        return (join(&texts.iter().collect::<Vec<_>>()), is_unusual);
    }
    let shown: Vec<&String> =
        unusual.iter().take(UNUSUAL_TEXTS).chain(usual.iter().take(USUAL_TEXTS)).copied().collect();
    let more = texts.len() - shown.len();
    let hidden = unusual.len().saturating_sub(UNUSUAL_TEXTS);
    let hidden = if hidden > 0 { format!(", {hidden} of them unusual") } else { String::new() };
    (format!("{} and {more} more{hidden} (--all shows them)", join(&shown)), is_unusual)
}

/// The form of a text: its words, and whether it has digits, small letters, capitals and other signs.
fn form(text: &str) -> [usize; 5] {
    let has = |holds: fn(char) -> bool| usize::from(text.contains(holds));
    let words = text.split_whitespace().count().min(3);
    let sign = |c: char| !c.is_alphanumeric() && !c.is_whitespace();
    [words, has(char::is_numeric), has(char::is_lowercase), has(char::is_uppercase), has(sign)]
}

/// Returns the settings of a job's table but its columns, by the names that a job file has for them.
pub(super) fn settings(workload: &Workload) -> String {
    if let Workload::Payments(spec) = workload
        && let PaymentsKind::Scoring(forest) = spec.kind()
    {
        let threshold = spec.alert_at.map(|at| format!(", alert_at {at}")).unwrap_or_default();
        return format!("those of the training {forest}{threshold}");
    }
    let mut found = Vec::new();
    if let Ok(Value::Object(table)) = serde_json::to_value(workload.without_scaling()) {
        table.iter().for_each(|(_, table)| collect("", table, &mut found));
    }
    // The bound on rows says how many of the party's count.
    found.sort_by_key(|(name, _)| name != "max_rows");
    let found: Vec<String> =
        found.into_iter().map(|(name, value)| format!("{name} {value}")).collect();
    found.join(", ")
}

fn collect(name: &str, value: &Value, found: &mut Vec<(String, String)>) {
    /// Columns, which stand above, and models, which the line about what is opened names.
    const ELSEWHERE: [&str; 8] =
        ["schema", "blocks", "state", "target", "target_kind", "real", "columns", "classes"];
    /// Tables within tables that a job file does not have.
    const INNER: [&str; 4] = ["train", "boost", "table", "workload"];
    let scalar = |value: &Value| match value {
        Value::String(text) if text.len() > LONGEST_SETTING => {
            format!("({} characters)", text.len())
        }
        Value::String(text) => quoted(text),
        value => value.to_string(),
    };
    match value {
        Value::Null => {}
        Value::Object(table) => {
            for (key, value) in table.iter().filter(|(key, _)| !ELSEWHERE.contains(&key.as_str())) {
                let key = &name_job_key(key).to_owned();
                let is_inner = INNER.contains(&key.as_str()) && value.is_object();
                let path = match name {
                    _ if is_inner => name.to_owned(),
                    "" => key.clone(),
                    name => format!("{name}.{key}"),
                };
                collect(&path, value, found);
            }
        }
        Value::Array(values) if values.is_empty() => {}
        Value::Array(values) => {
            let values: Vec<String> = values.iter().map(scalar).collect();
            found.push((name.to_owned(), format!("[{}]", values.join(", "))));
        }
        value => found.push((name.to_owned(), scalar(value))),
    }
}
