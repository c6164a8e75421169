//! Implements the limit on how often a party says that it waits.

use std::sync::{Mutex, PoisonError};

use quorate_models::internal::Remark;
use quorate_runtime::internal::ThrottledMessage;

use crate::clock::now_ms;
use crate::event::{Events, PartyEvent};

/// How long a party may be silent before it says what it waits for.
pub(crate) const SILENCE_MS: u64 = 2_000;

/// A party's reports, in which a wait that lasts is no flood.
pub(crate) struct LogThrottle {
    events: Events,
    remarks: Option<fn(&Remark)>,
    last: Mutex<Last>,
}

#[derive(Default)]
struct Last {
    /// When anything was said.
    at_ms: u64,
    wait: ThrottledMessage,
}

impl Last {
    /// Whether an event is to be told now.
    fn tells(&mut self, event: &PartyEvent, now_ms: u64) -> bool {
        match event {
            PartyEvent::Waiting { why } if !self.wait.tells(why, now_ms) => return false,
            PartyEvent::Waiting { .. } => {}
            _ => self.wait.over(),
        }
        self.at_ms = now_ms;
        true
    }
}

impl LogThrottle {
    pub(crate) fn new(events: Events, remarks: Option<fn(&Remark)>) -> Self {
        Self { events, remarks, last: Mutex::default() }
    }

    pub(crate) fn say(&self, event: &PartyEvent) {
        let tells = self.last.lock().unwrap_or_else(PoisonError::into_inner).tells(event, now_ms());
        if tells {
            (self.events)(event);
        }
    }

    pub(crate) fn say_remark(&self, remark: &Remark) {
        match self.remarks {
            Some(tell) => tell(remark),
            None => self.say(&remark.into()),
        }
    }

    /// Whether something is under way, so that nobody wonders.
    pub(crate) fn is_lively(&self) -> bool {
        let last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        !last.wait.is_waiting() && now_ms() < last.at_ms.saturating_add(SILENCE_MS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_is_told_at_once_and_then_ever_more_rarely() {
        let mut last = Last::default();
        let wait = |why: &str| PartyEvent::Waiting { why: why.to_owned() };
        let told = |last: &mut Last, why: &str| -> Vec<u64> {
            (0..300).filter(|second| last.tells(&wait(why), second * 1000)).collect()
        };
        assert_eq!(told(&mut last, "a"), [0, 15, 45, 105, 225]);
        // Another wait, or the same after something happened, is news.
        assert!(last.tells(&wait("b"), 300_000) && !last.tells(&wait("b"), 301_000));
        assert!(last.tells(&PartyEvent::Trained { round: 0, ms: 1 }, 302_000));
        assert!(last.tells(&wait("b"), 303_000));
    }
}
