//! `GET /v1/authority`: the name and public keys of this authority; and by which signatures they followed
//! earlier ones.

use axum::Json;
use axum::extract::State;
use quorate_client::api::{AuthorityInfo, ServiceAnswer};
use quorate_client::clock::now_ms;

use super::{SharedAuthority, epochs};
use crate::http::problem::Answer;
use crate::routes;

pub(crate) async fn about(
    State(authority): State<SharedAuthority>,
) -> Json<ServiceAnswer<AuthorityInfo>> {
    let identity = authority.driver.identity();
    Json(ServiceAnswer::current(AuthorityInfo {
        name: authority.config.name.clone(),
        tenant: authority.config.tenant.clone(),
        epoch: authority.driver.epoch(),
        verify: identity.verify_key().into(),
        exchange: identity.exchange_key().into(),
        now_ms: Some(now_ms()),
    }))
}

/// `GET /v1/authority/successions`, oldest first.
pub(crate) async fn successions(State(authority): State<SharedAuthority>) -> Answer {
    routes::packed(&epochs::successions(authority.driver.store()).await?)
}
