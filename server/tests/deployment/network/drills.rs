//! What an operator rehearses: loss, rollback, removal, wrong clocks.

use std::fs;
use std::path::Path;

use serde_json::Value;

use super::world::{HostWorld, alone, authority, sum};

const PRIVATE: &str = "title = \"private totals\"\nmax_parties = 3\nquorum = 3\nstraggler_grace_seconds = 2\n\
                       [sum]\ndim = 3\nrounds = 2\nmax_abs = 1000\n\
                       [privacy]\ndata_set = \"totals\"\nmechanism = \"gaussian\"\nepsilon = 90.0\n\
                       delta = 1e-6\nclip = 10.0\nnoise_multiplier = 2.0\n";

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let to = to.join(entry.file_name());
        match entry.file_type().unwrap().is_dir() {
            true => copy(&entry.path(), &to),
            false => drop(fs::copy(entry.path(), to).unwrap()),
        }
    }
}

/// What a data set has spent at an authority.
fn spent(world: &HostWorld, job: &str, authority: &str) -> Value {
    let token = format!("{authority}.token");
    if !world.path(&token).exists() {
        world.write(
            &token,
            &world.run(&format!("token create budget --role observer --store {authority}")),
        );
    }
    let budget = world.job(&format!("--json budget {job} --authority-token {token}"));
    serde_json::from_str::<Value>(&budget).unwrap()["spent"].clone()
}

#[test]
fn an_authority_that_was_rolled_back_begins_anew_with_its_accounts() {
    alone(
        "drills::an_authority_that_was_rolled_back_begins_anew_with_its_accounts",
        |mut world| {
            world.deploy();
            for bank in ["bank-1", "bank-2", "bank-3"] {
                world.admit(bank, "");
            }
            let take_part = |world: &mut HostWorld, job: &str, rounds: u32| {
                for (bank, value) in [("bank-1", 1), ("bank-2", 2), ("bank-3", 3)] {
                    world.contribute(bank, job, value, rounds);
                }
            };
            let end =
                |world: &mut HostWorld| ["bank-1", "bank-2", "bank-3"].map(|bank| world.ends(bank));
            world.kill("auth-1");
            copy(&world.path("auth-1"), &world.path("an-hour-ago"));
            world.serve("auth-1", &authority("auth-1"));

            // Since that copy: a job with noise, and one that is still running.
            let private = world.create(PRIVATE);
            take_part(&mut world, &private, 2);
            end(&mut world);
            let before = spent(&world, &private, "auth-2");
            let running = world.create(&sum("running", 3, 3, 500));
            take_part(&mut world, &running, 500);
            world.until("a round", |world| world.status(&running)["opened"].as_u64().unwrap() > 0);
            world.kill("auth-1");
            fs::remove_dir_all(world.path("auth-1")).unwrap();
            copy(&world.path("an-hour-ago"), &world.path("auth-1"));

            let refused = world.fail(&authority("auth-1"));
            assert!(refused.contains("STORE_ROLLED_BACK"), "{refused}");
            let place = "--store auth-1 --rollback-guard witness-auth-1";
            world.run(&format!("authority recover {place}"));
            world.serve("auth-1", &authority("auth-1"));

            // What it had signed off is over, whoever asks.
            world.until("the end of the old job", |world| {
                !world.status(&running)["outcome"].is_null()
            });
            let outcome = world.status(&running)["outcome"].to_string();
            assert!(outcome.contains("KEYS_RETIRED"), "{outcome}");
            for bank in ["bank-1", "bank-2", "bank-3"] {
                world.kill(bank);
            }
            // Others go on at once; those with noise once the accounts are whole.
            let job = world.create(&sum("new", 3, 3, 1));
            // Values of the job that broke off enter no other sum.
            for (bank, value) in [("bank-1", 11), ("bank-2", 12), ("bank-3", 13)] {
                world.contribute(bank, &job, value, 1);
            }
            end(&mut world);
            assert!(world.job(&format!("result {job}")).contains("sum: [36,30,0]"));
            let refused = world.create(PRIVATE);
            world.until("its end", |world| !world.status(&refused)["outcome"].is_null());
            let outcome = world.status(&refused)["outcome"].to_string();
            assert!(
                outcome.contains("BUDGET_SPENT") && outcome.contains("authority accounts"),
                "{outcome}"
            );
            world.kill("auth-1");
            world.run(&format!("authority accounts {place} --as-at auth-2.token"));
            world.serve("auth-1", &authority("auth-1"));
            fs::remove_file(world.path("auth-1.token")).ok();
            assert_eq!(spent(&world, &private, "auth-1"), before);
            let job = world.create(PRIVATE);
            world.contribute("bank-1", &job, 4, 2);
            world.contribute("bank-2", &job, 5, 2);
            world.contribute("bank-3", &job, 6, 2);
            end(&mut world);
        },
    );
}

#[test]
fn a_lost_authority_comes_back_from_its_backup() {
    alone("drills::a_lost_authority_comes_back_from_its_backup", |mut world| {
        world.deploy();
        for bank in ["bank-1", "bank-2", "bank-3"] {
            world.admit(bank, "");
        }
        let public = world.run("backup --make-key backup.key");
        world.run(&format!("backup --store auth-1 --out auth-1.age --to {}", public.trim()));
        world.kill("auth-1");
        fs::remove_dir_all(world.path("auth-1")).unwrap();
        fs::remove_dir_all(world.path("witness-auth-1")).unwrap();
        let from = "--backup auth-1.age --identity backup.key";
        let refused = world.fail(&format!("authority recover --store agg {from}"));
        assert!(refused.contains("in use") || refused.contains("fresh --store"), "{refused}");
        world.run(&format!(
            "authority recover --store auth-1 --rollback-guard witness-auth-1 {from}"
        ));
        world.serve("auth-1", &authority("auth-1"));
        let job = world.create(&sum("after the loss", 3, 3, 1));
        for (bank, value) in [("bank-1", 1), ("bank-2", 2), ("bank-3", 3)] {
            world.contribute(bank, &job, value, 1);
        }
        for bank in ["bank-1", "bank-2", "bank-3"] {
            world.ends(bank);
        }
        assert!(world.job(&format!("result {job}")).contains("sum: [6,30,0]"));
    });
}

#[test]
fn keys_are_rotated_while_jobs_go_on() {
    alone("drills::keys_are_rotated_while_jobs_go_on", |mut world| {
        world.deploy();
        let job = world.create(&sum("long", 3, 3, 40));
        for (bank, value) in [("bank-1", 1), ("bank-2", 2), ("bank-3", 3)] {
            world.admit(bank, "");
            world.contribute(bank, &job, value, 40);
        }
        let late = world.lines("bank-4", "");
        world.until("a round", |world| world.status(&job)["opened"].as_u64().unwrap() > 0);
        world.kill("auth-1");
        for _ in 0..3 {
            world.run("authority rotate --store auth-1 --rollback-guard witness-auth-1");
        }
        world.serve("auth-1", &authority("auth-1"));
        for bank in ["bank-1", "bank-2", "bank-3"] {
            world.ends(bank);
        }
        assert!(world.job(&format!("result {job}")).contains("sum: [6,30,117]"));
        // A line from before the rotation still counts.
        world.run_with("join --store bank-4", &late);
        let job = world.create(&sum("next", 4, 4, 1));
        for (bank, value) in [("bank-1", 1), ("bank-2", 2), ("bank-3", 3), ("bank-4", 4)] {
            world.contribute(bank, &job, value + 10, 1);
        }
        for bank in ["bank-1", "bank-2", "bank-3", "bank-4"] {
            world.ends(bank);
        }
        assert!(world.job(&format!("result {job}")).contains("sum: [50,40,0]"));
    });
}

#[test]
fn a_party_that_is_removed_in_a_round_is_not_in_its_next_attempt() {
    alone("drills::a_party_that_is_removed_in_a_round_is_not_in_its_next_attempt", |mut world| {
        world.deploy();
        let job = world.create(
            &sum("removal", 4, 3, 1)
                .replace("straggler_grace_seconds = 2", "straggler_grace_seconds = 60"),
        );
        for (bank, value) in [("bank-1", 1), ("bank-2", 2), ("bank-3", 3), ("bank-4", 4)] {
            world.admit(bank, "");
            if bank != "bank-4" {
                world.contribute(bank, &job, value, 1);
            }
        }
        world.until("three parties", |world| {
            world.status(&job)["joined"].as_array().is_some_and(|joined| joined.len() == 3)
        });
        world.signal("bank-1", "-STOP");
        world.contribute("bank-4", &job, 4, 1);
        world.until("two of its vectors", |world| {
            let submitted = world.status(&job)["submitted"].clone();
            submitted.as_array().is_some_and(|names| names.iter().any(|name| name == "bank-4"))
        });
        world.run("party remove bank-4 --store auth-2");
        world.signal("bank-1", "-CONT");
        for bank in ["bank-1", "bank-2", "bank-3"] {
            world.ends(bank);
        }
        let result = world.job(&format!("result {job}"));
        assert!(result.contains("sum: [6,30,0]"), "{result}");
    });
}

#[test]
fn a_banks_clock_may_be_wrong_and_an_authoritys_may_not() {
    alone("drills::a_banks_clock_may_be_wrong_and_an_authoritys_may_not", |mut world| {
        world.deploy();
        let job = world.create(&sum("clocks", 3, 3, 1));
        for (bank, value) in [("bank-1", 1), ("bank-2", 2), ("bank-3", 3)] {
            world.admit(bank, "");
            world.write(&format!("{bank}.csv"), &format!("{value},10,0\n"));
        }
        for (bank, clock) in [("bank-1", Some("+3d")), ("bank-2", Some("-3d")), ("bank-3", None)] {
            let line = format!("party --store {bank} --data {bank}.csv --job {job}");
            world.start_at(clock, bank, &line);
        }
        for bank in ["bank-1", "bank-2", "bank-3"] {
            world.ends(bank);
        }
        assert!(world.job(&format!("result {job}")).contains("sum: [6,30,0]"));

        world.kill("auth-2");
        world.serve_at(Some("+3d"), "auth-2", &authority("auth-2"));
        let refused = world.create(&sum("never", 3, 3, 1));
        world.until("its end", |world| !world.status(&refused)["outcome"].is_null());
        let outcome = world.status(&refused)["outcome"].to_string();
        assert!(outcome.contains("the clock of authority auth-2 is 3 days ahead"), "{outcome}");
        let found = world.fail("doctor --store agg");
        assert!(found.contains("CLOCKS_DIFFER"), "{found}");
    });
}
