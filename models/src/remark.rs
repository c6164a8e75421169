//! Defines the one type that reports on tables, schemas and jobs. Code decides by a remark's kind, and people read its text.

use std::fmt;

use quorate_protocols::text::restore_marks;
use serde::{Deserialize, Serialize};

/// What a remark asks of its reader, from the least to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RemarkLevel {
    /// What was decided.
    Note,
    /// What may be wrong.
    Warning,
    /// What a person must judge before the work goes on.
    Doubt,
    /// What must be corrected.
    Fault,
}

/// What a remark is about. Programs read these names, and a month's record stores them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RemarkKind {
    /// Inference makes no feature of a column.
    LeftOut(OmissionCause),
    /// A category lists no level, because all its values are rare.
    NoLevels,
    /// A number has no range, because all its sizes are rare.
    NoRange,
    /// Some values of a category are too rare to be disclosed.
    RareLevels,
    /// Some values of a category are too long, or have control characters.
    UnfitLevels,
    /// A category has more values than a job allows.
    ExcessLevels,
    /// Some values of a category identify people or accounts.
    IdentifyingLevels,
    /// Exported models will not recognise a spelling of a level.
    UnexportedSpelling,
    /// Different texts count as one level or class.
    MergedLevels,
    /// A column of numbers holds codes, or may hold some.
    Codes,
    /// A word such as `none` counts as a missing value.
    WordForNothing,
    /// Some timestamps cannot be read.
    InvalidTimes,
    /// Which of two classes is the positive one.
    PositiveClass,
    /// The target is a number, so a job trains a regression.
    NumericTarget,

    /// A party's levels may be those of the others in other words.
    OtherSpellings,
    /// A party's numbers may have another unit than the others'.
    OtherUnit,
    /// A party's times have no zone, unlike the others'.
    OtherZone,
    /// Only one party has some values of a column.
    LoneValues,

    /// Some values are missing or cannot be read.
    MissingValues,
    /// Some texts are none of the job's levels.
    UnknownValues,
    /// Some numbers are beyond the job's range.
    ClippedValues,
    /// So many values do not fit the job that the table's units or spellings are probably wrong.
    ValuesLost,
    /// All numbers of a column are far below the job's range.
    SmallNumbers,
    /// Times without a zone are used as written.
    LocalTimes,
    /// No row has the positive class.
    NoPositiveRows,
    /// Most rows have the positive class.
    MostlyPositiveRows,
    /// The party has supplied many of the rows as another data set.
    RowsAlreadySupplied,
    /// All parties together have too few positive rows for the job's epsilon.
    FewCases,
    /// One column alone predicts the target.
    Giveaway,

    /// A table lacks a format or an encoding.
    Formats,
    /// An identifier repeats, and no schema file says whether it names the customers.
    RepeatingIdentifier,
    /// Most of a column has another sign or size than the schema file says.
    OtherNumbers,
    /// Many rows are outside the window of months.
    OtherMonths,
    /// The labels seem to be the wrong way round.
    ReversedLabels,

    // The checks of a monthly export, which `judge::month` lists.
    BrokenLines,
    SkippedLines,
    UnreadableValues,
    UnusableValues,
    OtherMonth,
    CutOff,
    MissingDays,
    OtherSize,
    ChangedMonth,
    RepeatedRows,
    OtherSign,
    LateLabels,
    EmptyLabels,
    UnknownLabels,
    AbsentClass,
    OtherShare,
    ShuffledLabels,
    LeakedLabels,
    DeniedCases,

    /// Anything that no code tells apart.
    Other,
}

impl fmt::Display for RemarkKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::LeftOut(cause) => cause.serialize(f),
            plain => plain.serialize(f),
        }
    }
}

/// Why inference makes no feature of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OmissionCause {
    /// It numbers or names the rows.
    RowKey,
    /// Its name is too long, or is an identifier.
    UnfitName,
    /// It has no value.
    Empty,
    /// It holds dates without times of day.
    Dates,
    /// The order of day and month in its dates is unknown.
    OpenDateOrder,
    /// Many of its timestamps cannot be read.
    InvalidTimes,
    /// Its values identify people or accounts.
    Identifiers,
    /// All rows have the same text.
    Constant,
    /// Nearly every row has another text.
    FreeText,
    /// All its values are too rare to be disclosed.
    RareValues,
    /// All its values are too long, or have control characters.
    UnfitValues,
}

/// How much of a table a remark is about.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum RemarkExtent {
    /// A measure of a fault that a bank may have every month.
    Size(f64),
    /// The values of a column that a job has no place for, among so many rows.
    Values { rows: usize, clipped: usize, unknown: usize, missing: usize },
}

/// What the owner of a table, a schema or a job should know.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Remark {
    pub level: RemarkLevel,
    pub kind: RemarkKind,
    /// The column that it is about, if its kind has one.
    pub column: Option<String>,
    /// The whole sentence, without the level.
    pub text: String,
    #[serde(skip)]
    pub extent: Option<RemarkExtent>,
}

impl Remark {
    /// Returns a remark about no single column.
    #[must_use]
    pub fn new(level: RemarkLevel, kind: RemarkKind, text: impl Into<String>) -> Self {
        Self { level, kind, column: None, text: restore_marks(&text.into()), extent: None }
    }

    /// Returns a warning of the kind [`RemarkKind::Other`].
    #[must_use]
    pub fn warning(text: impl Into<String>) -> Self {
        Self::new(RemarkLevel::Warning, RemarkKind::Other, text)
    }

    /// Returns a note of the kind [`RemarkKind::Other`].
    #[must_use]
    pub fn note(text: impl Into<String>) -> Self {
        Self { level: RemarkLevel::Note, ..Self::warning(text) }
    }

    /// Returns the warning `column COLUMN: WHAT`.
    #[must_use]
    pub fn of_column(kind: RemarkKind, column: &str, what: &str) -> Self {
        Self::warning(format!("column {column}: {what}")).about(kind, column)
    }

    /// Sets the kind and the column.
    #[must_use]
    pub fn about(self, kind: RemarkKind, column: &str) -> Self {
        Self { kind, column: Some(column.to_owned()), ..self }
    }

    pub(crate) fn of_size(self, size: f64) -> Self {
        Self { extent: Some(RemarkExtent::Size(size)), ..self }
    }

    /// Puts the name of a `place` before the text.
    pub(crate) fn within(self, place: &str) -> Self {
        Self { text: format!("{place}: {}", self.text), ..self }
    }
}

/// Returns the sentences, as released functions return them.
pub(crate) fn into_texts(remarks: Vec<Remark>) -> Vec<String> {
    remarks.into_iter().map(|remark| remark.text).collect()
}

/// A column that is no feature.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OmittedColumn {
    pub column: String,
    pub cause: OmissionCause,
    /// The cause in words. It quotes no cell, because it can be sent with the schema.
    pub why: String,
}

impl OmittedColumn {
    /// Returns the warning about it.
    #[must_use]
    pub fn to_remark(&self) -> Remark {
        let Self { column, cause, why } = self;
        Remark::warning(format!("column {column} is left out: {why}"))
            .about(RemarkKind::LeftOut(*cause), column)
    }
}

/// What the owner of a table should know of the schema that was inferred from it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct InferenceReport {
    pub omitted: Vec<OmittedColumn>,
    /// What was assumed. These can quote cells, rare classes and line numbers.
    pub remarks: Vec<Remark>,
}
