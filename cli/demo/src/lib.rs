//! What `quorate` shows and measures on one machine: each protocol between real processes, checked against
//! the same in the clear, the reports of those runs, and benches.

pub mod attacks;
pub mod bench;
pub mod command;
pub mod data;
mod folder;
mod harness;
pub mod payments;
pub mod report;
pub mod rounds;
pub mod staged;
pub mod threshold;
pub mod vertical;
mod watch;

pub use quorate_client::table::args as table_args;
pub use rounds::{DemoModel, RoundsOptions, TOLERANCE, plain, run};
