//! Who may do what at a service: parties and services by their keys, people and programs by tokens.
//!
//! Each route is for the roles that stand beside it, on loopback too. Only a service that was started as open takes
//! everybody for its operator.

mod approval;
mod confirmation;
pub mod health;
mod invitations;
mod oidc;
mod passthrough;
mod restore;
mod revocation;
pub mod rights;
pub mod session;
mod tokens;
pub mod trail;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, OnceLock, PoisonError, RwLock, Weak};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use axum::http::header::AUTHORIZATION;
use axum::http::{Extensions, HeaderMap, StatusCode};
use futures_util::future::BoxFuture;
use ipnet::IpNet;
use passthrough::Passthrough;
use quorate_crypto::keys::VerifyKey;
use quorate_files::{OWNER_ONLY, StagedFile};
use quorate_protocols::json::from_json;
use quorate_protocols::wire::Name;
use quorate_runtime::address::service_address;
use quorate_runtime::api::Finding;
use quorate_runtime::caller::{self, CallerError, Subject};
use quorate_runtime::clock::os_rng;
use quorate_runtime::internal::{CertificateFiles, claim_folder};
use quorate_runtime::invitations::{InvitationLine, KnownService, ServiceKind, Token};
use quorate_runtime::store::{Batch, Store, StoreOptions};
use quorate_runtime::transport::TOKEN_EXPIRED;
use rand_core::Rng as _;
use tokens::{ApiToken, CallerRole};
use zeroize::Zeroizing;

use crate::http::observe::Asker;
use crate::http::peer_filter::{CONNECTIONS, PeerFilter};
use crate::http::tls::{Tls, TlsFiles, hostname, own_names};
use crate::http::{Access, LocalPeer, Problem};
pub use approval::BackupApproval;
pub use invitations::{Granted, Invitations};
pub use oidc::{ClientSecret, OidcSettings};
pub use oidc::{LoginProvider, Returned, is_person, revoke_all_logins};
pub use revocation::{NO_REVOCATIONS, POSITION_HEADER, REVOCATIONS_HEADER};
pub(crate) use tokens::PersonQuery;
pub use tokens::{act, role_name, routes as token_routes, suspend_all as suspend_tokens};

#[cfg(test)]
mod tests;

/// File in a service's store with the token of its operator.
pub const OPERATOR_TOKEN: &str = "operator.token";
/// File in a service's store with the root of its certificates, in PEM.
pub const ROOT_CERTIFICATE: &str = "root.pem";

/// Kind of the record that closed a service on loopback, before 0.10.0.
pub const CLOSED: &str = "invited";
/// Kind of the records with secrets that all processes on a shared store know.
pub const SECRET: &str = "operator-token";
/// Kind of the record of the hosts by which others have known the service, and most of them.
pub const HOSTS: &str = "hosts";
const MOST_HOSTS: usize = 16;
/// Name of the operator's token, there and in facts.
const OPERATOR: &str = "operator";

/// Who can enrol without an invitation, and call without a role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Enrolment {
    /// Everybody who reaches the service.
    Open,
    /// Nobody.
    Invited,
}

/// How a service meets the world, beside its own settings.
#[derive(Clone, Default)]
pub struct AccessSetup {
    /// Who can enrol. By default, only those who are invited.
    pub enrolment: Option<Enrolment>,
    /// Its address for others, as its lines name it.
    pub public_url: Option<String>,
    /// Proxies that end TLS before it, or pass connections on and say whose they are.
    pub proxies: Vec<IpNet>,
    /// Most connections of one address that is neither a proxy's nor this machine's; 64 by default.
    pub connections: Option<usize>,
    /// The operator's certificate in place of the service's own.
    pub tls: Option<TlsFiles>,
    /// The root (DER) that others are to trust, where it is not the last certificate of the chain.
    pub root: Option<Vec<u8>>,
    /// Who else says who somebody is.
    pub oidc: Option<OidcSettings>,
    /// How the store is kept.
    pub store: StoreOptions,
    /// At an authority: the aggregator as its line describes it.
    pub aggregator: Option<KnownService>,
    /// Who can read the backups that operators elsewhere ask for, by public keys of `age`.
    pub backup_to: Vec<String>,
    /// How long ended jobs are kept; for good by default.
    pub retain: Option<Duration>,
    /// Earlier keys of the service itself: tokens for them are for it.
    #[doc(hidden)]
    pub earlier: Vec<VerifyKey>,
    /// Whether the operator has declared that the proxies pass TLS through to the service.
    pub(crate) is_tls_passthrough: bool,
    /// The authorities of clients' certificates. Without any, clients need none.
    pub(crate) client_roots: Option<Arc<CertificateFiles>>,
    /// Whether everybody may read the checkpoint and the entries of the verifiable log.
    #[doc(hidden)]
    pub is_log_public: bool,
}

/// What the door asks its service: of those who call, and of itself.
pub trait PrincipalDirectory: Send + Sync {
    /// The key of a party or service that may call now, looked up `again` where the known one is not it.
    fn key<'a>(
        &'a self,
        subject: &'a Subject,
        again: bool,
    ) -> BoxFuture<'a, Result<Option<VerifyKey>, Problem>>;

    /// Learns of the revocations of keys that other processes on a shared store have noticed.
    fn load_revocations(&self) -> BoxFuture<'_, Result<(), Problem>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// The name of the token that created a job.
    fn owner<'a>(&'a self, job: &'a str) -> BoxFuture<'a, Result<Option<String>, Problem>>;

    /// Whether a job was created while everybody could, so that it is nobody's.
    fn is_unowned<'a>(&'a self, job: &'a str) -> BoxFuture<'a, Result<bool, Problem>>;

    /// The write that gives all such jobs to a token of this name.
    fn give_unowned<'a>(&'a self, token: &'a Name) -> BoxFuture<'a, Result<Batch, Problem>>;

    /// Whether a party takes part in a job.
    fn has_joined<'a>(
        &'a self,
        job: &'a str,
        party: &'a Name,
    ) -> BoxFuture<'a, Result<bool, Problem>>;

    /// What is wrong with the service, or could be safer, besides what every service looks at.
    fn findings(&self) -> BoxFuture<'_, Result<Vec<Finding>, Problem>>;

    /// Brings the figures up to date that nothing counts on its way.
    fn measure(&self) -> BoxFuture<'_, Result<(), Problem>>;
}

/// Who calls.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Principal {
    /// Somebody where everybody may do everything.
    Anyone,
    /// The holder of a token.
    Holder { name: String, role: CallerRole },
    /// A party or a service, by its key.
    Peer(Subject),
}

impl Principal {
    /// As facts name the caller.
    pub fn name(&self) -> String {
        match self {
            Self::Anyone => "anyone".to_owned(),
            Self::Holder { name, .. } => name.clone(),
            Self::Peer(subject) => subject.to_string(),
        }
    }

    /// The caller, where it has a name.
    pub fn asker(&self) -> Asker {
        Asker((*self != Self::Anyone).then(|| self.name()))
    }

    /// Refuses a party that speaks in another's name.
    pub fn speaks_for(&self, party: &Name) -> Result<(), Problem> {
        match self {
            Self::Peer(Subject::Party(me)) if me != party => {
                Err(forbidden(format!("{me} may not act on behalf of {party}")))
            }
            _ => Ok(()),
        }
    }
}

fn forbidden(detail: String) -> Problem {
    Problem::new(StatusCode::FORBIDDEN, "FORBIDDEN", detail)
}

fn reject_unknown(subject: &Subject) -> Problem {
    let why = format!(
        "{subject} is unknown to this service, was removed, or has changed its keys; ask the operator for an invitation. A \
         party needs one from the operator of every authority, also of a successor"
    );
    Problem::new(StatusCode::UNAUTHORIZED, "CALLER_UNKNOWN", why)
}

/// Returns the rejection of a party that an authority has removed.
pub fn reject_removed(party: &Name, authority: &Name) -> Problem {
    let why = format!(
        "authority {authority} has removed {party}; ask its operator for a new invitation (`quorate invite {party}`), and pass \
         it to `quorate join`"
    );
    Problem::new(StatusCode::UNAUTHORIZED, "CALLER_UNKNOWN", why)
}

/// A caller, and the key that signed its token if it is a party or a service.
type AuthenticatedCaller = (Principal, Option<VerifyKey>);

/// The rights at one service.
pub struct AccessGuard {
    store: Store,
    service: KnownService,
    /// `None` unless the service is behind a proxy that may pass TLS through.
    passthrough: Option<Passthrough>,
    /// The keys by which others know it: the earlier ones, and that of now.
    own: Vec<VerifyKey>,
    callers: caller::TokenChecker,
    is_open: bool,
    /// Whether callers from elsewhere can reach it.
    reachable: bool,
    /// Whether all of them come by a proxy that ends TLS.
    behind_tls: bool,
    is_confirmed: tokio::sync::watch::Sender<bool>,
    /// The hash of the operator's token.
    operator: RwLock<[u8; 32]>,
    /// The service as commands on this machine know it.
    near: KnownService,
    tokens: RwLock<BTreeMap<[u8; 32], ApiToken>>,
    /// When the read of `tokens` began.
    tokens_read: std::sync::Mutex<Instant>,
    /// Held while a token gets its name.
    naming: tokio::sync::Mutex<()>,
    people: OnceLock<Weak<dyn PrincipalDirectory>>,
    provider: Option<LoginProvider>,
    tls: Arc<Tls>,
}

/// Why a service stops whose store has a twin.
pub fn superseded(store: &Store) -> String {
    format!(
        "another process runs on a copy of {}, so this process stops and writes nothing more; find the other process, and keep \
         only one of the two",
        store.dir().display()
    )
}

/// A service's side of its connections.
pub struct ServiceAccess {
    pub guard: Arc<AccessGuard>,
    pub door: PeerFilter,
    pub tls: Arc<Tls>,
}

impl ServiceAccess {
    /// Says how a service meets those who call it, and writes its operator's token and its root into the store's folder.
    pub async fn open(
        (store, setup): (&Store, &AccessSetup),
        (kind, name, tenant): (ServiceKind, &Name, &Name),
        verify: VerifyKey,
        (access, listen): (Access, SocketAddr),
    ) -> anyhow::Result<Self> {
        let behind = !setup.proxies.is_empty();
        if behind && setup.public_url.is_none() {
            bail!("a service behind a proxy needs --public-url with the address of the proxy");
        }
        restore::suspend_credentials(store, kind, name).await?;
        let url = match &setup.public_url {
            Some(url) => service_address(url)?,
            None => derived(access, listen),
        };
        let host = reqwest::Url::parse(&url).ok().and_then(|url| url.host_str().map(str::to_owned));
        let mut names = own_names(listen.ip(), host.as_deref());
        let host = host.map(|host| host.trim_matches(['[', ']']).to_owned());
        names.extend(hosts(store, host.clone()).await?);
        names.sort_unstable();
        names.dedup();
        let tls = Tls::open(store, name.as_str(), names, setup.tls.clone()).await?;
        let tls = Arc::new(tls.trusting_clients(setup.client_roots.clone()));
        // A proxy that ends TLS shows a certificate of its own.
        let is_direct = !behind || setup.is_tls_passthrough;
        if let Some(host) = host.as_ref().filter(|host| is_direct && !tls.is_valid_for(host))
            && url.starts_with("https")
        {
            tracing::warn!(
                "parties will reject the certificate, because its subjectAltName does not list {host}; issue one for \
                 that name, or correct --public-url"
            );
        }
        let root = setup.root.clone().or_else(|| tls.root().filter(|_| is_direct));
        let root = root.filter(|_| url.starts_with("https"));
        let url_is_secure = url.starts_with("https");
        if is_direct && url_is_secure {
            tls.check_renewals(root.clone(), host);
        }
        let (name, tenant) = (name.clone(), tenant.clone());
        let service = KnownService { kind, name, url, tenant, verify, root };
        let own_root = tls.root().filter(|_| url_is_secure && service.root.is_none());
        let passthrough = own_root.map(|root| Passthrough::new(&service, root));
        let token = Token::new(*secret(store, OPERATOR).await?);
        let operator = RwLock::new(token.digest());
        let provider = match setup.oidc.clone() {
            Some(oidc) => {
                Some(LoginProvider::open(store, oidc, secret(store, "sessions").await?).await?)
            }
            None => None,
        };
        let near =
            near(&service, listen, tls.root().filter(|_| url_is_secure && setup.tls.is_none()));
        let folder = store.dir();
        private(
            &folder.join(OPERATOR_TOKEN),
            &InvitationLine::Token(near.clone(), token).to_text(),
        )?;
        claim_folder(folder).with_context(|| format!("cannot write in {}", folder.display()))?;
        if let Some(root) = tls.root() {
            let pem = pem("CERTIFICATE", &root);
            private(&folder.join(ROOT_CERTIFICATE), &pem)?;
        }
        let is_open =
            setup.enrolment.map_or(access == Access::Anyone, |own| own == Enrolment::Open);
        let own = Vec::from_iter(setup.earlier.iter().copied().chain([verify]));
        // A thief of an aggregator's replaced key can collect tokens for that key from parties that still trust it.
        let audiences = match service.kind {
            ServiceKind::Authority => own.clone(),
            ServiceKind::Aggregator => vec![service.verify],
        };
        let guard = AccessGuard {
            tokens: RwLock::new(tokens::load_valid(store, is_open).await?),
            tokens_read: Instant::now().into(),
            is_confirmed: tokio::sync::watch::Sender::new(true),
            store: store.clone(),
            is_open,
            reachable: behind || !listen.ip().to_canonical().is_loopback(),
            behind_tls: behind && url_is_secure,
            service,
            passthrough,
            own,
            callers: caller::TokenChecker::new(audiences),
            operator,
            near,
            naming: tokio::sync::Mutex::default(),
            people: OnceLock::new(),
            provider,
            tls: Arc::clone(&tls),
        };
        let most = setup.connections.unwrap_or(CONNECTIONS);
        let (guard, mut door) =
            (Arc::new(guard), PeerFilter::new(access, &setup.proxies).taking(most));
        if setup.client_roots.is_some() {
            door = door.requiring_certificates(Arc::<AccessGuard>::downgrade(&guard));
        }
        if let Some(provider) = &guard.provider {
            provider.check_in_background();
        }
        Ok(Self { guard, door, tls })
    }
}

/// The host by which others know the service now, and those by which parties that joined earlier may still call it.
async fn hosts(store: &Store, now: Option<String>) -> anyhow::Result<Vec<String>> {
    let known = store.get_record(HOSTS, "").await?;
    let known: Vec<String> = known.map(|known| from_json(&known)).transpose()?.unwrap_or_default();
    let mut all: Vec<String> = now.into_iter().collect();
    all.extend(known.iter().filter(|host| Some(*host) != all.first()).cloned().collect::<Vec<_>>());
    all.truncate(MOST_HOSTS);
    if all != known {
        store.commit(Batch::new().put_record(HOSTS, "", serde_json::to_vec(&all)?)).await?;
    }
    Ok(all)
}

/// A secret of the service: a new one with each start, or that of all processes on a shared store.
async fn secret(store: &Store, of: &str) -> anyhow::Result<Zeroizing<[u8; 32]>> {
    let mut secret = Zeroizing::new([0; 32]);
    os_rng().fill_bytes(&mut *secret);
    if store.is_shared() {
        let first = Zeroizing::new(store.first_record(SECRET, of, secret.to_vec()).await?);
        *secret = first.as_slice().try_into()?;
    }
    Ok(secret)
}

/// A secret of all processes on a shared store.
async fn known(store: &Store, of: &str) -> anyhow::Result<Option<Zeroizing<[u8; 32]>>> {
    let record = store.get_record(SECRET, of).await?.map(Zeroizing::new);
    Ok(record.map(|record| record.as_slice().try_into()).transpose()?.map(Zeroizing::new))
}

/// A service's address for others, from where it listens.
fn derived(access: Access, listen: SocketAddr) -> String {
    let scheme = if access == Access::Anyone { "http" } else { "https" };
    match hostname().filter(|_| listen.ip().is_unspecified()) {
        Some(host) => format!("{scheme}://{host}:{}", listen.port()),
        None => format!("{scheme}://{listen}"),
    }
}

/// As commands on the same machine reach it, whatever stands before it: by plain HTTP where it listens on loopback,
/// otherwise under the `root` that it made for itself.
fn near(service: &KnownService, listen: SocketAddr, root: Option<Vec<u8>>) -> KnownService {
    let mut near = service.clone();
    match (listen.ip().to_canonical(), root) {
        (ip, _) if ip.is_loopback() => near.url = format!("http://{listen}"),
        (ip, _) if ip.is_unspecified() => near.url = format!("http://127.0.0.1:{}", listen.port()),
        (_, Some(root)) => (near.url, near.root) = (format!("https://{listen}"), Some(root)),
        (_, None) => {}
    }
    near
}

/// Replaces a file that only its owner reads.
fn private(path: &Path, text: &str) -> anyhow::Result<()> {
    let written = StagedFile::beside(path, OWNER_ONLY)
        .and_then(|new| new.commit(format!("{text}\n").as_bytes()));
    written.with_context(|| path.display().to_string())
}

/// Bytes in PEM.
pub fn pem(label: &str, der: &[u8]) -> String {
    use base64::Engine as _;
    let text = base64::engine::general_purpose::STANDARD.encode(der);
    let mut out = format!("-----BEGIN {label}-----\n");
    for line in text.as_bytes().chunks(64) {
        out.extend(line.iter().map(|byte| char::from(*byte)));
        out.push('\n');
    }
    out + &format!("-----END {label}-----")
}

impl AccessGuard {
    /// What this service's lines say of it.
    pub fn service(&self) -> &KnownService {
        self.passthrough.as_ref().and_then(Passthrough::service).unwrap_or(&self.service)
    }

    /// Returns what a new invitation or token says of the service, after checking which certificate its callers see.
    pub async fn describe_service(&self) -> KnownService {
        self.detect_passthrough().await;
        self.service().clone()
    }

    /// Checks whether callers see the service's own certificate through its proxy, and updates [`AccessGuard::service`].
    pub async fn detect_passthrough(&self) {
        if let Some(passthrough) = &self.passthrough {
            passthrough.detect().await;
        }
    }

    /// Returns the problems of the login provider's settings, for `quorate doctor`.
    async fn check_logins(&self) -> Option<Finding> {
        self.provider.as_ref()?.check().await
    }

    pub const fn store(&self) -> &Store {
        &self.store
    }

    /// Who else says who somebody is.
    pub const fn provider(&self) -> Option<&LoginProvider> {
        self.provider.as_ref()
    }

    /// Whether browsers reach the service by TLS alone, which a proxy ends.
    pub const fn is_behind_tls(&self) -> bool {
        self.behind_tls
    }

    /// Returns whether a request for a backup comes from somebody on this machine who can write to the store's folder, and
    /// who has [approved](BackupApproval) these recipients there. A stolen token is not enough.
    pub async fn is_at_store(
        &self,
        request: &Extensions,
        headers: &HeaderMap,
        recipients: &[String],
    ) -> bool {
        request.get::<LocalPeer>().is_some()
            && BackupApproval::exists(self.store.dir(), recipients)
            && matches!(self.who(headers).await, Ok(Some(Principal::Holder { name, .. })) if name == OPERATOR)
    }

    /// Says whom to ask about callers.
    pub fn asks(&self, people: Weak<dyn PrincipalDirectory>) {
        // A service has one set of people.
        drop(self.people.set(people));
    }

    fn people(&self) -> Result<Arc<dyn PrincipalDirectory>, Problem> {
        let people = self.people.get().and_then(Weak::upgrade);
        people.ok_or_else(|| Problem::internal(&"the directory of principals is unavailable"))
    }

    /// Reads the tokens again that other processes on a shared store have made or revoked.
    async fn renew_tokens(&self) -> Result<(), Problem> {
        if self.store.is_shared() {
            let failed = Problem::of_failure;
            let begun = Instant::now();
            let tokens = tokens::load_valid(&self.store, self.is_open).await.map_err(failed)?;
            let secret = known(&self.store, OPERATOR).await.map_err(failed)?;
            // A slow read must not bring back a token that a later read has found revoked.
            let mut newest = self.tokens_read.lock().unwrap_or_else(PoisonError::into_inner);
            if begun < *newest {
                return Ok(());
            }
            *newest = begun;
            *self.tokens.write().unwrap_or_else(PoisonError::into_inner) = tokens;
            if let Some(secret) = secret {
                self.take_operator(Token::new(*secret)).map_err(failed)?;
            }
        }
        Ok(())
    }

    /// Leaves a new token of the operator where commands on this machine look for it.
    fn take_operator(&self, token: Token) -> anyhow::Result<()> {
        let digest = token.digest();
        if *self.operator.read().unwrap_or_else(PoisonError::into_inner) == digest {
            return Ok(());
        }
        let line = InvitationLine::Token(self.near.clone(), token).to_text();
        private(&self.store.dir().join(OPERATOR_TOKEN), &line)?;
        *self.operator.write().unwrap_or_else(PoisonError::into_inner) = digest;
        Ok(())
    }

    /// Whether everybody may enrol and call.
    pub const fn is_open(&self) -> bool {
        self.is_open
    }

    /// Returns the operator whose token the caller shows, and rejects any other caller, even if the service is open. Tokens that an open service has
    /// issued do not count.
    ///
    /// # Security
    /// What such a request grants outlasts the opening.
    pub async fn require_operator(&self, headers: &HeaderMap) -> Result<Principal, Problem> {
        if let Some(Principal::Holder { name, role: role @ tokens::CallerRole::Operator }) =
            self.who(headers).await?
        {
            let tokens = self.tokens.read().unwrap_or_else(PoisonError::into_inner);
            if !tokens.values().any(|token| token.needs_opening && token.name.as_str() == name) {
                return Ok(Principal::Holder { name, role });
            }
        }
        let why = "this needs the operator's own token, although the service is open; pass the service's store with --store";
        Err(Problem::new(StatusCode::UNAUTHORIZED, "UNAUTHENTICATED", why))
    }

    /// Who calls, by the token in the headers; `None` without one.
    pub async fn who(&self, headers: &HeaderMap) -> Result<Option<Principal>, Problem> {
        Ok(self.authenticate(headers).await?.map(|(principal, _)| principal))
    }

    /// Returns the caller and its key, or `None` if the headers have no token.
    async fn authenticate(
        &self,
        headers: &HeaderMap,
    ) -> Result<Option<AuthenticatedCaller>, Problem> {
        let without_key = |principal: Principal| Some((principal, None::<VerifyKey>));
        let refuse = |code, detail: String| Problem::new(StatusCode::UNAUTHORIZED, code, detail);
        let text = headers.get(AUTHORIZATION).map(|value| value.to_str().unwrap_or_default());
        let text = text.map(|text| text.split_once(' ').unwrap_or((text, "")));
        let bearer = text.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
        let Some((_, token)) = bearer else {
            // A proxy may send a password of its own along.
            return match session::token(headers).map(str::parse) {
                None if text.is_none() => Ok(None),
                None => Err(refuse("TOKEN_REFUSED", "expected a bearer token".to_owned())),
                Some(Ok(InvitationLine::Token(service, token))) => {
                    self.token_owner(&service, &token).await.map(without_key)
                }
                Some(_) => {
                    let text = session::token(headers).unwrap_or_default();
                    let session = match self.provider() {
                        Some(provider) => provider.session(text).await?,
                        None => None,
                    };
                    let over = || refuse("TOKEN_REFUSED", "log in again".to_owned());
                    session.map(without_key).ok_or_else(over)
                }
            };
        };
        if let Ok(InvitationLine::Token(service, token)) = token.parse() {
            return self.token_owner(&service, &token).await.map(without_key);
        }
        if let Some(provider) = self.provider().filter(|provider| provider.made(token)) {
            return provider.token_owner(token).await.map(without_key);
        }
        let unknown = |error: CallerError| {
            let code = match error {
                CallerError::Expired => TOKEN_EXPIRED,
                CallerError::Foreign => "TOKEN_FOREIGN",
                CallerError::Malformed | CallerError::BadSignature => "TOKEN_REFUSED",
            };
            refuse(code, error.to_string())
        };
        let subject = caller::claimed(token).map_err(|error| {
            let other_issuer = self.provider().and_then(|provider| provider.reject_issuer(token));
            other_issuer.unwrap_or_else(|| unknown(error))
        })?;
        let mut again = false;
        loop {
            let key = self.people()?.key(&subject, again).await?;
            let key = key.ok_or_else(|| reject_unknown(&subject))?;
            match self.callers.check(token, &key) {
                // Its keys may have changed since they were read.
                Err(CallerError::BadSignature) if !again => again = true,
                checked => {
                    checked.map_err(unknown)?;
                    return Ok(Some((Principal::Peer(subject), Some(key))));
                }
            }
        }
    }

    /// The holder of a token that was given where none is needed.
    pub async fn named(&self, headers: &HeaderMap) -> Asker {
        let text = headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok());
        let token = text.and_then(|text| text.split_once(' ')).map(|(_, token)| token.parse());
        match token {
            Some(Ok(InvitationLine::Token(service, token))) => self
                .token_owner(&service, &token)
                .await
                .map_or(Asker(None), |principal| principal.asker()),
            _ => Asker(None),
        }
    }

    /// Whose an API token is.
    async fn token_owner(
        &self,
        service: &KnownService,
        token: &Token,
    ) -> Result<Principal, Problem> {
        let refuse = |code, why: &str| Err(Problem::new(StatusCode::UNAUTHORIZED, code, why));
        if !self.own.contains(&service.verify) {
            return refuse("TOKEN_FOREIGN", "this token was issued for another service");
        }
        let digest = token.digest();
        self.renew_tokens().await?;
        // Hashes of random bytes: what a comparison tells of them helps nobody.
        if digest == *self.operator.read().unwrap_or_else(PoisonError::into_inner) {
            return Ok(Principal::Holder { name: OPERATOR.to_owned(), role: CallerRole::Operator });
        }
        let tokens = self.tokens.read().unwrap_or_else(PoisonError::into_inner);
        match tokens.get(&digest) {
            Some(token) if token.is_over() => {
                refuse(TOKEN_EXPIRED, "the token has expired; ask the operator for a new one")
            }
            Some(token) if token.is_suspended => refuse(
                "TOKEN_SUSPENDED",
                &format!(
                    "the token is suspended because the service was restored from a copy or has a new TLS root; ask the \
                     operator to replace it, or to run `quorate token keep {}`",
                    token.name
                ),
            ),
            Some(token) => Ok(Principal::Holder { name: token.name.to_string(), role: token.role }),
            None => refuse(
                "TOKEN_REFUSED",
                "this token was revoked, was issued while the service was open, or is an operator token from before the service last \
                 started; create a new one (`quorate token create`)",
            ),
        }
    }
}
