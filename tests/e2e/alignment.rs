//! The alignment of a vertical job's rows through real services: with kills, changed tables and false queries.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use quorate_client::api::{Hex32, JobSpec, VerticalView};
use quorate_client::blob::UploadStart;
use quorate_client::identity::StoredIdentity;
use quorate_client::party::PartyError;
use quorate_client::store::{Store, folder};
use quorate_client::table::Table;
use quorate_crypto::merkle::{Hash, leaf_hash};
use quorate_crypto::psi::transfer::count_query_bytes;
use quorate_protocols::fedv::transfer::{AnswerRecord, TransferPlan, TransferStep};
use quorate_protocols::job::JobPackage;
use quorate_protocols::rejection::Code;
use quorate_protocols::round::messages::{BlobRef, SubmitHeader};
use quorate_protocols::wire::{Signed, decode};
use quorate_protocols::workload::{LabelPrivacy, Workload};

use crate::clock::simulate;
use crate::harness::{Deployment, HTTP, HttpAnswer, get, name, unlocked, until};
use crate::hostile::RawParty;
use crate::sight::{altered, holds};
use crate::vertical::{PARTIES, VerticalTask, check, create, end, spec, start, start_with, text};

/// The uploads of three parties after the offers, the choices with the key, the queries, the replies and the common tags.
const STAGES: [usize; 5] = [3, 6, 8, 10, 11];

/// Waits until an attempt has at least so many uploads, and returns their number.
async fn wait_for_uploads(world: &Deployment, job: Hash, least: usize) -> Result<usize> {
    let url = format!("{}/v1/jobs/{job}/vertical/transfer?party=bank", world.aggregator.url());
    for _ in 0..100_000 {
        let uploads: Vec<Signed<SubmitHeader>> =
            decode(&get(&url).await?.error_for_status()?.bytes().await?)?;
        if uploads.len() >= least {
            return Ok(uploads.len());
        }
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    anyhow::bail!("the alignment has fewer than {least} uploads")
}

async fn start_all(world: &Deployment, job: Hash) -> Result<Vec<(usize, VerticalTask)>> {
    let mut running = Vec::new();
    for party in 0..3 {
        running.push((party, start(world, job, party).await?));
    }
    Ok(running)
}

async fn kill(task: VerticalTask) {
    task.abort();
    let _ = task.await;
}

async fn read_answers(world: &Deployment, party: &str) -> Result<Option<AnswerRecord>> {
    let store = world.config(party)?.store;
    unlocked(&store).await?;
    let record = folder::records(&store, "vertical-answers").await?.pop();
    Ok(record.map(|(_, record)| decode(&record)).transpose()?)
}

#[test]
fn all_roles_die_after_each_step_and_the_rows_are_those_of_the_plain_join() -> Result<()> {
    simulate(async {
        let (mut world, spec) = (Deployment::start().await?, spec(1, LabelPrivacy::Visible));
        let (job, mut uploads, mut stages) =
            (create(&world, spec.clone()).await?, 0, BTreeSet::new());
        while uploads < STAGES[4] {
            let running = start_all(&world, job).await?;
            uploads = wait_for_uploads(&world, job, uploads + 1).await?;
            for (_, task) in running {
                kill(task).await;
            }
            world.aggregator.restart().await?;
            stages.insert(STAGES.partition_point(|end| *end < uploads));
        }
        assert_eq!(stages.len(), STAGES.len());
        check(&spec, &end(start_all(&world, job).await?).await?)?;
        assert_eq!(world.count("alignment.opened").await?, 1);
        for party in PARTIES {
            assert!(read_answers(&world, party).await?.is_some(), "{party}");
        }
        Ok(())
    })
}

#[test]
fn a_table_that_changes_during_the_alignment_is_refused() -> Result<()> {
    simulate(async {
        let (world, spec) = (Deployment::start().await?, spec(1, LabelPrivacy::Visible));
        let job = create(&world, spec.clone()).await?;
        let mut running = start_all(&world, job).await?;
        wait_for_uploads(&world, job, STAGES[2]).await?;
        kill(running.remove(0).1).await;
        wait_for_uploads(&world, job, STAGES[3]).await?;
        assert_eq!(world.status(job).await?.missing, [name("bank")]);
        // With the masks of another list, the label holder would find no row.
        let changed = start_with(&world, job, 0, &text(0)?.replace("c00007", "c90007")).await?;
        let refusal = changed.await?.err().map(|error| error.to_string()).unwrap_or_default();
        ensure!(refusal.contains("have changed during the alignment"), "{refusal}");
        Ok(())
    })
}

async fn is_refused(party: VerticalTask, code: Code) -> Result<bool> {
    Ok(matches!(party.await?, Err(PartyError::Refused(why)) if why.code == code))
}

#[test]
fn a_partner_answers_in_two_attempts_only() -> Result<()> {
    simulate(async {
        let world = Deployment::start().await?;
        let workload = Workload::Vertical(spec(1, LabelPrivacy::Visible));
        let job = JobSpec {
            round_timeout_seconds: 5.0,
            max_attempts: 4,
            ..JobSpec::of_workload("vertical", 3, workload)
        };
        let job = world.create(&job).await?;
        let partners = [start(&world, job, 1).await?, start(&world, job, 2).await?];
        // The label holder takes the replies, and lets the attempt run out.
        for attempt in 1..=2 {
            let holder = start(&world, job, 0).await?;
            wait_for_uploads(&world, job, STAGES[2]).await?;
            kill(holder).await;
            wait_for_uploads(&world, job, STAGES[3]).await?;
            until(async || world.count("party.left-out").await.is_ok_and(|count| count == attempt))
                .await?;
        }
        let _holder = start(&world, job, 0).await?;
        let [one, other] = partners.map(|partner| is_refused(partner, Code::LabelUsed));
        assert!(one.await? | other.await?);
        assert_eq!(world.count("rows.aligned").await?, 0);
        Ok(())
    })
}

/// Keeps a download from ending its request. A refusal would make the party leave the job.
fn stall(bytes: &mut [u8], route: &[u8]) {
    if bytes.starts_with(b"GET ") && holds(bytes, route) {
        bytes.iter_mut().rev().take(2).for_each(|byte| *byte = b'x');
    }
}

/// Uploads queries with valid points and wrong sums, under the keys of the stopped label holder.
async fn forge_queries(world: &Deployment, job: Hash) -> Result<()> {
    const BASE_POINT: &str = "e2f2ae0a6abc4e71a884a961c500515f58e30b6aa582dd8db6a65945e08d2d76";
    let (url, folder) =
        (format!("{}/v1/jobs/{job}", world.aggregator.url()), world.config("bank")?.store);
    let package: JobPackage = decode(&get(format!("{url}/package")).await?.bytes().await?)?;
    let view: VerticalView =
        decode(&get(format!("{url}/vertical/view?party=bank")).await?.bytes().await?)?;
    let plan = TransferPlan::of_view(&package.manifest, &view.view)?;
    unlocked(&folder).await?;
    let keys = StoredIdentity::load(&Store::open(&folder).await?, "bank").await?;
    let holder = RawParty { keys: keys.context("no keys")?, entry: plan.holder.clone() };
    let len = count_query_bytes(plan.count_identifiers(&holder.entry.party));
    let point = Hash::from(serde_json::from_value::<Hex32>(BASE_POINT.into())?);
    let query = point.0.repeat(usize::try_from(len)? / 32);
    for partner in &plan.partners {
        let label = plan.locate(TransferStep::Query(&partner.party)).0;
        let blob = BlobRef { len, root: leaf_hash(&query) };
        let header = holder.header(&package.manifest, label, blob).to_wire();
        let body = UploadStart { header, leaves: query.clone() }.encode()?;
        let upload = HTTP.put(format!("{url}/submissions/{label:?}/bank")).body(body);
        let answer = HttpAnswer::of(upload).await?;
        ensure!(answer.status < 300, "{}", answer.code());
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_partner_stores_that_a_query_has_failed_its_check() -> Result<()> {
    let world = Deployment::start().await?;
    let job = create(&world, spec(1, LabelPrivacy::Visible)).await?;
    let (proxy, _) =
        altered(world.aggregator.addr(), |bytes| stall(bytes, b"/submissions/")).await?;
    let (holder, partner) =
        (start_behind(&world, job, 0, &proxy).await?, start(&world, job, 1).await?);
    let _other = start_behind(&world, job, 2, &proxy).await?;
    wait_for_uploads(&world, job, STAGES[1]).await?;
    kill(holder).await;
    forge_queries(&world, job).await?;
    assert!(is_refused(partner, Code::CheckFailed).await?);
    assert!(read_answers(&world, "bureau").await?.context("no record")?.has_failed);
    Ok(())
}

/// Starts a party that reaches the aggregator through a `proxy`.
async fn start_behind(
    world: &Deployment,
    job: Hash,
    party: usize,
    proxy: &str,
) -> Result<VerticalTask> {
    let mut config = world.config(PARTIES[party])?;
    proxy.clone_into(&mut config.aggregator);
    let (party, table) = (world.connect(config).await?, Table::parse(text(party)?.as_bytes())?);
    party.set_seen_alone(true);
    Ok(tokio::spawn(async move { party.run_vertical(job, table).await }))
}
