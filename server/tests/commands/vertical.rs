//! What a vertical job shows to parties that are none of its own.

use quorate_client::api::VerticalView;
use quorate_client::store::folder::records;
use quorate_protocols::wire::decode;
use tokio::runtime::Runtime;

use super::{ChildProcess, ProcessDeployment, fetch, text};

const JOB: &str = r#"
title = "three tables"
max_parties = 3
quorum = 2
[vertical]
holder = "lender"
target = "late"
target_kind = { classes = ["0", "1"] }
identifiers = ["id"]
model = { logistic = { taylor = false } }
l2 = 0.001
selection = 0.0
epochs = 1
batch = 16
learning_rate = 0.5
momentum = 0.0
labels = "visible"
static_features = false
lone_changes = false
max_rows = 100
blocks = [
  { party = "bureau", columns = [{ name = "x", kind = { numeric = { offset = 0.0, scale_log2 = 6 } } }] },
  { party = "lender", columns = [{ name = "x", kind = { numeric = { offset = 0.0, scale_log2 = 6 } } }] },
  { party = "shop", columns = [{ name = "x", kind = { numeric = { offset = 0.0, scale_log2 = 6 } } }] },
]
"#;

#[test]
fn how_many_rows_are_common_is_for_the_parties_of_the_job() {
    let world = ProcessDeployment::start();
    let file = world.write("vertical.toml", JOB);
    let created = world.job(&["create", file.to_str().unwrap()]);
    assert!(created.status.success(), "{}", text(&created.stderr));
    let job = text(&created.stdout).trim().to_owned();
    let rows = |row: usize| format!("c{row},{},{}\n", row % 40, row % 2);
    let table = "id,x,late\n".to_owned() + &(0..40).map(rows).collect::<String>() + "c40,1,\n";
    let table = world.write("rows.csv", &table);
    let names = ["bureau", "lender", "shop"];
    let mut parties = names.map(|name| world.spawn(name, &table, &["--job", &job, "--seen-alone"]));
    assert!(parties.iter_mut().all(ChildProcess::ends));
    let url = format!("{}/v1/jobs/{job}/vertical/view?party=outsider", world.aggregator);
    let view = Runtime::new().unwrap().block_on(async {
        quorate_runtime::ports::send(reqwest::Client::new().get(url))
            .await
            .unwrap()
            .error_for_status()
            .unwrap()
            .bytes()
            .await
            .unwrap()
    });
    let view: VerticalView = decode(&view).unwrap();
    assert!(view.outcome.is_some() && view.view.common.is_none(), "{view:?}");

    // The label holder keeps its rows only until it has written its scores.
    let has_rows = |name: &str| {
        let store = world.path(name);
        !Runtime::new().unwrap().block_on(records(&store, "vertical-rows")).unwrap().is_empty()
    };
    assert_eq!(names.map(has_rows), [false, true, false]);
    let scores = world.path("scores.csv");
    let flags = ["--job", &job, "--scores", scores.to_str().unwrap()];
    assert!(world.spawn("lender", &table, &flags).ends(), "{}", world.log("lender"));
    assert_eq!(std::fs::read_to_string(scores).unwrap().lines().count(), 2);
    assert!(!has_rows("lender"));
}

#[test]
fn label_noise_must_fit_the_default_budget() {
    let world = ProcessDeployment::start();
    for (epsilon, is_created) in [(4.0, true), (12.0, false)] {
        let labels = format!("labels.noise = {{ epsilon = {epsilon:?}, delta = 1e-6 }}");
        let job = JOB.replace("labels = \"visible\"", &labels);
        world.write("vertical.toml", &job);
        let created = world.attempt("job create vertical.toml");
        let said = text(&created.stderr);
        assert_eq!(created.status.success(), is_created, "{said}");
        assert_eq!(said.contains("labels.lender (epsilon 10) has no room"), !is_created, "{said}");
    }
}

#[test]
fn a_store_holds_as_many_events_for_a_table_of_any_size() {
    let [small, large] = [40, 96].map(|rows| {
        let world = ProcessDeployment::start();
        world.write("vertical.toml", JOB);
        let job = world.run("job create vertical.toml");
        let row = |row: usize| format!("c{row},{},{}\n", row % 40, row % 2);
        let table = "id,x,late\n".to_owned() + &(0..rows).map(row).collect::<String>();
        let table = world.write("rows.csv", &table);
        let names = ["bureau", "lender", "shop"];
        let mut parties =
            names.map(|name| world.spawn(name, &table, &["--job", job.trim(), "--seen-alone"]));
        assert!(parties.iter_mut().all(ChildProcess::ends));
        names.map(|name| world.run(&format!("log --store {name}")).matches("batch.").count())
    });
    assert_eq!((small, large), ([1; 3], [1; 3]));
}

/// The list of tags that a party uploads to a vertical job is as long as its table.
#[test]
fn metrics_do_not_reveal_how_many_rows_a_party_has() {
    const BYTES: usize = 54_321;
    let world = ProcessDeployment::start();
    let count_uploaded = |example: &str| -> usize {
        world.write("job.toml", example);
        let job = world.run("job create job.toml");
        // An encoded id reaches the same job.
        let encoded = format!("%{:02x}{}", job.as_bytes()[0], &job.trim()[1..]);
        for job in [job.trim(), &encoded] {
            let path = format!("/v1/jobs/{job}/submissions/{}/bank", "0".repeat(64));
            // The aggregator may reject the upload and close the connection before it has read the body.
            let _ = fetch(&world.aggregator, "PUT", &path, &"1".repeat(BYTES));
        }
        let metrics = fetch(&world.aggregator, "GET", "/metrics", "").unwrap();
        let name = r#"quorate_http_request_bytes_total{route="/v1/jobs/{job}/submissions/{label}/{party}",method="PUT""#;
        let counted = metrics.lines().filter(|line| line.starts_with(name));
        counted.map(|line| line.rsplit(' ').next().unwrap().parse::<usize>().unwrap()).sum()
    };
    assert!(count_uploaded(include_str!("../../../docs/examples/vertical.toml")) < BYTES);
    // The sizes that the job file fixes are measured.
    assert!(count_uploaded(include_str!("../../../docs/examples/sum.toml")) >= BYTES);
}
