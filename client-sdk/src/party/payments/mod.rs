//! One payments job at one party: its part of the key by the machines of all jobs, then the bank's or
//! the network's own.
//!
//! A letter is handled once: the machine's new state, what it keeps, what it says, and the letter's
//! number are one commit, and only then is anything sent or the letter erased at the aggregator.

mod bank;
mod network;
mod stored_role;

use std::sync::Arc;

use quorate_crypto::merkle::Hash;
use quorate_crypto::threshold::elgamal::ElGamal;
use quorate_crypto::threshold::elgamal::choice::ChoiceKey;
use quorate_crypto::threshold::{ThresholdKey, ThresholdScheme};
use quorate_protocols::pv4fad::PaymentsJob;
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::workload::Workload;

pub(super) use self::bank::has_answered;
pub(super) use self::network::NETWORK;
pub(super) use self::stored_role::PIECE;
use super::run::JobRun;
use super::{PartyCore, PartyError, off_thread};
use crate::payments::bank::AccountBook;
use crate::payments::kept::JobBlobs;
use crate::payments::record::Payment;
use crate::payments::replay::PaymentsReplay;
use crate::store::{Batch, Store};

/// What a party brings to a payments job.
pub enum PaymentsPart {
    /// A bank's accounts.
    Bank(AccountBook),
    /// The network's payments.
    Network(NetworkTask),
}

/// What the network does in one run: it trains a model version, scores payments and ends the job.
pub struct NetworkTask {
    /// Its payments, in order of time.
    pub payments: Vec<Payment>,
    /// Payments of the days after training that are scored, at most: a sample, if there are more.
    pub score: usize,
}

/// What a payments job left at a party.
#[derive(Clone, Debug)]
pub struct PaymentsFinished {
    /// How the job ended.
    pub outcome: Outcome,
    /// At the network: what it trained and scored.
    pub network: Option<NetworkFinished>,
}

/// What a payments job left at the network.
#[derive(Clone, Debug)]
pub struct NetworkFinished {
    /// The opened counts, by tree, leaf, label and class bit.
    pub counts: Vec<i64>,
    /// Scores by payment, from 0, in the order of the table.
    pub scores: Vec<(usize, f64)>,
    /// Payments that were to be scored and were not, because a bank was lost or refused.
    pub unscored: Vec<usize>,
    /// What repeats counts and scores in the clear, where
    /// [`PartyConfig::replayable`](super::PartyConfig::replayable) asked for it.
    pub replay: Option<PaymentsReplay>,
}

/// The job's key, prepared.
struct PreparedJobKey {
    choice: ChoiceKey,
    values: Arc<dyn ThresholdKey>,
}

impl PreparedJobKey {
    fn of(job: &PaymentsJob) -> Result<Self, Rejection> {
        let bad = |e: &dyn std::fmt::Display| Rejection::new(Code::BadKey, e.to_string());
        let choice = ChoiceKey::parse(job.public()).map_err(|e| bad(&e))?;
        let values = ElGamal.load(job.public()).map_err(|e| bad(&e))?;
        Ok(Self { choice, values })
    }
}

/// Adds the writes that erase a role's machine, lists and letters.
pub(super) fn erase(store: &Store, job: &str, batch: Batch) -> Batch {
    let (batch, prefix) = (JobBlobs::new(store, job).erase(batch), format!("{job}/"));
    batch.del_records(stored_role::OUT, &prefix).del_records(PIECE, &prefix)
}

/// Takes part in a payments job until it ends.
pub(super) async fn run(
    party: &PartyCore,
    job: Hash,
    part: PaymentsPart,
) -> Result<PaymentsFinished, PartyError> {
    let mut run = JobRun::load_or_join(party, job.into()).await?;
    let Workload::Payments(spec) = &run.job.manifest.workload else {
        return Err(Rejection::new(Code::BadManifest, "this is not a payments job").into());
    };
    let is_network = spec.network == party.name;
    if is_network {
        party.check_not_erased(&job.into()).await?;
    }
    let (key, over) = run.until_key().await?;
    let job = PaymentsJob::of(&run.job.manifest, &key)?;
    let keys = Arc::new(PreparedJobKey::of(&job)?);
    match (part, is_network) {
        (PaymentsPart::Network(task), true) => network::run(&run.job, job, keys, task).await,
        (PaymentsPart::Bank(book), false) => match over {
            Some(outcome) => Ok(PaymentsFinished { outcome, network: None }),
            None => bank::run(&run.job, job, keys, book).await,
        },
        (_, true) => Err(PartyError::Config("the job's network must supply payments".to_owned())),
        (_, false) => {
            Err(PartyError::Config("a bank of the job must supply its accounts".to_owned()))
        }
    }
}
