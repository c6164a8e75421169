//! The spellings of levels that exported models match, because other systems compare texts letter by letter.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use super::{
    Cell, LevelIndex, TRUTH_SPELLINGS, canonical, list_missing_marks, number, one_line, range,
    shorten_number,
};

/// Length of the longest decimal, without final zeros, that the table's reader compares with levels by its value.
pub(crate) const LONGEST_NUMBER: usize = 16;

/// The levels of a column of texts.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct TextLevels {
    /// Texts and the number of their level. Several spellings may have the same level.
    pub(crate) spellings: Vec<(String, u32)>,
    /// Further spellings of levels that are numbers, such as `01` and `1.50`. SQL compares these by value instead.
    pub(crate) padded: Vec<(String, u32)>,
    /// The number of a missing text.
    pub(crate) missing: u32,
    /// The number of all other texts.
    pub(crate) other: u32,
    /// Whether fractions match only as they are written.
    pub(crate) has_codes: bool,
}

/// Returns the usual spellings of levels. Other systems compare texts letter by letter, and here the table's reader decides
/// which level a spelling is.
pub(crate) fn texts(levels: &[String], found: &LevelIndex) -> TextLevels {
    let mut spellings = BTreeMap::new();
    for level in levels {
        let (lower, mut letters) = (level.to_lowercase(), level.chars());
        let first = letters.next().map(|first| first.to_uppercase().to_string());
        let title = first.unwrap_or_default() + &letters.as_str().to_lowercase();
        let mut all = vec![
            canonical(level),
            level.trim().to_owned(),
            one_line(level).into_owned(),
            level.to_uppercase(),
            title,
        ];
        all.extend(shorten_number(level));
        if let Some(value) = number(level).filter(|value| value.fract() == 0.0) {
            all.push(format!("{value:.1}"));
        }
        for text in all.into_iter().chain([level.clone(), lower]) {
            if let Some(index) = found.find(Cell::Text(&text)) {
                spellings.insert(text, index);
            }
        }
    }
    let words =
        list_missing_marks().chain(TRUTH_SPELLINGS.into_iter().flatten().map(str::to_owned));
    for word in words.filter(|word| !word.is_empty()) {
        for text in [word.to_lowercase(), word] {
            spellings.extend(found.find(Cell::Text(&text)).map(|index| (text, index)));
        }
    }
    let other = u32::try_from(levels.len()).unwrap_or(u32::MAX);
    let missing = found.find(Cell::Empty).unwrap_or(other);
    let numbers = spellings.keys().filter(|text| parse_shortest(text).is_some());
    let padded = numbers
        .flat_map(|text| pad_number(text))
        .filter(|text| !spellings.contains_key(text))
        .filter_map(|text| found.find(Cell::Text(&text)).map(|index| (text, index)))
        .collect();
    let has_codes = found.has_fractions();
    TextLevels { spellings: spellings.into_iter().collect(), padded, missing, other, has_codes }
}

/// Returns the first text that the table's reader assigns to a level but that exported models do not, and that level.
pub(crate) fn find_unexported_spelling<'a>(
    levels: &'a [String],
    mut cells: impl Iterator<Item = Cell<'a>>,
) -> Option<(&'a str, &'a String)> {
    let found = LevelIndex::of_codes(levels);
    let TextLevels { spellings, padded, .. } = texts(levels, &found);
    let mut seen: HashSet<&str> =
        spellings.iter().chain(&padded).map(|(text, _)| text.as_str()).collect();
    cells.find_map(|cell| match cell {
        Cell::Text(text) if seen.insert(text) => {
            let level = levels.get(found.find(cell)? as usize)?;
            // Ranges are exported as comparisons of numbers.
            range(level).is_none().then_some((text, level))
        }
        _ => None,
    })
}

/// Returns the number that `text` is the shortest decimal spelling of.
pub(crate) fn parse_shortest(text: &str) -> Option<f64> {
    number(text).filter(|value| (value + 0.0).to_string() == text)
}

/// Returns the spellings with zeros or a plus sign that an inferred schema shortens to the number `shortest`.
fn pad_number(shortest: &str) -> BTreeSet<String> {
    let (sign, digits) = shortest.strip_prefix('-').map_or(("", shortest), |rest| ("-", rest));
    let (units, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let units = units.trim_start_matches('0');
    let mut all = BTreeSet::new();
    for places in fraction.len()..=fraction.len().max(8) {
        let tail = if places == 0 { String::new() } else { format!(".{fraction:0<places$}") };
        // Codes with a point, such as 01.10, are short. All combinations would only enlarge the file.
        let widest = match places {
            0 => LONGEST_NUMBER,
            1..=4 => 4,
            _ => 1,
        };
        for width in usize::from(places == 0)..=widest {
            all.insert(format!("{sign}{units:0>width$}{tail}"));
            if sign.is_empty() && places <= 2 && (1..=4).contains(&width) {
                all.insert(format!("+{units:0>width$}{tail}"));
            }
        }
    }
    all
}
