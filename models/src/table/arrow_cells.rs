//! Converts the values of an Arrow array to cells. A number becomes a text only if a float cannot hold its digits.

use std::borrow::Cow;

use arrow_array::cast::AsArray as _;
use arrow_array::types::{
    Date32Type, Date64Type, Decimal32Type, Decimal64Type, Decimal128Type, Decimal256Type,
    DurationMicrosecondType, DurationMillisecondType, DurationNanosecondType, DurationSecondType,
    Float16Type, Float32Type, Float64Type, Int8Type, Int16Type, Int32Type, Int64Type,
    Time32MillisecondType, Time32SecondType, Time64MicrosecondType, Time64NanosecondType,
    TimestampMicrosecondType, TimestampMillisecondType, TimestampNanosecondType,
    TimestampSecondType, UInt8Type, UInt16Type, UInt32Type, UInt64Type,
};
use arrow_array::{Array, ArrowPrimitiveType};
use arrow_schema::{DataType, Field, TimeUnit};
use chrono::{DateTime, NaiveTime};

use super::builder::KeptCells;
use super::column::{Cell, POWERS, exact_number};
use super::dates::time_in_zone;

type CellVisitor<'a> = dyn FnMut(Cell<'_>) + 'a;

/// The key and value in a field's metadata that mark 16 bytes as a UUID.
pub(super) const UUID: (&str, &str) = ("ARROW:extension:name", "arrow.uuid");

/// Whole numbers from here on are codes, as in a text file.
const CODES: u128 = 10u128.pow(15);

/// Returns whether the values of a field are cells.
pub(super) fn is_supported(field: &Field) -> bool {
    let kind = match field.data_type() {
        DataType::Dictionary(_, values) => values,
        kind => kind,
    };
    match kind {
        // Other programs store 128-bit integers or floats so, in a byte order that the file does not state.
        DataType::FixedSizeBinary(_) => {
            *kind != DataType::FixedSizeBinary(16) || field.extension_type_name() == Some(UUID.1)
        }
        DataType::Interval(_) | DataType::RunEndEncoded(..) | DataType::Dictionary(..) => false,
        kind => !kind.is_nested(),
    }
}

/// Returns the values of an array of 64-bit floats, with NaN for a null.
pub(super) fn find_doubles(array: &dyn Array) -> Option<Cow<'_, [f64]>> {
    let array = array.as_primitive_opt::<Float64Type>()?;
    Some(match array.null_count() {
        0 => Cow::Borrowed(array.values()),
        _ => array.iter().map(|value| value.unwrap_or(f64::NAN)).collect(),
    })
}

/// Visits one cell for each row. Those of an array that is not [supported](is_supported) are empty.
pub(super) fn visit_cells(array: &dyn Array, visit: &mut CellVisitor<'_>) {
    use TimeUnit::{Microsecond, Millisecond, Nanosecond, Second};
    macro_rules! each {
        ($kind:ty, $convert:expr) => {
            visit_values::<$kind>(array, visit, $convert)
        };
    }
    macro_rules! whole {
        ($kind:ty) => {
            each!($kind, |value, visit| visit_decimal(value.into(), 0, visit))
        };
    }
    let decimal = |digits: i128, scale: &i8, visit: &mut CellVisitor<'_>| {
        visit_decimal(digits, *scale, visit);
    };
    let moment = |ms: Option<i64>, visit: &mut CellVisitor<'_>| {
        let zone = match array.data_type() {
            DataType::Timestamp(_, zone) => zone.as_deref(),
            _ => None,
        };
        let text = ms.and_then(|ms| time_in_zone(ms, zone));
        // A timestamp without a zone is a local time, whose zone a schema file can declare.
        let mark = if zone.is_none() { "Z" } else { "" };
        visit(to_cell(text.as_deref().map(|text| text.strip_suffix(mark).unwrap_or(text))));
    };
    let clock = |ms: i64, visit: &mut CellVisitor<'_>| {
        let time: Option<NaiveTime> = DateTime::from_timestamp_millis(ms).map(|own| own.time());
        visit(to_cell(time.map(|time| time.to_string()).as_deref()));
    };
    match array.data_type() {
        DataType::Float64 => each!(Float64Type, |value, visit| visit(Cell::Number(value))),
        DataType::Float32 => each!(Float32Type, |value, visit| visit(Cell::Number(widen(value)))),
        DataType::Float16 => {
            each!(Float16Type, |own, visit| visit(Cell::Number(widen(own.into()))))
        }
        DataType::Int8 => whole!(Int8Type),
        DataType::Int16 => whole!(Int16Type),
        DataType::Int32 => whole!(Int32Type),
        DataType::Int64 => whole!(Int64Type),
        DataType::UInt8 => whole!(UInt8Type),
        DataType::UInt16 => whole!(UInt16Type),
        DataType::UInt32 => whole!(UInt32Type),
        DataType::UInt64 => whole!(UInt64Type),
        DataType::Duration(Second) => whole!(DurationSecondType),
        DataType::Duration(Millisecond) => whole!(DurationMillisecondType),
        DataType::Duration(Microsecond) => whole!(DurationMicrosecondType),
        DataType::Duration(Nanosecond) => whole!(DurationNanosecondType),
        DataType::Decimal32(_, scale) => {
            each!(Decimal32Type, |own, to| decimal(own.into(), scale, to))
        }
        DataType::Decimal64(_, scale) => {
            each!(Decimal64Type, |own, to| decimal(own.into(), scale, to))
        }
        DataType::Decimal128(_, scale) => each!(Decimal128Type, |own, to| decimal(own, scale, to)),
        DataType::Decimal256(_, scale) => each!(Decimal256Type, |own, visit| match own.to_i128() {
            Some(digits) => decimal(digits, scale, visit),
            None => visit_digits(&own.to_string(), *scale, visit),
        }),
        DataType::Date32 => each!(Date32Type, |days, visit| {
            let time = DateTime::from_timestamp(i64::from(days) * 86_400, 0);
            visit(to_cell(time.map(|time| time.date_naive().to_string()).as_deref()));
        }),
        DataType::Date64 => each!(Date64Type, |ms, visit| moment(Some(ms), visit)),
        DataType::Timestamp(unit, _) => match unit {
            Second => each!(TimestampSecondType, |own, to| moment(own.checked_mul(1000), to)),
            Millisecond => each!(TimestampMillisecondType, |own, to| moment(Some(own), to)),
            Microsecond => {
                each!(TimestampMicrosecondType, |own, to| moment(Some(own.div_euclid(1000)), to))
            }
            Nanosecond => each!(TimestampNanosecondType, |own, to| moment(
                Some(own.div_euclid(1_000_000)),
                to
            )),
        },
        DataType::Time32(Second) => {
            each!(Time32SecondType, |own, to| clock(i64::from(own) * 1000, to))
        }
        DataType::Time32(Millisecond) => {
            each!(Time32MillisecondType, |own, to| clock(own.into(), to))
        }
        DataType::Time64(Microsecond) => {
            each!(Time64MicrosecondType, |own, to| clock(own / 1000, to))
        }
        DataType::Time64(Nanosecond) => {
            each!(Time64NanosecondType, |own, to| clock(own / 1_000_000, to))
        }
        DataType::Boolean => {
            let spell = |truth: bool| if truth { "true" } else { "false" };
            array.as_boolean().iter().for_each(|truth| visit(to_cell(truth.map(spell))));
        }
        DataType::Utf8 => array.as_string::<i32>().iter().for_each(|text| visit(to_cell(text))),
        DataType::LargeUtf8 => {
            array.as_string::<i64>().iter().for_each(|text| visit(to_cell(text)))
        }
        DataType::Utf8View => array.as_string_view().iter().for_each(|text| visit(to_cell(text))),
        DataType::Binary => visit_bytes(&mut array.as_binary::<i32>().iter(), visit),
        DataType::LargeBinary => visit_bytes(&mut array.as_binary::<i64>().iter(), visit),
        DataType::BinaryView => visit_bytes(&mut array.as_binary_view().iter(), visit),
        DataType::FixedSizeBinary(16) => {
            let spell = |id: &[u8]| {
                [0..4, 4..6, 6..8, 8..10, 10..16].map(|at| hex::encode(&id[at])).join("-")
            };
            array
                .as_fixed_size_binary()
                .iter()
                .for_each(|id| visit(to_cell(id.map(spell).as_deref())));
        }
        DataType::FixedSizeBinary(_) => {
            visit_bytes(&mut array.as_fixed_size_binary().iter(), visit)
        }
        DataType::Dictionary(..) if !array.as_any_dictionary().values().is_empty() => {
            let (dictionary, mut levels) = (array.as_any_dictionary(), Vec::new());
            visit_cells(dictionary.values(), &mut |cell| levels.push(KeptCells::of(cell)));
            for (row, key) in dictionary.normalized_keys().into_iter().enumerate() {
                let level = levels.get(key).filter(|_| dictionary.keys().is_valid(row));
                visit(level.map_or(Cell::Empty, KeptCells::cell));
            }
        }
        _ => (0..array.len()).for_each(|_| visit(Cell::Empty)),
    }
}

fn visit_values<T: ArrowPrimitiveType>(
    array: &dyn Array,
    visit: &mut CellVisitor<'_>,
    convert: impl Fn(T::Native, &mut CellVisitor<'_>),
) {
    let array = array.as_primitive::<T>();
    let (values, nulls): (&[T::Native], _) = (array.values(), array.nulls());
    for (row, value) in values.iter().enumerate() {
        match nulls {
            Some(nulls) if nulls.is_null(row) => visit(Cell::Empty),
            _ => convert(*value, visit),
        }
    }
}

fn to_cell(text: Option<&str>) -> Cell<'_> {
    text.map_or(Cell::Empty, |text| Cell::Text(text.trim()))
}

/// Hive and Impala store texts as bytes. Other bytes, such as hashes, are spelt in hex, so that they stay distinct.
fn visit_bytes(values: &mut dyn Iterator<Item = Option<&[u8]>>, visit: &mut CellVisitor<'_>) {
    for bytes in values {
        match bytes.map(|bytes| str::from_utf8(bytes).map_err(|_| bytes)).transpose() {
            Ok(text) => visit(to_cell(text)),
            Err(bytes) => visit(Cell::Text(&hex::encode(bytes))),
        }
    }
}

/// Visits `digits` divided by 10^`scale`.
#[expect(clippy::cast_possible_truncation, reason = "below 10^15")]
fn visit_decimal(mut digits: i128, mut scale: i8, visit: &mut CellVisitor<'_>) {
    // Warehouses pad with up to 38 zeros.
    for zeros in [16, 16, 8, 4, 2, 1] {
        let is_long = digits.unsigned_abs() >= CODES || scale > 15;
        if !is_long {
            break;
        }
        let power = 10i128.pow(u32::from(i8::unsigned_abs(zeros)));
        if scale >= zeros && digits % power == 0 {
            (digits, scale) = (digits / power, scale - zeros);
        }
    }
    match usize::try_from(scale).ok().and_then(|scale| POWERS.get(scale)) {
        // Both are exact, so the quotient is rounded once, as a parser would.
        Some(power) if digits.unsigned_abs() < CODES => {
            visit(Cell::Number(digits as i64 as f64 / power))
        }
        _ => visit_digits(&digits.to_string(), scale, visit),
    }
}

/// The same for any number of digits.
fn visit_digits(digits: &str, scale: i8, visit: &mut CellVisitor<'_>) {
    let zeros = "0".repeat(scale.unsigned_abs().into());
    let whole = match scale {
        1.. => digits.strip_suffix(&zeros).map(str::to_owned),
        _ => Some(format!("{digits}{zeros}")),
    };
    match whole {
        Some(whole) => visit(exact_number(&whole).map_or(Cell::Text(&whole), Cell::Number)),
        None => visit(format!("{digits}e-{scale}").parse().map_or(Cell::Empty, Cell::Number)),
    }
}

/// Returns the shortest decimal that rounds to a 32-bit float, which is what its writer meant: 0.1, not 0.10000000149.
#[expect(
    clippy::cast_possible_truncation,
    clippy::float_cmp,
    reason = "the round trip is the test"
)]
fn widen(value: f32) -> f64 {
    let size = f64::from(value).abs();
    // In this range every product below is exact. Up to six digits always survive a float, so the search starts there.
    if (1e-4..1.6e7).contains(&size) {
        let mut places = 0;
        while size * POWERS[places] < 1e5 {
            places += 1;
        }
        for power in &POWERS[places..places + 4] {
            let scaled = size * power;
            let digits = (scaled + 0.5) as i64 as f64;
            let found = digits / power;
            if found as f32 == size as f32 {
                if digits - scaled == 0.5 {
                    break;
                }
                return found.copysign(value.into());
            }
        }
    }
    if size == 0.0 || !size.is_finite() {
        return value.into();
    }
    value.to_string().parse().unwrap_or(f64::NAN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_single_float_is_widened_to_its_shortest_text() {
        let spread = (0..=u32::MAX).step_by(20_011).map(f32::from_bits);
        let cents =
            (0..20_000).map(|cents| (f64::from(cents * 37) / 100.0).to_string().parse().unwrap());
        let powers = (-20..30).map(|power| 2f32.powi(power));
        for value in spread.chain(cents).chain(powers).filter(|value| value.is_finite()) {
            assert_eq!(widen(value), value.to_string().parse::<f64>().unwrap(), "{value}");
        }
    }

    #[test]
    fn decimals_are_numbers_unless_they_are_long_codes() {
        let padded = 10i128.pow(18);
        for (digits, scale, expected) in [
            (1250, 2, Cell::Number(12.5)),
            (-7, 2, Cell::Number(-0.07)),
            (12, -3, Cell::Number(12_000.0)),
            (0, 38, Cell::Number(0.0)),
            (1234 * padded / 100, 18, Cell::Number(12.34)),
            (padded / 3, 18, Cell::Number(1.0 / 3.0)),
            (9_007_199_254_740_993, 0, Cell::Text("9007199254740993")),
            (9_007_199_254_740_993 * padded, 18, Cell::Text("9007199254740993")),
        ] {
            let mut seen = 0;
            visit_decimal(digits, scale, &mut |cell| {
                assert_eq!(cell, expected, "{digits} {scale}");
                seen += 1;
            });
            assert_eq!(seen, 1);
        }
    }
}
