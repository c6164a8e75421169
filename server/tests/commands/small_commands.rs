//! One exact result of each command that otherwise only unit tests or the deployments run.

use quorate_tests::testbed::{Testbed, find_free_port};
use serde_json::{Value, json};

use super::{ProcessDeployment, test_program};

fn run_json(testbed: &Testbed, arguments: &str) -> Value {
    serde_json::from_str(&testbed.run(&format!("{arguments} --json"))).unwrap()
}

#[test]
fn dp_finds_the_sigma_of_the_epsilon_that_it_computed() {
    let testbed = Testbed::new(test_program());
    let terms = "--rounds 16 --delta 1e-6";
    let epsilons = run_json(&testbed, &format!("dp epsilon --sigma 4 {terms}"));
    for (method, expected) in [("exact", 4.886_554), ("zcdp", 5.221_534)] {
        let epsilon = epsilons[method].as_f64().unwrap();
        let sigmas = run_json(&testbed, &format!("dp sigma --epsilon {epsilon} {terms}"));
        let sigma = sigmas[method].as_f64().unwrap();
        assert!(
            (epsilon - expected).abs() < 1e-6 && (sigma - 4.0).abs() < 1e-6,
            "{epsilon} {sigma}"
        );
    }
}

#[test]
fn generators_and_benches_work_at_the_size_that_they_are_given() {
    let testbed = Testbed::new(test_program());
    let rows: Vec<String> = (0..100).map(|row| format!("{row},{}\n", row % 2)).collect();
    testbed.write("rows.csv", &format!("x,y\n{}", rows.concat()));
    let count_lines =
        |name: &str| std::fs::read_to_string(testbed.path(name)).unwrap().lines().count();
    let made = run_json(
        &testbed,
        "data canaries rows.csv --target y --count 10 --out a.csv --audit b.csv",
    );
    assert_eq!(count_lines("b.csv"), 11, "{made}");
    testbed.run("data payments --rows 2000 --banks 3 --out payments");
    assert_eq!(count_lines("payments/network.csv"), 2001);

    assert_eq!(run_json(&testbed, "bench sum --parties 3 --dim 10 --repeats 1")["dim"], 10);
    assert_eq!(
        run_json(&testbed, "bench vertical --rows 128 --columns 3 --batch 64")["batches"],
        2
    );
    let payments =
        "bench payments --rows 2000 --banks 3 --seeds 1 --anomaly-rate 0.02 --trees 2 --depth 2";
    assert_eq!(run_json(&testbed, payments)["seeds"][0]["test_anomalies"], 11);
    testbed.run("bench matrix --parties 3 --dims 10 --bits 16 --schemes pad --out matrix");
    assert_eq!(count_lines("matrix/matrix.csv"), 3);
    assert!(testbed.run("security").contains("secagg-plus"));
}

#[test]
fn an_owner_approves_a_job_leaves_another_and_consents() {
    let world = ProcessDeployment::start();
    let (job, data) = (world.create("asks", 3, 1), world.write("d.csv", "1,2,3\n"));
    let _asked = world.spawn("p", &data, &["--auto-join", "--allow-job", "stats"]);
    world.until(|| world.said("p", "quorate party approve"));
    assert_eq!(world.status(&job)["ready"], Value::Null);
    assert!(world.run(&format!("party approve --store p {job} --yes")).contains("\"asks\", [sum]"));
    world.until(|| world.status(&job)["ready"] == json!(["p"]));

    let job = world.create("left", 5, 1);
    let mut leaving = world.spawn("q", &data, &["--job", &job]);
    world.until(|| world.said("q", "1 of 5 parties"));
    world.run(&format!("party leave --store q {job}"));
    world.until(|| leaving.has_exited());
    assert_eq!(world.status(&job)["left"][0]["party"], "q");

    world.run(&format!("party agree --store q --name q --authority {}", world.authority));
    let log = world.run("log --store auth-1");
    assert_eq!(log.lines().filter(|line| line.contains("consent")).count(), 1, "{log}");
    let listed = run_json(&world, "party list --store auth-1");
    assert_eq!([&listed[0]["party"], &listed[1]["party"]], ["p", "q"]);
    assert_eq!(listed[1]["verify"], run_json(&world, "key show --store q")["verify"]);
}

#[test]
fn an_aggregator_replaces_its_keys_and_a_token_follows() {
    let mut world = ProcessDeployment::start();
    let job = world.create("unfinished", 3, 1);
    world.write("old.token", &world.run("token create anna --role observer --store agg"));
    world.kill("agg");
    assert_eq!(run_json(&world, "store confirm-clock --store agg --dry-run")["jobs"], json!([]));
    let rotated = run_json(&world, "aggregator rotate --store agg --cancel-jobs");
    assert_eq!(rotated["cancelled"], json!([job]));
    assert_ne!(rotated["key"], rotated["old_key"]);
    world.resume("agg", "--store agg");
    let invitation = world.run("invite --store agg");
    world.write("new.token", &world.run_with("token update --token old.token", &invitation));
    let status = run_json(&world, &format!("job show {job} --token new.token"));
    assert_eq!(status["outcome"]["status"], "cancelled");
}

#[test]
fn an_authority_starts_from_printed_settings_and_opens_its_accounts_after_a_recovery() {
    let mut world = ProcessDeployment::start();
    let flags = format!("--name b --store b --listen 127.0.0.1:{}", find_free_port());
    world.write("b.toml", &world.run(&format!("init authority {flags}")));
    let are_closed = |world: &mut ProcessDeployment| {
        world.serve("b", "authority --config b.toml");
        let found = world.attempt("doctor --store b").stdout;
        world.kill("b");
        super::text(&found).contains("ACCOUNTS_CLOSED")
    };
    assert!(!are_closed(&mut world));
    world.run("authority recover --store b");
    assert!(are_closed(&mut world));
    world.run(&format!("authority accounts --store b --as-at {}", world.authority));
    assert!(!are_closed(&mut world));
}
