//! From where a service takes requests.
//!
//! Plain HTTP is for callers on the same machine, for a proxy that the operator named, and for private
//! networks that authenticate by themselves. Everybody else speaks TLS.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::{Duration, Instant};

use axum::extract::{Request, State};
use axum::http::header::{HOST, ORIGIN};
use axum::http::{Extensions, HeaderMap, HeaderName, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use ipnet::IpNet;

use super::serve::{Access, HttpCaller, LocalPeer, PeerAddress};
use super::tls::hostname;
use super::{Problem, serve};

/// Knows the token in the store's folder.
pub(crate) trait StoreTokenGuard: Send + Sync {
    /// Returns whether `headers` hold that token.
    fn has_store_token(&self, headers: &HeaderMap) -> bool;
}

static FORWARDED: HeaderName = HeaderName::from_static("x-forwarded-for");
/// Most connections of one address that is neither this machine's nor a proxy's, unless the operator says otherwise.
pub(crate) const CONNECTIONS: usize = 64;

/// Marks the requests of a connection that speaks TLS.
#[derive(Clone, Copy, Debug)]
pub(super) struct Secure {
    /// Whether the handshake has verified a certificate of the client.
    pub(super) has_certificate: bool,
}

/// Whether a request came by TLS, or came so to a proxy that says it. Who lies here harms their own request alone.
pub fn is_secure(request: &Extensions, headers: &HeaderMap) -> bool {
    request.get::<Secure>().is_some()
        || headers
            .get("x-forwarded-proto")
            .is_some_and(|scheme| scheme.as_bytes().eq_ignore_ascii_case(b"https"))
}

/// Who may connect, and how.
#[derive(Clone, Debug)]
pub struct PeerFilter {
    access: Access,
    proxies: Arc<[IpNet]>,
    hostname: Option<Arc<str>>,
    connections: usize,
    /// With mutual TLS, the guard that knows the store's own token.
    mutual_tls: Option<Weak<dyn StoreTokenGuard>>,
    /// When the log last named each address that acts like a proxy without being configured as one.
    unlisted: Arc<Mutex<HashMap<IpAddr, Instant>>>,
}

impl From<Access> for PeerFilter {
    fn from(access: Access) -> Self {
        Self::new(access, &[])
    }
}

impl PeerFilter {
    /// The filter of a service behind these proxies.
    #[must_use]
    pub fn new(access: Access, proxies: &[IpNet]) -> Self {
        let hostname = hostname().map(Into::into);
        let (proxies, unlisted) = (proxies.into(), Arc::default());
        Self { access, proxies, hostname, connections: CONNECTIONS, mutual_tls: None, unlisted }
    }

    /// The same with another limit of connections for each address.
    #[must_use]
    pub fn taking(self, connections: usize) -> Self {
        Self { connections, ..self }
    }

    /// The same for a service that requires mutual TLS.
    pub(crate) fn requiring_certificates(self, guard: Weak<dyn StoreTokenGuard>) -> Self {
        Self { mutual_tls: Some(guard), ..self }
    }

    /// Returns whether a request may come without a client's certificate, or has one.
    fn accepts_certificate(&self, request: &Request, peer: IpAddr) -> bool {
        let Some(guard) = &self.mutual_tls else { return true };
        let is_local = peer.to_canonical().is_loopback() && !self.is_proxy(peer);
        // Whoever reads the store on this machine could also change the settings.
        let is_at_store = || {
            let is_near = request.extensions().get::<LocalPeer>().is_some() && !self.is_proxy(peer);
            is_near && guard.upgrade().is_some_and(|guard| guard.has_store_token(request.headers()))
        };
        matches!(request.uri().path(), "/healthz" | "/readyz")
            || request.extensions().get::<Secure>().map_or(is_local, |own| own.has_certificate)
            || is_at_store()
    }

    /// Whether a proxy has this address.
    pub(super) fn is_proxy(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        self.proxies.iter().any(|net| net.contains(&address))
    }

    /// Logs that `address` sent a proxy's `header` although `--behind-proxy` does not list it, at most once a minute.
    pub(super) fn warn_of_unlisted_proxy(&self, address: IpAddr, header: &str) {
        let address = address.to_canonical();
        let mut logged = self.unlisted.lock().unwrap_or_else(PoisonError::into_inner);
        logged.retain(|_, at| at.elapsed() < TOLD);
        if logged.len() < MAX_UNLISTED && !logged.contains_key(&address) {
            logged.insert(address, Instant::now());
            tracing::warn!(
                "rejected {address}, which sends {header} but is not a known proxy; if it is your balancer, add \
                 `--behind-proxy {address}`"
            );
        }
    }

    /// Whose request it is: the peer's, or that of whom a proxy names.
    fn caller(&self, peer: SocketAddr, headers: &HeaderMap) -> SocketAddr {
        if !self.is_proxy(peer.ip()) {
            return peer;
        }
        // As bytes, because a proxy appends to the caller's own header, which need not be ASCII.
        let named = headers.get_all(&FORWARDED).iter();
        let named: Vec<&[u8]> =
            named.flat_map(|value| value.as_bytes().split(|byte| *byte == b',')).collect();
        // From the last on: what stands before the first one that is no proxy, a caller may have written.
        let named = named.iter().rev().map_while(|entry| parse_forwarded(entry));
        let mut far = None;
        for address in named {
            far = Some(address);
            if !self.is_proxy(address) {
                break;
            }
        }
        far.map_or(peer, |address| SocketAddr::new(address, 0))
    }

    /// Whether a request may go on, and as whose.
    fn admit(&self, request: &Request) -> Result<HttpCaller, Problem> {
        let Some(PeerAddress(peer)) = request.extensions().get().copied() else {
            return Err(serve::unknown_caller());
        };
        let secure = request.extensions().get::<Secure>().is_some();
        let refuse = |code, detail: &str| Err(Problem::new(StatusCode::FORBIDDEN, code, detail));
        if !self.accepts_certificate(request, peer.ip()) {
            let detail = "this service requires a client certificate; use https://, and pass --tls-client-cert or set \
                QUORATE_TLS_CLIENT_CERT";
            return refuse("CERTIFICATE_REQUIRED", detail);
        }
        // No page of another site may change anything, whoever its reader is here. Programs say nothing.
        let site = request.headers().get("sec-fetch-site").map(|site| site.as_bytes());
        if !request.method().is_safe()
            && site.is_some_and(|site| site != b"same-origin" && site != b"none")
        {
            return refuse(
                "ORIGIN_REFUSED",
                "cross-site requests may not change anything on this service",
            );
        }
        let caller = HttpCaller { addr: self.caller(peer, request.headers()) };
        if self.access == Access::Anyone || self.is_proxy(peer.ip()) {
            return Ok(caller);
        }
        if !peer.ip().to_canonical().is_loopback() {
            let detail = "this service accepts plain HTTP only from its own machine; use https:// in its address";
            return if secure { Ok(caller) } else { refuse("PLAIN_HTTP_REFUSED", detail) };
        }
        // A page that a browser on this machine shows can send requests here, under its own name.
        // It has a dot in its name; one without is of this machine or its network.
        let header = |name| request.headers().get(name).and_then(|value| value.to_str().ok());
        let host = header(HOST);
        let foreign = |host: &str| host.contains(['.', '[']) && !self.is_own(host);
        // Over TLS the certificate has said whose name it is.
        if !secure && host.is_some_and(foreign) {
            let detail = "over plain HTTP this service accepts only the host names of its own machine; if it runs behind a \
                proxy, start it with --behind-proxy";
            return refuse("HOST_REFUSED", detail);
        }
        let page =
            header(ORIGIN).map(|origin| origin.split_once("://").map_or(origin, |(_, host)| host));
        if page.is_some_and(|page| Some(page) != host && !self.is_own(page)) {
            return refuse(
                "ORIGIN_REFUSED",
                "this service does not accept requests from pages on other hosts",
            );
        }
        Ok(caller)
    }

    /// Whether `host`, perhaps with a port, is this machine.
    fn is_own(&self, host: &str) -> bool {
        let address = host.parse::<SocketAddr>().map(|address| address.ip());
        let bare = host.trim_start_matches('[').trim_end_matches(']');
        if let Ok(address) = address.or_else(|_| bare.parse::<IpAddr>()) {
            return address.to_canonical().is_loopback();
        }
        let name = host.rsplit_once(':').map_or(host, |(name, _)| name).to_ascii_lowercase();
        name == "localhost"
            || name.ends_with(".localhost")
            || self.hostname.as_deref() == Some(&name)
    }
}

/// Parses an entry of `X-Forwarded-For`. Some balancers append the caller's port.
fn parse_forwarded(entry: &[u8]) -> Option<IpAddr> {
    let text = std::str::from_utf8(entry).ok()?.trim();
    let with_port = || text.parse::<SocketAddr>().ok().map(|address| address.ip());
    text.trim_matches(['[', ']']).parse().ok().or_else(with_port)
}

/// Decides whether a request may go on, and attaches its [`HttpCaller`].
pub(super) async fn admit(
    State(door): State<PeerFilter>,
    mut request: Request,
    next: Next,
) -> Response {
    match door.admit(&request) {
        Ok(caller) => {
            // What a proxy passes on comes from elsewhere.
            if request.extensions().get().is_none_or(|PeerAddress(peer)| *peer != caller.addr) {
                request.extensions_mut().remove::<LocalPeer>();
            }
            request.extensions_mut().insert(caller);
            next.run(request).await
        }
        Err(problem) => {
            if let Some(PeerAddress(peer)) = request.extensions().get()
                && matches!(problem.code(), "PLAIN_HTTP_REFUSED" | "HOST_REFUSED")
                && request.headers().contains_key(&FORWARDED)
            {
                door.warn_of_unlisted_proxy(peer.ip(), "X-Forwarded-For");
            }
            problem.into_response()
        }
    }
}

/// How often refused connections are told.
const TOLD: Duration = Duration::from_secs(60);
/// Maximum number of unlisted proxies that the log names within that time.
const MAX_UNLISTED: usize = 16;

/// Connections by address, and when a refused one was last told.
#[derive(Clone, Default)]
pub(super) struct ConnectionLimit(Arc<Mutex<HashMap<IpAddr, usize>>>, Arc<Mutex<Option<Instant>>>);

/// One connection's place.
pub(super) struct ConnectionSlot(Option<(ConnectionLimit, IpAddr)>);

impl ConnectionLimit {
    /// A place for a connection, or `None` when its address has too many, which is told.
    pub(super) fn enter(&self, door: &PeerFilter, peer: SocketAddr) -> Option<ConnectionSlot> {
        let address = peer.ip().to_canonical();
        if door.access == Access::Anyone || address.is_loopback() || door.is_proxy(address) {
            return Some(ConnectionSlot(None));
        }
        let mut counts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let count = counts.entry(address).or_default();
        if *count >= door.connections {
            drop(counts);
            self.refused(door, peer);
            return None;
        }
        *count += 1;
        Some(ConnectionSlot(Some((self.clone(), address))))
    }

    /// Says that a connection was refused.
    fn refused(&self, door: &PeerFilter, peer: SocketAddr) {
        metrics::counter!("quorate_connections_refused_total").increment(1);
        let mut told = self.1.lock().unwrap_or_else(PoisonError::into_inner);
        if told.is_none_or(|told| told.elapsed() > TOLD) {
            *told = Some(Instant::now());
            tracing::warn!(
                address = %peer.ip(),
                "rejecting connections above the limit of {} per address (--connections-per-address); if this address is a load \
                 balancer, add it with --behind-proxy",
                door.connections
            );
        }
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        let Some((limit, address)) = self.0.take() else { return };
        let mut counts = limit.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(count) = counts.get_mut(&address) {
            *count -= 1;
            if *count == 0 {
                counts.remove(&address);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use axum::body::Body;

    use super::*;

    fn request(peer: &str, secure: bool, headers: &[(&str, &str)]) -> Request {
        let mut request = Request::new(Body::empty());
        request.extensions_mut().insert(PeerAddress(peer.parse().unwrap()));
        if secure {
            request.extensions_mut().insert(Secure { has_certificate: false });
        }
        for (name, value) in headers {
            let name = HeaderName::from_bytes(name.as_bytes()).unwrap();
            request.headers_mut().append(name, value.parse().unwrap());
        }
        request
    }

    fn code(door: &PeerFilter, peer: &str, secure: bool, headers: &[(&str, &str)]) -> &'static str {
        door.admit(&request(peer, secure, headers)).map_or_else(|problem| problem.code(), |_| "")
    }

    #[test]
    fn plain_http_is_for_this_machine_and_its_own_names() {
        let door = PeerFilter::from(Access::Loopback);
        for (peer, secure, host, expected) in [
            ("127.0.0.1:9", false, "127.0.0.1:7100", ""),
            ("[::1]:9", false, "[::1]:7100", ""),
            ("[::ffff:127.0.0.1]:9", false, "localhost", ""),
            ("127.0.0.1:9", false, "aggregator:7100", ""),
            ("127.0.0.1:9", false, "evil.example:7100", "HOST_REFUSED"),
            ("127.0.0.1:9", false, "10.0.0.1", "HOST_REFUSED"),
            ("10.0.0.1:9", false, "localhost", "PLAIN_HTTP_REFUSED"),
            ("10.0.0.1:9", true, "agg.example", ""),
        ] {
            assert_eq!(code(&door, peer, secure, &[("host", host)]), expected, "{peer} {host}");
        }
        for (origin, expected) in [
            ("http://localhost:3000", ""),
            ("http://aggregator:7100", "ORIGIN_REFUSED"),
            ("https://evil.example", "ORIGIN_REFUSED"),
            ("null", "ORIGIN_REFUSED"),
        ] {
            let headers = [("host", "localhost:7100"), ("origin", origin)];
            assert_eq!(code(&door, "127.0.0.1:9", false, &headers), expected, "{origin}");
            assert_eq!(code(&door, "127.0.0.1:9", true, &headers), expected, "{origin}");
        }
        let open = PeerFilter::from(Access::Anyone);
        assert_eq!(code(&open, "10.0.0.1:9", false, &[("host", "x"), ("origin", "http://y")]), "");
    }

    #[test]
    fn a_proxy_names_the_caller_and_nobody_else_does() {
        let proxies = ["10.1.0.0/16".parse().unwrap(), "127.0.0.1/32".parse().unwrap()];
        let door = PeerFilter::new(Access::Loopback, &proxies);
        let principal = |peer: &str, forwarded: &[&str]| {
            let headers: Vec<_> =
                forwarded.iter().map(|value| ("x-forwarded-for", *value)).collect();
            door.admit(&request(peer, false, &headers))
                .map(|caller| caller.addr.ip().to_string())
                .ok()
        };
        assert_eq!(principal("10.1.2.3:9", &["203.0.113.7"]).as_deref(), Some("203.0.113.7"));
        // What the caller wrote itself stands further left.
        assert_eq!(
            principal("10.1.2.3:9", &["127.0.0.1, 203.0.113.7, 10.1.9.9"]).as_deref(),
            Some("203.0.113.7")
        );
        assert_eq!(
            principal("10.1.2.3:9", &["127.0.0.1", "203.0.113.7"]).as_deref(),
            Some("203.0.113.7")
        );
        assert_eq!(principal("127.0.0.1:9", &["203.0.113.7"]).as_deref(), Some("203.0.113.7"));
        assert_eq!(principal("203.0.113.7:9", &["127.0.0.1"]), None);
    }

    #[test]
    fn one_address_gets_its_share_of_connections() {
        let (limit, door) = (ConnectionLimit::default(), PeerFilter::from(Access::Loopback));
        let peer = |text: &str| text.parse::<SocketAddr>().unwrap();
        let places: Vec<_> =
            (0..CONNECTIONS).map(|_| limit.enter(&door, peer("10.0.0.1:9")).unwrap()).collect();
        assert!(limit.enter(&door, peer("10.0.0.1:8")).is_none());
        assert!(limit.enter(&door, peer("10.0.0.2:8")).is_some());
        assert!(limit.enter(&door, peer("127.0.0.1:8")).is_some());
        drop(places);
        assert!(limit.enter(&door, peer("10.0.0.1:8")).is_some());
        assert!(limit.0.lock().unwrap().is_empty());
    }
}
