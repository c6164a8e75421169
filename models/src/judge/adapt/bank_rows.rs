//! Chooses the rows on which a bank's last step trains, and their folds.

use std::collections::BTreeMap;

use super::super::choice::later_rows::{FOLDS, RowKeys};
use crate::rows::data::Dataset;
use crate::rows::fit::key;

/// The rows beyond which the last step thins the commoner class, so that its time has a limit.
const MOST_ROWS: usize = if cfg!(test) { 1 << 14 } else { 1 << 18 };
/// The rows of the commoner class that a training keeps for each case if it is only measured, and their least number.
const MEASURED_ROWS: (usize, usize) = (5, if cfg!(test) { 1 << 12 } else { 1 << 14 });

/// Labelled rows of two classes, with the joint model's columns.
#[derive(Clone)]
pub(crate) struct BankRows {
    pub(super) data: Dataset,
    /// The place of each row in the bank's table.
    places: Vec<usize>,
    customers: Vec<u64>,
    /// The rows of each class that one of these stands for.
    steps: [usize; 2],
}

impl BankRows {
    /// Takes the labelled ones of `all` rows of a table.
    pub(crate) fn new(all: &Dataset, keys: &RowKeys) -> Self {
        let [negative, positive] = count_classes(all);
        let find_step = |rows: usize, others: usize| {
            rows.div_ceil(MOST_ROWS - others.min(MOST_ROWS / 2)).max(1)
        };
        let steps = [find_step(negative, positive), find_step(positive, negative)];
        // A hash chooses, because the rows of a table may take turns.
        let is_drawn = |row: &usize| {
            let step = steps.get(all.labels[*row] as usize);
            step.is_some_and(|step| hash(*row as u64).is_multiple_of(*step as u64))
        };
        let places = Vec::from_iter((0..all.rows).filter(is_drawn));
        let customers = places.iter().map(|row| keys.find_customer(*row)).collect();
        Self { data: all.select(&places), places, customers, steps }
    }

    /// Returns the rows whose place in the table `is_kept` accepts.
    pub(crate) fn keep(&self, is_kept: impl Fn(usize) -> bool) -> Self {
        self.select(|row| is_kept(self.places[row]))
    }

    /// Returns fewer rows of the commoner class, for a training that is only measured.
    pub(crate) fn thin(&self) -> Self {
        let counts = count_classes(&self.data);
        let commoner = usize::from(counts[1] > counts[0]);
        let wanted = (MEASURED_ROWS.0 * counts[1 - commoner]).max(MEASURED_ROWS.1);
        let step = (counts[commoner] / wanted).max(1);
        // This hash is independent of the one that has thinned a large table.
        let is_drawn = |row: usize| hash(!(self.places[row] as u64)).is_multiple_of(step as u64);
        let mut thinned =
            self.select(|row| self.data.labels[row] as usize != commoner || is_drawn(row));
        thinned.steps[commoner] *= step;
        thinned
    }

    fn select(&self, is_kept: impl Fn(usize) -> bool) -> Self {
        let kept = Vec::from_iter((0..self.data.rows).filter(|row| is_kept(*row)));
        Self {
            data: self.data.select(&kept),
            places: kept.iter().map(|row| self.places[*row]).collect(),
            customers: kept.iter().map(|row| self.customers[*row]).collect(),
            steps: self.steps,
        }
    }

    /// Returns the bank's rows of each class, before any thinning.
    pub(crate) fn count_all(&self) -> [u64; 2] {
        let kept = count_classes(&self.data);
        [0, 1].map(|class| (kept[class] * self.steps[class]) as u64)
    }

    /// Returns the log-odds by which the thinning has raised the second class.
    pub(super) fn find_shift(&self) -> f64 {
        libm::log(self.steps[0] as f64 / self.steps[1] as f64)
    }

    /// Deals the rows to folds with equal shares of the rarer class, and keeps each customer in one.
    /// Returns `None` if a fold would lack a class.
    pub(super) fn deal_folds(&self) -> Option<Vec<Vec<usize>>> {
        let mut customers = BTreeMap::<u64, Vec<usize>>::new();
        for (row, customer) in self.customers.iter().enumerate() {
            customers.entry(hash(*customer)).or_default().push(row);
        }
        let [negative, positive] = count_classes(&self.data);
        let rarer = usize::from(positive <= negative);
        let mut folds = vec![Vec::new(); FOLDS];
        let mut counts = [[0; 2]; FOLDS];
        for rows in customers.into_values() {
            let classes = Vec::from_iter(rows.iter().map(|row| self.data.labels[*row] as usize));
            let balanced = if classes.contains(&rarer) { rarer } else { 1 - rarer };
            let fold = (0..FOLDS).min_by_key(|fold| counts[*fold][balanced])?;
            classes.into_iter().for_each(|class| counts[fold][class] += 1);
            folds[fold].extend(rows);
        }
        counts.as_flattened().iter().all(|rows| *rows > 0).then_some(folds)
    }
}

fn hash(number: u64) -> u64 {
    key(&[&number.to_le_bytes()])
}

fn count_classes(rows: &Dataset) -> [usize; 2] {
    [0, 1].map(|class| rows.labels.iter().filter(|label| **label == class).count())
}
