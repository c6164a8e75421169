//! The pages of the console. All texts that others wrote stay texts.

use maud::{Html, html};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use quorate_client::api::{JobOutcome, JobStatus, RoundReport, TokenRole, job_examples};
use quorate_models::payments::civil::format_time;
use quorate_pages::{HtmlTable, document};
use quorate_protocols::policy::Spent;
use quorate_protocols::text::listed;
use quorate_protocols::wire::Name;
use quorate_runtime::store::AuditEntry;
use quorate_service::access::Principal;
use quorate_service::audit_log::log_routes::EventReceipt;
use quorate_service::audit_log::service_log::NO_LOG;

use crate::ResultEntry;
use crate::authorities::DELTA;
use crate::jobs::{JobSelection, STATES};

/// Rounds that a job's page shows.
pub(super) const ROUNDS: u32 = 20;

/// Returns a whole page. One that is `live` shows what is new by itself.
fn page(title: &str, principal: Option<&Principal>, live: bool, main: &Html) -> String {
    let may = |roles: &[TokenRole]| match principal {
        Some(Principal::Holder { role, .. }) => roles.contains(role),
        Some(Principal::Anyone) => true,
        _ => false,
    };
    let head = html! {
        link rel="stylesheet" href="/console/style.css";
        script src="/console/console.js" defer {}
    };
    let body = html! {
        nav {
            strong { "Quorate" }
            @if principal.is_some() { a href="/console" { "Jobs" } }
            @if may(&[TokenRole::Creator]) { a href="/console/new" { "New job" } }
            @if may(&[TokenRole::Operator, TokenRole::Observer]) {
                a href="/console/events" { "Events" }
                a href="/console/budgets" { "Budgets" }
            }
            @if let Some(Principal::Holder { name, .. }) = principal {
                form method="post" action="/console/logout" { button { "Log out " (name) } }
            }
        }
        main data-live[live] { (main) }
    };
    document(&format!("{title} – Quorate"), &head, &body)
}

/// Asks who somebody is. If a token was `refused`, the page says why.
pub(super) fn login(refused: bool, why: &str, sso: bool) -> String {
    let main = html! {
        h1 { "Log in" }
        @if refused { p.bad role="alert" { (why) } }
        @if sso { p { a.button href="/console/sso" { "Log in with your organisation" } } }
        form method="post" action="/console/login" {
            label for="token" { "Token" }
            input #token name="token" type="password" autocomplete="off" required autofocus;
            p.note {
                "Paste the output of " code { "quorate token create" } ". The operator's token is in the file "
                code { "operator.token" } " in the store."
            }
            button { "Log in" }
        }
    };
    page("Log in", None, false, &main)
}

/// Stands until the browser of somebody who has just logged in has gone on to the jobs.
pub(super) fn entered(principal: &Principal) -> String {
    page(
        "Logged in",
        Some(principal),
        false,
        &html! { p { a href="/console" { "Continue to the jobs" } } },
    )
}

/// Renders what was spent on each data set, by authority.
pub(super) fn budgets(
    principal: &Principal,
    all: &[(String, anyhow::Result<Vec<Spent>>)],
) -> String {
    let main = html! {
        h1 { "Budgets" }
        p.note {
            "The privacy budget that each data set has spent, as recorded by each authority: epsilon at delta "
            (format_args!("{DELTA:e}")) "."
        }
        @for (authority, spent) in all {
            h2 { (authority) }
            @match spent {
                Err(error) => p.bad { "The budgets are unavailable: " (format_args!("{error:#}")) },
                Ok(spent) if spent.is_empty() => p.note { "No job has added noise yet." },
                Ok(spent) => (budget_table(spent)),
            }
        }
    };
    page("Budgets", Some(principal), false, &main)
}

fn budget_table(spent: &[Spent]) -> HtmlTable<'_, Spent> {
    HtmlTable::new(spent)
        .text("data set", |one| &one.data_set)
        .text("rounds", |one| one.rounds)
        .text("epsilon", |one| format!("{:.3}", one.zcdp))
}

pub(super) fn problem(detail: &str) -> String {
    let main = html! {
        h1 { "The request failed" }
        p role="alert" { (detail) }
        p { a href="/console" { "Jobs" } }
        form method="post" action="/console/logout" { button { "Log in with another token" } }
    };
    page("Problem", None, false, &main)
}

fn time(ms: Option<u64>) -> String {
    ms.map_or_else(|| "–".to_owned(), |ms| format_time(ms / 1000))
}

/// Renders how a job stands or has ended.
fn state(job: &JobStatus) -> Html {
    html! {
        @match &job.outcome {
            None => (job.phase),
            Some(JobOutcome::Done) => span.good { "done" },
            Some(JobOutcome::Cancelled) => "cancelled",
            Some(JobOutcome::Failed { code, .. }) => span.bad { "failed: " (code) },
        }
    }
}

fn progress(job: &JobStatus) -> Html {
    let rounds = job.rounds.max(job.opened).max(1);
    html! { (job.opened) " of " (rounds) " " progress value=(job.opened) max=(rounds) aria-label="rounds" {} }
}

/// Renders one page of jobs below the form that filters them. Updates replace only the list, so typing is not interrupted.
pub(super) fn jobs(
    principal: &Principal,
    all: &[JobStatus],
    selection: JobSelection<'_>,
    has_older: bool,
) -> String {
    let JobSelection { state, text, page: position, .. } = selection;
    let query = utf8_percent_encode(text, NON_ALPHANUMERIC);
    let first = format!("/console?text={query}&state={}", state.unwrap_or_default());
    let main = html! {
        h1 { "Jobs" }
        form role="search" action="/console" {
            label { "Title or id" input type="search" name="text" value=(text); }
            label {
                "State"
                select name="state" {
                    option value="" { "all" }
                    @for name in STATES { option selected[state == Some(name)] { (name) } }
                }
            }
            button { "Filter" }
        }
        div #renewed {
            @if !all.is_empty() {
                (job_table(all))
            } @else if state.is_none() && text.is_empty() && position.after.is_none() {
                p.note { "There are no jobs yet." }
            } @else {
                p.note { "No job matches." }
            }
            p {
                @if position.after.is_some() { a href=(first) { "Newest" } " " }
                @if let Some(last) = all.last().filter(|_| has_older) {
                    a rel="next" href={ (first) "&after=" (last.job) } { "Older" }
                }
            }
        }
    };
    page("Jobs", Some(principal), true, &main)
}

fn job_table(all: &[JobStatus]) -> HtmlTable<'_, JobStatus> {
    HtmlTable::new(all)
        .cells("job", |job| {
            let title = if job.title.is_empty() { "untitled" } else { &job.title };
            html! { th scope="row" { a href={ "/console/jobs/" (job.job) } { bdi { (title) } } } }
        })
        .text("created (UTC)", |job| time(job.created_ms))
        .markup("state", state)
        .markup("rounds", progress)
        .text("waits for", |job| job.waits_for().unwrap_or_default())
}

/// Renders a job with its result and the cost of its rounds.
pub(super) fn job(
    principal: &Principal,
    job: &JobStatus,
    (rounds, entries, result): (&[RoundReport], &[ResultEntry], &Html),
) -> String {
    // Creators may not read the audit log.
    let is_creator = matches!(principal, Principal::Holder { role: TokenRole::Creator, .. });
    let is_observer = matches!(principal, Principal::Holder { role: TokenRole::Observer, .. });
    let main = html! {
        h1 { bdi { (job.title) } }
        p { code { (job.job) } }
        p { (state(job)) ", " (progress(job)) }
        @if let Some(why) = job.waits_for() { p role="status" { (why) } }
        @if let Some(JobOutcome::Failed { detail, .. }) = &job.outcome { p.bad { (detail) } }
        p.note {
            "Created " (time(job.created_ms))
            @if job.ended_ms.is_some() { ", ended " (time(job.ended_ms)) }
            ". A sum is decrypted only if at least " (job.floor) " parties contribute. The console never shows a sum."
        }
        p.note { "Protection: " (job.protection_text) "." }
        (result)
        (parties(job))
        @if !rounds.is_empty() {
            h2 { "Last rounds" }
            (round_table(rounds, if is_creator { &[] } else { entries }))
        }
        @if job.outcome.is_none() && !is_observer {
            p { a href={ "/console/jobs/" (job.job) "/cancel" } { "Cancel this job…" } }
        }
    };
    // Every update would compute the model of an ended job again.
    page(&job.title, Some(principal), job.outcome.is_none(), &main)
}

/// Renders the quality of a job's newest model, and the link to its result if it has such a page.
pub(super) fn result(job: &JobStatus, has_page: bool) -> Html {
    html! {
        @if let Some(newest) = job.held_out.last() { h2 { "Quality" } p { (newest) } }
        @if has_page {
            h2 { "Result" }
            p { a href={ "/console/jobs/" (job.job) "/found" } { "Show the result" } }
        }
    }
}

pub(super) fn no_result() -> Html {
    html! { p.note { "The console cannot show this result. Run " code { "quorate job result" } "." } }
}

/// Renders what the sum of a job tells in words.
pub(super) fn found(principal: &Principal, job: &JobStatus, lines: &[String]) -> String {
    let main = html! {
        h1 { "Result of " bdi { (job.title) } }
        @if lines.is_empty() { (no_result()) }
        div.scroll { pre { (lines.join("\n")) } }
        p { a href={ "/console/jobs/" (job.job) } { "Back" } }
    };
    page(&job.title, Some(principal), false, &main)
}

/// Asks whether a job is really to end.
pub(super) fn cancel(principal: &Principal, job: &JobStatus) -> String {
    let main = html! {
        h1 { "Cancel " bdi { (job.title) } "?" }
        p { "The parties stop, and the job releases no further results. You cannot undo this." }
        form method="post" { button { "Cancel the job" } }
        p { a href={ "/console/jobs/" (job.job) } { "Back" } }
    };
    page("End a job", Some(principal), false, &main)
}

/// Who is there, and who is missing.
fn parties(job: &JobStatus) -> Html {
    // Each party with its state in words, and whether it is missing or has left.
    let mut rows: Vec<(&Name, String, bool)> = Vec::new();
    for party in &job.joined {
        let done = job.submitted.contains(party);
        let what = if done { "has submitted in this round" } else { "takes part" };
        rows.push((party, what.to_owned(), false));
    }
    let ready = job.ready.iter().filter(|party| !job.joined.contains(party));
    rows.extend(ready.map(|party| (party, "waiting for more parties".to_owned(), false)));
    rows.extend(job.left.iter().map(|left| (&left.party, format!("left: {}", left.why), true)));
    for party in &job.missing {
        match rows.iter_mut().find(|(known, ..)| *known == party) {
            Some((.., true)) => {}
            Some(row) => *row = (party, "missing in this round".to_owned(), true),
            None => rows.push((party, "missing".to_owned(), true)),
        }
    }
    rows.sort();
    let table = HtmlTable::new(&rows).heading("", |(party, ..)| party).cells(
        "",
        |(_, what, is_absent)| html! { td class=[is_absent.then_some("bad")] { (what) } },
    );
    html! {
        h2 { "Parties" }
        @if rows.is_empty() { p.note { "No party has joined yet." } } @else { (table) }
    }
}

/// Returns what the last rounds cost.
fn round_table<'a>(
    rounds: &'a [RoundReport],
    entries: &[ResultEntry],
) -> HtmlTable<'a, RoundReport> {
    HtmlTable::new(rounds.iter().rev().take(ROUNDS as usize))
        .cells("round", |row| {
            let entry = entries.iter().find(|entry| entry.round == row.round);
            html! { th scope="row" { (link_entry(entry.map(|entry| entry.event), &row.round.to_string())) } }
        })
        .text("parties", |row| listed(&row.members))
        .number("collect, ms", |row| row.ms.collect)
        .number("freeze", |row| row.ms.freeze)
        .number("vote", |row| row.ms.promise)
        .number("key", |row| row.ms.key)
        .number("open", |row| row.ms.open)
}

/// The example of this name, or the first.
pub(super) fn example(name: &str) -> &'static str {
    let found = job_examples().find(|(of, _)| *of == name).or(job_examples().next());
    found.map_or("", |(_, text)| text)
}

/// Renders the form of a new job, with what was written before and what is wrong with it.
pub(super) fn new(principal: &Principal, file: &str, wrong: Option<&str>) -> String {
    let main = html! {
        h1 { "New job" }
        p.note {
            "Start from an example:"
            @for (name, text) in job_examples() {
                @let about = text.lines().next().unwrap_or_default().trim_start_matches("# ");
                " " a href={ "/console/new?from=" (name) } title=(about) { (name) }
            }
        }
        @if let Some(why) = wrong { pre.bad role="alert" { (why.trim_end()) } }
        form method="post" action="/console/new" {
            label for="file" { "Job file" }
            textarea #file name="file" spellcheck="false" required { "\n" (file) }
            p.note { "The format is the same as for " code { "quorate job create" } "." }
            button { "Create" }
        }
    };
    page("New job", Some(principal), false, &main)
}

/// Links `text` to the proof of an audit event, if there is one.
fn link_entry(event: Option<u64>, text: &str) -> Html {
    let Some(event) = event else { return html! { (text) } };
    html! { a href={ "/console/events/" (event) } title={ "Proof of event " (event) } { (text) } }
}

/// Renders the proof that an audit event is in the log.
pub(super) fn entry(principal: &Principal, receipt: &EventReceipt) -> String {
    let EventReceipt { event, key, proof, .. } = receipt;
    let main = html! {
        h1 { "Proof of event " (event) }
        p {
            "This C2SP " code { "tlog-proof" } " places the event's entry in the log. "
            "Compare the log's key with a bank's policy: " code { (key) }
        }
        div.scroll { pre { (proof) } }
        p.note { "For a COSE receipt, run " code { "quorate log receipt " (event) " --out FILE.cose" } "." }
        p { a href={ "/console/events?before=" (event.saturating_add(1)) } { "Show the event" } }
    };
    page("Proof", Some(principal), false, &main)
}

/// Renders events, the newest first. Only the newest page is `live`. If the store has a log, each time links to the event's proof.
pub(super) fn events(
    principal: &Principal,
    facts: &[AuditEntry],
    live: bool,
    has_log: bool,
) -> String {
    let table = HtmlTable::new(facts)
        .markup("time (UTC)", |entry| {
            link_entry(has_log.then_some(entry.seq), &time(Some(entry.fact.at_ms)))
        })
        .text("action", |entry| &entry.fact.predicate)
        .text("actor", |entry| &entry.fact.actor)
        .markup("job", |entry| {
            let job = &entry.fact.job;
            html! { a href={ "/console/jobs/" (job) } { (format_args!("{job:.12}")) } }
        })
        .markup("details", |entry| html! { code { (entry.fact.body) } });
    let main = html! {
        h1 { "Events" }
        (table)
        @if let Some(oldest) = facts.last().map(|entry| entry.seq).filter(|seq| *seq > 1) {
            p { a href={ "/console/events?before=" (oldest) } { "Older" } }
        }
        @if !has_log { p.note { "These events have no proofs: " (NO_LOG) "." } }
    };
    page("Events", Some(principal), live, &main)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn hostile_text_in_a_title_a_name_or_a_level_stays_text() {
        let hostile = "\"></title></textarea><script>&\u{202e}\u{1b}";
        let status = json!({
            "job": "ab".repeat(32), "title": hostile, "workload": "stats", "scheme": "pad", "phase": "Finished", "round": 0,
            "attempt": 0, "opened": 0, "rounds": 1, "floor": 3, "joined": [], "submitted": [], "outcome": null,
        });
        let mut status: JobStatus = serde_json::from_value(status).unwrap();
        status.outcome = Some(JobOutcome::Failed { code: hostile.into(), detail: hostile.into() });
        let anyone = &Principal::Anyone;
        let pages = [
            (job(anyone, &status, (&[], &[], &Html::default())), 4),
            (found(anyone, &status, &[format!("level {hostile}: 3 rows")]), 3),
            (cancel(anyone, &status), 1),
            (new(anyone, hostile, Some(hostile)), 2),
            (budgets(anyone, &[(hostile.to_owned(), Err(anyhow::anyhow!(hostile)))]), 2),
            (
                page(
                    "Jobs",
                    Some(anyone),
                    true,
                    &html! { (job_table(std::slice::from_ref(&status))) },
                ),
                2,
            ),
            (login(true, hostile, false), 1),
            (problem(hostile), 1),
        ];
        let shown = "&quot;&gt;&lt;/title&gt;&lt;/textarea&gt;&lt;script&gt;&amp;\u{fffd}\u{fffd}";
        for (page, times) in pages {
            assert_eq!(page.matches(shown).count(), times, "{page}");
            assert!(!page.contains("<script>") && !page.contains(['\u{202e}', '\u{1b}']), "{page}");
        }
    }
}
