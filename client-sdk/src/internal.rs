//! What the program and the Python package share. Only Quorate's own crates may use this module; it can change in any release.

pub use quorate_models::internal::write_beside;

pub use crate::party::own_checks::{
    check_counted, check_scored, decline_job, describe_lost_rows, find_reversed_labels,
};
pub use crate::party::worse_model::{SavedModel, WorseModel, save_model};
