//! `GET /v1/authority`: the name and public keys of this authority; and by which signatures they followed
//! earlier ones.

use axum::Json;
use axum::extract::State;
use quorate_runtime::api::AuthorityInfo;
use quorate_runtime::clock::now_ms;
use quorate_runtime::internal::joining::Inheritance;
use quorate_service::http::problem::Answer;
use quorate_service::routes;
use serde::Serialize;

use super::{SharedAuthority, epochs};

/// An authority's description of itself, with the state of its recovery.
#[derive(Debug, Serialize)]
pub(crate) struct AuthorityDescription {
    #[serde(flatten)]
    answer: AuthorityInfo,
    /// Whether the authority rejects jobs until its operator completes a recovery.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    needs_review: bool,
    /// What a successor knows of the jobs before its time.
    #[serde(skip_serializing_if = "Option::is_none")]
    inheritance: Option<Inheritance>,
    /// Whether it was recovered from a backup or a copy.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    recovered: bool,
    /// The limit of each privacy budget, if the operator has set one.
    #[serde(skip_serializing_if = "Option::is_none")]
    max_epsilon: Option<f64>,
}

pub(crate) async fn about(State(authority): State<SharedAuthority>) -> Json<AuthorityDescription> {
    let identity = authority.driver.identity();
    let answer = AuthorityInfo {
        name: authority.config.name.clone(),
        tenant: authority.config.tenant.clone(),
        epoch: authority.driver.epoch(),
        verify: identity.verify_key().into(),
        exchange: identity.exchange_key().into(),
        now_ms: Some(now_ms()),
    };
    let needs_review = authority.accounts_closed || !authority.review_findings().is_empty();
    // JSON has no infinity.
    let max_epsilon = authority.ledgers.limit().map(|limit| limit.min(f64::MAX));
    let mut inheritance = authority.inheritance.clone();
    if let Some(own) = inheritance.as_mut().filter(|_| authority.is_history_incomplete) {
        own.waived_ms = now_ms();
    }
    let recovered = authority.parties().first_epoch > 0;
    Json(AuthorityDescription { answer, needs_review, inheritance, recovered, max_epsilon })
}

/// `GET /v1/authority/successions`, oldest first.
pub(crate) async fn successions(State(authority): State<SharedAuthority>) -> Answer {
    routes::packed(&epochs::successions(authority.driver.store()).await?)
}
