//! Infers a schema file with noise: it counts the cells of each column, and writes what the kept ones say.
//!
//! # Security
//! The rows reach the file only through [`Mechanism::release`]. Names and flags alone decide which columns are counted.

use std::collections::BTreeSet;

use quorate_protocols::workload::{
    Column, ColumnKind, ColumnRole, MAX_LEVELS, MAX_NAME_BYTES, WeightBounds,
};
use rand_chacha::ChaCha20Rng;

use super::codes::has_code_name;
use super::histogram::{EPSILON, Mechanism};
use super::identifiers::IdentifierKind;
use super::identifiers::column::names_groups;
use super::infer::{HIDDEN_INDEX, INFERRED_LEVELS, Omission, RESERVED, names_row_numbers};
use super::kept_cells::{ReleasedColumn, TableFigures, bound_weights};
use super::request::SchemaRequest;
use crate::error::LearnError;
use crate::remark::{OmissionCause, OmittedColumn};
use crate::rows::customers::Customers;
use crate::schema_file::SchemaDocument;
use crate::table::schema_cells::{CellRule, SchemaCell};
use crate::table::{CellValue, DeclaredType, SECONDS_SUFFIX, Table, TimePart, name_key};

const REMEDIES: &str = "Write the ranges and levels by hand, or run `quorate schema infer --exact`, whose file can show single \
    rows, and pass that file with --schema. In Python: exact=True";

/// A schema file with noise.
pub(super) struct NoisySchema {
    pub(super) document: SchemaDocument,
    pub(super) omitted: Vec<OmittedColumn>,
    /// The rows that a value needs to be kept in half of all runs.
    pub(super) least_rows: usize,
}

/// Returns the rows that count: all, or one of each customer.
pub(super) fn list_counted_rows(
    table: &Table,
    request: &SchemaRequest,
) -> Result<Vec<usize>, LearnError> {
    let mut counts = vec![true; table.rows()];
    if let Some(name) = &request.customer {
        let customers =
            Customers::read_without(table, table.position(name)?, &request.placeholders);
        customers.keep_one_row(&mut counts);
    }
    Ok((0..table.rows()).filter(|row| counts[*row]).collect())
}

/// Infers the columns, the target and the weight of a `table` that is read by cell.
pub(super) fn infer_with_noise(
    table: &Table,
    request: &SchemaRequest,
    rng: &mut ChaCha20Rng,
) -> Result<NoisySchema, LearnError> {
    let locate = |name: &Option<String>| name.as_deref().map(|own| table.position(own)).transpose();
    let target = locate(&request.target)?;
    let weight = locate(&request.weight)?.zip(target);
    let (features, mut omitted) = choose_features(table, request);
    let columns = features.len() + usize::from(target.is_some()) + usize::from(weight.is_some());
    let mechanism = Mechanism::new(columns.max(1))?;
    let rows = list_counted_rows(table, request)?;
    let mut release = |position: usize, rule: CellRule| {
        let name = table.header()[position].clone();
        let cells = rows.iter().copied().map(table.read_schema_cells(position, rule));
        let cells = mechanism.release(cells, rng);
        ReleasedColumn { is_kept: lists(&request.keep, &name), name, rule, cells }
    };
    let features =
        Vec::from_iter(features.into_iter().map(|at| release(at, choose_rule(table, at, request))));
    let target = target.map(|at| {
        let is_number = lists(&request.numeric, &table.header()[at]);
        release(at, if is_number { CellRule::Numbers } else { CellRule::Texts })
    });
    let weight = weight.map(|(position, target)| {
        let cells = rows.iter().map(|row| classify_weight(table, *row, position, target));
        (table.header()[position].clone(), mechanism.release(cells, rng))
    });

    let least_rows = mechanism.least_rows;
    let unit = if request.customer.is_some() { "customers" } else { "rows" };
    let refuse = |what: &str| {
        LearnError::Data(format!(
            "{what} that about {least_rows} {unit} share, which a schema with noise needs. {REMEDIES}"
        ))
    };
    if features.iter().all(|column| column.cells.0.is_empty()) {
        return Err(refuse("no column has a value or a size"));
    }
    let figures = TableFigures {
        rows: mechanism.estimate_rows(features.iter().chain(&target).map(|own| &own.cells)),
        deviation: mechanism.deviation,
        least_rows,
        most_levels: if request.is_vertical() { INFERRED_LEVELS } else { MAX_LEVELS },
    };
    let mut document = SchemaDocument { epsilon: Some(EPSILON), ..SchemaDocument::default() };
    for source in &features {
        if let Err((cause, why)) = add_features(&mut document, source, figures, table, request) {
            omitted.push(OmittedColumn { column: source.name.clone(), cause, why });
        }
    }
    if document.file.columns.is_empty() {
        return Err(refuse("no column that can be a feature has a value or a size"));
    }
    if let Some(target) = target {
        let file = &mut document.file;
        match target.rule {
            CellRule::Numbers => document.target_range = target.find_target_range(),
            _ => file.classes = target.list_classes(request.positive.as_deref())?,
        }
        if file.classes.is_empty() && document.target_range.is_none() {
            return Err(refuse(&format!("the target {} has no value or size", target.name)));
        }
        file.positive = file.classes.last().filter(|_| file.classes.len() == 2).cloned();
        file.target = Some(target.name);
    }
    if let Some((name, cells)) = weight {
        let bounds = bound_weights(&cells, &document.file.classes)
            .ok_or_else(|| refuse(&format!("the weight {name} has no value")))?;
        let kind = ColumnKind::Role(ColumnRole::Weight(bounds));
        document.file.columns.push(Column { name, kind });
    }
    Ok(NoisySchema { document, omitted, least_rows })
}

fn add_features(
    document: &mut SchemaDocument,
    source: &ReleasedColumn,
    figures: TableFigures,
    table: &Table,
    request: &SchemaRequest,
) -> Result<(), Omission> {
    for (column, mut traits) in source.describe(figures)? {
        let is_derived = column.name != source.name;
        let is_unwanted = table.position(&column.name).is_ok()
            || lists(&request.ignore, &column.name)
            || column.name.len() > MAX_NAME_BYTES;
        if is_derived && is_unwanted {
            continue;
        }
        // Vertical jobs merge no files, so no other party can list the levels or compare the sizes.
        if request.is_vertical() {
            if crate::schema_file::lacks_levels(&column.kind) {
                let why = format!("none of its values occurs in about {} rows", figures.least_rows);
                return Err((OmissionCause::RareValues, why));
            }
            traits.typical = None;
            traits.clock = None;
        }
        document.traits.insert(column.name.clone(), traits);
        document.file.columns.push(column);
    }
    Ok(())
}

/// Returns whether a flag lists a column.
pub(super) fn lists(names: &[String], column: &str) -> bool {
    names.iter().any(|name| name_key(name) == name_key(column))
}

/// Returns the positions of the columns that may be features, and the columns that their names rule out.
fn choose_features(table: &Table, request: &SchemaRequest) -> (Vec<usize>, Vec<OmittedColumn>) {
    let mut skipped = request.to_hints().ignored;
    skipped.extend(request.target.iter().chain(&request.identifiers).cloned());
    let (mut positions, mut omitted, mut seen) = (Vec::new(), Vec::new(), BTreeSet::new());
    for (position, name) in table.header().iter().enumerate() {
        // Durations with a type count by their seconds.
        let source = name.strip_suffix(SECONDS_SUFFIX).filter(|own| table.position(own).is_ok());
        let has_seconds = table.position(&TimePart::Seconds.name(name)).is_ok();
        let is_skipped = lists(&skipped, name) || source.is_some_and(|own| lists(&skipped, own));
        if name.is_empty() || is_skipped || has_seconds || !seen.insert(name) {
            continue;
        }
        let is_wanted = [&request.keep, &request.numeric, &request.categorical]
            .iter()
            .any(|names| lists(names, name));
        let numbers_rows = name.starts_with(HIDDEN_INDEX) || names_row_numbers(name);
        let (cause, why) = if table.is_repeated(name) {
            (OmissionCause::UnfitName, "its name appears twice; rename one")
        } else if name.len() > MAX_NAME_BYTES || IdentifierKind::sure(name).is_some() {
            (OmissionCause::UnfitName, "its name is too long, or is an identifier; rename it")
        } else if RESERVED.contains(&name.to_lowercase().as_str()) || numbers_rows && !is_wanted {
            (OmissionCause::RowKey, "it identifies the rows")
        } else {
            positions.push(position);
            continue;
        };
        omitted.push(OmittedColumn { column: name.clone(), cause, why: why.to_owned() });
    }
    (positions, omitted)
}

fn choose_rule(table: &Table, position: usize, request: &SchemaRequest) -> CellRule {
    let name = &table.header()[position];
    if lists(&request.numeric, name) {
        return CellRule::Numbers;
    }
    // Libraries store dates as dictionaries too, so that type turns only numbers into levels.
    if table.find_type(position) == Some(DeclaredType::Category) {
        return CellRule::Levels;
    }
    let is_code = has_code_name(name) || !request.is_vertical() && names_groups(name);
    if is_code || lists(&request.categorical, name) { CellRule::Texts } else { CellRule::Open }
}

/// Returns a row's label with its weight. A weight that is no whole number is rounded up to a power of two.
fn classify_weight(table: &Table, row: usize, position: usize, target: usize) -> SchemaCell {
    let CellValue::Number(weight) = table.read_by_cell(position).get(row) else {
        return SchemaCell::Missing;
    };
    if table.cell(row, target).is_missing() {
        return SchemaCell::Missing;
    }
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it is clamped")]
    let whole = weight.ceil().clamp(1.0, WeightBounds::MOST) as u16;
    let bound = if weight.fract() == 0.0 { whole } else { whole.next_power_of_two() };
    let is_number = table.find_type(target) == Some(DeclaredType::Number);
    let label = if is_number { String::new() } else { table.spell_level(row, target) };
    SchemaCell::Weight(label, bound)
}
