//! Generates `docs/old-names.md`, and checks that old names keep working but appear nowhere else.

use quorate_client::api::RENAMED_KEYS;
use std::collections::BTreeMap;

use clap::{CommandFactory as _, Parser as _};
use quorate_server::commands::Cli;
use quorate_server::service::http::observe::METRICS;

use super::commands::list_commands;
use super::{check_page, format_code, format_table, list_pages, read_file};

/// Coined terms that have no ordinary meaning in the docs, each with its standard term.
const OLD_TERMS: &[(&str, &str)] = &[
    ("bulk", "blob"),
    ("charter", "approved manifest"),
    ("cleartext", "plaintext reference"),
    ("discretion", "redaction"),
    ("errands", "tasks"),
    ("facts", "audit events"),
    ("floor", "minimum number of contributors"),
    ("ledger", "privacy budget, accountant"),
    ("mailbox", "relay queue"),
    ("minima", "acceptance policy"),
    ("r_min", "minimum number of contributors"),
    ("refusal", "rejection"),
    ("spool", "partial upload"),
    ("tombstone", "abort certificate"),
    ("twin", "plaintext reference"),
    ("wish", "job request"),
    ("witness", "rollback guard"),
];

/// Coined terms that are also ordinary words, so no test can look for them.
const AMBIGUOUS_TERMS: &[(&str, &str)] = &[
    ("card (of a protocol)", "security properties"),
    ("letter", "relayed message"),
    ("line", "invitation"),
    ("promise", "prepare vote"),
];

/// Returns the commands that have each pair of an old and a new flag.
fn list_old_flags() -> BTreeMap<(String, String), Vec<String>> {
    let mut flags: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for command in list_commands() {
        for arg in &command.arguments {
            for old in arg.get_aliases().unwrap_or_default() {
                let names = (format!("--{old}"), format!("--{}", arg.get_long().unwrap()));
                flags.entry(names).or_default().push(command.path.replace("quorate ", ""));
            }
        }
    }
    flags
}

/// Returns the old and the new name of each renamed command.
fn list_old_commands() -> Vec<(String, String)> {
    let mut names = Vec::new();
    for command in list_commands() {
        let parent = command.path.rsplit_once(' ').unwrap_or_default().0;
        let aliases = command.definition.get_aliases();
        names.extend(aliases.map(|old| (format!("{parent} {old}"), command.path.clone())));
    }
    names
}

/// Finds old names in Markdown or help texts.
struct OldNameFinder {
    /// Flags, commands and job keys, which may not appear even as code.
    names: Vec<String>,
}

impl OldNameFinder {
    fn new() -> Self {
        let mut names: Vec<String> = list_old_flags().into_keys().map(|(old, _)| old).collect();
        names.extend(list_old_commands().into_iter().map(|(old, _)| old));
        for (old, _) in RENAMED_KEYS {
            if old.contains('_') {
                names.push((*old).to_owned());
            } else {
                // Keys such as `holder` are also ordinary words.
                names.extend([format!("`{old}`"), format!("`{old} ="), format!("\n{old} =")]);
            }
        }
        Self { names }
    }

    fn find(&self, text: &str) -> Vec<String> {
        let is_in_name = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-');
        let contains = |name: &&String| {
            text.match_indices(name.as_str()).any(|(at, _)| {
                // A leading dot or quote marks a JSON key, which keeps its name.
                let continues_left =
                    text[..at].ends_with(|c| is_in_name(c) || matches!(c, '.' | '"'));
                let continues_right = text[at + name.len()..].starts_with(is_in_name);
                !(continues_right || continues_left && name.starts_with(is_in_name))
            })
        };
        let mut found: Vec<String> = self.names.iter().filter(contains).cloned().collect();
        let prose = strip_code(text).to_lowercase();
        for word in prose.split(|c: char| !c.is_alphanumeric() && c != '_') {
            let is_form = |(old, _): &(&str, &str)| {
                matches!(word.strip_prefix(old), Some("" | "s" | "es" | "d"))
            };
            if OLD_TERMS.iter().any(is_form) {
                found.push(word.to_owned());
            }
        }
        found
    }
}

/// Removes code blocks, code spans and link targets.
fn strip_code(text: &str) -> String {
    let blocks = text.split("```").step_by(2);
    let prose = blocks.flat_map(|block| block.split('`').step_by(2)).collect::<Vec<_>>().join(" ");
    let mut parts = prose.split("](");
    let first = parts.next().into_iter();
    first
        .chain(parts.map(|part| part.split_once(')').map_or(part, |(_, rest)| rest)))
        .collect::<Vec<_>>()
        .join(" ")
}

/// Checks texts, each given with its name, and reports all old names at once.
fn assert_no_old_names(texts: impl IntoIterator<Item = (String, String)>) {
    let finder = OldNameFinder::new();
    let found = texts.into_iter().map(|(name, text)| (name, finder.find(&text)));
    let found = found.filter(|(_, old)| !old.is_empty());
    let report: Vec<String> = found.map(|(name, old)| format!("{name}: {old:?}")).collect();
    assert!(
        report.is_empty(),
        "use the new names from docs/old-names.md in\n{}",
        report.join("\n")
    );
}

#[test]
fn the_page_of_old_names_is_current() {
    let pair = |(old, new): (&str, &str)| [format_code([old]), format_code([new])];
    let commands = list_old_commands();
    let commands = format_table("old | new", commands.iter().map(|(old, new)| pair((old, new))));
    let flags = list_old_flags().into_iter();
    let flags = flags.map(|((old, new), commands)| {
        [format_code([old]), format_code([new]), format_code(commands)]
    });
    let flags = format_table("old | new | commands", flags);
    let keys = format_table("old | new", RENAMED_KEYS.iter().copied().map(pair));
    let mut terms = [OLD_TERMS, AMBIGUOUS_TERMS].concat();
    terms.sort_unstable();
    let terms = format_table(
        "old | new",
        terms.into_iter().map(|(old, new)| [old.to_owned(), new.to_owned()]),
    );
    let text = format!(
        "\
If a script or file uses a name from an earlier version, look up its new name here. The old names keep working, but the help and
the other pages use only the new ones. No environment variable was renamed.

## Commands

{commands}
## Flags and settings

A key in a settings file is a flag without its leading dashes, so the old keys keep working too. In the Helm chart, the value
`witness` is now `rollbackGuard`.

{flags}
## Job keys

{keys}
## Terms

Routes, JSON keys, metrics, audit events and error codes keep their names, so some of them contain an old term.

{terms}"
    );
    check_page("docs/old-names.md", "Old names", &text);
}

#[test]
fn released_flags_and_commands_mean_the_same_as_their_new_names() {
    let parse = |line: &str| {
        let cli = Cli::try_parse_from(["quorate"].into_iter().chain(line.split(' ')));
        format!("{:?}", cli.unwrap_or_else(|error| panic!("{line}: {error}")))
    };
    let party = "party --store s --data d.csv";
    for (command, old, new) in [
        (party, "--any --stay --jobs 2", "--auto-join --keep-running --jobs 2"),
        (party, "--any --lose 0.3", "--auto-join --max-unusable-share 0.3"),
        (
            party,
            "--any --patience 7 --allow-repeats",
            "--auto-join --retry-timeout 7 --allow-reuse",
        ),
        (party, "--any --witness w", "--auto-join --rollback-guard w"),
        ("party approve --store s 0a", "--refuse", "--reject"),
        ("predict m.json d.csv", "--lose 0.3", "--max-unusable-share 0.3"),
        ("join --store s", "--patience 7", "--retry-timeout 7"),
        ("key rotate --store s", "--patience 7", "--retry-timeout 7"),
        ("authority --name a --store s", "--witness w", "--rollback-guard w"),
        ("aggregator --store s", "--witness w", "--rollback-guard w"),
        ("bench sum", "--suite chacha20", "--pad-cipher chacha20"),
        ("bench payments", "--most-rows 3", "--max-rows 3"),
        ("--log warn", "facts --store s", "log --store s"),
        ("--log warn", "cards --json", "security --json"),
    ] {
        assert_eq!(parse(&format!("{command} {old}")), parse(&format!("{command} {new}")));
    }
    Cli::command().debug_assert();
}

#[test]
fn help_texts_use_no_old_name() {
    let commands = list_commands().into_iter();
    let commands = commands
        .map(|mut command| (command.path, command.definition.render_long_help().to_string()));
    let metrics = METRICS.iter().map(|metric| (metric.name.to_owned(), metric.help.to_owned()));
    assert_no_old_names(commands.chain(metrics));
}

#[test]
fn the_docs_use_no_old_name() {
    let pages = list_pages("docs").into_iter().filter(|page| page != "docs/old-names.md");
    let pages = pages.chain(["README.md", "SECURITY.md"].map(str::to_owned));
    assert_no_old_names(pages.map(|page| (page.clone(), read_file(page))));
}

#[test]
fn the_finder_distinguishes_old_names_from_similar_text() {
    let finder = OldNameFinder::new();
    for (text, old) in [
        ("Run `quorate party --any`.", "--any"),
        ("```\nquorate facts\n```", "quorate facts"),
        ("Set `grace_seconds = 5`.", "grace_seconds"),
        ("```toml\nring = 64\n```", "\nring ="),
        ("Tombstones end it.", "tombstones"),
    ] {
        assert_eq!(finder.find(text), [old]);
    }
    let similar = "--any-data-set, `straggler_grace_seconds`, `GET /v1/facts`, a key holder, [a link](a.md#ledger)";
    assert_eq!(finder.find(similar), [""; 0]);
}
