//! What every role of Quorate needs to run: a durable store, blobs, a privacy budget, an identity and an HTTP client.
//!
//! The state machines of `quorate-protocols` are pure. This crate gives them time, randomness, a disk and a network.

pub mod api;
pub mod bulk;
pub mod clock;
pub mod host;
pub mod identity;
pub mod kept;
pub mod ledger;
pub mod machine;
pub mod pace;
pub mod ports;
pub mod services;
pub mod store;

pub use services::{address, backoff, caller, connections, lines, service, transport};
