//! Names of tenants, parties and authorities.

use core::fmt;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use utoipa::ToSchema;

use crate::rejection::{Code, Rejection};

/// Longest name, in bytes.
pub const MAX_NAME_BYTES: usize = 64;

/// The id of a tenant, party or authority: 1 to 64 of `a-z 0-9 . _ -`, starting with a letter or
/// digit.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, ToSchema)]
#[serde(transparent)]
#[schema(value_type = String, pattern = "^[a-z0-9][a-z0-9._-]{0,63}$")]
pub struct Name(String);

impl Name {
    /// Parses a name.
    ///
    /// # Errors
    /// [`Code::Malformed`] when the text is not a name.
    pub fn new(text: &str) -> Result<Self, Rejection> {
        let legal = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit();
        let ok = text.len() <= MAX_NAME_BYTES
            && text.bytes().next().is_some_and(legal)
            && text.bytes().all(|b| legal(b) || matches!(b, b'.' | b'_' | b'-'));
        if !ok {
            return Err(Rejection::new(
                Code::Malformed,
                "a name is 1 to 64 of a-z, 0-9, '.', '_', '-', and starts with a letter or digit",
            ));
        }
        Ok(Self(text.to_owned()))
    }

    /// The text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl fmt::Debug for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for Name {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        Self::new(&text).map_err(|rejection| D::Error::custom(rejection.detail))
    }
}
