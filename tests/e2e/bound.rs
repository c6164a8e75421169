//! Runs jobs with `prove_bound` through real services: a liar is excluded and named, and honest parties never are.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use quorate_client::PartyError;
use quorate_client::api::{FrozenRound, JobSpec, PartyView, PrivacyTable};
use quorate_client::blob::UploadStart;
use quorate_client::trainer::{LocalTraining, TableTrainer};
use quorate_crypto::merkle::{Hash, leaf_hash};
use quorate_protocols::job::{JobPackage, Manifest};
use quorate_protocols::model::ModelState;
use quorate_protocols::payload::Contribution;
use quorate_protocols::policy::{Mechanism, Unit};
use quorate_protocols::rejection::Code;
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::round::bound::BoundRequest;
use quorate_protocols::round::messages::{BlobRef, Join};
use quorate_protocols::wire::{decode, decode_first, encode};
use quorate_protocols::workload::{Robust, RobustBy};

use crate::endings::training;
use crate::harness::{
    Deployment, HTTP, HttpAnswer, PATIENCE, all_equal, get, logged, name, spec, until,
};
use crate::hostile::{RawParty, count_upload_bytes, offer_tags};

/// Trains honestly, and from round 2 on moves one weight by seven times the clip.
struct UnboundedTrainer(TableTrainer);

impl LocalTraining for UnboundedTrainer {
    fn contribution(
        &mut self,
        job: &Manifest,
        round: u32,
        state: &ModelState,
    ) -> Result<Contribution> {
        let mut given = self.0.contribution(job, round, state)?;
        if round >= 2 {
            given.body[1] += 7 << 20;
        }
        Ok(given)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_party_beyond_the_clip_is_excluded_and_the_others_go_on() -> Result<()> {
    let world = Deployment::start().await?;
    let dir = tempfile::tempdir()?;
    let (header, rows) =
        include_str!("../../data/ionosphere.csv").split_once('\n').context("a header")?;
    // The clip is so small that every honest change lies exactly on it.
    let robust = Some(Robust { clip: 0.0625, groups: 1, by: RobustBy::Legato });
    let spec = JobSpec { robust, max_parties: 7, quorum: 4, ..training(3, 1.0)? };
    let job = world.create(&JobSpec { prove_bound: Some(true), ..spec }).await?;
    let mut running = Vec::new();
    // The liar is the last to start. Its two companions, p1 and p2, rest from its exclusion on.
    for party in (0..7).rev() {
        let own: Vec<&str> = rows.lines().skip(party).step_by(7).collect();
        let path = dir.path().join(format!("{party}.csv"));
        fs::write(&path, format!("{header}\n{}\n", own.join("\n")))?;
        let id = format!("p{party}");
        let (connected, trainer) = (world.party(&id).await?, TableTrainer::new(name(&id), path));
        running.push(tokio::spawn(async move {
            if party == 0 {
                connected.run(job, UnboundedTrainer(trainer)).await
            } else {
                connected.run(job, trainer).await
            }
        }));
    }
    let liar = tokio::time::timeout(PATIENCE, running.pop().context("a liar")?).await??;
    // The liar's request to join again is rejected, unless the job has already ended.
    if let Err(error) = liar {
        ensure!(matches!(&error, PartyError::Call(call) if call.is(Code::OutOfBound)), "{error}");
    }
    for task in running {
        let finished = tokio::time::timeout(PATIENCE, task).await???;
        assert_eq!((finished.outcome, finished.rounds), (Outcome::Done, 4));
    }
    let url = format!("{}/v1/jobs/{job}/frozen", world.aggregator.url());
    let frozen: Vec<FrozenRound> = get(url).await?.json().await?;
    assert_eq!(frozen.iter().map(|round| round.members.len()).collect::<Vec<_>>(), [7, 7, 4, 4]);
    let left = world.status(job).await?.left;
    let left: Vec<_> = left.iter().map(|left| (left.party.as_str(), left.code.as_str())).collect();
    assert_eq!(left, [("p0", "OUT_OF_BOUND")]);
    ensure!(logged(&world.aggregator.url(), "OUT_OF_BOUND").await?, "the liar is not in the log");
    Ok(())
}

fn noised_sums(dim: u64) -> Result<JobSpec> {
    let privacy = PrivacyTable {
        unit: Unit::Party,
        mechanism: Mechanism::Gaussian,
        noise_multiplier: Some(2.0),
        epsilon: 20.0,
        delta: 1e-6,
        clip: Some(100.0),
        data_set: name("rows"),
    };
    let sums = JobSpec { privacy: Some(privacy), ..spec(2, 2, dim, 1) };
    Ok(JobSpec { prove_bound: Some(true), ..sums })
}

#[tokio::test(flavor = "multi_thread")]
async fn noised_vectors_of_more_than_one_chunk_pass() -> Result<()> {
    const DIM: u64 = 132_000;
    let world = Deployment::one(None).await?;
    let job = world.create(&noised_sums(DIM)?).await?;
    let mut running = Vec::new();
    for party in ["p0", "p1"] {
        running.push(world.sum(party, job, DIM, |_| Ok(())).await?);
    }
    let sums = all_equal(running).await?;
    assert_eq!(sums.iter().map(|sum| sum.members.len()).collect::<Vec<_>>(), [2]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_party_gets_one_coin_per_label_and_cannot_upload_without_a_proof() -> Result<()> {
    let mut world = Deployment::one(None).await?;
    let job = world.create(&noised_sums(8)?).await?;
    let url = format!("{}/v1/jobs/{job}", world.aggregator.url());
    let parties = ["p0", "p1"].map(RawParty::new);
    for party in &parties {
        let certificates = vec![party.enrol(&world.authorities[0].url()).await?];
        let join = Join { manifest: job, entry: party.entry.clone(), certificates };
        let join = join.signed(&party.keys.identity).to_wire();
        let answer = HttpAnswer::post(format!("{url}/parties{}", offer_tags()), join).await?;
        ensure!(answer.status < 300, "{}", answer.code());
    }
    let view = format!("{url}/view?results=0&wait_ms=0");
    let find_opening = async || {
        let bytes = get(&view).await.ok()?.bytes().await.ok()?;
        decode_first::<PartyView>(&bytes).ok()?.0.open
    };
    until(async || find_opening().await.is_some()).await?;
    let open = find_opening().await.context("an open round")?;
    let package = get(format!("{url}/package")).await?.bytes().await?;
    let manifest = decode::<JobPackage>(&package)?.manifest;
    let label = open.peek()?.fields.label(&manifest);
    let len = count_upload_bytes(&manifest)?;
    let ciphertext = vec![0; usize::try_from(len)?];
    let header = |root| parties[0].header(&manifest, label, BlobRef { len, root });
    let commit = |root| {
        HttpAnswer::post(format!("{url}/bounds"), encode(&BoundRequest::Commit(header(root))))
    };
    let root = leaf_hash(&ciphertext);
    let coin: Hash = decode(&commit(root).await?.body)?;

    world.aggregator.restart().await?;
    assert_eq!(decode::<Hash>(&commit(root).await?.body)?, coin);
    assert_eq!(commit(Hash([9; 32])).await?.code(), "DUPLICATE");
    let body = UploadStart { header: header(root).to_wire(), leaves: ciphertext }.encode()?;
    let upload = HTTP.put(format!("{url}/submissions/{label:?}/p0")).body(body);
    assert_eq!(HttpAnswer::of(upload).await?.code(), "WRONG_STATE");
    Ok(())
}
