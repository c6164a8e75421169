//! What a bank finds out about its side of a payment.

use std::collections::HashMap;

use quorate_protocols::pv4fad::Side;
use quorate_protocols::pv4fad::bank::Accounts;
use quorate_protocols::pv4fad::forest::Severity;
use quorate_protocols::pv4fad::messages::Account;
use unicode_normalization::UnicodeNormalization as _;
use zeroize::Zeroizing;

use super::record::AccountRow;
use super::rules::PaymentRules;
use crate::table::code_key;
use crate::table::keys::undo_float;
use crate::vertical::identify::{CaseRule, Characters, ColumnRule};

/// The least flag that is hard: suspended, and closed.
pub const HARD_FLAG: u8 = 6;

/// A bank's accounts by their numbers, however those are grouped, cased and padded: its secret.
pub struct AccountBook {
    rows: HashMap<String, Vec<Holding>>,
    rules: PaymentRules,
}

/// One row of a bank's table.
struct Holding {
    number: String,
    flag: u8,
    holder: NameForms,
}

/// What a bank knows about the account at its side of a payment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccountFinding {
    /// The account's flag, 0 to 7, and whether another name was written than a holder's.
    Known {
        /// The flag.
        flag: u8,
        /// Whether the name differs in more than case, blanks, punctuation, accents and the order of words; never so at the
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
        let holding = |row: &AccountRow| Holding {
            number: row.account.clone(),
            flag: row.flag,
            holder: NameForms::of(&row.name),
        };
        Self::index(rows.iter().map(holding), PaymentRules::Current)
    }

    fn index(holdings: impl Iterator<Item = Holding>, rules: PaymentRules) -> Self {
        let mut rows: HashMap<String, Vec<Holding>> = HashMap::new();
        holdings
            .for_each(|own| rows.entry(rules.identify_account(&own.number)).or_default().push(own));
        Self { rows, rules }
    }

    /// Returns the same book for a training with these `rules`.
    #[doc(hidden)]
    #[must_use]
    pub fn under(self, rules: PaymentRules) -> Self {
        if rules == self.rules {
            self
        } else {
            Self::index(self.rows.into_values().flatten(), rules)
        }
    }

    /// What the payer's bank finds.
    #[must_use]
    pub fn ordering(&self, account: &str) -> AccountFinding {
        self.find(account, None)
    }

    /// What the payee's bank finds.
    #[must_use]
    pub fn beneficiary(&self, account: &str, name: &str) -> AccountFinding {
        self.find(account, Some(&NameForms::of(name)))
    }

    fn find(&self, number: &str, payee: Option<&NameForms>) -> AccountFinding {
        let Some(rows) = self.rows.get(&self.rules.identify_account(number)) else {
            return AccountFinding::Unknown;
        };
        // A bank may have both 012 and 12, which only their zeros tell apart.
        let spell = |number: &str| code_key(&undo_float(number).unwrap_or(number.into()));
        let is_exact = |row: &Holding| spell(&row.number) == spell(number);
        let has_exact =
            rows.len() > 1 && self.rules == PaymentRules::Current && rows.iter().any(is_exact);
        let mut rows = rows.iter().filter(|row| !has_exact || is_exact(row));
        let flag = rows.clone().map(|row| row.flag).max().unwrap_or(0);
        let is_holder = |payee: &NameForms| rows.any(|row| payee.matches(&row.holder, self.rules));
        AccountFinding::Known { flag, mismatch: !payee.is_none_or(is_holder) }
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
        Zeroizing::new(self.rules.identify_account(number))
    }
}

/// A name without what people write differently. Payment messages have only basic Latin letters, in which `ü` is `ue` or `u`.
///
/// The first two forms keep the order of the words, and the other two sort them.
pub(super) struct NameForms([Zeroizing<String>; 4]);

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
    pub(super) fn of(name: &str) -> Self {
        // An apostrophe or a full stop divides no words: O'Neil, S.A.
        let words = name.split(|c: char| c.is_whitespace() || matches!(c, ',' | ';' | '-' | '/'));
        let words = Vec::from_iter(words.map(Self::spell));
        let join = |form: usize, is_sorted: bool| {
            let mut words = Vec::from_iter(words.iter().map(|word| word[form].as_str()));
            if is_sorted {
                words.sort_unstable();
            }
            Zeroizing::new(words.concat())
        };
        Self([join(0, false), join(1, false), join(0, true), join(1, true)])
    }

    /// Returns the long and the short spelling of a word.
    fn spell(word: &str) -> [Zeroizing<String>; 2] {
        let (case, characters) = (CaseRule::Lower, Characters::Alphanumeric);
        let plain = ColumnRule { column: String::new(), case, characters }.apply(word);
        [0, 1].map(|form| {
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
        })
    }

    /// Returns a text that is equal for spellings which no bank tells apart.
    pub(super) fn key(&self) -> &str {
        &self.0[2]
    }

    fn matches(&self, other: &Self, rules: PaymentRules) -> bool {
        let forms = if rules == PaymentRules::Earlier { 2 } else { 4 };
        self.0.iter().zip(&other.0).take(forms).any(|(own, other)| own == other)
    }
}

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
        let matches =
            |one, other| NameForms::of(one).matches(&NameForms::of(other), PaymentRules::Current);
        for name in ["TUER & GERAET, LODZ, STRASSE", "Tur Gerat Lodz Strasse"] {
            let holder = "Tür & Gerät, Łódź, Straße";
            assert!(matches(name, holder) && matches(holder, name), "{name}");
        }
        assert!(!matches("Tuer", "Tur") && !matches("Tür", "Tor"));
    }

    #[test]
    fn numbers_match_by_value_and_names_in_any_order_except_for_an_earlier_forest() {
        let row = |account: &str, flag| AccountRow {
            account: account.to_owned(),
            name: "O'Neil-Müller, Ada".to_owned(),
            address: String::new(),
            flag,
        };
        let book = || AccountBook::new(&[row("77.0", 6), row("012", 0), row("12", 5)]);
        let known = |flag, mismatch| AccountFinding::Known { flag, mismatch };
        let find = |book: AccountBook| {
            ["0077", "012", "12", "0012"].map(|own| book.beneficiary(own, "ADA ONEIL MUELLER"))
        };
        assert_eq!(
            find(book()),
            [known(6, false), known(0, false), known(5, false), known(5, false)]
        );
        let unknown = AccountFinding::Unknown;
        assert_eq!(
            find(book().under(PaymentRules::Earlier)),
            [unknown, known(0, true), known(5, true), unknown]
        );
        assert_eq!(*book().normalise_number("0012"), *book().normalise_number("12.0"));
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
