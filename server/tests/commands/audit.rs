//! The audit log, the origin and expiry of tokens, and the version.

use quorate_client::clock::now_ms;
use quorate_models::payments::civil::format_time;
use serde_json::{Value, json};

use super::{ProcessDeployment, fetch, quorate, text};

/// Creates an operator's token in a file of its name.
fn create(world: &ProcessDeployment, name: &str, by: &str) {
    world.write(name, &world.run(&format!("token create {name} --role operator {by}")));
}

fn names(world: &ProcessDeployment, more: &str) -> Vec<String> {
    let tokens: Vec<Value> =
        serde_json::from_str(&world.run(&format!("token list --json --store auth-1{more}")))
            .unwrap();
    tokens.iter().map(|token| token["name"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn the_log_shows_who_did_what_and_when() {
    let mut world = ProcessDeployment::start();
    let job = world.create("one", 2, 1);
    world.close("auth-1");
    create(&world, "anna", "--store auth-1");
    create(&world, "bert", "--token anna");
    world.run("token revoke bert --store auth-1");

    // QUORATE_AGGREGATOR is set, and must not redirect the token of an authority.
    let shown = world.run("log --token anna --kind token.created --person bert");
    let words: Vec<&str> = shown.split_whitespace().collect();
    assert_eq!((shown.lines().count(), &words[2..5]), (1, &["anna", "token.created", "bert"][..]));
    let event: Value = serde_json::from_str(
        &world.run("log --token anna --json --kind token.created --person bert"),
    )
    .unwrap();
    let second = event["at_ms"].as_u64().unwrap() / 1000;
    assert_eq!(words[1], format_time(second));
    assert!(world.run(&format!("log --job {}", &job[..8])).contains("job.created"));
    assert_eq!(world.run(&format!("log --job {}", "0".repeat(64))), "");

    let whole = world.run("log --token anna --kind token");
    world.kill("auth-1");
    assert_eq!(world.run("log --store auth-1 --kind token"), whole);
    let count = |filter: &str| world.run(&format!("log --store auth-1 {filter}")).lines().count();
    assert_eq!(
        ["--kind token", "--kind backup", "--person anna", "--person bert"].map(count),
        [3, 0, 2, 2]
    );
    let (day, later, earlier) = (&words[1][..10], format_time(second + 1), format_time(second - 1));
    let within = |bounds: String| count(&format!("--kind token.created --person bert {bounds}"));
    let bounds = [
        format!("--since {day} --until {day}"),
        format!("--since {0} --until {0}", words[1]),
        format!("--since {later}"),
        format!("--until {earlier}"),
    ];
    assert_eq!(bounds.map(within), [1, 1, 0, 0]);

    let table = world.run("log --store auth-1 --csv");
    let mut table = csv::Reader::from_reader(table.as_bytes());
    assert_eq!(
        table.headers().unwrap(),
        vec!["seq", "time", "actor", "action", "object", "job", "details"]
    );
    let last = table.records().map(Result::unwrap).last().unwrap();
    assert_eq!([&last[2], &last[3], &last[4]], ["operator", "token.revoked", "bert"]);
}

#[test]
fn all_tokens_of_a_person_who_leaves_are_revoked_together() {
    let mut world = ProcessDeployment::start();
    world.close("auth-1");
    create(&world, "anna", "--store auth-1");
    for (name, by) in [("spare", "anna"), ("deep", "spare"), ("reused", "anna")] {
        create(&world, name, &format!("--token {by}"));
    }
    // Neither does a revoked link hide `deep`, nor does a name belong to Anna for good.
    world.run("token revoke spare --token anna");
    world.run("token revoke reused --token anna");
    create(&world, "reused", "--store auth-1");
    create(&world, "direct", "--token anna");
    assert_eq!(names(&world, " --person anna"), ["anna", "deep", "direct"]);
    assert!(world.run("token list --token deep").contains("by spare <- anna <- operator"));

    let warned = text(&world.attempt("token revoke anna --token anna").stderr);
    assert!(
        warned.contains("deep") && warned.contains("--person anna") && !warned.contains("reused"),
        "{warned}"
    );
    assert_eq!(world.run("token revoke --person anna --token deep").lines().count(), 2);
    assert_eq!(names(&world, ""), ["reused"]);
    world.fail("token list --token deep");
    world.fail("token list --token direct");
    world.fail("token revoke --person anna --token reused");
}

#[test]
fn the_doctor_names_tokens_that_expire_soon() {
    let world = ProcessDeployment::start();
    world.run("token create brief --role metrics --days 13 --store agg");
    world.run("token create lasting --role metrics --days 15 --store agg");
    let found = text(&world.attempt("doctor --store agg").stdout);
    assert!(found.contains("TOKEN_EXPIRES: token brief") && !found.contains("lasting"), "{found}");
    let tokens: Value = serde_json::from_str(&world.run("token list --json --store agg")).unwrap();
    assert_eq!(tokens[0]["created_by"], json!(["operator"]));
    assert!(tokens[0]["created_s"].as_u64().is_some_and(|second| second <= now_ms() / 1000));
}

#[test]
fn the_documented_bounds_are_those_of_the_routes() {
    for (path, schema, mut body) in [
        ("/v1/tokens", "TokenRequest", json!({ "name": "x", "role": "creator" })),
        ("/v1/invitations", "NewInvitation", json!({ "name": "x", "role": "party" })),
    ] {
        for (bound, beyond) in [("minimum", -1), ("maximum", 1)] {
            let world = ProcessDeployment::start();
            let token = std::fs::read_to_string(world.path("auth-1/operator.token")).unwrap();
            let runtime = tokio::runtime::Runtime::new().unwrap();
            let ask = |method: &str, path: &str, body: &str| -> Value {
                let url = format!("{}{path}", world.authority);
                let request = reqwest::Client::new().request(method.parse().unwrap(), url);
                let answer = request.bearer_auth(token.trim()).body(body.to_owned()).send();
                let body = runtime.block_on(async { answer.await?.text().await });
                serde_json::from_str(&body.unwrap()).unwrap()
            };
            let described = ask("GET", "/v1/openapi.json", "");
            let days = described["components"]["schemas"][schema]["properties"]["days"][bound]
                .as_i64()
                .unwrap();
            body["days"] = (days + beyond).into();
            assert_eq!(ask("POST", path, &body.to_string())["status"], 400);
            body["days"] = days.into();
            assert!(ask("POST", path, &body.to_string()).to_string().contains("\"line\""));
        }
    }
}

#[test]
fn the_version_and_the_metrics_show_the_same_commit() {
    let version = text(&quorate().arg("--version").output().unwrap().stdout);
    let commit = version.strip_prefix(concat!("quorate ", env!("CARGO_PKG_VERSION"), " ("));
    let commit = commit.and_then(|rest| rest.strip_suffix(")\n")).unwrap();
    let metrics = fetch(&ProcessDeployment::start().authority, "GET", "/metrics", "").unwrap();
    assert!(!commit.is_empty() && metrics.contains(&format!("commit=\"{commit}\"")), "{metrics}");
}

#[test]
fn the_log_rejects_filters_that_can_match_nothing() {
    let world = ProcessDeployment::start();
    create(&world, "anna", "--store agg");
    for (filter, remedy) in [
        ("--kind tok", "token"),
        ("--kind job,token.create", "token.created, token.kept"),
        ("--since 2026-02-30", "expected a date"),
        ("--since 2026-03-02 --until 2026-03-01", "is after"),
        ("--job none", "hexadecimal"),
    ] {
        let printed = world.fail(&format!("log --store agg {filter}"));
        assert!(printed.contains(remedy), "{printed}");
    }
    let note = |filter: &str| text(&world.attempt(&format!("log --store agg {filter}")).stderr);
    assert!(note("--person ana").contains("no event in this log names \"ana\""));
    assert!(note("--person anna --kind job").contains("no event matches"));
    assert_eq!(note("--person anna"), "");
}

#[test]
fn a_token_cannot_take_the_name_of_another_actor() {
    let world = ProcessDeployment::start();
    let job = world.create("one", 2, 1);
    let _party = world.spawn("bank", &world.write("d.csv", "1,2,3\n"), &["--job", &job]);
    world.until(|| world.said("bank", "enrolled"));
    for store in ["agg", "auth-1"] {
        for name in ["anyone", "aggregator", "operator", "0perator", "any-one", "auth-1", "bank"] {
            let printed =
                world.fail(&format!("token create {name} --role observer --store {store}"));
            assert!(printed.contains("could be mistaken"), "{printed}");
        }
    }
}

#[test]
fn invitations_end_with_the_person_behind_a_revoked_token() {
    let mut world = ProcessDeployment::start();
    world.close("auth-1");
    create(&world, "anna", "--store auth-1");
    create(&world, "spare", "--token anna");
    world.run("invite bank --token spare");
    world.run("token revoke spare --token anna");
    world.run("token revoke --person anna --store auth-1");
    assert!(world.run("log --store auth-1 --kind invitation --person anna").contains("bank"));
}

#[test]
fn a_copy_of_the_operator_token_ends_when_a_person_leaves() {
    let mut world = ProcessDeployment::start();
    world.close("auth-1");
    create(&world, "anna", "--store auth-1");
    for revoke in ["--person anna", "operator"] {
        std::fs::copy(world.path("auth-1/operator.token"), world.path("kept")).unwrap();
        world.run("token list --token kept");
        world.run(&format!("token revoke {revoke} --store auth-1"));
        world.fail("token create back --role operator --token kept");
        world.run("token list --store auth-1");
    }
}

#[test]
fn parties_that_were_invited_through_the_tokens_of_a_person_are_named() {
    let mut world = ProcessDeployment::start();
    world.close("auth-1");
    create(&world, "anna", "--store auth-1");
    create(&world, "ci", "--token anna");
    world.run_with("join --store ghost", &world.run("invite ghost --token ci"));
    let unused = world.run("invite late --token ci");
    // The name now belongs to somebody else.
    world.run("token revoke ci --store auth-1");
    create(&world, "ci", "--store auth-1");
    world.run_with("join --store honest", &world.run("invite honest --token ci"));

    let warned = text(&world.attempt("token revoke --person anna --store auth-1").stderr);
    let logged = world.run("log --person anna --kind party.enrolled --store auth-1");
    for shown in [warned, logged] {
        assert!(shown.contains("ghost") && !shown.contains("honest"), "{shown}");
    }
    assert!(world.fail_with("join --store late", &unused).contains("INVITATION_EXPIRED"));
}
