//! Implements the settings that released versions carry inside other fields.
//!
//! Their bytes must stay, but only this module knows them. Other code gets typed answers. Add no
//! further mark: new rules of trees get an `edition`, and a new exchange gets a `protocol`, so that
//! an earlier version stops instead of computing something else.

pub(crate) mod budget_limit;
pub(crate) mod kept_forest;
mod linear_scoring;
pub(crate) mod note;
mod payments_encoding;
mod sealed_unit;
pub(crate) mod table_version;
mod trees_encoding;
