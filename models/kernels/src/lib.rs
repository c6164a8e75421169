//! The loops over rows in which training spends its time. Every build optimises this crate, but not `quorate-models`.
//!
//! A caller compiles a generic or `#[inline]` function again, with its own settings. So no public loop is either.
//! `pulp::with_simd` copies `#[inline(always)]` to its dispatcher, which therefore stays private behind a plain function. Rows with
//! one, two or three words arrive flattened, with their `width`.
//!
//! Only Quorate's own crates may use this crate; it can change in any release.

#![forbid(unsafe_code)]

pub mod column;
pub mod descent;
pub mod histogram;
pub mod linear;
pub mod lookup;
pub mod nibbles;
pub mod rows;
pub mod rules;
pub mod slopes;
pub mod unsorted;
