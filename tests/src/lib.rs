//! What tests share: the [`testbed`] that runs Quorate, and the servers around it ([`Postgres`], [`Bucket`], [`balance`]).

mod balancer;
mod bucket;
mod postgres;
pub mod testbed;
mod unchecked;

pub use balancer::balance;
pub use bucket::Bucket;
pub use postgres::{Pooler, Postgres};
pub use unchecked::{find_outside_data, unchecked};
