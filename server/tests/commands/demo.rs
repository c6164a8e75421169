//! The demo as its users run it: a process, its output and its files.

use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Command, Output, Stdio};

use quorate_client::table::Table;
use serde_json::{Value, json};

fn quorate(arguments: &[&str]) -> Output {
    super::quorate().args(arguments).output().unwrap()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn read(path: &Path) -> Value {
    serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap()
}

#[test]
fn a_demo_on_awkward_data_survives_its_faults_and_equals_training_in_the_clear() {
    let folder = tempfile::tempdir().unwrap();
    let (out, copy) = (folder.path().join("out"), folder.path().join("summary.json"));
    let (out_text, copy_text) = (out.to_str().unwrap(), copy.to_str().unwrap());
    let done = quorate(&[
        "demo", "--check", "--data", "tricky", "--rounds", "40", "--seed", "3", "--out", out_text,
        "--json", copy_text,
    ]);
    let printed = text(&done.stdout);
    assert!(done.status.success(), "{printed}\n{}", text(&done.stderr));
    let fault = ["joins late", "drops out", "returns", "is killed"];
    assert!(fault.iter().all(|fault| printed.contains(fault)), "{printed}");
    let summary = read(&copy);
    assert_eq!(summary, read(&out.join("demo.json")));
    assert_eq!(summary["rounds"], 41);
    assert_eq!(summary["model_hash"], summary["plain_model_hash"]);
    assert!(summary["bytes_up"].as_u64().unwrap() > 0);
    let page = std::fs::read_to_string(out.join("report.html")).unwrap();
    assert!(page.contains(summary["model_hash"].as_str().unwrap()));

    // The comparison can fail: the same data with another recorded set gives another model.
    let config = out.join("plain.json");
    let plain = || text(&quorate(&["plain", "--config", config.to_str().unwrap()]).stdout);
    assert!(plain().contains(summary["model_hash"].as_str().unwrap()));
    let sets_file = out.join("frozen.json");
    let mut sets = read(&sets_file);
    sets[12]["members"].as_array_mut().unwrap().pop();
    std::fs::write(&sets_file, sets.to_string()).unwrap();
    assert!(plain().starts_with("model hash "));
    assert!(!plain().contains(summary["model_hash"].as_str().unwrap()));
}

#[test]
fn the_demos_private_rules_beat_each_bank_and_equal_training_in_the_clear() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().join("out");
    let flags = "demo --check --model boost --rounds 30 --out";
    let done = quorate(&flags.split(' ').chain(out.to_str()).collect::<Vec<_>>());
    let printed = text(&done.stdout);
    assert!(done.status.success(), "{printed}\n{}", text(&done.stderr));
    for words in ["made to show a gain", "is private, with epsilon 4", "is killed", "rule 30"] {
        assert!(printed.contains(words), "{words}: {printed}");
    }
    let summary = read(&out.join("demo.json"));
    assert_eq!(summary["model_hash"], summary["plain_model_hash"]);
    let own_aucs = summary["own_aucs"].as_object().unwrap();
    let joint = summary["metric"].as_f64().unwrap();
    let beaten = own_aucs.values().filter(|own| own.as_f64().unwrap() + 0.03 < joint);
    assert_eq!(beaten.count(), 3, "{printed}");
}

#[test]
fn the_demos_exact_trees_need_their_name() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().join("out");
    let demo = |flags: &str| {
        let all = format!(
            "demo --check --no-faults --model boost --data tricky --parties 3 --rounds 2 {flags} --out"
        );
        quorate(&all.split(' ').chain(out.to_str()).collect::<Vec<_>>())
    };
    let said = text(&demo("--scheme ddh-mcfe").stderr);
    assert!(said.contains("--exact, with which results can show single rows"), "{said}");
    let done = demo("--exact");
    let printed = text(&done.stdout);
    assert!(
        done.status.success() && printed.contains("the job is exact"),
        "{printed}\n{}",
        text(&done.stderr)
    );
}

#[test]
fn the_demos_sealed_trees_survive_its_faults_and_equal_training_in_the_clear() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().join("out");
    let flags = "demo --check --model boost --sealed --parties 3 --rounds 4 --out";
    let done = quorate(&flags.split(' ').chain(out.to_str()).collect::<Vec<_>>());
    let printed = text(&done.stdout);
    assert!(done.status.success(), "{printed}\n{}", text(&done.stderr));
    assert!(printed.contains("the job is sealed") && printed.contains("is killed"), "{printed}");
    let summary = read(&out.join("demo.json"));
    assert_eq!(summary["model_hash"], summary["plain_model_hash"]);
    let page = std::fs::read_to_string(out.join("report.html")).unwrap();
    let own_aucs = summary["own_aucs"].as_object().unwrap();
    assert_eq!(own_aucs.len(), 3);
    for (bank, auc) in own_aucs {
        let auc = format!("{:.4}", auc.as_f64().unwrap());
        assert!(
            printed.contains(&format!("{bank} alone {auc}")) && page.contains(&auc),
            "{printed}"
        );
    }

    // The comparison can fail: without one bank's rows the trees differ.
    let file = out.join("plain.json");
    let mut config = read(&file);
    config["parties"].as_array_mut().unwrap().pop();
    std::fs::write(&file, config.to_string()).unwrap();
    let plain = text(&quorate(&["plain", "--config", file.to_str().unwrap()]).stdout);
    assert!(plain.starts_with("model hash "), "{plain}");
    assert!(!plain.contains(summary["model_hash"].as_str().unwrap()));
}

#[test]
fn an_installed_binary_needs_no_file_beside_it() {
    let folder = tempfile::tempdir().unwrap();
    let (here, nothing) = (folder.path().join("here"), folder.path().join("nothing"));
    std::fs::create_dir(&here).unwrap();
    std::fs::create_dir(&nothing).unwrap();
    let quorate = |arguments: &[&str]| {
        let mut command = super::quorate();
        command.arg("demo").args(arguments).current_dir(&here).env("QUORATE_DATA", &nothing);
        command.output().unwrap()
    };
    let done = quorate(&["--check", "--no-faults", "--rounds", "3", "--seed", "2"]);
    let printed = text(&done.stdout);
    assert!(done.status.success(), "{printed}\n{}", text(&done.stderr));
    assert!(printed.contains("generated from seed 2"), "{printed}");
    let out = here.join("demo-out");
    let summary = read(&out.join("demo.json"));
    assert_eq!((&summary["data_seed"], &summary["target"]), (&json!(2), &json!("default")));
    assert_eq!(summary["model_hash"], summary["plain_model_hash"]);
    let table = Table::read(Path::new(summary["data_file"].as_str().unwrap())).unwrap();
    assert_eq!(table.rows(), 24_000);
    let page = std::fs::read_to_string(out.join("report.html")).unwrap();
    assert!(page.contains("generated from seed 2"));

    // A data set that was asked for is never replaced by another.
    let cases: [&[&str]; 3] = [
        &["--data", "credit_default"],
        &["--vertical", "--data", "adult"],
        &["--protocol", "threshold", "--data", "nursery"],
    ];
    for arguments in cases {
        let done = quorate(arguments);
        let said = text(&done.stderr);
        let advice = ["--data FILE.csv", "QUORATE_DATA", "--data credit_portfolio"];
        assert!(!done.status.success() && advice.iter().all(|word| said.contains(word)), "{said}");
    }
    assert!(out.join("report.html").is_file());
}

#[test]
fn mistakes_are_answered_with_what_to_do() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().join("out");
    let foreign = folder.path().to_str().unwrap();
    std::fs::write(folder.path().join("own.csv"), "a,b\n1,x\n2,y\n").unwrap();
    let own = folder.path().join("own.csv");
    let own = own.to_str().unwrap();
    let below = format!("{own}/out");
    let cases: [(&[&str], &str); 8] = [
        (&["--parties", "2"], "--parties must be at least 3"),
        (&["--data", "nowhere"], "--data FILE.csv"),
        (&["--data", own], "--target COLUMN"),
        (&["--data", own, "--target", "b"], "too few"),
        (&["--scheme", "rot13"], "ddh-mcfe"),
        (&["--out", foreign], "remove it, or choose another folder with --out"),
        (&["--out", &below], "; choose another folder with --out"),
        (&["--json", &below], "cannot write the --json file"),
    ];
    for (arguments, advice) in cases {
        let mut all = vec!["demo", "--data", "tricky", "--out", out.to_str().unwrap()];
        // The last of a repeated option would be an error: leave out what the case gives.
        for option in arguments.iter().step_by(2) {
            if let Some(place) = all.iter().position(|word| word == option) {
                all.drain(place..place + 2);
            }
        }
        all.extend_from_slice(arguments);
        let done = quorate(&all);
        let said = text(&done.stderr);
        assert!(!done.status.success() && said.contains(advice), "{arguments:?}: {said}");
    }
}

#[test]
fn an_interrupted_demo_leaves_no_process_behind() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().join("out");
    let mut demo = super::quorate()
        .args(["demo", "--data", "tricky", "--rounds", "1000", "--out"])
        .arg(&out)
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(demo.stdout.take().unwrap()).lines();
    assert!(lines.any(|line| line.unwrap().contains("run on loopback")));
    let log = std::fs::read_to_string(out.join("aggregator/log.txt")).unwrap();
    let address = quorate_tests::testbed::find_address(&log).unwrap();
    assert!(std::net::TcpStream::connect(address).is_ok());
    let pid = demo.id().to_string();
    assert!(Command::new("kill").args(["-TERM", &pid]).status().unwrap().success());
    assert!(!demo.wait().unwrap().success());
    let mut said = String::new();
    demo.stderr.take().unwrap().read_to_string(&mut said).unwrap();
    assert!(said.contains("interrupted"), "{said}");
    assert!(std::net::TcpStream::connect(address).is_err());
}

/// The first `rows` rows of `nursery`, as a file in `folder`.
fn nursery(folder: &Path, rows: usize) -> String {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("../data/nursery.csv.gz");
    let table = Table::read(&source).unwrap();
    let columns = || 0..table.header().len();
    let row = |row| columns().map(|column| table.text(row, column)).collect::<Vec<_>>().join(",");
    let lines: Vec<String> =
        std::iter::once(table.header().join(",")).chain((0..rows).map(row)).collect();
    let file = folder.join("places.csv");
    std::fs::write(&file, lines.join("\n")).unwrap();
    file.to_str().unwrap().to_owned()
}

#[test]
fn a_threshold_demo_opens_the_sums_that_it_simulates() {
    let folder = tempfile::tempdir().unwrap();
    let data = nursery(folder.path(), 1500);
    let (out, copy) = (folder.path().join("out"), folder.path().join("summary.json"));
    let done = quorate(&[
        "demo",
        "--protocol",
        "threshold",
        "--model",
        "id3",
        "--data",
        &data,
        "--target",
        "rank",
        "--parties",
        "4",
        "--rounds",
        "2",
        "--seeds",
        "2",
        "--epsilon",
        "0.25",
        "--scheme",
        "elgamal",
        "--no-sweep",
        "--json",
        copy.to_str().unwrap(),
        "--out",
        out.to_str().unwrap(),
    ]);
    let printed = text(&done.stdout);
    assert!(done.status.success(), "{printed}\n{}", text(&done.stderr));
    let summary = read(&copy);
    assert_eq!(summary, read(&out.join("demo.json")));
    let real = &summary["real_run"];
    assert_eq!((&real["sums_equal"], &real["difference"]), (&json!(true), &Value::Null));
    assert_eq!(real["model_hash"], real["simulated_model_hash"]);
    assert!(printed.contains(real["model_hash"].as_str().unwrap()), "{printed}");
    assert_eq!(
        (&real["rounds"], &real["holders"], &real["needed"]),
        (&json!(2), &json!(3), &json!(2))
    );
    let round = &real["table"][1];
    assert_eq!((&round["members"], &round["opened_by"][0]), (&json!(4), &json!("authority-a")));
    assert!(round["opened_by"].as_array().unwrap().len() >= 3, "{round}");
    // What the authority's ledger shows is what the rounds were said to cost: at most the epsilon.
    let number = |value: &Value| value.as_f64().unwrap();
    assert!((number(&real["rho_spent"]) - number(&summary["rho"])).abs() < 1e-9);
    let spent = number(&real["epsilon_spent"]);
    assert!(spent <= 0.25 && spent > 0.2499, "{spent}");
    assert_eq!((&summary["h"], &summary["simulated"]), (&json!(2), &json!(true)));
    assert_eq!(
        (&summary["metric_name"], &summary["scheme"]),
        (&json!("macro-F1"), &json!("elgamal"))
    );
    let seeds = summary["seeds"].as_array().unwrap();
    assert_eq!((&seeds[0]["seed"], &seeds[1]["seed"], seeds.len()), (&json!(0), &json!(1), 2));
    let regimes =
        ["metric", "metric_no_privacy", "metric_central_dp", "metric_local_dp", "metric_alone"];
    for regime in regimes {
        let mean = (number(&seeds[0][regime]) + number(&seeds[1][regime])) / 2.0;
        assert!((number(&summary[regime]) - mean).abs() < 1e-12, "{regime}");
        assert!(summary["spread"][regime].is_number() && summary["accuracy"][regime].is_number());
    }
    // Noise moves the model; without it there is one for all seeds.
    assert_ne!(summary["metric"], summary["metric_no_privacy"]);
    assert_eq!(summary["spread"]["metric_no_privacy"], json!(0.0));
    assert_eq!(
        (&summary["sweep_by_epsilon"], &summary["further_real_runs"]),
        (&json!([]), &json!([]))
    );
    let page = std::fs::read_to_string(out.join("report.html")).unwrap();
    assert!(page.contains("equal those of the simulated run"));
    assert!(out.join("elgamal/party-3/log.txt").is_file());
    assert!(!out.join("elgamal/party-3/store").exists());
}

#[test]
fn a_vertical_demo_survives_its_faults_and_equals_training_on_the_joined_rows() {
    let folder = tempfile::tempdir().unwrap();
    let (out, copy) = (folder.path().join("out"), folder.path().join("summary.json"));
    let done = quorate(&[
        "demo",
        "--vertical",
        "--data",
        "ionosphere",
        "--epochs",
        "2",
        "--label-epsilon",
        "8",
        "--fold",
        "1",
        "--json",
        copy.to_str().unwrap(),
        "--out",
        out.to_str().unwrap(),
    ]);
    let printed = text(&done.stdout);
    let summary = read(&copy);
    assert!(done.status.success(), "{printed}\n{}", text(&done.stderr));
    assert_eq!(summary, read(&out.join("demo.json")));
    assert_eq!(summary["model_hash"], summary["plain_model_hash"]);
    let hash = summary["model_hash"].as_str().unwrap();
    assert!(printed.contains(hash), "{printed}");
    let faults = summary["faults"].as_array().unwrap();
    let victims: Vec<&str> =
        faults.iter().map(|fault| fault.as_str().unwrap().split(' ').next().unwrap()).collect();
    assert_eq!(victims, ["antenna-c", "aggregator", "antenna-a"]);
    // The figures are those of the scores that the services have returned.
    let scores = Table::read(&out.join("antenna-a/scores.csv")).unwrap();
    assert_eq!(summary["comparison"]["rows"], scores.rows());
    let sum: f64 = (0..scores.rows()).map(|row| scores.text(row, 1).parse::<f64>().unwrap()).sum();
    let mean_score = summary["comparison"]["mean_score"].as_f64().unwrap();
    assert!((mean_score - sum / scores.rows() as f64).abs() < 1e-6, "{summary}");
    let page = std::fs::read_to_string(out.join("report.html")).unwrap();
    assert!(
        page.contains(&format!("equal, bit for bit: {hash}")) && page.contains("AP joint"),
        "{page}"
    );
    assert!(!out.join("antenna-b/store").exists());

    // The job's file is one that `quorate job create` takes, and the comparison can fail: another seed
    // of one batch's label noise gives another model, another row is noticed.
    let job = std::fs::read_to_string(out.join("job.toml")).unwrap();
    assert!(job.contains("[[vertical.blocks]]"), "{job}");
    let config = out.join("plain.json");
    let plain = || quorate(&["plain", "--config", config.to_str().unwrap()]);
    assert_eq!(text(&plain().stdout).trim(), format!("model hash {hash}"));
    let file = out.join("antenna-a/replay.json");
    let replay = read(&file);
    let mut changed = replay.clone();
    changed["noise"][1][2] = json!("00".repeat(32));
    std::fs::write(&file, changed.to_string()).unwrap();
    let other = text(&plain().stdout);
    assert!(other.starts_with("model hash ") && !other.contains(hash), "{other}");
    let mut changed = replay.clone();
    changed["rows"].as_array_mut().unwrap().pop();
    std::fs::write(&file, changed.to_string()).unwrap();
    assert!(text(&plain().stderr).contains("do not match a join"));
}

#[test]
fn a_vertical_demo_of_trees_beats_the_label_holder_alone() {
    let folder = tempfile::tempdir().unwrap();
    let (data, out) = (folder.path().join("own.csv"), folder.path().join("out"));
    let line = |row: u32| {
        let [a, b, c] = [97, 89, 83].map(|modulus| row * 37 % modulus);
        format!("row-{row},{a},{b},{c},{}\n", u8::from(a + b + c > 133))
    };
    let rows: String = (0..1000).map(line).collect();
    std::fs::write(&data, format!("id,a,b,c,y\n{rows}")).unwrap();
    let paths = ["--data", data.to_str().unwrap(), "--out", out.to_str().unwrap()];
    let flags =
        "demo --vertical --model boost --target y --blocks a;b;c --label-epsilon 8 --no-faults";
    let done = quorate(&flags.split(' ').chain(paths).collect::<Vec<_>>());
    assert!(done.status.success(), "{}\n{}", text(&done.stdout), text(&done.stderr));
    let summary = read(&out.join("demo.json"));
    let auc = |model: &str| summary["comparison"][model]["auc"].as_f64().unwrap();
    assert!(auc("joint") > auc("own") + 0.05, "{summary}");
}

#[test]
fn a_payments_demo_equals_counting_and_scoring_in_the_clear() {
    let folder = tempfile::tempdir().unwrap();
    let (out, copy) = (folder.path().join("out"), folder.path().join("summary.json"));
    let (out_text, copy_text) = (out.to_str().unwrap(), copy.to_str().unwrap());
    let done = quorate(&[
        "demo",
        "--protocol",
        "pv4fad",
        "--banks",
        "3",
        "--rows",
        "900",
        "--seed",
        "2",
        "--no-faults",
        "--out",
        out_text,
        "--json",
        copy_text,
    ]);
    let printed = text(&done.stdout);
    assert!(done.status.success(), "{printed}\n{}", text(&done.stderr));
    let summary = read(&copy);
    assert_eq!(summary, read(&out.join("demo.json")));
    assert_eq!(summary["faults"], json!([]));
    let hash = summary["model_hash"].as_str().unwrap();
    assert_eq!(summary["plain_model_hash"], hash);
    let scores = Table::read(&out.join("network/scores.csv")).unwrap();
    assert_eq!(summary["comparison"]["rows"], scores.rows());
    let page = std::fs::read_to_string(out.join("report.html")).unwrap();
    assert!(page.contains(&format!("equal, bit for bit: {hash}")), "{page}");

    // The comparison can fail: no row counts, another bank's accounts.
    let config = out.join("plain.json");
    let plain = || text(&quorate(&["plain", "--config", config.to_str().unwrap()]).stdout);
    assert_eq!(plain().trim(), format!("model hash {hash}"));
    let file = out.join("network/replay.json");
    let mut replay = read(&file);
    let before = replay.to_string();
    replay["counted"].as_array_mut().unwrap().iter_mut().for_each(|own| *own = json!(false));
    std::fs::write(&file, replay.to_string()).unwrap();
    assert!(plain().starts_with("model hash ") && !plain().contains(hash));
    std::fs::write(&file, before).unwrap();
    std::fs::copy(out.join("bank02/data.csv"), out.join("bank01/data.csv")).unwrap();
    assert!(plain().starts_with("model hash ") && !plain().contains(hash));
}

#[test]
fn options_of_the_protocols_are_told_apart() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().join("out");
    let threshold = ["--protocol", "threshold"];
    let alone: &[&str] = &[];
    let vertical = ["--vertical"];
    let payments = ["--protocol", "pv4fad"];
    let cases: [(&[&str], &[&str], &str); 28] = [
        (alone, &["--sealed"], "add --model boost"),
        (&vertical, &["--exact"], "only one protection"),
        (&payments, &["--banks", "2"], "--banks must be at least 3"),
        (&payments, &["--parties", "4"], "use --banks"),
        (&payments, &["--data", "x.csv"], "generates its payments"),
        (&payments, &["--rows", "10"], "rows"),
        (alone, &["--banks", "4"], "add --protocol pv4fad"),
        (alone, &["--blocks", "a;b;c"], "--blocks does not apply to this protocol: add --vertical"),
        (alone, &["--model", "taylor"], "need --vertical"),
        (&threshold, &["--labels-visible"], "use --vertical instead"),
        (&vertical, &["--rounds", "3"], "use --epochs"),
        (&vertical, &["--scheme", "pad"], "one scheme"),
        (&vertical, &["--epsilon", "1"], "--label-epsilon"),
        (&vertical, &["--model", "mlp"], "remove --vertical"),
        (&vertical, &["--parties", "2"], "needs at least 3 parties"),
        (&vertical, &["--blocks", "age;sex;nothing"], "matches no unassigned feature"),
        (&vertical, &["--label-epsilon", "0"], "labels.epsilon"),
        (alone, &["--static-features"], "add --vertical"),
        (alone, &["--model", "id3"], "need --protocol threshold"),
        (alone, &["--epsilon", "1"], "--epsilon does not apply"),
        (alone, &["--no-sweep"], "--no-sweep does not apply"),
        (&threshold, &["--model", "mlp"], "supports id3, svm and nn"),
        (&threshold, &["--check"], "--check does not apply"),
        (&threshold, &["--no-faults"], "--no-faults does not apply"),
        (&threshold, &["--scheme", "pad"], "elgamal and paillier"),
        (&threshold, &["--parties", "2"], "--parties must be at least 3"),
        (&threshold, &["--seeds", "0"], "--seeds must be at least 1"),
        (&threshold, &["--epsilon", "0"], "epsilon must be within"),
    ];
    for (protocol, arguments, advice) in cases {
        let all = [&["demo", "--out", out.to_str().unwrap()], protocol, arguments].concat();
        let done = quorate(&all);
        let said = text(&done.stderr);
        assert!(!done.status.success() && said.contains(advice), "{arguments:?}: {said}");
    }
}
