//! Dispatches a route's request to the machine that runs the job.

use quorate_client::api::JobStatus;
use quorate_client::api::{JobOutcome, LeftParty};
use quorate_crypto::merkle::Hash;
use quorate_protocols::aggregator::{AggregatorMachine, JobEvent};
use quorate_protocols::job::{JobPackage, Manifest, Outcome};
use quorate_protocols::machine::{Bug, Context, Output, Peer};
use quorate_protocols::rejection::Code;
use quorate_protocols::wire::Name;
use quorate_protocols::wire::message::Message;
use quorate_runtime::store::{Batch, StoreError};
use quorate_service::audit_log::redaction::{self, add_remedy, redact_code, redact_stored_end};
use quorate_service::driver::Failure;

use super::Aggregator;
use super::frame::ServedMachine;

/// The state machine that runs a job.
#[derive(Clone, Copy)]
pub(super) enum MachineKind {
    Rounds,
    Vertical,
}

/// Evaluates an expression in which `$M` names the machine of a [`MachineKind`].
macro_rules! with_machine {
    ($kind:expr, $M:ident => $body:expr) => {
        match $kind {
            $crate::kinds::MachineKind::Rounds => {
                type $M = quorate_protocols::round::aggregator::AggregatorJob;
                $body
            }
            $crate::kinds::MachineKind::Vertical => {
                type $M = quorate_protocols::fedv::aggregator::VerticalAggregatorJob;
                $body
            }
        }
    };
}
pub(super) use with_machine;

/// A job as the routes show it.
pub(super) struct Standing {
    pub(super) status: JobStatus,
    /// The maximum number of parties.
    pub(super) most: u32,
    /// The authorities that have not answered a request.
    pub(super) asked: Vec<Name>,
}

impl MachineKind {
    pub(super) const ALL: [Self; 2] = [Self::Rounds, Self::Vertical];

    pub(super) fn for_manifest(manifest: &Manifest) -> Self {
        if manifest.is_vertical() { Self::Vertical } else { Self::Rounds }
    }

    /// Returns whether the length of a submission reveals how many rows its sender has.
    pub(super) const fn tells_rows(self) -> bool {
        with_machine!(self, M => M::TELLS_ROWS)
    }

    /// Registers a job and stores `rows` with it.
    pub(super) async fn create(
        self,
        at: &Aggregator,
        manifest: Manifest,
        rows: Batch,
    ) -> Result<(), Failure> {
        with_machine!(self, M => create::<M>(at, manifest, rows).await)
    }

    /// Returns all stored jobs of this kind.
    pub(super) async fn list(self, at: &Aggregator) -> Result<Vec<Hash>, StoreError> {
        with_machine!(self, M => M::driver(at).jobs().await)
    }

    pub(super) async fn standing(self, at: &Aggregator, job: &Hash) -> Result<Standing, Failure> {
        with_machine!(self, M => M::driver(at).read(job, |machine| standing(machine, *job)).await)
    }

    /// Returns whether the party has ever joined the job.
    pub(super) async fn has_joined(
        self,
        at: &Aggregator,
        job: &Hash,
        party: &Name,
    ) -> Result<bool, Failure> {
        with_machine!(self, M => M::driver(at).read(job, |machine| machine.has_joined(party)).await)
    }

    /// Returns the approved manifest that parties join, and how the job ended.
    pub(super) async fn package(
        self,
        at: &Aggregator,
        job: &Hash,
    ) -> Result<(Option<JobPackage>, Option<Outcome>), Failure> {
        with_machine!(self, M => M::driver(at).read(job, package).await)
    }

    /// Handles an event, stores `rows` with the step, and returns the machine's reply to the sender.
    pub(super) async fn handle(
        self,
        at: &Aggregator,
        job: Hash,
        event: JobEvent,
        rows: Batch,
    ) -> Result<Option<Message>, Failure> {
        let sends = with_machine!(self, M => {
            M::driver(at).handle(job, vec![event.into()], rows).await?.sends
        });
        Ok(sends.into_iter().next().map(|(_, message)| message))
    }
}

async fn create<M: ServedMachine>(
    at: &Aggregator,
    manifest: Manifest,
    rows: Batch,
) -> Result<(), Failure> {
    let job = manifest.hash();
    let create = move |known: Option<M>, cx: &mut Context<'_>| {
        if known.is_some() {
            return Err(Bug("two manifests have the same salt".into()).into());
        }
        let (next, outputs) = M::register(cx, manifest)?;
        Ok((next, outputs, rows))
    };
    M::driver(at).create(job, create).await.map(drop)
}

fn standing<M: ServedMachine>(machine: &M, job: Hash) -> Standing {
    let asked = machine.pending().into_iter().filter_map(|output| match output {
        Output::Send { to: Peer::Authority(name), .. } => Some(name),
        _ => None,
    });
    let mut asked: Vec<Name> = asked.collect();
    asked.dedup();
    let status = redact_status(machine.status(job));
    Standing { status, most: machine.manifest().max_parties, asked }
}

fn package<M: AggregatorMachine>(machine: &M) -> (Option<JobPackage>, Option<Outcome>) {
    (machine.package(), machine.outcome().map(redaction::outcome))
}

/// Returns the status of a job, as others may know it.
fn redact_status(mut status: JobStatus) -> JobStatus {
    for left in &mut status.left {
        *left = LeftParty::new(left.party.clone(), redact_code(Code::parse(&left.code)));
    }
    if let Some(JobOutcome::Failed { code, detail }) = &mut status.outcome
        && let Some((shown, text)) = redact_stored_end(Code::parse(code), detail)
    {
        (*code, *detail) = (shown.as_str().to_owned(), text);
    }
    if let Some(JobOutcome::Failed { code, detail }) = &mut status.outcome {
        add_remedy(Code::parse(code), detail);
    }
    status
}
