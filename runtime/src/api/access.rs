//! Invitations, parties and tokens, as operators see them.

use quorate_protocols::wire::Name;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Hex32;
use crate::invitations::Invited;

/// The role of a token, which determines its permissions.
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
    /// Role of the token.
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
    /// Role of the token.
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

/// A token in a listing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ListedToken {
    /// Name of the token.
    pub name: Name,
    /// What it allows.
    pub role: TokenRole,
    /// Expiry time, in seconds since 1970.
    pub expires_s: u64,
}

/// The severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Weight {
    /// It works, and could be safer.
    Advice,
    /// It does not work, or is not safe.
    Problem,
}

/// A problem or a piece of advice from `quorate doctor`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Finding {
    /// Severity.
    pub weight: Weight,
    /// Stable code.
    pub code: String,
    /// Description of the finding.
    pub what: String,
    /// Suggested fix.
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

/// A service's health report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Checkup {
    /// The service's address, encoded as in its invitations.
    pub address: String,
    /// Problems and advice.
    pub findings: Vec<Finding>,
}

/// A request for an invitation. An aggregator ignores all fields and returns its address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewInvitation {
    /// Role of the invitee.
    pub role: Invited,
    /// Name of the invitee. If absent, each known party gets an invitation.
    #[serde(default)]
    pub name: Option<Name>,
    /// Organisation that runs the party. The default is the party's name.
    #[serde(default)]
    pub organisation: Option<Name>,
    /// Lifetime of the invitation, in days.
    #[schema(minimum = 1, maximum = 90)]
    pub days: u32,
    /// Whether new keys may replace the known keys without a signature from the old keys.
    #[serde(default)]
    pub replace: bool,
}

/// A newly created invitation.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct NewLine {
    /// Name of the invitee. Absent if the invitation is for everybody.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<Name>,
    /// The invitation, to pass to `quorate join`.
    pub line: String,
}

/// A request for a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewBackup {
    /// Public `age` keys that can decrypt the backup. If empty, the service uses the keys in its settings.
    pub recipients: Vec<String>,
}

/// A party as an authority knows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ListedParty {
    /// Its name.
    pub party: Name,
    /// Organisation that runs the party.
    pub organisation: Name,
    /// Epoch of the service's keys.
    pub epoch: u32,
    /// Public key that verifies the service's signatures.
    pub verify: Hex32,
    /// Time of enrolment, in milliseconds since 1970, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub enrolled_ms: Option<u64>,
    /// Whether it was removed.
    #[serde(default)]
    pub removed: bool,
}
