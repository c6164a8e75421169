//! Has a learner for each workload, and the model file.
//!
//! A [`learner`] turns a party's rows into its contribution to a round. [`boost`] has the trees, [`train`] the linear models and
//! networks, and [`counts`] ID3 and naive Bayes. [`model_file`] and [`model_document`] hold the result.
//!
//! Every real-number operation is one of +, -, x, / and the square root, in an order fixed by the
//! data, or an exponential or logarithm of one pure-Rust library. So the same rows, model state,
//! seed and round give the same update on every machine and at every optimisation level, which is
//! what lets [`plaintext_reference::replay`] check a whole training run without reading an update.

pub mod absence;
pub(crate) mod adaptation;
pub mod audit;
pub mod boost;
pub mod continued;
pub mod counts;
mod error_table;
pub mod evaluate;
pub mod held_out;
pub mod learner;
pub mod local_trees;
pub mod metrics;
pub mod model_document;
pub mod model_file;
pub mod plaintext_reference;
pub mod portfolio;
pub(crate) mod presets;
mod private_validation;
pub mod reasons;
pub mod row_limit;
pub(crate) mod shard_answers;
pub mod stats;
pub mod sweep;
pub mod train;
pub mod tune;

/// Declares the module of each workload whose line in the list asks for it.
macro_rules! declare_modules {
    ($(
        $variant:ident($spec:ty) is $kind:ident, $input:ident
        $(in $key:ident($table:ty))? $(mod $module:ident($module_table:ty))?;
    )*) => {
        $($(pub mod $module;)?)*
    };
}

quorate_protocols::list_workloads!(declare_modules);

#[cfg(test)]
mod noise_tests;
#[cfg(test)]
mod odd_table_tests;
#[cfg(test)]
mod tests;

pub use crate::error::LearnError;
pub use train::{features, model, newton, pooled, steps};

/// Reports how far long work has come.
pub mod progress {
    pub use crate::progress::*;
}
