//! What makes the training of a party fair: how much each row counts, or what its score costs.
//!
//! To find the weights, the first round counts the rows by group and class.

use quorate_protocols::model::ModelState;
use quorate_protocols::workload::{FairBy, FairSpec};

use super::super::LearnError;
use super::features::Design;
use super::model::Net;
use crate::rows::data::Dataset;

/// Most that a row weighs in a sum of clipped vectors, where each rare cell makes all others count less.
const MOST_WEIGHT: f64 = 4.0;

/// The group of each row.
fn groups<'a>(
    spec: &FairSpec,
    data: &'a Dataset,
) -> Result<impl Iterator<Item = usize> + 'a, LearnError> {
    let (place, _) = spec.groups().ok_or(LearnError::State)?;
    let categories = (data.levels.len() / data.rows.max(1)).max(1);
    Ok(data.levels.chunks(categories).map(move |row| row.get(place).map_or(0, |own| *own as usize)))
}

/// Rows of each group and class, the classes of a group side by side.
///
/// # Errors
/// [`LearnError::State`] when the rows are of another schema.
pub fn counts(spec: &FairSpec, data: &Dataset) -> Result<Vec<i64>, LearnError> {
    let (_, all) = spec.groups().ok_or(LearnError::State)?;
    let classes = spec.train.schema.classes.len();
    let mut cells = vec![0; usize::try_from(all).map_err(|_| LearnError::State)? * classes];
    for (group, (label, weight)) in groups(spec, data)?.zip(data.weighted_labels()) {
        let cell = cells.get_mut(group * classes + label as usize);
        *cell.ok_or(LearnError::State)? += weight;
    }
    Ok(cells)
}

/// w(s, y) = P(s) P(y) / P(s, y), by which group and class are independent; their mean over all rows is 1. Noise can leave a
/// cell less than none.
fn independent(counts: &[i64], classes: usize) -> Vec<f64> {
    let counts: Vec<i64> = counts.iter().map(|rows| (*rows).max(0)).collect();
    let all = counts.iter().sum::<i64>() as f64;
    let of_class = |class: usize| counts.iter().skip(class).step_by(classes).sum::<i64>() as f64;
    let weight = |(cell, rows): (usize, &i64)| {
        let group = cell / classes * classes;
        let of_group = counts[group..group + classes].iter().sum::<i64>() as f64;
        if *rows == 0 { 1.0 } else { of_group * of_class(cell % classes) / (all * *rows as f64) }
    };
    counts.iter().enumerate().map(weight).collect()
}

/// What each cell of [`counts`] weighs after the first sum.
fn weights(spec: &FairSpec, state: &ModelState) -> Result<Vec<f64>, LearnError> {
    let counts = FairSpec::told(state).ok_or(LearnError::State)?;
    Ok(independent(counts, spec.train.schema.classes.len()))
}

/// The value of each row's cell; 0 for a row that does not count.
fn of_rows(spec: &FairSpec, data: &Dataset, cells: &[f64]) -> Result<Vec<f64>, LearnError> {
    let classes = spec.train.schema.classes.len();
    let cell = groups(spec, data)?.zip(data.weighted_labels()).map(|(group, (label, weight))| {
        let cell = cells.get(group * classes + label as usize).ok_or(LearnError::State)?;
        Ok(if weight == 0 { 0.0 } else { *cell })
    });
    cell.collect()
}

/// What each row counts in a sum of clipped vectors, where no row may count more than once: its weight as a share of the
/// largest one, which all parties know.
///
/// # Errors
/// [`LearnError::State`] when the rows are of another schema, or the state has no counts.
pub(super) fn shares(
    spec: &FairSpec,
    state: &ModelState,
    data: &Dataset,
) -> Result<Vec<f64>, LearnError> {
    let mut cells = weights(spec, state)?;
    let most = cells.iter().copied().fold(1.0, f64::max).min(MOST_WEIGHT);
    cells.iter_mut().for_each(|weight| *weight = weight.min(most) / most);
    of_rows(spec, data, &cells)
}

/// Sets what each row of a design counts, or is pulled by, in the training from the shared weights `w`.
pub(super) fn treat(
    spec: &FairSpec,
    state: &ModelState,
    data: &Dataset,
    (net, w): (&Net, &[f64]),
    design: &mut Design,
) -> Result<(), LearnError> {
    let groups: Vec<usize> = groups(spec, data)?.collect();
    if spec.fair.by == FairBy::Weights {
        let weights = of_rows(spec, data, &weights(spec, state)?)?;
        design.treated = weights.into_iter().map(|weight| [weight, 0.0]).collect();
        return Ok(());
    }
    // The slope of the prejudice index in a row's probability: ln P(y=1|s)/P(y=1) - ln P(y=0|s)/P(y=0), with the model's
    // shares on this party's rows at the shared weights. The slopes of the shares themselves cancel out.
    let mut scratch = net.scratch();
    let chances: Vec<f64> = (0..design.rows)
        .map(|row| net.leanings(net.scores(w, &design.row(row), &mut scratch))[1])
        .collect();
    let weights: Vec<f64> = (0..design.rows).map(|row| design.row(row).weight).collect();
    let share = |keep: &dyn Fn(usize) -> bool| {
        let all = chances.iter().zip(&groups).zip(&weights);
        let kept = all.filter(|((_, group), weight)| **weight > 0.0 && keep(**group));
        let (sum, rows) =
            kept.fold((0.0, 0.0), |(sum, rows), ((own, _), _)| (sum + own, rows + 1.0));
        (sum / f64::max(rows, 1.0)).clamp(1e-6, 1.0 - 1e-6)
    };
    let all = share(&|_| true);
    let most = groups.iter().max().map_or(0, |most| most + 1);
    let pull = |group: usize| {
        let own = share(&|other| other == group);
        libm::log(own / all) - libm::log((1.0 - own) / (1.0 - all))
    };
    let pulls: Vec<f64> = (0..most).map(|group| spec.fair.strength * pull(group)).collect();
    let treated = groups.iter().zip(weights).map(|(group, weight)| [weight, pulls[*group]]);
    design.treated = treated.collect();
    Ok(())
}

#[cfg(test)]
mod tests {
    use quorate_protocols::policy::noise::{fault, sensitivity};
    use quorate_protocols::policy::{Mechanism, NoiseSpec, Unit};
    use quorate_protocols::wire::Name;
    use quorate_protocols::workload::{
        DEFAULT_CODE, Fairness, LocalSpec, ModelSpec, TrainSpec, Workload,
    };

    use super::super::super::learner::{Model, learner};
    use super::super::super::plaintext_reference::alone;
    use super::super::super::tests::data_file;
    use super::*;
    use crate::schema_file::inference::infer::{Hints, infer_schema};
    use crate::table::Table;

    #[test]
    fn weights_are_those_of_the_formula() {
        // Of 10 rows of the first group 2 are of the second class, of 30 others 15.
        let found = independent(&[8, 2, 15, 15], 2);
        let exact =
            [10.0 * 23.0 / 320.0, 10.0 * 17.0 / 80.0, 30.0 * 23.0 / 600.0, 30.0 * 17.0 / 600.0];
        for (found, exact) in found.iter().zip(exact) {
            assert!((found - exact).abs() < 1e-12, "{found} {exact}");
        }
        assert_eq!(independent(&[0, 3, 0, 0], 2), [1.0; 4]);
    }

    /// The difference between the shares of men and women whom a model takes for rich, and how often it is right.
    #[test]
    fn the_disparity_falls_on_adult() {
        let table = Table::read(&data_file("adult")).unwrap();
        let hints = Hints { ignored: vec!["id".into(), "fold".into()], ..Hints::default() };
        let schema = infer_schema(&table, "income_gt_50k", &hints).unwrap();
        let rows: Vec<usize> = (0..12_000).collect();
        let all = Dataset::new(&table, &schema, &rows).unwrap();
        let (train, test) = (
            all.select(&(0..8000).collect::<Vec<_>>()),
            all.select(&(8000..12_000).collect::<Vec<_>>()),
        );
        let spec = TrainSpec {
            rounds: 4,
            local: LocalSpec {
                epochs: 15,
                ..TrainSpec::default_for(schema.clone(), ModelSpec::LOGISTIC).local
            },
            ..TrainSpec::default_for(schema.clone(), ModelSpec::LOGISTIC)
        };
        let fair_of = |train: &TrainSpec, by, strength| {
            let fair = Fairness { column: "sex".into(), by, strength };
            Workload::Fair(FairSpec { train: train.clone(), fair })
        };
        let fair = |by, strength| fair_of(&spec, by, strength);
        let figures = |workload: &Workload| {
            workload.check().unwrap();
            let state = alone(workload, &DEFAULT_CODE, &train).unwrap();
            let model = Model { code: &DEFAULT_CODE, state: &state };
            let named = learner(workload).unwrap().classes(model, &test).unwrap();
            let Workload::Fair(any) = fair(FairBy::Weights, 0.5) else { panic!() };
            let groups: Vec<usize> = groups(&any, &test).unwrap().collect();
            let share = |group: usize| {
                let own = named.iter().zip(&groups).filter(|(_, own)| **own == group);
                let (rich, rows) =
                    own.fold((0, 0), |(rich, rows), (class, _)| (rich + class, rows + 1));
                f64::from(rich) / f64::from(rows)
            };
            let right = named.iter().zip(&test.labels).filter(|(a, b)| a == b).count();
            ((share(0) - share(1)).abs(), right as f64 / test.rows as f64)
        };
        let usual = figures(&Workload::Train(spec.clone()));
        let weighed = figures(&fair(FairBy::Weights, 0.5));
        let penalised = figures(&fair(FairBy::Penalty, 0.5));
        println!(
            "disparity and accuracy: {usual:?}, by weights {weighed:?}, by a penalty {penalised:?}"
        );
        assert!(usual.0 > 0.12);
        for ((disparity, accuracy), most) in [(weighed, 0.6), (penalised, 0.9)] {
            assert!(disparity < most * usual.0 && accuracy > usual.1 - 0.03);
        }

        // By steps, which can carry noise: the counts are then a round of their own, in which a row counts once.
        let steps = TrainSpec::steps_for(schema, ModelSpec::LOGISTIC);
        let usual = figures(&Workload::Train(steps.clone()));
        let weighed = fair_of(&steps, FairBy::Weights, 0.5);
        let noise = NoiseSpec {
            unit: Unit::Record,
            mechanism: Mechanism::Gaussian,
            multiplier: 1.0,
            clip: 1.0,
            epsilon: 8.0,
            delta: 1e-6,
            data_set: Name::new("adult").unwrap(),
        };
        assert_eq!((weighed.rounds(), sensitivity(&weighed, &noise, 0)), (31, 1.0));
        assert!(fault(&weighed, &noise).is_none());
        assert!(fair_of(&steps, FairBy::Penalty, 0.5).check().is_err());
        let weighed = figures(&weighed);
        println!("by steps: {usual:?}, by weights {weighed:?}");
        assert!(weighed.0 < 0.6 * usual.0 && weighed.1 > usual.1 - 0.03);
    }
}
