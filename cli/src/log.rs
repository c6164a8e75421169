//! `quorate log`: prints the audit log of a service or party.

use std::io::IsTerminal as _;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use anyhow::{bail, ensure};
use clap::Args;
use quorate_models::payments::civil::{format_time, parse_time};
use quorate_protocols::text::Clean;
use quorate_runtime::service::Service;
use quorate_runtime::store::{AuditEntry, AuditRecord, folder};
use quorate_service::access::trail::PersonTrail;
use quorate_service::audit_log::redaction;
use quorate_service::commands::StandardOutput;
use quorate_service::commands::client::address;
use quorate_service::commands::operator_args::{Operator, SecretArgument, either_service};
use serde_json::Value;

use super::job_ids::id_in;
use super::log_export::{self, LogCommand};

/// Events that are read from a store at once.
const PAGE: u32 = 1000;
const COLUMNS: [&str; 7] = ["seq", "time", "actor", "action", "object", "job", "details"];
/// The actions that this version records, with their meanings. `--kind` also accepts any other action that occurs in the log.
const EVENTS: &str = include_str!("events.txt");

/// Arguments of `quorate log`.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(super) struct LogArgs {
    #[command(subcommand)]
    command: Option<LogCommand>,
    /// Folder of a service's or party's store on this machine. Its process need not run, unless the store is shared.
    #[arg(long, value_name = "DIR", conflicts_with = "url")]
    store: Option<PathBuf>,
    /// Address of an aggregator or authority. The default is --aggregator, or else the address in the token.
    #[arg(long, value_parser = address)]
    url: Option<String>,
    /// Address of the aggregator; http://127.0.0.1:7100 by default. It is ignored with --store or the token of an authority.
    #[arg(long, value_name = "URL", env = "QUORATE_AGGREGATOR", value_parser = address)]
    aggregator: Option<String>,
    /// Token of an operator or observer: a file, or - for standard input.
    #[arg(long, value_name = "FILE", env = "QUORATE_TOKEN", hide_env_values = true)]
    token: Option<SecretArgument>,
    /// Only events after this number.
    #[arg(long, default_value_t = 0, value_name = "NUMBER")]
    after: u64,
    #[command(flatten)]
    filter: EventFilter,
    /// One JSON object per line.
    #[arg(long)]
    json: bool,
    /// CSV with a header.
    #[arg(long, conflicts_with = "json")]
    csv: bool,
}

/// The conditions that a printed event meets.
#[derive(Debug, Args)]
struct EventFilter {
    /// Only events of this job, by its id or the beginning of its id.
    #[arg(long, value_parser = parse_job)]
    job: Option<String>,
    /// First day or second to show, in UTC: 2026-03-01 or 2026-03-01T09:30:00Z.
    #[arg(long, value_name = "TIME", value_parser = |text: &str| parse_bound(text, "00:00:00"))]
    since: Option<u64>,
    /// Last day or second to show, in UTC.
    #[arg(long, value_name = "TIME", value_parser = |text: &str| parse_bound(text, "23:59:59"))]
    until: Option<u64>,
    /// Only this action, such as `token.created`, or this group of actions, such as `token`. May be repeated.
    #[arg(long, value_name = "ACTION", value_delimiter = ',')]
    kind: Vec<String>,
    /// Only events whose actor or object is this token, login or party.
    #[arg(long, value_name = "NAME")]
    person: Option<String>,
}

/// Parses a time into seconds since 1970. A date alone gets the time `clock`.
fn parse_bound(text: &str, clock: &str) -> Result<u64, String> {
    let time = parse_time(text).or_else(|| parse_time(&format!("{text}T{clock}Z")));
    time.ok_or_else(|| {
        "expected a date such as 2026-03-01, or a time such as 2026-03-01T09:30:00Z".to_owned()
    })
}

/// Parses a job's id, or the beginning of an id.
pub(super) fn parse_job(text: &str) -> Result<String, &'static str> {
    let Ok(id) = id_in(text);
    let is_id = id.len() <= 64 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_id
        .then(|| id.to_ascii_lowercase())
        .ok_or("expected up to 64 hexadecimal digits; `quorate job list` shows all ids")
}

/// Returns whether `kind` is this action or its group.
fn is_of_kind(action: &str, kind: &str) -> bool {
    action.strip_prefix(kind).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// Returns whether an event names `person` as its actor, its object, or the person whose tokens were revoked.
fn involves(event: &AuditRecord, person: &str) -> bool {
    let names = [Some(actor(event)), object(event), event.body["person"].as_str()];
    names
        .into_iter()
        .flatten()
        .any(|name| name == person || name.strip_prefix("party:") == Some(person))
}

fn list_actions() -> impl Iterator<Item = &'static str> {
    EVENTS.lines().filter(|line| !line.starts_with('#')).filter_map(|line| line.split(' ').next())
}

/// Returns the actions in the group of a mistyped kind, or all groups if there is no such group.
fn suggest_kinds(kind: &str) -> String {
    fn group(action: &str) -> &str {
        action.split_once('.').map_or(action, |(group, _)| group)
    }
    let mut kinds: Vec<&str> = list_actions().filter(|own| group(own) == group(kind)).collect();
    if kinds.is_empty() {
        kinds = list_actions().map(group).collect();
    }
    kinds.sort_unstable();
    kinds.dedup();
    kinds.join(", ")
}

impl EventFilter {
    /// Rejects filters that can match no event, because an empty output would suggest that nothing happened.
    async fn check(&self, source: &LogSource<'_>) -> anyhow::Result<()> {
        if let Some((since, until)) =
            self.since.zip(self.until).filter(|(since, until)| since > until)
        {
            bail!(
                "--since {} is after --until {}; swap them",
                format_time(since),
                format_time(until)
            );
        }
        for kind in &self.kind {
            let is_known = list_actions().any(|action| is_of_kind(action, kind));
            if !is_known && !source.contains(|event| is_of_kind(&event.predicate, kind)).await? {
                bail!(
                    "--kind {kind:?} is not an action or a group of actions; choose from: {}",
                    suggest_kinds(kind)
                );
            }
        }
        Ok(())
    }

    /// Returns why no event was printed.
    async fn explain_empty(&self, source: &LogSource<'_>) -> anyhow::Result<String> {
        if let Some(person) = &self.person
            && !source.contains(|event| involves(event, person)).await?
        {
            return Ok(format!(
                "no event in this log names {person:?}; check the spelling with `quorate token list` or `quorate party list`; \
                 logins are named oidc:SUB"
            ));
        }
        Ok("no event matches".to_owned())
    }

    /// Returns whether to print an event. `is_on_trail` is true if the event stems from the person.
    fn admits(&self, event: &AuditRecord, is_on_trail: bool) -> bool {
        let second = event.at_ms / 1000;
        let is_kind = |kind: &String| is_of_kind(&event.predicate, kind);
        self.job.as_ref().is_none_or(|job| event.job.starts_with(job))
            && self.since.is_none_or(|since| since <= second)
            && self.until.is_none_or(|until| second <= until)
            && (self.kind.is_empty() || self.kind.iter().any(is_kind))
            && self.person.as_deref().is_none_or(|person| is_on_trail || involves(event, person))
    }
}

/// The place from which the log is read.
enum LogSource<'a> {
    Folder(&'a Path),
    Service(Service),
}

impl<'a> LogSource<'a> {
    fn open(args: &'a LogArgs) -> anyhow::Result<Self> {
        Ok(match &args.store {
            Some(dir) if folder::is_embedded(dir) => Self::Folder(dir),
            Some(dir) => {
                ensure!(dir.is_dir(), "there is no store in {}", dir.display());
                Self::Service(Operator::of_store(dir).service()?.0)
            }
            None => {
                let addresses = (args.url.as_deref(), args.aggregator.as_deref());
                Self::Service(either_service(addresses, args.token.as_deref())?)
            }
        })
    }

    /// Returns whether any event in the whole log meets a condition.
    async fn contains(&self, is_meant: impl Fn(&AuditRecord) -> bool) -> anyhow::Result<bool> {
        let mut page = self.page(0, None).await?;
        while let Some(last) = page.last().map(|event| event.seq) {
            if page.iter().any(|event| is_meant(&event.fact)) {
                return Ok(true);
            }
            page = self.page(last, None).await?;
        }
        Ok(false)
    }

    /// Returns the next events after the number `after`. A service can select those of a job by its whole id.
    async fn page(&self, after: u64, job: Option<&str>) -> anyhow::Result<Vec<AuditEntry>> {
        Ok(match self {
            Self::Folder(dir) => redaction::logged(folder::audit_events(dir, after, PAGE).await?),
            Self::Service(service) => {
                let job = job.filter(|job| job.len() == 64).map(|job| format!("&job={job}"));
                service.json(&format!("/v1/facts?after={after}{}", job.unwrap_or_default())).await?
            }
        })
    }
}

pub(super) async fn run(mut args: LogArgs) -> anyhow::Result<()> {
    if let Some(command) = args.command.take() {
        return log_export::run(command).await;
    }
    let (source, job) = (LogSource::open(&args)?, args.filter.job.as_deref());
    args.filter.check(&source).await?;
    let mut trail = args.filter.person.as_deref().map(PersonTrail::new);
    // A trail depends on all earlier events.
    let (first, job) = if trail.is_some() { (0, None) } else { (args.after, job) };
    let (mut page, mut is_empty) = (source.page(first, job).await?, true);
    if args.csv {
        writeln!(StandardOutput, "{}", COLUMNS.join(","))?;
    }
    while let Some(last) = page.last().map(|event| event.seq) {
        for event in &page {
            let is_on_trail = trail.as_mut().is_some_and(|trail| trail.follow(&event.fact));
            if event.seq <= args.after || !args.filter.admits(&event.fact, is_on_trail) {
                continue;
            }
            is_empty = false;
            if args.json {
                writeln!(StandardOutput, "{}", serde_json::to_value(event)?)?;
            } else if args.csv {
                writeln!(StandardOutput, "{}", cells(event).map(|cell| csv_cell(&cell)).join(","))?;
            } else {
                let [seq, time, actor, action, object, job, details] = cells(event);
                let line = format!(
                    "{seq:>6} {time} {actor:14} {action:18} {object:14} {job:12.12} {details}"
                );
                writeln!(StandardOutput, "{}", line.trim_end())?;
            }
        }
        page = source.page(last, job).await?;
    }
    // Programs that poll with --after expect empty pages.
    if is_empty && args.after == 0 {
        eprintln!("note: {}", args.filter.explain_empty(&source).await?);
    }
    if !is_empty && std::io::stdout().is_terminal() {
        eprintln!("note: `quorate log receipt NUMBER` proves that an event is in a service's log");
    }
    Ok(())
}

/// Follows a person through the whole log of a service.
pub(super) async fn fetch_trail(service: &Service, person: &str) -> anyhow::Result<PersonTrail> {
    let (mut trail, mut after) = (PersonTrail::new(person), 0);
    loop {
        let page: Vec<AuditEntry> = service.json(&format!("/v1/facts?after={after}")).await?;
        let Some(last) = page.last() else { return Ok(trail) };
        after = last.seq;
        for event in &page {
            trail.follow(&event.fact);
        }
    }
}

/// Returns the token or login that caused an event, or else the service or party that recorded it.
fn actor(event: &AuditRecord) -> &str {
    event.body["by"].as_str().unwrap_or(&event.actor)
}

/// Returns the party or token that an event is about.
fn object(event: &AuditRecord) -> Option<&str> {
    event.body["party"].as_str().or_else(|| event.body["name"].as_str())
}

/// Returns the values of the [`COLUMNS`], without control characters.
fn cells(AuditEntry { seq, fact: event }: &AuditEntry) -> [String; 7] {
    let object = object(event);
    let fields = event.body.as_object().into_iter().flatten();
    let details = fields.filter_map(|(key, value)| match (key.as_str(), value) {
        ("by", _) | (_, Value::Null) => None,
        ("party" | "name" | "note", Value::String(text))
            if text.is_empty() || object == Some(text) =>
        {
            None
        }
        ("expires_s", seconds) => Some(format!("expires={}", format_time(seconds.as_u64()?))),
        (_, Value::String(text)) if !text.contains(' ') => Some(format!("{key}={text}")),
        _ => Some(format!("{key}={value}")),
    });
    let details = details.collect::<Vec<_>>().join(" ");
    let (seq, time) = (seq.to_string(), format_time(event.at_ms / 1000));
    let cells: [&str; 7] = [
        &seq,
        &time,
        actor(event),
        &event.predicate,
        object.unwrap_or_default(),
        &event.job,
        &details,
    ];
    cells.map(|cell| Clean(cell).to_string())
}

/// Quotes a cell for CSV. A spreadsheet would run a cell that begins like a formula, so such a cell gets an apostrophe.
fn csv_cell(text: &str) -> String {
    let guard = if text.starts_with(['=', '+', '-', '@']) { "'" } else { "" };
    match text.contains([',', ';', '"']) {
        true => format!("\"{guard}{}\"", text.replace('"', "\"\"")),
        false => format!("{guard}{text}"),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn text_from_outside_is_neither_a_formula_nor_a_second_row() {
        let body = json!({ "by": "=1+1", "name": "a\n2,\"b\"\u{1b}[2J" });
        let (job, actor, predicate) =
            (String::new(), "auth".to_owned(), "token.created".to_owned());
        let event =
            AuditEntry { seq: 7, fact: AuditRecord { at_ms: 0, job, actor, predicate, body } };
        assert_eq!(
            cells(&event).map(|cell| csv_cell(&cell)).join(","),
            "7,1970-01-01T00:00:00Z,'=1+1,token.created,\"a\u{fffd}2,\"\"b\"\"\u{fffd}[2J\",,"
        );
    }
}
