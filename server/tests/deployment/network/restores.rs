//! A restore or a wrong clock must never make a service less strict.

use std::fs;

use super::world::{AGGREGATOR, HostWorld, alone, authority, sum, text};

const BANKS: [&str; 4] = ["bank-1", "bank-2", "bank-3", "bank-4"];
const STORE: &str = "--store auth-1 --rollback-guard witness-auth-1";

/// Starts one authority and an aggregator, and admits three banks.
pub(crate) fn deploy_single(world: &mut HostWorld) {
    world.serve("auth-1", &authority("auth-1"));
    world.run_with("join --store agg", &world.run("invite --aggregator --store auth-1"));
    world.serve("agg", AGGREGATOR);
    world.write("analyst.token", &world.run("token create analyst --role creator --store agg"));
    BANKS[..3].iter().for_each(|bank| admit(world, bank, bank, ""));
}

pub(crate) fn admit(world: &HostWorld, bank: &str, store: &str, flags: &str) {
    let invitation = world.run(&format!("invite {bank} --store auth-1 {flags}"));
    world.run_with(
        &format!("join --store {store}"),
        &(world.run("invite --store agg") + &invitation),
    );
}

fn back_up(world: &HostWorld) {
    let key = world.run("backup --make-key backup.key");
    world.run(&format!("backup --store auth-1 --out auth-1.age --to {key}"));
}

/// Recovers the first authority from its backup, and leaves it stopped.
fn recover(world: &mut HostWorld) {
    world.kill("auth-1");
    for folder in ["auth-1", "witness-auth-1"] {
        fs::remove_dir_all(world.path(folder)).unwrap();
    }
    let said =
        world.run(&format!("authority recover {STORE} --backup auth-1.age --identity backup.key"));
    assert!(said.contains("quorate authority review"), "{said}");
}

fn wait_for_outcome(world: &mut HostWorld, job: &str) -> String {
    world.until("the end of a job", |world| !world.status(job)["outcome"].is_null());
    world.status(job)["outcome"].to_string()
}

fn run_sum(world: &mut HostWorld, job: &str, stores: &[&str]) {
    for (store, value) in stores.iter().zip(1..) {
        world.contribute(store, job, value, 1);
    }
    stores.iter().for_each(|store| world.ends(store));
}

/// Runs statistics over the tables of the first `count` banks, and returns the outcome.
fn run_statistics(world: &mut HostWorld, count: usize) -> String {
    let job = world.create(&format!(
        "title = 's'\nmax_parties = {count}\nquorum = {count}\nexact = true\n[stats]\n[stats.schema]\ntarget = 'fraud'\n\
         classes = ['0', '1']\ncolumns = [{{ name = 'amount', kind = {{ numeric = {{ offset = 0.0, scale_log2 = 10 }} }} }}]\n"
    ));
    for (index, bank) in BANKS[..count].iter().enumerate() {
        let rows: String =
            (0..25).map(|row| format!("{},{}\n", index * 100 + row, row % 2)).collect();
        world.write(&format!("{bank}.csv"), &format!("amount,fraud\n{rows}"));
        world.start(bank, &format!("party --store {bank} --data {bank}.csv --job {job}"));
    }
    let outcome = wait_for_outcome(world, &job);
    BANKS[..count].iter().for_each(|bank| world.kill(bank));
    outcome
}

#[test]
fn sums_since_the_backup_still_protect_a_bank() {
    alone("restores::sums_since_the_backup_still_protect_a_bank", |mut world| {
        world.deploy();
        BANKS.iter().for_each(|bank| world.admit(bank, ""));
        back_up(&world);
        assert!(run_statistics(&mut world, 4).contains("done"));
        recover(&mut world);
        world.serve("auth-1", &authority("auth-1"));
        assert!(world.fail("doctor --store auth-1").contains("HISTORY_INCOMPLETE"));
        let outcome = run_statistics(&mut world, 3);
        assert!(outcome.contains("authority review"), "{outcome}");

        world.kill("auth-1");
        world.write("other.token", &world.run("token create o --role observer --store auth-2"));
        let said = world.run(&format!("authority review {STORE} --as-at other.token"));
        assert_eq!(said.trim(), "the review is complete");
        world.run(&format!("authority accounts {STORE} --as-at other.token"));
        world.serve("auth-1", &authority("auth-1"));
        world.run("doctor --store auth-1");
        // The merged history knows a table that the backup did not.
        let token = fs::read_to_string(world.path("auth-1/operator.token")).unwrap();
        world.write("header", &format!("authorization: Bearer {}", token.trim()));
        let url = "https://auth-1.example:7101/v1/parties/bank-4/data-sets";
        let known =
            world.tool(&format!("curl -sS --noproxy * --cacert auth-1/root.pem -H @header {url}"));
        assert!(text(&known.stdout).contains("version"), "{known:?}");
        let outcome = run_statistics(&mut world, 3);
        assert!(outcome.contains("NO_COMPANIONS") && outcome.contains("bank-4"), "{outcome}");
    });
}

#[test]
fn a_key_that_was_replaced_after_the_backup_stays_out() {
    alone("restores::a_key_that_was_replaced_after_the_backup_stays_out", |mut world| {
        deploy_single(&mut world);
        back_up(&world);
        admit(&world, "bank-3", "successor", "--replace");
        recover(&mut world);
        world.serve("auth-1", &authority("auth-1"));
        assert!(world.fail("doctor --store auth-1").contains("PARTIES_UNCONFIRMED"));
        let job = world.create(&sum("early", 3, 3, 1));
        assert!(wait_for_outcome(&mut world, &job).contains("authority review"));
        assert!(world.fail("key rotate --store bank-3").contains("authority review"));

        world.kill("auth-1");
        assert_eq!(
            world.run(&format!("authority review {STORE}")).matches("unconfirmed").count(),
            3
        );
        world.fail(&format!("authority review {STORE} --keep-parties --remove bank3"));
        world.run(&format!(
            "authority review {STORE} --keep-parties --remove bank-3 --accept-forgotten-sums"
        ));
        world.serve("auth-1", &authority("auth-1"));
        world.fail("doctor --store bank-3");
        admit(&world, "bank-3", "successor", "--replace");
        let job = world.create(&sum("reviewed", 3, 3, 1));
        run_sum(&mut world, &job, &["bank-1", "bank-2", "successor"]);
    });
}

#[test]
fn a_removal_at_one_authority_survives_its_recovery() {
    alone("restores::a_removal_at_one_authority_survives_its_recovery", |mut world| {
        world.deploy();
        BANKS[..2].iter().for_each(|bank| world.admit(bank, ""));
        back_up(&world);
        world.run("party remove bank-1 --store auth-1");
        world.run("party remove bank-2 --store auth-2");
        // An unknown party makes the aggregator read the lists again.
        world.run("token create nobody --role observer --store agg");
        recover(&mut world);
        world.serve("auth-1", &authority("auth-1"));
        world.kill("agg");
        world.serve("agg", AGGREGATOR);
        assert!(world.fail("doctor --store bank-1").contains("NOT_CONNECTED"));
        world.kill("auth-1");
        world.write("other.token", &world.run("token create o --role observer --store auth-2"));
        let said = world.run(&format!("authority review {STORE} --as-at other.token"));
        assert!(said.contains("bank-2 is removed"), "{said}");
    });
}

#[test]
fn a_deleted_job_is_charged_in_full() {
    alone("restores::a_deleted_job_is_charged_in_full", |mut world| {
        deploy_single(&mut world);
        back_up(&world);
        let file = sum("noise", 3, 3, 1)
            + "[privacy]\ndata_set = 'd'\nmechanism = 'gaussian'\nepsilon = 3.0\ndelta = 1e-6\nclip = 10.0\n\
               noise_multiplier = 2.0\n";
        let job = world.create(&file);
        run_sum(&mut world, &job, &BANKS[..3]);
        world.job(&format!("delete {job} --yes"));
        recover(&mut world);
        world.write("agg.token", &world.run("token create o --role observer --store agg"));
        world.run(&format!("authority accounts {STORE} --in-full agg.token"));
        world.run(&format!("authority review {STORE} --keep-parties"));
        world.serve("auth-1", &authority("auth-1"));
        world.write("own.token", &world.run("token create o --role observer --store auth-1"));
        let job = world.create(&file);
        let budget =
            format!("job --token analyst.token --json budget {job} --authority-token own.token");
        world.until("the approval", |world| world.attempt(&budget).status.success());
        assert!(world.run(&budget).contains("\"spent_rounds\":1"));
    });
}

#[test]
fn jobs_of_a_restored_aggregator_wait_for_the_operator() {
    alone("restores::jobs_of_a_restored_aggregator_wait_for_the_operator", |mut world| {
        deploy_single(&mut world);
        let [cancelled, kept] =
            ["cancelled", "kept"].map(|title| world.create(&sum(title, 3, 3, 1)));
        world.until("the approvals", |world| {
            world.run("log --store agg").matches("job.approved").count() == 2
        });
        world.run("store backup --store agg --out copy");
        world.job(&format!("cancel {cancelled}"));
        world.kill("agg");
        fs::remove_dir_all(world.path("agg")).unwrap();
        fs::rename(world.path("copy"), world.path("agg")).unwrap();
        world.serve("agg", AGGREGATOR);
        world.run("token keep analyst --store agg");
        for (bank, value) in BANKS[..3].iter().zip(1..) {
            world.contribute(bank, &kept, value, 1);
        }
        world.until("a rejection", |world| world.log("bank-1").contains("quorate store resume"));
        assert_eq!(world.status(&kept)["opened"], 0);
        // Handlers decode the id, so the filter must decode it too.
        let encoded = format!("%{:02x}{}", kept.as_bytes()[0], &kept[1..]);
        let url = format!("https://agg.example:7100/v1/jobs/{encoded}/parties");
        let answer = world.tool(&format!("curl -sS --noproxy * --insecure -X POST {url}"));
        assert!(text(&answer.stdout).contains("JOB_SUSPENDED"), "{answer:?}");
        world.run(&format!("store resume {} --store agg", &kept[..12]));
        BANKS[..3].iter().for_each(|bank| world.ends(bank));
        let found = world.fail("doctor --store agg");
        assert!(found.contains(&format!("suspended: {}\n", &cancelled[..12])), "{found}");
        world.job(&format!("cancel {cancelled}"));
        world.run("doctor --store agg");
    });
}

#[test]
fn retention_pauses_after_a_jump_of_the_clock() {
    alone("restores::retention_pauses_after_a_jump_of_the_clock", |mut world| {
        deploy_single(&mut world);
        let job = world.create(&sum("fresh", 3, 3, 1));
        run_sum(&mut world, &job, &BANKS[..3]);
        world.kill("agg");
        let retaining = format!("{AGGREGATOR} --retain 90d");
        world.serve_at(Some("+400d"), "agg", &retaining);
        world.until("the pause", |world| world.log("agg").contains("confirm-clock"));
        world.kill("agg");
        world.serve("agg", &retaining);
        world.until("its end", |world| world.run("log --store agg").contains("retention.resumed"));
        world.job(&format!("result {job}"));

        world.kill("agg");
        world.start_at(Some("+400d"), "confirm", "store confirm-clock --store agg");
        world.ends("confirm");
        let listed = world.log("confirm");
        assert!(listed.contains(&job[..12]) && listed.contains("--retain 90d"), "{listed}");
        let before = world.log("agg").len();
        world.serve_at(Some("+400d"), "agg", &retaining);
        world.until("the erasure", |world| {
            world.log("agg")[before..].contains("erased data older than")
        });
        world.kill("agg");
        world.serve("agg", AGGREGATOR);
        let erased = world.run("log --store agg --kind job.erased");
        assert!(erased.contains("aggregator") && !erased.contains("anyone"), "{erased}");
    });
}

#[test]
fn a_job_that_ended_under_a_slow_clock_is_kept() {
    alone("restores::a_job_that_ended_under_a_slow_clock_is_kept", |mut world| {
        deploy_single(&mut world);
        let job = world.create(&sum("slow", 3, 3, 1));
        world.kill("agg");
        // Plain HTTP on loopback works with any clock.
        let retaining = "aggregator --store agg --listen 127.0.0.1:7100 --retain 90d";
        world.serve_at(Some("-200d"), "agg", retaining);
        world.until("the warning", |world| world.log("agg").contains("has shown"));
        world.run(&format!("job --store agg cancel {job}"));
        world.kill("agg");
        world.serve("agg", retaining);
        world.until("the pause", |world| world.run("log --store agg").contains("retention.paused"));
        world.kill("agg");
        let mut count_expired = |clock: Option<&str>, name: &str, flags: &str| {
            world.start_at(clock, name, &format!("store confirm-clock --store agg --json {flags}"));
            world.ends(name);
            let log = world.log(name);
            let line = log.lines().find(|line| line.starts_with('{')).unwrap();
            serde_json::from_str::<serde_json::Value>(line).unwrap()["jobs"]
                .as_array()
                .unwrap()
                .len()
        };
        assert_eq!(count_expired(None, "now", ""), 0);
        assert_eq!(count_expired(Some("+89d"), "early", "--dry-run"), 0);
        assert_eq!(count_expired(Some("+91d"), "due", "--dry-run"), 1);
        assert_eq!(count_expired(Some("+91d"), "kept", "--keep-jobs"), 0);
        assert_eq!(count_expired(Some("+92d"), "later", "--dry-run"), 0);
    });
}

#[test]
fn a_stolen_store_fails_tls_after_the_root_is_replaced() {
    alone("restores::a_stolen_store_fails_tls_after_the_root_is_replaced", |mut world| {
        deploy_single(&mut world);
        world.run("token create captured --role operator --store auth-1");
        world.kill("auth-1");
        fs::create_dir(world.path("stolen")).unwrap();
        assert!(world.tool("cp -a auth-1 witness-auth-1 stolen").status.success());
        world.run(&format!("authority rotate {STORE} --new-tls-root"));
        world.serve("auth-1", &authority("auth-1"));
        assert!(world.run("token list --store auth-1").contains("SUSPENDED"));
        world.kill("agg");
        world.run_with("join --store agg", &world.run("invite --aggregator --store auth-1"));
        world.serve("agg", AGGREGATOR);
        BANKS[..3].iter().for_each(|bank| admit(&world, bank, bank, ""));
        let job = world.create(&sum("new root", 3, 3, 1));
        run_sum(&mut world, &job, &BANKS[..3]);
        world.kill("auth-1");
        let copy = "--store stolen/auth-1 --rollback-guard stolen/witness-auth-1";
        world.serve(
            "thief",
            &format!("authority --name auth-1 --listen auth-1.example:7101 {copy}"),
        );
        let found = world.fail("doctor --store bank-1");
        assert!(found.contains("UNREACHABLE") && found.contains("certificate"), "{found}");
    });
}

#[test]
fn an_old_reading_of_a_clock_fails_no_job() {
    alone("restores::an_old_reading_of_a_clock_fails_no_job", |mut world| {
        deploy_single(&mut world);
        world.kill("auth-1");
        world.serve_at(Some("+10m"), "auth-1", &authority("auth-1"));
        assert!(world.fail("doctor --store agg").contains("CLOCKS_DIFFER"));
        world.kill("auth-1");
        let job = world.create(&sum("during the outage", 3, 3, 1));
        world.serve("auth-1", &authority("auth-1"));
        run_sum(&mut world, &job, &BANKS[..3]);
    });
}

#[test]
fn removing_a_party_revokes_its_unused_invitation() {
    alone("restores::removing_a_party_revokes_its_unused_invitation", |mut world| {
        world.serve("auth-1", &authority("auth-1"));
        let invitation = world.run("invite bank-1 --store auth-1");
        world.run("party remove bank-1 --store auth-1");
        world.fail("party remove bank-2 --store auth-1");
        assert!(world.fail_with("join --store bank-1", &invitation).contains("INVITATION_EXPIRED"));
    });
}

#[test]
fn the_doctor_of_an_authority_fails_if_its_clock_fails_jobs() {
    alone("restores::the_doctor_of_an_authority_fails_if_its_clock_fails_jobs", |mut world| {
        world.deploy();
        world.until("a ready aggregator", |world| {
            world.attempt("doctor --store agg").status.success()
        });
        world.kill("auth-1");
        world.serve_at(Some("+10m"), "auth-1", &authority("auth-1"));
        let found = world.fail("doctor --store auth-1");
        for clocks in ["this authority and of the aggregator", "this machine"] {
            assert!(
                found.contains(&format!("problem  CLOCKS_DIFFER: the clocks of {clocks}")),
                "{found}"
            );
        }
    });
}

#[test]
fn a_bank_keeps_its_store_after_a_restore_from_before_a_rotation() {
    alone(
        "restores::a_bank_keeps_its_store_after_a_restore_from_before_a_rotation",
        |mut world| {
            deploy_single(&mut world);
            back_up(&world);
            world.kill("auth-1");
            world.run(&format!("authority rotate {STORE}"));
            world.serve("auth-1", &authority("auth-1"));
            let job = world.create(&sum("rotated", 3, 3, 1));
            run_sum(&mut world, &job, &BANKS[..3]);
            recover(&mut world);
            world.run(&format!("authority review {STORE} --keep-parties"));
            world.serve("auth-1", &authority("auth-1"));
            let said = world.fail(&format!("party --store bank-1 --data bank-1.csv --job {job}"));
            assert!(said.contains("keep this store") && said.contains("`quorate join`"), "{said}");
            world.run_with("join --store bank-1", &world.run("invite bank-1 --store auth-1"));
        },
    );
}

#[test]
fn a_gathering_job_survives_a_rotation_but_fails_after_a_restore() {
    alone(
        "restores::a_gathering_job_survives_a_rotation_but_fails_after_a_restore",
        |mut world| {
            deploy_single(&mut world);
            let job = world.create(&sum("waiting", 3, 3, 1));
            world.until("the approval", |world| {
                world.job(&format!("show {job}")).contains("gathering")
            });
            world.kill("auth-1");
            world.run(&format!("authority rotate {STORE}"));
            world.serve("auth-1", &authority("auth-1"));
            // This makes the aggregator read the new keys at once. It checks its jobs every five seconds.
            world.attempt("doctor --store agg");
            std::thread::sleep(std::time::Duration::from_secs(7));
            assert!(world.status(&job)["outcome"].is_null());
            // The old key may have been stolen, so no party joins a job on its word.
            world.write("late.csv", "1,2,3\n");
            let error = world.fail(&format!("party --store bank-1 --data late.csv --job {job}"));
            assert!(error.contains("create the job again"), "{error}");

            back_up(&world);
            recover(&mut world);
            world.serve("auth-1", &authority("auth-1"));
            world.attempt("doctor --store agg");
            let outcome = wait_for_outcome(&mut world, &job);
            assert!(outcome.contains("KEYS_RETIRED"), "{outcome}");
        },
    );
}

#[test]
fn the_aggregator_reports_an_unreviewed_authority() {
    alone("restores::the_aggregator_reports_an_unreviewed_authority", |mut world| {
        deploy_single(&mut world);
        back_up(&world);
        assert!(!text(&world.attempt("doctor --store agg").stdout).contains("UNREVIEWED"));
        recover(&mut world);
        world.serve("auth-1", &authority("auth-1"));
        world.until("the finding", |world| {
            let done = world.attempt("doctor --store agg");
            !done.status.success() && text(&done.stdout).contains("AUTHORITY_UNREVIEWED")
        });
    });
}
