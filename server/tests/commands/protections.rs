//! Tests that a job gets the protection that its creator names, which is private by default, and never a weaker one.

use quorate_protocols::job::{JobPackage, Manifest};
use quorate_protocols::workload::{BoostSpec, Workload};
use quorate_runtime::service::Service;
use serde_json::{Value, json};

use super::sealed_models::assert_says;
use super::{ChildProcess, ProcessDeployment, Testbed, fetch, test_program, text};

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

/// Creates a job, and returns its id and its trees. The creator must hear of the job's protection.
fn create(world: &ProcessDeployment, arguments: &str) -> (String, BoostSpec) {
    let output = world.attempt(&format!("job create {arguments}"));
    let (job, said) = (text(&output.stdout).trim().to_owned(), text(&output.stderr));
    assert!(output.status.success(), "{arguments}: {said}");
    let manifest = fetch_manifest(world, &job);
    assert!(said.contains(&manifest.describe_protection()), "{said}");
    let trees = match manifest.workload.whole() {
        Workload::Boost(trees) => trees.clone(),
        Workload::Tune(tune) => tune.boost.clone().unwrap(),
        other => panic!("{other:?}"),
    };
    (job, trees)
}

fn post(world: &ProcessDeployment, file: &str) -> Value {
    let text = std::fs::read_to_string(world.path(file)).unwrap();
    let request: Value = toml::from_str(&text).unwrap();
    let answer = fetch(&world.aggregator, "POST", "/v1/jobs", &request.to_string());
    serde_json::from_str(&answer.unwrap()).unwrap()
}

#[test]
fn trees_are_private_unless_their_creator_names_another_protection() {
    let (world, _) = start();
    let train = "--train s.toml --parties 3";
    for arguments in [train, "plain.toml", "new.toml"] {
        let (job, trees) = create(&world, arguments);
        assert!(trees.is_private(), "{arguments}");
        let shown = world.run(&format!("job show {job}"));
        assert!(shown.contains("private, with epsilon 4: "), "{shown}");
    }
    let posted = fetch_manifest(&world, post(&world, "plain.toml")["job"].as_str().unwrap());
    assert!(posted.workload.has_private_trees());

    let sealed = create(&world, &format!("{train} --sealed")).1;
    let defaults =
        BoostSpec { pair_bits: sealed.pair_bits, ..sealed.clone().with_sealed_defaults() };
    assert_eq!(sealed, defaults);
    let flags = create(&world, &format!("{train} --sealed --rounds 100 --colsample 0.5")).1;
    assert_eq!(flags, BoostSpec { trees: 100, column_share: 0.5, ..sealed.clone() });
    for arguments in ["sealed.toml", "plain.toml --sealed"] {
        assert_eq!(create(&world, arguments).1, BoostSpec { depth: 6, ..sealed.clone() });
    }

    let (job, exact) = create(&world, &format!("{train} --exact"));
    assert_eq!((exact.edition, exact.trees, exact.depth, exact.l2), (3, 100, 6, 10.0));
    let page = fetch(&world.aggregator, "GET", &format!("/console/jobs/{job}"), "").unwrap();
    assert!(page.contains("exact: results can show single rows"), "{page}");
    let error = world.fail("job create old.toml");
    assert!(error.contains("reads only format 2"), "{error}");
}

#[test]
fn a_setting_that_private_trees_lack_fails_and_names_the_protection_that_works() {
    let (world, _) = start();
    let train = "--train s.toml --parties 3";
    for (flags, remedy, weaker) in [
        ("--depth 7", "lower depth to 6", "--sealed"),
        ("--early-stopping", "remove early stopping", "--sealed"),
        ("--quorum 2", "set quorum", "--sealed"),
    ] {
        let error = world.fail(&format!("job create {train} {flags}"));
        assert_says(&error, &[remedy, &format!("need {weaker}, with which")]);
    }
    assert_says(
        &world.fail(&format!("job create {train} --shared-noise")),
        &["remove shared_noise"],
    );
    create(&world, &format!("{train} --monotone age=1"));
    create(&world, &format!("{train} --monotone age=1 --early-stopping --sealed"));
    let error = world.fail("job create --stats s.toml --parties 3");
    assert_says(&error, &["cannot be private", "--exact, with which results can show single rows"]);
}

#[test]
fn one_authority_gives_no_trees_unless_they_are_named_exact() {
    let world = ProcessDeployment::start();
    prepare(&world);
    for arguments in ["--train s.toml --parties 3", "plain.toml", "sealed.toml"] {
        let error = world.fail(&format!("job create {arguments}"));
        assert_says(&error, &[SERVICES_REMEDY, "--exact, with which"]);
    }
    for file in ["plain.toml", "sealed.toml"] {
        assert_says(&post(&world, file).to_string(), &[SERVICES_REMEDY]);
    }
    assert_eq!(world.run("job list --json").trim(), "[]");
    assert_eq!(create(&world, "plain.toml --exact").1.edition, 3);
    let job = world.run("job create --train s.toml --parties 3 --model logistic");
    assert_eq!(world.status(job.trim())["protection"], json!("private"));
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
    let (job, trees) = create(&world, &format!("{train} --sealed"));
    assert_eq!(run(&job)["row_limit"]["cut"], "no");
    let watched = world.run(&format!("job watch {job}"));
    assert!(watched.contains("held-out rows") && !watched.contains("stopped"), "{watched}");

    for flag in ["", "--exact"] {
        let error = world.fail(&format!("job create --from {job}.json {flag}"));
        assert!(error.contains("the model has sealed trees"), "{error}");
    }
    let (next, continued) = create(&world, &format!("--from {job}.json --sealed --rounds 2"));
    assert_eq!(continued, BoostSpec { trees: 5, ..trees.clone() });
    assert_eq!(run(&next)["row_limit"]["cut"], "no");

    world.run(&format!("job unlearn {job} --party bank-3 --retrain exact --out again.toml"));
    // The unit of the sums follows from the number of parties.
    let again = create(&world, "again.toml").1;
    assert_eq!(BoostSpec { pair_bits: trees.pair_bits, ..again }, trees);
    let single = ProcessDeployment::start();
    prepare(&single);
    for (flag, file) in [("--sealed --from", format!("{job}.json")), ("", "again.toml".to_owned())]
    {
        let error = single.fail(&format!("job create {flag} {}", world.path(&file).display()));
        assert!(error.contains(SERVICES_REMEDY), "{error}");
    }

    let (tuning, tuned) = create(&world, &format!("{train} --tune --exact"));
    assert_eq!((tuned.is_sealed(), tuned.bins), (false, 64));
    run(&tuning);
    world.run(&format!("job result {tuning} --next best.toml"));
    let best = create(&world, "best.toml").1;
    assert_eq!((best.is_sealed(), best.gamma, best.bins), (true, trees.gamma, trees.bins));
}
