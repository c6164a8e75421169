//! Verified totals and hybrid keys, with real parties behind a proxy that lies as the aggregator or poses as an earlier version.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use anyhow::{Context as _, Result};
use quorate_client::api::PartyView;
use quorate_client::identity::StoredIdentity;
use quorate_client::party::{Party, PartyConfig, PartyError, PartyEvent};
use quorate_client::store::Store;
use quorate_crypto::keys::Identity;
use quorate_crypto::tag::Tag;
use quorate_protocols::enrol::Enrolled;
use quorate_protocols::rejection::Code;
use quorate_protocols::round::messages::ResultRecord;
use quorate_protocols::round::totals::TAGS_FIRST;
use quorate_protocols::wire::{Signed, decode, decode_first, encode};
use quorate_tests::sim::lab::bulk;

use crate::harness::{Deployment, all_equal, check_exact, spec, unlocked, vector};
use crate::sight::altered;

const DIM: u64 = 3;
const PARTIES: [&str; 3] = ["p0", "p1", "p2"];

/// Changes the words of round 1's sum, given those of round 0.
type Lie = fn(&mut [i64], &[i64]);
const LIES: [Lie; 4] = [
    |sum, _| sum[6] += 1,
    |sum, _| sum[6] ^= i64::MIN,
    |sum, _| sum[5..].iter_mut().zip(vector("p1", 1, DIM)).for_each(|(sum, own)| *sum -= own),
    |sum, before| sum.copy_from_slice(before),
];
static LIE: AtomicUsize = AtomicUsize::new(0);
static AGGREGATOR: OnceLock<Arc<Identity>> = OnceLock::new();
static FIRST_SUM: Mutex<Option<(Vec<i64>, Option<Tag>)>> = Mutex::new(None);

/// Rewrites a view that brings the sum of round 1, and signs the result as the aggregator. The replay also gets its true tag.
fn lie_in_view(bytes: &mut [u8]) -> Option<()> {
    let start = bytes.windows(4).position(|four| four == b"\r\n\r\n").map_or(0, |end| end + 4);
    let body = bytes[start..].strip_prefix(&[TAGS_FIRST])?;
    let ((mut tags, mut view), sum) = decode_first::<(Vec<Option<Tag>>, PartyView)>(body).ok()?;
    let record = view.results.pop()?.peek().ok()?;
    let mut words: Vec<_> =
        sum.as_chunks().0.iter().map(|word| i64::from_le_bytes(*word)).collect();
    let mut first = FIRST_SUM.lock().unwrap();
    if record.round == 0 {
        *first = Some((words, tags[0]));
        return None;
    }
    let (lie, (before, tag)) = (LIE.load(Ordering::SeqCst), first.clone()?);
    LIES[lie](&mut words, &before);
    if words == before {
        tags[0] = tag;
    }
    let sum: Vec<u8> = words.iter().flat_map(|word| word.to_le_bytes()).collect();
    let signed = Signed::sign(ResultRecord { sum: bulk(&sum), ..record }, AGGREGATOR.get()?);
    view.results.push(signed.signed().clone());
    bytes[start..].copy_from_slice(&[encode(&(TAGS_FIRST, tags, view)), sum].concat());
    Some(())
}

/// Renames a route or a key of a query, so that the service does not know it.
fn hide(bytes: &mut [u8], word: &[u8]) {
    if let Some(at) = bytes.windows(word.len()).position(|window| window == word) {
        bytes[at + 1] = b'x';
    }
}

fn code<T>(ended: Result<T, PartyError>) -> Option<Code> {
    match ended {
        Err(PartyError::Refused(rejection)) => Some(rejection.code),
        _ => None,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_party_catches_a_changed_word_an_omitted_member_and_a_replay() -> Result<()> {
    let mut world = Deployment::start().await?;
    world.aggregator.stop().await?;
    let store = Store::open(&world.aggregator_folder()).await?;
    let keys = StoredIdentity::load(&store, "aggregator").await?.context("no keys")?;
    store.close().await;
    AGGREGATOR.get_or_init(|| keys.identity);
    world.aggregator.restart().await?;
    let (liar, _) = altered(world.aggregator.addr(), |bytes| _ = lie_in_view(bytes)).await?;
    let mut parties = Vec::new();
    for party in PARTIES {
        let config = PartyConfig { aggregator: liar.clone(), ..world.config(party)? };
        parties
            .push(world.connect(PartyConfig { allow_repeated_plaintexts: true, ..config }).await?);
    }
    for lie in 0..LIES.len() {
        LIE.store(lie, Ordering::SeqCst);
        let job = world.create(&spec(3, 3, DIM, 2)).await?;
        let spawn = |party: &Party| Deployment::spawn_sum(party.clone(), job, DIM, |_| Ok(()));
        for (party, run) in parties.iter().zip(parties.iter().map(spawn).collect::<Vec<_>>()) {
            let Err(PartyError::Refused(why)) = run.await? else { panic!("lie {lie} passes") };
            assert!(why.detail.contains("round 1 does not match its tag") || lie == 1, "{why}");
            assert_eq!((why.code, party.results(job).await?.len()), (Code::CheckSlot, 1));
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn totals_without_tags_cause_one_warning_or_are_refused() -> Result<()> {
    let world = Deployment::one(None).await?;
    let (old, _) = altered(world.aggregator.addr(), |bytes| hide(bytes, b"?tag_key=")).await?;
    let (notes, mut parties) = (Arc::new(AtomicUsize::new(0)), Vec::new());
    for party in PARTIES {
        let (mut config, notes) = (world.config(party)?, Arc::clone(&notes));
        config.allow_repeated_plaintexts = true;
        config.events = Arc::new(move |event| {
            let warns = matches!(event, PartyEvent::DataNote { detail } if detail.contains("cannot verify"));
            notes.fetch_add(usize::from(warns), Ordering::SeqCst);
        });
        if party == "p2" {
            config.aggregator.clone_from(&old);
        }
        parties.push(world.connect(config).await?);
    }
    let spawn = |job, parties: &[Party]| -> Vec<_> {
        parties
            .iter()
            .map(|party| Deployment::spawn_sum(party.clone(), job, DIM, |_| Ok(())))
            .collect()
    };
    parties[0].require_verified(true);
    let job = world.create(&spec(2, 2, DIM, 2)).await?;
    check_exact(&all_equal(spawn(job, &parties[..2])).await?, 2, DIM, 2)?;
    assert_eq!(notes.load(Ordering::SeqCst), 0);

    let job = world.create(&spec(2, 2, DIM, 2)).await?;
    check_exact(&all_equal(spawn(job, &parties[1..])).await?, 2, DIM, 2)?;
    assert_eq!(notes.load(Ordering::SeqCst), 2);

    let mut running = spawn(world.create(&spec(3, 3, DIM, 1)).await?, &parties);
    assert_eq!(code(running.remove(0).await?), Some(Code::BelowMinima));
    running.iter().for_each(|run| run.abort());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn only_new_keys_are_hybrid_and_a_party_never_goes_back() -> Result<()> {
    let mut world = Deployment::one(None).await?;
    let (old, _) =
        altered(world.authorities[0].addr(), |bytes| hide(bytes, b"/encapsulation-key ")).await?;
    let via_old = |party| {
        Ok::<_, anyhow::Error>(PartyConfig {
            authorities: vec![old.clone()],
            ..world.config(party)?
        })
    };
    let (first, second) = (via_old("p0")?, via_old("p1")?);
    world.connect(first).await?.close().await;
    world.party("p1").await?.close().await;
    let refused = world.connect(second).await.err().context("a fall back to suite 1")?;
    assert!(refused.to_string().contains("no longer offers hybrid keys"), "{refused}");

    // Both suites enter one sum, after the authority has read its secrets again.
    world.authorities[0].restart().await?;
    let job = world.create(&spec(2, 2, DIM, 1)).await?;
    let mut running = Vec::new();
    for party in ["p0", "p1"] {
        running.push(world.sum(party, job, DIM, |_| Ok(())).await?);
    }
    check_exact(&all_equal(running).await?, 1, DIM, 2)?;

    // Earlier versions can read the certificate of a party in suite 1, and no other.
    for (party, is_readable) in [("p0", true), ("p1", false)] {
        let folder = world.config(party)?.store;
        unlocked(&folder).await?;
        let store = Store::open(&folder).await?;
        let record = store.require_record("certificate", "a0").await?;
        assert_eq!(decode::<Signed<Enrolled>>(&record).is_ok(), is_readable, "{party}");
        store.close().await;
    }
    assert_eq!(world.records(0, "encapsulation").await?, ["p1/0/0"]);
    Ok(())
}
