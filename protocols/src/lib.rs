//! The protocols of Quorate: pure state machines and the types they exchange.

#![forbid(unsafe_code)]
#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::indexing_slicing))]

pub mod aggregator;
pub mod checks;
pub mod continuity;
mod encoding;
pub mod enrol;
pub mod fedv;
mod horizontal;
pub mod ids;
#[doc(hidden)]
pub mod internal;
pub mod job;
pub mod json;
pub mod machine;
pub mod model;
pub mod payload;
pub mod policy;
mod position;
pub mod pv4fad;
pub mod registry;
pub mod rejection;
pub mod role;
pub mod security_properties;
pub mod stored;
mod test_switches;
pub mod text;
pub mod tlog;
pub mod wire;
pub mod workload;

#[doc(hidden)]
pub use horizontal::sealed;
pub use horizontal::{
    hybrid_alpha, proved_bound, round, secagg_plus as masking, truex as threshold,
};
