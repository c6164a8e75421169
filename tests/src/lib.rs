//! What tests share: the [`testbed`] that runs Quorate, and the servers around it ([`Postgres`], [`Bucket`], [`balance`]).
//!
//! The feature `sim` adds the simulators, which run the real state machines in memory with faults and dishonest roles.

mod balancer;
mod bucket;
#[cfg(feature = "sim")]
pub mod fixtures;
#[cfg(feature = "sim")]
pub mod payments;
mod postgres;
#[cfg(feature = "sim")]
pub mod sim;
pub mod testbed;
mod unchecked;
#[cfg(feature = "sim")]
pub mod vertical;

pub use balancer::balance;
pub use bucket::Bucket;
pub use postgres::{Pooler, Postgres};
pub use unchecked::unchecked;
