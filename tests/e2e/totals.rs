//! Verified totals and hybrid keys, with real parties behind a proxy that lies as the aggregator or poses as an earlier version.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock, Mutex, OnceLock};

use anyhow::{Context as _, Result};
use quorate_client::api::{AverageTable, JobSpec, PartyView};
use quorate_client::identity::StoredIdentity;
use quorate_client::party::{Party, PartyConfig, PartyError, PartyEvent};
use quorate_client::store::{Batch, Store};
use quorate_client::trainer::CsvTrainer;
use quorate_crypto::keys::Identity;
use quorate_crypto::tag::Tag;
use quorate_protocols::enrol::Enrolled;
use quorate_protocols::job::{AuthorityKey, Outcome};
use quorate_protocols::rejection::Code;
use quorate_protocols::round::messages::ResultRecord;
use quorate_protocols::round::totals::TAGS_FIRST;
use quorate_protocols::wire::{Signed, decode, decode_first, encode};
use quorate_protocols::workload::{BoostSpec, Workload};
use quorate_simulation::sim::lab::bulk;

use crate::endings::{ended, tables, training};
use crate::harness::{
    Deployment, HTTP, TrainingGate, all_equal, check_exact, get, name, spec, unlocked, vector,
};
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
    let (classical, _) =
        altered(world.authorities[0].addr(), |bytes| hide(bytes, b"/encapsulation-key ")).await?;
    // The old party enrols after the authority has approved its job.
    let mixed = world.create(&spec(2, 2, DIM, 2)).await?;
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
            config.authorities = vec![classical.clone()];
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

    check_exact(&all_equal(spawn(mixed, &parties[1..])).await?, 2, DIM, 2)?;
    assert_eq!(notes.load(Ordering::SeqCst), 2);

    let mut running = spawn(world.create(&spec(3, 3, DIM, 1)).await?, &parties);
    assert_eq!(code(running.remove(0).await?), Some(Code::BelowMinima));
    running.iter().for_each(|run| run.abort());

    // Its untagged rounds stay readable after its removal.
    let url = format!("{}/v1/parties/p2", world.authorities[0].url());
    HTTP.delete(url).send().await?.error_for_status()?;
    check_exact(&world.sum("late", mixed, DIM, |_| Ok(())).await?.await??, 2, DIM, 2)?;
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

/// Connects a party through a proxy in front of the aggregator.
async fn connect_behind(world: &Deployment, party: &str, alter: fn(&mut [u8])) -> Result<Party> {
    let (aggregator, _) = altered(world.aggregator.addr(), alter).await?;
    world
        .connect(PartyConfig {
            aggregator,
            allow_repeated_plaintexts: true,
            ..world.config(party)?
        })
        .await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_aggregator_that_has_announced_tags_cannot_switch_them_off() -> Result<()> {
    static IS_OLD: AtomicBool = AtomicBool::new(true);
    let pose = |bytes: &mut [u8]| {
        if IS_OLD.load(Ordering::SeqCst) {
            hide(bytes, b"?tags=");
        }
    };
    let ((world, _), mut parties) = (Deployment::one_behind(pose).await?, Vec::new());
    for party in ["p0", "p1"] {
        parties.push(connect_behind(&world, party, |bytes| hide(bytes, b"?tag_key=")).await?);
    }
    for (is_old, is_caught) in [(true, false), (false, true), (true, true)] {
        IS_OLD.store(is_old, Ordering::SeqCst);
        let job = world.create(&spec(2, 2, DIM, 1)).await?;
        // The first party to leave may end the attempt before the other has seen it.
        parties[1].enter(job).await?;
        let spawn = |at: usize| Deployment::spawn_sum(parties[at].clone(), job, DIM, |_| Ok(()));
        if is_caught {
            assert_eq!(code(spawn(0).await?), Some(Code::CheckSlot));
        } else {
            check_exact(&all_equal(vec![spawn(0), spawn(1)]).await?, 1, DIM, 2)?;
        }
    }
    Ok(())
}

/// Changes the results in a view without making it longer. The party then downloads the sums.
fn change_results(bytes: &mut [u8], change: fn(&mut Vec<Signed<ResultRecord>>)) -> Option<()> {
    let start = bytes.windows(4).position(|four| four == b"\r\n\r\n").map_or(0, |end| end + 4);
    let body = bytes[start..].strip_prefix(&[TAGS_FIRST])?;
    let ((mut tags, mut view), _) = decode_first::<(Vec<Option<Tag>>, PartyView)>(body).ok()?;
    // The zeros of a downloaded sum also read as a view.
    view.results.first()?;
    change(&mut view.results);
    tags = view.results.iter().map(|own| tags[own.peek().unwrap().round as usize]).collect();
    let changed = encode(&(TAGS_FIRST, tags, view));
    bytes[start..][..changed.len()].copy_from_slice(&changed);
    Some(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_party_accepts_an_early_end_only_with_all_its_tagged_results() -> Result<()> {
    let world = Deployment::one(None).await?;
    let table = AverageTable { dim: DIM, rounds: 9, max_rows: 10 };
    let job = world.create(&JobSpec::of_average("means", 2, table)).await?;
    // The third mean equals the first, which ends the job.
    let run = async |party: Party, values: &[f32]| {
        let mut rounds = party.rounds(job).await?;
        for value in values {
            rounds.average(&mut [*value; 3], 1).await?;
        }
        rounds.finish().await.map(|finished| (finished.outcome, finished.rounds))
    };
    let (first, second) =
        (connect_behind(&world, "p0", |_| ()).await?, connect_behind(&world, "p1", |_| ()).await?);
    let (first, second) =
        tokio::try_join!(run(first, &[1.0, 2.0, 3.0]), run(second, &[3.0, 4.0, 1.0]))?;
    for finished in [first, second, run(world.party("late").await?, &[]).await?] {
        assert_eq!(finished, (Outcome::Done, 3));
    }

    let lies: [fn(&mut [u8]); 3] = [
        |bytes| _ = change_results(bytes, |results| results[2] = results[1].clone()),
        |bytes| _ = change_results(bytes, |results| results.truncate(2)),
        |bytes| hide(bytes, b"?tags="),
    ];
    for (lie, words) in
        lies.into_iter().zip(["a result twice", "after 2 of 9 rounds", "has no tag"])
    {
        let party = connect_behind(&world, &words.replace(' ', "-"), lie).await?;
        let why = run(party, &[]).await.err().context(words)?;
        assert!(why.to_string().contains(words), "{why}");
    }

    // An authority with hybrid keys is not too old for tags.
    let (old, _) = altered(world.authorities[0].addr(), |bytes| hide(bytes, b"/tag-keys/")).await?;
    let party =
        world.connect(PartyConfig { authorities: vec![old], ..world.config("p2")? }).await?;
    assert!(matches!(run(party, &[]).await, Err(PartyError::Call(_))));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_withheld_sum_makes_no_party_take_an_unconfirmed_model() -> Result<()> {
    static LAST_SUM: OnceLock<String> = OnceLock::new();
    static SIGNED: LazyLock<TrainingGate> = LazyLock::new(TrainingGate::default);
    fn withhold(bytes: &mut [u8]) {
        hide(bytes, b"sum=true");
        hide(bytes, b"/model/tags");
        let last = LAST_SUM.wait().as_bytes();
        if crate::sight::holds(bytes, last) {
            tokio::task::block_in_place(|| SIGNED.pass());
            hide(bytes, last);
        }
    }
    let (world, dir) = (Deployment::one(None).await?, tempfile::tempdir()?);
    let schema = training(1, 1.0)?.train.context("the example trains")?.schema;
    let trees =
        BoostSpec { trees: 1, depth: 2, bins: 16, pair_bits: 9, ..BoostSpec::default_for(schema) };
    LAST_SUM.get_or_init(|| format!("/results/{}", trees.rounds() - 1));
    let job = world.create(&JobSpec::of_workload("trees", 3, Workload::Boost(trees))).await?;
    let mut running = Vec::new();
    for (party, file) in PARTIES.into_iter().zip(&tables(dir.path())?) {
        let trainer = CsvTrainer::new(name(party), file);
        let party =
            connect_behind(&world, party, if party == "p0" { withhold } else { |_| () }).await?;
        running.push(tokio::spawn(async move { party.run(job, trainer).await }));
    }
    let cheated = running.remove(0);
    let others = ended(running).await;
    SIGNED.open();
    assert_eq!((others?.0, code(cheated.await?)), (Outcome::Done, Some(Code::CheckSlot)));
    crate::harness::unlocked(&world.config("p0")?.store).await?;
    let restarted = connect_behind(&world, "p0", withhold).await?;
    let trainer = CsvTrainer::new(name("p0"), &tables(dir.path())?[0]);
    assert_eq!(code(restarted.run(job, trainer).await), Some(Code::CheckSlot));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn no_authority_gets_a_secret_under_the_exchange_key_of_another() -> Result<()> {
    let world = Deployment::one(None).await?;
    let info = get(format!("{}/v1/authority", world.authorities[0].url())).await?;
    let info: quorate_client::api::AuthorityInfo = serde_json::from_slice(&info.bytes().await?)?;
    let victim = AuthorityKey { name: name("victim"), ..info.key() };
    let store = Store::open(&world.config("p0")?.store).await?;
    store.commit(Batch::new().put_record("pin", "authority victim", encode(&victim))).await?;
    store.close().await;
    let refused = world.party("p0").await.err().context("one key for two authorities")?;
    assert!(refused.to_string().contains("the same X25519 key"), "{refused}");
    assert!(world.records(0, "encapsulation").await?.is_empty());
    Ok(())
}
