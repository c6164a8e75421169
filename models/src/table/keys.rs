//! Implements the rule that matches identifiers, accounts, customers and the keys of a risk table.

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};
use std::hash::Hash;

use chrono::{Datelike as _, NaiveTime};
use zeroize::Zeroizing;

use super::iban::is_valid_iban;
use super::spelling::{CaseRule, ColumnRule};
use super::{Cell, CellType, DateOrder, Stamp, code_key, whole_digits};

/// Which rule a table's keys follow. A job or a model keeps the rule that it began with.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum KeyRule {
    /// That of 0.7.0: identifiers keep their leading zeros, and customers their exact text.
    #[default]
    Earlier,
    Current,
    /// As `Current`, and no blank or invisible mark counts. Vertical jobs have it from their fourth edition on.
    WithoutBlanks,
}

/// Returns what all spellings of a key have in common. A missing key gives an empty text.
///
/// Case, Unicode forms and the number of blanks do not count. Whole numbers, times and IBANs match by value.
#[must_use]
pub fn identify(text: &str) -> Zeroizing<String> {
    identify_part(text, None, (CaseRule::Lower, true), KeyRule::Current)
}

/// As [`identify`], for a key that may be one of several columns, and whose dates have this `order`.
///
/// A word such as `Null` or `Na` can be a surname, so it is missing only if it `is_alone`.
pub(crate) fn identify_part(
    text: &str,
    order: Option<DateOrder>,
    (case, is_alone): (CaseRule, bool),
    rule: KeyRule,
) -> Zeroizing<String> {
    let value = match Cell::Text(text).classify(order) {
        CellType::Missing if is_alone || !text.chars().all(char::is_alphabetic) => "".into(),
        // With a year of two digits, a code such as `12.03.04` would be a date too.
        CellType::Time(Stamp { date, time }) if text.contains(&date.year().to_string()) => {
            match time.filter(|time| *time != NaiveTime::MIN) {
                Some(time) => date.and_time(time).to_string().into(),
                None => date.to_string().into(),
            }
        }
        kind => read_whole(text, kind).unwrap_or(text.into()),
    };
    let mut key = ColumnRule { case, ..ColumnRule::usual("") }.apply(&value);
    if key.contains([' ', '-', '.', '/']) && is_valid_iban(&key) {
        key.retain(|letter| letter.is_ascii_alphanumeric());
    }
    if rule == KeyRule::WithoutBlanks {
        key.retain(|letter| !letter.is_whitespace() && !is_invisible(letter));
    }
    if rule != KeyRule::Earlier && key.bytes().all(|byte| byte.is_ascii_digit()) {
        let zeros = key.len() - key.trim_start_matches('0').len();
        let zeros = zeros.min(key.len().saturating_sub(1));
        key.drain(..zeros);
    }
    key
}

/// As [`identify`], for the number of an account, which people group in any way.
pub(crate) fn identify_account(number: &str) -> String {
    let code = code_key(&undo_float(number).unwrap_or(number.into()));
    identify_part(&code, None, (CaseRule::Keep, false), KeyRule::Current).to_string()
}

/// Returns the digits of a whole number that a program has written as a float, such as `123.0`.
pub(crate) fn undo_float(text: &str) -> Option<Cow<'_, str>> {
    let text = Some(text.trim()).filter(|text| text.contains(['.', ',', '+']))?;
    read_whole(text, Cell::Text(text).classify(None)).filter(|digits| digits != text)
}

fn read_whole<'a>(text: &'a str, kind: CellType<'_>) -> Option<Cow<'a, str>> {
    // `100.000` and `100,000` may be a hundred thousand.
    let is_ungrouped = |digits: &str| digits.len() > 3 || text.len() != digits.len() + 4;
    match kind {
        CellType::Number(value) => match whole_digits(text) {
            Some(digits) => is_ungrouped(digits).then(|| digits.into()),
            // R writes `1e+05` where that is shorter. Longer forms may have lost digits.
            None if text.contains("e+") && value.abs() < 1e15 => Some(value.to_string().into())
                .filter(|digits: &Cow<'_, str>| text.len() < digits.len()),
            // Java and Spark write `1.2345678E7` from ten million on, with all digits.
            None => {
                let is_whole = text.contains('E')
                    && text.trim_start_matches('-').find('.') == Some(1)
                    && !text.contains('+')
                    && (1e7..1e15).contains(&value.abs())
                    && value.fract() == 0.0;
                is_whole.then(|| value.to_string().into())
            }
        },
        CellType::Text(_) if text.ends_with('0') => {
            let units = text.trim_end_matches('0').strip_suffix(',')?;
            (whole_digits(units) == Some(units) && is_ungrouped(units)).then(|| units.into())
        }
        _ => None,
    }
}

/// The keys that one table spells in several ways.
pub struct MergedKeys<K> {
    keys: HashSet<K>,
    example: Option<[String; 2]>,
    /// The keys that look like another one, or like themselves without an invisible mark.
    lookalikes: usize,
    lookalike_example: Option<[String; 2]>,
}

/// Returns whether a character only sets the direction of text, or marks where a line may break.
pub(crate) const fn is_invisible(c: char) -> bool {
    matches!(
        c,
        '\u{ad}' | '\u{61c}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}'
    )
}

impl<K: Hash + Eq + Clone> MergedKeys<K> {
    /// Finds them among the key and the text of each row.
    pub fn find<T: AsRef<str>>(rows: impl IntoIterator<Item = (K, T)>) -> Self {
        let mut first = HashMap::<K, T>::new();
        let mut all =
            Self { keys: HashSet::new(), example: None, lookalikes: 0, lookalike_example: None };
        for (key, text) in rows {
            match first.get(&key).map(|own| [own.as_ref().trim(), text.as_ref().trim()]) {
                None => drop(first.insert(key, text)),
                Some(both @ [one, other]) if one != other => {
                    all.example.get_or_insert_with(|| both.map(str::to_owned));
                    all.keys.insert(key);
                }
                Some(_) => {}
            }
        }
        all.count_lookalikes(&first);
        all
    }

    /// Counts the keys that do not match where a reader would expect it, given one text of each key.
    fn count_lookalikes<T: AsRef<str>>(&mut self, texts: &HashMap<K, T>) {
        let is_gap = |c: char| c.is_whitespace() || is_invisible(c);
        let mut texts = Vec::from_iter(texts.values().map(|text| text.as_ref().trim()));
        if !texts.iter().any(|text| text.contains(is_gap)) {
            return;
        }
        texts.sort_unstable();
        let mut seen = HashMap::new();
        for text in texts {
            let twin =
                seen.insert(text.replace(is_gap, "").to_lowercase(), text).map(str::to_owned);
            let visible = || text.contains(is_invisible).then(|| text.replace(is_invisible, ""));
            if let Some(other) = twin.or_else(visible) {
                self.lookalikes += 1;
                self.lookalike_example.get_or_insert([other, text.to_owned()]);
            }
        }
    }

    pub(crate) fn contains(&self, key: &K) -> bool {
        self.keys.contains(key)
    }

    /// Returns a warning that ends with the `effect`, if there are any.
    #[must_use]
    pub fn warn(&self, column: &str, effect: &str) -> Option<String> {
        let merged = self.example.as_ref().map(|[one, other]| {
            format!(
                "{} of its keys have several spellings, such as {one:?} and {other:?}, because case and the format of a number \
                 do not count. {effect}",
                self.keys.len()
            )
        });
        let apart = self.lookalike_example.as_ref().map(|[one, other]| {
            format!(
                "{} of its keys have several spellings that do not match, such as {one:?} and {other:?}. If they mean the same, \
                 remove the blanks and direction marks",
                self.lookalikes
            )
        });
        let sentences = Vec::from_iter(merged.into_iter().chain(apart));
        (!sentences.is_empty()).then(|| format!("column {column}: {}", sentences.join(". ")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::payments::rules::PaymentRules;
    use crate::rows::customers::Customers;
    use crate::table::{ReadOptions, Table};
    use crate::vertical::identify::IdentifierRule;

    fn read(keys: &[&str], rule: KeyRule) -> Table {
        let rows = String::from_iter(keys.iter().map(|key| format!("\"{key}\",1\n")));
        let options = ReadOptions::default().keeping(&["id".to_owned()]).matching(rule);
        Table::parse_with(format!("id,x\n{rows}").as_bytes(), &options).unwrap()
    }

    /// Returns whether each user of keys takes two texts for the same.
    fn ask_all(pair: [&str; 2], rule: KeyRule) -> [bool; 4] {
        let identifiers = IdentifierRule::of_columns(&["id".to_owned()]);
        let [one, other] = pair.map(|key| identifiers.list_keys(&read(&[key], rule)).unwrap());
        let customers = Customers::read(&read(&pair, rule), 0).number_rows(2);
        let accounts =
            if rule == KeyRule::Current { PaymentRules::Current } else { PaymentRules::Earlier };
        [
            identify(pair[0]) == identify(pair[1]),
            one == other,
            customers[0] == customers[1],
            accounts.identify_account(pair[0]) == accounts.identify_account(pair[1]),
        ]
    }

    #[test]
    fn blanks_and_direction_marks_inside_a_key_give_a_warning() {
        let warn = |keys: &[&str]| {
            let rule = IdentifierRule::of_columns(&["id".to_owned()]);
            rule.warn_of_merged(&read(keys, KeyRule::Current))
        };
        for keys in
            [&["AB 7", "ab7"][..], &["AB 7", "AB\u{a0}7"], &["A\u{200f}B7", "AB7"], &["\u{200e}7"]]
        {
            assert!(warn(keys).is_some_and(|text| text.contains("several spellings")), "{keys:?}");
        }
        assert_eq!(warn(&["AB 7", "AB 8", "AB 7", "C9"]), None);
    }

    #[test]
    fn every_user_of_keys_takes_the_same_spellings_for_one() {
        for pair in [
            ["ab7", "AB7"],
            ["4711", "4711.0"],
            ["4711", "4711.0000000000"],
            ["4711", "4711,00"],
            ["4711", "004711"],
            ["4711", "４７１１"],
            ["0", "000"],
            ["12345678", "1.2345678E7"],
            ["100000", "1e+05"],
            ["90071992547409931", "90071992547409931.0"],
            ["Müller", "MU\u{308}LLER"],
            ["DE89 3704 0044 0532 0130 00", "de89370400440532013000"],
        ] {
            assert_eq!(ask_all(pair, KeyRule::Current), [true; 4], "{pair:?}");
        }
        for pair in [
            ["ab7", "ab8"],
            ["4711", "47110"],
            ["a07", "a7"],
            ["100", "100.000"],
            ["90071992547409931", "90071992547409932"],
        ] {
            assert_eq!(ask_all(pair, KeyRule::Current), [false; 4], "{pair:?}");
        }
    }

    #[test]
    fn earlier_jobs_keep_their_matching() {
        assert_eq!(ask_all(["ab7", "AB7"], KeyRule::Earlier)[1..], [true, false, true]);
        assert_eq!(ask_all(["7", "007"], KeyRule::Earlier)[1..], [false; 3]);
    }

    #[test]
    fn identifiers_that_coincide_match_nobody_and_give_a_warning() {
        let rule = IdentifierRule::of_columns(&["id".to_owned()]);
        let keys = ["0Aa", "0AA", "0Ab", "0Ab"];
        for (matching, expected) in
            [(KeyRule::Current, [false, false, true, true]), (KeyRule::Earlier, [true; 4])]
        {
            let table = read(&keys, matching);
            assert!(rule.list_keys(&table).unwrap().iter().map(Option::is_some).eq(expected));
            let warning = rule.warn_of_merged(&table).unwrap();
            assert!(
                warning
                    .contains("1 of its keys have several spellings, such as \"0Aa\" and \"0AA\""),
                "{warning}"
            );
        }
        assert_eq!(rule.warn_of_merged(&read(&keys[1..], KeyRule::Current)), None);
    }
}
