//! Next month's training, which goes on from a model instead of beginning anew.

use quorate_protocols::workload::{NextSpec, Workload};

use super::LearnError;
use super::learner::{Continued, learner, nothing_to_go_on_from};
use super::model_file::ModelFile;

/// The training that goes on from a model: for trees `rounds` more of them, a fifth of those there are by default; for
/// weights as many rounds as before.
///
/// # Errors
/// [`LearnError::Data`] with the reason, where a model has nothing to go on from.
pub fn continued(file: &ModelFile, rounds: Option<u32>) -> Result<Workload, LearnError> {
    if file.noise.is_some() {
        return Err(nothing_to_go_on_from(
            "cannot continue training a model that was trained with noise",
        ));
    }
    let learner = learner(&file.workload).ok_or(LearnError::State)?;
    let Continued { workload, first, state } = learner.continued(&file.state, rounds)?;
    let next = Workload::Next(Box::new(NextSpec { workload, first, state }));
    next.check()?;
    Ok(next)
}

/// Whether a training continues from this model.
#[must_use]
pub fn continues_from(training: &Workload, file: &ModelFile) -> bool {
    let Some(next) = training.continued() else { return false };
    // Whatever rounds are added, the training begins with the same state.
    let begun = learner(&file.workload).map(|learner| learner.continued(&file.state, Some(1)));
    matches!(begun, Some(Ok(begun)) if (begun.first, &begun.state) == (next.first, &next.state))
}
