//! Tests `--key-command` with SoftHSM, by the commands of the manual.

use std::process::Command;

use quorate_tests::testbed::isolated_command;

use super::super::{ProcessDeployment, test_program};
use super::{ChildProcess, text};

const MODULE: &str = "/usr/lib/softhsm/libsofthsm2.so";

#[test]
fn an_authority_starts_only_with_the_key_that_its_hsm_decrypts() {
    let page = include_str!("../../../../docs/operations.md");
    let (_, section) = page.split_once("### Keep the store key in an HSM").unwrap();
    let mut blocks = section.split("```sh\n").skip(1).map(|rest| rest.split("```").next().unwrap());
    let (prepare, start) = (blocks.next().unwrap(), blocks.next().unwrap());

    let mut world = ProcessDeployment::start();
    let job = world.create("sealed", 2, 1);
    world.until(|| world.run("log --store auth-1").contains("job.approved"));
    world.kill("auth-1");
    let folder = world.folder().to_owned();
    let config =
        world.write("softhsm.conf", &format!("directories.tokendir = {}/hsm", folder.display()));
    // `quorate` stands for the program, with further flags, and with this search path for `sh`.
    let flags =
        format!("--enrolment open --listen {}", world.authority.trim_start_matches("http://"));
    let shell = |script: &str, pin: &str, path: &str| -> Command {
        let quorate = test_program();
        let program = format!("quorate() {{ PATH={path} exec '{quorate}' \"$@\" {flags}; }}");
        let mut command = isolated_command("bash");
        command.args(["-euo", "pipefail", "-c", &format!("{program}\n{script}")]);
        command.env("SOFTHSM2_CONF", &config).envs([("MODULE", MODULE), ("PIN", pin)]);
        command.current_dir(&folder);
        command
    };
    let token =
        "mkdir hsm; softhsm2-util --init-token --free --label quorate --so-pin 5678 --pin $PIN";
    let script = format!("{token}\n{prepare}echo \"HSM='$HSM'\" >variables");
    let prepared = shell(&script, "1234", "").output().unwrap();
    assert!(prepared.status.success(), "{}", text(&prepared.stderr));
    let start = format!(". ./variables\n{start}");
    world.serve_command("auth-1", &mut shell(&start, "1234", "/usr/bin"));
    world.kill("auth-1");

    assert!(
        world
            .fail(&format!("authority --name auth-1 --store auth-1 {flags}"))
            .contains("are sealed")
    );
    let denied = shell(&start, "0000", "/usr/bin").output().unwrap();
    let error = text(&denied.stderr);
    assert!(!denied.status.success() && error.contains("--key-command failed"), "{error}");
    assert!(error.contains("CKR_PIN_INCORRECT"), "{error}");

    // Without a shell, as in the image.
    world.serve_command("auth-1", &mut shell(&start, "1234", "/nowhere"));
    let data = world.write("d.csv", "1,2,3\n");
    let mut parties = ["a", "b"].map(|name| world.spawn(name, &data, &["--job", &job]));
    assert!(parties.iter_mut().all(ChildProcess::ends));
    assert!(world.run(&format!("job result {job}")).contains("sum: [2,4,6]"));
}
