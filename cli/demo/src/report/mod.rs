//! The demo's report: one HTML file that needs nothing else, and lines for the terminal.
//!
//! Everything a report says is in [`DemoReport`]; rendering adds no fact. Pages carry no script and
//! a content policy that would refuse one, and every text is escaped: party names and column names
//! come from whoever wrote the data.

mod attacks;
mod page;
#[cfg(test)]
mod tests;
mod threshold;
mod trees;

use quorate_pages::{Clean, bytes};
use serde::Serialize;

pub(crate) use quorate_pages::number;
pub use quorate_pages::{Curve, Escaped, MeanAndDeviation};

pub use attacks::{AttackReport, AttackRow, render_attack_html};
pub(crate) use attacks::{DefenceRow, DefenceTable};
pub use threshold::{RealRound, RealRun, RegimeRow, ThresholdReport, render_threshold_html};
pub use trees::TreeFigures;

/// All that the demo's report shows.
#[derive(Clone, Debug, Serialize)]
pub struct DemoReport {
    /// Headline.
    pub title: String,
    /// Name of the scheme.
    pub scheme: String,
    /// Name of the data set, its target and split.
    pub data: String,
    /// The parties, in roster order.
    pub parties: Vec<PartyRow>,
    /// Every attempt of every round, in the order in which they ended.
    pub rounds: Vec<RoundRow>,
    /// What `metric` is, for instance `AUC`.
    pub metric_name: String,
    /// The final model on held-out rows.
    pub metric: f64,
    /// A model trained on the pooled rows, on the same held-out rows.
    pub pooled_metric: f64,
    /// SHA-256 of the final model, in hexadecimal.
    pub model_hash: String,
    /// The same for the training without encryption, if it ran.
    pub plain_model_hash: Option<String>,
    /// The faults that were injected, one sentence each.
    pub faults: Vec<String>,
}

/// One party and its data.
#[derive(Clone, Debug, Serialize)]
pub struct PartyRow {
    /// Name.
    pub name: String,
    /// Training rows it holds.
    pub rows: u64,
    /// Rows of the positive class, where there are two classes.
    pub positives: Option<u64>,
}

/// One attempt of one round.
#[derive(Clone, Debug, Serialize)]
pub struct RoundRow {
    /// Round, from 0.
    pub round: u32,
    /// What was summed: `moments`, `weights` and so on.
    pub purpose: String,
    /// Attempt, from 0.
    pub attempt: u32,
    /// Parties whose update is in the opened sum.
    pub banks: Vec<String>,
    /// Parties that were invited and are not in it.
    pub missing: Vec<String>,
    /// Loss of the model after the round, on held-out rows.
    pub loss: Option<f64>,
    /// Metric of the model after the round, on held-out rows.
    pub metric: Option<f64>,
    /// Bytes the parties and authorities sent to the aggregator.
    pub bytes_up: u64,
    /// Bytes the aggregator sent to them.
    pub bytes_down: u64,
    /// Time by phase.
    pub ms: AttemptMillis,
    /// Faults and other happenings, one sentence each.
    pub events: Vec<String>,
}

/// Wall-clock milliseconds of one attempt; phases that did not happen are 0.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct AttemptMillis {
    /// Local training at the slowest party.
    pub train: f64,
    /// Encryption and upload at the slowest party.
    pub encrypt_upload: f64,
    /// Freezing the set of contributors.
    pub freeze: f64,
    /// Collecting every authority's promise.
    pub promise: f64,
    /// Collecting every authority's functional key.
    pub key: f64,
    /// Opening the sum.
    pub open: f64,
    /// From the opening of the round to its result, waiting included.
    pub total: f64,
}

impl AttemptMillis {
    /// Names and values of the phases in order; the last one is what no phase accounts for.
    #[must_use]
    pub fn phases(&self) -> [(&'static str, f64); 7] {
        let named =
            [self.train, self.encrypt_upload, self.freeze, self.promise, self.key, self.open];
        let rest = (self.total - named.iter().sum::<f64>()).max(0.0);
        [
            ("train", self.train),
            ("encrypt + upload", self.encrypt_upload),
            ("freeze", self.freeze),
            ("vote", self.promise),
            ("key", self.key),
            ("open", self.open),
            ("waiting", rest),
        ]
    }
}

impl RoundRow {
    /// The round's short name on axes: `3`, or `3.1` for attempt 1 of round 3.
    #[must_use]
    pub fn label(&self) -> String {
        match self.attempt {
            0 => self.round.to_string(),
            attempt => format!("{}.{attempt}", self.round),
        }
    }

    fn invited(&self) -> usize {
        self.banks.len() + self.missing.len()
    }
}

/// The report as one self-contained HTML page.
#[must_use]
pub fn render_html(report: &DemoReport) -> String {
    page::render(report, None)
}

/// As [`render_html`], of boosted trees.
#[must_use]
pub fn render_trees_html(report: &DemoReport, trees: &TreeFigures) -> String {
    page::render(report, Some(trees))
}

/// The heading over lines of [`render_table`].
#[must_use]
pub fn table_header(metric_name: &str) -> String {
    format!(
        "{:>5}  {:<9} {:>5}  {:>8} {:>8}  {:>9} {:>9}  {:>7}  {:>7} {:>7} {:>7} {:>7} {:>7} {:>7}",
        "round",
        "sum",
        "banks",
        "loss",
        Clean(metric_name).to_string(),
        "up",
        "down",
        "ms",
        "train",
        "encrypt",
        "freeze",
        "vote",
        "key",
        "open"
    )
}

/// One attempt as a line of text, with a further indented line for who is missing and for each
/// event. Control characters are replaced, so that no name can steer a terminal.
#[must_use]
pub fn render_table(row: &RoundRow) -> String {
    let ms = &row.ms;
    let mut text = format!(
        "{:>5}  {:<9} {:>5}  {:>8} {:>8}  {:>9} {:>9}  {:>7.0}  {:>7.0} {:>7.0} {:>7.0} {:>7.0} {:>7.0} {:>7.0}",
        row.label(),
        Clean(&row.purpose).to_string(),
        format!("{}/{}", row.banks.len(), row.invited()),
        number(row.loss),
        number(row.metric),
        bytes(row.bytes_up),
        bytes(row.bytes_down),
        ms.total,
        ms.train,
        ms.encrypt_upload,
        ms.freeze,
        ms.promise,
        ms.key,
        ms.open,
    );
    if !row.missing.is_empty() {
        text.push_str(&format!("\n       missing: {}", Clean(&row.missing.join(", "))));
    }
    for event in &row.events {
        text.push_str(&format!("\n       {}", Clean(event)));
    }
    text
}
