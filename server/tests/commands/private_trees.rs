//! Tests private trees through the commands: their budgets and their files.

use quorate_tests::testbed::Testbed;
use serde_json::{Value, json};

use super::invented_rows::train;
use super::sealed_models::{BANKS, assert_says, create, run_loudly, start_with_default_policy};
use super::test_program;

const TRAIN: &str = "--train s.toml --parties 3 --rounds 3 --depth 2";
const FEW_CASES: &str = "rows of the rarer class, but epsilon";

fn read_model(world: &Testbed, bank: &str) -> Value {
    serde_json::from_slice(&std::fs::read(world.path(&format!("{bank}.json"))).unwrap()).unwrap()
}

#[test]
fn strict_banks_train_and_continue_private_trees_within_their_budget() {
    let mut world = start_with_default_policy();
    for name in BANKS {
        world.run(&format!("party decide --store {name} --private 6"));
    }
    let job =
        create(&world, &format!("{TRAIN} --epsilon 4 --data-set y26 --validation-fraction 0.3"));
    train(&mut world, &job);
    let first = read_model(&world, "bank-0");
    assert_eq!(first["workload"]["boost"]["edition"], 10);
    assert_eq!(first["history"].as_array().unwrap().len(), 8);
    assert_eq!(first["held_out"].as_array().unwrap().len(), 1);
    for bank in BANKS {
        assert_eq!(read_model(&world, bank)["state"], first["state"]);
        assert_says(&world.log(bank), &[FEW_CASES, "joint model: ", "our own rows alone: "]);
    }
    let card = world.run("card bank-0.json");
    assert_says(&card, &["private boosted trees", "epsilon 4.000 at delta 1e-6, per record\n"]);
    world.run(&format!("dossier {job} --out dossier.html"));
    let dossier = std::fs::read_to_string(world.path("dossier.html")).unwrap();
    let trust = "The servers check each other, so one that cheats can only stop the job or bias its \
                 own noise. Any two of the aggregator";
    assert_says(&dossier, &["epsilon 4.000", trust, "all other parties may collude"]);
    world.run("predict bank-0.json bank-1.csv --reasons 2");
    for format in ["xgboost", "onnx", "sql"] {
        world.run(&format!("model export bank-0.json --format {format} --out exported.{format}"));
    }

    assert_says(&world.fail("job create --from bank-0.json --sealed"), &["remove --sealed"]);
    let next = create(&world, "--from bank-0.json --epsilon 3");
    train(&mut world, &next);
    let second = read_model(&world, "bank-0");
    assert_eq!(
        (&second["workload"]["boost"]["trees"], &second["noise"]["data_set"]),
        (&json!(19), &json!("y26"))
    );
    assert_says(&world.run("card bank-0.json"), &["epsilon 3.000", "for this job alone"]);
    let spent: Value =
        serde_json::from_str(&world.run("party budget --store bank-0 --json")).unwrap();
    let spent = spent.to_string();
    assert_says(&spent, &["\"rounds\":18", "\"zcdp\":5.1", "\"exact\":null"]);

    let lavish = world.fail(&format!("job create {TRAIN} --epsilon 9.9 --data-set y26"));
    assert_says(&lavish, &["the budget of data set y26", "nothing was created"]);
    for store in ["agg", "auth-1 --with-sets", "auth-2"] {
        world.run(&format!("log export --out logs --store {store}"));
    }
    world.write("policy.txt", &world.run("log policy --store bank-0 --with-models"));
    let verdict = run_loudly(&world, "verify logs --policy policy.txt --model bank-0.json");
    assert_says(&verdict, &["Verdict: proved", "holds the last model of this job"]);
}

#[test]
fn a_restarted_bank_keeps_the_customers_that_have_split_its_rows() {
    let mut world = start_with_default_policy();
    let row = |row: usize| format!("c{},{},web,{}\n", row / 3, row, ["no", "yes"][row / 800]);
    let rows = String::from_iter((0..1000).map(row));
    world.write("bank-0.csv", &format!("card,amount,channel,fraud\n{rows}"));
    let schema = std::fs::read_to_string(world.path("s.toml")).unwrap();
    world.write("customers.toml", &format!("customer = \"card\"\n{schema}"));
    let job = create(&world, &format!("{TRAIN} --validation-fraction 0.3"));
    let join = |bank, schema| format!("party --config {bank}.toml --job {job} --schema {schema}");
    for (bank, schema) in BANKS.into_iter().zip(["customers.toml", "s.toml", "s.toml"]) {
        world.start(bank, &join(bank, schema));
    }
    BANKS.into_iter().for_each(|bank| world.ends(bank));
    assert_says(&world.fail(&join("bank-0", "s.toml")), &["has already counted other rows"]);
    world.run(&join("bank-0", "customers.toml"));
}

#[test]
fn train_shows_what_the_noise_costs() {
    let world = Testbed::new(test_program());
    let row = |row: usize| format!("{},{}\n", row * 37 % 1000, u8::from(row * 37 % 1000 > 700));
    world.write("t.csv", &format!("amount,fraud\n{}", String::from_iter((0..6000).map(row))));
    let said = run_loudly(&world, "train t.csv --target fraud --epsilon 4 --rounds 2 --depth 2");
    assert_says(&said, &["AP alone", "AP joint", "AP adapted"]);
    assert!(!said.contains(FEW_CASES), "{said}");
    assert_eq!(read_model(&world, "model")["workload"]["boost"]["edition"], 10);
    let adapted = run_loudly(&world, "model adapt model.json t.csv --own-trees");
    assert_says(&adapted, &["Kept as you asked: your own trees"]);
    assert_eq!(read_model(&world, "adapted")["adapted"]["kept"], "own");
}

#[test]
fn a_number_and_three_classes_train_and_export_like_two() {
    let world = Testbed::new(test_program());
    let row = |row: usize| {
        format!(
            "{},{},{}\n",
            row * 37 % 1000,
            row * 37 % 1000 / 2,
            ["a", "b", "c"][row * 37 % 1000 / 334]
        )
    };
    world.write("t.csv", &format!("amount,fee,band\n{}", String::from_iter((0..6000).map(row))));
    for (flags, count) in [("fee --numeric fee", 2), ("band", 6)] {
        world.run(&format!("train t.csv --target {flags} --rounds 2 --depth 2"));
        let model = read_model(&world, "model");
        assert_eq!(model["workload"]["boost"]["edition"], 10);
        assert_says(&world.run("card model.json"), &["epsilon 4.000"]);
        assert_eq!(
            model["xgboost"]["learner"]["gradient_booster"]["model"]["trees"]
                .as_array()
                .unwrap()
                .len(),
            count
        );
        world.run("predict model.json t.csv --reasons 1");
        world.run("model export model.json --format onnx --out model.onnx");
    }
}
