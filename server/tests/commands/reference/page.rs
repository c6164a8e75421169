//! Generates `docs/reference.md`.

use std::collections::{BTreeMap, BTreeSet};

use clap::{Arg, ArgAction};
use quorate_protocols::rejection::Code;
use quorate_server::commands::ExitStatus;
use quorate_server::service::http::observe::METRICS;
use serde_json::Value;

use super::commands::{is_visible, list_commands};
use super::sources::{find_codes, find_comment, find_events, find_metrics, read_descriptions};
use super::{check_page, format_code, format_table, read_file};

const ROLES: [&str; 3] = ["authority", "aggregator", "party"];

const INTRODUCTION: &str = "\
Use this page to look up a [command or flag](#commands), [setting](#settings), [route](#routes), [metric](#metrics),
[audit event](#audit-events), [error code](#error-codes) or [exit status](#exit-statuses).
";

const COMMANDS: &str = "\
`quorate COMMAND --help` and `man quorate-COMMAND` add examples, and `-h` shows only the common flags. The flags of `quorate` itself apply to every command, and those of
`quorate job` apply to all its subcommands. Names of tenants, parties and authorities have 1 to 64 characters from
`a-z 0-9 . _ -`. Flags that start with `--insecure` are for demonstrations only, because their values let anybody remove the noise.
";

const SETTINGS: &str = "\
To keep the flags of a service or party in a TOML file, pass `--config FILE.toml`. Each key is a flag without its leading
dashes, and [Commands](#commands) describes it. The command line takes precedence over the environment, and the environment over
the file. `quorate init ROLE` prints a template that explains every key.
";

const ROUTES: &str = "\
Each route lists the roles that can call it. `operator`, `creator`, `observer` and `metrics` are the roles of
`quorate token create`. A `party` or `service` signs its own tokens. The OpenAPI documents of the
[aggregator](openapi/aggregator.json) and the [authority](openapi/authority.json) define the requests and responses.
";

const METRICS_INTRODUCTION: &str = "\
Both services export these metrics at `/metrics`. Give Prometheus a token with the role `metrics`.
";

const EVENTS: &str = "\
To read the audit log of a service or party, run `quorate log`. Its flag `--kind` accepts an action such as `token.created`, or a
group such as `token`. The actor of an event is the token or login that caused it, or else the service that recorded it.

Programs can read `GET /v1/facts`, or stream `GET /v1/events` and resume with `Last-Event-ID`. A stream lasts at most ten
minutes, and a service serves at most 256 streams. An event about a party has its name in `party`, and an event with a reason has
its `code`. Read these fields, not the `note`.

A service stores at most 20 rejections per minute for each job and code, so that callers cannot fill its disk.
`refused.suppressed` summarises the rest, and `quorate_refusals_total` counts them all.

In the column *jobs*, *rounds* means every job that computes secure sums in rounds, and *masks* means the scheme `secagg-plus`.
";

const CODES: &str = "\
Services return errors as problem documents (RFC 9457). The `code` is stable, so programs and alerts must use it and not the
text. `OVERLOADED`, and `TIMED_OUT` with status 503, carry a `Retry-After` header. Parties obey any such header, up to one minute.

The column *source* has the HTTP status of the response. *doctor* marks a finding of `quorate doctor`, *Python* an error that
the Python package raises, and *client* an error that the calling side detects.
";

/// Restores the full stop that `clap` removes from a help text, and joins its lines.
fn format_help(help: &impl ToString) -> String {
    let text = help.to_string().split_whitespace().collect::<Vec<_>>().join(" ");
    if text.ends_with('.') { text } else { text + "." }
}

fn format_default(arg: &Arg) -> String {
    let is_shown = arg.get_action().takes_values() && !arg.is_hide_default_value_set();
    let defaults = arg.get_default_values().iter().filter(|_| is_shown);
    format_code(defaults.map(|value| value.to_string_lossy()))
}

fn format_variable(arg: &Arg) -> String {
    format_code(arg.get_env().map(|name| name.to_string_lossy()))
}

fn describe_argument(path: &str, arg: &Arg) -> [String; 4] {
    let help = arg.get_long_help().or(arg.get_help());
    let mut meaning = format_help(help.unwrap_or_else(|| panic!("`{path}` has no help for {arg}")));
    let values =
        if arg.get_action().takes_values() { arg.get_possible_values() } else { Vec::new() };
    for value in values.iter().filter(|value| !value.is_hide_set()) {
        if let Some(help) = value.get_help() {
            meaning += &format!(" `{}`: {}", value.get_name(), format_help(help));
        }
    }
    if !values.is_empty() && values.iter().all(|value| value.get_help().is_none()) {
        meaning +=
            &format!(" Values: {}.", format_code(values.iter().map(|value| value.get_name())));
    }
    [format_code([arg]), meaning, format_default(arg), format_variable(arg)]
}

/// Returns the rows that several commands have, by their first cell. Of several meanings of a flag, the most frequent one counts.
fn find_shared_rows() -> BTreeMap<String, [String; 4]> {
    let mut counts: BTreeMap<[String; 4], usize> = BTreeMap::new();
    for command in list_commands() {
        for arg in command.arguments.iter().filter(|arg| !arg.is_positional()) {
            *counts.entry(describe_argument(&command.path, arg)).or_default() += 1;
        }
    }
    let mut repeated = Vec::from_iter(counts.into_iter().filter(|(_, count)| *count > 1));
    repeated.sort_by_key(|(_, count)| *count);
    repeated.into_iter().map(|(row, _)| (row[0].clone(), row)).collect()
}

fn describe_commands() -> String {
    const HEADER: &str = "argument | meaning | default | variable";
    let shared = find_shared_rows();
    let mut text = String::new();
    for mut command in list_commands() {
        let (path, definition) = (&command.path, &mut command.definition);
        let about = definition.get_long_about().or(definition.get_about());
        let about = format_help(about.unwrap_or_else(|| panic!("`{path}` has no help")));
        let usage = definition.render_usage().to_string();
        let usage: Vec<&str> = usage.trim_start_matches("Usage:").lines().map(str::trim).collect();
        text += &format!("\n### {path}\n\n{about}\n\n```text\n{}\n```\n", usage.join("\n"));
        let rows = command.arguments.iter().map(|arg| describe_argument(path, arg));
        let (linked, listed): (Vec<_>, Vec<_>) =
            rows.partition(|row| shared.get(&row[0]) == Some(row));
        if !listed.is_empty() {
            text += &format!("\n{}", format_table(HEADER, listed));
        }
        if !linked.is_empty() {
            let flags = Vec::from_iter(linked.into_iter().map(|[flag, ..]| flag));
            text += &format!("\n[Shared flags](#shared-flags): {}.\n", flags.join(", "));
        }
    }
    text += &format!("\n### Shared flags\n\n{}", format_table(HEADER, shared.into_values()));
    text.trim_start().to_owned()
}

fn describe_settings() -> String {
    let commands = list_commands();
    let mut settings: BTreeMap<[String; 4], Vec<String>> = BTreeMap::new();
    for role in ROLES {
        let command =
            commands.iter().find(|command| command.path == format!("quorate {role}")).unwrap();
        for arg in command.definition.get_arguments().filter(|arg| is_visible(arg)) {
            let Some(key) = arg.get_long().filter(|key| *key != "config") else { continue };
            let kind = match arg.get_action() {
                ArgAction::SetTrue => "true or false",
                ArgAction::Append => "string or list",
                _ => "string or number",
            };
            let setting =
                [format_code([key]), kind.to_owned(), format_default(arg), format_variable(arg)];
            settings.entry(setting).or_default().push(format!("[{role}](#quorate-{role})"));
        }
    }
    let rows = settings.into_iter().map(|([key, kind, default, variable], roles)| {
        [key, roles.join(", "), kind, default, variable]
    });
    format_table("key | roles | type | default | variable", rows)
}

/// Lists the routes from the OpenAPI documents, which another test compares with the services' routers.
fn describe_routes() -> String {
    let describe = |service: &str| {
        let document: Value =
            serde_json::from_str(&read_file(format!("docs/openapi/{service}.json"))).unwrap();
        let mut rows = Vec::new();
        for (path, methods) in document["paths"].as_object().unwrap() {
            for (method, operation) in methods.as_object().unwrap() {
                let roles = operation["x-roles"].as_array().unwrap().iter();
                let roles: Vec<&str> = roles.map(|role| role.as_str().unwrap()).collect();
                let summary = format_help(&operation["summary"].as_str().unwrap());
                rows.push([
                    format!("`{} {path}`", method.to_uppercase()),
                    roles.join(", "),
                    summary,
                ]);
            }
        }
        format!("### Routes of the {service}\n\n{}", format_table("route | roles | purpose", rows))
    };
    ["aggregator", "authority"].map(describe).join("\n")
}

fn describe_metrics() -> String {
    let rows = METRICS.iter().map(|metric| {
        let kind = format!("{:?}", metric.kind).to_lowercase();
        [format_code([metric.name]), kind, format_code(metric.labels), metric.help.to_owned()]
    });
    format_table("metric | type | labels | meaning", rows)
}

fn quote_name([name, second, third, fourth]: [String; 4]) -> [String; 4] {
    [format_code([name]), second, third, fourth]
}

fn describe_events() -> String {
    let rows = read_descriptions("../cli/src/events.txt", &find_events());
    format_table("action | recorded by | jobs | meaning", rows.into_iter().map(quote_name))
}

fn describe_codes() -> String {
    let others: BTreeSet<String> =
        find_codes().into_iter().filter(|code| Code::parse(code).is_none()).collect();
    let mut rows = read_descriptions("tests/commands/reference/codes.txt", &others);
    let source = read_file("protocols/src/rejection.rs");
    for code in Code::ALL {
        let comment = find_comment(&source, &format!(" = \"{code}\","));
        let [meaning, remedy] =
            comment.try_into().unwrap_or_else(|_| panic!("{code} needs a meaning and a remedy"));
        rows.push([code.to_string(), code.status().to_string(), meaning, remedy]);
    }
    rows.sort();
    format_table("code | source | meaning | remedy", rows.into_iter().map(quote_name))
}

fn describe_exit_statuses() -> String {
    let source = read_file("server/service/src/commands/mod.rs");
    let rows = [ExitStatus::Success, ExitStatus::Failure, ExitStatus::Usage].map(|status| {
        let number = status as u8;
        [number.to_string(), find_comment(&source, &format!("{status:?} = {number},")).join(" ")]
    });
    let worse = "The job is done, but the party kept its `--model` file, because the new model is \
                 [clearly worse](training.md#bad-models). With `--check`, `drift` found a change, or a compared model is \
                 not better. `quorate verify` found a damaged file.";
    format_table("status | meaning", rows.into_iter().chain([["3".to_owned(), worse.to_owned()]]))
}

#[test]
fn the_reference_describes_everything_in_the_code() {
    let mut text = INTRODUCTION.to_owned();
    for (heading, introduction, body) in [
        ("Commands", COMMANDS, describe_commands()),
        ("Settings", SETTINGS, describe_settings()),
        ("Routes", ROUTES, describe_routes()),
        ("Metrics", METRICS_INTRODUCTION, describe_metrics()),
        ("Audit events", EVENTS, describe_events()),
        ("Error codes", CODES, describe_codes()),
        (
            "Exit statuses",
            "Every command exits with one of these statuses.\n",
            describe_exit_statuses(),
        ),
    ] {
        text += &format!("\n## {heading}\n\n{introduction}\n{body}");
    }
    check_page("docs/reference.md", "Reference", &text);
}

#[test]
fn every_recorded_metric_is_in_the_registry() {
    let registered: BTreeSet<String> =
        METRICS.iter().map(|metric| metric.name.to_owned()).collect();
    assert_eq!(find_metrics(), registered);
}
