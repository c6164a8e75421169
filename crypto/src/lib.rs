//! The cryptography of Quorate: pure functions and types, no input or output, no clock.
//!
//! A *sum scheme* lets `n` parties each hide a vector of `d` ring words so that only the sum over an
//! agreed set of parties can be opened. [`sum`] holds the trait every scheme implements,
//! [`schemes`] the registry.

#![forbid(unsafe_code)]
#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::indexing_slicing))]

#[doc(hidden)]
pub mod baseline;
#[doc(hidden)]
pub mod bound;
#[doc(hidden)]
pub mod dlog;
#[doc(hidden)]
pub mod dp;
pub mod fe;
#[doc(hidden)]
pub mod fixed;
#[doc(hidden)]
pub mod kem;
pub mod keys;
#[doc(hidden)]
pub mod masking;
pub mod merkle;
#[doc(hidden)]
pub mod psi;
pub mod schemes;
#[doc(hidden)]
pub mod search;
pub mod secret;
pub mod sum;
#[doc(hidden)]
pub mod tag;
pub mod threshold;

#[cfg(any(test, feature = "testkit"))]
pub mod conformance;
