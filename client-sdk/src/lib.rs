//! The party's side of Quorate.
//!
//! Most programs need what stands here: a [`Party`] connects, joins jobs, and contributes what its
//! [`LocalTraining`] computes, or vectors.

#![warn(missing_docs, clippy::missing_errors_doc)]

pub mod api;
mod decision;
mod forest_notice;
#[doc(hidden)]
pub mod internal;
#[doc(hidden)]
pub mod joining;
#[doc(hidden)]
pub mod keys;
mod known_jobs;
#[doc(hidden)]
pub mod launcher;
pub mod party;
#[doc(hidden)]
pub mod plots;
mod positions;
mod retiring;
#[doc(hidden)]
pub mod services;
#[doc(hidden)]
pub mod sketching;
#[doc(hidden)]
pub mod table_memory;
pub mod trainer;
#[doc(hidden)]
pub mod vectors;

#[cfg(test)]
use quorate_models::sample_jobs;
#[doc(hidden)]
pub use quorate_models::{
    learn, numbers, result_file, schema_file, scoring, table, values, vertical,
};
pub use quorate_runtime::transport;
#[doc(hidden)]
pub use quorate_runtime::{
    accountant, address, backoff, blob, caller, clock, connections, host, identity, invitations,
    machine, pace, ports, service, store,
};

/// Payments whose evidence is split between a payment network and its banks.
#[doc(hidden)]
pub mod payments {
    pub use quorate_models::payments::*;
    pub use quorate_runtime::kept;
}

pub use api::JobSpec;
pub use decision::PolicyChange;
pub use party::{Party, PartyConfig, PartyError, PartyEvent};
pub use quorate_protocols::job::{Manifest, Protection};
pub use quorate_protocols::model::ModelState;
pub use trainer::{CsvTrainer, LocalTraining};
