//! Drives a job of rounds, in which all parties have the same columns or vectors.
//!
//! [`run`] is the loop. In each round, [`training`] turns the trainer's numbers into a plaintext, [`contribute`] encrypts and
//! uploads it, and [`sums`] checks the result. They share a [`job`].

mod bound;
mod changed_table;
mod contribute;
mod holder;
pub(crate) mod job;
pub(crate) mod outcome;
mod recomputing;
pub(crate) mod repeats;
pub(crate) mod rounds;
pub(crate) mod run;
mod sums;
mod totals;
mod training;
