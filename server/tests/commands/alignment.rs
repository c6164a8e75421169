//! Tests that an aggregator cannot force the older alignment on a vertical job from flags.

use axum::Router;
use axum::body::{Bytes, to_bytes};
use axum::extract::Request;
use axum::http::StatusCode;
use axum::http::header::{CONTENT_LENGTH, HOST};
use quorate_tests::testbed::Testbed;
use tokio::runtime::Runtime;

use super::sealed_models::create;
use super::tables::run_script;
use super::two_commands::copy_examples;

const FIRMS: [&str; 3] = ["lender", "bureau", "network"];
const FLAGS: &str = "--vertical lender.toml bureau.toml network.toml --rounds 1";

/// Starts services whose aggregator sees each request as `alter` leaves it, and answers 404 for `None`. Returns the authority's address.
fn deploy(runtime: &Runtime, alter: fn(&str, Bytes) -> Option<Bytes>) -> (Testbed, String) {
    let mut world = copy_examples();
    let authority = world.authority("auth-1").serve();
    let aggregator = world.aggregator("agg", &[&authority]).serve();
    let forward = move |request: Request| async move {
        let (mut head, body) = request.into_parts();
        let body = alter(head.uri.path(), to_bytes(body, usize::MAX).await.unwrap());
        let path = if body.is_some() { head.uri.to_string() } else { "/v1/unknown".to_owned() };
        head.headers.remove(HOST);
        head.headers.remove(CONTENT_LENGTH);
        let request = reqwest::Client::new().request(head.method, format!("{aggregator}{path}"));
        let answer = request
            .headers(head.headers)
            .body(body.unwrap_or_default())
            .send()
            .await
            .or(Err(StatusCode::BAD_GATEWAY))?;
        Ok::<_, StatusCode>((
            answer.status(),
            answer.headers().clone(),
            answer.bytes().await.or(Err(StatusCode::BAD_GATEWAY))?,
        ))
    };
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    world.aggregator_url = Some(format!("http://{}", listener.local_addr().unwrap()));
    runtime.spawn(axum::serve(listener, Router::new().fallback(forward)).into_future());
    run_script(
        "for name in lender bureau network; do
          head -300 $name.csv >$name-few.csv
          quorate schema infer --exact $name-few.csv --identifier id $(test $name != lender || echo --target bad) >$name.toml
        done",
        world.folder(),
    );
    (world, authority)
}

fn start_parties(world: &mut Testbed, authority: &str, job: &str) {
    for name in FIRMS {
        world.start(name, &format!("party --name {name} --store {name} --authority {authority} --data {name}-few.csv --job {job}"));
    }
}

#[test]
fn withheld_offers_stop_every_party_before_it_aligns() {
    let runtime = Runtime::new().unwrap();
    let (mut world, authority) =
        deploy(&runtime, |path, body| (!path.ends_with("/vertical/transfer")).then_some(body));
    let job = create(&world, FLAGS);
    start_parties(&mut world, &authority, &job);
    for name in FIRMS {
        world.exits(name);
        let said = world.log(name);
        assert!(
            said.contains("error: the aggregator refuses") && !said.contains("rows are common"),
            "{said}"
        );
    }
}
