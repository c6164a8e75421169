//! One privacy budget per data set, whose limit its owner sets once.

use serde_json::{Value, json};

use super::ProcessDeployment;

/// Returns the command that creates a sum which spends `epsilon`.
fn write_job(world: &ProcessDeployment, epsilon: u32) -> &'static str {
    let job = format!(
        "format = 2\ntitle = 't'\nmax_parties = 3\nquorum = 3\n[sum]\ndim = 3\nrounds = 2\nmax_abs = 1000\n\
         [privacy]\ndata_set = 'd'\nepsilon = {epsilon}.0\nclip = 10.0\n"
    );
    world.write("job.toml", &job);
    "job create job.toml"
}

#[test]
fn jobs_spend_their_own_epsilon_until_the_remembered_limit() {
    let mut world = ProcessDeployment::start_as(&["--max-epsilon", "6", "--any-data-set"], &[]);
    let data = world.write("d.csv", "1,2,3\n4,5,6\n");
    for seed in ["first", "second"] {
        let job = world.run(write_job(&world, 2));
        world.finish_noisy_job(job.trim(), ["a", "b", "c"], &data, seed);
    }
    let budget: Value =
        serde_json::from_str(&world.run("party budget --store a --limit 3.5 --json")).unwrap();
    assert_eq!(budget["limits"], json!({ "default": 3.5 }));
    assert_eq!(format!("{:.2}", budget["spent"][0]["zcdp"].as_f64().unwrap()), "2.92");

    let job = world.run(write_job(&world, 2));
    assert!(!world.spawn("a", &data, &["--job", job.trim()]).ends());
    assert!(world.said("a", "3.5 is allowed here"), "{}", world.log("a"));
    // The first round alone would have fitted.
    assert!(world.run("party budget --store a").contains("default: 4 rounds"));

    world.kill("auth-1");
    world.resume("auth-1", "");
    let error = world.fail(write_job(&world, 6));
    assert!(error.contains("(epsilon 6) has room for 1 of this job's 2 rounds"), "{error}");
}
