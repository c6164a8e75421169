//! Tests every command that maintains a store, after every kind of job.

use std::path::Path;

use quorate_protocols::workload::WorkloadKind;
use quorate_tests::testbed::{Testbed, isolated_command, text};
use serde_json::json;

use crate::test_program;

fn run_script(script: &str, folder: &Path) {
    let programs = Path::new(test_program()).parent().unwrap().display();
    let mut shell = isolated_command("sh");
    shell.env("PATH", format!("{programs}:{}", std::env::var("PATH").unwrap()));
    let done = shell.args(["-e", "-c", script]).current_dir(folder).output().unwrap();
    assert!(done.status.success(), "{script}: {}", text(&done.stderr));
}

#[track_caller]
fn assert_says(said: &str, phrases: &[&str]) {
    assert!(phrases.iter().all(|phrase| said.contains(phrase)), "{phrases:?}: {said}");
}

const PARTIES: [&str; 4] = ["bank1", "bank2", "bank3", "network"];

/// Returns the flags of a job of this kind, each party's file, and the next kind.
fn plan(kind: WorkloadKind) -> (&'static str, &'static str, Option<WorkloadKind>) {
    use WorkloadKind::{
        Audit, Average, Bayes, Boost, Evaluate, Payments, Stats, Sum, Train, Tree, Tune, Vertical,
    };
    match kind {
        Boost => ("--train s.toml --parties 3 --sealed --rounds 2 --depth 1", "may", Some(Train)),
        Train => (
            "--train s.toml --parties 3 --exact --model logistic --rounds 1 --validation-fraction 0.3",
            "may",
            Some(Tree),
        ),
        Tree => (
            "--train s.toml --parties 3 --model id3 --depth 1 --epsilon 1 --scheme elgamal",
            "may",
            Some(Bayes),
        ),
        Bayes => ("--train s.toml --parties 3 --model bayes --epsilon 1", "may", Some(Stats)),
        Stats => ("--stats s.toml --exact --parties 3", "may", Some(Tune)),
        Tune => ("--train s.toml --parties 3 --tune --rounds 2 --exact", "may", Some(Evaluate)),
        Evaluate => ("--evaluate bank1-Train.json --exact --parties 3", "may", Some(Audit)),
        Audit => ("--audit bank1-Train.json --exact --parties 3", "may", Some(Sum)),
        Sum => ("sum.toml", "sum", Some(Average)),
        Average => ("average.toml", "average", Some(Vertical)),
        Vertical => {
            ("--vertical bank1.toml bank2.toml bank3.toml --rounds 1", "own", Some(Payments))
        }
        Payments => ("--payments network bank1 bank2 bank3 --rounds 2", "payments", None),
    }
}

fn create(world: &Testbed, flags: &str) -> String {
    world.run(&format!("job create --token analyst.token {flags}"))
}

fn finish(world: &mut Testbed, kind: WorkloadKind, job: &str, data: &str) {
    let parties = &PARTIES[..if kind == WorkloadKind::Payments { 4 } else { 3 }];
    for name in parties {
        let flags = match kind {
            WorkloadKind::Train => format!("--model {name}-Train.json"),
            WorkloadKind::Vertical => "--seen-alone".to_owned(),
            _ => String::new(),
        };
        world.start(
            name,
            &format!("party --store {name} --data {name}-{data}.csv --job {} {flags}", job.trim()),
        );
    }
    parties.iter().for_each(|name| world.ends(name));
    let shown = world.run(&format!("job --json show {} --token analyst.token", job.trim()));
    assert_says(&shown, &[&format!(":{}", json!(kind)), r#""status":"done""#]);
}

#[test]
fn stores_that_finished_every_kind_of_job_survive_every_maintenance_command() {
    let mut world = Testbed::new(test_program());
    world.is_open = |_| false;
    let urls = ["auth-1", "auth-2"].map(|name| world.authority(name).serve());
    let each_authority = "for own in auth-1 auth-2; do";
    run_script(
        &format!(
            "{each_authority} quorate invite --aggregator --store $own; done | quorate join --store agg"
        ),
        world.folder(),
    );
    let aggregator = world.aggregator("agg", &[]).serve();
    let examples = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/examples");
    let setup = format!(
        "cp {examples}/*.csv .
        quorate invite --store agg >agg.invite
        quorate token create analyst --role creator --store agg >analyst.token
        {each_authority} quorate join --store $own agg.invite; done
        for name in {}; do
          {each_authority} quorate invite $name --store $own; done | cat - agg.invite | quorate join --store $name
          cp {examples}/payments/$name.csv $name-payments.csv
        done
        quorate schema infer --exact bank-1-may.csv --target fraud >s.toml
        head -300 lender.csv >bank1-own.csv; head -300 bureau.csv >bank2-own.csv; head -300 network.csv >bank3-own.csv
        for at in 1 2 3; do
          head -600 bank-$at-may.csv >bank$at-may.csv; echo $at,2 >bank$at-sum.csv; echo 0.$at,0.5 >bank$at-average.csv
          quorate schema infer --exact bank$at-own.csv --identifier id $(test $at != 1 || echo --target bad) >bank$at.toml
        done",
        PARTIES.join(" ")
    );
    run_script(&setup, world.folder());
    let head = "format = 2\ntitle = 'vectors'\nmax_parties = 3\nquorum = 3\n";
    world.write("sum.toml", &format!("{head}[sum]\ndim = 2\nmax_abs = 9\n"));
    world.write("average.toml", &format!("{head}[average]\ndim = 2\nrounds = 1\nmax_rows = 9\n"));
    world.write("other.token", &world.run("token create heir --role observer --store auth-1"));
    let hasty = world.authority("auth-0").serve();
    world.kill("auth-0");
    let mut unfinished = String::new();
    let mut next = Some(WorkloadKind::Boost);
    while let Some(kind) = next {
        let (flags, data, after) = plan(kind);
        let job = create(&world, flags);
        if kind == WorkloadKind::Vertical {
            // This successor knows the job, but none of its epochs.
            world.run("authority succeed --store auth-0 --as-at other.token");
            unfinished.clone_from(&job);
        }
        finish(&mut world, kind, &job, data);
        next = after;
    }

    // Back up and check. A party's backup is a copy of its folder.
    let reader = world.run("backup --make-key reader.key");
    for store in ["auth-1", "auth-2", "agg"] {
        world.run(&format!("backup --store {store} --out {store}.age --to {}", reader.trim()));
        let said = world.run(&format!("backup --check {store}.age --identity reader.key"));
        assert_eq!(said.contains("its kept forests end"), store != "agg", "{said}");
        world.run(&format!("doctor --store {store}"));
    }
    for (name, jobs) in PARTIES.into_iter().zip([12, 12, 12, 1]) {
        run_script(&format!("cp -a {name} {name}-copy"), world.folder());
        assert_says(
            &world.run(&format!("backup --check {name}-copy")),
            &[&format!("holds       {jobs} jobs")],
        );
    }

    // An empty authority cannot take a known name.
    world.kill("auth-2");
    run_script("mv auth-2 lost", world.folder());
    world.authority("auth-2").at(&urls[1]).serve();
    let invitation = world.run("invite bank1 --store auth-2");
    assert_says(
        &world.fail_with("join --store bank1", &invitation),
        &["another authority named auth-2"],
    );
    world.kill("auth-2");

    // Succeed, restore one party from before that, and retire.
    let successor = world.authority("auth-3").serve();
    world.kill("auth-3");
    world.run("authority succeed --store auth-3 --as-at other.token");
    world.authority("auth-3").at(&successor).serve();
    world.kill("agg");
    world.run_with(
        "join --store agg --retire auth-2",
        &world.run("invite --aggregator --store auth-3"),
    );
    world.run("join --store auth-3 agg.invite");
    run_script("rm -r bank3; cp -a bank3-copy bank3", world.folder());
    for name in PARTIES {
        let invitation = world.run(&format!("invite {name} --store auth-3"));
        let joined =
            world.attempt_with(&format!("join --store {name} --retire auth-2"), &invitation);
        let said = text(&joined.stderr);
        assert!(joined.status.success(), "{said}");
        let warning =
            format!("vertical model of job {unfinished:.12} stops scoring once auth-2 is retired");
        assert_eq!(said.contains(&warning), name != "network", "{said}");
    }

    // Rotate, move and rekey.
    world.kill("auth-1");
    world.run("authority rotate --store auth-1");
    world.authority("auth-1").at(&urls[0]).serve();
    world.aggregator("agg", &[]).at(&aggregator).serve();
    world.write("old.key", &"12".repeat(32));
    world.write("new.key", &"34".repeat(32));
    run_script("chmod 600 old.key new.key; mv network moved", world.folder());
    world.run("key rotate --store moved --store-key old.key");
    world.run("store rekey --store moved --store-key old.key --new-key new.key");
    world.run("doctor --store moved --store-key new.key");
    for name in &PARTIES[..3] {
        world.run(&format!("key rotate --store {name}"));
        world.run(&format!("doctor --store {name}"));
        world.write(&format!("{name}-sum.csv"), &format!("{},7\n", &name[4..]));
    }
    let job = create(&world, "sum.toml");
    finish(&mut world, WorkloadKind::Sum, &job, "sum");

    // The successor can take the place of the other authority, too.
    world.kill("auth-1");
    world.kill("agg");
    for store in ["agg", "bank1"] {
        world.run_with(&format!("join --store {store} --retire auth-1"), "");
    }
    world.aggregator("agg", &[]).at(&aggregator).serve();
    world.run("doctor --store bank1");

    // An authority that succeeded while a job ran lacks that job's charges.
    world.authority("auth-0").at(&hasty).serve();
    world.run_with("join --store bank2 --retire auth-1", &world.run("invite bank2 --store auth-0"));
    let said = world.fail("party --store bank2 --data bank2-sum.csv --job ffffffffffffffffffff");
    assert_says(&said, &["authority auth-0 does not know", &format!("such as {unfinished:.12}")]);

    // Restore the aggregator from a copy, and an authority from its backup.
    world.kill("agg");
    run_script("mv agg lost-agg; cp -a lost-agg agg", world.folder());
    world.run("store restored --store agg");
    world.aggregator("agg", &[]).at(&aggregator).serve();
    world.run("token keep analyst --store agg");
    assert_says(
        &world.run("job --json list --token analyst.token"),
        &[job.trim(), unfinished.trim()],
    );
    world.run("authority recover --store again --backup auth-1.age --identity reader.key");
}
