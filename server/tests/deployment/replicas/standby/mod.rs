//! An authority with a standby: jobs continue with exact results, and only one process answers.

mod failovers;
mod link;
mod pair;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use pair::{AuthorityPair, Fault};
use quorate_client::api::{Hex32, JobSpec, SumTable};
use quorate_crypto::keys::Identity;
use quorate_launcher::job::WatchedRound;
use quorate_protocols::round::messages::{Freeze, KeyRequest, Message, PrepareRequest};
use quorate_protocols::tlog::entry::{EntryBody, LogEntry};
use quorate_protocols::wire::{Signed, decode};
use quorate_runtime::services::wire_version::{WIRE_HEADER, WIRE_VERSION};
use quorate_runtime::store::{AuditEntry, folder};
use quorate_tests::Postgres;
use quorate_tests::testbed::{Testbed, isolated_command, text};
use reqwest::header::HeaderName;
use reqwest::{Client, RequestBuilder, StatusCode};
use serde_json::Value;

use super::world::ReplicaWorld;
use super::{sealed_trees, test_program};

fn draw(bound: usize) -> usize {
    getrandom::u32().unwrap() as usize % bound
}

/// Starts the first process of each pair, an aggregator, and the standbys.
async fn start_world(names: &[&'static str]) -> Result<(ReplicaWorld, Vec<AuthorityPair>)> {
    let (mut testbed, postgres, mut pairs) =
        (Testbed::new(test_program()), Postgres::start(), Vec::new());
    for name in names {
        let pair = AuthorityPair::new(name, &postgres.database()).await;
        (0..2).for_each(|copy| pair.start(&mut testbed, copy));
        pair.find_ready(&[0, 1]).await?;
        pairs.push(pair);
    }
    let urls = pairs.iter().map(|pair| pair.url.clone()).collect();
    Ok((ReplicaWorld::around(testbed, postgres, urls), pairs))
}

/// Runs a job of sums among four banks, of which three suffice, and compares every sum with plain arithmetic.
async fn sums(
    world: &mut ReplicaWorld,
    (dim, rounds): (usize, usize),
    meanwhile: impl AsyncFnMut(&mut ReplicaWorld, &[WatchedRound]) -> Result<()>,
) -> Result<()> {
    let table = SumTable { dim: dim as u64, rounds: u32::try_from(rounds)?, max_abs: 10_000 };
    let job =
        JobSpec { quorum: 3, straggler_grace_seconds: 30.0, ..JobSpec::of_sum("sums", 4, table) };
    let job = world.create(&job).await?;
    let value = |bank: usize, round: usize, at: usize| {
        i64::try_from((at * 31 + round * 7 + bank * 1000) % 5000).unwrap()
    };
    let mut banks = Vec::new();
    for bank in 0..4 {
        let round = |round| (0..dim).map(|at| value(bank, round, at)).collect();
        let name = format!("bank-{bank}");
        let file = world.write_rows(&name, &(0..rounds).map(round).collect::<Vec<Vec<i64>>>());
        banks.push(world.bank(&name, &file, job));
    }
    let (followed, opened) = world.follow(job, meanwhile).await?;
    let sets = followed.frozen().await?;
    assert_eq!((opened.len(), sets.len()), (rounds, rounds));
    for (round, (opened, set)) in opened.iter().zip(sets).enumerate() {
        let is_member = |bank: &usize| set.members.iter().any(|name| name.as_str() == banks[*bank]);
        let sum = |at| (0..4).filter(is_member).map(|bank| value(bank, round, at)).sum::<i64>();
        ensure!((0..dim).all(|at| opened.sum.body[at] == sum(at)), "round {round} is not exact");
    }
    world.end(&banks);
    Ok(())
}

fn connect_as_role() -> Result<Client> {
    let version = (HeaderName::from_static(WIRE_HEADER), WIRE_VERSION.into());
    Ok(Client::builder().default_headers([version].into_iter().collect()).build()?)
}

async fn fetch(request: RequestBuilder) -> Result<bytes::Bytes> {
    Ok(request.send().await?.error_for_status()?.bytes().await?)
}

async fn read_events(url: &str) -> Result<Vec<AuditEntry>> {
    let mut all: Vec<AuditEntry> = Vec::new();
    loop {
        let page = fetch(Client::new().get(format!("{url}/v1/facts?after={}", all.len()))).await?;
        let page: Vec<AuditEntry> = serde_json::from_slice(&page)?;
        if page.is_empty() {
            ensure!(all.iter().zip(1..).all(|(event, seq)| event.seq == seq), "the log has gaps");
            return Ok(all);
        }
        all.extend(page);
    }
}

/// Returns the job and the set of the authority's newest prepare vote.
async fn find_promised(url: &str) -> Result<(Hex32, Signed<Freeze>)> {
    let events = read_events(url).await?;
    let event = events.iter().rfind(|event| event.fact.predicate == "key.promised");
    let event = event.context("a promise")?;
    let receipt = fetch(Client::new().get(format!("{url}/v1/log/receipts/{}", event.seq))).await?;
    let receipt: Value = serde_json::from_slice(&receipt)?;
    let entry = LogEntry::parse(&hex::decode(receipt["entry"].as_str().context("an entry")?)?);
    let Some(EntryBody::Step(step)) = entry.map(|entry| entry.body) else { panic!("{receipt}") };
    let set = fetch(Client::new().get(format!("{url}/v1/log/sets/{}", step.freeze))).await?;
    Ok((event.fact.job.parse().map_err(anyhow::Error::msg)?, decode(&set)?))
}

fn ask_for_promise(url: &str, job: Hex32, freeze: &Signed<Freeze>) -> Result<RequestBuilder> {
    let set = freeze.peek()?;
    let members: Vec<_> = set.members.iter().map(|member| member.peek().unwrap().party).collect();
    let y = set
        .open
        .peek()?
        .roster
        .iter()
        .map(|entry| u8::from(members.contains(&entry.party)))
        .collect();
    let request = Message::PromiseRequest(PrepareRequest { freeze: freeze.clone(), y });
    Ok(connect_as_role()?.post(format!("{url}/v1/jobs/{job}/promises")).body(request.to_wire()))
}

/// Returns the set without its last member, signed with the aggregator's key.
async fn forge_smaller(world: &ReplicaWorld, freeze: &Signed<Freeze>) -> Result<Signed<Freeze>> {
    let keys = folder::records(&world.testbed.path("aggregator-0"), "identity").await?;
    let identity = Identity::from_bytes(keys[0].1[4..].try_into()?);
    let mut set = freeze.peek()?;
    set.members.pop();
    Ok(Signed::sign(set, &identity).signed().clone())
}

/// Harms the active process, and asks both processes for a second set of the newest round while the old one still lives.
/// Returns whether that set was large enough to break no other rule.
async fn take_over(world: &mut ReplicaWorld, pair: &AuthorityPair, fault: Fault) -> Result<bool> {
    let old = pair.find_ready(&[0, 1]).await?;
    pair.harm(&mut world.testbed, old, fault);
    let (new_url, old_url) = (pair.own_url(pair.find_ready(&[1 - old]).await?), pair.own_url(old));
    let (job, freeze) = find_promised(&new_url).await?;
    let smaller = forge_smaller(world, &freeze).await?;
    let to_old = [
        ask_for_promise(&old_url, job, &freeze)?,
        ask_for_promise(&old_url, job, &smaller)?,
        Client::new().get(format!("{old_url}/log/checkpoint")),
        Client::new().get(format!("{old_url}/v1/authority")),
        Client::new().get(format!("{old_url}/readyz")),
    ];
    let to_old = to_old.map(|request| tokio::spawn(request.send()));
    let refusal: Value = ask_for_promise(&new_url, job, &smaller)?.send().await?.json().await?;
    let is_large = smaller.peek()?.members.len() >= 3;
    ensure!(refusal["code"] == "LABEL_USED" || !is_large, "{refusal}");
    tokio::time::sleep(Duration::from_millis(100)).await;
    pair.heal(&mut world.testbed, old, fault);
    for answer in to_old {
        if let Ok(answer) = answer.await? {
            ensure!(answer.status() == StatusCode::SERVICE_UNAVAILABLE, "{fault:?}: {answer:?}");
        }
    }
    Ok(is_large)
}

/// Checks that the authorities opened nothing twice, and that their logs prove the job to a bank.
async fn check_logs(world: &ReplicaWorld, pairs: &[AuthorityPair], bank: &str) -> Result<()> {
    world.command("log export --store aggregator-0 --out logs")?;
    for pair in pairs {
        let active = pair.find_ready(&[0, 1]).await?;
        let mut opened = BTreeSet::new();
        for AuditEntry { fact, .. } in read_events(&pair.own_url(active)).await? {
            if ["key.released", "search.opened"].contains(&fact.predicate.as_str()) {
                let step = (fact.predicate, fact.body["round"].as_u64().context("a round")?);
                ensure!(opened.insert(step.clone()), "{step:?} happened twice");
            }
        }
        ensure!(!opened.is_empty());
        world.command(&format!(
            "log export --store {} --out logs --with-sets",
            pair.process(active)
        ))?;
    }
    world.testbed.write("policy", &(world.command(&format!("log policy --store {bank}"))? + "\n"));
    let verified = world.testbed.attempt("verify logs --policy policy");
    ensure!(verified.status.success(), "{}{}", text(&verified.stdout), text(&verified.stderr));
    Ok(())
}

/// Runs jobs until they have seen `QUORATE_TAKEOVERS` takeovers. Each job gets every fault once, in a random order.
async fn run_takeovers(names: &[&'static str], default: usize) -> Result<()> {
    let wanted = std::env::var("QUORATE_TAKEOVERS").map_or(Ok(default), |text| text.parse())?;
    let (mut done, mut second_sets, mut jobs) = (BTreeMap::<Fault, usize>::new(), 0, 0);
    let is_sealed = names.len() > 1;
    while done.values().sum::<usize>() < wanted {
        let (mut world, pairs) = start_world(names).await?;
        let mut faults = Fault::ALL.to_vec();
        // The first rounds of sealed trees only count, and the later ones search.
        let (mut next, last) = if is_sealed { (3, 9) } else { (1, 10) };
        let meanwhile = async |world: &mut ReplicaWorld, opened: &[WatchedRound]| {
            if (next..last).contains(&opened.len())
                && !faults.is_empty()
                && done.values().sum::<usize>() < wanted
            {
                let fault = faults.swap_remove(draw(faults.len()));
                tokio::time::sleep(Duration::from_millis(draw(150) as u64)).await;
                second_sets +=
                    usize::from(take_over(world, &pairs[draw(pairs.len())], fault).await?);
                *done.entry(fault).or_default() += 1;
                next = opened.len() + 1;
            }
            Ok(())
        };
        match is_sealed {
            true => sealed_trees(&mut world, meanwhile).await.unwrap(),
            false => sums(&mut world, (3, 12), meanwhile).await.unwrap(),
        }
        check_logs(&world, &pairs, if is_sealed { "north" } else { "bank-0" }).await.unwrap();
        jobs += 1;
    }
    println!("{jobs} jobs, takeovers {done:?}, {second_sets} second sets above the floor refused");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn sums_are_exact_after_takeovers() -> Result<()> {
    run_takeovers(&["auth"], 4).await
}

#[tokio::test(flavor = "multi_thread")]
async fn sealed_trees_are_exact_after_takeovers() -> Result<()> {
    run_takeovers(&["auth-1", "auth-2"], 2).await
}

/// Makes the authority store the key of its newest round, and returns the key's bytes.
async fn fetch_stored_key(url: &str) -> Result<bytes::Bytes> {
    let (job, freeze) = find_promised(url).await?;
    let promise = Message::from_wire(&fetch(ask_for_promise(url, job, &freeze)?).await?)?;
    let Message::Promise(promise) = promise else { panic!("no prepare vote") };
    let label = promise.peek()?.label;
    let request = KeyRequest { manifest: job.into(), label, promises: vec![promise] };
    let keys = format!("{url}/v1/jobs/{job}/keys");
    fetch(connect_as_role()?.post(&keys).body(Message::KeyRequest(request).to_wire())).await?;
    fetch(connect_as_role()?.get(format!("{keys}/{label:?}/leaves?chunks=true"))).await
}

/// The store moves between two jobs. The keys are longer than a chunk, so they are files of the process that stored them.
#[tokio::test(flavor = "multi_thread")]
async fn a_moved_authority_keeps_its_log_and_its_stored_keys() -> Result<()> {
    let (mut testbed, postgres) = (Testbed::new(test_program()), Postgres::start());
    let pair = AuthorityPair::new("auth", &postgres.database()).await;
    let alone = ["--store", "auth-0", "--store-key", "key"];
    testbed.serve_command("auth-0", pair.command(&testbed, 0).args(alone));
    let mut world = ReplicaWorld::around(testbed, postgres, vec![pair.url.clone()]);
    sums(&mut world, (140_000, 1), async |_, _| Ok(())).await?;
    let key = fetch_stored_key(&pair.url).await?;
    let checkpoint = || fetch(Client::new().get(format!("{}/log/checkpoint", pair.url)));
    let before = checkpoint().await?;
    world.testbed.kill("auth-0");
    for _ in 0..2 {
        world.command(&format!("store copy {}", pair.store_flags(0)))?;
    }
    let refused = pair.command(&world.testbed, 0).args(alone).output()?;
    assert!(text(&refused.stderr).contains("pass its --database"));
    pair.start(&mut world.testbed, 1);
    pair.find_ready(&[1]).await?;
    assert_eq!(checkpoint().await?, before);
    assert!(key.len() > 1 << 20 && fetch_stored_key(&pair.url).await? == key);

    let rotate = format!("authority rotate {}", pair.store_flags(0));
    let mut command = isolated_command(test_program());
    let refused = command.args(rotate.split(' ')).current_dir(world.testbed.folder()).output()?;
    assert!(text(&refused.stderr).contains("an authority is active"));
    pair.start(&mut world.testbed, 0);
    sums(&mut world, (140_001, 1), async |_, _| Ok(())).await?;
    let key = fetch_stored_key(&pair.url).await?;
    world.testbed.signal("auth-1", "-TERM");
    world.testbed.ends("auth-1");
    pair.find_ready(&[0]).await?;
    assert!(fetch_stored_key(&pair.url).await? == key);
    Ok(())
}
