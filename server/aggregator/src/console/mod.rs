//! `/console`: the jobs of this aggregator in a browser, for people with a token. No page shows a sum. Models, their
//! quality and other results appear only for those who may read the job's result.
//!
//! The browser keeps the token of a login in a cookie that scripts cannot read and other sites cannot send, and sends it to
//! these pages alone.

mod found;
mod model;
mod pages;

use std::sync::Arc;

use axum::body::{Body, to_bytes};
use axum::extract::{Path, Query, Request, State};
use axum::http::header::{
    CACHE_CONTROL, CONTENT_LENGTH, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HOST, LOCATION, REFRESH,
    SET_COOKIE, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{Extensions, HeaderMap, HeaderValue, StatusCode};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{Html, IntoResponse, Response};
use axum::routing::MethodFilter as M;
use axum::{Extension, Form, Json, Router};
use maud::html;
use quorate_client::api::{Hex32, JobSpec, JobStatus};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::text::Escaped;
use quorate_runtime::invitations::InvitationLine;
use quorate_service::access::rights::{Right, Routes};
use quorate_service::access::{LoginProvider, Principal, Returned, session};
use quorate_service::audit_log::log_routes::make_receipt;
use quorate_service::audit_log::{self, redaction};
use quorate_service::driver::Failure;
use quorate_service::http::limits::Serving;
use quorate_service::http::problem::{Answer, HTML};
use quorate_service::http::{Problem, peer_filter};
use quorate_service::routes;
use reqwest::Url;
use serde::Deserialize;
use serde_json::Value;

use super::jobs::{self, JobSelection};
use super::{Aggregator, PageQuery, SharedAggregator, cosigning, outcomes};

/// Jobs of one page.
const JOBS: usize = 50;
/// Facts of one page.
const FACTS: u32 = 200;
/// Longest body of a problem that is shown.
const PROBLEM_BYTES: usize = 64 << 10;
/// Pages fetch nothing from elsewhere, run no other script, and stand in no frame.
const POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; form-action 'self'; \
                      base-uri 'none'; frame-ancestors 'none'";

pub(super) fn pages(aggregator: &SharedAggregator) -> Router {
    let people = &[Right::Operator, Right::Creator, Right::Observer];
    let watching = &[Right::Operator, Right::Observer];
    let owner = &[Right::Operator, Right::Owner];
    let about_job = &[Right::Operator, Right::Owner, Right::Observer];
    let routes = Routes::new(&aggregator.guard)
        .on(M::GET, "/", &[Right::Everyone], || async { on("/console") })
        .on(M::GET, "/console", people, list)
        .on(M::GET, "/console/new", &[Right::Creator], new)
        .long(M::POST, "/console/new", &[Right::Creator], create)
        .on(M::GET, "/console/jobs/{job}", about_job, show)
        .on(M::GET, "/console/jobs/{job}/found", &[Right::Owner], found)
        .on(M::GET, "/console/jobs/{job}/cancel", owner, ask_to_cancel)
        .on(M::POST, "/console/jobs/{job}/cancel", owner, cancel)
        .on(M::GET, "/console/events", watching, events)
        .on(M::GET, "/console/events/{event}", watching, entry)
        .on(M::GET, "/console/changes", people, changes)
        .on(M::GET, "/console/budgets", watching, budgets)
        .on(M::POST, "/console/login", &[Right::Everyone], login)
        .on(M::GET, "/console/sso", &[Right::Everyone], go_to_provider)
        .on(M::GET, "/console/sso/back", &[Right::Everyone], come_from_provider)
        .on(M::POST, "/console/logout", &[Right::Everyone], logout)
        .on(M::GET, "/console/style.css", &[Right::Everyone], || async {
            ([(CONTENT_TYPE, "text/css")], include_str!("style.css"))
        })
        .on(M::GET, "/console/console.js", &[Right::Everyone], || async {
            ([(CONTENT_TYPE, "text/javascript")], include_str!("console.js"))
        });
    let url: Arc<str> = aggregator.guard.service().url.as_str().into();
    tracing::info!("the console is at {url}/console");
    let public = (url, aggregator.guard.provider().is_some());
    let pages = routes.done().with_state(SharedAggregator::clone(aggregator));
    pages.layer(from_fn_with_state(public, for_people))
}

/// A header; empty if there is none.
fn header<'a>(request: &'a Request, name: &str) -> &'a str {
    request.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

/// Returns the host and port of a URL.
fn find_host(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    rest.split_once('/').map_or(rest, |(host, _)| host)
}

/// Returns the path of the public URL, which a proxy removes from requests. A direct request has no prefix.
fn find_prefix(public_url: &str, headers: &HeaderMap) -> String {
    let is_proxied = headers.contains_key("x-forwarded-for")
        || headers.get(HOST).is_some_and(|host| host == find_host(public_url));
    match Url::parse(public_url) {
        Ok(url) if is_proxied => url.path().trim_end_matches('/').to_owned(),
        _ => String::new(),
    }
}

/// Inserts `prefix` before the console's paths in the links, redirects and cookies of a response.
async fn add_prefix(answer: Response, prefix: &str) -> Response {
    if prefix.is_empty() {
        return answer;
    }
    let (mut parts, body) = answer.into_parts();
    for (name, value) in &mut parts.headers {
        let Ok(text) = value.to_str() else { continue };
        let text = match name.as_str() {
            "location" if text.starts_with("/console") => format!("{prefix}{text}"),
            "refresh" => text.replace("; url=/", &format!("; url={prefix}/")),
            "set-cookie" => text.replace("; Path=/", &format!("; Path={prefix}/")),
            _ => continue,
        };
        if let Ok(prefixed) = HeaderValue::from_str(&text) {
            *value = prefixed;
        }
    }
    if parts.headers.get(CONTENT_TYPE).is_none_or(|kind| kind != HTML) {
        return Response::from_parts(parts, body);
    }
    // Pages escape the quotes in all text that users wrote, so the pattern matches only the console's own attributes.
    let page = to_bytes(body, usize::MAX).await.unwrap_or_default();
    let link = format!("=\"{}/console", Escaped(prefix));
    let page = String::from_utf8_lossy(&page).replace("=\"/console", &link);
    parts.headers.remove(CONTENT_LENGTH);
    Response::from_parts(parts, Body::from(page))
}

/// Gives problems as pages to browsers, and the login where somebody must say who they are.
async fn for_people(
    State((url, sso)): State<(Arc<str>, bool)>,
    request: Request,
    next: Next,
) -> Response {
    let (public, prefix) = (find_host(&url), find_prefix(&url, request.headers()));
    let is_browser = header(&request, "accept").contains("text/html");
    // Pages of other services on this host send the cookie too. Not every browser says `Sec-Fetch-Site`, and none
    // does to a plain address.
    let origin = header(&request, "origin");
    let origin = origin.split_once("://").map_or(origin, |(_, host)| host);
    let elsewhere = !["", header(&request, "host"), public].contains(&origin);
    let foreign = !request.method().is_safe()
        && (elsewhere || !matches!(header(&request, "sec-fetch-site"), "" | "same-origin"));
    let answer = if foreign {
        let why = "the request came from a page of another site; open the console directly";
        Problem::new(StatusCode::FORBIDDEN, "ORIGIN_REFUSED", why).into_response()
    } else {
        next.run(request).await
    };
    let status = answer.status();
    let is_error = status.is_client_error() || status.is_server_error();
    let is_page = answer.headers().get(CONTENT_TYPE).is_some_and(|kind| kind == HTML);
    let mut answer = if is_browser && is_error && !is_page {
        let body = to_bytes(answer.into_body(), PROBLEM_BYTES).await.unwrap_or_default();
        let problem: Value = serde_json::from_slice(&body).unwrap_or_default();
        // Axum's own rejections are sentences.
        let text = String::from_utf8_lossy(&body);
        let detail = problem["detail"].as_str().unwrap_or(&text);
        let page = match status {
            StatusCode::UNAUTHORIZED => {
                pages::login(problem["code"] != "UNAUTHENTICATED", detail, sso)
            }
            _ => pages::problem(detail),
        };
        (status, Html(page)).into_response()
    } else {
        answer
    };
    let headers = answer.headers_mut();
    headers.insert(CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    add_prefix(answer, &prefix).await
}

/// What a browser does next.
fn on(place: &str) -> Response {
    (StatusCode::SEE_OTHER, [(LOCATION, place)]).into_response()
}

#[derive(Deserialize)]
struct Login {
    token: String,
}

async fn login(
    State(aggregator): State<SharedAggregator>,
    request: Extensions,
    headers: HeaderMap,
    Form(given): Form<Login>,
) -> Answer {
    let Ok(InvitationLine::Token(service, token)) = given.token.trim().parse() else {
        let why = "this is not a token; paste the complete output of `quorate token create`";
        return Err(Problem::new(StatusCode::UNAUTHORIZED, "TOKEN_REFUSED", why));
    };
    let secure = by_tls(&aggregator, &request, &headers);
    keeping(on("/console"), &session::cookie(service, token, secure))
}

/// Whether a browser reaches the console by TLS: then its cookies go no other way.
fn by_tls(aggregator: &Aggregator, request: &Extensions, headers: &HeaderMap) -> bool {
    aggregator.guard.is_behind_tls() || peer_filter::is_secure(request, headers)
}

/// An answer with something for the browser to keep.
fn keeping(mut answer: Response, cookie: &str) -> Answer {
    let cookie = HeaderValue::from_str(cookie).map_err(|error| Problem::internal(&error))?;
    answer.headers_mut().append(SET_COOKIE, cookie);
    Ok(answer)
}

fn provider(aggregator: &Aggregator) -> Result<&LoginProvider, Problem> {
    aggregator.guard.provider().ok_or_else(|| {
        let why = "this service has no single sign-on; log in with a token";
        Problem::new(StatusCode::NOT_FOUND, "NOT_FOUND", why)
    })
}

/// Where the provider sends people back to, and whether they come by TLS.
fn back(aggregator: &Aggregator, request: &Extensions, headers: &HeaderMap) -> (String, bool) {
    let guard = &aggregator.guard;
    let secure = by_tls(aggregator, request, headers);
    let host = headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let base = match guard.is_behind_tls() {
        true => guard.service().url.clone(),
        false => {
            let prefix = find_prefix(&guard.service().url, headers);
            format!("{}://{host}{prefix}", if secure { "https" } else { "http" })
        }
    };
    (base + "/console/sso/back", secure)
}

async fn go_to_provider(
    State(aggregator): State<SharedAggregator>,
    request: Extensions,
    headers: HeaderMap,
) -> Answer {
    let (back, secure) = back(&aggregator, &request, &headers);
    let (place, pending) = provider(&aggregator)?.begin(&back).await?;
    keeping(on(&place), &session::pending(&pending, secure))
}

async fn come_from_provider(
    State(aggregator): State<SharedAggregator>,
    request: Extensions,
    headers: HeaderMap,
    Query(returned): Query<Returned>,
) -> Answer {
    let (back, secure) = back(&aggregator, &request, &headers);
    let login = session::login(&headers);
    let (principal, session) = provider(&aggregator)?.end(login, returned, &back).await?;
    // The new cookie goes along with what this page asks for, and not where another site leads to.
    let page = ([(REFRESH, "0; url=/console")], Html(pages::entered(&principal)));
    keeping(page.into_response(), &session::session(&session, secure))
}

async fn budgets(
    State(aggregator): State<SharedAggregator>,
    principal: Extension<Principal>,
) -> Html<String> {
    Html(pages::budgets(&principal, &aggregator.authorities.budgets().await))
}

async fn changes(
    State(aggregator): State<SharedAggregator>,
    Extension(serving): Extension<Serving>,
) -> Answer {
    audit_log::changes(Arc::clone(&aggregator.guard), serving).await
}

async fn logout() -> Response {
    let mut answer = on("/console");
    answer.headers_mut().insert(SET_COOKIE, HeaderValue::from_static(session::NONE));
    answer
}

/// The filter and the page of the list of jobs. An empty field selects all jobs.
#[derive(Deserialize)]
struct ListQuery {
    #[serde(default)]
    text: String,
    #[serde(default)]
    state: String,
    after: Option<Hex32>,
}

async fn list(
    State(aggregator): State<SharedAggregator>,
    principal: Extension<Principal>,
    Query(ListQuery { text, state, after }): Query<ListQuery>,
) -> Answer<Html<String>> {
    let selection = JobSelection {
        state: jobs::STATES.into_iter().find(|known| *known == state),
        text: text.trim(),
        is_newest_first: true,
        // One more job shows whether there is another page.
        page: PageQuery { after, limit: Some(JOBS + 1) },
    };
    let mut found = jobs::select(&aggregator, &principal, selection).await?;
    let has_older = found.len() > JOBS;
    found.truncate(JOBS);
    Ok(Html(pages::jobs(&principal, &found, selection, has_older)))
}

#[derive(Deserialize)]
struct Beginning {
    #[serde(default)]
    from: String,
}

async fn new(
    principal: Extension<Principal>,
    Query(Beginning { from }): Query<Beginning>,
) -> Html<String> {
    Html(pages::new(&principal, pages::example(&from), None))
}

#[derive(Deserialize)]
struct NewJob {
    file: String,
}

async fn create(
    state: State<SharedAggregator>,
    principal: Extension<Principal>,
    Form(NewJob { file }): Form<NewJob>,
) -> Answer {
    let created = match JobSpec::read(&file) {
        Ok(draft) => jobs::create_job(&state, &principal, &principal.asker(), draft, None).await,
        Err(error) => Err(Rejection::new(Code::Malformed, error.to_string()).into()),
    };
    Ok(match created {
        Ok(manifest) => on(&format!("/console/jobs/{}", manifest.hash())),
        // What was written stays in the form.
        Err(problem) => {
            let text = pages::new(&principal, &file, Some(problem.detail()));
            (problem.status(), Html(text)).into_response()
        }
    })
}

async fn show(
    state: State<SharedAggregator>,
    principal: Extension<Principal>,
    path: Path<String>,
) -> Answer<Html<String>> {
    let job = routes::job_id(&path)?;
    let status = jobs::whole(&state, &job, &principal).await?;
    let aggregator = SharedAggregator::clone(&state);
    // Jobs of other kinds have no rounds to report of.
    let rounds =
        outcomes::report(state, path).await.map_or_else(|_| Vec::new(), |Json(rounds)| rounds);
    let result = match jobs::may_read_result(&aggregator, &job, &principal).await? {
        true => render_result(&aggregator, &status).await,
        false => maud::Html::default(),
    };
    // A shared store has no entries.
    let entries =
        cosigning::list_entries(&aggregator, &job, pages::ROUNDS).await.unwrap_or_default();
    Ok(Html(pages::job(&principal, &status, (&rounds, &entries, &result))))
}

/// Renders the model of a finished training, or else the newest quality and the link to a result.
async fn render_result(aggregator: &SharedAggregator, status: &JobStatus) -> maud::Html {
    let job = status.job.into();
    let model = found::load_model(aggregator, status).await;
    match model.and_then(|model| model.as_ref().map(model::render).transpose()) {
        Ok(Some(model)) => model,
        Ok(None) => pages::result(status, found::has_lines(aggregator, &job).await),
        Err(error) => {
            tracing::warn!(%job, error = format!("{error:#}"), "cannot show the model");
            html! { (pages::result(status, false)) (pages::no_result()) }
        }
    }
}

async fn found(
    State(aggregator): State<SharedAggregator>,
    principal: Extension<Principal>,
    path: Path<String>,
) -> Answer<Html<String>> {
    let job = routes::job_id(&path)?;
    let (status, _) = jobs::standing(&aggregator, &job).await?;
    Ok(Html(pages::found(&principal, &status, &found::lines(&aggregator, &job).await?)))
}

async fn ask_to_cancel(
    state: State<SharedAggregator>,
    principal: Extension<Principal>,
    path: Path<String>,
) -> Answer<Html<String>> {
    let (status, _) = jobs::standing(&state, &routes::job_id(&path)?).await?;
    Ok(Html(pages::cancel(&principal, &status)))
}

async fn cancel(
    state: State<SharedAggregator>,
    principal: Extension<Principal>,
    path: Path<String>,
) -> Answer {
    let Json(JobStatus { job, .. }) = jobs::cancel(state, principal, path).await?;
    Ok(on(&format!("/console/jobs/{job}")))
}

#[derive(Deserialize)]
struct BeforeQuery {
    before: Option<u64>,
}

async fn events(
    State(aggregator): State<SharedAggregator>,
    principal: Extension<Principal>,
    Query(BeforeQuery { before }): Query<BeforeQuery>,
) -> Answer<Html<String>> {
    let end = before.unwrap_or(u64::MAX);
    let found = aggregator.store().facts_before(end, FACTS).await.map_err(Failure::from)?;
    let (found, has_log) = (redaction::logged(found), aggregator.store().has_log());
    Ok(Html(pages::events(&principal, &found, before.is_none(), has_log)))
}

async fn entry(
    State(aggregator): State<SharedAggregator>,
    principal: Extension<Principal>,
    Path(event): Path<u64>,
) -> Answer<Html<String>> {
    Ok(Html(pages::entry(&principal, &make_receipt(&aggregator.log, event).await?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_requests_through_the_proxy_have_its_prefix() {
        assert_eq!(find_host("https://agg.example:8443/q"), "agg.example:8443");
        for (url, name, value, expected) in [
            ("https://agg.example/q", "host", "agg.example", "/q"),
            ("https://agg.example/a/b", "x-forwarded-for", "203.0.113.7", "/a/b"),
            ("https://agg.example/q", "host", "127.0.0.1:7100", ""),
            ("https://agg.example", "host", "agg.example", ""),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(name, HeaderValue::from_static(value));
            assert_eq!(find_prefix(url, &headers), expected, "{url} {value}");
        }
    }

    #[tokio::test]
    async fn links_stay_under_the_prefix() {
        let page = Html(pages::login(true, "href=\"/console/typed", true)).into_response();
        let page = to_bytes(add_prefix(page, "/q").await.into_body(), usize::MAX).await.unwrap();
        let page = String::from_utf8_lossy(&page);
        for path in ["style.css", "console.js", "login", "sso"] {
            assert!(page.contains(&format!("=\"/q/console/{path}\"")), "{page}");
        }
        assert!(!page.contains("=\"/console") && page.contains("&quot;/console/typed"), "{page}");
    }

    #[tokio::test]
    async fn redirects_and_cookies_stay_under_the_prefix() {
        let answer = add_prefix(logout().await, "/q").await;
        assert_eq!(answer.headers()[LOCATION], "/q/console");
        assert!(answer.headers()[SET_COOKIE].to_str().unwrap().contains("; Path=/q/console;"));
        let entered = ([(REFRESH, "0; url=/console")], "").into_response();
        assert_eq!(add_prefix(entered, "/q").await.headers()[REFRESH], "0; url=/q/console");
        let provider = "https://login.example/console";
        assert_eq!(add_prefix(on(provider), "/q").await.headers()[LOCATION], provider);
    }
}
