//! Requests, answers and results of a sealed search: no bytes make a receiver panic.
#![no_main]
use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| quorate_simulation::sim::sealed::read_bytes(data));
