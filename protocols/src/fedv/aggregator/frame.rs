//! The machine as the frame of all jobs sees it.

use quorate_crypto::sum::Label;

use super::{CommonTags, VerticalAggregatorEvent, VerticalAggregatorJob, VerticalAggregatorOutput};
use crate::aggregator::{self, AggregatorMachine};
use crate::job::{JobPackage, Manifest, Outcome};
use crate::machine::{Bug, Context};
use crate::rejection::Rejection;
use crate::role::Role;
use crate::wire::submission::SubmitHeader;
use crate::wire::{Name, Signed, Verified};

impl From<aggregator::JobEvent> for VerticalAggregatorEvent {
    fn from(event: aggregator::JobEvent) -> Self {
        match event {
            aggregator::JobEvent::Message { message, .. } => Self::Message(message),
            aggregator::JobEvent::Refused { by, refusal, .. } => Self::Refused { by, refusal },
            aggregator::JobEvent::Wake => Self::Wake,
            aggregator::JobEvent::Cancel => Self::Cancel,
            aggregator::JobEvent::Fail(why) => Self::Fail(why),
        }
    }
}

impl Role for VerticalAggregatorJob {
    type Event = VerticalAggregatorEvent;
    type Work = CommonTags;

    fn handle(
        self,
        cx: &mut Context<'_>,
        event: VerticalAggregatorEvent,
    ) -> Result<(Self, Vec<VerticalAggregatorOutput>), Bug> {
        self.handle(cx, event)
    }

    fn pending(&self) -> Vec<VerticalAggregatorOutput> {
        self.requests()
    }
}

impl AggregatorMachine for VerticalAggregatorJob {
    type Event = VerticalAggregatorEvent;
    type Work = CommonTags;

    fn register(
        cx: &Context<'_>,
        manifest: Manifest,
    ) -> Result<(Self, Vec<VerticalAggregatorOutput>), Rejection> {
        Self::create(cx, manifest)
    }

    fn transit(
        self,
        cx: &mut Context<'_>,
        event: VerticalAggregatorEvent,
    ) -> Result<(Self, Vec<VerticalAggregatorOutput>), Bug> {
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

    fn requests(&self) -> Vec<VerticalAggregatorOutput> {
        self.requests()
    }

    fn deadline_ms(&self) -> Option<u64> {
        self.deadline_ms()
    }

    fn live_labels(&self) -> Vec<Label> {
        self.live_labels()
    }

    fn most_bytes(&self) -> Result<u64, Rejection> {
        Ok(self.most_bytes())
    }

    fn admit(
        &self,
        _now_ms: u64,
        header: &Signed<SubmitHeader>,
    ) -> Result<Verified<SubmitHeader>, Rejection> {
        self.admit(header)
    }

    /// The uploads of a linear model are uniform words to everybody but the label holder. A job of trees serves only their
    /// sum, because a tree's owner and the first authority together can decrypt a single upload. The uploads of an
    /// oblivious transfer tell nothing to any but their receiver.
    fn is_shown(&self, label: &Label, party: &Name) -> bool {
        self.find_transfer((*label, party)).is_some()
            || !self.has_trees() && self.is_frozen(label, party)
    }
}
