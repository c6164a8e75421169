//! Implements the settings that released versions carry inside other fields of a job.
//!
//! Their bytes must stay, but only this module knows them. Other code gets typed answers.

pub(crate) mod carried;
pub(crate) mod request;
pub(crate) mod validation;
