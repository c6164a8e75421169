//! Reads durations that are written like a clock, such as `3:29`, and tells them from times of day.

use super::{Table, are_mostly_dates, is_missing, name_key};

/// Parts of a column's name that say which of the two it holds.
const DURATION_WORDS: [&str; 9] =
    ["duration", "dauer", "durée", "duree", "duraci", "durata", "elapsed", "length", "wait"];
const CLOCK_WORDS: [&str; 5] = ["uhrzeit", "timeofday", "clock", "heure", "hora"];

/// Few tables have most of their rows before this hour.
const MORNING: f64 = 5.0;

/// Returns the numbers between the colons of `M:SS` or `H:MM:SS`. The seconds may have a fraction.
fn split_clock(text: &str) -> Option<Vec<f64>> {
    let (first, rest) = text.trim().split_once(':')?;
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    let (rest, fraction) = rest.split_once(['.', ',']).unwrap_or((rest, "0"));
    let mut parts = vec![first.parse::<u32>().ok().filter(|_| is_digits(first))?.into()];
    for part in rest.split(':') {
        let value = part.parse::<u8>().ok().filter(|_| part.len() == 2 && is_digits(part));
        parts.push(f64::from(value.filter(|value| *value < 60)?));
    }
    let fraction = format!("0.{fraction}").parse::<f64>().ok().filter(|_| is_digits(fraction))?;
    *parts.last_mut()? += fraction;
    (parts.len() <= 3).then_some(parts)
}

/// Returns the seconds of a duration. Two parts are minutes and seconds.
pub(super) fn read_duration(text: &str) -> Option<f64> {
    Some(split_clock(text)?.into_iter().fold(0.0, |sum, part| 60.0 * sum + part))
}

/// Returns whether the name of a column says that it holds durations.
pub(super) fn names_durations(name: &str) -> bool {
    let name = name_key(name);
    DURATION_WORDS.iter().any(|word| name.contains(word))
}

impl Table {
    /// Returns whether a column holds such durations: by its name, by a value that no clock shows, or because most would be at night.
    pub(crate) fn has_durations(&self, position: usize) -> bool {
        let mut leading = Vec::new();
        let mut others = self.evidence(position).numbers;
        for text in self.texts_of(position).filter(|text| !is_missing(text)) {
            match split_clock(text) {
                Some(parts) => leading.push(parts[0]),
                None if others > 100 && others > leading.len() => return false,
                None => others += 1,
            }
        }
        let name = name_key(&self.header[position]);
        let names = |words: &[&str]| words.iter().any(|word| name.contains(word));
        let is_nightly =
            2 * leading.iter().filter(|first| **first < MORNING).count() > leading.len();
        let is_unlike_clock = is_nightly || leading.iter().any(|first| *first > 24.0);
        are_mostly_dates(leading.len(), others)
            && (names(&DURATION_WORDS) || is_unlike_clock && !names(&CLOCK_WORDS))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_has_two_or_three_parts() {
        let texts = ["0:05", "41:07", "1:03:29", "0:01.5", "120:00:00"];
        assert_eq!(texts.map(read_duration), [5.0, 2467.0, 3809.0, 1.5, 432_000.0].map(Some));
        let others = ["", "5", "1:5", "1:60", "+1:05", "1:02:03:04", "9:30 PM", "1:05."];
        assert_eq!(others.map(read_duration), [None; 8]);
    }

    #[test]
    fn a_name_or_the_values_tell_durations_from_times_of_day() {
        for (name, cells, expected) in [
            ("call_duration", "13:29 9:05 17:00", true),
            ("call", "13:29 9:05 41:07", true),
            ("call", "0:29 1:05 12:00", true),
            ("time", "13:29 9:05 24:00", false),
            ("Uhrzeit", "0:29 1:05 12:00", false),
            ("duration", "29 5 12", false),
        ] {
            let text = format!("{name},y\n{},0\n", cells.replace(' ', ",0\n"));
            assert_eq!(
                Table::parse(text.as_bytes()).unwrap().has_durations(0),
                expected,
                "{cells}"
            );
        }
    }
}
