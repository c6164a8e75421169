//! Runs attacks on the logs. Each attack must be found, and must succeed against the mutant that lacks the check.

use std::collections::{BTreeMap, BTreeSet};

use quorate_crypto::merkle::Hash;
use quorate_crypto::sum::Label;

use super::world::{
    AGGREGATOR, FIRST, LoggedWorld, MODEL, SECOND, TestLog, audit, bank, cosigner_key, keys,
};
use crate::job::{JobPackage, Manifest, RosterEntry};
use crate::policy::{JobCharges, Mechanism, NoiseSpec};
use crate::round::messages::ResultRecord;
use crate::tlog::checks::LogCheck::{E1, E2, E3, E4, E5, E6, E7, E8, E9, E10, E11, E14};
use crate::tlog::checks::{DISABLED, LogCheck};
use crate::tlog::cosigner::{AddCheckpoint, CosignError, KnownLog, cosign};
use crate::tlog::entry::{EntryBody, LoggedStep, StepKind};
use crate::tlog::exchange::{LogUpdate, ProvedCosignature, ProvedRelease, ReleaseCheck};
use crate::tlog::internal::{LogAudit, LogEvidence};
use crate::tlog::note::CheckpointNote;
use crate::tlog::policy::{LogPolicy, format_policy};
use crate::tlog::tree::TreeNodes as _;
use crate::tlog::verify::LogVerdict::{Contradiction, Incomplete, Proved};
use crate::tlog::verify::{ClaimedModel, LogReport, LogVerdict, verify_logs, verify_model};
use crate::wire::{Name, Signed, encode};
use crate::workload::Workload;

const ALL: [u8; 4] = [10, 11, 12, 13];
const VOTE_AND_RELEASE: [StepKind; 2] = [StepKind::Promise, StepKind::Release];

fn without<T>(check: LogCheck, run: impl FnOnce() -> T) -> T {
    DISABLED.set(Some(check));
    let outcome = run();
    DISABLED.set(None);
    outcome
}

/// Asserts that `check` reaches `verdict`, and that no other check would.
#[track_caller]
fn assert_found(check: LogCheck, verdict: LogVerdict, verify: impl Fn() -> LogReport) {
    let report = verify();
    let first = report.findings.first().map(|finding| (finding.check, finding.verdict));
    assert_eq!(
        (report.verdict, first),
        (verdict, Some((check, verdict))),
        "{:#?}",
        report.findings
    );
    let mutant = without(check, verify);
    assert!(mutant.verdict < verdict, "the attack does not need {check:?}: {:#?}", mutant.findings);
}

/// Asserts that `check` reports `file` as damaged, that nothing is a contradiction, and that no other check finds damage.
#[track_caller]
fn assert_damaged(check: LogCheck, file: &str, verify: impl Fn() -> LogAudit) {
    let audit = verify();
    let first = &audit.report.findings[0];
    assert_eq!((audit.name_verdict(None), first.check), ("damaged", check), "{audit:#?}");
    assert!(first.detail.contains(file), "{first:?}");
    assert!(!without(check, verify).is_damaged());
}

/// Returns a world with one honest round, which three of four banks cosigned.
fn honest() -> LoggedWorld {
    let mut world = LoggedWorld::new(10);
    world.run(0, &ALL);
    world.cosign(3);
    world
}

/// Lets the services log something after an honest round, and the banks cosign it.
#[track_caller]
fn assert_lie(check: LogCheck, verdict: LogVerdict, lie: impl FnOnce(&mut LoggedWorld)) {
    let mut world = honest();
    lie(&mut world);
    world.cosign(3);
    assert_found(check, verdict, || world.verify());
}

#[test]
fn honest_logs_answer_the_four_questions() {
    let mut world = honest();
    world.run(1, &ALL[..3]);
    let aborted = world.freeze(2, &ALL);
    world.log(FIRST, &[StepKind::Promise, StepKind::Tombstone], &aborted);
    world.records.receipts.insert(aborted.manifest, BTreeSet::from([(1, 0), (2, 0)]));
    world.cosign(3);
    let report = world.verify();
    assert_eq!((report.verdict, &report.findings), (Proved, &Vec::new()));
    let job = &report.jobs[0];
    assert_eq!(job.parties.values().collect::<Vec<_>>(), [&2, &2, &2, &1]);
    assert_eq!(
        (job.other_sets, &job.aborted, &job.unused_submissions),
        (0, &vec![(2, 0)], &vec![(2, 0)])
    );
    let noise = job.noise.as_ref().unwrap();
    assert_eq!((noise.rounds, noise.epsilon), (2, world.noise().epsilon_of(2)));
    let removal = report.acts.iter().find(|act| act.action == "party.removed").unwrap();
    assert_eq!((removal.by.as_str(), removal.event, removal.is_cosigned), ("anna", 2, true));

    world.records.receipts.insert(aborted.manifest, BTreeSet::from([(2, 0), (3, 0)]));
    assert_eq!(world.verify().jobs[0].unused_submissions, [(2, 0)]);
    world.logs[FIRST].add(Some(aborted.manifest), "key.released", EntryBody::Stated);
    assert_eq!(world.verify().jobs[0].unused_submissions, [(2, 0)]);
}

#[test]
fn no_entry_shows_the_hash_that_hides_the_model_in_the_next_label() {
    let mut world = LoggedWorld::new(10);
    let hash = Signed::sign(world.run(0, &ALL), &keys(1)).hash();
    let mut entries = world.logs.iter().flat_map(|log| &log.entries);
    assert!(entries.all(|entry| entry.windows(32).all(|bytes| *bytes != hash.0)));
}

#[test]
fn every_changed_byte_of_an_entry_is_found() {
    let world = honest();
    let (exports, mut policy) = (world.export(), world.policy());
    // Without earlier checkpoints, audit events and jobs, only the root can show the change.
    policy.seen.clear();
    for at in 0..world.logs[FIRST].entries[4].len() {
        let mut changed = world.logs[FIRST].clone();
        changed.entries[4][at] ^= 1;
        let mut files = exports[FIRST].clone();
        files.extend(changed.list_files());
        files.remove("events");
        let alone = [files];
        assert_damaged(E2, "0/tile/entries", || audit(&alone, &policy, "no job"));
    }
}

/// Changes the time of the removal, drops it, swaps it with the next entry, or repeats it.
const EDITS: [fn(&mut TestLog); 4] = [
    |log| log.entries[1][2] ^= 1,
    |log| drop(log.entries.remove(1)),
    |log| log.entries.swap(1, 2),
    |log| log.entries.insert(2, log.entries[1].clone()),
];

fn edit_history(world: &LoggedWorld, edit: fn(&mut TestLog)) -> TestLog {
    let mut log = world.logs[FIRST].clone();
    edit(&mut log);
    log.events.clear();
    while log.entries.len() < world.logs[FIRST].entries.len() {
        log.add(None, "refused", EntryBody::Event);
    }
    log
}

#[test]
fn an_edited_export_does_not_produce_the_signed_root() {
    for edit in EDITS {
        let mut world = honest();
        world.logs[FIRST].add(None, "refused", EntryBody::Event);
        let (mut exports, mut edited) = (world.export(), edit_history(&world, edit));
        edited.entries.truncate(world.logs[FIRST].entries.len());
        exports[FIRST].extend(edited.list_files());
        // Without earlier checkpoints, only the root can show the edit.
        exports[AGGREGATOR].retain(|path, _| !path.starts_with("cosigned/"));
        let mut policy = world.policy();
        policy.seen.clear();
        assert_damaged(E2, "1/tile/entries", || audit(&exports, &policy, ""));
    }
}

#[test]
fn an_edited_history_with_a_new_signature_contradicts_the_cosigned_one() {
    for edit in EDITS {
        let mut world = honest();
        world.logs[FIRST] = edit_history(&world, edit);
        assert_found(E3, Contradiction, || world.verify());
    }
}

#[test]
fn an_old_checkpoint_proves_nothing() {
    let mut world = honest();
    let old = world.logs[FIRST].clone();
    world.logs[FIRST].add(None, "party.removed", EntryBody::Event);
    let notes = world.notes.clone();
    world.cosign(3);
    (world.logs[FIRST], world.notes) = (old, notes);
    assert_found(E3, Incomplete, || world.verify());
}

#[test]
fn two_jobs_without_a_common_bank_cannot_be_shown_two_histories() {
    let (ours, mut theirs) = (honest(), LoggedWorld::new(20));
    theirs.run(0, &[20, 21, 22, 23]);
    theirs.cosign(3);
    assert_eq!([ours.verify().verdict, theirs.verify().verdict], [Proved, Proved]);
    let mut policy = ours.policy();
    policy.seen.extend(theirs.policy().seen);
    assert_found(E3, Contradiction, || verify_logs(&ours.export(), &policy, "", None));
}

#[test]
fn a_log_needs_its_pinned_key_and_a_quorum() {
    let mut world = honest();
    world.cosign(2);
    assert_found(E1, Incomplete, || world.verify());

    // The third bank has fallen silent, so its cosignatures do not cover the second round.
    world = honest();
    let earlier = world.notes.clone();
    world.run(1, &ALL);
    world.cosign(2);
    world.notes.extend(earlier);
    assert_found(E1, Incomplete, || world.verify());

    world = honest();
    world.logs[FIRST].seed = 9;
    assert_found(E1, Incomplete, || world.verify());
}

#[test]
fn a_cosigned_empty_checkpoint_proves_nothing() {
    let mut world = honest();
    let empty = TestLog { entries: Vec::new(), ..world.logs[FIRST].clone() };
    world.notes.retain(|note| note.checkpoint().origin != empty.origin);
    world.notes.extend(ALL.map(|own| empty.cosign(own)));
    world.seen[FIRST] = empty.sign().checkpoint().clone();
    assert_found(E1, Incomplete, || world.verify());
}

#[test]
fn an_abort_needs_cosignatures_only_if_it_follows_a_vote() {
    let mut world = honest();
    world.log_step(FIRST, LoggedStep::new(StepKind::Tombstone, 1, 0));
    let report = world.verify();
    assert!(report.findings.is_empty() && report.jobs[0].aborted.is_empty(), "{report:#?}");
    world.cosign(3);
    assert_eq!(world.verify().jobs[0].aborted, [(1, 0)]);

    // This abort could have replaced a release.
    world = honest();
    let set = world.freeze(1, &ALL);
    world.log(FIRST, &[StepKind::Promise], &set);
    world.cosign(3);
    world.log(FIRST, &[StepKind::Tombstone], &set);
    assert_found(E1, Incomplete, || world.verify());
}

#[test]
fn a_second_set_is_found_in_every_form() {
    // The aggregator logs neither set, and the verifying bank is in neither, so that no other check shows the lie.
    let hidden = |world: &mut LoggedWorld| {
        let set = world.freeze(1, &ALL);
        world.booked += 1;
        world.records.party = bank(99).party;
        (set, world.freeze(1, &ALL[1..]))
    };
    let mut world = honest();
    let set = world.freeze(0, &ALL[1..]);
    world.log(FIRST, &VOTE_AND_RELEASE, &set);
    world.cosign(3);
    let report = world.verify();
    assert_eq!(
        (report.verdict, report.findings[0].check, report.jobs[0].other_sets),
        (Contradiction, E5, 1)
    );

    let lies: [&[(StepKind, bool)]; 4] = [
        &[
            (StepKind::Promise, true),
            (StepKind::Release, true),
            (StepKind::Promise, false),
            (StepKind::Release, false),
        ],
        &[(StepKind::Promise, true), (StepKind::Release, false)],
        &[(StepKind::Promise, true), (StepKind::Tombstone, true), (StepKind::Release, true)],
        &[(StepKind::Release, true)],
    ];
    for steps in lies {
        assert_lie(E5, Contradiction, |world| {
            let (whole, subset) = hidden(world);
            for (kind, is_whole) in steps {
                world.log(FIRST, &[*kind], if *is_whole { &whole } else { &subset });
            }
        });
    }
    assert_lie(E6, Contradiction, |world| {
        let (whole, subset) = hidden(world);
        world.log(FIRST, &VOTE_AND_RELEASE, &whole);
        world.log(SECOND, &VOTE_AND_RELEASE, &subset);
    });
}

#[test]
fn false_manifests_sets_results_and_events_are_found() {
    let assert_damage = |check, file: &str, change: &dyn Fn(&mut LoggedWorld)| {
        let mut world = honest();
        change(&mut world);
        world.cosign(3);
        assert_damaged(check, file, || world.audit(&world.export()));
    };
    assert_damage(E4, "0/jobs/", &|world| {
        let other = LoggedWorld::new(20).evidence.into_values().next().unwrap();
        world.evidence.insert(format!("jobs/{}", world.manifest.hash()), other);
        // With the sets, E7 would find the other manifest too.
        world.evidence.retain(|path, _| !path.starts_with("sets/"));
    });
    assert_lie(E7, Contradiction, |world| drop(world.run(1, &ALL[..2])));
    assert_damage(E7, "0/sets/", &|world| {
        let (set, other) = (world.run(1, &ALL[..3]), world.freeze(1, &ALL));
        let bytes = world.evidence[&format!("sets/{}", other.freeze)].clone();
        world.evidence.insert(format!("sets/{}", set.freeze), bytes);
    });
    assert_lie(E7, Incomplete, |world| world.evidence.retain(|path, _| !path.starts_with("sets/")));
    assert_lie(E8, Contradiction, |world| {
        let set = world.freeze(0, &ALL);
        world.log(AGGREGATOR, &[StepKind::Result], &set);
    });
    assert_lie(E8, Incomplete, |world| {
        let set = world.freeze(1, &ALL);
        world.log(AGGREGATOR, &[StepKind::Result], &set);
        world.results.push(set);
    });
    // The bank accepts a result under one label, but the keys were released under another one.
    assert_lie(E8, Contradiction, |world| {
        let set = world.freeze(1, &ALL);
        world.log(FIRST, &VOTE_AND_RELEASE, &set);
        world.log(SECOND, &VOTE_AND_RELEASE, &set);
        let shown = ResultRecord { label: Label([1; 32]), ..set };
        world.log(AGGREGATOR, &[StepKind::Result], &shown);
        world.results.push(shown);
        world.booked += 1;
        world.records.party = bank(99).party;
    });
    assert_damage(E11, "line 2 of 1/events", &|world| {
        let event = &mut world.logs[FIRST].events[1];
        event.body = event.body.replace("anna", "bert");
    });
    assert_lie(E11, Incomplete, |world| drop(world.logs[FIRST].events.remove(1)));
}

#[test]
fn a_bank_finds_a_broken_receipt_and_another_result() {
    assert_lie(E9, Contradiction, |world| {
        let job = world.run(1, &ALL[1..]).manifest;
        world.records.receipts.insert(job, BTreeSet::from([(1, 0)]));
    });
    // Only a restore before the freeze excuses the omission.
    for (round, verdict) in [(1, Contradiction), (2, Incomplete)] {
        let mut world = honest();
        world.run(1, &ALL[1..]);
        let kept = world.logs[AGGREGATOR].entries.len();
        world.logs[AGGREGATOR].restore(kept);
        let job = world.run(2, &ALL[1..]).manifest;
        world.records.receipts.insert(job, BTreeSet::from([(round, 0)]));
        world.cosign(3);
        assert_eq!(world.verify().verdict, verdict);
    }
    assert_lie(E9, Contradiction, |world| world.results[0].previous = Hash([1; 32]));
    // The record that the bank accepted is logged, but it omits a member of its set.
    assert_lie(E9, Contradiction, |world| {
        let mut set = world.freeze(1, &ALL);
        set.members.pop();
        world.log(FIRST, &VOTE_AND_RELEASE, &set);
        world.log(SECOND, &VOTE_AND_RELEASE, &set);
        world.log(AGGREGATOR, &[StepKind::Result], &set);
        world.results.push(set);
        world.booked += 1;
        world.records.party = bank(99).party;
    });
}

#[test]
fn results_that_no_bank_confirms_are_not_proved() {
    // The banks cosign a job, or a further round, that they never saw.
    assert_lie(E9, Incomplete, |world| world.results.clear());
    assert_lie(E9, Incomplete, |world| {
        world.run(1, &ALL);
        world.results.pop();
    });
    // The services log no step of a round that the bank saw.
    assert_lie(E9, Incomplete, |world| {
        let set = world.freeze(1, &ALL);
        world.results.push(set);
    });
    let world = honest();
    let mut policy = world.policy();
    policy.jobs.clear();
    assert_found(E9, Incomplete, || verify_logs(&world.export(), &policy, "", None));
    policy.add_evidence(world.policy());
    let report = verify_logs(&world.export(), &policy, "", None);
    assert_eq!(report.findings, []);
    assert_eq!(report.jobs[0].confirmed_by, BTreeSet::from([bank(10).party]));
}

#[test]
fn a_member_whose_key_no_policy_lists_is_marked() {
    let world = honest();
    let (usual, mut roster) = (world.policy(), world.roster());
    // The real owner of the last name has another key than the one that signed in the set.
    roster[3] = RosterEntry::of(&bank(13).party, 0, &keys(99));
    let text = format_policy((&usual.logs, &usual.seen), &world.manifest.tenant, (&roster, 0));
    let mut policy: LogPolicy = text.parse().unwrap();
    let list_unlisted = |policy: &LogPolicy| {
        verify_logs(&world.export(), policy, "", None).jobs[0].sets[0].unlisted.clone()
    };
    assert_eq!(list_unlisted(&policy), [bank(13).party]);
    policy.add_evidence(usual);
    assert!(list_unlisted(&policy).is_empty());
}

#[test]
fn a_model_file_must_hold_the_model_that_a_bank_computed() {
    let world = honest();
    let (exports, mut policy) = (world.export(), world.policy());
    let (job, members) = (world.manifest.hash(), &world.results[0].members);
    let model = ClaimedModel {
        state: MODEL,
        workload: world.manifest.workload.clone(),
        code: world.manifest.code,
        noise: Some(world.noise().clone()),
        history: vec![(0, 0, members.clone())],
        changed_keys: Vec::new(),
    };
    let read_claims = |manifest: Option<&Manifest>| {
        assert_eq!(manifest.map(Manifest::hash), Some(job));
        model.clone()
    };
    let report = verify_model(&exports, &policy, job, read_claims, None);
    assert_eq!((report.verdict, report.jobs[0].has_model), (Proved, Some(true)));

    let workload = Workload::Sum { dim: 2, rounds: 3, max_abs: 9 };
    let mut code = model.code;
    code.frac_bits ^= 1;
    for (is_damaged, changed) in [
        (true, ClaimedModel { state: Hash([6; 32]), ..model.clone() }),
        (true, ClaimedModel { workload, ..model.clone() }),
        (true, ClaimedModel { code, ..model.clone() }),
        (true, ClaimedModel { noise: None, ..model.clone() }),
        (true, ClaimedModel { history: vec![(0, 0, vec![bank(10).party])], ..model.clone() }),
        (true, ClaimedModel { history: vec![(7, 0, members.clone())], ..model.clone() }),
        (true, ClaimedModel { history: vec![(0, 1, members.clone())], ..model.clone() }),
        (false, ClaimedModel { history: Vec::new(), ..model.clone() }),
        (false, ClaimedModel { changed_keys: vec!["params".to_owned()], ..model.clone() }),
    ] {
        let verify = || verify_model(&exports, &policy, job, |_| changed.clone(), None);
        assert_eq!(verify().jobs[0].has_model, Some(false));
        if !is_damaged {
            assert_found(E9, Incomplete, verify);
            continue;
        }
        let (placed, id): (Vec<_>, _) =
            (exports.iter().map(|own| ("", own)).collect(), job.to_string());
        let read = |_: Option<&Manifest>| changed.clone();
        let evidence = LogEvidence {
            model: Some(("m.json", &read)),
            ..LogEvidence::new(&placed, &policy, &id)
        };
        assert_damaged(E9, "m.json", || evidence.verify());
    }
    policy.jobs[0].model = None;
    assert_found(E9, Incomplete, || verify_model(&exports, &policy, job, |_| model.clone(), None));
}

#[test]
fn two_exports_of_one_log_prove_its_fork() {
    let [mut one, mut other] = [honest(), honest()];
    one.logs[FIRST].add(None, "party.removed", EntryBody::Event);
    other.logs[FIRST].add(None, "refused", EntryBody::Event);
    let mut exports = one.export().to_vec();
    exports.push(other.export()[FIRST].clone());
    assert_eq!(one.audit(&exports).report.verdict, Contradiction);
}

#[test]
fn a_miscounted_budget_is_found() {
    let world = LoggedWorld { booked: 0, ..honest() };
    assert_damaged(E10, "1/accounts", || world.audit(&world.export()));
    assert_lie(E10, Incomplete, |world| world.records.charges.clear());
    assert_lie(E10, Contradiction, |world| {
        let set = world.freeze(1, &ALL);
        world.log_step(FIRST, world.describe(StepKind::Promise, &set).with_rho(1));
    });
    // The refund has no charge before it.
    assert_lie(E10, Contradiction, |world| {
        let set = world.freeze(1, &ALL);
        world.log(FIRST, &[StepKind::Tombstone], &set);
    });
}

#[test]
fn accounts_must_have_the_terms_of_the_manifest_and_the_rounds_of_the_log() {
    let world = honest();
    let (job, noise) = (world.manifest.hash(), world.noise());
    for (terms, round) in [
        (NoiseSpec { epsilon: f64::INFINITY, ..noise.clone() }, 0),
        (NoiseSpec { delta: 0.5, ..noise.clone() }, 0),
        (NoiseSpec { multiplier: 80.0, ..noise.clone() }, 0),
        (NoiseSpec { mechanism: Mechanism::Laplace, ..noise.clone() }, 0),
        (noise.clone(), 1),
    ] {
        let charges = BTreeMap::from([(job, JobCharges::in_full(&terms, [round]))]);
        let accounts = BTreeMap::from([(noise.data_set.clone(), charges.clone())]);
        let mut exports = world.export();
        exports[FIRST].insert("accounts".to_owned(), encode(&accounts));
        assert_damaged(E10, "1/accounts", || world.audit(&exports));

        let mut at_bank = world.clone();
        at_bank.records.charges = charges;
        assert_found(E10, Incomplete, || at_bank.verify());
    }
}

#[test]
fn a_restore_is_proved_only_if_it_lost_nothing() {
    let mut world = honest();
    world.logs[FIRST].add(None, "party.removed", EntryBody::Event);
    let (mut lossy, notes) = (world.clone(), world.notes.clone());
    world.logs[FIRST].restore(6);
    assert_eq!(world.verify().findings, []);

    lossy.cosign(3);
    lossy.notes = notes;
    lossy.logs[FIRST].restore(5);
    assert_found(E14, Incomplete, || lossy.verify());

    world = honest();
    world.logs[FIRST].add(Some(world.manifest.hash()), "refused", EntryBody::Stated);
    assert_found(E14, Incomplete, || world.verify());
    assert_eq!(world.verify().logs[FIRST].stated, [[6, 6]]);
}

#[test]
fn a_party_cosigns_neither_a_fork_nor_an_old_checkpoint() {
    let old = honest().logs[FIRST].clone();
    let [mut seen, mut fork] = [old.clone(), old.clone()];
    seen.add(None, "party.removed", EntryBody::Event);
    fork.add(None, "refused", EntryBody::Event);
    let ask = |log: &TestLog, from: u64| {
        let note = log.sign();
        let proof = log.tree().prove_consistency(from, note.checkpoint().size).unwrap();
        let known = KnownLog {
            keys: vec![keys(2).verify_key()],
            last: Some(seen.sign().checkpoint().clone()),
        };
        let request = AddCheckpoint { old: from, proof, note: &note }.to_string();
        cosign(&request, |_| Some(known), (&cosigner_key(10), &keys(10)), 1).map(drop)
    };
    let mut longer = fork.clone();
    longer.add(None, "refused", EntryBody::Event);
    for (log, from, error) in [
        (&fork, 6, CosignError::Forked(Box::new(fork.sign()))),
        (&longer, 6, CosignError::BadProof),
        (&longer, 0, CosignError::OtherSize(6)),
        (&old, 5, CosignError::OtherSize(6)),
    ] {
        assert_eq!(ask(log, from), Err(error));
        assert_eq!(without(E3, || ask(log, from)), Ok(()));
    }
    assert_eq!(ask(&seen, 6), Ok(()));
}

#[test]
fn a_party_finds_a_release_for_another_set_and_a_missing_quorum() {
    let mut world = honest();
    let (released, other) = (world.freeze(0, &ALL), world.freeze(0, &ALL[1..]));
    let (log, manifest, roster) = (&world.logs[FIRST], &world.manifest, world.roster());
    let checkpoint = log.sign().checkpoint().clone();
    let release = ProvedRelease {
        proof: log.prove(4).to_string(),
        opening: hex::encode(world.open(0).signed().body()),
    };
    let mut update =
        LogUpdate { request: String::new(), release: Some(release), cosigned: Vec::new() };
    let check = |result: &ResultRecord| update.check_release(&checkpoint, manifest, result);
    assert_eq!(check(&released), ReleaseCheck::Confirmed(roster.clone()));
    assert_eq!(check(&other), ReleaseCheck::OtherSet);
    assert_eq!(without(E6, || check(&other)), ReleaseCheck::Confirmed(roster.clone()));
    assert_eq!(check(&ResultRecord { round: 1, ..other.clone() }), ReleaseCheck::Unproved);

    let cosigned = |log: &TestLog, own| ProvedCosignature {
        note: log.cosign(own).to_string(),
        proof: Vec::new(),
    };
    let has_quorum = |update: &LogUpdate| update.has_quorum((&checkpoint, 5), manifest, &roster);
    // A repeated cosignature and a stranger's do not count.
    update.cosigned = [10, 11, 11, 20].map(|own| cosigned(log, own)).to_vec();
    assert!(!has_quorum(&update) && without(E1, || has_quorum(&update)));
    update.cosigned.push(cosigned(&edit_history(&world, EDITS[0]), 12));
    assert!(!has_quorum(&update) && without(E3, || has_quorum(&update)));
    update.cosigned.push(cosigned(log, 13));
    assert!(has_quorum(&update));
}

#[test]
fn a_new_origin_must_extend_the_old_one_or_admit_a_gap() {
    let ask = |known: &[CheckpointNote], log: &TestLog, old: u64| {
        let note = log.sign();
        let proof = log.tree().prove_consistency(old, note.checkpoint().size).unwrap();
        let request = AddCheckpoint { old, proof, note: &note }.to_string();
        let pinned = vec![keys(log.seed).verify_key()];
        let find = |origin: &str| KnownLog::recall((&request, origin), known, pinned);
        cosign(&request, find, (&cosigner_key(10), &keys(10)), 1).map(drop)
    };
    let seen = honest().logs[FIRST].clone();
    let (known, mut whole, mut cut) = ([seen.sign()], seen.clone(), seen.clone());
    whole.restore(5);
    cut.restore(4);
    assert_eq!(ask(&known, &whole, 5), Ok(()));
    assert_eq!(ask(&known, &cut, 5), Err(CosignError::BadProof));
    assert_eq!(ask(&known, &cut, 0), Err(CosignError::OtherSize(5)));
    assert_eq!(without(E3, || ask(&known, &cut, 0)), Ok(()));

    // The owner has pinned a new key. The same origin still binds, and another one may continue the old log or start afresh.
    let rekey = |log: &TestLog| TestLog { seed: 9, ..log.clone() };
    assert_eq!(ask(&known, &rekey(&seen), 5), Ok(()));
    assert_eq!(ask(&known, &rekey(&seen), 0), Err(CosignError::OtherSize(5)));
    assert_eq!([ask(&known, &rekey(&whole), 5), ask(&known, &rekey(&cut), 0)], [Ok(()), Ok(())]);

    cut.admit_gap();
    assert_eq!(ask(&known, &cut, 0), Ok(()));
    let known = [seen.sign(), cut.sign()];
    cut.origin = whole.origin;
    assert_eq!(ask(&known, &cut, 6), Err(CosignError::UnknownLog));
}

#[test]
fn a_log_that_admits_a_gap_is_never_proved_as_a_whole() {
    // The bank of the policy saw nothing of what was lost.
    let mut world = honest();
    world.logs[FIRST].admit_gap();
    // Without E1, the missing cosignatures for the job do not matter.
    let checks = without(E1, || world.verify()).findings.into_iter().map(|own| own.check);
    assert_eq!(Vec::from_iter(checks), [E14]);

    world = honest();
    world.logs[AGGREGATOR].admit_gap();
    assert_found(E14, Incomplete, || world.verify());
}

#[test]
fn a_release_without_a_set_and_a_policy_of_one_bank_prove_nothing() {
    assert_lie(E11, Incomplete, |world| {
        world.logs[FIRST].add(Some(world.manifest.hash()), "key.released", EntryBody::Event);
    });
    let world = honest();
    let (usual, tenant) = (world.policy(), Name::new("t").unwrap());
    let mut alone: LogPolicy =
        format_policy((&usual.logs, &usual.seen), &tenant, (&[bank(10)], 0)).parse().unwrap();
    alone.jobs = usual.jobs;
    assert_found(E1, Incomplete, || verify_logs(&world.export(), &alone, "", None));
}

#[test]
fn jobs_without_rounds_of_sums_are_marked_as_unchecked() {
    assert!(!honest().verify().jobs[0].is_unchecked);
    for protocol in [crate::fedv::PROTOCOL_ID, crate::pv4fad::PROTOCOL_ID] {
        let mut world = honest();
        let manifest = Manifest { protocol, ..world.manifest.clone() };
        let job = manifest.hash();
        let package = JobPackage { manifest, approvals: Vec::new() };
        world.evidence.insert(format!("jobs/{job}"), encode(&package));
        let report = verify_logs(&world.export(), &world.policy(), &job.to_string(), None);
        assert!(report.jobs[0].is_unchecked);
    }
}

#[test]
fn the_aggregators_log_does_not_count_for_an_authority_of_the_same_name() {
    let mut world = honest();
    let mut manifest = world.manifest.clone();
    manifest.authorities.truncate(1);
    manifest.authorities[0].name = Name::new("aggregator").unwrap();
    let job = manifest.hash();
    let package = JobPackage { manifest, approvals: Vec::new() };
    world.evidence.insert(format!("jobs/{job}"), encode(&package));
    world.logs[AGGREGATOR].add(Some(job), "job.approved", EntryBody::Event);
    world.cosign(3);
    let report = verify_logs(&world.export(), &world.policy(), &job.to_string(), None);
    assert!(report.findings.iter().any(|finding| finding.check == E14), "{:#?}", report.findings);
}

#[test]
fn the_members_of_a_reused_sum_are_listed_apart() {
    let mut world = honest();
    let set = world.freeze(1, &ALL[..3]);
    let release = EntryBody::Step(world.describe(StepKind::Release, &set));
    world.logs[FIRST].add(Some(Hash([7; 32])), "key.released", release);
    world.log(AGGREGATOR, &[StepKind::Result], &set);
    world.results.push(set.clone());
    world.cosign(3);
    let report = verify_logs(&world.export(), &world.policy(), &set.manifest.to_string(), None);
    assert_eq!((&report.findings, &report.jobs[0].reused_rounds), (&Vec::new(), &vec![1]));
    assert_eq!(report.jobs[0].parties.values().collect::<Vec<_>>(), [&1; 4]);
    assert_eq!(Vec::from_iter(report.jobs[0].reused_parties.clone()), set.members);
}
