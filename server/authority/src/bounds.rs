//! `POST /v1/jobs/{job}/bounds`: answers a party's proof of its bound. The answer is deterministic, so nothing is stored.

use axum::body::Bytes;
use axum::extract::{Path, State};
use quorate_protocols::continuity::check_own_keys;
use quorate_protocols::round::authority::AuthorityJob;
use quorate_protocols::round::bound::BoundQuery;
use quorate_protocols::wire::decode;
use quorate_service::driver::Failure;
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::SharedAuthority;

pub(crate) async fn answer(
    State(authority): State<SharedAuthority>,
    Path(job): Path<String>,
    body: Bytes,
) -> Answer {
    let job = routes::job_id(&job)?;
    let authority = authority.of(&job).await;
    let query: BoundQuery = decode(&body)?;
    let look = |machine: &AuthorityJob| machine.manifest().clone();
    let manifest = authority.driver.read(&job, look).await?;
    let (parties, identity) = (authority.parties(), authority.driver.shared_identity());
    let name = authority.config.name.clone();
    let answered = quorate_runtime::ports::compute(move || {
        check_own_keys(parties.first_epoch, &manifest, &name)?;
        query.answer(&manifest, (&name, &*identity), &*parties)
    });
    match answered.await.map_err(|_| Failure::Interrupted)? {
        Ok(answer) => routes::packed(&answer),
        Err(rejection) => {
            authority.driver.log_refusal(&job, &rejection).await?;
            Err(rejection.into())
        }
    }
}
