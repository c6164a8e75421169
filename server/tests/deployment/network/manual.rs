//! The commands of docs/deploy.md and docs/tutorial.md, as written: each block runs on the hosts that stand before it.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Stdio;

use quorate_client::learn::model_file::ModelFile;
use quorate_tests::testbed::isolated_command;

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
fn a_bank_of_the_tutorial_gets_the_model_with_four_commands() {
    alone("manual::a_bank_of_the_tutorial_gets_the_model_with_four_commands", |world| {
        let (_, page) = TUTORIAL.split_once("\n## Across organisations\n").unwrap();
        let of_bank = blocks(page).into_iter().filter(|(hosts, _)| hosts.contains(&"bank-1"));
        assert_eq!(of_bank.map(|(_, block)| block.matches("quorate ").count()).sum::<usize>(), 4);
        let banks = ["bank-1", "bank-2", "bank-3"];
        for bank in banks {
            let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/examples");
            std::fs::create_dir(world.path(bank)).unwrap();
            std::fs::copy(
                examples.join(format!("{bank}-may.csv")),
                world.path(bank).join("may.csv"),
            )
            .unwrap();
        }
        // The README's test trains the default number of trees.
        let page = page.replace("--parties 3", "--parties 3 --rounds 20");
        let printed = run_page(&world, &page).concat().concat();
        assert_eq!(
            printed.matches("our own rows alone: average precision").count(),
            3,
            "{printed}"
        );
        let read = |host: &str| ModelFile::read(&world.path(host).join("model.json")).unwrap();
        assert!(read("agg").workload.is_sealed());
        assert_eq!(banks.map(|bank| read(bank).hash()), [read("agg").hash(); 3]);
    });
}
