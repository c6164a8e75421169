//! Every named check is switched off in turn, and the attack that it stops must then be noticed: a
//! check whose loss no suite sees is not tested. One test only, because the switch is the
//! process's.

use std::panic::catch_unwind;

use quorate_protocols::checks::{Check, disable};
use quorate_tests::sim::{bound, masked, scenario, sealed, sweep};

#[test]
fn no_check_can_be_removed_unnoticed() {
    disable(None);
    assert_eq!(sweep(0..20, 2).failures.len(), 0, "the simulation fails with all checks on");
    let mut survivors = Vec::new();
    let attacks = || scenario::SCENARIOS.iter().chain(&bound::CHECKS).chain(&sealed::CHECKS);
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
    for (check, attack) in quorate_tests::vertical::trees::attacks::ATTACKS {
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
