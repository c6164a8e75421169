//! Proofs of a bound, queries and answers: no bytes make a receiver panic.
#![no_main]
use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| quorate_simulation::sim::bound::read_bytes(data));
