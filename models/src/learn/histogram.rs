//! Implements a party's counts for the histogram of one column, and the result of the job.

use quorate_protocols::payload::OpenedSum;
use quorate_protocols::workload::HistogramSpec;
use serde_json::{Value, json};

use super::LearnError;
use super::learner::{Learner, NewLearner, RoundInput};
use super::model_file::ModelFile;
use crate::words::{printable, with_other};

struct HistogramLearner(HistogramSpec);

impl NewLearner for HistogramSpec {
    fn new_learner(&self) -> Box<dyn Learner> {
        Box::new(HistogramLearner(self.clone()))
    }
}

impl HistogramLearner {
    /// Returns the labels and the counts of all bins.
    fn bins<'a>(&self, file: &'a ModelFile) -> Result<(Vec<String>, &'a [i64]), LearnError> {
        let (labels, counts) = (with_other(self.0.labels()), file.state.params.as_slice());
        if labels.len() == counts.len() { Ok((labels, counts)) } else { Err(LearnError::State) }
    }
}

impl Learner for HistogramLearner {
    fn contribution(&mut self, turn: &RoundInput<'_>) -> Result<(u64, Vec<i64>), LearnError> {
        let mut counts = vec![0; self.0.labels().len() + 1];
        if turn.data.levels.len() != turn.data.rows {
            return Err(LearnError::State);
        }
        for (bin, (_, weight)) in turn.data.levels.iter().zip(turn.data.weighted_labels()) {
            *counts.get_mut(*bin as usize).ok_or(LearnError::State)? += weight;
        }
        Ok((turn.data.count() as u64, counts))
    }

    fn describe(&self, file: &ModelFile, _: Option<&OpenedSum>) -> Result<Value, LearnError> {
        let ((labels, counts), table) = (self.bins(file)?, self.0.table());
        let (column, edges) = (&table.column, &table.edges);
        Ok(
            json!({ "histogram": { "column": column, "edges": edges, "labels": labels, "counts": counts } }),
        )
    }

    fn lines(&self, file: &ModelFile) -> Result<Vec<String>, LearnError> {
        let (labels, counts) = self.bins(file)?;
        let heading = if file.noise.is_some() { "noisy rows" } else { "rows" };
        let heading = format!("{:24} {heading:>12}", printable(&self.0.table().column));
        let bins = labels
            .iter()
            .zip(counts)
            .map(|(label, count)| format!("{:24} {count:>12}", printable(label)));
        Ok([heading].into_iter().chain(bins).collect())
    }
}
