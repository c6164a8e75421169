//! No command replaces its input, misnames its output, or writes a formula.

use clap::error::{ContextKind, ErrorKind};
use clap::{Arg, Command, ValueHint};
use quorate_server::commands::internal::describe;
use quorate_tests::testbed::{Testbed, text};

use super::test_program;

const INPUT: &str = "input";
const CONTENT: &str = "a,b\n1,2\n";

pub(super) fn is_output(arg: &Arg) -> bool {
    arg.get_value_hint() == ValueHint::FilePath
}

fn name_value(arg: &Arg) -> &str {
    arg.get_value_names().and_then(<[_]>::first).map_or("", |name| name.as_str())
}

/// Lists each command with the words that call it.
pub(super) fn list_commands<'a>(
    command: &'a Command,
    words: &[String],
) -> Vec<(Vec<String>, &'a Command)> {
    let words = [words, &[command.get_name().to_owned()]].concat();
    let inner = command.get_subcommands().flat_map(|inner| list_commands(inner, &words));
    Vec::from_iter(inner.chain([(words.clone(), command)]))
}

/// Returns a valid line in which both `given` arguments name the input, unless they exclude each other.
fn complete(words: &[String], command: &Command, given: [&Arg; 2]) -> Option<Vec<String>> {
    let mut chosen = given.map(Arg::get_id).to_vec();
    loop {
        let spell = |arg: &Arg| {
            let value = match arg.get_id().as_str() {
                _ if given.contains(&arg) => INPUT,
                "format" => "onnx",
                _ => "1",
            };
            match (arg.get_long(), arg.get_action().takes_values()) {
                (Some(flag), true) => format!("--{flag}={value}"),
                (Some(flag), false) => format!("--{flag}"),
                (None, _) => value.to_owned(),
            }
        };
        let is_used = |arg: &&Arg| arg.is_required_set() || chosen.contains(&arg.get_id());
        let line =
            [words, &Vec::from_iter(command.get_arguments().filter(is_used).map(spell))].concat();
        let Err(error) = describe().try_get_matches_from(&line) else { return Some(line) };
        if error.kind() == ErrorKind::ArgumentConflict {
            return None;
        }
        let lacking =
            error.get(ContextKind::InvalidArg).map(ToString::to_string).unwrap_or_default();
        let is_lacking = |arg: &&Arg| !is_used(arg) && lacking.contains(&arg.to_string());
        let next = command.get_arguments().find(is_lacking);
        chosen.push(next.unwrap_or_else(|| panic!("{line:?}: {error}")).get_id());
    }
}

#[test]
fn no_output_of_any_command_replaces_any_of_its_inputs() {
    let (world, mut program, mut pairs) = (Testbed::new(test_program()), describe(), 0);
    program.build();
    let file = world.write(INPUT, CONTENT);
    for (words, command) in list_commands(&program, &[]) {
        let writes = |arg: &&Arg| arg.get_id() == "out" && name_value(arg).contains("FILE");
        assert!(command.get_arguments().filter(writes).all(is_output), "{words:?}");
        let is_input = |arg: &&Arg| {
            let is_path =
                arg.get_value_hint() == ValueHint::AnyPath || name_value(arg).contains("FILE");
            is_path && !is_output(arg) && name_value(arg) != "DIR" && arg.get_id() != "config"
        };
        for output in command.get_arguments().filter(|arg| is_output(arg)) {
            for input in command.get_arguments().filter(is_input) {
                let Some(line) = complete(&words, command, [input, output]) else { continue };
                let done = world.attempt(&line[1..].join(" "));
                let said = text(&done.stderr);
                assert!(
                    !done.status.success() && said.contains("input is an input"),
                    "{line:?}: {said}"
                );
                assert_eq!(std::fs::read_to_string(&file).unwrap(), CONTENT, "{line:?}");
                pairs += 1;
            }
        }
    }
    assert!(pairs > 100, "{pairs}");
}

#[test]
fn links_folders_and_endings_are_seen_through() {
    let world = Testbed::new(test_program());
    let table = world.write("t.csv", CONTENT);
    std::fs::hard_link(&table, world.path("hard.csv")).unwrap();
    std::os::unix::fs::symlink(&table, world.path("soft.csv")).unwrap();
    std::fs::create_dir(world.path("parts")).unwrap();
    world.write("m.covers.json", "{}");
    for (line, why) in [
        ("predict m.json t.csv --out hard.csv", "is an input"),
        ("predict m.json soft.csv --out ./t.csv", "is an input"),
        ("model export m.json --format xgboost --out m.covers.json", "is an input"),
        ("train m.covers.json --target a --out m.json", "is an input"),
        ("predict m.json parts --out parts/scores.csv", "would become a part of a table"),
        ("predict m.json t.csv --out s.csv --features ./s.csv", "name the same file"),
        ("predict m.json t.csv --out s.parquet", "would not be a .parquet file"),
        ("predict m.json t.csv --out s.csv.GZ", "ends with .csv"),
        ("model export m.json --format onnx --out m.sql", "ends with .onnx"),
        ("predict m.json t.csv --out s.txt", "m.json"),
    ] {
        let said = text(&world.attempt(line).stderr);
        assert!(said.contains(why), "{line}: {said}");
    }
}

#[test]
fn a_written_table_has_no_formula_and_reads_as_before() {
    let world = Testbed::new(test_program());
    let row = |row: usize| format!("{},{},{}\n", ["=1+1", "+A1", "@x"][row % 3], row % 7, row % 2);
    world.write("t.csv", &format!("=kind,-B2,y\n{}", String::from_iter((0..300).map(row))));
    world.run("data canaries t.csv --target y --count 20 --out train.csv --audit audit.csv");
    let written = std::fs::read_to_string(world.path("train.csv")).unwrap();
    assert!(written.starts_with("'=kind,'-B2,y\n'=1+1,0,0\n'+A1,1,1\n'@x,2,0\n"), "{written}");
    // The canaries are random, so only the table's own rows read the same.
    world.write("train.csv", &String::from_iter(written.split_inclusive('\n').take(301)));
    let infer = |file| world.run(&format!("schema infer --exact {file} --target y"));
    assert_eq!(infer("train.csv"), infer("t.csv"));
}
