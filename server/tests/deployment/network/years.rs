//! A consortium outlives its servers and certificates.

use std::path::Path;

use quorate_tests::testbed::isolated_command;
use serde_json::json;

use super::world::{AGGREGATOR, HostWorld, alone, sum, text};

const SUCCESSOR: &str =
    "authority --name auth-3 --store auth-3 --listen auth-2.example:7103 --any-data-set";

#[test]
fn four_months_with_mutual_tls_survive_renewals_a_move_a_loss_and_a_restore() {
    alone(
        "years::four_months_with_mutual_tls_survive_renewals_a_move_a_loss_and_a_restore",
        |world| {
            let package = Path::new(env!("CARGO_MANIFEST_DIR"));
            let programs = Path::new(crate::test_program()).parent().unwrap();
            let mut drill = isolated_command("timeout");
            drill.arg("1200").arg(package.join("tests/deployment/network/months.sh"));
            drill.env("PATH", format!("{}:{}", programs.display(), std::env::var("PATH").unwrap()));
            drill.env("DOCS", package.join("../docs")).current_dir(world.folder());
            // A pipe would stay open while a service runs.
            let status =
                drill.stdout(std::fs::File::create(world.path("printed")).unwrap()).status();
            let printed = std::fs::read_to_string(world.path("printed")).unwrap();
            assert!(status.unwrap().success(), "{printed}");
            for month in 1..=4 {
                assert!(printed.contains(&format!("proved: 2031-0{month}\n")), "{printed}");
                assert!(
                    printed.contains(&format!("epsilon 3.0000 of 2031-0{month}\n")),
                    "{printed}"
                );
            }
        },
    );
}

/// Runs a sum of two banks to its end. Each job needs another `value`.
fn add_up(world: &mut HostWorld, job: &str, value: u32) {
    world.contribute("bank-1", job, value, 1);
    world.contribute("bank-2", job, value + 1, 1);
    world.ends("bank-1");
    world.ends("bank-2");
    assert!(
        world.job(&format!("result {job}")).contains(&format!("sum: [{},20,0]", 2 * value + 1))
    );
}

#[test]
fn only_its_owner_lets_a_bank_upload_for_another_authority() {
    alone("years::only_its_owner_lets_a_bank_upload_for_another_authority", |mut world| {
        world.deploy();
        let banks = ["bank-1", "bank-2"];
        banks.iter().for_each(|bank| world.admit(bank, ""));
        let token = world.run("token create successor --role observer --store auth-1");
        world.write("other.token", &token);
        let import = |world: &mut HostWorld, command: &str| {
            world.kill("auth-3");
            world.run(&format!("authority {command} --store auth-3 --as-at other.token"));
            world.serve("auth-3", SUCCESSOR);
        };
        world.serve("auth-3", SUCCESSOR);
        world.kill("auth-3");
        world.run("authority succeed --store auth-3");
        let budgets_alone = world.attempt("authority accounts --store auth-3 --as-at other.token");
        let said = text(&budgets_alone.stderr);
        assert!(!budgets_alone.status.success() && said.contains("succeed --as-at"), "{said}");
        world.serve("auth-3", SUCCESSOR);
        // This succession is too early.
        import(&mut world, "succeed");
        let first = world.create(&sum("first", 2, 2, 1));
        add_up(&mut world, &first, 1);

        world.kill("agg");
        let line = world.run("invite --aggregator --store auth-3");
        world.run_with("join --store agg --retire auth-2", &line);
        world.serve("agg", AGGREGATOR);
        world.run_with("join --store auth-3", &world.run("invite --store agg"));
        // The newcomer has certified the bank's keys, here through a copy of its store, so the aggregator admits the bank.
        assert!(world.tool("cp -a bank-1 copy").status.success());
        world.run_with("join --store copy", &world.run("invite bank-1 --store auth-3"));
        world.write("bank-1.csv", "7,10,0\n");
        let assert_rejects = |world: &mut HostWorld, why: &str| {
            let job = world.create(&sum("rejected", 2, 2, 1));
            let done =
                world.attempt(&format!("party --store bank-1 --data bank-1.csv --job {job}"));
            let said = text(&done.stderr);
            assert!(!done.status.success() && said.contains(why), "{said}");
            let status = world.status(&job);
            assert_eq!((&status["joined"], &status["opened"]), (&json!([]), &json!(0)), "{status}");
        };
        assert_rejects(&mut world, "auth-3. Only an invitation");

        for bank in banks {
            let line = world.run(&format!("invite {bank} --store auth-3"));
            world.run_with(&format!("join --store {bank}"), &line);
        }
        // The aggregator cannot drop an authority for a bank either.
        assert_rejects(&mut world, "auth-2");
        for bank in banks {
            world.run_with(&format!("join --store {bank} --retire auth-2"), "");
        }
        assert_rejects(&mut world, "quorate authority succeed");
        // A review takes over the sums, but no budget.
        import(&mut world, "review");
        assert_rejects(&mut world, "quorate authority succeed");
        assert_eq!(
            world
                .run("join --list --store bank-1")
                .lines()
                .map(|line| line.split(" at ").next().unwrap())
                .collect::<Vec<_>>(),
            ["authority auth-1", "authority auth-3", "aggregator aggregator"]
        );

        import(&mut world, "succeed");
        let job = world.create(&sum("second", 2, 2, 1));
        add_up(&mut world, &job, 7);
    });
}

#[test]
fn a_check_of_any_backup_needs_no_peer_and_stops_no_original() {
    alone("years::a_check_of_any_backup_needs_no_peer_and_stops_no_original", |mut world| {
        world.deploy();
        ["bank-1", "bank-2"].iter().for_each(|bank| world.admit(bank, ""));
        let first = world.create(&sum("first", 2, 2, 1));
        add_up(&mut world, &first, 1);
        let reader = world.run("backup --make-key reader.key");
        for store in ["auth-1", "agg"] {
            world.run(&format!("backup --store {store} --out {store}.age --to {}", reader.trim()));
        }
        assert!(world.tool("cp -a bank-1 copy").status.success());
        let quorate = crate::test_program();
        let check = |world: &HostWorld, backup: &str| {
            world.tool(&format!("unshare --net {quorate} backup --json --check {backup}"))
        };
        for (backup, role) in [
            ("auth-1.age --identity reader.key", "authority"),
            ("agg.age --identity reader.key", "aggregator"),
            ("copy", "party"),
        ] {
            let done = check(&world, backup);
            assert!(done.status.success(), "{}", text(&done.stderr));
            let report: serde_json::Value = serde_json::from_slice(&done.stdout).unwrap();
            assert_eq!(report["role"], role);
            assert!(
                role != "authority" || report["parties"] == json!(["bank-1", "bank-2"]),
                "{report}"
            );
        }
        for name in ["auth-1.age", "agg.age", "copy/store.sqlite"] {
            let bytes = std::fs::read(world.path(name)).unwrap();
            std::fs::write(world.path(name), &bytes[..bytes.len() / 2]).unwrap();
            let backup = name.strip_suffix("/store.sqlite").unwrap_or(name);
            let done = check(&world, &format!("{backup} --identity reader.key"));
            assert!(
                !done.status.success() && text(&done.stderr).contains("cannot restore"),
                "{name}"
            );
        }
        let second = world.create(&sum("second", 2, 2, 1));
        add_up(&mut world, &second, 7);
    });
}

#[test]
fn the_doctor_passes_a_running_bank() {
    alone("years::the_doctor_passes_a_running_bank", |mut world| {
        world.deploy();
        world.admit("bank-1", "");
        let job = world.create(&sum("first", 2, 2, 1));
        world.contribute("bank-1", &job, 1, 1);
        world.until("the bank", |world| world.status(&job)["joined"] == json!(["bank-1"]));
        assert!(world.run("doctor --store bank-1").contains("STORE_IN_USE"));
    });
}
