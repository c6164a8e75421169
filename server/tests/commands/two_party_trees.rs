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
    world.write(
        "lender.toml",
        &world.run("schema infer --exact lender.csv --identifier id --target late"),
    );
    let schema = world.run("schema infer --exact bureau.csv --identifier id");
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

/// If a party inferred the format from the column, the label `1,5` would turn every other label, such as `2.037`, into thousands.
#[test]
fn one_label_does_not_change_how_the_other_noised_labels_are_read() {
    let world = ProcessDeployment::start();
    let (mut lender, mut others) = ("id;x;loss\nc0;1;1,5\n".to_owned(), "id,x\nc0,1\n".to_owned());
    for row in 1..220 {
        let loss = if row < 200 { format!("2.{:03}", row * 37 % 1000) } else { String::new() };
        lender += &format!("c{row};{};{loss}\n", row % 53);
        others += &format!("c{row},{}\n", row % 41);
    }
    let (lender, others) = (world.write("lender.csv", &lender), world.write("others.csv", &others));
    let mut job = "title = 'losses'\nmax_parties = 3\nquorum = 2\nk_min = 2\nscheme = 'pad'\ncolluders = 0\n\
         [vertical]\nlabel_holder = 'lender'\ntarget = 'loss'\nidentifiers = ['id']\nmax_rows = 1000\n\
         target_kind = { real = { offset = 0.0, scale = 2500.0 } }\n\
         model = { boost = { trees = 4, depth = 2 } }\n\
         labels = { noise = { epsilon = 4.0, delta = 1e-5 } }\n"
        .to_owned();
    for party in ["bureau", "lender", "shop"] {
        job += &format!("[[vertical.blocks]]\nparty = '{party}'\n");
        job +=
            "columns = [{ name = 'x', kind = { numeric = { offset = 0.0, scale_log2 = 7 } } }]\n";
    }
    world.write("job.toml", &job);
    let refused = world.run("job create job.toml");
    assert!(!world.spawn("lender", &lender, &["--job", refused.trim()]).ends());
    assert!(
        world.said("lender", "line 3, column loss") && world.said("lender", "Nothing was sent")
    );

    let (job, scores) = (world.run("job create job.toml"), world.path("scores.csv"));
    let flags = ["--job", job.trim(), "--scores", scores.to_str().unwrap(), "--decimal", "comma"];
    let mut parties = [
        world.spawn("lender", &lender, &flags),
        world.spawn("bureau", &others, &["--job", job.trim(), "--seen-alone"]),
        world.spawn("shop", &others, &["--job", job.trim(), "--seen-alone"]),
    ];
    assert!(parties.iter_mut().all(ChildProcess::ends), "{}", world.log("lender"));
    let scores = std::fs::read_to_string(scores).unwrap();
    let read = |line: &str| line.split(',').nth(1).unwrap().parse::<f64>().unwrap();
    let losses: Vec<f64> = scores.lines().skip(1).map(read).collect();
    assert!(losses.len() == 20 && losses.iter().all(|loss| *loss > 1000.0), "{scores}");
}
