//! Services as those who look after them meet them.

use std::io::{BufRead, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::Stdio;

use quorate_tests::testbed::{LoggedService, find_address};

use super::{ChildProcess, PATIENCE, ProcessDeployment, quorate, text};

/// The answer of a service to a `GET` with a token.
fn get(address: &str, path: &str, token: &str) -> String {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    let lines = format!("host: localhost\r\nconnection: close\r\nauthorization: Bearer {token}");
    write!(stream, "GET {path} HTTP/1.1\r\n{lines}\r\n\r\n").unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    answer
}

/// Starts a service, and returns its address.
fn serve(role: &[&str], store: &Path) -> (ChildProcess, String) {
    let log = store.with_extension("out");
    let service = LoggedService::start(quorate().args(role).arg("--store").arg(store), &log);
    service.map(|service| (service.process, service.address.to_string())).unwrap()
}

#[test]
fn a_wrong_setting_ends_a_service_as_a_wrong_flag_does() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("a.toml");
    std::fs::write(&file, "name = \"a\"\nmin_k = 3\n").unwrap();
    for before in [&[][..], &["--proxy", "http://127.0.0.1:9"]] {
        let mut command = quorate();
        command.args(before).args(["authority", "--store"]).arg(dir.path().join("s"));
        let done = command.arg("--config").arg(&file).output().unwrap();
        assert_eq!(done.status.code(), Some(2));
        assert!(text(&done.stderr).contains("line 2"), "{}", text(&done.stderr));
    }
}

#[test]
fn a_service_whose_log_nobody_reads_goes_on() {
    let dir = tempfile::tempdir().unwrap();
    let mut command = quorate();
    command.args("authority --name a --log debug --listen 127.0.0.1:0 --store s".split(' '));
    command.current_dir(dir.path()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let (mut running, mut line) = (ChildProcess(command.spawn().unwrap()), String::new());
    BufReader::new(running.0.stdout.take().unwrap()).read_line(&mut line).unwrap();
    let address = find_address(&line).unwrap().to_string();
    drop(running.0.stderr.take());
    let answers = || {
        for _ in 0..20 {
            assert!(get(&address, "/healthz", "none").starts_with("HTTP/1.1 200"));
        }
    };
    answers();
    let signal = |signal| {
        rustix::process::kill_process(rustix::process::Pid::from_child(&running.0), signal)
            .unwrap();
    };
    // By this one others read their settings again.
    signal(rustix::process::Signal::HUP);
    answers();
    signal(rustix::process::Signal::TERM);
    assert!(running.ends());
}

#[test]
fn a_balancer_that_passes_connections_on_says_whose_they_are() {
    let dir = tempfile::tempdir().unwrap();
    let role = ["authority", "--name", "a", "--behind-proxy", "127.0.0.1", "--public-url"];
    let role = [&role[..], &["https://a.example"]].concat();
    let (_running, address) = serve(&role, &dir.path().join("s"));
    let ask = |before: &str| {
        let mut stream = TcpStream::connect(&address).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        let request = "GET /healthz HTTP/1.1\r\nhost: a.example\r\nconnection: close\r\n\r\n";
        write!(stream, "{before}{request}").unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        answer
    };
    assert!(ask("").starts_with("HTTP/1.1 200"));
    // Somebody far away has to speak TLS.
    let refused = ask("PROXY TCP4 203.0.113.7 127.0.0.1 4711 7101\r\n");
    assert!(refused.contains("PLAIN_HTTP_REFUSED"), "{refused}");
}

#[test]
fn a_store_is_measured_and_copied_while_its_service_runs_and_old_jobs_are_erased() {
    let mut world = ProcessDeployment::start();
    let job = world.create("old", 2, 1);
    assert!(world.job(&["cancel", &job]).status.success());
    let (agg, copy) = (world.path("agg"), world.path("copy"));
    let store = |arguments: &[&str], of: &Path| {
        let done = quorate().arg("store").args(arguments).arg("--store").arg(of).output().unwrap();
        (done.status.success(), text(&done.stdout) + &text(&done.stderr))
    };
    let (sized, size) = store(&["size"], &agg);
    assert!(sized && size.contains("aggregator-job") && size.contains(&job[..12]), "{size}");
    let out = ["backup", "--out", copy.to_str().unwrap()];
    let (copied, said) = store(&out, &agg);
    assert!(copied, "{said}");
    let (refused, why) = store(&out, &world.path("auth-1"));
    assert!(!refused && why.contains("quorate backup"), "{why}");

    world.kill("agg");
    let listed = |store: &Path, more: &[&str]| {
        let role = [&["aggregator", "--enrolment", "open", "--authority", &world.authority], more]
            .concat();
        let ((running, address), job) = (serve(&role, store), job.clone());
        (running, move || get(&address, "/v1/jobs", "none").contains(&job))
    };
    let (_copy, in_copy) = listed(&copy, &[]);
    assert!(in_copy());
    let (_own, kept) = listed(&agg, &["--retain", "1ms"]);
    world.until(|| !kept());
}

#[test]
fn a_job_names_who_created_it_and_ended_jobs_are_not_told_to_who_waits() {
    let world = ProcessDeployment::start();
    let operator = world.path("agg");
    let mut create = quorate();
    create.args(["token", "create", "anna", "--role", "creator", "--store"]).arg(&operator);
    let token = create.output().unwrap();
    let token = world.write("anna.token", &text(&token.stdout));
    let job = world.write(
        "job.toml",
        "title = \"t\"\nmax_parties = 3\nquorum = 3\n[sum]\ndim = 1\nmax_abs = 9\n",
    );
    let mut id = String::new();
    world.until(|| {
        let file = [job.to_str().unwrap(), "--token", token.to_str().unwrap()];
        id = text(&world.job(&["create", file[0], file[1], file[2]]).stdout).trim().to_owned();
        !id.is_empty()
    });
    let facts =
        quorate().args(["log", "--json", "--token"]).arg(operator.join("operator.token")).output();
    let facts = text(&facts.unwrap().stdout);
    let created = facts.lines().find(|line| line.contains("job.created-by")).unwrap();
    assert!(created.contains("anna") && created.contains(&id), "{created}");
    let address = world.aggregator.strip_prefix("http://").unwrap();
    let anna = std::fs::read_to_string(&token).unwrap();
    let told = |path: &str| get(address, path, anna.trim()).contains(&id);
    assert!(told("/v1/jobs") && told("/v1/jobs?running=true"));
    assert!(world.job(&["cancel", &id, "--token", token.to_str().unwrap()]).status.success());
    assert!(told("/v1/jobs") && !told("/v1/jobs?running=true"));
}
