//! A table that would be misread stops its command, and a page states only what is true.

use super::sealed_models::{BANKS, assert_says, create, run_loudly, start};
use super::two_commands::read;
use super::*;

/// Writes the cells of a payment with this amount.
type WriteRow = fn(usize) -> String;

fn write_table(
    world: &Testbed,
    file: &str,
    header: &str,
    rows: usize,
    row: impl Fn(usize) -> String,
) {
    let lines = String::from_iter((0..rows).map(|at| row(at) + "\n"));
    world.write(file, &format!("{header}\n{lines}"));
}

fn take_part(world: &mut Testbed, job: &str) {
    for name in BANKS {
        world.start(name, &format!("party --config {name}.toml --job {job} --joint-only"));
    }
    BANKS.into_iter().for_each(|name| world.ends(name));
}

#[test]
fn a_party_that_would_misread_its_table_stops_before_any_charge() {
    let world = start();
    let table = read(&world, "bank-0.csv");
    // No job reads this column.
    let with_cell = |cell: &[u8]| {
        let rest = table.replace('\n', ",\n").replacen(",\n", ",own\n", 1);
        [rest.as_bytes(), b"5,web,no,", cell, b"\n"].concat()
    };
    for (cell, flag) in
        [(&b"2.400"[..], "--decimal"), (b"01/02/2026", "--dates"), (b"K\x94ln", "--encoding")]
    {
        std::fs::write(world.path("bank-0.csv"), with_cell(cell)).unwrap();
        let job = create(&world, "--train s.toml --parties 3 --epsilon 4");
        let said = world.fail(&format!("party --config bank-0.toml --job {job}"));
        assert_says(&said, &["bank-0.csv", "line 1002", flag]);
    }
    world.write("bank-0.csv", table.replace('\n', "\n-").trim_end_matches('-'));
    let job = create(&world, "--train s.toml --parties 3 --epsilon 4");
    let said = world.fail(&format!("party --config bank-0.toml --schema s.toml --job {job}"));
    assert_says(&said, &["unlike those of your schema file", "units.amount = -1"]);
    assert_says(&world.run("party budget --store bank-0"), &["nothing was spent"]);
}

#[test]
fn every_scorer_of_a_deployed_model_stops_at_a_broken_column() {
    let mut world = start();
    let job = create(&world, "--train s.toml --parties 3 --epsilon 4 --rounds 2");
    take_part(&mut world, &job);
    world.run(&format!("job result {job} --out fetched.json"));
    world.run("model adapt bank-0.json bank-0.csv");
    let write = |rows, row: WriteRow| {
        let labelled = |at| format!("{},{}", row(at * 37 % 1000), ["no", "yes"][at % 2]);
        write_table(&world, "new.csv", "amount,channel,fraud", rows, labelled);
    };
    let changes: [(WriteRow, &str); 5] = [
        (|amount| format!("-{amount},web"), "units.amount = -1"),
        (|amount| format!("{amount}00,web"), "column amount"),
        (|amount| format!("{:.4},web", amount as f64 / 100.0), "smaller than"),
        (|_| ",web".to_owned(), "column amount: 100 of 100 values are missing"),
        (|amount| format!("{amount},"), "column channel: 100 of 100 values are missing"),
    ];
    for scorer in [
        "predict bank-1.json",
        "predict fetched.json",
        "predict adapted.json",
        "model evaluate fetched.json",
    ] {
        let line = format!("{scorer} new.csv");
        write(100, |amount| format!("{amount},web"));
        world.run(&line);
        for (change, cause) in changes {
            write(100, change);
            assert_says(&world.fail(&line), &[cause, "--max-unusable-share"]);
            world.run(&format!("{line} --max-unusable-share 1"));
            write(99, change);
            world.run(&line);
        }
    }
    write(100, changes[0].0);
    assert_says(&world.fail("model adapt bank-0.json new.csv --out none.json"), &["opposite sign"]);
    write(100, |amount| format!("{}{amount},web", if amount % 5 < 2 { "-" } else { "" }));
    assert_says(&run_loudly(&world, "predict fetched.json new.csv"), &["values are negative"]);
    assert_says(
        &world.fail("model adapt adapted.json bank-0.csv --out twice.json"),
        &["already adapted"],
    );
}

#[test]
fn a_dossier_refuses_a_job_that_was_cancelled_after_some_rounds() {
    let mut world = start();
    let job = create(&world, "--train s.toml --parties 3 --sealed --rounds 900");
    for name in BANKS {
        world.start(name, &format!("party --config {name}.toml --job {job}"));
    }
    let ask = || serde_json::from_str::<Value>(&world.run(&format!("job --json show {job}")));
    wait_until("some rounds", || ask().unwrap()["opened"].as_u64() > Some(8));
    let dossier = format!("dossier {job} --out dossier.html");
    assert_says(&world.fail(&dossier), &["only finished jobs"]);
    world.run(&format!("job cancel {job}"));
    assert_says(&world.fail(&dossier), &["cancelled", "only finished jobs"]);
    assert!(!world.path("dossier.html").exists());
}

#[test]
fn a_key_with_a_large_share_of_the_rows_must_be_declared() {
    let world = Testbed::new(test_program());
    let key =
        |row: usize| if row.is_multiple_of(3) { "00000000".to_owned() } else { format!("K{row}") };
    for file in ["a.csv", "b.csv", "c.csv"] {
        let row = |row| format!("{},{},{}", key(row), row % 53, row % 2);
        write_table(&world, file, "card,amount,fraud", 300, row);
    }
    let infer = "schema infer --exact a.csv --target fraud --customer card";
    for line in [infer, "train a.csv b.csv c.csv --target fraud --customer card --epsilon 4"] {
        let remedies = ["100 of 300 rows", "--placeholder \"00000000\"", "--large-customers"];
        assert_says(&world.fail(line), &remedies);
    }
    let declared = world.run(&format!("{infer} --placeholder 00000000"));
    assert_says(&declared, &["placeholders = [\"00000000\"]"]);
    assert_says(&world.run(&format!("{infer} --large-customers")), &["large_customers = true"]);
}

#[test]
fn partners_match_identifiers_that_differ_only_in_blanks() {
    let world = trained_models::VERTICAL_TREES.copy_folder();
    let predict = "predict model.json lender-june.csv bureau-june.csv network-june.csv";
    let scores = world.run(predict);
    world.write("bureau-june.csv", &read(&world, "bureau-june.csv").replace("\nc", "\nc \u{200e}"));
    assert_eq!(world.run(predict), scores);
    assert!(!run_loudly(&world, predict).contains("spellings"));
}

#[test]
fn banks_with_different_usual_signs_score_their_rows_and_reasons_keep_a_codes_spelling() {
    let world = Testbed::new(test_program());
    for (bank, rows, shift) in [("a", 1500, 2), ("b", 1500, 2), ("c", 200, 15)] {
        write_table(&world, &format!("{bank}.csv"), "bonus,version,fraud", rows, |row| {
            let bonus = i64::try_from(row * 7 % 20).unwrap() - shift;
            format!("{bonus},{},{}", ["1.1", "1.10"][row % 3 / 2], row % 3 / 2)
        });
    }
    world.run("train a.csv b.csv c.csv --target fraud --exact --rounds 2");
    let alerts = world.run("predict model.json c.csv --alerts 1");
    assert_says(&alerts, &["version +", "(value 1.10)"]);
}
