//! Runs the tutorial and the guide, and trains on tables over several months.

use quorate_client::learn::metrics::auc;
use quorate_client::learn::model_file::ModelFile;
use quorate_client::learn::portfolio;
use quorate_client::table::Table;
use quorate_tests::testbed::{ANY_JOB, reserve_ports};

use super::*;

const TUTORIAL: &str = include_str!("../../../docs/tutorial.md");

/// Returns the pages of the guide, in the order in which their examples continue each other.
fn read_guide() -> String {
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs");
    let pages = ["training.md", "models.md", "changes.md"].map(|page| docs.join(page));
    pages.iter().map(|page| std::fs::read_to_string(page).unwrap()).collect()
}

/// Joins all `sh` blocks of a page into one script.
fn extract_script(page: &str) -> String {
    let blocks = page.split("\n```sh\n").skip(1);
    blocks.map(|block| block.split_once("\n```").unwrap().0).collect::<Vec<_>>().join("\n")
}

/// Runs a script that must succeed, and returns its standard output and standard error.
pub(super) fn run_script(script: &str, folder: &Path) -> (String, String) {
    let program = Path::new(crate::test_program());
    let path = std::env::var("PATH").unwrap_or_default();
    let done = isolated_command("timeout")
        .args(["--kill-after=5", "600", "sh", "-e", "-c", script])
        .current_dir(folder)
        .env("PATH", format!("{}:{path}", program.parent().unwrap().display()))
        .env("TMPDIR", folder)
        .output()
        .unwrap();
    let (stdout, stderr) = (text(&done.stdout), text(&done.stderr));
    assert!(done.status.success(), "{stdout}\n{stderr}");
    (stdout, stderr)
}

#[test]
fn the_tutorial_and_the_guide_run_as_written() {
    let temporary = tempfile::tempdir().unwrap();
    let folder = temporary.path();
    run_script(concat!("cp '", env!("CARGO_MANIFEST_DIR"), "'/../docs/examples/*.csv ."), folder);
    // The deployment tests run the rest, which needs several hosts.
    let (on_one_machine, _) = TUTORIAL.split_once("\n## Across organisations\n").unwrap();
    // The README's test trains the default number of trees.
    let script = extract_script(on_one_machine);
    run_script(&script.replace("--target fraud", "--target fraud --rounds 20"), folder);
    let read = |name: &str| std::fs::read_to_string(folder.join(name)).unwrap();

    let scores = Table::parse(read("scores.csv").as_bytes()).unwrap();
    assert_eq!(scores.header(), ["line", "id", "class", "1"]);
    assert_eq!((scores.rows(), scores.text(0, 1)), (4000, "p1-june-1"));
    let values: Vec<f64> = (0..4000).map(|row| scores.text(row, 3).parse().unwrap()).collect();
    let positive: Vec<bool> =
        read("banks/bank-1-june.csv").lines().skip(1).map(|row| row.ends_with(",1")).collect();
    let area = auc(&values, &positive);
    assert!(area > 0.8, "{area}");

    let _ports = reserve_ports("guide");
    // The guide leaves it to the reader to stop the servers.
    let guide = extract_script(&read_guide());
    let script = format!(
        "unset {ANY_JOB}; trap 'kill $servers; wait' EXIT\n{guide}\nquorate job list >jobs.txt"
    );
    run_script(&script, folder);
    let hash = |name: &str| {
        let model: Value = serde_json::from_str(&read(name)).unwrap();
        assert!(model["xgboost"]["learner"].is_object(), "{name} has no trees");
        model["model_hash"].as_str().unwrap().to_owned()
    };
    let card = read("model-card.md");
    assert!(card.contains("| bank\\-3 |") || card.contains("| bank-3 |"), "{card}");
    assert!(card.contains("Predicts fraud (0, 1)") && card.contains("- AUC: 0."), "{card}");
    assert!(!card.contains("can rebuild the rows of a rare class"), "{card}");
    let is_sealed = |name: &str| ModelFile::read(&folder.join(name)).unwrap().workload.is_sealed();
    assert!(is_sealed("model.json"));
    let jobs = read("jobs.txt");
    assert!(jobs.lines().count() > 5, "{jobs}");
    assert!(jobs.lines().skip(1).all(|job| job.contains(" done ")), "{jobs}");
    assert_ne!(hash("updated.json"), hash("model.json"));
    assert!(is_sealed("updated.json"));
}

/// Only one bank has new rows next month. The others' are the same, and they take part all the same.
#[test]
fn next_month_goes_on_from_the_model_whatever_the_banks_have_new() {
    let world = ProcessDeployment::start();
    let table = portfolio::generate(12, 2_600);
    let (header, rows) = table.split_once('\n').unwrap();
    let rows: Vec<&str> = rows.lines().collect();
    let write = |bank: usize, from: usize, to: usize| {
        world.write(
            &format!("bank-{bank}.csv"),
            &format!("{header}\n{}\n", rows[from..to].join("\n")),
        )
    };
    let mut files = [write(1, 0, 700), write(2, 700, 1400), write(3, 1400, 2100)];
    let infer = |file: &Path| {
        let inferred = quorate()
            .args(["schema", "infer", "--exact", "--target", "default"])
            .arg(file)
            .output();
        world.write(
            &format!("{}.toml", file.file_stem().unwrap().display()),
            &text(&inferred.unwrap().stdout),
        )
    };
    let schemas = files.each_ref().map(|file| infer(file));
    let agreed = quorate().args(["schema", "check"]).args(&schemas).output().unwrap();
    let schema = world.write("schema.toml", &text(&agreed.stdout));
    let models: Vec<PathBuf> =
        (1..4).map(|bank| world.path(&format!("model-{bank}.json"))).collect();
    let run = |create: &[&str], files: &[PathBuf; 3]| -> Value {
        let created = world.job(&[&["create", "--exact"], create].concat());
        assert!(created.status.success(), "{}", text(&created.stderr));
        let job = text(&created.stdout).trim().to_owned();
        let parties = (1..4).zip(files).zip(&models).map(|((bank, file), model)| {
            let mut more = vec!["--job", &job, "--model", model.to_str().unwrap()];
            // Only the first bank's table changes.
            more.extend((bank == 1).then_some("--seen-alone"));
            world.spawn(&format!("bank-{bank}"), file, &more)
        });
        let mut parties: Vec<ChildProcess> = parties.collect();
        world.until(|| parties.iter_mut().all(ChildProcess::ends));
        let log = world.log("bank-2");
        assert_eq!(world.status(&job)["outcome"]["status"], "done", "{log}");
        assert!(log.contains("our own rows alone: average precision"), "{log}");
        serde_json::from_slice(&std::fs::read(&models[0]).unwrap()).unwrap()
    };
    let trees =
        |model: &Value| model["state"]["progress"]["Boost"]["trees"].as_array().map_or(0, Vec::len);
    for (kind, more, count) in [("logistic", &[][..], 0), ("boost", &["--rounds", "4"][..], 4)] {
        let usual = ["--train", schema.to_str().unwrap(), "--model", kind, "--parties", "3"];
        let first = run(&[&usual, &["--validation-fraction", "0.3"][..], more].concat(), &files);
        assert_eq!(trees(&first), count);
        files[0] = write(1, 0, if kind == "boost" { 500 } else { 600 });
        let last = models[0].with_extension("last.json");
        std::fs::copy(&models[0], &last).unwrap();
        let more = if kind == "boost" { &["--rounds", "3"][..] } else { &[] };
        let next = run(&[&["--from", last.to_str().unwrap()], more].concat(), &files);
        assert_eq!(trees(&next), count + 3 * usize::from(kind == "boost"));
        let (card, _) =
            run_script(&format!("quorate card {}", models[0].display()), last.parent().unwrap());
        assert_eq!(card.contains("- Trees: 7\n"), kind == "boost", "{card}");
        let has_warning = card.contains("can rebuild the rows of a rare class");
        assert_eq!(has_warning, kind == "boost", "{card}");
        assert_ne!(first["model_hash"], next["model_hash"]);
        assert_eq!(first["state"]["moments"], next["state"]["moments"]);
    }
}

#[test]
fn an_inferred_schema_in_json_quotes_no_single_cell() {
    let folder = tempfile::tempdir().unwrap();
    let row = |row: usize| {
        let class = if row == 7 { "rare-class" } else { ["a", "b"][row % 2] };
        format!("2026-03-01 {:02}:47 IST,{}.5,{class}\n", row % 24, row % 7)
    };
    let rows: String = (0..60).map(row).collect();
    std::fs::write(folder.path().join("rows.csv"), format!("at,amount,y\n{rows}")).unwrap();
    let (sent, warnings) =
        run_script("quorate schema infer --exact rows.csv --target y --json", folder.path());
    assert!(sent.contains("column at is left out"), "{sent}");
    assert!(!sent.contains(":47") && !sent.contains("rare-class"), "{sent}");
    assert!(warnings.contains("rare-class"), "{warnings}");
}

#[test]
fn the_monthly_script_trains_each_month_in_its_own_job_and_stops_at_a_faulty_export() {
    let world = sealed_models::start();
    let write = |bank: usize, month: usize, rows: usize, edit: fn(usize, &mut [String; 3])| {
        let row = |row: usize| {
            let [amount, fee] = [37, 101].map(|step| (row * step + 7 * bank + month) % 997);
            let mut cells = [amount, fee, usize::from(amount > 800)].map(|cell| cell.to_string());
            edit(row, &mut cells);
            cells.join(",") + "\n"
        };
        let rows: String = (0..rows).map(row).collect();
        world.write(&format!("bank-{bank}/{month}.csv"), &format!("amount,fee,fraud\n{rows}"));
    };
    for (bank, name) in sealed_models::BANKS.into_iter().enumerate() {
        std::fs::create_dir(world.path(name)).unwrap();
        std::fs::copy(world.path(&format!("{name}.toml")), world.path(name).join("party.toml"))
            .unwrap();
        (1..=2).for_each(|month| write(bank, month, 600, |_, _| ()));
    }
    world.write("s.toml", &world.run("schema infer --exact bank-0/1.csv --target fraud"));
    let (folder, aggregator) = (world.path(""), world.aggregator_url.as_ref().unwrap());
    let run = |script: &str| {
        let start = format!(
            "export DATES= QUORATE_AGGREGATOR={aggregator}
            month() (cd bank-$1; cp ../s.toml schema.toml; '{}/../docs/examples/monthly.sh' $2 >log 2>&1; echo $?)
            set +e",
            env!("CARGO_MANIFEST_DIR")
        );
        run_script(&format!("{start}\n{script}"), &folder).0.replace('\n', "")
    };
    let read = |name: &str| std::fs::read_to_string(folder.join("bank-0").join(name)).unwrap();
    let last_line = || read("log").lines().last().unwrap_or_default().to_owned();
    // The older job is the later month's. The first month's job lacks a fourth bank, and is replaced.
    let flags = "--train s.toml --sealed --rounds 8 --title";
    sealed_models::create(&world, &format!("{flags} 2 --parties 3"));
    let job = sealed_models::create(&world, &format!("{flags} 1 --parties 4"));
    let replace = format!(
        "until grep -qs '3 of 4 parties' bank-0/log; do sleep 0.2; done
        quorate job cancel {job} >log; quorate job create {flags} 1 --parties 3 >log"
    );
    // A bank without a model is checked too.
    let first = read("1.csv");
    write(0, 1, 600, |_, cells| cells[1] += "000");
    assert_eq!(run("month 0 1"), "3");
    assert!(last_line().contains("column fee: its numbers are typically"), "{}", read("log"));
    write(0, 1, 600, |_, cells| cells[1].clear());
    assert_eq!(run("month 0 1"), "3");
    assert!(last_line().contains("column fee: it is empty"), "{}", read("log"));
    world.write("bank-0/1.csv", &first);
    for (month, analyst) in [(1, replace.as_str()), (2, "")] {
        let all = format!("for bank in 0 1 2; do month $bank {month} & done\n{analyst}\nwait");
        assert_eq!(run(&all), "000", "{}", read("log"));
        let title = ModelFile::read(&folder.join("bank-0/live.json")).unwrap().title;
        assert_eq!(title, month.to_string());
    }
    let live = read("live.json");
    let ends = |month: usize, status: &str, said: &str| {
        assert_eq!(run(&format!("month 0 {month}")), status, "{}", read("log"));
        assert!(last_line().contains(said), "{}", read("log"));
    };
    ends(1, "1", "later than 1");
    // A repetition that has no result must not pass for the job before it.
    let repeated = sealed_models::create(&world, &format!("{flags} 2 --parties 3"));
    world.run(&format!("job cancel {repeated}"));
    let waits = "cd bank-0; rm log; quorate party --config party.toml --data 2.csv --job-title 2 >log 2>&1 &
        until grep -qs 'needs a new job' log; do kill -0 $! || exit 1; sleep 0.2; done; kill $!; wait";
    run(waits);
    assert!(last_line().contains("It was waiting: \"2\" needs a new job"), "{}", read("log"));
    ends(2, "0", "");
    sealed_models::create(&world, &format!("{flags} 3 --parties 3"));
    world.write("bank-0/3.csv", &read("2.csv"));
    ends(3, "1", "the rows are those of the last accepted export");
    write(0, 2, 599, |_, _| ());
    world.write("bank-0/3.csv", &read("2.csv"));
    assert_eq!(run("DATES=2026; month 0 3"), "1");
    assert!(read("log").contains("no date like 2026"));
    ends(3, "1", "599 rows were already supplied as data set \"2\"");
    let twice: String = first.lines().skip(1).take(60).map(|line| format!("{line}\n")).collect();
    world.write("bank-0/3.csv", &format!("{first}{twice}"));
    ends(3, "3", "60 of 660 rows repeat an earlier row, the first in line 602");
    write(0, 3, 600, |row, cells| cells[2].truncate(row % 4));
    ends(3, "3", "150 of 600 rows have no label");
    world
        .run("model evaluate bank-0/live.json bank-0/3.csv --check --max-unusable-share fraud=0.3");
    write(0, 3, 600, |_, cells| cells[2] = "0".into());
    ends(3, "1", "no row of the class \"1\"");
    write(0, 3, 600, |row, cells| cells[2] += ["x", ""][(row % 20).min(1)]);
    ends(3, "1", "has 30 unknown labels such as \"0x\" in line 2");
    write(0, 3, 600, |row, cells| cells[2].truncate(row % 2));
    ends(3, "3", "300 of 600 rows have no label");
    write(0, 3, 600, |row, cells| cells[1].truncate(3 * (row % 2)));
    ends(3, "1", "column fee: 50 % of the values are missing, but at most 0 %");
    write(0, 3, 190, |_, _| ());
    ends(3, "3", "the month has 190 rows, but the most similar other month has 600");
    write(0, 3, 600, |_, cells| cells[1].truncate(2));
    ends(3, "3", "column fee: its numbers are typically");
    assert!(read("live.json") == live);

    write(0, 3, 600, |_, cells| cells[1].clear());
    let predict = "predict bank-0/live.json bank-0/3.csv --max-unusable-share 0.1";
    assert!(world.fail(predict).contains(r#"(--max-unusable-share "fee=1.00")"#));
    assert_eq!(world.run(&format!("{predict} --max-unusable-share Fee=1")).lines().count(), 601);
    let same = "model evaluate bank-0/live.json bank-0/1.csv --against bank-0/live.json --check";
    assert_eq!(world.attempt(same).status.code(), Some(3));
}

#[test]
fn spellings_of_labels_agree_and_a_target_of_counts_can_be_a_number() {
    let folder = tempfile::tempdir().unwrap();
    for (name, labels) in [("a", ["0", "1"]), ("b", ["False", "True"]), ("c", ["f", "t"])] {
        let row = |row: usize| {
            format!("{},{},{}\n", row % 97, row % 40, labels[usize::from(row.is_multiple_of(9))])
        };
        let rows = format!("x,days,y\n{}", String::from_iter((0..800).map(row)));
        std::fs::write(folder.path().join(format!("{name}.csv")), rows).unwrap();
    }
    let run = |script: &str| run_script(script, folder.path());
    run(
        "for bank in a b c; do quorate schema infer --exact $bank.csv --target y --positive TRUE >$bank.toml; done",
    );
    for order in ["a.toml b.toml c.toml", "c.toml b.toml a.toml"] {
        let (_, said) = run(&format!("quorate schema check {order}"));
        assert!(!said.contains("warning"), "{said}");
    }
    let (schema, said) = run("quorate schema infer --exact a.csv --target days");
    assert!(schema.contains("classes") && said.contains("add --numeric days"), "{said}");
    let (schema, _) = run("quorate schema infer --exact a.csv --target days --numeric days");
    assert!(schema.contains("target_range = { min = 0, max = 64 }"), "{schema}");
    let (_, said) = run("quorate schema infer --exact a.csv --target days --categorical days");
    assert!(!said.contains("--numeric"), "{said}");
}

#[test]
fn a_unit_is_doubted_by_firm_medians_only() {
    let folder = tempfile::tempdir().unwrap();
    for (bank, (rows, factor)) in [(9000, 1), (4000, 1), (900, 100)].into_iter().enumerate() {
        // The largest values of a sparse column grow with the table.
        let sparse = |row: u64| if row.is_multiple_of(250) { 1 + row * row / 1000 } else { 0 };
        let row = |row: u64| format!("{},{},{}\n", sparse(row), factor * (1 + row % 97), row % 2);
        let rows = format!("sparse,amount,y\n{}", String::from_iter((0..rows).map(row)));
        std::fs::write(folder.path().join(format!("{bank}.csv")), rows).unwrap();
    }
    let script = "for bank in 0 1 2; do quorate schema infer --exact $bank.csv --target y >$bank.toml; done; ! quorate schema check ?.toml";
    let (_, said) = run_script(script, folder.path());
    assert!(said.contains("units.amount = 0.01") && !said.contains("units.sparse"), "{said}");
}

#[test]
fn schema_files_with_equal_names_are_named_with_their_folders() {
    let folder = tempfile::tempdir().unwrap();
    let script = "for bank in a b; do mkdir $bank
        echo \"target = 'y'\nclasses = ['0', '$bank']\ncolumns = [{ name = 'x', kind.numeric = { min = 0, max = 8 } }]\" >$bank/schema.toml
        done; ! quorate schema check a/schema.toml b/schema.toml";
    let (_, said) = run_script(script, folder.path());
    assert!(said.contains("/schema.toml: "), "{said}");
}
