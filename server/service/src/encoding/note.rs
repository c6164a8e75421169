//! Finds what released versions wrote into stored notes and outcomes, and others must not read.

use quorate_protocols::rejection::Code;

/// The hidden reasons for which a party left, as they are stored. These bytes never change.
const STORED_REASONS: [&str; 2] =
    [" left: its data does not fit the job", " left: it cannot take part"];

/// Replaces the hidden reasons in the detail of a job's end. Returns `None` if it has none.
pub(crate) fn hide_reasons(detail: &str) -> Option<String> {
    let shown = format!(" left: {}", Code::PartyLeft.reason());
    let redacted =
        STORED_REASONS.iter().fold(detail.to_owned(), |text, reason| text.replace(reason, &shown));
    (redacted != detail).then_some(redacted)
}

/// Returns the detail in the note about a job's end, which follows its code.
pub(crate) fn find_end_detail(note: &str) -> &str {
    note.split_once(": ").map_or("", |(_, detail)| detail)
}

/// Removes the hash of the opened sum from the note about a round's result.
pub(crate) fn remove_sum_hash(note: &mut String) {
    note.truncate(note.find(", sum ").unwrap_or(note.len()));
}
