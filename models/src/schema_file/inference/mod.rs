//! Infers a schema from a table. [`infer`] chooses each column's kind, and [`identifiers`] finds those to leave out.

mod codes;
mod far_codes;
pub mod identifiers;
pub mod infer;
