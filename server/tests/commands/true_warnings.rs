//! Tests that a warning which guesses at a cause is silent on good tables, and speaks where the cause is true.

use std::path::Path;

use quorate_client::table::Table;
use quorate_tests::testbed::Testbed;
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};
use serde_json::Value;

use super::sealed_models::{assert_says, run_loudly};
use super::test_program;

const PUBLIC_TABLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../data");

/// Parts of the warnings that count something in a table, and guess nothing.
const FACTS: [&str; 8] = [
    "are left out and count as",
    "counts as missing in",
    "rows have no number",
    "are beyond the job's range",
    "are not among the job's levels",
    "so it is not disclosed",
    "rows do not count in this job",
    "does no better than the model alone",
];

/// Deals a public table to five banks at random, and fails if their training guesses at a fault.
fn check_public_table(folder: impl AsRef<Path>, file: &str, flags: &str) {
    let table = Table::read(&folder.as_ref().join(file)).unwrap();
    let mut banks = vec![table.header().join(",") + "\n"; 5];
    let mut rng = ChaCha20Rng::seed_from_u64(1);
    for row in 0..table.rows() {
        let cells = Vec::from_iter((0..table.header().len()).map(|at| table.text(row, at)));
        banks[rng.next_u32() as usize % 5] += &(cells.join(",") + "\n");
    }
    let world = Testbed::new(test_program());
    for (number, text) in banks.iter().enumerate() {
        world.write(&format!("{number}.csv"), text);
    }
    let line =
        format!("train 0.csv 1.csv 2.csv 3.csv 4.csv --model bayes --exact --target {flags}");
    let said = run_loudly(&world, &line);
    let is_guess =
        |line: &&str| line.starts_with("warning") && !FACTS.iter().any(|fact| line.contains(fact));
    assert_eq!(Vec::from_iter(said.lines().filter(is_guess)), [""; 0], "{file}");
}

#[test]
fn two_public_tables_give_no_false_warning() {
    check_public_table(PUBLIC_TABLES, "ionosphere.csv", "good");
    check_public_table(PUBLIC_TABLES, "nursery.csv.gz", "rank");
}

mod long {
    #[test]
    fn the_other_public_tables_give_no_false_warning() {
        for (file, target) in [
            ("adult.csv.gz", "income_gt_50k"),
            ("credit_default.csv.gz", "default"),
            ("landsat.csv.gz", "soil"),
            ("mnist7.csv.gz", "digit"),
        ] {
            super::check_public_table(super::PUBLIC_TABLES, file, target);
        }
    }
}

mod outside_data {
    #[test]
    #[ignore = "needs QUORATE_OUTSIDE_DATA"]
    fn tables_of_frauds_and_images_give_no_false_warning() {
        for (file, flags) in [
            ("digits.csv.gz", "digit"),
            ("mnist.csv.gz", "digit"),
            ("fraud/card_two_days.csv.gz", "fraud"),
            ("fraud/companies.csv.gz", "bankrupt"),
            ("fraud/credit_baskets.csv.gz", "fraud"),
            ("fraud/motor_claim_fraud.csv.gz", "fraud"),
            ("fraud/motor_policies.csv.gz", "injury_claim --ignore damage_claim"),
        ] {
            super::check_public_table(quorate_tests::find_outside_data(), file, flags);
        }
    }
}

/// Writes 600 rows, of which `write_row` gets the number.
fn write_table(world: &Testbed, file: &str, header: &str, write_row: impl Fn(usize) -> String) {
    let rows = String::from_iter((0..600).map(|row| write_row(row) + "\n"));
    world.write(file, &format!("{header}\n{rows}"));
}

#[test]
fn a_training_names_true_causes_and_each_file_in_its_own_script() {
    let world = Testbed::new(test_program());
    for (bank, file) in ["Süd.csv", "銀行.csv", "बैंक.csv"].into_iter().enumerate() {
        write_table(
            &world,
            file,
            "रकम में,fee,channel,at,typology,धोखे",
            |row| {
                let is_case = row % 9 == 0;
                let amount = (20 + row % 61) * [1, 100, 1][bank];
                let sign = ["", "", "-"][bank];
                let channel =
                    [["app", "app", "app"], ["Filiale", "branch", "branch"]][row % 2][bank];
                let time = format!("2026-05-{:02}T{:02}:15:00Z", 1 + row % 28, row % 23);
                let typology = if is_case { "smurfing" } else { "normal" };
                let class = if is_case { "हैं" } else { "नहीं" };
                format!("{amount},{sign}{},{channel},{time},{typology},{class}", 3 + row % 5)
            },
        );
    }
    let train = "train Süd.csv 銀行.csv बैंक.csv --target धोखे --model bayes --exact";
    assert_says(
        &world.fail(train),
        &[
            "add to 銀行.toml: units.\"रकम में\" = 0.01",
            "बैंक: column fee: its numbers are negative in this file",
        ],
    );
    for (bank, line) in [("Süd", ""), ("銀行", "units.\"रकम में\" = 0.01"), ("बैंक", "units.fee = -1")]
    {
        let schema = world.run(&format!("schema infer --exact {bank}.csv --target धोखे"));
        world.write(&format!("{bank}.toml"), &format!("{line}\n{schema}"));
    }
    let schemas = "--schema Süd.toml --schema 銀行.toml --schema बैंक.toml";
    let said = run_loudly(&world, &format!("{train} {schemas}"));
    assert_says(
        &said,
        &[
            "only Süd lists Filiale, and only Süd does not list branch",
            "column typology: it alone gives धोखे away",
            "\"हैं\" is the positive class",
            "\nSüd ",
            "\n銀行 ",
        ],
    );
    assert!(!said.contains("\\u{") && !said.contains("shifted"), "{said}");

    let table = std::fs::read_to_string(world.path("Süd.csv")).unwrap();
    assert!(!run_loudly(&world, "predict model.json Süd.csv").contains("shifted"));
    world.write("local.csv", &table.replace(":00Z", ":00"));
    let said = run_loudly(&world, "predict model.json local.csv");
    assert_says(&said, &["column at: its hours may be shifted, because its times have no zone"]);
    world.write("odd.csv", &table.replacen("\n21,", "\nopen,", 1));
    assert_says(&world.fail("predict model.json odd.csv"), &["line 3", "--max-unusable-share"]);
}

#[test]
fn a_repeated_name_and_a_time_of_day_stop_nothing_and_skewed_amounts_keep_their_signal() {
    let world = Testbed::new(test_program());
    for file in ["a.csv", "b.csv", "c.csv"] {
        write_table(&world, file, "Time,Account,Account,amount,fraud", |row| {
            let amount = if row % 300 == 1 {
                90_000.0
            } else {
                1.07_f64.powi((row % 97).try_into().unwrap())
            };
            let hour = row % 24;
            let is_case = (amount > 400.0 || hour < 3) && row % 31 != 0;
            format!("{hour:02}:30:00,x{row},y{row},{amount:.2},{}", u8::from(is_case))
        });
    }
    for model in ["id3", "bayes"] {
        let line = format!(
            "train a.csv b.csv c.csv --target fraud --ignore Account --exact --model {model}"
        );
        let summary: Value = serde_json::from_str(&world.run(&format!("{line} --json"))).unwrap();
        assert!(summary["all_banks"]["joint"]["auc"].as_f64().unwrap() > 0.9, "{summary}");
        assert_eq!(world.run("predict model.json a.csv --alerts 3").lines().count(), 4);
    }
    let said = run_loudly(&world, "schema infer --exact a.csv --target fraud");
    assert_says(&said, &["name = \"Time.hour\"", "Account is left out: its name appears twice"]);
    assert_says(
        &world.fail("schema infer --exact a.csv --target Account"),
        &["\"Account\" appears twice"],
    );
}

#[test]
fn counts_and_durations_identify_nobody_and_merged_spellings_are_named() {
    let world = Testbed::new(test_program());
    let header = "NumberRealEstateLoansOrLines,user_reports,address_change,version,grade,fraud";
    write_table(&world, "a.csv", header, |row| {
        let count = if row % 8 == 0 { row / 8 } else { row % 3 };
        let change = ["no change", "1 year", "2 to 3 years", "4 to 8 years"][row % 4];
        let version = ["1.1", "1.10", "2"][row % 3];
        format!("{},{count},{change},{version},{},{}", row % 25, ["A", "a", "B"][row % 3], row % 2)
    });
    let said =
        run_loudly(&world, "schema infer --exact a.csv --target fraud --categorical version");
    assert!(!said.contains("left out"), "{said}");
    assert_says(&said, &["levels = [\"1.1\", \"1.10\", \"2\"]", "\"A\" and \"a\" count as one"]);

    let columns = r#"columns = [
        { name = "grade", kind = { category = { levels = ["A", "a"] } } },
        { name = "Grade", kind = "weekday" },
    ]"#;
    for file in ["a.toml", "b.toml"] {
        world.write(file, &format!("target = \"fraud\"\nclasses = [\"0\", \"1\"]\n{columns}\n"));
    }
    assert_says(
        &world.run("schema check a.toml b.toml"),
        &["levels = [\"A\", \"a\"]", "\"Grade\""],
    );
}
