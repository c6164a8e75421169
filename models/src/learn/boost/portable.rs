//! Boosted trees as arithmetic on the columns of a table.

use quorate_protocols::model::{BoostSplit, BoostTree, ModelState};
use quorate_protocols::workload::{BoostSpec, Column, ColumnKind, ColumnPart, Missing};
use serde_json::Value;

use super::super::LearnError;
use super::{SCORE_UNIT, place, trees, unweighted};
use crate::export::{
    DecisionTree, LinkFunction, ModelSums, PortableModel, Test, TreeDecision, edge_where,
    portable_columns,
};

/// Returns the trees of a state as arithmetic on columns.
///
/// # Errors
/// [`LearnError::State`] when the state has no trees, [`LearnError::Data`] when other systems cannot read a column.
pub(super) fn portable(spec: &BoostSpec, state: &ModelState) -> Result<PortableModel, LearnError> {
    let boost = trees(state)?;
    let (columns, mut inputs) = portable_columns(&spec.schema)?;
    // Trees look at the first part of each column.
    let mut before = None;
    inputs.retain(|input| before.replace(input.column) != Some(input.column));
    let edges = Edges::new(spec, &boost.cuts)?;
    let (outputs, unit) = (spec.outputs(), spec.score_unit() * SCORE_UNIT);
    let start: Vec<f64> = match spec.real {
        Some(target) => vec![target.offset + boost.base as f64 * unit],
        None => {
            let start = unweighted(spec, &vec![boost.base; outputs]);
            start.into_iter().map(|score| score as f64 * unit).collect()
        }
    };
    let of_output = |(output, start): (usize, f64)| {
        let own = boost.chosen(spec).iter().skip(output).step_by(outputs);
        let trees = own.map(|tree| edges.tree(tree, 0, unit)).collect::<Result<_, _>>()?;
        Ok((start, trees))
    };
    let sums = start.into_iter().enumerate().map(of_output).collect::<Result<_, LearnError>>()?;
    Ok(PortableModel {
        target: spec.schema.target.clone(),
        classes: spec.schema.classes.clone(),
        columns,
        inputs,
        sums: ModelSums::Trees(sums),
        link: choose_link(spec),
        settings: list_settings(spec),
    })
}

/// Returns the metadata of exported trees: the weight column, and as JSON the direction of each constrained column.
pub(super) fn list_settings(spec: &BoostSpec) -> Vec<(&'static str, String)> {
    let directions = spec.schema.inputs().zip(spec.list_directions());
    let constrained = directions.filter(|(_, direction)| *direction != 0);
    let monotone: Value = constrained.map(|(column, own)| (column.name.as_str(), own)).collect();
    let monotone = spec.is_monotone().then(|| ("quorate_monotone", monotone.to_string()));
    let weight = spec.schema.find_weight().map(|(name, _)| ("quorate_weight", name.to_owned()));
    monotone.into_iter().chain(weight).collect()
}

pub(super) const fn choose_link(spec: &BoostSpec) -> LinkFunction {
    match (spec.real, spec.outputs()) {
        (Some(_), _) => LinkFunction::None,
        (None, 1) => LinkFunction::Logistic,
        (None, _) => LinkFunction::Softmax,
    }
}

/// Where the bins of numbers begin.
pub(super) struct Edges(Vec<Option<NumberEdges>>);

/// Where the bins of a number but the first one begin, and the middle of its range.
struct NumberEdges {
    edges: Vec<f64>,
    middle: f64,
    /// Whether a missing number counts as the middle.
    fills: bool,
}

impl Edges {
    /// Returns the least numbers of all bins, to the last bit as [`Binned`](super::BinnedRows) has them.
    ///
    /// # Errors
    /// [`LearnError::State`] when a number has no bins.
    pub(super) fn new(spec: &BoostSpec, cuts: &[Vec<u32>]) -> Result<Self, LearnError> {
        let mut cuts = cuts.iter();
        let mut of_column = |column: &Column| {
            let Some(ColumnPart::Number { offset, scale_log2 }) = column.kind.parts().next() else {
                return Ok(None);
            };
            let half = 2f64.powi(scale_log2.into());
            let u = |x: f64| ((x - offset) / half).clamp(-1.0, 1.0);
            let own = cuts.next().ok_or(LearnError::State)?.iter();
            let edges = own.map(|cut| edge_where(|x| place(spec, u(x)) >= *cut)).collect();
            let fills = matches!(column.kind, ColumnKind::Measure { missing: Missing::Centre, .. });
            Ok(Some(NumberEdges { edges, middle: offset, fills }))
        };
        spec.schema.inputs().map(&mut of_column).collect::<Result<_, _>>().map(Self)
    }

    /// Returns the number below which rows go left, and whether missing ones do; `None` where the column is a category.
    pub(super) fn of(&self, split: &BoostSplit) -> Option<(f64, bool)> {
        let NumberEdges { edges, middle, fills } = self.0.get(split.column as usize)?.as_ref()?;
        let edge = match split.value.checked_sub(1) {
            None => f64::MIN,
            // Without an edge the split tells missing numbers from all others.
            Some(edge) => edges.get(edge as usize).copied().unwrap_or(f64::MAX),
        };
        Some((edge, if *fills { *middle < edge } else { split.missing_left }))
    }

    fn tree(&self, tree: &BoostTree, at: u32, unit: f64) -> Result<DecisionTree, LearnError> {
        let node = tree.nodes.get(at as usize).ok_or(LearnError::State)?;
        let Some(split) = node.split else {
            return Ok(DecisionTree::Leaf(node.leaf as f64 * unit));
        };
        let child = |place| self.tree(tree, place, unit);
        let (left, right) = (child(split.first)?, child(split.first + 1)?);
        let input = split.column as usize;
        Ok(DecisionTree::Split(Box::new(match self.of(&split) {
            Some((edge, missing_passes)) => TreeDecision {
                input,
                test: Test::Below(edge),
                missing_passes,
                pass: left,
                fail: right,
            },
            None => {
                let test = Test::Equals(split.value);
                TreeDecision { input, test, missing_passes: false, pass: right, fail: left }
            }
        })))
    }
}
