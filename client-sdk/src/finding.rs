//! What a party finds in its table when it reads it for a job.

use quorate_models::internal::Remark;

use crate::event::PartyEvent;
use crate::learn::data::UnusableValues;

/// One thing that the owner of a table should know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TableFinding {
    /// What was left out or assumed.
    Remark(Remark),
    /// The values of a column that the job has no place for.
    Loss(UnusableValues),
}

impl TableFinding {
    /// Returns the released event, which has no kind.
    #[must_use]
    pub fn to_event(&self) -> PartyEvent {
        match self {
            Self::Remark(remark) => PartyEvent::DataNote { detail: remark.text.clone() },
            Self::Loss(loss) => loss.into(),
        }
    }
}
