//! Gives a cell its type, by the spellings of common databases, warehouses and statistics programs.
//!
//! Features, levels, labels, identifiers and exported models all take their spellings from here. Only the
//! [marks of numbers](super::numbers) and the [order of dates](super::dates) depend on the rest of a column.

use super::column::Cell;
use super::dates::{DateOrder, Stamp, stamp};

/// Marks of a missing value in any column, in their usual letter case. Any other case counts too.
const MISSING_MARKS: [&str; 27] = [
    "",
    "?",
    // R, pandas, Python, C.
    "NA",
    "<NA>",
    "NaN",
    "-NaN",
    "+NaN",
    "-nan(ind)",
    "None",
    // SQL clients; MySQL, PostgreSQL and Hive; Snowflake.
    "NULL",
    "(null)",
    "<null>",
    "[NULL]",
    "\\N",
    "\\\\N",
    "__HIVE_DEFAULT_PARTITION__",
    // SAS and Stata, which also have `.a` to `.z`; SPSS.
    ".",
    "._",
    "#NULL!",
    // Spreadsheets and people.
    "N/A",
    "#N/A",
    "#NA",
    "#NV",
    "#N/V",
    "n.a.",
    "k.a.",
    "k. a.",
];

/// Returns the [`MISSING_MARKS`], and `.A` to `.Z`.
pub(crate) fn list_missing_marks() -> impl Iterator<Item = String> {
    MISSING_MARKS
        .into_iter()
        .map(str::to_owned)
        .chain(('A'..='Z').map(|letter| format!(".{letter}")))
}

/// Words that mean a missing number or time, but can be a level or a class. So can any run of dashes.
pub(crate) const GAP_WORDS: [&str; 4] = ["-", "nil", "missing", "NaT"];

/// Spellings of false and of true. The single letters are PostgreSQL's.
pub(crate) const TRUTH_SPELLINGS: [[&str; 7]; 2] = [
    ["0", "0.0", "false", "False", "FALSE", "f", "F"],
    ["1", "1.0", "true", "True", "TRUE", "t", "T"],
];

/// The type and value of a cell.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum CellType<'a> {
    Missing,
    Boolean(bool),
    /// A number as programs write it.
    Number(f64),
    Time(Stamp),
    Text(&'a str),
}

impl<'a> Cell<'a> {
    /// Returns the cell's type. Without an `order`, a date such as `01/02/2026` is a text.
    pub(crate) fn classify(self, order: Option<DateOrder>) -> CellType<'a> {
        let text = match self {
            Self::Number(value) => return CellType::Number(value),
            Self::Text(text) if !is_missing(text) => text,
            _ => return CellType::Missing,
        };
        parse_truth(text)
            .map(CellType::Boolean)
            .or_else(|| number(text).map(CellType::Number))
            .or_else(|| stamp(text, order).map(CellType::Time))
            .unwrap_or(CellType::Text(text))
    }

    /// True for an empty cell and one that says "no value".
    #[must_use]
    pub fn is_missing(self) -> bool {
        match self {
            Self::Empty => true,
            Self::Text(text) => is_missing(text),
            Self::Number(_) => false,
        }
    }
}

/// True for the usual spellings of "no value".
#[must_use]
pub fn is_missing(text: &str) -> bool {
    match text.as_bytes() {
        [b'0'..=b'9', ..] => false,
        [b'.', letter] if letter.is_ascii_alphabetic() => true,
        _ => MISSING_MARKS.iter().any(|mark| text.eq_ignore_ascii_case(mark)),
    }
}

/// Returns whether a text means "no value" in a column of numbers or times.
pub(super) fn is_gap(text: &str) -> bool {
    is_missing(text)
        || text.chars().all(|c| matches!(c, '-' | '–' | '—' | '.' | '_'))
        || GAP_WORDS.iter().any(|word| text.eq_ignore_ascii_case(word))
}

/// Parses `true` and `false` in any case, and `t` and `f`. A capital letter alone has too many other meanings.
pub(crate) fn parse_truth(text: &str) -> Option<bool> {
    match text {
        "t" => Some(true),
        "f" => Some(false),
        _ if text.eq_ignore_ascii_case("true") => Some(true),
        _ => text.eq_ignore_ascii_case("false").then_some(false),
    }
}

/// A finite number, or `None`.
#[must_use]
pub fn number(text: &str) -> Option<f64> {
    text.parse().ok().filter(|value: &f64| value.is_finite())
}

/// Returns the digits of a whole number such as `-12` or `12.00`, with its sign. No float rounds them.
pub(crate) fn whole_digits(text: &str) -> Option<&str> {
    let (units, fraction) = text.split_once('.').unwrap_or((text, ""));
    let digits = units.strip_prefix(['-', '+']).unwrap_or(units);
    let is_whole = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
    (is_whole && fraction.bytes().all(|byte| byte == b'0')).then_some(units)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_spelling_has_one_type() {
        let classify = |text| Cell::Text(text).classify(None);
        for text in MISSING_MARKS.into_iter().chain(["\\n", "null", ".a", ".Z"]) {
            assert_eq!(classify(text), CellType::Missing, "{text}");
        }
        for text in ["-", "--", "missing", "NaT"] {
            assert!(is_gap(text) && classify(text) == CellType::Text(text), "{text}");
        }
        let truths = ["t", "TRUE", "f", "False"].map(classify);
        assert_eq!(truths, [true, true, false, false].map(CellType::Boolean));
        assert_eq!([".5", "1e3"].map(classify), [0.5, 1000.0].map(CellType::Number));
        assert_eq!(classify("17.11.1985"), classify("1985-11-17"));
        for text in ["F", "N", "01/02/2026", "inf"] {
            assert_eq!(classify(text), CellType::Text(text));
        }
    }
}
