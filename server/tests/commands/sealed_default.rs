//! The choice between sealed and exact trees when a job is created.

use quorate_protocols::job::{JobPackage, Manifest};
use quorate_protocols::workload::{BoostSpec, Workload};
use quorate_runtime::service::Service;
use serde_json::{Value, json};

use super::{ChildProcess, ProcessDeployment, Testbed, fetch, test_program, text};

const EXACT_NOTE: &str = "note: this job trains exact trees, whose sums let the aggregator";
const SERVICES_REMEDY: &str = "use an aggregator with at least two authorities";
const SCHEMA: &str = "target = \"fraud\"\nclasses = [\"no\", \"yes\"]\n\
    columns = [{ name = \"age\", kind = { numeric = { offset = 50.0, scale_log2 = 6 } } }]";

/// Starts two authorities, and returns the address of the second.
fn start() -> (ProcessDeployment, String) {
    let mut testbed = Testbed::new(test_program());
    let authority = testbed.authority("auth-1").serve();
    let second = testbed.authority("auth-2").serve();
    let aggregator = testbed.aggregator("agg", &[&authority, &second]).serve();
    testbed.aggregator_url = Some(aggregator.clone());
    let world = ProcessDeployment { testbed, aggregator, authority };
    prepare(&world);
    (world, second)
}

fn prepare(world: &ProcessDeployment) {
    world.write("s.toml", SCHEMA);
    for (name, general) in
        [("old", "format = 1"), ("plain", ""), ("new", "format = 2"), ("sealed", "sealed = true")]
    {
        let head = format!("title = \"t\"\nmax_parties = 3\n{general}");
        let job = format!("{head}\n[boost]\ndepth = 6\n[boost.schema]\n{SCHEMA}");
        world.write(&format!("{name}.toml"), &job);
    }
}

fn fetch_manifest(world: &ProcessDeployment, job: &str) -> Manifest {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let (service, mut package) = (Service::at(&world.aggregator).unwrap(), None);
    world.until(|| {
        let path = format!("/v1/jobs/{job}/package");
        package = runtime.block_on(service.packed::<JobPackage>(&path)).ok();
        package.is_some()
    });
    package.unwrap().manifest
}

/// Creates a job, and returns its id, its trees, and the note about exact trees.
fn create(world: &ProcessDeployment, arguments: &str) -> (String, BoostSpec, Option<String>) {
    let output = world.attempt(&format!("job create {arguments}"));
    let (job, said) = (text(&output.stdout).trim().to_owned(), text(&output.stderr));
    assert!(output.status.success(), "{arguments}: {said}");
    let trees = match fetch_manifest(world, &job).workload.whole() {
        Workload::Boost(trees) => trees.clone(),
        Workload::Tune(tune) => tune.boost.clone().unwrap(),
        other => panic!("{other:?}"),
    };
    let notes: Vec<&str> = said.lines().filter(|line| line.starts_with(EXACT_NOTE)).collect();
    assert!(notes.len() < 2, "{said}");
    (job, trees, notes.first().map(|note| (*note).to_owned()))
}

#[test]
fn two_authorities_seal_by_default_and_written_settings_win() {
    let (world, _) = start();
    let train = "--train s.toml --parties 3";
    let (_, sealed, note) = create(&world, train);
    let defaults =
        BoostSpec { pair_bits: sealed.pair_bits, ..sealed.clone().with_sealed_defaults() };
    assert_eq!((&sealed, note), (&defaults, None));
    let flags = create(&world, &format!("{train} --rounds 100 --colsample 0.5")).1;
    assert_eq!(flags, BoostSpec { trees: 100, column_share: 0.5, ..sealed.clone() });
    let deep = BoostSpec { depth: 6, ..sealed.clone() };
    for file in ["plain.toml", "new.toml", "sealed.toml"] {
        let (_, trees, note) = create(&world, file);
        assert_eq!((&trees, note), (&deep, None));
    }

    let (_, exact, note) = create(&world, &format!("{train} --exact"));
    assert_eq!((exact.edition, exact.trees, exact.depth, exact.l2), (3, 100, 6, 10.0));
    assert!(note.unwrap().ends_with("to get sealed trees, remove --exact or sealed = false"));
    let error = world.fail("job create old.toml");
    assert!(error.contains("reads only format 2"), "{error}");
    let (job, trees, _) = create(&world, "sealed.toml --exact");
    assert_eq!(trees, exact);
    let page = fetch(&world.aggregator, "GET", &format!("/console/jobs/{job}"), "").unwrap();
    assert!(page.contains("This job trains exact trees"), "{page}");

    let mut request: Value =
        toml::from_str(&std::fs::read_to_string(world.path("new.toml")).unwrap()).unwrap();
    let post = |request: &Value| -> Value {
        let answer = fetch(&world.aggregator, "POST", "/v1/jobs", &request.to_string());
        serde_json::from_str(&answer.unwrap()).unwrap()
    };
    let manifest = fetch_manifest(&world, post(&request)["job"].as_str().unwrap());
    assert_eq!(manifest.workload, Workload::Boost(deep));
    request["format"] = json!(3);
    assert_eq!(post(&request)["code"], "BAD_MANIFEST");
}

fn assert_trees_stay_exact(world: &ProcessDeployment) {
    let error = world.fail("job create sealed.toml");
    assert!(error.contains(&format!("cannot seal the trees; {SERVICES_REMEDY}")), "{error}");
    let request: Value =
        toml::from_str(&std::fs::read_to_string(world.path("sealed.toml")).unwrap()).unwrap();
    let answer = fetch(&world.aggregator, "POST", "/v1/jobs", &request.to_string()).unwrap();
    assert!(answer.contains(SERVICES_REMEDY), "{answer}");
}

#[test]
fn one_authority_gives_exact_trees_and_a_note() {
    let world = ProcessDeployment::start();
    prepare(&world);
    assert_trees_stay_exact(&world);
    let (_, trees, note) = create(&world, "--train s.toml --parties 3");
    assert_eq!((trees.edition, trees.trees, trees.l2), (3, 100, 10.0));
    assert!(note.as_ref().unwrap().contains(SERVICES_REMEDY));
    let (_, of_file, again) = create(&world, "new.toml");
    assert_eq!((of_file, again), (trees, note));
}

#[test]
fn jobs_that_follow_a_sealed_model_or_a_tuning_are_sealed() {
    let (world, second) = start();
    for bank in 0..4 {
        let row = |row: usize| {
            let age = (row * 7 + bank) % 100;
            format!("{age},{}\n", if age > 60 && !row.is_multiple_of(5) { "yes" } else { "no" })
        };
        let rows: String = (0..600).map(row).collect();
        world.write(&format!("{bank}.csv"), &format!("age,fraud\n{rows}"));
    }
    let run = |job: &str| -> Value {
        let start = |bank| {
            let data = world.path(&format!("{bank}.csv"));
            world.spawn(&format!("bank-{bank}"), &data, &["--job", job, "--authority", &second])
        };
        let is_done = [0, 1, 2, 3].map(start).iter_mut().all(ChildProcess::ends);
        assert!(is_done, "{}", world.log("bank-0"));
        let result = world.run(&format!("job result {job} --json --out {job}.json"));
        serde_json::from_str(&result).unwrap()
    };
    let train = "--train s.toml --parties 4 --validation-fraction 0.2 --rounds 3";
    let (job, trees, _) = create(&world, train);
    assert_eq!(run(&job)["row_limit"]["cut"], "no");
    let watched = world.run(&format!("job watch {job}"));
    assert!(watched.contains("held-out rows") && !watched.contains("stopped"), "{watched}");

    let error = world.fail(&format!("job create --from {job}.json --exact"));
    assert!(error.contains("the model has sealed trees"), "{error}");
    let (next, continued, note) = create(&world, &format!("--from {job}.json --rounds 2"));
    assert_eq!((continued, note), (BoostSpec { trees: 5, ..trees.clone() }, None));
    assert_eq!(run(&next)["row_limit"]["cut"], "no");

    world.run(&format!("job unlearn {job} --party bank-3 --retrain exact --out again.toml"));
    // The unit of the sums follows from the number of parties.
    let again = create(&world, "again.toml").1;
    assert_eq!(BoostSpec { pair_bits: trees.pair_bits, ..again }, trees);
    let single = ProcessDeployment::start();
    prepare(&single);
    for (flag, file) in [("--from", format!("{job}.json")), ("", "again.toml".to_owned())] {
        let error = single.fail(&format!("job create {flag} {}", world.path(&file).display()));
        assert!(error.contains(SERVICES_REMEDY), "{error}");
    }

    let (tuning, tuned, note) = create(&world, &format!("{train} --tune"));
    assert_eq!((tuned.is_sealed(), tuned.bins, note), (false, 64, None));
    run(&tuning);
    world.run(&format!("job result {tuning} --next best.toml"));
    let best = create(&world, "best.toml").1;
    assert_eq!((best.is_sealed(), best.gamma, best.bins), (true, trees.gamma, trees.bins));
}
