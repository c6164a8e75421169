//! Tests that every model of `quorate train` gets the same table, and every scorer the same checks.

use quorate_tests::testbed::{Testbed, text};
use serde_json::Value;

use super::sealed_models::{assert_says, run_loudly};
use super::trained_models::{self, VERTICAL_LINEAR, VERTICAL_TREES};
use super::two_commands::{copy_examples, list_cells, read};

const BANKS: &str = "bank-1-may.csv bank-2-may.csv bank-3-may.csv --target fraud";
const FIRMS: &str = "lender.csv bureau.csv network.csv --target bad --identifier id";
const PAYMENTS: &str = "--payments all.csv bank1.csv bank2.csv bank3.csv";

fn copy_all_examples() -> Testbed {
    let world = copy_examples();
    for (from, to) in [
        ("network", "all"),
        ("new", "new"),
        ("bank1", "bank1"),
        ("bank2", "bank2"),
        ("bank3", "bank3"),
    ] {
        let example =
            format!("{}/../docs/examples/payments/{from}.csv", env!("CARGO_MANIFEST_DIR"));
        std::fs::copy(example, world.path(&format!("{to}.csv"))).unwrap();
    }
    world
}

fn check_table(world: &Testbed, flags: &str) {
    let done = world.attempt(&format!("train {flags}"));
    let (table, said) = (text(&done.stdout), text(&done.stderr));
    assert!(done.status.success(), "{flags}: {said}");
    let lines = Vec::from_iter(table.lines().skip(1).map(|line| {
        Vec::from_iter(line.split("  ").map(str::trim).filter(|cell| !cell.is_empty()))
    }));
    let is_common = |heading: &&str| !["AP sealed", "AP adapted"].contains(heading);
    let header = Vec::from_iter(lines[0].iter().copied().filter(is_common));
    let has_margins = flags.starts_with(BANKS) && flags.contains("--model svm");
    let expected = [
        "bank",
        "rows",
        "cases",
        "AP alone",
        "AP joint",
        "AUC alone",
        "AUC joint",
        if has_margins { "mean margin" } else { "mean score" },
        "true rate",
    ];
    assert_eq!(header, expected, "{flags}");
    let (all, banks) = lines[1..].split_last().unwrap();
    let count = |line: &Vec<&str>, at: usize| line[at].parse::<f64>().unwrap();
    assert_eq!(
        (all[0], banks.len()),
        ("all", if flags.starts_with(BANKS) { 3 } else { 1 }),
        "{flags}"
    );
    assert_eq!(
        [1, 2].map(|at| banks.iter().map(|line| count(line, at)).sum::<f64>()),
        [1, 2].map(|at| count(all, at))
    );
    let rate = lines[0].iter().position(|heading| *heading == "true rate").unwrap();
    assert_eq!(all[rate], format!("{:.4}", count(all, 2) / count(all, 1)), "{flags}");
    assert!(
        lines[1..].iter().all(|line| (1..lines[0].len()).all(|at| count(line, at).is_finite())),
        "{flags}: {table}"
    );
    assert!(
        said.lines().last().unwrap().starts_with("In average precision, the joint model is"),
        "{said}"
    );
    // The verdict weighs each bank's lead by its cases.
    let leads = banks.iter().map(|line| count(line, 2) * (count(line, 4) - count(line, 3)));
    let lead = leads.sum::<f64>() / count(all, 2);
    assert!(
        lead.abs() < 0.002 || said.contains("does no better") == (lead < 0.0),
        "{flags}: {table}{said}"
    );
}

#[test]
fn a_model_with_the_parties_noise_ends_with_the_table() {
    check_table(&copy_examples(), &format!("{BANKS} --model bayes --epsilon 4"));
}

/// Returns a table with `change` applied to one column of the rows from `first` on.
fn change_column(
    table: &str,
    column: &str,
    first: usize,
    change: impl Fn(&str) -> String,
) -> String {
    let at = table.lines().next().unwrap().split(',').position(|name| name == column).unwrap();
    let rewrite = |(row, line): (usize, &str)| {
        let cells = line.split(',').enumerate().map(|(place, cell)| {
            if row > first && place == at { change(cell) } else { cell.to_owned() }
        });
        Vec::from_iter(cells).join(",") + "\n"
    };
    table.lines().enumerate().map(rewrite).collect()
}

#[test]
fn every_scorer_names_other_units_signs_and_unreadable_rows_and_obeys_the_limit() {
    let exact_trees = copy_examples();
    exact_trees.run(&format!("train {BANKS} --exact --rounds 3 --validation-fraction 0.1"));
    let payments = trained_models::PAYMENTS.copy_folder();
    for (world, file, others, column) in [
        (exact_trees, "bank-1-june.csv", "", "amount"),
        (VERTICAL_TREES.copy_folder(), "lender.csv", "bureau.csv network.csv", "amount"),
        (VERTICAL_LINEAR.copy_folder(), "lender.csv", "bureau.csv network.csv", "amount"),
        (payments, "new.csv", "bank1.csv bank2.csv bank3.csv", "settlement_amount"),
    ] {
        let (good, predict) = (read(&world, file), format!("predict model.json {file} {others}"));
        world.run(&format!("{predict} --max-unusable-share 0.1"));
        let scale = |by: f64| {
            change_column(&good, column, 10, |cell| (by * cell.parse::<f64>().unwrap()).to_string())
        };
        for bad in
            [scale(100.0), scale(-1.0), change_column(&good, column, 10, |_| "pending".to_owned())]
        {
            world.write(file, &bad);
            assert_says(&text(&world.attempt(&predict).stderr), &[column]);
            assert_says(&world.fail(&format!("{predict} --max-unusable-share 0.1")), &[column]);
        }
    }
}

#[test]
fn gaps_in_a_category_are_broken_beyond_the_share_of_any_bank() {
    let world = copy_all_examples();
    let empty_from =
        |file, column, first| change_column(&read(&world, file), column, first, |_| String::new());
    world.write("bank-3-may.csv", &empty_from("bank-3-may.csv", "sex", 100));
    world.run(&format!("train {BANKS} --exact --rounds 3"));
    world.run("model adapt model.json bank-1-may.csv --out adapted.json");
    world.write("known.csv", &empty_from("bank-1-june.csv", "sex", 10));
    world.write("new.csv", &empty_from("bank-1-june.csv", "channel", 10));
    for command in ["predict model.json", "predict adapted.json", "model evaluate model.json"] {
        world.run(&format!("{command} known.csv --max-unusable-share 0.1"));
        let error = world.fail(&format!("{command} new.csv --max-unusable-share 0.1"));
        assert_says(&error, &["column channel", "Correct the export"]);
    }
}

#[test]
fn a_vertical_model_names_the_true_cause_and_scores_whom_a_partner_lacks() {
    let world = VERTICAL_TREES.copy_folder();
    let (train, bureau) = (format!("train {FIRMS} --rounds 4"), read(&world, "bureau.csv"));
    world.write("bureau.csv", &format!("{bureau}{}", bureau.split_once('\n').unwrap().1));
    assert_says(&world.fail(&train), &["bureau.csv", "rows repeat an identifier"]);
    world.write("bureau.csv", &bureau.replacen("id,", "customer,", 1));
    assert_says(&world.fail(&train), &["bureau.csv", "rename the column"]);
    world.write("bureau.csv", &bureau);
    let predict = "predict model.json lender-june.csv bureau.csv network.csv";
    world.write("lender-june.csv", "id,income,amount\nstranger,50,50\n");
    assert_eq!(list_cells(&world.run(predict))[0][3], "alone: bureau lacks this identifier");
    world.write("lender-june.csv", "id,income,amount\nc1,50,50\nC1,60,50\nC2,60,50\n");
    assert_says(&run_loudly(&world, predict), &["such as \"c1\" and \"C1\", because case"]);
    let clash = "alone: another identifier differs from this one only in case or format";
    assert!(list_cells(&world.run(predict)).iter().map(|cells| cells[3]).eq([clash, clash, ""]));
}

#[test]
fn the_alerts_of_a_vertical_model_are_its_highest_scores() {
    let world = VERTICAL_TREES.copy_folder();
    let predict = "predict model.json lender.csv bureau.csv network.csv";
    let scores = world.run(predict);
    let read_score = |cells: &[&str]| cells[2].parse::<f64>().unwrap();
    let mut ranking = list_cells(&scores);
    ranking.sort_by(|a, b| read_score(b).total_cmp(&read_score(a)));

    let five_rows = world.run(&format!("{predict} --alerts 5"));
    assert_eq!(list_cells(&five_rows), ranking[..5]);
    let one_percent = world.run(&format!("{predict} --alerts 1%"));
    assert_eq!(list_cells(&one_percent), ranking[..ranking.len() / 100]);
}

#[test]
fn a_training_says_each_warning_once_and_counts_the_cases_in_rare_levels() {
    let world = copy_examples();
    for bank in 1..=3 {
        let file = format!("bank-{bank}-may.csv");
        let table = change_column(&read(&world, &file), "age", 1500, |_| String::new());
        world.write(&file, &format!("{table}x,2026-05-01,1,10,30,male,fax,1\n"));
    }
    let said = run_loudly(&world, &format!("train {BANKS} --exact --rounds 2"));
    for (what, times) in [
        ("bank-1-may.csv: column age", 1),
        ("bank-1-may.csv: column channel", 1),
        ("They hold 1 of the", 3),
    ] {
        assert_eq!(said.matches(what).count(), times, "{what}: {said}");
    }
    let page = read(&world, "model.html");
    let places = ["<table", "In average precision", "<svg", "<details>", "Model overview"]
        .map(|part| page.find(part).unwrap());
    assert!(places.is_sorted() && !page.contains("-32"), "{places:?}");
}

mod long {
    use super::*;

    #[test]
    fn every_model_and_scheme_ends_with_the_same_table() {
        let world = copy_all_examples();
        let models = [
            "boost --rounds 4",
            "logistic --rounds 3",
            "svm --rounds 3",
            "mlp --rounds 2",
            "id3",
            "bayes",
        ];
        let schemes = ["elgamal", "paillier", "ddh-mcfe", "rlwe", "secagg-plus"]
            .map(|scheme| format!("bayes --scheme {scheme}"));
        let horizontal = models
            .map(str::to_owned)
            .into_iter()
            .chain(schemes)
            .map(|model| format!("{BANKS} --model {model}"));
        let vertical = ["boost --rounds 4", "logistic --rounds 1", "svm --rounds 1"]
            .map(|model| format!("{FIRMS} --model {model}"));
        let payments = ["accounts", "forest --depth 2"]
            .map(|model| format!("{PAYMENTS} --rounds 2 --model {model}"));
        for flags in horizontal.chain(vertical).chain(payments) {
            check_table(
                &world,
                &format!("{flags}{}", if flags.starts_with(BANKS) { " --exact" } else { "" }),
            );
            check_table(&world, &format!("{flags} --epsilon 3"));
        }
        check_table(&world, &format!("{BANKS} --sealed --rounds 4 --validation-date date"));
    }

    #[test]
    fn linear_fedv_beats_the_label_holders_own_trees_and_is_calibrated() {
        for (name, target) in [("credit_default", "default"), ("adult", "income_gt_50k")] {
            let (world, file) =
                (copy_examples(), format!("{}/../data/{name}.csv.gz", env!("CARGO_MANIFEST_DIR")));
            let table = text(
                &std::process::Command::new("gzip").args(["-dc", &file]).output().unwrap().stdout,
            );
            for (party, firm) in ["lender", "bureau", "network"].into_iter().enumerate() {
                let deal = |line: &str| {
                    let cells = Vec::from_iter(line.split(','));
                    let [id, columns @ .., label, _] = cells.as_slice() else { panic!("{line}") };
                    let own = [id]
                        .into_iter()
                        .chain(columns.iter().skip(party).step_by(3))
                        .chain((party == 0).then_some(label));
                    Vec::from_iter(own.copied()).join(",") + "\n"
                };
                world.write(
                    &format!("{firm}.csv"),
                    &String::from_iter(table.lines().take(12_000).map(deal)),
                );
            }
            let line = format!(
                "train lender.csv bureau.csv network.csv --target {target} --identifier id --model logistic --json"
            );
            let all = &serde_json::from_str::<Value>(&world.run(&line)).unwrap()["all_banks"];
            println!("{name}: {all}");
            let [own, joint] = ["own", "joint"].map(|model| all[model]["auc"].as_f64().unwrap());
            let [score, rate] = ["mean_score", "true_rate"].map(|key| all[key].as_f64().unwrap());
            assert!(joint > own + 0.005 && (score - rate).abs() < 0.02, "{name}: {all}");
        }
    }
}
