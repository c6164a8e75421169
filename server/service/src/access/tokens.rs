//! Tokens for people and programs. Only their hashes are stored, and they expire.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use axum::body::Bytes;
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, StatusCode};
use axum::routing::MethodFilter;
use axum::{Extension, Json, Router};
use quorate_protocols::json::from_json;
use quorate_protocols::wire::Name;
use quorate_runtime::api::{Finding, ListedToken, TokenDetails, TokenRequest, TokenRole};
use quorate_runtime::caller::Subject;
use quorate_runtime::clock::{now_ms, os_rng};
use quorate_runtime::internal::format_time;
use quorate_runtime::invitations::{InvitationLine, Token};
use quorate_runtime::store::{AuditEntry, AuditRecord, Batch, Store, StoreError};
use rand_core::Rng as _;
use serde::{Deserialize, Serialize};
use serde_json::json;
use utoipa::IntoParams;
use zeroize::Zeroizing;

use super::rights::{Right, Routes};
use super::trail::PersonTrail;
use super::{AccessGuard, OPERATOR, Principal, SECRET, oidc, restore};
use crate::http::Problem;
use crate::http::observe::Asker;
use crate::http::problem::Answer;

/// Kind of the records, by the hash of the token.
const TOKEN: &str = "api-token";
/// The longest life of a token, in days.
const MAX_DAYS: u32 = 3660;

const DAY_S: u64 = 86_400;
/// Time before a token expires from which `quorate doctor` reports it, in seconds.
const NOTICE_S: u64 = 14 * DAY_S;
/// Longest lifetime of a token that is meant to expire without being renewed, in seconds.
const TEMPORARY_S: u64 = 7 * DAY_S;

/// Names of the built-in actors in the audit log.
const RESERVED_NAMES: [&str; 4] = [OPERATOR, "anyone", "aggregator", "authority"];
/// Maximum time to wait for the names of parties, which an aggregator fetches from its authorities.
const LOOKUP: Duration = Duration::from_secs(3);

pub(crate) type CallerRole = TokenRole;

/// The time at which a token was created, in seconds since 1970, and the chain of its creators.
type TokenOrigin = (u64, Vec<String>);

/// A token as it is stored.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct ApiToken {
    pub(super) name: Name,
    pub(super) role: CallerRole,
    expires_s: u64,
    /// Lifetime in days; earlier versions did not store it.
    #[serde(default)]
    days: Option<u32>,
    /// Earlier versions wrote the origin only into the audit log.
    #[serde(default)]
    origin: Option<TokenOrigin>,
    /// Whether the token comes from a restored store, and no operator has kept it yet.
    #[serde(default)]
    pub(super) is_suspended: bool,
    /// Whether an open service has issued it, to anybody. It is void while the service is closed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) needs_opening: bool,
}

impl ApiToken {
    pub(super) fn is_over(&self) -> bool {
        now_ms() / 1000 >= self.expires_s
    }

    /// Returns whether somebody must renew the token before it expires.
    fn needs_renewal(&self) -> bool {
        let is_temporary = self.days.is_some_and(|days| u64::from(days) * DAY_S <= TEMPORARY_S);
        self.role == CallerRole::Metrics || !is_temporary
    }
}

impl AccessGuard {
    /// Returns all stored tokens with their hashes, sorted by name.
    async fn stored_tokens(&self) -> Answer<Vec<([u8; 32], ApiToken)>> {
        self.renew_tokens().await?;
        let tokens = self.tokens.read().unwrap_or_else(PoisonError::into_inner).clone();
        let mut all: Vec<_> = tokens.into_iter().collect();
        all.sort_by(|(_, a), (_, b)| a.name.cmp(&b.name));
        Ok(all)
    }

    /// Returns a finding for each token that has expired or expires soon, and one for all suspended tokens.
    pub(super) async fn token_findings(&self) -> Answer<Vec<Finding>> {
        let soon_s = now_ms() / 1000 + NOTICE_S;
        let finding = |(_, token): &(_, ApiToken)| {
            let (name, time) = (&token.name, format_time(token.expires_s));
            let (code, verb) = match token.is_over() {
                true => ("TOKEN_EXPIRED", "expired"),
                false => ("TOKEN_EXPIRES", "expires"),
            };
            let remedy = format!(
                "run `quorate token revoke {name}`; if the token is still needed, create it again with `quorate token create \
                 {name} --role {}`",
                role_name(token.role)
            );
            let what = format!("token {name} {verb} at {time}");
            (token.expires_s <= soon_s).then(|| Finding::advice(code, &what, &remedy))
        };
        let tokens = self.stored_tokens().await?;
        let suspended = tokens.iter().filter(|(_, token)| token.is_suspended && !token.is_over());
        let names: Vec<&str> = suspended.map(|(_, token)| token.name.as_str()).collect();
        let suspended = (!names.is_empty()).then(|| {
            let what = format!(
                "the store was restored or its TLS root replaced, so these tokens are suspended: {}",
                names.join(", ")
            );
            Finding::problem("TOKENS_SUSPENDED", &what, restore::REMEDY)
        });
        Ok(tokens.iter().filter_map(finding).chain(suspended).collect())
    }

    /// Rejects a token name that readers of the audit log could mistake for a built-in actor, a service or a party.
    async fn check_token_name(&self, name: &Name) -> Answer<()> {
        let reject = |owner: String| {
            let why = format!(
                "a token named {name} could be mistaken for {owner} in the audit log; choose another name"
            );
            Err(Problem::new(StatusCode::CONFLICT, "CONFLICT", why))
        };
        let mut reserved = RESERVED_NAMES.into_iter().chain([self.service.name.as_str()]);
        if let Some(actor) = reserved.find(|actor| fold_name(actor) == fold_name(name.as_str())) {
            return reject(format!("the built-in actor {actor}"));
        }
        let people = self.people()?;
        for subject in [Subject::Authority(name.clone()), Subject::Party(name.clone())] {
            // An operator must be able to create tokens while an authority is down.
            if let Ok(Ok(Some(_))) = tokio::time::timeout(LOOKUP, people.key(&subject, false)).await
            {
                return reject(subject.to_string());
            }
        }
        Ok(())
    }

    /// Returns the hash and the record of the token with this name.
    async fn find_token(&self, name: &str) -> Answer<([u8; 32], ApiToken)> {
        let mut tokens = self.stored_tokens().await?.into_iter();
        tokens.find(|(_, token)| token.name.as_str() == name).ok_or_else(|| {
            let why = format!("there is no token {name}; `quorate token list` shows all tokens");
            Problem::new(StatusCode::NOT_FOUND, "NOT_FOUND", why)
        })
    }

    /// Ends the suspension of a token. Does nothing if the token is not suspended.
    pub(super) async fn keep_token(&self, name: &str, by: &Principal) -> Answer<()> {
        // Without the lock, this write could undo a concurrent revocation.
        let _one_at_a_time = self.naming.lock().await;
        let turn = self.store.turn("tokens").await?;
        let (digest, token) = self.find_token(name).await?;
        if token.is_suspended {
            let token = ApiToken { is_suspended: false, ..token };
            let record = serde_json::to_vec(&token).map_err(|error| Problem::internal(&error))?;
            let batch = Batch::new().put_record(TOKEN, &hex::encode(digest), record);
            let event = act(self, by, "token.kept", json!({ "name": name }));
            self.store.commit(batch.fact(event)).await?;
            self.tokens.write().unwrap_or_else(PoisonError::into_inner).insert(digest, token);
        }
        turn.end().await;
        Ok(())
    }

    /// Returns the origin of the latest token of each name, including revoked tokens.
    async fn token_origins(&self) -> Answer<BTreeMap<String, TokenOrigin>> {
        let mut origins = load_origins(&self.store).await?;
        // The audit log of a shared store lags while any transaction in its database server is open.
        let stored = self.stored_tokens().await?.into_iter();
        origins
            .extend(stored.filter_map(|(_, token)| Some((token.name.to_string(), token.origin?))));
        Ok(origins)
    }

    /// Sets the time until the next token of each role expires. Names are left out, because the role `metrics` may not list them.
    pub(super) async fn measure_tokens(&self) -> Answer<()> {
        let (tokens, now_s) = (self.stored_tokens().await?, now_ms() / 1000);
        for role in
            [CallerRole::Operator, CallerRole::Creator, CallerRole::Observer, CallerRole::Metrics]
        {
            let own = tokens.iter().map(|(_, token)| token).filter(|token| token.role == role);
            let due = own.filter(|token| token.needs_renewal() && !token.is_over());
            let remaining = due.map(|token| token.expires_s.saturating_sub(now_s)).min();
            metrics::gauge!("quorate_token_remaining_seconds", "role" => role_name(role))
                .set(remaining.map_or(f64::INFINITY, |seconds| seconds as f64));
        }
        Ok(())
    }

    /// Returns all stored tokens with their hashes and origins.
    async fn token_details(&self) -> Answer<Vec<([u8; 32], TokenDetails)>> {
        let tokens = self.stored_tokens().await?;
        let mut origins = self.token_origins().await?;
        let details = |(digest, ApiToken { name, role, expires_s, is_suspended, .. })| {
            let origin = origins.remove(name.as_str());
            let mut details = TokenDetails::from(ListedToken { name, role, expires_s });
            details.suspended = is_suspended;
            if let Some((created_s, created_by)) = origin {
                (details.created_s, details.created_by) = (Some(created_s), created_by);
            }
            (digest, details)
        };
        Ok(tokens.into_iter().map(details).collect())
    }
}

/// Returns the name of a role, as flags and JSON spell it.
pub const fn role_name(role: CallerRole) -> &'static str {
    match role {
        CallerRole::Operator => "operator",
        CallerRole::Creator => "creator",
        CallerRole::Observer => "observer",
        CallerRole::Metrics => "metrics",
    }
}

/// Returns a name without punctuation, and with digits replaced by the letters that they resemble.
fn fold_name(name: &str) -> String {
    name.replace(['.', '_', '-'], "").replace('0', "o").replace('1', "i")
}

/// Returns the chain of creators of a token that `by` creates.
fn chain_creators(origins: &BTreeMap<String, TokenOrigin>, by: &str) -> Vec<String> {
    let earlier = origins.get(by).into_iter().flat_map(|(_, chain)| chain);
    let earlier = earlier.map(String::as_str).filter(|creator| *creator != by);
    [by].into_iter().chain(earlier).map(str::to_owned).collect()
}

/// Reads the origins of tokens from the audit log, which also covers revoked tokens and those of earlier versions.
async fn load_origins(store: &Store) -> Result<BTreeMap<String, TokenOrigin>, StoreError> {
    let mut origins = BTreeMap::new();
    let mut after = 0;
    loop {
        let page = store.job_facts_since("", after, 1000).await?;
        let Some(last) = page.last() else { return Ok(origins) };
        after = last.seq;
        for AuditEntry { fact: audit_event, .. } in
            page.iter().filter(|event| event.fact.predicate == "token.created")
        {
            let (Some(name), Some(by)) =
                (audit_event.body["name"].as_str(), audit_event.body["by"].as_str())
            else {
                continue;
            };
            let chain = chain_creators(&origins, by);
            origins.insert(name.to_owned(), (audit_event.at_ms / 1000, chain));
        }
    }
}

/// Follows a person through the events that belong to no job.
async fn load_trail(store: &Store, person: &str) -> Result<PersonTrail, StoreError> {
    let (mut trail, mut after) = (PersonTrail::new(person), 0);
    loop {
        let page = store.job_facts_since("", after, 1000).await?;
        let Some(last) = page.last() else { return Ok(trail) };
        after = last.seq;
        for event in &page {
            trail.follow(&event.fact);
        }
    }
}

pub(super) async fn load(store: &Store) -> anyhow::Result<BTreeMap<[u8; 32], ApiToken>> {
    let mut tokens = BTreeMap::new();
    for (key, record) in store.list_records(TOKEN, "").await? {
        let mut digest = [0; 32];
        hex::decode_to_slice(&key, &mut digest)?;
        tokens.insert(digest, serde_json::from_slice(&record)?);
    }
    Ok(tokens)
}

/// Returns the tokens that count at a service.
pub(super) async fn load_valid(
    store: &Store,
    is_open: bool,
) -> anyhow::Result<BTreeMap<[u8; 32], ApiToken>> {
    let mut tokens = load(store).await?;
    tokens.retain(|_, token| is_open || !token.needs_opening);
    Ok(tokens)
}

/// Returns the writes that suspend all tokens, and the names of these tokens.
pub async fn suspend_all(store: &Store) -> anyhow::Result<(Batch, Vec<Name>)> {
    let (mut batch, mut names) = (Batch::new(), Vec::new());
    for (digest, token) in load(store).await? {
        let token = ApiToken { is_suspended: true, ..token };
        batch = batch.put_record(TOKEN, &hex::encode(digest), serde_json::to_vec(&token)?);
        names.push(token.name);
    }
    names.sort_unstable();
    Ok((batch, names))
}

/// Returns the routes that manage a service's tokens.
pub fn routes(guard: &Arc<AccessGuard>) -> Router {
    let operator = &[Right::Operator];
    Routes::new(guard)
        .on(MethodFilter::GET, "/v1/tokens", operator, list)
        .on(MethodFilter::POST, "/v1/tokens", operator, create)
        .on(MethodFilter::DELETE, "/v1/tokens", operator, revoke_person)
        .on(MethodFilter::DELETE, "/v1/tokens/{name}", operator, revoke)
        .on(MethodFilter::POST, "/v1/tokens/{name}/keep", operator, keep)
        .done()
        .with_state(Arc::clone(guard))
}

async fn list(State(guard): State<Arc<AccessGuard>>) -> Answer<Json<Vec<TokenDetails>>> {
    Ok(Json(guard.token_details().await?.into_iter().map(|(_, token)| token).collect()))
}

/// An act of an operator, to be committed with what it changes.
pub fn act(
    guard: &AccessGuard,
    principal: &Principal,
    predicate: &str,
    body: serde_json::Value,
) -> AuditRecord {
    let mut body = body;
    body["by"] = principal.name().into();
    AuditRecord {
        at_ms: now_ms(),
        job: String::new(),
        actor: guard.service().name.to_string(),
        predicate: predicate.to_owned(),
        body,
    }
}

async fn create(
    State(guard): State<Arc<AccessGuard>>,
    Extension(principal): Extension<Principal>,
    Extension(Asker(shown)): Extension<Asker>,
    headers: HeaderMap,
    body: Bytes,
) -> Answer<(StatusCode, Json<serde_json::Value>)> {
    let TokenRequest { name, role, days, earlier_jobs, .. } = from_json(&body)?;
    let refuse = |why| Err(Problem::new(StatusCode::BAD_REQUEST, "BAD_REQUEST", why));
    if !(1..=MAX_DAYS).contains(&days) {
        return refuse(format!("the lifetime is {days} days, but must be 1 to {MAX_DAYS}"));
    }
    if earlier_jobs && role != CallerRole::Creator {
        return refuse("only a creator can own earlier jobs: choose the role creator".to_owned());
    }
    guard.check_token_name(&name).await?;
    // Two concurrent requests would otherwise both find the name free.
    let _one_at_a_time = guard.naming.lock().await;
    let turn = guard.store.turn("tokens").await?;
    guard.renew_tokens().await?;
    // The caller's token may have been revoked while this request waited for the lock.
    let is_admitted = match &principal {
        Principal::Anyone => guard.is_open(),
        _ => guard.who(&headers).await.is_ok_and(|caller| caller.as_ref() == Some(&principal)),
    };
    if !is_admitted {
        let why = "the caller no longer has the right to create tokens";
        return Err(Problem::new(StatusCode::FORBIDDEN, "FORBIDDEN", why));
    }
    let taken = |tokens: &BTreeMap<_, ApiToken>| tokens.values().any(|token| token.name == name);
    if taken(&guard.tokens.read().unwrap_or_else(PoisonError::into_inner)) {
        let why =
            format!("a token named {name} already exists; revoke it first, or choose another name");
        return Err(Problem::new(StatusCode::CONFLICT, "CONFLICT", why));
    }
    let mut given = Batch::new();
    if earlier_jobs {
        given = guard.people()?.give_unowned(&name).await?;
    }
    let mut secret = [0; 32];
    os_rng().fill_bytes(&mut secret);
    let token = Token::new(secret);
    let digest = token.digest();
    let expires_s = now_ms() / 1000 + u64::from(days) * DAY_S;
    // An open service treats every caller as `anyone`, even one that shows the operator's token.
    let by = shown.filter(|_| principal == Principal::Anyone).unwrap_or_else(|| principal.name());
    let origin = Some((now_ms() / 1000, chain_creators(&guard.token_origins().await?, &by)));
    let stored = ApiToken {
        name,
        role,
        expires_s,
        days: Some(days),
        origin,
        is_suspended: false,
        needs_opening: guard.is_open(),
    };
    let record = serde_json::to_vec(&stored).map_err(|error| Problem::internal(&error))?;
    let about = json!({ "name": stored.name, "role": role, "expires_s": expires_s });
    let batch = given.insert_new_record(TOKEN, &hex::encode(digest), record);
    let mut event = act(&guard, &principal, "token.created", about);
    event.body["by"] = by.into();
    guard.store.commit(batch.fact(event)).await?;
    turn.end().await;
    guard.tokens.write().unwrap_or_else(PoisonError::into_inner).insert(digest, stored);
    let line = InvitationLine::Token(guard.describe_service().await, token).to_text();
    Ok((StatusCode::CREATED, Json(json!({ "line": line.as_str(), "expires_s": expires_s }))))
}

/// Commits `batch` with `event`, and returns the next `operator.token`. A shared store keeps it for the other processes.
async fn commit_operator(guard: &AccessGuard, batch: Batch, event: AuditRecord) -> Answer<Token> {
    let mut secret = Zeroizing::new([0; 32]);
    os_rng().fill_bytes(&mut *secret);
    let mut batch = batch.fact(event);
    if guard.store.is_shared() {
        batch = batch.put_record(SECRET, OPERATOR, secret.to_vec());
    }
    guard.store.commit(batch).await?;
    Ok(Token::new(*secret))
}

/// Revokes `operator.token`, and writes a new one.
async fn renew_operator(guard: &AccessGuard, principal: &Principal) -> Answer<StatusCode> {
    let _one_at_a_time = guard.naming.lock().await;
    let event = act(guard, principal, "token.revoked", json!({ "name": OPERATOR }));
    let token = commit_operator(guard, Batch::new(), event).await?;
    guard.take_operator(token).map_err(|error| Problem::internal(&error))?;
    Ok(StatusCode::NO_CONTENT)
}

async fn revoke(
    State(guard): State<Arc<AccessGuard>>,
    Extension(principal): Extension<Principal>,
    Path(name): Path<String>,
) -> Answer<StatusCode> {
    if name == OPERATOR {
        return renew_operator(&guard, &principal).await;
    }
    let _one_at_a_time = guard.naming.lock().await;
    let turn = guard.store.turn("tokens").await?;
    let (digest, _) = guard.find_token(&name).await?;
    let audit_event = act(&guard, &principal, "token.revoked", json!({ "name": name }));
    guard
        .store
        .commit(Batch::new().del_record(TOKEN, &hex::encode(digest)).fact(audit_event))
        .await?;
    turn.end().await;
    guard.tokens.write().unwrap_or_else(PoisonError::into_inner).remove(&digest);
    Ok(StatusCode::NO_CONTENT)
}

async fn keep(
    State(guard): State<Arc<AccessGuard>>,
    Extension(principal): Extension<Principal>,
    Path(name): Path<String>,
) -> Answer<StatusCode> {
    guard.keep_token(&name, &principal).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// The query of `DELETE /v1/tokens`.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct PersonQuery {
    /// Name of a token or a login, as the audit log shows it.
    person: String,
}

/// Revokes a person's token and all tokens that stem from that person in one commit, and returns them. Their unused
/// invitations and the current logins of the person end, too, and `operator.token` is replaced.
async fn revoke_person(
    State(guard): State<Arc<AccessGuard>>,
    Extension(principal): Extension<Principal>,
    Query(PersonQuery { person }): Query<PersonQuery>,
) -> Answer<Json<Vec<TokenDetails>>> {
    // The person must not create another token between the listing and the commit.
    let _one_at_a_time = guard.naming.lock().await;
    let turn = guard.store.turn("tokens").await?;
    let mut revoked = guard.token_details().await?;
    revoked.retain(|(_, token)| token.stems_from(&person));
    // An invitation can stem from the person through a token that is already revoked.
    let mut origins = guard.token_origins().await?;
    origins.retain(|_, (_, chain)| chain.contains(&person));
    let creators = origins.keys().map(String::as_str);
    // The person may have used `operator.token`, too.
    let creators: Vec<&str> = creators.chain([person.as_str(), OPERATOR]).collect();
    // The name of such a token may belong to somebody else by now.
    let trail = load_trail(&guard.store, &person).await?;
    let (mut batch, invited) =
        super::Invitations::end_created_by(&guard.store, &creators, &trail.invited).await?;
    for name in invited {
        batch = batch.fact(act(
            &guard,
            &principal,
            "invitation.revoked",
            json!({ "name": name, "person": person }),
        ));
    }
    for (digest, details) in &revoked {
        let about = json!({ "name": details.token.name, "person": person });
        let event = act(&guard, &principal, "token.revoked", about);
        batch = batch.del_record(TOKEN, &hex::encode(digest)).fact(event);
    }
    if oidc::is_person(&person) {
        // With a session that is still valid, the person could create the next token at once.
        let event = act(&guard, &principal, "login.revoked", json!({ "name": person }));
        batch = batch.and(oidc::revoke_logins(&person)).fact(event);
    }
    // The service cannot know who has copied `operator.token`.
    let about = json!({ "name": OPERATOR, "person": person });
    let event = act(&guard, &principal, "token.revoked", about);
    let operator = commit_operator(&guard, batch, event).await?;
    turn.end().await;
    let is_revoked = |digest: &[u8; 32]| revoked.iter().any(|(own, _)| own == digest);
    guard
        .tokens
        .write()
        .unwrap_or_else(PoisonError::into_inner)
        .retain(|digest, _| !is_revoked(digest));
    guard.take_operator(operator).map_err(|error| Problem::internal(&error))?;
    let current = guard.provider.as_ref().map(|provider| provider.rename(&person));
    if let Some(current) = current.filter(|name| oidc::is_person(&person) && *name != person) {
        let why = format!(
            "{person} and {} tokens are revoked, but that name belongs to another issuer; if the person can log in at the \
             current one, also run `quorate token revoke --person {current}`",
            revoked.len()
        );
        return Err(Problem::new(StatusCode::CONFLICT, "CONFLICT", why));
    }
    Ok(Json(revoked.into_iter().map(|(_, token)| token).collect()))
}
