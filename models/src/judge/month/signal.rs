//! Tests whether a month's labels still belong to their rows.

use quorate_protocols::workload::{Schema, Workload};

use super::labels::BURST;
use crate::judge::choice::later_rows::RowKeys;
use crate::judge::choice::reference::{make_reader, score_unseen};
use crate::learn::metrics::auc;
use crate::learn::model_file::ModelFile;
use crate::remark::{Remark, RemarkKind, RemarkLevel};
use crate::rows::data::Dataset;
use crate::rows::table_read::read_all_rows;
use crate::table::Table;

/// Most rows of each class that are scored.
const MOST_SCORED: usize = 20_000;
/// Rows of the rarer class below which an AUC is chance, and the same for a bank without an earlier one.
const LEAST_CASES: [usize; 2] = [20, 100];
/// The AUC that is expected of a bank's first export.
const FIRST_AUC: f64 = 0.7;
/// Factor by which the errors of a bank's own trees may fall while the model in use fails.
const MOST_GAIN: f64 = 10.0;
/// Scores from which the model in use is sure of a row.
const SURE_SCORES: [f64; 4] = [0.2, 0.4, 0.6, 0.8];
/// Factor by which the odds of a case among those rows may fall short of the model's.
const MOST_SHORTFALL: f64 = 8.0;

/// A sample of a month's rows with two classes.
pub(super) struct LabelledRows<'a> {
    table: &'a Table,
    /// The sample's rows in the table.
    rows: Vec<usize>,
    data: Dataset,
    workload: Workload,
    is_case: Vec<bool>,
    /// The rows for which a row of each class stands.
    weights: [f64; 2],
    /// The model in use, and its probabilities of a case.
    scored: Option<(&'a ModelFile, Vec<f64>)>,
}

impl<'a> LabelledRows<'a> {
    /// Samples some `rows`. Returns `None` unless they have two classes.
    pub(super) fn read(
        table: &'a Table,
        rows: &[usize],
        schema: &Schema,
        model: Option<&'a ModelFile>,
    ) -> Option<Self> {
        let workload = make_reader(schema);
        let all = (schema.classes.len() == 2).then(|| read_all_rows(table, &workload).ok())??;
        let classes = [0, 1].map(|label| {
            Vec::from_iter(rows.iter().copied().filter(|row| all.labels[*row] == label))
        });
        let steps = classes.each_ref().map(|own| own.len().div_ceil(MOST_SCORED).max(1));
        let mut rows = Vec::from_iter(
            classes.into_iter().zip(steps).flat_map(|(own, step)| own.into_iter().step_by(step)),
        );
        rows.sort_unstable();
        let data = all.select(&rows);
        let score = |model: &'a ModelFile| {
            let own = read_all_rows(table, &model.workload).ok()?.select(&rows);
            let scores = model.scores(&own).ok().filter(|_| own.labels == data.labels)?;
            Some((model, scores.iter().map(|own| own.get(1).copied()).collect::<Option<_>>()?))
        };
        let (scored, is_case) =
            (model.and_then(score), data.labels.iter().map(|label| *label == 1).collect());
        Some(Self {
            table,
            rows,
            data,
            workload,
            is_case,
            weights: steps.map(|step| step as f64),
            scored,
        })
    }

    /// Returns how well the classes can be told apart, and a fault if that is far below the `earlier` months.
    pub(super) fn judge_ranking(&self, mut earlier: Vec<f64>) -> (Option<f64>, Option<Remark>) {
        let cases = self.is_case.iter().filter(|own| **own).count();
        let (rarer, rows) = (cases.min(self.rows.len() - cases), self.rows.len());
        earlier.sort_by(f64::total_cmp);
        let promised = self.scored.as_ref().and_then(|(model, _)| model.evaluation()?.auc);
        let known = earlier.get(earlier.len() / 2).copied().or(promised);
        if rarer < LEAST_CASES[0] {
            return (None, None);
        }
        let in_use = self.scored.as_ref().map(|(_, scores)| auc(scores, &self.is_case));
        // The standard error of the AUC of random labels (Mann and Whitney, 1947).
        let error = (rows as f64 / (12.0 * cases as f64 * (rows - cases) as f64)).sqrt();
        let usual = known.unwrap_or(FIRST_AUC);
        let least = (0.5 + (3.0 * error).max((usual - 0.5) / 3.0)).min(usual - 2.5 * error);
        if in_use.is_some_and(|auc| auc >= least) {
            return (in_use, None);
        }
        // Frauds can change, and the model in use can be poor. Any pattern speaks for the labels, so the folds mix the rows.
        let own =
            score_unseen(&self.workload, &self.data, &RowKeys::default().choose_folds(&self.rows));
        let Ok(own) = own else { return (in_use, None) };
        let best = auc(&Vec::from_iter(own.iter().map(|own| own[1])), &self.is_case)
            .max(in_use.unwrap_or(0.0));
        if let Some(in_use) =
            in_use.filter(|_| known.is_some() && MOST_GAIN * (1.0 - best) < 1.0 - usual)
        {
            let text = format!(
                "the model in use has an AUC of {in_use:.2}, but small trees reach {best:.3} instead of {usual:.2}, so a column may \
                 give the label away"
            );
            return (None, Some(Remark::new(RemarkLevel::Doubt, RemarkKind::LeakedLabels, text)));
        }
        let before = known.map_or(String::new(), |usual| format!(" instead of {usual:.2}"));
        let text = format!(
            "no model tells the classes apart (AUC {best:.2}{before}), so the labels may belong to other rows, as after a faulty join"
        );
        let is_doubtful =
            best < least && usual > 0.6 && (known.is_some() || rarer >= LEAST_CASES[1]);
        (
            Some(best),
            is_doubtful.then(|| Remark::new(RemarkLevel::Doubt, RemarkKind::ShuffledLabels, text)),
        )
    }

    /// Finds reversed labels of two frequent classes, whose shares look alike either way.
    pub(super) fn find_reversed_ranking(&self) -> Option<Remark> {
        let cases = self.is_case.iter().filter(|own| **own).count() as f64 * self.weights[1];
        let others = self.is_case.iter().filter(|own| !**own).count() as f64 * self.weights[0];
        let is_balanced = 5.0 * cases.min(others) > (cases + others).max(500.0);
        let auc = auc(&self.scored.as_ref().filter(|_| is_balanced)?.1, &self.is_case);
        let text = format!("the model in use has an AUC of {auc:.2}, so labels may be reversed");
        (auc < 0.4).then(|| Remark::new(RemarkLevel::Doubt, RemarkKind::ReversedLabels, text))
    }

    /// Finds far more rows with the negative label than expected among those that the model in use takes for cases.
    pub(super) fn find_denied_cases(&self) -> Option<Remark> {
        let (_, scores) = self
            .scored
            .as_ref()
            .filter(|(_, own)| own.iter().all(|own| (0.0..=1.0).contains(own)))?;
        let test = |sure: f64| {
            // Below and above that score: the negative rows and the cases, as labelled and as expected.
            let mut sums = [[1.0; 4]; 2];
            for (score, is_case) in scores.iter().zip(&self.is_case) {
                let (sums, weight) =
                    (&mut sums[usize::from(*score >= sure)], self.weights[usize::from(*is_case)]);
                sums[usize::from(*is_case)] += weight;
                sums[2] += weight * (1.0 - score);
                sums[3] += weight * score;
            }
            let [low, high] = sums.map(|[negative, cases, expected, suspected]| {
                negative / cases / (expected / suspected)
            });
            // A bank with less fraud than the others falls short at all scores.
            let (shortfall, [negative, _, expected, _]) = (high / low.max(1.0), sums[1]);
            // Reversed labels also put far too many cases below that score.
            (low > 0.1 && shortfall >= MOST_SHORTFALL && negative - expected >= 3.0 * BURST)
                .then_some((shortfall, sure, negative, expected))
        };
        let (shortfall, sure, negative, expected) =
            SURE_SCORES.into_iter().filter_map(test).max_by(|a, b| a.0.total_cmp(&b.0))?;
        let surest = (0..scores.len())
            .filter(|at| !self.is_case[*at])
            .max_by(|a, b| scores[*a].total_cmp(&scores[*b]))?;
        let text = format!(
            "{:.0} rows that the model in use scores above {sure} have the negative label, where it expects {expected:.0}, such as \
             {}, so a kind of case may be labelled falsely",
            negative - 1.0,
            self.table.name_line(self.rows[surest])
        );
        Some(Remark::new(RemarkLevel::Doubt, RemarkKind::DeniedCases, text).of_size(shortfall))
    }
}
