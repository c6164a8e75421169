//! Rounds as OpenTelemetry traces (`--otlp`): one for each round, with what every service did for it.
//!
//! A trace's id follows from job and round, so that services need not tell each other.

use std::sync::OnceLock;
use std::time::{Duration, SystemTime};

use anyhow::Context as _;
use opentelemetry::trace::{
    SpanContext, SpanId, SpanKind, Status, TraceFlags, TraceId, TraceState,
};
use opentelemetry::{InstrumentationScope, KeyValue};
use opentelemetry_otlp::{SpanExporter, WithExportConfig as _, WithHttpConfig as _};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::{SpanData, SpanEvents, SpanExporter as _, SpanLinks};
use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_protocols::machine::AuditEvent;
use quorate_runtime::api::PhaseMillis;
use quorate_runtime::clock::os_rng;
use quorate_runtime::transport::proxied;
use rand_core::Rng as _;
use tokio::sync::mpsc;

/// Spans that wait for their collector; further ones are lost.
const QUEUE: usize = 4096;
/// Spans of one message.
const BATCH: usize = 256;
/// How long spans are gathered, and the longest time for a message.
const GATHERED: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(10);

static SPANS: OnceLock<mpsc::Sender<SpanData>> = OnceLock::new();

/// Sends the traces of this process to the collector at `url`, as those of `service`.
///
/// # Errors
/// An address that cannot be one.
pub(crate) fn begin(url: &str, service: String) -> anyhow::Result<()> {
    // Traces name parties and jobs, so they go only to the address that the operator gave.
    let client = proxied(reqwest::Client::builder()).redirect(reqwest::redirect::Policy::none());
    let client = client.timeout(TIMEOUT).build()?;
    let exporter = SpanExporter::builder()
        .with_http()
        .with_http_client(client)
        .with_endpoint(format!("{}/v1/traces", url.trim_end_matches('/')));
    let mut exporter = exporter.build().with_context(|| format!("--otlp {url}"))?;
    exporter.set_resource(&Resource::builder().with_service_name(service).build());
    let (sender, mut spans) = mpsc::channel(QUEUE);
    // The first service of a process names it.
    drop(SPANS.set(sender));
    tokio::spawn(async move {
        let mut was_sent = true;
        loop {
            let mut batch = Vec::new();
            if spans.recv_many(&mut batch, BATCH).await == 0 {
                return;
            }
            let sent = exporter.export(batch).await;
            if let (Err(error), true) = (&sent, was_sent) {
                tracing::warn!(%error, "cannot send traces to the collector");
            }
            was_sent = sent.is_ok();
            tokio::time::sleep(GATHERED).await;
        }
    });
    Ok(())
}

/// Whether anybody reads traces.
pub fn is_on() -> bool {
    SPANS.get().is_some()
}

/// The ids of a round's trace and of its first span.
fn ids(job: &Hash, round: u32) -> (TraceId, SpanId) {
    let Hash(bytes) = hash_parts("quorate/trace/1", &[&job.0, &round.to_le_bytes()]);
    let (trace, rest) = bytes.split_at(16);
    let first = rest.first_chunk().copied().unwrap_or_default();
    (TraceId::from_bytes(trace.try_into().unwrap_or_default()), SpanId::from_bytes(first))
}

fn at(ms: u64) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_millis(ms)
}

/// Sends a span of a round; its first one has no parent.
fn send(
    (job, round): (&Hash, u32),
    name: String,
    (begun, ended): (SystemTime, SystemTime),
    mut attributes: Vec<KeyValue>,
    is_first: bool,
) {
    let Some(spans) = SPANS.get() else { return };
    let (trace, first) = ids(job, round);
    let own = SpanId::from_bytes(os_rng().next_u64().to_le_bytes());
    attributes.push(KeyValue::new("quorate.job", job.to_string()));
    attributes.push(KeyValue::new("quorate.round", i64::from(round)));
    let (id, parent) = if is_first { (first, SpanId::INVALID) } else { (own, first) };
    let span = SpanData {
        span_context: SpanContext::new(trace, id, TraceFlags::SAMPLED, false, TraceState::NONE),
        parent_span_id: parent,
        parent_span_is_remote: !is_first,
        span_kind: SpanKind::Internal,
        name: name.into(),
        start_time: begun,
        end_time: ended,
        attributes,
        dropped_attributes_count: 0,
        events: SpanEvents::default(),
        links: SpanLinks::default(),
        status: Status::Unset,
        instrumentation_scope: InstrumentationScope::builder("quorate").build(),
    };
    // Whoever collects them may be away for hours.
    let _ = spans.try_send(span);
}

/// A step of a machine that began at `begun` and is stored now, by what it logged.
pub(crate) fn step<'a>(job: &Hash, begun: SystemTime, facts: impl Iterator<Item = &'a AuditEvent>) {
    if !is_on() {
        return;
    }
    for audit_event in facts {
        let Some(round) = audit_event.round else { continue };
        let attempt = i64::from(audit_event.attempt.unwrap_or(0));
        let attributes = vec![
            KeyValue::new("quorate.attempt", attempt),
            KeyValue::new("quorate.note", audit_event.note.clone()),
        ];
        let span = (begun, SystemTime::now());
        send((job, round), audit_event.what.clone(), span, attributes, false);
    }
}

/// A round whose sum was opened at `ended_ms`, with its phases, one after the other.
pub fn round(job: &Hash, round: u32, ended_ms: u64, ms: &PhaseMillis) {
    let phases = [
        ("collect", ms.collect),
        ("freeze", ms.freeze),
        ("promise", ms.promise),
        ("key", ms.key),
        ("open", ms.open),
    ];
    let mut from = ended_ms.saturating_sub(phases.iter().map(|(_, ms)| ms).sum());
    let begun = from;
    for (phase, ms) in phases {
        send((job, round), phase.to_owned(), (at(from), at(from + ms)), Vec::new(), false);
        from += ms;
    }
    // Last, so that whoever has it has the phases too.
    let name = format!("round {round}");
    send((job, round), name, (at(begun), at(ended_ms)), Vec::new(), true);
}
