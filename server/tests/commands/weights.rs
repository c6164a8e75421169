//! Tests a sealed training with row weights, validation by date and early stopping, and alerts by expected loss.

use quorate_tests::testbed::text;
use serde_json::{Value, json};

use super::sealed_models::{BANKS, assert_says, create, run_loudly, start_with_default_policy};

#[test]
fn weights_dates_and_amounts_work_from_the_schema_to_the_alerts() {
    let mut world = start_with_default_policy();
    for (bank, name) in BANKS.into_iter().enumerate() {
        let row = |row: usize| {
            let (amount, day) = ((row * 37 + bank * 11) % 1000, 1 + row / 40);
            let rest = if amount > 500 && row.is_multiple_of(2) { "1,yes" } else { "19.5,no" };
            format!("2026-05-{day:02},{amount},{rest}\n")
        };
        let rows: String = (0..1000).map(row).collect();
        let bad = if bank == 2 { "2026-05-01,7,-1,no\n" } else { "" };
        world.write(&format!("{name}.csv"), &format!("date,amount,w,fraud\n{bad}{rows}"));
    }
    let (infer, fault) = ("--target fraud --weight w", "bank-2.csv: line 2, column w: \"-1\"");
    assert_says(&world.fail(&format!("schema infer --exact bank-2.csv {infer}")), &[fault]);
    let own = world.run(&format!("schema infer --exact bank-0.csv {infer}"));
    world.write("own.toml", &own);
    world.write("s.toml", &world.run("schema check own.toml own.toml"));
    let flags =
        "--sealed --rounds 8 --depth 2 --validation-date date --early-stopping --monotone amount=1";
    let job = create(&world, &format!("--train s.toml --parties 3 {flags}"));
    let undeclared = world.fail(&format!("party --config bank-0.toml --job {job} --check"));
    assert_says(&undeclared, &["no schema file (--schema) that declares the weight \"w\""]);
    let date = "{ name = \"date\", kind.role = \"validation-date\" }";
    let check = format!("party --config bank-0.toml --schema own.toml --job {job} --check");
    assert_says(&world.fail(&check), &[date]);
    world.write("own.toml", &own.replace("columns = [", &format!("columns = [{date},")));
    for name in BANKS {
        world.run(&format!("party decide --store {name} --schema own.toml --sealed"));
    }
    for name in &BANKS[..2] {
        world.start(name, &format!("party --config {name}.toml --schema own.toml --job {job}"));
    }
    let bad = world.attempt(&format!("party --config bank-2.toml --schema own.toml --job {job}"));
    assert!(!bad.status.success());
    assert_says(&text(&bad.stderr), &[fault]);
    BANKS[..2].iter().for_each(|name| world.ends(name));

    let model = std::fs::read_to_string(world.path("bank-0.json")).unwrap();
    let model: Value = serde_json::from_str(&model).unwrap();
    let trees = &model["workload"]["boost"];
    let settings = ["depth", "patience", "held_out_permille"].map(|key| trees[key].clone());
    assert_eq!(settings, [2, 20, 200]);
    assert_eq!([&trees["l2"], &trees["gamma"]], [10.0, 1.0]);
    let columns = trees["schema"]["columns"].as_array().unwrap().iter();
    let roles: Vec<&Value> = columns.filter_map(|column| column["kind"].get("role")).collect();
    let weight = json!({ "weight": { "max": 20.0, "max_positive": 1.0 } });
    assert_eq!(roles, [&weight, &json!("increasing"), &json!("validation-date")]);

    // A bank that has trained with the weights, or lacks them, may evaluate the model. Another must declare them.
    world.run("party decide --store bank-0 --withdraw");
    world.has_default_policy = false;
    let job = create(&world, "--evaluate bank-0.json --parties 3 --exact");
    let settings = std::fs::read_to_string(world.path("bank-0.toml")).unwrap();
    world.write("old.toml", &settings);
    world.write("new.toml", &settings.replace("\"bank-0\"", "\"bank-9\""));
    world.write("plain.csv", "date,amount,fraud\n2026-06-01,900,yes\n2026-06-02,100,no\n");
    let check = |flags: &str| format!("party --job {job} --check --data-set june --config {flags}");
    for flags in ["old.toml", "new.toml --schema own.toml", "new.toml --data plain.csv"] {
        world.run(&check(flags));
    }
    assert_says(&world.fail(&check("new.toml")), &["weighs rows by the column \"w\""]);

    // Rows above a lower bound would drop out of exact sums.
    world.write("low.toml", &own.replace("max = 20", "max = 19"));
    let exact = |file: &str| create(&world, &format!("--train {file} --parties 3 --exact"));
    let (same, low) = (exact("s.toml"), exact("low.toml"));
    let check =
        |job: &str| format!("party --job {job} --check --config old.toml --schema own.toml");
    world.run(&check(&same));
    assert_says(&world.fail(&check(&low)), &["with at most the job's bounds"]);
    let by_amount = exact("s.toml --validation-date amount");
    assert_says(&world.fail(&check(&by_amount)), &["holds out rows by the column \"amount\""]);

    world.write("new.csv", "date,amount,stake\n2026-06-01,900,10\n2026-06-01,100,-9000\n");
    let alerts = run_loudly(&world, "predict bank-0.json new.csv --alerts 1 --amount stake");
    let [header, first] = [0, 1].map(|line| alerts.lines().nth(line).unwrap());
    assert_eq!(header, "line,class,yes,expected_loss,reasons");
    let number = |place| first.split(',').nth(place).unwrap().parse::<f64>().unwrap();
    assert_eq!((number(0), number(3)), (3.0, 9000.0 * number(2)));
}
