//! The machine as the frame of all jobs sees it.

use quorate_crypto::sum::Label;

use super::{AggregatorEvent, AggregatorJob, AggregatorOutput, OpenSum};
use crate::aggregator::{self, AggregatorMachine};
use crate::job::{JobPackage, Manifest, Outcome};
use crate::machine::{Bug, Context, Peer};
use crate::model::ModelState;
use crate::rejection::{Code, Rejection};
use crate::role::{Durability, Role};
use crate::stored::Record;
use crate::wire::message::Message;
use crate::wire::submission::SubmitHeader;
use crate::wire::{Name, Signed, Verified, encode};
use crate::workload::Purpose;

impl From<aggregator::JobEvent> for AggregatorEvent {
    fn from(event: aggregator::JobEvent) -> Self {
        match event {
            aggregator::JobEvent::Message { from, message } => Self::Message { from, message },
            aggregator::JobEvent::Refused { by, request, refusal } => {
                Self::Refused { by, request, refusal }
            }
            aggregator::JobEvent::Wake => Self::Wake,
            aggregator::JobEvent::Cancel => Self::Cancel,
            aggregator::JobEvent::Fail(why) => Self::Fail(why),
        }
    }
}

impl Role for AggregatorJob {
    type Event = AggregatorEvent;
    type Work = OpenSum;

    fn handle(
        self,
        cx: &mut Context<'_>,
        event: AggregatorEvent,
    ) -> Result<(Self, Vec<AggregatorOutput>), Bug> {
        self.handle(cx, event)
    }

    fn pending(&self) -> Vec<AggregatorOutput> {
        self.requests()
    }

    /// In a masked job, parties repeat their posts and prepare votes until the step is complete.
    fn durability(event: &AggregatorEvent) -> Durability {
        match event {
            AggregatorEvent::Message { from: Peer::Party(_), message }
                if matches!(**message, Message::KeyPost(_) | Message::Promise(_)) =>
            {
                Durability::WithNextStep
            }
            _ => Durability::Now,
        }
    }

    fn visible(&self) -> Option<Vec<Vec<u8>>> {
        Some(vec![encode(&self.shown_of_masks()?)])
    }

    /// A training ends if a sum leads to a model that was opened before.
    fn records(event: &AggregatorEvent) -> Vec<Record> {
        let AggregatorEvent::Opened { outcome: Ok(opened), .. } = event else { return Vec::new() };
        Purpose::ALL.iter().map(|purpose| Record::opened_model(*purpose, &opened.state)).collect()
    }
}

impl AggregatorMachine for AggregatorJob {
    type Event = AggregatorEvent;
    type Work = OpenSum;

    fn register(
        cx: &Context<'_>,
        manifest: Manifest,
    ) -> Result<(Self, Vec<AggregatorOutput>), Rejection> {
        let state = ModelState::of_job(&manifest).hash();
        Self::create(cx, manifest, state)
    }

    fn transit(
        self,
        cx: &mut Context<'_>,
        event: AggregatorEvent,
    ) -> Result<(Self, Vec<AggregatorOutput>), Bug> {
        self.handle(cx, event)
    }

    fn manifest(&self) -> &Manifest {
        self.manifest()
    }

    fn package(&self) -> Option<JobPackage> {
        self.package()
    }

    fn outcome(&self) -> Option<&Outcome> {
        self.outcome()
    }

    fn requests(&self) -> Vec<AggregatorOutput> {
        self.requests()
    }

    fn deadline_ms(&self) -> Option<u64> {
        self.deadline_ms()
    }

    fn live_labels(&self) -> Vec<Label> {
        self.live_attempt().map(|(_, label)| label).into_iter().collect()
    }

    fn most_bytes(&self) -> Result<u64, Rejection> {
        match self.live_attempt() {
            Some((open, _)) => self.manifest().upload_bytes(&open.fields, true),
            None => Err(Rejection::new(Code::Late, "no round is open")),
        }
    }

    fn admit(
        &self,
        now_ms: u64,
        header: &Signed<SubmitHeader>,
    ) -> Result<Verified<SubmitHeader>, Rejection> {
        self.admit(now_ms, header)
    }

    /// The participants of a threshold key add a frozen set up themselves.
    fn is_shown(&self, label: &Label, party: &Name) -> bool {
        self.manifest().is_threshold()
            && self.open_round().is_none()
            && self.attempt().is_some_and(|attempt| {
                attempt.label == *label && attempt.headers.contains_key(party)
            })
    }
}
