//! Guesses the encoding of text that is not UTF-8.
//!
//! A few letters fit many encodings. So the guess is only shown, beside what the text would be in Windows-1252.

use std::collections::BTreeMap;

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, WINDOWS_1252};

/// Bytes of a word that a message shows.
const LONGEST_WORD: usize = 32;

pub(super) struct EncodingGuess {
    detector: EncodingDetector,
    /// For each byte beyond ASCII, the first word that has it.
    words: BTreeMap<u8, Vec<u8>>,
}

impl EncodingGuess {
    pub(super) fn new() -> Self {
        Self { detector: EncodingDetector::new(Iso2022JpDetection::Deny), words: BTreeMap::new() }
    }

    pub(super) fn feed(&mut self, text: &[u8]) {
        self.detector.feed(text, false);
        // No encoding has these bytes inside a letter.
        let is_break = |byte: &u8| b" \t\r\n,;\"".contains(byte);
        for word in text.split(is_break).flat_map(|word| word.chunks(LONGEST_WORD)) {
            for byte in word.iter().filter(|byte| !byte.is_ascii()) {
                self.words.entry(*byte).or_insert_with(|| word.to_vec());
            }
        }
    }

    /// Returns how the owner can choose the encoding, unless the likeliest one gives the same text as Windows-1252.
    pub(super) fn advise(mut self) -> Option<String> {
        self.detector.feed(&[], true);
        let found = self.detector.guess(None, Utf8Detection::Deny);
        let read = |encoding: &'static Encoding, word: &[u8]| {
            encoding.decode_without_bom_handling(word).0.into_owned()
        };
        let word =
            self.words.values().find(|word| read(found, word) != read(WINDOWS_1252, word))?;
        Some(format!(
            "one of its words is {:?} with --encoding {}, and {:?} with --encoding windows-1252. Pass the encoding that reads it \
             correctly, or export the file as \"CSV UTF-8\"",
            read(found, word),
            found.name().to_lowercase(),
            read(WINDOWS_1252, word)
        ))
    }
}

#[cfg(test)]
mod tests {
    use encoding_rs::{SHIFT_JIS, WINDOWS_1250, WINDOWS_1251};

    use super::*;
    use crate::table::Table;

    /// Returns the first cell of a file in this encoding, or its fault.
    fn read(encoding: &'static Encoding, cell: &str) -> Result<String, String> {
        let text = format!("town,fee\n{cell},1\n");
        let table = Table::parse(&encoding.encode(&text).0).map_err(|error| error.to_string())?;
        Ok(table.text(0, 0).to_owned())
    }

    #[test]
    fn a_file_is_read_as_it_was_written_or_the_advice_shows_its_word() {
        let western =
            ["Zürich", "£5", "½", "Århus", "señor", "São", "12°C", "Ísafjörður", "crème", "§4"];
        let others = [(WINDOWS_1250, "Łódź"), (WINDOWS_1251, "Москва"), (SHIFT_JIS, "とうきょう")];
        for (encoding, cell) in western.map(|cell| (WINDOWS_1252, cell)).into_iter().chain(others) {
            let flag = format!("{cell:?} with --encoding {}", encoding.name().to_lowercase());
            match read(encoding, cell) {
                Ok(text) => assert_eq!(text, cell),
                Err(advice) => assert!(advice.contains(&flag), "{advice}"),
            }
        }
    }

    #[test]
    fn no_flag_is_advised_for_a_file_in_two_encodings() {
        let fault = Table::parse(b"town\nZ\xc3\xbcrich\nK\xf6ln\n").unwrap_err().to_string();
        assert!(fault.contains("line 3") && !fault.contains("--encoding"), "{fault}");
    }
}
