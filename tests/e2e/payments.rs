//! A payments job through real services: a forest trained and payments scored as in the clear, with
//! services killed and a bank lost on the way; and no account in the sight of a service.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, bail, ensure};
use quorate_client::api::{JobSpec, PrivacyTable};
use quorate_client::party::{
    NetworkFinished, NetworkTask, PartyConfig, PartyError, PaymentsFinished, PaymentsPart,
};
use quorate_crypto::merkle::Hash;
use quorate_models::payments::bank::AccountBook;
use quorate_models::payments::bank_name;
use quorate_models::payments::generate::{PaymentsSpec, SyntheticPayments};
use quorate_models::payments::record::{AccountRow, Payment};
use quorate_models::payments::replay::{repeat, result_hash};
use quorate_protocols::job::AcceptanceMinimums;
use quorate_protocols::policy::{Mechanism, Unit};
use quorate_protocols::rejection::Code;
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{PaymentsJobSpec, QueryLimits, Workload};
use tokio::task::JoinHandle;

use crate::at_rest::{cancel, list_remains};
use crate::clock::{simulate, spawn_role};
use crate::harness::{Deployment, HttpAnswer, PATIENCE, name, until};
use crate::sight::{bytes_under, holds, tapped};

/// Generated payments with their banks' accounts.
pub(crate) struct PaymentsData {
    pub(crate) payments: Vec<Payment>,
    pub(crate) accounts: BTreeMap<Name, Vec<AccountRow>>,
}

impl PaymentsData {
    pub(crate) fn new(banks: u32, rows: u64) -> Result<Self> {
        let source =
            SyntheticPayments::new(PaymentsSpec { rows, banks, seed: 3, anomaly_rate: 0.1 })?;
        let accounts = source.banks().map(|(bank, rows)| Ok((bank_name(&bank)?, rows)));
        let accounts = accounts.collect::<Result<_>>()?;
        let payments = source.days().flatten().map(|(payment, _)| payment).collect();
        Ok(Self { payments, accounts })
    }

    fn books(&self) -> BTreeMap<Name, AccountBook> {
        self.accounts.iter().map(|(bank, rows)| (bank.clone(), AccountBook::new(rows))).collect()
    }

    pub(crate) fn spec(&self) -> PaymentsJobSpec {
        PaymentsJobSpec {
            network: name("network"),
            banks: self.accounts.keys().cloned().collect(),
            class_bits: 2,
            trees: 4,
            depth: 3,
            part_rows: 64,
            rows_per_account: 3,
            max_rows: 10_000,
            versions: 1,
            queries: QueryLimits {
                total: 10_000,
                per_window: 10_000,
                window_ms: 60_000,
                per_account: 1000,
            },
            strict: false,
            alert_at: None,
        }
    }

    /// Returns an exact job, whose counts and scores can be compared with those in the clear.
    pub(crate) fn job(&self, spec: PaymentsJobSpec) -> JobSpec {
        let parties = u32::try_from(self.accounts.len()).unwrap() + 1;
        let job = JobSpec::of_workload("payments", parties, Workload::Payments(spec));
        JobSpec { quorum: 3, exact: Some(true), ..job }
    }

    /// What training and scoring in the clear give, for what the network says it drew.
    fn check(&self, spec: &PaymentsJobSpec, finished: &NetworkFinished) -> Result<()> {
        let replay = finished.replay.as_ref().context("a replay")?;
        let plain = repeat(spec, &self.payments, self.books(), replay)?;
        ensure!(spec.strict || plain.counts.iter().sum::<i64>() > 0, "no flag counts");
        ensure!(plain.counts == finished.counts, "the counts differ");
        let hashes = [
            result_hash(&plain.counts, &plain.scores),
            result_hash(&finished.counts, &finished.scores),
        ];
        ensure!(!finished.scores.is_empty(), "{} payments are not scored", finished.unscored.len());
        ensure!(hashes[0] == hashes[1], "the scores differ");
        Ok(())
    }
}

type PaymentsTask = JoinHandle<Result<PaymentsFinished, PartyError>>;

/// Starts a party; `via` is where it reaches the aggregator.
async fn start(
    world: &Deployment,
    via: Option<&str>,
    job: Hash,
    party: &Name,
    part: PaymentsPart,
) -> Result<PaymentsTask> {
    let mut config: PartyConfig = world.config(party.as_str())?;
    config.replayable = true;
    if let Some(via) = via {
        via.clone_into(&mut config.aggregator);
    }
    let connected = world.connect(config).await?;
    Ok(spawn_role(party.as_str(), async move { connected.run_payments(job, part).await }))
}

fn bank_part(data: &PaymentsData, bank: &Name) -> PaymentsPart {
    PaymentsPart::Bank(AccountBook::new(&data.accounts[bank]))
}

fn network_part(data: &PaymentsData, score: usize) -> PaymentsPart {
    PaymentsPart::Network(NetworkTask { payments: data.payments.clone(), score })
}

async fn ended(running: PaymentsTask) -> Result<PaymentsFinished> {
    Ok(tokio::time::timeout(PATIENCE, running).await???)
}

/// The canaries that are found in `bytes`.
fn found<'a>(bytes: &[u8], canaries: &'a [String]) -> Vec<&'a String> {
    canaries.iter().filter(|canary| holds(bytes, canary.as_bytes())).collect()
}

/// Counts and scores are those in the clear to the bit, though both services, the network and a bank die
/// on the way; and no account, name or address is in a service's store or log, nor on the wire.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn payments_are_scored_as_in_the_clear_and_no_service_sees_an_account() -> Result<()> {
    let data = PaymentsData::new(3, 300)?;
    let mut world = Deployment::one(None).await?;
    let (spec, via) = (data.spec(), tapped(world.aggregator.addr()).await?);
    let job = world.create(&data.job(spec.clone())).await?;
    let mut banks = Vec::new();
    for bank in data.accounts.keys() {
        banks.push(start(&world, Some(&via.0), job, bank, bank_part(&data, bank)).await?);
    }
    let network = name("network");
    let running = start(&world, Some(&via.0), job, &network, network_part(&data, 20)).await?;

    until(async || world.count("assignment.logged").await.is_ok_and(|count| count == 1)).await?;
    // What the end of a job erases is there before it.
    let kinds = ["payments-kept", "key-secret"].map(str::to_owned);
    let begun = async || {
        let bytes = bytes_under(&world.authority_folder(0)).unwrap_or_default();
        found(&bytes, &kinds).len() == kinds.len()
    };
    until(begun).await?;
    let folders = [world.aggregator_folder(), world.authority_folder(0)];
    let mut stores: Vec<Vec<u8>> = folders.iter().map(|f| bytes_under(f)).collect::<Result<_>>()?;
    world.aggregator.restart().await?;
    running.abort();
    let _ = running.await;
    world.authorities[0].restart().await?;
    let running = start(&world, Some(&via.0), job, &network, network_part(&data, 20)).await?;
    let first = data.accounts.keys().next().context("a bank")?;
    let killed: PaymentsTask = banks.remove(0);
    killed.abort();
    let _ = killed.await;
    banks.push(start(&world, Some(&via.0), job, first, bank_part(&data, first)).await?);

    let finished = ended(running).await?;
    ensure!(finished.outcome == Outcome::Done, "{:?}", finished.outcome);
    let network = finished.network.context("the network's part")?;
    ensure!(network.unscored.is_empty(), "{:?}", network.unscored);
    ensure!(network.scores.len() == 20, "{} scores", network.scores.len());
    for bank in banks {
        ensure!(ended(bank).await?.outcome == Outcome::Done, "a bank ended otherwise");
    }
    data.check(&spec, &network)?;
    ensure!(world.count("assignment.logged").await? == 1, "a second assignment");

    // The longest texts of all accounts: a number, a name, an address.
    let mut canaries: Vec<String> = data
        .accounts
        .values()
        .flatten()
        .flat_map(|row| [row.account.clone(), row.name.clone(), row.address.clone()])
        .filter(|text| text.len() >= 8)
        .collect();
    canaries.extend(data.payments.iter().map(|payment| payment.beneficiary_account.clone()));
    canaries.sort();
    canaries.dedup();
    canaries.truncate(60);
    for folder in &folders {
        stores.push(bytes_under(folder)?);
    }
    let facts = serde_json::to_vec(&(
        world.facts(&world.aggregator).await?,
        world.facts(&world.authorities[0]).await?,
    ))?;
    stores.push(facts);
    let wire = via.1.lock().unwrap().clone();
    ensure!(wire.len() > 100_000 && stores.iter().all(|store| !store.is_empty()), "nothing seen");
    for seen in stores.iter().chain([&wire]) {
        let found = found(seen, &canaries);
        ensure!(found.is_empty(), "in a service's sight: {found:?}");
    }
    // The search finds what is there: a bank's own machine knows its accounts.
    let own = serde_json::to_vec(
        &data.accounts.values().flatten().map(|row| &row.account).collect::<Vec<_>>(),
    )?;
    ensure!(!found(&own, &canaries).is_empty(), "a search that finds nothing");
    Ok(())
}

/// An authority that comes back with higher minimums answers no further letter: the job ends with its reason.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn raised_minima_end_a_running_payments_job() -> Result<()> {
    let data = PaymentsData::new(3, 200)?;
    let mut world = Deployment::one(None).await?;
    let job = world.create(&data.job(data.spec())).await?;
    let mut banks = Vec::new();
    for bank in data.accounts.keys() {
        banks.push(start(&world, None, job, bank, bank_part(&data, bank)).await?);
    }
    let network = name("network");
    let running = start(&world, None, job, &network, network_part(&data, 5)).await?;
    until(async || world.count("letters.carried").await.is_ok_and(|count| count == 1)).await?;
    running.abort();
    let _ = running.await;
    let raised = AcceptanceMinimums { k_min: 9, ..AcceptanceMinimums::default() };
    world.authorities[0].restart_with(raised).await?;
    let running = start(&world, None, job, &network, network_part(&data, 5)).await?;
    match tokio::time::timeout(PATIENCE, running).await?? {
        Err(PartyError::Refused(rejection)) => assert_eq!(rejection.code, Code::BelowMinima),
        other => bail!("{:?}", other.map(|finished| finished.outcome)),
    }
    for bank in banks {
        let outcome = ended(bank).await?.outcome;
        ensure!(matches!(&outcome, Outcome::Failed(why) if why.code == Code::BelowMinima));
    }
    Ok(())
}

/// In a strict job no count is opened, and scores are those of the pooled rule in the clear.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_strict_job_scores_without_opening_a_leaf() -> Result<()> {
    let data = PaymentsData::new(3, 300)?;
    let world = Deployment::one(None).await?;
    let spec = PaymentsJobSpec { strict: true, ..data.spec() };
    let job = world.create(&data.job(spec.clone())).await?;
    let mut banks = Vec::new();
    for bank in data.accounts.keys() {
        banks.push(start(&world, None, job, bank, bank_part(&data, bank)).await?);
    }
    let network = name("network");
    let running = start(&world, None, job, &network, network_part(&data, 20)).await?;
    let finished = ended(running).await?;
    ensure!(finished.outcome == Outcome::Done, "{:?}", finished.outcome);
    let network = finished.network.context("the network's part")?;
    ensure!(network.counts.is_empty() && network.scores.len() == 20, "{:?}", network.unscored);
    for bank in banks {
        ensure!(ended(bank).await?.outcome == Outcome::Done, "a bank ended otherwise");
    }
    data.check(&spec, &network)?;
    let open = repeat(
        &data.spec(),
        &data.payments,
        data.books(),
        network.replay.as_ref().context("a replay")?,
    )?;
    ensure!(open.scores != network.scores, "the strict rule is not another one");
    // The authority hears of the end: evidence and its share of the key leave its disk.
    let over = async || {
        let facts = world.facts(&world.authorities[0]).await.unwrap_or_default();
        facts.iter().filter(|audit_event| audit_event["predicate"] == "job.over").count() == 1
    };
    until(over).await?;
    let erased = async || {
        let bytes = bytes_under(&world.authority_folder(0)).unwrap_or_default();
        let kinds = ["payments-kept", "key-secret"].map(str::to_owned);
        !bytes.is_empty() && found(&bytes, &kinds).is_empty()
    };
    until(erased).await?;
    world.party("network").await?.erase_rows(job, &Outcome::Done).await?;
    check_erased(&world, &data).await
}

/// Checks that neither the network nor a bank has a row or a key share left.
async fn check_erased(world: &Deployment, data: &PaymentsData) -> Result<()> {
    for party in data.accounts.keys().map(Name::as_str).chain(["network"]) {
        assert_eq!(list_remains(&world.config(party)?.store).await?, [""; 0], "{party}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cancelled_payments_job_leaves_no_row_and_no_key_share() -> Result<()> {
    let data = PaymentsData::new(3, 200)?;
    let mut world = Deployment::one(None).await?;
    let job = world.create(&data.job(data.spec())).await?;
    let mut banks = Vec::new();
    for bank in data.accounts.keys() {
        banks.push(start(&world, None, job, bank, bank_part(&data, bank)).await?);
    }
    let running = start(&world, None, job, &name("network"), network_part(&data, 20)).await?;
    let authority = world.authority_folder(0);
    let has = async |kinds: &[&str]| list_remains(&authority).await.is_ok_and(|own| own == kinds);
    until(async || has(&["key-secret", "payments-kept"]).await).await?;
    running.abort();
    world.authorities[0].stop().await?;
    cancel(&world, job).await?;
    for bank in banks {
        assert_eq!(ended(bank).await?.outcome, Outcome::Cancelled);
    }
    world.authorities[0].restart().await?;
    until(async || has(&[]).await).await?;
    let again = start(&world, None, job, &name("network"), network_part(&data, 20)).await?;
    assert!(matches!(again.await?, Err(PartyError::Ended(_))));
    check_erased(&world, &data).await
}

/// A bank that goes away is left out and not accused; what it was to answer is not scored; the rest is as
/// in the clear without it.
#[test]
fn a_bank_that_is_lost_is_left_out() -> Result<()> {
    simulate(async {
        let data = PaymentsData::new(4, 200)?;
        let world = Deployment::one(None).await?;
        let spec = data.spec();
        let job = JobSpec { round_timeout_seconds: 20.0, ..data.job(spec.clone()) };
        let job = world.create(&job).await?;
        let mut banks: BTreeMap<Name, PaymentsTask> = BTreeMap::new();
        for bank in data.accounts.keys() {
            banks.insert(
                bank.clone(),
                start(&world, None, job, bank, bank_part(&data, bank)).await?,
            );
        }
        let running = start(&world, None, job, &name("network"), network_part(&data, 30)).await?;
        // The last bank takes part in the key and is gone soon after it.
        until(async || world.count("letters.carried").await.is_ok_and(|count| count == 1)).await?;
        let (_, gone) = banks.pop_last().context("a bank")?;
        gone.abort();
        let _ = gone.await;
        let finished = ended(running).await?;
        let network = finished.network.context("the network's part")?;
        data.check(&spec, &network)?;
        let replay = network.replay.as_ref().context("a replay")?;
        let lost = replay.counted.iter().filter(|counted| !**counted).count();
        ensure!(lost > 0 && !network.unscored.is_empty(), "{lost} rows, {:?}", network.unscored);
        for bank in banks.into_values() {
            ended(bank).await?;
        }
        Ok(())
    })
}

impl PaymentsData {
    /// Starts the first `banks` banks, and the network.
    async fn start_all(
        &self,
        world: &Deployment,
        job: Hash,
        banks: usize,
        scored: usize,
    ) -> Result<(PaymentsTask, Vec<PaymentsTask>)> {
        let mut running = Vec::new();
        for bank in self.accounts.keys().take(banks) {
            running.push(start(world, None, job, bank, bank_part(self, bank)).await?);
        }
        Ok((start(world, None, job, &name("network"), network_part(self, scored)).await?, running))
    }

    /// Runs a job with the first `banks` banks until all have ended.
    pub(crate) async fn run(
        &self,
        world: &Deployment,
        job: Hash,
        banks: usize,
    ) -> Result<NetworkFinished> {
        self.run_scoring(world, job, banks, 0).await
    }

    /// As [`PaymentsData::run`], with so many payments that a training also scores.
    pub(crate) async fn run_scoring(
        &self,
        world: &Deployment,
        job: Hash,
        banks: usize,
        scored: usize,
    ) -> Result<NetworkFinished> {
        let (network, banks) = self.start_all(world, job, banks, scored).await?;
        let finished = ended(network).await?;
        for bank in banks {
            ensure!(ended(bank).await?.outcome == Outcome::Done, "a bank ended otherwise");
        }
        finished.network.context("the network's part")
    }
}

/// Three banks need two for the key. The deployment has two authorities.
#[test]
fn a_scoring_job_goes_on_without_an_absent_bank_and_ends_without_its_network() -> Result<()> {
    simulate(async {
        let (data, world) = (PaymentsData::new(3, 60)?, Deployment::start().await?);
        let spec = data.spec().count_by_accounts();
        let training = world.create(&data.job(spec.clone())).await?;
        data.run(&world, training, 3).await?;
        let scoring =
            JobSpec { round_timeout_seconds: 10.0, ..data.job(spec.to_scoring(training.into())) };
        let all = data.run(&world, world.create(&scoring).await?, 3).await?;
        assert_eq!((all.scores.len(), all.unscored.len()), (60, 0));

        let job = world.create(&scoring).await?;
        let (network, banks) = data.start_all(&world, job, 2, 0).await?;
        until(async || world.count("letters.carried").await.is_ok_and(|count| count == 3)).await?;
        let late =
            start(&world, None, job, &name("bank03"), bank_part(&data, &name("bank03"))).await?;
        let why = ended(late).await.err().context("the late bank took part")?.to_string();
        ensure!(why.contains("has begun without this bank"), "{why}");
        let without = ended(network).await?.network.context("the network's part")?;
        for bank in banks {
            ensure!(ended(bank).await?.outcome == Outcome::Done, "a bank ended otherwise");
        }
        let is_away = |row: usize| {
            [&data.payments[row].sender_bank, &data.payments[row].receiver_bank]
                .contains(&&"BANK03".to_owned())
        };
        let (away, here): (Vec<_>, Vec<_>) =
            all.scores.iter().copied().partition(|(row, _)| is_away(*row));
        ensure!(!away.is_empty() && !here.is_empty(), "the payments lack a case");
        assert_eq!(
            (without.scores, without.unscored),
            (here, away.iter().map(|own| own.0).collect())
        );

        let (network, mut banks) =
            data.start_all(&world, world.create(&scoring).await?, 1, 0).await?;
        for party in [network, banks.remove(0)] {
            let why = ended(party).await.err().context("one bank made a key")?.to_string();
            ensure!(why.contains("2 of the 3 parties needed"), "{why}");
        }

        let (network, banks) = data.start_all(&world, world.create(&scoring).await?, 3, 0).await?;
        until(async || world.count("letters.carried").await.is_ok_and(|count| count == 4)).await?;
        network.abort();
        for bank in banks {
            let outcome = ended(bank).await?.outcome;
            ensure!(
                matches!(&outcome, Outcome::Failed(why) if why.detail.contains("silent for 80 s")),
                "{outcome:?}"
            );
        }
        Ok(())
    })
}

/// The network waits for four windows, each longer than the silence that would end its job.
#[test]
fn a_network_that_waits_has_not_abandoned_its_job() -> Result<()> {
    simulate(async {
        let (data, world) = (PaymentsData::new(3, 100)?, Deployment::one(None).await?);
        let mut spec = data.spec();
        (spec.queries.per_window, spec.queries.window_ms) = (1, 25_000);
        let job = world
            .create(&JobSpec { round_timeout_seconds: 5.0, max_attempts: 2, ..data.job(spec) })
            .await?;
        let mut banks = Vec::new();
        for bank in data.accounts.keys() {
            banks.push(start(&world, None, job, bank, bank_part(&data, bank)).await?);
        }
        let network = start(&world, None, job, &name("network"), network_part(&data, 4)).await?;
        assert_eq!(ended(network).await?.network.context("the network's part")?.scores.len(), 4);
        for bank in banks {
            assert_eq!(ended(bank).await?.outcome, Outcome::Done);
        }
        Ok(())
    })
}

/// A job with noise charges every bank and the authority; an authority whose ledger is spent releases
/// nothing, and the network says why.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_spent_budget_opens_nothing() -> Result<()> {
    let data = PaymentsData::new(3, 100)?;
    let world = Deployment::one(Some(0.5)).await?;
    let mut job = data.job(data.spec());
    job.exact = None;
    job.privacy = Some(PrivacyTable {
        unit: Unit::Record,
        mechanism: Mechanism::Gaussian,
        noise_multiplier: None,
        epsilon: 4.0,
        delta: 1e-6,
        clip: None,
        data_set: name("accounts"),
    });
    let job = world.create(&job).await?;
    let mut banks = Vec::new();
    for bank in data.accounts.keys() {
        banks.push(start(&world, None, job, bank, bank_part(&data, bank)).await?);
    }
    let running = start(&world, None, job, &name("network"), network_part(&data, 5)).await?;
    let error = tokio::time::timeout(PATIENCE, running).await??.unwrap_err();
    ensure!(
        matches!(&error, PartyError::Refused(rejection) if rejection.code == Code::BudgetSpent),
        "{error}"
    );
    for bank in banks {
        let outcome = ended(bank).await?.outcome;
        ensure!(
            matches!(&outcome, Outcome::Failed(rejection) if rejection.code == Code::BudgetSpent),
            "{outcome:?}"
        );
    }
    Ok(())
}

/// The route takes nothing from strangers, and nothing before there is a key.
#[tokio::test]
async fn letters_of_strangers_are_refused() -> Result<()> {
    use quorate_crypto::keys::Identity;
    use quorate_protocols::pv4fad::Envelope;
    use quorate_protocols::pv4fad::relay::{Close, PaymentsMessage};
    use quorate_protocols::round::messages::Message;
    use quorate_protocols::wire::Signed;

    let data = PaymentsData::new(3, 100)?;
    let world = Deployment::one(None).await?;
    let job = world.create(&data.job(data.spec())).await?;
    let keys = Identity::from_bytes(&[9; 64]);
    let letter = Envelope { job, from: name("network"), to: name("bank01"), sealed: vec![0; 64] };
    let letter = PaymentsMessage::Letter(Signed::sign(letter, &keys).signed().clone());
    let close =
        PaymentsMessage::Close(Signed::sign(Close { job, failure: None }, &keys).signed().clone());
    let url = format!("{}/v1/jobs/{job}/payments", world.aggregator.url());
    for message in [&letter, &close] {
        let body = Message::Payments(message.clone()).to_wire();
        assert_eq!(HttpAnswer::post(url.clone(), body).await?.code(), "WRONG_STATE");
    }
    let body = Message::Payments(letter.clone()).to_wire();
    let unknown = format!("{}/v1/jobs/{}/payments", world.aggregator.url(), Hash([3; 32]));
    assert_eq!(HttpAnswer::post(unknown, body.clone()).await?.code(), "UNKNOWN_JOB");
    assert_eq!(HttpAnswer::post(url.clone(), body[..40].to_vec()).await?.code(), "MALFORMED");
    // Once it is made.
    let mut banks = Vec::new();
    for bank in data.accounts.keys() {
        banks.push(start(&world, None, job, bank, bank_part(&data, bank)).await?);
    }
    let running = start(&world, None, job, &name("network"), network_part(&data, 0)).await?;
    until(async || world.count("letters.carried").await.is_ok_and(|count| count == 1)).await?;
    for message in [&letter, &close] {
        let body = Message::Payments(message.clone()).to_wire();
        let code = HttpAnswer::post(url.clone(), body).await?.code();
        ensure!(code == "BAD_SIGNATURE" || code == "WRONG_STATE", "{code}");
    }
    let authority = format!("{}/v1/jobs/{job}/payments", world.authorities[0].url());
    assert_eq!(HttpAnswer::post(authority, body).await?.code(), "BAD_SIGNATURE");
    let finished = ended(running).await?;
    ensure!(finished.outcome == Outcome::Done, "{:?}", finished.outcome);
    for bank in banks {
        ended(bank).await?;
    }
    Ok(())
}
