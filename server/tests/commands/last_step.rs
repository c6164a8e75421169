//! The adapted model that a party writes beside the joint one, and how often the party reads its files for both.

use std::io::Write as _;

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

/// Returns how many files of `size` bytes a process has read.
fn count_passes(pid: u32, size: usize) -> usize {
    let figures = std::fs::read_to_string(format!("/proc/{pid}/io")).unwrap();
    let bytes = figures.lines().find_map(|line| line.strip_prefix("rchar: ")).unwrap();
    (bytes.parse::<usize>().unwrap() + size / 2) / size
}

#[test]
fn a_party_reads_its_rows_once_before_its_first_request_and_once_in_its_job() {
    let mut world = Testbed::new(test_program());
    let authorities = ["auth-1", "auth-2"].map(|name| world.authority(name).serve());
    let urls = authorities.each_ref().map(String::as_str);
    world.aggregator_url = Some(world.aggregator("agg", &urls).serve());
    let write_table = |note: &str| {
        let rows =
            (0..1000).map(|row| format!("{},{},{note}\n", row % 97, u8::from(row % 97 > 70)));
        format!("amount,fraud,note\n{}", String::from_iter(rows))
    };
    world.write("other.csv", &write_table("x"));
    let schema = world.run("schema infer --exact other.csv --target fraud --ignore note");
    world.write("schema.toml", &schema);
    // Beside this file, all else that the party reads is small. Its last row causes a remark.
    let table = write_table(&"x".repeat(16_000)) + "1000000000,1,x\n";

    // With noise, the differencing guard reads the rows once more. The second job has an old model to compare with.
    for (title, protection, passes_in_job) in [("may", "--sealed", 1), ("june", "--epsilon 4", 2)] {
        let start = |world: &mut Testbed, bank: &str, files: &str| {
            let place =
                format!("--authority {} --authority {} --store {bank}-{title}", urls[0], urls[1]);
            world.start(
                bank,
                &format!("party --name {bank}-{title} {place} --job-title {title} {files}"),
            );
        };
        let data = world.write("bank-1.csv", &table);
        let pipe = world.path("once.toml");
        assert!(isolated_command("mkfifo").arg(&pipe).status().unwrap().success());
        start(&mut world, "bank-1", "--data bank-1.csv --schema once.toml --model model.json");
        // The party opens the pipe, and would find no file a second time.
        let mut writer = std::fs::File::create(&pipe).unwrap();
        std::fs::remove_file(pipe).unwrap();
        writer.write_all(schema.as_bytes()).unwrap();
        drop(writer);
        let pid = world.find_pid("bank-1");
        wait_until("the first request", || {
            world.log("bank-1").contains(&format!("no job with the title \"{title}\""))
        });
        assert_eq!(count_passes(pid, table.len()), 1);

        let remarks = world.log("bank-1").matches("column amount").count();
        world.run(&format!(
            "job create --train schema.toml --title {title} --parties 3 --rounds 2 {protection}"
        ));
        wait_until("the remark on the rows", || {
            world.log("bank-1").matches("column amount").count() > remarks
        });
        assert_eq!(count_passes(pid, table.len()), 1 + passes_in_job);

        // The training, the comparison and the adaptation need no further pass.
        std::fs::remove_file(data).unwrap();
        for bank in ["bank-2", "bank-3"] {
            start(&mut world, bank, "--data other.csv --schema schema.toml");
        }
        ["bank-1", "bank-2", "bank-3"].into_iter().for_each(|bank| world.ends(bank));
        let adapted = ModelFile::read(&world.path("model.adapted.json")).unwrap();
        assert!(adapted.is_adapted() && adapted.title.contains(title), "{}", world.log("bank-1"));
        assert!(!world.log("bank-1").contains("without a comparison"), "{}", world.log("bank-1"));
    }
}
