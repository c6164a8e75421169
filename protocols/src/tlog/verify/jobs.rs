//! Checks one job across all logs: its manifest, its released sets, its results and its charges (E4 to E8, E10).

use std::collections::{BTreeMap, BTreeSet};

use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Label;

use super::confirmations::{ClaimedModel, ResultMembers};
use super::evidence::{LogEvidence, want_export};
use super::history::{CheckedLog, JobEntries, list_pinned};
use super::report::{JobSummary, LogAudit, LogVerdict, ReleasedSetSummary, SpentNoise};
use crate::job::{JobPackage, Manifest, RosterEntry};
use crate::policy::{JobCharges, NoiseSpec};
use crate::rejection::{Code, Rejection};
use crate::round::messages::Freeze;
use crate::round::{check_members, check_open};
use crate::tlog::checks::LogCheck::{E1, E4, E5, E6, E7, E8, E10, E11, E14};
use crate::tlog::entry::{LoggedStep, StepKind};
use crate::tlog::exchange::AGGREGATOR_LOG;
use crate::tlog::note::parse_origin;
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
    /// Whether a bank says that the aggregator kept no log of the job.
    pub(super) is_unlogged: bool,
    evidence: LogEvidence<'a>,
    logs: &'a [CheckedLog<'a>],
}

/// The released sets of a job, by round and hash.
pub(super) type ReleasedSets = BTreeMap<(u32, Hash), ReleasedSetSummary>;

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
        (evidence, logs): (LogEvidence<'a>, &'a [CheckedLog<'a>]),
        report: &mut LogAudit,
    ) -> Self {
        let name = format!("job {:.12}", job.to_string());
        let (mut manifest, mut approvals) = (None, Vec::new());
        let policy = evidence.policy;
        for (place, bytes) in evidence.list_copies(&format!("jobs/{job}")) {
            let package = decode::<JobPackage>(bytes).ok();
            let has_hash = package.as_ref().is_some_and(|package| package.manifest.hash() == job);
            let has_hash = report.inspect(E4, has_hash, || {
                format!("{place}/jobs/{job} is not the manifest of this job")
            });
            if let Some(package) = package.filter(|_| has_hash) {
                let keys = &package.manifest.authorities;
                let mut all = package.approvals.iter();
                let is_signed =
                    all.all(|own| keys.iter().any(|key| own.verify(&key.verify).is_ok()));
                report.inspect(E4, is_signed, || {
                    format!("{place}/jobs/{job} has an invalid approval")
                });
                manifest = Some(package.manifest);
                approvals.extend(package.approvals);
            }
        }
        report.want(E4, manifest.is_some(), || {
            format!("{name}: no export contains the manifest, jobs/{job}; export each authority as its operator")
        });
        let is_unlogged = policy.sets.iter().any(|own| own.job == job);
        let audit = Self { job, manifest, name, policy, is_unlogged, evidence, logs };
        let (Some(manifest), name) = (&audit.manifest, &audit.name) else { return audit };
        let pinned =
            Name::new(AGGREGATOR_LOG).map(|own| list_pinned(policy, &manifest.tenant, &own));
        // A bank that took part has accepted the key in the manifest.
        let has_joined = is_unlogged || policy.during.contains_key(&job);
        report.want(
            E4,
            has_joined || pinned.is_ok_and(|keys| keys.contains(&manifest.aggregator)),
            || format!("{name}: the policy does not pin the aggregator's key in the manifest"),
        );
        let has_run = has_joined
            || policy.jobs.iter().any(|own| own.job == job)
            || audit
                .list_logs()
                .flat_map(|(_, entries)| &entries.steps)
                .any(|(_, step)| step.kind != StepKind::Tombstone);
        for authority in &manifest.authorities {
            let mut valid = approvals.iter().filter_map(|own| own.verify(&authority.verify).ok());
            let has_approved =
                valid.any(|own| own.manifest == job && own.authority == authority.name);
            let has_declined = logs.iter().any(|log| {
                let approval = log.jobs.get(&job).and_then(|entries| entries.approval);
                !log.is_aggregator() && log.service == authority.name && approval.is_none()
            });
            // No evidence is missing for a job that was rejected, or cancelled before its approval.
            if has_declined && !has_approved && !has_run {
                continue;
            }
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

    /// Returns whether a service may have forgotten a part of this job before `event`.
    fn was_restarted(&self, log: &CheckedLog<'_>, event: u64) -> bool {
        log.jobs.get(&self.job).is_some_and(|own| log.was_restarted_in(own.first..event))
    }

    /// Returns the rounds and attempts whose sets the aggregator froze before it had forgotten anything of this job.
    pub(super) fn list_informed_freezes(&self) -> BTreeSet<(u32, u16)> {
        let informed = self
            .list_steps(StepKind::Frozen)
            .filter(|(log, seq, _)| !self.was_restarted(log, *seq));
        informed.map(|(.., step)| (step.round, step.attempt)).collect()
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
        let logs = self.list_logs().filter(move |(log, _)| log.is_aggregator() == is_of_aggregator);
        let steps =
            logs.flat_map(|(log, own)| own.steps.iter().map(move |(seq, step)| (log, *seq, step)));
        steps.filter(move |(.., step)| step.kind == kind)
    }

    /// Checks that the logs on which the job rests are exported, and that none of their gaps overlaps the job.
    ///
    /// # Security
    /// A service that admits a gap can write any history, and put an old job after the gap. So only the checkpoints that
    /// banks cosigned during the job show where the job lies.
    fn check_gaps(&self, report: &mut LogAudit) {
        let (name, policy) = (&self.name, self.policy);
        let during = policy.during.get(&self.job).map_or(&[][..], Vec::as_slice);
        let is_placed = !during.is_empty() && !policy.unplaced.contains(&self.job);
        if !is_placed {
            self.evidence.want_all_exports(self.logs, report);
        }
        for seen in during {
            let owner = parse_origin(&seen.origin);
            if self.is_unlogged && owner.is_some_and(|(_, own)| own.as_str() == AGGREGATOR_LOG) {
                continue;
            }
            let Some(log) = want_export(&seen.origin, self.logs, report) else { continue };
            report.want(E14, log.contains(seen), || {
                let (origin, size, place) = (&seen.origin, seen.size, log.place);
                format!("{name}: a bank saw {size} entries of {origin} during the job, which {place} does not continue; use an export from before the loss")
            });
        }
        for log in self.logs {
            let first = log.jobs.get(&self.job).map(|entries| entries.first);
            let is_seen = during.iter().any(|seen| log.is_own(&seen.origin));
            // An authority may have released more keys after the banks left. The aggregator can add nothing without them.
            let overlaps = |after: u64| match first {
                _ if !is_placed => true,
                Some(_) if log.is_aggregator() => !is_seen && !self.is_unlogged,
                Some(first) => !is_seen || first <= after,
                None => false,
            };
            for gap in log.gaps.iter().filter(|gap| overlaps(gap.after)) {
                report.want(E14, false, || format!("{name}: {}", gap.detail));
            }
        }
    }

    /// Returns whether a round costs anything, if the job has noise.
    pub(super) fn is_charged(&self, round: u32) -> bool {
        self.manifest.as_ref().is_none_or(|manifest| manifest.workload.is_charged(round))
    }

    pub(super) fn check(
        &self,
        model: Option<&(&str, ClaimedModel)>,
        report: &mut LogAudit,
    ) -> JobSummary {
        let (name, is_selected) = (&self.name, !self.evidence.job.is_empty());
        // Among all jobs, every gap already has a finding.
        if is_selected {
            self.check_gaps(report);
        }
        let noise = self.manifest.as_ref().and_then(|manifest| manifest.charged_noise());
        let noise = noise.as_ref();
        let (mut charged, mut aborted) = (None, BTreeSet::new());
        for (log, entries) in self.list_logs() {
            let service = &log.service;
            report.want(E14, !entries.has_stated, || {
                format!("{name}: {service} stored some events of this job without a log, so they are only stated")
            });
            let cosigned = log.count_cosigned_for(&self.job, self.policy);
            let steps = list_relevant(entries, cosigned);
            let last = steps.last().map(|(seq, _)| *seq).max(entries.approval);
            let is_covered = cosigned > 0 && last.is_none_or(|last| last <= cosigned);
            // Among all jobs, a log without any quorum already has a finding.
            let is_exempt =
                (!is_selected && log.cosigned == 0) || (self.is_unlogged && log.is_aggregator());
            report.want(E1, is_covered || is_exempt, || {
                format!("{name}: a quorum of the policy cosigned only the first {cosigned} entries of {service}, but the job has later steps; run the job's parties again, and export again")
            });
            if log.is_aggregator() || entries.steps.is_empty() {
                continue;
            }
            if let Some(seq) = entries.bare_release {
                report.want(E11, false, || {
                    format!("{name}: event {seq} of {service} reports a release, but its entry names no set")
                });
            }
            let mut rounds = self.replay(log, entries, report);
            rounds.retain(|round, _| self.is_charged(*round));
            let aborts = steps.iter().filter(|(_, step)| step.kind == StepKind::Tombstone);
            aborted.extend(aborts.map(|(_, step)| (step.round, step.attempt)));
            let count = rounds.values().filter(|own| own.vote.is_some() || own.is_released).count();
            charged = charged.max(Some(u32::try_from(count).unwrap_or(u32::MAX)));
            if let Some(noise) = noise {
                self.check_accounts(log, noise, &rounds, report);
            }
        }
        let mut sets = self.check_sets(report);
        let mut reused = self.check_results(&mut sets, report);
        let mut confirmed = self.check_confirmed_sets((&mut sets, &mut reused), report);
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
        confirmed.extend(self.check_confirmations(&members, report));
        self.check_totals(&sets, &confirmed, report);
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
        report: &mut LogAudit,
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
                    let rho = if self.is_charged(round) { rho } else { Some(0) };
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
        report: &mut LogAudit,
    ) {
        let (name, service) = (&self.name, &log.service);
        let (place, bytes) = (log.place, log.files.get("accounts"));
        let accounts: Option<BTreeMap<Name, BTreeMap<Hash, JobCharges>>> =
            bytes.and_then(|bytes| decode_own(bytes).ok());
        report.want(E10, bytes.is_some(), || format!("{place}/accounts is missing"));
        // Nobody signs the accounts.
        report.inspect(E10, bytes.is_none() || accounts.is_some(), || {
            format!("{place}/accounts is unreadable")
        });
        let Some(accounts) = accounts else { return };
        let charges = accounts.get(&noise.data_set).and_then(|jobs| jobs.get(&self.job));
        let booked = list_charged(charges, noise);
        report.inspect(E10, booked.is_some(), || {
            format!("{name}: {place}/accounts has another cost, epsilon or delta than the manifest")
        });
        let Some(booked) = booked else { return };
        let has_releases =
            rounds.iter().all(|(round, own)| !own.is_released || booked.contains(round));
        let charged = rounds.iter().filter(|(_, own)| own.vote.is_some()).map(|(round, _)| round);
        // The accounts are read after the checkpoint, so a running job can differ. A release is never refunded.
        if report.inspect(E10, has_releases, || {
            format!("{name}: {service} released a round that {place}/accounts does not charge")
        }) {
            report.want(E10, charged.eq(&booked), || {
                format!("{name}: {place}/accounts charges other rounds than the log")
            });
        }
    }

    /// Compares the sets that the services name, and reads the members of each released set.
    fn check_sets(&self, report: &mut LogAudit) -> ReleasedSets {
        let name = &self.name;
        let frozen: BTreeMap<(u32, u16), (bool, Hash)> = self
            .list_steps(StepKind::Frozen)
            .map(|(log, _, step)| {
                ((step.round, step.attempt), (self.was_restarted(log, u64::MAX), step.freeze))
            })
            .collect();
        let (mut sets, mut first, mut unknown) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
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
                let copy = self.evidence.list_copies(&path).into_iter().next();
                let members = copy.and_then(|copy| self.read_members(copy, step, report));
                unknown.extend(copy.is_none().then_some(path));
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
        report.want(E7, unknown.is_empty(), || {
            let (count, first) = (unknown.len(), unknown.first().map_or("", String::as_str));
            format!("{name}: the exports lack {count} signed sets, among them {first}; export an authority with --with-sets")
        });
        sets
    }

    fn read_members(
        &self,
        (place, bytes): (&str, &[u8]),
        step: &LoggedStep,
        report: &mut LogAudit,
    ) -> Option<Vec<RosterEntry>> {
        let (name, round) = (&self.name, step.round);
        let set = decode::<Signed<Freeze>>(bytes).ok().filter(|set| set.hash() == step.freeze);
        report.inspect(E7, set.is_some(), || {
            format!(
                "{name}, round {round}: {place}/sets/{} does not have the logged hash",
                step.freeze
            )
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
    pub(super) fn is_reused(&self, set: Hash) -> bool {
        let jobs = self.logs.iter().filter(|log| !log.is_aggregator()).flat_map(|log| &log.jobs);
        let mut steps = jobs.filter(|(job, _)| **job != self.job).flat_map(|(_, own)| &own.steps);
        steps.any(|(_, step)| step.kind == StepKind::Release && step.freeze == set)
    }

    /// Returns the members of a set that another job released.
    pub(super) fn read_reused(&self, hash: Hash) -> Option<Vec<Name>> {
        let set = self.find_set(hash)?.peek().ok()?;
        set.members.iter().map(|header| header.peek().ok().map(|header| header.party)).collect()
    }

    pub(super) fn find_set(&self, hash: Hash) -> Option<Signed<Freeze>> {
        let files = self.evidence.list_copies(&format!("sets/{hash}")).into_iter();
        let mut sets = files.filter_map(|(_, bytes)| decode::<Signed<Freeze>>(bytes).ok());
        sets.find(|set| set.hash() == hash)
    }

    /// Matches the aggregator's results with the released sets. Returns the rounds that reuse a sum, each with its set.
    fn check_results(&self, sets: &mut ReleasedSets, report: &mut LogAudit) -> Vec<(u32, Hash)> {
        let name = &self.name;
        let (mut rounds, mut reused) = (BTreeSet::new(), Vec::new());
        let released: BTreeSet<u32> = sets.keys().map(|(round, _)| *round).collect();
        let labels: BTreeMap<Hash, Label> = self
            .list_steps(StepKind::Release)
            .map(|(.., step)| (step.freeze, step.label))
            .collect();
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
            self.want_all_releases(set, report);
        }
        let has_aggregator = self.list_logs().any(|(log, _)| log.is_aggregator());
        report.want(E8, has_aggregator || self.is_unlogged || sets.is_empty(), || {
            let remedy = match self.policy.jobs.iter().any(|own| own.job == self.job) {
                true => "add the aggregator's export, from before any restore or move",
                false => "add the policy of a bank that finished this job with --seen",
            };
            format!(
                "{name}: neither a log of the aggregator nor a policy has the results; {remedy}"
            )
        });
        reused
    }

    /// Checks that every authority logged the release of a set that has a result.
    pub(super) fn want_all_releases(&self, set: &ReleasedSetSummary, report: &mut LogAudit) {
        let (name, round) = (&self.name, set.round);
        let authorities = self.manifest.iter().flat_map(|manifest| &manifest.authorities);
        for authority in authorities.map(|authority| &authority.name) {
            // A missing log already has a finding.
            let is_logged =
                set.events.contains_key(authority) || self.find_entries(authority).is_none();
            report.want(E8, is_logged, || {
                format!(
                    "{name}, round {round}: the log of {authority} lacks the release for the result"
                )
            });
        }
    }
}
