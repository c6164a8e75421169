//! A party's own columns as the fixed-point features of a vertical model, and the label holder's
//! targets.

use quorate_protocols::fedv::linear::{PartyFeatures, Targets};
use quorate_protocols::workload::{
    Block, Column, ColumnPart, LabelPrivacy, TargetKind, VerticalSpec,
};
use serde::{Deserialize, Serialize};

use crate::learn::LearnError;
use crate::rows::data::{ColumnReader, UnusableValues};
use crate::table::{LevelIndex, Table};

/// The features of `rows` of `table`, in that order; `trained` says which of them have a label.
///
/// A number is standardised by the mean and standard deviation of the rows with a label, which every
/// party knows of its own columns: no sum over parties is needed. A column that is constant there is 0.
///
/// # Errors
/// [`LearnError::Data`] naming line and column when a column is absent or a number is missing.
pub fn features(
    table: &Table,
    block: &Block,
    rows: &[usize],
    trained: &[bool],
) -> Result<PartyFeatures, LearnError> {
    read_features(table, block, (rows, trained), None, &mut Vec::new())
}

/// Returns the features of `rows` as the model of `spec` takes them: standardised over these rows, or in bins.
///
/// # Errors
/// As [`features`].
pub fn model_features(
    table: &Table,
    spec: &VerticalSpec,
    block: &Block,
    rows: &[usize],
) -> Result<PartyFeatures, LearnError> {
    code_features(table, spec, block, rows, &mut Vec::new())
}

/// How the numbers of a column become features.
#[derive(Clone, Serialize, Deserialize)]
pub(super) enum NumberCode {
    Standard {
        mean: f64,
        deviation: f64,
    },
    /// The upper ends of all bins but the last.
    Bins(Vec<f64>),
}

/// Returns the features of `rows` by the `codes` of the columns. Fits missing codes to these rows,
/// and adds them.
pub(super) fn code_features(
    table: &Table,
    spec: &VerticalSpec,
    block: &Block,
    rows: &[usize],
    codes: &mut Vec<NumberCode>,
) -> Result<PartyFeatures, LearnError> {
    read_features(table, block, (rows, &vec![true; rows.len()]), spec.bins(), codes)
}

fn read_features(
    table: &Table,
    block: &Block,
    (rows, trained): (&[usize], &[bool]),
    bins: Option<u32>,
    codes: &mut Vec<NumberCode>,
) -> Result<PartyFeatures, LearnError> {
    let mut parts = Vec::new();
    for (number, column) in block.columns.iter().enumerate() {
        let (own, code) = one_column(table, column, (rows, trained), bins, codes.get(number))?;
        parts.extend(own);
        if number == codes.len() {
            codes.push(code);
        }
    }
    let count = parts.iter().map(|part| part.width).sum();
    let values = (0..rows.len()).flat_map(|row| {
        parts.iter().flat_map(move |part| {
            let (first, one) = part.at(row);
            (0..part.width).map(move |feature| if feature == first { one } else { 0.0 })
        })
    });
    Ok(PartyFeatures::new(count, values))
}

/// What the job has no place for in a party's columns. Rows that can't be read count only if they are among
/// those that all parties have, which is not known yet.
///
/// # Errors
/// [`LearnError::Data`] when a column is absent.
pub fn losses(table: &Table, block: &Block) -> Result<Vec<UnusableValues>, LearnError> {
    let mut losses = Vec::new();
    for column in &block.columns {
        let mut reader = ColumnReader::new(table, column)?;
        (0..table.rows()).for_each(|row| drop(reader.read(row)));
        losses.extend(reader.loss());
    }
    Ok(losses)
}

/// The features of one part of a column: one number, or a one among several zeros.
struct OnePart {
    width: usize,
    /// Per row: the position of the only feature that is not 0, and its value.
    values: Vec<(usize, f64)>,
}

impl OnePart {
    fn at(&self, row: usize) -> (usize, f64) {
        self.values.get(row).copied().unwrap_or((0, 0.0))
    }
}

fn one_column(
    table: &Table,
    column: &Column,
    (rows, trained): (&[usize], &[bool]),
    bins: Option<u32>,
    known: Option<&NumberCode>,
) -> Result<(Vec<OnePart>, NumberCode), LearnError> {
    let mut reader = ColumnReader::new(table, column)?;
    let (mut numbers, mut levels) = (Vec::new(), Vec::new());
    for row in rows {
        let (number, level) = reader.read(*row)?;
        numbers.extend(number);
        levels.extend(level.map(|level| (level as usize, 1.0)));
    }
    let code = known.cloned().unwrap_or_else(|| match bins {
        Some(bins) => NumberCode::Bins(quantile_cuts(&numbers, bins)),
        None => {
            let (mean, deviation) = moments(&numbers, trained);
            NumberCode::Standard { mean, deviation }
        }
    });
    let parts = column.kind.parts().map(|part| {
        let width = usize::try_from(part.features()).unwrap_or(usize::MAX);
        match (part, &code) {
            (ColumnPart::Number { .. }, NumberCode::Bins(cuts)) => {
                let bin = |x: &f64| (cuts.partition_point(|cut| cut < x), 1.0);
                let width = bins.unwrap_or(1) as usize;
                OnePart { width, values: numbers.iter().map(bin).collect() }
            }
            (ColumnPart::Number { .. }, &NumberCode::Standard { mean, deviation }) => {
                let standard = |x| if deviation > 0.0 { (x - mean) / deviation } else { 0.0 };
                OnePart { width, values: numbers.iter().map(|x| (0, standard(*x))).collect() }
            }
            (ColumnPart::Levels(_), _) => OnePart { width, values: core::mem::take(&mut levels) },
        }
    });
    Ok((parts.collect(), code))
}

/// Returns the upper ends of all bins but the last. A bin includes its upper end, so equal ends leave a bin empty.
fn quantile_cuts(values: &[f64], bins: u32) -> Vec<f64> {
    let mut sorted = values.to_vec();
    sorted.sort_unstable_by(f64::total_cmp);
    let bins = bins as usize;
    let place = |bin: usize| (bin * sorted.len()).saturating_sub(1) / bins;
    (1..bins).filter_map(|bin| sorted.get(place(bin)).copied()).collect()
}

/// Returns the upper ends of a number's bins in the column's own unit, or nothing for a column that is no number.
pub(super) fn bin_ends(
    table: &Table,
    column: &Column,
    rows: &[usize],
    bins: u32,
) -> Result<Vec<f64>, LearnError> {
    let Some(ColumnPart::Number { offset, scale_log2 }) = column.kind.parts().next() else {
        return Ok(Vec::new());
    };
    let mut reader = ColumnReader::new(table, column)?;
    let mut values = Vec::with_capacity(rows.len());
    for row in rows {
        values.extend(reader.read(*row)?.0);
    }
    let scale = 2f64.powi(scale_log2.into());
    Ok(quantile_cuts(&values, bins).iter().map(|cut| offset + cut * scale).collect())
}

/// By which mean and deviation, in the column's own unit, a number of `rows` is standardised; `None` for a
/// column that is no number.
///
/// # Errors
/// As [`features`].
pub fn standards(
    table: &Table,
    column: &Column,
    rows: &[usize],
) -> Result<Option<(f64, f64)>, LearnError> {
    let range = column.kind.parts().find_map(|part| match part {
        ColumnPart::Number { offset, scale_log2 } => Some((offset, 2f64.powi(scale_log2.into()))),
        ColumnPart::Levels(_) => None,
    });
    let Some((offset, scale)) = range else { return Ok(None) };
    let mut reader = ColumnReader::new(table, column)?;
    let mut values = Vec::with_capacity(rows.len());
    for row in rows {
        values.extend(reader.read(*row)?.0);
    }
    let (mean, deviation) = moments(&values, &vec![true; values.len()]);
    Ok(Some((offset + mean * scale, deviation * scale)))
}

/// Mean and population standard deviation of the chosen values.
fn moments(values: &[f64], chosen: &[bool]) -> (f64, f64) {
    let own = || values.iter().zip(chosen).filter(|(_, chosen)| **chosen).map(|(x, _)| *x);
    let count = own().count().max(1) as f64;
    let mean = own().sum::<f64>() / count;
    let variance = own().map(|x| (x - mean) * (x - mean)).sum::<f64>() / count;
    (mean, variance.sqrt())
}

/// The label holder's targets of `rows`, and which of them have one: a row whose target is empty is
/// scored, not trained on.
///
/// Numbers are scaled as the spec says.
///
/// # Errors
/// [`LearnError::Data`] naming the row when a target is no number, or none of the classes.
pub fn targets(
    table: &Table,
    spec: &VerticalSpec,
    rows: &[usize],
) -> Result<(Targets, Vec<bool>), LearnError> {
    read_targets(table, spec, rows, false)
}

/// Returns the targets that a job trains on. Unlike in [`targets`], an unreadable target counts as the first class, or as
/// the offset of a number.
///
/// # Errors
/// [`LearnError::Data`] if the column is absent, or if the format of its numbers is ambiguous.
///
/// # Security
/// The job's creator chooses the classes. The other parties would notice a skipped row, a row without a label and a refusal,
/// and so learn labels without noise.
pub fn fill_targets(
    table: &Table,
    spec: &VerticalSpec,
    rows: &[usize],
) -> Result<(Targets, Vec<bool>), LearnError> {
    read_targets(table, spec, rows, true)
}

fn read_targets(
    table: &Table,
    spec: &VerticalSpec,
    rows: &[usize],
    fills: bool,
) -> Result<(Targets, Vec<bool>), LearnError> {
    let position = table.position(&spec.target)?;
    let trained: Vec<bool> =
        rows.iter().map(|row| !table.cell(*row, position).is_missing()).collect();
    let targets = match &spec.target_kind {
        TargetKind::Real { offset, scale } => {
            // Label noise is sized for one label, so one label's decimal mark must not change how the others are read.
            let numbers = match spec.labels {
                LabelPrivacy::Visible => table.numbers(position)?,
                _ => table.read_by_cell(position),
            };
            let value = |(row, trained): (&usize, &bool)| {
                let value = if *trained { numbers.must(*row) } else { Ok(0.0) };
                if fills && value.is_err() { Ok(*offset) } else { value }
            };
            let values = rows.iter().zip(&trained).map(value).collect::<Result<Vec<f64>, _>>()?;
            Targets::real(values.iter().map(|y| (y - offset) / scale))
        }
        TargetKind::Classes(classes) => {
            let levels = LevelIndex::new(classes);
            let class =
                |(row, trained): (&usize, &bool)| match levels.find(table.cell(*row, position)) {
                    Some(class) => Ok(class),
                    None if fills || !trained => Ok(0),
                    None => Err(table.at(
                        *row,
                        position,
                        &format!(
                            "is not a class of the target; the classes are {}",
                            classes.join(", ")
                        ),
                    )),
                };
            Targets::Classes(rows.iter().zip(&trained).map(class).collect::<Result<_, _>>()?)
        }
    };
    Ok((targets, trained))
}
