//! One payments job at one party: its part of the key by the machines of all jobs, then the bank's or
//! the network's own.
//!
//! A letter is handled once: the machine's new state, what it keeps, what it says, and the letter's
//! number are one commit, and only then is anything sent or the letter erased at the aggregator.

pub(crate) mod bank;
mod charges;
pub(crate) mod kept;
pub(crate) mod labels;
mod limits;
mod mailbox;
mod network;
mod once;
mod plan;
mod presence;
mod query_queue;
pub(crate) mod scorer;
mod scorer_jobs;
mod standing_job;
mod stored_role;

use std::sync::Arc;

use quorate_crypto::merkle::Hash;
use quorate_crypto::threshold::elgamal::ElGamal;
use quorate_crypto::threshold::elgamal::choice::ChoiceKey;
use quorate_crypto::threshold::{ThresholdKey, ThresholdScheme as _};
use quorate_models::internal::PaymentFile;
use quorate_models::payments::replay::PaymentsReplay;
use quorate_protocols::internal::PaymentsKind;
use quorate_protocols::job::Manifest;
use quorate_protocols::pv4fad::{PaymentsJob, QueryAnswer};
use quorate_protocols::rejection::{Code, Rejection};
use quorate_protocols::round::aggregator::Outcome;
use quorate_protocols::round::keying::JobKey;
use quorate_protocols::workload::{PaymentsJobSpec, Workload};

use self::kept::ForestEnd;
use self::presence::{keep_alive, report_while};
use crate::erasure::check_not_erased;
use crate::error::PartyError;
use crate::horizontal::job::JoinedJob;
use crate::horizontal::run::JobRun;
use crate::input::payments::PaymentsPart;
use crate::peers::Peers;
use crate::peers::leaving::leave_job;
use crate::peers::running_jobs::take_part;
use crate::policy::Policy;
use crate::work::Compiled;
pub use quorate_models::payments::record;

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
    /// What the job's queries have returned.
    pub answer: QueryAnswer,
    /// The answers by payment, from 0, in the order of the table: 1 for an alert and 0 for none, or an exact job's scores.
    pub scores: Vec<(usize, f64)>,
    /// The network's own score of each of these payments, which ranks the alerts.
    pub alone: Vec<f64>,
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

/// Returns the key of a record that the end of its job erases.
fn locate_run(job: &Manifest, name: &str) -> String {
    format!("{}/{name}", job.hash())
}

/// Passes the network's preparation on. If its payments do not fit the job, it leaves first.
async fn leave_if_unfit<T>(
    run: &JoinedJob<'_>,
    prepared: Result<T, PartyError>,
) -> Result<T, PartyError> {
    if matches!(prepared, Err(PartyError::Config(_)))
        && let Err(error) = leave_job(run.peers, &run.hash, Code::DataUnfit).await
    {
        tracing::debug!(%error, "the aggregator was not told that the payments do not fit the job");
    }
    prepared
}

/// Takes part in the making of the key, and returns it with the job's end, if it is over. Fails if it was made without this party.
async fn wait_for_key(run: &mut JobRun<'_>) -> Result<(JobKey, Option<Outcome>), PartyError> {
    let peers = run.job.peers;
    let (key, over) = report_while(peers, "waiting for the other parties", run.until_key()).await?;
    let call = key.keying().call();
    if call.holders.iter().chain(&call.network).any(|entry| entry.party == peers.name) {
        return Ok((key, over));
    }
    Err(kept::unfit(
        "the job has begun without this bank, which came too late, so its payments have no score; ask the network to \
         score them in another job",
    ))
}

/// A job whose key is made.
struct KeyedJob<'a> {
    run: JobRun<'a>,
    spec: PaymentsJobSpec,
    job: PaymentsJob,
    keys: Arc<PreparedJobKey>,
    /// How the job ended, if it is over already.
    over: Option<Outcome>,
}

impl<'a> KeyedJob<'a> {
    async fn join(
        peers: &'a Peers,
        policy: &'a Policy,
        job: Hash,
        is_network: bool,
    ) -> Result<Self, PartyError> {
        let mut run = JobRun::load_or_join(peers, policy, job.into()).await?;
        let Workload::Payments(spec) = run.job.manifest.workload.clone() else {
            return Err(Rejection::new(Code::BadManifest, "this is not a payments job").into());
        };
        match (spec.network == peers.name, is_network) {
            (true, true) => check_not_erased(&peers.store, &job.into()).await?,
            (true, false) => return Err(kept::unfit("the job's network must supply payments")),
            (false, true) => return Err(kept::unfit("a bank of the job must supply its accounts")),
            (false, false) => {}
        }
        let (key, over) = wait_for_key(&mut run).await?;
        if spec.kind() == PaymentsKind::Training && matches!(over, None | Some(Outcome::Done)) {
            limits::open_ledger(&run.job, is_network).await?;
        }
        let job = PaymentsJob::of(&run.job.manifest, &key)?;
        policy.ledger.accountant.bind_alias(job.id(), &run.job.manifest.hash());
        let keys = Arc::new(PreparedJobKey::of(&job)?);
        Ok(Self { run, spec, job, keys, over })
    }
}

/// Takes part in a job of a kept forest as its network, until it ends.
pub(crate) fn run_forest<'a>(
    peers: &'a Peers,
    policy: &'a Policy,
    job: Hash,
    file: PaymentFile,
) -> Compiled<'a, ForestEnd> {
    take_part(peers, job, policy.rules().require_cosigned, async move {
        let KeyedJob { run, spec, job, keys, .. } =
            KeyedJob::join(peers, policy, job, true).await?;
        keep_alive(&run.job, kept::run(&run.job, &spec, job, keys, file)).await
    })
}

/// Takes part in a payments job until it ends.
pub(crate) fn run_payments<'a>(
    peers: &'a Peers,
    policy: &'a Policy,
    job: Hash,
    part: PaymentsPart,
) -> Compiled<'a, PaymentsFinished> {
    take_part(peers, job, policy.rules().require_cosigned, run(peers, policy, job, part))
}

async fn run(
    peers: &Peers,
    policy: &Policy,
    job: Hash,
    part: PaymentsPart,
) -> Result<PaymentsFinished, PartyError> {
    let is_network = matches!(part, PaymentsPart::Network(_));
    let KeyedJob { run, spec, job, keys, over } =
        KeyedJob::join(peers, policy, job, is_network).await?;
    match (part, over) {
        (PaymentsPart::Network(task), _) if spec.has_kept_forest() => {
            let scored = if spec.only_scores() { usize::MAX } else { task.score };
            let file = PaymentFile::split(task.payments, scored);
            let first = file.training.len();
            let ForestEnd { outcome, lines, mut network, .. } =
                keep_alive(&run.job, kept::run(&run.job, &spec, job, keys, file)).await?;
            network.scores.iter_mut().for_each(|(row, _)| *row += first);
            let unscored = (first..).zip(&lines).filter(|(_, line)| line.answer().is_none());
            network.unscored = unscored.map(|(row, _)| row).collect();
            Ok(PaymentsFinished { outcome, network: Some(network) })
        }
        (PaymentsPart::Network(task), _) => {
            keep_alive(&run.job, once::run(&run.job, spec.answer(), job, keys, task)).await
        }
        (PaymentsPart::Bank(_), Some(outcome)) => Ok(PaymentsFinished { outcome, network: None }),
        (PaymentsPart::Bank(book), None) => {
            report_while(peers, "answering the network", bank::run(&run.job, job, keys, book)).await
        }
    }
}
