//! What stores hold: salted model hashes at authorities, sealed inputs at parties, and no key share or row after a job.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Result, bail, ensure};
use quorate_client::api::{AverageTable, JobSpec};
use quorate_client::party::{Party, PartyError, Rounds};
use quorate_client::store::{Batch, Store, StoreError, StoreKey, StoreOptions, folder};
use quorate_crypto::merkle::{Hash, leaf_hash};
use quorate_protocols::internal::JobEnded;
use quorate_protocols::wire::{Signed, encode};

use crate::harness::{
    Deployment, HTTP, HttpAnswer, TrainingGate, all_equal, check_exact, spec, unlocked, until,
    vector,
};
use crate::hostile::RawParty;
use crate::sight::{bytes_under, holds};
use crate::threshold::elgamal;

async fn list_keys(store: &Path, kind: &str) -> Result<BTreeSet<String>> {
    Ok(folder::records(store, kind).await?.into_iter().map(|(key, _)| key).collect())
}

/// Returns the kinds of a store's nonempty records, machines and files that hold rows or key shares.
pub(crate) async fn list_remains(store: &Path) -> Result<Vec<String>> {
    // Trees, names and counters do not grow with the table.
    const KEPT: [&str; 7] = [
        "payments-authority-job",
        "payments-bank",
        "payments-network",
        "vertical-answers",
        "vertical-tree-part",
        "vertical-tree-rosters",
        "vertical-trees",
    ];
    let is_remnant = |kind: &str| {
        let starts = ["vertical-", "payments-", "key-s", "vectors", "bulk"];
        starts.iter().any(|start| kind.starts_with(start)) && !KEPT.contains(&kind)
    };
    let kinds = folder::contents(store).await?.kinds.into_iter();
    Ok(kinds.filter(|(kind, room)| room.bytes > 0 && is_remnant(kind)).map(|own| own.0).collect())
}

pub(crate) async fn cancel(world: &Deployment, job: Hash) -> Result<()> {
    let url = format!("{}/v1/jobs/{job}", world.aggregator.url());
    HTTP.delete(url).send().await?.error_for_status()?;
    Ok(())
}

/// Runs one round, whose mean differs from all earlier ones.
async fn average(banks: &mut [Rounds]) -> Result<()> {
    let [a, b, c] = banks else { bail!("there are {} banks; expected 3", banks.len()) };
    let round = f64::from(a.next_round());
    let run = async |bank: &mut Rounds, value: f64| {
        let mut values = vec![round + value];
        bank.average(&mut values, 10).await.map(|_| values)
    };
    let means = tokio::try_join!(run(a, 0.0), run(b, 1.0), run(c, 2.0))?;
    assert_eq!(<[Vec<f64>; 3]>::from(means).concat(), [round + 1.0; 3]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_authority_sees_only_salted_model_hashes() -> Result<()> {
    let mut world = Deployment::one(None).await?;
    let job = JobSpec::of_average("means", 3, AverageTable { dim: 1, rounds: 6, max_rows: 100 });
    let job = world.create(&job).await?;
    let mut banks = Vec::new();
    for party in ["a", "b", "c"] {
        banks.push(world.party(party).await?.rounds(job).await?);
    }
    average(&mut banks).await?;
    // Both roles find the salt again after a restart.
    world.aggregator.restart().await?;
    banks.pop();
    banks.push(world.party("c").await?.rounds(job).await?);
    average(&mut banks).await?;
    average(&mut banks).await?;
    // The aggregator remembers each model by its plain hash, and the authority by the hash in the label.
    let count_plain = async || -> Result<(usize, usize)> {
        let plain = list_keys(&world.aggregator_folder(), "opened-model").await?;
        let seen = list_keys(&world.authority_folder(0), "opened-model").await?;
        Ok((seen.intersection(&plain).count(), seen.len()))
    };
    // The first model follows from the manifest.
    assert_eq!(count_plain().await?, (1, 3));
    Ok(())
}

fn with_key(byte: u8) -> StoreOptions {
    StoreOptions { key: StoreKey::from_bytes(&[byte; 32]), ..StoreOptions::default() }
}

/// Connects with a store key, once an aborted run has released the store.
async fn connect_sealed(world: &Deployment, party: &str, key: u8) -> Result<Party> {
    loop {
        match Party::connect_with(world.config(party)?, &with_key(key)).await {
            Err(PartyError::Store(StoreError::Locked(_))) => tokio::task::yield_now().await,
            connected => return Ok(connected?),
        }
    }
}

/// A short input lies in a record, and a long one in a file.
#[tokio::test(flavor = "multi_thread")]
async fn a_store_key_seals_stored_inputs_and_their_job_continues() -> Result<()> {
    for dim in [16, 140_000] {
        let world = Deployment::one(None).await?;
        let job = world.create(&spec(3, 3, dim, 1)).await?;
        let shows_input = |party: &str| -> Result<bool> {
            let words = vector(party, 0, dim).into_iter().take(16);
            let words: Vec<u8> = words.flat_map(i64::to_le_bytes).collect();
            Ok(holds(&bytes_under(&world.config(party)?.store)?, &words))
        };
        let gate = TrainingGate::default();
        let closed = gate.clone();
        let wait = move |_| {
            closed.pass();
            Ok(())
        };
        let sealed = connect_sealed(&world, "p1", 1).await?;
        let mut running = vec![
            Deployment::spawn_sum(sealed, job, dim, |_| Ok(())),
            world.sum("p2", job, dim, wait).await?,
        ];
        let unsealed = world.sum("p0", job, dim, |_| Ok(())).await?;
        until(async || world.count("party.submitted").await.is_ok_and(|count| count == 2)).await?;
        unsealed.abort();
        let _ = unsealed.await;
        assert_eq!((shows_input("p0")?, shows_input("p1")?), (true, false), "{dim}");

        let sealed = connect_sealed(&world, "p0", 1).await?;
        assert!(!shows_input("p0")?, "{dim}");
        running.push(Deployment::spawn_sum(sealed, job, dim, |_| Ok(())));
        gate.open();
        check_exact(&all_equal(running).await?, 1, dim, 3)?;
    }
    Ok(())
}

#[tokio::test]
async fn sealed_inputs_survive_a_new_store_key_and_need_it() -> Result<()> {
    const ROW: &[u8] = b"customer 4711 is late";
    let dir = tempfile::tempdir()?;
    let (dir, long) = (dir.path(), ROW.repeat(60_000));
    let store = Store::open(dir).await?;
    let batch = Batch::new().put_record("table-sketch", "a", ROW.to_vec());
    store.commit(batch.put_machine("vertical-party", "a", 0, ROW.to_vec())).await?;
    store.blobs().put_chunk("a", &leaf_hash(ROW), ROW.into()).await?;
    let mut writer = quorate_client::blob::BlobWriter::new(store.blobs(), "a");
    writer.write(&long).await?;
    let blob = writer.finish().await?;
    // Without a key, nothing changes.
    store.seal_inputs().await?;
    store.close().await;
    ensure!(holds(&bytes_under(dir)?, ROW) && list_keys(dir, "key-secret").await?.is_empty());

    let store = Store::open_with(dir, &with_key(1)).await?;
    store.seal_inputs().await?;
    ensure!(!holds(&bytes_under(dir)?, ROW), "a row is readable");
    assert_eq!(store.rekey(&with_key(2).key.unwrap()).await?, 1);
    for wrong in [StoreOptions::default(), with_key(1)] {
        assert!(matches!(Store::open_with(dir, &wrong).await, Err(StoreError::Sealed(_))));
    }
    let store = Store::open_with(dir, &with_key(2)).await?;
    assert_eq!(store.get_record("table-sketch", "a").await?.as_deref(), Some(ROW));
    assert_eq!(store.load_machine("vertical-party", "a").await?, Some((2, ROW.to_vec())));
    assert_eq!(store.blobs().get_chunk("a", &leaf_hash(ROW)).await?, ROW);
    ensure!(store.blobs().has_chunk("a", &leaf_hash(ROW), ROW.len()).await?);
    let reader = quorate_client::blob::BlobReader::new(store.blobs(), "a", blob);
    ensure!(reader.read_range(0..long.len() as u64).await? == long, "the long object differs");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn key_shares_of_a_cancelled_job_are_erased_also_where_the_role_was_down() -> Result<()> {
    const PARTIES: [&str; 4] = ["p0", "p1", "p2", "p3"];
    let mut world = Deployment::one(None).await?;
    let job = world.create(&elgamal(4, 2, 4, 3)).await?;
    let (gate, mut running) = (TrainingGate::default(), Vec::new());
    for party in PARTIES {
        let gate = gate.clone();
        let wait = move |_| {
            if party == "p3" {
                gate.pass();
            }
            Ok(())
        };
        running.push(world.sum(party, job, 6, wait).await?);
    }
    until(async || world.count("party.submitted").await.is_ok_and(|count| count == 3)).await?;
    let (authority, down) = (world.authority_folder(0), world.config("p0")?.store);

    let forged = Signed::sign(JobEnded { manifest: job }, &RawParty::new("x").keys.identity);
    let url = format!("{}/v1/jobs/{job}/end", world.authorities[0].url());
    assert_eq!(HttpAnswer::post(url, encode(forged.signed())).await?.code(), "BAD_SIGNATURE");

    running.remove(0).abort();
    unlocked(&down).await?;
    world.authorities[0].stop().await?;
    cancel(&world, job).await?;
    gate.open();
    for task in running {
        assert!(matches!(task.await?, Err(PartyError::Ended(_))));
    }
    assert_eq!(list_remains(&authority).await?, ["key-secret"]);
    assert_eq!(list_remains(&down).await?, ["bulk", "key-secret"]);

    // The notice is still due after a restart of the aggregator.
    world.aggregator.restart().await?;
    world.authorities[0].restart().await?;
    until(async || list_remains(&authority).await.is_ok_and(|kinds| kinds.is_empty())).await?;
    world.party("p0").await?;
    for party in PARTIES {
        assert_eq!(list_remains(&world.config(party)?.store).await?, [""; 0], "{party}");
    }
    Ok(())
}
