//! The schema that suits a table.
//!
//! A range centres on 0, unless the values lie far from 0. `typical` is left out if the values are too few or too scattered to
//! have a firm median. A target of frequent whole numbers is read as classes, with a warning from 11 classes on;
//! `--categorical TARGET` keeps them. `--numeric` overrides both a name like `merchant_id` and a frame's type `category`.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use quorate_protocols::internal::{power_above, round_range};
use quorate_protocols::workload::{
    Column, ColumnKind, MAX_LEVELS, MAX_NAME_BYTES, Missing, Quantity, Schema,
};

use super::codes::{doubt_amounts, find_codes};
use super::far_codes::pull_in_codes;
use super::identifiers::IdentifierKind;
use super::identifiers::column::{identified_by, names_groups, reason, without_identifiers};
use crate::error::LearnError;
use crate::remark::{
    InferenceReport, OmissionCause, OmittedColumn, Remark, RemarkKind, into_texts,
};
use crate::rows::positive::choose_positive;
use crate::table::usual_spellings::find_unexported_spelling;
use crate::table::words::{keep_spellings, spell_fraction};
use crate::table::{
    Cell, CellValue, ColumnNumbers, DeclaredType, DerivedTimes, LevelIndex, SECONDS_SUFFIX, Table,
    TimePart, canonical, folded, is_missing, name_key, natural_order, one_line, shorten_number,
};

/// Columns that are never features: the entity key and the cross-validation fold.
pub const RESERVED: [&str; 2] = ["id", "fold"];

/// What pandas calls an index without a name in a file; it never shows it as a column.
pub(super) const HIDDEN_INDEX: &str = "__index_level_";

/// What R, databases and libraries of tables call the numbers of the rows, as [`name_key`] has it.
const ROW_NUMBERS: [&str; 9] =
    ["row.names", "rownames", "rowid", "rowindex", "rowno", "rownr", "rownum", "rownumber", "...1"];

/// Most levels that inference keeps per category for a local or a vertical job; rarer ones fall
/// under "other".
pub const INFERRED_LEVELS: usize = 128;

/// Most classes that inference accepts.
pub const INFERRED_CLASSES: usize = 64;

/// Fewest rows behind a level of a category that a party sends to others.
pub const SENT_LEVEL_ROWS: usize = 20;

/// Fewest rows behind a class that a party sends to others, where the target has more than two.
pub(crate) const SENT_CLASS_ROWS: usize = 10;

/// What the reader of a file knows beyond its bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Hints {
    /// Columns that hold codes, not amounts.
    pub categorical: Vec<String>,
    /// Columns to leave out.
    pub ignored: Vec<String>,
}

impl Hints {
    /// The hints of the named data sets; none for any other name.
    #[must_use]
    pub fn named(name: &str) -> Self {
        let list = |names: &[&str]| names.iter().map(|&name| name.to_owned()).collect();
        match name {
            "credit_default" => {
                let categorical = list(&["sex", "education", "marriage"]);
                Self { categorical, ignored: Vec::new() }
            }
            "adult" => Self { categorical: Vec::new(), ignored: list(&["fnlwgt"]) },
            _ => Self::default(),
        }
    }
}

/// A schema and what its author should know of it.
#[derive(Clone, Debug, PartialEq)]
pub struct Inferred {
    /// The schema.
    pub schema: Schema,
    /// Columns that are no features.
    pub left_out: Vec<LeftOut>,
    /// What was assumed, as sentences that name the column.
    pub notes: Vec<String>,
}

/// The features of a table.
#[derive(Clone, Debug, PartialEq)]
pub struct InferredColumns {
    /// Their columns.
    pub columns: Vec<Column>,
    /// Columns that are none.
    pub left_out: Vec<LeftOut>,
    /// What was assumed, as sentences that name the column.
    pub notes: Vec<String>,
}

/// A column that is no feature.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeftOut {
    /// Its name.
    pub column: String,
    /// Why.
    pub why: String,
}

/// Returns a report as released functions return it.
pub(crate) fn into_released(report: InferenceReport) -> (Vec<LeftOut>, Vec<String>) {
    let convert = |OmittedColumn { column, why, .. }| LeftOut { column, why };
    (report.omitted.into_iter().map(convert).collect(), into_texts(report.remarks))
}

impl Inferred {
    fn new(schema: Schema, report: InferenceReport) -> Self {
        let (left_out, notes) = into_released(report);
        Self { schema, left_out, notes }
    }
}

impl InferredColumns {
    fn new(columns: Vec<Column>, report: InferenceReport) -> Self {
        let (left_out, notes) = into_released(report);
        Self { columns, left_out, notes }
    }
}

/// Why a column is no feature: the cause, and the same in words.
pub(super) type Omission = (OmissionCause, String);

/// What is said of a number's range.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RangeRequest {
    /// As close as the data: mean and extremes.
    Close,
    /// Wide and round, and no rare level. One row can still decide it.
    Sent,
}

/// What is asked of inference.
#[derive(Clone, Copy)]
struct InferenceRequest<'a> {
    hints: &'a Hints,
    range: RangeRequest,
    /// Whether rows may lack the target.
    gaps: bool,
    /// Columns that identify nobody, whatever they look like.
    kept: &'a [String],
    most_levels: usize,
}

impl<'a> InferenceRequest<'a> {
    const fn new(hints: &'a Hints, range: RangeRequest, kept: &'a [String]) -> Self {
        Self { hints, range, gaps: false, kept, most_levels: INFERRED_LEVELS }
    }
}

/// Infers the schema of `table` for predicting `target`.
///
/// A column of numbers has a range centred at its mean that reaches its extremes, but at most 1024
/// standard deviations; missing ones count as its centre. A column of texts is a category, its
/// levels the [`INFERRED_LEVELS`] most frequent. Running numbers, dates, names and free texts are
/// left out, and so are [`RESERVED`] columns. Classes are in natural order, but of two the one to
/// find comes last, which [`choose_positive`] decides.
///
/// # Errors
/// [`LearnError::Data`] naming the column when the target is missing, has one value or too many, or
/// when a column of numbers has a cell that is none.
pub fn infer(table: &Table, target: &str, hints: &Hints) -> Result<Inferred, LearnError> {
    let request = InferenceRequest::new(hints, RangeRequest::Close, &[]);
    infer_within(table, target, request).map(|(schema, report)| Inferred::new(schema, report))
}

/// As [`infer`], for a schema that leaves the party: ranges are wide and round, missing numbers are
/// marked, and levels of fewer than [`SENT_LEVEL_ROWS`] rows are left out. So are classes of fewer
/// than 10 rows, which other parties may know; but of a target with two values both are told, as
/// that a bank has some fraud is no news. Columns, levels and classes that look like
/// [identifiers](super::identifiers::IdentifierKind) are left out as well. `gaps` is for vertical
/// jobs, which score the rows without a label; other jobs get as many levels as they allow. A
/// column with times of day gives the numeric columns `COLUMN.hour` and `COLUMN.weekday`.
///
/// # Errors
/// As [`infer`], and when no class has rows enough to be told.
pub fn infer_to_send(
    table: &Table,
    target: &str,
    hints: &Hints,
    gaps: bool,
) -> Result<Inferred, LearnError> {
    infer_to_send_keeping(table, target, hints, gaps, &[])
}

/// As [`infer_to_send`], with columns to keep though they look like identifiers. Of their texts
/// those are still left out that [surely](super::identifiers::IdentifierKind::sure) are some.
///
/// # Errors
/// As [`infer_to_send`], and when there is no such column.
pub fn infer_to_send_keeping(
    table: &Table,
    target: &str,
    hints: &Hints,
    gaps: bool,
    kept: &[String],
) -> Result<Inferred, LearnError> {
    let (schema, report) = infer_sent_schema(table, target, hints, gaps, kept)?;
    Ok(Inferred::new(schema, report))
}

/// Implements [`infer_to_send_keeping`].
pub(crate) fn infer_sent_schema(
    table: &Table,
    target: &str,
    hints: &Hints,
    gaps: bool,
    kept: &[String],
) -> Result<(Schema, InferenceReport), LearnError> {
    // A vertical batch needs several rows for each level.
    let most_levels = if gaps { INFERRED_LEVELS } else { MAX_LEVELS };
    let request = InferenceRequest::new(hints, RangeRequest::Sent, kept);
    infer_within(table, target, InferenceRequest { gaps, most_levels, ..request })
}

/// The schema alone of [`infer`].
///
/// # Errors
/// As [`infer`].
pub fn infer_schema(table: &Table, target: &str, hints: &Hints) -> Result<Schema, LearnError> {
    Ok(infer(table, target, hints)?.schema)
}

/// The feature columns of `table` for predicting `target`, whatever that holds: as [`infer_schema`]
/// finds them.
///
/// # Errors
/// [`LearnError::Data`] when there is none, a hint names no column, or a column of numbers has a
/// cell that is none.
pub fn infer_columns(
    table: &Table,
    target: &str,
    hints: &Hints,
) -> Result<Vec<Column>, LearnError> {
    Ok(infer_features(table, Some(target), hints, false)?.columns)
}

/// The feature columns of a table, what was left out of them, and notes; `sent` ones as
/// [`infer_to_send`] has them.
///
/// # Errors
/// As [`infer_columns`].
pub fn infer_features(
    table: &Table,
    target: Option<&str>,
    hints: &Hints,
    sent: bool,
) -> Result<InferredColumns, LearnError> {
    let range = if sent { RangeRequest::Sent } else { RangeRequest::Close };
    let (columns, report) =
        features_within(table, target, InferenceRequest::new(hints, range, &[]))?;
    Ok(InferredColumns::new(columns, report))
}

/// As [`infer_features`] of a schema that is sent, with columns to keep as
/// [`infer_to_send_keeping`] has them.
///
/// # Errors
/// As [`infer_to_send_keeping`].
pub fn infer_features_keeping(
    table: &Table,
    target: Option<&str>,
    hints: &Hints,
    kept: &[String],
) -> Result<InferredColumns, LearnError> {
    let (columns, report) = infer_sent_columns(table, target, hints, kept, INFERRED_LEVELS)?;
    Ok(InferredColumns::new(columns, report))
}

/// Implements [`infer_features_keeping`], with at most `most_levels` in a category.
pub(crate) fn infer_sent_columns(
    table: &Table,
    target: Option<&str>,
    hints: &Hints,
    kept: &[String],
    most_levels: usize,
) -> Result<(Vec<Column>, InferenceReport), LearnError> {
    let request = InferenceRequest::new(hints, RangeRequest::Sent, kept);
    features_within(table, target, InferenceRequest { most_levels, ..request })
}

fn features_within(
    table: &Table,
    target: Option<&str>,
    request: InferenceRequest<'_>,
) -> Result<(Vec<Column>, InferenceReport), LearnError> {
    let InferenceRequest { hints, range, kept, most_levels, .. } = request;
    let sent = range == RangeRequest::Sent;
    let target = target.map(|name| table.position(name)).transpose()?;
    let listed = |list: &[String]| {
        list.iter().map(|name| table.position(name)).collect::<Result<BTreeSet<_>, LearnError>>()
    };
    let categorical = listed(&hints.categorical)?;
    let (mut ignored, mut ignored_parts) = (BTreeSet::new(), Vec::new());
    for name in &hints.ignored {
        if table.is_repeated(name) {
            continue;
        }
        match table.locate(name)? {
            (position, Some(part)) => ignored_parts.push((position, part)),
            (position, None) => drop(ignored.insert(position)),
        }
    }
    let search = RangeSearch { table, target, range, kept: listed(kept)?, most_levels };
    let (mut columns, mut left_out, mut notes) = (Vec::new(), Vec::new(), Vec::new());
    for (position, name) in table.header().iter().enumerate() {
        let omit = |(cause, why): Omission| OmittedColumn { column: name.clone(), cause, why };
        let reserved = RESERVED.contains(&name.to_lowercase().as_str()) || name.is_empty();
        if sent && reserved && !name.is_empty() && !ignored.contains(&position) {
            left_out.push(omit((OmissionCause::RowKey, "it identifies the rows".to_owned())));
        }
        if Some(position) == target || reserved || ignored.contains(&position) {
            continue;
        }
        if table.is_repeated(name) {
            let is_ignored = hints.ignored.iter().any(|other| name_key(other) == name_key(name));
            let omitted =
                omit((OmissionCause::UnfitName, "its name appears twice; rename one".to_owned()));
            if !is_ignored && !left_out.contains(&omitted) {
                left_out.push(omitted);
            }
            continue;
        }
        // Durations count by their seconds, unless the owner has left them out.
        let durations = name.strip_suffix(SECONDS_SUFFIX).and_then(|own| table.position(own).ok());
        if durations.is_some_and(|own| Some(own) == target || ignored.contains(&own))
            || table.position(&format!("{name}{SECONDS_SUFFIX}")).is_ok()
        {
            continue;
        }
        if sent && !categorical.contains(&position) {
            let parts = derivable_parts(table, position, &ignored_parts);
            if !parts.is_empty() {
                match derive_columns(table, position, &parts, &mut notes) {
                    Ok(derived) => columns.extend(derived),
                    Err(omission) => left_out.push(omit(omission)),
                }
                continue;
            }
        }
        let is_category = categorical.contains(&position)
            || table.find_declared(position) == Some(DeclaredType::Category)
                && !table.header()[position].starts_with(HIDDEN_INDEX);
        match search.kind(position, is_category, &mut notes)? {
            Ok(kind) => columns.push(Column { name: name.clone(), kind }),
            Err(omission) => left_out.push(omit(omission)),
        }
    }
    // A schema file keeps its categories until a job is made of it.
    if !sent {
        columns.iter_mut().for_each(keep_spellings);
    }
    if columns.is_empty() {
        let why: Vec<String> = left_out
            .iter()
            .take(5)
            .map(|out| format!("; {} is left out: {}", out.column, out.why))
            .collect();
        return Err(LearnError::Data(format!("no column can serve as a feature{}", why.concat())));
    }
    Ok((columns, InferenceReport { omitted: left_out, remarks: notes }))
}

/// Returns the parts that inference derives from a column. There are none unless the column has
/// times of day or durations.
fn derivable_parts(table: &Table, position: usize, ignored: &[(usize, TimePart)]) -> Vec<TimePart> {
    let source = &table.header()[position];
    let parts: &[TimePart] = match table.has_dates(position) {
        _ if source.starts_with(HIDDEN_INDEX) || IdentifierKind::sure(source).is_some() => &[],
        true if table.has_times_of_day(position, SENT_LEVEL_ROWS) => &TimePart::OF_TIMESTAMPS,
        false if table.has_durations(position) => &[TimePart::Seconds],
        false if table.has_only_times(position) => &[TimePart::Hour],
        _ => &[],
    };
    let is_wanted = |part: &TimePart| {
        let name = part.name(source);
        !ignored.contains(&(position, *part))
            && name.len() <= MAX_NAME_BYTES
            && table.position(&name).is_err()
    };
    parts.iter().copied().filter(is_wanted).collect()
}

/// Returns the columns for these parts of a column of timestamps, and adds a note about them.
fn derive_columns(
    table: &Table,
    position: usize,
    parts: &[TimePart],
    notes: &mut Vec<Remark>,
) -> Result<Vec<Column>, Omission> {
    const OPEN_ORDER: &str = "its dates give no hour or weekday, because the order of day and month is unknown or varies; \
                              write all in one order, and pass --dates day-first or --dates month-first";
    const UNREADABLE: &str = "its dates give no hour or weekday, because some are invalid or have an ambiguous time zone; \
                              correct them, and replace zone abbreviations with offsets from UTC, such as +05:30";
    let source = &table.header()[position];
    if parts == [TimePart::Seconds] {
        return derive_seconds(table, position, notes).map(|column| vec![column]);
    }
    let mut gaps = Vec::new();
    let mut unreadable = 0;
    for part in parts {
        let times = DerivedTimes::new(table, position, *part)
            .map_err(|_| (OmissionCause::OpenDateOrder, OPEN_ORDER.to_owned()))?;
        let mut missing = 0;
        let mut faults = 0;
        for value in (0..table.rows()).map(|row| times.get(row)) {
            faults += usize::from(value.is_err());
            missing += usize::from(!matches!(value, Ok(Some(_))));
        }
        gaps.push(missing);
        unreadable = unreadable.max(faults);
    }
    // Other parties see the schema, so it must not show a few unusual rows.
    if unreadable >= SENT_LEVEL_ROWS {
        return Err((OmissionCause::InvalidTimes, UNREADABLE.to_owned()));
    }
    if unreadable > 0 {
        let what = format!(
            "{unreadable} timestamps are invalid or have an ambiguous time zone; correct them"
        );
        notes.push(Remark::of_column(RemarkKind::InvalidTimes, source, &what));
    }
    let column = |(part, gaps): (&TimePart, usize)| Column {
        name: part.name(source),
        kind: part.kind(gaps >= SENT_LEVEL_ROWS),
    };
    let columns: Vec<Column> = parts.iter().zip(gaps).map(column).collect();
    let names: Vec<&str> = columns.iter().map(|column| column.name.as_str()).collect();
    if !table.has_dates(position) {
        let names = names.concat();
        notes.push(Remark::warning(format!(
            "column {source} holds times of day, from which the schema derives {names}"
        )));
        return Ok(columns);
    }
    let zone = if table.has_local_times(position) {
        "Times with no zone are used as written, unless the schema file declares their zone (`zones`)"
    } else {
        "Times are converted to UTC"
    };
    notes.push(Remark::warning(format!(
        "column {source} holds dates with times of day, from which the schema derives {}. {zone}",
        names.join(" and ")
    )));
    Ok(columns)
}

/// Returns the column with the seconds of a column of durations, and adds a note about it.
fn derive_seconds(
    table: &Table,
    position: usize,
    notes: &mut Vec<Remark>,
) -> Result<Column, Omission> {
    let source = &table.header()[position];
    let unreadable = |error: LearnError| (OmissionCause::InvalidTimes, error.to_string());
    let durations = DerivedTimes::new(table, position, TimePart::Seconds).map_err(unreadable)?;
    let seconds = Vec::from_iter((0..table.rows()).filter_map(|row| durations.get(row).ok()?));
    let has_gaps = table.rows() - seconds.len() >= SENT_LEVEL_ROWS;
    let (offset, scale_log2) = find_sent_range(seconds);
    let kind = match has_gaps {
        true => ColumnKind::Measure {
            of: Quantity::Number,
            offset,
            scale_log2,
            missing: Missing::Marked,
        },
        false => ColumnKind::Numeric { offset, scale_log2 },
    };
    let name = TimePart::Seconds.name(source);
    notes.push(Remark::note(format!(
        "column {source} holds durations, from which the schema derives {name}; 3:29 is 209 seconds"
    )));
    Ok(Column { name, kind })
}

fn infer_within(
    table: &Table,
    target: &str,
    request: InferenceRequest<'_>,
) -> Result<(Schema, InferenceReport), LearnError> {
    let InferenceRequest { range, gaps, kept, .. } = request;
    let position = table.position(target)?;
    // A dash among numbers is no value, and among texts may be one.
    let shown = table.evidence(position);
    let numbers = table.numbers(position).ok().filter(|_| shown.numbers > 0 && shown.others == 0);
    let is_gap = |row: &usize| {
        table.cell(*row, position).is_missing()
            || numbers.is_some_and(|numbers| matches!(numbers.get(*row), CellValue::Missing))
    };
    // Cases are found weeks later: rows without a label are usual in a party's file, and no
    // training counts them.
    if let Some(row) = (0..table.rows()).find(is_gap).filter(|_| range == RangeRequest::Close) {
        let what = "is not a value of the target; fill it in or drop the row";
        return Err(table.at(row, position, what));
    }
    let labelled: Vec<usize> = (0..table.rows()).filter(|row| !is_gap(row)).collect();
    if labelled.is_empty() {
        return Err(LearnError::Data(format!(
            "no row has a value of the target {target:?}; infer the schema from a table with some labels"
        )));
    }
    let (mut rare, mut notes) = (Vec::new(), Vec::new());
    if !gaps {
        notes.extend(describe_unlabelled(table, target, table.rows() - labelled.len()));
    }
    let mut spellings = Spellings::of(table, position, labelled, |_| None);
    if range == RangeRequest::Sent {
        if spellings.0.len() != 2 {
            rare = spellings.0.extract_if(.., |(_, rows)| *rows < SENT_CLASS_ROWS).collect();
        }
        let keeps = kept.iter().any(|name| table.position(name).is_ok_and(|kept| kept == position));
        let removed = without_identifiers(target, &mut spellings.0, keeps);
        for (what, classes) in removed {
            let what = format!("{classes} values of the target {target} look like {what}");
            if spellings.0.is_empty() {
                return Err(LearnError::Data(format!(
                    "{what}, which a schema must not list; choose a target column that contains groups"
                )));
            }
            notes.push(Remark::warning(format!(
                "{what} and are not classes. Rows with them count as the first class in vertical \
                 jobs, and do not count in other jobs"
            )));
        }
    }
    let least = if range == RangeRequest::Sent { 1 } else { 2 };
    if !(least..=INFERRED_CLASSES).contains(&spellings.0.len()) {
        let found = spellings.0.len() + rare.len();
        let why = if spellings.0.is_empty() {
            format!(
                "none of its {found} distinct values occurs in at least {SENT_CLASS_ROWS} rows, and rarer values are not \
                 disclosed"
            )
        } else {
            format!(
                "it has {found} distinct values, but {least} to {INFERRED_CLASSES} classes are needed"
            )
        };
        return Err(LearnError::Data(format!(
            "target {target:?} has no classes: {why}. Choose a column with few values, or for a regression one with \
             numbers; in a vertical job, ignore a numeric target here, and set its range in the job file"
        )));
    }
    spellings.0.sort_by(|(a, _), (b, _)| natural_order(a, b));
    let (mut classes, rows): (Vec<String>, Vec<usize>) = spellings.0.into_iter().unzip();
    choose_positive(&mut classes, None, &rows)?;
    let (columns, InferenceReport { omitted, remarks }) =
        features_within(table, Some(target), request)?;
    notes.extend(describe_merged(table, position, &LevelIndex::new(&classes)));
    notes.extend(remarks);
    notes.extend(rare.iter().map(|(class, rows)| {
        Remark::warning(format!(
            "class {class:?} has only {rows} rows in this table, so it is not disclosed; another \
             party's schema file must list it"
        ))
    }));
    let target = table.header()[position].clone();
    Ok((Schema { columns, target, classes }, InferenceReport { omitted, remarks: notes }))
}

/// Returns a warning if a column has several texts for one of the levels in an `index`.
fn describe_merged(table: &Table, position: usize, index: &LevelIndex) -> Option<Remark> {
    let mut spellings = HashMap::new();
    let mut seen = HashSet::new();
    let [first, second] = (0..table.rows()).find_map(|row| {
        let cell = table.cell(row, position);
        let Cell::Text(text) = cell else { return None };
        let level = (seen.insert(text) && !cell.is_missing()).then(|| index.find(cell))??;
        Some([spellings.insert(level, text)?, text])
    })?;
    let what = format!(
        "{first:?} and {second:?} count as one value. If they differ, change one of them by more than its case or format"
    );
    Some(Remark::of_column(RemarkKind::MergedLevels, &table.header()[position], &what))
}

/// Returns a note about so many rows without a label, if there are any.
pub(crate) fn describe_unlabelled(table: &Table, target: &str, rows: usize) -> Option<Remark> {
    let all = table.rows();
    (rows > 0)
        .then(|| format!("{rows} of {all} rows have no {target} yet and are not used for training"))
        .map(Remark::warning)
}

/// The distinct values of a column with their rows, each in its most frequent spelling.
pub(super) struct Spellings(pub(super) Vec<(String, usize)>);

impl Spellings {
    /// `keep` returns the spelling of a text that must not be shortened.
    fn of(
        table: &Table,
        column: usize,
        rows: impl IntoIterator<Item = usize>,
        keep: fn(&str) -> Option<String>,
    ) -> Self {
        let mut written: HashMap<String, usize> = HashMap::new();
        for row in rows {
            match table.cell(row, column) {
                cell if cell.is_missing() => {}
                Cell::Empty => {}
                Cell::Text(text) => match written.get_mut(text) {
                    Some(count) => *count += 1,
                    None => drop(written.insert(text.to_owned(), 1)),
                },
                Cell::Number(_) => *written.entry(table.spell(row, column)).or_insert(0) += 1,
            }
        }
        Self::merge(written, keep)
    }

    /// Merges the `written` texts that mean the same.
    pub(super) fn merge(written: HashMap<String, usize>, keep: fn(&str) -> Option<String>) -> Self {
        let mut alike: BTreeMap<String, BTreeMap<String, usize>> = BTreeMap::new();
        let is_boolean = crate::table::are_truths(written.keys().map(String::as_str));
        let written: Vec<_> =
            written.into_iter().map(|(text, rows)| (folded(&text), text, rows)).collect();
        // The parts of one table may spell a truth value both ways.
        let has_digits = written.iter().any(|(key, ..)| key == "0" || key == "1");
        for (key, text, rows) in written {
            if let Some(kept) = keep(&text) {
                *alike.entry(kept.clone()).or_default().entry(kept).or_insert(0) += rows;
                continue;
            }
            // As files with types have it; spreadsheets write `TRUE`, and PostgreSQL `t`.
            let truth = crate::table::parse_truth(&key).filter(|_| is_boolean || key.len() > 1);
            let shown = match (truth, &*one_line(&text)) {
                (Some(truth), _) if has_digits => u8::from(truth).to_string(),
                (Some(truth), _) => truth.to_string(),
                // Control characters must not become the level of missing values.
                (None, "") => text.clone(),
                (None, line) => shorten_number(line).unwrap_or_else(|| canonical(line)),
            };
            let texts = alike.entry(if truth.is_some() { shown.clone() } else { key }).or_default();
            *texts.entry(shown).or_insert(0) += rows;
        }
        let one = |texts: BTreeMap<String, usize>| {
            let rows = texts.values().sum();
            // Of equally frequent spellings the first.
            let most = texts.values().copied().max();
            let text = texts.into_iter().find(|(_, rows)| Some(*rows) == most);
            text.map(|(text, _)| (text, rows))
        };
        Self(alike.into_values().filter_map(one).collect())
    }
}

struct RangeSearch<'a> {
    table: &'a Table,
    target: Option<usize>,
    range: RangeRequest,
    /// Columns that identify nobody, whatever they look like.
    kept: BTreeSet<usize>,
    most_levels: usize,
}

impl RangeSearch<'_> {
    /// The kind of a column, or why it is no feature.
    fn kind(
        &self,
        position: usize,
        categorical: bool,
        notes: &mut Vec<Remark>,
    ) -> Result<Result<ColumnKind, Omission>, LearnError> {
        let table = self.table;
        if table.header()[position].len() > MAX_NAME_BYTES {
            let why = format!("its name has over {MAX_NAME_BYTES} bytes; shorten it");
            return Ok(Err((OmissionCause::UnfitName, why)));
        }
        if !categorical && table.header()[position].starts_with(HIDDEN_INDEX) {
            return Ok(Err((OmissionCause::RowKey, "it is the pandas row index".to_owned())));
        }
        let shown = table.evidence(position);
        let (numbers, others, rows) = (shown.numbers, shown.others, table.rows());
        if numbers + others == 0 {
            return Ok(Err((OmissionCause::Empty, "it is empty".to_owned())));
        }
        if !categorical && table.has_dates(position) {
            let why = "it holds dates; a schema can use them as `measure` of days or as `weekday`. If they have times of day, a \
                       numeric column named `COLUMN.hour` reads the hour";
            return Ok(Err((OmissionCause::Dates, why.to_owned())));
        }
        if self.range == RangeRequest::Sent
            && let Some(found) = IdentifierKind::sure(&table.header()[position])
        {
            let why =
                format!("its name is {found}, which a schema must not contain; rename the column");
            return Ok(Err((OmissionCause::UnfitName, why)));
        }
        let is_kept = self.kept.contains(&position);
        if self.range == RangeRequest::Sent
            && !is_kept
            && let Some(found) = identified_by(table, position)
        {
            return Ok(Err((OmissionCause::Identifiers, reason(found, table, position))));
        }
        let is_code = self.most_levels > INFERRED_LEVELS && names_groups(&table.header()[position]);
        let is_number = table.find_declared(position) == Some(DeclaredType::Number);
        let is_category = categorical || is_code || !self.is_numeric(position, numbers, others);
        let is_open = !is_number && !is_category && self.range == RangeRequest::Sent;
        let codes = is_open.then(|| find_codes(table, position)).flatten();
        if !is_number && (is_category || codes.is_some()) {
            notes.extend(codes);
            notes.extend(self.words_for_nothing(position));
            return Ok(self.category(position, notes));
        }
        if let Some(row) = shown.first_other {
            let what = "is not a number, unlike most of the column; correct it, empty the cell, or declare the column a category \
                        (--categorical)";
            return Err(table.at(row, position, what));
        }
        let column = table.numbers(position)?;
        let may_be_times = self.range == RangeRequest::Sent && !is_kept && !is_number;
        if may_be_times && crate::table::window::read_unix_days(table, position).is_some() {
            let why = "it seems to hold times since 1970, which later rows exceed; if it holds amounts, declare it numeric";
            return Ok(Err((OmissionCause::Dates, why.to_owned())));
        }
        if let Some(why) = self.running(position, &column).filter(|_| !is_kept && !is_number) {
            return Ok(Err((OmissionCause::RowKey, why.to_owned())));
        }
        notes.extend(is_open.then(|| doubt_amounts(table, position)).flatten());
        let mut values = list_numbers(table, &column);
        if let Some(what) = pull_in_codes(&mut values) {
            notes.push(Remark::of_column(RemarkKind::Other, &table.header()[position], &what));
        }
        let (offset, scale_log2) = find_range(values, self.range);
        let Some(first) = shown.first_missing else {
            return Ok(Ok(ColumnKind::Numeric { offset, scale_log2 }));
        };
        let (missing, counts) = match self.range {
            RangeRequest::Close => (Missing::Centre, "counts as the centre of the range"),
            RangeRequest::Sent => (Missing::Marked, "the model handles as a missing value"),
        };
        let what = format!(
            "{} of {rows} rows have no number (the first: line {}), which {counts}",
            shown.missing,
            table.line(first)
        );
        notes.push(Remark::of_column(RemarkKind::MissingValues, &table.header()[position], &what));
        let of = Quantity::Number;
        Ok(Ok(ColumnKind::Measure { of, offset, scale_log2, missing }))
    }

    /// Whether a column is one of numbers, perhaps with a few cells that are wrong. Codes have few
    /// different numbers, and letters among them belong there.
    fn is_numeric(&self, position: usize, numbers: usize, others: usize) -> bool {
        if others == 0 || numbers == 0 {
            return numbers > 0;
        }
        let Ok(column) = self.table.numbers(position) else { return true };
        let mut seen: Vec<f64> = Vec::new();
        for row in 0..self.table.rows() {
            if let CellValue::Number(value) = column.get(row)
                && !seen.contains(&value)
            {
                seen.push(value);
                if seen.len() > 8 {
                    return others <= numbers;
                }
            }
        }
        others * 20 <= numbers
    }

    /// What to tell of words such as `none` among texts: they may be meant as levels.
    fn words_for_nothing(&self, position: usize) -> Option<Remark> {
        let is_word = |row: &usize| match self.table.cell(*row, position) {
            Cell::Text(text) => is_missing(text),
            _ => false,
        };
        let mut rows = (0..self.table.rows()).filter(is_word);
        let first = rows.next()?;
        let what = format!(
            "{:?} counts as missing in {} rows; if it is a real category, rename it",
            self.table.text(first, position),
            1 + rows.count()
        );
        Some(Remark::of_column(RemarkKind::WordForNothing, &self.table.header()[position], &what))
    }

    fn category(&self, position: usize, notes: &mut Vec<Remark>) -> Result<ColumnKind, Omission> {
        let spellings = Spellings::of(self.table, position, 0..self.table.rows(), spell_fraction).0;
        let (distinct, rows) = (spellings.len(), self.table.rows());
        // Other parties may have other texts.
        if distinct == 1
            && self.table.evidence(position).missing == 0
            && self.range == RangeRequest::Close
        {
            return Err((OmissionCause::Constant, "every row has the same text".to_owned()));
        }
        let named = distinct == rows && rows >= 20;
        // Many merchants have a single payment, while a few have most of them.
        let tenths = if self.most_levels > INFERRED_LEVELS { 9 } else { 5 };
        if named || distinct > INFERRED_LEVELS && distinct * 10 > rows * tenths {
            let why = "it holds names or free text: nearly every row has a different value";
            return Err((OmissionCause::FreeText, why.to_owned()));
        }
        let least = if self.range == RangeRequest::Sent { SENT_LEVEL_ROWS } else { 1 };
        let (name, mut levels) = (&self.table.header()[position], spellings);
        let describe = |kind, dropped: &[(String, usize)], why: &str| {
            let (values, affected) =
                (dropped.len(), dropped.iter().map(|(_, rows)| rows).sum::<usize>());
            (values > 0).then(|| {
                let cases = self.describe_cases(position, dropped).unwrap_or_default();
                let what = format!(
                    "{values} of its {distinct} values, in {affected} of {rows} rows, are left out and \
                     count as \"other\", because {why}{cases}"
                );
                Remark::of_column(kind, name, &what)
            })
        };
        let rare: Vec<_> = levels.extract_if(.., |(_, rows)| *rows < least).collect();
        if levels.is_empty() {
            let why = format!("none of its values occurs in at least {SENT_LEVEL_ROWS} rows");
            return Err((OmissionCause::RareValues, why));
        }
        let is_unfit = |text: &str| text.len() > MAX_NAME_BYTES || text.contains(char::is_control);
        let unfit: Vec<_> = levels.extract_if(.., |(text, _)| is_unfit(text)).collect();
        let why_unfit = format!("they have over {MAX_NAME_BYTES} bytes, or control characters");
        if levels.is_empty() {
            let why = format!("its values cannot be levels, because {why_unfit}");
            return Err((OmissionCause::UnfitValues, why));
        }
        notes.extend(describe(
            RemarkKind::RareLevels,
            &rare,
            &format!("a schema discloses no value of fewer than {least} rows, unless another party lists it"),
        ));
        notes.extend(describe(RemarkKind::UnfitLevels, &unfit, &why_unfit));
        if self.range == RangeRequest::Sent {
            let removed = without_identifiers(name, &mut levels, self.kept.contains(&position));
            let told = |(what, count)| format!("{count} of its values look like {what}");
            let removed: Vec<String> = removed.into_iter().map(told).collect();
            if levels.is_empty() {
                let why = format!("{}, which a schema must not list", removed.join(", "));
                return Err((OmissionCause::Identifiers, why));
            }
            if !removed.is_empty() {
                let removed = removed.join(", ");
                let what = format!("{removed}; they are not in the schema and count as \"other\"");
                notes.push(Remark::of_column(RemarkKind::IdentifyingLevels, name, &what));
            }
        }
        levels.sort_by(|a, b| b.1.cmp(&a.1).then_with(|| natural_order(&a.0, &b.0)));
        let excess = levels.split_off(self.most_levels.min(levels.len()));
        let why = format!("only the {} most frequent values become levels", self.most_levels);
        notes.extend(describe(RemarkKind::ExcessLevels, &excess, &why));
        let mut levels: Vec<String> = levels.into_iter().map(|(text, _)| text).collect();
        levels.sort_by(|a, b| natural_order(a, b));
        let unexported = self.describe_unexported_spelling(position, &levels);
        notes.extend(
            unexported
                .or_else(|| describe_merged(self.table, position, &LevelIndex::of_codes(&levels))),
        );
        Ok(ColumnKind::Category { levels })
    }

    /// Says how many rows of the rarer of two classes have one of the `dropped` levels.
    fn describe_cases(&self, position: usize, dropped: &[(String, usize)]) -> Option<String> {
        let (table, target) = (self.table, self.target?);
        let classes = Spellings::of(table, target, 0..table.rows(), |_| None).0;
        let (class, cases) =
            classes.iter().min_by_key(|(_, rows)| *rows).filter(|_| classes.len() == 2)?;
        let rarer = LevelIndex::new(std::slice::from_ref(class));
        let levels =
            LevelIndex::of_codes(&Vec::from_iter(dropped.iter().map(|(text, _)| text.clone())));
        let is_lost = |row: &usize| {
            rarer.find(table.cell(*row, target)).is_some()
                && levels.find_in(table, *row, position).is_some()
        };
        let lost = (0..table.rows()).filter(is_lost).count();
        Some(format!(". They hold {lost} of the {cases} rows of the rarer class {class:?}"))
    }

    /// Returns a note if the table writes a level in a way that exported models do not accept.
    fn describe_unexported_spelling(&self, position: usize, levels: &[String]) -> Option<Remark> {
        let cells = (0..self.table.rows()).map(|row| self.table.cell(row, position));
        let (text, level) = find_unexported_spelling(levels, cells)?;
        let what = format!(
            "{text:?} counts as {level:?}; exported models treat the first spelling as \"other\""
        );
        Some(Remark::of_column(
            RemarkKind::UnexportedSpelling,
            &self.table.header()[position],
            &what,
        ))
    }

    /// Why a column of whole numbers names the rows instead of telling of them.
    fn running(&self, position: usize, column: &ColumnNumbers<'_>) -> Option<&'static str> {
        const WORDS: [&str; 11] = [
            "id", "nr", "no", "num", "number", "nummer", "key", "account", "konto", "iban", "uuid",
        ];
        let mut values = Vec::with_capacity(self.table.rows());
        for row in 0..self.table.rows() {
            let CellValue::Number(value) = column.get(row) else { continue };
            if value.fract() != 0.0 {
                return None;
            }
            values.push(value);
        }
        // Rows that were sorted by the target have numbers that tell it, and those of joined tables
        // occur twice.
        if names_row_numbers(&self.table.header()[position]) {
            return Some("it contains row numbers");
        }
        let key = name_key(&self.table.header()[position]);
        let key = key.as_str();
        let rising = values.is_sorted_by(|a, b| a < b) || values.is_sorted_by(|a, b| a > b);
        values.sort_by(f64::total_cmp);
        let distinct = values.windows(2).all(|pair| pair[0] != pair[1]);
        if values.len() < 10 || !distinct {
            return None;
        }
        let reach = values.last().zip(values.first()).map_or(0.0, |(last, first)| last - first);
        if rising && reach < 2.0 * values.len() as f64 {
            return Some("it is a sequence number");
        }
        // These may be other columns as well.
        if matches!(key, "index" | "level0" | "row" | "rn" | "#")
            || matches!(key, "x" | "v1") && reach < 2.0 * values.len() as f64
        {
            return Some("it contains row numbers");
        }
        let name = folded(&self.table.header()[position]);
        let mut words = name.split(|c: char| !c.is_alphanumeric());
        let named = words.any(|word| WORDS.contains(&word))
            || ["_id", "number", "nummer"].iter().any(|end| name.ends_with(end));
        named.then_some("it identifies the rows: each row has a different number")
    }
}

/// Returns whether programs give this name to the numbers of the rows.
pub(super) fn names_row_numbers(name: &str) -> bool {
    let key = name_key(name);
    // `ROW_NUMBER() OVER (...)`
    let key = key.split_once("()").map_or(key.as_str(), |(function, _)| function);
    key.starts_with("unnamed:0") || ROW_NUMBERS.contains(&key)
}

/// Returns the numbers of a column, without the missing ones.
pub(crate) fn list_numbers(table: &Table, column: &ColumnNumbers<'_>) -> Vec<f64> {
    let number = |row| match column.get(row) {
        CellValue::Number(value) => Some(value),
        _ => None,
    };
    (0..table.rows()).filter_map(number).collect()
}

/// Returns a range of some values that a party may send.
pub(crate) fn find_sent_range(values: Vec<f64>) -> (f64, i16) {
    find_range(values, RangeRequest::Sent)
}

/// Returns the centre and the half width, as a power of two, of the range of some values.
fn find_range(mut values: Vec<f64>, range: RangeRequest) -> (f64, i16) {
    let (mut offset, mut reach, _) = spread(&values);
    // One value far off must not flatten all others to the same code: what lies beyond 1024
    // standard deviations of the middle 98 % is clipped.
    values.sort_by(f64::total_cmp);
    let cut = (values.len() / 100).max(usize::from(values.len() >= 8));
    let (centre, _, deviation) = spread(&values[cut..values.len() - cut]);
    if deviation > 0.0 && reach > 1024.0 * deviation {
        (offset, reach) = (centre, 1024.0 * deviation);
    }
    match range {
        RangeRequest::Close => (offset, power_above(reach)),
        RangeRequest::Sent => round_range(offset - reach, offset + reach),
    }
}

/// Mean, largest distance from it, and standard deviation.
fn spread(values: &[f64]) -> (f64, f64, f64) {
    let rows = values.len() as f64;
    // Divided first, so that the sum of huge values stays finite.
    let mean: f64 = values.iter().map(|x| x / rows).sum();
    let reach = values.iter().map(|x| (x - mean).abs()).fold(0.0, f64::max);
    let relative = |x: &f64| if reach > 0.0 { (x - mean).abs() / reach } else { 0.0 };
    let variance: f64 = values.iter().map(|x| relative(x) * relative(x) / rows).sum();
    (mean, reach, reach * variance.sqrt())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_of_rows_are_no_features() {
        // Sorted by the target: the number of a row tells it.
        let row = |row: usize| 2 * (row * 7 % 20) + usize::from(row < 10);
        let left_out = |name: &str, number: fn(usize) -> usize| {
            let rows: String = (0..20)
                .map(|at| {
                    format!("{},{}.5,{}\n", number(row(at)), at * 3 % 7, usize::from(at < 10))
                })
                .collect();
            let table = Table::parse(format!("{name},amount,late\n{rows}").as_bytes()).unwrap();
            let schema = infer(&table, "late", &Hints::default()).unwrap().schema;
            schema.columns.iter().all(|column| column.name == "amount")
        };
        for name in [
            "",
            "__index_level_0__",
            "Unnamed: 0",
            "Unnamed: 0.1",
            "row.names",
            "rowid",
            "_rowid_",
            "ROW_NUMBER() OVER (ORDER BY id)",
            "...1",
            "index",
            "X",
        ] {
            assert!(left_out(name, |number| number), "{name}");
        }
        // Joined tables have each number several times.
        assert!(left_out("Unnamed: 0", |number| number % 10));
        for name in ["index", "X", "age"] {
            assert!(!left_out(name, |number| number % 10), "{name}");
        }
        assert!(!left_out("age", |number| number));
    }

    #[test]
    fn texts_over_several_lines_are_levels_of_one() {
        let rows: String = (0..40)
            .map(|row| format!("\"{}\",{}\n", ["New\nYork", "Rom"][row / 2 % 2], row % 2))
            .collect();
        let table = Table::parse(format!("town,late\n{rows}").as_bytes()).unwrap();
        let Inferred { schema, notes, .. } = infer(&table, "late", &Hints::default()).unwrap();
        assert!(notes.iter().any(|note| note.contains("exported models")), "{notes:?}");
        let levels = vec!["New York".to_owned(), "Rom".to_owned()];
        assert_eq!(schema.columns[0].kind, ColumnKind::Category { levels });
    }

    #[test]
    fn the_spellings_of_one_value_are_one_level() {
        for (cells, expected) in [
            ("0 1 false TRUE t", [("0", 2), ("1", 3)]),
            ("1 true 2", [("1", 2), ("2", 1)]),
            ("0E-10 0 1.000e+00", [("0", 2), ("1", 1)]),
            ("\x01 a", [("\x01", 1), ("a", 1)]),
            ("1E2 100", [("100", 1), ("1E2", 1)]),
        ] {
            let text = format!("level,other\n{},x\n", cells.replace(' ', ",x\n"));
            let table = Table::parse(text.as_bytes()).unwrap();
            let found = Spellings::of(&table, 0, 0..table.rows(), spell_fraction).0;
            assert_eq!(found, expected.map(|(text, rows)| (text.to_owned(), rows)), "{cells:?}");
        }
    }
}
