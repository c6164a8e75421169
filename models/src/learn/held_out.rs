//! How good the models of a job are: the rows that every party holds out of its training, their counts,
//! and what the sum of all parties' counts tells.
//!
//! A row's values decide whether it is held out, so the split needs many distinct rows. With a validation date, equal dates
//! stay together. The reported recall is that of flagging as many rows as are positive.

use std::fmt;

use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::merkle::hash_parts;
use quorate_protocols::internal::CountNoise;
use quorate_protocols::payload::{LOSS_BITS, OpenedSum, PayloadKind};
use quorate_protocols::sealed::{TABLE_CELLS, remove_noise};
use quorate_protocols::workload::{
    BoostStep, Buckets, FINE_LIMIT, RealTarget, SCORE_BINS, SCORE_LIMIT, Schema, Workload,
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::error_table::estimate_rmse;
use super::private_validation::estimate_quality;
pub use super::train::held_out::{counts, split};
use crate::rows::data::Dataset;

/// Returns for each row whether it is a validation row. Rows with equal values are on the same side, whatever their labels.
///
/// # Security
/// The job's creator chooses the seed. If the result depended on a row's party, position or neighbours, a series of seeds would
/// show who holds the row. The share enters the hash, or two jobs with close shares would differ in a few rows.
pub(crate) fn choose_by_values(data: &Dataset, seed: u64, permille: u16) -> Vec<bool> {
    let all = data.rows.max(1);
    let (numbers, levels) = (data.numeric.len() / all, data.levels.len() / all);
    let mut values = Vec::new();
    let choose = |row: usize| {
        values.clear();
        for number in &data.numeric[row * numbers..][..numbers] {
            // Zero and NaN have several encodings.
            let number = if number.is_nan() { f64::INFINITY } else { number + 0.0 };
            values.extend(number.to_le_bytes());
        }
        values
            .extend(data.levels[row * levels..][..levels].iter().flat_map(|own| own.to_le_bytes()));
        let parts: [&[u8]; 3] = [&seed.to_le_bytes(), &permille.to_le_bytes(), &values];
        let [a, b, c, d, ..] = hash_parts("quorate/held-out/3", &parts).0;
        u32::from_le_bytes([a, b, c, d]) % 1000 < u32::from(permille)
    };
    (0..data.rows).map(choose).collect()
}

/// Fewer rows tell about single ones: no figure rests on them.
pub(super) const LEAST_ROWS: u64 = 10;

/// Recalls that the table of alerts is for, in tenths.
const RECALLS: u32 = 10;

/// By how much the rows grow from one step of the alert curve to the next, unless a bin has more. Precision then changes by less
/// than 0.05.
const CURVE_STEP: f64 = 1.05;

/// With fewer rows of the class to find, figures are rough.
const FEW_CASES: u64 = 100;

/// Most bins of a calibration table.
const CALIBRATION_BINS: u64 = 10;

/// How good a model is on the held-out rows of all parties together.
///
/// What fewer than 10 rows would tell is left out: AUC and calibration need so many of the class and of
/// the rest.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Evaluation {
    /// The round that made the model; 0 for the first model, which no round of weights has changed.
    pub round: u32,
    /// Held-out rows.
    pub rows: u64,
    /// Area under the ROC curve; for more than two classes the unweighted mean of one class against the
    /// rest. Counted from bins, it is off by less than 0.002, unless all scores are close together.
    pub auc: Option<f64>,
    /// Share of the rows whose class is the likeliest. Private rules for more than two classes have it in place of the AUC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accuracy: Option<f64>,
    /// Mean log loss; a support vector machine has none.
    pub log_loss: Option<f64>,
    /// Root of the mean squared error, where the target is a number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rmse: Option<f64>,
    /// The same without the few largest errors, which the noise of sealed and private trees hides. For a skewed target, it is far lower.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trimmed_rmse: Option<f64>,
    /// Area under the curve of precision over recall, for the second of two classes. Of a model that guesses it is the share
    /// of that class.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub average_precision: Option<f64>,
    /// Share of the rows of that class among as many rows with the highest scores.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recall: Option<f64>,
    /// What comes of alerts above falling scores. Each step has 5 % more rows, and at least 10 more. Models that no
    /// threshold is chosen for, and those of released versions, have only the steps of [`Evaluation::coarse_alerts`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub alerts: Vec<AlertBin>,
    /// Predicted and observed shares of the second of two classes, from the lowest prediction on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub calibration: Vec<CalibrationBin>,
}

/// Rows with similar predictions; at least 10.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct CalibrationBin {
    /// Mean predicted probability.
    pub predicted: f64,
    /// Share of the rows that are of the class.
    pub observed: f64,
    /// Rows.
    pub rows: u64,
}

/// What comes of an alert for every row above a score; at least 10 rows.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AlertBin {
    /// The least probability of an alert.
    pub probability: f64,
    /// Alerts.
    pub rows: u64,
    /// Share of them that are of the class.
    pub precision: f64,
    /// Share of the rows of the class that are among them.
    pub recall: f64,
}

impl Evaluation {
    /// The figures as people read them, without the tables.
    pub(super) fn figures(&self) -> String {
        self.describe_figures("rows")
    }

    /// As [`Self::figures`], with `noun` for the rows.
    fn describe_figures(&self, noun: &str) -> String {
        let Self { rows, .. } = self;
        let figures = [
            ("average precision", self.average_precision, 4),
            ("recall", self.recall, 4),
            ("AUC", self.auc, 4),
            ("accuracy", self.accuracy, 4),
            ("log loss", self.log_loss, 4),
            ("root mean squared error", self.rmse, 6),
            ("root mean squared error, without the largest errors,", self.trimmed_rmse, 6),
        ];
        let known = figures.iter().filter_map(|(name, value, digits)| {
            value.map(|value| format!("{name} {value:.digits$}", digits = *digits))
        });
        let known: Vec<String> = known.collect();
        match (known.join(", "), self.describe_doubt(noun)) {
            (known, None) => format!("{known} on {rows} {noun}"),
            (known, Some(doubt)) if known.is_empty() => doubt,
            (known, Some(doubt)) => format!("{known} on {rows} {noun}; {doubt}"),
        }
    }

    /// What the rows are too few to tell, if they are.
    #[must_use]
    pub fn doubt(&self) -> Option<String> {
        self.describe_doubt("rows")
    }

    fn describe_doubt(&self, noun: &str) -> Option<String> {
        let rows = self.rows;
        if rows < LEAST_ROWS {
            return Some(format!("{rows} {noun} are too few to tell"));
        }
        let error = self.rmse.or(self.trimmed_rmse);
        if [self.auc, error, self.log_loss] == [None; 3] {
            return Some(format!(
                "the {rows} {noun}, or those of one class, are too few to compute metrics"
            ));
        }
        if [self.auc, self.accuracy, error] == [None; 3] {
            return Some(format!(
                "one class has fewer than {LEAST_ROWS} of the {rows} {noun}, which is too few to compute further metrics"
            ));
        }
        let few = self.cases().filter(|cases| *cases < FEW_CASES)?;
        Some(format!("with only {few} cases these figures are rough"))
    }

    /// Returns the number of rows of the second of two classes, if the alerts tell it.
    #[must_use]
    pub fn cases(&self) -> Option<u64> {
        let last = self.alerts.last().filter(|last| last.recall > 0.0)?;
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a count")]
        Some((last.rows as f64 * last.precision / last.recall).round() as u64)
    }

    /// Returns the first step of the alerts that finds each tenth of the class.
    #[must_use]
    pub fn coarse_alerts(&self) -> Vec<AlertBin> {
        let mut reached = 0.0;
        let is_next = |bin: &&AlertBin| {
            let tenths = (bin.recall * f64::from(RECALLS)).floor();
            tenths > core::mem::replace(&mut reached, tenths)
        };
        self.alerts.iter().filter(is_next).cloned().collect()
    }
}

/// As people read it, of held-out rows.
impl fmt::Display for Evaluation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let figures = self.describe_figures("held-out rows");
        write!(f, "after round {}: {figures}", self.round)
    }
}

// No figure is NaN.
impl Eq for AlertBin {}
impl Eq for Evaluation {}
impl Eq for CalibrationBin {}

/// Equally wide bins of scores; the outermost hold what lies beyond the limit.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct Bins {
    count: usize,
    limit: f64,
}

impl Bins {
    /// Those of held-out rows.
    pub(crate) const HELD_OUT: Self = Self { count: SCORE_BINS, limit: SCORE_LIMIT };
    /// Those of the validation table of sealed trees.
    pub(super) const SEALED: Self = Self { count: TABLE_CELLS / 2, limit: SCORE_LIMIT };

    /// So many, up to the limit of evaluations.
    pub(crate) const fn wide(count: u32) -> Self {
        Self { count: count as usize, limit: FINE_LIMIT }
    }

    /// Adds what a row counts to the cells of every output, by its class and its score there.
    pub(crate) fn tally(self, cells: &mut [i64], scores: &[f64], (label, weight): (usize, i64)) {
        for (output, score) in scores.iter().enumerate() {
            let own = if scores.len() == 1 { label == 1 } else { label == output };
            let cell = (2 * output + usize::from(own)) * self.count + self.place(*score);
            if let Some(cell) = cells.get_mut(cell) {
                *cell += weight;
            }
        }
    }

    /// Returns the figures of rows with two classes, given their `chances`, and the label and weight of each.
    pub(crate) fn evaluate(
        self,
        chances: &[Vec<f64>],
        rows: impl Iterator<Item = (u32, i64)>,
    ) -> Evaluation {
        let mut cells = vec![0; 2 * self.count];
        for (chances, (label, weight)) in chances.iter().zip(rows) {
            if let [other, own] = chances.as_slice() {
                self.tally(&mut cells, &[libm::log(own / other)], (label as usize, weight));
            }
        }
        Evaluation::of_rows(self, &cells, false)
    }

    /// Bins per unit of score.
    fn per_unit(self) -> f64 {
        self.count as f64 / (2.0 * self.limit)
    }

    /// The bin of a score.
    fn place(self, score: f64) -> usize {
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a float cast saturates, and all below the first bin belong to it"
        )]
        let bin = ((score + self.limit) * self.per_unit()) as usize;
        bin.min(self.count - 1)
    }

    /// The probability so many bins above the lowest score.
    fn probability(self, bins: f64) -> f64 {
        1.0 / (1.0 + libm::exp(self.limit - bins / self.per_unit()))
    }

    /// The probability in the middle of a bin.
    pub(super) fn middle(self, bin: usize) -> f64 {
        self.probability(bin as f64 + 0.5)
    }

    /// The rows of each output by bin, from the cells of all.
    fn outputs(self, cells: &[i64]) -> Vec<BinnedScores<'_>> {
        let halves = cells.chunks_exact(2 * self.count).map(|cells| cells.split_at(self.count));
        halves.map(|(others, own)| BinnedScores { others, own, bins: self }).collect()
    }
}

impl Evaluation {
    /// What the opened sum of `round` tells about the model that the round started from; `None` if it
    /// holds no held-out counts.
    #[must_use]
    pub fn of_sum(
        workload: &Workload,
        code: &FixedPoint,
        round: u32,
        sum: &OpenedSum,
    ) -> Option<Self> {
        let (start, unit) = match workload.payload(round)?.kind {
            PayloadKind::HeldOut { weights, .. } => (weights, code.decode(1)),
            PayloadKind::Slopes { sums, held_out: 1.. }
            | PayloadKind::Pairs { sums, held_out: 1.., .. } => {
                (sums, 2f64.powi(-LOSS_BITS.cast_signed()))
            }
            PayloadKind::Sealed { .. } if workload.find_uncharged_round() == Some(round) => {
                let found = estimate_quality(
                    workload.schema()?,
                    workload.real_target().copied(),
                    &sum.body,
                )?;
                return Some(Self { round: round.saturating_sub(1), ..found });
            }
            PayloadKind::Sealed { open, .. } => {
                let table =
                    sum.body.get(sum.body.len().checked_sub(usize::try_from(open).ok()?)?..)?;
                return Self::of_sealed(workload, round, table);
            }
            _ => return None,
        };
        let (losses, cells) = sum.body.get(usize::try_from(start).ok()?..)?.split_first()?;
        let mean = |rows: u64| *losses as f64 * unit / rows as f64;
        let round = round.saturating_sub(1);
        if let Some(target) = workload.real_target() {
            let rows = total(cells);
            let rmse = (rows >= LEAST_ROWS).then(|| target.scale() * mean(rows).sqrt());
            return Some(Self { round, rmse, ..Self::of_number(rows) });
        }
        let rows = Bins::HELD_OUT.outputs(cells).first()?.rows();
        let loss = (rows >= LEAST_ROWS).then(|| figure(mean(rows)));
        Some(Self {
            round,
            log_loss: loss,
            ..Self::of_rows(Bins::HELD_OUT, cells, workload.has_margins())
        })
    }

    /// Returns what the open words of a round of sealed trees tell, if they are the validation table. Its counts carry noise.
    fn of_sealed(workload: &Workload, round: u32, table: &[i64]) -> Option<Self> {
        let Workload::Boost(spec) = workload.whole() else { return None };
        let step = spec.step(workload.whole_round(round)).0;
        if matches!(step, BoostStep::Sketch | BoostStep::Cells)
            || spec.is_private()
            || table.iter().all(|count| *count == 0)
        {
            return None;
        }
        let round = round.saturating_sub(1);
        let variance = CountNoise::of(workload).validation as f64;
        if let Some(target) = spec.real {
            let trimmed_rmse = estimate_rmse(table, variance).map(|error| target.scale() * error);
            let rows = spec.schema.weigh_rows(total(&remove_noise(table)));
            return Some(Self { round, trimmed_rmse, ..Self::of_number(rows) });
        }
        let cells = weigh_sealed_table(&spec.schema, table, variance);
        Some(Self { round, ..Self::of_rows(Bins::SEALED, &cells, false) })
    }

    /// What rows tell by bucket of half their error, where the target is a number.
    pub(super) fn of_errors(cells: &[i64], target: &RealTarget) -> Self {
        let rows = total(cells);
        let squares = cells.iter().enumerate().map(|(bucket, rows)| {
            let error = 2.0 * Buckets::middle(bucket);
            error * error * *rows as f64
        });
        let mean = squares.sum::<f64>().max(0.0) / rows as f64;
        let rmse = (rows >= LEAST_ROWS).then(|| target.scale() * mean.sqrt());
        Self { rmse, ..Self::of_number(rows) }
    }

    fn of_number(rows: u64) -> Self {
        Self { rows, ..Self::default() }
    }

    /// What rows tell by bin of their scores; without a log loss where these are margins.
    pub(crate) fn of_rows(bins: Bins, cells: &[i64], are_margins: bool) -> Self {
        let outputs = bins.outputs(cells);
        let rows = outputs.first().map_or(0, BinnedScores::rows);
        let areas: Vec<f64> = outputs.iter().filter_map(BinnedScores::auc).collect();
        let auc = areas.iter().sum::<f64>() / areas.len() as f64;
        let only = if let [only] = outputs.as_slice() { Some(only) } else { None };
        let calibration =
            only.filter(|_| !are_margins).map_or(Vec::new(), BinnedScores::calibration);
        let ranked = only.filter(|only| only.tells());
        let losses: f64 = outputs.iter().map(|output| output.losses(only.is_some())).sum();
        let probable = ranked.filter(|_| !are_margins);
        Self {
            round: 0,
            rows,
            auc: (!areas.is_empty()).then(|| figure(auc)),
            log_loss: (!are_margins && rows >= LEAST_ROWS).then(|| figure(losses / rows as f64)),
            accuracy: None,
            rmse: None,
            trimmed_rmse: None,
            average_precision: ranked.map(|only| figure(only.average_precision())),
            recall: ranked.map(|only| figure(only.recall())),
            alerts: probable.map_or(Vec::new(), BinnedScores::alerts),
            calibration,
        }
    }
}

/// Returns the rows in each cell of a sealed validation table, which counts each class in units of its largest weight.
///
/// The rarer class of each bin decides the precision, and noise often outweighs it. With two classes, a count that noise can explain
/// is therefore drawn towards the count that the bin's other class and its score predict.
#[expect(clippy::cast_possible_truncation, reason = "a float cast saturates")]
fn weigh_sealed_table(schema: &Schema, table: &[i64], variance: f64) -> Vec<i64> {
    let (bins, unit) =
        (Bins::SEALED.count, |cell| schema.most_weight_of(cell / Bins::SEALED.count));
    let counts = table.chunks(bins).flat_map(remove_noise);
    let mut rows: Vec<f64> =
        counts.enumerate().map(|(cell, own)| own as f64 * unit(cell)).collect();
    let all: f64 = rows.iter().sum();
    for bin in (0..bins).filter(|_| table.len() == 2 * bins) {
        let odds = 1.0 / (1.0 / Bins::SEALED.middle(bin) - 1.0);
        let (rare, expected) = match odds * unit(bin) > unit(bins + bin) {
            true => (bin, rows[bins + bin] / odds / unit(bin)),
            false => (bins + bin, rows[bin] * odds / unit(bins + bin)),
        };
        // Chance, and a model whose odds are off by half.
        let doubt = expected + expected * expected / 4.0;
        let gap = table[rare] as f64 - expected;
        if gap * gap < 9.0 * (variance + doubt) {
            rows[rare] = unit(rare) * (expected + gap * doubt / (doubt + variance)).max(0.0);
        }
    }
    // The total stays, and rounding the running sum keeps the fractions of many cells.
    let scale = all / rows.iter().sum::<f64>().max(f64::MIN_POSITIVE);
    let round = |sum: &mut f64, rows: f64| {
        let before = core::mem::replace(sum, *sum + rows * scale);
        Some((sum.round() - before.round()) as i64)
    };
    rows.into_iter().scan(0.0, round).collect()
}

/// Six digits: the bins tell no more.
pub(super) fn figure(value: f64) -> f64 {
    (value * 1e6).round() / 1e6
}

/// Held-out rows by bin of one output's score.
struct BinnedScores<'a> {
    /// Of other classes.
    others: &'a [i64],
    /// Of the output's class.
    own: &'a [i64],
    bins: Bins,
}

impl BinnedScores<'_> {
    fn rows(&self) -> u64 {
        total(self.others) + total(self.own)
    }

    /// Sum of the losses, where a row has that of the middle of its bin; with one output for two classes also of the others.
    fn losses(&self, has_both: bool) -> f64 {
        let loss = |(bin, (others, own)): (usize, (&i64, &i64))| {
            let chance = self.bins.middle(bin);
            let of_others = if has_both { libm::log(1.0 - chance) * *others as f64 } else { 0.0 };
            -libm::log(chance) * *own as f64 - of_others
        };
        self.others.iter().zip(self.own).enumerate().map(loss).sum()
    }

    /// Whether both sides have enough rows to say something of them.
    fn tells(&self) -> bool {
        total(self.others).min(total(self.own)) >= LEAST_ROWS
    }

    /// The share of pairs of a row of the class and another that are in the right order; rows of one bin
    /// count half.
    fn auc(&self) -> Option<f64> {
        let (mut below, mut twice_right) = (0.0, 0.0);
        for (others, own) in self.others.iter().zip(self.own) {
            let (others, own) = (*others as f64, *own as f64);
            twice_right += own * (2.0 * below + others);
            below += others;
        }
        let pairs = total(self.others) as f64 * total(self.own) as f64;
        self.tells().then(|| twice_right / (2.0 * pairs))
    }

    /// From the highest bin on: its number, and the rows of the class and of both in it and above it.
    fn above(&self) -> impl Iterator<Item = (usize, f64, f64)> + '_ {
        let bins = self.others.iter().zip(self.own).enumerate().rev();
        bins.scan((0.0, 0.0), |(own_above, above), (bin, (others, own))| {
            *own_above += *own as f64;
            *above += (*others + *own) as f64;
            Some((bin, *own_above, *above))
        })
    }

    /// Mean over the rows of the class of the precision among all that score at least as high; within a bin in any order.
    fn average_precision(&self) -> f64 {
        let (mut area, mut before) = (0.0, (0.0, 0.0));
        for (_, own, all) in self.above() {
            let (found, taken) = (own + before.0, all + before.1);
            if own > before.0 {
                area += (own - before.0) * found / taken;
            }
            before = (own, all);
        }
        area / total(self.own) as f64
    }

    /// Share of the class among as many rows with the highest scores.
    fn recall(&self) -> f64 {
        let (wanted, mut before) = (total(self.own) as f64, (0.0, 0.0));
        for (_, own, all) in self.above() {
            if all >= wanted {
                let share = (wanted - before.1) / (all - before.1);
                return (before.0 + share * (own - before.0)) / wanted;
            }
            before = (own, all);
        }
        1.0
    }

    /// What comes of alerts from each score on that adds enough rows to those above it.
    fn alerts(&self) -> Vec<AlertBin> {
        let (mut found, mut last) = (Vec::new(), 0.0f64);
        for (bin, own, all) in self.above() {
            if all >= last + LEAST_ROWS as f64 && all >= last * CURVE_STEP {
                found.push(self.alert(bin, own, all));
                last = all;
            }
        }
        // The last step finds every case.
        if found.last().is_some_and(|bin| bin.recall < 1.0) {
            found.pop();
            found.push(self.alert(0, total(self.own) as f64, self.rows() as f64));
        }
        found
    }

    /// Alerts for all rows from a bin on: so many of the class, and so many in all.
    fn alert(&self, bin: usize, own: f64, all: f64) -> AlertBin {
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a count")]
        let rows = all as u64;
        let probability = if bin == 0 { 0.0 } else { self.bins.probability(bin as f64) };
        let recall = figure(own / total(self.own) as f64);
        AlertBin { probability, rows, precision: figure(own / all), recall }
    }

    /// About ten groups of neighbouring bins with as many rows each.
    fn calibration(&self) -> Vec<CalibrationBin> {
        if !self.tells() {
            return Vec::new();
        }
        let least = self.rows().div_ceil(CALIBRATION_BINS).max(LEAST_ROWS).cast_signed();
        let mut groups: Vec<BinGroup> = Vec::new();
        let mut open = BinGroup::default();
        for (bin, (others, own)) in self.others.iter().zip(self.own).enumerate() {
            let (rows, own) = (others + own, *own);
            let predicted = rows as f64 * self.bins.middle(bin);
            open.add(&BinGroup { rows, own, predicted });
            if open.rows >= least {
                groups.push(core::mem::take(&mut open));
            }
        }
        match groups.last_mut() {
            // Too few for a group of their own.
            Some(last) if open.rows < LEAST_ROWS.cast_signed() => last.add(&open),
            _ => groups.push(open),
        }
        groups.iter().map(BinGroup::shares).collect()
    }
}

/// Rows in some cells; noise may make single ones negative.
fn total(counts: &[i64]) -> u64 {
    counts.iter().sum::<i64>().max(0).unsigned_abs()
}

/// Rows of neighbouring bins.
#[derive(Default)]
struct BinGroup {
    rows: i64,
    /// Of the output's class.
    own: i64,
    /// Sum of their predicted probabilities.
    predicted: f64,
}

impl BinGroup {
    fn add(&mut self, other: &Self) {
        self.rows += other.rows;
        self.own += other.own;
        self.predicted += other.predicted;
    }

    fn shares(&self) -> CalibrationBin {
        let rows = self.rows as f64;
        CalibrationBin {
            predicted: figure(self.predicted / rows),
            observed: figure(self.own as f64 / rows),
            rows: self.rows.max(0).unsigned_abs(),
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_crypto::merkle::{Hash, hash_parts};
    use quorate_protocols::model::ModelState;
    use quorate_protocols::workload::{
        BoostSpec, DEFAULT_CODE as CODE, EvaluatedSpec, ModelSpec, TrainSpec,
    };

    use super::super::boost;
    use super::super::metrics::evaluate;
    use super::super::plaintext_reference::{FrozenSet, plain_sum};
    use super::super::tests::toy;
    use super::*;
    use crate::encoding::validation::seed_validation_by_values;
    use crate::schema_file::inference::infer::{Hints, infer_schema};

    fn spec(model: ModelSpec, classes: u32, rows: u32) -> (EvaluatedSpec, Dataset) {
        let table = toy(rows, classes);
        let schema = infer_schema(&table, "the target", &Hints::default()).unwrap();
        let all: Vec<usize> = (0..table.rows()).collect();
        let data = Dataset::new(&table, &schema, &all).unwrap();
        let train = TrainSpec { rounds: 2, ..TrainSpec::default_for(schema, model) };
        (EvaluatedSpec { train, held_out_permille: 300 }, data)
    }

    #[test]
    fn the_range_of_a_sealed_average_precision_holds_the_true_one() {
        use quorate_crypto::dp::{DiscreteGaussian, Ratio};
        use rand_core::{Rng as _, SeedableRng as _};

        let schema = spec(ModelSpec::LOGISTIC, 2, 100).0.train.schema;
        let training =
            Workload::Boost(BoostSpec::default_for(schema.clone()).with_sealed_defaults());
        let noise = DiscreteGaussian::new(Ratio::above(16.0, 0).unwrap()).unwrap();
        // About one row in fifty is a case.
        let draw = |seed, bins: Bins, rows| {
            let mut rng = rand_chacha::ChaCha20Rng::seed_from_u64(seed);
            let mut cells = vec![0; 2 * bins.count];
            for _ in 0..rows {
                let [place, luck] =
                    [(); 2].map(|()| (f64::from(rng.next_u32()) + 1.0) / 2f64.powi(32));
                let odds = -6.5 - 1.5 * libm::log(place);
                bins.tally(
                    &mut cells,
                    &[odds],
                    (usize::from(luck < 1.0 / (1.0 + libm::exp(-odds))), 1),
                );
            }
            (cells, rng)
        };
        let truth =
            Evaluation::of_rows(Bins::HELD_OUT, &draw(0, Bins::HELD_OUT, 1_000_000).0, false);
        for rows in [3_000, 30_000] {
            let holds = |seed: &u64| {
                let (mut table, mut rng) = draw(*seed, Bins::SEALED, rows);
                noise.add_to(&mut rng, &mut table);
                let found = Evaluation::of_rows(
                    Bins::SEALED,
                    &weigh_sealed_table(&schema, &table, 16.0),
                    false,
                );
                let [low, high] = found.find_precision_range(&training).unwrap();
                (low..=high).contains(&truth.average_precision.unwrap())
            };
            let held = (1..=100).filter(holds).count();
            assert!(held >= 85, "{held} of 100 with {rows} rows");
        }
    }

    #[test]
    fn every_party_holds_out_its_share_and_trains_on_the_rest() {
        let (mut spec, data) = spec(ModelSpec::LOGISTIC, 2, 1000);
        let (training, held_out) = split(&spec, "a", &data);
        assert_eq!((training.rows, held_out.rows), (700, 300));
        // All rows are in one of the two, and once.
        let values = |data: &Dataset| data.numeric.iter().map(|u| u.to_bits()).collect::<Vec<_>>();
        let mut parts = [values(&training), values(&held_out)].concat();
        let mut whole = values(&data);
        parts.sort_unstable();
        whole.sort_unstable();
        assert!(parts == whole);
        assert!(split(&spec, "a", &data).1 == held_out);
        assert!(split(&spec, "b", &data).1 != held_out);
        spec.train.seed += 1;
        assert!(split(&spec, "a", &data).1 != held_out);
        for (permille, rows, expected) in
            [(10, 0, 0), (500, 1, 0), (10, 2, 1), (500, 3, 1), (500, 9, 4), (10, 200, 2)]
        {
            spec.held_out_permille = permille;
            let some = data.select(&(0..rows).collect::<Vec<_>>());
            let (training, held_out) = split(&spec, "a", &some);
            assert_eq!((training.rows, held_out.rows), (rows - expected, expected));
        }
    }

    type HoldOut<'a> = dyn Fn(&str, &Dataset) -> Dataset + 'a;

    #[test]
    fn a_row_is_held_out_wherever_it_stands() {
        let (mut spec, data) = spec(ModelSpec::LOGISTIC, 2, 1000);
        spec.train.seed = seed_validation_by_values(0);
        let exact = BoostSpec {
            held_out_permille: 300,
            ..BoostSpec::default_for(spec.train.schema.clone())
        };
        let marked = BoostSpec { seed: seed_validation_by_values(0), ..exact.clone() };
        let sealed = exact.into_sealed();
        let rules: [&HoldOut<'_>; 3] = [
            &|party, data| split(&spec, party, data).1,
            &|_, data| boost::split(&marked, data).unwrap().1,
            &|_, data| boost::split(&sealed, data).unwrap().1,
        ];
        for hold_out in rules {
            let is_out = |row: &usize| hold_out("alone", &data.select(&[*row])).rows == 1;
            let out: Vec<usize> = (0..1000).filter(is_out).collect();
            assert!((250..350).contains(&out.len()), "{}", out.len());
            assert!(hold_out("a", &data) == data.select(&out));
            // Another party has some of the rows, in reverse order and twice.
            let own: Vec<usize> = (0..400).rev().chain(0..400).collect();
            let expected: Vec<usize> = own.iter().copied().filter(is_out).collect();
            assert!(hold_out("b", &data.select(&own)) == data.select(&expected));
        }
    }

    /// The sum over parties is that of all held-out rows in one place, and tells of them what the exact
    /// scores do. The hashes of all sums change only with the arithmetic, and then every running job must
    /// end first.
    #[test]
    fn counts_tell_what_the_pooled_rows_do() {
        let mut hashes = Vec::new();
        for model in [ModelSpec::LOGISTIC, ModelSpec::Mlp { hidden: 5, l2: 1e-4 }] {
            for classes in [2, 3] {
                let (spec, data) = spec(model, classes, 6000);
                let parts: Vec<Vec<usize>> =
                    (0..3).map(|party| (party..data.rows).step_by(3).collect()).collect();
                let names = ["a", "b", "c"].map(str::to_owned);
                let datasets: std::collections::BTreeMap<String, Dataset> =
                    names.iter().cloned().zip(parts.iter().map(|rows| data.select(rows))).collect();
                let held_out: Vec<Dataset> =
                    datasets.iter().map(|(name, data)| split(&spec, name, data).1).collect();
                let pooled = Dataset {
                    rows: held_out.iter().map(|data| data.rows).sum(),
                    numeric: held_out.iter().flat_map(|data| data.numeric.clone()).collect(),
                    levels: held_out.iter().flat_map(|data| data.levels.clone()).collect(),
                    labels: held_out.iter().flat_map(|data| data.labels.clone()).collect(),
                };
                let workload = Workload::Evaluated(spec.clone());
                workload.check().unwrap();
                let mut state = ModelState::initial(&workload, &CODE, &Hash([9; 32]));
                let (mut evaluations, mut sums) = (Vec::new(), Vec::new());
                for round in 0..workload.rounds() {
                    let set = FrozenSet { round, attempt: 0, members: names.to_vec() };
                    let sum = plain_sum(&workload, &CODE, &state, &set, &datasets).unwrap();
                    if let Some(found) = Evaluation::of_sum(&workload, &CODE, round, &sum) {
                        let all = counts(&spec.train, &CODE, &state, &pooled).unwrap();
                        assert!(sum.body.ends_with(&all));
                        let exact = evaluate(&spec.train, &CODE, &state, &pooled).unwrap();
                        assert!((found.auc.unwrap() - exact.auc).abs() < 0.002, "{found:?}");
                        assert!((found.log_loss.unwrap() - exact.log_loss).abs() < 1e-6);
                        assert_eq!((found.round, found.rows), (round - 1, pooled.rows as u64));
                        evaluations.push(found);
                    }
                    state = state.advance(&workload, round, &sum).unwrap();
                    sums.extend(sum.body.iter().flat_map(|word| word.to_le_bytes()));
                }
                hashes.push(hash_parts("sums", &[&sums]).to_string());
                let rounds: Vec<u32> = evaluations.iter().map(|found| found.round).collect();
                assert_eq!(rounds, [0, 1, 2]);
                let last = evaluations.pop().unwrap();
                assert!(last.auc > evaluations[0].auc && last.log_loss < evaluations[0].log_loss);
                assert_eq!(last.calibration.is_empty(), classes > 2);
                if classes == 2 {
                    let table = &last.calibration;
                    assert!((8..=10).contains(&table.len()), "{table:?}");
                    assert_eq!(table.iter().map(|bin| bin.rows).sum::<u64>(), last.rows);
                    assert!(table.is_sorted_by(|a, b| a.predicted < b.predicted));
                    let own: f64 = table.iter().map(|bin| bin.observed * bin.rows as f64).sum();
                    let labels = pooled.labels.iter().filter(|label| **label == 1).count();
                    assert!((own - labels as f64).abs() < 0.01, "{own} of {labels}");
                }
            }
        }
        let golden = [
            "29588a1588cc670730c284fb486ed02deed0a92b4d332a3215c3bcfe406981d1",
            "bd1bc68f44ecb3a6a5db4ff5a421143e30894064dd1ee1d782c950c65c47b517",
            "b04a538f14ea8fb1f829fea3cd7912cad51e1b4968ff6d5ecc56ff79cddf5df0",
            "299348b8d32bc133a504ea04feb876e6c5cc4e0ce63ca6d1514b36dd05227d1e",
        ];
        assert_eq!(hashes, golden);
    }

    #[test]
    fn few_rows_tell_nothing() {
        let mut others = vec![0; SCORE_BINS];
        let mut own = others.clone();
        (others[3], others[90], own[100], own[200]) = (40, 7, 9, 4);
        let bins = Bins::HELD_OUT;
        let shown = |others: &[i64], own: &[i64]| {
            let bins = BinnedScores { others, own, bins }.calibration();
            bins.iter().map(|bin| (bin.rows, bin.observed)).collect::<Vec<_>>()
        };
        let first = BinnedScores { others: &others, own: &own, bins }.calibration().swap_remove(0);
        // 1 / (1 + exp(8 - 3.5 / 16)).
        assert_eq!(first.predicted, 0.000_417);
        // 7 rows are joined by their neighbours, and the last 4 join theirs.
        assert_eq!(shown(&others, &own), [(40, 0.0), (20, 0.65)]);
        own[200] = 0;
        assert!(shown(&others, &own).is_empty());
        assert_eq!(BinnedScores { others: &others, own: &own, bins }.auc(), None);
        own[200] = 1;
        assert_eq!(BinnedScores { others: &others, own: &own, bins }.auc(), Some(1.0));
    }

    #[test]
    fn noise_does_not_pass_for_mistakes_but_mistakes_stay() {
        let schema = spec(ModelSpec::LOGISTIC, 2, 100).0.train.schema;
        let precision = |mistakes: i64, variance| {
            let mut table: Vec<i64> = (0..64).map(|cell| [4, -3, 2, 3, -4, -2][cell % 6]).collect();
            table[2] += 2000;
            table[28] += mistakes;
            table[32 + 28] += 60;
            let cells = weigh_sealed_table(&schema, &table, variance);
            Evaluation::of_rows(Bins::SEALED, &cells, false).average_precision.unwrap()
        };
        for variance in [8.0, 16.0] {
            let [none, half] = [0, 60].map(|mistakes| precision(mistakes, variance));
            assert!(none > 0.95 && (half - 0.5).abs() < 0.1, "{none} and {half}");
        }
    }

    #[test]
    fn scores_beyond_the_bins_are_in_the_outermost() {
        let bins = Bins::HELD_OUT;
        let scores = [f64::NEG_INFINITY, -9.0, -8.0, -7.93, 0.0, 7.99, 8.0, f64::INFINITY];
        assert_eq!(scores.map(|score| bins.place(score)), [0, 0, 0, 1, 128, 255, 255, 255]);
        assert!((bins.probability(127.5) + bins.probability(128.5) - 1.0).abs() < 1e-12);
    }
}
