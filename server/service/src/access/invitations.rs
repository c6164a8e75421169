//! Invitations of an authority: who may enrol keys under which name, for which organisation, until when.
//!
//! The secret of an invitation never travels with a request. Using one up and storing the keys is one
//! commit; the same keys may ask again, so that a lost answer does not burn the line.

use std::collections::BTreeSet;

use axum::http::{HeaderMap, StatusCode};
use quorate_crypto::merkle::hash_parts;
use quorate_protocols::job::RosterEntry;
use quorate_protocols::wire::{Name, encode};
use quorate_runtime::clock::{now_ms, os_rng};
use quorate_runtime::invitations::{
    INVITATION_HEADER, Invitation, InvitationLine, Invited, proves, read_proof,
};
use quorate_runtime::store::{Batch, Store};
use rand_core::Rng as _;
use serde::{Deserialize, Serialize};
use zeroize::Zeroize;

use super::{AccessGuard, Principal};
use crate::http::Problem;

/// Kind of the records, by id; sealed where the store has a key.
const INVITATION: &str = "invitation";

/// An invitation as it is stored.
#[derive(Serialize, Deserialize)]
struct StoredInvitation {
    role: Invited,
    name: Name,
    organisation: Name,
    expires_s: u64,
    epoch: u32,
    /// Whether keys of a later epoch take the place of known ones without their signature.
    replace: bool,
    secret: String,
    /// A hash of the keys that used it.
    used: Option<String>,
    /// The token or login that created it. Earlier versions did not store this.
    #[serde(default)]
    by: Option<String>,
}

impl Drop for StoredInvitation {
    fn drop(&mut self) {
        self.secret.zeroize();
    }
}

/// What an invitation allows, once its proof was checked.
pub struct Granted {
    pub role: Invited,
    pub organisation: Name,
    pub replace: bool,
    pub epoch: u32,
    /// Whether these keys have used it before: then it admits nobody, and its answer is repeated.
    pub spent: bool,
    id: String,
    stored: StoredInvitation,
}

impl Granted {
    /// The write that uses the invitation up for these keys.
    pub fn spend(mut self, batch: Batch, entry: &RosterEntry) -> Batch {
        self.stored.used = Some(mark(entry));
        let record = serde_json::to_vec(&self.stored).unwrap_or_default();
        batch.put_record(INVITATION, &self.id, record)
    }
}

fn mark(entry: &RosterEntry) -> String {
    hash_parts("quorate/invited-keys/1", &[&encode(entry)]).to_string()
}

/// The invitations of one service.
pub struct Invitations;

impl Invitations {
    /// A new invitation, as a line, and the write that stores it.
    pub fn make(
        (guard, by): (&AccessGuard, &Principal),
        (role, name, organisation): (Invited, Name, Name),
        (expires_s, epoch, replace): (u64, u32, bool),
    ) -> (InvitationLine, Batch) {
        let (mut id, mut secret) = ([0; 8], [0; 16]);
        os_rng().fill_bytes(&mut id);
        os_rng().fill_bytes(&mut secret);
        let stored = StoredInvitation {
            role,
            name: name.clone(),
            organisation: organisation.clone(),
            expires_s,
            epoch,
            replace,
            secret: hex::encode(secret),
            used: None,
            by: Some(by.name()),
        };
        let record = serde_json::to_vec(&stored).unwrap_or_default();
        let batch = Batch::new().insert_new_record(INVITATION, &hex::encode(id), record);
        let invitation =
            Invitation::new((role, name, organisation), expires_s, epoch, (id, secret));
        (InvitationLine::Invitation(guard.service().clone(), invitation), batch)
    }

    /// The writes after which no unused line for this name counts any more, but perhaps the one `kept`.
    pub async fn end(
        store: &Store,
        (role, name): (Invited, &Name),
        kept: Option<&Granted>,
    ) -> Result<Batch, Problem> {
        let is_meant = |id: &str, stored: &StoredInvitation| {
            stored.role == role && stored.name == *name && kept.is_none_or(|kept| kept.id != id)
        };
        Ok(Self::end_unused(store, is_meant).await?.0)
    }

    /// Returns the writes that end the unused invitations of some `creators`, and the names that were invited. Invitations
    /// whose creator is unknown end, too, and so do those for the names in `invited`.
    pub(super) async fn end_created_by(
        store: &Store,
        creators: &[&str],
        invited: &BTreeSet<String>,
    ) -> Result<(Batch, Vec<Name>), Problem> {
        let is_meant = |_: &str, stored: &StoredInvitation| {
            stored.expires_s > now_ms() / 1000
                && (stored.by.as_deref().is_none_or(|by| creators.contains(&by))
                    || invited.contains(stored.name.as_str()))
        };
        Self::end_unused(store, is_meant).await
    }

    /// Returns the writes that end all unused invitations, and the names that were invited.
    pub async fn end_all(store: &Store) -> Result<(Batch, Vec<Name>), Problem> {
        Self::end_unused(store, |_, stored| stored.expires_s > now_ms() / 1000).await
    }

    /// Returns the writes that end the unused invitations that `is_meant` selects by id and content, and their names.
    async fn end_unused(
        store: &Store,
        is_meant: impl Fn(&str, &StoredInvitation) -> bool + Send,
    ) -> Result<(Batch, Vec<Name>), Problem> {
        let (mut batch, mut names) = (Batch::new(), Vec::new());
        for (id, record) in store.list_records(INVITATION, "").await? {
            let mut stored: StoredInvitation =
                serde_json::from_slice(&record).map_err(|error| Problem::internal(&error))?;
            if stored.used.is_none() && is_meant(&id, &stored) {
                stored.expires_s = 0;
                let record = serde_json::to_vec(&stored).unwrap_or_default();
                batch = batch.put_record(INVITATION, &id, record);
                names.push(stored.name.clone());
            }
        }
        Ok((batch, names))
    }

    /// What the invitation in the headers allows whoever sends this body, which enrols `entry`; `None`
    /// without one.
    pub async fn granted(
        store: &Store,
        headers: &HeaderMap,
        body: &[u8],
        entry: &RosterEntry,
    ) -> Result<Option<Granted>, Problem> {
        let Some(proof) = headers.get(INVITATION_HEADER) else { return Ok(None) };
        let refuse = |code, why: &str| Err(Problem::new(StatusCode::FORBIDDEN, code, why));
        let Some((id, tag)) = proof.to_str().ok().and_then(read_proof) else {
            return refuse("INVITATION_ALTERED", "the proof of the invitation is malformed");
        };
        let id = hex::encode(id);
        let Some(record) = store.get_record(INVITATION, &id).await? else {
            let why = "this service did not issue the invitation; an invitation is valid only at the service that issued it";
            return refuse("INVITATION_FOREIGN", why);
        };
        let stored: StoredInvitation =
            serde_json::from_slice(&record).map_err(|error| Problem::internal(&error))?;
        let mut secret = [0; 16];
        hex::decode_to_slice(&stored.secret, &mut secret).map_err(|e| Problem::internal(&e))?;
        let proven = proves(&secret, body, &tag);
        secret.zeroize();
        if !proven {
            let why = "the invitation was altered, or the request was modified in transit";
            return refuse("INVITATION_ALTERED", why);
        }
        if stored.name != entry.party {
            let why = format!("this invitation is for {}, not {}", stored.name, entry.party);
            return refuse("INVITATION_FOREIGN", &why);
        }
        match &stored.used {
            // Its answer was lost, or it joins once more with its keys.
            Some(used) if *used == mark(entry) => {}
            Some(_) => {
                let why = "this invitation was already used with other keys; ask the operator for a new one";
                return refuse("INVITATION_USED", why);
            }
            None if now_ms() / 1000 >= stored.expires_s => {
                let why = "the invitation has expired, or was replaced or revoked; ask the operator for a new one";
                return refuse("INVITATION_EXPIRED", why);
            }
            None => {}
        }
        let spent = stored.used.is_some();
        let (role, replace, epoch) = (stored.role, stored.replace, stored.epoch);
        let organisation = stored.organisation.clone();
        Ok(Some(Granted { role, organisation, replace, epoch, spent, id, stored }))
    }
}
