//! Who is enrolled at this authority, for which organisation; and the routes to see and remove them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, PoisonError};

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::{Extension, Json};
use quorate_crypto::keys::VerifyKey;
use quorate_protocols::job::RosterEntry;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::authority::Directory;
use quorate_protocols::wire::{Name, decode, encode};
use quorate_runtime::api::ListedParty;
use quorate_runtime::clock::now_ms;
use quorate_runtime::invitations::Invited;
use quorate_runtime::store::{AuditRecord, Batch, Store};
use quorate_service::access::{Invitations, Principal};
use quorate_service::http::problem::Answer;
use quorate_service::routes;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{Authority, SharedAuthority};
use crate::records::{INVITED_AGGREGATOR, MEMBER, PARTY};

/// What is known of a party besides its keys.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct MemberDetails {
    organisation: Name,
    enrolled_ms: u64,
    #[serde(default)]
    removed: bool,
    /// Whether its keys come from a backup, and no operator has confirmed them.
    #[serde(default)]
    is_unconfirmed: bool,
}

impl MemberDetails {
    fn put(&self, batch: Batch, party: &Name) -> Batch {
        batch.put_record(MEMBER, party.as_str(), serde_json::to_vec(self).unwrap_or_default())
    }
}

/// Adds the write that marks the keys of a recovered party as unconfirmed. Parties of the first format have no `record`.
pub(super) fn put_unconfirmed(
    batch: Batch,
    party: &Name,
    record: Option<&[u8]>,
) -> serde_json::Result<Batch> {
    let known = record.map(serde_json::from_slice).transpose()?;
    let known = known.unwrap_or_else(|| Members::default().details(party));
    Ok(MemberDetails { is_unconfirmed: true, ..known }.put(batch, party))
}

/// Returns whether the `record` of a party's details marks it as removed.
pub(super) fn was_removed(record: &[u8]) -> bool {
    serde_json::from_slice(record).is_ok_and(|details: MemberDetails| details.removed)
}

/// The parties of an authority.
#[derive(Clone, Debug, Default)]
pub(super) struct Members {
    keys: BTreeMap<Name, RosterEntry>,
    about: BTreeMap<Name, MemberDetails>,
    /// The epochs of the party and of this authority in each encapsulation.
    hybrid: BTreeMap<Name, BTreeSet<(u32, u32)>>,
    /// The key of the aggregator that was invited.
    pub(super) aggregator: Option<VerifyKey>,
    /// The first epoch of this authority's own keys whose jobs go on.
    pub(super) first_epoch: u32,
}

impl Members {
    pub(super) async fn load(store: &Store, first_epoch: u32) -> anyhow::Result<Self> {
        let mut members = Self { first_epoch, ..Self::default() };
        for (_, value) in store.list_records(PARTY, "").await? {
            let entry: RosterEntry = decode(&value)?;
            members.keys.insert(entry.party.clone(), entry);
        }
        for (name, value) in store.list_records(MEMBER, "").await? {
            members.about.insert(Name::new(&name)?, serde_json::from_slice(&value)?);
        }
        if let Some(key) = store.get_record(INVITED_AGGREGATOR, "").await? {
            members.aggregator = Some(decode(&key)?);
        }
        Ok(members)
    }

    /// The keys of a party, whether it was removed or not.
    pub(super) fn keys_of(&self, party: &Name) -> Option<&RosterEntry> {
        self.keys.get(party)
    }

    pub(super) fn note_hybrid(&mut self, party: &Name, epochs: (u32, u32)) {
        self.hybrid.entry(party.clone()).or_default().insert(epochs);
    }

    pub(super) fn is_removed(&self, party: &Name) -> bool {
        self.about.get(party).is_some_and(|member| member.removed)
    }

    pub(super) fn is_unconfirmed(&self, party: &Name) -> bool {
        self.about.get(party).is_some_and(|member| member.is_unconfirmed)
    }

    /// Returns the parties that wait for the review after a recovery.
    pub(super) fn unconfirmed(&self) -> impl Iterator<Item = &Name> {
        self.names().filter(|party| self.is_unconfirmed(party))
    }

    /// Adds the write that confirms the keys of a party, or removes the party.
    pub(super) fn put_review(&self, batch: Batch, party: &Name, is_kept: bool) -> Batch {
        let known = self.details(party);
        MemberDetails { removed: !is_kept, is_unconfirmed: !is_kept, ..known }.put(batch, party)
    }

    /// Adds the write that makes another authority's organisation of a party the default of its first invitation here.
    pub(super) fn put_expected(&self, batch: Batch, listed: &ListedParty) -> Batch {
        let ListedParty { party, organisation, .. } = listed;
        if self.keys.contains_key(party) || party == organisation {
            return batch;
        }
        MemberDetails { organisation: organisation.clone(), ..self.details(party) }
            .put(batch, party)
    }

    fn details(&self, party: &Name) -> MemberDetails {
        self.about.get(party).cloned().unwrap_or_else(|| MemberDetails {
            organisation: party.clone(),
            enrolled_ms: 0,
            removed: false,
            is_unconfirmed: false,
        })
    }

    /// The names that take part.
    pub(super) fn names(&self) -> impl Iterator<Item = &Name> {
        self.keys.keys().filter(|party| !self.is_removed(party))
    }

    pub(super) fn listed(&self) -> Vec<ListedParty> {
        let listed = |entry: &RosterEntry| ListedParty {
            party: entry.party.clone(),
            organisation: self.organisation(&entry.party),
            epoch: entry.epoch,
            verify: entry.verify.into(),
            enrolled_ms: self
                .about
                .get(&entry.party)
                .map(|member| member.enrolled_ms)
                .filter(|ms| *ms > 0),
            removed: self.is_removed(&entry.party),
        };
        self.keys.values().map(listed).collect()
    }
}

impl Directory for Members {
    fn enrolled(&self, party: &Name) -> Option<RosterEntry> {
        self.keys.get(party).filter(|_| !self.is_removed(party)).cloned()
    }

    fn organisation(&self, party: &Name) -> Name {
        self.about.get(party).map_or(party, |member| &member.organisation).clone()
    }

    fn first_epoch(&self) -> u32 {
        self.first_epoch
    }

    fn was_hybrid(&self, party: &RosterEntry, own_epoch: u32) -> bool {
        let mut pairs = self.hybrid.get(&party.party).into_iter().flatten();
        pairs.any(|(theirs, ours)| *theirs <= party.epoch && *ours <= own_epoch)
    }
}

impl Authority {
    /// Commits a change of the members with `batch`, and then makes it here. The caller holds `enrolling`.
    pub(super) async fn change(
        &self,
        batch: Batch,
        change: impl FnOnce(&mut Members),
    ) -> Result<(), quorate_runtime::store::StoreError> {
        self.driver.store().commit(batch).await?;
        let mut members = self.parties.write().unwrap_or_else(PoisonError::into_inner);
        change(Arc::make_mut(&mut members));
        Ok(())
    }

    /// Enrols keys, for `organisation` if an invitation named one.
    pub(super) async fn admit(
        &self,
        batch: Batch,
        entry: &RosterEntry,
        organisation: Option<Name>,
    ) -> Result<(), quorate_runtime::store::StoreError> {
        let known = self.parties().about.get(&entry.party).cloned();
        let organisation = organisation.or_else(|| known.map(|member| member.organisation));
        let organisation = organisation.unwrap_or_else(|| entry.party.clone());
        let member = MemberDetails {
            organisation,
            enrolled_ms: now_ms(),
            removed: false,
            is_unconfirmed: false,
        };
        let audit_event = self.fact(
            "party.enrolled",
            json!({ "party": entry.party, "epoch": entry.epoch, "organisation": member.organisation }),
        );
        tracing::info!(party = %entry.party, epoch = entry.epoch, "enrolled");
        let record = serde_json::to_vec(&member).unwrap_or_default();
        let batch = batch
            .put_record(PARTY, entry.party.as_str(), encode(entry))
            .put_record(MEMBER, entry.party.as_str(), record)
            .fact(audit_event);
        self.change(batch, |members| {
            members.keys.insert(entry.party.clone(), entry.clone());
            members.about.insert(entry.party.clone(), member);
        })
        .await
    }

    /// Whether these are the keys that count for a name now.
    pub(super) fn is_current(&self, role: Invited, entry: &RosterEntry) -> bool {
        let members = self.parties();
        match role {
            Invited::Aggregator => members.aggregator == Some(entry.verify),
            Invited::Party => members.enrolled(&entry.party).as_ref() == Some(entry),
        }
    }

    /// Knows the aggregator by this key from now on: no other can have a job signed off.
    pub(super) async fn admit_aggregator(
        &self,
        batch: Batch,
        entry: &RosterEntry,
    ) -> Result<(), quorate_runtime::store::StoreError> {
        let audit_event =
            self.fact("aggregator.enrolled", json!({ "key": hex::encode(entry.verify.0) }));
        let batch =
            batch.put_record(INVITED_AGGREGATOR, "", encode(&entry.verify)).fact(audit_event);
        self.change(batch, |members| members.aggregator = Some(entry.verify)).await
    }

    pub(super) fn fact(&self, predicate: &str, body: serde_json::Value) -> AuditRecord {
        let actor = self.config.name.to_string();
        AuditRecord {
            at_ms: now_ms(),
            job: String::new(),
            actor,
            predicate: predicate.to_owned(),
            body,
        }
    }
}

/// `GET /v1/parties`.
pub(super) async fn list(State(authority): State<SharedAuthority>) -> Json<Vec<ListedParty>> {
    Json(authority.parties().listed())
}

/// `DELETE /v1/parties/{party}`: nothing that it contributes is opened any more, since every authority must
/// promise.
pub(super) async fn remove(
    State(authority): State<SharedAuthority>,
    Extension(principal): Extension<Principal>,
    Path(party): Path<String>,
) -> Answer<StatusCode> {
    let party = routes::name(&party)?;
    let _one_at_a_time = authority.enrolling.lock().await;
    let members = authority.parties();
    let store = authority.driver.store();
    let lines = Invitations::end(store, (Invited::Party, &party), None).await?;
    if members.keys_of(&party).is_none() {
        if lines.is_empty() {
            let why = format!(
                "no party {party} is enrolled or invited here; `quorate party list` shows all parties"
            );
            return Err(Rejection::new(Code::UnknownParty, why).into());
        }
        let about = json!({ "name": party, "by": principal.name() });
        store.commit(lines.fact(authority.fact("invitation.revoked", about))).await?;
        return Ok(StatusCode::NO_CONTENT);
    }
    let member = MemberDetails { removed: true, ..members.details(&party) };
    let audit_event =
        authority.fact("party.removed", json!({ "party": party, "by": principal.name() }));
    let batch = member.put(lines, &party).fact(audit_event);
    authority.change(batch, |members| drop(members.about.insert(party, member))).await?;
    Ok(StatusCode::NO_CONTENT)
}
