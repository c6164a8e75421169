//! What the party needs of this crate. Only Quorate's own crates may use this module; it can change in any release.

use std::io;
use std::path::{Path, PathBuf};

use quorate_protocols::json::Hex32;
use quorate_protocols::workload::{Column, Schema, Workload};

pub use crate::job::draft::JobDraft;
pub use crate::job::resolve::Services;
pub use crate::job::resolved::Job;
pub use crate::job::trees_draft::TreesDraft;
use crate::learn::LearnError;
pub use crate::learn::blocks::RowBlocks;
pub use crate::learn::compare::make_small_trees;
use crate::learn::data::{Dataset, UnusableValues};
pub use crate::learn::evaluate::slice_doubts::list_slice_doubts;
pub use crate::learn::fit::{FittedBlocks, check_sharded};
pub use crate::learn::learner::contribute_blocks;
pub use crate::learn::scaling_check::find_scaling_fault;
pub use crate::learn::shard_answers::answer_request;
use crate::learn::table_read::TableRead;
pub use crate::legacy::request::{to_request, to_sparse_request};
pub use crate::payments::reader::{read_fit_accounts, read_fit_payments};
pub use crate::remark::{
    InferenceReport, OmissionCause, OmittedColumn, Remark, RemarkKind, RemarkLevel,
};
use crate::schema_file::SchemaDocument;
use crate::schema_file::agreement::FEW_LEVELS;
pub use crate::schema_file::agreement::{JoinedSchemas, join_schema_files};
pub use crate::schema_file::describe::infer_schema_file;
pub use crate::schema_file::keys::LabelCheck;
use crate::scoring::MOST_LOST;
use crate::table::Table;
#[cfg(feature = "arrow")]
pub use crate::table::batches::wrap_batches;
pub use crate::table::folder::list_table_files;
pub use crate::table::shards::{AnswerVisitor, ShardRunner, wrap_shards};
pub use crate::table::sketch::{
    LARGE_CHANGE, RowSelection, TableChange, TableSketch, depends_on_order,
};

/// Implements [`Table::warn_of_local_times`].
#[must_use]
pub fn doubt_local_times(table: &Table, columns: &[Column]) -> Vec<Remark> {
    table.doubt_local_times(columns)
}

/// Returns every row of `table` as a job of `workload` reads it. Rows without a label do not [count](Dataset::is_counted).
///
/// # Errors
/// [`LearnError::Data`] when a column is absent, [`LearnError::State`] when the job takes no table.
pub fn read_all_rows(table: &Table, workload: &Workload) -> Result<Dataset, LearnError> {
    TableRead::new(table, workload)?.rows.gather(1)
}

/// Writes the result of a job without replacing `file`, and returns where it is: in `file` if there is no such file yet, and
/// otherwise beside it, with the beginning of the job's id in its name.
///
/// # Errors
/// When the file cannot be written.
pub fn write_beside(file: &Path, job: Hex32, content: &[u8]) -> io::Result<PathBuf> {
    crate::result_file::write_beside(file, job, content)
}

/// Returns how a job's schema goes beyond a party's own schema file, in a way that could aim a training at one row.
#[must_use]
pub fn find_aimed_schema(own: &SchemaDocument, workload: &Workload) -> Option<String> {
    own.find_aim(workload)
}

/// Returns whether a column has lost so many values that its units or spellings are probably wrong.
#[must_use]
pub fn is_mostly_lost(schema: Option<&Schema>, loss: &UnusableValues) -> bool {
    // A category with many levels, such as merchants, may have most of its rows in rare ones.
    let levels = schema.and_then(|schema| schema.category(&loss.column));
    let has_long_tail = levels.is_some_and(|(_, levels)| levels.len() > FEW_LEVELS);
    loss.share() > if has_long_tail { 0.95 } else { MOST_LOST }
}
