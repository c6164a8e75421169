//! Passes the manual's command lines and TOML blocks through the real parsers, and checks the names of its mutants.

use clap::Parser as _;
use clap::error::ErrorKind;
use quorate_client::api::{JobSpec, job_examples};
use quorate_client::schema_file::SchemaDocument;
use quorate_protocols::checks::{Check, LaterCheck};
use quorate_server::commands::Cli;

use super::links::OTHER_PAGES;
use super::{list_pages, read_file};

/// Returns the page, language and text of all code blocks, except on the page `skipped`.
fn list_blocks(skipped: &str) -> Vec<[String; 3]> {
    let pages = list_pages("docs").into_iter().chain(OTHER_PAGES.map(str::to_owned));
    let mut blocks = Vec::new();
    for page in pages.filter(|page| page != skipped) {
        for block in read_file(&page).split("```").skip(1).step_by(2) {
            let (language, code) = block.split_once('\n').expect(&page);
            blocks.push([page.as_str(), language, code].map(str::to_owned));
        }
    }
    blocks
}

/// Returns the words of each call of `quorate` in a line of a shell script.
fn find_calls(line: &str) -> Vec<Vec<String>> {
    let starts = line.match_indices("quorate ").map(|(at, _)| line.split_at(at));
    let calls = starts.filter(|(before, _)| {
        let previous = before.split_whitespace().next_back().unwrap_or_default();
        let is_value = previous.starts_with('-') && previous != "--";
        (before.is_empty() || before.ends_with([' ', '('])) && !is_value
    });
    calls.map(|(_, call)| split_words(call)).collect()
}

/// Splits a command into words, up to its first operator, redirection or comment.
fn split_words(call: &str) -> Vec<String> {
    let (mut words, mut closer) = (vec![String::new()], None);
    for letter in call.replace(" 2>", " >").chars() {
        match (closer, letter) {
            (Some(end), _) if letter == end => closer = None,
            (None, '"' | '\'') => closer = Some(letter),
            (None, '(') => closer = Some(')'),
            (None, '|' | '&' | ';' | '<' | '>' | '#' | ')') => break,
            (None, ' ') => words.push(String::new()),
            _ => words.last_mut().unwrap().push(letter),
        }
    }
    words.retain(|word| !word.is_empty());
    words
}

/// Replaces a placeholder or a variable with a valid value.
fn fill_in(word: &str) -> &str {
    match word {
        "…" => "--store=DIR",
        "ROLE" => "observer",
        "URL" | "$first" | "$second" => "http://127.0.0.1:1",
        "$banks" => "3",
        _ if word.contains('$') || ["JOB", "ID", "NAME"].contains(&word) => "abcdef12",
        _ => word.trim_matches(['[', ']']),
    }
}

#[test]
fn calls_are_found_within_other_commands() {
    let line = r#"a=$(quorate b "$(c d)") | sudo -u quorate quorate e /f/quorate 2>g # h"#;
    assert_eq!(find_calls(line), [["quorate", "b", "$(c d)"], ["quorate", "e", "/f/quorate"]]);
}

#[test]
fn every_command_line_of_the_manual_parses() {
    let (mut count, mut faults) = (0, Vec::new());
    // The reference is generated from the parser.
    for [page, _, code] in list_blocks("docs/reference.md") {
        for call in code.replace("\\\n", " ").lines().flat_map(find_calls) {
            count += 1;
            let mut words: Vec<&str> = call.iter().map(|word| fill_in(word)).collect();
            // `init ROLE` takes some of the role's flags, and `--config` supplies some.
            let is_partial = words.contains(&"init") || words.contains(&"--config");
            words.retain(|word| *word != "init");
            if let Err(why) = Cli::try_parse_from(words)
                && !(is_partial && why.kind() == ErrorKind::MissingRequiredArgument)
            {
                faults.push(format!("{page}: {}: {why}", call.join(" ")));
            }
        }
    }
    assert!(count > 100 && faults.is_empty(), "of {count} commands:\n{}", faults.join("\n"));
}

#[test]
fn every_toml_block_of_the_manual_is_part_of_a_valid_file() {
    let find_job = |table: &str| -> toml::Table {
        let mut jobs = job_examples().map(|(_, text)| toml::from_str::<toml::Table>(text).unwrap());
        jobs.find(|job| job.contains_key(table)).unwrap()
    };
    // The job reference is generated from tested examples.
    let mut blocks = list_blocks("docs/job-reference.md");
    blocks.retain(|[_, language, _]| language == "toml");
    assert!(!blocks.is_empty());
    for [page, _, code] in blocks {
        if code.starts_with("{ name") {
            for column in code.lines() {
                toml::from_str::<SchemaDocument>(&format!("columns = [{column}]")).expect(&page);
            }
            continue;
        }
        let part: toml::Table = toml::from_str(&code).expect(&page);
        let mut job = find_job(if part.contains_key("labels") { "vertical" } else { "train" });
        match job.get_mut("vertical") {
            Some(vertical) => vertical.as_table_mut().unwrap().extend(part),
            None => job.extend(part),
        }
        JobSpec::read(&job.to_string()).expect(&page);
    }
}

#[test]
fn the_specifications_name_only_mutants_that_exist() {
    let released = Check::ALL.map(|check| format!("{check:?}"));
    let later = LaterCheck::ALL.map(|check| format!("{check:?}"));
    let (known, mut count) = ([released.as_slice(), &later].concat(), 0);
    for page in list_pages("docs/spec") {
        let mut column = None;
        for line in read_file(&page).lines() {
            let heading =
                line.split('|').position(|cell| matches!(cell.trim(), "mutant" | "mutants"));
            column = heading.or(column).filter(|_| line.starts_with('|'));
            let text = match column {
                Some(column) => line.split('|').nth(column),
                None => line.split_once("the mutant").map(|(_, rest)| rest),
            };
            for name in text.unwrap_or_default().split('`').skip(1).step_by(2) {
                assert!(known.iter().any(|check| check == name), "{page}: {name} is no mutant");
                count += 1;
            }
        }
    }
    assert!(count >= 16, "found only {count} mutants");
}
