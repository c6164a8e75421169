//! Two parties train boosted trees from their schema files, if the job and the party without labels both consent.

use super::{ChildProcess, ProcessDeployment};

#[test]
fn two_parties_train_trees_only_with_consent() {
    let world = ProcessDeployment::start();
    let (mut lender, mut bureau) = ("id,age,late\n".to_owned(), "id,debt\n".to_owned());
    for row in 0..440 {
        let debt = row * 37 % 101;
        let late = if row < 400 { u8::from(debt > 50).to_string() } else { String::new() };
        lender += &format!("c{row},{},{late}\n", 20 + row % 53);
        bureau += &format!("c{row},{debt}\n");
    }
    let tables = [world.write("lender.csv", &lender), world.write("bureau.csv", &bureau)];
    world.write("lender.toml", &world.run("schema infer lender.csv --identifier id --target late"));
    let schema = world.run("schema infer bureau.csv --identifier id");
    world.write("bureau.toml", &schema);
    world.write("shop.toml", &schema);

    let create = "job create --vertical lender.toml bureau.toml";
    for (flags, remedy) in [
        ("", "add --model boost and --lone-scores"),
        ("--lone-scores", "add --model boost and --lone-scores"),
        ("--model boost", "lender sees the score that bureau gives to each row"),
        ("shop.toml --model boost --lone-scores", "exactly two schema files; remove the flag"),
    ] {
        let said = world.fail(&format!("{create} {flags}"));
        assert!(said.contains(remedy), "{flags}: {said}");
    }

    let job = world.run(&format!("{create} --model boost --lone-scores --rounds 4"));
    let job = job.trim();
    let refusal = world.party("bureau", &tables[1], &["--job", job]).output().unwrap();
    let said = String::from_utf8_lossy(&refusal.stderr);
    assert!(!refusal.status.success() && said.contains("agree with --seen-alone"), "{said}");

    let job = world.run(&format!("{create} --model boost --lone-scores --rounds 6"));
    let scores = world.path("scores.csv");
    let mut parties = [
        world.spawn(
            "lender",
            &tables[0],
            &["--job", job.trim(), "--scores", scores.to_str().unwrap()],
        ),
        world.spawn("bureau", &tables[1], &["--job", job.trim(), "--seen-alone"]),
    ];
    assert!(parties.iter_mut().all(ChildProcess::ends), "{}", world.log("lender"));
    assert_eq!(std::fs::read_to_string(scores).unwrap().lines().count(), 41);
}
