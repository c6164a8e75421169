//! Compares the final model of a job with the party's own rows, for its owner. Nothing of this is sent.

use quorate_models::internal::{GainFigures, RowBlocks};
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::wire::Name;

use crate::event::PartyEvent;
use crate::judge::compare::{compare_blocks, doubt_joint_labels};
use crate::learn::LearnError;

/// Returns what the owner of the `rows` should read about a job's final model. A failure keeps nobody from the model.
pub(crate) fn judge_model(
    rows: &RowBlocks,
    party: &Name,
    job: &Manifest,
    model: &ModelState,
) -> Vec<PartyEvent> {
    let mut events = Vec::new();
    match list_doubts(rows, job, model) {
        Ok(doubts) => {
            events.extend(doubts.into_iter().map(|detail| PartyEvent::DataNote { detail }))
        }
        Err(error) => tracing::warn!(%error, "the labels were not compared with the joint model"),
    }
    if !job.workload.holds_out() {
        return events;
    }
    match compare_blocks(job, model, rows, party.as_str()) {
        Ok(Some(GainFigures::Classes(figures))) => events.push(PartyEvent::Compared(figures)),
        Ok(Some(GainFigures::Number(errors))) => events.push(PartyEvent::ComparedErrors(errors)),
        Ok(None) => {
            let detail = "too few of our cases were held out to compare the joint model with one of our own rows";
            events.push(PartyEvent::DataNote { detail: detail.to_owned() });
        }
        Err(error) => {
            tracing::warn!(%error, "the joint model was not compared with one of our own rows")
        }
    }
    events
}

/// Returns what the model shows about faults in other parties' tables, and what limits the comparison.
fn list_doubts(
    rows: &RowBlocks,
    job: &Manifest,
    model: &ModelState,
) -> Result<Vec<String>, LearnError> {
    let mut doubts = Vec::new();
    if job.workload.holds_out() {
        let compared = rows.sample()?.rows;
        if compared < rows.rows() {
            doubts.push(format!(
                "the comparison with a model of our own uses {compared} of our {} rows, so it favours the joint model",
                rows.rows()
            ));
        }
    }
    // Noise alone can make a model expect too many cases.
    if job.privacy.noise().is_none() {
        let sample = rows.thin_out()?;
        doubts.extend(doubt_joint_labels(&job.workload, &job.code, model, &sample)?);
    }
    Ok(doubts)
}
