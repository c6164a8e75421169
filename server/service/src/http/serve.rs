//! The accept loop. One port speaks TLS and plain HTTP, told apart by the first byte; [`PeerFilter`] says from whom
//! it takes the second.

use std::convert::Infallible;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::{FromRequestParts, Request};
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::Response;
use futures_util::future::BoxFuture;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
#[cfg(feature = "simulation")]
use quorate_runtime::ports::world;
use rustls::ServerConfig;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

use super::arrival::BodyProgress;
use super::limits::Serving;
use super::peer_filter::{ConnectionLimit, ConnectionSlot, PeerFilter, Secure};
use super::stall::Stall;
use super::{Limits, Problem, observe, proxied};

/// Address of the connected peer.
#[derive(Clone, Copy, Debug)]
pub(super) struct PeerAddress(pub(super) SocketAddr);

/// Marks the requests of programs on the service's own machine, whatever address they took.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LocalPeer;

impl LocalPeer {
    fn of(stream: &TcpStream, peer: SocketAddr) -> Option<Self> {
        let (own, peer) = (stream.local_addr().ok()?.ip(), peer.ip().to_canonical());
        (peer.is_loopback() || peer == own.to_canonical()).then_some(Self)
    }
}

/// Who may call a service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Access {
    /// Only this machine; others are refused with `PLAIN_HTTP_REFUSED`.
    #[default]
    Loopback,
    /// Anyone who can connect: for private networks that authenticate by other means.
    Anyone,
}

/// What a handler knows about its client.
#[derive(Clone, Debug)]
pub struct HttpCaller {
    /// Address of the connection.
    pub addr: SocketAddr,
}

impl<S: Sync> FromRequestParts<S> for HttpCaller {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, Problem> {
        parts.extensions.get::<Self>().cloned().ok_or_else(unknown_caller)
    }
}

pub(super) fn unknown_caller() -> Problem {
    Problem::new(StatusCode::UNAUTHORIZED, "UNAUTHENTICATED", "the caller is not authenticated")
}

/// An HTTP/1.1 server for one application.
pub struct Server {
    listener: TcpListener,
    app: Router,
    limits: Limits,
    door: PeerFilter,
    tls: Option<TlsAcceptor>,
}

impl Server {
    /// A server of an application made by [`app`](super::app), with the same limits.
    #[must_use]
    pub fn new(listener: TcpListener, app: Router, limits: Limits) -> Self {
        Self { listener, app, limits, door: PeerFilter::from(Access::Loopback), tls: None }
    }

    /// The same with TLS, and with a share of the connections for each address that comes through `door`.
    #[must_use]
    pub fn behind(self, door: PeerFilter, tls: Arc<ServerConfig>) -> Self {
        Self { door, tls: Some(tls.into()), ..self }
    }

    /// Serves until `stop` resolves, then lets running requests end within the drain time.
    pub async fn run(self, stop: impl Future<Output = ()>) {
        #[cfg(feature = "simulation")]
        if world::is_running() {
            return self.run_simulated(stop).await;
        }
        let places = Arc::new(Semaphore::new(self.limits.connections));
        let (closing, _) = watch::channel(false);
        let mut connections = JoinSet::new();
        let limit = ConnectionLimit::default();
        let mut stop = pin!(stop);
        // Figures that nobody fetches are summed up all the same, or they would pile up.
        let mut upkeep = tokio::time::interval(observe::UPKEEP);
        loop {
            let accept = async {
                let place = Arc::clone(&places).acquire_owned().await;
                (place, self.listener.accept().await)
            };
            tokio::select! {
                () = &mut stop => break,
                Some(_) = connections.join_next() => {}
                _ = upkeep.tick() => observe::upkeep(),
                (place, accepted) = accept => match accepted {
                    Ok((stream, addr)) => {
                        let Some(share) = limit.enter(&self.door, addr) else { continue };
                        let (app, mut closing) = (self.app.clone(), closing.subscribe());
                        let (limits, tls) = (self.limits.clone(), self.tls.clone());
                        let (limit, door) = (limit.clone(), self.door.clone());
                        connections.spawn(async move {
                            let passed = tokio::select! {
                                passed = passed_on(stream, addr, (&door, &limit), &limits) => passed,
                                _ = closing.wait_for(|closing| *closing) => None,
                            };
                            if let Some((stream, addr, own)) = passed {
                                // Whoever comes through a balancer is elsewhere.
                                let near = own.is_none().then(|| LocalPeer::of(&stream, addr)).flatten();
                                let principal = (addr, near);
                                connection(stream, principal, app, (limits, &door), (closing, tls)).await;
                                drop(own);
                            }
                            drop((place, share));
                        });
                    }
                    Err(error) => accept_failed(&error).await,
                }
            }
        }
        drop(self.listener);
        closing.send_replace(true);
        let drained = async { while connections.join_next().await.is_some() {} };
        if tokio::time::timeout(self.limits.drain, drained).await.is_err() {
            tracing::warn!("aborting the requests that are still running after the drain timeout");
        }
    }
}

#[cfg(feature = "simulation")]
impl Server {
    /// Serves the application without sockets.
    async fn run_simulated(self, stop: impl Future<Output = ()>) {
        let Ok(address) = self.listener.local_addr() else { return };
        let (closing, _) = watch::channel(false);
        let (app, serving) = (self.app, Serving(closing.subscribe()));
        let application = move |request: axum::http::Request<bytes::Bytes>| {
            let mut request = request.map(Body::from);
            let extensions = request.extensions_mut();
            extensions.insert(PeerAddress(SocketAddr::from(([127, 0, 0, 1], 9))));
            extensions.insert(LocalPeer);
            extensions.insert(BodyProgress::default());
            extensions.insert(serving.clone());
            let mut app = app.clone();
            let answer = async move {
                let (parts, body) = call(&mut app, request).await.into_parts();
                let body = axum::body::to_bytes(body, usize::MAX).await.unwrap_or_default();
                Response::from_parts(parts, body)
            };
            futures_util::FutureExt::boxed(answer)
        };
        let _served = world::serve(address, Arc::new(application));
        stop.await;
        closing.send_replace(true);
    }
}

/// A connection with the address of who made it, where a balancer says that, and with their place among all; nothing if
/// it ends here.
async fn passed_on(
    mut stream: TcpStream,
    addr: SocketAddr,
    (door, limit): (&PeerFilter, &ConnectionLimit),
    limits: &Limits,
) -> Option<(TcpStream, SocketAddr, Option<ConnectionSlot>)> {
    if !door.is_proxy(addr.ip()) {
        return Some((stream, addr, None));
    }
    match tokio::time::timeout(limits.header_timeout, proxied::caller(&mut stream)).await {
        // Nobody on this machine comes through a balancer, but somebody who writes this header may say so.
        Ok(Ok(Some(caller))) if caller.ip().to_canonical().is_loopback() => {
            tracing::debug!(%addr, "closed a connection whose PROXY header names a loopback address");
            None
        }
        Ok(Ok(Some(caller))) => Some((stream, caller, Some(limit.enter(door, caller)?))),
        Ok(Ok(None)) => Some((stream, addr, None)),
        Ok(Err(error)) => {
            tracing::info!(%addr, %error, "cannot read the PROXY header from a load balancer");
            None
        }
        Err(_) => None,
    }
}

/// The first byte of a TLS handshake, which no request of HTTP begins with.
const HANDSHAKE: u8 = 0x16;
/// Minimum idle time before the service closes a balancer's connection.
///
/// A balancer answers 502 if the service closes a connection just as the balancer reuses it. So the balancer must close
/// first, and Google's waits for 600 s.
const PROXY_IDLE: Duration = Duration::from_secs(620);

async fn connection(
    stream: TcpStream,
    (addr, near): (SocketAddr, Option<LocalPeer>),
    app: Router,
    (mut limits, door): (Limits, &PeerFilter),
    (mut closing, tls): (watch::Receiver<bool>, Option<TlsAcceptor>),
) {
    // Small answers must not wait for the peer's acknowledgement of earlier ones.
    if let Err(error) = stream.set_nodelay(true) {
        tracing::debug!(%error, "no TCP_NODELAY");
    }
    let handshake_timeout = limits.header_timeout;
    // After a PROXY header, `addr` is the caller's address, and the usual timeout applies.
    if door.is_proxy(addr.ip()) {
        limits.header_timeout = limits.header_timeout.max(PROXY_IDLE);
    }
    let Some(tls) = tls else {
        return talk(stream, (addr, near, None), app, limits, closing).await;
    };
    let greeting = async {
        let mut first = [0; proxied::MARK_BYTES];
        if stream.peek(&mut first).await? == first.len() && proxied::is_header(&first) {
            door.warn_of_unlisted_proxy(addr.ip(), "a PROXY protocol header");
        }
        if !first.starts_with(&[HANDSHAKE]) {
            return Ok((stream, None));
        }
        Ok((stream, Some(tls)))
    };
    let greeting = async { tokio::time::timeout(handshake_timeout, greeting).await? };
    let greeted: io::Result<_> = tokio::select! {
        greeted = greeting => greeted,
        _ = closing.wait_for(|closing| *closing) => return,
    };
    match greeted {
        Ok((stream, None)) => talk(stream, (addr, near, None), app, limits, closing).await,
        Ok((stream, Some(tls))) => {
            match tokio::time::timeout(handshake_timeout, tls.accept(stream)).await {
                Ok(Ok(stream)) => {
                    let has_certificate = stream.get_ref().1.peer_certificates().is_some();
                    talk(
                        stream,
                        (addr, near, Some(Secure { has_certificate })),
                        app,
                        limits,
                        closing,
                    )
                    .await
                }
                Ok(Err(error)) => tracing::info!(%addr, %error, "the TLS handshake failed"),
                Err(_) => tracing::debug!(%addr, "the TLS handshake timed out"),
            }
        }
        Err(error) => {
            tracing::debug!(%addr, %error, "the connection ended before the first request")
        }
    }
}

/// Answers the requests of one connection.
async fn talk<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
    stream: S,
    (addr, near, secure): (SocketAddr, Option<LocalPeer>, Option<Secure>),
    app: Router,
    limits: Limits,
    mut closing: watch::Receiver<bool>,
) {
    let arrival = BodyProgress::default();
    let stream = Stall::new(stream, limits.write_timeout, arrival.clone());
    let serving = Serving(closing.clone());
    let service = hyper::service::service_fn(move |request: hyper::Request<Incoming>| {
        let mut request = request.map(|body| Body::new(arrival.watch(body)));
        request.extensions_mut().insert(PeerAddress(addr));
        if let Some(near) = near {
            request.extensions_mut().insert(near);
        }
        if let Some(secure) = secure {
            request.extensions_mut().insert(secure);
        }
        request.extensions_mut().insert(arrival.clone());
        request.extensions_mut().insert(serving.clone());
        let mut app = app.clone();
        async move { Ok::<_, Infallible>(call(&mut app, request).await) }
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(limits.header_timeout)
        .max_headers(limits.headers)
        .max_header_size(limits.header_bytes)
        .serve_connection(TokioIo::new(stream), service);
    let mut connection = pin!(connection);
    let closed = async { drop(closing.wait_for(|closing| *closing).await) };
    let done = tokio::select! {
        done = connection.as_mut() => done,
        () = closed => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = done {
        tracing::debug!(%addr, %error, "connection ended");
    }
}

async fn call(app: &mut Router, request: Request) -> Response {
    // A router is always ready.
    match tower::Service::call(app, request).await {
        Ok(response) => response,
        Err(never) => match never {},
    }
}

async fn accept_failed(error: &io::Error) {
    use io::ErrorKind::{ConnectionAborted, ConnectionReset, Interrupted};
    if !matches!(error.kind(), ConnectionAborted | ConnectionReset | Interrupted) {
        // Out of descriptors, most likely: give connections time to end.
        tracing::error!(%error, "cannot accept");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

/// Lets SIGHUP, by which others read their settings again, end nothing for as long as this future lives.
///
/// # Errors
///
/// If the handler cannot be installed.
pub fn hangups() -> io::Result<impl Future<Output = ()>> {
    use tokio::signal::unix::{SignalKind, signal};
    let mut hangup = signal(SignalKind::hangup())?;
    Ok(async move {
        while hangup.recv().await.is_some() {
            tracing::info!("settings are read only at startup; restart the service to change them");
        }
        std::future::pending().await
    })
}

/// Resolves on SIGTERM or SIGINT.
///
/// # Errors
///
/// If the handlers cannot be installed.
pub fn signals() -> io::Result<impl Future<Output = ()>> {
    use tokio::signal::unix::{SignalKind, signal};
    let (mut term, mut int) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    Ok(async move {
        tokio::select! {
            _ = term.recv() => {}
            _ = int.recv() => {}
        }
        tracing::info!("stopping");
    })
}

/// Runs a service until `shutdown`, which is first polled when the service polls the future that `start` gives it.
///
/// A generic or `async` function is compiled in each crate that awaits it. With this function, `start` can be neither.
pub async fn run_until<T>(
    shutdown: impl Future<Output = ()>,
    start: impl FnOnce(BoxFuture<'static, ()>) -> BoxFuture<'static, T>,
) -> T {
    let (poll, polled) = oneshot::channel();
    let (stop, stopped) = oneshot::channel::<()>();
    let service = start(Box::pin(async {
        let _ = poll.send(());
        let _ = stopped.await;
    }));
    let relay = async {
        if polled.await.is_ok() {
            shutdown.await;
        }
        drop(stop);
        std::future::pending().await
    };
    tokio::select! {
        biased;
        done = service => done,
        never = relay => never,
    }
}
