//! Figures and texts of others, as people read them.

use quorate_protocols::text::{is_spelling, quote};

/// The level of values that are none of a category's.
pub(super) const OTHER: &str = "(other)";

/// What a row may be in a category: its levels, and none of them.
pub(super) fn with_other(levels: &[String]) -> Vec<String> {
    levels.iter().cloned().chain([OTHER.to_owned()]).collect()
}

/// Five digits, without zeros at the end.
pub(crate) fn figure(value: f64) -> String {
    let size = if value == 0.0 { 0.0 } else { value.abs().log10().floor() };
    if !(-4.0..9.0).contains(&size) {
        return format!("{value:.3e}");
    }
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "a whole number from 0 to 8"
    )]
    let digits = (4.0 - size).max(0.0) as usize;
    let text = format!("{value:.digits$}");
    match text.contains('.') {
        true => text.trim_end_matches('0').trim_end_matches('.').to_owned(),
        false => text,
    }
}

/// A user's text without what a terminal would obey.
pub(super) fn printable(text: &str) -> String {
    text.chars().map(|c| if is_spelling(c) { c } else { ' ' }).collect()
}

/// A name as a key of a TOML table.
pub(crate) fn key(name: &str) -> String {
    let bare = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-');
    if !name.is_empty() && name.chars().all(bare) {
        return name.to_owned();
    }
    quote(name)
}

/// The line for a table that writes two classes the other way round.
pub(crate) fn swap_line(column: &str, class: &str, other: &str) -> String {
    let pair = |from, to| format!("{} = {}", key(from), quote(to));
    format!("values.{} = {{ {}, {} }}", key(column), pair(class, other), pair(other, class))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_suggested_line_is_toml_whatever_its_names_hold() {
        for name in ["net\u{a0}sum", "जून", "a\u{202e}b", "\u{e0041}", "\"\\\t\n\0'", "\\u{94b}"]
        {
            let line = swap_line(name, name, "other");
            let table: toml::Table = line.parse().unwrap();
            assert_eq!(table["values"][name]["other"].as_str(), Some(name), "{line}");
            assert!(line.chars().all(is_spelling), "{line}");
        }
    }
}
