//! Runs every role as a process on this machine, for `quorate train` and the demos. Only Quorate's own crates may use it.

pub mod faults;
pub mod fleet;
pub mod job;
pub mod supervisor;
pub mod value_noise;
