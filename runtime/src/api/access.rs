//! Invitations, parties and tokens, as operators see them.

use quorate_protocols::wire::Name;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Hex32;
use crate::lines::Invited;

/// What a token allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum TokenRole {
    /// Invitations, parties, tokens, cancelling, backups; no sums.
    Operator,
    /// Jobs of its own: to create, cancel and read them.
    Creator,
    /// Jobs, facts and budgets; no sums.
    Observer,
    /// `/metrics` alone.
    Metrics,
}

/// A token to be made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewToken {
    /// Its name, by which facts tell who did something.
    pub name: Name,
    /// What it allows.
    pub role: TokenRole,
    /// How long.
    #[schema(minimum = 1, maximum = 3660)]
    pub days: u32,
}

/// The body of `POST /v1/tokens`: a [`NewToken`] and the keys that were added later.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct TokenRequest {
    /// Name of the token, by which the audit log identifies its holder.
    pub name: Name,
    /// What the token allows.
    pub role: TokenRole,
    /// Lifetime in days.
    #[schema(minimum = 1, maximum = 3660)]
    pub days: u32,
    /// Whether a creator also gets the jobs that have no owner, because they were created before the service required tokens.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub earlier_jobs: bool,
}

impl From<NewToken> for TokenRequest {
    fn from(NewToken { name, role, days }: NewToken) -> Self {
        Self { name, role, days, earlier_jobs: false }
    }
}

/// A token with its origin, as `GET /v1/tokens` returns it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct TokenDetails {
    /// Name, role and expiry.
    #[serde(flatten)]
    pub token: ListedToken,
    /// Time of its creation, in seconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created_s: Option<u64>,
    /// The token or login that created it, then the creator of that token, and so on. Revoked tokens stay in this list.
    #[serde(default)]
    pub created_by: Vec<String>,
    /// Whether the service rejects the token because its store was restored, until an operator keeps the token.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub suspended: bool,
}

impl TokenDetails {
    /// Returns whether the token has the name `person`, or was created by `person` directly or through other tokens.
    #[must_use]
    pub fn stems_from(&self, person: &str) -> bool {
        self.token.name.as_str() == person || self.created_by.iter().any(|name| name == person)
    }
}

impl From<ListedToken> for TokenDetails {
    fn from(token: ListedToken) -> Self {
        Self { token, created_s: None, created_by: Vec::new(), suspended: false }
    }
}

/// A token as it is listed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ListedToken {
    /// Its name.
    pub name: Name,
    /// What it allows.
    pub role: TokenRole,
    /// When it ends, in seconds since 1970.
    pub expires_s: u64,
}

/// How much a finding matters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Weight {
    /// It works, and could be safer.
    Advice,
    /// It does not work, or is not safe.
    Problem,
}

/// Something that `quorate doctor` found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Finding {
    /// How much it matters.
    pub weight: Weight,
    /// Stable name.
    pub code: String,
    /// What is so.
    pub what: String,
    /// What to do about it.
    pub remedy: String,
}

impl Finding {
    /// Something that could be safer.
    #[must_use]
    pub fn advice(code: &str, what: &str, remedy: &str) -> Self {
        let [code, what, remedy] = [code, what, remedy].map(str::to_owned);
        Self { weight: Weight::Advice, code, what, remedy }
    }

    /// Something that does not work, or is not safe.
    #[must_use]
    pub fn problem(code: &str, what: &str, remedy: &str) -> Self {
        Self { weight: Weight::Problem, ..Self::advice(code, what, remedy) }
    }
}

/// What a service says of its health.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Checkup {
    /// The line of its address, as others have it.
    pub address: String,
    /// What it found.
    pub findings: Vec<Finding>,
}

/// An invitation to be made; an aggregator prints its address and takes nothing of this.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewInvitation {
    /// Whom it is for.
    pub role: Invited,
    /// Under which name; without one each known party gets a line.
    #[serde(default)]
    pub name: Option<Name>,
    /// The organisation behind the name; the name itself when absent.
    #[serde(default)]
    pub organisation: Option<Name>,
    /// How long the line can be used.
    #[schema(minimum = 1, maximum = 90)]
    pub days: u32,
    /// Whether new keys take the place of known ones without their signature.
    #[serde(default)]
    pub replace: bool,
}

/// A line that was made for somebody.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct NewLine {
    /// For whom; absent where the line is for everybody.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<Name>,
    /// The line.
    pub line: String,
}

/// A backup to be made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewBackup {
    /// Who can read it: public keys of `age`; those in the authority's settings where there is none.
    pub recipients: Vec<String>,
}

/// A party as an authority knows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ListedParty {
    /// Its name.
    pub party: Name,
    /// The organisation behind it.
    pub organisation: Name,
    /// Epoch of its keys.
    pub epoch: u32,
    /// Its signature key.
    pub verify: Hex32,
    /// When it was enrolled, in milliseconds since 1970, where that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub enrolled_ms: Option<u64>,
    /// Whether it was removed.
    #[serde(default)]
    pub removed: bool,
}
