//! The files that `quorate month` keeps in a bank's folder.
//!
//! `MONTH.done` holds the record of an accepted export, `MONTH.titles` the titles of its jobs, and
//! `MONTH.before.json` the model that the month replaced. With `--adapt`, `MONTH.joint.json` holds the joint model.

use std::fs::{self, DirBuilder, File};
use std::io::ErrorKind;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use quorate_client::internal::{ChosenModel, MonthRecord, is_month, list_table_files};
use quorate_client::learn::boost::OwnCovers;
use quorate_client::learn::model_file::ModelFile;
use quorate_client::table::{ReadOptions, Table};

use super::work::write;

/// The model in use.
pub(super) const LIVE: &str = "live.json";
/// The model that a training writes. It begins as a copy of the one in use, to be compared with it.
pub(super) const NEW: &str = "new.json";
/// The folder with the copy of the export.
const RUNNING: &str = "monthly.copy";
/// The file by which a later run knows that folder as its own.
const OWN_MARK: &str = "monthly.copy/.quorate";
const JOINT: &str = ".joint.json";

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

    /// Returns the month's export, if it is there.
    pub(super) fn find_export(&self) -> anyhow::Result<Option<PathBuf>> {
        let paths = [".csv", ".parquet", ""].map(|ending| self.locate(ending));
        let mut found = paths.into_iter().filter(|own| own.exists());
        match (found.next(), found.next()) {
            (Some(one), Some(other)) => {
                bail!("{} and {} both name the month; remove one", one.display(), other.display())
            }
            (export, _) => Ok(export),
        }
    }

    /// Returns whether this month has given the model in use.
    pub(super) fn is_accepted(&self) -> bool {
        matches!(read_record(&self.month), Ok(Some(_))) && Path::new(LIVE).exists()
    }

    /// Copies the export, because it can be rewritten between the checks and the training.
    pub(super) fn copy_export(&self, options: &ReadOptions) -> anyhow::Result<PathBuf> {
        let Some(export) = self.find_export()? else {
            let expected = std::path::absolute(self.locate(".csv"))?;
            bail!("{} is missing; write the export", expected.display());
        };
        // The copy would lack the logs that show a folder to be unfinished, or a lake table.
        Table::read_columns(&export, options)?;
        remove_copy();
        let made =
            DirBuilder::new().mode(0o700).create(RUNNING).and_then(|()| fs::write(OWN_MARK, ""));
        made.with_context(|| {
            format!("cannot create the folder {RUNNING}; if it exists, move it away")
        })?;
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

    /// Returns the latest other month that was accepted, and its record.
    fn find_earlier_month(&self) -> anyhow::Result<Option<(String, MonthRecord)>> {
        let names =
            fs::read_dir(".")?.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
        let mut months =
            Vec::from_iter(names.filter_map(|name| Some(name.strip_suffix(".done")?.to_owned())));
        months.sort();
        let others = months.into_iter().rev().filter(|own| *own != self.month);
        others
            .filter_map(|month| Some(read_record(&month).transpose()?.map(|own| (month, own))))
            .next()
            .transpose()
    }

    /// Returns the record of the latest other month, which must be an earlier one.
    pub(super) fn read_earlier_record(&self) -> anyhow::Result<MonthRecord> {
        let Some((last, record)) = self.find_earlier_month()? else {
            return Ok(MonthRecord::default());
        };
        ensure!(
            last < self.month,
            "{LIVE} is the model of {last}, which is later than {}",
            self.month
        );
        Ok(record)
    }

    /// Returns whether this month has been trained on the same rows.
    pub(super) fn has_accepted(&self, record: &MonthRecord) -> bool {
        matches!(read_record(&self.month), Ok(Some(own)) if own.rows == record.rows)
            && Path::new(LIVE).exists()
    }

    /// Returns whether a comparison has followed the job with this title.
    pub(super) fn has_chosen(&self, title: &str) -> bool {
        ModelFile::read(&self.locate(JOINT)).is_ok_and(|model| model.title == title)
    }

    /// Returns the file of the last joint model before this month.
    pub(super) fn locate_earlier_joint(&self) -> PathBuf {
        let file =
            self.find_earlier_month().ok().flatten().map(|(month, _)| PathBuf::from(month + JOINT));
        file.filter(|file| file.exists()).unwrap_or_else(|| self.locate_replaced_model())
    }

    /// Returns the titles of the jobs that have given this month a model, the latest last.
    pub(super) fn list_titles(&self) -> Vec<String> {
        let text = fs::read_to_string(self.locate(".titles")).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    /// Returns the file in which a training saves the model that was in use.
    pub(super) fn locate_replaced_model(&self) -> PathBuf {
        self.locate(".before.json")
    }

    /// Returns the file of the model that was in use when the month began.
    pub(super) fn locate_earlier_model(&self) -> PathBuf {
        Some(self.locate_replaced_model())
            .filter(|file| file.exists())
            .unwrap_or_else(|| LIVE.into())
    }

    pub(super) fn prepare_models(&self) -> anyhow::Result<()> {
        let before = self.locate_replaced_model();
        if !before.exists() && matches!(read_record(&self.month), Ok(None)) {
            copy_model(LIVE.as_ref(), &before)?;
        }
        // An adapted model may beat every joint one, so only a joint model shows that another bank's export is faulty.
        let is_adapted = ModelFile::read(LIVE.as_ref()).is_ok_and(|model| model.is_adapted());
        copy_model(
            &if is_adapted { self.locate_earlier_joint() } else { LIVE.into() },
            NEW.as_ref(),
        )
    }

    /// Puts the new model to use, or the one that a comparison has `chosen`. After a crash, the next run fetches it again.
    pub(super) fn accept(
        &self,
        title: &str,
        record: &MonthRecord,
        chosen: Option<ChosenModel>,
    ) -> anyhow::Result<()> {
        if chosen.is_some() {
            copy_model(NEW.as_ref(), &self.locate(JOINT))?;
        } else if self.list_titles().iter().any(|own| self.has_chosen(own)) {
            // It would pass for the month's latest joint model.
            fs::remove_file(self.locate(JOINT))?;
        }
        match chosen.unwrap_or(ChosenModel::Joint) {
            ChosenModel::Old => copy_model(&self.locate_replaced_model(), LIVE.as_ref())?,
            ChosenModel::Joint => copy_model(NEW.as_ref(), LIVE.as_ref())?,
            ChosenModel::Adapted(model) => {
                write(LIVE.as_ref(), serde_json::to_vec(&model.document(None)?)?)?
            }
        }
        let mut titles = self.list_titles();
        titles.retain(|own| own != title);
        titles.push(title.to_owned());
        write(&self.locate(".titles"), titles.join("\n") + "\n")?;
        write(&self.locate(".done"), serde_json::to_vec(record)?)
    }
}

impl Drop for MonthFolder {
    fn drop(&mut self) {
        remove_copy();
    }
}

fn remove_copy() {
    // A crash can leave the folder without its mark, but then it is empty.
    let _ = if Path::new(OWN_MARK).exists() {
        fs::remove_dir_all(RUNNING)
    } else {
        fs::remove_dir(RUNNING)
    };
}

/// Returns the record of a month, or `None` if there is none. A transfer's marker, such as `2026-06.csv.done`, is none.
fn read_record(month: &str) -> anyhow::Result<Option<MonthRecord>> {
    let file = format!("{month}.done");
    let text = fs::read_to_string(&file).unwrap_or_default();
    match serde_json::from_str::<MonthRecord>(&text) {
        Ok(record) if text.contains("\"months\"") => Ok(Some(record)),
        Err(error) if is_month(month) && text.starts_with('{') => {
            bail!(
                "{file} is damaged ({error}); restore it, or remove it to forget the earlier months"
            )
        }
        // The script of version 0.5 wrote only a checksum.
        _ => Ok((is_month(month) && text.starts_with(|c: char| c.is_ascii_hexdigit()))
            .then(MonthRecord::default)),
    }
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
