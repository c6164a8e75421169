//! Text that came from users, as it is shown in terminals and pages.

use core::fmt;

use unicode_properties::{GeneralCategoryGroup, UnicodeGeneralCategory as _};

use crate::wire::Name;

/// Names for people.
#[must_use]
pub fn listed(names: &[Name]) -> String {
    names.iter().map(Name::as_str).collect::<Vec<_>>().join(", ")
}

/// Unicode calls these letters, but they draw nothing.
const HANGUL_FILLERS: [char; 4] = ['\u{115f}', '\u{1160}', '\u{3164}', '\u{ffa0}'];

/// Returns whether a reader sees this character as it is: a letter, mark, digit, sign or the plain space.
#[must_use]
pub fn is_printable(character: char) -> bool {
    match character.general_category_group() {
        GeneralCategoryGroup::Other => false,
        GeneralCategoryGroup::Separator => character == ' ',
        _ => !only_shapes_neighbours(character) && !HANGUL_FILLERS.contains(&character),
    }
}

/// Joiners and variation selectors belong to the spelling of a name, but draw nothing themselves.
fn only_shapes_neighbours(character: char) -> bool {
    matches!(
        character,
        '\u{34f}'
            | '\u{17b4}'..='\u{17b5}'
            | '\u{180b}'..='\u{180f}'
            | '\u{200c}'..='\u{200d}'
            | '\u{fe00}'..='\u{fe0f}'
            | '\u{e0100}'..='\u{e01ef}'
    )
}

/// Returns whether a message may show this character of a name as it is.
#[must_use]
pub fn is_spelling(character: char) -> bool {
    is_printable(character) || only_shapes_neighbours(character)
}

/// Returns a name in quotation marks, as its owner spells it. The result is also a string of TOML.
#[must_use]
pub fn quote(name: &str) -> String {
    let mut quoted = String::from('"');
    for character in name.chars() {
        match (character, u32::from(character)) {
            ('"' | '\\' | '\t' | '\n' | '\r', _) => quoted.extend(character.escape_default()),
            _ if is_spelling(character) => quoted.push(character),
            (_, code @ ..=0xffff) => quoted += &format!("\\u{code:04X}"),
            (_, code) => quoted += &format!("\\U{code:08X}"),
        }
    }
    quoted + "\""
}

/// Returns a message in which every character that a terminal would obey or hide is written as its code. Line ends and tabs stay.
#[must_use]
pub fn escape_hidden(message: &str) -> String {
    let mut shown = String::with_capacity(message.len());
    for character in message.replace("\r\n", "\n").chars() {
        if is_spelling(character) || matches!(character, '\n' | '\t') {
            shown.push(character);
        } else {
            shown.extend(character.escape_unicode());
        }
    }
    shown
}

/// Returns a message whose quoted names are as their owner wrote them.
///
/// `{:?}` escapes the vowel signs and joiners of many scripts. Control characters and direction marks stay escaped.
#[doc(hidden)]
#[must_use]
pub fn restore_marks(message: &str) -> String {
    let mut restored = String::with_capacity(message.len());
    let mut rest = message;
    while let Some((before, after)) = rest.split_once('\\') {
        restored.push_str(before);
        // The second of two backslashes begins no escape.
        let (shown, skipped) = match after.strip_prefix('\\') {
            Some(skipped) => ("\\\\".to_owned(), skipped),
            None => read_mark(after).unwrap_or_else(|| ("\\".to_owned(), after)),
        };
        restored.push_str(&shown);
        rest = skipped;
    }
    restored + rest
}

/// Reads the mark of an escape such as `u{94b}`, and returns it with the text that follows.
fn read_mark(text: &str) -> Option<(String, &str)> {
    let (digits, rest) = text.strip_prefix("u{")?.split_once('}')?;
    let mark = char::from_u32(u32::from_str_radix(digits, 16).ok()?)?;
    is_spelling(mark).then(|| (mark.to_string(), rest))
}

/// Text without control characters and direction overrides.
pub struct Clean<'a>(pub &'a str);

impl Clean<'_> {
    fn chars(&self) -> impl Iterator<Item = char> + '_ {
        self.0.chars().map(|c| match c {
            '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => '\u{fffd}',
            c if c.is_control() => '\u{fffd}',
            c => c,
        })
    }
}

impl fmt::Display for Clean<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.chars().try_for_each(|c| fmt::Write::write_char(f, c))
    }
}

/// Text as it stands in HTML, in an element or in a quoted attribute.
pub struct Escaped<'a>(pub &'a str);

impl fmt::Display for Escaped<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Clean(self.0).chars().try_for_each(|c| match c {
            '&' => f.write_str("&amp;"),
            '<' => f.write_str("&lt;"),
            '>' => f.write_str("&gt;"),
            '"' => f.write_str("&quot;"),
            '\'' => f.write_str("&#39;"),
            c => fmt::Write::write_char(f, c),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_names_keep_their_marks_in_any_script() {
        for name in ["नहीं", "ไม่ใช่", "كَلَّا", "می\u{200c}شود", "e\u{301}", "葛\u{e0100}"]
        {
            assert_eq!(restore_marks(&format!("no {name:?}.")), format!("no \"{name}\"."));
        }
        for name in ["a\u{202e}b", "\u{1b}[2J", "\\u{94b}", "C:\\u{", "\u{200e}"] {
            assert_eq!(restore_marks(&format!("{name:?}")), format!("{name:?}"));
        }
    }

    #[test]
    fn only_what_a_reader_sees_is_printable() {
        for character in "a ñ\"\\€٣नहींไม่\u{301}😀".chars() {
            assert!(is_printable(character), "{character:?}");
        }
        let controls = "\0\t\n\u{1b}\u{7f}\u{85}";
        let spaces = "\u{a0}\u{2003}\u{2028}\u{2029}";
        let invisible = "\u{ad}\u{34f}\u{200b}\u{200d}\u{202e}\u{2066}\u{fe0f}\u{feff}\u{e0041}";
        let private_or_unassigned = "\u{e000}\u{ffff}";
        let fillers = "\u{115f}\u{1160}\u{3164}\u{ffa0}";
        let hidden = [controls, spaces, invisible, private_or_unassigned, fillers].concat();
        for character in hidden.chars() {
            assert!(!is_printable(character), "{character:?}");
        }
    }

    #[test]
    fn a_message_keeps_its_marks_and_lines_and_hides_nothing() {
        let message = "जून\u{200d}\t\\u{1b}\r\n\u{1b}[2J\u{202e}\r\u{3164}";
        let shown = "जून\u{200d}\t\\u{1b}\n\\u{1b}[2J\\u{202e}\\u{d}\\u{3164}";
        assert_eq!(escape_hidden(message), shown);
    }
}
