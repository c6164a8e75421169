//! What both the models and the key authority need. Only Quorate's own crates may use this module; it can change in any release.

use quorate_crypto::merkle::Hash;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

#[cfg(feature = "mutants")]
pub use crate::checks::internal::disable_check;
pub use crate::encoding::budget_limit::BudgetLimit;
pub use crate::encoding::kept_forest::{ForestId, PaymentsKind};
pub use crate::encoding::note::NoteFields;
pub use crate::position::{PositionAnswer, PositionQuery, StorePosition};
pub use crate::pv4fad::bank::counts::count_in_clear;
pub use crate::pv4fad::charges::{ChargeRequest, VersionCharged};
pub use crate::pv4fad::counting::{PAYEE_ROWS, RowLimit};
pub use crate::pv4fad::forest::lifts::lift_score;
pub use crate::pv4fad::ledger::{ForestLedger, ForestRetired};
#[cfg(feature = "seeded-noise")]
pub use crate::test_switches::seed_noise_from;
#[cfg(feature = "testkit")]
pub use crate::test_switches::{allow_any_job, allow_weak_parameters};
pub use crate::test_switches::{are_weak_parameters_allowed, find_test_seed, is_any_job_allowed};
pub use crate::tlog::internal::{
    LogAudit, LogEvidence, PlacedExport, cosign_for_job, find_cosigned_job, format_confirmation,
    format_during, format_reused, format_totals, select_log_keys,
};
pub use crate::workload::boost::conditions::{Condition, MOST_CONDITIONS, count_met};
pub use crate::workload::boost::count_noise::CountNoise;
pub use crate::workload::boost::kind::TreeKind;
pub use crate::workload::boost::private_rules::{
    Portions, RuleRound, RuleSearch, RuleTarget, RuleTrack, SCORE_LENGTH, ScoreLine,
};
pub use crate::workload::boost::rules::{
    BLURRED_EDITION, Binning, Growth, LAST_EDITION, NOISY_SUMS_EDITION, PAIRED_RULES_EDITION,
    PRIVATE_EDITION, RETIRED_EDITIONS, RULES_EDITION, SEALED_EDITION, SEQUENTIAL_EDITION,
    Splitting, TreeRules,
};
pub use crate::workload::written_column::{
    Clock, ColumnTraits, DescribedColumn, OPEN_SCALE, Sign, are_ends, centre_range, find_ends,
    power_above, round_range,
};

/// Kind of the records of the results that a party has accepted, by job and round.
pub const ACCEPTED_RESULT: &str = "result";

/// The aggregator's notice to an authority that a job has ended, whatever its outcome.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct JobEnded {
    /// The job.
    pub manifest: Hash,
}
crate::postcard_body!(JobEnded, "quorate/job-ended/1");

/// Returns the low bits that a party drops from its sums of products, in a job with this `max_rows`.
#[must_use]
pub const fn count_dropped_product_bits(max_rows: u64) -> u32 {
    if max_rows >= crate::payload::MANY_ROWS { crate::payload::DROPPED_PRODUCT_BITS } else { 0 }
}

/// Returns the delta of jobs and queries that name none.
#[must_use]
pub const fn delta() -> f64 {
    1e-6
}

/// The query of an authority's `GET /v1/budget`.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct BudgetQuery {
    /// delta of the figures asked for.
    #[serde(default = "delta")]
    #[param(exclusive_minimum = 0.0, maximum = 0.5)]
    pub delta: f64,
}

/// A data set of a party as an authority knows it from the sums that it released a key for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GivenDataSet {
    /// Its id, 32 hexadecimal digits.
    pub id: String,
    /// The latest version of the table.
    pub version: u32,
    /// Whether the owner agreed that others may learn this party's own figures.
    pub seen_alone: bool,
}

/// Decodes a file as an editor has saved it: in UTF-8 or, with a byte order mark, in UTF-16.
///
/// # Errors
/// The message for a file in another encoding.
pub fn decode_text(bytes: &[u8]) -> Result<String, &'static str> {
    let from_utf16 = |bytes: &[u8], to_unit: fn([u8; 2]) -> u16| match bytes.as_chunks() {
        (pairs, []) => {
            char::decode_utf16(pairs.iter().copied().map(to_unit)).map(Result::ok).collect()
        }
        _ => None,
    };
    let text = match bytes {
        [0xff, 0xfe, rest @ ..] => from_utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => from_utf16(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => str::from_utf8(rest).ok().map(str::to_owned),
    };
    text.ok_or("the file is not in UTF-8; save it as UTF-8")
}

/// Characters of a wrong line that a message shows.
pub const LONGEST_LINE: usize = 200;

/// Returns the position of a long TOML error and both ends of its `message`, or `None` if the `whole` error is short. TOML errors
/// quote lines, keys and values of any length.
#[must_use]
pub fn shorten_toml_error(whole: &str, message: &str) -> Option<String> {
    const LONGEST_ERROR: usize = 2000;
    if whole.len() <= LONGEST_ERROR {
        return None;
    }
    let message = message.trim_end();
    let omitted = message.chars().count().saturating_sub(2 * LONGEST_LINE);
    let start: String = message.chars().take(LONGEST_LINE).collect();
    let end: String = message.chars().skip(LONGEST_LINE + omitted).collect();
    let gap = if omitted > 0 { "…" } else { "" };
    let position = whole.lines().next().filter(|line| line.starts_with("TOML parse error at"));
    let position = position.unwrap_or("TOML parse error");
    Some(format!("{position}\n{start}{gap}{end}"))
}

#[cfg(test)]
mod tests {
    use super::decode_text;

    #[test]
    fn text_is_decoded_by_its_byte_order_mark_or_refused() {
        let text = "a = \"Zürich 𝔸\"";
        let marked = || std::iter::once(0xfeff).chain(text.encode_utf16());
        let little: Vec<u8> = marked().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = marked().flat_map(u16::to_be_bytes).collect();
        for bytes in [text.as_bytes(), format!("\u{feff}{text}").as_bytes(), &little, &big] {
            assert_eq!(decode_text(bytes).as_deref(), Ok(text));
        }
        // Latin-1, half a unit, and half a surrogate pair.
        for bytes in [&b"Z\xfcrich"[..], b"\xff\xfea", b"\xff\xfe\x35\xd8"] {
            assert!(decode_text(bytes).is_err(), "{bytes:?}");
        }
    }
}
