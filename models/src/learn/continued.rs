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
    file.check_shareable()?;
    if file.noise.is_some() && !file.workload.has_private_trees() {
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
    let Some(learner) = learner(&file.workload) else { return false };
    // The first state holds the trees that begin at once: at least one, and at most a bundle. Further rounds do not change it.
    let most_begun = match &file.workload {
        Workload::Boost(spec) if spec.has_rules() => spec.count_tracks(),
        Workload::Boost(spec) => spec.bundle_size(),
        _ => 1,
    };
    (1..=most_begun).any(|more| {
        let begun = learner.continued(&file.state, Some(more));
        begun.is_ok_and(|begun| (begun.first, &begun.state) == (next.first, &next.state))
    })
}
