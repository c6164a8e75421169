//! What the party needs of this crate. Only Quorate's own crates may use this module; it can change in any release.

use std::io;
use std::path::{Path, PathBuf};

use quorate_protocols::json::Hex32;
use quorate_protocols::workload::Workload;

use crate::learn::LearnError;
use crate::learn::data::Dataset;
pub use crate::learn::scaling_check::find_scaling_fault;
use crate::schema_file::PartySchema;
pub use crate::schema_file::keys::LabelCheck;
pub use crate::table::sketch::{
    LARGE_CHANGE, RowSelection, TableChange, TableSketch, depends_on_order,
};
use crate::table::{Table, meaning, name_key};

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
    let (job, own) = (workload.schema()?, own.adapted());
    let target = own.target.filter(|target| name_key(target) == name_key(&job.target));
    let has_class =
        |class: &String| job.classes.iter().any(|other| meaning(other) == meaning(class));
    if target.is_none()
        || own.classes.is_empty() != workload.real_target().is_some()
        || !own.classes.iter().all(has_class)
    {
        return Some(format!(
            "the job predicts {:?} with the classes {:?}, which are not the target and classes of the party's schema file",
            job.target, job.classes
        ));
    }
    let is_own =
        |name: &str| own.columns.iter().any(|column| name_key(&column.name) == name_key(name));
    let other = job.columns.iter().find(|column| !is_own(&column.name))?;
    Some(format!("the job reads the column {:?}, which the party's schema file lacks", other.name))
}
