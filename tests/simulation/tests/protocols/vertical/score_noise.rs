//! Attacks the scores of a linear training on `credit_default`, as a label holder that knows 60 of the partners' rows.
//!
//! The final scores of the known rows give the final weights. Their scores in a batch give an estimate of that batch's weights.
//! Each score of another row is then a linear equation in its features, which the attacker solves by Gaussian conditioning. It is
//! given the covariance of the features, and for each partner the best of several priors.

use quorate_models::vertical::fit::{explained, metrics};
use quorate_protocols::fedv::linear::{PartyFeatures, Targets};
use quorate_protocols::fedv::spec;
use quorate_protocols::job::Manifest;
use quorate_protocols::workload::{LabelPrivacy, VerticalModel, Workload};
use quorate_simulation::vertical::holder_view::{HolderView, OpenedScores, observe};
use quorate_simulation::vertical::{FaultRates, GivenRows, RunPlan};

use super::read;

const LOGISTIC: VerticalModel = VerticalModel::Logistic { taylor: false };
const FEATURE_ONE: f64 = 65_536.0;
const SCORE_ONE: f64 = (1u64 << 36) as f64;
/// The first rows have no label, and measure the model. The known rows follow, and then the attacked ones.
const HELD_OUT: usize = 6000;
const KNOWN: usize = 60;
const ATTACKED: usize = 500;
/// Rows whose covariance the attacker is given.
const SAMPLED: usize = 10_000;
/// The variance that stands for an exact score.
const EXACT: f64 = 1e-9;
/// Variances of a weight around its final value, which the attacker tries.
const PRIORS: [f64; 3] = [0.001, 0.01, 0.1];

/// A job with the defaults of `job create --vertical`. Each of its two partners has the first columns of its list.
#[derive(Clone, Copy, Debug)]
struct Case {
    model: VerticalModel,
    columns: [usize; 2],
}

/// A Gaussian belief about a vector.
#[derive(Clone)]
struct Belief {
    mean: Vec<f64>,
    covariance: Vec<Vec<f64>>,
}

fn dot(left: &[f64], right: &[f64]) -> f64 {
    left.iter().zip(right).map(|(a, b)| a * b).sum()
}

impl Belief {
    fn around(mean: Vec<f64>, variance: f64) -> Self {
        let mut covariance = vec![vec![0.0; mean.len()]; mean.len()];
        for (index, row) in covariance.iter_mut().enumerate() {
            row[index] = variance;
        }
        Self { mean, covariance }
    }

    /// Learns that the product with `direction` is `value`, up to noise of this `variance`.
    fn learn(&mut self, direction: &[f64], value: f64, variance: f64) {
        let gain = Vec::from_iter(self.covariance.iter().map(|row| dot(row, direction)));
        let spread = dot(&gain, direction) + variance;
        let surprise = value - dot(&self.mean, direction);
        for ((mean, row), own_gain) in self.mean.iter_mut().zip(&mut self.covariance).zip(&gain) {
            *mean += own_gain * surprise / spread;
            row.iter_mut()
                .zip(&gain)
                .for_each(|(entry, other)| *entry -= own_gain * other / spread);
        }
    }
}

/// The partners' joint features, and the beliefs about them.
struct Attack {
    rows: Vec<Vec<f64>>,
    population: Belief,
    /// The number of the first partner's columns.
    split: usize,
}

impl Attack {
    fn new(partners: &[PartyFeatures]) -> Self {
        let join = |row| {
            let values = partners.iter().flat_map(|partner| partner.row(row));
            Vec::from_iter(values.map(|value| f64::from(*value) / FEATURE_ONE))
        };
        let rows = Vec::from_iter((0..).take(partners[0].rows()).map(join));
        let mut population = Belief::around(vec![0.0; rows[0].len()], 0.0);
        for row in &rows[..SAMPLED] {
            for (entries, left) in population.covariance.iter_mut().zip(row) {
                for (entry, right) in entries.iter_mut().zip(row) {
                    *entry += left * right / SAMPLED as f64;
                }
            }
        }
        Self { rows, population, split: partners[0].columns() }
    }

    /// Learns one output's weights from the known rows, and then the attacked rows from these weights.
    fn learn_batch(
        &self,
        opened: &OpenedScores,
        output: usize,
        mut weights: Belief,
        noise: f64,
        targets: &mut [Belief],
    ) -> Vec<f64> {
        let scores = opened.others[output * opened.rows.len()..].iter();
        let rows = opened.rows.iter().map(|row| *row as usize);
        let seen = Vec::from_iter(rows.zip(scores.map(|score| *score as f64 / SCORE_ONE)));
        for (row, score) in &seen {
            if (HELD_OUT..HELD_OUT + KNOWN).contains(row) {
                weights.learn(&self.rows[*row], *score, noise);
            }
        }
        let covariances = weights.covariance.iter().zip(&self.population.covariance);
        let error_of_weights: f64 = covariances.map(|(left, right)| dot(left, right)).sum();
        for (row, score) in &seen {
            if let Some(target) =
                row.checked_sub(HELD_OUT + KNOWN).and_then(|at| targets.get_mut(at))
            {
                target.learn(&weights.mean, *score, noise + error_of_weights);
            }
        }
        weights.mean
    }

    /// Returns the share of each partner's variance that the beliefs explain.
    fn measure(&self, targets: &[Belief]) -> [f64; 2] {
        [0..self.split, self.split..self.rows[0].len()].map(|columns| {
            let mut missed = 0.0;
            let mut total = 0.0;
            for (target, row) in targets.iter().zip(&self.rows[HELD_OUT + KNOWN..]) {
                for column in columns.clone() {
                    missed += (target.mean[column] - row[column]).powi(2);
                    total += row[column].powi(2);
                }
            }
            1.0 - missed / total
        })
    }

    /// Returns how much more of a partner's variance the training batches reveal than the final scores alone.
    fn measure_gain(&self, view: &HolderView, noise: f64) -> f64 {
        let mut from_last = vec![self.population.clone(); ATTACKED];
        let unknown = Belief::around(vec![0.0; self.rows[0].len()], 1.0);
        let outputs = 0..view.last.others.len() / view.last.rows.len();
        let last_weights = Vec::from_iter(outputs.map(|output| {
            self.learn_batch(&view.last, output, unknown.clone(), EXACT, &mut from_last)
        }));
        let baseline = self.measure(&from_last);
        let mut gain = 0.0f64;
        for prior in PRIORS {
            let mut targets = from_last.clone();
            for batch in &view.batches {
                for (output, weights) in last_weights.iter().enumerate() {
                    let weights = Belief::around(weights.clone(), prior);
                    self.learn_batch(batch, output, weights, noise, &mut targets);
                }
            }
            for (share, baseline) in self.measure(&targets).into_iter().zip(baseline) {
                gain = gain.max(share - baseline);
            }
        }
        gain
    }
}

/// Returns the three parties' rows. A numeric target is the credit limit, and three classes are its ranges.
fn read_rows(case: Case) -> GivenRows {
    let table = read("credit_default.csv.gz");
    let read_column = |name: &str| {
        let position = table.position(name).unwrap();
        let cells = (0..table.rows()).map(|row| table.text(row, position));
        Vec::from_iter(cells.map(|cell| cell.parse::<f64>().unwrap()))
    };
    let standardise = |name: &str| {
        let values = read_column(name);
        let mean = values.iter().sum::<f64>() / values.len() as f64;
        let deviation = (dot(&values, &values) / values.len() as f64 - mean * mean).sqrt();
        Vec::from_iter(values.iter().map(|value| (value - mean) / deviation))
    };
    let make_block = |names: &[String]| {
        let columns = Vec::from_iter(names.iter().map(|name| standardise(name)));
        let values = (0..table.rows()).flat_map(|row| columns.iter().map(move |own| own[row]));
        PartyFeatures::new(names.len(), values)
    };
    let mut holder = vec!["age".to_owned()];
    let targets = match case.model {
        VerticalModel::Linear => Targets::real(standardise("limit_bal").into_iter()),
        VerticalModel::Softmax => {
            let classify =
                |limit: f64| u32::from(limit >= 80_000.0) + u32::from(limit >= 200_000.0);
            Targets::Classes(read_column("limit_bal").into_iter().map(classify).collect())
        }
        _ => {
            holder.push("limit_bal".to_owned());
            let labels = read_column("default").into_iter().map(|label| u32::from(label > 0.0));
            Targets::Classes(labels.collect())
        }
    };
    let bureau = [0, 2, 3, 4, 5, 6].map(|month| format!("pay_{month}"));
    let amounts = |month| [format!("bill_amt{month}"), format!("pay_amt{month}")];
    let network = Vec::from_iter((1..=6).flat_map(amounts));
    let blocks = [&holder[..], &bureau[..case.columns[0]], &network[..case.columns[1]]];
    GivenRows { blocks: blocks.map(make_block).into(), targets }
}

#[derive(Debug)]
struct Figures {
    gain: f64,
    gain_without_noise: f64,
    /// The AUC on the held-out rows, or R^2 for a number.
    fit: f64,
    fit_without_noise: f64,
}

fn attack(case: Case) -> Figures {
    let given = read_rows(case);
    let attack = Attack::new(&given.blocks[1..]);
    let count = |rows: usize| u32::try_from(rows).unwrap();
    let plan = RunPlan {
        model: case.model,
        classes: match case.model {
            VerticalModel::Linear => 0,
            VerticalModel::Softmax => 3,
            _ => 2,
        },
        features: given.blocks.iter().map(PartyFeatures::columns).collect(),
        rows: (count(attack.rows.len() - HELD_OUT), count(HELD_OUT)),
        epochs: 5,
        batch: 256,
        authorities: 1,
        labels: LabelPrivacy::Noise { epsilon: 4.0, delta: 1e-6 },
        static_features: false,
        lone_changes: false,
        selection: 0.0,
        given: Some(given.clone()),
        faults: FaultRates::NONE,
    };
    let mut job_spec = None;
    let views = observe(0, plan, |manifest| {
        manifest.version = Manifest::FOURTH_VERTICAL_EDITION;
        let Workload::Vertical(settings) = &mut manifest.workload else { unreachable!() };
        settings.learning_rate = 0.05;
        settings.max_rows = 1 << 15;
        job_spec = spec(manifest).ok().cloned();
    });
    let job_spec = job_spec.unwrap();
    let measure_fit = |view: &HolderView| {
        let by_output = view.joint.chunks(attack.rows.len());
        let scores = Vec::from_iter(by_output.flat_map(|own| &own[..HELD_OUT]).copied());
        match &given.targets {
            Targets::Classes(classes) => {
                let labels = classes[..HELD_OUT].iter().map(|class| *class as usize);
                metrics(&job_spec, &scores, &Vec::from_iter(labels)).0
            }
            Targets::Real(values) => {
                let truth = values[..HELD_OUT].iter().map(|value| *value as f64 / FEATURE_ONE);
                let predicted = scores.iter().map(|score| *score as f64 / SCORE_ONE);
                explained(&Vec::from_iter(predicted), &Vec::from_iter(truth))
            }
        }
    };
    // The attacker also tries to read the scores as exact, so that it finds a party that adds no noise.
    let variance = if case.model == VerticalModel::Linear { 8.0 } else { 2.0 };
    let gains = [variance, EXACT].map(|noise| attack.measure_gain(&views.real, noise));
    let figures = Figures {
        gain: gains[0].max(gains[1]),
        gain_without_noise: attack.measure_gain(&views.without_noise, EXACT),
        fit: measure_fit(&views.real),
        fit_without_noise: measure_fit(&views.without_noise),
    };
    println!("{case:?}: {figures:.3?}");
    figures
}

/// Attacks jobs with 4 and with 18 partners' columns, for a row of the table in `docs/leakage.md`.
fn check_gains(model: VerticalModel) -> [Figures; 2] {
    [[2, 2], [6, 12]].map(|columns| {
        let figures = attack(Case { model, columns });
        assert!(figures.gain <= 0.05, "{model:?}, {columns:?}: {figures:?}");
        figures
    })
}

#[test]
fn known_rows_rebuild_a_partner_only_from_scores_without_noise() {
    let [few_columns, many_columns] = check_gains(LOGISTIC);
    assert!(few_columns.gain_without_noise > 0.5, "{few_columns:?}");
    for figures in [few_columns, many_columns] {
        assert!(figures.fit >= figures.fit_without_noise - 0.005, "{figures:?}");
    }
}

mod long {
    use super::*;

    #[test]
    fn the_same_noise_protects_an_svm() {
        check_gains(VerticalModel::Svm);
    }

    #[test]
    fn the_same_noise_protects_three_classes() {
        check_gains(VerticalModel::Softmax);
    }

    #[test]
    fn twice_the_noise_protects_a_numeric_target() {
        check_gains(VerticalModel::Linear);
    }
}
