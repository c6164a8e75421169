//! New keys, backups and restored copies of stores.

use std::path::Path;
use std::process::{Command, Stdio};

use quorate_tests::testbed::LoggedService;

use super::{ChildProcess, ProcessDeployment, fetch, quorate, text};

#[test]
fn a_job_continues_after_its_authority_gets_a_new_store_key() {
    let mut world = ProcessDeployment::start();
    let job = world.create("before", 2, 1);
    world.until(|| world.run("log --store auth-1").contains("job.approved"));
    for (name, digit) in [("old", "1"), ("new", "2"), ("other", "3")] {
        world.write(name, &digit.repeat(64));
    }
    let rekey = "store rekey --store auth-1";
    assert!(world.fail(&format!("{rekey} --new-key old")).contains("in use"));
    world.kill("auth-1");
    world.run(&format!("{rekey} --new-key old"));
    let files = |world: &ProcessDeployment| {
        let read = |name| std::fs::read(world.path("auth-1").join(name)).unwrap_or_default();
        [read("store.sqlite"), read("store.sqlite-wal")].concat()
    };
    let before = files(&world);
    let sealed: Vec<&[u8]> =
        before.windows(48).filter(|bytes| bytes.starts_with(b"qsealed1")).collect();
    assert!(!sealed.is_empty());

    assert!(world.fail(&format!("{rekey} --store-key other --new-key new")).contains("sealed"));
    world.fail(&format!("{rekey} --store-key old --new-key-command false"));
    assert!(world.fail(&format!("{rekey} --new-key new")).contains("give its current key"));
    assert!(
        world
            .fail(&format!("{rekey} --store-key old --new-key old"))
            .contains("equals the current")
    );
    assert_eq!(world.run("log --store auth-1 --kind store.rekeyed").lines().count(), 1);
    let fresh =
        format!("{rekey} --store-key old --new-key-command cat</proc/sys/kernel/random/uuid");
    assert!(world.fail(&fresh).contains("a different key"));
    let mut without_shell = super::isolated_command(super::test_program());
    without_shell.current_dir(world.folder()).env("PATH", "/nowhere").args(rekey.split(' '));
    let commands = ["--key-command", "/bin/cat old", "--new-key-command", "/bin/cat new"];
    assert!(without_shell.args(commands).status().unwrap().success());
    assert!(!files(&world).windows(48).any(|bytes| sealed.contains(&bytes)));
    assert!(world.fail(&format!("{rekey} --store-key old --new-key other")).contains("sealed"));

    world.resume("auth-1", "--store auth-1 --store-key new");
    let data = world.write("d.csv", "1,2,3\n");
    assert!(
        ["a", "b"]
            .map(|name| world.spawn(name, &data, &["--job", &job]))
            .iter_mut()
            .all(ChildProcess::ends)
    );
    assert!(world.run(&format!("job result {job}")).contains("sum: [2,4,6]"));
}

#[test]
fn the_command_of_the_timer_writes_a_backup_that_recovers_the_authority() {
    let mut world = ProcessDeployment::start();
    let reader = world.run("backup --make-key reader.key");
    world.kill("auth-1");
    world.resume("auth-1", &format!("--store auth-1 --backup-to {}", reader.trim()));
    let unit = include_str!("../../deb/quorate-backup@.service");
    let command =
        unit.lines().find_map(|line| line.strip_prefix("ExecStart=/usr/bin/quorate ")).unwrap();
    let command = command.replace("/var/lib/quorate/authority-%i", "auth-1");
    let command = command.replace("/var/lib/quorate-backups/authority-%i", "backups");

    assert!(world.fail("backup --store auth-1 --out reader.key").contains("is not a backup"));
    // A backup that cannot be written must not silence the alert.
    world.fail(&command);
    let metrics = || fetch(&world.authority, "GET", "/metrics", "").unwrap();
    assert!(metrics().contains("quorate_backup_exists 0"));
    let folder = world.path("backups");
    std::fs::create_dir(&folder).unwrap();
    world.run(&command);
    assert!(metrics().contains("quorate_backup_exists 1"));
    let files: Vec<_> =
        std::fs::read_dir(folder).unwrap().map(|file| file.unwrap().file_name()).collect();
    assert_eq!(files.len(), 1);
    world.run(&format!(
        "authority recover --store anew --identity reader.key --backup backups/{}",
        files[0].display()
    ));
    assert!(world.run("log --store anew").lines().next().unwrap().contains("the log starts again"));
}

#[test]
fn a_restored_aggregator_names_the_jobs_that_cannot_resume() {
    let mut world = ProcessDeployment::start();
    let file = "title = 't'\nmax_parties = 2\nquorum = 2\nround_timeout_seconds = 10\n[sum]\ndim = 2\nmax_abs = 9999\nrounds = 5000\n";
    world.write("job.toml", file);
    let job = world.run("job create job.toml").trim().to_owned();
    let data = world.write("d.csv", &(0..5000).map(|row| format!("{row},1\n")).collect::<String>());
    let _parties = ["a", "b"].map(|name| world.spawn(name, &data, &["--job", &job]));
    let opened = |world: &ProcessDeployment| world.status(&job)["opened"].as_u64().unwrap();
    world.until(|| opened(&world) > 1);
    world.run("store backup --store agg --out copy");
    let copied = opened(&world);
    world.until(|| opened(&world) > copied + 5);
    let is_reported = |world: &ProcessDeployment, store: &str| {
        let found = text(&world.attempt(&format!("doctor --store {store}")).stdout);
        found.contains(&format!("ROUNDS_FORGOTTEN: a party of job {job}"))
    };
    assert!(!is_reported(&world, "agg"));
    world.kill("agg");
    world.resume("agg", "--store copy");
    // A copy that was made in the middle of an opening ends the job before a party asks.
    world.until(|| is_reported(&world, "copy") || !world.status(&job)["outcome"].is_null());
    world.until(|| !world.status(&job)["outcome"].is_null());
    let shown = world.run(&format!("job show {job}"));
    assert!(shown.contains("older copy") && shown.contains("create the job again"), "{shown}");
    world.until(|| !is_reported(&world, "copy"));
}

#[test]
fn the_doctor_reports_a_party_that_is_ahead_of_the_store() {
    let world = ProcessDeployment::start();
    let job = world.create("t", 2, 9);
    let is_reported = |known: u32| {
        // The answer is not text; only its effect matters.
        drop(fetch(&world.aggregator, "GET", &format!("/v1/jobs/{job}/view?results={known}"), ""));
        text(&world.attempt("doctor --store agg").stdout).contains("ROUNDS_FORGOTTEN")
    };
    assert!(!is_reported(0) && is_reported(4));
    world.run(&format!("job cancel {job}"));
    assert!(!is_reported(4));
}

/// Tests that need other programs.
mod external {
    use quorate_tests::{Bucket, Postgres};

    use super::*;

    #[test]
    fn systemd_accepts_the_backup_units() {
        let (from, dir) =
            (Path::new(env!("CARGO_MANIFEST_DIR")).join("deb"), tempfile::tempdir().unwrap());
        let mut verify = Command::new("systemd-analyze");
        verify.args(["verify", "--man=no"]);
        for kind in ["service", "timer"] {
            let unit =
                std::fs::read_to_string(from.join(format!("quorate-backup@.{kind}"))).unwrap();
            let instance = dir.path().join(format!("quorate-backup@main.{kind}"));
            std::fs::write(&instance, unit.replace("/usr/bin/quorate", crate::test_program()))
                .unwrap();
            verify.arg(instance);
        }
        let Ok(done) = verify.output() else {
            return quorate_tests::unchecked("backup units", "systemd-analyze is not installed");
        };
        let said = text(&done.stderr);
        assert!(done.status.success() && !said.contains("quorate-backup"), "{said}");
    }

    #[test]
    fn a_shared_store_keeps_its_identity_and_its_tokens_under_a_new_key() {
        let (world, bucket, database) =
            (ProcessDeployment::start(), Bucket::start(), Postgres::common());
        world.write("old", &"1".repeat(64));
        world.write("new", &"2".repeat(64));
        let shared = |arguments: &str| {
            let mut command = quorate();
            command.args(arguments.split(' ')).args([
                "--store",
                "node",
                "--vectors",
                &bucket.url(),
            ]);
            command.env("QUORATE_DATABASE", &database).envs(bucket.settings());
            command.current_dir(world.folder()).stderr(Stdio::null());
            command
        };
        let start = |key: &str| {
            let role = format!(
                "aggregator --listen 127.0.0.1:0 --authority {} --store-key {key}",
                world.authority
            );
            let running = LoggedService::start(&mut shared(&role), &world.log_path("node")).ok()?;
            let mut verify = None;
            world.until(|| {
                let about = fetch(&running.url(), "GET", "/v1/aggregator", "").unwrap();
                verify = serde_json::from_str::<serde_json::Value>(&about)
                    .unwrap()
                    .get("verify")
                    .cloned();
                verify.is_some()
            });
            Some((running, verify))
        };
        let (running, before) = start("old").unwrap();
        world.run("token create anna --role observer --store node");
        assert!(world.fail("backup --store node --out b.age").contains("back up PostgreSQL"));
        let early = shared("store rekey --store-key old --new-key new");
        let early: Vec<_> = early
            .get_args()
            .map(|word| if word == "node" { "other".as_ref() } else { word })
            .collect();
        let early = quorate()
            .args(early)
            .env("QUORATE_DATABASE", &database)
            .envs(bucket.settings())
            .current_dir(world.folder())
            .output();
        assert!(text(&early.unwrap().stderr).contains("stop all aggregators"));
        drop(running);
        assert!(
            shared("store rekey --store-key old --new-key new").output().unwrap().status.success()
        );
        assert!(start("old").is_none());
        let (_running, after) = start("new").unwrap();
        assert_eq!(before, after);
        assert!(world.run("token list --person operator --store node").contains("anna"));
        assert!(world.run("log --store node --person anna").contains("token.created"));
    }
}
