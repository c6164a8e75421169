//! Every edition of trees keeps the result, the model file and the scores that its release gave.
//!
//! `server/tests/released/make_editions.py` writes the fixtures.

use quorate_protocols::job::{JobPackage, Manifest};
use quorate_runtime::service::Service;
use serde_json::json;

use super::history::{BANKS, CONSENT, HOLDERS, StoredDeployment};

const AGGREGATOR: &str = "127.0.0.1:24760";

fn start(fixture: &str) -> StoredDeployment {
    let mut world = StoredDeployment::unpack_with_ports(fixture, "editions");
    for (name, address) in [("auth-1", "127.0.0.1:24761"), ("auth-2", "127.0.0.1:24762")] {
        world.testbed.authority(name).at(address).with("--any-data-set").serve();
    }
    world.testbed.aggregator("aggregator", &[]).at(AGGREGATOR).serve();
    world.accept_copy();
    world
}

fn fetch_manifest(world: &StoredDeployment, title: &str) -> Manifest {
    let token = std::fs::read_to_string(world.testbed.path("analyst.token")).unwrap();
    let service = Service::at(&format!("http://{AGGREGATOR}")).unwrap();
    let service = service.bearing(token.trim()).unwrap();
    let path = format!("/v1/jobs/{}/package", world.jobs[title]);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(service.packed::<JobPackage>(&path)).unwrap().manifest
}

fn check_edition(world: &StoredDeployment, edition: u8, suffix: &str, party_flags: &str) {
    let testbed = &world.testbed;
    let title = format!("edition-{edition}{suffix}");
    let job = &world.jobs[&title];
    world.assert_as_released(&title, &world.fetch_result(&title));

    // A party computes its model again from the opened results.
    let party = world.join(&title, "bank-1", "rows-0.csv");
    testbed.run(&format!("{party} {party_flags} --model {title}.json"));
    let model = world.read(&format!("{title}.json"));
    world.assert_as_released(&format!("{title}-model"), &model);
    assert_eq!(model["workload"]["boost"]["edition"], edition);

    let released_scores = std::fs::read_to_string(testbed.path(&format!("expected/{title}.csv")));
    let released_scores = released_scores.unwrap();
    for file in [format!("expected/{title}-model.json"), format!("{title}.json")] {
        assert_eq!(testbed.run(&format!("predict {file} new.csv")), released_scores, "{file}");
    }

    let dossier = testbed.run(&format!("dossier {job} --json --token analyst.token"));
    assert!(dossier.contains(model["model_hash"].as_str().unwrap()), "{dossier}");
}

/// Returns the command that checks the logs of a job against what `bank` has cosigned.
fn prepare_verification(world: &StoredDeployment, edition: u8, bank: &str) -> String {
    let testbed = &world.testbed;
    let job = &world.jobs[&format!("edition-{edition}")];
    for store in ["aggregator", "auth-1 --with-sets", "auth-2 --with-sets"] {
        testbed.run(&format!("log export --out logs-{edition} --store {store} --job {job}"));
    }
    testbed.write("policy", &testbed.run(&format!("log policy --store {bank} --job {job}")));
    format!("verify --policy policy --job {job} --json logs-{edition}")
}

#[test]
fn the_first_edition_keeps_its_result_model_and_scores() {
    let world = start("first-edition");
    // That release scored no gap in these columns, and its XGBoost form sent gaps towards the centre.
    // That form is derived anew, and now sends them right, as our scorer does.
    for file in ["expected/edition-1.json", "expected/edition-1-model.json"] {
        let mut model = world.read(file);
        let trees = &mut model["xgboost"]["learner"]["gradient_booster"]["model"]["trees"];
        for tree in trees.as_array_mut().unwrap() {
            tree["default_left"].as_array_mut().unwrap().fill(json!(0));
        }
        world.testbed.write(file, &model.to_string());
    }
    check_edition(&world, 1, "", "");
    // The job is older than the verifiable log, which can therefore neither prove nor refute it.
    let verified = world.testbed.attempt(&prepare_verification(&world, 1, "bank-1"));
    assert_eq!(verified.status.code(), Some(2), "{verified:?}");
}

#[test]
fn every_later_edition_keeps_its_result_model_and_scores() {
    let world = start("editions");
    for edition in 2..=9 {
        check_edition(&world, edition, "", &format!("--data-set rows-{edition}"));
        let report = world.ask(&prepare_verification(&world, edition, "bank-2"));
        assert_eq!(report["findings"], json!([]), "edition {edition}");
    }
}

#[test]
fn paired_rules_keep_their_models_for_every_target_and_go_on() {
    let mut world = start("paired-rules");
    for suffix in ["", "-classes", "-number"] {
        check_edition(&world, 10, suffix, "");
    }
    let report = world.ask(&prepare_verification(&world, 10, "bank-2"));
    assert_eq!(report["findings"], json!([]));
    world.finish("running", BANKS, "rows", "");
}

#[test]
fn vertical_jobs_of_edition_3_and_a_sum_with_one_point_for_each_value_go_on() {
    let mut world = start("editions");
    for title in ["vertical-trees", "vertical-linear"] {
        assert_eq!(fetch_manifest(&world, title).version, 4, "{title}");
        world.finish(title, HOLDERS, "columns", &format!("{CONSENT} --data-set {title}"));
    }
    assert_eq!(fetch_manifest(&world, "one-point").scheme, 4);
    world.finish("one-point", BANKS, "vectors", "");
    assert_eq!(world.fetch_result("one-point")["sum"], json!([6, 30, -300, 9]));
}

#[cfg(feature = "backup")]
#[test]
fn the_backups_of_0_9_0_are_whole_and_the_authority_recovers() {
    let world = StoredDeployment::unpack_with_ports("editions", "editions");
    let identity = "--identity backups/reader.key";
    for name in ["auth-1", "aggregator"] {
        let said = world.testbed.run(&format!("backup --check backups/{name}.age {identity}"));
        assert!(said.contains("the backup is whole"), "{said}");
    }
    let backup = format!("--backup backups/auth-1.age {identity}");
    world.testbed.run(&format!("authority recover --store recovered {backup}"));
}
