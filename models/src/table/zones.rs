//! Implements the time zones that a schema file declares for times that are written without one.

use chrono::{FixedOffset, NaiveDateTime, Offset as _, TimeZone as _};
use serde::{Deserialize, Serialize};

use super::{ReadOptions, Stamp, Table, name_key};

/// The zone in which a column's local times are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) enum TimeZone {
    Offset(FixedOffset),
    Named(chrono_tz::Tz),
}

impl TryFrom<String> for TimeZone {
    type Error = String;

    fn try_from(name: String) -> Result<Self, String> {
        name.parse().map(Self::Offset).or_else(|_| name.parse().map(Self::Named)).map_err(|_| {
            format!("{name:?} is not a time zone; write a name such as \"Europe/Berlin\" or \"UTC\", or an offset such as \"+05:30\"")
        })
    }
}

impl From<TimeZone> for String {
    fn from(zone: TimeZone) -> Self {
        match zone {
            TimeZone::Offset(offset) => offset.to_string(),
            TimeZone::Named(zone) => zone.name().to_owned(),
        }
    }
}

impl TimeZone {
    /// Converts a local time to UTC. A time that occurs twice counts as the earlier one.
    pub(super) fn to_utc(self, stamp: Stamp) -> Option<Stamp> {
        let local = NaiveDateTime::new(stamp.date, stamp.time?);
        let offset = match self {
            Self::Offset(offset) => offset,
            Self::Named(zone) => {
                // The start of summer time skips an hour, which some clocks still show.
                let found = zone.offset_from_local_datetime(&local).earliest();
                found.unwrap_or_else(|| zone.offset_from_utc_datetime(&local)).fix()
            }
        };
        let moment = local.checked_sub_offset(offset)?;
        Some(Stamp { date: moment.date(), time: Some(moment.time()) })
    }
}

impl ReadOptions {
    /// Declares the zone of the local times in the column `name`.
    pub(crate) fn declare_zone(&mut self, name: &str, zone: TimeZone) {
        self.zones.push((name_key(name), zone));
    }
}

impl Table {
    /// Returns the declared zone of a column.
    pub(super) fn find_zone(&self, position: usize) -> Option<TimeZone> {
        let name = self.header.get(position)?;
        let mut zones = self.options.zones.iter();
        zones.find(|(key, _)| *key == name_key(name)).map(|(_, zone)| *zone)
    }
}
