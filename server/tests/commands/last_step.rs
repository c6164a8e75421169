//! The adapted model that a party writes beside the joint one.

use quorate_client::learn::model_file::ModelFile;

use super::*;

#[test]
fn a_party_that_cannot_write_its_adapted_model_only_warns() {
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
    world.write("schema.toml", &world.run("schema infer bank-1.csv --target fraud"));
    let flags = "--parties 3 --rounds 8 --validation-fraction 0.3";
    let job = world.run(&format!("job create --train schema.toml {flags}"));
    std::fs::create_dir(world.path("bank-3.adapted.json")).unwrap();
    for (bank, more) in banks.into_iter().zip(["", " --json", ""]) {
        let place = format!("--authority {} --authority {} --store {bank}", urls[0], urls[1]);
        let files = format!("--data {bank}.csv --model {bank}.json");
        world.start(
            bank,
            &format!("party --name {bank} {place} --job {} {files}{more}", job.trim()),
        );
    }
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
    assert!(last["adapted_comparison"]["joint"]["average_precision"].is_number(), "{last}");
    let log = world.log("bank-3");
    assert!(log.contains("warning: cannot write bank-3.adapted.json"), "{log}");
}
