//! Schema files: what a party tells of its columns, and what several of them agree on.
//!
//! Each party writes one from its own table, without values that a single row shows, and sends it to whoever
//! creates the job. Where files contradict each other, [`agree`] says which line settles it in which file.
//! That line stays with the party, whose data are read by it.

mod released;
mod renames;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::io;
use std::path::Path;

use encoding_rs::{Encoding, UTF_8};
use quorate_protocols::workload::{Column, ColumnKind, Missing, Quantity, Schema};
use serde::{Deserialize, Serialize};

use crate::learn::LearnError;
use crate::learn::identifiers::IdentifierKind;
use crate::learn::infer::{
    Hints, InferredColumns, LeftOut, infer_features_keeping, infer_to_send_keeping, power_above,
    round_range,
};
use crate::learn::positive::{PositiveClass, choose_positive};
use crate::learn::words::{key, swap_line};
use crate::table::{OwnColumns, Table, TimePart, folded, meaning, name_key, one_line};
pub use released::{SchemaFile, agree};

/// Ranges further apart than this power of two are of different units: cents and euros are 6 or 7 apart.
const OTHER_UNIT: i16 = 5;

/// Levels up to which a category of a party may be one of the others in other words, such as `M` and `F`.
const MOST_TRANSLATED: usize = 4;

/// Texts of a list that a message shows.
const MOST_SHOWN: usize = 6;

/// Stands in a suggested line where only its reader knows the text.
const OPEN: &str = "...";

/// What a party tells of its columns; as a TOML file.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PartySchema {
    /// Name of the column to predict, if the party has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    /// Values of the target. Default: `[]`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub classes: Vec<String>,
    /// The positive class, such as `"fraud"`. Limits: one of two classes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub positive: Option<String>,
    /// Columns that identify a row, in vertical jobs. Default: `[]`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub identifiers: Vec<String>,
    /// Feature columns.
    pub columns: Vec<Column>,
    /// Feature columns to leave out of the job, for example `ignore.branch = true`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub ignore: BTreeMap<String, bool>,
    /// The job's name for each column that your table names differently, for example `rename.Betrag = "amount"`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub rename: BTreeMap<String, String>,
    /// The job's text for each of your texts, by the job's column name, for example `values.sex = { M = "male" }`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub values: BTreeMap<String, BTreeMap<String, String>>,
    /// The value of one of your units in the job's unit, by the job's column name, for example `units.amount = 0.01`.
    /// Limits: not 0.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub units: BTreeMap<String, f64>,
}

/// What keeps files from one schema.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Conflict {
    /// The column.
    pub column: String,
    /// The parties that differ from the others.
    pub parties: Vec<String>,
    /// How.
    pub what: String,
    /// What settles it: a line for the files of these parties.
    pub line: String,
}

/// A schema that several files agree on.
#[derive(Clone, Debug, PartialEq)]
pub struct AgreedSchema {
    /// The schema.
    pub schema: Schema,
    /// What their owners may want to look at, as sentences.
    pub notes: Vec<String>,
}

/// The text of a file that people write, as their editor has saved it: in UTF-8 or, with a mark at its start, in UTF-16.
///
/// # Errors
/// Failures of the file system, and what is in another encoding.
pub fn read_text(path: &Path) -> io::Result<String> {
    let bytes = std::fs::read(path)?;
    let (encoding, mark) = Encoding::for_bom(&bytes).unwrap_or((UTF_8, 0));
    let text = bytes.get(mark..).unwrap_or_default();
    let text = encoding.decode_without_bom_handling_and_without_replacement(text);
    let other =
        || io::Error::new(io::ErrorKind::InvalidData, "the file is not in UTF-8; save it as UTF-8");
    text.map(Cow::into_owned).ok_or_else(other)
}

/// Characters of a wrong line that a message shows.
const LONGEST_LINE: usize = 200;

/// Returns the error unchanged if it is short. Otherwise returns its position and both ends of its message, because TOML
/// errors quote lines, keys and values of any length.
#[must_use]
pub fn shorten_toml_error(error: toml::de::Error) -> toml::de::Error {
    const LONGEST_ERROR: usize = 2000;
    let whole = error.to_string();
    if whole.len() <= LONGEST_ERROR {
        return error;
    }
    let message = error.message().trim_end();
    let omitted = message.chars().count().saturating_sub(2 * LONGEST_LINE);
    let start: String = message.chars().take(LONGEST_LINE).collect();
    let end: String = message.chars().skip(LONGEST_LINE + omitted).collect();
    let gap = if omitted > 0 { "…" } else { "" };
    let position = whole.lines().next().filter(|line| line.starts_with("TOML parse error at"));
    let position = position.unwrap_or("TOML parse error");
    <toml::de::Error as serde::de::Error>::custom(format!("{position}\n{start}{gap}{end}"))
}

impl PartySchema {
    /// Reads a file.
    ///
    /// # Errors
    /// [`LearnError::Io`], and [`LearnError::Data`] with the line that is wrong.
    pub fn read(path: &Path) -> Result<Self, LearnError> {
        let shown = path.display();
        let text =
            read_text(path).map_err(|source| LearnError::Io { path: shown.to_string(), source })?;
        let file: Self = toml::from_str(&text).map_err(|error| {
            // It shows the line, which can be a whole model.
            let short = |line: &str| line.chars().take(LONGEST_LINE).collect::<String>();
            let why: Vec<String> =
                shorten_toml_error(error).to_string().lines().map(short).collect();
            LearnError::Data(format!("{shown} is not a schema file: {}", why.join("\n")))
        })?;
        for (column, texts) in &file.values {
            if let Some((own, _)) = texts.iter().find(|(_, job)| job.as_str() == OPEN) {
                return Err(LearnError::Data(format!(
                    "{shown}: values.{column}: write the job's text for {own:?} in place of {OPEN:?}"
                )));
            }
        }
        Ok(file)
    }

    /// What a party may tell of its table, the columns that are no features, and notes for its owner. Without a
    /// `target` there are no classes.
    ///
    /// # Errors
    /// [`LearnError::Data`] naming the column.
    pub fn infer(
        table: &Table,
        target: Option<&str>,
        identifiers: &[String],
        hints: &Hints,
    ) -> Result<(Self, Vec<LeftOut>, Vec<String>), LearnError> {
        Self::infer_keeping(table, target, identifiers, hints, &[])
    }

    /// As [`PartySchema::infer`], with columns to keep though they look as if they identified people or accounts.
    ///
    /// # Errors
    /// [`LearnError::Data`] naming the column.
    pub fn infer_keeping(
        table: &Table,
        target: Option<&str>,
        identifiers: &[String],
        hints: &Hints,
        kept: &[String],
    ) -> Result<(Self, Vec<LeftOut>, Vec<String>), LearnError> {
        for name in identifiers {
            table.position(name)?;
        }
        let hints = Hints {
            ignored: hints.ignored.iter().chain(identifiers).cloned().collect(),
            ..hints.clone()
        };
        let identifiers = identifiers.to_vec();
        let Some(target) = target else {
            let features = infer_features_keeping(table, None, &hints, kept)?;
            let InferredColumns { columns, left_out, notes } = features;
            return Ok((Self { identifiers, columns, ..Self::default() }, left_out, notes));
        };
        // Vertical jobs score the rows without a label.
        let gaps = !identifiers.is_empty();
        let inferred = infer_to_send_keeping(table, target, &hints, gaps, kept)?;
        let file = Self { identifiers, ..Self::from(inferred.schema) };
        Ok((file, inferred.left_out, inferred.notes))
    }

    /// The file with another class to find than the default.
    ///
    /// # Errors
    /// [`LearnError::Data`] when it is none of two classes.
    pub fn finding(mut self, positive: &str) -> Result<Self, LearnError> {
        let found = choose_positive(&mut self.classes, Some(positive), &[])?;
        self.positive = found.map(|found| found.class);
        Ok(self)
    }

    /// What the party's data call otherwise than the job.
    #[must_use]
    pub fn own(&self) -> OwnColumns {
        let (rename, values, units) =
            (self.rename.clone(), self.values.clone(), self.units.clone());
        OwnColumns { rename, values, units }
    }

    /// Returns the schema of a job on tables that fit this file, and which of two classes the job looks for.
    ///
    /// # Errors
    /// [`LearnError::Data`] when the file has no target, or `positive` names none of two classes.
    pub fn to_schema(&self) -> Result<(Schema, Option<PositiveClass>), LearnError> {
        let Self { target, mut classes, columns, .. } = self.adapted();
        let target = target.ok_or_else(|| {
            LearnError::Data("the schema has no target: infer it with --target COLUMN".to_owned())
        })?;
        let positive =
            choose_positive(&mut classes, self.positive_in_job(&target).as_deref(), &[])?;
        Ok((Schema { columns, target, classes }, positive))
    }

    /// The class that the file names as the one to find, as the job writes it.
    fn positive_in_job(&self, target: &str) -> Option<String> {
        let named = self.positive.as_ref()?;
        self.in_job(target, std::slice::from_ref(named)).pop()
    }

    /// The texts of a column as the job writes them.
    fn in_job(&self, column: &str, texts: &[String]) -> Vec<String> {
        let key = name_key(column);
        let values = self.values.iter().find(|(column, _)| name_key(column) == key);
        let values = values.into_iter().flat_map(|(_, values)| values);
        let values: BTreeMap<String, &String> =
            values.map(|(own, job)| (meaning(own), job)).collect();
        let mut seen = BTreeSet::new();
        let texts = texts.iter().map(|text| values.get(&meaning(text)).map_or(text, |job| *job));
        texts.filter(|text| seen.insert(*text)).cloned().collect()
    }

    /// The schema of the file alone, under the names and levels of the job.
    #[must_use]
    pub fn adapted(&self) -> Self {
        let rename: BTreeMap<String, &String> =
            self.rename.iter().map(|(own, job)| (name_key(own), job)).collect();
        // A job takes no name over several lines.
        let renamed = |name: &str| {
            let name = rename.get(&name_key(name)).map_or(name, |job| job.as_str());
            one_line(name).into_owned()
        };
        let ignored: BTreeSet<String> =
            self.ignore.iter().filter(|(_, out)| **out).map(|(name, _)| name_key(name)).collect();
        let mut columns = Vec::new();
        for column in &self.columns {
            let (mut name, kind) = (renamed(&column.name), &column.kind);
            // A derived column follows the lines about its source.
            if let Some((source, part)) = TimePart::split_inferred(column) {
                let source = renamed(source);
                if ignored.contains(&name_key(&source)) {
                    continue;
                }
                if !rename.contains_key(&name_key(&column.name)) {
                    name = part.name(&source);
                }
            }
            if ignored.contains(&name_key(&name)) {
                continue;
            }
            let kind = match kind {
                ColumnKind::Category { levels } => {
                    let mut levels = self.in_job(&name, levels);
                    levels.sort();
                    ColumnKind::Category { levels }
                }
                kind => scaled(kind, self.unit(&name).unwrap_or(1.0)),
            };
            columns.push(Column { name, kind });
        }
        let target = self.target.as_deref().map(renamed);
        let (mut classes, mut positive) = (Vec::new(), None);
        if let Some(target) = &target {
            classes = self.in_job(target, &self.classes);
            positive = self.positive_in_job(target);
            if let Ok(Some(found)) = choose_positive(&mut classes, positive.as_deref(), &[]) {
                positive = Some(found.class);
            }
        }
        let identifiers = self.identifiers.iter().map(|name| renamed(name)).collect();
        Self { target, classes, positive, identifiers, columns, ..Self::default() }
    }

    /// Whether the file says what the texts of a column are in the job.
    fn has_values(&self, name: &str) -> bool {
        let key = name_key(name);
        self.values.keys().any(|column| name_key(column) == key)
    }

    fn unit(&self, name: &str) -> Option<f64> {
        let key = name_key(name);
        self.units.iter().find(|(column, _)| name_key(column) == key).map(|(_, unit)| *unit)
    }

    /// The file as people read it, one column a line; `about` stands above it.
    #[must_use]
    pub fn text(&self, about: &[String]) -> String {
        let mut text = String::new();
        let quoted = |name: &str| toml::Value::String(name.to_owned()).to_string();
        let list =
            |names: &[String]| names.iter().map(|name| quoted(name)).collect::<Vec<_>>().join(", ");
        for line in about {
            let _ = writeln!(text, "# {}", line.replace(char::is_control, " "));
        }
        if let Some(target) = &self.target {
            let _ =
                writeln!(text, "target = {}\nclasses = [{}]", quoted(target), list(&self.classes));
        }
        if let Some(positive) = &self.positive {
            let _ = writeln!(text, "positive = {}  # the class to find", quoted(positive));
        }
        if !self.identifiers.is_empty() {
            let _ = writeln!(text, "identifiers = [{}]", list(&self.identifiers));
        }
        text += "columns = [\n";
        for Column { name, kind } in &self.columns {
            let kind = match kind {
                ColumnKind::Numeric { offset, scale_log2 } => {
                    format!("{{ numeric = {{ offset = {offset:?}, scale_log2 = {scale_log2} }} }}")
                }
                ColumnKind::Category { levels } => {
                    format!("{{ category = {{ levels = [{}] }} }}", list(levels))
                }
                ColumnKind::Measure { of, offset, scale_log2, missing } => {
                    let of = match of {
                        Quantity::Number => "number",
                        Quantity::Days => "days",
                    };
                    let missing = match missing {
                        Missing::Refused => "refused",
                        Missing::Centre => "centre",
                        Missing::Marked => "marked",
                    };
                    format!(
                        "{{ measure = {{ of = \"{of}\", offset = {offset:?}, scale_log2 = {scale_log2}, missing = \
                         \"{missing}\" }} }}"
                    )
                }
                ColumnKind::Weekday => "\"weekday\"".to_owned(),
                ColumnKind::Month { levels } => {
                    format!("{{ month = {{ levels = [{}] }} }}", list(levels))
                }
            };
            let _ = writeln!(text, "  {{ name = {}, kind = {kind} }},", quoted(name));
        }
        text += "]\n";
        text
    }
}

impl From<Schema> for PartySchema {
    fn from(schema: Schema) -> Self {
        let Schema { columns, target, classes } = schema;
        let positive = classes.last().filter(|_| classes.len() == 2).cloned();
        Self { target: Some(target), classes, positive, columns, ..Self::default() }
    }
}

/// A number's kind in units that are `unit` of the job's.
fn scaled(kind: &ColumnKind, unit: f64) -> ColumnKind {
    let mut kind = kind.clone();
    if let ColumnKind::Numeric { offset, scale_log2 }
    | ColumnKind::Measure { offset, scale_log2, .. } = &mut kind
        && unit != 1.0
    {
        let reach = 2f64.powi(i32::from(*scale_log2)) * unit.abs();
        (*offset, *scale_log2) = (*offset * unit, power_above(reach));
    }
    kind
}

/// One column at the parties that have it.
struct CommonColumn<'a> {
    name: &'a str,
    /// Positions of parties, and their kinds.
    own: Vec<(usize, &'a ColumnKind)>,
}

/// Columns that only one party has, by party and by whether they are categories. Each can be a missing one under another name.
type LoneColumns<'a, 'c> = BTreeMap<(usize, bool), Vec<&'a CommonColumn<'c>>>;

/// Joins the files of several parties: all levels, the widest ranges.
///
/// # Errors
/// What contradicts, with the lines that settle it.
pub fn agree_on(files: &[(String, PartySchema)]) -> Result<AgreedSchema, Vec<Conflict>> {
    let adapted: Vec<PartySchema> = files.iter().map(|(_, file)| file.adapted()).collect();
    let names: Vec<&str> = files.iter().map(|(name, _)| name.as_str()).collect();
    let mut join = SchemaJoin { names: &names, files, conflicts: Vec::new(), notes: Vec::new() };
    join.named_people(&adapted);
    let (target, classes) = join.target(&adapted);
    let (mut columns, mut places) = (Vec::<CommonColumn<'_>>::new(), BTreeMap::new());
    for (party, file) in adapted.iter().enumerate() {
        for Column { name, kind } in &file.columns {
            let place = *places.entry(name_key(name)).or_insert(columns.len());
            match columns.get_mut(place) {
                Some(column) => column.own.push((party, kind)),
                None => columns.push(CommonColumn { name, own: vec![(party, kind)] }),
            }
        }
    }
    columns.retain(|column| !join.leave_out_derived(column));
    let mut joined = Vec::new();
    let mut renamed: BTreeSet<&str> = BTreeSet::new();
    // Columns that most parties have set the names; of two halves that with the first party.
    let is_usual = |column: &CommonColumn<'_>| match (column.own.len() * 2).cmp(&names.len()) {
        core::cmp::Ordering::Equal => column.own.first().is_some_and(|(party, _)| *party == 0),
        more => more.is_gt(),
    };
    let mut lone = LoneColumns::new();
    for column in &columns {
        if let [(party, kind)] = column.own.as_slice() {
            lone.entry((*party, is_category(kind))).or_default().push(column);
        }
    }
    for column in &columns {
        if !is_usual(column) {
            continue;
        }
        join.lacking(column, &mut lone, &mut renamed);
        if let Some(kind) = join.kind(column) {
            joined.push(Column { name: column.name.to_owned(), kind });
        }
    }
    for column in &columns {
        if !is_usual(column) && !renamed.contains(column.name) {
            join.lonely(column);
        }
    }
    if join.conflicts.is_empty() {
        let schema = Schema { columns: joined, target, classes };
        return Ok(AgreedSchema { schema, notes: join.notes });
    }
    Err(join.conflicts)
}

struct SchemaJoin<'a> {
    names: &'a [&'a str],
    files: &'a [(String, PartySchema)],
    conflicts: Vec<Conflict>,
    notes: Vec<String>,
}

impl SchemaJoin<'_> {
    fn conflict(&mut self, column: &str, parties: &[usize], what: String, line: String) {
        let parties = parties.iter().map(|party| self.names[*party].to_owned()).collect();
        self.conflicts.push(Conflict { column: column.to_owned(), parties, what, line });
    }

    /// Columns whose texts name people or accounts, which no job may have.
    fn named_people(&mut self, files: &[PartySchema]) {
        for (party, file) in files.iter().enumerate() {
            let classes = file.target.iter().map(|target| (target, file.classes.as_slice()));
            let columns = file.columns.iter().map(|column| (&column.name, column.kind.levels()));
            for (name, texts) in classes.chain(columns) {
                if let Some(found) = texts.iter().find_map(|text| IdentifierKind::sure(text)) {
                    let what = format!(
                        "one of its values is {found}, but a job must not name people or accounts"
                    );
                    let line = match file.target.as_ref() == Some(name) {
                        true => "quorate schema infer FILE --target COLUMN".to_owned(),
                        false => ignore_line(name),
                    };
                    self.conflict(name, &[party], what, line);
                }
            }
        }
    }

    /// The target and its classes, as the first party has them.
    fn target(&mut self, files: &[PartySchema]) -> (String, Vec<String>) {
        let first =
            files.iter().find_map(|file| Some((file.target.clone()?, file.classes.clone())));
        let Some((target, classes)) = first else {
            let all: Vec<usize> = (0..files.len()).collect();
            let line = "quorate schema infer FILE --target COLUMN".to_owned();
            self.conflict("the target", &all, "no file names a column to predict".to_owned(), line);
            return (String::new(), Vec::new());
        };
        let mut classes = classes;
        for (party, file) in files.iter().enumerate() {
            match &file.target {
                Some(own) if name_key(own) == name_key(&target) => {
                    let known = keys(&classes);
                    let more = file.classes.iter().filter(|class| !known.contains(&meaning(class)));
                    let more: Vec<String> = more.cloned().collect();
                    // A party may lack a class, and of several classes have one that others lack; but where all
                    // know two, a third is another word for one of them.
                    let two = files.iter().all(|file| file.classes.len() <= 2);
                    if !more.is_empty() && (two && known.len() + more.len() > 2) {
                        let what = format!(
                            "the target has the values {} in this file, but {} in the other files",
                            file.classes.join(", "),
                            classes.join(", ")
                        );
                        let line = values_line(&target, &more, &classes);
                        self.conflict(&target, &[party], what, line);
                    } else {
                        classes.extend(more);
                    }
                }
                Some(own) => {
                    let what = format!("the target is called {own:?} in this file");
                    self.conflict(&target, &[party], what, rename_line(own, &target));
                }
                None => {
                    let what = "the file has no target".to_owned();
                    let line = format!("quorate schema infer FILE --target {target}");
                    self.conflict(&target, &[party], what, line);
                }
            }
        }
        classes.sort_by(|a, b| crate::table::natural_order(a, b));
        if classes.len() > 2 {
            self.only_there(&target, &values_of(files.iter().map(|file| file.classes.as_slice())));
        }
        self.positive(&target, &mut classes, files);
        if classes.len() < 2 && self.conflicts.is_empty() {
            let all: Vec<usize> = (0..files.len()).collect();
            let what =
                format!("the files contain only one value of the target: {}", classes.join(", "));
            let line = "# one party must have 10 rows of another class".to_owned();
            self.conflict(&target, &all, what, line);
        }
        (target, classes)
    }

    /// Puts the class to find last: the one that most files name.
    fn positive(&mut self, target: &str, classes: &mut [String], files: &[PartySchema]) {
        if classes.len() != 2 {
            return;
        }
        let is_named = |party: &usize| self.files[*party].1.positive.is_some();
        let mut voters: Vec<usize> = (0..files.len()).filter(is_named).collect();
        if voters.is_empty() {
            voters = (0..files.len()).collect();
        }
        let vote = |party: &usize| files[*party].positive.as_deref().map(folded);
        let votes: Vec<(usize, String)> =
            voters.iter().filter_map(|party| Some((*party, vote(party)?))).collect();
        let count = |class: &str| votes.iter().filter(|(_, vote)| vote == class).count();
        // Of equally many votes the first file's.
        let most = votes.iter().rev().max_by_key(|(_, vote)| count(vote));
        let Some((party, class)) = most else { return };
        match choose_positive(classes, Some(class.as_str()), &[]) {
            Ok(Some(found)) => {
                let others = votes.iter().filter(|(_, vote)| vote != class);
                let others: Vec<&str> = others.map(|(party, _)| self.names[*party]).collect();
                let mut note = found.to_string();
                if !others.is_empty() {
                    let (others, PositiveClass { class, other, .. }) = (others.join(", "), found);
                    note += &format!(
                        ", but the positive class of {others} is {other:?}. If such a party's table has the \
                         classes swapped, add this line to its schema file: {}",
                        swap_line(target, &class, &other)
                    );
                }
                self.notes.push(note);
            }
            Err(error) => {
                let line = format!("positive = {:?}", classes.last().map_or("", String::as_str));
                self.conflict(target, &[*party], error.to_string(), line);
            }
            Ok(None) => {}
        }
    }

    /// Notes the texts of a column that a single party has: they may be other words for those of the others.
    fn only_there(&mut self, column: &str, own: &[(usize, Vec<String>)]) {
        for (party, texts) in own {
            let others = own.iter().filter(|(other, _)| other != party);
            let others: BTreeSet<String> = others.flat_map(|(_, texts)| keys(texts)).collect();
            let lone: Vec<String> =
                texts.iter().filter(|text| !others.contains(&meaning(text))).cloned().collect();
            if !lone.is_empty() && !others.is_empty() {
                let (name, texts) = (self.names[*party], shown(&lone));
                self.notes.push(format!(
                    "column {column}: only {name} has {texts}. If the other parties use a different name for the \
                     same value, add a line values.{} = {{ ... }} to {name}.toml",
                    key(column)
                ));
            }
        }
    }

    /// Notes a column that is derived from timestamps and that some parties lack. Returns whether it is such a column.
    fn leave_out_derived(&mut self, column: &CommonColumn<'_>) -> bool {
        let Some((source, part)) = TimePart::split(column.name) else { return false };
        let is_derived = column.own.iter().any(|(_, kind)| part.is_inferred_kind(kind));
        let lacks = |party: &usize| column.own.iter().all(|(own, _)| own != party);
        let lacking: Vec<&str> =
            (0..self.names.len()).filter(lacks).map(|party| self.names[party]).collect();
        if !is_derived || lacking.is_empty() {
            return false;
        }
        self.notes.push(format!(
            "column {} is left out, because it is missing from the schema of {}. If such a party has times of day \
             under another name, add this line to its schema file: rename.NAME = {source:?}",
            column.name,
            lacking.join(", ")
        ));
        true
    }

    /// A column that most parties have, and some lack.
    fn lacking<'c>(
        &mut self,
        column: &CommonColumn<'c>,
        lone: &mut LoneColumns<'_, 'c>,
        renamed: &mut BTreeSet<&'c str>,
    ) {
        for party in 0..self.names.len() {
            if column.own.iter().any(|(own, _)| *own == party) {
                continue;
            }
            let what = "there is no such column".to_owned();
            let wanted = column.own.first().is_some_and(|(_, kind)| is_category(kind));
            let lone = lone.entry((party, wanted)).or_default();
            match *lone.as_slice() {
                [own] => {
                    lone.clear();
                    renamed.insert(own.name);
                    self.conflict(column.name, &[party], what, rename_line(own.name, column.name));
                    if let Some((_, kind)) = own.own.first() {
                        self.under_another_name(column, party, kind);
                    }
                }
                [_, ..] => {
                    let names: Vec<String> =
                        lone.iter().take(MOST_SHOWN + 1).map(|own| own.name.to_owned()).collect();
                    let line = format!(
                        "{}  # if the column has another name, replace {OPEN} with one of {}",
                        rename_line(OPEN, column.name),
                        shown(&names)
                    );
                    self.conflict(column.name, &[party], what, line);
                }
                [] => {
                    let line = ignore_line(column.name);
                    let having: Vec<usize> = column.own.iter().map(|(own, _)| *own).collect();
                    let what = format!("{} has no such column", self.names[party]);
                    self.conflict(column.name, &having, what, line);
                }
            }
        }
    }

    /// What else differs in a column that one party has under another name.
    fn under_another_name(&mut self, column: &CommonColumn<'_>, party: usize, kind: &ColumnKind) {
        let kinds = || column.own.iter().map(|(_, kind)| *kind);
        if let Some(scale) = scale_of(kind) {
            let usual = usual_of(kinds().filter_map(scale_of));
            if (scale - usual).abs() >= OTHER_UNIT
                && self.files[party].1.unit(column.name).is_none()
            {
                self.other_unit(column.name, party, scale, usual);
            }
        }
        let (own, others) = (levels_of([kind].into_iter()), levels_of(kinds()));
        if !own.is_empty() && keys(&own).is_disjoint(&keys(&others)) {
            self.other_values(column.name, party, &own, &others);
        }
    }

    fn other_unit(&mut self, column: &str, party: usize, scale: i16, usual: i16) {
        // The power of ten that is nearest.
        let tens = (-f64::from(scale - usual) * std::f64::consts::LOG10_2).round();
        let unit = format!("1e{tens}").parse::<f64>().unwrap_or(1.0);
        let what = format!(
            "its numbers reach 2^{scale} in this file, but 2^{usual} in the other files; check whether the units differ"
        );
        let line = format!("units.{} = {unit}  # or 1, if it is the same unit", key(column));
        self.conflict(column, &[party], what, line);
    }

    fn other_values(&mut self, column: &str, party: usize, own: &[String], others: &[String]) {
        let what = format!(
            "its values are {} in this file, but {} in the other files. Check whether these are different names \
             for the same values. A value that the other files lack stays unchanged",
            shown(own),
            shown(others)
        );
        self.conflict(column, &[party], what, values_line(column, own, others));
    }

    /// A column that few parties have.
    fn lonely(&mut self, column: &CommonColumn<'_>) {
        let having: Vec<usize> = column.own.iter().map(|(own, _)| *own).collect();
        let what = "the others have no such column".to_owned();
        self.conflict(column.name, &having, what, ignore_line(column.name));
    }

    /// The kind that holds what all parties have.
    fn kind(&mut self, column: &CommonColumn<'_>) -> Option<ColumnKind> {
        let kinds = || column.own.iter().map(|(_, kind)| *kind);
        if kinds().all(|kind| *kind == ColumnKind::Weekday) {
            return Some(ColumnKind::Weekday);
        }
        let categories: Vec<usize> = column
            .own
            .iter()
            .filter(|(_, kind)| matches!(kind, ColumnKind::Category { .. }))
            .map(|(party, _)| *party)
            .collect();
        if categories.len() == column.own.len() {
            return Some(self.levels(column));
        }
        // Beside numbers, `true` and `false` are 1 and 0.
        let are_truths = |party: &usize| {
            let own = column.own.iter().find(|(other, _)| other == party);
            let levels = own.map_or_else(Vec::new, |(_, kind)| levels_of([*kind].into_iter()));
            levels.iter().all(|level| ["0", "1"].contains(&meaning(level).as_str()))
        };
        let categories: Vec<usize> =
            categories.into_iter().filter(|party| !are_truths(party)).collect();
        if !categories.is_empty() {
            let what = "it contains text in this file, but numbers in the other files".to_owned();
            let line =
                format!("# or infer the others' files again with --categorical {}", column.name);
            self.conflict(column.name, &categories, what, line);
            return None;
        }
        self.range(column)
    }

    fn levels(&mut self, column: &CommonColumn<'_>) -> ColumnKind {
        // Parties whose levels hang together with the first one's, over others if need be.
        let own: Vec<(usize, Vec<String>)> = column
            .own
            .iter()
            .map(|(party, kind)| (*party, levels_of([*kind].into_iter())))
            .collect();
        self.only_there(column.name, &own);
        let mut all: Vec<String> = Vec::new();
        let mut apart: Vec<&(usize, Vec<String>)> = own.iter().collect();
        while !apart.is_empty() {
            let known = keys(&all);
            let near = apart.iter().position(|(_, levels)| !keys(levels).is_disjoint(&known));
            let (party, levels) = apart.remove(near.unwrap_or(0));
            let is_settled = near.is_some() || self.files[*party].1.has_values(column.name);
            if !is_settled && may_be_other_words(levels, &all) {
                self.other_values(column.name, *party, levels, &all);
                continue;
            }
            all.extend(levels.iter().filter(|level| !known.contains(&meaning(level))).cloned());
        }
        all.sort_by(|a, b| crate::table::natural_order(a, b));
        ColumnKind::Category { levels: all }
    }

    fn range(&mut self, column: &CommonColumn<'_>) -> Option<ColumnKind> {
        let of = |kind: &ColumnKind| match kind {
            ColumnKind::Numeric { offset, scale_log2 } => {
                Some((Quantity::Number, *offset, *scale_log2, Missing::Refused))
            }
            ColumnKind::Measure { of, offset, scale_log2, missing } => {
                Some((*of, *offset, *scale_log2, *missing))
            }
            _ => None,
        };
        let all: Vec<_> =
            column.own.iter().filter_map(|(party, kind)| Some((*party, of(kind)?))).collect();
        let (first, (quantity, ..)) = all.first().copied()?;
        if let Some((party, _)) = all.iter().find(|(_, (of, ..))| *of != quantity) {
            let what = format!(
                "it holds dates in one file and numbers in another; compare this file with the file of {}",
                self.names[first]
            );
            self.conflict(column.name, &[*party], what, ignore_line(column.name));
            return None;
        }
        let scales: Vec<(usize, i16)> =
            column.own.iter().filter_map(|(party, kind)| Some((*party, scale_of(kind)?))).collect();
        let usual = usual_of(scales.iter().map(|(_, scale)| *scale));
        let mut alike = true;
        for (party, scale) in scales {
            let settled = self.files[party].1.unit(column.name).is_some();
            if (scale - usual).abs() >= OTHER_UNIT && !settled {
                self.other_unit(column.name, party, scale, usual);
                alike = false;
            }
        }
        if !alike {
            return None;
        }
        let ends = |(_, (_, offset, scale, _)): &(usize, (Quantity, f64, i16, Missing))| {
            let half = 2f64.powi((*scale).into());
            (offset - half, offset + half)
        };
        let (low, high) = all
            .iter()
            .map(ends)
            .fold((f64::MAX, f64::MIN), |all, own| (all.0.min(own.0), all.1.max(own.1)));
        let first = all.first().map(|(_, (_, offset, scale, _))| (*offset, *scale));
        let is_one = all.iter().all(|(_, (_, offset, scale, _))| Some((*offset, *scale)) == first);
        let (offset, scale_log2) =
            first.filter(|_| is_one).unwrap_or_else(|| round_range(low, high));
        let missing = all.iter().map(|(_, (.., missing))| *missing);
        let missing = missing.max_by_key(|missing| match missing {
            Missing::Refused => 0,
            Missing::Centre => 1,
            Missing::Marked => 2,
        })?;
        Some(match (quantity, missing) {
            (Quantity::Number, Missing::Refused) => ColumnKind::Numeric { offset, scale_log2 },
            (of, missing) => ColumnKind::Measure { of, offset, scale_log2, missing },
        })
    }
}

/// How large numbers get, as a power of two; nothing where all are 0, which tells of no unit.
fn scale_of(kind: &ColumnKind) -> Option<i16> {
    match kind {
        ColumnKind::Numeric { offset, scale_log2 }
        | ColumnKind::Measure { offset, scale_log2, .. } => {
            let scale = power_above(offset.abs() + 2f64.powi((*scale_log2).into()));
            Some(scale).filter(|scale| *scale > power_above(0.0))
        }
        _ => None,
    }
}

/// The lower middle of some scales.
fn usual_of(scales: impl Iterator<Item = i16>) -> i16 {
    let mut scales: Vec<i16> = scales.collect();
    scales.sort_unstable();
    scales.get(scales.len().saturating_sub(1) / 2).copied().unwrap_or(0)
}

fn levels_of<'a>(kinds: impl Iterator<Item = &'a ColumnKind>) -> Vec<String> {
    let levels = |kind: &'a ColumnKind| match kind {
        ColumnKind::Category { levels } => levels.as_slice(),
        _ => &[],
    };
    let mut seen = BTreeSet::new();
    kinds.flat_map(levels).filter(|level| seen.insert(*level)).cloned().collect()
}

/// The texts of a column at each party.
fn values_of<'a>(own: impl Iterator<Item = &'a [String]>) -> Vec<(usize, Vec<String>)> {
    own.map(<[String]>::to_vec).enumerate().collect()
}

/// Whether the levels of a party may be other words for those of the others, of which it has none: they are as many, and few,
/// or most are short for one of them. Others are regions, branches and the like, of which each party has its own.
fn may_be_other_words(own: &[String], others: &[String]) -> bool {
    let is_few = (2..=MOST_TRANSLATED).contains(&own.len()) && own.len() == others.len();
    let paired = own.iter().filter(|text| counterpart(text, own, others).is_some()).count();
    is_few || own.len() > 1 && paired * 2 > own.len()
}

/// The one text of the job that is short for an own text or the other way round, if no other pair is as likely.
fn counterpart<'a>(text: &str, own: &[String], job: &'a [String]) -> Option<&'a String> {
    let alike = |a: &str, b: &str| {
        let (a, b) = (folded(a), folded(b));
        a.starts_with(&b) || b.starts_with(&a)
    };
    let mut theirs = job.iter().filter(|other| alike(text, other));
    let only = theirs.next().filter(|_| theirs.next().is_none())?;
    (own.iter().filter(|other| alike(other, only)).count() == 1).then_some(only)
}

/// Levels without what people write differently.
fn keys(levels: &[String]) -> BTreeSet<String> {
    levels.iter().map(|level| meaning(level)).collect()
}

const fn is_category(kind: &ColumnKind) -> bool {
    matches!(kind, ColumnKind::Category { .. })
}

// Lines of dotted keys can be added one after the other.
fn rename_line(own: &str, job: &str) -> String {
    format!("rename.{} = {job:?}", key(own))
}

fn ignore_line(column: &str) -> String {
    format!("ignore.{} = true", key(column))
}

/// Each own text with its counterpart in the job, as far as there is one.
fn values_line(column: &str, own: &[String], job: &[String]) -> String {
    let pair = |text: &String| {
        let job = counterpart(text, own, job).map_or(OPEN, String::as_str);
        format!("{} = {job:?}", key(text))
    };
    let pairs: Vec<String> = own.iter().map(pair).collect();
    format!("values.{} = {{ {} }}", key(column), pairs.join(", "))
}

/// Few of the texts.
fn shown(texts: &[String]) -> String {
    let few: Vec<&str> = texts.iter().take(MOST_SHOWN).map(String::as_str).collect();
    let more = if texts.len() > few.len() { ", ..." } else { "" };
    few.join(", ") + more
}

// The names in released versions.
#[doc(hidden)]
pub use self::AgreedSchema as Agreed;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conflicts_of_wide_tables_grow_no_faster_than_their_columns() {
        let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 8 };
        let file = |prefix: &str, width: usize| {
            let column =
                |number| Column { name: format!("{prefix}{number:05}"), kind: kind.clone() };
            let (target, classes) = ("fraud".to_owned(), vec!["no".to_owned(), "yes".to_owned()]);
            (
                prefix.to_owned(),
                Schema { columns: (0..width).map(column).collect(), target, classes }.into(),
            )
        };
        let bytes = |width| {
            let conflicts = agree_on(&[file("a", width), file("b", width)]).unwrap_err();
            conflicts.iter().map(|conflict| conflict.line.len()).sum::<usize>()
        };
        assert_eq!(bytes(4000), 40 * bytes(100));
    }

    #[test]
    fn truths_that_all_parties_have_are_nobodys_own() {
        let file = |name: &str, levels: [&str; 2]| {
            let kind = ColumnKind::Category { levels: levels.map(str::to_owned).into() };
            let (target, classes) = ("fraud".to_owned(), vec!["no".to_owned(), "yes".to_owned()]);
            (
                name.to_owned(),
                Schema { columns: vec![Column { name: "new".to_owned(), kind }], target, classes }
                    .into(),
            )
        };
        let notes =
            agree_on(&[file("a", ["false", "true"]), file("b", ["FALSE", "TRUE"])]).unwrap().notes;
        assert!(!notes.iter().any(|note| note.contains("only")), "{notes:?}");
    }

    const A: &str = "amount,sex,fraud\n";

    #[test]
    fn a_file_is_read_as_editors_save_it() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("job.toml");
        let text = "title = \"Köln\"\n";
        let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [
            text.into(),
            [b"\xef\xbb\xbf", text.as_bytes()].concat(),
            [b"\xff\xfe", &utf16[..]].concat(),
        ] {
            std::fs::write(&path, bytes).unwrap();
            assert_eq!(read_text(&path).unwrap(), text);
        }
        std::fs::write(&path, b"title = \"K\xf6ln\"\n").unwrap();
        assert!(read_text(&path).unwrap_err().to_string().contains("UTF-8"));
    }

    fn file(header: &str, row: impl Fn(usize) -> String) -> PartySchema {
        let rows: String = (0..60).map(row).collect();
        let table = Table::parse(format!("{header}{rows}").as_bytes()).unwrap();
        let target = table.header().last().unwrap().clone();
        PartySchema::infer(&table, Some(&target), &[], &Hints::default()).unwrap().0
    }

    fn yes(row: usize) -> &'static str {
        if row.is_multiple_of(3) { "yes" } else { "no" }
    }

    fn sex(row: usize) -> &'static str {
        if row.is_multiple_of(2) { "male" } else { "female" }
    }

    #[test]
    fn a_file_reads_as_it_was_written_and_tells_of_no_single_row() {
        let table: String = (0..60)
            .map(|row| {
                let town = if row == 7 { "Ys" } else { ["Rom", "\"Bad \"\"X\"\"\""][row % 2] };
                format!(
                    "{},{},{town},{}\n",
                    1000 + row * 37,
                    if row == 9 { "" } else { "2.5" },
                    yes(row)
                )
            })
            .collect();
        let table = Table::parse(format!("amount,rate,town,fraud\n{table}").as_bytes()).unwrap();
        let (file, left_out, notes) =
            PartySchema::infer(&table, Some("fraud"), &[], &Hints::default()).unwrap();
        assert!(left_out.is_empty() && notes[0].contains("line 11"), "{left_out:?} {notes:?}");
        let amount = ColumnKind::Numeric { offset: 0.0, scale_log2: 12 };
        assert_eq!(file.columns[0].kind, amount);
        let (of, missing) = (Quantity::Number, Missing::Marked);
        let rate = ColumnKind::Measure { of, offset: 0.0, scale_log2: 2, missing };
        assert_eq!(file.columns[1].kind, rate);
        let levels = vec!["Bad \"X\"".to_owned(), "Rom".to_owned()];
        assert_eq!(file.columns[2].kind, ColumnKind::Category { levels });
        let read: PartySchema = toml::from_str(&file.text(&["of a bank".to_owned()])).unwrap();
        assert_eq!(read, file);
    }

    #[test]
    fn files_that_differ_are_settled_by_the_lines_that_are_named() {
        let first = file(A, |row| format!("{},{},{}\n", 100 + row * 37 % 61, sex(row), yes(row)));
        let second = file(A, |row| format!("{},{},{}\n", 90 + row * 37 % 61, sex(row), yes(row)));
        let third = file("Betrag,sex,fraud\n", |row| {
            let sex = ["M", "F"][row % 2];
            format!("{},{sex},{}\n", 9000 + 100 * (row * 37 % 61), yes(row))
        });
        let mut files = [("a", first), ("b", second), ("c", third.clone())]
            .map(|(name, file)| (name.to_owned(), file));
        let agreed = agree_on(&files[..2]).unwrap();
        assert_eq!(agreed.schema.columns.len(), 2);
        let mut lines = Vec::new();
        while let Err(conflicts) = agree_on(&files) {
            assert!(lines.len() < 5, "{conflicts:?}");
            for Conflict { parties, line, .. } in conflicts {
                assert_eq!(parties, ["c"]);
                lines.push(line);
            }
            // As they are, below the file.
            files[2].1 = toml::from_str(&(third.text(&[]) + &lines.join("\n"))).unwrap();
        }
        lines.sort();
        assert_eq!(
            lines,
            [
                "rename.Betrag = \"amount\"",
                "units.amount = 0.01  # or 1, if it is the same unit",
                "values.sex = { F = \"female\", M = \"male\" }",
            ]
        );
        let schema = agree_on(&files).unwrap().schema;
        assert_eq!(schema, agreed.schema);
    }

    #[test]
    fn numbers_that_are_all_0_have_no_other_unit() {
        let with =
            |scale: usize| file(A, |row| format!("{},{},{}\n", scale * row, sex(row), yes(row)));
        let files = [("a", with(9)), ("b", with(0)), ("c", with(9))];
        let agreed = agree_on(&files.map(|(name, file)| (name.to_owned(), file))).unwrap().schema;
        assert_eq!(agreed.columns[0].kind, with(9).columns[0].kind);
    }

    #[test]
    fn true_and_false_are_one_and_zero_at_other_parties() {
        let with = |words: [&'static str; 2]| {
            file("age,vip,late\n", move |row| {
                format!(
                    "{},{},{}\n",
                    20 + row % 50,
                    words[row % 2],
                    words[usize::from(row % 3 == 0)]
                )
            })
        };
        for files in [[["0", "1"], ["False", "True"]], [["FALSE", "TRUE"], ["0", "1"]]] {
            let files = files.map(|words| (words.concat(), with(words)));
            let agreed = agree_on(&files).unwrap().schema;
            assert_eq!((agreed.columns.len(), agreed.classes.len()), (2, 2), "{agreed:?}");
        }
    }

    #[test]
    fn texts_are_paired_only_where_nothing_else_fits() {
        let texts = |texts: &[&str]| texts.iter().map(|&text| text.to_owned()).collect::<Vec<_>>();
        let line = |own: &[&str], job: &[&str]| values_line("c", &texts(own), &texts(job));
        assert_eq!(
            line(&["M", "W"], &["female", "male"]),
            "values.c = { M = \"male\", W = \"...\" }"
        );
        assert_eq!(
            line(&["SEP", "SIN"], &["separated", "single"]),
            "values.c = { SEP = \"separated\", SIN = \"single\" }"
        );
        assert_eq!(line(&["S", "SI"], &["single"]), "values.c = { S = \"...\", SI = \"...\" }");
        assert_eq!(
            line(&["false", "true"], &["fraud", "ok"]),
            "values.c = { false = \"...\", true = \"...\" }"
        );
    }

    #[test]
    fn two_groups_of_parties_with_texts_of_their_own_are_no_schema() {
        let of = |texts: [&'static str; 2]| {
            file(A, move |row| format!("{},{},{}\n", 100 + row * 37 % 61, texts[row % 2], yes(row)))
        };
        let (english, german) = (of(["male", "female"]), of(["mann", "frau"]));
        let files = [("a", &english), ("b", &english), ("c", &german), ("d", &german)];
        let files = files.map(|(name, file)| (name.to_owned(), file.clone()));
        let conflicts = agree_on(&files).unwrap_err();
        let parties: Vec<&str> =
            conflicts.iter().map(|conflict| conflict.parties[0].as_str()).collect();
        assert_eq!(parties, ["c", "d"]);
        // Of two parties the first sets the names.
        let other = file("Betrag,sex,fraud\n", |row| {
            format!("{},{},{}\n", 90 + row * 37 % 61, sex(row), yes(row))
        });
        let conflicts = agree_on(&[files[0].clone(), ("b".to_owned(), other)]).unwrap_err();
        assert_eq!(
            (conflicts.len(), conflicts[0].line.as_str()),
            (1, "rename.Betrag = \"amount\"")
        );
    }

    #[test]
    fn a_party_with_few_rows_of_a_class_takes_it_from_the_others() {
        let most = file(A, |row| {
            format!("{},{},{}\n", 100 + row * 37 % 61, sex(row), ["never", "no", "yes"][row % 3])
        });
        let few = file(A, |row| {
            let class = if row < 3 { "yes" } else { ["never", "no"][row % 2] };
            format!("{},{},{class}\n", 100 + row * 37 % 61, sex(row))
        });
        assert_eq!(few.classes, ["no", "never"]);
        let files = [("a".to_owned(), few), ("b".to_owned(), most)];
        assert_eq!(agree_on(&files).unwrap().schema.classes, ["never", "no", "yes"]);
    }

    #[test]
    fn the_class_to_find_is_in_the_file_and_comes_last() {
        let with = |other: &'static str, share: usize| {
            file(A, move |row| {
                let class = if row % 10 < share { "fraud" } else { other };
                format!("{},{},{class}\n", 100 + row * 37 % 61, sex(row))
            })
        };
        let own = with("ok", 2);
        assert_eq!(
            (own.positive.as_deref(), own.classes.join(" ")),
            (Some("fraud"), "ok fraud".into())
        );
        assert_eq!(toml::from_str::<PartySchema>(&own.text(&[])).unwrap(), own);
        let mut files = [("a", own), ("b", with("ok", 4)), ("c", with("ok", 8))]
            .map(|(name, file)| (name.to_owned(), file));
        let agreed = agree_on(&files).unwrap();
        assert_eq!(agreed.schema.classes, ["ok", "fraud"]);
        assert!(agreed.notes[0].contains("\"fraud\" is the positive class"), "{:?}", agreed.notes);
        // A file of an earlier version names none, and its order counts where words say nothing.
        let (target, classes) =
            (Some("state".to_owned()), |names: [&str; 2]| names.map(str::to_owned));
        let mut early = PartySchema {
            target,
            classes: classes(["fraud", "ok"]).into(),
            ..PartySchema::default()
        };
        let (schema, found) = early.to_schema().unwrap();
        assert!(schema.classes == ["ok", "fraud"] && found.unwrap().is_default);
        early.classes = classes(["b", "a"]).into();
        assert_eq!(early.to_schema().unwrap().0.classes, ["b", "a"]);
        early.positive = Some("b".to_owned());
        assert_eq!(early.to_schema().unwrap().0.classes, ["a", "b"]);
        // What most files name holds, in their own words.
        for (_, file) in files.iter_mut().skip(1) {
            file.positive = Some("ok".to_owned());
        }
        files[2].1.values.insert("fraud".into(), [("ok".into(), "good".into())].into());
        files[2].1.values.get_mut("fraud").unwrap().insert("fraud".into(), "bad".into());
        let conflicts = agree_on(&files).unwrap_err();
        assert!(conflicts[0].what.contains("bad, good") || conflicts[0].what.contains("good, bad"));
        files[2].1.values.clear();
        assert_eq!(agree_on(&files).unwrap().schema.classes, ["fraud", "ok"]);
    }

    #[test]
    fn values_that_one_party_has_alone_are_joined_and_noted() {
        let with = |regions: &'static [&'static str], classes: [&'static str; 3]| {
            file("amount,region,state\n", move |row| {
                let region = regions[row % regions.len()];
                format!("{},{region},{}\n", 100 + row * 37 % 61, classes[row / 2 % 3])
            })
        };
        let classes = ["fraud", "ok", "pending"];
        // A single region is a column, too, and each bank has its own.
        let files = [
            ("a", with(&["DE"], classes)),
            ("b", with(&["FR"], classes)),
            ("c", with(&["IT", "CH", "AT"], ["fraud", "legit", "pending"])),
        ];
        let agreed = agree_on(&files.map(|(name, file)| (name.to_owned(), file))).unwrap();
        let levels = ["AT", "CH", "DE", "FR", "IT"].map(str::to_owned).into();
        assert_eq!(agreed.schema.columns[1].kind, ColumnKind::Category { levels });
        assert!(
            agreed.notes.iter().any(|note| note.contains("only c has legit")),
            "{:?}",
            agreed.notes
        );
    }

    #[test]
    fn two_classes_are_told_however_rare_one_is() {
        let file = file(A, |row| {
            format!(
                "{},{},{}\n",
                100 + row * 37 % 61,
                sex(row),
                if row == 7 { "yes" } else { "no" }
            )
        });
        assert_eq!(file.classes, ["no", "yes"]);
    }

    #[test]
    fn numbers_far_from_0_have_a_range_of_their_own() {
        let of = |from: usize| {
            file("opened,sex,fraud\n", move |row| {
                format!("{},{},{}\n", from + row * 7 % 10, sex(row), yes(row))
            })
        };
        let kind = |offset, scale_log2| ColumnKind::Numeric { offset, scale_log2 };
        let (a, b) = (of(2015), of(2001));
        assert_eq!(a.columns[0].kind, kind(2016.0, 4));
        let files = [("a".to_owned(), a), ("b".to_owned(), b)];
        assert_eq!(agree_on(&files).unwrap().schema.columns[0].kind, kind(1984.0, 6));
    }

    #[test]
    fn files_that_name_a_customer_are_no_schema() {
        let own = |payee: &'static str| {
            file("amount,payee,fraud\n", move |row| {
                format!("{},{},{}\n", 100 + row * 37 % 61, ["web", payee][row % 2], yes(row))
            })
        };
        let mut named = own("app");
        // As earlier versions have written it.
        let levels = vec!["DE89370400440532013000".to_owned(), "web".to_owned()];
        named.columns[1].kind = ColumnKind::Category { levels };
        let files = [("a", own("app")), ("b", named)].map(|(name, file)| (name.to_owned(), file));
        let conflicts = agree_on(&files).unwrap_err();
        let Conflict { parties, what, line, .. } = &conflicts[0];
        assert_eq!((conflicts.len(), parties.as_slice()), (1, &["b".to_owned()][..]));
        assert!(
            what.contains("an IBAN") && !what.contains("DE89") && line == "ignore.payee = true"
        );
    }

    #[test]
    fn a_column_that_one_party_has_alone_is_left_out_by_a_line() {
        let both = file(A, |row| format!("{},{},{}\n", 100 + row * 37 % 61, sex(row), yes(row)));
        let more = file("amount,sex,rank,fraud\n", |row| {
            format!("{},{},{},{}\n", 100 + row * 37 % 61, sex(row), row % 5, yes(row))
        });
        let files = [("a", both.clone()), ("b", more), ("c", both)];
        let files = files.map(|(name, file)| (name.to_owned(), file));
        let conflicts = agree_on(&files).unwrap_err();
        assert_eq!(conflicts.len(), 1);
        assert_eq!(
            (conflicts[0].parties[0].as_str(), conflicts[0].line.as_str()),
            ("b", "ignore.rank = true")
        );
    }
}
