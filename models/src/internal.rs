//! What the party needs of this crate. Only Quorate's own crates may use this module; it can change in any release.

use std::io;
use std::path::{Path, PathBuf};

use quorate_protocols::json::Hex32;
use quorate_protocols::workload::{Column, Workload};

use crate::learn::LearnError;
pub use crate::learn::compare::make_small_trees;
use crate::learn::data::Dataset;
pub use crate::learn::scaling_check::find_scaling_fault;
use crate::schema_file::PartySchema;
pub use crate::schema_file::keys::LabelCheck;
pub use crate::table::sketch::{
    LARGE_CHANGE, RowSelection, TableChange, TableSketch, depends_on_order,
};
use crate::table::{Table, name_key};

/// Returns every row of `table` as a job of `workload` reads it. Rows without a label do not [count](Dataset::is_counted).
///
/// # Errors
/// [`LearnError::Data`] when a column is absent, [`LearnError::State`] when the job takes no table.
pub fn read_all_rows(table: &Table, workload: &Workload) -> Result<Dataset, LearnError> {
    Ok(Dataset::read_all(table, workload)?.rows)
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
pub fn find_aimed_schema(own: &PartySchema, workload: &Workload) -> Option<String> {
    let job = workload.schema()?;
    if !RowSelection::of_own(own).is_some_and(|own| RowSelection::of(workload).covers(&own)) {
        return Some(format!(
            "the job predicts {:?} with the classes {:?}, which are not the target and classes of the party's schema file",
            job.target, job.classes
        ));
    }
    // Levels such as `10..20` would cut a numeric column wherever the creator wants, and each further spelling would cut it again.
    let has_levels = |column: &Column| !column.kind.levels().is_empty();
    let mut unused = own.adapted().columns;
    let is_other = |column: &&Column| {
        let at = unused.iter().position(|own| name_key(&own.name) == name_key(&column.name));
        at.map(|at| unused.swap_remove(at))
            .is_none_or(|own| has_levels(column) && !has_levels(&own))
    };
    let other = job.columns.iter().find(is_other)?;
    Some(format!(
        "the job reads the column {:?} twice, or not as the party's schema file does",
        other.name
    ))
}
