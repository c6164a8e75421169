//! A deployment of an earlier version gets this one, a service at a time, while a job runs; and its services go back.
//!
//! `make upgrade` builds the earlier program and runs this.

use std::path::Path;

use super::world::{AGGREGATOR, HostWorld, alone, authority, sum};

const ROUNDS: u32 = 1000;
const BANKS: [&str; 3] = ["bank-1", "bank-2", "bank-3"];

/// Waits for three more rounds.
fn rounds_go_on(world: &mut HostWorld, job: &str) {
    let opened = |world: &HostWorld| world.status(job)["opened"].as_u64().unwrap();
    let before = opened(world);
    world.until("further rounds", |world| opened(world) > before + 2);
}

/// Stops a service or a bank and starts it with another program.
fn replace(world: &mut HostWorld, program: &Path, name: &str, job: &str) {
    world.signal(name, "-TERM");
    if BANKS.contains(&name) {
        // Only an earlier version exits with 0 before its job ends.
        world.exits(name);
    } else {
        world.ends(name);
    }
    world.program = program.to_owned();
    match name {
        "agg" => drop(world.serve(name, AGGREGATOR)),
        name if BANKS.contains(&name) => {
            let arguments = format!("party --store {name} --data {name}.csv --job {job}");
            world.start(name, &arguments);
        }
        name => drop(world.serve(name, &authority(name))),
    }
}

/// Runs a job over values from `first` on, and gives services and banks another program meanwhile, in this order.
fn replaced(world: &mut HostWorld, program: &Path, order: &[&str], first: u32) {
    let job = world.create(&sum("goes on", 3, 3, ROUNDS));
    for (value, bank) in (first..).zip(BANKS) {
        world.contribute(bank, &job, value, ROUNDS);
    }
    for name in order {
        rounds_go_on(world, &job);
        replace(world, program, name, &job);
    }
    rounds_go_on(world, &job);
    world.job(&format!("cancel {job}"));
    for bank in BANKS {
        world.kill(bank);
    }
    let opened = u32::try_from(world.status(&job)["opened"].as_u64().unwrap()).unwrap();
    for round in [0, opened - 1] {
        let result = world.job(&format!("result {job} --round {round}"));
        assert!(
            result.contains(&format!("sum: [{},30,{}]", 3 * first + 3, 3 * round)),
            "{round}: {result}"
        );
    }
}

#[test]
#[ignore = "needs an earlier program: make upgrade"]
fn a_job_goes_on_while_all_get_another_version() {
    let earlier = std::env::var_os("QUORATE_EARLIER").expect("`make upgrade` sets QUORATE_EARLIER");
    alone("upgrading::a_job_goes_on_while_all_get_another_version", |mut world| {
        let newer = std::mem::replace(&mut world.program, earlier.into());
        world.deploy();
        BANKS.iter().for_each(|bank| world.admit(bank, ""));
        let earlier = world.program.clone();
        let up = ["auth-1", "auth-2", "agg", "bank-1", "bank-2", "bank-3"];
        replaced(&mut world, &newer, &up, 1);
        // Services go back between jobs, and newer banks work with them.
        for name in ["agg", "auth-2", "auth-1"] {
            replace(&mut world, &earlier, name, "");
        }
        world.program = newer;
        // What one exact sum holds enters no other.
        replaced(&mut world, &earlier, &[], 11);
    });
}
