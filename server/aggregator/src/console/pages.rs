//! The pages of the console. All texts that others wrote stay texts.

use core::fmt::Write as _;

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use quorate_client::api::{JobOutcome, JobStatus, RoundReport, TokenRole, job_examples};
use quorate_models::payments::civil::format_time;
use quorate_pages::{Escaped, HtmlTable, document};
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
pub(super) const NO_RESULT: &str = "<p class=\"note\">The console cannot show this result. Run <code>quorate job result</code>.</p>";

/// A whole page; `live` ones show what is new by themselves.
fn page(title: &str, principal: Option<&Principal>, live: bool, main: &str) -> String {
    let may = |roles: &[TokenRole]| match principal {
        Some(Principal::Holder { role, .. }) => roles.contains(role),
        Some(Principal::Anyone) => true,
        _ => false,
    };
    let mut links = String::new();
    if principal.is_some() {
        links.push_str("<a href=\"/console\">Jobs</a>");
    }
    if may(&[TokenRole::Creator]) {
        links.push_str("<a href=\"/console/new\">New job</a>");
    }
    if may(&[TokenRole::Operator, TokenRole::Observer]) {
        links.push_str(
            "<a href=\"/console/events\">Events</a><a href=\"/console/budgets\">Budgets</a>",
        );
    }
    if let Some(Principal::Holder { name, .. }) = principal {
        let name = Escaped(name);
        let _ = write!(
            links,
            "<form method=\"post\" action=\"/console/logout\"><button>Log out {name}</button></form>"
        );
    }
    let live = if live { " data-live" } else { "" };
    document(
        &format!("{title} – Quorate"),
        "<link rel=\"stylesheet\" href=\"/console/style.css\"/><script src=\"/console/console.js\" defer></script>",
        &format!("<nav><strong>Quorate</strong>{links}</nav><main{live}>{main}</main>"),
    )
}

/// Asks who somebody is; `refused` says why a token was not taken.
pub(super) fn login(refused: bool, why: &str, sso: bool) -> String {
    let why = if refused {
        format!("<p class=\"bad\" role=\"alert\">{}</p>", Escaped(why))
    } else {
        String::new()
    };
    let sso = match sso {
        true => {
            "<p><a class=\"button\" href=\"/console/sso\">Log in with your organisation</a></p>"
        }
        false => "",
    };
    let main = format!(
        "<h1>Log in</h1>{why}{sso}<form method=\"post\" action=\"/console/login\"><label \
         for=\"token\">Token</label><input id=\"token\" name=\"token\" type=\"password\" autocomplete=\"off\" \
         required autofocus/><p class=\"note\">Paste the output of <code>quorate token create</code>. The \
         operator's token is in the file <code>operator.token</code> in the store.</p><button>Log \
         in</button></form>"
    );
    page("Log in", None, false, &main)
}

/// Stands until the browser of somebody who has just logged in has gone on to the jobs.
pub(super) fn entered(principal: &Principal) -> String {
    let main = "<p><a href=\"/console\">Continue to the jobs</a></p>";
    page("Logged in", Some(principal), false, main)
}

/// What was spent on each data set, by authority.
pub(super) fn budgets(
    principal: &Principal,
    all: &[(String, anyhow::Result<Vec<Spent>>)],
) -> String {
    let mut main = format!(
        "<h1>Budgets</h1><p class=\"note\">The privacy budget that each data set has spent, as recorded by each \
         authority: epsilon at delta {DELTA:e}.</p>"
    );
    for (authority, spent) in all {
        let _ = write!(main, "<h2>{}</h2>", Escaped(authority));
        match spent {
            Err(error) => {
                let why = format!("{error:#}");
                let _ = write!(
                    main,
                    "<p class=\"bad\">The budgets are unavailable: {}</p>",
                    Escaped(&why)
                );
            }
            Ok(spent) if spent.is_empty() => {
                main.push_str("<p class=\"note\">No job has added noise yet.</p>");
            }
            Ok(spent) => {
                main += &HtmlTable::new(spent)
                    .text("data set", |one| &one.data_set)
                    .text("rounds", |one| one.rounds)
                    .text("epsilon", |one| format!("{:.3}", one.zcdp))
                    .to_string();
            }
        }
    }
    page("Budgets", Some(principal), false, &main)
}

pub(super) fn problem(detail: &str) -> String {
    let main = format!(
        "<h1>The request failed</h1><p role=\"alert\">{}</p><p><a href=\"/console\">Jobs</a></p>\
         <form method=\"post\" action=\"/console/logout\"><button>Log in with another token</button></form>",
        Escaped(detail)
    );
    page("Problem", None, false, &main)
}

fn time(ms: Option<u64>) -> String {
    ms.map_or_else(|| "–".to_owned(), |ms| format_time(ms / 1000))
}

/// How a job stands or ended, as HTML.
fn state(job: &JobStatus) -> String {
    match &job.outcome {
        None => Escaped(&job.phase.to_string()).to_string(),
        Some(JobOutcome::Done) => "<span class=\"good\">done</span>".to_owned(),
        Some(JobOutcome::Cancelled) => "cancelled".to_owned(),
        Some(JobOutcome::Failed { code, .. }) => {
            format!("<span class=\"bad\">failed: {}</span>", Escaped(code))
        }
    }
}

fn progress(job: &JobStatus) -> String {
    format!(
        "{0} of {1} <progress value=\"{0}\" max=\"{1}\" aria-label=\"rounds\"></progress>",
        job.opened,
        job.rounds.max(job.opened).max(1)
    )
}

/// Renders one page of jobs below the form that filters them. Updates replace only the list, so typing is not interrupted.
pub(super) fn jobs(
    principal: &Principal,
    all: &[JobStatus],
    selection: JobSelection<'_>,
    has_older: bool,
) -> String {
    let JobSelection { state, text, page: position, .. } = selection;
    let option = |name| {
        let selected = if state == Some(name) { " selected" } else { "" };
        format!("<option{selected}>{name}</option>")
    };
    let mut main = format!(
        "<h1>Jobs</h1><form role=\"search\" action=\"/console\"><label>Title or id<input type=\"search\" name=\"text\" \
         value=\"{}\"/></label><label>State<select name=\"state\"><option value=\"\">all</option>{}</select></label>\
         <button>Filter</button></form><div id=\"renewed\">",
        Escaped(text),
        STATES.map(option).concat()
    );
    if !all.is_empty() {
        main += &job_table(all);
    } else if state.is_none() && text.is_empty() && position.after.is_none() {
        main.push_str("<p class=\"note\">There are no jobs yet.</p>");
    } else {
        main.push_str("<p class=\"note\">No job matches.</p>");
    }
    let text = utf8_percent_encode(text, NON_ALPHANUMERIC);
    let first = format!("/console?text={text}&amp;state={}", state.unwrap_or_default());
    main.push_str("<p>");
    if position.after.is_some() {
        let _ = write!(main, "<a href=\"{first}\">Newest</a> ");
    }
    if let Some(last) = all.last().filter(|_| has_older) {
        let _ = write!(main, "<a rel=\"next\" href=\"{first}&amp;after={}\">Older</a>", last.job);
    }
    main.push_str("</p></div>");
    page("Jobs", Some(principal), true, &main)
}

fn job_table(all: &[JobStatus]) -> String {
    HtmlTable::new(all)
        .cells("job", |job| {
            let title = Escaped(if job.title.is_empty() { "untitled" } else { &job.title });
            format!(
                "<th scope=\"row\"><a href=\"/console/jobs/{}\"><bdi>{title}</bdi></a></th>",
                job.job
            )
        })
        .text("created (UTC)", |job| time(job.created_ms))
        .markup("state", state)
        .markup("rounds", progress)
        .text("waits for", |job| job.waits_for().unwrap_or_default())
        .to_string()
}

/// Renders a job with the cost of its rounds. `result` is HTML.
pub(super) fn job(
    principal: &Principal,
    job: &JobStatus,
    (rounds, entries, result): (&[RoundReport], &[ResultEntry], &str),
) -> String {
    let mut main =
        format!("<h1><bdi>{}</bdi></h1><p><code>{}</code></p>", Escaped(&job.title), job.job);
    let _ = write!(main, "<p>{}, {}</p>", state(job), progress(job));
    if let Some(why) = job.waits_for() {
        let _ = write!(main, "<p role=\"status\">{}</p>", Escaped(&why));
    }
    if let Some(JobOutcome::Failed { detail, .. }) = &job.outcome {
        let _ = write!(main, "<p class=\"bad\">{}</p>", Escaped(detail));
    }
    let ended = job.ended_ms.map_or_else(String::new, |ms| format!(", ended {}", time(Some(ms))));
    let _ = write!(
        main,
        "<p class=\"note\">Created {}{ended}. A sum is decrypted only if at least {} parties contribute. The \
         console never shows a sum.</p>",
        time(job.created_ms),
        job.floor
    );
    let _ = write!(main, "<p class=\"note\">Protection: {}.</p>", Escaped(&job.protection_text));
    main.push_str(result);
    parties(&mut main, job);
    // Creators may not read the audit log.
    let is_creator = matches!(principal, Principal::Holder { role: TokenRole::Creator, .. });
    report(&mut main, rounds, if is_creator { &[] } else { entries });
    if job.outcome.is_none()
        && !matches!(principal, Principal::Holder { role: TokenRole::Observer, .. })
    {
        let _ = write!(
            main,
            "<p><a href=\"/console/jobs/{}/cancel\">Cancel this job…</a></p>",
            job.job
        );
    }
    // Every update would compute the model of an ended job again.
    page(&job.title, Some(principal), job.outcome.is_none(), &main)
}

/// Renders the quality of a job's newest model, and the link to its result if it has such a page.
pub(super) fn result(job: &JobStatus, has_page: bool) -> String {
    let mut part = String::new();
    if let Some(newest) = job.held_out.last() {
        let _ = write!(part, "<h2>Quality</h2><p>{}</p>", Escaped(&newest.to_string()));
    }
    if has_page {
        let _ = write!(
            part,
            "<h2>Result</h2><p><a href=\"/console/jobs/{}/found\">Show the result</a></p>",
            job.job
        );
    }
    part
}

/// What the sum of a job tells in words.
pub(super) fn found(principal: &Principal, job: &JobStatus, lines: &[String]) -> String {
    let mut main = format!("<h1>Result of <bdi>{}</bdi></h1>", Escaped(&job.title));
    if lines.is_empty() {
        main.push_str(NO_RESULT);
    }
    let _ = write!(
        main,
        "<div class=\"scroll\"><pre>{}</pre></div><p><a href=\"/console/jobs/{}\">Back</a></p>",
        verbatim(&lines.join("\n")),
        job.job
    );
    page(&job.title, Some(principal), false, &main)
}

/// Asks whether a job is really to end.
pub(super) fn cancel(principal: &Principal, job: &JobStatus) -> String {
    let main = format!(
        "<h1>Cancel <bdi>{}</bdi>?</h1><p>The parties stop, and the job releases no further results. You cannot \
         undo this.</p><form method=\"post\"><button>Cancel the job</button></form><p><a \
         href=\"/console/jobs/{}\">Back</a></p>",
        Escaped(&job.title),
        job.job
    );
    page("End a job", Some(principal), false, &main)
}

/// Who is there, and who is missing.
fn parties(main: &mut String, job: &JobStatus) {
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
    main.push_str("<h2>Parties</h2>");
    if rows.is_empty() {
        main.push_str("<p class=\"note\">No party has joined yet.</p>");
        return;
    }
    *main += &HtmlTable::new(&rows)
        .heading("", |(party, ..)| party)
        .cells("", |(_, what, is_absent)| {
            let bad = if *is_absent { " class=\"bad\"" } else { "" };
            format!("<td{bad}>{}</td>", Escaped(what))
        })
        .to_string();
}

/// What the last rounds cost.
fn report(main: &mut String, rounds: &[RoundReport], entries: &[ResultEntry]) {
    if rounds.is_empty() {
        return;
    }
    let table = HtmlTable::new(rounds.iter().rev().take(ROUNDS as usize))
        .cells("round", |row| {
            let round = match entries.iter().find(|entry| entry.round == row.round) {
                Some(entry) => link_entry(entry.event, &row.round.to_string()),
                None => row.round.to_string(),
            };
            format!("<th scope=\"row\">{round}</th>")
        })
        .text("parties", |row| listed(&row.members))
        .number("collect, ms", |row| row.ms.collect)
        .number("freeze", |row| row.ms.freeze)
        .number("vote", |row| row.ms.promise)
        .number("key", |row| row.ms.key)
        .number("open", |row| row.ms.open);
    let _ = write!(main, "<h2>Last rounds</h2>{table}");
}

/// The example of this name, or the first.
pub(super) fn example(name: &str) -> &'static str {
    let found = job_examples().find(|(of, _)| *of == name).or(job_examples().next());
    found.map_or("", |(_, text)| text)
}

/// Text of several lines, as it was written.
fn verbatim(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars().filter(|c| *c != '\r') {
        if matches!(c, '\n' | '\t') {
            out.push(c);
        } else {
            let _ = write!(out, "{}", Escaped(c.encode_utf8(&mut [0; 4])));
        }
    }
    out
}

/// The form of a new job, with what was written before and what is wrong with it.
pub(super) fn new(principal: &Principal, file: &str, wrong: Option<&str>) -> String {
    let wrong = wrong.map_or_else(String::new, |why| {
        format!("<pre class=\"bad\" role=\"alert\">{}</pre>", verbatim(why.trim_end()))
    });
    let mut examples = String::new();
    for (name, text) in job_examples() {
        let about = text.lines().next().unwrap_or_default().trim_start_matches("# ");
        let about = Escaped(about);
        let _ =
            write!(examples, " <a href=\"/console/new?from={name}\" title=\"{about}\">{name}</a>");
    }
    let main = format!(
        "<h1>New job</h1><p class=\"note\">Start from an example:{examples}</p>{wrong}\
         <form method=\"post\" action=\"/console/new\"><label for=\"file\">Job file</label><textarea id=\"file\" name=\"file\" spellcheck=\"false\" required>\n{}</textarea>\
         <p class=\"note\">The format is the same as for <code>quorate job create</code>.</p>\
         <button>Create</button></form>",
        verbatim(file)
    );
    page("New job", Some(principal), false, &main)
}

/// Links `text` to the proof of an audit event.
fn link_entry(event: u64, text: &str) -> String {
    format!("<a href=\"/console/events/{event}\" title=\"Proof of event {event}\">{text}</a>")
}

/// Renders the proof that an audit event is in the log.
pub(super) fn entry(principal: &Principal, receipt: &EventReceipt) -> String {
    let EventReceipt { event, key, proof, .. } = receipt;
    let main = format!(
        "<h1>Proof of event {event}</h1><p>This C2SP <code>tlog-proof</code> places the event's entry in the log. Compare \
         the log's key with a bank's policy: <code>{}</code></p><div class=\"scroll\"><pre>{}</pre></div><p \
         class=\"note\">For a COSE receipt, run <code>quorate log receipt {event} --out FILE.cose</code>.</p><p><a \
         href=\"/console/events?before={}\">Show the event</a></p>",
        Escaped(key),
        verbatim(proof),
        event.saturating_add(1)
    );
    page("Proof", Some(principal), false, &main)
}

/// Facts, the newest first; only the newest page is `live`. If the store has a log, each time links to the event's proof.
pub(super) fn events(
    principal: &Principal,
    facts: &[AuditEntry],
    live: bool,
    has_log: bool,
) -> String {
    let table = HtmlTable::new(facts)
        .markup("time (UTC)", |entry| {
            let at = time(Some(entry.fact.at_ms));
            if has_log { link_entry(entry.seq, &at) } else { at }
        })
        .text("action", |entry| &entry.fact.predicate)
        .text("actor", |entry| &entry.fact.actor)
        .markup("job", |entry| {
            let short: String = entry.fact.job.chars().take(12).collect();
            format!(
                "<a href=\"/console/jobs/{}\">{}</a>",
                Escaped(&entry.fact.job),
                Escaped(&short)
            )
        })
        .markup("details", |entry| {
            format!("<code>{}</code>", Escaped(&entry.fact.body.to_string()))
        });
    let mut main = format!("<h1>Events</h1>{table}");
    if let Some(oldest) = facts.last().map(|audit_event| audit_event.seq).filter(|seq| *seq > 1) {
        let _ = write!(main, "<p><a href=\"/console/events?before={oldest}\">Older</a></p>");
    }
    if !has_log {
        let _ = write!(main, "<p class=\"note\">These events have no proofs: {NO_LOG}.</p>");
    }
    page("Events", Some(principal), live, &main)
}
