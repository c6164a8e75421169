//! The services of Quorate and what its binary prints.

pub mod access;
pub mod aggregator;
pub mod audit_log;
pub mod authority;
pub mod commands;
pub mod driver;
#[cfg(feature = "backup")]
mod encrypted;
#[cfg(not(feature = "backup"))]
#[path = "no_encrypted.rs"]
mod encrypted;
pub mod http;
mod openapi;
mod rejection_throttle;
mod retention;
mod routes;
mod tls_dates;
#[cfg(feature = "otlp")]
mod traces;
#[cfg(not(feature = "otlp"))]
#[path = "no_traces.rs"]
mod traces;

// Their places in the released version.
pub use quorate_demo as demo;
pub use quorate_demo::{bench, report};

// The names in released versions.
#[doc(hidden)]
pub use self::audit_log as facts;
