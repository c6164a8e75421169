//! Runs the commands of `docs/verify.md` on a real deployment, and follows the logs through a restore.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::Path;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate_client::store::{DATABASE, Store};
use quorate_tests::testbed::wait_for_unlock;
use serde_json::Value;

use super::{ChildProcess, ProcessDeployment, isolated_command, test_program, text};

const MANUAL: &str = include_str!("../../../docs/verify.md");
const NOISE: &str = "rounds = 2\nmax_abs = 1000\n[privacy]\ndata_set = \"accounts\"\nepsilon = 3.0\ndelta = 1e-6\n\
    clip = 10.0\nnoise_multiplier = 8.0\n";

fn list_blocks(language: &str) -> Vec<&'static str> {
    let fence = format!("\n```{language}\n");
    MANUAL.split(fence.as_str()).skip(1).map(|rest| rest.split_once("\n```").unwrap().0).collect()
}

fn run_shell(world: &ProcessDeployment, script: &str) -> String {
    let folder = Path::new(test_program()).parent().unwrap().display();
    let path = format!("{folder}:{}", std::env::var("PATH").unwrap_or_default());
    let mut shell = isolated_command("sh");
    let done = shell
        .args(["-e", "-c", script])
        .current_dir(world.folder())
        .env("PATH", path)
        .output()
        .unwrap();
    assert!(done.status.success(), "{script}\n{}{}", text(&done.stdout), text(&done.stderr));
    text(&done.stdout)
}

pub(super) fn run_job(world: &ProcessDeployment, title: &str) -> String {
    let (job, data) =
        (world.create_sum(title, 3, NOISE), world.write("data.csv", "1,2,3\n4,5,6\n"));
    world.finish_noisy_job(&job, ["bank-1", "bank-2", "bank-3"], &data, title);
    job
}

/// Returns the exit status, and the check of each finding.
fn verify(world: &ProcessDeployment) -> (i32, Vec<String>, Value) {
    let done = world.attempt("verify logs --policy policy.txt --store bank-1 --json");
    let report: Value = serde_json::from_slice(&done.stdout).unwrap();
    let findings = report["findings"].as_array().unwrap().iter();
    let mut checks: Vec<String> =
        findings.map(|own| own["check"].as_str().unwrap().to_owned()).collect();
    checks.dedup();
    (done.status.code().unwrap(), checks, report)
}

#[test]
fn the_manual_answers_an_auditors_four_questions() {
    let mut world = ProcessDeployment::start();
    run_job(&world, "totals");
    world.until(|| world.run("log receipt 2 --store auth-1").contains("/bank-3"));
    world.close("auth-1");
    world.write("anna", &world.run("token create anna --role operator --store auth-1"));
    world.run("party remove bank-3 --token anna");
    let printed: String =
        list_blocks("sh").into_iter().map(|block| run_shell(&world, block)).collect();
    for line in list_blocks("text")[0].lines() {
        assert!(printed.lines().any(|own| own == line), "{line}\n{printed}");
    }
    let is_removal = |line: &str| {
        line.split_whitespace().skip(1).take(3).eq(["party.removed", "bank-3", "anna"])
    };
    assert!(printed.lines().any(is_removal), "{printed}");
    assert!(
        std::fs::read_to_string(world.path("report.html"))
            .unwrap()
            .contains("<td>party.removed</td>")
    );
    assert_eq!(std::fs::read(world.path("event-1.cose")).unwrap()[..2], [0xd2, 0x84]);

    world.run("log export --token anna --out auth-1.json --with-sets");
    world.write("eve", &world.run("token create eve --role observer --store auth-1"));
    assert!(world.fail("log export --token eve --out - --with-sets").contains("only an operator"));
    for store in ["agg", "auth-1"] {
        let receipt = world.run(&format!("log receipt 2 --store {store}"));
        assert_eq!(receipt.lines().filter(|line| line.contains("/bank-")).count(), 3, "{receipt}");
    }

    world.kill_all();
    assert_eq!(verify(&world).0, 0);
    world.run("verify logs/aggregator auth-1.json --policy policy.txt");
    run_shell(&world, "head -c 100 auth-1.json >cut.json");
    assert_eq!(world.attempt("verify cut.json --policy policy.txt").status.code(), Some(3));
    for missing in ["logs --policy late.txt", "late --policy policy.txt"] {
        assert_eq!(world.attempt(&format!("verify {missing}")).status.code(), Some(2));
    }
    run_shell(&world, "mv logs/auth-1/sets sets");
    let (status, checks, _) = verify(&world);
    assert_eq!((status, checks), (2, vec!["E7".to_owned()]));
    run_shell(&world, "mv sets logs/auth-1/sets; sed -i s/anna/bert/ logs/auth-1/events");
    let (status, checks, report) = verify(&world);
    assert_eq!((status, checks), (3, vec!["E11".to_owned()]));
    assert_eq!(report["verdict"], "damaged");
    assert!(report["findings"][0]["detail"].as_str().unwrap().contains("logs/auth-1/events"));
    // No fault of the output changes the verdict.
    let mut command = isolated_command(test_program());
    command
        .args("verify logs --policy policy.txt --page no/page".split(' '))
        .current_dir(world.folder());
    assert_eq!(command.stdout(std::io::pipe().unwrap().1).output().unwrap().status.code(), Some(3));
    assert_eq!(
        command.stdout(std::fs::File::create("/dev/full").unwrap()).output().unwrap().status.code(),
        Some(3)
    );
    run_shell(&world, "truncate -s 100 policy.txt");
    assert_eq!(world.attempt("verify logs --policy policy.txt").status.code(), Some(3));
}

/// Runs a job with one round for each line of `values`.
fn run_average(world: &ProcessDeployment, scheme: &str, values: &str) -> String {
    let table = format!("[average]\ndim = 2\nrounds = {}\n", values.lines().count());
    world.write(
        "job.toml",
        &format!("title = 't'\nscheme = '{scheme}'\nmax_parties = 3\nquorum = 3\n{table}"),
    );
    let (job, data) = (world.run("job create job.toml"), world.write("data.csv", values));
    let spawn = |name| world.spawn(name, &data, &["--job", job.trim(), "--weight", "1"]);
    for mut bank in ["bank-1", "bank-2", "bank-3"].map(spawn) {
        assert!(bank.ends(), "{}", world.log("bank-1"));
    }
    job.trim().to_owned()
}

#[test]
fn a_reused_sum_is_provable_and_as_verified_as_it_was() {
    let world = ProcessDeployment::start();
    world.create("ready", 2, 1);
    for (scheme, values, verifiers) in [("pad", "0.1,0.2\n", 1), ("secagg-plus", "0.3,0.4\n", 0)] {
        run_average(&world, scheme, values);
        let job = run_average(&world, scheme, values);
        world.run(&format!("log export --store agg --out {scheme}"));
        world.run(&format!("log export --store auth-1 --with-sets --out {scheme}"));
        world.write("policy.txt", &world.run("log policy --store bank-1"));
        let report = world.run(&format!("verify {scheme} --policy policy.txt --job {job} --json"));
        let report: Value = serde_json::from_str(&report).unwrap();
        assert_eq!(report["jobs"][0]["verified_by"].as_array().unwrap().len(), verifiers);
    }
}

#[test]
fn a_job_with_tags_takes_no_sum_that_an_earlier_job_left_unverified() {
    let world = ProcessDeployment::start();
    world.create("ready", 2, 1);
    run_average(&world, "secagg-plus", "0.1,0.2\n");
    world.write(
        "job.toml",
        "title = 't'\nmax_parties = 3\nquorum = 3\n[average]\ndim = 2\nrounds = 1\n",
    );
    let (job, data) = (world.run("job create job.toml"), world.path("data.csv"));
    let spawn = |name| world.spawn(name, &data, &["--job", job.trim(), "--weight", "1"]);
    let mut banks = ["bank-1", "bank-2", "bank-3"].map(spawn);
    assert_eq!(banks.each_mut().map(ChildProcess::ends), [false; 3]);
    assert!(world.said("bank-1", "no party has verified"), "{}", world.log("bank-1"));
}

#[test]
fn a_job_that_was_never_approved_leaves_nothing_to_prove() {
    let mut world = ProcessDeployment::start();
    run_job(&world, "first");
    world.kill("auth-1");
    world.run(&format!("job cancel {}", world.create("cancelled", 3, 1)));
    world.resume("auth-1", "--store auth-1");
    run_job(&world, "later");
    for block in &list_blocks("sh")[..2] {
        run_shell(&world, block);
    }
    let (status, _, report) = verify(&world);
    assert_eq!(status, 0, "{report}");
    run_shell(&world, "rm -r logs/auth-1");
    assert_eq!(verify(&world).0, 2);
}

/// Returns a second job of two rounds, and its data. After joining it, `bank-1` has lowered its limit to one more round.
fn create_job_beyond_budget(world: &ProcessDeployment) -> (String, PathBuf) {
    let job = world.create_sum("fails", 3, NOISE);
    let data = world.write("other.csv", "7,8,9\n3,2,1\n");
    let joining = world.spawn("bank-1", &data, &["--job", &job]);
    world.until(|| world.said("bank-1", "of 3 parties are here"));
    drop(joining);
    world.run("party budget --store bank-1 --limit 1.05");
    (job, data)
}

#[test]
fn banks_that_leave_a_job_cosign_its_results() {
    let world = ProcessDeployment::start();
    run_job(&world, "totals");
    let (job, data) = create_job_beyond_budget(&world);
    let banks =
        ["bank-1", "bank-2", "bank-3"].map(|name| world.spawn(name, &data, &["--job", &job]));
    for mut bank in banks {
        assert!(!bank.ends());
    }
    let status = world.status(&job);
    assert_eq!(status["opened"], 1, "{status}");
    for block in &list_blocks("sh")[..2] {
        run_shell(&world, block);
    }
    let (_, checks, report) = verify(&world);
    assert!(!checks.contains(&"E1".to_owned()), "{report}");
}

#[test]
fn banks_continue_after_a_restore_and_the_auditor_sees_the_gap() {
    let mut world = ProcessDeployment::start();
    let first = run_job(&world, "first");
    world.kill("agg");
    run_shell(&world, "cp -a agg copy");
    world.resume("agg", "--store agg");
    let lost = run_job(&world, "lost");
    world.kill("agg");
    run_shell(&world, "rm -r agg; cp -a copy agg; quorate store restored --store agg");
    world.resume("agg", "--store agg");
    let later = run_job(&world, "later");
    for block in &list_blocks("sh")[..2] {
        run_shell(&world, block);
    }
    let (status, checks, report) = verify(&world);
    assert!(status == 2 && checks.contains(&"E14".to_owned()), "{report}");
    for log in report["logs"].as_array().unwrap() {
        assert_eq!(log["cosigners"].as_object().unwrap().len(), 3, "{log}");
    }
    let judge = |world: &ProcessDeployment, job: &String| {
        world
            .attempt(&format!("verify logs --policy policy.txt --job {job}"))
            .status
            .code()
            .unwrap()
    };
    assert_eq!([&first, &lost, &later].map(|job| judge(&world, job)), [0, 2, 0]);
}

#[test]
fn the_last_cosignature_waits_for_an_authority() {
    let mut world = ProcessDeployment::start();
    let (job, data) =
        (world.create_sum("totals", 3, NOISE), world.write("data.csv", "1,2,3\n4,5,6\n"));
    let gate = Arc::new(AtomicBool::new(true));
    world.aggregator = start_proxy(&world.aggregator, &gate, Fault::DropsCheckpoints);
    let names = ["bank-1", "bank-2", "bank-3"];
    let banks = names.map(|name| world.spawn(name, &data, &["--job", &job]));
    world.until(|| names.iter().all(|name| world.said(name, "cosigning the services' logs")));
    world.kill("auth-1");
    gate.store(false, Ordering::Relaxed);
    world.until(|| names.iter().all(|name| world.said(name, "its log cannot be cosigned")));
    world.resume("auth-1", "--store auth-1");
    assert!(banks.into_iter().all(|mut bank| bank.ends()));
    for block in &list_blocks("sh")[..2] {
        run_shell(&world, block);
    }
    assert_eq!(verify(&world).0, 0);
}

/// Replaces every occurrence of `old` by `new`, which has the same length.
fn replace_bytes(bytes: &mut [u8], old: &[u8], new: &[u8]) {
    while let Some(at) = bytes.windows(old.len()).position(|window| window == old) {
        bytes[at..at + old.len()].copy_from_slice(new);
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Fault {
    /// The services do not recognise the checkpoints in a party's query.
    HidesOrigins,
    /// A request for checkpoints breaks its connection.
    DropsCheckpoints,
}

/// Starts a proxy that has a fault while `hides` is set, and returns its URL.
fn start_proxy(upstream: &str, hides: &Arc<AtomicBool>, fault: Fault) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let (upstream, hides) = (upstream.trim_start_matches("http://").to_owned(), Arc::clone(hides));
    std::thread::spawn(move || {
        for client in listener.incoming().map_while(Result::ok) {
            let Ok(server) = TcpStream::connect(&upstream) else { continue };
            let back = (server.try_clone().unwrap(), client.try_clone().unwrap());
            for (mut from, mut to) in [back, (client, server)] {
                let hides = Arc::clone(&hides);
                std::thread::spawn(move || {
                    let mut buffer = vec![0; 1 << 16];
                    while let Ok(count @ 1..) = from.read(&mut buffer) {
                        let bytes = &mut buffer[..count];
                        if hides.load(Ordering::Relaxed) {
                            if fault == Fault::HidesOrigins {
                                replace_bytes(bytes, b"\"quorate/", b"\"unknown/");
                            } else if bytes.windows(12).any(|own| own == b"/checkpoints") {
                                break;
                            }
                        }
                        if to.write_all(bytes).is_err() {
                            break;
                        }
                    }
                    let _ = to.shutdown(Shutdown::Both);
                });
            }
        }
    });
    url
}

#[test]
fn missing_proofs_do_not_replace_the_error_of_a_bank_that_leaves() {
    let (mut world, hides) = (ProcessDeployment::start(), Arc::new(AtomicBool::new(false)));
    world.aggregator = start_proxy(&world.aggregator, &hides, Fault::HidesOrigins);
    run_job(&world, "totals");
    let (job, data) = create_job_beyond_budget(&world);
    hides.store(true, Ordering::Relaxed);
    let names = ["bank-1", "bank-2", "bank-3"];
    let flags = ["--job", &job, "--cosigned", "required"];
    for mut bank in names.map(|name| world.spawn(name, &data, &flags)) {
        assert!(!bank.ends());
    }
    let said = world.log("bank-1");
    assert!(said.contains("the services' logs are not confirmed"), "{said}");
    assert!(said.contains("BUDGET_SPENT") && !said.contains("LOG_UNSEEN"), "{said}");
}

/// Restarts a service with a changed time in the first entry of its log. The database file keeps its location.
fn edit_history(world: &mut ProcessDeployment, name: &str) {
    world.kill(name);
    let entry = tokio::runtime::Runtime::new().unwrap().block_on(async {
        let store = Store::open(&world.path(name)).await.unwrap();
        let entry = store.read_entries(0..1).await.unwrap().remove(0);
        store.close().await;
        entry
    });
    wait_for_unlock(&world.path(name));
    let (file, mut edited) = (world.path(name).join(DATABASE), entry.clone());
    edited[2] ^= 1;
    let mut bytes = std::fs::read(&file).unwrap();
    replace_bytes(&mut bytes, &entry, &edited);
    std::fs::write(file, bytes).unwrap();
    world.resume(name, &format!("--store {name}"));
}

#[test]
fn an_edited_history_makes_a_party_leave_or_its_service_stop() {
    let (mut world, hides) = (ProcessDeployment::start(), Arc::new(AtomicBool::new(false)));
    let proxy = start_proxy(&world.aggregator, &hides, Fault::HidesOrigins);
    let direct = std::mem::replace(&mut world.aggregator, proxy.clone());
    let job = run_job(&world, "totals");
    world.aggregator = direct;
    // A party that starts again on a finished job cosigns once more.
    let cosign = |world: &ProcessDeployment, mode: &str| {
        let done = world.attempt(&format!(
            "party --name bank-1 --store bank-1 --data data.csv --job {job} --aggregator {proxy} --authority {} --cosigned {mode} --retry-timeout 3",
            world.authority
        ));
        (done.status.success(), text(&done.stderr))
    };
    let assert_stays = |(has_succeeded, said): (bool, String)| assert!(has_succeeded, "{said}");
    assert_stays(cosign(&world, "required"));

    hides.store(true, Ordering::Relaxed);
    assert_stays(cosign(&world, "optional"));
    let (has_succeeded, said) = cosign(&world, "required");
    assert!(!has_succeeded && said.contains("LOG_UNSEEN"), "{said}");

    edit_history(&mut world, "agg");
    let (has_succeeded, said) = cosign(&world, "optional");
    assert!(!has_succeeded && said.contains("LOG_FORKED"), "{said}");
    let evidence =
        std::fs::read_to_string(world.path(&format!("bank-1/fork-{job:.12}.txt"))).unwrap();
    assert_eq!(evidence.lines().filter(|line| line.starts_with("quorate/")).count(), 2);

    hides.store(false, Ordering::Relaxed);
    assert_stays(cosign(&world, "optional"));
    world.until(|| world.said("agg", "start the aggregator again"));
    world.kill("agg");
    world.resume("agg", "--store agg");
    assert!(world.run("log --store agg").contains("store.restored"));

    edit_history(&mut world, "auth-1");
    world.until(|| {
        // The party fails if the authority has stopped already.
        cosign(&world, "optional");
        world.said("auth-1", "quorate authority recover")
    });
    world.kill("auth-1");
    let said = world.fail("authority --name auth-1 --listen 127.0.0.1:0 --store auth-1");
    assert!(said.contains("STORE_ROLLED_BACK") && said.contains("authority recover"), "{said}");
    world.run("authority recover --store auth-1");
    world.resume("auth-1", "--store auth-1");
}
