//! `GET /v1/authority/encapsulation-key` and `POST /v1/encapsulations`: the parties'
//! [hybrid keys](quorate_protocols::round::encapsulation).

use axum::body::Bytes;
use axum::extract::State;
use axum::http::StatusCode;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::encapsulation::{Encapsulation, EncapsulationKey};
use quorate_protocols::wire::{Name, Signed, decode, decode_own, encode};
use quorate_runtime::identity::StoredIdentity;
use quorate_runtime::store::{Batch, Store};
use quorate_service::driver::Failure;
use quorate_service::http::problem::Answer;
use quorate_service::routes;

use super::members::Members;
use super::{Authority, SharedAuthority};
use crate::records::ENCAPSULATION;

fn record_key(party: &Name, (party_epoch, own_epoch): (u32, u32)) -> String {
    format!("{party}/{party_epoch}/{own_epoch}")
}

/// Notes the stored encapsulations in `members`, and gives their secrets to those `keys` that they are for.
pub(super) async fn load(
    store: &Store,
    members: &mut Members,
    keys: &[&StoredIdentity],
) -> anyhow::Result<()> {
    for (name, record) in store.list_records(ENCAPSULATION, "").await? {
        let [party, theirs, ours] = Vec::from_iter(name.split('/'))[..] else {
            anyhow::bail!("the record {name} is damaged")
        };
        members.note_hybrid(&Name::new(party)?, (theirs.parse()?, ours.parse()?));
        // A recovery keeps only the names of these records.
        if record.is_empty() {
            continue;
        }
        let sent = decode_own::<Signed<Encapsulation>>(&record)?.peek()?;
        if let Some(keys) = keys.iter().find(|keys| keys.identity.exchange_key() == sent.authority)
        {
            keys.identity.add_hybrid(&sent.entry.exchange, sent.open(&keys.identity)?);
        }
    }
    Ok(())
}

pub(crate) async fn key(State(authority): State<SharedAuthority>) -> Answer {
    routes::packed(&EncapsulationKey::sign(authority.driver.identity()))
}

pub(crate) async fn receive(
    State(authority): State<SharedAuthority>,
    body: Bytes,
) -> Answer<StatusCode> {
    let signed: Signed<Encapsulation> = decode(&body)?;
    // A task of its own, so that the store and the keys in memory change together.
    let task = quorate_runtime::ports::spawn(async move { keep(&authority, &signed).await });
    task.await.map_err(|_| Failure::Interrupted)??;
    Ok(StatusCode::NO_CONTENT)
}

async fn keep(authority: &Authority, signed: &Signed<Encapsulation>) -> Answer<()> {
    let _one_at_a_time = authority.enrolling.lock().await;
    let (identity, own_epoch) = (authority.driver.identity(), authority.driver.epoch());
    let sent = Encapsulation::verify(signed, &*authority.parties())?;
    let (secret, record) = (sent.open(identity)?, encode(signed));
    let name = record_key(&sent.entry.party, (sent.entry.epoch, own_epoch));
    let known = authority.driver.store().get_record(ENCAPSULATION, &name).await?;
    if known.is_some_and(|known| known != record) {
        let why = "these keys have another encapsulation; run `quorate key rotate`";
        return Err(Rejection::new(Code::Duplicate, why).into());
    }
    let batch = Batch::new().put_record(ENCAPSULATION, &name, record);
    authority
        .change(batch, |members| {
            members.note_hybrid(&sent.entry.party, (sent.entry.epoch, own_epoch))
        })
        .await?;
    identity.add_hybrid(&sent.entry.exchange, secret);
    Ok(())
}
