//! What a bank finds out about its side of a payment.

use std::collections::{HashMap, HashSet};

use quorate_protocols::pv4fad::Side;
use quorate_protocols::pv4fad::bank::Accounts;
use quorate_protocols::pv4fad::forest::Severity;
use quorate_protocols::pv4fad::messages::Account;
use unicode_normalization::UnicodeNormalization as _;
use zeroize::Zeroizing;

use super::record::AccountRow;
use crate::table::code_key;
use crate::vertical::identify::{CaseRule, Characters, ColumnRule};

/// The least flag that is hard: suspended, and closed.
pub const HARD_FLAG: u8 = 6;

/// A bank's accounts by their numbers, however those are grouped and cased: its secret.
pub struct AccountBook(HashMap<String, (u8, Vec<NameForms>)>);

/// What a bank knows about the account at its side of a payment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccountFinding {
    /// The account's flag, 0 to 7, and whether another name was written than a holder's.
    Known {
        /// The flag.
        flag: u8,
        /// Whether the name differs in more than case, blanks, punctuation and accents; never so at the
        /// payer's side, where no name is written.
        mismatch: bool,
    },
    /// The bank has no such account.
    Unknown,
}

impl AccountFinding {
    /// How severe it is: hard for an account that is suspended or closed, soft for any other flag, for
    /// another name and for an account that does not exist.
    ///
    /// A wrong name is soft, however telling, because normal payments have it a hundred times as often
    /// as a hard flag.
    #[must_use]
    pub fn severity(self) -> Severity {
        match self {
            Self::Known { flag, .. } if flag >= HARD_FLAG => Severity::Hard,
            Self::Known { flag: 0, mismatch: false } => Severity::Clean,
            Self::Known { .. } | Self::Unknown => Severity::Soft,
        }
    }
}

impl AccountBook {
    /// A book of `rows`. An account with several rows has each of their holders, and their highest flag.
    #[must_use]
    pub fn new(rows: &[AccountRow]) -> Self {
        let mut accounts: HashMap<String, (u8, Vec<NameForms>)> = HashMap::new();
        for row in rows {
            let (flag, holders) = accounts.entry(code_key(&row.account)).or_default();
            *flag = row.flag.max(*flag);
            holders.push(NameForms::of(&row.name));
        }
        Self(accounts)
    }

    /// Returns a warning if the book lacks most of the requested `accounts`, as another bank's does.
    #[doc(hidden)]
    pub fn doubt<'a>(&self, accounts: impl Iterator<Item = &'a str>) -> Option<String> {
        let asked = HashSet::<String>::from_iter(accounts.map(code_key));
        let unknown = asked.iter().filter(|account| !self.0.contains_key(*account)).count();
        (unknown >= 3 && 2 * unknown > asked.len()).then(|| {
            format!(
                "the table lacks {unknown} of {} requested accounts, so their flags are lost; check that it is \
                 this bank's whole table",
                asked.len()
            )
        })
    }

    /// What the payer's bank finds.
    #[must_use]
    pub fn ordering(&self, account: &str) -> AccountFinding {
        self.0.get(&code_key(account)).map_or(AccountFinding::Unknown, |(flag, _)| {
            AccountFinding::Known { flag: *flag, mismatch: false }
        })
    }

    /// What the payee's bank finds.
    #[must_use]
    pub fn beneficiary(&self, account: &str, name: &str) -> AccountFinding {
        self.0.get(&code_key(account)).map_or(AccountFinding::Unknown, |(flag, holders)| {
            let payee = NameForms::of(name);
            let mismatch = !holders.iter().any(|holder| payee.matches(holder));
            AccountFinding::Known { flag: *flag, mismatch }
        })
    }
}

impl Accounts for AccountBook {
    fn severity(&self, side: Side, account: &Account) -> u8 {
        let finding = match side {
            Side::Ordering => self.ordering(&account.account),
            Side::Beneficiary => self.beneficiary(&account.account, &account.name),
        };
        u8::try_from(finding.severity().class()).unwrap_or(u8::MAX)
    }

    fn normalise_number(&self, number: &str) -> Zeroizing<String> {
        Zeroizing::new(code_key(number))
    }
}

/// A name without what people write differently. Payment messages have only basic Latin letters, in which `ü` is `ue` or `u`.
struct NameForms([Zeroizing<String>; 2]);

/// Letters with their long and short spellings, where those are not just the letter without its accent.
const LATIN: [(char, [&str; 2]); 13] = [
    ('ä', ["ae", "a"]),
    ('ö', ["oe", "o"]),
    ('ü', ["ue", "u"]),
    ('å', ["aa", "a"]),
    ('ø', ["oe", "o"]),
    ('æ', ["ae", "a"]),
    ('œ', ["oe", "oe"]),
    ('ß', ["ss", "ss"]),
    ('þ', ["th", "th"]),
    ('đ', ["dj", "d"]),
    ('ð', ["d", "d"]),
    ('ł', ["l", "l"]),
    ('ı', ["i", "i"]),
];

impl NameForms {
    fn of(name: &str) -> Self {
        let (case, characters) = (CaseRule::Lower, Characters::Alphanumeric);
        let plain = ColumnRule { column: String::new(), case, characters }.apply(name);
        Self([0, 1].map(|form| {
            // With enough room it never grows, which would leave copies.
            let mut spelt = Zeroizing::new(String::with_capacity(3 * plain.len()));
            for letter in plain.chars() {
                match LATIN.iter().find(|(own, _)| *own == letter) {
                    Some((_, spellings)) => spelt.push_str(spellings[form]),
                    None => {
                        spelt.extend(letter.nfd().filter(|c| !('\u{300}'..='\u{36f}').contains(c)))
                    }
                }
            }
            spelt
        }))
    }

    fn matches(&self, other: &Self) -> bool {
        self.0.iter().zip(&other.0).any(|(own, other)| own == other)
    }
}

// The names in released versions.
#[doc(hidden)]
pub use self::AccountFinding as Finding;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn banks_find_flags_wrong_names_and_unknown_accounts() {
        let row = |account: &str, flag| AccountRow {
            account: account.to_owned(),
            name: "Ada Bauer-Ito".to_owned(),
            address: String::new(),
            flag,
        };
        let book = AccountBook::new(&[row("Q1", 0), row("Q2", 5), row("Q3", 6)]);
        let known = |flag, mismatch| AccountFinding::Known { flag, mismatch };
        assert_eq!(book.ordering("Q2"), known(5, false));
        assert_eq!(book.ordering("Q9"), AccountFinding::Unknown);
        assert_eq!(book.beneficiary("Q1", "ada  BAUER ito"), known(0, false));
        assert_eq!(book.beneficiary("Q3", "Ada Bauer"), known(6, true));
        assert_eq!(book.beneficiary("Q9", "Ada Bauer-Ito"), AccountFinding::Unknown);
        let severities = [known(0, false), known(0, true), AccountFinding::Unknown, known(5, true)];
        assert_eq!(
            severities.map(AccountFinding::severity),
            [Severity::Clean, Severity::Soft, Severity::Soft, Severity::Soft]
        );
        assert_eq!(
            [known(6, false), known(7, true)].map(AccountFinding::severity),
            [Severity::Hard; 2]
        );
    }

    #[test]
    fn a_joint_account_has_all_holders_and_the_highest_flag() {
        let row = |account: &str, name: &str, flag| AccountRow {
            account: account.to_owned(),
            name: name.to_owned(),
            address: String::new(),
            flag,
        };
        let rows = [row("J1", "A", 0), row("J2", "A", 6), row("j-1", "B", 0), row("J2", "B", 2)];
        let book = AccountBook::new(&rows);
        let find = |account| ["A", "B", "C"].map(|name| book.beneficiary(account, name).severity());
        assert_eq!(find("J1"), [Severity::Clean, Severity::Clean, Severity::Soft]);
        assert_eq!(find("J2"), [Severity::Hard; 3]);
    }

    #[test]
    fn a_name_matches_with_and_without_umlauts() {
        let matches = |one, other| NameForms::of(one).matches(&NameForms::of(other));
        for name in ["TUER & GERAET, LODZ, STRASSE", "Tur Gerat Lodz Strasse"] {
            let holder = "Tür & Gerät, Łódź, Straße";
            assert!(matches(name, holder) && matches(holder, name), "{name}");
        }
        assert!(!matches("Tuer", "Tur") && !matches("Tür", "Tor"));
    }

    #[test]
    fn exactly_the_spellings_that_find_an_account_count_as_that_account() {
        let row = AccountRow {
            account: "DE12 34".to_owned(),
            name: String::new(),
            address: String::new(),
            flag: HARD_FLAG,
        };
        let book = AccountBook::new(&[row]);
        let spellings =
            ["DE1234", "de-12.34/", "\u{ff24}E1234\u{7}", " dE\u{a0}1234", "DE123", "DE_1234", ""];
        let is_found = spellings.map(|number| book.ordering(number) != AccountFinding::Unknown);
        assert_eq!(is_found, [true, true, true, true, false, false, false]);
        let counted = book.normalise_number("DE12 34");
        assert_eq!(spellings.map(|number| book.normalise_number(number) == counted), is_found);
    }
}
