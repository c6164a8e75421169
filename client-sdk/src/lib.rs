//! The party's side of Quorate.
//!
//! Most programs need what stands here: a [`Party`] connects, joins jobs, and contributes what its
//! [`LocalTraining`] computes, or vectors.

#![warn(missing_docs, clippy::missing_errors_doc)]

pub mod api;
mod erasure;
mod error;
mod event;
mod horizontal;
mod input;
#[doc(hidden)]
pub mod internal;
mod log_throttle;
pub mod party;
pub mod payments;
mod peers;
mod policy;
mod records;
#[doc(hidden)]
pub mod sketching;
#[doc(hidden)]
pub mod vectors;
mod vertical;
mod work;

#[cfg(test)]
use quorate_models::sample_jobs;
#[doc(hidden)]
pub use quorate_models::{
    export, judge, learn, numbers, result_file, rows, schema_file, score, table, values,
};
pub use quorate_runtime::transport;
#[doc(hidden)]
pub use quorate_runtime::{
    accountant, address, backoff, blob, caller, clock, connections, host, identity, invitations,
    machine, pace, ports, service, store,
};

pub use api::JobSpec;
pub use input::trainer;
pub use party::{Party, PartyConfig, PartyError, PartyEvent};
#[doc(hidden)]
pub use peers::{joining, keys};
pub use policy::decision::PolicyChange;
#[doc(hidden)]
pub use policy::table_memory;
pub use quorate_protocols::job::{Manifest, Protection};
pub use quorate_protocols::model::ModelState;
pub use trainer::LocalTraining;
