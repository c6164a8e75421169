//! The aggregator's side of a job, whatever its protocol: what all machines have in common, and how the
//! frame that runs them sees one.

mod approved_manifest;
mod departures;

use core::fmt::Debug;

use quorate_crypto::sum::Label;
use serde::Serialize;

use crate::job::{JobPackage, Manifest, Outcome};
use crate::machine::{Bug, Context, Output, Peer};
use crate::rejection::Rejection;
use crate::stored::Stored;
use crate::wire::message::Message;
use crate::wire::submission::SubmitHeader;
use crate::wire::{Name, Signed, Verified};
pub(crate) use approved_manifest::ApprovedManifest;
pub(crate) use departures::Departures;

/// What a machine says in one step.
pub type Outputs<W> = Vec<Output<Message, W>>;

/// What happens to a job of any protocol.
#[derive(Clone, Debug)]
pub enum JobEvent {
    /// A message of a party or an authority.
    Message {
        /// Who sent it, as the transport knows.
        from: Peer,
        /// The message.
        message: Box<Message>,
    },
    /// An authority refused a request for good.
    Refused {
        /// Who.
        by: Name,
        /// What it was asked.
        request: Box<Message>,
        /// Its answer.
        refusal: Rejection,
    },
    /// Time passed.
    Wake,
    /// The operator ends the job.
    Cancel,
    /// The job is unsafe to continue.
    Fail(Rejection),
}

/// A protocol's machine at the aggregator. The frame registers its jobs, hands it their events, and does
/// what it waits for.
pub trait AggregatorMachine: Stored + Clone + Send + Sync + 'static {
    /// What it handles: the events of all jobs, and the results of its own work.
    type Event: From<JobEvent> + Send + 'static;
    /// Its work outside the machine.
    type Work: Clone + Debug + Serialize + Send + Sync + 'static;

    /// A new job; asks every authority to approve it.
    ///
    /// # Errors
    /// [`Code::BadManifest`](crate::rejection::Code::BadManifest).
    fn register(
        cx: &Context<'_>,
        manifest: Manifest,
    ) -> Result<(Self, Outputs<Self::Work>), Rejection>;

    /// Handles one event.
    ///
    /// # Errors
    /// [`Bug`] for an event no correct driver sends.
    fn transit(
        self,
        cx: &mut Context<'_>,
        event: Self::Event,
    ) -> Result<(Self, Outputs<Self::Work>), Bug>;

    /// The job's manifest.
    fn manifest(&self) -> &Manifest;

    /// The manifest with every authority's approval; `None` before all are there.
    fn package(&self) -> Option<JobPackage>;

    /// How the job ended, if it did.
    fn outcome(&self) -> Option<&Outcome>;

    /// What the state still waits for: unanswered requests and unfinished work.
    fn requests(&self) -> Outputs<Self::Work>;

    /// When [`JobEvent::Wake`] is due.
    fn deadline_ms(&self) -> Option<u64>;

    /// The labels whose ciphertexts and keys are needed; no other will be again.
    fn live_labels(&self) -> Vec<Label>;

    /// Most bytes of a submission that would be taken now.
    ///
    /// # Errors
    /// [`Code::Late`](crate::rejection::Code::Late) when none would.
    fn most_bytes(&self) -> Result<u64, Rejection>;

    /// Whether a submission with this header would be taken now: asked before its bytes are stored.
    ///
    /// # Errors
    /// Why not.
    fn admit(
        &self,
        now_ms: u64,
        header: &Signed<SubmitHeader>,
    ) -> Result<Verified<SubmitHeader>, Rejection>;

    /// Whether the submission of `party` under `label` is frozen, and others may read it.
    fn is_shown(&self, label: &Label, party: &Name) -> bool;
}
