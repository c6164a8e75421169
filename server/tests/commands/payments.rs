//! Tests a payments forest from its training to its retirement.

use quorate_client::store::{Batch, Store};
use quorate_tests::testbed::{Testbed, reserve_ports, text, wait_for_unlock, wait_until};
use serde_json::Value;

use super::released::{fixture, tar};
use super::sealed_models::{assert_says, create, run_loudly};
use super::test_program;
use super::trained_models::PAYMENTS;
use super::two_commands::{list_cells, read, serve};

const BANKS: [&str; 3] = ["bank0", "bank1", "bank2"];
const ACCOUNTS: &str = "bank0.csv bank1.csv bank2.csv";
const HEADER: &str = "message_id,timestamp,sender_bank,receiver_bank,ordering_account,beneficiary_account,\
    beneficiary_name,settlement_date,settlement_currency,settlement_amount,instructed_currency,instructed_amount,label\n";

/// Returns the line of a payment. Account `n` is at the bank `n % 3`.
fn pay(id: &str, day: usize, [from, to]: [usize; 2], name: &str, label: &str) -> String {
    let (date, banks) = (format!("2026-03-{day:02}"), [from, to].map(|account| BANKS[account % 3]));
    let parties = format!("{},{},A{from},A{to},{name}", banks[0], banks[1]);
    format!("{id},{date}T10:00:00Z,{parties},{date},EUR,100,EUR,100,{label}\n")
}

/// Returns new payments between these accounts, with their holders' names.
fn list_new(pairs: &[[usize; 2]]) -> String {
    let line = |pair: &[usize; 2]| pay("new", 28, *pair, &format!("Firm {}", pair[1]), "");
    HEADER.to_owned() + &String::from_iter(pairs.iter().map(line))
}

/// Writes 60 accounts, of which those that end in 7 are suspended, and 3 has a second holder. A payment is
/// anomalous if it goes to a suspended account or a wrong name.
fn write_tables() -> Testbed {
    let world = Testbed::new(test_program());
    for (number, bank) in BANKS.iter().enumerate() {
        let line = |n| format!("A{n},Firm {n},Street,{}\n", if n % 10 == 7 { 6 } else { 0 });
        let partner = if number == 0 { "A3,Partner,Street,0\n" } else { "" };
        let lines = String::from_iter((number..60).step_by(3).map(line));
        world
            .write(&format!("{bank}.csv"), &format!("account,name,address,flag\n{lines}{partner}"));
    }
    let line = |row: usize| {
        let (from, to, is_wrong) =
            (row % 6 * 10, (row * 7 + row / 60) % 60, row.is_multiple_of(11));
        let name = if is_wrong { "Other".to_owned() } else { format!("Firm {to}") };
        let label = if is_wrong || to % 10 == 7 { "1" } else { "0" };
        pay("old", 1 + row / 16, [from, to], &name, label)
    };
    world.write("network.csv", &(HEADER.to_owned() + &String::from_iter((0..400).map(line))));
    world
}

/// Returns `high`, `low` or the note of each line. An alert is high.
fn judge(scores: &str) -> Vec<String> {
    let judge = |cells: Vec<&str>| match cells[2].parse::<f64>() {
        Ok(score) if score > 0.7 => "high".to_owned(),
        Ok(score) if score < 0.1 => "low".to_owned(),
        Ok(score) => score.to_string(),
        Err(_) => cells[4..].join(","),
    };
    list_cells(scores).into_iter().map(judge).collect()
}

#[test]
fn two_commands_give_every_later_payment_a_score_or_a_reason() {
    let world = write_tables();
    let train =
        format!("train --payments network.csv {ACCOUNTS} --model forest --exact --rounds 3 --json");
    let summary: Value = serde_json::from_str(&world.run(&train)).unwrap();
    let [own, joint] = ["own", "joint"]
        .map(|model| summary["banks"][0]["comparison"][model]["auc"].as_f64().unwrap());
    assert!(joint == 1.0 && own < 0.9, "{summary}");

    let more = ["Partner", "Other"].map(|name| pay("new", 28, [1, 3], name, "")).concat();
    let unfit = pay("new", 28, [1, 2], "Firm 2", "").replace("bank1", "bank9") + "new,broken\n";
    let new = list_new(&[[1, 2], [1, 7], [1, 3]]) + &more + &unfit;
    world.write("new.csv", &new);
    let scores = world.run(&format!("predict model.json new.csv {ACCOUNTS}"));
    assert_eq!(scores.lines().next(), Some("line,message_id,score,alone,note"));
    let verdicts = judge(&scores);
    assert_eq!(verdicts[..5], ["low", "high", "low", "low", "high"], "{scores}");
    assert_says(&verdicts[5], &["line 7", "is not a bank of the job"]);
    assert_says(&verdicts[6], &["line 8"]);
    assert_eq!(verdicts.len(), 7);

    world.write("new.csv", &new.replace("beneficiary_name", "Payee").replace(",label", ",other"));
    world.write("bank1.csv", &read(&world, "bank1.csv").replace("flag", "Status"));
    world.write("names.toml", "[rename]\nPayee = \"beneficiary_name\"\nStatus = \"flag\"\n");
    let renamed = format!("predict model.json new.csv {ACCOUNTS}");
    assert_says(&world.fail(&renamed), &["flag"]);
    assert_eq!(world.run(&format!("{renamed} --schema names.toml")), scores);
    for input in ["model.json", "new.csv", "bank2.csv", "names.toml"] {
        let replacing = format!("{renamed} --schema names.toml --out {input}");
        assert_says(&world.fail(&replacing), &["is an input"]);
    }
    let without = "predict model.json new.csv bank0.csv bank2.csv";
    assert_says(&world.fail(without), &["a bank's table is missing"]);

    let (model, world) = (read(&world, "model.json"), write_tables());
    world.write("model.json", &model);
    world.write("Bank-1_may.csv", &read(&world, "bank1.csv"));
    world.write("bank2.csv", &read(&world, "bank0.csv"));
    world.write("network.csv", &read(&world, "network.csv").replace(",0\n", ",pending\n"));
    let said =
        run_loudly(&world, "predict model.json network.csv bank0.csv Bank-1_may.csv bank2.csv");
    assert_says(
        &said,
        &["bank2: the table lacks 20 of 20 requested accounts", "399 rows repeat an id"],
    );
    assert!(said.matches("the table lacks").count() == 1 && !said.contains("no score"), "{said}");
}

/// Returns a world with the README's files, whose accounts both send and receive.
pub(super) fn copy_examples() -> Testbed {
    let world = Testbed::new(test_program());
    for name in ["network", "new", "bank1", "bank2", "bank3"] {
        let example =
            format!("{}/../docs/examples/payments/{name}.csv", env!("CARGO_MANIFEST_DIR"));
        std::fs::copy(example, world.path(&format!("{name}.csv"))).unwrap();
    }
    world
}

/// The tests' seed gives the roles and the training in the clear the same lists and the same noise.
fn check_printed_figure(flags: &str) -> [f64; 2] {
    let (world, banks) = (copy_examples(), "bank1.csv bank2.csv bank3.csv");
    let train = |file: &str, share: f64| {
        let line =
            format!("train --payments {file} {banks} {flags} --validation-fraction {share} --json");
        let done = world
            .command(&line)
            .env(quorate_tests::testbed::NOISE_SEED, "layout-1")
            .output()
            .unwrap();
        assert!(done.status.success(), "{done:?}");
        serde_json::from_slice::<Value>(&done.stdout).unwrap()
    };
    let (summary, all) = (train("network.csv", 0.5), read(&world, "network.csv"));
    let matched = &summary["accounts_matched"]["bank2"];
    assert!(
        matched["accounts"] == 297
            && matched["unknown_share"] == 0.0
            && matched["wrong_name_share"] == 0.0,
        "{matched}"
    );
    let lines = Vec::from_iter(all.lines());
    world.write("old.csv", &lines[..1001].join("\n"));
    world.write("later.csv", &[&lines[..1], &lines[1001..]].concat().join("\n"));
    train("old.csv", 0.0);
    let scores = world.run(&format!("predict model.json later.csv {banks}"));
    let labels = Vec::from_iter(lines[1001..].iter().map(|line| line.ends_with('1')));
    let alerts = world.run(&format!("predict model.json later.csv {banks} --alert-at 0.2"));
    let rank =
        |cells: &Vec<&str>| cells[2..4].iter().map(|cell| cell.parse::<f64>().unwrap()).sum();
    let ranks: Vec<f64> = list_cells(&alerts).iter().map(rank).collect();
    let of_alerts = quorate_client::learn::metrics::average_precision(&ranks, &labels);
    assert_eq!(summary["alerts"]["average_precision"], of_alerts);
    [("joint", 2), ("own", 3)].map(|(model, column)| {
        let scores = Vec::from_iter(
            list_cells(&scores).iter().map(|cells| cells[column].parse::<f64>().unwrap()),
        );
        let found = quorate_client::learn::metrics::average_precision(&scores, &labels);
        assert_eq!(summary["banks"][0]["comparison"][model]["average_precision"], found, "{model}");
        found
    })
}

#[test]
fn the_printed_figure_is_that_of_the_roles_model_on_the_same_rows() {
    let [joint, own] = check_printed_figure("--rounds 20");
    assert!(joint > own + 0.05, "{joint} {own}");
}

#[test]
fn the_printed_figure_of_the_papers_forest_is_that_of_the_roles_model() {
    check_printed_figure("--model forest --rounds 2 --depth 2 --epsilon 9");
}

#[test]
fn the_readmes_files_score_alike_in_other_spellings_and_a_wrong_unit_is_named() {
    let world = PAYMENTS.copy_folder();
    let said = PAYMENTS.stdout.clone() + &PAYMENTS.stderr;
    assert_says(&said, &["is better for network.", "model.html does not describe the new model"]);
    let predict = |flags: &str| {
        let done = world
            .attempt(&format!("predict model.json new.csv bank1.csv bank2.csv bank3.csv {flags}"));
        assert!(done.status.success(), "{}", text(&done.stderr));
        (text(&done.stdout), text(&done.stderr))
    };
    let (scores, said) = predict("");
    assert_eq!(said, "");
    let mut lines = list_cells(&scores);
    lines.sort_by(|a, b| b[2].parse::<f64>().unwrap().total_cmp(&a[2].parse().unwrap()));
    assert_eq!(list_cells(&predict("--alerts 3%").0), lines[..3]);
    lines.retain(|cells| cells[2].parse::<f64>().unwrap() >= 0.05);
    lines.sort_by(|a, b| b[3].parse::<f64>().unwrap().total_cmp(&a[3].parse().unwrap()));
    lines.iter_mut().for_each(|cells| cells[2] = "1");
    assert!((2..100).contains(&lines.len()), "{lines:?}");
    assert_eq!(list_cells(&predict("--alert-at 0.05 --alerts 100").0), lines);

    let edit = |file: &str, change: &dyn Fn(&mut Vec<String>)| {
        let table = read(&world, file);
        let line = |line: Vec<&str>| {
            let mut cells = line.into_iter().map(str::to_owned).collect();
            change(&mut cells);
            format!("\n{}", cells.join(","))
        };
        let rows = String::from_iter(list_cells(&table).into_iter().map(line));
        world.write(file, &format!("{}{rows}", table.lines().next().unwrap()));
    };
    edit("bank1.csv", &|cells| cells[0].insert_str(0, "000"));
    edit("bank2.csv", &|cells| cells[1] = format!("\"{}, Firm\"", &cells[1][5..]));
    edit("bank3.csv", &|cells| cells[2] = cells[2].replace('0', ""));
    edit("new.csv", &|cells| cells[5] += ".0");
    assert_eq!(predict(""), (scores.clone(), said.clone()));
    edit("new.csv", &|cells| cells[9] = cells[9].replace('.', ""));
    let refusal = world.fail("predict model.json new.csv bank1.csv bank2.csv bank3.csv");
    assert_says(&refusal, &["units.settlement_amount = 0.01"]);
    world.write("new.csv", &read(&world, "new.csv").replace("settlement_amount", "Cents"));
    world.write("own.toml", "rename.Cents = 'settlement_amount'\nunits.Cents = 0.01");
    assert_eq!(predict("--schema own.toml"), (scores, said));
    edit("bank3.csv", &|cells| cells[1] += " Ltd");
    assert_says(&predict("--schema own.toml").1, &["bank3: ", "payees never have the name"]);
}

/// A forest that its parties have trained across the services.
struct Consortium {
    world: Testbed,
    urls: [String; 2],
    training: String,
}

impl Consortium {
    fn train(limits: &str) -> Self {
        let mut world = write_tables();
        let urls = serve(&mut world, None);
        let flags = format!(
            "--payments network {} --model forest --exact --rounds 3 {limits}",
            BANKS.join(" ")
        );
        let training = create(&world, &flags);
        let mut all = Self { world, urls, training: training.clone() };
        all.start_banks(&training);
        all.world.run(&all.take_part("network", &training, "network.csv --model model.json"));
        BANKS.into_iter().for_each(|bank| all.world.ends(bank));
        all
    }

    fn take_part(&self, name: &str, job: &str, data: &str) -> String {
        format!(
            "party --name {name} --store {name} --job {job} --authority {} --data {data}",
            self.urls[0]
        )
    }

    fn start_banks(&mut self, job: &str) {
        for bank in BANKS {
            self.world.start(bank, &self.take_part(bank, job, &format!("{bank}.csv")));
        }
    }

    /// Kills every process, and starts the services again.
    fn crash(&mut self) {
        self.world.kill_all();
        let stores = ["auth", "agg", "network"].into_iter().chain(BANKS);
        stores.for_each(|store| wait_for_unlock(&self.world.path(store)));
        serve(&mut self.world, Some(self.urls.clone()));
    }

    /// Creates a scoring job, and returns it with the network's command.
    fn create_scoring(&self, pairs: &[[usize; 2]]) -> (String, String) {
        self.world.write("new.csv", &list_new(pairs));
        let job = create(&self.world, &format!("--predict {}", &self.training[..12]));
        let network = self.take_part("network", &job, "new.csv --scores scores.csv");
        (job, network)
    }

    /// Returns the verdicts of a scoring job, and what the network has said.
    fn score(&mut self, pairs: &[[usize; 2]]) -> (Vec<String>, String) {
        let (job, network) = self.create_scoring(pairs);
        self.start_banks(&job);
        let done = self.world.attempt(&network);
        let (verdicts, said) =
            (judge(&read(&self.world, "scores.csv")), text(&done.stdout) + &text(&done.stderr));
        assert_eq!(
            done.status.success(),
            verdicts.iter().any(|verdict| verdict.len() < 5),
            "{said}"
        );
        BANKS.into_iter().for_each(|bank| self.world.ends(bank));
        (verdicts, said)
    }
}

#[test]
fn after_a_restart_the_scores_are_the_plain_ones_with_the_new_flags_until_a_role_retires_the_forest()
 {
    let mut all = Consortium::train("");
    all.crash();
    let pairs = [[1, 2], [1, 7], [2, 5], [5, 3]];
    let plain = format!("predict model.json new.csv {ACCOUNTS}");
    all.world.write("new.csv", &list_new(&pairs));
    assert_eq!(judge(&all.world.run(&plain)), ["low", "high", "low", "low"]);
    let flagged = read(&all.world, "bank2.csv").replace("Firm 2,Street,0", "Firm 2,Street,6");
    all.world.write("bank2.csv", &flagged);
    assert_eq!(all.score(&pairs).0, ["high", "high", "high", "low"]);
    let alerts = read(&all.world, "scores.csv");
    assert_eq!(alerts.lines().next(), Some("line,message_id,alert,alone,note"));
    assert_eq!(alerts, all.world.run(&format!("{plain} --alert-at 0.2")));
    for (creator, predictor) in [("--exact", ""), ("--alert-at 0.000001", "--alert-at 0.000001")] {
        let job = create(&all.world, &format!("--predict {} {creator}", all.training));
        all.start_banks(&job);
        all.world.run(&all.take_part("network", &job, "new.csv --scores scores.csv"));
        BANKS.into_iter().for_each(|bank| all.world.ends(bank));
        assert_eq!(read(&all.world, "scores.csv"), all.world.run(&format!("{plain} {predictor}")));
    }
    let counted = format!("job create --predict {} --alert-at 10", all.training);
    assert_says(&all.world.fail(&counted), &["must be a probability"]);

    let retire = format!("model retire {}", &all.training[..12]);
    run_loudly(&all.world, &format!("{retire} --store bank1"));
    let (job, network) = all.create_scoring(&pairs);
    let replacing = network.replace("scores.csv", "new.csv");
    assert_says(&all.world.fail(&replacing), &["is an input"]);
    assert_says(&all.world.fail(&all.take_part("bank1", &job, "bank1.csv")), &["is retired"]);
    run_loudly(&all.world, &format!("{retire} --store auth"));
    assert_says(
        &run_loudly(&all.world, &format!("job create --predict {}", all.training)),
        &["is retired"],
    );
}

#[test]
fn a_bank_pays_for_a_training_before_its_flags_leave() {
    let mut world = write_tables();
    let urls = serve(&mut world, None);
    let flags = format!("--payments network {} --rounds 1 --quorum 3", BANKS.join(" "));
    let training = create(&world, &flags);
    let mut all = Consortium { world, urls, training: training.clone() };
    all.start_banks(&training);
    all.world.run(&all.take_part("network", &training, "network.csv"));
    BANKS.into_iter().for_each(|bank| all.world.ends(bank));
    let spent = all.world.run("party budget --store bank0 --json");
    assert_says(&spent, &["\"rounds\":1"]);
    let (job, network) = all.create_scoring(&[[1, 9]]);
    all.world.start("network", &network);
    all.start_banks(&job);
    ["network"].into_iter().chain(BANKS).for_each(|party| all.world.ends(party));
    assert_eq!(all.world.run("party budget --store bank0 --json"), spent);

    let second = create(&all.world, &flags);
    let larger = create(&all.world, &format!("{flags} --epsilon 0.1 --max-queries 2000000"));
    let bank = all.take_part("bank0", &larger, "bank0.csv --check");
    assert_says(&all.world.fail(&bank), &["add --max-queries 2000000"]);
    let checked = run_loudly(&all.world, &format!("{bank} --max-queries 2000000"));
    assert_says(&checked, &["can read the severity", "whatever the epsilon", "only an alert"]);
    all.world.run("party decide --store bank0 --payments");
    let poor = all.take_part("bank0", &second, "bank0.csv");
    assert_says(&all.world.fail(&poor), &["BUDGET_SPENT"]);
}

const ACCOUNT_IS_FULL: &str = "the payee's account has reached its limit of 3 queries";
const FOREST_IS_FULL: &str = "the limit of queried payments is reached";

#[test]
fn limits_span_scoring_jobs_and_kills_and_cost_no_other_payment_its_score() {
    let mut all = Consortium::train("--max-account-queries 3 --max-queries 6");
    let (job, network) = all.create_scoring(&[[1, 9], [2, 9]]);
    all.start_banks(&job);
    all.world.start("network", &network);
    wait_until("a query", || all.world.log("network").contains("scoring payments"));
    all.crash();
    all.start_banks(&job);
    all.world.attempt(&network);
    assert_eq!(judge(&read(&all.world, "scores.csv")), ["low", "low"]);
    all.crash();

    let (verdicts, said) = all.score(&[[4, 9], [4, 9], [4, 12], [5, 7], [5, 12], [8, 15]]);
    assert_eq!(verdicts, ["low", ACCOUNT_IS_FULL, "low", "high", "low", FOREST_IS_FULL]);
    assert_says(&said, &["2 of 6 payments will get no score"]);
}

/// Returns the batch that puts the forests of a store back to their state of now.
async fn copy_ledgers(store: Store) -> Batch {
    let mut batch = Batch::new();
    for kind in ["forest", "forest-data"] {
        batch = batch.del_records(kind, "");
        for (key, value) in store.list_records(kind, "").await.unwrap() {
            batch = batch.put_record(kind, &key, value);
        }
    }
    store.close().await;
    batch
}

#[test]
fn a_bank_and_the_authority_keep_their_limits_when_the_others_forget_theirs() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let mut all = Consortium::train("--max-account-queries 3 --max-queries 4");
    let folder = all.world.folder().to_owned();
    let open = |party: &str| runtime.block_on(Store::open(&folder.join(party))).unwrap();
    let copy = |party: &'static str| (party, runtime.block_on(copy_ledgers(open(party))));
    let forget = |(party, batch): (&str, Batch)| {
        let store = open(party);
        runtime.block_on(store.commit(batch)).unwrap();
        runtime.block_on(store.close());
    };
    let (first, others) = (copy("network"), ["network", "bank0", "bank1", "bank2"].map(copy));
    assert_eq!(all.score(&[[1, 9], [4, 9], [10, 9]]).0, ["low"; 3]);
    all.crash();
    forget(first);
    assert_says(&all.score(&[[2, 9]]).0[0], &["an account has reached the forest's query limit"]);
    others.into_iter().for_each(forget);
    let (verdicts, _) = all.score(&[[2, 12], [5, 15]]);
    verdicts
        .iter()
        .for_each(|why| assert_says(why, &["has reached its limit of queried payments"]));
}

/// The fixture's forest was trained on [`write_tables`] with `--max-account-queries 3`, and has scored `[1, 9]` twice.
#[test]
fn a_stored_forest_keeps_its_model_and_its_counts() {
    let _alone = reserve_ports("fleet");
    let mut world = write_tables();
    tar(&["-xzf", &fixture("6-kept-forest")], world.folder()).unwrap();
    let urls = [19471, 19472].map(|port| format!("http://127.0.0.1:{port}"));
    serve(&mut world, Some(urls.clone()));
    let mut all = Consortium { training: read(&world, "job"), world, urls };
    all.world.write("bank2.csv", &read(&all.world, "bank0.csv"));
    let (verdicts, said) = all.score(&[[4, 9], [4, 9], [3, 7], [0, 2], [0, 5], [6, 8]]);
    assert_says(&said, &["it needs a new training"]);
    assert_eq!(verdicts[..3], ["low", ACCOUNT_IS_FULL, "high"]);
    assert_says(&all.world.log("bank2"), &["the table lacks"]);
}
