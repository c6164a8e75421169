//! Runs a job of any kind to its end, and checks that the result rests on this party's data.

use std::sync::Arc;

use quorate_models::internal::RowBlocks;
use quorate_protocols::job::Outcome;
use quorate_protocols::workload::VerticalSpec;

use super::own_checks::{
    blame_unread_column, check_answered, check_counted, check_scored, check_trained,
    describe_lost_rows,
};
use super::{
    Compiled, Finished, Party, PartyData, PartyError, PaymentsFinished, PaymentsPart,
    VerticalFinished, VerticalTreesFinished,
};
use crate::api::Hex32;
use crate::table::Table;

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
    /// Trees over columns, and the table that the scores refer to.
    Trees(VerticalTreesFinished, Box<VerticalSpec>, Table),
    /// A linear model over columns, and the table that the scores refer to.
    Linear(VerticalFinished, Box<VerticalSpec>, Table),
}

impl JobEnd {
    /// Returns how the job has ended.
    #[must_use]
    pub const fn outcome(&self) -> &Outcome {
        match self {
            Self::Rounds { finished, .. } => &finished.outcome,
            Self::Payments(finished, _) => &finished.outcome,
            Self::Trees(finished, ..) => &finished.outcome,
            Self::Linear(finished, ..) => &finished.outcome,
        }
    }
}

/// Takes part in a job with what [`Party::bring`] has returned, until it ends.
///
/// # Errors
/// As [`Party::run`]; [`PartyError::Refused`] if a vertical or payments job is done without this
/// party.
#[must_use]
pub fn run_to_end(party: &Party, job: Hex32, data: PartyData) -> Compiled<'_, JobEnd> {
    Box::pin(async move {
        Ok(match data {
            PartyData::Rounds(trainer) => {
                let (lost, rows) = (describe_lost_rows(&trainer), trainer.share_sealed_rows());
                let blame = blame_unread_column(&trainer);
                let finished = party.run(job.into(), *trainer).await.map_err(blame)?;
                let uncounted = match finished.outcome {
                    Outcome::Done => check_counted(party, job.into(), lost).await.err(),
                    _ => None,
                };
                JobEnd::Rounds { finished, rows, uncounted }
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
                }
                JobEnd::Trees(finished, spec, table)
            }
            PartyData::Columns(spec, table) => {
                let finished = party.run_vertical(job.into(), table.clone()).await?;
                check_trained(&finished)?;
                JobEnd::Linear(finished, spec, table)
            }
        })
    })
}
