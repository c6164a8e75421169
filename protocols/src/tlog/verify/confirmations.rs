//! Compares a job's logged results, and a model file, with what banks confirm in their policies (E9).
//!
//! # Security
//! Banks cosign entries without reading them. Without a bank's confirmation, the services could therefore log a job that never ran.

use std::collections::BTreeMap;

use quorate_crypto::fixed::FixedPoint;
use quorate_crypto::merkle::Hash;

use super::jobs::{JobAudit, ReleasedSets};
use super::report::LogAudit;
use crate::policy::NoiseSpec;
use crate::tlog::checks::LogCheck::E9;
use crate::tlog::entry::{LoggedStep, StepKind};
use crate::tlog::policy::{ConfirmedJob, NO_RESULTS, link_result};
use crate::wire::Name;
use crate::workload::Workload;

/// The members behind a job's results, by round. It lacks a round if the exports lack its valid set.
pub(super) type ResultMembers = BTreeMap<u32, Vec<Name>>;

/// What a model file claims.
#[derive(Clone, Debug)]
pub struct ClaimedModel {
    /// The hash of the model's state, computed from the file's parameters.
    pub state: Hash,
    pub workload: Workload,
    pub code: FixedPoint,
    pub noise: Option<NoiseSpec>,
    /// The round, the attempt and the members of each result.
    pub history: Vec<(u32, u16, Vec<Name>)>,
    /// The keys of the file that should follow from its parameters, but do not.
    pub changed_keys: Vec<String>,
}

const UNCONFIRMED: &str = "no policy confirms all results; add the policy of a bank that finished this job with --seen, or \
    select another job with --job";

/// Returns the digests of a job's results by their number, up to the first round that `find` lacks.
fn link_rounds<'a>(
    find: impl Fn(u32) -> Option<(&'a LoggedStep, &'a Vec<Name>)>,
) -> BTreeMap<u32, Hash> {
    let link = |digest: &mut Hash, round| {
        let (step, members) = find(round)?;
        *digest = link_result(digest, step, members);
        Some((round + 1, *digest))
    };
    (0..u32::MAX).scan(NO_RESULTS, link).collect()
}

impl<'a> JobAudit<'a> {
    /// Returns the confirmations that match all released sets of a job whose aggregator kept no log, marks those sets,
    /// and adds the rounds that reuse a set.
    pub(super) fn check_confirmed_sets(
        &self,
        (sets, reused): (&mut ReleasedSets, &mut Vec<(u32, Hash)>),
        report: &mut LogAudit,
    ) -> Vec<&'a ConfirmedJob> {
        if !self.is_unlogged {
            return Vec::new();
        }
        let name = &self.name;
        let released: BTreeMap<u32, LoggedStep> = self
            .list_steps(StepKind::Release)
            .map(|(.., step)| (step.round, LoggedStep { value: NO_RESULTS, ..*step }))
            .collect();
        let earlier: BTreeMap<u32, (&LoggedStep, Vec<Name>)> = (self.policy.reused.iter())
            .filter(|(job, step)| *job == self.job && self.is_reused(step.freeze))
            .filter(|(_, step)| !released.contains_key(&step.round))
            .filter_map(|(_, step)| Some((step.round, (step, self.read_reused(step.freeze)?))))
            .collect();
        let digests = link_rounds(|round| {
            let Some(step) = released.get(&round) else {
                return earlier.get(&round).map(|(step, members)| (*step, members));
            };
            Some((step, sets.get(&(round, step.freeze))?.members.as_ref()?))
        });
        let (mut confirmed, mut matched) = (Vec::new(), 0);
        for own in self.policy.sets.iter().filter(|own| own.job == self.job) {
            let (party, digest) = (&own.party, digests.get(&own.rounds));
            report.want(E9, digest.is_some(), || {
                format!(
                    "{name}: {party} accepted results for which the exports have no released set"
                )
            });
            report.require(E9, digest.is_none_or(|digest| *digest == own.digest), || {
                format!("{name}: {party} accepted other results than the logs contain")
            });
            if digest == Some(&own.digest) {
                matched = own.rounds.max(matched);
                confirmed.extend(released.range(own.rounds..).next().is_none().then_some(own));
            }
        }
        for set in sets.values_mut().filter(|set| set.round < matched) {
            set.has_result |=
                released.get(&set.round).is_some_and(|own| own.freeze == set.set.into());
            self.want_all_releases(set, report);
        }
        reused.retain(|(round, _)| !earlier.contains_key(round));
        reused.extend(earlier.iter().map(|(round, (step, _))| (*round, step.freeze)));
        report.want(E9, !confirmed.is_empty(), || format!("{name}: {UNCONFIRMED}"));
        confirmed
    }

    /// Returns the confirmations that match all logged results of the job.
    pub(super) fn check_confirmations(
        &self,
        members: &ResultMembers,
        report: &mut LogAudit,
    ) -> Vec<&'a ConfirmedJob> {
        let name = &self.name;
        let logged: BTreeMap<u32, &LoggedStep> =
            self.list_steps(StepKind::Result).map(|(.., step)| (step.round, step)).collect();
        // A result without members already has a finding.
        let digests = link_rounds(|round| logged.get(&round).copied().zip(members.get(&round)));
        let (mut confirmed, mut is_covered) = (Vec::new(), self.is_unlogged || logged.is_empty());
        for own in self.policy.jobs.iter().filter(|own| own.job == self.job) {
            let (party, digest) = (&own.party, digests.get(&own.rounds));
            report.want(E9, (0..own.rounds).all(|round| logged.contains_key(&round)), || {
                format!("{name}: {party} accepted results that the aggregator's log lacks")
            });
            report.require(E9, digest.is_none_or(|digest| *digest == own.digest), || {
                format!("{name}: {party} accepted other results than the logs contain")
            });
            let has_all = logged.keys().next_back().is_some_and(|last| *last < own.rounds);
            is_covered |= has_all;
            if has_all && !self.is_unlogged && digest == Some(&own.digest) {
                confirmed.push(own);
            }
        }
        report.want(E9, is_covered, || format!("{name}: {UNCONFIRMED}"));
        confirmed
    }

    /// Checks that the banks accepted the same sums, which authorities do not log, and notes the banks that verified them.
    pub(super) fn check_totals(
        &self,
        sets: &ReleasedSets,
        confirmed: &[&ConfirmedJob],
        report: &mut LogAudit,
    ) {
        let (name, mut first) = (&self.name, BTreeMap::new());
        for own in self.policy.totals.iter().filter(|own| own.job == self.job) {
            let (party, round, next) = (&own.party, own.round, own.round.saturating_add(1));
            let other = *first.entry(round).or_insert(own);
            report.require(E9, other.result == own.result, || {
                format!(
                    "{name}: {} and {party} accepted different sums by round {round}",
                    other.party
                )
            });
            // A bank that got another sum cannot enter the next round, whose valid set names the result that the others got.
            let later = sets.values().filter(|set| set.round == next && set.members.is_some());
            let mut opens = later
                .filter_map(|set| self.find_set(set.set.into())?.peek().ok()?.open.peek().ok());
            report.require(E9, opens.all(|open| open.fields.previous_result == own.result), || {
                format!(
                    "{name}: {party} accepted other sums than those that round {next} continues"
                )
            });
            if own.is_verified
                && confirmed.iter().any(|job| job.party == *party && job.rounds == next)
            {
                report.verified_by.entry(self.job.into()).or_default().insert(party.clone());
            }
        }
    }

    /// Returns whether a model file holds the model that a bank computed from the job's last result.
    pub(super) fn check_model(
        &self,
        (file, model): &(&str, ClaimedModel),
        (confirmed, members): (&[&ConfirmedJob], &ResultMembers),
        report: &mut LogAudit,
    ) -> bool {
        let (name, rounds) = (&self.name, model.history.len());
        let computed: Vec<Hash> = confirmed
            .iter()
            .filter(|own| own.rounds as usize == rounds)
            .filter_map(|own| own.model)
            .collect();
        let has_settings = self.manifest.as_ref().is_none_or(|manifest| {
            *manifest.workload.whole() == model.workload
                && manifest.code == model.code
                && manifest.privacy.noise() == model.noise.as_ref()
        });
        let attempts: BTreeMap<u32, u16> = self
            .list_steps(if self.is_unlogged { StepKind::Release } else { StepKind::Result })
            .map(|(.., step)| (step.round, step.attempt))
            .collect();
        let has_history = (0u32..).zip(&model.history).all(|(index, (round, attempt, claimed))| {
            *round == index
                && attempts.get(round).is_none_or(|logged| logged == attempt)
                && members.get(round).is_none_or(|logged| logged == claimed)
        });
        let passed = [
            report.want(E9, !computed.is_empty(), || {
                format!("{name}: no policy confirms a model after {rounds} rounds; pass the job's last model, and a policy from `quorate log policy --with-models`")
            }),
            report.inspect(E9, computed.iter().all(|hash| *hash == model.state), || {
                format!("{name}: {file} has other parameters than a bank computed")
            }),
            report.inspect(E9, has_settings, || {
                format!("{name}: {file} has other settings than the manifest")
            }),
            report.inspect(E9, has_history, || {
                format!("{name}: {file} names other rounds or contributors than the logs")
            }),
            // Another version of the program may describe the same parameters differently.
            report.want(E9, model.changed_keys.is_empty(), || {
                let keys = &model.changed_keys;
                format!("{name}: the keys {keys:?} of {file} do not follow from its parameters; the file was edited, or another version wrote it")
            }),
        ];
        !passed.contains(&false)
    }
}
