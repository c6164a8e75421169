//! Runs the commands of `docs/verify.md` on a real deployment, and follows the logs through a restore.

use std::path::Path;

use serde_json::Value;

use super::{PROGRAM, ProcessDeployment, isolated_command, text};

const MANUAL: &str = include_str!("../../../docs/verify.md");
const NOISE: &str = "rounds = 2\nmax_abs = 1000\n[privacy]\ndata_set = \"accounts\"\nepsilon = 3.0\ndelta = 1e-6\n\
    clip = 10.0\nnoise_multiplier = 8.0\n";

fn list_blocks(language: &str) -> Vec<&'static str> {
    let fence = format!("\n```{language}\n");
    MANUAL.split(fence.as_str()).skip(1).map(|rest| rest.split_once("\n```").unwrap().0).collect()
}

fn run_shell(world: &ProcessDeployment, script: &str) -> String {
    let folder = Path::new(PROGRAM).parent().unwrap().display();
    let path = format!("{folder}:{}", std::env::var("PATH").unwrap_or_default());
    let mut shell = isolated_command("sh");
    let done = shell
        .args(["-e", "-c", script])
        .current_dir(world.folder())
        .env("PATH", path)
        .output()
        .unwrap();
    assert!(done.status.success(), "{script}\n{}{}", text(&done.stdout), text(&done.stderr));
    text(&done.stdout)
}

fn run_job(world: &ProcessDeployment, title: &str) {
    let (job, data) =
        (world.create_sum(title, 3, NOISE), world.write("data.csv", "1,2,3\n4,5,6\n"));
    let banks = ["bank-1", "bank-2", "bank-3"]
        .map(|name| (name, world.spawn(name, &data, &["--job", &job])));
    for (name, mut bank) in banks {
        assert!(bank.ends(), "{}", world.log(name));
    }
}

/// Returns the exit status, and the check of each finding.
fn verify(world: &ProcessDeployment) -> (i32, Vec<String>, Value) {
    let done = world.attempt("verify logs --policy policy.txt --store bank-1 --json");
    let report: Value = serde_json::from_slice(&done.stdout).unwrap();
    let findings = report["findings"].as_array().unwrap().iter();
    let mut checks: Vec<String> =
        findings.map(|own| own["check"].as_str().unwrap().to_owned()).collect();
    checks.dedup();
    (done.status.code().unwrap(), checks, report)
}

#[test]
fn the_manual_answers_an_auditors_four_questions() {
    let mut world = ProcessDeployment::start();
    run_job(&world, "totals");
    world.write("anna", &world.run("token create anna --role operator --store auth-1"));
    world.run("party remove bank-3 --token anna");
    let printed: String =
        list_blocks("sh").into_iter().map(|block| run_shell(&world, block)).collect();
    for line in list_blocks("text")[0].lines() {
        assert!(printed.lines().any(|own| own == line), "{line}\n{printed}");
    }
    let is_removal = |line: &str| {
        line.split_whitespace().skip(1).take(3).eq(["party.removed", "bank-3", "anna"])
    };
    assert!(printed.lines().any(is_removal), "{printed}");
    assert!(
        std::fs::read_to_string(world.path("report.html"))
            .unwrap()
            .contains("<td>party.removed</td>")
    );
    assert_eq!(std::fs::read(world.path("event-1.cose")).unwrap()[..2], [0xd2, 0x84]);

    world.kill_all();
    assert_eq!(verify(&world).0, 0);
    run_shell(&world, "mv logs/auth-1/sets sets");
    let (status, checks, _) = verify(&world);
    assert_eq!((status, checks), (2, vec!["E7".to_owned()]));
    run_shell(&world, "mv sets logs/auth-1/sets; sed -i s/anna/bert/ logs/auth-1/events");
    let (status, checks, _) = verify(&world);
    assert_eq!((status, checks), (1, vec!["E11".to_owned()]));
}

#[test]
fn banks_continue_after_a_restore_and_the_auditor_sees_the_gap() {
    let mut world = ProcessDeployment::start();
    world.kill("agg");
    run_shell(&world, "cp -a agg copy");
    world.resume("agg", "--store agg");
    run_job(&world, "lost");
    world.kill("agg");
    run_shell(&world, "rm -r agg; cp -a copy agg");
    world.resume("agg", "--store agg");
    run_job(&world, "later");
    for block in &list_blocks("sh")[..2] {
        run_shell(&world, block);
    }
    let (status, checks, report) = verify(&world);
    assert!(status == 2 && checks.contains(&"E14".to_owned()), "{report}");
    for log in report["logs"].as_array().unwrap() {
        assert_eq!(log["cosigners"].as_object().unwrap().len(), 3, "{log}");
    }
}
