//! The commands of docs/deploy.md and docs/tutorial.md, as written: each block runs on the hosts that stand before it.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Stdio;

use quorate_client::internal::invent_tables;
use quorate_client::learn::model_document::ModelDocument;
use quorate_client::learn::model_file::ModelFile;
use quorate_tests::testbed::{ANY_JOB, isolated_command};

use super::world::{HOSTS, HostWorld, alone, text};

const MANUAL: &str = include_str!("../../../../docs/deploy.md");
const TUTORIAL: &str = include_str!("../../../../docs/tutorial.md");

/// The shell blocks of a page with their hosts, in order.
fn blocks(page: &str) -> Vec<(Vec<&'static str>, &str)> {
    let mut all = Vec::new();
    let mut rest = page;
    while let Some((before, block)) = rest.split_once("\n```sh\n") {
        let (block, after) = block.split_once("\n```").expect("the end of a block");
        let said = before.trim_end().rsplit("\n\n").next().unwrap();
        let hosts = HOSTS.into_iter().filter(|host| said.contains(&format!("`{host}`")));
        let hosts: Vec<_> = hosts.collect();
        assert!(!hosts.is_empty(), "where does this run?\n{said}\n{block}");
        all.push((hosts, block));
        rest = after;
    }
    all
}

/// Programs that reach other hosts or tell which one this is.
fn stand_ins(world: &HostWorld) -> std::path::PathBuf {
    let folder = world.path("bin");
    std::fs::create_dir(&folder).unwrap();
    let tool = |name: &str, script: &str| {
        let path = folder.join(name);
        std::fs::write(&path, format!("#!/bin/sh\n{script}\n")).unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    };
    tool("hostname", "echo \"$QUORATE_TEST_HOST\"");
    // scp FILE HOST.example:FILE
    tool("scp", "exec cp \"$1\" \"../${2%%.example:*}/${2#*:}\"");
    folder
}

fn run(world: &HostWorld, bin: &Path, host: &str, block: &str) -> String {
    let program = Path::new(crate::test_program()).parent().unwrap();
    let path = std::env::var("PATH").unwrap_or_default();
    let done = isolated_command("timeout")
        .args(["--kill-after=5", "600", "sh", "-e", "-c", block])
        .current_dir(world.path(host))
        .env("PATH", format!("{}:{}:{path}", bin.display(), program.display()))
        .env("QUORATE_TEST_HOST", host)
        .env("SAFE", world.path(&format!("{host}-volume")))
        .env_remove(ANY_JOB)
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let (printed, said) = (text(&done.stdout), text(&done.stderr));
    assert!(done.status.success(), "on {host}:\n{block}\n{printed}\n{said}");
    printed
}

/// Runs each block on all of its hosts at once, and returns what they printed.
fn run_page(world: &HostWorld, page: &str) -> Vec<Vec<String>> {
    let bin = stand_ins(world);
    HOSTS.iter().for_each(|host| std::fs::create_dir_all(world.path(host)).unwrap());
    let run_block = |(hosts, block): (Vec<&str>, &str)| {
        std::thread::scope(|threads| {
            let running: Vec<_> =
                hosts.iter().map(|host| threads.spawn(|| run(world, &bin, host, block))).collect();
            running.into_iter().map(|host| host.join().unwrap()).collect()
        })
    };
    blocks(page).into_iter().map(run_block).collect()
}

#[test]
fn the_half_hour_ends_with_a_sum() {
    alone("manual::the_half_hour_ends_with_a_sum", |world| {
        let last = run_page(&world, MANUAL).pop().unwrap().concat();
        assert!(last.contains("sum: [6,30,300]"), "{last}");
    });
}

#[test]
fn a_bank_of_the_tutorial_gets_the_model_with_three_commands() {
    alone("manual::a_bank_of_the_tutorial_gets_the_model_with_three_commands", |world| {
        let (_, page) = TUTORIAL.split_once("\n## Across organisations\n").unwrap();
        let (training, _) = page.split_once("\nA month later").unwrap();
        let of_bank = blocks(training).into_iter().filter(|(hosts, _)| hosts.contains(&"bank-1"));
        assert_eq!(of_bank.map(|(_, block)| block.matches("quorate ").count()).sum::<usize>(), 3);
        assert!(!page.contains("party decide"));
        let banks = ["bank-1", "bank-2", "bank-3"];
        for table in invent_tables(1) {
            let (bank, month) = table.file_name.rsplit_once('-').unwrap();
            std::fs::create_dir_all(world.path(bank)).unwrap();
            std::fs::write(world.path(bank).join(month), table.text).unwrap();
        }
        // A simulation in `quorate-models` trains the default number of rules.
        let page = page.replace("--parties 3", "--parties 3 --rounds 20");
        let printed = run_page(&world, &page).concat().concat();
        assert_eq!(
            printed.matches("our own rows alone: average precision").count(),
            3,
            "{printed}"
        );
        let read = |host: &str| ModelFile::read(&world.path(host).join("model.json")).unwrap();
        assert!(read("agg").workload.has_private_trees());
        assert_eq!(printed.matches("true rate  AP adapted").count(), 3, "{printed}");
        assert_eq!(printed.matches("better than your own trees, beyond").count(), 3, "{printed}");
        let class_rows = |host: &str| {
            let file = world.path(host).join("model.json");
            ModelDocument::read(&file).unwrap().provenance.class_rows.unwrap()
        };
        for bank in banks {
            assert_eq!(class_rows(bank), class_rows("agg"));
            let adapted = world.path(bank).join("model.adapted.json");
            assert_eq!(adapted.metadata().unwrap().permissions().mode() & 0o777, 0o600);
            // The party has written the model that the later command has measured.
            let measured = ModelFile::read(&world.path(bank).join("adapted.json")).unwrap();
            assert_eq!(ModelFile::read(&adapted).unwrap().state, measured.state);
        }
        assert_eq!(banks.map(|bank| read(bank).hash()), [read("agg").hash(); 3]);
    });
}

/// Jobs of every protocol, in the form of the tutorial. The host `agg` plays the analyst, and `bank-4` the payment network.
const EVERY_PROTOCOL: &str = r#"
On `auth-1` and `auth-2`:

```sh
quorate join --store store ../agg/agg.invite
quorate invite network --store store --out ../bank-4
```

On `bank-4`:

```sh
quorate join --store store *.invite ../agg/agg.invite
quorate party decide --store store --payments
sed -E 's/,bank([123]),bank([123]),/,bank-\1,bank-\2,/' EXAMPLES/payments/network.csv >labelled.csv
sed -E 's/,bank([123]),bank([123]),/,bank-\1,bank-\2,/' EXAMPLES/payments/new.csv >new.csv
```

On `agg`:

```sh
create() { name=$1; shift; quorate job create --token analyst.token "$@" >$name.job; }
create trees --train schema.toml --parties 3 --rounds 2 --sealed
create alpha --train schema.toml --parties 3 --rounds 2 --model logistic --epsilon 2 --shared-noise
create truex --train schema.toml --parties 3 --model id3 --depth 2 --epsilon 2 --scheme elgamal
quorate schema infer EXAMPLES/lender.csv --identifier id --target bad >bank-1.toml
quorate schema infer EXAMPLES/bureau.csv --identifier id >bank-2.toml
quorate schema infer EXAMPLES/network.csv --identifier id >bank-3.toml
create fedv --vertical bank-?.toml --rounds 1 --epsilon 2
create payments --payments network bank-1 bank-2 bank-3 --rounds 10
```

On `bank-1`, `bank-2` and `bank-3`:

```sh
quorate party decide --store store --schema $(hostname).toml --sealed --shared-noise
for job in trees alpha truex; do
  quorate party --store store --data may.csv --job $(cat ../agg/$job.job) --model $job.json
done
quorate party decide --store store --withdraw
quorate party decide --store store --vertical --payments
case $(hostname) in bank-1) own=lender ;; bank-2) own=bureau ;; *) own=network ;; esac
quorate party --store store --data EXAMPLES/$own.csv --job $(cat ../agg/fedv.job) --model fedv.json --seen-alone
cp EXAMPLES/payments/$(hostname | tr -d -).csv labelled.csv
```

On `bank-1`, `bank-2`, `bank-3` and `bank-4`:

```sh
quorate party --store store --data labelled.csv --data-set accounts --job $(cat ../agg/payments.job)
```

On `agg`:

```sh
quorate job create --token analyst.token --predict $(cat payments.job) --round-timeout-seconds 20 >scoring.job
```

On `bank-1`, `bank-2` and `bank-4`:

```sh
if [ -f new.csv ]; then data="new.csv --scores scores.csv"; else data=labelled.csv; fi
quorate party --store store --data $data --data-set accounts --job $(cat ../agg/scoring.job)
```
"#;

#[test]
fn the_deployment_of_the_tutorial_hosts_every_protocol() {
    alone("manual::the_deployment_of_the_tutorial_hosts_every_protocol", |world| {
        let (_, page) = TUTORIAL.split_once("\n## Across organisations\n").unwrap();
        let (setup, _) = page.split_once("\nquorate job create").unwrap();
        let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/examples");
        let banks = ["bank-1", "bank-2", "bank-3"];
        for bank in banks {
            std::fs::create_dir(world.path(bank)).unwrap();
            std::fs::copy(
                examples.join(format!("{bank}-may.csv")),
                world.path(bank).join("may.csv"),
            )
            .unwrap();
        }
        let jobs = EVERY_PROTOCOL.replace("EXAMPLES", examples.to_str().unwrap());
        run_page(&world, &format!("{setup}\n```\n{jobs}"));
        for job in ["trees", "alpha", "truex"] {
            let read = |bank: &str| {
                ModelFile::read(&world.path(bank).join(format!("{job}.json"))).unwrap()
            };
            assert_eq!(banks.map(|bank| read(bank).hash()), [read("bank-1").hash(); 3]);
            assert_eq!(
                (read("bank-1").authorities.len(), read("bank-1").workload.is_sealed()),
                (2, job == "trees")
            );
        }
        let read = |file: &str| std::fs::read_to_string(world.path("bank-4").join(file)).unwrap();
        let (payments, scores) = (read("new.csv"), read("scores.csv"));
        assert_eq!(scores.lines().count(), 101);
        let column =
            scores.lines().next().unwrap().split(',').position(|name| name == "alert").unwrap();
        for (payment, line) in payments.lines().zip(scores.lines()).skip(1) {
            let (alert, note) =
                (line.split(',').nth(column).unwrap(), line.rsplit(',').next().unwrap());
            let expected = if payment.contains("bank-3") {
                (true, "bank-3 did not answer in time")
            } else {
                (false, "")
            };
            assert_eq!((alert.is_empty(), note), expected, "{line}");
        }
    });
}
