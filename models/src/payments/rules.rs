//! Implements the two sets of rules by which payments are described and matched with accounts.

use serde::{Deserialize, Serialize};

use crate::table::code_key;
use crate::table::keys::identify_account;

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
        match self {
            Self::Earlier => code_key(number),
            Self::Current => identify_account(number),
        }
    }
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
