//! Recognises values that identify people or accounts, so that no schema carries them to other parties.
//!
//! There are two degrees of certainty. [`IdentifierKind::sure`] accepts only a text whose own form proves what it is, by check
//! digits or by a syntax that nothing else has: no job may name such a text. [`IdentifierKind::like`] also accepts what is
//! probably an identifier. Inference, which writes a file that is made to be sent, leaves both out, and
//! [judges whole columns](column) beside single texts.

pub(crate) mod column;
mod names;
mod people;
pub(crate) mod repeats;
pub(crate) mod text;

#[cfg(test)]
mod tests;

use std::fmt;

use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::workload::Workload;

/// What a value identifies somebody by.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum IdentifierKind {
    /// An international bank account number.
    Iban,
    /// The number of a payment card.
    Card,
    /// An e-mail address.
    Email,
    /// A telephone number.
    Phone,
    /// A number that a state gives a person.
    NationalId,
    /// A UUID, a hash or another random token.
    Token,
    /// An address of a device in a network.
    NetworkAddress,
    /// The name of a person.
    Person,
    /// A postal address.
    PostalAddress,
    /// A number of a customer, an account or a contract.
    Number,
}

impl IdentifierKind {
    /// Returns what a text surely is: an IBAN or a card number with valid check digits, an e-mail address, or a telephone
    /// number with the prefix of its country.
    #[must_use]
    pub fn sure(text: &str) -> Option<Self> {
        // Jobs may name millions of texts, and few are worth a closer look.
        let may_be =
            text.contains(['@', '＠']) || text.chars().filter(|c| c.is_numeric()).count() > 7;
        if may_be { text::sure(&text::plain(text)) } else { None }
    }

    /// Returns what a text is or contains, as far as its form tells.
    #[must_use]
    pub fn like(text: &str) -> Option<Self> {
        text::like(&text::plain(text))
    }

    /// The plural, for messages about a column.
    const fn plural(self) -> &'static str {
        match self {
            Self::Iban => "IBANs",
            Self::Card => "card numbers",
            Self::Email => "e-mail addresses",
            Self::Phone => "telephone numbers",
            Self::NationalId => "numbers of identity documents",
            Self::Token => "UUIDs, hashes or other tokens",
            Self::NetworkAddress => "network addresses",
            Self::Person => "names of people",
            Self::PostalAddress => "postal addresses",
            Self::Number => "numbers of customers, accounts or contracts",
        }
    }
}

/// Prints what the value is, with its article.
impl fmt::Display for IdentifierKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Iban => "an IBAN",
            Self::Card => "a card number",
            Self::Email => "an e-mail address",
            Self::Phone => "a telephone number",
            Self::NationalId => "the number of an identity document",
            Self::Token => "a UUID, a hash or another token",
            Self::NetworkAddress => "a network address",
            Self::Person => "the name of a person",
            Self::PostalAddress => "a postal address",
            Self::Number => "the number of a customer, an account or a contract",
        })
    }
}

/// Rejects a workload that names a value which [surely](IdentifierKind::sure) identifies a person or an account. The message
/// has the column and the position of the value, not the value.
///
/// # Errors
/// [`Code::BadManifest`].
pub fn refuse_identifiers(workload: &Workload) -> Result<(), Rejection> {
    for (number, (column, texts)) in (1..).zip(workload.named_values()) {
        if let Some(what) = IdentifierKind::sure(column) {
            return Err(Rejection::new(
                Code::BadManifest,
                format!(
                    "the name of column {number} in the schema is {what}. A job must not name people or accounts: rename or \
                     remove the column"
                ),
            ));
        }
        let found =
            (1..).zip(texts).find_map(|(place, text)| Some((place, IdentifierKind::sure(text)?)));
        if let Some((place, what)) = found {
            return Err(Rejection::new(
                Code::BadManifest,
                format!(
                    "column {column:?}: value {place} of {} in the schema is {what}. A job must not name people or accounts: \
                     remove the column from the schema, or infer the schema again with `quorate schema infer`",
                    texts.len()
                ),
            ));
        }
    }
    Ok(())
}
