//! The protocols of Quorate: pure state machines and the types they exchange.

#![forbid(unsafe_code)]
#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::indexing_slicing))]

pub mod aggregator;
pub mod checks;
pub mod continuity;
pub mod enrol;
pub mod fedv;
pub mod hybrid_alpha;
pub mod ids;
#[doc(hidden)]
pub mod internal;
pub mod job;
pub mod json;
mod legacy;
pub mod machine;
pub mod masking;
pub mod model;
pub mod payload;
pub mod policy;
mod position;
pub mod proved_bound;
pub mod pv4fad;
pub mod registry;
pub mod rejection;
pub mod role;
pub mod round;
#[doc(hidden)]
pub mod sealed;
pub mod security_properties;
pub mod stored;
mod test_switches;
pub mod text;
pub mod threshold;
pub mod tlog;
pub mod wire;
pub mod workload;

// The names in released versions.
#[doc(hidden)]
pub use self::{rejection as refusal, security_properties as card};
