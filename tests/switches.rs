//! Turns the test switches on. Only test programs include this file, so no other program reads their variables.

use quorate_protocols::internal::{
    allow_any_job, allow_weak_parameters, disable_check, seed_noise_from,
};

/// Obeys `QUORATE_NOISE_SEED`, `QUORATE_ANY_JOB` and `QUORATE_MUTANT`, and allows weak parameters.
pub(crate) extern "C" fn obey() {
    // A Python test changes the seed between two jobs.
    seed_noise_from(|| std::env::var("QUORATE_NOISE_SEED").ok());
    if let Ok(name) = std::env::var("QUORATE_MUTANT") {
        disable_check(&name);
    }
    if std::env::var("QUORATE_ANY_JOB").is_ok_and(|value| value == "1") {
        allow_any_job();
    }
    allow_weak_parameters();
}

/// The harness writes the `main` of tests, so the loader calls [`obey`] before it.
#[cfg(test)]
#[used]
#[unsafe(link_section = ".init_array")]
static BEFORE_ALL_TESTS: extern "C" fn() = obey;
