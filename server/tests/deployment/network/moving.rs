//! A deployment of the released version, without TLS and invitations, moves to both.

use std::process::Command;

use serde_json::Value;

use super::world::{AGGREGATOR, alone};

#[test]
fn released_stores_move_to_tls_by_one_join_with_their_keys_and_jobs() {
    alone(
        "moving::released_stores_move_to_tls_by_one_join_with_their_keys_and_jobs",
        |mut world| {
            let stores = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/format-1.tar.gz");
            let unpacked =
                Command::new("tar").args(["-xzf", stores, "-C"]).arg(world.path("")).status();
            assert!(unpacked.unwrap().success());
            std::fs::rename(world.path("aggregator"), world.path("agg")).unwrap();
            let jobs = std::fs::read_to_string(world.path("jobs.json")).unwrap();
            let jobs: Vec<Value> = serde_json::from_str(&jobs).unwrap();
            let job = jobs.iter().find(|job| job["kind"] == "threshold").unwrap();

            world.serve(
            "auth-1",
            "authority --name auth-1 --store authority --listen auth-1.example:7101 --any-data-set",
        );
            let line = world.run("invite --aggregator --store authority");
            world.run_with("join --store agg", &line);
            world.serve("agg", AGGREGATOR);
            let address = world.run("invite --store agg");
            world.run_with("join --store authority", &address);
            world.write(
                "analyst.token",
                &world.run("token create analyst --role observer --store agg"),
            );

            let lines = world.run("invite --all --store authority");
            let id = job["id"].as_str().unwrap();
            let mut names = Vec::new();
            for party in job["parties"].as_array().unwrap() {
                let (name, file) = (party[0].as_str().unwrap(), party[1].as_str().unwrap());
                let store = format!("party-{name}");
                let line = lines.lines().find(|line| line.split(' ').next() == Some(name)).unwrap();
                let before = world.run(&format!("key show --store {store}"));
                world.run_with(&format!("join --store {store}"), &format!("{address}{line}"));
                assert_eq!(world.run(&format!("key show --store {store}")), before);
                world.start(name, &format!("party --store {store} --data {file} --job {id}"));
                names.push(name);
            }
            names.into_iter().for_each(|name| world.ends(name));
            let status = world.status(id);
            assert_eq!(status["outcome"]["status"], "done", "{status}");
        },
    );
}
