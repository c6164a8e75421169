//! What settings may be, and how one that may not is named.

use std::collections::BTreeSet;

use quorate_crypto::fixed::FixedPoint;

/// Most columns of a schema.
pub const MAX_COLUMNS: usize = 16_384;
/// Most levels of one category, or classes of a target.
pub const MAX_LEVELS: usize = 4_096;
/// Most bytes of a column's, level's or class's name.
pub const MAX_NAME_BYTES: usize = 256;
/// Most coordinates of any payload.
pub const MAX_DIM: u64 = 1 << 27;
/// Most rounds of a job.
pub const MAX_ROUNDS: u32 = 100_000;
/// Most rows one party may declare.
pub const MAX_ROWS: u64 = 1 << 40;
/// Least `max_rows` of a new job over tables: exact sums over fewer rows, drawn from a larger table, tell of single ones.
pub const MIN_TABLE_ROWS: u64 = 1000;
/// Most units of a hidden layer.
pub const MAX_HIDDEN: u32 = 16_384;

/// The code of weights that suits every model here: about 7 decimals, and weights up to 64.
pub const DEFAULT_CODE: FixedPoint = FixedPoint { frac_bits: 24, clip: 64.0 };

/// Why a workload was refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum WorkloadError {
    /// A count or size outside its bounds.
    #[error("{what} is {got}, but the allowed range is {min} to {max}")]
    Bounds {
        /// Which one.
        what: &'static str,
        /// The value given.
        got: u64,
        /// Smallest allowed.
        min: u64,
        /// Largest allowed.
        max: u64,
    },
    /// A real setting that is not finite or outside its domain.
    #[error("{0} is not a number in its allowed range")]
    Real(&'static str),
    /// A name that is empty where it must not be, too long, or with control characters.
    #[error("{0} has an empty, too long or unprintable name")]
    Name(&'static str),
    /// Parties that are not as the workload needs them.
    #[error("{0}")]
    Parties(&'static str),
    /// A setting without another one that it needs.
    #[error("{0}")]
    Missing(&'static str),
    /// Settings that exclude each other.
    #[error("{0} exclude each other")]
    Excluded(&'static str),
    /// A group of columns with one that has no values to count.
    #[error("rows are counted by {0:?}, which is not a category of the schema")]
    Group(String),
    /// A column whose entry in the job key `scaling` is missing or wrong.
    #[error("scaling: column {column:?} {fault}")]
    Scaling {
        /// Name of the column.
        column: String,
        /// What is wrong, and the remedy.
        fault: String,
    },
    /// A column that cannot have its role, with the cause and the remedy.
    #[error("column {0:?} {1}")]
    Role(String, &'static str),
    /// The same name twice.
    #[error("{what} {name:?} appears twice")]
    Repeated {
        /// Column, level or class.
        what: &'static str,
        /// The name.
        name: String,
    },
    /// A real setting outside its bounds.
    #[error("{what} is {got}, but the allowed range is {range}")]
    #[non_exhaustive]
    RealBounds {
        /// Which one.
        what: &'static str,
        /// The value given.
        got: String,
        /// The allowed values.
        range: String,
    },
}

/// Bound on the rows of one party, where a job file has none.
pub(super) const fn default_rows() -> u64 {
    1 << 20
}

/// One round, where a job file does not say how many.
pub(super) const fn one() -> u32 {
    1
}

pub(super) fn within(
    what: &'static str,
    got: u64,
    min: u64,
    max: u64,
) -> Result<(), WorkloadError> {
    if (min..=max).contains(&got) {
        Ok(())
    } else {
        Err(WorkloadError::Bounds { what, got, min, max })
    }
}

pub(super) fn real(what: &'static str, got: f64, min: f64, max: f64) -> Result<(), WorkloadError> {
    // NaN is in no range.
    if (min..=max).contains(&got) {
        return Ok(());
    }
    // `Debug` gives very large and very small numbers an exponent.
    let show = |value: f64| format!("{value:?}").trim_end_matches(".0").to_owned();
    let range = format!("{} to {}", show(min), show(max));
    Err(WorkloadError::RealBounds { what, got: show(got), range })
}

pub(super) fn distinct<'a>(
    what: &'static str,
    names: impl Iterator<Item = &'a String>,
) -> Result<(), WorkloadError> {
    let mut seen = BTreeSet::new();
    for name in names {
        if name.len() > MAX_NAME_BYTES || name.contains(char::is_control) {
            return Err(WorkloadError::Name(what));
        }
        if !seen.insert(name) {
            return Err(WorkloadError::Repeated { what, name: name.clone() });
        }
    }
    Ok(())
}
