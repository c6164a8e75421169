//! The commands of docs/deploy.md, as it is written there: each block runs on the host that stands before it.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Stdio};

use super::world::{HOSTS, HostWorld, alone, text};

const MANUAL: &str = include_str!("../../../../docs/deploy.md");

/// The shell blocks of the manual with their hosts, in order.
fn blocks() -> Vec<(Vec<&'static str>, &'static str)> {
    let mut all = Vec::new();
    let mut rest = MANUAL;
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
    let program = Path::new(env!("CARGO_BIN_EXE_quorate")).parent().unwrap();
    let path = std::env::var("PATH").unwrap_or_default();
    let done = Command::new("timeout")
        .args(["--kill-after=5", "120", "sh", "-e", "-c", block])
        .current_dir(world.path(host))
        .env("PATH", format!("{}:{}:{path}", bin.display(), program.display()))
        .env("QUORATE_TEST_HOST", host)
        .env("SAFE", world.path(&format!("{host}-volume")))
        .env_remove("QUORATE_AGGREGATOR")
        .env_remove("QUORATE_TOKEN")
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let (printed, said) = (text(&done.stdout), text(&done.stderr));
    assert!(done.status.success(), "on {host}:\n{block}\n{printed}\n{said}");
    printed
}

#[test]
fn the_half_hour_ends_with_a_sum() {
    alone("manual::the_half_hour_ends_with_a_sum", |world| {
        let bin = stand_ins(&world);
        HOSTS.iter().for_each(|host| std::fs::create_dir(world.path(host)).unwrap());
        let mut last = String::new();
        for (hosts, block) in blocks() {
            for host in hosts {
                last = run(&world, &bin, host, block);
            }
        }
        assert!(last.contains("sum: [6,30,300]"), "{last}");
    });
}
