//! Keeps a party's model file if a new model is clearly worse on the party's own rows.
//!
//! # Security
//! Nothing is sent, and the work is the same for both verdicts, because others can see when the party asks for its next job.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use quorate_models::internal::{find_regression, write_beside};

use crate::learn::model_file::ModelFile;
use crate::result_file::write_result;
use crate::rows::data::Dataset;
use crate::table::Table;

/// The error for a model that did not replace a better one.
#[derive(Debug, thiserror::Error)]
#[error(
    "{cause}. {file} is unchanged, and the new model is in {place}. Correct the fault, and train again with new rows or \
     with the consent of the party that corrects its table (--seen-alone), which lets the others learn the changed \
     rows. To use the model anyway, move {place} to {file}"
)]
pub struct WorseModel {
    file: String,
    place: String,
    cause: String,
}

/// What [`save_model`] did.
#[derive(Debug)]
#[non_exhaustive]
pub struct SavedModel {
    /// The file that holds the new model.
    pub place: PathBuf,
    /// The error to end with, if the file was kept because its model is better.
    pub worse: Option<WorseModel>,
    /// Why a model was replaced without a comparison.
    pub warning: Option<String>,
}

/// Writes `content`, the document of `new`, to `file`. If the model in `file` is clearly better on the `table` of `party`, the
/// document goes beside it.
///
/// # Errors
/// When a file cannot be written, or a column of the table can no longer be decoded.
pub fn save_model(
    file: &Path,
    (new, content): (&ModelFile, &[u8]),
    table: Option<&Table>,
    party: &str,
) -> anyhow::Result<SavedModel> {
    let shown = file.display();
    let written =
        |place: std::io::Result<_>| place.with_context(|| format!("cannot write {shown}"));
    let is_model = |model: &ModelFile| model.scores(&Dataset::empty()).is_ok();
    // Reading a device, such as standard output, may never end.
    let old = (file.is_file() && table.is_some()).then(|| ModelFile::read(file).ok()).flatten();
    let mut warning = None;
    let old = old.filter(|old| old.job != new.job && is_model(old) && is_model(new));
    if let Some((old, table)) = old.zip(table) {
        let regression = find_regression(table, [&old, new], party);
        if let Err(error) = table.check_decoding() {
            let place: PathBuf = written(write_beside(file, new.job, content))?;
            anyhow::bail!(
                "the new model is in {}, because it cannot be compared with {shown}: {error}",
                place.display()
            );
        }
        match regression {
            Ok(None) => {}
            Ok(Some(cause)) => {
                let place = written(write_beside(file, new.job, content))?;
                let (file, beside) = (shown.to_string(), place.display().to_string());
                let worse = Some(WorseModel { file, place: beside, cause });
                return Ok(SavedModel { place, worse, warning });
            }
            Err(why) => warning = Some(format!("{shown} is replaced without a comparison: {why}")),
        }
    }
    Ok(SavedModel { place: written(write_result(file, new.job, content))?, worse: None, warning })
}
