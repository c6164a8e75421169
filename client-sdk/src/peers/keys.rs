//! A party's keys: pins of the services it deals with, enrolment, and rotation to a new epoch.
//!
//! A service's keys are trusted on first use and pinned in the party's store; other keys under the
//! same name or address are refused from then on.
//!
//! Rotation stores the new keys before the first authority hears of them and forgets the old ones
//! after the last has confirmed, so it may be interrupted anywhere and asked for again.
//!
//! A party sends an [encapsulation](quorate_protocols::round::encapsulation) with each new certificate, and stores the authority's
//! encapsulation key behind it.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_crypto::keys::{ExchangeKey, VerifyKey};
use quorate_protocols::continuity::{SignedSuccession, follow};
use quorate_protocols::enrol::{Enroll, EnrollRequest, Enrolled};
use quorate_protocols::job::{AuthorityKey, RosterEntry};
use quorate_protocols::machine::AuditEvent;
use quorate_protocols::rejection::Code;
use quorate_protocols::round::encapsulation::{Encapsulation, EncapsulationKey};
use quorate_protocols::wire::{Name, Signed, decode, decode_first, encode};
use quorate_runtime::internal::joining::{self, PIN};
use quorate_runtime::internal::{PositionCounter, skip_lost_positions};
use serde::{Deserialize, Serialize};

use super::positions::{PositionExchange, close_store};
use crate::api::{AggregatorInfo, AuthorityInfo, MAX_JSON_BYTES, from_json};
use crate::caller::Subject;
use crate::error::PartyError;
use crate::identity::{StoredIdentity, load_or_create_identity};
use crate::invitations::ServiceKind;
use crate::machine::log_line;
use crate::store::{Batch, Store, StoreError};
use crate::transport::{Ask, CallError, Transport};

/// The pin of the party's own name.
const PARTY: &str = "party";
const CERTIFICATE: &str = "certificate";
/// Longest certificate read, in bytes.
pub(crate) const MAX_CERTIFICATE_BYTES: usize = 4096;

/// An authority whose keys are pinned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PinnedAuthority {
    /// Where it is.
    pub url: String,
    /// Its keys.
    pub key: AuthorityKey,
    /// Tenant it serves.
    pub tenant: Name,
}

/// Certificates of the party's current keys, by authority.
pub type Certificates = BTreeMap<Name, Signed<Enrolled>>;

/// Public part of stored keys.
#[must_use]
pub fn entry(name: &Name, keys: &StoredIdentity) -> RosterEntry {
    RosterEntry::of(name, keys.epoch, &keys.identity)
}

/// Name under which keys wait for their confirmation; no party can have it.
pub(crate) fn pending(name: &Name) -> String {
    format!("{name}/next")
}

/// Stores `value` under a pin, or checks it against the stored one.
async fn pin(store: &Store, key: &str, value: Vec<u8>) -> Result<(), PartyError> {
    match store.get_record(PIN, key).await? {
        Some(known) if known == value => Ok(()),
        Some(_) => Err(PartyError::ChangedPin(key.to_owned())),
        None => {
            store.commit(Batch::new().insert_new_record(PIN, key, value)).await?;
            Ok(())
        }
    }
}

/// Binds a store to one party, whose keys and labels it holds.
///
/// # Errors
/// [`PartyError::OtherPartysStore`] when the store belongs to another party.
pub async fn pin_party(store: &Store, name: &Name) -> Result<(), PartyError> {
    match party_of(store).await? {
        Some(other) if other != *name => Err(PartyError::OtherPartysStore(other)),
        _ => pin(store, PARTY, name.as_str().as_bytes().to_vec()).await,
    }
}

/// Makes a store free for another name, if no authority ever certified keys of this one.
async fn unpin_party(store: &Store) -> Result<(), PartyError> {
    if store.list_keys(CERTIFICATE, "").await?.is_empty() {
        store.commit(Batch::new().del_record(PIN, PARTY)).await?;
    }
    Ok(())
}

/// The party a store belongs to, if any.
///
/// # Errors
/// Failures of the store.
pub async fn party_of(store: &Store) -> Result<Option<Name>, PartyError> {
    let name = store.get_record(PIN, PARTY).await?;
    name.map(|name| Ok(Name::new(&String::from_utf8_lossy(&name))?)).transpose()
}

/// Asks an authority who it is, and pins it. Where it has new keys, its successions lead from the pinned
/// ones to them.
///
/// # Errors
/// [`PartyError::ChangedPin`] when its keys are neither the pinned ones nor their heirs,
/// [`PartyError::Call`].
pub async fn meet_authority(
    store: &Store,
    http: &Transport,
    url: &str,
) -> Result<(PinnedAuthority, Option<u64>), PartyError> {
    let (authority, now_ms) = ask_authority(http, url).await?;
    let key = &authority.key;
    if joining::list_retired(store).await?.contains_key(&key.name) {
        return Err(PartyError::Config(format!(
            "the owner of this store has retired authority {}; remove {url} from the settings, or join it again by invitation",
            key.name
        )));
    }
    let place = authority_pin(&key.name);
    match store.get_record(PIN, &place).await? {
        Some(known) if known != encode(key) => {
            let old: AuthorityKey = decode(&known)?;
            let chain = successions(http, &authority).await?;
            if follow(&authority.tenant, &old, &chain, key).is_err() {
                return Err(PartyError::ChangedPin(place));
            }
            store.commit(succeed(store, &authority, &old).await?).await?;
        }
        _ => pin(store, &place, encode(key)).await?,
    }
    pin(store, &format!("url {}", authority.url), encode(&key.name)).await?;
    // Not before: a token for the key that it shows would else go to whoever shows it.
    http.connections().meet(&authority.url, key.verify, now_ms);
    Ok((authority, now_ms))
}

fn authority_pin(name: &Name) -> String {
    format!("authority {name}")
}

/// Asks an authority who it is.
pub(crate) async fn ask_authority(
    http: &Transport,
    url: &str,
) -> Result<(PinnedAuthority, Option<u64>), PartyError> {
    let url = url.trim_end_matches('/').to_owned();
    let peer = format!("the authority at {url}");
    let ask = Ask::get(format!("{url}/v1/authority"));
    let answer = http.insist(&peer, &ask, MAX_JSON_BYTES).await?;
    let info: AuthorityInfo = from_json(&answer).map_err(|e| CallError::bad_answer(&peer, &e))?;
    Ok((PinnedAuthority { url, key: info.key(), tenant: info.tenant }, info.now_ms))
}

/// The successions of an authority's keys, oldest first.
pub(crate) async fn successions(
    http: &Transport,
    authority: &PinnedAuthority,
) -> Result<Vec<SignedSuccession>, PartyError> {
    let peer = format!("authority {}", authority.key.name);
    let ask = Ask::get(format!("{}/v1/authority/successions", authority.url));
    let answer = http.insist(&peer, &ask, MAX_JSON_BYTES).await?;
    Ok(decode(&answer).map_err(|e| CallError::bad_answer(&peer, &e))?)
}

/// The writes by which an authority's new keys take the old ones' place. The certificate by the old ones
/// stays for jobs that run under them.
async fn succeed(
    store: &Store,
    authority: &PinnedAuthority,
    old: &AuthorityKey,
) -> Result<Batch, PartyError> {
    let PinnedAuthority { key, .. } = authority;
    let mut batch = Batch::new().put_record(PIN, &authority_pin(&key.name), encode(key));
    if let Some(signed) = store.get_record(CERTIFICATE, key.name.as_str()).await? {
        batch = batch.put_record(CERTIFICATE, &format!("{}/{}", key.name, old.epoch), signed);
    }
    let audit_event = AuditEvent::job(
        "authority.succeeded",
        format!("{} has keys of epoch {}", key.name, key.epoch),
    );
    Ok(batch.fact(log_line("", key.name.as_str(), &audit_event)))
}

/// The writes that pin an authority whatever was pinned before: its operator's line says who it is.
pub(crate) fn pin_again(batch: Batch, authority: &PinnedAuthority) -> Batch {
    let PinnedAuthority { url, key, .. } = authority;
    batch.put_record(PIN, &authority_pin(&key.name), encode(key)).put_record(
        PIN,
        &format!("url {url}"),
        encode(&key.name),
    )
}

/// The keys of an authority that are pinned, by its name.
///
/// # Errors
/// Failures of the store.
pub async fn pinned(store: &Store, name: &Name) -> Result<Option<AuthorityKey>, PartyError> {
    let key = store.get_record(PIN, &authority_pin(name)).await?;
    Ok(key.map(|key| decode(&key)).transpose()?)
}

/// Returns the names of the authorities whose keys are pinned.
pub(crate) async fn list_pinned(store: &Store) -> Result<Vec<Name>, PartyError> {
    let pins = store.list_records(PIN, "authority ").await?;
    pins.iter().map(|(_, pin)| Ok(decode::<AuthorityKey>(pin)?.name)).collect()
}

/// Returns the authority that this store has met at `url`, if it has certified the party's `entry`. Asks nobody.
pub(crate) async fn recall_authority(
    store: &Store,
    url: &str,
    entry: &RosterEntry,
) -> Result<Option<PinnedAuthority>, PartyError> {
    let url = url.trim_end_matches('/').to_owned();
    let Some(name) = store.get_record(PIN, &format!("url {url}")).await? else { return Ok(None) };
    let name: Name = decode(&name)?;
    let certificate = store.get_record(CERTIFICATE, name.as_str()).await?;
    let Some((key, certificate)) = pinned(store, &name).await?.zip(certificate) else {
        return Ok(None);
    };
    let (signed, _) = read_certificate(&certificate)?;
    let authority = PinnedAuthority { url, key, tenant: signed.peek()?.tenant };
    Ok(certifies(&signed, &authority, entry).then_some(authority))
}

/// Returns the addresses at which this store has met an authority.
pub(crate) async fn list_urls_of(store: &Store, name: &Name) -> Result<Vec<String>, StoreError> {
    let pins = store.list_records(PIN, "url ").await?;
    let matching = pins.iter().filter(|(_, pin)| *pin == encode(name));
    Ok(matching.filter_map(|(key, _)| key.strip_prefix("url ").map(str::to_owned)).collect())
}

/// The write that forgets which authority was at an address.
pub(crate) fn forget_url(batch: Batch, url: &str) -> Batch {
    batch.del_record(PIN, &format!("url {url}"))
}

/// The writes that forget an authority's keys, addresses and certificates. The party then accepts no job that names it.
pub(crate) async fn forget(store: &Store, name: &Name) -> Result<Batch, StoreError> {
    let batch = forget_earlier(store, name).await?.del_record(CERTIFICATE, name.as_str());
    let urls = list_urls_of(store, name).await?;
    Ok(urls
        .iter()
        .fold(batch.del_record(PIN, &authority_pin(name)), |all, url| forget_url(all, url)))
}

/// The writes that forget an authority's certificates by earlier keys: nobody follows those any more.
pub(crate) async fn forget_earlier(store: &Store, name: &Name) -> Result<Batch, StoreError> {
    let earlier = store.list_keys(CERTIFICATE, &format!("{name}/")).await?;
    Ok(earlier.iter().fold(Batch::new(), |batch, key| batch.del_record(CERTIFICATE, key)))
}

/// The write that pins the aggregator.
pub(crate) fn pin_aggregator(batch: Batch, verify: &VerifyKey) -> Batch {
    batch.put_record(PIN, "aggregator", verify.0.to_vec())
}

/// Returns a stored certificate, and the authority's encapsulation key if the pair of keys is in suite 2.
fn read_certificate(
    record: &[u8],
) -> Result<(Signed<Enrolled>, Option<EncapsulationKey>), PartyError> {
    let (signed, key) = decode_first(record)?;
    Ok((signed, (!key.is_empty()).then(|| EncapsulationKey(key.to_vec()))))
}

/// Returns an authority's encapsulation key.
async fn fetch_encapsulation_key(
    http: &Transport,
    authority: &PinnedAuthority,
) -> Result<EncapsulationKey, PartyError> {
    let peer = format!("authority {}", authority.key.name);
    let ask = Ask::get(format!("{}/v1/authority/encapsulation-key", authority.url));
    let answer = http.insist(&peer, &ask, MAX_CERTIFICATE_BYTES).await?;
    let key = decode::<Signed<EncapsulationKey>>(&answer)
        .and_then(|signed| signed.verify(&authority.key.verify));
    Ok(EncapsulationKey::clone(&*key.map_err(|e| CallError::bad_answer(&peer, &e))?))
}

/// Rejects an X25519 key that another authority has or had. That key selects the hybrid secret, so one authority could otherwise
/// put a secret that it knows in the place of the other's.
async fn check_own_exchange_key(store: &Store, key: &AuthorityKey) -> Result<(), PartyError> {
    let mut known = Vec::new();
    for (_, pin) in store.list_records(PIN, "authority ").await? {
        known.push(decode::<AuthorityKey>(&pin).map(|own| (own.name, own.exchange))?);
    }
    for signed in all_certificates(store).await? {
        known.push(signed.peek().map(|own| (own.authority, own.exchange))?);
    }
    match known.iter().find(|(name, exchange)| *name != key.name && *exchange == key.exchange) {
        Some((other, _)) => Err(PartyError::Config(format!(
            "authorities {other} and {} announce the same X25519 key; report this to both operators",
            key.name
        ))),
        None => Ok(()),
    }
}

/// Sends the encapsulation that belongs to a party's certificate, and returns the write that keeps both.
pub(crate) async fn keep_hybrid_certificate(
    (store, http): (&Store, &Transport),
    authority: &PinnedAuthority,
    keys: &StoredIdentity,
    signed: &Signed<Enrolled>,
) -> Result<Batch, PartyError> {
    let name = &authority.key.name;
    let known = store.get_record(CERTIFICATE, name.as_str()).await?;
    let known = known.as_deref().map(read_certificate).transpose()?.map(|(known, _)| known);
    // Running jobs may use these keys, so their suite stays.
    if known.as_ref() == Some(signed) {
        return Ok(Batch::new());
    }
    check_own_exchange_key(store, &authority.key).await?;
    let mut record = encode(signed);
    let key = fetch_encapsulation_key(http, authority).await?;
    let own = (&*keys.identity, &signed.peek()?.entry);
    let body = encode(&Encapsulation::make(own, authority.key.exchange, &key)?);
    let ask = Ask::post(format!("{}/v1/encapsulations", authority.url), body);
    http.insist(&format!("authority {name}"), &ask, MAX_CERTIFICATE_BYTES).await?;
    record.extend(key.0);
    Ok(Batch::new().put_record(CERTIFICATE, name.as_str(), record))
}

/// Moves `keys` to suite 2 with every authority that has an encapsulation of them.
pub(crate) async fn load_hybrid_keys(
    store: &Store,
    name: &Name,
    keys: &StoredIdentity,
) -> Result<(), PartyError> {
    add_hybrid_keys(keys, &list_hybrid_keys(store, &entry(name, keys)).await?)
}

/// The public keys of an authority with which a party is in suite 2.
#[derive(Serialize, Deserialize)]
pub(crate) struct HybridKeys {
    exchange: ExchangeKey,
    encapsulation: EncapsulationKey,
}

/// Returns the keys of the authorities that have an encapsulation of the party's `entry`.
pub(crate) async fn list_hybrid_keys(
    store: &Store,
    entry: &RosterEntry,
) -> Result<Vec<HybridKeys>, PartyError> {
    let mut listed = Vec::new();
    for (_, record) in store.list_records(CERTIFICATE, "").await? {
        let (signed, Some(encapsulation)) = read_certificate(&record)? else { continue };
        let certificate = signed.peek()?;
        if certificate.entry == *entry {
            listed.push(HybridKeys { exchange: certificate.exchange, encapsulation });
        }
    }
    Ok(listed)
}

/// Moves `keys` to suite 2 with these `authorities`.
pub(crate) fn add_hybrid_keys(
    keys: &StoredIdentity,
    authorities: &[HybridKeys],
) -> Result<(), PartyError> {
    for HybridKeys { exchange, encapsulation } in authorities {
        if !keys.identity.is_hybrid_with(exchange) {
            keys.identity
                .add_hybrid(exchange, encapsulation.derive_secret(&keys.identity, exchange)?.0);
        }
    }
    Ok(())
}

/// The write that keeps an authority's certificate of an aggregator.
pub(crate) fn keep_certificate(authority: &Name, signed: &Signed<Enrolled>) -> Batch {
    Batch::new().put_record(CERTIFICATE, authority.as_str(), encode(signed))
}

/// All certificates in a store, those by earlier keys of authorities among them.
///
/// # Errors
/// Failures of the store.
pub(crate) async fn all_certificates(store: &Store) -> Result<Vec<Signed<Enrolled>>, PartyError> {
    let records = store.list_records(CERTIFICATE, "").await?;
    records.iter().map(|(_, record)| Ok(read_certificate(record)?.0)).collect()
}

/// Asks the aggregator who it is, and pins it.
///
/// # Errors
/// As [`meet_authority`].
pub async fn meet_aggregator(
    store: &Store,
    http: &Transport,
    url: &str,
) -> Result<AggregatorInfo, PartyError> {
    let answer = ask_aggregator(http, url).await?;
    pin(store, "aggregator", answer.verify.0.to_vec()).await?;
    http.connections().meet(url, answer.verify.into(), answer.now_ms);
    Ok(answer)
}

/// Asks the aggregator who it is.
pub(crate) async fn ask_aggregator(
    http: &Transport,
    url: &str,
) -> Result<AggregatorInfo, PartyError> {
    let peer = format!("the aggregator at {url}");
    let ask = Ask::get(format!("{url}/v1/aggregator"));
    let answer = http.insist(&peer, &ask, MAX_JSON_BYTES).await?;
    Ok(from_json(&answer).map_err(|e| CallError::bad_answer(&peer, &e))?)
}

/// The signature key that an aggregator shows.
pub(crate) async fn aggregator_key(http: &Transport, url: &str) -> Result<VerifyKey, PartyError> {
    Ok(ask_aggregator(http, url).await?.verify.into())
}

/// Addresses of all authorities at which this store is enrolled: those in its list, and otherwise those at which it has met them.
///
/// # Errors
/// Failures of the store.
pub async fn known_urls(store: &Store) -> Result<Vec<String>, PartyError> {
    let mut urls = Vec::new();
    for name in list_pinned(store).await? {
        urls.extend(find_urls(store, &name).await?);
    }
    Ok(urls)
}

/// As [`known_urls`], for one authority.
pub(crate) async fn find_urls(store: &Store, name: &Name) -> Result<Vec<String>, PartyError> {
    let listed = joining::services(store).await?;
    match listed.iter().find(|entry| entry.kind == ServiceKind::Authority && entry.name == *name) {
        Some(service) => Ok(vec![service.url.clone()]),
        None => Ok(list_urls_of(store, name).await?),
    }
}

/// Enrols the stored keys, made on first use, at each authority; finishes a rotation that was
/// interrupted.
///
/// # Errors
/// [`PartyError::NameTaken`] when an authority knows other keys of this name, [`PartyError::Call`] when it
/// refuses, failures of the store.
pub async fn enrol(
    store: &Store,
    http: &Transport,
    name: &Name,
    authorities: &[PinnedAuthority],
) -> Result<(StoredIdentity, Certificates), PartyError> {
    let keys = load_or_create_identity(store, name.as_str()).await?;
    http.connections().identify(Subject::Party(name.clone()), &keys.identity);
    // Keys that an older copy of the store brought back are replaced as well.
    if StoredIdentity::load(store, &pending(name)).await?.is_some()
        || store.was_rolled_back().await?
    {
        return rotate(store, http, name, authorities).await;
    }
    let mut certificates = Certificates::new();
    for authority in authorities {
        let id = authority.key.name.as_str();
        let stored = match store.get_record(CERTIFICATE, id).await? {
            Some(record) => Some(read_certificate(&record)?),
            None => None,
        };
        let valid = stored.filter(|(signed, _)| certifies(signed, authority, &entry(name, &keys)));
        let signed = match valid {
            Some((signed, _)) => signed,
            None => {
                let signed = match certify(http, name, authority, &keys, None).await {
                    Err(error @ PartyError::NameTaken { .. }) => {
                        unpin_party(store).await?;
                        return Err(error);
                    }
                    done => done?,
                };
                let kept = keep_hybrid_certificate((store, http), authority, &keys, &signed);
                store.commit(kept.await?).await?;
                signed
            }
        };
        certificates.insert(authority.key.name.clone(), signed);
    }
    load_hybrid_keys(store, name, &keys).await?;
    Ok((keys, certificates))
}

/// Replaces the stored keys by those of a new epoch, signed by the old ones, at every authority.
///
/// Jobs under way continue with the new keys: their open labels are burned, and the party asks to
/// be invited again when it next runs.
///
/// # Errors
/// [`PartyError::Config`] when an authority that knows the old keys is not among `authorities`;
/// [`PartyError::NameTaken`], [`PartyError::Call`]; failures of the store. Asked for again, the same rotation goes on.
///
/// # Security
/// The old secrets are erased from the database and its log; copies kept by the file system or
/// device are out of reach.
pub async fn rotate(
    store: &Store,
    http: &Transport,
    name: &Name,
    authorities: &[PinnedAuthority],
) -> Result<(StoredIdentity, Certificates), PartyError> {
    for (key, _) in store.list_records(PIN, "authority ").await? {
        let known =
            |a: &PinnedAuthority| key.strip_prefix("authority ") == Some(a.key.name.as_str());
        if !authorities.iter().any(known) {
            return Err(PartyError::Config(format!(
                "{key} knows the old keys; name it with --authority, or if it is gone for good, use `quorate join --retire`"
            )));
        }
    }
    if store.was_rolled_back().await? {
        let why = "the rollback guard is ahead, or lost";
        store.commit(close_store(store, name, why).await?).await?;
    }
    let old = load_or_create_identity(store, name.as_str()).await?;
    let slot = pending(name);
    let new = match StoredIdentity::load(store, &slot).await? {
        Some(new) => new,
        None => {
            // New keys have no positions, so this is the last chance to notice lost charges.
            http.connections().identify(Subject::Party(name.clone()), &old.identity);
            for PinnedAuthority { url, key, .. } in authorities {
                let counter = PositionCounter { store, keys: &old.identity, holder: &key.name };
                let exchange = PositionExchange { party: name, counter, http, url, waits: true };
                exchange.compare(Vec::new()).await?;
            }
            let new = StoredIdentity::generate(old.epoch.saturating_add(1));
            store.commit(new.put(Batch::new(), &slot)).await?;
            new
        }
    };
    let mut certificates = Certificates::new();
    let mut batch = StoredIdentity::erase(new.put(Batch::new(), name.as_str()), &slot);
    for authority in authorities {
        let signed = certify(http, name, authority, &new, Some(&old)).await?;
        batch = batch.and(keep_hybrid_certificate((store, http), authority, &new, &signed).await?);
        certificates.insert(authority.key.name.clone(), signed);
    }
    let audit_event = AuditEvent::job("key.rotated", format!("epoch {}", new.epoch));
    http.connections().identify(Subject::Party(name.clone()), &new.identity);
    let batch = batch.renewed().and(skip_lost_positions());
    store.commit(batch.fact(log_line("", name.as_str(), &audit_event))).await?;
    store.scrub().await?;
    load_hybrid_keys(store, name, &new).await?;
    Ok((new, certificates))
}

/// Asks one authority to certify keys.
async fn certify(
    http: &Transport,
    name: &Name,
    authority: &PinnedAuthority,
    keys: &StoredIdentity,
    old: Option<&StoredIdentity>,
) -> Result<Signed<Enrolled>, PartyError> {
    let entry = entry(name, keys);
    let enroll = Enroll { tenant: authority.tenant.clone(), entry: entry.clone() };
    let request =
        EnrollRequest::new(enroll, &keys.identity, old.map(|old| Arc::as_ref(&old.identity)));
    let peer = format!("authority {}", authority.key.name);
    let ask = Ask::post(format!("{}/v1/enrollments", authority.url), encode(&request));
    let answer = match http.insist(&peer, &ask, MAX_CERTIFICATE_BYTES).await {
        // It knows the name by keys that are not in this store: neither these nor the ones before.
        Err(error) if error.is(Code::LabelReuse) || error.is(Code::BadSignature) => {
            let (name, authority) = (name.clone(), authority.key.name.clone());
            return Err(PartyError::NameTaken { name, authority });
        }
        done => done?,
    };
    let signed: Signed<Enrolled> = decode(&answer).map_err(|e| CallError::bad_answer(&peer, &e))?;
    if !certifies(&signed, authority, &entry) {
        let why =
            "the certificate was not issued for these keys by the pinned authority".to_owned();
        return Err(CallError::BadAnswer { peer, why }.into());
    }
    Ok(signed)
}

pub(crate) fn certifies(
    signed: &Signed<Enrolled>,
    authority: &PinnedAuthority,
    entry: &RosterEntry,
) -> bool {
    let AuthorityKey { name, epoch, verify, exchange } = &authority.key;
    let verify: &VerifyKey = verify;
    signed.verify(verify).is_ok_and(|certificate| {
        certificate.authority == *name
            && certificate.authority_epoch == *epoch
            && certificate.verify == *verify
            && certificate.exchange == *exchange
            && certificate.tenant == authority.tenant
            && certificate.entry == *entry
    })
}
