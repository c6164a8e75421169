//! Runs a job of any kind to its end, and checks that the result rests on this party's data.

use std::sync::Arc;

use quorate_models::internal::{RowBlocks, RowScores};
use quorate_models::vertical::rows::list_labelled;
use quorate_protocols::job::Outcome;
use quorate_protocols::workload::VerticalSpec;

use super::Party;
use super::results::{
    check_answered, check_counted, check_scored, check_trained, describe_unread_vectors,
};
use crate::api::Hex32;
use crate::error::PartyError;
use crate::event::PartyEvent;
use crate::horizontal::outcome::Finished;
use crate::input::data::{JobInput, PartyData};
use crate::input::payments::PaymentsPart;
use crate::payments::kept::ForestEnd;
use crate::payments::{PaymentsFinished, run_forest};
use crate::table::Table;
use crate::vertical::VerticalFinished;
use crate::vertical::ending::score_rows;
use crate::vertical::trees::VerticalTreesFinished;
use crate::work::Compiled;

/// What a job has left at a party. The caller saves it, and then [erases the rows](Party::erase_rows).
#[allow(missing_debug_implementations, reason = "rows are a party's own")]
#[allow(clippy::large_enum_variant, reason = "there is one for each job")]
pub enum JobEnd {
    /// A job of sums, or a training on rows.
    Rounds {
        /// The last model.
        finished: Finished,
        /// The rows of sealed trees, for their covers.
        rows: Option<Arc<RowBlocks>>,
        /// Why a job that is done does not rest on this party's data. Its model is whole all the same.
        uncounted: Option<PartyError>,
    },
    /// A payments job, and the id of each of the network's payments.
    Payments(PaymentsFinished, Vec<String>),
    /// A job of a kept forest, at the network.
    Forest(ForestEnd),
    /// Trees over columns, and the table that the scores refer to.
    Trees(VerticalTreesFinished, Box<VerticalSpec>, Table),
    /// A linear model over columns, and the table that the scores refer to.
    Linear(LinearEnd, Box<VerticalSpec>, Table),
}

/// What a linear vertical job has left at a party.
#[allow(missing_debug_implementations, reason = "rows are a party's own")]
pub struct LinearEnd {
    /// The outcome, and the aligned rows.
    pub finished: VerticalFinished,
    /// The party's model file, in JSON.
    pub document: String,
    /// At the label holder, the results of the table's rows without a label.
    pub scores: RowScores,
}

/// Warns the label holder of its rows without a label that have got no score.
fn count_unscored(party: &Party, spec: &VerticalSpec, table: &Table, scored: usize) {
    let Ok(labelled) = list_labelled(table, spec) else { return };
    let new = labelled.iter().filter(|has_label| !**has_label).count();
    if spec.holder == *party.name() && new > scored {
        let detail = format!(
            "{} of {new} rows without a label have no joint score, because another party lacks their \
             identifier or repeats it, or a cell is unreadable",
            new - scored
        );
        party.report(&PartyEvent::DataNote { detail });
    }
}

/// `lost` says why the result does not rest on all of the party's data.
async fn end_rounds(
    party: &Party,
    job: Hex32,
    finished: Finished,
    rows: Option<Arc<RowBlocks>>,
    lost: Option<String>,
) -> JobEnd {
    let uncounted = match finished.outcome {
        Outcome::Done => check_counted(party, job.into(), lost).await.err(),
        _ => None,
    };
    JobEnd::Rounds { finished, rows, uncounted }
}

async fn end_linear(
    party: &Party,
    job: Hex32,
    spec: &VerticalSpec,
    table: &Table,
) -> Result<LinearEnd, PartyError> {
    let finished = party.run_vertical(job.into(), table.clone()).await?;
    // No job is done without its label holder, whose count omits the last batch of each epoch.
    if spec.needs_target() && spec.holder != *party.name() {
        check_trained(&finished)?;
    }
    let manifest = party.manifest(job.into()).await?;
    let (document, scores) =
        Box::pin(score_rows(&party.peers, &manifest, table, &finished)).await?;
    if finished.outcome == Outcome::Done {
        count_unscored(party, spec, table, scores.joint.len());
    }
    Ok(LinearEnd { finished, document, scores })
}

impl JobEnd {
    /// Returns how the job has ended.
    #[must_use]
    pub const fn outcome(&self) -> &Outcome {
        match self {
            Self::Rounds { finished, .. } => &finished.outcome,
            Self::Payments(finished, _) => &finished.outcome,
            Self::Forest(end) => &end.outcome,
            Self::Trees(finished, ..) => &finished.outcome,
            Self::Linear(end, ..) => &end.finished.outcome,
        }
    }
}

/// Takes part in a job with what [`Party::bring`] has returned, until it ends.
///
/// # Errors
/// As [`Party::run`]; [`PartyError::Refused`] if a vertical or payments job is done without this
/// party.
pub fn run_to_end(party: &Party, job: Hex32, input: JobInput) -> Compiled<'_, JobEnd> {
    Box::pin(async move {
        let data = match input {
            JobInput::Data(data) => data,
            JobInput::Payments(file) => {
                return run_forest(&party.peers, &party.policy, job.into(), file)
                    .await
                    .map(JobEnd::Forest);
            }
        };
        Ok(match data {
            PartyData::Rounds(mut trainer) => {
                let table = trainer
                    .table()
                    .ok_or_else(|| PartyError::Config("the table is not read yet".to_owned()))?;
                let lost = table.describe_lost_rows(&party.policy.rules());
                let rows = table.share_sealed_rows();
                let blame = table.blame_unread_column();
                let finished = party.run(job.into(), *trainer).await.map_err(blame)?;
                end_rounds(party, job, finished, rows, lost).await
            }
            PartyData::Vectors(trainer) => {
                let workload = party.workload(job.into()).await?;
                let finished = party.run(job.into(), *trainer).await?;
                let lost = describe_unread_vectors(&workload, finished.rounds);
                end_rounds(party, job, finished, None, lost).await
            }
            PartyData::Payments(part) => {
                let ids = match &part {
                    PaymentsPart::Network(task) => {
                        task.payments.iter().map(|payment| payment.message_id.clone()).collect()
                    }
                    PaymentsPart::Bank(_) => Vec::new(),
                };
                let finished = party.run_payments(job.into(), part).await?;
                check_answered(party, job, &finished).await?;
                JobEnd::Payments(finished, ids)
            }
            PartyData::Columns(spec, table) if spec.trees().is_some() => {
                let finished = party.run_vertical_trees(job.into(), table.clone()).await?;
                if finished.outcome == Outcome::Done {
                    check_scored(&finished)?;
                    count_unscored(party, &spec, &table, finished.scores.len());
                }
                JobEnd::Trees(finished, spec, table)
            }
            PartyData::Columns(spec, table) => {
                JobEnd::Linear(end_linear(party, job, &spec, &table).await?, spec, table)
            }
        })
    })
}
