//! Files and services are closed to the other users of a machine.

use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt as _;

use quorate_server::commands::internal::describe;

use super::outputs::{is_output, list_commands};
use super::sealed_models::assert_says;
use super::*;

/// Runs commands under the usual umask, and remembers them.
struct Shell<'a> {
    world: &'a Testbed,
    lines: BTreeSet<String>,
}

impl Shell<'_> {
    fn prepare(&mut self, line: &str) -> Command {
        self.lines.insert(line.to_owned());
        let mut command = isolated_command("sh");
        command.args(["-c", &format!("umask 022; exec \"$0\" {line}"), test_program()]);
        command.envs(self.world.aggregator_url.iter().map(|url| ("QUORATE_AGGREGATOR", url)));
        command.current_dir(self.world.path("own"));
        command
    }

    fn run(&mut self, line: &str) -> String {
        let done = self.prepare(line).output().unwrap();
        assert!(done.status.success(), "{line}: {}", text(&done.stderr));
        text(&done.stdout).trim().to_owned()
    }

    fn start(&mut self, name: &str, line: &str) -> ChildProcess {
        ChildProcess::start(&mut self.prepare(line), &self.world.log_path(name))
    }
}

/// Returns all that other users may read or enter in a folder.
fn list_open(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in folder.read_dir().unwrap().map(Result::unwrap) {
        let about = entry.metadata().unwrap();
        found.extend((about.permissions().mode() & 0o077 != 0).then(|| entry.path()));
        found.extend(about.is_dir().then(|| list_open(&entry.path())).into_iter().flatten());
    }
    found
}

#[test]
fn no_command_writes_what_another_user_can_read() {
    let world = ProcessDeployment::start();
    std::fs::create_dir(world.path("own")).unwrap();
    for bank in 1..=3 {
        let row = |row: usize| format!("{},{}\n", row % 97 + bank, u8::from(row % 97 > 70));
        let rows = String::from_iter((0..400).map(row));
        world.write(&format!("{bank}.csv"), &format!("amount,fraud\n{rows}"));
    }
    let schema = world.run("schema infer --exact 1.csv --target fraud");
    let inputs = [
        world.write("own/schema.toml", &schema),
        world.write("own/2026-05.csv", &std::fs::read_to_string(world.path("1.csv")).unwrap()),
    ];
    for input in inputs {
        std::fs::set_permissions(input, std::fs::Permissions::from_mode(0o600)).unwrap();
    }

    let mut shell = Shell { world: &world, lines: BTreeSet::new() };
    let place =
        |name| format!("--name {name} --store {name} --authority {} --seen-alone", world.authority);
    let mut train = |flags: &str, names: [&'static str; 3]| {
        let create = "job create --train schema.toml --parties 3 --model logistic --rounds 2";
        let job = shell.run(&format!("{create} {flags}"));
        let parties = [0, 1, 2].map(|bank| {
            let (name, data) = (names[bank], bank + 1);
            let line = match name {
                "monthly" => format!("month 2026-05 --any-dates --deadline 2m -- {}", place(name)),
                _ => format!(
                    "party {} --job {job} --data ../{data}.csv --model {name}.json",
                    place(name)
                ),
            };
            (name, shell.start(name, &line))
        });
        for (name, mut party) in parties {
            assert!(party.ends(), "{}", world.log(name));
        }
        job
    };
    train("--epsilon 4 --title 2026-05", ["monthly", "second", "third"]);
    let job = train("--exact --validation-fraction 0.5", ["a", "b", "c"]);
    world.write("policy.txt", &shell.run("log policy --store b"));
    let reader = shell.run("backup --make-key reader.key");
    for line in [
        "train ../1.csv ../2.csv ../3.csv --target fraud --rounds 1 --sealed",
        "predict model.json ../1.csv --out scores.csv --contributions why.csv --features features.csv",
        "model adapt model.json ../1.csv",
        "model export adapted.json --format sql --out adapted.sql",
        "model evaluate model.json ../1.csv --out evaluation.json",
        &format!("job result {job} --out joint.json"),
        &format!("job unlearn {job} --party c --out retraining.toml"),
        &format!("dossier {job} --out dossier.html"),
        "party check-rows joint.json ../1.csv --out suspects.csv --repaired repaired.csv",
        "party exposed-rows joint.json ../1.csv --out exposed.csv",
        "log export --store ../agg --out logs",
        "log export --store ../auth-1 --out logs --with-sets",
        "log receipt 2 --store ../agg --out receipt.cose",
        &format!("verify logs --policy ../policy.txt --job {job} --page proof.html"),
        &format!("backup --store ../auth-1 --to {reader} --out auth-1.age"),
        "store backup --store ../agg --out copy",
        "token create anna --role operator --store ../auth-1 >anna.token",
        "invite d --store ../auth-1 >d.invite",
        "invite e --store ../auth-1 --out invitations",
        "join --store d d.invite",
        "data banks --out banks",
        "data payments --rows 500 --out payments",
        "data canaries ../1.csv --target fraud --count 20 --out planted.csv --audit audit.csv",
        "demo --data ../1.csv --target fraud --parties 3 --rounds 1 --no-faults --out demo",
        "bench matrix --parties 3 --dims 10 --bits 16 --schemes pad",
        "man pages",
    ] {
        shell.run(line);
    }
    for folder in ["own", "agg", "auth-1"] {
        assert_eq!(list_open(&world.path(folder)), Vec::<PathBuf>::new());
    }

    let mut program = describe();
    program.build();
    for (words, command) in list_commands(&program, &[]) {
        let writes = command.get_arguments().any(|arg| is_output(arg) || arg.get_id() == "out");
        let start = format!("{} ", words[1..].join(" "));
        assert!(!writes || shell.lines.iter().any(|line| line.starts_with(&start)), "{words:?}");
    }
}

#[test]
fn a_new_service_gives_nothing_to_a_caller_without_credentials() {
    let mut world = Testbed::new(test_program());
    world.is_open = |_| false;
    let authority = world.authority("auth-1").serve();
    world.run_with("join --store agg", &world.run("invite --aggregator --store auth-1"));
    let aggregator = world.aggregator("agg", &[]).serve();
    let token = r#"{"name":"visitor","role":"operator","days":90}"#;
    for (url, method, path, body) in [
        (&authority, "POST", "/v1/tokens", token),
        (&aggregator, "POST", "/v1/tokens", token),
        (&aggregator, "GET", "/v1/jobs", ""),
    ] {
        assert_says(&fetch(url, method, path, body).unwrap(), &["UNAUTHENTICATED"]);
    }
}

#[test]
fn an_open_service_grants_nothing_that_outlasts_its_opening() {
    let mut world = ProcessDeployment::start();
    let ask = |path, body| fetch(&world.authority, "POST", path, body).unwrap();
    let invitation = ask("/v1/invitations", r#"{"name":"visitor","role":"party","days":9}"#);
    assert_says(&invitation, &["UNAUTHENTICATED"]);
    let token = ask("/v1/tokens", r#"{"name":"visitor","role":"operator","days":90}"#);
    let token: Value = serde_json::from_str(&token).unwrap();
    world.write("visitor.token", token["line"].as_str().unwrap());
    assert_says(&world.fail("invite bank --token visitor.token"), &["UNAUTHENTICATED"]);
    world.run("invite early --store auth-1");
    assert_says(&world.run("log --store auth-1 --kind party.invited"), &[" operator "]);
    world.close("auth-1");
    assert_says(&world.fail("token list --token visitor.token"), &["TOKEN_REFUSED"]);
    world.run("invite bank --store auth-1");
}

#[test]
fn an_open_deployment_is_closed_without_changing_its_addresses() {
    let mut world = ProcessDeployment::start();
    let data = world.write("d.csv", "1,2,3\n");
    world.testbed.is_open = |_| false;
    world.kill("auth-1");
    let named = format!("--aggregator {}", world.aggregator);
    world.resume("auth-1", &named);
    world.kill("agg");
    world.run_with("join --store agg", &world.run("invite --aggregator --store auth-1"));
    world.resume("agg", "");
    let invitation = world.run("invite --store agg");
    world.run_with("join --store auth-1", &invitation);
    world.kill("auth-1");
    world.resume("auth-1", &named);

    world.write("token", &world.run("token create anna --role creator --store agg"));
    let keys = "scheme = 'elgamal'\nmodulus_bits = 32\n[threshold]\nthreshold = 2\n[sum]\ndim = 3\nmax_abs = 9";
    world.write("job.toml", &format!("title = 't'\nmax_parties = 3\nquorum = 3\n{keys}\n"));
    world.until(|| {
        fetch(&world.aggregator, "GET", "/readyz", "").is_ok_and(|said| said == "ready\n")
    });
    let job = world.run("job create job.toml --token token");
    let mut parties = ["a", "b", "c"].map(|name| {
        let lines = world.run(&format!("invite {name} --store auth-1")) + &invitation;
        world.run_with(&format!("join --store {name}"), &lines);
        world.spawn(name, &data, &["--job", job.trim()])
    });
    assert!(parties.iter_mut().all(ChildProcess::ends), "{}", world.log("a"));
    assert_says(&world.run(&format!("job result {} --token token", job.trim())), &["[3,6,9]"]);
}

#[cfg(feature = "shared")]
#[test]
fn no_log_has_a_line_of_a_password_file() {
    let world = Testbed::new(test_program());
    let passwords = world.write("passwords", "127.0.0.1:1:quorate:horse-battery\n");
    std::fs::set_permissions(&passwords, std::fs::Permissions::from_mode(0o600)).unwrap();
    world.write("key", &"k".repeat(32));
    // The service reads the file, and then refuses the mode.
    let database = "postgres://quorate@127.0.0.1:1/quorate?sslmode=require&sslrootcert=absent";
    let line =
        format!("authority --name a --store a --store-key key --log trace --database {database}");
    let mut command = world.command(&line);
    let done = command.env("PGPASSFILE", passwords).env_remove("PGPASSWORD").output().unwrap();
    assert!(!done.status.success() && !text(&done.stderr).contains("horse-battery"));
}
