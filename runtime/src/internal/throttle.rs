//! Repeats a message about a lasting wait ever more rarely.

/// First and longest time until the same is said again.
const AGAIN_MS: u64 = 15_000;
const LONGEST_MS: u64 = 120_000;

/// What is waited for, as it was last told: a wait that lasts is told ever more rarely.
#[derive(Clone, Debug, Default)]
pub struct ThrottledMessage {
    why: Option<String>,
    at_ms: u64,
    pause_ms: u64,
}

impl ThrottledMessage {
    /// Whether a wait for `why` is to be told now.
    pub fn tells(&mut self, why: &str, now_ms: u64) -> bool {
        let same = self.why.as_deref() == Some(why);
        if same && now_ms < self.at_ms.saturating_add(self.pause_ms) {
            return false;
        }
        let pause_ms = if same { (self.pause_ms * 2).min(LONGEST_MS) } else { AGAIN_MS };
        *self = Self { why: Some(why.to_owned()), at_ms: now_ms, pause_ms };
        true
    }

    /// The wait is over: the next one is news.
    pub fn over(&mut self) {
        self.why = None;
    }

    /// Returns whether a wait was told and is not over.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_waiting(&self) -> bool {
        self.why.is_some()
    }
}
