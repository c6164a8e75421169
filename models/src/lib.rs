//! The machine learning of Quorate: tables, schemas, job files, training, evaluation and scoring.
//!
//! This crate reads and writes files. It has no network, store or executor.

mod cores;
mod draw;
mod error;
mod export;
#[doc(hidden)]
pub mod internal;
pub mod job;
mod judge;
pub mod learn;
mod legacy;
pub mod numbers;
mod packed_model;
pub mod payments;
mod progress;
mod remark;
mod replacing;
pub mod result_file;
mod rows;
#[cfg(any(test, feature = "testkit"))]
#[path = "sample_jobs_tests.rs"]
pub mod sample_jobs;
pub mod schema_file;
mod score;
mod scratch;
pub mod table;
pub mod values;
pub mod vertical;
mod words;

pub use score::scoring;
