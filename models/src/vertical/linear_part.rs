//! What a party keeps of a linear vertical model, to score later rows.

use quorate_protocols::fedv::linear::{PartyFeatures, PartyWeights, decisions};
use quorate_protocols::job::Manifest;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{Block, TargetKind, VerticalSpec};
use serde::{Deserialize, Serialize};

use super::block::{NumberCode, code_features};
use super::part::document;
use super::rows::{OwnRows, list_labelled};
use super::trees::{find_revealed_by, read_columns};
use crate::learn::LearnError;
use crate::table::Table;

/// Rows of the label holder's table, each with the other parties' summed score for each output.
pub type OthersScores = Vec<(usize, Vec<i64>)>;

/// One party's weights, and how its columns become features.
#[derive(Clone, Serialize, Deserialize)]
pub struct LinearPart {
    /// The job that has trained the weights.
    pub spec: VerticalSpec,
    pub party: Name,
    /// The authorities of that job, sorted by name.
    pub authorities: Vec<Name>,
    pub weights: PartyWeights,
    codes: Vec<NumberCode>,
    /// The columns that the party's scores give away, each with the explained share.
    pub revealed: Vec<(String, f64)>,
    /// The party's model file, in JSON.
    pub document: String,
}

impl LinearPart {
    /// Returns the part of a party that has trained on the aligned `rows` of its table.
    ///
    /// # Errors
    /// [`LearnError`] if the table is not the one that the job ran with.
    pub fn new(
        manifest: &Manifest,
        party: &Name,
        table: &Table,
        rows: &[u32],
        weights: &PartyWeights,
    ) -> Result<Self, LearnError> {
        let spec = quorate_protocols::fedv::spec(manifest).map_err(|_| LearnError::State)?;
        let block = spec.block(party).ok_or(LearnError::State)?;
        let (places, mut codes) =
            (Vec::from_iter(rows.iter().map(|row| *row as usize)), Vec::new());
        let features = code_features(table, spec, block, &places, &mut codes)?;
        let mut revealed: Vec<(String, f64)> = Vec::new();
        if spec.holder != *party {
            let columns = read_columns(table, &block.columns, &places)?;
            let scores = weights.scores(&features, &Vec::from_iter((0..).take(rows.len())));
            for output in scores.chunks(rows.len().max(1)) {
                let mut found = find_revealed_by(&block.columns, &columns, output);
                found.retain(|new| revealed.iter().all(|known| known.0 != new.0));
                revealed.extend(found);
            }
        }
        Ok(Self {
            spec: spec.clone(),
            party: party.clone(),
            authorities: manifest.authorities.iter().map(|key| key.name.clone()).collect(),
            weights: weights.clone(),
            codes,
            revealed,
            document: document(manifest, spec, party, (table, rows), weights)?.to_string(),
        })
    }

    pub(super) fn block(&self) -> Result<&Block, LearnError> {
        self.spec.block(&self.party).ok_or(LearnError::State)
    }

    /// Returns the features of `rows`, with the means, deviations and bins of the training.
    ///
    /// # Errors
    /// [`LearnError::Data`] if a column is absent, or a number is missing.
    pub fn read_features(
        &self,
        table: &Table,
        rows: &[usize],
    ) -> Result<PartyFeatures, LearnError> {
        code_features(table, &self.spec, self.block()?, rows, &mut self.codes.clone())
    }

    /// Returns this party's own score of each of the `rows`, one for each output.
    pub(super) fn score(&self, table: &Table, rows: &[usize]) -> Result<Vec<Vec<i64>>, LearnError> {
        let features = self.read_features(table, rows)?;
        let score = |row: u32| self.weights.scores(&features, &[row]).to_vec();
        Ok((0..).take(rows.len()).map(score).collect())
    }

    /// Returns the probabilities, decision values or number that a row's summed score stands for.
    fn decide(&self, sum: &[i64]) -> Vec<f64> {
        let mut values = decisions(self.spec.model, sum);
        if let TargetKind::Real { offset, scale } = self.spec.target_kind {
            values.iter_mut().for_each(|value| *value = offset + scale * *value);
        }
        values
    }

    /// Takes the label holder's own score out of the `sums` that a `job` has opened for some rows of its table. Returns
    /// the others' score of the rows without a label, and of those with one. A person's further rows share it.
    ///
    /// # Errors
    /// [`LearnError`] if the table is not the one that the job ran with.
    pub fn split_others(
        &self,
        table: &Table,
        job: &VerticalSpec,
        sums: &[(usize, Vec<i64>)],
    ) -> Result<[OthersScores; 2], LearnError> {
        let (people, labelled) =
            (OwnRows::new(table, job, &self.party)?, list_labelled(table, job)?);
        let own = self.score(table, &Vec::from_iter(sums.iter().map(|(row, _)| *row)))?;
        let mut by_label: [OthersScores; 2] = Default::default();
        for ((first, sum), own) in sums.iter().zip(own) {
            let others =
                Vec::from_iter(sum.iter().zip(own).map(|(sum, own)| sum.wrapping_sub(own)));
            for row in people.list_represented(*first) {
                by_label[usize::from(labelled[row])].push((row, others.clone()));
            }
        }
        Ok(by_label)
    }

    /// Returns the plain result of each of the label holder's `rows`. `shift` is added to every score.
    pub(super) fn add_own(
        &self,
        table: &Table,
        rows: &OthersScores,
        shift: i64,
    ) -> Result<Vec<Vec<f64>>, LearnError> {
        let own = self.score(table, &Vec::from_iter(rows.iter().map(|(row, _)| *row)))?;
        let decide = |((_, others), own): (&(usize, Vec<i64>), Vec<i64>)| {
            self.decide(&Vec::from_iter(
                others.iter().zip(own).map(|(others, own)| others.wrapping_add(own + shift)),
            ))
        };
        Ok(rows.iter().zip(own).map(decide).collect())
    }
}
