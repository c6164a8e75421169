//! How a finished model does on new rows of all parties: what a party adds, and what the sum of all tells.
//!
//! A party warns of training rows only if it recognises them. The result lists too few rows and unexpected values as `doubts`,
//! and counts empty cells together with unknown levels. Its own hash is `result_hash`, or `model_hash` in JSON, where the range
//! of a noisy evaluation is `average_precision_range`.

pub mod drift;
mod groups;
pub(super) mod noisy_scores;
pub(crate) mod slice_doubts;
mod text;
pub mod versus;
pub mod wanted;

use std::borrow::Cow;

use quorate_protocols::payload::OpenedSum;
use quorate_protocols::policy::noise::round_scale;
use quorate_protocols::policy::{Mechanism, NoiseSpec};
use quorate_protocols::workload::{
    Buckets, Column, ColumnKind, ColumnPart, EvaluateSpec, JOINED_BUCKETS, NUMBER_CELLS,
    ScoredModel, Workload,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::LearnError;
use super::held_out::{Bins, CalibrationBin, Evaluation};
use super::learner::{Learner, Model, NewLearner, RoundInput, learner};
use super::model_file::{ModelFile, hash_scored_model};
use crate::rows::blocks::{BlockSource, RowBlocks, split_count};
use crate::rows::data::{Dataset, real_value};
use crate::rows::roles::round_to_rows;
use crate::words::{figure, printable, with_other};
use drift::{DriftChange, PeriodRows};
pub use groups::{GroupStanding, ImpactInterval, ImpactVerdict};

/// The range of an average precision, if its counts carry noise.
type PrecisionRange = Option<[f64; 2]>;

/// A party that scores its rows for an evaluation.
struct EvaluateLearner(EvaluateSpec);

impl NewLearner for EvaluateSpec {
    fn new_learner(&self) -> Box<dyn Learner> {
        Box::new(EvaluateLearner(self.clone()))
    }
}

impl Learner for EvaluateLearner {
    fn contribution(&mut self, turn: &RoundInput<'_>) -> Result<(u64, Vec<i64>), LearnError> {
        Ok((turn.data.count_weighted(&self.0.schema), counts(&self.0, turn.data)?))
    }

    fn add_blocks(
        &mut self,
        turn: &RoundInput<'_>,
        rows: &RowBlocks,
    ) -> Result<(u64, Vec<i64>), LearnError> {
        let (rows, mut cells) =
            split_count(rows.sum_round(turn.model.state, |rows| sum_blocks(&self.0, rows))?);
        round_to_rows(&mut cells);
        Ok((rows, cells))
    }

    fn describe(&self, file: &ModelFile, _: Option<&OpenedSum>) -> Result<Value, LearnError> {
        let (found, ranges) = Findings::with_ranges(file)?;
        let mut keys = json!({ "evaluation": found });
        for (at, range) in ranges.iter().enumerate().filter(|(_, range)| range.is_some()) {
            let figures = match at.checked_sub(1) {
                None => &mut keys["evaluation"]["all"],
                Some(slice) => &mut keys["evaluation"]["by"][slice],
            };
            figures["average_precision_range"] = json!(range);
        }
        let intervals = list_impact_intervals(file)?;
        if !intervals.is_empty() {
            keys["impact_intervals"] = json!(intervals);
        }
        if let Some(model) = &self.0.model {
            keys["scoring_hash"] = json!(hash_scored_model(&model.0).to_string());
        }
        Ok(keys)
    }

    fn lines(&self, file: &ModelFile) -> Result<Vec<String>, LearnError> {
        let positive = file.schema()?.positive();
        let positive = positive.map(|class| format!("the positive class: {}", printable(class)));
        let (found, ranges) = Findings::with_ranges(file)?;
        let figures = text::lines(&found, &ranges, &list_impact_intervals(file)?);
        let mut lines: Vec<String> = positive.into_iter().chain(figures).collect();
        if let Workload::Evaluate(EvaluateSpec { alert_at, .. }) = &file.workload
            && !found.groups.is_empty()
        {
            lines.push(text::decisions(&found, *alert_at));
        }
        Ok(lines)
    }
}

/// How good a model is on the rows of all parties, and for whom.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Assessment {
    /// On all rows.
    pub all: Evaluation,
    /// On the rows with one value of a column.
    pub by: Vec<Slice>,
    /// What it decides for groups of people.
    pub groups: Vec<GroupStanding>,
    /// What is otherwise for a value of a column than for its first one with enough rows.
    pub changes: Vec<DriftChange>,
}

/// An [`Assessment`], and what readers must know before they trust it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Findings {
    /// The figures.
    #[serde(flatten)]
    pub assessment: Assessment,
    /// What these figures cannot tell, and in which columns values are missing, clipped or unknown, as sentences.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub doubts: Vec<String>,
}

impl core::ops::Deref for Findings {
    type Target = Assessment;

    fn deref(&self) -> &Assessment {
        &self.assessment
    }
}

/// How good a model is on some of the rows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Slice {
    /// The column.
    pub column: String,
    /// Its value in these rows.
    pub value: String,
    /// On these rows.
    #[serde(flatten)]
    pub evaluation: Evaluation,
}

/// Times the expected odds of a case from which the labels of a party are doubtful.
const MOST_TIMES_EXPECTED: f64 = 2.0;

/// Returns a doubt about the labels, if far more rows are cases than the model expects.
fn doubt_share(all: &Evaluation) -> Option<String> {
    let bins = &all.calibration;
    let rows: f64 = bins.iter().map(|bin| bin.rows as f64).sum();
    let mean = |share: fn(&CalibrationBin) -> f64| {
        bins.iter().map(|bin| share(bin) * bin.rows as f64).sum::<f64>() / rows
    };
    let (expected, observed) = (mean(|bin| bin.predicted), mean(|bin| bin.observed));
    let odds = |share: f64| share / (1.0 - share);
    let is_doubtful =
        rows >= drift::LEAST_ROWS as f64 && odds(observed) > MOST_TIMES_EXPECTED * odds(expected);
    is_doubtful.then(|| {
        format!(
            "{} % of the rows are cases, but the model expects {} %. Cases may have become more frequent, \
             or a party's labels may be wrong. To rule out swapped labels, ask every party to check its log",
            figure(100.0 * observed),
            figure(100.0 * expected)
        )
    })
}

impl Assessment {
    /// What an evaluation has opened.
    ///
    /// # Errors
    /// [`LearnError::State`] when the file is of another job.
    pub fn new(file: &ModelFile) -> Result<Self, LearnError> {
        Ok(Findings::new(file)?.assessment)
    }
}

impl Findings {
    /// As [`Assessment::new`], with doubts.
    ///
    /// # Errors
    /// As [`Assessment::new`].
    pub fn new(file: &ModelFile) -> Result<Self, LearnError> {
        Ok(Self::with_ranges(file)?.0)
    }

    /// Also returns the range that noise leaves to the average precision of all rows, and then of each slice.
    fn with_ranges(file: &ModelFile) -> Result<(Self, Vec<PrecisionRange>), LearnError> {
        let opened = EvaluationCounts::new(file)?;
        let spec = opened.spec;
        let all = opened.all()?;
        let mut doubts: Vec<String> = all.describe_losses().into_iter().collect();
        doubts.extend(doubt_share(&all.evaluation));
        doubts.extend(all.range.map(|range| text::describe_noise(&all.evaluation, range)));
        let (mut changes, mut ranges) = (Vec::new(), vec![all.range]);
        let mut by = Vec::new();
        for column in &spec.by {
            let sides = opened.sides(column)?;
            doubts.extend(drift::doubts_among(&sides));
            let mut enough = sides.iter().filter(|side| side.rows() >= drift::LEAST_ROWS);
            if let Some(first) = enough.next() {
                changes.extend(enough.flat_map(|side| first.changes(side)));
            }
            ranges.extend(sides.iter().map(|side| side.range));
            by.extend(sides.into_iter().map(|PeriodRows { column, value, evaluation, .. }| {
                Slice {
                    column,
                    value,
                    // Thresholds are chosen for all rows, and there may be thousands of slices.
                    evaluation: Evaluation { alerts: evaluation.coarse_alerts(), ..evaluation },
                }
            }));
        }
        let groups = groups::of(spec, opened.groups, opened.noise)?;
        doubts.extend(groups.iter().filter_map(GroupStanding::describe_infinite_impact));
        doubts.extend((opened.noise > 0.0).then(|| groups::describe_hidden(&groups)).flatten());
        let assessment = Assessment { all: all.evaluation, by, groups, changes };
        Ok((Self { assessment, doubts }, ranges))
    }
}

/// The probability from which an evaluation takes a row for an alert, when it compares groups.
#[must_use]
pub const fn alert_score(file: &ModelFile) -> Option<f64> {
    match &file.workload {
        Workload::Evaluate(spec) => Some(spec.alert_at),
        _ => None,
    }
}

/// Returns the confidence intervals of the disparate impacts in an evaluation.
///
/// # Errors
/// [`LearnError::State`] if the file is not an evaluation.
pub fn list_impact_intervals(file: &ModelFile) -> Result<Vec<ImpactInterval>, LearnError> {
    let opened = EvaluationCounts::new(file)?;
    Ok(groups::list_intervals(&groups::of(opened.spec, opened.groups, opened.noise)?, opened.noise))
}

/// The opened counts of an evaluation.
struct EvaluationCounts<'a> {
    spec: &'a EvaluateSpec,
    slices: Vec<&'a [i64]>,
    groups: &'a [i64],
    /// Variance of the noise in a cell.
    noise: f64,
}

impl<'a> EvaluationCounts<'a> {
    fn new(file: &'a ModelFile) -> Result<Self, LearnError> {
        let Workload::Evaluate(spec) = &file.workload else { return Err(LearnError::State) };
        let cells = file.state.params.as_slice();
        let size = usize::try_from(spec.slice_cells()).map_err(|_| LearnError::State)?;
        let groups = usize::try_from(spec.group_cells()).ok();
        let slices = groups.and_then(|groups| cells.len().checked_sub(groups));
        let (slices, groups) = cells.split_at(slices.ok_or(LearnError::State)?);
        if cells.len() as u64 != spec.cells() {
            return Err(LearnError::State);
        }
        let noise = file.noise.as_ref().map_or(0.0, |noise| find_variance(file, noise));
        Ok(Self { spec, slices: slices.chunks_exact(size).collect(), groups, noise })
    }

    fn all(&self) -> Result<PeriodRows, LearnError> {
        let first = self.slices.first().ok_or(LearnError::State)?;
        let mut all = PeriodRows::new(self.spec, ("", String::new()), first, self.noise)?;
        // The job counts no distribution for a column of `by`, but the sizes of its slices are that distribution.
        for column in self.spec.by.iter().filter(|column| self.is_watched_by_slices(column)) {
            all.add_distribution(column, &self.sides(column)?);
        }
        Ok(all)
    }

    /// Returns whether changes in a column of `by` matter. Columns that name a period change by design.
    fn is_watched_by_slices(&self, name: &str) -> bool {
        let model = self.spec.model.as_ref().and_then(|model| model.0.workload.schema());
        let is_feature = model.is_some_and(|schema| schema.category(name).is_some());
        let column = self.spec.schema.columns.iter().find(|column| column.name == name);
        self.spec.drift
            && column.is_some_and(|column| match &column.kind {
                ColumnKind::Category { levels } | ColumnKind::Codes { levels } => {
                    is_feature || !levels.iter().all(|level| drift::is_time(level))
                }
                ColumnKind::Weekday => true,
                _ => false,
            })
    }

    /// The rows with each value of a column of `by`.
    fn sides(&self, column: &str) -> Result<Vec<PeriodRows>, LearnError> {
        let before = self.spec.by.iter().take_while(|name| *name != column);
        let first: u64 = 1 + before.filter_map(|name| self.spec.levels(name)).sum::<u64>();
        let first = usize::try_from(first).map_err(|_| LearnError::State)?;
        let slices = self.slices.get(first..).unwrap_or_default();
        let sides = level_names(self.spec, column).into_iter().zip(slices);
        let describe = |(value, cells): (String, &&[i64])| {
            let scored =
                usize::try_from(self.spec.score_cells()).ok().and_then(|own| cells.get(..own));
            if groups::may_be_empty(scored.ok_or(LearnError::State)?, self.noise) {
                return PeriodRows::new(self.spec, (column, value), &vec![0; cells.len()], 0.0);
            }
            PeriodRows::new(self.spec, (column, value), cells, self.noise)
        };
        sides.map(describe).collect()
    }
}

/// Returns the variance of all parties' noise in a cell.
fn find_variance(file: &ModelFile, noise: &NoiseSpec) -> f64 {
    let parties = file.history.last().map_or(1, |round| round.members.len());
    // By default, the shares of all parties but one suffice.
    let parts = u32::try_from(parties.saturating_sub(1).max(1)).unwrap_or(u32::MAX);
    let of_shape = if noise.mechanism == Mechanism::Laplace { 2.0 } else { 1.0 };
    let scale = round_scale(&file.workload, noise, 0, parts);
    let least = of_shape * scale * scale * parties.max(1) as f64 / f64::from(parts);
    // A lower quorum adds more. The file does not state it, but negative counts show it.
    let negative = Vec::from_iter(file.state.params.iter().filter(|rows| **rows < 0));
    let squares = negative.iter().map(|rows| (**rows as f64).powi(2)).sum::<f64>();
    let shown = squares / negative.len().max(1) as f64;
    if shown > 1.5 * least { shown } else { least }
}

/// The values of a category, "other" last.
fn level_names(spec: &EvaluateSpec, name: &str) -> Vec<String> {
    spec.schema.category(name).map_or(Vec::new(), |(_, levels)| with_other(&levels))
}

/// What the rows of a party add to the sum, as [`EvaluateSpec`] lays it out.
///
/// # Errors
/// [`LearnError::State`] when `data` is of another schema.
pub fn counts(spec: &EvaluateSpec, data: &Dataset) -> Result<Vec<i64>, LearnError> {
    let mut cells = split_count(sum_blocks(spec, BlockSource::Whole(data))?).1;
    round_to_rows(&mut cells);
    Ok(cells)
}

/// Returns the weights in the cells, and the row count.
pub(super) fn sum_blocks(
    spec: &EvaluateSpec,
    rows: BlockSource<'_>,
) -> Result<Vec<i64>, LearnError> {
    let len = usize::try_from(spec.cells()).map_err(|_| LearnError::State)?;
    rows.sum(len + 1, |block, words| {
        let data = block.load()?;
        words[len] += data.count_weighted(&spec.schema).cast_signed();
        data.batches().try_for_each(|rows| count(spec, &rows, &mut words[..len]))
    })
}

/// Counts some rows.
fn count(spec: &EvaluateSpec, data: &Dataset, cells: &mut [i64]) -> Result<(), LearnError> {
    let size = |words: u64| usize::try_from(words).map_err(|_| LearnError::State);
    let numbers = size(spec.schema.numeric_columns())?;
    let categories = spec.schema.parts().count() - numbers;
    if data.numeric.len() != numbers * data.rows || data.levels.len() != categories * data.rows {
        return Err(LearnError::State);
    }
    let scores = scores(spec, data, (numbers, categories))?;
    let (slice_cells, score_cells) = (size(spec.slice_cells())?, size(spec.score_cells())?);
    let alert = libm::log(spec.alert_at / (1.0 - spec.alert_at));
    let (bins, is_number) = (Bins::wide(spec.bins), spec.real_target().is_some());

    // Where the value of a watched column counts in a slice, and of which slices and groups a row is.
    let watched = ValuePosition::all(spec).filter(|(column, ..)| spec.watches(column));
    let watched = starts(watched.map(|(_, place, width)| (place, width)), score_cells);
    let levels_of = |names: &'_ [String]| -> Vec<(ValuePosition, u64)> {
        let found = names.iter().filter_map(|name| spec.schema.category(name));
        found
            .map(|(place, levels)| (ValuePosition::Level(place), levels.len() as u64 + 1))
            .collect()
    };
    let by = starts(levels_of(&spec.by).into_iter(), 1);
    let first_group = cells.len() - size(spec.group_cells())?;
    let groups = starts(levels_of(&spec.groups).into_iter(), 0);

    let mut own = Vec::with_capacity(watched.len());
    let labels = data.weigh_labels(&spec.schema);
    for (row, (scores, (label, weight))) in scores.iter().zip(labels).enumerate() {
        let numeric = data.numeric.get(row * numbers..(row + 1) * numbers).unwrap_or_default();
        let levels = data.levels.get(row * categories..(row + 1) * categories).unwrap_or_default();
        let place = |(place, first): &(ValuePosition, usize)| first + place.value(numeric, levels);
        own.clear();
        own.extend(watched.iter().map(place));
        for slice in [0].into_iter().chain(by.iter().map(place)) {
            let cells = cells.get_mut(slice * slice_cells..(slice + 1) * slice_cells);
            let cells = cells.ok_or(LearnError::State)?;
            if is_number {
                let error = scores.first().map_or(0.0, |u| (u - real_value(label)) / 2.0);
                cells[Buckets::of(error)] += weight;
            } else {
                bins.tally(&mut cells[..score_cells], scores, (label as usize, weight));
            }
            own.iter().for_each(|place| cells[*place] += weight);
        }
        let decided = usize::from(scores.first().is_some_and(|score| *score >= alert));
        for group in groups.iter().map(place) {
            let cell = first_group + 4 * group + 2 * label as usize + decided;
            *cells.get_mut(cell).ok_or(LearnError::State)? += weight;
        }
    }
    Ok(())
}

/// Places, each with where its cells begin: one after the other, from `first` on.
fn starts(
    places: impl Iterator<Item = (ValuePosition, u64)>,
    first: usize,
) -> Vec<(ValuePosition, usize)> {
    let next = |start: &mut usize, (place, width): (ValuePosition, u64)| {
        let own = *start;
        *start += usize::try_from(width).unwrap_or(usize::MAX);
        Some((place, own))
    };
    places.scan(first, next).collect()
}

/// Of each row the log-odds or margin of each output; where the target is a number, its u.
fn scores(
    spec: &EvaluateSpec,
    data: &Dataset,
    (numbers, categories): (usize, usize),
) -> Result<Vec<Vec<f64>>, LearnError> {
    let log_odds = |chance: f64, rest: f64| libm::log(chance / rest);
    let model = spec.model.as_ref().map(|model| &*model.0);
    let Some(ScoredModel { workload, code, state }) = model else {
        let score = spec.score.as_ref().ok_or(LearnError::State)?;
        let found = ValuePosition::all(spec).find(|(column, ..)| column.name == *score);
        let Some((_, ValuePosition::Number(place, offset, scale), _)) = found else {
            return Err(LearnError::State);
        };
        let of_row = |row: &[f64]| {
            let chance = row.get(place).map_or(0.0, |u| (offset + scale * u).clamp(0.0, 1.0));
            vec![log_odds(chance, 1.0 - chance)]
        };
        return Ok(data.numeric.chunks_exact(numbers).map(of_row).collect());
    };
    let own = workload.schema().ok_or(LearnError::State)?;
    let own_numbers = usize::try_from(own.numeric_columns()).map_err(|_| LearnError::State)?;
    let own_categories = own.parts().count() - own_numbers;
    let mut model_rows = Cow::Borrowed(data);
    if (own_numbers, own_categories) != (numbers, categories) {
        model_rows = Cow::Owned(data.first_columns(own_numbers, own_categories));
    }
    let learner = learner(workload).ok_or(LearnError::State)?;
    let mut all = learner.scores(Model { code, state }, &model_rows)?;
    let are_margins = workload.has_margins();
    for scores in &mut all {
        *scores = match (scores.as_slice(), workload.real_target()) {
            (scores, Some(target)) => {
                let u = |y: &f64| ((y - target.offset) / target.scale()).clamp(-1.0, 1.0);
                scores.iter().map(u).collect()
            }
            ([first, second], None) => {
                vec![if are_margins { *second } else { log_odds(*second, *first) }]
            }
            (scores, None) if are_margins => scores.to_vec(),
            (scores, None) => scores.iter().map(|chance| log_odds(*chance, 1.0 - chance)).collect(),
        };
    }
    Ok(all)
}

/// Where a column's value stands in a row.
#[derive(Clone, Copy)]
enum ValuePosition {
    /// Among the numbers, with the centre of the range and half its width.
    Number(usize, f64, f64),
    /// Among the levels.
    Level(usize),
}

impl ValuePosition {
    /// The parts of all columns, each with the cells of its distribution.
    fn all(spec: &EvaluateSpec) -> impl Iterator<Item = (&Column, Self, u64)> {
        let columns = spec.schema.columns.iter();
        let parts = columns.flat_map(|column| column.kind.parts().map(move |part| (column, part)));
        let (mut numbers, mut levels) = (0, 0);
        parts.map(move |(column, part)| {
            let width = EvaluateSpec::width(&part);
            let place = match part {
                ColumnPart::Number { offset, scale_log2 } => {
                    numbers += 1;
                    Self::Number(numbers - 1, offset, 2f64.powi(scale_log2.into()))
                }
                ColumnPart::Levels(_) => {
                    levels += 1;
                    Self::Level(levels - 1)
                }
            };
            (column, place, width)
        })
    }

    /// The cell of a row in the distribution of the column.
    fn value(self, numeric: &[f64], levels: &[u32]) -> usize {
        match self {
            Self::Number(place, ..) => {
                let u = numeric.get(place).copied().unwrap_or(f64::NAN);
                if u.is_nan() { NUMBER_CELLS } else { Buckets::of(u) / JOINED_BUCKETS }
            }
            Self::Level(place) => levels.get(place).map_or(0, |level| *level as usize),
        }
    }
}

#[cfg(test)]
mod tests;
