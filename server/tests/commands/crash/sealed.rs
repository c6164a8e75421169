//! Compares sealed and private trees with those in the clear, also if each server is killed before and after each kind of request of a search.

use std::collections::BTreeMap;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Mutex};

use quorate_client::learn::model_file::ModelFile;
use quorate_client::rows::data::Dataset;
use quorate_client::table::Table;
use quorate_launcher::value_noise::SealedCourse;
use quorate_protocols::workload::Workload;
use quorate_tests::testbed::{PATIENCE, Testbed, wait_until};

use crate::test_program;

/// The kinds of requests, with the numbers of their encoding.
const KINDS: [(&str, u8); 5] = [("Begin", 3), ("Deal", 4), ("Step", 0), ("Check", 5), ("Open", 1)];
const SERVERS: [&str; 3] = ["agg", "auth-1", "auth-2"];
const BANKS: [&str; 3] = ["north", "south", "west"];
const TWO_CLASSES: &str = "--target good --ignore fold";
const FIVE_CLASSES: &str = "--target fold";
const NUMBER: &str = "--target re03 --numeric re03 --ignore fold";

/// A request of a search, whether it was answered, and where the test says whether it passes.
type Sighting = (&'static str, bool, Sender<bool>);

fn may_pass(test: &Sender<Sighting>, kind: &'static str, is_answered: bool) -> io::Result<()> {
    let (verdict, heard) = channel();
    let _ = test.send((kind, is_answered, verdict));
    if heard.recv().unwrap_or(true) { Ok(()) } else { Err(io::ErrorKind::BrokenPipe.into()) }
}

/// Starts a proxy for an authority that shows the test each request of a search, and each answer. Returns its URL.
fn watch(authority: &str, test: Sender<Sighting>) -> String {
    let (listener, upstream) =
        (TcpListener::bind("127.0.0.1:0").unwrap(), authority.replace("http://", ""));
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let Ok(server) = TcpStream::connect(&upstream) else { continue };
            let shared = Arc::new((client, server, Mutex::new(None), test.clone()));
            for relay in [relay_requests, relay_answers] {
                let shared = Arc::clone(&shared);
                std::thread::spawn(move || {
                    let _ = relay(&shared);
                    let _ = [&shared.0, &shared.1].map(|side| side.shutdown(Shutdown::Both));
                });
            }
        }
    });
    url
}

/// The client, the server, the kind of request that waits for its answer, and the test.
type Connection = (TcpStream, TcpStream, Mutex<Option<&'static str>>, Sender<Sighting>);

fn relay_requests((client, server, waiting, test): &Connection) -> io::Result<()> {
    let mut client = BufReader::new(client);
    loop {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            if client.read_line(&mut head)? == 0 {
                return Ok(());
            }
        }
        let len = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        let mut body = vec![0; len.unwrap_or(0)];
        client.read_exact(&mut body)?;
        // The request for an authority's public key belongs to no run.
        if head.contains("/search HTTP")
            && let Some(&(kind, _)) = KINDS.iter().find(|(_, number)| *number == body[0])
        {
            may_pass(test, kind, false)?;
            *waiting.lock().unwrap() = Some(kind);
        }
        { server }.write_all(&[head.as_bytes(), &body].concat())?;
    }
}

fn relay_answers((client, server, waiting, test): &Connection) -> io::Result<()> {
    let mut buffer = vec![0; 1 << 20];
    client.set_nodelay(true)?;
    while let count @ 1.. = { server }.read(&mut buffer)? {
        if let Some(kind) =
            waiting.lock().unwrap().take().filter(|_| buffer.starts_with(b"HTTP/1.1 200"))
        {
            may_pass(test, kind, true)?;
        }
        { client }.write_all(&buffer[..count])?;
    }
    Ok(())
}

fn start_training(world: &mut Testbed, authorities: &[String; 2], target: &str, flags: &str) {
    let text = include_str!("../../../../data/ionosphere.csv");
    let (header, rows) = text.split_once('\n').unwrap();
    world.write("all.csv", text);
    let schema = world.run(&format!("schema infer --exact all.csv --ignore id {target}"));
    world.write("schema.toml", &schema);
    let job =
        world.run(&format!("job create --train schema.toml --parties 3 {flags}")).trim().to_owned();
    for (place, bank) in BANKS.into_iter().enumerate() {
        let own: Vec<&str> = rows.lines().skip(place).step_by(BANKS.len()).collect();
        world.write(&format!("{bank}.csv"), &format!("{header}\n{}\n", own.join("\n")));
        let services = format!("--authority {} --authority {}", authorities[0], authorities[1]);
        world.start(bank, &format!("party --name {bank} {services} --store {bank} --job {job} --data {bank}.csv --model {bank}.json"));
    }
}

/// Returns the model, which must be that of a training in the clear with the noise that follows from the servers' keys.
fn finish_training(world: &mut Testbed) -> ModelFile {
    BANKS.into_iter().for_each(|bank| world.ends(bank));
    let model = ModelFile::read(&world.path("north.json")).unwrap();
    let read = |bank: &str| {
        let table = Table::read(&world.path(&format!("{bank}.csv"))).unwrap();
        (
            bank.to_owned(),
            Dataset::of_job(&table, &model.workload, &Vec::from_iter(0..table.rows())).unwrap().0,
        )
    };
    let tables = BTreeMap::from(BANKS.map(read));
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let aggregator = super::AggregatorClient::at(world.aggregator_url.as_deref().unwrap()).unwrap();
    let rounds = SealedCourse::fetch(&aggregator, model.job);
    let rounds = runtime.block_on(rounds).unwrap();
    world.kill_all();
    let replay = |servers: [&str; 3]| {
        runtime
            .block_on(rounds.replay(servers.map(|name| world.path(name)), &tables))
            .unwrap()
            .hash()
    };
    assert_eq!(model.hash(), replay(SERVERS));
    assert_ne!(model.hash(), replay(["agg", "auth-1", "auth-1"]));
    model
}

#[test]
fn early_stopping_compares_losses_with_noise() {
    let mut world = Testbed::with_secret_noise(test_program());
    let authorities = ["auth-1", "auth-2"].map(|name| world.authority(name).serve());
    let urls = authorities.each_ref().map(String::as_str);
    world.aggregator_url = Some(world.aggregator("agg", &urls).serve());
    // These trees are too weak to lower an exact loss. Noise favours one of 24 later bundles, except once in a million runs.
    let flags = "--sealed --rounds 100 --depth 1 --learning-rate 0.00001 --early-stopping 100";
    start_training(&mut world, &authorities, TWO_CLASSES, flags);
    let model = finish_training(&mut world);
    let Workload::Boost(spec) = &model.workload else { unreachable!() };
    assert!(model.state.boost().unwrap().chosen(spec).len() > 4);
}

#[test]
fn sealed_trees_are_those_in_the_clear_after_a_kill_at_each_step() {
    train_through_crashes(
        TWO_CLASSES,
        "--sealed --rounds 16 --monotone re02=1,re03=-1",
        16,
        Victims::InTurn,
    );
}

#[test]
fn private_trees_are_those_in_the_clear_after_a_kill_at_each_step() {
    train_through_crashes(
        TWO_CLASSES,
        "--epsilon 4 --rounds 28 --depth 3 --monotone re02=1 --validation-fraction 0.2",
        28,
        Victims::InTurn,
    );
}

#[test]
fn private_trees_are_those_in_the_clear_after_kills_with_more_classes() {
    train_through_crashes(FIVE_CLASSES, "--epsilon 4 --rounds 6 --depth 3", 30, Victims::InTurn);
}

#[test]
fn private_trees_are_those_in_the_clear_after_kills_with_a_number() {
    train_through_crashes(NUMBER, "--epsilon 4 --rounds 28 --depth 3", 28, Victims::InTurn);
}

mod long {
    use super::*;

    #[test]
    fn sealed_trees_are_those_in_the_clear_whichever_server_is_killed_at_whichever_step() {
        train_through_crashes(
            TWO_CLASSES,
            "--sealed --rounds 32 --monotone re02=1,re03=-1",
            32,
            Victims::All,
        );
    }

    #[test]
    fn private_trees_are_those_in_the_clear_whichever_server_is_killed_at_whichever_step() {
        train_through_crashes(TWO_CLASSES, "--epsilon 4 --rounds 56 --depth 3", 56, Victims::All);
    }
}

/// Which servers are killed at each step.
#[derive(Clone, Copy, PartialEq)]
enum Victims {
    InTurn,
    All,
}

fn train_through_crashes(target: &str, flags: &str, count: usize, victims: Victims) {
    let mut world = Testbed::with_secret_noise(test_program());
    let (test, sightings) = channel();
    let authorities = ["auth-1", "auth-2"].map(|name| world.authority(name).serve());
    let proxies = authorities.each_ref().map(|url| watch(url, test.clone()));
    let proxies = proxies.each_ref().map(String::as_str);
    let aggregator = world.aggregator("agg", &proxies).serve();
    world.aggregator_url = Some(aggregator.clone());
    start_training(&mut world, &authorities, target, flags);

    let steps = KINDS.into_iter().flat_map(|(kind, _)| [(kind, false), (kind, true)]);
    for (turn, (kind, is_answered)) in steps.enumerate() {
        for (place, server) in SERVERS.into_iter().enumerate() {
            if victims == Victims::InTurn && place != turn % SERVERS.len() {
                continue;
            }
            // Steps are hit in the middle of a run.
            let mut passing = if kind == "Step" { 1 + 13 * place } else { 1 };
            let verdict = loop {
                let (seen, was_answered, verdict) = sightings.recv_timeout(PATIENCE).unwrap();
                passing -= usize::from((seen, was_answered) == (kind, is_answered));
                if passing == 0 {
                    break verdict;
                }
            };
            if (kind, is_answered, place) == ("Begin", false, 0) {
                wait_until("the job to name the searcher", || {
                    let jobs = crate::fetch(&aggregator, "GET", "/v1/jobs", "").unwrap();
                    jobs.contains(r#""unanswered":["auth-1"]"#)
                });
            }
            world.kill(server);
            match place.checked_sub(1) {
                Some(number) => world.authority(server).at(&authorities[number]).serve(),
                None => world.aggregator(server, &proxies).at(&aggregator).serve(),
            };
            verdict.send(false).unwrap();
        }
    }
    drop(sightings);
    let model = finish_training(&mut world);
    let trees = &model.state.boost().unwrap().trees;
    assert_eq!(trees.len(), count);
    // With so few cases, every second private rule stays empty.
    let step = if model.workload.has_private_trees() && target == TWO_CLASSES { 2 } else { 1 };
    assert!(trees.iter().step_by(step).all(|tree| tree.nodes.len() > 1));
    let searcher = world.authority("auth-1").serve();
    let facts = crate::fetch(&searcher, "GET", "/v1/facts?after=0", "").unwrap();
    let facts: Vec<serde_json::Value> = serde_json::from_str(&facts).unwrap();
    let opened = facts.iter().filter(|fact| fact["predicate"] == "search.opened");
    let rounds: Vec<u64> = opened.map(|fact| fact["body"]["round"].as_u64().unwrap()).collect();
    assert!(rounds.len() >= 6 && rounds.is_sorted_by(|a, b| a < b), "{rounds:?}");
}
