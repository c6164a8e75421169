//! Sets a job's limit on the rows of one table (`max_rows`), and reports whether the limit has left rows out of a result.
//!
//! A limit below 1,000 counts as 1,000, so that no job can target a few rows. A sample's size is rounded down to a power of
//! two, because the limits 5,000 and 4,999 would otherwise give samples that differ by one row. With noise per row, a party
//! never samples, because a new row could displace another; it caps each total at what `max_rows` rows could produce.
//!
//! All parties together may have 2^32 rows in sealed trees, 2^43 in exact trees, and 2^37 in statistics and regressions. If
//! parties × `max_rows` reaches 2^25, statistics and regressions trade precision for range: sums of products lose their lowest
//! 12 bits, and `max_rows` rises to at least 2^24.
//!
//! # Security
//! The report follows from the manifest and from the total row count, which every reader of the result sees anyway. No party
//! reports that its table was cut, because jobs with different limits would then reveal the size of that table.

use core::fmt;

use quorate_crypto::sum::Ring;
use quorate_protocols::internal::CountNoise;
use quorate_protocols::policy::Unit;
use quorate_protocols::workload::{DEFAULT_CODE, JobTerms, MAX_ROWS, Workload};
use serde::Serialize;
use serde_json::Value;

use super::LearnError;
use super::model_file::ModelFile;
use crate::rows::fit::{clips_records, drawn_rows};

/// Whether the limit has left rows out of a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum RowCut {
    /// The total is too small for any table to have exceeded the limit, or the job counts all rows anyway.
    No,
    /// The result does not show whether a table exceeded the limit.
    Possible,
    /// The total is what it would be if every table exceeded the limit.
    Likely,
}

/// The limit on the rows of one table, and its effect on a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct RowLimit {
    /// Rows of the largest table that counts in full.
    pub max_rows: u64,
    /// Rows that are sampled from a larger table. `None` if the job caps the sums of such a table instead.
    pub sampled_rows: Option<u64>,
    /// Whether rows were left out.
    pub cut: RowCut,
}

impl RowLimit {
    /// Returns the limit of a result whose first sum has `first_rows` rows, or `None` if the job reads no tables.
    #[must_use]
    pub fn of_result(model: &ModelFile, first_rows: u64) -> Option<Self> {
        let workload = &model.workload;
        workload.schema()?;
        let (max_rows, first) = (workload.max_table_rows(), &model.history.first()?.members);
        let hides_records = model.noise.as_ref().is_some_and(|noise| noise.unit == Unit::Record);
        let sampled = drawn_rows(max_rows);
        let sampled_rows = (!hides_records && !clips_records(workload)).then_some(sampled);
        let shows_rows = model.noise.is_none() && workload.max_rows() == max_rows;
        let mut members = model.history.iter().flat_map(|round| &round.members);
        let has_all_parties = members.all(|party| first.contains(party));
        // A party holds out up to about half of its sample, and the sum may count only the rest.
        let least = if workload.holds_out() { sampled / 3 } else { sampled };
        // Four deviations of the noise in a sealed job's total.
        let margin = (16 * CountNoise::of(workload).sketch).isqrt();
        let all_sampled = sampled.saturating_mul(first.len() as u64);
        let cut = if workload.has_private_trees() {
            RowCut::No
        } else if !shows_rows {
            RowCut::Possible
        } else if sampled_rows.is_some() && first_rows.abs_diff(all_sampled) <= margin {
            RowCut::Likely
        } else if has_all_parties && first_rows.saturating_add(margin) < least {
            RowCut::No
        } else {
            RowCut::Possible
        };
        Some(Self { max_rows, sampled_rows, cut })
    }

    /// Returns a line for the reader of the result, or `None` if no row was left out.
    #[must_use]
    pub fn notice(&self) -> Option<String> {
        let remedy = "to raise the limit, create the job with a larger `--max-rows` (`max_rows` in a job file)";
        match self.cut {
            RowCut::No => None,
            RowCut::Possible => Some(format!(
                "note: {self}. The result does not show whether a table is that large, but its party is warned; {remedy}"
            )),
            RowCut::Likely => Some(format!(
                "warning: this result very likely counts only a part of the rows of every party, because {self}; {remedy}"
            )),
        }
    }
}

impl fmt::Display for RowLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a table with more than {} rows ", self.max_rows)?;
        match self.sampled_rows {
            Some(rows) => write!(f, "contributes only a sample of {rows} rows"),
            None => f.write_str("may have its sums capped"),
        }
    }
}

/// Returns the workload with a limit of `max_rows` on the table of each of `parties` parties.
///
/// # Errors
/// [`LearnError::Data`] if the workload reads no tables, or if its sums could overflow. The error names the largest limit.
pub fn with_max_rows(
    workload: &Workload,
    parties: u32,
    max_rows: u64,
) -> Result<Workload, LearnError> {
    let fitting = |rows| {
        let changed = replace_limit(workload, rows)?;
        // The aggregator adapts the precision of some sums to the rows.
        let settled = changed.clone().settled(&JobTerms { parties, ..JobTerms::default() });
        let has_room = settled.check_ring(Ring::Z64, parties.into(), &DEFAULT_CODE).is_ok();
        (has_room && settled.check().is_ok()).then_some(changed)
    };
    if let Some(changed) = fitting(max_rows) {
        return Ok(changed);
    }
    let (mut fits, mut overflows) = (0, max_rows.min(MAX_ROWS + 1));
    while overflows - fits > 1 {
        let middle = fits + (overflows - fits) / 2;
        match fitting(middle) {
            Some(_) => fits = middle,
            None => overflows = middle,
        }
    }
    workload.check()?;
    Err(LearnError::Data(match fits {
        0 => format!("`max_rows` cannot be {max_rows} in this job"),
        _ => format!(
            "`max_rows` is {max_rows}; with {parties} parties the sums of this job allow at most {fits}"
        ),
    }))
}

/// Sets the key `max_rows`, which has the same name in the settings of all workloads.
fn replace_limit(workload: &Workload, max_rows: u64) -> Option<Workload> {
    let mut settings = serde_json::to_value(workload).ok()?;
    *outermost_limit(&mut settings)? = max_rows.into();
    let changed: Workload = serde_json::from_value(settings).ok()?;
    (changed.max_table_rows() == max_rows).then_some(changed)
}

/// Returns the job's own `max_rows`. A finished model within the settings has another one, which must not change.
fn outermost_limit(settings: &mut Value) -> Option<&mut Value> {
    let table = settings.as_object_mut()?;
    if table.contains_key("max_rows") {
        return table.get_mut("max_rows");
    }
    table.values_mut().find_map(outermost_limit)
}
