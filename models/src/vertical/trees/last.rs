//! The last model: plain boosted trees at the label holder, over its own columns and the other parties' summed score.
//!
//! The model never leaves the label holder, so its labels need no noise.
//!
//! The other parties' trees were fitted to the same labels, so even useless columns give a score that seems to predict them.
//! The last model therefore blends trees with and without that score. It estimates the share of the score's fit that is real
//! by a covariance penalty (Efron 2004, "The estimation of prediction error").

use std::collections::BTreeSet;

use quorate_protocols::fedv::linear::{RESIDUAL_BITS, TARGET_CLIP, Targets};
use quorate_protocols::fedv::trees::grow::estimate_tree_fit;
use quorate_protocols::fedv::trees::leaf_sigma;
use quorate_protocols::workload::{
    Column, ColumnKind, DEFAULT_CODE, RealTarget, Schema, TargetKind, VerticalSpec,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::TreeReasons;
use super::blend::{BlendTrainer, TreeBlend};
use crate::learn::LearnError;
use crate::learn::metrics::average_precision;
use crate::learn::model_file::leanings;
use crate::learn::plaintext_reference::alone;
use crate::rows::data::{ColumnReader, Dataset, real_value};
use crate::rows::fit::readable_rows;
use crate::table::Table;
use crate::vertical::block::fill_targets;
use crate::vertical::fit::explained;

/// Name of the feature that holds the other parties' summed score.
pub const OTHERS: &str = "(others)";
/// Most labelled rows on which the settings are chosen, and on which the last model is compared with the label holder's own.
const COMPARED_ROWS: usize = 50_000;
/// Fewest validation rows that are worth setting aside.
const LEAST_VALIDATION_ROWS: usize = 100;
/// Least weight of the trees with the others' score. Parties with few distinct rows overfit less than estimated.
const LEAST_WEIGHT: f64 = 0.1;
/// Weight from which the trees without the others' score are not worth training.
const FULL_WEIGHT: f64 = 0.9;
/// Share of a drawn tree's fit to noise that remains, because other trees fit partly the same noise. It was measured.
const NEW_FIT: f64 = 0.8;

/// How the last model compares with a model of the label holder's own columns, on a fifth of some labelled rows.
///
/// The other parties' trees have seen these rows, so the gain is an upper estimate.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LastModelGain {
    /// `average precision`, or `R2` if the target is a number.
    pub metric: String,
    pub own: f64,
    pub joint: f64,
}

/// The model with which the label holder scores rows.
#[derive(Clone, Serialize, Deserialize)]
pub struct LastModel {
    trees: TreeBlend,
    /// Absent if the label holder has no columns, or too few rows to compare.
    pub gain: Option<LastModelGain>,
}

/// Reads rows without their labels. The others' score is the last number.
fn read_rows(
    table: &Table,
    columns: &[Column],
    rows: &[usize],
    others: &[f64],
) -> Result<Dataset, LearnError> {
    let readers = columns.iter().map(|column| ColumnReader::new(table, column));
    let mut readers = readers.collect::<Result<Vec<_>, _>>()?;
    let mut data = Dataset { rows: rows.len(), labels: vec![0; rows.len()], ..Dataset::empty() };
    for (place, row) in rows.iter().enumerate() {
        for reader in &mut readers {
            let (number, level) = reader.read(*row)?;
            data.numeric.extend(number);
            data.levels.extend(level);
        }
        data.numeric.push(others[place].clamp(-1.0, 1.0));
    }
    Ok(data)
}

/// Returns the rows with 0 as the others' score. Trees on these rows have the same features, but never split that one.
fn hide_others(data: &Dataset) -> Dataset {
    let (mut hidden, width) = (data.clone(), (data.numeric.len() / data.rows.max(1)).max(1));
    hidden.numeric.iter_mut().skip(width - 1).step_by(width).for_each(|score| *score = 0.0);
    hidden
}

/// Returns the labels of `rows` as a [`Dataset`] holds them, with the range of a target that is a number.
fn read_labels(
    table: &Table,
    spec: &VerticalSpec,
    rows: &[usize],
) -> Result<(Vec<u32>, Option<RealTarget>), LearnError> {
    match (&fill_targets(table, spec, rows)?.0, &spec.target_kind) {
        (Targets::Classes(classes), _) => Ok((classes.clone(), None)),
        (Targets::Real(values), TargetKind::Real { offset, scale }) => {
            #[expect(clippy::cast_possible_truncation, reason = "the scale is within 10^15")]
            let range = RealTarget {
                offset: *offset,
                scale_log2: libm::log2(TARGET_CLIP * scale).ceil() as i16,
            };
            let (unit, step) = (
                scale / range.scale() / f64::from(1u32 << RESIDUAL_BITS),
                real_value(1) - real_value(0),
            );
            #[expect(
                clippy::cast_possible_truncation,
                clippy::cast_sign_loss,
                reason = "from 0 to 2^21"
            )]
            let label = |value: &i64| {
                (((*value as f64 * unit).clamp(-1.0, 1.0) + 1.0) / step).round() as u32
            };
            Ok((values.iter().map(label).collect(), Some(range)))
        }
        (Targets::Real(_), TargetKind::Classes(_)) => Err(LearnError::State),
    }
}

/// Estimates the share of its own label that the others' summed score of a labelled row contains.
fn estimate_leverage(spec: &VerticalSpec, labelled: usize) -> f64 {
    let Some(trees) = spec.trees() else { return 0.0 };
    let (sigma, rows) = (leaf_sigma(spec), trees.row_share * labelled as f64);
    let of_tree = estimate_tree_fit(trees, sigma, rows);
    let of_others = f64::from(trees.trees) * (1.0 - 1.0 / spec.blocks.len() as f64);
    NEW_FIT * of_others * of_tree / labelled as f64
}

/// Returns the weight of the trees with the `others`' score: the share of its covariance with the errors of the `own` trees that
/// the labels inside the score do not explain. `leverage` is in units of the score per unit of `truth`.
fn weigh_others(truth: &[f64], own: &[f64], others: &[f64], leverage: f64) -> f64 {
    let errors: Vec<f64> = truth.iter().zip(own).map(|(truth, own)| truth - own).collect();
    let mean = errors.iter().sum::<f64>() / errors.len() as f64;
    let covary = |values: &[f64]| -> f64 {
        values.iter().zip(&errors).map(|(value, error)| value * (error - mean)).sum()
    };
    let (found, apparent) = (covary(others), leverage * covary(truth));
    let real = if found > 0.0 { 1.0 - apparent / found } else { 0.0 };
    if real >= FULL_WEIGHT { 1.0 } else { real.max(LEAST_WEIGHT) }
}

/// Runs two computations at the same time.
fn run_both<A: Send, B>(first: impl FnOnce() -> A + Send, second: impl FnOnce() -> B) -> (A, B) {
    std::thread::scope(|scope| {
        let (first, second) = (scope.spawn(first), second());
        (first.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)), second)
    })
}

/// Returns the trainer of a last model, and its rows.
fn prepare(
    table: &Table,
    spec: &VerticalSpec,
    rows: &[usize],
    others: &[f64],
) -> Result<(BlendTrainer, Dataset), LearnError> {
    let own = spec.block(&spec.holder).ok_or(LearnError::State)?.columns.as_slice();
    let (labels, real) = read_labels(table, spec, rows)?;
    let classes = match &spec.target_kind {
        TargetKind::Classes(classes) => classes.clone(),
        TargetKind::Real { .. } => Vec::new(),
    };
    let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
    let columns = own.iter().cloned().chain([Column { name: OTHERS.to_owned(), kind }]).collect();
    let schema = Schema { columns, target: spec.target.clone(), classes };
    let trainer = BlendTrainer { schema, real, is_large: rows.len() > COMPARED_ROWS };
    Ok((trainer, Dataset { labels, ..read_rows(table, own, rows, others)? }))
}

/// Returns where the rows end on which settings are tried, and where those end that judge them.
/// Rows are in a pseudorandom order, so the first ones are a fair sample.
fn divide_rows(rows: usize) -> (usize, usize) {
    let end = rows.min(COMPARED_ROWS);
    (if end / 5 < LEAST_VALIDATION_ROWS { end } else { end - end / 5 }, end)
}

impl LastModel {
    /// Trains on the label holder's own columns alone, if it has any. The model ignores the others' score.
    pub(in crate::vertical) fn train_alone(
        table: &Table,
        spec: &VerticalSpec,
        rows: &[usize],
    ) -> Result<Option<Self>, LearnError> {
        let own = &spec.block(&spec.holder).ok_or(LearnError::State)?.columns;
        if own.is_empty() {
            return Ok(None);
        }
        let readable = BTreeSet::from_iter(readable_rows(table, own)?);
        let rows = &Vec::from_iter(rows.iter().copied().filter(|row| readable.contains(row)));
        let (trainer, all) = prepare(table, spec, rows, &vec![0.0; rows.len()])?;
        let (seen, end) = divide_rows(rows.len());
        let [training, validation] =
            [0..seen, seen..end].map(|own| all.select(&Vec::from_iter(own)));
        let (_, shapes) = trainer.search(&training, &validation)?;
        Ok(Some(Self {
            trees: trainer.blend(vec![(1.0, trainer.train(&shapes, &all)?)]),
            gain: None,
        }))
    }

    /// Trains usual trees for several classes on the label holder's rows `seen`, and returns their scores of other `rows`.
    pub(in crate::vertical) fn score_classes_alone(
        table: &Table,
        spec: &VerticalSpec,
        [seen, rows]: [&[usize]; 2],
    ) -> Result<Vec<Vec<f64>>, LearnError> {
        let own = &spec.block(&spec.holder).ok_or(LearnError::State)?.columns;
        let readable = BTreeSet::from_iter(readable_rows(table, own)?);
        let seen = Vec::from_iter(
            seen.iter().copied().filter(|row| readable.contains(row)).take(COMPARED_ROWS),
        );
        let (trainer, known) = prepare(table, spec, &seen, &vec![0.0; seen.len()])?;
        let workload = crate::learn::boost::plan_exact_trees(trainer.schema);
        let new = read_rows(table, own, rows, &vec![0.0; rows.len()])?;
        leanings(&workload, &DEFAULT_CODE, &alone(&workload, &DEFAULT_CODE, &known)?, &new)
    }

    /// Returns the scores of a model from [`LastModel::train_alone`].
    pub(in crate::vertical) fn score_alone(
        &self,
        table: &Table,
        columns: &[Column],
        rows: &[usize],
    ) -> Result<Vec<f64>, LearnError> {
        self.score(table, columns, (rows, &vec![0.0; rows.len()]))
    }

    /// Trains on the labelled `rows` of the label holder's table, and on the `others`' summed score of each.
    ///
    /// # Errors
    /// [`LearnError::Data`] if the table does not fit the job.
    pub fn train(
        table: &Table,
        spec: &VerticalSpec,
        (rows, others): (&[usize], &[f64]),
    ) -> Result<Self, LearnError> {
        let unit = match &spec.target_kind {
            TargetKind::Classes(_) => 1.0,
            TargetKind::Real { scale, .. } => 8.0 * *scale,
        };
        Self::train_with(table, spec, (rows, others), estimate_leverage(spec, rows.len()) / unit)
    }

    /// As [`LastModel::train`], given how far one unit of a row's target has moved its others' score.
    pub(in crate::vertical) fn train_with(
        table: &Table,
        spec: &VerticalSpec,
        (rows, others): (&[usize], &[f64]),
        leverage: f64,
    ) -> Result<Self, LearnError> {
        let own = spec.block(&spec.holder).ok_or(LearnError::State)?.columns.as_slice();
        let (trainer, all) = prepare(table, spec, rows, others)?;
        let real = trainer.real;
        let truth = trainer.read_truth(&all);

        let (seen, end) = divide_rows(rows.len());
        let select = |from: usize, to: usize| all.select(&(from..to).collect::<Vec<_>>());
        let (training, validation) = (select(0, seen), select(seen, end));
        let (joint, joint_shapes) = trainer.search(&training, &validation)?;

        let weigh = |alone: &TreeBlend, data: &Dataset| -> Result<f64, LearnError> {
            let count = data.rows;
            Ok(weigh_others(&truth[..count], &alone.score(data)?, &others[..count], leverage))
        };
        // The trees with the others' score take longest and need no weight, so all else is done meanwhile.
        let (with_others, rest) = run_both(
            || trainer.train(&joint_shapes, &all),
            || -> Result<_, LearnError> {
                let (alone, shapes) = trainer.search(&hide_others(&training), &validation)?;
                let mut weight = weigh(&alone, &select(0, end))?;
                // With a rare class, the sample only suffices to recognize a clear gain.
                if weight < 1.0 && trainer.is_large {
                    weight = weigh(&alone, &all)?;
                }
                let without = (weight < 1.0).then(|| trainer.train(&shapes, &hide_others(&all)));
                Ok((alone, weight, without.transpose()?))
            },
        );
        let (alone, weight, without) = rest?;

        let measure = |trees: &TreeBlend| -> Result<f64, LearnError> {
            let (scores, truth) = (trees.score(&validation)?, &truth[seen..end]);
            let is_positive: Vec<bool> = truth.iter().map(|class| *class > 0.5).collect();
            Ok(match real {
                None => average_precision(&scores, &is_positive),
                Some(_) => explained(&scores, truth),
            })
        };
        let mut gain = None;
        if !own.is_empty() && seen < end {
            let metric = if real.is_some() { "R2" } else { "average precision" }.to_owned();
            let own = measure(&alone)?;
            let found = LastModelGain { metric, own, joint: measure(&joint.mix(weight, alone))? };
            gain = Some(found).filter(|found| found.own.is_finite() && found.joint.is_finite());
        }

        let mut groups = vec![(weight, with_others?)];
        groups.extend(without.map(|trees| (1.0 - weight, trees)));
        Ok(Self { trees: trainer.blend(groups), gain })
    }

    /// Returns each row's probability of the positive class, or its number. `columns` are the label holder's.
    ///
    /// # Errors
    /// [`LearnError::Data`] if the table lacks a column.
    pub fn score(
        &self,
        table: &Table,
        columns: &[Column],
        (rows, others): (&[usize], &[f64]),
    ) -> Result<Vec<f64>, LearnError> {
        self.trees.score(&read_rows(table, columns, rows, others)?)
    }

    pub(super) fn explain(
        &self,
        table: &Table,
        columns: &[Column],
        (rows, others): (&[usize], &[f64]),
    ) -> Result<TreeReasons, LearnError> {
        let rows = self.trees.explain(&read_rows(table, columns, rows, others)?)?;
        Ok(TreeReasons { features: self.trees.features(), rows })
    }

    pub(in crate::vertical) fn to_xgboost(&self) -> Result<Value, LearnError> {
        self.trees.to_xgboost()
    }
}

#[cfg(test)]
mod tests {
    use std::fmt::Write as _;

    use quorate_protocols::fedv::trees::grow::{LEAF_ONE, TreeColumn, TreeGrower};
    use quorate_protocols::wire::Name;
    use quorate_protocols::workload::{Block, LabelPrivacy, VerticalModel, VerticalTrees};
    use rand_chacha::ChaCha20Rng;
    use rand_core::{Rng as _, SeedableRng as _};

    use super::*;
    use crate::learn::local_trees::LocalTrees;

    const LABELLED: usize = 3000;
    const ROWS: usize = 15_000;

    /// A job of three parties. The label holder has the columns `a` and `b`, and each partner has ten.
    struct PartnerCase {
        spec: VerticalSpec,
        table: Table,
        own: Vec<[f64; 2]>,
        truth: Vec<f64>,
        others: Vec<f64>,
    }

    /// Returns a number from -1 to 1.
    fn uniform(rng: &mut ChaCha20Rng) -> f32 {
        (rng.next_u32() >> 8) as f32 / 8_388_608.0 - 1.0
    }

    fn create_spec(target_kind: TargetKind) -> VerticalSpec {
        let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
        let columns = ["a", "b"].map(|name| Column { name: name.into(), kind: kind.clone() });
        let block =
            |party: &str| Block { party: Name::new(party).unwrap(), columns: columns.to_vec() };
        let spec = VerticalSpec {
            blocks: ["holder", "partner-1", "partner-2"].map(block).to_vec(),
            holder: Name::new("holder").unwrap(),
            target: "target".into(),
            target_kind,
            identifiers: vec!["id".into()],
            model: VerticalModel::Linear,
            l2: 0.0,
            selection: 0.0,
            epochs: 0,
            batch: 0,
            learning_rate: 0.0,
            momentum: 0.0,
            labels: LabelPrivacy::Noise { epsilon: 4.0, delta: 1e-5 },
            static_features: false,
            lone_changes: false,
            max_rows: 1 << 20,
        };
        spec.with_trees(VerticalTrees::default())
    }

    /// Grows the job's trees in plaintext, and returns the partners' summed score of each row.
    fn score_others(
        spec: &VerticalSpec,
        parties: &[&[Vec<f32>]],
        labels: &[f64],
        rng: &mut ChaCha20Rng,
    ) -> Vec<f64> {
        let (trees, sigma) = (*spec.trees().unwrap(), leaf_sigma(spec));
        let column =
            |values: &Vec<f32>| TreeColumn { is_category: false, values: values.clone().into() };
        let mut growers: Vec<TreeGrower> = parties
            .iter()
            .map(|own| TreeGrower::new(trees, own.iter().map(column).collect(), ROWS, Vec::new()))
            .collect();
        let sum = |growers: &[TreeGrower], row: usize| {
            growers.iter().map(|own| own.scores()[row]).sum::<i64>() as f64 / LEAF_ONE
        };
        for number in 0..trees.trees {
            let owner = number as usize % growers.len();
            let draft = growers[owner].draw(number, (0..).take(LABELLED).collect(), rng);
            let noise = |_| sigma * f64::from(uniform(rng) + uniform(rng) + uniform(rng));
            let mut sums: Vec<f64> = (0..64).map(noise).collect();
            for (row, label) in labels.iter().enumerate().take(LABELLED) {
                sums[usize::from(draft.leaves[row])] += label - sum(&growers, row);
            }
            growers[owner].grow(draft, &sums, sigma);
        }
        (0..ROWS).map(|row| (256.0 * sum(&growers[1..], row)).round() / 256.0).collect()
    }

    impl PartnerCase {
        /// `weight` is how much one column of each partner matters.
        fn generate(seed: u64, weight: f32, is_number: bool) -> Self {
            let mut rng = ChaCha20Rng::seed_from_u64(seed);
            let x: Vec<Vec<f32>> =
                (0..23).map(|_| (0..ROWS).map(|_| uniform(&mut rng)).collect()).collect();
            let target = |row: usize| {
                let sum = x[0][row] + x[1][row] + x[22][row] + weight * (x[2][row] + x[12][row]);
                if is_number { f64::from(sum) } else { f64::from(u8::from(sum > 1.0)) }
            };
            let truth: Vec<f64> = (0..ROWS).map(target).collect();
            let own: Vec<[f64; 2]> =
                (0..ROWS).map(|row| [x[0][row], x[1][row]].map(f64::from)).collect();
            let mut text = "a,b,target\n".to_owned();
            for ([a, b], target) in own.iter().zip(&truth) {
                writeln!(text, "{a},{b},{target}").unwrap();
            }
            let (kind, unit) = if is_number {
                (TargetKind::Real { offset: 0.0, scale: 1.5 }, 12.0)
            } else {
                (TargetKind::Classes(vec!["0".into(), "1".into()]), 1.0)
            };
            let spec = create_spec(kind);
            let labels: Vec<f64> = truth.iter().map(|target| target / unit).collect();
            let others = score_others(&spec, &[&x[..2], &x[2..12], &x[12..22]], &labels, &mut rng);
            Self { spec, table: Table::parse(text.as_bytes()).unwrap(), own, truth, others }
        }

        fn train(&self) -> LastModel {
            let rows: Vec<usize> = (0..LABELLED).collect();
            LastModel::train(&self.table, &self.spec, (&rows, &self.others[..LABELLED])).unwrap()
        }

        /// Returns the average precision on new rows of the last model, and of plain trees without and with the others' score.
        fn measure(&self) -> [f64; 3] {
            let (rows, columns) = ((0..ROWS).collect::<Vec<_>>(), &self.spec.blocks[0].columns);
            let (labels, _) = read_labels(&self.table, &self.spec, &rows).unwrap();
            let joint =
                Dataset { labels, ..read_rows(&self.table, columns, &rows, &self.others).unwrap() };
            let score_plainly = |data: &Dataset| {
                let score = Column { name: OTHERS.into(), ..columns[0].clone() };
                let schema = Schema {
                    columns: columns.iter().cloned().chain([score]).collect(),
                    target: "target".into(),
                    classes: vec!["0".into(), "1".into()],
                };
                let trees = LocalTrees::train(schema, None, &data.select(&rows[..LABELLED]));
                trees.unwrap().score(data).unwrap()
            };
            let last = self.train().score(&self.table, columns, (&rows, &self.others)).unwrap();
            let truth: Vec<bool> =
                self.truth[LABELLED..].iter().map(|class| *class > 0.5).collect();
            [last, score_plainly(&hide_others(&joint)), score_plainly(&joint)]
                .map(|scores| average_precision(&scores[LABELLED..], &truth))
        }
    }

    #[test]
    fn useless_partners_do_not_harm_the_last_model() {
        let (mut lost, mut avoided) = (0.0, 0.0);
        for seed in 0..3 {
            let [last, own, plain] = PartnerCase::generate(seed, 0.0, false).measure();
            // With 3,000 labelled rows, the choice of depth and length alone moves a single result by about 0.01.
            assert!(last >= own - 0.015, "seed {seed}: average precision {last}, alone {own}");
            lost += (own - last) / 3.0;
            avoided += (last - plain) / 3.0;
        }
        assert!(lost < 0.01, "the last model loses {lost} on average");
        assert!(avoided > 0.005, "plain trees on the others' score lose only {avoided}");
    }

    #[test]
    fn useful_partners_improve_the_last_model() {
        let [last, own, plain] = PartnerCase::generate(3, 0.6, false).measure();
        assert!(last > own + 0.05 && last > plain - 0.02, "{last}, alone {own}, plain {plain}");
    }

    /// Returns the margin that an XGBoost file gives to a row, without its base score.
    fn follow_trees(file: &Value, row: [f64; 3]) -> f64 {
        let trees = file["learner"]["gradient_booster"]["model"]["trees"].as_array().unwrap();
        let leaf = |tree: &Value| {
            let read = |key: &str, node: usize| {
                tree[key][node].as_u64().map(|number| usize::try_from(number).unwrap())
            };
            let mut node = 0;
            while let Some(left) = read("left_children", node) {
                let value = row[read("split_indices", node).unwrap()];
                node =
                    left + usize::from(value >= tree["split_conditions"][node].as_f64().unwrap());
            }
            tree["split_conditions"][node].as_f64().unwrap()
        };
        assert!(trees.iter().enumerate().all(|(id, tree)| tree["id"] == id));
        trees.iter().map(leaf).sum()
    }

    #[test]
    fn the_file_and_the_reasons_of_a_blend_agree_with_its_scores() {
        for is_number in [false, true] {
            let case = PartnerCase::generate(4, 0.2, is_number);
            let (last, columns) = (case.train(), &case.spec.blocks[0].columns);
            let rows: Vec<usize> = (LABELLED..LABELLED + 20).collect();
            let scored = (rows.as_slice(), &case.others[LABELLED..][..20]);
            let scores = last.score(&case.table, columns, scored).unwrap();
            let reasons = last.explain(&case.table, columns, scored).unwrap();
            let file = last.to_xgboost().unwrap();
            assert_eq!(reasons.features, ["a", "b", OTHERS]);
            for ((row, score), reasons) in rows.iter().zip(scores).zip(&reasons.rows) {
                let margin = if is_number { score } else { libm::log(score / (1.0 - score)) };
                let [a, b] = case.own[*row];
                let followed = follow_trees(&file, [a, b, case.others[*row]]);
                assert!((followed - margin).abs() < 1e-6, "{followed}, {margin}");
                assert!(
                    (reasons.iter().sum::<f64>() - margin).abs() < 1e-6,
                    "{reasons:?}, {margin}"
                );
            }
        }
    }
}
