//! Recognises an identifier by the form of its text.

use std::net::{IpAddr, SocketAddr};

use unicode_normalization::UnicodeNormalization as _;

use super::{IdentifierKind, people};
use crate::table::iban::iban_at;
use crate::table::{DateOrder, stamp};

/// Fewest digits in a row that no ordinary code has: dates and the codes of banks have eight.
const LONG_NUMBER: usize = 9;

/// Calling codes of one or two digits, with the least and most digits that follow them (ITU-T E.164). All other codes have
/// three digits.
const CALLING_CODES: &[(&str, usize, usize)] = &[
    ("1", 10, 10),
    ("7", 10, 10),
    ("20", 8, 10),
    ("27", 9, 9),
    ("30", 10, 10),
    ("31", 9, 9),
    ("32", 8, 9),
    ("33", 9, 9),
    ("34", 9, 9),
    ("36", 8, 9),
    ("39", 6, 12),
    ("40", 9, 9),
    ("41", 9, 9),
    ("43", 7, 13),
    ("44", 9, 10),
    ("45", 8, 8),
    ("46", 7, 10),
    ("47", 8, 8),
    ("48", 9, 9),
    ("49", 7, 13),
    ("51", 8, 9),
    ("52", 10, 11),
    ("53", 6, 8),
    ("54", 10, 11),
    ("55", 10, 11),
    ("56", 8, 9),
    ("57", 8, 10),
    ("58", 10, 10),
    ("60", 7, 10),
    ("61", 9, 9),
    ("62", 8, 12),
    ("63", 8, 10),
    ("64", 8, 10),
    ("65", 8, 8),
    ("66", 8, 9),
    ("81", 9, 10),
    ("82", 8, 11),
    ("84", 8, 10),
    ("86", 9, 11),
    ("90", 10, 10),
    ("91", 10, 10),
    ("92", 9, 10),
    ("93", 9, 9),
    ("94", 9, 9),
    ("95", 7, 10),
    ("98", 10, 10),
];

/// Identity numbers whose form nothing else has: `9` is a digit, `A` a letter.
const NATIONAL_IDS: &[&str] = &[
    // United States, Canada.
    "999-99-9999",
    "999-999-999",
    // United Kingdom.
    "AA999999A",
    "AA 99 99 99 A",
    // Spain.
    "99999999A",
    "99999999-A",
    "A9999999A",
    "A-9999999-A",
    // Italy.
    "AAAAAA99A99A999A",
    // Sweden, Denmark, Latvia, Iceland, Korea.
    "999999-9999",
    "999999+9999",
    "99999999-9999",
    "999999-9999999",
    // Finland.
    "999999-999A",
    "999999A999A",
    "999999A9999",
    // Czechia and Slovakia.
    "999999/999",
    "999999/9999",
    // Switzerland, Belgium, Brazil, Chile.
    "999.9999.9999.99",
    "99.99.99-999.99",
    "999.999.999-99",
    "99.999.999-9",
    "99.999.999-A",
    // France, with and without its key.
    "9 99 99 99 999 999",
    "9 99 99 99 999 999 99",
    // Germany, India, Mexico, China.
    "99 999 999 999",
    "9999 9999 9999",
    "AAAAA9999A",
    "AAAA999999AAAAAA99",
    "99999999999999999A",
];

/// Words in front of a value that say what it is.
const LABELS: &[&str] =
    &["iban", "mailto", "email", "e-mail", "mail", "tel", "telefon", "phone", "mobile", "fax"];

/// Returns a text in one spelling of blanks and dashes, without what cannot be seen and without the apostrophe that a
/// spreadsheet puts in front.
pub(super) fn plain(text: &str) -> String {
    let is_hidden = |c: &char| matches!(c, '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2064}' | '\u{feff}');
    let alike = |c: char| match c {
        '\u{2010}'..='\u{2015}' | '\u{2212}' => '-',
        c if c.is_whitespace() => ' ',
        c => c,
    };
    let text: String = text.nfkc().filter(|c| !is_hidden(c)).map(alike).collect();
    text.trim().trim_start_matches('\'').trim_start().to_owned()
}

/// Returns what a [plain] text surely is, and nothing but that.
pub(super) fn sure(text: &str) -> Option<IdentifierKind> {
    let text = unlabelled(text);
    if iban_at(text).is_some_and(|iban| iban.is_valid && iban.rest.is_empty()) {
        return Some(IdentifierKind::Iban);
    }
    if is_email(text) {
        return Some(IdentifierKind::Email);
    }
    if card_digits(text).is_some_and(|digits| is_card(&digits) && !is_article(&digits)) {
        return Some(IdentifierKind::Card);
    }
    international(text).filter(|digits| is_called(digits)).map(|_| IdentifierKind::Phone)
}

/// Returns what a [plain] text is or has in it, as far as forms tell.
pub(super) fn like(text: &str) -> Option<IdentifierKind> {
    let orders = [DateOrder::DayFirst, DateOrder::MonthFirst];
    if text.is_empty() || orders.iter().any(|order| stamp(text, Some(*order)).is_some()) {
        return None;
    }
    if let Some(sure) = sure(text) {
        return Some(sure);
    }
    if has_iban(text) {
        return Some(IdentifierKind::Iban);
    }
    let words = || {
        text.split([' ', ',', ';', '|', '<', '>', '(', ')', '"', '='])
            .filter(|word| !word.is_empty())
    };
    if words().any(|word| is_email(unlabelled(word).trim_end_matches(['.', ':']))) {
        return Some(IdentifierKind::Email);
    }
    // A number may stand among words.
    let numbers = || parts(text, |c| matches!(c, ' ' | '-'));
    if numbers().filter_map(card_digits).any(|digits| is_card(&digits)) || is_masked_card(text) {
        return Some(IdentifierKind::Card);
    }
    if NATIONAL_IDS.iter().any(|form| has_form(text, form)) {
        return Some(IdentifierKind::NationalId);
    }
    let mut phones = parts(text, |c| matches!(c, '+' | ' ' | '-' | '.' | '/' | '(' | ')'));
    if phones.any(|part| international(part).is_some()) || is_national_phone(text) {
        return Some(IdentifierKind::Phone);
    }
    if words().any(is_network_address) {
        return Some(IdentifierKind::NetworkAddress);
    }
    if words().flat_map(|word| word.split(':')).any(is_token) {
        return Some(IdentifierKind::Token);
    }
    if numbers().any(is_long_number) && !is_security(text) {
        return Some(IdentifierKind::Number);
    }
    people::is_name(text).then_some(IdentifierKind::Person)
}

/// Returns the parts of a text that consist of digits and some signs.
fn parts(text: &str, is_sign: fn(char) -> bool) -> impl Iterator<Item = &str> {
    text.split(move |c: char| !c.is_ascii_digit() && !is_sign(c))
        .map(str::trim)
        .filter(|part| !part.is_empty())
}

/// Returns the text behind a word such as `Tel.:`.
fn unlabelled(text: &str) -> &str {
    let word = text.split([':', '.', ' ']).next().unwrap_or_default();
    let is_label = LABELS.iter().any(|label| word.eq_ignore_ascii_case(label));
    let rest = text.get(word.len()..).filter(|_| is_label);
    rest.map_or(text, |rest| rest.trim_start_matches([':', '.', ' ']))
}

/// Whether a text is an IBAN, be its check digits wrong, or has a valid one in it.
fn has_iban(text: &str) -> bool {
    if iban_at(unlabelled(text)).is_some_and(|iban| iban.rest.is_empty()) {
        return true;
    }
    let mut before = ' ';
    text.char_indices().any(|(at, c)| {
        let begins = !before.is_alphanumeric() && c.is_ascii_alphabetic();
        before = c;
        begins && text.get(at..).and_then(iban_at).is_some_and(|iban| iban.is_valid)
    })
}

fn is_email(text: &str) -> bool {
    let Some((local, domain)) = text.split_once('@') else { return false };
    let is_local = |c: char| c.is_alphanumeric() || "._%+-'~#&/!$*?^`{|}=".contains(c);
    let is_label =
        |label: &str| !label.is_empty() && label.chars().all(|c| c.is_alphanumeric() || c == '-');
    let Some((_, top)) = domain.rsplit_once('.') else { return false };
    !local.is_empty()
        && local.chars().all(is_local)
        && domain.split('.').all(is_label)
        && top.chars().count() > 1
        && !top.chars().any(|c| c.is_ascii_digit())
}

/// Returns the digits of a text that has nothing else but single blanks or dashes between them. A whole number may have been
/// written as a fraction: `4111111111111111.0`.
pub(super) fn grouped_digits(text: &str) -> Option<String> {
    let text = text.strip_suffix(".0").unwrap_or(text);
    let mut is_apart = true;
    for c in text.chars() {
        match c {
            '0'..='9' => is_apart = false,
            ' ' | '-' if !is_apart => is_apart = true,
            _ => return None,
        }
    }
    (!is_apart).then(|| text.chars().filter(char::is_ascii_digit).collect())
}

/// Returns the digits of a text that is written as the numbers of cards are: without a gap, or in groups of which the first has
/// four digits. Two groups may be the ends of a range.
fn card_digits(text: &str) -> Option<String> {
    let groups: Vec<&str> = text.split([' ', '-']).collect();
    let is_card = match groups.as_slice() {
        [_] => true,
        [first, _, _, ..] => first.len() == 4,
        _ => false,
    };
    grouped_digits(text).filter(|_| is_card)
}

/// Sums digits from the last one on, each by its weight.
fn weighted(digits: &str, weight: impl Fn(usize, u32) -> u32) -> u32 {
    let digits = digits.chars().rev().filter_map(|c| c.to_digit(10));
    digits.enumerate().map(|(place, digit)| weight(place, digit)).sum()
}

/// Whether digits are the number of a payment card: its network begins numbers so, and the check digit is right (ISO/IEC
/// 7812).
pub(super) fn is_card(digits: &str) -> bool {
    let starts = |heads: &[&str]| heads.iter().any(|head| digits.starts_with(head));
    let is_network = match digits.len() {
        13..=19 if starts(&["3", "4", "5", "6"]) => true,
        15 => starts(&["1800", "2131"]),
        16 => starts(&["22", "23", "24", "25", "26", "27", "81", "82", "9792"]),
        _ => false,
    };
    // Round numbers are amounts.
    is_network && !digits.ends_with("000000") && has_check_digit(digits)
}

/// Whether the last digit is the check digit of the others, by the formula of Luhn.
pub(super) fn has_check_digit(digits: &str) -> bool {
    let doubled = |place: usize, digit: u32| match place % 2 {
        0 => digit,
        _ if digit > 4 => 2 * digit - 9,
        _ => 2 * digit,
    };
    weighted(digits, doubled).is_multiple_of(10)
}

/// Whether digits are the number of an article (GTIN): of those, one in ten looks like a card.
pub(super) fn is_article(digits: &str) -> bool {
    let tripled =
        |place: usize, digit: u32| if place.is_multiple_of(2) { digit } else { 3 * digit };
    matches!(digits.len(), 8 | 12 | 13 | 14) && weighted(digits, tripled).is_multiple_of(10)
}

/// Whether most of a card's number is hidden, as on a receipt.
fn is_masked_card(text: &str) -> bool {
    let is_mask = |c: &char| matches!(c, '*' | 'x' | 'X' | '•' | '#');
    let known = |c: char| is_mask(&c) || c.is_ascii_digit() || matches!(c, ' ' | '-');
    let digits = text.chars().filter(char::is_ascii_digit).count();
    text.chars().all(known) && digits >= 4 && text.chars().filter(is_mask).count() >= 4
}

/// Returns the digits of a telephone number behind its international prefix: calling code and number.
fn international(text: &str) -> Option<String> {
    let text = unlabelled(text);
    let known =
        |c: char| c.is_ascii_digit() || matches!(c, '+' | ' ' | '-' | '.' | '/' | '(' | ')');
    let text = text.trim_start_matches('(');
    let is_plus = text.starts_with('+');
    let number = text.strip_prefix('+').or_else(|| text.strip_prefix("00"))?.replace("(0)", "");
    let digits: String = number.chars().filter(char::is_ascii_digit).collect();
    // Codes that are filled up with zeros to one length begin with two of them as well.
    let least = if is_plus { 8 } else { 10 };
    let fits = (least..=15).contains(&digits.len())
        && !digits.starts_with('0')
        && !digits.ends_with("00000");
    (fits && number.chars().all(known) && !number.contains('+')).then_some(digits)
}

/// Whether a calling code has numbers of this length.
fn is_called(digits: &str) -> bool {
    let short = CALLING_CODES.iter().find_map(|(code, least, most)| {
        digits.strip_prefix(code).map(|number| (*least..=*most).contains(&number.len()))
    });
    short.unwrap_or_else(|| (9..=15).contains(&digits.len()))
}

/// Whether a text is a telephone number within its country: `(030) 123 456`, `06 12 34 56 78`, `555-123-4567`.
fn is_national_phone(text: &str) -> bool {
    let text = unlabelled(text);
    let known = |c: char| c.is_ascii_digit() || matches!(c, ' ' | '-' | '.' | '/' | '(' | ')');
    let digits: String = text.chars().filter(char::is_ascii_digit).collect();
    // Scandinavia.
    if ["99 99 99 99", "999 99 999"].iter().any(|form| has_form(text, form)) {
        return true;
    }
    if !text.chars().all(known) || !(9..=13).contains(&digits.len()) {
        return false;
    }
    let has_area = text.starts_with('(') && text.contains(')');
    let is_american =
        ["999-999-9999", "999.999.9999", "999 999 9999"].iter().any(|form| has_form(text, form));
    has_area || is_american || digits.starts_with('0') && !digits.starts_with("00")
}

/// Whether a text has a form in which `9` is any digit and `A` any letter.
pub(super) fn has_form(text: &str, form: &str) -> bool {
    let fits = |(c, sign): (char, char)| match sign {
        '9' => c.is_ascii_digit(),
        'A' => c.is_ascii_alphabetic(),
        sign => c == sign,
    };
    text.len() == form.len() && text.chars().zip(form.chars()).all(fits)
}

fn is_network_address(word: &str) -> bool {
    let pairs: Vec<&str> = word.split([':', '-']).collect();
    let is_pair = |pair: &&str| pair.len() == 2 && pair.bytes().all(|b| b.is_ascii_hexdigit());
    word.parse::<IpAddr>().is_ok() && word.len() > 2
        || word.parse::<SocketAddr>().is_ok()
        || word.split_once('/').is_some_and(|(address, _)| address.parse::<IpAddr>().is_ok())
        || pairs.len() == 6 && pairs.iter().all(is_pair)
}

/// Whether a word is a UUID, a hash or a random token: long, and of digits and letters that alternate.
fn is_token(word: &str) -> bool {
    let word = word.trim_matches(['{', '}', '[', ']', '\'', '.']);
    let code: Vec<u8> = word.bytes().filter(|b| !matches!(b, b'-' | b'_')).collect();
    let (is_hex, is_code) = (
        code.iter().all(u8::is_ascii_hexdigit),
        code.iter().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'+' | b'/' | b'=')),
    );
    let has_letters = code.iter().any(u8::is_ascii_alphabetic);
    let changes = code.windows(2).filter(|pair| match pair {
        [one, other] => one.is_ascii_digit() != other.is_ascii_digit(),
        _ => false,
    });
    let changes = changes.count();
    match code.len() {
        0..16 => false,
        // One in a million UUIDs has fewer.
        _ if is_hex && has_letters => changes >= 3,
        _ => is_code && changes >= 6 || is_code && changes >= 4 && is_mixed(&code),
    }
}

/// Whether letters of both cases stand in a code.
fn is_mixed(code: &[u8]) -> bool {
    code.iter().any(u8::is_ascii_lowercase) && code.iter().any(u8::is_ascii_uppercase)
}

/// Whether more digits follow one another than in a code of something ordinary, or groups of digits make up such a number.
fn is_long_number(text: &str) -> bool {
    let groups = || text.split([' ', '-']);
    // Two groups may be the ends of a range.
    groups().any(|group| group.len() >= LONG_NUMBER)
        || groups().count() > 2
            && grouped_digits(text).is_some_and(|digits| digits.len() >= LONG_NUMBER)
}

/// Whether a text is an ISIN: the number of a security, which many investors share.
pub(super) fn is_security(text: &str) -> bool {
    let is_form = text.len() == 12
        && text.bytes().take(2).all(|b| b.is_ascii_uppercase())
        && text.bytes().all(|b| b.is_ascii_uppercase() || b.is_ascii_digit());
    let digits = text.chars().filter_map(|c| c.to_digit(36)).map(|value| value.to_string());
    is_form && has_check_digit(&digits.collect::<String>())
}
