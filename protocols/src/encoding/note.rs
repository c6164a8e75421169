//! Reads the fields at the start of an audit event's note.
//!
//! Programs build an event from its four released fields, and stores hold such events. So party and
//! code lead the note: `PARTY: CODE: any text`. Vertical jobs put `batch NUMBER, ` before that.

use crate::rejection::Code;
use crate::wire::Name;

/// The events about one party, besides `party.*`.
const ABOUT_PARTY: [&str; 3] = ["change.waits", "share.held", "share.refused"];

/// What the note of an audit event states. Each field is `None` if the note lacks it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NoteFields {
    /// The batch of a vertical job.
    pub batch: Option<u32>,
    /// The party that the event is about.
    pub party: Option<Name>,
    /// The code of the reason for the event.
    pub code: Option<Code>,
    /// The number in place of a code, such as the bytes of a submission or the aligned rows.
    pub count: Option<u64>,
}

impl NoteFields {
    /// Reads the `note` of an event with the name `what`.
    #[must_use]
    pub fn read(what: &str, note: &str) -> Self {
        let numbered = note.strip_prefix("batch ");
        let batch = numbered.and_then(|rest| rest.split(", ").next()?.parse().ok());
        let rest = numbered.and_then(|rest| rest.split_once(", ")).map_or(note, |(_, rest)| rest);
        let mut words = rest.split([':', ',', ' ']).filter(|word| !word.is_empty());
        let is_about_party = what.starts_with("party.") || ABOUT_PARTY.contains(&what);
        let first = words.next();
        let party = first.filter(|_| is_about_party).and_then(|name| Name::new(name).ok());
        let next = if party.is_some() { words.next() } else { first };
        let count = next.and_then(|word| word.parse().ok());
        Self { batch, party, code: next.and_then(Code::parse), count }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fields_lead_the_note() {
        let (none, party) = (NoteFields::default, || Name::new("a").ok());
        let (batch, code) = (Some(3), Some(Code::DataUnfit));
        for (what, note, fields) in [
            ("party.left", "a: DATA_UNFIT: why", NoteFields { party: party(), code, ..none() }),
            ("job.failed", "DATA_UNFIT: a left", NoteFields { code, ..none() }),
            ("batch.opened", "batch 3", NoteFields { batch, ..none() }),
            ("rows.aligned", "70 rows", NoteFields { count: Some(70), ..none() }),
            (
                "party.submitted",
                "batch 3, a, 64 bytes",
                NoteFields { batch, party: party(), code: None, count: Some(64) },
            ),
        ] {
            assert_eq!(NoteFields::read(what, note), fields, "{note}");
        }
    }
}
