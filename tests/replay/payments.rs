//! A payments job of four parties: the first is the network, and the others are its banks.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use quorate_client::api::JobSpec;
use quorate_client::party::{NetworkTask, Party, PaymentsPart};
use quorate_crypto::merkle::Hash;
use quorate_models::payments::bank::AccountBook;
use quorate_models::payments::bank_name;
use quorate_models::payments::generate::{PaymentsSpec, SyntheticPayments};
use quorate_models::payments::record::Payment;
use quorate_models::payments::replay::{repeat, result_hash};
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{PaymentsJobSpec, QueryLimits, Workload};

const NETWORK: &str = "network";
/// Payments that get a score.
const SCORED: usize = 2;

fn generate() -> Result<(Vec<Payment>, BTreeMap<Name, AccountBook>)> {
    let source =
        SyntheticPayments::new(PaymentsSpec { rows: 60, banks: 3, seed: 3, anomaly_rate: 0.2 })?;
    let books = source.banks().map(|(bank, rows)| Ok((bank_name(&bank)?, AccountBook::new(&rows))));
    let books = books.collect::<Result<_>>()?;
    Ok((source.days().flatten().map(|(payment, _)| payment).collect(), books))
}

fn spec() -> Result<PaymentsJobSpec> {
    Ok(PaymentsJobSpec {
        network: Name::new(NETWORK)?,
        banks: generate()?.1.into_keys().collect(),
        class_bits: 2,
        trees: 1,
        depth: 2,
        part_rows: 16,
        rows_per_account: 3,
        max_rows: 1000,
        versions: 1,
        queries: QueryLimits { total: 100, per_window: 100, window_ms: 60_000, per_account: 100 },
        strict: false,
        alert_at: None,
    })
}

/// Returns the name in the job of the party that a process runs.
pub(crate) fn party_name(process: &str) -> Result<String> {
    let number: usize = process.trim_start_matches('p').parse()?;
    let Some(bank) = number.checked_sub(1) else { return Ok(NETWORK.to_owned()) };
    Ok(spec()?.banks.get(bank).context("a bank")?.to_string())
}

pub(crate) fn job() -> Result<JobSpec> {
    let job = JobSpec::of_workload("payments", 4, Workload::Payments(spec()?));
    let job = JobSpec { exact: Some(true), ..job };
    Ok(JobSpec { quorum: 3, straggler_grace_seconds: 30.0, round_timeout_seconds: 30.0, ..job })
}

/// Takes part until the job ends. The network's counts and scores must be those of the same job in the clear.
pub(crate) async fn take_part(party: &Party, job: Hash) -> Result<()> {
    let (payments, mut books) = generate()?;
    let part = match books.remove(party.name()) {
        Some(book) => PaymentsPart::Bank(book),
        None => PaymentsPart::Network(NetworkTask { payments: payments.clone(), score: SCORED }),
    };
    let finished = party.run_payments(job, part).await?;
    ensure!(finished.outcome == Outcome::Done, "{:?}", finished.outcome);
    if party.name().as_str() == NETWORK {
        let found = finished.network.context("the network's part")?;
        let plain = repeat(&spec()?, &payments, books, found.replay.as_ref().context("a replay")?)?;
        ensure!(found.scores.len() == SCORED, "{} scores", found.scores.len());
        let hashes =
            [result_hash(&plain.counts, &plain.scores), result_hash(&found.counts, &found.scores)];
        ensure!(hashes[0] == hashes[1], "counts or scores differ from those in the clear");
    }
    Ok(())
}
