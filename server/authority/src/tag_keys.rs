//! `GET /v1/jobs/{job}/tag-keys/{party}`: this authority's share of the key with which parties
//! [verify totals](quorate_protocols::round::totals). Only that party can decrypt the answer.

use axum::extract::{Path, State};
use quorate_protocols::continuity::check_own_keys;
use quorate_protocols::round::authority::AuthorityJob;
use quorate_protocols::round::totals::TagKeyShare;
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::SharedAuthority;

pub(crate) async fn share(
    State(authority): State<SharedAuthority>,
    Path((job, party)): Path<(String, String)>,
) -> Answer {
    let (job, party) = (routes::job_id(&job)?, routes::name(&party)?);
    let authority = authority.of(&job).await;
    let (parties, me) = (authority.parties(), &authority.config.name);
    let issue = |machine: &AuthorityJob| {
        check_own_keys(parties.first_epoch, machine.manifest(), me)?;
        let own = (me, authority.driver.identity());
        TagKeyShare::issue(machine.manifest(), own, &*parties, &party)
    };
    routes::packed(&authority.driver.read(&job, issue).await??)
}
