//! A training that goes on from the model of an earlier one.

use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::merkle::Hash;
use serde::{Deserialize, Serialize};

use super::boost::rules::TreeRules;
use super::summed::{Detail, Facts, JobTerms, Summed};
use super::{
    BayesSpec, BoostSpec, DEFAULT_CODE, EvaluatedSpec, MAX_ROUNDS, ModelError, ModelState,
    Progress, TrainSpec, TreeSpec, Workload, WorkloadError, within,
};
use crate::payload::{OpenedSum, PayloadKind};
use crate::policy::NoiseSpec;

/// A training whose first rounds were another job's.
///
/// Means, ranges and bins stay, and the first sum starts from the model: it is over values that no earlier sum had, so a
/// party whose rows are those of last month takes part like all others.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NextSpec {
    /// The whole training, the earlier rounds among its own; never one that goes on itself.
    #[serde(with = "begun")]
    pub workload: Workload,
    /// How many of its rounds the model has behind it.
    pub first: u32,
    /// The model.
    pub state: ModelState,
}

/// The trainings whose models a job can be given. A type of its own, so that no bytes nest one in another without end.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum StartingTraining {
    Train(TrainSpec),
    Evaluated(EvaluatedSpec),
    Boost(BoostSpec),
    Tree(TreeSpec),
    Bayes(BayesSpec),
}

pub(super) mod begun {
    use serde::{Deserialize as _, Deserializer, Serialize as _, Serializer, ser::Error as _};

    use super::{StartingTraining, Workload};

    pub(in crate::workload) fn serialize<S: Serializer>(
        whole: &Workload,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        let begun = match whole {
            Workload::Train(spec) => StartingTraining::Train(spec.clone()),
            Workload::Evaluated(spec) => StartingTraining::Evaluated(spec.clone()),
            Workload::Boost(spec) => StartingTraining::Boost(spec.clone()),
            Workload::Tree(spec) => StartingTraining::Tree(spec.clone()),
            Workload::Bayes(spec) => StartingTraining::Bayes(spec.clone()),
            _ => {
                return Err(S::Error::custom(
                    "this job produces no model that another job can use",
                ));
            }
        };
        begun.serialize(to)
    }

    pub(in crate::workload) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Workload, D::Error> {
        Ok(match StartingTraining::deserialize(from)? {
            StartingTraining::Train(spec) => Workload::Train(spec),
            StartingTraining::Evaluated(spec) => Workload::Evaluated(spec),
            StartingTraining::Boost(spec) => Workload::Boost(spec),
            StartingTraining::Tree(spec) => Workload::Tree(spec),
            StartingTraining::Bayes(spec) => Workload::Bayes(spec),
        })
    }
}

impl NextSpec {
    /// The round of the whole training.
    #[must_use]
    pub const fn whole(&self, round: u32) -> u32 {
        self.first.saturating_add(round)
    }

    /// Its creator chooses the model, and so what held-out rows are asked: it counts rows in any case.
    pub(super) const fn facts(&self) -> Facts<'_> {
        let whole = match self.workload.facts() {
            Some(whole) => whole,
            None => Facts::VECTORS,
        };
        Facts {
            rounds: whole.rounds.saturating_sub(self.first),
            before: self.first,
            detail: match whole.detail {
                Detail::Sums => Detail::Counts,
                more => more,
            },
            is_of_all: true,
            ..whole
        }
    }

    pub(super) fn check(&self) -> Result<(), WorkloadError> {
        self.workload.check()?;
        within("rounds before", u64::from(self.first), 1, u64::from(MAX_ROUNDS))?;
        within("rounds", u64::from(self.workload.rounds()), u64::from(self.first) + 1, u64::MAX)?;
        let fits = match (&self.workload, &self.state) {
            (
                Workload::Boost(spec),
                state @ ModelState { progress: Progress::Forest(forest), .. },
            ) => {
                let boost = &forest.boost;
                if !boost.keeps_constraints(spec, &boost.trees) {
                    return Err(WorkloadError::Missing(
                        "the model to continue from violates the monotone constraints; train a new model",
                    ));
                }
                let fits = TreeRules::of(spec).names_trees
                    && boost.round == self.first
                    && boost.fits(spec);
                fits && *state == ModelState::of_trees(spec, boost.clone())
            }
            (workload, state @ ModelState { params, progress: Progress::None, .. }) => {
                let most = DEFAULT_CODE.max_int();
                workload.train().is_some_and(|spec| spec.steps.is_none())
                    && self.first == 1
                    && workload.is_model(state)
                    && params.iter().all(|value| (-most..=most).contains(value))
            }
            _ => false,
        };
        if fits {
            return Ok(());
        }
        Err(WorkloadError::Missing("the model to continue from does not fit the training"))
    }
}

impl Summed for NextSpec {
    fn payload(&self, round: u32) -> PayloadKind {
        let payload = self.workload.payload(self.whole(round));
        payload.map_or(PayloadKind::Counts { cells: 0 }, |payload| payload.kind)
    }

    fn distinct_rounds(&self) -> Vec<u32> {
        // Levels of the first tree, and what comes after the last.
        let early = self.first..self.first.saturating_add(16);
        let mut rounds: Vec<u32> = early
            .chain(self.workload.distinct_rounds())
            .filter(|round| (self.first..self.workload.rounds()).contains(round))
            .map(|round| round - self.first)
            .collect();
        rounds.sort_unstable();
        rounds.dedup();
        rounds
    }

    fn initial(&self, _: &FixedPoint, _: &Hash) -> ModelState {
        self.state.clone()
    }

    fn next(
        &self,
        state: &ModelState,
        round: u32,
        sum: &OpenedSum,
    ) -> Result<ModelState, ModelError> {
        state.advance(&self.workload, self.whole(round), sum)
    }

    /// There may be more parties than before.
    fn settled(&self, terms: &JobTerms) -> Option<Workload> {
        let Workload::Boost(spec) = &self.workload else { return None };
        let workload = Workload::Boost(spec.clone().share_rows(terms.parties).with_room(terms));
        Some(Workload::Next(Box::new(Self { workload, ..self.clone() })))
    }

    fn noise_fault(&self, noise: &NoiseSpec) -> Option<&'static str> {
        if self.workload.has_private_trees() {
            return self.workload.noise_fault(noise);
        }
        Some("only private trees can continue with noise, so train a new model")
    }

    fn tells(&self) -> String {
        format!("{}; the training continues from an earlier model", self.workload.tells())
    }

    fn name(&self) -> &'static str {
        self.workload.name()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::decode;

    #[test]
    fn no_bytes_nest_trainings_without_end() {
        // The variant that goes on, as often as a message has room for.
        assert!(decode::<Workload>(&vec![11; 4 << 20]).is_err());
    }
}
