//! Implements `POST /v1/positions`, at which parties and the aggregator exchange
//! [positions](StorePosition) with the authority.

use axum::Extension;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::StatusCode;
use quorate_protocols::internal::{PositionAnswer, PositionQuery, StorePosition};
use quorate_protocols::wire::{Signed, decode, encode};
use quorate_runtime::caller::Subject;
use quorate_runtime::store::{Batch, StoreError};
use quorate_service::access::{Principal, PrincipalDirectory as _};
use quorate_service::http::Problem;
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::records::HELD_POSITION;
use super::{SharedAuthority, losses};

pub(super) async fn exchange(
    State(authority): State<SharedAuthority>,
    Extension(principal): Extension<Principal>,
    body: Bytes,
) -> Answer {
    let PositionQuery { key, position, checkpoints } = decode(&body)?;
    // A position shows how many jobs its party has had.
    if let Principal::Peer(subject) = &principal
        && authority.key(subject, false).await? != Some(key)
    {
        let why = format!("{subject} may ask only for the position of its own key");
        return Err(Problem::new(StatusCode::FORBIDDEN, "FORBIDDEN", why));
    }
    let newest = authority.log.check_known(&checkpoints).await?;
    let new = position.map(|signed| signed.verify(&key)).transpose()?;
    let (store, place) = (authority.log.store(), hex::encode(key.0));
    let position = loop {
        let record = store.get_record(HELD_POSITION, &place).await?;
        let held = record.as_deref().map(decode::<Signed<StorePosition>>).transpose()?;
        let number = held.as_ref().map(Signed::peek).transpose()?.map(|own| own.number);
        let is_newer =
            |own: &StorePosition| own.holder == authority.config.name && Some(own.number) > number;
        let Some(new) = new.as_ref().filter(|own| is_newer(own)) else { break held };
        let keep = Batch::new().swap_record(HELD_POSITION, &place, record, encode(new.signed()));
        match store.commit(keep).await {
            Err(StoreError::Exists { .. }) => {}
            done => break done.map(|()| held)?,
        }
    };
    // The size of the newest checkpoint would show a party when others submit.
    let is_party = matches!(principal, Principal::Peer(Subject::Party(_)));
    // Without tokens, the caller may be a party. Then the next job tells.
    if matches!(principal, Principal::Peer(Subject::Aggregator)) {
        losses::note_aggregator(store).await?;
    }
    let checkpoint = (!is_party).then(|| newest.to_string());
    Ok(routes::octets(encode(&PositionAnswer { position, checkpoint })))
}
