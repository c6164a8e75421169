//! Credentials in stores that were restored from a copy.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Command, Stdio};

use quorate_authority::encrypted;
use quorate_client::api::Hex32;
use quorate_client::party::{Party, PartyConfig};
use quorate_runtime::internal::StoreSnapshot;

use super::{ChildProcess, ProcessDeployment, quorate, text};

/// Creates an operator's token in a file of its name.
fn create(world: &ProcessDeployment, name: &str, by: &str) {
    world.write(name, &world.run(&format!("token create {name} --role operator {by}")));
}

fn run_shell(world: &ProcessDeployment, script: &str) {
    let mut shell = Command::new("sh");
    assert!(shell.args(["-ec", script]).current_dir(world.folder()).status().unwrap().success());
}

fn is_suspended(world: &ProcessDeployment, token: &str) -> bool {
    let done = world.attempt(&format!("token list --token {token}"));
    let is_suspended = text(&done.stderr).contains("TOKEN_SUSPENDED");
    assert_ne!(done.status.success(), is_suspended, "{}", text(&done.stderr));
    is_suspended
}

#[test]
fn tokens_in_a_backup_work_only_after_an_operator_keeps_them() {
    let mut world = ProcessDeployment::start();
    world.close("agg");
    create(&world, "anna", "--store agg");
    create(&world, "bert", "--store agg");
    world.run("store backup --store agg --out copy");
    assert!(!world.path("copy/operator.token").exists());
    world.run("token revoke anna --store agg");
    world.kill("agg");
    world.resume("agg", "--store copy");
    assert!(is_suspended(&world, "anna") && is_suspended(&world, "bert"));
    assert!(world.fail("doctor --store copy").contains("TOKENS_SUSPENDED"));
    world.fail("token keep anna --token anna");
    world.fail("token keep anna betr --store copy");
    world.run("token keep bert --store copy");
    world.kill("agg");
    world.resume("agg", "--store copy");
    assert!(is_suspended(&world, "anna") && !is_suspended(&world, "bert"));
    assert_eq!(world.run("token list --store copy").matches("SUSPENDED").count(), 1);
    assert_eq!(world.run("log --store copy --kind store.restored,token.kept").lines().count(), 2);
}

#[test]
fn a_token_fetches_one_file_that_restores_the_aggregator() {
    let mut world = ProcessDeployment::start();
    let (job, data) = (world.create("kept", 2, 1), world.write("d.csv", "1,2,3\n"));
    let mut parties = ["a", "b"].map(|name| world.spawn(name, &data, &["--job", &job]));
    assert!(parties.iter_mut().all(ChildProcess::ends));
    let [reader, thief] =
        ["reader", "thief"].map(|key| world.run(&format!("backup --make-key {key}")));
    world.close("agg");
    create(&world, "anna", "--store agg");
    let back_up = "backup --token anna --out agg.age";
    assert!(world.fail(back_up).contains("list no backup recipient"));
    world.kill("agg");
    world.resume("agg", &format!("--store agg --backup-to {}", reader.trim()));
    assert!(
        world.fail(&format!("{back_up} --to {}", thief.trim())).contains("BACKUP_READER_UNKNOWN")
    );
    // This name exceeds the 100 bytes of a tar header, as those of chunks do.
    let vector = format!("blobs/{}", "v".repeat(130));
    world.write(&format!("agg/{vector}"), "values");
    world.run(back_up);
    assert_eq!(world.run("log --store agg --kind backup --person anna").lines().count(), 1);
    run_shell(&world, "! ls -d agg/copying-* 2>/dev/null");
    world.kill("agg");

    let archive = encrypted::open(&world.path("agg.age"), &world.path("reader")).unwrap();
    std::fs::write(world.path("agg.tar"), &*archive).unwrap();
    run_shell(
        &world,
        &format!("mkdir copy; tar xf agg.tar -C copy; cmp agg/{vector} copy/{vector}"),
    );
    assert_eq!(world.path("copy").read_dir().unwrap().count(), 2, "only rows and vectors");
    world.run("store restored --store copy");
    world.resume("agg", "--store copy");
    assert!(is_suspended(&world, "anna"));
    assert!(
        world
            .run(&format!("job result {job} --token copy/operator.token"))
            .contains("sum: [2,4,6]")
    );
}

#[tokio::test]
async fn an_aggregator_makes_one_backup_at_a_time_and_of_limited_size() {
    let mut world = ProcessDeployment::start();
    let reader = world.run("backup --make-key reader");
    let back_up = format!("backup --store agg --out agg.age --to {}", reader.trim());
    let running = StoreSnapshot::take(&world.path("agg")).await.unwrap();
    for second in [back_up.as_str(), "store backup --store agg --out copy"] {
        assert!(world.fail(second).contains("another backup is running"));
    }
    std::fs::File::create(world.path("agg/blobs/sparse")).unwrap().set_len(250 << 20).unwrap();
    assert!(world.fail(&back_up).contains("has 251 MiB, and a backup file holds at most 250 MiB"));
    world.kill("agg");
    assert!(running.dir().exists());
    world.resume("agg", "--store agg");
    assert!(!running.dir().exists() && !world.path("agg.age").exists());
}

/// Returns a job of two parties whose vectors need files, and such a vector.
fn create_long_sum(world: &ProcessDeployment) -> (String, std::path::PathBuf) {
    world.create("ready", 2, 1);
    world.write(
        "long.toml",
        "title = 'long'\nmax_parties = 2\nquorum = 2\n[sum]\ndim = 140000\nmax_abs = 9\n",
    );
    let (job, data) = (world.run("job create long.toml"), "1,".repeat(139_999) + "1\n");
    (job.trim().to_owned(), world.write("d.csv", &data))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_needs_the_uploads_of_a_running_job() {
    let world = ProcessDeployment::start();
    let (job, data) = create_long_sum(&world);
    let config = PartyConfig::new("late", &world.aggregator, world.path("late")).unwrap();
    let late = Party::connect(config.authority(&world.authority)).await.unwrap();
    late.set_seen_alone(true);
    late.enter(job.parse::<Hex32>().unwrap().into()).await.unwrap();
    let _party = world.spawn("a", &data, &["--job", &job]);
    world.until(|| world.said("a", "submitted"));
    world.run("store backup --store agg --out whole");
    run_shell(&world, "rm -r agg/blobs/*/up");
    let said = world.fail("store backup --store agg --out copy");
    assert!(said.contains(&format!("`upload` of job {job} is missing")), "{said}");
    world.run(&format!("job cancel {job}"));
    world.run("store backup --store agg --out copy");
}

#[test]
fn a_moved_aggregator_needs_a_review_only_if_it_lacks_a_revocation() {
    let mut world = ProcessDeployment::start();
    let job = world.create("waiting", 2, 1);
    world.close("agg");
    ["anna", "bert"].iter().for_each(|name| create(&world, name, "--store agg"));
    world.kill("agg");
    run_shell(&world, "cp -a agg moved; cp -a agg old");
    world.resume("agg", "--store moved");
    assert!(!world.run(&format!("job show {job} --token anna")).contains("suspended"));

    // The authority gets this position only after the aggregator's restart.
    world.kill("auth-1");
    let mut revoke = super::quorate();
    revoke.args(["token", "revoke", "anna", "--store"]).arg(world.path("moved"));
    let done = revoke.output().unwrap();
    let said = super::text(&done.stderr);
    assert!(done.status.success() && said.contains("until every authority is back"), "{said}");
    assert!(world.run(&format!("job show {job} --token bert")).contains("for authority auth-1"));
    world.kill("agg");
    world.resume("auth-1", "--store auth-1");
    world.resume("agg", "--store moved");
    assert!(!is_suspended(&world, "bert"));
    world.kill("agg");
    world.resume("agg", "--store old");
    assert!(is_suspended(&world, "anna") && is_suspended(&world, "bert"));

    world.run("token revoke bert --store old");
    world.kill("agg");
    run_shell(&world, "cp -a old again");
    world.resume("agg", "--store again");
    assert!(is_suspended(&world, "anna"), "a move ends no earlier suspension");
    assert!(world.run(&format!("job show {job} --store again")).contains("suspended"));
}

#[test]
fn a_snapshot_of_an_unconfirmed_move_revives_no_token() {
    let mut world = ProcessDeployment::start();
    world.create("ready", 2, 1);
    world.close("agg");
    create(&world, "anna", "--store agg");
    ["agg", "auth-1"].iter().for_each(|name| world.kill(name));
    run_shell(&world, "cp -a agg moved");
    world.resume("agg", "--store moved");
    world.run("token keep --all --store moved");
    world.kill("agg");
    run_shell(&world, "cp -a moved snapshot");
    world.resume("auth-1", "--store auth-1");
    world.resume("agg", "--store moved");
    world.run("token revoke anna --store moved");
    world.kill("agg");
    run_shell(&world, "rm -f moved/store.sqlite-*; cp snapshot/store.sqlite* moved");
    let start =
        format!("aggregator --listen 127.0.0.1:0 --authority {} --store moved", world.authority);
    assert!(world.fail(&start).contains("STORE_ROLLED_BACK"));
    world.resume("agg", "--store moved");
    assert!(is_suspended(&world, "anna"));
}

#[test]
fn a_lost_sum_fails_every_backup_until_its_job_is_deleted() {
    let mut world = ProcessDeployment::start();
    let (job, data) = create_long_sum(&world);
    let mut parties = ["a", "b"].map(|name| world.spawn(name, &data, &["--job", &job]));
    assert!(parties.iter_mut().all(ChildProcess::ends));
    world.run("store backup --store agg --out whole");
    world.kill("agg");
    run_shell(&world, "rm -r agg/blobs/*/results; cp -a agg cut");
    assert!(world.fail("store restored --store cut").contains("is incomplete"));
    world.resume("agg", "--store agg");
    assert!(world.fail(&format!("job result {job}")).contains("STORE_DAMAGED"));
    assert!(world.fail("doctor --store agg").contains("STORE_DAMAGED"));
    assert!(world.fail("doctor --store whole").contains("NOT_RUNNING"));
    run_shell(&world, "rm whole/store.sqlite*");
    assert!(world.fail("authority recover --store whole").contains("not an authority's"));
    let reader = world.run("backup --make-key reader");
    let back_up = format!("backup --store agg --out agg.age --to {}", reader.trim());
    for command in [back_up.as_str(), "store backup --store agg --out copy"] {
        assert!(world.fail(command).contains(&format!("round 0 of job {job} is missing")));
    }
    assert!(!world.path("copy").exists());
    world.run(&format!("job delete {job} --yes"));
    world.run(&back_up);
}

#[test]
fn no_backup_replaces_another_or_copies_a_moved_store() {
    let world = ProcessDeployment::start();
    let reader = world.run("backup --make-key reader");
    run_shell(&world, "mkdir backups");
    for store in ["auth-1", "agg", "auth-1", "agg"] {
        world.run(&format!("backup --store {store} --out-dir backups --to {}", reader.trim()));
    }
    assert_eq!(std::fs::read_dir(world.path("backups")).unwrap().count(), 4);
    world.write("agg/moved", "");
    assert!(world.fail("store backup --store agg --out copy").contains("moved to PostgreSQL"));
}

#[test]
fn a_finished_job_opens_after_the_authority_and_the_party_have_rotated() {
    let mut world = ProcessDeployment::start();
    let (job, data) = (world.create("sum", 2, 1), world.write("d.csv", "1,2,3\n"));
    let take_part = |world: &ProcessDeployment, name| world.spawn(name, &data, &["--job", &job]);
    assert!(["a", "b"].map(|name| take_part(&world, name)).iter_mut().all(ChildProcess::ends));
    world.kill("auth-1");
    world.run("authority rotate --store auth-1");
    world.resume("auth-1", "--store auth-1");
    assert!(take_part(&world, "a").ends(), "{}", world.log("a"));
    world.run("key rotate --store a");
    assert!(take_part(&world, "a").ends(), "{}", world.log("a"));
}

#[test]
fn neither_a_random_key_nor_a_lost_database_replaces_an_authority() {
    let mut world = ProcessDeployment::start();
    let reader = world.run("backup --make-key reader");
    world.run(&format!("backup --store auth-1 --out auth.age --to {}", reader.trim()));
    world.kill("auth-1");
    let rotate = "authority rotate --store auth-1";
    let random = format!("{rotate} --key-command cat</proc/sys/kernel/random/uuid");
    assert!(world.fail(&random).contains("a different key each time"));
    world.run(rotate);
    run_shell(&world, "rm auth-1/store.sqlite*");
    let start = "authority --name auth-1 --store auth-1 --listen 127.0.0.1:0";
    assert!(world.fail(start).contains("store.sqlite is missing or empty"));
    world.run("authority recover --store auth-1 --backup auth.age --identity reader");
}

#[test]
fn a_copied_folder_loses_its_credentials_but_a_renamed_folder_does_not() {
    let mut world = ProcessDeployment::start();
    world.close("auth-1");
    create(&world, "anna", "--store auth-1");
    world.write("invitation", &world.run("invite bank --store auth-1"));
    world.kill("auth-1");
    run_shell(&world, "cp -a auth-1 copy; mv auth-1 renamed");
    world.resume("auth-1", "--store renamed");
    assert!(!is_suspended(&world, "anna"));
    world.kill("auth-1");
    run_shell(&world, "rm -r renamed; cp -a copy renamed");
    world.resume("auth-1", "--store renamed");
    assert!(is_suspended(&world, "anna"));
    let invitation = std::fs::read_to_string(world.path("invitation")).unwrap();
    let rejected = world.fail(&format!("join --store bank {}", invitation.trim()));
    assert!(rejected.contains("INVITATION_EXPIRED"), "{rejected}");
    world.run("token keep --all --store renamed");
    assert!(!is_suspended(&world, "anna"));
}

#[test]
fn an_operator_declares_a_restore_that_keeps_the_files() {
    let mut world = ProcessDeployment::start();
    world.close("agg");
    create(&world, "anna", "--store agg");
    world.kill("agg");
    world.resume("agg", "--store agg --rollback-guard guard");
    world.kill("agg");
    run_shell(&world, "cp -a agg snapshot");
    world.resume("agg", "--store agg --rollback-guard guard");
    world.run("token revoke anna --store agg");
    world.kill("agg");
    run_shell(&world, "cp snapshot/store.sqlite* agg");
    let start = format!(
        "aggregator --listen 127.0.0.1:0 --authority {} --store agg --rollback-guard guard",
        world.authority
    );
    assert!(world.fail(&start).contains("quorate store restored"));
    assert!(world.fail("store restored --store auth-1").contains("authority recover"));
    world.run("store restored --store agg --rollback-guard guard");
    world.resume("agg", "--store agg --rollback-guard guard");
    assert!(is_suspended(&world, "anna"));
}

#[test]
fn an_authority_on_a_snapshot_stops_before_it_releases_another_key() {
    let mut world = ProcessDeployment::start();
    let start_sum = |world: &ProcessDeployment, number: usize| {
        let job = world.create(&format!("sum {number}"), 3, 1);
        let start = |bank: usize| {
            let data = world.write(&format!("{bank}.csv"), &format!("{number},{bank},1\n"));
            world.spawn(&format!("bank-{bank}"), &data, &["--job", &job])
        };
        [0, 1, 2].map(start)
    };
    assert!(start_sum(&world, 1).iter_mut().all(super::ChildProcess::ends));
    world.kill("auth-1");
    run_shell(&world, "cp -a auth-1 snapshot");
    world.resume("auth-1", "--store auth-1");
    assert!(start_sum(&world, 2).iter_mut().all(super::ChildProcess::ends));
    world.kill("auth-1");
    run_shell(&world, "rm -f auth-1/store.sqlite-*; cp snapshot/store.sqlite* auth-1");
    world.resume("auth-1", "--store auth-1");
    let _parties = start_sum(&world, 3);
    world.until(|| world.said("auth-1", "quorate authority recover"));
    assert!((0..3).all(|bank| !world.said(&format!("bank-{bank}"), "submitted")));
    world.until(|| world.fail("doctor --store auth-1").contains("STORE_ROLLED_BACK"));
}

#[test]
fn a_party_that_is_behind_stops_before_a_job_counts_on_it() {
    let world = ProcessDeployment::start();
    let add = |job: &str, numbers: &str| {
        let data = world.write("d.csv", numbers);
        let mut parties = ["a", "b"].map(|name| world.spawn(name, &data, &["--job", job]));
        assert!(parties.iter_mut().all(ChildProcess::ends));
    };
    add(&world.create("first", 2, 1), "1,2,3\n");
    run_shell(&world, "cp -a a snapshot");
    add(&world.create("second", 2, 1), "2,2,3\n");
    run_shell(&world, "rm -f a/store.sqlite-*; cp snapshot/store.sqlite* a");
    let (job, data) = (world.create("third", 2, 1), world.write("d.csv", "3,2,3\n"));
    let _stale = world.spawn("a", &data, &["--job", &job]);
    world.until(|| world.said("a", "STORE_ROLLED_BACK"));
    assert_eq!(world.status(&job)["joined"], serde_json::json!([]));
}

#[test]
fn a_suspended_job_is_shown_as_suspended() {
    let mut world = ProcessDeployment::start();
    let job = world.create("waiting", 2, 1);
    world.close("agg");
    create(&world, "anna", "--store agg");
    world.run("store backup --store agg --out copy");
    world.kill("agg");
    world.resume("agg", "--store copy");
    let commands = ["list".to_owned(), format!("show {job}")];
    let check = |is_expected: bool| {
        for command in &commands {
            for format in ["", "--json"] {
                let shown = world.run(&format!("job {command} --store copy {format}"));
                assert_eq!(shown.contains("suspended"), is_expected, "{shown}");
            }
        }
    };
    check(true);
    world.run(&format!("store resume {job} --store copy"));
    check(false);
}

/// Tests that need other programs.
mod external {
    use quorate_tests::{Bucket, Postgres};

    use super::*;
    use crate::verify::run_job;

    /// Starts a command on a shared store, and waits for its first line of output.
    fn start_shared(
        world: &ProcessDeployment,
        arguments: &str,
        (database, bucket): (&str, &Bucket),
    ) -> ChildProcess {
        let mut command = quorate();
        command.args(arguments.split(' ')).args(["--store", "agg", "--database", database]);
        command.args(["--vectors", &bucket.url()]).envs(bucket.settings());
        command.current_dir(world.folder()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut running = ChildProcess(command.spawn().unwrap());
        let mut line = String::new();
        BufReader::new(running.0.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
        assert!(!line.is_empty(), "{arguments}");
        running
    }

    #[test]
    fn jobs_are_proved_before_and_after_a_move_to_a_shared_store() {
        let (mut world, bucket, server) =
            (ProcessDeployment::start(), Bucket::start(), Postgres::start());
        let (database, before) = (server.database(), run_job(&world, "before"));
        world.run("log export --store agg --out earlier.json");
        world.kill("agg");
        assert!(start_shared(&world, "store copy", (&database, &bucket)).ends());
        let address = world.aggregator.trim_start_matches("http://");
        let serve = format!(
            "aggregator --enrolment open --listen {address} --authority {}",
            world.authority
        );
        let _running = start_shared(&world, &serve, (&database, &bucket));
        let after = run_job(&world, "after");
        assert!(world.fail("log receipt 1 --store agg").contains("NO_LOG"));
        world.run("log export --store agg --out logs");
        world.run("log export --store auth-1 --out logs --with-sets");
        world.write("policy.txt", &world.run("log policy --store bank-1"));
        let report = world.run(&format!("verify logs --policy policy.txt --job {after}"));
        assert!(report.contains("bank-3 (2 of 2 sums)"), "{report}");
        world.fail(&format!("verify logs --policy policy.txt --job {before}"));
        world.run("verify logs earlier.json --policy policy.txt");
    }

    #[test]
    fn a_copied_database_erases_no_sum_until_it_owns_the_bucket() {
        let (mut world, bucket, server) =
            (ProcessDeployment::start(), Bucket::start(), Postgres::start());
        let (live, copy) = (server.database(), server.database());
        let (job, data) = create_long_sum(&world);
        let mut parties = ["a", "b"].map(|name| world.spawn(name, &data, &["--job", &job]));
        assert!(parties.iter_mut().all(ChildProcess::ends));
        let result = world.run(&format!("job result {job}"));
        world.kill("agg");
        assert!(start_shared(&world, "store copy", (&live, &bucket)).ends());
        run_shell(&world, &format!("pg_dump -d '{live}' | psql -Xq -d '{copy}' >/dev/null"));
        let address = world.aggregator.trim_start_matches("http://");
        let serve = format!(
            "aggregator --enrolment open --listen {address} --authority {}",
            world.authority
        );
        let delete = format!("job delete {job} --yes");
        let start = |database| {
            run_shell(&world, "rm -r agg");
            start_shared(&world, &serve, (database, &bucket))
        };
        let running = start(&copy);
        world.run("store resume --all --store agg");
        assert!(world.fail(&delete).contains("store resume --ended"));
        assert!(world.run("doctor --store agg").contains("BUCKET_SHARED"));
        drop(running);
        let running = start(&live);
        assert_eq!(world.run(&format!("job result {job}")), result);
        drop(running);
        let _running = start(&copy);
        world.run("store resume --ended --store agg");
        assert!(!world.run("doctor --store agg").contains("BUCKET_SHARED"));
        world.run(&delete);
    }

    #[test]
    fn a_database_from_a_dump_loses_its_credentials_but_a_moved_store_does_not() {
        let (mut world, bucket, server) =
            (ProcessDeployment::start(), Bucket::start(), Postgres::start());
        let (first, second) = (server.database(), server.database());
        world.close("agg");
        create(&world, "anna", "--store agg");
        world.kill("agg");
        assert!(start_shared(&world, "store copy", (&first, &bucket)).ends());
        let address = world.aggregator.trim_start_matches("http://");
        let serve = format!("aggregator --listen {address} --authority {}", world.authority);
        let running = start_shared(&world, &serve, (&first, &bucket));
        assert!(!is_suspended(&world, "anna"));
        run_shell(&world, &format!("cp agg/operator.token old; pg_dump -d '{first}' >dump"));

        // An open transaction hides later audit events, but must not hide who created a token.
        let mut psql = Command::new("psql");
        psql.args(["-XAtq", "-d", &first]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut psql = ChildProcess(psql.spawn().unwrap());
        writeln!(psql.0.stdin.as_mut().unwrap(), "BEGIN; SELECT pg_current_xact_id();").unwrap();
        BufReader::new(psql.0.stdout.as_mut().unwrap()).read_line(&mut String::new()).unwrap();
        create(&world, "spare", "--token anna");
        assert_eq!(world.run("token revoke --person anna --store agg").lines().count(), 2);

        drop((psql, running));
        run_shell(&world, &format!("psql -Xq -v ON_ERROR_STOP=1 -d '{second}' -f dump >/dev/null"));
        let _running = start_shared(&world, &serve, (&second, &bucket));
        assert!(is_suspended(&world, "anna"));
        assert!(world.fail("token list --token old").contains("TOKEN_REFUSED"));
        world.run("token keep anna --store agg");
        assert!(!is_suspended(&world, "anna"));
    }
}

#[test]
fn a_mistyped_path_damages_no_store_and_no_key() {
    let mut world = ProcessDeployment::start();
    let (job, data) = (world.create("kept", 2, 1), world.write("d.csv", "1,2,3\n"));
    let mut parties = ["a", "b"].map(|name| world.spawn(name, &data, &["--job", &job]));
    assert!(parties.iter_mut().all(ChildProcess::ends));
    world.write("key", &("a-b_".repeat(16) + "\n"));
    world.run("backup --make-key reader");
    std::fs::write(world.path("raw"), [0xf0; 32]).unwrap();
    for file in ["key", "raw", "reader", "a/store.sqlite", "agg/operator.token"] {
        for command in [&format!("job result {job}"), "log receipt 1 --store agg"] {
            assert!(world.fail(&format!("{command} --out {file}")).contains("the file holds a"));
        }
    }
    for _ in 0..2 {
        world.run(&format!("job result {job} --out result.json"));
    }
    assert!(
        world
            .spawn(
                "b",
                &data,
                &["--job", &job, "--rollback-guard", world.path("b-guard").to_str().unwrap()]
            )
            .ends()
    );
    run_shell(&world, "cp -a agg copy; cp -a b b-copy");
    assert!(world.fail("doctor --store b-copy --rollback-guard b-guard").contains("NOT_RUNNING"));
    for store in ["b-copy", "b"] {
        world.run(&format!("key show --store {store} --rollback-guard b-guard"));
    }
    assert!(world.fail(&format!("job delete {job} --yes --store copy")).contains("is a copy"));
    world.kill("agg");
    let aggregator = "aggregator --listen 127.0.0.1:0 --authority http://127.0.0.1:1";
    let authority = "authority --name z --listen 127.0.0.1:0";
    for (command, store, words) in [
        (authority, "a", "belongs to a party"),
        (authority, "agg", "belongs to an aggregator"),
        (aggregator, "a", "belongs to a party"),
        ("authority recover", "a", "belongs to a party"),
        ("aggregator rotate", "a", "not an aggregator's"),
        ("key rotate", "agg", "not a party's"),
        ("doctor", "agg", "NOT_RUNNING"),
    ] {
        let said = world
            .fail(&format!("{command} --store {store} --store-key key --rollback-guard guard"));
        assert!(said.contains(words), "{command}: {said}");
    }
    world.run("store confirm-clock --dry-run --store agg --store-key key");
    world.run("key show --store a --store-key key");
    world.run("key show --store a");
    world.resume("agg", "--store agg");
    assert!(world.run(&format!("job result {job}")).contains("sum: [2,4,6]"));
}

#[test]
fn a_restore_refunds_no_budget_of_a_party() {
    let world = ProcessDeployment::start();
    let guard = world.path("guard").display().to_string();
    let sum = |values: &str| {
        let (job, data) = (world.create("sum", 2, 1), world.write("d.csv", values));
        let mut parties = ["a", "b"]
            .map(|name| world.spawn(name, &data, &["--job", &job, "--rollback-guard", &guard]));
        assert!(parties.iter_mut().all(ChildProcess::ends));
    };
    let budget = "party budget --store a --rollback-guard guard";
    sum("1,2,3\n");
    run_shell(&world, "cp -a a copy");
    world.run("party budget --store copy --rollback-guard guard");
    world.run(&format!("{budget} --limit 2"));
    sum("4,5,6\n");
    assert!(world.run(budget).contains("the limit is epsilon 2"));
    run_shell(&world, "rm -r a; mv copy a");
    sum("7,8,9\n");
    assert!(world.run(budget).contains("the limit is epsilon 0"));
}

#[test]
fn a_restored_party_without_a_guard_waits_for_its_owner_and_closes_its_budget() {
    let world = ProcessDeployment::start();
    let sum = |values: &str, names: &[&str]| {
        let (job, data) = (world.create("sum", 2, 1), world.write("d.csv", values));
        let start = |name: &&str| world.spawn(name, &data, &["--job", &job]);
        Vec::from_iter(names.iter().map(start)).iter_mut().all(ChildProcess::ends)
    };
    assert!(sum("1,2,3\n", &["a", "b"]));
    run_shell(&world, "cp -a a old-a; cp -a b old-b; rm -r a; cp -a old-a a");
    assert!(sum("4,5,6\n", &["a", "b"]), "a move loses nothing");
    run_shell(&world, "rm -r a b; mv old-a a; mv old-b b");
    for _ in 0..2 {
        assert!(!sum("4,5,6\n", &["a"]));
    }
    assert!(world.said("a", "STORE_ROLLED_BACK") && world.said("a", "quorate key rotate"));
    assert!(world.fail("doctor --store a").contains("STORE_ROLLED_BACK"));
    // The owner of the second party rotates before its first start.
    for name in ["a", "b"] {
        world.run(&format!("key rotate --store {name}"));
        assert!(world.run(&format!("party budget --store {name}")).contains("limit is epsilon 0"));
    }
    assert!(sum("7,8,9\n", &["a", "b"]));
    for name in ["a", "b"] {
        let budget = world.run(&format!("party budget --store {name}"));
        assert!(budget.contains("the limit is epsilon 0"), "{budget}");
    }
}
