//! Threshold keys: posts, shares, and the replies encrypted under them.

use std::sync::Arc;

use quorate_crypto::keys::Identity;
use quorate_crypto::secret::Secret;
use quorate_crypto::sum::SchemeError;
use quorate_crypto::threshold::{KeyPost, KeySecret};
use quorate_protocols::job::Manifest;
use quorate_protocols::rejection::{Code, Culprit, Rejection};
use quorate_protocols::round::authority::KeyMember;
use quorate_protocols::round::keying::{JobKey, Keying, PostWork};
use quorate_protocols::round::messages::reply_binding;
use quorate_protocols::wire::submission::SubmitHeader;
use rand_core::Rng as _;

use super::{EngineError, blocking};
use crate::blob::BlobReader;
use crate::clock::os_rng;

/// Checks form and proof of one reply of a threshold scheme.
///
/// # Errors
/// [`EngineError::Refused`] with [`Code::BadCiphertext`] when it is wrong; [`EngineError::Bulk`].
pub async fn verify_reply(
    manifest: &Manifest,
    key: &JobKey,
    round: u32,
    header: &SubmitHeader,
    reply: &BlobReader,
) -> Result<(), EngineError> {
    let scheme = manifest.threshold_scheme()?;
    let shape = manifest.shape(round)?;
    let binding = reply_binding(&header.label, &header.party, &header.nonce);
    let public = key.public().to_vec();
    let bytes = reply.read_range(0..reply.bulk().info().len).await?;
    let party = header.party.clone();
    blocking(move || {
        let checked =
            scheme.load(&public).and_then(|key| key.verify_reply(&shape, &binding, &bytes));
        checked.map_err(|error| {
            Rejection::new(Code::BadCiphertext, format!("the reply of {party}: {error}"))
                .blaming(Culprit::Party(party))
                .into()
        })
    })
    .await?
}

/// A participant's post of one step of a threshold key, and the secret that it keeps for its next.
///
/// `secret` is what its step before left; empty at first.
///
/// # Errors
/// [`EngineError::Scheme`] when the posts leave no way on, [`EngineError::Refused`] when they are no
/// posts of this job.
///
/// # Security
/// The secret must be on the disk before the post leaves: see [`PostWork`].
pub async fn key_post(
    manifest: &Arc<Manifest>,
    work: PostWork,
    identity: &Arc<Identity>,
    secret: KeySecret,
) -> Result<(Vec<u8>, KeySecret), EngineError> {
    let (manifest, identity) = (Arc::clone(manifest), Arc::clone(identity));
    blocking(move || {
        let PostWork { transcript, number, step } = work;
        let scheme = manifest.key_making()?;
        let keying = Keying::read(&manifest, &transcript)?;
        let mut seed = Secret::new([0; 32]);
        os_rng().fill_bytes(seed.expose_mut());
        let made = keying.with_setup(&manifest, |setup, posts| {
            // Others may have posted in this step already.
            let before: Vec<KeyPost> = posts.iter().filter(|p| p.step < step).cloned().collect();
            let me = (number, identity.as_ref());
            scheme.post(setup, usize::from(step), me, &secret, &before, &seed)
        });
        Ok(made?)
    })
    .await?
}

/// A participant's share of a complete key, from what its last step left.
///
/// # Errors
/// [`EngineError::Scheme`] when the share does not match the public key.
pub async fn key_share(
    manifest: &Arc<Manifest>,
    key: &JobKey,
    number: u32,
    identity: &Arc<Identity>,
    secret: KeySecret,
) -> Result<KeySecret, EngineError> {
    let (manifest, identity, key) = (Arc::clone(manifest), Arc::clone(identity), key.clone());
    blocking(move || {
        let scheme = manifest.key_making()?;
        let share = key.keying().with_setup(&manifest, |setup, posts| {
            scheme.share(setup, (number, identity.as_ref()), &secret, posts)
        });
        Ok(share?)
    })
    .await?
}

/// The rejection that names the sender of a wrong reply, when one is at fault in the work of
/// [`partial_to_bulk`](super::partial_to_bulk) over `members`.
///
/// # Errors
/// The error itself, when no reply is at fault.
pub fn reply_fault(error: EngineError, members: &[KeyMember]) -> Result<Rejection, EngineError> {
    let EngineError::Message { index, error: fault } = &error else {
        return Err(error);
    };
    let named = members.get(*index).filter(|_| {
        matches!(
            fault,
            SchemeError::Malformed(_) | SchemeError::BadProof | SchemeError::Length { .. }
        )
    });
    let Some(KeyMember { party, .. }) = named else {
        return Err(error);
    };
    let why = format!("the reply of {party}: {fault}");
    Ok(Rejection::new(Code::BadCiphertext, why).blaming(Culprit::Party(party.clone())))
}
