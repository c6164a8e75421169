//! Opens the party's table, and fits it to a job.
//!
//! | step | file |
//! |---|---|
//! | The owner's names, formats, units and months are applied | [`source`] |
//! | The table is checked, before and after the party enters | [`checks`] lists the checks, and [`reader`] runs those of a job |
//! | Its rows are read once | [`job_table`]; for other kinds of jobs, [`columns`] and [`payments`] |
//! | The file becomes each round's vector | [`table_trainer`] or [`vector_file`], behind the trait in [`trainer`] |
//! | The final model is judged on the same rows | [`judging`], [`worse_model`] |

pub(crate) mod checks;
mod columns;
pub(crate) mod data;
pub(crate) mod job_table;
pub(crate) mod judging;
pub(crate) mod payments;
pub(crate) mod reader;
mod roles;
#[cfg(test)]
mod rows_tests;
pub(crate) mod source;
mod table_trainer;
pub mod trainer;
mod vector_file;
pub(crate) mod worse_model;
