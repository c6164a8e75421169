//! Verifies single jobs across restores and moves, and with damaged files.

use quorate_crypto::merkle::Hash;

use super::world::{AGGREGATOR, FIRST, LoggedWorld, SECOND, audit, bank, cosigner_key, keys};
use crate::tlog::entry::{EntryBody, StepKind};
use crate::tlog::internal::{
    cosign_for_job, format_confirmation, format_during, format_reused, format_totals,
    select_log_keys,
};
use crate::tlog::note::{LogCheckpoint, NoteKey, has_gap};
use crate::tlog::policy::ConfirmedJob;
use crate::tlog::verify::ExportedFiles;
use crate::wire::Signed;

const ALL: [u8; 4] = [10, 11, 12, 13];

/// A job, and what its first bank remembers.
#[derive(Clone)]
struct WatchedJob {
    world: LoggedWorld,
    during: Vec<LogCheckpoint>,
    /// The last checkpoints of origins that have ended.
    earlier: Vec<LogCheckpoint>,
    is_logged: bool,
}

impl WatchedJob {
    /// Runs a job of one round, after `prepare` has changed the logs.
    fn run(prepare: impl FnOnce(&mut LoggedWorld)) -> Self {
        let mut world = LoggedWorld::new(10);
        for log in &mut world.logs {
            log.entries.pop();
            log.events.pop();
        }
        prepare(&mut world);
        let job = world.manifest.hash();
        world.logs.iter_mut().for_each(|log| log.add(Some(job), "job.approved", EntryBody::Event));
        world.run(0, &ALL);
        let mut watched = Self { world, during: Vec::new(), earlier: Vec::new(), is_logged: true };
        watched.finish();
        watched
    }

    /// Lets three banks cosign the end of the job.
    fn finish(&mut self) {
        self.world.cosign(3);
        self.during = self.world.seen.clone();
        let job = self.world.manifest.hash();
        for checkpoint in self.during.iter().skip(1).filter(|own| has_gap(&own.origin)) {
            let sign = |own| cosign_for_job(checkpoint, &job, (&cosigner_key(own), &keys(own)), 1);
            self.world.notes.extend([10, 11, 12].map(sign));
        }
    }

    /// Lets the banks cosign in a later job.
    fn cosign_later(&mut self) {
        let kept: Vec<_> =
            self.world.notes.iter().filter(|own| own.job().is_some()).cloned().collect();
        self.earlier.extend(self.world.seen.clone());
        self.world.cosign(3);
        self.world.notes.extend(kept);
    }

    fn format_policy(&self) -> String {
        let (job, mut text) = (self.world.manifest.hash(), self.world.format_keys());
        let results = self.world.results.iter().cloned();
        let results: Vec<_> =
            results.map(|own| Signed::sign(own, &keys(1)).signed().clone()).collect();
        text +=
            &format_confirmation(ConfirmedJob::new(job, bank(10).party), &results, self.is_logged)
                .unwrap();
        text.extend(self.during.iter().map(|own| format_during(&job.to_string(), own)));
        text.extend(
            self.earlier.iter().map(|own| format_during("", own).replace("#during ", "#seen")),
        );
        text
    }

    fn judge_exports(&self, exports: &[ExportedFiles], policy: &str) -> &'static str {
        let job = self.world.manifest.hash().to_string();
        audit(exports, &policy.parse().unwrap(), &job).name_verdict(None)
    }

    fn judge(&self) -> &'static str {
        self.judge_exports(&self.world.export(), &self.format_policy())
    }
}

/// Moves a store (0), restores it with a loss (1), or recovers it (2).
fn disturb(world: &mut LoggedWorld, service: usize, kind: u8) {
    let log = &mut world.logs[service];
    log.add(None, "refused", EntryBody::Event);
    if kind == 2 {
        log.add(None, "log.restarted", EntryBody::Event);
    }
    log.restore(log.entries.len());
    if kind > 0 && !has_gap(&log.origin) {
        log.admit_gap();
    }
}

#[test]
fn gaps_in_any_order_taint_only_the_jobs_that_they_can_touch() {
    let steps = [(AGGREGATOR, 0), (AGGREGATOR, 1), (FIRST, 0), (FIRST, 2), (SECOND, 2)];
    for (first, second, third) in (0..125).map(|n| (steps[n % 5], steps[n / 5 % 5], steps[n / 25]))
    {
        let mut job = WatchedJob::run(|world| {
            disturb(world, first.0, first.1);
            disturb(world, second.0, second.1);
        });
        assert_eq!(job.judge(), "proved", "{first:?} {second:?}");
        disturb(&mut job.world, third.0, third.1);
        job.cosign_later();
        let expected = if third.1 > 0 && third.0 != AGGREGATOR { "incomplete" } else { "proved" };
        assert_eq!(job.judge(), expected, "{first:?} {second:?} {third:?}");
    }
}

#[test]
fn a_gap_cannot_hide_a_rewritten_history() {
    for service in [AGGREGATOR, FIRST] {
        let honest = WatchedJob::run(|_| ());
        // The service logs the same job again after a gap, and the banks cosign that in a later job.
        let mut forged = WatchedJob::run(|world| disturb(world, service, 1));
        assert_eq!(forged.judge(), "proved");
        (forged.during, forged.earlier) = (honest.during, honest.world.seen);
        assert_eq!(forged.judge(), "incomplete");
        // An earlier version does not remember what it saw during the job.
        forged.during.clear();
        assert_eq!(forged.judge(), "incomplete");
    }
}

#[test]
fn an_authority_cannot_cut_off_a_later_release() {
    for admits in [false, true] {
        let mut job = WatchedJob::run(|_| ());
        let (kept, set) = (job.world.logs[FIRST].entries.len(), job.world.freeze(0, &ALL[1..]));
        job.world.log(FIRST, &[StepKind::Promise, StepKind::Release], &set);
        job.cosign_later();
        assert_eq!(job.judge(), "contradiction");
        job.world.logs[FIRST].restore(kept);
        if admits {
            job.world.logs[FIRST].admit_gap();
        }
        job.cosign_later();
        assert_eq!(job.judge(), "incomplete");
    }
}

#[test]
fn after_a_gap_only_cosignatures_for_the_job_count() {
    let mut job = WatchedJob::run(|world| disturb(world, FIRST, 2));
    let last = job.world.notes.pop().unwrap();
    assert_eq!(job.judge(), "incomplete");
    // The third bank vouches for another job, or for another history of this one.
    let fork = LogCheckpoint { root: Hash([1; 32]), ..last.checkpoint().clone() };
    for (checkpoint, id) in [(last.checkpoint(), Hash([1; 32])), (&fork, last.job().unwrap())] {
        job.world.notes.push(cosign_for_job(checkpoint, &id, (&cosigner_key(12), &keys(12)), 1));
        assert_eq!(job.judge(), "incomplete");
    }
    job.world.notes.push(last);
    assert_eq!(job.judge(), "proved");
}

#[test]
fn a_fork_contradicts_but_an_honest_restore_does_not() {
    let mut job = WatchedJob::run(|_| ());
    let log = &mut job.world.logs[AGGREGATOR];
    let mut lost = log.clone();
    lost.add(None, "refused", EntryBody::Event);
    log.add(None, "store.restored", EntryBody::Event);
    job.earlier.push(lost.sign().checkpoint().clone());
    assert_eq!(job.judge(), "contradiction");
    let log = &mut job.world.logs[AGGREGATOR];
    log.restore(log.entries.len());
    assert_eq!(job.judge(), "proved");
    let whole = audit(&job.world.export(), &job.format_policy().parse().unwrap(), "");
    assert_eq!(whole.name_verdict(None), "incomplete");
}

#[test]
fn a_job_without_the_aggregators_log_rests_on_releases_and_confirmations() {
    let judge = |job: &WatchedJob, lines: &str| {
        let mut exports = job.world.export();
        exports[AGGREGATOR].retain(|path, _| path.contains('/') && !path.starts_with("tile/"));
        job.judge_exports(&exports, &(job.format_policy() + lines))
    };
    let mut job = WatchedJob::run(|_| ());
    assert_eq!(judge(&job, ""), "incomplete");
    job.is_logged = false;
    assert_eq!(judge(&job, ""), "proved");

    let mut other = job.clone();
    other.world.results[0] = other.world.freeze(0, &ALL[1..]);
    assert_eq!(judge(&other, ""), "contradiction");
    // The bank has not seen a released round, or has accepted one that nobody released.
    let mut unseen = job.clone();
    unseen.world.run(1, &ALL);
    unseen.world.results.pop();
    unseen.finish();
    assert_eq!(judge(&unseen, ""), "incomplete");
    let set = job.world.freeze(1, &ALL);
    job.world.results.push(set.clone());
    assert_eq!(judge(&job, &format_reused(&set)), "incomplete");

    let release = EntryBody::Step(job.world.describe(StepKind::Release, &set));
    job.world.logs[FIRST].add(Some(Hash([7; 32])), "key.released", release);
    assert_eq!([judge(&job, ""), judge(&job, &format_reused(&set))], ["incomplete", "proved"]);
}

#[test]
fn banks_with_different_sums_contradict_an_aggregator_without_a_log() {
    let mut job = WatchedJob::run(|_| ());
    job.is_logged = false;
    let result = job.world.results[0].clone();
    let line = |number, sum, is_verified| {
        let mut result = result.clone();
        result.sum.root = Hash([sum; 32]);
        format_totals(&bank(number).party, Signed::sign(result, &keys(1)).signed(), is_verified)
            .unwrap()
    };
    let judge = |job: &WatchedJob, lines: &[String]| {
        let policy = (job.format_policy() + lines.concat().as_str()).parse().unwrap();
        let audit = audit(&job.world.export(), &policy, &result.manifest.to_string());
        (audit.name_verdict(None), audit.verified_by.len())
    };
    assert_eq!(judge(&job, &[line(10, 0, true), line(11, 0, false)]), ("proved", 1));
    assert_eq!(judge(&job, &[line(10, 0, false), line(11, 1, false)]), ("contradiction", 0));
    // The bank with the other sum has left, and the job went on.
    job.world.run(1, &ALL);
    job.finish();
    assert_eq!(judge(&job, &[]), ("proved", 0));
    assert_eq!(judge(&job, &[line(11, 1, true)]), ("contradiction", 0));
}

#[test]
fn no_changed_or_missing_file_is_a_contradiction() {
    let job = WatchedJob::run(|_| ());
    let (exports, policy) = (job.world.export(), job.format_policy().parse().unwrap());
    for place in [AGGREGATOR, FIRST] {
        // The aggregator's accounts are not evidence.
        for (path, bytes) in
            exports[place].iter().filter(|(path, _)| place == FIRST || *path != "accounts")
        {
            let mut changed = exports.clone();
            for at in [bytes.len() / 4, bytes.len() / 2, bytes.len() - 9] {
                changed[place].insert(path.clone(), bytes.clone());
                changed[place].get_mut(path).unwrap()[at] ^= 0x80;
                let audit = audit(&changed, &policy, "");
                let file = format!("{place}/{path}");
                let is_named = audit.report.findings.iter().any(|own| own.detail.contains(&file));
                assert!(
                    audit.is_damaged() && is_named,
                    "{file} {at}: {:#?}",
                    audit.report.findings
                );
            }
            changed[place].remove(path);
            assert_eq!(audit(&changed, &policy, "").name_verdict(None), "incomplete", "{path}");
        }
    }
}

#[test]
fn a_policy_lists_each_public_key_once() {
    let mut log = LoggedWorld::new(10).logs[FIRST].clone();
    let first = log.cosign(10);
    log.admit_gap();
    let notes = [first, log.cosign(10)];
    let key = |(at, seed): (usize, u8)| {
        NoteKey::of_log(&notes[at].checkpoint().origin, &keys(seed).verify_key())
    };
    let listed = select_log_keys([(0, 2), (1, 2), (0, 3)].map(key).to_vec(), &notes);
    assert_eq!(listed, [(0, 3), (1, 2)].map(key));
}
