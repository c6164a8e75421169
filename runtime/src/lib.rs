//! What every role of Quorate needs to run: a durable store, blobs, a privacy budget, an identity and an HTTP client.
//!
//! The state machines of `quorate-protocols` are pure. This crate gives them time, randomness, a disk and a network.

pub mod accountant;
pub mod api;
pub mod blob;
pub mod clock;
mod forests;
pub mod host;
pub mod identity;
#[doc(hidden)]
pub mod internal;
pub mod kept;
mod leaf;
pub mod machine;
pub mod pace;
pub mod ports;
mod position;
pub mod services;
pub mod store;

pub use services::{address, backoff, caller, connections, invitations, service, transport};
