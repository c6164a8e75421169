//! Models of counts: what a party counts, and the class they give to a row.

use std::collections::BTreeMap;

use quorate_protocols::model::{ModelState, Progress, Tree};
use quorate_protocols::payload::OpenedSum;
use quorate_protocols::workload::{
    BayesSpec, BinnedSigns, ColumnPart, ColumnRole, SkewedBins, TableSpec, TreeSpec,
};
use serde_json::{Value, json};

use super::LearnError;
use super::learner::{Learner, Model, NewLearner, RoundInput};
use super::metrics::strongest;
use super::model_file::ModelFile;
use crate::export::{
    DecisionTree, LinkFunction, ModelSums, PortableModel, edge_where, portable_columns,
};
use crate::rows::data::Dataset;

/// A party that counts for a decision tree.
struct TreeLearner(TreeSpec);

impl NewLearner for TreeSpec {
    fn new_learner(&self) -> Box<dyn Learner> {
        Box::new(TreeLearner(self.clone()))
    }
}

impl Learner for TreeLearner {
    fn contribution(&mut self, turn: &RoundInput<'_>) -> Result<(u64, Vec<i64>), LearnError> {
        let RoundInput { model, data, round, .. } = *turn;
        Ok((data.count() as u64, tree_counts(&self.0, model.state, data, round)?))
    }

    /// Shares of the classes in the leaf of each row.
    fn scores(&self, model: Model<'_>, data: &Dataset) -> Result<Vec<Vec<f64>>, LearnError> {
        let tree = tree(model.state)?;
        let of_row = |row: &[u32]| {
            tree.nodes.get(tree.leaf(row)).map_or(Vec::new(), |leaf| shares(&leaf.counts))
        };
        Ok(RowValues::new(&self.0.table, data)?.rows().map(of_row).collect())
    }

    fn portable(&self, model: Model<'_>) -> Result<PortableModel, LearnError> {
        let tree = tree(model.state)?;
        let lookups = Lookups::new(&self.0.table);
        let classes = self.0.table.schema.classes.len();
        // Of two classes the second's share says all.
        let shown = if classes == 2 { 1..2 } else { 0..classes };
        let share = |class: usize| Ok((0.0, vec![lookups.tree(tree, 0, class)?]));
        let sums = ModelSums::Trees(shown.map(share).collect::<Result<_, LearnError>>()?);
        portable(&self.0.table, sums, LinkFunction::None)
    }

    /// Where the counts of a leaf tell too little, the class is that of its parent.
    fn classes(&self, model: Model<'_>, data: &Dataset) -> Result<Vec<u32>, LearnError> {
        let tree = tree(model.state)?;
        Ok(RowValues::new(&self.0.table, data)?.rows().map(|row| tree.class(row)).collect())
    }

    fn describe(&self, file: &ModelFile, _: Option<&OpenedSum>) -> Result<Value, LearnError> {
        Ok(json!({ "tree": tree(&file.state)? }))
    }
}

/// A party that counts for naive Bayes.
struct BayesLearner(BayesSpec);

impl NewLearner for BayesSpec {
    fn new_learner(&self) -> Box<dyn Learner> {
        Box::new(BayesLearner(self.clone()))
    }
}

impl Learner for BayesLearner {
    fn contribution(&mut self, turn: &RoundInput<'_>) -> Result<(u64, Vec<i64>), LearnError> {
        Ok((turn.data.count() as u64, bayes_counts(&self.0, turn.data)?))
    }

    fn scores(&self, model: Model<'_>, data: &Dataset) -> Result<Vec<Vec<f64>>, LearnError> {
        let bayes = Bayes::new(&self.0, model.state)?;
        let rows = RowValues::new(&self.0.table, data)?;
        Ok(rows.rows().map(|row| bayes.probabilities(row)).collect())
    }

    fn portable(&self, model: Model<'_>) -> Result<PortableModel, LearnError> {
        let bayes = Bayes::new(&self.0, model.state)?;
        let lookups = Lookups::new(&self.0.table);
        let of_class = |class: usize, first: Option<usize>| {
            let own = |logs: &[f64]| {
                logs.get(class).unwrap_or(&0.0)
                    - first.and_then(|first| logs.get(first)).unwrap_or(&0.0)
            };
            let ends = bayes.starts.iter().skip(1).copied().chain([usize::MAX]);
            let trees = bayes.starts.iter().zip(ends).enumerate().map(|(part, (start, end))| {
                let cells = bayes.cells.chunks(bayes.prior.len()).skip(*start).take(end - start);
                lookups.lookup(
                    part,
                    &cells.map(|logs| DecisionTree::Leaf(own(logs))).collect::<Vec<_>>(),
                )
            });
            (own(&bayes.prior), trees.collect())
        };
        let classes = bayes.prior.len();
        // Of two classes the difference is the log-odds of the second.
        let (sums, link) = match classes {
            2 => (vec![of_class(1, Some(0))], LinkFunction::Logistic),
            _ => ((0..classes).map(|class| of_class(class, None)).collect(), LinkFunction::Softmax),
        };
        portable(&self.0.table, ModelSums::Trees(sums), link)
    }

    fn classes(&self, model: Model<'_>, data: &Dataset) -> Result<Vec<u32>, LearnError> {
        let bayes = Bayes::new(&self.0, model.state)?;
        Ok(RowValues::new(&self.0.table, data)?.rows().map(|row| bayes.class(row)).collect())
    }

    fn describe(&self, file: &ModelFile, _: Option<&OpenedSum>) -> Result<Value, LearnError> {
        Ok(json!({ "counts": file.state.params }))
    }
}

/// n rows x parts of columns: the value of each in schema order, a number as its bin.
pub struct RowValues {
    columns: usize,
    values: Vec<u32>,
}

impl RowValues {
    /// The rows of `data` as `spec` cuts them.
    ///
    /// # Errors
    /// [`LearnError::State`] when the rows are of another schema.
    pub fn new(spec: &TableSpec, data: &Dataset) -> Result<Self, LearnError> {
        let parts = list_bins(spec);
        let columns = parts.len();
        let numeric = usize::try_from(spec.schema.numeric_columns()).unwrap_or(usize::MAX);
        let expected = (numeric * data.rows, (columns - numeric) * data.rows, data.rows);
        if expected != (data.numeric.len(), data.levels.len(), data.labels.len()) {
            return Err(LearnError::State);
        }
        let (mut numbers, mut levels) = (data.numeric.iter(), data.levels.iter());
        let mut values = Vec::with_capacity(columns * data.rows);
        for _ in 0..data.rows {
            for bins in &parts {
                let value = match bins {
                    Some(bins) => numbers.next().map(|u| bins.find(*u)),
                    None => levels.next().copied(),
                };
                values.push(value.ok_or(LearnError::State)?);
            }
        }
        Ok(Self { columns, values })
    }

    /// The rows' values.
    pub fn rows(&self) -> impl Iterator<Item = &[u32]> {
        self.values.chunks_exact(self.columns)
    }
}

/// The bins of one number, which is scaled to the range from -1 to 1.
enum NumberBins {
    Equal(u32),
    /// The least number of each bin but the first.
    Edges(Vec<f64>),
}

impl NumberBins {
    /// Returns `count` bins for a range whose upper end is `half`.
    fn skew(count: u32, bins: SkewedBins, half: f64) -> Self {
        let knee = bins.knee / half;
        let end = libm::asinh(1.0 / knee);
        let low = if bins.signs == BinnedSigns::Positive { 0.0 } else { -end };
        let high = if bins.signs == BinnedSigns::Negative { 0.0 } else { end };
        let find_edge = |bin| {
            let share = f64::from(bin) / f64::from(count);
            knee * libm::sinh(low + share * (high - low))
        };
        Self::Edges((1..count).map(find_edge).collect())
    }

    /// Returns the bin of `u`. A missing number counts as the centre of the range.
    fn find(&self, u: f64) -> u32 {
        match self {
            Self::Equal(count) => bin(u, *count),
            Self::Edges(edges) => {
                let u = if u.is_nan() { 0.0 } else { u };
                edges.iter().map(|edge| u32::from(u >= *edge)).sum()
            }
        }
    }
}

/// Returns the bins of each part of a table's columns, or `None` for a category.
fn list_bins(spec: &TableSpec) -> Vec<Option<NumberBins>> {
    let skewed = BTreeMap::from_iter(spec.schema.roles().filter_map(|(name, role)| match role {
        ColumnRole::Skewed(bins) => Some((name, *bins)),
        _ => None,
    }));
    let mut parts = Vec::new();
    for column in &spec.schema.columns {
        parts.extend(column.kind.parts().map(|part| {
            let ColumnPart::Number { scale_log2, .. } = part else { return None };
            Some(match skewed.get(column.name.as_str()) {
                Some(bins) => NumberBins::skew(spec.bins, *bins, 2f64.powi(scale_log2.into())),
                None => NumberBins::Equal(spec.bins),
            })
        }));
    }
    parts
}

/// The bin of u in [-1, 1]; of a missing number that of the centre.
fn bin(u: f64, bins: u32) -> u32 {
    let u = if u.is_nan() { 0.0 } else { u };
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "within 0 and the number of bins, and a float cast saturates"
    )]
    let bin = ((u + 1.0) / 2.0 * f64::from(bins)) as u32;
    bin.min(bins - 1)
}

/// Returns sums over the parts of a table's columns as a model.
fn portable(
    spec: &TableSpec,
    sums: ModelSums,
    link: LinkFunction,
) -> Result<PortableModel, LearnError> {
    let (columns, inputs) = portable_columns(&spec.schema)?;
    let (target, classes) = (spec.schema.target.clone(), spec.schema.classes.clone());
    Ok(PortableModel { target, classes, columns, inputs, sums, link, settings: Vec::new() })
}

/// Where the values of each part of a table's columns begin, and the value of a missing number.
struct Lookups(Vec<(Vec<f64>, usize)>);

impl Lookups {
    fn new(spec: &TableSpec) -> Self {
        let of_part = |(part, bins): (ColumnPart<'_>, Option<NumberBins>)| match (&part, bins) {
            (ColumnPart::Number { offset, scale_log2 }, Some(bins)) => {
                let half = 2f64.powi((*scale_log2).into());
                let of = |x: f64| bins.find(((x - offset) / half).clamp(-1.0, 1.0));
                let edges = (1..spec.bins).map(|value| edge_where(|x| of(x) >= value));
                (edges.collect(), bins.find(f64::NAN) as usize)
            }
            _ => ((1..part.features()).map(|level| level as f64).collect(), 0),
        };
        Self(spec.schema.parts().zip(list_bins(spec)).map(of_part).collect())
    }

    /// Returns the tree that has one of these for each value of a part.
    fn lookup(&self, part: usize, values: &[DecisionTree]) -> DecisionTree {
        let (edges, missing) =
            self.0.get(part).map_or((&[][..], 0), |own| (own.0.as_slice(), own.1));
        DecisionTree::lookup(part, edges, missing, values)
    }

    /// Returns the part of a tree below a node, whose leaves are the shares of a class.
    fn tree(&self, tree: &Tree, at: usize, class: usize) -> Result<DecisionTree, LearnError> {
        let node = tree.nodes.get(at).ok_or(LearnError::State)?;
        let Some((part, first)) = node.split else {
            let share = shares(&node.counts).get(class).copied();
            return Ok(DecisionTree::Leaf(share.unwrap_or(0.0)));
        };
        let part = part as usize;
        let width = self.0.get(part).map_or(0, |own| own.0.len() + 1);
        let children = (0..width).map(|value| self.tree(tree, first as usize + value, class));
        Ok(self.lookup(part, &children.collect::<Result<Vec<_>, _>>()?))
    }
}

/// Returns the share of each class in the rows of a leaf.
fn shares(counts: &[i64]) -> Vec<f64> {
    let all: i64 = counts.iter().map(|count| (*count).max(0)).sum();
    counts.iter().map(|count| (*count).max(0) as f64 / all.max(1) as f64).collect()
}

/// Adds a row to the counts of a node, one cell per column that is not used, by its class and what it counts.
fn count(
    spec: &TableSpec,
    values: &[u32],
    (label, weight): (u32, i64),
    used: &[u32],
    cells: &mut [i64],
) -> Result<(), LearnError> {
    let classes = spec.schema.classes.len();
    let mut start = 0;
    for ((column, width), value) in (0u32..).zip(spec.widths()).zip(values) {
        if !used.contains(&column) {
            let cell = (start + *value as usize) * classes + label as usize;
            *cells.get_mut(cell).ok_or(LearnError::State)? += weight;
        }
        start += usize::try_from(width).unwrap_or(usize::MAX);
    }
    Ok(())
}

fn cells(count: u64) -> Vec<i64> {
    vec![0; usize::try_from(count).unwrap_or(usize::MAX)]
}

/// The counts of a tree's frontier.
///
/// # Errors
/// [`LearnError::State`] when `state` or `data` is of another workload.
pub fn tree_counts(
    spec: &TreeSpec,
    state: &ModelState,
    data: &Dataset,
    round: u32,
) -> Result<Vec<i64>, LearnError> {
    let tree = tree(state)?;
    let mut body = cells(spec.cells(round));
    let size = usize::try_from(spec.table.cells()).unwrap_or(usize::MAX);
    let mut place = vec![None; tree.nodes.len()];
    for (position, node) in tree.frontier.iter().enumerate() {
        *place.get_mut(*node as usize).ok_or(LearnError::State)? = Some(position);
    }
    let values = RowValues::new(&spec.table, data)?;
    for (row, label) in values.rows().zip(data.weighted_labels()) {
        let leaf = tree.leaf(row);
        let Some(Some(position)) = place.get(leaf) else { continue };
        let used = tree.nodes.get(leaf).map_or(&[][..], |node| &node.used);
        let own = body.get_mut(position * size..).ok_or(LearnError::State)?;
        count(&spec.table, row, label, used, own)?;
    }
    Ok(body)
}

/// The counts of naive Bayes.
///
/// # Errors
/// [`LearnError::State`] when `data` is of another schema.
pub fn bayes_counts(spec: &BayesSpec, data: &Dataset) -> Result<Vec<i64>, LearnError> {
    let mut body = cells(spec.table.cells());
    let values = RowValues::new(&spec.table, data)?;
    for (row, label) in values.rows().zip(data.weighted_labels()) {
        count(&spec.table, row, label, &[], &mut body)?;
    }
    Ok(body)
}

/// The tree of a state.
///
/// # Errors
/// [`LearnError::State`] when it has none.
pub fn tree(state: &ModelState) -> Result<&Tree, LearnError> {
    match &state.progress {
        Progress::Tree(tree) => Ok(tree),
        _ => Err(LearnError::State),
    }
}

/// Naive Bayes, ready to classify: logarithms of smoothed shares.
pub struct Bayes {
    /// Per class.
    prior: Vec<f64>,
    /// Per column, value and class.
    cells: Vec<f64>,
    /// First value of each column.
    starts: Vec<usize>,
}

impl Bayes {
    /// From the opened counts of `state`; negative ones, which noise makes, count as 0.
    ///
    /// # Errors
    /// [`LearnError::State`] when the state has none.
    pub fn new(spec: &BayesSpec, state: &ModelState) -> Result<Self, LearnError> {
        let classes = spec.table.schema.classes.len();
        if state.params.len() as u64 != spec.table.cells() {
            return Err(LearnError::State);
        }
        let smoothing = f64::from(spec.smoothing);
        let smooth = |count: &i64| (*count).max(0) as f64 + smoothing;
        let mut prior = vec![0.0; classes];
        let (mut cells, mut starts, mut start) = (Vec::new(), Vec::new(), 0);
        for width in spec.table.widths() {
            let width = usize::try_from(width).unwrap_or(0);
            starts.push(start);
            let own = state.params.get(start * classes..(start + width) * classes);
            let own = own.ok_or(LearnError::State)?;
            start += width;
            let mut totals = vec![0.0; classes];
            for counts in own.chunks_exact(classes) {
                for ((count, total), prior) in counts.iter().zip(&mut totals).zip(&mut prior) {
                    *total += smooth(count);
                    *prior += (*count).max(0) as f64;
                }
            }
            for counts in own.chunks_exact(classes) {
                let share = |(count, total): (&i64, &f64)| {
                    // 0 of 0 rows says nothing about any class.
                    if *total > 0.0 { libm::log(smooth(count) / total) } else { 0.0 }
                };
                cells.extend(counts.iter().zip(&totals).map(share));
            }
        }
        let prior = prior.iter().map(|rows| libm::log(rows.max(1.0))).collect();
        Ok(Self { prior, cells, starts })
    }

    /// The most probable class; of equal ones the first.
    #[must_use]
    pub fn class(&self, values: &[u32]) -> u32 {
        strongest(&self.logs(values))
    }

    /// The probability of each class.
    #[must_use]
    pub fn probabilities(&self, values: &[u32]) -> Vec<f64> {
        let logs = self.logs(values);
        let most = logs.iter().copied().fold(f64::NEG_INFINITY, f64::max);
        let parts: Vec<f64> = logs.iter().map(|log| libm::exp(log - most)).collect();
        let all: f64 = parts.iter().sum();
        parts.into_iter().map(|part| part / all).collect()
    }

    /// The logarithm of each class's probability, but for a constant.
    fn logs(&self, values: &[u32]) -> Vec<f64> {
        let classes = self.prior.len();
        let mut scores = self.prior.clone();
        for (start, value) in self.starts.iter().zip(values) {
            let cell = (start + *value as usize) * classes;
            let logs = self.cells.get(cell..cell + classes).unwrap_or(&[]);
            scores.iter_mut().zip(logs).for_each(|(score, log)| *score += log);
        }
        scores
    }
}
