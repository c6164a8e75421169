//! The adapted model that a party writes beside the joint one.

use quorate_client::learn::model_file::ModelFile;
use quorate_tests::testbed::wait_until;

use super::*;

/// Returns whether a process has a TCP socket.
fn has_connection(pid: &str) -> bool {
    let sockets = std::fs::read_to_string("/proc/net/tcp").unwrap();
    let inodes = sockets.lines().filter_map(|line| line.split_whitespace().nth(9));
    let names = Vec::from_iter(inodes.map(|inode| format!("socket:[{inode}]")));
    let files = std::fs::read_dir(format!("/proc/{pid}/fd")).unwrap();
    let mut targets = files.filter_map(|file| file.ok()?.path().read_link().ok());
    targets.any(|target| names.iter().any(|name| target == Path::new(name)))
}

#[test]
fn a_party_adapts_without_a_connection_and_a_failure_only_warns() {
    let mut world = Testbed::new(test_program());
    let authorities = ["auth-1", "auth-2"].map(|name| world.authority(name).serve());
    let urls = authorities.each_ref().map(String::as_str);
    world.aggregator_url = Some(world.aggregator("agg", &urls).serve());
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/examples");
    let banks = ["bank-1", "bank-2", "bank-3"];
    for bank in banks {
        let table = world.path(&format!("{bank}.csv"));
        std::fs::copy(examples.join(format!("{bank}-may.csv")), table).unwrap();
    }
    world.write("schema.toml", &world.run("schema infer --exact bank-1.csv --target fraud"));
    let flags = "--sealed --parties 3 --rounds 8 --validation-fraction 0.3";
    let job = world.run(&format!("job create --train schema.toml {flags}"));
    std::fs::create_dir(world.path("bank-3.adapted.json")).unwrap();
    // Writing to a pipe waits for its reader, so this party stays in its last step.
    let pipe = world.path("bank-2.adapted.json");
    assert!(isolated_command("mkfifo").arg(&pipe).status().unwrap().success());
    for (bank, more) in banks.into_iter().zip(["", " --json", ""]) {
        let place = format!("--authority {} --authority {} --store {bank}", urls[0], urls[1]);
        let files = format!("--data {bank}.csv --model {bank}.json");
        world.start(
            bank,
            &format!("party --name {bank} {place} --job {} {files}{more}", job.trim()),
        );
    }
    let pid = world.find_pid("bank-2").to_string();
    wait_until("the joint model", || world.path("bank-2.json").exists());
    wait_until("the party to close its connections", || !has_connection(&pid));
    assert!(std::fs::read_to_string(pipe).unwrap().contains("not for sharing"));
    banks.into_iter().for_each(|bank| world.ends(bank));

    let read = |file: &str| ModelFile::read(&world.path(file)).unwrap();
    assert_eq!(read("bank-3.json").hash(), read("bank-1.json").hash());
    assert!(!read("bank-1.json").is_adapted() && read("bank-1.adapted.json").is_adapted());
    let log = world.log("bank-1");
    assert!(log.contains("score your rows with bank-1.adapted.json"), "{log}");
    assert!(log.contains("only bank-1.json may be shared"), "{log}");
    assert_eq!(log.lines().filter(|line| line.starts_with("bank-1  ")).count(), 1, "{log}");
    let log = world.log("bank-2");
    let last: Value = serde_json::from_str(log.lines().last().unwrap()).unwrap();
    assert_eq!(last["adapted_model"], "bank-2.adapted.json");
    assert_eq!(last["adapted_comparison"]["own"], last["comparison"]["own"]);
    assert!(last["adapted_comparison"]["adapted"]["average_precision"].is_number(), "{last}");
    let log = world.log("bank-3");
    assert!(log.contains("warning: cannot write bank-3.adapted.json"), "{log}");
}
