//! Opens the party's table, and fits it to a job.

pub(crate) mod data;
pub(crate) mod own_checks;
pub(crate) mod payments;
pub(crate) mod table_check;
pub mod trainer;
pub(crate) mod worse_model;
