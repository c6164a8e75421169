//! `GET /v1/budget?delta=`: what was spent on each data set, as this authority keeps account of it.

use axum::Json;
use axum::extract::{Query, State};
use quorate_protocols::internal::BudgetQuery;
use quorate_protocols::policy::Spent;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_runtime::accountant::{Accountant, Books};
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::SharedAuthority;

pub(crate) async fn budget(
    State(authority): State<SharedAuthority>,
    Query(BudgetQuery { delta }): Query<BudgetQuery>,
) -> Answer<Json<Vec<Spent>>> {
    if !(delta > 0.0 && delta <= 0.5) {
        let why = "delta must be positive and at most 0.5";
        return Err(Rejection::new(Code::Malformed, why).into());
    }
    Ok(Json(Accountant::spent(authority.driver.store(), delta).await?))
}

/// `GET /v1/accounts`: every charge, for another authority that compares its own.
pub(crate) async fn accounts(State(authority): State<SharedAuthority>) -> Answer {
    if authority.accounts_closed {
        let why = "this authority was recovered, so its own privacy accounts are closed; compare them with another authority's \
            first (`quorate authority accounts`)";
        return Err(Rejection::new(Code::WrongState, why).into());
    }
    routes::packed(&Books::read(authority.driver.store()).await?)
}
