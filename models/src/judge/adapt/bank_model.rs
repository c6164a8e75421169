//! Gives a party its adapted model when a job ends, and measures it on the rows that the job has held out.

use std::path::{Path, PathBuf};

use quorate_protocols::workload::Workload;

use super::{Adapter, NO_FOLDS};
use crate::error::LearnError;
use crate::judge::choice::gain::BankScores;
use crate::judge::choice::later_rows::{OwnSplit, RowKeys};
use crate::judge::compare::{LEAST_ROWS, pair_scores};
use crate::learn::adaptation::Candidate;
use crate::learn::boost::list_held_out;
use crate::learn::learner::HeldOutParts;
use crate::learn::local_trees::make_own_training;
use crate::learn::model_document::ModelDocument;
use crate::table::Table;

/// The values of a table that a party reads at once, at eight bytes each. It samples a larger one evenly.
const MOST_VALUES: usize = 1 << 25;

/// A party's model after the last step.
pub struct BankModel {
    pub model: ModelDocument,
    /// Why it equals the joint model, if it does.
    pub unchanged_because: Option<&'static str>,
    /// The scores of the rows that the job has held out, if there are any.
    pub scores: Option<BankScores>,
}

impl BankModel {
    /// Returns whether a last step follows a job: whether it trains trees for two classes.
    #[must_use]
    pub fn follows(workload: &Workload) -> bool {
        matches!(workload, Workload::Boost(spec) if spec.schema.classes.len() == 2)
    }

    /// Returns the file of the adapted model beside that of the joint one.
    #[must_use]
    pub fn locate(joint_path: &Path) -> PathBuf {
        joint_path.with_extension("adapted.json")
    }

    /// Adapts a joint model to a table that has the job's names, without the party's further columns.
    ///
    /// # Errors
    /// [`LearnError::Data`] if the table does not fit the model.
    pub fn new(joint: &ModelDocument, mut table: Table) -> Result<Self, LearnError> {
        let step = (table.rows() * joint.schema()?.columns.len()).div_ceil(MOST_VALUES);
        if step > 1 {
            table.keep_rows((0..table.rows()).step_by(step).collect());
        }
        let keys = RowKeys::read(&table, None);
        // The party has already reported what the table loses.
        let adapter = Adapter::new(joint, &table, &keys, Vec::new(), &mut drop)?;
        table.check_decoding()?;
        drop(table);
        let Adapter { all, shared, .. } = &adapter;
        let rows = adapter.bank_rows.as_ref().ok_or(LearnError::State)?;
        let last_step = adapter.plan_last_step(joint, rows)?;
        let count = last_step.choose_count(rows)?;
        let model = match count {
            Some(count) => {
                adapter.describe(&last_step.train(rows, count)?.mixed, Candidate::Mixed)?
            }
            None => adapter.describe(&adapter.cover(joint)?, Candidate::Joint)?,
        };

        let is_out = list_held_out(shared, all, keys.groups.as_ref())?;
        let OwnSplit { training, validation, .. } = OwnSplit::new(all, |row| is_out[row], "");
        let mut scores = None;
        if training.len() >= LEAST_ROWS && !validation.is_empty() {
            let parts = HeldOutParts {
                seen: all.select(&training),
                held_out: all.select(&validation),
                own: make_own_training(&joint.workload, &joint.state)?,
            };
            let paired = pair_scores(&joint.workload, &joint.code, &joint.state, &parts)?;
            let mut adapted = paired.clone();
            if let Some(count) = count {
                let seen = last_step.train(&rows.keep(|row| !is_out[row]).thin(), count)?;
                adapted.replace_joint(last_step.score(&seen, &parts.held_out)?);
            }
            scores = Some(BankScores { joint: paired, adapted: Some(adapted) });
        }
        Ok(Self { model, unchanged_because: count.is_none().then_some(NO_FOLDS), scores })
    }
}
