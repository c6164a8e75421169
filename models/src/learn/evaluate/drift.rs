//! What has changed between the rows of two times, told so that a person can act on it.
//!
//! A change counts if it is large and no accident: the population stability index of a distribution is at least 0.1, which is
//! the usual limit, and a chi-squared test would hardly ever find as much in two samples of the same rows.
//!
//! An evaluation that is split by month already compares each month with the first. A report ends with one of these lines:
//!
//! | last line | meaning |
//! |---|---|
//! | `significant changes were found` | the lines above name them |
//! | `drift is possible` | no significant change, but at least 5 % of a categorical column is now empty or unknown |
//! | `no significant change was found` | some check had too few rows |
//! | `nothing has changed significantly` | every check had enough rows |

use std::collections::BTreeSet;

use quorate_protocols::workload::{
    Buckets, ColumnPart, EvaluateSpec, JOINED_BUCKETS, MISSING_LEVEL, Schema,
};
use serde::{Deserialize, Serialize};

use super::super::LearnError;
use super::super::boost::find_training_share;
use super::super::held_out::{Bins, Evaluation, LEAST_ROWS as CASES};
use super::super::model_document::ModelDocument;
use super::super::model_file::ModelFile;
use super::EvaluationCounts;
use super::noisy_scores::{WIDEST_RANGE, estimate_scores};
use crate::words::{figure, printable, with_other};

/// Rows that a time must have to be compared.
pub(super) const LEAST_ROWS: u64 = 100;

/// Population stability index from which a distribution is another one.
const MOVED: f64 = 0.1;

/// Ratio of the share of a class from which it is another one.
const MORE_OFTEN: f64 = 1.25;

/// Loss of AUC from which a model is worse.
const WORSE: f64 = 0.02;

/// Loss of AUC that the rows of two times should show: if a larger one may be an accident, they are too few.
const LEAST_UNSEEN: f64 = 0.1;

/// Standard deviations that an accident stays below: one of 300,000 goes beyond.
const ACCIDENT: f64 = 4.5;

/// Standard deviations that one accident of 100 goes beyond.
const UNLIKELY: f64 = 2.6;

/// Share of missing values, or of those beyond the range, from which it is told.
const TOLD: f64 = 0.01;

/// Share of values at the ends of a range from which changes among them may matter.
const MANY_CLIPPED: f64 = 0.05;

/// Share of empty or unlisted values in a category column from which a comparison cannot rule out drift.
const MANY_UNLISTED: f64 = 0.05;

/// Description of the rows in the last cell of a category.
const EMPTY_OR_UNLISTED: &str = "empty or in a category that the schema does not list";

/// Groups of neighbouring values that a distribution is compared by.
const GROUPS: f64 = 10.0;

/// Something that is otherwise than before.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DriftChange {
    /// The column by which rows are counted apart, where one evaluation tells of several times.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub column: String,
    /// Its value in the rows that are otherwise.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub value: String,
    /// What has changed: a column, the target, `score` or `AUC`.
    pub what: String,
    /// Population stability index, of distributions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub psi: Option<f64>,
    /// How it was.
    pub before: String,
    /// How it is.
    pub now: String,
}

fn opened(file: &ModelFile) -> Result<EvaluationCounts<'_>, LearnError> {
    EvaluationCounts::new(file).map_err(|_| {
        LearnError::Data(format!(
            "{:?} is not an evaluation; drift compares the results (`quorate job result JOB --out FILE.json`) of \
             two jobs created with `quorate job create --evaluate`. The first file can also be a model that was \
             trained with --validation-fraction",
            file.title
        ))
    })
}

/// What two evaluations tell beside each other.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Drift {
    /// What has changed.
    pub changes: Vec<DriftChange>,
    /// What the two cannot tell, as sentences. Without changes and doubts nothing has changed that matters.
    pub doubts: Vec<String>,
}

/// Compares two evaluations over all rows of each. The first can also be a model whose training held rows out.
///
/// # Errors
/// [`LearnError::Data`] when the two are not of the same scores and classes.
pub fn compare(before: &ModelDocument, after: &ModelDocument) -> Result<Drift, LearnError> {
    let mut doubts = Vec::new();
    doubts.extend(before.describe_earlier_tables().map(|note| format!("before: {note}")));
    doubts.extend(after.describe_earlier_tables().map(|note| format!("now: {note}")));
    let drift = match before.evaluation().filter(|_| before.workload.trains_on_tables()) {
        Some(held_out) => compare_with_training(before, held_out, after)?,
        None => compare_figures(before, after)?,
    };
    doubts.extend(drift.doubts);
    Ok(Drift { doubts, ..drift })
}

/// Compares an evaluation with the rows that were held out of a model's training.
fn compare_with_training(
    model: &ModelFile,
    held_out: &Evaluation,
    after: &ModelFile,
) -> Result<Drift, LearnError> {
    if !after.workload.looks_at(&model.workload, &model.state) {
        let why = format!("{:?} is not an evaluation of the model {:?}", after.title, model.title);
        return Err(LearnError::Data(why));
    }
    let before = PeriodRows::held_out(model.schema()?, held_out, find_training_share(model));
    let now = opened(after)?.all()?;
    let mut doubts = before.doubts(&now);
    if before.own == 0 {
        doubts.push("the held-out rows cannot tell whether the model got worse".to_owned());
    }
    // The held-out rows have no columns to compare with, but a new category must not go unmentioned.
    doubts.extend(now.describe_losses().iter().map(|loss| format!("now: {loss}")));
    doubts.push(
        "held-out rows provide only the AUC and the share of cases, so no column was compared. To compare \
         columns, name an earlier evaluation in place of the model"
            .to_owned(),
    );
    Ok(Drift { changes: before.changes(&now), doubts })
}

fn compare_figures(before: &ModelFile, after: &ModelFile) -> Result<Drift, LearnError> {
    let (one, other) = (opened(before)?, opened(after)?);
    let mut doubts = Vec::new();
    if one.spec.model != other.spec.model {
        doubts.push(
            "the two evaluations are of different models, so the score and the AUC may differ for that reason alone"
                .to_owned(),
        );
    }
    let (one, other) = (one.all()?, other.all()?);
    if !one.has_same_scores(&other) {
        let why = "the two evaluations have different scores or classes; run both with the same model or schema";
        return Err(LearnError::Data(why.to_owned()));
    }
    doubts.extend(one.list_unshared(&other).map(|column| {
        format!("column {} is not compared, because the two evaluations count it differently; run both with the \
            same --by and --group", printable(column))
    }));
    doubts.extend(one.doubts(&other));
    Ok(Drift { changes: one.changes(&other), doubts })
}

/// What has changed from one evaluation to another; see [`compare`].
///
/// # Errors
/// As [`compare`].
pub fn between(before: &ModelFile, after: &ModelFile) -> Result<Vec<DriftChange>, LearnError> {
    Ok(compare_figures(before, after)?.changes)
}

/// Returns a sentence that names the category columns of an evaluation in which many values are empty or unlisted.
#[must_use]
pub fn describe_unlisted(evaluation: &ModelFile) -> Option<String> {
    let all = opened(evaluation).ok()?.all().ok()?;
    let mut columns = Vec::new();
    for own in all.seen.iter().filter(|own| own.is_of_column) {
        for (what, share) in own.lost() {
            if what == EMPTY_OR_UNLISTED && share >= MANY_UNLISTED {
                columns.push(format!("{} ({})", printable(&own.what), percent(share)));
            }
        }
    }
    (!columns.is_empty()).then(|| {
        format!("drift is possible, because many values are empty or new in {}", columns.join(", "))
    })
}

/// Whether the values of a column are times, such as 2026-05, which follow each other.
pub(super) fn is_time(value: &str) -> bool {
    value.len() >= 4 && value.bytes().take(4).all(|c| c.is_ascii_digit())
}

/// What the rows with the values of one column are too few to tell.
pub(super) fn doubts_among(sides: &[PeriodRows]) -> Vec<String> {
    let first = sides.iter().position(|side| side.rows() >= LEAST_ROWS);
    let mut doubts = Vec::new();
    for (at, side) in sides.iter().enumerate() {
        let whose = format!("{} {}", printable(&side.column), printable(&side.value));
        match (side.rows(), first.and_then(|first| sides.get(first))) {
            (0, _) if is_time(&side.value) => doubts.push(format!("{whose}: no rows with a label")),
            (0, _) => {}
            (rows @ ..LEAST_ROWS, _) => {
                doubts.push(format!("{whose}: {rows} rows are too few to compare"));
            }
            (_, Some(before)) if is_time(&side.value) && first != Some(at) => {
                doubts.extend(before.doubts(side).iter().map(|doubt| format!("{whose}: {doubt}")));
            }
            _ => {}
        }
    }
    doubts
}

/// The rows of one time.
pub(super) struct PeriodRows {
    /// The column by which they are counted apart, and its value.
    pub(super) column: String,
    pub(super) value: String,
    /// How good the model is on them.
    pub(super) evaluation: Evaluation,
    /// The 95 % range of the average precision, if the counts carry noise.
    pub(super) range: Option<[f64; 2]>,
    seen: Vec<Distribution>,
    /// Rows of the second of two classes.
    own: i64,
    /// Variance of the noise in a cell.
    noise: f64,
}

/// Rows by the value of a column, or by what a model says of them.
struct Distribution {
    what: String,
    scale: Scale,
    cells: Vec<i64>,
    is_of_column: bool,
}

/// What the cells of a distribution stand for.
#[derive(PartialEq)]
enum Scale {
    /// Bins of a score.
    Scores(Bins),
    /// Buckets of a number: the centre of its range and half its width. The last cell is of missing ones.
    Numbers(f64, f64),
    /// Texts.
    Levels(Vec<String>),
    /// Classes of the target.
    Classes(Vec<String>),
}

impl PeriodRows {
    pub(super) fn new(
        spec: &EvaluateSpec,
        (column, value): (&str, String),
        cells: &[i64],
        noise: f64,
    ) -> Result<Self, LearnError> {
        let size = |cells: u64| usize::try_from(cells).map_err(|_| LearnError::State);
        let scored = cells.split_at_checked(size(spec.score_cells())?);
        let (scored, mut rest) = scored.ok_or(LearnError::State)?;
        let has_two_classes = spec.real_target().is_none() && spec.outputs() == 1;
        let estimate =
            (noise > 0.0 && has_two_classes).then(|| estimate_scores(scored, noise.sqrt()));
        let estimate = estimate.flatten();
        // What may be noise alone would add up over many empty cells.
        let least = 3.0 * noise.sqrt();
        let clear =
            || scored.iter().map(|rows| if *rows as f64 >= least { *rows } else { 0 }).collect();
        let scored: Vec<i64> = estimate.as_ref().map_or_else(clear, |own| own.cells.clone());
        let (scored, bins) = (scored.as_slice(), Bins::wide(spec.bins));
        let (mut seen, mut own) = (Vec::new(), 0);
        let mut see = |what: &str, scale, cells| {
            seen.push(Distribution { what: what.to_owned(), scale, cells, is_of_column: false });
        };
        let mut evaluation = if let Some(target) = spec.real_target() {
            let errors = scored.chunks(JOINED_BUCKETS).map(|cells| cells.iter().sum());
            see("error", Scale::Numbers(0.0, 2.0 * target.scale()), errors.chain([0]).collect());
            Evaluation::of_errors(scored, target)
        } else {
            let rows = |cells: &[i64]| cells.iter().sum::<i64>();
            let mut classes: Vec<i64> =
                scored.chunks(spec.bins as usize).skip(1).step_by(2).map(rows).collect();
            if let Some((others, second)) = scored.split_at_checked(spec.bins as usize)
                && spec.outputs() == 1
            {
                see(
                    "score",
                    Scale::Scores(bins),
                    others.iter().zip(second).map(|(a, b)| a + b).collect(),
                );
                (classes, own) = (vec![rows(others), rows(second)], rows(second));
            }
            see(&spec.schema.target, Scale::Classes(spec.schema.classes.clone()), classes);
            let are_margins = spec.model.as_ref().is_some_and(|own| own.0.workload.has_margins());
            Evaluation::of_rows(bins, scored, are_margins)
        };
        let estimate = estimate.filter(|_| evaluation.average_precision.is_some());
        if let Some(found) = &estimate {
            let is_useful = found.range[1] - found.range[0] <= WIDEST_RANGE;
            let figure = (found.average_precision * 1e3).round() / 1e3;
            evaluation.average_precision = is_useful.then_some(figure);
            evaluation.recall = evaluation.recall.filter(|_| is_useful);
        }
        let range = estimate.map(|found| found.range.map(|end| (end * 1e3).round() / 1e3));
        for column in spec.schema.columns.iter().filter(|column| spec.watches(column)) {
            for part in column.kind.parts() {
                let own = rest.split_at_checked(size(EvaluateSpec::width(&part))?);
                let (own, others) = own.ok_or(LearnError::State)?;
                rest = others;
                let scale = match part {
                    ColumnPart::Number { offset, scale_log2 } => {
                        Scale::Numbers(offset, 2f64.powi(scale_log2.into()))
                    }
                    // Its only level marks the numbers before it that are missing, and that count at the centre.
                    ColumnPart::Levels(levels) if *levels == [MISSING_LEVEL] => {
                        let missing = own.first().copied().unwrap_or(0);
                        seen.last_mut()
                            .into_iter()
                            .for_each(|numbers| numbers.move_missing(missing));
                        continue;
                    }
                    ColumnPart::Levels(levels) => Scale::Levels(with_other(&levels)),
                };
                let (what, cells) = (column.name.clone(), own.to_vec());
                seen.push(Distribution { what, scale, cells, is_of_column: true });
            }
        }
        Ok(Self { column: column.to_owned(), value, evaluation, range, seen, own, noise })
    }

    /// Adds the distribution of a column, given the rows with each of its values.
    pub(super) fn add_distribution(&mut self, column: &str, slices: &[Self]) {
        self.seen.push(Distribution {
            what: column.to_owned(),
            scale: Scale::Levels(slices.iter().map(|slice| slice.value.clone()).collect()),
            cells: slices.iter().map(|slice| slice.rows().cast_signed()).collect(),
            is_of_column: true,
        });
    }

    /// The rows that were held out of a training, of which only the classes are known.
    ///
    /// The classes also count the training rows if `training` holds the result of [`find_training_share`].
    fn held_out(schema: &Schema, evaluation: &Evaluation, training: Option<(f64, f64)>) -> Self {
        let own = evaluation.cases().unwrap_or(0).cast_signed();
        let (share, ratio) = training.unwrap_or((0.0, 0.0));
        #[expect(clippy::cast_possible_truncation, reason = "a number of rows")]
        let trained = |share: f64| (share * ratio * evaluation.rows as f64).round() as i64;
        let others = evaluation.rows.cast_signed() - own;
        let classes = (own > 0).then(|| Distribution {
            what: schema.target.clone(),
            scale: Scale::Classes(schema.classes.clone()),
            cells: vec![others + trained(1.0 - share), own + trained(share)],
            is_of_column: false,
        });
        let (column, value, evaluation) = (String::new(), String::new(), evaluation.clone());
        Self {
            column,
            value,
            evaluation,
            range: None,
            seen: classes.into_iter().collect(),
            own,
            noise: 0.0,
        }
    }

    pub(super) const fn rows(&self) -> u64 {
        self.evaluation.rows
    }

    /// Whether two sides count scores, errors and classes alike.
    fn has_same_scores(&self, other: &Self) -> bool {
        let judged = |side: &Self| side.seen.iter().filter(|own| !own.is_of_column).count();
        judged(self) == judged(other)
            && self
                .seen
                .iter()
                .filter(|own| !own.is_of_column)
                .all(|own| own.find_same(other).is_some())
    }

    /// The columns that only one of two sides counts, or that they count in other ranges.
    fn list_unshared<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a str> {
        let missing = |side: &'a Self, of: &'a Self| {
            side.seen.iter().filter(|own| own.find_same(of).is_none()).map(|own| own.what.as_str())
        };
        let names: BTreeSet<&str> = missing(self, other).chain(missing(other, self)).collect();
        names.into_iter()
    }

    /// What is otherwise in `now`.
    pub(super) fn changes(&self, now: &Self) -> Vec<DriftChange> {
        let noise = self.noise + now.noise;
        let shared = self.seen.iter().filter_map(|before| Some((before, before.find_same(now)?)));
        let mut all: Vec<DriftChange> =
            shared.filter_map(|(before, now)| before.change(now, noise)).collect();
        all.extend(self.worse(now));
        for change in &mut all {
            change.column.clone_from(&now.column);
            change.value.clone_from(&now.value);
        }
        all
    }

    /// What the two sides cannot tell.
    pub(super) fn doubts(&self, now: &Self) -> Vec<String> {
        let sides = [("before", self), ("now", now)];
        let few = sides.into_iter().filter(|(_, side)| side.rows() < LEAST_ROWS);
        let mut doubts: Vec<String> = few
            .map(|(when, side)| {
                format!(
                    "{} rows {when} are too few to compare; a comparison requires {LEAST_ROWS} labelled rows",
                    side.rows()
                )
            })
            .collect();
        if !doubts.is_empty() {
            return doubts;
        }
        if now.rows() * 2 < self.rows() {
            doubts.push(format!(
                "only {} rows count now, compared with {} before. Rows without a label do not count, so check \
                 whether labels are missing",
                now.rows(),
                self.rows()
            ));
        }
        doubts.extend(self.doubt_share(now));
        match self.aucs(now) {
            Some((before, after, unseen)) if unseen > LEAST_UNSEEN && before - after <= unseen => {
                doubts.push(format!(
                    "AUC was {before:.4} and is now {after:.4}. The positive class has too few rows ({} before, \
                     {} now), so a drop of up to {unseen:.2} could be due to chance",
                    self.own, now.own
                ));
            }
            _ => doubts.extend(sides.into_iter().filter(|(_, side)| side.lacks_cases()).map(|(when, _)| {
                format!(
                    "{when}: one class has fewer than {CASES} rows, which is too few to show whether the model got worse"
                )
            })),
        }
        let clipped =
            self.seen.iter().chain(&now.seen).filter(|own| own.clipped_share() >= MANY_CLIPPED);
        let columns: BTreeSet<&str> = clipped.map(|own| own.what.as_str()).collect();
        doubts.extend(columns.into_iter().map(|column| {
            format!(
                "column {}: many values are at the ends of the declared range or beyond, so changes among these \
                 values cannot be detected",
                printable(column)
            )
        }));
        doubts
    }

    /// Names a share of cases that has probably changed, although the cases are too few to call it a change.
    fn doubt_share(&self, now: &Self) -> Option<String> {
        let classes = self.seen.iter().find(|own| matches!(own.scale, Scale::Classes(_)))?;
        let (later, noise) = (classes.find_same(now)?, self.noise + now.noise);
        let (&[_, earlier_cases], &[_, cases]) = (classes.cells.as_slice(), later.cells.as_slice())
        else {
            return None;
        };
        let (n, m) = (classes.rows(), later.rows());
        let (p, q) = (earlier_cases as f64 / n, cases as f64 / m);
        let pooled = (earlier_cases + cases) as f64 / (n + m);
        let deviation = (pooled * (1.0 - pooled) * (1.0 / n + 1.0 / m)
            + noise * (1.0 / (n * n) + 1.0 / (m * m)))
            .sqrt();
        let is_likely = (q - p).abs() > UNLIKELY * deviation && (q / p).max(p / q) >= MORE_OFTEN;
        (is_likely && classes.change(later, noise).is_none()).then(|| {
            let (before, after) = classes.texts(later);
            format!("the share of cases has probably changed. Before: {before}. Now: {after}")
        })
    }

    /// Whether too few rows are of a class to tell how good the model is.
    fn lacks_cases(&self) -> bool {
        let has_classes = self.seen.iter().any(|own| matches!(own.scale, Scale::Classes(_)));
        has_classes && self.evaluation.auc.is_none()
    }

    /// The columns in which values are missing, clipped or unknown, as sentences.
    pub(super) fn describe_losses(&self) -> Vec<String> {
        let told = |own: &Distribution| {
            let lost = own.lost().into_iter().filter(|(_, share)| *share >= TOLD);
            let lost: Vec<String> = lost
                .map(|(what, share)| format!("{} of the rows are {what}", percent(share)))
                .collect();
            let column = printable(&own.what);
            let hint = match own.scale {
                Scale::Levels(_) => {
                    ". The job counts both together, but each party's log reports its empty cells"
                }
                _ => "",
            };
            (!lost.is_empty()).then(|| format!("column {column}: {}{hint}", lost.join(", ")))
        };
        self.seen.iter().filter(|own| own.is_of_column).filter_map(told).collect()
    }

    /// The AUC of both sides, and the loss that may be an accident: Hanley and McNeil, "The meaning and use of the area under a ROC curve" (1982).
    fn aucs(&self, now: &Self) -> Option<(f64, f64, f64)> {
        let variance = |side: &Self, auc: f64| {
            let own = side.own as f64;
            let others = side.rows() as f64 - own;
            let (q1, q2) = (auc / (2.0 - auc), 2.0 * auc * auc / (1.0 + auc));
            let pairs = (own - 1.0) * (q1 - auc * auc) + (others - 1.0) * (q2 - auc * auc);
            (auc * (1.0 - auc) + pairs) / (own * others)
        };
        let (before, after) = (self.evaluation.auc?, now.evaluation.auc?);
        let deviation = (variance(self, before) + variance(now, after)).sqrt();
        (self.own > 0 && now.own > 0).then_some((before, after, ACCIDENT * deviation))
    }

    /// A loss of AUC that is no accident.
    fn worse(&self, now: &Self) -> Option<DriftChange> {
        let (before, after, unseen) = self.aucs(now)?;
        (before - after >= WORSE && before - after > unseen).then(|| DriftChange {
            column: String::new(),
            value: String::new(),
            what: "AUC".to_owned(),
            psi: None,
            before: format!("{before:.4}"),
            now: format!("{after:.4}"),
        })
    }
}

impl Distribution {
    fn rows(&self) -> f64 {
        self.cells.iter().sum::<i64>() as f64
    }

    /// The same distribution of another side, if it counts the same cells.
    fn find_same<'a>(&self, side: &'a PeriodRows) -> Option<&'a Self> {
        side.seen.iter().find(|other| {
            (&self.what, self.is_of_column, self.cells.len())
                == (&other.what, other.is_of_column, other.cells.len())
                && self.scale == other.scale
        })
    }

    /// Counts rows as missing that stand at the centre of the range.
    fn move_missing(&mut self, missing: i64) {
        let centre = Buckets::of(0.0) / JOINED_BUCKETS;
        self.cells.get_mut(centre).into_iter().for_each(|rows| *rows -= missing);
        self.cells.last_mut().into_iter().for_each(|rows| *rows += missing);
    }

    /// Neighbouring cells that are compared as one, each with about a tenth of the rows; of texts each of some weight by
    /// itself, and the rest as one.
    fn groups(&self, now: &Self) -> Vec<Vec<usize>> {
        let both = |cell: usize| {
            let of = |side: &Self| side.cells.get(cell).copied().unwrap_or(0) as f64;
            of(self) / self.rows() + of(now) / now.rows()
        };
        let (cells, mut missing) = (0..self.cells.len(), None);
        if let Scale::Levels(_) | Scale::Classes(_) = self.scale {
            let rare = if let Scale::Levels(_) = self.scale { 0.02 } else { 0.0 };
            let (many, few): (Vec<usize>, Vec<usize>) = cells.partition(|cell| both(*cell) > rare);
            let few = (!few.is_empty()).then_some(few);
            return many.into_iter().map(|cell| vec![cell]).chain(few).collect();
        }
        let (mut groups, mut open, mut share) = (Vec::new(), Vec::new(), 0.0);
        for cell in cells {
            if matches!(self.scale, Scale::Numbers(..)) && cell + 1 == self.cells.len() {
                missing = Some(vec![cell]);
                continue;
            }
            open.push(cell);
            share += both(cell);
            if share * GROUPS >= 2.0 {
                groups.push(core::mem::take(&mut open));
                share = 0.0;
            }
        }
        match groups.last_mut() {
            Some(last) => last.append(&mut open),
            None => groups.push(open),
        }
        groups.extend(missing);
        groups
    }

    fn change(&self, now: &Self, noise: f64) -> Option<DriftChange> {
        let (n, m) = (self.rows(), now.rows());
        if n < LEAST_ROWS as f64 || m < LEAST_ROWS as f64 {
            return None;
        }
        let (mut psi, mut chi, mut freedom, mut often) = (0.0, 0.0, -1.0, false);
        for group in self.groups(now) {
            let rows = |side: &Self| {
                let cells = group.iter().filter_map(|cell| side.cells.get(*cell));
                cells.sum::<i64>().max(0) as f64
            };
            if rows(self) + rows(now) == 0.0 {
                continue;
            }
            // Half a row more keeps the logarithm of an empty group finite.
            let (p, q) = ((rows(self) + 0.5) / (n + 0.5), (rows(now) + 0.5) / (m + 0.5));
            let noise = noise * group.len() as f64 * (1.0 / (n * n) + 1.0 / (m * m));
            let pooled = (rows(self) + rows(now)) / (n + m);
            psi += (q - p) * libm::log(q / p);
            chi +=
                (q - p) * (q - p) / (pooled * (1.0 / n + 1.0 / m) + noise).max(f64::MIN_POSITIVE);
            freedom += 1.0;
            often |= (q / p).max(p / q) >= MORE_OFTEN;
        }
        let is_class = matches!(self.scale, Scale::Classes(_));
        let has_moved = chi > chance(freedom) && (psi >= MOVED || is_class && often);
        if !has_moved && !self.has_other_losses(now) {
            return None;
        }
        let (before, now) = self.texts(now);
        let (column, value) = (String::new(), String::new());
        Some(DriftChange { column, value, what: self.what.clone(), psi: Some(psi), before, now })
    }

    /// How both are, in the same words.
    fn texts(&self, now: &Self) -> (String, String) {
        if let Scale::Levels(levels) | Scale::Classes(levels) = &self.scale {
            let share = |side: &Self, cell: usize| {
                100.0 * side.cells.get(cell).copied().unwrap_or(0).max(0) as f64 / side.rows()
            };
            let moved = |cell: &usize| (share(self, *cell) - share(now, *cell)).abs();
            // Of two classes both move by as much: the one to find is told.
            let mut most: Vec<usize> = (0..levels.len()).rev().collect();
            most.sort_by(|a, b| moved(b).total_cmp(&moved(a)));
            most.truncate(if levels.len() == 2 { 1 } else { 3 });
            let text = |side: &Self| {
                let shown = |cell: &usize| {
                    let name = levels.get(*cell).map_or("", String::as_str);
                    format!("{} {} %", printable(name), figure(share(side, *cell)))
                };
                most.iter().map(shown).collect::<Vec<_>>().join(", ")
            };
            return (text(self), text(now));
        }
        // Quantiles tell neither of missing values nor of those beyond the range.
        let shares = self.lost().into_iter().zip(now.lost()).enumerate();
        let told = shares.filter(|(_, ((_, own), (_, other)))| own.max(*other) >= TOLD);
        let told: Vec<usize> = told.map(|(at, _)| at).collect();
        let text = |side: &Self| {
            if side.values().iter().all(|rows| *rows == 0) {
                return "no row has a value".to_owned();
            }
            let at = |share: f64| rounded(side.quantile(share));
            let mut text = format!(
                "10th percentile {}, median {}, 90th percentile {}",
                at(0.1),
                at(0.5),
                at(0.9)
            );
            for (what, share) in told.iter().filter_map(|at| side.lost().get(*at).copied()) {
                text += &format!(", {} {what}", percent(share));
            }
            text
        };
        (text(self), text(now))
    }

    /// Whether another share of the values is missing, clipped or unknown than before, and not by accident.
    fn has_other_losses(&self, now: &Self) -> bool {
        let (n, m) = (self.rows(), now.rows());
        let is_other = |((_, p), (_, q)): ((&str, f64), (&str, f64))| {
            let pooled = (p * n + q * m) / (n + m);
            let variance = pooled * (1.0 - pooled) * (1.0 / n + 1.0 / m);
            (q - p).abs() >= TOLD
                && p.max(q) >= MORE_OFTEN * p.min(q)
                && (q - p) * (q - p) > chance(1.0) * variance
        };
        self.is_of_column && self.lost().into_iter().zip(now.lost()).any(is_other)
    }

    /// Shares of the rows for whose value a column has no place, each with what is wrong with it.
    fn lost(&self) -> Vec<(&'static str, f64)> {
        let share =
            |cell: Option<&i64>| cell.copied().unwrap_or(0).max(0) as f64 / self.rows().max(1.0);
        match (&self.scale, self.cells.split_last()) {
            (Scale::Numbers(..), Some((last, cells))) => vec![
                ("without a value", share(Some(last))),
                ("at the ends of the range or beyond", share(cells.first()) + share(cells.last())),
            ],
            (Scale::Levels(_), Some((last, _))) => {
                // A category has one cell for both, so the sum cannot separate them.
                vec![(EMPTY_OR_UNLISTED, share(Some(last)))]
            }
            _ => Vec::new(),
        }
    }

    /// Share of the rows at the ends of the declared range of a number.
    fn clipped_share(&self) -> f64 {
        self.lost().get(1).filter(|_| self.is_of_column).map_or(0.0, |(_, share)| *share)
    }

    /// The cells of rows that have a value.
    fn values(&self) -> &[i64] {
        match &self.scale {
            Scale::Numbers(..) => self.cells.split_last().map_or(&[][..], |(_, cells)| cells),
            _ => &self.cells,
        }
    }

    /// The value below which a share of the rows lies; missing ones are none.
    fn quantile(&self, share: f64) -> f64 {
        let cells = self.values();
        let wanted = share * cells.iter().sum::<i64>() as f64;
        let mut below = 0.0;
        let cell = cells.iter().position(|rows| {
            below += *rows as f64;
            below > wanted
        });
        let cell = cell.unwrap_or(cells.len().saturating_sub(1));
        match &self.scale {
            Scale::Numbers(offset, scale) => {
                offset + scale * Buckets::middle(cell * JOINED_BUCKETS + JOINED_BUCKETS / 2)
            }
            Scale::Scores(bins) => bins.middle(cell),
            Scale::Levels(_) | Scale::Classes(_) => 0.0,
        }
    }
}

/// A share in percent.
fn percent(share: f64) -> String {
    let digits = usize::from(share < 0.1);
    format!("{:.digits$} %", 100.0 * share)
}

/// Two digits: buckets tell no more.
fn rounded(value: f64) -> String {
    let rounded = format!("{value:.1e}").parse::<f64>().unwrap_or(value);
    if rounded.abs() < 1e-3 { "0".to_owned() } else { rounded.to_string() }
}

/// What a chi-squared value of so many degrees of freedom stays below but for an accident, by the cube root that Wilson and
/// Hilferty found to be nearly normal.
fn chance(freedom: f64) -> f64 {
    if freedom <= 0.0 {
        return f64::INFINITY;
    }
    let spread = 2.0 / (9.0 * freedom);
    freedom * (1.0 - spread + ACCIDENT * spread.sqrt()).powi(3)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::learn::held_out::AlertBin;

    #[test]
    fn training_rows_count_towards_the_share_of_cases() {
        let classes = vec!["genuine".to_owned(), "fraud".to_owned()];
        let schema = Schema { columns: Vec::new(), target: "outcome".into(), classes };
        let side = |rows: u64, cases: f64, training: Option<(f64, f64)>| {
            let precision = cases / rows as f64;
            let alert = AlertBin { probability: 0.0, rows, precision, recall: 1.0 };
            let empty = Evaluation::of_rows(Bins::wide(64), &[0; 128], false);
            let evaluation = Evaluation { rows, alerts: vec![alert], ..empty };
            PeriodRows::held_out(&schema, &evaluation, training)
        };
        let now = side(12_000, 259.0, None);
        assert!(side(4899, 63.0, None).changes(&now).is_empty());
        assert_eq!(side(4899, 63.0, Some((0.0107, 4.0))).changes(&now).len(), 1);
    }
}
