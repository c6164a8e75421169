//! Invitations, organisations, and banks that come while a job runs.

use super::world::{AGGREGATOR, HostWorld, alone, sum};

#[test]
fn banks_join_by_lines_and_a_fourth_comes_while_a_job_runs() {
    alone("joining::banks_join_by_lines_and_a_fourth_comes_while_a_job_runs", |mut world| {
        world.deploy();
        let rounds = 60;
        let job = world.create(&sum("monthly totals", 4, 3, rounds));
        for (bank, value) in [("bank-1", 1), ("bank-2", 2), ("bank-3", 3)] {
            world.admit(bank, "");
            world.contribute(bank, &job, value, rounds);
        }
        let opened = |world: &HostWorld| world.status(&job)["opened"].as_u64().unwrap();
        world.until("the second round", |world| opened(world) >= 2);
        // Nobody else does anything for the fourth. An operator's token is a new one after each start.
        let others = [
            "auth-1/operator.token",
            "auth-2/operator.token",
            "agg/operator.token",
            "agg/root.pem",
            "analyst.token",
            "bank-1.csv",
        ];
        let read = |world: &HostWorld| others.map(|file| std::fs::read(world.path(file)).unwrap());
        let before = read(&world);
        world.admit("bank-4", "");
        world.contribute("bank-4", &job, 4, rounds);
        for bank in ["bank-1", "bank-2", "bank-3", "bank-4"] {
            world.ends(bank);
        }
        let result = world.job(&format!("result {job}"));
        assert!(result.contains("sum: [10,40,236]"), "{result}");
        assert!(read(&world) == before, "a fourth bank changed the files of others");
        let doctor = world.run("doctor --store bank-4");
        assert!(doctor.contains("STORE_NOT_SEALED") && !doctor.contains("problem"), "{doctor}");
    });
}

#[test]
fn ten_names_of_one_organisation_open_nothing() {
    alone("joining::ten_names_of_one_organisation_open_nothing", |mut world| {
        world.deploy();
        let job = world.create(&sum("many names", 10, 10, 1));
        for n in 1..=10 {
            let name = format!("shop-{n}");
            world.admit(&name, "--organisation shops");
            world.contribute(&name, &job, n, 1);
        }
        world.until("a refusal", |world| world.log("auth-1").contains("organisation"));
        let status = world.status(&job);
        assert_eq!(status["opened"], 0, "{status}");
        world.fail(&format!("job --token analyst.token result {job}"));
        let found = world.fail("doctor --store auth-1");
        assert!(found.contains("ONE_ORGANISATION"), "{found}");
    });
}

#[test]
fn lines_that_do_not_count_are_refused_by_name() {
    alone("joining::lines_that_do_not_count_are_refused_by_name", |mut world| {
        world.deploy();
        let used = world.lines("bank-1", "");
        world.run_with("join --store bank-1", &used);
        // The same keys may use a line again: the first answer may have been lost.
        world.run_with("join --store bank-1", &used);
        let refused = world.fail_with("join --store other", &used);
        assert!(refused.contains("INVITATION_USED"), "{refused}");

        let lines = world.lines("bank-2", "");
        let (at, last) = lines.trim_end().char_indices().last().unwrap();
        let other = if last == 'A' { 'B' } else { 'A' };
        let refused = world.fail_with("join --store bank-2", &format!("{}{other}", &lines[..at]));
        assert!(refused.contains("INVITATION_ALTERED"), "{refused}");

        // A newer line takes the place of one that nobody used.
        world.lines("bank-2", "");
        let refused = world.fail_with("join --store bank-2", &lines);
        assert!(refused.contains("INVITATION_EXPIRED"), "{refused}");

        // Whoever was removed does not come back by a line that was used, nor by new keys.
        world.run("party remove bank-1 --store auth-1");
        let refused = world.fail_with("join --store bank-1", &used);
        assert!(refused.contains("INVITATION_USED"), "{refused}");
        let refused = world.fail("key rotate --store bank-1");
        assert!(refused.contains("NOT_INVITED"), "{refused}");

        // The authority that answers is not the one that printed the line.
        let lines = world.lines("bank-3", "");
        world.kill("auth-1");
        world.serve("auth-1", "authority --name auth-1 --store twin --listen auth-1.example:7101");
        let refused = world.fail_with("join --retry-timeout 0 --store bank-3", &lines);
        assert!(refused.contains("quorate invite"), "{refused}");
        // Nor is it, where its certificate is taken over.
        world.kill("auth-1");
        std::fs::remove_dir_all(world.path("twin")).unwrap();
        let files = "--tls-cert cert.pem --tls-key key.pem";
        world.certify("auth-1.example", 30);
        world.serve(
            "auth-1",
            &format!("authority --name auth-1 --store twin --listen auth-1.example:7101 {files}"),
        );
        let lines = world.run("invite bank-3 --store twin");
        world.kill("auth-1");
        std::fs::remove_dir_all(world.path("twin")).unwrap();
        world.serve(
            "auth-1",
            &format!("authority --name auth-1 --store twin --listen auth-1.example:7101 {files}"),
        );
        let refused = world.fail_with("join --retry-timeout 0 --store bank-3", &lines);
        assert!(refused.contains("INVITATION_FOREIGN"), "{refused}");
    });
}

#[test]
fn an_aggregator_that_lost_its_place_does_not_take_it_back() {
    alone("joining::an_aggregator_that_lost_its_place_does_not_take_it_back", |mut world| {
        world.serve("auth-1", &super::world::authority("auth-1"));
        let first = world.run("invite --aggregator --store auth-1");
        world.run_with("join --store agg", &first);
        let second = world.run("invite --aggregator --store auth-1");
        world.run_with("join --store agg-2", &second);
        let refused = world.fail_with("join --store agg", &first);
        assert!(refused.contains("INVITATION_USED"), "{refused}");
        world.serve("agg", AGGREGATOR);
        let token = world.run("token create analyst --role creator --store agg");
        world.write("analyst.token", &token);
        world.write("job.toml", &sum("none", 3, 3, 1));
        // The list of parties is for the aggregator that counts.
        world.until("a refusal", |world| world.log("auth-1").contains("status=401"));
    });
}
