//! The PostgreSQL stores of an authority and of replicas, as dumps of what 0.5.0 wrote, with the
//! replicas' bucket and the folders of all roles.

use std::process::Command;

use quorate_tests::testbed::text;
use quorate_tests::{Bucket, Postgres};
use serde_json::json;

use super::history::{BANKS, StoredDeployment};

const PAYMENTS_PARTIES: [(&str, &str); 4] = [
    ("network", "payments/network.csv"),
    ("bank01", "payments/bank-01.csv"),
    ("bank02", "payments/bank-02.csv"),
    ("bank03", "payments/bank-03.csv"),
];

fn run(command: &mut Command) {
    let done = command.output().unwrap();
    assert!(done.status.success(), "{command:?}: {}", text(&done.stderr));
}

/// Loads a dump into a new database, and returns its URL.
fn restore_dump(world: &StoredDeployment, dump: &str) -> String {
    let database = Postgres::common();
    let flags = ["-Xq", "-v", "ON_ERROR_STOP=1", "-d", &database, "-f"];
    run(Command::new("psql").args(flags).arg(world.testbed.path(dump)));
    database
}

#[test]
fn an_authority_in_postgresql_keeps_its_books_and_finishes_its_jobs() {
    let mut world = StoredDeployment::unpack("postgres");
    let database = restore_dump(&world, "auth-1.sql");

    let flags = "authority --name auth-1 --any-data-set --listen 127.0.0.1:24731 --store auth-1 \
                 --store-key auth-1.key --database";
    let mut authority = world.testbed.command(flags);
    authority.arg(&database);
    world.testbed.serve_command("auth-1", &mut authority);
    world.testbed.aggregator("aggregator", &[]).at("127.0.0.1:24730").serve();
    world.accept_copy();
    world.assert_as_released("parties", &world.ask("party list --json --store auth-1"));
    world.assert_as_released("noised", &world.fetch_result("noised"));

    world.finish("paused-sum", BANKS, "vectors", "");
    assert_eq!(world.fetch_result("paused-sum")["sum"], json!([6, 30, -300, 9]));
    for title in ["closing-payments", "paused-payments"] {
        for (party, data) in PAYMENTS_PARTIES {
            let arguments = world.join(title, party, data);
            world.testbed.start(party, &arguments);
        }
        for (party, _) in PAYMENTS_PARTIES {
            world.testbed.ends(party);
        }
        assert_eq!(world.fetch_status(title)["outcome"], json!({ "status": "done" }), "{title}");
    }

    let token = world.testbed.run("token create auditor --role observer --store auth-1");
    world.testbed.write("auditor.token", &token);
    let flags = "--store aggregator --authority-token auditor.token";
    let budget = world.ask(&format!("job --json budget {} {flags}", world.jobs["noised"]));
    assert_eq!(budget["spent"]["rho"], 0.015625);
    assert_eq!(budget["spent_rounds"], 2);
}

#[test]
fn replicas_keep_their_results_and_finish_their_jobs() {
    let (bucket, mut world) = (Bucket::start(), StoredDeployment::unpack("replicas"));
    run(Command::new("cp").arg("-R").arg(world.testbed.path("s3/vectors/.")).arg(bucket.folder()));
    let database = restore_dump(&world, "aggregator.sql");
    world.testbed.authority("auth-1").at("127.0.0.1:24741").with("--any-data-set").serve();
    for (name, address) in [("aggregator", "127.0.0.1:24740"), ("replica", "127.0.0.1:24742")] {
        let replica = world.testbed.aggregator(name, &[]).at(address).envs(bucket.settings());
        let places = ["--database", &database, "--vectors", &bucket.url()];
        replica.args(places).with("--public-url http://127.0.0.1:24740").serve();
    }
    world.accept_copy();
    // This sum is long enough to be in the bucket.
    world.assert_as_released("long", &world.fetch_result("long"));
    world.finish("paused-sum", BANKS, "vectors", "");
    assert_eq!(world.fetch_result("paused-sum")["sum"], json!([6, 30, -300, 9]));

    // Bank-3 was killed during the erasure of its input.
    let has_garbage = || world.testbed.run("store size --json --store bank-3").contains("garbage");
    assert!(has_garbage());
    world.testbed.run(&world.join("long", "bank-3", "long-2.csv --data-set long"));
    assert!(!has_garbage());

    // An interrupted `store copy` can be repeated.
    let (database, empty) = (restore_dump(&world, "half-copied.sql"), Bucket::start());
    let mut copy = world.testbed.command("store copy --store half-copied");
    run(copy.args(["--database", &database, "--vectors", &empty.url()]).envs(empty.settings()));
}
