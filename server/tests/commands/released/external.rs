//! An authority's PostgreSQL store, as a dump of what 0.5.0 wrote, with the folders of all roles.

use std::process::Command;

use quorate_tests::Postgres;
use quorate_tests::testbed::text;
use serde_json::json;

use super::history::{BANKS, StoredDeployment};

const PAYMENTS_PARTIES: [(&str, &str); 4] = [
    ("network", "payments/network.csv"),
    ("bank01", "payments/bank-01.csv"),
    ("bank02", "payments/bank-02.csv"),
    ("bank03", "payments/bank-03.csv"),
];

#[test]
fn an_authority_in_postgresql_keeps_its_books_and_finishes_its_jobs() {
    let (database, mut world) = (Postgres::common(), StoredDeployment::unpack("postgres"));
    let mut restore = Command::new("psql");
    restore.args(["-Xq", "-v", "ON_ERROR_STOP=1", "-d", &database, "-f"]);
    let done = restore.arg(world.testbed.path("auth-1.sql")).output().unwrap();
    assert!(done.status.success(), "{}", text(&done.stderr));

    // The program `quorate-authority` has no PostgreSQL client.
    let flags = "authority --name auth-1 --any-data-set --listen 127.0.0.1:24731 --store auth-1 \
                 --store-key auth-1.key --database";
    let mut authority = crate::quorate();
    authority.args(flags.split(' ')).arg(&database).current_dir(world.testbed.folder());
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
