//! Status 0 means that a job is done and that a party's rows count in it.

use super::{ChildProcess, ProcessDeployment, text};

const SCHEMA: &str = "target = 'fraud'\nclasses = ['no', 'yes']\n\
                      columns = [{ name = 'age', kind.numeric = { offset = 50.0, scale_log2 = 6 } }]\n";

fn write_rows(world: &ProcessDeployment, name: &str, classes: [&str; 2]) -> std::path::PathBuf {
    let row =
        |row: usize| format!("{},{}\n", row * 7 % 100, classes[usize::from(row.is_multiple_of(3))]);
    world.write(
        &format!("{name}.csv"),
        &format!("age,fraud\n{}", (0..90).map(row).collect::<String>()),
    )
}

fn create(world: &ProcessDeployment, keys: &str, table: &str) -> String {
    let kind = &table[1..table.find(']').unwrap()];
    world.write(
        "job.toml",
        &format!("title = 't'\nexact = true\n{keys}\n{table}\n[{kind}.schema]\n{SCHEMA}"),
    );
    world.run("job create job.toml").trim().to_owned()
}

#[test]
fn a_signal_is_a_clean_stop_only_for_a_party_that_keeps_running() {
    let world = ProcessDeployment::start();
    let (job, data) = (world.create("waits", 5, 1), world.write("d.csv", "1,2,3\n"));
    for (name, flags, status) in [
        ("a", &["--job", &job][..], 1),
        ("b", &["--auto-join"], 1),
        ("c", &["--auto-join", "--keep-running"], 0),
    ] {
        let mut party = world.spawn(name, &data, flags);
        world.until(|| world.said(name, "enrolled"));
        party.signal("-TERM");
        party.ends();
        assert_eq!(party.0.wait().unwrap().code(), Some(status), "{}", world.log(name));
    }
}

#[test]
fn a_party_fails_if_the_result_lacks_its_rows() {
    let world = ProcessDeployment::start();
    let noise = "[privacy]\ndata_set = 'd'\nepsilon = 8.0\nclip = 10.0\nnoise_multiplier = 2.0";
    // Attempts repeat until both others have submitted, so no deadline changes the sum.
    let keys = "title = 'one'\nmax_parties = 3\nquorum = 2\nstraggler_grace_seconds = 1\nround_timeout_seconds = 10\n\
                max_attempts = 1000";
    world.write("job.toml", &format!("{keys}\n[sum]\ndim = 3\nmax_abs = 1000\n{noise}"));
    let job = world.run("job create job.toml").trim().to_owned();
    let data = world.write("d.csv", "1,2,3\n");
    let mut late = world.spawn("late", &data, &["--job", &job]);
    world.until(|| world.said("late", "parties are here: late"));
    late.signal("-STOP");
    let mut others = ["a", "b"].map(|name| world.spawn(name, &data, &["--job", &job]));
    assert!(others.iter_mut().all(ChildProcess::ends), "{}", world.log("a"));
    late.signal("-CONT");
    assert!(!late.ends() && world.said("late", "none of its sums"), "{}", world.log("late"));

    let job = create(&world, "max_parties = 3\nquorum = 3", "[stats]");
    let mut parties =
        [("a", ["no", "yes"]), ("b", ["no", "yes"]), ("c", ["x", "z"])].map(|(name, classes)| {
            world.spawn(name, &write_rows(&world, name, classes), &["--job", &job])
        });
    assert_eq!(parties.each_mut().map(ChildProcess::ends), [true, true, false]);
    assert!(world.said("c", "the job is done, but no row"), "{}", world.log("c"));
}

#[test]
fn under_noise_the_status_does_not_show_whether_a_row_has_the_creators_classes() {
    let world = ProcessDeployment::start();
    let keys = "title = 't'\nmax_parties = 3\nquorum = 3\n[bayes]";
    world.write("job.toml", &format!("{keys}\n[bayes.schema]\n{SCHEMA}"));
    let job = world.run("job create job.toml").trim().to_owned();
    let mut parties =
        [("a", ["no", "yes"]), ("b", ["x", "yes"]), ("c", ["x", "z"])].map(|(name, classes)| {
            world.spawn(name, &write_rows(&world, name, classes), &["--job", &job])
        });
    assert_eq!(parties.each_mut().map(ChildProcess::ends), [true; 3], "{}", world.log("c"));
    assert!(world.said("c", "90 of 90 values do not match"), "{}", world.log("c"));
}

#[test]
fn an_average_fails_if_a_repeated_mean_leaves_vectors_unread() {
    let world = ProcessDeployment::start();
    let keys = "title = 't'\nmax_parties = 3\nquorum = 3\n[average]\ndim = 1\nrounds = 3";
    world.write("job.toml", keys);
    let job = world.run("job create job.toml").trim().to_owned();
    let mut parties =
        [("a", "1\n2\n7\n"), ("b", "2\n3\n8\n"), ("c", "3\n1\n9\n")].map(|(name, lines)| {
            world.spawn(name, &world.write(&format!("{name}.csv"), lines), &["--job", &job])
        });
    assert_eq!(parties.each_mut().map(ChildProcess::ends), [false; 3]);
    assert!(world.said("a", "only 2 of 3 vectors were averaged"), "{}", world.log("a"));
}

#[test]
fn a_cancelled_job_is_a_failure_everywhere_and_replaces_no_model() {
    let world = ProcessDeployment::start();
    let training = "[train]\nrounds = 5000\nmodel.mlp = { hidden = 2, l2 = 0.0 }";
    let job = create(&world, "max_parties = 3\nquorum = 3", training);
    let mut parties = ["a", "b", "c"].map(|name| {
        let model = world.write(&format!("{name}.json"), "good");
        let flags = ["--job", &job, "--model", model.to_str().unwrap()];
        world.spawn(name, &write_rows(&world, name, ["no", "yes"]), &flags)
    });
    world.until(|| world.status(&job)["opened"].as_u64() > Some(2));
    assert!(world.fail(&format!("job result {job}")).contains("still running"));
    world.run(&format!("job cancel {job}"));
    assert_eq!(parties.each_mut().map(ChildProcess::ends), [false; 3]);
    assert!(world.fail(&format!("job watch {job}")).contains("cancelled"));
    world.write("out.json", "good");
    assert!(world.fail(&format!("job result {job} --out out.json")).contains("add --round"));
    for name in ["a", "out"] {
        assert_eq!(std::fs::read_to_string(world.path(&format!("{name}.json"))).unwrap(), "good");
        world.run(&format!("card {name}-{}.json", &job[..8]));
    }
    world.run(&format!("job result {job} --round 1"));
}

#[test]
fn a_party_rejects_a_scaling_that_is_far_from_its_values() {
    let world = ProcessDeployment::start();
    let data = write_rows(&world, "a", ["no", "yes"]);
    for (scaling, consent, is_accepted) in [
        ("mean = 50.0, deviation = 28.0", &[][..], true),
        ("mean = 97.5, deviation = 0.125", &[], false),
        ("mean = -14.0, deviation = 1.5", &[], false),
        ("mean = 97.5, deviation = 0.125", &["--seen-alone"], true),
    ] {
        let keys =
            format!("max_parties = 3\nquorum = 3\nrobust = {{}}\nscaling.age = {{ {scaling} }}");
        let job = create(&world, &keys, "[train]\nrounds = 2\nmodel.logistic.l2 = 0.0");
        let flags = [&["--job", &job], consent].concat();
        let checked = world.party("a", &data, &flags).arg("--check").output().unwrap();
        assert_eq!(checked.status.success(), is_accepted, "{scaling}: {}", text(&checked.stderr));
        if !is_accepted {
            assert!(!world.spawn("a", &data, &flags).ends());
            assert!(world.said("a", "your values are from 0 to 128"), "{}", world.log("a"));
        }
    }
}
