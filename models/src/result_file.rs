//! Files of results: replaced as a whole, and never a model by something that is none.

use std::fs;
use std::io::{self};
use std::path::{Path, PathBuf};

use quorate_protocols::json::Hex32;
use serde_json::Value;

use crate::learn::model_file::ModelFile;
use crate::replacing::write_beside;
use crate::rows::data::Dataset;
pub use quorate_files::replace_file;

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
