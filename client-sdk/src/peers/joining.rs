//! Joining services by the lines that their operators printed: a party its authorities and the aggregator,
//! the aggregator its authorities.
//!
//! What a line says of a service is kept in the store, so that later commands need no address. A line may
//! be given again, and a later one replaces what an earlier one said.

use std::path::Path;

use quorate_crypto::keys::VerifyKey;
use quorate_protocols::continuity::follow;
use quorate_protocols::enrol::{Enroll, EnrollRequest, Enrolled};
use quorate_protocols::machine::AuditEvent;
use quorate_protocols::wire::{Name, Signed, decode, encode};
use quorate_runtime::internal::StoreOwner;
use quorate_runtime::internal::joining::leave_address;

use super::keys::{self, PinnedAuthority};
use super::positions::close_store;
use crate::caller::Subject;
use crate::error::PartyError;
use crate::identity::{StoredIdentity, load_or_create_identity};
use crate::invitations::{
    INVITATION_HEADER, Invitation, InvitationLine, Invited, KnownService, ServiceKind,
};
use crate::machine::log_line;
use crate::store::{Batch, DATABASE, Store, StoreError, StoreOptions};
use crate::transport::{Ask, CallError, Transport};
pub use quorate_runtime::internal::joining::{SERVICE, keep, services};

/// The record of the aggregator's keys in its own store.
const AGGREGATOR: &str = "aggregator";

/// Trusts the services that lines have named, as they said.
///
/// # Errors
/// [`PartyError::Call`], failures of the store.
pub async fn trust(store: &Store, http: &Transport) -> Result<Vec<KnownService>, PartyError> {
    let services = services(store).await?;
    for service in &services {
        http.connections().trust(service)?;
    }
    Ok(services)
}

/// Who joined, and what.
#[derive(Clone, Debug)]
pub struct JoinedDeployment {
    /// The name under which the invitations are; `None` when the lines only told addresses.
    pub name: Option<Name>,
    /// The services of these lines.
    pub services: Vec<KnownService>,
}

/// Opens a party's store. One that is older than its witness knows it is taken up, and gets new keys when the
/// party connects: it no longer knows what it gave away.
pub(crate) async fn open(dir: &Path, how: &StoreOptions) -> Result<Store, StoreError> {
    match StoreOwner::Party.open(dir, how).await {
        Err(error @ StoreError::RolledBack(..)) => {
            tracing::warn!(%error, "replacing the keys of this store");
            Store::open_with(dir, &StoreOptions { older: true, ..how.clone() }).await
        }
        opened => opened,
    }
}

/// Whose store this is, and what it has joined; nothing where there is no store.
///
/// # Errors
/// Failures of the store, among them that the party runs.
pub async fn known(dir: &Path, how: &StoreOptions) -> Result<JoinedDeployment, PartyError> {
    if !dir.join(DATABASE).is_file() {
        return Ok(JoinedDeployment { name: None, services: Vec::new() });
    }
    let store = open(dir, how).await?;
    let joined =
        JoinedDeployment { name: keys::party_of(&store).await?, services: services(&store).await? };
    store.close().await;
    Ok(joined)
}

fn foreign(why: String) -> PartyError {
    PartyError::Config(format!("INVITATION_FOREIGN: {why}"))
}

/// For whom the invitations among the lines are: one name, of one kind.
fn invited(lines: &[InvitationLine]) -> Result<Option<(Invited, Name, u32)>, PartyError> {
    let mut whom: Option<(Invited, Name, u32)> = None;
    for line in lines {
        let invitation = match line {
            InvitationLine::Invitation(_, invitation) => invitation,
            InvitationLine::Address(_) => continue,
            InvitationLine::Token(..) => {
                let why = "this is a token (use it with --token); joining requires an invitation from `quorate invite`";
                return Err(PartyError::Config(why.to_owned()));
            }
        };
        let before = whom.get_or_insert((invitation.role, invitation.name.clone(), 0));
        if (before.0, &before.1) != (invitation.role, &invitation.name) {
            let why = format!(
                "the invitations are for different parties, {} and {}",
                before.1, invitation.name
            );
            return Err(foreign(why));
        }
        before.2 = before.2.max(invitation.epoch);
    }
    Ok(whom)
}

/// Joins the services of these lines with the keys in `store`, which are made on first use.
///
/// # Errors
/// [`PartyError::Config`] for lines that do not belong together or to this store; [`PartyError::Call`] with
/// the service's reason: `INVITATION_USED`, `INVITATION_EXPIRED`, `INVITATION_ALTERED`, `INVITATION_FOREIGN`.
pub async fn join(
    store: &Store,
    http: &Transport,
    lines: &[InvitationLine],
) -> Result<JoinedDeployment, PartyError> {
    let tenant = lines.first().map(|line| line.service().tenant.clone());
    if let Some(other) =
        lines.iter().map(InvitationLine::service).find(|of| Some(&of.tenant) != tenant.as_ref())
    {
        return Err(foreign(format!(
            "the invitations belong to several tenants, including {}",
            other.tenant
        )));
    }
    let whom = invited(lines)?;
    let mut batch = note_moves(store, lines).await?;
    for line in lines {
        http.connections().follow(line)?;
        batch = keep(batch, line.service());
    }
    let name = whom.as_ref().map(|(_, name, _)| name.clone());
    if let Some((role, name, epoch)) = whom {
        let own = match role {
            Invited::Party => {
                keys::pin_party(store, &name).await?;
                own_keys(store, &name, epoch).await?
            }
            Invited::Aggregator => load_or_create_identity(store, AGGREGATOR).await?,
        };
        for line in lines {
            let InvitationLine::Invitation(service, invitation) = line else { continue };
            let authority = meet(store, http, service).await?;
            let signed = enrol(http, &authority, &name, &own, invitation).await?;
            batch = batch.and(keys::forget_earlier(store, &authority.key.name).await?);
            batch = batch.and(match role {
                Invited::Party => {
                    keys::keep_hybrid_certificate((store, http), &authority, &own, &signed).await?
                }
                Invited::Aggregator => keys::keep_certificate(&authority.key.name, &signed),
            });
            let audit_event =
                AuditEvent::job("service.joined", format!("authority {}", service.name));
            batch = batch.fact(log_line("", name.as_str(), &audit_event));
        }
        let subject = match role {
            Invited::Party => Subject::Party(name),
            Invited::Aggregator => Subject::Aggregator,
        };
        http.connections().identify(subject, &own.identity);
    }
    // A party that has enrolled before needs no invitation from an authority to accept a new aggregator.
    let is_party = keys::party_of(store).await?.is_some();
    for line in lines {
        if let InvitationLine::Address(service) = line
            && service.kind == ServiceKind::Aggregator
            && is_party
        {
            let shown = keys::aggregator_key(http, &service.url).await?;
            recognised(service, &shown)?;
            batch = keys::pin_aggregator(batch, &service.verify);
        }
    }
    store.commit(batch).await?;
    let services = lines.iter().map(|line| line.service().clone()).collect();
    Ok(JoinedDeployment { name, services })
}

/// Returns the writes for the addresses that the services of these lines have left.
async fn note_moves(store: &Store, lines: &[InvitationLine]) -> Result<Batch, StoreError> {
    let (listed, mut batch) = (services(store).await?, Batch::new());
    let named = Vec::from_iter(lines.iter().map(InvitationLine::service));
    let is_named = |old: &KnownService| named.iter().any(|new| new.name == old.name);
    let stays = listed.iter().filter(|old| !is_named(old));
    let taken = Vec::from_iter(stays.chain(named.iter().copied()).map(|service| &service.url));
    for old in listed.iter().filter(|old| is_named(old) && !taken.contains(&&old.url)) {
        batch = leave_address(keys::forget_url(batch, &old.url), &old.url, &old.name);
    }
    Ok(batch)
}

/// The stored keys, or new ones where there are none or the invitation asks for a later epoch: it is for
/// somebody whose keys are lost.
///
/// Keys that work stay until every authority knows the next ones, as in a rotation, which the party goes on with
/// when it connects.
async fn own_keys(store: &Store, name: &Name, epoch: u32) -> Result<StoredIdentity, PartyError> {
    let next = keys::pending(name);
    let slot = match StoredIdentity::load(store, name.as_str()).await? {
        Some(known) if known.epoch >= epoch => return Ok(known),
        Some(_) => next.as_str(),
        None => name.as_str(),
    };
    match StoredIdentity::load(store, slot).await? {
        Some(known) if known.epoch >= epoch => Ok(known),
        _ => {
            // The authority knows the party by keys that this store lacks, and so may its jobs.
            let event = match epoch {
                0 => Batch::new(),
                _ => close_store(store, name, "an invitation replaces the party's keys").await?,
            };
            let fresh = StoredIdentity::generate(epoch);
            store.commit(fresh.put(event, slot)).await?;
            Ok(fresh)
        }
    }
}

fn recognised(service: &KnownService, shown: &VerifyKey) -> Result<(), PartyError> {
    if *shown == service.verify {
        return Ok(());
    }
    Err(foreign(format!(
        "the service at {} is not {} {}, which printed this invitation; ask its operator for a new one",
        service.url,
        service.kind.as_str(),
        service.name
    )))
}

/// Asks an authority who it is. What its line says stands above what this store has pinned, if it is a successor.
async fn meet(
    store: &Store,
    http: &Transport,
    service: &KnownService,
) -> Result<PinnedAuthority, PartyError> {
    let (authority, now_ms) = keys::ask_authority(http, &service.url).await?;
    if let Err(foreign) = recognised(service, &authority.key.verify)
        && !succeeded(http, service, &authority).await?
    {
        return Err(foreign);
    }
    let batch = super::retiring::check_name(store, http, &authority).await?;
    http.connections().meet(&service.url, authority.key.verify, now_ms);
    store.commit(keys::pin_again(batch, &authority)).await?;
    Ok(authority)
}

/// Whether these keys follow those of the line: an authority may have rotated them since it was printed.
async fn succeeded(
    http: &Transport,
    service: &KnownService,
    authority: &PinnedAuthority,
) -> Result<bool, PartyError> {
    let chain = keys::successions(http, authority).await?;
    let mut links = chain.iter().filter_map(|link| link.old().ok());
    let first = links.find(|old| old.verify == service.verify && old.name == service.name);
    Ok(first.is_some_and(|old| follow(&service.tenant, &old, &chain, &authority.key).is_ok()))
}

async fn enrol(
    http: &Transport,
    authority: &PinnedAuthority,
    name: &Name,
    own: &StoredIdentity,
    invitation: &Invitation,
) -> Result<Signed<Enrolled>, PartyError> {
    let entry = keys::entry(name, own);
    let enroll = Enroll { tenant: authority.tenant.clone(), entry: entry.clone() };
    let body = encode(&EnrollRequest::new(enroll, &own.identity, None));
    let proof = invitation.proof(&body);
    let ask = Ask::post(format!("{}/v1/enrollments", authority.url), body);
    let ask = ask.with_header(INVITATION_HEADER, proof);
    let peer = format!("authority {}", authority.key.name);
    let answer = http.insist(&peer, &ask, keys::MAX_CERTIFICATE_BYTES).await?;
    let signed: Signed<Enrolled> = decode(&answer).map_err(|e| CallError::bad_answer(&peer, &e))?;
    if keys::certifies(&signed, authority, &entry) {
        return Ok(signed);
    }
    let why = "the certificate was not issued for these keys by the inviting authority".to_owned();
    Err(CallError::BadAnswer { peer, why }.into())
}
