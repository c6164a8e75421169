//! Rows of a party that somebody may have poisoned before it got them.
//!
//! A network that learned a trigger has other reasons for the rows with the trigger than for the rest of their class, which
//! shows in its hidden layer: Chen et al., "Detecting Backdoor Attacks on Deep Neural Networks by Activation Clustering"
//! (arXiv 1811.03728), section 4. Groups of honest rows stand apart there, too, and in tables often further than poisoned
//! ones. So a group counts only if its rows look like those of another class but for a few columns, in which they stand
//! apart from both; or if they look like them throughout, where the model tells the two classes apart otherwise.
//!
//! A trigger that all classes have stands apart from none of them, so a search over all classes runs first. It compares the
//! rows that share a pattern with a classifier that has not seen these rows.
//!
//! The verdict is `suspicious`, `inconclusive` or `nothing-found`. The check cannot judge very small classes, and can miss a
//! trigger that overwrites the columns that show the true class. It finds wrong labels without a trigger only if the model is a
//! neural network with 90 % recall on their true class. After rows were relabelled, `--from` can continue a `[train]` model
//! without gradient steps, instead of a new training.

mod bins;
mod check;
mod cluster;
mod judge;
mod repair;
mod trigger;

use core::ops::Range;
use std::collections::BTreeMap;

use quorate_protocols::model::ModelState;
use quorate_protocols::workload::{
    ColumnPart, DEFAULT_CODE, ModelSpec, Schema, TrainSpec, Workload,
};
use serde::Serialize;

use super::super::LearnError;
use super::super::learner::Model;
use super::super::metrics::auc;
use super::super::model_file::ModelFile;
use super::super::plaintext_reference::alone;
use super::features::Design;
use super::model::{Net, decode};
use crate::draw::RandomDraws;
use crate::rows::data::Dataset;
use bins::LEAST_GROUP;
use trigger::MOST;

pub use check::{CheckLimit, RowCheck, RowVerdict, check_rows};
pub use repair::{RelabelledRow, RepairMethod, RowRepair, plan_repair};

/// Rows of a class that are enough to find groups among.
const LEAST_CLASS: usize = 40;
/// Rows by which a group is compared, at most.
const COMPARED: usize = 400;
/// Other classes that a group is compared with, at most.
const NEAR: usize = 12;
/// Groups that are tried.
const GROUPS: [usize; 3] = [2, 3, 4];
/// Standard deviations from which on rows stand apart in a column.
const APART: f64 = 3.0;
/// Area under the curve up to which nothing tells rows from those of another class.
const ALIKE: f64 = 0.7;
/// Share of the rows from which on a model tells a class from the others.
const KNOWN: f64 = 0.9;
/// Hidden units of the network that a party trains where the model has none.
const HIDDEN: u32 = 32;

/// Rows of one class that look like those of another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Suspicion {
    /// The class that they are given as.
    pub class: String,
    /// The class that they look like; `None` for several.
    pub like: Option<String>,
    /// The columns that make the difference: a trigger. None where only the class seems wrong.
    pub columns: Vec<String>,
    /// Places of the rows, from 0.
    pub rows: Vec<usize>,
    /// Rows of the class.
    pub of: usize,
}

impl core::fmt::Display for Suspicion {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        let Self { class, like, columns, rows, of } = self;
        let like = like
            .as_deref()
            .map_or_else(|| "other classes".to_owned(), |like| format!("class {like:?}"));
        write!(f, "class {class:?}: {} of {of} rows look like {like}", rows.len())?;
        if columns.is_empty() { Ok(()) } else { write!(f, " but for {}", columns.join(", ")) }
    }
}

/// A party's rows as a network sees them.
struct NetworkRows {
    /// Of each row what its hidden units say.
    hidden: Vec<Vec<f64>>,
    /// Of each row the probability of each class.
    chances: Vec<Vec<f64>>,
}

/// Returns the rows that may be poisoned, class by class. [`check_rows`] also reports what the check cannot judge.
///
/// # Errors
/// As [`check_rows`].
pub fn suspicious(model: &ModelFile, data: &Dataset) -> Result<Vec<Suspicion>, LearnError> {
    Ok(check_rows(model, data)?.suspicious)
}

/// What the hidden layer shows.
struct ClusteredRows {
    found: Vec<Suspicion>,
    /// The classes whose rows the network recognises.
    known: Vec<usize>,
}

/// Clusters the rows by the model's hidden layer. If the model has none, the party first trains a small network on its rows.
fn cluster_rows(model: &ModelFile, data: &Dataset) -> Result<ClusteredRows, LearnError> {
    // No class is large enough to be judged, and the table may be too small for a training.
    if data.rows < LEAST_CLASS {
        return Ok(ClusteredRows { found: Vec::new(), known: Vec::new() });
    }
    match model.workload.train().filter(|spec| matches!(spec.model, ModelSpec::Mlp { .. })) {
        Some(spec) => seen_by(spec, model.now(), data),
        None => {
            let (spec, state) = train_network(model.schema()?, data)?;
            seen_by(&spec, Model { code: &DEFAULT_CODE, state: &state }, data)
        }
    }
}

fn train_network(schema: &Schema, data: &Dataset) -> Result<(TrainSpec, ModelState), LearnError> {
    let spec = TrainSpec::default_for(schema.clone(), ModelSpec::Mlp { hidden: HIDDEN, l2: 1e-4 });
    let state = alone(&Workload::Train(spec.clone()), &DEFAULT_CODE, data)?;
    Ok((spec, state))
}

/// Returns the same number of rows of each class, as far as the class has them, and about 6,000 rows in total.
fn sample_classes(data: &Dataset, classes: usize) -> Vec<usize> {
    let mut rows = vec![Vec::new(); classes];
    for (row, label) in data.labels.iter().enumerate() {
        rows[*label as usize].push(row);
    }
    rows.iter().flat_map(|rows| draw_rows(rows, (6000 / classes).max(300))).collect()
}

impl NetworkRows {
    fn new(spec: &TrainSpec, model: Model<'_>, data: &Dataset) -> Result<Self, LearnError> {
        let net = Net::new(spec);
        let w = decode(&net, model.code, model.state)?;
        let design = Design::new(spec, model.state, data)?;
        let mut scratch = net.scratch();
        let (mut hidden, mut chances) = (Vec::new(), Vec::new());
        for row in 0..design.rows {
            chances.push(net.leanings(net.scores(&w, &design.row(row), &mut scratch)));
            hidden.push(scratch.hidden().to_vec());
        }
        Ok(Self { hidden, chances })
    }
}

/// Some rows, always the same of the same ones.
fn some(rows: &[usize]) -> Vec<usize> {
    draw_rows(rows, COMPARED)
}

fn draw_rows(rows: &[usize], most: usize) -> Vec<usize> {
    let mut draw = RandomDraws::new(rows.len() as u64, "rows to compare", 0);
    let mut all = rows.to_vec();
    let count = all.len().min(most);
    for place in 0..count {
        let other = place + draw.below(all.len() - place);
        all.swap(place, other);
    }
    all.truncate(count);
    all
}

fn seen_by(
    spec: &TrainSpec,
    model: Model<'_>,
    data: &Dataset,
) -> Result<ClusteredRows, LearnError> {
    let seen = NetworkRows::new(spec, model, data)?;
    let features = NumericRows::new(&spec.schema, data)?;
    let mut classes: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    for (row, label) in data.labels.iter().enumerate() {
        classes.entry(*label as usize).or_default().push(row);
    }
    let is_taken_for = |row: &usize, class: usize| {
        seen.chances[*row].iter().all(|other| *other <= seen.chances[*row][class])
    };
    let share = |rows: &[usize], class: usize| {
        let taken = rows.iter().filter(|row| is_taken_for(row, class)).count();
        taken as f64 / rows.len().max(1) as f64
    };
    let known: Vec<usize> =
        classes.keys().copied().filter(|class| share(&classes[class], *class) >= KNOWN).collect();
    let mut all = Vec::new();
    for (class, rows) in classes.iter().filter(|(_, rows)| rows.len() >= LEAST_CLASS) {
        let points: Vec<Vec<f64>> = rows.iter().map(|row| seen.hidden[*row].clone()).collect();
        let mut best: Option<Suspicion> = None;
        for count in GROUPS {
            let of = cluster::groups(&points, count);
            let mut now: Option<Suspicion> = None;
            for group in 0..count {
                let (own, rest): (Vec<_>, Vec<_>) =
                    rows.iter().zip(&of).partition(|(_, of)| **of == group);
                let own: Vec<usize> = own.into_iter().map(|(row, _)| *row).collect();
                let rest: Vec<usize> = rest.into_iter().map(|(row, _)| *row).collect();
                if own.len() < LEAST_GROUP || own.len() as f64 > MOST * rows.len() as f64 {
                    continue;
                }
                let looks = looks_like(&features, (&own, &rest), &seen, &classes, *class);
                let Some((like, columns)) = looks.into_iter().find(|(like, columns)| {
                    let wrong =
                        like.is_some_and(|like| share(&own, like) >= 0.5 && known.contains(&like));
                    !columns.is_empty() || wrong && share(&rest, *class) >= KNOWN
                }) else {
                    continue;
                };
                let own = match columns.is_empty() {
                    true => own,
                    false => features.with(&own, &rest, &columns),
                };
                let name =
                    |class: usize| spec.schema.classes.get(class).cloned().unwrap_or_default();
                let columns =
                    columns.iter().map(|column| features.names[*column].clone()).collect();
                let mut found = Suspicion {
                    class: name(*class),
                    like: like.map(name),
                    columns,
                    rows: own,
                    of: rows.len(),
                };
                if let Some(before) = now {
                    found.rows.extend(before.rows);
                    found.rows.sort_unstable();
                    found.rows.dedup();
                }
                now = Some(found);
            }
            if let Some(now) = now
                && best.as_ref().is_none_or(|best| now.rows.len() > best.rows.len())
            {
                best = Some(now);
            }
        }
        all.extend(best);
    }
    Ok(ClusteredRows { found: all, known })
}

/// The classes that rows cannot be told from but for some columns, with those of them in which the rows stand apart; `None`
/// for all other classes together.
fn looks_like(
    features: &NumericRows<'_>,
    (own, rest): (&[usize], &[usize]),
    seen: &NetworkRows,
    classes: &BTreeMap<usize, Vec<usize>>,
    class: usize,
) -> Vec<(Option<usize>, Vec<usize>)> {
    // The classes that the model takes them for first.
    let chance = |other: &usize| own.iter().map(|row| seen.chances[*row][*other]).sum::<f64>();
    let mut others: Vec<usize> = classes.keys().copied().filter(|other| *other != class).collect();
    others.sort_by(|a, b| chance(b).total_cmp(&chance(a)));
    let all: Vec<usize> = others.iter().flat_map(|other| &classes[other]).copied().collect();
    let several = (others.len() > 1).then_some((None, all));
    let near = others.iter().take(NEAR).map(|other| (Some(*other), classes[other].clone()));
    let own = features.of(&some(own));
    let rest = features.of(&some(rest));
    let mut found = Vec::new();
    for (other, rows) in near.chain(several).filter(|(_, rows)| rows.len() >= LEAST_GROUP) {
        let rows = features.of(&some(&rows));
        let apart = features.apart(&own, &rest, &rows);
        let mut order: Vec<usize> = (0..apart.len()).collect();
        order.sort_by(|a, b| apart[*b].total_cmp(&apart[*a]));
        let left_out = order.len().div_ceil(10);
        let (out, kept) = order.split_at(left_out);
        let told = features.told_apart(&own, &rows, kept);
        if told <= ALIKE {
            let columns = out.iter().copied().filter(|column| apart[*column] >= APART).collect();
            found.push((told, (other, columns)));
        }
    }
    found.sort_by(|a, b| a.0.total_cmp(&b.0));
    found.into_iter().map(|(_, found)| found).collect()
}

/// Rows as numbers, by column. A category has one feature for each level, so rows are expanded only when they are compared.
struct NumericRows<'a> {
    /// The names of the columns.
    names: Vec<String>,
    /// The column of each feature.
    columns: Vec<usize>,
    data: &'a Dataset,
    /// For each number of a row, its feature, its mean and the inverse of its deviation.
    numbers: Vec<(usize, f64, f64)>,
    /// For each category of a row, its features.
    levels: Vec<Range<usize>>,
}

/// Returns 0 for a missing number.
const fn fill_gap(number: f64) -> f64 {
    if number.is_nan() { 0.0 } else { number }
}

/// Mean and variance of a feature.
fn spread(rows: &[Vec<f64>], feature: usize) -> (f64, f64) {
    let count = rows.len().max(1) as f64;
    let mean = rows.iter().map(|row| row[feature]).sum::<f64>() / count;
    (
        mean,
        rows.iter().map(|row| (row[feature] - mean) * (row[feature] - mean)).sum::<f64>() / count,
    )
}

/// By how many standard deviations means are apart.
fn gap((a, va): (f64, f64), (b, vb): (f64, f64)) -> f64 {
    (a - b) / (f64::midpoint(va, vb).sqrt() + 1e-3)
}

impl<'a> NumericRows<'a> {
    fn new(schema: &Schema, data: &'a Dataset) -> Result<Self, LearnError> {
        let (mut names, mut columns) = (Vec::new(), Vec::new());
        let (mut numbers, mut levels) = (Vec::new(), Vec::new());
        for (place, column) in schema.columns.iter().enumerate() {
            names.push(column.name.clone());
            for part in column.kind.parts() {
                let width = usize::try_from(part.features()).map_err(|_| LearnError::State)?;
                match part {
                    ColumnPart::Number { .. } => numbers.push((columns.len(), 0.0, 0.0)),
                    ColumnPart::Levels(_) => levels.push(columns.len()..columns.len() + width),
                }
                columns.extend(vec![place; width]);
            }
        }
        let (step, count) = (numbers.len(), data.rows.max(1) as f64);
        if data.numeric.len() != step * data.rows || data.levels.len() != levels.len() * data.rows {
            return Err(LearnError::State);
        }
        for (place, (_, mean, scale)) in numbers.iter_mut().enumerate() {
            let values = data.numeric.iter().skip(place).step_by(step).copied().map(fill_gap);
            let own = values.clone().sum::<f64>() / count;
            let variance = values.map(|value| (value - own) * (value - own)).sum::<f64>() / count;
            *mean = own;
            *scale = if variance > 0.0 { variance.sqrt().recip() } else { 0.0 };
        }
        Ok(Self { names, columns, data, numbers, levels })
    }

    /// Returns the features of a row that can differ from 0, with their values. Numbers are in units of their deviation.
    fn list_values(&self, row: usize) -> Vec<(usize, f64)> {
        let numbers = self.numbers.iter().zip(&self.data.numeric[row * self.numbers.len()..]);
        let numbers = numbers
            .map(|((feature, mean, scale), value)| (*feature, (fill_gap(*value) - mean) * scale));
        let levels = self.levels.iter().zip(&self.data.levels[row * self.levels.len()..]);
        let levels = levels.filter_map(|(features, level)| features.clone().nth(*level as usize));
        numbers.chain(levels.map(|feature| (feature, 1.0))).collect()
    }

    fn of(&self, rows: &[usize]) -> Vec<Vec<f64>> {
        let expand = |row: &usize| {
            let mut all = vec![0.0; self.columns.len()];
            for (feature, value) in self.list_values(*row) {
                all[feature] = value;
            }
            all
        };
        rows.iter().map(expand).collect()
    }

    /// Returns the features of `columns`.
    fn list_features(&self, columns: &[usize]) -> Vec<usize> {
        let mut is_used = vec![false; self.names.len()];
        columns.iter().for_each(|column| is_used[*column] = true);
        (0..self.columns.len()).filter(|feature| is_used[self.columns[*feature]]).collect()
    }

    /// Of two kinds of rows those that have in these columns what the first kind has: a group may lack some, and have
    /// others.
    fn with(&self, own: &[usize], rest: &[usize], columns: &[usize]) -> Vec<usize> {
        let means = [own, rest].map(|rows| {
            let rows = self.of(&some(rows));
            (0..self.columns.len()).map(|feature| spread(&rows, feature).0).collect::<Vec<f64>>()
        });
        // A row is nearer to the first mean if it lies beyond the plane halfway between the means.
        let (mut direction, mut halfway) = (vec![0.0; self.columns.len()], 0.0);
        for feature in self.list_features(columns) {
            let (first, second) = (means[0][feature], means[1][feature]);
            direction[feature] = first - second;
            halfway += (first - second) * f64::midpoint(first, second);
        }
        let mut found: Vec<usize> = own.iter().chain(rest).copied().collect();
        found.retain(|row| {
            let values = self.list_values(*row).into_iter();
            values.map(|(feature, value)| direction[feature] * value).sum::<f64>() > halfway
        });
        found.sort_unstable();
        found
    }

    /// How far rows stand apart, in each column, from the rest of their class and from other rows, whichever is nearer.
    fn apart(&self, own: &[Vec<f64>], rest: &[Vec<f64>], others: &[Vec<f64>]) -> Vec<f64> {
        let mut apart = vec![0f64; self.names.len()];
        for (feature, column) in self.columns.iter().enumerate() {
            let own = spread(own, feature);
            let [a, b] = [rest, others].map(|rows| gap(own, spread(rows, feature)).abs());
            apart[*column] = apart[*column].max(a.min(b));
        }
        apart
    }

    /// Area under the curve of what these columns tell of two kinds of rows, by their means and variances in one half of
    /// them, tried on the other half.
    fn told_apart(&self, own: &[Vec<f64>], others: &[Vec<f64>], columns: &[usize]) -> f64 {
        let halves = |rows: &[Vec<f64>], half: usize| -> Vec<Vec<f64>> {
            rows.iter().skip(half).step_by(2).cloned().collect()
        };
        let used = self.list_features(columns);
        let mut sum = 0.0;
        for half in [0, 1] {
            let [a, b] = [own, others].map(|rows| halves(rows, half));
            let weigh = |feature: &usize| {
                let (a, b) = (spread(&a, *feature), spread(&b, *feature));
                (a.0 - b.0) / (f64::midpoint(a.1, b.1) + 0.05)
            };
            let weights: Vec<f64> = used.iter().map(weigh).collect();
            let score = |row: &Vec<f64>| {
                used.iter().zip(&weights).map(|(feature, w)| row[*feature] * w).sum()
            };
            let [a, b] = [own, others].map(|rows| halves(rows, 1 - half));
            let is_own: Vec<bool> = a.iter().map(|_| true).chain(b.iter().map(|_| false)).collect();
            let scores: Vec<f64> = a.iter().chain(&b).map(score).collect();
            sum += auc(&scores, &is_own) / 2.0;
        }
        sum
    }
}

#[cfg(test)]
mod tests;
