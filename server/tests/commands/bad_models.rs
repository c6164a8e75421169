//! A model that is clearly worse on a party's rows does not replace its file.

use quorate_client::api::Hex32;
use quorate_client::internal::save_model;
use quorate_client::learn::learner::{TrainingRequest, USUAL};
use quorate_client::learn::model_file::{FORMAT, ModelFile};
use quorate_client::learn::plaintext_reference::alone;
use quorate_client::party::DataSource;
use quorate_client::rows::data::Dataset;
use quorate_client::schema_file::infer::{Hints, infer_schema};
use quorate_client::table::Table;
use quorate_protocols::workload::{
    BoostSpec, DEFAULT_CODE, JobTerms, RealTarget, Schema, Workload,
};

use super::{ChildProcess, ProcessDeployment};

const HEADER: &str = "amount,age,fraud,size,loss\n";

/// Returns rows with a rare class, a target of three classes and a numeric one. `is_reversed` ruins all three.
fn make_rows(seed: u64, count: usize, is_reversed: bool) -> String {
    let mut state = seed;
    let mut draw = move || {
        state =
            state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % 1000
    };
    let row = |_| {
        let (amount, age) = (draw(), 18 + draw() % 60);
        let is_fraud = draw() < if amount > 850 { 500 } else { 20 };
        let loss = amount + draw() / 4;
        let loss = if is_reversed { 1249 - loss } else { loss };
        let size = ["small", "medium", "large"][usize::try_from(loss * 3 / 1250).unwrap()];
        format!("{amount},{age},{},{size},{loss}\n", u8::from(is_fraud != is_reversed))
    };
    (0..count).map(row).collect()
}

fn parse(rows: &str) -> Table {
    Table::parse(format!("{HEADER}{rows}").as_bytes()).unwrap()
}

fn infer(target: &str) -> Schema {
    let others = ["fraud", "size", "loss"].into_iter().filter(|name| *name != target);
    let hints = Hints { ignored: others.map(str::to_owned).collect(), ..Hints::default() };
    infer_schema(&parse(&make_rows(0, 600, false)), target, &hints).unwrap()
}

fn make_trees(schema: Schema) -> BoostSpec {
    BoostSpec { trees: 15, depth: 3, learning_rate: 0.3, ..BoostSpec::default_for(schema) }
}

fn train(job: u8, workload: &Workload, rows: &str) -> ModelFile {
    let table = parse(rows);
    let data = Dataset::of_job(&table, workload, &(0..table.rows()).collect::<Vec<_>>()).unwrap().0;
    let state = alone(workload, &DEFAULT_CODE, &data).unwrap();
    ModelFile {
        format: FORMAT,
        job: Hex32([job; 32]),
        title: String::new(),
        workload: workload.clone(),
        code: DEFAULT_CODE,
        state,
        history: Vec::new(),
        authorities: Vec::new(),
        held_out: Vec::new(),
        noise: None,
    }
}

/// Returns whether `new` replaces `old` at a party with the rows `own`.
fn replaces(old: &ModelFile, new: &ModelFile, own: &str) -> bool {
    let folder = tempfile::tempdir().unwrap();
    let [file, data] = ["model.json", "rows.csv"].map(|name| folder.path().join(name));
    let [before, content] = [old, new].map(|model| serde_json::to_vec(model).unwrap());
    std::fs::write(&file, &before).unwrap();
    std::fs::write(&data, format!("{HEADER}{own}")).unwrap();
    let table = DataSource::from(data).read_table([]).unwrap();
    let saved = save_model(&file, (new, &content), Some(&table), "bank").unwrap();
    assert_eq!(saved.warning, None);
    assert!(std::fs::read(&saved.place).unwrap() == content);
    assert_eq!(std::fs::read(&file).unwrap() == before, saved.worse.is_some());
    saved.worse.is_none()
}

#[test]
fn every_kind_of_model_is_replaced_by_the_next_one_but_not_by_a_ruined_one() {
    let request = TrainingRequest { parties: 3, of_all: true, rounds: Some(8), by: Vec::new() };
    let number = Schema { target: "loss".into(), classes: Vec::new(), ..infer("fraud") };
    let real = Some(RealTarget { offset: 512.0, scale_log2: 10 });
    let [may, own, other] = [1, 2, 3].map(|seed| make_rows(seed, 600, false));
    for (kind, workload, reversed) in [
        ("trees", Workload::Boost(make_trees(infer("fraud"))), 600),
        ("classes", Workload::Boost(make_trees(infer("size"))), 600),
        ("number", Workload::Boost(BoostSpec { real, ..make_trees(number) }), 600),
        ("logistic", (USUAL[0].workload)(infer("fraud"), &request), 600),
        // A support vector machine names the same classes until most labels are reversed.
        ("svm", (USUAL[1].workload)(infer("fraud"), &request), 2400),
    ] {
        let old = train(1, &workload, &may);
        let june = format!("{own}{other}");
        assert!(replaces(&old, &train(2, &workload, &june), &own), "{kind}");
        let ruined = train(3, &workload, &(june + &make_rows(4, reversed, true)));
        assert!(!replaces(&old, &ruined, &own), "{kind}");
        assert!(replaces(&ruined, &old, &own), "{kind}");
    }
}

#[test]
fn a_faulty_export_replaces_no_model() {
    let workload = Workload::Boost(make_trees(infer("fraud")));
    let [may, own] = [1, 2].map(|seed| make_rows(seed, 600, false));
    let half_reversed = own.clone() + &make_rows(3, 500, true);
    let (mut old, next) = (train(1, &workload, &may), train(2, &workload, &own));
    let ruined = train(3, &workload, &half_reversed);
    assert!(!replaces(&old, &ruined, &half_reversed) && !replaces(&old, &next, ""));
    // The old model's first column has another name now.
    let Workload::Boost(spec) = &mut old.workload else { unreachable!() };
    spec.schema.columns[0].name = "sum".to_owned();
    assert!(replaces(&old, &next, &own) && !replaces(&old, &ruined, &own));
}

#[test]
fn memorised_rows_count_neither_for_the_old_model_nor_for_the_new_one() {
    let usual = BoostSpec { held_out_permille: 300, ..make_trees(infer("fraud")) };
    let deep = BoostSpec {
        trees: 40,
        depth: 8,
        learning_rate: 1.0,
        l2: 0.01,
        min_rows: 1,
        ..usual.clone()
    };
    let may = make_rows(1, 1500, false);
    let june = may.clone() + &make_rows(2, 100, false);
    let train = |job: u8, spec: &BoostSpec, rows: &str| {
        train(job, &Workload::Boost(BoostSpec { seed: job.into(), ..spec.clone() }), rows)
    };
    let (old_deep, new_deep) = (train(1, &deep, &may), train(2, &deep, &june));
    assert!(replaces(&old_deep, &new_deep, &june));
    assert!(replaces(&old_deep, &train(2, &usual, &june), &june));
    assert!(!replaces(&train(1, &usual, &may), &new_deep, &june));
}

/// Returns rows of which one in 35 is a fraud, mostly in a corner.
fn make_rare_rows(seed: u64, count: usize) -> String {
    let rows = make_rows(seed, count, false);
    let thin = |(number, row): (usize, &str)| {
        let cells: Vec<&str> = row.split(',').collect();
        let is_fraud = cells[2] == "1" && (cells[1] > "60" || number % 12 == 0);
        format!("{},{},{},small,0\n", cells[0], cells[1], u8::from(is_fraud))
    };
    rows.lines().enumerate().map(thin).collect()
}

#[test]
fn a_flood_of_invented_rows_is_noticed_with_twenty_frauds_and_a_larger_pool_is_not() {
    let trees = BoostSpec { trees: 60, ..make_trees(infer("fraud")).with_sealed_defaults() };
    let terms = JobTerms { parties: 3, ..JobTerms::default() };
    let workload = Workload::Boost(trees).settled(&terms);
    for seed in 1..4 {
        let [own, others] =
            [(seed, 800), (seed + 10, 2000)].map(|(seed, rows)| make_rare_rows(seed, rows));
        let old = train(1, &workload, &format!("{own}{others}"));
        let pool = train(2, &workload, &format!("{own}{}", make_rare_rows(seed + 20, 12_000)));
        // The member labels many copies of its frauds as honest.
        let frauds = others.lines().filter(|row| row.ends_with(",1,small,0"));
        let flood: String = frauds.map(|row| row.replace(",1,small,0", ",0,small,0\n")).collect();
        let ruined = train(3, &workload, &format!("{own}{others}{}", flood.repeat(60)));
        assert!(replaces(&old, &pool, &own) && !replaces(&old, &ruined, &own), "seed {seed}");
    }
}

#[test]
fn a_month_with_reversed_labels_is_no_success() {
    let world = ProcessDeployment::start();
    let banks = ["a", "b", "c"];
    let write_month = |month: u64| {
        for (bank, seed) in banks.into_iter().zip(10 * month..) {
            let rows = make_rows(seed, 600, month == 2 && bank == "c");
            world.write(&format!("{bank}.csv"), &format!("{HEADER}{rows}"));
        }
    };
    write_month(1);
    let schema = world.run("schema infer --exact a.csv --target fraud --ignore size --ignore loss");
    world.write("s.toml", &schema);
    let run = |month: u64, schemas: [&str; 3]| {
        let job =
            world.run("job create --train s.toml --parties 3 --rounds 4 --exact").trim().to_owned();
        let start = |(bank, schema): (&str, &str)| {
            let flags =
                format!("--job {job} --data-set m{month} --schema {schema} --model {bank}.json");
            let flags: Vec<&str> = flags.split(' ').collect();
            let mut party = world.party(bank, &world.path(&format!("{bank}.csv")), &flags);
            ChildProcess::start(party.current_dir(world.folder()), &world.log_path(bank))
        };
        let parties: Vec<ChildProcess> = banks.into_iter().zip(schemas).map(start).collect();
        let wait = |mut party: ChildProcess| {
            party.ends();
            party.0.wait().unwrap().code().unwrap()
        };
        (parties.into_iter().map(wait).collect::<Vec<_>>(), job)
    };
    let read = |file: &str| ModelFile::read(&world.path(file)).unwrap().job.to_string();
    let (statuses, good) = run(1, ["s.toml"; 3]);
    assert_eq!((statuses, read("a.json")), (vec![0; 3], good.clone()), "{}", world.log("a"));

    write_month(2);
    let (statuses, job) = run(2, ["s.toml"; 3]);
    assert_eq!(statuses, [1; 3]);
    assert!(world.said("c", "labels are \"1\", the positive class"), "{}", world.log("c"));
    assert!(!world.status(&job)["joined"].to_string().contains("\"c\""));

    world.write("confirmed.toml", &format!("{schema}mostly_positive = true\n"));
    let (statuses, ruined) = run(3, ["s.toml", "s.toml", "confirmed.toml"]);
    assert_eq!(statuses, [3; 3], "{}", world.log("a"));
    assert!(world.said("c", "your own labels seem reversed") && read("c.json") == good);
    let beside = format!("a-{}.json", &ruined[..8]);
    assert_eq!([read("a.json"), read(&beside)], [good, ruined]);
    assert!(world.said("a", &format!("a.json is unchanged, and the new model is in {beside}")));

    write_month(4);
    let (statuses, next) = run(4, ["s.toml"; 3]);
    assert_eq!((statuses, read("a.json")), (vec![0; 3], next), "{}", world.log("a"));
}
