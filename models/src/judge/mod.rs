//! Runs a bank's checks on its own rows, and sends nothing.
//!
//! [`compare`] and `choice` measure what a joint model gains, `adapt` adapts it to the bank, and `month` checks a monthly
//! export.

pub(crate) mod adapt;
pub(crate) mod choice;
pub mod compare;
pub(crate) mod month;
