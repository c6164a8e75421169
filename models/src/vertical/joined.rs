//! A vertical model with the parts of all parties, for a machine that has all their tables.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_protocols::fedv::linear::Targets;
use quorate_protocols::fedv::trees::OPENED_BITS;
use quorate_protocols::wire::Name;
use quorate_protocols::wire::decode_own;
use quorate_protocols::workload::{Block, TargetKind, VerticalSpec};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::block::fill_targets;
use super::identify::IdentifierRule;
use super::linear_ending::{LinearEnding, SCORE_ONE};
use super::linear_part::LinearPart;
use super::part::outputs;
use super::trees::{LastModel, TreePart};
use crate::judge::choice::gain::PairedScores;
use crate::learn::LearnError;
use crate::packed_model::{pack_model, read_packed_model};
use crate::rows::expected::Expectations;
use crate::rows::fit::readable_rows;
use crate::schema_file::SchemaDocument;
use crate::score::input_check::InputCheck;
use crate::table::Table;
use crate::table::keys::KeyRule;

/// The key `kind` of the file.
const KIND: &str = "vertical";
/// What a party does that has several rows with one identifier.
const REPEATS: &str = "repeats";
/// The format that this version writes. Format 1 has no `ending`, and each format has its own rule for keys.
const FORMAT: u32 = 3;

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
#[derive(Clone, Debug, Default, PartialEq)]
pub struct JoinedScore {
    /// One value for each output, or none.
    pub values: Vec<f64>,
    /// Why the row has no score, or only that of the label holder's own columns.
    pub note: Option<String>,
    /// The plain score of a linear model that has a last model.
    pub linear: Option<f64>,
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
    /// What format 1 adds to the log-odds of a logistic regression.
    shift: f64,
    #[serde(skip)]
    ending: Option<LinearEnding>,
    /// The rule with which its tables must be read.
    #[serde(skip)]
    pub key_rule: KeyRule,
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
    /// Joins the `parts` and the `ending` that a job has trained on the rows `seen` of the label holder's `table`.
    ///
    /// # Errors
    /// [`LearnError`] if the table is not that of the job.
    pub fn new(
        (parts, mut ending): (Vec<VerticalPart>, Option<LinearEnding>),
        schemas: Vec<String>,
        table: &Table,
        seen: &[usize],
    ) -> Result<Self, LearnError> {
        let alone = match &mut ending {
            Some(ending) => ending.alone.take(),
            None if parts[0].describe().0.outputs() == 1 => {
                LastModel::train_alone(table, parts[0].describe().0, seen)?
            }
            None => None,
        };
        Ok(Self { parts, schemas, alone, shift: 0.0, ending, key_rule: KeyRule::WithoutBlanks })
    }

    /// Returns whether the results have a plain linear score beside that of the last model.
    #[must_use]
    pub const fn has_linear_score(&self) -> bool {
        self.ending.is_some()
    }

    /// Checks the table of a party, by its position.
    ///
    /// # Errors
    /// [`LearnError::Data`] if the table lacks a column.
    pub fn check_input(&self, party: usize, table: &Table) -> Result<InputCheck, LearnError> {
        let mut check = InputCheck::of_columns(table, &self.block(party)?.columns)?;
        let schema = SchemaDocument::parse(&self.schemas[party], "the model's schema")?;
        check.compare(table, &self.block(party)?.columns, &Expectations::new(), &schema);
        let merged = IdentifierRule::of(self.spec()).warn_of_merged(table);
        check.warnings.splice(..0, table.notes().iter().cloned().chain(merged));
        Ok(check)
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
        let start = |(key, clashes): (&Option<Hash>, bool)| match key {
            Some(_) => Ok(vec![0; self.spec().outputs()]),
            None if clashes => {
                Err("another identifier differs from this one only in case or format".to_owned())
            }
            None => Err("the row has no identifier".to_owned()),
        };
        let mut sums = Vec::from_iter(keys.iter().zip(rule.list_clashes(&tables[0])?).map(start));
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
        let note = Some("the row has an empty or unreadable cell".to_owned());
        let mut results = vec![JoinedScore { note, ..JoinedScore::default() }; table.rows()];
        let (mut joint, mut lone) = (Vec::new(), Vec::new());
        for row in readable_rows(table, columns)? {
            results[row].note = others[row].as_ref().err().cloned();
            match &others[row] {
                Ok(sum) => joint.push((row, sum.clone())),
                Err(_) => lone.push(row),
            }
        }
        let rows = Vec::from_iter(joint.iter().map(|(row, _)| *row));
        let last = match &self.parts[0] {
            VerticalPart::Linear(part) => {
                #[expect(clippy::cast_possible_truncation, reason = "below 2^40")]
                let plain = part.add_own(table, &joint, (self.shift * SCORE_ONE) as i64)?;
                for (row, values) in rows.iter().zip(plain) {
                    results[*row] = JoinedScore {
                        linear: self.ending.as_ref().map(|_| values[0]),
                        values,
                        note: None,
                    };
                }
                let Some(ending) = &self.ending else { return Ok(results) };
                ending.score(part, table, &joint)?
            }
            VerticalPart::Trees(part) => {
                let unit = f64::from(1u32 << OPENED_BITS);
                let others = Vec::from_iter(joint.iter().map(|(_, sum)| sum[0] as f64 / unit));
                part.last.as_ref().ok_or(LearnError::State)?.score(
                    table,
                    columns,
                    (&rows, &others),
                )?
            }
        };
        rows.iter().zip(last).for_each(|(row, score)| results[*row].values = vec![score]);
        let alone = self
            .alone
            .as_ref()
            .map(|alone| alone.score_alone(table, columns, &lone))
            .transpose()?;
        for (row, score) in lone.iter().zip(alone.unwrap_or_default()) {
            let note = results[*row].note.take().map(|why| format!("alone: {why}"));
            results[*row] = JoinedScore { values: vec![score], note, linear: None };
        }
        Ok(results)
    }

    /// Returns the scores of the model and of the label holder's own, for those of its `hidden` rows that all
    /// parties have. Without a model of its own, it predicts the shares of the classes in the rows `seen`.
    ///
    /// # Errors
    /// [`LearnError::Data`] if a table lacks a column.
    pub fn pair_scores(
        &self,
        tables: &[Table],
        [seen, hidden]: [&[usize]; 2],
    ) -> Result<PairedScores, LearnError> {
        let (table, spec, results) = (&tables[0], self.spec(), self.score(tables)?);
        let rows =
            Vec::from_iter(hidden.iter().copied().filter(|row| results[*row].note.is_none()));
        if rows.is_empty() || matches!(spec.target_kind, TargetKind::Real { .. }) {
            return Ok(PairedScores::default());
        }
        let read_labels = |rows: &[usize]| match &fill_targets(table, spec, rows)?.0 {
            Targets::Classes(classes) => Ok(classes.clone()),
            Targets::Real(_) => Err(LearnError::State),
        };
        let (labels, columns, classes) =
            (read_labels(&rows)?, &self.block(0)?.columns, spec.outputs().max(2));
        let spread = |values: &[f64]| {
            if let [chance] = values { vec![1.0 - chance, *chance] } else { values.to_vec() }
        };
        let own = match &self.alone {
            Some(alone) => alone
                .score_alone(table, columns, &rows)?
                .iter()
                .map(|chance| spread(&[*chance]))
                .collect(),
            None if classes > 2 && !columns.is_empty() => {
                LastModel::score_classes_alone(table, spec, [seen, &rows])?
            }
            None => {
                let known = read_labels(seen)?;
                let share = |class| {
                    known.iter().filter(|label| **label as usize == class).count() as f64
                        / known.len() as f64
                };
                vec![(0..classes).map(share).collect(); rows.len()]
            }
        };
        let joint = rows.iter().map(|row| spread(&results[*row].values)).collect();
        Ok(PairedScores::of_classes(classes, labels, [own, joint]))
    }

    /// Returns the content of the model's file.
    #[must_use]
    pub fn to_json(&self) -> Value {
        let spec = self.spec();
        let classes = match &spec.target_kind {
            TargetKind::Classes(classes) => classes.as_slice(),
            TargetKind::Real { .. } => &[],
        };
        let mut described = json!({
            "target": spec.target, "classes": classes, "outputs": outputs(spec),
            "model": spec.model, "identifiers": spec.identifiers,
            "parties": Vec::from_iter(self.parts.iter().map(|part| part.describe().1)),
        });
        let weights = self.parts.iter().filter_map(|part| match part {
            VerticalPart::Linear(part) => serde_json::from_str::<Value>(&part.document).ok(),
            VerticalPart::Trees(_) => None,
        });
        if spec.trees().is_none() {
            described["weights"] = weights.collect();
        }
        pack_model((KIND, FORMAT), &(self, &self.ending), described)
    }

    /// Reads a model file, unless it is of another kind.
    ///
    /// # Errors
    /// [`LearnError::Data`] if it is damaged, or of a later version.
    pub fn read(path: &Path) -> Result<Option<Self>, LearnError> {
        let is_whole = |own: &Self| own.parts.len() > 1 && own.parts.len() == own.schemas.len();
        let decode = |format, packed: &[u8]| match format {
            1 => decode_own(packed).ok(),
            _ => decode_own(packed).ok().map(|(model, ending)| Self {
                ending,
                key_rule: if format == 2 { KeyRule::Current } else { KeyRule::WithoutBlanks },
                ..model
            }),
        };
        read_packed_model(path, (KIND, FORMAT), |format, packed| {
            decode(format, packed).filter(is_whole)
        })
    }
}
