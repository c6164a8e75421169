//! Long messages travel in one request each, and in chunks where a proxy requires it. A long training
//! erases its sums and keeps a signed model.

use anyhow::{Context as _, Result, ensure};
use quorate_client::api::{FinalModel, JobSpec};
use quorate_client::blob::MESSAGE_BYTES_HEADER;
use quorate_client::store::{Batch, Store};
use quorate_client::trainer::TableTrainer;
use quorate_protocols::job::JobPackage;
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::wire::{decode, encode};
use quorate_protocols::workload::{BoostSpec, Workload};

use crate::boost::PausedTrainer;
use crate::endings::{PARTIES, ended, tables, training};
use crate::harness::{
    Deployment, HTTP, HttpAnswer, TrainingGate, all_equal, check_exact, get, name, spec, unlocked,
    until,
};
use crate::restart::submitted;
use crate::sight::{altered, holds};

/// Values of a vector of two chunks.
const DIM: u64 = 140_000;

/// Overwrites the first `from` in `bytes` with `to`, which has the same length.
fn replace(bytes: &mut [u8], from: &[u8], to: &[u8]) {
    if let Some(at) = bytes.windows(from.len()).position(|window| window == from) {
        bytes[at..at + to.len()].copy_from_slice(to);
    }
}

/// Acts as a proxy that passes neither a long upload nor the query for a long answer.
fn hide_streams(bytes: &mut [u8]) {
    let end = bytes.len().min(400);
    let line = &mut bytes[..end];
    replace(line, b"chunks=true", b"xxxxxx=true");
    let is_upload = line.starts_with(b"PUT ") && !holds(line, b"/chunks/");
    if is_upload {
        // The route has no such method.
        line[..3].copy_from_slice(b"XXX");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn long_messages_take_one_request_each_or_travel_in_chunks() -> Result<()> {
    for (alter, is_streamed) in [((|_| {}) as fn(&mut [u8]), true), (hide_streams, false)] {
        let (world, _) = Deployment::one_behind(alter).await?;
        let (via, aggregator) = altered(world.aggregator.addr(), alter).await?;
        let job = world.create(&spec(3, 3, DIM, 2)).await?;
        let mut running = Vec::new();
        for party in PARTIES {
            let mut config = world.config(party)?;
            via.clone_into(&mut config.aggregator);
            running.push(Deployment::spawn_sum(world.connect(config).await?, job, DIM, |_| Ok(())));
        }
        check_exact(&all_equal(running).await?, 2, DIM, 3)?;
        for request in ["/complete ", "/results/1/chunks/1 "] {
            let was_sent = holds(&aggregator.lock().unwrap(), request.as_bytes());
            ensure!(was_sent != is_streamed, "{request}: sent {was_sent}, streamed {is_streamed}");
        }
    }
    Ok(())
}

/// Damages every response that has a key appended to its message, in the last byte that arrives with the headers.
fn damage_streams(bytes: &mut [u8]) {
    if holds(&bytes[..bytes.len().min(1000)], MESSAGE_BYTES_HEADER.as_bytes())
        && let Some(last) = bytes.last_mut()
    {
        *last ^= 1;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_of_two_authorities_appends_its_key_or_stores_it_for_download() -> Result<()> {
    let proxies =
        [((|_| {}) as fn(&mut [u8]), true), (hide_streams, false), (damage_streams, false)];
    for (dim, (alter, is_streamed)) in
        [12, DIM].into_iter().flat_map(|dim| proxies.map(|proxy| (dim, proxy)))
    {
        let (world, tape) = Deployment::start().await?.behind(alter).await?;
        let job = world.create(&spec(3, 3, dim, 2)).await?;
        let mut running = Vec::new();
        for party in PARTIES {
            running.push(world.sum(party, job, dim, |_| Ok(())).await?);
        }
        check_exact(&all_equal(running).await?, 2, dim, 3)?;
        let events = world.facts(&world.authorities[0]).await?;
        assert_eq!(events.iter().filter(|event| event["predicate"] == "key.released").count(), 2);
        let was_downloaded =
            holds(&tape.lock().unwrap(), format!("GET /v1/jobs/{job}/keys/").as_bytes());
        let is_stored = !world.records(0, "key").await?.is_empty();
        assert_eq!((was_downloaded, is_stored), (!is_streamed, !is_streamed), "{dim} values");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_party_that_returns_after_the_erasure_gets_the_same_model() -> Result<()> {
    let mut world = Deployment::one(None).await?;
    let dir = tempfile::tempdir()?;
    let files = tables(dir.path())?;
    let schema = training(1, 1.0)?.train.context("the example trains")?.schema;
    let shape = BoostSpec { trees: 3, depth: 3, bins: 16, ..BoostSpec::default_for(schema) };
    let trees = BoostSpec { pair_bits: 9, ..shape };
    let (last, workload) = (trees.rounds() - 1, Workload::Boost(trees));
    ensure!(workload.erases_sums(), "new jobs keep their sums");
    let job = world.create(&JobSpec::of_workload("trees", 3, workload)).await?;
    let (gate, mut running) = (TrainingGate::default(), Vec::new());
    for (party, file) in PARTIES.iter().zip(&files) {
        let gates = if *party == "p2" { vec![(last, gate.clone())] } else { Vec::new() };
        let trainer =
            PausedTrainer { trainer: TableTrainer::new(name(party), file.clone()), gates };
        let party = world.party(party).await?;
        running.push(tokio::spawn(async move { party.run(job, trainer).await }));
    }
    let url = format!("{}/v1/jobs/{job}", world.aggregator.url());
    let ask = async |path: &str| HttpAnswer::of(HTTP.get(format!("{url}/{path}"))).await;
    until(async || submitted(&url, 2, last).await).await?;
    ensure!(ask("model").await?.status == 404, "a running job has a signed model");
    let away = running.remove(0);
    away.abort();
    let _ = away.await;
    gate.open();
    let computed = ended(running).await?;
    ensure!(computed.0 == Outcome::Done, "{computed:?}");
    until(async || ask("model").await.is_ok_and(|answer| answer.status == 200)).await?;

    let package = get(format!("{url}/package")).await?.bytes().await?;
    let manifest = decode::<JobPackage>(&package)?.manifest;
    let mut signed = get(format!("{url}/model")).await?.bytes().await?.to_vec();
    assert_eq!(FinalModel::verify(&signed, &manifest)?.1.hash(), computed.2);
    *signed.last_mut().context("no bytes")? ^= 1;
    ensure!(FinalModel::verify(&signed, &manifest).is_err(), "a changed model was accepted");

    // The sums of so small a job would stay, so the test declares them large, and reports all parties as finished.
    let large = Batch::new().put_record("erasable-sums", &job.to_string(), encode(&u64::MAX));
    world.aggregator.restart_after(large).await?;
    for party in PARTIES {
        ensure!(
            world.count("sums.erased").await? == 0,
            "sums were erased before all had read them"
        );
        ask(&format!("view?results={}&holder={party}", last + 1)).await?;
    }
    ensure!(world.count("sums.erased").await? == 1, "the sums were not erased");
    for round in [0, last] {
        assert_eq!(ask(&format!("results/{round}/chunks/0")).await?.code(), "SUM_ERASED");
    }

    let rejoin = async |world: &Deployment, own: &str| {
        unlocked(&world.config(own)?.store).await?;
        let (party, trainer) =
            (world.party(own).await?, TableTrainer::new(name(own), files[0].clone()));
        ended(vec![tokio::spawn(async move { party.run(job, trainer).await })]).await
    };
    let tags = get(format!("{url}/model/tags")).await?.bytes().await?;
    assert_eq!(tags[..16], tags[16..]);
    let key = |party: &str| format!("{job}/{party}");
    let wrong = Batch::new().put_record("model-tag", &key("p1"), vec![7; 16]);
    for lie in [Batch::new().del_records("model-tag", ""), wrong] {
        world.aggregator.restart_after(lie).await?;
        let why = rejoin(&world, "p0").await.err().context("an unconfirmed model")?;
        assert!(why.to_string().contains("no party has confirmed"), "{why}");
    }
    world
        .aggregator
        .restart_after(Batch::new().put_record("model-tag", &key("p2"), tags[..16].to_vec()))
        .await?;
    // The second start finds the model in the party's own store.
    for _ in 0..2 {
        assert_eq!(rejoin(&world, "p0").await?, computed);
    }

    let folder = world.config("p1")?.store;
    unlocked(&folder).await?;
    let store = Store::open(&folder).await?;
    store.commit(Batch::new().del_job(&job.to_string())).await?;
    store.close().await;
    assert_eq!(rejoin(&world, "p1").await?, computed);
    Ok(())
}
