//! Connections to services: which certificate each must show, and who calls.
//!
//! A service that an invitation named is recognised by the root in that line and by nothing else; others by
//! what this system trusts. Each request to a service whose key is known says who calls, by a token that is
//! stamped by that service's clock, so that a caller's wrong clock does no harm.

use std::collections::HashMap;
use std::io;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use quorate_crypto::keys::{Identity, VerifyKey};
use reqwest::header::{DATE, HeaderMap};
use reqwest::tls::Version;
use reqwest::{Certificate, Client, Method, RequestBuilder};
use rustls::{AlertDescription as Alert, CertificateError};
use zeroize::Zeroizing;

use super::certificates::{CertificateFiles, LoadedCertificates, find_client_certificate, present};
use crate::address::is_local;
use crate::caller::{LIFE_S, Subject, sign};
use crate::clock::now_ms;
use crate::invitations::{InvitationLine, KnownService};
use crate::transport::{CONNECT, CallError, client_builder, proxied, service};

/// Clocks that differ by less are left as they are.
const CLOCK_MS: i64 = 20_000;
/// The most by which a clock can be off for its service to be believed: a token that is stamped later is good
/// for whoever got it until then.
const MOST_MS: i64 = 31 * 86_400_000;
/// How long a token is used again.
const FRESH_MS: u64 = (LIFE_S - 100) * 1000;

/// Whatever begins requests to services.
pub trait Requests: Clone + Send + Sync + 'static {
    /// A request to a service, as its caller.
    fn request(&self, method: Method, url: &str) -> RequestBuilder;

    /// Learns from the headers of an answer.
    fn heard(&self, _url: &str, _headers: &HeaderMap) {}

    /// Returns whether an upload of `len` bytes to this address should be tried in one request.
    fn takes_whole(&self, _url: &str, _len: u64) -> bool {
        true
    }

    /// Notes that the service at this address, or its proxy, rejected an upload of `len` bytes in one request.
    fn note_too_long(&self, _url: &str, _len: u64) {}

    /// Notes that the service may have some chunks of the upload to this address.
    fn note_begun(&self, _url: &str) {}
}

impl Requests for Client {
    fn request(&self, method: Method, url: &str) -> RequestBuilder {
        Self::request(self, method, url)
    }
}

/// Who makes the requests.
enum Requester {
    Keys(Subject, Arc<Identity>),
    /// A token that an operator gave, for the service with this key.
    Token(VerifyKey, Zeroizing<String>),
    /// A token of an organisation's logins, for the service at this place.
    Bearer(String, Zeroizing<String>),
}

/// What is known of one service, by its scheme, host and port.
#[derive(Default)]
struct ServiceConnection {
    client: Option<Client>,
    /// The root of its certificates, if an invitation has named one.
    root: Option<Certificate>,
    /// The client of [`Connections::request_apart`].
    apart: Option<Client>,
    key: Option<VerifyKey>,
    /// Its clock less ours.
    ahead_ms: i64,
    /// A token for it, and until when by our clock it is used.
    token: Option<(Zeroizing<String>, u64)>,
}

/// What keeps uploads to one service from going in one request.
#[derive(Default)]
struct UploadHistory {
    /// The length of the shortest upload that was rejected as too long.
    too_long: Option<u64>,
    /// The address of the last upload that continued in chunks.
    begun: String,
}

struct ConnectionPools {
    plain: Client,
    /// For certificates that this system trusts.
    public: RwLock<Option<Client>>,
    /// The client certificate with which the clients were built.
    presented: RwLock<Option<Arc<LoadedCertificates>>>,
    peers: RwLock<HashMap<String, ServiceConnection>>,
    caller: RwLock<Option<Requester>>,
    uploads: RwLock<HashMap<String, UploadHistory>>,
}

/// Clients of services, and what is known of them; clones share it.
#[derive(Clone)]
pub struct Connections(Arc<ConnectionPools>);

impl Connections {
    /// Connections of a caller that says nothing of itself yet.
    ///
    /// # Errors
    /// [`CallError::Unreachable`] when the system gives no client.
    pub fn new() -> Result<Self, CallError> {
        let plain = client_builder().build().map_err(|error| no_client(&error))?;
        let (public, presented, peers, caller, uploads) = Default::default();
        Ok(Self(Arc::new(ConnectionPools { plain, public, presented, peers, caller, uploads })))
    }

    /// The client for plain HTTP.
    #[must_use]
    pub fn plain(&self) -> &Client {
        &self.0.plain
    }

    /// Says who calls from now on.
    pub fn identify(&self, subject: Subject, keys: &Arc<Identity>) {
        *write(&self.0.caller) = Some(Requester::Keys(subject, Arc::clone(keys)));
        write(&self.0.peers).values_mut().for_each(|peer| peer.token = None);
    }

    /// Trusts a service by what a line says of it, and uses the line's token, if it has one.
    ///
    /// # Errors
    /// As [`Connections::trust`].
    pub fn follow(&self, line: &InvitationLine) -> Result<(), CallError> {
        if let InvitationLine::Token(service, _) = line {
            *write(&self.0.caller) = Some(Requester::Token(service.verify, line.to_text()));
        }
        self.trust(line.service())
    }

    /// Shows a token of an organisation's logins to the service at an address, and to no other.
    pub fn bear(&self, url: &str, token: &str) {
        let token = Zeroizing::new(token.to_owned());
        *write(&self.0.caller) = Some(Requester::Bearer(service(url).to_owned(), token));
    }

    /// Expects this key and, where a root is named, a certificate under it, and no other.
    ///
    /// # Errors
    /// [`CallError::Unreachable`] when the root is no certificate.
    pub fn trust(&self, known: &KnownService) -> Result<(), CallError> {
        let root = known.root.as_ref().filter(|_| is_secure(&known.url));
        let root = root
            .map(|root| Certificate::from_der(root))
            .transpose()
            .map_err(|error| no_client(&error))?;
        let client = root.as_ref().map(|root| build_client(&known.url, Some(root))).transpose();
        let client = client.map_err(|error| no_client(&error))?;
        let mut peers = write(&self.0.peers);
        let peer = peers.entry(service(&known.url).to_owned()).or_default();
        *peer = ServiceConnection {
            client,
            root,
            apart: None,
            key: Some(known.verify),
            ahead_ms: peer.ahead_ms,
            token: None,
        };
        Ok(())
    }

    /// Learns the key and the clock of a service that was recognised. One on another machine that shows the key
    /// of a known one gets no token: it would be good there.
    pub fn meet(&self, url: &str, key: VerifyKey, its_now_ms: Option<u64>) {
        let mut peers = write(&self.0.peers);
        let place = service(url);
        let elsewhere = |other: &str| host(other) != host(place) && !is_local(place);
        if peers.iter().any(|(other, peer)| peer.key == Some(key) && elsewhere(other)) {
            return;
        }
        let peer = peers.entry(place.to_owned()).or_default();
        if peer.key != Some(key) {
            (peer.key, peer.token) = (Some(key), None);
        }
        drop(peers);
        if let Some(theirs) = its_now_ms {
            self.set_clock(url, theirs);
        }
    }

    /// How far a service's clock is ahead of this one, in milliseconds, as its last answers had it; 0 for less
    /// than 20 seconds.
    #[must_use]
    pub fn ahead_ms(&self, url: &str) -> i64 {
        read(&self.0.peers).get(service(url)).map_or(0, |peer| peer.ahead_ms)
    }

    fn set_clock(&self, url: &str, theirs_ms: u64) {
        let ahead = i64::try_from(theirs_ms).unwrap_or(i64::MAX).saturating_sub_unsigned(now_ms());
        let ahead = ahead.clamp(-MOST_MS, MOST_MS);
        let place = service(url);
        let off =
            |peer: &ServiceConnection| peer.ahead_ms.abs_diff(ahead) > CLOCK_MS.unsigned_abs();
        if read(&self.0.peers).get(place).is_some_and(off)
            && let Some(peer) = write(&self.0.peers).get_mut(place)
        {
            (peer.ahead_ms, peer.token) = (ahead, None);
        }
    }

    /// What proves to the service at `place` who calls.
    fn token(&self, place: &str) -> Option<Zeroizing<String>> {
        if let Some(Requester::Bearer(at, token)) = read(&self.0.caller).as_ref() {
            return (at == place).then(|| token.clone());
        }
        let now = now_ms();
        let (key, ahead) = {
            let peers = read(&self.0.peers);
            let peer = peers.get(place)?;
            if let Some((token, until)) = &peer.token
                && (now..=now + FRESH_MS).contains(until)
            {
                return Some(token.clone());
            }
            (peer.key?, peer.ahead_ms)
        };
        let token = match read(&self.0.caller).as_ref()? {
            Requester::Bearer(..) => return None,
            Requester::Token(service, token) => (key == *service).then(|| token.clone())?,
            Requester::Keys(subject, keys) => {
                let theirs = now.saturating_add_signed(ahead) / 1000;
                Zeroizing::new(sign(subject, keys, &key, theirs))
            }
        };
        if let Some(peer) = write(&self.0.peers).get_mut(place) {
            peer.token = Some((token.clone(), now + FRESH_MS));
        }
        Some(token)
    }

    /// As [`Requests::request`], on connections that carry no other requests. So a series of long requests keeps one connection,
    /// whose TCP window is already open.
    #[doc(hidden)]
    pub fn request_apart(&self, method: Method, url: &str) -> RequestBuilder {
        let place = service(url);
        self.follow_renewal();
        let client = write(&self.0.peers).get_mut(place).and_then(|peer| {
            if peer.apart.is_none() {
                peer.apart = build_client(url, peer.root.as_ref()).ok();
            }
            peer.apart.clone()
        });
        self.sign(place, client.unwrap_or_else(|| self.client(url, place)).request(method, url))
    }

    fn sign(&self, place: &str, request: RequestBuilder) -> RequestBuilder {
        match self.token(place) {
            Some(token) => request.bearer_auth(token.as_str()),
            None => request,
        }
    }

    /// Replaces all clients if the client certificate has changed, because a client keeps the one that it was built with.
    fn follow_renewal(&self) {
        let Some(current) = find_client_certificate().map(CertificateFiles::load) else { return };
        let mut presented = write(&self.0.presented);
        if presented.replace(Arc::clone(&current)).is_some_and(|old| Arc::ptr_eq(&old, &current)) {
            return;
        }
        *write(&self.0.public) = None;
        for (place, peer) in write(&self.0.peers).iter_mut() {
            let renewed = peer.root.as_ref().and_then(|root| build_client(place, Some(root)).ok());
            (peer.client, peer.apart) = (renewed.or(peer.client.take()), None);
        }
    }

    fn client(&self, url: &str, place: &str) -> Client {
        self.follow_renewal();
        if let Some(client) = read(&self.0.peers).get(place).and_then(|peer| peer.client.clone()) {
            return client;
        }
        if !is_secure(url) {
            return self.0.plain.clone();
        }
        // Without certificates of this system none is good, as the request will say.
        let public = || public_client().unwrap_or_else(|_| self.0.plain.clone());
        write(&self.0.public).get_or_insert_with(public).clone()
    }
}

impl Requests for Connections {
    fn request(&self, method: Method, url: &str) -> RequestBuilder {
        let place = service(url);
        self.sign(place, self.client(url, place).request(method, url))
    }

    fn heard(&self, url: &str, headers: &HeaderMap) {
        let date = headers.get(DATE).and_then(|date| date.to_str().ok());
        let date = date.and_then(|date| chrono::DateTime::parse_from_rfc2822(date).ok());
        if let Some(theirs) = date.and_then(|date| u64::try_from(date.timestamp_millis()).ok()) {
            self.set_clock(url, theirs);
        }
    }

    fn takes_whole(&self, url: &str, len: u64) -> bool {
        read(&self.0.uploads).get(service(url)).is_none_or(|history| {
            history.begun != url && history.too_long.is_none_or(|too_long| len < too_long)
        })
    }

    fn note_too_long(&self, url: &str, len: u64) {
        write(&self.0.uploads).entry(service(url).to_owned()).or_default().too_long = Some(len);
    }

    fn note_begun(&self, url: &str) {
        let mut uploads = write(&self.0.uploads);
        url.clone_into(&mut uploads.entry(service(url).to_owned()).or_default().begun);
    }
}

/// Whether a request to this address goes over TLS.
fn is_secure(url: &str) -> bool {
    url.get(..6).is_some_and(|scheme| scheme.eq_ignore_ascii_case("https:"))
}

/// Host and port of a service.
fn host(place: &str) -> &str {
    place.split_once("://").map_or(place, |(_, host)| host)
}

/// Returns a client for a service, which trusts only its `root` if it has one.
fn build_client(url: &str, root: Option<&Certificate>) -> reqwest::Result<Client> {
    match root {
        Some(root) => client_builder().tls_certs_only([root.clone()]).build(),
        None if is_secure(url) => public_client(),
        None => client_builder().build(),
    }
}

fn public_client() -> reqwest::Result<Client> {
    present(proxied(Client::builder()))
        .connect_timeout(CONNECT)
        .redirect(reqwest::redirect::Policy::none())
        .tls_version_min(Version::TLS_1_3)
        .build()
}

fn read<T>(lock: &RwLock<T>) -> RwLockReadGuard<'_, T> {
    lock.read().unwrap_or_else(PoisonError::into_inner)
}

fn write<T>(lock: &RwLock<T>) -> RwLockWriteGuard<'_, T> {
    lock.write().unwrap_or_else(PoisonError::into_inner)
}

fn no_client(error: &reqwest::Error) -> CallError {
    CallError::no_answer("this system", error)
}

/// What to do when a service's certificate was not accepted.
pub(crate) fn advice(error: &(dyn std::error::Error + 'static)) -> Option<&'static str> {
    let mut cause = Some(error);
    while let Some(error) = cause {
        if let Some(tls) = error.downcast_ref() {
            return Some(tls_advice(tls));
        }
        // An error of the system skips what it holds when it is asked for its source.
        let held = error.downcast_ref::<io::Error>().and_then(io::Error::get_ref);
        cause =
            held.map(|held| held as &(dyn std::error::Error + 'static)).or_else(|| error.source());
    }
    None
}

fn tls_advice(error: &rustls::Error) -> &'static str {
    match error {
        rustls::Error::InvalidCertificate(why) => match why {
            CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
                "its certificate has expired; its operator must renew the files of --tls-cert. If the service issues its own \
                 certificate, check the clocks instead"
            }
            CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
                "its certificate is not valid yet; check the clocks of both machines"
            }
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
                "its certificate is for another host name; use the address in its invitation, or ask its operator to set this \
                 address with --public-url; a certificate of --tls-cert must list it in subjectAltName"
            }
            CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
                "its certificate is not for servers: its operator must issue one with extendedKeyUsage=serverAuth"
            }
            // rustls has no variants for these two errors of its verifier.
            CertificateError::Other(why) if format!("{why:?}").contains("CaUsedAsEndEntity") => {
                "its certificate is marked as a certificate authority (CA:TRUE), which a server may not use: its operator \
                 must issue one with `openssl req -addext basicConstraints=critical,CA:FALSE`"
            }
            CertificateError::Other(why)
                if format!("{why:?}").contains("UnsupportedCertVersion") =>
            {
                "its certificate has X.509 version 1: its operator must issue one of version 3, with the host name in \
                 subjectAltName"
            }
            CertificateError::UnknownIssuer => {
                "its certificate is not under the root that is known for it; ask its operator for a new invitation (`quorate \
                 invite`) and pass it to `quorate join`. Behind a balancer, the service first needs --tls-passthrough or \
                 --tls-root. A forward proxy that inspects TLS must exempt this host. On the service's own machine, http:// needs \
                 no certificate"
            }
            _ => {
                "its certificate is not under the root that is known for it; ask its operator for a new invitation (`quorate \
                 invite`) and pass it to `quorate join`; on the service's own machine, http:// needs no certificate"
            }
        },
        rustls::Error::AlertReceived(
            Alert::UnknownCA
            | Alert::BadCertificate
            | Alert::CertificateExpired
            | Alert::UnsupportedCertificate
            | Alert::CertificateRequired
            | Alert::CertificateUnknown
            | Alert::DecryptError,
        ) => {
            "it does not accept the certificate of --tls-client-cert; check its dates with `quorate doctor`, and ask the operator which authority must issue it"
        }
        rustls::Error::InvalidMessage(_) => {
            "the peer does not use TLS; check the address and the port"
        }
        _ => "the TLS handshake failed; services require TLS 1.3",
    }
}
