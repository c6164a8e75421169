//! The command line of `quorate-authority`. The tests of `quorate-server` run jobs with this program.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

fn command(folder: &Path, arguments: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate-authority"));
    command.args(arguments.split(' ')).current_dir(folder);
    command.env_remove("QUORATE_AGGREGATOR").env_remove("QUORATE_LOG");
    command
}

/// Returns the exit status and both outputs.
fn run(folder: &Path, arguments: &str) -> (Option<i32>, String) {
    let done = command(folder, arguments).output().unwrap();
    (done.status.code(), String::from_utf8([done.stdout, done.stderr].concat()).unwrap())
}

/// Starts the authority, stops it once it listens, and returns its log.
fn serve(folder: &Path, arguments: &str) -> String {
    let mut command =
        command(folder, &format!("{arguments} --listen 127.0.0.1:0 --until-stdin-closes"));
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let (mut service, mut line) = (command.spawn().unwrap(), String::new());
    BufReader::new(service.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
    let done = service.wait_with_output().unwrap();
    let log = String::from_utf8(done.stderr).unwrap();
    assert!(line.starts_with("listening on 127.0.0.1:") && done.status.success(), "{log}");
    log
}

#[test]
fn its_help_has_groups_and_an_example_under_its_own_name() {
    let (status, help) = run(Path::new("."), "-h");
    assert!(status == Some(0) && help.contains("\nNetwork:\n"), "{help}");
    assert!(help.contains("\nExamples:\n  quorate-authority --name auth-1 "), "{help}");
}

#[test]
fn a_settings_file_starts_it_and_a_wrong_one_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let (folder, file) = (folder.path(), folder.path().join("a.toml"));
    std::fs::write(&file, "name = 'a'\nstore = 's'\nlog-json = true\n").unwrap();
    assert!(serve(folder, "--config a.toml").contains(r#""message":"authority started""#));
    std::fs::write(&file, "name = 'a'\nstoer = 's'\n").unwrap();
    let said = "error: a.toml: line 2: stoer is not a setting; `quorate-authority --help` lists the settings as flags\n";
    assert_eq!(run(folder, "--config a.toml"), (Some(2), said.to_owned()));
}

#[test]
fn it_replaces_its_keys_recovers_and_matches_the_released_log_filters() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    serve(folder, "--name a --store s");
    for (arguments, words) in [
        ("rotate --store s", "a: new keys of epoch"),
        ("recover --store s", "a: new keys of epoch"),
        ("review --store s --keep-parties --accept-forgotten-sums", "the history may lack sums"),
    ] {
        let (status, said) = run(folder, arguments);
        assert!(status == Some(0) && said.contains(words), "{arguments}: {said}");
    }
    // The authority warns of its closed accounts, and the code of both services announces the start.
    for (filter, expected) in [
        ("off,quorate_server=debug", [true, true]),
        ("off,quorate_server::authority=debug", [true, false]),
        ("quorate_server::authority=debug,quorate_server=off", [true, false]),
        ("off,quorate_server::commands=info", [false, true]),
    ] {
        let log = serve(folder, &format!("--name a --store s --log {filter}"));
        let found =
            ["jobs with noise are rejected", "authority started"].map(|words| log.contains(words));
        assert_eq!(found, expected, "{filter}: {log}");
    }
}
