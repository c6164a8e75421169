//! Who the services are, and what they answer to all.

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
    /// The service's clock, in milliseconds since 1970.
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
    /// Its clock, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub now_ms: Option<u64>,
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
