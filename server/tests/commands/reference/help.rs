//! Checks the layout of the help pages (`help.txt`), their examples, the completions and the man pages.

use std::collections::BTreeMap;
use std::process::Command;

use clap::{CommandFactory as _, Parser as _};
use quorate_server::commands::{Cli, internal};
use quorate_service::commands::help::read_sections;

use super::commands::{DocumentedCommand, is_visible, list_commands, list_commands_of};
use crate::{quorate, text};

/// Most flags under one heading.
const MAX_FLAGS: usize = 16;
/// `clap` wraps longer examples, which then cannot be copied.
const MAX_EXAMPLE: usize = 98;

fn print(words: &[&str]) -> String {
    let done = quorate().args(words).output().unwrap();
    assert!(done.status.success(), "{}", text(&done.stderr));
    text(&done.stdout)
}

#[test]
fn every_command_has_examples_that_parse() {
    let mut faults = Vec::new();
    for DocumentedCommand { path, definition, .. } in list_commands_of(internal::describe()) {
        let examples = definition.get_after_help().unwrap().to_string();
        let examples: Vec<&str> = examples.lines().skip(1).map(str::trim).collect();
        if !examples.iter().any(|example| example.starts_with(&format!("{path} "))) {
            faults.push(format!("`{path}` has no example"));
        }
        for example in examples {
            if example.len() > MAX_EXAMPLE {
                faults.push(format!("{example}: longer than {MAX_EXAMPLE} characters"));
            }
            let words = example.split(' ').filter(|word| !word.starts_with(['<', '>']));
            faults.extend(Cli::try_parse_from(words).err().map(|why| format!("{example}: {why}")));
        }
    }
    assert!(faults.is_empty(), "edit help.txt:\n{}", faults.join("\n"));
}

#[test]
fn the_layout_names_only_what_exists_and_lists_every_command() {
    let (commands, sections) = (list_commands(), read_sections());
    let mut listed = Vec::new();
    for section in &sections {
        let applies = |command: &&DocumentedCommand| {
            section.paths == ["*"] || section.paths.contains(&command.path.as_str())
        };
        let pages: Vec<_> = commands.iter().filter(applies).collect();
        assert!(pages.len() >= section.paths.len(), "{:?} names no command", section.paths);
        for (entry, _) in section.groups.iter().flat_map(|group| &group.entries) {
            let Some(long) = entry.strip_prefix("--") else {
                listed.push(*entry);
                continue;
            };
            let mut flags = pages.iter().flat_map(|page| &page.arguments);
            assert!(flags.any(|arg| arg.get_long() == Some(long)), "{:?} {entry}", section.paths);
        }
    }
    let program = Cli::command();
    let shown = program.get_subcommands().filter(|command| !command.is_hide_set());
    let mut names: Vec<&str> = shown.map(clap::Command::get_name).collect();
    names.sort_unstable();
    listed.sort_unstable();
    assert_eq!(listed, names, "list every command under [quorate] in help.txt");
}

#[test]
fn groups_are_short_and_the_short_help_has_required_but_no_insecure_flags() {
    for DocumentedCommand { path, definition, .. } in list_commands_of(internal::describe()) {
        let mut groups: BTreeMap<_, Vec<&str>> = BTreeMap::new();
        for arg in definition.get_arguments().filter(|arg| is_visible(arg)) {
            let Some(long) = arg.get_long() else { continue };
            groups.entry(arg.get_help_heading()).or_default().push(long);
            let is_rare = arg.is_hide_short_help_set();
            assert!(!(is_rare && arg.is_required_set()), "`{path} -h` lacks --{long}");
            assert!(is_rare || !long.starts_with("insecure"), "`{path} -h` shows --{long}");
        }
        for flags in groups.values() {
            assert!(flags.len() <= MAX_FLAGS, "group these of `{path}` in help.txt: {flags:?}");
        }
    }
}

#[test]
fn only_the_long_help_shows_rare_commands_and_flags() {
    for (command, common, rare) in [
        (&[][..], "\nUse a model:\n  predict ", "\nMeasure:\n  bench "),
        (
            &["party"],
            "\nProtection beyond `party decide`:\n",
            "\nWeaker protection:\n      --seen-alone\n",
        ),
    ] {
        let [short, long] = ["-h", "--help"].map(|flag| print(&[command, &[flag]].concat()));
        assert!(short.contains(common) && !short.contains(rare), "{short}");
        assert!(long.contains(common) && long.contains(rare), "{long}");
    }
}

#[test]
fn bash_completes_commands_and_flags() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("script"), print(&["completions", "bash"])).unwrap();
    for (line, expected) in
        [("job cre", "create\n"), ("party check-rows --repaire", "--repaired\n")]
    {
        let complete = format!(
            ". ./script; COMP_WORDS=(quorate {line}); COMP_CWORD=$((${{#COMP_WORDS[@]}} - 1))
             _quorate quorate \"${{COMP_WORDS[-1]}}\" \"${{COMP_WORDS[-2]}}\"; echo \"${{COMPREPLY[@]}}\""
        );
        let done = Command::new("bash").args(["-c", &complete]).current_dir(&folder).output();
        assert_eq!(text(&done.unwrap().stdout), expected);
    }
}

#[test]
fn every_command_has_a_man_page_with_its_examples_and_flags() {
    let folder = tempfile::tempdir().unwrap();
    let pages = folder.path().join("man1");
    print(&["man", pages.to_str().unwrap()]);
    let commands = list_commands();
    assert_eq!(pages.read_dir().unwrap().count(), commands.len());
    for DocumentedCommand { path, arguments, .. } in commands {
        let page = std::fs::read_to_string(pages.join(path.replace(' ', "-") + ".1")).unwrap();
        let page = page.replace("\\-", "-");
        assert!(page.contains(&format!(".SH EXAMPLES\n.nf\n{path} ")), "{page}");
        for long in arguments.iter().filter_map(clap::Arg::get_long) {
            assert!(page.contains(&format!("\\fB--{long}\\fR")), "{path} --{long}");
        }
    }
}
