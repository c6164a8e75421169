//! Tells the authority that a bank has retired a payments forest.

use quorate_protocols::internal::{ForestLedger, ForestRetired};
use quorate_protocols::rejection::Code;
use quorate_protocols::wire::{MAX_MESSAGE_BYTES, Name, Signed, encode};

use super::{joining, keys};
use crate::caller::Subject;
use crate::error::PartyError;
use crate::identity::load_or_create_identity;
use crate::store::Store;
use crate::transport::{Ask, Transport};

/// Sends the signed notice, after which the authority releases no score of the forest. It can be sent again.
///
/// # Errors
/// [`PartyError::Call`] if the authority has not taken it; [`PartyError::Config`] if the store has no address for it.
pub async fn announce_retirement(
    store: &Store,
    http: &Transport,
    bank: &Name,
    ledger: &ForestLedger,
) -> Result<(), PartyError> {
    let identity = load_or_create_identity(store, bank.as_str()).await?.identity;
    joining::trust(store, http).await?;
    http.connections().identify(Subject::Party(bank.clone()), &identity);
    let unknown = || {
        PartyError::Config("this store has retired the forest's authority; once the aggregator has too, nothing scores with it".to_owned())
    };
    let name = ledger.find_authority().ok_or_else(unknown)?;
    let url = keys::find_urls(store, name).await?.pop().ok_or_else(unknown)?;
    let (authority, _) = keys::meet_authority(store, http, &url).await?;
    let training = ledger.training();
    let notice = Signed::sign(ForestRetired { training, bank: bank.clone() }, &identity);
    let route = format!("{}/v1/jobs/{training}/retirement", authority.url);
    let ask = Ask::post(route, encode(notice.signed()));
    match http.insist(&format!("authority {name}"), &ask, MAX_MESSAGE_BYTES).await {
        // A restored authority has lost the forest's tally, and scores nothing with it.
        Err(error) if error.is(Code::KeysRetired) => Ok(()),
        answer => Ok(answer.map(drop)?),
    }
}
