//! Warnings and notes about tables, schemas and jobs. Code decides by a remark's kind, and people
//! read its text.

use quorate_protocols::text::restore_marks;
use serde::{Deserialize, Serialize};

/// Whether a remark asks its reader to check something.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RemarkLevel {
    /// What was decided.
    Note,
    /// What may be wrong.
    Warning,
}

/// What a remark is about.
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

    /// Anything that no code tells apart.
    Other,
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

/// A warning or a note.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remark {
    pub level: RemarkLevel,
    pub kind: RemarkKind,
    /// The column that it is about, if its kind has one.
    pub column: Option<String>,
    /// The whole sentence, without the level.
    pub text: String,
}

impl Remark {
    /// Returns a warning of the kind [`RemarkKind::Other`].
    #[must_use]
    pub fn warning(text: impl Into<String>) -> Self {
        let (level, kind) = (RemarkLevel::Warning, RemarkKind::Other);
        Self { level, kind, column: None, text: restore_marks(&text.into()) }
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
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InferenceReport {
    pub omitted: Vec<OmittedColumn>,
    /// What was assumed. These can quote cells, rare classes and line numbers.
    pub remarks: Vec<Remark>,
}
