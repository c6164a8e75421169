//! Checks one job across all logs: its manifest, its released sets, its results and its charges (E4 to E8, E10).

use std::collections::{BTreeMap, BTreeSet};

use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Label;

use super::ExportedFiles;
use super::confirmations::{ClaimedModel, ResultMembers};
use super::history::{CheckedLog, JobEntries, list_pinned};
use super::report::{JobSummary, LogReport, LogVerdict, ReleasedSetSummary, SpentNoise};
use crate::job::{JobPackage, Manifest, RosterEntry};
use crate::policy::{JobCharges, NoiseSpec};
use crate::rejection::{Code, Rejection};
use crate::round::messages::Freeze;
use crate::round::{check_members, check_open};
use crate::tlog::checks::LogCheck::{E1, E4, E5, E6, E7, E8, E10, E11, E14};
use crate::tlog::entry::{LoggedStep, StepKind};
use crate::tlog::exchange::AGGREGATOR_LOG;
use crate::tlog::policy::LogPolicy;
use crate::wire::{Name, Signed, decode, decode_own};

/// One authority's decisions about one round, while its log is replayed.
#[derive(Default)]
struct RoundDecisions {
    /// The prepare vote that was not aborted.
    vote: Option<LoggedStep>,
    aborted: BTreeSet<u16>,
    is_released: bool,
}

/// The evidence about one job.
pub(super) struct JobAudit<'a> {
    pub(super) job: Hash,
    pub(super) manifest: Option<Manifest>,
    /// The beginning of the job's id, for findings.
    pub(super) name: String,
    pub(super) policy: &'a LogPolicy,
    exports: &'a [ExportedFiles],
    logs: &'a [CheckedLog<'a>],
}

fn is_aggregator(log: &CheckedLog<'_>) -> bool {
    log.service.as_str() == AGGREGATOR_LOG
}

/// Returns the steps that the report relies on: all except aborts that follow no vote and come after `cosigned` entries.
///
/// Such an abort refunds nothing. An authority logs one after the banks have left a job, so they cannot cosign it.
fn list_relevant(entries: &JobEntries, cosigned: u64) -> Vec<&(u64, LoggedStep)> {
    let votes = entries.steps.iter().filter(|(_, step)| step.kind == StepKind::Promise);
    let votes: BTreeSet<(u32, u16)> = votes.map(|(_, step)| (step.round, step.attempt)).collect();
    let is_relevant = |(seq, step): &&(u64, LoggedStep)| {
        *seq <= cosigned
            || step.kind != StepKind::Tombstone
            || votes.contains(&(step.round, step.attempt))
    };
    entries.steps.iter().filter(is_relevant).collect()
}

/// Returns the rounds in a job's account, or `None` if the account has other terms than `noise`.
///
/// # Security
/// The epsilon in an account limits later jobs on the same data set, so it must be the one in the manifest.
pub(super) fn list_charged(
    charges: Option<&JobCharges>,
    noise: &NoiseSpec,
) -> Option<BTreeSet<u32>> {
    charges.map_or(Some(BTreeSet::new()), |charges| charges.list_rounds(noise).cloned())
}

/// Repeats an authority's checks A1 and A3 to A6 of a set, except for enrolment. Returns the members.
fn check_set(
    manifest: &Manifest,
    set: &Signed<Freeze>,
    step: &LoggedStep,
) -> Result<Vec<RosterEntry>, Rejection> {
    let freeze = set.verify(&manifest.aggregator)?;
    let checked = check_open(manifest, &freeze.open)?;
    let fields = checked.open.fields;
    if (checked.label, fields.round, fields.attempt) != (step.label, step.round, step.attempt) {
        return Err(Rejection::new(Code::WrongLabel, "the set belongs to another label"));
    }
    let members = check_members(manifest, &freeze, &checked.open, &checked.label)?;
    if (members.len() as u64) < u64::from(manifest.floor()) {
        let why = format!("{} members, but the minimum is {}", members.len(), manifest.floor());
        return Err(Rejection::new(manifest.floor_code(), why));
    }
    let names: BTreeSet<Name> = members.into_iter().map(|member| member.party).collect();
    Ok(checked.open.roster.iter().filter(|entry| names.contains(&entry.party)).cloned().collect())
}

impl<'a> JobAudit<'a> {
    /// Finds the job's manifest, and checks its approvals.
    pub(super) fn new(
        job: Hash,
        (exports, logs): (&'a [ExportedFiles], &'a [CheckedLog<'a>]),
        policy: &'a LogPolicy,
        report: &mut LogReport,
    ) -> Self {
        let name = format!("job {:.12}", job.to_string());
        let (mut manifest, mut approvals) = (None, Vec::new());
        for bytes in exports.iter().filter_map(|files| files.get(&format!("jobs/{job}"))) {
            let package = decode::<JobPackage>(bytes).ok();
            let has_hash = package.as_ref().is_some_and(|package| package.manifest.hash() == job);
            let has_hash = report.require(E4, has_hash, || {
                format!("{name}: an exported manifest does not have the job's hash")
            });
            if let Some(package) = package.filter(|_| has_hash) {
                manifest = Some(package.manifest);
                approvals.extend(package.approvals);
            }
        }
        report.want(E4, manifest.is_some(), || {
            format!("{name}: no export contains the manifest; export each authority with --store")
        });
        let audit = Self { job, manifest, name, policy, exports, logs };
        let (Some(manifest), name) = (&audit.manifest, &audit.name) else { return audit };
        let pinned =
            Name::new(AGGREGATOR_LOG).map(|own| list_pinned(policy, &manifest.tenant, &own));
        report.want(E4, pinned.is_ok_and(|keys| keys.contains(&manifest.aggregator)), || {
            format!("{name}: the policy does not pin the aggregator's key in the manifest")
        });
        for authority in &manifest.authorities {
            let mut valid = approvals.iter().filter_map(|own| own.verify(&authority.verify).ok());
            let has_approved =
                valid.any(|own| own.manifest == job && own.authority == authority.name);
            report.want(E4, has_approved, || {
                format!("{name}: the exports contain no valid approval of {}", authority.name)
            });
            // The aggregator's log must not pass for that of an authority with the same name.
            let has_logged = authority.name.as_str() != AGGREGATOR_LOG
                && audit.find_entries(&authority.name).is_some();
            report.want(E14, has_logged, || {
                format!(
                    "{name}: no exported log of the authority {} contains the job",
                    authority.name
                )
            });
        }
        audit
    }

    fn find_entries(&self, service: &Name) -> Option<&'a JobEntries> {
        self.logs.iter().find(|log| log.service == *service)?.jobs.get(&self.job)
    }

    /// Returns each log that mentions the job, with the job's entries.
    fn list_logs(&self) -> impl Iterator<Item = (&'a CheckedLog<'a>, &'a JobEntries)> {
        self.logs.iter().filter_map(|log| Some((log, log.jobs.get(&self.job)?)))
    }

    /// Returns the steps of one kind, each with its log and the number of its event.
    pub(super) fn list_steps(
        &self,
        kind: StepKind,
    ) -> impl Iterator<Item = (&'a CheckedLog<'a>, u64, &'a LoggedStep)> {
        // Only the aggregator can speak for its steps, and only authorities for theirs.
        let is_of_aggregator = matches!(kind, StepKind::Frozen | StepKind::Result);
        let logs = self.list_logs().filter(move |(log, _)| is_aggregator(log) == is_of_aggregator);
        let steps =
            logs.flat_map(|(log, own)| own.steps.iter().map(move |(seq, step)| (log, *seq, step)));
        steps.filter(move |(.., step)| step.kind == kind)
    }

    pub(super) fn check(&self, model: Option<&ClaimedModel>, report: &mut LogReport) -> JobSummary {
        let name = &self.name;
        let noise = self.manifest.as_ref().and_then(|manifest| manifest.privacy.noise());
        let (mut charged, mut aborted) = (None, BTreeSet::new());
        for (log, entries) in self.list_logs() {
            let service = &log.service;
            report.want(E14, !entries.has_stated, || {
                format!("{name}: {service} stored some events of this job without a log, so they are only stated")
            });
            let steps = list_relevant(entries, log.cosigned);
            let last = steps.last().map(|(seq, _)| *seq).max(entries.approval);
            // A log without any quorum already has a finding.
            report.want(E1, log.cosigned == 0 || last.is_none_or(|last| last <= log.cosigned), || {
                let cosigned = log.cosigned;
                format!("{name}: a quorum cosigned only the first {cosigned} entries of {service}, but the job has later steps")
            });
            if is_aggregator(log) || entries.steps.is_empty() {
                continue;
            }
            if let Some(seq) = entries.bare_release {
                report.want(E11, false, || {
                    format!("{name}: event {seq} of {service} reports a release, but its entry names no set")
                });
            }
            let rounds = self.replay(log, entries, report);
            let aborts = steps.iter().filter(|(_, step)| step.kind == StepKind::Tombstone);
            aborted.extend(aborts.map(|(_, step)| (step.round, step.attempt)));
            let count = rounds.values().filter(|own| own.vote.is_some() || own.is_released).count();
            charged = charged.max(Some(u32::try_from(count).unwrap_or(u32::MAX)));
            if let Some(noise) = noise {
                self.check_accounts(log, noise, &rounds, report);
            }
        }
        let mut sets = self.check_sets(report);
        let reused = self.check_results(&mut sets, report);
        let mut members: ResultMembers = sets
            .values()
            .filter(|set| set.has_result)
            .filter_map(|set| Some((set.round, set.members.clone()?)))
            .collect();
        let mut parties = BTreeMap::<Name, u32>::new();
        for member in members.values().flatten() {
            *parties.entry(member.clone()).or_default() += 1;
        }
        let mut reused_parties = BTreeSet::new();
        for (round, set) in &reused {
            let earlier = self.read_reused(*set);
            report.want(E7, earlier.is_some(), || {
                format!("{name}, round {round}: the exports lack the reused set; export an authority with --with-sets and without --job")
            });
            reused_parties.extend(earlier.iter().flatten().cloned());
            members.extend(earlier.map(|earlier| (*round, earlier)));
        }
        let confirmed = self.check_confirmations(&members, report);
        let has_model =
            model.map(|model| self.check_model(model, (confirmed.as_slice(), &members), report));
        let spent = noise.zip(charged).map(|(noise, rounds)| {
            let epsilon = if rounds == 0 { 0.0 } else { noise.epsilon_of(rounds) };
            report.require(E10, epsilon <= noise.epsilon, || {
                format!(
                    "{name}: the charged rounds cost epsilon {epsilon}, but the manifest allows {}",
                    noise.epsilon
                )
            });
            SpentNoise { data_set: noise.data_set.clone(), rounds, epsilon, delta: noise.delta }
        });
        JobSummary {
            job: self.job.into(),
            title: self.manifest.as_ref().map(|manifest| manifest.title.clone()),
            is_unchecked: self
                .manifest
                .as_ref()
                .is_some_and(|own| own.is_vertical() || own.is_payments()),
            is_continued: self
                .manifest
                .as_ref()
                .is_some_and(|own| own.workload.continued().is_some()),
            parties,
            confirmed_by: confirmed.iter().map(|own| own.party.clone()).collect(),
            has_model,
            other_sets: sets.values().filter(|set| !set.has_result).count(),
            sets: sets.into_values().collect(),
            reused_rounds: reused.into_iter().map(|(round, _)| round).collect(),
            reused_parties,
            aborted: aborted.into_iter().collect(),
            has_noise: self.manifest.as_ref().map(|own| own.epsilon().is_some()),
            noise: spent,
            unused_submissions: Vec::new(),
        }
    }

    /// Replays an authority's steps, and checks their order and their charges.
    fn replay(
        &self,
        log: &CheckedLog<'_>,
        entries: &JobEntries,
        report: &mut LogReport,
    ) -> BTreeMap<u32, RoundDecisions> {
        let rho = self.manifest.as_ref().map(|own| own.privacy.noise().map_or(0, NoiseSpec::rho));
        // The earlier steps of such a job can be among the stated events.
        let if_missing =
            if entries.has_stated { LogVerdict::Incomplete } else { LogVerdict::Contradiction };
        let mut rounds = BTreeMap::<u32, RoundDecisions>::new();
        for (seq, step) in &entries.steps {
            let (name, service, round) = (&self.name, &log.service, step.round);
            let describe =
                |what: &str| format!("{name}, round {round}: {service} {what} (event {seq})");
            let decided = rounds.entry(round).or_default();
            let is_aborted = decided.aborted.contains(&step.attempt);
            match step.kind {
                StepKind::Promise => {
                    let is_free = decided.vote.is_none() && !decided.is_released && !is_aborted;
                    report.require(E5, is_free, || {
                        describe("voted again in a decided round or attempt")
                    });
                    let before = step.attempt.checked_sub(1);
                    let is_due = before.is_none_or(|before| decided.aborted.contains(&before));
                    report.expect((E5, if_missing), is_due, || {
                        describe("voted in a retry without aborting the previous attempt")
                    });
                    report.require(E10, rho.is_none_or(|rho| rho == step.rho()), || {
                        describe("charged another amount than the manifest specifies")
                    });
                    decided.vote = Some(*step);
                }
                StepKind::Release => {
                    report.require(E5, !decided.is_released, || describe("released a second key"));
                    report.require(E5, !is_aborted, || {
                        describe("released a key for an aborted attempt")
                    });
                    report.expect((E5, if_missing), decided.vote.is_some(), || {
                        describe("released a key without a prepare vote")
                    });
                    let set = |own: &LoggedStep| (own.attempt, own.label, own.freeze);
                    report.require(
                        E5,
                        decided.vote.is_none_or(|vote| set(&vote) == set(step)),
                        || describe("released a key for another set than it voted for"),
                    );
                    decided.is_released = true;
                }
                StepKind::Tombstone => {
                    report
                        .require(E5, !decided.is_released, || describe("aborted a released round"));
                    let vote = decided.vote.take_if(|vote| vote.attempt == step.attempt);
                    report.expect(
                        (E10, if_missing),
                        step.rho() == vote.map_or(0, |own| own.rho()),
                        || describe("refunded another amount than it charged"),
                    );
                    decided.aborted.insert(step.attempt);
                }
                StepKind::Frozen | StepKind::Result => {}
            }
        }
        rounds
    }

    /// Compares an authority's privacy accounts with its log.
    fn check_accounts(
        &self,
        log: &CheckedLog<'_>,
        noise: &NoiseSpec,
        rounds: &BTreeMap<u32, RoundDecisions>,
        report: &mut LogReport,
    ) {
        let (name, service) = (&self.name, &log.service);
        let accounts: Option<BTreeMap<Name, BTreeMap<Hash, JobCharges>>> =
            log.files.get("accounts").and_then(|bytes| decode_own(bytes).ok());
        report.want(E10, accounts.is_some(), || {
            format!("{name}: the export of {service} contains no privacy accounts")
        });
        let Some(accounts) = accounts else { return };
        let charges = accounts.get(&noise.data_set).and_then(|jobs| jobs.get(&self.job));
        let booked = list_charged(charges, noise);
        report.require(E10, booked.is_some(), || {
            format!("{name}: the accounts of {service} have another cost, epsilon or delta than the manifest")
        });
        let Some(booked) = booked else { return };
        let has_releases =
            rounds.iter().all(|(round, own)| !own.is_released || booked.contains(round));
        let charged = rounds.iter().filter(|(_, own)| own.vote.is_some()).map(|(round, _)| round);
        // The accounts are read after the checkpoint, so a running job can differ. A release is never refunded.
        if report.require(E10, has_releases, || {
            format!("{name}: {service} released a round that its accounts do not charge")
        }) {
            report.want(E10, charged.eq(&booked), || {
                format!("{name}: the accounts of {service} charge other rounds than its log")
            });
        }
    }

    /// Compares the sets that the services name, and reads the members of each released set.
    fn check_sets(&self, report: &mut LogReport) -> BTreeMap<(u32, Hash), ReleasedSetSummary> {
        let name = &self.name;
        let frozen: BTreeMap<(u32, u16), (bool, Hash)> = self
            .list_steps(StepKind::Frozen)
            .map(|(log, _, step)| ((step.round, step.attempt), (log.was_restarted(), step.freeze)))
            .collect();
        let (mut sets, mut first, mut unknown) = (BTreeMap::new(), BTreeMap::new(), 0);
        for (log, seq, step) in self.list_steps(StepKind::Release) {
            let (service, round) = (&log.service, step.round);
            let named = (step.attempt, step.label, step.freeze);
            let (other, expected) = *first.entry(round).or_insert((service, named));
            report.require(E6, other == service || expected == named, || {
                format!(
                    "{name}, round {round}: {other} and {service} released keys for different sets"
                )
            });
            if let Some((was_restored, set)) = frozen.get(&(round, step.attempt)) {
                // A restored aggregator has forgotten the set that it froze first.
                let verdict =
                    if *was_restored { LogVerdict::Incomplete } else { LogVerdict::Contradiction };
                report.expect((E6, verdict), *set == step.freeze, || {
                    format!("{name}, round {round}: {service} released a key for another set than the aggregator logged")
                });
            }
            let summary = sets.entry((round, step.freeze)).or_insert_with(|| {
                let path = format!("sets/{}", step.freeze);
                let bytes = self.exports.iter().find_map(|files| files.get(&path));
                unknown += u32::from(bytes.is_none());
                let members = bytes.and_then(|bytes| self.read_members(bytes, step, report));
                let is_unlisted = |entry: &&RosterEntry| {
                    let tenant = self.manifest.as_ref().map(|manifest| &manifest.tenant);
                    tenant.is_none_or(|tenant| !self.policy.lists_party(tenant, entry))
                };
                let unlisted = members.iter().flatten().filter(is_unlisted);
                let unlisted = unlisted.map(|entry| entry.party.clone()).collect();
                ReleasedSetSummary {
                    round,
                    attempt: step.attempt,
                    set: step.freeze.into(),
                    members: members.map(|all| all.into_iter().map(|entry| entry.party).collect()),
                    unlisted,
                    has_result: false,
                    events: BTreeMap::new(),
                }
            });
            summary.events.insert(service.clone(), seq);
        }
        report.want(E7, unknown == 0, || {
            format!("{name}: the exports lack {unknown} signed sets; export an authority with --with-sets")
        });
        sets
    }

    fn read_members(
        &self,
        bytes: &[u8],
        step: &LoggedStep,
        report: &mut LogReport,
    ) -> Option<Vec<RosterEntry>> {
        let (name, round) = (&self.name, step.round);
        let set = decode::<Signed<Freeze>>(bytes).ok().filter(|set| set.hash() == step.freeze);
        report.require(E7, set.is_some(), || {
            format!("{name}, round {round}: the exported set does not have the logged hash")
        });
        match check_set(self.manifest.as_ref()?, &set?, step) {
            Ok(members) => Some(members),
            Err(why) => {
                report.require(E7, false, || {
                    format!("{name}, round {round}: the released set is invalid: {why}")
                });
                None
            }
        }
    }

    /// Returns whether another job released a key for this set. A round can reuse the sum of such a set.
    fn is_reused(&self, set: Hash) -> bool {
        let jobs = self.logs.iter().filter(|log| !is_aggregator(log)).flat_map(|log| &log.jobs);
        let mut steps = jobs.filter(|(job, _)| **job != self.job).flat_map(|(_, own)| &own.steps);
        steps.any(|(_, step)| step.kind == StepKind::Release && step.freeze == set)
    }

    /// Returns the members of a set that another job released.
    fn read_reused(&self, hash: Hash) -> Option<Vec<Name>> {
        let files = self.exports.iter().filter_map(|files| files.get(&format!("sets/{hash}")));
        let mut sets = files.filter_map(|bytes| decode::<Signed<Freeze>>(bytes).ok());
        let set = sets.find(|set| set.hash() == hash)?.peek().ok()?;
        set.members.iter().map(|header| header.peek().ok().map(|header| header.party)).collect()
    }

    /// Matches the aggregator's results with the released sets. Returns the rounds that reuse a sum, each with its set.
    fn check_results(
        &self,
        sets: &mut BTreeMap<(u32, Hash), ReleasedSetSummary>,
        report: &mut LogReport,
    ) -> Vec<(u32, Hash)> {
        let name = &self.name;
        let (mut rounds, mut reused) = (BTreeSet::new(), Vec::new());
        let released: BTreeSet<u32> = sets.keys().map(|(round, _)| *round).collect();
        let labels: BTreeMap<Hash, Label> = self
            .list_steps(StepKind::Release)
            .map(|(.., step)| (step.freeze, step.label))
            .collect();
        let authorities = || self.manifest.iter().flat_map(|manifest| &manifest.authorities);
        for (log, seq, step) in self.list_steps(StepKind::Result) {
            let round = step.round;
            report.require(E8, rounds.insert(round), || {
                format!(
                    "{name}, round {round}: the aggregator logged a second result (event {seq})"
                )
            });
            let Some(set) = sets.get_mut(&(round, step.freeze)) else {
                if released.contains(&round) {
                    report.require(E8, false, || {
                        format!("{name}, round {round}: the result names another set than the released one")
                    });
                } else if self.is_reused(step.freeze) {
                    reused.push((round, step.freeze));
                } else {
                    report.want(E8, false, || {
                        format!("{name}, round {round}: no exported log contains the release for the result")
                    });
                }
                continue;
            };
            // A bank never sees the set. It knows only the label, which fixes the keys of the invited parties.
            report.require(E8, labels.get(&step.freeze) == Some(&step.label), || {
                format!("{name}, round {round}: the result has another label than its set")
            });
            set.has_result = true;
            set.events.insert(log.service.clone(), seq);
            for authority in authorities().map(|authority| &authority.name) {
                // A missing log already has a finding.
                let is_logged =
                    set.events.contains_key(authority) || self.find_entries(authority).is_none();
                report.want(E8, is_logged, || {
                    format!("{name}, round {round}: the log of {authority} lacks the release for the result")
                });
            }
        }
        let has_aggregator = self.logs.iter().any(is_aggregator);
        report.want(E8, has_aggregator || sets.is_empty(), || {
            format!("{name}: there is no log of the aggregator, so the results cannot be checked")
        });
        reused
    }
}
