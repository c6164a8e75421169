//! Logs, metrics and health. No payload, header value, query string or secret is ever written.

use std::future::Future;
use std::io::{BufWriter, IsTerminal as _};
use std::pin::Pin;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use axum::body::HttpBody;
use axum::extract::{MatchedPath, Request};
use axum::http::header::{CONTENT_TYPE, HeaderName, HeaderValue};
use axum::http::{HeaderMap, Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use quorate_runtime::clock::now_ms;
use quorate_runtime::internal::{CertificateFiles, CertificateStatus, find_client_certificate};
use quorate_runtime::store::Store;
use tracing::Instrument;
use tracing_appender::non_blocking::{NonBlockingBuilder, WorkerGuard};
use tracing_subscriber::EnvFilter;

use super::Problem;

/// Carries the id of a request; a client's own id is kept if it is 1 to 64 letters, digits or `-`.
pub static REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

const SECONDS: [f64; 12] = [0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1.0, 3.0, 10.0, 30.0, 60.0, 120.0];

/// Routes on which sizes and times follow from the rows of one party: requests are counted, and not measured.
const OF_ROWS: [&str; 2] = ["/v1/jobs/{job}/vertical", "/v1/jobs/{job}/payments"];

/// Marks answers to other requests of that kind.
#[derive(Clone, Copy, Debug)]
pub struct Unmeasured;

/// Who calls, by the name of a token, a person or a party, for logs and facts; also where everybody may do everything.
#[derive(Clone, Debug, Default)]
pub struct Asker(pub Option<String>);

/// How often the figures of requests are summed up.
pub(super) const UPKEEP: Duration = Duration::from_secs(5);

/// Says why a service is not ready, or nothing.
#[derive(Clone)]
pub struct Readiness(Arc<dyn Fn() -> BoxedReason + Send + Sync>);

type BoxedReason = Pin<Box<dyn Future<Output = Option<String>> + Send>>;

impl Readiness {
    /// Asks `check`, which returns a reason for people if the service cannot do its work now.
    pub fn new<F>(check: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Option<String>> + Send + 'static,
    {
        Self(Arc::new(move || Box::pin(check())))
    }

    /// Ready while `store` takes writes and `also` gives no other reason.
    #[doc(hidden)]
    pub fn of_store<F>(store: Store, also: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Option<String>> + Send + 'static,
    {
        let probed = Arc::new(tokio::sync::Mutex::new(None::<(Instant, bool)>));
        Self::new(move || {
            let (store, also, probed) = (store.clone(), also(), Arc::clone(&probed));
            async move {
                // A write that is on the disk is dear, and anybody may ask: all who wait share one.
                let asked = Instant::now();
                let mut last = probed.lock().await;
                if last.is_none_or(|(begun, _)| begun <= asked) {
                    let begun = Instant::now();
                    let done = store.probe().await;
                    if let Err(error) = &done {
                        tracing::error!(%error, "the store does not accept writes");
                    }
                    *last = Some((begun, done.is_ok()));
                }
                let takes_writes = last.is_some_and(|(_, takes_writes)| takes_writes);
                drop(last);
                if takes_writes {
                    also.await
                } else {
                    Some("the store does not accept writes".to_owned())
                }
            }
        })
    }

    /// Ready as soon as it answers.
    #[must_use]
    pub fn always() -> Self {
        Self::new(|| async { None })
    }
}

/// How logs look.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LogFormat {
    /// For people.
    #[default]
    Pretty,
    /// One JSON object per line.
    Json,
}

/// What writes the log; it ends with [`end_logs`].
static WRITER: Mutex<Option<WorkerGuard>> = Mutex::new(None);

/// Lines that may wait for standard error. Every process fills the memory for them at its start.
const QUEUED_LINES: usize = 16_384;
/// Most bytes that a pipe takes in one piece, so that no other process can write into the middle of a line.
const PIPE_BYTES: usize = 4096;
/// Time in which lines gather after a write. Waking the writer costs more than formatting a line.
const LOG_PAUSE: Duration = Duration::from_millis(10);

/// Standard error, for the thread that writes logs. That thread flushes whenever its queue is empty.
struct BatchedStderr(BufWriter<std::io::Stderr>);

impl std::io::Write for BatchedStderr {
    fn write(&mut self, line: &[u8]) -> std::io::Result<usize> {
        self.0.write(line)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        let flushed = self.0.flush();
        std::thread::sleep(LOG_PAUSE);
        flushed
    }
}

/// Writes what the log still has to say. To be called at the end of the process.
pub fn end_logs() {
    drop(WRITER.lock().unwrap_or_else(PoisonError::into_inner).take());
}

/// Sends logs of the whole process to standard error; `filter` as in `info,quorate_server=debug`. Where nobody takes them,
/// lines are lost, and no request waits.
///
/// # Errors
///
/// A malformed filter, or logs set up before.
pub fn init_logs(format: LogFormat, filter: &str) -> anyhow::Result<()> {
    // What a certificate lacks is said by the error of its request, with a remedy.
    let filter = EnvFilter::try_new(with_moved_modules(filter))?
        .add_directive("rustls_platform_verifier=off".parse()?)
        // It quotes the faulty lines of a password file.
        .add_directive("sqlx_postgres::options::pgpass=off".parse()?);
    let queue = NonBlockingBuilder::default().buffered_lines_limit(QUEUED_LINES);
    let (writer, guard) =
        queue.finish(BatchedStderr(BufWriter::with_capacity(PIPE_BYTES, std::io::stderr())));
    *WRITER.lock().unwrap_or_else(PoisonError::into_inner) = Some(guard);
    let builder = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_ansi(std::io::stderr().is_terminal())
        .log_internal_errors(false)
        .with_writer(writer);
    let done = match format {
        LogFormat::Pretty => builder.try_init(),
        LogFormat::Json => builder.json().flatten_event(true).try_init(),
    };
    done.map_err(|error| anyhow::anyhow!("{error}"))
}

/// The released paths of modules that have moved, and their paths today. Of two directives for one path, the later one counts.
const MOVED_MODULES: [(&str, &str); 10] = [
    ("quorate_client", "quorate_runtime"),
    ("quorate_client", "quorate_runtime::internal"),
    ("quorate_client", "quorate_models"),
    ("quorate_server", "quorate_service"),
    ("quorate_server", "quorate_authority"),
    ("quorate_server::authority", "quorate_authority"),
    ("quorate_server", "quorate_aggregator"),
    ("quorate_server::aggregator", "quorate_aggregator"),
    ("quorate_server", "quorate_commands"),
    ("quorate_server::commands", "quorate_commands"),
];

/// Repeats each directive of a log filter for the paths that its modules have moved to.
fn with_moved_modules(filter: &str) -> String {
    let moved = MOVED_MODULES.into_iter().flat_map(|(old, new)| {
        let rests = filter.split(',').filter_map(move |own| own.trim().strip_prefix(old));
        rests.map(move |rest| format!(",{new}{rest}"))
    });
    moved.fold(filter.to_owned(), |all, more| all + &more)
}

/// The Prometheus type of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricKind {
    Counter,
    Gauge,
    Histogram,
}

/// A metric that the services export.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct MetricDefinition {
    pub name: &'static str,
    pub kind: MetricKind,
    pub labels: &'static [&'static str],
    pub help: &'static str,
}

/// All metrics, for the help lines of `/metrics` and for `docs/reference.md`.
pub const METRICS: &[MetricDefinition] = &[
    MetricDefinition {
        name: "quorate_facts_total",
        kind: MetricKind::Counter,
        labels: &["what"],
        help: "Audit events stored, by action.",
    },
    MetricDefinition {
        name: "quorate_party_events_total",
        kind: MetricKind::Counter,
        labels: &["event"],
        help: "Events of a party with --health-port, by their names in its --json output.",
    },
    MetricDefinition {
        name: "quorate_refusals_total",
        kind: MetricKind::Counter,
        labels: &["code"],
        help: "Rejected requests, by error code, including those that the audit log suppresses.",
    },
    MetricDefinition {
        name: "quorate_http_requests_total",
        kind: MetricKind::Counter,
        labels: &["route", "method", "status"],
        help: "HTTP requests answered.",
    },
    MetricDefinition {
        name: "quorate_http_request_bytes_total",
        kind: MetricKind::Counter,
        labels: &["route", "method", "status"],
        help: "Size of request bodies, in bytes. Omitted for vertical and payments jobs, where it would reveal the \
               number of rows of a party.",
    },
    MetricDefinition {
        name: "quorate_http_response_bytes_total",
        kind: MetricKind::Counter,
        labels: &["route", "method", "status"],
        help: "Size of response bodies of known length, in bytes. Omitted for vertical and payments jobs, where it \
               would reveal the number of rows of a party.",
    },
    MetricDefinition {
        name: "quorate_http_request_seconds",
        kind: MetricKind::Histogram,
        labels: &["route", "method", "status"],
        help: "Time to answer a request, in seconds. Omitted for vertical and payments jobs, where it would reveal \
               the number of rows of a party.",
    },
    MetricDefinition {
        name: "quorate_connections_refused_total",
        kind: MetricKind::Counter,
        labels: &[],
        help: "Connections rejected because their address exceeded --connections-per-address.",
    },
    MetricDefinition {
        name: "quorate_build_info",
        kind: MetricKind::Gauge,
        labels: &["version", "commit"],
        help: "Always 1. The labels identify the build.",
    },
    MetricDefinition {
        name: "quorate_store_up",
        kind: MetricKind::Gauge,
        labels: &[],
        help: "1 if the store and its bucket accept writes, otherwise 0.",
    },
    MetricDefinition {
        name: "quorate_store_free_bytes",
        kind: MetricKind::Gauge,
        labels: &[],
        help: "Free space on the store's disk, in bytes.",
    },
    MetricDefinition {
        name: "quorate_certificate_remaining_seconds",
        kind: MetricKind::Gauge,
        labels: &[],
        help: "Time until the first certificate of the process expires, in seconds: its own, its client certificate, or a \
               root of its clients.",
    },
    MetricDefinition {
        name: "quorate_certificate_days",
        kind: MetricKind::Gauge,
        labels: &[],
        help: "The same in whole days.",
    },
    MetricDefinition {
        name: "quorate_certificate_refused",
        kind: MetricKind::Gauge,
        labels: &[],
        help: "1 while the process keeps a previous certificate, because its renewed file is unusable or peers would reject it.",
    },
    MetricDefinition {
        name: "quorate_clock_seconds",
        kind: MetricKind::Gauge,
        labels: &[],
        help: "The clock of the process, in seconds since 1970.",
    },
    MetricDefinition {
        name: "quorate_token_remaining_seconds",
        kind: MetricKind::Gauge,
        labels: &["role"],
        help: "Time until the next token of a role expires, in seconds. Tokens created for up to 7 days count only \
               for the role metrics.",
    },
    MetricDefinition {
        name: "quorate_backup_exists",
        kind: MetricKind::Gauge,
        labels: &[],
        help: "1 after the first backup, otherwise 0. Authorities only.",
    },
    MetricDefinition {
        name: "quorate_backup_age_seconds",
        kind: MetricKind::Gauge,
        labels: &[],
        help: "Age of the last backup, in seconds. Only at an authority that has been backed up.",
    },
    MetricDefinition {
        name: "quorate_standbys",
        kind: MetricKind::Gauge,
        labels: &[],
        help: "Number of processes that wait to take over. Only at an authority with --database.",
    },
    MetricDefinition {
        name: "quorate_jobs",
        kind: MetricKind::Gauge,
        labels: &["state"],
        help: "Number of jobs, by state. Aggregator only.",
    },
    MetricDefinition {
        name: "quorate_job_idle_seconds",
        kind: MetricKind::Gauge,
        labels: &[],
        help: "Longest time that a running job has made no progress, in seconds. Aggregator only.",
    },
    MetricDefinition {
        name: "quorate_authority_up",
        kind: MetricKind::Gauge,
        labels: &["authority"],
        help: "1 if the authority at this address responds, otherwise 0. Aggregator only.",
    },
    MetricDefinition {
        name: "quorate_authority_clock_offset_seconds",
        kind: MetricKind::Gauge,
        labels: &["authority"],
        help: "How far the clock of the authority at this address is ahead, or 0 below 20 seconds. Aggregator only.",
    },
];

/// Registers the help lines, and sets the metrics that exist from the start.
fn describe() {
    for &MetricDefinition { name, kind, help, .. } in METRICS {
        match kind {
            MetricKind::Counter => metrics::describe_counter!(name, help),
            MetricKind::Gauge => metrics::describe_gauge!(name, help),
            MetricKind::Histogram => metrics::describe_histogram!(name, help),
        }
    }
    let (version, commit) = (env!("CARGO_PKG_VERSION"), env!("QUORATE_BUILD_COMMIT"));
    metrics::gauge!("quorate_build_info", "version" => version, "commit" => commit).set(1.0);
    metrics::counter!("quorate_connections_refused_total").absolute(0);
    // An increase is seen only where there was a figure before.
    for code in SUSPICIOUS {
        metrics::counter!("quorate_refusals_total", "code" => code).absolute(0);
    }
    for what in ["attempt.given-up", "round.discarded"] {
        metrics::counter!("quorate_facts_total", "what" => what).absolute(0);
    }
}

/// Rejections that only an attacker or a bug causes.
const SUSPICIOUS: [&str; 6] =
    ["BAD_PROMISES", "BAD_Y", "BELOW_FLOOR", "CHECK_FAILED", "LABEL_USED", "NOT_FROZEN"];

/// Sets a figure without labels.
pub fn gauge(name: &'static str, value: f64) {
    metrics::gauge!(name).set(value);
}

/// Updates the gauges about the clock and the `certificates` of this process.
pub(crate) fn measure_process(certificates: &[CertificateStatus]) {
    gauge("quorate_clock_seconds", now_ms() as f64 / 1000.0);
    if let Some(seconds) = certificates.iter().filter_map(|own| own.seconds_left).min() {
        let refused = certificates.iter().any(|own| own.rejection.is_some());
        gauge("quorate_certificate_refused", refused.into());
        gauge("quorate_certificate_days", seconds.div_euclid(86_400) as f64);
        gauge("quorate_certificate_remaining_seconds", seconds as f64);
    }
}

/// As [`metrics`], for a process that is no service.
pub(super) async fn client_metrics() -> Response {
    measure_process(find_client_certificate().map(CertificateFiles::describe).as_slice());
    metrics().await
}

/// The process's metrics; installs the recorder on the first call.
fn recorder() -> Option<&'static PrometheusHandle> {
    static HANDLE: OnceLock<Option<PrometheusHandle>> = OnceLock::new();
    let install = || {
        let builder = PrometheusBuilder::new().set_buckets(&SECONDS).ok()?;
        let handle = builder.install_recorder();
        let handle = handle.inspect_err(|error| tracing::error!(%error, "no metrics")).ok()?;
        describe();
        Some(handle)
    };
    HANDLE.get_or_init(install).as_ref()
}

/// Sums up what was measured since the last time: until then each request takes memory.
pub fn upkeep() {
    if let Some(handle) = recorder() {
        handle.run_upkeep();
    }
}

pub(super) async fn healthz() -> &'static str {
    "ok\n"
}

pub(super) async fn readyz(ready: Readiness) -> Response {
    match (ready.0)().await {
        None => "ready\n".into_response(),
        Some(reason) => {
            Problem::new(StatusCode::SERVICE_UNAVAILABLE, "NOT_READY", reason).into_response()
        }
    }
}

pub(crate) async fn metrics() -> Response {
    let Some(handle) = recorder() else {
        return Problem::internal(&"no metrics recorder").into_response();
    };
    let kind = HeaderValue::from_static("text/plain; version=0.0.4");
    ([(CONTENT_TYPE, kind)], handle.render()).into_response()
}

/// Gives each request an id, a line in the access log and its share of the metrics.
pub(super) async fn observe(mut request: Request, next: Next) -> Response {
    recorder();
    let id = request_id(request.headers());
    request.headers_mut().insert(REQUEST_ID.clone(), id.clone());
    let method = request.method().clone();
    let path = request.uri().path().to_owned();
    // The pattern, not the path: the number of time series stays bounded.
    let route = request.extensions().get::<MatchedPath>().map_or("none", MatchedPath::as_str);
    let route = route.to_owned();
    let bytes_in = request.body().size_hint().lower();
    let span = tracing::info_span!("request", id = id.to_str().unwrap_or_default());
    let start = Instant::now();
    let mut response = next.run(request).instrument(span.clone()).await;
    let seconds = start.elapsed().as_secs_f64();
    let status = response.status().as_u16();
    // A streamed body has its length in the header alone.
    let declared = response.headers().get(axum::http::header::CONTENT_LENGTH);
    let declared = declared.and_then(|len| len.to_str().ok()?.parse::<u64>().ok());
    let bytes_out = response.body().size_hint().exact().or(declared).unwrap_or(0);
    let of_rows = response.extensions().get::<Unmeasured>().is_some()
        || OF_ROWS.iter().any(|of| route.starts_with(of));
    let labels = [
        ("route", route),
        ("method", method_label(&method).to_owned()),
        ("status", status.to_string()),
    ];
    metrics::counter!("quorate_http_requests_total", &labels).increment(1);
    if !of_rows {
        metrics::counter!("quorate_http_request_bytes_total", &labels).increment(bytes_in);
        metrics::counter!("quorate_http_response_bytes_total", &labels).increment(bytes_out);
        metrics::histogram!("quorate_http_request_seconds", &labels).record(seconds);
    }
    let by = response.extensions().get::<Asker>().and_then(|asker| asker.0.as_deref());
    let by = by.unwrap_or_default();
    let ms = seconds * 1e3;
    span.in_scope(|| {
        let route = labels[0].1.as_str();
        if status < 400 && (route == SEARCH || POLLED.contains(&route) && asks(&method, &path)) {
            tracing::debug!(%method, path, status, bytes_in, bytes_out, ms, by, "answered");
        } else {
            tracing::info!(%method, path, status, bytes_in, bytes_out, ms, by, "answered");
        }
    });
    response.headers_mut().insert(REQUEST_ID.clone(), id);
    response
}

/// The route of sealed trees, which gets about 33 requests in every round.
const SEARCH: &str = "/v1/jobs/{job}/search";
/// Routes that are asked again and again while nothing happens.
const POLLED: [&str; 12] = [
    "/healthz",
    "/readyz",
    "/metrics",
    "/v1/aggregator",
    "/v1/authority",
    "/v1/jobs",
    "/v1/jobs/{job}",
    "/v1/jobs/{job}/vertical",
    "/v1/jobs/{job}/view",
    "/v1/offers",
    "/v1/packages",
    "/v1/parties",
];

/// Whether a request to one of them changes nothing.
fn asks(method: &Method, path: &str) -> bool {
    method.is_safe() || matches!(path, "/v1/offers" | "/v1/packages")
}

fn method_label(method: &Method) -> &str {
    let known = [Method::GET, Method::PUT, Method::POST, Method::DELETE, Method::HEAD];
    if known.contains(method) { method.as_str() } else { "other" }
}

fn request_id(headers: &HeaderMap) -> HeaderValue {
    let good = |id: &&HeaderValue| {
        (1..=64).contains(&id.len())
            && id.as_bytes().iter().all(|b| b.is_ascii_alphanumeric() || *b == b'-')
    };
    if let Some(id) = headers.get(&REQUEST_ID).filter(good) {
        return id.clone();
    }
    let mut random = [0u8; 8];
    // Ids only help to read logs: a system without randomness has larger worries.
    let _ = getrandom::fill(&mut random);
    HeaderValue::from_str(&hex::encode(random)).unwrap_or(HeaderValue::from_static("none"))
}
