//! `GET /v1/authority`: the name and public keys of this authority; and by which signatures they followed
//! earlier ones.

use axum::Json;
use axum::extract::State;
use quorate_client::api::{AuthorityInfo, ServiceAnswer};
use quorate_client::clock::now_ms;
use serde::Serialize;

use super::{SharedAuthority, epochs};
use crate::http::problem::Answer;
use crate::routes;

/// An authority's description of itself, with the state of its recovery.
#[derive(Debug, Serialize)]
pub(crate) struct AuthorityDescription {
    #[serde(flatten)]
    answer: ServiceAnswer<AuthorityInfo>,
    /// Whether the authority rejects jobs until its operator completes a recovery.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    needs_review: bool,
}

pub(crate) async fn about(State(authority): State<SharedAuthority>) -> Json<AuthorityDescription> {
    let identity = authority.driver.identity();
    let answer = ServiceAnswer::current(AuthorityInfo {
        name: authority.config.name.clone(),
        tenant: authority.config.tenant.clone(),
        epoch: authority.driver.epoch(),
        verify: identity.verify_key().into(),
        exchange: identity.exchange_key().into(),
        now_ms: Some(now_ms()),
    });
    let needs_review = authority.accounts_closed || !authority.review_findings().is_empty();
    Json(AuthorityDescription { answer, needs_review })
}

/// `GET /v1/authority/successions`, oldest first.
pub(crate) async fn successions(State(authority): State<SharedAuthority>) -> Answer {
    routes::packed(&epochs::successions(authority.driver.store()).await?)
}
