//! The output folder of a demo, and nothing else in it.

use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use quorate_client::learn::portfolio;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The schemes of the real runs with noise, each in a folder of its own.
pub const RUNS: [&str; 2] = ["elgamal", "paillier"];

/// The folders of processes and parties whose names have no number.
const NAMED_FOLDERS: [&str; 12] = [
    "aggregator",
    "authority-a",
    "authority-b",
    "antenna-a",
    "antenna-b",
    "antenna-c",
    "bureau",
    "employer",
    "lender",
    "network",
    "registry",
    "treasury",
];

/// The prefixes of the numbered folders of all other parties.
const NUMBERED_FOLDERS: [&str; 4] = ["band-", "bank", "bank-", "party-"];

/// File that marks a folder as written by a demo.
const MARK: &str = ".quorate-demo";

/// An empty output folder, as an absolute path; only a demo's own is emptied. `summary`, the file for a
/// copy of `demo.json`, must be writable, too: better found now than at the end.
pub(crate) fn prepare_folder(out: &Path, summary: Option<&Path>) -> anyhow::Result<PathBuf> {
    let unusable = || {
        format!(
            "cannot write to the folder {}; choose another folder with --out DIR",
            out.display()
        )
    };
    let whole = std::path::absolute(out).with_context(unusable)?;
    ensure!(
        whole.to_str().is_some(),
        "the path {} is not valid Unicode, which the services' stores require; choose another folder with --out DIR",
        whole.display()
    );
    let mark = out.join(MARK);
    if out.exists() {
        let empty = out.is_dir() && out.read_dir().with_context(unusable)?.next().is_none();
        if !empty && !mark.is_file() {
            bail!(
                "{} exists and was not written by a demo; remove it, or choose another folder with --out DIR",
                out.display()
            );
        }
        clear(out).with_context(unusable)?;
    }
    std::fs::create_dir_all(out).with_context(unusable)?;
    std::fs::write(&mark, "").with_context(unusable)?;
    if let Some(file) = summary {
        let opened = std::fs::OpenOptions::new().create(true).append(true).open(file);
        opened.with_context(|| format!("cannot write the --json file {}", file.display()))?;
    }
    out.canonicalize().with_context(unusable)
}

/// Removes what a demo wrote and nothing else.
fn clear(out: &Path) -> std::io::Result<()> {
    let gone = |done: std::io::Result<()>| match done {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    };
    let files = [
        "report.html",
        "demo.json",
        "model.json",
        "xgboost.json",
        "frozen.json",
        "plain.json",
        "job.toml",
    ];
    let generated = format!("{}.csv", portfolio::NAME);
    for file in files.into_iter().chain([generated.as_str()]) {
        gone(std::fs::remove_file(out.join(file)))?;
    }
    for dir in own_folders(out)? {
        let store = dir.join("store");
        if store.join(quorate_client::store::DATABASE).is_file() {
            std::fs::remove_dir_all(store)?;
        }
        for file in ["log.txt", "data.csv", "model.json", "replay.json", "scores.csv"] {
            gone(std::fs::remove_file(dir.join(file)))?;
        }
        // Somebody else's files keep their folder.
        let _ = std::fs::remove_dir(dir);
    }
    Ok(())
}

/// Removes the services' stores and leaves logs, data and results.
pub(crate) fn remove_stores(out: &Path) -> anyhow::Result<()> {
    for store in own_folders(out)?.into_iter().map(|dir| dir.join("store")) {
        if store.is_dir() {
            std::fs::remove_dir_all(&store)
                .with_context(|| format!("cannot remove {}", store.display()))?;
        }
    }
    Ok(())
}

/// The folders of a demo's processes and parties: those in `out`, and before them those in the
/// folders of [`RUNS`].
fn own_folders(out: &Path) -> std::io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    let folder = |path: &PathBuf| path.symlink_metadata().is_ok_and(|data| data.is_dir());
    let runs = RUNS.iter().map(|name| out.join(name)).filter(folder);
    for folder in runs.chain([out.to_owned()]) {
        for entry in folder.read_dir()? {
            let entry = entry?;
            if entry.file_type()?.is_dir() && entry.file_name().to_str().is_some_and(is_own_name) {
                found.push(entry.path());
            }
        }
    }
    Ok(found)
}

/// Returns whether a demo gives this name to a folder. A user's folder may hold a `store` or a `data.csv`, too.
fn is_own_name(name: &str) -> bool {
    let stem = name.trim_end_matches(|c: char| c.is_ascii_digit());
    if stem == name {
        NAMED_FOLDERS.contains(&name) || RUNS.contains(&name)
    } else {
        NUMBERED_FOLDERS.contains(&stem)
    }
}

/// Writes a file of JSON for people, too.
pub(crate) fn write_json<T: Serialize>(path: &Path, value: &T) -> anyhow::Result<()> {
    let mut text = serde_json::to_string_pretty(value)?;
    text.push('\n');
    std::fs::write(path, text).with_context(|| format!("cannot write {}", path.display()))
}

/// Writes `report.html` and `demo.json`, and the latter also to `copy`.
pub(crate) fn write_reports(
    out: &Path,
    page: &str,
    summary: &Value,
    copy: Option<&Path>,
) -> anyhow::Result<()> {
    let file = out.join("report.html");
    std::fs::write(&file, page).with_context(|| format!("cannot write {}", file.display()))?;
    write_json(&out.join("demo.json"), summary)?;
    copy.map_or(Ok(()), |copy| write_json(copy, summary))
}

/// Reads what [`write_json`] wrote.
pub(crate) fn read_json<T: for<'de> Deserialize<'de>>(path: &Path) -> anyhow::Result<T> {
    let bytes = std::fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
    serde_json::from_slice(&bytes).with_context(|| format!("cannot parse {}", path.display()))
}

#[cfg(test)]
mod tests {
    use std::os::unix::ffi::OsStrExt as _;

    use super::*;

    #[test]
    fn a_users_folder_keeps_its_store_and_its_data() {
        let folder = tempfile::tempdir().unwrap();
        let out = prepare_folder(folder.path(), None).unwrap();
        let own = ["aggregator", "bank-1", "bank01", "lender", "elgamal/party-10"];
        let foreign = ["mine", "bank", "bank-1.old", "aggregator2", "elgamal/mine"];
        let database =
            |dir: &str| out.join(dir).join("store").join(quorate_client::store::DATABASE);
        let data = |dir: &str| out.join(dir).join("data.csv");
        for dir in own.into_iter().chain(foreign) {
            std::fs::create_dir_all(out.join(dir).join("store")).unwrap();
            std::fs::write(database(dir), "").unwrap();
            std::fs::write(data(dir), "").unwrap();
        }
        remove_stores(&out).unwrap();
        for dir in own {
            assert!(!database(dir).exists() && data(dir).exists(), "{dir}");
        }
        prepare_folder(&out, None).unwrap();
        for dir in own {
            assert!(!out.join(dir).exists(), "{dir}");
        }
        for dir in foreign {
            assert!(database(dir).exists() && data(dir).exists(), "{dir}");
        }
    }

    #[test]
    fn only_a_demos_folder_is_emptied() {
        let folder = tempfile::tempdir().unwrap();
        let out = folder.path().join("out");
        prepare_folder(&out, None).unwrap();
        for dir in ["bank-1", "bank-2", "elgamal/party-0"] {
            std::fs::create_dir_all(out.join(dir)).unwrap();
            std::fs::write(out.join(dir).join("data.csv"), "").unwrap();
        }
        for file in ["demo.json", "mine.txt", "bank-2/mine.txt"] {
            std::fs::write(out.join(file), "").unwrap();
        }
        prepare_folder(&out, None).unwrap();
        for gone in ["demo.json", "bank-1", "bank-2/data.csv", "elgamal"] {
            assert!(!out.join(gone).exists(), "{gone}");
        }
        assert!(out.join("mine.txt").exists() && out.join("bank-2/mine.txt").exists());
        let odd = folder.path().join(std::ffi::OsStr::from_bytes(b"odd \xff"));
        let error = prepare_folder(&odd, None).unwrap_err().to_string();
        assert!(error.contains("--out") && !odd.exists(), "{error}");
        let other = folder.path().join("other");
        std::fs::create_dir(&other).unwrap();
        prepare_folder(&other, None).unwrap();
        std::fs::remove_file(other.join(MARK)).unwrap();
        std::fs::write(other.join("thesis"), "").unwrap();
        let error = prepare_folder(&other, None).unwrap_err().to_string();
        assert!(error.contains("--out") && other.join("thesis").exists(), "{error}");
    }
}
