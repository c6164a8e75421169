//! What a vertical job shows to parties that are none of its own.

use quorate_client::api::VerticalView;
use quorate_protocols::wire::decode;
use tokio::runtime::Runtime;

use super::{ChildProcess, ProcessDeployment, text};

const JOB: &str = r#"
title = "three tables"
max_parties = 3
quorum = 2
grace_seconds = 1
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
    let table = "id,x,late\n".to_owned() + &(0..40).map(rows).collect::<String>();
    let table = world.write("rows.csv", &table);
    let names = ["bureau", "lender", "shop"];
    let mut parties = names.map(|name| world.spawn(name, &table, &["--job", &job]));
    assert!(parties.iter_mut().all(ChildProcess::ends));
    let url = format!("{}/v1/jobs/{job}/vertical/view?party=outsider", world.aggregator);
    let view = Runtime::new().unwrap().block_on(async {
        reqwest::get(url).await.unwrap().error_for_status().unwrap().bytes().await.unwrap()
    });
    let view: VerticalView = decode(&view).unwrap();
    assert!(view.outcome.is_some() && view.view.common.is_none(), "{view:?}");
}
