//! Normalises the text of one column of a key.

use serde::{Deserialize, Serialize};
use unicode_normalization::UnicodeNormalization;
use zeroize::Zeroizing;

/// What happens to upper case.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CaseRule {
    /// It counts.
    Keep,
    /// It becomes lower case, by Unicode's rules without those of any one language.
    #[default]
    Lower,
}

/// Which characters count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Characters {
    /// All; each run of blanks is one space.
    #[default]
    All,
    /// Letters, marks and digits of any script: `AB-12 3` is `AB123`.
    Alphanumeric,
    /// The digits 0 to 9: `+49 (30) 12` is `493012`.
    Digits,
}

/// One column of an identifier.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ColumnRule {
    /// Its name in the party's table.
    pub column: String,
    /// What happens to upper case.
    #[serde(default)]
    pub case: CaseRule,
    /// Which characters count.
    #[serde(default)]
    pub characters: Characters,
}

impl ColumnRule {
    pub(crate) fn usual(column: &str) -> Self {
        Self { column: column.to_owned(), case: CaseRule::Lower, characters: Characters::All }
    }

    /// The normalised text; empty when nothing of it counts.
    ///
    /// Unicode's form NFKC (so that composed and decomposed letters, full-width digits and ligatures
    /// agree), blanks trimmed and joined, control characters dropped, then this rule.
    #[must_use]
    pub fn apply(&self, text: &str) -> Zeroizing<String> {
        let compose = |text: String| match Zeroizing::new(text) {
            text if text.is_ascii() => text,
            text => Zeroizing::new(text.nfkc().collect()),
        };
        let composed = compose(text.to_owned());
        let cased = match self.case {
            CaseRule::Keep => composed,
            // Lower case can be another composition.
            CaseRule::Lower => compose(composed.to_lowercase()),
        };
        let counts = |c: &char| match self.characters {
            Characters::All => !c.is_control(),
            Characters::Alphanumeric => {
                c.is_alphanumeric() || unicode_normalization::char::is_combining_mark(*c)
            }
            Characters::Digits => c.is_ascii_digit(),
        };
        let separator = if self.characters == Characters::All { " " } else { "" };
        // Never longer than what it is made of, so that it does not grow and leave copies.
        let mut out = Zeroizing::new(String::with_capacity(cased.len()));
        for word in cased.split_whitespace() {
            let before = out.len();
            if !out.is_empty() {
                out.push_str(separator);
            }
            let start = out.len();
            out.extend(word.chars().filter(counts));
            if out.len() == start {
                out.truncate(before);
            }
        }
        out
    }
}
