//! Files of results: replaced as a whole, and never a model by something that is none.

use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use quorate_protocols::json::Hex32;
use serde_json::Value;

use crate::learn::data::Dataset;
use crate::learn::model_file::ModelFile;

/// What a file of a result is good for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ResultKind {
    /// It scores rows.
    Model,
    /// It is one party's part of a vertical model.
    PartOfModel,
    /// It is for people to read.
    Figures,
}

impl ResultKind {
    fn of(content: &[u8]) -> Self {
        if serde_json::from_slice::<ModelFile>(content)
            .is_ok_and(|file| file.scores(&Dataset::empty()).is_ok())
        {
            return Self::Model;
        }
        let keys: Value = serde_json::from_slice(content).unwrap_or_default();
        let is_part = keys.get("party").is_some() && keys.get("features").is_some();
        if is_part { Self::PartOfModel } else { Self::Figures }
    }
}

/// Writes the result of a job to `file`, and returns where it is. If `file` holds a model and the result is of another kind, the
/// result goes to a file beside the model that has the beginning of the job's id in its name.
///
/// # Errors
/// When the file cannot be written.
pub fn write_result(file: &Path, job: Hex32, content: &[u8]) -> io::Result<PathBuf> {
    let before = match fs::metadata(file) {
        Ok(known) if known.is_file() => ResultKind::of(&fs::read(file)?),
        _ => ResultKind::Figures,
    };
    if before != ResultKind::Figures && before != ResultKind::of(content) {
        return write_beside(file, job, content);
    }
    replace_file(file, content)?;
    Ok(file.to_owned())
}

pub(crate) fn write_beside(file: &Path, job: Hex32, content: &[u8]) -> io::Result<PathBuf> {
    let mut place = file.to_owned();
    if file.is_file() {
        let id: String = job.to_string().chars().take(8).collect();
        let mut name = file.file_stem().unwrap_or_default().to_owned();
        name.push(format!("-{id}"));
        if let Some(extension) = file.extension() {
            name.push(".");
            name.push(extension);
        }
        place.set_file_name(name);
    }
    replace_file(&place, content)?;
    Ok(place)
}

/// Writes a file so that others see either the old content or the new one.
///
/// # Errors
/// When the file cannot be written.
pub fn replace_file(file: &Path, content: &[u8]) -> io::Result<()> {
    // Of a link the file behind it is replaced.
    let file = &fs::canonicalize(file).unwrap_or_else(|_| file.to_owned());
    let before = fs::metadata(file).ok();
    if before.as_ref().is_some_and(|before| !before.is_file()) {
        return fs::write(file, content);
    }
    let mut random = [0; 8];
    getrandom::fill(&mut random).map_err(io::Error::other)?;
    let mut name = file.file_name().unwrap_or_default().to_owned();
    name.push(format!(".{}.part", hex::encode(random)));
    let new = file.with_file_name(name);
    let written = fs::File::create_new(&new).and_then(|mut to| {
        if let Some(before) = &before {
            to.set_permissions(before.permissions())?;
        }
        to.write_all(content)?;
        to.sync_all()
    });
    let replaced = written.and_then(|()| fs::rename(&new, file));
    if replaced.is_err() {
        drop(fs::remove_file(&new));
    }
    match (replaced, before) {
        // A folder may take no new file, and a file that is mounted by itself cannot be replaced.
        (Err(error), Some(_)) if is_about_folder(&error) => fs::write(file, content),
        (replaced, _) => replaced,
    }
}

fn is_about_folder(error: &io::Error) -> bool {
    use io::ErrorKind::{PermissionDenied, ReadOnlyFilesystem, ResourceBusy};
    matches!(error.kind(), PermissionDenied | ReadOnlyFilesystem | ResourceBusy)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn file(workload: &Value, cells: usize) -> Vec<u8> {
        let state = json!({ "moments": null, "params": vec![1; cells], "progress": "None" });
        let code = json!({ "frac_bits": 24, "clip": 64.0 });
        json!({
            "format": 1, "job": "07".repeat(32), "title": "", "workload": workload, "code": code, "state": state,
            "history": [], "authorities": [],
        })
        .to_string()
        .into_bytes()
    }

    #[test]
    fn only_a_model_replaces_a_model() {
        let column = json!({ "name": "x", "kind": { "category": { "levels": ["a"] } } });
        let schema = json!({ "columns": [column], "target": "t", "classes": ["0", "1"] });
        let table = json!({ "schema": schema, "bins": 8, "max_rows": 1000 });
        let model = file(&json!({ "bayes": { "table": table, "smoothing": 1 } }), 4);
        let figures = file(&json!({ "average": { "dim": 9, "rounds": 1, "max_rows": 1 } }), 9);
        let part = br#"{"party":"a","features":[]}"#;
        let folder = tempfile::tempdir().unwrap();
        let place = folder.path().join("model.json");
        let write = |content: &[u8]| write_result(&place, Hex32([7; 32]), content).unwrap();
        // A model may replace figures, and a newer model the older one.
        for content in [&figures, &model, &model] {
            assert_eq!(write(content), place);
        }
        let beside = folder.path().join("model-07070707.json");
        for content in [figures.as_slice(), part, b"{\"mean\":[1]}"] {
            assert_eq!(write(content), beside);
            assert_eq!(fs::read(&beside).unwrap(), content);
        }
        assert_eq!(fs::read(&place).unwrap(), model);
        // Nothing half written is left.
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 2);
    }

    #[cfg(unix)]
    #[test]
    fn links_and_devices_stay_what_they_are() {
        let folder = tempfile::tempdir().unwrap();
        let [file, link] = ["file", "link"].map(|name| folder.path().join(name));
        fs::write(&file, "old").unwrap();
        std::os::unix::fs::symlink(&file, &link).unwrap();
        replace_file(&link, b"new").unwrap();
        assert!(fs::symlink_metadata(&link).unwrap().is_symlink());
        assert_eq!(fs::read(&file).unwrap(), b"new");
        replace_file(Path::new("/dev/null"), b"new").unwrap();
        assert!(!fs::metadata("/dev/null").unwrap().is_file());
    }
}
