//! Describes a column by its name, its flags and its kept cells.
//!
//! # Security
//! No function here sees a table, so all of it is post-processing of the [histograms](super::histogram).

use std::collections::{BTreeMap, HashMap};

use quorate_protocols::internal::{Clock, ColumnTraits, OPEN_SCALE, Sign};
use quorate_protocols::workload::{
    Column, ColumnKind, MAX_NAME_BYTES, Missing, Quantity, WeightBounds,
};

use super::histogram::KeptCells;
use super::identifiers::column::{names_identifiers, without_identifiers};
use super::infer::{INFERRED_CLASSES, Omission, Spellings};
use crate::error::LearnError;
use crate::remark::OmissionCause;
use crate::rows::positive::choose_positive;
use crate::schema_file::describe::MOST_SPREAD;
use crate::table::schema_cells::{CellRule, SchemaCell};
use crate::table::words::spell_fraction;
use crate::table::{Cell, LevelIndex, TimePart, natural_order};

/// A range ends at 2^2 times the outermost kept cell.
const RANGE_MARGIN: i16 = 2;
/// Numbers crowd into a few powers of two. If the rows outside all kept cells could fill so many, they hold texts.
const MOST_NUMBER_CELLS: usize = 12;
/// Classes whose counterpart needs no rows.
const COUNTERPARTS: [[&str; 2]; 7] = [
    ["0", "1"],
    ["false", "true"],
    ["f", "t"],
    ["F", "T"],
    ["no", "yes"],
    ["No", "Yes"],
    ["NO", "YES"],
];

/// What is known of the whole table.
#[derive(Clone, Copy)]
pub(super) struct TableFigures {
    /// The estimate of its rows.
    pub(super) rows: usize,
    pub(super) deviation: f64,
    pub(super) least_rows: usize,
    pub(super) most_levels: usize,
}

/// A column as others may know it.
pub(super) struct ReleasedColumn {
    pub(super) name: String,
    pub(super) rule: CellRule,
    /// Whether its owner says that it identifies nobody.
    pub(super) is_kept: bool,
    pub(super) cells: KeptCells,
}

/// The features that come from one column.
type Features = Vec<(Column, ColumnTraits)>;

impl ReleasedColumn {
    /// Returns the features of this column, or why it has none.
    pub(super) fn describe(&self, table: TableFigures) -> Result<Features, Omission> {
        use SchemaCell::{
            Date, Duration, LocalTime, Negative, Padded, Positive, Text, TimeOfDay, Zero, ZonedTime,
        };
        let cells = &self.cells;
        match self.rule {
            CellRule::Texts => return self.describe_category(table),
            CellRule::Numbers => return Ok(vec![self.describe_number(self.name.clone(), table)]),
            CellRule::Levels | CellRule::Open => {}
        }
        let numbers = cells.count(|cell| matches!(cell, Zero | Positive(_) | Negative(_)));
        let texts = cells.count(|cell| matches!(cell, Text(_) | Padded) && !cell.is_gap());
        let dates = cells.count(|cell| matches!(cell, Date | LocalTime | ZonedTime));
        let durations = cells.count(|cell| matches!(cell, Duration(_)));
        let times = cells.count(|cell| *cell == TimeOfDay);
        if dates > numbers + texts {
            return self.describe_timestamps();
        }
        if durations + times > numbers + texts {
            return Ok(vec![match durations {
                0 => self.describe_time_part(TimePart::Hour, None),
                _ => self.describe_number(TimePart::Seconds.name(&self.name), table),
            }]);
        }
        let largest = self.find_largest_power();
        let has_rare_texts =
            largest.is_none() && self.count_rest(table) > MOST_NUMBER_CELLS * table.least_rows;
        let is_mostly_zero = numbers > 0 && largest.is_none();
        if texts == 0 && !self.is_kept && !is_mostly_zero {
            let size = largest.map(|power| 2f64.powi(power.into()));
            if names_identifiers(&self.name, size) {
                let why = format!(
                    "its name says that it identifies people, accounts or rows. If it does not, keep the column: --keep {}",
                    self.name
                );
                return Err((OmissionCause::Identifiers, why));
            }
        }
        if self.rule == CellRule::Levels || texts > 0 || has_rare_texts && numbers == 0 {
            return self.describe_category(table);
        }
        Ok(vec![self.describe_number(self.name.clone(), table)])
    }

    /// Returns the estimate of the rows in cells that are not kept.
    fn count_rest(&self, table: TableFigures) -> usize {
        table.rows.saturating_sub(self.cells.count_all())
    }

    fn find_largest_power(&self) -> Option<i16> {
        self.cells.0.keys().filter_map(|cell| Some(cell.split_number()?.1)).max()
    }

    fn count_sign(&self, sign: Sign) -> usize {
        self.cells.count(|cell| cell.split_number().is_some_and(|(own, _)| own == sign))
    }

    /// Returns the kept texts with their rows, each in its most frequent spelling.
    fn list_texts(&self, keep: fn(&str) -> Option<String>) -> Vec<(String, usize)> {
        let mut written = HashMap::new();
        for (cell, rows) in &self.cells.0 {
            if let SchemaCell::Text(text) = cell {
                written.insert(text.clone(), *rows);
            }
        }
        let mut texts = Spellings::merge(written, keep).0;
        texts.retain(|(text, _)| text.len() <= MAX_NAME_BYTES && !text.contains(char::is_control));
        texts
    }

    fn describe_category(&self, table: TableFigures) -> Result<Features, Omission> {
        let mut levels = self.list_texts(spell_fraction);
        // Beside a text such as `more`, the levels 1, 2 and 3 have been counted as numbers.
        for (cell, rows) in &self.cells.0 {
            let numbers = match *cell {
                SchemaCell::Zero => 0..=0,
                SchemaCell::Positive(power @ 0..=3) => (1 << power) / 2 + 1..=1 << power,
                _ => continue,
            };
            levels.extend(numbers.map(|number: u8| (number.to_string(), *rows)));
        }
        let removed = without_identifiers(&self.name, &mut levels, self.is_kept);
        if let Some(kind) = removed.keys().next().filter(|_| levels.is_empty()) {
            let why = format!("its frequent values look like {kind}, which a schema must not list");
            return Err((OmissionCause::Identifiers, why));
        }
        levels.sort_by(|a, b| b.1.cmp(&a.1).then_with(|| natural_order(&a.0, &b.0)));
        levels.truncate(table.most_levels);
        let mut levels = Vec::from_iter(levels.into_iter().map(|(text, _)| text));
        levels.sort_by(|a, b| natural_order(a, b));
        let missing = self.cells.count(|cell| *cell == SchemaCell::Missing);
        let traits = ColumnTraits { gaps: Some(round_gaps(missing, table)), ..Default::default() };
        let column = Column { name: self.name.clone(), kind: ColumnKind::Category { levels } };
        Ok(vec![(column, traits)])
    }

    fn describe_timestamps(&self) -> Result<Features, Omission> {
        let has_cell = |cell| self.cells.0.contains_key(&cell);
        let clock = match (has_cell(SchemaCell::LocalTime), has_cell(SchemaCell::ZonedTime)) {
            (true, _) => Clock::Local,
            (false, true) => Clock::Zoned,
            (false, false) => {
                let why =
                    "it holds dates; a schema can use them as `measure` of days or as `weekday`";
                return Err((OmissionCause::Dates, why.to_owned()));
            }
        };
        Ok(TimePart::OF_TIMESTAMPS.map(|part| self.describe_time_part(part, Some(clock))).into())
    }

    fn describe_time_part(&self, part: TimePart, clock: Option<Clock>) -> (Column, ColumnTraits) {
        let kind = part.kind(self.cells.count(SchemaCell::is_gap) > 0);
        (Column { name: part.name(&self.name), kind }, ColumnTraits { clock, ..Default::default() })
    }

    fn describe_number(&self, name: String, table: TableFigures) -> (Column, ColumnTraits) {
        let missing = self.cells.count(SchemaCell::is_gap);
        let largest = self.find_largest_power();
        let scale_log2 = largest.map_or(OPEN_SCALE, |power| power + RANGE_MARGIN);
        let mut traits = self.describe_sizes(table);
        if missing == 0 && largest.is_some() {
            return (
                Column { name, kind: ColumnKind::Numeric { offset: 0.0, scale_log2 } },
                traits,
            );
        }
        traits.gaps = Some(round_gaps(missing, table));
        let kind = ColumnKind::Measure {
            of: Quantity::Number,
            offset: 0.0,
            scale_log2,
            missing: Missing::Marked,
        };
        (Column { name, kind }, traits)
    }

    /// Returns the signs and the typical size. Other commands stop at a table that contradicts them, so they must hold wherever
    /// the rows outside the kept cells lie.
    fn describe_sizes(&self, table: TableFigures) -> ColumnTraits {
        let positive = self.count_sign(Sign::Positive) as f64;
        let negative = self.count_sign(Sign::Negative) as f64;
        let unknown = self.count_rest(table) as f64 + 2.0 * table.deviation;
        let all = positive + negative + unknown;
        let usual = [(Sign::Positive, positive), (Sign::Negative, negative)];
        let usual = usual.into_iter().find(|(_, rows)| *rows >= 0.8 * all);
        ColumnTraits {
            starts_at_0: negative == 0.0 && positive >= 0.9 * all,
            ends_at_0: positive == 0.0 && negative >= 0.9 * all,
            usual_sign: usual.map(|(sign, _)| sign),
            typical: self.find_typical_size(unknown),
            ..ColumnTraits::default()
        }
    }

    /// Returns the median of the magnitudes other than 0, unless the `unknown` rows could move it far.
    fn find_typical_size(&self, unknown: f64) -> Option<f64> {
        let mut powers = BTreeMap::<i16, f64>::new();
        for (cell, rows) in &self.cells.0 {
            if let Some((_, power)) = cell.split_number() {
                *powers.entry(power).or_default() += *rows as f64;
            }
        }
        let find_size = |rank: f64| {
            let mut below = 0.0;
            for (power, rows) in &powers {
                if (below..below + rows).contains(&rank) {
                    // A lone cell tends to hold its end, such as the 1 of a flag.
                    let within = if powers.len() == 1 { 1.0 } else { (rank - below) / rows };
                    return Some(libm::exp2(f64::from(*power) - 1.0 + within));
                }
                below += rows;
            }
            None
        };
        let middle = powers.values().sum::<f64>() / 2.0;
        let low = find_size(middle - unknown / 2.0)?;
        let high = find_size(middle + unknown / 2.0)?;
        let median = find_size(middle).filter(|_| high <= MOST_SPREAD * low)?;
        format!("{median:.0e}").parse().ok()
    }

    /// Returns the ends of a numeric target's range, if it has a kept number other than 0.
    pub(super) fn find_target_range(&self) -> Option<[f64; 2]> {
        let end = 2f64.powi((self.find_largest_power()? + RANGE_MARGIN).into());
        Some([if self.count_sign(Sign::Negative) == 0 { 0.0 } else { -end }, end])
    }

    /// Returns the classes of a target, with the positive one last. The owner's `positive` class needs no rows.
    pub(super) fn list_classes(&self, positive: Option<&str>) -> Result<Vec<String>, LearnError> {
        let mut texts = self.list_texts(|_| None);
        without_identifiers(&self.name, &mut texts, self.is_kept);
        texts.sort_by(|a, b| natural_order(&a.0, &b.0));
        if texts.len() > INFERRED_CLASSES {
            return Err(LearnError::Data(format!(
                "target {:?} has {} frequent values, but at most {INFERRED_CLASSES} classes are allowed",
                self.name,
                texts.len()
            )));
        }
        if let [(only, _)] = texts.as_slice() {
            let index = LevelIndex::new(std::slice::from_ref(only));
            let named = positive.filter(|name| index.find(Cell::Text(name)).is_none());
            let implied = COUNTERPARTS.iter().find(|[class, _]| class == only).map(|pair| pair[1]);
            texts.extend(named.or(implied).map(|class| (class.to_owned(), 0)));
        }
        let (mut classes, rows): (Vec<String>, Vec<usize>) = texts.into_iter().unzip();
        if !classes.is_empty() {
            choose_positive(&mut classes, positive, &rows)?;
        }
        Ok(classes)
    }
}

/// Returns the share of the missing values, rounded up to a tenth.
fn round_gaps(missing: usize, table: TableFigures) -> f64 {
    (10 * missing).div_ceil(table.rows.max(1)).min(10) as f64 / 10.0
}

/// Returns the bounds of the weights, if any is kept.
///
/// Private trees calibrate their scores by the ratio of the two bounds. So a class with one kept weight gets just that bound, and
/// a positive class without any counts as complete.
pub(super) fn bound_weights(cells: &KeptCells, classes: &[String]) -> Option<WeightBounds> {
    let index = LevelIndex::new(classes);
    let mut by_class = std::collections::BTreeMap::<_, Vec<u16>>::new();
    for cell in cells.0.keys() {
        let SchemaCell::Weight(label, weight) = cell else { continue };
        let class = index.find(Cell::Text(label));
        let class = class.filter(|class| classes.len() != 2 || *class == 1);
        by_class.entry(class).or_default().push(*weight);
    }
    let of_positive = if classes.len() == 2 { by_class.remove(&Some(1)) } else { None };
    let bound = |weights: &[u16]| {
        let largest = *weights.iter().max()?;
        let is_constant = weights.iter().all(|weight| *weight == largest);
        let margin = if is_constant { 1.0 } else { 2f64.powi(RANGE_MARGIN.into()) };
        Some((f64::from(largest) * margin).min(WeightBounds::MOST))
    };
    let other = by_class.values().filter_map(|weights| bound(weights)).reduce(f64::max)?;
    let positive = if classes.len() == 2 {
        bound(&of_positive.unwrap_or_default()).unwrap_or(1.0)
    } else {
        other
    };
    Some(WeightBounds::new(other.max(positive), (positive < other).then_some(positive)))
}
