//! Every route, asked by every role.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::Path;

use quorate_client::caller::{Subject, sign};
use quorate_client::clock::now_ms;
use quorate_client::identity::{StoredIdentity, load_or_create_identity};
use quorate_client::invitations::InvitationLine;
use quorate_client::joining;
use quorate_client::party::{Party, PartyConfig};
use quorate_client::store::Store;
use quorate_client::transport::Transport;
use quorate_crypto::keys::VerifyKey;
use quorate_protocols::job::AcceptanceMinimums;
use quorate_protocols::wire::Name;
use quorate_runtime::services::wire_version::{WIRE_HEADER, WIRE_VERSION};
use quorate_server::service::access::{AccessSetup, Enrolment, OPERATOR_TOKEN};
use quorate_server::service::http::{Access, Limits};
use quorate_server::{aggregator, authority};
use quorate_service::access::rights::LISTED;
use reqwest::redirect::Policy;
use reqwest::{Client, Method};
use serde_json::{Value, json};
use tokio::net::TcpListener;

const TABLE: &str = include_str!("../../service/src/access/routes.txt");

fn name(text: &str) -> Name {
    Name::new(text).unwrap()
}

/// A service on loopback that is closed to callers without a role.
struct ClosedService {
    url: String,
    operator: String,
    key: VerifyKey,
}

impl ClosedService {
    async fn post(&self, path: &str, body: Value) -> Value {
        let request = Client::new().post(format!("{}{path}", self.url)).bearer_auth(&self.operator);
        request.body(body.to_string()).send().await.unwrap().json().await.unwrap()
    }

    async fn token(&self, name: &str, role: &str) -> String {
        let made = self.post("/v1/tokens", json!({ "name": name, "role": role, "days": 1 })).await;
        made["line"].as_str().unwrap().to_owned()
    }

    async fn invite(&self, role: &str, name: Option<&str>) -> InvitationLine {
        let asked = json!({ "role": role, "name": name, "days": 1 });
        let lines = self.post("/v1/invitations", asked).await;
        lines[0]["line"].as_str().unwrap().parse().unwrap()
    }
}

/// The operator's line, once the service has written it.
async fn started(store: &Path, listener_url: String) -> ClosedService {
    until(async || reqwest::get(format!("{listener_url}/healthz")).await.is_ok()).await;
    let operator = std::fs::read_to_string(store.join(OPERATOR_TOKEN)).unwrap().trim().to_owned();
    let line: InvitationLine = operator.parse().unwrap();
    ClosedService { url: listener_url, operator, key: line.service().verify }
}

/// Waits for something that takes a moment.
async fn until(mut done: impl AsyncFnMut() -> bool) {
    for _ in 0..600 {
        if done().await {
            return;
        }
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }
    panic!("waited in vain");
}

fn open() -> AccessSetup {
    let mut setup = AccessSetup::default();
    setup.enrolment = Some(Enrolment::Open);
    setup
}

async fn identity(store: &Path, slot: &str) -> StoredIdentity {
    let store = Store::open(store).await.unwrap();
    let keys = load_or_create_identity(&store, slot).await.unwrap();
    store.close().await;
    keys
}

async fn run_authority(store: &Path, setup: AccessSetup) -> ClosedService {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let config = authority::AuthorityConfig {
        name: name("auth-1"),
        tenant: name("default"),
        store: store.to_owned(),
        minima: AcceptanceMinimums { k_min: 2, authorities: 1, ..AcceptanceMinimums::default() },
        aggregator: None,
        max_epsilon: None,
        access: Access::Loopback,
        limits: Limits::default(),
    };
    tokio::spawn(async {
        authority::serve(config, setup, listener, std::future::pending()).await.unwrap();
    });
    started(store, url).await
}

async fn run_aggregator(
    store: &Path,
    authorities: Vec<String>,
    setup: AccessSetup,
) -> ClosedService {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let config = aggregator::AggregatorConfig {
        tenant: name("default"),
        store: store.to_owned(),
        authorities,
        access: Access::Loopback,
        limits: Limits::default(),
    };
    tokio::spawn(async {
        aggregator::serve(config, setup, listener, std::future::pending()).await.unwrap();
    });
    started(store, url).await
}

async fn join(store: &Path, lines: &[InvitationLine]) {
    let store = Store::open(store).await.unwrap();
    joining::join(&store, &Transport::new(std::time::Duration::ZERO).unwrap(), lines)
        .await
        .unwrap();
    store.close().await;
}

/// A path with something in each of its places.
fn filled(path: &str, job: &str) -> String {
    let zeros = "0".repeat(64);
    let party = if path.starts_with("/v1/parties") { "nobody" } else { "bank-1" };
    let values = [
        ("{job}", job),
        ("{label}", &zeros),
        ("{party}", party),
        ("{name}", "none"),
        ("{round}", "0"),
    ];
    values.iter().fold(path.replace("{index}", "0"), |path, (key, value)| path.replace(key, value))
}

async fn admits(url: &str, method: &str, token: Option<&String>) -> bool {
    let method = Method::from_bytes(method.as_bytes()).unwrap();
    let client = Client::builder().redirect(Policy::none()).build().unwrap();
    let mut request = client.request(method, url).header(WIRE_HEADER, WIRE_VERSION);
    if let Some(token) = token {
        request = request.bearer_auth(token);
    }
    let answer = request.send().await.unwrap();
    let status = answer.status().as_u16();
    // Some answers have no end.
    if status != 401 && status != 403 {
        return true;
    }
    let problem: Value = answer.json().await.unwrap_or_default();
    assert!(status != 401 || problem["code"] == "UNAUTHENTICATED", "{url}: {problem}");
    !(status == 401 || (status == 403 && problem["code"] == "FORBIDDEN"))
}

#[tokio::test(flavor = "multi_thread")]
async fn every_route_is_for_the_roles_of_the_stored_table() {
    let dir = tempfile::tempdir().unwrap();
    let [auth, agg, bank] = ["auth", "agg", "bank"].map(|name| dir.path().join(name));
    let auth_keys = identity(&auth, "authority").await;
    let authority = run_authority(&auth, AccessSetup::default()).await;
    join(&agg, &[authority.invite("aggregator", None).await]).await;
    let agg_keys = identity(&agg, "aggregator").await;
    let aggregator = run_aggregator(&agg, Vec::new(), AccessSetup::default()).await;
    let address = aggregator.invite("party", None).await;
    join(&bank, &[address, authority.invite("party", Some("bank-1")).await]).await;
    let bank_keys = identity(&bank, "bank-1").await;

    let peer = |subject: Subject, keys: &StoredIdentity, of: &ClosedService| {
        sign(&subject, &keys.identity, &of.key, now_ms() / 1000)
    };
    let mut tokens = Vec::new();
    for service in [&authority, &aggregator] {
        let other = match service.key == authority.key {
            true => peer(Subject::Aggregator, &agg_keys, service),
            false => peer(Subject::Authority(name("auth-1")), &auth_keys, service),
        };
        tokens.push([
            ("creator", service.token("maker", "creator").await),
            // After the creator, whose job it can erase.
            ("operator", service.operator.clone()),
            ("another creator", service.token("other", "creator").await),
            ("observer", service.token("watcher", "observer").await),
            ("metrics", service.token("figures", "metrics").await),
            ("party", peer(Subject::Party(name("bank-1")), &bank_keys, service)),
            ("service", other),
        ]);
    }
    let creator = &tokens[1][0].1;
    let job = json!({
        "title": "t", "max_parties": 3, "quorum": 3, "sum": { "dim": 1, "max_abs": 9, "rounds": 1 },
    });
    let create = async || {
        let mut id = Value::Null;
        until(async || {
            let request =
                Client::new().post(format!("{}/v1/jobs", aggregator.url)).bearer_auth(creator);
            let request = request.header("content-type", "application/json");
            let answer = request.body(job.to_string()).send().await.unwrap();
            let created = answer.status().is_success();
            id = answer.json().await.unwrap();
            if !created {
                println!("{id}");
            }
            created
        })
        .await;
        id["job"].as_str().unwrap().to_owned()
    };
    let (ours, theirs) = (create().await, create().await);
    let mut config = PartyConfig::new("bank-1", &aggregator.url, &bank).unwrap();
    config = config.authority(&authority.url);
    let party = Party::connect(config).await.unwrap();
    let id = ours.parse::<quorate_client::api::Hex32>().unwrap();
    tokio::spawn(async move { party.sum(id.into(), |_| Ok(vec![1])).await.unwrap() });
    let view = format!("{}/v1/jobs/{ours}/results/0/leaves", aggregator.url);
    until(async || admits(&view, "GET", Some(&tokens[1][5].1)).await).await;

    let others = filled("/v1/jobs/{job}/submissions/{label}/bank-2/missing", &ours);
    let own = others.replace("bank-2", "bank-1");
    for (path, is_own) in [(own, true), (others, false)] {
        let url = format!("{}{path}", aggregator.url);
        assert_eq!(admits(&url, "GET", Some(&tokens[1][5].1)).await, is_own, "{path}");
    }

    let mut routes: Vec<_> = LISTED.lock().unwrap().iter().cloned().collect();
    // What ends a job comes after all that is asked about it.
    routes.sort_by_key(|(kind, method, path)| (*kind, path.clone(), *method));
    let (last, first): (Vec<_>, Vec<_>) = routes
        .iter()
        .partition(|(_, method, path)| *method == "DELETE" || path.ends_with("cancel"));
    let mut lines = BTreeSet::new();
    for (kind, method, path) in first.into_iter().chain(last) {
        let (service, tokens) = match *kind {
            "authority" => (&authority, &tokens[0]),
            _ => (&aggregator, &tokens[1]),
        };
        let url = |job: &str| format!("{}{}", service.url, filled(path, job));
        let mut roles = Vec::new();
        if admits(&url(&ours), method, None).await {
            roles.push("everybody");
        } else {
            for (role, token) in tokens {
                let takes_part = admits(&url(&ours), method, Some(token)).await;
                match *role {
                    // Both have a job of their own here, and one that is not.
                    "party" if takes_part && !admits(&url(&theirs), method, Some(token)).await => {
                        roles.push("party of the job");
                    }
                    "creator"
                        if takes_part && !admits(&url(&ours), method, Some(&tokens[2].1)).await =>
                    {
                        roles.push("creator of the job");
                    }
                    "another creator" => {}
                    role if takes_part => roles.push(role),
                    _ => {}
                }
            }
        }
        let mut line = String::new();
        write!(line, "{kind:10} {method:6} {path:56} {}", roles.join(", ")).unwrap();
        lines.insert(line);
    }
    let found = lines.into_iter().collect::<Vec<_>>().join("\n") + "\n";
    if std::env::var_os("QUORATE_BLESS").is_some() {
        std::fs::write(
            concat!(env!("CARGO_MANIFEST_DIR"), "/service/src/access/routes.txt"),
            &found,
        )
        .unwrap();
    }
    assert!(
        found == TABLE,
        "the table differs; if that is meant, run with QUORATE_BLESS=1:\n{found}"
    );
}

/// The edges of every type of number, and values beyond them.
const EXTREMES: [&str; 12] = [
    "0",
    "-1",
    "255",
    "65535",
    "4294967295",
    "4294967296",
    "9223372036854775807",
    "9223372036854775808",
    "18446744073709551615",
    "18446744073709551616",
    "1e308",
    "1e-320",
];

/// Returns a JSON text for each extreme in each number of `body`, down to its tables.
fn vary_numbers(body: &Value) -> Vec<String> {
    let list = |value: &Value| {
        Vec::from_iter(value.as_object().into_iter().flatten().map(|(key, _)| format!("/{key}")))
    };
    let nested = |outer: String| {
        let inner = Vec::from_iter(
            list(body.pointer(&outer).unwrap()).iter().map(|key| format!("{outer}{key}")),
        );
        inner.into_iter().chain([outer])
    };
    let numbers =
        list(body).into_iter().flat_map(nested).filter(|at| body.pointer(at).unwrap().is_number());
    let vary = |at: String| {
        let mut body = body.clone();
        *body.pointer_mut(&at).unwrap() = "EXTREME".into();
        EXTREMES.map(|number| body.to_string().replace("\"EXTREME\"", number))
    };
    numbers.flat_map(vary).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn no_number_from_a_caller_gives_status_500() {
    let dir = tempfile::tempdir().unwrap();
    let authority = run_authority(&dir.path().join("auth"), open()).await;
    let aggregator =
        run_aggregator(&dir.path().join("agg"), vec![authority.url.clone()], open()).await;
    let sum = json!({ "title": "t", "max_parties": 3, "quorum": 3, "sum": { "dim": 1, "max_abs": 9, "rounds": 1 } });
    let mut job = String::new();
    until(async || {
        job = aggregator.post("/v1/jobs", sum.clone()).await["job"]
            .as_str()
            .unwrap_or_default()
            .to_owned();
        !job.is_empty()
    })
    .await;
    let (client, mut faults, mut count) = (Client::new(), Vec::new(), 0);
    for (service, description) in [
        (&aggregator, include_str!("../../../docs/openapi/aggregator.json")),
        (&authority, include_str!("../../../docs/openapi/authority.json")),
    ] {
        let description: Value = serde_json::from_str(description).unwrap();
        let mut requests = Vec::new();
        for (path, methods) in description["paths"].as_object().unwrap() {
            for (method, operation) in methods.as_object().unwrap() {
                let parameters = operation["parameters"].as_array().into_iter().flatten();
                let numeric = parameters.filter(|own| {
                    own["schema"]["type"] == "integer" || own["schema"]["type"] == "number"
                });
                for (name, number) in numeric
                    .flat_map(|own| EXTREMES.map(|number| (own["name"].as_str().unwrap(), number)))
                {
                    let varied = path.replace(&format!("{{{name}}}"), number);
                    let varied =
                        if varied == *path { format!("{path}?{name}={number}") } else { varied };
                    requests.push((method, filled(&varied, &job), String::new()));
                }
                let examples =
                    operation["requestBody"]["content"]["application/json"]["examples"].as_object();
                let mut bodies = Vec::from_iter(
                    examples.into_iter().flatten().map(|(_, own)| own["value"].clone()),
                );
                match (method.as_str(), path.as_str()) {
                    ("post", "/v1/tokens") => {
                        bodies.push(json!({ "name": "NAME", "role": "observer", "days": 1 }))
                    }
                    ("post", "/v1/invitations") => {
                        bodies.push(json!({ "name": "NAME", "role": "party", "days": 1 }))
                    }
                    _ => {}
                }
                requests.extend(
                    bodies.iter().flat_map(vary_numbers).map(|body| (method, path.clone(), body)),
                );
            }
        }
        for (method, path, body) in requests {
            count += 1;
            let body = body.replace("NAME", &format!("n{count}"));
            let request = client
                .request(method.to_uppercase().parse().unwrap(), format!("{}{path}", service.url));
            let request =
                request.bearer_auth(&service.operator).header("content-type", "application/json");
            // A request that waits for news has passed its checks.
            let sent = tokio::time::timeout(
                std::time::Duration::from_secs(if path.contains("wait_ms") { 1 } else { 600 }),
                request.body(body.clone()).send(),
            );
            let Ok(answer) = sent.await else { continue };
            let answer = answer.unwrap_or_else(|error| panic!("{method} {path} {body}: {error}"));
            let status = answer.status();
            if status.is_server_error() && status != 503
                || !status.is_success() && answer.text().await.unwrap().contains("damaged")
            {
                faults.push(format!("{status}: {method} {path} {body}"));
            }
        }
    }
    assert!(count > 1000 && faults.is_empty(), "{count} requests:\n{}", faults.join("\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_ends_with_the_token_that_opened_it() {
    let dir = tempfile::tempdir().unwrap();
    let authority = run_authority(dir.path(), AccessSetup::default()).await;
    let watch = async |token: &str| {
        let request = Client::new().get(format!("{}/v1/events", authority.url)).bearer_auth(token);
        let mut answer = request.send().await.unwrap();
        assert!(answer.chunk().await.unwrap().is_some());
        answer
    };
    let revoke = async |name: &str| {
        let request = Client::new().delete(format!("{}/v1/tokens/{name}", authority.url));
        assert_eq!(request.bearer_auth(&authority.operator).send().await.unwrap().status(), 204);
    };
    let named = watch(&authority.token("anna", "observer").await).await;
    revoke("anna").await;
    // A new token of the same name must not keep the old stream alive.
    authority.token("anna", "observer").await;
    assert!(!named.text().await.unwrap().contains("token.revoked"));

    let operator = watch(&authority.operator).await;
    revoke("operator").await;
    assert!(!operator.text().await.unwrap().contains(r#""name":"operator""#));
}
