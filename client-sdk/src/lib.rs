//! The party's side of Quorate.
//!
//! Most programs need what stands here: a [`Party`] connects, joins jobs, and contributes what its
//! [`LocalTraining`] computes, or vectors. The modules are for programs that do more, and for the services.

#![warn(missing_docs, clippy::missing_errors_doc)]

pub mod api;
mod decision;
mod forest_notice;
#[doc(hidden)]
pub mod internal;
pub mod joining;
pub mod keys;
mod known_jobs;
#[doc(hidden)]
pub mod launcher;
pub mod party;
#[doc(hidden)]
pub mod plots;
mod positions;
mod retiring;
pub mod services;
pub mod sketching;
pub mod table_memory;
pub mod trainer;
pub mod vectors;

#[cfg(test)]
use quorate_models::sample_jobs;
pub use quorate_models::{
    learn, numbers, result_file, schema_file, scoring, table, values, vertical,
};
pub use quorate_runtime::{
    accountant, address, backoff, blob, caller, clock, connections, host, identity, invitations,
    machine, pace, ports, service, store, transport,
};

/// Payments whose evidence is split between a payment network and its banks.
pub mod payments {
    pub use quorate_models::payments::*;
    pub use quorate_runtime::kept;
}

pub use api::JobSpec;
pub use party::{Party, PartyConfig, PartyError, PartyEvent};
pub use trainer::{CsvTrainer, LocalTraining};
