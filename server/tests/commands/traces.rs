//! What a collector of traces gets of a job.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::body::Bytes;
use axum::response::Redirect;
use axum::routing::post;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::trace::v1::Span;
use prost::Message as _;
use tokio::runtime::Runtime;

use super::{ChildProcess, ProcessDeployment};

#[test]
fn a_round_is_one_trace_of_all_services() {
    let runtime = Runtime::new().unwrap();
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let spans: Arc<Mutex<Vec<(String, Span)>>> = Arc::default();
    let kept = Arc::clone(&spans);
    let collect = async move |body: Bytes| {
        for resource in ExportTraceServiceRequest::decode(body).unwrap().resource_spans {
            let name = resource.resource.unwrap().attributes.into_iter().find_map(|attribute| {
                let value = attribute.value?.value?;
                match value {
                    Value::StringValue(name) if attribute.key == "service.name" => Some(name),
                    _ => None,
                }
            });
            let all = resource.scope_spans.into_iter().flat_map(|scope| scope.spans);
            kept.lock().unwrap().extend(all.map(|span| (name.clone().unwrap(), span)));
        }
    };
    let app = Router::new().route("/v1/traces", post(collect));
    runtime.spawn(async move { axum::serve(listener, app).await.unwrap() });

    let world = ProcessDeployment::start_as(&["--otlp", &url], &["--otlp", &url]);
    let job = world.create("traced", 3, 2);
    let mut parties = Vec::new();
    for name in ["a", "b", "c"] {
        let data = world.write(&format!("{name}.csv"), "1,2,3\n4,5,6\n");
        parties.push(world.spawn(name, &data, &["--job", &job]));
    }
    assert!(parties.iter_mut().all(ChildProcess::ends));
    let named = |trace: &[(String, Span)], name: &str| {
        trace.iter().filter(|(_, span)| span.name == name).count()
    };
    // A service sends its spans after the others have theirs; these two are each one's last of a round.
    let whole = |trace: &Vec<(String, Span)>| {
        let is_first = |(_, span): &(String, Span)| span.parent_span_id.is_empty();
        trace.iter().any(is_first) && named(trace, "key.released") == 1
    };
    let mut traces: BTreeMap<Vec<u8>, Vec<(String, Span)>> = BTreeMap::new();
    world.until(|| {
        traces.clear();
        for (service, span) in spans.lock().unwrap().clone() {
            traces.entry(span.trace_id.clone()).or_default().push((service, span));
        }
        traces.values().filter(|trace| whole(trace)).count() == 2
    });
    assert_eq!(traces.len(), 2, "a trace for each round");
    for trace in traces.values() {
        let (_, first) = trace.iter().find(|(_, span)| span.parent_span_id.is_empty()).unwrap();
        assert!(first.name == "round 0" || first.name == "round 1", "{}", first.name);
        let services: BTreeSet<&str> = trace.iter().map(|(service, _)| service.as_str()).collect();
        assert_eq!(
            services.into_iter().collect::<Vec<_>>(),
            ["quorate-aggregator", "quorate-auth-1"]
        );
        for phase in ["collect", "freeze", "promise", "key", "open", "round.frozen", "round.result"]
        {
            assert_eq!(named(trace, phase), 1, "{phase}");
        }
        assert_eq!(named(trace, "party.submitted"), 3);
        let inside = trace.iter().filter(|(_, span)| span.parent_span_id == first.span_id).count();
        assert_eq!(inside + 1, trace.len());
    }
}

#[test]
fn traces_do_not_follow_a_redirect() {
    static SENT: AtomicUsize = AtomicUsize::new(0);
    static FOLLOWED: AtomicUsize = AtomicUsize::new(0);
    let runtime = Runtime::new().unwrap();
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let redirect = async |_: Bytes| {
        SENT.fetch_add(1, Ordering::SeqCst);
        Redirect::temporary("/elsewhere")
    };
    let follow = async |_: Bytes| FOLLOWED.fetch_add(1, Ordering::SeqCst).to_string();
    let app = Router::new().route("/v1/traces", post(redirect)).route("/elsewhere", post(follow));
    runtime.spawn(async move { axum::serve(listener, app).await.unwrap() });

    let world = ProcessDeployment::start_with(&["--otlp", &url]);
    // Batches are sent one after the other, so the first one is complete when a later one arrives.
    for value in 0..2 {
        let before = SENT.load(Ordering::SeqCst);
        let job = world.create("traced", 2, 1);
        let data = world.write("rows.csv", &format!("1,2,{value}\n"));
        let mut parties = ["a", "b"].map(|name| world.spawn(name, &data, &["--job", &job]));
        assert!(parties.iter_mut().all(ChildProcess::ends));
        world.until(|| SENT.load(Ordering::SeqCst) > before);
    }
    assert_eq!(FOLLOWED.load(Ordering::SeqCst), 0);
}
