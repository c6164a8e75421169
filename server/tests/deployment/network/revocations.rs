//! Removed parties and replaced keys lose their access at once.

use super::restores::{admit, deploy_single};
use super::world::{AGGREGATOR, HostWorld, alone, sum, text};

const BANKS: [&str; 3] = ["bank-1", "bank-2", "bank-3"];

fn count_joined(world: &HostWorld, job: &str) -> usize {
    world.status(job)["joined"].as_array().map_or(0, Vec::len)
}

/// Runs a job to its end, and checks its sum.
fn run_sum(world: &mut HostWorld, job: &str, value: u32) {
    BANKS.iter().for_each(|bank| world.contribute(bank, job, value, 1));
    BANKS.iter().for_each(|bank| world.ends(bank));
    check_sum(world, job, value);
}

fn check_sum(world: &HostWorld, job: &str, value: u32) {
    let result = world.job(&format!("result {job}"));
    assert!(result.contains(&format!("sum: [{},30,0]", 3 * value)), "{result}");
}

#[test]
fn revoked_keys_get_no_sum_and_join_no_job() {
    alone("revocations::revoked_keys_get_no_sum_and_join_no_job", |mut world| {
        deploy_single(&mut world);
        admit(&world, "bank-4", "bank-4", "");
        // If the fourth party joins after the grace period, the first attempt lacks a quorum and must time out.
        let job = world.create(&format!("round_timeout_seconds = 30\n{}", sum("removal", 4, 3, 1)));
        world.contribute("bank-1", &job, 1, 1);
        world.contribute("bank-4", &job, 4, 1);
        world.until("two parties", |world| count_joined(world, &job) == 2);
        // bank-4 never contributes, so no authority has a reason to reject anything.
        world.kill("bank-4");
        world.signal("bank-1", "-STOP");
        BANKS[1..].iter().for_each(|bank| world.contribute(bank, &job, 1, 1));
        world.until("four parties", |world| count_joined(world, &job) == 4);
        world.run("party remove bank-4 --store auth-1");
        world.signal("bank-1", "-CONT");
        BANKS.iter().for_each(|bank| world.ends(bank));
        check_sum(&world, &job, 1);
        let said = world.fail(&format!("party --store bank-4 --data bank-4.csv --job {job}"));
        assert!(!said.contains("sum of 3"), "{said}");
        assert!(said.contains("authority auth-1 has removed bank-4"), "{said}");
        let root = std::fs::read_to_string(world.path("agg/root.pem")).unwrap();
        assert_eq!(world.run("token root --store agg").trim(), root.trim());

        // The job is approved before the rotation, so only the check at joining can notice the new keys.
        let job = world.create(&sum("rotation", 3, 3, 1));
        world.contribute("bank-1", &job, 2, 1);
        world.until("one party", |world| count_joined(world, &job) == 1);
        let busy = world.fail_with("join --store bank-1", &world.run("invite --store agg"));
        assert!(busy.contains("stop the party") && !busy.contains("operator.token"), "{busy}");
        assert!(world.tool("cp -a bank-3 stolen").status.success());
        world.run("key rotate --store bank-3");
        world.write("stolen.csv", "9,10,0\n");
        world.fail(&format!("party --store stolen --data stolen.csv --job {job}"));
        assert_eq!(count_joined(&world, &job), 1);
        BANKS[1..].iter().for_each(|bank| world.contribute(bank, &job, 2, 1));
        BANKS.iter().for_each(|bank| world.ends(bank));
        check_sum(&world, &job, 2);

        let results = BANKS.map(|bank| {
            let log = world.log(bank);
            log.lines()
                .filter(|line| line.starts_with("done after"))
                .map(str::to_owned)
                .collect::<Vec<_>>()
        });
        assert!(results.iter().all(|own| *own == results[0]), "{results:?}");
        assert_ne!(results[0][0], results[0][1]);
    });
}

#[test]
fn an_aggregator_replaces_its_keys_and_keeps_its_store() {
    alone("revocations::an_aggregator_replaces_its_keys_and_keeps_its_store", |mut world| {
        deploy_single(&mut world);
        let earlier = world.create(&sum("earlier", 3, 3, 1));
        run_sum(&mut world, &earlier, 1);
        let unfinished = world.create(&sum("unfinished", 3, 3, 1));
        let old_invitation = world.run("invite --store agg");
        world.run("store backup --store agg --out stolen");
        assert!(world.fail("aggregator rotate --store agg").contains("in use"));
        world.kill("agg");
        assert!(world.fail("key rotate --store agg").contains("quorate aggregator rotate"));
        assert!(world.fail("aggregator rotate --store agg").contains(&unfinished[..12]));
        let rotated = world.run("aggregator rotate --store agg --cancel-jobs --json");
        let rotated: serde_json::Value = serde_json::from_str(&rotated).unwrap();
        assert_eq!(rotated["cancelled"], serde_json::json!([unfinished]));
        assert_ne!(rotated["key"], rotated["old_key"]);

        world.run_with("join --store agg", &world.run("invite --aggregator --store auth-1"));
        world.serve("agg", AGGREGATOR);
        let invitation = world.run("invite --store agg");
        world.write(
            "analyst.token",
            &world.run_with("token update --token analyst.token", &invitation),
        );
        for bank in BANKS {
            world.run_with(&format!("join --store {bank}"), &invitation);
        }
        world.fail_with("join --retry-timeout 0 --store bank-1", &old_invitation);
        check_sum(&world, &earlier, 1);
        assert!(world.job(&format!("show {unfinished}")).contains("cancelled"));
        let log = world.run("log --store agg");
        assert!(log.contains("job.done") && log.contains("aggregator.rotated"), "{log}");
        let later = world.create(&sum("later", 3, 3, 1));
        run_sum(&mut world, &later, 2);

        // One log covers the jobs under both keys.
        world.run("log export --store agg --out logs");
        world.run("log export --store auth-1 --out logs --with-sets");
        let policy = world.run("log policy --store bank-1");
        assert_eq!(policy.lines().filter(|line| line.starts_with("#seen ")).count(), 2, "{policy}");
        world.write("policy.txt", &policy);
        for job in [&earlier, &later] {
            let done = world
                .attempt(&format!("verify logs --policy policy.txt --store bank-1 --job {job}"));
            assert!(done.status.success(), "{}{}", text(&done.stdout), text(&done.stderr));
        }

        // The thief takes over the aggregator's address.
        world.kill("agg");
        world.serve("stolen", &AGGREGATOR.replace("--store agg", "--store stolen"));
        assert!(world.fail("doctor --store stolen").contains("NOT_ADMITTED"));
        let asked = world
            .tool("curl -sS --noproxy * --cacert agg/root.pem https://agg.example:7100/healthz");
        assert!(text(&asked.stderr).contains("certificate"), "{asked:?}");
        let party =
            format!("party --retry-timeout 0 --store bank-1 --data bank-1.csv --job {unfinished}");
        assert!(world.fail(&party).contains("certificate"));
    });
}
