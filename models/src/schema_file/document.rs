//! Implements a whole schema file: a [`PartySchema`], and the keys for which that released type has no field.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::Path;

use quorate_protocols::internal::{Clock, ColumnTraits, centre_range, find_ends, power_above};
use quorate_protocols::workload::{
    Column, ColumnKind, ColumnPart, ColumnRole, MAX_LEVELS, Quantity, RealTarget, Schema, Workload,
};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::agreement::OPEN;
use super::keys::SchemaKeys;
use super::ranges::{lacks_range, widen_column};
use super::{PartySchema, lacks_levels, read_text};
use crate::error::LearnError;
use crate::rows::expected::{Expectations, list_expected};
use crate::rows::fit::has_rules;
use crate::rows::roles::{find_aimed_role, keeps_weight};
use crate::table::keys::KeyRule;
use crate::table::sketch::RowSelection;
use crate::table::{
    Cell, Formats, LevelIndex, OwnColumns, OwnTable, ReadOptions, TimePart, TimeZone,
    identify_level, name_key, range,
};
use crate::words::key;

/// The factor by which a sealed job's range may be wider than the owner's.
const MOST_WIDENING: f64 = 16_777_216.0;

/// Everything in a schema file.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(from = "SchemaKeys")]
#[non_exhaustive]
pub struct SchemaDocument {
    /// The columns, the classes and the owner's lines.
    pub file: PartySchema,
    /// The ends of a numeric target's range, in the owner's unit.
    pub(crate) target_range: Option<[f64; 2]>,
    /// The declared name of the job's unit, by the job's column name.
    pub(crate) unit_names: BTreeMap<String, String>,
    /// The declared zone of local times, by the job's column name.
    pub(crate) zones: BTreeMap<String, TimeZone>,
    /// By the name in [`PartySchema::columns`].
    pub(super) traits: BTreeMap<String, ColumnTraits>,
    /// The owner's name for the column that tells customers apart.
    pub(crate) customer: Option<String>,
    /// Whether the owner confirms that nearly all labels may be positive.
    pub(crate) mostly_positive: bool,
    /// The keys of `customer` that stand for nobody.
    #[doc(hidden)]
    pub placeholders: Vec<String>,
    /// Whether the owner confirms that a frequent key is one customer.
    #[doc(hidden)]
    pub large_customers: bool,
    /// How the owner's table writes numbers and dates.
    #[doc(hidden)]
    pub formats: Formats,
    /// What the file has cost, if it was inferred with noise.
    pub(crate) epsilon: Option<f64>,
}

impl From<PartySchema> for SchemaDocument {
    fn from(file: PartySchema) -> Self {
        Self { file, ..Self::default() }
    }
}

impl SchemaDocument {
    /// Reads a file.
    ///
    /// # Errors
    /// [`LearnError::Io`], and [`LearnError::Data`] with the line that is wrong.
    pub fn read(path: &Path) -> Result<Self, LearnError> {
        let shown = path.display().to_string();
        let text =
            read_text(path).map_err(|source| LearnError::Io { path: shown.clone(), source })?;
        Self::parse(&text, &shown)
    }

    /// Reads the text of the file that messages call `shown`.
    ///
    /// # Errors
    /// [`LearnError::Data`] with the line that is wrong.
    #[doc(hidden)]
    pub fn parse(text: &str, shown: &str) -> Result<Self, LearnError> {
        let document = Self::from(SchemaKeys::parse(text, shown)?);
        for (column, texts) in &document.file.values {
            if let Some((own, _)) = texts.iter().find(|(_, job)| job.as_str() == OPEN) {
                return Err(LearnError::Data(format!(
                    "{shown}: values.{column}: write the job's text for {own:?} in place of {OPEN:?}"
                )));
            }
        }
        Ok(document)
    }

    /// Returns `options` with the declared formats and time zones. The zones apply once the table has the job's names.
    #[must_use]
    pub fn declare_formats(&self, mut options: ReadOptions) -> ReadOptions {
        self.formats.complete(&mut options);
        self.zones.iter().for_each(|(name, zone)| options.declare_zone(name, *zone));
        options
    }

    /// Returns `options` that locate the header by this file's columns, and read its customers.
    #[doc(hidden)]
    #[must_use]
    pub fn declare_columns(&self, mut options: ReadOptions) -> ReadOptions {
        let PartySchema { target, identifiers, .. } = &self.file;
        let columns = self.file.adapt_columns().map(|(own, _)| own.to_owned());
        let others = target.iter().chain(identifiers).chain(&self.customer).cloned();
        options.own_names = columns.chain(others).collect();
        options.own_quantities = self.list_quantities();
        options.customer = self.find_customer();
        options.placeholders.clone_from(&self.placeholders);
        let names = Vec::from_iter(self.customer.iter().chain(&options.customer).cloned());
        let rule = if names.is_empty() { options.key_rule } else { KeyRule::Current };
        options.keeping(&names).matching(rule)
    }

    /// Returns the keys of the columns that are read as numbers or dates, under the job's names.
    fn list_quantities(&self) -> BTreeSet<String> {
        let columns = self.file.adapt_columns().map(|(_, column)| column);
        let names = columns
            .filter(|own| !matches!(own.kind, ColumnKind::Category { .. }))
            .map(|own| own.name);
        let target = self.file.adapted().target.filter(|_| self.target_range.is_some());
        let list_keys = |name: String| {
            [TimePart::split(&name).map(|(source, _)| name_key(source)), Some(name_key(&name))]
        };
        names.chain(target).flat_map(list_keys).flatten().collect()
    }

    /// Returns what a scorer can expect of the inputs, by the job's names.
    #[doc(hidden)]
    #[must_use]
    pub fn list_expected(&self) -> Expectations {
        list_expected(self.adapt_inputs().into_iter().map(|(column, traits)| (column.name, traits)))
    }

    /// Returns this file, completed by the lines that an adapted model has kept.
    pub(crate) fn complete(mut self, kept: &OwnTable) -> Self {
        let mut columns = self.file.own();
        columns.complete(&kept.columns);
        OwnColumns { rename: self.file.rename, values: self.file.values, units: self.file.units } =
            columns;
        for (column, zone) in &kept.zones {
            if self.zones.keys().all(|own| name_key(own) != name_key(column)) {
                self.zones.insert(column.clone(), *zone);
            }
        }
        Self { formats: self.formats.or(kept.formats), ..self }
    }

    /// Returns the range of a job's target, if the target is a number.
    #[must_use]
    pub fn real_target(&self) -> Option<RealTarget> {
        self.convert_target_range().map(centre_range)
    }

    /// Returns the ends of the target's range in the job's unit.
    pub(super) fn convert_target_range(&self) -> Option<[f64; 2]> {
        let [min, max] = self.target_range?.map(|end| end * self.target_unit());
        Some([min.min(max), min.max(max)])
    }

    fn target_unit(&self) -> f64 {
        self.file.adapted().target.and_then(|name| self.file.unit(&name)).unwrap_or(1.0)
    }

    /// Returns the line that gives this file the target range of a job, unless the file has that range.
    pub(super) fn find_target_line(&self, job: RealTarget) -> Option<String> {
        let ends = [job.offset - job.scale(), job.offset + job.scale()];
        // A conversion to the owner's unit and back is not exact.
        let is_near = |at: usize, own: [f64; 2]| (own[at] - ends[at]).abs() <= 1e-12 * job.scale();
        let is_same = |own| centre_range(own) == job || is_near(0, own) && is_near(1, own);
        let [min, max] = ends.map(|end| end / self.target_unit());
        let line = format!("target_range = {{ {} }}", write_ends([min.min(max), min.max(max)]));
        (!self.convert_target_range().is_some_and(is_same)).then_some(line)
    }

    /// Returns the columns and classes of this file, with the target of a `job`.
    fn declare_for(&self, job: &Schema) -> Schema {
        let PartySchema { columns, classes, .. } = self.file.adapted();
        Schema { columns, target: job.target.clone(), classes }
    }

    /// Returns whether this file gives a column the role that it has in a `job`. A weight must be within the job's bounds.
    #[doc(hidden)]
    #[must_use]
    pub fn declares_role(&self, job: &Schema, (name, role): (&str, &ColumnRole)) -> bool {
        let own = self.declare_for(job);
        match role {
            ColumnRole::Weight(_) => keeps_weight(&own, job),
            _ => own.roles().any(|own| name_key(own.0) == name_key(name) && own.1 == role),
        }
    }

    /// Returns which role of a `job` goes beyond the columns of this file.
    #[doc(hidden)]
    #[must_use]
    pub fn find_aimed_role(&self, job: &Schema) -> Option<String> {
        find_aimed_role(&self.declare_for(job), job)
    }

    /// Returns how a job's schema goes beyond this file, in a way that could aim a training at one row.
    pub(crate) fn find_aim(&self, workload: &Workload) -> Option<String> {
        let (job, own) = (workload.schema()?, &self.file);
        // A further class could fit one row. A party that has seen no fraud yet lists only one of two.
        let (rows, has_two) = (RowSelection::of(workload), job.classes.len() == 2);
        let is_own = |own: RowSelection| rows.covers(&own) && (has_two || own.covers(&rows));
        if rows.has_target() && !RowSelection::of_own(own).is_some_and(is_own) {
            return Some(format!(
                "the job predicts {:?} with the classes {:?}, which are not the target and classes of the party's schema file",
                job.target, job.classes
            ));
        }
        // A range that clips all values but one turns the target into a mark on that row.
        if let Some(line) = workload.real_target().and_then(|real| self.find_target_line(*real)) {
            return Some(format!(
                "the job's range of {:?} differs from that in the party's schema file (if the parties have agreed on it, write \
                 `{line}` there)",
                job.target
            ));
        }
        if let Some(fault) = self.find_aimed_role(job) {
            return Some(fault);
        }
        let mut unused: Vec<Column> = own.adapt_columns().map(|(_, column)| column).collect();
        unused.retain(|column| column.role().is_none());
        // A continued training keeps the columns of a model that the party has checked, while the file can grow.
        let (all, is_new) = (unused.len(), workload.find_starting_model().is_none());
        // A job without a target may count the owner's target like any other column.
        let target = own.adapted().target.filter(|_| !rows.has_target());
        let is_target = |column: &&Column| {
            target.as_ref().is_some_and(|own| name_key(own) == name_key(&column.name))
        };
        let lacks_budget = workload.is_sealed() && !workload.has_private_trees();
        // The declared columns of each name, and how many of them the job has read.
        let mut declared = BTreeMap::<String, (Vec<Column>, usize)>::new();
        for column in unused {
            declared.entry(name_key(&column.name)).or_default().0.push(column);
        }
        // A histogram cuts its column into bins of its own, and an evaluation keeps its model's.
        let keeps_kind = is_new && !workload.fills_gaps() && rows.has_target();
        let has_rules = has_rules(workload);
        let fits = |job: &Column, own: &Column| {
            // Other parties' files supply what this one could not show.
            let is_open = lacks_range(&own.kind) || lacks_levels(&own.kind);
            let mut widened = own.clone();
            let is_widened = has_rules && widen_column(&mut widened).is_some();
            is_open && workload.has_private_trees()
                || lacks_range(&own.kind) && !lacks_budget
                || keeps_values_apart(&job.kind, &own.kind)
                || is_widened && keeps_values_apart(&job.kind, &widened.kind)
        };
        let mut is_other = |column: &&Column| {
            let Some((own, read)) = declared.get_mut(&name_key(&column.name)) else { return true };
            *read += 1;
            // The noise of other jobs covers every column that they read.
            let own = own.get(*read - 1).or(own.first().filter(|_| !lacks_budget));
            own.is_none_or(|own| keeps_kind && !fits(column, own))
        };
        if let Some(other) = job.inputs().filter(|column| !is_target(column)).find(&mut is_other) {
            return Some(format!(
                "the job reads the column {:?} twice, or not as the party's schema file does",
                other.name
            ));
        }
        let unused = declared.into_values().flat_map(|(own, read)| own.into_iter().skip(read));
        let unused =
            Vec::from_iter(unused.filter(|own| !lacks_levels(&own.kind)).map(|own| own.name));
        // Rows that are equal in the job's columns are held out together, so a seed could hold out all rows but one.
        // Other jobs have noise that hides a row, whatever columns they read.
        (is_new && lacks_budget && 4 * unused.len() > all).then(|| {
            format!(
                "the job leaves out more than a quarter of the columns in the party's schema file (to allow that, write \
                 `ignore.NAME = true` there for {})",
                crate::table::list_names(&unused)
            )
        })
    }

    /// Returns the file as JSON, with ranges as `offset` and `scale_log2`.
    #[must_use]
    pub fn to_json(&self) -> serde_json::Value {
        let mut file = json!(self.file);
        if let Some([min, max]) = self.target_range {
            file["target_range"] = json!({ "min": min, "max": max });
        }
        if let Some(customer) = &self.customer {
            file["customer"] = json!(customer);
        }
        if !self.placeholders.is_empty() {
            file["placeholders"] = json!(self.placeholders);
        }
        if self.large_customers {
            file["large_customers"] = json!(true);
        }
        if let Some(epsilon) = self.epsilon {
            file["epsilon"] = json!(epsilon);
        }
        for (key, format) in self.formats.list() {
            file[key] = json!(format);
        }
        for (at, column) in self.file.columns.iter().enumerate() {
            let Some(traits) = self.traits.get(&column.name) else { continue };
            let written = &mut file["columns"][at];
            traits.typical.into_iter().for_each(|size| written["typical"] = json!(size));
            traits.clock.into_iter().for_each(|clock| written["clock"] = json!(name_clock(clock)));
            traits.find_sign().into_iter().for_each(|sign| written["sign"] = json!(sign));
            traits.gaps.into_iter().for_each(|share| written["gaps"] = json!(share));
        }
        file
    }

    /// Returns the file as people read it, one column a line and without its owner's lines. `about` stands above it.
    #[must_use]
    pub fn text(&self, about: &[String]) -> String {
        let (file, mut text) = (&self.file, String::new());
        for line in about {
            let _ = writeln!(text, "# {}", line.replace(char::is_control, " "));
        }
        if let Some(target) = &file.target {
            let values = match self.target_range {
                Some(ends) => format!("target_range = {{ {} }}", write_ends(ends)),
                None => format!("classes = {}", write(&file.classes)),
            };
            let _ = writeln!(text, "target = {}\n{values}", write(target));
        }
        if let Some(positive) = &file.positive {
            let _ = writeln!(text, "positive = {}  # the class to find", write(positive));
        }
        if !file.identifiers.is_empty() {
            let _ = writeln!(text, "identifiers = {}", write(&file.identifiers));
        }
        if let Some(customer) = &self.customer {
            let _ = writeln!(text, "customer = {}", write(customer));
        }
        if !self.placeholders.is_empty() {
            let _ = writeln!(text, "placeholders = {}", write(&self.placeholders));
        }
        if self.large_customers {
            text += "large_customers = true\n";
        }
        for (key, format) in self.formats.list() {
            let _ = writeln!(text, "{key} = {}", write(&format));
        }
        if let Some(epsilon) = self.epsilon {
            let _ = writeln!(text, "epsilon = {}", write_number(epsilon));
        }
        text += "columns = [\n";
        for Column { name, kind } in &file.columns {
            let traits = self.traits.get(name).copied().unwrap_or_default();
            let _ =
                write!(text, "  {{ name = {}, kind = {}", write(name), write_kind(kind, traits));
            if let Some(size) = traits.typical {
                let _ = write!(text, ", typical = {}", write_number(size));
            }
            if let Some(clock) = traits.clock {
                let _ = write!(text, ", clock = \"{}\"", name_clock(clock));
            }
            if let Some(sign) = traits.usual_sign.filter(|_| needs_sign(kind, traits)) {
                let _ = write!(text, ", sign = \"{}\"", sign.name());
            }
            if let Some(share) = traits.gaps {
                let _ = write!(text, ", gaps = {}", write_number(share));
            }
            text += " },\n";
        }
        text += "]\n";
        for (column, unit) in &self.unit_names {
            let _ = writeln!(text, "units.{} = {}", key(column), write(unit));
        }
        text
    }
}

/// Returns whether the written range of a column has both signs.
fn needs_sign(kind: &ColumnKind, traits: ColumnTraits) -> bool {
    let Some(ColumnPart::Number { offset, scale_log2 }) = kind.parts().next() else { return false };
    find_ends((offset, scale_log2), traits).is_none_or(|[min, max]| min < 0.0 && max > 0.0)
}

const fn name_clock(clock: Clock) -> &'static str {
    match clock {
        Clock::Local => "local",
        Clock::Zoned => "zoned",
    }
}

/// Returns a value as inline TOML.
fn write(value: &impl Serialize) -> String {
    toml::Value::try_from(value).map(|value| value.to_string()).unwrap_or_default()
}

fn write_number(number: f64) -> String {
    match number.fract() == 0.0 && number.abs() < 1e15 {
        // Adding 0 drops the sign of -0.
        true => (number + 0.0).to_string(),
        false => format!("{number:?}"),
    }
}

/// Returns whether a job reads a column as its owner does, so that it neither lumps rows together nor cuts where it wants.
pub(super) fn keeps_values_apart(job: &ColumnKind, own: &ColumnKind) -> bool {
    use ColumnKind::{Category, Codes, Measure, Month, Numeric, Weekday};
    let read_range = |kind: &ColumnKind| match *kind {
        Numeric { offset, scale_log2 } => Some((Quantity::Number, offset, scale_log2)),
        Measure { of, offset, scale_log2, .. } => Some((of, offset, scale_log2)),
        _ => None,
    };
    if let Some((job, own)) = read_range(job).zip(read_range(own)) {
        let [half, own_half] = [job.2, own.2].map(|scale| 2f64.powi(scale.into()));
        // A column that is 0 in all own rows has the narrowest range, and nothing to keep apart.
        let is_narrow = own.2 == power_above(0.0) || half <= own_half * MOST_WIDENING;
        return job.0 == own.0 && (job.1 - own.1).abs() + own_half <= half && is_narrow;
    }
    match (job, own) {
        (Category { levels } | Codes { levels }, Category { levels: own })
        | (Month { levels }, Month { levels: own }) => {
            let index = LevelIndex::of_kind(job);
            let reached: BTreeSet<u32> =
                own.iter().filter_map(|level| index.find(Cell::Text(level))).collect();
            let list_meanings = |levels: &[String]| {
                BTreeSet::from_iter(levels.iter().map(|level| identify_level(level)))
            };
            // A spelling that only one party uses would single out its rows.
            let count_twins = |levels: &[String]| levels.len() - list_meanings(levels).len();
            if count_twins(levels) > count_twins(own) {
                return false;
            }
            let own = list_meanings(own);
            // A joint schema that is full has left levels out.
            let is_full = levels.len() == MAX_LEVELS && reached.len() >= 16;
            (4 * reached.len() >= 3 * own.len() || is_full)
                && levels
                    .iter()
                    .all(|level| range(level).is_none() || own.contains(&identify_level(level)))
        }
        _ => *job == Weekday && *own == Weekday,
    }
}

fn write_ends([min, max]: [f64; 2]) -> String {
    format!("min = {}, max = {}", write_number(min), write_number(max))
}

fn write_kind(kind: &ColumnKind, traits: ColumnTraits) -> String {
    let range = |offset: f64, scale_log2| match find_ends((offset, scale_log2), traits) {
        Some(ends) => write_ends(ends),
        None => format!("offset = {offset:?}, scale_log2 = {scale_log2}"),
    };
    match kind {
        ColumnKind::Numeric { offset, scale_log2 } => {
            format!("{{ numeric = {{ {} }} }}", range(*offset, *scale_log2))
        }
        ColumnKind::Measure { of, missing, .. } if lacks_range(kind) => {
            format!("{{ measure = {{ of = {}, missing = {} }} }}", write(of), write(missing))
        }
        ColumnKind::Measure { of, offset, scale_log2, missing } => format!(
            "{{ measure = {{ of = {}, {}, missing = {} }} }}",
            write(of),
            range(*offset, *scale_log2),
            write(missing)
        ),
        ColumnKind::Role(role) => format!("{{ role = {} }}", write(role)),
        _ => write(&json!(kind)),
    }
}

/// Returns how a job's schema goes beyond a party's own schema file, in a way that could aim a training at one row.
#[must_use]
pub fn find_aimed_schema(own: &SchemaDocument, workload: &Workload) -> Option<String> {
    own.find_aim(workload)
}
