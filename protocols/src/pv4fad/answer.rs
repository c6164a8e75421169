//! Implements what a query returns: one bit, as in the paper, or the score.

/// The probability from which a payment is an alert, unless its job names another.
pub const DEFAULT_ALERT_AT: f64 = 0.2;

/// What the network learns of each payment that it queries.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum QueryAnswer {
    /// Whether the joint score reaches this probability.
    AlertAt(f64),
    /// The joint score, which shows the severities of both accounts. Each owner must allow exact jobs.
    Score,
}

impl Default for QueryAnswer {
    fn default() -> Self {
        Self::AlertAt(DEFAULT_ALERT_AT)
    }
}

impl QueryAnswer {
    /// Returns the entry of a query's table for a pair of severities with this `score`.
    #[must_use]
    pub fn to_entry(self, score: f64) -> f64 {
        match self {
            Self::AlertAt(threshold) => f64::from(score >= threshold),
            Self::Score => score,
        }
    }

    /// Returns the name of its column in a scores file.
    #[must_use]
    pub const fn name_column(self) -> &'static str {
        match self {
            Self::AlertAt(_) => "alert",
            Self::Score => "score",
        }
    }
}
