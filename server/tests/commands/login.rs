//! Logins of an organisation: a provider of OpenID Connect in this process, people in Chromium, programs with its
//! tokens.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use axum::extract::{Form, Query, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Redirect;
use axum::routing::{get, post};
use axum::{Json, Router};
use base64::Engine as _;
use base64::prelude::{BASE64_STANDARD as BASE64, BASE64_URL_SAFE_NO_PAD as BASE64URL};
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use quorate_client::store::{Batch, Store};
use quorate_tests::testbed::wait_for_unlock;
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256};
use reqwest::redirect::Policy;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;

use super::console::Browser;
use super::external::start_service;
use super::{PATIENCE, ProcessDeployment, quorate, text};

type FormFields = BTreeMap<String, String>;

/// A secret that looks different in a header and in a form.
const SECRET: &str = "s3cret~ +/%:";

/// What the provider knows.
struct ProviderState {
    url: String,
    key: KeyPair,
    /// How its client says who it is.
    method: &'static str,
    /// What browsers have asked for, by the code that they got.
    asked: Mutex<BTreeMap<String, FormFields>>,
    /// Further claims of a login's ID token and of the userinfo endpoint.
    person: Mutex<(Value, Value)>,
}

impl ProviderState {
    fn claims(&self, more: &Value) -> Value {
        let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap();
        let mut claims = json!({
            "iss": self.url, "aud": "quorate", "sub": "ana", "exp": now.as_secs() + 300,
            "groups": ["staff", "modellers"], "realm_access": { "roles": ["modellers"] },
        });
        let all = claims.as_object_mut().unwrap();
        all.extend(more.as_object().unwrap().clone());
        all.retain(|_, value| !value.is_null());
        claims
    }

    fn token(&self, more: &Value) -> String {
        self.typed_token(Some("JWT"), more)
    }

    fn typed_token(&self, typ: Option<&str>, more: &Value) -> String {
        let (kid, typ) = (Some("1".to_owned()), typ.map(str::to_owned));
        let header = Header { kid, typ, ..Header::new(Algorithm::ES256) };
        let key = EncodingKey::from_ec_der(&self.key.serialize_der());
        jsonwebtoken::encode(&header, &self.claims(more), &key).unwrap()
    }
}

/// A provider whose only person is always logged in.
struct TestProvider {
    known: Arc<ProviderState>,
    runtime: Runtime,
    serving: JoinHandle<()>,
}

async fn discovery(State(known): State<Arc<ProviderState>>) -> Json<Value> {
    let at = |path: &str| format!("{}/{path}", known.url);
    let mut discovery = json!({
        "issuer": known.url, "authorization_endpoint": at("authorize"), "token_endpoint": at("token"),
        "jwks_uri": at("jwks"), "userinfo_endpoint": at("userinfo"),
    });
    // Without a word of it a header is meant.
    if known.method == "client_secret_post" {
        discovery["token_endpoint_auth_methods_supported"] =
            json!(["private_key_jwt", known.method]);
    }
    Json(discovery)
}

async fn jwks(State(known): State<Arc<ProviderState>>) -> Json<Value> {
    let (x, y) = known.key.public_key_raw()[1..].split_at(32);
    let (x, y) = (BASE64URL.encode(x), BASE64URL.encode(y));
    // Keys for encryption may have the same name as the signing key.
    Json(json!({ "keys": [
        { "kty": "EC", "crv": "P-256", "kid": "1", "use": "enc", "x": y, "y": x },
        { "kty": "EC", "crv": "P-256", "kid": "1", "key_ops": ["deriveKey"], "x": y, "y": x },
        { "kty": "EC", "crv": "P-256", "kid": "1", "alg": "ECDH-ES", "x": y, "y": x },
        { "kty": "RSA", "kid": "1", "n": x, "e": "AQAB" },
        { "kty": "EC", "crv": "P-256", "kid": "1", "use": "sig", "alg": "ES256", "x": x, "y": y },
    ] }))
}

async fn authorize(
    State(known): State<Arc<ProviderState>>,
    Query(asked): Query<FormFields>,
) -> Redirect {
    assert_eq!((&*asked["response_type"], &*asked["client_id"]), ("code", "quorate"));
    let place = format!("{0}?code=c-{1}&state={1}", asked["redirect_uri"], asked["state"]);
    known.asked.lock().unwrap().insert(format!("c-{}", asked["state"]), asked);
    Redirect::to(&place)
}

async fn exchange(
    State(known): State<Arc<ProviderState>>,
    headers: HeaderMap,
    Form(given): Form<FormFields>,
) -> (StatusCode, Json<Value>) {
    let header = headers.get("authorization").map(|value| value.to_str().unwrap());
    let form = ["client_id", "client_secret"].map(|name| given.get(name).map(String::as_str));
    let basic = format!("Basic {}", BASE64.encode("quorate:s3cret~%20%2B%2F%25%3A"));
    let expected = match known.method {
        "client_secret_basic" => (Some(&*basic), [None, None]),
        "client_secret_post" => (None, [Some("quorate"), Some(SECRET)]),
        _ => (None, [Some("quorate"), None]),
    };
    assert_eq!((header, form), expected);
    let Some(asked) = known.asked.lock().unwrap().remove(&given["code"]) else {
        let why = json!({ "error": "invalid_grant", "error_description": "<i>unknown</i> code" });
        return (StatusCode::BAD_REQUEST, Json(why));
    };
    let challenge = BASE64URL.encode(Sha256::digest(&given["code_verifier"]));
    assert_eq!(challenge, asked["code_challenge"]);
    assert_eq!(given["redirect_uri"], asked["redirect_uri"]);
    // Groups are told to those who ask for them.
    let mut claims = known.person.lock().unwrap().0.clone();
    (claims["nonce"], claims["groups"]) = (json!(asked["nonce"]), Value::Null);
    let token = known.token(&claims);
    let tokens = json!({ "id_token": token, "access_token": "opaque", "token_type": "Bearer" });
    (StatusCode::OK, Json(tokens))
}

async fn userinfo(State(known): State<Arc<ProviderState>>, headers: HeaderMap) -> Json<Value> {
    assert_eq!(headers["authorization"], "Bearer opaque");
    let mut claims = known.person.lock().unwrap().1.clone();
    (claims["sub"], claims["groups"]) = (json!("ana"), json!(["modellers"]));
    Json(claims)
}

impl TestProvider {
    fn start(method: &'static str) -> Self {
        let runtime = Runtime::new().unwrap();
        let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).unwrap();
        let (asked, person) = Default::default();
        let known = Arc::new(ProviderState { url, key, method, asked, person });
        let app = Router::new()
            .route("/.well-known/openid-configuration", get(discovery))
            .route("/jwks", get(jwks))
            .route("/authorize", get(authorize))
            .route("/token", post(exchange))
            .route("/userinfo", get(userinfo))
            .with_state(Arc::clone(&known));
        let serve = async move { axum::serve(listener, app).await.unwrap() };
        let serving = runtime.spawn(serve);
        Self { known, runtime, serving }
    }

    /// What a person reads at the end of a login, who is sent back to another address than the provider's.
    fn log_in(&self, world: &ProcessDeployment, back: impl Fn(String) -> String) -> String {
        let http = reqwest::Client::builder().redirect(Policy::none()).build().unwrap();
        let header =
            |answer: &reqwest::Response, name| answer.headers()[name].to_str().unwrap().to_owned();
        self.runtime.block_on(async {
            let begun = http.get(format!("{}/console/sso", world.aggregator)).send().await.unwrap();
            let led = http.get(header(&begun, "location")).send().await.unwrap();
            let ask = http.get(back(header(&led, "location"))).header("accept", "text/html");
            let cookie = header(&begun, "set-cookie");
            ask.header("cookie", cookie).send().await.unwrap().text().await.unwrap()
        })
    }
}

/// Checking a login reads the store, and so does the stream that the check guards.
#[test]
fn streams_of_a_login_do_not_block_the_store() {
    let provider = TestProvider::start("none");
    let known = ["--oidc-issuer", &provider.known.url, "--oidc-client", "quorate"];
    let world =
        ProcessDeployment::start_with(&[&known[..], &["--oidc-role", "operator=staff"]].concat());
    let token = provider.known.token(&json!({}));
    let get = async |path: &str| {
        let ask = reqwest::Client::new().get(format!("{}{path}", world.aggregator));
        let answer = ask.bearer_auth(&token).timeout(PATIENCE).send().await.unwrap();
        answer.error_for_status().unwrap()
    };
    provider.runtime.block_on(async {
        for path in ["/v1/events", "/console/changes"].repeat(10) {
            let mut events = get(path).await;
            while !events.chunk().await.unwrap().unwrap().windows(5).any(|text| text == b"data:") {}
            get("/v1/jobs").await;
        }
    });
}

#[test]
fn providers_are_asked_in_their_own_way_and_say_why_they_refuse() {
    for (method, options, scope) in [
        ("client_secret_basic", &[][..], "openid profile email"),
        (
            "client_secret_post",
            &["--oidc-scope", "email roles", "--oidc-claim", "realm_access.roles"][..],
            "openid email roles",
        ),
    ] {
        let provider = TestProvider::start(method);
        let secret = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&secret, SECRET).unwrap();
        let known = ["--oidc-issuer", &provider.known.url, "--oidc-client", "quorate"];
        let secret = ["--oidc-secret", secret.path().to_str().unwrap()];
        let role = ["--oidc-role", "creator=modellers"];
        let world = ProcessDeployment::start_with(&[&known[..], &secret, &role, options].concat());

        let page = provider.log_in(&world, |back| {
            let asked = provider.known.asked.lock().unwrap();
            assert!(asked.values().all(|asked| asked["scope"] == scope), "{asked:?}");
            back
        });
        assert!(page.contains("Log out oidc:ana"), "{page}");
        let refused = "error=access_denied&error_description=%3Cb%3Enot+you%3C/b%3E&";
        let page = provider.log_in(&world, |back| back.replace("code=", refused));
        assert!(
            page.contains("rejected the request: access_denied: &lt;b&gt;not you&lt;/b&gt;<"),
            "{page}"
        );
        let page = provider.log_in(&world, |back| back.replace("code=", "code=un"));
        assert!(
            page.contains("rejected the request: invalid_grant: &lt;i&gt;unknown&lt;/i&gt; code<"),
            "{page}"
        );
    }
}

#[test]
fn an_address_gives_a_role_only_if_the_provider_has_verified_it() {
    let (provider, boss) = (TestProvider::start("none"), "boss@bank.example");
    let known = ["--oidc-issuer", &provider.known.url, "--oidc-client", "quorate"];
    let role = ["--oidc-claim", "email", "--oidc-role", "operator=boss@bank.example"];
    let world = ProcessDeployment::start_with(&[known, role].concat());
    for (verified, status) in [
        (json!(true), 200),
        (json!("true"), 200),
        (json!(false), 403),
        (json!("false"), 403),
        (json!(1), 403),
        (Value::Null, 403),
    ] {
        let token = provider.known.token(&json!({ "email": boss, "email_verified": verified }));
        let ask = reqwest::Client::new().get(format!("{}/v1/tokens", world.aggregator));
        let answer = provider.runtime.block_on(ask.bearer_auth(token).send()).unwrap();
        assert_eq!(answer.status(), status, "{verified}");
    }
    let (address, flag) = (json!({ "email": boss }), json!({ "email_verified": true }));
    let both = json!({ "email": boss, "email_verified": true });
    for (id_token, userinfo, is_admitted) in [
        (&both, &Value::Null, true),
        (&address, &both, true),
        (&json!({ "email": boss, "email_verified": false }), &Value::Null, false),
        // A flag says nothing about an address that comes from elsewhere.
        (&flag, &address, false),
        (&address, &flag, false),
    ] {
        *provider.known.person.lock().unwrap() = (id_token.clone(), userinfo.clone());
        let page = provider.log_in(&world, |back| back);
        let expected = if is_admitted { "Log out oidc:ana" } else { "has no role here" };
        assert!(page.contains(expected), "{id_token} {userinfo}: {page}");
    }
}

#[test]
fn a_wrong_issuer_is_reported_with_the_right_one() {
    let (provider, dir) = (TestProvider::start("none"), tempfile::tempdir().unwrap());
    let issuer = &provider.known.url;
    let flags =
        format!("--oidc-issuer {issuer}/ --oidc-client quorate --oidc-role creator=modellers");
    let flags = format!("aggregator --authority http://127.0.0.1:1 {flags}");
    let service = start_service(dir.path(), &flags);
    let right = format!("issuer is \"{issuer}\"");
    service.wait_for_log(&right);
    let doctor = quorate().args(["doctor", "--store", "store"]).current_dir(&dir).output().unwrap();
    assert!(text(&doctor.stdout).contains(&right), "{}", text(&doctor.stdout));
    let ask = |path: &str, token: Option<String>| {
        let ask = reqwest::Client::new()
            .get(format!("http://127.0.0.1:{}{path}", service.address.port()));
        let ask = token.into_iter().fold(ask, reqwest::RequestBuilder::bearer_auth);
        let answer = provider.runtime.block_on(async { ask.send().await?.text().await });
        answer.unwrap().replace("\\\"", "\"").replace("&quot;", "\"")
    };
    // The second login comes too soon for another request to the provider.
    let token = provider.known.token(&json!({}));
    for answer in
        [ask("/console/sso", None), ask("/console/sso", None), ask("/v1/jobs", Some(token))]
    {
        assert!(answer.contains(&right), "{answer}");
    }
    let entra = provider.known.token(&json!({ "iss": "https://sts.windows.net/tenant/" }));
    assert!(ask("/v1/jobs", Some(entra)).contains("requestedAccessTokenVersion"));
}

#[test]
fn only_id_tokens_and_bearer_access_tokens_are_accepted() {
    let provider = TestProvider::start("none");
    let known = ["--oidc-issuer", &provider.known.url, "--oidc-client", "quorate"];
    let world = ProcessDeployment::start_with(
        &[&known[..], &["--oidc-role", "creator=modellers"]].concat(),
    );
    for (typ, more, status) in [
        (None, json!({}), 200),
        (Some("JWT"), json!({ "typ": "ID" }), 200),
        (Some("JWT"), json!({ "typ": "Bearer" }), 200),
        (Some("at+jwt"), json!({}), 200),
        (Some("application/AT+JWT"), json!({}), 200),
        (Some("logout+jwt"), json!({}), 401),
        (Some("secevent+jwt"), json!({}), 401),
        (Some("JWT"), json!({ "typ": "Refresh" }), 401),
        (None, json!({ "events": {} }), 401),
        (Some("at+jwt"), json!({ "cnf": { "jkt": "thumbprint" } }), 401),
    ] {
        let ask = reqwest::Client::new().get(format!("{}/v1/jobs", world.aggregator));
        let ask = ask.bearer_auth(provider.known.typed_token(typ, &more));
        assert_eq!(
            provider.runtime.block_on(ask.send()).unwrap().status(),
            status,
            "{typ:?} {more}"
        );
    }
}

#[test]
fn the_same_subject_of_another_issuer_owns_no_earlier_job() {
    let (old, new) = (TestProvider::start("none"), TestProvider::start("none"));
    let mut world = ProcessDeployment::start();
    let log_in = |world: &mut ProcessDeployment, provider: &TestProvider| {
        world.kill("agg");
        let flags = "--store agg --oidc-client quorate --oidc-role creator=modellers";
        world.resume("agg", &format!("{flags} --oidc-issuer {}", provider.known.url));
        world.write("token", &provider.known.token(&json!({})));
    };
    // Earlier versions stored an owner under this name, and no issuer.
    let earlier = world.create("earlier", 2, 1);
    world.kill("agg");
    old.runtime.block_on(async {
        let store = Store::open(&world.path("agg")).await.unwrap();
        let owner = Batch::new().put_record("job-owner", &earlier, b"oidc:ana".to_vec());
        store.commit(owner).await.unwrap();
        store.close().await;
    });
    wait_for_unlock(&world.path("agg"));
    world.resume("agg", "--store agg");
    log_in(&mut world, &old);
    assert!(world.run("job --token token list").contains("earlier"));

    log_in(&mut world, &new);
    assert!(world.fail(&format!("job --token token cancel {earlier}")).contains("FORBIDDEN"));
    world.write(
        "job.toml",
        "title = 'later'\nmax_parties = 2\nquorum = 2\n[sum]\ndim = 2\nmax_abs = 9\n",
    );
    world.until(|| world.attempt("job --token token create job.toml").status.success());
    for (provider, own, other) in [(&new, "later", "earlier"), (&old, "earlier", "later")] {
        log_in(&mut world, provider);
        let listed = world.run("job --token token list");
        assert!(listed.contains(own) && !listed.contains(other), "{listed}");
    }
}

#[test]
fn the_current_logins_of_a_person_who_leaves_are_revoked() {
    let provider = TestProvider::start("none");
    let issuer = ["--oidc-issuer", &provider.known.url, "--oidc-client", "quorate"];
    let world = ProcessDeployment::start_with(
        &[&issuer[..], &["--oidc-role", "operator=modellers"]].concat(),
    );
    let http = reqwest::Client::builder().redirect(Policy::none()).build().unwrap();
    let get = |url: &str, name: &str, value: &str| {
        provider.runtime.block_on(async { http.get(url).header(name, value).send().await }).unwrap()
    };
    let header = |answer: &reqwest::Response, name: &str, start: &str| {
        let mut values = answer.headers().get_all(name).iter().map(|value| value.to_str().unwrap());
        values.find(|value| value.starts_with(start)).unwrap().to_owned()
    };
    let begun = get(&format!("{}/console/sso", world.aggregator), "cookie", "");
    let led = get(&header(&begun, "location", ""), "cookie", "");
    let back = get(&header(&led, "location", ""), "cookie", &header(&begun, "set-cookie", ""));
    let now_s = quorate_client::clock::now_ms() / 1000;
    let bearer = |claims| ("authorization", format!("Bearer {}", provider.known.token(&claims)));
    let logins = [
        ("cookie", header(&back, "set-cookie", "quorate-token")),
        bearer(json!({ "iat": now_s })),
        // The provider's clock is ahead, within the leeway and beyond it.
        bearer(json!({ "iat": now_s + 55 })),
        bearer(json!({ "iat": now_s + 3600 })),
        // RFC 7519 allows fractional times.
        bearer(json!({ "iat": now_s, "nbf": 1.5, "exp": now_s as f64 + 300.5, "sub": "bert" })),
    ];
    let tokens = format!("{}/v1/tokens", world.aggregator);
    let statuses =
        || logins.each_ref().map(|(name, value)| get(&tokens, name, value).status().as_u16());
    assert_eq!(statuses(), [200, 200, 200, 401, 200]);
    world.run("token revoke --person oidc:ana --store agg");
    assert_eq!(statuses(), [401, 401, 401, 401, 200]);
}

#[test]
fn a_restore_revokes_the_tokens_that_the_provider_issued_before_it() {
    let provider = TestProvider::start("none");
    let mut world = ProcessDeployment::start();
    let restart = |world: &mut ProcessDeployment, store: &str| {
        world.kill("agg");
        let flags = "--oidc-client quorate --oidc-role creator=modellers --oidc-issuer";
        world.resume("agg", &format!("--store {store} {flags} {}", provider.known.url));
    };
    let now_s = || quorate_client::clock::now_ms() / 1000;
    world.write("old", &provider.known.token(&json!({ "iat": now_s() })));
    restart(&mut world, "agg");
    world.run("job --token old list");
    world.run("store backup --store agg --out copy");
    world.run("token revoke --person oidc:ana --store agg");
    restart(&mut world, "copy");
    let started_s = now_s();
    let rejected = world.fail("job --token old list");
    assert!(rejected.contains("restored from a copy"), "{rejected}");
    // The revocation covers the leeway of 60 s, so this is the earliest token that can be valid.
    world.until(|| now_s() > started_s);
    world.write("new", &provider.known.token(&json!({ "iat": started_s + 61 })));
    world.run("job --token new list");
}

#[test]
fn neither_a_recovery_nor_other_settings_readmit_a_person() {
    let [first, second] = ["none"; 2].map(TestProvider::start);
    let mut world = ProcessDeployment::start();
    world.close("auth-1");
    let own = "--store auth-1";
    let with = |provider: &TestProvider| {
        format!(
            "{own} --oidc-client quorate --oidc-role operator=modellers --oidc-issuer {}",
            provider.known.url
        )
    };
    world.write(
        "ana",
        &first.known.token(&json!({ "iat": quorate_client::clock::now_ms() / 1000 })),
    );
    let export = format!("log export --out - --url {}", world.authority);
    world.kill("auth-1");
    world.resume("auth-1", &with(&first));
    world.run(&format!("{export} --token ana"));
    world.kill("auth-1");
    world.resume("auth-1", own);
    world.fail(&export);
    world.kill("auth-1");
    world.resume("auth-1", &with(&second));
    assert!(world.fail("token revoke --person oidc:ana --store auth-1").contains("--person oidc-"));
    world.kill("auth-1");
    world.run("authority recover --store auth-1");
    world.resume("auth-1", &with(&first));
    assert!(world.fail(&format!("{export} --token ana")).contains("restored from a copy"));
}

/// Tests that need a browser.
mod external {
    use super::*;

    #[test]
    fn people_and_programs_come_with_the_logins_of_their_organisation() {
        let provider = TestProvider::start("none");
        let world = ProcessDeployment::start_with(&[
            "--oidc-issuer",
            &provider.known.url,
            "--oidc-client",
            "quorate",
            "--oidc-role",
            "operator=admins",
            "--oidc-role",
            "creator=modellers",
        ]);
        let console = format!("{}/console", world.aggregator);
        let browser = Browser::start();
        browser.open(&console);
        browser.click("main a.button");
        browser.reads("There are no jobs yet");
        assert!(browser.text().contains("Log out oidc:ana"), "{}", browser.text());
        browser.open(&format!("{console}/new"));
        browser.write(
            "#file",
            "title = 'ours'\nmax_parties = 3\nquorum = 3\n[sum]\ndim = 3\nmax_abs = 9\n",
        );
        browser.click("main button");
        browser.reads("ours");
        // Nobody begins a login for somebody else.
        browser.open(&format!("{console}/sso/back?code=c-1&state=1"));
        assert!(
            browser.text().contains("this login did not start at this service"),
            "{}",
            browser.text()
        );

        let list = |token: &str| {
            let file = world.write("token", token);
            let done = world.job(&["--token", file.to_str().unwrap(), "list"]);
            text(&done.stdout) + &text(&done.stderr)
        };
        let ask = |token: &str| {
            let ask = reqwest::Client::new().get(format!("{}/v1/jobs", world.aggregator));
            let answer = provider.runtime.block_on(ask.bearer_auth(token).send()).unwrap();
            answer.status().as_u16()
        };
        let good = provider.known.token(&json!({}));
        assert_eq!(ask(&good), 200);
        assert!(list(&good).contains("ours"), "{}", list(&good));
        for (more, status) in [
            (json!({ "groups": ["staff"] }), 403),
            (json!({ "groups": "modellers" }), 200),
            // The name of one group.
            (json!({ "groups": "staff modellers" }), 403),
            // The program that asked for a token is not the one that it is for.
            (json!({ "azp": "another" }), 200),
            (json!({ "azp": "another", "aud": ["another", "quorate"] }), 200),
            (json!({ "azp": "quorate", "aud": "another" }), 401),
            (json!({ "exp": 1_000_000 }), 401),
            (json!({ "sub": "" }), 403),
            (json!({ "nbf": 9_000_000_000_u64 }), 401),
        ] {
            assert_eq!(ask(&provider.known.token(&more)), status, "{more}");
        }
        let (header, rest) = good.split_once('.').unwrap();
        let none = BASE64URL.encode(r#"{"alg":"none","kid":"1"}"#);
        let secret = BASE64URL.encode(r#"{"alg":"HS256","kid":"1"}"#);
        for header in [none, secret, header.to_lowercase()] {
            assert_eq!(ask(&format!("{header}.{rest}")), 401, "{header}");
        }

        // Without the provider those who are known go on.
        provider.serving.abort();
        assert_eq!(ask(&good), 200);
        browser.open(&console);
        assert!(browser.text().contains("ours"), "{}", browser.text());
    }
}
