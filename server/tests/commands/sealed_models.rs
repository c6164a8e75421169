//! Tests what banks get from a sealed job: model files, covers, exports, the card, the dossier and the logs.

use quorate_tests::testbed::{Testbed, text};
use serde_json::Value;

use super::test_program;

pub(super) const BANKS: [&str; 3] = ["bank-0", "bank-1", "bank-2"];
const REJECTION: &str = "MANIFEST_BELOW_MINIMA: this party keeps jobs to its schema";

/// Starts two authorities and an aggregator. Writes each bank's table, and its settings as `quorate init` prints them.
pub(super) fn start() -> Testbed {
    let mut world = Testbed::new(test_program());
    let [first, second] = ["auth-1", "auth-2"].map(|name| world.authority(name).serve());
    world.aggregator_url = Some(world.aggregator("agg", &[&first, &second]).serve());
    for (bank, name) in BANKS.into_iter().enumerate() {
        let row = |row: usize| {
            let (amount, channel) = ((row * 37 + bank * 11) % 1000, ["web", "shop"][row % 7 % 2]);
            let is_fraud = amount > 700 && channel == "web";
            format!("{amount},{channel},{}\n", if is_fraud { "yes" } else { "no" })
        };
        let rows: String = (0..1000 + 100 * bank).map(row).collect();
        world.write(&format!("{name}.csv"), &format!("amount,channel,fraud\n{rows}"));
        let settings = world.run(&format!(
            "init party --name {name} --store {name} --data {name}.csv --model {name}.json --authority {first} \
             --authority {second}"
        ));
        world.write(&format!("{name}.toml"), &settings);
    }
    world.write("s.toml", &world.run("schema infer --exact bank-0.csv --target fraud"));
    world
}

/// As [`start`], with stores that have the default policy.
pub(super) fn start_with_default_policy() -> Testbed {
    let mut world = start();
    world.has_default_policy = true;
    world
}

/// As [`start`], with banks that consent to sealed trees on the schema `s.toml`.
pub(super) fn start_with_consent() -> Testbed {
    let world = start_with_default_policy();
    consent_to_sealing(&world);
    world
}

pub(super) fn consent_to_sealing(world: &Testbed) {
    for name in BANKS {
        world.run(&format!("party decide --store {name} --schema s.toml --sealed"));
    }
}

pub(super) fn create(world: &Testbed, flags: &str) -> String {
    world.run(&format!("job create {flags}")).trim().to_owned()
}

/// Runs a command that must succeed, and returns both of its outputs.
pub(super) fn run_loudly(world: &Testbed, arguments: &str) -> String {
    let done = world.attempt(arguments);
    assert!(done.status.success(), "{arguments}: {}", text(&done.stderr));
    text(&done.stdout) + &text(&done.stderr)
}

#[track_caller]
pub(super) fn assert_says(said: &str, phrases: &[&str]) {
    for phrase in phrases {
        assert!(said.contains(phrase), "{phrase:?} is missing in:\n{said}");
    }
}

#[test]
fn banks_get_one_sealed_model_and_keep_their_covers() {
    let mut world = start_with_consent();
    let job =
        create(&world, "--train s.toml --parties 3 --rounds 12 --sealed --validation-fraction 0.3");
    let limits = "Any two of the aggregator, the searcher auth-1 and the dealer auth-2 together";
    let checked = run_loudly(&world, &format!("party --config bank-0.toml --job {job} --check"));
    assert_says(&checked, &[limits, "the data fit"]);
    for name in BANKS {
        world.start(name, &format!("party --config {name}.toml --job {job}"));
    }
    for name in BANKS {
        world.ends(name);
        let log = world.log(name);
        assert!(!log.contains(" 0 rows"), "{log}");
        assert_says(&log, &["joint model: ", "our own rows alone: "]);
    }

    let read = |file: &str| -> Value {
        serde_json::from_slice(&std::fs::read(world.path(file)).unwrap()).unwrap()
    };
    world.run(&format!("job result {job} --out shared.json"));
    let (model, shared) = (read("bank-0.json"), read("shared.json"));
    assert!(model == read("bank-1.json") && model == read("bank-2.json"));
    assert!(model["state"] == shared["state"] && model["xgboost"] == shared["xgboost"]);
    assert_eq!(model["importance_by"], "splits");
    let state = model["state"].to_string();
    assert_eq!(state.matches("\"hessian\":").count(), state.matches("\"hessian\":0,").count());

    // The root of a tree covers all of a bank's rows, and 1 for each leaf. Without a bank's counts, it covers nothing.
    for (flags, rows) in [
        ("bank-0.json", 1000),
        ("bank-2.json", 1200),
        ("bank-2.json --no-covers", 0),
        ("shared.json", 0),
    ] {
        let done =
            world.attempt(&format!("model export {flags} --format xgboost --out x.json --json"));
        let (report, file): (Value, _) =
            (serde_json::from_slice(&done.stdout).unwrap(), read("x.json"));
        assert_eq!(report["own_covers"], rows > 0);
        assert_eq!(text(&done.stderr).contains("own rows"), rows > 0);
        assert_eq!(file["learner"]["attributes"]["quorate_covers"].is_string(), rows > 0);
        let tree = &file["learner"]["gradient_booster"]["model"]["trees"][0];
        let leaves = tree["parents"].as_array().unwrap().len().div_ceil(2);
        assert_eq!(tree["sum_hessian"][0], if rows == 0 { 0 } else { rows + leaves } as f64);
    }
    let advice = "gives no reasons without the counts of a bank's rows";
    for (file, has_covers) in [("bank-0", true), ("shared", false)] {
        let line = format!("predict {file}.json bank-0.csv --precision 0.7 --out alerts.csv");
        let said = run_loudly(&world, &line);
        let note = "with noise, so these figures are approximate: with few cases, the average \
                    precision can be far off, and a mean squared error misses the few largest errors";
        assert_says(&said, &[note]);
        assert_eq!(said.contains(advice), !has_covers, "{said}");
        let alerts = std::fs::read_to_string(world.path("alerts.csv")).unwrap();
        assert_eq!(alerts.contains("reasons"), has_covers, "{alerts}");
    }
    world.run("predict bank-0.json bank-0.csv --contributions why.csv");
    assert_says(&world.fail("predict shared.json bank-0.csv --contributions none.csv"), &[advice]);
    assert!(!world.path("none.csv").exists());

    let card = world.run("card bank-0.json");
    assert_says(&card, &["Protection: sealed", "rebuild frauds"]);
    assert_says(
        &card,
        &[limits, "Sealed trees store no gains", "## On about", "figures are approximate"],
    );
    world.run(&format!("dossier {job} --out dossier.html"));
    let dossier = std::fs::read_to_string(world.path("dossier.html")).unwrap();
    assert_says(&dossier, &[limits, "parties</th><td>about 3", "figures are approximate"]);
    for page in [card, dossier] {
        assert!(!page.contains("sums are exact"), "{page}");
        assert_says(&page, &["fixed noise on every sum", "splits and values carry noise"]);
    }

    world.run("log export --store agg --out logs");
    world.run("log export --store auth-1 --out logs --with-sets");
    world.run("log export --store auth-2 --out logs");
    world.write("policy.txt", &world.run("log policy --store bank-0 --with-models"));
    for file in ["bank-0.json", "shared.json"] {
        let done = world.attempt(&format!("verify logs --policy policy.txt --model {file}"));
        let said = text(&done.stdout) + &text(&done.stderr);
        assert_says(&said, &["Verdict: proved", "holds the last model of this job"]);
        assert!(!said.contains("exact"), "{said}");
    }
}

#[test]
fn a_bank_that_consents_to_sealing_lets_no_creator_aim_at_one_row() {
    let mut world = start_with_consent();
    let first = create(&world, "--train s.toml --parties 3 --rounds 4 --sealed");
    for name in BANKS {
        world.start(name, &format!("party --config {name}.toml --job {first}"));
    }
    for name in BANKS {
        world.ends(name);
    }

    // Only the model that the banks have trained may be continued.
    let model = std::fs::read_to_string(world.path("bank-0.json")).unwrap();
    let mut crafted: Value = serde_json::from_str(&model).unwrap();
    crafted["state"]["progress"]["Boost"]["trees"][0]["nodes"][1]["leaf"] = 1_000.into();
    world.write("crafted.json", &crafted.to_string());
    let next = create(&world, "--from crafted.json --rounds 4 --sealed");
    let refused = world.fail(&format!("party --config bank-0.toml --job {next}"));
    assert_says(&refused, &["sealed trees that this party has not trained"]);
    let next = create(&world, "--from bank-0.json --rounds 4 --sealed");
    world.run(&format!("party --config bank-0.toml --job {next} --check"));

    // One row in a thousand has the amount 37.
    let aimed = "format = 2\ntitle = 'aimed'\nmax_parties = 3\nquorum = 3\nsealed = true\n[boost.schema]\ntarget = 'amount'\n\
        classes = ['none', '37']\ncolumns = [{ name = 'channel', kind = { category = { levels = ['web', 'shop'] } } }]\n";
    world.write("aimed.toml", aimed);
    let check =
        format!("party --config bank-0.toml --job {} --check", create(&world, "aimed.toml"));
    let refused = world.fail(&check);
    assert_says(&refused, &[REJECTION, "not the target and classes"]);
}

#[test]
fn a_numeric_target_trains_a_regression_in_the_range_of_the_schema_file() {
    let mut world = start_with_consent();
    let schema = world.run("schema infer --exact bank-0.csv --target amount");
    world.write("s.toml", &schema);
    consent_to_sealing(&world);
    world.write("narrow.toml", &schema.replace("min = 0, max = 1024", "min = 998, max = 999"));
    let narrow = create(&world, "--train narrow.toml --parties 3 --sealed");
    let party =
        |name: &str, job: &str| format!("party --config {name}.toml --schema s.toml --job {job}");
    let refused = world.fail(&format!("{} --check", party("bank-0", &narrow)));
    assert_says(&refused, &[REJECTION, "range of \"amount\" differs"]);

    let job = create(&world, "--train s.toml --parties 3 --rounds 4 --sealed");
    for name in BANKS {
        world.start(name, &party(name, &job));
    }
    for name in BANKS {
        world.ends(name);
    }
    world.write("new.csv", "channel,fraud\nweb,yes\nweb,no\n");
    let scores = world.run("predict bank-0.json new.csv");
    let values =
        scores.lines().skip(1).map(|line| line.rsplit(',').next().unwrap().parse().unwrap());
    let values: Vec<f64> = values.collect();
    // The frauds are the amounts above 700, and the mean is 500.
    assert!(values[0] > 550.0 && values[1] < 490.0, "{scores}");
}
