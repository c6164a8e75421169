//! Every named check is switched off in turn, and the attack that it stops must then be noticed: a
//! check whose loss no suite sees is not tested. The tests take turns, because the switch is the
//! process's.

mod model;

use std::panic::catch_unwind;
use std::sync::{Mutex, MutexGuard, PoisonError};

use quorate_protocols::checks::{Check, LaterCheck, disable};
use quorate_simulation::sim::{
    bound, masked, scenario, sealed, several_authorities, sweep, totals,
};

use model::{Bound, Invariant, search};

const INVARIANTS: [Invariant; 3] =
    [Invariant::OpeningPerRound, Invariant::PlaintextPerPad, Invariant::LiveLabelPerParty];
const TWO_ROSTERS: Bound = Bound { rosters: &[&[0, 1, 2], &[0, 1]], defers_every_write: false };

/// Waits for the switch, and turns all checks on.
fn take_switch() -> MutexGuard<'static, ()> {
    static SWITCH: Mutex<()> = Mutex::new(());
    let guard = SWITCH.lock().unwrap_or_else(PoisonError::into_inner);
    disable(None);
    guard
}

/// Checks that the real machines break no invariant, and that the specification has the number of states.
fn search_real_machines(bound: Bound, opened_sets: usize) {
    let _switch = take_switch();
    let visited = search(bound, &INVARIANTS).unwrap();
    let page =
        std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/spec/pad.md"));
    let is_stated = page.unwrap().replace(',', "").contains(&format!("| {} |", visited.states));
    assert_eq!((is_stated, visited.opened_sets), (true, opened_sets), "{visited:?}");
}

#[test]
fn the_model_finds_nothing_with_two_rosters() {
    search_real_machines(TWO_ROSTERS, 18);
}

#[test]
#[ignore = "takes a minute; `make soak` runs it"]
fn the_model_finds_nothing_with_all_rosters() {
    let bound = Bound { rosters: &[&[0, 1, 2], &[0, 1], &[0, 2], &[1, 2]], ..TWO_ROSTERS };
    search_real_machines(bound, 24);
}

#[test]
fn the_model_finds_the_mutants() {
    let _switch = take_switch();
    let one_roster = Bound { rosters: &[&[0, 1, 2]], ..TWO_ROSTERS };
    for (check, bound, invariant, messages) in [
        (Check::OneOpening, one_roster, Invariant::OpeningPerRound, 9),
        (Check::Tombstones, one_roster, Invariant::LiveLabelPerParty, 2),
        (Check::LabelOnce, TWO_ROSTERS, Invariant::LiveLabelPerParty, 2),
    ] {
        disable(Some(check));
        let (broken, trace) = search(bound, &INVARIANTS).unwrap_err();
        assert_eq!((broken, trace.len()), (invariant, messages), "{check:?}: {trace:#?}");
    }
}

#[test]
fn the_model_finds_a_host_that_sends_before_it_writes() {
    let _switch = take_switch();
    let bound = Bound { defers_every_write: true, ..TWO_ROSTERS };
    let (_, trace) = search(bound, &[Invariant::PlaintextPerPad]).unwrap_err();
    assert_eq!(trace.len(), 2, "{trace:#?}");
}

#[test]
fn no_check_can_be_removed_unnoticed() {
    let _switch = take_switch();
    assert_eq!(sweep(0..20, 2).failures.len(), 0, "the simulation fails with all checks on");
    let mut survivors = Vec::new();
    let lists = [&scenario::SCENARIOS[..], &bound::CHECKS, &sealed::CHECKS, &totals::CHECKS];
    let attacks = || lists.into_iter().flatten();
    let named = |check: &Check| attacks().any(|(stopped, _)| stopped == check);
    assert!(Check::ALL.iter().all(named), "an attack per check");
    for &(check, attack) in attacks().chain(&masked::CHECKS) {
        disable(None);
        assert_eq!(attack(), Ok(()), "{check:?}: the attack succeeds with all checks on");
        disable(Some(check));
        match catch_unwind(attack) {
            Ok(Err(seen)) => println!("{check:?} killed: {seen}"),
            Ok(Ok(())) => survivors.push(check),
            Err(_) => panic!("{check:?}: the attack's script broke instead of noticing"),
        }
        disable(None);
        assert_eq!(attack(), Ok(()), "{check:?}: the check did not come back");
    }
    assert!(survivors.is_empty(), "nothing notices the loss of {survivors:?}");
    let later = Vec::from_iter(sealed::LATER_CHECKS.into_iter().chain(several_authorities::CHECKS));
    let mut simulated = LaterCheck::ALL.to_vec();
    // The tests of standbys find this mutant.
    simulated.retain(|check| *check != LaterCheck::AcknowledgedCommit);
    assert_eq!(Vec::from_iter(later.iter().map(|(check, _)| *check)), simulated);
    for (check, attack) in later {
        assert_eq!(attack(), Ok(()), "{check:?}: the attack succeeds with all checks on");
        check.disable();
        let seen = attack();
        disable(None);
        assert!(seen.is_err(), "nothing notices the loss of {check:?}");
    }
    for (check, attack) in quorate_simulation::vertical::trees::attacks::ATTACKS {
        disable(Some(check));
        let seen = attack();
        disable(None);
        assert!(seen.is_err(), "{check:?}: no attack on trees over columns notices its loss");
    }
    // Whole jobs in which stores are copied back show the second sum as well. One seed after another, because the loss
    // also leaves jobs without an end, and a sweep stops at whatever breaks first.
    for check in [Check::Witness, Check::KeyEpoch] {
        disable(Some(check));
        let seen = (0..400).find(|&seed| {
            let failures = sweep(seed..seed + 1, 1).failures;
            failures.iter().flat_map(|failure| &failure.violations).any(|why| why.contains("twice"))
        });
        disable(None);
        let seed = seen.unwrap_or_else(|| panic!("{check:?}: no seed opens a round twice"));
        println!("{check:?} killed by seed {seed}");
    }
}
