//! Verified totals and hybrid keys, with real parties behind a proxy that lies as the aggregator.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock, Mutex, OnceLock};

use anyhow::{Context as _, Result};
use quorate_client::api::{AverageTable, JobSpec, PartyView};
use quorate_client::identity::StoredIdentity;
use quorate_client::party::{Party, PartyConfig, PartyError};
use quorate_client::store::folder::records;
use quorate_client::store::{Batch, Store};
use quorate_client::trainer::TableTrainer;
use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::Hash;
use quorate_crypto::tag::Tag;
use quorate_protocols::job::{AuthorityKey, Outcome};
use quorate_protocols::rejection::Code;
use quorate_protocols::round::messages::ResultRecord;
use quorate_protocols::round::totals::TAGS_FIRST;
use quorate_protocols::wire::{Signed, decode_first, encode};
use quorate_protocols::workload::{BoostSpec, Workload};
use quorate_runtime::services::wire_version::{OTHER_WIRE_VERSION, WIRE_HEADER, WIRE_VERSION};
use quorate_simulation::sim::lab::bulk;

use crate::budget::{noised, spent};
use crate::endings::{ended, tables, training};
use crate::harness::{
    Deployment, TrainingGate, all_equal, check_exact, get, name, spec, unlocked, until, vector,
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

async fn load_aggregator_identity(world: &mut Deployment) -> Result<Arc<Identity>> {
    world.aggregator.stop().await?;
    let store = Store::open(&world.aggregator_folder()).await?;
    let keys = StoredIdentity::load(&store, "aggregator").await?.context("no keys")?;
    store.close().await;
    world.aggregator.restart().await?;
    Ok(keys.identity)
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
    let identity = load_aggregator_identity(&mut world).await?;
    AGGREGATOR.get_or_init(|| identity);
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
async fn a_role_without_the_wire_version_is_told_who_must_upgrade() -> Result<()> {
    let world = Deployment::one(None).await?;
    let (authority, aggregator) = (world.authorities[0].url(), world.aggregator.url());
    let job = world.create(&spec(2, 2, DIM, 1)).await?;
    let other = reqwest::Client::new();
    for (request, version, remedy) in [
        (other.post(format!("{authority}/v1/enrollments")), None, "upgrade the caller"),
        (other.post(format!("{authority}/v1/jobs")), None, "upgrade the caller"),
        (
            other.get(format!("{aggregator}/v1/jobs/{job}/vertical/view")),
            None,
            "upgrade the caller",
        ),
        (
            other.post(format!("{authority}/v1/jobs")),
            Some(WIRE_VERSION + 1),
            "upgrade this service",
        ),
    ] {
        let answer = version
            .into_iter()
            .fold(request, |request, version| request.header(WIRE_HEADER, version))
            .send()
            .await?;
        assert_eq!(answer.status(), 503);
        let problem = answer.text().await?;
        assert!(problem.contains(OTHER_WIRE_VERSION) && problem.contains(remedy), "{problem}");
    }
    // People's scripts need no version.
    other.get(format!("{aggregator}/v1/jobs/{job}")).send().await?.error_for_status()?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_party_enrols_only_with_hybrid_keys() -> Result<()> {
    let mut world = Deployment::one(None).await?;
    let (classical, _) =
        altered(world.authorities[0].addr(), |bytes| hide(bytes, b"/encapsulation-key ")).await?;
    let config = PartyConfig { authorities: vec![classical], ..world.config("p0")? };
    assert!(world.connect(config).await.is_err());
    world.party("p1").await?.close().await;

    // The authority reads its secrets again.
    world.authorities[0].restart().await?;
    let job = world.create(&spec(2, 2, DIM, 1)).await?;
    let mut running = Vec::new();
    for party in ["p1", "p2"] {
        running.push(world.sum(party, job, DIM, |_| Ok(())).await?);
    }
    check_exact(&all_equal(running).await?, 1, DIM, 2)?;
    assert_eq!(world.records(0, "encapsulation").await?, ["p1/0/0", "p2/0/0"]);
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
async fn a_party_enters_no_attempt_without_a_tag() -> Result<()> {
    static SIGNER: OnceLock<Arc<Identity>> = OnceLock::new();
    fn remove_tag(bytes: &mut [u8]) -> Option<()> {
        let start = bytes.windows(4).position(|four| four == b"\r\n\r\n").map_or(0, |end| end + 4);
        let (mut view, _) = decode_first::<PartyView>(&bytes[start..]).ok()?;
        let mut open = view.open.take()?.peek().ok()?;
        open.fields.key = Hash([0; 32]);
        view.open = Some(Signed::sign(open, SIGNER.get()?).signed().clone());
        bytes[start..].copy_from_slice(&encode(&view));
        Some(())
    }
    let mut world = Deployment::one(None).await?;
    let identity = load_aggregator_identity(&mut world).await?;
    SIGNER.get_or_init(|| identity);
    let job = world.create(&spec(2, 2, DIM, 1)).await?;
    let cheated = connect_behind(&world, "p0", |bytes| _ = remove_tag(bytes)).await?;
    let other = world.sum("p1", job, DIM, |_| Ok(())).await?;
    let ended = Deployment::spawn_sum(cheated, job, DIM, |_| Ok(())).await?;
    other.abort();
    let Err(PartyError::Refused(why)) = ended else { panic!("the party takes part") };
    assert!(why.code == Code::CheckSlot && why.detail.contains("round 0 has no tag"), "{why}");
    Ok(())
}

/// Runs the first of a job's two rounds with noise, and stops the parties.
async fn run_first_round(world: &Deployment) -> Result<Hash> {
    let job = world.create(&noised()).await?;
    let (gate, mut running) = (TrainingGate::default(), Vec::new());
    let waiting = Arc::new(AtomicUsize::new(0));
    for party in PARTIES {
        let (gate, waiting) = (gate.clone(), Arc::clone(&waiting));
        let pause = move |round| {
            if round == 1 {
                waiting.fetch_add(1, Ordering::SeqCst);
                gate.pass();
            }
            Ok(())
        };
        running.push(world.sum(party, job, 4, pause).await?);
    }
    until(async || waiting.load(Ordering::SeqCst) == PARTIES.len()).await?;
    running.iter().for_each(|run| run.abort());
    gate.open();
    for party in PARTIES {
        unlocked(&world.config(party)?.store).await?;
    }
    Ok(job)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_with_an_untagged_round_ends_and_keeps_that_round_and_its_charge() -> Result<()> {
    let mut world = Deployment::one(None).await?;
    let job = run_first_round(&world).await?;
    let sum = format!("{}/v1/jobs/{job}/results/0/chunks/0", world.aggregator.url());
    let fetch_sum = async || anyhow::Ok(get(&sum).await?.error_for_status()?.bytes().await?);
    let (released, charged) = (fetch_sum().await?, spent(&world).await?);
    assert_eq!(charged.rounds, 1);

    world.aggregator.restart().await?;
    assert!(world.status(job).await?.outcome.is_none());
    let tags = records(&world.aggregator_folder(), "sum-tag").await?;
    let forget = tags.iter().fold(Batch::new(), |batch, (key, _)| batch.del_record("sum-tag", key));
    world.aggregator.restart_after(forget).await?;
    until(async || world.status(job).await.is_ok_and(|status| status.outcome.is_some())).await?;
    let outcome = format!("{:?}", world.status(job).await?.outcome);
    assert!(outcome.contains("Failed") && outcome.contains("without a tag"), "{outcome}");
    assert_eq!(fetch_sum().await?, released);
    let kept = spent(&world).await?;
    assert_eq!((kept.rounds, kept.zcdp), (charged.rounds, charged.zcdp));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_party_that_took_an_untagged_total_enters_no_further_round() -> Result<()> {
    let world = Deployment::one(None).await?;
    let job = run_first_round(&world).await?;
    // Earlier versions wrote no such record.
    let id = job.to_string();
    let store = Store::open(&world.config("p0")?.store).await?;
    store.commit(Batch::new().del_record("totals-verified", &id)).await?;
    store.close().await;
    let ended = world.sum("p0", job, 4, |_| Ok(())).await?.await?;
    let Err(PartyError::Refused(why)) = ended else { panic!("the party takes part") };
    assert!(why.code == Code::CheckSlot && why.detail.contains("without a tag"), "{why}");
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

    // No authority may withhold its key for tags.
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
        // The signed model arrives in place of the parties' tags.
        if let Some(at) = bytes.windows(11).position(|window| window == b"/model/tags") {
            bytes[at + 6] = b'?';
        }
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
        let trainer = TableTrainer::new(name(party), file.clone());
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
    let trainer = TableTrainer::new(name("p0"), tables(dir.path())?[0].clone());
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
