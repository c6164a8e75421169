//! The files that `quorate month` keeps in a bank's folder.
//!
//! `MONTH.done` holds the record of an accepted export, `MONTH.titles` the titles of its jobs, and
//! `MONTH.before.json` the model that the month replaced.

use std::fs::{self, DirBuilder, File};
use std::io::ErrorKind;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use quorate_client::internal::{MonthRecord, list_table_files};
use quorate_client::learn::boost::OwnCovers;
use quorate_client::table::{ReadOptions, Table};

use super::write;

/// The model in use.
pub(super) const LIVE: &str = "live.json";
/// The model that a training writes. It begins as a copy of the one in use, to be compared with it.
pub(super) const NEW: &str = "new.json";
/// The folder with the copy of the export.
const RUNNING: &str = "monthly.copy";

/// The current folder, while one month runs in it.
pub(super) struct MonthFolder {
    month: String,
    _lock: File,
}

impl MonthFolder {
    pub(super) fn lock(month: &str) -> anyhow::Result<Self> {
        ensure!(
            Path::new(month).file_name().is_some_and(|name| name == month),
            "{month:?} is no name of a month; write it as 2026-06"
        );
        let lock = File::create("monthly.lock").context("cannot write in this folder")?;
        ensure!(lock.try_lock().is_ok(), "a month is already running in this folder; wait for it");
        Ok(Self { month: month.to_owned(), _lock: lock })
    }

    fn locate(&self, ending: &str) -> PathBuf {
        format!("{}{ending}", self.month).into()
    }

    /// Copies the export, because it can be rewritten between the checks and the training.
    pub(super) fn copy_export(&self, options: &ReadOptions) -> anyhow::Result<PathBuf> {
        let mut found = [".csv", ".parquet", ""]
            .map(|ending| self.locate(ending))
            .into_iter()
            .filter(|own| own.exists());
        let export = match (found.next(), found.next()) {
            (Some(export), None) => export,
            (Some(one), Some(other)) => {
                bail!("{} and {} both name the month; remove one", one.display(), other.display())
            }
            _ => bail!(
                "{} is missing; write the export",
                std::path::absolute(self.locate(".csv"))?.display()
            ),
        };
        // The copy would lack the logs that show a folder to be unfinished, or a lake table.
        Table::read_columns(&export, options)?;
        let _ = fs::remove_dir_all(RUNNING);
        DirBuilder::new().mode(0o700).create(RUNNING).context("cannot write in this folder")?;
        let files = list_table_files(&export);
        for (file, _) in &files {
            let copy = Path::new(RUNNING).join(file);
            fs::create_dir_all(copy.parent().unwrap_or(&copy))
                .and_then(|()| fs::copy(file, &copy))
                .with_context(|| format!("cannot copy {}", file.display()))?;
        }
        ensure!(files == list_table_files(&export), "the export is being written; run again later");
        Ok(Path::new(RUNNING).join(export))
    }

    /// Returns the record of the latest other month, which must be an earlier one.
    pub(super) fn read_earlier_record(&self) -> anyhow::Result<MonthRecord> {
        let names =
            fs::read_dir(".")?.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
        let months = names.filter_map(|name| Some(name.strip_suffix(".done")?.to_owned()));
        let Some(last) = months.filter(|own| *own != self.month).max() else {
            return Ok(MonthRecord::default());
        };
        ensure!(
            last < self.month,
            "{LIVE} is the model of {last}, which is later than {}",
            self.month
        );
        Ok(read_record(Path::new(&format!("{last}.done"))))
    }

    /// Returns whether this month has been trained on the same rows.
    pub(super) fn has_accepted(&self, record: &MonthRecord) -> bool {
        read_record(&self.locate(".done")).rows == record.rows && Path::new(LIVE).exists()
    }

    /// Returns the titles of the jobs that have given this month a model, the latest last.
    pub(super) fn list_titles(&self) -> Vec<String> {
        let text = fs::read_to_string(self.locate(".titles")).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    /// Returns the file of the model that was in use when the month began.
    pub(super) fn locate_earlier_model(&self) -> PathBuf {
        Some(self.locate(".before.json"))
            .filter(|file| file.exists())
            .unwrap_or_else(|| LIVE.into())
    }

    pub(super) fn prepare_models(&self) -> anyhow::Result<()> {
        let before = self.locate(".before.json");
        if !before.exists() && !self.locate(".done").exists() {
            copy_model(LIVE.as_ref(), &before)?;
        }
        copy_model(LIVE.as_ref(), NEW.as_ref())
    }

    /// Puts the new model to use. After a crash, the next run fetches it again.
    pub(super) fn accept(&self, title: &str, record: &MonthRecord) -> anyhow::Result<()> {
        let model = quorate_client::learn::model_file::ModelFile::read(NEW.as_ref());
        ensure!(
            model.is_ok_and(|model| model.title == title && model.workload.trains_on_tables()),
            "the job {title:?} has trained no model; ask its creator for a training with this title"
        );
        copy_model(NEW.as_ref(), LIVE.as_ref())?;
        let mut titles = self.list_titles();
        titles.retain(|own| own != title);
        titles.push(title.to_owned());
        write(&self.locate(".titles"), titles.join("\n") + "\n")?;
        write(&self.locate(".done"), serde_json::to_vec(record)?)
    }
}

impl Drop for MonthFolder {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(RUNNING);
    }
}

/// Reads a record. The script of version 0.5 wrote only a checksum, which gives an empty one.
fn read_record(file: &Path) -> MonthRecord {
    fs::read(file).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default()
}

/// Makes a model and its covers those of `from`, or removes them if that has none.
fn copy_model(from: &Path, to: &Path) -> anyhow::Result<()> {
    for (from, to) in [(OwnCovers::locate(from), OwnCovers::locate(to)), (from.into(), to.into())] {
        match fs::read(&from) {
            Ok(content) => write(&to, content)?,
            Err(error) if error.kind() == ErrorKind::NotFound => drop(fs::remove_file(to)),
            Err(error) => return Err(error).context(format!("cannot read {}", from.display())),
        }
    }
    Ok(())
}
