//! Compares a joint model with a party's own on rows that neither has seen, for every kind of model.

use std::ops::Range;

use serde::Serialize;

use super::super::compare::{JointAndOwn, JointAndOwnErrors, LEAST_ROWS, ModelQuality};
use crate::learn::metrics::{average_precision, strongest};

/// The groups that a jackknife leaves out in turn, and the two-sided 95 % quantile of Student's t for so many.
const JACKKNIFE: (usize, f64) = (20, 2.093);
/// Models that differ by less look alike in a table.
const LEAST_GAIN: f64 = 0.001;

/// For the own and the joint model, the position and the score of each row, from the highest score.
type Ranks = Option<[Vec<(usize, f64)>; 2]>;

#[derive(Clone)]
struct PairedRow {
    /// The class, or the number.
    truth: f64,
    weight: f64,
    /// The values of the own and of the joint model, one for each class.
    scores: [Vec<f64>; 2],
}

/// The scores of both models on some labelled rows.
#[derive(Clone, Default)]
pub struct PairedScores {
    /// 0 if the target is a number.
    classes: usize,
    is_weighted: bool,
    rows: Vec<PairedRow>,
    /// The rows of each bank, if these are the rows of several.
    banks: Vec<Range<usize>>,
}

/// A bank's own model beside the joint one, and beside the result of its last step if it has one.
#[derive(Clone)]
pub struct BankScores {
    pub joint: PairedScores,
    pub adapted: Option<PairedScores>,
}

/// The figures of both models.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(untagged)]
pub enum GainFigures {
    Classes(JointAndOwn),
    Number(JointAndOwnErrors),
}

/// How the joint model compares with the own one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    Better,
    WithinChance,
    Worse,
}

/// One line of a comparison.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Gain {
    #[serde(flatten)]
    pub figures: GainFigures,
    /// The joint model's mean score. With over two classes, it is that of each row's likeliest class.
    pub mean_score: f64,
    /// What that mean should be: the share of cases, the mean number, or the share of rows with the likeliest class.
    pub true_rate: f64,
    pub verdict: Verdict,
    /// The main measure of the own and of the joint model, on which the verdict rests. For several banks, it is the mean of theirs.
    #[serde(skip)]
    pub compared: [f64; 2],
    /// Whether the scores are margins, and so no rates.
    #[serde(skip)]
    pub has_margins: bool,
}

impl Gain {
    /// Returns whether the joint model has the worse figure, by chance or not.
    #[must_use]
    pub fn loses(self) -> bool {
        self.figures.measure_lead(self.compared) <= -LEAST_GAIN
    }
}

impl GainFigures {
    /// Returns the main measure, whether less is better, and its values for the own and the joint model.
    #[must_use]
    pub fn find_main(self) -> ((&'static str, bool), [f64; 2]) {
        match self {
            Self::Classes(JointAndOwn { own, joint, .. }) => {
                match own.average_precision.zip(joint.average_precision) {
                    Some(both) => (("average precision", false), both.into()),
                    None => (("AUC", false), [own.auc, joint.auc]),
                }
            }
            Self::Number(errors) => (("RMSE", true), [errors.own_rmse, errors.joint_rmse]),
        }
    }

    /// Returns by how much the joint model is better, given two values of the main measure. For an error, that is a share of the
    /// own one.
    fn measure_lead(self, [alone, joint]: [f64; 2]) -> f64 {
        match self {
            Self::Number(_) => (alone - joint) / alone,
            Self::Classes(_) => joint - alone,
        }
    }
}

impl PairedScores {
    pub(crate) fn new(
        classes: usize,
        truths: Vec<f64>,
        weights: Option<Vec<f64>>,
        [own, joint]: [Vec<Vec<f64>>; 2],
    ) -> Self {
        let pair = |(at, (truth, scores)): (usize, (f64, (_, _)))| PairedRow {
            truth,
            weight: weights.as_ref().map_or(1.0, |all| all[at]),
            scores: [scores.0, scores.1],
        };
        let rows =
            truths.into_iter().zip(own.into_iter().zip(joint)).enumerate().map(pair).collect();
        Self { classes, is_weighted: weights.is_some(), rows, banks: Vec::new() }
    }

    pub(crate) fn of_classes(classes: usize, labels: Vec<u32>, scores: [Vec<Vec<f64>>; 2]) -> Self {
        Self::new(classes, labels.into_iter().map(f64::from).collect(), None, scores)
    }

    /// Takes each row's label, and its own and joint probability.
    pub fn of_two_classes(rows: impl Iterator<Item = (bool, [f64; 2])>) -> Self {
        let pair = |(label, scores): (bool, [f64; 2])| PairedRow {
            truth: label.into(),
            weight: 1.0,
            scores: scores.map(|chance| vec![1.0 - chance, chance]),
        };
        Self { classes: 2, is_weighted: false, rows: rows.map(pair).collect(), banks: Vec::new() }
    }

    /// Returns the rows of all `parts` together. Each keeps the score of its own party's model.
    #[must_use]
    pub fn join(parts: Vec<Self>) -> Self {
        let mut banks = Vec::new();
        let mut start = 0;
        for part in &parts {
            banks.push(start..start + part.rows.len());
            start += part.rows.len();
        }
        let add = |mut all: Self, part: Self| {
            all.rows.extend(part.rows);
            all
        };
        Self { banks, ..parts.into_iter().reduce(add).unwrap_or_default() }
    }

    /// Puts another model's `scores` in place of the joint one's.
    pub(crate) fn replace_joint(&mut self, scores: Vec<Vec<f64>>) {
        self.rows.iter_mut().zip(scores).for_each(|(row, scores)| row.scores[1] = scores);
    }

    fn count_cases(&self) -> usize {
        self.rows.iter().filter(|row| row.truth == 1.0).count()
    }

    /// Returns the rows of the rarer of two classes, and otherwise all rows.
    fn count_rarer(&self) -> usize {
        let (cases, rows) = (self.count_cases(), self.rows.len());
        if self.classes == 2 { cases.min(rows - cases) } else { rows }
    }

    /// Returns whether these rows tell anything by themselves.
    #[must_use]
    pub fn has_enough(&self) -> bool {
        self.count_rarer() >= LEAST_ROWS
    }

    /// Returns the main measure of both models on the rows that `counts` accepts, by their position.
    ///
    /// Ranks are compared within each bank, and averaged by the banks' rarer rows. One list of all banks' rows would reward the own
    /// models for knowing their bank's rate.
    fn compare(&self, ranks: &Ranks, counts: impl Fn(&usize) -> bool) -> [f64; 2] {
        let mut sums = [0.0; 2];
        let mut total = 0.0;
        for bank in self.banks.iter().filter(|_| self.classes > 0) {
            let is_own = |row: &usize| bank.contains(row) && counts(row);
            let rows = bank.clone().filter(&counts).count();
            let cases =
                bank.clone().filter(&counts).filter(|row| self.rows[*row].truth == 1.0).count();
            let weight = if self.classes == 2 { cases.min(rows - cases) } else { rows } as f64;
            let [alone, joint] = self.measure_main(ranks, is_own);
            if weight > 0.0 && (alone + joint).is_finite() {
                sums[0] += weight * alone;
                sums[1] += weight * joint;
                total += weight;
            }
        }
        if total > 0.0 {
            return sums.map(|sum| sum / total);
        }
        self.measure_main(ranks, counts)
    }

    /// Sorts the rows once for all groups of the jackknife, if the main measure is a plain average precision.
    fn rank(&self) -> Ranks {
        let rank = |model: usize| {
            let mut rows =
                Vec::from_iter(self.rows.iter().map(|row| row.scores[model][1]).enumerate());
            rows.sort_unstable_by(|a, b| b.1.total_cmp(&a.1));
            rows
        };
        (self.classes == 2 && !self.is_weighted).then(|| [0, 1].map(rank))
    }

    fn measure_main(&self, ranks: &Ranks, counts: impl Fn(&usize) -> bool) -> [f64; 2] {
        let Some(ranks) = ranks else {
            return self.measure((0..self.rows.len()).filter(counts)).find_main().1;
        };
        ranks.each_ref().map(|rows| {
            let rows = rows.iter().filter(|(row, _)| counts(row));
            let (scores, cases): (Vec<_>, Vec<_>) =
                rows.map(|(row, score)| (*score, self.rows[*row].truth == 1.0)).unzip();
            average_precision(&scores, &cases)
        })
    }

    /// Returns the figures of the rows at these `positions`.
    fn measure(&self, positions: impl Iterator<Item = usize>) -> GainFigures {
        let rows = Vec::from_iter(positions.map(|at| &self.rows[at]));
        let weights = Vec::from_iter(rows.iter().map(|row| row.weight));
        if self.classes == 0 {
            let [own_rmse, joint_rmse] = [0, 1].map(|model| {
                let squares =
                    rows.iter().map(|row| row.weight * (row.scores[model][0] - row.truth).powi(2));
                libm::sqrt(squares.sum::<f64>() / weights.iter().sum::<f64>())
            });
            return GainFigures::Number(JointAndOwnErrors {
                rows: rows.len(),
                joint_rmse,
                own_rmse,
            });
        }
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a class")]
        let labels = Vec::from_iter(rows.iter().map(|row| row.truth as u32));
        let [own, joint] = [0, 1].map(|model| {
            let chances = Vec::from_iter(rows.iter().map(|row| row.scores[model].clone()));
            ModelQuality::weigh(
                &chances,
                &labels,
                self.is_weighted.then_some(&weights),
                self.classes == 2,
            )
        });
        let positives =
            (self.classes == 2).then(|| labels.iter().filter(|label| **label == 1).count());
        GainFigures::Classes(JointAndOwn { rows: rows.len(), positives, joint, own })
    }

    /// Returns the standard error of the lead, by a jackknife. Each group is a run of rows within each class, because
    /// neighbouring rows can belong to one customer.
    fn estimate_error(&self, ranks: &Ranks, figures: GainFigures) -> f64 {
        let (groups, cases) = (JACKKNIFE.0, self.count_cases());
        let (sizes, mut seen) = ([self.rows.len() - cases, cases], [0, 0]);
        let choose = |row: &PairedRow| {
            let class = usize::from(row.truth == 1.0);
            seen[class] += 1;
            (seen[class] - 1) * groups / sizes[class]
        };
        let group_of = Vec::from_iter(self.rows.iter().map(choose));
        let leads =
            Vec::from_iter((0..groups).map(|group| {
                figures.measure_lead(self.compare(ranks, |row| group_of[*row] != group))
            }));
        let (count, mean) = (groups as f64, leads.iter().sum::<f64>() / groups as f64);
        libm::sqrt(
            (count - 1.0) / count * leads.iter().map(|lead| (lead - mean).powi(2)).sum::<f64>(),
        )
    }

    /// Returns the figures of all rows, unless there are none or one of two classes is missing.
    #[must_use]
    pub fn list_figures(&self) -> Option<GainFigures> {
        (self.count_rarer() > 0).then(|| self.measure(0..self.rows.len()))
    }

    /// As [`PairedScores::list_figures`], with the calibration and the verdict.
    #[must_use]
    pub fn judge(&self) -> Option<Gain> {
        let figures = self.list_figures()?;
        let ranks = self.rank();
        let compared = self.compare(&ranks, |_| true);
        let lead = figures.measure_lead(compared);
        let is_clear = self.has_enough()
            && lead.abs() >= LEAST_GAIN
            && lead.abs() > JACKKNIFE.1 * self.estimate_error(&ranks, figures);
        let verdict = match (is_clear, lead > 0.0) {
            (false, _) => Verdict::WithinChance,
            (true, true) => Verdict::Better,
            (true, false) => Verdict::Worse,
        };
        let calibrate = |PairedRow { truth, scores: [_, joint], .. }: &PairedRow| match joint
            .as_slice()
        {
            [score] | [_, score] => [*score, *truth],
            all => [all[strongest(all) as usize], f64::from(f64::from(strongest(all)) == *truth)],
        };
        let total: f64 = self.rows.iter().map(|row| row.weight).sum();
        let [mean_score, true_rate] = [0, 1].map(|at| {
            self.rows.iter().map(|row| row.weight * calibrate(row)[at]).sum::<f64>() / total
        });
        let is_margin = |score: &f64| !(0.0..=1.0).contains(score);
        let has_margins =
            self.classes > 0 && self.rows.iter().any(|row| row.scores[1].iter().any(is_margin));
        Some(Gain { figures, mean_score, true_rate, verdict, compared, has_margins })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::draw::RandomDraws;

    /// Returns rows on which the own and the joint model see the label with these strengths, beside their own noise.
    fn draw_scores(seed: u64, rows: usize, strengths: [f64; 2]) -> PairedScores {
        let mut draw = RandomDraws::new(seed, "gain", 0);
        let row = |at: usize| {
            let is_case = at.is_multiple_of(20);
            (
                is_case,
                strengths.map(|strength| {
                    (strength * f64::from(is_case) + draw.unit()) / (1.0 + strength)
                }),
            )
        };
        PairedScores::of_two_classes((0..rows).map(row))
    }

    #[test]
    fn only_a_lead_beyond_chance_counts() {
        let count = |strengths, verdict| {
            (0..100)
                .filter(|seed| {
                    draw_scores(*seed, 600, strengths).judge().unwrap().verdict == verdict
                })
                .count()
        };
        assert!(count([0.4, 0.4], Verdict::WithinChance) >= 92);
        assert!(count([0.2, 0.8], Verdict::Better) >= 95);
        assert!(count([0.8, 0.2], Verdict::Worse) >= 95);
        assert_eq!(draw_scores(0, 180, [0.0, 9.0]).judge().unwrap().verdict, Verdict::WithinChance);
    }

    #[test]
    fn own_models_gain_nothing_from_knowing_their_bank_s_rate() {
        let make_bank = |seed, step: usize, level: f64| {
            let mut draw = RandomDraws::new(seed, "gain", 0);
            let make_row = |at: usize| {
                let is_case = at.is_multiple_of(step);
                let alone = level + 0.1 * draw.unit();
                let joint = (0.1 * f64::from(is_case) + draw.unit()) / 1.1;
                (is_case, [alone, joint])
            };
            PairedScores::of_two_classes((0..4000).map(make_row))
        };
        let all = PairedScores::join(vec![
            make_bank(1, 50, 0.0),
            make_bank(2, 50, 0.0),
            make_bank(3, 2, 0.5),
        ]);
        let gain = all.judge().unwrap();
        let [alone, joint] = gain.figures.find_main().1;
        assert!(joint < alone, "one list favours the own models");
        assert_eq!(gain.verdict, Verdict::Better);
        assert!(!gain.loses() && !gain.has_margins);
    }

    #[test]
    fn the_mean_score_and_the_true_rate_are_weighted() {
        let scores = [vec![vec![0.5, 0.5]; 2], vec![vec![0.9, 0.1], vec![0.5, 0.5]]];
        let gain =
            PairedScores::new(2, vec![0.0, 1.0], Some(vec![3.0, 1.0]), scores).judge().unwrap();
        assert_eq!((gain.mean_score, gain.true_rate), (0.2, 0.25));
        let scores = [vec![vec![0.0]; 2], vec![vec![1.0], vec![2.0]]];
        let gain = PairedScores::new(0, vec![1.0, 5.0], None, scores).judge().unwrap();
        assert_eq!(
            (gain.mean_score, gain.true_rate, gain.figures.find_main().1),
            (1.5, 3.0, [13f64.sqrt(), 4.5f64.sqrt()])
        );
        assert!(PairedScores::of_two_classes([(false, [0.1, 0.2])].into_iter()).judge().is_none());
    }
}
