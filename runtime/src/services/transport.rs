//! Requests to services: rejections as values, patience with peers that are away.

use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use quorate_crypto::merkle::Hash;
use quorate_protocols::json::{JobRequest, MAX_JSON_BYTES, from_json};
use quorate_protocols::rejection::{Code, Rejection};
use reqwest::header::{HeaderMap, RETRY_AFTER};
use reqwest::tls::Version;
use reqwest::{Client, ClientBuilder, Method, NoProxy, Proxy, Response, StatusCode};
use serde::Serialize;
use tokio::time::Instant;

use super::certificates::present;
use super::foreign::{FOREIGN_ANSWER, is_foreign, is_page};
use super::proxy::{ForwardProxy, strip_credentials};
use crate::api::{JobCreated, ProblemBody, ViewQuery};
use crate::backoff::{Backoff, chance};
use crate::blob::{BlobError, BlobStream};
use crate::connections::{Connections, Requests as _, advice};

/// The longest wait that a peer can ask for.
const LONGEST_ASKED: Duration = Duration::from_secs(60);

/// Longest time for a connection to come about.
pub(crate) const CONNECT: Duration = Duration::from_secs(5);

/// The forward proxy that an operator named for this process.
static PROXY: OnceLock<String> = OnceLock::new();
/// Whether this process asks services of its own machine alone.
static STAYS: AtomicBool = AtomicBool::new(false);

/// Uses no proxy from now on: for a command that looks after a service on its own machine, whatever its address.
pub fn stay_here() {
    STAYS.store(true, Ordering::Relaxed);
}

/// Sends what leaves this machine over TLS through a forward proxy, `http://HOST:PORT`, in place of the one that the
/// variable `HTTPS_PROXY` names. To be said before the first request; a later word does nothing.
///
/// # Errors
/// [`CallError::Unreachable`] when this is no address.
pub fn use_proxy(url: &str) -> Result<(), CallError> {
    let peer = || format!("the proxy {:?}", strip_credentials(url));
    Proxy::https(url).map_err(|error| CallError::Unreachable {
        cause: OutageCause::ForwardProxy,
        peer: peer(),
        why: error.without_url().to_string(),
    })?;
    PROXY.get_or_init(|| url.to_owned());
    Ok(())
}

/// A client that goes through the [proxy](use_proxy), if there is one: never to this machine, to what `NO_PROXY` names, or
/// over plain HTTP, which is for private networks. The proxy sees hosts and sizes: TLS ends at the service.
pub fn proxied(builder: ClientBuilder) -> ClientBuilder {
    let builder = builder.no_proxy();
    let Some(ForwardProxy { url, excepted }) = find_proxy() else { return builder };
    match Proxy::https(&url) {
        Ok(proxy) => builder.proxy(proxy.no_proxy(NoProxy::from_string(&excepted))),
        Err(error) => {
            let error = error.without_url();
            tracing::warn!(%error, "ignoring HTTPS_PROXY, because it is not a valid proxy address");
            builder
        }
    }
}

fn find_proxy() -> Option<ForwardProxy> {
    if STAYS.load(Ordering::Relaxed) {
        return None;
    }
    let of = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    let url = PROXY.get().cloned().or_else(|| of("HTTPS_PROXY")).or_else(|| of("https_proxy"))?;
    let excepted = of("NO_PROXY").or_else(|| of("no_proxy")).unwrap_or_default();
    Some(ForwardProxy { url, excepted: format!("localhost,127.0.0.0/8,::1,{excepted}") })
}

/// Returns why a request got no answer, with the remedy if one is known.
pub(crate) fn explain_failure(error: reqwest::Error) -> (String, OutageCause) {
    let url = error.url().filter(|_| error.is_connect()).cloned();
    let error = error.without_url();
    let causes = sources(&error);
    let proxy =
        url.and_then(|url| find_proxy()?.explain(url.as_str(), &causes, error.is_timeout()));
    let cause = if proxy.is_some() { OutageCause::ForwardProxy } else { OutageCause::NoAnswer };
    let why = match (proxy, advice(&error)) {
        (Some(proxy), Some(advice)) => format!("{proxy} ({causes}). Otherwise, {advice}"),
        (Some(proxy), None) => format!("{proxy} ({causes})"),
        (None, Some(advice)) => format!("{causes}; {advice}"),
        (None, None) => causes,
    };
    (why, cause)
}

/// The beginning of every HTTP client of a service or party: no redirect is followed, so that only addresses that an
/// operator named are ever asked.
///
/// It trusts no certificate until it is told which.
pub fn client_builder() -> ClientBuilder {
    present(proxied(Client::builder()))
        .connect_timeout(CONNECT)
        .redirect(reqwest::redirect::Policy::none())
        .tls_version_min(Version::TLS_1_3)
        .tls_certs_only([])
}

/// Whether the same request may succeed later.
pub(crate) fn is_later(status: StatusCode) -> bool {
    status.is_server_error()
        || matches!(status, StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS)
}

/// How long an answer asks to wait before the next request, at most a minute. A date is no such wait:
/// no service of ours sends one.
pub(crate) fn asked_wait(headers: &HeaderMap) -> Duration {
    let seconds = headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
    Duration::from_secs(seconds.unwrap_or(0)).min(LONGEST_ASKED)
}

/// Most bytes kept of an error answer.
const MAX_PROBLEM_BYTES: usize = 64 << 10;

/// The code of a request that a proxy, not the service, rejected as too large.
const PROXY_BODY_LIMIT: &str = "HTTP_413";

/// The code of a request whose token's time is over.
pub const TOKEN_EXPIRED: &str = "TOKEN_EXPIRED";

/// Why a request failed.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CallError {
    /// The peer refused for good.
    #[error("{peer} refuses: {} {}", .problem.code, .problem.detail)]
    Refused {
        /// Who.
        peer: String,
        /// HTTP status.
        status: u16,
        /// Its reason.
        problem: ProblemBody,
    },
    /// The peer could not be reached, or kept failing, for as long as patience lasted.
    #[error("{peer} cannot be reached: {why}")]
    Unreachable {
        /// Who.
        peer: String,
        /// The last failure.
        why: String,
        /// Its kind.
        cause: OutageCause,
    },
    /// The peer answered with something that is not an answer.
    #[error("{peer} sent a malformed answer: {why}")]
    BadAnswer {
        /// Who.
        peer: String,
        /// What is wrong.
        why: String,
    },
}

/// Why a request has failed in a way that may pass.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OutageCause {
    /// The forward proxy opened no connection.
    ForwardProxy,
    /// The peer answered with this code, such as `OVERLOADED`.
    Answered(String),
    /// No answer came.
    NoAnswer,
}

impl CallError {
    /// Returns the error for a peer from which no answer came.
    pub(crate) fn no_answer(peer: &str, why: impl ToString) -> Self {
        let cause = OutageCause::NoAnswer;
        Self::Unreachable { peer: peer.to_owned(), why: why.to_string(), cause }
    }

    /// Returns the error for a peer that asks to be called later.
    fn answered_later(peer: String, problem: ProblemBody) -> Self {
        let why = format!("{} {}", problem.code, problem.detail);
        Self::Unreachable { peer, why, cause: OutageCause::Answered(problem.code) }
    }

    /// An answer that does not read as what was asked for.
    #[must_use]
    pub fn bad_answer(peer: &str, why: &Rejection) -> Self {
        Self::BadAnswer { peer: peer.to_owned(), why: why.detail.clone() }
    }

    /// Whether the peer refused with this code.
    #[must_use]
    pub fn is(&self, code: Code) -> bool {
        matches!(self, Self::Refused { problem, .. } if problem.code == code.as_str())
    }

    /// Whether the same request may succeed later.
    #[must_use]
    pub const fn is_transient(&self) -> bool {
        matches!(self, Self::Unreachable { .. })
    }

    /// Returns the error for an answer whose status would be final if it came from the service.
    fn from_answer(peer: String, status: u16, problem: ProblemBody) -> Self {
        // The operator can raise a proxy's limit while the job runs, so a party must not give up.
        if problem.code == PROXY_BODY_LIMIT {
            return Self::answered_later(peer, problem);
        }
        Self::Refused { peer, status, problem }
    }

    /// A refused or failed transfer of a vector.
    ///
    /// # Errors
    /// Returns `error` itself if the peer did not cause it.
    pub fn of_bulk(peer: &str, error: BlobError) -> Result<Self, BlobError> {
        let peer = peer.to_owned();
        match error {
            BlobError::Refused { status, body } => {
                Ok(Self::from_answer(peer, status, problem(status, &body)))
            }
            BlobError::Transport(why) => Ok(Self::no_answer(&peer, why)),
            other => Err(other),
        }
    }
}

/// Returns the problem that a service sent, or `None` if another program has answered.
fn parse_problem(body: &[u8]) -> Option<ProblemBody> {
    serde_json::from_slice(body).ok().filter(|problem: &ProblemBody| !problem.code.is_empty())
}

/// Returns whether a proxy answered in place of the service, as proxies do during maintenance or while a route is missing.
///
/// Services of every version report an unknown route with a problem body.
pub(crate) fn is_unrouted(status: StatusCode, body: &[u8]) -> bool {
    matches!(status.as_u16(), 300..=399 | 403..=405) && parse_problem(body).is_none()
}

fn problem(status: u16, body: &[u8]) -> ProblemBody {
    parse_problem(body).unwrap_or_else(|| ProblemBody {
        code: format!("HTTP_{status}"),
        detail: explain_status(status).to_owned(),
        concerns: Vec::new(),
    })
}

/// Explains an error answer without a problem body. Services always send that body, so another program has answered.
const fn explain_status(status: u16) -> &'static str {
    match status {
        300..=399 => {
            "the address redirects elsewhere, and Quorate follows no redirects; use the service's own address, or exempt \
             it from the balancer's redirect"
        }
        401 | 403 | 407 => {
            "a proxy or firewall in front of the service denied the request; ask its operator to let requests through \
             with their Authorization header"
        }
        413 => {
            "a proxy in front of the service rejected the request as too large; ask its operator to allow bodies of \
             4 MiB (nginx: `client_max_body_size 4m`)"
        }
        429 => {
            "a proxy in front of the service limits the request rate; ask its operator to raise the limit"
        }
        502 | 503 => {
            "a proxy in front of the service cannot reach it; ask its operator to check that the service is running"
        }
        408 | 504 => {
            "a proxy in front of the service timed out; ask its operator to allow 60 s for a request (nginx: \
             `proxy_read_timeout`)"
        }
        _ => {
            "the answer does not come from a Quorate service; check the address and any proxy in front of the service"
        }
    }
}

/// A request that may be sent more than once.
#[derive(Clone, Debug)]
pub struct Ask {
    method: Method,
    url: String,
    /// Names and values of its query.
    query: Vec<(String, String)>,
    /// A header besides the usual ones.
    header: Option<(&'static str, String)>,
    /// How long the peer may keep it without an answer.
    wait: Duration,
    body: Bytes,
}

impl Ask {
    /// `GET`.
    #[must_use]
    pub const fn get(url: String) -> Self {
        Self {
            method: Method::GET,
            url,
            query: Vec::new(),
            header: None,
            wait: Duration::ZERO,
            body: Bytes::new(),
        }
    }

    /// `DELETE`.
    #[must_use]
    pub fn delete(url: String) -> Self {
        Self { method: Method::DELETE, ..Self::get(url) }
    }

    /// `GET` of a view.
    #[must_use]
    pub fn view(url: String, query: ViewQuery) -> Self {
        Self::waiting(url, query.wait_ms, &query)
    }

    /// The same, with the newest sum behind it where it is short.
    pub fn view_with_sum(url: String, query: ViewQuery) -> Self {
        let mut ask = Self::view(url, query);
        ask.query.push(("sum".to_owned(), true.to_string()));
        ask
    }

    /// Returns this request with permission to append a long vector: see [`Transport::insist_streamed`].
    #[must_use]
    pub fn with_chunks(mut self) -> Self {
        self.query.push(("chunks".to_owned(), true.to_string()));
        self
    }

    /// Returns this request, whose answer the peer may hold back for `wait`.
    #[doc(hidden)]
    #[must_use]
    pub fn allow_wait(self, wait: Duration) -> Self {
        Self { wait, ..self }
    }

    /// `GET` of what the peer may hold back for `wait_ms`, until there is news of what `query` knows.
    pub(crate) fn waiting(url: String, wait_ms: u64, query: &impl Serialize) -> Self {
        let fields = match serde_json::to_value(query) {
            Ok(serde_json::Value::Object(fields)) => fields,
            _ => serde_json::Map::new(),
        };
        let text = |value: serde_json::Value| match value {
            serde_json::Value::String(text) => text,
            other => other.to_string(),
        };
        let given = fields.into_iter().filter(|(_, value)| !value.is_null());
        let query = given.map(|(name, value)| (name, text(value))).collect();
        Self { query, wait: Duration::from_millis(wait_ms), ..Self::get(url) }
    }

    /// `POST` of raw bytes.
    #[must_use]
    pub fn post(url: String, body: Vec<u8>) -> Self {
        Self {
            method: Method::POST,
            url,
            query: Vec::new(),
            header: None,
            wait: Duration::ZERO,
            body: body.into(),
        }
    }
}

impl Ask {
    /// The same with a header.
    #[must_use]
    pub fn with_header(self, name: &'static str, value: String) -> Self {
        Self { header: Some((name, value)), ..self }
    }
}

/// How often a caller hears of a peer that does not answer.
const SILENCE: Duration = Duration::from_secs(2);
/// Longer than a failed attempt and the wait after it: what failed before that may have been mended.
const FRESH: Duration = Duration::from_secs(8);

/// The message in an answer, and the streamed blob after it, if there is one.
type StreamedAnswer = (Bytes, Option<BlobStream>);

/// Hears of the peers that are waited for.
type WaitListener = Arc<dyn Fn(&CallError) + Send + Sync>;

/// An HTTP client that waits for peers to come back.
#[derive(Clone)]
pub struct Transport {
    connections: Connections,
    patience: Duration,
    listener: Option<WaitListener>,
    /// Until when a service, by its address, asked to be left alone.
    resting: Arc<Mutex<HashMap<String, Instant>>>,
    /// The base addresses at which a service has answered.
    reached: Arc<Mutex<HashSet<String>>>,
}

impl Transport {
    /// A client that keeps trying an unreachable peer for `patience`.
    ///
    /// # Errors
    /// [`CallError::Unreachable`] when the system gives no client.
    pub fn new(patience: Duration) -> Result<Self, CallError> {
        let connections = Connections::new()?;
        Ok(Self {
            connections,
            patience,
            resting: Arc::default(),
            reached: Arc::default(),
            listener: None,
        })
    }

    /// The same, which tells `listener` of a peer that does not answer, every two seconds.
    #[must_use]
    pub fn telling(mut self, listener: impl Fn(&CallError) + Send + Sync + 'static) -> Self {
        self.listener = Some(Arc::new(listener));
        self
    }

    /// The client for plain HTTP.
    #[must_use]
    pub fn client(&self) -> &Client {
        self.connections.plain()
    }

    /// The connections to all services, for transfers of vectors.
    #[must_use]
    pub const fn connections(&self) -> &Connections {
        &self.connections
    }

    /// How long an unreachable peer is tried again.
    #[must_use]
    pub const fn patience(&self) -> Duration {
        self.patience
    }

    /// One attempt of a request; the answer has at most `max` bytes. A service that sent a request away
    /// for some seconds is left alone until they are over, at most a minute and no longer than patience.
    ///
    /// # Errors
    /// [`CallError`].
    pub async fn once(&self, peer: &str, ask: &Ask, max: usize) -> Result<Bytes, CallError> {
        Ok(self.once_streamed(peer, ask, max).await?.0)
    }

    async fn once_streamed(
        &self,
        peer: &str,
        ask: &Ask,
        max: usize,
    ) -> Result<StreamedAnswer, CallError> {
        match self.attempt(peer, ask, max).await {
            // Stamped by a clock that was off: the answer told the service's.
            Err(CallError::Refused { problem, .. }) if problem.code == TOKEN_EXPIRED => {
                self.attempt(peer, ask, max).await
            }
            done => done,
        }
    }

    async fn attempt(
        &self,
        peer: &str,
        ask: &Ask,
        max: usize,
    ) -> Result<StreamedAnswer, CallError> {
        let unreachable = |error: reqwest::Error| {
            let (why, cause) = explain_failure(error);
            CallError::Unreachable { peer: peer.to_owned(), why, cause }
        };
        let service = service(&ask.url);
        let until = self.lock_resting().get(service).copied();
        if let Some(until) = until {
            tokio::time::sleep_until(until).await;
        }
        let mut request = self.connections.request(ask.method.clone(), &ask.url);
        if let Some((name, value)) = &ask.header {
            request = request.header(*name, value);
        }
        if !ask.query.is_empty() {
            request = request.query(&ask.query);
        }
        if !ask.body.is_empty() {
            request = request.body(ask.body.clone());
        }
        let response = crate::ports::send(request.timeout(Duration::from_secs(60)))
            .await
            .map_err(unreachable)?;
        let status = response.status();
        if is_foreign(&response) {
            return Err(self.judge_foreign(peer, &ask.url));
        }
        self.connections.heard(&ask.url, response.headers());
        if is_later(status) {
            let wait = asked_wait(response.headers()).min(self.patience);
            self.rest(service, wait);
        }
        let message_len = BlobStream::read_message_len(&response);
        if let Some(len) = message_len.filter(|len| status.is_success() && *len <= max) {
            let mut stream = BlobStream::of_response(response);
            let message =
                stream.read(len).await.map_err(|error| CallError::no_answer(peer, error))?;
            return Ok((message, Some(stream)));
        }
        let limit = if status.is_success() { max } else { MAX_PROBLEM_BYTES };
        let body = read(response, limit).await.map_err(unreachable)?;
        if status.is_success() && body.as_deref().is_some_and(is_page) {
            return Err(self.judge_foreign(peer, &ask.url));
        }
        let base = find_base(&ask.url);
        if status.is_success() || body.as_deref().and_then(parse_problem).is_some() {
            self.lock_reached().insert(base.to_owned());
        }
        if status.is_success() {
            return body.map(|body| (body, None)).ok_or_else(|| CallError::BadAnswer {
                peer: peer.to_owned(),
                why: format!("over {max} bytes"),
            });
        }
        let body = body.unwrap_or_default();
        let problem = problem(status.as_u16(), &body);
        // An address at which no service has answered yet is probably wrong, so the caller must not wait.
        let is_outage = is_unrouted(status, &body) && self.lock_reached().contains(base);
        Err(if is_later(status) || is_outage {
            CallError::answered_later(peer.to_owned(), problem)
        } else {
            CallError::from_answer(peer.to_owned(), status.as_u16(), problem)
        })
    }

    /// Returns the error for another program's successful answer: an outage, unless no service has ever answered there.
    fn judge_foreign(&self, peer: &str, url: &str) -> CallError {
        let (peer, why) = (peer.to_owned(), FOREIGN_ANSWER.to_owned());
        if self.lock_reached().contains(find_base(url)) {
            CallError::no_answer(&peer, why)
        } else {
            CallError::BadAnswer { peer, why }
        }
    }

    /// Leaves a service alone for a while, and a little longer by chance: or all whom it sent away would
    /// return at once.
    fn rest(&self, service: &str, wait: Duration) {
        if wait.is_zero() {
            return;
        }
        let now = Instant::now();
        let mut resting = self.lock_resting();
        resting.retain(|_, until| *until > now);
        resting.insert(service.to_owned(), now + wait.mul_f64(1.0 + chance() / 4.0));
    }

    fn lock_reached(&self) -> MutexGuard<'_, HashSet<String>> {
        self.reached.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn lock_resting(&self) -> MutexGuard<'_, HashMap<String, Instant>> {
        self.resting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Creates a job at an aggregator and returns its id. Not repeated: each request makes a job.
    ///
    /// # Errors
    /// [`CallError`], with the setting that is wrong.
    pub async fn create_job(
        &self,
        aggregator: &str,
        job: &impl JobRequest,
    ) -> Result<Hash, CallError> {
        let peer = "the aggregator";
        let url = format!("{}/v1/jobs", aggregator.trim_end_matches('/'));
        let body = serde_json::to_vec(job).map_err(|e| CallError::BadAnswer {
            peer: "this job".to_owned(),
            why: e.to_string(),
        })?;
        let answer = self.once(peer, &Ask::post(url, body), MAX_JSON_BYTES).await?;
        let created: JobCreated =
            from_json(&answer).map_err(|e| CallError::bad_answer(peer, &e))?;
        Ok(created.job.into())
    }

    /// A request, repeated until it is answered or patience ends; the peer must treat repetitions
    /// as one.
    ///
    /// # Errors
    /// [`CallError`].
    pub async fn insist(&self, peer: &str, ask: &Ask, max: usize) -> Result<Bytes, CallError> {
        Ok(self.insist_streamed(peer, ask, max).await?.0)
    }

    /// As [`Transport::insist`], and also returns the streamed blob that follows the answer, if there is one.
    ///
    /// # Errors
    /// [`CallError`].
    pub async fn insist_streamed(
        &self,
        peer: &str,
        ask: &Ask,
        max: usize,
    ) -> Result<(Bytes, Option<BlobStream>), CallError> {
        let (start, mut backoff) = (Instant::now(), Backoff::new());
        let last: Mutex<(Instant, Option<CallError>)> = Mutex::new((start, None));
        let answer = async {
            loop {
                match self.once_streamed(peer, ask, max).await {
                    Err(error) if error.is_transient() && start.elapsed() < self.patience => {
                        tracing::debug!(%error, "trying again");
                        *last.lock().unwrap_or_else(PoisonError::into_inner) =
                            (Instant::now(), Some(error));
                        backoff.wait().await;
                    }
                    done => return done,
                }
            }
        };
        let telling = async {
            loop {
                tokio::time::sleep(SILENCE).await;
                let (since, error) = last.lock().unwrap_or_else(PoisonError::into_inner).clone();
                // A peer that is back may keep a long poll for as long as it was asked to.
                let silent = since.elapsed() >= ask.wait + SILENCE;
                let why = "it does not answer".to_owned();
                let error = match error.filter(|_| since.elapsed() < FRESH) {
                    None if silent => Some(CallError::no_answer(peer, why)),
                    known => known,
                };
                if let (Some(tell), Some(error)) = (&self.listener, error) {
                    tell(&error);
                }
            }
        };
        tokio::select! {
            answer = answer => answer,
            never = telling => never,
        }
    }
}

/// The part of an address that names a service: scheme, host and port.
pub(crate) fn service(url: &str) -> &str {
    let host = url.find("://").map_or(0, |at| at + 3);
    let end = url.get(host..).and_then(|rest| rest.find(['/', '?', '#']));
    end.and_then(|end| url.get(..host + end)).unwrap_or(url)
}

/// Returns an address without its route. A proxy may serve several services under different paths of one host.
fn find_base(url: &str) -> &str {
    url.rsplit_once("/v1/").map_or_else(|| service(url), |(base, _)| base)
}

/// The body, or `None` when it is longer than `max`.
async fn read(mut response: Response, max: usize) -> Result<Option<Bytes>, reqwest::Error> {
    let declared = response.content_length().and_then(|len| usize::try_from(len).ok());
    let mut body = BytesMut::with_capacity(declared.unwrap_or(0).min(max));
    while let Some(part) = response.chunk().await? {
        if body.len() + part.len() > max {
            return Ok(None);
        }
        body.extend_from_slice(&part);
    }
    Ok(Some(body.freeze()))
}

/// An error and its causes in one line.
fn sources(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text = format!("{text}: {error}");
        cause = error.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;
    use crate::services::wire_version::{WIRE_HEADER, WIRE_VERSION};

    #[test]
    fn an_answer_without_a_reason_gets_one() {
        let full = br#"{"type":"about:blank","code":"LATE","detail":"frozen","culprits":[]}"#;
        assert_eq!(problem(409, full).code, "LATE");
        for body in [&b"<html>"[..], b"{}", b""] {
            assert_eq!(problem(404, body).code, "HTTP_404");
        }
    }

    #[test]
    fn a_wait_asked_for_is_kept_within_a_minute() {
        let wait = |value: &str| {
            let header = (RETRY_AFTER, value.parse().unwrap());
            asked_wait(&HeaderMap::from_iter([header])).as_secs()
        };
        assert_eq!((wait("0"), wait("7"), wait("86400")), (0, 7, 60));
        for unclear in ["", "-1", "1.5", "99999999999999999999999", "Fri, 31 Dec 1999 23:59:59 GMT"]
        {
            assert_eq!(wait(unclear), 0, "{unclear}");
        }
        assert_eq!(asked_wait(&HeaderMap::new()), Duration::ZERO);
    }

    /// Answers each connection with the next of `answers`, and counts them.
    async fn peer(answers: Vec<String>) -> (String, Arc<AtomicUsize>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let asked = Arc::new(AtomicUsize::new(0));
        let count = Arc::clone(&asked);
        tokio::spawn(async move {
            for answer in answers {
                let (mut stream, _) = listener.accept().await.unwrap();
                count.fetch_add(1, Ordering::Relaxed);
                let mut request = [0; 4096];
                let _ = stream.read(&mut request).await.unwrap();
                let rest = format!(
                    "{WIRE_HEADER}: {WIRE_VERSION}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n"
                );
                stream.write_all(format!("HTTP/1.1 {answer}\r\n{rest}").as_bytes()).await.unwrap();
            }
        });
        (url, asked)
    }

    #[tokio::test]
    async fn redirects_are_not_followed() {
        let (elsewhere, asked) = peer(vec!["200 OK".to_owned()]).await;
        let (url, _) = peer(vec![format!("307 Moved\r\nlocation: {elsewhere}/")]).await;
        let http = Transport::new(Duration::from_secs(60)).unwrap();
        let refused = http.insist("peer", &Ask::post(url, vec![1]), 10).await.unwrap_err();
        assert!(matches!(refused, CallError::Refused { status: 307, .. }), "{refused}");
        assert_eq!(asked.load(Ordering::Relaxed), 0);
    }

    #[tokio::test]
    async fn a_service_is_left_alone_for_as_long_as_it_asks() {
        let busy = "503 Busy\r\nretry-after: 1".to_owned();
        let (url, asked) = peer(vec![busy, "200 OK".to_owned()]).await;
        let http = Transport::new(Duration::from_secs(60)).unwrap();
        let away = http.once("peer", &Ask::get(format!("{url}/a")), 10).await.unwrap_err();
        assert!(away.is_transient());
        let until = http.lock_resting()[&url];
        // Another route of the same service, from a clone.
        let again = Ask::get(format!("{url}/b?c"));
        assert!(http.clone().insist("peer", &again, 10).await.unwrap().is_empty());
        assert!(Instant::now() >= until);
        assert_eq!(asked.load(Ordering::Relaxed), 2);
    }

    #[test]
    fn refusals_are_final_and_outages_are_not() {
        let refused = BlobError::Refused { status: 409, body: br#"{"code":"LATE"}"#.to_vec() };
        let refused = CallError::of_bulk("aggregator", refused).unwrap();
        assert!(refused.is(Code::Late) && !refused.is_transient());
        let away = CallError::of_bulk("aggregator", BlobError::Transport("cut".into())).unwrap();
        assert!(away.is_transient());
        assert!(CallError::of_bulk("aggregator", BlobError::WrongRoot).is_err());
    }

    #[tokio::test]
    async fn a_page_is_an_outage_once_the_service_has_answered() {
        let page = "200 OK\r\ncontent-type: text/html";
        let answers = [page, "200 OK", page, "200 OK"].map(str::to_owned);
        let (url, asked) = peer(answers.into()).await;
        let http = Transport::new(Duration::from_secs(60)).unwrap();
        let ask = Ask::get(format!("{url}/v1/jobs"));
        let wrong = http.insist("peer", &ask, 10).await.unwrap_err();
        assert!(matches!(wrong, CallError::BadAnswer { .. }), "{wrong}");
        for count in [2, 4] {
            assert!(http.insist("peer", &ask, 10).await.unwrap().is_empty());
            assert_eq!(asked.load(Ordering::Relaxed), count);
        }
    }
}
