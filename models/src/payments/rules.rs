//! Implements the two sets of rules by which payments are described and matched with accounts.

use serde::{Deserialize, Serialize};

use crate::table::code_key;

/// The rules of a training, which also bind all that it scores.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum PaymentRules {
    /// Those of 0.7.0 and before: features see the payer's whole day, and numbers and names match only by their letters.
    Earlier,
    #[default]
    Current,
}

impl PaymentRules {
    /// Returns what all spellings of an account's number have in common.
    #[must_use]
    pub fn identify_account(self, number: &str) -> String {
        if self == Self::Earlier {
            return code_key(number);
        }
        let key = code_key(strip_fraction(number).unwrap_or(number));
        let is_number = key.bytes().all(|byte| byte.is_ascii_digit());
        let zeros = key.len() - key.trim_start_matches('0').len();
        if is_number { key[zeros.min(key.len().saturating_sub(1))..].to_owned() } else { key }
    }
}

/// Returns the digits of a whole number that was saved as a float, such as `123.0`.
pub(super) fn strip_fraction(number: &str) -> Option<&str> {
    let (whole, fraction) = number.trim().split_once(['.', ','])?;
    let is_whole = !whole.is_empty() && whole.bytes().all(|byte| byte.is_ascii_digit());
    (is_whole && matches!(fraction, "0" | "00")).then_some(whole)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn account_numbers_match_by_value() {
        let spellings = ["001230", "1230", "1230.0", "1230,00", "00-12 30", "1.230"];
        assert_eq!(spellings.map(|own| PaymentRules::Current.identify_account(own)), ["1230"; 6]);
        let others = ["123.0", "000", "0a12", "12.30.0", ""];
        let found = others.map(|own| PaymentRules::Current.identify_account(own));
        assert_eq!(found, ["123", "0", "0A12", "12300", ""]);
        assert_eq!(PaymentRules::Earlier.identify_account("0123.0"), "01230");
    }
}
