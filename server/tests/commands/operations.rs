//! Tests what operators see when a setting, a file or a store is wrong.

use quorate_tests::testbed::{Testbed, find_free_port, isolated_command, text, wait_until};

use super::{ProcessDeployment, fetch, test_program};

#[test]
fn a_service_warns_about_an_ambiguous_retention_period() {
    let world = ProcessDeployment::start_with(&["--retain", "3m"]);
    let log = world.log("agg");
    assert!(log.contains("is ambiguous") && log.contains("`3min` or `3months`"), "{log}");
}

#[test]
fn an_authority_warns_about_the_name_of_the_aggregators_log() {
    let mut world = Testbed::new(test_program());
    for (name, is_warned) in [("aggregator", true), ("auth-1", false)] {
        let url = world.serve(name, &format!("authority --name {name} --store {name}"));
        // The service answers only after it has checked its name.
        fetch(&url, "GET", "/healthz", "").unwrap();
        let log = world.log(name);
        assert_eq!(log.contains("cannot prove this authority's jobs"), is_warned, "{log}");
    }
}

#[test]
fn a_party_answers_health_checks() {
    let world = ProcessDeployment::start();
    let (job, port) = (world.create("totals", 3, 1), find_free_port().to_string());
    let data = world.write("data.csv", "1,2,3\n");
    let _party = world.spawn("bank-1", &data, &["--job", &job, "--health-port", &port]);
    let get =
        |path| fetch(&format!("http://127.0.0.1:{port}"), "GET", path, "").unwrap_or_default();
    world.until(|| get("/metrics").contains("quorate_party_events_total{event=\"joined\"} 1"));
    assert!(get("/healthz").ends_with("ok\n") && get("/readyz").ends_with("ready\n"));
}

#[test]
fn a_backup_of_another_key_is_rejected() {
    let world = ProcessDeployment::start();
    let reader = world.run("backup --make-key reader.key");
    let made = world.attempt(&format!("backup --store auth-1 --out b.age --to {}", reader.trim()));
    let note = text(&made.stderr);
    let key = &note.split_once("--signer ").unwrap().1[..64];
    let recover = "authority recover --backup b.age --identity reader.key";
    let said = world.fail(&format!("{recover} --store a --signer agg/operator.token"));
    assert!(
        said.contains(&format!("made with the key {key}")) && !world.path("a").exists(),
        "{said}"
    );
    world.run(&format!("{recover} --store a --signer {key}"));
    world.run(&format!("{recover} --store b --signer auth-1/operator.token"));
}

#[test]
fn doctor_reports_a_store_that_accepts_no_writes() {
    let mut world = Testbed::new(test_program());
    // A limit on file sizes stands in for a full disk. Its signal must not end the service, and the pipe exempts the log.
    let script = r#"trap '' XFSZ; echo $$ >pid; exec "$0" "$@" > >(cat) 2>&1"#;
    let mut command = isolated_command("bash");
    command.args(["-c", script, test_program(), "authority", "--name", "a", "--store", "a"]);
    command.args(["--enrolment", "open"]).current_dir(world.folder());
    world.serve_command("a", &mut command);
    world.run("doctor --store a");
    let pid = std::fs::read_to_string(world.path("pid")).unwrap();
    let mut limit = isolated_command("prlimit");
    assert!(limit.args(["--pid", pid.trim(), "--fsize=1:"]).status().unwrap().success());
    let found = world.fail("doctor --store a");
    assert!(found.contains("STORE_UNAVAILABLE"), "{found}");
}

/// Returns the status and the text of an answer.
fn get_with_token(url: &str, token: &str) -> (u16, String) {
    use std::io::{Read as _, Write as _};
    let (address, path) = url.trim_start_matches("http://").split_once('/').unwrap();
    let mut stream = std::net::TcpStream::connect(address).unwrap();
    let request = format!(
        "GET /{path} HTTP/1.0\r\nhost: localhost\r\nauthorization: Bearer {}\r\n\r\n",
        token.trim()
    );
    stream.write_all(request.as_bytes()).unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    (answer.split(' ').nth(1).unwrap().parse().unwrap(), answer)
}

#[test]
fn a_backup_from_before_a_rotation_does_not_count() {
    let mut world = ProcessDeployment::start();
    let reader = world.run("backup --make-key reader.key");
    let back_up = format!("backup --store auth-1 --out b.age --to {}", reader.trim());
    let check = |world: &ProcessDeployment, exists: bool| {
        let found = text(&world.attempt("doctor --store auth-1").stdout);
        assert_eq!(found.contains("NO_BACKUP"), !exists, "{found}");
        let metrics = fetch(&world.authority, "GET", "/metrics", "").unwrap();
        assert!(
            metrics.contains(&format!("\nquorate_backup_exists {}", u8::from(exists))),
            "{metrics}"
        );
    };
    world.run(&back_up);
    check(&world, true);
    world.kill("auth-1");
    world.run("authority rotate --store auth-1");
    world.resume("auth-1", "--store auth-1");
    check(&world, false);
    world.run(&back_up);
    check(&world, true);
}

#[test]
fn a_deleted_job_and_the_job_of_another_creator_get_the_same_answer() {
    let mut world = ProcessDeployment::start();
    let job = world.create("deleted", 2, 1);
    world.close("agg");
    for name in ["anna", "ben"] {
        world.write(name, &world.run(&format!("token create {name} --role creator --store agg")));
    }
    let show = |name: &str| world.fail(&format!("job show {job} --token {name}"));
    let while_it_exists = show("ben");
    let operator = "--token agg/operator.token";
    world.run(&format!("job cancel {job} {operator}"));
    world.until(|| world.attempt(&format!("job delete {job} --yes {operator}")).status.success());
    assert_eq!(show("ben"), while_it_exists);
    assert!(show("anna").contains("the job was deleted"));
}

#[test]
fn job_commands_accept_the_store_of_the_aggregator() {
    let mut world = ProcessDeployment::start();
    let job = world.create("listed", 2, 1);
    world.close("agg");
    world.fail("job list");
    assert!(world.run("job list --store agg").contains("listed"));
    assert!(world.run(&format!("job show {job} --store agg")).contains("listed"));
    assert!(world.fail("job list --store auth-1").contains("only an aggregator"));
}

#[test]
fn an_error_does_not_repeat_a_long_toml_file() {
    let world = ProcessDeployment::start();
    let long = "x".repeat(100_000);
    let lines = "x\\n".repeat(50_000);
    for file in [long.clone(), format!("{long} = 1"), format!("\"{lines}\" = 1")] {
        world.write("long.toml", &file);
        for command in ["job create long.toml", "aggregator --config long.toml"] {
            let said = world.fail(command);
            assert!(
                said.len() < 5000 && said.contains("long.toml"),
                "{command}: {} bytes",
                said.len()
            );
        }
    }
}

/// Tests that need other programs.
mod external {
    use quorate_tests::{Bucket, Postgres};

    use super::*;

    #[test]
    fn metrics_doctor_and_job_show_name_the_part_that_is_down() {
        let (postgres, mut bucket, mut world) =
            (Postgres::start(), Bucket::start(), Testbed::new(test_program()));
        let authority = world.authority("a").serve();
        let mut command = world.command(&format!("aggregator --store agg --authority {authority}"));
        let database = postgres.database();
        command.args(["--database", &database, "--vectors", &bucket.url()]);
        let url = world.serve_command("agg", command.envs(bucket.settings()));
        let collector = world.run("token create prometheus --role metrics --store agg");
        let creator = world.run("token create anna --role creator --store agg");
        let metrics = format!("{url}/metrics");
        let shows = |line: &str| get_with_token(&metrics, &collector).1.contains(line);
        wait_until("a working store", || shows("\nquorate_store_up 1"));

        postgres.stop();
        assert!(shows("\nquorate_store_up 0"));
        assert_eq!(get_with_token(&metrics, &creator).0, 503);
        let found = world.fail("doctor --store agg");
        assert!(found.contains("STORE_UNAVAILABLE") && found.contains("PostgreSQL"), "{found}");
        // The server has removed its socket.
        assert!(
            found.contains("No such file or directory") && !found.contains("bucket"),
            "{found}"
        );
        postgres.resume();
        wait_until("a working store", || shows("\nquorate_store_up 1"));

        world.write("anna.token", &creator);
        world.write("sum.toml", include_str!("../../../docs/examples/sum.toml"));
        let caller = format!("--token anna.token --aggregator {url}");
        let job = world.run(&format!("job create sum.toml {caller}"));
        let show = || world.run(&format!("job show {} {caller}", job.trim()));
        assert!(!show().contains("bucket"));
        bucket.stop();
        wait_until("the outage", || show().contains("the aggregator cannot use its bucket: "));
        let found = world.fail("doctor --store agg");
        assert!(found.contains("the bucket") && !found.contains("PostgreSQL"), "{found}");
        bucket.resume();
        wait_until("the bucket's return", || !show().contains("bucket"));

        let forbid_writes = "ALTER ROLE postgres SET default_transaction_read_only = on;
            SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'quorate'";
        crate::external::run_sql(&database, forbid_writes);
        let found = world.fail("doctor --store agg");
        assert!(found.contains("PostgreSQL") && found.contains("read-only transaction"), "{found}");

        // A replica's folder has no database of its own, which is no loss.
        world.kill("agg");
        let found = world.fail("doctor --store agg");
        assert!(found.contains("NOT_RUNNING") && !found.contains("STORE_CLOSED"), "{found}");
    }

    #[test]
    fn the_renewal_that_doctor_prints_keeps_tokens_valid() {
        let mut world = Testbed::new(test_program());
        let shell = |world: &Testbed, line: &str| {
            let done = isolated_command("sh")
                .args(["-c", line])
                .current_dir(world.folder())
                .output()
                .unwrap();
            assert!(done.status.success(), "{line}: {}", text(&done.stderr));
        };
        let create = "openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -days 5 -subj /CN=a \
                      -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=critical,CA:FALSE";
        shell(&world, create);
        world.serve("a", "authority --name a --store a --tls-cert cert.pem --tls-key key.pem");
        world.write("token", &world.run("token create ana --role operator --store a"));
        let found = world.fail("doctor --store a");
        let remedy = found.lines().find(|line| line.contains("keep the same key")).unwrap();
        shell(&world, remedy.split('`').nth(1).unwrap());
        wait_until("the renewal", || world.log("a").contains("reloaded the certificate"));
        world.run("token list --token token");
        assert!(!world.log("a").contains("another root"));
        shell(&world, create);
        wait_until("the warning", || world.log("a").contains("another root"));
        world.run("token list --token token");
        assert!(world.fail("doctor --store a").contains("CERTIFICATE_REJECTED"));
    }
}
