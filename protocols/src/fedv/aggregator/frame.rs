//! The machine as the frame of all jobs sees it.

use quorate_crypto::sum::Label;

use super::{AggregatorJob, AggregatorOutput, Event, Intersect};
use crate::aggregator::{self, AggregatorMachine};
use crate::job::{JobPackage, Manifest, Outcome};
use crate::machine::{Bug, Context};
use crate::refusal::Refusal;
use crate::role::Role;
use crate::wire::submission::SubmitHeader;
use crate::wire::{Name, Signed, Verified};

impl From<aggregator::Event> for Event {
    fn from(event: aggregator::Event) -> Self {
        match event {
            aggregator::Event::Message { message, .. } => Self::Message(message),
            aggregator::Event::Refused { by, refusal, .. } => Self::Refused { by, refusal },
            aggregator::Event::Wake => Self::Wake,
            aggregator::Event::Cancel => Self::Cancel,
        }
    }
}

impl Role for AggregatorJob {
    type Event = Event;
    type Work = Intersect;

    fn handle(
        self,
        cx: &mut Context<'_>,
        event: Event,
    ) -> Result<(Self, Vec<AggregatorOutput>), Bug> {
        self.handle(cx, event)
    }

    fn pending(&self) -> Vec<AggregatorOutput> {
        self.requests()
    }
}

impl AggregatorMachine for AggregatorJob {
    type Event = Event;
    type Work = Intersect;

    fn register(
        cx: &Context<'_>,
        manifest: Manifest,
    ) -> Result<(Self, Vec<AggregatorOutput>), Refusal> {
        Self::create(cx, manifest)
    }

    fn transit(
        self,
        cx: &mut Context<'_>,
        event: Event,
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
        self.live_labels()
    }

    fn most_bytes(&self) -> Result<u64, Refusal> {
        Ok(self.most_bytes())
    }

    fn admit(
        &self,
        _now_ms: u64,
        header: &Signed<SubmitHeader>,
    ) -> Result<Verified<SubmitHeader>, Refusal> {
        self.admit(header)
    }

    /// Uniform words to everybody but the label holder.
    fn is_shown(&self, label: &Label, party: &Name) -> bool {
        self.is_frozen(label, party)
    }
}
