//! The machine learning of Quorate: tables, schemas, job files, training, evaluation and scoring.
//!
//! This crate reads and writes files. It has no network, store or executor. A table passes through its folders in this order:
//!
//! | folder | job |
//! |---|---|
//! | `table` | reads files into columns |
//! | `rows` | reads a table as one job sees it |
//! | `schema_file` | infers and merges schemas |
//! | `export` | writes ONNX, PMML and SQL |
//! | `learn` | has a learner for each workload, and the model file |
//! | `score` | applies a finished model |
//! | `judge` | runs a bank's checks on its own rows, and adapts a joint model to them |
//!
//! No folder imports from a later one. `job` reads job files, and `vertical` and `payments` have the models of FedV and PV4FAD.

mod cores;
mod draw;
mod encoding;
mod error;
pub mod export;
#[doc(hidden)]
pub mod internal;
mod invented_banks;
pub mod job;
pub mod judge;
pub mod learn;
pub mod numbers;
mod packed_model;
pub mod payments;
mod progress;
mod remark;
mod replacing;
pub mod result_file;
pub mod rows;
#[cfg(any(test, feature = "testkit"))]
#[path = "sample_jobs_tests.rs"]
pub mod sample_jobs;
pub mod schema_file;
pub mod score;
mod scratch;
pub mod table;
pub mod values;
pub mod vertical;
mod words;
