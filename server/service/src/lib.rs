//! What the aggregator and the key authority share: HTTP, access control, the audit log, the driver of state machines, retention
//! and OpenAPI.
//!
//! Only Quorate's own crates may use this crate; it can change in any release. `quorate-server` re-exports what is released.

pub mod access;
pub mod audit_log;
pub mod commands;
pub mod driver;
mod encoding;
pub mod http;
pub mod openapi;
pub mod records;
mod rejection_throttle;
pub mod retention;
pub mod routes;
pub mod tls_dates;
#[cfg(feature = "otlp")]
pub mod traces;
#[cfg(not(feature = "otlp"))]
#[path = "no_traces.rs"]
pub mod traces;
