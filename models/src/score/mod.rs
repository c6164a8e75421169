//! Applies a finished model to a table.
//!
//! `scored_table` is the entry. It reads rows with [`scoring`], judges them with `input_check`, and chooses alerts with
//! [`threshold`].

pub(crate) mod input_check;
pub(crate) mod misreading;
pub(crate) mod scored_table;
pub mod scoring;
pub mod threshold;
