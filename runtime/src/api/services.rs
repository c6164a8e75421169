//! Who the services are, and what they answer to all.

use quorate_protocols::internal::{LAST_EDITION, SEALED_EDITION};
use quorate_protocols::job::AuthorityKey;
use quorate_protocols::wire::Name;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Hex32;

/// The identity of an authority.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AuthorityInfo {
    /// Its id.
    pub name: Name,
    /// Tenant that the service belongs to.
    pub tenant: Name,
    /// Epoch of its keys.
    pub epoch: u32,
    /// Its signature key.
    pub verify: Hex32,
    /// Public key for key agreement.
    pub exchange: Hex32,
    /// The service's clock, in milliseconds since 1970. Older services omit it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub now_ms: Option<u64>,
}

impl AuthorityInfo {
    /// An authority of this tenant with these keys.
    #[must_use]
    pub fn new(tenant: &Name, key: &AuthorityKey) -> Self {
        Self {
            name: key.name.clone(),
            tenant: tenant.clone(),
            epoch: key.epoch,
            verify: key.verify.into(),
            exchange: key.exchange.into(),
            now_ms: None,
        }
    }

    /// As a manifest names it.
    #[must_use]
    pub fn key(&self) -> AuthorityKey {
        AuthorityKey {
            name: self.name.clone(),
            epoch: self.epoch,
            verify: self.verify.into(),
            exchange: self.exchange.into(),
        }
    }
}

/// An authority as its aggregator lists it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ListedAuthority {
    /// Address at which the aggregator reaches the authority.
    pub url: String,
    /// Its id.
    pub name: Name,
    /// Epoch of its keys.
    pub epoch: u32,
    /// Its signature key.
    pub verify: Hex32,
    /// Its key for key agreement.
    pub exchange: Hex32,
}

/// The identity of an aggregator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AggregatorInfo {
    /// Tenant it serves.
    pub tenant: Name,
    /// Its signature key.
    pub verify: Hex32,
    /// The authorities of its jobs.
    pub authorities: Vec<ListedAuthority>,
    /// Its clock, in milliseconds since 1970; absent where a service does not tell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub now_ms: Option<u64>,
}

/// The submission formats that a service accepts. The service returns them in one object with [`AuthorityInfo`] or
/// [`AggregatorInfo`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AcceptedSubmissions {
    /// Newest supported version of the submission header: 1, 2 with an extension, or 3 whose table version marks a small change.
    #[serde(default = "first_form")]
    pub submit_header: u16,
}

impl AcceptedSubmissions {
    /// What this version accepts.
    pub const CURRENT: Self = Self { submit_header: 3 };

    /// Whether a header may have an extension.
    #[must_use]
    pub const fn takes_extensions(self) -> bool {
        self.submit_header >= 2
    }
}

/// What services accept that do not say so.
const fn first_form() -> u16 {
    1
}

/// A service's description of itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ServiceAnswer<T> {
    /// Identity of the service.
    #[serde(flatten)]
    pub info: T,
    /// Submission formats that the service accepts.
    #[serde(flatten)]
    pub accepts: AcceptedSubmissions,
}

impl<T> ServiceAnswer<T> {
    /// The answer of a service of this version.
    pub const fn current(info: T) -> Self {
        Self { info, accepts: AcceptedSubmissions::CURRENT }
    }
}

/// The optional protocols that a service supports. The service returns them in one object with its [`ServiceAnswer`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
#[doc(hidden)]
pub struct ServiceFeatures {
    /// Whether the service supports sealed trees. An aggregator does if it has at least two authorities that support them.
    /// Older services omit it.
    #[serde(default)]
    pub sealed_trees: bool,
    /// The latest `edition` of sealed trees that the service supports. An aggregator names the latest that its authorities
    /// support too. Services that omit it support edition 5.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sealed_edition: Option<u8>,
}

impl ServiceFeatures {
    /// Returns the latest edition of sealed trees that both the service and this version support.
    #[must_use]
    pub fn find_sealed_edition(&self) -> Option<u8> {
        let edition = self.sealed_edition.unwrap_or(SEALED_EDITION);
        self.sealed_trees.then(|| edition.clamp(SEALED_EDITION, LAST_EDITION))
    }
}

/// A service's identity with its features.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
#[doc(hidden)]
pub struct WithFeatures<T> {
    /// Identity of the service.
    #[serde(flatten)]
    pub info: T,
    /// Optional protocols that the service supports.
    #[serde(flatten)]
    pub features: ServiceFeatures,
}

impl<T> WithFeatures<T> {
    /// Adds the features of a service of this version.
    pub const fn current(info: T, sealed_trees: bool) -> Self {
        Self::with_edition(info, if sealed_trees { Some(LAST_EDITION) } else { None })
    }

    /// Adds the features of a service that supports sealed trees up to an edition, or none.
    pub const fn with_edition(info: T, sealed_edition: Option<u8>) -> Self {
        let sealed_trees = sealed_edition.is_some();
        Self { info, features: ServiceFeatures { sealed_trees, sealed_edition } }
    }
}

/// The response to a request that created a job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct JobCreated {
    /// Its id.
    pub job: Hex32,
}

/// A party's offer to take part in jobs. The party repeats it about once a second, because the aggregator soon drops
/// silent parties.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Offer {
    /// Name of the party.
    pub party: Name,
    /// Jobs that the party can take part in, at most [`MAX_OFFERS`](super::MAX_OFFERS).
    #[schema(max_items = 256)]
    pub jobs: Vec<Hex32>,
}

/// The body of `POST /v1/packages`, which returns the packages of several jobs at once.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct PackagesRequest {
    /// Ids of the jobs.
    #[schema(max_items = 256)]
    pub jobs: Vec<Hex32>,
}

/// The response to an [`Offer`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Offered {
    /// The job to join now, because it has enough parties with this one. Absent if there is no such job.
    #[serde(default)]
    pub job: Option<Hex32>,
}

/// A problem document (RFC 9457), as far as clients use it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProblemBody {
    /// Stable code.
    #[serde(default)]
    pub code: String,
    /// A sentence for people.
    #[serde(default)]
    pub detail: String,
    /// Parties it is about, without blame.
    #[serde(default)]
    pub concerns: Vec<Name>,
}
