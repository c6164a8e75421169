//! Implements the settings that released versions carry inside other fields of a job.
//!
//! Their bytes must stay, but only this module knows them. Other code gets typed answers.

pub(crate) mod validation;
