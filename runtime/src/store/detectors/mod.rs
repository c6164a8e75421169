//! Detects copies of a store without a peer's help, where [positions](crate::position) cannot.
//!
//! Peers before 0.6.0 keep no position. An authority's peers get its revocations late. And a copy of
//! a shared database may lack nothing, but still shares the original's bucket.

pub(super) mod location;
#[cfg(feature = "shared")]
pub(super) mod marks;
#[cfg(feature = "shared")]
pub(super) mod timeline;
