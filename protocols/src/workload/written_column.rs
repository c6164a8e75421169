//! Implements columns as files write them: with ranges as `min` and `max`, and with the figures that `schema check` compares.
//!
//! Manifests and responses hold only the resulting `offset` and `scale_log2`, which released versions read.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use utoipa::openapi::{self, RefOr};
use utoipa::{PartialSchema, ToSchema};

use super::{Column, ColumnKind, ColumnRole, Missing, Quantity, RealTarget};

/// The ends and the ranges of hours and weekdays, by which models recognise the columns that are derived from timestamps.
const TIME_RANGES: [([f64; 2], (f64, i16)); 2] = [([0.0, 23.0], (12.0, 4)), ([0.0, 6.0], (3.0, 2))];

/// The `scale_log2` of a `measure` without a range. A new job replaces it, or asks for the range.
pub const OPEN_SCALE: i16 = 900;

/// Returns the least power of two that is not below `x`.
#[must_use]
pub fn power_above(x: f64) -> i16 {
    (-900..900).find(|power| 2f64.powi(i32::from(*power)) >= x).unwrap_or(900)
}

/// Returns the centre and the half width, as a power of two, of a range that holds `low` to `high` and shows neither.
///
/// The centre is 0, where buckets are finest. For numbers that are far from 0 beside their spread, as years are, it is a multiple
/// of the half width.
#[must_use]
pub fn round_range(low: f64, high: f64) -> (f64, i16) {
    let (middle, reach) = (f64::midpoint(low, high), (high - low) / 2.0);
    // One value alone is no spread, whatever rounding makes of it.
    if middle.abs() <= 4.0 * reach || reach <= 1e-9 * middle.abs() {
        return (0.0, power_above(middle.abs() + reach));
    }
    // The centre is off the middle by at most half of the half width.
    let scale_log2 = power_above(2.0 * reach);
    let width = 2f64.powi(scale_log2.into());
    ((middle / width).round() * width, scale_log2)
}

/// Returns the narrowest range around the middle of two ends.
#[must_use]
pub fn centre_range([min, max]: [f64; 2]) -> RealTarget {
    RealTarget { offset: f64::midpoint(min, max), scale_log2: power_above(max / 2.0 - min / 2.0) }
}

/// Returns the range of a feature with these ends.
fn widen_range(ends @ [min, max]: [f64; 2]) -> (f64, i16) {
    if let Some((_, range)) = TIME_RANGES.iter().find(|(own, _)| *own == ends) {
        return *range;
    }
    let centred = centre_range(ends);
    if min != 0.0 && centred.scale() == max / 2.0 - min / 2.0 {
        return (centred.offset, centred.scale_log2);
    }
    round_range(min, max)
}

/// Returns the `min` and `max` that a file reads as exactly this range, if there are any.
#[must_use]
pub fn find_ends(
    range @ (offset, scale_log2): (f64, i16),
    traits: ColumnTraits,
) -> Option<[f64; 2]> {
    let half = 2f64.powi(scale_log2.into());
    let from_0 = traits.starts_at_0.then_some([0.0, half]);
    // From a whole power of two, the range would be centred between its ends.
    let to_0 = traits.ends_at_0.then_some([-half * 15.0 / 16.0, 0.0]);
    let choices = TIME_RANGES.map(|(ends, _)| ends).into_iter().chain(from_0).chain(to_0);
    let mut choices = choices.chain([[offset - half, offset + half]]);
    choices.find(|ends @ [min, max]| are_ends(*min, *max) && widen_range(*ends) == range)
}

/// Returns whether two numbers are the ends of a range.
#[must_use]
pub fn are_ends(min: f64, max: f64) -> bool {
    min.is_finite() && max.is_finite() && min < max
}

/// Returns the range that one of the two pairs of keys gives.
fn choose_range(
    ends: [Option<f64>; 2],
    centre: (Option<f64>, Option<i16>),
    of_ends: fn([f64; 2]) -> (f64, i16),
) -> Result<(f64, i16), String> {
    match (ends, centre) {
        ([Some(min), Some(max)], (None, None)) if are_ends(min, max) => Ok(of_ends([min, max])),
        ([Some(min), Some(max)], (None, None)) => {
            Err(format!("min is {min} and max is {max}; write finite numbers, with min below max"))
        }
        ([None, None], (Some(offset), Some(scale_log2))) => Ok((offset, scale_log2)),
        _ => Err("a range needs either `min` and `max`, or `offset` and `scale_log2`".to_owned()),
    }
}

/// How a table writes its times of day.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Clock {
    /// Without a zone.
    Local,
    /// With a zone or an offset.
    Zoned,
}

/// The sign of a column's numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Sign {
    /// Above 0.
    Positive,
    /// Below 0.
    Negative,
}

impl Sign {
    /// Returns the other sign.
    #[must_use]
    pub const fn reverse(self) -> Self {
        match self {
            Self::Positive => Self::Negative,
            Self::Negative => Self::Positive,
        }
    }

    /// Returns the sign as a file writes it.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Positive => "positive",
            Self::Negative => "negative",
        }
    }
}

/// What a file says of a column beyond what a job uses.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct ColumnTraits {
    /// Whether the range is written with `min = 0`.
    pub starts_at_0: bool,
    /// Whether the range is written with `max = 0`.
    pub ends_at_0: bool,
    /// The rounded median of the magnitudes other than 0.
    pub typical: Option<f64>,
    /// How the source of a derived column writes its times.
    pub clock: Option<Clock>,
    /// The sign of most numbers, where the range has both.
    pub usual_sign: Option<Sign>,
    /// The most that the share of missing values can be.
    pub gaps: Option<f64>,
}

impl ColumnTraits {
    /// Returns the sign that the range or the key `sign` states.
    #[must_use]
    pub const fn find_sign(&self) -> Option<Sign> {
        match (self.starts_at_0, self.ends_at_0) {
            (true, _) => Some(Sign::Positive),
            (_, true) => Some(Sign::Negative),
            _ => self.usual_sign,
        }
    }
}

/// A column of a file.
#[derive(Deserialize)]
#[serde(try_from = "WrittenColumn")]
pub struct DescribedColumn(pub Column, pub ColumnTraits);

/// One feature column.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields, expecting = "a column")]
struct WrittenColumn {
    /// Name of the column in the header of the parties' files.
    name: String,
    /// How the values become features. Choose exactly one kind.
    #[schema(value_type = ColumnKind)]
    kind: WrittenKind,
    /// Median size of the numbers other than 0, to one digit. `quorate schema check` compares it, and it chooses the bins of ID3
    /// and naive Bayes.
    #[serde(default)]
    typical: Option<f64>,
    /// Whether the timestamps behind this column have a zone. `quorate schema check` and `predict --schema` compare it.
    #[serde(default)]
    clock: Option<Clock>,
    /// Sign of at least four in five numbers other than 0. A range from or to 0 implies it. `quorate schema check` and every
    /// scorer compare it.
    #[serde(default)]
    sign: Option<Sign>,
    /// Share of the values that are missing, rounded up to a tenth. Every scorer compares it. Default: 0 for the kind `numeric`.
    /// Limits: 0 to 1.
    #[serde(default)]
    gaps: Option<f64>,
}

/// How a column's values become features.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
enum WrittenKind {
    /// A number. A job widens its range to a power of two, and clips what lies beyond that. Averaged models standardise the
    /// number with the shared mean and variance. Trees and naive Bayes cut it into `bins`.
    Numeric {
        /// Lower end of the range.
        min: Option<f64>,
        /// Upper end of the range.
        max: Option<f64>,
        /// Centre of the range, in place of `min` and `max`.
        offset: Option<f64>,
        /// Half the width of the range around `offset`, as a power of two. Limits: -900 to 900.
        scale_log2: Option<i16>,
    },
    /// A text. Each level is a feature that is 1 or 0. One more feature, "other", covers all remaining texts.
    Category {
        /// Known texts. A missing value matches the empty level `""`, if it is listed. A level such as `"18..30"`
        /// matches the numbers from 18 to below 30. Whole numbers match by value, and fractions as they are written. Limits: 1 to 4,096.
        levels: Vec<String>,
    },
    /// A number or a date that may be missing. It is used like `numeric`. Private rules also accept a number without a range.
    Measure {
        /// Content of the column: a number, or a date as days since 1970-01-01.
        of: Quantity,
        /// Lower end of the range.
        min: Option<f64>,
        /// Upper end of the range.
        max: Option<f64>,
        /// Centre of the range, in place of `min` and `max`.
        offset: Option<f64>,
        /// Half the width of the range around `offset`, as a power of two. Limits: -900 to 900.
        scale_log2: Option<i16>,
        /// Treatment of a missing value. `refused` expects none, like `numeric`. `centre` uses the centre of the range.
        /// `marked` uses the centre and adds a category that marks the value as missing.
        missing: Missing,
    },
    /// The day of the week of a date. Each day is a feature, and so is a missing date.
    Weekday,
    /// The month of a date, used like a category.
    Month {
        /// Known months, written as `"2026-05"`. Limits: 1 to 4,096.
        levels: Vec<String>,
    },
    /// No input, but a setting of the training that names this column.
    Role(ColumnRole),
    /// What a new training makes of a category that lists a fraction. Such a level matches only as it is written.
    Codes {
        /// Known texts.
        levels: Vec<String>,
    },
}

/// The range of a target that is a number. Values beyond it are clipped.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields, expecting = "a range")]
struct WrittenTarget {
    /// Lower end of the range.
    min: Option<f64>,
    /// Upper end of the range. The job widens the range to a power of two.
    max: Option<f64>,
    /// Centre of the range, in place of `min` and `max`. Limits: -10^15 to 10^15.
    offset: Option<f64>,
    /// Half the width of the range around `offset`, as a power of two. Limits: -100 to 100.
    scale_log2: Option<i16>,
}

impl WrittenKind {
    fn into_kind(self) -> Result<ColumnKind, String> {
        Ok(match self {
            Self::Numeric { min, max, offset, scale_log2 } => {
                let (offset, scale_log2) =
                    choose_range([min, max], (offset, scale_log2), widen_range)?;
                ColumnKind::Numeric { offset, scale_log2 }
            }
            Self::Measure {
                of: of @ Quantity::Number,
                min: None,
                max: None,
                offset: None,
                scale_log2: None,
                missing,
            } => ColumnKind::Measure { of, offset: 0.0, scale_log2: OPEN_SCALE, missing },
            Self::Measure { of, min, max, offset, scale_log2, missing } => {
                let (offset, scale_log2) =
                    choose_range([min, max], (offset, scale_log2), widen_range)?;
                ColumnKind::Measure { of, offset, scale_log2, missing }
            }
            Self::Category { levels } => ColumnKind::Category { levels },
            Self::Codes { levels } => ColumnKind::Codes { levels },
            Self::Weekday => ColumnKind::Weekday,
            Self::Month { levels } => ColumnKind::Month { levels },
            Self::Role(role) => ColumnKind::Role(role),
        })
    }
}

impl TryFrom<WrittenColumn> for DescribedColumn {
    type Error = String;

    fn try_from(written: WrittenColumn) -> Result<Self, String> {
        let WrittenColumn { name, kind, typical, clock, sign, gaps } = written;
        if let Some(share) = gaps.filter(|share| !(0.0..=1.0).contains(share)) {
            return Err(format!("column {name}: gaps is {share}; write a share from 0 to 1"));
        }
        let starts_at_0 = matches!(
            kind,
            WrittenKind::Numeric { min: Some(0.0), .. }
                | WrittenKind::Measure { min: Some(0.0), .. }
        );
        let ends_at_0 = matches!(
            kind,
            WrittenKind::Numeric { max: Some(0.0), .. }
                | WrittenKind::Measure { max: Some(0.0), .. }
        );
        let kind = kind.into_kind().map_err(|why| format!("column {name}: {why}"))?;
        let typical = typical.filter(|size| size.is_normal() && *size > 0.0);
        let traits =
            ColumnTraits { starts_at_0, ends_at_0, typical, clock, usual_sign: sign, gaps };
        Ok(Self(Column { name, kind }, traits))
    }
}

impl<'de> Deserialize<'de> for Column {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            return Ok(DescribedColumn::deserialize(deserializer)?.0);
        }
        let (name, kind) = Deserialize::deserialize(deserializer)?;
        Ok(Self { name, kind })
    }
}

impl Serialize for ColumnKind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Self::serialize(self, serializer)
    }
}

impl<'de> Deserialize<'de> for ColumnKind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            return WrittenKind::deserialize(deserializer)?.into_kind().map_err(D::Error::custom);
        }
        Self::deserialize(deserializer)
    }
}

impl<'de> Deserialize<'de> for RealTarget {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (offset, scale_log2) = if deserializer.is_human_readable() {
            let WrittenTarget { min, max, offset, scale_log2 } =
                Deserialize::deserialize(deserializer)?;
            let of_ends = |ends| (centre_range(ends).offset, centre_range(ends).scale_log2);
            choose_range([min, max], (offset, scale_log2), of_ends).map_err(D::Error::custom)?
        } else {
            Deserialize::deserialize(deserializer)?
        };
        Ok(Self { offset, scale_log2 })
    }
}

/// Documents types by the keys with which files write them.
macro_rules! document_as {
    ($($type:ty => $written:ty),*) => {$(
        impl PartialSchema for $type {
            fn schema() -> RefOr<openapi::Schema> {
                <$written>::schema()
            }
        }

        impl ToSchema for $type {
            fn schemas(schemas: &mut Vec<(String, RefOr<openapi::Schema>)>) {
                <$written>::schemas(schemas);
            }
        }
    )*};
}
document_as!(Column => WrittenColumn, ColumnKind => WrittenKind, RealTarget => WrittenTarget);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::{decode, encode};

    fn read(keys: &str) -> serde_json::Result<Column> {
        serde_json::from_str(&format!(r#"{{"name":"x","kind":{{"numeric":{{{keys}}}}}}}"#))
    }

    #[test]
    fn ends_give_a_range_that_holds_them_and_jobs_keep_the_released_keys() {
        for (keys, offset, scale_log2) in [
            (r#""min":0,"max":4096"#, 0.0, 12),
            (r#""min":18,"max":120"#, 0.0, 7),
            (r#""min":-8,"max":8"#, 0.0, 3),
            (r#""min":2000,"max":2032"#, 2016.0, 4),
            (r#""min":1990,"max":2026"#, 1984.0, 6),
            (r#""min":0,"max":23"#, 12.0, 4),
            (r#""offset":60,"scale_log2":6"#, 60.0, 6),
        ] {
            let column = read(keys).unwrap();
            assert_eq!(column.kind, ColumnKind::Numeric { offset, scale_log2 }, "{keys}");
            assert_eq!(decode::<Column>(&encode(&column)).unwrap(), column);
            let released = serde_json::json!({ "offset": offset, "scale_log2": scale_log2 });
            assert_eq!(serde_json::to_value(&column).unwrap()["kind"]["numeric"], released);
        }
        for keys in [r#""min":1"#, r#""min":2,"max":2"#, r#""min":0,"max":1,"offset":0"#, ""] {
            assert!(read(keys).unwrap_err().to_string().starts_with("column x: "), "{keys}");
        }
        let target: RealTarget = serde_json::from_str(r#"{"min":0,"max":1e6}"#).unwrap();
        assert_eq!(target, RealTarget { offset: 5e5, scale_log2: 19 });
    }

    #[test]
    fn only_ends_that_give_the_same_range_are_written() {
        let signed = ColumnTraits::default();
        let from_0 = ColumnTraits { starts_at_0: true, ..signed };
        let to_0 = ColumnTraits { ends_at_0: true, ..signed };
        assert_eq!(find_ends((0.0, 12), to_0), Some([-3840.0, 0.0]));
        assert_eq!(find_ends((0.0, 12), from_0), Some([0.0, 4096.0]));
        assert_eq!(find_ends((0.0, 12), signed), Some([-4096.0, 4096.0]));
        assert_eq!(find_ends((2016.0, 4), from_0), Some([2000.0, 2032.0]));
        assert_eq!(find_ends((3.0, 2), signed), Some([0.0, 6.0]));
        assert_eq!(find_ends((512.0, 9), from_0), None);
    }
}
