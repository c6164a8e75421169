//! Infers a schema from a table.
//!
//! `request` is the entrance. [`infer`] chooses each column's kind from the rows, and [`identifiers`] finds the columns to leave
//! out. With noise, `noisy` counts the rows in a `histogram` for each column, `kept_cells` describes the columns by these, and
//! `review` tells the owner how that differs from the rows.

mod codes;
mod far_codes;
mod histogram;
pub mod identifiers;
pub mod infer;
mod kept_cells;
mod noisy;
#[cfg(test)]
mod noisy_tests;
pub(crate) mod request;
mod review;
