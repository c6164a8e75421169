//! A vertical model with the parts of all parties, for a machine that has all their tables.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_protocols::fedv::linear::Targets;
use quorate_protocols::fedv::trees::OPENED_BITS;
use quorate_protocols::wire::Name;
use quorate_protocols::wire::decode_own;
use quorate_protocols::workload::{Block, TargetKind, VerticalModel, VerticalSpec};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::block::fill_targets;
use super::identify::IdentifierRule;
use super::linear_part::LinearPart;
use super::part::outputs;
use super::trees::{LastModel, TreePart};
use crate::learn::LearnError;
use crate::learn::compare::{JointAndOwn, LEAST_ROWS, ModelQuality};
use crate::learn::fit::readable_rows;
use crate::packed_model::{pack_model, read_packed_model};
use crate::table::Table;

/// The key `kind` of the file.
const KIND: &str = "vertical";
/// What a party does that has several rows with one identifier.
const REPEATS: &str = "repeats";
/// The unit of a linear score.
const SCORE_ONE: f64 = (1u64 << 36) as f64;

/// What one party keeps of a vertical model.
#[derive(Clone, Serialize, Deserialize)]
#[allow(clippy::large_enum_variant, reason = "there is one for each party")]
pub enum VerticalPart {
    Trees(TreePart),
    Linear(LinearPart),
}

impl VerticalPart {
    const fn describe(&self) -> (&VerticalSpec, &Name) {
        match self {
            Self::Trees(part) => (&part.spec, &part.party),
            Self::Linear(part) => (&part.spec, &part.party),
        }
    }

    /// Returns this party's score of each of the `rows`, one for each output.
    fn score(&self, table: &Table, rows: &[usize]) -> Result<Vec<Vec<i64>>, LearnError> {
        match self {
            Self::Trees(part) => {
                Ok(part.score(table, rows)?.into_iter().map(|one| vec![one]).collect())
            }
            Self::Linear(part) => part.score(table, rows),
        }
    }
}

/// The result for one row of the label holder's table.
#[derive(Clone, Debug, PartialEq)]
pub struct JoinedScore {
    /// One value for each output, or none.
    pub values: Vec<f64>,
    /// Why the row has no score, or only that of the label holder's own columns.
    pub note: Option<String>,
}

/// The other parties' summed score of a row, or why it has none.
type OthersScore = Result<Vec<i64>, String>;

/// The parts of all parties. Methods take the parties' tables in the same order.
#[derive(Serialize, Deserialize)]
pub struct JoinedModel {
    /// The label holder's part is the first.
    parts: Vec<VerticalPart>,
    /// The text of each party's schema file.
    pub schemas: Vec<String>,
    /// Trees on the label holder's own columns.
    alone: Option<LastModel>,
    /// What is added to the log-odds of a logistic regression.
    shift: f64,
}

/// Returns the labelled rows of the label holder's table for the training, in a pseudorandom order,
/// and those of a `hidden` share of the people.
///
/// # Errors
/// [`LearnError::Data`] if the table lacks a column.
pub fn hide_people(
    table: &Table,
    identifiers: &[String],
    target: &str,
    hidden: f64,
) -> Result<[Vec<usize>; 2], LearnError> {
    let (keys, target) =
        (IdentifierRule::of_columns(identifiers).list_keys(table)?, table.position(target)?);
    let draw = |(row, key): (usize, Option<Hash>)| {
        let key = key.unwrap_or_else(|| hash_parts("quorate/row/1", &[&row.to_le_bytes()]));
        (u16::from_le_bytes([key.0[0], key.0[1]]), row)
    };
    let mut rows = Vec::from_iter(keys.into_iter().enumerate().map(draw));
    rows.retain(|(_, row)| !table.cell(*row, target).is_missing());
    rows.sort_unstable();
    let (hidden, seen): (Vec<_>, Vec<_>) =
        rows.into_iter().partition(|(draw, _)| f64::from(*draw) < hidden * 65_536.0);
    Ok([seen, hidden].map(|rows| rows.into_iter().map(|(_, row)| row).collect()))
}

impl JoinedModel {
    /// Joins the `parts` that a job has trained on the label holder's rows `seen`.
    ///
    /// # Errors
    /// [`LearnError`] if the tables are not those of the job.
    pub fn new(
        parts: Vec<VerticalPart>,
        schemas: Vec<String>,
        tables: &[Table],
        seen: &[usize],
    ) -> Result<Self, LearnError> {
        let mut model = Self { parts, schemas, alone: None, shift: 0.0 };
        let (spec, own) = (model.spec().clone(), model.block(0)?.columns.clone());
        let readable = BTreeSet::from_iter(readable_rows(&tables[0], &own)?);
        let seen = Vec::from_iter(seen.iter().copied().filter(|row| readable.contains(row)));
        if spec.outputs() == 1 && !own.is_empty() {
            model.alone = Some(LastModel::train_alone(&tables[0], &spec, &seen)?);
        }
        if matches!(spec.model, VerticalModel::Logistic { .. }) && spec.outputs() == 1 {
            model.shift = model.find_shift(tables, &seen)?;
        }
        Ok(model)
    }

    /// Returns the shift at which the mean score of `rows` is their share of cases. The job's few
    /// and noisy steps leave the bias near 0, which overrates a rare class.
    fn find_shift(&self, tables: &[Table], rows: &[usize]) -> Result<f64, LearnError> {
        let (scores, labels) = self.pair_with_labels(tables, rows)?;
        let cases = labels.iter().sum::<usize>() as f64;
        let expect = |shift: f64| -> f64 {
            let odds = scores.iter().map(|(_, chance)| chance / (1.0 - chance) * libm::exp(shift));
            odds.map(|odds| 1.0 - 1.0 / (1.0 + odds)).sum()
        };
        let halve = |low: f64, bit: i32| {
            let higher = low + 2f64.powi(bit);
            if expect(higher) < cases { higher } else { low }
        };
        Ok((-12..4).rev().fold(-8.0, halve))
    }

    /// Returns the job that has trained the model.
    #[must_use]
    pub fn spec(&self) -> &VerticalSpec {
        self.parts[0].describe().0
    }

    /// Returns the name and the columns of a party, by its position.
    ///
    /// # Errors
    /// [`LearnError::State`] if there is no such party.
    pub fn block(&self, party: usize) -> Result<&Block, LearnError> {
        let (spec, name) = self.parts.get(party).ok_or(LearnError::State)?.describe();
        spec.block(name).ok_or(LearnError::State)
    }

    /// Returns the other parties' summed score of each row of the label holder.
    fn sum_others(&self, tables: &[Table]) -> Result<Vec<OthersScore>, LearnError> {
        let rule = IdentifierRule::of(self.spec());
        let keys = rule.list_keys(&tables[0])?;
        let start = |key: &Option<Hash>| match key {
            Some(_) => Ok(vec![0; self.spec().outputs()]),
            None => Err("the row has no identifier".to_owned()),
        };
        let mut sums = Vec::from_iter(keys.iter().map(start));
        for (party, (part, table)) in self.parts.iter().zip(tables).enumerate().skip(1) {
            let Block { party: name, columns } = self.block(party)?;
            let (rows, own_keys) = (readable_rows(table, columns)?, rule.list_keys(table)?);
            let mut known = BTreeMap::new();
            known.extend(
                own_keys.iter().map(|key| (key, Err("has an empty or unreadable cell for"))),
            );
            for (row, score) in rows.iter().zip(part.score(table, &rows)?) {
                let entry = known.entry(&own_keys[*row]).or_insert(Err(""));
                *entry = match entry {
                    Ok(_) | Err(REPEATS) => Err(REPEATS),
                    Err(_) => Ok(score),
                };
            }
            for (sum, key) in sums.iter_mut().zip(&keys) {
                let Ok(values) = sum else { continue };
                match known.get(key).unwrap_or(&Err("lacks")) {
                    Ok(score) => values.iter_mut().zip(score).for_each(|(sum, own)| *sum += own),
                    Err(why) => *sum = Err(format!("{name} {why} this identifier")),
                }
            }
        }
        Ok(sums)
    }

    /// Returns a result for every row of the label holder's table.
    ///
    /// # Errors
    /// [`LearnError::Data`] if a table lacks a column.
    pub fn score(&self, tables: &[Table]) -> Result<Vec<JoinedScore>, LearnError> {
        let (table, columns, others) =
            (&tables[0], &self.block(0)?.columns, self.sum_others(tables)?);
        let unreadable = Some("the row has an empty or unreadable cell".to_owned());
        let mut results = vec![JoinedScore { values: Vec::new(), note: unreadable }; table.rows()];
        let (mut joint, mut sums, mut lone) = (Vec::new(), Vec::new(), Vec::new());
        for row in readable_rows(table, columns)? {
            results[row].note = others[row].as_ref().err().cloned();
            match &others[row] {
                Ok(sum) => {
                    joint.push(row);
                    sums.push(sum);
                }
                Err(_) => lone.push(row),
            }
        }
        match &self.parts[0] {
            VerticalPart::Linear(part) => {
                #[expect(clippy::cast_possible_truncation, reason = "below 2^40")]
                let shift = (self.shift * SCORE_ONE) as i64;
                for ((row, own), others) in joint.iter().zip(part.score(table, &joint)?).zip(sums) {
                    let sum = own.iter().zip(others).map(|(own, others)| own + others + shift);
                    results[*row].values = part.decide(&Vec::from_iter(sum));
                }
            }
            VerticalPart::Trees(part) => {
                let unit = f64::from(1u32 << OPENED_BITS);
                let others = Vec::from_iter(sums.iter().map(|sum| sum[0] as f64 / unit));
                let last = part.last.as_ref().ok_or(LearnError::State)?;
                for (row, score) in
                    joint.iter().zip(last.score(table, columns, (&joint, &others))?)
                {
                    results[*row].values = vec![score];
                }
                for (row, score) in lone.iter().zip(self.score_alone(table, &lone)?) {
                    let note = results[*row].note.take().map(|why| format!("alone: {why}"));
                    results[*row] = JoinedScore { values: vec![score], note };
                }
            }
        }
        Ok(results)
    }

    /// Returns the scores of the label holder's own trees, or nothing if it has none.
    fn score_alone(&self, table: &Table, rows: &[usize]) -> Result<Vec<f64>, LearnError> {
        let Some(alone) = &self.alone else { return Ok(Vec::new()) };
        alone.score(table, &self.block(0)?.columns, (rows, &vec![0.0; rows.len()]))
    }

    /// Returns those of the `rows` that all parties have, with their scores, and their classes.
    #[allow(clippy::type_complexity, reason = "two lists of the same length")]
    fn pair_with_labels(
        &self,
        tables: &[Table],
        rows: &[usize],
    ) -> Result<(Vec<(usize, f64)>, Vec<usize>), LearnError> {
        let results = self.score(tables)?;
        let rows = Vec::from_iter(rows.iter().copied().filter(|row| results[*row].note.is_none()));
        let labels = match &fill_targets(&tables[0], self.spec(), &rows)?.0 {
            Targets::Classes(classes) => classes.clone(),
            Targets::Real(_) => return Err(LearnError::State),
        };
        let scores = rows.iter().map(|row| (*row, results[*row].values[0])).collect();
        Ok((scores, labels.into_iter().map(|label| label as usize).collect()))
    }

    /// Compares the model with the label holder's own trees, on those of its `hidden` rows that all
    /// parties have. Needs two classes, and ten rows of each.
    ///
    /// # Errors
    /// [`LearnError::Data`] if a table lacks a column.
    pub fn compare(
        &self,
        tables: &[Table],
        hidden: &[usize],
    ) -> Result<Option<JointAndOwn>, LearnError> {
        if self.alone.is_none() {
            return Ok(None);
        }
        let (scores, labels) = self.pair_with_labels(tables, hidden)?;
        let (rows, mut joint): (Vec<usize>, Vec<f64>) = scores.into_iter().unzip();
        if self.spec().model == VerticalModel::Svm {
            joint.iter_mut().for_each(|margin| *margin = 1.0 / (1.0 + libm::exp(-*margin)));
        }
        let cases: usize = labels.iter().sum();
        if cases.min(rows.len() - cases) < LEAST_ROWS {
            return Ok(None);
        }
        let [joint, own] = [joint, self.score_alone(&tables[0], &rows)?].map(|scores| {
            let chances = Vec::from_iter(scores.iter().map(|chance| vec![1.0 - chance, *chance]));
            ModelQuality::of(&chances, &labels, true)
        });
        Ok(Some(JointAndOwn { rows: rows.len(), positives: Some(cases), joint, own }))
    }

    /// Returns the content of the model's file.
    #[must_use]
    pub fn to_json(&self) -> Value {
        let spec = self.spec();
        let classes = match &spec.target_kind {
            TargetKind::Classes(classes) => classes.as_slice(),
            TargetKind::Real { .. } => &[],
        };
        let described = json!({
            "target": spec.target, "classes": classes, "outputs": outputs(spec),
            "model": spec.model, "identifiers": spec.identifiers,
            "parties": Vec::from_iter(self.parts.iter().map(|part| part.describe().1)),
        });
        pack_model((KIND, 1), self, described)
    }

    /// Reads a model file, unless it is of another kind.
    ///
    /// # Errors
    /// [`LearnError::Data`] if it is damaged, or of a later version.
    pub fn read(path: &Path) -> Result<Option<Self>, LearnError> {
        let is_whole = |own: &Self| own.parts.len() > 1 && own.parts.len() == own.schemas.len();
        read_packed_model(path, (KIND, 1), |_, packed| decode_own(packed).ok().filter(is_whole))
    }
}
