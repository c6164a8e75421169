//! Stores that an earlier version left in the middle of its jobs: this version opens them and finishes every
//! safe job. The others end with their reason, and keep their rounds.
//!
//! `server/tests/released/format-N.tar.gz` holds the folders of one authority, one aggregator and the parties of five running jobs,
//! all killed at one moment, for each format of stored data; that of format 2 has the parties of the sums alone.
//! `format-6-sealed` has two authorities, hybrid keys, a sum with tags and sealed trees. In
//! `format-6-checked-sealed`, the servers check each other, which adds bytes to their records.
//! `format-6-noisy-sealed` has trees of edition 8, on tables with two months.
//! Addresses are pinned in them, so the services
//! listen where they did. A fixture is made by the binary of the version:
//!
//! ```text
//! QUORATE_FLEET_BY=path/to/quorate QUORATE_FLEET_FORMAT=3 cargo test --workspace --test commands -- --ignored released::make
//! ```
//!
//! `format-6-linear-parts` has two parties' stores and model files after a vertical logistic training.
//! `format-6-kept-forest` has all stores after a payments training and one scoring job.
//! `format-6-aligning` has a vertical job whose partners have answered the label holder's queries.
//! `format-6-0.8.0` has a bank with dated budgets, a successor with its jobs, and two model files with their scores.
//! `format-6-0.9.0` has a forest that a bank has retired, a second authority that has charged it and accepted a loss, and a bank in a job.
//! `format-6-faded-lifts` has a payments model of format 3, with its scores.
//! `format-6-surveys` has vertical trees of edition 3, and naive Bayes with skewed bins, with their scores.
//! `format-6-succeeded` has a successor, and a bank that has retired one authority and followed the move of another.
//! `format-6-upgraded` has a bank whose limit has become its default budget, and whose running job is approved.
//! The modules `editions`, `history` and `external` have the records that such a fleet does not write.

mod editions;
mod external;
mod fleet;
mod history;

use std::fmt::Display;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use fleet::{FleetJob, ReleasedFleet};
use quorate_client::internal::read_stored_part;
use quorate_runtime::store::folder::records;
use quorate_tests::testbed::{Testbed, fetch, reserve_ports, text, wait_until};
use serde_json::Value;

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released");

pub(super) fn fixture(format: impl Display) -> String {
    format!("{FIXTURES}/format-{format}.tar.gz")
}

pub(super) fn tar(arguments: &[&str], folder: &Path) -> Result<()> {
    let status = Command::new("tar").args(arguments).current_dir(folder).status()?;
    ensure!(status.success(), "tar {arguments:?}: {status}");
    Ok(())
}

#[test]
fn jobs_of_format_1_go_on() -> Result<()> {
    go_on(1, |job| job.kind != "payments")
}

#[test]
fn jobs_of_format_2_go_on() -> Result<()> {
    // Its vectors alone lie elsewhere than those of this version.
    go_on(2, |job| job.last_sum.is_some())
}

#[test]
fn jobs_of_format_4_go_on() -> Result<()> {
    go_on(4, |job| job.kind != "payments")
}

#[test]
fn jobs_of_format_5_go_on() -> Result<()> {
    go_on(5, |job| job.kind != "payments")
}

#[test]
fn jobs_of_format_6_go_on() -> Result<()> {
    go_on(6, |_| true)
}

#[test]
fn tagged_sums_go_on_and_unchecked_trees_end() -> Result<()> {
    go_on("6-sealed", |_| true)
}

#[test]
fn trees_without_noise_end() -> Result<()> {
    go_on("6-checked-sealed", |_| true)
}

#[test]
fn an_authority_releases_no_key_for_trees_without_noise() -> Result<()> {
    let _alone = reserve_ports("fleet");
    for format in ["6-sealed", "6-checked-sealed"] {
        let mut fleet = ReleasedFleet::new(crate::test_program());
        tar(&["-xzf", &fixture(format)], fleet.0.folder())?;
        let jobs: Vec<FleetJob> =
            serde_json::from_slice(&std::fs::read(fleet.0.path("jobs.json"))?)?;
        let job = jobs.iter().find(|job| job.kind == "sealed").context("sealed trees")?;
        fleet.services();
        let said = fleet::ask_for_key(job)?;
        ensure!(said.contains("train a new model"), "{format}: {said}");
    }
    Ok(())
}

#[test]
fn trees_with_noisy_splits_go_on() -> Result<()> {
    go_on("6-noisy-sealed", |job| job.kind == "sealed")
}

#[test]
fn an_alignment_by_oblivious_transfer_goes_on() -> Result<()> {
    go_on("6-aligning", |_| true)
}

#[test]
fn a_retirement_and_a_succession_last() -> Result<()> {
    let mut folder = Testbed::new(crate::test_program());
    tar(&["-xzf", &fixture("6-succeeded")], folder.folder())?;
    assert_eq!(
        folder.run("join --list --store bank-1").lines().take(2).collect::<Vec<_>>(),
        [
            "authority auth-1 at https://127.0.0.1:7104",
            "authority auth-3 at https://127.0.0.1:7103"
        ]
    );
    folder.run_with("join --store bank-1 --retire auth-2", "");
    assert!(
        folder.fail_with("join --store bank-1 --retire auth-4", "").contains("joined no authority")
    );
    let url = folder.serve("auth-3", "authority --name auth-3 --store auth-3 --listen 127.0.0.1:0");
    let about: Value = serde_json::from_str(&fetch(&url, "GET", "/v1/authority", "")?)?;
    assert!(about["inheritance"]["sources"]["auth-1"].is_u64(), "{about}");
    Ok(())
}

#[test]
fn the_records_and_model_files_of_0_8_0_open() -> Result<()> {
    let mut folder = Testbed::new(crate::test_program());
    tar(&["-xzf", &fixture("6-0.8.0")], folder.folder())?;
    assert!(
        folder
            .run("party decide --store bank-1 --date due --json")
            .contains(r#""since":"2099-06""#)
    );
    let url = folder.serve("auth-3", "authority --name auth-3 --store auth-3 --listen 127.0.0.1:0");
    assert!(fetch(&url, "GET", "/v1/authority", "")?.contains("inheritance"));
    for (model, tables) in [
        ("linear", "lender-new.csv bureau-new.csv network-new.csv"),
        ("payments", "new.csv bank1.csv bank2.csv bank3.csv"),
    ] {
        let stored = std::fs::read_to_string(folder.path(&format!("{model}.csv")))?;
        assert_eq!(folder.run(&format!("predict {model}.json {tables}")), stored);
    }
    Ok(())
}

#[test]
fn only_a_command_that_writes_bars_earlier_programs_from_a_store() -> Result<()> {
    let folder = Testbed::new(crate::test_program());
    tar(&["-xzf", &fixture("6-0.9.0")], folder.folder())?;
    let is_barred = || {
        let files = ["store.sqlite", "store.sqlite-wal"]
            .map(|file| std::fs::read(folder.path("bank1").join(file)));
        files.iter().flatten().any(|bytes| text(bytes).contains("one wire version"))
    };
    for command in ["key show", "party budget", "party list-copies"] {
        folder.run(&format!("{command} --store bank1"));
    }
    ensure!(!is_barred());
    folder.run("party budget --store bank1 --data-set 2026-06 --limit 3");
    ensure!(is_barred());
    Ok(())
}

#[test]
fn a_payments_model_with_faded_lifts_keeps_its_scores() -> Result<()> {
    let folder = Testbed::new(crate::test_program());
    tar(&["-xzf", &fixture("6-faded-lifts")], folder.folder())?;
    let stored = std::fs::read_to_string(folder.path("scores.csv"))?;
    assert_eq!(folder.run("predict model.json new.csv bank1.csv bank2.csv bank3.csv"), stored);
    Ok(())
}

#[test]
fn models_with_surveys_and_skewed_bins_keep_their_scores() -> Result<()> {
    let folder = Testbed::new(crate::test_program());
    tar(&["-xzf", &fixture("6-surveys")], folder.folder())?;
    let firms = "lender-june.csv bureau-june.csv network-june.csv";
    for (model, tables) in [("surveys", firms), ("skewed", "new.csv")] {
        let stored = std::fs::read_to_string(folder.path(&format!("{model}.csv")))?;
        assert_eq!(folder.run(&format!("predict {model}.json {tables}")), stored);
    }
    Ok(())
}

#[tokio::test]
async fn an_accepted_loss_a_charge_and_a_banks_notice_last() -> Result<()> {
    let mut folder = Testbed::new(crate::test_program());
    tar(&["-xzf", &fixture("6-0.9.0")], folder.folder())?;
    let training = std::fs::read_to_string(folder.path("training"))?;
    assert!(folder.run("authority review --store auth-2").contains("may lack sums"));
    let notices = records(&folder.path("auth-1"), "retiring-bank").await?;
    assert_eq!(notices, [(training[..24].to_owned(), b"bank3".to_vec())]);
    // Only its charge tells the second authority of the forest.
    folder.serve("auth-2", "authority --name auth-2 --store auth-2 --listen 127.0.0.1:0");
    folder.write("source.token", &folder.run("token create heir --role observer --store auth-2"));
    folder.authority("auth-3").serve();
    folder.kill("auth-3");
    let succeeded = folder.attempt("authority succeed --store auth-3 --as-at source.token");
    let retired = folder.attempt("join --store bank1 --retire auth-1");
    for said in [text(&succeeded.stderr), text(&retired.stderr)] {
        assert!(said.contains(&format!("payments model of job {training:.12}")), "{said}");
    }
    Ok(())
}

#[tokio::test]
async fn stored_parts_of_a_linear_model_open() -> Result<()> {
    let folder = Testbed::new(crate::test_program());
    tar(&["-xzf", &fixture("6-linear-parts")], folder.folder())?;
    let read = |name: &str| std::fs::read_to_string(folder.path(name));
    let job = serde_json::from_value(read("job")?.into())?;
    for party in ["lender", "bureau"] {
        let part = serde_json::to_value(read_stored_part(&folder.path(party), &job).await?)?;
        let stored = part["Linear"]["document"].as_str().context("a linear part")?;
        let saved: Value = serde_json::from_str(&read(&format!("{party}.json"))?)?;
        assert_eq!(serde_json::from_str::<Value>(stored)?, saved);
    }
    Ok(())
}

/// The parties of this format have stored copies of their tables.
#[test]
fn old_copies_yield_sketches_and_can_be_erased() -> Result<()> {
    let _alone = reserve_ports("fleet");
    let mut fleet = ReleasedFleet::new(crate::test_program());
    tar(&["-xzf", &fixture(6)], fleet.0.folder())?;
    let jobs: Vec<FleetJob> = serde_json::from_slice(&std::fs::read(fleet.0.path("jobs.json"))?)?;
    let mut job = jobs.into_iter().find(|job| job.kind == "training").context("a training")?;
    let whole = std::fs::read_to_string(fleet.0.path("training-0.csv"))?;
    let (shorter, last) = whole.trim_end().rsplit_once('\n').context("rows")?;
    let customer =
        format!("--store party-training-0 --containing a={}", last.split(',').next().context("a")?);
    ensure!(fleet.0.run(&format!("party list-copies {customer}")).contains("in 1 of 1 copies"));
    ensure!(fleet.0.fail(&format!("party erase-copies {customer}")).contains("--abandon-jobs"));
    let doctor = fleet.0.attempt("doctor --store party-training-0 --json");
    ensure!(String::from_utf8(doctor.stdout)?.contains("TABLE_COPIES"));

    fleet.services();
    ensure!(fleet.wait_for_outcome(&job)?["status"] == "failed");
    for (table, said) in [(shorter, "began this job with other rows"), (&whole, "without a tag")] {
        fleet.0.write("training-0.csv", table);
        fleet.parties(&job);
        for party in ["training-0", "training-1", "training-2"] {
            fleet.0.exits(party);
        }
        ensure!(fleet.0.log("training-0").contains(said), "{said}");
    }
    ensure!(
        fleet
            .0
            .run(&format!("party erase-copies {customer} --abandon-jobs"))
            .contains("copies erased: 1")
    );
    ensure!(fleet.0.run("party list-copies --store party-training-0").contains("no table copies"));

    // The sketches tell the same table from a changed one.
    fleet.0.has_default_policy = false;
    fleet.0.write("training-0.csv", shorter);
    fleet.0.write(
        "job.toml",
        &format!("exact = true{}", fleet::TRAINING.replace("rounds = ", "rounds = 1 # ")),
    );
    job.id = fleet.command(&["job", "create", "job.toml"]);
    fleet.parties(&job);
    for party in ["training-0", "training-1", "training-2"] {
        wait_until("the party's error", || fleet.0.log(party).contains("NO_COMPANIONS"));
        fleet.0.kill(party);
    }
    fleet.0.write("training-0.csv", &whole);
    job.id = fleet.command(&["job", "create", "job.toml"]);
    fleet.parties(&job);
    ensure!(fleet.ended(&job)?["status"] == "done");
    Ok(())
}

/// A payments job costs more than all others, so the other tests finish only that of the newest format.
mod long {
    #[test]
    fn payments_jobs_of_formats_1_4_and_5_go_on() -> anyhow::Result<()> {
        [1, 4, 5]
            .into_iter()
            .try_for_each(|format| super::go_on(format, |job| job.kind == "payments"))
    }
}

/// Returns words of the reason for which a job of this format must end.
fn find_reason(format: &str, job: &FleetJob) -> Option<&'static str> {
    match (format, job.kind.as_str()) {
        ("1" | "2" | "4" | "5" | "6", "sum" | "training") => Some("without a tag"),
        ("6-sealed" | "6-checked-sealed", "sealed") => Some("train a new model"),
        _ => None,
    }
}

fn go_on(format: impl Display, chosen: impl Fn(&FleetJob) -> bool) -> Result<()> {
    let format = format.to_string();
    let _alone = reserve_ports("fleet");
    let mut fleet = ReleasedFleet::new(crate::test_program());
    tar(&["-xzf", &fixture(&format)], fleet.0.folder())?;
    let jobs: Vec<FleetJob> = serde_json::from_slice(&std::fs::read(fleet.0.path("jobs.json"))?)?;
    let jobs: Vec<FleetJob> = jobs.into_iter().filter(chosen).collect();
    ensure!(!jobs.is_empty(), "no job is left");
    let (ending, jobs): (Vec<FleetJob>, Vec<FleetJob>) =
        jobs.into_iter().partition(|job| find_reason(&format, job).is_some());
    if format == "6-aligning" {
        // A party has not joined a job, and has paid nothing, until its rows are aligned.
        for party in 0..3 {
            fleet.0.run(&format!(
                "party decide --store party-vertical-{party} --private 9 --vertical"
            ));
        }
    }
    fleet.services();
    for job in &ending {
        let outcome = fleet.wait_for_outcome(job)?;
        let reason = find_reason(&format, job).context("a reason")?;
        ensure!(
            outcome["status"] == "failed" && outcome.to_string().contains(reason),
            "{}: {outcome}",
            job.kind
        );
        let (opened, _) = fleet.progress(job)?;
        ensure!(opened == job.opened, "{}: {opened} rounds, not {}", job.kind, job.opened);
        let last = fleet.0.run(&format!("job --json result {} --round {}", job.id, opened - 1));
        let last: Value = serde_json::from_str(&last)?;
        if job.last_sum.is_some() {
            ensure!(last["sum"] == serde_json::json!(fleet::add_values(opened - 1)), "{last}");
        } else {
            ensure!(
                last["history"].is_array() && last["state"].is_object(),
                "{}: {last}",
                job.kind
            );
        }
    }
    for job in &jobs {
        let (before, _) = fleet.progress(job)?;
        // The services finish a round by themselves if all its parts were in.
        let opened = job.opened..=job.opened + 1;
        ensure!(opened.contains(&before), "{}: {before} rounds, not {opened:?}", job.kind);
        fleet.parties(job);
    }
    for job in &jobs {
        let outcome = fleet.ended(job).with_context(|| job.kind.clone())?;
        ensure!(outcome["status"] == "done", "{}: {outcome}", job.kind);
        if let Some(expected) = &job.last_sum {
            let sum = fleet.last_sum(job)?;
            ensure!(sum == *expected, "{}: {sum:?}, not {expected:?}", job.kind);
        }
    }
    Ok(())
}

/// Writes a fixture with the binary that `QUORATE_FLEET_BY` names, of the format that it writes.
#[test]
#[ignore = "makes a fixture of a released version"]
fn make() -> Result<()> {
    let binary = std::env::var("QUORATE_FLEET_BY").context("QUORATE_FLEET_BY names no binary")?;
    let format =
        std::env::var("QUORATE_FLEET_FORMAT").context("QUORATE_FLEET_FORMAT is not set")?;
    let mut fleet = ReleasedFleet::new(&binary);
    let is_sealed = format.ends_with("-sealed");
    if is_sealed {
        std::fs::create_dir(fleet.0.path("dealer"))?;
    }
    fleet.services();
    let mut jobs = if is_sealed { fleet.create_sealed()? } else { fleet.create()? };
    // The slowest first, so that all are under way at one moment and none is over.
    for job in jobs.iter().rev() {
        fleet.parties(job);
        fleet.under_way(job)?;
    }
    fleet.0.kill_all();
    // What each had opened by then is read from its store, with the services started again.
    fleet.services();
    for job in &mut jobs {
        let (opened, over) = fleet.progress(job)?;
        ensure!(!over, "{} is over already: try again", job.kind);
        job.opened = opened;
        println!("{}: {opened} rounds", job.kind);
    }
    fleet.0.kill_all();
    std::fs::write(fleet.0.path("jobs.json"), serde_json::to_vec_pretty(&jobs)?)?;
    tar(&["-czf", &fixture(format), "--exclude=*.log", "."], fleet.0.folder())
}
