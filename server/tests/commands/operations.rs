//! Tests what operators see when a setting, a file or a store is wrong.

use quorate_tests::testbed::{Testbed, isolated_command};

use super::{PROGRAM, ProcessDeployment, fetch};

#[test]
fn a_service_warns_about_an_ambiguous_retention_period() {
    let world = ProcessDeployment::start_with(&["--retain", "3m"]);
    let log = world.log("agg");
    assert!(log.contains("is ambiguous") && log.contains("`3min` or `3months`"), "{log}");
}

#[test]
fn doctor_reports_a_store_that_accepts_no_writes() {
    let mut world = Testbed::new(PROGRAM);
    // A limit on file sizes stands in for a full disk. Its signal must not end the service.
    let script = r#"trap '' XFSZ; echo $$ >pid; exec "$0" "$@""#;
    let mut command = isolated_command("sh");
    command.args(["-c", script, PROGRAM, "authority", "--name", "a", "--store", "a"]);
    command.current_dir(world.folder());
    world.serve_command("a", &mut command);
    world.run("doctor --store a");
    let pid = std::fs::read_to_string(world.path("pid")).unwrap();
    let mut limit = isolated_command("prlimit");
    assert!(limit.args(["--pid", pid.trim(), "--fsize=1:"]).status().unwrap().success());
    let found = world.fail("doctor --store a");
    assert!(found.contains("STORE_UNAVAILABLE"), "{found}");
}
