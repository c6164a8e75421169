//! A limit at one authority binds every job.

use super::consortium::{BANKS, Consortium};
use super::{SOME_SCHEMES, assert_says};

fn exceed_the_limit_of_each_authority(schemes: &[&str]) {
    for strict in ["auth-1", "auth-2"] {
        let mut all = Consortium::deploy();
        all.restart(strict, "--max-epsilon 3 --any-data-set");
        for scheme in schemes {
            assert_says(&all.count(scheme, &BANKS[..3], None).unwrap_err(), "noise");
            all.count(scheme, &BANKS[..3], Some(2.5)).unwrap();
            assert_says(&all.count(scheme, &BANKS[..3], Some(2.5)).unwrap_err(), "BUDGET_SPENT");
        }
        let training = all.train_payments(2.5).unwrap();
        assert_says(&all.train_payments(2.5).unwrap_err(), "BUDGET_SPENT");
        // A scoring job costs nothing, and needs only the authority with the tally.
        let scoring = all.score_payments(&training).unwrap();
        assert!(!all.world.log("auth-2").contains(&scoring[..12]));
        assert_says(&all.world.log("auth-2"), &training[..12]);
    }
}

#[test]
fn a_limit_at_any_one_authority_binds_threshold_jobs_and_payments() {
    exceed_the_limit_of_each_authority(&SOME_SCHEMES);
}

#[test]
fn of_two_trainings_that_are_approved_together_the_second_gets_no_charge() {
    let mut all = Consortium::deploy();
    all.restart("auth-2", "--max-epsilon 3 --any-data-set");
    let second = all.create(all.write_training(2.5)).unwrap();
    all.train_payments(2.5).unwrap();
    BANKS.iter().for_each(|party| all.join(party, &second, "payments", ""));
    BANKS.iter().for_each(|party| all.world.exits(party));
    assert_eq!(all.show(&second)["outcome"]["code"], "BUDGET_SPENT");
    assert_says(&all.world.log("network"), "authority auth-2 refuses to charge the training");
    assert!(all.score_payments(&second).is_err());
}

mod long {
    #[test]
    fn a_limit_at_any_one_authority_binds_every_scheme_and_payments() {
        super::exceed_the_limit_of_each_authority(&super::super::ALL_SCHEMES);
    }
}
