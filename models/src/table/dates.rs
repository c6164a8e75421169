//! Dates and times as people and programs write them.

use chrono::{DateTime, FixedOffset, NaiveDate, NaiveDateTime, NaiveTime, Timelike as _};

use serde::{Deserialize, Serialize};

use super::cell_type::is_gap;
use super::column::{Cell, CellStore};
use super::zones::TimeZone;

/// Which of `01/02/2026` is the day.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DateOrder {
    /// The first of February.
    DayFirst,
    /// The second of January.
    MonthFirst,
}

impl std::fmt::Display for DateOrder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::DayFirst => "day-first",
            Self::MonthFirst => "month-first",
        })
    }
}

impl std::str::FromStr for DateOrder {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "day-first" => Ok(Self::DayFirst),
            "month-first" => Ok(Self::MonthFirst),
            _ => Err("expected `day-first` or `month-first`".to_owned()),
        }
    }
}

/// A date, with the time of day if one is written, in UTC where an offset is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stamp {
    /// The date.
    pub date: NaiveDate,
    /// The time of day.
    pub time: Option<NaiveTime>,
}

/// The three numbers of a date and what is written between them.
struct DateParts<'a> {
    numbers: [&'a str; 3],
    separator: char,
}

fn parts(text: &str) -> Option<DateParts<'_>> {
    let separator = text.chars().find(|c| matches!(c, '/' | '.' | '-' | ' '))?;
    let mut all = text.split(separator).map(str::trim).filter(|part| !part.is_empty());
    let numbers = [all.next()?, all.next()?, all.next()?];
    all.next().is_none().then_some(DateParts { numbers, separator })
}

/// Splits a date such as `05FEB25`.
fn split_short_sas(text: &str) -> Option<DateParts<'_>> {
    let [b'0'..=b'3', _, b'A'..=b'z', _, _, _, _] = text.as_bytes() else { return None };
    Some(DateParts { numbers: [text.get(..2)?, text.get(2..5)?, text.get(5..)?], separator: ' ' })
}

/// The month of an English, German, French, Spanish or Italian name or its first letters.
fn month_of(name: &str) -> Option<u32> {
    const NAMES: [&[&str]; 12] = [
        &["jan", "jän", "ene", "gen"],
        &["feb", "fév", "fev"],
        &["mar", "mär"],
        &["apr", "avr", "abr"],
        &["may", "mai", "mag"],
        &["jun", "juin", "giu"],
        &["jul", "juil", "lug"],
        &["aug", "aoû", "aou", "ago"],
        &["sep", "set"],
        &["oct", "okt", "ott"],
        &["nov"],
        &["dec", "dez", "déc", "dic"],
    ];
    let name = name.trim_end_matches('.').to_lowercase();
    let letters = name.chars().all(char::is_alphabetic) && name.chars().count() >= 3;
    let of = |names: &[&str]| names.iter().any(|start| name.starts_with(start));
    NAMES.iter().position(|names| letters && of(names)).and_then(|at| u32::try_from(at + 1).ok())
}

fn date(text: &str, order: Option<DateOrder>) -> Option<NaiveDate> {
    if text.len() == 8 && text.bytes().all(|byte| byte.is_ascii_digit()) {
        return NaiveDate::parse_from_str(text, "%Y%m%d").ok();
    }
    // `05FEB2025`, as SAS writes it.
    if text.len() == 9 && text.is_ascii() {
        let apart = [text.get(..2)?, text.get(2..5)?, text.get(5..)?];
        if let Some(month) = month_of(apart[1]) {
            return NaiveDate::from_ymd_opt(apart[2].parse().ok()?, month, apart[0].parse().ok()?);
        }
    }
    let DateParts { numbers: [first, second, third], separator } =
        parts(text).or_else(|| split_short_sas(text))?;
    let number = |text: &str| {
        let fits = (1..=4).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit());
        fits.then(|| text.parse::<u32>().ok()).flatten()
    };
    let whole_year = |text: &str| number(text).filter(|_| text.len() == 4);
    let made =
        |year: u32, month, day| NaiveDate::from_ymd_opt(i32::try_from(year).ok()?, month, day);
    if let Some(year) = whole_year(first) {
        return made(year, number(second).or_else(|| month_of(second))?, number(third)?);
    }
    // Of two digits, as spreadsheets show years: 1970 to 2069.
    let short = || number(third).filter(|_| third.len() == 2);
    let century = |year| if year < 70 { 2000 + year } else { 1900 + year };
    let year = whole_year(third).or_else(|| short().map(century))?;
    if let Some(month) = month_of(second) {
        return made(year, month, number(first.trim_end_matches('.'))?);
    }
    if let Some(month) = month_of(first) {
        return made(year, month, number(second.trim_end_matches(','))?);
    }
    let (first, second) = (number(first)?, number(second)?);
    // With points between them the day always comes first.
    let order = if separator == '.' { Some(DateOrder::DayFirst) } else { order };
    match order {
        Some(DateOrder::DayFirst) => made(year, second, first),
        Some(DateOrder::MonthFirst) => made(year, first, second),
        None if first > 12 => made(year, second, first),
        None if second > 12 || first == second => made(year, first, second),
        None => None,
    }
}

/// The order that a date shows by itself.
pub(super) fn order_of(text: &str) -> Option<Option<DateOrder>> {
    let day = day_part(text);
    let DateParts { numbers: [first, second, third], separator } = parts(day)?;
    let number = |text: &str| text.parse::<u32>().ok().filter(|_| text.len() <= 2);
    let (first, second) = (number(first)?, number(second)?);
    if !matches!(third.len(), 2 | 4) || separator == '.' || first == second {
        return None;
    }
    Some(match (first > 12, second > 12) {
        (true, false) => Some(DateOrder::DayFirst),
        (false, true) => Some(DateOrder::MonthFirst),
        _ => None,
    })
}

/// Whether a text is a date such as `01/02/2026`, which does not show its order.
pub(super) fn is_open(text: &str) -> bool {
    order_of(text) == Some(None)
}

/// The text before the time of day.
fn day_part(text: &str) -> &str {
    let fixed = match text.as_bytes() {
        // SAS: `01JUN2026:09:30:00`.
        [_, _, month, _, _, _, _, _, b'0'..=b'9', b':', ..] if month.is_ascii_alphabetic() => 9,
        [_, b'0'..=b'9', month, _, _, _, b'0'..=b'9', b':', ..] if month.is_ascii_alphabetic() => 7,
        // Db2: `2026-06-01-09.30.00`.
        [_, _, _, _, b'-', _, _, b'-', _, _, b'-', _, _, b'.', ..] => 10,
        // Oracle: `01-JUN-26 09.30.00 AM`.
        [_, _, b'-', _, _, _, b'-', _, _, b' ', _, _, b'.', ..] => 9,
        [_, _, b'-', _, _, _, b'-', _, _, _, _, b' ', _, _, b'.', ..] => 11,
        _ => 0,
    };
    if fixed > 0 {
        return text.get(..fixed).unwrap_or(text);
    }
    let colon = text.find(':').unwrap_or(text.len());
    let before = text.get(..colon).unwrap_or(text);
    if colon == text.len() {
        return text;
    }
    before.rfind(['T', ' ', 't']).and_then(|end| before.get(..end)).unwrap_or(before).trim()
}

/// Abbreviations that name a single offset from UTC, with that offset in hours. `IST`, `CST`, `BST`, `PST` and others are
/// absent because several zones use them.
const ZONES: [(i32, &[&str]); 13] = [
    (-7, &["PDT"]),
    (-6, &["MDT"]),
    (-5, &["EST"]),
    (-4, &["EDT"]),
    (0, &["Z", "UTC", "GMT", "WET"]),
    (1, &["CET", "MEZ", "WEST", "WAT"]),
    (2, &["CEST", "MESZ", "EET", "SAST"]),
    (3, &["EEST", "EAT"]),
    (8, &["HKT", "SGT", "AWST"]),
    (9, &["JST", "KST"]),
    (10, &["AEST"]),
    (11, &["AEDT"]),
    (12, &["NZST"]),
];

/// The error message for a time whose zone is [ambiguous](has_ambiguous_zone).
pub(super) const AMBIGUOUS_ZONE: &str = "has an ambiguous or unknown time zone; replace the abbreviation with its offset \
                                         from UTC, such as +05:30, or export the times in UTC";

/// The zone that follows a time of day.
#[derive(Clone, Copy, PartialEq, Eq)]
enum WrittenZone {
    Absent,
    Offset(FixedOffset),
    Region(chrono_tz::Tz),
    /// An abbreviation that is not in [`ZONES`], or an unknown region.
    Ambiguous,
}

/// Returns the time of day as written and its zone, or `None` if the text has no valid time.
fn clock(text: &str) -> Option<(NaiveTime, WrittenZone)> {
    let text = text.trim();
    let rest =
        text.get(day_part(text).len()..)?.trim_start_matches(['T', 't', ' ', ':', '-']).trim();
    parse_clock(rest).or_else(|| parse_regional_clock(rest))
}

/// Parses a time of day before a region, such as `11:26 US/PACIFIC` or Java's `11:26+02:00[Europe/Berlin]`.
fn parse_regional_clock(text: &str) -> Option<(NaiveTime, WrittenZone)> {
    let (rest, name) = text.trim_end_matches(']').rsplit_once([' ', '['])?;
    if !name.contains('/') && name != "UTC" {
        return None;
    }
    let (time, zone) = parse_clock(rest.trim_end())?;
    if matches!(zone, WrittenZone::Offset(_)) {
        return Some((time, zone));
    }
    let region = chrono_tz::TZ_VARIANTS.iter().find(|own| own.name().eq_ignore_ascii_case(name));
    Some((time, region.copied().map_or(WrittenZone::Ambiguous, WrittenZone::Region)))
}

/// Parses a time of day, perhaps with an offset or the abbreviation of a zone.
fn parse_clock(rest: &str) -> Option<(NaiveTime, WrittenZone)> {
    let before = rest.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let name = rest.get(before.len()..)?;
    let is_name = |known: &&str| known.eq_ignore_ascii_case(name);
    let (rest, zone) = match ZONES.iter().find(|(_, names)| names.iter().any(is_name)) {
        Some((hours, _)) => (before, WrittenZone::Offset(FixedOffset::east_opt(hours * 3600)?)),
        None if (2..=5).contains(&name.len())
            && name.bytes().all(|byte| byte.is_ascii_uppercase())
            && !matches!(name, "AM" | "PM") =>
        {
            (before, WrittenZone::Ambiguous)
        }
        None => (rest, WrittenZone::Absent),
    };
    // An offset settles an abbreviation that follows it, as in `+0530 IST`.
    let (rest, zone) = match rest.rfind(['+', '-']) {
        Some(at) => {
            let moment = format!("2000-01-01T00:00:00{}", rest.get(at..)?.trim_end());
            let forms = ["%Y-%m-%dT%H:%M:%S%:z", "%Y-%m-%dT%H:%M:%S%#z"];
            let found =
                forms.iter().find_map(|form| DateTime::parse_from_str(&moment, form).ok())?;
            (rest.get(..at)?, WrittenZone::Offset(*found.offset()))
        }
        None => (rest, zone),
    };
    let forms =
        ["%H:%M:%S%.f", "%H:%M", "%I:%M:%S%.f %p", "%I:%M %p", "%H.%M.%S%.f", "%I.%M.%S%.f %p"];
    let parse = |text: &str| {
        forms.iter().find_map(|form| NaiveTime::parse_from_str(text.trim_end(), form).ok())
    };
    let time = parse(rest).or_else(|| {
        // Before a fraction of a second, SQL Server writes a colon, and Oracle the locale's decimal mark.
        let (at, _) = rest.match_indices([':', '.', ',']).nth(2)?;
        parse(&format!("{}.{}", rest.get(..at)?, rest.get(at + 1..)?))
    })?;
    Some((time, zone))
}

/// Reads a time such as `09:30` or `9:30:15 PM`, which has neither a date nor a zone.
pub(super) fn read_time_of_day(text: &str) -> Option<NaiveTime> {
    let text = text.trim();
    let ([_, b':', ..] | [_, _, b':', ..]) = text.as_bytes() else { return None };
    parse_clock(text).filter(|(_, zone)| *zone == WrittenZone::Absent).map(|(time, _)| time)
}

/// Returns the hour as written, whatever the zone.
pub(super) fn written_hour(text: &str) -> Option<u32> {
    clock(text).map(|(time, _)| time.hour())
}

/// Checks whether a text has a time of day without a zone.
pub(super) fn is_local(text: &str) -> bool {
    matches!(clock(text), Some((_, WrittenZone::Absent)))
}

/// Checks whether a time ends in an abbreviation that does not determine its offset from UTC.
pub(super) fn has_ambiguous_zone(text: &str) -> bool {
    matches!(clock(text), Some((_, WrittenZone::Ambiguous)))
}

/// A date or a time, where `order` decides what the text alone does not. Returns `None` if the time zone is ambiguous.
#[must_use]
pub fn stamp(text: &str, order: Option<DateOrder>) -> Option<Stamp> {
    let text = text.trim();
    let day = day_part(text);
    let date = date(day, order)?;
    if day.len() == text.len() {
        return Some(Stamp { date, time: None });
    }
    let (time, zone) = clock(text)?;
    let written = NaiveDateTime::new(date, time);
    let moment = match zone {
        WrittenZone::Absent => written,
        WrittenZone::Offset(offset) => written.and_local_timezone(offset).single()?.naive_utc(),
        WrittenZone::Region(zone) => {
            return TimeZone::Named(zone).to_utc(Stamp { date, time: Some(time) });
        }
        WrittenZone::Ambiguous => return None,
    };
    Some(Stamp { date: moment.date(), time: Some(moment.time()) })
}

/// The day that a date or a time has written, whatever its offset from UTC: a payment at half past midnight belongs to the
/// new day of its own clock. An ambiguous zone therefore does not matter.
pub(super) fn day(text: &str, order: Option<DateOrder>) -> Option<NaiveDate> {
    let text = text.trim();
    let day = day_part(text);
    date(day, order).filter(|_| day.len() == text.len() || clock(text).is_some())
}

/// A time in UTC as its own zone has written it, such as `2026-06-01T00:30:00+02:00`; `zone` is a name such as
/// `Europe/Berlin`, or an offset.
#[must_use]
pub fn time_in_zone(ms: i64, zone: Option<&str>) -> Option<String> {
    const FORM: &str = "%Y-%m-%dT%H:%M:%S%.f";
    let time = DateTime::from_timestamp_millis(ms)?;
    let Some(zone) = zone.filter(|zone| !matches!(*zone, "UTC" | "Z" | "Etc/UTC")) else {
        return Some(time.format(&format!("{FORM}Z")).to_string());
    };
    let form = format!("{FORM}%:z");
    if let Ok(offset) = zone.parse::<FixedOffset>() {
        return Some(time.with_timezone(&offset).format(&form).to_string());
    }
    let zone = zone.parse::<chrono_tz::Tz>().ok()?;
    Some(time.with_timezone(&zone).format(&form).to_string())
}

/// Returns whether a text means "no date", as `0000-00-00` does in some databases.
pub(super) fn is_absent(text: &str) -> bool {
    let is_zero = |byte| matches!(byte, b'0' | b'-' | b':' | b' ' | b'/' | b'.');
    is_gap(text) || text.len() >= 8 && text.bytes().all(is_zero)
}

/// What the texts of a column tell of its dates.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct DateEvidence {
    /// Rows with a date, and with another text.
    pub dates: usize,
    /// Rows with a text that is no date.
    pub others: usize,
    /// The order that some date shows.
    pub order: Option<DateOrder>,
    /// The first row that shows each [`DateOrder`].
    pub first_of_order: [Option<usize>; 2],
    /// The first date that does not show its order.
    pub open: Option<usize>,
}

impl DateEvidence {
    /// What the cells of a column show; looks at no more rows than it takes to see that they are no dates.
    pub(super) fn of(store: &CellStore) -> Self {
        let mut all = Self::default();
        for row in 0..store.rows() {
            let whole;
            let text = match store.get(row) {
                Cell::Empty => continue,
                Cell::Text(text) if is_absent(text) => continue,
                Cell::Text(text) => text,
                // `20260601` is a date, if all of the column are.
                Cell::Number(value) if (19_000_101.0..21_001_231.0).contains(&value) => {
                    whole = value.to_string();
                    &whole
                }
                Cell::Number(_) => {
                    all.others += 1;
                    if all.others > 100 && all.dates < all.others {
                        break;
                    }
                    continue;
                }
            };
            match order_of(text) {
                Some(Some(order)) => {
                    all.order.get_or_insert(order);
                    if day(text, Some(order)).is_some() {
                        all.first_of_order[order as usize].get_or_insert(row);
                    }
                }
                Some(None) => {
                    all.open.get_or_insert(row);
                }
                None => {}
            }
            if day(text, Some(DateOrder::DayFirst))
                .or_else(|| day(text, Some(DateOrder::MonthFirst)))
                .is_some()
            {
                all.dates += 1;
            } else {
                all.others += 1;
            }
            if all.others > 100 && all.dates < all.others {
                break;
            }
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_moment_in_many_spellings() {
        let moment = "2026-06-01 09:30:00";
        for text in [
            "2026-06-01T09:30:00Z",
            "2026-06-01 09:30:00",
            "2026-06-01 09:30",
            "2026-06-01T09:30:00.000+00:00",
            "2026-06-01T15:00:00+05:30",
            "2026-06-01T05:30:00-0400",
            "01.06.2026 09:30",
            "1 June 2026 09:30:00",
            "1 Jun. 2026 9:30 AM",
            "2026/06/01 09:30:00 UTC",
            "01JUN2026 09:30:00",
            "01JUN2026:09:30:00",
            "2026-06-01-09.30.00.000000",
            "01-JUN-26 09.30.00.000000 AM",
            "01.06.2026 10:30 CET",
            "01.06.2026 11:30 MESZ",
            "2026-06-01 09:30:00GMT",
            "1 June 2026 6:30 PM JST",
            "2026-06-01 15:00:00 +0530 IST",
            "01JUN26:09:30:00",
            "Jun  1 2026  9:30:00:000AM",
            "01 Jun 2026 09:30:00:000",
            "01.06.26 09:30:00,000000000",
            "2026-06-01 02:30:00 America/Los_Angeles",
            "01-JUN-26 02.30.00.000000 AM US/PACIFIC",
            "01-JUN-2026 06.30.00 PM ASIA/TOKYO",
            "2026-06-01T11:30+02:00[Europe/Berlin]",
            "2026-06-01 04:30 Etc/GMT+5",
        ] {
            let Stamp { date, time } = stamp(text, None).unwrap_or_else(|| panic!("{text}"));
            assert_eq!(NaiveDateTime::new(date, time.unwrap()).to_string(), moment, "{text}");
        }
    }

    #[test]
    fn a_time_belongs_to_the_day_that_it_has_written() {
        // 22:30 on the last of May in UTC.
        let ms = 1_780_266_600_000;
        let berlin = time_in_zone(ms, Some("Europe/Berlin")).unwrap();
        assert_eq!(berlin, "2026-06-01T00:30:00+02:00");
        assert_eq!(time_in_zone(ms, Some("+02:00")).unwrap(), berlin);
        assert_eq!(time_in_zone(ms, None).unwrap(), "2026-05-31T22:30:00Z");
        for text in [berlin.as_str(), "2026-06-01 00:30", "2026-06-01T00:30:00-0400", "2026-06-01"]
        {
            assert_eq!(day(text, None), NaiveDate::from_ymd_opt(2026, 6, 1), "{text}");
        }
    }

    #[test]
    fn an_ambiguous_zone_gives_a_day_but_no_moment() {
        for zone in ["IST", "CST", "BST", "XYZ", "Europe/Nowhere"] {
            let text = format!("01.06.2026 00:30 {zone}");
            assert!(has_ambiguous_zone(&text) && stamp(&text, None).is_none(), "{text}");
            assert_eq!(day(&text, None), NaiveDate::from_ymd_opt(2026, 6, 1), "{text}");
        }
    }

    #[test]
    fn a_date_that_could_be_two_is_decided_by_its_column() {
        let day = |text: &str, order| stamp(text, order).map(|stamp| stamp.date.to_string());
        let (first, second) = (Some(DateOrder::DayFirst), Some(DateOrder::MonthFirst));
        assert_eq!(day("01/02/2026", first).as_deref(), Some("2026-02-01"));
        assert_eq!(day("01/02/2026", second).as_deref(), Some("2026-01-02"));
        assert_eq!(day("01/02/2026", None), None);
        assert_eq!(day("31/01/2026", None).as_deref(), Some("2026-01-31"));
        assert_eq!(day("31.01.2026", second).as_deref(), Some("2026-01-31"));
        assert_eq!(day("20260131", None).as_deref(), Some("2026-01-31"));
        assert_eq!(day("31/1/26", None).as_deref(), Some("2026-01-31"));
        for text in ["", "north", "12.5", "2026", "2026-13-01", "1-2", "31/31/2026", "a-b-c"] {
            assert_eq!(day(text, first), None, "{text}");
        }
        let mut store = CellStore::new(false);
        ["01/02/2026", "31/01/2026", ""].iter().for_each(|text| store.push(text));
        let shown = DateEvidence::of(&store);
        assert_eq!((shown.dates, shown.others, shown.order, shown.open), (2, 0, first, Some(0)));
    }
}
