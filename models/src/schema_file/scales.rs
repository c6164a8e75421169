//! Compares the units, signs and time zones of the parties' columns.

use std::collections::BTreeSet;

use quorate_protocols::internal::{Clock, Sign, power_above};
use quorate_protocols::workload::ColumnKind;

use super::agreement::{CommonColumn, OPEN, PartyColumn, SchemaJoin, find_commonest};
use crate::remark::RemarkKind;
use crate::table::{TimePart, folded, name_key};
use crate::words::{figure, key};

/// Ratio of typical values from which units may differ. Rounded to one digit, a ratio of 10 can become 5.
const TYPICAL_RATIO: f64 = 5.0;
/// Ratio of typical values from which a file needs a `units` line.
const CONFLICTING_RATIO: f64 = 30.0;
/// Ratio of ranges, which are powers of two, from which units may differ. They follow the tails, so they serve only files without typical values.
const RANGE_RATIO: f64 = 8.0;

impl SchemaJoin<'_> {
    /// Returns the unit that most parties declare for a column. Every other declared unit is a conflict.
    pub(super) fn join_unit_names(&mut self, column: &str) -> Option<String> {
        let declared = self.files.iter().enumerate().filter_map(|(party, (_, document))| {
            let mut names = document.unit_names.iter();
            Some((party, names.find(|(own, _)| name_key(own) == name_key(column))?.1))
        });
        let declared: Vec<(usize, &String)> = declared.collect();
        let (_, usual) = *find_commonest(&declared, |(_, unit)| folded(unit))?;
        for (party, unit) in declared.iter().filter(|(_, unit)| folded(unit) != folded(usual)) {
            let what = format!("its unit is {unit} in this file, but {usual} in the other files");
            let line = format!(
                "units.{} = \"{OPEN} {usual}\"  # in place of the present line, with the value of one of your units",
                key(column)
            );
            self.conflict(column, &[*party], what, line);
        }
        Some(usual.clone())
    }

    /// Reports each party whose numbers are so much larger or smaller than the others' that its unit may differ.
    pub(super) fn compare_sizes(&mut self, column: &CommonColumn<'_>) {
        let typical = column.own.iter().filter_map(|own| Some((own.party, own.traits.typical?)));
        let ranges = column.own.iter().filter_map(|own| Some((own.party, find_reach(own.kind)?)));
        let (typical, ranges): (Vec<_>, Vec<_>) = (typical.collect(), ranges.collect());
        // A file with typical values omits those of sparse columns, whose ranges are chance.
        let has_terse = column.own.iter().any(|own| !self.states_typical[own.party]);
        let has_enough = typical.len() * 2 > ranges.len() && typical.len() > 1;
        let are_typical = has_enough || !has_terse;
        let (sizes, least, verb) = match are_typical {
            true => (typical, TYPICAL_RATIO, "are typically"),
            false => (ranges, RANGE_RATIO, "reach"),
        };
        let mut sorted: Vec<f64> = sizes.iter().map(|(_, size)| *size).collect();
        sorted.sort_by(f64::total_cmp);
        let Some(&usual) = sorted.get(sorted.len().saturating_sub(1) / 2) else { return };
        for (party, size) in sizes {
            let is_settled = self.files[party].1.file.unit(column.name).is_some();
            let ratio = (size / usual).max(usual / size) * (1.0 + 1e-9);
            if is_settled || ratio < least {
                continue;
            }
            let unit = format!("1e{}", (usual / size).log10().round()).parse().unwrap_or(1.0);
            let what = format!(
                "its numbers {verb} {} in this file, but {} in the other files, so its unit may differ",
                figure(size),
                figure(usual)
            );
            let line =
                format!("units.{} = {unit}  # or 1, if it is the same unit", key(column.name));
            if are_typical && ratio >= CONFLICTING_RATIO {
                self.conflict(column.name, &[party], what, line);
            } else {
                self.doubt(RemarkKind::OtherUnit, column.name, party, &what, &line);
            }
        }
    }

    /// Reports the parties whose numbers are negative while the others' are positive, or the other way round.
    ///
    /// A few negative numbers more or less are chance, so a column counts only if most of its numbers have one sign.
    pub(super) fn compare_signs(&mut self, column: &CommonColumn<'_>) {
        let is_open = |party: &&PartyColumn<'_>| {
            party.traits.typical.is_some()
                && self.files[party.party].1.file.unit(column.name).is_none()
        };
        let open = || column.own.iter().filter(is_open);
        let positive =
            Vec::from_iter(open().filter(|own| own.traits.find_sign() == Some(Sign::Positive)));
        let negative =
            Vec::from_iter(open().filter(|own| own.traits.find_sign() == Some(Sign::Negative)));
        let (odd, what) = match negative.len() <= positive.len() {
            true => {
                (negative, "its numbers are negative in this file, but positive in other files")
            }
            false => {
                (positive, "its numbers are positive in this file, but negative in other files")
            }
        };
        let line = format!("units.{} = -1  # or 1, if the signs mean the same", key(column.name));
        for own in odd {
            let what = format!("{what}, so its sign may be reversed");
            self.conflict(column.name, &[own.party], what, line.clone());
        }
    }

    /// Warns of each party whose hours stay local while those of other parties are converted to UTC.
    pub(super) fn compare_clocks(&mut self, columns: &[CommonColumn<'_>]) {
        let mut seen = BTreeSet::new();
        for column in columns {
            let Some((source, _)) = TimePart::split(column.name) else { continue };
            let known = column.own.iter().filter(|party| party.traits.clock.is_some());
            let (local, zoned): (Vec<&PartyColumn<'_>>, Vec<_>) =
                known.partition(|party| party.traits.clock == Some(Clock::Local));
            if zoned.is_empty() || !seen.insert(source) {
                continue;
            }
            for own in local {
                let what = "its times have no zone, but those of other files are converted to UTC, so its hours may be shifted";
                let line =
                    format!("zones.{} = \"{OPEN}\"  # such as Europe/Berlin or UTC", key(source));
                self.doubt(RemarkKind::OtherZone, source, own.party, what, &line);
            }
        }
    }
}

/// Returns how large numbers get, as a power of two. Numbers that are all 0 tell of no unit.
fn find_reach(kind: &ColumnKind) -> Option<f64> {
    let (ColumnKind::Numeric { offset, scale_log2 }
    | ColumnKind::Measure { offset, scale_log2, .. }) = kind
    else {
        return None;
    };
    let scale = power_above(offset.abs() + 2f64.powi((*scale_log2).into()));
    (scale > power_above(0.0)).then(|| 2f64.powi(scale.into()))
}
