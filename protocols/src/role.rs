//! The interface between a role's state machine and the host that stores it.
//!
//! The host releases a step's outputs only after the state that justifies them is durable. A role can declare that an event
//! is repeated by its sender. The host then checks whether the step may share a later write.

use crate::aggregator::Outputs;
use crate::machine::{Bug, Context, Output};
use crate::stored::{Record, Stored};

/// The latest time at which a step must be written. Earlier variants are stricter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Durability {
    /// Before the step returns. Required for every event that may be sent only once, such as leaving or cancelling a job.
    Now,
    /// With the next write of the store, or after a short time. The sender must repeat the event after a crash.
    Soon,
    /// With the next write of the same job. The sender must repeat the event until it sees the result.
    WithNextStep,
}

/// The state machine of one role in one job.
pub trait Role: Stored + Clone + Send + Sync + 'static {
    /// The events that the machine handles.
    type Event: Send + 'static;
    /// The work that the machine asks its host to do.
    type Work: Send + Sync + 'static;

    /// Handles one event. A peer's bad message is an [`Output::Reject`] and leaves the state unchanged.
    ///
    /// # Errors
    /// [`Bug`] for an event that no correct host sends in this state.
    fn handle(
        self,
        cx: &mut Context<'_>,
        event: Self::Event,
    ) -> Result<(Self, Outputs<Self::Work>), Bug>;

    /// Returns the unanswered messages and the unfinished work of this state.
    fn pending(&self) -> Outputs<Self::Work>;

    /// Returns how late the step for `event` may be written.
    fn durability(_event: &Self::Event) -> Durability {
        Durability::Now
    }

    /// Returns everything that other roles can obtain from this state, or `None` if the role cannot list it.
    ///
    /// A step that adds an item to this list is written at once, whatever its event.
    fn visible(&self) -> Option<Vec<Vec<u8>>> {
        let messages = self.pending().into_iter().filter_map(|output| match output {
            Output::Send { message, .. } => Some(message.to_wire()),
            _ => None,
        });
        Some(messages.collect())
    }

    /// Returns the archived records that the machine needs in order to handle `event`.
    fn records(_event: &Self::Event) -> Vec<Record> {
        Vec::new()
    }

    /// Returns whether handling `event` takes longer than moving it to another thread.
    fn is_heavy(_event: &Self::Event) -> bool {
        false
    }
}
