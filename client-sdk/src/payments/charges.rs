//! Fetches the other authorities' charges of a model version (W22).

use quorate_protocols::internal::ChargeRequest;
use quorate_protocols::pv4fad::PaymentsJob;
use quorate_protocols::pv4fad::messages::RelayedMessage;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::wire::{decode, encode};

use crate::error::PartyError;
use crate::horizontal::job::JoinedJob;
use crate::transport::{Ask, CallError};

/// The longest signed charge, in bytes.
const MAX_CHARGE_BYTES: usize = 1024;

/// Returns why the party must not handle `message`: it fixes or opens counts that an authority has not charged.
pub(super) async fn require_charges(
    run: &JoinedJob<'_>,
    job: &PaymentsJob,
    message: &RelayedMessage,
) -> Result<Result<(), Rejection>, PartyError> {
    let request = ChargeRequest::find(job, message).filter(|_| run.manifest.authorities.len() > 1);
    let Some(request) = request else { return Ok(Ok(())) };
    let trusted = run.peers.trusted();
    let mut charges = Vec::new();
    for authority in ChargeRequest::list_authorities(&run.manifest) {
        let name = &authority.name;
        let Some(pinned) = trusted.authorities.iter().find(|pinned| pinned.key.name == *name)
        else {
            let why =
                format!("authority {name} is retired, and cannot charge this job; train again");
            return Ok(Err(Rejection::new(Code::KeysRetired, why)));
        };
        let peer = format!("authority {name}");
        let ask = Ask::post(format!("{}/v1/jobs/{}/charges", pinned.url, run.id), encode(&request));
        match run.peers.http.insist(&peer, &ask, MAX_CHARGE_BYTES).await {
            Ok(answer) => charges.extend(decode(&answer).ok()),
            Err(CallError::Refused { problem, .. }) => {
                let code = Code::parse(&problem.code).unwrap_or(Code::BadPromises);
                let why = format!("{peer} refuses to charge the training: {}", problem.detail);
                return Ok(Err(Rejection::new(code, why)));
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(request.check(&run.manifest, job, &charges))
}
