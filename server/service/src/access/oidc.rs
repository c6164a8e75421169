//! People and programs by the organisation's own login: OpenID Connect.
//!
//! Programs show a token of the provider with each request. People log in at the console by the code flow with
//! PKCE (RFC 7636), and get a session of an hour. The service caches the provider's keys for their
//! `max-age` (RFC 9111), and for at most six hours if the provider is unreachable.

mod signatures;

use std::fmt;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use axum::http::header::{AGE, CACHE_CONTROL};
use axum::http::{HeaderMap, StatusCode};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header, Validation, decode, encode};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use quorate_runtime::api::Finding;
use quorate_runtime::clock::{now_ms, os_rng};
use quorate_runtime::store::{Batch, Store};
use quorate_runtime::transport::proxied;
use rand_core::Rng as _;
use reqwest::Url;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use sha2::{Digest as _, Sha256};
use tokio::sync::{Mutex, OwnedMutexGuard};
use zeroize::Zeroizing;

use self::signatures::UncheckedToken;
use super::Principal;
use super::tokens::CallerRole;
use crate::http::Problem;
use crate::http::limits::bounded;

/// How far clocks may differ, in seconds.
const LEEWAY_S: u64 = 60;
/// How often an unknown key is looked for at most.
const AGAIN: Duration = Duration::from_secs(60);
/// The same while the service has no usable keys.
const FIRST: Duration = Duration::from_secs(3);
/// Bounds of the time after which the provider's keys are fetched again.
const MIN_KEY_LIFETIME: Duration = Duration::from_secs(60);
const MAX_KEY_LIFETIME: Duration = Duration::from_secs(3600);
/// Maximum age of the keys that the service uses while the provider is unreachable.
const MAX_STALE_KEY_AGE: Duration = Duration::from_secs(6 * 3600);
const TIMEOUT: Duration = Duration::from_secs(10);
/// Longest answer of a provider, in bytes.
const MAX_BYTES: usize = 1 << 20;
/// How much of each part of its reason for a rejection is shown.
const REASON_CHARS: usize = 500;
/// What stands for itself in no part of an address.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
/// How long a login may take, and how long it lasts, in seconds.
const LOGIN_S: u64 = 600;
const SESSION_S: u64 = 3600;
/// The start of the names of people who log in. These names also contain a colon, which no token's name does.
const PREFIX: &str = "oidc";
/// Kind of the record with the first issuer that the store was used with.
const FIRST_ISSUER: &str = "oidc-issuer";
/// Kind of the records with the time up to which a person's logins are revoked, by name.
const REVOKED: &str = "login-revoked";
/// Key of the record of that kind that applies to everybody. No person has this name.
const EVERYBODY: &str = "";
/// Values of the header `typ` in ID tokens and access tokens (RFC 7519, section 5.1; RFC 9068, section 2.1).
const HEADER_TYPES: [&str; 4] = ["jwt", "application/jwt", "at+jwt", "application/at+jwt"];
/// Values of the claim `typ` in these tokens. Keycloak marks its other tokens with this claim.
const CLAIM_TYPES: [&str; 3] = ["id", "bearer", "jwt"];
/// Claims that people enter themselves. They count only if `CLAIM_verified` is true (OpenID Connect Core, section 5.1).
const VERIFIABLE: [&str; 2] = ["email", "phone_number"];
/// Claims that people can edit at many providers, and that no provider marks as verified (section 5.7).
const EDITABLE: [&str; 6] =
    ["name", "given_name", "family_name", "middle_name", "nickname", "preferred_username"];
/// The beginning of the issuer in Entra ID's access tokens of version 1.
const ENTRA_V1: &str = "https://sts.windows.net/";

/// A provider, and what its tokens allow.
#[derive(Clone, Debug)]
pub struct OidcSettings {
    /// The issuer as its tokens name it.
    pub issuer: String,
    /// This service's name at the provider: the audience of tokens.
    pub client: String,
    /// The secret of that client, where it has one.
    pub secret: Option<ClientSecret>,
    /// Scopes that a login asks for, with spaces between them.
    pub scope: String,
    /// The claim that holds groups or roles, or the way to it: names with dots between them.
    pub claim: String,
    /// Roles by the values of that claim; the first that somebody has counts.
    pub roles: Vec<(CallerRole, String)>,
}

/// The secret by which a service shows the provider that it is itself.
#[derive(Clone)]
pub struct ClientSecret(Zeroizing<String>);

impl From<String> for ClientSecret {
    fn from(secret: String) -> Self {
        Self(secret.into())
    }
}

impl fmt::Debug for ClientSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClientSecret")
    }
}

/// What a provider says of itself.
#[derive(Clone, Debug, Deserialize)]
struct Discovery {
    issuer: String,
    authorization_endpoint: String,
    token_endpoint: String,
    jwks_uri: String,
    userinfo_endpoint: Option<String>,
    /// How clients may say who they are.
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
}

impl Discovery {
    /// Whether a client's secret goes into a header, as everywhere where the provider says nothing else.
    fn takes_header(&self) -> bool {
        let methods = self.token_endpoint_auth_methods_supported.as_deref().unwrap_or_default();
        methods.is_empty() || methods.iter().any(|method| method == "client_secret_basic")
    }
}

/// The error that the provider's issuer differs from the configured one (OpenID Connect Discovery, section 4.3).
#[derive(Clone, Debug, thiserror::Error)]
#[error("the login provider's issuer is {actual:?}, but --oidc-issuer is {configured:?}")]
struct IssuerMismatch {
    actual: String,
    configured: String,
}

impl IssuerMismatch {
    const REMEDY: &str = "restart the service with the provider's exact issuer in --oidc-issuer";
}

/// The provider's keys (RFC 7517, section 5). One that cannot be read must not hide the others.
#[derive(Deserialize)]
struct KeySet {
    keys: Vec<Value>,
}

/// The last answers of the provider, and when they came.
struct ProviderCache {
    discovery: Discovery,
    keys: KeySet,
    at: Instant,
    /// Time after which the keys must be fetched again.
    lifetime: Duration,
    /// Whether a later request for the keys has failed.
    has_refresh_failed: bool,
}

impl ProviderCache {
    /// Checks whether the keys may verify tokens. Expired keys may do so only during an outage of the provider.
    fn is_usable(&self, now: Instant) -> bool {
        let limit = if self.has_refresh_failed { MAX_STALE_KEY_AGE } else { self.lifetime };
        now.saturating_duration_since(self.at) <= limit
    }
}

/// Returns how long the keys in a response with these headers stay fresh (RFC 9111, section 4.2).
fn read_key_lifetime(headers: &HeaderMap) -> Duration {
    let parse = |text: &str| text.trim().trim_matches('"').parse::<u64>().unwrap_or(0);
    let values = headers.get_all(CACHE_CONTROL).iter().filter_map(|value| value.to_str().ok());
    let limits =
        values.flat_map(|value| value.split(',')).filter_map(|directive| {
            match directive.trim().to_ascii_lowercase().as_str() {
                "no-cache" | "no-store" => Some(0),
                other => other.strip_prefix("max-age=").map(parse),
            }
        });
    let Some(max_age_s) = limits.min() else { return MAX_KEY_LIFETIME };
    let age_s = headers.get(AGE).and_then(|value| value.to_str().ok()).map_or(0, parse);
    Duration::from_secs(max_age_s.saturating_sub(age_s)).clamp(MIN_KEY_LIFETIME, MAX_KEY_LIFETIME)
}

/// A provider of logins.
pub struct LoginProvider {
    store: Store,
    settings: OidcSettings,
    /// The text that precedes `sub` in the names of this provider's people.
    prefix: String,
    http: reqwest::Client,
    known: Arc<RwLock<Option<ProviderCache>>>,
    /// When the provider was last asked; whoever asks holds it, and nobody whose key is usable waits for that.
    asked: Arc<Mutex<Option<Instant>>>,
    /// The mismatch that the last request to the provider found, if any.
    mismatch: Arc<RwLock<Option<IssuerMismatch>>>,
    /// What sessions and logins under way are signed with.
    own: Zeroizing<[u8; 32]>,
}

/// What a login needs to remember until the provider sends its person back.
#[derive(Serialize, Deserialize)]
struct PendingLogin {
    state: String,
    nonce: String,
    verifier: String,
    exp: u64,
}

/// Who has logged in.
#[derive(Serialize, Deserialize)]
struct Session {
    sub: String,
    role: CallerRole,
    exp: u64,
}

#[derive(Deserialize)]
struct Tokens {
    id_token: String,
    access_token: Option<String>,
}

/// What a browser brings back from the provider: a code, or why there is none.
#[derive(Deserialize)]
pub struct Returned {
    #[serde(default)]
    code: String,
    #[serde(default)]
    state: String,
    #[serde(flatten)]
    refusal: Option<ProviderRejection>,
}

/// A provider's own reason for a rejection, which people and their operator can act on.
#[derive(Deserialize)]
struct ProviderRejection {
    error: String,
    error_description: Option<String>,
}

impl fmt::Display for ProviderRejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.*}", REASON_CHARS, self.error)?;
        match self.error_description.as_deref() {
            None | Some("") => Ok(()),
            Some(why) => write!(f, ": {why:.*}", REASON_CHARS),
        }
    }
}

impl From<ProviderRejection> for Problem {
    fn from(rejection: ProviderRejection) -> Self {
        let why = rejection.to_string();
        tracing::warn!(?why, "the login provider rejected a request");
        refuse(format!("the login provider rejected the request: {why}"))
    }
}

fn refuse(why: impl Into<String>) -> Problem {
    Problem::new(StatusCode::UNAUTHORIZED, "TOKEN_REFUSED", why.into())
}

/// The claim of this name, or the one that the names between its dots lead to. Names may have dots themselves.
fn find<'a>(claims: &'a Map<String, Value>, name: &str) -> Option<&'a Value> {
    let within = |(dot, _)| {
        let (outer, inner) = name.split_at(dot);
        find(claims.get(outer)?.as_object()?, &inner[1..])
    };
    claims.get(name).or_else(|| name.match_indices('.').find_map(within))
}

/// Returns the name of the claim that says whether the provider has verified `claim`, if `claim` needs that.
fn find_verification(claim: &str) -> Option<String> {
    let last = claim.rsplit(['.', '/']).next()?;
    VERIFIABLE.contains(&last).then(|| format!("{claim}_verified"))
}

/// Returns the text that precedes `sub` in the names of an issuer's people.
///
/// A subject is unique only within its issuer (OpenID Connect Core, section 5.7). The store's first issuer keeps the short
/// prefix, under which earlier versions stored the owners of jobs.
async fn choose_prefix(store: &Store, issuer: &str) -> anyhow::Result<String> {
    // Both spellings lead to the same metadata, and operators often correct this slash after the first start.
    let issuer = issuer.trim_end_matches('/');
    if store.first_record(FIRST_ISSUER, "", issuer.into()).await? == issuer.as_bytes() {
        return Ok(format!("{PREFIX}:"));
    }
    let prefix = format!("{PREFIX}-{}:", hex::encode(&Sha256::digest(issuer)[..8]));
    tracing::info!(
        "--oidc-issuer is not the first issuer of this store, so its users are named {prefix}SUB and do not own jobs created \
         under other issuers"
    );
    Ok(prefix)
}

/// Rejects tokens that the provider signed for another purpose than bearer access (RFC 8725, section 3.12).
fn check_purpose(header: &Header, claims: &Map<String, Value>) -> Result<(), Problem> {
    let is_among = |kind: &str, all: &[&str]| all.iter().any(|one| one.eq_ignore_ascii_case(kind));
    let in_header = header.typ.as_deref().filter(|kind| !is_among(kind, &HEADER_TYPES));
    let in_claims = claims.get("typ").map(|kind| kind.as_str().unwrap_or_default());
    let why = if claims.contains_key("events") {
        "the token reports an event, such as a logout (`events`)".to_owned()
    } else if claims.contains_key("cnf") {
        "the token is bound to a key (`cnf`), which this service cannot verify".to_owned()
    } else if let Some(kind) = in_header.or(in_claims.filter(|kind| !is_among(kind, &CLAIM_TYPES)))
    {
        format!("the token has the type {kind:?}")
    } else {
        return Ok(());
    };
    Err(refuse(format!("{why}; use an ID token or a bearer access token")))
}

/// Returns a token's `iat` in whole seconds, or 0 if it is missing. RFC 7519 allows fractions.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the cast rounds down and saturates"
)]
fn read_issue_time(claims: &Map<String, Value>) -> u64 {
    claims.get("iat").and_then(Value::as_f64).map_or(0, |seconds| seconds as u64)
}

/// Rejects a token whose `iat` is further ahead than the leeway, because a revocation would miss that token.
fn check_issue_time(claims: &Map<String, Value>) -> Result<(), Problem> {
    let issued_s = claims.get("iat").and_then(Value::as_f64).unwrap_or(0.0);
    let ahead_s = issued_s - now_s() as f64;
    if ahead_s > LEEWAY_S as f64 {
        return Err(refuse(format!(
            "the token's `iat` is {ahead_s:.0} s in the future, but at most {LEEWAY_S} s are allowed; correct the clock of \
             the login provider or of this service"
        )));
    }
    Ok(())
}

/// Fetches the provider's metadata, and checks that it names `issuer`.
async fn discover(http: &reqwest::Client, issuer: &str) -> anyhow::Result<Discovery> {
    let url = format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'));
    let discovery: Discovery = read(http.get(url)).await?;
    if discovery.issuer != issuer {
        let actual = discovery.issuer.chars().take(REASON_CHARS).collect();
        return Err(IssuerMismatch { actual, configured: issuer.to_owned() }.into());
    }
    Ok(discovery)
}

/// A name or secret as it goes into the header of a client (RFC 6749, section 2.3.1).
fn encoded(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

fn random() -> String {
    let mut bytes = [0; 32];
    os_rng().fill_bytes(&mut bytes);
    URL_SAFE_NO_PAD.encode(bytes)
}

fn now_s() -> u64 {
    now_ms() / 1000
}

impl LoginProvider {
    /// Returns a provider, which is asked once it is needed. `own` is a secret of all processes of the service.
    pub(super) async fn open(
        store: &Store,
        settings: OidcSettings,
        own: Zeroizing<[u8; 32]>,
    ) -> anyhow::Result<Self> {
        let issuer = Url::parse(&settings.issuer).context("--oidc-issuer")?;
        let is_near = matches!(issuer.host_str(), Some("127.0.0.1" | "[::1]" | "localhost"));
        ensure!(issuer.scheme() == "https" || is_near, "--oidc-issuer must begin with https://");
        ensure!(
            !settings.roles.is_empty(),
            "no roles are assigned to logins; add --oidc-role operator=GROUP"
        );
        // It never sends tokens on to where an answer points.
        let http = proxied(reqwest::Client::builder()).timeout(TIMEOUT);
        let http = http.redirect(reqwest::redirect::Policy::none()).build()?;
        if EDITABLE.contains(&settings.claim.as_str()) {
            tracing::warn!(
                "people who can edit `{}` at the login provider can choose their own role; use --oidc-claim with groups, \
                 roles or `sub`",
                settings.claim
            );
        }
        let (known, asked, mismatch) = Default::default();
        let prefix = choose_prefix(store, &settings.issuer).await?;
        Ok(Self { store: store.clone(), settings, prefix, http, known, asked, mismatch, own })
    }

    /// Returns the name that a person's subject has under this provider.
    pub(super) fn rename(&self, person: &str) -> String {
        format!("{}{}", self.prefix, person.split_once(':').unwrap_or_default().1)
    }

    /// Logs a wrong issuer, without delaying the start of the service.
    pub(super) fn check_in_background(&self) {
        let (http, issuer) = (self.http.clone(), self.settings.issuer.clone());
        tokio::spawn(async move {
            if let Err(error) = discover(&http, &issuer).await
                && error.is::<IssuerMismatch>()
            {
                tracing::warn!("nobody can log in: {error}; {}", IssuerMismatch::REMEDY);
            }
        });
    }

    /// Asks the provider now, and returns why nobody can log in, if that is so.
    pub(super) async fn check(&self) -> Option<Finding> {
        let error = Self::fetch(&self.http, &self.settings.issuer).await.err()?;
        Some(if error.is::<IssuerMismatch>() {
            Finding::problem("OIDC_ISSUER_MISMATCH", &error.to_string(), IssuerMismatch::REMEDY)
        } else {
            Finding::problem(
                "LOGIN_UNAVAILABLE",
                &format!("the login provider {} cannot be used: {error:#}", self.settings.issuer),
                "check --oidc-issuer, and that this machine reaches the provider",
            )
        })
    }

    /// Returns the rejection of a token that names another issuer, or `None` if the token names no issuer.
    pub(super) fn reject_issuer(&self, token: &str) -> Option<Problem> {
        let claims = jsonwebtoken::dangerous::insecure_decode_claims::<Value>(token).ok()?;
        let actual: String = claims.get("iss")?.as_str()?.chars().take(REASON_CHARS).collect();
        let remedy = if actual.starts_with(ENTRA_V1) {
            "set requestedAccessTokenVersion to 2 in the application's manifest at Entra ID"
        } else {
            "use a token of that issuer, or ask the operator to correct --oidc-issuer"
        };
        let expected = &self.settings.issuer;
        Some(refuse(format!(
            "the token's issuer is {actual:?}, but the service expects {expected:?}; {remedy}"
        )))
    }

    /// Whether a token is one of this provider's, by its own word.
    pub(super) fn made(&self, token: &str) -> bool {
        let claims = jsonwebtoken::dangerous::insecure_decode_claims::<Value>(token);
        claims.is_ok_and(|claims| claims["iss"] == self.settings.issuer)
    }

    /// Whose a token of the provider is.
    pub(super) async fn token_owner(&self, token: &str) -> Result<Principal, Problem> {
        let claims = self.claims(token).await?;
        let (name, role) = self.person(&claims)?;
        self.check_revocation(&name, read_issue_time(&claims)).await?;
        Ok(Principal::Holder { name, role })
    }

    /// Rejects a session or token that was issued before an operator revoked the person's tokens, or before a restore.
    async fn check_revocation(&self, name: &str, issued_s: u64) -> Result<(), Problem> {
        let restored =
            "the service was restored from a copy, and accepts only logins with a later `iat`";
        for (key, why) in [(name, "an operator has revoked this login"), (EVERYBODY, restored)] {
            let record = self.store.get_record(REVOKED, key).await?;
            let revoked_s = record.and_then(|bytes| bytes.try_into().ok()).map(u64::from_le_bytes);
            if revoked_s.is_some_and(|revoked_s| issued_s <= revoked_s) {
                return Err(refuse(format!("{why}; wait two minutes and log in again")));
            }
        }
        Ok(())
    }

    fn person(&self, claims: &Map<String, Value>) -> Result<(String, CallerRole), Problem> {
        let subject = claims.get("sub").and_then(Value::as_str).unwrap_or_default();
        let held = match find(claims, &self.settings.claim) {
            Some(Value::Array(all)) => all.iter().filter_map(Value::as_str).collect(),
            // These claims are lists by their standard; the name of a group may have spaces.
            Some(Value::String(all)) if matches!(&*self.settings.claim, "scope" | "scp") => {
                all.split(' ').collect()
            }
            Some(Value::String(one)) => vec![one.as_str()],
            _ => Vec::new(),
        };
        let found = self.settings.roles.iter().find(|(_, value)| held.contains(&value.as_str()));
        let Some((role, _)) = found.filter(|_| !subject.is_empty()) else {
            let why = format!(
                "{subject} has no role here, because no value of `{}` matches an --oidc-role",
                self.settings.claim
            );
            return Err(super::forbidden(why));
        };
        if let Some(flag) = find_verification(&self.settings.claim) {
            // Some providers send the flag as a string.
            let is_true = |value: &Value| *value == true || *value == "true";
            if !find(claims, &flag).is_some_and(is_true) {
                return Err(super::forbidden(format!(
                    "{subject} has no role here, because `{flag}` is not true; verify your `{}` at the login provider",
                    self.settings.claim
                )));
            }
        }
        Ok((format!("{}{subject}", self.prefix), *role))
    }

    /// What a valid token says.
    async fn claims(&self, token: &str) -> Result<Map<String, Value>, Problem> {
        let token = UncheckedToken::parse(token)?;
        let key = self.key(&token).await?;
        let mut validation = Validation::new(token.header.alg);
        validation.leeway = LEEWAY_S;
        validation.set_audience(&[&self.settings.client]);
        validation.set_issuer(&[&self.settings.issuer]);
        validation.set_required_spec_claims(&["exp", "aud", "iss", "sub"]);
        validation.validate_nbf = true;
        let checked = token.verify(&key, validation);
        // `azp` names the program that asked for a token, and `aud` those whom it is for.
        let claims = checked.map_err(|error| refuse(format!("the provider's token: {error}")))?;
        check_purpose(&token.header, &claims)?;
        check_issue_time(&claims)?;
        Ok(claims)
    }

    /// What is known of the provider.
    fn known<T>(&self, look: impl FnOnce(&ProviderCache) -> Option<T>) -> Option<T> {
        self.known.read().unwrap_or_else(PoisonError::into_inner).as_ref().and_then(look)
    }

    /// Returns the provider's key for a token, and fetches the keys again if it is unknown or has expired.
    async fn key(&self, token: &UncheckedToken<'_>) -> Result<DecodingKey, Problem> {
        let find = |known: &ProviderCache| {
            if !known.is_usable(Instant::now()) {
                return None;
            }
            let mut keys = known.keys.keys.iter().filter_map(|jwk| token.read_key(jwk));
            let first = keys.next()?;
            (token.header.kid.is_some() || keys.next().is_none()).then_some(first)
        };
        // A key that the provider has withdrawn is not for ever.
        if self.known(|known| Some(known.at.elapsed() > known.lifetime)) == Some(true)
            && let Ok(asked) = Arc::clone(&self.asked).try_lock_owned()
            && let Err(problem) = self.ask(asked).await
        {
            tracing::debug!(
                code = problem.code(),
                "cannot refresh the login provider's keys, so the cached keys stay in use"
            );
        }
        if let Some(key) = self.known(find) {
            return Ok(key);
        }
        let asked = Arc::clone(&self.asked).lock_owned().await;
        if let Some(key) = self.known(find) {
            return Ok(key);
        }
        let outcome = self.ask(asked).await;
        if let Some(key) = self.known(find) {
            return Ok(key);
        }
        outcome?;
        Err(refuse("this token is not signed with any of the login provider's keys"))
    }

    /// Asks the provider, but not again and again.
    async fn ask(&self, mut asked: OwnedMutexGuard<Option<Instant>>) -> Result<(), Problem> {
        let has_keys = self.known(|known| Some(known.is_usable(Instant::now()))) == Some(true);
        let rest = if has_keys { AGAIN } else { FIRST };
        if asked.is_some_and(|asked| asked.elapsed() < rest) {
            if has_keys {
                return Ok(());
            }
            let mismatch = self.mismatch.read().unwrap_or_else(PoisonError::into_inner);
            let recent = || anyhow::anyhow!("the last request was too recent to retry");
            return Err(away(&mismatch.clone().map_or_else(recent, anyhow::Error::from)));
        }
        let (http, issuer) = (self.http.clone(), self.settings.issuer.clone());
        let (cache, mismatch) = (Arc::clone(&self.known), Arc::clone(&self.mismatch));
        // The task holds the lock and stores the result, so a caller that disconnects cannot cancel the request.
        let refresh = tokio::spawn(async move {
            let known = Self::fetch(&http, &issuer).await;
            *asked = Some(Instant::now());
            let error = known.as_ref().err();
            *mismatch.write().unwrap_or_else(PoisonError::into_inner) =
                error.and_then(|error| error.downcast_ref::<IssuerMismatch>()).cloned();
            let mut cache = cache.write().unwrap_or_else(PoisonError::into_inner);
            if let Some(cache) = cache.as_mut() {
                cache.has_refresh_failed = known.is_err();
            }
            *cache = Some(known.map_err(|error| away(&error))?);
            Ok::<(), Problem>(())
        });
        refresh.await.map_err(|error| Problem::internal(&error))?
    }

    async fn fetch(http: &reqwest::Client, issuer: &str) -> anyhow::Result<ProviderCache> {
        let discovery = discover(http, issuer).await?;
        let response = http.get(&discovery.jwks_uri).send().await;
        let response = response.map_err(reqwest::Error::without_url)?;
        ensure!(response.status().is_success(), "status {}", response.status());
        let lifetime = read_key_lifetime(response.headers());
        let keys = serde_json::from_slice(&bounded(response, MAX_BYTES).await?)?;
        Ok(ProviderCache {
            discovery,
            keys,
            at: Instant::now(),
            lifetime,
            has_refresh_failed: false,
        })
    }

    async fn discovery(&self) -> Result<Discovery, Problem> {
        let known = || self.known(|known| Some(known.discovery.clone()));
        if let Some(discovery) = known() {
            return Ok(discovery);
        }
        self.ask(Arc::clone(&self.asked).lock_owned().await).await?;
        known().ok_or_else(|| Problem::internal(&"the discovery document is unavailable"))
    }

    /// Signs something for this service itself.
    fn sign(&self, claims: &impl Serialize) -> Result<String, Problem> {
        let signed = EncodingKey::from_secret(&*self.own)
            .and_then(|key| encode(&Header::new(Algorithm::HS256), claims, &key));
        signed.map_err(|error| Problem::internal(&error))
    }

    /// Reads what this service has signed, until its time is over.
    fn read_own<T: DeserializeOwned>(&self, token: &str) -> Option<T> {
        let mut validation = Validation::new(Algorithm::HS256);
        validation.leeway = 0;
        validation.validate_aud = false;
        validation.set_required_spec_claims(&["exp"]);
        let key = DecodingKey::from_secret(&*self.own).ok()?;
        Some(decode(token, &key, &validation).ok()?.claims)
    }

    /// Where a browser goes to log in, and what it has to bring back.
    pub async fn begin(&self, back: &str) -> Result<(String, String), Problem> {
        let place = self.discovery().await?.authorization_endpoint;
        let mut place = Url::parse(&place).map_err(|error| away(&error.into()))?;
        let (state, nonce, verifier) = (random(), random(), random());
        let challenge = URL_SAFE_NO_PAD.encode(Sha256::digest(&verifier));
        let mut scopes: Vec<_> = self.settings.scope.split_whitespace().collect();
        if !scopes.contains(&"openid") {
            scopes.insert(0, "openid");
        }
        place.query_pairs_mut().extend_pairs([
            ("response_type", "code"),
            ("client_id", &self.settings.client),
            ("redirect_uri", back),
            ("scope", &scopes.join(" ")),
            ("state", &state),
            ("nonce", &nonce),
            ("code_challenge", &challenge),
            ("code_challenge_method", "S256"),
        ]);
        let pending = PendingLogin { state, nonce, verifier, exp: now_s() + LOGIN_S };
        Ok((place.into(), self.sign(&pending)?))
    }

    /// Who it is that the provider sent back, and their session.
    pub async fn end(
        &self,
        pending: Option<&str>,
        returned: Returned,
        back: &str,
    ) -> Result<(Principal, String), Problem> {
        let pending = pending.and_then(|pending| self.read_own::<PendingLogin>(pending));
        let Some(pending) = pending.filter(|pending| pending.state == returned.state) else {
            let why = "this login did not start at this service, or has expired; try again";
            // Anybody can lead people here with such words.
            let said = returned.refusal.map(|said| format!(" (the URL reports: {said})"));
            return Err(refuse(why.to_owned() + &said.unwrap_or_default()));
        };
        if let Some(rejection) = returned.refusal {
            return Err(rejection.into());
        }
        let tokens = self.exchange(&returned.code, &pending, back).await?;
        let mut claims = self.claims(&tokens.id_token).await?;
        // Nobody else asks for the token of a login.
        if claims.get("azp").is_some_and(|azp| *azp != *self.settings.client) {
            return Err(refuse("the login provider issued this token for another client"));
        }
        if claims.get("nonce").and_then(Value::as_str) != Some(&pending.nonce) {
            return Err(refuse("the login provider's response belongs to another login"));
        }
        let is_missing = |claim: &str| find(&claims, claim).is_none();
        let claim = &self.settings.claim;
        if is_missing(claim) || find_verification(claim).is_some_and(|flag| is_missing(&flag)) {
            self.complete(&mut claims, tokens.access_token).await?;
        }
        let (sub, role) = self.person(&claims)?;
        let principal = Principal::Holder { name: sub.clone(), role };
        Ok((principal, self.sign(&Session { sub, role, exp: now_s() + SESSION_S })?))
    }

    /// Replaces the claims with those of the userinfo endpoint, because Okta keeps groups out of the tokens of such logins.
    ///
    /// The two sets are not merged: `email_verified` of one set says nothing about the address in the other.
    async fn complete(
        &self,
        claims: &mut Map<String, Value>,
        access: Option<String>,
    ) -> Result<(), Problem> {
        let place = self.discovery().await?.userinfo_endpoint;
        if let Some((place, access)) = place.zip(access) {
            let ask = self.http.get(place).bearer_auth(access);
            let said: Map<String, Value> = read(ask).await.map_err(|error| away(&error))?;
            // What it says of somebody else is not to be used (OpenID Connect Core, section 5.3.2).
            if said.get("sub") == claims.get("sub") {
                *claims = said;
            }
        }
        Ok(())
    }

    /// The tokens of somebody, for the code of a login.
    async fn exchange(
        &self,
        code: &str,
        login: &PendingLogin,
        back: &str,
    ) -> Result<Tokens, Problem> {
        let discovery = self.discovery().await?;
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", back),
            ("code_verifier", &login.verifier),
        ];
        let mut ask = self.http.post(&discovery.token_endpoint);
        let OidcSettings { client, secret, .. } = &self.settings;
        // In the header or in the form: a client that says twice who it is may be refused.
        match secret {
            Some(ClientSecret(secret)) if discovery.takes_header() => {
                ask = ask.basic_auth(encoded(client), Some(encoded(secret)));
            }
            _ => {
                form.push(("client_id", client));
                form.extend(secret.as_ref().map(|secret| ("client_secret", &**secret.0)));
            }
        }
        let (status, body) = answer(ask.form(&form)).await.map_err(|error| away(&error))?;
        if status.is_success() {
            return serde_json::from_slice(&body).map_err(|error| away(&error.into()));
        }
        Err(match serde_json::from_slice::<ProviderRejection>(&body) {
            Ok(rejection) => rejection.into(),
            Err(_) => away(&anyhow::anyhow!("status {status}")),
        })
    }

    /// Returns the person of a session, or `None` if the session is invalid or has expired.
    pub(super) async fn session(&self, token: &str) -> Result<Option<Principal>, Problem> {
        // On a shared store, sessions outlive a restart with another issuer.
        let session =
            self.read_own::<Session>(token).filter(|own| own.sub.starts_with(&self.prefix));
        let Some(Session { sub, role, exp }) = session else { return Ok(None) };
        self.check_revocation(&sub, exp.saturating_sub(SESSION_S)).await?;
        Ok(Some(Principal::Holder { name: sub, role }))
    }
}

/// Returns the write that revokes all sessions and provider tokens that a person has now.
///
/// The provider's clock may be ahead, so the revocation also covers the next [`LEEWAY_S`] seconds.
pub(super) fn revoke_logins(person: &str) -> Batch {
    Batch::new().put_record(REVOKED, person, (now_s() + LEEWAY_S).to_le_bytes().to_vec())
}

/// Returns the write that revokes everybody's current logins, because a restored store may lack revocations.
pub fn revoke_all_logins() -> Batch {
    revoke_logins(EVERYBODY)
}

/// Returns whether a name belongs to somebody who logs in at a provider.
pub fn is_person(name: &str) -> bool {
    name.starts_with(PREFIX) && name.contains(':')
}

fn away(error: &anyhow::Error) -> Problem {
    tracing::warn!(error = format!("{error:#}"), "a request to the login provider failed");
    let why = match error.downcast_ref::<IssuerMismatch>() {
        Some(mismatch) => format!("{mismatch}; ask the operator to {}", IssuerMismatch::REMEDY),
        None => {
            "the login provider is unavailable; try again, or use a token issued by this service"
                .to_owned()
        }
    };
    Problem::new(StatusCode::SERVICE_UNAVAILABLE, "LOGIN_UNAVAILABLE", why)
}

/// A bounded answer.
async fn answer(ask: reqwest::RequestBuilder) -> anyhow::Result<(StatusCode, Vec<u8>)> {
    let answer = ask.send().await.map_err(reqwest::Error::without_url)?;
    Ok((answer.status(), bounded(answer, MAX_BYTES).await?))
}

/// What a good answer says in JSON.
async fn read<T: DeserializeOwned>(ask: reqwest::RequestBuilder) -> anyhow::Result<T> {
    let (status, body) = answer(ask).await?;
    ensure!(status.is_success(), "status {status}");
    Ok(serde_json::from_slice(&body)?)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn keys_expire_after_their_max_age_within_bounds() {
        assert_eq!(read_key_lifetime(&HeaderMap::new()), MAX_KEY_LIFETIME);
        for (control, age, expected_s) in [
            ("max-age=300", "0", 300),
            ("public, Max-Age=\"300\", must-revalidate", "100", 200),
            ("max-age=300", "900", 60),
            ("max-age=5", "0", 60),
            ("max-age=86400", "0", 3600),
            ("max-age=soon", "0", 60),
            ("max-age=300, no-cache", "0", 60),
            ("no-store", "0", 60),
            ("s-maxage=300", "0", 3600),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(CACHE_CONTROL, control.parse().unwrap());
            headers.insert(AGE, age.parse().unwrap());
            assert_eq!(read_key_lifetime(&headers).as_secs(), expected_s, "{control}");
        }
    }

    #[test]
    fn expired_keys_are_usable_only_during_a_limited_outage() {
        let discovery = json!({ "issuer": "", "authorization_endpoint": "", "token_endpoint": "", "jwks_uri": "" });
        let (at, second) = (Instant::now(), Duration::from_secs(1));
        let mut cache = ProviderCache {
            discovery: serde_json::from_value(discovery).unwrap(),
            keys: serde_json::from_value(json!({ "keys": [] })).unwrap(),
            at,
            lifetime: MIN_KEY_LIFETIME,
            has_refresh_failed: false,
        };
        assert!(cache.is_usable(at + MIN_KEY_LIFETIME));
        assert!(!cache.is_usable(at + MIN_KEY_LIFETIME + second));
        cache.has_refresh_failed = true;
        assert!(cache.is_usable(at + MAX_STALE_KEY_AGE));
        assert!(!cache.is_usable(at + MAX_STALE_KEY_AGE + second));
    }

    #[test]
    fn claims_are_found_by_their_names_and_within_others() {
        let claims = json!({
            "groups": 1,
            "realm_access": { "roles": 2 },
            "resource_access": { "quorate.example": { "roles": 3 } },
            "https://example.com/roles": 4,
            "a.b": 5,
            "a": { "b": 6, "c": 7 },
        });
        for (name, found) in [
            ("groups", Some(1)),
            ("realm_access.roles", Some(2)),
            ("resource_access.quorate.example.roles", Some(3)),
            ("https://example.com/roles", Some(4)),
            ("a.b", Some(5)),
            ("a.c", Some(7)),
            ("groups.roles", None),
            ("realm_access.", None),
            ("roles", None),
            (".", None),
            ("", None),
        ] {
            let value = find(claims.as_object().unwrap(), name);
            assert_eq!(value.and_then(Value::as_i64), found, "{name}");
        }
    }

    #[tokio::test]
    async fn a_caller_that_disconnects_does_not_cancel_the_request_for_keys() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let folder = tempfile::tempdir().unwrap();
        let store = Store::open(folder.path()).await.unwrap();
        let settings = OidcSettings {
            issuer: format!("http://{}", listener.local_addr().unwrap()),
            client: "quorate".to_owned(),
            secret: None,
            scope: String::new(),
            claim: "groups".to_owned(),
            roles: vec![(CallerRole::Operator, "operators".to_owned())],
        };
        let provider =
            LoginProvider::open(&store, settings, Zeroizing::new([0; 32])).await.unwrap();
        let connection = tokio::select! {
            _ = provider.discovery() => panic!("the request ended before the provider answered"),
            accepted = listener.accept() => accepted.unwrap(),
        };
        assert!(provider.asked.try_lock().is_err(), "the request must outlive its caller");
        drop((connection, listener));
        assert!(provider.asked.lock().await.is_some(), "the attempt must count for the limit");
    }

    #[test]
    fn a_fractional_issue_time_is_rounded_down() {
        for (claims, expected) in [(r#"{"iat":17.9}"#, 17), (r#"{"iat":17}"#, 17), ("{}", 0)] {
            let claims = serde_json::from_str(claims).unwrap();
            assert_eq!(super::read_issue_time(&claims), expected);
        }
    }
}
