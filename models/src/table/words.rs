//! Texts that mean the same: levels, and column names.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::collections::{BTreeMap, HashMap};

use quorate_protocols::workload::{Column, ColumnKind, Workload};
use unicode_normalization::UnicodeNormalization as _;

use super::cell_type::{TRUTH_SPELLINGS, is_missing, number, parse_truth};
use super::column::{Cell, printed};
use super::{Table, shown};
use crate::remark::{Remark, RemarkKind};

/// A text in one line: a blank in place of line breaks and other control characters, and of blanks beside them.
pub(crate) fn one_line(text: &str) -> Cow<'_, str> {
    let is_break = |c: char| c.is_control() || matches!(c, '\u{2028}' | '\u{2029}');
    if !text.contains(is_break) {
        return Cow::Borrowed(text);
    }
    let parts = text.split(is_break).map(str::trim).filter(|part| !part.is_empty());
    Cow::Owned(parts.collect::<Vec<_>>().join(" "))
}

/// One spelling for each value: `1`, `1.0` and `+1` are the same level. Codes such as `1E2`, and those with more
/// digits than a float tells apart, stay as they are.
pub(crate) fn canonical(text: &str) -> String {
    let is_code = text.len() > 16 || text.bytes().any(|byte| byte.is_ascii_alphabetic());
    let value = if is_code { None } else { number(text) };
    value.map_or_else(|| text.to_owned(), printed)
}

/// Length of the longest number with an exponent that matches a level by its value.
pub(crate) const LONGEST_SCIENTIFIC: usize = 32;

/// Returns the short form of a number in a fixed format, such as `1.000000000000000000`, `1.000e+00` or `0E-10`. Codes such as
/// `1E2` and `1E-2` have none.
///
/// It is no part of [`canonical`], because a stored schema may list both forms as separate levels.
pub(crate) fn shorten_number(text: &str) -> Option<String> {
    let value = number(text)?;
    let Some((mantissa, exponent)) = text.trim_start_matches(['+', '-']).split_once(['e', 'E'])
    else {
        let short = text.trim_end_matches('0').trim_end_matches('.');
        return (text.contains('.') && number(short).is_some()).then(|| canonical(short));
    };
    let is_scientific = matches!(
        (mantissa.as_bytes(), exponent.as_bytes()),
        ([_, b'.', ..], _) | ([_], [b'+', ..]) | ([b'0'], [b'-', ..])
    );
    let fits =
        text.len() <= LONGEST_SCIENTIFIC && exponent.trim_start_matches(['+', '-']).len() <= 2;
    (is_scientific && fits).then(|| printed(value))
}

/// What people write differently and mean alike: letter case, blanks, a point at the end, and the forms of
/// a letter in Unicode.
pub(crate) fn folded(text: &str) -> String {
    let composed: String = text.nfkc().flat_map(char::to_lowercase).nfkc().collect();
    let words: Vec<&str> = composed.split_whitespace().collect();
    let joined = words.join(" ");
    let plain = joined.strip_suffix('.').filter(|text| !text.is_empty()).unwrap_or(&joined);
    shorten_number(plain).unwrap_or_else(|| canonical(plain))
}

/// As [`folded`], with `true` and `false` as 1 and 0. A single letter stays, because `f` can also stand beside `m`.
pub(crate) fn meaning(text: &str) -> String {
    let folded = folded(text);
    match parse_truth(&folded).filter(|_| folded.len() > 1) {
        Some(truth) => u8::from(truth).to_string(),
        None => folded,
    }
}

/// Length from which a fraction has a program's fixed format, whose final zeros mean nothing.
const FIXED_FORMAT: usize = 16;

/// Returns the spelling by which a fraction matches a level, or `None` if the text is no fraction.
pub(crate) fn spell_fraction(text: &str) -> Option<String> {
    let text = text.trim();
    number(text).filter(|value| value.fract() != 0.0)?;
    let is_fixed = text.len() >= FIXED_FORMAT || text.contains(['e', 'E']);
    Some(shorten_number(text).filter(|_| is_fixed).unwrap_or_else(|| text.to_owned()))
}

/// As [`meaning`], but fractions stay as they are written, because `1.1` and `1.10` may be two versions.
pub(crate) fn identify_level(text: &str) -> String {
    spell_fraction(text).unwrap_or_else(|| meaning(text))
}

/// Returns those of some texts that differ from another one only in how they write a fraction, such as `1.1` and `1.10`.
pub(crate) fn find_twin_spellings<'a>(texts: impl Iterator<Item = &'a String>) -> Vec<&'a String> {
    let mut by_value: BTreeMap<String, BTreeMap<String, &String>> = BTreeMap::new();
    for text in texts {
        by_value.entry(meaning(text)).or_default().insert(identify_level(text), text);
    }
    let twins = by_value.into_values().filter(|spellings| spellings.len() > 1);
    twins.flat_map(BTreeMap::into_values).collect()
}

/// Makes the fractions among the levels of a new model's column match as they are written. In a stored category they match by value.
pub(crate) fn keep_spellings(column: &mut Column) {
    if let ColumnKind::Category { levels } = &mut column.kind
        && levels.iter().any(|level| spell_fraction(level).is_some())
        && levels.iter().all(|level| range(level).is_none())
    {
        column.kind = ColumnKind::Codes { levels: std::mem::take(levels) };
    }
}

/// Returns the truth value of a [folded] level or cell.
pub(super) fn find_truth(folded: &str) -> Option<bool> {
    parse_truth(folded).or(match folded {
        "0" => Some(false),
        "1" => Some(true),
        _ => None,
    })
}

/// Returns whether some levels are false and true in any spelling, and nothing else but a missing value.
pub(crate) fn are_truths<'a>(levels: impl IntoIterator<Item = &'a str>) -> bool {
    let mut seen = [false; 2];
    for level in levels.into_iter().filter(|level| !level.is_empty()) {
        let Some(truth) = find_truth(&folded(level)) else { return false };
        seen[usize::from(truth)] = true;
    }
    seen == [true; 2]
}

/// A column's name without case, blanks, dashes and underlines: `Credit Limit` is `credit_limit`.
pub(crate) fn name_key(name: &str) -> String {
    folded(name).chars().filter(|c| !c.is_whitespace() && !matches!(c, '_' | '-')).collect()
}

/// A code such as an account's number without what people group it by: `de12 3456-7` is `DE1234567`.
#[must_use]
pub fn code_key(code: &str) -> String {
    let groups = |c: &char| !c.is_whitespace() && !c.is_control() && !matches!(c, '-' | '.' | '/');
    code.nfkc().filter(groups).flat_map(char::to_uppercase).collect()
}

/// A text that a spreadsheet shows as it is: one that it would take for a formula gets an apostrophe in front.
#[must_use]
pub fn spreadsheet_text(text: &str) -> Cow<'_, str> {
    let formula = match text.as_bytes() {
        [b'=' | b'@' | b'\t' | b'\r', ..] => true,
        // Numbers and telephone numbers begin so too, but have no name and no operator.
        [b'+' | b'-', rest @ ..] => {
            let is_active =
                |byte: &u8| byte.is_ascii_alphabetic() || b"+-*/^&=<>|!\"".contains(byte);
            rest.iter().any(is_active) && number(text).is_none()
        }
        _ => false,
    };
    if formula { Cow::Owned(format!("'{text}")) } else { Cow::Borrowed(text) }
}

/// Removes the apostrophe that [`spreadsheet_text`] has added.
pub(super) fn strip_apostrophe(cell: &str) -> &str {
    let text = cell.strip_prefix('\'');
    text.filter(|text| matches!(spreadsheet_text(text), Cow::Owned(_))).unwrap_or(cell)
}

/// Numbers by size, then texts by code point.
pub(crate) fn natural_order(a: &str, b: &str) -> Ordering {
    match (number(a), number(b)) {
        (Some(x), Some(y)) => x.total_cmp(&y).then_with(|| a.cmp(b)),
        (Some(_), None) => Ordering::Less,
        (None, Some(_)) => Ordering::Greater,
        (None, None) => a.cmp(b),
    }
}

/// The levels of a category, found by any spelling that no two of them share.
#[derive(Clone, Debug)]
pub struct LevelIndex {
    exact: HashMap<String, u32>,
    /// `None` where several levels differ in spelling only.
    folded: HashMap<String, Option<u32>>,
    /// Levels such as `18..30`, which hold the numbers from 18 up to 30.
    ranges: Vec<(f64, f64, u32)>,
    /// Whether the levels [are truth values](are_truths). Only then do `t` and `f` mean true and false.
    is_boolean: bool,
    /// The levels that match [as they are written](spell_fraction).
    fractions: HashMap<String, u32>,
}

/// The ends of a level such as `18..30`, `..18` or `60..`; the upper one is outside.
pub(crate) fn range(level: &str) -> Option<(f64, f64)> {
    let (from, to) = level.split_once("..")?;
    let end = |text: &str, open: f64| if text.is_empty() { Some(open) } else { number(text) };
    let (from, to) = (end(from.trim(), f64::NEG_INFINITY)?, end(to.trim(), f64::INFINITY)?);
    (from < to && (from.is_finite() || to.is_finite())).then_some((from, to))
}

impl LevelIndex {
    /// Finds among `levels`, by their place. All numbers match by value.
    #[must_use]
    pub fn new(levels: &[String]) -> Self {
        Self::with_fractions(levels, |_| None)
    }

    /// As [`LevelIndex::new`], but fractions match as they are written.
    pub(crate) fn of_codes(levels: &[String]) -> Self {
        Self::with_fractions(levels, spell_fraction)
    }

    /// Finds among the levels of a column, by its rule.
    pub(crate) fn of_kind(kind: &ColumnKind) -> Self {
        match kind {
            ColumnKind::Codes { levels } => Self::of_codes(levels),
            _ => Self::new(kind.levels()),
        }
    }

    fn with_fractions(levels: &[String], spell: fn(&str) -> Option<String>) -> Self {
        let fractions = (0..).zip(levels).filter_map(|(index, level)| Some((spell(level)?, index)));
        let others = || (0..).zip(levels).filter(|(_, level)| spell(level).is_none());
        let exact = others().map(|(index, level)| (canonical(level), index)).collect();
        let mut by_fold = HashMap::new();
        for (index, level) in others() {
            by_fold.entry(folded(level)).and_modify(|known| *known = None).or_insert(Some(index));
        }
        let ranges = (0..).zip(levels).filter_map(|(index, level)| {
            let (from, to) = range(level)?;
            Some((from, to, index))
        });
        let is_boolean = are_truths(levels.iter().map(String::as_str));
        let fractions = fractions.collect();
        Self { exact, folded: by_fold, ranges: ranges.collect(), is_boolean, fractions }
    }

    /// Returns the place of the level in a row of a column.
    pub(crate) fn find_in(&self, table: &Table, row: usize, column: usize) -> Option<u32> {
        match table.cell(row, column) {
            Cell::Number(_) if self.has_fractions() => {
                self.find(Cell::Text(&table.spell(row, column)))
            }
            cell => self.find(cell),
        }
    }

    /// Returns whether some levels match only as they are written.
    pub(crate) fn has_fractions(&self) -> bool {
        !self.fractions.is_empty()
    }

    /// The place of a cell's level; the empty level's for a missing value, where there is one. A truth value is found in any
    /// spelling.
    #[must_use]
    pub fn find(&self, cell: Cell<'_>) -> Option<u32> {
        self.named(cell).or_else(|| self.around(cell)).or_else(|| {
            let text = match cell {
                Cell::Empty => return None,
                Cell::Number(value) => printed(value),
                Cell::Text(text) => folded(text),
            };
            let counts = |word: &&str| self.is_boolean || !matches!(*word, "t" | "f");
            let truth = find_truth(Some(text.as_str()).filter(counts)?)?;
            let spellings = TRUTH_SPELLINGS[usize::from(truth)].into_iter().filter(counts);
            let digit = || self.exact.get(if truth { "1" } else { "0" }).copied();
            spellings.filter_map(|word| *self.folded.get(word)?).next().or_else(digit)
        })
    }

    /// The place of the range that a number lies in.
    fn around(&self, cell: Cell<'_>) -> Option<u32> {
        if self.ranges.is_empty() {
            return None;
        }
        let value = match cell {
            Cell::Empty => return None,
            Cell::Number(value) => value,
            Cell::Text(text) => number(text)?,
        };
        let found = self.ranges.iter().find(|(from, to, _)| (*from..*to).contains(&value));
        found.map(|(_, _, index)| *index)
    }

    fn named(&self, cell: Cell<'_>) -> Option<u32> {
        if self.has_fractions()
            && let Some(spelling) = spell_fraction(&shown(cell))
        {
            return self.fractions.get(&spelling).copied();
        }
        let text = match cell {
            Cell::Empty => return self.exact.get("").copied(),
            // A level such as a full-width digit must hold the same rows, whether the table has numbers or texts.
            Cell::Number(value) => {
                let text = printed(value);
                return self.exact.get(&text).copied().or_else(|| *self.folded.get(&text)?);
            }
            Cell::Text(text) => text,
        };
        let exact = self.exact.get(text).or_else(|| self.exact.get(&canonical(text)));
        exact.copied().or_else(|| {
            let folded = self.folded.get(&folded(text)).copied().flatten();
            folded.or_else(|| if is_missing(text) { self.exact.get("").copied() } else { None })
        })
    }
}

/// Returns a warning for each column of a new job that lists levels or classes which no table can keep apart, as `1` and `01`.
#[must_use]
pub fn warn_of_merged_levels(job: &Workload) -> Vec<Remark> {
    let target = job.schema().map(|schema| schema.target.as_str());
    let warn = |(column, levels)| find_merged_levels(column, levels, Some(column) != target);
    job.named_values().into_iter().filter_map(warn).collect()
}

/// Returns a warning if two `levels` are the same number, unless they are fractions that match as written.
pub(crate) fn find_merged_levels(
    column: &str,
    levels: &[String],
    are_codes: bool,
) -> Option<Remark> {
    let mut seen = HashMap::new();
    let levels = levels.iter().filter(|level| !are_codes || spell_fraction(level).is_none());
    let find_twin = |level| Some([seen.insert(canonical(level), level)?, level]);
    let [earlier, later] = levels.map(String::as_str).find_map(find_twin)?;
    let what = format!(
        "{earlier:?} and {later:?} are the same number, so the rows of both count as {later:?}. To keep them apart, put a \
         letter before each, in the job and in the tables"
    );
    Some(Remark::of_column(RemarkKind::MergedLevels, column, &what))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::table::{ReadOptions, Reading};

    #[test]
    fn listed_levels_stay_apart_or_give_a_warning() {
        let pairs =
            ["1.1 1.10", "1 1.0", "1 +1", "1 01", "A a", "1 true", "no no.", "1E2 100", "0 -0"];
        for pair in pairs {
            let levels = Vec::from_iter(pair.split(' ').map(str::to_owned));
            for are_codes in [false, true] {
                let index = if are_codes { LevelIndex::of_codes } else { LevelIndex::new }(&levels);
                let found = Vec::from_iter(levels.iter().map(|own| index.find(Cell::Text(own))));
                let warning = find_merged_levels("code", &levels, are_codes);
                assert_eq!(warning.is_none(), found == [Some(0), Some(1)], "{pair}");
            }
        }
    }

    #[test]
    fn only_whole_numbers_match_the_levels_of_a_new_model_by_value() {
        let levels = ["1.1", "1.10", "2", "beta"].map(str::to_owned).into();
        let mut column = Column { name: "app".into(), kind: ColumnKind::Category { levels } };
        let stored = LevelIndex::of_kind(&column.kind);
        keep_spellings(&mut column);
        let new = LevelIndex::of_kind(&column.kind);
        let cells = "1.1\n1.10\n1.100\n2.00\n02\n1.100000000000000000\n";
        // Many texts change how a column is stored.
        for more in [String::new(), "beta\n".repeat(100)] {
            for reading in [Reading::Whole, Reading::ByCell] {
                let options = ReadOptions::default().expecting(reading, ["app"]);
                let text = format!("app\n{cells}{more}");
                let table = Table::parse_with(text.as_bytes(), &options).unwrap();
                let find = |index: &LevelIndex| {
                    [0, 1, 2, 3, 4, 5].map(|row| index.find_in(&table, row, 0))
                };
                assert_eq!(find(&new), [Some(0), Some(1), None, Some(2), Some(2), Some(0)]);
                assert_eq!(find(&stored)[..5], [1, 1, 1, 2, 2].map(Some));
            }
        }
    }

    #[test]
    fn a_level_is_found_by_every_spelling_but_a_shared_one() {
        let levels = ["north", "St Gallen", "3", "A", "a", ""].map(str::to_owned);
        let levels = LevelIndex::new(&levels);
        let find = |text| levels.find(Cell::Text(text));
        for text in ["north", "NORTH", " North. ", "ｎｏｒｔｈ"] {
            assert_eq!(find(text), Some(0), "{text}");
        }
        assert_eq!(
            (find("st  gallen"), find("3.0"), find("A"), find("a")),
            (Some(1), Some(2), Some(3), Some(4))
        );
        assert_eq!(levels.find(Cell::Number(3.0)), Some(2));
        assert_eq!(
            (find("south"), find("n/a"), levels.find(Cell::Empty)),
            (None, Some(5), Some(5))
        );
        assert_eq!(LevelIndex::new(&["b".to_owned()]).find(Cell::Empty), None);
        let ages = LevelIndex::new(&["..18", "18..30", "60.."].map(str::to_owned));
        let found = [17.9, 18.0, 30.0, 99.0].map(|age| ages.find(Cell::Number(age)));
        assert_eq!(found, [Some(0), Some(1), None, Some(2)]);
        for (levels, cells) in [
            (["0", "1"], ["FALSE", "True"]),
            (["false", "true"], ["0", "1"]),
            (["false", "true"], ["f", "T"]),
            (["f", "t"], ["false", "1.0"]),
            (["0", "1"], ["0E-10", "1.000000000000000000"]),
            (["false", "true"], ["0.000000000000000000", "1.000e+00"]),
            (["0.1", "100000"], ["1.000000000000000056e-01", "1e+05"]),
            (["0E-10", "1"], ["0", "1.0E0"]),
        ] {
            let levels = LevelIndex::new(&levels.map(str::to_owned));
            assert_eq!(cells.map(|text| levels.find(Cell::Text(text))), [Some(0), Some(1)]);
        }
    }

    #[test]
    fn letters_and_marks_keep_the_meaning_that_the_levels_give_them() {
        let find = |levels: [&str; 3], text| {
            LevelIndex::new(&levels.map(str::to_owned)).find(Cell::Text(text))
        };
        assert_eq!((find(["f", "m", ""], "0"), find(["0", "1", "2"], "f")), (None, None));
        assert_eq!(
            (find(["a", "\\N", ""], "\\N"), find(["a", "b", ""], "\\N")),
            (Some(1), Some(2))
        );
    }

    #[test]
    fn ids_stay_as_they_are_and_formulas_are_texts() {
        for id in ["+254 712 345678", "+49 (0)30 12345", "-12.5", "-1,5 %", "-1e-7", "-", "A-1"] {
            assert_eq!(spreadsheet_text(id), id);
        }
        let calls = ["@SUM(A1)", "+HYPERLINK(\"http://x\")", "-2+3+cmd|' /C calc'!A0", "-SUM (A1)"];
        for formula in calls.into_iter().chain(["=1+1", "+A1", "-A17", "+1+1", "-$A$1"]) {
            assert_eq!(spreadsheet_text(formula), format!("'{formula}"));
            assert_eq!(strip_apostrophe(&spreadsheet_text(formula)), formula);
        }
    }

    #[test]
    fn a_text_over_several_lines_becomes_one_line() {
        for (text, line) in [
            ("income\n(EUR)", "income (EUR)"),
            (" income \r\n \n(EUR)\t", "income (EUR)"),
            ("a\u{2028}b", "a b"),
            ("a  b", "a  b"),
        ] {
            assert_eq!(one_line(text), line, "{text:?}");
        }
    }

    #[test]
    fn column_names_are_words() {
        assert_eq!(name_key("Credit Limit "), name_key("credit_limit"));
        assert_ne!(name_key("limit"), name_key("limits"));
    }

    #[test]
    fn codes_and_listed_spellings_of_a_number_stay_apart() {
        let listed = ["0", "0E-10", "1", "1.000000000000000000", "100", "0.01"];
        let levels = LevelIndex::new(&listed.map(str::to_owned));
        let find = |text| levels.find(Cell::Text(text));
        assert_eq!(listed.map(find), [0, 1, 2, 3, 4, 5].map(Some));
        assert_eq!(["0.0", "true"].map(find), [Some(0), Some(2)]);
        assert_eq!(
            ["1E2", "1E-2", "100.00000000000000000001", "100.0.0", "\0"].map(find),
            [None; 5]
        );
    }
}
